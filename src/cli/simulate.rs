//! `simulate`: runs a log engine on a simulated disk, cuts the power, and reports which guarantees
//! the engine broke.
//!
//! A mode is a combination of durability level, write order and flush policy. A case names one
//! power cut of a simulation, so that it can be replayed.

mod jobs;
mod process;

use std::cell::{Cell, RefCell};
use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::Path;

use crate::cli::advice;
use crate::cli::arguments::Simulate;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::opening::source_of;
use crate::cli::quote::quoted_path;
use crate::cli::session::{Session, write_out};
use crate::event::{Event, Observer};
use crate::model::{Durability, Severity};
use crate::report::output::{Output, tell};
use crate::report::{Exit, Source, document, simulation};
use crate::simulate::{
    self, Case, DiskModel, Engine, Flushing, Mode, Options, Order, Outcome, Simulated,
};
use crate::vfs::sim::Profile;

pub use jobs::job_or_none;

pub fn run(session: &Session, arguments: &Simulate) -> Result<Exit> {
    let mut options = options_of(arguments);
    if let (Some(from), Some(dir)) = (arguments.child, &arguments.dir) {
        return process::run_child(&options, dir, from);
    }
    session.flags.output.refuse_stream("simulate")?;
    let is_json = session.flags.output.is_json();
    let mut output = Output::stdout();
    let done = refuse_fastlog_flags(arguments).and_then(|()| {
        options.disk = disk_model(session, arguments)?;
        if let (Some(count), Some(dir)) = (arguments.process, &arguments.dir) {
            return Ok((process::run(session, &options, count, dir)?, None));
        }
        let source = imitate_store(session, arguments, &mut options)?;
        let done = match &arguments.replay {
            Some(case) => replay(session, arguments, &options, case)?,
            None => simulate(session, arguments, &options, &mut output)?,
        };
        Ok((done, source))
    });
    let ((outcome, text), source) = match done {
        Ok(done) => done,
        // Usage errors are reported on standard error only, never as JSON.
        Err(failure) if !is_json || failure.kind == Kind::Usage => return Err(failure),
        Err(failure) => {
            let exit = session.print_failure(&failure);
            let failed = simulation::failed(failure.note(), exit, session.elapsed_ms());
            return Ok(session.exit_after(write_out(&document(&failed)), exit));
        }
    };
    // A signal takes precedence over any finding. Broken guarantees are errors. Hazards (dangerous
    // losses that the durability level allows) are warnings, and matter only with `--strict`.
    let worst = outcome.findings.iter().map(|finding| finding.severity).max();
    let exit = match (session.interruption.exit(), worst) {
        (Some(exit), _) => exit,
        (None, Some(Severity::Error)) => Exit::Findings,
        (None, Some(Severity::Warning)) if arguments.strict => Exit::Findings,
        (None, _) => Exit::Ok,
    };
    let has_reader = output.flush().is_continue();
    let _reported_by_finish = output.write(&match is_json {
        true => document(&simulation::envelope(&outcome, source, exit, session.elapsed_ms())),
        false => text,
    });
    let written = output.finish();
    let first = outcome.findings.first();
    if let Some(finding) = first.filter(|_| has_reader && !session.flags.messages.quiet) {
        tell(&format!("next: raftlog explain {}\n", finding.code));
    }
    session.print_duration();
    Ok(session.exit_after(written, exit))
}

/// Rejects FastLog-only flags if the engine under test is raft-fastlog.
fn refuse_fastlog_flags(arguments: &Simulate) -> Result<()> {
    if arguments.engine == Engine::Fastlog {
        return Ok(());
    }
    let flushings = arguments.flush.as_deref().unwrap_or_default();
    let flag = match arguments {
        Simulate { process: Some(_), .. } => "--process",
        given if given.strategy.contains(&Order::MemFirst) => "--strategy mem-first",
        _ if flushings.iter().any(|flushing| *flushing != Flushing::Immediate) => "--flush batch",
        _ => return Ok(()),
    };
    let message = format!("--engine raft-fastlog has no {flag}");
    let command = "raftlog simulate --engine raft-fastlog --durability -1,0,1";
    Err(Failure::new(Kind::Usage, message).hint(command))
}

