//! A server's state machine that raftlog imitates, so that its items can be read without the server.

use std::ops::ControlFlow;

use serde_json::Value;

use crate::api::{Entries, StoreError};
pub use crate::io::window::Source;

/// Is called with a key, its value, and the offset that was reached.
pub type RowVisitor<'v> = dyn FnMut(&str, &[u8], u64) -> ControlFlow<()> + 'v;

/// How the snapshots and the commands of a server become a list of items.
pub struct StateMachine {
    /// Visits the rows in the state of a snapshot.
    pub rows: fn(&Source, &mut RowVisitor<'_>) -> Result<(), StoreError>,
    /// The name in the key of a row, if the row is an item.
    pub name_in_key: fn(&str) -> Option<&str>,
    /// The value of such a row, in the form of the server's API.
    pub item_in_row: fn(&[u8]) -> Option<Value>,
    /// The name of the item without which the server does not restore this one.
    pub parent_of: fn(&Value) -> Option<&str>,
    /// Whether a log is of this server, if damage has hidden all other signs.
    pub is_own_log: fn(Entries<'_>) -> bool,
}
