//! `backup`: packs a store or a data directory into an archive.

mod failure;
mod mistaken_paths;
mod omissions;

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::Args;

use crate::backup::{
    self, BackupOptions, BackupResult, Compression, DatedName, Destination, Exclusion,
    MemberSearch, Request, Selection, Stop, is_named_as_tar,
};
use crate::commands::arguments::no_effect;
use crate::model::Findings;
use crate::node::NodeState;
use crate::store::fastlog::durability_of;
use crate::store::open::recognise;
use crate::store::{Found, Level, OpenOptions, OpenStore, Recognised, StoreError, unused_name};
use crate::ui::destination::{archive_for, is_new_archive, refuse_false_promise};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{TargetArgs, *};
use crate::ui::location;
use crate::ui::opening::{is_stream, source_at, source_of};
use crate::ui::quote::quoted_path;
use crate::ui::remedy;
use crate::ui::report::durability;
use crate::ui::report::output::{Watched, tell};
use crate::ui::report::{Exit, Sources, archive, words};
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::Step;
use crate::vfs::os::host_name;
use crate::vfs::{Clock, parent_of};
use failure::failure_of_stop;
use mistaken_paths::refuse_mistaken_paths;
use omissions::{note_files_outside, note_scope, offer_exclusion, step_to_pack_all};

pub(super) use failure::failure_of;

const COMPRESSION_LEVEL: u8 = 6;

#[derive(Debug, Default, Args)]
#[command(override_usage = "raftlog backup [OPTIONS] <PATH> <DEST>")]
pub struct Backup {
    /// Store or data directory
    #[arg(required_unless_present = "data_dir")]
    pub(super) path: Option<PathBuf>,
    /// New archive (NAME.tar.gz, .tar.zst or .tar), a directory for it, or - for standard output
    ///
    /// In a directory, the archive is named after its source and the time in UTC, and --quiet prints
    /// only that name.
    dest: Option<PathBuf>,
    /// The same as PATH
    #[arg(long, hide = true, value_name = "PATH")]
    pub(super) data_dir: Option<PathBuf>,
    /// The same as DEST
    #[arg(short, long, hide = true, value_name = "DEST")]
    out: Option<PathBuf>,
    /// Compression, from 0 (fast) to 9 (small)
    #[arg(long, value_name = "0..9", default_value_t = COMPRESSION_LEVEL)]
    #[arg(value_parser = compression_level)]
    pub compression: u8,
    #[arg(long, shared = shared_flags::ALONE, hide_short_help = true)]
    pub alone: bool,
    /// Leave out matching paths, such as alloc or '*.log'; may be repeated
    ///
    /// A pattern without a slash matches a name at any depth. A pattern with a slash matches a path
    /// relative to the source. The log itself cannot be excluded.
    #[arg(long, value_name = "PATTERN")]
    pub exclude: Vec<Exclusion>,
    /// Back up a stopped directory even if raftlog cannot read its log
    ///
    /// The archive then has the checksums of the files, and makes no claim about a log. A log that
    /// raftlog can read is checked as usual.
    #[arg(long)]
    files_only: bool,
    /// For a short downtime, only copy the node into the new directory DIR, and compare the copy
    ///
    /// --from-copy checks all entries and writes the archive later. If a quick check finds damage,
    /// if the node has links, special files or many files, or if space is short, the archive is
    /// written at once, and DIR is not created. A DIR that already has files is always refused.
    #[arg(long, value_name = "DIR", hide_short_help = true)]
    #[arg(conflicts_with_all = ["live", "exclude", "from_copy"])]
    copy_to: Option<PathBuf>,
    /// For the scripts: while the server runs, only copy the large files for a later --copy-to DIR
    #[arg(long, value_name = "DIR", hide = true)]
    #[arg(conflicts_with_all = ["copy_to", "from_copy", "dry_run"])]
    precopy_for: Option<PathBuf>,
    /// Pack the copy that --copy-to has made of PATH; the server may be running again
    #[arg(long, value_name = "DIR", hide_short_help = true, conflicts_with_all = ["live", "exclude"])]
    from_copy: Option<PathBuf>,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

fn compression_level(text: &str) -> std::result::Result<u8, String> {
    match text.parse::<i64>() {
        Ok(number) => u8::try_from(number)
            .ok()
            .filter(|level| Compression::new(*level).is_some())
            .ok_or_else(|| format!("{number} is not in 0..=9")),
        Err(_) => Err(
            "expected a level from 0 to 9; the archive's file extension selects the compression \
             method: NAME.tar.zst, NAME.tar.gz or NAME.tar"
                .to_owned(),
        ),
    }
}

impl Backup {
    /// The command without flags.
    pub(super) fn of(path: &Path, dest: &Path) -> Backup {
        Backup {
            path: Some(path.to_owned()),
            dest: Some(dest.to_owned()),
            compression: COMPRESSION_LEVEL,
            ..Backup::default()
        }
    }

