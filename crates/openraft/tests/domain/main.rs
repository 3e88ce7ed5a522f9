//! Runs random calls on the adapter and on a plain store, and compares every answer: for both releases
//! of openraft, both kinds of leader id, every codec and many types of node ids.
//!
//! Every pair of a node id and a codec runs. With the feature `every-type`, each pair runs with each
//! kind of leader id. With `openraft9/single-term-leader`, 0.9 has its other kind. A pair takes seconds
//! to compile, so the feature `sample-of-types` keeps only two codecs for each node id.

#![allow(clippy::disallowed_methods)]

mod crashes;
mod ids;
mod own_store;
mod plain;
mod released;
mod releases;
mod story;

use ids::{Array, Place};
use raftlog_openraft::{
    Bincode, Bincode2, Codec, CodecError, Json, Msgpack, MsgpackNamed, Postcard,
};
use uuid::Uuid;

/// A codec that raftlog cannot read: postcard behind a version byte.
struct Versioned;

impl Codec for Versioned {
    const NAME: &'static str = "versioned";

    fn encode<T: serde::Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
        Ok([&[7][..], &Postcard::encode(value)?].concat())
    }

    fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        Postcard::decode(bytes.strip_prefix(&[7]).ok_or("another version")?)
    }
}

macro_rules! case {
    ($name:ident $codec:ident $kind:ident) => {
        #[test]
        #[allow(non_snake_case)]
        fn $codec() {
            let name = concat!(stringify!($name), " ", stringify!($codec));
            #[cfg(not(feature = "every-type"))]
            story::run(&$kind::<$codec>::default(), name);
            #[cfg(feature = "every-type")]
            {
                story::run(&OldRelease::<$codec>::default(), name);
                story::run(&ManyLeaders::<$codec>::default(), name);
                story::run(&OneLeader::<$codec>::default(), name);
            }
        }
    };
}

macro_rules! cases {
    ($($name:ident $id:ty, $copy:ty: [$($sampled:ident $sampled_kind:ident),*] $($codec:ident $kind:ident),*;)*) => {$(
        // Not every node id runs with every kind of leader id.
        #[allow(dead_code)]
        mod $name {
            use super::*;
            use releases::{Command, Peer};

            openraft9::declare_raft_types!(pub Old: D = Command, R = (), NodeId = $copy, Node = Peer, SnapshotData = std::io::Cursor<Vec<u8>>);
            openraft::declare_raft_types!(pub Many: D = Command, R = (), NodeId = $id, Node = Peer);
            openraft::declare_raft_types!(
                pub One: D = Command, R = (), NodeId = $id, Node = Peer,
                LeaderId = openraft::impls::leader_id_std::LeaderId<u64, $id>
            );
            type OldRelease<K> = releases::v0_9::Program<Old, K>;
            type ManyLeaders<K> = releases::v0_10::Program<Many, K>;
            type OneLeader<K> = releases::v0_10::Program<One, K>;

            $(case!($name $sampled $sampled_kind);)*
            $(
                #[cfg(any(feature = "every-type", not(feature = "sample-of-types")))]
                case!($name $codec $kind);
            )*
        }
    )*};
}

// The second type is for openraft 0.9, whose ids must be `Copy`. The sample is in brackets.
cases! {
    id_u32 u32, u32: [Json OldRelease, Bincode OneLeader]
        Postcard ManyLeaders, Msgpack OneLeader, MsgpackNamed OldRelease, Bincode2 ManyLeaders, Versioned OldRelease;
    id_u64 u64, u64: [Postcard OldRelease, Versioned OneLeader]
        Json ManyLeaders, Msgpack OldRelease, MsgpackNamed OneLeader, Bincode ManyLeaders, Bincode2 OneLeader;
    id_i64 i64, i64: [Msgpack ManyLeaders, Bincode OldRelease]
        Json OneLeader, Postcard OldRelease, MsgpackNamed OldRelease, Bincode2 OneLeader, Versioned ManyLeaders;
    id_u128 u128, u128: [Json ManyLeaders, Versioned OldRelease]
        Postcard OldRelease, Msgpack OneLeader, MsgpackNamed ManyLeaders, Bincode OneLeader, Bincode2 ManyLeaders;
    id_string String, u8: [Postcard OneLeader, Msgpack ManyLeaders]
        Json ManyLeaders, MsgpackNamed OneLeader, Bincode ManyLeaders, Bincode2 OneLeader, Versioned ManyLeaders;
    id_uuid Uuid, Uuid: [Msgpack OldRelease, Bincode2 OneLeader]
        Json OneLeader, Postcard ManyLeaders, MsgpackNamed ManyLeaders, Bincode OldRelease, Versioned OldRelease;
    id_struct Place, Place: [MsgpackNamed OneLeader, Bincode2 ManyLeaders]
        Json ManyLeaders, Postcard OneLeader, Msgpack OldRelease, Bincode OldRelease, Versioned OneLeader;
    id_array Array, Array: [Postcard ManyLeaders, MsgpackNamed OldRelease]
        Json OldRelease, Msgpack OneLeader, Bincode ManyLeaders, Bincode2 OldRelease, Versioned OneLeader;
}
