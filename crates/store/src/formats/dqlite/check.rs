//! Says what is wrong with a directory, what the server will make of it, and what loses least.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{StoreFile, place_of};
use crate::formats::dqlite::directory::Directory;
use crate::formats::dqlite::format::{
    Checksum, METADATA_BYTES, METADATA_FILES, VERSION, passes_for_segment,
};
use crate::formats::dqlite::layout::{Layout, Spot};
use crate::formats::dqlite::procedures::refill;
use crate::formats::dqlite::segment::{End, Segment};
use crate::formats::dqlite::snapshot::State;
use crate::formats::dqlite::start::{Loaded, Start};
use raftlog_model::remedy::{Obstacle, Precaution, Rejoin, Remedy, RepairEffect};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogIndex, Severity, Term};

pub struct Diagnosis {
    /// What is wrong with the files.
    pub damage: Vec<Finding>,
    /// What the server does about it (R121, R130).
    pub verdict: Option<Finding>,
    /// The one remedy for all errors.
    pub remedy: Remedy,
}

/// The fault of a batch whose checksum is wrong.
pub fn batch_fault(spot: &Spot) -> Finding {
    let entries = spot.range().map(IndexRange::words).unwrap_or_default();
    let how = match spot.batch().checksum {
        Checksum::Flipped(..) => "one bit is flipped, and the checksum identifies it",
        _ => "its checksum is wrong",
    };
    let fault = Finding::note(Code::DAMAGE, format!("the batch with {entries} is damaged: {how}"));
    fault
        .at(spot.segment.place(&spot.batch().bytes))
        .at_index(LogIndex(spot.first))
        .in_group(&GroupId::Unnamed)
}

fn at_file(code: Code, file: &Path, message: impl Into<String>) -> Finding {
    Finding::note(code, message).at(place_of(file))
}

/// Collects faults, and the files without which the server has all that is left.
#[derive(Default)]
struct Found {
    faults: Vec<Finding>,
    unneeded: Vec<PathBuf>,
    /// Whether moving files away does not mend everything.
    needs_more: bool,
}

impl Found {
    /// `unneeded` are the files whose removal mends the fault, if there are such.
    fn add(&mut self, fault: impl Into<Finding>, unneeded: &[PathBuf]) {
        let fault = fault.into();
        self.needs_more |= unneeded.is_empty() && fault.severity == Severity::Error;
        let new: Vec<_> =
            unneeded.iter().filter(|file| !self.unneeded.contains(file)).cloned().collect();
        self.unneeded.extend(new);
        self.faults.push(fault.in_group(&GroupId::Unnamed));
    }
}

impl Diagnosis {
    pub fn of(dir: &Directory, layout: &Layout) -> Diagnosis {
        let reached = layout.usable(dir.covered()).last().map_or(dir.covered(), |spot| spot.last);
        let is_whole = reached >= layout.last && !layout.is_open_ended;
        let mut found = Found::default();
        check_metadata(dir, &mut found);
        check_snapshots(dir, is_whole, &mut found);
        check_segments(dir, layout, &mut found);
        check_aside(dir, layout, &mut found);
        check_other_names(dir, &mut found);
        let Found { faults: damage, unneeded, needs_more } = found;
        let verdict = match Start::of(dir) {
            Start::Refuses(file, why) => {
                Some(at_file(Code::REFUSED_DATA, &file, format!("dqlite does not start: {why}")))
            }
            Start::Starts(loaded) => silent_loss(dir, layout, &loaded),
        };
        let best = dir.best_metadata();
        let has_lost_vote = dir.metadata != Some(best);
        let metadata =
            (has_lost_vote || !dir.bad_metadata.is_empty()).then_some((Term(best.term), best.vote));
        let has_only_snapshots = dir.closed.is_empty() && !dir.open.iter().any(|it| it.is_used());
        let remedy = match dir.is_alone() {
            _ if dir.has_lost_only_log() => Remedy::RestoreLog,
            is_alone if is_whole && !needs_more && !unneeded.is_empty() => {
                let may_lose_vote = is_alone != Some(true) && !dir.bad_metadata.is_empty();
                Remedy::MoveAway(
                    if may_lose_vote { Obstacle::OneOfTwoVotes } else { Obstacle::Unneeded },
                    unneeded,
                )
            }
            Some(false) if !is_whole || has_lost_vote => {
                refill(&dir.path, dir.files.iter().map(|it| &it.path), metadata)
            }
            _ if is_whole => Remedy::Repair(RepairEffect::Completes),
            _ if reached > 0 && has_only_snapshots && damage.len() == 1 => {
                Remedy::Start(LogIndex(reached))
            }
            _ if reached > 0 => Remedy::Repair(RepairEffect::Reaches(LogIndex(reached))),
            is_alone => Remedy::Rejoin(Rejoin::new(is_alone, &[])),
        };
        let verdict = verdict.map(|fault| fault.in_group(&GroupId::Unnamed));
        Diagnosis { damage, verdict, remedy }
    }