    /// The source and the target. `--data-dir` is accepted because servers use that name for the source,
    /// and `--out` because `repair` uses it for the target.
    pub fn paths(&self, session: &Session) -> Result<(&PathBuf, &PathBuf)> {
        let given = [&self.data_dir, &self.path, &self.dest, &self.out];
        let given: Vec<&PathBuf> = given.into_iter().flatten().collect();
        let message = match given[..] {
            [path, dest] => return Ok((path, dest)),
            [one] if !is_new_archive(one) => {
                "backup needs a name for the archive, or a directory for it"
            }
            _ => "backup accepts one source and one archive",
        };
        Err(Failure::new(Kind::Usage, message).command(self.corrected_command(session, given)))
    }

    /// The command line with one source and one archive, chosen from the `given` paths.
    fn corrected_command(&self, session: &Session, given: Vec<&PathBuf>) -> String {
        let (archives, sources): (Vec<&PathBuf>, Vec<_>) =
            given.into_iter().partition(|path| is_new_archive(path));
        let source = sources.first().map_or(Path::new("PATH"), |path| path.as_path());
        let free = unused_name(session.fs.as_ref(), Path::new("backup"), ".tar.gz");
        let meant = [source, archives.first().map_or(free.as_path(), |path| path.as_path())];
        let context = session.context(source).without(&["data-dir", "out"]);
        match (&self.path, &self.dest) {
            (Some(path), Some(dest)) => context.replacing(&[(path, &meant), (dest, &[])]),
            (Some(path), None) => context.replacing(&[(path, &meant)]),
            (None, _) => context.rerun_with(&meant.map(quoted_path).join(" ")),
        }
    }
}

/// The arguments, with the name of the archive settled.
struct Resolved<'r> {
    path: PathBuf,
    dest: PathBuf,
    flags: &'r Backup,
}

/// What a backup, its dry run or `--copy-to` has to report.
struct Outcome {
    result: BackupResult,
    description: Recognised,
    /// These include the links, sockets and devices that are not packed.
    findings: Findings,
}

