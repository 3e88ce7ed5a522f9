//! Tests of `compare` and `summary`.

mod logs;
mod lost_commits;
mod quorums;
mod starts;
mod summaries;
