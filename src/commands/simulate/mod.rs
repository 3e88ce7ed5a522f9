//! `simulate`: runs a log engine on a simulated disk, cuts the power, and reports which guarantees
//! the engine broke.
//!
//! A mode is a combination of durability level, write order and flush policy. A case names one
//! power cut of a simulation, so that it can be replayed.

pub mod report;

mod experiment;
mod jobs;
mod process;
mod setting;

use std::cell::{Cell, RefCell};
use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::str::FromStr as _;

use clap::builder::ArgPredicate::IsPresent;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, value_parser};
use raftlog_jobs::advice::{Invocation, Step, Value, flags_of_schema};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result, for_io, for_store};
use raftlog_jobs::session::opening::source_at;
use raftlog_jobs::session::{Session, Source};
use raftlog_jobs::words;
use raftlog_model::event::{Event, Observer};
use raftlog_model::{Durability, Severity, Verb};
use raftlog_simulate as simulate;
use raftlog_simulate::experiment::{Load, with_default_batch};
use raftlog_simulate::{
    Case, Cases, DiskModel, Engine, Flushing, Mode, Options, Outcome, ShapeText, Simulated,
    Simulation, StepList, Strategy, TargetJob,
};
use raftlog_store::{Format, quoted_path};
use raftlog_vfs::os::reader_has_left;
use raftlog_vfs::sim::{Profile, Seed, Torn};

use crate::commands::simulate::report::answer::Answer;
use crate::commands::simulate::report::{Conclusions, Setting};
use crate::line::flags::{
    ADVANCED, Disk, LiveArgs, Points, Policies, StoreArgs, disk, durability_named,
    durability_values, node_count, one_of, points, policies, seed,
};
use crate::line::printing::{printed, printed_arguments};
use crate::line::suggested::Suggested;
use crate::terminal::envelope::{ErrorNote, document};
use crate::terminal::output::tell;
use crate::terminal::report::write_out;
use crate::terminal::{Terminal, steps};

pub use jobs::job_or_none;

/// The crash points of each mode in a short run: about one in eight.
const SHORT_RUN_POINTS: usize = 64;

