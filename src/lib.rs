//! raftlog recognises the Raft logs of many programs. It shows what is in a log, verifies it, backs
//! it up, repairs it and converts it to another format, without losing anything silently.
//!
//! [`fastlog`] is a log engine for many Raft groups. `docs/architecture.md` describes the crates,
//! and what happens to an entry.

pub mod archive;
pub mod backup;
pub mod bench;
pub mod cli;
pub mod compare;
mod copy;
pub mod decode;
mod deprecated;
pub mod dual;
mod histogram;
pub mod inspect;
pub mod migrate;
pub mod node;
pub mod repair;
pub mod report;
pub mod runbook;
pub mod verify;

pub use raftlog_fastlog as fastlog;
pub use raftlog_model::{self as model, bytes, event, rules};
pub use raftlog_simulate as simulate;
pub use raftlog_vfs as vfs;

/// Readers and writers of all formats.
pub mod store {
    pub use raftlog_store::*;

    /// etcd's write-ahead log.
    pub mod etcd_wal {
        // Release 0.1.0 had this type here.
        #[doc(hidden)]
        pub use crate::bench::SegmentWriter;
        pub use raftlog_store::etcd_wal::*;
    }
}
