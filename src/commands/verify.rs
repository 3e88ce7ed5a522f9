//! `verify`: checks stores and archives, and suggests the next step for the worst one.

use std::cmp::Reverse;
use std::io::{IsTerminal, stdin};
use std::path::Path;
use std::path::PathBuf;

use clap::Args;

use crate::backup::{self, Foreign};
use crate::commands::compact;
use crate::model::remedy::{Advice, Remedy};
use crate::model::{Findings, GroupId, Rule};
use crate::store::{Found, Level, StoreError};
use crate::ui::errors;
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::flags::*;
use crate::ui::opening::{is_stream, source_found};
use crate::ui::pipe::is_piped;
use crate::ui::quote::{group_flag, new_path, quoted_path};
use crate::ui::report::findings::explain_commands;
use crate::ui::report::metrics::{self, Sample};
use crate::ui::report::start::{self, BackupNote, VerdictWithStart, VerdictsWithStart};
use crate::ui::report::table::detail;
use crate::ui::report::{Exit, Length, Source, SourceFile, Sources, StoreVerdict, words};
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::step::Step;
use crate::ui::{finding_parts, remedy, rescue};
use crate::verify::{Problem, Report, Request, Start};
use crate::vfs::Clock;

/// With a suggested command.
const SOUND_LINES_MAX: usize = 5;

#[derive(Debug, Args)]
pub struct Verify {
    /// Stores, data directories or archives; - for standard input
    #[arg(required = true, value_name = "PATH")]
    pub paths: Vec<PathBuf>,
    #[command(flatten)]
    pub group: GroupArgs,
    /// How thoroughly to check [default: full]
    ///
    /// quick checks structure and bounds. full also checks every checksum, entry and rule.
    #[arg(long, value_name = "LEVEL", default_value = "full", hide_default_value = true)]
    #[arg(value_parser = one_of(&[Level::Quick, Level::Full], Level::as_str))]
    pub level: Level,
    /// Exit with 1 instead of 3 on warnings
    #[arg(long)]
    pub strict: bool,
    /// For a check before a server starts: exit with 0 on warnings, and for an empty directory
    #[arg(long, conflicts_with = "strict")]
    pub before_start: bool,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// A [`Report`] as it is printed.
struct Judged {
    source: Source,
    lets_start: bool,
    verdict: StoreVerdict,
    findings: Findings,
    failure: Option<Box<Failure>>,
    exit: Exit,
    /// The `compact` command, if it is worth running.
    compact: Option<String>,
    /// The groups of the store. A finding may name a group that is not listed here, if that group's
    /// log is missing.
    groups: Vec<GroupId>,
    start: Option<Start>,
    backup: Option<BackupNote>,
    /// The metrics that are not in `verdict`.
    samples: Vec<Sample>,
}

pub fn run(session: &Session, arguments: &Verify) -> Result<Exit> {
    if arguments.paths.iter().filter(|path| is_stream(path)).count() > 1 {
        let failure = Failure::new(Kind::Usage, "standard input can be read only once");
        return Err(failure.hint("give the path \"-\" only once"));
    }
    session.run("verify", |answer| {
        let mut results = Vec::new();
        for path in &arguments.paths {
            let began = session.elapsed_ms();
            let judged = match check(session, arguments, path) {
                Ok(Report { is_unused: true, .. }) => continue,
                Ok(Report { problem: Some(problem @ Problem::UnfinishedRestore(_)), .. })
                    if arguments.paths.len() == 1 =>
                {
                    return Err(failure_of(problem, None, &session.context(path)));
                }
                Ok(report) => Judged::of(session, arguments, path, report, None),
                Err(failure) => {
                    Judged::of(session, arguments, path, unread_archive(), Some(failure))
                }
            };
            results.push((path, judged, session.elapsed_ms().saturating_sub(began)));
            if session.interruption.exit().is_some() {
                break;
            }
        }
        report(session, arguments, results, answer);
        Ok(())
    })
}

/// Runs the job. The failure is that of a pipe that cannot be opened.
fn check(session: &Session, arguments: &Verify, path: &Path) -> Result<Report> {
    let mut request = Request::default();
    request.level = arguments.level;
    request.group = arguments.group.chosen();
    request.before_start = arguments.before_start;
    request.live = session.live_options();
    request.scratch = session.scratch_dir();
    request.open = session.reading_options(arguments.reading);
    request.with_sizes = session.flags.output.is_prometheus();
    if is_stream(path) && stdin().is_terminal() && request.group.is_none() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be read from a terminal");
        return Err(failure.command("raftlog verify - < archive.tar.gz"));
    }
    if is_piped(path) {
        // The request refuses a group, so nobody has to write to the pipe.
        let stream = match request.group {
            Some(_) => Box::new(std::io::empty()),
            None => session.open_pipe(path)?,
        };
        return Ok(request.run_on_pipe(&session.fs, &session.clock, stream, &mut session.watch()));
    }
    let attempt = |lock_timeout| {
        request.open.lock_timeout = lock_timeout;
        let report = request.run(&session.fs, &session.clock, path, &mut session.watch());
        match &report.problem {
            Some(Problem::Store(error)) if error.is_locked() => Err(Box::new(report)),
            _ => Ok(report),
        }
    };
    Ok(session.retry_while_locked(|_| true, attempt).unwrap_or_else(|locked| *locked))
}

