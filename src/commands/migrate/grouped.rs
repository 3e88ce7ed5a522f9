//! `migrate --group-of NAME=PATH`: copies many stores into one target. The log of each store
//! becomes a group with the given name.

use std::ffi::{OsStr, OsString};
use std::fmt::Display;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use crate::commands::compare::first_duplicate;
use crate::commands::migrate::job::Job;
use crate::commands::migrate::report::{UsualNotes, report, report_refused_plan};
use crate::commands::migrate::unfit;
use crate::migrate::Joined;
use crate::migrate::{self, Listed, RealTargets};
use crate::model::GroupId;
use crate::store::StoreError;
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::opening::source_at;
use crate::ui::report::migration::Migrated;
use crate::ui::report::{Source, Sources};
use crate::ui::session::{Answer, Session};

/// One `NAME=PATH` argument: the group name in the target, and the path of the source store.
type Input = (GroupId, PathBuf);

/// The stores of `--group-of`, and their common target.
pub struct GroupedStores {
    inputs: Vec<Input>,
    target: PathBuf,
}

impl GroupedStores {
    /// `--group-of` consumes all `words` that follow it. The last of them is the target, unless the
    /// target is among the `paths` elsewhere on the command line.
    pub(super) fn parse(words: &[OsString], paths: &[PathBuf]) -> Result<GroupedStores> {
        let wrong = |message: String| {
            let hint = "raftlog migrate --to fastlog --group-of a=PATH b=PATH DST";
            Failure::new(Kind::Usage, message).hint(hint)
        };
        let mut words: Vec<&OsString> = words.iter().collect();
        let target = match paths {
            [] => words.pop().map(PathBuf::from).unwrap_or_default(),
            [target] => target.clone(),
            _ => return Err(wrong("with --group-of, give only DST".to_owned())),
        };
        if words.is_empty() {
            return Err(wrong("--group-of needs at least one NAME=PATH, and DST".to_owned()));
        }
        let input = |word: &&OsString| {
            input(word).ok_or_else(|| wrong(format!("{} is not NAME=PATH", word.display())))
        };
        let inputs = words.iter().map(input).collect::<Result<Vec<_>, _>>()?;
        for (at, (group, _)) in inputs.iter().enumerate() {
            if inputs.iter().take(at).any(|(earlier, _)| earlier == group) {
                return Err(wrong(format!("two stores have the group name {}", escaped(group))));
            }
        }
        Ok(GroupedStores { inputs, target })
    }
}

pub(super) fn migrate(
    session: &Session,
    job: &Job,
    stores: &GroupedStores,
    answer: &mut Answer<Migrated>,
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

    report(session, job, Listed::from(outcome), UsualNotes::default(), None, None, answer);
    if job.request.dry_run {
        answer.next.steps([session.context(&stores.target).step_after_plan()]);
    } else if !has_backup {
        answer.chown = session.chown_hint(first_path(&joined), &stores.target);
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
    answer: &mut Answer<Migrated>,
) -> Box<Failure> {
    let position = group_of_error(&error).and_then(|group| joined.position_of(group)).unwrap_or(0);
    let path = stores.inputs.get(position).map_or(first_path(joined), |(_, path)| path);
    let mut context = session.context(path);
    if let Some(description) = joined.description(position) {
        context = context.of(description);
    }
    let is_unfit = matches!(error, migrate::Error::Unfit { .. });
    let (mut failure, outcome) = errors::for_migrate(error, &context);
    if let Some(outcome) = outcome {
        report_refused_plan(session, job, *outcome, &failure, answer);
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

fn input(word: &OsStr) -> Option<Input> {
    let mut parts = word.as_bytes().splitn(2, |byte| *byte == b'=');
    let name = std::str::from_utf8(parts.next()?).ok()?;
    let path = parts.next()?;
    if name.is_empty() || path.is_empty() {
        return None;
    }
    Some((GroupId::named(name), PathBuf::from(OsStr::from_bytes(path))))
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
        errors::for_store(error, &session.context(path))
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
