//! Finds the candidates of the search that read a log by a layout, and returns the best one.
//!
//! `gather` collects the rows that may be records, and `logs` the tables that may be a log. For each of
//! those, `entries` locates index and term, `vote` the current term and the vote, and `marks` the other
//! records. `purge_marks` compares the purge marks with all groups. `parts` and `positions` list the ways in which bytes can be read. `unread` lists what may
//! hold a vote or a purge mark that a candidate lacks.

mod entries;
mod gather;
mod logs;
mod marks;
mod parts;
mod positions;
mod purge_marks;
mod raft_rs;
mod unread;
mod vote;

use std::collections::{BTreeMap, BTreeSet};

use crate::api::{Names, RedbSchema, StoreError};
use crate::codec::{Flavor, ValueCodec};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::find::entries::{Located, Numbers, Rows};
use crate::formats::redb::described::find::gather::{
    SMALL_TABLE_ROWS, Small, empty_purge_tables, gather,
};
use crate::formats::redb::described::find::logs::{
    Candidate, add_tables_of_groups, candidates_in, name_only_group,
};
use crate::formats::redb::described::find::parts::{Family, named_leaves};
use crate::formats::redb::described::find::vote::{Context, Votes};
use crate::formats::redb::described::fit::Ends;
use crate::formats::redb::described::guesses::Guesses;
use crate::formats::redb::described::key::KeyPattern;
use crate::formats::redb::described::layout::{Log, LogLayout, RECORDS_MAX, Record, Role};
use crate::formats::redb::described::log::{Found, Group};
use crate::formats::redb::described::reading::{Doubt, Reading, Subject};
use crate::formats::redb::described::recorded::table_names;
use crate::formats::redb::described::rows::{Sampled, sample};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::search::several_logs;
use crate::formats::redb::tables::{LOG_PAGE_NAME, Table};
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::words::{Topic, Words, boundary_of, topic};
use raftlog_model::{GroupId, IndexRange, LogIndex, Term};

pub use raft_rs::unlisted_records;
pub use unread::{Lacks, place_of_purge_mark, places_of_vote, unread_by};
pub use vote::USUAL_ID_MAX;

/// How many places of a log are examined, the likeliest by their names first.
const CANDIDATES_MAX: usize = 12;
/// The groups of a store share a layout, so a few of them show it.
const GROUPS_MAX: usize = 8;
/// How many readings of purge marks are compared with all groups.
const MARK_READINGS_MAX: usize = 256;
/// Fewer rows fit a codec without field names by chance.
const CODEC_ROWS_MIN: usize = 8;

/// What is known before the search.
#[derive(Clone, Default)]
pub struct Hint {
    /// The tables of the log, which the user has named or a codec has found.
    pub logs: Option<Names>,
    /// The encoding of the entries, if the user has named it.
    pub codec: Option<ValueCodec>,
}

impl Hint {
    /// For a log whose entries a codec reads.
    pub fn of(assigned: &AssignedTables) -> Hint {
        let mut logs = assigned.layout.logs.names.clone();
        // The default schema has names for groups that most files lack.
        logs.around.take_if(|_| assigned.groups.keys().eq([&GroupId::Unnamed]));
        Hint { logs: Some(logs), codec: None }
    }

    /// For a file in which only the table with a HardState of raft-rs can be for the entries.
    pub fn of_hard_state(pages: &Pages, tables: &[Table]) -> Result<Option<Hint>, StoreError> {
        let rows = gather(pages, tables)?;
        let Some(row) = rows.iter().find(|row| row.is_hard_state_of_raft_rs()) else {
            return Ok(None);
        };
        let is_only_place =
            possible_logs(pages, tables)?.iter().all(|name| *name == row.table.name);
        Ok(is_only_place.then(|| Hint { logs: Some(table_names(&row.table.name)), codec: None }))
    }

    /// For a file in which no codec has found a log. `None` if `error` is final, or `given` rules out a layout.
    pub fn after(error: &StoreError, tables: &[Table], given: &RedbSchema) -> Option<Hint> {
        let may_have_layout = match error {
            // The tables may have types of the program's own around the encoding that the user has named.
            StoreError::NotFound { .. } => given.codec != Some(ValueCodec::Raw),
            StoreError::Unsupported { .. } => given.codec.is_none(),
            _ => false,
        };
        let exists = |name: &String| {
            tables.iter().any(|it| Names::of_pattern(name).group(&it.name).is_some())
        };
        let logs = given.group_pattern.as_deref().or(given.logs_table.as_deref());
        (may_have_layout && !given.has_schema() && given.conf_table.iter().all(exists))
            .then(|| Hint { logs: logs.map(Names::of_pattern), codec: given.codec })
    }
}