fn unread_archive() -> Report {
    let mut report = Report::default();
    report.found = Some(Found::Archive(Vec::new()));
    report
}

/// Reports the results for all paths. Each result comes with its duration in
/// milliseconds.
fn report(
    session: &Session,
    arguments: &Verify,
    results: Vec<(&PathBuf, Judged, u64)>,
    answer: &mut Answer<VerdictsWithStart>,
) {
    answer.exit =
        results.iter().map(|(_, judged, _)| judged.exit).fold(Exit::Ok, Exit::more_serious);
    if arguments.before_start && results.iter().all(|(_, judged, _)| judged.lets_start) {
        answer.exit = Exit::Ok;
    }
    let (mut sources, mut verdicts, mut compact) = (Vec::new(), VerdictsWithStart::default(), None);
    let (mut steps, mut samples, now) = (Vec::new(), Vec::new(), session.clock.wall().as_secs());
    let is_verbose = session.flags.messages.verbose;
    for (path, judged, elapsed_ms) in results {
        session.print_evidence(&judged.source);
        // Only suggest `compact` for a sound store.
        compact = compact.or(judged.compact.clone().filter(|_| judged.findings.is_sound()));
        let lines = judged.start.as_ref().map(|it| start::text(it, is_verbose, session.out));
        let mut lines = lines.or(judged.backup.as_ref().map(BackupNote::text)).unwrap_or_default();
        let advice = match &judged.start {
            Some(start) => start.advice.as_ref(),
            None => rescue::costly_advice(&judged.findings),
        };
        let mut next = rescue::steps(session, advice.filter(|_| judged.failure.is_none()));
        lines.extend(next.first().map(|_| detail("first", rescue::POINTER)));
        let mut of_path = metrics::of_verdict(
            &judged.verdict,
            &judged.findings,
            judged.start.as_ref(),
            (judged.exit, now),
        );
        of_path.extend(judged.samples.iter().cloned());
        samples.push((judged.source.path.clone(), of_path));
        if judged.failure.is_none() {
            let brief = Length::Brief(SOUND_LINES_MAX - usize::from(compact.is_some()));
            let length = if is_verbose { Length::Full { elapsed_ms } } else { brief };
            if !answer.text.is_empty() {
                answer.text.push('\n');
            }
            answer.has_results = true;
            next.extend(next_steps(&session.context(path), &judged));
            let next = finding_parts::after_precautions(&judged.findings, next);
            // Of several stores, only the worst gets its steps at the end.
            let is_at_end = arguments.paths.len() == 1 && !session.flags.messages.quiet;
            let plan = if is_at_end { next.as_slice() } else { &[] };
            let listed = finding_parts::without_planned(&judged.findings, plan);
            answer.text.push_str(&judged.verdict.text_with(&lines, &listed, length, session.out));
            steps.extend((!next.is_empty()).then(|| (judged.findings.worst(), next)));
        } else {
            answer.text.push_str(&lines);
        }
        match judged.failure {
            // The failure that decides the exit code is printed last, the others in the order of
            // their paths.
            Some(failure) if answer.failure.is_none() && failure.kind.exit() == answer.exit => {
                answer.failure = Some(failure);
            }
            Some(failure) => {
                session.print_failure(&failure);
            }
            None => {}
        }
        answer.findings.merge(judged.findings);
        sources.push(judged.source);
        let flags = session.context(path).redb_flags();
        let mut verdict = VerdictWithStart::new(judged.verdict, judged.start, &flags);
        verdict.backup = judged.backup;
        verdicts.stores.push(verdict);
    }
    if session.flags.output.is_prometheus() {
        answer.text = metrics::text(&samples);
    }
    // `min_by_key` picks the first store if several are equally bad.
    let worst = steps.into_iter().min_by_key(|(severity, _)| Reverse(*severity));
    let steps: Vec<Step> = worst.into_iter().flat_map(|(_, steps)| steps).collect();
    if session.live.live && !steps.is_empty() {
        answer.next.steps([Step::say("these steps need a stopped server. It may not start again, so back it up with --live first")]);
    }
    answer.next.steps(steps);
    answer.next.extend(compact.filter(|_| !session.live.live));
    if is_verbose || !answer.findings.is_sound() {
        answer.next.extend(explain_commands(&answer.findings));
    }
    answer.sources = match (arguments.paths.len(), sources.pop()) {
        (1, Some(source)) => Sources::One(source),
        (_, last) => Sources::Many(sources.into_iter().chain(last).collect()),
    };
    answer.result = Some(verdicts);
}

