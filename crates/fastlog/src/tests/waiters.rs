//! Tests of who causes a flush. A thread, a callback and a future do. A commit index that nobody
//! waits for does not: it rides on the next flush.

use std::sync::mpsc::{Receiver, channel};

use super::modes::{after_power_cut, count_syncs, log_with_clock, vote_batch};
use super::*;
use crate::files::syncs::IDLE_AFTER;
use crate::policy::BATCH_INTERVAL;

/// Without spares, whose creation would add writes and syncs.
fn mode(level: Durability, strategy: Strategy, flush: Flush) -> Options {
    Options { spares: false, ..modes::mode(level, strategy, flush) }
}

fn all_modes() -> impl Iterator<Item = Options> {
    let pairs = Durability::ALL.into_iter().flat_map(|level| Strategy::ALL.map(|s| (level, s)));
    pairs
        .flat_map(|(level, s)| [Flush::Immediate, Flush::BATCH].map(|flush| mode(level, s, flush)))
        .map(|options| Options { follow_load: true, ..options })
}

/// A log whose group has a durable vote in term 1 and the commit index 0.
fn voted(options: &Options) -> (SimFs, SimClock, FastLog, GroupNo) {
    let (fs, clock, log, group) = log_with_clock(options);
    log.write(vote_batch(group, 1, 0)).expect("written");
    log.sync().expect("synced");
    fs.start_trace();
    (fs, clock, log, group)
}

fn commit(log: &FastLog, group: GroupNo, index: u64) -> Ticket {
    log.submit(vote_batch(group, 1, index)).expect("accepted")
}

fn commit_of(log: &FastLog, group: GroupNo) -> u64 {
    log.state(group).expect("known").hard.commit.expect("set").0
}

/// Receives whether the ticket's batch has reached `mark`.
fn callback(ticket: &Ticket, mark: Ack) -> Receiver<bool> {
    let (sender, receiver) = channel();
    ticket.when(mark, move |result| sender.send(result.is_ok()).expect("sent"));
    receiver
}

fn append_durably(log: &FastLog, group: GroupNo, index: u64) {
    let ticket = log.submit(append_batch(group, &[entry(index, 1, 10)])).expect("accepted");
    let durable = callback(&ticket, Ack::Durable);
    finish_due_work(log);
    assert_eq!(durable.try_recv(), Ok(true));
}

#[test]
fn an_append_and_its_commit_index_cost_one_sync() {
    // At level -1, each requested sync also writes a sync point.
    for options in all_modes().filter(|options| options.level != Some(Durability::Low)) {
        let (fs, clock, log, group) = voted(&options);
        for index in 1..=30 {
            append_durably(&log, group, index);
            drop(commit(&log, group, index));
            clock.advance(IDLE_AFTER / 2);
            finish_due_work(&log);
            assert_eq!(count_syncs(&fs), 1, "{options:?}");
        }
    }
}

#[test]
fn a_commit_index_that_nobody_waits_for_is_written_once_the_log_is_idle() {
    for options in all_modes() {
        let (fs, clock, log, group) = voted(&options);
        let calls = fs.calls();
        drop(commit(&log, group, 1));
        let kept = log.try_submit(vote_batch(group, 1, 2)).expect("valid").expect("room");
        assert_eq!(log.step().expect("stepped"), Some(log.now() + IDLE_AFTER), "{options:?}");
        assert_eq!(fs.calls(), calls, "{options:?}");
        clock.advance(IDLE_AFTER);
        log.step().expect("stepped");
        let promise = log.promise();
        let reached = if promise.is_memory_first() { Ack::Written } else { promise.flush_to };
        assert_eq!(log.watermarks().at(reached), kept.op(), "{options:?}");
        assert_eq!(commit_of(&log, group), 2);
    }
}

#[test]
fn a_commit_index_rides_at_level_minus_1_although_its_vote_is_not_durable() {
    let options = mode(Durability::Low, Strategy::DiskFirst, Flush::Immediate);
    let (fs, _, log, group) = log_with_clock(&options);
    log.write(vote_batch(group, 1, 0)).expect("written");
    let calls = fs.calls();
    drop(commit(&log, group, 1));
    finish_due_work(&log);
    assert_eq!(fs.calls(), calls);
}

