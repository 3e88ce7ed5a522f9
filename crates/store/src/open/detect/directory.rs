//! Finds the log in a directory. The store may be the directory itself or anything below it.

use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::leftover_fault;
use crate::api::{Choice, Format, OpenOptions, RedbSchema, StoreError};
use crate::formats::etcd_wal::{DERIVED_NAMES_MAX, needed_names};
use crate::open::detect::missing::{
    empty_raft_db_fault, misplaced_log_fault, missing_log_fault, nested_folder_fault,
    place_before_rename, unpacking,
};
use crate::open::detect::moved::take_old_logs;
use crate::open::detect::neighbours::{
    describe_unrelated, describe_when_opened, faults_for_interrupted_runs, link_fault,
    run_leftover_fault, skipped_fault, total_bytes, unused_log_fault,
};
use crate::open::detect::redb_files::{
    SortedFiles, Unrelated, common_pattern, is_copy_beside, is_database, sort_files, take_databases,
};
use crate::open::detect::walk::{Candidate, DirectoryContents, OtherFile, directory_store};
use crate::open::detect::{
    NAMES_LOST, RENAMED, another_format, describe, is_named_like_log, not_found, not_found_noting,
};
use crate::open::reads;
use crate::servers::{self, Description, Product, Site, is_in_copied_folder, lost_alpha_log};
use raftlog_model::remedy::{Remedies, Remedy};
use raftlog_model::{Fault, Severity};
use raftlog_vfs::{Fs, parent_of};

/// Recognises the log in the directory `path`.
pub(super) fn detect_directory(
    shared: &Arc<dyn Fs>,
    path: &Path,
    options: &OpenOptions,
    remedies: &Remedies,
) -> Result<Description, StoreError> {
    let fs = shared.as_ref();
    if let Some(store) = directory_store(fs, path)? {
        if let Some(requested) = options.format.filter(|format| *format != store.format) {
            return Err(another_format(path, &store, requested));
        }
        let faults =
            if options.alone { Vec::new() } else { faults_for_interrupted_runs(fs, path)? };
        return describe(fs, path, store, faults, options, remedies);
    }
    let mut contents = DirectoryContents::below(fs, path)?;
    // A running server may be in the middle of creating its log.
    let missing_at = place_without_log(&contents).filter(|_| !options.live);
    let mut candidates = mem::take(&mut contents.candidates);
    let old_logs = take_old_logs(fs, &mut candidates, &contents.placeholders, remedies)?;
    if let Some(requested) = options.format {
        let (matching, others): (Vec<_>, Vec<_>) =
            candidates.into_iter().partition(|one| one.format == requested);
        if let (true, Some(other)) = (matching.is_empty(), others.first()) {
            return Err(another_format(path, other, requested));
        }
        candidates = matching;
    }
    let mut half_copies = Vec::new();
    candidates.retain(|one| {
        let why = servers::all().find_map(|server| server.half_copy(fs, &one.path));
        let fault = |why| leftover_fault(&one.path, total_bytes(&one.files), why);
        half_copies.extend(why.map(|why| fault(why).as_severity(Severity::Info)));
        why.is_none()
    });
    // A Dgraph Alpha keeps its data in a Badger database next to its log.
    let mut databases = candidates.iter().filter(|one| one.format == Format::Badger);
    let lost_alpha_log = databases.find_map(|data| lost_alpha_log(fs, &data.path));
    let (mut candidates, mut unsupported): (Vec<_>, Vec<_>) =
        candidates.into_iter().partition(|one| reads(one.format));
    if candidates.is_empty() {
        if let Some(log) = lost_alpha_log {
            return Err(missing_log_fault(shared, &log, remedies).into());
        }
        // None of the logs is in a supported format, so at least identify the first one.
        unsupported.truncate(1);
        candidates = unsupported;
    }
    let Chosen { log, mut other_logs, mut unrelated } =
        choose_log(fs, path, candidates, &mut contents, options, remedies)?;
    let Some(mut log) = log else {
        return Err(no_log_error(shared, path, contents, missing_at, &unrelated, remedies));
    };
    other_logs.extend(old_logs.copies);
    unrelated.extend(old_logs.imported.into_iter().map(|old| (old, Unrelated::Imported)));
    log.evidence.extend(describe_unrelated(&unrelated));
    // An Alpha that is started with the Dgraph flag `--wal` keeps its log elsewhere. So if there is
    // another Dgraph log here, it may be the log that the Alpha seems to have lost.
    let has_other = other_logs.iter().any(|one| one.format == Format::Dgraph);
    let lost_alpha_log = lost_alpha_log.filter(|_| !options.alone && !has_other);
    let (mut faults, mut server_place, mut move_back) = (Vec::new(), None, None);
    if !options.alone {
        let renamed = || place_before_rename(&log.path).filter(|place| place.starts_with(path));
        let site = Site { fs, root: path, store: &log.path, format: log.format };
        let has_own_layout = log.data_dir().is_none()
            && matches!(log.format, Format::BoltDb)
            && site.layout().is_some_and(|layout| layout.product.rules().is_known());
        let place = missing_at.or_else(renamed).filter(|_| !has_own_layout);
        let place_fault =
            match place.and_then(|place| misplaced_log_fault(shared, &log, &place, remedies)) {
                Some((fault, command)) => {
                    server_place = fault.place.as_ref().map(|place| place.file.to_path_buf());
                    move_back = command;
                    Some(fault)
                }
                None => nested_folder_fault(fs, path, &log, remedies),
            };
        let place_faults = empty_raft_db_fault(&log, &contents.other_files, remedies)
            .into_iter()
            .chain(place_fault)
            .chain(half_copies)
            .collect();
        faults = faults_beside(&log, place_faults, contents, other_logs, unrelated, &options.redb);
    }
    let mut description = describe(fs, path, log, faults, options, remedies)?;
    (description.server_place, description.move_back) = (server_place, move_back);
    // Even if the Zero's log is intact, an Alpha in the same directory may have lost its log.
    if description.product() == Some(Product::DgraphZero) {
        let fault = lost_alpha_log.map(|log| missing_log_fault(shared, &log, remedies));
        description.faults.extend(fault.map(|fault| fault.as_severity(Severity::Warning)));
    }
    Ok(description)
}

