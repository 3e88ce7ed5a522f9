//! `bench`: benchmarks log engines and raftlog's commands. A cell is one measurement of one engine,
//! and a job is a command run on a generated log. Every cell and job runs in a new process.

pub mod failure;
pub mod report;

mod many_groups;

use std::ffi::OsString;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, value_parser};
use raftlog_bench as bench;
use raftlog_bench::ageing::{self, Measurements, run_ageing};
use raftlog_bench::cell::{Cell, Engine, ValueBytes, Workload, parse_flush};
use raftlog_bench::choice::{Choice, SECONDS};
use raftlog_bench::measure::{Outcome, measure};
use raftlog_bench::rounds::{CellsOptions, Plan, plan, run_cells};
use raftlog_bench::{BenchResult, CommandCost, Flush, JobsOptions, LogShape, Machine, Strategy};
use raftlog_jobs::advice::{Invocation, shell};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::session::{Answer, Session};
use raftlog_jobs::words;
use raftlog_model::event::{Event, Observer};
use raftlog_model::{Durability, Verb};
use raftlog_vfs::os::{OsClock, OsFs, memory_bytes, peak_memory_bytes, processor};
use raftlog_vfs::{Clock, Fs};

use crate::commands::bench::failure::for_bench;
use crate::line::flags::{
    MessageArgs, OutputArgs, Policies, durability, one_of, policies, seconds,
};
use crate::line::printing::printed;
use crate::line::shared_flags::{self, Shared};
use crate::terminal::output::tell;
use crate::terminal::report::Report;
use crate::terminal::style::Paint;
use crate::terminal::{Terminal, optimisation};

