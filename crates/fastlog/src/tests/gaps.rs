//! Tests of logs from whose middle a purge has removed segments: format 3.

use std::ops::ControlFlow;
use std::path::PathBuf;

use super::ageing::{churn, contents};
use super::*;
use crate::{ArchiveDir, Followed};
use raftlog_model::{Place, Severity, StableValue};
use raftlog_vfs::sim::{Dice, Seed};

const DIR: &str = "/log";

/// Appends an entry that is too large to be worth a copy, and then several segments of garbage.
fn pin_a_segment(log: &FastLog, group: GroupNo, index: u64) {
    log.write(append_batch(group, &[entry(index, 1, 4000)])).expect("written");
    churn(log, 30);
}

/// A closed log in which three segments stay for one entry each, with gaps after them.
fn with_gaps() -> SimFs {
    let (fs, log, quiet) = fresh(&options());
    (1..=3).for_each(|index| pin_a_segment(&log, quiet, index));
    log.purge().expect("purged");
    assert_eq!((log.counters().segments, log.counters().copied_bytes), (4, 0));
    log.close().expect("closed");
    fs
}

fn view(fs: &SimFs) -> LogView {
    let watch = &mut |_, _| ControlFlow::Continue(());
    LogView::open_with_archive(Arc::new(fs.clone()), Path::new(DIR), true, watch).expect("opens")
}

fn segments_in(fs: &SimFs, dir: &Path) -> Vec<PathBuf> {
    let mut paths = fs.list(dir).expect("listed");
    paths.retain(|path| path.extension().is_some_and(|it| it == "seg"));
    paths.sort();
    paths
}

fn errors(fs: &SimFs) -> Vec<(Code, Option<PathBuf>)> {
    let view = view(fs);
    let errors = view.faults().iter().filter(|fault| fault.severity == Severity::Error);
    errors.map(|it| (it.code, it.place.as_ref().map(|place| place.file.to_path_buf()))).collect()
}

fn places_of(fs: &SimFs, kind: &str) -> Vec<Place> {
    let mut places = Vec::new();
    let listed = view(fs).records(&mut |record| {
        places.extend((record.kind == kind).then_some(record.place));
        ControlFlow::Continue(())
    });
    listed.expect("listed");
    places
}

fn refusal(fs: &SimFs) -> Code {
    match sim_log(fs, &options()) {
        Err(Error::Fault(fault)) => fault.code,
        other => panic!("{:?}", other.map(drop)),
    }
}

#[test]
fn a_log_has_format_3_only_while_it_needs_a_gap() {
    let (fs, log, _) = ageing::with_quiet_group(&options());
    log.purge().expect("purged");
    assert_eq!(view(&fs).format(), 2);

    let fs = with_gaps();
    assert_eq!((view(&fs).format(), view(&fs).faults()), (3, &[][..]));
    let log = sim_log(&fs, &options()).expect("opens");
    log.write(compacted(GroupNo(1), 3, 1)).expect("compacted");
    churn(&log, 30);
    log.purge().expect("purged");
    assert_eq!(view(&fs).format(), 1);
}

#[test]
fn a_missing_segment_is_told_from_a_removed_one() {
    let sound = with_gaps();
    for path in segments_in(&sound, Path::new(DIR)) {
        let fs = SimFs::on(sound.disk());
        fs.remove(&path).expect("removed");
        assert_eq!(refusal(&fs), Code::MISSING_FILES, "{path:?}");
        assert_eq!(errors(&fs), [(Code::MISSING_FILES, Some(path))]);
    }
}

#[test]
fn frames_that_are_missing_before_a_gap_are_damage() {
    let sound = with_gaps();
    for path in &segments_in(&sound, Path::new(DIR))[..3] {
        let fs = SimFs::on(sound.disk());
        let last = places_of(&fs, "entries").into_iter().rfind(|place| *place.file == **path);
        let last_frame = last.expect("entries").offset_bytes - FRAME_HEADER_BYTES as u64;
        fs.open(path, OpenMode::ReadWrite).expect("opens").set_size(last_frame).expect("cut");
        assert_eq!(refusal(&fs), Code::DAMAGE, "{path:?}");
        assert_eq!(errors(&fs), [(Code::DAMAGE, Some(path.clone()))]);
    }
}

