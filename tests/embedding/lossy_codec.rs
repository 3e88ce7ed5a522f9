//! A move to FastLog does not change what a command means.

use std::io::Cursor;

use openraft::storage::RaftLogStorageExt;
use openraft::{Entry, EntryPayload};
use raftlog_openraft::{
    Bincode, Builder, Codec, CodecError, Error, Json, LogStore, Msgpack, MsgpackNamed, Postcard,
    Switch,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{block_on, log_id};
use crate::support::case::Case;
use crate::support::names_in;

// `Some(None)` deletes a value, and `None` leaves it alone.
openraft::declare_raft_types!(Patches: D = Option<Option<String>>, R = ());

/// A codec of the application's own, which has the same flaw as JSON.
struct PrettyJson;

impl Codec for PrettyJson {
    const NAME: &'static str = "pretty";

    fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
        Ok(serde_json::to_vec_pretty(value)?)
    }

    fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        Json::decode(bytes)
    }
}

fn builder<K: Codec>(case: &Case) -> Builder<LogStore<Patches, K>> {
    LogStore::builder(case.path("log"))
}

/// The old store is an empty log in postcard.
fn import<K: Codec>(
    case: &Case,
    builder: Builder<LogStore<Patches, K>>,
) -> Result<LogStore<Patches, K>, Error> {
    block_on(builder.import_from(case.path("old"), LogStore::<Patches, Postcard>::open))
}

fn assert_needs_the_call<K: Codec>() {
    let is_refused =
        |case: &Case| matches!(import(case, builder::<K>(case)), Err(Error::Settings(_)));
    let new_node = Case::empty();
    assert!(is_refused(&new_node), "{}", K::NAME);
    assert!(names_in(&new_node.dir).is_empty());

    let node = Case::empty();
    drop(block_on(LogStore::<Patches, Postcard>::open(node.path("old"))).unwrap());
    assert!(is_refused(&node), "{}", K::NAME);
    let mut log = import(&node, builder::<K>(&node).allow_lossy_codec()).unwrap();
    let deletion = Entry { log_id: log_id(1, 1, 0), payload: EntryPayload::Normal(Some(None)) };
    block_on(log.blocking_append([deletion])).expect("a failed append would stop the node");
    drop(log);
    assert!(is_refused(&node), "{} on a node that has moved", K::NAME);
}

#[test]
fn an_import_into_a_codec_that_loses_a_nested_option_needs_a_call_on_every_node() {
    assert_needs_the_call::<Json>();
    assert_needs_the_call::<Msgpack>();
    assert_needs_the_call::<MsgpackNamed>();
    assert_needs_the_call::<PrettyJson>();
}

#[test]
fn an_exact_codec_and_a_log_without_an_import_need_no_call() {
    let case = Case::empty();
    import(&case, builder::<Postcard>(&case)).unwrap();
    let case = Case::empty();
    import(&case, builder::<Bincode>(&case)).unwrap();
    let case = Case::empty();
    block_on(builder::<Json>(&case).open()).unwrap();
}
