//! Programs, scripts and files of earlier releases. They must work the same with every later
//! release, so never adapt them to a change.

/// Compiles if the type implements these traits.
macro_rules! implements {
    ($type:ty: $($traits:tt)*) => {{ fn f() where $type: $($traits)* {} }};
}

mod command_line;
#[allow(deprecated)]
mod deprecated_names;
mod features;
mod guide;
mod node_record;
mod notes;
#[allow(unused_imports)]
mod paths;
#[allow(unused_imports)]
mod paths_2f32ddd;
mod recent_stores;
mod recorded;
pub mod routes;
#[rustfmt::skip]
mod signatures_4eb1dda;
#[rustfmt::skip]
mod signatures_6641360;
#[rustfmt::skip]
mod signatures_75a4448;
#[rustfmt::skip]
mod signatures_87370fa;
#[rustfmt::skip]
mod signatures_8822c5f8;
#[rustfmt::skip]
mod signatures_c82f883;
mod stored_forms;
mod stores;
#[macro_use]
#[rustfmt::skip]
mod types_6641360;
#[rustfmt::skip]
mod types_4eb1dda;
#[rustfmt::skip]
mod types_75a4448;
#[rustfmt::skip]
mod types_87370fa;
#[rustfmt::skip]
mod types_8822c5f8;
#[rustfmt::skip]
mod types_c82f883;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftlog::dual::{Action, Change, DualLog};
use raftlog::event::Unobserved;
use raftlog::fastlog::{FastLog, Options};
use raftlog::migrate::{self, Doors, Source};
use raftlog::model::{
    Entry, EntryExtra, EntryKind, GroupId, IndexRange, LogIndex, SharedBytes, Term,
};
use raftlog::store::open::open;
use raftlog::store::target::Target;
use raftlog::store::{Format, OpenOptions, Reading, RedbSchema};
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
fn a_store_is_opened_and_migrated() {
    let temp = tempfile::tempdir().expect("a directory");
    let path = temp.path().join("raft.fastlog");
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let opened = open(&fs, &OsClock, Path::new(DKRON), &OpenOptions::default()).expect("a store");
    let target = Target::check(Arc::clone(&fs), &path, false).expect("free");
    let options = migrate::Options::to(Format::FastLog);
    let doors = Doors { fs: &fs, clock: &OsClock };
    let source = Source::from(&opened);
    migrate::run(source, target, &options, &doors, &OsClock, &mut Unobserved).expect("migrated");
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

#[test]
fn open_options_can_be_built_with_a_struct_literal() {
    let options = OpenOptions {
        format: None,
        lock_timeout: Duration::ZERO,
        alone: false,
        live: false,
        reading: Reading::default(),
        redb: RedbSchema::default(),
    };
    assert_eq!(options, OpenOptions::default());
}