/// The first path where a server looks for its log and finds none.
fn place_without_log(contents: &DirectoryContents) -> Option<PathBuf> {
    let has_log = |place: &PathBuf| {
        contents.candidates.iter().filter(|one| one.has_usual_name()).any(|one| {
            // Suppose that the log `one` is in a server's data directory, and `place` lies below
            // the directory that holds `one`. Then `place` is part of a copy, and no server looks
            // for a log there.
            let is_in_copy = one.data_dir().is_some() && place.starts_with(parent_of(&one.path));
            is_in_copy || one.path.parent() == place.parent()
        })
    };
    contents.expected_log_paths.iter().find(|place| !has_log(place)).cloned()
}

/// The log chosen from a directory, and the candidates that were rejected.
struct Chosen {
    /// The log; `None` if the directory has none.
    log: Option<Candidate>,
    /// Logs that no server opens, such as copies.
    other_logs: Vec<Candidate>,
    /// Files that do not belong to a log, and what each is.
    unrelated: Vec<(Candidate, Unrelated)>,
}

/// Chooses the log that a server would open. Returns an error if there are several.
fn choose_log(
    fs: &dyn Fs,
    path: &Path,
    mut candidates: Vec<Candidate>,
    contents: &mut DirectoryContents,
    options: &OpenOptions,
    remedies: &Remedies,
) -> Result<Chosen, StoreError> {
    // Logs at the path where a server expects them.
    let is_in_place = |one: &&Candidate| one.has_usual_name() && one.data_dir().is_some();
    let in_place: Vec<Candidate> = candidates.iter().filter(is_in_place).cloned().collect();
    // If no log is at such a path, a file or directory that could not be read may be the real log,
    // so return the error from reading it.
    if in_place.is_empty()
        && let Some((_, error)) = contents.unreadable_path.take()
    {
        return Err(error);
    }
    let mut databases = take_databases(fs, &mut candidates, &options.redb)?;
    let (copies, candidates): (Vec<_>, Vec<_>) = candidates
        .into_iter()
        .partition(|one| in_place.iter().any(|log| log.has_unused_copy_in_data_dir(one)));
    let found_usual_name = candidates.iter().any(Candidate::has_usual_name);
    let (mut logs, mut other_logs): (Vec<_>, Vec<_>) =
        candidates.into_iter().partition(|one| !found_usual_name || one.has_usual_name());
    other_logs.extend(copies);
    other_logs.extend(take_copies(&mut logs));
    let SortedFiles { stores: mut logs, mut unrelated } =
        sort_files(fs, logs, (&contents.other_files, &options.redb))?;
    // Numbered databases may have hidden the original until now.
    other_logs.extend(take_copies(&mut logs));
    for other in mem::take(&mut other_logs) {
        match is_database(fs, &other, &options.redb)? {
            true => databases.push(other),
            false => other_logs.push(other),
        }
    }
    unrelated.extend(databases.into_iter().map(|database| (database, Unrelated::Database)));
    if logs.len() > 1 {
        return Err(ambiguous_error(
            fs,
            path,
            (&logs, &contents.other_files),
            &options.redb,
            remedies,
        ));
    }
    Ok(Chosen { log: logs.pop(), other_logs, unrelated })
}

