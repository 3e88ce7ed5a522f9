//! What the library does with a directory when its server starts. The drills compare this
//! with the real one.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::formats::dqlite::directory::Directory;
use crate::formats::dqlite::segment::Segment;
use crate::formats::dqlite::snapshot::State;

pub enum Start {
    /// It stops at this file, for this reason.
    Refuses(PathBuf, &'static str),
    Starts(Loaded),
}

pub struct Loaded {
    /// The last index that it has.
    pub last: u64,
    /// The index that it gives the first entry in an open segment, if it takes one.
    pub open_from: Option<u64>,
    /// The first index that it gives an entry although it has dropped those before it.
    pub shifted_from: Option<u64>,
}

fn refuses(file: &Path, why: &'static str) -> Start {
    Start::Refuses(file.to_owned(), why)
}

impl Start {
    pub fn of(dir: &Directory) -> Start {
        if let Some(file) = dir.bad_metadata.first() {
            return refuses(file, "it cannot read its term and vote");
        }
        let snapshot = dir.snapshots.iter().find(|it| !matches!(it.state, State::Incomplete));
        if let Some(State::Damaged(file, _)) = snapshot.map(|snapshot| &snapshot.state) {
            return refuses(
                file,
                "it loads only its newest snapshot, which is damaged, and some releases hang \
                 while loading it",
            );
        }
        let covered = snapshot.map(|snapshot| snapshot.name.index);
        let may_put_aside = true;
        load(dir, (&dir.closed, &dir.open), covered, may_put_aside)
    }
}

fn load(
    dir: &Directory,
    (closed, open): (&[Arc<Segment>], &[Arc<Segment>]),
    covered: Option<u64>,
    may_put_aside: bool,
) -> Start {
    let bounds = |it: &Arc<Segment>| it.range().map_or((0, 0), |it| (it.first().0, it.last().0));
    let (mut run, mut next) = (closed, 1);
    if let Some(covered) = covered {
        if open.is_empty() && closed.last().is_some_and(|last| bounds(last).1 < covered) {
            return Start::Starts(Loaded { last: covered, open_from: None, shifted_from: None });
        }
        // It ignores what lies before the last gap.
        run =
            closed.chunk_by(|a, b| bounds(a).1 + 1 == bounds(b).0).next_back().unwrap_or_default();
        next = run.first().map_or(covered.saturating_add(1), |first| bounds(first).0);
        if let Some(first) = run.first().filter(|_| next - 1 > covered) {
            return refuses(
                &first.path,
                "this segment continues neither the previous segment nor the snapshot",
            );
        }
    }
    for (at, segment) in run.iter().enumerate() {
        let (first, last) = bounds(segment);
        if first != next {
            return refuses(
                &segment.path,
                "there is no snapshot, and this segment does not continue the log",
            );
        }
        if segment.is_only_cut() {
            return refuses(&segment.path, "it cannot read a segment that ends inside a batch");
        }
        if !segment.is_sound() {
            return match closed.split_last().filter(|_| may_put_aside && at + 1 == run.len()) {
                Some((_, earlier)) => load(dir, (earlier, &[]), covered, false),
                None => refuses(
                    &segment.path,
                    "it checks every segment, including those that it does not need",
                ),
            };
        }
        next = last + 1;
    }
    let (mut open_from, mut shifted_from, mut has_dropped) = (None, None, false);
    for segment in open.iter().take_while(|segment| !segment.has_wrong_version) {
        if segment.is_only_cut() {
            return refuses(&segment.path, "it aborts at an open segment that ends inside a batch");
        }
        if segment.sound_entries() > 0 {
            open_from.get_or_insert(next);
            shifted_from = shifted_from.or(has_dropped.then_some(next));
        }
        next = next.saturating_add(segment.sound_entries());
        has_dropped |= !segment.is_sound();
    }
    match Some(next - 1) < covered {
        true => refuses(&dir.path, "its log ends before its snapshot"),
        false => Start::Starts(Loaded { last: next - 1, open_from, shifted_from }),
    }
}
