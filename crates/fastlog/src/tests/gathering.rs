//! The batches of one pass share a sync, and never wait long for each other.

use super::modes::{count_syncs, log_with_clock};
use super::*;

const SYNC_TIME: Duration = Duration::from_micros(400);

struct Node {
    fs: SimFs,
    clock: SimClock,
    log: FastLog,
    groups: Vec<GroupNo>,
}

impl Node {
    /// A node whose previous pass had this many `batches`, and which then waited after `other_work`.
    fn after_pass(batches: usize, other_work: Duration) -> Node {
        let mode = modes::mode(Durability::High, Strategy::MemFirst, Flush::Immediate);
        let options = Options { spares: false, segment_bytes: Some(1 << 20), ..mode };
        let (fs, clock, log, _) = log_with_clock(&options);
        let create = |number: u32| log.create_group(&GroupId::named(&number.to_string()));
        let groups = (0..30).map(|number| create(number).expect("created")).collect();
        let node = Node { fs, clock, log, groups };
        let tickets = Vec::from_iter((0..batches).map(|group| node.submit(group)));
        node.clock.advance(other_work);
        for ticket in tickets {
            ticket.wait_for(Ack::Durable).expect("synced");
        }
        node.log.core.state().gathering.sync_time = SYNC_TIME;
        node.fs.start_trace();
        node
    }

    fn submit(&self, group: usize) -> Ticket {
        let group = self.groups[group];
        let index = self.log.last_index(group).unwrap_or_default().0 + 1;
        self.log.submit_gathered(append_batch(group, &[entry(index, 1, 10)])).expect("accepted")
    }

    /// Whether the log's own thread has synced `ticket` once `time` has passed.
    fn is_synced_after(&self, time: Duration, ticket: &Ticket) -> bool {
        self.clock.advance(time);
        self.log.step().expect("stepped");
        self.log.watermarks().durable >= ticket.op()
    }
}

#[test]
fn a_lone_batch_begins_at_once() {
    let other_work = Duration::from_micros(100);
    for (batches, work, rest) in
        [(0, Duration::ZERO, 0), (1, other_work, 0), (1, Duration::ZERO, 3)]
    {
        let node = Node::after_pass(batches, work);
        node.clock.advance(SYNC_TIME * rest);
        assert!(node.is_synced_after(Duration::ZERO, &node.submit(0)));
    }
}

#[test]
fn a_pass_of_any_size_has_one_sync() {
    let node = Node::after_pass(4, Duration::ZERO);
    let mut tickets = Vec::new();
    for group in 0..10 {
        tickets.push(node.submit(group));
        assert!(!node.is_synced_after(SYNC_TIME / 2, &tickets[0]));
    }
    for ticket in tickets {
        ticket.wait_for(Ack::Durable).expect("synced");
    }
    assert_eq!(count_syncs(&node.fs), 1);
}

#[test]
fn without_a_wait_the_flush_begins_after_the_time_of_a_sync_and_within_5_ms() {
    let node = Node::after_pass(4, Duration::ZERO);
    assert!(node.is_synced_after(SYNC_TIME, &node.submit(0)));

    let node = Node::after_pass(4, Duration::ZERO);
    let first = node.submit(0);
    for group in 1..25 {
        assert!(!node.is_synced_after(SYNC_TIME / 2, &first));
        drop(node.submit(group));
    }
    assert!(node.is_synced_after(SYNC_TIME / 2, &first));
}

#[test]
fn the_disk_works_while_a_leader_sends_its_messages() {
    let node = Node::after_pass(3, Duration::from_micros(100));
    for group in 0..2 {
        assert!(!node.is_synced_after(Duration::ZERO, &node.submit(group)));
    }
    assert!(node.is_synced_after(Duration::ZERO, &node.submit(2)));

    let node = Node::after_pass(3, Duration::from_micros(100));
    assert!(node.is_synced_after(SYNC_TIME / 4, &node.submit(0)));
}

#[test]
fn a_held_batch_does_not_delay_a_pass() {
    let node = Node::after_pass(4, Duration::ZERO);
    let hold = || drop(node.log.submit_held(Batch::new()).expect("accepted"));
    hold();
    let ticket = node.submit(0);
    hold();
    assert!(node.is_synced_after(SYNC_TIME, &ticket));
}

#[test]
fn a_busy_node_flushes_its_lone_batch_itself() {
    let node = Node::after_pass(1, Duration::ZERO);
    let ticket = node.submit(0);
    assert!(!node.is_synced_after(Duration::ZERO, &ticket));
    assert!(node.is_synced_after(SYNC_TIME, &ticket));
}

#[test]
fn a_late_wait_for_the_previous_pass_does_not_split_this_one() {
    let node = Node::after_pass(4, Duration::ZERO);
    let previous = Vec::from_iter((0..4).map(|group| node.submit(group)));
    previous[0].wait_for(Ack::Durable).expect("synced");
    node.log.core.state().gathering.sync_time = SYNC_TIME;
    for (group, earlier) in previous.iter().enumerate() {
        let ticket = node.submit(group);
        earlier.wait_for(Ack::Durable).expect("synced");
        assert!(!node.is_synced_after(Duration::ZERO, &ticket));
    }
}

#[test]
fn joined_batches_are_read_at_once_and_after_a_restart() {
    let node = Node::after_pass(4, Duration::ZERO);
    let read = |log: &FastLog, group| log.read(node.groups[group], LogIndex(1)).expect("read");
    let mut kept_by_reader = None;
    for group in 4..30 {
        drop(node.submit(group));
        assert_eq!(node.log.term(node.groups[group], LogIndex(1)), Some(Term(1)));
        // The batch whose bytes this reader shares cannot grow any more.
        if group == 20 {
            kept_by_reader = read(&node.log, 12);
        }
    }
    assert_eq!(kept_by_reader, Some(entry(1, 1, 10)));
    assert!((4..30).all(|group| read(&node.log, group) == kept_by_reader));
    node.log.close_shared().expect("closed");
    let reopened = FastLog::open(
        Arc::new(node.fs.clone()),
        Arc::new(SimClock::new()),
        node.log.core.dir(),
        &options(),
    );
    let reopened = reopened.expect("opened");
    assert!((4..30).all(|group| read(&reopened, group) == kept_by_reader));
}

#[test]
fn a_failed_batch_stays_failed_after_a_later_one_is_durable() {
    let (fs, log, group) = fresh(&options());
    let submit = || log.submit(append_batch(group, &[entry(1, 1, 10)])).expect("accepted");
    let failed = submit();
    fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(DiskRefusal::Eio)));
    assert!(failed.wait().is_err());
    let repeated = submit();
    for _ in 0..3 {
        repeated.wait_for(Ack::Durable).expect("synced");
    }
    assert!(failed.wait_for(Ack::Durable).is_err());
}