#[derive(Debug, Args)]
#[command(mut_arg("live", |flag| flag.requires("path")))]
#[command(mut_arg("json", |flag| flag.help("Short for --output json; runs the full test, as --details does")))]
pub struct Simulate {
    /// A store or backup whose newest entries are appended again and crashed; it is only read
    pub path: Option<PathBuf>,
    /// The engine; Dkron Pro has raft-fastlog
    ///
    /// The default is raft-fastlog if the server of PATH can use it, and otherwise fastlog.
    #[arg(long, value_name = "ENGINE")]
    #[arg(value_parser = one_of(&Engine::ALL, Engine::as_str))]
    pub engine: Option<Engine>,
    /// Levels: -1 (low), 0 (mid), 1 (high) [default: all]
    #[arg(long, value_name = "LEVEL", value_delimiter = ',', allow_negative_numbers = true)]
    #[arg(allow_hyphen_values = true, value_parser = level_or_all(), alias = "raft-duration")]
    pub durability: Vec<Option<Durability>>,
    /// Strategies to test, instead of both
    #[arg(long, value_name = "STRATEGY", value_delimiter = ',', help_heading = ADVANCED)]
    #[arg(value_parser = one_of(&Strategy::ALL, Strategy::as_str))]
    pub strategy: Vec<Strategy>,
    /// Flush policies to test: immediate, batch or batch:ENTRIES,MS
    ///
    /// `batch` is FastLog's default batch policy. Without this flag, the table shows immediate, and
    /// batch where it changes the guarantee. The full test then runs immediate and batch:8,20.
    #[arg(long, value_name = "POLICY", help_heading = ADVANCED)]
    #[arg(value_parser = policies(Flushing::from_str))]
    pub flush: Option<Policies<Flushing>>,
    /// Entries per second, for advice and experiment
    ///
    /// The default is the peak of PATH, if its entries have append times. Otherwise the advice
    /// assumes no rate, and the experiment uses 50, or less if the entries are few or large.
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..=100_000_000))]
    #[arg(conflicts_with_all = ["replay", "process"])]
    pub rate: Option<u64>,
    /// Seed for the moment of the crash and for the workload of the test, in hexadecimal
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
    /// WRITE_US,SYNC_US are the write and sync latencies in microseconds. `measured` runs every
    /// level on the disk that contains --dir, or the current directory if there is no --dir.
    #[arg(long, value_name = "DISK", default_value = "nvme", hide_possible_values = true)]
    #[arg(value_hint = clap::ValueHint::Other)]
    #[arg(value_parser = Suggested { parser: disk, words: || vec!["nvme", "ssd", "hdd", "measured"] })]
    #[arg(default_value_ifs = [
        ("process", IsPresent, "nvme"),
        ("replay", IsPresent, "nvme"),
        ("dir", IsPresent, "measured"),
    ])]
    pub disk: Disk,
    /// Number of workload steps
    #[arg(long, value_name = "N", default_value_t = 200)]
    #[arg(value_parser = value_parser!(u16).range(2..=10_000), help_heading = ADVANCED)]
    pub steps: u16,
    /// How many crash points to test in each run, spread evenly: a number, or all [default: all, or
    /// 64 if only the table is printed]
    #[arg(long, value_name = "N", value_parser = points)]
    #[arg(help_heading = ADVANCED)]
    pub points: Option<Points>,
    /// Test N disk states at each crash point
    ///
    /// If a crash point has at most 8 times N possible states, all of them are tested.
    #[arg(long = "states", alias = "images", value_name = "N", default_value_t = raftlog_simulate::IMAGES)]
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
    /// Replay a case without the store that its workload was modelled on; copy SHAPE from the
    /// printed case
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
    /// Measure this directory's disk (--disk measured)
    ///
    /// With --process, it is the directory for the logs (empty or new).
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    // `simulate --process` starts itself with this flag, and kills the new process.
    /// Run as a child process of --process, starting at this operation
    #[arg(long, value_name = "N", hide = true, requires = "dir")]
    pub child: Option<usize>,
    /// Test power cuts only, without failing devices and damaged files
    #[arg(long, help_heading = ADVANCED)]
    pub no_faults: bool,
    /// Commands during which the power is cut: migrate-FORMAT, backup, restore, repair, rewind,
    /// archive, or none. Without this flag, all of them are tested
    #[arg(long, value_name = "JOB", value_delimiter = ',', value_parser = job_or_none)]
    #[arg(help_heading = ADVANCED)]
    pub jobs: Vec<Option<TargetJob>>,
    /// Run the full test, and also write a new HTML file
    #[arg(long, value_name = "FILE.html", conflicts_with = "replay")]
    pub report: Option<PathBuf>,
    /// Run one case again, such as 7f3a:292:0, with the flags printed next
    /// to it
    #[arg(long, value_name = "CASE", help_heading = ADVANCED)]
    pub replay: Option<Case>,
    /// Write each mode's recovered log into a new directory, and print commands that show its loss
    ///
    /// With --replay, the directory gets the files that the crash left, before any recovery.
    #[arg(long, value_name = "DIR")]
    pub keep: Option<PathBuf>,
    /// Test every crash point, mode, device fault and job, and print the results after the table
    ///
    /// --json and --report also run this full test, which takes about ten times as long as the default.
    #[arg(long)]
    pub details: bool,
    /// Also exit with 1 on dangerous losses that the level allows, such as a lost vote
    #[arg(long, help_heading = ADVANCED)]
    pub strict: bool,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// The result of a simulation, a replay or a run with `--process`.