    /// Only the verdict has the remedy if there is one, so that it is told once.
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        let damage = self.damage.iter().cloned().map(|fault| {
            let is_serious = fault.severity == Severity::Error || fault.code == Code::MISSING_TERM;
            let remedy = (is_serious && self.verdict.is_none()).then(|| self.remedy.clone());
            fault.with_remedy(remedy)
        });
        let verdict = self.verdict.clone();
        damage.chain(verdict.map(|verdict| verdict.with_remedy(self.remedy.clone())))
    }
}

/// The fault for a server that starts with less than was written.
fn silent_loss(dir: &Directory, layout: &Layout, loaded: &Loaded) -> Option<Finding> {
    let is_misplaced = |from: &u64| *from != layout.open_from || layout.lost_before_open.is_some();
    let shifted_from = loaded.open_from.filter(is_misplaced).or(loaded.shifted_from);
    let first = LogIndex(shifted_from.unwrap_or(loaded.last.saturating_add(1)));
    let what = match (shifted_from, IndexRange::new(first, LogIndex(layout.last))) {
        (Some(_), _) => format!(
            "assigns wrong indexes to the entries of its open segments, from {first} on.\nThis \
             can corrupt the database"
        ),
        _ if layout.is_open_ended => format!("has no entries from {first} on"),
        (_, dropped) => format!("has no entries from {first} on: it drops {}", dropped?.words()),
    };
    Some(
        at_file(
            Code::HARMFUL_START,
            &dir.path,
            format!("dqlite starts without an error, but {what}"),
        )
        .as_severity(Severity::Error)
        .at_index(first),
    )
}

const WAIT_FOR_LEADER: Precaution =
    Precaution::Refrain("start this node before the other nodes have a leader: it may vote twice");

/// The server silently deletes a metadata file that is too short, although it may be the newer one.
fn cut_metadata(dir: &Directory) -> Option<Finding> {
    let is_cut = |file: &&StoreFile| {
        file.size_bytes < METADATA_BYTES as u64
            && METADATA_FILES.iter().any(|name| file.path.ends_with(name))
    };
    let file = dir.files.iter().find(is_cut).filter(|_| dir.metadata.is_some())?;
    let found = "this metadata file (term and vote) is truncated, and may have been the newer of \
        the two metadata files";
    let fault = at_file(Code::IMPOSSIBLE_STATE, &file.path, found).as_severity(Severity::Warning);
    Some(match dir.is_alone() {
        Some(true) => fault,
        _ => fault.with_precaution(WAIT_FOR_LEADER),
    })
}

/// The server writes the two files in turn, and a new term before the vote in it. So a missing file
/// can only have held a newer vote if the other has none.
fn missing_metadata(dir: &Directory) -> Option<Finding> {
    let may_lack_vote = dir.metadata.is_some_and(|it| it.counter > 1 && it.vote == 0);
    let is_missing = |name: &&str| !dir.files.iter().any(|file| file.path.ends_with(name));
    let path = dir.path.join(METADATA_FILES.into_iter().find(is_missing)?);
    let found = "this metadata file is missing, and may have contained the newest vote";
    let fault = at_file(Code::IMPOSSIBLE_STATE, &path, found).as_severity(Severity::Warning);
    (may_lack_vote && dir.is_alone() != Some(true)).then(|| fault.with_precaution(WAIT_FOR_LEADER))
}

