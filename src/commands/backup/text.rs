//! Shows the results of `backup` and `restore` as text.

use std::path::PathBuf;

use raftlog_jobs::advice::Locations;
use raftlog_jobs::backup::{GroupNote, Manifest, Packed, Planned, Provenance, Restored, Verdict};
use raftlog_jobs::operations::restore::OLD_COPY;
use raftlog_jobs::session::opening::shown_ownership;
use raftlog_jobs::session::sources::origin_words;
use raftlog_jobs::words;
use raftlog_model::{Findings, GroupId};
use raftlog_store::Recognised;

use crate::commands::verify::verdict::recorded_verdict_text;
use crate::terminal::findings;
use crate::terminal::style::Paint;
use crate::terminal::table::detail;

/// What raftlog knows of a backup that makes no claim about a log.
pub(crate) const FILES_ONLY: &str = "no log was checked, only the checksums of the files";

/// A finished backup as text.
pub(crate) fn packed_text(
    source: &str,
    backup: &Packed,
    found: &Findings,
    locations: &Locations,
    paint: Paint,
) -> String {
    let result = &backup.result;
    // An archive that goes to standard output cannot be read back.
    let checked = if result.archive == "-" { "streamed" } else { "read back and compared" };
    let mut text = format!(
        "{}  {} -> {}   {} in an unencrypted archive of {}, {checked}\n",
        paint.good("done"),
        words::escaped_except_backslashes(source),
        words::escaped_except_backslashes(&result.archive),
        files_text(result.files, backup.links, result.bytes),
        words::size(result.archive_bytes.unwrap_or_default()),
    );
    // Whoever makes a backup knows its node.
    if !paint.is_brief {
        text += &format!("      origin  {}\n", origin_words(&backup.provenance));
    }
    text += &own_scope_line(source, &backup.provenance, &backup.description);
    let Verdict { sound, warnings, level, .. } = &backup.verdict;
    match (result.groups.as_slice(), level) {
        _ if backup.provenance.files_only => text += &format!("      store   {FILES_ONLY}\n"),
        ([only], Some(level)) if paint.is_brief && *sound == Some(true) && *warnings == 0 => {
            text += &format!("      store   intact ({level} check); {}\n", group_words(only));
        }
        (groups, _) => {
            text += &format!("      store   {}\n", recorded_verdict_text(&backup.verdict));
            text += &warnings_text(&backup.verdict);
            text += &groups_text(groups);
        }
    }
    text.extend(result.sha256.as_ref().map(|sha256| format!("      sha256  {sha256}\n")));
    text + &findings::of_job(found, locations, paint)
}

/// What a backup of `source` has of its node, unless it is complete.
fn own_scope_line(source: &str, provenance: &Provenance, log: &Recognised) -> String {
    let Some(mut scope) = scope_words(provenance) else { return String::new() };
    let is_whole_directory = log.store != log.path
        && provenance.scope.as_ref().is_some_and(|scope| scope.left_out_count == Some(0));
    if is_whole_directory {
        let source = words::escaped_except_backslashes(source);
        scope = format!("all files in {source}; {NO_STATE_FOUND}");
    }
    format!("      scope   {scope}\n")
}

/// What raftlog knows of an application's directory that has only a log.
pub(crate) const NO_STATE_FOUND: &str = "no snapshot or state machine was found beside the log";

/// Whether the backup has all files of a directory, although these are only a log and its settings.
pub(crate) fn is_whole_directory(provenance: &Provenance, manifest: &Manifest) -> bool {
    let Some(scope) = &provenance.scope else { return false };
    scope.log_only && scope.left_out_count == Some(0) && !manifest.is_of_bare_log()
}

/// As [`scope_words`], for an archive that is read.
fn stored_scope_words(provenance: &Provenance, manifest: &Manifest) -> Option<String> {
    if is_whole_directory(provenance, manifest) {
        return Some(format!(
            "all files in {}; {NO_STATE_FOUND}",
            words::escaped(&manifest.source)
        ));
    }
    scope_words(provenance)
}