struct Done {
    simulated: Simulation,
    conclusions: Conclusions,
    text: String,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Simulate) -> Result<Exit> {
    let mut options = options_of(arguments);
    if let (Some(from), Some(dir)) = (arguments.child, &arguments.dir) {
        return process::run_child(&options, dir, from);
    }
    terminal.output.refuse_stream(Verb::Simulate)?;
    let is_json = terminal.output.is_json();
    let mut setting = Setting {
        each_mode: arguments.flush.is_some(),
        is_short_run: !shows_cases(terminal, arguments) && !asks_for_a_test(arguments),
        is_strict: arguments.strict,
        given_rate: arguments.rate,
        ..Setting::default()
    };
    if setting.is_short_run {
        shorten(&mut options, &setting);
    }
    let done = refuse_fastlog_flags(arguments).and_then(|()| {
        options.disk = disk_model(session, arguments)?;
        if let (Some(count), Some(dir)) = (arguments.process, &arguments.dir) {
            return Ok((process::run(session, terminal, &options, count, dir)?, None));
        }
        let (source, load) = imitate_store(session, arguments, &mut options, &mut setting)?;
        if session.asked.has_spelling("--raft-duration")
            && options.engine == Engine::Fastlog
            // Otherwise the server is known, and may not be able to use raft-fastlog.
            && setting.server_note.is_none()
        {
            let note = "a server's --raft-duration is a setting of raft-fastlog, not of FastLog";
            setting.server_note = Some(note.to_owned());
            setting.raft_fastlog_command =
                setting::raft_fastlog_command(session, arguments, &options);
        }
        let done = match &arguments.replay {
            Some(case) => replay(session, terminal, arguments, &options, case)?,
            None => simulate(session, terminal, arguments, &options, load, &mut setting)?,
        };
        Ok((done, source))
    });
    let (Done { simulated, conclusions, text }, source) = match done {
        Ok(done) => done,
        // Usage errors are reported on standard error only, never as JSON.
        Err(failure) if !is_json || failure.kind == Kind::Usage => return Err(failure),
        Err(failure) => {
            let exit = terminal.print_failure(&failure);
            let failed = report::failed(ErrorNote::of(&failure), exit, terminal.elapsed_ms());
            return Ok(terminal.exit_after(write_out(&document(&failed)), exit));
        }
    };
    let outcome = &simulated.outcome;
    // A signal takes precedence over any finding. Broken guarantees are errors. Hazards (dangerous
    // losses that the durability level allows) are warnings, and matter only with `--strict`. So do
    // the known defects of raft-fastlog if nobody asked to test it: they are the answer, not a failure.
    let worst = outcome.findings.iter().map(|finding| finding.severity).max();
    let exit = match (terminal.interruption.exit(), worst) {
        (Some(exit), _) => exit,
        (None, _) if conclusions.has_violation() => Exit::Findings,
        (None, Some(Severity::Error)) if !setting.is_engine_of_store => Exit::Findings,
        (None, Some(Severity::Error | Severity::Warning)) if arguments.strict => Exit::Findings,
        (None, _) => Exit::Ok,
    };
    let written = write_out(&match is_json {
        true => document(&report::envelope(
            &simulated,
            conclusions,
            source,
            exit,
            terminal.elapsed_ms(),
        )),
        false => text,
    });
    let has_reader = written.is_ok();
    if let Some(page) = &arguments.report
        && has_reader
        && !terminal.messages.quiet
    {
        let page = words::escaped_except_backslashes(&quoted_path(page));
        tell(&format!("note: wrote the report to {page}, as an HTML page\n"));
    }
    // A loss that the mode allows is in the table, which names no code.
    let first = outcome.findings.iter().find(|finding| Some(finding.severity) == worst);
    let first = first.filter(|_| exit != Exit::Ok || arguments.details);
    let explain =
        first.map(|finding| Invocation::new(Verb::Explain).argument(finding.code.to_string()));
    let next =
        next_step(session, terminal, arguments, &setting).into_iter().chain(explain.map(Step::run));
    for (at, step) in next.enumerate().filter(|_| has_reader && !terminal.messages.quiet) {
        tell(&steps::lines(&step, if at == 0 { "next:" } else { "     " }, terminal.err));
    }
    terminal.print_duration();
    Ok(terminal.exit_after(written, exit))
}

/// What to do after reading the table, if the first line does not already say it.
fn next_step(
    session: &Session,
    terminal: &Terminal,
    arguments: &Simulate,
    setting: &Setting,
) -> Option<Step> {
    if let Some(command) = &setting.raft_fastlog_command {
        return Some(Step::run(command.clone()));
    }
    let path = arguments.path.as_ref().filter(|_| arguments.replay.is_none())?;
    let context = session.context(path);
    if setting.format == Some(Format::RaftFastlog) {
        let plan = session
            .locations
            .command(Verb::Migrate, path)
            .flag("to", "boltdb")
            .switch("in-place")
            .switch("dry-run");
        Some(Step::both("to plan the move to BoltDB, stop the server and run", plan))
    } else {
        let is_estimate = arguments.disk.is_some() && !context.has("disk");
        // A command with `--keep` cannot be repeated, because its directory exists now.
        let is_choosing =
            setting.is_short_run && setting.server_note.is_none() && arguments.keep.is_none();
        let say = "to measure the speeds, choose a directory on the disk of the log";
        (is_estimate && is_choosing && terminal.messages.verbose)
            .then(|| Step::both(say, context.again().flag("dir", Value::Blank("DIR"))))
    }
}

/// Whether the output has more than the table: every mode, fault, job and failed case.
fn shows_cases(terminal: &Terminal, arguments: &Simulate) -> bool {
    arguments.details || arguments.report.is_some() || terminal.output.is_json()
}

