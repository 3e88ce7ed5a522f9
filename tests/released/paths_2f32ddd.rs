//! Every public path of commit 2f32ddd, and every method that needs no type argument.

use raftlog::archive::{
    BLOCK_BYTES as _, BLOCK_OF_ZEROS as _, Content as _, ContentDigester as _, Digest as _,
    Digester as _, End as _, Error as _, Extent as _, FileReader as _, FileSink as _,
    HashingWriter as _, MTIME_S_MAX as _, Member as _, MemberKind as _, NameFault as _,
    Packer as _, Piece as _, Sha as _, Unpacker as _, check_name as _, fits_sparse_header as _,
    member_place as _, takes_holes as _,
};
use raftlog::backup::manifest::{
    DATA_NAME as _, DirectoryLine as _, END_NAME as _, FileLine as _, GroupNote as _,
    HardStateNote as _, LayoutNote as _, MANIFEST_BYTES_MAX as _, MANIFEST_NAME as _,
    MANIFEST_VERSION as _, Manifest as _, NAMES_MAX as _, NotPacked as _, PLAIN_VERSION as _,
    SnapshotLine as _, Tool as _, Verdict as _, VerdictFinding as _, VerdictPlace as _,
    VoteNote as _,
};
use raftlog::backup::{
    Backup as _, BackupOptions as _, BackupPlan as _, BackupResult as _, Checked as _,
    Compression as _, Destination as _, Error as _, Foreign as _, GroupNote as _,
    HardStateNote as _, Judge as _, Manifest as _, RestoreOptions as _, RestoreResult as _,
    Restored as _, Source as _, UNPACKED_BYTES_MAX as _, Verdict as _, VerdictFinding as _,
    VerdictPlace as _, VoteNote as _, backup as _, begins_as_backup as _, plan as _, restore as _,
    unpacked as _, unpacked_observed as _, verify as _, verify_stream as _,
};
use raftlog::bench::cell::{
    Cell as _, Engine as _, Mode as _, Operation as _, VALUE_BYTES_MAX as _, ValueBytes as _,
    Workload as _, flush_words as _, parse_flush as _, parse_strategy as _,
};
use raftlog::bench::choice::{Choice as _, SECONDS as _};
use raftlog::bench::measure::{Outcome as _, measure as _};
use raftlog::bench::rounds::{
    CellsOptions as _, LaunchCell as _, Measured as _, Plan as _, plan as _, run_cells as _,
};
use raftlog::bench::{
    BenchResult as _, CommandCost as _, Error as _, Flush as _, FlushNote as _, JobRow as _,
    JobsOptions as _, Latency as _, Launch as _, Launched as _, LogShape as _, Machine as _,
    Pace as _, Peer as _, Row as _, SegmentWriter as _, Spread as _, Strategy as _, run_jobs as _,
};
use raftlog::bytes::{
    BytesError as _, Crc32 as _, Crc64 as _, Cursor as _, Field as _, Fields as _,
    InvalidMessage as _, NoMessage as _, Overlong as _, VARINT_LEN_MAX as _, crc32 as _,
    crc32_forcing_bytes as _, crc32_four_bytes as _, crc32_likely_wrong_byte as _,
    crc32_wrong_byte as _, crc32c_before as _, crc32c_resumed as _, crc32c_wrong_byte as _,
    fields as _, first_nonzero as _, put_varint as _, split_varint as _, u16_at as _, u32_at as _,
    u64_at as _, u128_at as _, varint_len_bytes as _,
};
use raftlog::cli::{command as _, run as _};
use raftlog::compare::nodes::{
    Cluster as _, Conflict as _, ConflictKind as _, ConflictSide as _, Given as _,
    GroupVerdict as _, IncompatiblePair as _, LeftOut as _, LeftOutKind as _, Node as _,
    NodeView as _, Outcome as _, Unfit as _, WhyNot as _, WhyNotKind as _, compare as _,
    compare_given as _, find_incompatible_pair as _, unfit as _,
};
use raftlog::compare::recover::{
    Peers as _, Recovery as _, Refusal as _, choice as _, is_supported as _, plan as _,
};
use raftlog::compare::{
    Difference as _, Error as _, FirstDifference as _, GroupDifference as _, Options as _,
    Outcome as _, diff as _,
};
use raftlog::decode::{
    Carries as _, Decoded as _, Membership as _, MembershipPayload as _, Program as _,
    RequestType as _, Values as _, apply_membership_change as _,
    apply_membership_change_in_dialect as _, carries as _, decode as _, decodes_as_membership as _,
    joint_majority as _, may_hold_passwords as _, members_in as _, membership as _,
    membership_bytes as _, readable as _, readable_text as _, request_type as _, same_meaning as _,
    same_servers as _, take_change as _, take_change_of as _, tells_membership as _, writes as _,
    writes_key as _,
};
use raftlog::dual::{
    Action as _, Change as _, DualLog as _, Error as _, FINDINGS_MAX as _, Failure as _,
    Finding as _, Logs as _, NodeLog as _, Side as _,
};
use raftlog::event::{
    EntryCount as _, Event as _, Meter as _, Observer as _, Phase as _, Stopped as _,
    Unobserved as _,
};
use raftlog::fastlog::format::{
    ANCHOR_FILE as _, ANCHOR_FILE_BYTES as _, ANCHOR_MAGIC as _, Anchor as _, BATCH_BYTES_MAX as _,
    Chain as _, ENTRY_CONTENT_MAX as _, EntriesRecord as _, EntrySizes as _, EntryView as _,
    EntryWalk as _, FILLER_PAYLOAD_MAX as _, FORMAT_VERSION as _, FRAME_HEADER_BYTES as _,
    FRAME_OFFSET_MAX as _, FRAME_PAYLOAD_MAX as _, FRAME_PAYLOAD_TARGET as _, FRAMES_OFFSET as _,
    Found as _, Frame as _, FrameType as _, GroupNo as _, LogUid as _, Malformed as _, Masked as _,
    Op as _, PAGE_BYTES as _, Payload as _, Record as _, Records as _, SECTOR_BYTES as _,
    SEGMENT_BYTES_MAX as _, SEGMENT_BYTES_MIN as _, SEGMENT_MAGIC as _, SEGMENT_NO_MAX as _,
    SEGMENT_SUFFIX as _, SYNC_MAGIC as _, SYNC_PAGE_OFFSET as _, Salt as _, SectorError as _,
    SegmentHeader as _, SegmentNo as _, Sequence as _, Settings as _, SnapshotFields as _,
    SyncSlot as _, TEXT_MAX as _, TooLarge as _, seal_frame as _,
};
use raftlog::fastlog::limits::{
    ALL as _, BATCH_ENTRIES_LIMIT as _, BATCH_MS as _, ENTRY_BYTES as _, FILL_STEP_BYTES as _,
    GROUPS as _, Limit as _, MEMORY_BYTES as _, OPEN_FILES as _, PREFETCH_BYTES as _,
    QUEUE_BYTES_LIMIT as _, QUEUE_ENTRIES_LIMIT as _, SEGMENT_BYTES_LIMIT as _,
};
use raftlog::fastlog::model::bytes::{
    BytesError as _, Crc32 as _, Crc64 as _, Cursor as _, Field as _, Fields as _,
    InvalidMessage as _, NoMessage as _, Overlong as _, VARINT_LEN_MAX as _, crc32 as _,
    crc32_forcing_bytes as _, crc32_four_bytes as _, crc32_likely_wrong_byte as _,
    crc32_wrong_byte as _, crc32c_before as _, crc32c_resumed as _, crc32c_wrong_byte as _,
    fields as _, first_nonzero as _, put_varint as _, split_varint as _, u16_at as _, u32_at as _,
    u64_at as _, u128_at as _, varint_len_bytes as _,
};
use raftlog::fastlog::model::event::{
    EntryCount as _, Event as _, Meter as _, Observer as _, Phase as _, Stopped as _,
    Unobserved as _,
};
use raftlog::fastlog::model::rules::{Checker as _, PurgeMark as _, Surroundings as _};
use raftlog::fastlog::model::{
    AppendInstant as _, AppendTime as _, ByteOrder as _, Candidate as _, Code as _, Dialect as _,
    Durability as _, Entry as _, EntryExtra as _, EntryFields as _, EntryHead as _, EntryKind as _,
    Fault as _, FaultKind as _, Field as _, Findings as _, GroupId as _, HardState as _,
    HardStateView as _, HeadRun as _, IndexRange as _, IoError as _, KnownFaults as _, LogId as _,
    LogIndex as _, LogState as _, Memberships as _, NodeIds as _, Place as _, Selection as _,
    SelectionError as _, Server as _, Severity as _, SharedBytes as _, SnapshotNote as _,
    SnapshotView as _, StableMap as _, StableValue as _, StateDifference as _, StateFields as _,
    Suffrage as _, Term as _, TimeForm as _, Vote as _, VoteView as _, Zone as _,
};
use raftlog::fastlog::policy::{
    Ack as _, Age as _, BATCH_ENTRIES as _, BATCH_INTERVAL as _, Durability as _, Flush as _,
    Loss as _, Promise as _, QUEUE_ENTRIES as _, SYNC_INTERVAL as _, Strategy as _,
};
use raftlog::fastlog::vfs::full::FullDisk as _;
use raftlog::fastlog::vfs::os::{
    OsClock as _, OsFs as _, ignores_signal as _, memory_bytes as _, open_direct as _,
    peak_memory_bytes as _, processor as _, processors as _, reader_has_left as _,
};
use raftlog::fastlog::vfs::overlay::Overlay as _;
use raftlog::fastlog::vfs::sim::{
    CallNo as _, Choice as _, Damage as _, Decision as _, Dice as _, Disk as _, Fault as _,
    FaultPlan as _, Image as _, ImageNo as _, ImageSampling as _, Images as _, Moment as _,
    Operation as _, Profile as _, ReadNo as _, Refusal as _, Seed as _, SimClock as _, SimFs as _,
    Torn as _, TracedCall as _, Tries as _,
};
use raftlog::fastlog::vfs::{
    Clock as _, FileKind as _, Fs as _, Held as _, Holder as _, LockError as _, LockMode as _,
    LockState as _, Metadata as _, OpenMode as _, Owner as _, PRIVATE_DIR_MODE as _,
    PRIVATE_FILE_MODE as _, Vfs as _, VfsFile as _, Writers as _, have_same_bytes as _,
    parent_of as _, read_exact_at as _,
};
use raftlog::fastlog::{
    AppliedAndSynced as _, Archive as _, ArchiveDir as _, ArchiveOptions as _, Batch as _,
    BulkReport as _, BulkWriter as _, Counts as _, Error as _, FILL_AHEAD_BYTES as _, FastLog as _,
    Fill as _, Followed as _, Follower as _, LogView as _, Memory as _, OpNo as _,
    OpeningWatch as _, Options as _, PastCache as _, PlacedEntry as _, Purged as _,
    PurgedSegment as _, QUEUE_BYTES as _, Reaching as _, RecordView as _, RecoveryReport as _,
    Refusal as _, SEGMENT_BYTES as _, Standing as _, Stepping as _, Ticket as _, TornTail as _,
    Visit as _, Watermarks as _,
};
use raftlog::inspect::{
    Audience as _, Base64 as _, Checksum as _, Data as _, EntryItem as _, EntryLine as _,
    EntryOptions as _, Error as _, Filter as _, FollowCallbacks as _, GroupView as _, Hex as _,
    LogIdView as _, MembershipView as _, Outcome as _, Overview as _, PayloadMode as _,
    PayloadView as _, RecordItem as _, RecordLine as _, RecordOptions as _, Reopen as _,
    RequestStats as _, SizeBucket as _, SizeStats as _, Source as _, SpaceView as _,
    StableView as _, Stats as _, Status as _, Streamed as _, TermStats as _, TimesView as _,
    UtcTime as _, entries as _, follow as _, in_json as _, json_escaped as _, look as _,
    overview as _, overview_of_node as _, records as _, refuse_without_times as _,
    require_append_times as _, stats as _,
};
use raftlog::migrate::{
    ACCEPTABLE as _, Compared as _, Copied as _, Doors as _, Ends as _, Error as _, GroupPlan as _,
    Loss as _, LossName as _, Migration as _, NoSuchLoss as _, Options as _, Outcome as _,
    Plan as _, RealTargets as _, Source as _, TargetMaker as _, run as _, snapshots_kept as _,
    unmigrated_snapshots_note as _,
};
use raftlog::model::bytes::{
    BytesError as _, Crc32 as _, Crc64 as _, Cursor as _, Field as _, Fields as _,
    InvalidMessage as _, NoMessage as _, Overlong as _, VARINT_LEN_MAX as _, crc32 as _,
    crc32_forcing_bytes as _, crc32_four_bytes as _, crc32_likely_wrong_byte as _,
    crc32_wrong_byte as _, crc32c_before as _, crc32c_resumed as _, crc32c_wrong_byte as _,
    fields as _, first_nonzero as _, put_varint as _, split_varint as _, u16_at as _, u32_at as _,
    u64_at as _, u128_at as _, varint_len_bytes as _,
};
use raftlog::model::event::{
    EntryCount as _, Event as _, Meter as _, Observer as _, Phase as _, Stopped as _,
    Unobserved as _,
};
use raftlog::model::rules::{Checker as _, PurgeMark as _, Surroundings as _};
use raftlog::model::{
    AppendInstant as _, AppendTime as _, ByteOrder as _, Candidate as _, Code as _, Dialect as _,
    Durability as _, Entry as _, EntryExtra as _, EntryFields as _, EntryHead as _, EntryKind as _,
    Fault as _, FaultKind as _, Field as _, Findings as _, GroupId as _, HardState as _,
    HardStateView as _, HeadRun as _, IndexRange as _, IoError as _, KnownFaults as _, LogId as _,
    LogIndex as _, LogState as _, Memberships as _, NodeIds as _, Place as _, Selection as _,
    SelectionError as _, Server as _, Severity as _, SharedBytes as _, SnapshotNote as _,
    SnapshotView as _, StableMap as _, StableValue as _, StateDifference as _, StateFields as _,
    Suffrage as _, Term as _, TimeForm as _, Vote as _, VoteView as _, Zone as _,
};
use raftlog::node::{
    Cluster as _, Container as _, EachHead as _, Evidence as _, HeadVisitor as _, Hindrance as _,
    Identity as _, Log as _, Membership as _, Node as _, Recovery as _, Source as _,
    StoreCheckStats as _,
};
use raftlog::repair::{
    Dropped as _, Error as _, GroupRepair as _, Job as _, Repair as _, Wholeness as _,
    findings as _, run as _,
};
use raftlog::report::archive::{backup_text as _, plan_text as _, restore_text as _};
use raftlog::report::cluster::text as _;
use raftlog::report::difference::text as _;
use raftlog::report::explain::{Explanation as _, Topic as _, list as _, risk as _};
use raftlog::report::findings::{
    brief as _, counts as _, explain_commands as _, lines as _, listed_code as _, text as _,
};
use raftlog::report::html::{
    Bar as _, COLORS as _, Column as _, bars as _, escaped as _, page as _, table as _,
};
use raftlog::report::measured::{html as _, text as _};
use raftlog::report::migration::{done_text as _, losses_text as _, plan_text as _};
use raftlog::report::output::{Output as _, Pipe as _, Stopped as _, tell as _};
use raftlog::report::overview::{View as _, text as _};
use raftlog::report::progress::{Mode as _, Progress as _};
use raftlog::report::repaired::text as _;
use raftlog::report::schema::{NAMES as _, of as _};
use raftlog::report::simulation::{
    Rows as _, answer as _, envelope as _, failed as _, footer as _, header as _, page as _,
    processes as _, replayed as _,
};
use raftlog::report::stream::{Form as _, Items as _, Stream as _, shown_time as _};
use raftlog::report::words::{
    candidate as _, count as _, duration as _, escaped as _, escaped_except_backslashes as _,
    group as _, grouped as _, harmless as _, index_span as _, path as _, place as _, run as _,
    size as _,
};
use raftlog::report::{
    Color as _, Envelope as _, ErrorNote as _, Exit as _, ExitNote as _, Finding as _,
    FindingLine as _, FormatLimits as _, FormatLine as _, Formats as _, Groups as _, Output as _,
    Paint as _, Progress as _, SchemaLine as _, Source as _, SourceFile as _, SourceLayout as _,
    SourceLine as _, Sources as _, StoreVerdict as _, Stream as _, Summary as _, SummaryLine as _,
    Tool as _, Verdicts as _, document as _, line as _,
};
use raftlog::rules::{Checker as _, PurgeMark as _, Surroundings as _};
use raftlog::runbook::strays::{
    Places as _, Verdict as _, process_using_log as _, strays as _, user as _,
};
use raftlog::runbook::{
    Name as _, Node as _, NodeError as _, Render as _, first_duplicate_name as _, render as _,
    twice as _,
};
use raftlog::simulate::oracle::{
    AckStage as _, Action as _, Actions as _, Age as _, FailedCheck as _, GroupContents as _,
    GroupTag as _, Held as _, History as _, MayLose as _, ModePromise as _, Model as _,
    OpNumber as _, Promises as _, Row as _, SYNC_INTERVAL as _, Standing as _, State as _,
    TERM_KEY as _, VOTE_KEYS as _, Waits as _, Wrong as _, diagnose as _, entry_mark as _,
    promise_of as _, raft_fastlog_row as _, row as _, state_mark as _,
};
use raftlog::simulate::process::{
    ChildMessage as _, ProcessResult as _, Round as _, Rounds as _, TOLD_BYTES as _, Task as _,
    Told as _, work as _,
};
use raftlog::simulate::{
    About as _, AckTimes as _, Bound as _, CALLERS as _, Case as _, Check as _, ClusterResult as _,
    Cuts as _, DiskModel as _, DiskShape as _, DiskTimes as _, Engine as _, Error as _,
    FaultResult as _, FileTree as _, Finding as _, FirstBad as _, Flush as _, Flushing as _,
    Found as _, IMAGES as _, JobMoment as _, JobPaths as _, JobResult as _, Mode as _,
    ModeResult as _, Options as _, Order as _, Outcome as _, Picture as _, Promise as _,
    Quantiles as _, Replayed as _, Shape as _, ShapeText as _, Simulated as _, StepList as _,
    Stop as _, Summary as _, TargetJob as _, Windows as _, WorkloadShape as _, busiest_second as _,
    copy_file_tree as _, cut_everywhere as _, cut_power_at_every_moment as _, keep as _,
    measure_disk as _, measured as _, moments_of_job as _, picture as _, replay as _,
    replay_job as _, save_image as _, shape_of as _, simulate as _,
};
use raftlog::store::ahead::{Ahead as _, read_ahead as _};
use raftlog::store::boltdb::{BoltDbSalvage as _, BoltDbSink as _, BoltDbStore as _, PROFILE as _};
use raftlog::store::codec::{
    DecodedHead as _, DecodedLog as _, DecodedVote as _, Encoding as _, Flavor as _,
    HASHICORP_KINDS as _, INDEX_USUAL_MIN as _, Leader as _, LeaderIdForm as _, ValueCodec as _,
    VoteRead as _, WAL_OVERHEAD_BYTES as _, WalBegin as _, WalHead as _, WalLeadingFields as _,
    convert_append_time as _, decode as _, decode_in as _, decode_wal as _, encode as _,
    encode_wal as _, entry_faults as _, hard_state as _, in_time_form as _, integer_fault as _,
    kind_code as _, kind_of as _, odd_integer as _, peer_list as _, raft_hard_state as _,
    raft_kind_of as _, raft_meta as _, read_wal_extensions_len as _, read_wal_leading_fields as _,
    stable_to_store as _, stable_value as _, time_in_form as _, usual_wal_head as _,
    wal_begin as _, wal_extensions as _, wal_head as _, wal_time as _,
};
use raftlog::store::d_engine::DEngineStore as _;
use raftlog::store::detect::{
    Description as _, Detected as _, Layout as _, NAMES_LOST as _, NO_SUCH_PATH as _, Product as _,
    RENAMED as _, detect as _, product_of as _, product_of_commands as _, product_of_requests as _,
};
use raftlog::store::dgraph::{
    CHECKPOINT_KEY as _, DgraphStore as _, GROUP_ID_KEY as _, NODE_ID_KEY as _, SNAPSHOT_KEY as _,
    product_of as _,
};
use raftlog::store::etcd_wal::{
    CLUSTER_ID_KEY as _, EtcdWalSalvage as _, EtcdWalStore as _, EtcdctlBackup as _, Metadata as _,
    NODE_ID_KEY as _, PROFILE as _, Saved as _, SegmentWriter as _, is_segment as _,
    read_etcdctl_backup as _, saved as _, segment_paths as _, store_without_log as _,
};
use raftlog::store::fastlog::{
    ANCHOR_FILE as _, FastLogSalvage as _, FastLogSink as _, FastLogStore as _, PROFILE as _,
    is_part as _, recognise as _,
};
use raftlog::store::follow::{
    Follow as _, FollowVisit as _, Looked as _, PollOutcome as _, not_followable as _, skipped as _,
};
use raftlog::store::open::{
    Damaged as _, OpenOptions as _, Opened as _, SinkOptions as _, can_salvage as _,
    create_sink as _, lock_shared as _, memberships as _, names_first_members as _,
    note_in_target as _, open as _, open_damaged as _, open_watched as _, open_with_archive as _,
    profile as _, purge_mark as _, reads as _, recognised_by as _, records_initial_members as _,
    refuse_group as _, salvages as _, target_notes as _, target_profile as _, target_room as _,
    terms_may_fall as _, with_newest_commit as _,
};
use raftlog::store::raft_engine::{
    LOCK_FILE as _, PROFILE as _, RaftEngineSalvage as _, RaftEngineSink as _,
    RaftEngineStore as _, refused_group as _,
};
use raftlog::store::raft_fastlog::{
    PROFILE as _, RaftFastlogSalvage as _, RaftFastlogSink as _, RaftFastlogStore as _,
    Reading as _,
};
use raftlog::store::raft_wal::{
    META_FILE as _, PROFILE as _, RaftWalSalvage as _, RaftWalSink as _, RaftWalStore as _,
};
use raftlog::store::redb::schemas::{
    KNOWN as _, Schema as _, all as _, default as _, identified_by_codec as _, named as _,
    of_codec as _, of_target as _, profile_of_files as _, told_by as _,
};
use raftlog::store::redb::{
    Beside as _, Names as _, RedbDirectory as _, RedbDirectorySalvage as _, RedbDirectorySink as _,
    RedbFormat as _, RedbOrigin as _, RedbSalvage as _, RedbSchema as _, RedbSink as _,
    RedbStore as _, UnrelatedFiles as _, family_of as _, group_of as _, holds_log as _,
    is_file_a_group as _, name_pattern_of as _, note_in_target as _, origin as _, recognise as _,
    refuse_group as _, uses_one_file_per_group as _,
};
use raftlog::store::releases::{
    EVERY_PATCH as _, LogStore as _, PeersFile as _, Refusal as _, Release as _, Releases as _,
    Server as _, Trouble as _, etcd_restore as _, readers_of_times as _,
};
use raftlog::store::rocksdb::RocksDbStore as _;
use raftlog::store::salvage::{
    DROPPED_MAX as _, DatabaseAheadOfLog as _, Outrun as _, Salvage as _, Salvaged as _,
    StateOrigin as _, StateTaken as _, is_sound as _, merged as _,
};
use raftlog::store::snapshots::etcd::{
    Contents as _, SnapFile as _, head as _, list as _, members as _,
    old_voters_and_new_members as _, prove as _, read_without_checksum as _, recognise as _,
    verify_snap_file as _,
};
use raftlog::store::snapshots::{
    Checked as _, Meta as _, Snapshot as _, Snapshots as _, read_meta as _,
};
use raftlog::store::target::{
    Sealed as _, Target as _, left_to_give as _, missing_owner as _, remove_tree as _,
};
use raftlog::store::{
    Checked as _, Choice as _, Damaged as _, Description as _, Detected as _,
    ENCRYPTED_PAYLOADS as _, Entries as _, Format as _, GroupedStore as _,
    HASHICORP_MEMBERSHIPS as _, HeadPiece as _, HeadRuns as _, Heads as _, Holds as _, Layout as _,
    Level as _, Located as _, LocatedHead as _, LogSink as _, LogSource as _,
    MemberAndCluster as _, NO_LOG_LEFT as _, OpenOptions as _, Opened as _, OpeningStep as _,
    OpeningWatch as _, Product as _, Profile as _, Reading as _, Record as _, RecordChecksum as _,
    RecordRaftState as _, RecordSays as _, RecordScan as _, RecordStatus as _, RedbFormat as _,
    RedbOrigin as _, RedbSchema as _, Room as _, SUPERSEDED_RECORDS as _, SinkOptions as _,
    Snapshot as _, Snapshots as _, Space as _, SpaceEstimator as _, Store as _, StoreError as _,
    StoreFile as _, VoteForm as _, Whose as _, quoted as _, quoted_path as _, rejoin as _,
    unused_name as _, unwatched as _, with_suffix as _,
};
use raftlog::verify::{
    Error as _, Options as _, Outcome as _, Source as _, Verdict as _, verify as _,
};
use raftlog::vfs::full::FullDisk as _;
use raftlog::vfs::os::{
    OsClock as _, OsFs as _, ignores_signal as _, memory_bytes as _, open_direct as _,
    peak_memory_bytes as _, processor as _, processors as _, reader_has_left as _,
};
use raftlog::vfs::overlay::Overlay as _;
use raftlog::vfs::sim::{
    CallNo as _, Choice as _, Damage as _, Decision as _, Dice as _, Disk as _, Fault as _,
    FaultPlan as _, Image as _, ImageNo as _, ImageSampling as _, Images as _, Moment as _,
    Operation as _, Profile as _, ReadNo as _, Refusal as _, Seed as _, SimClock as _, SimFs as _,
    Torn as _, TracedCall as _, Tries as _,
};
use raftlog::vfs::{
    Clock as _, FileKind as _, Fs as _, Held as _, Holder as _, LockError as _, LockMode as _,
    LockState as _, Metadata as _, OpenMode as _, Owner as _, PRIVATE_DIR_MODE as _,
    PRIVATE_FILE_MODE as _, Vfs as _, VfsFile as _, Writers as _, have_same_bytes as _,
    parent_of as _, read_exact_at as _,
};