/// Leaves only the original in `logs`, if all others are copies of it. Returns the copies.
fn take_copies(logs: &mut Vec<Candidate>) -> Vec<Candidate> {
    let Some(original) = position_of_original(logs) else { return Vec::new() };
    let original = logs.swap_remove(original);
    mem::replace(logs, vec![original])
}

/// The position of the original log, if the names suggest that all other candidates are copies of
/// it. `LOG.fastlog` next to `LOG` counts as a copy: it is either conversion output or the old log.
fn position_of_original(candidates: &[Candidate]) -> Option<usize> {
    let is_copy = |original: &Path, other: &Path| {
        is_copy_beside(original, other, &['.']) || is_in_copied_folder(original, other)
    };
    let is_original = |(at, log): &(usize, &Candidate)| {
        let mut others = candidates.iter().enumerate().filter(|(other, _)| other != at);
        others.all(|(_, other)| is_copy(&log.path, &other.path))
    };
    let original = candidates.iter().enumerate().find(is_original)?.0;
    (candidates.len() > 1).then_some(original)
}

/// The error for several logs, with instructions for choosing one.
fn ambiguous_error(
    fs: &dyn Fs,
    path: &Path,
    (candidates, other_files): (&[Candidate], &[OtherFile]),
    schema: &RedbSchema,
    remedies: &Remedies,
) -> StoreError {
    let first = candidates.first();
    let parent = first.and_then(|first| first.path.parent());
    let are_in_place =
        candidates.iter().all(|one| one.has_usual_name() && one.path.parent() == parent);
    // Two logs can belong to the same node only if their formats differ. Otherwise they belong to
    // two servers.
    let formats_differ =
        candidates.iter().any(|one| Some(one.format) != first.map(|first| first.format));
    let is_same_node = are_in_place && formats_differ;
    let pattern = match is_same_node {
        true => Ok(None),
        false => common_pattern(fs, candidates, (other_files, schema)),
    };
    let by = match pattern {
        Ok(pattern) => pattern.map_or(Choice::Path, Choice::Files),
        Err(error) => return error,
    };
    let what = match &by {
        _ if is_same_node => "this data directory holds two logs; name the one you want",
        Choice::Files(_) => {
            "there is more than one Raft log here; name the one you want, or use \
             --redb-file-pattern if each file is a group"
        }
        Choice::Path | Choice::Table => {
            "there is more than one Raft log here; name the one you want"
        }
    };
    let line = |candidate: &Candidate| {
        let place = candidate.path.display();
        match is_same_node {
            true => {
                format!("{place} ({}): {}", candidate.format, describe_when_opened(fs, candidate))
            }
            false => format!("{place} ({})", candidate.format),
        }
    };
    let logs = candidates.iter().map(|candidate| candidate.path.clone()).collect();
    remedies.note(super::as_fault(path, what), Remedy::NameOne(logs));
    let (path, what) = (path.to_owned(), what.to_owned());
    StoreError::Ambiguous { path, what, candidates: candidates.iter().map(line).collect(), by }
}

