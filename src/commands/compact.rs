//! `compact`: rewrites a log in its own format, without the free space in its file. Also suggests
//! this command when most of a file is free space.

use std::path::Path;
use std::path::PathBuf;

use clap::{ArgGroup, Args};

use crate::change::{Change, Installation};
use crate::commands::migrate::copying::{Destination, copy, rehearse};
use crate::commands::migrate::installing::{forget_copy, steps_to_replace};
use crate::commands::migrate::job::Job;
use crate::commands::migrate::original::Original;
use crate::compact::{self, Saving, Unfit};
use crate::inspect::segments_of;
use crate::migrate::LossName;
use crate::model::Severity;
use crate::model::change::Losses;
use crate::node::NodeState;
use crate::store::servers::original_of;
use crate::store::servers::space::Segments;
use crate::store::{Format, Level, OpenStore, Recognised, StoreFile};
use crate::ui::changing::InPlace;
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::*;
use crate::ui::location;
use crate::ui::opening::source_at;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::report::migration::Migrated;
use crate::ui::report::{Exit, Sources, migration, space, words};
use crate::ui::session::{Answer, Session};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::Step;

/// `--in-place` keeps the old file under its name with this suffix.
const USE_REDB: &str = "use redb's own compact() in the application that uses the file";

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("where").args(["out", "in_place"]).required(true))]
#[command(mut_arg("live", only_in_dry_run))]
#[command(mut_arg("allow_loss", |flag| flag.hide_short_help(true)))]
pub struct Compact {
    /// Store or data directory of a stopped server, or a backup
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    #[arg(long, shared = shared_flags::OUT)]
    pub out: Option<PathBuf>,
    #[arg(long, shared = shared_flags::IN_PLACE)]
    pub in_place: bool,
    #[command(flatten)]
    pub consent: ConsentArgs,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Compact) -> Result<Exit> {
    let session = &session.with_fs(crate::store::with_strict_reads(&session.fs));
    session.run("compact", |answer| {
        compact(session, arguments, answer).map_err(|mut failure| {
            let mut losses = answer.result.iter().flat_map(|result| &result.migration.plan.losses);
            if failure.kind == Kind::Loss && losses.any(|loss| loss.name == LossName::OtherTables) {
                failure.hints = vec![Step::say(USE_REDB)];
            }
            failure
        })
    })
}

fn compact(session: &Session, arguments: &Compact, answer: &mut Answer<Migrated>) -> Result<()> {
    let path = arguments.source.as_path();
    answer.sources = Sources::One(source_at(path));
    let dry_run = arguments.target_args.dry_run;
    let options = session.open_options();
    let session = &if arguments.in_place {
        session.reach_own_files(path, &options, Kind::Unsupported)?
    } else {
        session.clone()
    };
    let node = if arguments.in_place {
        Some(session.in_place("compact", path, dry_run, answer))
    } else {
        None
    };
    if matches!(node, Some(Ok(None))) {
        return Ok(());
    }
    // If the node cannot be locked, the error of its log says best why.
    let mut original = Original::open(session, path, &options, answer)?;
    original.leave_out_stable_file()?;
    let opened = &original.opened;
    // The steps after `--out` move a renamed folder back.
    let Recognised { store, move_back, .. } = &opened.description;
    if arguments.in_place || move_back.is_none() || original_of(store).is_some() {
        session.refuse_set_aside(opened)?;
    }
    refuse_unfit(opened)?;
    let size_bytes: u64 = opened.store.files().iter().map(|file| file.size_bytes).sum();
    let job = Job::compaction(
        session,
        path,
        arguments.out.as_deref(),
        opened.store.format(),
        &arguments.consent,
        arguments.target_args,
    );
    if let Some(node) = node.transpose()?.flatten() {
        return replace_in_place(node, &original, size_bytes, &job, answer);
    }
    let Some(out) = &arguments.out else { return Ok(()) };
    copy(&job, &original, Destination::of(out), answer)?;
    if report_size(size_bytes, answer) == Some(true) && !original.is_backup {
        answer.next.steps(steps_to_replace(session, opened, out)?);
    }
    Ok(())
}

/// Adds the size of the log and of its copy to the text, and returns whether the copy is smaller.
/// `None` after a dry run.
fn report_size(size_bytes: u64, answer: &mut Answer<Migrated>) -> Option<bool> {
    let bytes = answer.result.as_ref()?.migration.copied.as_ref()?.bytes;
    let (before, now) = (words::size(size_bytes), words::size(bytes));
    let effect = if bytes < size_bytes { "" } else { ": no space is saved" };
    answer.text.push_str(&format!("size  {before} before, {now} now{effect}\n"));
    Some(bytes < size_bytes)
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
            _ => failure.hint(USE_REDB),
        }
    };
    Err(match unfit {
        Unfit::NotSmaller(why) => {
            let mut failure = Failure::new(Kind::Unsupported, format!("{format}: {why}"));
            let segments = segments_of(opened.into());
            failure.seen.extend(segments.iter().flat_map(segment_lines));
            let surplus = segments.filter(|segments| !segments.surplus.is_empty());
            let shrink = opened.description.server().map_or(&[][..], |server| server.space.shrink);
            failure
                .hints(surplus.map(|segments| Step::say((segments.retention.remedy)(&segments))))
                .hints(shrink.iter().map(|(say, command)| space::step_of_server(say, *command)))
                .hints(opened.store.space_findings().iter().map(|note| Step::say(note.to_string())))
                .command(location::command("inspect", &opened.description.path, ""))
        }
        Unfit::OtherContents(name) => refuse(&format!(
            "also contains data that is not part of a Raft log ({}); a new file would not include \
             that data",
            words::escaped_except_backslashes(&name)
        )),
        _ => refuse("cannot be replaced by a copy"),
    })
}

