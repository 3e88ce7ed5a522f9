//! `compact`: rewrites a log in its own format, without the free space in its file.

use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::{Code, Severity, Verb};
use raftlog_store::servers::original_of;
use raftlog_store::servers::space::Segments;
use raftlog_store::{Format, Level, OpenStore, Recognised, StoreFile};

use crate::advice::names::new_path;
use crate::advice::{Locations, Step, shell, space};
use crate::change::{Change, Installation};
use crate::compact::{self, Unfit};
use crate::failure::{Failure, Kind, Result, for_store};
use crate::inspect::segments_of;
use crate::migrate::LossName;
use crate::node::NodeState;
use crate::operations::discard::moving_away;
use crate::operations::migrate::copying::{Destination, copy, rehearse};
use crate::operations::migrate::installing::{forget_copy, steps_to_replace};
use crate::operations::migrate::original::Original;
use crate::operations::migrate::outcome::migrated_in;
use crate::operations::migrate::{Converted, Job, JobSource};
use crate::session::opening::source_at;
use crate::session::{Answer, InPlace, Session, Sources};
use crate::words;

const USE_REDB: &str = "use redb's own compact() in the application that uses the file";

/// What `compact` is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Compact {
    /// The store or the data directory.
    pub source: PathBuf,
    /// Where the copy is written. Without it, the copy replaces the log.
    pub out: Option<PathBuf>,
    /// What the copy may lose.
    pub allow_loss: Vec<LossName>,
    /// The errors that the copy may keep.
    pub accept: Vec<Code>,
    /// Whether nothing is written.
    pub dry_run: bool,
    /// Whether the unfinished target of an interrupted run may be replaced.
    pub replaces_partial: bool,
}

/// The result of `compact`.
pub struct Compacted {
    /// The copy, or its plan.
    pub converted: Converted,
    /// The conversion that it amounts to.
    pub job: Job,
    /// The size of the log before.
    pub old_bytes: u64,
}

/// Rewrites the log.
pub fn run(session: &Session, arguments: &Compact) -> Answer<Compacted> {
    let session = &session.with_fs(raftlog_store::with_strict_reads(&session.fs));
    let mut begun = None;
    let answer = session.answer(|answer| {
        compact(session, arguments, &mut begun, answer).map_err(|mut failure| {
            let mut losses =
                migrated_in(answer).into_iter().flat_map(|result| &result.migration.plan.losses);
            if failure.kind == Kind::Loss && losses.any(|loss| loss.name == LossName::OtherTables) {
                failure.hints = vec![Step::say(USE_REDB)];
            }
            failure
        })
    });
    answer
        .and_then(|converted| begun.map(|(job, old_bytes)| Compacted { converted, job, old_bytes }))
}

/// A copy in the source's own `format`.
fn job_of(session: &Session, arguments: &Compact, format: Format) -> Job {
    let mut job = Job {
        open_options: session.open_options(),
        target: arguments.out.clone(),
        is_in_place: arguments.out.is_none(),
        replaces_partial: arguments.replaces_partial,
        ..Job::new(session, JobSource::One(arguments.source.clone()), format)
    };
    job.request.allow_loss.clone_from(&arguments.allow_loss);
    // With this consent, the compacted file would lack the whole state machine.
    job.request.allow_loss.retain(|name| *name != LossName::OtherTables);
    job.request.accept.clone_from(&arguments.accept);
    job.request.dry_run = arguments.dry_run;
    job
}

/// `begun` receives the job and the size of the log, as soon as they are known.
fn compact(
    session: &Session,
    arguments: &Compact,
    begun: &mut Option<(Job, u64)>,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let path = arguments.source.as_path();
    answer.sources = Sources::One(source_at(path));
    let dry_run = arguments.dry_run;
    let options = session.open_options();
    let session = &if arguments.out.is_none() {
        session.reach_own_files(path, &options, Kind::Unsupported)?
    } else {
        session.clone()
    };
    let node = if arguments.out.is_none() {
        Some(session.in_place(Verb::Compact, path, dry_run, answer))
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
    if arguments.out.is_none() || move_back.is_none() || original_of(store).is_some() {
        session.refuse_set_aside(opened)?;
    }
    refuse_unfit(opened, &session.locations)?;
    let size_bytes: u64 = opened.store.files().iter().map(|file| file.size_bytes).sum();
    let (job, _) = begun.insert((job_of(session, arguments, opened.store.format()), size_bytes));
    if let Some(node) = node.transpose()?.flatten() {
        return replace_in_place(node, &original, job, answer);
    }
    let Some(out) = &arguments.out else { return Ok(()) };
    copy(job, &original, Destination::of(out), answer)?;
    let copied = migrated_in(answer).and_then(|migrated| migrated.migration.copied.as_ref());
    if copied.is_some_and(|copied| copied.bytes < size_bytes) && !original.is_backup {
        answer.next.extend(steps_to_replace(session, opened, out)?);
    }
    Ok(())
}

/// Refuses a log that would not get smaller, or that the new file could not replace.
fn refuse_unfit(opened: &OpenStore, locations: &Locations) -> Result<()> {
    let Err(unfit) = compact::check_fit(opened.into()) else { return Ok(()) };
    let (format, path) = (opened.store.format(), &opened.description.store);

    let refuse = |why: &str| {
        let failure = Failure::new(Kind::Refused, format!("{} {why}", words::path(path)));
        match format {
            Format::BoltDb => failure
                .command(shell("bbolt compact -o").argument(new_path(path, ".new")).argument(path)),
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
                .command(locations.command(Verb::Inspect, &opened.description.path))
        }
        Unfit::OtherContents(name) => refuse(&format!(
            "also contains data that is not part of a Raft log ({}); a new file would not include \
             that data",
            words::escaped_except_backslashes(&name)
        )),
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
    job: &Job,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let Original { session, opened, .. } = original;
    let store = &opened.description.store;
    let store = compact::resolve_link(session.fs.as_ref(), store)
        .map_err(session.io_failure("resolve", store))?;
    let old = compact::place_of_old_file(session.fs.as_ref(), &store)
        .map_err(|taken| name_taken(session, opened, &taken))?;
    let log = node.scratch()?;
    let plan = copy(job, original, Destination { place: &store, ..Destination::of(&log) }, answer)?;
    if let Some(Converted { migrated: Some(planned), .. }) = &mut answer.result
        && job.request.dry_run
    {
        planned.migration.plan.notes.push(format!("the old file is kept as {}", old.display()));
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
            let say = "the old file is needed for a rollback, so keep it until the server is \
                       healthy. To move it out of the directory";
            let discard = moving_away(context.on_path(Verb::Discard));
            failure.hints([Step::both(say, discard)]).command(context.again())
        }
        Ok(_) => failure
            .hint("keep that file: the node has errors, and may need it")
            .command(context.on_path(Verb::Verify)),
        Err(error) => for_store(error, &context),
    }
}
