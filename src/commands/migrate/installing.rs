//! How the copy gets into the node: with `--in-place`, or later with the printed `raftlog apply`.

use std::path::{Path, PathBuf};

use crate::change::{Change, Goal, Installation, Log, Node};
use crate::commands::migrate::{Destination, Migrate, copy, open};
use crate::gate;
use crate::migrate::replaces_predecessor;
use crate::model::change::{Action, Losses};
use crate::store::journal::resolved;
use crate::store::releases::Releases;
use crate::store::target::{CHANGES_FOLDER, LOST_AND_FOUND, placeholder};
use crate::store::{Format, OpenStore, Recognised, unused_name};
use crate::ui::failure::Result;
use crate::ui::report::migration::Migrated;
use crate::ui::report::words;
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use crate::ui::{errors, location};
use crate::vfs::parent_of;

/// `migrate --in-place`.
pub(super) fn in_place(
    session: &Session,
    arguments: &Migrate,
    path: &Path,
    answer: &mut Answer<Migrated>,
) -> Result<()> {
    let (fs, dry_run) = (session.fs.as_ref(), arguments.target_args.dry_run);
    // A directory that is replaced by a log of another format cannot keep the old files itself.
    let prepare = |node: Node| match node.description() {
        Some(found) if found.format != arguments.to => node.housed_beside_log(),
        _ => node,
    };
    let Some(mut node) = session.in_place_with("migrate", path, &prepare, dry_run, answer)? else {
        return Ok(());
    };
    if node.report_repetition(answer)? {
        return Ok(());
    }
    let original = open(session, arguments, path, answer)?;
    let own = &original.opened.description;
    let mut installation = Installation::default();
    installation.at.clone_from(&arguments.target);
    let place = installation.place(node.lease.node(), own, arguments.to);
    // A format that the server cannot read is refused before anything is copied.
    let format = arguments.to;
    node.at_gate(Losses::NONE, |_, _, _| gate::refuse_format(own.server(), format))?;
    let is_place = |path: &Path| resolved(fs, path) == resolved(fs, &place);
    // The program may have gone on using the old redb file for its state machine.
    let replaces_state = arguments.other_tables_from.as_deref().is_some_and(is_place);
    let mut replaces_file = replaces_state;
    if arguments.to == Format::Redb && !replaces_state {
        let options = session.open_options();
        replaces_file =
            replaces_predecessor(&session.fs, &session.clock, &place, &options, &original.opened)
                .map_err(|error| errors::for_store(error, &session.context(path)))?;
    }
    if !is_place(&own.store) && !replaces_file {
        require_free(session, own, arguments.to, &place)?;
    }
    if let Some(file) = &arguments.other_tables_to {
        session.target(file, arguments.target_args.yes)?;
    }
    let (log, other_tables) = scratch_paths(session, arguments, node.scratch()?)?;
    let destination =
        Destination { log: &log, other_tables: other_tables.as_deref(), place: &place };
    copy(arguments, &original, destination, answer)?;
    installation.result = log;
    installation.at = Some(place.clone());
    installation.also.extend(other_tables.zip(arguments.other_tables_to.clone()));
    if let Some(file) = &arguments.other_tables_from
        && !replaces_state
    {
        // In a rehearsal on a copy of the node, it may be the file of the original.
        if node.lease.node().has_file(file) {
            installation.set_aside.push(file.clone());
        } else {
            answer.next.steps([Step::say(format!(
                "{} stays in place, because it may be another node's: if it is not, move it away",
                words::path(file)
            ))]);
        }
    }
    let mut change = if dry_run || replaces_file {
        let files = [(installation.result, place.clone())].into_iter().chain(installation.also);
        let old = Some(own.store.clone()).filter(|log| !is_place(log));
        let gone = old.into_iter().chain(installation.set_aside).map(Action::SetAside);
        let mut change = Change::of(files.map(|(new, at)| Action::Install { new, at }).chain(gone));
        change.new_log = Some(Log::new(place, arguments.to));
        change
    } else {
        node.change_for(&installation)?
    };
    change.conditions = conditions(own, arguments.to);
    if own.format == arguments.to || !arguments.consent.accept.is_empty() {
        change.goal = Goal::NoNewError;
    }
    // The operator has allowed these by the names that `migrate` has for them.
    change.losses =
        answer.result.as_ref().map_or(Losses::NONE, |it| it.migration.plan.losses_of_node());
    let allowed = change.losses.and(arguments.consent.loss.allowed_beside_copy());
    let carried_out = node.carry_out(&change, allowed, answer);
    carried_out.inspect_err(|_| forget_copy(answer))
}

/// Drops the report of a copy that was made, but could not be installed.
pub fn forget_copy(answer: &mut Answer<Migrated>) {
    *answer = Answer::new(std::mem::take(&mut answer.sources));
}

