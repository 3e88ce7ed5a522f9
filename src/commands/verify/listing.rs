//! The text and the JSON of `verify`, for all its paths.

use std::cmp::Reverse;
use std::path::Path;
use std::time::Duration;

use raftlog_jobs::advice::findings::steps_to_explain;
use raftlog_jobs::backup::Foreign;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Failure;
use raftlog_jobs::operations::verify as job;
use raftlog_jobs::operations::verify::Verified;
use raftlog_jobs::session::{Answer, Session, Source};
use raftlog_jobs::verify;
use raftlog_store::Level;
use raftlog_vfs::Clock;

use crate::commands::verify::diagnosis::Diagnosis;
use crate::commands::verify::metrics::{self, Sample};
use crate::commands::verify::start::{BackupNote, VerdictWithStart, VerdictsWithStart};
use crate::commands::verify::verdict::StoreVerdict;
use crate::terminal::envelope::ErrorNote;
use crate::terminal::report::Report;
use crate::terminal::status::Status;
use crate::terminal::style::Paint;
use crate::terminal::table::detail;
use crate::terminal::{Terminal, durability, start, steps};

/// The text about one path.
struct Block {
    status: Status,
    /// `None` if the path could not be checked.
    text: Option<String>,
    is_node: bool,
}

pub fn report(
    answer: Answer<Verified>,
    request: &job::Verify,
    session: &Session,
    terminal: &Terminal,
) -> Report<VerdictsWithStart> {
    let Some(verified) = &answer.result else {
        return Report::new(answer.and_then(|_| None), String::new());
    };
    let now = session.clock.wall().as_secs();
    let mut verdicts = VerdictsWithStart::default();
    let mut blocks = Vec::new();
    let mut samples = Vec::new();
    for checked in &verified.checked {
        let report = &checked.assessment.report;
        let verdict = verdict_of(
            &checked.source,
            request.request.check.level,
            report,
            checked.error.as_deref(),
        );
        samples.push((
            checked.source.path.clone(),
            samples_of(session, &checked.path, report, &verdict, checked.exit),
        ));
        let manifest = report.archive.as_ref().and_then(|archive| archive.manifest.as_ref());
        let provenance = report.provenance.clone().unwrap_or_default();
        let backup = manifest.map(|manifest| BackupNote::of(manifest, provenance, now));
        let diagnosis = Diagnosis {
            path: &checked.path,
            verdict: &verdict,
            assessment: &checked.assessment,
            findings: &report.findings,
            start: report.start.as_ref(),
            backup: backup.as_ref(),
            is_wrapped: report.is_wrapped,
        };
        let text = checked.verdict.as_ref().map(|verdict| {
            verdict_text(diagnosis, verdict, checked.elapsed, verified.has_steps_at_end, terminal)
        });
        blocks.push(Block { status: checked.status().into(), text, is_node: checked.is_node() });
        verdicts.stores.push(VerdictWithStart::new(verdict, checked, backup));
    }
    // The failure that decides the exit code is printed last.
    for failure in &verified.other_failures {
        terminal.print_failure(failure);
    }
    let has_results = blocks.iter().any(|block| block.text.is_some());
    let text = if terminal.output.is_prometheus() {
        metrics::text(&samples)
    } else {
        text_of(blocks, request.paths.len(), terminal.out)
    };
    Report { has_results, ..Report::new(answer.and_then(|_| Some(verdicts)), text) }
}