/// Whether a flag shows that the engine is to be tested, rather than a level chosen.
fn asks_for_a_test(given: &Simulate) -> bool {
    let usual = Options::default();
    let sets_depth = given.points.is_some() || given.images != usual.images;
    let sets_workload = given.seed != usual.seed || usize::from(given.steps) != usual.shape.steps;
    let sets_crashes = !given.profile.is_empty() || given.torn != usual.torn || given.no_psow;
    let adds_runs = given.cluster.is_some() || given.jobs.iter().any(Option::is_some);
    let has_no_table = given.replay.is_some() || given.process.is_some();
    sets_depth || sets_workload || sets_crashes || adds_runs || has_no_table || given.strict
}

/// Leaves out what the tables do not show, and tests only a sample of the crashes.
fn shorten(options: &mut Options, setting: &Setting) {
    options.modes.retain(|mode| setting.each_mode || mode.flushing == Flushing::Immediate);
    options.points = Some(SHORT_RUN_POINTS);
    options.faults = false;
    options.jobs.clear();
}

/// The first of the given flags that raft-fastlog does not support.
fn fastlog_flag(arguments: &Simulate) -> Option<&'static str> {
    let flushings = arguments.flush.as_deref().unwrap_or_default();
    match arguments {
        Simulate { process: Some(_), .. } => Some("--process"),
        given if given.strategy.contains(&Strategy::MemFirst) => Some("--strategy mem-first"),
        _ if flushings.iter().any(|it| *it != Flushing::Immediate) => Some("--flush batch"),
        _ => None,
    }
}

/// Whether the store decides the engine. A case, a job and the flags of FastLog all imply FastLog.
fn leaves_engine_open(arguments: &Simulate) -> bool {
    let is_for_fastlog = arguments.replay.is_some() || arguments.jobs.iter().any(Option::is_some);
    arguments.engine.is_none() && !is_for_fastlog && fastlog_flag(arguments).is_none()
}

/// Rejects FastLog-only flags if the engine under test is raft-fastlog.
fn refuse_fastlog_flags(arguments: &Simulate) -> Result<()> {
    let flag = fastlog_flag(arguments).filter(|_| arguments.engine == Some(Engine::RaftFastlog));
    let Some(flag) = flag else { return Ok(()) };
    let message = format!("--engine raft-fastlog has no {flag}");
    let command =
        Invocation::new(Verb::Simulate).flag("engine", "raft-fastlog").flag("durability", "-1,0,1");
    Err(Failure::new(Kind::Usage, message).command(command))
}

/// `None` stands for `all`.
fn level_or_all() -> impl TypedValueParser<Value = Option<Durability>> {
    let values = durability_values().into_iter().chain([PossibleValue::new("all")]);
    PossibleValuesParser::new(values).map(|text| durability_named(&text))
}

impl Simulate {
    /// The levels that were chosen; empty for all.
    fn levels(&self) -> Vec<Durability> {
        self.durability.iter().copied().collect::<Option<_>>().unwrap_or_default()
    }
}

fn options_of(arguments: &Simulate) -> Options {
    fn or_all<T: Copy>(given: &[T], all: &[T]) -> Vec<T> {
        if given.is_empty() { all.to_vec() } else { given.to_vec() }
    }
    let levels = or_all(&arguments.levels(), &Durability::ALL);
    let orders = or_all(&arguments.strategy, &Strategy::ALL);
    let flushings = arguments.flush.as_deref().unwrap_or_default();
    let flushings = or_all(flushings, &[Flushing::Immediate, Flushing::SMALL_BATCH]);
    let options = Options {
        engine: Engine::Fastlog,
        modes: Mode::grid(&levels, &orders, &flushings),
        profiles: or_all(&arguments.profile, &[Profile::StrictPosix]),
        torn: arguments.torn,
        seed: arguments.seed,
        shape: simulate::Shape {
            left_out: arguments.without.clone().unwrap_or_default(),
            payload_max_bytes: arguments.payload_max.and_then(|most| usize::try_from(most).ok()),
            ..simulate::Shape::usual(usize::from(arguments.steps))
        },
        points: arguments.points.flatten(),
        images: arguments.images,
        faults: !arguments.no_faults,
        jobs: jobs::jobs_to_test(&arguments.jobs),
        psow: !arguments.no_psow,
        cluster: arguments.cluster,
        ..Options::default()
    };
    match arguments.engine {
        None | Some(Engine::Fastlog) => options,
        Some(Engine::RaftFastlog) => options.of_raft_fastlog(),
    }
}

