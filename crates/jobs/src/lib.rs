//! The work behind the commands of `raftlog`, without its command line. A caller gets the same
//! decisions as an operator; results, refusals and steps are values. [`operations`] has one
//! function for each command, and the other modules have the jobs that these call.

pub mod advice;
#[doc(hidden)]
pub mod archive;
pub mod assess;
pub mod backup;
#[doc(hidden)]
pub mod change;
#[doc(hidden)]
pub mod compact;
pub mod compare;
mod copy;
#[doc(hidden)]
pub mod decode;
#[doc(hidden)]
pub mod deleted_files;
#[doc(hidden)]
pub mod discard;
pub mod dual;
pub mod exit;
pub mod failure;
#[doc(hidden)]
pub mod gate;
#[doc(hidden)]
pub mod histogram;
mod imported_store;
pub mod in_place;
pub mod inspect;
#[doc(hidden)]
pub mod keys;
#[doc(hidden)]
pub mod layout_file;
pub mod live;
pub mod migrate;
#[doc(hidden)]
pub mod node;
pub mod operations;
pub mod recover;
mod rehearsal;
pub mod repair;
pub mod rewind;
#[doc(hidden)]
pub mod runbook;
pub mod session;
#[doc(hidden)]
pub mod source;
mod state_store;
pub mod verify;
#[doc(hidden)]
pub mod words;

#[doc(no_inline)]
pub use raftlog_fastlog as fastlog;
#[doc(no_inline)]
pub use raftlog_model::{self as model, event};
#[doc(hidden)]
pub use raftlog_model::{bytes, rules};
#[doc(no_inline)]
pub use raftlog_store as store;
#[doc(no_inline)]
pub use raftlog_vfs as vfs;
