//! Opens each leftover log beside the opened one once, and lets two policies judge their [`Relation`]:
//! `kept_logs` recognises a predecessor, and `newer_log` a log that the server should have opened.

use std::path::Path;

use crate::api::{OpenOptions, OpeningStep, OpeningWatch, StoreError};
use crate::formats::redb::described::ConfirmedLayout;
use crate::open::newer_log::NewerLogs;
use crate::open::{OpenStore, Opener, alone, kept_logs};
use crate::relation::{Relation, Side};
use raftlog_model::{Code, GroupId, Severity};

/// A leftover log, and the log that the server opens.
#[derive(Clone, Copy)]
pub(super) struct Neighbours<'n> {
    pub opened: &'n OpenStore,
    pub leftover: &'n OpenStore,
}

impl Neighbours<'_> {
    /// Calls `judge` with the relation of the leftover to the opened log. `None` if a state cannot be read.
    pub fn judge<T>(self, group: &GroupId, judge: impl FnOnce(Relation<'_>) -> T) -> Option<T> {
        let leftover_state = self.leftover.store.state(group).ok()?;
        let state = self.opened.store.state(group).ok()?;
        let newest = self.opened.snapshots.as_ref().and_then(|snapshots| snapshots.list().first());
        let opened = Side {
            snapshot: newest.map(|snapshot| snapshot.index),
            ..Side::new(self.opened.store.as_ref(), group, &state)
        };
        let leftover = Side::new(self.leftover.store.as_ref(), group, &leftover_state);
        Some(judge(Relation::of(leftover, opened)))
    }
}

/// Rewords the warning about each leftover that is a predecessor of the `opened` log, or newer than it.
///
/// # Errors
/// `Stopped`.
pub(super) fn judge_leftovers(
    opener: Opener<'_>,
    opened: &mut OpenStore,
    watch: &mut OpeningWatch<'_>,
) -> Result<(), StoreError> {
    let fs = opener.fs.as_ref();
    let mut findings = opened.description.findings.clone();
    // A running server is still writing, so the end of a live copy proves nothing.
    let mut newer = if opener.options.live { None } else { NewerLogs::beside(opened) };
    // `watch` has already counted the bytes of the opened log.
    let mut read_bytes: u64 = opened.description.files.iter().map(|file| file.size_bytes).sum();
    for (at, finding) in findings.iter_mut().enumerate() {
        let Some(place) = finding.place.clone() else { continue };
        if finding.severity != Severity::Warning {
            continue;
        }
        let mut kept_formats = Vec::new();
        if finding.code == Code::STRAY_FILES {
            kept_formats = kept_logs::formats_by_name(fs, &place.file, &opened.description);
        }
        let may_be_newer = newer.as_ref().is_some_and(|newer| newer.may_be_at(&place.file));
        if kept_formats.is_empty() && !may_be_newer {
            continue;
        }
        let mut watch_leftover = |step: OpeningStep| {
            watch(OpeningStep {
                done_bytes: read_bytes.saturating_add(step.done_bytes),
                total_bytes: read_bytes.saturating_add(step.total_bytes),
            })
        };
        // Some formats report no progress while they are opened.
        if watch_leftover(OpeningStep { done_bytes: 0, total_bytes: place.len_bytes }).is_break() {
            return Err(StoreError::Stopped);
        }
        let Some(leftover) = open_beside(opener, opened, &place.file, &mut watch_leftover)? else {
            continue;
        };
        read_bytes = read_bytes.saturating_add(place.len_bytes);
        let logs = Neighbours { opened, leftover: &leftover };
        if kept_formats.contains(&leftover.description.format)
            && kept_logs::is_predecessor(fs, logs)
        {
            *finding = kept_logs::note(logs, &place);
        } else if may_be_newer && let Some(newer) = &mut newer {
            newer.judge(fs, logs, at, finding);
        }
    }
    if let Some(newer) = newer {
        newer.keep_newest_swap(&mut findings);
    }
    opened.description.findings = findings;
    Ok(())
}

/// Opens the log at `path` with the layout that `opened` records. `None` if it cannot be opened.
fn open_beside(
    opener: Opener<'_>,
    opened: &OpenStore,
    path: &Path,
    watch: &mut OpeningWatch<'_>,
) -> Result<Option<OpenStore>, StoreError> {
    let layout = ConfirmedLayout::of(opened.store.as_ref(), None);
    let redb = ConfirmedLayout::added_to(layout.as_ref(), opener.options).redb;
    let options = OpenOptions { redb, ..alone() };
    match OpenStore::open(opener.fs, opener.clock, path, &options, watch) {
        Err(error) if matches!(error.other(), Some(StoreError::Stopped)) => {
            Err(StoreError::Stopped)
        }
        leftover => Ok(leftover.ok()),
    }
}