pub fn run(session: &Session, flags: &Backup) -> Result<Exit> {
    let (path, dest) = flags.paths(session)?;
    let mut dated = DatedName::find(&session.fs, path, dest, session.clock.wall());
    let is_plain_run = !session.flags.output.is_json() && !flags.target_args.dry_run;
    // A script has no other way to learn the name, so it gets standard output to itself.
    let mut prints_name = dated.is_some() && session.flags.messages.quiet && is_plain_run;
    if is_stream(dest) && session.flags.output.is_json() {
        let message =
            "the archive is written to standard output, so JSON cannot be written there too";
        let hint = "leave out --json; the SHA-256 is printed on standard error";
        return Err(Failure::new(Kind::Usage, message).hint(hint));
    }
    session.run("backup", |answer| {
        answer.sources = Sources::One(source_at(path));
        refuse_mistaken_paths(session, path, dest)?;
        if !flags.target_args.dry_run
            && let Some(dated) = dated.as_mut()
        {
            dated.reserve();
        }
        let archive = dated.as_ref().map_or_else(|| dest.clone(), DatedName::path);
        let arguments = &Resolved { path: path.clone(), dest: archive, flags };
        refuse_false_promise(&session.context(dest), &arguments.path, &arguments.dest)?;
        if let Some(copy) = &flags.precopy_for {
            return backup::precopy(&session.fs, path, copy, &mut session.watch())
                .map_err(|error| failure_of_stop(session, error.into(), arguments));
        }
        if let Some(copy) = &flags.copy_to {
            backup::refuse_existing_copy(&session.fs, copy)
                .map_err(|error| failure_of_stop(session, error.into(), arguments))?;
        }
        let outcome = if flags.target_args.dry_run {
            plan_backup(session, arguments, answer)?
        } else if let Some(copied) = make_copy(session, arguments, answer)? {
            // There is no archive yet.
            prints_name = false;
            copied
        } else {
            make_backup(session, arguments, answer)?
        };
        record_outcome(session, arguments, outcome, answer);
        if is_plain_run {
            answer.text.push_str(&note_on_name(&arguments.dest));
        }
        print_around_standard_output(session, &arguments.dest, prints_name, answer)
    })
}

/// Puts the `outcome` into the answer, and notes each `--exclude` that had no effect.
fn record_outcome(
    session: &Session,
    arguments: &Resolved<'_>,
    outcome: Outcome,
    answer: &mut Answer<BackupResult>,
) {
    let Resolved { path, flags, .. } = arguments;
    let Outcome { result, description, findings } = outcome;
    for pattern in flags.exclude.iter().filter_map(Exclusion::unused) {
        let flag = format!("--exclude {}", words::path(Path::new(pattern)));
        no_effect::print_note(session, &flag, "it leaves out nothing");
    }
    let is_files_only = answer.backup.as_ref().is_some_and(|backup| backup.files_only);
    let source = if is_files_only { source_at(path) } else { source_of(&description) };
    session.print_evidence(&source);
    answer.sources = Sources::One(source);
    let is_strict = false;
    answer.exit = exit_for_severity(findings.worst(), is_strict).more_serious(answer.exit);
    answer.result = Some(result);
    answer.findings = findings;
}

/// Moves the report to standard error if standard output is reserved for the archive or for its name,
/// and prints that name.
fn print_around_standard_output(
    session: &Session,
    dest: &Path,
    prints_name: bool,
    answer: &mut Answer<BackupResult>,
) -> Result<()> {
    let is_silent = session.flags.messages.quiet && answer.exit == Exit::Ok && !answer.is_plan;
    if (is_stream(dest) || prints_name) && !is_silent {
        tell(&std::mem::take(&mut answer.text));
    }
    if prints_name {
        let line = [dest.as_os_str().as_encoded_bytes(), b"\n"].concat();
        let written = Watched(io::stdout()).write_all(&line);
        written.map_err(session.io_failure("print the name of", dest))?;
    }
    Ok(())
}

/// A note that `dest` is an archive, if its name does not show that. The operator may have meant a directory.
fn note_on_name(dest: &Path) -> String {
    if is_stream(dest) || is_named_as_tar(dest) {
        return String::new();
    }
    let directory = match dest.extension() {
        None => "; for dated archives in a directory, end its name with /",
        Some(_) => "",
    };
    format!(
        "note: {} is a file that contains a compressed tar archive{directory}\n",
        words::path(dest)
    )
}

