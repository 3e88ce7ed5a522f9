//! `simulate --process`: starts child processes that write to a FastLog in a real directory, kills
//! them, and checks the log that each of them left.

use std::io::{ErrorKind, Read, Write};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::Arc;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result, for_io};
use raftlog_jobs::session::Session;
use raftlog_model::IoError;
use raftlog_model::event::{Event, Observer, Phase};
use raftlog_simulate::process::{self, ChildMessage as Message, Round, Rounds, Task};
use raftlog_simulate::{Options, Outcome, Simulated};
use raftlog_store::quoted_path;
use raftlog_vfs::Clock;
use raftlog_vfs::os::{OsClock, OsFs};

use super::Done;
use crate::commands::simulate::report;
use crate::terminal::Terminal;

/// The child's entry point. Writes to the log in `dir` until the process is killed. `from` is the
/// number of operations that the log already holds.
pub(super) fn run_child(options: &Options, dir: &Path, from: usize) -> Result<Exit> {
    let mode = options.modes.first().copied().unwrap_or_default();
    let task = Task { mode, seed: options.seed, from };
    let mut pipe = std::io::stdout().lock();
    let mut report =
        |message: Message| pipe.write_all(&message.encode()).and_then(|()| pipe.flush());
    process::work(Arc::new(OsFs), Arc::new(OsClock), dir, &task, &mut report)
        .map_err(|error| Failure::new(Kind::Io, error.to_string()))?;
    Ok(Exit::Ok)
}

/// Kills `count` children, one after the other, and checks the log after each kill.
pub(super) fn run(
    session: &Session,
    terminal: &Terminal,
    options: &Options,
    count: u64,
    dir: &Path,
) -> Result<Done> {
    ensure_empty(session, dir)?;
    let mut rounds = Rounds::new(options.modes.clone(), options.seed);
    let phase = Phase::Killing;
    let (mut done, mut complete) = (0, true);
    let mut watch = session.watch();
    let started = Event::Started { phase, total_bytes: None, total_entries: Some(count) };
    // A request to stop can be ignored here, because the observer is polled again after each child.
    let _wants_to_stop = watch.on(&started);
    while done < count {
        let round = rounds.next_round();
        let ended = start_and_kill(session, &round, dir);
        let messages = match ended.map_err(|error| for_io(&error, &session.context(dir)))? {
            Ended::Killed(messages) => messages,
            Ended::ByItself(how) => {
                rounds.ended_early(&round, &how);
                break;
            }
        };
        done += 1;
        if !rounds.judge(&round, &messages, Arc::new(OsFs), Arc::new(OsClock), dir) {
            break;
        }
        if watch.on(&Event::Advanced { phase, bytes: 0, entries: done }).is_break() {
            complete = done == count;
            break;
        }
    }
    drop(watch);
    let process_entries = Some(rounds.entries());
    let (result, findings) = rounds.finish();
    let result = Simulated::of_processes(options, result, complete);
    let result = Simulated { elapsed_ms: terminal.elapsed_ms(), ..result };
    let outcome = Outcome { result, findings };
    let text = report::processes(&outcome, process_entries, terminal.out);
    let conclusions = report::Conclusions { process_entries, ..Default::default() };
    Ok(Done { simulated: outcome.into(), conclusions, text })
}

/// Creates `dir`, or checks that it is empty.
fn ensure_empty(session: &Session, dir: &Path) -> Result<()> {
    match session.fs.list(dir) {
        Ok(names) if names.is_empty() => Ok(()),
        Ok(_) => {
            let message = format!("{} is not empty", quoted_path(dir));
            Err(Failure::new(Kind::Refused, message).hint("specify a new directory"))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => {
            session.fs.create_dir(dir).map_err(session.io_failure("create", dir))
        }
        Err(error) => Err(session.io_failure("list", dir)(error)),
    }
}

/// How a child ended.
enum Ended {
    /// The child was killed after sending these messages.
    Killed(Vec<Message>),
    /// The child exited early. Holds its exit status and error message.
    ByItself(String),
}

impl Ended {
    fn by_itself(output: &Output) -> Ended {
        let message = String::from_utf8_lossy(&output.stderr);
        Ended::ByItself(format!("{}, {}", output.status, message.trim()))
    }
}

/// Starts a child, and kills it after `round.after`.
fn start_and_kill(session: &Session, round: &Round, dir: &Path) -> Result<Ended, IoError> {
    let program = std::env::current_exe().map_err(|error| IoError::new("find", dir, error))?;
    let failed = |action: &'static str| {
        let program = program.clone();
        move |error| IoError::new(action, program, error)
    };
    let Task { mode, seed, from } = round.task;
    let mut child = Command::new(&program)
        .arg("simulate")
        .args(mode.flags().split_whitespace())
        .args(["--seed", &format!("{:x}", seed.0), "--child", &from.to_string(), "--dir"])
        .arg(dir)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(failed("start"))?;
    // Wait for the child's first message, which is `TOLD_BYTES` long, and only then start the kill
    // timer. Killing a child that has not done anything yet would prove nothing.
    let mut messages = vec![0; process::TOLD_BYTES];
    let began = child.stdout.as_mut().is_some_and(|out| out.read_exact(&mut messages).is_ok());
    if !began {
        // The child has closed its pipe, so it is exiting, but `try_wait` may not report that yet.
        return Ok(Ended::by_itself(&child.wait_with_output().map_err(failed("wait for"))?));
    }
    session.clock.sleep(round.after);
    let ended = child.try_wait().map_err(failed("wait for"))?;
    child.kill().map_err(failed("kill"))?;
    if let Some(out) = child.stdout.as_mut() {
        out.read_to_end(&mut messages).map_err(failed("listen to"))?;
    }
    let output = child.wait_with_output().map_err(failed("wait for"))?;
    Ok(match ended {
        Some(status) if !status.success() => Ended::by_itself(&output),
        _ => Ended::Killed(Message::decode_all(&messages)),
    })
}
