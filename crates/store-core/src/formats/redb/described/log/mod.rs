//! The logs of a redb file, read by a layout. [`DescribedLog::open`] applies these rules:
//!
//! 1. The rows are sorted into the entries and the records of each group (`groups`). Unless a converted log
//!    has recorded the layout, rows that it should have listed are added as records.
//! 2. Entries and records that do not match the layout raise a doubt (`fit`), and so does an empty log
//!    whose committed entries may be under other keys (`missed_entries`).
//! 3. If a group has no term or no vote, the rest of the file is searched for rows that may hold them.
//! 4. If a log may be purged and the layout has no purge mark, a row that may hold the mark raises a doubt.
//! 5. The log is read without the fields in doubt, and each doubt becomes a finding.
//!
//! `printed` writes the layout file, which also has the fields in doubt.

mod certainty;
mod groups;
mod missed_entries;
mod printed;

use crate::api::{Entries, Located, RedbFormat, StoreError, Unread};
use crate::formats::redb::described::find::{
    Hint, Lacks, find, place_of_purge_mark, places_of_vote, unlisted_records,
};
use crate::formats::redb::described::fit::{BadRow, Ends, EntryReader, misfits};
use crate::formats::redb::described::layout::{RECORDS_MAX, Role};
use crate::formats::redb::described::reading::{Doubt, Reading, Subject};
use crate::formats::redb::described::recorded::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::described::rows::{GroupRows, Row};
use crate::formats::redb::heads::LeafReader;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::{TableRole, TableRoles};
use crate::formats::redb::schemas;
use crate::formats::redb::tables::Table;
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogState, Severity};

pub use groups::{Found, Group};

/// When a file is opened, the rows of this many groups are sampled. Reading a log checks every row.
pub(super) const SAMPLED_GROUPS_MAX: usize = 16;

pub struct DescribedLog {
    /// The whole layout, with its guesses.
    reading: Reading,
    /// What is proven or confirmed. Only this is used to read.
    description: RecordedLayout,
    found: Found,
    /// The rows outside the layout that may hold a term or a vote which it lacks.
    places_of_vote: Vec<String>,
}

impl DescribedLog {
    /// Opens the log by the layout that its contents show. `None` if the file shows no sign of a Raft log.
    pub fn find(
        pages: &Pages,
        tables: &[Table],
        hint: &Hint,
    ) -> Result<Option<DescribedLog>, StoreError> {
        let Some(reading) = find(pages, tables, hint)? else { return Ok(None) };
        let mut log = DescribedLog::open(pages, tables, reading)?;
        // A field that one group has shown may not fit the next group. It then becomes unknown, so that the
        // user does not have to correct it.
        if let Some(reading) = log.reading.without_misfit_marks() {
            log = DescribedLog::open(pages, tables, reading)?;
        }
        let groups = log.found.groups.values().map(|group| (&group.stable, group.last_index()));
        log.description.doubt_commit(groups);
        Ok(Some(log))
    }

    /// Finds the groups and the records that `reading` names among `tables`, and compares the
    /// layout with them.
    ///
    /// # Errors
    /// `Refused` if the file lacks the table of the log, or has other types of keys.
    pub fn open(
        pages: &Pages,
        tables: &[Table],
        mut reading: Reading,
    ) -> Result<DescribedLog, StoreError> {
        let (mut description, found) = read_groups(pages, tables, &mut reading)?;
        add_misfits(pages, &description, &found, &mut reading.doubts)?;
        let are_keys_assumed = reading.doubts.iter().any(|doubt| doubt.subject == Subject::Keys);
        reading.doubts.extend(missed_entries::doubt(
            pages,
            &description,
            &found,
            are_keys_assumed,
        )?);
        let places_of_vote = other_places_of_vote(pages, tables, &description, &found)?;
        // The layout may be from a node that has not purged its log yet.
        let may_lack_mark = reading.types.is_none() && !reading.layout.has(Role::Purged);
        if may_lack_mark
            && found.groups.values().any(Group::may_be_purged)
            && let Some(place) = place_of_purge_mark(pages, tables, &description)?
        {
            let words = format!(
                "the layout has no record for {place}, which may hold the last purged index"
            );
            reading.doubts.push(Doubt::misfit(Subject::Record(Vec::new()), words));
        }
        description.layout = reading.proven();
        description.look_alikes.clone_from(&reading.look_alikes);
        Ok(DescribedLog { reading, description, found, places_of_vote })
    }

    pub fn description(&self) -> &RecordedLayout {
        &self.description
    }

    pub fn found(&self) -> &Found {
        &self.found
    }

    /// Gives the only log of the file the name of a group, in a directory with a file for each.
    pub fn name_group(&mut self, name: &GroupId) {
        if let Some(mut group) = self.found.groups.remove(&GroupId::Unnamed) {
            if let Some(rows) = &mut group.rows {
                rows.group = name.clone();
            }
            self.found.groups.insert(name.clone(), group);
        }
    }

