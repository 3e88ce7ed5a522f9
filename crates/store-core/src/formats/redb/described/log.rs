//! The logs of a redb file, read by a layout.

mod groups;
mod missed_entries;

use crate::api::{Entries, Located, PrintedLayout, RedbFormat, StoreError, Unread};
use crate::codec::ValueCodec;
use crate::codec::openraft::Encoding;
use crate::formats::redb::described::field::Value;
use crate::formats::redb::described::find::{
    Hint, Lacks, find, place_of_purge_mark, places_of_vote, unlisted_records,
};
use crate::formats::redb::described::fit::{BadRow, Ends, EntryReader, misfits};
use crate::formats::redb::described::layout::{RECORDS_MAX, Record, Role};
use crate::formats::redb::described::reading::{Doubt, Reading, Subject, print};
use crate::formats::redb::described::recorded::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::described::records::{Records, value_words};
use crate::formats::redb::described::rows::{GroupRows, Row};
use crate::formats::redb::heads::LeafReader;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::{TableRole, TableRoles};
use crate::formats::redb::schemas;
use crate::formats::redb::tables::Table;
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogState, Severity, StableMap, Term};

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
    /// Opens the log by the layout that its contents show. `None` if nothing speaks of Raft.
    pub fn find(
        pages: &Pages,
        tables: &[Table],
        hint: &Hint,
    ) -> Result<Option<DescribedLog>, StoreError> {
        let Some(reading) = find(pages, tables, hint)? else { return Ok(None) };
        let log = DescribedLog::open(pages, tables, reading)?;
        // What one group has shown may not fit the next. The user need not mend that.
        let mut log = match log.reading.without_misfit_marks() {
            Some(reading) => DescribedLog::open(pages, tables, reading)?,
            None => log,
        };
        let last = |group: &Group| Some(group.rows.as_ref()?.span.range.last().0);
        let groups = Vec::from_iter(log.found.groups.values().map(|it| (&it.stable, last(it))));
        log.description.doubt_commit(&groups);
        Ok(Some(log))
    }

    /// Finds the groups and the records that `reading` names among `tables`, and holds the layout
    /// against them.
    ///
    /// # Errors
    /// `Refused` if the file lacks the table of the log, or has other types of keys.
    pub fn open(
        pages: &Pages,
        tables: &[Table],
        mut reading: Reading,
    ) -> Result<DescribedLog, StoreError> {
        let (mut description, mut found) =
            Found::read(pages, tables, &reading.layout, reading.types.as_ref())?;
        // A recorded layout must read the file exactly as it was written.
        if let Some(group) = found.groups.keys().next().filter(|_| reading.types.is_none()) {
            let unlisted = unlisted_records(pages, tables, &description, group)?;
            if !unlisted.is_empty() && reading.layout.records.len() + unlisted.len() <= RECORDS_MAX
            {
                reading.layout.records.extend(unlisted);
                (description, found) = Found::read(pages, tables, &reading.layout, None)?;
            }
        }
        for (number, group) in found.groups.values().enumerate() {
            let with_terms = number < SAMPLED_GROUPS_MAX;
            let (ends, doubt_about_terms) =
                Ends::of(pages, &description.layout, group, with_terms)?;
            let mut doubts = Vec::from_iter(doubt_about_terms);
            doubts.extend(misfits(
                Records { description: &description, stable: &group.stable },
                ends,
            ));
            for doubt in doubts {
                if reading.doubts.iter().all(|known| known.subject != doubt.subject) {
                    reading.doubts.push(doubt);
                }
            }
        }
        let are_keys_assumed = reading.doubts.iter().any(|doubt| doubt.subject == Subject::Keys);
        reading.doubts.extend(missed_entries::doubt(
            pages,
            &description,
            &found,
            are_keys_assumed,
        )?);
        let lacks = |role| {
            let mut all = found.groups.values();
            all.any(|it| !has_record(&description, &it.stable, role))
        };
        // "No vote" is what a wrong reading shows too, so another row may still hold one.
        let has_no_vote = |group: &Group| {
            let records = Records { description: &description, stable: &group.stable };
            let mut votes = description.layout.fields(Role::Vote);
            votes.all(|(record, field)| records.read(record, field) == Some(Value::None))
        };
        let lacks = Lacks {
            term: lacks(Role::CurrentTerm),
            vote: lacks(Role::Vote),
            has_entries: found.groups.values().any(|group| group.rows.is_some()),
        };
        let is_open = lacks.term || lacks.vote || found.groups.values().any(has_no_vote);
        let places_of_vote =
            if is_open { places_of_vote(pages, tables, &description, lacks)? } else { Vec::new() };
        // The layout may be from a node that has not purged its log yet.
        let is_purged =
            |group: &Group| group.rows.as_ref().is_none_or(|it| it.span.range.first().0 > 1);
        let may_lack_mark = reading.types.is_none() && !reading.layout.has(Role::Purged);
        if may_lack_mark
            && found.groups.values().any(is_purged)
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
            group.rows.iter_mut().for_each(|rows| rows.group = name.clone());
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
        let (record, _) = self.description.layout.fields(Role::Purged).next()?;
        let index = self.found.groups.values().take(SAMPLED_GROUPS_MAX).find_map(|group| {
            let records = Records { description: &self.description, stable: &group.stable };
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

    /// Whether the layout has a term, and fits the file.
    pub fn has_only_guesses(&self) -> bool {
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
        let words = |is_guess| {
            let doubts = self.reading.doubts.iter().filter(|doubt| doubt.is_guess == is_guess);
            doubts.map(|doubt| doubt.words.clone()).collect()
        };
        let of_vote =
            self.reading.doubts.iter().filter(|it| !it.is_guess && it.subject == Subject::Vote);
        let is_absent_vote = |doubt: &&Doubt| {
            doubt.is_guess && doubt.subject == Subject::Vote && !self.has(Role::CurrentTerm)
        };
        Unread {
            absent_vote: self
                .reading
                .doubts
                .iter()
                .find(is_absent_vote)
                .map(|doubt| doubt.words.clone()),
            guesses: words(true),
            misfits: words(false),
            misfits_of_vote: of_vote.map(|doubt| doubt.words.clone()).collect(),
            places_of_vote: self.places_of_vote.clone(),
            may_hold_purge_mark: true,
        }
    }

    /// The warnings about what was not read.
    pub fn warnings(&self) -> Vec<Finding> {
        let of_doubt = |Doubt { subject, words, .. }: &Doubt| match subject {
            Subject::Terms => (Code::UNDECODABLE, format!("the terms are not checked: {words}")),
            Subject::Vote => {
                (Code::MISSING_TERM, format!("term and vote are not checked: {words}"))
            }
            Subject::Keys | Subject::Emptiness => (Code::UNDECODABLE, words.clone()),
            Subject::Record(_) => {
                (Code::IMPOSSIBLE_STATE, format!("a record is not checked: {words}"))
            }
        };
        let mut found: Vec<_> = self.reading.doubts.iter().map(of_doubt).collect();
        let lacks = |code| found.iter().all(|(known, _)| *known != code);
        let unread_vote = unread_vote(&self.unread()).filter(|_| lacks(Code::MISSING_TERM));
        if lacks(Code::UNDECODABLE) && !self.has_terms() {
            found.push((
                Code::UNDECODABLE,
                "the terms are not checked: the layout has no `term`".to_owned(),
            ));
        }
        let mut faults =
            Vec::from_iter(found.into_iter().map(|(code, words)| warning(code, words)));
        for (fault, doubt) in faults.iter_mut().zip(&self.reading.doubts) {
            // The warning about the term and vote already names the cause.
            if doubt.is_dependent && doubt.subject == Subject::Terms {
                fault.severity = Severity::Info;
            }
        }
        faults.extend(unread_vote);
        faults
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
            let rows = group
                .rows
                .as_ref()
                .filter(|it| it.log.key.is_ordered() && !it.log.key.has_group())?;
            let (reader, log) = (self.reader(rows), &rows.log);
            let read: LeafReader<'l> = Box::new(move |leaf, checked| {
                (0..leaf.row_count()).all(|row| {
                    let Some((_, index)) = log.entry_key(leaf.key(row)) else { return true };
                    let Row { value, place, .. } = log.row(pages, (leaf, row), index);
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
        let is_one_group = self.found.groups.len() == 1;
        let group = self.found.groups.keys().next().filter(|_| is_one_group);
        let role = |table: &Table| {
            let is_log = self.description.is_log_table(table);
            (table.name.clone(), TableRole { is_log, group: group.cloned(), key: None })
        };
        TableRoles::known(self.found.own.iter().map(role).collect())
    }

    /// The layout file. Every row is read for it. `codec` is the application's, if that is certain.
    pub fn printed(
        &self,
        pages: &Pages,
        format: RedbFormat,
        codec: Option<ValueCodec>,
    ) -> Result<PrintedLayout, StoreError> {
        let mut doubts: Vec<String> =
            self.reading.doubts.iter().map(|it| it.words.clone()).collect();
        let (layout, mut count, mut terms) = (&self.reading.layout, 0u64, None::<(Term, Term)>);
        let whole = RecordedLayout::new(layout.clone(), self.description.types.clone());
        let mut breaks_rules = false;
        for group in self.found.groups.values() {
            let Some(rows) = &group.rows else { continue };
            let reader = EntryReader::new(layout, rows.log.value.clone());
            let current = Records { description: &whole, stable: &group.stable }.hard_state().term;
            let mut previous = Term(0);
            for row in rows.rows(pages, IndexRange::ALL) {
                let row = row?;
                match reader.term(row.index, &row.value) {
                    Ok(term) => {
                        breaks_rules |=
                            term < previous || current.is_some_and(|current| term > current);
                        previous = term;
                        terms =
                            Some(terms.map_or((term, term), |(low, high)| {
                                (term.min(low), term.max(high))
                            }))
                    }
                    Err(BadRow { why, .. }) if doubts.is_empty() => {
                        doubts.push(format!("entry {} {why}", row.index))
                    }
                    Err(_) => continue,
                }
                count += 1;
            }
        }
        // A layout file is trusted, so a wrong guess in it would make a healthy log look damaged.
        if breaks_rules && self.reading.doubts.iter().any(Doubt::is_guessed_term) {
            doubts.push(
                "the guessed fields are commented out, because with them a term would decrease or \
                 exceed the current term. If they are right, the log is damaged"
                    .to_owned(),
            );
        }
        doubts.extend(self.reading.guessed_fields.iter().map(|doubt| doubt.words.clone()));
        if !self.places_of_vote.is_empty() {
            let places = self.unread().places_words();
            doubts.push(format!(
                "add `current_term` or `vote` to the record that holds it: {places}"
            ));
        }
        let about_log = match (terms.filter(|_| layout.log.term.is_some()), &layout.log.index) {
            (None, _) => format!("{count} entries. The position of their terms is unknown."),
            (Some((low, high)), None) => {
                format!("{count} entries have the terms {low} to {high} here.")
            }
            (Some((low, high)), Some(_)) => {
                format!(
                    "{count} entries have the terms {low} to {high} here, and their keys as index."
                )
            }
        };
        let evidence = |record: Option<&Record>| {
            record.map_or(vec![about_log.clone()], |it| self.evidence(it))
        };
        let groups = self.found.groups.values().take(SAMPLED_GROUPS_MAX);
        let last = self
            .found
            .groups
            .values()
            .filter_map(|it| Some(it.rows.as_ref()?.span.range.last().0))
            .max();
        let stables = groups.map(|group| &group.stable);
        let mut printed = whole.with_file_section((format, last), stables.clone());
        let mut plausible = self.reading.plausible(breaks_rules);
        if let Some(codec @ ValueCodec::Openraft(Encoding::Bincode2, _)) = codec {
            for layout in [&mut printed, &mut plausible] {
                *layout = layout.in_bincode();
                layout.log.codec = Some(codec.as_str().to_owned());
            }
        }
        if !self.reading.is_given {
            let all = self.reading.doubts.iter().chain(&self.reading.guessed_fields);
            for doubt in all.filter(|doubt| doubt.is_guess) {
                printed.guessed.add_subject(&plausible, &doubt.subject);
            }
            if let Some(doubt) =
                whole.doubt_about_varints(last, stables).filter(|_| codec.is_none())
            {
                printed.guessed.add_varints(&plausible);
                doubts.push(doubt);
            }
            // A record whose vote is in doubt has a role, although the description lacks it.
            let guessed = self.description.guessed.clone();
            doubts.extend(RecordedLayout { guessed, ..whole }.mark_guesses_in(&mut printed));
        }
        Ok(print(&printed, &plausible, doubts, &evidence))
    }

    /// The bytes of a record in the first group that has it, and what is read in them.
    fn evidence(&self, record: &Record) -> Vec<String> {
        let (key, mut groups) = (record.stable_key(), self.found.groups.values());
        let Some((stable, value)) = groups.find_map(|it| Some((&it.stable, it.stable.get(&key)?)))
        else {
            return Vec::new();
        };
        let records = Records { description: &self.description, stable };
        let read = |(role, field): (&Role, _)| {
            let value = records.read(record, field);
            format!(
                "{} {}",
                role.as_str(),
                value.map_or("not read".to_owned(), |it| value_words(&it))
            )
        };
        let values: Vec<String> = record.fields.iter().map(read).collect();
        match values.is_empty() {
            true => vec![format!("{} bytes, which are copied unchanged.", value.bytes.len())],
            false => vec![format!("{} bytes: {}.", value.bytes.len(), values.join(", "))],
        }
    }
}

fn has_record(description: &RecordedLayout, stable: &StableMap, role: Role) -> bool {
    description.layout.fields(role).any(|(record, _)| stable.contains_key(&record.stable_key()))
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
