//! Tests of `compare` and `summary`.

mod given_members;
mod healthy;
mod learners;
mod logs;
mod lost_commits;
mod many_groups;
mod members;
mod old_leaders;
mod own_order;
mod plan;
mod quorums;
mod starts;
mod summaries;