#[test]
fn a_new_term_and_a_commit_index_with_entries_do_not_ride() {
    let (_, _, log, group) = voted(&mode(Durability::High, Strategy::MemFirst, Flush::Immediate));
    let mut with_entries = vote_batch(group, 1, 1);
    with_entries.append(group, &[entry(1, 1, 1)]).expect("fits");
    for batch in [with_entries, vote_batch(group, 2, 1)] {
        let op = log.submit(batch).expect("accepted").op();
        finish_due_work(&log);
        assert_eq!(log.watermarks().durable, op);
    }
}

#[test]
fn sync_purge_close_and_drop_write_a_riding_commit_index() {
    let ends: [fn(FastLog) -> Option<FastLog>; 4] = [
        |log| log.sync().map(|_| Some(log)).expect("synced"),
        |log| log.purge().map(|_| Some(log)).expect("purged"),
        |log| log.close().map(|()| None).expect("closed"),
        |_| None,
    ];
    for (end, strategy) in ends.into_iter().flat_map(|end| Strategy::ALL.map(|s| (end, s))) {
        let (fs, _, log, group) = voted(&mode(Durability::High, strategy, Flush::Immediate));
        drop(commit(&log, group, 7));
        let _still_open = end(log);
        assert_eq!(commit_of(&after_power_cut(&fs), group), 7, "{strategy:?}");
    }
}

#[test]
fn every_way_to_wait_makes_a_commit_index_an_ordinary_batch() {
    let ways: [fn(&FastLog, GroupNo); 10] = [
        |log, group| log.write(vote_batch(group, 1, 1)).expect("written"),
        |log, group| commit(log, group, 1).wait().expect("acknowledged"),
        |log, group| drop(commit(log, group, 1).outcome()),
        |log, group| commit(log, group, 1).wait_for(Ack::Accepted).expect("accepted"),
        |log, group| commit(log, group, 1).wait_for(Ack::Durable).expect("durable"),
        |log, group| drop(commit(log, group, 1).wait_until(Ack::Written, log.now())),
        |log, group| commit(log, group, 1).when(Ack::Durable, drop),
        |log, group| drop(commit(log, group, 1).reaching(Ack::Written)),
        |log, group| log.when(commit(log, group, 1).op(), Ack::Durable, drop),
        |log, group| {
            log.when(OpNo(log.watermarks().accepted.0 + 1), Ack::Durable, drop);
            drop(commit(log, group, 1));
        },
    ];
    for (number, wait) in ways.into_iter().enumerate() {
        for strategy in Strategy::ALL {
            let (_, _, log, group) = voted(&mode(Durability::High, strategy, Flush::Immediate));
            let before = log.now();
            wait(&log, group);
            finish_due_work(&log);
            let marks = log.watermarks();
            // With memory first, these ways ask for the write alone, and get no sync.
            let skips_sync = strategy == Strategy::MemFirst && matches!(number, 5 | 7);
            let reached = if skips_sync { marks.written } else { marks.durable };
            assert_eq!((reached, log.now()), (marks.accepted, before), "way {number}");
        }
    }
}

#[test]
fn riders_leave_the_queue_to_entries_and_cannot_fill_the_memory() {
    let high = mode(Durability::High, Strategy::MemFirst, Flush::Immediate);
    let (fs, _, log, group) = voted(&Options { queue_entries: 2, queue_bytes: 4096, ..high });
    (1..=10).for_each(|index| drop(commit(&log, group, index)));
    let entries = append_batch(group, &[entry(1, 1, 1), entry(2, 1, 1)]);
    assert!(log.try_submit(entries).expect("valid").is_ok());
    assert_eq!(count_syncs(&fs), 0);
    for index in 11..=1000 {
        drop(commit(&log, group, index));
        assert!(log.counters().queued_bytes <= 4096);
    }
    // The background work makes room before anybody has to wait for it.
    for index in 1001..=2000 {
        finish_due_work(&log);
        assert!(log.try_submit(vote_batch(group, 1, index)).expect("valid").is_ok());
    }
}

#[test]
fn a_rider_is_not_one_of_the_writers_that_a_flush_waits_for() {
    let (_, _, log, group) = voted(&mode(Durability::High, Strategy::DiskFirst, Flush::Immediate));
    let (now, took) = (log.now(), Duration::from_millis(1));
    log.core.state().waiters.group_commit.record_flush(2, now, took);
    drop(commit(&log, group, 1));
    let _first = log.submit(append_batch(group, &[entry(1, 1, 1)])).expect("accepted");
    assert_eq!(log.core.state().group_commit_deadline(), Some(now + took));
    let _second = log.submit(append_batch(group, &[entry(2, 1, 1)])).expect("accepted");
    assert_eq!(log.core.state().group_commit_deadline(), None);
}

