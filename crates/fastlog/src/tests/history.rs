//! Compares what a log and its archive show with a model, after restores and after deleted files.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::PathBuf;

use super::*;
use crate::{Archive, ArchiveDir, PurgedSegment};
use raftlog_model::Severity;
use raftlog_vfs::sim::{Dice, Seed};

/// Every entry of each group, with the segment that it was first written to.
type Model = BTreeMap<GroupId, Vec<(Entry, SegmentNo)>>;

fn disk_with_archive() -> SimFs {
    let fs = SimFs::new(Profile::StrictPosix);
    fs.create_dir(Path::new("/archive")).expect("created");
    fs
}

fn run(fs: &SimFs, dir: &str, model: &mut Model, dice: &mut Dice, batches: u64) {
    let (fs, clock) = (Arc::new(fs.clone()), Arc::new(SimClock::new()));
    let options = options().with_archive(Arc::new(ArchiveDir::on(fs.clone(), "/archive")));
    let log = options.open_or_create(fs, clock, Path::new(dir)).expect("opens");
    for step in 0..batches {
        // The bursts of the quiet groups keep their segments, so the log gets gaps.
        let name = if step % 100 < 12 { 2 + step / 100 % 3 } else { dice.below(2) };
        let id = GroupId::named(&name.to_string());
        let group = log.group_or_create(&id).expect("a group");
        let (batch, entries) = live_bytes::random_batch(&log, group, dice);
        log.write(batch).expect("written");
        let (known, segment) = (model.entry(id).or_default(), log.core.state().segments.active);
        known.truncate(full_disk::last_index(&log, group) as usize - entries.len());
        known.extend(entries.into_iter().map(|entry| (entry, segment)));
        log.purge().expect("purged");
    }
    log.close().expect("closed");
}

/// Checks that the view shows only true entries, and all that were written after the segment `deleted`,
/// apart from the one that marks the compaction.
fn check(fs: &SimFs, dir: &str, model: &Model, deleted: SegmentNo) -> LogView {
    let watch = &mut |_, _| ControlFlow::Continue(());
    let view = LogView::open_with_archive(Arc::new(fs.clone()), Path::new(dir), false, watch);
    let view = view.expect("opens");
    assert!(view.faults().iter().all(|it| it.severity == Severity::Info), "{:?}", view.faults());
    for (id, expected) in model {
        let hidden = view.state(id).expect("a group").compacted.map_or(0, |it| it.index.0 as usize);
        let shown = view.entries(id, IndexRange::ALL).map(|it| it.expect("reads").entry);
        assert!(shown.eq(expected[hidden..].iter().map(|it| it.0.clone())), "{id:?}, {deleted:?}");
        let lost = expected.iter().filter(|(_, segment)| *segment <= deleted).count();
        assert!(hidden <= lost + usize::from(lost > 0), "{id:?}, {deleted:?}: {hidden}, {lost}");
    }
    view
}

/// The archived files of all histories.
fn archived(fs: &SimFs) -> BTreeMap<SegmentNo, Vec<PathBuf>> {
    let (list, mut found) =
        (|dir: &Path| fs.list(dir).expect("listed"), BTreeMap::<_, Vec<_>>::new());
    for path in list(Path::new("/archive")).iter().flat_map(|dir| list(dir)) {
        if let Some(number) =
            path.file_name().and_then(|it| SegmentNo::from_file_name(it.to_str()?))
        {
            found.entry(number).or_default().push(path);
        }
    }
    found
}

fn copy_log(fs: &SimFs, from: &str, to: &str) {
    fs.create_dir(Path::new(to)).expect("created");
    for path in fs.list(Path::new(from)).expect("listed") {
        let file = fs.open(&path, OpenMode::Read).expect("opens");
        let mut bytes = vec![0; file.size().expect("known") as usize];
        read_exact_at(file.as_ref(), 0, &mut bytes).expect("read");
        let copy = Path::new(to).join(path.file_name().expect("a name"));
        fs.open(&copy, OpenMode::CreateNew).expect("created").write_at(0, &bytes).expect("written");
    }
}

#[test]
fn deleting_the_oldest_files_hides_no_later_history() {
    for seed in 0..4 {
        let (fs, mut model) = (disk_with_archive(), Model::new());
        run(&fs, "/log", &mut model, &mut Dice::new(Seed(seed)), 1000);
        assert_eq!(check(&fs, "/log", &model, SegmentNo(0)).faults(), []);
        let mut notes = 0;
        for (number, paths) in archived(&fs).into_iter().rev().skip(1).rev() {
            paths.iter().for_each(|path| fs.remove(path).expect("removed"));
            let view = check(&fs, "/log", &model, number);
            notes += view.faults().iter().filter(|it| it.code == Code::HOLE).count();
        }
        assert!(notes > 10, "{notes}");
    }
}

