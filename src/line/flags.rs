//! Flags that several commands share, and parsers for flag values.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Args, ValueEnum};
use jiff::{Span, SpanRelativeTo};
use raftlog_jobs::advice::{Invocation, Value};
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::inspect::PayloadMode;
use raftlog_jobs::migrate::ACCEPTABLE;
use raftlog_jobs::session::Session;
use raftlog_model::{Code, Durability, GroupId, Verb};
use raftlog_simulate::DiskModel;
use raftlog_store::codec::ValueCodec;
use raftlog_store::open::target_profile;
use raftlog_store::redb::schemas::{self, Schema};
use raftlog_store::{Format, OpenOptions, Reading, RedbSchema, SinkOptions};
use raftlog_vfs::sim::Seed;

use crate::line::consent::LossArgs;
use crate::line::layout_file;
use crate::line::shared_flags::{self, Shared};
use crate::terminal::progress;

/// The `--help` heading for flags that few people need, such as those for unusual logs and for
/// replaying a simulated crash.
pub const ADVANCED: &str = "Advanced options";

/// The `--help` heading for the flags that describe how a log is stored in a redb file.
pub const REDB: &str = "Options for redb layouts";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Human-readable text
    Text,
    /// One JSON document
    Json,
    /// One JSON object per line (for inspect: with --entries or --records)
    Jsonl,
    /// Comma-separated values (for inspect: with --entries or --records)
    Csv,
    /// Metrics in Prometheus's text format
    Prometheus,
    /// A POSIX script that restores the keys
    Script,
}

#[derive(Clone, Copy, Debug, Default, Args)]
pub struct OutputArgs {
    /// Output format
    #[arg(long = "output", alias = "format", value_name = "FORMAT", conflicts_with = "json")]
    pub format: Option<OutputFormat>,
    /// Short for --output json, or for jsonl if entries or records are listed
    #[arg(long, hide_short_help = true)]
    pub json: bool,
}

#[derive(Clone, Copy, Debug, Default, Args)]
pub struct MessageArgs {
    /// How to show progress, on standard error
    #[arg(long, value_name = "WHEN", default_value = "auto", hide_short_help = true)]
    pub progress: progress::Mode,
    /// Print only errors, requested data and plans
    #[arg(short, long, conflicts_with_all = ["verbose", "progress"])]
    pub quiet: bool,
    /// Also print details, how the format was recognised, and how long the command took
    #[arg(short, long, hide_short_help = true)]
    pub verbose: bool,
}

/// The flags of every command that reads a store.
#[derive(Clone, Debug, Default, Args)]
pub struct StoreArgs {
    #[command(flatten)]
    pub redb: RedbArgs,
    /// The value of etcd's own --wal-dir flag; repeat it for each node, in the order of the nodes
    #[arg(long, value_name = "DIR", hide_short_help = true)]
    pub wal_dir: Vec<PathBuf>,
    /// Wait this long for a store that is in use: 500ms, 5s, 2m
    ///
    /// A duration may also combine units or contain a space, as in 1m30s or "250 ms".
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = duration)]
    #[arg(hide_short_help = true)]
    pub lock_timeout: Duration,
    #[command(flatten)]
    pub output: OutputArgs,
    #[command(flatten)]
    pub messages: MessageArgs,
}

#[derive(Clone, Copy, Debug, Default, Args)]
pub struct ReadingArgs {
    #[arg(long, shared = shared_flags::ALONE, hide_short_help = true)]
    pub alone: bool,
    /// How to read a raft-fastlog file: `meant` omits deleted entries; `loader` includes those that
    /// the server restores at startup
    #[arg(long, value_name = "READING", default_value = "meant")]
    #[arg(value_parser = one_of(&Reading::ALL, Reading::as_str))]
    pub reading: Reading,
}

/// The flags of the commands that can work beside a running server.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct LiveArgs {
    /// Work on a live copy while the server runs
    ///
    /// raftlog makes a point-in-time copy of the files in TMPDIR or /var/tmp, without locking them.
    /// If it cannot confirm that the copy is consistent, it exits with 11.
    #[arg(long)]
    pub live: bool,
    /// If the files change too fast, pause the server for at most this long in total: 200ms
    ///
    /// The server resumes even if raftlog is killed. Choose a time shorter than the server's
    /// election timeout.
    #[arg(long, value_name = "TIME", requires = "live", value_parser = duration, hide_short_help = true)]
    pub pause: Option<Duration>,
}

