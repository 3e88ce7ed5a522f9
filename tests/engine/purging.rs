//! Tests writes to a FastLog while it purges old segments or creates its next segment in advance.

use std::path::PathBuf;

use raftlog::simulate::copy_file_tree;
use raftlog::vfs::sim::{Disk, ImageSampling};

use super::*;

/// A purge reads the state of all groups, and then writes it as a record that replaces all earlier
/// records. A batch that is accepted between reading and writing would be lost at the next start.
#[test]
fn entries_that_are_written_during_a_purge_are_kept() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let log = open_on(Arc::new(gated.clone()), &options());
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    for index in 1..=60 {
        log.write(append(group, &[entry(index, 1000)])).expect("written");
    }
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(50), term: Term(1) };
    batch.compact(group, through, AppliedAndSynced::through(LogIndex(50)));
    log.write(batch).expect("written");
    gated.block_syncs();
    let ticket = log.submit(append(group, &[entry(61, 10)])).expect("accepted");
    std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        let purge = scope.spawn(|| log.purge().expect("purged"));
        wait_until("the purge's first sync", || gated.waiting_syncs() == 1);
        scope.spawn(|| log.write(append(group, &[entry(62, 10)])).expect("written"));
        for name in ["a", "b"] {
            let log = &log;
            scope.spawn(move || log.create_group(&GroupId::named(name)).expect("created"));
        }
        // The log must not accept these batches while the purge is blocked. Wait up to 20 ms, so
        // that a faulty implementation has time to accept them anyway.
        for _ in 0..20 {
            if log.watermarks().accepted == ticket.op() {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
        gated.unblock();
        assert!(purge.join().expect("ended").segments > 1);
    });
    drop(log);
    let log = open_on(Arc::new(gated), &options());
    let bounds = log.state(group).and_then(|state| state.bounds);
    assert_eq!(bounds, IndexRange::new(LogIndex(51), LogIndex(62)));
    assert_eq!(log.groups().len(), 3, "each group has a number of its own");
}

/// A log prepares its next segment in advance, piece by piece. A writer that needs the segment
/// before it is ready waits only for the current piece.
#[test]
fn a_segment_can_be_used_while_it_is_being_created() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let options = Options { level: Some(Durability::Low), ..options() };
    let log = open_on(Arc::new(gated.clone()), &options);
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    for index in 1..=5 {
        log.write(append(group, &[entry(index, 1000)])).expect("written");
    }
    gated.block_syncs();
    std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        scope.spawn(|| log.step().expect("stepped"));
        wait_until("the sync of a piece", || gated.waiting_syncs() == 1);
        scope.spawn(|| {
            for index in 6..=20 {
                log.write(append(group, &[entry(index, 1000)])).expect("written");
            }
        });
        // The first segment has room for eight operations: creating the group, and seven entries.
        wait_until("a batch for the next segment", || log.watermarks().accepted.0 > 8);
        gated.unblock();
    });
    assert_eq!(log.entries(group, IndexRange::ALL).count(), 20);
}

/// Purges that remove nothing are common, because every group on a node may call `purge` after
/// taking a snapshot.
#[test]
fn a_purge_that_can_remove_nothing_does_not_wait_for_writers() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let log = open_on(Arc::new(gated.clone()), &options());
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    for index in 1..=20 {
        log.write(append(group, &[entry(index, 1000)])).expect("written");
    }
    gated.block_syncs();
    let (sender, receiver) = std::sync::mpsc::channel();
    let purged = std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        let ticket = log.submit(append(group, &[entry(21, 10)])).expect("accepted");
        scope.spawn(move || ticket.wait().expect("written"));
        wait_until("the writer's sync", || gated.waiting_syncs() == 1);
        scope.spawn(|| sender.send(log.purge().expect("purged")));
        let purged = receiver.recv_timeout(Duration::from_secs(60));
        gated.unblock();
        purged.expect("the purge has ended during the sync")
    });
    assert_eq!((purged.segments, purged.needed_by), (0, Some(group)));
}

