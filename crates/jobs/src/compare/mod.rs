//! Compares stores of any format, entry by entry: two stores that should hold the same log
//! ([`diff`]), or the nodes of a cluster, which have to agree only as far as Raft demands
//! ([`nodes`]).
//!
//! [`diff`] calls two stores identical if nothing in them is unreadable, and every compared field of
//! every group is equal. Three rules decide what is compared:
//!
//! 1. A FastLog is compared with a redb log in the form that its rollback would write.
//! 2. A field is compared only if both formats hold it and both stores know it. The keys of a state
//!    machine are left out if one of the logs is stored apart from them. The result lists these fields,
//!    and those of the keys whose values differ.
//! 3. Groups are matched by name, except that a single unnamed log matches a single group of any name.
//!
//! [`summary`] lets a file stand for a node on another machine. The recovery of a cluster is planned
//! from the comparison of its nodes.
//!
//! This example compares a BoltDB log with the same log in redb:
//!
//! ```
//! use std::path::Path;
//! use std::sync::Arc;
//!
//! use raftlog_jobs::compare::{Options, diff};
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::store::{OpenOptions, OpenStore, unwatched};
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! # let temp = tempfile::tempdir()?;
//! # let packed = std::fs::File::open("../../fixtures/boltdb/dkron-single.tar.gz")?;
//! # tar::Archive::new(flate2::read::GzDecoder::new(packed)).unpack(&temp)?;
//! # let dir = temp.path();
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let open = |path: &Path| OpenStore::open(&fs, &OsClock, path, &OpenOptions::default(), &mut unwatched);
//! let boltdb = open(&dir.join("dkron-single"))?;
//! let redb = open(Path::new("../../fixtures/dkron/raft.redb"))?;
//! let outcome = diff(boltdb.store.as_ref(), redb.store.as_ref(), &Options::default(), &mut Unobserved)?;
//! assert!(outcome.difference.identical);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#[doc(hidden)]
pub mod addresses;
#[doc(hidden)]
pub mod covered_hole;
#[doc(hidden)]
pub mod few_groups;
mod fields;
mod group;
#[doc(hidden)]
pub mod members_file;
pub mod nodes;
mod outline;
#[doc(hidden)]
pub mod recover;
mod side_by_side;
mod state_machine;
pub mod summary;

use std::collections::BTreeSet;

use raftlog_model::event::{EntryCount, Meter, Observer, Phase, Stopped};
use raftlog_model::{Findings, GroupId, LogIndex, LogState, Selection};
use raftlog_store::embedded::{Marks, Rollback};
use raftlog_store::redb::{has_known_terms, has_unknown_vote};
use raftlog_store::{Store, StoreError};
use schemars::JsonSchema;
use serde::Serialize;

use crate::compare::fields::ComparedFields;
use crate::compare::group::{Differ, GroupPair, GroupStates, Side};

/// What is compared.
#[derive(Clone, Debug)]
pub struct Options {
    /// Only this group.
    pub group: Option<GroupId>,
    /// Only these indexes. `~N` counts back from the last index of the longer log.
    pub index: Selection,
    /// Fields to leave out: `term`, `kind`, `payload`, `extensions`, `appended-at`, `snapshot`,
    /// `presence`, `state:<key>`, or `state` for all of the state. Leaving out `presence` ignores
    /// the entries that only one store has.
    pub ignore: Vec<String>,
    /// Whether a stable key that differs is shown with its values, instead of their sizes and digests.
    pub shows_values: bool,
    /// For each store, whether it is a backup. The other store may lack its grants, as after a restore.
    pub is_backup: [bool; 2],
}

impl Default for Options {
    fn default() -> Self {
        Options {
            group: None,
            index: Selection::ALL,
            ignore: Vec::new(),
            shows_values: false,
            is_backup: [false; 2],
        }
    }
}

/// The result of [`diff`].
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The differences between the stores.
    pub difference: Difference,
    /// The optional fields that neither store uses, so that nothing is left out if they are not comparable.
    pub unused_fields: Vec<&'static str>,
    /// Whether a vote that is granted in a backup is no longer granted in the other store. That is no difference.
    pub has_withdrawn_grant: bool,
    /// Damage found in the first store.
    pub findings_a: Findings,
    /// Damage found in the second store.
    pub findings_b: Findings,
}