/// What speaks for a table as the log.
#[derive(Clone, Copy)]
struct Signs {
    /// The names of the table and its keys say "log".
    says_log: bool,
    says_raft: bool,
    has_entries: bool,
    /// A group has more than one entry, so that its keys are seen to count up.
    has_sequence: bool,
    /// A number in each row behaves as a term.
    has_terms: bool,
    /// A number in each row equals its key.
    has_index: bool,
    /// The terms are no guess.
    has_proven_terms: bool,
    /// The terms have that name, or they rise and the file holds nothing else.
    has_evident_terms: bool,
    /// A row has the name of a term or a vote.
    has_named_vote: bool,
    /// A record holds a current term that fits the entries.
    has_current_term: bool,
    /// The candidate reads the table as many groups, and a vote or a second group confirms that.
    has_groups: bool,
    /// No table outside the log has rows.
    is_alone: bool,
    /// The table has entries, or no rows at all.
    is_only_for_entries: bool,
    /// The entries, or else the type of the keys, show the form of an index.
    has_known_keys: bool,
    /// The table has entries, or else a name without another topic. `raft_log_meta` has one.
    has_plain_name: bool,
}

impl Signs {
    /// Whether the table is taken for a log although the user has not named it.
    fn prove_log(self) -> bool {
        let has_raft_rows = self.has_terms && (self.has_index || self.has_proven_terms);
        let by_name = self.says_log
            && (self.says_raft || self.has_named_vote || self.has_current_term && has_raft_rows);
        let by_contents = self.has_named_vote
            && self.has_current_term
            && self.has_sequence
            && (has_raft_rows || self.says_raft && self.has_terms);
        let by_entries = self.says_log && self.has_index && self.has_evident_terms;
        // An empty table shows nothing, so its name must.
        (by_name || by_contents || by_entries)
            && (self.has_entries || self.has_named_vote || self.is_alone)
    }

    /// The score by which candidates are ordered. Contents weigh more than names, because programs also
    /// call other tables a log.
    fn score(self) -> (u32, [bool; 3]) {
        let weights = [
            // Only a Raft log has a vote that fits it. This equals both names together.
            (self.has_current_term, 8),
            // Versions and dates never fall either, so this outweighs one name, but not both.
            (self.has_terms, 6),
            // Any table may repeat its key in its rows, and any may have one of these names.
            (self.has_index, 4),
            (self.says_log, 4),
            (self.says_raft, 4),
            // A snapshot may have emptied the log, so rows as such weigh less than a name.
            (self.has_entries, 2),
            // This only prefers all groups of a table to one of them.
            (self.has_groups, 1),
        ];
        let weight = weights.into_iter().filter(|(holds, _)| *holds).map(|(_, it)| it).sum();
        // These only break a tie between tables without entries.
        (weight, [self.is_only_for_entries, self.has_known_keys, self.has_plain_name])
    }
}

/// A candidate layout and what speaks for it.
struct Scored {
    reading: Reading,
    signs: Signs,
    bounds: Option<IndexRange>,
    /// See [`Numbers::outliers`].
    outliers: Vec<LogIndex>,
    /// Each is one reading of a record that may be a purge mark.
    mark_readings: Vec<Record>,
}

impl Scored {
    fn table(&self) -> &String {
        &self.reading.layout.log.table
    }

    /// Whether only the user can say that this is the log, and not `other`, whose score is no higher.
    fn is_rivalled_by(&self, other: &Scored) -> bool {
        let has_better_name = other.signs.says_log
            && !self.signs.says_log
            && (other.signs.says_raft || other.bounds == self.bounds);
        self.table() != other.table()
            && (self.signs.score() == other.signs.score() || has_better_name)
    }
}

