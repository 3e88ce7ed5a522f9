//! Names for finding codes. `raftlog explain` describes each code in detail.

/// An index is missing between two entries.
pub const HOLE: &str = "R101";
/// A later entry has a lower term.
pub const FALLING_TERM: &str = "R102";
/// An entry was deleted, but the server brings it back when it loads the log.
pub const GHOST: &str = "R104";
/// Committed entries are missing at the end of the log.
pub const COMMIT_PAST_END: &str = "R105";
/// The current term is lower than the last entry's term, or the vote or commit index is wrong.
pub const WRONG_HARD_STATE: &str = "R106";
/// Entries are missing between the snapshot and the first entry.
pub const GAP_AFTER_SNAPSHOT: &str = "R107";
/// A snapshot and the entry with the same index have different terms.
pub const TERM_MISMATCH: &str = "R108";
/// A snapshot is damaged: its checksum is wrong or missing.
pub const DAMAGED_SNAPSHOT: &str = "R109";
/// The cluster membership is unknown or in doubt.
pub const UNKNOWN_MEMBERS: &str = "R110";
/// An entry has a type that the server does not know.
pub const UNKNOWN_TYPE: &str = "R112";
/// There are entries, but no current term.
pub const NO_TERM: &str = "R113";
/// The log ends with a torn write or with zeros, as after a crash.
pub const TORN_TAIL: &str = "R114";
/// There is damage that a crash cannot explain.
pub const DAMAGE: &str = "R115";
/// Log files are missing or do not belong together.
pub const MISSING_FILES: &str = "R116";
/// The file is a leftover that no server opens.
pub const LEFTOVER: &str = "R117";
/// The state machine has applied more entries than the log has, or fewer than the snapshot.
pub const STATE_MACHINE_DIFFERS: &str = "R118";
/// A database file is damaged.
pub const DAMAGED_DATABASE: &str = "R119";
/// The data is sound, but the server refuses it or reads it wrongly.
pub const SERVER_REFUSES: &str = "R121";
/// An entry cannot be decoded.
pub const UNDECODABLE: &str = "R122";
/// The database's newest commit is damaged, so raftlog used the previous one.
pub const OLDER_DATABASE_COMMIT: &str = "R123";
/// The term, the vote or another stored value is invalid.
pub const IMPOSSIBLE_VALUE: &str = "R125";
/// The log begins after index 1, and raftlog has read no snapshot of the earlier entries.
pub const NO_SNAPSHOT: &str = "R126";
/// The data cannot be checked, for example because the format has no checksums, or has no lock that
/// would reveal a running server.
pub const UNCHECKABLE: &str = "R128";
