//! Finds the log in a directory. The store may be the directory itself or anything below it.

use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::leftover;
use crate::api::{Choice, Format, OpenOptions, RedbSchema, StoreError, StoreFile};
use crate::formats::etcd_wal::{DERIVED_NAMES_MAX, needed_names};
use crate::formats::format_of_remains;
use crate::journal;
use crate::node_files::{copy_folders, is_copy_of};
use crate::open::app_files::{is_proven_copy, is_same_place};
use crate::open::detect::destroyed::{destroyed_original, doubts, headless_redb};
use crate::open::detect::expected::ExpectedLog;
use crate::open::detect::missing::{
    empty_raft_db_fault, misplaced_log_fault, missing_log_fault, nested_folder_fault,
    place_before_rename, unpacking,
};
use crate::open::detect::moved::{Identified, take_old_logs};
use crate::open::detect::neighbours::{
    describe_unrelated, describe_when_opened, faults_for_interrupted_runs, link_fault,
    run_leftover, skipped_fault, total_bytes, unused_log_fault,
};
use crate::open::detect::redb_files::{
    SortedFiles, Unrelated, common_pattern, is_database, sort_files, take_databases,
};
use crate::open::detect::stable_file::stable_file;
use crate::open::detect::walk::{Candidate, DirectoryContents, OtherFile, directory_store};
use crate::open::detect::{
    NAMES_LOST, RENAMED, another_format, describe, is_named_like_log, not_found, refuse_unfinished,
};
use crate::open::{OpenError, reads};
use crate::servers::questions::{Claim, Observation};
use crate::servers::{self, Owner, Ownership, Recognised, Site};
use raftlog_model::remedy::Remedy;
use raftlog_model::{Finding, Severity};
use raftlog_vfs::{Fs, parent_of};

