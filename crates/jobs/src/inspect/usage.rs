//! What fills the key-value store beside a log, or a saved copy of it.

use std::path::Path;

use raftlog_model::Findings;
use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_store::etcd_wal::KeyValueFile;
use raftlog_vfs::Fs;
use schemars::JsonSchema;
use serde::Serialize;

use crate::inspect::Error;
use crate::inspect::tally::{Counted, Row, Sums, Tally};

/// What fills etcd's key-value store. Each list has the 100 names with the most bytes and up to 100
/// with the most revisions; the most bytes come first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct StoreUsage {
    /// The size of its file.
    pub file_bytes: u64,
    /// The size up to its last page: the `dbSize` that etcd holds against its quota.
    pub size_bytes: u64,
    /// All keys together.
    #[serde(flatten)]
    pub total: Revisions,
    /// Null if a part of the store cannot be read. The other figures then cover only the rest.
    pub defrag: Option<Defragmentation>,
    /// A key counts for each of its prefixes, so these rows overlap.
    pub by_prefix: Vec<Stored>,
    /// Single keys.
    pub by_key: Vec<Stored>,
}

/// Current values against their history. Sizes include the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Revisions {
    /// The keys that exist.
    pub live_keys: u64,
    /// The size of their newest revisions.
    pub live_bytes: u64,
    /// Earlier revisions and deletions, which a compaction removes.
    pub old_revisions: u64,
    /// Their size.
    pub old_bytes: u64,
}

/// An estimate of what a defragmentation does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Defragmentation {
    /// By how much the store's `size_bytes` falls.
    pub frees_bytes: u64,
    /// The store's `size_bytes` afterwards.
    pub size_bytes: u64,
    /// The most that the file takes afterwards. It grows in steps of up to 16 MiB.
    pub file_bytes: u64,
    /// As `frees_bytes`, if the store is first compacted to its newest revision.
    pub frees_after_compaction_bytes: u64,
    /// As `size_bytes`, in that case.
    pub size_after_compaction_bytes: u64,
}

/// The revisions of one key or prefix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Stored {
    /// The key or prefix, up to its 512th byte.
    pub name: String,
    /// What it holds.
    #[serde(flatten)]
    pub revisions: Revisions,
    /// False if there were too many names to follow, so that the figures are lower bounds.
    pub exact: bool,
}

fn revisions(sums: Sums) -> Revisions {
    Revisions {
        live_keys: sums.live,
        live_bytes: sums.live_bytes,
        old_revisions: sums.writes - sums.live,
        old_bytes: sums.bytes - sums.live_bytes,
    }
}

/// `None` unless there is such a store at `path`. Damage is added to `findings`.
///
/// # Errors
/// If the file cannot be read, or the observer stops the job.
pub fn usage_of(
    fs: &dyn Fs,
    path: &Path,
    findings: &mut Findings,
    observer: &mut dyn Observer,
) -> Result<Option<StoreUsage>, Error> {
    let Some(file) = KeyValueFile::open(fs, path)? else { return Ok(None) };
    let mut tally = Tally::default();
    let measured = Meter::over(Phase::Reading, file.size_bytes, observer, |progress| {
        file.measure(
            &mut |it| {
                tally.add(it.key, Counted { bytes: it.bytes, is_live: it.is_live, range: None })
            },
            progress,
        )
    })??;
    // The quick check has already reported the damage of a small store.
    if let Some(fault) = measured.fault.filter(|_| findings.errors() == 0) {
        findings.push(fault);
    }
    let defrag = Defragmentation {
        frees_bytes: file.size_bytes.saturating_sub(measured.defragmented_bytes),
        size_bytes: measured.defragmented_bytes,
        file_bytes: measured.defragmented_file_bytes,
        frees_after_compaction_bytes: file.size_bytes.saturating_sub(measured.compacted_bytes),
        size_after_compaction_bytes: measured.compacted_bytes,
    };
    let stored =
        |Row { name, sums, is_exact }| Stored { name, revisions: revisions(sums), exact: is_exact };
    Ok(Some(StoreUsage {
        file_bytes: file.file_bytes,
        size_bytes: file.size_bytes,
        total: revisions(tally.total),
        defrag: measured.is_complete.then_some(defrag),
        by_prefix: tally.prefixes.heaviest().map(stored).collect(),
        by_key: tally.keys.heaviest().map(stored).collect(),
    }))
}
