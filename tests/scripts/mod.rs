//! raftlog in cron jobs and maintenance scripts.

mod archives;
mod first_use;
mod inputs;
mod live;
mod machines;
mod nightly;
mod verdicts;
mod waiting;
mod wrong_turns;
