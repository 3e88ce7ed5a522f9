//! `migrate --group-of NAME=PATH`: copies many stores into one target. The log of each store
//! becomes a group with the given name.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use raftlog_model::GroupId;
use raftlog_store::StoreError;

use crate::failure::{Failure, Kind, Result, for_migrate, for_store};
use crate::migrate::{self, Joined, Listed, RealTargets};
use crate::operations::migrate::outcome::{report, report_refused_plan};
use crate::operations::migrate::{Converted, Job, UsualNotes, unfit};
use crate::recover::cluster::first_duplicate;
use crate::session::opening::source_at;
use crate::session::{Answer, Session, Source, Sources};

/// One `NAME=PATH` argument: the group name in the target, and the path of the source store.
type Input = (GroupId, PathBuf);

/// The stores of `--group-of`, and their common target.
pub struct GroupedStores {
    /// The name of each group in the target, and the path of its store.
    pub inputs: Vec<(GroupId, PathBuf)>,
    /// The store to write.
    pub target: PathBuf,
}

pub(super) fn migrate(
    session: &Session,
    job: &Job,
    stores: &GroupedStores,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let mut sources: Vec<Source> = stores.inputs.iter().map(|(_, path)| source_at(path)).collect();
    let session = &mut session.clone();
    let opened = open(session, job, &stores.inputs, &mut sources);
    answer.sources = Sources::Many(sources);
    let (joined, has_backup) = opened?;

    let target = session.target(&stores.target, job.replaces_partial)?;
    let targets = RealTargets { fs: &session.fs, clock: &session.clock };
    let migrated = joined.run(&job.request, target, &targets, &mut session.watch());
    let outcome =
        migrated.map_err(|error| report_failure(session, job, stores, &joined, error, answer))?;

    report(job, Listed::from(outcome), UsualNotes::default(), None, answer);
    if job.request.dry_run {
        answer.next.push(session.context(&stores.target).step_after_plan());
    } else if !has_backup {
        answer.grant = session.step_for_owner(first_path(&joined), &[&stores.target]);
    }
    Ok(())
}

/// Turns `error` into a failure whose hints name the store concerned, or else the first store.
fn report_failure(
    session: &Session,
    job: &Job,
    stores: &GroupedStores,
    joined: &Joined,
    error: migrate::Error,
    answer: &mut Answer<Converted>,
) -> Box<Failure> {
    let position = group_of_error(&error).and_then(|group| joined.position_of(group)).unwrap_or(0);
    let path = stores.inputs.get(position).map_or(first_path(joined), |(_, path)| path);
    let mut context = session.context(path);
    if let Some(description) = joined.description(position) {
        context = context.of(description);
    }
    let is_unfit = matches!(error, migrate::Error::Unfit { .. });
    let (mut failure, outcome) = for_migrate(error, &context);
    if let Some(outcome) = outcome {
        report_refused_plan(job, *outcome, answer);
    }
    if is_unfit {
        unfit::suggest_fix(&mut failure, &context, answer);
    }
    failure
}

fn first_path(joined: &Joined) -> &Path {
    joined.paths().next().unwrap_or(Path::new(""))
}

fn escaped(group: &GroupId) -> impl Display {
    group.name().unwrap_or_default().escape_debug()
}

/// Opens every store, and describes it in `sources`. Also returns whether one is in a backup, whose
/// files `session` then sees.
fn open(
    session: &mut Session,
    job: &Job,
    inputs: &[Input],
    sources: &mut [Source],
) -> Result<(Joined, bool)> {
    let mut stores = Vec::new();
    let mut has_backup = false;
    for ((group, path), source) in inputs.iter().zip(sources) {
        let (reached, opened) = session.open_source(path, &job.open_options, source)?;
        session.include_backup(&reached);
        has_backup |= reached.backup.is_some();
        session.refuse_set_aside(&opened)?;
        let opened = reached.session.with_newest_commit(opened)?;
        stores.push((group.clone(), opened));
    }
    let named = stores.iter().map(|(group, opened)| (group, opened.description.store.as_path()));
    if let Some((one, other)) = first_duplicate(session, named) {
        let message = format!("groups {} and {} are the same log", escaped(one), escaped(other));
        return Err(Failure::new(Kind::Usage, message).hint("give each group its own log"));
    }
    let joined = Joined::of(stores).map_err(|error| {
        let path = inputs.first().map_or(Path::new(""), |(_, path)| path);
        for_store(error, &session.context(path))
    })?;
    Ok((joined, has_backup))
}

/// The group in which `error` was found, if it names one.
fn group_of_error(error: &migrate::Error) -> Option<&GroupId> {
    match error {
        migrate::Error::Findings { outcome } => {
            outcome.findings.iter().find(|finding| finding.is_error())?.group.as_ref()
        }
        migrate::Error::Store(StoreError::Fault(fault)) => fault.group.as_ref(),
        _ => None,
    }
}