    pub fn has_terms(&self) -> bool {
        self.description.layout.log.term.is_some()
            || self.found.groups.values().all(|group| group.rows.is_none())
    }

    pub fn has(&self, role: Role) -> bool {
        self.reading.layout.has(role)
    }

    /// A sentence for the operator, if a purge mark is only an index and so is no compaction mark.
    pub fn mark_without_term(&self) -> Option<String> {
        let record = self.description.layout.record_with(Role::Purged)?;
        let index = self.found.groups.values().take(SAMPLED_GROUPS_MAX).find_map(|group| {
            let records = self.description.records(&group.stable);
            let has_term = records.number(Role::PurgedTerm).is_some()
                || self.state(group, &RedbNote::default()).compacted.is_some();
            records.number(Role::Purged).filter(|index| *index > 0 && !has_term)
        })?;
        Some(format!(
            "the last purged entry is not fully known: the {} has its index, {index}, but not its \
             term. If a record has that term, add `purged_term` to the record in the file that \
             `inspect --layout` prints, and pass that file to --redb-layout",
            record.words()
        ))
    }

    /// Whether the layout has a current term, and fits the file. It may still contain guesses.
    pub fn fits_with_term(&self) -> bool {
        self.has(Role::CurrentTerm) && self.reading.doubts.iter().all(|doubt| doubt.is_guess)
    }

    pub fn has_doubts(&self) -> bool {
        !self.reading.doubts.is_empty()
    }

    /// Whether the rows of the log's table are not the entries that the layout describes.
    pub fn has_other_rows(&self) -> bool {
        self.reading.doubts.iter().any(|doubt| !doubt.is_guess && doubt.subject == Subject::Terms)
    }

    pub fn unread(&self) -> Unread {
        let mut unread = Unread {
            places_of_vote: self.places_of_vote.clone(),
            may_hold_purge_mark: true,
            ..Unread::default()
        };
        for Doubt { subject, words, is_guess, .. } in &self.reading.doubts {
            let is_about_vote = *subject == Subject::Vote;
            if *is_guess {
                unread.guesses.push(words.clone());
                if is_about_vote && !self.has(Role::CurrentTerm) {
                    unread.absent_vote.get_or_insert(words.clone());
                }
            } else {
                unread.misfits.push(words.clone());
                if is_about_vote {
                    unread.misfits_of_vote.push(words.clone());
                }
            }
        }
        unread
    }

    /// The warnings about what was not read.
    pub fn warnings(&self) -> Vec<Finding> {
        let mut findings = Vec::from_iter(self.reading.doubts.iter().map(finding_of));
        if !self.has_terms() && findings.iter().all(|finding| finding.code != Code::UNDECODABLE) {
            let words = "the terms are not checked: the layout has no `term`".to_owned();
            findings.push(warning(Code::UNDECODABLE, words));
        }
        if findings.iter().all(|finding| finding.code != Code::MISSING_TERM) {
            let severity =
                if self.reading.is_of_own_records { Severity::Info } else { Severity::Warning };
            findings.extend(unread_vote(&self.unread()).map(|it| it.as_severity(severity)));
        }
        findings
    }

    pub fn note(&self, format: RedbFormat) -> RedbNote {
        let mut note = RedbNote::default().with_format(schemas::described(true), format);
        note.described = Some(self.description.clone());
        note
    }

    pub fn state(&self, group: &Group, note: &RedbNote) -> LogState {
        let mut state = LogState {
            stable: group.stable.clone(),
            bounds: group.rows.as_ref().map(|rows| rows.span.range),
            schema: Some(SCHEMA_NAME.to_owned()),
            note: note.write(),
            ..LogState::default()
        };
        self.description.interpret(&mut state);
        state
    }

    fn reader(&self, rows: &GroupRows) -> EntryReader<'_> {
        EntryReader::new(&self.description.layout, rows.log.value.clone())
    }

    pub fn entries<'s>(
        &'s self,
        pages: &'s Pages,
        group: &'s Group,
        range: IndexRange,
    ) -> Entries<'s> {
        let Some(rows) = &group.rows else { return Box::new(std::iter::empty()) };
        let reader = self.reader(rows);
        Box::new(rows.rows(pages, range).map(move |row| {
            let Row { index, value, place } = row?;
            let entry = reader.entry(index, value).map_err(|BadRow { code, why }| {
                let fault = Finding::note(code, format!("the entry {why}"));
                fault.at(place.clone()).in_group(&rows.group).at_index(index)
            })?;
            Ok(Located { entry, place: Some(place), faults: Vec::new() })
        }))
    }

    /// The table, the group and the reader of heads of each log that has a table of its own.
    pub fn leaf_readers<'l>(
        &'l self,
        pages: &'l Pages,
    ) -> impl Iterator<Item = (&'l str, &'l GroupId, LeafReader<'l>)> {
        self.found.groups.values().filter_map(move |group| {
            let rows = group.rows.as_ref()?;
            let log = &rows.log;
            if !log.key.is_ordered() || log.key.has_group() {
                return None;
            }
            let reader = self.reader(rows);
            let read: LeafReader<'l> = Box::new(move |leaf, checked| {
                (0..leaf.row_count()).all(|row| {
                    let Some((_, index)) = log.entry_key(leaf.key(row)) else { return true };
                    let Row { value, place, .. } = log.row(pages, leaf, row, index);
                    let Ok(entry) = reader.entry(index, value) else { return false };
                    checked.push_if_sound(Ok(Located {
                        entry,
                        place: Some(place),
                        faults: Vec::new(),
                    }))
                })
            });
            Some((&*log.table.name, &rows.group, read))
        })
    }

    pub fn roles(&self) -> TableRoles {
        let groups = &self.found.groups;
        let group = if groups.len() == 1 { groups.keys().next() } else { None };
        let role = |table: &Table| {
            let is_log = self.description.is_log_table(table);
            (table.name.clone(), TableRole { is_log, group: group.cloned(), key: None })
        };
        TableRoles::known(self.found.own.iter().map(role).collect())
    }
}

