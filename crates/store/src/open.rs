//! Opens sources and creates targets of any format. The format's driver does the work.
//!
//! Also answers questions that depend on the format: what a target can hold, and which rules the
//! program that wrote a log follows.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::boltdb::BoltDbStore;
use crate::detect::{Description, Detected, detect, product_by_content, unopened_log_fault};
use crate::driver::{LogRules, Opening, unwritable_error};
use crate::follow::not_followable;
use crate::newer_log::report_newer_logs;
use crate::raft_fastlog::Reading;
use crate::redb::Names;
use crate::salvage::Salvage;
use crate::target::Target;
use crate::{
    Format, LogSink, OpeningWatch, Profile, RedbFormat, RedbSchema, Snapshots, SpaceEstimator,
    Store, StoreError, unwatched,
};
use raftlog_model::rules::PurgeMark;
use raftlog_model::{
    Code, Dialect, Durability, GroupId, IndexRange, LogIndex, LogState, Memberships, SharedBytes,
};
use raftlog_vfs::{Clock, FileKind, Fs};

pub use crate::lock::lock_shared;

// Earlier releases exported these names.
#[doc(hidden)]
pub use self::{can_salvage as salvages, records_initial_members as names_first_members};

/// How a source is opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenOptions {
    /// The format that the operator named. If it is `None`, raftlog detects the format.
    pub format: Option<Format>,
    /// How long to wait for a lock that another process holds.
    pub lock_timeout: Duration,
    /// Whether to ignore everything next to the store, such as snapshots and other logs.
    pub alone: bool,
    /// Whether to read while a server is writing, without checking or taking any lock. This only
    /// works for append-only formats.
    pub live: bool,
    /// How to read a raft-fastlog file: with or without the deleted entries that reappear when
    /// tidwall/raft-fastlog itself loads the file.
    pub reading: Reading,
    /// The operator's options that locate the log in a redb file. raftlog detects whatever is not
    /// given.
    pub redb: RedbSchema,
}

/// An opened source.
pub struct Opened {
    /// The store.
    pub store: Box<dyn Store>,
    /// What the store is, and how it was recognised.
    pub description: Description,
    /// The store's snapshots. `None` if the format has none, or if [`OpenOptions::alone`] is set.
    pub snapshots: Option<Snapshots>,
}

/// Recognises and opens the store at `path` for reading.
///
/// # Errors
/// Same as [`detect`], plus `Locked` when a live process uses the store, `Unsupported` for a
/// format, version or feature that raftlog cannot read, `Fault` if the damage leaves nothing to
/// open.
pub fn open(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
) -> Result<Opened, StoreError> {
    open_watched(fs, clock, path, options, &mut unwatched)
}

/// Like [`open`], but reports progress on large stores to `watch`, which may cancel.
///
/// # Errors
/// Same as [`open`], plus `Stopped`.
pub fn open_watched(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    watch: &mut OpeningWatch<'_>,
) -> Result<Opened, StoreError> {
    let with_archive = false;
    detect_and_open(fs, clock, path, (options, with_archive), watch)
}

/// Like [`open_watched`], but reads a FastLog and its archived segments as one log, unless
/// [`OpenOptions::alone`] is set.
///
/// # Errors
/// Same as [`open_watched`].
pub fn open_with_archive(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    watch: &mut OpeningWatch<'_>,
) -> Result<Opened, StoreError> {
    let with_archive = !options.alone;
    detect_and_open(fs, clock, path, (options, with_archive), watch)
}

fn detect_and_open(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    (options, with_archive): (&OpenOptions, bool),
    watch: &mut OpeningWatch<'_>,
) -> Result<Opened, StoreError> {
    match detect(fs, path, options)? {
        Detected::Store(mut description) => {
            refuse_live_reading(&description, options)?;
            let driver = description.format.driver();
            let store = driver.open(&mut Opening {
                fs,
                clock,
                options,
                with_archive,
                watch,
                description: &mut description,
            })?;
            if driver.is_directory() {
                add_linked_files(fs.as_ref(), store.as_ref(), &mut description);
            }
            if let (Some(layout), false) = (&mut description.layout, options.alone) {
                let path = &description.store;
                layout.product =
                    product_by_content(fs.as_ref(), path, store.as_ref(), layout.product);
                description.faults.extend(unopened_log_fault(&description));
            }
            let mut snapshots = match options.alone {
                true => None,
                false => Snapshots::beside(fs, &description)?,
            };
            if let Some(snapshots) = &mut snapshots {
                // Some logs record which snapshots a node may start from. Ignore all others.
                snapshots.retain_known(|id| store.starts_from(id));
                if let Some(first) = first_index(store.as_ref(), snapshots)? {
                    snapshots.set_first_log_index(first);
                }
            }
            let mut opened = Opened { store, description: *description, snapshots };
            if !options.alone && !options.live {
                report_newer_logs(fs, clock, &mut opened, watch)?;
            }
            Ok(opened)
        }
        Detected::Archive { .. } => Err(StoreError::Unsupported {
            path: path.to_owned(),
            what: "this is an archive, not a store".to_owned(),
            way_out: "verify the archive, or restore it to see its files".to_owned(),
        }),
    }
}

