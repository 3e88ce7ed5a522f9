//! `backup`: packs a store or a data directory into an archive.

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use crate::backup::{
    self, BackupOptions, BackupResult, Compression, DatedName, Destination, Exclusion,
    MemberSearch, Request, Selection, Stop, is_named_as_tar, is_needed_by_server,
};
use crate::commands::arguments::no_effect;
use crate::model::remedy::Remedy;
use crate::model::{Finding, Findings, Rule, Severity};
use crate::node::NodeState;
use crate::store::open::recognise;
use crate::store::{
    Found, Level, OpenOptions, OpenStore, Recognised, StoreError, servers, unused_name,
};
use crate::ui::destination::{archive_for, archives_in, is_new_archive, refuse_false_promise};
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{TargetArgs, *};
use crate::ui::location;
use crate::ui::opening::{is_stream, source_at, source_of};
use crate::ui::quote::{exclude_flag, quoted_path};
use crate::ui::remedy;
use crate::ui::report::output::{Watched, tell};
use crate::ui::report::{Exit, Sources, archive, words};
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::Step;
use crate::vfs::os::host_name;
use crate::vfs::{Clock, parent_of};

#[derive(Debug, Args)]
#[command(override_usage = "raftlog backup [OPTIONS] <PATH> <DEST>")]
pub struct Backup {
    /// Store or data directory
    #[arg(required_unless_present = "data_dir")]
    path: Option<PathBuf>,
    /// New archive (NAME.tar.gz, .tar.zst or .tar), a directory for it, or - for standard output
    ///
    /// In a directory, the archive is named after its source and the time in UTC, and --quiet prints
    /// only that name.
    dest: Option<PathBuf>,
    // The other commands get these two from `spelling`. Here they are part of the released
    // `cli::command()`.
    /// The same as PATH
    #[arg(long, hide = true, value_name = "PATH")]
    data_dir: Option<PathBuf>,
    /// The same as DEST
    #[arg(short, long, hide = true, value_name = "DEST")]
    out: Option<PathBuf>,
    /// Compression, from 0 (fast) to 9 (small)
    #[arg(long, value_name = "0..9", default_value_t = 6)]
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
    /// The source and the target. Servers call the first `--data-dir`, and `repair` the second `--out`.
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
        let (archives, sources): (Vec<&PathBuf>, Vec<_>) =
            given.into_iter().partition(|path| is_new_archive(path));
        let source = sources.first().map_or(Path::new("PATH"), |path| path.as_path());
        let free = unused_name(session.fs.as_ref(), Path::new("backup"), ".tar.gz");
        let meant = [source, archives.first().map_or(free.as_path(), |path| path.as_path())];
        let mut context = session.context(source);
        for flag in ["--data-dir", "--out", "-o"] {
            context.arguments = context.arguments_without(Some(flag));
        }
        let command = match (&self.path, &self.dest) {
            (Some(path), Some(dest)) => context.replacing(&[(path, &meant), (dest, &[])]),
            (Some(path), None) => context.replacing(&[(path, &meant)]),
            (None, _) => context.rerun_with(&meant.map(quoted_path).join(" ")),
        };
        Err(Failure::new(Kind::Usage, message).command(command))
    }
}

/// The arguments, with the name of the archive settled.
struct Resolved<'r> {
    path: PathBuf,
    dest: PathBuf,
    flags: &'r Backup,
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
        if let Some(copy) = &flags.copy_to {
            backup::refuse_existing_copy(&session.fs, copy)
                .map_err(|error| failure_of_selected(session, error.into(), arguments))?;
        }
        let (result, description, findings) = if flags.target_args.dry_run {
            plan_backup(session, arguments, answer)?
        } else if let Some(copied) = make_copy(session, arguments, answer)? {
            // There is no archive yet.
            prints_name = false;
            copied
        } else {
            make_backup(session, arguments, answer)?
        };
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
        if is_plain_run {
            answer.text.push_str(&note_on_name(&arguments.dest));
        }
        answer.result = Some(result);
        answer.findings = findings;
        let is_silent = session.flags.messages.quiet && answer.exit == Exit::Ok && !answer.is_plan;
        if (is_stream(&arguments.dest) || prints_name) && !is_silent {
            // Standard output is taken, so print the text on standard error.
            tell(&std::mem::take(&mut answer.text));
        }
        if prints_name {
            let line = [arguments.dest.as_os_str().as_encoded_bytes(), b"\n"].concat();
            let written = Watched(io::stdout()).write_all(&line);
            written.map_err(session.io_failure("print the name of", &arguments.dest))?;
        }
        Ok(())
    })
}

