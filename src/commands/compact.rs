//! `compact`: rewrites a log in its own format, without the free space in its file. Also suggests
//! this command when most of a file is free space.

use std::path::Path;
use std::path::PathBuf;

use clap::{ArgGroup, Args};

use crate::commands::migrate::{Migrate, copy};
use crate::compact::{self, Error, InPlace, Saving, Unfit};
use crate::migrate::Migration;
use crate::model::IoError;
use crate::node::NodeState;
use crate::store::servers::original_of;
use crate::store::{Format, Level, OpenStore, Recognised};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::*;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::replacement::steps_to_replace;
use crate::ui::report::{Exit, migration, words};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use crate::ui::{errors, kept_copies};
use crate::vfs::Fs;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("where").args(["out", "in_place"]).required(true))]
pub struct Compact {
    /// Store or data directory of a stopped server
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    /// Store to write; it must not exist yet
    #[arg(long, value_name = "NEW")]
    pub out: Option<PathBuf>,
    /// Replace the file, and keep the old one next to it
    ///
    /// In one atomic step, the old file gets the suffix .old and the new file takes its name.
    /// Keep the old file until the server is healthy, but outside the data directory.
    #[arg(long)]
    pub in_place: bool,
    #[command(flatten)]
    pub consent: ConsentArgs,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Compact) -> Result<Exit> {
    session.run("compact", |answer| compact(session, arguments, answer))
}

fn compact(session: &Session, arguments: &Compact, answer: &mut Answer<Migration>) -> Result<()> {
    let path = arguments.source.as_path();
    let opened = session.open_source(path, &session.open_options(), &mut answer.sources)?;
    // The steps after `--out` move a renamed folder back.
    let Recognised { store, move_back, .. } = &opened.description;
    if arguments.in_place || move_back.is_none() || original_of(store).is_some() {
        session.refuse_set_aside(&opened)?;
    }
    refuse_unfit(&opened)?;
    let size_bytes: u64 = opened.store.files().iter().map(|file| file.size_bytes).sum();
    let migrate = as_migrate(arguments, opened.store.format());
    match &arguments.out {
        Some(out) => copy(session, &migrate, &opened, (path, out), answer)?,
        None => replace_in_place(session, &migrate, &opened, answer)?,
    }
    let copied = answer.result.as_ref().and_then(|result| result.copied.as_ref());
    if let Some(bytes) = copied.map(|copied| copied.bytes) {
        let (before, now) = (words::size(size_bytes), words::size(bytes));
        let is_smaller = bytes < size_bytes;
        let effect = if is_smaller { "" } else { ": nothing is gained" };
        answer.text.push_str(&format!("size  {before} before, {now} now{effect}\n"));
        // A script that moves the old file away must find it after every run.
        if arguments.in_place && !is_smaller {
            answer.text.push_str(
                "note  the log was replaced all the same; `raftlog verify` suggests `compact` when \
                 it is worth it\n",
            );
        }
        if let Some(out) = arguments.out.as_ref().filter(|_| is_smaller) {
            answer.next.steps(steps_to_replace(session.fs.as_ref(), &opened, out));
        }
    }
    Ok(())
}

/// The equivalent `migrate` arguments. `compact` is a migration to the same format.
fn as_migrate(arguments: &Compact, format: Format) -> Migrate {
    Migrate {
        other_tables_to: None,
        other_tables_from: None,
        source: Some(arguments.source.clone()),
        target: arguments.out.clone(),
        group_of: Vec::new(),
        from: None,
        to: format,
        group: Default::default(),
        consent: arguments.consent.clone(),
        durability: None,
        redb_key: Vec::new(),
        to_redb_schema: None,
        redb_format: None,
        time_form: None,
        target_args: arguments.target_args,
        reading: Default::default(),
        store: Default::default(),
    }
}

/// Refuses a log that would not get smaller, or that the new file could not replace.
fn refuse_unfit(opened: &OpenStore) -> Result<()> {
    let Err(unfit) = compact::check_fit(opened.into()) else { return Ok(()) };
    let (format, path) = (opened.store.format(), &opened.description.store);
    let (old, new) = (quoted_path(path), new_path(path, ".new"));
    let refuse = |why: &str| {
        let failure = Failure::new(Kind::Refused, format!("{} {why}", words::path(path)));
        match format {
            Format::BoltDb => failure.command(format!("bbolt compact -o {new} {old}")),
            _ => failure.hint("use redb's own compact() in the program that owns the file"),
        }
    };
    Err(match unfit {
        Unfit::NotSmaller(why) => {
            let shrink = opened.description.server().and_then(|server| server.operation.shrink);

            Failure::new(Kind::Unsupported, format!("{format}: {why}"))
                .hints(shrink.map(|(purpose, command)| Step::both(purpose, command)))
                .hints(opened.store.space_findings().iter().map(|note| Step::say(note.to_string())))
                .command(format!("raftlog inspect {}", quoted_path(&opened.description.path)))
        }
        Unfit::OtherContents(name) => refuse(&format!(
            "also holds data that is not part of a Raft log ({}); a new file would not have it",
            words::escaped_except_backslashes(&name)
        )),
        Unfit::OfRedb2InFormat3 => {
            let migrate = format!("raftlog migrate {old} {new} --to redb --redb-format");
            refuse("was written by redb 2 in format 3, and redb 2 cannot open the file that raftlog would write")
                .hint(format!("{migrate} 2    for a program on redb 2"))
                .hint(format!("{migrate} 3    for a program on redb 3 or newer"))
        }
        _ => refuse("cannot be replaced by a copy"),
    })
}

