//! Runs random calls on the adapter and on a plain store, and compares every answer: for both releases
//! of openraft, both kinds of leader id, every codec and many types of node ids.
//!
//! Every pair of a node id and a codec runs. With the feature `every-type`, each pair runs with each
//! kind of leader id. With `openraft/single-term-leader`, 0.9 has its other kind.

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

macro_rules! cases {
    ($($name:ident $id:ty, $copy:ty: $($codec:ident $kind:ident),*;)*) => {$(
        mod $name {
            use super::*;
            use releases::{Command, Peer};

            openraft::declare_raft_types!(pub Old: D = Command, R = (), NodeId = $copy, Node = Peer, SnapshotData = std::io::Cursor<Vec<u8>>);
            openraft10::declare_raft_types!(pub Many: D = Command, R = (), NodeId = $id, Node = Peer);
            openraft10::declare_raft_types!(
                pub One: D = Command, R = (), NodeId = $id, Node = Peer,
                LeaderId = openraft10::impls::leader_id_std::LeaderId<u64, $id>
            );
            #[allow(dead_code)]
            type OldRelease<K> = releases::v0_9::Program<Old, K>;
            type ManyLeaders<K> = releases::v0_10::Program<Many, K>;
            type OneLeader<K> = releases::v0_10::Program<One, K>;

            $(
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
            )*
        }
    )*};
}

// The second type is for openraft 0.9, whose ids must be `Copy`.
cases! {
    id_u32 u32, u32: Json OldRelease, Postcard ManyLeaders, Msgpack OneLeader, MsgpackNamed OldRelease,
        Bincode OneLeader, Bincode2 ManyLeaders, Versioned OldRelease;
    id_u64 u64, u64: Json ManyLeaders, Postcard OldRelease, Msgpack OldRelease, MsgpackNamed OneLeader,
        Bincode ManyLeaders, Bincode2 OneLeader, Versioned OneLeader;
    id_i64 i64, i64: Json OneLeader, Postcard OldRelease, Msgpack ManyLeaders, MsgpackNamed OldRelease,
        Bincode OldRelease, Bincode2 OneLeader, Versioned ManyLeaders;
    id_u128 u128, u128: Json ManyLeaders, Postcard OldRelease, Msgpack OneLeader, MsgpackNamed ManyLeaders,
        Bincode OneLeader, Bincode2 ManyLeaders, Versioned OldRelease;
    id_string String, u8: Json ManyLeaders, Postcard OneLeader, Msgpack ManyLeaders, MsgpackNamed OneLeader,
        Bincode ManyLeaders, Bincode2 OneLeader, Versioned ManyLeaders;
    id_uuid Uuid, Uuid: Json OneLeader, Postcard ManyLeaders, Msgpack OldRelease, MsgpackNamed ManyLeaders,
        Bincode OldRelease, Bincode2 OneLeader, Versioned OldRelease;
    id_struct Place, Place: Json ManyLeaders, Postcard OneLeader, Msgpack OldRelease, MsgpackNamed OneLeader,
        Bincode OldRelease, Bincode2 ManyLeaders, Versioned OneLeader;
    id_array Array, Array: Json OldRelease, Postcard ManyLeaders, Msgpack OneLeader, MsgpackNamed OldRelease,
        Bincode ManyLeaders, Bincode2 OldRelease, Versioned OneLeader;
}
