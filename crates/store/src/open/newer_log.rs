//! Detects a renamed or leftover log that is newer than the one the server opens.

use std::path::Path;

use crate::io::shell::unused_name;
use crate::open::OpenStore;
use crate::open::logs_beside::Neighbours;
use crate::relation::{End, Fate};
use crate::servers::{has_usual_name, original_of};
use raftlog_model::remedy::{Advice, Disorder, FileChange, Obstacle, Precaution, Rejoin, Remedy};
use raftlog_model::{Code, Finding, GroupId, LogId, LogIndex, Severity, Term};
use raftlog_vfs::Fs;

/// A log's last entry and current term.
#[derive(Clone, Copy)]
struct LogEnd {
    last: LogId,
    term: Term,
}

/// The search for a leftover that ends later than the opened log. The server was then probably started
/// without its log, or with an older copy of it. A log that was started empty has another history, so only
/// the ids of the last entries count.
pub(super) struct NewerLogs<'o> {
    opened: &'o OpenStore,
    /// The end of each newer log that could take the place of the opened one, and the position of its finding.
    swaps: Vec<(Term, LogIndex, usize)>,
}

impl<'o> NewerLogs<'o> {
    /// `None` unless the server uses hashicorp/raft, which shows in its `peers.json`. Other servers may begin
    /// a new history in the same directory, as etcd does after a restore.
    pub fn beside(opened: &'o OpenStore) -> Option<NewerLogs<'o>> {
        opened.description.server()?.files.peers.as_ref()?;
        Some(NewerLogs { opened, swaps: Vec::new() })
    }

    pub fn may_be_at(&self, other: &Path) -> bool {
        let description = &self.opened.description;
        // After a repair, the damaged log gets this suffix.
        let is_replaced =
            other.extension().unwrap_or_default().to_string_lossy().starts_with("damaged");
        let server_may_use_it = description.other_logs.iter().any(|log| log.as_path() == other);
        other.parent() == description.store.parent() && !is_replaced && !server_may_use_it
    }

    /// Rewords the `finding` at the position `at` if its leftover is newer, and marks an old copy that ends
    /// no later as unneeded.
    pub fn judge(&mut self, fs: &dyn Fs, logs: Neighbours<'_>, at: usize, finding: &mut Finding) {
        let Some(place) = finding.place.clone() else { return };
        let Some((end, own)) = ends_of(logs) else { return };
        let description = &self.opened.description;
        let path = description.store.as_path();
        let other = &*place.file;
        if original_of(other).as_deref() == Some(path) && own.reaches(end) {
            let remedy = Remedy::MoveAway(Obstacle::Unneeded, vec![other.into()]);
            finding.advice = Some(Advice::usual(remedy, description.path.as_path().into()));
        }
        if !end.is_after(own) {
            return;
        }
        // If the older log has a higher term, the server may have voted in that term. It must not
        // forget the vote, so the logs cannot be swapped.
        let keeps_vote = own.term <= end.term;
        let fits = |place: &Path| has_usual_name(logs.leftover.description.format, place);
        let can_swap = keeps_vote && fits(path);
        // After a change of format, the newer log belongs under another name than the opened one.
        let can_go_back =
            keeps_vote && !can_swap && original_of(other).as_deref().is_some_and(fits);
        let mut remedy = Remedy::Rejoin(Rejoin::default());
        if can_swap {
            let changes = vec![
                FileChange::Move(path.into(), unused_name(fs, path, ".older")),
                FileChange::Move(other.into(), path.into()),
            ];
            remedy = Remedy::Rearrange(Disorder::Newer(other.into()), changes);
            self.swaps.push((end.last.term, end.last.index, at));
        }
        *finding = comparison(path, own.last, other, end.last)
            .with_precaution(can_go_back.then_some(Precaution::GoBackFirst))
            .at(place.clone())
            .with_remedy(remedy);
        // If the opened log has entries, it may be a new history that the operator chose to keep.
        // Then the finding stays a warning.
        if own.last.index == LogIndex(0) {
            finding.severity = Severity::Error;
        }
    }

    /// Only the newest of several logs can take the place of the opened one.
    pub fn keep_newest_swap(mut self, findings: &mut [Finding]) {
        self.swaps.sort();
        for (.., at) in self.swaps.into_iter().rev().skip(1) {
            if let Some(advice) = findings.get_mut(at).and_then(|finding| finding.advice.as_mut()) {
                advice.remedy = Remedy::KeepOne;
            }
        }
    }
}

/// The ends of the leftover and of the opened log. `None` if one cannot be read.
fn ends_of(logs: Neighbours<'_>) -> Option<(LogEnd, LogEnd)> {
    let [leftover, opened] = logs.judge(&GroupId::Unnamed, |relation| relation.ends())?;
    let mut own = LogEnd::of(logs.opened, opened)?;
    let newest = logs.opened.snapshots.as_ref().and_then(|snapshots| snapshots.list().first());
    // If the log has reached the term of the newest snapshot, entries up to the snapshot are not
    // missing: the snapshot replaced them.
    if let Some(newest) = newest
        && newest.term <= own.term
    {
        own.last = own.last.max(LogId { index: newest.index, term: newest.term });
    }
    Some((LogEnd::of(logs.leftover, leftover)?, own))
}

impl LogEnd {
    fn of(log: &OpenStore, end: End) -> Option<LogEnd> {
        let empty = LogId { index: LogIndex(0), term: Term(0) };
        let last = if end.fate == Fate::Empty { empty } else { end.last? };
        let term = log.store.state(&GroupId::Unnamed).ok()?.hard.term.unwrap_or_default();
        Some(LogEnd { last, term })
    }

    /// Whether this log is at least as far as `other`, in both its term and its last entry.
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

/// Compares the two logs. `path` is the one that the server opens.
fn comparison(path: &Path, last: LogId, newer: &Path, newer_last: LogId) -> Finding {
    let log = path.display();
    let other = newer.display();
    let LogId { index, term } = newer_last;
    let found = format!(
        "{other}: a newer log than the one that the server opens.\nIt ends with entry {index} of term \
         {term}, but {log} "
    );
    let finding = Finding::note(Code::STRAY_FILES, found).as_severity(Severity::Warning);
    match last {
        LogId { index: LogIndex(0), .. } => finding
            .and("is empty: the server created an empty log, or was given an older copy")
            .with_precaution(Precaution::StayStopped { server: "it", harm: "" }),
        LogId { index, term } => finding
            .and(&format!("ends with entry {index} of term {term}"))
            .with_precaution(Precaution::UnlessRolledBack(newer.to_owned())),
    }
}
