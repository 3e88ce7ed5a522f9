//! Accounts for what a repair leaves behind: each group, entry, key and table that can be seen in the
//! source is in the new store, or is named as lost.
//!
//! A salvage reports its own losses. This module compares the salvage with the format's usual
//! reader, so that a loss which the salvage overlooks is reported too.

use std::collections::BTreeSet;

use raftlog_model::{GroupId, LogIndex, LogState, Term};
use raftlog_store::Store;
use raftlog_store::salvage::{Salvage, StateOrigin, indexes_not_kept};
use schemars::JsonSchema;
use serde::Serialize;

use crate::node::is_placeholder;
use crate::repair::{BaseUse, Repair, UnusedKind, may_misread_near_damage};

/// How many groups and keys are named. A store that loses more has nothing worth starting on.
const NAMES_MAX: usize = 1_000;

/// What the new store lacks besides entries, and what it has from elsewhere.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Account {
    /// Whether the damage may hide whole groups or tables, of which not even the name is left.
    pub unknown_groups: bool,
    /// The current term that a log of hashicorp/raft was given, because its own was lost or too low.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub raised_term: Option<Term>,
    /// The new commit index of each log of raft-rs whose own index was below its snapshot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub raised_commits: Vec<LogIndex>,
    /// Tables with rows that share the source's file with the log, and that the new file has whole.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_tables: Vec<String>,
    /// Groups of the source that the new store lacks, or has with an older term or without their vote; null for the unnamed group. At most 1,000.
    pub lost_groups: Vec<Option<String>>,
    /// Keys that can be read in the source, and that the new store lacks. At most 1,000.
    pub lost_keys: Vec<LostKey>,
    /// Tables with rows that share the source's file with the log, and that the new file lacks.
    pub lost_tables: Vec<String>,
    /// Entries that were copied with a sector of zeros in their data, in a format without checksums. Unless a snapshot covers them, they count as `unchecked`. At most 1,000.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zeroed_entries: Vec<LogIndex>,
    /// Whether an incomplete write was dropped that may instead be a zeroed sector with acknowledged entries or a vote.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub torn_end: bool,
    /// Whether the log ends exactly on a sector boundary, so that a zeroed last sector would have left no trace.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_on_sector_boundary: bool,
    /// What was taken from each `--base`, or why nothing was.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bases: Vec<BaseUse>,
    /// Groups that a base has and the new store lacks, if the damage may hide groups. They are not taken, because their votes would be missing. At most 1,000.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups_only_in_bases: Vec<String>,
    /// The directory with the source's archived entries. They stay there, but the new log is not read together with them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detached_archive: Option<String>,
    /// Whether a repair without the bases has another result.
    #[serde(skip)]
    pub needs_bases: bool,
    /// Whether the node may start only if its bases are the current logs of all other voters.
    #[serde(skip)]
    pub relies_on_peers: bool,
    /// The highest number of voters that a group is known to have.
    #[serde(skip)]
    pub(crate) voters_max: u64,
    /// How many entries with a sector of zeros no snapshot covers.
    #[serde(skip)]
    pub zeroed_after_snapshot: u64,
}

/// A stable key that the new store lacks.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct LostKey {
    /// The group name; null for the unnamed group.
    pub group: Option<String>,
    /// The key, with escapes for bytes that are no ASCII text.
    pub key: String,
}

impl Account {
    /// Whether a program on the new store would find all that it has stored besides entries.
    pub fn is_settled(&self) -> bool {
        !self.unknown_groups && self.has_no_known_loss()
    }

    /// Whether no group, key or table is known to be lost. The damage may still hide some.
    pub(super) fn has_no_known_loss(&self) -> bool {
        self.lost_groups.is_empty() && self.lost_keys.is_empty() && self.lost_tables.is_empty()
    }

    /// Whether a base contradicts the log, and no other one has helped.
    #[doc(hidden)]
    pub fn is_contradicted(&self) -> bool {
        let mut reasons = self.bases.iter().filter_map(|base| base.unused.as_ref());
        !self.needs_bases && reasons.any(|unused| unused.kind == UnusedKind::OtherHistory)
    }

    /// The losses that the salvage itself reports.
    pub(super) fn of(salvage: &dyn Salvage) -> Account {
        let is_lost =
            |table: &(String, u64)| table.1 > 0 && !salvage.contents_beside().contains(table);
        let lost = salvage.other_contents().into_iter().filter(is_lost);
        let kept = salvage.kept_contents().into_iter().filter(|(_, rows)| *rows > 0);
        let saved = salvage.groups();
        let errors = salvage.left_out().iter().filter(|fault| fault.is_error());
        let named: BTreeSet<&GroupId> = errors.filter_map(|error| error.group.as_ref()).collect();
        let unsaved = named.into_iter().filter(|group| saved.binary_search(group).is_err());
        Account {
            lost_groups: unsaved
                .take(NAMES_MAX)
                .map(|group| group.name().map(str::to_owned))
                .collect(),
            unknown_groups: salvage.may_lack_groups(),
            kept_tables: kept.map(|(name, _)| name).collect(),
            lost_tables: lost.map(|(name, _)| name).collect(),
            ends_on_sector_boundary: salvage.ends_on_sector_boundary(),
            detached_archive: salvage.archive_dir().map(|dir| dir.to_string_lossy().into_owned()),
            ..Account::default()
        }
    }