/// The candidate layouts of a file, the best first. Tables that are not proven to be a log are included
/// if `takes_unproven` is set.
fn ranked(
    (pages, tables): (&Pages, &[Table]),
    rows: &[Small<'_>],
    (hint, takes_unproven): (&Hint, bool),
) -> Result<Vec<Scored>, StoreError> {
    let mut found = Vec::new();
    for candidate in candidates(pages, tables, rows, hint)? {
        let without =
            |skipped: &[_]| examine((pages, tables), &candidate, rows, hint.codec, skipped);
        let mut scored = without(&[])?;
        if let Some(first) = scored.as_ref().filter(|it| !it.outliers.is_empty()) {
            // The skipped rows will be reported as damaged, which a guess must not cause.
            let has_sure_terms = |other: &Scored| {
                other.reading.doubts.iter().all(|doubt| doubt.subject != Subject::Terms)
            };
            scored = without(&first.outliers)?.filter(has_sure_terms).or(scored);
        }
        found.extend(scored.filter(|it| takes_unproven || it.signs.prove_log()));
    }
    found.sort_by_key(|it| std::cmp::Reverse(it.signs.score()));
    Ok(found)
}

fn candidates(
    pages: &Pages,
    tables: &[Table],
    rows: &[Small<'_>],
    hint: &Hint,
) -> Result<Vec<Candidate>, StoreError> {
    let (mut found, buffer) = (Vec::new(), PageBuffer::default());
    let is_meant = |table: &&Table| {
        hint.logs.as_ref().map_or(!is_one_record(table), |names| names.group(&table.name).is_some())
    };
    let with_vote: Vec<&str> = rows
        .iter()
        .filter(|row| row.is_named_for_vote())
        .map(|row| &*row.table.name)
        .take(RECORDS_MAX)
        .collect();
    for table in tables.iter().filter(|table| !table.definition.is_multimap).filter(is_meant) {
        // A table for everything may have the log in its middle.
        found.extend(candidates_in(pages, table, with_vote.contains(&&*table.name), &buffer)?);
    }
    add_tables_of_groups(&mut found);
    if let Some(names) = &hint.logs {
        name_only_group(&mut found, names);
    }
    // An empty table does not show that its keys begin with a group, but a vote for each group does.
    if rows.iter().any(Small::is_one_of_many_votes) {
        for candidate in &mut found {
            if candidate.is_guess && candidate.key == "{index:u64be}" {
                candidate.key.insert_str(0, "{group:u64be}");
            }
        }
    }
    found.sort_by_key(|candidate| std::cmp::Reverse(candidate.names()));
    found.truncate(CANDIDATES_MAX);
    Ok(found)
}

/// Whether a table has the name and the size of one that holds a vote, a commit index or a mark. With
/// an unmistakable name, it may have that record for any number of groups.
pub fn is_one_record(table: &Table) -> bool {
    let words = Words::of(table.name.as_bytes());
    let is_record =
        |topic: Topic| topic.is_term_or_vote() || matches!(topic, Topic::Commit | Topic::Purge);
    let is_unmistakable = words.topic() == Some(Topic::HardState)
        || words.names_conf_state()
        || boundary_of(table.name.as_bytes()) == Some(Topic::Purge);
    let is_small_record = table.definition.rows <= 2 && words.topic().is_some_and(is_record);
    // A name such as `raft_log_end` has the word for a log too.
    let is_end_of_log = table.definition.rows == 1 && words.says_log() && words.says_end();
    is_end_of_log || !words.says_log() && (is_unmistakable || is_small_record)
}

/// The tables to try with `--redb-logs-table`, the likeliest first.
pub fn possible_logs(pages: &Pages, tables: &[Table]) -> Result<Vec<String>, StoreError> {
    let rows = gather(pages, tables)?;
    let says_log = |table: &&Table| Words::of(table.name.as_bytes()).says_log();
    // A log whose root page is damaged shows no keys.
    let has_lost_root = |table: &&Table| {
        table.root().is_some_and(|root| pages.read_node(root, &table.shape(LOG_PAGE_NAME)).is_err())
    };
    let mut names: Vec<&String> =
        tables.iter().filter(says_log).filter(has_lost_root).map(|it| &it.name).collect();
    let mut found = ranked((pages, tables), &rows, (&Hint::default(), true))?;
    found.sort_by_key(|it| !it.signs.prove_log());
    // An empty log may be in the table of its records, unless one row there has all entries.
    let has_entries_in_row = rows.iter().any(|row| {
        row.topic.is_none() && Words::of(row.name.as_bytes()).says_log() && !row.is_blank()
    });
    let may_be_empty = !has_entries_in_row
        && rows
            .iter()
            .any(|row| row.is_unexplained() || row.is_named_for_vote() && !row.may_be_data());
    let is_likely = |it: &&Scored| it.signs.has_entries || may_be_empty && it.signs.says_log;
    names.extend(found.iter().filter(is_likely).map(Scored::table));
    if names.is_empty() {
        names.extend(
            tables.iter().filter(says_log).filter(|it| it.definition.rows > 0).map(|it| &it.name),
        );
    }
    if names.is_empty() && may_be_empty {
        names.extend(found.iter().filter(|it| !it.signs.is_only_for_entries).map(Scored::table));
    }
    let mut seen = BTreeSet::new();
    names.retain(|name| seen.insert(*name) && tables.iter().any(|table| table.name == **name));
    Ok(names.into_iter().cloned().collect())
}

/// Finds the layout of the log in a file. `None` if nothing speaks of Raft.
///
/// # Errors
/// `Ambiguous` if two tables are logs.
pub fn find(pages: &Pages, tables: &[Table], hint: &Hint) -> Result<Option<Reading>, StoreError> {
    let mut names = tables.iter().map(|table| Words::of(table.name.as_bytes()));
    let rows = gather(pages, tables)?;
    let may_have_vote = rows.iter().any(|row| row.is_named_for_vote() || row.is_unexplained());
    if !may_have_vote && hint.logs.is_none() && !names.any(|it| it.says_raft() || it.says_log()) {
        return Ok(None);
    }
    let found = ranked((pages, tables), &rows, (hint, hint.logs.is_some()))?;
    if let [best, others @ ..] = &found[..]
        && let Some(second) = others.iter().find(|other| best.is_rivalled_by(other))
    {
        let both = tables.iter().filter(|it| [best.table(), second.table()].contains(&&it.name));
        return Err(several_logs(pages, both.map(Table::describe).collect()));
    }
    let Some(Scored { mut reading, mark_readings, .. }) = found.into_iter().next() else {
        return Ok(None);
    };
    purge_marks::confirm(pages, tables, &mut reading, &mark_readings)?;
    Ok(Some(reading))
}

/// A group that shows the layout.
struct Shown<'r> {
    ends: Ends,
    sample: Vec<Sampled>,
    /// Its rows that may be records, each with its table and key in the layout.
    rows: Vec<(&'r Small<'r>, (String, String))>,
}

impl Shown<'_> {
    fn has_conf_state(&self) -> bool {
        self.rows.iter().any(|(row, _)| Words::of(row.name.as_bytes()).names_conf_state())
    }

    /// The byte order of the current term, if the application has encoded it as a bare number.
    fn order_of_term(&self, votes: &Votes) -> Option<Family> {
        let (at, claim) = votes.claims.first()?;
        let [(_, field)] = &claim.fields[..] else { return None };
        let (row, _) = self.rows.get(*at)?;
        let is_bare = row.is_encoded_by_program() && row.value.len() == size_of::<u64>();
        Family::of(field).filter(|family| is_bare && matches!(family, Family::Little | Family::Big))
    }

    /// The syntax of the current term, if it has one. A single byte is a number in each of them.
    fn syntax_of_term(&self, votes: &Votes) -> Option<Family> {
        let (at, claim) = votes.claims.first()?;
        let (row, _) = self.rows.get(*at)?;
        let family = Family::of(&claim.fields.first()?.1)?;
        let is_shown = row.is_encoded_by_program() && row.value.len() > 1;
        (is_shown && matches!(family, Family::Tree(_))).then_some(family)
    }

    /// The length of the record with the current term.
    fn term_bytes(&self, votes: &Votes) -> usize {
        let row = votes.claims.first().and_then(|(at, _)| self.rows.get(*at));
        row.map_or(0, |(row, _)| row.value.len())
    }
}

