//! Recognises a row that raftlog does not understand, and that may describe the log as it was before
//! it left redb. Rollback stops at such a row, because the program would read an outdated value.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::formats::embedded::{Obstacle, Question};
use crate::formats::redb::described::Part;
use crate::formats::redb::note::{RedbNote, ends_of};
use crate::formats::redb::other_tables::Whereabouts;
use crate::formats::redb::other_tables::applied::Row;
use crate::formats::redb::other_tables::derived::{NumberedTable, is_node_id};
use crate::formats::redb::other_tables::leftovers::Leftovers;
use crate::formats::redb::words::{self, Topic, Words, may_name_mark, may_name_position};
use crate::io::shell::quoted;
use raftlog_model::{Entry, LogIndex, LogState};

/// Versions, node ids and counters are often below this, so such a number needs a second sign.
const TELLING_INDEX_MIN: u64 = 32;
/// The commit index of a node that was stopped in good order is no further behind its last entry.
const COMMIT_LAG_MAX: u64 = 32;
/// A row with more members holds data.
const PARTS_MAX: usize = 1024;

/// The usual names for the data of a state machine, whose counters may equal any index.
const DATA_TABLES: [&str; 7] = ["kv", "data", "store", "values", "counter", "counters", "app"];

/// What makes raftlog update a row.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Fix {
    Flag,
    Layout,
}

/// The question about the row or the table with this `name`, which may describe the log as it once was.
pub(super) fn question(name: &[u8], fix: Fix) -> Obstacle {
    let name = String::from_utf8_lossy(name);
    let flag = |role| format!("--redb-key {}", quoted(format!("{role}={name}").as_ref()));
    let answer = match fix {
        Fix::Flag => format!(
            "if it holds the last entry, add {}, and if it holds the first index, add {}. Only if it \
             is unrelated to the log, add {}",
            flag("last-index"),
            flag("first-index"),
            flag("other")
        ),
        Fix::Layout => format!(
            "if it describes the log, pass a layout file that has a [[record]] with its fields to \
             --redb-layout. Only if it is unrelated to the log, add {}",
            flag("other")
        ),
    };
    let cause = format!("the record {name:?} may describe the log, and would be outdated");
    let answers = match fix {
        Fix::Flag => vec![flag("last-index"), flag("first-index"), flag("other")],
        Fix::Layout => vec![Question::LAYOUT_FLAG.to_owned(), flag("other")],
    };
    let question = Question::new(format!("What does {name:?} hold?"), answers);
    Obstacle::question(cause, &answer).in_short(question)
}

/// The question about the rows and tables with these `names`, of which nobody has said what they are.
pub(super) fn question_about_unknown(names: &[Vec<u8>]) -> Obstacle {
    let mut shown = Vec::new();
    let mut flags = Vec::new();
    for name in names.iter().map(|name| String::from_utf8_lossy(name)) {
        shown.push(format!("{name:?}"));
        flags.push(format!("--redb-key {}", quoted(format!("other={name}").as_ref())));
    }
    let (records, subject) =
        if names.len() == 1 { ("record", "it is") } else { ("records", "they are") };
    let cause =
        format!("the {records} {} may describe the log, and would be outdated", shown.join(", "));
    let answer = format!(
        "add {} if {subject} unrelated to the log. raftlog cannot recompute data that is derived from the \
         log. For such data, roll back with `export_to` in the application, or make the application keep \
         the data up to date on FastLog: in the state machine's file, or in the FastLog as the stable key \
         TABLE/KEY",
        flags.join(" ")
    );
    let verb = if names.len() == 1 { "Is" } else { "Are" };
    let text = format!("{verb} {} unrelated to the log?", shown.join(", "));
    let question = Question::new(text, [flags.join(" ")]);
    Obstacle { is_unknown_row: true, ..Obstacle::question(cause, &answer).in_short(question) }
}

/// Where a FastLog stands. A reader of the redb file may not find these values.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    /// The last index that a purge or a snapshot has removed.
    pub purged: Option<u64>,
    term: Option<u64>,
    commit: Option<u64>,
}

impl Position {
    pub(crate) fn of(state: &LogState) -> Position {
        Position {
            purged: state.compacted.or(state.snapshot_id()).map(|id| id.index.0),
            term: state.hard.term.map(|term| term.0),
            commit: state.hard.commit.map(|index| index.0),
        }
    }
}