fn backup_options(session: &Session, arguments: &Resolved<'_>) -> Result<BackupOptions> {
    let created_unix_s = match std::env::var("SOURCE_DATE_EPOCH") {
        Err(_) => session.clock.wall().as_secs(),
        Ok(text) => text.parse().map_err(|_| {
            let message =
                format!("SOURCE_DATE_EPOCH is {text:?}, which is not a number of seconds");
            Failure::new(Kind::Usage, message).hint("unset SOURCE_DATE_EPOCH")
        })?,
    };
    Ok(BackupOptions {
        open: OpenOptions { alone: arguments.flags.alone, ..session.open_options() },
        compression: Compression::new(arguments.flags.compression).unwrap_or_default(),
        created_unix_s,
        replace_partial: arguments.flags.target_args.yes,
    })
}

fn request(session: &Session, arguments: &Resolved<'_>) -> Result<Request> {
    let mut request = Request::new(backup_options(session, arguments)?);
    request.selection = selection(session, arguments);
    request.wording = remedy::wording;
    request.from_copy.clone_from(&arguments.flags.from_copy);
    request.files_only = arguments.flags.files_only;
    Ok(request)
}

fn selection(session: &Session, arguments: &Resolved<'_>) -> Selection {
    let mut selection = Selection::default();
    selection.exclude.clone_from(&arguments.flags.exclude);
    // A container may be able to write only beside the archive.
    let scratch = session.scratch_dir();
    let is_usable = session.fs.check_writable(&scratch).is_ok() || is_stream(&arguments.dest);
    let scratch = if is_usable { scratch } else { parent_of(&arguments.dest).to_owned() };
    selection.live = session.live_options();
    if let Some(live) = &mut selection.live {
        live.scratch.clone_from(&scratch);
    }
    selection.scratch = Some(scratch);
    // A fixed date asks for the same archive on every machine, so the host is then not recorded.
    if std::env::var_os("SOURCE_DATE_EPOCH").is_none() {
        selection.host = Some(host_name());
    }
    let wal_dir = location::wal_dir_of(&arguments.path);
    selection.wal_dir = wal_dir.and_then(|dir| std::path::absolute(dir).ok());
    selection
}

/// Makes the copy of `--copy-to`. Returns `None` if the archive is to be written now instead.
fn make_copy(
    session: &Session,
    arguments: &Resolved<'_>,
    answer: &mut Answer<BackupResult>,
) -> Result<Option<Outcome>> {
    let Resolved { path, dest, flags } = arguments;
    let Some(copy) = &flags.copy_to else { return Ok(None) };
    if is_stream(dest) {
        return Ok(None);
    }
    let mut request = request(session, arguments)?;
    // The server is down meanwhile, and only the JSON names the member. The archive will record it.
    let member_search = if session.flags.output.is_json() {
        MemberSearch::AlsoInLog
    } else {
        MemberSearch::OnlyInFiles
    };
    let copied = session.retry_while_locked(is_locked_backup, |lock_timeout| {
        request.options.open.lock_timeout = lock_timeout;
        let observer = &mut session.watch();
        request.copy(&session.fs, &session.clock, path, dest, copy, member_search, observer)
    });
    let Some(copied) = copied.map_err(|error| failure_of_stop(session, error, arguments))? else {
        return Ok(None);
    };
    answer.text = format!(
        "copied  {} -> {}   {}, {}, synced and compared; there is no archive yet\n",
        words::path(path),
        words::path(copy),
        words::count(copied.result.files, "file", "files"),
        words::size(copied.result.bytes)
    );
    let command = session
        .context(path)
        .without(&["copy-to"])
        .rerun_with(&format!("--from-copy {}", quoted_path(copy)));
    answer.next.steps([Step::both(
        "check the copy and write the archive, which needs no stopped server, and then remove the copy",
        command,
    )]);
    answer.backup = Some(copied.provenance);
    Ok(Some(Outcome {
        result: copied.result,
        description: copied.description,
        findings: copied.findings,
    }))
}

