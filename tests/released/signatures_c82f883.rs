//! The documented paths, signatures and traits that release 0.4.0 added. Programs use them,
//! so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, unused_imports, clippy::all)]

use std::fmt::Debug;
use std::fmt::Display;
use std::path::Path;
use std::path::PathBuf;
use std::sync::Arc;
use serde::Serialize;
use raftlog::{backup, dual, event, fastlog, inspect, model, repair, rewind, store, vfs};

use raftlog::fastlog::{ExtendedOptions as _};
use raftlog::model::{change as _};
use raftlog::model::change::{Action as _, Losses as _};
use raftlog_fastlog::{ExtendedOptions as _};
use raftlog_model::{change as _};

fn in_backup() {
    implements!(backup::Packed: From<&'static backup::Backup>);
    implements!(backup::Planned: From<&'static backup::BackupPlan>);
}

fn in_dual() {
    { fn f<L: dual::NodeLog + ?Sized>(x: Arc<L>) -> impl dual::NodeLog { x } }
}

fn in_event() {
    { fn f<O: event::Observer>(x: &std::cell::RefCell<O>) -> impl event::Observer { x } }
}

fn in_fastlog() {
    let _: fn(fastlog::ExtendedOptions, Arc<dyn fastlog::Archive>) -> fastlog::ExtendedOptions = fastlog::ExtendedOptions::with_archive;
    let _: fn(fastlog::ExtendedOptions, u64) -> fastlog::ExtendedOptions = fastlog::ExtendedOptions::with_size_limit;
    implements!(fastlog::ExtendedOptions: From<fastlog::Options>);
    { fn f(a: impl AsRef<Path>, b: impl AsRef<Path>, c: Option<&str>, d: &fastlog::Options) -> Result<(fastlog::FastLog, fastlog::format::GroupNo), fastlog::Error> { fastlog::FastLog::on_disk_replacing(a, b, c, d) } }
    let _: fn(&fastlog::FastLog) -> Result<(), fastlog::Error> = fastlog::FastLog::purge_in_background;
    let _: fn(&fastlog::FastLog) -> Option<fastlog::Error> = fastlog::FastLog::purge_error;
    let _: fn(fastlog::Options, u64) -> fastlog::ExtendedOptions = fastlog::Options::with_size_limit;
}

fn in_inspect() {
    let _: fn(&inspect::EntryQuery) -> bool = inspect::EntryQuery::selects_by_contents;
    implements!(inspect::EntryQuery: From<&'static inspect::EntryOptions>);
}

fn in_model() {
    implements!(model::Fault: From<&'static model::Finding>);
    let _: fn(&model::Remedy) -> Vec<model::change::Action> = model::Remedy::actions;
    let _: fn(&model::Remedy) -> model::change::Losses = model::Remedy::losses;
    let _: model::Rule = model::Rule::UNFINISHED_CHANGE;
    implements!(model::SharedBytes: From<&'static [u8]>);
    implements!(model::change::Action: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: model::change::Losses = model::change::Losses::NONE;
    let _: model::change::Losses = model::change::Losses::ENTRIES;
    let _: model::change::Losses = model::change::Losses::VOTE;
    let _: model::change::Losses = model::change::Losses::ALL;
    let _: fn(model::change::Losses, model::change::Losses) -> model::change::Losses = model::change::Losses::and;
    let _: fn(model::change::Losses, model::change::Losses) -> model::change::Losses = model::change::Losses::beyond;
    let _: fn(model::change::Losses) -> Vec<&'static str> = model::change::Losses::names;
    implements!(model::change::Losses: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);
}

fn in_raftlog_openraft() {
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>, &str) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::redb_layout;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>, u64) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::size_limit;
    { fn f<Own: raftlog_openraft::Codec, T: Serialize>(a: &T) -> Result<Vec<u8>, raftlog_openraft::CodecError> { <Own as raftlog_openraft::Codec>::encode::<T>(a) } }
    { fn f<Own: raftlog_openraft::Codec, T: serde::de::DeserializeOwned>(a: &[u8]) -> Result<T, raftlog_openraft::CodecError> { <Own as raftlog_openraft::Codec>::decode::<T>(a) } }
    let _: fn(&raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>) -> Option<raftlog_raft_rs::Error> = <raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>>::purge_error;
    { async fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: impl Into<PathBuf>) -> Result<raftlog_openraft::LogStore<C, K>, raftlog_openraft::Error> { <raftlog_openraft::LogStore<C, K>>::open(a).await } }
    { fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: impl Into<PathBuf>) -> raftlog_openraft::Builder<raftlog_openraft::LogStore<C, K>> { <raftlog_openraft::LogStore<C, K>>::builder(a) } }
    { fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: &raftlog_openraft::LogStore<C, K>) -> Option<raftlog_openraft::Error> { <raftlog_openraft::LogStore<C, K>>::purge_error(a) } }
    { async fn f<Own: raftlog_openraft::Switch<C, K>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<S, E>>>(a: Own, b: impl Into<PathBuf>, c: impl FnOnce(PathBuf) -> F) -> Result<raftlog_openraft::LogStore<C, K>, raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::import_from::<S, E, F>(a, b, c).await } }
    { async fn f<Own: raftlog_openraft::Switch<C, K>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<Vec<(String, S)>, E>>>(a: Own, b: impl Into<PathBuf>, c: impl FnOnce(PathBuf) -> F) -> Result<raftlog_openraft::Groups<raftlog_openraft::LogStore<C, K>>, raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::import_groups_from::<S, E, F>(a, b, c).await } }
    { async fn f<Own: raftlog_openraft::Switch<C, K>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<S, E>>>(a: Own, b: impl Into<PathBuf>, c: impl FnMut(PathBuf) -> F) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::export_to::<S, E, F>(a, b, c).await } }
    { async fn f<Own: raftlog_openraft::Switch<C, K>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<Vec<S>, E>>>(a: Own, b: impl Into<PathBuf>, c: impl FnMut(PathBuf, Vec<String>) -> F) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::export_groups_to::<S, E, F>(a, b, c).await } }
}

