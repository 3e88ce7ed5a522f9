//! The commands and their flags, as `clap` parses them. Nothing here opens a file. The doc comments
//! on commands and flags become the text of `--help`, the man pages and the completions.

use std::ffi::OsString;
use std::path::PathBuf;
use std::str::FromStr as _;
use std::time::Duration;

use clap::builder::PossibleValuesParser;
use clap::{ArgGroup, Args, Parser, Subcommand, ValueEnum, value_parser};

use crate::bench::cell::{Cell, Engine as BenchEngine, ValueBytes, Workload, parse_flush};
use crate::bench::{Flush, LogShape, Strategy};
use crate::cli::flags::*;
use crate::cli::simulate::job_or_none;
use crate::cli::when::When;
use crate::inspect::PayloadMode;
use crate::model::{Durability, EntryKind, Selection, TimeForm};
use crate::report::Color;
use crate::runbook;
use crate::simulate::{Case, Engine, Flushing, Order, ShapeText, StepList, TargetJob};
use crate::store::redb::schemas;
use crate::store::{Format, Level, RedbFormat};
use crate::vfs::sim::{Profile, Seed, Torn};

/// Shows, verifies, backs up and converts Raft logs.
///
/// raftlog recognises a store by its content, not by its name. It never writes to a source. A
/// target gets its name only when it is complete and has been compared with its source.
#[derive(Debug, Parser)]
#[command(name = "raftlog", version, disable_help_subcommand = true)]
#[command(arg_required_else_help = true, subcommand_required = true)]
pub struct Arguments {
    /// When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    #[arg(display_order = 900, hide_short_help = true)]
    pub color: Color,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process creates only one")]
pub enum Command {
    /// Show a log, find its entries by key, text or time, or see what fills it
    Inspect(Inspect),
    /// Check whether stores or backups are sound
    Verify(Verify),
    /// Copy a log into another format, and compare the copy with the source
    Migrate(Migrate),
    /// Shrink a log file that is mostly free space
    Compact(Compact),
    /// Pack a store or data directory into an archive
    Backup(Backup),
    /// Verify an archive, then write its files into a new directory
    Restore(Restore),
    /// Compare two stores of any formats, entry by entry
    Diff(Diff),
    /// Show what a power cut may destroy at each durability level
    Simulate(Simulate),
    /// Compare the stopped nodes of a cluster, and say which may lead
    Compare(Compare),
    /// Bring back a cluster that lost most of its voters for good
    Recover(Recover),
    /// Copy whatever is still readable from a damaged store into a new one
    Repair(Repair),
    /// Print a script that moves a whole cluster to another log format, and back
    Runbook(Runbook),
    /// Measure log engines and commands on this machine
    Bench(Bench),
    /// List the formats that raftlog recognises, reads and writes
    Formats {
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Explain a code, an exit name or a loss, and what to do about it
    Explain {
        /// A rule (R114), an exit name or number (locked, 11), or a loss (appended-at) [default:
        /// a list]
        #[arg(value_name = "CODE")]
        topic: Option<String>,
    },
    /// Print the JSON Schema of a command's output
    Schema {
        /// A command that prints JSON
        #[arg(value_name = "NAME", value_parser = crate::report::schema::NAMES)]
        name: String,
    },
    /// Print the completion script for a shell
    Completions {
        /// The shell
        #[arg(value_name = "SHELL")]
        shell: Shell,
    },
    /// Write the manual pages into a directory
    Man {
        /// Directory; it is created if it does not exist
        #[arg(value_name = "DIR")]
        dir: PathBuf,
    },
}

/// The flags of `inspect` that show something other than entries. Filters such as `--grep` require
/// `--entries`. But these three flags conflict with `--entries`, so `clap` drops that requirement
/// when one of them is given. Each filter must therefore conflict with them explicitly.
const OTHER_VIEWS: [&str; 3] = ["records", "state", "stats"];

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("selector").args(["entries", "state", "records", "stats"]))]
#[command(group = ArgGroup::new("stream").args(["entries", "records"]).multiple(true))]
pub struct Inspect {
    /// A store or a data directory
    pub path: PathBuf,
    /// List the entries, one per line
    #[arg(long)]
    pub entries: bool,
    /// Show term, vote, commit index and all other state keys
    #[arg(long)]
    pub state: bool,
    /// List the records as stored in the files, including damaged and replaced ones
    #[arg(long, hide_short_help = true)]
    pub records: bool,
    /// Show what fills the log: entries by request, size and term
    #[arg(long)]
    pub stats: bool,
    #[command(flatten)]
    pub group: GroupArgs,
    /// Only these indexes: 100..200, 42, ~50 (the last 50)
    ///
    /// Ranges are inclusive, and either end may be omitted: ..200, 100..
    #[arg(long, value_name = "RANGE", requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    pub index: Option<Selection>,
    /// Only these terms, in the same range syntax as --index
    #[arg(long, value_name = "RANGE", requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    #[arg(hide_short_help = true)]
    pub term: Option<Selection>,
    /// Only entries of these kinds
    #[arg(long, value_name = "KIND", value_delimiter = ',', hide_short_help = true)]
    #[arg(requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    #[arg(value_parser = one_of(&EntryKind::ALL, EntryKind::as_str))]
    pub kind: Vec<EntryKind>,
    /// Only entries that contain this text
    ///
    /// The match is literal and case-sensitive. Entries are shown in full, in readable form.
    #[arg(long, value_name = "TEXT", requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    pub grep: Option<String>,
    /// Only entries that write or delete this key, job or variable
    ///
    /// The full name must match.
    #[arg(long, value_name = "KEY", requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    pub key: Option<String>,
    /// Only entries since this time: 2h, yesterday, 14:00
    ///
    /// Say how long ago, as in 90m, 2h or "3 days", or give a time: yesterday, 14:00, "2026-12-20
    /// 14:00", or with a zone 2026-12-20T14:00:00+01:00. A time without a zone is in UTC, as are
    /// all times that raftlog shows.
    #[arg(long, value_name = "TIME", requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    #[arg(value_parser = When::of, allow_hyphen_values = true)]
    pub since: Option<When>,
    /// Only entries until this time, written as for --since
    ///
    /// A date without a time includes the whole day.
    #[arg(long, value_name = "TIME", requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    #[arg(value_parser = When::of, allow_hyphen_values = true)]
    pub until: Option<When>,
    /// Print at most this many lines
    #[arg(long, value_name = "N", requires = "stream", conflicts_with_all = ["state", "stats"])]
    #[arg(hide_short_help = true)]
    pub limit: Option<u64>,
    /// Keep printing new entries while the server writes them
    ///
    /// This works with fastlog, raft-wal and etcd-wal. An entry appears once it is fully written.
    #[arg(long, requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    pub follow: bool,
    /// How to show payloads [default: none, or readable when you search]
    #[arg(long, value_name = "MODE", requires = "entries", conflicts_with_all = OTHER_VIEWS)]
    #[arg(value_parser = payload_mode(), hide_short_help = true)]
    pub payload: Option<PayloadMode>,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct Verify {
    /// Stores, data directories or archives; - for standard input
    #[arg(required = true, value_name = "PATH")]
    pub paths: Vec<PathBuf>,
    #[command(flatten)]
    pub group: GroupArgs,
    /// How thoroughly to check [default: full]
    ///
    /// quick checks structure and bounds. full also checks every checksum, entry and rule.
    #[arg(long, value_name = "LEVEL", default_value = "full", hide_default_value = true)]
    #[arg(value_parser = one_of(&[Level::Quick, Level::Full], Level::as_str))]
    pub level: Level,
    /// Exit with 1 instead of 3 on warnings
    #[arg(long)]
    pub strict: bool,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct Migrate {
    /// Store to read; omit it if you use --group-of
    #[arg(value_name = "SRC", required_unless_present = "group_of")]
    pub source: Option<PathBuf>,
    /// Store to write; it must not exist yet
    #[arg(value_name = "DST", required_unless_present = "group_of")]
    pub target: Option<PathBuf>,
    /// Copy each store PATH into DST as the group NAME
    #[arg(long, value_name = "NAME=PATH", num_args = 1.., hide_short_help = true)]
    #[arg(conflicts_with_all = ["from", "group", "unnamed"])]
    pub group_of: Vec<OsString>,
    /// Override the detected format of SRC
    #[arg(long, value_name = "FORMAT", hide_short_help = true)]
    #[arg(value_parser = one_of(&Format::ALL, Format::as_str))]
    pub from: Option<Format>,
    /// Format of DST
    #[arg(long, value_name = "FORMAT", value_parser = target_format())]
    pub to: Format,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub consent: ConsentArgs,
    /// Write everything in a redb source that is not the log into the new redb file FILE
    ///
    /// FILE gets the other tables, and keys such as last_applied. It is the store of the state
    /// machine from then on. Needs --to fastlog.
    #[arg(long, value_name = "FILE")]
    #[arg(conflicts_with_all = ["group_of", "group", "unnamed", "other_tables_from"])]
    pub other_tables_to: Option<PathBuf>,
    /// Write everything in the redb file FILE that is not a log into DST too
    ///
    /// FILE is only read. A log that it still holds is left out, and DST gets its file format.
    /// Needs --to redb.
    #[arg(long, value_name = "FILE")]
    #[arg(conflicts_with_all = ["group_of", "group", "unnamed", "redb_format"])]
    pub other_tables_from: Option<PathBuf>,
    /// Durability that a fastlog target opens with: -1 (low), 0 (mid), 1 (high)
    #[arg(long, value_name = "LEVEL", allow_negative_numbers = true)]
    #[arg(value_parser = durability())]
    pub durability: Option<Durability>,
    /// Schema of a redb target [default: the schema of the source, else raft-boltdb]
    ///
    /// This flag and --redb-format describe the target. The other --redb-* flags describe a redb
    /// source. One exception: if SRC is not a redb file, --redb-schema describes the target.
    #[arg(long, value_name = "NAME", help_heading = ADVANCED)]
    #[arg(value_parser = PossibleValuesParser::new(schemas::all().map(schemas::Schema::name)))]
    pub to_redb_schema: Option<String>,
    /// File format of a redb target: 2 for programs on redb 2, 3 for newer ones [default: the
    /// format of the source, else 3]
    #[arg(long, value_name = "VERSION", help_heading = ADVANCED)]
    #[arg(value_parser = one_of(&[RedbFormat::V2, RedbFormat::V3], redb_format_word))]
    pub redb_format: Option<RedbFormat>,
    /// Encoding of append times in a boltdb target: old for Dkron and Consul, new for Vault and
    /// OpenBao [default: as in the source]
    #[arg(long, value_name = "FORM", hide_short_help = true)]
    #[arg(value_parser = one_of(&[TimeForm::Old, TimeForm::New], time_form_word))]
    pub time_form: Option<TimeForm>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("where").args(["out", "in_place"]).required(true))]
pub struct Compact {
    /// Store or data directory of a stopped server
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    /// Store to write; it must not exist yet
    #[arg(long, value_name = "NEW")]
    pub out: Option<PathBuf>,
    /// Replace the file, and keep the old one next to it
    ///
    /// In one atomic step, the old file gets the suffix .old and the new file takes its name.
    #[arg(long)]
    pub in_place: bool,
    #[command(flatten)]
    pub consent: ConsentArgs,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct Repair {
    /// Damaged store; it is only read
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    /// Store to write, in the same format; it must not exist yet
    #[arg(long, value_name = "NEW")]
    pub out: PathBuf,
    /// Format of SRC, if too little is left to recognise it
    #[arg(long, value_name = "FORMAT", hide_short_help = true)]
    #[arg(value_parser = one_of(&Format::ALL, Format::as_str))]
    pub from: Option<Format>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct Backup {
    /// Store or data directory
    pub path: PathBuf,
    /// New archive to write (NAME.tar.gz or NAME.tar.zst), or - for standard output
    pub dest: PathBuf,
    /// Compression, from 0 (fast) to 9 (small)
    #[arg(long, value_name = "0..9", default_value_t = 6)]
    #[arg(value_parser = value_parser!(u8).range(0..=9))]
    pub compression: u8,
    /// Do not pack the old segments that a fastlog keeps in its archive
    ///
    /// Verification then also ignores snapshots and other files next to the log.
    #[arg(long, hide_short_help = true)]
    pub alone: bool,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct Restore {
    /// Archive to read; - for standard input
    pub archive: PathBuf,
    /// Directory to create
    pub dest: PathBuf,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub output: OutputArgs,
    #[command(flatten)]
    pub messages: MessageArgs,
}

#[derive(Debug, Args)]
pub struct Diff {
    /// First store
    pub a: PathBuf,
    /// Second store
    pub b: PathBuf,
    #[command(flatten)]
    pub group: GroupArgs,
    /// Only these indexes: 100..200, ..200, 100.., 42, ~50 (the last 50)
    #[arg(long, value_name = "RANGE")]
    pub index: Option<Selection>,
    /// Ignore these fields: term, kind, payload, extensions, appended-at, snapshot, state,
    /// state:KEY
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    pub ignore: Vec<String>,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct Compare {
    /// The nodes: their stores or data directories, in any format, each node once
    #[arg(required = true, value_name = "NODE")]
    pub nodes: Vec<PathBuf>,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct Recover {
    /// Write peers.json next to the log of the node to keep
    #[arg(long)]
    pub write: bool,
    /// Id of the node to keep, if its files do not record it
    #[arg(long, value_name = "ID")]
    pub member: Option<String>,
    #[command(flatten)]
    pub compare: Compare,
}

#[derive(Debug, Args)]
pub struct Runbook {
    /// The procedure
    #[arg(value_name = "NAME")]
    #[arg(value_parser = one_of(&runbook::Name::ALL, runbook::Name::as_str))]
    pub name: runbook::Name,
    /// The nodes of the cluster, as NAME or NAME=DATA_DIR [default: one node]
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub nodes: Vec<runbook::Node>,
    /// What to print: sh for the script, md for the script with explanations, ansible for a
    /// playbook that runs it on each host, inventory for the hosts of that playbook [default: sh]
    #[arg(long, value_name = "SHAPE")]
    #[arg(value_parser = one_of(&runbook::Render::ALL, runbook::Render::as_str))]
    pub render: Option<runbook::Render>,
    /// For the printed scripts: list files in a node's log location that do not belong to the node
    #[arg(long, hide = true, num_args = 3, value_names = ["LOG", "NEW_LOG", "OLD_LOG"])]
    pub strays: Vec<PathBuf>,
    /// For --strays: the name of the log to keep
    #[arg(long, hide = true, value_name = "NAME", requires = "strays")]
    pub keep: Option<String>,
    /// For --strays: how long to wait for a log that is in use
    #[arg(long, hide = true, value_name = "TIME", requires = "strays", value_parser = duration)]
    pub patience: Option<Duration>,
    /// For the printed scripts: exit with 11 if a server has this log open
    #[arg(long, hide = true, value_name = "LOG")]
    pub in_use: Option<PathBuf>,
    /// For the printed scripts: write a placeholder at LOG, so that the old program does not start
    #[arg(long, hide = true, num_args = 2, value_names = ["LOG", "NEW_LOG"])]
    pub placeholder: Vec<PathBuf>,
}

#[derive(Debug, Args)]
pub struct Simulate {
    /// A store whose groups, sizes and terms the workload imitates; it is only read
    pub path: Option<PathBuf>,
    /// The log to test: FastLog, or tidwall/raft-fastlog for comparison
    #[arg(long, value_name = "ENGINE", default_value = "fastlog", hide_short_help = true)]
    #[arg(value_parser = one_of(&Engine::ALL, Engine::as_str))]
    pub engine: Engine,
    /// Durability levels to test: -1 (low), 0 (mid), 1 (high) [default: all]
    #[arg(long, value_name = "LEVEL", value_delimiter = ',', allow_negative_numbers = true)]
    #[arg(allow_hyphen_values = true, value_parser = durability())]
    pub durability: Vec<Durability>,
    /// Strategies to test [default: both]
    #[arg(long, value_name = "STRATEGY", value_delimiter = ',', help_heading = ADVANCED)]
    #[arg(value_parser = one_of(&Order::ALL, Order::as_str))]
    pub strategy: Vec<Order>,
    /// Flush policies to test: immediate, batch:ENTRIES,MS [default: immediate,batch:8,20]
    #[arg(long, value_name = "POLICY", help_heading = ADVANCED)]
    #[arg(value_parser = policies(Flushing::from_str))]
    pub flush: Option<Policies<Flushing>>,
    /// Workload seed, in hexadecimal
    #[arg(long, value_name = "HEX", default_value = "7f3a", value_parser = seed)]
    #[arg(conflicts_with = "replay", help_heading = ADVANCED)]
    pub seed: Seed,
    /// What the file system may do with unsynced writes [default: strict-posix]
    #[arg(long, value_name = "PROFILE", value_delimiter = ',', hide_short_help = true)]
    #[arg(value_parser = one_of(&Profile::ALL, Profile::as_str))]
    pub profile: Vec<Profile>,
    /// How a crash may mix two versions of a page
    #[arg(long, value_name = "HOW", default_value = "sectors", help_heading = ADVANCED)]
    #[arg(value_parser = one_of(&[Torn::No, Torn::Sectors, Torn::Bytes], Torn::as_str))]
    pub torn: Torn,
    /// Speed of the simulated disk: nvme, ssd, hdd, WRITE_US,SYNC_US or measured
    ///
    /// WRITE_US,SYNC_US are the write and sync latencies in microseconds. `measured` times the disk
    /// that holds --dir, or the current directory if there is no --dir.
    #[arg(long, value_name = "DISK", default_value = "nvme", value_parser = disk)]
    pub disk: Disk,
    /// Number of workload steps
    #[arg(long, value_name = "N", default_value_t = 60)]
    #[arg(value_parser = value_parser!(u16).range(2..=10_000), help_heading = ADVANCED)]
    pub steps: u16,
    /// How many crash points to test in each run, spread evenly: a number, or all
    #[arg(long, value_name = "N", default_value = "all", value_parser = points)]
    #[arg(help_heading = ADVANCED)]
    pub points: Points,
    /// Test N disk states at each crash point
    ///
    /// If a crash point has at most 8 times N possible states, all of them are tested.
    #[arg(long, value_name = "N", default_value_t = crate::simulate::IMAGES)]
    #[arg(value_parser = value_parser!(u64).range(1..=100_000), help_heading = ADVANCED)]
    pub images: u64,
    /// Do not assume power-safe overwrite: an interrupted write may damage bytes outside its range
    ///
    /// A violated guarantee then changes the exit code only with --strict.
    #[arg(long, help_heading = ADVANCED)]
    pub no_psow: bool,
    /// Also cut the power of N nodes with the same log at the same moment (3 if N is left out)
    #[arg(long, value_name = "N", num_args = 0..=1, default_missing_value = "3")]
    #[arg(value_parser = node_count)]
    pub cluster: Option<u32>,
    /// Skip these workload steps, counted from 0: 3,7-9
    #[arg(long, value_name = "LIST", help_heading = ADVANCED)]
    pub without: Option<StepList>,
    /// Truncate longer payloads to this many bytes
    #[arg(long, value_name = "BYTES", help_heading = ADVANCED)]
    pub payload_max: Option<u32>,
    /// Replay a case without the store that its workload imitated; copy SHAPE from the printed case
    #[arg(long, value_name = "SHAPE", conflicts_with = "path", allow_hyphen_values = true)]
    #[arg(help_heading = ADVANCED)]
    pub shape: Option<ShapeText>,
    /// Instead of simulating, kill N real processes that write to --dir
    #[arg(long, value_name = "N", requires = "dir", conflicts_with_all = ["replay", "report"])]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    #[arg(conflicts_with_all = ["path", "cluster", "profile", "torn", "disk", "steps", "points"])]
    #[arg(conflicts_with_all = ["images", "no_psow", "without", "payload_max", "shape"])]
    #[arg(conflicts_with_all = ["no_faults", "jobs", "keep"], help_heading = ADVANCED)]
    pub process: Option<u64>,
    /// Directory for --process (empty or new); for --disk measured, a directory on the disk to
    /// measure
    #[arg(long, value_name = "DIR", help_heading = ADVANCED)]
    pub dir: Option<PathBuf>,
    // `simulate --process` starts itself with this flag, and kills the new process.
    /// Run as a child process of --process, starting at this operation
    #[arg(long, value_name = "N", hide = true, requires = "dir")]
    pub child: Option<usize>,
    /// Test power cuts only, without failing devices and damaged files
    #[arg(long, help_heading = ADVANCED)]
    pub no_faults: bool,
    /// Commands during which the power is cut: migrate-FORMAT, backup, restore, repair, archive, or
    /// none [default: all]
    #[arg(long, value_name = "JOB", value_delimiter = ',', value_parser = job_or_none)]
    #[arg(help_heading = ADVANCED)]
    pub jobs: Vec<Option<TargetJob>>,
    /// Also write the result as an HTML page into a new file
    #[arg(long, value_name = "FILE.html", conflicts_with = "replay")]
    pub report: Option<PathBuf>,
    /// Run one case again, such as 7f3a:118:37 or 7f3a+sync-eio@42:9, with the flags printed next
    /// to it
    #[arg(long, value_name = "CASE", help_heading = ADVANCED)]
    pub replay: Option<Case>,
    /// With --replay: write what the crash left into a new directory, as real files
    #[arg(long, value_name = "DIR", requires = "replay", help_heading = ADVANCED)]
    pub keep: Option<PathBuf>,
    /// Print every mode, fault and job before the summary
    #[arg(long)]
    pub details: bool,
    /// Also exit with 1 on dangerous losses that the level allows, such as a lost vote
    #[arg(long)]
    pub strict: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct Bench {
    /// Workloads to measure in full [default: a two-minute sample of every workload]
    #[arg(long, value_name = "W", value_delimiter = ',', conflicts_with = "jobs")]
    #[arg(value_parser = one_of(Workload::ALL, Workload::as_str))]
    pub workload: Vec<Workload>,
    /// Engines to measure; the `limit` engines are baselines that use plain system calls [default:
    /// all that are built in]
    #[arg(long, value_name = "E", value_delimiter = ',', conflicts_with = "jobs")]
    #[arg(value_parser = one_of(BenchEngine::ALL, BenchEngine::as_str), hide_short_help = true)]
    pub engine: Vec<BenchEngine>,
    /// Value sizes: 128, 4KiB, 1MiB [default: depends on the workload]
    #[arg(long, value_name = "SIZE", value_delimiter = ',', conflicts_with = "jobs")]
    #[arg(hide_short_help = true)]
    pub value_size: Vec<ValueBytes>,
    /// Durability levels: -1 (low), 0 (mid), 1 (high) [default: depends on the workload]
    #[arg(long, value_name = "LEVEL", value_delimiter = ',', conflicts_with = "jobs")]
    #[arg(allow_hyphen_values = true, value_parser = durability())]
    pub durability: Vec<Durability>,
    /// FastLog strategies: disk-first, mem-first
    #[arg(long, value_name = "S", value_delimiter = ',', conflicts_with = "jobs")]
    #[arg(value_parser = one_of(&Strategy::ALL, Strategy::as_str), hide_short_help = true)]
    pub strategy: Vec<Strategy>,
    /// FastLog flush policies: immediate, batch, batch:ENTRIES,MS
    #[arg(long, value_name = "P", conflicts_with = "jobs", hide_short_help = true)]
    #[arg(value_parser = policies(parse_flush))]
    pub flush: Option<Policies<Flush>>,
    /// Measure migrate, verify, inspect, backup and restore instead of engines
    #[arg(long, hide_short_help = true)]
    pub jobs: bool,
    /// With --jobs: only jobs whose names contain one of these words, such as verify or etcd
    #[arg(long, value_name = "WORD", value_delimiter = ',', requires = "jobs")]
    #[arg(hide_short_help = true)]
    pub job: Vec<String>,
    /// Number of rounds; each measures everything once
    #[arg(long, value_name = "N", default_value_t = 3)]
    #[arg(value_parser = value_parser!(u64).range(1..=100))]
    pub rounds: u64,
    /// Seconds for each measurement in a round [default: 0.15]
    #[arg(long, value_name = "S", conflicts_with = "jobs", value_parser = seconds)]
    #[arg(hide_short_help = true)]
    pub seconds: Option<f64>,
    /// Logs for workload G and for --jobs, as ENTRIESxSIZE [default: 1048576x1KiB]
    ///
    /// If bench is started without flags, workload G opens a smaller log: 262144x1KiB. By default,
    /// --jobs also measures a log of 1000000x128.
    #[arg(long, value_name = "LOG", value_delimiter = ',', hide_short_help = true)]
    pub log: Vec<LogShape>,
    /// With --jobs: the program built from tests/interop, to measure the Go libraries as well
    #[arg(long, value_name = "PROGRAM", requires = "jobs", hide_short_help = true)]
    pub go: Option<PathBuf>,
    /// Directory to work in; bench removes what it creates there
    #[arg(long, value_name = "DIR", default_value = ".", hide_short_help = true)]
    pub dir: PathBuf,
    /// Also write the result as a page with charts into a new file
    #[arg(long, value_name = "FILE", conflicts_with = "jobs")]
    pub report: Option<PathBuf>,
    /// Run a single measurement (a cell) in this process, for example under a profiler. --dir must
    /// be empty. For each cell, bench starts a copy of itself with this flag
    #[arg(long, value_name = "CELL", hide = true)]
    #[arg(conflicts_with_all = ["jobs", "workload", "engine", "value_size", "durability"])]
    #[arg(conflicts_with_all = ["strategy", "flush", "seconds", "report"])]
    pub cell: Option<Cell>,
    #[command(flatten)]
    pub output: OutputArgs,
    #[command(flatten)]
    pub messages: MessageArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Shell {
    Bash,
    Elvish,
    Fish,
    Powershell,
    Zsh,
}