/// The text about one path. It has its own steps, unless these end the output.
fn verdict_text(
    diagnosis: Diagnosis<'_>,
    verdict: &job::Verdict,
    elapsed: Duration,
    has_steps_at_end: bool,
    terminal: &Terminal,
) -> String {
    let (paint, findings, report) =
        (terminal.out, diagnosis.findings, &diagnosis.assessment.report);
    // `--quiet` prints a healthy path only because of another path, whose findings must stand out.
    let is_one_line = terminal.messages.quiet && findings.is_sound() && report.lets_start();
    let mut text = diagnosis.headline(paint);
    if let Some(warning) = durability::warning(report.durability).filter(|_| !is_one_line) {
        text += &format!("  {warning}\n");
    }
    if !paint.is_brief {
        let about_start = diagnosis.start.map(|start| start::text(start, paint));
        let mut lines = about_start.or(diagnosis.backup.map(BackupNote::text)).unwrap_or_default();
        lines.extend(verdict.pointer.iter().map(|pointer| detail("first", pointer)));
        let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        text += &diagnosis.verdict.details(
            &lines,
            &verdict.listed,
            elapsed_ms,
            &terminal.locations,
            paint,
        );
    } else if !is_one_line {
        text += &diagnosis.brief_lines(paint);
    }
    let mut text = paint.folded(&text);
    if !has_steps_at_end && !is_one_line {
        let own = [verdict.steps.clone(), steps_to_explain(findings)].concat();
        let shown = steps::shown(&steps::below(&own, &text), !findings.is_sound(), paint);
        text += &steps::block("  next:", &shown, paint);
    }
    text
}

/// The total, if there are several blocks, and then the blocks from worst to best.
fn text_of(mut blocks: Vec<Block>, given_paths: usize, paint: Paint) -> String {
    const KINDS: [(Status, &str); 6] = [
        (Status::Damaged, "damaged"),
        (Status::Unusable, "unusable"),
        (Status::Incomplete, "not checked"),
        (Status::Warning, "with warnings"),
        (Status::Unknown, "unknown"),
        (Status::Ok, "ok"),
    ];
    blocks.sort_by_key(|block| Reverse(block.status));
    let texts = blocks.iter().filter_map(|block| block.text.as_deref());
    let texts = texts.collect::<Vec<_>>().join(if paint.is_brief { "" } else { "\n" });
    let [worst, _, ..] = blocks.as_slice() else { return texts };
    if texts.is_empty() {
        return texts;
    }
    let mut counts = Vec::new();
    for (status, words) in KINDS {
        let count = blocks.iter().filter(|block| block.status == status).count();
        if count > 0 {
            counts.push(format!("{count} {words}"));
        }
    }
    let noun = if given_paths == 1 {
        "logs"
    } else if blocks.iter().all(|block| block.is_node) {
        "nodes"
    } else {
        "paths"
    };
    let total = format!("{} {noun}: {}", blocks.len(), counts.join(", "));
    paint.folded(&worst.status.line(total, paint)) + &texts
}

fn verdict_of(
    source: &Source,
    level: Level,
    report: &verify::Report,
    failure: Option<&Failure>,
) -> StoreVerdict {
    let name = source.path.clone();
    let level = level.as_str().to_owned();
    let mut verdict = match (failure, &report.verdict, &report.archive) {
        (Some(failure), ..) => StoreVerdict::of_failure(name, level, ErrorNote::of(failure)),
        (None, Some(verdict), _) => StoreVerdict::of_store(verdict.clone()),
        (None, None, Some(archive)) => {
            StoreVerdict::of_archive(name, level, archive, report.findings.is_sound())
        }
        (None, None, None) => StoreVerdict::default(),
    };
    if report.archive.is_some() {
        verdict.format = verdict.format.and(source.format.clone());
        verdict.foreign = verdict.foreign.or(job::entered_archive(report).map(Foreign::words));
    }
    verdict
}

fn samples_of(
    session: &Session,
    path: &Path,
    report: &verify::Report,
    verdict: &StoreVerdict,
    exit: Exit,
) -> Vec<Sample> {
    let now = session.clock.wall().as_secs();
    let mut samples =
        metrics::of_verdict(verdict, &report.findings, report.start.as_ref(), (exit, now));
    if let Some(is_ready) = report.is_rollback_ready {
        samples.push(("rollback_ready", String::new(), is_ready.into()));
    }
    samples.extend(match report {
        verify::Report {
            verdict: Some(of_store), node: Some(node), sizes: Some(sizes), ..
        } => metrics::of_node(&of_store.format, node, sizes, now),
        verify::Report { verdict: None, archive: Some(archive), .. } if verdict.error.is_none() => {
            metrics::of_archive(session.fs.as_ref(), path, archive, now)
        }
        _ => Vec::new(),
    });
    samples
}