/// Recognises the log in the directory `path`.
pub(super) fn detect_directory(
    shared: &Arc<dyn Fs>,
    path: &Path,
    options: &OpenOptions,
) -> Result<Recognised, OpenError> {
    let fs = shared.as_ref();
    let hides_log = |store: &Candidate| {
        !reads(store.format)
            && DirectoryContents::below(fs, path).is_ok_and(|it| it.has_readable_log())
    };
    if let Some(store) = directory_store(fs, path)?.filter(|store| !hides_log(store)) {
        if let Some(requested) = options.format.filter(|format| *format != store.format) {
            return Err(another_format(path, &store, requested));
        }
        let faults =
            if options.alone { Vec::new() } else { faults_for_interrupted_runs(fs, path)? };
        return Ok(describe(fs, path, store, faults, options)?);
    }
    let mut contents = DirectoryContents::below(fs, path)?;
    let copied_folders = take_copy_folders(shared, &mut contents, &options.redb);
    for home in &contents.changed_dirs {
        refuse_unfinished(journal::all_in(fs, home)?)?;
    }
    // A running server may be in the middle of creating its log.
    let empty_places = if options.live { Vec::new() } else { places_without_log(&contents) };
    let mut missing_at = empty_places.first().map(|place| place.path.clone());
    let mut candidates = mem::take(&mut contents.candidates);
    let mut old_logs =
        take_old_logs(shared, &mut candidates, &contents.placeholders, &options.redb)?;
    let mut in_other_formats = Vec::new();
    if let Some(requested) = options.format {
        let has_remains = |log: &mut PathBuf| format_of_remains(shared, log) == Some(requested);
        if let Some(log) = missing_at.take_if(has_remains) {
            candidates.push(take_remains(fs, log, requested, &mut contents));
        }
        let (matching, others): (Vec<_>, Vec<_>) =
            candidates.into_iter().partition(|one| one.format == requested);
        if let (true, Some(other)) = (matching.is_empty(), others.first()) {
            return Err(another_format(path, other, requested));
        }
        let is_log = |store: &&Candidate| {
            reads(store.format) && !is_database(fs, store, &options.redb).unwrap_or(false)
        };
        in_other_formats.extend(others.iter().filter(is_log).map(|log| log.path.clone()));
        candidates = matching;
    }
    if options.format.is_none() {
        let is_conversion = |one: &Candidate| Some(&one.path) == old_logs.conversion.as_ref();
        old_logs.copies.extend(candidates.extract_if(.., |one| is_conversion(one)));
    }
    let mut half_copies = Vec::new();
    candidates.retain(|one| {
        let why = Owner::of(Observation::HalfCopy(fs, &one.path)).map(|(_, claim)| claim.evidence);
        let fault = |why| leftover(&one.path, total_bytes(&one.files), why);
        half_copies.extend(why.map(|why| fault(why).as_severity(Severity::Info)));
        why.is_none()
    });
    let lost_log = candidates.iter().find_map(|data| log_lost_beside(fs, data));
    let (mut candidates, mut unsupported): (Vec<_>, Vec<_>) =
        candidates.into_iter().partition(|one| reads(one.format));
    if candidates.is_empty() {
        if let Some((_, log)) = lost_log {
            return Err(missing_log_fault(shared, &log).into());
        }
        if let Some(log) = log_lost_beside_state(fs, &empty_places, &unsupported, &contents) {
            return Err(missing_log_fault(shared, &log).into());
        }
        // None of the logs is in a supported format, so at least identify the first one.
        unsupported.truncate(1);
        candidates = unsupported;
    }
    let chosen = choose_log(fs, path, candidates, &mut contents, options);
    let logs = match &chosen {
        Ok(chosen) => chosen.log.iter().map(|log| log.path.clone()).collect(),
        Err(error) => error.candidates().to_vec(),
    };
    if let Some(damage) = destroyed_original(shared, path, &logs, &contents.other_files) {
        return Err(damage.into());
    }
    let Chosen { mut log, mut other_logs, mut unrelated } = chosen?;
    if log.is_none() && old_logs.exported.is_empty() {
        missing_at = lost_place(fs, &empty_places, &contents);
    }
    if log.is_none()
        && let Some(file) = headless_redb(shared, &contents.other_files).map(Path::to_owned)
    {
        if options.format == Some(Format::Redb) {
            log = Some(take_remains(fs, file, Format::Redb, &mut contents));
        } else {
            missing_at = Some(file);
        }
    }
    // The program's own store may be one that raftlog cannot read.
    let may_be_fastlog = options.format.is_none_or(|format| format == Format::FastLog);
    let Some(mut log) = log.or_else(|| old_logs.exported.pop_if(|_| may_be_fastlog)) else {
        return Err(no_log_error(shared, path, contents, missing_at, &unrelated));
    };
    other_logs.extend(old_logs.copies);
    unrelated.extend(old_logs.imported.into_iter().map(|old| (old, Unrelated::Imported)));
    unrelated.extend(old_logs.exported.into_iter().map(|old| (old, Unrelated::Exported)));
    unrelated.extend(old_logs.in_state.into_iter().map(|old| (old, Unrelated::StateMachine)));
    unrelated.extend(old_logs.split_off.into_iter().map(|file| (file, Unrelated::Database)));
    log.evidence.extend(describe_unrelated(&unrelated));
    // A setting can put a log elsewhere, so another log in its format may be the one that seems lost.
    let is_elsewhere =
        |server: &Owner| other_logs.iter().any(|one| server.store(one.format).is_some());
    let lost_log = lost_log.filter(|(server, _)| !options.alone && !is_elsewhere(server));
    let (mut faults, mut server_place, mut move_back) = (Vec::new(), None, None);
    let mut deserted_server = None;
    let identified =
        old_logs.identified.iter().find(|named| is_same_place(fs, &named.fastlog, &log.path));
    if !options.alone {
        deserted_server = missing_at.as_ref().and_then(|place| unable_to_read(fs, &log, place));
        let renamed = || place_before_rename(&log.path).filter(|place| place.starts_with(path));
        let site = Site { fs, root: path, store: &log.path, format: log.format };
        let has_own_layout = log.data_dir().is_none()
            && matches!(log.format, Format::BoltDb)
            && site.ownership().is_some_and(|ownership| ownership.server.is_known);
        let place = missing_at.or_else(renamed).filter(|_| !has_own_layout);
        let place_fault = match place.and_then(|place| misplaced_log_fault(shared, &log, &place)) {
            Some((fault, changes)) => {
                server_place = fault.place.as_ref().map(|place| place.file.to_path_buf());
                move_back = changes;
                Some(fault)
            }
            None => nested_folder_fault(fs, path, &log),
        };
        let is_certain = server_place.is_some() || identified.is_some();
        let doubts = (!is_certain).then(|| doubts(shared, path, &log, &contents.other_files));
        let place_faults = empty_raft_db_fault(&log, &contents.other_files)
            .into_iter()
            .chain(place_fault)
            .chain(doubts.into_iter().flatten())
            .chain(identified.and_then(Identified::finding))
            .chain(half_copies)
            .chain(copied_folders)
            .collect();
        faults =
            faults_beside(fs, &log, place_faults, contents, other_logs, unrelated, &options.redb);
    }
    let mut description = describe(fs, path, log, faults, options)?;
    (description.server_place, description.move_back) = (server_place, move_back);
    description.in_other_formats = in_other_formats;
    description.may_be_copy = identified.is_some_and(|log| log.may_be_copy());
    if !options.alone
        && description.server_place.is_none()
        && let Some(folder) = description.copy_folder(fs, path)
    {
        let fault = leftover(
            folder,
            0,
            "the only log is in this folder, which seems to be a copy; the node may have lost its own log",
        );
        description.findings.push(fault);
    }
    if deserted_server.is_some() && description.server_place.is_none() {
        description.ownership = deserted_server;
    }
    // Two kinds of server of one program may share a directory, and only one may have lost its log.
    let is_of_sibling = |(server, _): &(Owner, PathBuf)| {
        server.store(description.format).is_some()
            && description.server().is_some_and(|it| it != *server)
    };
    let lost = lost_log.filter(is_of_sibling).map(|(_, log)| missing_log_fault(shared, &log));
    description.findings.extend(lost.map(|finding| finding.as_severity(Severity::Warning)));
    Ok(description)
}

