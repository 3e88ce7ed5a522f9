//! `verify`: checks stores and archives, and suggests the next step for the worst one.

use std::cmp::Reverse;
use std::io::{IsTerminal, stdin};
use std::path::Path;
use std::path::PathBuf;

use clap::Args;

use crate::backup::{self, Foreign};
use crate::commands::compact;
use crate::model::remedy::{Advice, Remedy};
use crate::model::{Code, Findings, GroupId};
use crate::store::detect::detect;
use crate::store::{Detected, Level, OpenOptions, StoreError, target};
use crate::ui::errors;
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::flags::*;
use crate::ui::opening::{archive_source, is_stream, source_at, source_of};
use crate::ui::pipe::is_piped;
use crate::ui::quote::{group_flag, new_path, quoted_path};
use crate::ui::remedy;
use crate::ui::report::findings::explain_commands;
use crate::ui::report::metrics::{self, Sample};
use crate::ui::report::start::{self, BackupNote, VerdictWithStart, VerdictsWithStart};
use crate::ui::report::{Exit, Source, SourceFile, Sources, StoreVerdict, words};
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::step::Step;
use crate::verify::{self, Options, Start};
use crate::vfs::Clock;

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

struct Judged {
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
            let unfinished = path.join(target::INSIDE);
            if arguments.before_start && session.fs.symlink_metadata(&unfinished).is_ok() {
                let message = format!(
                    "a restore into {} is unfinished: found {}",
                    path.display(),
                    unfinished.display()
                );
                return Err(Failure::new(Kind::Refused, message)
                    .hint("empty the directory, and restore again"));
            }
            if arguments.before_start && is_unused(session, path) {
                continue;
            }
            let (began, mut source) = (session.elapsed_ms(), source_at(path));
            let judged = judge(session, arguments, (path, &mut source))
                .unwrap_or_else(|failure| not_judged(session, arguments, path, failure));
            results.push((path, source, judged, session.elapsed_ms().saturating_sub(began)));
            if session.interruption.exit().is_some() {
                break;
            }
        }
        report(session, arguments, results, answer);
        Ok(())
    })
}

/// Whether `path` is a directory on which no server has run yet.
fn is_unused(session: &Session, path: &Path) -> bool {
    let is_data = |path: &PathBuf| {
        let is_hidden =
            path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        let is_empty = || session.fs.list(path).is_ok_and(|names| names.is_empty());
        !(is_hidden || path.ends_with("lost+found") || is_empty())
    };
    session.fs.list(path).is_ok_and(|names| !names.iter().any(is_data))
}

