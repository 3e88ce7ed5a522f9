//! Detects a renamed or leftover log that is newer than the one the server opens.

use std::path::Path;
use std::sync::Arc;

use crate::api::{OpenOptions, OpeningStep, OpeningWatch, Store, StoreError};
use crate::io::shell::unused_name;
use crate::open::OpenStore;
use crate::servers::{has_usual_name, original_of};
use raftlog_model::remedy::{Advice, Disorder, FileChange, Obstacle, Precaution, Rejoin, Remedy};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogId, LogIndex, Severity, Term};
use raftlog_vfs::{Clock, Fs};

/// A log's last entry and current term.
#[derive(Clone, Copy)]
struct LogEnd {
    last: LogId,
    term: Term,
}

/// Opens the files that were reported as leftovers next to the `opened` log. If one of them is a
/// log that ends later, the server was probably started without its log, or with an older copy of
/// it. The finding for that file is then reworded to say so, and becomes an error if the `opened`
/// log is empty. An old copy that ends no later is marked as unneeded. `watch` may stop the search.
///
/// # Errors
/// `Stopped`.
pub(crate) fn report_newer_logs(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    opened: &mut OpenStore,
    watch: &mut OpeningWatch<'_>,
) -> Result<(), StoreError> {
    // Only hashicorp/raft logs are compared. Other servers may begin a new history in the same
    // directory, as etcd does after a restore. A server counts as using hashicorp/raft if it looks
    // for a `peers.json`.
    let uses_hashicorp_raft =
        opened.description.server().is_some_and(|it| it.files.peers.is_some());
    let own = log_end(opened.store.as_ref()).filter(|_| uses_hashicorp_raft);
    let Some(mut own) = own else { return Ok(()) };
    let newest = opened.snapshots.as_ref().and_then(|snapshots| snapshots.list().first());
    // If the log has reached the term of the newest snapshot, entries up to the snapshot are not
    // missing: the snapshot replaced them.
    if let Some(newest) = newest.filter(|newest| newest.term <= own.term) {
        own.last = own.last.max(LogId { index: newest.index, term: newest.term });
    }
    let description = &mut opened.description;
    let path: &Path = &description.store;
    // `watch` has already counted the bytes of the opened log.
    let mut read_bytes: u64 = description.files.iter().map(|file| file.size_bytes).sum();
    let mut swaps = Vec::new();
    for (at, fault) in description.findings.iter_mut().enumerate() {
        // Only leftovers reported as warnings can be newer logs.
        let Some(place) = fault.place.clone().filter(|_| fault.severity == Severity::Warning)
        else {
            continue;
        };
        let other = &*place.file;
        // After a repair, the damaged log gets this suffix.
        let suffix = other.extension().unwrap_or_default().to_string_lossy();
        let is_replaced = suffix.starts_with("damaged");
        let server_may_use_it = description.other_logs.iter().any(|log| log.as_path() == other);
        if other.parent() != path.parent() || is_replaced || server_may_use_it {
            continue;
        }
        let mut watch_other = |step: OpeningStep| {
            watch(OpeningStep {
                done_bytes: read_bytes.saturating_add(step.done_bytes),
                total_bytes: read_bytes.saturating_add(step.total_bytes),
            })
        };
        // Some formats report no progress while they are opened, so give `watch` a chance to stop
        // the search before each file.
        if watch_other(OpeningStep { done_bytes: 0, total_bytes: place.len_bytes }).is_break() {
            return Err(StoreError::Stopped);
        }
        let options = OpenOptions { alone: true, ..OpenOptions::default() };
        let leftover = match OpenStore::open(fs, clock, other, &options, &mut watch_other) {
            Ok(leftover) => leftover,
            Err(error) if matches!(error.other(), Some(StoreError::Stopped)) => {
                return Err(StoreError::Stopped);
            }
            Err(_) => continue,
        };
        read_bytes = read_bytes.saturating_add(place.len_bytes);
        let end = log_end(leftover.store.as_ref());
        if original_of(other).as_deref() == Some(path) && end.is_some_and(|end| own.reaches(end)) {
            let remedy = Remedy::MoveAway(Obstacle::Unneeded, vec![other.into()]);
            fault.advice = Some(Advice::usual(remedy, description.path.as_path().into()));
        }
        let Some(newer_end) = end.filter(|end| end.is_after(own)) else { continue };
        // If the older log has a higher term, the server may have voted in that term. It must not
        // forget the vote, so the logs cannot be swapped.
        let keeps_vote = own.term <= newer_end.term;
        let fits = |place: &Path| has_usual_name(leftover.description.format, place);
        let can_swap = keeps_vote && fits(path);
        // After a change of format, the newer log belongs under another name than the opened one.
        let can_go_back = keeps_vote && !can_swap && original_of(other).is_some_and(|it| fits(&it));
        let changes = vec![
            FileChange::Move(path.into(), unused_name(fs.as_ref(), path, ".older")),
            FileChange::Move(other.into(), path.into()),
        ];
        let remedy = match can_swap {
            true => Remedy::Rearrange(Disorder::Newer(other.into()), changes),
            false => Remedy::Rejoin(Rejoin::default()),
        };
        swaps.extend(can_swap.then_some((newer_end.last.term, newer_end.last.index, at)));
        *fault = comparison((path, own), (other, newer_end))
            .with_precaution(can_go_back.then_some(Precaution::GoBackFirst))
            .at(place.clone())
            .with_remedy(remedy);
        // If the opened log has entries, it may be a new history that the operator chose to keep.
        // Then the finding stays a warning.
        if own.last.index == LogIndex(0) {
            fault.severity = Severity::Error;
        }
    }
    // Only the newest of several logs can take the place of the opened one.
    swaps.sort();
    for (.., at) in swaps.into_iter().rev().skip(1) {
        let advice = description.findings.get_mut(at).and_then(|it| it.advice.as_mut());
        advice.into_iter().for_each(|advice| advice.remedy = Remedy::KeepOne);
    }
    Ok(())
}