fn check_metadata(dir: &Directory, found: &mut Found) {
    if let Some(doubt) = cut_metadata(dir).or_else(|| missing_metadata(dir)) {
        found.add(doubt, &[]);
    }
    for file in &dir.bad_metadata {
        let expected =
            "32 bytes: version 1, and a counter that differs from 0 and from the other file's";
        let fault = Finding::expecting(
            Code::IMPOSSIBLE_STATE,
            "term and vote cannot be read",
            expected,
            None,
        );
        let is_other_current = dir.metadata == Some(dir.best_metadata());
        found
            .add(fault.at(place_of(file)), &Vec::from_iter(is_other_current.then(|| file.clone())));
    }
    let has_log = !dir.closed.is_empty()
        || dir.open.iter().any(|it| it.is_used())
        || dir.snapshot().is_some();
    if dir.metadata.is_none() && dir.bad_metadata.is_empty() && has_log {
        let [first, _] = METADATA_FILES.map(|name| dir.path.join(name));
        let message =
            "term and vote are missing.\nThe first node of a cluster then writes entry 1 again";
        // The server ignores that entry if a gap follows it.
        let has_gap =
            dir.closed.first().and_then(|it| it.range()).is_some_and(|it| it.first().0 > 2);
        let is_harmless = has_gap && dir.is_alone() == Some(true);
        let severity = if is_harmless { Severity::Warning } else { Severity::Error };
        found.add(at_file(Code::MISSING_TERM, &first, message).as_severity(severity), &[]);
    }
}

fn check_snapshots(dir: &Directory, is_whole: bool, found: &mut Found) {
    let mut has_newer = false;
    for snapshot in &dir.snapshots {
        let name = snapshot.name;
        let unneeded = if is_whole || has_newer { &snapshot.files[..] } else { &[] };
        match &snapshot.state {
            State::Sound(_) => has_newer = true,
            State::Incomplete => {
                let file = snapshot.files.first().unwrap_or(&dir.path);
                let fault = at_file(
                    Code::BROKEN_SNAPSHOT,
                    file,
                    format!("{name} or its .meta is missing or empty, so dqlite ignores it"),
                );
                let severity =
                    if unneeded.is_empty() { Severity::Error } else { Severity::Warning };
                found.add(fault.as_severity(severity), unneeded);
            }
            State::Damaged(file, why) => {
                let severity = if has_newer { Severity::Warning } else { Severity::Error };
                found.add(
                    at_file(Code::BROKEN_SNAPSHOT, file, format!("{name} is damaged: {why}"))
                        .as_severity(severity),
                    unneeded,
                );
            }
        }
    }
}

fn check_segments(dir: &Directory, layout: &Layout, found: &mut Found) {
    // The open segments take their indexes from the last closed one.
    let last_closed = dir.closed.iter().filter_map(|it| it.range()).map(IndexRange::last).max();
    let unneeded = |segment: &Segment| {
        let last = segment.range().map(IndexRange::last);
        let is_covered = last.is_some_and(|last| last.0 <= dir.covered()) && last < last_closed;
        Vec::from_iter(is_covered.then(|| segment.path.to_path_buf()))
    };
    for spot in layout.spots.iter().filter(|spot| spot.batch().checksum != Checksum::Right) {
        found.add(batch_fault(spot), &unneeded(&spot.segment));
    }
    for segment in dir.closed.iter().chain(&dir.open) {
        let is = |other: &Arc<Segment>| Arc::ptr_eq(other, segment);
        if layout.overlapping.iter().any(is) {
            let is_inside = segment.range().is_some_and(|range| range.last().0 < layout.open_from);
            let fault = at_file(
                Code::MISSING_FILES,
                &segment.path,
                "this segment overlaps a longer or an earlier segment",
            );
            found.add(fault, &Vec::from_iter(is_inside.then(|| segment.path.to_path_buf())));
        } else if layout.torn.as_ref().is_some_and(is) {
            let last = segment.batches.last().filter(|batch| batch.checksum == Checksum::Wrong);
            let fault = Finding::note(
                Code::TORN_WRITE,
                "the last batch is incomplete.\ndqlite removes it when it starts",
            );
            found.add(
                fault.at(last.map_or(segment.rest(), |batch| segment.place(&batch.bytes))),
                &[],
            );
        } else {
            faults_of(segment).for_each(|fault| found.add(fault, &unneeded(segment)));
        }
    }
    if dir.has_forgotten_others() {
        let message = "cluster.yaml lists other nodes, but the entries that added them to the \
            cluster are missing.\nThis node would become the leader of a single-node cluster";
        found.add(at_file(Code::MISSING_FILES, &dir.path, message), &[]);
    }
    if dir.has_lost_only_log() {
        let message = "all segments and snapshots are missing, and cluster.yaml lists no other \
            node.\nIf that list is out of date, start the other nodes first: their leader sends \
            the data to this node again";
        found.add(at_file(Code::MISSING_FILES, &dir.path, message), &[]);
    }
    if let Some(why) = layout.lost_before_open {
        let message =
            format!("the closed segments from index {} on are missing: {why}", layout.open_from);
        found.add(at_file(Code::MISSING_FILES, &dir.path, message), &[]);
    }
    let first = layout.spots.first().filter(|spot| spot.first > 1 && dir.snapshot().is_none());
    if let Some(Spot { first, segment, .. }) = first {
        let message =
            format!("the log begins at {first}, and no intact snapshot covers the earlier entries");
        found.add(at_file(Code::GAP_AFTER_SNAPSHOT, &segment.path, message), &[]);
    }
}

