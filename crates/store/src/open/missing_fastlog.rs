//! Notices that the FastLog of a conversion in place is gone, and that a redb log without its entries has
//! taken the place of the placeholder. Only the journal of the conversion still shows that.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, OpenOptions, place_of, unwatched};
use crate::formats::fastlog::ANCHOR_FILE;
use crate::formats::redb::described::ConfirmedLayout;
use crate::journal::{self, GroupEnd, Status};
use crate::open::OpenStore;
use crate::open::app_files::{has_lost_records, is_same_place};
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
    let (group, state, end) = journal.ends.iter().flatten().find_map(|end| {
        let group = end.group.as_deref().map_or(GroupId::Unnamed, GroupId::named);
        let state = store.state(&group).ok()?;
        ends_before(&state, end).then_some((group, state, end))
    })?;

    // After a rollback by hand, a snapshot or a later leader may have shortened a healthy log.
    let alone = OpenOptions { alone: true, ..OpenOptions::default() };
    let options = ConfirmedLayout::added_to(journal.redb_layout.as_ref(), &alone);
    let kept = replaced.outgoing.as_deref();
    let kept =
        kept.and_then(|kept| OpenStore::open(fs, clock, kept, &options, &mut unwatched).ok());
    let earlier = kept.and_then(|kept| kept.store.state(&group).ok());
    let is_certain = earlier.is_some_and(|earlier| has_lost_records(&state, &earlier));
    let severity = if is_certain { Severity::Warning } else { Severity::Info };
    Some(missing_fastlog(log, parent_of(&anchor.path), end).as_severity(severity))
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
