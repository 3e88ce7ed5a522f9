//! The commands that Dkron's facts name.

/// Dkron has no command of its own for this.
pub(super) const STATE_VIEWER: &str = "raftlog export DATA_DIR";