fn disk_model(session: &Session, arguments: &Simulate) -> Result<DiskModel> {
    let dir = setting::disk_dir(arguments);
    match arguments.disk {
        Some(disk) => Ok(disk),
        None => simulate::measure_disk(session.fs.as_vfs(), &session.clock, dir)
            .map_err(|error| for_io(&error, &session.context(dir))),
    }
}

/// Models the workload on a real log, if the operator gave a store or a workload shape. Returns a
/// description of the store for the report, or `None` if no store was given, and the entries for
/// the experiment.
fn imitate_store(
    session: &Session,
    arguments: &Simulate,
    options: &mut Options,
    setting: &mut Setting,
) -> Result<(Option<Source>, Load)> {
    if let Some(shape) = &arguments.shape {
        options.shape = shape.clone().applied_to(options.shape.clone());
        options.source = Some("the store that the case was modelled on".to_owned());
    }
    let path = arguments.path.as_deref();
    let failed = |error| for_store(error, &session.context(path.unwrap_or(Path::new(""))));
    let Some(path) = path else {
        return Ok((None, Load::new(None, arguments.rate, None, options.seed).map_err(failed)?));
    };
    let mut source = source_at(path);
    let (_, opened) = session.open_source(path, &session.open_options(), &mut source)?;
    session.refuse_set_aside(&opened)?;
    if leaves_engine_open(arguments) && setting::can_use_raft_fastlog(&opened) {
        *options = options.clone().of_raft_fastlog();
        setting.is_engine_of_store = true;
    }
    setting.raft_fastlog_users = setting::raft_fastlog_users(&opened);
    let log = opened.store.as_ref();
    let shape = simulate::shape_of(log, options.shape.steps).map_err(failed)?;
    options.busiest_second = simulate::busiest_second(log).map_err(failed)?;
    options.shape = simulate::Shape {
        groups: match options.engine {
            Engine::Fastlog => shape.groups.clone(),
            Engine::RaftFastlog => options.shape.groups.clone(),
        },
        left_out: options.shape.left_out.clone(),
        payload_max_bytes: options.shape.payload_max_bytes,
        ..shape
    };
    let schema_flags = flags_of_schema(&session.redb);
    options.source = Some(printed_arguments(
        &Invocation::new(Verb::Simulate).argument(path).flags(schema_flags),
    ));
    setting.log = Some((words::path(path), simulate::sample_of(log).map_err(failed)?));
    setting.durability = log.durability();
    setting.format = Some(opened.description.format);
    (setting.other_server, setting.server_note) =
        setting::other_server(&opened, options.engine).unzip();
    if setting.server_note.is_none() {
        setting.server_note = setting::note_on_move(&opened, options.engine);
    }
    if setting::can_use_raft_fastlog(&opened) {
        setting.raft_fastlog_command = setting::raft_fastlog_command(session, arguments, options);
    }
    let load = Load::new(Some(log), arguments.rate, options.busiest_second, options.seed);
    Ok((Some(source), load.map_err(failed)?))
}

/// Runs the experiment, and tests all modes.
fn simulate(
    session: &Session,
    terminal: &Terminal,
    arguments: &Simulate,
    options: &Options,
    load: Load,
    setting: &mut Setting,
) -> Result<Done> {
    let replace_partial = true;
    let report = arguments.report.as_deref();
    let report = report.map(|path| session.target(path, replace_partial)).transpose()?;
    let mut modes = options.modes.clone();
    if !setting.each_mode {
        modes = with_default_batch(&modes);
        for mode in modes.iter().filter(|mode| !options.modes.contains(mode)) {
            let speed = simulate::estimated_entries_per_s(mode, options.disk);
            setting.untested_modes.push((*mode, speed));
        }
    }
    if arguments.disk.is_none() {
        setting.measured =
            Some(setting::measure(session, terminal, arguments, options, &modes, setting)?);
    }
    setting.experiment = experiment::run(session, terminal, arguments, options, &modes, load)?;
    let prints_modes = !terminal.output.is_json() && arguments.details;
    let watch = RefCell::new(session.watch());
    let closed = Cell::new(false);
    let mut observer = StopWhenClosed { watch: &watch, closed: &closed };
    let cases = if shows_cases(terminal, arguments) { Cases::Described } else { Cases::Counted };
    let mut after_mode = |_: &_| closed.set(prints_modes && reader_has_left(std::io::stdout()));
    let simulated =
        simulate::simulate(options, &session.clock, &mut observer, &mut after_mode, cases);
    drop(watch);
    let (outcome, answer) = (&simulated.outcome, Answer::of(&simulated, setting));
    if let Some(target) = report {
        let command = printed(&session.context(target.path()).again().into());
        session.write_file(target, &report::page(outcome, &answer, &command))?;
    }
    let mut text = answer.text(&outcome.result, terminal.out, terminal.messages.verbose);
    if let Some(dir) = &arguments.keep {
        text.push_str(&answer.kept_logs(dir));
    } else if !terminal.messages.verbose {
        text.push_str(
            "-v adds details, --keep DIR keeps the crashed logs, --dir DIR measures a disk.\n",
        );
    } else if setting.experiment.is_some() && asks_for_a_test(arguments) {
        // The command would repeat the whole test, so it is not offered.
        text.push_str("To examine the recovered logs, add --keep DIR.\n");
    } else if setting.experiment.is_some() {
        let command =
            words::escaped_except_backslashes(&printed(&experiment::keep_command(session).into()));
        text.push_str(&format!("To examine the recovered logs, keep them:\n  {command}\n"));
    }
    if prints_modes {
        text = text + "\n" + &report::details(options, outcome, terminal.out);
    }
    let experiment = setting.experiment.take();
    let conclusions = Conclusions { answer: Some(answer), experiment, ..Conclusions::default() };
    Ok(Done { simulated, conclusions, text })
}