/// Says what was written, if the name `dest` does not. It may have been meant as a directory.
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

/// Refuses a part of a node that looks like a backup, the order of tar, which names the archive first,
/// and a second node in place of the archive.
fn refuse_mistaken_paths(session: &Session, path: &Path, dest: &Path) -> Result<()> {
    let (fs, context) = (session.fs.as_ref(), session.context(path));
    if let Some(again) = errors::on_member_of(path, &context) {
        let message = format!(
            "{}: this is the key-value store of an etcd member, without its log",
            words::path(path)
        );
        let step = Step::both("back up the whole data directory", again);
        return Err(Failure::new(Kind::Refused, message).hints([step]));
    }
    if is_stream(path) {
        let message = "backup reads the files of a node, and cannot read them from standard input";
        let failure = Failure::new(Kind::NotFound, message);
        if !dest.is_dir() {
            return Err(failure.hint("specify the data directory or the log as the source"));
        }
        let swapped = context.replacing(&[(path, &[dest]), (dest, &[path])]);
        return Err(failure.hint("the source comes first:").command(swapped));
    }
    let resolved = |path: &Path| session.fs.canonicalize(path).ok();
    let Some(there) = resolved(dest).filter(|_| !is_stream(dest)) else { return Ok(()) };
    let swapped = |kind, what: &str| {
        let archive = if path.is_dir() { path.to_owned() } else { unused_name(fs, path, "") };
        Failure::new(kind, format!("{}: {what}", words::path(path)))
            .hint("the source comes first:")
            .command(context.replacing(&[(path, &[dest]), (dest, &[&archive])]))
    };
    if is_new_archive(path) {
        return Err(swapped(Kind::NotFound, "no such file or directory"));
    }
    let is_store = |path: &Path| {
        matches!(recognise(&session.fs, path, &OpenOptions::default()), Ok(Found::Store(_)))
    };
    if is_for_archives(session, path) && !is_store(path) && is_store(dest) {
        let what = if path.is_dir() { "this contains no Raft log" } else { "this is an archive" };
        return Err(swapped(Kind::Refused, what));
    }
    let is_apart = |dir: &&Path| resolved(path).is_some_and(|source| !source.starts_with(dir));
    // The job itself refuses a target inside its source.
    let is_inside = resolved(path).is_some_and(|source| there.starts_with(source));
    // Recognising a directory searches it, so of those above only the likely ones are tried.
    let above = there.ancestors().skip(1).filter(|dir| is_named_like_home(dir));
    let mut dirs = std::iter::once(there.as_path()).chain(above).filter(is_apart);
    if there.is_dir() && !is_inside && dirs.any(|dir| belongs_to_node(session, dir)) {
        let message = format!(
            "{}: this directory belongs to a node, so an archive must not be written there",
            words::path(dest)
        );
        let failure = Failure::new(Kind::Refused, message).hint("back up one node at a time:");
        let archive = unused_name(fs, &remedy::beside(path), ".tar.gz");
        return Err(failure.command(context.replacing(&[(dest, &[&archive])])));
    }
    Ok(())
}

/// Whether `path` is an archive, or a directory with nothing but archives.
fn is_for_archives(session: &Session, path: &Path) -> bool {
    let fs = session.fs.as_ref();
    match fs.list(path) {
        Ok(names) => names.len() == archives_in(fs, path).len(),
        Err(_) => path.is_file() && (is_named_as_tar(path) || backup::begins_as_backup(fs, path)),
    }
}

/// Whether some server has a folder of this name on the way to its log.
fn is_named_like_home(dir: &Path) -> bool {
    let mut homes = servers::all().flat_map(|server| server.log.homes);
    homes.any(|home| Path::new(home.path).iter().any(|name| dir.ends_with(name)))
}