#[allow(dead_code, deprecated)]
fn methods() {
    let _ = raftlog::archive::Content::next;
    let _ = raftlog::archive::Content::read;
    let _ = raftlog::archive::Content::read_all;
    let _ = raftlog::archive::ContentDigester::add_hole;
    let _ = raftlog::archive::ContentDigester::drop_whole;
    let _ = raftlog::archive::ContentDigester::finish;
    let _ = raftlog::archive::ContentDigester::hole;
    let _ = raftlog::archive::ContentDigester::leave_whole;
    let _ = raftlog::archive::ContentDigester::new;
    let _ = raftlog::archive::ContentDigester::update;
    let _ = raftlog::archive::Digester::finish;
    let _ = raftlog::archive::Digester::full;
    let _ = raftlog::archive::Digester::quick;
    let _ = raftlog::archive::Digester::update;
    let _ = raftlog::archive::FileReader::new;
    let _ = raftlog::archive::FileSink::new;
    let _ = raftlog::archive::Sha::of;
    let _ = raftlog::archive::Unpacker::new;
    let _ = raftlog::backup::Compression::level;
    let _ = raftlog::backup::Compression::new;
    let _ = raftlog::backup::Foreign::words;
    let _ = raftlog::backup::manifest::GroupNote::new;
    let _ = raftlog::backup::manifest::Manifest::stored_bytes;
    let _ = raftlog::backup::manifest::Manifest::total_bytes;
    let _ = raftlog::backup::manifest::Verdict::not_judged;
    let _ = raftlog::backup::manifest::Verdict::of;
    let _ = raftlog::bench::Flush::BATCH;
    let _ = raftlog::bench::LogShape::FULL;
    let _ = raftlog::bench::LogShape::description;
    let _ = raftlog::bench::LogShape::words;
    let _ = raftlog::bench::LogShape::write;
    let _ = raftlog::bench::LogShape::write_etcd;
    let _ = raftlog::bench::LogShape::write_in;
    let _ = raftlog::bench::LogShape::write_redb_with_schema;
    let _ = raftlog::bench::SegmentWriter::create;
    let _ = raftlog::bench::SegmentWriter::entry;
    let _ = raftlog::bench::SegmentWriter::finish;
    let _ = raftlog::bench::SegmentWriter::state;
    let _ = raftlog::bench::Spread::of;
    let _ = raftlog::bench::Spread::of_ratios;
    let _ = raftlog::bench::Strategy::ALL;
    let _ = raftlog::bench::Strategy::as_str;
    let _ = raftlog::bench::cell::Cell::bytes_max;
    let _ = raftlog::bench::cell::Cell::disk_space_needed_bytes;
    let _ = raftlog::bench::cell::Cell::filled_bytes;
    let _ = raftlog::bench::cell::Cell::limit;
    let _ = raftlog::bench::cell::Cell::log_to_open;
    let _ = raftlog::bench::cell::Cell::opened;
    let _ = raftlog::bench::cell::Cell::room_bytes;
    let _ = raftlog::bench::cell::Cell::smallest;
    let _ = raftlog::bench::cell::Engine::ALL;
    let _ = raftlog::bench::cell::Engine::as_str;
    let _ = raftlog::bench::cell::Engine::is_built_in;
    let _ = raftlog::bench::cell::Engine::is_limit;
    let _ = raftlog::bench::cell::Engine::is_peer;
    let _ = raftlog::bench::cell::Mode::ALL;
    let _ = raftlog::bench::cell::Operation::ALL;
    let _ = raftlog::bench::cell::Operation::as_str;
    let _ = raftlog::bench::cell::Workload::ALL;
    let _ = raftlog::bench::cell::Workload::as_str;
    let _ = raftlog::bench::cell::Workload::title;
    let _ = raftlog::bench::choice::Choice::cells;
    let _ = raftlog::bench::choice::Choice::flag_without_effect;
    let _ = raftlog::bench::choice::Choice::unheeded;
    let _ = raftlog::bench::measure::Outcome::refused;
    let _ = raftlog::compare::nodes::Node::new;
    let _ = raftlog::decode::Membership::joint_majority;
    let _ = raftlog::dual::DualLog::catch_up;
    let _ = raftlog::dual::DualLog::compare;
    let _ = raftlog::dual::DualLog::entries;
    let _ = raftlog::dual::DualLog::findings;
    let _ = raftlog::dual::DualLog::groups;
    let _ = raftlog::dual::DualLog::into_logs;
    let _ = raftlog::dual::DualLog::new;
    let _ = raftlog::dual::DualLog::purge;
    let _ = raftlog::dual::DualLog::state;
    let _ = raftlog::dual::DualLog::switch_over;
    let _ = raftlog::dual::DualLog::write;
    let _ = raftlog::fastlog::AppliedAndSynced::index;
    let _ = raftlog::fastlog::AppliedAndSynced::through;
    let _ = raftlog::fastlog::ArchiveDir::compressed;
    let _ = raftlog::fastlog::ArchiveOptions::create;
    let _ = raftlog::fastlog::ArchiveOptions::open;
    let _ = raftlog::fastlog::ArchiveOptions::open_or_create;
    let _ = raftlog::fastlog::Batch::append;
    let _ = raftlog::fastlog::Batch::compact;
    let _ = raftlog::fastlog::Batch::hard_state;
    let _ = raftlog::fastlog::Batch::is_empty;
    let _ = raftlog::fastlog::Batch::name_group;
    let _ = raftlog::fastlog::Batch::new;
    let _ = raftlog::fastlog::Batch::remove_group;
    let _ = raftlog::fastlog::Batch::remove_stable;
    let _ = raftlog::fastlog::Batch::set_stable;
    let _ = raftlog::fastlog::Batch::snapshot_marker;
    let _ = raftlog::fastlog::Batch::snapshot_note;
    let _ = raftlog::fastlog::Batch::start_after;
    let _ = raftlog::fastlog::Batch::truncate;
    let _ = raftlog::fastlog::BulkWriter::append;
    let _ = raftlog::fastlog::BulkWriter::begin_group;
    let _ = raftlog::fastlog::BulkWriter::create;
    let _ = raftlog::fastlog::BulkWriter::seal;
    let _ = raftlog::fastlog::FastLog::close;
    let _ = raftlog::fastlog::FastLog::create;
    let _ = raftlog::fastlog::FastLog::create_group;
    let _ = raftlog::fastlog::FastLog::entries;
    let _ = raftlog::fastlog::FastLog::group;
    let _ = raftlog::fastlog::FastLog::group_or_create;
    let _ = raftlog::fastlog::FastLog::group_watermarks;
    let _ = raftlog::fastlog::FastLog::groups;
    let _ = raftlog::fastlog::FastLog::kept_bytes;
    let _ = raftlog::fastlog::FastLog::now;
    let _ = raftlog::fastlog::FastLog::open;
    let _ = raftlog::fastlog::FastLog::open_or_create;
    let _ = raftlog::fastlog::FastLog::promise;
    let _ = raftlog::fastlog::FastLog::purge;
    let _ = raftlog::fastlog::FastLog::read;
    let _ = raftlog::fastlog::FastLog::recovery;
    let _ = raftlog::fastlog::FastLog::settings;
    let _ = raftlog::fastlog::FastLog::state;
    let _ = raftlog::fastlog::FastLog::step;
    let _ = raftlog::fastlog::FastLog::submit;
    let _ = raftlog::fastlog::FastLog::sync;
    let _ = raftlog::fastlog::FastLog::wait_until;
    let _ = raftlog::fastlog::FastLog::watermarks;
    let _ = raftlog::fastlog::FastLog::write;
    let _ = raftlog::fastlog::Follower::begun;
    let _ = raftlog::fastlog::Follower::look;
    let _ = raftlog::fastlog::LogView::anchor;
    let _ = raftlog::fastlog::LogView::counts;
    let _ = raftlog::fastlog::LogView::entries;
    let _ = raftlog::fastlog::LogView::faults;
    let _ = raftlog::fastlog::LogView::follower;
    let _ = raftlog::fastlog::LogView::groups;
    let _ = raftlog::fastlog::LogView::head_runs;
    let _ = raftlog::fastlog::LogView::heads;
    let _ = raftlog::fastlog::LogView::history;
    let _ = raftlog::fastlog::LogView::last;
    let _ = raftlog::fastlog::LogView::open;
    let _ = raftlog::fastlog::LogView::open_live;
    let _ = raftlog::fastlog::LogView::open_split;
    let _ = raftlog::fastlog::LogView::open_watched;
    let _ = raftlog::fastlog::LogView::open_with_archive;
    let _ = raftlog::fastlog::LogView::paths;
    let _ = raftlog::fastlog::LogView::records;
    let _ = raftlog::fastlog::LogView::state;
    let _ = raftlog::fastlog::LogView::torn;
    let _ = raftlog::fastlog::Memory::EAGER;
    let _ = raftlog::fastlog::Memory::LAZY;
    let _ = raftlog::fastlog::Options::with_archive;
    let _ = raftlog::fastlog::Ticket::ack;
    let _ = raftlog::fastlog::Ticket::op;
    let _ = raftlog::fastlog::Ticket::outcome;
    let _ = raftlog::fastlog::Ticket::reaching;
    let _ = raftlog::fastlog::Ticket::wait;
    let _ = raftlog::fastlog::Ticket::wait_for;
    let _ = raftlog::fastlog::Ticket::wait_until;
    let _ = raftlog::fastlog::Watermarks::at;
    let _ = raftlog::fastlog::format::Anchor::decode;
    let _ = raftlog::fastlog::format::Anchor::encode;
    let _ = raftlog::fastlog::format::Anchor::offset;
    let _ = raftlog::fastlog::format::EntriesRecord::walk;
    let _ = raftlog::fastlog::format::EntryView::decode;
    let _ = raftlog::fastlog::format::EntryView::to_entry;
    let _ = raftlog::fastlog::format::EntryWalk::next_entry;
    let _ = raftlog::fastlog::format::EntryWalk::next_sizes;
    let _ = raftlog::fastlog::format::Found::at_start;
    let _ = raftlog::fastlog::format::Found::plausible;
    let _ = raftlog::fastlog::format::Frame::len_bytes;
    let _ = raftlog::fastlog::format::FrameType::ALL;
    let _ = raftlog::fastlog::format::FrameType::number;
    let _ = raftlog::fastlog::format::Masked::crc;
    let _ = raftlog::fastlog::format::Op::name;
    let _ = raftlog::fastlog::format::Payload::base;
    let _ = raftlog::fastlog::format::Payload::bounds;
    let _ = raftlog::fastlog::format::Payload::bytes;
    let _ = raftlog::fastlog::format::Payload::clear;
    let _ = raftlog::fastlog::format::Payload::compaction;
    let _ = raftlog::fastlog::format::Payload::entries;
    let _ = raftlog::fastlog::format::Payload::frames;
    let _ = raftlog::fastlog::format::Payload::group;
    let _ = raftlog::fastlog::format::Payload::group_removal;
    let _ = raftlog::fastlog::format::Payload::hard_state;
    let _ = raftlog::fastlog::format::Payload::in_memory_of;
    let _ = raftlog::fastlog::format::Payload::into_parts;
    let _ = raftlog::fastlog::format::Payload::is_empty;
    let _ = raftlog::fastlog::format::Payload::seal;
    let _ = raftlog::fastlog::format::Payload::snapshot_marker;
    let _ = raftlog::fastlog::format::Payload::snapshot_note;
    let _ = raftlog::fastlog::format::Payload::stable_delete;
    let _ = raftlog::fastlog::format::Payload::stable_put;
    let _ = raftlog::fastlog::format::Payload::truncation;
    let _ = raftlog::fastlog::format::Records::new;
    let _ = raftlog::fastlog::format::Records::next_record;
    let _ = raftlog::fastlog::format::Salt::checksum;
    let _ = raftlog::fastlog::format::Salt::new;
    let _ = raftlog::fastlog::format::SegmentHeader::decode;
    let _ = raftlog::fastlog::format::SegmentHeader::encode;
    let _ = raftlog::fastlog::format::SegmentNo::file_name;
    let _ = raftlog::fastlog::format::SegmentNo::from_file_name;
    let _ = raftlog::fastlog::format::SegmentNo::next;
    let _ = raftlog::fastlog::format::Sequence::next;
    let _ = raftlog::fastlog::format::SnapshotFields::to_note;
    let _ = raftlog::fastlog::format::SyncSlot::decode;
    let _ = raftlog::fastlog::format::SyncSlot::encode;
    let _ = raftlog::fastlog::format::SyncSlot::offset;
    let _ = raftlog::fastlog::format::TooLarge::NANOSECONDS;
    let _ = raftlog::fastlog::limits::Limit::within;
    let _ = raftlog::fastlog::model::AppendInstant::ZERO_UNIX_SECONDS;
    let _ = raftlog::fastlog::model::AppendInstant::is_zero;
    let _ = raftlog::fastlog::model::AppendTime::instant;
    let _ = raftlog::fastlog::model::Code::ALL;
    let _ = raftlog::fastlog::model::Code::as_str;
    let _ = raftlog::fastlog::model::Code::severity;
    let _ = raftlog::fastlog::model::Code::title;
    let _ = raftlog::fastlog::model::Entry::command;
    let _ = raftlog::fastlog::model::Entry::difference;
    let _ = raftlog::fastlog::model::Entry::extensions_bytes;
    let _ = raftlog::fastlog::model::Entry::head;
    let _ = raftlog::fastlog::model::Entry::id;
    let _ = raftlog::fastlog::model::Entry::payload_bytes;
    let _ = raftlog::fastlog::model::EntryFields::EXACT;
    let _ = raftlog::fastlog::model::EntryFields::MEANING;
    let _ = raftlog::fastlog::model::EntryKind::ALL;
    let _ = raftlog::fastlog::model::EntryKind::as_str;
    let _ = raftlog::fastlog::model::Fault::as_severity;
    let _ = raftlog::fastlog::model::Fault::at;
    let _ = raftlog::fastlog::model::Fault::at_index;
    let _ = raftlog::fastlog::model::Fault::at_term;
    let _ = raftlog::fastlog::model::Fault::in_group;
    let _ = raftlog::fastlog::model::Fault::new;
    let _ = raftlog::fastlog::model::Fault::repeats;
    let _ = raftlog::fastlog::model::FaultKind::expected;
    let _ = raftlog::fastlog::model::FaultKind::found;
    let _ = raftlog::fastlog::model::Findings::KEPT_PER_CODE;
    let _ = raftlog::fastlog::model::Findings::add;
    let _ = raftlog::fastlog::model::Findings::codes_in_error;
    let _ = raftlog::fastlog::model::Findings::complete;
    let _ = raftlog::fastlog::model::Findings::count;
    let _ = raftlog::fastlog::model::Findings::errors;
    let _ = raftlog::fastlog::model::Findings::errors_of;
    let _ = raftlog::fastlog::model::Findings::fill_in_entry_details;
    let _ = raftlog::fastlog::model::Findings::infos;
    let _ = raftlog::fastlog::model::Findings::into_sorted;
    let _ = raftlog::fastlog::model::Findings::is_sound;
    let _ = raftlog::fastlog::model::Findings::kept;
    let _ = raftlog::fastlog::model::Findings::merge;
    let _ = raftlog::fastlog::model::Findings::total;
    let _ = raftlog::fastlog::model::Findings::warnings;
    let _ = raftlog::fastlog::model::Findings::without_infos;
    let _ = raftlog::fastlog::model::Findings::worst;
    let _ = raftlog::fastlog::model::GroupId::name;
    let _ = raftlog::fastlog::model::GroupId::named;
    let _ = raftlog::fastlog::model::HeadRun::behind_first;
    let _ = raftlog::fastlog::model::HeadRun::join;
    let _ = raftlog::fastlog::model::HeadRun::single;
    let _ = raftlog::fastlog::model::HeadRun::without_first;
    let _ = raftlog::fastlog::model::IndexRange::ALL;
    let _ = raftlog::fastlog::model::IndexRange::contains;
    let _ = raftlog::fastlog::model::IndexRange::count;
    let _ = raftlog::fastlog::model::IndexRange::first;
    let _ = raftlog::fastlog::model::IndexRange::intersection;
    let _ = raftlog::fastlog::model::IndexRange::last;
    let _ = raftlog::fastlog::model::IndexRange::new;
    let _ = raftlog::fastlog::model::IndexRange::single;
    let _ = raftlog::fastlog::model::IndexRange::words;
    let _ = raftlog::fastlog::model::IoError::at;
    let _ = raftlog::fastlog::model::KnownFaults::has;
    let _ = raftlog::fastlog::model::KnownFaults::of;
    let _ = raftlog::fastlog::model::LogIndex::next;
    let _ = raftlog::fastlog::model::LogIndex::previous;
    let _ = raftlog::fastlog::model::LogState::committed_id;
    let _ = raftlog::fastlog::model::LogState::differences;
    let _ = raftlog::fastlog::model::LogState::repeats_hard_state;
    let _ = raftlog::fastlog::model::LogState::snapshot_id;
    let _ = raftlog::fastlog::model::Selection::ALL;
    let _ = raftlog::fastlog::model::Selection::needs_highest;
    let _ = raftlog::fastlog::model::Selection::resolve;
    let _ = raftlog::fastlog::model::Severity::as_str;
    let _ = raftlog::fastlog::model::SharedBytes::detached;
    let _ = raftlog::fastlog::model::SharedBytes::held_bytes;
    let _ = raftlog::fastlog::model::SharedBytes::is_empty;
    let _ = raftlog::fastlog::model::SharedBytes::len;
    let _ = raftlog::fastlog::model::SharedBytes::slice;
    let _ = raftlog::fastlog::model::StableValue::as_u64;
    let _ = raftlog::fastlog::model::StableValue::bytes;
    let _ = raftlog::fastlog::model::StableValue::means_same;
    let _ = raftlog::fastlog::model::StateFields::EXACT;
    let _ = raftlog::fastlog::model::StateFields::MEANING;
    let _ = raftlog::fastlog::model::Suffrage::as_str;
    let _ = raftlog::fastlog::model::Suffrage::of_code;
    let _ = raftlog::fastlog::model::VoteView::number;
    let _ = raftlog::fastlog::model::bytes::BytesError::offset_bytes;
    let _ = raftlog::fastlog::model::bytes::BytesError::place;
    let _ = raftlog::fastlog::model::bytes::Crc32::new;
    let _ = raftlog::fastlog::model::bytes::Crc32::resumed;
    let _ = raftlog::fastlog::model::bytes::Crc32::update;
    let _ = raftlog::fastlog::model::bytes::Crc32::value;
    let _ = raftlog::fastlog::model::bytes::Crc64::new;
    let _ = raftlog::fastlog::model::bytes::Crc64::update;
    let _ = raftlog::fastlog::model::bytes::Crc64::value;
    let _ = raftlog::fastlog::model::bytes::Cursor::checked_len;
    let _ = raftlog::fastlog::model::bytes::Cursor::i32_be;
    let _ = raftlog::fastlog::model::bytes::Cursor::i32_le;
    let _ = raftlog::fastlog::model::bytes::Cursor::i64_be;
    let _ = raftlog::fastlog::model::bytes::Cursor::i64_le;
    let _ = raftlog::fastlog::model::bytes::Cursor::is_empty;
    let _ = raftlog::fastlog::model::bytes::Cursor::new;
    let _ = raftlog::fastlog::model::bytes::Cursor::offset_bytes;
    let _ = raftlog::fastlog::model::bytes::Cursor::place_ahead;
    let _ = raftlog::fastlog::model::bytes::Cursor::place_since;
    let _ = raftlog::fastlog::model::bytes::Cursor::position;
    let _ = raftlog::fastlog::model::bytes::Cursor::remaining;
    let _ = raftlog::fastlog::model::bytes::Cursor::rest;
    let _ = raftlog::fastlog::model::bytes::Cursor::since;
    let _ = raftlog::fastlog::model::bytes::Cursor::skip;
    let _ = raftlog::fastlog::model::bytes::Cursor::sub;
    let _ = raftlog::fastlog::model::bytes::Cursor::take;
    let _ = raftlog::fastlog::model::bytes::Cursor::take_counted;
    let _ = raftlog::fastlog::model::bytes::Cursor::u128_be;
    let _ = raftlog::fastlog::model::bytes::Cursor::u128_le;
    let _ = raftlog::fastlog::model::bytes::Cursor::u16_be;
    let _ = raftlog::fastlog::model::bytes::Cursor::u16_le;
    let _ = raftlog::fastlog::model::bytes::Cursor::u32_be;
    let _ = raftlog::fastlog::model::bytes::Cursor::u32_le;
    let _ = raftlog::fastlog::model::bytes::Cursor::u64_be;
    let _ = raftlog::fastlog::model::bytes::Cursor::u64_le;
    let _ = raftlog::fastlog::model::bytes::Cursor::u8;
    let _ = raftlog::fastlog::model::bytes::Cursor::varint;
    let _ = raftlog::fastlog::model::bytes::Fields::is_unfinished;
    let _ = raftlog::fastlog::model::bytes::Fields::rest;
    let _ = raftlog::fastlog::model::event::Meter::entries;
    let _ = raftlog::fastlog::model::event::Meter::entry;
    let _ = raftlog::fastlog::model::event::Meter::finish;
    let _ = raftlog::fastlog::model::event::Meter::reached;
    let _ = raftlog::fastlog::model::event::Meter::report_now;
    let _ = raftlog::fastlog::model::event::Meter::start;
    let _ = raftlog::fastlog::model::event::Meter::waited;
    let _ = raftlog::fastlog::model::event::Phase::as_str;
    let _ = raftlog::fastlog::model::event::Phase::counts_bytes;
    let _ = raftlog::fastlog::model::event::Phase::units;
    let _ = raftlog::fastlog::model::rules::Checker::check_entry;
    let _ = raftlog::fastlog::model::rules::Checker::check_run;
    let _ = raftlog::fastlog::model::rules::Checker::entry;
    let _ = raftlog::fastlog::model::rules::Checker::finish;
    let _ = raftlog::fastlog::model::rules::Checker::finish_with;
    let _ = raftlog::fastlog::model::rules::Checker::has_membership;
    let _ = raftlog::fastlog::model::rules::Checker::membership;
    let _ = raftlog::fastlog::model::rules::Checker::new;
    let _ = raftlog::fastlog::model::rules::Checker::record_membership;
    let _ = raftlog::fastlog::model::rules::Checker::run;
    let _ = raftlog::fastlog::model::rules::Checker::skip_unreadable;
    let _ = raftlog::fastlog::model::rules::Checker::unreadable;
    let _ = raftlog::fastlog::model::rules::Surroundings::of;
    let _ = raftlog::fastlog::policy::Age::bound;
    let _ = raftlog::fastlog::policy::Durability::ALL;
    let _ = raftlog::fastlog::policy::Durability::as_i8;
    let _ = raftlog::fastlog::policy::Durability::as_str;
    let _ = raftlog::fastlog::policy::Durability::from_i8;
    let _ = raftlog::fastlog::policy::Promise::ack_of;
    let _ = raftlog::fastlog::policy::Promise::of;
    let _ = raftlog::fastlog::vfs::full::FullDisk::left_bytes;
    let _ = raftlog::fastlog::vfs::full::FullDisk::over;
    let _ = raftlog::fastlog::vfs::full::FullDisk::reporting_free_space;
    let _ = raftlog::fastlog::vfs::full::FullDisk::telling;
    let _ = raftlog::fastlog::vfs::overlay::Overlay::held_bytes;
    let _ = raftlog::fastlog::vfs::overlay::Overlay::new;
    let _ = raftlog::fastlog::vfs::sim::Dice::below;
    let _ = raftlog::fastlog::vfs::sim::Dice::index;
    let _ = raftlog::fastlog::vfs::sim::Dice::new;
    let _ = raftlog::fastlog::vfs::sim::Dice::next_u64;
    let _ = raftlog::fastlog::vfs::sim::Disk::damaged;
    let _ = raftlog::fastlog::vfs::sim::Disk::images;
    let _ = raftlog::fastlog::vfs::sim::Disk::new;
    let _ = raftlog::fastlog::vfs::sim::Disk::next_call;
    let _ = raftlog::fastlog::vfs::sim::Disk::profile;
    let _ = raftlog::fastlog::vfs::sim::Disk::with_profile;
    let _ = raftlog::fastlog::vfs::sim::FaultPlan::at;
    let _ = raftlog::fastlog::vfs::sim::FaultPlan::at_read;
    let _ = raftlog::fastlog::vfs::sim::FaultPlan::new;
    let _ = raftlog::fastlog::vfs::sim::Images::build;
    let _ = raftlog::fastlog::vfs::sim::Images::choose;
    let _ = raftlog::fastlog::vfs::sim::Images::decisions;
    let _ = raftlog::fastlog::vfs::sim::Images::digest;
    let _ = raftlog::fastlog::vfs::sim::Images::distinct;
    let _ = raftlog::fastlog::vfs::sim::Images::is_empty;
    let _ = raftlog::fastlog::vfs::sim::Images::is_exhaustive;
    let _ = raftlog::fastlog::vfs::sim::Images::len;
    let _ = raftlog::fastlog::vfs::sim::Operation::is_sync;
    let _ = raftlog::fastlog::vfs::sim::Operation::name;
    let _ = raftlog::fastlog::vfs::sim::Profile::ALL;
    let _ = raftlog::fastlog::vfs::sim::Profile::as_str;
    let _ = raftlog::fastlog::vfs::sim::Profile::from_name;
    let _ = raftlog::fastlog::vfs::sim::Refusal::error;
    let _ = raftlog::fastlog::vfs::sim::Seed::part;
    let _ = raftlog::fastlog::vfs::sim::SimClock::advance;
    let _ = raftlog::fastlog::vfs::sim::SimClock::new;
    let _ = raftlog::fastlog::vfs::sim::SimClock::starting_at;
    let _ = raftlog::fastlog::vfs::sim::SimFs::calls;
    let _ = raftlog::fastlog::vfs::sim::SimFs::disk;
    let _ = raftlog::fastlog::vfs::sim::SimFs::faults_hit;
    let _ = raftlog::fastlog::vfs::sim::SimFs::new;
    let _ = raftlog::fastlog::vfs::sim::SimFs::on;
    let _ = raftlog::fastlog::vfs::sim::SimFs::set_faults;
    let _ = raftlog::fastlog::vfs::sim::SimFs::start_trace;
    let _ = raftlog::fastlog::vfs::sim::SimFs::take_trace;
    let _ = raftlog::fastlog::vfs::sim::SimFs::unwatch;
    let _ = raftlog::fastlog::vfs::sim::Torn::as_str;
    let _ = raftlog::inspect::Checksum::as_str;
    let _ = raftlog::inspect::Filter::is_for_contents;
    let _ = raftlog::inspect::Filter::is_for_times;
    let _ = raftlog::inspect::Filter::selects_by_contents;
    let _ = raftlog::inspect::Filter::selects_by_time;
    let _ = raftlog::inspect::GroupView::is_etcds;
    let _ = raftlog::inspect::GroupView::is_from_etcd;
    let _ = raftlog::inspect::Overview::own_server;
    let _ = raftlog::inspect::PayloadMode::ALL;
    let _ = raftlog::inspect::PayloadMode::as_str;
    let _ = raftlog::inspect::PayloadView::of;
    let _ = raftlog::inspect::Status::as_str;
    let _ = raftlog::inspect::Streamed::worst;
    let _ = raftlog::inspect::TimesView::seconds;
    let _ = raftlog::inspect::UtcTime::of;
    let _ = raftlog::inspect::UtcTime::seconds_since;
    let _ = raftlog::migrate::LossName::ALL;
    let _ = raftlog::migrate::LossName::as_str;
    let _ = raftlog::migrate::LossName::is_only_reported;
    let _ = raftlog::migrate::LossName::meaning;
    let _ = raftlog::migrate::LossName::needs_no_acceptance;
    let _ = raftlog::migrate::Options::to;
    let _ = raftlog::node::Cluster::can_go_on_without_peers_json;
    let _ = raftlog::node::Cluster::committed;
    let _ = raftlog::node::Cluster::given;
    let _ = raftlog::node::Cluster::given_voter_count;
    let _ = raftlog::node::Cluster::hindrance;
    let _ = raftlog::node::Cluster::is_voter;
    let _ = raftlog::node::Cluster::is_whole_without_files;
    let _ = raftlog::node::Cluster::likely_id;
    let _ = raftlog::node::Cluster::majority;
    let _ = raftlog::node::Cluster::majority_size;
    let _ = raftlog::node::Cluster::may_lead;
    let _ = raftlog::node::Cluster::name;
    let _ = raftlog::node::Cluster::not_member_since;
    let _ = raftlog::node::Cluster::server_count;
    let _ = raftlog::node::Cluster::servers;
    let _ = raftlog::node::Cluster::voter_count;
    let _ = raftlog::node::Cluster::voters;
    let _ = raftlog::node::Cluster::votes;
    let _ = raftlog::node::Cluster::without;
    let _ = raftlog::node::Identity::is_proven;
    let _ = raftlog::node::Log::committed;
    let _ = raftlog::node::Log::committed_index;
    let _ = raftlog::node::Log::gaps;
    let _ = raftlog::node::Log::recency;
    let _ = raftlog::node::Membership::has_ids;
    let _ = raftlog::node::Membership::joint_majority;
    let _ = raftlog::node::Membership::means_same;
    let _ = raftlog::node::Membership::of_snapshot;
    let _ = raftlog::node::Membership::voter_sets;
    let _ = raftlog::node::Membership::voters;
    let _ = raftlog::node::Node::findings;
    let _ = raftlog::node::Node::log;
    let _ = raftlog::node::Node::obstacle;
    let _ = raftlog::node::Node::read;
    let _ = raftlog::repair::Repair::is_exact;
    let _ = raftlog::repair::Repair::is_needed;
    let _ = raftlog::repair::Repair::misses_entries;
    let _ = raftlog::repair::Repair::wholeness;
    let _ = raftlog::report::Exit::ALL;
    let _ = raftlog::report::Exit::code;
    let _ = raftlog::report::Exit::is_failure;
    let _ = raftlog::report::Exit::is_operational;
    let _ = raftlog::report::Exit::more_serious;
    let _ = raftlog::report::Exit::name;
    let _ = raftlog::report::Exit::or_graver;
    let _ = raftlog::report::Formats::text;
    let _ = raftlog::report::Paint::PLAIN;
    let _ = raftlog::report::Paint::is_colored;
    let _ = raftlog::report::Paint::of;
    let _ = raftlog::report::Source::size_bytes;
    let _ = raftlog::report::Source::unknown;
    let _ = raftlog::report::StoreVerdict::of_archive;
    let _ = raftlog::report::StoreVerdict::of_failure;
    let _ = raftlog::report::StoreVerdict::of_store;
    let _ = raftlog::report::StoreVerdict::text;
    let _ = raftlog::report::Summary::of;
    let _ = raftlog::report::Tool::THIS;
    let _ = raftlog::report::explain::Topic::all;
    let _ = raftlog::report::explain::Topic::named;
    let _ = raftlog::report::explain::Topic::text;
    let _ = raftlog::report::output::Output::finish;
    let _ = raftlog::report::output::Output::flush;
    let _ = raftlog::report::output::Output::flush_periodically;
    let _ = raftlog::report::output::Output::flush_when_idle;
    let _ = raftlog::report::output::Output::pipe;
    let _ = raftlog::report::output::Output::stdout;
    let _ = raftlog::report::output::Output::to;
    let _ = raftlog::report::output::Output::write;
    let _ = raftlog::report::output::Pipe::append;
    let _ = raftlog::report::progress::Progress::end;
    let _ = raftlog::report::progress::Progress::new;
    let _ = raftlog::report::progress::Progress::on;
    let _ = raftlog::report::simulation::Rows::heading;
    let _ = raftlog::report::simulation::Rows::new;
    let _ = raftlog::report::simulation::Rows::row;
    let _ = raftlog::report::stream::Stream::begin;
    let _ = raftlog::report::stream::Stream::end;
    let _ = raftlog::report::stream::Stream::entry;
    let _ = raftlog::report::stream::Stream::findings;
    let _ = raftlog::report::stream::Stream::flush;
    let _ = raftlog::report::stream::Stream::found;
    let _ = raftlog::report::stream::Stream::highlight;
    let _ = raftlog::report::stream::Stream::mark;
    let _ = raftlog::report::stream::Stream::new;
    let _ = raftlog::report::stream::Stream::record;
    let _ = raftlog::report::stream::Stream::shown;
    let _ = raftlog::report::stream::Stream::shown_count;
    let _ = raftlog::runbook::Name::ALL;
    let _ = raftlog::runbook::Name::as_str;
    let _ = raftlog::runbook::Render::ALL;
    let _ = raftlog::runbook::Render::as_str;
    let _ = raftlog::simulate::Check::ALL;
    let _ = raftlog::simulate::Check::as_str;
    let _ = raftlog::simulate::Check::title;
    let _ = raftlog::simulate::Check::word;
    let _ = raftlog::simulate::Engine::ALL;
    let _ = raftlog::simulate::Engine::as_str;
    let _ = raftlog::simulate::Flushing::SMALL_BATCH;
    let _ = raftlog::simulate::Mode::all;
    let _ = raftlog::simulate::Mode::flags;
    let _ = raftlog::simulate::Mode::grid;
    let _ = raftlog::simulate::ModeResult::hazards;
    let _ = raftlog::simulate::Options::assumptions;
    let _ = raftlog::simulate::Options::of_raft_fastlog;
    let _ = raftlog::simulate::Shape::usual;
    let _ = raftlog::simulate::ShapeText::applied_to;
    let _ = raftlog::simulate::ShapeText::of;
    let _ = raftlog::simulate::ShapeText::over;
    let _ = raftlog::simulate::Simulated::of_case;
    let _ = raftlog::simulate::Simulated::of_processes;
    let _ = raftlog::simulate::Simulated::summary;
    let _ = raftlog::simulate::StepList::contains;
    let _ = raftlog::simulate::StepList::is_empty;
    let _ = raftlog::simulate::StepList::with;
    let _ = raftlog::simulate::Stop::ask;
    let _ = raftlog::simulate::Stop::flow;
    let _ = raftlog::simulate::Stop::is_asked;
    let _ = raftlog::simulate::Stop::is_requested;
    let _ = raftlog::simulate::oracle::AckStage::as_str;
    let _ = raftlog::simulate::oracle::Age::bound;
    let _ = raftlog::simulate::oracle::FailedCheck::at;
    let _ = raftlog::simulate::oracle::FailedCheck::lost_life;
    let _ = raftlog::simulate::oracle::FailedCheck::of;
    let _ = raftlog::simulate::oracle::GroupContents::holds;
    let _ = raftlog::simulate::oracle::GroupContents::id_at;
    let _ = raftlog::simulate::oracle::GroupContents::next;
    let _ = raftlog::simulate::oracle::GroupTag::of;
    let _ = raftlog::simulate::oracle::History::accept;
    let _ = raftlog::simulate::oracle::History::accepted;
    let _ = raftlog::simulate::oracle::History::acknowledge;
    let _ = raftlog::simulate::oracle::History::call_begins;
    let _ = raftlog::simulate::oracle::History::called_durable;
    let _ = raftlog::simulate::oracle::History::disk_took;
    let _ = raftlog::simulate::oracle::History::fitting;
    let _ = raftlog::simulate::oracle::History::from_here;
    let _ = raftlog::simulate::oracle::History::groups_hit;
    let _ = raftlog::simulate::oracle::History::has_digest_after;
    let _ = raftlog::simulate::oracle::History::intact;
    let _ = raftlog::simulate::oracle::History::intact_prefix;
    let _ = raftlog::simulate::oracle::History::is_after;
    let _ = raftlog::simulate::oracle::History::last_count_with_digest;
    let _ = raftlog::simulate::oracle::History::longest_flush;
    let _ = raftlog::simulate::oracle::History::loss;
    let _ = raftlog::simulate::oracle::History::losses;
    let _ = raftlog::simulate::oracle::History::model;
    let _ = raftlog::simulate::oracle::History::model_after;
    let _ = raftlog::simulate::oracle::History::new;
    let _ = raftlog::simulate::oracle::History::op;
    let _ = raftlog::simulate::oracle::History::opening_begins;
    let _ = raftlog::simulate::oracle::History::promises;
    let _ = raftlog::simulate::oracle::History::record_reported_durable;
    let _ = raftlog::simulate::oracle::History::seen;
    let _ = raftlog::simulate::oracle::History::standing;
    let _ = raftlog::simulate::oracle::History::starting_with;
    let _ = raftlog::simulate::oracle::History::state_after;
    let _ = raftlog::simulate::oracle::History::states;
    let _ = raftlog::simulate::oracle::History::surely_seen;
    let _ = raftlog::simulate::oracle::History::synced;
    let _ = raftlog::simulate::oracle::History::take_back;
    let _ = raftlog::simulate::oracle::History::take_back_unanswered;
    let _ = raftlog::simulate::oracle::Model::admits;
    let _ = raftlog::simulate::oracle::Model::apply;
    let _ = raftlog::simulate::oracle::Model::digest;
    let _ = raftlog::simulate::oracle::Model::group;
    let _ = raftlog::simulate::oracle::Model::groups;
    let _ = raftlog::simulate::oracle::Model::state;
    let _ = raftlog::simulate::oracle::Promises::promised;
    let _ = raftlog::simulate::process::Rounds::ended_early;
    let _ = raftlog::simulate::process::Rounds::finish;
    let _ = raftlog::simulate::process::Rounds::judge;
    let _ = raftlog::simulate::process::Rounds::new;
    let _ = raftlog::simulate::process::Rounds::next_round;
    let _ = raftlog::simulate::process::Told::decode_all;
    let _ = raftlog::simulate::process::Told::encode;
    let _ = raftlog::store::Checked::add;
    let _ = raftlog::store::Format::ALL;
    let _ = raftlog::store::Format::as_str;
    let _ = raftlog::store::Format::can_be_followed;
    let _ = raftlog::store::Format::is_cured_by_copy;
    let _ = raftlog::store::Format::is_followed;
    let _ = raftlog::store::Format::is_gapless;
    let _ = raftlog::store::Format::is_repaired_after;
    let _ = raftlog::store::Format::repair_may_help_with;
    let _ = raftlog::store::Format::stays_small;
    let _ = raftlog::store::Format::why_not_smaller;
    let _ = raftlog::store::GroupedStore::formats;
    let _ = raftlog::store::GroupedStore::new;
    let _ = raftlog::store::Level::as_str;
    let _ = raftlog::store::Located::into_head;
    let _ = raftlog::store::MemberAndCluster::of;
    let _ = raftlog::store::Profile::keeps_kind;
    let _ = raftlog::store::RecordChecksum::as_str;
    let _ = raftlog::store::RecordStatus::as_str;
    let _ = raftlog::store::Space::add;
    let _ = raftlog::store::SpaceEstimator::at_most_bytes;
    let _ = raftlog::store::SpaceEstimator::entry_bytes;
    let _ = raftlog::store::SpaceEstimator::file_bytes;
    let _ = raftlog::store::SpaceEstimator::group_bytes;
    let _ = raftlog::store::SpaceEstimator::of;
    let _ = raftlog::store::StoreError::plain;
    let _ = raftlog::store::StoreError::without_candidates;
    let _ = raftlog::store::boltdb::BoltDbSalvage::open;
    let _ = raftlog::store::boltdb::BoltDbSink::create;
    let _ = raftlog::store::boltdb::BoltDbStore::evidence;
    let _ = raftlog::store::boltdb::BoltDbStore::open;
    let _ = raftlog::store::codec::DecodedLog::head;
    let _ = raftlog::store::codec::ValueCodec::ALL;
    let _ = raftlog::store::codec::ValueCodec::as_str;
    let _ = raftlog::store::codec::ValueCodec::command;
    let _ = raftlog::store::codec::ValueCodec::decode_in;
    let _ = raftlog::store::codec::ValueCodec::encode;
    let _ = raftlog::store::codec::ValueCodec::encoded_command;
    let _ = raftlog::store::codec::ValueCodec::hard_state;
    let _ = raftlog::store::codec::ValueCodec::has_records;
    let _ = raftlog::store::codec::ValueCodec::head_in;
    let _ = raftlog::store::codec::ValueCodec::is_of_openraft;
    let _ = raftlog::store::codec::ValueCodec::is_of_raft_rs;
    let _ = raftlog::store::codec::ValueCodec::is_weak;
    let _ = raftlog::store::codec::ValueCodec::log_id;
    let _ = raftlog::store::codec::ValueCodec::may_match_by_chance;
    let _ = raftlog::store::codec::ValueCodec::membership_dialect;
    let _ = raftlog::store::codec::ValueCodec::memberships;
    let _ = raftlog::store::codec::ValueCodec::number;
    let _ = raftlog::store::codec::ValueCodec::proven_term;
    let _ = raftlog::store::codec::ValueCodec::proven_term_and_kind;
    let _ = raftlog::store::codec::ValueCodec::proves;
    let _ = raftlog::store::codec::ValueCodec::proves_kind;
    let _ = raftlog::store::codec::ValueCodec::snapshot;
    let _ = raftlog::store::codec::ValueCodec::term_and_kind_if_index_matches;
    let _ = raftlog::store::codec::ValueCodec::term_if_index_matches;
    let _ = raftlog::store::d_engine::DEngineStore::evidence;
    let _ = raftlog::store::d_engine::DEngineStore::open;
    let _ = raftlog::store::detect::Description::conversion_for_server;
    let _ = raftlog::store::detect::Description::is_doubled_by;
    let _ = raftlog::store::detect::Description::lock_files;
    let _ = raftlog::store::detect::Description::of;
    let _ = raftlog::store::detect::Description::product;
    let _ = raftlog::store::detect::Description::why_same_node_as;
    let _ = raftlog::store::detect::Layout::opened;
    let _ = raftlog::store::detect::Layout::used_by;
    let _ = raftlog::store::detect::Product::as_str;
    let _ = raftlog::store::detect::Product::first_release_knowing;
    let _ = raftlog::store::detect::Product::knows_request_from;
    let _ = raftlog::store::detect::Product::reads_times;
    let _ = raftlog::store::detect::Product::server;
    let _ = raftlog::store::detect::Product::snapshot_command;
    let _ = raftlog::store::dgraph::DgraphStore::evidence;
    let _ = raftlog::store::dgraph::DgraphStore::open;
    let _ = raftlog::store::etcd_wal::EtcdWalSalvage::open;
    let _ = raftlog::store::etcd_wal::EtcdWalStore::evidence;
    let _ = raftlog::store::etcd_wal::EtcdWalStore::open;
    let _ = raftlog::store::etcd_wal::EtcdWalStore::open_live;
    let _ = raftlog::store::etcd_wal::Metadata::read;
    let _ = raftlog::store::fastlog::FastLogSalvage::open;
    let _ = raftlog::store::fastlog::FastLogSink::create;
    let _ = raftlog::store::fastlog::FastLogStore::evidence;
    let _ = raftlog::store::fastlog::FastLogStore::open;
    let _ = raftlog::store::fastlog::FastLogStore::open_watched;
    let _ = raftlog::store::fastlog::FastLogStore::open_with_archive;
    let _ = raftlog::store::raft_engine::RaftEngineSalvage::open;
    let _ = raftlog::store::raft_engine::RaftEngineSink::create;
    let _ = raftlog::store::raft_engine::RaftEngineStore::evidence;
    let _ = raftlog::store::raft_engine::RaftEngineStore::open;
    let _ = raftlog::store::raft_engine::RaftEngineStore::open_beside;
    let _ = raftlog::store::raft_engine::RaftEngineStore::open_with_tikv_db;
    let _ = raftlog::store::raft_fastlog::RaftFastlogSalvage::open;
    let _ = raftlog::store::raft_fastlog::RaftFastlogSink::create;
    let _ = raftlog::store::raft_fastlog::RaftFastlogStore::evidence;
    let _ = raftlog::store::raft_fastlog::RaftFastlogStore::open;
    let _ = raftlog::store::raft_fastlog::RaftFastlogStore::open_watched;
    let _ = raftlog::store::raft_fastlog::Reading::ALL;
    let _ = raftlog::store::raft_fastlog::Reading::as_str;
    let _ = raftlog::store::raft_wal::RaftWalSalvage::open;
    let _ = raftlog::store::raft_wal::RaftWalSalvage::open_after_snapshot;
    let _ = raftlog::store::raft_wal::RaftWalSalvage::open_behind;
    let _ = raftlog::store::raft_wal::RaftWalSink::create;
    let _ = raftlog::store::raft_wal::RaftWalStore::evidence;
    let _ = raftlog::store::raft_wal::RaftWalStore::open;
    let _ = raftlog::store::raft_wal::RaftWalStore::open_live;
    let _ = raftlog::store::redb::Names::each;
    let _ = raftlog::store::redb::Names::group;
    let _ = raftlog::store::redb::Names::of_pattern;
    let _ = raftlog::store::redb::Names::one;
    let _ = raftlog::store::redb::Names::pattern;
    let _ = raftlog::store::redb::Names::table;
    let _ = raftlog::store::redb::Names::with_groups;
    let _ = raftlog::store::redb::RedbDirectory::evidence;
    let _ = raftlog::store::redb::RedbDirectory::open;
    let _ = raftlog::store::redb::RedbDirectory::set_beside;
    let _ = raftlog::store::redb::RedbDirectorySalvage::open;
    let _ = raftlog::store::redb::RedbDirectorySink::create;
    let _ = raftlog::store::redb::RedbFormat::number;
    let _ = raftlog::store::redb::RedbFormat::of_number;
    let _ = raftlog::store::redb::RedbSalvage::file_layout;
    let _ = raftlog::store::redb::RedbSalvage::holds_something;
    let _ = raftlog::store::redb::RedbSalvage::like;
    let _ = raftlog::store::redb::RedbSalvage::open;
    let _ = raftlog::store::redb::RedbSalvage::set_beside;
    let _ = raftlog::store::redb::RedbSink::create;
    let _ = raftlog::store::redb::RedbStore::evidence;
    let _ = raftlog::store::redb::RedbStore::file_layout;
    let _ = raftlog::store::redb::RedbStore::has_rows_outside_log;
    let _ = raftlog::store::redb::RedbStore::holds_others;
    let _ = raftlog::store::redb::RedbStore::holds_something;
    let _ = raftlog::store::redb::RedbStore::like;
    let _ = raftlog::store::redb::RedbStore::open;
    let _ = raftlog::store::redb::RedbStore::open_as_group;
    let _ = raftlog::store::redb::RedbStore::set_beside;
    let _ = raftlog::store::redb::UnrelatedFiles::new;
    let _ = raftlog::store::redb::schemas::Schema::layout_for_new_log;
    let _ = raftlog::store::redb::schemas::Schema::layout_of_new;
    let _ = raftlog::store::redb::schemas::Schema::name;
    let _ = raftlog::store::releases::Releases::has;
    let _ = raftlog::store::releases::Server::in_words;
    let _ = raftlog::store::releases::Server::lacks;
    let _ = raftlog::store::releases::Server::missing_backend;
    let _ = raftlog::store::releases::Server::refusal;
    let _ = raftlog::store::releases::Server::refuses;
    let _ = raftlog::store::releases::Server::store;
    let _ = raftlog::store::rocksdb::RocksDbStore::evidence;
    let _ = raftlog::store::rocksdb::RocksDbStore::open;
    let _ = raftlog::store::salvage::Salvaged::add_dropped;
    let _ = raftlog::store::salvage::Salvaged::drop_piece;
    let _ = raftlog::store::snapshots::Checked::complete;
    let _ = raftlog::store::snapshots::Checked::has_membership;
    let _ = raftlog::store::snapshots::Checked::record_newest_in;
    let _ = raftlog::store::snapshots::Snapshot::note;
    let _ = raftlog::store::snapshots::Snapshots::beside;
    let _ = raftlog::store::snapshots::Snapshots::check;
    let _ = raftlog::store::snapshots::Snapshots::dir;
    let _ = raftlog::store::snapshots::Snapshots::in_view;
    let _ = raftlog::store::snapshots::Snapshots::is_location_known;
    let _ = raftlog::store::snapshots::Snapshots::list;
    let _ = raftlog::store::snapshots::Snapshots::recovery;
    let _ = raftlog::store::snapshots::Snapshots::recovery_servers;
    let _ = raftlog::store::snapshots::Snapshots::refuses_recovery;
    let _ = raftlog::store::snapshots::etcd::Contents::fault;
    let _ = raftlog::store::target::Sealed::partial;
    let _ = raftlog::store::target::Sealed::publish;
    let _ = raftlog::store::target::Sealed::set_aside;
    let _ = raftlog::store::target::Target::begin;
    let _ = raftlog::store::target::Target::check;
    let _ = raftlog::store::target::Target::fs;
    let _ = raftlog::store::target::Target::in_place_of;
    let _ = raftlog::store::target::Target::partial;
    let _ = raftlog::store::target::Target::path;
    let _ = raftlog::store::target::Target::refuse_overlap;
    let _ = raftlog::store::target::Target::sealed;
    let _ = raftlog::store::target::Target::with_permissions_of;
}