/// The error for a directory without a log. `missing_at` is the path where a server looks for its
/// log and finds none.
fn no_log_error(
    shared: &Arc<dyn Fs>,
    path: &Path,
    contents: DirectoryContents,
    missing_at: Option<PathBuf>,
    unrelated: &[(Candidate, Unrelated)],
    remedies: &Remedies,
) -> StoreError {
    let fs = shared.as_ref();
    if !contents.renamed_segments.is_empty() {
        return renamed_segments_error(fs, path, &contents.renamed_segments, remedies);
    }
    for OtherFile { path, .. } in &contents.other_files {
        if let Some(format) = servers::all().find_map(|server| server.unread_log(fs, path)) {
            let what = format!("a log of {format}; raftlog does not read this format");
            let way_out = "nothing is wrong with it as far as raftlog knows: leave it".to_owned();
            return StoreError::Unsupported { path: path.clone(), what, way_out };
        }
    }
    let is_empty_log = |file: &&OtherFile| {
        let is_in_place = servers::data_dir(Format::BoltDb, &file.path).is_some();
        file.size_bytes == 0 && is_named_like_log(&file.path) && is_in_place
    };
    let empty_log = contents.other_files.iter().find(is_empty_log).map(|file| file.path.clone());
    // If etcd's log is missing, a list of the other files is more useful than the usual fault.
    let is_listed_instead = |place: &PathBuf| {
        place.ends_with("member/wal")
            && unpacking(fs, place).is_none()
            && fs.deleted_file(place).is_none()
    };
    if let Some(log) = empty_log.or(missing_at.filter(|place| !is_listed_instead(place))) {
        return missing_log_fault(shared, &log, remedies).into();
    }
    let unrelated = unrelated
        .iter()
        .map(|(file, kind)| format!("{}: {}", file.path.display(), kind.describe()));
    let seen = contents.seen.into_iter().chain(unrelated).collect();
    not_found(path, "no Raft log in this directory", seen)
}

/// The error for renamed etcd WAL segments. It lists the name that each segment should have.
fn renamed_segments_error(
    fs: &dyn Fs,
    path: &Path,
    segments: &[PathBuf],
    remedies: &Remedies,
) -> StoreError {
    let names = match needed_names(fs, segments) {
        Ok(Some(names)) => names,
        Ok(None) => {
            let line = format!(
                "{} segments, but raftlog can recover the names of at most {DERIVED_NAMES_MAX}",
                segments.len()
            );
            return not_found_noting(path, NAMES_LOST, vec![line], (remedies, Remedy::FindNames));
        }
        Err(error) => return error,
    };
    let (mut lines, mut previous) = (Vec::new(), String::new());
    for (path, name) in names {
        // If two files need the same name, only one may be renamed: renaming the second file would
        // overwrite the first.
        lines.push(match name == previous {
            true => format!("{}: another copy of {name}; rename only one of them", path.display()),
            false => format!("{} -> {name}", path.display()),
        });
        previous = name;
    }
    not_found_noting(path, RENAMED, lines, (remedies, Remedy::RenameSegments))
}

/// The faults for everything in the directory other than `log` itself. `place_faults` report that
/// a server would not open it.
fn faults_beside(
    log: &Candidate,
    place_faults: Vec<Fault>,
    contents: DirectoryContents,
    other_logs: Vec<Candidate>,
    unrelated: Vec<(Candidate, Unrelated)>,
    schema: &RedbSchema,
) -> Vec<Fault> {
    let mut faults = Vec::new();
    // With one file for each group the whole directory is the log, and a copy of the log lacks the
    // databases in it. `UnrelatedFiles` turns their findings into a list of tables.
    let is_whole_directory = log.format == Format::Redb && log.files.len() > 1;
    for (file, kind) in unrelated {
        let fault = leftover_fault(&file.path, total_bytes(&file.files), kind.describe());
        match kind {
            Unrelated::Copy | Unrelated::OtherName => faults.push(fault),
            Unrelated::Database if is_whole_directory && file.path.starts_with(&log.path) => {
                faults.push(fault.as_severity(Severity::Info));
            }
            Unrelated::Database | Unrelated::Imported => {}
        }
    }
    for (link, description) in &contents.broken_links {
        faults.push(link_fault(log, (link, description), schema));
    }
    if let Some((path, error)) = contents.unreadable_path {
        faults.push(skipped_fault(&path, &error));
    }
    faults.extend(place_faults);
    // Some paths next to the store are examined when the store itself is checked, so they are not
    // reported here.
    let is_own = |path: &Path| servers::check_also_covers(log.format, &log.path, path);
    for (path, size_bytes) in contents.leftovers.iter().filter(|(path, _)| !is_own(path)) {
        faults.push(run_leftover_fault(path, *size_bytes));
    }
    faults.extend(other_logs.iter().filter(|other| !is_own(&other.path)).map(unused_log_fault));
    faults
}
