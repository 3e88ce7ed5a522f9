//! `backup`: packs a store or a data directory into an archive.

pub mod text;

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use raftlog_jobs::advice::{Invocation, Step};
use raftlog_jobs::backup::{BackupResult, Compression, Exclusion, Provenance, is_named_as_tar};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::operations::backup as job;
use raftlog_jobs::operations::backup::{BackedUp, Course, Omissions};
use raftlog_jobs::session::destination::is_new_archive;
use raftlog_jobs::session::opening::is_stream;
use raftlog_jobs::session::{Answer, Session, Sources};
use raftlog_jobs::words;
use raftlog_model::Findings;
use raftlog_store::unused_name;

use crate::line::flags::{LiveArgs, StoreArgs, TargetArgs};
use crate::line::no_effect;
use crate::line::shared_flags::{self, Shared};
use crate::terminal::output::{Watched, tell};
use crate::terminal::report::Report;
use crate::terminal::{Terminal, durability, steps};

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
    fn corrected_command(&self, session: &Session, given: Vec<&PathBuf>) -> Invocation {
        let (archives, sources): (Vec<&PathBuf>, Vec<_>) =
            given.into_iter().partition(|path| is_new_archive(path));
        let source = sources.first().map_or(Path::new("PATH"), |path| path.as_path());
        let free = unused_name(session.fs.as_ref(), Path::new("backup"), ".tar.gz");
        let meant = [source, archives.first().map_or(free.as_path(), |path| path.as_path())];
        let context = session.context(source).without(&["data-dir", "out"]);
        match (&self.path, &self.dest) {
            (Some(path), Some(dest)) => context.replacing(&[(path, &meant), (dest, &[])]),
            (Some(path), None) => context.replacing(&[(path, &meant)]),
            (None, _) => context.paths(&meant),
        }
    }
}

pub fn run(session: &Session, terminal: &Terminal, flags: &Backup) -> Result<Exit> {
    let (path, dest) = flags.paths(session)?;
    if is_stream(dest) && terminal.output.is_json() {
        let message =
            "the archive is written to standard output, so JSON cannot be written there too";
        let hint = "leave out --json; the SHA-256 is printed on standard error";
        return Err(Failure::new(Kind::Usage, message).hint(hint));
    }
    let request = job::Backup {
        path: path.clone(),
        dest: dest.clone(),
        compression: Compression::new(flags.compression).unwrap_or_default(),
        alone: flags.alone,
        exclude: flags.exclude.clone(),
        files_only: flags.files_only,
        copy_to: flags.copy_to.clone(),
        precopy_for: flags.precopy_for.clone(),
        from_copy: flags.from_copy.clone(),
        // Only the JSON names the member.
        names_member_of_copy: terminal.output.is_json(),
        dry_run: flags.target_args.dry_run,
        replaces_partial: flags.target_args.yes,
    };
    terminal.report(session, || {
        let mut stdout = Watched(io::stdout().lock());
        let stream: Option<&mut dyn Write> =
            if io::stdout().is_terminal() { None } else { Some(&mut stdout) };
        report(job::run(session, &request, stream), &request, session, terminal)
    })
}

pub fn report(
    mut answer: Answer<BackedUp>,
    request: &job::Backup,
    session: &Session,
    terminal: &Terminal,
) -> Report<BackupResult> {
    let result = answer.result.take();
    let mut answer = answer.and_then(|_| None);
    let Some(backed_up) = result else { return Report::new(answer, String::new()) };
    let BackedUp { archive, course, .. } = &backed_up;
    let mut text = course_text(&backed_up, request, &answer.findings, terminal);
    text += &omissions_text(&backed_up.omissions, answer.backup.as_ref(), terminal);
    for pattern in request.exclude.iter().filter_map(Exclusion::unused) {
        let flag = format!("--exclude {}", words::path(Path::new(pattern)));
        no_effect::print_note(terminal, &flag, "it leaves out nothing");
    }
    if let Sources::One(source) = &answer.sources {
        terminal.print_evidence(source);
    }
    let is_plain_run = !terminal.output.is_json() && !request.dry_run;
    if is_plain_run {
        text += &note_on_name(archive);
    }
    // A script has no other way to learn a dated name, so it gets standard output to itself.
    let prints_name = backed_up.is_dated
        && terminal.messages.quiet
        && is_plain_run
        && matches!(course, Course::Packed(_));
    let is_silent = terminal.messages.quiet && answer.exit == Exit::Ok && !answer.is_plan;
    if (is_stream(archive) || prints_name) && !is_silent {
        tell(&std::mem::take(&mut text));
    }
    let line = [archive.as_os_str().as_encoded_bytes(), b"\n"].concat();
    if prints_name && let Err(error) = Watched(io::stdout()).write_all(&line) {
        let failure = session.io_failure("print the name of", archive)(error);
        answer.exit = failure.kind.exit();
        answer.failure = Some(failure);
    }
    answer.result = Some(match backed_up.course {
        Course::Planned(plan) => plan.result,
        Course::Copied(copied) => copied.result,
        Course::Packed(done) => done.result,
    });
    Report::new(answer, text)
}

fn course_text(
    backed_up: &BackedUp,
    request: &job::Backup,
    found: &Findings,
    terminal: &Terminal,
) -> String {
    let (source, locations) = (request.path.to_string_lossy(), &terminal.locations);
    let level = durability::note_line(backed_up.durability);
    match &backed_up.course {
        Course::Planned(plan) => {
            text::planned_text(&source, plan, locations, terminal.out)
                + &text::several_logs_text(&plan.logs)
                + &level
        }
        Course::Copied(copied) => format!(
            "copied  {} -> {}   {}, {}, synced and compared; there is no archive yet\n",
            words::path(&request.path),
            request.copy_to.as_deref().map(words::path).unwrap_or_default(),
            words::count(copied.result.files, "file", "files"),
            words::size(copied.result.bytes)
        ),
        Course::Packed(done) => {
            let mut text = text::packed_text(&source, done, found, locations, terminal.out);
            if done.provenance.files_only {
                return text;
            }
            text += &(text::several_logs_text(&done.logs) + &level);
            let is_inconclusive = done.verdict.sound != Some(true) && !done.verdict.is_damaged();
            if is_inconclusive && found.is_sound() {
                text += "note: the archive is complete, so `backup` exits with 0; `verify` on the archive also \
                         checks the store, and exits with 3\n";
            }
            text
        }
    }
}

/// The note on the files that the backup lacks. A nightly run is quiet, and would never show that its archives
/// are incomplete, so it gets the notes and their steps on standard error.
fn omissions_text(
    omissions: &Omissions,
    provenance: Option<&Provenance>,
    terminal: &Terminal,
) -> String {
    let mut note = String::new();
    if !omissions.outside.is_empty() {
        let names = words::escaped(&omissions.outside.join(", "));
        note = format!("note: these files of the node are MISSING from the backup: {names}\n");
    }
    if !terminal.messages.quiet {
        return note;
    }
    let next = |step: &Step| steps::lines(step, "next:", terminal.err);
    if !terminal.output.is_json() {
        note.extend(omissions.step_to_include.as_ref().map(next));
        if omissions.lacks_state {
            note.extend(
                provenance.and_then(text::scope_words).map(|scope| format!("note: {scope}\n")),
            );
        }
        tell(&note);
    }
    tell(&omissions.step_to_exclude.as_ref().map(next).unwrap_or_default());
    String::new()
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