/// Adds the files that `store` reads through symbolic links, so that a backup cannot omit them.
/// Detection lists only regular files, because it cannot tell which links belong to the store.
fn add_linked_files(fs: &dyn Fs, store: &dyn Store, description: &mut Description) {
    let listed: BTreeSet<&Path> = description.files.iter().map(|file| &*file.path).collect();
    let is_link = |path| fs.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::Link);
    let unlisted = store.files().iter().filter(|file| !listed.contains(&*file.path));
    let linked: Vec<_> = unlisted.filter(|file| is_link(&file.path)).cloned().collect();
    description.files.extend(linked);
}

/// Reopens a BoltDB file if a single wrong byte hides its newest commit from a server. The checksum
/// determines the correct byte, so the reopened store includes that commit's entries. Any other
/// store is returned unchanged.
///
/// # Errors
/// Same as [`open`].
#[doc(hidden)]
pub fn with_newest_commit(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    opened: Opened,
) -> Result<Opened, StoreError> {
    // R123: the newest commit did not verify, and an older one was used.
    let is_commit_hidden =
        opened.store.opening_faults().iter().any(|fault| fault.code == Code::R123);
    if opened.description.format != Format::BoltDb || !is_commit_hidden {
        return Ok(opened);
    }
    let Opened { store, description, snapshots } = opened;
    drop(store);
    let path = &description.store;
    let lock = lock_shared(fs.as_ref(), clock, path, Duration::ZERO)?;
    let store = Box::new(BoltDbStore::open_mended(fs, path, lock)?);
    Ok(Opened { store, description, snapshots })
}