    /// Adds what the usual reader sees in `source`, and `salvage` lacks. Entries go into `repair`.
    pub(super) fn add_unsaved(
        &mut self,
        source: &dyn Store,
        salvage: &dyn Salvage,
        covered_to: &dyn Fn(&GroupId) -> Option<LogIndex>,
        repair: &mut Repair,
    ) {
        let saved = salvage.groups();
        for group in source.groups().unwrap_or_default() {
            // The reader still knows the name of a group whose state is damaged.
            let is_damaged = source.state(&group).is_err();
            let seen = source.state(&group).unwrap_or_default();
            match saved.binary_search(&group) {
                Ok(position) => {
                    self.add_keys(&group, &seen, salvage);
                    add_entries(&seen, salvage, &group, covered_to(&group), position, repair);
                }
                // The reader may see a group without a name, whose name the salvage has found.
                Err(_) if group.name().is_some_and(is_placeholder) => {}
                Err(_) if is_empty(&seen) && !(is_damaged && group.name().is_some()) => {}
                Err(_) => self.lost_groups.push(group.name().map(str::to_owned)),
            }
        }
        self.lost_groups.truncate(NAMES_MAX);
    }

    fn add_keys(&mut self, group: &GroupId, seen: &LogState, salvage: &dyn Salvage) {
        let saved = salvage.state(group);
        // The reader may have an older or a damaged version of a state that was saved whole. But only a
        // corrected byte can have shown it a later term, or a vote that was never cast.
        let progress = |state: &LogState| (state.hard.term, state.hard.vote.is_some());
        let is_reader_ahead = progress(seen) > progress(&saved) && salvage.mended().is_empty();
        if salvage.salvaged(group).state == StateOrigin::Newest {
            if !is_reader_ahead {
                return;
            }
            self.lost_groups.push(group.name().map(str::to_owned));
        }
        let saved: BTreeSet<Vec<u8>> = saved.stable.into_keys().collect();
        let lost = seen.stable.keys().filter(|key| !saved.contains(*key)).map(|key| LostKey {
            group: group.name().map(str::to_owned),
            key: key.escape_ascii().to_string(),
        });
        self.lost_keys.extend(lost.take(NAMES_MAX - self.lost_keys.len()));
    }
}

fn is_empty(state: &LogState) -> bool {
    state.bounds.is_none() && state.stable.is_empty() && state.hard.term.is_none()
}

/// Lists the entries at the ends of a group as missing, if the report is silent about them.
/// A snapshot covers the entries up to `covered`.
fn add_entries(
    seen: &LogState,
    salvage: &dyn Salvage,
    id: &GroupId,
    covered: Option<LogIndex>,
    position: usize,
    repair: &mut Repair,
) {
    // Bytes that were corrected may have misled the reader.
    if !salvage.mended().is_empty() {
        return;
    }
    let Some(group) = repair.groups.get(position) else { return };
    let Some(readable) = seen.bounds else { return };
    let mut listed = group.holes.iter().chain(&salvage.salvaged(id).missing);
    let is_begin_reported =
        group.open_begin || listed.clone().any(|hole| Some(hole.last()) < group.first_index);
    let is_end_reported =
        group.open_end || listed.any(|hole| Some(hole.first()) > group.last_index);
    let purged = salvage.state(id).compacted.map(|id| id.index);
    let first = group.first_index;
    for hole in indexes_not_kept(readable, group.bounds()) {
        let is_reported =
            if Some(hole.last()) < first { is_begin_reported } else { is_end_reported };
        // Without checksums, the reader takes zeros for an entry with the index 0.
        let is_misread = hole.first().0 == 0 && may_misread_near_damage(salvage.format());
        if is_reported || is_misread || Some(hole.last()) <= purged {
            continue;
        }
        repair.covered_by_snapshot &= Some(hole.last()) <= covered;
        repair.add_hole(position, hole);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::{StableValue, Term};
    use raftlog_store::memory::MemoryStore;
    use raftlog_store::salvage::Salvaged;
    use raftlog_store::{Entries, Format, StoreError, StoreFile};

    /// Has saved the group `a` in term 1, without its keys.
    struct Forgetful(Salvaged);

    impl Salvage for Forgetful {
        fn format(&self) -> Format {
            Format::FastLog
        }

        fn files(&self) -> &[StoreFile] {
            &[]
        }

        fn groups(&self) -> Vec<GroupId> {
            vec![GroupId::named("a")]
        }

        fn state(&self, _: &GroupId) -> LogState {
            in_term(1)
        }

        fn salvaged(&self, _: &GroupId) -> &Salvaged {
            &self.0
        }

        fn entries(&self, _: &GroupId) -> Result<Entries<'_>, StoreError> {
            Ok(Box::new(std::iter::empty()))
        }
    }

    fn in_term(term: u64) -> LogState {
        let mut state = LogState::default();
        state.hard.term = Some(Term(term));
        state
    }

    #[test]
    fn what_a_salvage_overlooks_is_named() {
        let mut later = in_term(2);
        later.stable.insert(b"epoch".to_vec(), StableValue::bytes(b"7"));
        let groups = [("a", later), ("b", in_term(1))];
        let groups = groups.map(|(name, state)| (GroupId::named(name), (state, Vec::new()))).into();
        let source = MemoryStore { groups, ..MemoryStore::default() };
        let mut account = Account::default();
        account.add_unsaved(
            &source,
            &Forgetful(Salvaged::default()),
            &|_| None,
            &mut Repair::default(),
        );
        assert_eq!(account.lost_groups, [Some("a".to_owned()), Some("b".to_owned())]);
        assert_eq!(
            account.lost_keys,
            [LostKey { group: Some("a".to_owned()), key: "epoch".to_owned() }]
        );
    }
}