/// Takes the copies of an application's node out of `contents`, so that nothing in them decides about the
/// node. Returns a finding for each. For a server, the place of its log decides instead.
fn take_copy_folders(
    shared: &Arc<dyn Fs>,
    contents: &mut DirectoryContents,
    schema: &RedbSchema,
) -> Vec<Finding> {
    let fs = shared.as_ref();
    let is_log = |store: &Candidate| !is_database(fs, store, schema).unwrap_or(false);
    let stores = &contents.candidates;
    let of_applications =
        stores.iter().filter(|store| matches!(store.format, Format::Redb | Format::FastLog));
    let mut paths = Vec::from_iter(of_applications.map(|store| store.path.as_path()));
    paths.extend(contents.placeholders.iter().map(|(path, _)| path.as_path()));
    // The log and the state machine may have the same name in different folders.
    let has_log = |path: &Path| stores.iter().find(|store| store.path == path).is_none_or(is_log);
    let folders = copy_folders(&paths, |original, copy, is_marked| {
        has_log(original)
            && has_log(copy)
            && (is_marked || is_proven_copy(shared, original, copy, schema))
    });
    let is_in_folder = |path: &Path| folders.iter().any(|folder| path.starts_with(folder));
    // A FastLog is the node's wherever it lies, if the node's placeholder names it.
    contents.placeholders.retain(|(path, _)| !is_in_folder(path));
    let is_named = |path: &Path| {
        let mut fastlogs = contents.placeholders.iter().map(|(_, log)| journal::resolved(fs, log));
        fastlogs.any(|log| log == journal::resolved(fs, path))
    };
    let is_copy = |path: &Path| is_in_folder(path) && !is_named(path);
    contents.changed_dirs.retain(|path| !is_copy(path));
    contents.expected_logs.retain(|log| !is_copy(&log.path));
    contents.broken_links.retain(|(path, _)| !is_copy(path));
    contents.other_files.retain(|file| !is_copy(&file.path));
    contents.unreadable_path.take_if(|(path, _)| is_copy(path));
    let copies = Vec::from_iter(contents.candidates.extract_if(.., |store| is_copy(&store.path)));
    let has_namesake = |copy: &Candidate| {
        is_log(copy)
            && contents.candidates.iter().any(|own| own.path.file_name() == copy.path.file_name())
    };
    let finding = |folder: &PathBuf| {
        // A copy from before or after a conversion is expected. Any other might be a shard after all.
        let is_doubtful =
            copies.iter().filter(|copy| copy.path.starts_with(folder)).any(has_namesake);
        let severity = if is_doubtful { Severity::Warning } else { Severity::Info };
        let explanation =
            "this folder repeats the layout of the node, so it counts as a copy and is not checked";
        leftover(folder, 0, explanation).as_severity(severity)
    };
    folders.iter().map(finding).collect()
}

/// The server that finds nothing at `place`, if `log` is beside that path in a format that it cannot read.
fn unable_to_read(fs: &dyn Fs, log: &Candidate, place: &Path) -> Option<Ownership> {
    if log.path.parent() != place.parent() || fs.metadata(place).is_ok() {
        return None;
    }
    Recognised::around(fs, place).ownership.filter(|it| it.server.reads(log.format) == Some(false))
}