/// The steps of the remedy that gets the server started.
fn next_steps(context: &Context, judged: &Judged) -> Vec<Step> {
    let advice = match &judged.start {
        Some(start) => start.advice.as_ref(),
        None => local_advice(judged),
    };
    let is_new = |advice: &&Advice| match &advice.remedy {
        Remedy::Repair(_) | Remedy::Copy(_) | Remedy::RewriteTimes(..) => false,
        Remedy::MoveAway(..) | Remedy::WriteNodeId(..) | Remedy::RestoreFile(..) => true,
        Remedy::Procedure(procedure) if procedure.is_local => true,
        _ => judged.verdict.error.is_none() || advice.is_untold(),
    };
    let steps = advice
        .filter(is_new)
        .map(|advice| finding_parts::remedy_in_full(advice, &context.redb_flags()));
    let then = judged.start.iter().flat_map(|start| &start.then);
    let then = then.flat_map(|advice| finding_parts::remedy_in_full(advice, &context.redb_flags()));
    let first = next_step(context, judged).map(Step::run);
    first.into_iter().chain(steps.into_iter().flatten()).chain(then).collect()
}

/// For a store without a server: the first error that a procedure on its own files mends.
fn local_advice(judged: &Judged) -> Option<&Advice> {
    let is_local = |it: &&Advice| matches!(&it.remedy, Remedy::Procedure(it) if it.is_local);
    let errors = judged.findings.iter().filter(|it| it.is_error());
    let advice = errors.filter_map(|it| it.advice.as_ref()).find(is_local);
    advice.filter(|_| judged.verdict.format.as_deref() != Some("archive"))
}