fn make_backup(
    session: &Session,
    arguments: &Resolved<'_>,
    answer: &mut Answer<BackupResult>,
) -> Result<Outcome> {
    let Resolved { path, dest, .. } = arguments;
    if is_stream(dest) && io::stdout().is_terminal() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be written to a terminal");
        let archive = archive_for(session.fs.as_ref(), path);
        return Err(failure.command(session.context(dest).replacing(&[(dest, &[&archive])])));
    }
    let mut request = request(session, arguments)?;
    warn_of_lock(session, &request, path);
    let done = write_archive(session, arguments, &mut request)?;
    let findings = if done.provenance.files_only {
        report_files_only(session, arguments, &done, answer)
    } else {
        report_backup_of_log(session, arguments, &request, &done, answer)
    };
    answer.backup = Some(done.provenance);
    Ok(Outcome { result: done.result, description: done.description, findings })
}

/// Warns of the lock on the store, unless the backup reads a copy of the store.
fn warn_of_lock(session: &Session, request: &Request, path: &Path) {
    let Ok(Found::Store(found)) = recognise(&session.fs, path, &request.options.open) else {
        return;
    };
    if !reads_copy(request) {
        let prints_stream = false;
        session.warn_of_lock(&found, prints_stream);
    }
}

fn reads_copy(request: &Request) -> bool {
    request.selection.live.is_some() || request.from_copy.is_some()
}

/// Runs the job. If it finds an unfinished archive that the operator agrees to replace, it runs again.
fn write_archive(
    session: &Session,
    arguments: &Resolved<'_>,
    request: &mut Request,
) -> Result<backup::Packed> {
    let Resolved { path, dest, .. } = arguments;
    let mut pack = |replace_partial| {
        request.options.replace_partial = replace_partial;
        session.retry_while_locked(is_locked_backup, |lock_timeout| {
            request.options.open.lock_timeout = lock_timeout;
            let mut stdout = Watched(io::stdout().lock());
            let destination = if is_stream(dest) {
                Destination::Stream(&mut stdout)
            } else {
                Destination::File(dest.clone())
            };
            request.run(&session.fs, &session.clock, path, destination, &mut session.watch())
        })
    };
    let mut done = pack(arguments.flags.target_args.yes);
    if let Err(Stop::Backup(backup::Error::Store(error))) = &done
        && session.may_replace(error, dest)
    {
        done = pack(true);
    }
    done.map_err(|error| failure_of_stop(session, error, arguments))
}

/// Reports a backup that makes no claim about a log, and returns the findings to print.
fn report_files_only(
    session: &Session,
    arguments: &Resolved<'_>,
    done: &backup::Packed,
    answer: &mut Answer<BackupResult>,
) -> Findings {
    answer.text =
        archive::packed_text(&arguments.path.to_string_lossy(), done, &done.findings, session.out);
    offer_exclusion(session, arguments, None, &done.findings, answer);
    done.findings.clone()
}

/// Reports a backup with its verdict and the next steps, and returns the findings to print.
fn report_backup_of_log(
    session: &Session,
    arguments: &Resolved<'_>,
    request: &Request,
    done: &backup::Packed,
    answer: &mut Answer<BackupResult>,
) -> Findings {
    let path = &arguments.path;
    let verdict = &done.verdict;
    // A damaged store is still backed up in full, so damage is only a warning.
    if verdict.is_damaged() {
        answer.exit = Exit::Warnings;
    }
    let whole = step_to_pack_all(session, arguments, &done.description, &done.findings);
    // The errors may come only from files that the backup lacks. Their remedies would harm a sound node.
    let is_only_incomplete =
        verdict.has_only_lack() || (whole.is_some() && has_no_error(session, request, path));
    let findings = if is_only_incomplete { done.findings.clone() } else { done.all_findings() };
    answer.text = archive::packed_text(&path.to_string_lossy(), done, &findings, session.out)
        + &archive::several_logs_text(&done.logs)
        + &durability::note_line(durability_of(session.fs.as_ref(), &done.description.store));
    let is_inconclusive = verdict.sound != Some(true) && !verdict.is_damaged();
    if is_inconclusive && findings.is_sound() {
        answer.text.push_str(
            "note: the archive is complete, so `backup` exits with 0; `verify` on the archive also \
             checks the store, and exits with 3\n",
        );
    }
    if is_only_incomplete {
        answer.next.steps([Step::say("the store has no errors: only this backup is incomplete")]);
    }
    note_files_outside(session, arguments, &done.description, whole.as_ref(), answer);
    note_scope(session, arguments, done, answer);
    answer.next.steps(whole);
    if verdict.sound != Some(true) && !is_only_incomplete {
        answer.next.push(verify_command(session, path, &done.logs));
    }
    offer_exclusion(session, arguments, Some(&done.description), &done.findings, answer);
    findings
}