#[test]
fn restored_logs_and_their_original_each_keep_their_own_history() {
    for seed in 0..3 {
        let (fs, mut dice) = (disk_with_archive(), Dice::new(Seed(seed)));
        let mut logs = vec![("/log", Model::new())];
        run(&fs, "/log", &mut logs[0].1, &mut dice, 300);
        for restored in ["/second", "/third"] {
            let (source, model) = logs[dice.index(logs.len())].clone();
            copy_log(&fs, source, restored);
            logs.push((restored, model));
            for (dir, model) in &mut logs {
                let batches = 100 + dice.below(300);
                run(&fs, dir, model, &mut dice, batches);
            }
        }
        assert!(fs.list(Path::new("/archive")).expect("listed").len() > 1);
        for (dir, model) in &logs {
            assert_eq!(check(&fs, dir, model, SegmentNo(0)).faults(), []);
        }
    }
}

#[test]
fn damage_in_the_archive_of_a_restored_log_is_reported_with_its_file() {
    let (fs, mut model, mut dice) = (disk_with_archive(), Model::new(), Dice::new(Seed(0)));
    run(&fs, "/log", &mut model, &mut dice, 100);
    copy_log(&fs, "/log", "/second");
    run(&fs, "/log", &mut model.clone(), &mut dice, 300);
    run(&fs, "/second", &mut model, &mut dice, 300);
    let paths = archived(&fs).into_values().flatten();
    let own = Vec::from_iter(paths.filter(|path| path.to_string_lossy().contains("-2/")));
    assert!(own.len() > 1);
    let in_payload = FRAMES_OFFSET + FRAME_HEADER_BYTES as u64;
    for (path, offset) in own.iter().flat_map(|path| [(path, in_payload), (path, 20)]) {
        let (fs, mut byte) = (SimFs::on(fs.disk()), [0]);
        let file = fs.open(path, OpenMode::ReadWrite).expect("opens");
        file.read_at(offset, &mut byte).expect("read");
        file.write_at(offset, &[byte[0] ^ 1]).expect("written");
        let watch = &mut |_, _| ControlFlow::Continue(());
        let view = LogView::open_with_archive(Arc::new(fs), Path::new("/second"), false, watch);
        let view = view.expect("opens");
        let faults = format!("{:?}", view.faults());
        assert!(faults.contains(&*path.to_string_lossy()), "{path:?}, {offset}: {faults}");
        if offset == in_payload {
            let mut places = view.faults().iter().filter_map(|it| it.place.as_ref());
            assert!(places.any(|it| *it.file == **path), "{faults}");
        }
    }
}

fn keep_first_segment(fs: &SimFs) {
    let (path, uid) = (Path::new("/log/00000001.seg"), options().uid.expect("set"));
    let file = fs.open(path, OpenMode::Read).expect("opens");
    let segment = PurgedSegment { uid, number: SegmentNo(1), path, file: file.as_ref() };
    ArchiveDir::on(Arc::new(fs.clone()), "/archive").keep(&segment).expect("kept");
}

#[test]
fn the_copy_of_an_interrupted_purge_is_durable_after_the_next_one() {
    let fs = disk_with_archive();
    fs.sync_dir(Path::new("/")).expect("synced");
    run(&fs, "/log", &mut Model::new(), &mut Dice::new(Seed(0)), 1);
    for disk in purges::disks_during(&fs, || keep_first_segment(&fs)) {
        let fs = SimFs::on(disk);
        keep_first_segment(&fs);
        let sampling = ImageSampling { samples: 32, ..ImageSampling::default() };
        for image in fs.disk().images(sampling).distinct() {
            assert_eq!(archived(&SimFs::on(image.disk)).len(), 1, "{:?}", image.no);
        }
    }
}

#[test]
fn a_copy_with_more_frames_does_not_stand_for_a_segment() {
    let (fs, log, group) = fresh(&options());
    fs.create_dir(Path::new("/archive")).expect("created");
    let end = log.core.state().tail.end.place.offset;
    log.write(append_batch(group, &[entry(1, 1, 10)])).expect("written");
    log.close().expect("closed");
    keep_first_segment(&fs);
    let file = fs.open(Path::new("/log/00000001.seg"), OpenMode::ReadWrite).expect("opens");
    file.set_size(end).expect("shortened");
    keep_first_segment(&fs);
    assert_eq!(archived(&fs)[&SegmentNo(1)].len(), 2);
}
