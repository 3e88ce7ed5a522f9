//! Tests how the groups of a FastLog appear in errors, alone and as part of a combined store.

use std::sync::Arc;

use crate::support::opening::open;
use raftlog::model::GroupId;
use raftlog::store::{Format, GroupedStore, LogSource, OpenOptions, StoreError};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

use crate::support::stores::write_store_with_groups;

#[test]
fn the_error_for_an_unknown_group_lists_the_existing_groups() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    write_store_with_groups(&path, Format::FastLog, &["a", "b"], b"payload");
    let listed = |store: &dyn LogSource| match store.state(&GroupId::named("c")) {
        Err(StoreError::NotFound { seen, .. }) => seen,
        other => panic!("{other:?}"),
    };
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let store = open(&fs, &OsClock, &path, &OpenOptions::default()).expect("opened").store;
    let alone = listed(store.as_ref());
    let combined = GroupedStore::new(vec![(GroupId::named("x"), store)]).expect("combined");
    assert_eq!([alone, listed(&combined)], [["group a", "group b"], ["group x/a", "group x/b"]]);
}