/// The command to suggest next. The command either salvages the log, fixes the most severe finding,
/// or shows the part of the log that this finding is about. `None` if there is nothing to do, or if
/// no command would help.
fn next_step(context: &Context, judged: &Judged) -> Option<String> {
    let verdict = &judged.verdict;
    // An archive without a verdict: `backup` could not judge the store that it packed.
    if verdict.recorded.as_ref().is_some_and(|recorded| recorded.sound.is_none()) {
        let (archive, new) = (quoted_path(&context.path), new_path(Path::new("restored"), ""));
        return Some(format!("raftlog restore {archive} {new} && raftlog verify {new}"));
    }
    let (path, findings) = (&context.path, &judged.findings);
    let is_store = verdict.error.is_none() && verdict.format.as_deref() != Some("archive");
    let flags = context.redb_flags();
    let salvage = remedy::repair_command(findings, &flags)
        .filter(|_| verdict.format.as_deref() != Some("archive"));
    if salvage.is_some() || !is_store || judged.exit == Exit::Ok {
        return salvage;
    }
    if judged.start.is_none() && local_advice(judged).is_some() {
        return None;
    }
    let worst = findings.iter().max_by_key(|fault| fault.severity)?;
    // A copy is no help while the log has errors that it would keep.
    let is_copy = |remedy: &Remedy| matches!(remedy, Remedy::Copy(_) | Remedy::RewriteTimes(..));
    let is_cured = worst.remedy().is_some_and(is_copy);
    let copy = remedy::command_for(findings, &flags, is_copy);
    if copy.is_some() && (is_cured || findings.errors() == 0) {
        return copy;
    }
    let view_flags = match (worst.code, worst.index) {
        // Faults in the term, the vote, the commit index or other state values.
        (
            Rule::COMMIT_BEYOND_LOG
            | Rule::LOW_TERM
            | Rule::MISSING_TERM
            | Rule::STATE_MISMATCH
            | Rule::IMPOSSIBLE_STATE,
            _,
        ) => "--state".to_owned(),
        // Damaged or incomplete parts of files.
        (
            Rule::TORN_WRITE
            | Rule::DAMAGE
            | Rule::MISSING_FILES
            | Rule::DAMAGED_DATABASE
            | Rule::OLDER_COMMIT,
            _,
        ) => "--records".to_owned(),
        // Leftover files (R117) and faults without an index do not appear in any view of `inspect`.
        (Rule::STRAY_FILES, _) | (_, None) => return None,
        (_, Some(index)) => {
            let first = index.0.saturating_sub(1);
            format!("--entries --index {first}..{}", index.0.saturating_add(1))
        }
    };
    let group = worst.group.as_ref().filter(|group| group.name().is_some());
    if group.is_some_and(|group| !judged.groups.contains(group)) {
        return Some(format!("raftlog inspect {}{flags}", quoted_path(path)));
    }
    let group = group_flag(group);
    Some(format!("raftlog inspect {} {view_flags}{group}{flags}", quoted_path(path)))
}

impl Judged {
    /// `unread` is why there is nothing in the `report`.
    fn of(
        session: &Session,
        arguments: &Verify,
        path: &Path,
        report: Report,
        unread: Option<Box<Failure>>,
    ) -> Judged {
        let lets_start = report.lets_start() && unread.is_none();
        let Report {
            found,
            verdict,
            archive,
            mut findings,
            start,
            problem,
            node,
            groups,
            saving,
            sizes,
            ..
        } = report;
        let (now, level) = (session.clock.wall().as_secs(), arguments.level.as_str().to_owned());
        let foreign = archive.as_ref().and_then(|archive| archive.foreign.as_ref());
        let is_in_store = matches!(problem, Some(Problem::Store(_)));
        let failure = unread.or(problem.map(|problem| match problem {
            Problem::Archive(backup::Error::Io(error)) if error.path == session.scratch_dir() => {
                errors::for_scratch(error.to_string(), &session.context(path)).cause(error.source)
            }
            problem => failure_of(problem, foreign, &session.context(path)),
        }));
        // The archive of a directory, if the store in it was looked at.
        let entered = foreign.filter(|_| !matches!(found, Some(Found::Archive(_))));
        let mut source = source_found(path, found.as_ref());
        let samples = match (&verdict, node.zip(sizes), &archive) {
            (Some(verdict), Some((node, sizes)), _) => {
                metrics::of_node(&verdict.format, &node, &sizes, now)
            }
            (None, _, Some(archive)) if failure.is_none() => {
                metrics::of_archive(session.fs.as_ref(), path, archive, now)
            }
            _ => Vec::new(),
        };
        let name = source.path.clone();
        let mut verdict = match (&failure, verdict, &archive) {
            (Some(failure), ..) => StoreVerdict::of_failure(name, level, failure.note()),
            (None, Some(verdict), _) => StoreVerdict::of_store(verdict),
            (None, None, Some(archive)) => {
                StoreVerdict::of_archive(name, level, archive, findings.is_sound())
            }
            (None, None, None) => StoreVerdict::default(),
        };
        if let Some(archive) = &archive {
            source.format = Some("archive".to_owned());
            source.files =
                vec![SourceFile { path: source.path.clone(), size_bytes: archive.archive_bytes }];
            verdict.format = verdict.format.and(source.format.clone());
            verdict.foreign = verdict.foreign.or(entered.map(Foreign::words));
        }
        let by_findings = exit_for_severity(findings.worst(), arguments.strict);
        let exit = failure.as_ref().map_or(by_findings, |failure| failure.kind.exit());
        let failure = failure.and_then(|mut failure| {
            // The report has the finding that the failure is about, if that is in a store.
            findings.extend(failure.finding.take().filter(|_| !is_in_store));
            findings.merge(std::mem::take(&mut failure.findings));
            // The commands in the usual hints do not accept an archive.
            if let Some(foreign) = entered {
                failure.hints = errors::foreign_hints(path, foreign);
            }
            // Damage is a verdict.
            (failure.kind != Kind::Damaged || findings.total() == 0).then_some(failure)
        });
        let compact = match (saving, &found) {
            (Some(saving), Some(Found::Store(description))) => {
                Some(compact::command(&description.store, saving))
            }
            _ => None,
        };
        let backup =
            archive.and_then(|it| it.manifest).map(|manifest| BackupNote::of(&manifest, now));
        Judged {
            source,
            lets_start,
            verdict,
            findings,
            failure,
            exit,
            compact,
            groups,
            start,
            backup,
            samples,
        }
    }
}

