//! Finds the fields of the records that point into the log: the commit index, the purge mark, the
//! snapshot, the applied index, and records that repeat where the log begins or ends.
//!
//! An [`Id`] is read from a row by the names of its fields (`named`), or else by the positions of its
//! values (`positional`). The topic of the row or the field says which record it should be.
//!
//! 1. The id counts if the entries confirm it for that topic ([`Log::confirm`]).
//! 2. Otherwise it counts if its name leaves no doubt ([`Id::trusted`]).
//! 3. Otherwise a record that follows an end of the log gets an unknown field ([`unconfirmed`]), so that a
//!    rollback does not restore a stale value.
//!
//! A value without a topic counts only if it is an end of the log, or the index just before or after the log.

mod named;
mod positional;

use super::entries::{Located, TERM_END};
use super::gather::RecordRow;
use super::parts::{Family, named_leaves};
use crate::formats::redb::agreement::{Agreement, LogFacts, agreement};
use crate::formats::redb::described::field::{Field, Step, Syntax};
use crate::formats::redb::described::fit::Ends;
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::described::rows::Sampled;
use crate::formats::redb::types::Type;
use crate::formats::redb::words::{Topic, Words};
use raftlog_model::{LogIndex, Term};

/// Versions and node ids are small numbers too, so only a higher number is evidence of an index.
pub const TELLING_INDEX_MIN: u64 = 4;

/// What is known about a group when its records are read.
pub struct Log<'l> {
    /// How the application's serialiser writes numbers.
    pub family: Option<Family>,
    pub ends: Ends,
    pub current_term: Option<u64>,
    /// The byte order of the current term, if that is a bare number.
    pub order_of_term: Option<Family>,
    /// Whether the entries are those of raft-rs or etcd, whose ids have no leader.
    pub has_protobuf_entries: bool,
    /// The fields of an entry.
    pub entry: &'l Located,
    /// Whether a record is named for the applied index, so that no other one holds it.
    pub has_applied: bool,
    /// The sampled entries, and their type.
    pub sample: &'l [Sampled],
    pub of: &'l Type,
}

/// An index, perhaps with the term and the leader of its entry.
#[derive(Clone, Default)]
struct Id {
    index: Option<(Field, u64)>,
    term: Option<(Field, u64)>,
    leader: Option<Field>,
}

type Fields = Vec<(Role, Field)>;

const PURGED: [Option<Role>; 3] =
    [Some(Role::Purged), Some(Role::PurgedTerm), Some(Role::PurgedLeader)];

const COMMITTED: [Option<Role>; 3] =
    [Some(Role::Commit), Some(Role::CommitTerm), Some(Role::CommitLeader)];

fn unknown(role: Role) -> Fields {
    vec![(role, Field::unknown())]
}

impl Id {
    /// Gives index, term and leader these `roles`. A part without a role is left out.
    fn fields(self, roles: [Option<Role>; 3]) -> Fields {
        let fields =
            [self.index.map(|(field, _)| field), self.term.map(|(field, _)| field), self.leader];
        roles.into_iter().zip(fields).filter_map(|(role, field)| role.zip(field)).collect()
    }

    /// The fields of an id whose `name` says what it is, even if the entries contradict its value.
    fn trusted(self, name: &Words) -> Option<Fields> {
        match self.numbers() {
            [Some(..TERM_END), _] if name.is_commit_index() => Some(self.fields(COMMITTED)),
            [Some(_), Some(_)] if name.says_purged() => Some(self.fields(PURGED)),
            _ => None,
        }
    }

    /// The index and the term.
    fn numbers(&self) -> [Option<u64>; 2] {
        [&self.index, &self.term].map(|part| part.as_ref().map(|(_, number)| *number))
    }
}