/// Reports the results for all paths. Each result comes with its source and its duration in
/// milliseconds.
fn report(
    session: &Session,
    arguments: &Verify,
    results: Vec<(&PathBuf, Source, Judged, u64)>,
    answer: &mut Answer<VerdictsWithStart>,
) {
    answer.exit =
        results.iter().map(|(_, _, judged, _)| judged.exit).fold(Exit::Ok, Exit::more_serious);
    let lets_start = |judged: &Judged| {
        matches!(judged.exit, Exit::Ok | Exit::Warnings)
            || judged.start.as_ref().is_some_and(|start| start.answer == verify::Answer::Yes)
    };
    let may_start =
        arguments.before_start && results.iter().all(|(_, _, judged, _)| lets_start(judged));
    if may_start {
        answer.exit = Exit::Ok;
    }
    let (mut sources, mut verdicts, mut compact) = (Vec::new(), VerdictsWithStart::default(), None);
    let (mut steps, mut samples, now) = (Vec::new(), Vec::new(), session.clock.wall().as_secs());
    for (path, source, judged, elapsed_ms) in results {
        session.print_evidence(&source);
        // Only suggest `compact` for a sound store.
        compact = compact.or(judged.compact.clone().filter(|_| judged.findings.is_sound()));
        let lines = judged.start.as_ref().map(|it| start::text(it, session.out));
        let lines = lines.or(judged.backup.as_ref().map(BackupNote::text)).unwrap_or_default();
        let mut of_path = metrics::of_verdict(
            &judged.verdict,
            &judged.findings,
            judged.start.as_ref(),
            (judged.exit, now),
        );
        of_path.extend(judged.samples.iter().cloned());
        samples.push((source.path.clone(), of_path));
        if judged.failure.is_none() {
            if !answer.text.is_empty() {
                answer.text.push('\n');
            }
            let text = judged.verdict.text_with(&lines, &judged.findings, elapsed_ms, session.out);
            answer.text.push_str(&text);
            let next = next_steps(&session.context(path), &judged);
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
        sources.push(source);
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
    answer.next.extend(explain_commands(&answer.findings));
    answer.sources = match (arguments.paths.len(), sources.pop()) {
        (1, Some(source)) => Sources::One(source),
        (_, last) => Sources::Many(sources.into_iter().chain(last).collect()),
    };
    answer.result = Some(verdicts);
}

/// The steps of the remedy that gets the server started, unless a finding has told them already.
fn next_steps(context: &Context, judged: &Judged) -> Vec<Step> {
    let advice = judged.start.as_ref().and_then(|start| start.advice.as_ref());
    let is_new = |advice: &&Advice| match advice.remedy {
        Remedy::Repair(_) | Remedy::Copy(_) | Remedy::RewriteTimes(..) => false,
        Remedy::MoveAway(..)
        | Remedy::Refill { .. }
        | Remedy::WriteYaml(_)
        | Remedy::WriteNodeId(..)
        | Remedy::WriteCurrent(_) => true,
        _ => judged.failure.is_none() && judged.verdict.error.is_none() && !advice.is_untold(),
    };
    let steps =
        advice.filter(is_new).map(|advice| remedy::told(advice, &context.redb_flags()).steps);
    next_step(context, judged)
        .map(Step::run)
        .into_iter()
        .chain(steps.into_iter().flatten())
        .collect()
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
    let worst = findings.kept().max_by_key(|fault| fault.severity)?;
    // A copy is no help while the log has errors that it would keep.
    let is_copy = |remedy: &Remedy| matches!(remedy, Remedy::Copy(_) | Remedy::RewriteTimes(..));
    let mut advised = findings.advised();
    let is_cured = advised
        .any(|(fault, advice)| fault == worst && advice.is_some_and(|it| is_copy(&it.remedy)));
    let copy = remedy::command_for(findings, &flags, is_copy);
    if copy.is_some() && (is_cured || findings.errors() == 0) {
        return copy;
    }
    let view_flags = match (worst.code, worst.index) {
        // Faults in the term, the vote, the commit index or other state values.
        (Code::R105 | Code::R106 | Code::R113 | Code::R118 | Code::R125, _) => "--state".to_owned(),
        // Damaged or incomplete parts of files.
        (Code::R114 | Code::R115 | Code::R116 | Code::R119 | Code::R123, _) => {
            "--records".to_owned()
        }
        // Leftover files (R117) and faults without an index do not appear in any view of `inspect`.
        (Code::R117, _) | (_, None) => return None,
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

/// Verifies a store or an archive, and describes it in `source`.
fn judge(
    session: &Session,
    arguments: &Verify,
    (path, source): (&Path, &mut Source),
) -> Result<Judged> {
    let options = session.reading_options(arguments.reading);
    let mut evidence = Vec::new();
    if !is_piped(path) {
        let session = &session.caught(path, &options)?;
        match detect(&session.fs, path, &options) {
            Ok(Detected::Archive { evidence: found }) => evidence = found,
            Ok(Detected::Store(_)) => {
                return judge_store(session, arguments, &options, (path, source));
            }
            Err(error) => {
                let state = verify::verify_state_file(
                    &session.fs,
                    path,
                    arguments.level,
                    &mut session.watch(),
                );
                return match state
                    .map_err(|error| errors::for_verify(error, &session.context(path)))?
                {
                    Some(outcome) => Ok(Judged::of(outcome, arguments)),
                    None => Err(errors::for_store(error, &session.context(path))),
                };
            }
        }
    }
    *source = archive_source(path, evidence);
    judge_archive(session, arguments, (path, source))
}

fn judge_store(
    session: &Session,
    arguments: &Verify,
    options: &OpenOptions,
    (path, source): (&Path, &mut Source),
) -> Result<Judged> {
    let opened = session.open(path, options).map_err(|error| {
        *source = session.describe_unopened_source(path, options);
        errors::for_store(error, &session.context(path))
    })?;
    *source = source_of(&opened.description);
    let options = Options { level: arguments.level, group: arguments.group.chosen() };
    let fs = session.fs.as_ref();
    let (mut outcome, start, node) =
        verify::verify_node(fs, (&opened).into(), &options, &mut session.watch())
            .map_err(|error| errors::for_verify(error, &session.context(path)))?;
    let unpacked = backup::check_unpacked(session.fs.as_ref(), path, &mut session.watch());
    let unpacked = unpacked.map_err(|error| errors::for_backup(error, &session.context(path)))?;
    // Files that differ from their backup may be the ones that the server needs.
    let start = start.filter(|start| unpacked.is_sound() || start.answer != verify::Answer::Yes);
    outcome.add(unpacked);
    Ok(Judged {
        compact: compact::suggestion(fs, &opened),
        groups: opened.store.groups().unwrap_or_default(),
        start,
        samples: match session.flags.output.is_prometheus() {
            true => metrics::of_node(fs, &opened, &node, session.clock.wall().as_secs()),
            false => Vec::new(),
        },
        ..Judged::of(outcome, arguments)
    })
}

impl Judged {
    fn of(outcome: verify::Outcome, arguments: &Verify) -> Judged {
        Judged {
            exit: exit_for_severity(outcome.findings.worst(), arguments.strict),
            verdict: StoreVerdict::of_store(outcome.verdict),
            findings: outcome.findings,
            failure: None,
            compact: None,
            groups: Vec::new(),
            start: None,
            backup: None,
            samples: Vec::new(),
        }
    }
}

fn judge_archive(
    session: &Session,
    arguments: &Verify,
    (path, source): (&Path, &mut Source),
) -> Result<Judged> {
    if arguments.group.chosen().is_some() {
        let message = format!(
            "{}: an archive is verified as a whole; --group and --unnamed are for stores",
            path.display()
        );
        return Err(Failure::new(Kind::Usage, message)
            .command(session.context(path).on_path("verify"))
            .hint(format!("raftlog restore {} NEW, then raftlog verify NEW", quoted_path(path))));
    }
    if is_stream(path) && stdin().is_terminal() {
        let message = "an archive cannot be read from a terminal";
        return Err(
            Failure::new(Kind::Refused, message).command("raftlog verify - < archive.tar.gz")
        );
    }
    let watch = &mut session.watch();
    let checked = match is_piped(path) {
        true => backup::verify_stream(session.open_pipe(path)?, arguments.level, watch),
        false => backup::verify(&session.fs, path, arguments.level, watch),
    };
    let checked = checked.map_err(|error| errors::for_backup(error, &session.context(path)))?;
    source.files =
        vec![SourceFile { path: source.path.clone(), size_bytes: checked.archive_bytes }];
    if let Some(foreign @ Foreign::Tree { .. }) = &checked.foreign {
        let mut judged = judge_tree(session, arguments, foreign, (path, source))?;
        judged.findings.merge(checked.findings);
        return Ok(judged);
    }
    let findings = checked.all_findings();
    let level = arguments.level.as_str().to_owned();
    let (is_sound, now) = (findings.is_sound(), session.clock.wall().as_secs());
    Ok(Judged {
        exit: exit_for_severity(findings.worst(), arguments.strict),
        verdict: StoreVerdict::of_archive(source.path.clone(), level, &checked, is_sound),
        findings,
        failure: None,
        compact: None,
        groups: Vec::new(),
        start: None,
        backup: checked.manifest.as_ref().map(|manifest| BackupNote::of(manifest, now)),
        samples: metrics::of_archive(session.fs.as_ref(), path, &checked, now),
    })
}

/// Verifies the log in a tar archive of a directory, as if the archive were unpacked. Nothing is
/// written.
fn judge_tree(
    session: &Session,
    arguments: &Verify,
    foreign: &Foreign,
    (path, source): (&Path, &mut Source),
) -> Result<Judged> {
    if is_piped(path) {
        // Unpacking needs a second pass over the archive, but a stream can be read only once.
        let message = format!(
            "the pipe holds {}; raftlog can check the log inside only if you save the \
             archive as a file first",
            foreign.words()
        );
        let hint = "cat > NEW.tar.gz, and then raftlog verify NEW.tar.gz";
        return Err(Failure::new(Kind::Unsupported, message).hint(hint));
    }
    let fs = backup::unpacked_observed(&session.fs, path, &mut session.watch());
    let fs = fs.map_err(|error| {
        // `unpacked_observed` returns `Unsupported` if the archive contains too many names.
        let has_excess_names =
            matches!(error, backup::Error::Store(StoreError::Unsupported { .. }));
        // `unpacked_observed` returns `Error::Foreign` only if the contents are too large.
        let is_large = matches!(error, backup::Error::Foreign { .. });
        let mut failure = errors::for_backup(error, &session.context(path));
        if has_excess_names {
            failure.hints.extend(errors::foreign_hints(path, foreign));
        }
        if is_large {
            failure.message = format!(
                "{}: the packed files exceed {}, so unpack them before you verify them",
                path.display(),
                words::size(backup::UNPACKED_BYTES_MAX)
            );
        }
        failure
    })?;
    let options = session.reading_options(arguments.reading);
    let mut inner_source = source_at(path);
    let inner = session.with_fs(fs);
    let judged = judge_store(&inner, arguments, &options, (path, &mut inner_source));
    let mut judged = judged.unwrap_or_else(|failure| not_judged(&inner, arguments, path, failure));
    // The steps of a remedy cannot work on files inside an archive.
    judged.start.iter_mut().for_each(|start| start.advice = None);
    source.evidence = inner_source.evidence;
    source.layout = inner_source.layout;
    judged.compact = None;
    // The commands in the usual hints do not accept an archive.
    if let Some(failure) = &mut judged.failure {
        failure.hints = errors::foreign_hints(path, foreign);
    }
    judged.verdict.format = judged.verdict.format.map(|_| "archive".to_owned());
    judged.verdict.foreign = Some(foreign.words());
    Ok(judged)
}

/// The result for a path that could not be verified. If the cause is damage, it is reported as a
/// verdict rather than a failure.
fn not_judged(
    session: &Session,
    arguments: &Verify,
    path: &Path,
    mut failure: Box<Failure>,
) -> Judged {
    let cause = (failure.fault.as_ref(), failure.advice.as_ref());
    let is_in_files = matches!(failure.kind, Kind::Damaged | Kind::NotFound);
    let start = is_in_files.then(|| Start::of_unopened(&session.fs, path, cause)).flatten();
    let (path, level) = (path.to_string_lossy().into_owned(), arguments.level.as_str());
    let verdict = StoreVerdict::of_failure(path, level.to_owned(), failure.note());
    let exit = failure.kind.exit();
    let findings = failure.all_findings();
    (failure.findings, failure.fault) = (Findings::default(), None);
    let is_verdict = failure.kind == Kind::Damaged && findings.total() > 0;
    let failure = (!is_verdict).then_some(failure);
    let (compact, groups, backup, samples) = Default::default();
    Judged { verdict, findings, failure, exit, compact, groups, start, backup, samples }
}
