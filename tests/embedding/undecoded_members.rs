//! A membership in the log counts only if the later entries are decoded.

use openraft::storage::RaftLogStorageExt;
use openraft::{Entry, EntryPayload, Membership};
use raftlog_openraft::{Json, LogStore};
use serde_json::Value;

use super::{Types, block_on, log_id};
use crate::support::case::Case;

fn voters(case: &Case, code: i32, node: &str) -> Value {
    case.run_json(code, &format!("raftlog compare {node}"))["result"]["groups"][0]["voters"].take()
}

/// Entry 0 has one voter. The entries 7 and 8 add two more, in a variant of the application's own payload.
#[test]
fn a_membership_before_an_undecoded_entry_is_unknown() {
    let case = Case::at("embedding/imports-0.8.0").below("payload");
    assert_eq!(voters(&case, 0, "unpurged/n1"), Value::Null);
    assert_eq!(voters(&case, 0, "recorded/n1"), Value::Null);
    assert_eq!(voters(&case, 3, "plain/n1"), 3);
}

#[test]
fn a_membership_after_an_undecoded_entry_counts() {
    let case = Case::at("embedding/imports-0.8.0").below("payload");
    let mut store =
        block_on(LogStore::<Types, Json>::open(case.path("unpurged/n1/raft.fastlog"))).unwrap();
    let members = Membership::new(vec![[1].into()], None);
    let entries = [
        Entry { log_id: log_id(1, 1, 12), payload: EntryPayload::Membership(members) },
        Entry { log_id: log_id(1, 1, 13), payload: EntryPayload::Normal("value".to_owned()) },
        Entry { log_id: log_id(1, 1, 14), payload: EntryPayload::Blank },
    ];
    block_on(store.blocking_append(entries)).unwrap();
    block_on(store.close()).unwrap();
    assert_eq!(voters(&case, 0, "unpurged/n1"), 1);
}