/// Makes a candidate of the file `log`, which has lost its beginning.
fn take_remains(
    fs: &dyn Fs,
    log: PathBuf,
    format: Format,
    contents: &mut DirectoryContents,
) -> Candidate {
    let size_bytes = fs.metadata(&log).map_or(0, |it| it.size_bytes);
    contents.other_files.retain(|it| it.path != log);
    Candidate {
        files: vec![StoreFile { path: log.clone(), size_bytes }],
        path: log,
        format,
        evidence: vec![format!("entries of {format} after a damaged beginning")],
        unreadable: None,
    }
}

/// The server that keeps its `data` in this database, and its log, if that is missing.
fn log_lost_beside(fs: &dyn Fs, data: &Candidate) -> Option<(Owner, PathBuf)> {
    servers::all().find_map(|server| {
        let (format, name, log) = server.files.data_beside_log?;
        let log = data.path.with_file_name(log);
        let is_own = data.format == format && data.path.ends_with(name);
        (is_own && fs.metadata(&log).is_err()).then_some((server, log))
    })
}

/// The missing log of a known server whose state is in the `unread` databases. Beside any other files,
/// or in the folder of the log, such a database may be the log itself.
fn log_lost_beside_state(
    fs: &dyn Fs,
    places: &[ExpectedLog],
    unread: &[Candidate],
    contents: &DirectoryContents,
) -> Option<PathBuf> {
    if unread.is_empty() {
        return None;
    }
    let log = lost_place(fs, places, contents)?;
    let is_known = Recognised::around(fs, &log).server().is_some_and(|server| server.is_known);
    let may_be_log = unread.iter().any(|store| store.path.starts_with(parent_of(&log)));
    (is_known && !may_be_log).then_some(log)
}

/// The first of the `places` at which a log has existed.
fn lost_place(
    fs: &dyn Fs,
    places: &[ExpectedLog],
    contents: &DirectoryContents,
) -> Option<PathBuf> {
    let lost = places.iter().find(|place| place.has_existed(fs, &contents.other_files))?;
    Some(lost.path.clone())
}

