//! Opens sources and creates targets of any format. The format's driver does the work.
//!
//! Also answers questions that depend on the format: what a target can hold, and which rules the
//! program that wrote a log follows.

mod advised;
pub mod detect;
#[doc(hidden)]
pub mod live;
mod newer_log;

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::api::{
    Format, Level, LogSource, OpeningWatch, Profile, Store, StoreError, leftover_fault, unwatched,
};
use crate::formats::boltdb::BoltDbStore;
use crate::formats::driver::{LogRules, Opening, unwritable_error};
use crate::formats::driver_of;
use crate::open::advised::AdvisedStore;
use crate::open::detect::{Detected, detect_noting};
use crate::open::newer_log::report_newer_logs;
use crate::salvage::Salvage;
use crate::servers::snapshots::Snapshots;
use crate::servers::{
    self, Commands, Description, Product, Site, is_of_known_server, product_by_content,
    unopened_log_fault,
};
use crate::target::{LogSink, SpaceEstimator, Target};
use raftlog_model::remedy::Remedies;
use raftlog_model::rules::PurgeMark;
use raftlog_model::{
    Code, Dialect, Fault, GroupId, IndexRange, LogIndex, LogState, Memberships, Severity,
};
use raftlog_vfs::{Clock, FileKind, Fs, parent_of};

pub use crate::api::{OpenOptions, SinkOptions};
pub use crate::formats::note_in_target;
pub use crate::io::lock::lock_shared;

#[doc(hidden)]
pub use crate::compat::open::*;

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
    let remedies = Remedies::default();
    let Detected::Store(mut description) = detect_noting(fs, path, options, &remedies)? else {
        return Err(StoreError::Unsupported {
            path: path.to_owned(),
            what: "this is an archive, not a store".to_owned(),
            way_out: "verify the archive, or restore it to see its files".to_owned(),
        });
    };
    refuse_live_reading(&description, options)?;
    let driver = driver_of(description.format);
    let how = How { fs, clock, options, with_archive };
    let store = how.run(&mut description, watch, |opening| driver.open(opening))?;
    if description.format.facts().is_directory {
        add_linked_files(fs.as_ref(), store.as_ref(), &mut description);
    }
    let mut snapshots = None;
    if !options.alone {
        add_server(fs.as_ref(), store.as_ref(), &mut description, &remedies);
        snapshots = Snapshots::beside(fs, &description)?;
    }
    if let Some(snapshots) = &mut snapshots {
        // Some logs record which snapshots a node may start from. Ignore all others.
        snapshots.retain_known(|id| store.starts_from(id));
        if let Some(first) = first_index(store.as_ref(), snapshots)? {
            snapshots.set_first_log_index(first);
        }
    }
    let store = Box::new(AdvisedStore { store, remedies: remedies.clone() });
    let mut opened = Opened { store, description: *description, snapshots };
    if !options.alone && !options.live {
        report_newer_logs(fs, clock, &mut opened, watch, &remedies)?;
    }
    Ok(opened)
}

/// What a driver needs besides the description of its store.
struct How<'h> {
    fs: &'h Arc<dyn Fs>,
    clock: &'h dyn Clock,
    options: &'h OpenOptions,
    with_archive: bool,
}

