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

pub(crate) use diagnosis::{FailedCheck, judge};
pub(crate) use history::{History, Loss, OpNumber, Promises, TERM_KEY, VOTE_KEYS};
pub(crate) use model::{Change, Changes, GroupContents, Model, State, digest_of};
pub(crate) use promise::ModePromise;
pub(crate) use promise::raft_fastlog_row;
pub use promise::{AckStage, Age, MayLose, SYNC_INTERVAL, promise_of};
