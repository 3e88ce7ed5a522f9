//! Tests of the command line, and of commands that do not depend on a format.

mod aliases;
mod bad_input;
mod bench;
mod brief;
mod compact;
mod conventions;
mod first_use;
mod generated;
mod grammar;
pub mod guesses;
mod help;
mod inputs;
mod json;
mod newcomer;
mod quiet;
mod remedies;
mod signals;
mod simulate;
mod small_faults;
mod steps;
mod ten_logs;
