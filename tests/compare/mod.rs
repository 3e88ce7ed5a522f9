//! Tests of `compare` and `summary`.

mod logs;
mod lost_commits;
mod plan;
mod quorums;
mod starts;
mod summaries;
