//! The simulator's test oracle. It records what callers did to a log and what the log promised, and
//! computes what the log must hold after each operation. It uses this history to diagnose logs
//! recovered after a crash.
//!
//! The oracle shares no logic with the engine. Apart from the names of checks and modes, it uses
//! only [`raftlog_model`].

mod diagnosis;
mod history;
mod model;
mod promise;

pub use crate::compat::{Action, Actions};
pub(crate) use diagnosis::judge;
pub use diagnosis::{FailedCheck, diagnose};
pub(crate) use history::Loss;
pub use history::{History, OpNumber, Promises, TERM_KEY, VOTE_KEYS};
pub(crate) use model::{Change, Changes, digest_of};
pub use model::{GroupContents, Model, State};
#[doc(hidden)]
pub use model::{GroupTag, entry_mark, state_mark};
pub use promise::{
    AckStage, Age, MayLose, ModePromise, SYNC_INTERVAL, promise_of, raft_fastlog_row,
};

#[doc(hidden)]
pub use crate::compat::oracle::*;
