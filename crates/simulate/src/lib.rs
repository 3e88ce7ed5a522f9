//! Simulates power cuts under FastLog and reports what is lost at each durability level. The engine
//! under test is the code that ships.
//!
//! A workload runs on the simulated disk ([`raftlog_vfs::sim`]). The simulator copies the disk at
//! every moment at which the engine's durability promises may change. An image is one state of the
//! disk that a power cut at such a moment may leave. The simulator lists or samples the images of
//! each moment, and has the engine recover each one. The module [`oracle`] tracks what was
//! promised, and decides whether the recovered log is allowed. It shares no code with the engine.
//!
//! The same seed gives the same result on every machine: work is limited by counts, never by time,
//! and all random numbers derive from the seed.

#![doc(hidden)]
mod case;
mod check;
mod cluster;
mod describe;
mod driver;
mod engine;
pub mod experiment;
mod explore;
mod faults;
mod group_loss;
mod jobs;
mod latency;
mod mode;
mod options;
pub mod oracle;
mod outcome;
mod procedures;
pub mod process;
mod raft_fastlog;
mod real_speed;
mod recording;
mod replay;
pub mod run;
#[cfg(test)]
mod selfcheck;
mod shape;
mod shrink;
mod tally;
#[cfg(test)]
mod tests;
mod throughput;
mod trial;
mod workload;
mod worst_crash;

pub use case::Case;
pub use check::Check;
pub use group_loss::{GroupLoss, GroupView};
pub use jobs::{
    JobPaths, TargetJob, copy_file_tree, cut_power_at_every_moment, moments_of_job, replay_job,
    save_image,
};
pub use latency::{DiskModel, measure_disk};
pub use mode::{Flushing, Mode, Strategy};
pub use options::{Engine, IMAGES, Options, Stop};
pub use outcome::{
    Bound, DiskShape, Finding, Flush, ModeResult, Outcome, Promise, Simulated, Summary, Windows,
};
pub use real_speed::SpeedTest;
pub use replay::{Error, Found, Replayed, replay};
pub use run::{Cases, Simulation, simulate};
pub use shape::{LogSample, Shape, ShapeText, StepList, busiest_second, sample_of, shape_of};
pub use throughput::{CALLERS, estimated_entries_per_s};
pub use worst_crash::WorstCrash;