/// Reads the file as if `candidate` were its log. `None` if its keys do not fit, or its entries are
/// not in the codec that the user has `given`. The entries `skipped` have no say in the layout.
fn examine(
    (pages, tables): (&Pages, &[Table]),
    candidate: &Candidate,
    all_rows: &[Small<'_>],
    given: Option<ValueCodec>,
    skipped: &[LogIndex],
) -> Result<Option<Scored>, StoreError> {
    let (table, key) = (candidate.table.clone(), candidate.key.clone());
    let log = Log { table, key, term: None, index: None, leader: None, codec: None };
    let reserved =
        all_rows.iter().filter(|row| candidate.excludes(row) && row.table.name == candidate.table);
    let record = |row: &Small<'_>| Record {
        table: row.table.name.clone(),
        key: row.key_pattern(),
        fields: BTreeMap::new(),
    };
    let records = reserved.map(record).take(RECORDS_MAX / 2).collect();
    let mut layout = LogLayout {
        version: LogLayout::VERSION,
        file: None,
        guessed: Guesses::default(),
        log,
        records,
    };
    let (description, found) = match Found::read(pages, tables, &layout, None) {
        Err(StoreError::Refused { .. }) => return Ok(None),
        read => read?,
    };
    let Some(key) = description.key_pattern(&candidate.table, &candidate.key) else {
        return Ok(None);
    };
    let of = description.value_type(&candidate.table).unwrap_or(Type::Bytes(None));
    let mut groups = shown_groups(pages, (candidate, &key), &found, all_rows)?;
    groups.iter_mut().for_each(|it| it.sample.retain(|(index, _)| !skipped.contains(index)));
    let Some(first) = groups.first() else { return Ok(None) };
    let entries = Rows {
        of: &of,
        groups: groups.iter().map(|it| &it.sample[..]).filter(|it| !it.is_empty()).collect(),
    };
    let numbers = Numbers::find(&entries);
    let has_entries = !entries.groups.is_empty();
    let first_reading = numbers.locate(&entries, None, None);
    let has_leader = has_entries.then_some(first_reading.leader.is_some());
    let family = first_reading.family(&entries);
    let is_allowed = |codec: &ValueCodec| match given {
        Some(given) => *codec == given,
        None => {
            has_entries
                && (codec.is_of_openraft()
                    || matches!(codec, ValueCodec::RaftLog | ValueCodec::Protobuf(_)))
        }
    };
    let codecs = ValueCodec::IN_REDB.iter().copied().filter(is_allowed);
    let mut codecs: Vec<ValueCodec> = codecs.filter(|codec| entries.fit(*codec)).collect();
    if codecs.contains(&ValueCodec::Protobuf(Flavor::Eraftpb)) {
        codecs.retain(|codec| *codec != ValueCodec::Protobuf(Flavor::Raftpb));
    }
    let fits_raft_rs = codecs.iter().any(|codec| matches!(codec, ValueCodec::Protobuf(_)));
    let has_own_messages = family == Some(Family::Protobuf) && !fits_raft_rs;
    let is_of_raft_rs = fits_raft_rs || groups.iter().any(Shown::has_conf_state);
    let is_telling = given.is_some() || entries.len() >= CODEC_ROWS_MIN;
    let is_candidate = |row: &Small<'_>| row.topic == Some(Topic::Vote) && row.is_named_for_vote();
    let has_named_candidate = candidate.has_groups() && all_rows.iter().any(is_candidate);
    let context = |group: &Shown<'_>| Context {
        codec: codecs.iter().copied().find(|codec| codec.is_of_openraft() && is_telling),
        family,
        bounds: group.ends.bounds,
        term_min: if std::ptr::eq(group, first) { numbers.lowest_last_term() } else { 0 },
        term_near: numbers.highest_last_term().filter(|_| std::ptr::eq(group, first)),
        has_leader,
        has_own_messages,
        is_of_raft_rs,
        has_named_candidate,
    };
    let votes_in = |family| {
        let of_group = |group: &Shown<'_>| {
            let rows = Vec::from_iter(group.rows.iter().map(|(row, _)| *row));
            Votes::find(&rows, Context { family, ..context(group) })
        };
        Vec::from_iter(groups.iter().map(of_group))
    };
    let mut votes = votes_in(family);
    // The first byte of a varint below 251 is the same number in bincode, so a false term may have
    // suggested that family.
    let current_term = votes.first().and_then(Votes::term);
    let has_varints = family == Some(Family::Bincode)
        && numbers.locate(&entries, current_term, None).family(&entries) == Some(Family::Varint);
    let family = if has_varints { Some(Family::Varint) } else { family };
    if has_varints {
        votes = votes_in(family);
    }
    // A codec that other data fit too must also read the vote.
    let is_evident =
        |codec: ValueCodec| has_entries && (given.is_some() || !codec.may_match_by_chance());
    let codec =
        codecs.iter().copied().find(|it| is_evident(*it) || reads_vote(*it, first, votes.first()));
    if given.is_some() && codec.is_none() {
        return Ok(None);
    }
    let located = numbers.locate(&entries, votes.first().and_then(Votes::term), codec);
    // The current term may have shown that another field is the term, in another byte order.
    let family = match (family, located.family(&entries)) {
        (Some(Family::Little | Family::Big), own @ Some(Family::Little | Family::Big)) => own,
        _ => family,
    };
    let context = |group: &Shown<'_>| Context { family, ..context(group) };
    let outliers = numbers.outliers(&entries, &located, votes.iter().filter_map(Votes::term).max());

    let (says_log, says_raft) = candidate.names();
    let has_current_term = votes.iter().any(|votes| votes.term().is_some());
    let own_table = tables.iter().find(|table| table.name == candidate.table);
    let is_alone = found.others.iter().all(|(_, rows)| *rows == 0);
    let is_term_named = located.term.as_ref().is_some_and(Field::is_named);
    let signs = Signs {
        says_log,
        says_raft,
        has_entries,
        has_sequence: first.sample.len() > 1,
        has_terms: located.term.is_some(),
        has_index: located.index.is_some(),
        has_proven_terms: located.doubt.is_none(),
        has_named_vote: groups
            .iter()
            .flat_map(|it| &it.rows)
            .any(|(row, _)| row.is_named_for_vote()),
        has_current_term,
        has_groups: candidate.has_groups() && (has_current_term || found.groups.len() > 1),
        is_alone,
        has_evident_terms: located.is_evident && (is_term_named || is_alone),
        is_only_for_entries: has_entries || own_table.is_none_or(|it| it.definition.rows == 0),
        has_known_keys: !candidate.is_guess,
        has_plain_name: has_entries || Words::of(candidate.table.as_bytes()).names_entries(),
    };

    let by_place = |record: Record| ((record.table.clone(), record.key.clone()), record);
    let mut records: Records = layout.records.drain(..).map(by_place).collect();
    // Small numbers read the same in several forms, so the group with the most bytes decides.
    let mut by_bytes: Vec<_> = groups.iter().zip(&votes).collect();
    by_bytes.sort_by_key(|(group, votes)| std::cmp::Reverse(group.term_bytes(votes)));
    let has_protobuf_entries = matches!(codec, Some(ValueCodec::Protobuf(_)));
    let mut mark_readings = Vec::new();
    let with_values =
        groups.iter().flat_map(|group| &group.rows).filter(|(row, _)| !row.is_blank());
    let places_with_values = BTreeSet::from_iter(with_values.map(|(_, place)| place));
    for (group, votes) in by_bytes {
        let entry = (&located, &of, has_protobuf_entries);
        add_records(
            &mut records,
            &mut mark_readings,
            &places_with_values,
            (group, votes),
            context(group),
            entry,
        );
    }
    layout.records = listed(records, &groups);
    if !layout.has(Role::Purged) && !candidate.has_groups() && layout.records.len() < RECORDS_MAX {
        let marks = empty_purge_tables(tables).filter(|table| table.name != candidate.table);
        layout
            .records
            .extend(marks.filter_map(|it| future_mark(it, &layout)).take(1).collect::<Vec<_>>());
    }
    let mut doubts: Vec<Doubt> = located.doubt.iter().cloned().collect();
    doubts.extend(vote_doubt(&votes, &layout, has_entries && signs.has_terms));
    let needs_current_term = first_reading.doubt.is_some() || first_reading.term != located.term;
    doubts.extend(dependent_doubt(&doubts, needs_current_term, &groups, &votes));
    // In a table of their own, the stores of raft-rs have no reason for other keys.
    let has_usual_keys = signs.is_only_for_entries
        && candidate.key == "{index:u64be}"
        && first.rows.iter().any(|(row, _)| row.is_hard_state_of_raft_rs());
    if candidate.is_guess && !has_usual_keys {
        let words = format!(
            "raftlog finds no entries, and so only assumes that their keys are `{}`",
            candidate.key
        );
        doubts.push(Doubt::guess(Subject::Keys, words));
    }
    let Located { term, index, leader, look_alikes, guessed_order, .. } = located;
    layout.log =
        Log { term, index, leader, codec: codec.map(|it| it.as_str().to_owned()), ..layout.log };
    let guessed_fields =
        Vec::from_iter(guessed_order.map(|words| Doubt::guess(Subject::Terms, words)));
    let reading =
        Reading { layout, doubts, look_alikes, guessed_fields, is_given: false, types: None };
    Ok(Some(Scored { reading, signs, bounds: first.ends.bounds, outliers, mark_readings }))
}

