//! The documented paths, signatures and traits that release 0.3.0 added. Programs use them,
//! so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, unused_imports, clippy::all)]

use std::fmt::Debug;
use std::fmt::Display;
use std::hash::Hash;
use std::path::Path;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use schemars::JsonSchema;
use serde::Serialize;
use raftlog::{backup, bench, cli, compare, dual, event, fastlog, inspect, live, migrate, model, node, repair, rewind, store, verify, vfs};

use raftlog::{rewind as _};
use raftlog::backup::{Packed as _, Planned as _, Request as _, Stop as _};
use raftlog::compare::{nodes as _};
use raftlog::compare::nodes::{Compared as _};
use raftlog::fastlog::{format as _, model as _, policy as _, vfs as _};
use raftlog::inspect::{EntryQuery as _, overview_of as _, show_entries as _};
use raftlog::migrate::{LossKind as _};
use raftlog::model::{Finding as _, Rule as _, event as _};
use raftlog::model::remedy::{Procedure as _, ProcedureStep as _};
use raftlog::repair::{Account as _, LostKey as _, Request as _};
use raftlog::rewind::{BeyondLog as _, Cut as _, Error as _, LeftOut as _, Refusal as _, Request as _, Rewound as _, Warning as _, WarningKind as _};
use raftlog::store::{DamagedStore as _, Found as _, Input as _, OpenError as _, OpenStore as _, Owner as _, Recognised as _, open as _, target as _};
use raftlog::store::open::{Cause as _, DamagedStore as _, Found as _, Input as _, OpenError as _, OpenStore as _, recognise as _};
use raftlog::store::servers::{Owner as _, Ownership as _, Recognised as _};
use raftlog::verify::{Problem as _, Report as _, Request as _, Sizes as _};
use raftlog::vfs::{os as _};
use raftlog_fastlog::{AppliedAndSynced as _, Archive as _, ArchiveDir as _, ArchiveOptions as _, Batch as _, Counters as _, Error as _, FastLog as _, Fill as _, Memory as _, Options as _, PastCache as _, Purged as _, PurgedSegment as _, RecoveryReport as _, Refusal as _, Ticket as _, Watermarks as _, format as _, model as _, policy as _, vfs as _};
use raftlog_jobs::{backup as _, compare as _, dual as _, event as _, fastlog as _, inspect as _, live as _, migrate as _, model as _, repair as _, rewind as _, store as _, verify as _, vfs as _};
use raftlog_model::{Candidate as _, Durability as _, Entry as _, EntryKind as _, Fault as _, FaultKind as _, Finding as _, Findings as _, GroupId as _, HardState as _, IndexRange as _, IoError as _, LogId as _, LogIndex as _, LogState as _, Place as _, Remedy as _, Rule as _, Selection as _, Severity as _, SharedBytes as _, StableValue as _, Term as _, Vote as _, event as _, remedy as _};
use raftlog_openraft::{Adaptor as _, Fill as _, Flush as _, Memory as _, PastCache as _, Record as _, Switch as _};
use raftlog_openraft::v0_9::{Adaptor as _, Switch as _};
use raftlog_raft_rs::{Fill as _, Flush as _, Memory as _, PastCache as _, Record as _, Switch as _, WritableStorage as _};
use raftlog_simulate::{AckTimes as _, Bound as _, CALLERS as _, Case as _, Check as _, ClusterResult as _, Cuts as _, DiskModel as _, DiskShape as _, DiskTimes as _, Engine as _, Error as _, FaultResult as _, FileTree as _, Finding as _, FirstBad as _, Flush as _, Flushing as _, Found as _, IMAGES as _, JobMoment as _, JobPaths as _, JobResult as _, LogSample as _, Mode as _, ModeResult as _, Options as _, Outcome as _, Promise as _, Quantiles as _, Replayed as _, Shape as _, ShapeText as _, Simulated as _, SpeedTest as _, StepList as _, Stop as _, Summary as _, TargetJob as _, Windows as _, WorkloadShape as _, busiest_second as _, copy_file_tree as _, cut_power_at_every_moment as _, measure_disk as _, moments_of_job as _, oracle as _, process as _, replay as _, replay_job as _, sample_of as _, save_image as _, shape_of as _, simulate as _, simulate_without_cases as _};
use raftlog_simulate::oracle::{AckStage as _, Action as _, Actions as _, Age as _, FailedCheck as _, GroupContents as _, History as _, MayLose as _, ModePromise as _, Model as _, OpNumber as _, Promises as _, SYNC_INTERVAL as _, State as _, TERM_KEY as _, VOTE_KEYS as _, diagnose as _, promise_of as _, raft_fastlog_row as _};
use raftlog_simulate::process::{ChildMessage as _, ProcessResult as _, Round as _, Rounds as _, TOLD_BYTES as _, Task as _, work as _};
use raftlog_store::{DamagedStore as _, Format as _, Found as _, Input as _, Level as _, Located as _, LogSource as _, OpenError as _, OpenOptions as _, OpenStore as _, Owner as _, Recognised as _, RedbSchema as _, Store as _, StoreError as _, open as _, servers as _, target as _, unwatched as _};
use raftlog_vfs::{Clock as _, Fs as _, Vfs as _, os as _};