/// The `result` object in the JSON output of `diff`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Difference {
    /// Whether every compared field is equal and nothing is damaged.
    pub identical: bool,
    /// The first field that differs.
    pub first_difference: Option<FirstDifference>,
    /// The counts for each group of either store.
    pub groups: Vec<GroupDifference>,
    /// Fields that one of the formats cannot hold, and keys of a state machine that only one of the
    /// stores holds.
    pub not_comparable: Vec<String>,
    /// Fields that the operator chose to ignore.
    pub ignored: Vec<String>,
}

/// The first difference between two stores.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FirstDifference {
    /// The group.
    pub group: GroupId,
    /// The index of the entry that differs; null if the difference is in the state.
    pub index: Option<LogIndex>,
    /// The field.
    pub field: String,
    /// The field's value in the first store, or null. Payloads are shown by size and digest.
    pub a: Option<String>,
    /// The field's value in the second store, or null. Payloads are shown by size and digest.
    pub b: Option<String>,
}

/// The counts of common, missing and differing entries in one group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct GroupDifference {
    /// The group.
    pub group: GroupId,
    /// Number of indexes that both stores have.
    pub common: u64,
    /// Number of indexes that only the first store has.
    pub only_a: u64,
    /// Number of indexes that only the second store has.
    pub only_b: u64,
    /// Number of indexes at which the two stores have different entries.
    pub differing: u64,
    /// Whether all compared parts of the state are equal.
    pub state_equal: bool,
}

/// Why a comparison ended early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A store could not be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// No store has this group.
    #[error("none of the stores has {}", group_words(group))]
    NoSuchGroup {
        /// The group that the operator chose.
        group: GroupId,
        /// The groups of all stores.
        present: Vec<GroupId>,
    },
    /// The operator wants to ignore a field that does not exist.
    #[error("{name:?} is not a field that can be ignored")]
    NoSuchField {
        /// The name that was given.
        name: String,
    },
    /// The members that the operator has given do not fit the nodes.
    #[doc(hidden)]
    #[error("the members file does not fit these nodes: {0}")]
    Members(String),
    /// The operator stopped the comparison.
    #[error("cancelled")]
    Cancelled,
}

impl Error {
    /// Whether the observer has stopped the job.
    pub(crate) fn is_stop(&self) -> bool {
        matches!(self, Error::Cancelled | Error::Store(StoreError::Stopped))
    }
}

fn group_words(group: &GroupId) -> String {
    group.name().map_or("an unnamed group".to_owned(), |name| format!("a group {name:?}"))
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        Error::Cancelled
    }
}

/// Compares two opened stores.
///
/// # Errors
/// When a store cannot be read, or the options name a group or field that does not exist.
pub fn diff(
    a: &dyn Store,
    b: &dyn Store,
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let rollback_a = Rollback::beside(a, b)?;
    let rollback_b = Rollback::beside(b, a)?;
    let mut a = Side::as_rolled_back(a, rollback_a.as_ref());
    let mut b = Side::as_rolled_back(b, rollback_b.as_ref());
    let mut fields = ComparedFields::new(a.store.profile(), b.store.profile(), &options.ignore)?;
    fields.shows_values = options.shows_values;
    if !has_known_terms(a.stored()) || !has_known_terms(b.stored()) {
        fields.leave_out_terms();
    }

    // All states are read first, because the progress needs the number of entries.
    let groups = match_groups(&mut a, &mut b, options.group.as_ref())?;
    let is_state_in_one_only = state_machine::is_in_one_only(a.store, b.store);
    let mut left_out_keys = BTreeSet::new();
    let mut pairs = Vec::new();
    let mut has_withdrawn_grant = false;
    for group in groups {
        let mut states = read_states(&mut a, &mut b, &group, &mut fields)?;
        if let [Some(state_a), Some(state_b)] = &mut states {
            let [is_backup_a, is_backup_b] = options.is_backup;
            has_withdrawn_grant |= is_backup_a && withdraw_grant_as_in(state_a, state_b);
            has_withdrawn_grant |= is_backup_b && withdraw_grant_as_in(state_b, state_a);
        }
        state_machine::leave_out(&mut states, is_state_in_one_only, &mut left_out_keys);
        pairs.push(GroupPair::new(group, states, options.index));
    }

    let entry_count = pairs.iter().map(GroupPair::entry_count).fold(0, u64::saturating_add);
    let mut meter = Meter::start(Phase::Comparing, None, Some(EntryCount(entry_count)), observer)?;
    let mut sides = [a, b];
    let mut differ = Differ::new(&fields);
    let mut differences = Vec::new();
    for pair in &pairs {
        differences.push(differ.compare_group(&mut sides, pair, &mut meter, observer)?);
    }
    meter.finish(observer)?;

    let unused_fields = differ.unused_fields(&sides);
    let first_difference = differ.first_difference;
    let [a, b] = sides;
    let is_readable = !a.unreadable && !b.unreadable;
    let difference = Difference {
        // Each difference in a compared field is the first one, or follows it.
        identical: is_readable && first_difference.is_none(),
        first_difference,
        groups: differences,
        not_comparable: fields.not_comparable().into_iter().chain(left_out_keys).collect(),
        ignored: options.ignore.clone(),
    };
    Ok(Outcome {
        difference,
        unused_fields,
        has_withdrawn_grant,
        findings_a: a.findings,
        findings_b: b.findings,
    })
}

