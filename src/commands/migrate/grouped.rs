//! `migrate --group-of NAME=PATH`: copies many stores into one target. The log of each store
//! becomes a group with the given name.

use std::ffi::{OsStr, OsString};
use std::fmt::Display;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use crate::commands::compare::first_duplicate;
use crate::commands::migrate::{Migrate, UsualNotes, report, request, unfit};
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

pub(super) fn migrate(
    session: &Session,
    arguments: &Migrate,
    answer: &mut Answer<Migrated>,
) -> Result<()> {
    let (inputs, target_path) = inputs(arguments)?;
    let mut sources: Vec<Source> = inputs.iter().map(|(_, path)| source_at(path)).collect();
    let session = &mut session.clone();
    let opened = open(session, arguments, &inputs, &mut sources);
    answer.sources = Sources::Many(sources);
    let (joined, has_backup) = opened?;
    let target = session.target(&target_path, arguments.target_args.yes)?;
    let first = joined.paths().next().unwrap_or(Path::new(""));
    let targets = RealTargets { fs: &session.fs, clock: &session.clock };
    let migrated = joined.run(&request(session, arguments), target, &targets, &mut session.watch());
    let outcome = migrated.map_err(|error| {
        let position = group_of_error(&error).and_then(|group| joined.position_of(group));
        let path = inputs.get(position.unwrap_or(0)).map_or(first, |(_, path)| path);
        let mut context = session.context(path);
        if let Some(description) = joined.description(position.unwrap_or(0)) {
            context = context.of(description);
        }
        let is_unfit = matches!(error, migrate::Error::Unfit { .. });
        let (mut failure, outcome) = errors::for_migrate(error, &context);
        if let Some(outcome) = outcome {
            report(
                session,
                arguments,
                Listed::from(*outcome),
                UsualNotes::default(),
                Some(&failure),
                answer,
            );
        }
        if is_unfit {
            unfit::lead_to_mend(&mut failure, &context, answer);
        }
        failure
    })?;
    report(session, arguments, Listed::from(outcome), UsualNotes::default(), None, answer);
    if arguments.target_args.dry_run {
        answer.next.steps([session.context(&target_path).step_after_plan()]);
    } else if !has_backup {
        answer.chown = session.chown_hint(first, &target_path);
    }
    Ok(())
}

/// Parses the source stores and the target from the command line. `--group-of` consumes all
/// arguments that follow it. The last of them is the target, unless the target is given elsewhere.
fn inputs(arguments: &Migrate) -> Result<(Vec<Input>, PathBuf)> {
    let wrong = |message: String| {
        let hint = "raftlog migrate --to fastlog --group-of a=PATH b=PATH DST";
        Failure::new(Kind::Usage, message).hint(hint)
    };
    let mut words: Vec<&OsString> = arguments.group_of.iter().collect();
    let target = match (&arguments.source, &arguments.target) {
        (Some(_), Some(_)) => return Err(wrong("with --group-of, give only DST".to_owned())),
        (Some(target), None) => target.clone(),
        _ => words.pop().map(PathBuf::from).unwrap_or_default(),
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
    Ok((inputs, target))
}

fn escaped(group: &GroupId) -> impl Display {
    group.name().unwrap_or_default().escape_debug()
}

fn input(word: &OsStr) -> Option<Input> {
    let mut parts = word.as_bytes().splitn(2, |byte| *byte == b'=');
    let (name, path) = (std::str::from_utf8(parts.next()?).ok()?, parts.next()?);
    let is_complete = !name.is_empty() && !path.is_empty();
    is_complete.then(|| (GroupId::named(name), PathBuf::from(OsStr::from_bytes(path))))
}

/// Opens every store, and describes it in `sources`. Also returns whether one is in a backup, whose
/// files `session` then sees.
fn open(
    session: &mut Session,
    arguments: &Migrate,
    inputs: &[Input],
    sources: &mut [Source],
) -> Result<(Joined, bool)> {
    let options = session.reading_options(arguments.reading);
    let (mut stores, mut has_backup) = (Vec::new(), false);
    for ((group, path), source) in inputs.iter().zip(sources) {
        let (reached, opened) = session.open_source(path, &options, source)?;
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