fn in_backup() {
    implements!(backup::Packed: Clone + Debug + From<&'static backup::Backup> + Send + Sync);
    implements!(backup::Planned: Clone + Debug + From<&'static backup::BackupPlan> + Send + Sync);
    let _: fn(backup::BackupOptions) -> backup::Request = backup::Request::new;
    let _: fn(&backup::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, backup::Destination<'_>, &mut dyn event::Observer) -> Result<backup::Packed, backup::Stop> = backup::Request::run;
    let _: fn(&backup::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, Option<&Path>) -> Result<backup::Planned, backup::Stop> = backup::Request::plan;
    implements!(backup::Request: Clone + Send + Sync);
    implements!(backup::Stop: Debug + Display + From<backup::Error> + From<backup::Failure> + From<live::Error> + From<store::OpenError> + Send + Sync + std::error::Error);
    let _: fn(&Arc<dyn vfs::Fs>, backup::Source, &Path, backup::RestoreOptions, &mut dyn event::Observer) -> Result<backup::Restored, backup::Error> = backup::restore;
}

fn in_cli() {
    let _: fn() -> clap::Command = cli::command;
    let _: fn() -> std::process::ExitCode = cli::run;
}

fn in_compare() {
    let _: fn(&dyn store::Store, &dyn store::Store, &compare::Options, &mut dyn event::Observer) -> Result<compare::Outcome, compare::Error> = compare::diff;
    { fn f<'s>(x: compare::nodes::Compared<'s>) -> impl Clone + Copy { x } }
    let _: fn(&compare::nodes::Comparison) -> Result<(&compare::nodes::GroupVerdict, &compare::nodes::NodeView), compare::recover::Refusal> = compare::nodes::Comparison::node_to_move;
    let _: fn(&dyn vfs::Fs, &[(&str, Result<compare::nodes::Compared<'_>, &str>)], Option<&model::GroupId>, model::remedy::Wording, &mut dyn event::Observer) -> Result<compare::nodes::Comparison, compare::Error> = compare::nodes::Comparison::of_nodes;
    let _: fn(&compare::nodes::Comparison) -> Option<&compare::nodes::Conflict> = compare::nodes::Comparison::serious_conflict;
    let _: fn(&compare::nodes::Comparison) -> bool = compare::nodes::Comparison::lacks_majority;
    let _: fn(&compare::nodes::Comparison) -> Result<(&compare::nodes::GroupVerdict, &compare::nodes::NodeView), compare::recover::Refusal> = compare::nodes::Comparison::node_to_keep;
    let _: fn(&compare::nodes::Comparison) -> compare::nodes::Standing = compare::nodes::Comparison::standing;
    let _: fn(&[u8]) -> bool = compare::summary::Summary::begins;
    let _: fn(&compare::summary::Summary) -> String = compare::summary::Summary::to_json;
    let _: fn(&[u8]) -> Result<compare::summary::Summary, compare::summary::NoSummary> = compare::summary::Summary::from_json;
    let _: fn(String, PathBuf, u64, String) -> compare::summary::Summary = compare::summary::Summary::of_unopened;
    let _: fn(&dyn vfs::Fs, store::Input<'_>, String, PathBuf, u64, model::remedy::Wording, &mut dyn event::Observer) -> Result<compare::summary::Summary, compare::Error> = compare::summary::Summary::of_store;
    let _: fn(&compare::summary::Summary) -> Result<(&node::NodeState, &store::Recognised), &str> = compare::summary::Summary::node_state;
}

fn in_dual() {
    let _: fn(Box<dyn dual::NodeLog>, Box<dyn dual::NodeLog>) -> dual::DualLog = dual::DualLog::new;
    let _: fn(&dual::DualLog, &[dual::Change]) -> Result<(), dual::Error> = dual::DualLog::write;
    let _: fn(&dual::DualLog) -> Result<(), dual::Error> = dual::DualLog::purge;
    let _: fn(&dual::DualLog, &model::GroupId) -> Result<Option<model::LogState>, dual::Error> = dual::DualLog::state;
    let _: fn(&dual::DualLog, &model::GroupId, model::IndexRange) -> Result<Vec<model::Entry>, dual::Error> = dual::DualLog::entries;
    let _: fn(&dual::DualLog) -> Result<Vec<model::GroupId>, dual::Error> = dual::DualLog::groups;
    let _: fn(&dual::DualLog) -> Result<u64, dual::Error> = dual::DualLog::catch_up;
    let _: fn(&dual::DualLog) -> Result<u64, dual::Error> = dual::DualLog::compare;
    let _: fn(&dual::DualLog) -> Result<(), dual::Error> = dual::DualLog::switch_over;
    let _: fn(&dual::DualLog) -> (Vec<dual::Finding>, u64) = dual::DualLog::findings;
    let _: fn(dual::DualLog) -> dual::Logs = dual::DualLog::into_logs;
    let _: usize = dual::FINDINGS_MAX;
    { fn f<L: dual::NodeLog + ?Sized>(x: Arc<L>) -> impl dual::NodeLog { x } }
}

fn in_event() {
    { fn f<O: event::Observer>(x: &std::cell::RefCell<O>) -> impl event::Observer { x } }
}

fn in_fastlog() {
    let _: fn(model::LogIndex) -> fastlog::AppliedAndSynced = fastlog::AppliedAndSynced::through;
    let _: fn(fastlog::AppliedAndSynced) -> model::LogIndex = fastlog::AppliedAndSynced::index;
    let _: fn(fastlog::ArchiveDir) -> fastlog::ArchiveDir = fastlog::ArchiveDir::compressed;
    let _: fn(&fastlog::ArchiveOptions, Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path) -> Result<fastlog::FastLog, fastlog::Error> = fastlog::ArchiveOptions::create;
    let _: fn(&fastlog::ArchiveOptions, Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path) -> Result<fastlog::FastLog, fastlog::Error> = fastlog::ArchiveOptions::open;
    let _: fn(&fastlog::ArchiveOptions, Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path) -> Result<fastlog::FastLog, fastlog::Error> = fastlog::ArchiveOptions::open_or_create;
    let _: fn() -> fastlog::Batch = fastlog::Batch::new;
    let _: fn(&fastlog::Batch) -> bool = fastlog::Batch::is_empty;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, &[model::Entry]) -> Result<(), fastlog::Refusal> = fastlog::Batch::append;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, model::LogIndex) = fastlog::Batch::truncate;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, model::LogId, fastlog::AppliedAndSynced) = fastlog::Batch::compact;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, &model::SnapshotNote, fastlog::AppliedAndSynced) -> Result<(), fastlog::Refusal> = fastlog::Batch::snapshot_marker;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, &model::SnapshotNote) -> Result<(), fastlog::Refusal> = fastlog::Batch::snapshot_note;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, model::LogId) = fastlog::Batch::start_after;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, &model::HardState) -> Result<(), fastlog::Refusal> = fastlog::Batch::hard_state;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, &[u8], &model::StableValue) -> Result<(), fastlog::Refusal> = fastlog::Batch::set_stable;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, &[u8]) -> Result<(), fastlog::Refusal> = fastlog::Batch::remove_stable;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo, &model::GroupId, Option<&str>, &[u8]) -> Result<(), fastlog::Refusal> = fastlog::Batch::name_group;
    let _: fn(&mut fastlog::Batch, fastlog::format::GroupNo) = fastlog::Batch::remove_group;
    let _: fn(&fastlog::Error) -> bool = fastlog::Error::is_full;
    let _: fn(Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path, &fastlog::Options) -> Result<fastlog::FastLog, fastlog::Error> = fastlog::FastLog::create;
    let _: fn(Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path, &fastlog::Options) -> Result<fastlog::FastLog, fastlog::Error> = fastlog::FastLog::open;
    let _: fn(Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path, &fastlog::Options) -> Result<fastlog::FastLog, fastlog::Error> = fastlog::FastLog::open_or_create;
    let _: fn(&fastlog::FastLog) -> &fastlog::RecoveryReport = fastlog::FastLog::recovery;
    let _: fn(&fastlog::FastLog) -> fastlog::format::Settings = fastlog::FastLog::settings;
    let _: fn(&fastlog::FastLog) -> fastlog::policy::Promise = fastlog::FastLog::promise;
    let _: fn(&fastlog::FastLog, &model::GroupId) -> Option<fastlog::format::GroupNo> = fastlog::FastLog::group;
    let _: fn(&fastlog::FastLog) -> Vec<(model::GroupId, fastlog::format::GroupNo)> = fastlog::FastLog::groups;
    let _: fn(&fastlog::FastLog, &model::GroupId) -> Result<fastlog::format::GroupNo, fastlog::Error> = fastlog::FastLog::create_group;
    let _: fn(&fastlog::FastLog, &model::GroupId, Option<&str>, &[u8]) -> Result<fastlog::format::GroupNo, fastlog::Error> = fastlog::FastLog::create_group_with;
    let _: fn(&fastlog::FastLog, &model::GroupId) -> Result<fastlog::format::GroupNo, fastlog::Error> = fastlog::FastLog::group_or_create;
    let _: fn(&fastlog::FastLog, fastlog::Batch) -> Result<fastlog::Ticket, fastlog::Error> = fastlog::FastLog::submit;
    let _: fn(&fastlog::FastLog, fastlog::Batch) -> Result<Result<fastlog::Ticket, fastlog::Batch>, fastlog::Error> = fastlog::FastLog::try_submit;
    let _: fn(&fastlog::FastLog, fastlog::Batch) -> Result<(), fastlog::Error> = fastlog::FastLog::write;
    let _: fn(&fastlog::FastLog) -> Result<fastlog::Watermarks, fastlog::Error> = fastlog::FastLog::sync;
    let _: fn(&fastlog::FastLog) -> u64 = fastlog::FastLog::kept_bytes;
    let _: fn(&fastlog::FastLog) -> fastlog::Counters = fastlog::FastLog::counters;
    let _: fn(&fastlog::FastLog) -> fastlog::Watermarks = fastlog::FastLog::watermarks;
    let _: fn(&fastlog::FastLog, fastlog::format::GroupNo) -> fastlog::Watermarks = fastlog::FastLog::group_watermarks;
    let _: fn(&fastlog::FastLog, fastlog::OpNo, fastlog::policy::Ack, Duration) -> Option<Result<(), fastlog::Error>> = fastlog::FastLog::wait_until;
    let _: fn(&fastlog::FastLog) -> Duration = fastlog::FastLog::now;
    let _: fn(&fastlog::FastLog, fastlog::format::GroupNo) -> Option<model::LogState> = fastlog::FastLog::state;
    let _: fn(&fastlog::FastLog, fastlog::format::GroupNo, model::LogIndex) -> Result<Option<model::Entry>, fastlog::Error> = fastlog::FastLog::read;
    let _: fn(&fastlog::FastLog, fastlog::format::GroupNo, model::LogIndex) -> Option<model::Term> = fastlog::FastLog::term;
    let _: fn(&fastlog::FastLog, fastlog::format::GroupNo, model::IndexRange) -> Option<Vec<model::Entry>> = fastlog::FastLog::entries_in_memory;
    let _: fn(&fastlog::FastLog) -> Result<fastlog::Purged, fastlog::Error> = fastlog::FastLog::purge;
    let _: fn(&fastlog::FastLog) -> Result<Option<Duration>, fastlog::Error> = fastlog::FastLog::step;
    let _: fn(fastlog::FastLog) -> Result<(), fastlog::Error> = fastlog::FastLog::close;
    let _: fastlog::Memory = fastlog::Memory::EAGER;
    let _: fastlog::Memory = fastlog::Memory::LAZY;
    let _: fn(fastlog::Options, Arc<dyn fastlog::Archive>) -> fastlog::ArchiveOptions = fastlog::Options::with_archive;
    let _: fn(&fastlog::Ticket) -> fastlog::OpNo = fastlog::Ticket::op;
    let _: fn(&fastlog::Ticket) -> fastlog::policy::Ack = fastlog::Ticket::ack;
    let _: fn(&fastlog::Ticket) -> Option<Result<(), fastlog::Error>> = fastlog::Ticket::outcome;
    let _: fn(&fastlog::Ticket) -> Result<(), fastlog::Error> = fastlog::Ticket::wait;
    let _: fn(&fastlog::Ticket, fastlog::policy::Ack) -> Result<(), fastlog::Error> = fastlog::Ticket::wait_for;
    let _: fn(&fastlog::Ticket, fastlog::policy::Ack, Duration) -> Option<Result<(), fastlog::Error>> = fastlog::Ticket::wait_until;
    let _: fn(&fastlog::Ticket, fastlog::policy::Ack) -> fastlog::Reaching = fastlog::Ticket::reaching;
    let _: fn(&fastlog::Watermarks, fastlog::policy::Ack) -> fastlog::OpNo = fastlog::Watermarks::at;
    let _: fastlog::policy::Flush = fastlog::policy::Flush::BATCH;
}