/// The first index of the log, which is needed for a comparison with the snapshots. `None` if there
/// are no snapshots, if the store has no unnamed log with entries, or if the log is damaged. Damage
/// is reported later, when the log is read.
fn first_index(store: &dyn Store, snapshots: &Snapshots) -> Result<Option<LogIndex>, StoreError> {
    if snapshots.is_empty() {
        return Ok(None);
    }
    match store.state(&GroupId::Unnamed) {
        Ok(state) => Ok(state.bounds.map(IndexRange::first)),
        Err(StoreError::Fault(_) | StoreError::NotFound { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// A damaged source, opened for repair.
pub struct Damaged {
    /// The recoverable part of the store.
    pub salvage: Box<dyn Salvage>,
    /// What the store is, and how it was recognised.
    pub description: Description,
    /// The store's snapshots.
    pub snapshots: Option<Snapshots>,
}

/// Recognises the store at `path`, and recovers everything that is provably correct, however
/// damaged the store is.
///
/// # Errors
/// Same as [`open_watched`], but damage is not an error; `Unsupported` for a format that raftlog
/// cannot repair.
pub fn open_damaged(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    watch: &mut OpeningWatch<'_>,
) -> Result<Damaged, StoreError> {
    let mut description = match detect(fs, path, options)? {
        Detected::Store(description) => *description,
        Detected::Archive { .. } => {
            return Err(StoreError::Unsupported {
                path: path.to_owned(),
                what: "raftlog cannot repair an archive".to_owned(),
                way_out: "raftlog restore ARCHIVE DIR, and then repair that directory".to_owned(),
            });
        }
    };
    let driver = description.format.driver();
    let salvage = driver.salvage(&mut Opening {
        fs,
        clock,
        options,
        with_archive: false,
        watch,
        description: &mut description,
    })?;
    let snapshots = Snapshots::beside(fs, &description)?;
    Ok(Damaged { salvage, description, snapshots })
}

/// Whether raftlog can read stores of `format`. Some formats are only recognised.
pub fn reads(format: Format) -> bool {
    profile(format, &SinkOptions::default()).is_some()
}

/// Whether [`open_damaged`] reads damaged stores of `format`.
pub fn can_salvage(format: Format) -> bool {
    format.driver().can_salvage()
}

/// A line of text that says how a store of `format` is recognised.
pub fn recognised_by(format: Format) -> &'static str {
    format.driver().recognised_by()
}

/// Refuses [`OpenOptions::live`] for formats that cannot be read while a server is writing.
fn refuse_live_reading(description: &Description, options: &OpenOptions) -> Result<(), StoreError> {
    if description.format.can_be_followed() || !options.live {
        return Ok(());
    }
    Err(not_followable(description.format, &description.store))
}

/// The rules of the program that wrote a log, even if the log has since been converted.
fn log_rules(state: &LogState) -> Option<LogRules> {
    let schema = state.schema.as_deref()?;
    Format::ALL.into_iter().find_map(|format| format.driver().log_rules(schema))
}

/// Whether the program that wrote a log lets terms decrease from one entry to the next. If so,
/// decreasing terms are not damage.
pub fn terms_may_fall(state: &LogState) -> bool {
    log_rules(state).is_some_and(|rules| rules.terms_may_fall)
}

/// Whether a log's own record of its purged entries is enough, or a snapshot must cover them.
/// `profile` describes the store that now holds the log.
pub fn purge_mark(state: &LogState, profile: &Profile) -> PurgeMark {
    let for_program = log_rules(state).map_or(PurgeMark::Nothing, |rules| rules.purge_mark);
    profile.format.driver().purge_mark(for_program, state)
}

/// Whether a log's first entries contain the cluster's initial membership.
pub fn records_initial_members(state: &LogState) -> bool {
    log_rules(state).is_none_or(|rules| rules.log_has_initial_members)
}

/// How the program that wrote a log encodes memberships. If the program is unknown, the usual
/// encoding for `profile` is assumed.
pub fn memberships(state: &LogState, profile: &Profile) -> Memberships {
    let usual = Memberships { must: profile.memberships, dialect: Dialect::Any };
    log_rules(state).map_or(usual, |rules| rules.memberships)
}

/// Format-specific options for writing a target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SinkOptions {
    /// redb: file format. The default is the newer one.
    pub redb_format: Option<RedbFormat>,
    /// redb: name of the schema.
    pub redb_schema: Option<String>,
    /// redb: file name pattern, if each group gets its own file.
    pub redb_files: Option<Names>,
    /// redb: the log's tables. Needed to read the target back if raftlog cannot detect them.
    pub redb: RedbSchema,
    /// fastlog: default durability of the target.
    pub durability: Option<Durability>,
    /// boltdb: page size in bytes. The default is 4096.
    pub page_bytes: Option<u64>,
    /// raft-wal: segment size in bytes. The default is 64 MiB.
    pub segment_bytes: Option<u64>,
}

/// What a store of `format` with these options can hold; `None` for a format that is recognised but
/// not read.
pub fn profile(format: Format, options: &SinkOptions) -> Option<&'static Profile> {
    format.driver().profile(options)
}

/// What a target of `format` can hold.
///
/// # Errors
/// `Unsupported` for a format that raftlog cannot write.
pub fn target_profile(
    format: Format,
    options: &SinkOptions,
    target: &Path,
) -> Result<&'static Profile, StoreError> {
    let driver = format.driver();
    let profile = driver.profile(options).filter(|_| driver.can_write());
    profile.ok_or_else(|| unwritable_error(driver.id(), target))
}

/// The note that a target of `format` would store with this `state`. A note is a few extra bytes
/// that describe the redb file from which the log was read.
pub fn note_in_target(format: Format, options: &SinkOptions, state: &LogState) -> SharedBytes {
    format.driver().note_in_target(options, state)
}

/// Refuses a group that a target of `format` cannot hold, before anything is created.
///
/// # Errors
/// `Refused`, with the same reason as [`LogSink::begin_group`].
pub fn refuse_group(
    format: Format,
    options: &SinkOptions,
    target: &Path,
    group: (&GroupId, &LogState),
) -> Result<(), StoreError> {
    format.driver().refuse_group(options, target, group)
}

/// Estimates the disk space that a target of `format` needs.
pub fn target_room(format: Format, options: &SinkOptions) -> SpaceEstimator {
    SpaceEstimator::of(format, options)
}

/// Notes for the operator about a target of `format`, one line each.
pub fn target_notes(format: Format, options: &SinkOptions) -> Vec<String> {
    format.driver().target_notes(options)
}

/// Creates an empty target of `format` under its temporary name.
///
/// # Errors
/// `Unsupported` for a format that raftlog cannot write, `Io` if the target cannot be created.
pub fn create_sink(
    format: Format,
    target: Target,
    options: &SinkOptions,
) -> Result<Box<dyn LogSink>, StoreError> {
    format.driver().create_sink(target, options)
}
