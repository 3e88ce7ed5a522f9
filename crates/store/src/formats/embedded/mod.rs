//! How the log of a program on openraft or raft-rs lies in FastLog. `docs/embedding.md` describes
//! this layout. Migration, the adapters and the readers all use the code here.
//!
//! A *row* is an entry as the program encodes it. A *record* is its vote, its commit index or its
//! last purged entry, likewise encoded. `layout` says which codec and keys a group has. `rows` and
//! `records` convert between the program's bytes and FastLog's fields. `way_back` shows a whole
//! FastLog as the program would hold it in redb.

mod layout;
mod records;
mod rows;
mod way_back;

pub use layout::{GroupLayout, Record, RedbTables};
pub use records::fold_records;
pub use rows::sample_rows;
pub use way_back::WayBack;