fn in_inspect() {
    implements!(inspect::EntryQuery: Clone + Debug + Default + From<&'static inspect::EntryOptions> + Send + Sync);
    let _: fn(&inspect::Filter) -> bool = inspect::Filter::selects_by_contents;
    let _: fn(&inspect::Filter) -> bool = inspect::Filter::selects_by_time;
    let _: [inspect::PayloadMode; 7] = inspect::PayloadMode::ALL;
    let _: fn(inspect::PayloadMode) -> &'static str = inspect::PayloadMode::as_str;
    let _: fn(store::Input<'_>, Option<&model::GroupId>, bool, &mut dyn event::Observer) -> Result<inspect::Outcome, inspect::Error> = inspect::overview_of;
    let _: fn(&dyn store::Store, &inspect::EntryQuery, &mut dyn FnMut(inspect::EntryItem<'_>) -> std::ops::ControlFlow<()>, &mut dyn event::Observer) -> Result<inspect::Streamed, inspect::Error> = inspect::show_entries;
}

fn in_live() {
    let _: fn(PathBuf) -> live::Options = live::Options::new;
}

fn in_migrate() {
    let _: migrate::LossKind = migrate::LossKind::APPENDED_AT;
    let _: migrate::LossKind = migrate::LossKind::EXTENSIONS;
    let _: migrate::LossKind = migrate::LossKind::UNKNOWN_FIELDS;
    let _: migrate::LossKind = migrate::LossKind::COMMIT_INDEX;
    let _: migrate::LossKind = migrate::LossKind::VOTE_CANDIDATE;
    let _: migrate::LossKind = migrate::LossKind::STABLE_KEYS;
    let _: migrate::LossKind = migrate::LossKind::SNAPSHOT_MARKER;
    let _: migrate::LossKind = migrate::LossKind::ENTRY_KIND;
    let _: migrate::LossKind = migrate::LossKind::TERM;
    let _: migrate::LossKind = migrate::LossKind::HOLE;
    let _: migrate::LossKind = migrate::LossKind::GROUPS;
    let _: migrate::LossKind = migrate::LossKind::SUPERSEDED_RECORDS;
    let _: migrate::LossKind = migrate::LossKind::PAYLOADS;
    let _: migrate::LossKind = migrate::LossKind::OTHER_TABLES;
    let _: migrate::LossKind = migrate::LossKind::STATE_MACHINE;
    let _: migrate::LossKind = migrate::LossKind::STALE_STATE_MACHINE;
    let _: &'static [migrate::LossKind] = migrate::LossKind::ALL;
    let _: fn(migrate::LossKind) -> &'static str = migrate::LossKind::as_str;
    let _: fn(migrate::LossKind) -> &'static str = migrate::LossKind::meaning;
    let _: fn(migrate::LossKind) -> bool = migrate::LossKind::is_only_reported;
    implements!(migrate::LossKind: Clone + Copy + Debug + Display + Eq + From<migrate::LossName> + Hash + Ord + PartialEq + PartialOrd + Send + Sync);
    let _: &'static [migrate::LossName] = migrate::LossName::ALL;
    let _: fn(migrate::LossName) -> &'static str = migrate::LossName::as_str;
    let _: fn(migrate::LossName) -> &'static str = migrate::LossName::meaning;
    let _: fn(migrate::LossName) -> bool = migrate::LossName::is_only_reported;
    implements!(migrate::LossName: From<migrate::LossKind>);
    { fn f<'any>(x: migrate::RealTargets<'any>) -> impl migrate::Ends { x } }
    let _: fn(store::Format) -> migrate::Request = migrate::Request::to;
    let _: fn(&migrate::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &Path, &mut dyn event::Observer) -> Result<migrate::Outcome, migrate::Error> = migrate::Request::convert;
    let _: fn(&migrate::Request, store::Input<'_>, store::target::Target, Option<migrate::OtherTables<'_>>, &migrate::RealTargets<'_>, &mut dyn event::Observer) -> Result<migrate::Outcome, migrate::Error> = migrate::Request::run_on;
    let _: fn(&migrate::Request, &store::Recognised, &model::Findings) -> bool = migrate::Request::is_replacement;
    let _: fn(&migrate::Request, &model::Findings) -> bool = migrate::Request::has_warning;
}

fn in_model() {
    let _: [model::Durability; 3] = model::Durability::ALL;
    let _: fn(model::Durability) -> i8 = model::Durability::as_i8;
    let _: fn(i8) -> Option<model::Durability> = model::Durability::from_i8;
    let _: fn(model::Durability) -> &'static str = model::Durability::as_str;
    let _: fn(&model::Entry, &model::Entry, &model::EntryFields) -> Option<model::Field> = model::Entry::difference;
    let _: fn(model::LogIndex, model::Term, &[u8]) -> model::Entry = model::Entry::command;
    let _: fn(&model::Entry) -> model::LogId = model::Entry::id;
    let _: fn(&model::Entry, Option<model::Place>) -> model::EntryHead = model::Entry::head;
    let _: fn(&model::Entry) -> &[u8] = model::Entry::payload_bytes;
    let _: fn(&model::Entry) -> &[u8] = model::Entry::extensions_bytes;
    let _: [model::EntryKind; 9] = model::EntryKind::ALL;
    let _: fn(model::EntryKind) -> &'static str = model::EntryKind::as_str;
    let _: fn(model::Code, model::FaultKind) -> model::Fault = model::Fault::new;
    let _: fn(model::Fault, model::Place) -> model::Fault = model::Fault::at;
    let _: fn(model::Fault, &model::GroupId) -> model::Fault = model::Fault::in_group;
    let _: fn(model::Fault, model::LogIndex) -> model::Fault = model::Fault::at_index;
    let _: fn(model::Fault, model::Term) -> model::Fault = model::Fault::at_term;
    let _: fn(model::Fault, model::Severity) -> model::Fault = model::Fault::as_severity;
    let _: fn(&model::Fault, &model::Fault) -> bool = model::Fault::repeats;
    implements!(model::Fault: From<&'static model::Finding>);
    let _: fn(&model::FaultKind) -> Option<String> = model::FaultKind::expected;
    let _: fn(&model::FaultKind) -> Option<String> = model::FaultKind::found;
    let _: fn(model::Rule, model::FaultKind) -> model::Finding = model::Finding::new;
    let _: fn(&model::Finding) -> Option<&model::Remedy> = model::Finding::remedy;
    { fn f(a: &model::Finding) -> impl Iterator<Item = &model::remedy::Precaution> { model::Finding::precautions(a) } }
    let _: fn(&model::Finding) -> Option<&Path> = model::Finding::file;
    let _: fn(&model::Finding) -> bool = model::Finding::is_error;
    implements!(model::Finding: Clone + Debug + Display + Eq + From<model::Fault> + PartialEq + Send + Sync);
    let _: usize = model::Findings::KEPT_PER_CODE;
    { fn f(a: &mut model::Findings, b: impl Into<model::Finding>) { model::Findings::push(a, b) } }
    { fn f(a: &model::Findings) -> impl Iterator<Item = &model::Finding> + Clone { model::Findings::iter(a) } }
    let _: fn(&model::Findings) -> Vec<&model::Finding> = model::Findings::by_place;
    { fn f(a: &model::Findings) -> impl Iterator<Item = (model::Rule, u64, u64)> { model::Findings::counts(a) } }
    let _: fn(&model::Findings, model::Rule) -> u64 = model::Findings::with_code;
    let _: fn(&model::Findings) -> u64 = model::Findings::total;
    let _: fn(&model::Findings) -> u64 = model::Findings::errors;
    let _: fn(&model::Findings) -> u64 = model::Findings::warnings;
    let _: fn(&model::Findings) -> u64 = model::Findings::infos;
    let _: fn(&model::Findings) -> Option<model::Severity> = model::Findings::worst;
    let _: fn(&model::Findings) -> bool = model::Findings::is_sound;
    let _: fn(&mut model::Findings, model::Findings) = model::Findings::merge;
    let _: fn(model::Findings) -> model::Findings = model::Findings::without_infos;
    implements!(model::Findings: Extend<model::Finding> + FromIterator<model::Finding>);
    let _: fn(&str) -> model::GroupId = model::GroupId::named;
    let _: fn(&model::GroupId) -> Option<&str> = model::GroupId::name;
    let _: model::IndexRange = model::IndexRange::ALL;
    let _: fn(model::LogIndex, model::LogIndex) -> Option<model::IndexRange> = model::IndexRange::new;
    let _: fn(model::LogIndex) -> model::IndexRange = model::IndexRange::single;
    let _: fn(model::IndexRange) -> model::LogIndex = model::IndexRange::first;
    let _: fn(model::IndexRange) -> model::LogIndex = model::IndexRange::last;
    let _: fn(model::IndexRange, model::LogIndex) -> bool = model::IndexRange::contains;
    let _: fn(model::IndexRange, model::IndexRange) -> Option<model::IndexRange> = model::IndexRange::intersection;
    let _: fn(model::IndexRange) -> u64 = model::IndexRange::count;
    let _: fn(model::IndexRange) -> String = model::IndexRange::words;
    let _: fn(model::IoError, u64) -> model::IoError = model::IoError::at;
    let _: fn(model::LogIndex) -> Option<model::LogIndex> = model::LogIndex::next;
    let _: fn(model::LogIndex) -> Option<model::LogIndex> = model::LogIndex::previous;
    let _: fn(&model::LogState, &model::LogState, &model::StateFields) -> Vec<model::StateDifference> = model::LogState::differences;
    let _: fn(&model::LogState, &[u8]) -> bool = model::LogState::repeats_hard_state;
    let _: fn(&model::LogState) -> Option<model::LogId> = model::LogState::committed_id;
    let _: fn(&model::LogState) -> Option<model::LogId> = model::LogState::snapshot_id;
    let _: fn(&model::Remedy) -> model::remedy::Loss = model::Remedy::loses;
    implements!(model::Remedy: From<model::remedy::Procedure>);
    let _: model::Rule = model::Rule::HOLE;
    let _: model::Rule = model::Rule::FALLING_TERM;
    let _: model::Rule = model::Rule::CONFLICTING_ENTRIES;
    let _: model::Rule = model::Rule::GHOST;
    let _: model::Rule = model::Rule::COMMIT_BEYOND_LOG;
    let _: model::Rule = model::Rule::LOW_TERM;
    let _: model::Rule = model::Rule::GAP_AFTER_SNAPSHOT;
    let _: model::Rule = model::Rule::TERM_MISMATCH;
    let _: model::Rule = model::Rule::BROKEN_SNAPSHOT;
    let _: model::Rule = model::Rule::DOUBTFUL_MEMBERS;
    let _: model::Rule = model::Rule::OVERSIZED_ENTRY;
    let _: model::Rule = model::Rule::UNKNOWN_ENTRY;
    let _: model::Rule = model::Rule::MISSING_TERM;
    let _: model::Rule = model::Rule::TORN_WRITE;
    let _: model::Rule = model::Rule::DAMAGE;
    let _: model::Rule = model::Rule::MISSING_FILES;
    let _: model::Rule = model::Rule::STRAY_FILES;
    let _: model::Rule = model::Rule::STATE_MISMATCH;
    let _: model::Rule = model::Rule::DAMAGED_DATABASE;
    let _: model::Rule = model::Rule::WRONG_INDEX;
    let _: model::Rule = model::Rule::REFUSED_DATA;
    let _: model::Rule = model::Rule::UNDECODABLE;
    let _: model::Rule = model::Rule::OLDER_COMMIT;
    let _: model::Rule = model::Rule::TRAILING_BYTES;
    let _: model::Rule = model::Rule::IMPOSSIBLE_STATE;
    let _: model::Rule = model::Rule::UNSEEN_SNAPSHOT;
    let _: model::Rule = model::Rule::UNFIT_INDEX;
    let _: model::Rule = model::Rule::UNCHECKED;
    let _: model::Rule = model::Rule::WASTED_SPACE;
    let _: model::Rule = model::Rule::HARMFUL_START;
    let _: model::Rule = model::Rule::ALARM;
    let _: model::Rule = model::Rule::NO_ACCESS;
    let _: model::Rule = model::Rule::STATES_DIFFER;
    let _: model::Rule = model::Rule::REMOVED_NODE;
    let _: model::Rule = model::Rule::CHANGED_VALUE;
    let _: model::Rule = model::Rule::LOST_COMMIT;
    let _: &'static [model::Rule] = model::Rule::ALL;
    let _: fn(model::Rule) -> &'static str = model::Rule::title;
    let _: fn(model::Rule) -> model::Severity = model::Rule::severity;
    let _: fn(&str) -> Option<model::Rule> = model::Rule::parse;
    implements!(model::Rule: Clone + Copy + Debug + Display + Eq + From<model::Code> + Hash + JsonSchema + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);
    let _: model::Selection = model::Selection::ALL;
    let _: fn(model::Selection, Option<u64>) -> Option<(u64, u64)> = model::Selection::resolve;
    let _: fn(model::Selection) -> bool = model::Selection::needs_highest;
    let _: fn(model::Severity) -> &'static str = model::Severity::as_str;
    let _: fn(&model::SharedBytes) -> usize = model::SharedBytes::len;
    let _: fn(&model::SharedBytes) -> bool = model::SharedBytes::is_empty;
    let _: fn(&model::SharedBytes, std::ops::Range<usize>) -> Option<model::SharedBytes> = model::SharedBytes::slice;
    let _: fn(&model::SharedBytes) -> model::SharedBytes = model::SharedBytes::detached;
    let _: fn(&model::SharedBytes) -> usize = model::SharedBytes::held_bytes;
    implements!(model::SharedBytes: From<&'static [u8]>);
    let _: fn(&[u8]) -> model::StableValue = model::StableValue::bytes;
    let _: fn(&model::StableValue) -> Option<u64> = model::StableValue::as_u64;
    let _: fn(&model::StableValue, &model::StableValue) -> bool = model::StableValue::means_same;
    let _: fn(model::Remedy, Arc<Path>) -> model::remedy::Advice = model::remedy::Advice::specific;
    let _: fn(model::Remedy, Arc<Path>) -> model::remedy::Advice = model::remedy::Advice::usual;
    let _: fn(&model::remedy::Advice) -> bool = model::remedy::Advice::is_untold;
    implements!(model::remedy::Procedure: Clone + Debug + Eq + PartialEq + Send + Sync);
    implements!(model::remedy::ProcedureStep: Clone + Debug + Eq + PartialEq + Send + Sync);
}

fn in_raftlog_openraft() {
    { fn f<C: openraft::RaftTypeConfig, S: openraft::storage::RaftStorage<C>>(a: S) -> (raftlog_openraft::Adaptor<C, S>, raftlog_openraft::Adaptor<C, S>) { <raftlog_openraft::Adaptor<C, S>>::new(a) } }
    { async fn f<C: openraft::RaftTypeConfig, S: openraft::storage::RaftStorage<C>>(a: &raftlog_openraft::Adaptor<C, S>) -> impl std::ops::Deref<Target = S> { <raftlog_openraft::Adaptor<C, S>>::storage(a).await } }
    { async fn f<C: openraft::RaftTypeConfig, S: openraft::storage::RaftStorage<C>>(a: &raftlog_openraft::Adaptor<C, S>) -> impl std::ops::DerefMut<Target = S> { <raftlog_openraft::Adaptor<C, S>>::storage_mut(a).await } }
    { fn f<C, S>(x: raftlog_openraft::Adaptor<C, S>) -> impl Send + Sync where S: Send + Sync { x } }
    { fn f<C: Debug, S: Debug>(x: raftlog_openraft::Adaptor<C, S>) -> impl Debug { x } }
    { fn f<C, S>(x: raftlog_openraft::Adaptor<C, S>) -> impl Clone { x } }
    { fn f<C: openraft::RaftTypeConfig, S: openraft::storage::RaftStorage<C>>(x: raftlog_openraft::Adaptor<C, S>) -> impl openraft::storage::RaftLogReader<C> + openraft::storage::RaftLogStorage<C> + openraft::storage::RaftStateMachine<C> { x } }
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>, raftlog_raft_rs::Record, &str) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::redb_key_of;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>, raftlog_raft_rs::Record, &str) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::redb_optional_key_of;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::beside_other_logs;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>, PathBuf) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::beside;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::sync_commit_index;
    { fn f<Own: raftlog_openraft::Codec, T: Serialize>(a: &T) -> Result<Vec<u8>, raftlog_openraft::CodecError> { <Own as raftlog_openraft::Codec>::encode::<T>(a) } }
    { fn f<Own: raftlog_openraft::Codec, T: serde::de::DeserializeOwned>(a: &[u8]) -> Result<T, raftlog_openraft::CodecError> { <Own as raftlog_openraft::Codec>::decode::<T>(a) } }
    let _: fn(&raftlog_openraft::Error) -> bool = raftlog_openraft::Error::is_full;
    let _: fn(&raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>, &str) -> Result<(), raftlog_raft_rs::Error> = <raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>>::remove;
    let _: fn(raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>) -> Result<(), raftlog_raft_rs::Error> = <raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>>::close;
    { async fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: impl Into<PathBuf>) -> Result<raftlog_openraft::LogStore<C, K>, raftlog_openraft::Error> { <raftlog_openraft::LogStore<C, K>>::open(a).await } }
    { fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: impl Into<PathBuf>) -> raftlog_openraft::Builder<raftlog_openraft::LogStore<C, K>> { <raftlog_openraft::LogStore<C, K>>::builder(a) } }
    { async fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: &raftlog_openraft::LogStore<C, K>) -> Result<(), raftlog_openraft::Error> { <raftlog_openraft::LogStore<C, K>>::sync(a).await } }
    { async fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: raftlog_openraft::LogStore<C, K>) -> Result<(), raftlog_openraft::Error> { <raftlog_openraft::LogStore<C, K>>::close(a).await } }
    { fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(x: raftlog_openraft::LogStore<C, K>) -> impl openraft::storage::RaftLogStorage<C> { x } }
    let _: fn(&str) -> Option<raftlog_openraft::Record> = raftlog_openraft::Record::named;
    { async fn f<Own: raftlog_openraft::Switch<C, K>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<S, E>>>(a: Own, b: impl Into<PathBuf>, c: impl FnOnce(PathBuf) -> F) -> Result<raftlog_openraft::LogStore<C, K>, raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::import_from::<S, E, F>(a, b, c).await } }
    { async fn f<Own: raftlog_openraft::Switch<C, K>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<Vec<(String, S)>, E>>>(a: Own, b: impl Into<PathBuf>, c: impl FnOnce(PathBuf) -> F) -> Result<raftlog_openraft::Groups<raftlog_openraft::LogStore<C, K>>, raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::import_groups_from::<S, E, F>(a, b, c).await } }
    { async fn f<Own: raftlog_openraft::Switch<C, K>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<S, E>>>(a: Own, b: impl Into<PathBuf>, c: impl FnMut(PathBuf) -> F) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::export_to::<S, E, F>(a, b, c).await } }
    { async fn f<Own: raftlog_openraft::Switch<C, K>, C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec, S: openraft::storage::RaftLogStorage<C>, E: Display, F: Future<Output = Result<Vec<S>, E>>>(a: Own, b: impl Into<PathBuf>, c: impl FnMut(PathBuf, Vec<String>) -> F) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_openraft::Switch<C, K>>::export_groups_to::<S, E, F>(a, b, c).await } }
    { fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(x: raftlog_openraft::Builder<raftlog_openraft::LogStore<C, K>>) -> impl raftlog_openraft::Switch<C, K> { x } }
}

