//! The work behind the commands of `raftlog`, without its command line. A caller gets the same
//! decisions as an operator; results are values, and remedies are [`model::Remedy`]s.

pub mod archive;
pub mod backup;
pub mod compact;
pub mod compare;
mod compat;
mod copy;
pub mod decode;
pub mod dual;
#[doc(hidden)]
pub mod histogram;
pub mod inspect;
pub mod live;
pub mod migrate;
pub mod node;
pub mod repair;
pub mod runbook;
pub mod verify;

pub use raftlog_fastlog as fastlog;
pub use raftlog_model::{self as model, bytes, event, rules};
pub use raftlog_store as store;
pub use raftlog_vfs as vfs;
