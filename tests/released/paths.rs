//! Imports every public path of commit 42087ab. A program may use any of them, so this file must
//! always compile. Each later release gets a file of its own.

use raftlog::archive::{
    BLOCK_BYTES as _, Content as _, Digest as _, Digester as _, End as _, Error as _,
    FileReader as _, FileSink as _, HashingWriter as _, MTIME_S_MAX as _, Member as _,
    MemberKind as _, NameFault as _, Packer as _, Sha as _, Unpacker as _, check_name as _,
    member_place as _,
};
use raftlog::backup::manifest::{
    DATA_NAME as _, DirectoryLine as _, END_NAME as _, FileLine as _, GroupNote as _,
    HardStateNote as _, LayoutNote as _, MANIFEST_BYTES_MAX as _, MANIFEST_NAME as _,
    MANIFEST_VERSION as _, Manifest as _, NAMES_MAX as _, NotPacked as _, SnapshotLine as _,
    Tool as _, Verdict as _, VerdictFinding as _, VerdictPlace as _, VoteNote as _,
};
use raftlog::backup::{
    Backup as _, BackupOptions as _, BackupPlan as _, BackupResult as _, Checked as _,
    Compression as _, Destination as _, Error as _, GroupNote as _, HardStateNote as _, Judge as _,
    Manifest as _, RestoreOptions as _, RestoreResult as _, Restored as _, Source as _,
    Verdict as _, VerdictFinding as _, VerdictPlace as _, VoteNote as _, backup as _, plan as _,
    restore as _, verify as _,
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
    BenchResult as _, Error as _, Flush as _, FlushNote as _, JobRow as _, JobsOptions as _,
    Latency as _, Launch as _, Launched as _, LogShape as _, Machine as _, Pace as _, Peer as _,
    Row as _, Spread as _, Strategy as _, run_jobs as _,
};
use raftlog::bytes::{
    BytesError as _, Crc32 as _, Crc64 as _, Cursor as _, Field as _, Fields as _, NoMessage as _,
    Overlong as _, VARINT_LEN_MAX as _, crc32 as _, crc32c_resumed as _, fields as _,
    put_varint as _, split_varint as _, u16_at as _, u32_at as _, u64_at as _, u128_at as _,
    varint_len_bytes as _,
};
use raftlog::cli::{command as _, run as _};
use raftlog::compare::nodes::{
    Cluster as _, Conflict as _, ConflictKind as _, ConflictSide as _, GroupVerdict as _,
    Node as _, NodeView as _, Outcome as _, Unfit as _, compare as _, unfit as _,
};
use raftlog::compare::{
    Difference as _, Error as _, FirstDifference as _, GroupDifference as _, Options as _,
    Outcome as _, diff as _,
};
use raftlog::decode::{
    Carries as _, Decoded as _, Membership as _, Program as _, Values as _, carries as _,
    decode as _, may_hold_passwords as _, membership as _, take_change as _, tells_membership as _,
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
use raftlog::fastlog::policy::{
    Ack as _, Age as _, BATCH_ENTRIES as _, BATCH_INTERVAL as _, Durability as _, Flush as _,
    Loss as _, Promise as _, QUEUE_ENTRIES as _, SYNC_INTERVAL as _, Strategy as _,
};
use raftlog::fastlog::{
    AppliedAndSynced as _, Batch as _, BulkReport as _, BulkWriter as _, Counts as _, Error as _,
    FILL_AHEAD_BYTES as _, FastLog as _, Fill as _, Followed as _, Follower as _, LogView as _,
    Memory as _, OpNo as _, OpeningWatch as _, Options as _, PastCache as _, PlacedEntry as _,
    Purged as _, QUEUE_BYTES as _, Reaching as _, RecordView as _, RecoveryReport as _,
    Refusal as _, SEGMENT_BYTES as _, Standing as _, Stepping as _, Ticket as _, TornTail as _,
    Visit as _, Watermarks as _,
};
use raftlog::inspect::{
    Audience as _, Base64 as _, Checksum as _, Data as _, EntryItem as _, EntryLine as _,
    EntryOptions as _, Error as _, GroupView as _, Hex as _, LogIdView as _, MembershipView as _,
    Outcome as _, Overview as _, PayloadMode as _, PayloadView as _, RecordItem as _,
    RecordLine as _, RecordOptions as _, Reopen as _, SizeBucket as _, SizeStats as _, Source as _,
    SpaceView as _, StableView as _, Stats as _, Status as _, Streamed as _, TermStats as _,
    UtcTime as _, entries as _, follow as _, overview as _, records as _, stats as _,
};
use raftlog::migrate::{
    ACCEPTABLE as _, Compared as _, Copied as _, Doors as _, Ends as _, Error as _, GroupPlan as _,
    Loss as _, LossName as _, Migration as _, NoSuchLoss as _, Options as _, Outcome as _,
    Plan as _, Source as _, run as _, snapshots_kept as _,
};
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
use raftlog::repair::{
    Dropped as _, Error as _, GroupRepair as _, Job as _, Repair as _, Wholeness as _,
    findings as _, run as _,
};
use raftlog::report::archive::{backup_text as _, plan_text as _, restore_text as _};
use raftlog::report::cluster::text as _;
use raftlog::report::difference::text as _;
use raftlog::report::explain::{Explanation as _, Topic as _, list as _, risk as _};
use raftlog::report::findings::{
    brief as _, counts as _, explain_commands as _, lines as _, text as _,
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
    Rows as _, envelope as _, failed as _, footer as _, header as _, page as _, processes as _,
    replayed as _,
};
use raftlog::report::stream::{Form as _, Items as _, Stream as _};
use raftlog::report::words::{
    candidate as _, count as _, duration as _, escaped as _, group as _, grouped as _,
    harmless as _, path as _, place as _, run as _, size as _,
};
use raftlog::report::{
    Color as _, Envelope as _, ErrorNote as _, Exit as _, ExitNote as _, Finding as _,
    FindingLine as _, FormatLimits as _, FormatLine as _, Formats as _, Groups as _, Output as _,
    Paint as _, Progress as _, SchemaLine as _, Source as _, SourceFile as _, SourceLayout as _,
    SourceLine as _, Sources as _, StoreVerdict as _, Stream as _, Summary as _, SummaryLine as _,
    Tool as _, Verdicts as _, document as _, line as _,
};
use raftlog::rules::{Checker as _, Surroundings as _};
use raftlog::runbook::{
    Name as _, Node as _, NodeError as _, Render as _, render as _, twice as _,
};
use raftlog::simulate::oracle::{
    Action as _, Actions as _, Age as _, GroupTag as _, Held as _, History as _, MayLose as _,
    Model as _, OpNumber as _, Row as _, SYNC_INTERVAL as _, Standing as _, State as _,
    TERM_KEY as _, VOTE_KEYS as _, Waits as _, Wrong as _, diagnose as _, entry_mark as _,
    raft_fastlog_row as _, row as _, state_mark as _,
};
use raftlog::simulate::process::{
    ProcessResult as _, Round as _, Rounds as _, TOLD_BYTES as _, Task as _, Told as _, work as _,
};
use raftlog::simulate::{
    About as _, AckTimes as _, Bound as _, CALLERS as _, Case as _, Check as _, ClusterResult as _,
    Cuts as _, DiskModel as _, DiskShape as _, DiskTimes as _, Engine as _, Error as _,
    FaultResult as _, Finding as _, FirstBad as _, Flush as _, Flushing as _, Found as _,
    IMAGES as _, JobMoment as _, JobResult as _, Mode as _, ModeResult as _, Options as _,
    Order as _, Outcome as _, Picture as _, Promise as _, Quantiles as _, Replayed as _,
    Shape as _, ShapeText as _, Simulated as _, StepList as _, Stop as _, Summary as _,
    TargetJob as _, Windows as _, WorkloadShape as _, cut_everywhere as _, keep as _,
    measured as _, moments_of_job as _, picture as _, replay as _, replay_job as _, shape_of as _,
    simulate as _,
};
use raftlog::store::ahead::{Ahead as _, read_ahead as _};
use raftlog::store::boltdb::{BoltDbSalvage as _, BoltDbSink as _, BoltDbStore as _, PROFILE as _};
use raftlog::store::codec::{
    DecodedHead as _, DecodedLog as _, Encoding as _, Flavor as _, HASHICORP_KINDS as _,
    INDEX_USUAL_MIN as _, Leader as _, ValueCodec as _, VoteRead as _, WAL_OVERHEAD_BYTES as _,
    WalBegin as _, WalHead as _, decode as _, decode_in as _, decode_wal as _, encode as _,
    encode_wal as _, entry_faults as _, hard_state as _, in_time_form as _, kind_code as _,
    kind_of as _, odd_integer as _, peer_list as _, stable_to_store as _, stable_value as _,
    time_in_form as _, usual_wal_head as _, wal_begin as _, wal_extensions as _, wal_head as _,
    wal_time as _,
};
use raftlog::store::detect::{
    Description as _, Detected as _, Layout as _, Product as _, detect as _, product_of as _,
};
use raftlog::store::etcd_wal::{
    CLUSTER_ID_KEY as _, EtcdWalSalvage as _, EtcdWalStore as _, Metadata as _, NODE_ID_KEY as _,
    PROFILE as _, SegmentWriter as _, is_segment as _, segment_paths as _,
};
use raftlog::store::fastlog::{
    ANCHOR_FILE as _, FastLogSink as _, FastLogStore as _, PROFILE as _, is_part as _,
    recognise as _,
};
use raftlog::store::follow::{Follow as _, FollowVisit as _, Looked as _, skipped as _};
use raftlog::store::open::{
    Damaged as _, OpenOptions as _, Opened as _, SinkOptions as _, create_sink as _,
    memberships as _, names_first_members as _, note_in_target as _, open as _, open_damaged as _,
    open_watched as _, reads as _, refuse_group as _, salvages as _, target_notes as _,
    target_profile as _, target_room as _, terms_may_fall as _,
};
use raftlog::store::raft_fastlog::{
    PROFILE as _, RaftFastlogSink as _, RaftFastlogStore as _, Reading as _,
};
use raftlog::store::raft_wal::{
    META_FILE as _, PROFILE as _, RaftWalSalvage as _, RaftWalSink as _, RaftWalStore as _,
};
use raftlog::store::redb::schemas::{
    KNOWN as _, Schema as _, all as _, default as _, named as _, of_codec as _, of_target as _,
    profile_of_files as _, told_by as _,
};
use raftlog::store::redb::{
    Beside as _, Names as _, RedbDirectory as _, RedbDirectorySalvage as _, RedbDirectorySink as _,
    RedbFormat as _, RedbOrigin as _, RedbSalvage as _, RedbSchema as _, RedbSink as _,
    RedbStore as _, family_of as _, group_of as _, holds_log as _, is_file_a_group as _,
    note_in_target as _, origin as _, recognise as _, refuse_group as _,
};
use raftlog::store::salvage::{
    DROPPED_MAX as _, Salvage as _, Salvaged as _, StateTaken as _, is_sound as _, merged as _,
};
use raftlog::store::snapshots::etcd::{
    Contents as _, SnapFile as _, head as _, list as _, members as _, prove as _, recognise as _,
};
use raftlog::store::snapshots::{Checked as _, Snapshot as _, Snapshots as _};
use raftlog::store::target::{Sealed as _, Target as _, remove_tree as _};
use raftlog::store::{
    Checked as _, Choice as _, Damaged as _, Description as _, Detected as _, Entries as _,
    Format as _, GroupedStore as _, HASHICORP_MEMBERSHIPS as _, HeadPiece as _, HeadRuns as _,
    Heads as _, Holds as _, Layout as _, Level as _, Located as _, LocatedHead as _, LogSink as _,
    LogSource as _, OpenOptions as _, Opened as _, OpeningStep as _, OpeningWatch as _,
    Product as _, Profile as _, Reading as _, Record as _, RecordChecksum as _, RecordSays as _,
    RecordScan as _, RecordStatus as _, RedbFormat as _, RedbOrigin as _, RedbSchema as _,
    Room as _, SUPERSEDED_RECORDS as _, SinkOptions as _, Snapshot as _, Snapshots as _,
    Space as _, Store as _, StoreError as _, StoreFile as _, VoteForm as _, Whose as _,
    unwatched as _,
};
use raftlog::verify::{
    Error as _, Options as _, Outcome as _, Source as _, Verdict as _, verify as _,
};
use raftlog::vfs::full::FullDisk as _;
use raftlog::vfs::os::{
    OsClock as _, OsFs as _, ignores_signal as _, memory_bytes as _, open_direct as _,
    peak_memory_bytes as _, processor as _, reader_has_left as _,
};
use raftlog::vfs::overlay::Overlay as _;
use raftlog::vfs::sim::{
    CallNo as _, Choice as _, Damage as _, Decision as _, Dice as _, Disk as _, Fault as _,
    FaultPlan as _, Image as _, ImageNo as _, Images as _, Moment as _, Operation as _,
    Profile as _, ReadNo as _, Refusal as _, Seed as _, SimClock as _, SimFs as _, Torn as _,
    TracedCall as _, Tries as _,
};
use raftlog::vfs::{
    Clock as _, FileKind as _, Fs as _, Held as _, Holder as _, LockError as _, LockMode as _,
    LockState as _, Metadata as _, OpenMode as _, PRIVATE_DIR_MODE as _, PRIVATE_FILE_MODE as _,
    Vfs as _, VfsFile as _, Writers as _, parent_of as _, read_exact_at as _,
};

// Added later.
use raftlog::archive::{
    BLOCK_OF_ZEROS as _, ContentDigester as _, Extent as _, Piece as _, takes_holes as _,
};
use raftlog::backup::manifest::PLAIN_VERSION as _;
use raftlog::backup::{Foreign as _, begins_as_backup as _, unpacked as _, verify_stream as _};
use raftlog::bytes::{
    crc32_wrong_byte as _, crc32c_before as _, crc32c_wrong_byte as _, first_nonzero as _,
};
use raftlog::compare::nodes::{
    Given as _, LeftOut as _, LeftOutKind as _, WhyNot as _, WhyNotKind as _, compare_given as _,
};
use raftlog::compare::recover::{Peers as _, Recovery as _, Refusal as _, choice as _, plan as _};
use raftlog::decode::{
    RequestType as _, joint_majority as _, members_in as _, readable as _, readable_text as _,
    request_type as _, same_meaning as _, same_servers as _, take_change_of as _, writes as _,
};
use raftlog::fastlog::model::bytes::{
    BytesError as _, Crc32 as _, Crc64 as _, Cursor as _, Field as _, Fields as _, NoMessage as _,
    Overlong as _, VARINT_LEN_MAX as _, crc32 as _, crc32_wrong_byte as _, crc32c_before as _,
    crc32c_resumed as _, crc32c_wrong_byte as _, fields as _, first_nonzero as _, put_varint as _,
    split_varint as _, u16_at as _, u32_at as _, u64_at as _, u128_at as _, varint_len_bytes as _,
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
use raftlog::fastlog::vfs::full::FullDisk as _;
use raftlog::fastlog::vfs::os::{
    OsClock as _, OsFs as _, ignores_signal as _, memory_bytes as _, open_direct as _,
    peak_memory_bytes as _, processor as _, reader_has_left as _,
};
use raftlog::fastlog::vfs::overlay::Overlay as _;
use raftlog::fastlog::vfs::sim::{
    CallNo as _, Choice as _, Damage as _, Decision as _, Dice as _, Disk as _, Fault as _,
    FaultPlan as _, Image as _, ImageNo as _, Images as _, Moment as _, Operation as _,
    Profile as _, ReadNo as _, Refusal as _, Seed as _, SimClock as _, SimFs as _, Torn as _,
    TracedCall as _, Tries as _,
};
use raftlog::fastlog::vfs::{
    Clock as _, FileKind as _, Fs as _, Held as _, Holder as _, LockError as _, LockMode as _,
    LockState as _, Metadata as _, OpenMode as _, Owner as _, PRIVATE_DIR_MODE as _,
    PRIVATE_FILE_MODE as _, Vfs as _, VfsFile as _, Writers as _, parent_of as _,
    read_exact_at as _,
};
use raftlog::fastlog::{Archive as _, ArchiveDir as _, ArchiveOptions as _, PurgedSegment as _};
use raftlog::inspect::{
    Filter as _, RequestStats as _, TimesView as _, in_json as _, look as _,
    refuse_without_times as _,
};
use raftlog::model::bytes::crc32_four_bytes as _;
use raftlog::model::bytes::{
    BytesError as _, Crc32 as _, Crc64 as _, Cursor as _, Field as _, Fields as _, NoMessage as _,
    Overlong as _, VARINT_LEN_MAX as _, crc32 as _, crc32_wrong_byte as _, crc32c_before as _,
    crc32c_resumed as _, crc32c_wrong_byte as _, fields as _, first_nonzero as _, put_varint as _,
    split_varint as _, u16_at as _, u32_at as _, u64_at as _, u128_at as _, varint_len_bytes as _,
};
use raftlog::model::event::{
    EntryCount as _, Event as _, Meter as _, Observer as _, Phase as _, Stopped as _,
    Unobserved as _,
};
use raftlog::model::rules::{Checker as _, PurgeMark as _, Surroundings as _};
use raftlog::node::{
    Cluster as _, Container as _, EachHead as _, Evidence as _, Hindrance as _, Identity as _,
    Log as _, Membership as _, Node as _, Recovery as _, Source as _,
};
use raftlog::report::simulation::answer as _;
use raftlog::report::stream::shown_time as _;
use raftlog::rules::PurgeMark as _;
use raftlog::runbook::strays::{Places as _, Verdict as _, strays as _, user as _};
use raftlog::simulate::busiest_second as _;
use raftlog::store::ENCRYPTED_PAYLOADS as _;
use raftlog::store::codec::{raft_hard_state as _, raft_kind_of as _, raft_meta as _};
use raftlog::store::d_engine::DEngineStore as _;
use raftlog::store::detect::{
    NO_SUCH_PATH as _, RENAMED as _, product_of_commands as _, product_of_requests as _,
};
use raftlog::store::dgraph::{
    CHECKPOINT_KEY as _, DgraphStore as _, GROUP_ID_KEY as _, NODE_ID_KEY as _, SNAPSHOT_KEY as _,
    product_of as _,
};
use raftlog::store::etcd_wal::{Saved as _, saved as _};
use raftlog::store::open::{
    lock_shared as _, open_with_archive as _, profile as _, purge_mark as _, recognised_by as _,
};
use raftlog::store::raft_engine::{
    LOCK_FILE as _, PROFILE as _, RaftEngineSalvage as _, RaftEngineSink as _,
    RaftEngineStore as _, refused_group as _,
};
use raftlog::store::releases::{
    EVERY_PATCH as _, LogStore as _, PeersFile as _, Refusal as _, Release as _, Releases as _,
    Server as _, Trouble as _, etcd_restore as _, readers_of_times as _,
};
use raftlog::store::rocksdb::RocksDbStore as _;
use raftlog::store::salvage::Outrun as _;
use raftlog::store::snapshots::{Meta as _, read_meta as _};
use raftlog::store::target::left_to_give as _;
use raftlog::vfs::Owner as _;
