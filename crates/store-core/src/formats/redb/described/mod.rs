//! Logs of applications that raftlog does not know by name.
//!
//! A conversion needs two facts about an entry, its index and its term, and two about a node, its term
//! and its vote. So the rows of the redb file stay bytes, and raftlog only learns where these numbers are.
//!
//! # Terms
//! - A *layout* ([`LogLayout`]) names the table and the keys of the entries, and lists the records.
//! - A *record* is a row that the layout lists beside the entries. It belongs to the log or to the state
//!   machine. Its *stable key* is `TABLE/KEY`.
//! - A *field* says where one value is in a row, and its *role* says what that value means.
//! - A *description* ([`RecordedLayout`]) is a layout with the types of its tables and what is known about
//!   its origin. A converted log keeps it in its note.
//! - A *reading* is a layout with its *doubts*. A doubt is either a *guess*, which the user can confirm,
//!   or a *misfit*, which means that the layout does not match the file.
//!
//! # Rules
//! 1. A layout is found in the file (`find`), given by the user (`layout`, `file_section`), or taken from
//!    a FastLog, a backup or a journal (`confirmed`). A caller that needs decoded entries prefers a named
//!    encoding that agrees with the layout (`optional`).
//! 2. The layout is compared with the file (`fit`). Fields in doubt are not used to read (`reading`).
//! 3. `log` reads the entries (`rows`) and the records (`records`), and `salvage` does so in a damaged
//!    file. `marks` and `coverage` answer questions about the vote and the purge mark.
//! 4. A conversion copies the rows unchanged, and stores the description (`recorded`). On FastLog, the
//!    application either goes on writing its records (`newest_vote`) or uses an adapter (`for_adapter`).
//! 5. A rollback updates the records (`rollback`), and writes all rows back (`write`). A field that is
//!    only a guess is an obstacle to the rollback, unless the log keeps its original records (`guesses`).
//!
//! `own_records` replaces steps 4 and 5 for an application that keeps writing all its own records.
//!
//! `no_vote` applies the user's answer about "no vote", and `rival_terms` finds a second number that could be
//! the term. `field` and `key` are the two small languages of a layout. `parts` examines the bytes of a row that no
//! field describes.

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
#[cfg(feature = "tool")]
pub mod layout_text;
mod log;
mod marks;
mod newest_vote;
mod no_vote;
mod optional;
pub mod own_records;
mod parts;
mod reading;
mod recorded;
mod records;
mod rival_terms;
mod rollback;
mod rows;
#[cfg(feature = "tool")]
mod salvage;
mod write;

#[doc(hidden)]
pub use confirmed::ConfirmedLayout;
#[doc(hidden)]
pub use field::{Node, Syntax};
pub use layout::LogLayout;
#[doc(hidden)]
pub use layout::{LayoutPart, VALUE_CHARS_MAX, shortened};
#[doc(hidden)]
pub use newest_vote::settle_vote;
pub use recorded::{RecordedLayout, SCHEMA_NAME};

#[cfg(feature = "tool")]
pub(super) use salvage::DescribedSalvage;
pub(super) use {
    confirmed::without_recorded_layout,
    field::Name,
    find::{Hint, USUAL_ID_MAX, is_one_record, possible_logs, unread_by},
    layout::Role,
    log::{DescribedLog, Found, unread_vote},
    optional::without_optional_layout,
    parts::Part,
    reading::Reading,
    rows::visit_rows,
    write::Writer,
};
pub(in crate::formats) use {
    field::{Field, Number},
    fit::kind_of_row,
    parts::{holds_number, with_number},
    rollback::{Adapted, Returning},
};