/// Refuses a `place` for the new log that holds anything but the placeholder of the old log.
fn require_free(session: &Session, own: &Recognised, to: Format, place: &Path) -> Result<()> {
    let is_no_data =
        |name: &PathBuf| name.ends_with(CHANGES_FOLDER) || name.ends_with(LOST_AND_FOUND);
    let is_empty_dir = session.fs.list(place).is_ok_and(|names| names.iter().all(is_no_data));
    // Unlike a plain target, a change in place follows a link to the placeholder.
    let fs = session.fs.as_ref();
    let moved_to = placeholder::read(fs, place).ok().flatten();
    let is_own_placeholder = to == Format::Redb
        && moved_to.is_some_and(|log| resolved(fs, &log) == resolved(fs, &own.store));
    if is_empty_dir || is_own_placeholder || session.fs.metadata(place).is_err() {
        return Ok(());
    }
    let refused = session.log_target(place, to, true)?.refuse_placeholder_of_other(&own.store);
    refused.map_err(|error| errors::for_target(error, session, place))
}

/// Where the log and the file of `--other-tables-to` are written before they are installed.
fn scratch_paths(
    session: &Session,
    arguments: &Migrate,
    scratch: PathBuf,
) -> Result<(PathBuf, Option<PathBuf>)> {
    let Some(file) = arguments.other_tables_to.as_ref().filter(|_| !arguments.target_args.dry_run)
    else {
        return Ok((scratch, arguments.other_tables_to.clone()));
    };
    // The log records the name of this file, so the file needs its final name already.
    session.fs.create_dir(&scratch).map_err(session.io_failure("create", &scratch))?;
    let file = scratch.join(file.file_name().unwrap_or_default());
    Ok((unused_name(session.fs.as_ref(), &file, ".fastlog"), Some(file)))
}

/// What the server needs before it starts on a log in the format `to`.
fn conditions(own: &Recognised, to: Format) -> Vec<String> {
    if own.format == to {
        return Vec::new();
    }
    let server = own.ownership.as_ref().map(|it| it.server);
    let Some((server, store)) = server.and_then(|it| Some((it, it.store(to)?))) else {
        return vec![format!(
            "start only an application that opens a {to} log at this path: any other application \
             may create an empty log"
        )];
    };
    let name = server.name;
    let release = (store.releases != Releases::All).then(|| {
        let releases = server.in_words(store.releases);
        format!("check the release: only {releases} opens {to}")
    });
    let configure =
        format!("before {name} starts on the new log, its configuration needs {}", store.configure);
    release.into_iter().chain([configure]).collect()
}

/// The steps that replace the log with its copy `new`. Empty if `new` is already where the server
/// looks for its log, or if the log is a stale copy.
pub fn steps_to_replace(session: &Session, opened: &OpenStore, new: &Path) -> Result<Vec<Step>> {
    let own = &opened.description;
    let place = own.server_place.as_ref().map(|it| resolved(session.fs.as_ref(), it));
    if own.is_old_copy() || place == Some(resolved(session.fs.as_ref(), new)) {
        return Ok(Vec::new());
    }
    let say = "while the server is still stopped, replace the log with the copy";
    let apply = step_to_apply(session, own, say.to_owned(), &Installation::of(new))?;
    Ok([apply].into_iter().chain(step_to_move_back(own)).collect())
}

/// The step that moves a misplaced log to the path at which its server expects it.
pub fn step_to_move_back(own: &Recognised) -> Option<Step> {
    let say = "if the log was only moved, move it back to where the server expects it";
    let command = || location::command("repair", &own.path, " --in-place");
    own.move_back.is_some().then(|| Step::both(say, command()))
}

/// The steps that switch a server to `new`. Empty unless `new` is a second log in the server's data
/// directory. The server opens only one of the two logs, and often the old one.
pub(super) fn steps_to_switch(
    session: &Session,
    own: &Recognised,
    new: &Path,
    to: Format,
) -> Result<Vec<Step>> {
    let Recognised { ownership: Some(layout), store, format, .. } = own else {
        return Ok(Vec::new());
    };
    let folder = |log: &Path| session.fs.canonicalize(parent_of(log)).ok();
    let can_open_both = [(store.as_path(), *format), (new, to)]
        .into_iter()
        .all(|(log, format)| layout.used_by(log, format).is_some());
    let is_second_log = can_open_both && to != *format && folder(store) == folder(new);
    if !is_second_log || layout.server.store(to).is_none() {
        return Ok(Vec::new());
    }
    let mut installation = Installation::of(new);
    installation.at = Some(new.to_owned());
    let say = format!("to let {} use the new log, move the old log aside", layout.server.name);
    let apply = step_to_apply(session, own, say, &installation)?;
    Ok(conditions(own, to).into_iter().map(Step::say).chain([apply]).collect())
}

fn step_to_apply(
    session: &Session,
    own: &Recognised,
    say: String,
    installation: &Installation,
) -> Result<Step> {
    // With the copy in it, the directory may no longer show which log is the node's.
    let finds_log = |node: Node| node.description().is_some_and(|it| it.store == own.store);
    let node = if session.node(&own.path).is_ok_and(finds_log) { &own.path } else { &own.store };
    Ok(Step { say: Some(say), ..session.step_to_apply(node, installation)? })
}