fn origin_line(provenance: &Provenance, manifest: &Manifest) -> String {
    let mut text = format!("      origin  {}\n", origin_words(provenance));
    text.extend(
        stored_scope_words(provenance, manifest).map(|scope| format!("      scope   {scope}\n")),
    );
    text
}

/// What a backup is, unless it has all files of its node.
pub(crate) fn partial_kind(provenance: &Provenance) -> Option<&'static str> {
    let scope = provenance.scope.as_ref()?;
    if scope.log_only {
        Some("backup of the log only")
    } else {
        (!scope.left_out.is_empty()).then_some("partial backup")
    }
}

/// The files of an application that a backup lacks.
pub(crate) fn left_out_words(provenance: &Provenance) -> Option<String> {
    let scope = provenance.scope.as_ref().filter(|scope| !scope.left_out.is_empty())?;
    let mut text = format!("left out: {}", scope.left_out.join(", "));
    let more = scope.left_out_count?.saturating_sub(scope.left_out.len() as u64);
    if more > 0 {
        text += &format!(" and {} more", words::grouped(more));
    }
    Some(words::escaped_except_backslashes(&text))
}

/// Both of these in one line.
pub(crate) fn scope_words(provenance: &Provenance) -> Option<String> {
    let mut text = partial_kind(provenance)?.to_owned();
    text.extend(left_out_words(provenance).map(|files| format!("; {files}")));
    Some(text)
}

/// The warnings of a store without errors. They are no findings of the backup, which exits with 0.
fn warnings_text(verdict: &Verdict) -> String {
    let warnings = verdict.findings.iter().filter(|it| it.severity == "warning");
    let warnings = warnings.filter(|_| verdict.errors == 0);
    let lines = warnings.map(|it| format!("{:14}{}  {}", "", it.code, it.message));
    lines.map(|line| words::escaped_except_backslashes(&line) + "\n").collect()
}

/// The note on a source with several `logs`.
pub(crate) fn several_logs_text(logs: &[PathBuf]) -> String {
    let [first, _, ..] = logs else { return String::new() };
    format!(
        "note: the source contains {} Raft logs; this report describes {}\n",
        logs.len(),
        words::path(first)
    )
}

/// The plan of a backup as text.
pub(crate) fn planned_text(
    source: &str,
    plan: &Planned,
    locations: &Locations,
    paint: Paint,
) -> String {
    let result = &plan.result;
    let mut text = format!(
        "{}  {} -> {}   would pack {}\n",
        paint.strong("plan"),
        words::escaped_except_backslashes(source),
        words::escaped_except_backslashes(&result.archive),
        files_text(result.files, plan.links, result.bytes)
    );
    let description = &plan.description;
    text += &format!("      origin  {}\n", origin_words(&plan.provenance));
    text += &own_scope_line(source, &plan.provenance, description);
    let layout = shown_ownership(description).map_or(String::new(), |layout| {
        let node = layout.node.as_deref().map_or(String::new(), |node| format!(" node {node}"));
        format!(" in a data directory of {}{}", layout.server.name(), words::escaped(&node))
    });
    if plan.provenance.files_only {
        text +=
            "      store   no log is checked; the archive gets only the checksums of the files\n";
    } else {
        text.push_str(&format!("      store   {}{layout}\n", description.format.as_str()));
        text.push_str(&match &plan.not_judged {
            Some(reason) => {
                format!("      rules   cannot be checked: {}\n", words::escaped(reason))
            }
            None => "      rules   not checked: a dry run does not verify the log\n".to_owned(),
        });
    }
    text.push_str(&groups_text(&result.groups));
    text.extend(plan.files.iter().map(|(name, bytes)| file_line(name, *bytes)));
    text + &findings::of_job(&plan.findings, locations, paint)
}

