//! The example from the FastLog 0.1.0 guide, which persists one `Ready` from a Raft library. The
//! code must stay unchanged.

use std::path::Path;
use std::sync::Arc;

use raftlog::fastlog::policy::Ack;
use raftlog::fastlog::{AppliedAndSynced, Batch, Error, FastLog, Options};
use raftlog::model::{
    Entry, EntryExtra, EntryKind, GroupId, HardState, IndexRange, LogId, LogIndex, SharedBytes,
    SnapshotNote, Term,
};
use raftlog::vfs::sim::{Profile, SimClock, SimFs};

/// What the Raft library asks the application to persist and send for one group.
struct Ready {
    snapshot: Option<SnapshotNote>,
    entries: Vec<Entry>,
    hard: Option<HardState>,
    messages: Vec<String>,
}

fn entry(index: u64, payload: &[u8]) -> Entry {
    Entry {
        index: LogIndex(index),
        term: Term(1),
        kind: EntryKind::Command,
        kind_code: None,
        payload: Some(SharedBytes::from(payload)),
        extra: EntryExtra::default(),
    }
}

#[test]
fn the_guide_of_fastlog() -> Result<(), Error> {
    let (fs, clock) = (Arc::new(SimFs::new(Profile::StrictPosix)), Arc::new(SimClock::new()));
    let log =
        FastLog::open_or_create(fs.clone(), clock.clone(), Path::new("/log"), &Options::default())?;
    let name = GroupId::named("orders");
    let group = match log.group(&name) {
        Some(group) => group,
        None => log.create_group(&name)?,
    };

    let ready = Ready {
        snapshot: None,
        entries: vec![entry(1, b"a"), entry(2, b"b")],
        hard: Some(HardState { term: Some(Term(1)), vote: None, commit: Some(LogIndex(1)) }),
        messages: vec!["I have entries 1 and 2".to_owned()],
    };

    // 1. Record the snapshot. `AppliedAndSynced` confirms that the state machine has synced it.
    if let Some(snapshot) = &ready.snapshot {
        let mut batch = Batch::new();
        // A node gets a snapshot if its log does not match the leader's, so delete its entries.
        if let Some(bounds) = log.state(group).and_then(|state| state.bounds) {
            batch.truncate(group, bounds.first());
        }
        batch.snapshot_marker(group, snapshot, AppliedAndSynced::through(snapshot.index))?;
        log.write(batch)?;
    }
    // 2. Write entries and HardState in one batch. The entries replace any conflicting ones.
    let mut batch = Batch::new();
    batch.append(group, &ready.entries)?;
    if let Some(hard) = &ready.hard {
        batch.hard_state(group, hard)?;
    }
    let ticket = log.submit(batch)?;
    // 3. Wait until the batch is durable. This is needed in every mode.
    ticket.wait_for(Ack::Durable)?;
    // 4. Only now send the messages.
    let sent = ready.messages;
    assert_eq!(sent.len(), 1);
    assert!(log.group_watermarks(group).durable >= ticket.op());

    // A read returns the visible entries in index order. Payloads are shared, not copied.
    let range = IndexRange::new(LogIndex(1), LogIndex(2)).expect("not empty");
    let read: Result<Vec<Entry>, Error> =
        log.entries(group, range).map(|placed| placed.map(|placed| placed.entry)).collect();
    assert_eq!(read?, [entry(1, b"a"), entry(2, b"b")]);

    // 5. The state machine has applied and synced entry 1, so the log can drop it.
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(1), term: Term(1) };
    batch.compact(group, through, AppliedAndSynced::through(LogIndex(1)));
    log.write(batch)?;
    log.purge()?;
    log.close()?;

    // After a restart, read the state and the recovery report.
    let log = FastLog::open(fs, clock, Path::new("/log"), &Options::default())?;
    let group = log.group(&name).expect("created before");
    let state = log.state(group).expect("a group");
    assert!(log.recovery().clean);
    assert_eq!(state.hard.commit, Some(LogIndex(1)));
    assert_eq!(state.bounds, IndexRange::new(LogIndex(2), LogIndex(2)));
    Ok(())
}