fn belongs_to_node(session: &Session, dir: &Path) -> bool {
    let Ok(Found::Store(found)) = recognise(&session.fs, dir, &OpenOptions::default()) else {
        return false;
    };
    let is_in_node = found.data_dir.as_ref().is_some_and(|node| dir.starts_with(node));
    found.store == dir || found.ownership.is_some() && is_in_node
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
    (request.selection, request.wording) = (selection(session, arguments), remedy::wording);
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
    selection.live.iter_mut().for_each(|live| live.scratch.clone_from(&scratch));
    selection.scratch = Some(scratch);
    // Whoever fixes the date wants the same archive on every machine.
    selection.host = std::env::var_os("SOURCE_DATE_EPOCH").is_none().then(host_name);
    let wal_dir = location::wal_dir_of(&arguments.path);
    selection.wal_dir = wal_dir.and_then(|dir| std::path::absolute(dir).ok());
    selection
}

fn failure_of_selected(session: &Session, stop: Stop, arguments: &Resolved<'_>) -> Box<Failure> {
    let context = &session.context(&arguments.path);
    match stop {
        Stop::Source(error) => {
            let mut failure = errors::for_store(error, context);
            if matches!(failure.kind, Kind::NotFound | Kind::Unsupported) {
                failure.hints.splice(..0, step_to_pack_files(session, arguments));
            }
            failure
        }
        // No live copy can be made of files that raftlog does not know.
        Stop::Backup(error @ (backup::Error::Changed { .. } | backup::Error::Store(StoreError::Locked { .. })))
            if has_only_files(session, &arguments.path) =>
        {
            Failure::new(Kind::Locked, error.to_string())
                .hint("stop the program that uses this directory, or use --exclude if it does not need this file")
                .hints([Step::both("to wait until it has stopped", context.rerun_with("--lock-timeout 30s"))])
        }
        Stop::Backup(error) => {
            let dest = &arguments.dest;
            let is_taken = matches!(&error, backup::Error::Store(StoreError::Refused { path, .. }) if path == dest);
            let may_mean_directory = is_taken && dest.is_file() && dest.extension().is_none();
            failure_of(session, error, &arguments.path, dest)
                .hints(may_mean_directory.then(|| step_to_directory(session, dest)))
        }
        Stop::Live(error) => errors::for_live(error, context),
        other => Failure::new(Kind::Internal, other.to_string()),
    }
}

/// Whether `--files-only` would pack the directory `path` with no claim about a log.
fn has_only_files(session: &Session, path: &Path) -> bool {
    let options = OpenOptions { lock_timeout: Duration::ZERO, ..session.open_options() };
    backup::has_files(session.fs.as_ref(), path)
        && backup::has_no_readable_log(&session.fs, &session.clock, path, &options).unwrap_or(false)
}

/// The command again with `--files-only`, if that would succeed.
fn step_to_pack_files(session: &Session, arguments: &Resolved<'_>) -> Option<Step> {
    if arguments.flags.files_only || !has_only_files(session, &arguments.path) {
        return None;
    }
    let mut context = session.context(&arguments.path);
    context.arguments = context.arguments_without(Some("--pause"));
    context.arguments.retain(|word| word != "--live");
    let say = "to back up the files without checking a log, stop their program and run";
    Some(Step::both(say, context.rerun_with("--files-only")))
}

/// The step for a `dest` that an earlier run made a file, although a directory may have been meant.
fn step_to_directory(session: &Session, dest: &Path) -> Step {
    let dir = unused_name(session.fs.as_ref(), dest, ".d");
    let again = session.context(dest).with_paths(&[&dir]);
    Step {
        command: again.map(|again| format!("mkdir {} && {again}", quoted_path(&dir))),
        ..Step::say("to write dated archives into a directory, create the directory first")
    }
}

/// The result of `backup` or of its dry run, the description of the store, and the findings. The
/// findings name the links, sockets and devices that were found, because these are not packed.
type Packed = (BackupResult, Recognised, Findings);

/// `--copy-to`. `None` if the archive is to be written now.
fn make_copy(
    session: &Session,
    arguments: &Resolved<'_>,
    answer: &mut Answer<BackupResult>,
) -> Result<Option<Packed>> {
    let Resolved { path, dest, flags } = arguments;
    let Some(copy) = flags.copy_to.as_ref().filter(|_| !is_stream(dest)) else { return Ok(None) };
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
    let Some(copied) = copied.map_err(|error| failure_of_selected(session, error, arguments))?
    else {
        return Ok(None);
    };
    answer.text = format!(
        "copied  {} -> {}   {}, {}, synced and compared; there is no archive yet\n",
        words::path(path),
        words::path(copy),
        words::count(copied.result.files, "file", "files"),
        words::size(copied.result.bytes)
    );
    let command =
        format!("{} --from-copy {}", session.context(path).without("--copy-to"), quoted_path(copy));
    answer.next.steps([Step::both(
        "check the copy and write the archive, which needs no stopped server, and then remove the copy",
        command,
    )]);
    answer.backup = Some(copied.provenance);
    Ok(Some((copied.result, copied.description, copied.findings)))
}

