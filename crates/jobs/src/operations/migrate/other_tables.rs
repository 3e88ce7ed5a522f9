//! `migrate --other-tables-to` and `--other-tables-from`, and the hints that lead to them.

use std::path::Path;

use raftlog_store::target::Target;
use raftlog_store::{Format, OpenStore, StoreError};

use crate::advice::names::new_path;
use crate::advice::{Context, Step};
use crate::failure::{Result, for_store};
use crate::migrate::{
    Error, LossName, OtherTables, OtherTablesHint, Plan, other_tables_hint, refuse_leftover_state,
};
use crate::operations::migrate::original::Original;
use crate::operations::migrate::{Job, table_names};
use crate::session::Session;
use crate::words;

/// The file for the other tables, if the operator named one. `target` is where a new one is written.
pub(super) fn chosen<'a>(
    session: &Session,
    job: &'a Job,
    target: Option<&Path>,
) -> Result<Option<OtherTables<'a>>> {
    if let Some(path) = target {
        return Ok(Some(OtherTables::To(new_file(session, job, path)?)));
    }
    let timeout = session.open_options().lock_timeout;
    Ok(job.other_tables_from.as_deref().map(|path| OtherTables::From(path, timeout)))
}

/// The target of `--other-tables-to`.
pub(super) fn new_file(session: &Session, job: &Job, path: &Path) -> Result<Target> {
    refuse_leftover_state(session.fs.as_ref(), path)
        .map_err(|error| for_store(error, &session.context(path)))?;
    session.target(path, job.replaces_partial)
}

/// The only hint for a `plan` in which `--other-tables-from` would replace the source's own tables. Those
/// belong to its log, whereas nothing shows that the other file is as recent.
pub(super) fn hint_to_keep_own(
    context: &Context,
    original: &Original<'_>,
    job: &Job,
    plan: &Plan,
) -> Option<Step> {
    let file = job.other_tables_from.as_ref()?;
    let loses_tables =
        plan.losses.iter().any(|loss| loss.name == LossName::OtherTables && !loss.accepted);
    if !loses_tables || original.opened.store.format() != Format::Redb {
        return None;
    }
    let say = format!(
        "the source is already a redb file, and its own tables may be newer than those in {}; to keep them",
        words::path(file)
    );
    Some(Step::both(say, context.without(&["other-tables-from"])))
}

/// The file of `--other-tables-from`, if `error` is about it and not about the source.
pub(super) fn path_of_error<'a>(error: &Error, job: &'a Job) -> Option<&'a Path> {
    let path: &Path = match error {
        Error::Store(StoreError::Fault(fault)) => &fault.place.as_ref()?.file,
        Error::Store(
            StoreError::Locked { path, .. }
            | StoreError::NotFound { path, .. }
            | StoreError::Unsupported { path, .. },
        ) => path,
        _ => return None,
    };
    job.other_tables_from.as_deref().filter(|file| *file == path)
}

/// The message for a `plan` that is refused only because the redb file has more than the log.
pub(crate) fn refusal(opened: &OpenStore, plan: &Plan) -> Option<String> {
    let refused = Vec::from_iter(plan.losses.iter().filter(|loss| !loss.accepted));
    let [only] = refused.as_slice() else { return None };
    let tables = opened.store.other_contents().into_iter().map(|(name, _)| name);
    let tables = table_names::listed(tables.collect())?;
    let file = words::path(&opened.description.store);
    (only.name == LossName::OtherTables).then(|| {
        format!("{file} also has other data of the application ({tables}), which the new log cannot hold")
    })
}

/// The hints that avoid a loss of this plan. They come before the hint that accepts it.
pub(super) fn hints(
    context: &Context,
    Original { opened, is_backup, .. }: &Original<'_>,
    job: &Job,
    plan: &Plan,
) -> Vec<Step> {
    let is_refused = |name| plan.losses.iter().any(|loss| loss.name == name && !loss.accepted);
    let hint = other_tables_hint(context.fs.as_ref(), opened.into());
    let needs_split = is_refused(LossName::OtherTables) && job.request.to == Format::FastLog;
    let split_to = |file: &Path| context.again().flag("other-tables-to", file);
    if job.request.group.is_some() {
        Vec::new()
    } else if needs_split && let Some(OtherTablesHint::Leftover(file)) = &hint {
        let say = format!(
            "{} already exists. If an application uses it, keep it, and put another path into this \
             command. If it is left from an earlier conversion, move it out of the directory, and run",
            words::path(file)
        );
        vec![Step::both(say, split_to(file))]
    } else if needs_split && let Some(OtherTablesHint::Free(file)) = &hint {
        // Nothing can be written into a backup, so its file goes to the current directory.
        let name = if *is_backup { file.file_name().map(Path::new) } else { None };
        let command = split_to(&new_path(name.unwrap_or(file), ""));
        vec![Step::run(command).introduced("to keep the other tables, in a redb file of their own")]
    } else if !is_refused(LossName::StateMachine) && !is_refused(LossName::StaleStateMachine) {
        Vec::new()
    } else if job.other_tables_from.is_some() {
        vec![Step::say(
            "set --other-tables-from to the redb file that this node's state machine used last, or omit \
             it if the FastLog records that file",
        )]
    } else if let Some(OtherTablesHint::Existing(file)) = hint {
        let command = context.again().flag("other-tables-from", file);
        vec![Step::both("if this is the file that this node's state machine used last", command)]
    } else {
        vec![Step::say(
            "add --other-tables-from, with the redb file that this node's state machine used last",
        )]
    }
}

/// The step for everything that was written, if raftlog could not set the owner.
pub(super) fn step_for_owner(
    session: &Session,
    job: &Job,
    source: &Path,
    target: &Path,
) -> Option<Step> {
    let written = Vec::from_iter([target].into_iter().chain(job.other_tables_to.as_deref()));
    session.step_for_owner(job.other_tables_from.as_deref().unwrap_or(source), &written)
}
