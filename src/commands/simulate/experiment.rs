//! Runs the experiment of `simulate`, and keeps its logs for `--keep`.

use std::path::Path;

use raftlog_jobs::advice::Invocation;
use raftlog_jobs::advice::names::new_path;
use raftlog_jobs::failure::{Failure, Kind, Result, for_io, for_target};
use raftlog_jobs::session::Session;
use raftlog_simulate::experiment::{Error, Experiment, ExperimentResult, Load};
use raftlog_simulate::{Mode, Options};
use raftlog_store::target::PartialTarget;

use super::Simulate;
use crate::terminal::Terminal;

/// Returns `None` after a signal. The directory of `--keep` is either complete or absent.
pub fn run(
    session: &Session,
    terminal: &Terminal,
    arguments: &Simulate,
    options: &Options,
    modes: &[Mode],
    load: Load,
) -> Result<Option<ExperimentResult>> {
    let dir = arguments.keep.as_deref().unwrap_or(Path::new(""));
    let failed = |error| for_target(error, &session.context(dir));
    let mut partial = None;
    if arguments.keep.is_some() {
        let replace_partial = true;
        let target = session.target(dir, replace_partial)?;
        if let Some(source) = &arguments.path {
            target.refuse_overlap(source).map_err(failed)?;
        }
        partial = Some(PartialTarget::directory(target).map_err(failed)?);
    }
    let mut experiment = Experiment::new(options.engine, options.disk, &load);
    experiment.keep = partial.as_ref().map(|partial| (session.fs.as_vfs(), partial.path()));
    let result = match experiment.run(modes, &|| terminal.interruption.exit().is_some()) {
        Ok(result) => result,
        Err(Error::Stopped) => return Ok(None),
        Err(Error::Keep(error)) => return Err(for_io(&error, &session.context(dir))),
        Err(error) => return Err(Failure::new(Kind::Internal, error.to_string())),
    };
    if let Some(partial) = partial {
        // Nothing reports the number of files and bytes.
        partial.seal(0, 0).map_err(failed)?.publish().map_err(failed)?;
    }
    Ok(Some(result))
}

/// This command with `--keep`, and without the report that it has already written.
pub fn keep_command(session: &Session) -> Invocation {
    let again = session.context(Path::new("")).again().without(&["report"]);
    again.flag("keep", new_path(Path::new("crashed"), ""))
}