/// `--live` in a command whose real run needs a stopped server.
pub fn only_in_dry_run(live: Arg) -> Arg {
    live.requires("dry_run").hide_short_help(true)
}

/// The flags of every command that writes a target.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct TargetArgs {
    #[arg(long, shared = shared_flags::DRY_RUN)]
    pub dry_run: bool,
    /// Replace an interrupted run's output
    #[arg(long)]
    pub yes: bool,
}

/// What the operator knows about a node, and its files may not show.
#[derive(Clone, Debug, Default, Args)]
pub struct KnownArgs {
    #[arg(long, shared = shared_flags::BASE)]
    pub base: Vec<PathBuf>,
    /// State that the node is a single-node cluster, if its files do not show that
    ///
    /// The command is refused if the files show other voters. In a larger cluster, a wrong statement
    /// can lose acknowledged writes on all nodes.
    #[arg(long)]
    pub sole_voter: bool,
}

/// What a copy may lose, and which rules its log may break.
#[derive(Clone, Debug, Default, Args)]
pub struct ConsentArgs {
    #[command(flatten)]
    pub loss: LossArgs,
    /// Copy the log even if it has findings with these codes
    #[arg(long, value_name = "CODE", value_delimiter = ',', hide_short_help = true)]
    #[arg(value_parser = one_of(&ACCEPTABLE, Code::as_str))]
    pub accept: Vec<Code>,
}

#[derive(Clone, Debug, Default, Args)]
pub struct GroupArgs {
    /// Only the group with this name
    #[arg(long, value_name = "NAME", conflicts_with = "unnamed")]
    pub group: Option<String>,
    /// Only the unnamed group, in a store that also has named groups
    #[arg(long, help_heading = ADVANCED)]
    pub unnamed: bool,
}

impl GroupArgs {
    pub fn chosen(&self) -> Option<GroupId> {
        match &self.group {
            Some(name) => Some(GroupId::named(name)),
            None => self.unnamed.then_some(GroupId::Unnamed),
        }
    }
}

/// Flags that say where a redb file keeps its log. They are for files in which raftlog cannot
/// detect this by itself. Most commands have them, so the help of a command describes only the first.
#[derive(Clone, Debug, Default, Args)]
pub struct RedbArgs {
    /// Layout file that describes where a redb log stores its terms and vote; `inspect --layout`
    /// prints one
    ///
    /// If raftlog detects the wrong tables or encoding, there are also --redb-schema, --redb-codec,
    /// --redb-logs-table, --redb-conf-table, --redb-group-pattern and --redb-file-pattern.
    /// `raftlog explain redb-flags` describes them.
    #[arg(long, value_name = "FILE", help_heading = REDB, value_parser = layout_file::read)]
    #[arg(conflicts_with_all = ["redb_schema", "redb_logs_table", "redb_conf_table", "redb_codec", "redb_group_pattern"])]
    pub redb_layout: Option<RedbSchema>,
    /// Override the detected redb schema; `raftlog formats` lists the schemas
    #[arg(long, value_name = "NAME", help_heading = REDB, hide_possible_values = true)]
    #[arg(value_parser = PossibleValuesParser::new(schemas::all().map(Schema::name)))]
    #[arg(hide_long_help = true)]
    pub redb_schema: Option<String>,
    /// Table that contains the entries
    #[arg(long, value_name = "TABLE", conflicts_with = "redb_group_pattern")]
    #[arg(help_heading = REDB, hide_long_help = true)]
    pub redb_logs_table: Option<String>,
    /// Table that contains the vote and term; {} stands for the group
    #[arg(long, value_name = "TABLE", help_heading = REDB)]
    #[arg(hide_long_help = true)]
    pub redb_conf_table: Option<String>,
    /// Encoding of the entries
    #[arg(long, value_name = "CODEC", help_heading = REDB)]
    #[arg(value_parser = one_of(ValueCodec::IN_REDB, ValueCodec::as_str))]
    #[arg(hide_long_help = true)]
    pub redb_codec: Option<ValueCodec>,
    /// Name pattern for per-group entry tables, such as log-{}; {} stands for the group
    #[arg(long, value_name = "PATTERN", help_heading = REDB)]
    #[arg(hide_long_help = true)]
    pub redb_group_pattern: Option<String>,
    /// Name pattern for per-group files in a directory, such as group-{}.redb; {} is the group
    #[arg(long, value_name = "PATTERN", value_parser = file_pattern, help_heading = REDB)]
    #[arg(hide_long_help = true)]
    pub redb_file_pattern: Option<String>,
}