fn replace_in_place(
    session: &Session,
    migrate: &Migrate,
    opened: &OpenStore,
    answer: &mut Answer<Migration>,
) -> Result<()> {
    let (fs, source) = (session.fs.as_ref(), &opened.description.path);
    let in_place = InPlace::new(fs, &opened.description.store);
    let in_place = in_place.map_err(|error| match &error {
        Error::OldFileExists(old) => name_taken(session, opened, old, error.to_string()),
        _ => not_replaced(session, error, source, &opened.description.store),
    })?;
    let InPlace { store, old, .. } = &in_place;
    if let Err(mut failure) = copy(session, migrate, opened, (source, old), answer) {
        // The name of such a copy suggests the old log.
        if in_place.has_stray_copy(fs) {
            let note = format!("; the log is unchanged, and {} is the new copy", words::path(old));
            failure.message.push_str(&note);
            failure = failure
                .hint("the next command deletes only that copy")
                .command(format!("rm {}", quoted_path(old)));
        }
        return Err(failure);
    }
    if migrate.target_args.dry_run {
        if let Some(planned) = &mut answer.result {
            planned.plan.target = store.to_string_lossy().into_owned();
            planned.plan.notes.push(format!("the old file is kept as {}", old.display()));
            answer.text = migration::plan_text(&planned.plan, &answer.findings, session.out);
        }
        return Ok(());
    }
    if let Err(error) = in_place.swap(fs) {
        // The answer already reports a successful copy. Print only the failure.
        *answer = Answer::new(std::mem::take(&mut answer.sources));
        return Err(not_replaced(session, error, source, old));
    }
    if let Some(done) = &mut answer.result {
        done.plan.target = store.to_string_lossy().into_owned();
        answer.text =
            migration::done_text(done, &answer.findings, session.elapsed_ms(), session.out);
    }
    answer.chown = session.chown_hint(old, store);
    let kept = words::path(old);
    answer.text.push_str(&format!("kept  {kept}, the old file\n"));
    answer.next.0 = vec![Step::run(format!("raftlog verify {} --alone", quoted_path(store)))];
    let node = opened.description.data_dir.as_deref().unwrap_or(source);
    answer.next.steps(kept_copies::steps_to_move(node, &[old.as_path()]));
    Ok(())
}

/// The refusal to overwrite the `old` log of an earlier run, which may be the only sound one.
fn name_taken(session: &Session, opened: &OpenStore, old: &Path, message: String) -> Box<Failure> {
    let (failure, path) = (Failure::new(Kind::Refused, message), &opened.description.path);
    let context = session.context(path);
    match NodeState::read(opened.into(), Level::Full, None, None, &mut session.watch()) {
        Ok(node) if kept_copies::unneeded(&node.findings()).is_some() => {
            failure.hints(kept_copies::steps_to_move(path, &[old])).command(context.command_line())
        }
        Ok(_) => failure
            .hint("keep that file: the node is not sound, and may need it")
            .command(context.on_path("verify")),
        Err(error) => errors::for_store(error, &context),
    }
}

/// `source` is the path that the operator gave, and `old` the old log if the swap has happened.
fn not_replaced(session: &Session, error: Error, source: &Path, old: &Path) -> Box<Failure> {
    let for_io = |error: &IoError| errors::for_io(error, &session.context(source));
    let after_swap = |error: &IoError| {
        let mut failure = for_io(error);
        let note = format!("; the log was replaced, and the old one is {}", words::path(old));
        failure.message.push_str(&note);
        failure
    };
    match &error {
        Error::Unresolved(error) => for_io(error),
        Error::NotSwapped(error) => {
            let mut failure = for_io(error);
            failure.hints.clear();
            let mut context = session.context(source);
            context.arguments.retain(|word| word != "--in-place");
            failure.command(context.rerun_with("--out NEW"))
        }
        Error::NotUndone(error) => after_swap(error),
        Error::NotSynced(error) => after_swap(error)
            .hint("a power cut may undo the swap, so check the disk before you start the server"),
        _ => Failure::new(Kind::Locked, error.to_string()).hint("stop the server first"),
    }
}

/// The `compact` command, if it is worth running.
pub fn suggestion(fs: &dyn Fs, opened: &OpenStore) -> Option<String> {
    Some(command(&opened.description.store, compact::saving_of(fs, opened.into())?))
}

pub fn command(store: &Path, saving: Saving) -> String {
    let new =
        if saving.has_room { new_path(store, ".new") } else { "/ANOTHER_DISK/raft.new".to_owned() };
    format!("raftlog compact {} --out {new}", quoted_path(store))
}
