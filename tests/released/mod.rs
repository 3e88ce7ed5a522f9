//! What earlier releases have stored still opens, and their documented commands and calls still work.

mod adapters;
mod command_line;
mod features;
mod guide;
mod node_record;
mod notes;
mod own_records;
mod recent_stores;
mod recorded;
pub mod routes;
mod stored_forms;
mod stores;

use std::path::Path;
use std::sync::Arc;

use crate::support::opening::open;
use raftlog::dual::{Action, Change, DualLog};
use raftlog::event::Unobserved;
use raftlog::fastlog::{FastLog, Options};
use raftlog::migrate::Request;
use raftlog::model::{
    Entry, EntryExtra, EntryKind, GroupId, IndexRange, LogIndex, SharedBytes, Term,
};
use raftlog::store::{Format, OpenOptions};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

const DKRON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/dkron/raft.redb");

fn entry(index: u64) -> Entry {
    Entry {
        index: LogIndex(index),
        term: Term(1),
        kind: EntryKind::Command,
        kind_code: None,
        payload: Some(SharedBytes::from(vec![index as u8; 10])),
        extra: EntryExtra::default(),
    }
}

fn entries_of(path: &Path) -> Vec<Entry> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let opened = open(&fs, &OsClock, path, &OpenOptions::default()).expect("a store");
    let groups = opened.store.groups().expect("groups");
    let entries = opened.store.entries(&groups[0], IndexRange::ALL).expect("entries");
    entries.map(|located| located.expect("sound").entry).collect()
}

#[test]
fn a_request_converts_a_store() {
    let temp = tempfile::tempdir().expect("a directory");
    let path = temp.path().join("raft.fastlog");
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let request = Request::to(Format::FastLog);
    request.convert(&fs, &OsClock, Path::new(DKRON), &path, &mut Unobserved).expect("converted");
    let entries = entries_of(&path);
    assert_eq!(entries, entries_of(Path::new(DKRON)));
    assert_eq!((entries.len(), entries[0].index), (613, LogIndex(1)));
}

#[test]
fn a_dual_log_switches_over_to_the_new_log() {
    let temp = tempfile::tempdir().expect("a directory");
    let log = |name: &str| {
        let path = temp.path().join(name);
        let clock = Arc::new(OsClock);
        FastLog::open_or_create(Arc::new(OsFs), clock, &path, &Options::default()).expect("opened")
    };
    let dual = DualLog::new(Box::new(log("old")), Box::new(log("new")));
    let group = GroupId::named("orders");
    let change = |action| Change { group: group.clone(), action };
    dual.write(&[change(Action::Create)]).expect("created");
    dual.write(&[change(Action::Append(vec![entry(1), entry(2)]))]).expect("written");
    dual.catch_up().expect("copied");
    dual.switch_over().expect("equal");
    assert_eq!(dual.entries(&group, IndexRange::ALL).expect("read"), [entry(1), entry(2)]);
    drop(dual.into_logs());
    assert_eq!(entries_of(&temp.path().join("new")), [entry(1), entry(2)]);
}
