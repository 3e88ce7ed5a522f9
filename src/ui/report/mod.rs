//! Renders command results as text, tables, JSON, CSV and HTML, and shows progress and
//! explanations. Nothing here reads a log.

pub mod archive;
pub(crate) mod bases;
pub(crate) mod causes;
pub(crate) mod changed;
pub mod cluster;
pub(crate) mod contents;
pub(crate) mod diagnosis;
pub mod difference;
pub(crate) mod durability;
mod entry_json;
mod envelope;
pub(crate) mod escapes;
mod exit;
pub mod explain;
pub mod findings;
mod formats;
pub(crate) mod hard_states;
pub(crate) mod history;
pub mod html;
pub(crate) mod json_array;
pub(crate) mod keys;
pub(crate) mod lone_state;
pub mod measured;
pub(crate) mod metrics;
pub mod migration;
pub mod output;
pub mod overview;
mod payload_table;
mod payload_text;
pub mod progress;
pub mod repaired;
pub(crate) mod rewound;
pub(crate) mod rollback;
pub mod schema;
pub mod simulation;
pub(crate) mod space;
pub(crate) mod start;
pub(crate) mod status;
pub mod stream;
mod style;
pub(crate) mod table;
mod verdict;
pub mod words;

pub(crate) use envelope::{Advised, AdvisedEnvelope, Shown, ShownLine};
pub use envelope::{
    Envelope, ErrorNote, Source, SourceFile, SourceLayout, Sources, Summary, document,
};
pub(crate) use envelope::{SourceLine, SummaryLine, line};
pub use exit::{Exit, ExitNote};
pub use formats::Groups;
pub(crate) use formats::{FormatLimits, FormatLine, Formats, SchemaLine};
pub use output::Output;
pub use progress::Progress;
pub use style::{Color, Paint, Stream};
pub use verdict::StoreVerdict;