impl RedbArgs {
    pub fn schema(&self) -> RedbSchema {
        let given = self.clone();
        RedbSchema {
            schema: given.redb_schema,
            layout: given.redb_layout.and_then(|options| options.layout),
            logs_table: given.redb_logs_table,
            conf_table: given.redb_conf_table,
            codec: given.redb_codec,
            group_pattern: given.redb_group_pattern,
            file_pattern: given.redb_file_pattern,
        }
    }
}

/// Parses one of the values in `all`. `word` returns a value's name on the command line.
pub fn one_of<T>(all: &'static [T], word: fn(T) -> &'static str) -> impl TypedValueParser<Value = T>
where
    T: Copy + Send + Sync + 'static,
{
    one_of_described(all, word, |_, value| value)
}

/// As [`one_of`]. `describe` customises how each value appears in the help.
fn one_of_described<T>(
    all: &'static [T],
    word: fn(T) -> &'static str,
    describe: fn(T, PossibleValue) -> PossibleValue,
) -> impl TypedValueParser<Value = T>
where
    T: Copy + Send + Sync + 'static,
{
    let ignore_case = false;
    let value = move |value: &T| describe(*value, PossibleValue::new(word(*value)));
    PossibleValuesParser::new(all.iter().map(value)).try_map(move |text| {
        let found = all.iter().copied().find(|it| value(it).matches(&text, ignore_case));
        found.ok_or_else(|| format!("{text:?} is not in the list"))
    })
}

/// Parses a target format. The help lists only formats that raftlog writes. Other formats are
/// accepted here, so that the command can say why it does not write them.
pub fn target_format() -> impl TypedValueParser<Value = Format> {
    one_of_described(&Format::ALL, Format::as_str, |format, value| {
        let value = if format == Format::BoltDb { value.aliases(["bolt", "bbolt"]) } else { value };
        value.hide(target_profile(format, &SinkOptions::default(), Path::new("")).is_err())
    })
}

pub fn payload_mode() -> impl TypedValueParser<Value = PayloadMode> {
    one_of_described(&PayloadMode::ALL, PayloadMode::as_str, |mode, value| {
        value.help(match mode {
            PayloadMode::None => "only the size",
            PayloadMode::Digest => "the SHA-256",
            PayloadMode::Hex => "all bytes in hexadecimal",
            PayloadMode::Base64 => "all bytes in base64",
            PayloadMode::Utf8 => "as text, or base64 if it is not text; etcd requests are decoded",
            PayloadMode::Auto => {
                "decoded if raftlog recognises the application, else base64 (text output shows \
                 JSON, text, and the text inside binary data); for etcd only the \
                 method, the key and the size of the value"
            }
            PayloadMode::Readable => {
                "human-readable: decoded with values, or as text, also in JSON arrays of bytes"
            }
        })
    })
}

/// Parses a durability level: -1, 0 or 1, or `low`, `mid` or `high`.
pub fn durability() -> impl TypedValueParser<Value = Durability> {
    PossibleValuesParser::new(durability_values()).try_map(|text| {
        durability_named(&text).ok_or_else(|| format!("{text:?} is not -1, 0 or 1"))
    })
}

const LEVELS: [(&str, Durability); 3] =
    [("-1", Durability::Low), ("0", Durability::Mid), ("1", Durability::High)];

pub fn durability_values() -> [PossibleValue; 3] {
    LEVELS.map(|(digits, level)| PossibleValue::new(digits).alias(level.as_str()))
}

pub fn durability_named(text: &str) -> Option<Durability> {
    let has_name = |(digits, level): &(&str, Durability)| *digits == text || level.as_str() == text;
    LEVELS.into_iter().find(has_name).map(|(_, level)| level)
}

fn file_pattern(text: &str) -> Result<String, String> {
    if !text.contains("{}") {
        return Err("write {} for the group, as in group-{}.redb".to_owned());
    }
    if text.contains('/') {
        return Err("expected a file name, without a path".to_owned());
    }
    Ok(text.to_owned())
}

// clap's derive treats an `Option` field as an optional flag, and a `Vec` field as a repeatable
// one. The aliases below hide those types from clap, for flags whose single value is itself an
// `Option` or a `Vec`.

