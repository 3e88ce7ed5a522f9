//! The documented paths, signatures and traits that release 0.5.0 added. Programs use them,
//! so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, unused_imports, clippy::all)]

use std::fmt::{Debug, Display};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use schemars::JsonSchema;
use serde::Serialize;
use raftlog::{assess, backup, event, fastlog, migrate, model, repair, rewind, store, vfs};

use raftlog_jobs::{assess as _};

fn in_assess() {
    let _: fn(&assess::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> assess::Assessment = assess::Request::run;
    let _: fn(&assess::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> Vec<assess::Assessed> = assess::Request::run_on_each_log;
    let _: fn(&assess::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> Result<(store::DamagedStore, repair::Bases), store::OpenError> = assess::Request::open_damaged;
    let _: fn(&assess::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> Result<assess::Fixed, assess::Error> = assess::Request::repair_in_place;
    let _: fn(&assess::Assessment) -> Option<&assess::Fix> = assess::Assessment::recommended;
    let _: fn(&assess::Assessment) -> &[repair::BaseUse] = assess::Assessment::bases;
    { fn f(assessment: &assess::Assessment) -> impl Iterator<Item = &assess::Fix> { assessment.better_options() } }
    let _: fn(&assess::Cost) -> Option<model::LogIndex> = assess::Cost::last_kept;
    let _: fn(&assess::Fix) -> bool = assess::Fix::changes_node;
    let _: fn(assess::Voters) -> &'static str = assess::Voters::as_str;
    implements!(assess::Assessed: Debug + Send + Sync);
    implements!(assess::Assessment: Debug + Send + Sync);
    implements!(assess::Cost: Clone + Debug + Eq + Send + Sync);
    implements!(assess::Error: std::error::Error + From<migrate::Error> + From<repair::Error> + From<rewind::Error> + From<store::StoreError> + Send + Sync);
    implements!(assess::Fix: Clone + Debug + Send + Sync);
    implements!(assess::Fixed: Debug + Default + Send + Sync);
    implements!(assess::Kind: Clone + Copy + Debug + Eq + Ord + JsonSchema + Serialize + Send + Sync);
    implements!(assess::Need: Clone + Copy + Debug + Eq + JsonSchema + Serialize + Send + Sync);
    implements!(assess::Request: Clone + Debug + Default + Send + Sync);
    implements!(assess::Status: Clone + Copy + Debug + Eq + Ord + JsonSchema + Serialize + Send + Sync);
    implements!(assess::Voters: Clone + Copy + Debug + Eq + Send + Sync);
}

fn in_backup() {
    implements!(backup::Provenance: Clone + Debug + Default + Eq + Ord + JsonSchema + Serialize + Send + Sync);
}

fn in_fastlog() {
    let _: fn(&fastlog::FastLog, fastlog::format::GroupNo) -> u64 = fastlog::FastLog::live_bytes;
}

fn in_model() {
    const _: model::change::Losses = model::change::Losses::IDENTITY;
    const _: model::change::Losses = model::change::Losses::OTHER_FILES;
    let _: fn(model::remedy::Loss) -> &'static str = model::remedy::Loss::as_str;
}

fn in_raftlog_openraft() {
    { async fn f<Own: raftlog_openraft::Switch<C, K> + Into<raftlog_openraft::Builder<raftlog_openraft::LogStore<C, K>>>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<S, E>>>(builder: Own, old: impl Into<PathBuf>, open: impl FnMut(PathBuf) -> F, snapshot_at: impl AsyncFnMut(&mut S, openraft::LogId<C::NodeId>) -> Result<(), E>) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::export_with_snapshot_to::<S, E, F>(builder, old, open, snapshot_at).await } }
    { async fn f<Own: raftlog_openraft::Switch<C, K> + Into<raftlog_openraft::Builder<raftlog_openraft::LogStore<C, K>>>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<Vec<S>, E>>>(builder: Own, old: impl Into<PathBuf>, open: impl FnMut(PathBuf, Vec<String>) -> F, snapshot_at: impl AsyncFnMut(&mut S, openraft::LogId<C::NodeId>) -> Result<(), E>) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::export_groups_with_snapshot_to::<S, E, F>(builder, old, open, snapshot_at).await } }
}

fn in_raftlog_raft_rs() {
    { fn f<Own: raftlog_raft_rs::WritableStorage>(store: &mut Own, first: u64) -> Result<bool, Own::Error> { <Own as raftlog_raft_rs::WritableStorage>::compact_to(store, first) } }
}

fn in_repair() {
    implements!(repair::Bases: Default);
    implements!(repair::BaseUse: Clone + Debug + PartialEq + JsonSchema + Serialize + Send + Sync);
    implements!(repair::Repaired: Clone + Debug + Send + Sync);
    implements!(repair::TakenEntries: Clone + Debug + PartialEq + JsonSchema + Serialize + Send + Sync);
    implements!(repair::Unused: Clone + Debug + PartialEq + JsonSchema + Serialize + Send + Sync);
    implements!(repair::UnusedKind: Clone + Copy + Debug + Eq + Ord + JsonSchema + Serialize + Send + Sync);
}