fn in_raftlog_raft_rs() {
    let _: fn(&raftlog_raft_rs::LogStore, &raft::Ready) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::persist;
    let _: fn(&raftlog_raft_rs::LogStore, &raft::Ready) -> Result<raftlog_raft_rs::Persisting, raftlog_openraft::Error> = raftlog_raft_rs::LogStore::submit;
    let _: fn(&raftlog_raft_rs::LogStore, &[raft::eraftpb::Entry]) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::append;
    let _: fn(&raftlog_raft_rs::LogStore, &raft::eraftpb::HardState) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::set_hardstate;
    let _: fn(&raftlog_raft_rs::LogStore, &raft::eraftpb::Snapshot) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::apply_snapshot;
    let _: fn(&raftlog_raft_rs::LogStore, u64) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::set_commit;
    let _: fn(&raftlog_raft_rs::LogStore, &raft::eraftpb::ConfState) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::set_conf_state;
    let _: fn(&raftlog_raft_rs::LogStore, &raft::eraftpb::Snapshot) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::compact;
    let _: fn(&raftlog_raft_rs::LogStore, &raft::eraftpb::Snapshot) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::save_snapshot;
    let _: fn(&raftlog_raft_rs::LogStore, u64) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::compact_before;
    { fn f(a: raftlog_raft_rs::LogStore, b: impl Fn(u64, u64) -> raft::Result<raft::eraftpb::Snapshot> + Send + Sync + 'static) -> raftlog_raft_rs::LogStore { raftlog_raft_rs::LogStore::with_snapshots(a, b) } }
    let _: fn(&raftlog_raft_rs::LogStore) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::sync;
    let _: fn(raftlog_raft_rs::LogStore) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::LogStore::close;
    let _: fn(&raftlog_raft_rs::LogStore) -> fastlog::Counters = raftlog_raft_rs::LogStore::counters;
    let _: fn(raftlog_raft_rs::Persisting) -> Result<(), raftlog_openraft::Error> = raftlog_raft_rs::Persisting::wait;
    { fn f<Own: raftlog_raft_rs::Switch, S: raft::Storage, E: Display>(a: Own, b: impl Into<PathBuf>, c: impl FnOnce(PathBuf) -> Result<S, E>) -> Result<raftlog_raft_rs::LogStore, raftlog_openraft::Error> { <Own as raftlog_raft_rs::Switch>::import_from::<S, E>(a, b, c) } }
    { fn f<Own: raftlog_raft_rs::Switch, S: raft::Storage, E: Display>(a: Own, b: impl Into<PathBuf>, c: impl FnOnce(PathBuf) -> Result<Vec<(String, S)>, E>) -> Result<raftlog_openraft::Groups<raftlog_raft_rs::LogStore>, raftlog_openraft::Error> { <Own as raftlog_raft_rs::Switch>::import_groups_from::<S, E>(a, b, c) } }
    { fn f<Own: raftlog_raft_rs::Switch, S: raftlog_raft_rs::WritableStorage, E: Display>(a: Own, b: impl Into<PathBuf>, c: impl FnMut(PathBuf) -> Result<S, E>) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_raft_rs::Switch>::export_to::<S, E>(a, b, c) } }
    { fn f<Own: raftlog_raft_rs::Switch, S: raftlog_raft_rs::WritableStorage, E: Display>(a: Own, b: impl Into<PathBuf>, c: impl FnMut(PathBuf, Vec<String>) -> Result<Vec<S>, E>) -> Result<(), raftlog_openraft::Error> { <Own as raftlog_raft_rs::Switch>::export_groups_to::<S, E>(a, b, c) } }
    { struct Own; impl raftlog_raft_rs::Switch for Own { fn import_from<S: raft::Storage, E: Display>(self: Own, _: impl Into<PathBuf>, _: impl FnOnce(PathBuf) -> Result<S, E>) -> Result<raftlog_raft_rs::LogStore, raftlog_openraft::Error> { loop {} } fn import_groups_from<S: raft::Storage, E: Display>(self: Own, _: impl Into<PathBuf>, _: impl FnOnce(PathBuf) -> Result<Vec<(String, S)>, E>) -> Result<raftlog_openraft::Groups<raftlog_raft_rs::LogStore>, raftlog_openraft::Error> { loop {} } fn export_to<S: raftlog_raft_rs::WritableStorage, E: Display>(self: Own, _: impl Into<PathBuf>, _: impl FnMut(PathBuf) -> Result<S, E>) -> Result<(), raftlog_openraft::Error> { loop {} } fn export_groups_to<S: raftlog_raft_rs::WritableStorage, E: Display>(self: Own, _: impl Into<PathBuf>, _: impl FnMut(PathBuf, Vec<String>) -> Result<Vec<S>, E>) -> Result<(), raftlog_openraft::Error> { loop {} } } }
    implements!(raftlog_openraft::Builder<raftlog_raft_rs::LogStore>: raftlog_raft_rs::Switch);
    { fn f<Own: raftlog_raft_rs::WritableStorage>(a: &mut Own, b: &[raft::eraftpb::Entry]) -> Result<(), Own::Error> { <Own as raftlog_raft_rs::WritableStorage>::append(a, b) } }
    { fn f<Own: raftlog_raft_rs::WritableStorage>(a: &mut Own, b: &raft::eraftpb::HardState) -> Result<(), Own::Error> { <Own as raftlog_raft_rs::WritableStorage>::set_hardstate(a, b) } }
    { fn f<Own: raftlog_raft_rs::WritableStorage>(a: &mut Own, b: &raft::eraftpb::ConfState) -> Result<(), Own::Error> { <Own as raftlog_raft_rs::WritableStorage>::set_conf_state(a, b) } }
    { fn f<Own: raftlog_raft_rs::WritableStorage>(a: &mut Own, b: &raft::eraftpb::Snapshot) -> Result<(), Own::Error> { <Own as raftlog_raft_rs::WritableStorage>::apply_snapshot(a, b) } }
    { fn f<Own: raftlog_raft_rs::WritableStorage>(a: &mut Own, b: &raft::eraftpb::Snapshot) -> Result<(), Own::Error> { <Own as raftlog_raft_rs::WritableStorage>::save_snapshot(a, b) } }
    { fn f<Own: raftlog_raft_rs::WritableStorage>(a: &mut Own, b: &raft::eraftpb::Entry) -> Result<bool, Own::Error> { <Own as raftlog_raft_rs::WritableStorage>::begin_with(a, b) } }
    implements!(raft::storage::MemStorage: raftlog_raft_rs::WritableStorage<Error = raft::Error>);
}

fn in_raftlog_simulate() {
    let _: u64 = raftlog_simulate::CALLERS;
    let _: &'static [raftlog_simulate::Check] = raftlog_simulate::Check::ALL;
    let _: fn(raftlog_simulate::Check) -> &'static str = raftlog_simulate::Check::as_str;
    let _: fn(raftlog_simulate::Check) -> &'static str = raftlog_simulate::Check::word;
    let _: fn(raftlog_simulate::Check) -> &'static str = raftlog_simulate::Check::title;
    let _: fn(&raftlog_simulate::DiskShape) -> u64 = raftlog_simulate::DiskShape::bytes_per_s;
    let _: [raftlog_simulate::Engine; 2] = raftlog_simulate::Engine::ALL;
    let _: fn(raftlog_simulate::Engine) -> &'static str = raftlog_simulate::Engine::as_str;
    let _: raftlog_simulate::Flushing = raftlog_simulate::Flushing::SMALL_BATCH;
    let _: u64 = raftlog_simulate::IMAGES;
    implements!(raftlog_simulate::LogSample: Clone + Debug + JsonSchema + Send + Serialize + Sync);
    let _: fn(&[model::Durability], &[bench::Strategy], &[raftlog_simulate::Flushing]) -> Vec<raftlog_simulate::Mode> = raftlog_simulate::Mode::grid;
    let _: fn() -> Vec<raftlog_simulate::Mode> = raftlog_simulate::Mode::all;
    let _: fn(&raftlog_simulate::Mode) -> String = raftlog_simulate::Mode::flags;
    let _: fn(&raftlog_simulate::ModeResult) -> u64 = raftlog_simulate::ModeResult::hazards;
    let _: fn(&raftlog_simulate::Options) -> Vec<String> = raftlog_simulate::Options::assumptions;
    let _: fn(raftlog_simulate::Options) -> raftlog_simulate::Options = raftlog_simulate::Options::of_raft_fastlog;
    let _: fn(usize) -> raftlog_simulate::Shape = raftlog_simulate::Shape::usual;
    let _: fn(&raftlog_simulate::Shape) -> raftlog_simulate::ShapeText = raftlog_simulate::ShapeText::of;
    let _: fn(raftlog_simulate::ShapeText, raftlog_simulate::Shape) -> raftlog_simulate::Shape = raftlog_simulate::ShapeText::applied_to;
    let _: fn(&raftlog_simulate::Options, raftlog_simulate::Replayed) -> raftlog_simulate::Simulated = raftlog_simulate::Simulated::of_case;
    let _: fn(&raftlog_simulate::Options, raftlog_simulate::process::ProcessResult, bool) -> raftlog_simulate::Simulated = raftlog_simulate::Simulated::of_processes;
    let _: fn(&raftlog_simulate::Simulated, &[raftlog_simulate::Finding], u64) -> raftlog_simulate::Summary = raftlog_simulate::Simulated::summary;
    let _: fn(Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, u64) -> raftlog_simulate::SpeedTest = raftlog_simulate::SpeedTest::new;
    let _: fn(&raftlog_simulate::SpeedTest, raftlog_simulate::Engine, &raftlog_simulate::Mode, &Path) -> Result<u64, fastlog::Error> = raftlog_simulate::SpeedTest::entries_per_s;
    implements!(raftlog_simulate::SpeedTest: Send + Sync);
    let _: fn(&raftlog_simulate::StepList) -> bool = raftlog_simulate::StepList::is_empty;
    let _: fn(&raftlog_simulate::StepList, usize) -> bool = raftlog_simulate::StepList::contains;
    let _: fn(&raftlog_simulate::StepList, std::ops::Range<usize>) -> raftlog_simulate::StepList = raftlog_simulate::StepList::with;
    let _: fn(&raftlog_simulate::Stop) = raftlog_simulate::Stop::ask;
    let _: fn(&raftlog_simulate::Stop) -> bool = raftlog_simulate::Stop::is_requested;
    let _: fn(&raftlog_simulate::Stop) -> std::ops::ControlFlow<()> = raftlog_simulate::Stop::flow;
    let _: fn(&dyn store::LogSource) -> Result<Option<u64>, store::StoreError> = raftlog_simulate::busiest_second;
    let _: fn(&vfs::sim::Disk, &Path) -> Option<raftlog_simulate::FileTree> = raftlog_simulate::copy_file_tree;
    let _: fn(&[raftlog_simulate::JobMoment], &raftlog_simulate::JobPaths<'_>, &dyn Fn(usize) -> vfs::sim::ImageSampling, &mut dyn FnMut() -> std::ops::ControlFlow<()>) -> raftlog_simulate::Cuts = raftlog_simulate::cut_power_at_every_moment;
    let _: fn(&dyn vfs::Vfs, &dyn vfs::Clock, &Path) -> Result<raftlog_simulate::DiskModel, model::IoError> = raftlog_simulate::measure_disk;
    { fn f<E>(a: &vfs::sim::SimFs, b: &dyn Fn(&vfs::sim::SimFs) -> Result<(), E>) -> Result<Vec<raftlog_simulate::JobMoment>, E> { raftlog_simulate::moments_of_job::<E>(a, b) } }
    let _: fn(raftlog_simulate::oracle::AckStage) -> &'static str = raftlog_simulate::oracle::AckStage::as_str;
    let _: fn(&raftlog_simulate::oracle::Age, Duration, Duration) -> Duration = raftlog_simulate::oracle::Age::bound;
    let _: fn(raftlog_simulate::oracle::FailedCheck, &model::GroupId) -> raftlog_simulate::oracle::FailedCheck = raftlog_simulate::oracle::FailedCheck::of;
    let _: fn(raftlog_simulate::oracle::FailedCheck, model::LogIndex, Option<model::Term>) -> raftlog_simulate::oracle::FailedCheck = raftlog_simulate::oracle::FailedCheck::at;
    let _: fn(&raftlog_simulate::oracle::GroupContents) -> model::LogIndex = raftlog_simulate::oracle::GroupContents::next;
    let _: fn(&raftlog_simulate::oracle::GroupContents, model::LogIndex) -> Option<model::LogId> = raftlog_simulate::oracle::GroupContents::id_at;
    let _: fn(&raftlog_simulate::oracle::GroupContents, &model::Entry) -> bool = raftlog_simulate::oracle::GroupContents::holds;
    let _: fn(raftlog_simulate::oracle::ModePromise) -> raftlog_simulate::oracle::History = raftlog_simulate::oracle::History::new;
    let _: fn(raftlog_simulate::oracle::ModePromise, raftlog_simulate::oracle::Model) -> raftlog_simulate::oracle::History = raftlog_simulate::oracle::History::starting_with;
    let _: fn(&raftlog_simulate::oracle::History) -> &raftlog_simulate::oracle::Model = raftlog_simulate::oracle::History::model;
    let _: fn(&raftlog_simulate::oracle::History) -> raftlog_simulate::oracle::OpNumber = raftlog_simulate::oracle::History::accepted;
    let _: fn(&mut raftlog_simulate::oracle::History, raftlog_simulate::oracle::Actions) -> raftlog_simulate::oracle::OpNumber = raftlog_simulate::oracle::History::accept;
    let _: fn(&mut raftlog_simulate::oracle::History) = raftlog_simulate::oracle::History::take_back;
    let _: fn(&mut raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber, Duration) = raftlog_simulate::oracle::History::acknowledge;
    let _: fn(&mut raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber) = raftlog_simulate::oracle::History::synced;
    let _: fn(&mut raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber) = raftlog_simulate::oracle::History::record_reported_durable;
    let _: fn(&mut raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber) = raftlog_simulate::oracle::History::seen;
    let _: fn(&mut raftlog_simulate::oracle::History) = raftlog_simulate::oracle::History::call_begins;
    let _: fn(&mut raftlog_simulate::oracle::History) = raftlog_simulate::oracle::History::opening_begins;
    let _: fn(&mut raftlog_simulate::oracle::History, Duration) = raftlog_simulate::oracle::History::disk_took;
    let _: fn(&raftlog_simulate::oracle::History) -> Duration = raftlog_simulate::oracle::History::longest_flush;
    let _: fn(&raftlog_simulate::oracle::History, Duration) -> (raftlog_simulate::oracle::Promises, raftlog_simulate::oracle::Promises) = raftlog_simulate::oracle::History::promises;
    let _: fn(&raftlog_simulate::oracle::History, u128, raftlog_simulate::oracle::OpNumber, raftlog_simulate::oracle::OpNumber) -> Option<raftlog_simulate::oracle::OpNumber> = raftlog_simulate::oracle::History::last_count_with_digest;
    let _: fn(&raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber, u128) -> bool = raftlog_simulate::oracle::History::has_digest_after;
    let _: fn(&raftlog_simulate::oracle::History, u128) -> Option<raftlog_simulate::oracle::OpNumber> = raftlog_simulate::oracle::History::surely_seen;
    let _: fn(&raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber) -> raftlog_simulate::oracle::State = raftlog_simulate::oracle::History::state_after;
    let _: fn(&raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber) -> raftlog_simulate::oracle::Model = raftlog_simulate::oracle::History::model_after;
    let _: fn(&raftlog_simulate::oracle::History, usize) -> Option<(&raftlog_simulate::oracle::Actions, Option<Duration>)> = raftlog_simulate::oracle::History::op;
    let _: fn(&raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber, raftlog_simulate::oracle::OpNumber) -> Vec<(raftlog_simulate::oracle::OpNumber, raftlog_simulate::oracle::State)> = raftlog_simulate::oracle::History::states;
    let _: fn(&raftlog_simulate::oracle::History, &raftlog_simulate::oracle::Promises) -> Vec<_> = raftlog_simulate::oracle::History::losses;
    let _: fn(&raftlog_simulate::oracle::History, raftlog_simulate::oracle::OpNumber, &raftlog_simulate::oracle::Promises) -> _ = raftlog_simulate::oracle::History::loss;
    let _: fn(&raftlog_simulate::oracle::History, &raftlog_simulate::oracle::Promises, &raftlog_simulate::oracle::State) -> raftlog_simulate::oracle::OpNumber = raftlog_simulate::oracle::History::intact_prefix;
    let _: fn(&mut raftlog_simulate::oracle::Model, &raftlog_simulate::oracle::Actions) = raftlog_simulate::oracle::Model::apply;
    let _: fn(&raftlog_simulate::oracle::Model, &raftlog_simulate::oracle::Actions) -> bool = raftlog_simulate::oracle::Model::admits;
    let _: fn(&raftlog_simulate::oracle::Model) -> u128 = raftlog_simulate::oracle::Model::digest;
    let _: fn(&raftlog_simulate::oracle::Model) -> raftlog_simulate::oracle::State = raftlog_simulate::oracle::Model::state;
    { fn f<'own>(a: &'own raftlog_simulate::oracle::Model, b: &model::GroupId) -> Option<&'own raftlog_simulate::oracle::GroupContents> { raftlog_simulate::oracle::Model::group(a, b) } }
    let _: fn(&raftlog_simulate::oracle::Promises) -> raftlog_simulate::oracle::OpNumber = raftlog_simulate::oracle::Promises::promised;
    let _: Duration = raftlog_simulate::oracle::SYNC_INTERVAL;
    let _: &[u8] = raftlog_simulate::oracle::TERM_KEY;
    let _: [&[u8]; 2] = raftlog_simulate::oracle::VOTE_KEYS;
    let _: fn(&raftlog_simulate::oracle::History, &raftlog_simulate::oracle::Promises, &raftlog_simulate::oracle::State) -> Vec<raftlog_simulate::oracle::FailedCheck> = raftlog_simulate::oracle::diagnose;
    let _: fn(&raftlog_simulate::Mode, u32) -> raftlog_simulate::oracle::ModePromise = raftlog_simulate::oracle::promise_of;
    let _: fn(model::Durability) -> raftlog_simulate::oracle::ModePromise = raftlog_simulate::oracle::raft_fastlog_row;
    let _: fn(raftlog_simulate::process::ChildMessage) -> [u8; 9] = raftlog_simulate::process::ChildMessage::encode;
    let _: fn(&[u8]) -> Vec<raftlog_simulate::process::ChildMessage> = raftlog_simulate::process::ChildMessage::decode_all;
    let _: fn(Vec<raftlog_simulate::Mode>, vfs::sim::Seed) -> raftlog_simulate::process::Rounds = raftlog_simulate::process::Rounds::new;
    let _: fn(&mut raftlog_simulate::process::Rounds) -> raftlog_simulate::process::Round = raftlog_simulate::process::Rounds::next_round;
    let _: fn(&mut raftlog_simulate::process::Rounds, &raftlog_simulate::process::Round, &[raftlog_simulate::process::ChildMessage], Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path) -> bool = raftlog_simulate::process::Rounds::judge;
    let _: fn(&mut raftlog_simulate::process::Rounds, &raftlog_simulate::process::Round, &str) = raftlog_simulate::process::Rounds::ended_early;
    let _: fn(raftlog_simulate::process::Rounds) -> (raftlog_simulate::process::ProcessResult, Vec<raftlog_simulate::Finding>) = raftlog_simulate::process::Rounds::finish;
    let _: usize = raftlog_simulate::process::TOLD_BYTES;
    let _: fn(Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path, &raftlog_simulate::process::Task, &mut dyn FnMut(raftlog_simulate::process::ChildMessage) -> std::io::Result<()>) -> Result<(), fastlog::Error> = raftlog_simulate::process::work;
    let _: fn(&raftlog_simulate::Options, &raftlog_simulate::Case) -> Result<raftlog_simulate::Found, raftlog_simulate::Error> = raftlog_simulate::replay;
    let _: fn(&raftlog_simulate::Options, &raftlog_simulate::TargetJob, &raftlog_simulate::Case) -> Result<raftlog_simulate::Found, raftlog_simulate::Error> = raftlog_simulate::replay_job;
    let _: fn(&dyn store::LogSource) -> Result<raftlog_simulate::LogSample, store::StoreError> = raftlog_simulate::sample_of;
    let _: fn(&vfs::sim::Disk, &Path, &dyn vfs::Vfs, &Path) -> Result<u64, model::IoError> = raftlog_simulate::save_image;
    let _: fn(&dyn store::LogSource, usize) -> Result<raftlog_simulate::Shape, store::StoreError> = raftlog_simulate::shape_of;
    let _: fn(&raftlog_simulate::Options, &dyn vfs::Clock, &mut dyn event::Observer, &mut dyn FnMut(&raftlog_simulate::ModeResult)) -> raftlog_simulate::Outcome = raftlog_simulate::simulate;
    let _: fn(&raftlog_simulate::Options, &dyn vfs::Clock, &mut dyn event::Observer, &mut dyn FnMut(&raftlog_simulate::ModeResult)) -> raftlog_simulate::Outcome = raftlog_simulate::simulate_without_cases;
}

fn in_repair() {
    let _: fn(&repair::Account) -> bool = repair::Account::is_settled;
    implements!(repair::Account: Clone + Debug + Default + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(repair::LostKey: Clone + Debug + JsonSchema + PartialEq + Send + Serialize + Sync);
    let _: fn(&repair::Repair) -> bool = repair::Repair::misses_entries;
    let _: fn(&repair::Repair) -> bool = repair::Repair::is_exact;
    let _: fn(&repair::Repair) -> bool = repair::Repair::is_needed;
    let _: fn(&repair::Repair) -> repair::Wholeness = repair::Repair::wholeness;
    let _: fn(&repair::Repair) -> Vec<&str> = repair::Repair::lost_names;
    { fn f<'d>(a: &'d store::DamagedStore, b: &'d store::RedbSchema) -> repair::Request<'d> { <repair::Request<'d>>::of(a, b) } }
    { fn f<'d>(a: &repair::Request<'d>, b: &Arc<dyn vfs::Fs>, c: &dyn vfs::Clock, d: store::target::Target, e: &mut dyn event::Observer) -> Result<repair::Repaired, repair::Error> { <repair::Request<'d>>::run(a, b, c, d, e) } }
    { fn f<'d>(a: &repair::Request<'d>, b: &dyn vfs::Fs) -> model::remedy::Advice { <repair::Request<'d>>::without_log(a, b) } }
    { fn f<'d>(a: &repair::Request<'d>, b: &repair::Repair) -> bool { <repair::Request<'d>>::should_be_replaced(a, b) } }
    { fn f<'d>(a: &repair::Request<'d>, b: &repair::Repair) -> bool { <repair::Request<'d>>::is_last_resort(a, b) } }
    { fn f<'d>(x: repair::Request<'d>) -> impl Clone + Copy { x } }
}

fn in_rewind() {
    implements!(rewind::BeyondLog: Clone + Debug + JsonSchema + Send + Serialize + Sync);
    implements!(rewind::Cut: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    implements!(rewind::Error: Debug + Display + From<event::Stopped> + From<live::Error> + From<model::IoError> + From<rewind::Refusal> + From<store::StoreError> + Send + Sync + std::error::Error);
    implements!(rewind::LeftOut: Clone + Debug + JsonSchema + Send + Serialize + Sync);
    implements!(rewind::Refusal: Clone + Debug + Display + Eq + PartialEq + Send + Sync + std::error::Error);
    let _: fn(rewind::Cut) -> rewind::Request = rewind::Request::new;
    let _: fn(&rewind::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, store::target::Target, &mut dyn event::Observer) -> Result<rewind::Rewound, rewind::Error> = rewind::Request::run;
    let _: fn(&rewind::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> Result<rewind::Rewound, rewind::Error> = rewind::Request::dry_run;
    implements!(rewind::Request: Clone + Debug + Send + Sync);
    implements!(rewind::Rewound: Clone + Debug + JsonSchema + Send + Serialize + Sync);
    implements!(rewind::Warning: Clone + Debug + JsonSchema + Send + Serialize + Sync);
    implements!(rewind::WarningKind: Clone + Copy + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
}

fn in_store() {
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>) -> Result<store::DamagedStore, store::OpenError> = store::DamagedStore::open;
    let _: [store::Format; 14] = store::Format::ALL;
    let _: fn(store::Format) -> &'static str = store::Format::as_str;
    let _: fn(store::Format) -> bool = store::Format::can_be_followed;
    let _: fn(store::Format) -> bool = store::Format::can_be_caught;
    let _: fn(store::Format) -> bool = store::Format::is_gapless;
    let _: fn(store::Format) -> Option<&'static str> = store::Format::why_not_smaller;
    let _: fn(store::Format, model::Code) -> bool = store::Format::repair_may_help_with;
    let _: fn(store::Format, model::Code) -> bool = store::Format::is_cured_by_copy;
    implements!(store::Found: Clone + Debug + Eq + PartialEq + Send + Sync);
    { fn f<'s>(x: store::Input<'s>) -> impl Clone + Copy + From<&'s store::OpenStore> { x } }
    let _: fn(store::Level) -> &'static str = store::Level::as_str;
    let _: fn(store::Located) -> store::LocatedHead = store::Located::into_head;
    let _: fn(&store::OpenError) -> Option<&model::Finding> = store::OpenError::finding;
    let _: fn(&store::OpenError) -> Option<&store::StoreError> = store::OpenError::other;
    let _: fn(&store::OpenError) -> Option<&model::remedy::Advice> = store::OpenError::advice;
    implements!(store::OpenError: Debug + Display + From<model::Finding> + From<model::IoError> + From<store::StoreError> + From<store::open::Cause> + Send + Sync + std::error::Error);
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>) -> Result<store::OpenStore, store::OpenError> = store::OpenStore::open;
    implements!(store::OpenStore: From<store::Opened>);
    let _: fn(&str) -> Option<store::Owner> = store::Owner::with_id;
    let _: fn(store::Owner) -> &'static str = store::Owner::id;
    let _: fn(store::Owner) -> &'static str = store::Owner::name;
    implements!(store::Owner: Clone + Copy + Debug + Eq + From<store::Product> + PartialEq + Send + Sync);
    let _: fn(&store::Recognised) -> Option<store::Owner> = store::Recognised::server;
    implements!(store::Recognised: Clone + Debug + Eq + From<&'static store::Description> + PartialEq + Send + Sync);
    let _: fn(store::StoreError) -> store::StoreError = store::StoreError::without_candidates;
    implements!(store::open::Cause: Debug + Send + Sync);
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &store::OpenOptions) -> Result<store::Found, store::OpenError> = store::open::recognise;
    implements!(store::servers::Ownership: Clone + Debug + Eq + From<&'static store::Layout> + PartialEq + Send + Sync);
    let _: fn(Arc<dyn vfs::Fs>, &Path, bool) -> Result<store::target::Target, store::StoreError> = store::target::Target::check;
    let _: fn(Arc<dyn vfs::Fs>, &Path, bool) -> Result<store::target::Target, store::StoreError> = store::target::Target::check_for_redb;
    let _: fn(Arc<dyn vfs::Fs>, &Path, bool) -> Result<store::target::Target, store::StoreError> = store::target::Target::check_to_fill;
    let _: fn(&store::target::Target) -> &Path = store::target::Target::work_dir;
    let _: fn(store::target::Target, &Path) -> Result<store::target::Target, store::StoreError> = store::target::Target::with_permissions_of;
    let _: fn(&store::target::Target, &Path) -> Result<(), store::StoreError> = store::target::Target::refuse_overlap;
    let _: fn(&store::target::Target) -> Result<PathBuf, store::StoreError> = store::target::Target::begin;
    let _: fn(&store::target::Target) -> &Path = store::target::Target::path;
    let _: fn(&store::target::Target) -> &Arc<dyn vfs::Fs> = store::target::Target::fs;
    let _: fn(&store::target::Target) -> PathBuf = store::target::Target::partial;
    let _: fn(store::target::Target, u64, u64) -> store::target::Sealed = store::target::Target::sealed;
    let _: fn(store::OpeningStep) -> std::ops::ControlFlow<()> = store::unwatched;
}

fn in_verify() {
    implements!(verify::Problem: Debug + Display + From<backup::Error> + From<live::Error> + From<store::OpenError> + Send + Sync + std::error::Error);
    let _: fn(&verify::Report) -> bool = verify::Report::lets_start;
    let _: fn(&verify::Report) -> bool = verify::Report::is_sound;
    implements!(verify::Report: Debug + Default + Send + Sync);
    let _: fn(&verify::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> verify::Report = verify::Request::run;
    let _: fn(&verify::Request, Box<dyn std::io::Read + Send>, &mut dyn event::Observer) -> verify::Report = verify::Request::run_on_stream;
    let _: fn(&verify::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, Box<dyn std::io::Read + Send>, &mut dyn event::Observer) -> verify::Report = verify::Request::run_on_pipe;
    implements!(verify::Request: Clone + Debug + Default + Send + Sync);
    implements!(verify::Sizes: Clone + Debug + Send + Sync);
}
