//! An adapter opens a log that a program has written to with the engine alone.

use std::io::Cursor;

use openraft::storage::RaftLogStorage;
use openraft::{CommittedLeaderId, LogId};
use raft::{GetEntriesContext, Storage};
use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Entry, LogIndex, StableValue, Term};
use raftlog::store::embedded::{GroupLayout, Record};
use raftlog_openraft::{Error, LogStore, Postcard};

use super::{Contents, Types, block_on, lead, with_tables};
use crate::support::case::Case;

openraft::declare_raft_types!(SmallIds: D = String, R = String, NodeId = u8);

fn open(case: &Case) -> Result<LogStore<Types, Postcard>, Error> {
    block_on(with_tables(LogStore::builder(case.path("log")), "logs", "meta").open())
}

/// A log of term 1 that is purged up to entry 5, and ends with entry 9.
fn purged_log() -> Case {
    let case = Case::empty();
    lead(&mut open(&case).unwrap(), 1, 10);
    case
}

fn write(case: &Case, fill: impl FnOnce(&mut Batch, GroupNo)) {
    let log = FastLog::on_disk(case.path("log"), &Options::default()).unwrap();
    let mut batch = Batch::new();
    fill(&mut batch, log.groups()[0].1);
    log.write(batch).unwrap();
    log.close().unwrap();
}

fn set_purge_mark(case: &Case, value: &StableValue) {
    write(case, |batch, group| batch.set_stable(group, b"last_purged", value).unwrap());
}

#[test]
fn a_bare_command_is_read_as_an_entry() {
    let case = Case::empty();
    let start = || raftlog_raft_rs::LogStore::open(case.path("log")).unwrap();
    drop(start());
    let command = Entry::command(LogIndex(1), Term(1), b"k=v");
    write(&case, |batch, group| batch.append(group, &[command]).unwrap());
    let entries = start().entries(1, 2, None, GetEntriesContext::empty(false)).unwrap();
    assert_eq!((entries[0].index, entries[0].term), (1, 1));
    assert_eq!(&entries[0].data[..], b"k=v");
}

#[test]
fn a_key_without_a_value_is_no_purge_mark() {
    let case = Case::empty();
    open(&case).unwrap();
    set_purge_mark(&case, &GroupLayout::empty_record(Record::Purged, false));
    assert_eq!(Contents::of_store(&mut open(&case).unwrap()).purged, None);
}

#[test]
fn a_purge_mark_that_the_program_cannot_read_is_refused() {
    let case = purged_log();
    set_purge_mark(&case, &StableValue::bytes(&[0xff]));
    let refused = open(&case);
    assert!(matches!(refused, Err(Error::OtherCodec { .. })), "{refused:?}");
}

#[test]
fn a_purge_mark_that_only_the_program_reads_is_kept() {
    let case = purged_log();
    // postcard stores a `u8` as it is, but raftlog takes 200 for the start of a longer number.
    set_purge_mark(&case, &StableValue::bytes(&[1, 200, 5]));
    let mut store = block_on(LogStore::<SmallIds, Postcard>::open(case.path("log"))).unwrap();
    let purged = block_on(store.get_log_state()).unwrap().last_purged_log_id;
    assert_eq!(purged, Some(LogId::new(CommittedLeaderId::new(1, 200), 5)));
}
