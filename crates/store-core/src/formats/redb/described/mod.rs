//! Logs of programs that raftlog does not know by name.
//!
//! A conversion needs two facts about a row, its index and its term, and two about a node, its term
//! and its vote. So rows and records stay bytes, and a [`LogLayout`] only says where these numbers are.
//! One such value is found by `find` or given by the user, held against the file by `fit`, kept in
//! the note of a FastLog, and used by `rollback` and `write`.
//!
//! `field` and `key` are the two small languages of a layout. `rows` walks the entries, `records`
//! reads and updates the rest, and `log` puts both together.

mod confirmed;
mod coverage;
mod field;
mod file_section;
mod find;
mod fit;
mod for_adapter;
mod guesses;
mod key;
mod layout;
mod log;
mod marks;
mod newest_vote;
mod optional;
mod parts;
mod reading;
mod recorded;
mod records;
mod rollback;
mod rows;
mod salvage;
mod write;

#[doc(hidden)]
pub use confirmed::ConfirmedLayout;
pub use layout::LogLayout;
#[doc(hidden)]
pub use layout::{LayoutPart, VALUE_CHARS_MAX, shortened};
#[doc(hidden)]
pub use newest_vote::settle_vote;
pub use recorded::{RecordedLayout, SCHEMA_NAME};

pub(super) use {
    confirmed::without_recorded_layout,
    field::{Name, Node, Syntax},
    find::{Hint, USUAL_ID_MAX, is_one_record, possible_logs, unread_by},
    layout::Role,
    log::{DescribedLog, Found, unread_vote},
    optional::without_optional_layout,
    parts::Part,
    reading::Reading,
    rows::visit_rows,
    salvage::DescribedSalvage,
    write::Writer,
};
pub(in crate::formats) use {
    field::Number,
    parts::{holds_number, with_number},
    rollback::{Adapted, Returning},
};