/// `foreign` is the archive of another program that was being read, if there is one.
fn failure_of(problem: Problem, foreign: Option<&Foreign>, context: &Context) -> Box<Failure> {
    let (message, path) = (problem.to_string(), context.path.as_path());
    match problem {
        Problem::Store(error) => errors::for_store(error, context),
        Problem::NoSuchGroup { present, .. } => {
            errors::for_missing_group(message, present, context)
        }
        Problem::Live(error) => errors::for_live(error, context),
        Problem::Archive(error) => errors::for_backup(error, context),
        Problem::Unpacking(error) => unpacking_failure(error, foreign, context),
        Problem::GroupOfArchive => {
            let message =
                format!("{}: {message}; --group and --unnamed are for stores", path.display());
            Failure::new(Kind::Usage, message)
                .command(context.on_path("verify"))
                .hint(format!("raftlog restore {} NEW, then raftlog verify NEW", quoted_path(path)))
        }
        Problem::DirectoryInStream => {
            let message = format!(
                "the pipe holds {}; raftlog can check the log inside only if you save the archive as a file first",
                foreign.map(Foreign::words).unwrap_or_default()
            );
            Failure::new(Kind::Unsupported, message)
                .hint("cat > NEW.tar.gz, and then raftlog verify NEW.tar.gz")
        }
        Problem::UnfinishedRestore(left) => {
            let message = format!(
                "a restore into {} is unfinished: found {}",
                path.display(),
                left.display()
            );
            Failure::new(Kind::Refused, message).hint("empty the directory, and restore again")
        }
        _ => Failure::new(Kind::Internal, message),
    }
}

fn unpacking_failure(
    error: backup::Error,
    foreign: Option<&Foreign>,
    context: &Context,
) -> Box<Failure> {
    let has_too_many_names = matches!(error, backup::Error::Store(StoreError::Unsupported { .. }));
    let is_too_large = matches!(error, backup::Error::Foreign { .. });
    let mut failure = errors::for_backup(error, context);
    if let Some(foreign) = foreign.filter(|_| has_too_many_names) {
        failure.hints.extend(errors::foreign_hints(&context.path, foreign));
    }
    if is_too_large {
        failure.message = format!(
            "{}: the packed files exceed {}, so unpack them before you verify them",
            context.path.display(),
            words::size(backup::UNPACKED_BYTES_MAX)
        );
    }
    failure
}