impl How<'_> {
    /// Lets a driver `open` the store, and adds what it learns to the description.
    fn run<T>(
        &self,
        description: &mut Description,
        watch: &mut OpeningWatch<'_>,
        open: impl FnOnce(&mut Opening<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let How { fs, clock, options, with_archive } = *self;
        let found = description.clone();
        let snapshot_index = || match Snapshots::beside(fs, &found)? {
            Some(snapshots) if snapshots.is_location_known() => {
                let checked = snapshots.check(Level::Full, &mut |_| ControlFlow::Continue(()))?;
                Ok(Some(checked.newest.map_or(LogIndex(0), |newest| newest.index)))
            }
            Some(_) | None => Ok(None),
        };
        let database =
            found.layout.as_ref().and_then(|layout| layout.product.rules().state_database());
        let database = found.data_dir.as_ref().zip(database).filter(|_| !options.alone);
        let stable_file = servers::all().find_map(|it| it.stable_file(found.format, &found.store));
        let mut opening = Opening {
            fs,
            clock,
            options,
            with_archive,
            watch,
            named: &found.path,
            store: &found.store,
            files: &mut description.files,
            faults: &mut description.faults,
            evidence: &mut description.evidence,
            node: None,
            state_database: database.map(|(dir, name)| dir.join(name)),
            stable_file: stable_file.filter(|path| !options.alone && fs.metadata(path).is_ok()),
            snapshot_index: &snapshot_index,
        };
        let opened = open(&mut opening)?;
        if let (Some(layout), Some(node)) = (&mut description.layout, opening.node) {
            layout.node = Some(node);
        }
        Ok(opened)
    }
}

/// Adds what the opened log says about its server, and what keeps that server from starting.
fn add_server(fs: &dyn Fs, store: &dyn Store, description: &mut Description, remedies: &Remedies) {
    let (path, format) = (&description.store, description.format);
    // Dgraph's log can have any name, and says itself which server it belongs to.
    if description.layout.is_none() && format == Format::Dgraph {
        description.layout = Site { fs, root: path, store: path, format }.layout();
    }
    if let Some(layout) = &mut description.layout {
        layout.product = product_by_content(fs, path, store, layout.product);
    }
    // A TiKV without its data is not recognised, but its log's format implies it.
    let server = description.product().or((format == Format::RaftEngine).then_some(Product::Tikv));
    let faults = server.map(|product| product.rules().start_faults(fs, description));
    description.faults.extend(faults.into_iter().flatten());
    let mismatch =
        |it: Product| it.rules().mismatch(fs, description, Commands::of(store), remedies);
    description.faults.extend(server.and_then(mismatch));
    description.faults.extend(unopened_log_fault(fs, description, remedies));
    if description.server_place.is_some() && !is_of_known_server(store) {
        forget_usual_place(fs, description);
    }
}

