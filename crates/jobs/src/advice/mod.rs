//! What the operator should do next, as values.
//!
//! A finding becomes a printed command in four stages:
//!
//! 1. The reader or the server that makes the finding attaches a [`Remedy`](raftlog_model::remedy::Remedy).
//! 2. For a whole node, as in `verify` and `repair`, the job `assess` ranks the remedies as options.
//!    [`Options::steps`] gives each option its command, and puts the [`Step`]s in order. `remedy` words
//!    the remedies that need no such command, and those of a finding that is shown by itself.
//! 3. The command of a step is a [`ShellCommand`], which usually is one [`Invocation`] of raftlog.
//!    [`Locations`] gives it the flags that locate its node, and `consent` decides whether it
//!    gets `--allow-loss`.
//! 4. The command line quotes and prints it, in `src/line/printing.rs`.
//!
//! A hint that repeats the operator's own command with other flags comes from a [`Context`].

pub(crate) mod archives;
mod command;
mod consent;
mod context;
pub(crate) mod deleted_files;
pub mod findings;
pub(crate) mod grants;
pub(crate) mod installing;
mod invocation;
pub(crate) mod later_writes;
pub(crate) mod layout_file;
mod locations;
pub mod names;
mod options;
pub(crate) mod procedure;
pub mod remedy;
pub(crate) mod running;
pub mod sentences;
pub(crate) mod space;
pub(crate) mod step;

pub use command::{Part, ShellCommand, Value, shell};
pub use consent::{Needed, Offer};
pub use context::Context;
pub use invocation::{Argument, Flag, Invocation, Spelling};
pub use locations::{Locations, REDB_FLAGS, flags_of_schema};
pub use options::{Options, Superseding, WordedOption};
pub use step::{Audience, Rank, Step};