/// Sorts the rows by the layout of `reading`, after adding the records that the layout should have listed.
fn read_groups(
    pages: &Pages,
    tables: &[Table],
    reading: &mut Reading,
) -> Result<(RecordedLayout, Found), StoreError> {
    let (description, found) = Found::read(pages, tables, &reading.layout, reading.types.as_ref())?;
    // A recorded layout must read the file exactly as it was written.
    if reading.types.is_none()
        && let Some(group) = found.groups.keys().next()
    {
        let unlisted = unlisted_records(pages, tables, &description, group)?;
        if !unlisted.is_empty() && reading.layout.records.len() + unlisted.len() <= RECORDS_MAX {
            reading.layout.records.extend(unlisted);
            return Found::read(pages, tables, &reading.layout, None);
        }
    }
    Ok((description, found))
}

/// Adds the first misfit about each subject that has no doubt yet.
fn add_misfits(
    pages: &Pages,
    description: &RecordedLayout,
    found: &Found,
    doubts: &mut Vec<Doubt>,
) -> Result<(), StoreError> {
    for (number, group) in found.groups.values().enumerate() {
        let with_terms = number < SAMPLED_GROUPS_MAX;
        let (ends, about_terms) = Ends::of(pages, &description.layout, group, with_terms)?;
        let about_records = misfits(description.records(&group.stable), ends);
        for doubt in about_terms.into_iter().chain(about_records) {
            if doubts.iter().all(|known| known.subject != doubt.subject) {
                doubts.push(doubt);
            }
        }
    }
    Ok(())
}

/// The rows outside the layout that may hold a term or a vote. They are only searched for if the layout
/// finds none in some group.
fn other_places_of_vote(
    pages: &Pages,
    tables: &[Table],
    description: &RecordedLayout,
    found: &Found,
) -> Result<Vec<String>, StoreError> {
    let mut lacks = Lacks { term: false, vote: false, has_entries: false };
    let mut reads_no_vote = false;
    for Group { rows, stable } in found.groups.values() {
        let lacks_row =
            |role| !description.layout.fields(role).any(|(record, _)| record.is_in(stable));
        lacks.term |= lacks_row(Role::CurrentTerm);
        lacks.vote |= lacks_row(Role::Vote);
        lacks.has_entries |= rows.is_some();
        // A wrong layout also reads "no vote", so another row may still hold a vote.
        reads_no_vote = reads_no_vote || description.records(stable).has_no_value(Role::Vote);
    }
    if lacks.term || lacks.vote || reads_no_vote {
        return places_of_vote(pages, tables, description, lacks);
    }
    Ok(Vec::new())
}

fn finding_of(doubt: &Doubt) -> Finding {
    let words = &doubt.words;
    match doubt.subject {
        Subject::Terms => {
            // A dependent doubt follows from the warning about the term and vote, which names the cause.
            let severity = if doubt.is_dependent { Severity::Info } else { Severity::Warning };
            Finding::note(Code::UNDECODABLE, format!("the terms are not checked: {words}"))
                .as_severity(severity)
        }
        Subject::Vote => {
            warning(Code::MISSING_TERM, format!("term and vote are not checked: {words}"))
        }
        Subject::Keys | Subject::Emptiness => warning(Code::UNDECODABLE, words.clone()),
        Subject::Record(_) => {
            warning(Code::IMPOSSIBLE_STATE, format!("a record is not checked: {words}"))
        }
    }
}

/// The warning for rows that may hold a term or a vote.
pub fn unread_vote(unread: &Unread) -> Option<Finding> {
    let words = format!(
        "raftlog does not know which key holds the term or the vote, or cannot read it, so they are \
         not checked; they may be in: {}",
        unread.places_words()
    );
    (!unread.places_of_vote.is_empty()).then(|| warning(Code::MISSING_TERM, words))
}

fn warning(code: Code, words: String) -> Finding {
    Finding::note(code, words).as_severity(Severity::Warning)
}