/// The first groups of a log, with their records.
fn shown_groups<'r>(
    pages: &Pages,
    (candidate, key): (&Candidate, &KeyPattern),
    found: &Found,
    all_rows: &'r [Small<'r>],
) -> Result<Vec<Shown<'r>>, StoreError> {
    let names = table_names(&candidate.table);
    let is_entry = |row: &Small<'_>| {
        names.group(&row.table.name).is_some()
            && key.read(&row.key).is_some()
            && !candidate.excludes(row)
    };
    let mut ids: Vec<GroupId> = found.groups.keys().take(GROUPS_MAX).cloned().collect();
    // Only a group that has been purged shows the purge mark.
    let is_purged =
        |group: &Group| group.rows.as_ref().is_some_and(|rows| rows.span.range.first().0 > 1);
    if let Some((id, _)) = found.groups.iter().find(|(_, group)| is_purged(group))
        && !ids.contains(id)
    {
        ids.push(id.clone());
    }
    // The only entry of a new group often has an index that equals its term, and so shows neither field.
    let size =
        |group: &Group| group.rows.as_ref().map(|rows| (rows.span.rows, rows.span.range.last()));
    let has_sequence = |id: &GroupId| matches!(found.groups.get(id).and_then(size), Some((2.., _)));
    if !ids.iter().any(has_sequence)
        && let Some((id, largest)) = found.groups.iter().max_by_key(|(_, group)| size(group))
        && largest.rows.is_some()
        && !ids.contains(id)
    {
        ids.push(id.clone());
    }
    if candidate.has_groups() && ids == [GroupId::Unnamed] {
        // A log without entries has its groups only in the keys of its records.
        let votes = all_rows.iter().filter(|row| row.is_named_for_vote());
        ids = votes.filter_map(Small::group_in_key).collect();
        ids.dedup();
        ids.truncate(GROUPS_MAX);
    }
    let mut groups = Vec::new();
    for id in ids {
        let rows = found.groups.get(&id).and_then(|group| group.rows.as_ref());
        // One group has few records in a table. Of more rows, only those with a name are looked at.
        let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
        let has_room = |(row, _): &(&'r Small<'r>, _)| {
            let count = counts.entry(&row.table.name).or_default();
            *count += 1;
            *count <= SMALL_TABLE_ROWS + 1 || row.topic.is_some() && row.name != row.table.name
        };
        let own = all_rows
            .iter()
            .filter(|row| !is_entry(row))
            .filter_map(|row| Some((row, row.place_in(&id)?)))
            .filter(has_room);
        groups.push(Shown {
            ends: Ends {
                bounds: rows.map(|it| it.span.range),
                rows: rows.map_or(0, |it| it.span.rows),
                terms: None,
            },
            sample: rows.map(|rows| sample(pages, rows)).transpose()?.unwrap_or_default(),
            rows: own.collect(),
        });
    }
    groups.sort_by_key(|group| group.sample.is_empty());
    Ok(groups)
}