/// Why the segments of a log are still there.
fn segment_lines(segments: &Segments) -> Vec<String> {
    let sized = |files: &[StoreFile]| {
        let bytes = files.iter().map(|file| file.size_bytes).fold(0, u64::saturating_add);
        format!(
            "{} ({})",
            words::count(files.len() as u64, "segment", "segments"),
            words::size(bytes)
        )
    };
    let Segments { retention, waiting, surplus, .. } = segments;
    let mut lines = vec![retention.rule.to_owned()];
    if !waiting.is_empty() {
        lines.push(format!("no snapshot covers {} yet", sized(waiting)));
    }
    if !surplus.is_empty() {
        lines.push(format!("{} can be freed", sized(surplus)));
    }
    lines
}

fn replace_in_place(
    mut node: InPlace<'_>,
    original: &Original<'_>,
    size_bytes: u64,
    job: &Job,
    answer: &mut Answer<Migrated>,
) -> Result<()> {
    let Original { session, opened, .. } = original;
    let store = &opened.description.store;
    let store = compact::resolve_link(session.fs.as_ref(), store)
        .map_err(session.io_failure("resolve", store))?;
    let old = compact::place_of_old_file(session.fs.as_ref(), &store)
        .map_err(|taken| name_taken(session, opened, &taken))?;
    let log = node.scratch()?;
    let plan = copy(job, original, Destination { place: &store, ..Destination::of(&log) }, answer)?;
    if let Some(planned) = answer.result.as_mut()
        && job.request.dry_run
    {
        planned.migration.plan.notes.push(format!("the old file is kept as {}", old.display()));
        answer.text = migration::plan_text(&planned.migration.plan, &answer.findings, session.out);
    }
    // A script that moves the old file away must find it after every run.
    if report_size(size_bytes, answer) == Some(false) {
        answer.text.push_str(
            "note: the log was replaced anyway; `raftlog verify` suggests `compact` when it would \
             free enough space\n",
        );
    }
    let change_for = |node: &InPlace<'_>, log: &Path| -> Result<Change> {
        let mut installation = Installation::of(log);
        installation.at = Some(opened.description.store.clone());
        Ok(Change::compaction(node.change_for(&installation)?, compact::OLD_SUFFIX))
    };
    let change = change_for(&node, &log)?;
    // Scripts expect the exit code of the copy, whatever else `verify` finds in the node afterwards.
    let exit = answer.exit;
    let (mut changed, _) =
        node.execute(&change, Losses::NONE).inspect_err(|_| forget_copy(answer))?;
    if job.request.dry_run && plan.fits_in_memory() {
        let rehearsed = node.rehearse(Losses::NONE, |in_memory, node| {
            let log = node.scratch()?;
            rehearse(
                job,
                original,
                Destination { place: &store, ..Destination::of(&log) },
                in_memory,
            )?;
            change_for(node, &log)
        });
        changed.is_only_plan = rehearsed.inspect_err(|_| forget_copy(answer))?.is_only_plan;
    }
    node.report(changed, change.new_log_path(), answer);
    answer.exit = exit;
    Ok(())
}

/// The refusal to overwrite the `old` log of an earlier run, which may be the only sound one.
fn name_taken(session: &Session, opened: &OpenStore, old: &Path) -> Box<Failure> {
    let message = format!("{}: an old file already exists", old.display());
    let (failure, context) =
        (Failure::new(Kind::Refused, message), session.context(&opened.description.path));
    match NodeState::read(opened.into(), Level::Full, None, None, &mut session.watch()) {
        Ok(node) if node.findings().worst() <= Some(Severity::Info) => {
            let to = new_path(Path::new("old-logs"), "");
            let say = "the old file is needed for a rollback, so keep it until the server is \
                       healthy. To move it out of the directory";
            let discard = format!("{} --move-to {to}", context.on_path("discard"));
            failure.hints([Step::both(say, discard)]).command(context.command_line())
        }
        Ok(_) => failure
            .hint("keep that file: the node has errors, and may need it")
            .command(context.on_path("verify")),
        Err(error) => errors::for_store(error, &context),
    }
}

/// The `compact` command for a log that is worth it.
pub fn command(store: &Path, saving: Saving) -> String {
    let new =
        if saving.has_room { new_path(store, ".new") } else { "/ANOTHER_DISK/raft.new".to_owned() };
    location::command("compact", store, &format!(" --out {new}"))
}
