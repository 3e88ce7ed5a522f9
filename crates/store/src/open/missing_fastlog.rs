//! Notices that the FastLog of a conversion in place is gone, and that a redb log without its entries has
//! taken the place of the placeholder. Only the journal of the conversion still shows that.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, Store, place_of};
use crate::formats::embedded::is_new_group;
use crate::formats::fastlog::ANCHOR_FILE;
use crate::journal::{self, GroupEnd, Status};
use crate::open::app_files::{has_lost_records, is_same_place};
use crate::open::{OpenStore, open_alone};
use crate::target::imported::export_number;
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogState, Severity};
use raftlog_vfs::{Clock, Fs, parent_of};

/// The finding for a redb log that ends before the missing FastLog to which its node was converted.
pub fn check_missing_fastlog(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    opened: &OpenStore,
) -> Option<Finding> {
    if opened.description.format != Format::Redb {
        return None;
    }
    let log = opened.description.store.as_path();
    let change = journal::concerning(fs.as_ref(), log).ok()?.pop()?;
    let journal = &change.journal;
    if change.status != Status::Applied || !journal.is_conversion() {
        return None;
    }
    let anchor = journal
        .open
        .iter()
        .find(|swap| swap.incoming.is_some() && swap.path.ends_with(ANCHOR_FILE))?;
    let replaced = journal.close.iter().find(|swap| is_same_place(fs.as_ref(), &swap.path, log))?;
    if !fs.symlink_metadata(&anchor.path).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return None;
    }
    let store = opened.store.as_ref();
    let fastlog = parent_of(&anchor.path);
    let exported =
        newest_export(fs.as_ref(), fastlog).and_then(|path| open_alone(fs, clock, &path, None));
    let (group, state, end) = journal.ends.iter().flatten().find_map(|end| {
        let group = end.group.as_deref().map_or(GroupId::Unnamed, GroupId::named);
        let state = store.state(&group).ok()?;
        let is_explained =
            exported.as_ref().is_some_and(|export| has_removed(export.store.as_ref(), &group));
        (ends_before(&state, end) && !is_explained).then_some((group, state, end))
    })?;

    // After a rollback by hand, a snapshot or a later leader may have shortened a healthy log.
    let layout = journal.redb_layout.as_ref();
    let kept = replaced.outgoing.as_deref().and_then(|kept| open_alone(fs, clock, kept, layout));
    let earlier = kept.and_then(|kept| kept.store.state(&group).ok());
    let is_certain = earlier.is_some_and(|earlier| has_lost_records(&state, &earlier));
    let severity = if is_certain { Severity::Warning } else { Severity::Info };
    Some(missing_fastlog(log, fastlog, end).as_severity(severity))
}

/// The name under which the last export has kept the `fastlog`.
fn newest_export(fs: &dyn Fs, fastlog: &Path) -> Option<PathBuf> {
    let name = fastlog.file_name()?.to_string_lossy();
    let mut beside = fs.list(parent_of(fastlog)).ok()?;
    beside.retain(|path| {
        let other_name = path.file_name().unwrap_or_default().to_string_lossy();
        other_name.starts_with(&*name) && export_number(path).is_some()
    });
    beside.into_iter().max_by_key(|path| export_number(path))
}

/// Whether the application has removed `group` from the `fastlog`. It may have created the group again.
fn has_removed(fastlog: &dyn Store, group: &GroupId) -> bool {
    let is_listed = fastlog.groups().map_or(true, |groups| groups.contains(group));
    !is_listed || fastlog.state(group).is_ok_and(|state| is_new_group(group, &state))
}

fn ends_before(state: &LogState, end: &GroupEnd) -> bool {
    let covered = state.compacted.or(state.snapshot_id()).map(|id| id.index);
    let reached = state.bounds.map(IndexRange::last).max(covered).max(state.hard.commit);
    reached.unwrap_or_default().0 < end.index
}

fn missing_fastlog(log: &Path, fastlog: &Path, end: &GroupEnd) -> Finding {
    let found = format!(
        "this log ends before entry {}, with which the node was converted to {}, and that FastLog \
         is missing",
        end.index,
        fastlog.display()
    );
    let steps = [
        "Unless you have rolled the FastLog back to this log, do not start the node",
        "Put the FastLog back, and verify the node again",
        "If the FastLog is lost, let this node rejoin under a new id, or restore a sole voter from a \
         backup",
    ];
    let remedy = Procedure::sentences("find-log", Loss::OwnCopyOrLaterWrites, steps);
    Finding::note(Code::STRAY_FILES, found).at(place_of(log)).with_remedy(Remedy::from(remedy))
}