/// A list of flush policies.
pub type Policies<T> = Vec<T>;

/// Speed of the simulated disk. `None` means that the speed of the real disk is measured and used.
pub type Disk = Option<DiskModel>;

/// The number of points at which `simulate` cuts the power. `None` means every relevant point.
pub type Points = Option<usize>;

/// Parses a list of flush policies, each with `read`. Commas separate the policies, except for the
/// comma inside `batch:ENTRIES,MS`.
pub fn policies<T>(
    read: fn(&str) -> Result<T, String>,
) -> impl Fn(&str) -> Result<Policies<T>, String> + Clone {
    move |text| {
        let mut policies: Vec<String> = Vec::new();
        for part in text.split(',') {
            match policies.last_mut() {
                Some(last) if last.starts_with("batch:") && !last.contains(',') => {
                    last.push(',');
                    last.push_str(part);
                }
                _ => policies.push(part.to_owned()),
            }
        }
        policies.iter().map(|policy| read(policy)).collect()
    }
}

pub fn seconds(text: &str) -> Result<f64, String> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let seconds = text.parse().ok().filter(|seconds| is_plain && (0.01..=3600.0).contains(seconds));
    seconds.ok_or_else(|| "expected 0.01 to 3600 seconds, such as 0.25".to_owned())
}

/// Parses numbers with units, such as `500ms`, `1.5 s` or `1m30s`.
pub fn duration(text: &str) -> Result<Duration, String> {
    if text.parse::<f64>().is_ok() {
        return Err("a unit is missing: 500ms, 5s, 2m".to_owned());
    }
    let span = text.trim().parse::<Span>().ok().filter(|span| !span.is_negative());
    let span = span.ok_or("write a number and a unit: 500ms, 5s, 1m30s")?;
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok();
    duration
        .and_then(|duration| duration.try_into().ok())
        .ok_or_else(|| "this duration is too long".to_owned())
}

/// Parses hexadecimal digits, with or without `0x`.
pub fn seed(text: &str) -> Result<Seed, String> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    let is_hex = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    let seed = u64::from_str_radix(digits, 16).ok().filter(|_| is_hex).map(Seed);
    seed.ok_or_else(|| "write 1 to 16 hexadecimal digits: 7f3a".to_owned())
}

/// Parses the value of `--cluster`. That value is optional, so a path that directly follows the
/// flag is taken for the value. The error message therefore says where the path belongs.
pub fn node_count(text: &str) -> Result<u32, String> {
    match text.parse() {
        Ok(count @ 1..=99) => Ok(count),
        _ => Err("write a number from 1 to 99; a PATH goes before --cluster".to_owned()),
    }
}

pub fn disk(text: &str) -> Result<Disk, String> {
    let with_hint = |cause| format!("{cause}. To measure the disk of a directory, write --dir DIR");
    if text == "measured" { Ok(None) } else { text.parse().map(Some).map_err(with_hint) }
}

pub fn points(text: &str) -> Result<Points, String> {
    match (text, text.parse()) {
        ("all", _) => Ok(None),
        (_, Ok(number)) if number > 0 => Ok(Some(number)),
        _ => Err("write a number, or all".to_owned()),
    }
}

impl ReadingArgs {
    /// How the session opens a store with these flags.
    pub fn options(self, session: &Session) -> OpenOptions {
        OpenOptions { reading: self.reading, alone: self.alone, ..session.open_options() }
    }
}

impl OutputArgs {
    pub fn is_json(self) -> bool {
        self.json || self.format == Some(OutputFormat::Json)
    }

    pub fn is_prometheus(self) -> bool {
        self.format == Some(OutputFormat::Prometheus)
    }

    /// Refuses the shapes that only one other command has.
    pub fn refuse_foreign(self, verb: Verb) -> Result<()> {
        let command = verb.as_str();
        let example = |verb, shape: &str| {
            Invocation::new(verb).argument(Value::Blank("PATH")).flag("output", shape)
        };
        if self.format == Some(OutputFormat::Script) && verb != Verb::Export {
            let failure = Failure::new(Kind::Usage, format!("{command} cannot print a script"));
            return Err(failure.command(example(Verb::Export, "script")));
        }
        if self.is_prometheus() && verb != Verb::Verify {
            let failure = Failure::new(Kind::Usage, format!("{command} cannot print metrics"));
            return Err(failure.command(example(Verb::Verify, "prometheus")));
        }
        Ok(())
    }

