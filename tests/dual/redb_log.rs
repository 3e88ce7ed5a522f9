//! A `NodeLog` in redb, which the `DualLog` tests use as the old log. It has one table of entries
//! and one of states, and each write is a transaction.

use std::path::Path;

use raftlog::dual::{Action, Change, Failure, NodeLog};
use raftlog::model::{
    Candidate, Entry, GroupId, HardState, IndexRange, LogId, LogIndex, LogState, Term, Vote,
};
use redb::{
    Database, Durability, ReadableDatabase, ReadableTable, Table, TableDefinition, WriteTransaction,
};

/// Group and index of an entry.
type Key = (&'static str, u64);
/// Maps each entry's key to its term and payload.
const ENTRIES: TableDefinition<'_, Key, (u64, &[u8])> = TableDefinition::new("entries");
/// Maps each group name to the group's state.
const STATES: TableDefinition<'_, &str, State> = TableDefinition::new("states");
/// The current term, the candidate voted for, the commit index, and the index and term of the last
/// compacted entry. Zero means no value.
type State = (u64, u64, u64, u64, u64);

pub struct RedbLog {
    db: Database,
}

impl RedbLog {
    pub fn create(path: &Path) -> RedbLog {
        let db = Database::create(path).expect("a database");
        let transaction = db.begin_write().expect("a transaction");
        transaction.open_table(ENTRIES).expect("a table");
        transaction.open_table(STATES).expect("a table");
        transaction.commit().expect("committed");
        RedbLog { db }
    }
}

fn name(group: &GroupId) -> &str {
    group.name().unwrap_or("")
}

fn nonzero(number: u64) -> Option<u64> {
    Some(number).filter(|number| *number > 0)
}

impl NodeLog for RedbLog {
    fn groups(&self) -> Result<Vec<GroupId>, Failure> {
        let states = self.db.begin_read()?.open_table(STATES)?;
        let group = |key: &str| if key.is_empty() { GroupId::Unnamed } else { GroupId::named(key) };
        let groups = states.iter()?.map(|row| row.map(|(key, _)| group(key.value())));
        Ok(groups.collect::<Result<_, _>>()?)
    }

    fn state(&self, group: &GroupId) -> Result<Option<LogState>, Failure> {
        let transaction = self.db.begin_read()?;
        let states = transaction.open_table(STATES)?;
        let Some(state) = states.get(name(group))?.map(|state| state.value()) else {
            return Ok(None);
        };
        let (term, candidate, commit, compacted_index, compacted_term) = state;
        let term = nonzero(term).map(Term);
        let vote = nonzero(candidate).map(|id| Vote { term, candidate: Some(Candidate::Id(id)) });
        let entries = transaction.open_table(ENTRIES)?;
        let rows = entries.range((name(group), 0)..=(name(group), u64::MAX))?;
        let mut indexes = rows.map(|row| row.map(|(key, _)| LogIndex(key.value().1)));
        let first = indexes.next().transpose()?;
        let last = indexes.next_back().transpose()?.or(first);
        Ok(Some(LogState {
            hard: HardState { term, vote, commit: nonzero(commit).map(LogIndex) },
            compacted: nonzero(compacted_index)
                .map(|index| LogId { index: LogIndex(index), term: Term(compacted_term) }),
            bounds: first.zip(last).and_then(|(first, last)| IndexRange::new(first, last)),
            ..LogState::default()
        }))
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Vec<Entry>, Failure> {
        let entries = self.db.begin_read()?.open_table(ENTRIES)?;
        let keys = (name(group), range.first().0)..=(name(group), range.last().0);
        let rows = entries.range(keys)?;
        let found = rows.map(|row| {
            row.map(|(key, value)| {
                let (term, payload) = value.value();
                Entry::command(LogIndex(key.value().1), Term(term), payload)
            })
        });
        Ok(found.collect::<Result<_, _>>()?)
    }

    fn write(&self, changes: &[Change]) -> Result<(), Failure> {
        let mut transaction = self.db.begin_write()?;
        transaction.set_durability(Durability::Immediate)?;
        changes.iter().try_for_each(|change| apply(&transaction, change))?;
        Ok(transaction.commit()?)
    }
}

fn apply(transaction: &WriteTransaction, change: &Change) -> Result<(), Failure> {
    let group = name(&change.group);
    let mut entries = transaction.open_table(ENTRIES)?;
    let mut states = transaction.open_table(STATES)?;
    let state = states.get(group)?.map(|state| state.value());
    let (mut term, mut candidate, mut commit, mut compacted_index, mut compacted_term) =
        state.unwrap_or_default();
    match &change.action {
        Action::Create => {}
        Action::Remove => {
            remove(&mut entries, group, 0, u64::MAX)?;
            states.remove(group)?;
            return Ok(());
        }
        Action::Append(new) => {
            let first = new.first().map_or(u64::MAX, |entry| entry.index.0);
            remove(&mut entries, group, first, u64::MAX)?;
            for entry in new {
                entries.insert((group, entry.index.0), (entry.term.0, entry.payload_bytes()))?;
            }
        }
        Action::Truncate(first) => remove(&mut entries, group, first.0, u64::MAX)?,
        Action::Compact(through, _) | Action::StartAfter(through) => {
            remove(&mut entries, group, 0, through.index.0)?;
            (compacted_index, compacted_term) = (through.index.0, through.term.0);
        }
        Action::Hard(hard) => {
            term = hard.term.map_or(0, |term| term.0);
            candidate = match hard.vote.as_ref().and_then(|vote| vote.candidate.as_ref()) {
                Some(Candidate::Id(id)) => *id,
                _ => 0,
            };
            commit = hard.commit.map_or(0, |commit| commit.0);
        }
        other => return Err(format!("this log cannot store {other:?}").into()),
    }
    states.insert(group, (term, candidate, commit, compacted_index, compacted_term))?;
    Ok(())
}

/// Removes the entries from `first` to `last`, inclusive.
fn remove(
    entries: &mut Table<'_, Key, (u64, &'static [u8])>,
    group: &str,
    first: u64,
    last: u64,
) -> Result<(), Failure> {
    let keys = entries.range((group, first)..=(group, last))?;
    let indexes =
        keys.map(|row| row.map(|(key, _)| key.value().1)).collect::<Result<Vec<_>, _>>()?;
    for index in indexes {
        entries.remove((group, index))?;
    }
    Ok(())
}