fn make_backup(
    session: &Session,
    arguments: &Resolved<'_>,
    answer: &mut Answer<BackupResult>,
) -> Result<Packed> {
    let (path, dest) = (&arguments.path, &arguments.dest);
    if is_stream(dest) && io::stdout().is_terminal() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be written to a terminal");
        let archive = archive_for(session.fs.as_ref(), path);
        return Err(failure.command(session.context(dest).replacing(&[(dest, &[&archive])])));
    }
    let mut request = request(session, arguments)?;
    if let (Ok(Found::Store(found)), None) =
        (recognise(&session.fs, path, &request.options.open), &request.selection.live)
        && request.from_copy.is_none()
    {
        let prints_stream = false;
        session.warn_of_lock(&found, prints_stream);
    }
    let mut pack = |replace_partial| {
        request.options.replace_partial = replace_partial;
        session.retry_while_locked(is_locked_backup, |lock_timeout| {
            request.options.open.lock_timeout = lock_timeout;
            let mut stdout = Watched(io::stdout().lock());
            let destination = match is_stream(dest) {
                true => Destination::Stream(&mut stdout),
                false => Destination::File(dest.clone()),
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
    let done = done.map_err(|error| failure_of_selected(session, error, arguments))?;
    if done.provenance.files_only {
        answer.text =
            archive::packed_text(&path.to_string_lossy(), &done, &done.findings, session.out);
        offer_exclusion(session, arguments, None, &done.findings, answer);
        answer.backup = Some(done.provenance);
        return Ok((done.result, done.description, done.findings));
    }
    let verdict = &done.verdict;
    // A damaged store is still backed up in full, so damage is only a warning.
    if verdict.is_damaged() {
        answer.exit = Exit::Warnings;
    }
    let whole = step_to_pack_all(session, arguments, &done.description, &done.findings);
    let is_only_selection =
        verdict.has_only_lack() || whole.is_some() && has_no_error(session, &request, path);
    // The remedies for what the selection lacks would harm a sound node.
    let findings = if is_only_selection { done.findings.clone() } else { done.all_findings() };
    answer.text = archive::packed_text(&path.to_string_lossy(), &done, &findings, session.out)
        + &archive::several_logs_text(&done.logs);
    if verdict.sound != Some(true) && !verdict.is_damaged() && findings.is_sound() {
        answer.text.push_str(
            "note: the archive is complete, so `backup` exits with 0; `verify` on the archive also \
             checks the store, and exits with 3\n",
        );
    }
    if is_only_selection {
        answer.next.steps([Step::say("the store has no errors: only this backup is incomplete")]);
    }
    note_files_outside(session, arguments, &done.description, whole.as_ref(), answer);
    note_scope(session, arguments, &done, answer);
    answer.next.steps(whole);
    if verdict.sound != Some(true) && !is_only_selection {
        answer.next.push(verify_command(session, path, &done.logs));
    }
    offer_exclusion(session, arguments, Some(&done.description), &done.findings, answer);
    answer.backup = Some(done.provenance);
    Ok((done.result, done.description, findings))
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
) -> Result<Packed> {
    let (path, dest) = (&arguments.path, &arguments.dest);
    let mut request = request(session, arguments)?;
    let planned = session.retry_while_locked(is_locked_backup, |lock_timeout| {
        request.options.open.lock_timeout = lock_timeout;
        let file = (!is_stream(dest)).then_some(dest.as_path());
        request.plan(&session.fs, &session.clock, path, file)
    });
    let plan = planned.map_err(|error| failure_of_selected(session, error, arguments))?;
    answer.text = archive::planned_text(&path.to_string_lossy(), &plan, session.out)
        + &archive::several_logs_text(&plan.logs);
    answer.is_plan = true;
    let whole = step_to_pack_all(session, arguments, &plan.description, &plan.findings);
    let log = (!plan.provenance.files_only).then_some(&plan.description);
    if let Some(log) = log {
        note_files_outside(session, arguments, log, whole.as_ref(), answer);
    }
    let as_planned = || Step::run(session.context(path).without_dry_run());
    answer.next.steps([whole.unwrap_or_else(as_planned)]);
    offer_exclusion(session, arguments, log, &plan.findings, answer);
    answer.backup = Some(plan.provenance);
    Ok((plan.result, plan.description, plan.findings))
}

/// Offers `--exclude` for what could not be packed, because it makes every backup exit with 3. For
/// what the server needs, that warning must stay.
fn offer_exclusion(
    session: &Session,
    arguments: &Resolved<'_>,
    log: Option<&Recognised>,
    findings: &Findings,
    answer: &mut Answer<BackupResult>,
) {
    const FLAGS_MAX: usize = 20;
    let Resolved { path, dest, .. } = arguments;
    let resolved = session.fs.canonicalize(path).unwrap_or_default();
    let left_out = findings
        .iter()
        .filter(|it| it.code == Rule::STRAY_FILES && it.severity == Severity::Warning);
    let below = left_out.filter_map(|it| {
        let file = it.file()?;
        file.strip_prefix(path).or_else(|_| file.strip_prefix(&resolved)).ok()
    });
    let unneeded =
        below.filter(|below| !log.is_some_and(|log| is_needed_by_server(&path.join(below), log)));
    let flags: Vec<String> = unneeded.take(FLAGS_MAX).map(exclude_flag).collect();
    if flags.is_empty() {
        return;
    }
    let mut context = session.context(path);
    // This run has taken the name of the archive.
    let name = context.arguments.iter_mut().rfind(|word| Path::new(word) == dest);
    if let Some(name) = name.filter(|_| !is_stream(dest)) {
        *name = unused_name(session.fs.as_ref(), dest, "").into();
    }
    let say = "if the server does not need what was left out, exclude it";
    let step = Step::both(say, context.rerun_with(&flags.join(" ")));
    // A nightly run is quiet, and so prints no next steps.
    if session.flags.messages.quiet {
        tell(&step.lines("next:", session.err));
    }
    answer.next.steps([step]);
}

/// Names the files of the node that lie outside the source. If the log needs one of them, a finding
/// says so too, and `whole` is its step.
fn note_files_outside(
    session: &Session,
    arguments: &Resolved<'_>,
    description: &Recognised,
    whole: Option<&Step>,
    answer: &mut Answer<BackupResult>,
) {
    let names = files_outside(session, &arguments.path, description).unwrap_or_default();
    let names = words::escaped(&names.join(", "));
    let (mut note, mut step) = (String::new(), None);
    if !names.is_empty() {
        note = format!("note: these files of the node are MISSING from the backup: {names}\n");
        let say = format!("to include {names}, back up the whole data directory");
        let command = command_to_pack_all(arguments, description);
        step = command.filter(|_| whole.is_none()).map(|command| Step::both(say, command));
    }
    // A nightly run is quiet, and would never show that its archives are incomplete.
    if session.flags.messages.quiet && !session.flags.output.is_json() {
        note.extend(whole.or(step.as_ref()).map(|step| step.lines("next:", session.err)));
        tell(&note);
    } else {
        answer.text.push_str(&note);
    }
    answer.next.steps(step);
}

/// Suggests a backup of the whole node, if only the purged log of an application was named.
fn note_scope(
    session: &Session,
    arguments: &Resolved<'_>,
    done: &backup::Packed,
    answer: &mut Answer<BackupResult>,
) {
    let is_note = |finding: &Finding| {
        finding.code == Rule::GAP_AFTER_SNAPSHOT && finding.severity == Severity::Info
    };
    let has_files_beside = done.description.store == done.description.path
        && done.provenance.scope.as_ref().is_some_and(|scope| !scope.left_out.is_empty());
    if !has_files_beside || !done.findings.iter().any(is_note) {
        return;
    }
    let say = "to include the application's state, back up the whole data directory";
    let command = command_to_pack_all(arguments, &done.description);
    answer.next.steps(command.map(|command| Step::both(say, command)));
    // A nightly run is quiet, and would never show what its archives lack.
    if session.flags.messages.quiet
        && !session.flags.output.is_json()
        && let Some(scope) = archive::scope_words(&done.provenance)
    {
        tell(&format!("note: {scope}\n"));
    }
}

/// The node's id, keys and state outside `source`, from the folder above that of the log on.
fn files_outside(session: &Session, source: &Path, node: &Recognised) -> Option<Vec<String>> {
    let fs = session.fs.as_ref();
    let undo = node.server()?.operation.undo?;
    let (source, dir) =
        (fs.canonicalize(source).ok()?, fs.canonicalize(parent_of(&node.store)).ok()?);
    let folder = Path::new(dir.file_name()?);
    let state = backup::state_beside(fs, &node.store).into_iter().map(|name| folder.join(name));
    let names = undo.carried.iter().chain(undo.keyrings).map(PathBuf::from).chain(state);
    // A link can put the log's folder or the one above it elsewhere, and the backup follows it.
    let has_folder = parent_of(&node.store).starts_with(&node.path);
    let is_outside = |name: &PathBuf| {
        let file = dir.with_file_name(name);
        let in_node = parent_of(&node.store).with_file_name(name);
        let is_packed = file.starts_with(&source)
            || (has_folder && file.starts_with(&dir))
            || (in_node.starts_with(&node.path) && fs.metadata(&in_node).is_ok());
        !is_packed && fs.metadata(&file).is_ok()
    };
    Some(names.filter(is_outside).map(|name| name.display().to_string()).collect())
}

fn command_to_pack_all(arguments: &Resolved<'_>, description: &Recognised) -> Option<String> {
    let node = description.data_dir.as_deref().unwrap_or_else(|| parent_of(&description.store));
    let command = remedy::backup_step(node).command?;
    let live = if arguments.flags.live.live { " --live" } else { "" };
    Some(format!("{command}{live}"))
}

/// The step for a backup whose `findings` say that it leaves out Raft state.
fn step_to_pack_all(
    session: &Session,
    arguments: &Resolved<'_>,
    description: &Recognised,
    findings: &Findings,
) -> Option<Step> {
    let lack = findings.iter().find(|it| matches!(it.remedy(), Some(Remedy::BackUpAll)))?;
    let resolved = |path: &Path| session.fs.canonicalize(path).ok();
    // The finding names the log itself if raftlog does not know where the rest is.
    if lack.file().and_then(resolved) == resolved(&description.store) {
        return Some(Step::say("back up a directory that contains both the log and that state"));
    }
    let say = match arguments.flags.exclude.is_empty() {
        true => "back up the whole data directory",
        false => "back up the whole data directory, without that --exclude",
    };
    Some(Step::both(say, command_to_pack_all(arguments, description)?))
}

/// Whether the store at `path` has no error when nothing is excluded. A running one is not read again.
fn has_no_error(session: &Session, request: &Request, path: &Path) -> bool {
    let is_clean = |opened: OpenStore| {
        NodeState::read((&opened).into(), Level::Full, None, None, &mut session.watch())
            .is_ok_and(|node| node.findings().errors() == 0)
    };
    request.selection.live.is_none()
        && request.from_copy.is_none()
        && session.open(path, &request.options.open).is_ok_and(is_clean)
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

/// Converts an error of `backup` or `restore` to a [`Failure`] with hints for the operator. The
/// hints refer to the source, unless the error concerns the target.
pub(super) fn failure_of(
    session: &Session,
    error: backup::Error,
    source: &Path,
    target: &Path,
) -> Box<Failure> {
    let concerns_target = |error: &StoreError| match error {
        StoreError::Refused { path, .. } | StoreError::NotFound { path, .. } => {
            path == target || errors::is_unfinished(error, target)
        }
        _ => false,
    };
    match error {
        backup::Error::Store(error) if concerns_target(&error) => {
            errors::for_target(error, session, target)
        }
        backup::Error::Io(error) if error.source.kind() == io::ErrorKind::BrokenPipe => {
            let message = "the receiving program exited before it had read the whole archive, \
                           so there is no backup";
            let archive = archive_for(session.fs.as_ref(), source);
            Failure::new(Kind::Io, message)
                .cause(&error.source)
                .hint("find out why that program exited, or write a file first:")
                .command(session.context(target).replacing(&[(target, &[&archive])]))
        }
        error => errors::for_backup(error, &session.context(source)),
    }
}
