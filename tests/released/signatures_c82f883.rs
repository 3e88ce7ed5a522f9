//! The paths, signatures and trait implementations that release 0.4.0 added. Programs use them,
//! so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, unused_imports, clippy::all)]

use std::fmt::Debug;
use std::fmt::Display;
use std::path::Path;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use schemars::JsonSchema;
use serde::Serialize;
use raftlog::{archive, backup, bytes, change, compare, dual, event, fastlog, inspect, keys, migrate, model, node, repair, report, rewind, runbook, simulate, store, verify, vfs};

use raftlog::{change as _, keys as _};
use raftlog::backup::{in_place as _};
use raftlog::backup::in_place::{Error as _, Forgone as _, Replacement as _, Unpacked as _};
use raftlog::change::{Change as _, Changed as _, Discarded as _, Effect as _, Error as _, Fingerprint as _, Installation as _, Kept as _, Lease as _, Log as _, Node as _, Origin as _, kept_at as _, kept_bytes as _};
use raftlog::compare::recover::{lone_copy as _};
use raftlog::fastlog::{ExtendedOptions as _, REDB_LAYOUT_KEY as _};
use raftlog::inspect::{Directory as _, Freeable as _, Known as _, LargestOther as _, Part as _, Purpose as _, Waste as _, directory_of as _, segments_of as _, usage_of as _};
use raftlog::keys::{Cause as _, Content as _, Doubt as _, Error as _, Form as _, KeySources as _, LeftOut as _, LoneState as _, Moment as _, Record as _, Request as _, Restoration as _, Restored as _, Selection as _, Share as _, State as _, Visit as _};
use raftlog::migrate::{layout_file as _};
use raftlog::migrate::layout_file::{BYTES_MAX as _, parse as _, text_in as _};
use raftlog::model::{change as _};
use raftlog::model::change::{Action as _, Losses as _};
use raftlog::report::overview::{LABEL_COLUMNS as _};
use raftlog::runbook::{ServerLog as _};
use raftlog::store::{Barrier as _, Unread as _, journal as _};
use raftlog::store::detect::{FINISH_CHANGE as _};
use raftlog::store::embedded::{Instructions as _, RollbackGap as _, StateStore as _, record_departure as _, rollback_gaps as _, with_hashicorp_keys as _};
use raftlog::store::etcd_wal::{BEFORE_UPGRADE as _, START_FROM_COPY as _, rebuilds_without_backup as _};
use raftlog::store::journal::{Access as _, BYTES_MAX as _, Handover as _, Journal as _, JournalPath as _, Recorded as _, Status as _, Swap as _, VERSION as _, all_in as _, concerning as _, parse_name as _, resolved as _};
use raftlog::store::open::{kept_beside as _, kept_log as _};
use raftlog::store::redb::{recorded_tables as _};
use raftlog::store::redb::described::{LayoutPart as _, VALUE_CHARS_MAX as _, shortened as _};
use raftlog::store::redb::other_tables::{LAYOUT_KEY as _, StateFile as _};
use raftlog::store::redb::placeholder::{bytes_in as _, refused_file as _, unfinished_import as _};
use raftlog::store::salvage::{SECTOR_BYTES as _};
use raftlog::store::servers::{EntryCheck as _, Soundness as _, copy_reconfigured_log as _, keys as _, recorded_without_secrets as _, space as _, steps_to_rejoin as _};
use raftlog::store::servers::decoders::{Names as _, Wanted as _, Write as _, Written as _};
use raftlog::store::servers::decoders::msgpack::{each_field as _, elements as _, field as _, number as _, string as _};
use raftlog::store::servers::keys::{Alias as _, Cause as _, Command as _, Content as _, Doubt as _, EarlierPoint as _, Item as _, KeyReader as _, Keys as _, Load as _, Machine as _, NamespaceOf as _, Point as _, Progress as _, ReadValue as _, Record as _, Restore as _, Scratch as _, Selection as _, Span as _, Start as _, StateFile as _, Truth as _, Value as _, typed_records as _};
use raftlog::store::servers::keys::typed_records::{KindSum as _, RecordKinds as _, TypedRecord as _, VisitNamed as _, each as _, header as _};
use raftlog::store::servers::questions::{Means as _, RecoveryStep as _};
use raftlog::store::servers::space::{Retention as _, Segments as _, SpaceFacts as _, database as _, free_page_bytes as _, unfinished_snapshots as _};
use raftlog::store::snapshots::{NEW_TERM_STEPS as _};
use raftlog::store::target::{CHANGES_FOLDER as _, LOST_AND_FOUND as _, Ownership as _};
use raftlog::verify::{Cause as _, SNAPSHOT_FORMAT as _};
use raftlog::vfs::{create_dirs as _};
use raftlog_fastlog::{ExtendedOptions as _, REDB_LAYOUT_KEY as _};
use raftlog_jobs::{change as _, keys as _};
use raftlog_model::{change as _};
use raftlog_store::{Barrier as _, Unread as _, journal as _};
use raftlog_store::etcd_wal::{BEFORE_UPGRADE as _, START_FROM_COPY as _, rebuilds_without_backup as _};
use raftlog_vfs::{create_dirs as _};

