//! Runs the experiment of `simulate`, and keeps its logs for `--keep`.

use std::path::Path;

use super::Simulate;
use crate::simulate::experiment::{Error, Experiment, ExperimentResult, Load};
use crate::simulate::{Mode, Options};
use crate::store::target::PartialTarget;
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::quote::new_path;
use crate::ui::session::Session;

/// Returns `None` after a signal. The directory of `--keep` is either complete or absent.
pub fn run(
    session: &Session,
    arguments: &Simulate,
    options: &Options,
    modes: &[Mode],
    load: Load,
) -> Result<Option<ExperimentResult>> {
    let dir = arguments.keep.as_deref().unwrap_or(Path::new(""));
    let failed = |error| errors::for_target(error, session, dir);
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
    let result = match experiment.run(modes, &|| session.interruption.exit().is_some()) {
        Ok(result) => result,
        Err(Error::Stopped) => return Ok(None),
        Err(Error::Keep(error)) => return Err(errors::for_io(&error, &session.context(dir))),
        Err(error) => return Err(Failure::new(Kind::Internal, error.to_string())),
    };
    if let Some(partial) = partial {
        // Nothing reports the number of files and bytes.
        partial.seal(0, 0).map_err(failed)?.publish().map_err(failed)?;
    }
    Ok(Some(result))
}

/// This command with `--keep`, and without the report that it has already written.
pub fn keep_command(session: &Session) -> String {
    let context = session.context(Path::new("")).without(&["report"]);
    context.rerun_with(&format!("--keep {}", new_path(Path::new("crashed"), "")))
}