#[derive(Debug, Args)]
pub struct Bench {
    /// Workloads to measure in full [default: a two-minute sample of every workload]
    #[arg(long, value_name = "W", value_delimiter = ',', conflicts_with = "jobs")]
    #[arg(value_parser = one_of(Workload::ALL, Workload::as_str))]
    pub workload: Vec<Workload>,
    /// Engines to measure; the `limit` engines are baselines that use plain system calls [default:
    /// all that are built in]
    #[arg(long, value_name = "E", value_delimiter = ',', conflicts_with = "jobs")]
    #[arg(value_parser = one_of(Engine::ALL, Engine::as_str), hide_short_help = true)]
    pub engine: Vec<Engine>,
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
    /// Measure a log with many groups over time: size, bytes written and read, stalls and time to open
    #[arg(long, hide_short_help = true)]
    #[arg(conflicts_with_all = ["jobs", "workload", "engine", "value_size", "durability"])]
    #[arg(conflicts_with_all = ["strategy", "flush", "seconds", "report", "cell"])]
    pub ageing: bool,
    /// Measure one thread that appends to 16, 64 or 256 groups, with callbacks and without
    ///
    /// The engines are limit, fastlog, redb, raft-engine and raft-log. Entries have 128 bytes, and
    /// every append is synced.
    #[arg(long, hide_short_help = true)]
    #[arg(conflicts_with_all = ["jobs", "ageing", "workload", "value_size", "durability"])]
    #[arg(conflicts_with_all = ["strategy", "flush", "log", "report", "cell"])]
    pub many_groups: bool,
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
    /// --jobs also measures a log of 1000000x128. --ageing writes the first of these logs, by default
    /// 1000000x1000, and multiples of it.
    #[arg(long, value_name = "LOG", value_delimiter = ',', hide_short_help = true)]
    pub log: Vec<LogShape>,
    /// With --jobs: the program built from tests/helpers/interop, to measure the Go libraries as well
    #[arg(long, value_name = "PROGRAM", requires = "jobs", hide_short_help = true)]
    pub go: Option<PathBuf>,
    /// Directory to work in; bench removes what it creates there
    #[arg(long, value_name = "DIR", default_value = ".", hide_short_help = true)]
    pub dir: PathBuf,
    #[arg(long, shared = shared_flags::REPORT, conflicts_with = "jobs")]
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

/// How often to poll a child process.
const CHECK_INTERVAL: Duration = Duration::from_millis(5);

pub fn run(session: &Session, terminal: &Terminal, arguments: &Bench) -> Result<Exit> {
    if let Some(cell) = &arguments.cell {
        return measure_here(session, terminal, &arguments.dir, cell);
    }
    if let Some(warning) = optimisation::warning().filter(|_| !terminal.messages.quiet) {
        tell(&terminal.err.folded(&format!("{} {warning}\n", terminal.err.warning("warning:"))));
    }
    terminal.report(session, || {
        let answer = Answer::of(|answer| match arguments.jobs {
            _ if arguments.ageing => measure_ageing(session, arguments, answer),
            _ if arguments.many_groups => many_groups::measure(session, arguments, answer),
            true => measure_jobs(session, arguments, answer),
            false => measure_cells(session, terminal, arguments, answer),
        });
        let text = answer.result.as_ref().map(|measured| text_of(measured, terminal.out));
        Report::new(answer, text.unwrap_or_default())
    })
}

fn text_of(measured: &Measurements, paint: Paint) -> String {
    if !measured.many_groups.is_empty() {
        return many_groups::text(&measured.result, &measured.many_groups, paint);
    }
    let mut text = report::text(&measured.result, paint);
    if !measured.ageing.is_empty() {
        text += &report::ageing_text(&measured.ageing, paint);
    }
    text
}

fn usage_failure(message: impl Into<String>) -> Box<Failure> {
    Failure::new(Kind::Usage, message).command(Invocation::new(Verb::Bench).switch("help"))
}

/// Measures one cell in this process, and prints the result for the parent process.
fn measure_here(session: &Session, terminal: &Terminal, dir: &Path, cell: &Cell) -> Result<Exit> {
    let clock: Arc<dyn Clock> = Arc::new(OsClock);
    let outcome = measure(&session.fs, &clock, dir, cell)
        .map_err(|error| for_bench(error, &session.context(dir)))?;
    let rss_bytes = peak_memory_bytes(std::process::id());
    let line = serde_json::to_string(&Outcome { rss_bytes, ..outcome });
    terminal.print_text(&format!("{}\n", line.unwrap_or_default()))
}

/// Puts the figures into the answer, even if the measurement ended early.
fn store_result(result: BenchResult, answer: &mut Answer<Measurements>) {
    if !result.rows.is_empty() || !result.jobs.is_empty() {
        answer.result = Some(Measurements { result, ..Measurements::default() });
    }
}

fn measure_ageing(
    session: &Session,
    arguments: &Bench,
    answer: &mut Answer<Measurements>,
) -> Result<()> {
    let (dir, rounds, mut rows) = (arguments.dir.as_path(), arguments.rounds, Vec::new());
    let log = arguments.log.first().copied().unwrap_or(ageing::LOG);
    let result = BenchResult { machine: describe_machine(dir), rounds, ..BenchResult::default() };
    let ended = run_ageing(
        (&session.fs, &(Arc::new(OsClock) as Arc<dyn Clock>)),
        (dir, log, rounds),
        &mut |program, arguments| launch_command(session, program, arguments),
        &mut session.watch(),
        &mut rows,
    );
    if !rows.is_empty() {
        answer.result = Some(Measurements { result, ageing: rows, ..Measurements::default() });
    }
    ended.map_err(|error| for_bench(error, &session.context(dir)))
}

fn check_built_in(engines: &[Engine]) -> Result<()> {
    let Some(engine) = engines.iter().find(|engine| !engine.is_built_in()) else { return Ok(()) };
    let message = format!("this program was built without {}", engine.as_str());
    Err(Failure::new(Kind::Usage, message)
        .command(shell("cargo build --release --features bench-peers")))
}

fn measure_cells(
    session: &Session,
    terminal: &Terminal,
    arguments: &Bench,
    answer: &mut Answer<Measurements>,
) -> Result<()> {
    check_built_in(&arguments.engine)?;
    let choice = Choice {
        workloads: arguments.workload.clone(),
        engines: arguments.engine.clone(),
        values: arguments.value_size.clone(),
        durabilities: arguments.durability.clone(),
        strategies: arguments.strategy.clone(),
        opened: arguments.log.clone(),
        flushes: arguments.flush.clone().unwrap_or_default(),
        seconds: arguments.seconds.unwrap_or(SECONDS),
    };
    if let Some(flag) = choice.flag_without_effect() {
        return Err(usage_failure(format!("{flag} has no effect on these workloads")));
    }
    let options = CellsOptions {
        dir: arguments.dir.clone(),
        rounds: arguments.rounds,
        cells: choice.cells(),
        machine: describe_machine(&arguments.dir),
    };
    if options.cells.is_empty() {
        let message = "none of these engines can run these workloads at these durability levels";
        return Err(usage_failure(message));
    }
    let failed = |error| for_bench(error, &session.context(&arguments.dir));
    let plan = plan(session.fs.as_ref(), &options).map_err(failed)?;
    let replace_partial = true;
    let report = arguments.report.as_deref();
    let report = report.map(|path| session.target(path, replace_partial)).transpose()?;
    let mut watch = session.watch();
    // The observer may answer this event with a request to stop. That answer can be ignored here,
    // because `run_cells` asks the observer again before the first cell.
    let _asked_again = watch.on(&Event::Noted { message: plan_text(&plan, arguments) });
    let mut launch = |cell: &Cell, dir: &Path| launch_cell(session, terminal, cell, dir);
    let done = run_cells(&session.fs, &options, plan, &mut launch, &mut watch);
    drop(watch);
    let command = printed(&session.context(&arguments.dir).again().into());
    let ended = done.ended.map_err(failed).and_then(|()| match report {
        Some(target) => session.write_file(target, &report::html(&done.result, &command)),
        None => Ok(()),
    });
    store_result(done.result, answer);
    ended
}

fn plan_text(plan: &Plan, arguments: &Bench) -> String {
    let free = plan.space_free_bytes;
    let free = free.map_or(String::new(), |bytes| format!(" ({} free)", words::size(bytes)));
    format!(
        "{}, {} of {} s each: about {}; needs up to {}{free} in {}",
        words::count(plan.cells, "measurement", "measurements"),
        words::count(arguments.rounds, "round", "rounds"),
        plan.seconds_per_cell,
        words::duration((plan.seconds * 1000.0) as u64),
        words::size(plan.space_needed_bytes),
        words::path(&arguments.dir),
    )
}

fn measure_jobs(
    session: &Session,
    arguments: &Bench,
    answer: &mut Answer<Measurements>,
) -> Result<()> {
    let options = JobsOptions {
        dir: arguments.dir.clone(),
        rounds: arguments.rounds,
        logs: match arguments.log.as_slice() {
            [] => LogShape::FULL.to_vec(),
            given => given.to_vec(),
        },
        machine: describe_machine(&arguments.dir),
        go: arguments.go.clone(),
        words: arguments.job.clone(),
    };
    let mut launch = |program: Option<&Path>, arguments: &[OsString]| {
        launch_command(session, program, arguments)
    };
    let watch = &mut session.watch();
    let done = bench::run_jobs(&session.fs, &session.clock, &options, &mut launch, watch);
    store_result(done.result, answer);
    done.ended.map_err(|error| for_bench(error, &session.context(&arguments.dir)))
}

/// Measures `cell` in a new process. The error is the message that the process printed.
fn launch_cell(
    session: &Session,
    terminal: &Terminal,
    cell: &Cell,
    dir: &Path,
) -> Result<Outcome, String> {
    /// Time that a process may take to fill or open a log before it measures.
    const PREPARING_SECONDS_MAX: f64 = 120.0;
    /// How many times longer than planned the measurement may take.
    const DELAY_FACTOR_MAX: f64 = 10.0;
    let mut child = std::env::current_exe()
        .and_then(|program| {
            Command::new(program)
                .args(["bench", "--color=never", "--cell", &cell.to_string(), "--dir"])
                .arg(dir)
                .stdin(Stdio::null())
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()
        })
        .map_err(error_text)?;
    // A single engine call can take minutes. A timeout lets the remaining cells run.
    let seconds = PREPARING_SECONDS_MAX + DELAY_FACTOR_MAX * cell.seconds;
    let timeout = Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX);
    let is_stopped = || terminal.interruption.exit().is_some();
    match wait_for(&session.clock, &is_stopped, &mut child, timeout).map_err(error_text)? {
        Ended::Exited => {}
        Ended::Stopped => return Err("stopped".to_owned()),
        Ended::TimedOut => {
            return Ok(Outcome::refused(format!("it was stopped after {seconds:.0} s")));
        }
    }
    let output = child.wait_with_output().map_err(error_text)?;
    match output.status.code() {
        Some(0) => serde_json::from_slice(&output.stdout).map_err(|error| error.to_string()),
        _ => Err(String::from_utf8_lossy(&output.stderr).trim_end().to_owned()),
    }
}