/// A dry run that prints nothing.
pub(super) fn rehearse(session: &Session, flags: &Backup) -> Result<()> {
    let (path, dest) = flags.paths(session)?;
    let arguments = Resolved { path: path.clone(), dest: dest.clone(), flags };
    let mut unprinted = Answer::new(Sources::default());
    plan_backup(&session.clone().with_live(flags.live), &arguments, &mut unprinted).map(drop)
}

fn plan_backup(
    session: &Session,
    arguments: &Resolved<'_>,
    answer: &mut Answer<BackupResult>,
) -> Result<Outcome> {
    let Resolved { path, dest, .. } = arguments;
    let mut request = request(session, arguments)?;
    let planned = session.retry_while_locked(is_locked_backup, |lock_timeout| {
        request.options.open.lock_timeout = lock_timeout;
        let file = if is_stream(dest) { None } else { Some(dest.as_path()) };
        request.plan(&session.fs, &session.clock, path, file)
    });
    let plan = planned.map_err(|error| failure_of_stop(session, error, arguments))?;
    answer.text = archive::planned_text(&path.to_string_lossy(), &plan, session.out)
        + &archive::several_logs_text(&plan.logs)
        + &durability::note_line(durability_of(session.fs.as_ref(), &plan.description.store));
    answer.is_plan = true;
    let whole = step_to_pack_all(session, arguments, &plan.description, &plan.findings);
    let log = if plan.provenance.files_only { None } else { Some(&plan.description) };
    if let Some(log) = log {
        note_files_outside(session, arguments, log, whole.as_ref(), answer);
    }
    let as_planned = || Step::run(session.context(path).without_dry_run());
    answer.next.steps([whole.unwrap_or_else(as_planned)]);
    offer_exclusion(session, arguments, log, &plan.findings, answer);
    answer.backup = Some(plan.provenance);
    Ok(Outcome { result: plan.result, description: plan.description, findings: plan.findings })
}

/// Whether the store at `path` has no error when nothing is excluded. A running one is not read again.
fn has_no_error(session: &Session, request: &Request, path: &Path) -> bool {
    let is_clean = |opened: OpenStore| {
        NodeState::read((&opened).into(), Level::Full, None, None, &mut session.watch())
            .is_ok_and(|node| node.findings().errors() == 0)
    };
    !reads_copy(request) && session.open(path, &request.options.open).is_ok_and(is_clean)
}

/// The command that verifies `path`, or each of its several `logs`.
pub(super) fn verify_command(session: &Session, path: &Path, logs: &[PathBuf]) -> String {
    let Some((first, others)) = logs.split_first() else {
        return session.context(path).on_path("verify");
    };
    let command = session.context(first).on_path("verify");
    others.iter().fold(command, |command, log| format!("{command} {}", quoted_path(log)))
}

fn is_locked_backup(stop: &Stop) -> bool {
    match stop {
        Stop::Source(error) => error.is_locked(),
        other => matches!(other, Stop::Backup(backup::Error::Store(StoreError::Locked { .. }))),
    }
}
