//! `repair`: copies the readable parts of a damaged log to a new store, and suggests the next
//! steps.

use crate::cli::advice;
use crate::cli::arguments::Repair as Arguments;
use crate::cli::failure::{Kind, Result};
use crate::cli::opening::{is_locked, source_of};
use crate::cli::quote::{new_path, quoted_path, redb_flags};
use crate::cli::replacement::{
    is_at_server_log_path, is_old_copy, replacement_commands, resolve_link, steps_to_move_back,
};
use crate::cli::session::{Answer, Session};
use crate::model::Severity;
use crate::repair::{self, Job, Repair, Wholeness};
use crate::report::{Exit, Sources, repaired, words};
use crate::store::detect::detect;
use crate::store::open::{can_salvage, open_damaged};
use crate::store::salvage::Salvage;
use crate::store::{Damaged, Description, Format, OpenOptions, Snapshots, StoreError};
use crate::vfs::parent_of;

pub fn run(session: &Session, arguments: &Arguments) -> Result<Exit> {
    session.run("repair", |answer| repair(session, arguments, answer))
}

fn repair(session: &Session, arguments: &Arguments, answer: &mut Answer<Repair>) -> Result<()> {
    let (path, dry_run) = (&arguments.source, arguments.target_args.dry_run);
    let options = OpenOptions { format: arguments.from, ..session.open_options() };
    let damaged = open(session, arguments, &options).inspect_err(|_| {
        answer.sources = Sources::One(session.describe_unopened_source(path, &options));
    })?;
    let Damaged { salvage, description, snapshots } = &damaged;
    let source = source_of(description);
    session.print_evidence(&source);
    let prints_stream = false;
    session.warn_of_lock(description, prints_stream);
    answer.sources = Sources::One(source);
    let target = session.target(&arguments.out, arguments.target_args.yes)?;
    let job = Job {
        salvage: salvage.as_ref(),
        snapshots: snapshots.as_ref(),
        target,
        dry_run,
        redb: &options.redb,
        fs: &session.fs,
        clock: &session.clock,
    };
    let repaired = repair::run(job, &description.store, &mut session.watch());
    // `outrun` is a database next to the log that has applied more entries than were recovered.
    let restore = salvage.outrun().and_then(|outrun| advice::restore_commands(path, outrun));
    let mut repair = repaired.map_err(|error| {
        let mut failure = advice::for_repair(error, &session.context(path));
        if let (Kind::Damaged, Some(restore)) = (failure.kind, &restore) {
            failure.hints.clone_from(restore);
        }
        failure
    })?;
    // `repair::run` sees only the log. Add the errors found in the data directory, such as a log
    // that is not where its server expects it. `repair.beside` lists such errors outside the log.
    for fault in &description.faults {
        if fault.severity == Severity::Error && !repair.beside.contains(fault) {
            repair.beside.push(fault.clone());
        }
    }
    repair.other_logs.clone_from(&description.other_logs);
    answer.findings = repair::findings(salvage.as_ref(), &repair);
    let (from, to) = (path.to_string_lossy(), arguments.out.to_string_lossy());
    answer.text = repaired::text(&from, &to, &repair, &answer.findings, session.out);
    answer.text.push_str(&uncopied_files_line(session, description, snapshots.as_ref()));
    answer.is_plan = dry_run;
    answer.exit = exit_of_repair(&repair, salvage.as_ref());
    if dry_run {
        answer.next.extend(repair.is_needed().then(|| session.context(path).without_dry_run()));
    } else {
        answer.next.extend(command_for_lost_entries(session, arguments, &repair));
        let next = restore.unwrap_or_else(|| {
            next_steps(session, arguments, (description, snapshots.as_ref()), &repair)
        });
        answer.next.extend(next);
        answer.chown = session.chown_hint(&description.store, &arguments.out);
    }
    answer.result = Some(repair);
    Ok(())
}

fn open(session: &Session, arguments: &Arguments, options: &OpenOptions) -> Result<Damaged> {
    let path = &arguments.source;
    let damaged = session.retry_while_locked(is_locked, |lock_timeout| {
        let options = OpenOptions { lock_timeout, ..options.clone() };
        session.with_opening_progress(|watch| {
            open_damaged(&session.fs, &session.clock, path, &options, watch)
        })
    });
    damaged.map_err(|error| {
        let is_unknown = matches!(error, StoreError::NotFound { .. }) && options.format.is_none();
        let failure = advice::for_store(error, &session.context(path));
        if !is_unknown || session.fs.metadata(path).is_err() {
            return failure;
        }
        let opens = |format: &Format| {
            let options = OpenOptions { format: Some(*format), ..options.clone() };
            can_salvage(*format) && detect(&session.fs, path, &options).is_ok()
        };
        let formats = Format::ALL.into_iter().filter(opens).map(Format::as_str);
        match formats.collect::<Vec<_>>().as_slice() {
            [] => failure,
            [format] => failure.hint(format!("if you know the format: --from {format}")),
            [others @ .., last] => {
                let others = others.join(", ");
                failure.hint(format!("if you know the format: --from {others} or {last}"))
            }
        }
    })
}