#[test]
fn a_purge_waits_for_a_compaction_submitted_earlier() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let log = open_on(Arc::new(gated.clone()), &options());
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    for index in 1..=20 {
        log.write(append(group, &[entry(index, 1000)])).expect("written");
    }
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(20), term: Term(1) };
    batch.compact(group, through, AppliedAndSynced::through(LogIndex(20)));
    let ticket = log.submit(batch).expect("accepted");
    gated.block_syncs();
    std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        scope.spawn(|| ticket.wait().expect("compacted"));
        wait_until("the compaction's sync", || gated.waiting_syncs() == 1);
        let purge = scope.spawn(|| log.purge().expect("purged"));
        // Allow time for a faulty purge to finish without waiting.
        std::thread::sleep(Duration::from_millis(20));
        gated.unblock();
        assert_eq!(purge.join().expect("ended").segments, 2);
    });
}

#[test]
fn writers_go_on_while_a_purge_reads_entries_and_removes_files() {
    let gated = GatedFs::new(SimFs::new(Profile::StrictPosix));
    let log = open_on(Arc::new(gated.clone()), &options());
    let [quiet, busy] =
        ["quiet", "busy"].map(|it| log.create_group(&GroupId::named(it)).expect("made"));
    log.write(append(quiet, &[entry(1, 10)])).expect("written");
    (1..=60).for_each(|index| log.write(append(busy, &[entry(index, 1000)])).expect("written"));
    let (mut batch, through) = (Batch::new(), LogId { index: LogIndex(60), term: Term(1) });
    batch.compact(busy, through, AppliedAndSynced::through(through.index));
    log.write(batch).expect("written");
    gated.block_reads();
    gated.block_removals();
    std::thread::scope(|scope| {
        let _unblocks = gated.unblock_on_drop();
        let purge = scope.spawn(|| log.purge().expect("purged"));
        let write = |index| {
            let writer = scope.spawn({
                let log = &log;
                move || log.write(append(busy, &[entry(index, 10)])).expect("written")
            });
            wait_until("a write beside the purge", || writer.is_finished());
        };
        wait_until("the purge's read", || gated.waiting_reads() == 1);
        write(61);
        gated.unblock_reads();
        wait_until("a removal", || gated.waiting_removals() == 1);
        write(62);
        gated.unblock();
        assert!(purge.join().expect("ended").segments > 5);
    });
}

/// The name and size of each file.
fn files_on(disk: &Disk) -> Vec<(PathBuf, usize)> {
    let files = copy_file_tree(disk, Path::new("/")).expect("the root").into_iter();
    files.filter_map(|(path, bytes)| Some((path, bytes?.len()))).collect()
}

#[track_caller]
fn assert_files_are_durable(fs: &SimFs) {
    let sampling = ImageSampling { exhaustive_max: 64, samples: 16, ..ImageSampling::default() };
    for image in fs.disk().images(sampling).distinct() {
        assert_eq!(files_on(&image.disk), files_on(&fs.disk()));
    }
}

/// A writer takes a prepared or recycled file as it is, without a sync of the directory.
#[test]
fn a_power_cut_undoes_neither_a_prepared_segment_nor_a_purge() {
    let fs = SimFs::new(Profile::StrictPosix);
    let log = open_on(Arc::new(fs.clone()), &options());
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    for index in 1..=5 {
        log.write(append(group, &[entry(index, 1000)])).expect("written");
    }
    let files_before = files_on(&fs.disk()).len();
    // Each step prepares one piece.
    for _ in 0..9 {
        log.step().expect("stepped");
    }
    assert_eq!(files_on(&fs.disk()).len(), files_before + 1);
    assert_files_are_durable(&fs);

    for index in 6..=60 {
        log.write(append(group, &[entry(index, 1000)])).expect("written");
    }
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(50), term: Term(1) };
    batch.compact(group, through, AppliedAndSynced::through(LogIndex(50)));
    log.write(batch).expect("written");
    assert!(log.purge().expect("purged").segments > 1);
    assert_files_are_durable(&fs);
}