    /// Also refuses `--output jsonl` and `csv`, for a command that prints one result.
    pub fn refuse_stream(self, verb: Verb) -> Result<()> {
        self.refuse_foreign(verb)?;
        if !matches!(self.format, Some(OutputFormat::Jsonl | OutputFormat::Csv)) {
            return Ok(());
        }
        let command = verb.as_str();
        let shapes = match verb {
            Verb::Verify => "text, json or prometheus",
            Verb::Export => "json or script",
            Verb::Summary => "json",
            _ => "text or json",
        };
        let message = format!("{command} prints a single result: --output must be {shapes}");
        let hint = "jsonl and csv are for dump and ls, and for inspect --entries and --records";
        Err(Failure::new(Kind::Usage, message).hint("--output json").hint(hint))
    }
}

#[cfg(test)]
mod tests {
    use std::str::FromStr as _;

    use super::*;
    use raftlog_bench::Flush;
    use raftlog_bench::cell::parse_flush;
    use raftlog_simulate::Flushing;

    #[test]
    fn redb_arguments_are_formatted_as_flags() {
        let given = RedbArgs {
            redb_logs_table: Some("my log".to_owned()),
            redb_codec: Some(ValueCodec::Raw),
            ..RedbArgs::default()
        };
        let printed = |arguments: &RedbArgs| {
            let flags = raftlog_jobs::advice::flags_of_schema(&arguments.schema());
            crate::line::printing::printed_arguments(
                &raftlog_jobs::advice::Invocation::new(raftlog_model::Verb::Verify).flags(flags),
            )
        };
        assert_eq!(printed(&given), "--redb-logs-table 'my log' --redb-codec raw");
        assert_eq!(printed(&RedbArgs::default()), "");
    }

    #[test]
    fn a_list_of_flush_policies_can_hold_a_policy_with_a_comma() {
        let custom = |threshold_entries, ms| Flush::Batch {
            threshold_entries,
            interval: Duration::from_millis(ms),
        };
        let all = vec![Flush::Immediate, custom(8, 20), Flush::BATCH, custom(9, 1)];
        let (measured, simulated) = (policies(parse_flush), policies(Flushing::from_str));
        assert_eq!(measured("immediate,batch:8,20,batch,batch:9,1"), Ok(all));
        let read = simulated("immediate,batch:8,20,batch:1000,100").expect("a list");
        let shown: Vec<String> = read.iter().map(ToString::to_string).collect();
        assert_eq!(shown, ["immediate", "batch:8,20", "batch:1000,100"]);
        for wrong in ["", "batch:8", "immediate,", "20", "batch,20", "batch:8,20,20"] {
            assert!(measured(wrong).is_err(), "{wrong}");
            assert!(simulated(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn seconds_are_a_plain_number_in_bounds() {
        assert_eq!(seconds("0.25"), Ok(0.25));
        assert_eq!(seconds("3600"), Ok(3600.0));
        for wrong in ["", "0", "0.001", "-1", "1e2", "inf", "NaN", "3601", "1s"] {
            assert!(seconds(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn durations_need_a_unit_and_must_not_overflow() {
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(duration("5s"), Ok(Duration::from_secs(5)));
        assert_eq!(duration("2m"), Ok(Duration::from_secs(120)));
        assert_eq!(duration("1h"), Ok(Duration::from_secs(3600)));
        assert_eq!(duration("5"), Err("a unit is missing: 500ms, 5s, 2m".to_owned()));
        for (text, seconds) in
            [("1m30s", 90.0), ("1min 30s", 90.0), ("1.5 s", 1.5), ("1h02m", 3720.0)]
        {
            assert_eq!(duration(text), Ok(Duration::from_secs_f64(seconds)));
        }
        for wrong in ["", "s", "-5s", "5ss", "18446744073709551615h"] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn seeds_are_hexadecimal_and_points_are_a_number_or_all() {
        assert_eq!(seed("7f3a"), Ok(Seed(0x7f3a)));
        assert_eq!(seed("0xFF"), Ok(Seed(255)));
        for wrong in ["", "0x", "+1", "xyz", "12345678123456781"] {
            assert!(seed(wrong).is_err(), "{wrong}");
        }
        assert_eq!(points("all"), Ok(None));
        assert_eq!(points("12"), Ok(Some(12)));
        assert!(points("0").is_err());
    }
}
