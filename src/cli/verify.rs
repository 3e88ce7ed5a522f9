//! `verify`: checks stores and archives, and suggests the next step for the worst one.

use std::cmp::Reverse;
use std::io::{IsTerminal, stdin};
use std::path::Path;

use crate::backup::{self, Foreign, VerdictFinding};
use crate::cli::advice;
use crate::cli::arguments::Verify;
use crate::cli::compact;
use crate::cli::failure::{Context, Failure, Kind, Result};
use crate::cli::opening::{archive_source, is_stream, source_at, source_of};
use crate::cli::pipe::is_piped;
use crate::cli::quote::{group_flag, new_path, quoted_path};
use crate::cli::session::{Answer, Session, exit_for_severity};
use crate::model::{Code, Fault, FaultKind, Findings, GroupId, LogIndex, Place, Severity};
use crate::report::findings::explain_commands;
use crate::report::{Exit, Source, SourceFile, Sources, StoreVerdict, Verdicts, words};
use crate::store::detect::detect;
use crate::store::{Detected, Format, OpenOptions, StoreError};
use crate::verify::{self, Options};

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
}

pub fn run(session: &Session, arguments: &Verify) -> Result<Exit> {
    if arguments.paths.iter().filter(|path| is_stream(path)).count() > 1 {
        let failure = Failure::new(Kind::Usage, "standard input can be read only once");
        return Err(failure.hint("give the path \"-\" only once"));
    }
    session.run("verify", |answer| {
        let mut results = Vec::new();
        for path in &arguments.paths {
            let (began, mut source) = (session.elapsed_ms(), source_at(path));
            let judged = judge(session, arguments, (path, &mut source))
                .unwrap_or_else(|failure| not_judged(arguments, path, failure));
            results.push((source, judged, session.elapsed_ms().saturating_sub(began)));
            if session.interruption.exit().is_some() {
                break;
            }
        }
        report(session, arguments, results, answer);
        Ok(())
    })
}

