//! The paths, signatures and trait implementations that release 0.3.0 added. Programs use them,
//! so this file must always compile: never adapt it to a library change.

#![allow(dead_code, deprecated, unused_imports, clippy::all)]

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::fmt::Display;
use std::hash::Hash;
use std::path::Path;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use schemars::JsonSchema;
use serde::Serialize;
use raftlog::{archive, backup, bench, bytes, cli, compact, compare, decode, dual, event, export, fastlog, inspect, live, migrate, model, node, repair, report, rewind, rules, runbook, simulate, store, verify, vfs};

use raftlog::{export as _, rewind as _};
use raftlog::backup::{Packed as _, Part as _, Planned as _, Request as _, Stop as _, is_named_as_tar as _, is_needed_by_server as _, is_zip as _, manifest as _, state_beside as _, wrapped_database as _};
use raftlog::bench::{cell as _, choice as _, measure as _, rounds as _};
use raftlog::bytes::{last_nonzero as _, set_len as _};
use raftlog::compact::{check_fit as _, saving_of as _};
use raftlog::compare::{addresses as _, nodes as _, recover as _};
use raftlog::compare::addresses::{Address as _, Error as _, new_members as _};
use raftlog::compare::nodes::{Compared as _, START_IN_ORDER as _};
use raftlog::compare::recover::{Plan as _, Survivor as _, is_hopeless as _};
use raftlog::export::{Error as _, Exported as _, export as _};
use raftlog::fastlog::{format as _, limits as _, model as _, policy as _, vfs as _};
use raftlog::fastlog::format::{RESERVE_FILE as _};
use raftlog::inspect::{Contents as _, Defragmentation as _, EntryQuery as _, Headlines as _, KeyStats as _, Revisions as _, SnapshotLine as _, StoreUsage as _, Stored as _, Written as _, deletion_around as _, follow_entries as _, overview_of as _, search_snapshots as _, show_entries as _, statistics_of as _, statistics_of_saved as _};
use raftlog::migrate::{LossKind as _};
use raftlog::model::{Finding as _, Rule as _, StoredFinding as _, bytes as _, event as _, rules as _};
use raftlog::model::remedy::{Precaution as _, Procedure as _, ProcedureStep as _, Word as _};
use raftlog::node::{NodeState as _, advise as _, lock_note as _, watching as _};
use raftlog::repair::{Account as _, LostKey as _, Request as _};
use raftlog::report::{archive as _, cluster as _, difference as _, explain as _, findings as _, html as _, measured as _, migration as _, output as _, overview as _, progress as _, repaired as _, schema as _, simulation as _, stream as _, words as _};
use raftlog::rewind::{BeyondLog as _, Cut as _, Error as _, LeftOut as _, Refusal as _, Request as _, Rescue as _, Rewound as _, Warning as _, WarningKind as _};
use raftlog::runbook::{strays as _};
use raftlog::runbook::strays::{find as _};
use raftlog::simulate::{LogSample as _, SpeedTest as _, oracle as _, process as _, sample_of as _, simulate_without_cases as _};
use raftlog::store::{DamagedStore as _, Examined as _, Found as _, Input as _, OpenError as _, OpenStore as _, Owner as _, Reach as _, Recognised as _, StateMark as _, ahead as _, boltdb as _, codec as _, d_engine as _, detect as _, dgraph as _, etcd_wal as _, fastlog as _, follow as _, open as _, place_of as _, procedure_of as _, raft_engine as _, raft_fastlog as _, raft_wal as _, redb as _, releases as _, rocksdb as _, salvage as _, snapshots as _, target as _};
use raftlog::store::codec::{d_engine as _, sofa as _, usual_head as _};
use raftlog::store::codec::d_engine::{HEAD_BYTES as _, Head as _, LENGTH_BYTES as _, PAYLOAD_BYTES_MAX as _, SavedState as _};
use raftlog::store::codec::sofa::{crc64_resumed as _, named_message as _, raft_meta as _};
use raftlog::store::detect::{Found as _, recognise as _};
use raftlog::store::embedded::{KeyNote as _, KeyRole as _, NamedKey as _, RestartVote as _, assumed_keys as _, sample_vote as _, with_keys as _};
use raftlog::store::etcd_wal::{KeyValueFile as _, Measured as _, RESTORE_FILE as _, SavedStore as _, StoredRevision as _, check_etcdctl_backup as _, write as _};
use raftlog::store::etcd_wal::write::{MemberChange as _, State as _, WalWriter as _};
use raftlog::store::fastlog::{FastLogDriver as _, is_archive as _};
use raftlog::store::follow::{POLLS_BEFORE_DAMAGE as _};
use raftlog::store::open::{Cause as _, DamagedStore as _, Found as _, Input as _, OpenError as _, OpenStore as _, Opener as _, recognise as _, snapshot_folders as _};
use raftlog::store::raft_fastlog::{PRECAUTIONS as _, RISKS as _};
use raftlog::store::redb::{PrintedLayout as _, RedbDriver as _, Unread as _, described as _, differ_in_style_only as _, interpret as _, open_file as _, places_of_vote as _, possible_logs as _, record_fault as _, schemas as _, tables_of_file as _, was_read_without_terms as _};
use raftlog::store::redb::described::{LogLayout as _, Obstacle as _, RecordedLayout as _, SCHEMA_NAME as _, obstacles as _};
use raftlog::store::redb::other_tables::{Keep as _, RESTART_KEY as _, file_of_other_tables as _, first_keys as _, set_file_of_other_tables as _};
use raftlog::store::redb::schemas::{described as _};
use raftlog::store::salvage::{CorrectedView as _, add_run as _, indexes_not_kept as _, usable_run as _};
use raftlog::store::servers::{Advisor as _, Facts as _, IdFile as _, Log as _, Membership as _, Owner as _, Ownership as _, Questions as _, Recognised as _, Recovers as _, Saved as _, SavedForm as _, UNKNOWN_PROGRAM as _, Undo as _, all as _, decoders as _, differ_in_one_byte as _, jobs as _, joint_majority as _, listed as _, names as _, original_of as _, owner_of_commands as _, owner_of_directory as _, owner_of_keys as _, owner_of_requests as _, questions as _, same_servers as _, services as _, state_machine as _, undo as _, usual_format_at as _, usual_place_of_log as _};
use raftlog::store::servers::decoders::{Chunk as _, Decoder as _, Headline as _, RequestType as _, Trail as _, Values as _, contains_key as _, msgpack as _, readable as _};
use raftlog::store::servers::decoders::msgpack::{Input as _, Token as _, begins_with_container as _, go_struct as _, value as _};
use raftlog::store::servers::decoders::readable::{size_text as _, text as _, text_or_size as _};
use raftlog::store::servers::jobs::{Jobs as _, KEY_PREFIX as _, RowVisitor as _, from_snapshot as _, rows as _};
use raftlog::store::servers::questions::{Case as _, Checkup as _, Claim as _, Clue as _, Effect as _, Kept as _, Need as _, Objection as _, Observation as _, Outlook as _, Parting as _, Peer as _, Peers as _, PeersJson as _, Plight as _, Problem as _, Questions as _, RecoverySteps as _, Remains as _, Way as _};
use raftlog::store::servers::services::{ANY_REDB_PROGRAM as _, CONSUL as _, DKRON as _, NOMAD as _, Program as _, Rolling as _, VAULT as _, rolling as _};
use raftlog::store::servers::state_machine::{Items as _, RowVisitor as _, StateMachine as _};
use raftlog::store::servers::undo::{Content as _, Database as _, Deletion as _, Draft as _, FindDeletions as _, FindUnsavedKeys as _, IsIndependent as _, NewNode as _, Occasion as _, OwnLayout as _, ReadEntry as _, Skipped as _, Undo as _, Unfit as _};
use raftlog::store::snapshots::{META as _, Proven as _, STATE as _, TERM_BEGINS_ANEW as _, corrects_state as _, ends_mix_up as _, etcd as _, is_hashicorp_format as _, mixed_up_path as _, peers_objection as _, state_file as _, undialable as _};
use raftlog::store::snapshots::state_file::{only_write as _, rows as _, write as _};
use raftlog::store::target::{PartialTarget as _, partial_of as _};
use raftlog::verify::{Problem as _, Report as _, Request as _, Sizes as _};
use raftlog::vfs::{Memo as _, OpenDir as _, full as _, graft as _, os as _, overlay as _, sim as _};
use raftlog::vfs::graft::{Graft as _};
use raftlog_fastlog::{AppliedAndSynced as _, Archive as _, ArchiveDir as _, ArchiveOptions as _, Batch as _, BulkReport as _, BulkWriter as _, Counters as _, Counts as _, Error as _, FILL_AHEAD_BYTES as _, FastLog as _, Fill as _, Followed as _, Follower as _, LogView as _, Memory as _, OpNo as _, OpeningWatch as _, Options as _, PastCache as _, PlacedEntry as _, Purged as _, PurgedSegment as _, QUEUE_BYTES as _, Reaching as _, RecordView as _, RecoveryReport as _, Refusal as _, SEGMENT_BYTES as _, Standing as _, Stepping as _, Ticket as _, TornTail as _, Visit as _, Watermarks as _, format as _, limits as _, model as _, policy as _, vfs as _};
use raftlog_jobs::{archive as _, backup as _, bytes as _, compact as _, compare as _, decode as _, dual as _, event as _, export as _, fastlog as _, histogram as _, inspect as _, live as _, migrate as _, model as _, node as _, repair as _, rewind as _, rules as _, runbook as _, store as _, verify as _, vfs as _};
use raftlog_jobs::histogram::{Histogram as _};
use raftlog_model::{AppendInstant as _, AppendTime as _, ByteOrder as _, Candidate as _, Code as _, Dialect as _, Durability as _, Entry as _, EntryExtra as _, EntryFields as _, EntryHead as _, EntryKind as _, Fault as _, FaultKind as _, Field as _, Finding as _, Findings as _, GroupId as _, HardState as _, HardStateView as _, HeadRun as _, IndexRange as _, IoError as _, KnownFaults as _, LogId as _, LogIndex as _, LogState as _, Memberships as _, NodeIds as _, Place as _, Remedy as _, Rule as _, Selection as _, SelectionError as _, Server as _, Severity as _, SharedBytes as _, SnapshotNote as _, SnapshotView as _, StableMap as _, StableValue as _, StateDifference as _, StateFields as _, StoredFinding as _, Suffrage as _, Term as _, TimeForm as _, Vote as _, VoteView as _, Zone as _, bytes as _, event as _, remedy as _, rules as _};
use raftlog_openraft::{Adaptor as _, Fill as _, Flush as _, Memory as _, PastCache as _, Record as _, Switch as _};
use raftlog_openraft::v0_9::{Adaptor as _, Switch as _};
use raftlog_raft_rs::{Fill as _, Flush as _, Memory as _, PastCache as _, Record as _, Switch as _, WritableStorage as _};
use raftlog_simulate::{About as _, AckTimes as _, Bound as _, CALLERS as _, Case as _, Check as _, ClusterResult as _, Cuts as _, DiskModel as _, DiskShape as _, DiskTimes as _, Engine as _, Error as _, FaultResult as _, FileTree as _, Finding as _, FirstBad as _, Flush as _, Flushing as _, Found as _, IMAGES as _, JobMoment as _, JobPaths as _, JobResult as _, LogSample as _, Mode as _, ModeResult as _, Options as _, Order as _, Outcome as _, Picture as _, Promise as _, Quantiles as _, Replayed as _, Shape as _, ShapeText as _, Simulated as _, SpeedTest as _, StepList as _, Stop as _, Summary as _, TargetJob as _, Windows as _, WorkloadShape as _, busiest_second as _, copy_file_tree as _, cut_everywhere as _, cut_power_at_every_moment as _, keep as _, measure_disk as _, measured as _, moments_of_job as _, oracle as _, picture as _, process as _, replay as _, replay_job as _, sample_of as _, save_image as _, shape_of as _, simulate as _, simulate_without_cases as _};
use raftlog_store::{Checked as _, Choice as _, Damaged as _, DamagedStore as _, Description as _, Detected as _, ENCRYPTED_PAYLOADS as _, Entries as _, Examined as _, Format as _, Found as _, GroupSnapshot as _, GroupedStore as _, HASHICORP_MEMBERSHIPS as _, HeadPiece as _, HeadRuns as _, Heads as _, Holds as _, Input as _, Layout as _, Level as _, Located as _, LocatedHead as _, LogSink as _, LogSource as _, MemberAndCluster as _, NO_LOG_LEFT as _, OpenError as _, OpenOptions as _, OpenStore as _, Opened as _, OpeningStep as _, OpeningWatch as _, Owner as _, Product as _, Profile as _, Reach as _, Reading as _, Recognised as _, Record as _, RecordChecksum as _, RecordRaftState as _, RecordSays as _, RecordScan as _, RecordStatus as _, RedbFormat as _, RedbOrigin as _, RedbSchema as _, Room as _, SUPERSEDED_RECORDS as _, SinkOptions as _, Snapshot as _, Snapshots as _, Space as _, SpaceEstimator as _, StateMark as _, Store as _, StoreError as _, StoreFile as _, VoteForm as _, Whose as _, ahead as _, boltdb as _, codec as _, d_engine as _, detect as _, dgraph as _, dqlite as _, embedded as _, etcd_wal as _, fastlog as _, follow as _, memory as _, open as _, place_of as _, procedure_of as _, quoted as _, quoted_path as _, raft_engine as _, raft_fastlog as _, raft_wal as _, redb as _, rejoin as _, releases as _, rocksdb as _, salvage as _, servers as _, shell_command as _, snapshots as _, target as _, unused_name as _, unwatched as _, with_suffix as _};
use raftlog_store::etcd_wal::{CLUSTER_ID_KEY as _, EtcdWalSalvage as _, EtcdWalStore as _, EtcdctlBackup as _, KeyValueFile as _, Measured as _, Metadata as _, NODE_ID_KEY as _, PROFILE as _, RESTORE_FILE as _, Saved as _, SavedStore as _, StoredRevision as _, check_etcdctl_backup as _, etcd_restore as _, is_segment as _, read_etcdctl_backup as _, saved as _, segment_paths as _, store_without_log as _, write as _};
use raftlog_vfs::{Clock as _, FileKind as _, Fs as _, Held as _, Holder as _, LockError as _, LockMode as _, LockState as _, Memo as _, Metadata as _, OpenDir as _, OpenMode as _, Owner as _, PRIVATE_DIR_MODE as _, PRIVATE_FILE_MODE as _, Vfs as _, VfsFile as _, Writers as _, check_memory as _, full as _, graft as _, have_same_bytes as _, os as _, overlay as _, parent_of as _, read_exact_at as _, sim as _, view as _};

fn in_archive() {
    let _: usize = archive::BLOCK_BYTES;
    let _: [u8; 4096] = archive::BLOCK_OF_ZEROS;
    { fn f<'any>(a: &mut archive::Content<'any>) -> Result<Vec<u8>, archive::Error> { <archive::Content<'_>>::read_all(a) } }
    let _: fn(fn() -> archive::Digester, bool, bool) -> archive::ContentDigester = archive::ContentDigester::new;
    let _: fn(&mut archive::ContentDigester, &[u8]) = archive::ContentDigester::update;
    let _: fn(&mut archive::ContentDigester, u64) = archive::ContentDigester::add_hole;
    let _: fn(&mut archive::ContentDigester) = archive::ContentDigester::drop_whole;
    let _: fn(archive::ContentDigester) -> (Option<archive::Digest>, Option<archive::Digest>) = archive::ContentDigester::finish;
    let _: fn(&mut archive::ContentDigester, u64) = archive::ContentDigester::hole;
    let _: fn(&mut archive::ContentDigester) = archive::ContentDigester::leave_whole;
    let _: fn() -> archive::Digester = archive::Digester::full;
    let _: fn() -> archive::Digester = archive::Digester::quick;
    let _: fn(&mut archive::Digester, &[u8]) = archive::Digester::update;
    let _: fn(archive::Digester) -> archive::Digest = archive::Digester::finish;
    let _: fn(Box<dyn vfs::VfsFile>) -> archive::FileReader = archive::FileReader::new;
    let _: u64 = archive::MTIME_S_MAX;
    { fn f<W: std::io::Write>(a: W, b: &Path, c: u8) -> Result<archive::Packer<W>, archive::Error> { <archive::Packer<W>>::new(a, b, c) } }
    let _: fn(&[&[u8]]) -> archive::Sha = archive::Sha::of;
    let _: fn(Box<dyn std::io::Read + Send>, &Path) -> Result<archive::Unpacker, archive::Error> = archive::Unpacker::new;
    { fn f<E: From<archive::Error>>(a: archive::Unpacker, b: &mut dyn FnMut(&archive::Member, &mut archive::Content<'_>) -> Result<(), E>) -> Result<archive::End, E> { archive::Unpacker::read::<E>(a, b) } }
    let _: fn(&str) -> Result<(), archive::NameFault> = archive::check_name;
    let _: fn(&str) -> bool = archive::fits_sparse_header;
    let _: fn(&Path, &str, u64) -> model::Place = archive::member_place;
}

fn in_backup() {
    let _: fn(&backup::Checked) -> model::Findings = backup::Checked::all_findings;
    let _: fn(u8) -> Option<backup::Compression> = backup::Compression::new;
    let _: fn(backup::Compression) -> u8 = backup::Compression::level;
    let _: fn(&Path) -> String = backup::Exclusion::pattern_for;
    let _: fn(&backup::Foreign) -> Vec<store::Owner> = backup::Foreign::servers;
    let _: fn(&backup::Foreign) -> String = backup::Foreign::words;
    let _: fn(&backup::Foreign) -> bool = backup::Foreign::is_zip;
    let _: fn(&backup::Foreign) -> Option<store::detect::Packing> = backup::Foreign::encryption;
    let _: fn(&model::GroupId, &model::LogState, Option<model::Term>) -> backup::GroupNote = backup::GroupNote::new;
    let _: fn(&backup::Manifest) -> u64 = backup::Manifest::total_bytes;
    let _: fn(&backup::Manifest) -> u64 = backup::Manifest::stored_bytes;
    let _: fn(&backup::Packed) -> model::Findings = backup::Packed::all_findings;
    implements!(backup::Packed: Clone + Debug + From<&backup::Backup> + Send + Sync);
    let _: fn(&backup::Manifest) -> Option<backup::Part> = backup::Part::of;
    implements!(backup::Part: Clone + Debug + Send + Sync);
    implements!(backup::Planned: Clone + Debug + From<&backup::BackupPlan> + Send + Sync);
    let _: fn(backup::BackupOptions) -> backup::Request = backup::Request::new;
    let _: fn(&backup::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, backup::Destination<'_>, &mut dyn event::Observer) -> Result<backup::Packed, backup::Stop> = backup::Request::run;
    let _: fn(&backup::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, Option<&Path>) -> Result<backup::Planned, backup::Stop> = backup::Request::plan;
    implements!(backup::Request: Clone + Send + Sync);
    implements!(backup::Stop: Debug + Display + From<backup::Error> + From<backup::Failure> + From<live::Error> + From<store::OpenError> + Send + Sync + std::error::Error);
    let _: u64 = backup::UNPACKED_BYTES_MAX;
    let _: fn(&str) -> backup::Verdict = backup::Verdict::not_judged;
    let _: fn(&backup::Verdict) -> bool = backup::Verdict::is_damaged;
    let _: fn(store::Level, &model::Findings) -> backup::Verdict = backup::Verdict::of;
    let _: fn(&backup::Verdict) -> Option<model::Finding> = backup::Verdict::lack;
    let _: fn(&backup::Verdict) -> bool = backup::Verdict::has_only_lack;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, backup::Destination<'_>, &backup::BackupOptions, &mut backup::Judge<'_>, &mut dyn event::Observer) -> Result<backup::Backup, backup::Error> = backup::backup;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, (&Path, &backup::Selection), backup::Destination<'_>, &backup::BackupOptions, &mut backup::Judge<'_>, &mut dyn event::Observer) -> Result<backup::Backup, backup::Failure> = backup::backup_selected;
    let _: fn(&dyn vfs::Fs, &Path) -> bool = backup::begins_as_backup;
    let _: fn(&dyn vfs::Fs, &Path, &mut dyn event::Observer) -> Result<model::Findings, backup::Error> = backup::check_unpacked;
    let _: fn(&Path) -> bool = backup::is_named_as_tar;
    let _: fn(&Path, &store::Recognised) -> bool = backup::is_needed_by_server;
    let _: fn(&[u8]) -> bool = backup::is_zip;
    let _: &str = backup::manifest::DATA_NAME;
    let _: &str = backup::manifest::END_NAME;
    let _: u64 = backup::manifest::MANIFEST_BYTES_MAX;
    let _: &str = backup::manifest::MANIFEST_NAME;
    let _: u32 = backup::manifest::MANIFEST_VERSION;
    let _: usize = backup::manifest::NAMES_MAX;
    let _: u32 = backup::manifest::PLAIN_VERSION;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &Path, &mut dyn event::Observer) -> Result<backup::Mounted, backup::Error> = backup::mount;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, Option<&Path>, &backup::BackupOptions) -> Result<backup::BackupPlan, backup::Error> = backup::plan;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, (&Path, &backup::Selection), Option<&Path>, &backup::BackupOptions) -> Result<backup::BackupPlan, backup::Failure> = backup::plan_selected;
    let _: fn(&Arc<dyn vfs::Fs>, backup::Source, &Path, backup::RestoreOptions, &mut dyn event::Observer) -> Result<backup::Restored, backup::Error> = backup::restore;
    let _: fn(&dyn vfs::Fs, &Path) -> Vec<&'static str> = backup::state_beside;
    let _: fn(&Arc<dyn vfs::Fs>, &Path) -> Result<Arc<dyn vfs::Fs>, backup::Error> = backup::unpacked;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &mut dyn event::Observer) -> Result<Arc<dyn vfs::Fs>, backup::Error> = backup::unpacked_observed;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, store::Level, &mut dyn event::Observer) -> Result<backup::Checked, backup::Error> = backup::verify;
    let _: fn(Box<dyn std::io::Read + Send>, store::Level, &mut dyn event::Observer) -> Result<backup::Checked, backup::Error> = backup::verify_stream;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &Path, &mut dyn event::Observer) -> Result<Option<(Arc<dyn vfs::Fs>, PathBuf)>, backup::Error> = backup::wrapped_database;
}

fn in_bench() {
    let _: bench::Flush = bench::Flush::BATCH;
    let _: [bench::LogShape; 2] = bench::LogShape::FULL;
    let _: fn(&bench::LogShape) -> String = bench::LogShape::description;
    let _: fn(&bench::LogShape, &Arc<dyn vfs::Fs>, store::Format, &Path) -> Result<(), bench::Error> = bench::LogShape::write;
    let _: fn(&bench::LogShape, &Arc<dyn vfs::Fs>, &str, &Path) -> Result<(), bench::Error> = bench::LogShape::write_redb_with_schema;
    let _: fn(&bench::LogShape, &Arc<dyn vfs::Fs>, &Path) -> Result<(), bench::Error> = bench::LogShape::write_etcd;
    let _: fn(&bench::LogShape, &Arc<dyn vfs::Fs>, &str, &Path) -> Result<(), bench::Error> = bench::LogShape::write_in;
    let _: fn(&bench::LogShape) -> String = bench::LogShape::words;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, store::etcd_wal::Metadata) -> Result<bench::SegmentWriter, store::StoreError> = bench::SegmentWriter::create;
    let _: fn(&mut bench::SegmentWriter, &model::Entry) -> Result<(), store::StoreError> = bench::SegmentWriter::entry;
    let _: fn(&mut bench::SegmentWriter, model::Term, model::LogIndex) -> Result<(), store::StoreError> = bench::SegmentWriter::state;
    let _: fn(bench::SegmentWriter) -> Result<(), store::StoreError> = bench::SegmentWriter::finish;
    let _: fn(&[f64]) -> bench::Spread = bench::Spread::of;
    let _: fn(&[f64], &[f64]) -> bench::Spread = bench::Spread::of_ratios;
    let _: [bench::Strategy; 2] = bench::Strategy::ALL;
    let _: fn(bench::Strategy) -> &'static str = bench::Strategy::as_str;
    let _: fn(&bench::cell::Cell) -> Option<bench::cell::Cell> = bench::cell::Cell::limit;
    let _: fn(&bench::cell::Cell) -> Option<bench::cell::Cell> = bench::cell::Cell::smallest;
    let _: fn(&bench::cell::Cell) -> Option<bench::LogShape> = bench::cell::Cell::log_to_open;
    let _: fn(&bench::cell::Cell) -> u64 = bench::cell::Cell::bytes_max;
    let _: fn(&bench::cell::Cell) -> u64 = bench::cell::Cell::filled_bytes;
    let _: fn(&bench::cell::Cell) -> u64 = bench::cell::Cell::disk_space_needed_bytes;
    let _: fn(&bench::cell::Cell) -> Option<bench::LogShape> = bench::cell::Cell::opened;
    let _: fn(&bench::cell::Cell) -> u64 = bench::cell::Cell::room_bytes;
    let _: &[bench::cell::Engine] = bench::cell::Engine::ALL;
    let _: fn(bench::cell::Engine) -> &'static str = bench::cell::Engine::as_str;
    let _: fn(bench::cell::Engine) -> bool = bench::cell::Engine::is_peer;
    let _: fn(bench::cell::Engine) -> bool = bench::cell::Engine::is_built_in;
    let _: fn(bench::cell::Engine) -> bool = bench::cell::Engine::is_limit;
    let _: [bench::cell::Mode; 4] = bench::cell::Mode::ALL;
    let _: &[bench::cell::Operation] = bench::cell::Operation::ALL;
    let _: fn(bench::cell::Operation) -> &'static str = bench::cell::Operation::as_str;
    let _: usize = bench::cell::VALUE_BYTES_MAX;
    let _: &[bench::cell::Workload] = bench::cell::Workload::ALL;
    let _: fn(bench::cell::Workload) -> &'static str = bench::cell::Workload::as_str;
    let _: fn(bench::cell::Workload) -> &'static str = bench::cell::Workload::title;
    let _: fn(bench::Flush) -> String = bench::cell::flush_words;
    let _: fn(&str) -> Result<bench::Flush, String> = bench::cell::parse_flush;
    let _: fn(&str) -> Result<bench::Strategy, String> = bench::cell::parse_strategy;
    let _: fn(&bench::choice::Choice) -> Vec<bench::cell::Cell> = bench::choice::Choice::cells;
    let _: fn(&bench::choice::Choice) -> Option<&'static str> = bench::choice::Choice::flag_without_effect;
    let _: fn(&bench::choice::Choice) -> Option<&'static str> = bench::choice::Choice::unheeded;
    let _: f64 = bench::choice::SECONDS;
    let _: fn(String) -> bench::measure::Outcome = bench::measure::Outcome::refused;
    let _: fn(&Arc<dyn vfs::Fs>, &Arc<dyn vfs::Clock>, &Path, &bench::cell::Cell) -> Result<bench::measure::Outcome, bench::Error> = bench::measure::measure;
    let _: fn(&dyn vfs::Fs, &bench::rounds::CellsOptions) -> Result<bench::rounds::Plan, bench::Error> = bench::rounds::plan;
    let _: fn(&Arc<dyn vfs::Fs>, &bench::rounds::CellsOptions, bench::rounds::Plan, &mut bench::rounds::LaunchCell<'_>, &mut dyn event::Observer) -> bench::rounds::Measured = bench::rounds::run_cells;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &bench::JobsOptions, &mut bench::Launch<'_>, &mut dyn event::Observer) -> bench::rounds::Measured = bench::run_jobs;
}

