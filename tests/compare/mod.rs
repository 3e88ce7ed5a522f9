//! Tests of `compare` and `summary`.

mod healthy;
mod learners;
mod logs;
mod lost_commits;
mod members;
mod old_leaders;
mod plan;
mod quorums;
mod starts;
mod summaries;
