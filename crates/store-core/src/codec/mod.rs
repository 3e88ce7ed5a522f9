//! The encodings in which Raft libraries store an entry.
//!
//! In this module, a "value" is one encoded entry. Most stores use the entry's index as its key.

mod append_time;
pub(crate) mod bincode2;
#[doc(hidden)]
pub mod d_engine;
mod decoded;
mod framed;
mod json;
#[doc(hidden)]
pub mod msgpack;
mod note;
pub(crate) mod openraft;
mod projects;
mod raft_command;
mod raft_log;
mod raft_log_write;
pub(crate) mod raft_protobuf;
#[doc(hidden)]
pub mod sofa;
mod stable;
mod value;
#[cfg(feature = "tool")]
mod wal_log;

pub use append_time::{convert_append_time, time_in_form};
pub(crate) use bincode2::put_bincode2_number;
pub use bincode2::read_bincode2_number;
pub(crate) use decoded::DecodedLog;
pub use decoded::{DecodedHead, entry_faults};
pub use openraft::{Encoding, LeaderIdForm};
#[doc(hidden)]
pub use raft_command::RaftCommand;
pub use raft_log::{HASHICORP_KINDS, INDEX_USUAL_MIN, decode_in, kind_of, peer_list};
#[doc(hidden)]
pub use raft_log_write::code_of_kind;
pub use raft_log_write::{encode, kind_code};
pub use raft_protobuf::{Flavor, hard_state_of as raft_hard_state, kind_of as raft_kind_of};
pub use stable::{hard_state, integer_fault, stable_to_store, stable_value};
pub use value::ValueCodec;
#[cfg(feature = "tool")]
pub use wal_log::{
    WAL_OVERHEAD_BYTES, decode_wal, encode_wal, read_wal_leading_fields, usual_wal_head, wal_head,
};

#[cfg(test)]
mod tests;