/// Withdraws the grant in the state of a `backup`, if that gives the records that `restored` has.
fn withdraw_grant_as_in(backup: &mut LogState, restored: &LogState) -> bool {
    let records = Marks::of(backup).and_then(|marks| marks.records_without_grant());
    let Some(records) = records else { return false };
    let is_withdrawn = records.iter().all(|(key, value)| restored.stable.get(key) == Some(value));
    if is_withdrawn {
        backup.stable.extend(records);
    }
    is_withdrawn
}

/// The groups to compare. Lets a single unnamed log stand for the only one of them.
fn match_groups(
    a: &mut Side<'_>,
    b: &mut Side<'_>,
    chosen: Option<&GroupId>,
) -> Result<Vec<GroupId>, Error> {
    let mut present = a.store.groups()?;
    let groups_of_b = b.store.groups()?;
    let has_one_each = present.len() == 1 && groups_of_b.len() == 1;
    present.extend(groups_of_b);
    let mut groups = chosen_groups(present, chosen)?;
    // If each store has a single log, the two logs are compared with each other, even if only one
    // of them has a name. In that case, drop the unnamed group, which sorts first.
    if has_one_each && groups.len() == 2 && groups.contains(&GroupId::Unnamed) {
        groups.remove(0);
    }
    if groups.len() == 1 {
        a.ignore_group_name()?;
        b.ignore_group_name()?;
    }
    Ok(groups)
}

/// Reads the state of `group` in both stores. If a vote is unknown, clears the values that either
/// of these two states lacks, and lists their names in `fields` as not comparable.
fn read_states(
    a: &mut Side<'_>,
    b: &mut Side<'_>,
    group: &GroupId,
    fields: &mut ComparedFields,
) -> Result<GroupStates, Error> {
    let mut states = [a.state(group)?, b.state(group)?];
    if let [Some(state_a), Some(state_b)] = &mut states {
        a.show_rows_as_keys(state_a, state_b)?;
        b.show_rows_as_keys(state_b, state_a)?;
        a.restore_purge_mark(group, state_a, state_b)?;
        b.restore_purge_mark(group, state_b, state_a)?;
        if has_unknown_vote(a.stored(), state_a) || has_unknown_vote(b.stored(), state_b) {
            fields.leave_out_unknown(state_a, state_b);
        }
    }
    Ok(states)
}

/// The groups to compare: `group` if given, otherwise all groups in `present`.
fn chosen_groups(
    mut present: Vec<GroupId>,
    group: Option<&GroupId>,
) -> Result<Vec<GroupId>, Error> {
    present.sort();
    present.dedup();
    match group {
        None => Ok(present),
        Some(group) if present.contains(group) => Ok(vec![group.clone()]),
        Some(group) => Err(Error::NoSuchGroup { group: group.clone(), present }),
    }
}

#[cfg(test)]
mod tests;
