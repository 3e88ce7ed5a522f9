//! Answers questions that depend on the format: what a target can hold, and which rules the program
//! that wrote a log follows.

use std::path::Path;

use crate::api::{Format, Profile, SinkOptions, StoreError};
use crate::formats::driver::{LogRules, unwritable_error};
use crate::formats::driver_of;
use crate::formats::embedded::Marks;
use crate::servers::libraries::reads_from_first_entry;
use crate::target::{LogSink, SpaceEstimator, Target};
use raftlog_model::rules::PurgeMark;
use raftlog_model::{Dialect, GroupId, LogState, Memberships};

/// Whether raftlog can read stores of `format`. Some formats are only recognised.
pub fn reads(format: Format) -> bool {
    profile(format, &SinkOptions::default()).is_some()
}

/// Whether raftlog can repair damaged stores of `format`.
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
        next_step: format!("`--follow` works with {followed} and {last_format}"),
    }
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
    let has_other_rows = true;
    if profile.format == Format::FastLog && reads_from_first_entry(state, has_other_rows) {
        let is_derived = Marks::of(state).is_some_and(|marks| marks.derives_purge_mark());
        return if is_derived { PurgeMark::Elsewhere } else { PurgeMark::Needed };
    }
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
    match profile(format, options) {
        Some(profile) if format.facts().can_write => Ok(profile),
        _ => Err(unwritable_error(format, target)),
    }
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

/// The folders that may have the snapshots of `group`, if each group of this store keeps its own.
pub fn snapshot_folders(format: Format, store: &Path, group: &GroupId) -> Vec<std::path::PathBuf> {
    driver_of(format).snapshot_folders(store, group)
}