#[test]
fn without_its_anchor_a_log_still_tells_its_gaps_from_a_missing_segment() {
    let fs = with_gaps();
    let anchor = PathBuf::from("/log/anchor.fastlog");
    fs.remove(&anchor).expect("removed");
    assert_eq!(errors(&fs), [(Code::MISSING_FILES, Some(anchor))]);
    assert!(view(&fs).has_exact_state());
    let second = segments_in(&fs, Path::new(DIR)).remove(1);
    fs.remove(&second).expect("removed");
    assert_eq!(errors(&fs)[1..], [(Code::MISSING_FILES, Some(second))]);
}

#[test]
fn a_damaged_list_of_gaps_costs_no_entry_and_is_reported() {
    let fs = with_gaps();
    let list = places_of(&fs, "gaps").pop().expect("a list");
    let file = fs.open(&list.file, OpenMode::ReadWrite).expect("opens");
    file.write_at(list.offset_bytes + 7, b"rot").expect("written");
    assert_eq!(refusal(&fs), Code::DAMAGE);
    assert_eq!(errors(&fs), [(Code::DAMAGE, Some(list.file.to_path_buf()))]);
    let view = view(&fs);
    assert!(view.faults().iter().any(|fault| fault.severity == Severity::Warning));
    assert_eq!(view.entries(&GroupId::Unnamed, IndexRange::ALL).flatten().count(), 3);
}

#[test]
fn what_a_removed_segment_has_undone_stays_undone() {
    // Large keys make a base in parts.
    for key_bytes in [10, 2500] {
        let (fs, log, quiet) = fresh(&options());
        let gone = log.create_group(&GroupId::named("again")).expect("created");
        let mut batch = append_batch(quiet, &[entry(1, 1, 2500), entry(2, 1, 10), entry(3, 1, 10)]);
        batch.set_stable(quiet, b"gone", &StableValue::bytes(b"old")).expect("fits");
        batch
            .hard_state(quiet, &HardState { term: Some(Term(1)), ..HardState::default() })
            .expect("fits");
        batch.append(gone, &[entry(1, 1, 10)]).expect("fits");
        log.write(batch).expect("written");
        churn(&log, 15);
        let mut batch = append_batch(quiet, &[entry(2, 2, 20)]);
        batch.remove_stable(quiet, b"gone").expect("fits");
        batch.hard_state(quiet, &HardState::default()).expect("fits");
        batch.remove_group(gone);
        for key in [b"a", b"b"] {
            batch.set_stable(quiet, key, &StableValue::bytes(&vec![7; key_bytes])).expect("fits");
        }
        log.write(batch).expect("written");
        log.create_group(&GroupId::named("again")).expect("created");
        churn(&log, 60);
        log.purge().expect("purged");
        let expected = (contents(&log), log.groups(), log.state(quiet));
        drop(log);
        assert_eq!(view(&fs).format(), 3);
        let log = sim_log(&fs, &options()).expect("opens");
        assert_eq!((contents(&log), log.groups(), log.state(quiet)), expected);
    }
}

fn set_key(log: &FastLog, group: GroupNo, bytes: usize) {
    let mut batch = Batch::new();
    batch.set_stable(group, b"key", &StableValue::bytes(&vec![7; bytes])).expect("fits");
    log.write(batch).expect("written");
}

/// The first parts of one base may lie before a gap, and the last parts of another base after it.
#[test]
fn the_parts_of_two_bases_are_not_taken_for_one() {
    for seed in 0..30 {
        let (mut dice, (fs, log, quiet)) = (Dice::new(Seed(seed)), fresh(&options()));
        let create = |it: u8| log.create_group(&GroupId::named(&it.to_string())).expect("created");
        let groups: Vec<GroupNo> = (0..6).map(create).collect();
        groups
            .iter()
            .for_each(|it| log.write(append_batch(*it, &[entry(1, 1, 600)])).expect("written"));
        groups.iter().for_each(|group| set_key(&log, *group, 1500));
        let mut indexes = 1..;
        let mut maybe_pin = |dice: &mut Dice| {
            for index in indexes.by_ref().take(dice.index(2)) {
                log.write(append_batch(quiet, &[entry(index, 1, 2500)])).expect("written");
            }
        };
        for round in 0..30 {
            churn(&log, 20 + dice.below(30));
            set_key(&log, groups[dice.index(6)], 700 + dice.index(1400));
            maybe_pin(&mut dice);
            log.purge().expect("purged");
            maybe_pin(&mut dice);
            assert_eq!(errors(&fs), [], "seed {seed}, round {round}");
        }
    }
}

