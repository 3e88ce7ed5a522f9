//! The statistics of all that a data directory holds.

use raftlog_model::event::Observer;
use raftlog_model::{Entry, GroupId};
use raftlog_store::etcd_wal::KeyValueFile;
use raftlog_store::{Input, OpenStore};
use raftlog_vfs::Fs;
use schemars::JsonSchema;
use serde::Serialize;

use crate::inspect::keys::{KeyCounter, KeyStats};
use crate::inspect::overview::{Counts, counted_overview};
use crate::inspect::usage::{StoreUsage, usage_of};
use crate::inspect::{Directory, Error, Outcome, chosen_groups, requests};

/// The statistics by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Contents {
    /// Only with `--stats`, if the requests have keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keys: Option<KeyStats>,
    /// Only with `--stats`, for etcd.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store: Option<StoreUsage>,
    /// What fills the data directory. Absent for a log that is in none, with `--alone` and with `--state`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<Directory>,
    /// Only with `--stats`: the newer releases of the server that would stop on this node, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocks_upgrade: Vec<String>,
}

/// The overview of the log that the server would use, and statistics that include the entries before
/// its snapshot. `opened` shows those from then on. With `beside`, the key-value store is read too.
///
/// # Errors
/// If the store cannot be read. Damage is a finding.
pub fn statistics_of(
    opened: &mut OpenStore,
    beside: Option<&dyn Fs>,
    group: Option<&GroupId>,
    observer: &mut dyn Observer,
) -> Result<(Outcome, Contents), Error> {
    // Raft's rules do not hold before a snapshot, so they are checked first.
    let with_counts = true;
    let (mut outcome, mut counts) =
        counted_overview((&*opened).into(), group, with_counts, observer)?;
    let blocks_upgrade = std::mem::take(&mut counts.blocks_upgrade);
    let groups = chosen_groups(opened.store.as_ref(), group)?;
    if opened.store.reach_back().is_some() {
        counts = Counts::of(opened.store.as_ref(), &groups, observer)?;
    }
    let source = Input::from(&*opened);
    let mut keys = KeyCounter::new(source, &groups);
    let visit = &mut |group: &GroupId, entry: &Entry| keys.add(group, entry);
    let server = source.description.server();
    let requests = requests::count(source.store, &groups, server, visit, observer)?;
    outcome.overview.stats = Some(counts.stats(outcome.overview.space, requests));
    let mut contents = Contents { keys: keys.stats(), blocks_upgrade, ..Contents::default() };
    if let Some(fs) = beside
        && let Some(path) = KeyValueFile::beside(fs, &source.description.store)
    {
        contents.store = usage_of(fs, &path, &mut outcome.findings, observer)?;
    }
    Ok((outcome, contents))
}