fn in_bytes() {
    let _: fn(&bytes::BytesError) -> u64 = bytes::BytesError::offset_bytes;
    let _: fn(&bytes::BytesError, &Arc<Path>) -> model::Place = bytes::BytesError::place;
    let _: fn() -> bytes::Crc32 = bytes::Crc32::new;
    let _: fn(u32) -> bytes::Crc32 = bytes::Crc32::resumed;
    let _: fn(&mut bytes::Crc32, &[u8]) = bytes::Crc32::update;
    let _: fn(&bytes::Crc32) -> u32 = bytes::Crc32::value;
    let _: fn() -> bytes::Crc64 = bytes::Crc64::new;
    let _: fn(&mut bytes::Crc64, &[u8]) = bytes::Crc64::update;
    let _: fn(&bytes::Crc64) -> u64 = bytes::Crc64::value;
    { fn f<'a>(a: &mut bytes::Cursor<'a>, b: &'static str, c: usize) -> Result<bytes::Cursor<'a>, bytes::BytesError> { <bytes::Cursor<'a>>::sub(a, b, c) } }
    { fn f<'a, const N: usize>(a: &mut bytes::Cursor<'a>, b: &'static str) -> Result<[u8; N], bytes::BytesError> { <bytes::Cursor<'a>>::array::<N>(a, b) } }
    let _: usize = bytes::VARINT_LEN_MAX;
    let _: fn(&[u8]) -> u32 = bytes::crc32;
    let _: fn(u32, u64) -> [u8; 4] = bytes::crc32_forcing_bytes;
    let _: fn(u32, u64) -> Option<(u64, u8)> = bytes::crc32_likely_wrong_byte;
    let _: fn(u32, u64) -> Option<(u64, u8)> = bytes::crc32_wrong_byte;
    let _: fn(u32, &[u8]) -> u32 = bytes::crc32c_before;
    let _: fn(u32, &[u8]) -> u32 = bytes::crc32c_resumed;
    let _: fn(u32, u64) -> Option<(u64, u8)> = bytes::crc32c_wrong_byte;
    let _: fn(&[u8]) -> bytes::Fields<'_> = bytes::fields;
    let _: fn(&[u8]) -> Option<usize> = bytes::first_nonzero;
    let _: fn(&[u8]) -> Option<usize> = bytes::last_nonzero;
    let _: fn(&mut Vec<u8>, u64) = bytes::put_varint;
    let _: fn(&mut Vec<u8>, usize) = bytes::set_len;
    let _: fn(&[u8]) -> Option<(u64, &[u8])> = bytes::split_varint;
    let _: fn(&[u8], usize) -> Option<u128> = bytes::u128_at;
    let _: fn(&[u8], usize) -> Option<u16> = bytes::u16_at;
    let _: fn(&[u8], usize) -> Option<u32> = bytes::u32_at;
    let _: fn(&[u8], usize) -> Option<u64> = bytes::u64_at;
    let _: fn(u64) -> usize = bytes::varint_len_bytes;
}

fn in_cli() {
    let _: fn() -> clap::Command = cli::command;
    let _: fn() -> std::process::ExitCode = cli::run;
}

fn in_compact() {
    let _: fn(&dyn vfs::Fs, &Path) -> Result<compact::InPlace, compact::Error> = compact::InPlace::new;
    let _: fn(&compact::InPlace, &dyn vfs::Fs) -> bool = compact::InPlace::has_stray_copy;
    let _: fn(&compact::InPlace, &dyn vfs::Fs) -> Result<(), compact::Error> = compact::InPlace::swap;
    let _: fn(&store::Opened) -> Result<(), compact::Unfit> = compact::check;
    let _: fn(store::Input<'_>) -> Result<(), compact::Unfit> = compact::check_fit;
    let _: fn(&dyn vfs::Fs, &Path) -> std::io::Result<PathBuf> = compact::resolve_link;
    let _: fn(&dyn vfs::Fs, &store::Opened) -> Option<compact::Saving> = compact::saving;
    let _: fn(&dyn vfs::Fs, store::Input<'_>) -> Option<compact::Saving> = compact::saving_of;
}

fn in_compare() {
    let _: fn(compare::addresses::Address) -> (String, String) = |it| it;
    implements!(compare::addresses::Error: Debug + Display + From<compare::recover::Refusal> + Send + Sync + std::error::Error);
    let _: fn(&compare::nodes::GroupVerdict, &[&compare::nodes::NodeView], &node::NodeState, Option<&str>, &[compare::addresses::Address]) -> Result<Vec<model::Server>, compare::addresses::Error> = compare::addresses::new_members;
    let _: fn(&dyn store::Store, &dyn store::Store, &compare::Options, &mut dyn event::Observer) -> Result<compare::Outcome, compare::Error> = compare::diff;
    { fn f<'s>(x: compare::nodes::Compared<'s>) -> impl Clone + Copy { x } }
    let _: fn(&compare::nodes::Comparison) -> Result<(&compare::nodes::GroupVerdict, &compare::nodes::NodeView), compare::recover::Refusal> = compare::nodes::Comparison::node_to_move;
    let _: fn(&dyn vfs::Fs, &[(&str, Result<compare::nodes::Compared<'_>, &str>)], Option<&model::GroupId>, model::remedy::Wording, &mut dyn event::Observer) -> Result<compare::nodes::Comparison, compare::Error> = compare::nodes::Comparison::of_nodes;
    let _: fn(&dyn vfs::Fs, &[(&str, Result<compare::nodes::Compared<'_>, &str>)], Option<&model::GroupId>, Option<model::remedy::Wording>, &mut dyn event::Observer) -> Result<compare::nodes::Comparison, compare::Error> = compare::nodes::Comparison::with_wording;
    let _: fn(&compare::nodes::Comparison) -> Option<&model::Finding> = compare::nodes::Comparison::lost_commit;
    let _: fn(&compare::nodes::Comparison) -> Option<&compare::nodes::Conflict> = compare::nodes::Comparison::serious_conflict;
    let _: fn(&compare::nodes::Comparison) -> bool = compare::nodes::Comparison::lacks_majority;
    let _: fn(&compare::nodes::Comparison) -> Result<(&compare::nodes::GroupVerdict, &compare::nodes::NodeView), compare::recover::Refusal> = compare::nodes::Comparison::node_to_keep;
    let _: fn(&compare::nodes::Comparison) -> compare::nodes::Standing = compare::nodes::Comparison::standing;
    let _: fn(&dyn vfs::Fs, &[(&str, Result<&store::Opened, &str>)], Option<&model::GroupId>, model::remedy::Wording, &mut dyn event::Observer) -> Result<compare::nodes::Comparison, compare::Error> = compare::nodes::Comparison::of;
    let _: fn(&dyn vfs::Fs, &[(&str, Result<compare::nodes::Subject<'_>, &str>)], Option<&model::GroupId>, model::remedy::Wording, &mut dyn event::Observer) -> Result<compare::nodes::Comparison, compare::Error> = compare::nodes::Comparison::of_subjects;
    let _: fn(&compare::nodes::GroupVerdict, Option<&compare::nodes::Joint>) -> bool = compare::nodes::GroupVerdict::is_majority_given;
    let _: &str = compare::nodes::START_IN_ORDER;
    let _: fn(&[compare::nodes::Node<'_>], Option<&model::GroupId>, &mut dyn event::Observer) -> Result<compare::nodes::Outcome, compare::Error> = compare::nodes::compare;
    let _: fn(&[compare::nodes::Given<'_>], Option<&model::GroupId>, &mut dyn event::Observer) -> Result<compare::nodes::Outcome, compare::Error> = compare::nodes::compare_given;
    let _: fn(&[compare::nodes::Node<'_>]) -> Result<Option<compare::nodes::IncompatiblePair>, compare::Error> = compare::nodes::find_incompatible_pair;
    { fn f<'own>(a: &'own compare::recover::Peers, b: &dyn vfs::Fs) -> Vec<(&'own Path, &'own str)> { compare::recover::Peers::files(a, b) } }
    implements!(compare::recover::Plan: Clone + Debug + JsonSchema + PartialEq + Serialize);
    { fn f<'any>(a: &compare::recover::Survivor<'any>) -> Result<compare::recover::Plan, compare::recover::Refusal> { <compare::recover::Survivor<'_>>::plan(a) } }
    { fn f<'s>(x: compare::recover::Survivor<'s>) -> impl Send + Sync { x } }
    let _: fn(&compare::nodes::Cluster) -> Result<(&compare::nodes::GroupVerdict, &compare::nodes::NodeView), compare::recover::Refusal> = compare::recover::choice;
    { fn f(a: impl Iterator<Item = Option<store::Owner>>) -> bool { compare::recover::is_hopeless(a) } }
    let _: fn(store::Product) -> bool = compare::recover::is_supported;
    let _: fn((&compare::nodes::GroupVerdict, &compare::nodes::NodeView), (&node::Node, &store::Description), Option<&str>) -> Result<compare::recover::Recovery, compare::recover::Refusal> = compare::recover::plan;
    let _: fn((&compare::nodes::GroupVerdict, &compare::nodes::NodeView), (&node::Node, &store::Description), Option<&str>, (&str, &[String])) -> Result<compare::recover::Recovery, compare::recover::Refusal> = compare::recover::plan_across;
    let _: usize = compare::summary::BYTES_MAX;
    let _: fn(&[u8]) -> bool = compare::summary::Summary::begins;
    let _: fn(&compare::summary::Summary) -> String = compare::summary::Summary::to_json;
    let _: fn(&[u8]) -> Result<compare::summary::Summary, compare::summary::NoSummary> = compare::summary::Summary::from_json;
    let _: fn(String, PathBuf, u64, String) -> compare::summary::Summary = compare::summary::Summary::of_unopened;
    let _: fn(&dyn vfs::Fs, store::Input<'_>, String, PathBuf, u64, model::remedy::Wording, &mut dyn event::Observer) -> Result<compare::summary::Summary, compare::Error> = compare::summary::Summary::of_store;
    let _: fn(&compare::summary::Summary) -> Result<(&node::NodeState, &store::Recognised), &str> = compare::summary::Summary::node_state;
    let _: fn((&dyn vfs::Fs, &store::Opened), (String, PathBuf, u64), model::remedy::Wording, &mut dyn event::Observer) -> Result<compare::summary::Summary, compare::Error> = compare::summary::Summary::of;
    let _: fn(&compare::summary::Summary) -> Result<(&node::Node, &store::Description), &str> = compare::summary::Summary::node;
    let _: fn(&Path, &Path, &Path) -> PathBuf = compare::summary::relocated;
}

fn in_decode() {
    let _: fn(&decode::Membership) -> Option<usize> = decode::Membership::joint_majority;
    let _: fn(model::EntryKind, &[u8], &mut Vec<model::Server>) -> bool = decode::apply_membership_change;
    let _: fn(model::Dialect, model::EntryKind, &[u8], &mut Vec<model::Server>) -> bool = decode::apply_membership_change_in_dialect;
    let _: fn(model::EntryKind, Option<u32>, &[model::EntryKind]) -> decode::Carries = decode::carries;
    let _: fn(Option<decode::Program>, model::Dialect, model::EntryKind, &[u8], decode::Values) -> Option<decode::Decoded> = decode::decode;
    let _: fn(model::Dialect, model::EntryKind, &[u8]) -> Option<bool> = decode::decodes_as_membership;
    let _: fn(&[Vec<String>]) -> Option<usize> = decode::joint_majority;
    let _: fn(Option<decode::Program>) -> bool = decode::may_hold_passwords;
    let _: fn(model::Dialect, &model::Entry) -> &[u8] = decode::members_in;
    let _: fn(model::Dialect, model::EntryKind, &[u8]) -> Option<decode::Membership> = decode::membership;
    let _: fn(Option<decode::Program>, model::Dialect, model::EntryKind, &[u8]) -> Option<decode::Decoded> = decode::readable;
    let _: fn(Option<decode::Program>, &[u8]) -> String = decode::readable_text;
    let _: fn(decode::Program, &[u8]) -> Option<decode::RequestType> = decode::request_type;
    let _: fn(model::Dialect, model::EntryKind, &[u8], &[u8]) -> bool = decode::same_meaning;
    let _: fn(&[model::Server], &[model::Server]) -> bool = decode::same_servers;
    let _: fn(Option<decode::Program>, &serde_json::Value, &str) -> Option<bool> = decode::writes;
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
    let _: fn(&mut event::Meter, &mut dyn event::Observer) -> Result<(), event::Stopped> = event::Meter::waited;
    let _: fn(event::Phase, Option<u64>, Option<event::EntryCount>, &mut dyn event::Observer) -> Result<event::Meter, event::Stopped> = event::Meter::start;
    { fn f<T>(a: event::Phase, b: u64, c: &mut dyn event::Observer, d: impl FnOnce(&mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> T) -> Result<T, event::Stopped> { event::Meter::over::<T>(a, b, c, d) } }
    let _: fn(&mut event::Meter, u64, &mut dyn event::Observer) -> Result<(), event::Stopped> = event::Meter::entry;
    let _: fn(&mut event::Meter, event::EntryCount, u64, &mut dyn event::Observer) -> Result<(), event::Stopped> = event::Meter::entries;
    let _: fn(&mut event::Meter, u64, &mut dyn event::Observer) -> Result<(), event::Stopped> = event::Meter::reached;
    let _: fn(&mut event::Meter, &mut dyn event::Observer) -> Result<(), event::Stopped> = event::Meter::report_now;
    let _: fn(event::Meter, &mut dyn event::Observer) -> Result<(), event::Stopped> = event::Meter::finish;
    { fn f<O: event::Observer>(x: &std::cell::RefCell<O>) -> impl event::Observer { x } }
    let _: fn(event::Phase) -> (&'static str, &'static str) = event::Phase::units;
    let _: fn(event::Phase) -> bool = event::Phase::counts_bytes;
    let _: fn(event::Phase) -> &'static str = event::Phase::as_str;
}

fn in_export() {
    implements!(export::Error: Debug + Display + From<event::Stopped> + From<store::OpenError> + From<store::StoreError> + Send + Sync + std::error::Error);
    implements!(export::Exported: Send + Sync);
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, Option<model::LogIndex>, &mut dyn event::Observer) -> Result<export::Exported, export::Error> = export::export;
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
    let _: fn(Arc<dyn vfs::Vfs>, &Path, &fastlog::Options, Duration) -> Result<fastlog::BulkWriter, fastlog::Error> = fastlog::BulkWriter::create;
    let _: fn(&mut fastlog::BulkWriter, &model::GroupId, &model::LogState) -> Result<(), fastlog::Error> = fastlog::BulkWriter::begin_group;
    let _: fn(&mut fastlog::BulkWriter, &[model::Entry]) -> Result<(), fastlog::Error> = fastlog::BulkWriter::append;
    let _: fn(fastlog::BulkWriter) -> Result<fastlog::BulkReport, fastlog::Error> = fastlog::BulkWriter::seal;
    let _: fn(&fastlog::Error) -> bool = fastlog::Error::is_full;
    let _: u64 = fastlog::FILL_AHEAD_BYTES;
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
    let _: fn(&fastlog::FastLog) -> Result<(), fastlog::Error> = fastlog::FastLog::close_shared;
    let _: fn(&mut fastlog::Follower, &mut fastlog::Visit<'_>) -> Result<fastlog::Followed, fastlog::Error> = fastlog::Follower::look;
    let _: fn(&fastlog::Follower) -> Option<&model::Place> = fastlog::Follower::begun;
    let _: fn(&fastlog::LogView) -> Option<fastlog::Follower> = fastlog::LogView::follower;
    let _: fn(&fastlog::LogView, &mut dyn FnMut(fastlog::RecordView) -> std::ops::ControlFlow<()>) -> Result<(), fastlog::Error> = fastlog::LogView::records;
    let _: fn(Arc<dyn vfs::Vfs>, &Path) -> Result<fastlog::LogView, fastlog::Error> = fastlog::LogView::open;
    let _: fn(Arc<dyn vfs::Vfs>, &Path, &mut fastlog::OpeningWatch<'_>) -> Result<fastlog::LogView, fastlog::Error> = fastlog::LogView::open_watched;
    let _: fn(Arc<dyn vfs::Vfs>, &Path, Vec<model::Place>, &mut fastlog::OpeningWatch<'_>) -> Result<fastlog::LogView, fastlog::Error> = fastlog::LogView::open_split;
    let _: fn(Arc<dyn vfs::Vfs>, &Path, &mut fastlog::OpeningWatch<'_>) -> Result<fastlog::LogView, fastlog::Error> = fastlog::LogView::open_live;
    let _: fn(Arc<dyn vfs::Vfs>, &Path, bool, &mut fastlog::OpeningWatch<'_>) -> Result<fastlog::LogView, fastlog::Error> = fastlog::LogView::open_with_archive;
    let _: fn(&fastlog::LogView) -> Option<&fastlog::format::Anchor> = fastlog::LogView::anchor;
    let _: fn(&fastlog::LogView) -> &[model::Fault] = fastlog::LogView::faults;
    let _: fn(&fastlog::LogView) -> Option<&fastlog::TornTail> = fastlog::LogView::torn;
    let _: fn(&fastlog::LogView) -> fastlog::Counts = fastlog::LogView::counts;
    let _: fn(&fastlog::LogView) -> fastlog::format::Sequence = fastlog::LogView::last;
    let _: fn(&fastlog::LogView) -> Vec<PathBuf> = fastlog::LogView::paths;
    let _: fn(&fastlog::LogView) -> bool = fastlog::LogView::has_exact_state;
    let _: fn(&fastlog::LogView) -> bool = fastlog::LogView::needs_format_2;
    let _: fn(&fastlog::LogView) -> Vec<model::GroupId> = fastlog::LogView::groups;
    let _: fn(&fastlog::LogView, &model::GroupId) -> Option<model::LogState> = fastlog::LogView::state;
    let _: fn(&fastlog::LogView, &model::GroupId) -> Option<model::IndexRange> = fastlog::LogView::history;
    { fn f<K: Fn(model::LogIndex, model::EntryKind, &[u8]) -> bool>(a: &fastlog::LogView, b: &model::GroupId, c: model::IndexRange, d: K) -> impl Iterator<Item = Result<fastlog::PlacedEntry, fastlog::Error>> { fastlog::LogView::sifted::<K>(a, b, c, d) } }
    let _: fastlog::Memory = fastlog::Memory::EAGER;
    let _: fastlog::Memory = fastlog::Memory::LAZY;
    let _: fn(fastlog::Options, Arc<dyn fastlog::Archive>) -> fastlog::ArchiveOptions = fastlog::Options::with_archive;
    let _: u64 = fastlog::QUEUE_BYTES;
    let _: u64 = fastlog::SEGMENT_BYTES;
    let _: fn(&fastlog::Ticket) -> fastlog::OpNo = fastlog::Ticket::op;
    let _: fn(&fastlog::Ticket) -> fastlog::policy::Ack = fastlog::Ticket::ack;
    let _: fn(&fastlog::Ticket) -> Option<Result<(), fastlog::Error>> = fastlog::Ticket::outcome;
    let _: fn(&fastlog::Ticket) -> Result<(), fastlog::Error> = fastlog::Ticket::wait;
    let _: fn(&fastlog::Ticket, fastlog::policy::Ack) -> Result<(), fastlog::Error> = fastlog::Ticket::wait_for;
    let _: fn(&fastlog::Ticket, fastlog::policy::Ack, Duration) -> Option<Result<(), fastlog::Error>> = fastlog::Ticket::wait_until;
    let _: fn(&fastlog::Ticket, fastlog::policy::Ack) -> fastlog::Reaching = fastlog::Ticket::reaching;
    let _: fn(&fastlog::Watermarks, fastlog::policy::Ack) -> fastlog::OpNo = fastlog::Watermarks::at;
    let _: &str = fastlog::format::ANCHOR_FILE;
    let _: u64 = fastlog::format::ANCHOR_FILE_BYTES;
    let _: [u8; 8] = fastlog::format::ANCHOR_MAGIC;
    let _: fn(&fastlog::format::Anchor) -> u64 = fastlog::format::Anchor::offset;
    let _: fn(&fastlog::format::Anchor) -> [u8; 512] = fastlog::format::Anchor::encode;
    let _: fn(&[u8; 512], u64) -> Result<fastlog::format::Anchor, fastlog::format::SectorError> = fastlog::format::Anchor::decode;
    let _: u64 = fastlog::format::BATCH_BYTES_MAX;
    let _: usize = fastlog::format::ENTRY_CONTENT_MAX;
    let _: fn(&fastlog::format::EntryView, &model::SharedBytes) -> Option<model::Entry> = fastlog::format::EntryView::to_entry;
    let _: fn(&[u8], usize, model::LogIndex, Option<model::Term>) -> Result<fastlog::format::EntryView, fastlog::format::Malformed> = fastlog::format::EntryView::decode;
    { fn f<'a>(a: &mut fastlog::format::EntryWalk<'a>) -> Result<Option<fastlog::format::EntryView>, fastlog::format::Malformed> { <fastlog::format::EntryWalk<'a>>::next_entry(a) } }
    { fn f<'a>(a: &mut fastlog::format::EntryWalk<'a>) -> Result<Option<fastlog::format::EntrySizes>, fastlog::format::Malformed> { <fastlog::format::EntryWalk<'a>>::next_sizes(a) } }
    let _: usize = fastlog::format::FILLER_PAYLOAD_MAX;
    let _: u32 = fastlog::format::FORMAT_VERSION;
    let _: u64 = fastlog::format::FRAMES_OFFSET;
    let _: usize = fastlog::format::FRAME_HEADER_BYTES;
    let _: u64 = fastlog::format::FRAME_OFFSET_MAX;
    let _: usize = fastlog::format::FRAME_PAYLOAD_MAX;
    let _: usize = fastlog::format::FRAME_PAYLOAD_TARGET;
    let _: fn(&[u8], u64, fastlog::format::Salt) -> fastlog::format::Found = fastlog::format::Found::at_start;
    let _: fn(&[u8], fastlog::format::Sequence, fastlog::format::Sequence) -> bool = fastlog::format::Found::plausible;
    let _: fn(&fastlog::format::Frame) -> usize = fastlog::format::Frame::len_bytes;
    let _: [fastlog::format::FrameType; 3] = fastlog::format::FrameType::ALL;
    let _: fn(fastlog::format::FrameType) -> u8 = fastlog::format::FrameType::number;
    let _: fn(fastlog::format::Masked) -> u32 = fastlog::format::Masked::crc;
    let _: u64 = fastlog::format::PAGE_BYTES;
    let _: fn(&fastlog::format::Payload) -> bool = fastlog::format::Payload::is_empty;
    let _: fn(&mut fastlog::format::Payload) = fastlog::format::Payload::clear;
    let _: fn(&fastlog::format::Payload) -> usize = fastlog::format::Payload::frames;
    let _: fn(&fastlog::format::Payload) -> &[u8] = fastlog::format::Payload::bytes;
    let _: fn(fastlog::format::Payload) -> (Vec<u8>, Vec<usize>) = fastlog::format::Payload::into_parts;
    let _: fn(Vec<u8>, Vec<usize>) -> fastlog::format::Payload = fastlog::format::Payload::in_memory_of;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::Chain, fastlog::format::Salt) -> fastlog::format::Chain = fastlog::format::Payload::seal;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, &[model::Entry]) -> Result<(), fastlog::format::TooLarge> = fastlog::format::Payload::entries;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, model::LogIndex) = fastlog::format::Payload::truncation;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, model::LogId) = fastlog::format::Payload::compaction;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, &model::SnapshotNote) -> Result<(), fastlog::format::TooLarge> = fastlog::format::Payload::snapshot_marker;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, &model::SnapshotNote) -> Result<(), fastlog::format::TooLarge> = fastlog::format::Payload::snapshot_note;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, &model::HardState) -> Result<(), fastlog::format::TooLarge> = fastlog::format::Payload::hard_state;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, &[u8], &model::StableValue) -> Result<(), fastlog::format::TooLarge> = fastlog::format::Payload::stable_put;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, &[u8]) -> Result<(), fastlog::format::TooLarge> = fastlog::format::Payload::stable_delete;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, &model::GroupId, Option<&str>, &[u8]) -> Result<(), fastlog::format::TooLarge> = fastlog::format::Payload::group;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo) = fastlog::format::Payload::group_removal;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::SegmentNo, u32) = fastlog::format::Payload::base;
    let _: fn(&mut fastlog::format::Payload, fastlog::format::GroupNo, Option<model::IndexRange>) = fastlog::format::Payload::bounds;
    let _: &str = fastlog::format::RESERVE_FILE;
    { fn f<'a>(a: &mut fastlog::format::Records<'a>) -> Result<Option<fastlog::format::Record<'a>>, fastlog::format::Malformed> { <fastlog::format::Records<'a>>::next_record(a) } }
    let _: usize = fastlog::format::SECTOR_BYTES;
    let _: u64 = fastlog::format::SEGMENT_BYTES_MAX;
    let _: u64 = fastlog::format::SEGMENT_BYTES_MIN;
    let _: [u8; 8] = fastlog::format::SEGMENT_MAGIC;
    let _: u64 = fastlog::format::SEGMENT_NO_MAX;
    let _: &str = fastlog::format::SEGMENT_SUFFIX;
    let _: [u8; 8] = fastlog::format::SYNC_MAGIC;
    let _: u64 = fastlog::format::SYNC_PAGE_OFFSET;
    let _: fn(fastlog::format::LogUid, fastlog::format::SegmentNo) -> fastlog::format::Salt = fastlog::format::Salt::new;
    let _: fn(fastlog::format::Salt, &[u8]) -> fastlog::format::Masked = fastlog::format::Salt::checksum;
    let _: fn(&fastlog::format::SegmentHeader) -> [u8; 512] = fastlog::format::SegmentHeader::encode;
    let _: fn(&[u8; 512]) -> Result<fastlog::format::SegmentHeader, fastlog::format::SectorError> = fastlog::format::SegmentHeader::decode;
    let _: fn(fastlog::format::SegmentNo) -> fastlog::format::SegmentNo = fastlog::format::SegmentNo::next;
    let _: fn(fastlog::format::SegmentNo) -> String = fastlog::format::SegmentNo::file_name;
    let _: fn(&str) -> Option<fastlog::format::SegmentNo> = fastlog::format::SegmentNo::from_file_name;
    let _: fn(fastlog::format::Sequence) -> fastlog::format::Sequence = fastlog::format::Sequence::next;
    let _: fn(&fastlog::format::SyncSlot) -> u64 = fastlog::format::SyncSlot::offset;
    let _: fn(&fastlog::format::SyncSlot) -> [u8; 512] = fastlog::format::SyncSlot::encode;
    let _: fn(&[u8; 512], u64) -> Result<fastlog::format::SyncSlot, fastlog::format::SectorError> = fastlog::format::SyncSlot::decode;
    let _: usize = fastlog::format::TEXT_MAX;
    let _: &'static str = fastlog::format::TooLarge::NANOSECONDS;
    let _: fn(&mut [u8], &fastlog::format::Frame, fastlog::format::Salt) -> fastlog::format::Masked = fastlog::format::seal_frame;
    let _: [fastlog::limits::Limit; 11] = fastlog::limits::ALL;
    let _: fastlog::limits::Limit = fastlog::limits::BATCH_ENTRIES_LIMIT;
    let _: fastlog::limits::Limit = fastlog::limits::BATCH_MS;
    let _: fastlog::limits::Limit = fastlog::limits::ENTRY_BYTES;
    let _: fastlog::limits::Limit = fastlog::limits::FILL_STEP_BYTES;
    let _: fastlog::limits::Limit = fastlog::limits::GROUPS;
    let _: fn(&fastlog::limits::Limit, u64) -> u64 = fastlog::limits::Limit::within;
    let _: fastlog::limits::Limit = fastlog::limits::MEMORY_BYTES;
    let _: fastlog::limits::Limit = fastlog::limits::OPEN_FILES;
    let _: fastlog::limits::Limit = fastlog::limits::PREFETCH_BYTES;
    let _: fastlog::limits::Limit = fastlog::limits::QUEUE_BYTES_LIMIT;
    let _: fastlog::limits::Limit = fastlog::limits::QUEUE_ENTRIES_LIMIT;
    let _: fastlog::limits::Limit = fastlog::limits::SEGMENT_BYTES_LIMIT;
    let _: fn(&fastlog::policy::Age, Duration, Duration) -> Duration = fastlog::policy::Age::bound;
    let _: u32 = fastlog::policy::BATCH_ENTRIES;
    let _: Duration = fastlog::policy::BATCH_INTERVAL;
    let _: fn(model::Durability, bench::Strategy, bench::Flush, u32) -> fastlog::policy::Promise = fastlog::policy::Promise::of;
    let _: fn(&fastlog::policy::Promise, u32, bool) -> fastlog::policy::Ack = fastlog::policy::Promise::ack_of;
    let _: u32 = fastlog::policy::QUEUE_ENTRIES;
    let _: Duration = fastlog::policy::SYNC_INTERVAL;
}

fn in_inspect() {
    let _: fn(inspect::Checksum) -> &'static str = inspect::Checksum::as_str;
    implements!(inspect::Contents: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(inspect::Defragmentation: Clone + Copy + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(inspect::EntryQuery: Clone + Debug + Default + From<&inspect::EntryOptions> + Send + Sync);
    let _: fn(&inspect::Filter) -> bool = inspect::Filter::is_for_contents;
    let _: fn(&inspect::Filter) -> bool = inspect::Filter::is_for_times;
    let _: fn(&inspect::Filter) -> bool = inspect::Filter::selects_by_contents;
    let _: fn(&inspect::Filter) -> bool = inspect::Filter::selects_by_time;
    let _: fn(&inspect::GroupView) -> bool = inspect::GroupView::is_etcds;
    let _: fn(&inspect::GroupView) -> bool = inspect::GroupView::is_from_etcd;
    let _: fn(&dyn store::Store, &inspect::EntryQuery) -> Option<inspect::Headlines> = inspect::Headlines::find;
    let _: fn(&inspect::Headlines) -> bool = inspect::Headlines::has_transactions;
    let _: fn(&mut inspect::Headlines, &inspect::EntryLine, Option<&dyn store::Store>) -> Option<store::servers::decoders::Headline> = inspect::Headlines::of_line;
    let _: fn(&inspect::Headlines, &[u8]) -> Option<store::servers::decoders::Headline> = inspect::Headlines::of;
    implements!(inspect::Headlines: Clone);
    implements!(inspect::KeyStats: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    { fn f<'own>(a: &'own inspect::Overview, b: &[String]) -> Option<(&'own str, String)> { inspect::Overview::own_server(a, b) } }
    let _: [inspect::PayloadMode; 7] = inspect::PayloadMode::ALL;
    let _: fn(inspect::PayloadMode) -> &'static str = inspect::PayloadMode::as_str;
    let _: fn(&model::Entry, inspect::PayloadMode, (Option<decode::Program>, model::Dialect)) -> inspect::PayloadView = inspect::PayloadView::of;
    implements!(inspect::Revisions: Clone + Copy + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(inspect::SnapshotLine: Clone + Debug + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(inspect::StableView: From<&model::StableValue>);
    let _: fn(inspect::Status) -> &'static str = inspect::Status::as_str;
    implements!(inspect::StoreUsage: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(inspect::Stored: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    let _: fn(&inspect::Streamed) -> Option<model::Severity> = inspect::Streamed::worst;
    let _: fn(&inspect::TimesView) -> u64 = inspect::TimesView::seconds;
    let _: fn(inspect::UtcTime, inspect::UtcTime) -> u64 = inspect::UtcTime::seconds_since;
    let _: fn(&model::AppendInstant) -> Option<inspect::UtcTime> = inspect::UtcTime::of;
    implements!(inspect::Written: Clone + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
    let _: fn(store::Input<'_>, model::LogIndex) -> Option<store::servers::undo::Deletion> = inspect::deletion_around;
    let _: fn(&dyn store::Store, &inspect::EntryOptions, &mut dyn FnMut(inspect::EntryItem<'_>) -> std::ops::ControlFlow<()>, &mut dyn event::Observer) -> Result<inspect::Streamed, inspect::Error> = inspect::entries;
    let _: fn(&mut inspect::Reopen<'_>, &dyn vfs::Clock, &inspect::EntryOptions, inspect::Audience<'_>, &mut dyn event::Observer) -> Result<inspect::Streamed, inspect::Error> = inspect::follow;
    let _: fn(&mut inspect::Reopen<'_>, &dyn vfs::Clock, &inspect::EntryQuery, inspect::Audience<'_>, &mut dyn event::Observer) -> Result<inspect::Streamed, inspect::Error> = inspect::follow_entries;
    let _: fn(&str) -> String = inspect::in_json;
    let _: fn(node::Source<'_>, Option<&model::GroupId>, bool, &mut dyn event::Observer) -> Result<inspect::Outcome, inspect::Error> = inspect::look;
    let _: fn(inspect::Source<'_>, Option<&model::GroupId>, &mut dyn event::Observer) -> Result<inspect::Outcome, inspect::Error> = inspect::overview;
    let _: fn(store::Input<'_>, Option<&model::GroupId>, bool, &mut dyn event::Observer) -> Result<inspect::Outcome, inspect::Error> = inspect::overview_of;
    let _: fn(&dyn store::Store, &inspect::RecordOptions, &mut dyn FnMut(inspect::RecordItem<'_>) -> std::ops::ControlFlow<()>, &mut dyn event::Observer) -> Result<inspect::Streamed, inspect::Error> = inspect::records;
    let _: fn(&dyn store::Store, Option<&model::GroupId>) -> Result<(), inspect::Error> = inspect::refuse_without_times;
    let _: fn(store::Input<'_>, &inspect::EntryQuery, &mut dyn FnMut(&inspect::SnapshotLine) -> std::ops::ControlFlow<()>, &mut dyn event::Observer) -> Result<bool, inspect::Error> = inspect::search_snapshots;
    let _: fn(&dyn store::Store, &inspect::EntryQuery, &mut dyn FnMut(inspect::EntryItem<'_>) -> std::ops::ControlFlow<()>, &mut dyn event::Observer) -> Result<inspect::Streamed, inspect::Error> = inspect::show_entries;
    let _: fn(&mut store::OpenStore, Option<&dyn vfs::Fs>, Option<&model::GroupId>, &mut dyn event::Observer) -> Result<(inspect::Outcome, inspect::Contents), inspect::Error> = inspect::statistics_of;
    let _: fn(&dyn vfs::Fs, &Path, &mut dyn event::Observer) -> Result<Option<(inspect::Outcome, inspect::Contents)>, inspect::Error> = inspect::statistics_of_saved;
    let _: fn(inspect::Source<'_>, Option<&model::GroupId>, &mut dyn event::Observer) -> Result<inspect::Outcome, inspect::Error> = inspect::stats;
}

fn in_live() {
    let _: fn(PathBuf) -> live::Options = live::Options::new;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, (&Path, &store::OpenOptions), &live::Options, &mut dyn event::Observer) -> Result<Arc<dyn vfs::Fs>, live::Error> = live::catch;
}

fn in_migrate() {
    let _: [model::Code; 8] = migrate::ACCEPTABLE;
    { fn f<'any>(x: migrate::Doors<'any>) -> impl migrate::Ends { x } }
    let _: fn(Vec<(model::GroupId, store::Opened)>) -> Result<migrate::Joined, store::StoreError> = migrate::Joined::new;
    let _: fn(Vec<(model::GroupId, store::OpenStore)>) -> Result<migrate::Joined, store::StoreError> = migrate::Joined::of;
    let _: fn(&migrate::Joined, usize) -> Option<&store::Recognised> = migrate::Joined::description;
    let _: fn(&migrate::Joined, &model::GroupId) -> Option<usize> = migrate::Joined::position_of;
    let _: fn(&migrate::Joined, &migrate::Request, store::target::Target, &migrate::Doors<'_>, &mut dyn event::Observer) -> Result<migrate::Outcome, migrate::Error> = migrate::Joined::run;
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
    let _: fn(migrate::LossName) -> bool = migrate::LossName::needs_no_acceptance;
    implements!(migrate::LossName: From<migrate::LossKind>);
    let _: fn(store::Format) -> migrate::Options = migrate::Options::to;
    let _: fn(&migrate::Request, &store::Opened, store::target::Target, Option<migrate::OtherTables<'_>>, &migrate::Doors<'_>, &mut dyn event::Observer) -> Result<migrate::Outcome, migrate::Error> = migrate::Request::run;
    let _: fn(&migrate::Request, &store::Description) -> Option<String> = migrate::Request::missing_backend;
    let _: fn(&migrate::Request, &store::Description, &model::Findings) -> bool = migrate::Request::replaces;
    let _: fn(&migrate::Request, &store::Opened) -> Result<migrate::Options, store::StoreError> = migrate::Request::options;
    let _: fn(store::Format) -> migrate::Request = migrate::Request::to;
    let _: fn(&migrate::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &Path, &mut dyn event::Observer) -> Result<migrate::Outcome, migrate::Error> = migrate::Request::convert;
    let _: fn(&migrate::Request, store::Input<'_>, store::target::Target, Option<migrate::OtherTables<'_>>, &migrate::Doors<'_>, &mut dyn event::Observer) -> Result<migrate::Outcome, migrate::Error> = migrate::Request::run_on;
    let _: fn(&migrate::Request, &store::Recognised) -> Option<String> = migrate::Request::lacking_backend;
    let _: fn(&migrate::Request, &store::Recognised, &model::Findings) -> bool = migrate::Request::is_replacement;
    let _: fn(&migrate::Request, &model::Findings) -> bool = migrate::Request::has_warning;
    let _: fn(&migrate::Request, store::Input<'_>) -> Result<migrate::Options, store::StoreError> = migrate::Request::options_for;
    let _: fn(migrate::Source<'_>, store::target::Target, &migrate::Options, &dyn migrate::Ends, &dyn vfs::Clock, &mut dyn event::Observer) -> Result<migrate::Outcome, migrate::Error> = migrate::run;
    let _: fn(migrate::Source<'_>, (store::target::Target, migrate::OtherTables<'_>), &migrate::Options, &dyn migrate::Ends, &dyn vfs::Clock, &mut dyn event::Observer) -> Result<migrate::Outcome, migrate::Error> = migrate::run_with_other_tables;
    let _: fn(&store::Snapshots) -> Option<String> = migrate::snapshots_kept;
}

fn in_model() {
    let _: i64 = model::AppendInstant::ZERO_UNIX_SECONDS;
    let _: fn(&model::AppendInstant) -> bool = model::AppendInstant::is_zero;
    let _: fn(&model::AppendTime) -> Option<&model::AppendInstant> = model::AppendTime::instant;
    let _: model::Code = model::Code::HOLE;
    let _: model::Code = model::Code::FALLING_TERM;
    let _: model::Code = model::Code::CONFLICTING_ENTRIES;
    let _: model::Code = model::Code::GHOST;
    let _: model::Code = model::Code::COMMIT_BEYOND_LOG;
    let _: model::Code = model::Code::LOW_TERM;
    let _: model::Code = model::Code::GAP_AFTER_SNAPSHOT;
    let _: model::Code = model::Code::TERM_MISMATCH;
    let _: model::Code = model::Code::BROKEN_SNAPSHOT;
    let _: model::Code = model::Code::DOUBTFUL_MEMBERS;
    let _: model::Code = model::Code::OVERSIZED_ENTRY;
    let _: model::Code = model::Code::UNKNOWN_ENTRY;
    let _: model::Code = model::Code::MISSING_TERM;
    let _: model::Code = model::Code::TORN_WRITE;
    let _: model::Code = model::Code::DAMAGE;
    let _: model::Code = model::Code::MISSING_FILES;
    let _: model::Code = model::Code::STRAY_FILES;
    let _: model::Code = model::Code::STATE_MISMATCH;
    let _: model::Code = model::Code::DAMAGED_DATABASE;
    let _: model::Code = model::Code::WRONG_INDEX;
    let _: model::Code = model::Code::REFUSED_DATA;
    let _: model::Code = model::Code::UNDECODABLE;
    let _: model::Code = model::Code::OLDER_COMMIT;
    let _: model::Code = model::Code::TRAILING_BYTES;
    let _: model::Code = model::Code::IMPOSSIBLE_STATE;
    let _: model::Code = model::Code::UNSEEN_SNAPSHOT;
    let _: model::Code = model::Code::UNFIT_INDEX;
    let _: model::Code = model::Code::UNCHECKED;
    let _: model::Code = model::Code::WASTED_SPACE;
    let _: model::Code = model::Code::HARMFUL_START;
    let _: &'static [model::Code] = model::Code::ALL;
    let _: fn(model::Code) -> &'static str = model::Code::as_str;
    let _: fn(model::Code) -> &'static str = model::Code::title;
    let _: fn(model::Code) -> model::Severity = model::Code::severity;
    implements!(model::Code: From<model::Rule>);
    let _: fn(model::Dialect) -> bool = model::Dialect::forces_configurations;
    let _: fn(model::Dialect) -> bool = model::Dialect::encodes_commands;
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
    let _: model::EntryFields = model::EntryFields::MEANING;
    let _: model::EntryFields = model::EntryFields::EXACT;
    let _: [model::EntryKind; 9] = model::EntryKind::ALL;
    let _: fn(model::EntryKind) -> &'static str = model::EntryKind::as_str;
    let _: fn(model::Code, model::FaultKind) -> model::Fault = model::Fault::new;
    let _: fn(model::Fault, model::Place) -> model::Fault = model::Fault::at;
    let _: fn(model::Fault, &model::GroupId) -> model::Fault = model::Fault::in_group;
    let _: fn(model::Fault, model::LogIndex) -> model::Fault = model::Fault::at_index;
    let _: fn(model::Fault, model::Term) -> model::Fault = model::Fault::at_term;
    let _: fn(model::Fault, model::Severity) -> model::Fault = model::Fault::as_severity;
    let _: fn(&model::Fault, &model::Fault) -> bool = model::Fault::repeats;
    implements!(model::Fault: From<&model::Finding>);
    let _: fn(&mut model::FaultKind) -> Option<&mut String> = model::FaultKind::text_mut;
    let _: fn(&model::FaultKind) -> Option<String> = model::FaultKind::expected;
    let _: fn(&model::FaultKind) -> Option<String> = model::FaultKind::found;
    let _: fn(&model::Finding, &model::Fault) -> bool = model::Finding::is_shown_by;
    let _: fn(&model::Finding, &model::remedy::Remedies) -> model::Fault = model::Finding::noted_in;
    let _: fn(&[model::Finding], &model::Fault) -> Option<model::Remedy> = model::Finding::remedy_among;
    { fn f(a: model::Finding, b: impl Into<Option<model::remedy::Precaution>>) -> model::Finding { model::Finding::minding(a, b) } }
    { fn f(a: model::Finding, b: impl Into<Option<model::remedy::Precaution>>, c: &str) -> model::Finding { model::Finding::minding_or(a, b, c) } }
    let _: fn(model::Rule, model::FaultKind) -> model::Finding = model::Finding::new;
    let _: fn(&model::Finding) -> Option<&model::Remedy> = model::Finding::remedy;
    { fn f(a: &model::Finding) -> impl Iterator<Item = &model::remedy::Precaution> { model::Finding::precautions(a) } }
    let _: fn(&model::Finding) -> Option<&Path> = model::Finding::file;
    let _: fn(&model::Finding) -> bool = model::Finding::is_error;
    { fn f(a: model::Rule, b: impl Into<String>) -> model::Finding { model::Finding::note(a, b) } }
    { fn f(a: model::Rule, b: impl Into<String>, c: impl Into<String>, d: Option<String>) -> model::Finding { model::Finding::expecting(a, b, c, d) } }
    let _: fn(model::Finding, model::Place) -> model::Finding = model::Finding::at;
    let _: fn(model::Finding, &model::GroupId) -> model::Finding = model::Finding::in_group;
    let _: fn(model::Finding, model::LogIndex) -> model::Finding = model::Finding::at_index;
    let _: fn(model::Finding, model::Term) -> model::Finding = model::Finding::at_term;
    let _: fn(model::Finding, model::Severity) -> model::Finding = model::Finding::as_severity;
    { fn f(a: model::Finding, b: impl Into<Option<model::Remedy>>) -> model::Finding { model::Finding::with_remedy(a, b) } }
    { fn f(a: model::Finding, b: impl Into<Option<model::remedy::Precaution>>) -> model::Finding { model::Finding::with_precaution(a, b) } }
    { fn f(a: model::Finding, b: impl Into<Option<model::remedy::Precaution>>, c: &str) -> model::Finding { model::Finding::with_precaution_or(a, b, c) } }
    let _: fn(model::Finding, &str) -> model::Finding = model::Finding::and;
    let _: fn(model::Finding, model::Finding) -> model::Finding = model::Finding::followed_by;
    let _: fn(&mut model::Finding, model::remedy::Wording) = model::Finding::tell;
    let _: fn(model::Finding) -> model::Finding = model::Finding::without_remedy;
    let _: fn(&model::Finding) -> model::StoredFinding = model::Finding::stored;
    implements!(model::Finding: Clone + Debug + Display + Eq + From<model::Fault> + PartialEq + Send + Sync);
    let _: fn(&mut model::Findings, model::Fault) = model::Findings::add;
    let _: fn(&mut model::Findings, model::Fault, Option<model::remedy::Advice>) = model::Findings::add_advised;
    let _: fn(&mut model::Findings, &model::Fault) = model::Findings::fill_in_entry_details;
    let _: fn(&model::Findings, model::Code) -> u64 = model::Findings::count;
    let _: fn(&model::Findings, model::Code) -> u64 = model::Findings::errors_of;
    let _: fn(model::Findings) -> Vec<model::Fault> = model::Findings::into_sorted;
    let _: fn(model::Findings) -> Vec<(model::Fault, Option<model::remedy::Advice>)> = model::Findings::into_sorted_advised;
    let _: fn(&mut model::Findings, &model::Fault) = model::Findings::complete;
    let _: usize = model::Findings::KEPT_PER_CODE;
    { fn f(a: &mut model::Findings, b: impl Into<model::Finding>) { model::Findings::push(a, b) } }
    { fn f(a: &model::Findings) -> impl Iterator<Item = &model::Finding> + Clone { model::Findings::iter(a) } }
    let _: fn(&model::Findings) -> Vec<&model::Finding> = model::Findings::by_place;
    { fn f(a: &mut model::Findings, b: impl FnMut(&mut model::Finding)) { model::Findings::update(a, b) } }
    let _: fn(model::Findings, model::remedy::Wording) -> model::Findings = model::Findings::worded;
    let _: fn(&mut model::Findings, &model::Finding) = model::Findings::add_details_of;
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
    implements!(model::HardStateView: From<&model::HardState>);
    let _: fn(&model::HeadRun, u64) -> Option<model::HeadRun> = model::HeadRun::behind_first;
    let _: fn(&model::EntryHead) -> model::HeadRun = model::HeadRun::single;
    let _: fn(&mut model::HeadRun, &model::HeadRun) -> bool = model::HeadRun::join;
    let _: fn(&model::HeadRun, u64) -> Option<model::HeadRun> = model::HeadRun::without_first;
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
    let _: fn(&[model::Fault]) -> model::KnownFaults = model::KnownFaults::of;
    let _: fn(&model::KnownFaults, &model::Fault) -> bool = model::KnownFaults::has;
    let _: fn(model::LogIndex) -> Option<model::LogIndex> = model::LogIndex::next;
    let _: fn(model::LogIndex) -> Option<model::LogIndex> = model::LogIndex::previous;
    let _: fn(&model::LogState, &model::LogState, &model::StateFields) -> Vec<model::StateDifference> = model::LogState::differences;
    let _: fn(&model::LogState, &[u8]) -> bool = model::LogState::repeats_hard_state;
    let _: fn(&model::LogState) -> Option<model::LogId> = model::LogState::committed_id;
    let _: fn(&model::LogState) -> Option<model::LogId> = model::LogState::snapshot_id;
    let _: fn(&model::LogState) -> Option<model::LogId> = model::LogState::covered_id;
    let _: fn(model::Remedy) -> model::Remedy = model::Remedy::released;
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
    implements!(model::SharedBytes: From<&[u8]>);
    implements!(model::SnapshotView: From<&model::SnapshotNote>);
    let _: fn(&[u8]) -> model::StableValue = model::StableValue::bytes;
    let _: fn(&model::StableValue) -> Option<u64> = model::StableValue::as_u64;
    let _: fn(&model::StableValue, &model::StableValue) -> bool = model::StableValue::means_same;
    let _: model::StateFields = model::StateFields::MEANING;
    let _: model::StateFields = model::StateFields::EXACT;
    let _: fn(model::StoredFinding) -> model::Finding = model::StoredFinding::read;
    implements!(model::StoredFinding: Clone + Debug + Eq + PartialEq);
    let _: fn(model::Suffrage) -> &'static str = model::Suffrage::as_str;
    let _: fn(u64) -> Option<model::Suffrage> = model::Suffrage::of_code;
    let _: fn(&model::VoteView) -> Option<u64> = model::VoteView::number;
    let _: fn(model::remedy::Advice) -> model::remedy::Advice = model::remedy::Advice::released;
    let _: fn(model::remedy::Advice) -> model::remedy::Advice = model::remedy::Advice::current;
    let _: fn(&mut model::remedy::Advice, &mut model::Fault, model::remedy::Wording) = model::remedy::Advice::tell;
    let _: fn(model::Remedy, Arc<Path>) -> model::remedy::Advice = model::remedy::Advice::specific;
    let _: fn(model::Remedy, Arc<Path>) -> model::remedy::Advice = model::remedy::Advice::usual;
    let _: fn(&model::remedy::Advice) -> bool = model::remedy::Advice::is_untold;
    let _: fn(&model::remedy::FileChange) -> (&'static [&'static str], Vec<&Path>) = model::remedy::FileChange::command;
    implements!(model::remedy::Precaution: Clone + Debug + Eq + PartialEq);
    let _: fn(&'static str, model::remedy::Loss) -> model::remedy::Procedure = model::remedy::Procedure::new;
    let _: fn(&'static str, model::remedy::Loss, &str) -> model::remedy::Procedure = model::remedy::Procedure::sentence;
    { fn f(a: model::remedy::Procedure, b: impl Into<String>) -> model::remedy::Procedure { model::remedy::Procedure::ending(a, b) } }
    { fn f(a: model::remedy::Procedure, b: &str, c: impl Into<Vec<model::remedy::Word>>) -> model::remedy::Procedure { model::remedy::Procedure::step(a, b, c) } }
    let _: fn(model::remedy::Procedure, &'static str) -> model::remedy::Procedure = model::remedy::Procedure::because;
    let _: fn(model::remedy::Procedure) -> model::remedy::Procedure = model::remedy::Procedure::local;
    let _: fn(model::remedy::Procedure) -> model::remedy::Procedure = model::remedy::Procedure::after_backup;
    let _: fn(model::remedy::Procedure, model::remedy::Lost) -> model::remedy::Procedure = model::remedy::Procedure::losing;
    let _: fn(model::remedy::Procedure, model::Remedy) -> model::Remedy = model::remedy::Procedure::released_as;
    implements!(model::remedy::Procedure: Clone + Debug + Eq + PartialEq + Send + Sync);
    implements!(model::remedy::ProcedureStep: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(Option<bool>, &[PathBuf]) -> model::remedy::Rejoin = model::remedy::Rejoin::new;
    let _: fn(&model::remedy::Remedies, model::Fault, model::Remedy) -> model::Fault = model::remedy::Remedies::note;
    let _: fn(&model::remedy::Remedies, &model::Fault) -> Option<model::Remedy> = model::remedy::Remedies::of;
    { fn f(a: impl Display) -> model::remedy::Word { model::remedy::Word::shell(a) } }
    implements!(model::remedy::Word: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&model::FaultKind, &model::remedy::Advice) -> model::FaultKind = model::remedy::facts_only;
}

fn in_node() {
    let _: fn(&node::Cluster) -> Option<usize> = node::Cluster::voters;
    let _: fn(&node::Cluster, usize) -> Option<&str> = node::Cluster::name;
    let _: fn(&node::Cluster, usize) -> bool = node::Cluster::votes;
    let _: fn(&node::Cluster, usize) -> Option<model::LogIndex> = node::Cluster::without;
    let _: fn(&node::Cluster) -> usize = node::Cluster::servers;
    let _: fn(&node::Cluster) -> usize = node::Cluster::given;
    let _: fn(&node::Cluster) -> usize = node::Cluster::majority;
    let _: fn(&node::Cluster) -> bool = node::Cluster::is_whole_without_files;
    { fn f<'n>(a: impl IntoIterator<Item = &'n node::NodeState>, b: &model::GroupId) -> node::Cluster { node::Cluster::of_nodes(a, b) } }
    let _: fn(&node::Cluster) -> Option<usize> = node::Cluster::voter_count;
    let _: fn(&node::Cluster, usize) -> Option<&str> = node::Cluster::likely_id;
    let _: fn(&node::Cluster, usize) -> bool = node::Cluster::is_voter;
    let _: fn(&node::Cluster, usize) -> Option<model::LogIndex> = node::Cluster::not_member_since;
    let _: fn(&node::Cluster) -> usize = node::Cluster::server_count;
    let _: fn(&node::Cluster) -> usize = node::Cluster::given_voter_count;
    let _: fn(&node::Cluster) -> usize = node::Cluster::majority_size;
    let _: fn(&node::Cluster) -> Option<model::LogIndex> = node::Cluster::committed;
    let _: fn(&node::Cluster) -> bool = node::Cluster::can_go_on_without_peers_json;
    let _: fn(&node::Cluster, usize) -> Option<node::Hindrance> = node::Cluster::hindrance;
    let _: fn(&node::Cluster, usize) -> bool = node::Cluster::may_lead;
    let _: fn(&node::Identity) -> bool = node::Identity::is_proven;
    let _: fn(&node::Log) -> Option<model::LogIndex> = node::Log::committed;
    let _: fn(&node::Log) -> Option<&node::Membership> = node::Log::last_known_membership;
    let _: fn(&node::Log) -> Option<bool> = node::Log::is_only_voter;
    let _: fn(&node::Log) -> Option<(model::Term, model::LogIndex)> = node::Log::recency;
    let _: fn(&node::Log) -> Option<model::LogIndex> = node::Log::committed_index;
    let _: fn(&node::Log) -> Vec<model::IndexRange> = node::Log::gaps;
    let _: fn(&node::Membership) -> Vec<BTreeSet<&str>> = node::Membership::voters;
    let _: fn(&store::Snapshot) -> Option<node::Membership> = node::Membership::of_snapshot;
    let _: fn(&node::Membership) -> Vec<BTreeSet<&str>> = node::Membership::voter_sets;
    let _: fn(&node::Membership) -> bool = node::Membership::has_ids;
    let _: fn(&node::Membership) -> Option<usize> = node::Membership::joint_majority;
    let _: fn(&node::Membership, &node::Membership) -> bool = node::Membership::means_same;
    let _: fn(node::Source<'_>, (store::Level, Option<&model::GroupId>), Option<&mut node::EachHead<'_>>, &mut dyn event::Observer) -> Result<node::Node, store::StoreError> = node::Node::read;
    let _: fn(&node::Node) -> model::Findings = node::Node::findings;
    { fn f<'own>(a: &'own node::Node, b: &model::GroupId) -> Option<&'own node::Log> { node::Node::log(a, b) } }
    { fn f<'own>(a: &'own node::Node, b: &model::GroupId) -> Option<&'own model::Fault> { node::Node::obstacle(a, b) } }
    implements!(node::Node: From<node::NodeState>);
    let _: fn(store::Input<'_>, store::Level, Option<&model::GroupId>, Option<&mut node::EachHead<'_>>, &mut dyn event::Observer) -> Result<node::NodeState, store::StoreError> = node::NodeState::read;
    let _: fn(&node::NodeState) -> model::Findings = node::NodeState::findings;
    { fn f<'own>(a: &'own node::NodeState, b: &model::GroupId) -> Option<&'own node::Log> { node::NodeState::log(a, b) } }
    { fn f<'own>(a: &'own node::NodeState, b: &model::GroupId) -> Option<&'own model::Finding> { node::NodeState::obstacle(a, b) } }
    implements!(node::NodeState: Clone + Debug + Default + From<&node::Node> + Send + Sync);
    let _: fn(node::Source<'_>, &mut model::Findings) = node::advice::advise;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &store::OpenOptions, &store::StoreError) -> Option<model::remedy::Advice> = node::advice::for_error;
    let _: fn(store::Input<'_>, &mut model::Findings) = node::advise;
    let _: fn(&dyn vfs::Fs, &store::Recognised, bool) -> Option<String> = node::lock_note;
    { fn f<T>(a: &mut dyn event::Observer, b: impl FnOnce(&mut store::OpeningWatch<'_>) -> T) -> T { node::watching::<T>(a, b) } }
}

fn in_raftlog_jobs() {
    let _: fn(&mut raftlog_jobs::histogram::Histogram, u64) = raftlog_jobs::histogram::Histogram::add;
    let _: fn(&mut raftlog_jobs::histogram::Histogram, &raftlog_jobs::histogram::Histogram) = raftlog_jobs::histogram::Histogram::merge;
    let _: fn(&raftlog_jobs::histogram::Histogram) -> u64 = raftlog_jobs::histogram::Histogram::min;
    let _: fn(&raftlog_jobs::histogram::Histogram, u64) -> u64 = raftlog_jobs::histogram::Histogram::percentile;
    let _: fn(&raftlog_jobs::histogram::Histogram, u64) -> u64 = raftlog_jobs::histogram::Histogram::per_mille;
    { fn f(a: &raftlog_jobs::histogram::Histogram) -> impl Iterator<Item = (u64, u64)> { raftlog_jobs::histogram::Histogram::buckets(a) } }
    implements!(raftlog_jobs::histogram::Histogram: Clone + Debug + Default + Send + Sync);
}

fn in_raftlog_openraft() {
    { fn f<C: openraft::RaftTypeConfig, S: openraft::storage::RaftStorage<C>>(a: S) -> (raftlog_openraft::Adaptor<C, S>, raftlog_openraft::Adaptor<C, S>) { <raftlog_openraft::Adaptor<C, S>>::new(a) } }
    { async fn f<C: openraft::RaftTypeConfig, S: openraft::storage::RaftStorage<C>>(a: &raftlog_openraft::Adaptor<C, S>) -> impl std::ops::Deref<Target = S> { <raftlog_openraft::Adaptor<C, S>>::storage(a).await } }
    { async fn f<C: openraft::RaftTypeConfig, S: openraft::storage::RaftStorage<C>>(a: &raftlog_openraft::Adaptor<C, S>) -> impl std::ops::DerefMut<Target = S> { <raftlog_openraft::Adaptor<C, S>>::storage_mut(a).await } }
    { fn f<C, S>(x: raftlog_openraft::Adaptor<C, S>) -> impl Send + Sync where S: Send + Sync { x } }
    { fn f<C: Debug, S: Debug>(x: raftlog_openraft::Adaptor<C, S>) -> impl Debug { x } }
    { fn f<C, S>(x: raftlog_openraft::Adaptor<C, S>) -> impl Clone { x } }
    { fn f<C: openraft::RaftTypeConfig, S: openraft::storage::RaftStorage<C>>(x: raftlog_openraft::Adaptor<C, S>) -> impl openraft::storage::RaftLogReader<C> + openraft::storage::RaftLogStorage<C> + openraft::storage::RaftStateMachine<C> { x } }
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>, store::embedded::Record, &str) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::redb_key_of;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>, store::embedded::Record, &str) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::redb_optional_key_of;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::beside_other_logs;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>, impl Into<PathBuf>) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::beside;
    let _: fn(raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>) -> raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore> = <raftlog_raft_rs::Builder<raftlog_raft_rs::LogStore>>::sync_commit_index;
    { fn f<Own: raftlog_openraft::Codec, T: Serialize>(a: &T) -> Result<Vec<u8>, raftlog_openraft::CodecError> { <Own as raftlog_openraft::Codec>::encode::<T>(a) } }
    { fn f<Own: raftlog_openraft::Codec, T: serde::de::DeserializeOwned>(a: &[u8]) -> Result<T, raftlog_openraft::CodecError> { <Own as raftlog_openraft::Codec>::decode::<T>(a) } }
    let _: fn(&raftlog_openraft::Error) -> bool = raftlog_openraft::Error::is_full;
    let _: fn(&raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>, &str) -> A::Outcome = <raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>>::remove;
    let _: fn(raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>) -> A::Outcome = <raftlog_raft_rs::Groups<raftlog_raft_rs::LogStore>>::close;
    { async fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: impl Into<PathBuf>) -> Result<raftlog_openraft::LogStore<C, K>, raftlog_openraft::Error> { <raftlog_openraft::LogStore<C, K>>::open(a).await } }
    { fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: impl Into<PathBuf>) -> raftlog_openraft::Builder<raftlog_openraft::LogStore<C, K>> { <raftlog_openraft::LogStore<C, K>>::builder(a) } }
    { async fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: &raftlog_openraft::LogStore<C, K>) -> Result<(), raftlog_openraft::Error> { <raftlog_openraft::LogStore<C, K>>::sync(a).await } }
    { async fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(a: raftlog_openraft::LogStore<C, K>) -> Result<(), raftlog_openraft::Error> { <raftlog_openraft::LogStore<C, K>>::close(a).await } }
    { fn f<C: openraft::RaftTypeConfig, K: raftlog_openraft::Codec>(x: raftlog_openraft::LogStore<C, K>) -> impl openraft::storage::RaftLogStorage<C> { x } }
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
    implements!(raft::MemStorage: raftlog_raft_rs::WritableStorage<Error = raft::Error>);
}

fn in_repair() {
    let _: fn(&repair::Account) -> bool = repair::Account::is_settled;
    implements!(repair::Account: Clone + Debug + Default + JsonSchema + PartialEq + Send + Serialize + Sync);
    implements!(repair::LostKey: Clone + Debug + JsonSchema + PartialEq + Send + Serialize + Sync);
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>) -> Result<repair::Patient, store::StoreError> = repair::Patient::open;
    let _: fn(&repair::Patient, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, store::target::Target, bool, &mut dyn event::Observer) -> Result<repair::Repaired, repair::Error> = repair::Patient::repair;
    let _: fn(&repair::Patient, &dyn vfs::Fs) -> model::remedy::Advice = repair::Patient::without_log;
    let _: fn(&repair::Patient, &repair::Repair) -> bool = repair::Patient::should_be_replaced;
    let _: fn(&repair::Patient, &repair::Repair) -> bool = repair::Patient::is_last_resort;
    let _: fn(&repair::Repair) -> Option<model::Remedy> = repair::Repair::remedy;
    { fn f<'f>(a: &repair::Repair, b: &'f dyn vfs::Fs) -> Option<(store::servers::questions::Need<'f>, model::Remedy)> { repair::Repair::plight(a, b) } }
    let _: fn(&repair::Repair) -> bool = repair::Repair::misses_entries;
    let _: fn(&repair::Repair) -> bool = repair::Repair::has_older_state;
    let _: fn(&repair::Repair) -> bool = repair::Repair::is_exact;
    let _: fn(&repair::Repair) -> bool = repair::Repair::is_needed;
    let _: fn(&repair::Repair) -> repair::Wholeness = repair::Repair::wholeness;
    let _: fn(&repair::Repair) -> Vec<&str> = repair::Repair::lost_names;
    { fn f<'f>(a: &repair::Repair, b: &'f dyn vfs::Fs) -> Option<(store::servers::questions::Need<'f>, model::Remedy)> { repair::Repair::problem(a, b) } }
    { fn f<'d>(a: &'d store::DamagedStore, b: &'d store::RedbSchema) -> repair::Request<'d> { <repair::Request<'d>>::of(a, b) } }
    { fn f<'d>(a: &repair::Request<'d>, b: &Arc<dyn vfs::Fs>, c: &dyn vfs::Clock, d: store::target::Target, e: &mut dyn event::Observer) -> Result<repair::Repaired, repair::Error> { <repair::Request<'d>>::run(a, b, c, d, e) } }
    { fn f<'d>(a: &repair::Request<'d>, b: &dyn vfs::Fs) -> model::remedy::Advice { <repair::Request<'d>>::without_log(a, b) } }
    { fn f<'d>(a: &repair::Request<'d>, b: &repair::Repair) -> bool { <repair::Request<'d>>::should_be_replaced(a, b) } }
    { fn f<'d>(a: &repair::Request<'d>, b: &repair::Repair) -> bool { <repair::Request<'d>>::is_last_resort(a, b) } }
    { fn f<'d>(x: repair::Request<'d>) -> impl Clone + Copy { x } }
    let _: fn(&dyn store::salvage::Salvage, &repair::Repair) -> model::Findings = repair::findings;
    let _: fn(repair::Job<'_>, &Path, &mut dyn event::Observer) -> Result<repair::Repair, repair::Error> = repair::run;
}

fn in_report() {
    let _: fn(report::Exit, report::Exit) -> report::Exit = report::Exit::or_graver;
    let _: fn(report::Exit) -> bool = report::Exit::is_operational;
    let _: [report::Exit; 14] = report::Exit::ALL;
    let _: fn(report::Exit) -> &'static str = report::Exit::name;
    let _: fn(report::Exit) -> u8 = report::Exit::code;
    let _: fn(report::Exit) -> bool = report::Exit::is_failure;
    let _: fn(report::Exit, report::Exit) -> report::Exit = report::Exit::more_serious;
    implements!(report::Finding: From<&model::Fault>);
    let _: fn(&report::Formats, report::Paint) -> String = report::Formats::text;
    let _: fn(&mut report::Output) -> std::io::Result<()> = report::Output::flush_when_idle;
    let _: fn() -> report::Output = report::Output::stdout;
    let _: fn(Box<dyn std::io::Write + Send>) -> report::Output = report::Output::to;
    let _: fn(&mut report::Output) -> std::io::Result<()> = report::Output::flush_periodically;
    let _: fn(&report::Output) -> report::output::Pipe = report::Output::pipe;
    let _: fn(&mut report::Output, &str) -> std::ops::ControlFlow<()> = report::Output::write;
    let _: fn(&mut report::Output) -> std::ops::ControlFlow<()> = report::Output::flush;
    let _: fn(report::Output) -> Result<(), report::output::Stopped> = report::Output::finish;
    let _: report::Paint = report::Paint::PLAIN;
    let _: fn(report::Stream, report::Color) -> report::Paint = report::Paint::of;
    let _: fn(report::Paint) -> bool = report::Paint::is_colored;
    { fn f<'c, T>(a: &report::Progress<'c>, b: impl FnOnce() -> T) -> T { <report::Progress<'c>>::aside::<T>(a, b) } }
    { fn f<'c, T>(a: &report::Progress<'c>, b: impl FnOnce() -> T) -> T { <report::Progress<'c>>::with_bar_hidden::<T>(a, b) } }
    let _: fn(String) -> report::Source = report::Source::unknown;
    let _: fn(&report::Source) -> u64 = report::Source::size_bytes;
    let _: fn(verify::Verdict) -> report::StoreVerdict = report::StoreVerdict::of_store;
    let _: fn(String, String, &backup::Checked, bool) -> report::StoreVerdict = report::StoreVerdict::of_archive;
    let _: fn(String, String, report::ErrorNote) -> report::StoreVerdict = report::StoreVerdict::of_failure;
    let _: fn(&report::StoreVerdict, &model::Findings, u64, report::Paint) -> String = report::StoreVerdict::text;
    let _: fn(&model::Findings, u64) -> report::Summary = report::Summary::of;
    let _: report::Tool = report::Tool::THIS;
    let _: fn(&str, &backup::Backup, &model::Findings, report::Paint) -> String = report::archive::backup_text;
    let _: fn(&str, &backup::BackupPlan, report::Paint) -> String = report::archive::plan_text;
    let _: fn(&str, &backup::Restored, report::Paint) -> String = report::archive::restore_text;
    let _: fn(&compare::nodes::Cluster, &model::Findings, report::Paint) -> String = report::cluster::text;
    let _: fn(&str, &str, &compare::Difference, &model::Findings, report::Paint) -> String = report::difference::text;
    { fn f<T: Serialize>(a: &T) -> String { report::document::<T>(a) } }
    let _: fn() -> Vec<report::explain::Topic> = report::explain::Topic::all;
    let _: fn(&str) -> Vec<report::explain::Topic> = report::explain::Topic::named;
    let _: fn(report::explain::Topic, report::Paint) -> String = report::explain::Topic::text;
    let _: fn() -> String = report::explain::list;
    let _: fn(model::Code) -> &'static str = report::explain::risk;
    let _: fn(&model::Findings, report::Paint) -> String = report::findings::brief;
    let _: fn(&model::Findings) -> Option<String> = report::findings::counts;
    let _: fn(&model::Findings) -> Vec<String> = report::findings::explain_commands;
    let _: fn(&model::Fault, report::Paint) -> String = report::findings::lines;
    let _: fn(&model::Findings, &str) -> Option<model::Code> = report::findings::listed_code;
    let _: fn(&model::Findings, report::Paint) -> String = report::findings::text;
    let _: usize = report::html::COLORS;
    let _: fn(&str, Option<(f64, &str)>, &[report::html::Bar]) -> String = report::html::bars;
    let _: fn(&str) -> String = report::html::escaped;
    let _: fn(&str, &str) -> String = report::html::page;
    let _: fn(&[report::html::Column], &[Vec<String>]) -> String = report::html::table;
    { fn f<T: Serialize>(a: &T, b: &mut Vec<u8>) { report::line::<T>(a, b) } }
    let _: fn(&bench::BenchResult, &str) -> String = report::measured::html;
    let _: fn(&bench::BenchResult, report::Paint) -> String = report::measured::text;
    let _: fn(&migrate::Migration, &model::Findings, u64, report::Paint) -> String = report::migration::done_text;
    let _: fn(&migrate::Plan, report::Paint) -> String = report::migration::losses_text;
    let _: fn(&migrate::Plan, &model::Findings, report::Paint) -> String = report::migration::plan_text;
    let _: fn(&mut report::output::Pipe, &[u8]) -> std::ops::ControlFlow<()> = report::output::Pipe::append;
    let _: fn(&str) = report::output::tell;
    let _: fn(report::overview::View, &report::Source, &inspect::Overview, &model::Findings, report::Paint, bool) -> String = report::overview::text;
    let _: fn(&str, &str, &repair::Repair, &model::Findings, report::Paint) -> String = report::repaired::text;
    let _: [&str; 14] = report::schema::NAMES;
    let _: fn(&str) -> Option<schemars::Schema> = report::schema::of;
    let _: fn(&simulate::Options) -> report::simulation::Rows = report::simulation::Rows::new;
    let _: fn(&mut report::simulation::Rows, report::Paint) -> String = report::simulation::Rows::heading;
    let _: fn(&mut report::simulation::Rows, &simulate::ModeResult, u64) -> String = report::simulation::Rows::row;
    let _: fn(&simulate::Outcome, bool, report::Paint) -> String = report::simulation::answer;
    let _: fn(&simulate::Outcome, Option<report::Source>, report::Exit, u64) -> report::Envelope<&simulate::Simulated, simulate::Summary, simulate::Finding> = report::simulation::envelope;
    let _: fn(report::ErrorNote, report::Exit, u64) -> report::Envelope<simulate::Simulated, simulate::Summary, simulate::Finding> = report::simulation::failed;
    let _: fn(&simulate::Outcome, report::Paint) -> String = report::simulation::footer;
    let _: fn(&simulate::Options, report::Paint) -> String = report::simulation::header;
    let _: fn(&simulate::Outcome, bool, &str) -> String = report::simulation::page;
    let _: fn(&simulate::Outcome, report::Paint) -> String = report::simulation::processes;
    let _: fn(&simulate::Replayed, &[simulate::Finding], report::Paint) -> String = report::simulation::replayed;
    let _: fn(&mut report::stream::Stream, &inspect::Filter) = report::stream::Stream::mark;
    let _: fn(&report::stream::Stream) -> u64 = report::stream::Stream::shown;
    let _: fn(&report::stream::Stream) -> &model::Findings = report::stream::Stream::found;
    let _: fn(report::Output, report::stream::Form, report::stream::Items, bool, report::Paint) -> report::stream::Stream = report::stream::Stream::new;
    let _: fn(&mut report::stream::Stream, &inspect::Filter) = report::stream::Stream::highlight;
    let _: fn(&mut report::stream::Stream, &report::Source) -> std::io::Result<std::ops::ControlFlow<()>> = report::stream::Stream::begin;
    let _: fn(&mut report::stream::Stream, &inspect::EntryItem<'_>) -> std::ops::ControlFlow<()> = report::stream::Stream::entry;
    let _: fn(&mut report::stream::Stream, &inspect::RecordItem<'_>) -> std::ops::ControlFlow<()> = report::stream::Stream::record;
    let _: fn(&mut report::stream::Stream) -> std::ops::ControlFlow<()> = report::stream::Stream::flush;
    let _: fn(&report::stream::Stream) -> u64 = report::stream::Stream::shown_count;
    let _: fn(&report::stream::Stream) -> &model::Findings = report::stream::Stream::findings;
    let _: fn(report::stream::Stream, u64, report::Summary, Option<report::ErrorNote>, report::Exit) -> Result<(), report::output::Stopped> = report::stream::Stream::end;
    let _: fn(&str) -> String = report::stream::shown_time;
    let _: fn(&model::VoteView, bool) -> Option<String> = report::words::candidate;
    let _: fn(u64, &str, &str) -> String = report::words::count;
    let _: fn(u64) -> String = report::words::duration;
    let _: fn(&str) -> String = report::words::escaped;
    let _: fn(&str) -> String = report::words::escaped_except_backslashes;
    let _: fn(&model::GroupId) -> String = report::words::group;
    let _: fn(u64) -> String = report::words::grouped;
    let _: fn(Option<model::LogIndex>, Option<model::LogIndex>) -> String = report::words::index_span;
    let _: fn(&Path) -> String = report::words::path;
    let _: fn(&model::Place) -> String = report::words::place;
    let _: fn(u64) -> String = report::words::size;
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
    let _: fn(&rewind::Rescue) -> Option<model::LogIndex> = rewind::Rescue::best_without_backup;
    let _: fn(&store::Recognised, &repair::Repair, &model::remedy::Advice) -> Option<rewind::Rescue> = rewind::Rescue::after_repair;
    let _: fn(&model::remedy::Advice) -> bool = rewind::Rescue::may_improve;
    let _: fn(&model::remedy::Advice, (&Arc<dyn vfs::Fs>, &dyn vfs::Clock), (store::OpenOptions, Option<live::Options>), &mut dyn event::Observer) -> Option<rewind::Rescue> = rewind::Rescue::instead_of;
    implements!(rewind::Rescue: Clone + Debug + Send + Sync);
    implements!(rewind::Rewound: Clone + Debug + JsonSchema + Send + Serialize + Sync);
    implements!(rewind::Warning: Clone + Debug + JsonSchema + Send + Serialize + Sync);
    implements!(rewind::WarningKind: Clone + Copy + Debug + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
}

fn in_rules() {
    { fn f<'s>(a: rules::Checker<'s>, b: Vec<String>) -> rules::Checker<'s> { <rules::Checker<'s>>::with_places_of_vote(a, b) } }
    { fn f<'s>(a: rules::Checker<'s>, b: bool) -> rules::Checker<'s> { <rules::Checker<'s>>::with_unread_term(a, b) } }
    { fn f<'s>(a: rules::Checker<'s>, b: bool) -> rules::Checker<'s> { <rules::Checker<'s>>::with_snapshot_before_term(a, b) } }
    let _: fn(&model::LogState, model::LogIndex, u64) -> rules::Surroundings = rules::Surroundings::of;
}

fn in_runbook() {
    let _: [runbook::Name; 9] = runbook::Name::ALL;
    let _: fn(runbook::Name) -> &'static str = runbook::Name::as_str;
    let _: [runbook::Render; 4] = runbook::Render::ALL;
    let _: fn(runbook::Render) -> &'static str = runbook::Render::as_str;
    let _: fn(&[runbook::Node]) -> Option<&str> = runbook::first_duplicate_name;
    let _: fn(runbook::Name, &[runbook::Node], runbook::Render, &str) -> String = runbook::render;
    let _: fn(runbook::Name, &[runbook::Node], runbook::Render, &str) -> Result<String, runbook::RollingError> = runbook::render_rolling;
    let _: fn(&dyn vfs::Fs, runbook::Name, runbook::strays::Places<'_>, Option<&str>, &mut dyn FnMut(&Path) -> Result<store::OpenStore, store::OpenError>) -> Result<runbook::strays::Verdict, store::OpenError> = runbook::strays::find;
    let _: fn(&dyn vfs::Fs, &Path) -> std::io::Result<Option<vfs::Holder>> = runbook::strays::process_using_log;
    let _: fn(&dyn vfs::Fs, runbook::Name, runbook::strays::Places<'_>, Option<&str>, &mut dyn FnMut(&Path) -> Result<store::Opened, store::StoreError>) -> Result<runbook::strays::Verdict, store::StoreError> = runbook::strays::strays;
    let _: fn(runbook::Name, &[runbook::Node], runbook::Render, &str) -> Result<String, runbook::UnknownPlaceholder> = runbook::try_render;
}

fn in_simulate() {
    let _: u64 = simulate::CALLERS;
    let _: &'static [simulate::Check] = simulate::Check::ALL;
    let _: fn(simulate::Check) -> &'static str = simulate::Check::as_str;
    let _: fn(simulate::Check) -> &'static str = simulate::Check::word;
    let _: fn(simulate::Check) -> &'static str = simulate::Check::title;
    let _: fn(&simulate::DiskShape) -> u64 = simulate::DiskShape::bytes_per_s;
    let _: [simulate::Engine; 2] = simulate::Engine::ALL;
    let _: fn(simulate::Engine) -> &'static str = simulate::Engine::as_str;
    let _: simulate::Flushing = simulate::Flushing::SMALL_BATCH;
    let _: u64 = simulate::IMAGES;
    implements!(simulate::LogSample: Clone + Debug + JsonSchema + Send + Serialize + Sync);
    let _: fn(&[model::Durability], &[bench::Strategy], &[simulate::Flushing]) -> Vec<simulate::Mode> = simulate::Mode::grid;
    let _: fn() -> Vec<simulate::Mode> = simulate::Mode::all;
    let _: fn(&simulate::Mode) -> String = simulate::Mode::flags;
    let _: fn(&simulate::ModeResult) -> u64 = simulate::ModeResult::hazards;
    let _: fn(&simulate::Options) -> Vec<String> = simulate::Options::assumptions;
    let _: fn(simulate::Options) -> simulate::Options = simulate::Options::of_raft_fastlog;
    let _: fn(usize) -> simulate::Shape = simulate::Shape::usual;
    let _: fn(simulate::ShapeText, simulate::Shape) -> simulate::Shape = simulate::ShapeText::over;
    let _: fn(&simulate::Shape) -> simulate::ShapeText = simulate::ShapeText::of;
    let _: fn(simulate::ShapeText, simulate::Shape) -> simulate::Shape = simulate::ShapeText::applied_to;
    let _: fn(&simulate::Options, simulate::Replayed) -> simulate::Simulated = simulate::Simulated::of_case;
    let _: fn(&simulate::Options, simulate::process::ProcessResult, bool) -> simulate::Simulated = simulate::Simulated::of_processes;
    let _: fn(&simulate::Simulated, &[simulate::Finding], u64) -> simulate::Summary = simulate::Simulated::summary;
    let _: fn(Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, u64) -> simulate::SpeedTest = simulate::SpeedTest::new;
    let _: fn(&simulate::SpeedTest, simulate::Engine, &simulate::Mode, &Path) -> Result<u64, fastlog::Error> = simulate::SpeedTest::entries_per_s;
    implements!(simulate::SpeedTest: Send + Sync);
    let _: fn(&simulate::StepList) -> bool = simulate::StepList::is_empty;
    let _: fn(&simulate::StepList, usize) -> bool = simulate::StepList::contains;
    let _: fn(&simulate::StepList, std::ops::Range<usize>) -> simulate::StepList = simulate::StepList::with;
    let _: fn(&simulate::Stop) -> bool = simulate::Stop::is_asked;
    let _: fn(&simulate::Stop) = simulate::Stop::ask;
    let _: fn(&simulate::Stop) -> bool = simulate::Stop::is_requested;
    let _: fn(&simulate::Stop) -> std::ops::ControlFlow<()> = simulate::Stop::flow;
    let _: fn(&dyn store::LogSource) -> Result<Option<u64>, store::StoreError> = simulate::busiest_second;
    let _: fn(&vfs::sim::Disk, &Path) -> Option<simulate::FileTree> = simulate::copy_file_tree;
    let _: fn(&[simulate::JobMoment], &simulate::About<'_>, &dyn Fn(usize) -> vfs::sim::ImageSampling, &mut dyn FnMut() -> std::ops::ControlFlow<()>) -> simulate::Cuts = simulate::cut_everywhere;
    let _: fn(&vfs::sim::Disk, &Path, &dyn vfs::Vfs, &Path) -> Result<u64, model::IoError> = simulate::keep;
    let _: fn(&dyn vfs::Vfs, &dyn vfs::Clock, &Path) -> Result<simulate::DiskModel, model::IoError> = simulate::measure_disk;
    { fn f<E>(a: &vfs::sim::SimFs, b: &dyn Fn(&vfs::sim::SimFs) -> Result<(), E>) -> Result<Vec<simulate::JobMoment>, E> { simulate::moments_of_job::<E>(a, b) } }
    let _: fn(simulate::oracle::AckStage) -> &'static str = simulate::oracle::AckStage::as_str;
    let _: fn(&simulate::oracle::Age, Duration, Duration) -> Duration = simulate::oracle::Age::bound;
    let _: fn() -> simulate::oracle::FailedCheck = simulate::oracle::FailedCheck::lost_life;
    let _: fn(simulate::oracle::FailedCheck, &model::GroupId) -> simulate::oracle::FailedCheck = simulate::oracle::FailedCheck::of;
    let _: fn(simulate::oracle::FailedCheck, model::LogIndex, Option<model::Term>) -> simulate::oracle::FailedCheck = simulate::oracle::FailedCheck::at;
    let _: fn(&simulate::oracle::GroupContents) -> model::LogIndex = simulate::oracle::GroupContents::next;
    let _: fn(&simulate::oracle::GroupContents, model::LogIndex) -> Option<model::LogId> = simulate::oracle::GroupContents::id_at;
    let _: fn(&simulate::oracle::GroupContents, &model::Entry) -> bool = simulate::oracle::GroupContents::holds;
    let _: fn(&model::GroupId) -> simulate::oracle::GroupTag = simulate::oracle::GroupTag::of;
    let _: fn(&mut simulate::oracle::History) -> usize = simulate::oracle::History::take_back_unanswered;
    let _: fn(&simulate::oracle::History, Duration) -> (simulate::oracle::Promises, simulate::oracle::Promises) = simulate::oracle::History::standing;
    let _: fn(&mut simulate::oracle::History, simulate::oracle::OpNumber) = simulate::oracle::History::called_durable;
    let _: fn(&simulate::oracle::History, u128, simulate::oracle::OpNumber, simulate::oracle::OpNumber) -> Option<simulate::oracle::OpNumber> = simulate::oracle::History::fitting;
    let _: fn(&simulate::oracle::History, simulate::oracle::OpNumber, u128) -> bool = simulate::oracle::History::is_after;
    let _: fn(simulate::oracle::ModePromise, simulate::oracle::Model) -> simulate::oracle::History = simulate::oracle::History::from_here;
    let _: fn(&simulate::oracle::History, &simulate::oracle::Promises, &simulate::oracle::State) -> simulate::oracle::OpNumber = simulate::oracle::History::intact;
    let _: fn(simulate::oracle::ModePromise) -> simulate::oracle::History = simulate::oracle::History::new;
    let _: fn(simulate::oracle::ModePromise, simulate::oracle::Model) -> simulate::oracle::History = simulate::oracle::History::starting_with;
    let _: fn(&simulate::oracle::History) -> &simulate::oracle::Model = simulate::oracle::History::model;
    let _: fn(&simulate::oracle::History) -> simulate::oracle::OpNumber = simulate::oracle::History::accepted;
    let _: fn(&mut simulate::oracle::History, simulate::oracle::Actions) -> simulate::oracle::OpNumber = simulate::oracle::History::accept;
    let _: fn(&mut simulate::oracle::History) = simulate::oracle::History::take_back;
    let _: fn(&mut simulate::oracle::History, simulate::oracle::OpNumber, Duration) = simulate::oracle::History::acknowledge;
    let _: fn(&mut simulate::oracle::History, simulate::oracle::OpNumber) = simulate::oracle::History::synced;
    let _: fn(&mut simulate::oracle::History, simulate::oracle::OpNumber) = simulate::oracle::History::record_reported_durable;
    let _: fn(&mut simulate::oracle::History, simulate::oracle::OpNumber) = simulate::oracle::History::seen;
    let _: fn(&mut simulate::oracle::History) = simulate::oracle::History::call_begins;
    let _: fn(&mut simulate::oracle::History) = simulate::oracle::History::opening_begins;
    let _: fn(&mut simulate::oracle::History, Duration) = simulate::oracle::History::disk_took;
    let _: fn(&simulate::oracle::History) -> Duration = simulate::oracle::History::longest_flush;
    let _: fn(&simulate::oracle::History, Duration) -> (simulate::oracle::Promises, simulate::oracle::Promises) = simulate::oracle::History::promises;
    let _: fn(&simulate::oracle::History, u128, simulate::oracle::OpNumber, simulate::oracle::OpNumber) -> Option<simulate::oracle::OpNumber> = simulate::oracle::History::last_count_with_digest;
    let _: fn(&simulate::oracle::History, simulate::oracle::OpNumber, u128) -> bool = simulate::oracle::History::has_digest_after;
    let _: fn(&simulate::oracle::History, u128) -> Option<simulate::oracle::OpNumber> = simulate::oracle::History::surely_seen;
    let _: fn(&simulate::oracle::History, simulate::oracle::OpNumber) -> simulate::oracle::State = simulate::oracle::History::state_after;
    let _: fn(&simulate::oracle::History, simulate::oracle::OpNumber) -> simulate::oracle::Model = simulate::oracle::History::model_after;
    let _: fn(&simulate::oracle::History, usize) -> Option<(&simulate::oracle::Actions, Option<Duration>)> = simulate::oracle::History::op;
    let _: fn(&simulate::oracle::History, simulate::oracle::OpNumber, simulate::oracle::OpNumber) -> Vec<(simulate::oracle::OpNumber, simulate::oracle::State)> = simulate::oracle::History::states;
    let _: fn(&simulate::oracle::History, &simulate::oracle::Promises) -> Vec<_> = simulate::oracle::History::losses;
    let _: fn(&simulate::oracle::History, simulate::oracle::OpNumber, &simulate::oracle::Promises) -> _ = simulate::oracle::History::loss;
    let _: fn(&simulate::oracle::History, &simulate::oracle::Promises, &simulate::oracle::State) -> simulate::oracle::OpNumber = simulate::oracle::History::intact_prefix;
    let _: fn(&mut simulate::oracle::Model, &simulate::oracle::Actions) = simulate::oracle::Model::apply;
    let _: fn(&simulate::oracle::Model, &simulate::oracle::Actions) -> bool = simulate::oracle::Model::admits;
    let _: fn(&simulate::oracle::Model) -> u128 = simulate::oracle::Model::digest;
    let _: fn(&simulate::oracle::Model) -> simulate::oracle::State = simulate::oracle::Model::state;
    { fn f<'own>(a: &'own simulate::oracle::Model, b: &model::GroupId) -> Option<&'own simulate::oracle::GroupContents> { simulate::oracle::Model::group(a, b) } }
    let _: fn(&simulate::oracle::Promises) -> simulate::oracle::OpNumber = simulate::oracle::Promises::promised;
    let _: Duration = simulate::oracle::SYNC_INTERVAL;
    let _: &[u8] = simulate::oracle::TERM_KEY;
    let _: [&[u8]; 2] = simulate::oracle::VOTE_KEYS;
    let _: fn(&simulate::oracle::History, &simulate::oracle::Promises, &simulate::oracle::State) -> Vec<simulate::oracle::FailedCheck> = simulate::oracle::diagnose;
    let _: fn(simulate::oracle::GroupTag, &model::Entry, &mut Vec<u8>) -> u128 = simulate::oracle::entry_mark;
    let _: fn(&simulate::Mode, u32) -> simulate::oracle::ModePromise = simulate::oracle::promise_of;
    let _: fn(model::Durability) -> simulate::oracle::ModePromise = simulate::oracle::raft_fastlog_row;
    let _: fn(simulate::oracle::GroupTag, &model::LogState, &mut Vec<u8>) -> u128 = simulate::oracle::state_mark;
    let _: fn(simulate::process::ChildMessage) -> [u8; 9] = simulate::process::ChildMessage::encode;
    let _: fn(&[u8]) -> Vec<simulate::process::ChildMessage> = simulate::process::ChildMessage::decode_all;
    let _: fn(Vec<simulate::Mode>, vfs::sim::Seed) -> simulate::process::Rounds = simulate::process::Rounds::new;
    let _: fn(&mut simulate::process::Rounds) -> simulate::process::Round = simulate::process::Rounds::next_round;
    let _: fn(&mut simulate::process::Rounds, &simulate::process::Round, &[simulate::process::ChildMessage], Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path) -> bool = simulate::process::Rounds::judge;
    let _: fn(&mut simulate::process::Rounds, &simulate::process::Round, &str) = simulate::process::Rounds::ended_early;
    let _: fn(simulate::process::Rounds) -> (simulate::process::ProcessResult, Vec<simulate::Finding>) = simulate::process::Rounds::finish;
    let _: usize = simulate::process::TOLD_BYTES;
    let _: fn(Arc<dyn vfs::Vfs>, Arc<dyn vfs::Clock>, &Path, &simulate::process::Task, &mut dyn FnMut(simulate::process::ChildMessage) -> std::io::Result<()>) -> Result<(), fastlog::Error> = simulate::process::work;
    let _: fn(&simulate::Options, &simulate::Case) -> Result<simulate::Found, simulate::Error> = simulate::replay;
    let _: fn(&simulate::Options, &simulate::TargetJob, &simulate::Case) -> Result<simulate::Found, simulate::Error> = simulate::replay_job;
    let _: fn(&dyn store::LogSource) -> Result<simulate::LogSample, store::StoreError> = simulate::sample_of;
    let _: fn(&dyn store::LogSource, usize) -> Result<simulate::Shape, store::StoreError> = simulate::shape_of;
    let _: fn(&simulate::Options, &dyn vfs::Clock, &mut dyn event::Observer, &mut dyn FnMut(&simulate::ModeResult)) -> simulate::Outcome = simulate::simulate;
    let _: fn(&simulate::Options, &dyn vfs::Clock, &mut dyn event::Observer, &mut dyn FnMut(&simulate::ModeResult)) -> simulate::Outcome = simulate::simulate_without_cases;
}

fn in_store() {
    let _: fn(&mut store::Checked, store::Checked) = store::Checked::add;
    implements!(store::Checked: From<store::Examined>);
    implements!(store::Damaged: From<store::DamagedStore>);
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>) -> Result<store::DamagedStore, store::OpenError> = store::DamagedStore::open;
    let _: fn(&store::Description, &dyn store::Store) -> store::Recognised = store::Description::recognised;
    let _: fn(&Path, store::Format) -> store::Description = store::Description::of;
    let _: fn(&dyn vfs::Fs, &Path) -> store::Description = store::Description::around;
    let _: fn(&store::Description, &store::Description) -> Option<&'static str> = store::Description::why_same_node_as;
    let _: fn(&store::Description, &store::Description) -> Option<&'static str> = store::Description::is_doubled_by;
    let _: fn(&store::Description) -> bool = store::Description::is_whole_node;
    let _: fn(&store::Description) -> Vec<PathBuf> = store::Description::lock_files;
    let _: fn(&store::Description) -> Option<store::Product> = store::Description::product;
    let _: fn(&store::Description, &dyn vfs::Fs) -> Option<store::servers::Recognition> = store::Description::recognition;
    let _: fn(&store::Description) -> bool = store::Description::is_old_copy;
    let _: fn(&store::Description, &[&model::Server]) -> Option<model::Fault> = store::Description::unusual_id_fault;
    let _: fn(&store::Description) -> Option<String> = store::Description::conversion_for_server;
    implements!(store::Description: From<&store::Recognised>);
    let _: &str = store::ENCRYPTED_PAYLOADS;
    { fn f(a: store::Checked, b: impl Fn(&model::Fault) -> Option<model::Remedy>) -> store::Examined { store::Examined::of(a, b) } }
    let _: fn(&mut store::Examined, store::Examined) = store::Examined::add;
    implements!(store::Examined: Clone + Debug + Default + Eq + PartialEq);
    let _: [store::Format; 14] = store::Format::ALL;
    let _: fn(store::Format) -> &'static str = store::Format::as_str;
    let _: fn(store::Format) -> _ = store::Format::facts;
    let _: fn(store::Format) -> bool = store::Format::can_be_followed;
    let _: fn(store::Format) -> bool = store::Format::can_be_caught;
    let _: fn(store::Format) -> bool = store::Format::puts_files_aside;
    let _: fn(store::Format) -> bool = store::Format::is_gapless;
    let _: fn(store::Format) -> Option<&'static str> = store::Format::why_not_smaller;
    let _: fn(store::Format, model::Code) -> bool = store::Format::repair_may_help_with;
    let _: fn(store::Format, model::Code) -> bool = store::Format::is_cured_by_copy;
    let _: fn(store::Format) -> bool = store::Format::is_followed;
    let _: fn(store::Format, model::Code) -> bool = store::Format::is_repaired_after;
    let _: fn(store::Format) -> Option<&'static str> = store::Format::stays_small;
    implements!(store::Found: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(model::SnapshotNote, Vec<model::Server>) -> store::GroupSnapshot = store::GroupSnapshot::new;
    let _: fn(Vec<(model::GroupId, Box<dyn store::Store>)>) -> Result<store::GroupedStore, store::StoreError> = store::GroupedStore::new;
    let _: fn(&store::GroupedStore) -> Vec<store::Format> = store::GroupedStore::formats;
    let _: [model::EntryKind; 3] = store::HASHICORP_MEMBERSHIPS;
    { fn f<'s>(x: store::Input<'s>) -> impl Clone + Copy + From<&'s store::OpenStore> { x } }
    let _: fn(&store::Layout, &Path, store::Format) -> Option<&'static str> = store::Layout::used_by;
    let _: fn(&store::Layout, &Path, store::Format) -> Option<&'static str> = store::Layout::opened;
    let _: fn(store::Level) -> &'static str = store::Level::as_str;
    let _: fn(store::Level, u64) -> bool = store::Level::reads_whole;
    let _: fn(store::Located) -> store::LocatedHead = store::Located::into_head;
    let _: fn(&model::LogState) -> Option<store::MemberAndCluster> = store::MemberAndCluster::of;
    let _: &str = store::NO_LOG_LEFT;
    let _: fn(&store::OpenError) -> Option<&model::Finding> = store::OpenError::finding;
    let _: fn(&store::OpenError) -> Option<&store::StoreError> = store::OpenError::other;
    let _: fn(&store::OpenError) -> Option<&model::remedy::Advice> = store::OpenError::advice;
    let _: fn(&store::OpenError) -> Option<&store::Recognised> = store::OpenError::description;
    let _: fn(&store::OpenError) -> bool = store::OpenError::is_locked;
    let _: fn(&dyn vfs::Fs, &store::Recognised, store::StoreError) -> store::OpenError = store::OpenError::in_store;
    let _: fn(&store::OpenError) -> &[PathBuf] = store::OpenError::candidates;
    let _: fn(store::OpenError, &dyn vfs::Fs, &Path, Option<store::Found>) -> store::OpenError = store::OpenError::about;
    implements!(store::OpenError: Debug + Display + From<model::Finding> + From<model::IoError> + From<store::StoreError> + From<store::open::Cause> + Send + Sync + std::error::Error);
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>) -> Result<store::OpenStore, store::OpenError> = store::OpenStore::open;
    let _: fn(store::OpenStore, &Arc<dyn vfs::Fs>, &dyn vfs::Clock) -> Result<store::OpenStore, store::StoreError> = store::OpenStore::with_newest_commit;
    implements!(store::OpenStore: From<store::Opened>);
    implements!(store::Opened: From<store::OpenStore>);
    let _: fn(&str) -> Option<store::Owner> = store::Owner::with_id;
    let _: fn(store::Owner) -> &'static str = store::Owner::id;
    let _: fn(store::Owner) -> &'static str = store::Owner::name;
    let _: fn(store::Owner) -> &'static dyn store::servers::Questions = store::Owner::ask;
    let _: fn(store::servers::questions::Clue<'_>) -> Option<(store::Owner, store::servers::questions::Claim)> = store::Owner::of;
    let _: fn(store::Owner, &store::Recognised, store::servers::questions::Case<'_>) -> store::servers::questions::Effect = store::Owner::effect;
    implements!(store::Owner: Clone + Copy + Debug + Eq + From<store::Product> + PartialEq + Send + Sync + std::ops::Deref<Target = store::servers::Facts>);
    let _: fn(store::Product) -> &'static store::releases::Server = store::Product::server;
    let _: fn(store::Product) -> Option<&'static str> = store::Product::snapshot_command;
    let _: fn(store::Product, model::TimeForm) -> Option<bool> = store::Product::reads_times;
    let _: fn(store::Product, u64) -> Option<store::releases::Release> = store::Product::first_release_knowing;
    let _: fn(store::Product, u64) -> Option<store::releases::Release> = store::Product::knows_request_from;
    let _: fn(store::Product) -> &'static dyn store::servers::Server = store::Product::rules;
    let _: [store::Product; 21] = store::Product::ALL;
    let _: fn(store::Product) -> &'static str = store::Product::as_str;
    let _: fn(store::Owner) -> Option<store::Product> = store::Product::of;
    let _: fn(&store::Profile, model::EntryKind, Option<u32>) -> bool = store::Profile::keeps_kind;
    implements!(store::Reach: Clone + Copy + Debug + Default + Eq + PartialEq);
    let _: [store::Reading; 2] = store::Reading::ALL;
    let _: fn(store::Reading) -> &'static str = store::Reading::as_str;
    let _: fn(&store::Recognised, &[&model::Server]) -> Option<model::Finding> = store::Recognised::unusual_id;
    let _: fn(&store::Recognised) -> Option<store::Owner> = store::Recognised::server;
    let _: fn(&store::Recognised, &store::Recognised) -> Option<&'static str> = store::Recognised::why_same_node_as;
    let _: fn(&store::Recognised) -> bool = store::Recognised::is_whole_node;
    let _: fn(&store::Recognised) -> Vec<PathBuf> = store::Recognised::lock_files;
    let _: fn(&Path, store::Format) -> store::Recognised = store::Recognised::of;
    let _: fn(&dyn vfs::Fs, &Path) -> store::Recognised = store::Recognised::around;
    let _: fn(&store::Recognised) -> bool = store::Recognised::has_path;
    let _: fn(&store::Recognised, &node::Log) -> Option<model::Finding> = store::Recognised::new_address;
    let _: fn(&store::Recognised, &dyn vfs::Fs) -> Option<model::Finding> = store::Recognised::state_copy;
    let _: fn(&store::Recognised) -> bool = store::Recognised::is_old_copy;
    let _: fn(&store::Recognised, &dyn vfs::Fs) -> Option<model::Remedy> = store::Recognised::conversion;
    let _: fn(&store::Recognised) -> Result<(), store::StoreError> = store::Recognised::refuse_set_aside;
    implements!(store::Recognised: Clone + Debug + Eq + From<&store::Description> + PartialEq + Send + Sync);
    { fn f(a: model::Place, b: impl Into<String>) -> store::Record { store::Record::new(a, b) } }
    let _: fn(store::RecordChecksum) -> &'static str = store::RecordChecksum::as_str;
    let _: fn(store::RecordStatus) -> &'static str = store::RecordStatus::as_str;
    let _: fn(store::RedbFormat) -> u8 = store::RedbFormat::number;
    let _: fn(u8) -> Option<store::RedbFormat> = store::RedbFormat::of_number;
    let _: fn(store::Format, &store::SinkOptions) -> store::Room = store::Room::of;
    let _: fn(&store::Room, u64) -> u64 = store::Room::entry_bytes;
    let _: fn(&store::Room, &model::LogState) -> u64 = store::Room::group_bytes;
    let _: fn(&store::Room, u64) -> u64 = store::Room::file_bytes;
    let _: fn(&store::Room, u64, u64) -> u64 = store::Room::at_most_bytes;
    let _: &str = store::SUPERSEDED_RECORDS;
    let _: fn(&store::Snapshot) -> model::SnapshotNote = store::Snapshot::note;
    let _: fn(&Arc<dyn vfs::Fs>, &store::Description) -> Result<Option<store::Snapshots>, store::StoreError> = store::Snapshots::beside;
    let _: fn(&store::Snapshots, store::Level, &mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> Result<store::snapshots::Checked, store::StoreError> = store::Snapshots::check;
    let _: fn(&store::Snapshots) -> Option<&model::Fault> = store::Snapshots::recovery;
    let _: fn(&store::Snapshots, &model::Fault) -> Option<model::Remedy> = store::Snapshots::remedy;
    let _: fn(&store::Snapshots) -> bool = store::Snapshots::in_view;
    let _: fn(&store::Snapshots, &node::Log, Option<&str>, &mut model::Findings) = store::Snapshots::check_descriptions;
    let _: fn(&store::Snapshots, &store::Recognised, &node::Log, &mut model::Findings) = store::Snapshots::check_origin;
    let _: fn(&Arc<dyn vfs::Fs>, &store::Recognised) -> Result<Option<store::Snapshots>, store::StoreError> = store::Snapshots::of;
    let _: fn(&Arc<dyn vfs::Fs>, &Path) -> Result<Option<store::Snapshots>, store::StoreError> = store::Snapshots::of_state_file;
    let _: fn(&store::Snapshots) -> bool = store::Snapshots::is_location_known;
    let _: fn(&store::Snapshots) -> &Path = store::Snapshots::dir;
    let _: fn(&store::Snapshots) -> Option<&model::Finding> = store::Snapshots::peers_finding;
    let _: fn(&store::Snapshots) -> Option<&[model::Server]> = store::Snapshots::recovery_servers;
    let _: fn(&store::Snapshots) -> bool = store::Snapshots::refuses_recovery;
    let _: fn(&store::Snapshots, &store::Snapshot) -> PathBuf = store::Snapshots::path_of;
    { fn f<'f>(a: &store::Snapshots, b: &store::Snapshot, c: impl IntoIterator<Item = &'f model::Finding>) -> bool { store::Snapshots::is_sound(a, b, c) } }
    let _: fn(&store::Snapshots, &store::Snapshot) -> Result<_, store::StoreError> = store::Snapshots::open_state;
    let _: fn(&store::Snapshots) -> &[store::Snapshot] = store::Snapshots::list;
    let _: fn(&store::Snapshots, store::Level, &mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> Result<store::snapshots::Proven, store::StoreError> = store::Snapshots::prove;
    let _: fn(&mut store::Space, store::Space) = store::Space::add;
    implements!(store::StateMark: Clone + Copy + Debug + Eq + PartialEq);
    { fn f<Own: store::Store>(a: &Own, b: store::Level, c: &mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> Result<store::Examined, store::StoreError> { <Own as store::Store>::examine(a, b, c) } }
    { fn f<Own: store::Store>(a: &Own, b: store::Level, c: &mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> Result<store::Examined, store::StoreError> { <Own as store::Store>::examine_alone(a, b, c) } }
    { fn f<Own: store::Store>(a: &Own) -> Vec<model::Finding> { <Own as store::Store>::opening_findings(a) } }
    { fn f<Own: store::Store>(a: &Own) -> Vec<model::Finding> { <Own as store::Store>::space_findings(a) } }
    { fn f<'s, Own: store::Store>(a: &'s Own, b: &model::GroupId, c: model::IndexRange, d: &'s (dyn Fn(model::LogIndex, model::EntryKind, &[u8]) -> bool + Sync)) -> Option<store::Entries<'s>> { <Own as store::Store>::sifted(a, b, c, d) } }
    { fn f<Own: store::Store>(a: &mut Own) -> Option<store::Reach> { <Own as store::Store>::reach_back(a) } }
    { fn f<Own: store::Store>(a: &Own) -> store::redb::Unread { <Own as store::Store>::unread(a) } }
    { fn f<Own: store::Store>(a: &Own) -> Result<Option<store::redb::PrintedLayout>, store::StoreError> { <Own as store::Store>::printed_layout(a) } }
    { fn f<Own: store::Store>(a: &Own) -> Option<model::Remedy> { <Own as store::Store>::remedy_of_errors(a) } }
    let _: fn(store::StoreError) -> store::StoreError = store::StoreError::without_candidates;
    let _: fn(store::StoreError) -> store::StoreError = store::StoreError::plain;
    { fn f<E: From<store::StoreError>>(a: store::Entries<'_>, b: impl Fn(&mut model::Entry) + Send, c: impl FnMut(&[model::Entry]) -> Result<(), E>) -> Result<(), E> { store::ahead::in_batches::<E>(a, b, c) } }
    let _: fn(&dyn vfs::Fs, &Path, Option<Box<dyn vfs::Held>>) -> Result<store::boltdb::BoltDbSalvage, store::StoreError> = store::boltdb::BoltDbSalvage::open;
    let _: fn(store::target::Target, Option<u64>) -> Result<store::boltdb::BoltDbSink, store::StoreError> = store::boltdb::BoltDbSink::create;
    let _: fn(&dyn vfs::Fs, &Path, Option<Box<dyn vfs::Held>>) -> Result<store::boltdb::BoltDbStore, store::StoreError> = store::boltdb::BoltDbStore::open;
    let _: fn(&store::boltdb::BoltDbStore) -> Vec<String> = store::boltdb::BoltDbStore::evidence;
    let _: fn(&store::codec::DecodedLog) -> store::codec::DecodedHead = store::codec::DecodedLog::head;
    let _: [model::EntryKind; 7] = store::codec::HASHICORP_KINDS;
    let _: u64 = store::codec::INDEX_USUAL_MIN;
    let _: &'static [store::codec::ValueCodec] = store::codec::ValueCodec::IN_REDB;
    let _: [store::codec::ValueCodec; 18] = store::codec::ValueCodec::ALL;
    let _: fn(store::codec::ValueCodec) -> bool = store::codec::ValueCodec::may_match_by_chance;
    let _: fn(store::codec::ValueCodec) -> bool = store::codec::ValueCodec::is_of_openraft;
    let _: fn(store::codec::ValueCodec) -> bool = store::codec::ValueCodec::is_of_raft_rs;
    let _: fn(store::codec::ValueCodec) -> model::Dialect = store::codec::ValueCodec::membership_dialect;
    let _: fn(store::codec::ValueCodec) -> bool = store::codec::ValueCodec::has_records;
    let _: fn(store::codec::ValueCodec, &model::SharedBytes, std::ops::Range<usize>, model::LogIndex) -> Result<store::codec::DecodedLog, model::FaultKind> = store::codec::ValueCodec::decode_in;
    let _: fn(store::codec::ValueCodec, &model::SharedBytes, std::ops::Range<usize>, model::LogIndex) -> Result<store::codec::DecodedHead, model::FaultKind> = store::codec::ValueCodec::head_in;
    let _: fn(store::codec::ValueCodec, &[u8], model::LogIndex) -> Option<model::Term> = store::codec::ValueCodec::term_if_index_matches;
    let _: fn(store::codec::ValueCodec, &[u8], model::LogIndex) -> Option<(model::Term, model::EntryKind)> = store::codec::ValueCodec::term_and_kind_if_index_matches;
    let _: fn(store::codec::ValueCodec, &model::Entry, &mut Vec<u8>) -> Result<(), model::FaultKind> = store::codec::ValueCodec::encode;
    let _: fn(store::codec::ValueCodec, model::LogId, &str) -> Option<(model::SharedBytes, model::SharedBytes)> = store::codec::ValueCodec::encoded_command;
    let _: fn(store::codec::ValueCodec, &[u8]) -> Option<Option<model::LogId>> = store::codec::ValueCodec::log_id;
    let _: fn(store::codec::ValueCodec, &[u8]) -> Option<Option<model::HardState>> = store::codec::ValueCodec::hard_state;
    let _: fn(store::codec::ValueCodec, &[u8]) -> Option<(model::LogId, Vec<u8>)> = store::codec::ValueCodec::snapshot;
    let _: fn(store::codec::ValueCodec, &[u8]) -> Option<u64> = store::codec::ValueCodec::number;
    let _: fn(store::codec::ValueCodec) -> bool = store::codec::ValueCodec::is_weak;
    let _: fn(store::codec::ValueCodec, &[u8], model::LogIndex) -> Option<model::Term> = store::codec::ValueCodec::proven_term;
    let _: fn(store::codec::ValueCodec, &[u8], model::LogIndex) -> Option<(model::Term, model::EntryKind)> = store::codec::ValueCodec::proven_term_and_kind;
    let _: fn(store::codec::ValueCodec) -> model::Dialect = store::codec::ValueCodec::memberships;
    let _: fn(store::codec::ValueCodec, &[u8], model::LogIndex) -> Option<model::Term> = store::codec::ValueCodec::proves;
    let _: fn(store::codec::ValueCodec, &[u8], model::LogIndex) -> Option<(model::Term, model::EntryKind)> = store::codec::ValueCodec::proves_kind;
    let _: fn(store::codec::ValueCodec, model::LogId, &str) -> Option<(model::SharedBytes, model::SharedBytes)> = store::codec::ValueCodec::command;
    let _: u64 = store::codec::WAL_OVERHEAD_BYTES;
    let _: fn(&mut model::Entry, model::TimeForm) = store::codec::convert_append_time;
    let _: usize = store::codec::d_engine::HEAD_BYTES;
    let _: fn(&[u8], u64) -> Option<store::codec::d_engine::Head> = store::codec::d_engine::Head::read;
    let _: fn(&[u8], u64) -> bool = store::codec::d_engine::Head::may_begin_with;
    implements!(store::codec::d_engine::Head: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    let _: u64 = store::codec::d_engine::LENGTH_BYTES;
    let _: u64 = store::codec::d_engine::PAYLOAD_BYTES_MAX;
    let _: fn(&store::codec::d_engine::SavedState, u64) -> u64 = store::codec::d_engine::SavedState::vote_in;
    let _: fn(&[u8]) -> Option<store::codec::d_engine::SavedState> = store::codec::d_engine::SavedState::read;
    implements!(store::codec::d_engine::SavedState: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);
    let _: fn(&model::SharedBytes, model::LogIndex) -> Result<store::codec::DecodedLog, model::FaultKind> = store::codec::decode;
    let _: fn(&model::SharedBytes, std::ops::Range<usize>, model::LogIndex) -> Result<store::codec::DecodedLog, model::FaultKind> = store::codec::decode_in;
    let _: fn(&model::SharedBytes, std::ops::Range<usize>) -> Result<model::Entry, model::FaultKind> = store::codec::decode_wal;
    let _: fn(&model::Entry, &mut Vec<u8>) -> Result<(), model::FaultKind> = store::codec::encode;
    let _: fn(&model::Entry, &mut Vec<u8>) -> Result<(), model::FaultKind> = store::codec::encode_wal;
    let _: fn(&store::codec::DecodedHead, model::LogIndex, &model::Place, &model::GroupId) -> Vec<model::Fault> = store::codec::entry_faults;
    let _: fn(&model::StableMap) -> model::HardState = store::codec::hard_state;
    let _: fn(&[u8], &[u8], model::ByteOrder, model::Place) -> Option<model::Fault> = store::codec::integer_fault;
    let _: fn(&model::Entry) -> Result<u8, model::FaultKind> = store::codec::kind_code;
    let _: fn(u8) -> model::EntryKind = store::codec::kind_of;
    let _: fn(&[u8]) -> Option<Vec<String>> = store::codec::peer_list;
    let _: fn(u64, u64, Option<u64>) -> model::HardState = store::codec::raft_hard_state;
    let _: fn(u64) -> model::EntryKind = store::codec::raft_kind_of;
    let _: fn(&[u8]) -> Result<model::HardState, model::FaultKind> = store::codec::raft_meta;
    let _: fn(&mut bytes::Cursor<'_>) -> Option<u64> = store::codec::read_bincode2_number;
    let _: fn(&[u8]) -> Result<(u64, usize), model::FaultKind> = store::codec::read_wal_extensions_len;
    let _: fn(&[u8]) -> Result<store::codec::WalBegin, model::FaultKind> = store::codec::read_wal_leading_fields;
    let _: fn(u64, &[u8]) -> u64 = store::codec::sofa::crc64_resumed;
    { fn f<'b>(a: &'b [u8], b: &[u8], c: &'static str) -> Result<&'b [u8], model::FaultKind> { store::codec::sofa::named_message(a, b, c) } }
    let _: fn(&model::StableMap, &model::HardState, model::ByteOrder) -> Vec<(Vec<u8>, model::SharedBytes)> = store::codec::stable_to_store;
    let _: fn(&[u8], model::SharedBytes, model::ByteOrder) -> model::StableValue = store::codec::stable_value;
    let _: fn(model::AppendTime, model::TimeForm) -> model::AppendTime = store::codec::time_in_form;
    let _: fn(&[u8], model::LogIndex, model::LogIndex) -> Option<model::EntryHead> = store::codec::usual_head;
    let _: fn(&[u8]) -> Option<store::codec::WalHead> = store::codec::usual_wal_head;
    let _: fn(&[u8]) -> Result<store::codec::WalHead, model::FaultKind> = store::codec::wal_head;
    let _: fn(&[u8]) -> Result<model::AppendInstant, model::FaultKind> = store::codec::wal_time;
    let _: fn(&dyn vfs::Fs, &Path, &vfs::Writers) -> Result<store::d_engine::DEngineStore, store::StoreError> = store::d_engine::DEngineStore::open;
    let _: fn(&store::d_engine::DEngineStore) -> Vec<String> = store::d_engine::DEngineStore::evidence;
    let _: &str = store::detect::NAMES_LOST;
    let _: &str = store::detect::NO_SUCH_PATH;
    let _: &[store::detect::Packing] = store::detect::Packing::ALL;
    let _: usize = store::detect::Packing::HEAD_BYTES;
    let _: fn(&[u8]) -> Option<store::detect::Packing> = store::detect::Packing::of;
    let _: fn(store::detect::Packing) -> &'static str = store::detect::Packing::words;
    let _: fn(store::detect::Packing) -> &'static str = store::detect::Packing::unpacker;
    let _: fn(store::detect::Packing) -> bool = store::detect::Packing::is_encrypted;
    let _: &str = store::detect::RENAMED;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &store::OpenOptions) -> Vec<PathBuf> = store::detect::candidates;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &store::OpenOptions) -> Result<store::Detected, store::StoreError> = store::detect::detect;
    let _: fn(&model::LogState) -> Option<store::Product> = store::detect::product_of;
    let _: fn(&dyn store::LogSource, &model::GroupId) -> Option<store::Product> = store::detect::product_of_commands;
    let _: fn(&dyn store::LogSource, &model::GroupId) -> Option<store::Product> = store::detect::product_of_requests;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &store::OpenOptions) -> Result<store::Found, store::OpenError> = store::detect::recognise;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &store::StoreError) -> Option<model::Remedy> = store::detect::remedy_for;
    let _: &[u8] = store::dgraph::CHECKPOINT_KEY;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &vfs::Writers) -> Result<store::dgraph::DgraphStore, store::StoreError> = store::dgraph::DgraphStore::open;
    let _: fn(&store::dgraph::DgraphStore) -> Vec<String> = store::dgraph::DgraphStore::evidence;
    let _: &[u8] = store::dgraph::GROUP_ID_KEY;
    let _: &[u8] = store::dgraph::NODE_ID_KEY;
    let _: &[u8] = store::dgraph::SNAPSHOT_KEY;
    let _: fn(&model::LogState) -> Option<store::Product> = store::dgraph::product_of;
    { fn f<'b>(a: &'b [u8]) -> Option<store::dqlite::Transaction<'b>> { <store::dqlite::Transaction<'b>>::read(a) } }
    let _: fn(&[u8]) -> Option<Vec<model::Server>> = store::dqlite::members;
    let _: fn(&store::embedded::GroupLayout, store::embedded::Record) -> Option<&store::embedded::KeyNote> = store::embedded::GroupLayout::key_note;
    let _: fn(&str, store::embedded::Record) -> Option<store::embedded::KeyNote> = store::embedded::GroupLayout::key_of_project;
    let _: fn(&store::embedded::GroupLayout, &model::LogState, &str) -> Vec<u8> = store::embedded::GroupLayout::find_key;
    let _: fn(&store::embedded::GroupLayout) -> Option<bool> = store::embedded::GroupLayout::is_opaque;
    let _: fn(&[u8], store::embedded::Record, store::embedded::KeyNote) -> model::SharedBytes = store::embedded::GroupLayout::note_with_key;
    let _: fn(&[u8], bool) -> model::SharedBytes = store::embedded::GroupLayout::note_with_opaque;
    let _: fn(&model::LogState) -> Option<store::embedded::GroupLayout> = store::embedded::GroupLayout::of;
    let _: fn(store::codec::ValueCodec) -> store::embedded::GroupLayout = store::embedded::GroupLayout::in_codec;
    let _: fn(&store::embedded::GroupLayout) -> store::codec::ValueCodec = store::embedded::GroupLayout::codec;
    let _: fn(&model::LogState) -> Option<&str> = store::embedded::GroupLayout::own_codec;
    let _: fn(&str) -> String = store::embedded::GroupLayout::own_schema;
    let _: fn(store::codec::ValueCodec, &store::embedded::RedbTables) -> Result<(String, model::SharedBytes), String> = store::embedded::GroupLayout::describe;
    let _: fn(&store::embedded::GroupLayout, &str, &str) -> bool = store::embedded::GroupLayout::has_names;
    let _: fn(&store::embedded::GroupLayout, &model::LogState) -> bool = store::embedded::GroupLayout::may_lack_records;
    let _: fn(&store::embedded::GroupLayout, &model::LogState, store::embedded::Record) -> Vec<u8> = store::embedded::GroupLayout::key;
    let _: fn(store::embedded::Record, bool) -> &'static str = store::embedded::GroupLayout::documented_name;
    let _: fn(&store::embedded::GroupLayout, &str) -> Vec<u8> = store::embedded::GroupLayout::key_named;
    let _: fn(&store::embedded::GroupLayout, store::embedded::Record, &[u8], model::LogId) -> bool = store::embedded::GroupLayout::reads_as;
    let _: fn(&store::embedded::GroupLayout, &mut model::LogState) = store::embedded::GroupLayout::settle;
    let _: fn(store::embedded::Record, bool) -> model::StableValue = store::embedded::GroupLayout::empty_record;
    let _: fn(&store::embedded::GroupLayout, &model::LogState, store::embedded::Record) -> Option<bool> = store::embedded::GroupLayout::wraps;
    let _: fn(&store::embedded::GroupLayout, &model::LogState, store::embedded::Record, &[u8]) -> model::StableValue = store::embedded::GroupLayout::fold;
    let _: fn(&store::embedded::GroupLayout, &model::LogState, store::embedded::Record, &dyn Fn(model::LogIndex) -> Option<model::Entry>) -> Result<Option<Vec<u8>>, String> = store::embedded::GroupLayout::record;
    let _: fn(&store::embedded::GroupLayout, model::LogId, Vec<u8>) -> model::Entry = store::embedded::GroupLayout::entry;
    let _: fn(&store::embedded::GroupLayout, &model::Entry) -> Option<Vec<u8>> = store::embedded::GroupLayout::joined;
    let _: fn(&[u8], bool) -> store::embedded::KeyNote = store::embedded::KeyNote::new;
    implements!(store::embedded::KeyNote: Clone + Debug + Default + Eq + PartialEq + Send + Serialize + Sync + serde::de::DeserializeOwned);
    { fn f() -> impl Iterator<Item = store::embedded::KeyRole> { store::embedded::KeyRole::all() } }
    let _: fn(store::embedded::KeyRole) -> &'static str = store::embedded::KeyRole::as_str;
    implements!(store::embedded::KeyRole: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(store::embedded::KeyRole, &str) -> store::embedded::NamedKey = store::embedded::NamedKey::new;
    implements!(store::embedded::NamedKey: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&str) -> Option<store::embedded::Record> = store::embedded::Record::named;
    let _: &[u8] = store::embedded::RestartVote::KEY;
    let _: fn(&model::LogState) -> Option<store::embedded::RestartVote> = store::embedded::RestartVote::of;
    let _: fn(&store::embedded::RestartVote, Option<&[u8]>) -> bool = store::embedded::RestartVote::belongs_to;
    let _: fn(&[u8]) -> Option<u64> = store::embedded::RestartVote::run_in;
    let _: fn(&[u8], Option<u64>) -> model::SharedBytes = store::embedded::RestartVote::note_with_run;
    let _: fn(&store::embedded::RestartVote) -> model::StableValue = store::embedded::RestartVote::value;
    let _: fn(&store::embedded::RestartVote, &model::LogState) -> bool = store::embedded::RestartVote::is_needed;
    implements!(store::embedded::RestartVote: Clone + Debug + Eq + PartialEq + Send + Sync);
    { fn f<'s>(a: &store::embedded::WayBack<'s>) -> bool { <store::embedded::WayBack<'s>>::is_in_bytes(a) } }
    { fn f<'s>(a: &'s dyn store::Store, b: &dyn store::Store) -> Result<Option<store::embedded::WayBack<'s>>, store::StoreError> { <store::embedded::WayBack<'s>>::beside(a, b) } }
    let _: fn(&dyn store::Store) -> Result<Vec<(&'static str, String)>, store::StoreError> = store::embedded::assumed_keys;
    let _: fn(&mut model::LogState, &dyn store::LogSource, &model::GroupId) = store::embedded::fold_records;
    let _: fn(store::codec::Encoding, model::LogId) -> Vec<(store::codec::ValueCodec, Vec<u8>)> = store::embedded::sample_rows;
    let _: fn(store::codec::ValueCodec, &model::Candidate) -> Option<Vec<u8>> = store::embedded::sample_vote;
    { fn f<'s>(a: &'s dyn store::Store, b: &[store::embedded::NamedKey]) -> Result<store::redb::other_tables::LogView<'s>, store::StoreError> { store::embedded::with_keys(a, b) } }
    let _: &[u8] = store::etcd_wal::CLUSTER_ID_KEY;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<Box<dyn vfs::Held>>, &mut store::OpeningWatch<'_>) -> Result<store::etcd_wal::EtcdWalSalvage, store::StoreError> = store::etcd_wal::EtcdWalSalvage::open;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, bool, Option<Box<dyn vfs::Held>>, &mut store::OpeningWatch<'_>) -> Result<store::etcd_wal::EtcdWalStore, store::StoreError> = store::etcd_wal::EtcdWalStore::open;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, bool, &mut store::OpeningWatch<'_>) -> Result<store::etcd_wal::EtcdWalStore, store::StoreError> = store::etcd_wal::EtcdWalStore::open_live;
    let _: fn(&store::etcd_wal::EtcdWalStore) -> Vec<String> = store::etcd_wal::EtcdWalStore::evidence;
    let _: fn(&dyn vfs::Fs, &Path) -> Option<PathBuf> = store::etcd_wal::KeyValueFile::beside;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Option<store::etcd_wal::KeyValueFile>, store::StoreError> = store::etcd_wal::KeyValueFile::open;
    let _: fn(&store::etcd_wal::KeyValueFile, &mut dyn FnMut(store::etcd_wal::StoredRevision<'_>), &mut (dyn FnMut(u64) -> std::ops::ControlFlow<()> + '_)) -> Result<store::etcd_wal::Measured, store::StoreError> = store::etcd_wal::KeyValueFile::measure;
    implements!(store::etcd_wal::KeyValueFile: Send + Sync);
    implements!(store::etcd_wal::Measured: Send + Sync);
    let _: fn(&[u8]) -> Result<store::etcd_wal::Metadata, bytes::InvalidMessage> = store::etcd_wal::Metadata::read;
    let _: &[u8] = store::etcd_wal::NODE_ID_KEY;
    let _: &str = store::etcd_wal::RESTORE_FILE;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Option<store::etcd_wal::SavedStore>, store::StoreError> = store::etcd_wal::SavedStore::open;
    let _: fn(&store::etcd_wal::SavedStore) -> u64 = store::etcd_wal::SavedStore::applied;
    let _: fn(&store::etcd_wal::SavedStore) -> Result<u64, store::StoreError> = store::etcd_wal::SavedStore::revision;
    let _: fn(&store::etcd_wal::SavedStore) -> &[model::Server] = store::etcd_wal::SavedStore::members;
    let _: fn(&store::etcd_wal::SavedStore) -> u64 = store::etcd_wal::SavedStore::store_bytes;
    { fn f(a: &store::etcd_wal::SavedStore, b: impl Iterator<Item = Result<model::Entry, store::StoreError>>) -> Result<bool, store::StoreError> { store::etcd_wal::SavedStore::contradicts(a, b) } }
    let _: fn(&store::etcd_wal::SavedStore, model::LogId) -> Result<(model::SnapshotNote, Vec<u8>), store::StoreError> = store::etcd_wal::SavedStore::snapshot;
    implements!(store::etcd_wal::SavedStore: Send + Sync);
    { fn f<'r>(x: store::etcd_wal::StoredRevision<'r>) -> impl Send + Sync { x } }
    let _: fn(&dyn vfs::Fs, &Path, &mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> Result<Vec<model::Fault>, store::StoreError> = store::etcd_wal::check_etcdctl_backup;
    let _: fn(store::releases::Release) -> &'static str = store::etcd_wal::etcd_restore;
    let _: fn(&[u8]) -> bool = store::etcd_wal::is_segment;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Option<store::etcd_wal::EtcdctlBackup>, store::StoreError> = store::etcd_wal::read_etcdctl_backup;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Vec<(_, PathBuf)>, store::StoreError> = store::etcd_wal::segment_paths;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Option<store::salvage::DatabaseAheadOfLog>, store::StoreError> = store::etcd_wal::store_without_log;
    let _: fn(&model::Entry) -> Option<(store::etcd_wal::write::MemberChange, u64)> = store::etcd_wal::write::MemberChange::of;
    let _: fn(store::etcd_wal::write::MemberChange, u64, model::LogIndex, model::Term) -> model::Entry = store::etcd_wal::write::MemberChange::entry;
    implements!(store::etcd_wal::write::MemberChange: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&[u8]) -> Result<store::etcd_wal::write::State, bytes::InvalidMessage> = store::etcd_wal::write::State::read;
    implements!(store::etcd_wal::write::State: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync);
    { fn f<'f>(a: &'f dyn vfs::Fs, b: &Path, c: store::etcd_wal::Metadata, d: store::etcd_wal::write::State, e: Option<&model::SnapshotNote>) -> Result<store::etcd_wal::write::WalWriter<'f>, store::StoreError> { <store::etcd_wal::write::WalWriter<'f>>::create(a, b, c, d, e) } }
    { fn f<'f>(a: &mut store::etcd_wal::write::WalWriter<'f>, b: &model::Entry) -> Result<(), store::StoreError> { <store::etcd_wal::write::WalWriter<'f>>::append(a, b) } }
    { fn f<'f>(a: store::etcd_wal::write::WalWriter<'f>) -> Result<(), store::StoreError> { <store::etcd_wal::write::WalWriter<'f>>::finish(a) } }
    { fn f<'f>(x: store::etcd_wal::write::WalWriter<'f>) -> impl Send + Sync { x } }
    implements!(store::fastlog::FastLogDriver: Send + Sync);
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<Box<dyn vfs::Held>>, &mut store::OpeningWatch<'_>) -> Result<store::fastlog::FastLogSalvage, store::StoreError> = store::fastlog::FastLogSalvage::open;
    let _: fn(store::target::Target, Option<model::Durability>) -> Result<store::fastlog::FastLogSink, store::StoreError> = store::fastlog::FastLogSink::create;
    let _: fn(&Arc<dyn vfs::Fs>, &Path) -> Result<store::fastlog::FastLogStore, store::StoreError> = store::fastlog::FastLogStore::open;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, bool, &mut store::OpeningWatch<'_>) -> Result<store::fastlog::FastLogStore, store::StoreError> = store::fastlog::FastLogStore::open_watched;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, bool, &mut store::OpeningWatch<'_>) -> Result<store::fastlog::FastLogStore, store::StoreError> = store::fastlog::FastLogStore::open_with_archive;
    let _: fn(&store::fastlog::FastLogStore) -> Vec<String> = store::fastlog::FastLogStore::evidence;
    let _: fn(&store::fastlog::FastLogStore) -> bool = store::fastlog::FastLogStore::is_of_adapter;
    let _: fn(&Path, &[PathBuf]) -> bool = store::fastlog::is_archive;
    let _: fn(&[u8]) -> bool = store::fastlog::is_part;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Option<Vec<String>>, store::StoreError> = store::fastlog::recognise;
    let _: u32 = store::follow::POLLS_BEFORE_DAMAGE;
    let _: fn(store::Format, &Path) -> store::StoreError = store::follow::not_followable;
    let _: fn(&model::GroupId, model::LogIndex, model::LogIndex) -> model::Fault = store::follow::skipped;
    let _: fn(&[(u64, u64)]) -> store::memory::MemoryStore = store::memory::MemoryStore::of;
    { fn f<'own>(a: &'own mut store::memory::MemoryStore, b: &model::GroupId) -> &'own mut (model::LogState, Vec<store::memory::EntryOrFault>) { store::memory::MemoryStore::group(a, b) } }
    let _: fn(&mut store::memory::MemoryStore) -> &mut model::LogState = store::memory::MemoryStore::unnamed_state;
    let _: fn(&mut store::memory::MemoryStore, usize) -> &mut model::Entry = store::memory::MemoryStore::unnamed_entry;
    let _: fn(u64, u64) -> model::Entry = store::memory::entry;
    let _: fn(model::Entry) -> store::Located = store::memory::located;
    let _: fn(u64) -> model::Place = store::memory::place;
    implements!(store::open::Cause: Debug + Send + Sync);
    { fn f<'any>(a: store::open::Opener<'any>, b: &Path, c: &mut store::OpeningWatch<'_>) -> Result<store::OpenStore, store::OpenError> { <store::open::Opener<'_>>::open(a, b, c) } }
    { fn f<'any>(a: store::open::Opener<'any>, b: &Path, c: store::Found, d: &mut store::OpeningWatch<'_>) -> Result<store::OpenStore, store::OpenError> { <store::open::Opener<'_>>::open_found(a, b, c, d) } }
    { fn f<'any>(a: store::open::Opener<'any>, b: store::Level, c: &Path, d: store::Found, e: &mut store::OpeningWatch<'_>) -> Result<store::OpenStore, store::OpenError> { <store::open::Opener<'_>>::open_for(a, b, c, d, e) } }
    { fn f<'o>(x: store::open::Opener<'o>) -> impl Clone + Copy { x } }
    let _: fn(store::Format) -> bool = store::open::can_salvage;
    let _: fn(store::Format, store::target::Target, &store::SinkOptions) -> Result<Box<dyn store::LogSink>, store::StoreError> = store::open::create_sink;
    let _: fn((Box<dyn vfs::VfsFile>, vfs::Metadata, store::open::live::Habits), (Box<dyn vfs::VfsFile>, Option<u64>), Duration, &mut store::open::live::Progress<'_>) -> std::io::Result<store::open::live::FileCopy> = store::open::live::FileCopy::new;
    let _: fn(Box<dyn vfs::VfsFile>, vfs::Metadata) -> store::open::live::FileCopy = store::open::live::FileCopy::of_finished;
    let _: fn(&store::open::live::FileCopy, &vfs::Metadata) -> bool = store::open::live::FileCopy::is_of;
    let _: fn(&store::open::live::FileCopy) -> bool = store::open::live::FileCopy::is_log;
    let _: fn(&store::open::live::FileCopy) -> bool = store::open::live::FileCopy::is_known;
    let _: fn(&mut store::open::live::FileCopy) = store::open::live::FileCopy::forget;
    let _: fn(&mut store::open::live::FileCopy) -> std::io::Result<bool> = store::open::live::FileCopy::follow;
    let _: fn(&mut store::open::live::FileCopy) -> std::io::Result<bool> = store::open::live::FileCopy::has_same_head;
    let _: fn(&mut store::open::live::FileCopy, &mut store::open::live::Progress<'_>) -> std::io::Result<bool> = store::open::live::FileCopy::prove;
    let _: fn(&store::open::live::FileCopy) -> std::io::Result<()> = store::open::live::FileCopy::finish;
    let _: fn(&store::open::live::FileCopy, u64) -> std::io::Result<()> = store::open::live::FileCopy::erase_from;
    let _: fn(&dyn vfs::Fs, &Path) -> std::io::Result<store::open::live::Habits> = store::open::live::Habits::of;
    let _: fn(&store::open::live::Habits) -> bool = store::open::live::Habits::are_known;
    let _: fn(&dyn vfs::VfsFile, Option<u64>) -> std::io::Result<()> = store::open::live::check_room;
    let _: fn(&dyn vfs::VfsFile, u64, (&dyn vfs::VfsFile, u64), &mut store::open::live::Progress<'_>) -> std::io::Result<()> = store::open::live::copy_stored;
    let _: fn(&vfs::Metadata, Duration) -> bool = store::open::live::is_at_rest;
    let _: fn(&dyn vfs::Fs, &dyn vfs::Clock, &Path, Duration) -> Result<Option<Box<dyn vfs::Held>>, store::StoreError> = store::open::lock_shared;
    let _: fn(&model::LogState, &store::Profile) -> model::Memberships = store::open::memberships;
    let _: fn(&model::LogState) -> bool = store::open::names_first_members;
    let _: fn(store::Format, &store::SinkOptions, &model::LogState) -> model::SharedBytes = store::open::note_in_target;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions) -> Result<store::Opened, store::StoreError> = store::open::open;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>) -> Result<store::Damaged, store::StoreError> = store::open::open_damaged;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>, &model::remedy::Remedies) -> Result<store::Damaged, store::StoreError> = store::open::open_damaged_noting;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>) -> Result<store::Opened, store::StoreError> = store::open::open_watched;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &store::OpenOptions, &mut store::OpeningWatch<'_>) -> Result<store::Opened, store::StoreError> = store::open::open_with_archive;
    let _: fn(store::Format, &store::SinkOptions) -> Option<&'static store::Profile> = store::open::profile;
    let _: fn(&model::LogState, &store::Profile) -> rules::PurgeMark = store::open::purge_mark;
    let _: fn(store::Format) -> bool = store::open::reads;
    let _: fn(store::Format) -> &'static str = store::open::recognised_by;
    let _: fn(store::Format, &store::SinkOptions, &Path, (&model::GroupId, &model::LogState)) -> Result<(), store::StoreError> = store::open::refuse_group;
    let _: fn(store::Format, &Path, &model::GroupId) -> Vec<PathBuf> = store::open::snapshot_folders;
    let _: fn(store::Format, &store::SinkOptions) -> Vec<String> = store::open::target_notes;
    let _: fn(store::Format, &store::SinkOptions, &Path) -> Result<&'static store::Profile, store::StoreError> = store::open::target_profile;
    let _: fn(store::Format, &store::SinkOptions) -> store::Room = store::open::target_room;
    let _: fn(&model::LogState) -> bool = store::open::terms_may_fall;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn vfs::Clock, store::Opened) -> Result<store::Opened, store::StoreError> = store::open::with_newest_commit;
    let _: fn(&Path) -> model::Place = store::place_of;
    let _: fn(&model::Remedy) -> Option<model::Remedy> = store::procedure_of;
    let _: fn(&std::ffi::OsStr) -> String = store::quoted;
    let _: fn(&Path) -> String = store::quoted_path;
    let _: &str = store::raft_engine::LOCK_FILE;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<&Path>, Option<Box<dyn vfs::Held>>, &mut store::OpeningWatch<'_>) -> Result<store::raft_engine::RaftEngineSalvage, store::StoreError> = store::raft_engine::RaftEngineSalvage::open;
    let _: fn(store::target::Target) -> Result<store::raft_engine::RaftEngineSink, store::StoreError> = store::raft_engine::RaftEngineSink::create;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<&Path>, Option<Box<dyn vfs::Held>>, &mut store::OpeningWatch<'_>) -> Result<store::raft_engine::RaftEngineStore, store::StoreError> = store::raft_engine::RaftEngineStore::open_beside;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<Box<dyn vfs::Held>>, &mut store::OpeningWatch<'_>) -> Result<store::raft_engine::RaftEngineStore, store::StoreError> = store::raft_engine::RaftEngineStore::open;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<&Path>, Option<Box<dyn vfs::Held>>, &mut store::OpeningWatch<'_>) -> Result<store::raft_engine::RaftEngineStore, store::StoreError> = store::raft_engine::RaftEngineStore::open_with_tikv_db;
    let _: fn(&store::raft_engine::RaftEngineStore) -> Vec<String> = store::raft_engine::RaftEngineStore::evidence;
    let _: fn(&model::Server) -> bool = store::raft_engine::is_peer;
    let _: fn(&model::GroupId) -> Option<String> = store::raft_engine::refused_group;
    let _: &[&str] = store::raft_fastlog::PRECAUTIONS;
    let _: &[&str] = store::raft_fastlog::RISKS;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, &vfs::Writers, &mut store::OpeningWatch<'_>) -> Result<store::raft_fastlog::RaftFastlogSalvage, store::StoreError> = store::raft_fastlog::RaftFastlogSalvage::open;
    let _: fn(store::target::Target) -> Result<store::raft_fastlog::RaftFastlogSink, store::StoreError> = store::raft_fastlog::RaftFastlogSink::create;
    let _: fn(&dyn vfs::Fs, &Path, store::Reading, &vfs::Writers) -> Result<store::raft_fastlog::RaftFastlogStore, store::StoreError> = store::raft_fastlog::RaftFastlogStore::open;
    let _: fn(&dyn vfs::Fs, &Path, store::Reading, &vfs::Writers, &mut store::OpeningWatch<'_>) -> Result<store::raft_fastlog::RaftFastlogStore, store::StoreError> = store::raft_fastlog::RaftFastlogStore::open_watched;
    let _: fn(&store::raft_fastlog::RaftFastlogStore) -> Vec<String> = store::raft_fastlog::RaftFastlogStore::evidence;
    let _: &str = store::raft_wal::META_FILE;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<model::LogIndex>, Option<Box<dyn vfs::Held>>) -> Result<store::raft_wal::RaftWalSalvage, store::StoreError> = store::raft_wal::RaftWalSalvage::open_behind;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<Box<dyn vfs::Held>>) -> Result<store::raft_wal::RaftWalSalvage, store::StoreError> = store::raft_wal::RaftWalSalvage::open;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<model::LogIndex>, Option<Box<dyn vfs::Held>>) -> Result<store::raft_wal::RaftWalSalvage, store::StoreError> = store::raft_wal::RaftWalSalvage::open_after_snapshot;
    let _: fn(store::target::Target, Option<u64>) -> Result<store::raft_wal::RaftWalSink, store::StoreError> = store::raft_wal::RaftWalSink::create;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, Option<Box<dyn vfs::Held>>) -> Result<store::raft_wal::RaftWalStore, store::StoreError> = store::raft_wal::RaftWalStore::open;
    let _: fn(&Arc<dyn vfs::Fs>, &Path) -> Result<store::raft_wal::RaftWalStore, store::StoreError> = store::raft_wal::RaftWalStore::open_live;
    let _: fn(&store::raft_wal::RaftWalStore) -> Vec<String> = store::raft_wal::RaftWalStore::evidence;
    let _: fn(&dyn vfs::Fs, Vec<model::Fault>, &store::RedbSchema) -> Result<store::redb::Beside, store::StoreError> = store::redb::Beside::new;
    let _: fn(&str) -> store::redb::Names = store::redb::Names::of_pattern;
    let _: fn(&store::redb::Names) -> String = store::redb::Names::pattern;
    let _: fn(&store::redb::Names, &str) -> Option<model::GroupId> = store::redb::Names::group;
    let _: fn(&store::redb::Names, &model::GroupId) -> Option<String> = store::redb::Names::table;
    implements!(store::redb::PrintedLayout: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&dyn vfs::Fs, &Path, Vec<(store::StoreFile, Option<Box<dyn vfs::Held>>)>, &store::RedbSchema) -> Result<store::redb::RedbDirectory, store::StoreError> = store::redb::RedbDirectory::open;
    let _: fn(&mut store::redb::RedbDirectory, store::redb::Beside) = store::redb::RedbDirectory::set_beside;
    let _: fn(&store::redb::RedbDirectory) -> Vec<String> = store::redb::RedbDirectory::evidence;
    let _: fn(&dyn vfs::Fs, Vec<(store::StoreFile, Option<Box<dyn vfs::Held>>)>, &store::RedbSchema, store::redb::Beside) -> Result<store::redb::RedbDirectorySalvage, store::StoreError> = store::redb::RedbDirectorySalvage::open;
    let _: fn(store::target::Target, &'static store::redb::schemas::Schema, (store::redb::Names, Option<store::RedbFormat>)) -> Result<store::redb::RedbDirectorySink, store::StoreError> = store::redb::RedbDirectorySink::create;
    implements!(store::redb::RedbDriver: Send + Sync);
    let _: fn(&store::redb::RedbSalvage) -> _ = store::redb::RedbSalvage::like;
    let _: fn(&dyn vfs::Fs, &Path, &store::RedbSchema, Option<Box<dyn vfs::Held>>) -> Result<store::redb::RedbSalvage, store::StoreError> = store::redb::RedbSalvage::open;
    let _: fn(&mut store::redb::RedbSalvage, store::redb::Beside) = store::redb::RedbSalvage::set_beside;
    let _: fn(&store::redb::RedbSalvage) -> _ = store::redb::RedbSalvage::file_layout;
    let _: fn(&store::redb::RedbSalvage) -> bool = store::redb::RedbSalvage::holds_something;
    let _: fn(store::target::Target, &'static store::redb::schemas::Schema, store::RedbFormat) -> Result<store::redb::RedbSink, store::StoreError> = store::redb::RedbSink::create;
    let _: fn(&store::redb::RedbStore) -> bool = store::redb::RedbStore::holds_others;
    let _: fn(&store::redb::RedbStore) -> _ = store::redb::RedbStore::like;
    let _: fn(&dyn vfs::Fs, &Path, &store::RedbSchema, Option<Box<dyn vfs::Held>>) -> Result<store::redb::RedbStore, store::StoreError> = store::redb::RedbStore::open;
    let _: fn(&dyn vfs::Fs, &Path, &store::RedbSchema, (&model::GroupId, &store::redb::Names), Option<&_>) -> Result<store::redb::RedbStore, store::StoreError> = store::redb::RedbStore::open_as_group;
    let _: fn(&store::redb::RedbStore) -> &[String] = store::redb::RedbStore::evidence;
    let _: fn(&mut store::redb::RedbStore, store::redb::Beside) = store::redb::RedbStore::set_beside;
    let _: fn(&store::redb::RedbStore) -> bool = store::redb::RedbStore::holds_something;
    let _: fn(&store::redb::RedbStore) -> bool = store::redb::RedbStore::has_rows_outside_log;
    let _: fn(&store::redb::RedbStore) -> _ = store::redb::RedbStore::file_layout;
    { fn f(a: &store::redb::Unread) -> impl Iterator<Item = &String> { store::redb::Unread::doubts(a) } }
    let _: fn(&store::redb::Unread) -> String = store::redb::Unread::places_words;
    implements!(store::redb::Unread: Clone + Debug + Default + Eq + FromIterator<store::redb::Unread> + PartialEq + Send + Sync);
    let _: u32 = store::redb::described::LogLayout::VERSION;
    let _: fn(&store::redb::described::LogLayout) -> Result<(), String> = store::redb::described::LogLayout::check;
    let _: fn(&store::redb::described::LogLayout, &str) -> store::RedbSchema = store::redb::described::LogLayout::as_schema;
    let _: fn(&store::RedbSchema) -> Option<String> = store::redb::described::LogLayout::file_in;
    let _: fn(&store::RedbSchema) -> bool = store::redb::described::LogLayout::is_in;
    implements!(store::redb::described::LogLayout: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync + serde::de::DeserializeOwned);
    implements!(store::redb::described::Obstacle: Clone + Debug + Eq + PartialEq + Send + Sync);
    let _: fn(&model::LogState) -> Option<model::LogState> = store::redb::described::RecordedLayout::for_adapter;
    let _: fn(&model::LogState) -> Option<store::redb::described::RecordedLayout> = store::redb::described::RecordedLayout::of;
    let _: fn(&store::redb::described::RecordedLayout) -> store::redb::PrintedLayout = store::redb::described::RecordedLayout::printed;
    let _: fn(&store::redb::described::RecordedLayout) -> bool = store::redb::described::RecordedLayout::has_terms;
    implements!(store::redb::described::RecordedLayout: Clone + Debug + Eq + PartialEq + Send + Serialize + Sync + serde::de::DeserializeOwned);
    let _: &str = store::redb::described::SCHEMA_NAME;
    let _: fn(&model::LogState) -> Vec<store::redb::described::Obstacle> = store::redb::described::obstacles;
    let _: fn(&[u8], &[u8]) -> bool = store::redb::differ_in_style_only;
    let _: fn(&Path) -> Option<store::redb::Names> = store::redb::family_of;
    let _: fn(&store::redb::Names, &Path) -> Option<model::GroupId> = store::redb::group_of;
    let _: fn(&dyn vfs::Fs, &Path, &store::RedbSchema) -> Result<bool, store::StoreError> = store::redb::holds_log;
    let _: fn(&mut model::LogState, store::codec::ValueCodec, &[_]) = store::redb::interpret;
    let _: fn(&dyn vfs::Fs, &Path, &store::RedbSchema) -> Result<Option<bool>, store::StoreError> = store::redb::is_file_a_group;
    let _: fn(&dyn vfs::Fs, &dyn vfs::Clock, &Path, &store::RedbSchema) -> Result<store::redb::RedbStore, store::StoreError> = store::redb::open_file;
    let _: fn(&dyn store::Store, Option<&model::GroupId>) -> Result<Option<store::RedbOrigin>, store::StoreError> = store::redb::origin;
    let _: fn((&Arc<dyn vfs::Fs>, &dyn vfs::Clock), (&Path, Duration), (&dyn store::Store, &store::SinkOptions), &mut store::redb::other_tables::Progress<'_>) -> Result<store::redb::other_tables::Join, store::StoreError> = store::redb::other_tables::Join::open;
    let _: fn(&store::redb::other_tables::Join) -> store::RedbFormat = store::redb::other_tables::Join::format;
    let _: fn(&store::redb::other_tables::Join, &mut store::SinkOptions) = store::redb::other_tables::Join::adapt;
    let _: fn(&store::redb::other_tables::Join) -> bool = store::redb::other_tables::Join::is_of_redb_2_in_format_3;
    let _: fn(&store::redb::other_tables::Join) -> Vec<(String, u64)> = store::redb::other_tables::Join::tables;
    let _: fn(&store::redb::other_tables::Join) -> u64 = store::redb::other_tables::Join::key_count;
    let _: fn(&store::redb::other_tables::Join) -> u64 = store::redb::other_tables::Join::space_needed_bytes;
    let _: fn(&store::redb::other_tables::Join, &model::GroupId) -> Option<store::redb::other_tables::Applied> = store::redb::other_tables::Join::applied;
    let _: fn(&store::redb::other_tables::Join, &model::LogState) -> bool = store::redb::other_tables::Join::may_be_state_of;
    let _: fn(&store::redb::other_tables::Join, &model::LogState) -> bool = store::redb::other_tables::Join::cannot_know_applied;
    let _: fn(&store::redb::other_tables::Join, store::target::Target, &mut store::redb::other_tables::Progress<'_>) -> Result<Box<dyn store::LogSink>, store::StoreError> = store::redb::other_tables::Join::sink;
    let _: fn(&store::redb::other_tables::Join, &store::target::Sealed, &mut store::redb::other_tables::Progress<'_>) -> Result<Option<String>, store::StoreError> = store::redb::other_tables::Join::difference;
    let _: fn(&Arc<dyn vfs::Fs>, (&dyn store::Store, &store::SinkOptions), &mut store::redb::other_tables::Progress<'_>) -> Result<Option<store::redb::other_tables::Keep>, store::StoreError> = store::redb::other_tables::Keep::read;
    let _: fn(&store::redb::other_tables::Keep) -> Vec<(String, u64)> = store::redb::other_tables::Keep::tables;
    let _: fn(&store::redb::other_tables::Keep) -> &[(String, u64)] = store::redb::other_tables::Keep::left_out;
    let _: fn(&store::redb::other_tables::Keep) -> u64 = store::redb::other_tables::Keep::space_needed_bytes;
    { fn f<'s>(a: &store::redb::other_tables::Keep, b: &'s dyn store::Store) -> Result<store::redb::other_tables::LogView<'s>, store::StoreError> { store::redb::other_tables::Keep::log(a, b) } }
    let _: fn(&store::redb::other_tables::Keep, store::target::Target, &mut store::redb::other_tables::Progress<'_>) -> Result<Box<dyn store::LogSink>, store::StoreError> = store::redb::other_tables::Keep::sink;
    let _: fn(&store::redb::other_tables::Keep, &store::target::Sealed, &mut store::redb::other_tables::Progress<'_>) -> Result<Option<String>, store::StoreError> = store::redb::other_tables::Keep::difference;
    implements!(store::redb::other_tables::Keep: Send + Sync);
    { fn f<'s>(a: &'s dyn store::Store, b: impl FnMut(&model::GroupId, model::LogState) -> model::LogState) -> Result<store::redb::other_tables::LogView<'s>, store::StoreError> { <store::redb::other_tables::LogView<'s>>::new(a, b) } }
    let _: &[u8] = store::redb::other_tables::RESTART_KEY;
    let _: fn(&Arc<dyn vfs::Fs>, &dyn store::Store, &mut store::redb::other_tables::Progress<'_>) -> Result<store::redb::other_tables::Split, store::StoreError> = store::redb::other_tables::Split::read;
    let _: fn(&store::redb::other_tables::Split) -> Vec<(String, u64)> = store::redb::other_tables::Split::tables;
    let _: fn(&store::redb::other_tables::Split) -> Result<u64, store::StoreError> = store::redb::other_tables::Split::shared_rows;
    let _: fn(&store::redb::other_tables::Split) -> u64 = store::redb::other_tables::Split::space_needed_bytes;
    let _: fn(&store::redb::other_tables::Split, store::target::Target, &mut store::redb::other_tables::Progress<'_>) -> Result<store::target::Sealed, store::StoreError> = store::redb::other_tables::Split::write;
    let _: fn(&store::redb::other_tables::Split, &store::target::Sealed, &mut store::redb::other_tables::Progress<'_>) -> Result<Option<String>, store::StoreError> = store::redb::other_tables::Split::difference;
    let _: fn(&store::redb::other_tables::Split, &Path, &mut store::redb::other_tables::Progress<'_>) -> Result<Option<String>, store::StoreError> = store::redb::other_tables::Split::difference_at;
    let _: fn(model::LogState, &dyn store::Store) -> model::LogState = store::redb::other_tables::after_split;
    let _: fn(&model::LogState) -> Option<store::redb::other_tables::Applied> = store::redb::other_tables::applied;
    let _: fn(&model::LogState) -> Option<String> = store::redb::other_tables::file_of_other_tables;
    let _: fn(&dyn vfs::Fs, &Path, &str, usize) -> Vec<String> = store::redb::other_tables::first_keys;
    let _: fn(&dyn store::Store) -> Result<bool, store::StoreError> = store::redb::other_tables::has_other_tables;
    let _: fn(&model::LogState, &[u8]) -> bool = store::redb::other_tables::is_log_key;
    let _: fn(&dyn store::Store) -> Result<store::redb::other_tables::LogView<'_>, store::StoreError> = store::redb::other_tables::log_only;
    let _: fn(&model::LogState) -> Vec<&[u8]> = store::redb::other_tables::other_keys;
    let _: fn(&mut model::LogState, &str) = store::redb::other_tables::set_file_of_other_tables;
    let _: fn(&mut model::LogState, store::redb::other_tables::Whereabouts) = store::redb::other_tables::set_whereabouts;
    let _: fn(&dyn store::Store, store::target::Target, &mut store::redb::other_tables::Progress<'_>) -> Result<store::target::Sealed, store::StoreError> = store::redb::other_tables::split;
    let _: fn(&model::LogState) -> Option<store::redb::other_tables::Whereabouts> = store::redb::other_tables::whereabouts;
    let _: fn(model::LogState) -> model::LogState = store::redb::other_tables::without_other_keys;
    let _: usize = store::redb::placeholder::BYTES;
    let _: fn(&Path) -> Vec<u8> = store::redb::placeholder::bytes;
    let _: fn(store::target::Target, &Path) -> Result<(), store::StoreError> = store::redb::placeholder::create;
    let _: fn(&[u8]) -> Option<PathBuf> = store::redb::placeholder::moved_to;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Option<PathBuf>, store::StoreError> = store::redb::placeholder::read;
    { fn f(a: &model::LogState, b: impl FnOnce() -> Vec<(String, u64)>) -> Vec<String> { store::redb::places_of_vote(a, b) } }
    let _: fn(&dyn vfs::Fs, &Path) -> Vec<String> = store::redb::possible_logs;
    let _: fn(&[u8]) -> Option<String> = store::redb::recognise;
    let _: fn(&[u8], &[u8], store::codec::ValueCodec) -> Option<model::Fault> = store::redb::record_fault;
    let _: fn((&'static store::redb::schemas::Schema, Option<&store::redb::Names>), &Path, (&model::GroupId, &model::LogState)) -> Result<(), store::StoreError> = store::redb::refuse_group;
    let _: fn(&store::redb::schemas::Schema) -> _ = store::redb::schemas::Schema::layout_of_new;
    let _: fn(&store::redb::schemas::Schema) -> &'static str = store::redb::schemas::Schema::name;
    let _: fn(&store::redb::schemas::Schema) -> _ = store::redb::schemas::Schema::layout_for_new_log;
    let _: fn() -> &'static store::redb::schemas::Schema = store::redb::schemas::default;
    let _: fn(bool) -> &'static store::redb::schemas::Schema = store::redb::schemas::described;
    let _: fn(store::codec::ValueCodec) -> Option<&'static store::redb::schemas::Schema> = store::redb::schemas::identified_by_codec;
    let _: fn(&str) -> Option<&'static store::redb::schemas::Schema> = store::redb::schemas::named;
    let _: fn(store::codec::ValueCodec) -> &'static store::redb::schemas::Schema = store::redb::schemas::of_codec;
    let _: fn(&store::SinkOptions) -> &'static store::redb::schemas::Schema = store::redb::schemas::of_target;
    let _: fn(&'static store::redb::schemas::Schema) -> &'static store::Profile = store::redb::schemas::profile_of_files;
    let _: fn(&dyn vfs::Fs, &Path) -> Vec<String> = store::redb::tables_of_file;
    let _: fn(&model::LogState) -> bool = store::redb::was_read_without_terms;
    let _: fn(Option<bool>, &[PathBuf]) -> String = store::rejoin;
    let _: u32 = store::releases::EVERY_PATCH;
    let _: fn(store::releases::Releases, store::releases::Release) -> bool = store::releases::Releases::has;
    let _: fn(&store::releases::Server, store::Format) -> Option<&'static store::releases::LogStore> = store::releases::Server::store;
    let _: fn(&store::releases::Server, store::Format) -> Option<String> = store::releases::Server::missing_backend;
    let _: fn(&store::releases::Server, store::releases::Trouble) -> Option<&'static store::releases::Refusal> = store::releases::Server::refusal;
    let _: fn(&store::releases::Server, store::releases::Releases) -> String = store::releases::Server::in_words;
    let _: fn(&store::releases::Server, store::Format) -> Option<String> = store::releases::Server::lacks;
    let _: fn(&store::releases::Server, store::releases::Trouble) -> Option<&'static store::releases::Refusal> = store::releases::Server::refuses;
    let _: fn(model::TimeForm) -> String = store::releases::readers_of_times;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, (bool, Option<&Path>), Option<Box<dyn vfs::Held>>) -> Result<store::rocksdb::RocksDbStore, store::StoreError> = store::rocksdb::RocksDbStore::open;
    let _: fn(&store::rocksdb::RocksDbStore) -> Vec<String> = store::rocksdb::RocksDbStore::evidence;
    let _: fn(&Arc<dyn vfs::Fs>) -> store::salvage::CorrectedView = store::salvage::CorrectedView::new;
    let _: fn(&store::salvage::CorrectedView) -> &Arc<dyn vfs::Fs> = store::salvage::CorrectedView::fs;
    let _: fn(&store::salvage::CorrectedView) -> &Arc<dyn vfs::Fs> = store::salvage::CorrectedView::view;
    let _: fn(&store::salvage::CorrectedView) -> &[model::Place] = store::salvage::CorrectedView::places;
    let _: fn(&mut store::salvage::CorrectedView, &Path, u64, &[u8]) -> Result<(), store::StoreError> = store::salvage::CorrectedView::put;
    let _: fn(&mut store::salvage::CorrectedView, &Path, u64, u8) -> Result<(), store::StoreError> = store::salvage::CorrectedView::flip;
    implements!(store::salvage::CorrectedView: Send + Sync);
    let _: usize = store::salvage::DROPPED_MAX;
    { fn f<Own: store::salvage::Salvage>(a: &Own) -> &[model::Finding] { <Own as store::salvage::Salvage>::inherited(a) } }
    { fn f<Own: store::salvage::Salvage>(a: &Own) -> &[(String, u64)] { <Own as store::salvage::Salvage>::contents_beside(a) } }
    { fn f<Own: store::salvage::Salvage>(a: &Own) -> Vec<(String, u64)> { <Own as store::salvage::Salvage>::kept_contents(a) } }
    { fn f<Own: store::salvage::Salvage>(a: &Own) -> bool { <Own as store::salvage::Salvage>::may_lack_groups(a) } }
    { fn f<Own: store::salvage::Salvage>(a: &Own) -> bool { <Own as store::salvage::Salvage>::has_entries(a) } }
    { fn f<Own: store::salvage::Salvage>(a: &Own, b: &store::target::Target) -> Result<Option<Box<dyn store::LogSink>>, store::StoreError> { <Own as store::salvage::Salvage>::sink(a, b) } }
    { fn f<Own: store::salvage::Salvage>(a: &Own, b: &store::target::Sealed, c: &dyn vfs::Fs) -> Result<Option<String>, store::StoreError> { <Own as store::salvage::Salvage>::difference_beside_log(a, b, c) } }
    let _: fn(&mut store::salvage::Salvaged, model::Fault) = store::salvage::Salvaged::drop_piece;
    let _: fn() -> &'static store::salvage::Salvaged = store::salvage::Salvaged::empty;
    let _: fn(&mut store::salvage::Salvaged, model::Fault) = store::salvage::Salvaged::add_dropped;
    let _: fn(&mut Vec<model::IndexRange>, model::IndexRange) = store::salvage::add_run;
    { fn f(a: model::IndexRange, b: Option<model::IndexRange>) -> impl Iterator<Item = model::IndexRange> { store::salvage::indexes_not_kept(a, b) } }
    let _: fn(&store::Located) -> bool = store::salvage::is_sound;
    let _: fn(&[model::IndexRange], Option<model::LogIndex>) -> Option<model::IndexRange> = store::salvage::usable_run;
    { fn f<'a>(a: &'a store::Recognised) -> store::servers::Advisor<'a> { <store::servers::Advisor<'a>>::of(a) } }
    { fn f<'a>(a: &store::servers::Advisor<'a>, b: &mut model::Findings) { <store::servers::Advisor<'a>>::advise_all(a, b) } }
    { fn f<'a>(a: &store::servers::Advisor<'a>, b: &mut model::Finding) { <store::servers::Advisor<'a>>::advise(a, b) } }
    { fn f<'a>(a: &store::servers::Advisor<'a>, b: model::Remedy, c: store::servers::questions::Need<'_>) -> model::remedy::Advice { <store::servers::Advisor<'a>>::for_node(a, b, c) } }
    { fn f<'a>(x: store::servers::Advisor<'a>) -> impl Send + Sync { x } }
    let _: store::servers::Facts = store::servers::Facts::NONE;
    let _: fn(&store::servers::Facts, store::Format) -> Option<&'static store::releases::LogStore> = store::servers::Facts::store;
    let _: fn(&store::servers::Facts, store::Format, &Path) -> bool = store::servers::Facts::opens;
    let _: fn(&store::servers::Facts, store::Format, &Path) -> bool = store::servers::Facts::keeps_copy;
    let _: fn(&store::servers::Facts, store::Format, &Path) -> Option<PathBuf> = store::servers::Facts::data_dir;
    let _: fn(&store::servers::Facts, &str, &dyn Fn(&str) -> bool) -> Option<&'static str> = store::servers::Facts::expected_log;
    let _: fn(&store::servers::Facts, store::Format, &Path, &Path) -> bool = store::servers::Facts::check_also_covers;
    let _: fn(&store::servers::Facts, store::Format, &Path) -> Option<PathBuf> = store::servers::Facts::stable_file;
    let _: fn(&store::servers::Facts, &Path) -> Option<PathBuf> = store::servers::Facts::id_path;
    let _: fn(&store::servers::Facts, &Path) -> Option<u16> = store::servers::Facts::port_of;
    let _: fn(&store::servers::Facts, &dyn vfs::Fs, &Path) -> Option<PathBuf> = store::servers::Facts::snapshot_dir;
    let _: fn(&store::servers::Facts, &Path) -> PathBuf = store::servers::Facts::peers_dir;
    let _: fn(&store::servers::Facts, store::Format) -> &'static str = store::servers::Facts::opens_beside_other;
    let _: fn(&store::servers::Facts, store::Format) -> Option<String> = store::servers::Facts::missing_backend;
    let _: fn(&store::servers::Facts, store::releases::Trouble) -> Option<&'static store::releases::Refusal> = store::servers::Facts::refusal;
    let _: fn(&store::servers::Facts, store::releases::Releases) -> String = store::servers::Facts::in_words;
    let _: fn(&store::servers::Facts, model::TimeForm) -> Option<bool> = store::servers::Facts::reads_times;
    let _: fn(&store::servers::Facts, u64) -> Option<store::releases::Release> = store::servers::Facts::first_release_knowing;
    let _: fn(&store::servers::Facts) -> bool = store::servers::Facts::uses_raft_folder;
    implements!(store::servers::Facts: Send + Sync);
    implements!(store::servers::IdFile: Clone + Copy + Send + Sync);
    let _: fn(&store::servers::Ownership, &Path, store::Format) -> Option<&'static str> = store::servers::Ownership::used_by;
    implements!(store::servers::Ownership: Clone + Debug + Eq + From<&store::Layout> + PartialEq + Send + Sync);
    { fn f<Own: store::servers::Questions>(a: &Own) -> &'static store::servers::Facts { <Own as store::servers::Questions>::facts(a) } }
    { fn f<Own: store::servers::Questions>(a: &Own, b: store::servers::questions::Clue<'_>) -> Option<store::servers::questions::Claim> { <Own as store::servers::Questions>::recognise(a, b) } }
    { fn f<Own: store::servers::Questions>(a: &Own, b: &store::servers::questions::Checkup<'_>) -> store::servers::questions::Outlook { <Own as store::servers::Questions>::start(a, b) } }
    { fn f<Own: store::servers::Questions>(a: &Own, b: &store::servers::questions::Plight<'_>) -> Option<model::Remedy> { <Own as store::servers::Questions>::remedy(a, b) } }
    { fn f<Own: store::servers::Questions>(a: &Own, b: &store::servers::questions::Peers<'_>) -> Vec<store::servers::questions::Objection> { <Own as store::servers::Questions>::check_cluster(a, b) } }
    { fn f<Own: store::servers::Questions>(a: &Own, b: &store::servers::questions::Kept<'_>) -> Option<store::servers::questions::RecoverySteps> { <Own as store::servers::Questions>::recovery(a, b) } }
    { struct Own; impl store::servers::Questions for Own { fn facts(self: &Own) -> &'static store::servers::Facts { loop {} } } }
    let _: &dyn store::servers::Questions;
    implements!(store::servers::Recovers: Clone + Copy + Eq + PartialEq + Send + Sync);
    implements!(store::servers::Saved: Clone + Copy + Send + Sync);
    let _: fn(store::servers::SavedForm) -> Vec<store::Owner> = store::servers::SavedForm::servers;
    implements!(store::servers::SavedForm: Clone + Copy + Eq + PartialEq + Send + Sync);
    let _: store::Owner = store::servers::UNKNOWN_PROGRAM;
    implements!(store::servers::Undo: Send + Sync);
    { fn f() -> impl Iterator<Item = store::Owner> + Clone { store::servers::all() } }
    let _: fn(store::servers::decoders::Chunk) -> bool = store::servers::decoders::Chunk::is_last;
    implements!(store::servers::decoders::Chunk: Clone + Copy + Debug + Default + Display + Eq + PartialEq + Send + Sync);
    let _: fn(&store::servers::decoders::Decoder, &model::Entry) -> Option<store::servers::decoders::Chunk> = store::servers::decoders::Decoder::chunk;
    let _: fn(&store::servers::decoders::Decoder, &[u8]) -> BTreeMap<String, u64> = store::servers::decoders::Decoder::bytes_by_key;
    let _: fn(&store::servers::decoders::Decoder, &[u8]) -> Option<store::servers::decoders::Headline> = store::servers::decoders::Decoder::headline;
    let _: fn(&store::servers::decoders::Decoder, &serde_json::Value) -> Option<store::servers::decoders::Headline> = store::servers::decoders::Decoder::headline_of_decoded;
    let _: fn(&store::servers::decoders::Decoder) -> Option<store::servers::decoders::Trail> = store::servers::decoders::Decoder::trail;
    let _: fn(&store::servers::decoders::Decoder, &[u8]) -> Option<u8> = store::servers::decoders::Decoder::unknown_request;
    implements!(store::servers::decoders::Decoder: Send + Sync);
    implements!(store::servers::decoders::Headline: Clone + Debug + Default + Display + Eq + PartialEq + Send + Sync);
    let _: fn(&mut store::servers::decoders::Trail, &serde_json::Value, &str) -> bool = store::servers::decoders::Trail::ends_holder;
    implements!(store::servers::decoders::Trail: Default + Send + Sync);
    let _: fn(&serde_json::Value, &str) -> bool = store::servers::decoders::contains_key;
    { fn f<'b>(a: &mut store::servers::decoders::msgpack::Input<'b>) -> Option<store::servers::decoders::msgpack::Token<'b>> { <store::servers::decoders::msgpack::Input<'b>>::token(a) } }
    { fn f<'b>(x: store::servers::decoders::msgpack::Input<'b>) -> impl Send + Sync { x } }
    { fn f<'b>(x: store::servers::decoders::msgpack::Token<'b>) -> impl Send + Sync { x } }
    let _: fn(&[u8]) -> bool = store::servers::decoders::msgpack::begins_with_container;
    let _: fn(&[u8]) -> Option<serde_json::Value> = store::servers::decoders::msgpack::go_struct;
    let _: fn(&[u8]) -> Option<serde_json::Value> = store::servers::decoders::msgpack::value;
    let _: fn(&[u8]) -> String = store::servers::decoders::readable::size_text;
    let _: fn(&[u8]) -> String = store::servers::decoders::readable::text;
    let _: fn(&[u8]) -> String = store::servers::decoders::readable::text_or_size;
    let _: fn(&str, &str) -> bool = store::servers::differ_in_one_byte;
    let _: fn(&str) -> bool = store::servers::is_uuid;
    let _: fn(&mut store::servers::jobs::Jobs, &str, &[u8]) -> bool = store::servers::jobs::Jobs::load;
    let _: fn(&mut store::servers::jobs::Jobs, &model::Entry) -> bool = store::servers::jobs::Jobs::apply;
    let _: fn(store::servers::jobs::Jobs) -> (Vec<serde_json::Value>, Vec<String>) = store::servers::jobs::Jobs::into_list;
    implements!(store::servers::jobs::Jobs: Default + Send + Sync + store::servers::state_machine::Items);
    let _: &str = store::servers::jobs::KEY_PREFIX;
    let _: fn(&[u8]) -> Option<serde_json::Value> = store::servers::jobs::from_snapshot;
    let _: fn(&_, &mut store::servers::jobs::RowVisitor<'_>) -> Result<(), store::StoreError> = store::servers::jobs::rows;
    { fn f(a: impl Fn(&store::servers::Facts) -> bool) -> Vec<store::Owner> { store::servers::listed(a) } }
    let _: fn(&dyn vfs::Fs, &Path) -> Option<model::Remedy> = store::servers::member_from_store;
    let _: fn(&[store::Owner], &str) -> String = store::servers::names;
    let _: fn(&Path) -> Option<PathBuf> = store::servers::original_of;
    let _: fn(&dyn store::LogSource, &model::GroupId) -> Option<store::Owner> = store::servers::owner_of_commands;
    let _: fn(&dyn vfs::Fs, &Path) -> Option<store::Owner> = store::servers::owner_of_directory;
    let _: fn(&model::LogState) -> Option<store::Owner> = store::servers::owner_of_keys;
    let _: fn(&dyn store::LogSource, &model::GroupId) -> Option<store::Owner> = store::servers::owner_of_requests;
    { fn f<'c>(a: &'c model::Finding) -> store::servers::questions::Case<'c> { <store::servers::questions::Case<'c>>::new(a) } }
    { fn f<'c>(a: &'c model::Finding, b: &node::Log) -> store::servers::questions::Case<'c> { <store::servers::questions::Case<'c>>::in_log(a, b) } }
    { fn f<'c>(a: store::servers::questions::Case<'c>, b: &model::Finding) -> bool { <store::servers::questions::Case<'c>>::is_cause_of(a, b) } }
    { fn f<'c>(a: store::servers::questions::Case<'c>, b: &dyn vfs::Fs) -> bool { <store::servers::questions::Case<'c>>::is_unfinished_snapshot_ahead(a, b) } }
    { fn f<'c>(x: store::servers::questions::Case<'c>) -> impl Clone + Copy + Send + Sync { x } }
    { fn f<'any>(a: &store::servers::questions::Checkup<'any>, b: impl Fn(store::servers::questions::Case<'_>) -> store::servers::questions::Effect) -> store::servers::questions::Outlook { <store::servers::questions::Checkup<'_>>::outlook(a, b) } }
    { fn f<'c>(x: store::servers::questions::Checkup<'c>) -> impl Send + Sync { x } }
    let _: fn(&'static str) -> store::servers::questions::Claim = store::servers::questions::Claim::by;
    let _: fn(&'static str) -> store::servers::questions::Claim = store::servers::questions::Claim::weakly;
    let _: fn(&'static str, Option<String>) -> store::servers::questions::Claim = store::servers::questions::Claim::of_node;
    implements!(store::servers::questions::Claim: Clone + Debug + Default + Send + Sync);
    { fn f<'c>(x: store::servers::questions::Clue<'c>) -> impl Clone + Copy { x } }
    { fn f<'k>(x: store::servers::questions::Kept<'k>) -> impl Send + Sync { x } }
    { fn f<'n>(x: store::servers::questions::Need<'n>) -> impl Clone + Copy + Send + Sync { x } }
    let _: fn(model::Finding) -> store::servers::questions::Objection = store::servers::questions::Objection::of;
    implements!(store::servers::questions::Objection: Send + Sync);
    implements!(store::servers::questions::Outlook: Send + Sync);
    implements!(store::servers::questions::Parting: Clone + Copy + Debug + Send + Sync);
    implements!(store::servers::questions::PeersJson: Send + Sync);
    { fn f<'p>(x: store::servers::questions::Plight<'p>) -> impl Send + Sync { x } }
    { fn f(a: String, b: impl Into<String>) -> store::servers::questions::RecoverySteps { store::servers::questions::RecoverySteps::new(a, b) } }
    implements!(store::servers::questions::RecoverySteps: Send + Sync);
    implements!(store::servers::questions::Remains: Clone + Debug + Send + Sync);
    let _: &store::servers::services::Program = &store::servers::services::ANY_REDB_PROGRAM;
    let _: &store::servers::services::Program = &store::servers::services::CONSUL;
    let _: &store::servers::services::Program = &store::servers::services::DKRON;
    let _: &store::servers::services::Program = &store::servers::services::NOMAD;
    let _: fn(&store::servers::services::Program) -> Option<store::Owner> = store::servers::services::Program::server;
    let _: fn(&store::servers::services::Program) -> Vec<(&'static str, String)> = store::servers::services::Program::placeholders;
    implements!(store::servers::services::Program: Send + Sync);
    let _: fn(&store::servers::services::Rolling) -> [(&'static str, String); 4] = store::servers::services::Rolling::placeholders;
    implements!(store::servers::services::Rolling: Send + Sync);
    let _: &store::servers::services::Program = &store::servers::services::VAULT;
    let _: fn() -> Vec<store::Owner> = store::servers::services::rolling;
    { fn f<Own: store::servers::state_machine::Items>(a: &mut Own, b: &str, c: &[u8]) -> bool { <Own as store::servers::state_machine::Items>::load(a, b, c) } }
    { fn f<Own: store::servers::state_machine::Items>(a: &mut Own, b: &model::Entry) -> bool { <Own as store::servers::state_machine::Items>::apply(a, b) } }
    { fn f<Own: store::servers::state_machine::Items>(a: &mut Own) { <Own as store::servers::state_machine::Items>::note_missing_writes(a) } }
    { fn f<Own: store::servers::state_machine::Items>(a: Box<Own>) -> (Vec<serde_json::Value>, Vec<String>) { <Own as store::servers::state_machine::Items>::finish(a) } }
    { struct Own; impl store::servers::state_machine::Items for Own { fn load(self: &mut Own, _: &str, _: &[u8]) -> bool { loop {} } fn apply(self: &mut Own, _: &model::Entry) -> bool { loop {} } fn note_missing_writes(self: &mut Own) { loop {} } fn finish(self: Box<Own>) -> (Vec<serde_json::Value>, Vec<String>) { loop {} } } }
    let _: &dyn store::servers::state_machine::Items;
    implements!(store::servers::state_machine::StateMachine: Send + Sync);
    implements!(store::servers::undo::Content: Send + Sync);
    { fn f<'d>(x: store::servers::undo::Database<'d>) -> impl Send + Sync { x } }
    implements!(store::servers::undo::Deletion: Clone + Debug + Eq + PartialEq + Send + Sync);
    { fn f<'d>(x: store::servers::undo::Draft<'d>) -> impl Send + Sync { x } }
    let _: fn(store::servers::undo::FindDeletions) -> fn(&mut dyn Iterator<Item = model::Entry>, model::LogIndex) -> Vec<store::servers::undo::Deletion> = |it| it;
    let _: fn(store::servers::undo::FindUnsavedKeys) -> fn(&dyn vfs::Fs, &Path, &mut dyn Iterator<Item = model::Entry>) -> Option<&'static str> = |it| it;
    let _: fn(store::servers::undo::IsIndependent) -> Box<dyn Fn(&[u8]) -> bool> = |it| it;
    { fn f<Own: store::servers::undo::NewNode>(a: &Own) -> Option<String> { <Own as store::servers::undo::NewNode>::lone_id(a) } }
    { fn f<Own: store::servers::undo::NewNode>(a: &Own) -> &[model::Entry] { <Own as store::servers::undo::NewNode>::added(a) } }
    { fn f<Own: store::servers::undo::NewNode>(a: &Own) -> &[(String, store::servers::undo::Content)] { <Own as store::servers::undo::NewNode>::state_files(a) } }
    { fn f<Own: store::servers::undo::NewNode>(a: &Own, b: &dyn vfs::Fs, c: &Path, d: &mut dyn Iterator<Item = Result<model::Entry, store::StoreError>>) -> Result<(), store::StoreError> { <Own as store::servers::undo::NewNode>::write_log(a, b, c, d) } }
    { struct Own; impl store::servers::undo::NewNode for Own { fn lone_id(self: &Own) -> Option<String> { loop {} } fn added(self: &Own) -> &[model::Entry] { loop {} } fn state_files(self: &Own) -> &[(String, store::servers::undo::Content)] { loop {} } fn write_log(self: &Own, _: &dyn vfs::Fs, _: &Path, _: &mut dyn Iterator<Item = Result<model::Entry, store::StoreError>>) -> Result<(), store::StoreError> { loop {} } } }
    let _: &dyn store::servers::undo::NewNode;
    { fn f<'o>(x: store::servers::undo::Occasion<'o>) -> impl Send + Sync { x } }
    implements!(store::servers::undo::OwnLayout: Send + Sync);
    implements!(store::servers::undo::Unfit: Send + Sync);
    let _: fn(&Path) -> store::Format = store::servers::usual_format_at;
    let _: fn(&dyn vfs::Fs, &Path) -> Option<PathBuf> = store::servers::usual_place_of_log;
    let _: fn(&dyn vfs::Fs, &Path) -> Option<&'static dyn store::servers::Server> = store::servers::with_known_state;
    let _: fn(&[model::remedy::FileChange]) -> String = store::shell_command;
    let _: fn(&store::snapshots::Checked, &mut model::LogState) = store::snapshots::Checked::record_newest_in;
    let _: fn(&store::snapshots::Checked) -> bool = store::snapshots::Checked::has_membership;
    let _: fn(&store::snapshots::Checked, &mut model::LogState) = store::snapshots::Checked::complete;
    let _: &str = store::snapshots::META;
    let _: fn(&store::snapshots::Proven, &mut model::LogState) = store::snapshots::Proven::record_newest_in;
    let _: fn(&mut store::snapshots::Proven, &store::Snapshots) = store::snapshots::Proven::admit_damaged_state;
    let _: fn(&store::snapshots::Proven) -> bool = store::snapshots::Proven::has_membership;
    implements!(store::snapshots::Proven: Clone + Debug + Default + Send + Sync);
    let _: &str = store::snapshots::STATE;
    let _: &str = store::snapshots::TERM_BEGINS_ANEW;
    let _: fn(&model::Remedy) -> bool = store::snapshots::corrects_state;
    let _: fn(&model::Remedy) -> bool = store::snapshots::ends_mix_up;
    let _: fn(&store::snapshots::etcd::Contents, &store::snapshots::etcd::SnapFile) -> Option<model::FaultKind> = store::snapshots::etcd::Contents::fault;
    let _: fn(&dyn vfs::Fs, &store::snapshots::etcd::SnapFile) -> Result<Result<store::snapshots::etcd::Contents, model::FaultKind>, store::StoreError> = store::snapshots::etcd::head;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<Vec<store::snapshots::etcd::SnapFile>, store::StoreError> = store::snapshots::etcd::list;
    let _: fn(&[u8]) -> Vec<model::Server> = store::snapshots::etcd::members;
    let _: fn(&[u8]) -> (Vec<model::Server>, Vec<model::Server>) = store::snapshots::etcd::old_voters_and_new_members;
    let _: fn(&dyn vfs::Fs, &store::snapshots::etcd::SnapFile, &mut dyn FnMut(u64) -> std::ops::ControlFlow<()>) -> Result<Result<store::snapshots::etcd::Contents, model::FaultKind>, store::StoreError> = store::snapshots::etcd::prove;
    let _: fn(&_) -> Result<Option<(u64, u64)>, store::StoreError> = store::snapshots::etcd::recognise;
    let _: fn(store::Format) -> bool = store::snapshots::is_hashicorp_format;
    let _: fn(&model::Findings) -> Option<&Path> = store::snapshots::mixed_up_path;
    let _: fn(&str, &store::releases::PeersFile) -> Option<String> = store::snapshots::peers_objection;
    let _: fn(&[u8]) -> Result<store::snapshots::Meta, String> = store::snapshots::read_meta;
    let _: fn(&[u8]) -> Option<(&[u8], &[u8])> = store::snapshots::state_file::only_write;
    let _: fn(&mut dyn std::io::BufRead, &mut (dyn FnMut(&[u8], &[u8]) -> std::io::Result<()> + '_)) -> std::io::Result<()> = store::snapshots::state_file::rows;
    let _: fn(Box<dyn vfs::VfsFile>, &store::snapshots::Meta, &mut dyn std::io::BufRead) -> std::io::Result<()> = store::snapshots::state_file::write;
    let _: fn(&str) -> Option<&'static str> = store::snapshots::undialable;
    let _: &str = store::target::INSIDE;
    let _: fn(store::target::Target) -> Result<store::target::PartialTarget, store::StoreError> = store::target::PartialTarget::directory;
    let _: fn(store::target::Target) -> Result<(store::target::PartialTarget, Box<dyn vfs::VfsFile>), store::StoreError> = store::target::PartialTarget::file;
    let _: fn(&store::target::PartialTarget) -> &Path = store::target::PartialTarget::path;
    let _: fn(&store::target::PartialTarget) -> &store::target::Target = store::target::PartialTarget::target;
    let _: fn(&store::target::PartialTarget, String) -> store::StoreError = store::target::PartialTarget::refused;
    let _: fn(store::target::PartialTarget, u64, u64) -> Result<store::target::Sealed, store::StoreError> = store::target::PartialTarget::seal;
    let _: fn(&store::target::Sealed) -> PathBuf = store::target::Sealed::partial;
    let _: fn(store::target::Sealed) -> Result<PathBuf, store::StoreError> = store::target::Sealed::publish;
    let _: fn(store::target::Sealed) -> Result<PathBuf, store::StoreError> = store::target::Sealed::set_aside;
    let _: fn(store::target::Target, &Path) -> Result<store::target::Target, store::StoreError> = store::target::Target::in_place_of;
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
    let _: fn(&store::target::Target, &Path) -> Result<(), store::StoreError> = store::target::Target::refuse_placeholder_of_other;
    let _: fn(&dyn vfs::Fs, &Path, &Path) -> Result<Option<vfs::Owner>, store::StoreError> = store::target::left_to_give;
    let _: fn(&Path) -> PathBuf = store::target::partial_of;
    let _: fn(&dyn vfs::Fs, &Path) -> Result<(), store::StoreError> = store::target::remove_tree;
    let _: fn(&dyn vfs::Fs, &Path, &str) -> PathBuf = store::unused_name;
    let _: fn(store::OpeningStep) -> std::ops::ControlFlow<()> = store::unwatched;
    let _: fn(&Path, &str) -> PathBuf = store::with_suffix;
}

fn in_verify() {
    let _: fn(&mut verify::Outcome, model::Findings) = verify::Outcome::add;
    implements!(verify::Problem: Debug + Display + From<backup::Error> + From<live::Error> + From<store::OpenError> + Send + Sync + std::error::Error);
    let _: fn(&verify::Report) -> bool = verify::Report::lets_start;
    let _: fn(&verify::Report) -> bool = verify::Report::is_sound;
    implements!(verify::Report: Debug + Default + Send + Sync);
    let _: fn(&verify::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, &Path, &mut dyn event::Observer) -> verify::Report = verify::Request::run;
    let _: fn(&verify::Request, Box<dyn std::io::Read + Send>, &mut dyn event::Observer) -> verify::Report = verify::Request::run_on_stream;
    let _: fn(&verify::Request, &Arc<dyn vfs::Fs>, &dyn vfs::Clock, Box<dyn std::io::Read + Send>, &mut dyn event::Observer) -> verify::Report = verify::Request::run_on_pipe;
    implements!(verify::Request: Clone + Debug + Default + Send + Sync);
    implements!(verify::Sizes: Clone + Debug + Send + Sync);
    let _: fn(&Arc<dyn vfs::Fs>, &Path, (Option<&model::Fault>, Option<&model::remedy::Advice>)) -> Option<verify::Start> = verify::Start::of_unopened;
    let _: fn(&verify::Start) -> &[&'static str] = verify::Start::own_not_checked;
    let _: fn(verify::Source<'_>, &verify::Options, &mut dyn event::Observer) -> Result<verify::Outcome, verify::Error> = verify::verify;
    let _: fn(&dyn vfs::Fs, verify::Source<'_>, &verify::Options, &mut dyn event::Observer) -> Result<(verify::Outcome, Option<verify::Start>, node::Node), verify::Error> = verify::verify_node;
    let _: fn(&Arc<dyn vfs::Fs>, &Path, store::Level, &mut dyn event::Observer) -> Result<Option<verify::Outcome>, verify::Error> = verify::verify_state_file;
    let _: fn(&dyn vfs::Fs, verify::Source<'_>, &verify::Options, &mut dyn event::Observer) -> Result<(verify::Outcome, Option<verify::Start>), verify::Error> = verify::verify_with_start;
}

fn in_vfs() {
    { fn f<Own: vfs::Fs>(a: &Own, b: &Path) -> Option<Box<dyn vfs::Memo>> { <Own as vfs::Fs>::memo(a, b) } }
    { fn f<Own: vfs::Memo>(a: &Own, b: u64) -> [u64; 4] { <Own as vfs::Memo>::read(a, b) } }
    { fn f<Own: vfs::Memo>(a: &Own, b: u64, c: [u64; 4]) -> std::io::Result<()> { <Own as vfs::Memo>::write(a, b, c) } }
    { fn f<Own: vfs::Memo>(a: &Own) -> std::io::Result<()> { <Own as vfs::Memo>::remove(a) } }
    { struct Own; impl vfs::Memo for Own { fn read(self: &Own, _: u64) -> [u64; 4] { loop {} } fn write(self: &Own, _: u64, _: [u64; 4]) -> std::io::Result<()> { loop {} } fn remove(self: &Own) -> std::io::Result<()> { loop {} } } }
    let _: &dyn vfs::Memo;
    { fn f<Own: vfs::OpenDir>(a: &Own) -> std::io::Result<()> { <Own as vfs::OpenDir>::sync(a) } }
    { fn f<Own: vfs::OpenDir>(a: &Own) -> std::io::Result<u64> { <Own as vfs::OpenDir>::free_bytes(a) } }
    { fn f<Own: vfs::OpenDir>(a: &Own) -> Option<u64> { <Own as vfs::OpenDir>::disk_bytes(a) } }
    { struct Own; impl vfs::OpenDir for Own { fn sync(self: &Own) -> std::io::Result<()> { loop {} } fn free_bytes(self: &Own) -> std::io::Result<u64> { loop {} } } }
    let _: &dyn vfs::OpenDir;
    let _: u32 = vfs::PRIVATE_DIR_MODE;
    let _: u32 = vfs::PRIVATE_FILE_MODE;
    { fn f<Own: vfs::Vfs>(a: &Own, b: &Path) -> std::io::Result<Option<Box<dyn vfs::OpenDir>>> { <Own as vfs::Vfs>::open_dir(a, b) } }
    { fn f<Own: vfs::Vfs>(a: &Own) -> bool { <Own as vfs::Vfs>::can_fill_up(a) } }
    { fn f<Own: vfs::VfsFile>(a: &Own) -> bool { <Own as vfs::VfsFile>::lacks_blocks(a) } }
    { fn f<Own: vfs::VfsFile>(a: &Own) -> bool { <Own as vfs::VfsFile>::has_no_name(a) } }
    let _: fn(usize) -> std::io::Result<()> = vfs::check_memory;
    let _: fn(vfs::full::FullDisk) -> vfs::full::FullDisk = vfs::full::FullDisk::telling;
    let _: fn(Arc<dyn vfs::Fs>, u64) -> vfs::full::FullDisk = vfs::full::FullDisk::over;
    let _: fn(vfs::full::FullDisk) -> vfs::full::FullDisk = vfs::full::FullDisk::reporting_free_space;
    let _: fn(&vfs::full::FullDisk) -> u64 = vfs::full::FullDisk::left_bytes;
    let _: fn(Arc<dyn vfs::Fs>, &Path, &Path) -> std::io::Result<vfs::graft::Graft> = vfs::graft::Graft::new;
    implements!(vfs::graft::Graft: Send + Sync + vfs::Fs + vfs::Vfs);
    let _: fn(&dyn vfs::VfsFile, &dyn vfs::VfsFile) -> std::io::Result<bool> = vfs::have_same_bytes;
    let _: fn(u32, Duration) -> std::io::Result<vfs::os::Pause> = vfs::os::Pause::of;
    let _: fn(&Path) -> bool = vfs::os::Pipe::is_at;
    let _: fn() -> std::io::Result<vfs::os::Pipe> = vfs::os::Pipe::stdin;
    let _: fn(&Path, Duration) -> std::io::Result<Option<vfs::os::Pipe>> = vfs::os::Pipe::open;
    let _: fn(&mut vfs::os::Pipe, &mut [u8], Duration) -> std::io::Result<Option<usize>> = vfs::os::Pipe::read_within;
    let _: fn() -> String = vfs::os::host_name;
    let _: fn(i32) -> Option<bool> = vfs::os::ignores_signal;
    let _: fn() -> Option<u64> = vfs::os::memory_bytes;
    let _: fn(&Path) -> std::io::Result<Box<dyn vfs::VfsFile>> = vfs::os::open_direct;
    let _: fn(u32) -> Option<u64> = vfs::os::peak_memory_bytes;
    let _: fn() -> Option<String> = vfs::os::processor;
    let _: fn() -> Option<u32> = vfs::os::processors;
    let _: fn(Arc<dyn vfs::Fs>) -> vfs::overlay::Overlay = vfs::overlay::Overlay::new;
    let _: fn(&vfs::overlay::Overlay) -> u64 = vfs::overlay::Overlay::held_bytes;
    let _: fn(&Path) -> &Path = vfs::parent_of;
    let _: fn(&dyn vfs::VfsFile, u64, &mut [u8]) -> std::io::Result<()> = vfs::read_exact_at;
    let _: fn(vfs::sim::Seed) -> vfs::sim::Dice = vfs::sim::Dice::new;
    let _: fn(&mut vfs::sim::Dice) -> u64 = vfs::sim::Dice::next_u64;
    let _: fn(&mut vfs::sim::Dice, u64) -> u64 = vfs::sim::Dice::below;
    let _: fn(&mut vfs::sim::Dice, usize) -> usize = vfs::sim::Dice::index;
    let _: fn(vfs::sim::Profile) -> vfs::sim::Disk = vfs::sim::Disk::new;
    let _: fn(&vfs::sim::Disk) -> vfs::sim::Profile = vfs::sim::Disk::profile;
    let _: fn(&vfs::sim::Disk) -> vfs::sim::CallNo = vfs::sim::Disk::next_call;
    let _: fn(vfs::sim::Disk, vfs::sim::Profile) -> vfs::sim::Disk = vfs::sim::Disk::with_profile;
    let _: fn(&vfs::sim::Disk, &Path, &vfs::sim::Damage) -> std::io::Result<vfs::sim::Disk> = vfs::sim::Disk::damaged;
    let _: fn(&vfs::sim::Disk, vfs::sim::ImageSampling) -> vfs::sim::Images = vfs::sim::Disk::images;
    let _: fn() -> vfs::sim::FaultPlan = vfs::sim::FaultPlan::new;
    let _: fn(vfs::sim::FaultPlan, vfs::sim::CallNo, vfs::sim::Fault) -> vfs::sim::FaultPlan = vfs::sim::FaultPlan::at;
    let _: fn(vfs::sim::FaultPlan, vfs::sim::ReadNo) -> vfs::sim::FaultPlan = vfs::sim::FaultPlan::at_read;
    let _: fn(&vfs::sim::Images) -> u64 = vfs::sim::Images::len;
    let _: fn(&vfs::sim::Images) -> bool = vfs::sim::Images::is_empty;
    let _: fn(&vfs::sim::Images) -> bool = vfs::sim::Images::is_exhaustive;
    let _: fn(&mut vfs::sim::Images, vfs::sim::ImageNo, &mut vfs::sim::Choice) = vfs::sim::Images::choose;
    let _: fn(&vfs::sim::Images, &vfs::sim::Choice) -> u128 = vfs::sim::Images::digest;
    let _: fn(&vfs::sim::Images, &vfs::sim::Choice) -> vfs::sim::Disk = vfs::sim::Images::build;
    let _: fn(&vfs::sim::Images, &vfs::sim::Choice) -> Vec<vfs::sim::Decision> = vfs::sim::Images::decisions;
    let _: fn(&vfs::sim::Operation) -> &'static str = vfs::sim::Operation::name;
    let _: fn(&vfs::sim::Operation) -> bool = vfs::sim::Operation::is_sync;
    let _: [vfs::sim::Profile; 6] = vfs::sim::Profile::ALL;
    let _: fn(vfs::sim::Profile) -> &'static str = vfs::sim::Profile::as_str;
    let _: fn(&str) -> Option<vfs::sim::Profile> = vfs::sim::Profile::from_name;
    let _: fn(vfs::sim::Refusal) -> std::io::Error = vfs::sim::Refusal::error;
    let _: fn(vfs::sim::Seed, u64) -> vfs::sim::Seed = vfs::sim::Seed::part;
    let _: fn() -> vfs::sim::SimClock = vfs::sim::SimClock::new;
    let _: fn(Duration) -> vfs::sim::SimClock = vfs::sim::SimClock::starting_at;
    let _: fn(&vfs::sim::SimClock, Duration) = vfs::sim::SimClock::advance;
    let _: fn(vfs::sim::Profile) -> vfs::sim::SimFs = vfs::sim::SimFs::new;
    let _: fn(vfs::sim::Disk) -> vfs::sim::SimFs = vfs::sim::SimFs::on;
    let _: fn(&vfs::sim::SimFs, bool) = vfs::sim::SimFs::set_exchange;
    let _: fn(&vfs::sim::SimFs) -> vfs::sim::Disk = vfs::sim::SimFs::disk;
    let _: fn(&vfs::sim::SimFs) -> vfs::sim::CallNo = vfs::sim::SimFs::calls;
    let _: fn(&vfs::sim::SimFs, u64) = vfs::sim::SimFs::leave_free;
    let _: fn(&vfs::sim::SimFs) = vfs::sim::SimFs::hide_free_space;
    let _: fn(&vfs::sim::SimFs) = vfs::sim::SimFs::unwatch;
    let _: fn(&vfs::sim::SimFs, vfs::sim::FaultPlan) = vfs::sim::SimFs::set_faults;
    let _: fn(&vfs::sim::SimFs) -> u64 = vfs::sim::SimFs::faults_hit;
    let _: fn(&vfs::sim::SimFs) = vfs::sim::SimFs::start_trace;
    let _: fn(&vfs::sim::SimFs) -> Vec<vfs::sim::TracedCall> = vfs::sim::SimFs::take_trace;
    let _: fn(vfs::sim::Torn) -> &'static str = vfs::sim::Torn::as_str;
    let _: fn(Arc<dyn vfs::Fs>) -> vfs::view::View = vfs::view::View::new;
    let _: fn(&mut vfs::view::View, &Path) -> std::io::Result<PathBuf> = vfs::view::View::add_root;
    let _: fn(&mut vfs::view::View, &Path, vfs::view::Shown) = vfs::view::View::show;
    let _: fn(&mut vfs::view::View) = vfs::view::View::forgo_locks;
    let _: fn(vfs::FileKind, u64, (u64, u64)) -> vfs::Metadata = vfs::view::made_up;
}
