//! Prints the layout file of a log, with what the user has to check.
//!
//! 1. Every row is read with the whole layout, including its guesses.
//! 2. A layout file is trusted, so a wrong guess in it would make a healthy log look damaged. Guesses that
//!    are implausible, or with which the terms would break Raft's rules, are therefore commented out.
//! 3. The other guesses are repeated under `[guessed]`, unless the user has given the layout.

use super::{DescribedLog, Group, SAMPLED_GROUPS_MAX};
use crate::api::{PrintedLayout, RedbFormat, StoreError};
use crate::codec::{Encoding, ValueCodec};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::described::fit::{BadRow, EntryReader};
use crate::formats::redb::described::layout::{Log, Record};
use crate::formats::redb::described::reading::{Doubt, print};
use crate::formats::redb::described::records::value_words;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::TableTypes;
use raftlog_model::{GroupId, IndexRange, Term};

/// What the rows of all groups show when they are read with the guesses.
#[derive(Default)]
struct Survey {
    count: u64,
    /// The lowest and the highest term.
    terms: Option<(Term, Term)>,
    /// Whether a term decreases, or exceeds the current term.
    breaks_rules: bool,
}

impl Survey {
    /// The comment above the section `[log]`.
    fn words(&self, log: &Log) -> String {
        let count = self.count;
        let (Some((low, high)), Some(_)) = (self.terms, &log.term) else {
            return format!("{count} entries. The position of their terms is unknown.");
        };
        if log.index.is_some() {
            format!("{count} entries have the terms {low} to {high} here, and their keys as index.")
        } else {
            format!("{count} entries have the terms {low} to {high} here.")
        }
    }
}

impl DescribedLog {
    /// The layout file. Every row is read for it. `codec` is the application's, if that is certain.
    pub fn printed(
        &self,
        pages: &Pages,
        tables: &[Table],
        format: RedbFormat,
        codec: Option<ValueCodec>,
    ) -> Result<PrintedLayout, StoreError> {
        let reading = &self.reading;
        let mut whole = RecordedLayout::new(reading.layout.clone(), self.description.types.clone());
        let mut doubts = Vec::from_iter(reading.doubts.iter().map(|doubt| doubt.words.clone()));
        let survey = self.survey(pages, &whole, &mut doubts)?;
        if survey.breaks_rules && reading.doubts.iter().any(Doubt::is_guessed_term) {
            doubts.push(
                "the guessed fields are commented out, because with them a term would decrease or \
                 exceed the current term. If they are right, the log is damaged"
                    .to_owned(),
            );
        }
        doubts.extend(reading.guessed_fields.iter().map(|doubt| doubt.words.clone()));
        if !self.places_of_vote.is_empty() {
            let places = self.unread().places_words();
            doubts.push(format!(
                "add `current_term` or `vote` to the record that holds it: {places}"
            ));
        }

        let groups = self.found.groups.values();
        let last = groups.clone().filter_map(Group::last_index).max();
        let stables = groups.take(SAMPLED_GROUPS_MAX).map(|group| &group.stable);
        let mut printed = whole.with_file_section(format, last, stables.clone());
        // A node that joins with own records gets these tables from its rollback.
        if let Some(file) = &mut printed.file
            && self.found.groups.keys().eq([&GroupId::Unnamed])
        {
            for table in tables.iter().filter(|table| !table.definition.is_multimap) {
                file.add_other_table(&table.name, &TableTypes::of(table));
            }
        }
        let mut plausible = reading.plausible(survey.breaks_rules);
        if let Some(codec @ ValueCodec::Openraft(Encoding::Bincode2, _)) = codec {
            for layout in [&mut printed, &mut plausible] {
                *layout = layout.in_bincode();
                layout.log.codec = Some(codec.as_str().to_owned());
            }
        }
        if !reading.is_given {
            for doubt in reading.doubts.iter().chain(&reading.guessed_fields) {
                if doubt.is_guess {
                    printed.guessed.add_subject(&plausible, &doubt.subject);
                }
            }
            if codec.is_none()
                && let Some(doubt) = whole.doubt_about_varints(last, stables)
            {
                printed.guessed.add_varints(&plausible);
                doubts.push(doubt);
            }
            // A record whose vote is in doubt has a role, although the description lacks it.
            whole.guessed = self.description.guessed.clone();
            doubts.extend(whole.mark_guesses_in(&mut printed));
        }
        Ok(print(&printed, &plausible, doubts, &|record| match record {
            Some(record) => Vec::from_iter(self.evidence(record)),
            None => vec![survey.words(&reading.layout.log)],
        }))
    }

    /// Reads every row with the layout of `whole`. The first bad row is added to `doubts`, and counted, if
    /// there is no other doubt.
    fn survey(
        &self,
        pages: &Pages,
        whole: &RecordedLayout,
        doubts: &mut Vec<String>,
    ) -> Result<Survey, StoreError> {
        let mut survey = Survey::default();
        for group in self.found.groups.values() {
            let Some(rows) = &group.rows else { continue };
            let reader = EntryReader::new(&whole.layout, rows.log.value.clone());
            let current = whole.records(&group.stable).hard_state().term;
            let mut previous = Term(0);
            for row in rows.rows(pages, IndexRange::ALL) {
                let row = row?;
                match reader.term(row.index, &row.value) {
                    Ok(term) => {
                        survey.breaks_rules |=
                            term < previous || current.is_some_and(|current| term > current);
                        previous = term;
                        let (low, high) = survey.terms.unwrap_or((term, term));
                        survey.terms = Some((term.min(low), term.max(high)));
                    }
                    Err(BadRow { why, .. }) if doubts.is_empty() => {
                        doubts.push(format!("entry {} {why}", row.index))
                    }
                    Err(_) => continue,
                }
                survey.count += 1;
            }
        }
        Ok(survey)
    }

    /// The size of a record in the first group that has it, and the values that are read in it.
    fn evidence(&self, record: &Record) -> Option<String> {
        let key = record.stable_key();
        let group = self.found.groups.values().find(|group| group.stable.contains_key(&key))?;
        let size = group.stable.get(&key)?.bytes.len();
        if record.fields.is_empty() {
            return Some(format!("{size} bytes, which are copied unchanged."));
        }
        let mut values = Vec::new();
        for (role, field) in &record.fields {
            let value = self.description.records(&group.stable).read(record, field);
            let shown = value.as_ref().map_or("not read".to_owned(), value_words);
            values.push(format!("{} {shown}", role.as_str()));
        }
        Some(format!("{size} bytes: {}.", values.join(", ")))
    }
}