fn options_of(arguments: &Simulate) -> Options {
    fn or_all<T: Copy>(given: &[T], all: &[T]) -> Vec<T> {
        if given.is_empty() { all.to_vec() } else { given.to_vec() }
    }
    let levels = or_all(&arguments.durability, &Durability::ALL);
    let orders = or_all(&arguments.strategy, &Order::ALL);
    let flushings = arguments.flush.as_deref().unwrap_or_default();
    let flushings = or_all(flushings, &[Flushing::Immediate, Flushing::SMALL_BATCH]);
    let options = Options {
        engine: arguments.engine,
        modes: Mode::grid(&levels, &orders, &flushings),
        profiles: or_all(&arguments.profile, &[Profile::StrictPosix]),
        torn: arguments.torn,
        seed: arguments.seed,
        shape: simulate::Shape {
            left_out: arguments.without.clone().unwrap_or_default(),
            payload_max_bytes: arguments.payload_max.and_then(|most| usize::try_from(most).ok()),
            ..simulate::Shape::usual(usize::from(arguments.steps))
        },
        points: arguments.points,
        images: arguments.images,
        faults: !arguments.no_faults,
        jobs: jobs::jobs_to_test(&arguments.jobs),
        psow: !arguments.no_psow,
        cluster: arguments.cluster,
        ..Options::default()
    };
    match arguments.engine {
        Engine::Fastlog => options,
        Engine::RaftFastlog => options.of_raft_fastlog(),
    }
}

fn disk_model(session: &Session, arguments: &Simulate) -> Result<DiskModel> {
    let dir = arguments.dir.as_deref().unwrap_or(Path::new("."));
    match arguments.disk {
        Some(disk) => Ok(disk),
        None => simulate::measure_disk(session.fs.as_vfs(), &session.clock, dir)
            .map_err(|error| advice::for_io(&error, &session.context(dir))),
    }
}

/// Models the workload on a real log, if the operator gave a store or a workload shape. Returns a
/// description of the store for the report, or `None` if no store was given.
fn imitate_store(
    session: &Session,
    arguments: &Simulate,
    options: &mut Options,
) -> Result<Option<Source>> {
    if let Some(shape) = &arguments.shape {
        options.shape = shape.clone().applied_to(options.shape.clone());
        options.source = Some("the store of the case".to_owned());
    }
    let Some(path) = &arguments.path else { return Ok(None) };
    let opened = session
        .open(path, &session.open_options())
        .map_err(|error| session.opening_failure(path, error))?;
    let failed = |error| advice::for_store(error, &session.context(path));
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
    options.source = Some(format!("{}{}", quoted_path(path), session.flags.redb.as_flags()));
    let source = source_of(&opened.description);
    session.print_evidence(&source);
    Ok(Some(source))
}

/// Simulates all modes. If `--details` was given, prints a row for each mode as it finishes.
/// Returns the result, and the text that remains to be printed.
fn simulate(
    session: &Session,
    arguments: &Simulate,
    options: &Options,
    output: &mut Output,
) -> Result<(Outcome, String)> {
    let replace_partial = true;
    let report = arguments.report.as_deref();
    let report = report.map(|path| session.target(path, replace_partial)).transpose()?;
    let mut rows = simulation::Rows::new(options);
    let groups = options.shape.groups.len() as u64;
    let prints_modes = !session.flags.output.is_json() && arguments.details;
    if prints_modes {
        let _reported_by_finish = output.write(&simulation::header(options, session.out));
        let _reported_by_finish = output.write(&rows.heading(session.out));
        let _reported_by_finish = output.flush();
    }
    let watch = RefCell::new(session.watch());
    let closed = Cell::new(false);
    let mut observer = StopWhenClosed { watch: &watch, closed: &closed };
    let outcome = simulate::simulate(options, &session.clock, &mut observer, &mut |mode| {
        if prints_modes && !closed.get() {
            let row = rows.row(mode, groups);
            let written = watch.borrow().print_above_bar(|| match output.write(&row) {
                ControlFlow::Continue(()) => output.flush(),
                stop => stop,
            });
            closed.set(written.is_break());
        }
    });
    drop(watch);
    let each_mode = !arguments.strategy.is_empty() || arguments.flush.is_some();
    if let Some(target) = report {
        let command = session.context(target.path()).command_line();
        session.write_file(target, &simulation::page(&outcome, each_mode, &command))?;
    }
    let details = prints_modes.then(|| simulation::footer(&outcome, session.out) + "\n");
    let answer = simulation::answer(&outcome, each_mode, session.out);
    Ok((outcome, details.unwrap_or_default() + &answer))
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

fn replay(
    session: &Session,
    arguments: &Simulate,
    options: &Options,
    case: &Case,
) -> Result<(Outcome, String)> {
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
        Some(job) => simulate::replay_job(options, job, case),
        None => simulate::replay(options, case),
    };
    let simulate::Found { replayed, findings, image, root } =
        found.map_err(advice::for_simulation)?;
    if let Some(dir) = &arguments.keep {
        simulate::save_image(&image, &root, session.fs.as_vfs(), dir).map_err(
            |error| match error.source.kind() {
                ErrorKind::AlreadyExists => {
                    let message = format!("{} already exists", dir.display());
                    Failure::new(Kind::Refused, message).hint("use another name")
                }
                _ => advice::for_io(&error, &session.context(dir)),
            },
        )?;
    }
    let text = simulation::replayed(&replayed, &findings, session.out);
    Ok((Outcome { result: Simulated::of_case(options, replayed), findings }, text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Unobserved;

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