/// Withdraws the finding that a log is not in `raft`, unless the files around that place are those
/// of a known server. Any other program may keep its log where it likes.
fn forget_usual_place(fs: &dyn Fs, description: &mut Description) {
    let is_unknown = |place: &mut PathBuf| {
        let product = Description::around(fs, place).product();
        // A renamed `raft` shows by its name where it belongs.
        fs.metadata(parent_of(place)).is_ok() && product == Some(Product::Hashicorp)
    };
    let Some(place) = description.server_place.take_if(is_unknown) else { return };
    description.move_back = None;
    let is_about_place =
        |fault: &&mut Fault| fault.place.as_ref().is_some_and(|it| *it.file == place);
    for fault in description.faults.iter_mut().filter(is_about_place) {
        let found = format!(
            "Consul, Nomad, Vault and Dkron look for their log here, and this one is {}. Nothing \
             shows which program wrote it, or where that program looks",
            description.store.display()
        );
        *fault = leftover_fault(&place, 0, &found).as_severity(Severity::Info);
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
    let remedies = Remedies::default();
    for fault in &description.faults {
        if let Some(remedy) = store.remedy(fault) {
            remedies.note(fault.clone(), remedy);
        }
    }
    drop(store);
    let path = &description.store;
    let lock = lock_shared(fs.as_ref(), clock, path, Duration::ZERO)?;
    let store = Box::new(BoltDbStore::open_mended(fs, path, lock)?);
    Ok(Opened { store: Box::new(AdvisedStore { store, remedies }), description, snapshots })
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
    open_damaged_noting(fs, clock, path, options, watch, &Remedies::default())
}

/// Like [`open_damaged`], and notes the remedies for [`Description::faults`].
///
/// # Errors
/// Same as [`open_damaged`].
pub fn open_damaged_noting(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    watch: &mut OpeningWatch<'_>,
    remedies: &Remedies,
) -> Result<Damaged, StoreError> {
    let mut description = match detect_noting(fs, path, options, remedies)? {
        Detected::Store(description) => *description,
        Detected::Archive { .. } => {
            return Err(StoreError::Unsupported {
                path: path.to_owned(),
                what: "raftlog cannot repair an archive".to_owned(),
                way_out: "restore it, and then repair that directory".to_owned(),
            });
        }
    };
    let driver = driver_of(description.format);
    let how = How { fs, clock, options, with_archive: false };
    let salvage = how.run(&mut description, watch, |opening| driver.salvage(opening))?;
    // What the log says about its server can be known only if the log opens.
    let may_have_state = |it: Product| it == Product::Hashicorp || it.rules().has_current_state();
    let has_state = description.product().is_some_and(may_have_state);
    let alone = OpenOptions { alone: true, ..options.clone() };
    let opened = (has_state || description.server_place.is_some())
        .then(|| open(fs, clock, &description.store, &alone));
    let opened = opened.and_then(Result::ok);
    let store = opened.as_ref().map(|opened| opened.store.as_ref() as &dyn LogSource);
    if description.server_place.is_some() && !store.is_some_and(is_of_known_server) {
        forget_usual_place(fs.as_ref(), &mut description);
    }
    if let (Some(layout), Some(store)) = (&mut description.layout, store) {
        layout.product = product_by_content(fs.as_ref(), &description.store, store, layout.product);
    }
    if let Some(server) = description.product().map(Product::rules) {
        let mismatch =
            |log| server.mismatch(fs.as_ref(), &description, Commands::of(log), remedies);
        let mismatch = store.and_then(mismatch);
        let faults = server.start_faults(fs.as_ref(), &description);
        description.faults.extend(faults.into_iter().chain(mismatch));
    }
    let snapshots = Snapshots::beside(fs, &description)?;
    Ok(Damaged { salvage, description, snapshots })
}

/// Whether raftlog can read stores of `format`. Some formats are only recognised.
pub fn reads(format: Format) -> bool {
    profile(format, &SinkOptions::default()).is_some()
}

/// Whether [`open_damaged`] reads damaged stores of `format`.
pub fn can_salvage(format: Format) -> bool {
    !format.facts().repaired.is_empty()
}

/// A line of text that says how a store of `format` is recognised.
pub fn recognised_by(format: Format) -> &'static str {
    format.facts().recognised_by
}

/// The error for the store at `path`, whose `format` cannot be followed.
#[doc(hidden)]
pub fn not_followable(format: Format, path: &Path) -> StoreError {
    let followed = Format::ALL.into_iter().filter(|format| format.can_be_followed());
    let mut followed: Vec<&str> = followed.map(Format::as_str).collect();
    let last_format = followed.pop().unwrap_or_default();
    let followed = followed.join(", ");
    StoreError::Unsupported {
        path: path.to_owned(),
        what: format!("{format} cannot be followed"),
        way_out: format!("`--follow` works with {followed} and {last_format}"),
    }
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
    Format::ALL.into_iter().find_map(|format| driver_of(format).log_rules(schema))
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
    driver_of(profile.format).purge_mark(for_program, state)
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

/// What a store of `format` with these options can hold; `None` for a format that is recognised but
/// not read.
pub fn profile(format: Format, options: &SinkOptions) -> Option<&'static Profile> {
    driver_of(format).profile(options)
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
    let driver = driver_of(format);
    let profile = driver.profile(options).filter(|_| format.facts().can_write);
    profile.ok_or_else(|| unwritable_error(format, target))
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
    driver_of(format).refuse_group(options, target, group)
}

/// Estimates the disk space that a target of `format` needs.
pub fn target_room(format: Format, options: &SinkOptions) -> SpaceEstimator {
    SpaceEstimator::of(format, options)
}

/// Notes for the operator about a target of `format`, one line each.
pub fn target_notes(format: Format, options: &SinkOptions) -> Vec<String> {
    driver_of(format).target_notes(options)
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
    driver_of(format).create_sink(target, options)
}

#[cfg(test)]
mod redb_tests;