/// How a log has changed since it left redb.
pub(crate) struct Change {
    /// The first and the last index at the conversion. `None` if the log was empty, or never in redb.
    pub(super) left: Option<(u64, u64)>,
    /// These indexes now, as raft-rs counts them in an empty log.
    pub(super) now: (u64, u64),
    /// The term of the last entry at the conversion.
    pub(super) left_term: Option<u64>,
    has_new_last_entry: bool,
    /// The current term, unless it is known to be that of the conversion.
    new_term: Option<u64>,
    commit: Option<u64>,
    /// Whether rows from before the conversion may still be beside the vote.
    has_old_rows: bool,
    /// Whether the log was purged on redb, and raftlog has found no record of that.
    lacks_mark: bool,
    /// `None` if any record may be left over.
    leftovers: Option<Leftovers>,
    /// The tables in which the layout has records of the log.
    record_tables: Vec<String>,
}

impl Change {
    /// `None` if nothing has changed.
    pub(crate) fn of(
        state: &LogState,
        position: Position,
        lookup: &dyn Fn(LogIndex) -> Option<Entry>,
    ) -> Option<Change> {
        let note = RedbNote::read(&state.note);
        let has_old_rows = note.left_with.is_some()
            || !note.is_of_new_log() && note.other_tables != Some(Whereabouts::SplitOff);
        let lacks_mark = note.was_purged_without_mark(state);
        let RedbNote { left_with: left, left_terms, leftovers, .. } = note;
        let Position { purged: dropped, term: current, commit } = position;
        let now = ends_of(state, dropped)?;
        let (left_term, left_current) = left_terms.unzip();
        // A reader that decodes nothing finds the term 0.
        let term = left_term.and_then(|_| lookup(LogIndex(now.1))).map(|it| it.term.0);
        let is_replaced = term.is_some_and(|term| term > 0 && Some(term) != left_term);
        let has_new_last_entry = is_replaced || left.is_none_or(|(_, last)| last != now.1);
        let new_term = current.filter(|it| Some(*it) != left_current);
        let has_changed =
            has_new_last_entry || left != Some(now) || left_current.and(new_term).is_some();
        let record_tables = record_tables(state);
        has_changed.then_some(Change {
            left,
            now,
            left_term,
            has_new_last_entry,
            new_term,
            commit,
            has_old_rows,
            lacks_mark,
            leftovers,
            record_tables,
        })
    }

    /// The change after the node with this `state` has appended, voted and purged.
    pub(super) fn future(state: &LogState) -> Change {
        /// Further than any value that the file has today.
        const AHEAD: u64 = 1_000_003;
        let note = RedbNote::read(&state.note);
        let RedbNote { left_with: left, left_terms, .. } = note;
        let first = left.map_or(0, |(_, last)| last).saturating_add(AHEAD);
        let (now, left_term) = ((first, first), left_terms.map(|(term, _)| term));
        let (new_term, commit) = (Some(AHEAD), Some(first));
        Change {
            left,
            now,
            left_term,
            has_new_last_entry: true,
            new_term,
            commit,
            has_old_rows: true,
            lacks_mark: note.was_purged_without_mark(state),
            leftovers: None,
            record_tables: record_tables(state),
        }
    }

    /// Whether a purge mark that raftlog has not found would have had this `index`.
    fn is_unmarked_start(&self, index: u64) -> bool {
        self.lacks_mark && self.left.is_some_and(|(first, _)| index.saturating_add(1) == first)
    }

    fn is_purged(&self) -> bool {
        self.left.map_or(self.now.0 > 1, |(first, _)| self.now.0 > first)
    }

    /// Whether entries were added or deleted.
    fn has_other_entries(&self) -> bool {
        self.has_new_last_entry || self.left != Some(self.now)
    }

    /// Whether an unknown row beside the vote has stayed as it was, although the entries have changed.
    pub(super) fn has_left_behind(&self, value: &[u8]) -> bool {
        let is_unchanged = self.leftovers.as_ref().is_none_or(|old| old.has_value(value));
        self.has_passed_old_rows() && is_unchanged
    }

    /// Whether the log has changed since the application wrote the rows of its redb file.
    pub(super) fn has_passed_old_rows(&self) -> bool {
        self.has_old_rows && self.has_other_entries()
    }

    pub(super) fn outdates_table(&self, table: &NumberedTable) -> bool {
        self.has_new_last_entry
            && self.has_old_rows
            && table.may_be_derived(self.left.unwrap_or_default())
    }