/// A finished restore, or the plan of one, as text.
pub(crate) fn restore_text(
    archive: &str,
    restored: &Restored,
    locations: &Locations,
    paint: Paint,
) -> String {
    let (result, manifest) = (&restored.result, &restored.manifest);
    let files = files_text(result.files, restored.links, result.bytes);
    let (status, files) = match restored.dry {
        true => (paint.strong("plan"), format!("would write {files}; the archive is complete")),
        false => (paint.good("done"), format!("{files}, compared")),
    };
    let (contents, store) = if manifest.is_files_only() {
        ("files", FILES_ONLY.to_owned())
    } else {
        (manifest.format.as_str(), recorded_verdict_text(&manifest.verdict))
    };
    let mut text = format!(
        "{status}  {} -> {}   {files}\n      {} of {}, backed up {}\n{}      store   {}\n{}",
        words::escaped_except_backslashes(archive),
        words::escaped_except_backslashes(&result.target),
        words::escaped(contents),
        words::escaped(&manifest.source),
        words::escaped(&manifest.created_at),
        origin_line(&restored.provenance, manifest),
        store,
        groups_text(&manifest.groups)
    );
    let planned = manifest.files.iter().filter(|_| restored.dry);
    text.extend(planned.map(|file| file_line(&file.path, file.size_bytes)));
    text + &format!("note: {OLD_COPY}\n") + &findings::of_job(&restored.findings, locations, paint)
}

/// The first lines of the report of `restore --in-place`.
pub(crate) fn in_place_text(archive: &str, restored: &Restored, paint: Paint) -> String {
    let (result, manifest) = (&restored.result, &restored.manifest);
    let status = if restored.dry { paint.strong("plan") } else { paint.good("done") };
    let made = format!(
        "{}, made {}",
        words::escaped(&manifest.source),
        words::escaped(&manifest.created_at)
    );
    format!(
        "{status}  {} -> {}   {}\n{}{}",
        words::escaped_except_backslashes(archive),
        words::escaped_except_backslashes(&result.target),
        files_text(result.files, restored.links, result.bytes),
        detail("backup of", &made),
        origin_detail(&restored.provenance, manifest)
    )
}

/// The line about the node that a backup is from, among the details of a report.
pub(crate) fn origin_detail(provenance: &Provenance, manifest: &Manifest) -> String {
    let mut text = detail("origin", &origin_words(provenance));
    text.extend(stored_scope_words(provenance, manifest).map(|scope| detail("scope", &scope)));
    if provenance.files_only {
        text += &detail("store", FILES_ONLY);
    }
    text
}

/// Formats a file count and size: `2 files, 512 B`, or `2 files and 1 link, 512 B`.
fn files_text(files: u64, links: u64, bytes: u64) -> String {
    let mut names = words::count(files, "file", "files");
    if links > 0 {
        names += &format!(" and {}", words::count(links, "link", "links"));
    }
    format!("{names}, {}", words::size(bytes))
}

fn file_line(name: &str, bytes: u64) -> String {
    format!("      {:>10}  {}\n", words::size(bytes), words::escaped_except_backslashes(name))
}

fn group_words(group: &GroupNote) -> String {
    let name = group
        .group
        .as_deref()
        .map_or(String::new(), |name| format!("group {}: ", words::group(&GroupId::named(name))));
    let entries = match (group.first_index, group.last_index) {
        (Some(first), Some(last)) => {
            format!("entries {} … {}", words::grouped(first), words::grouped(last))
        }
        _ => "no entries".to_owned(),
    };
    let term = group.hard_state.term;
    let term = term.map_or(String::new(), |term| format!(", current term {term}"));
    format!("{name}{entries}{term}")
}

fn groups_text(groups: &[GroupNote]) -> String {
    const SHOWN: usize = 5;
    let line = |group| format!("      log     {}\n", group_words(group));
    let mut text: String = groups.iter().take(SHOWN).map(line).collect();
    if groups.len() > SHOWN {
        let hidden = (groups.len() - SHOWN) as u64;
        let hidden = words::count(hidden, "more group", "more groups");
        text.push_str(&format!("      and {hidden}\n"));
    }
    text
}