fn reads_vote(codec: ValueCodec, group: &Shown<'_>, votes: Option<&Votes>) -> bool {
    let vote = votes.and_then(|votes| group.rows.get(votes.claims.first()?.0));
    let hard = vote.and_then(|(row, _)| codec.hard_state(&row.value)?);
    hard.is_some_and(|hard| hard.term == votes.and_then(Votes::term).map(Term))
}

/// The record for the purge mark in an empty `table`. Its key is formed as that of the vote is, so that
/// the user has a line to complete. Its field is unknown, so nothing is ever written under that key.
fn future_mark(table: &Table, layout: &LogLayout) -> Option<Record> {
    let vote = layout.fields(Role::CurrentTerm).next().map(|(record, _)| record);
    let by_table = vote.and_then(|it| table.name.strip_prefix(it.table.strip_suffix(&it.key)?));
    let of = TableTypes::of(table).key.parsed();
    let keys = [by_table, Some(&*table.name), vote.map(|it| &*it.key), Some("0"), Some("")];
    let is_key = |key: &&str| {
        KeyPattern::new(key, &of).is_some_and(|it| it.write(&GroupId::Unnamed, None).is_some())
    };
    let (key, fields) =
        (keys.into_iter().flatten().find(is_key)?, [(Role::Purged, Field::unknown())]);
    Some(Record { table: table.name.clone(), key: key.to_owned(), fields: fields.into() })
}