fn in_archive() {
    { fn f<'any>(a: &mut archive::Content<'any>) -> Result<Vec<u8>, archive::Error> { <archive::Content<'_>>::read_all(a) } }
    { fn f<W: std::io::Write>(a: W, b: &Path, c: u8) -> Result<archive::Packer<W>, archive::Error> { <archive::Packer<W>>::new(a, b, c) } }
    { fn f<E: From<archive::Error>>(a: archive::Unpacker, b: &mut dyn FnMut(&archive::Member, &mut archive::Content<'_>) -> Result<(), E>) -> Result<archive::End, E> { archive::Unpacker::read::<E>(a, b) } }
}

fn in_backup() {
    implements!(backup::in_place::Error: Debug + Display + From<store::StoreError> + Send + Sync + std::error::Error);
    implements!(backup::in_place::Forgone: Clone + Debug + Default + Send + Sync);
    implements!(backup::in_place::Replacement: Send + Sync);
    { fn f<'any>(a: &backup::in_place::Unpacked<'any>, b: (&Arc<dyn vfs::Fs>, &change::Node, &Path), c: (&dyn vfs::Clock, &store::OpenOptions), d: &mut dyn event::Observer) -> Result<backup::in_place::Replacement, backup::in_place::Error> { <backup::in_place::Unpacked<'_>>::replace(a, b, c, d) } }
    { fn f<'u>(x: backup::in_place::Unpacked<'u>) -> impl Send + Sync { x } }
}

fn in_bytes() {
    { fn f<'a>(a: &mut bytes::Cursor<'a>, b: &'static str, c: usize) -> Result<bytes::Cursor<'a>, bytes::BytesError> { <bytes::Cursor<'a>>::sub(a, b, c) } }
    { fn f<'a, const N: usize>(a: &mut bytes::Cursor<'a>, b: &'static str) -> Result<[u8; N], bytes::BytesError> { <bytes::Cursor<'a>>::array::<N>(a, b) } }
}

fn in_change() {
    { fn f(a: impl IntoIterator<Item = model::change::Action>) -> change::Change { change::Change::of(a) } }
    implements!(change::Change: Clone + Debug + Default + Send + Sync);
    let _: fn(&change::Change) -> change::Changed = change::Changed::planned;
    let _: fn(&store::journal::Recorded, change::Effect) -> change::Changed = change::Changed::recorded;
    implements!(change::Changed: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(change::Discarded: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(change::Effect: Clone + Copy + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    let _: fn(&change::Error) -> bool = change::Error::is_locked;
    implements!(change::Error: Debug + Display + From<event::Stopped> + From<model::IoError> + From<store::StoreError> + Send + Sync + std::error::Error);
    let _: fn(&change::Node, Option<&change::Change>, model::change::Losses, &mut dyn event::Observer) -> Result<change::Fingerprint, change::Error> = change::Fingerprint::of;
    let _: fn(change::Fingerprint) -> model::change::Losses = change::Fingerprint::losses;
    let _: fn(change::Fingerprint) -> bool = change::Fingerprint::covers_result;
    implements!(change::Fingerprint: Clone + Copy + Debug + Display + Eq + PartialEq + Send + Sync + std::str::FromStr<Err = &'static str>);
    { fn f(a: impl Into<PathBuf>) -> change::Installation { change::Installation::of(a) } }
    let _: fn(&change::Installation, &change::Node, &store::OpenOptions) -> Result<change::Change, change::Error> = change::Installation::change;
    let _: fn(&change::Installation, &change::Node, &store::Recognised, store::Format) -> PathBuf = change::Installation::place;
    let _: fn(&change::Installation, &Path, change::Fingerprint) -> String = change::Installation::command;
    implements!(change::Installation: Clone + Debug + Default + Eq + PartialEq + Send + Sync);
    implements!(change::Kept: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    { fn f<'any>(a: &mut change::Lease<'any>, b: &change::Origin, c: &change::Change, d: model::change::Losses, e: &mut dyn event::Observer) -> Result<change::Changed, change::Error> { <change::Lease<'_>>::execute(a, b, c, d, e) } }
    { fn f<'any>(a: &change::Lease<'any>, b: &change::Change, c: model::change::Losses) -> Result<(), change::Error> { <change::Lease<'_>>::check(a, b, c) } }
    { fn f<'any>(a: &mut change::Lease<'any>, b: change::Fingerprint, c: &Path, d: &change::Change, e: &mut dyn event::Observer) -> Result<(), change::Error> { <change::Lease<'_>>::expect(a, b, c, d, e) } }
    { fn f<'c>(a: change::Node, b: &'c dyn vfs::Clock) -> Result<change::Lease<'c>, change::Error> { <change::Lease<'c>>::take(a, b) } }
    { fn f<'own, 'c>(a: &'own change::Lease<'c>) -> &'own change::Node { <change::Lease<'c>>::node(a) } }
    { fn f<'c>(a: &mut change::Lease<'c>, b: bool) -> Result<PathBuf, change::Error> { <change::Lease<'c>>::scratch(a, b) } }
    { fn f<'any>(a: &mut change::Lease<'any>, b: &change::Origin, c: &mut dyn event::Observer) -> Result<Option<change::Changed>, change::Error> { <change::Lease<'_>>::repetition(a, b, c) } }
    { fn f<'any>(a: &mut change::Lease<'any>, b: bool, c: &mut dyn event::Observer) -> Result<change::Changed, change::Error> { <change::Lease<'_>>::finish(a, b, c) } }
    { fn f<'any>(a: &mut change::Lease<'any>, b: Option<u64>, c: bool, d: &mut dyn event::Observer) -> Result<change::Changed, change::Error> { <change::Lease<'_>>::revert(a, b, c, d) } }
    { fn f<'c>(x: change::Lease<'c>) -> impl Send + Sync { x } }
    { fn f(a: impl Into<PathBuf>, b: store::Format) -> change::Log { change::Log::new(a, b) } }
    implements!(change::Log: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&change::Node) -> Vec<change::Kept> = change::Node::kept_changes;
    { fn f(a: change::Node, b: impl Fn(&store::journal::Recorded) -> bool) -> change::Node { change::Node::with_only(a, b) } }
    let _: fn(&change::Node, Option<&Path>, bool, &mut dyn event::Observer) -> Result<change::Discarded, change::Error> = change::Node::discard;
    let _: fn(&change::Node, &[PathBuf], Option<&Path>, bool, &mut dyn event::Observer) -> Result<change::Discarded, change::Error> = change::Node::discard_with;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &store::OpenOptions) -> Result<change::Node, change::Error> = change::Node::at;
    let _: fn(change::Node) -> change::Node = change::Node::housed_beside_log;
    let _: fn(&change::Node) -> &Path = change::Node::home;
    let _: fn(&change::Node) -> Option<&store::Recognised> = change::Node::description;
    let _: fn(&change::Node) -> &[store::journal::Recorded] = change::Node::changes;
    let _: fn(&change::Node) -> Option<&store::journal::Recorded> = change::Node::unfinished;
    let _: fn(&change::Node) -> &[String] = change::Node::conditions_of_start;
    let _: fn(&change::Node) -> (Vec<PathBuf>, u64) = change::Node::unfinished_snapshots;
    let _: fn(&change::Node, &dyn vfs::Clock, Option<&Path>, bool, &mut dyn event::Observer) -> Result<change::Discarded, change::Error> = change::Node::discard_unfinished_snapshots;
    implements!(change::Node: Clone + Send + Sync);
    { fn f(a: &str, b: impl Into<String>) -> change::Origin { change::Origin::new(a, b) } }
    let _: fn(&change::Origin, &store::journal::Recorded) -> bool = change::Origin::has_made;
    implements!(change::Origin: Clone + Debug + Default + Eq + PartialEq + Send + Sync);
    let _: fn(&dyn vfs::Fs, &store::journal::Recorded, &Path) -> Option<PathBuf> = change::kept_at;
    let _: fn(&dyn vfs::Fs, &[store::journal::Recorded]) -> u64 = change::kept_bytes;
}

fn in_compare() {
    { fn f<'c>(a: &'c compare::nodes::Cluster, b: &model::Findings) -> Option<(&'c compare::nodes::GroupVerdict, &'c compare::nodes::NodeView)> { compare::recover::lone_copy(a, b) } }
}

fn in_dual() {
    { fn f<L: dual::NodeLog + ?Sized>(x: Arc<L>) -> impl dual::NodeLog { x } }
}

fn in_event() {
    { fn f<T>(a: event::Phase, b: u64, c: &mut dyn event::Observer, d: impl FnOnce(&mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> T) -> Result<T, event::Stopped> { event::Meter::over::<T>(a, b, c, d) } }
    { fn f<O: event::Observer>(x: &std::cell::RefCell<O>) -> impl event::Observer { x } }
}

fn in_fastlog() {
    let _: fn(fastlog::ArchiveOptions, Arc<dyn fastlog::Archive>) -> fastlog::ArchiveOptions = fastlog::ArchiveOptions::with_archive;
    let _: fn(fastlog::ArchiveOptions, u64) -> fastlog::ArchiveOptions = fastlog::ArchiveOptions::with_size_limit;
    implements!(fastlog::ArchiveOptions: From<fastlog::Options>);
    { fn f(a: impl AsRef<Path>, b: impl AsRef<Path>, c: Option<&str>, d: &fastlog::Options) -> Result<(fastlog::FastLog, fastlog::format::GroupNo), fastlog::Error> { fastlog::FastLog::on_disk_replacing(a, b, c, d) } }
    let _: fn(&fastlog::FastLog) -> u128 = fastlog::FastLog::uid;
    let _: fn(&fastlog::FastLog) -> Result<(), fastlog::Error> = fastlog::FastLog::purge_in_background;
    let _: fn(&fastlog::FastLog) -> Option<fastlog::Error> = fastlog::FastLog::purge_error;
    let _: fn(&fastlog::FastLog) -> Result<(), fastlog::Error> = fastlog::FastLog::purge_if_full;
    let _: fn(&fastlog::LogView) -> u32 = fastlog::LogView::format;
    let _: fn(&fastlog::LogView, fastlog::format::SegmentNo) -> Option<fastlog::format::SegmentNo> = fastlog::LogView::next_removed;
    { fn f<K: Fn(model::LogIndex, model::EntryKind, &[u8]) -> bool>(a: &fastlog::LogView, b: &model::GroupId, c: model::IndexRange, d: K) -> impl Iterator<Item = Result<fastlog::PlacedEntry, fastlog::Error>> { fastlog::LogView::sifted::<K>(a, b, c, d) } }
    let _: fn(fastlog::Options, u64) -> fastlog::ArchiveOptions = fastlog::Options::with_size_limit;
    let _: &[u8] = fastlog::REDB_LAYOUT_KEY;
    { fn f<'a>(a: &mut fastlog::format::EntryWalk<'a>) -> Result<Option<fastlog::format::EntryView>, fastlog::format::Malformed> { <fastlog::format::EntryWalk<'a>>::next_entry(a) } }
    { fn f<'a>(a: &mut fastlog::format::EntryWalk<'a>) -> Result<Option<fastlog::format::EntrySizes>, fastlog::format::Malformed> { <fastlog::format::EntryWalk<'a>>::next_sizes(a) } }
    { fn f<'a>(a: &mut fastlog::format::Records<'a>) -> Result<Option<fastlog::format::Record<'a>>, fastlog::format::Malformed> { <fastlog::format::Records<'a>>::next_record(a) } }
}

fn in_inspect() {
    implements!(inspect::Directory: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    let _: fn(&inspect::EntryQuery) -> Option<store::servers::decoders::Wanted<'_>> = inspect::EntryQuery::wanted;
    let _: fn(&inspect::EntryQuery) -> bool = inspect::EntryQuery::selects_by_contents;
    implements!(inspect::Freeable: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    let _: fn(&inspect::Headlines) -> bool = inspect::Headlines::has_keys;
    let _: fn(&mut inspect::Headlines, &inspect::EntryLine, store::servers::decoders::Wanted<'_>, Option<&dyn store::Store>) -> (Option<store::servers::decoders::Chunk>, Vec<store::servers::decoders::Write>) = inspect::Headlines::writes_of_line;
    implements!(inspect::Known: Clone + Default + Send + Sync);
    implements!(inspect::LargestOther: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(inspect::Part: Clone + Copy + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(inspect::Purpose: Clone + Copy + Debug + Eq + JsonSchema + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);
    implements!(inspect::Waste: Clone + Copy + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    let _: fn(store::Input<'_>, &inspect::Overview, (&dyn vfs::Fs, &dyn vfs::Fs), inspect::Known, &mut dyn event::Observer) -> Result<Option<inspect::Directory>, inspect::Error> = inspect::directory_of;
    let _: fn(store::Input<'_>) -> Option<store::servers::space::Segments> = inspect::segments_of;
    let _: fn(&dyn vfs::Fs, &Path, &mut model::Findings, &mut dyn event::Observer) -> Result<Option<inspect::StoreUsage>, inspect::Error> = inspect::usage_of;
}

fn in_keys() {
    let _: fn(keys::Cause) -> &'static str = keys::Cause::as_str;
    implements!(keys::Cause: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    implements!(keys::Content: Clone + Copy + Eq + PartialEq + Send + Sync);
    implements!(keys::Doubt: Clone + Copy + Debug + Display + Eq + PartialEq + Send + Sync);
    let _: fn(&keys::Error) -> bool = keys::Error::is_locked;
    implements!(keys::Error: Debug + Display + From<event::Stopped> + From<rewind::Error> + From<rewind::Refusal> + From<store::StoreError> + Send + Sync + std::error::Error);
    implements!(keys::Form: Clone + Copy + Eq + PartialEq + Send + Sync);
    let _: fn(&keys::KeySources, bool, &mut dyn event::Observer) -> Result<(keys::LoneState, Vec<model::Finding>), keys::Error> = keys::KeySources::describe;
    let _: fn(&mut keys::KeySources, &inspect::EntryQuery, &mut (dyn FnMut(&inspect::SnapshotLine, Option<&[u8]>) -> std::ops::ControlFlow<()> + '_), &mut dyn event::Observer) -> Result<Vec<model::Finding>, keys::Error> = keys::KeySources::search;
    let _: fn(&keys::KeySources) -> Option<&store::servers::keys::StateFile> = keys::KeySources::state_file;
    { fn f<'own>(a: &'own keys::KeySources, b: &mut dyn event::Observer) -> Result<keys::State<'own>, keys::Error> { keys::KeySources::read(a, b) } }
    implements!(keys::LeftOut: Clone + Debug + Display + Eq + PartialEq + Send + Sync);
    implements!(keys::LoneState: Clone + Debug + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(keys::Moment: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(store::servers::keys::Value, u64) -> keys::Record = keys::Record::new;
    let _: fn(Option<&keys::Record>) -> store::servers::keys::Truth = keys::Record::exists;
    let _: fn(&keys::Record) -> Option<keys::Doubt> = keys::Record::any_doubt;
    implements!(keys::Record: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(keys::Selection) -> keys::Request = keys::Request::new;
    let _: fn(&keys::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> Result<keys::KeySources, keys::Error> = keys::Request::open;
    implements!(keys::Request: Clone + Debug + Send + Sync);
    { fn f<'any>(a: &keys::Restoration<'any>, b: &keys::State<'_>, c: &mut dyn event::Observer, d: &mut dyn FnMut(&str) -> std::ops::ControlFlow<()>) -> Result<keys::Restored, keys::Error> { <keys::Restoration<'_>>::write(a, b, c, d) } }
    { fn f<'r>(x: keys::Restoration<'r>) -> impl Send + Sync { x } }
    implements!(keys::Restored: Default + Send + Sync);
    let _: fn(&keys::Selection) -> store::servers::keys::Span<'_> = keys::Selection::span;
    implements!(keys::Selection: Clone + Debug + Eq + PartialEq + Send + Sync);
    implements!(keys::Share: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    { fn f<'any>(a: &keys::State<'any>, b: &mut dyn event::Observer, c: &mut keys::Visit<'_>) -> Result<(), keys::Error> { <keys::State<'_>>::each(a, b, c) } }
    { fn f<'any>(a: &keys::State<'any>) -> bool { <keys::State<'_>>::may_have_doubts(a) } }
    { fn f<'any>(a: &keys::State<'any>) -> bool { <keys::State<'_>>::has_log(a) } }
    { fn f<'any>(a: &keys::State<'any>, b: &keys::Record) -> Result<Vec<u8>, store::StoreError> { <keys::State<'_>>::value(a, b) } }
    { fn f<'any>(a: &keys::State<'any>, b: &mut dyn event::Observer) -> Result<Vec<store::servers::undo::Deletion>, keys::Error> { <keys::State<'_>>::half_done(a, b) } }
    { fn f<'any>(a: &keys::State<'any>) -> Option<&'static str> { <keys::State<'_>>::unread_keys(a) } }
}

fn in_migrate() {
    let _: u64 = migrate::layout_file::BYTES_MAX;
    let _: fn(&[u8]) -> Result<store::redb::described::LogLayout, String> = migrate::layout_file::parse;
    let _: fn(&model::LogState) -> Option<&[u8]> = migrate::layout_file::text_in;
}

fn in_model() {
    let _: &str = model::FaultKind::DETAIL;
    { fn f(a: model::Finding, b: impl AsRef<str>) -> model::Finding { model::Finding::with_detail(a, b) } }
    let _: fn(&model::Finding) -> (String, Option<String>) = model::Finding::message_and_detail;
    let _: fn(&model::Remedy) -> Vec<model::change::Action> = model::Remedy::actions;
    let _: fn(&model::Remedy) -> model::change::Losses = model::Remedy::losses;
    let _: model::Rule = model::Rule::UNFINISHED_CHANGE;
    implements!(model::change::Action: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: model::change::Losses = model::change::Losses::NONE;
    let _: model::change::Losses = model::change::Losses::ENTRIES;
    let _: model::change::Losses = model::change::Losses::VOTE;
    let _: model::change::Losses = model::change::Losses::ALL;
    let _: fn(model::change::Losses, model::change::Losses) -> model::change::Losses = model::change::Losses::and;
    let _: fn(model::change::Losses, model::change::Losses) -> model::change::Losses = model::change::Losses::beyond;
    let _: fn(model::change::Losses) -> Vec<&'static str> = model::change::Losses::names;
    implements!(model::change::Losses: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);
    let _: fn(&model::remedy::Precaution) -> Vec<String> = model::remedy::Precaution::sentences;
    { fn f<S: AsRef<str>>(a: &'static str, b: model::remedy::Loss, c: impl IntoIterator<Item = S>) -> model::remedy::Procedure { model::remedy::Procedure::sentences::<S>(a, b, c) } }
    let _: fn(model::remedy::Procedure, &str) -> model::remedy::Procedure = model::remedy::Procedure::say;
    let _: fn(model::remedy::Procedure, model::change::Losses) -> model::remedy::Procedure = model::remedy::Procedure::giving_up;
    { fn f(a: model::remedy::Procedure, b: &str, c: impl IntoIterator<Item = model::change::Action>) -> model::remedy::Procedure { model::remedy::Procedure::change(a, b, c) } }
}

fn in_node() {
    let _: fn(&node::Membership, Option<&str>) -> bool = node::Membership::has_others_than;
    { fn f<T>(a: &mut dyn event::Observer, b: impl FnOnce(&mut store::OpeningWatch<'_>) -> T) -> T { node::watching::<T>(a, b) } }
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

fn in_repair() {
    let _: fn(&repair::Repaired) -> model::change::Losses = repair::Repaired::losses;
}

fn in_report() {
    { fn f<'c, T>(a: &report::Progress<'c>, b: impl FnOnce() -> T) -> T { <report::Progress<'c>>::aside::<T>(a, b) } }
    { fn f<'c, T>(a: &report::Progress<'c>, b: impl FnOnce() -> T) -> T { <report::Progress<'c>>::with_bar_hidden::<T>(a, b) } }
    { fn f<T: Serialize>(a: &T) -> String { report::document::<T>(a) } }
    { fn f<T: Serialize>(a: &T, b: &mut Vec<u8>) { report::line::<T>(a, b) } }
    let _: usize = report::overview::LABEL_COLUMNS;
}

fn in_rewind() {
    let _: fn(&rewind::Rewound) -> model::change::Losses = rewind::Rewound::losses;
}

fn in_runbook() {
    let _: fn(runbook::Name) -> [&'static runbook::ServerLog; 2] = runbook::Name::logs;
    let _: fn(runbook::Name) -> Vec<String> = runbook::Name::notes;
    implements!(runbook::ServerLog: Send + Sync);
}

fn in_simulate() {
    { fn f<E>(a: &vfs::sim::SimFs, b: &dyn Fn(&vfs::sim::SimFs) -> Result<(), E>) -> Result<Vec<simulate::JobMoment>, E> { simulate::moments_of_job::<E>(a, b) } }
}

fn in_store() {
    implements!(store::Barrier: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(store::Format) -> Option<store::Barrier> = store::Format::barrier;
    let _: fn(store::Format) -> bool = store::Format::reads_subdirectories;
    let _: fn(&Arc<dyn vfs::Fs>, &Path) -> Result<Option<store::Snapshots>, store::StoreError> = store::Snapshots::of_folder;
    { fn f<E: From<store::StoreError>>(a: store::Entries<'_>, b: impl Fn(&mut model::Entry) + Send, c: impl FnMut(&[model::Entry]) -> Result<(), E>) -> Result<(), E> { store::ahead::in_batches::<E>(a, b, c) } }
    let _: &str = store::detect::FINISH_CHANGE;
    { fn f<'b>(a: &'b [u8]) -> Option<store::dqlite::Transaction<'b>> { <store::dqlite::Transaction<'b>>::read(a) } }
    let _: fn(&model::LogState, store::codec::ValueCodec) -> Option<model::LogState> = store::embedded::GroupLayout::empty_in;
    implements!(store::embedded::Instructions: Clone + Default + Send + Sync);
    implements!(store::embedded::KeyNote: serde::de::DeserializeOwned);
    let _: fn(store::embedded::Record, &str) -> store::embedded::NamedKey = store::embedded::NamedKey::optional;
    implements!(store::embedded::RollbackGap: Clone + Debug + Display + Eq + PartialEq + Send + Sync);
    let _: fn(&model::LogState) -> Option<store::embedded::StateStore> = store::embedded::StateStore::of;
    implements!(store::embedded::StateStore: Clone + Debug + Eq + PartialEq + Send + Sync);
    { fn f<'any>(a: &store::embedded::WayBack<'any>) -> Result<(), store::StoreError> { <store::embedded::WayBack<'_>>::refuse_old_log(a) } }
    { fn f<'s>(a: store::embedded::WayBack<'s>, b: store::embedded::Instructions) -> store::embedded::WayBack<'s> { <store::embedded::WayBack<'s>>::following(a, b) } }
    { fn f<'s>(a: &'s dyn store::Store, b: &dyn store::Store) -> Result<Option<store::embedded::WayBack<'s>>, store::StoreError> { <store::embedded::WayBack<'s>>::beside(a, b) } }
    let _: fn(&mut model::LogState, &dyn store::LogSource, &model::GroupId) -> Result<(), store::StoreError> = store::embedded::record_departure;
    let _: fn((&dyn vfs::Fs, &dyn store::Store), &model::GroupId, &model::LogState) -> Result<Vec<store::embedded::RollbackGap>, store::StoreError> = store::embedded::rollback_gaps;
    let _: fn(model::LogState) -> model::LogState = store::embedded::with_hashicorp_keys;
    let _: &str = store::etcd_wal::BEFORE_UPGRADE;
    let _: &str = store::etcd_wal::START_FROM_COPY;
    let _: fn(&store::etcd_wal::SavedStore) -> bool = store::etcd_wal::SavedStore::has_checksum;
    let _: fn(&model::Remedy) -> bool = store::etcd_wal::rebuilds_without_backup;
    { fn f<'f>(a: &'f dyn vfs::Fs, b: &Path, c: store::etcd_wal::Metadata, d: store::etcd_wal::write::State, e: Option<&model::SnapshotNote>) -> Result<store::etcd_wal::write::WalWriter<'f>, store::StoreError> { <store::etcd_wal::write::WalWriter<'f>>::create(a, b, c, d, e) } }
    implements!(store::journal::Access: Clone + Copy + Debug + Eq + PartialEq + Send + Serialize + Sync + serde::de::DeserializeOwned);
    let _: u64 = store::journal::BYTES_MAX;
    implements!(store::journal::Handover: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync + serde::de::DeserializeOwned);
    { fn f(a: &store::journal::Journal) -> impl Iterator<Item = &store::journal::Swap> { store::journal::Journal::swaps(a) } }
    implements!(store::journal::Journal: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync + serde::de::DeserializeOwned);
    implements!(store::journal::JournalPath: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync + serde::de::DeserializeOwned + std::ops::Deref<Target = Path>);
    let _: fn(&store::journal::Recorded) -> PathBuf = store::journal::Recorded::file;
    let _: fn(&store::journal::Recorded) -> std::io::Result<Vec<u8>> = store::journal::Recorded::to_bytes;
    { fn f(a: &store::journal::Recorded) -> impl Iterator<Item = &Path> { store::journal::Recorded::kept_beside(a) } }
    implements!(store::journal::Recorded: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(store::journal::Status) -> &'static str = store::journal::Status::as_str;
    let _: fn(store::journal::Status) -> bool = store::journal::Status::is_finished;
    implements!(store::journal::Status: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&store::journal::Swap) -> store::journal::Swap = store::journal::Swap::reversed;
    implements!(store::journal::Swap: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync + serde::de::DeserializeOwned);
    let _: u32 = store::journal::VERSION;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Vec<store::journal::Recorded>, store::StoreError> = store::journal::all_in;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Vec<store::journal::Recorded>, store::StoreError> = store::journal::concerning;
    let _: fn(&Path) -> Option<(u64, store::journal::Status)> = store::journal::parse_name;
    let _: fn(&dyn vfs::Fs, &Path) -> PathBuf = store::journal::resolved;
    let _: fn(&Arc<dyn vfs::Fs>, &store::Recognised) -> Vec<PathBuf> = store::open::kept_beside;
    let _: fn(&model::Finding) -> Option<&Path> = store::open::kept_log;
    implements!(store::redb::described::LayoutPart: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&store::redb::described::LogLayout) -> Option<(store::redb::described::LayoutPart, String)> = store::redb::described::LogLayout::flaw;
    let _: fn(&str) -> Vec<&'static str> = store::redb::described::LogLayout::keys_of;
    let _: fn(&store::RedbSchema) -> Option<store::redb::described::LogLayout> = store::redb::described::LogLayout::given_in;
    let _: fn(&store::redb::described::LogLayout) -> store::redb::PrintedLayout = store::redb::described::LogLayout::printed;
    let _: fn(store::RedbSchema) -> store::RedbSchema = store::redb::described::LogLayout::preferring_named;
    implements!(store::redb::described::LogLayout: serde::de::DeserializeOwned);
    implements!(store::redb::described::Obstacle: Serialize + serde::de::DeserializeOwned);
    let _: fn(&store::redb::described::RecordedLayout, &model::StableMap) -> Option<model::StableMap> = store::redb::described::RecordedLayout::keys_of_hashicorp;
    let _: fn(&store::redb::described::RecordedLayout, &model::Entry) -> Option<(model::SharedBytes, model::Dialect)> = store::redb::described::RecordedLayout::payload_of;
    implements!(store::redb::described::RecordedLayout: serde::de::DeserializeOwned);
    let _: usize = store::redb::described::VALUE_CHARS_MAX;
    let _: fn(&str, usize) -> String = store::redb::described::shortened;
    let _: fn(&Arc<dyn vfs::Fs>, Arc<store::redb::other_tables::StateFile>, (&dyn store::Store, &store::SinkOptions), &mut store::redb::other_tables::Progress<'_>) -> Result<store::redb::other_tables::Join, store::StoreError> = store::redb::other_tables::Join::of;
    let _: &[u8] = store::redb::other_tables::LAYOUT_KEY;
    { fn f<'s>(a: &'s dyn store::Store, b: impl FnMut(&model::GroupId, model::LogState) -> model::LogState) -> Result<store::redb::other_tables::LogView<'s>, store::StoreError> { <store::redb::other_tables::LogView<'s>>::new(a, b) } }
    let _: fn((&dyn vfs::Fs, &dyn vfs::Clock), (&Path, Duration), &mut store::redb::other_tables::Progress<'_>) -> Result<store::redb::other_tables::StateFile, store::StoreError> = store::redb::other_tables::StateFile::open;
    implements!(store::redb::other_tables::StateFile: Send + Sync + std::ops::Deref);
    let _: fn(&Path, &Path) -> Vec<u8> = store::redb::placeholder::bytes_in;
    let _: fn(&str) -> Vec<u8> = store::redb::placeholder::refused_file;
    let _: fn(&Path) -> PathBuf = store::redb::placeholder::unfinished_import;
    let _: fn(&model::LogState) -> Option<store::RedbSchema> = store::redb::recorded_tables;
    let _: u64 = store::salvage::SECTOR_BYTES;
    { fn f<Own: store::salvage::Salvage>(a: &Own) -> bool { <Own as store::salvage::Salvage>::ends_on_sector_boundary(a) } }
    let _: fn(&store::servers::Facts, &dyn store::Store) -> Option<store::servers::EntryCheck> = store::servers::EntryCheck::of;
    let _: fn(&store::servers::EntryCheck, &model::Entry) -> store::servers::Soundness = store::servers::EntryCheck::soundness;
    implements!(store::servers::EntryCheck: Clone + Copy + Send + Sync);
    implements!(store::servers::Soundness: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync);
    let _: fn(&node::Log, &store::Recognised, &store::Recognised) -> Result<Vec<model::change::Action>, &'static str> = store::servers::copy_reconfigured_log;
    let _: fn(&store::servers::decoders::Decoder, &serde_json::Value, &str) -> Option<bool> = store::servers::decoders::Decoder::decoded_writes_key;
    let _: fn(&store::servers::decoders::Decoder) -> bool = store::servers::decoders::Decoder::has_keys;
    let _: fn(&store::servers::decoders::Decoder, &[u8], store::servers::decoders::Wanted<'_>) -> Option<Vec<store::servers::decoders::Write>> = store::servers::decoders::Decoder::writes_to;
    let _: fn(&store::servers::decoders::Names) -> String = store::servers::decoders::Names::text;
    implements!(store::servers::decoders::Names: Clone + Debug + Eq + PartialEq + Send + Sync);
    { fn f<'any>(a: store::servers::decoders::Wanted<'any>, b: &[u8]) -> bool { <store::servers::decoders::Wanted<'_>>::contains(a, b) } }
    { fn f<'any>(a: store::servers::decoders::Wanted<'any>, b: &serde_json::Value) -> bool { <store::servers::decoders::Wanted<'_>>::is_in(a, b) } }
    { fn f<'own, 'any>(a: &'own store::servers::decoders::Wanted<'any>) -> &'own str { <store::servers::decoders::Wanted<'_>>::text(a) } }
    { fn f<'w>(x: store::servers::decoders::Wanted<'w>) -> impl Clone + Copy + Debug + Eq + PartialEq + Send + Sync { x } }
    { fn f(a: impl Into<String>, b: store::servers::decoders::Names, c: store::servers::decoders::Written) -> store::servers::decoders::Write { store::servers::decoders::Write::new(a, b, c) } }
    implements!(store::servers::decoders::Write: Clone + Debug + PartialEq + Send + Sync);
    implements!(store::servers::decoders::Written: Clone + Debug + PartialEq + Send + Sync);
    { fn f<'b>(a: &mut store::servers::decoders::msgpack::Input<'b>) -> Option<store::servers::decoders::msgpack::Token<'b>> { <store::servers::decoders::msgpack::Input<'b>>::token(a) } }
    { fn f<'b>(a: &mut store::servers::decoders::msgpack::Input<'b>) -> Option<&'b [u8]> { <store::servers::decoders::msgpack::Input<'b>>::encoded_value(a) } }
    { fn f<'b>(a: &'b [u8], b: impl FnMut(&'b [u8], &'b [u8]) -> Option<()>) -> Option<()> { store::servers::decoders::msgpack::each_field(a, b) } }
    let _: fn(&[u8]) -> Option<Vec<&[u8]>> = store::servers::decoders::msgpack::elements;
    { fn f<'b>(a: &'b [u8], b: &str) -> Option<&'b [u8]> { store::servers::decoders::msgpack::field(a, b) } }
    let _: fn(&[u8]) -> Option<u64> = store::servers::decoders::msgpack::number;
    let _: fn(&[u8]) -> Option<&[u8]> = store::servers::decoders::msgpack::string;
    let _: fn(store::servers::keys::Alias) -> fn(&[u8]) -> Option<&[u8]> = |it| it;
    { fn f<'any>(a: &store::servers::keys::Command<'any>, b: &[u8]) -> keys::Record { <store::servers::keys::Command<'_>>::record_of(a, b) } }
    { fn f<'any>(a: &store::servers::keys::Command<'any>, b: keys::Cause) -> store::servers::keys::Truth { <store::servers::keys::Command<'_>>::maybe(a, b) } }
    let _: fn(store::servers::keys::EarlierPoint) -> fn(&store::servers::keys::StateFile, model::LogIndex, &store::servers::undo::ReadEntry<'_>) -> Option<store::servers::keys::Point> = |it| it;
    { fn f<'i>(x: store::servers::keys::Item<'i>) -> impl Send + Sync { x } }
    implements!(store::servers::keys::KeyReader: Send + Sync);
    let _: fn(&store::servers::keys::Scratch, keys::Selection, bool) -> store::servers::keys::Keys = store::servers::keys::Keys::new;
    let _: fn(&store::servers::keys::Keys) -> store::servers::keys::Keys = store::servers::keys::Keys::side_set;
    let _: fn(&store::servers::keys::Keys) -> bool = store::servers::keys::Keys::is_replayed;
    let _: fn(&store::servers::keys::Keys, &[u8]) -> bool = store::servers::keys::Keys::needs;
    let _: fn(&mut store::servers::keys::Keys, &[u8], Option<&keys::Record>) -> Result<(), store::StoreError> = store::servers::keys::Keys::load;
    let _: fn(&mut store::servers::keys::Keys) -> Result<(), store::StoreError> = store::servers::keys::Keys::end_loading;
    { fn f(a: &mut store::servers::keys::Keys, b: impl ToString) { store::servers::keys::Keys::doubt_all(a, b) } }
    let _: fn(&store::servers::keys::Keys) -> &[String] = store::servers::keys::Keys::doubts;
    let _: fn(&store::servers::keys::Keys) -> bool = store::servers::keys::Keys::has_doubts;
    let _: fn(&mut store::servers::keys::Keys, &str) = store::servers::keys::Keys::note;
    let _: fn(&store::servers::keys::Keys) -> &[String] = store::servers::keys::Keys::notes;
    let _: fn(&store::servers::keys::Keys, &[u8]) -> Result<Option<keys::Record>, store::StoreError> = store::servers::keys::Keys::get;
    let _: fn(&store::servers::keys::Keys, store::servers::keys::Span<'_>, &mut (dyn FnMut(&[u8], keys::Record) -> Result<std::ops::ControlFlow<()>, store::StoreError> + '_)) -> Result<(), store::StoreError> = store::servers::keys::Keys::each;
    let _: fn(&mut store::servers::keys::Keys, &[u8], keys::Record, store::servers::keys::Truth) -> Result<(), store::StoreError> = store::servers::keys::Keys::write;
    let _: fn(&mut store::servers::keys::Keys, store::servers::keys::Span<'_>, store::servers::keys::Truth) -> Result<store::servers::keys::Truth, store::StoreError> = store::servers::keys::Keys::delete;
    let _: fn(&mut store::servers::keys::Keys, &str, &mut (dyn FnMut(&mut store::servers::keys::Keys, &[u8], keys::Record) -> Result<(), store::StoreError> + '_)) -> Result<(), store::StoreError> = store::servers::keys::Keys::each_held;
    implements!(store::servers::keys::Keys: Send + Sync);
    let _: fn(store::servers::keys::Load) -> fn(&store::servers::keys::Start<'_>, &mut store::servers::keys::Keys, &mut store::servers::keys::Progress<'_>) -> Result<Box<dyn store::servers::keys::Machine>, store::StoreError> = |it| it;
    { fn f<Own: store::servers::keys::Machine>(a: &mut Own, b: &store::servers::keys::Command<'_>, c: &mut store::servers::keys::Keys) -> Result<(), store::StoreError> { <Own as store::servers::keys::Machine>::apply(a, b, c) } }
    { fn f<Own: store::servers::keys::Machine>(a: &mut Own, b: &mut store::servers::keys::Keys) -> Result<(), store::StoreError> { <Own as store::servers::keys::Machine>::finish(a, b) } }
    { fn f<Own: store::servers::keys::Machine>(a: &Own) -> Option<u64> { <Own as store::servers::keys::Machine>::revision(a) } }
    { struct Own; impl store::servers::keys::Machine for Own { fn apply(self: &mut Own, _: &store::servers::keys::Command<'_>, _: &mut store::servers::keys::Keys) -> Result<(), store::StoreError> { loop {} } } }
    let _: &dyn store::servers::keys::Machine;
    let _: fn(store::servers::keys::NamespaceOf) -> fn(&[u8]) -> Option<&[u8]> = |it| it;
    implements!(store::servers::keys::Point: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    implements!(store::servers::keys::Restore: Send + Sync);
    implements!(store::servers::keys::Scratch: Clone + Send + Sync);
    { fn f<'k>(a: store::servers::keys::Span<'k>, b: &[u8]) -> bool { <store::servers::keys::Span<'k>>::contains(a, b) } }
    { fn f<'k>(a: store::servers::keys::Span<'k>, b: store::servers::keys::Span<'_>) -> bool { <store::servers::keys::Span<'k>>::overlaps(a, b) } }
    { fn f<'k>(x: store::servers::keys::Span<'k>) -> impl Clone + Copy + Debug + Send + Sync { x } }
    implements!(store::servers::keys::StateFile: Clone + Send + Sync);
    let _: fn(Option<keys::Doubt>, bool) -> store::servers::keys::Truth = store::servers::keys::Truth::unless;
    let _: fn(store::servers::keys::Truth, store::servers::keys::Truth) -> store::servers::keys::Truth = store::servers::keys::Truth::and;
    let _: fn(store::servers::keys::Truth, store::servers::keys::Truth) -> store::servers::keys::Truth = store::servers::keys::Truth::or;
    let _: fn(store::servers::keys::Truth) -> Option<keys::Doubt> = store::servers::keys::Truth::doubt;
    implements!(store::servers::keys::Truth: Clone + Copy + Debug + Eq + From<bool> + PartialEq + Send + Sync + std::ops::Not<Output = store::servers::keys::Truth>);
    implements!(store::servers::keys::Value: Clone + Debug + Eq + PartialEq + Send + Sync);
    implements!(store::servers::keys::typed_records::KindSum: Send + Sync);
    let _: fn(&store::servers::keys::typed_records::RecordKinds, &store::servers::keys::StateFile, &mut store::servers::keys::Progress<'_>) -> Result<(Vec<store::servers::keys::typed_records::KindSum>, Option<u64>), store::StoreError> = store::servers::keys::typed_records::RecordKinds::sums;
    let _: fn(&store::servers::keys::typed_records::RecordKinds, &store::servers::keys::StateFile, store::servers::decoders::Wanted<'_>, &mut store::servers::keys::Progress<'_>, &mut store::servers::keys::typed_records::VisitNamed<'_>) -> Result<(), store::StoreError> = store::servers::keys::typed_records::RecordKinds::search;
    implements!(store::servers::keys::typed_records::RecordKinds: Send + Sync);
    { fn f<'r>(x: store::servers::keys::typed_records::TypedRecord<'r>) -> impl Send + Sync { x } }
    let _: fn(&store::servers::keys::StateFile, &mut store::servers::keys::Progress<'_>, &mut dyn FnMut(store::servers::keys::typed_records::TypedRecord<'_>) -> Result<(), store::StoreError>) -> Result<Option<u64>, store::StoreError> = store::servers::keys::typed_records::each;
    let _: fn(&store::servers::keys::StateFile) -> Option<Vec<u8>> = store::servers::keys::typed_records::header;
    implements!(store::servers::questions::Means: Clone + Debug + Eq + PartialEq + Send + Sync);
    { fn f(a: impl Into<String>, b: store::servers::questions::Means) -> store::servers::questions::RecoveryStep { store::servers::questions::RecoveryStep::new(a, b) } }
    implements!(store::servers::questions::RecoveryStep: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&model::Finding) -> Option<model::Finding> = store::servers::recorded_without_secrets;
    implements!(store::servers::space::Retention: Clone + Copy + Send + Sync);
    let _: fn(&store::Recognised, &[store::StoreFile], model::LogIndex, model::LogIndex) -> Option<store::servers::space::Segments> = store::servers::space::Segments::of;
    implements!(store::servers::space::Segments: Send + Sync);
    implements!(store::servers::space::SpaceFacts: Send + Sync);
    let _: fn(&dyn vfs::Fs, &store::Recognised) -> Option<PathBuf> = store::servers::space::database;
    let _: fn(&dyn vfs::Fs, &Path, &mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> Result<Option<u64>, store::StoreError> = store::servers::space::free_page_bytes;
    let _: fn(&dyn vfs::Fs, &store::Recognised) -> Vec<PathBuf> = store::servers::space::unfinished_snapshots;
    let _: fn(Option<bool>, &[PathBuf]) -> [String; 2] = store::servers::steps_to_rejoin;
    let _: [&str; 2] = store::snapshots::NEW_TERM_STEPS;
    let _: &str = store::target::CHANGES_FOLDER;
    let _: &str = store::target::LOST_AND_FOUND;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<store::target::Ownership, store::StoreError> = store::target::Ownership::of;
    let _: fn(&store::target::Ownership, &dyn vfs::Fs, &Path) -> Result<(), store::StoreError> = store::target::Ownership::apply;
    implements!(store::target::Ownership: Clone + Copy + Debug + Eq + PartialEq);
}

fn in_verify() {
    implements!(verify::Cause: Clone + Debug);
    let _: &str = verify::SNAPSHOT_FORMAT;
    let _: fn(&verify::Start) -> bool = verify::Start::is_only_unchecked;
    let _: fn(&verify::Start, &model::Findings) -> bool = verify::Start::has_lossless_fix;
}

fn in_vfs() {
    { fn f<Own: vfs::Fs>(a: &Own, b: &Path, c: &Path) -> std::io::Result<()> { <Own as vfs::Fs>::move_to(a, b, c) } }
    { fn f<Own: vfs::Fs>(a: &Own, b: &Path, c: &Path) -> std::io::Result<()> { <Own as vfs::Fs>::exchange_across(a, b, c) } }
    { fn f<Own: vfs::Fs>(a: &Own, b: &Path, c: &Path) -> std::io::Result<()> { <Own as vfs::Fs>::link(a, b, c) } }
    { fn f<Own: vfs::Fs>(a: &Own, b: &[PathBuf]) -> Option<(PathBuf, vfs::Holder)> { <Own as vfs::Fs>::writer_of_any(a, b) } }
    { fn f<Own: vfs::Fs>(a: &Own, b: &Path, c: u128) -> Option<Box<dyn vfs::Memo>> { <Own as vfs::Fs>::memo_of_log(a, b, c) } }
    let _: fn(&dyn vfs::Vfs, &Path) -> std::io::Result<()> = vfs::create_dirs;
}