/// Stops a simulation when nobody reads what it prints.
struct StopWhenClosed<'a, W> {
    watch: &'a RefCell<W>,
    closed: &'a Cell<bool>,
}

impl<W: Observer> Observer for StopWhenClosed<'_, W> {
    fn on(&mut self, event: &Event) -> ControlFlow<()> {
        match self.closed.get() {
            true => ControlFlow::Break(()),
            false => self.watch.borrow_mut().on(event),
        }
    }
}

fn for_simulation(error: simulate::Error) -> Box<Failure> {
    let message = error.to_string();
    match error {
        simulate::Error::NoSuchCase { .. } => Failure::new(Kind::Usage, message)
            .hint("repeat the command with all flags that were printed with the case"),
    }
}

fn replay(
    session: &Session,
    terminal: &Terminal,
    arguments: &Simulate,
    options: &Options,
    case: &Case,
) -> Result<Done> {
    // With `--jobs`, the case is a power cut during a job such as `migrate`. Otherwise it is a
    // power cut while the engine was writing.
    let job = options.jobs.first().filter(|_| !arguments.jobs.is_empty());
    let is_one_run = match job {
        Some(_) => options.jobs.len() == 1,
        None => options.modes.len() == 1,
    };
    if !is_one_run || options.profiles.len() != 1 {
        let message = "a case belongs to one mode or job: use the flags that were printed with it";
        let hint = "--durability 1 --strategy disk-first --flush immediate";
        return Err(Failure::new(Kind::Usage, message).hint(hint));
    }
    let options = &Options { seed: case.seed, ..options.clone() };
    let found = match job {
        Some(job) => simulate::replay_job(options, job, case).map(|found| (found, Vec::new())),
        None => simulate::replay(options, case),
    };
    let (simulate::Found { replayed, findings, image, root }, replayed_groups) =
        found.map_err(for_simulation)?;
    if let Some(dir) = &arguments.keep {
        simulate::save_image(&image, &root, session.fs.as_vfs(), dir).map_err(
            |error| match error.source.kind() {
                ErrorKind::AlreadyExists => {
                    let message = format!("{} already exists", dir.display());
                    Failure::new(Kind::Refused, message).hint("use another name")
                }
                _ => for_io(&error, &session.context(dir)),
            },
        )?;
    }
    let text = report::replay_text(&replayed, Some(&replayed_groups), &findings, terminal.out);
    let outcome = Outcome { result: Simulated::of_case(options, replayed), findings };
    let conclusions = Conclusions { replayed_groups, ..Conclusions::default() };
    Ok(Done { simulated: outcome.into(), conclusions, text })
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::event::Unobserved;

    #[test]
    fn a_simulation_ends_when_nobody_reads_what_it_prints() {
        let (watch, closed) = (RefCell::new(Unobserved), Cell::new(false));
        let mut observer = StopWhenClosed { watch: &watch, closed: &closed };
        let event = Event::Noted { message: String::new() };
        assert!(observer.on(&event).is_continue());
        closed.set(true);
        assert!(observer.on(&event).is_break());
    }
}