impl Log<'_> {
    pub fn term_of(&self, entry: Option<&Sampled>) -> Option<Term> {
        let (_, row) = entry?;
        self.entry.term.as_ref()?.number(self.of, row).map(Term)
    }

    /// The fields of `id`, if it is what a record with this topic must hold.
    fn confirm(&self, topic: Topic, id: Id) -> Option<Fields> {
        let [index, term] = id.numbers();
        let ends = self.ends;
        let first = ends.follower(Role::FirstIndex);
        let last = ends.follower(Role::LastIndex);
        let log = LogFacts {
            bounds: ends.bounds,
            terms: ends.terms,
            current_term: self.current_term.map(Term),
            commit: None,
        };
        let is_purged = index.is_some_and(|index| {
            agreement(LogIndex(index), term.map(Term), log) >= Agreement::Untested
        });
        let has_own_term = term.is_none_or(|term| {
            let entry = self.sample.iter().find(|(at, _)| Some(at.0) == index);
            self.term_of(entry).is_none_or(|own| own.0 == term)
        });
        let is_in_log = first <= index && index <= last && has_own_term;
        let is_any = is_purged || is_in_log;
        let if_equal = |role| Some(role).filter(|role| ends.follower(*role) == index);
        let roles = match topic {
            // The term of a mark may have a record of its own.
            Topic::Purge | Topic::Snapshot if index.is_none() && term <= self.current_term => {
                let role =
                    if topic == Topic::Purge { Role::PurgedTerm } else { Role::SnapshotTerm };
                let (field, _) = id.term?;
                return if field.is_named() { None } else { Some(vec![(role, field)]) };
            }
            Topic::Purge if is_purged => PURGED,
            Topic::Commit if is_any => COMMITTED,
            Topic::Snapshot if is_any => [Some(Role::Snapshot), Some(Role::SnapshotTerm), None],
            Topic::Applied if is_any => [Some(Role::Applied), None, None],
            Topic::Last if index == last && has_own_term || last.is_none() => {
                [Role::LastIndex, Role::LastTerm, Role::LastLeader].map(Some)
            }
            Topic::Last if index.is_none() && term == ends.follower(Role::LastTerm) => {
                [None, Some(Role::LastTerm), None]
            }
            Topic::First => [Some(if_equal(Role::FirstIndex)?), None, None],
            Topic::Next => [Some(if_equal(Role::NextIndex)?), None, None],
            // Until a log is purged, its length is also its last index. The rollback then asks.
            Topic::Count => {
                let (field, _) = id.index?;
                let all = [Role::Entries, Role::LastIndex, Role::NextIndex]
                    .into_iter()
                    .filter_map(if_equal);
                let fields: Fields = all.map(|role| (role, field.clone())).collect();
                return (!fields.is_empty()).then_some(fields);
            }
            _ => return None,
        };
        let fields = id.fields(roles);
        // Of the records that get this far, only that of the last entry may lack an index.
        (!fields.is_empty() && (index.is_some() || topic == Topic::Last)).then_some(fields)
    }

    /// The fields of a record besides term and vote. `has_vote` says that `vote` has read the row, which
    /// has then already explained its values without names.
    pub fn marks(&self, row: &RecordRow<'_>, has_vote: bool) -> Fields {
        let leaves = named_leaves(row);
        let named = self.by_names(row, &leaves);
        match row.topic {
            // A snapshot may have its id before data whose fields have names.
            Some(Topic::Snapshot) if named.is_empty() => {
                self.by_position(row, Topic::Snapshot).unwrap_or_default()
            }
            _ if !leaves.is_empty() => named,
            Some(Topic::Other) => Vec::new(),
            Some(Topic::Purge) if row.value == b"null" => {
                let null = vec![Step::Path(Syntax::Json, Vec::new())].into();
                self.null_mark(&null, &row.name, None).unwrap_or_else(|| unknown(Role::Purged))
            }
            _ if has_vote || row.topic.is_some_and(Topic::is_term_or_vote) => Vec::new(),
            // Each table of a group is tried as the log, and would parse the entries of all others.
            None if row.is_in_series() && Words::of(row.table.name.as_bytes()).says_log() => {
                Vec::new()
            }
            None | Some(Topic::State) => self.by_value(row),
            Some(topic) => self.by_topic(row, topic).unwrap_or_else(|| unconfirmed(topic)),
        }
    }

    /// Accepts the `fields` of a record whose name says nothing, if they hold the whole id of the last
    /// entry. An idle node has applied that entry too, and an applied index must not follow the log.
    fn as_last(&self, name: &str, fields: Fields) -> Option<Fields> {
        let has = |wanted| fields.iter().any(|(role, _)| *role == wanted);
        let is_whole = self.ends.terms.is_some() && has(Role::LastIndex) && has(Role::LastTerm);
        let is_sure = self.has_applied || Words::of(name.as_bytes()).says_end();
        is_whole.then(|| if is_sure { fields } else { unknown(Role::LastIndex) })
    }
}

/// A record that follows the log, but cannot be read, must not be restored unchanged once the log has moved.
fn unconfirmed(topic: Topic) -> Fields {
    match topic {
        Topic::Purge => unknown(Role::Purged),
        Topic::First => unknown(Role::FirstIndex),
        Topic::Last | Topic::Next => unknown(Role::LastIndex),
        _ => Vec::new(),
    }
}