fn in_raftlog_raft_rs() {
    let _: fn(&raftlog_raft_rs::LogStore) -> Option<raftlog_openraft::Error> = raftlog_raft_rs::LogStore::purge_error;
    { fn f<Own: raftlog_raft_rs::Switch, S: raft::Storage, E: Display>(a: Own, b: impl Into<PathBuf>, c: impl FnOnce(PathBuf) -> Result<S, E>) -> Result<raftlog_raft_rs::LogStore, raftlog_openraft::Error> { <Own as raftlog_raft_rs::Switch>::import_from::<S, E>(a, b, c) } }
    { fn f<Own: raftlog_raft_rs::Switch, S: raft::Storage, E: Display>(a: Own, b: impl Into<PathBuf>, c: impl FnOnce(PathBuf) -> Result<Vec<(String, S)>, E>) -> Result<raftlog_openraft::Groups<raftlog_raft_rs::LogStore>, raftlog_openraft::Error> { <Own as raftlog_raft_rs::Switch>::import_groups_from::<S, E>(a, b, c) } }
    { fn f<Own: raftlog_raft_rs::Switch, S: raftlog_raft_rs::WritableStorage, E: Display>(a: Own, b: impl Into<PathBuf>, c: impl FnMut(PathBuf) -> Result<S, E>) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_raft_rs::Switch>::export_to::<S, E>(a, b, c) } }
    { fn f<Own: raftlog_raft_rs::Switch, S: raftlog_raft_rs::WritableStorage, E: Display>(a: Own, b: impl Into<PathBuf>, c: impl FnMut(PathBuf, Vec<String>) -> Result<Vec<S>, E>) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_raft_rs::Switch>::export_groups_to::<S, E>(a, b, c) } }
}

fn in_raftlog_simulate() {
    { fn f<E>(a: &vfs::sim::SimFs, b: &dyn Fn(&vfs::sim::SimFs) -> Result<(), E>) -> Result<Vec<raftlog_simulate::JobMoment>, E> { raftlog_simulate::moments_of_job::<E>(a, b) } }
}

fn in_repair() {
    let _: fn(&repair::Repaired) -> model::change::Losses = repair::Repaired::losses;
}

fn in_rewind() {
    let _: fn(&rewind::Rewound) -> model::change::Losses = rewind::Rewound::losses;
}

fn in_store() {
    implements!(store::Recognised: From<&'static store::Description>);
    implements!(store::servers::Ownership: From<&'static store::Layout>);
}