impl LogEnd {
    /// Whether `other` is ahead of this log in nothing.
    fn reaches(self, other: LogEnd) -> bool {
        self.term >= other.term && (self.last == other.last || self.is_after(other))
    }

    /// Whether this log is newer than `other`: its last entry is ahead in index or term, and behind
    /// in neither.
    fn is_after(self, other: LogEnd) -> bool {
        self.last.index >= other.last.index
            && self.last.term >= other.last.term
            && self.last != other.last
    }
}

/// The end of the log in `store`; `None` if it cannot be read.
fn log_end(store: &dyn Store) -> Option<LogEnd> {
    let group = GroupId::Unnamed;
    let state = store.state(&group).ok()?;
    let term = state.hard.term.unwrap_or_default();
    let Some(last) = state.bounds.map(IndexRange::last) else {
        return Some(LogEnd { last: LogId { index: LogIndex(0), term: Term(0) }, term });
    };
    let head = store.heads(&group, IndexRange::single(last)).ok()?.find_map(Result::ok)?.head;
    Some(LogEnd { last: LogId { index: head.index, term: head.term }, term })
}

/// Compares the two logs. `path` is the one that the server opens.
fn comparison((path, own): (&Path, LogEnd), (newer, newer_end): (&Path, LogEnd)) -> Finding {
    let (log, other, LogId { index, term }) = (path.display(), newer.display(), newer_end.last);
    let found = format!(
        "{other}: a newer log than the one that the server opens.\nIt ends with entry {index} of term \
         {term}, but {log} "
    );
    let finding = Finding::note(Code::STRAY_FILES, found).as_severity(Severity::Warning);
    match own.last {
        LogId { index: LogIndex(0), .. } => finding
            .and("is empty: the server created an empty log, or was given an older copy")
            .with_precaution(Precaution::StayStopped { server: "it", harm: "" }),
        LogId { index, term } => finding
            .and(&format!("ends with entry {index} of term {term}"))
            .with_precaution(Precaution::UnlessRolledBack(newer.to_owned())),
    }
}