#[test]
fn a_power_cut_takes_only_the_commit_index_that_still_rides() {
    for options in all_modes() {
        let (fs, _, log, group) = voted(&options);
        for index in 1..=3 {
            append_durably(&log, group, index);
            drop(commit(&log, group, index));
            finish_due_work(&log);
            for image in fs.disk().images(ImageSampling::default()).distinct() {
                let found = sim_log(&SimFs::on(image.disk), &super::options()).expect("opens");
                let state = found.state(group).expect("known");
                assert_eq!(state.bounds, IndexRange::new(LogIndex(1), LogIndex(index)));
                assert_eq!(state.hard.vote, log.state(group).expect("known").hard.vote);
                assert_eq!(commit_of(&found, group), index - 1, "{options:?}");
            }
        }
    }
}

#[test]
fn with_follow_load_no_waiter_waits_for_the_batch_interval() {
    for follow_load in [true, false] {
        let batch = mode(Durability::High, Strategy::MemFirst, Flush::BATCH);
        let (_, clock, log, group) = voted(&Options { follow_load, ..batch });
        let submit = |index| log.submit(append_batch(group, &[entry(index, 1, 1)])).expect("room");
        let ticket = submit(1);
        callback(&ticket, Ack::Accepted).try_recv().expect("called at once");
        finish_due_work(&log);
        assert!(log.watermarks().written < ticket.op(), "nobody waits for the flush");
        let durable = callback(&ticket, Ack::Durable);
        finish_due_work(&log);
        assert_eq!(durable.try_recv().is_ok(), follow_load);
        let begun = clock.monotonic();
        submit(2).wait_for(Ack::Durable).expect("durable");
        let waited = if follow_load { Duration::ZERO } else { BATCH_INTERVAL };
        assert_eq!(clock.monotonic() - begun, waited);
    }
}

#[test]
fn callbacks_of_many_groups_share_one_sync_and_run_in_log_order() {
    let options = mode(Durability::High, Strategy::MemFirst, Flush::Immediate);
    let (fs, _, log, _) = log_with_clock(&options);
    let create = |n: u32| log.create_group(&GroupId::named(&n.to_string())).expect("created");
    let groups: Vec<GroupNo> = (0..64).map(create).collect();
    log.sync().expect("synced");
    let submit = |group| log.submit(append_batch(group, &[entry(1, 1, 1)])).expect("accepted");
    let tickets: Vec<Ticket> = groups.into_iter().map(submit).collect();
    let (sender, receiver) = channel();
    log.when(OpNo(u64::MAX), Ack::Durable, drop);
    for ticket in tickets.iter().rev() {
        let (sender, op) = (sender.clone(), ticket.op());
        ticket
            .when(Ack::Durable, move |result| sender.send(result.map(|()| op).ok()).expect("sent"));
    }
    fs.start_trace();
    finish_due_work(&log);
    assert_eq!(count_syncs(&fs), 1);
    assert!(receiver.try_iter().eq(tickets.iter().map(|ticket| Some(ticket.op()))));
}

#[test]
fn a_callback_gets_its_error_while_an_earlier_callback_still_waits() {
    let (fs, _, log, group) = voted(&mode(Durability::Low, Strategy::DiskFirst, Flush::Immediate));
    let submit = |index| log.submit(append_batch(group, &[entry(index, 1, 1)])).expect("accepted");
    let first = submit(1);
    first.wait().expect("written");
    let second = submit(2);
    let (waiting, failing) = (callback(&first, Ack::Durable), callback(&second, Ack::Durable));
    let full = Fault::WriteFails { refusal: DiskRefusal::Enospc, written_bytes: 0 };
    fs.set_faults(FaultPlan::new().at(fs.calls(), full));
    assert!(matches!(second.wait(), Err(Error::Io(_))));
    assert_eq!(failing.try_recv(), Ok(false));
    assert_eq!(callback(&second, Ack::Durable).try_recv(), Ok(false));
    assert!(waiting.try_recv().is_err());
    finish_due_work(&log);
    assert_eq!(waiting.try_recv(), Ok(true));
}