/// The paths where a server would look for its log and find none.
fn places_without_log(contents: &DirectoryContents) -> Vec<ExpectedLog> {
    let has_log = |place: &PathBuf| {
        contents.candidates.iter().filter(|one| one.has_usual_name()).any(|one| {
            // Suppose that the log `one` is in a server's data directory, and `place` lies below
            // the directory that holds `one`. Then `place` is part of a copy, and no server looks
            // for a log there.
            let is_in_copy = one.data_dir().is_some() && place.starts_with(parent_of(&one.path));
            is_in_copy || one.path.parent() == place.parent()
        })
    };
    contents.expected_logs.iter().filter(|log| !has_log(&log.path)).cloned().collect()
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
) -> Result<Chosen, OpenError> {
    // Logs at the path where a server expects them.
    let is_in_place = |one: &&Candidate| one.has_usual_name() && one.data_dir().is_some();
    let in_place: Vec<Candidate> = candidates.iter().filter(is_in_place).cloned().collect();
    // If no log is at such a path, a file or directory that could not be read may be the real log,
    // so return the error from reading it.
    if in_place.is_empty()
        && let Some((_, error)) = contents.unreadable_path.take()
    {
        return Err(error.into());
    }
    for log in candidates.clone() {
        let stable = stable_file(fs, log.format, &log.path)?;
        candidates.retain(|other| Some(&other.path) != stable.as_ref());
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
        return Err(ambiguous_error(fs, path, (&logs, &contents.other_files), &options.redb));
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
/// it.
fn position_of_original(candidates: &[Candidate]) -> Option<usize> {
    let is_original = |(at, log): &(usize, &Candidate)| {
        let mut others = candidates.iter().enumerate().filter(|(other, _)| other != at);
        others.all(|(_, other)| is_copy_of(&log.path, &other.path))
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
) -> OpenError {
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
        Err(error) => return error.into(),
    };
    let what = match &by {
        _ if is_same_node => "this data directory contains two logs; specify the one you want",
        Choice::Files(_) => {
            "there is more than one Raft log here; specify the one you want, or use \
             --redb-file-pattern if each file is a group"
        }
        Choice::Path | Choice::Table => {
            "there is more than one Raft log here; specify the one you want"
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
    let (path, what) = (path.to_owned(), what.to_owned());
    OpenError::from(StoreError::Ambiguous {
        path,
        what,
        candidates: candidates.iter().map(line).collect(),
        by,
    })
    .with_remedy(Remedy::NameOne(logs))
}

/// The error for a directory without a log. `missing_at` is the path where a server looks for its
/// log and finds none.
fn no_log_error(
    shared: &Arc<dyn Fs>,
    path: &Path,
    contents: DirectoryContents,
    missing_at: Option<PathBuf>,
    unrelated: &[(Candidate, Unrelated)],
) -> OpenError {
    let fs = shared.as_ref();
    if !contents.renamed_segments.is_empty() {
        return renamed_segments_error(fs, path, &contents.renamed_segments);
    }
    for OtherFile { path, .. } in &contents.other_files {
        if let Some((_, Claim { evidence: format, .. })) =
            Owner::of(Observation::UnreadLog(fs, path))
        {
            let what = format!("a log of {format}; raftlog does not read this format");
            let next_step = "raftlog found no sign of damage: leave the log as it is".to_owned();
            return StoreError::Unsupported { path: path.clone(), what, next_step }.into();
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
        return missing_log_fault(shared, &log).into();
    }
    let unrelated = unrelated
        .iter()
        .map(|(file, kind)| format!("{}: {}", file.path.display(), kind.describe()));
    let doubts = servers::all()
        .filter_map(|server| server.log.may_be_lost)
        .filter(|(names, _)| names.iter().all(|name| fs.metadata(&path.join(name)).is_ok()))
        .map(|(_, words)| words.to_owned());
    let seen = doubts.chain(contents.seen).chain(unrelated).collect();
    not_found(path, "no Raft log in this directory", seen)
}

/// The error for renamed etcd WAL segments. It lists the name that each segment should have.
fn renamed_segments_error(fs: &dyn Fs, path: &Path, segments: &[PathBuf]) -> OpenError {
    let names = match needed_names(fs, segments) {
        Ok(Some(names)) => names,
        Ok(None) => {
            let line = format!(
                "{} segments, but raftlog can recover the names of at most {DERIVED_NAMES_MAX}",
                segments.len()
            );
            return not_found(path, NAMES_LOST, vec![line]).with_remedy(Remedy::FindNames);
        }
        Err(error) => return error.into(),
    };
    let renames: Vec<(&Path, &str)> = names.iter().map(|(path, name)| (&**path, &**name)).collect();
    let remedy = match renames.array_windows().any(|[(_, one), (_, other)]| one == other) {
        true => Remedy::RenameSegments,
        false => super::procedures::rename_segments(&renames),
    };
    let (mut lines, mut previous) = (Vec::new(), String::new());
    for (path, name) in names {
        // If two files need the same name, only one may be renamed: renaming the second file would
        // overwrite the first.
        lines.push(match name == previous {
            true => format!("{}: another copy of {name}; keep only one of them", path.display()),
            false => format!("{} -> {name}", path.display()),
        });
        previous = name;
    }
    not_found(path, RENAMED, lines).with_remedy(remedy)
}

/// The faults for everything in the directory other than `log` itself. `place_faults` report that
/// a server would not open it.
fn faults_beside(
    fs: &dyn Fs,
    log: &Candidate,
    place_faults: Vec<Finding>,
    contents: DirectoryContents,
    other_logs: Vec<Candidate>,
    unrelated: Vec<(Candidate, Unrelated)>,
    schema: &RedbSchema,
) -> Vec<Finding> {
    let mut faults = Vec::new();
    // With one file for each group the whole directory is the log, and a copy of the log lacks the
    // databases in it. `UnrelatedFiles` turns their findings into a list of tables.
    let is_whole_directory = log.format == Format::Redb && log.files.len() > 1;
    for (file, kind) in unrelated {
        let fault = leftover(&file.path, total_bytes(&file.files), kind.describe());
        match kind {
            Unrelated::Copy | Unrelated::OtherName => faults.push(fault),
            Unrelated::Database if is_whole_directory && file.path.starts_with(&log.path) => {
                faults.push(fault.as_severity(Severity::Info));
            }
            Unrelated::Database
            | Unrelated::Imported
            | Unrelated::Exported
            | Unrelated::StateMachine => {}
        }
    }
    for (link, description) in &contents.broken_links {
        faults.push(link_fault(fs, log, (link, description), schema));
    }
    if let Some((path, error)) = contents.unreadable_path {
        faults.push(skipped_fault(&path, &error));
    }
    faults.extend(place_faults);
    // Some paths next to the store are examined when the store itself is checked, so they are not
    // reported here.
    let is_own = |path: &Path| servers::check_also_covers(log.format, &log.path, path);
    for (path, size_bytes) in contents.leftovers.iter().filter(|(path, _)| !is_own(path)) {
        faults.push(run_leftover(fs, path, *size_bytes));
    }
    faults.extend(other_logs.iter().filter(|other| !is_own(&other.path)).map(unused_log_fault));
    faults
}