fn exit_of_repair(repair: &Repair, salvage: &dyn Salvage) -> Exit {
    match repair.wholeness() {
        Wholeness::Whole | Wholeness::Noted if !repair.beside.is_empty() => Exit::Findings,
        Wholeness::Whole if salvage.left_out().is_empty() => Exit::Ok,
        Wholeness::Whole | Wholeness::Noted => Exit::Warnings,
        Wholeness::Unsound => Exit::Findings,
        Wholeness::Unproven | Wholeness::Holes => Exit::Partial,
    }
}

/// The command that shows the entries after the damage, which are missing from the result.
fn command_for_lost_entries(
    session: &Session,
    arguments: &Arguments,
    repair: &Repair,
) -> Option<String> {
    let (first, last) = (repair.left_in_source.first()?, repair.left_in_source.last()?);
    Some(format!(
        "raftlog inspect {}{} --entries --index {}..{} --payload auto",
        quoted_path(&arguments.source),
        session.flags.redb.as_flags(),
        first.first(),
        last.last()
    ))
}

/// The commands to run after a repair, usually ending with `verify`. The commands first move the
/// new log into the source's place in two cases: if the new log is complete, or if it depends on
/// snapshots or a database next to the source. In the second case the move is needed because
/// `verify` looks for those files only next to the log that it checks.
fn next_steps(
    session: &Session,
    arguments: &Arguments,
    (description, snapshots): (&Description, Option<&Snapshots>),
    repair: &Repair,
) -> Vec<String> {
    let (source, out) = (quoted_path(&arguments.source), quoted_path(&arguments.out));
    // `repair.told` describes the tables of the new store. Other commands need it, in the form of
    // `--redb-` flags, to find the log in that store.
    let flags = redb_flags(&repair.told);
    if repair.rejoin {
        // The node has to rejoin its cluster with an empty directory, so suggest a backup first.
        let name = description.path.file_name().unwrap_or("node".as_ref());
        let archive = new_path(name.as_ref(), ".tar.gz");
        return vec![format!("raftlog backup {source} {archive}")];
    }
    let fs = session.fs.as_ref();
    let is_in_place = is_at_server_log_path(fs, description, &arguments.out);
    if is_in_place || !repair.is_needed() {
        return vec![format!("raftlog verify {source}{flags}")];
    }
    let needs_snapshot = repair.misses_entries() && repair.covered_by_snapshot;
    let depends_on_snapshots =
        snapshots.is_some() && (needs_snapshot || !repair.set_aside.is_empty());
    // TiKV uses raft-engine. Only the database in its data directory shows which entries the log
    // lacks.
    let depends_on_database = description.format == Format::RaftEngine
        && description.data_dir.is_some()
        && repair.misses_entries();
    // The result lacks the other tables of a redb source, which the application may need.
    let is_complete = matches!(repair.wholeness(), Wholeness::Whole | Wholeness::Noted)
        && repair.other_contents.is_empty();
    let should_replace_source =
        (depends_on_snapshots || depends_on_database || is_complete) && !is_old_copy(description);
    let verify_out = format!("raftlog verify {out}{flags}");
    let Ok(store) = resolve_link(fs, &description.store) else { return vec![verify_out] };
    let logs = (store.as_path(), arguments.out.as_path());
    let replace = || replacement_commands(fs, logs, parent_of(&arguments.out), ".damaged");
    if !should_replace_source || description.store.file_name().is_none() {
        let mut next = vec![verify_out];
        // With a single voter, no other node has the missing entries, so the operator may have to
        // do without them.
        let is_last_resort = repair.voters == Some(1)
            && repair.entries > 0
            && repair.misses_entries()
            && description.data_dir.is_some()
            && description.server_place.is_none();
        if is_last_resort {
            next.push("to continue without the missing entries, stop the server and run:".into());
            next.push(replace());
        }
        return next;
    }
    let mut next = vec![replace()];
    if let Some(snapshots) = snapshots {
        let dir = parent_of(snapshots.dir());
        next.extend(repair.set_aside.iter().map(|name| {
            let old = new_path(&dir.join(name), ".damaged");
            format!("mv {} {old}", quoted_path(&snapshots.dir().join(name)))
        }));
    }
    next.extend(steps_to_move_back(description));
    next.push(format!("raftlog verify {source}{flags}"));
    next
}

/// The report line that lists related files that were not copied. `repair` copies only the log.
fn uncopied_files_line(
    session: &Session,
    description: &Description,
    snapshots: Option<&Snapshots>,
) -> String {
    let has_archive = session.fs.metadata(&description.store.join("archive.path")).is_ok();
    if description.format == Format::FastLog && has_archive {
        let words = "the archived entries belong to the old log: keep that log to read them";
        return format!("  left       {words}\n");
    }
    let snapshots = snapshots.filter(|_| description.format == Format::EtcdWal);
    snapshots.map_or(String::new(), |snapshots| {
        let files = match session.fs.metadata(&snapshots.dir().join("db")) {
            Ok(_) => "the .snap files and the key-value store db",
            Err(_) => "the .snap files",
        };
        let dir = words::path(snapshots.dir());
        format!(
            "  left out   {files} stay in {dir}: only the log is copied, and etcd needs them too\n"
        )
    })
}