fn error_text(error: io::Error) -> String {
    error.to_string()
}

/// How a measured process ended.
#[derive(Debug, PartialEq, Eq)]
enum Ended {
    Exited,
    /// `bench` received a signal, and killed the process.
    Stopped,
    /// The process took too long, and `bench` killed it.
    TimedOut,
}

/// Waits until `child` ends. Kills it after `timeout`, or when `bench` has to stop.
fn wait_for(
    clock: &dyn Clock,
    is_stopped: &dyn Fn() -> bool,
    child: &mut Child,
    timeout: Duration,
) -> io::Result<Ended> {
    let start = clock.monotonic();
    while child.try_wait()?.is_none() {
        let is_stopped = is_stopped();
        if is_stopped || clock.monotonic().saturating_sub(start) >= timeout {
            let _may_have_ended_just_now = child.kill();
            child.wait()?;
            return Ok(if is_stopped { Ended::Stopped } else { Ended::TimedOut });
        }
        clock.sleep(CHECK_INTERVAL);
    }
    Ok(Ended::Exited)
}

/// Runs `program`, or raftlog if none is given, and ignores its output. The error is the message
/// that the program printed.
fn launch_command(
    session: &Session,
    program: Option<&Path>,
    arguments: &[OsString],
) -> Result<CommandCost, String> {
    let program = program.map_or_else(std::env::current_exe, |program| Ok(program.to_owned()));
    let start = session.clock.monotonic();
    let mut child = Command::new(program.map_err(error_text)?)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(error_text)?;
    let mut rss_bytes = peak_memory_bytes(child.id());
    // Drain the pipe while the child runs. A full pipe would block the child forever.
    let stderr = child.stderr.take();
    let drain = std::thread::Builder::new().spawn(move || {
        let mut message = Vec::new();
        stderr.map_or(Ok(0), |mut pipe| pipe.read_to_end(&mut message)).map(|_| message)
    });
    while child.try_wait().map_err(error_text)?.is_none() {
        session.clock.sleep(CHECK_INTERVAL);
        rss_bytes = rss_bytes.max(peak_memory_bytes(child.id()));
    }
    let elapsed = session.clock.monotonic().saturating_sub(start);
    match child.wait().map_err(error_text)?.code() {
        // Exit code 3 means that the command completed with warnings.
        Some(0 | 3) => Ok(CommandCost { elapsed, rss_bytes }),
        _ => {
            let message = drain.map_err(error_text)?.join();
            let message = message.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            Err(String::from_utf8_lossy(&message.map_err(error_text)?).into_owned())
        }
    }
}

fn describe_machine(dir: &Path) -> Machine {
    Machine {
        cpus: std::thread::available_parallelism().map_or(0, |cpus| cpus.get() as u64),
        cpu_model: processor(),
        memory_bytes: memory_bytes(),
        free_bytes: OsFs.free_bytes(dir).ok().flatten(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_killed_after_the_timeout_or_a_signal() {
        let ended = |seconds: &str, is_stopped: bool, ms: u64| {
            let mut child = Command::new("sleep").arg(seconds).spawn().expect("started");
            let timeout = Duration::from_millis(ms);
            let ended = wait_for(&OsClock, &|| is_stopped, &mut child, timeout).expect("waited");
            assert!(child.try_wait().expect("asked").is_some(), "the process ended");
            ended
        };
        assert_eq!(ended("600", false, 10), Ended::TimedOut);
        assert_eq!(ended("600", true, 600_000), Ended::Stopped);
        assert_eq!(ended("0", false, 600_000), Ended::Exited);
    }
}