/// What is wrong with a segment outside its batches.
fn faults_of(segment: &Segment) -> impl Iterator<Item = Finding> {
    let version = segment.has_wrong_version.then(|| {
        let fault = Finding::expecting(
            Code::DAMAGE,
            "the beginning of the segment is damaged",
            "version 1",
            None,
        );
        fault.at(segment.place(&(0..VERSION.len())))
    });
    let (entries, named) = (segment.entries(), segment.range().map(IndexRange::count));
    let end = match (segment.end, named) {
        (End::Cut, _) => Some("the file ends inside a batch".to_owned()),
        (End::Garbage(0), _) => Some("the header of a batch is damaged".to_owned()),
        (End::Garbage(behind), _) => Some(format!(
            "the header of a batch is damaged.\n{behind} intact entries follow, but their indexes are not known"
        )),
        (_, Some(named)) if named != entries => {
            Some(format!("the segment has {entries} entries, but its file name indicates {named}"))
        }
        (End::Zeros, Some(_)) => Some("zeros follow the last batch of a closed segment".to_owned()),
        _ => None,
    };
    version
        .into_iter()
        .chain(end.map(|found| Finding::note(Code::DAMAGE, found).at(segment.rest())))
}

/// Such a file is the application's, so no remedy moves it.
fn check_other_names(dir: &Directory, found: &mut Found) {
    for path in &dir.others {
        if path.file_name().and_then(|name| name.to_str()).is_some_and(passes_for_segment) {
            let message =
                "dqlite takes this name for that of a segment, and may not start; rename it";
            found
                .add(at_file(Code::STRAY_FILES, path, message).as_severity(Severity::Warning), &[]);
        }
    }
}

fn check_aside(dir: &Directory, layout: &Layout, found: &mut Found) {
    for (_, segment) in dir.aside.iter().filter(|(_, it)| it.is_used() || it.range().is_some()) {
        let continues = layout.aside.iter().any(|spot| Arc::ptr_eq(&spot.segment, segment));
        let behind = if let End::Garbage(entries) = segment.end { entries } else { 0 };
        let (severity, what) = match continues {
            true => (Severity::Error, "These entries continue the log"),
            false => (
                Severity::Warning,
                "raftlog cannot confirm that these entries still continue the log, so they are \
                 not used",
            ),
        };
        let entries = segment.entries() + behind;
        let message = format!(
            "dqlite has renamed this segment with {entries} entries as corrupt, and never reads \
             it again.\n{what}"
        );
        let harm = "it would write other entries in their place";
        let precaution =
            continues.then_some(Precaution::StayStopped { server: "the server", harm });
        let fault = at_file(Code::STRAY_FILES, &segment.path, message).as_severity(severity);
        found.add(fault.with_precaution(precaution), &[]);
    }
}