/// Reports the results for all paths. Each result comes with its source and its duration in
/// milliseconds.
fn report(
    session: &Session,
    arguments: &Verify,
    results: Vec<(Source, Judged, u64)>,
    answer: &mut Answer<Verdicts>,
) {
    answer.exit =
        results.iter().map(|(_, judged, _)| judged.exit).fold(Exit::Ok, Exit::more_serious);
    let (mut sources, mut verdicts, mut compact) = (Vec::new(), Verdicts::default(), None);
    let mut steps = Vec::new();
    for ((source, judged, elapsed_ms), path) in results.into_iter().zip(&arguments.paths) {
        session.print_evidence(&source);
        // Only suggest `compact` for a sound store.
        compact = compact.or(judged.compact.clone().filter(|_| judged.findings.is_sound()));
        if judged.failure.is_none() {
            if !answer.text.is_empty() {
                answer.text.push('\n');
            }
            let text = judged.verdict.text(&judged.findings, elapsed_ms, session.out);
            answer.text.push_str(&text);
            let next = next_step(&session.context(path), source.format.as_deref(), &judged);
            steps.extend(next.map(|step| (judged.findings.worst(), step)));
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
        verdicts.stores.push(judged.verdict);
    }
    // `min_by_key` picks the first store if several are equally bad.
    let worst = steps.into_iter().min_by_key(|(severity, _)| Reverse(*severity));
    answer.next.extend(worst.map(|(_, step)| step));
    answer.next.extend(compact);
    answer.next.extend(explain_commands(&answer.findings));
    answer.sources = match (arguments.paths.len(), sources.pop()) {
        (1, Some(source)) => Sources::One(source),
        (_, last) => Sources::Many(sources.into_iter().chain(last).collect()),
    };
    answer.result = Some(verdicts);
}

/// The command to suggest next. The command either salvages the log, fixes the most severe finding,
/// or shows the part of the log that this finding is about. `None` if there is nothing to do, or if
/// no command would help.
fn next_step(context: &Context, format: Option<&str>, judged: &Judged) -> Option<String> {
    let verdict = &judged.verdict;
    // An archive without a verdict: `backup` could not judge the store that it packed.
    if verdict.recorded.as_ref().is_some_and(|recorded| recorded.sound.is_none()) {
        let (archive, new) = (quoted_path(&context.path), new_path(Path::new("restored"), ""));
        return Some(format!("raftlog restore {archive} {new} && raftlog verify {new}"));
    }
    let (path, findings) = (&context.path, &judged.findings);
    let is_store = verdict.error.is_none() && verdict.format.as_deref() != Some("archive");
    let salvage = advice::salvage_command(context, format, findings);
    if salvage.is_some() || !is_store || judged.exit == Exit::Ok {
        return salvage;
    }
    let worst = findings.kept().max_by_key(|fault| fault.severity)?;
    // R114 is an incomplete write at the end of the log.
    let is_torn = findings.errors() == 0 && findings.count(Code::R114) > 0;
    let is_cured = |format: &Format| {
        format.is_cured_by_copy(worst.code) || is_torn && format.is_cured_by_copy(Code::R114)
    };
    let format = Format::ALL.into_iter().find(|one| Some(one.as_str()) == format);
    if let Some(format) = format.filter(is_cured) {
        let (path, new) = (quoted_path(path), new_path(path, ".new"));
        return Some(format!("raftlog migrate {path} {new} --to {format}"));
    }
    // The text of a finding about append times contains the `--time-form` flag that the server
    // needs.
    let times = findings.kept().find_map(|fault| {
        let words = fault.kind.to_string();
        let flags = ["--time-form old", "--time-form new"];
        Some((flags.into_iter().find(|flag| words.contains(*flag))?, fault.place.as_ref()?))
    });
    if let Some((flag, place)) = times.filter(|_| findings.errors() == 0) {
        let (log, new) = (quoted_path(&place.file), new_path(&place.file, ".new"));
        return Some(format!("raftlog migrate {log} {new} --to boltdb {flag}"));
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
    let flags = context.redb_flags();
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
        match detect(&session.fs, path, &options) {
            Ok(Detected::Archive { evidence: found }) => evidence = found,
            Ok(Detected::Store(_)) => {
                return judge_store(session, arguments, &options, (path, source));
            }
            Err(error) => return Err(advice::for_store(error, &session.context(path))),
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
        advice::for_store(error, &session.context(path))
    })?;
    *source = source_of(&opened.description);
    let options = Options { level: arguments.level, group: arguments.group.chosen() };
    let mut outcome = verify::verify((&opened).into(), &options, &mut session.watch())
        .map_err(|error| advice::for_verify(error, &session.context(path)))?;
    let unpacked = backup::check_unpacked(session.fs.as_ref(), path, &mut session.watch());
    outcome
        .findings
        .merge(unpacked.map_err(|error| advice::for_backup(error, &session.context(path)))?);
    outcome.verdict.sound &= outcome.findings.is_sound();
    Ok(Judged {
        exit: exit_for_severity(outcome.findings.worst(), arguments.strict),
        verdict: StoreVerdict::of_store(outcome.verdict),
        findings: outcome.findings,
        failure: None,
        compact: compact::suggestion(session.fs.as_ref(), &opened),
        groups: opened.store.groups().unwrap_or_default(),
    })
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
            .hint(session.context(path).on_path("verify"))
            .hint(format!("raftlog restore {} NEW, then raftlog verify NEW", quoted_path(path))));
    }
    if is_stream(path) && stdin().is_terminal() {
        let message = "an archive cannot be read from a terminal";
        return Err(Failure::new(Kind::Refused, message).hint("raftlog verify - < archive.tar.gz"));
    }
    let watch = &mut session.watch();
    let checked = match is_piped(path) {
        true => backup::verify_stream(session.open_pipe(path)?, arguments.level, watch),
        false => backup::verify(&session.fs, path, arguments.level, watch),
    };
    let checked = checked.map_err(|error| advice::for_backup(error, &session.context(path)))?;
    source.files =
        vec![SourceFile { path: source.path.clone(), size_bytes: checked.archive_bytes }];
    if let Some(foreign @ Foreign::Tree { .. }) = &checked.foreign {
        let mut judged = judge_tree(session, arguments, foreign, (path, source))?;
        judged.findings.merge(checked.findings);
        return Ok(judged);
    }
    let mut findings = checked.findings.clone();
    if let Some(manifest) = &checked.manifest {
        findings.extend(manifest.verdict.findings.iter().filter_map(recorded_finding));
        if manifest.verdict.sound.is_none() {
            let reason = manifest.verdict.not_judged.as_deref();
            let reason = reason.unwrap_or("the manifest does not say why");
            let found = format!(
                "the files are as they were packed, but raftlog could not check the store when it \
                 made the backup: {reason}"
            );
            let fault = Fault::new(Code::R121, FaultKind::Note { found });
            findings.add(fault.as_severity(Severity::Warning));
        }
    }
    let level = arguments.level.as_str().to_owned();
    let is_sound = findings.is_sound();
    Ok(Judged {
        exit: exit_for_severity(findings.worst(), arguments.strict),
        verdict: StoreVerdict::of_archive(source.path.clone(), level, &checked, is_sound),
        findings,
        failure: None,
        compact: None,
        groups: Vec::new(),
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
        let mut failure = advice::for_backup(error, &session.context(path));
        if has_excess_names {
            failure.hints.extend(advice::foreign_hints(path, foreign));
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
    let judged = judge_store(&session.with_fs(fs), arguments, &options, (path, &mut inner_source));
    let mut judged = judged.unwrap_or_else(|failure| not_judged(arguments, path, failure));
    source.evidence = inner_source.evidence;
    source.layout = inner_source.layout;
    judged.compact = None;
    // The commands in the usual hints do not accept an archive.
    if let Some(failure) = &mut judged.failure {
        failure.hints = advice::foreign_hints(path, foreign);
    }
    judged.verdict.format = judged.verdict.format.map(|_| "archive".to_owned());
    judged.verdict.foreign = Some(foreign.words());
    Ok(judged)
}

/// A finding that `backup` recorded in the archive.
fn recorded_finding(line: &VerdictFinding) -> Option<Fault> {
    let code = Code::ALL.iter().copied().find(|code| code.as_str() == line.code)?;
    let severities = [Severity::Error, Severity::Warning, Severity::Info];
    let severity = severities.into_iter().find(|one| one.as_str() == line.severity)?;
    let found = match line.count {
        1 => format!("recorded by the backup: {}", line.message),
        count => format!("recorded by the backup, {count} times: {}", line.message),
    };
    let mut fault = Fault::new(code, FaultKind::Note { found }).as_severity(severity);
    fault.group = line.group.as_deref().map(GroupId::named);
    fault.index = line.index.map(LogIndex);
    fault.place = line.place.as_ref().map(|place| Place {
        file: Path::new(&place.file).into(),
        offset_bytes: place.offset_bytes,
        len_bytes: place.len_bytes,
    });
    Some(fault)
}

/// The result for a path that could not be verified. If the cause is damage, it is reported as a
/// verdict rather than a failure.
fn not_judged(arguments: &Verify, path: &Path, mut failure: Box<Failure>) -> Judged {
    let (path, level) = (path.to_string_lossy().into_owned(), arguments.level.as_str());
    let verdict = StoreVerdict::of_failure(path, level.to_owned(), failure.note());
    let exit = failure.kind.exit();
    let mut findings = std::mem::take(&mut failure.findings);
    findings.extend(failure.fault.take());
    let is_verdict = failure.kind == Kind::Damaged && findings.total() > 0;
    let failure = (!is_verdict).then_some(failure);
    Judged { verdict, findings, failure, exit, compact: None, groups: Vec::new() }
}