    /// The numbers that described the log at the conversion, and no longer do.
    pub(super) fn old_numbers(&self) -> Vec<u64> {
        let Some((first, last)) = self.left else { return Vec::new() };
        let mut numbers = Vec::new();
        if self.has_new_last_entry {
            numbers.extend([last, last.saturating_add(1)]);
        }
        if self.is_purged() {
            numbers.extend([first, first.saturating_sub(1)]);
        }
        if self.left != Some(self.now) {
            numbers.push(last.saturating_sub(first).saturating_add(1));
        }
        numbers
    }

    /// The indexes that may have been the commit index at the conversion, apart from the last one.
    pub(super) fn recent_indexes(&self) -> Range<u64> {
        let last = self.left.filter(|_| self.has_new_last_entry).map_or(0, |(_, last)| last);
        last.saturating_sub(COMMIT_LAG_MAX).max(TELLING_INDEX_MIN)..last
    }

    /// Whether the row with this whole `name` may have had `number` in its `value` since the conversion.
    fn is_leftover(&self, name: &[u8], value: &[u8], number: u64) -> bool {
        self.leftovers.as_ref().is_none_or(|leftovers| leftovers.has(name, value, number))
    }

    /// Whether the `parts` of the row `key`, in a table of the log, may be outdated. `stored` is its stable
    /// key and its value, unless the rollback itself writes to the row.
    pub(super) fn outdates_record(
        &self,
        key: &[u8],
        stored: Option<(&[u8], &[u8])>,
        parts: &[Part<'_>],
    ) -> bool {
        let is_leftover =
            |number| stored.is_none_or(|(name, value)| self.is_leftover(name, value, number));
        self.outdates(Place::BesideLog, key, parts, &is_leftover)
    }

    /// Whether a row of another table may be outdated.
    pub(super) fn outdates_row(&self, row: &Row) -> bool {
        let table = Words::of(row.table.as_bytes());
        let Some(value) = &row.value else { return table.says_purged() && self.is_purged() };
        let place = match table.topic() {
            Some(Topic::Snapshot | Topic::Applied) => return false,
            _ if words::is_for_records(&row.table) || table.says_raft() => Place::Records,
            _ if table.has(&DATA_TABLES) => Place::Data,
            None if row.is_in_tiny_table() && Words::of(&row.key).is_commit_index() => {
                Place::Records
            }
            None if row.is_lone_number() => Place::Numbers,
            _ => Place::Data,
        };
        let (has_name, parts) = (row.key.iter().any(u8::is_ascii_alphabetic), Part::of(value, []));
        let key = if has_name { &row.key[..] } else { b"" };
        let is_leftover = |number| self.is_leftover(&row.name(), value, number);
        // A table with one row may have the name of its record, unless a split has taken the other rows.
        let is_named_by_table = row.table_rows == 1 && !self.record_tables.contains(&row.table);
        (has_name || place == Place::Records) && self.outdates(place, key, &parts, &is_leftover)
            || is_named_by_table && self.outdates(place, row.table.as_bytes(), &parts, &is_leftover)
    }

    /// An old number counts only if it `is_leftover`, or if it is beside the log under the name of a
    /// position. A name that promises a current value counts in any row.
    fn outdates(
        &self,
        place: Place,
        key: &[u8],
        parts: &[Part<'_>],
        is_leftover: &dyn Fn(u64) -> bool,
    ) -> bool {
        fn names<'n>(key: &'n [u8], part: &'n Part<'_>) -> impl Iterator<Item = &'n [u8]> {
            std::iter::once(key).chain(part.path.iter().map(String::as_bytes))
        }
        if is_node_id(key) {
            return false;
        }
        // TiKV's `apply_state` has the purge mark beside the applied index.
        let name = Words::of(key);
        if name.topic() == Some(Topic::Applied) && name.has(&["state"]) && self.is_purged() {
            let start = self.left.map_or(0, |(first, _)| first.saturating_sub(1));
            let has_start = |part: &Part<'_>| part.is_short_binary() && part.holds(start);
            return self.is_unmarked_start(start)
                && parts.iter().any(has_start)
                && is_leftover(start);
        }
        let is_of_state_machine = |name: &[u8]| {
            matches!(Words::of(name).topic(), Some(Topic::Applied | Topic::Snapshot | Topic::Other))
        };
        let parts = parts.iter().take(PARTS_MAX).filter(|part| part.may_be_number());
        let parts: Vec<_> = parts.filter(|it| !names(key, it).any(is_of_state_machine)).collect();
        let has_old_term = self.left_term.is_some_and(|term| parts.iter().any(|it| it.holds(term)));
        let is_telling = |part: &Part<'_>, number: u64| {
            let names_position = names(key, part).any(may_name_position);
            match place {
                _ if names(key, part)
                    .any(|it| may_name_mark(it) || Words::of(it).is_position()) =>
                {
                    number > 0 || self.left.is_some_and(|(_, last)| last == 0)
                }
                _ if number == 0 => false,
                // The application stores no purge mark only if no row can be one.
                _ if self.is_unmarked_start(number) && part.is_short_binary() => true,
                Place::Numbers if number > 2 => true,
                Place::Data | Place::Numbers => {
                    names_position && (number >= TELLING_INDEX_MIN || has_old_term)
                }
                _ if names_position || number >= TELLING_INDEX_MIN => true,
                // A log id, or a bare number.
                _ => {
                    number > 2
                        && (has_old_term || place == Place::BesideLog && part.path.is_empty())
                }
            }
        };
        let has_old_number = |part: &&Part<'_>| {
            let is_position = place == Place::BesideLog && names(key, part).any(may_name_position);
            self.old_numbers().into_iter().any(|old| {
                part.holds(old) && is_telling(part, old) && (is_position || is_leftover(old))
            })
        };
        // Under any name, the id or the index of a recent entry may be the commit index.
        let has_recent_id = || {
            let mut recent = self.recent_indexes();
            let is_bare = matches!(parts[..], [part] if part.path.is_empty());
            place == Place::BesideLog
                && (has_old_term || is_bare)
                && recent
                    .any(|index| parts.iter().any(|part| part.holds(index)) && is_leftover(index))
        };
        let mut seen = BTreeSet::new();
        let lacks_named_value = |part: &&Part<'_>| {
            names(key, part).enumerate().any(|(depth, name)| {
                let place_in_row = part.path.get(..depth).unwrap_or_default();
                let is_inside = |other: &&&Part<'_>| other.path.starts_with(place_in_row);
                let holds =
                    |number: &u64| parts.iter().filter(is_inside).any(|it| it.holds(*number));
                let expected = self.expected_under(name, place, depth);
                expected
                    .is_some_and(|it| seen.insert(place_in_row.to_vec()) && !it.iter().any(holds))
            })
        };
        if parts.iter().any(has_old_number) || has_recent_id() {
            return true;
        }
        parts.iter().any(lacks_named_value)
    }

    /// The numbers of which a value with this name must hold one. `None` if the name says nothing about
    /// what has changed. `depth` is 0 for a key, and larger for a member of its value.
    fn expected_under(&self, name: &[u8], place: Place, depth: usize) -> Option<Vec<u64>> {
        let (words, (first, last)) = (Words::of(name), self.now);
        let ends = vec![first, last, last.saturating_add(1)];
        let is_data = matches!(place, Place::Data | Place::Numbers);
        let is_beside_log = place == Place::BesideLog && depth == 0;
        match words.topic() {
            _ if words::end_named(name).is_some() && (!is_data || depth == 0) => Some(ends),
            _ if is_data && !(depth == 0 && words.is_only_of_raft()) => None,
            Some(Topic::Purge) if words.says_purged() || is_beside_log && may_name_mark(name) => {
                self.is_purged().then(|| vec![first, first.saturating_sub(1)])
            }
            Some(Topic::Commit) if words.is_commit_index() || is_beside_log => {
                self.commit.or(self.has_new_last_entry.then_some(last)).map(|commit| vec![commit])
            }
            // Any log id has a member `term`.
            Some(topic) if topic.is_term_or_vote() && (depth == 0 || !words.is("term")) => {
                let is_own = str::from_utf8(name).is_ok_and(words::is_exact);
                self.new_term.filter(|_| is_own).map(|term| vec![term])
            }
            Some(Topic::Purge | Topic::Commit) => None,
            // Without the ends at the conversion, only the name can tell.
            _ if self.left.is_none() && depth == 0 && words.is_position() => Some(ends),
            _ if may_name_mark(name) && (is_beside_log || self.left.is_none()) => Some(ends),
            _ => None,
        }
    }
}

fn record_tables(state: &LogState) -> Vec<String> {
    let Some(description) = RedbNote::read(&state.note).described else { return Vec::new() };
    let of_log = description.layout.records.into_iter().filter(|record| record.is_of_log());
    of_log.map(|record| record.table).collect()
}

/// How likely the rows of a table are to describe the log.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    /// A table of the log.
    BesideLog,
    /// A table with a name such as `meta`.
    Records,
    /// A table with nothing but a few numbers.
    Numbers,
    Data,
}