type Records = BTreeMap<(String, String), Record>;

/// Adds the fields that one group shows. A field with a value shows more than one without.
fn add_records(
    records: &mut Records,
    mark_readings: &mut Vec<Record>,
    places_with_values: &BTreeSet<&(String, String)>,
    (group, votes): (&Shown<'_>, &Votes),
    context: Context,
    (located, of, has_protobuf_entries): (&Located, &Type, bool),
) {
    let term_of = |(_, row): &Sampled| located.term.as_ref()?.number(of, row);
    let terms = group.sample.first().and_then(term_of).zip(group.sample.last().and_then(term_of));
    let term_at = |index: u64| group.sample.iter().find(|(at, _)| at.0 == index).and_then(term_of);
    let ends = Ends { terms: terms.map(|(first, last)| (Term(first), Term(last))), ..group.ends };
    // Without entries, only the other records show the application's serialiser.
    let mut family = context.family;
    if group.sample.is_empty() {
        family = family.or(group.syntax_of_term(votes));
    }
    let log = marks::Log {
        context: Context { family, ..context },
        ends,
        current_term: votes.term(),
        order_of_term: group.order_of_term(votes),
        has_protobuf_entries,
        entry: located,
        has_applied: group.rows.iter().any(|(row, _)| {
            let is_applied = |name: &String| topic(name) == Some(Topic::Applied);
            row.topic == Some(Topic::Applied)
                || row.may_be_record()
                    && named_leaves(row).iter().any(|it| it.path.iter().any(is_applied))
        }),
        term_at: &term_at,
    };
    let beside_vote: Vec<&str> = votes
        .claims
        .iter()
        .filter_map(|(at, _)| Some(&*group.rows.get(*at)?.0.table.name))
        .collect();
    for (at, (row, place)) in group.rows.iter().enumerate() {
        let claim =
            votes.claims.iter().find(|(of, _)| *of == at).map(|(_, claim)| claim.fields.clone());
        for fields in log.purge_readings(row) {
            let (table, key) = place.clone();
            let reading = Record { table, key, fields: fields.into_iter().collect() };
            if mark_readings.len() < MARK_READINGS_MAX && !mark_readings.contains(&reading) {
                mark_readings.push(reading);
            }
        }
        let is_near_log = row.is_in_record_table || beside_vote.contains(&&*row.table.name);
        let is_named_by_table =
            row.name == row.table.name && row.table.definition.rows <= SMALL_TABLE_ROWS;
        let is_named =
            is_named_by_table && row.topic.is_some() || row.topic == Some(Topic::Applied);
        // These two follow the log in any table.
        let purge_mark = row.purge_mark();
        let may_be_last = row.may_be_record() && Words::of(row.name.as_bytes()).says_end();
        if claim.is_none() && !is_near_log && !is_named && purge_mark.is_none() && !may_be_last {
            continue;
        }
        // A zero does not show its byte order, so a group with another value decides.
        if claim.is_none() && row.is_long_zero() && places_with_values.contains(place) {
            continue;
        }
        let marks = log.marks(row, claim.is_some()).into_iter().filter(|_| !row.is_cut);
        // Outside Raft's own tables, only what the entries confirm belongs to the log.
        let marks = marks.filter(|(role, field)| match role {
            _ if is_near_log => true,
            Role::Purged if purge_mark == Some(false) => true,
            _ if field.is_unknown() => false,
            Role::Purged | Role::PurgedTerm | Role::PurgedLeader if purge_mark.is_some() => true,
            Role::LastIndex | Role::LastTerm | Role::LastLeader if may_be_last => true,
            Role::Applied => true,
            _ => is_named && row.topic != Some(Topic::State),
        });
        for (role, field) in claim.into_iter().flatten().chain(marks) {
            let (table, key) = place.clone();
            let record = records.entry(place.clone()).or_insert(Record {
                table,
                key,
                fields: BTreeMap::new(),
            });
            let known = record.fields.entry(role).or_insert(field.clone());
            // Only a group that has not voted shows how "no vote" is written.
            let shows_none = votes.doubt.is_none()
                && matches!(Family::of(&field), Some(Family::Tree(_)))
                && known.none.is_none()
                && known.steps == field.steps;
            if known.has_unknown_form() || shows_none {
                *known = field;
            }
        }
    }
}

/// The records with fields, and the other rows of their tables if these are few, in the order of the file.
fn listed(mut records: Records, groups: &[Shown<'_>]) -> Vec<Record> {
    let tables: Vec<String> =
        records.values().filter(|it| it.is_of_log()).map(|it| it.table.clone()).collect();
    let mut listed: Vec<Record> = Vec::new();
    for group in groups {
        let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
        group.rows.iter().for_each(|(_, (table, _))| *counts.entry(table).or_default() += 1);
        for (row, place @ (table, key)) in &group.rows {
            let is_few = || counts.get(&**table).is_some_and(|count| *count <= SMALL_TABLE_ROWS);
            let is_new = || listed.iter().all(|it| (&it.table, &it.key) != (table, key));
            let has_room = listed.len() + records.len() < RECORDS_MAX;
            let goes_along =
                tables.contains(table) && !row.is_cut && has_room && is_few() && is_new();
            let plain =
                || Record { table: table.clone(), key: key.clone(), fields: BTreeMap::new() };
            listed.extend(records.remove(place).or_else(|| goes_along.then(plain)));
        }
    }
    listed.truncate(RECORDS_MAX);
    listed
}

/// The doubt about term and vote. What one group proves holds for all.
fn vote_doubt(votes: &[Votes], layout: &LogLayout, has_terms: bool) -> Option<Doubt> {
    // A group without that row proves nothing about it.
    if let Some(guessed) = votes.iter().find(|votes| votes.has_unnamed_vote) {
        return guessed.doubt.clone();
    }
    let is_proven = |votes: &Votes| votes.doubt.is_none() && votes.term().is_some();
    if !votes.iter().any(is_proven)
        && let Some(doubt) = votes.iter().find_map(|votes| votes.doubt.clone())
    {
        return Some(doubt);
    }
    let words =
        "the entries have terms, but raftlog finds no record with the current term or the vote";
    (has_terms && !layout.has(Role::CurrentTerm))
        .then(|| Doubt::guess(Subject::Vote, words.to_owned()))
}

/// The terms of the entries and the current term help to find each other. If one of them is in doubt,
/// so is the other, unless it proves itself.
fn dependent_doubt(
    doubts: &[Doubt],
    needs_current_term: bool,
    groups: &[Shown<'_>],
    votes: &[Votes],
) -> Option<Doubt> {
    let is_doubted = |subject: Subject| doubts.iter().any(|doubt| doubt.subject == subject);
    let is_by_position = |(group, votes): (&Shown<'_>, &Votes)| {
        votes.claims.first().is_some_and(|(at, claim)| {
            let is_named = claim.fields.iter().all(|(_, field)| field.is_named());
            !is_named && group.rows.get(*at).is_some_and(|(row, _)| row.is_encoded_by_program())
        })
    };
    let (subject, words) = match (is_doubted(Subject::Terms), is_doubted(Subject::Vote)) {
        (true, false) if groups.iter().zip(votes).any(is_by_position) => (
            Subject::Vote,
            "the term and the vote are inferred from the terms of the entries, which are not confirmed",
        ),
        (false, true) if needs_current_term => (
            Subject::Terms,
            "the terms of the entries are inferred from the current term, which is not confirmed",
        ),
        _ => return None,
    };
    Some(Doubt { is_dependent: true, ..Doubt::guess(subject, words.to_owned()) })
}