#[test]
fn a_damaged_part_of_a_base_does_not_cost_the_keys_that_earlier_records_have() {
    let (fs, log, quiet) = fresh(&options());
    let mut batch = Batch::new();
    for key in [b"a", b"b", b"c"] {
        batch.set_stable(quiet, key, &StableValue::bytes(&[7; 1800])).expect("fits");
    }
    batch.append(quiet, &[entry(1, 1, 2000)]).expect("fits");
    batch.set_stable(quiet, b"d", &StableValue::bytes(b"last")).expect("fits");
    log.write(batch).expect("written");
    churn(&log, 60);
    log.purge().expect("purged");
    log.close().expect("closed");
    let part = places_of(&fs, "base part").remove(1);
    fs.open(&part.file, OpenMode::ReadWrite)
        .expect("opens")
        .write_at(part.offset_bytes, b"rot")
        .expect("written");
    assert_eq!(view(&fs).state(&GroupId::Unnamed).expect("a group").stable.len(), 4);
}

#[test]
fn either_slot_of_the_anchor_knows_the_gaps() {
    let (fs, log, quiet) = fresh(&options());
    pin_a_segment(&log, quiet, 1);
    log.purge().expect("purged");
    for slot in [0, 4096] {
        let fs = SimFs::on(fs.disk());
        let anchor = fs.open(Path::new("/log/anchor.fastlog"), OpenMode::ReadWrite).expect("opens");
        anchor.write_at(slot + 300, b"rot").expect("written");
        sim_log(&fs, &options()).expect("opens");
    }
}

#[test]
fn a_new_gap_does_not_look_like_damage_to_a_live_view() {
    let (fs, log, quiet) = fresh(&options());
    pin_a_segment(&log, quiet, 1);
    let mut purged = 0;
    let watch = &mut |_: u64, _: u64| {
        purged += log.purge().expect("purged").segments;
        ControlFlow::Continue(())
    };
    let view = LogView::open_live(Arc::new(fs), Path::new(DIR), watch).expect("opens");
    assert_eq!((view.faults(), view.counts().segments, purged > 0), (&[][..], 2, true));
}

#[test]
fn a_follower_notices_that_the_next_segment_was_purged() {
    let (fs, log, quiet) = fresh(&options());
    let mut follower = view(&fs).follower().expect("a segment");
    pin_a_segment(&log, quiet, 1);
    log.purge().expect("purged");
    let followed = follower.look(&mut |_, _| ControlFlow::Continue(()));
    assert_eq!(followed.expect("reads"), Followed::Lost);
}

#[test]
fn an_archive_fills_the_gaps_and_shows_what_follows_its_newest_hole() {
    let fs = SimFs::new(Profile::StrictPosix);
    fs.create_dir(Path::new("/archive")).expect("created");
    let archive = Arc::new(ArchiveDir::on(Arc::new(fs.clone()), "/archive"));
    let (vfs, clock) = (Arc::new(fs.clone()), Arc::new(SimClock::new()));
    let log = options().with_archive(archive).create(vfs, clock, Path::new(DIR)).expect("created");
    let quiet = log.create_group(&GroupId::Unnamed).expect("created");
    for index in 1..=4 {
        pin_a_segment(&log, quiet, index);
        log.purge().expect("purged");
    }
    log.close().expect("closed");
    let history = |fs: &SimFs| {
        let view = view(fs);
        assert_eq!(view.entries(&GroupId::Unnamed, IndexRange::ALL).flatten().count(), 4);
        let busy = view.entries(&GroupId::named("busy"), IndexRange::ALL);
        let indexes: Vec<u64> = busy.map(|it| it.expect("reads").entry.index.0).collect();
        assert!(indexes.iter().copied().eq(121 - indexes.len() as u64..=120));
        (indexes.len(), view.faults().iter().map(|it| it.severity).collect::<Vec<_>>())
    };
    assert_eq!(history(&fs), (120, vec![]));
    let copies = segments_in(&fs, &fs.list(Path::new("/archive")).expect("listed")[0]);
    // The archive alone lacks the first segment, and has no valid base.
    let alone = LogView::open(Arc::new(fs.clone()), copies[0].parent().expect("a directory"));
    assert_eq!(alone.expect("opens").groups(), view(&fs).groups());
    fs.remove(&copies[1]).expect("removed");
    assert_eq!(history(&fs), (102, vec![Severity::Warning, Severity::Info]));
    // An operator who prunes the archive removes its oldest files.
    fs.remove(&copies[0]).expect("removed");
    assert_eq!(history(&fs), (102, vec![Severity::Info]));
}
