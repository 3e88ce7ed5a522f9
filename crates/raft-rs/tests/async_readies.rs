//! A follower with asynchronous writes waits for its `Ready`s in any order. Whatever it has then told
//! a peer must survive a crash.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use fastrand::Rng;
use raft::prelude::*;
use raftlog_fastlog::Stepping;
use raftlog_raft_rs::{Durability, Fill, LogStore, Persisting};
use raftlog_vfs::sim::{Choice, ImageNo, ImageSampling, Profile, SimClock, SimFs};

/// The log has no threads, so it writes nothing unless somebody waits.
fn open(fs: &SimFs, level: Durability) -> LogStore {
    let builder = LogStore::builder("/log").on(Arc::new(fs.clone()), Arc::new(SimClock::new()));
    let builder = builder.options(|options| {
        (options.stepping, options.level) = (Stepping::Caller, Some(level));
        (options.segment_bytes, options.fill) = (Some(16 << 10), Fill::Never);
    });
    builder.open().unwrap()
}

fn members() -> ConfState {
    ConfState::from((vec![1, 2, 3], vec![]))
}

fn start(fs: &SimFs, level: Durability) -> RawNode<LogStore> {
    let store = open(fs, level);
    store.set_conf_state(&members()).unwrap();
    RawNode::new(&Config::new(1), store, &slog::Logger::root(slog::Discard, slog::o!())).unwrap()
}

fn after_power_cut(fs: &SimFs) -> SimFs {
    let (mut images, mut choice) = (fs.disk().images(ImageSampling::default()), Choice::default());
    images.choose(ImageNo(0), &mut choice);
    SimFs::on(images.build(&choice))
}

/// A request for a vote, a snapshot, a commit index or an entry, from node 2.
fn request(node: &RawNode<LogStore>, kind: u8) -> Message {
    let (log, term) = (&node.raft.raft_log, node.raft.term.max(1));
    let (index, log_term) = (log.last_index(), log.last_term());
    let mut message = Message { from: 2, to: 1, term, index, log_term, ..Message::default() };
    message.set_msg_type(MessageType::MsgAppend);
    match kind {
        0 => {
            message.set_msg_type(MessageType::MsgRequestVote);
            message.term += 1;
        }
        1 => {
            message.set_msg_type(MessageType::MsgSnapshot);
            let metadata = message.mut_snapshot().mut_metadata();
            (metadata.index, metadata.term) = (index + 5, term);
            metadata.set_conf_state(members());
        }
        2 => message.commit = index,
        _ => message.entries.push(Entry { index: index + 1, term, ..Entry::default() }),
    }
    message
}

fn step(node: &mut RawNode<LogStore>, request: &Message) -> (Persisting, Vec<Message>) {
    node.step(request.clone()).unwrap();
    let mut ready = node.ready();
    // The order is that of the group, whichever handle writes.
    let pending = (node.store().clone().submit(&ready).unwrap(), ready.take_persisted_messages());
    node.advance_append_async(ready);
    pending
}

#[test]
fn what_a_node_has_answered_survives_a_power_cut() {
    let mut answers = 0;
    for seed in 0..150 {
        let level = [Durability::High, Durability::Mid, Durability::Low][seed as usize % 3];
        let (fs, mut random) = (SimFs::new(Profile::Drop), Rng::with_seed(seed));
        let (mut node, mut pending) = (start(&fs, level), Vec::new());
        for _ in 0..6 {
            let request = request(&node, random.u8(..5));
            pending.extend((0..random.u8(1..3)).map(|_| step(&mut node, &request)));
            if random.bool() {
                continue;
            }
            let (persisting, sent) = pending.swap_remove(random.usize(..pending.len()));
            persisting.wait().unwrap();
            let cut = open(&after_power_cut(&fs), level);
            let hard = cut.initial_state().unwrap().hard_state;
            // Below level 1, entries only have to survive a kill.
            let log =
                if level == Durability::High { cut } else { open(&SimFs::on(fs.disk()), level) };
            for answer in sent.iter().filter(|answer| !answer.reject) {
                let is_vote = answer.get_msg_type() == MessageType::MsgRequestVoteResponse;
                let promised = (answer.term, if is_vote { 2 } else { 0 });
                assert!((hard.term, hard.vote) >= promised, "seed {seed}: {answer:?}, {hard:?}");
                assert!(log.last_index().unwrap() >= answer.index, "seed {seed}: {answer:?}");
                answers += 1;
            }
        }
    }
    assert!(answers > 300, "{answers}");
}

#[test]
fn an_empty_ready_is_done_with_the_one_before_it_and_costs_no_sync() {
    let mut node = start(&SimFs::new(Profile::Drop), Durability::High);
    let vote = request(&node, 0);
    let ((first, _), (second, _)) = (step(&mut node, &vote), step(&mut node, &vote));
    let (mut done, context) = (Box::pin(second.done()), &mut Context::from_waker(Waker::noop()));
    assert!(done.as_mut().poll(context).is_pending());
    first.wait().unwrap();
    let syncs = node.store().counters().syncs;
    assert!(matches!(done.as_mut().poll(context), Poll::Ready(Ok(()))));
    step(&mut node, &vote).0.wait().unwrap();
    assert_eq!(node.store().counters().syncs, syncs);
}
