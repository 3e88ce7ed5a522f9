//! The commands that a finding of the simulator offers.

use crate::Case;

/// The command that replays `case`. `mode` and `flags` are those that have led to it.
pub(crate) fn replay_command(case: &Case, mode: &str, flags: &str) -> String {
    format!("raftlog simulate --replay {case} {mode}{flags}")
}
