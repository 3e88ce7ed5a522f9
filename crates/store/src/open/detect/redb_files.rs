//! Determines whether several redb files in one directory are groups of one store, copies, or
//! unrelated. A group is one Raft log. Some programs keep each group in its own file, with the
//! group number in the file name.
//!
//! A *family* is a set of files whose names share a pattern. For example, `raft-7.redb` has the
//! pattern `raft-{}.redb`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::api::{Format, Names, RedbSchema, StoreError, StoreFile};
use crate::formats::redb::described::LogLayout;
use crate::formats::redb::{
    RedbDirectory, RedbStore, group_of, holds_log, name_pattern_of, uses_one_file_per_group,
};
use crate::open::detect::walk::{Candidate, OtherFile};
use crate::servers::COPY_SUFFIXES;
use raftlog_vfs::Fs;

/// Why a file does not belong to the log.
#[derive(Clone, Copy)]
pub(super) enum Unrelated {
    Copy,
    OtherName,
    /// Usually the state machine.
    Database,
    Imported,
    Exported,
    StateMachine,
}

impl Unrelated {
    pub(super) fn describe(self) -> &'static str {
        match self {
            Unrelated::Copy => "a copy of one of the log's files",
            Unrelated::OtherName => "its name does not match --redb-file-pattern",
            Unrelated::Database => "a redb database without a Raft log",
            Unrelated::Imported => "the log as it was before its import into FastLog",
            Unrelated::Exported => "the log as it was before its export from FastLog",
            Unrelated::StateMachine => {
                "the state machine, with the log as it was before its import"
            }
        }
    }
}

/// The redb files of a directory, sorted into stores and other files.
pub(super) struct SortedFiles {
    /// The stores. If there are several, the operator has to choose.
    pub(super) stores: Vec<Candidate>,
    /// Files that do not belong to a store, and what each is.
    pub(super) unrelated: Vec<(Candidate, Unrelated)>,
}

/// Combines the files that belong to one store, and separates files without a log. `other_files`
/// were not recognised as redb files, but may be damaged group files.
///
/// # Errors
/// When a file cannot be read.
pub(super) fn sort_files(
    fs: &dyn Fs,
    candidates: Vec<Candidate>,
    (other_files, schema): (&[OtherFile], &RedbSchema),
) -> Result<SortedFiles, StoreError> {
    let mut sorted = match &schema.file_pattern {
        Some(pattern) => {
            return Ok(sort_by_pattern(candidates, other_files, &Names::of_pattern(pattern)));
        }
        None => sort_by_family(fs, candidates, (other_files, schema))?,
    };
    if sorted.stores.len() > 1 {
        let stores = std::mem::take(&mut sorted.stores);
        for store in stores {
            match is_database(fs, &store, schema)? {
                true => sorted.unrelated.push((store, Unrelated::Database)),
                false => sorted.stores.push(store),
            }
        }
    }
    Ok(sorted)
}

/// Takes the databases without a log out of `candidates`, before their names make them look like
/// the original or a copy of the log. A file that may be a group stays, and so does a file that is
/// alone, because the error from opening it says most.
///
/// # Errors
/// When a file cannot be read.
pub(super) fn take_databases(
    fs: &dyn Fs,
    candidates: &mut Vec<Candidate>,
    schema: &RedbSchema,
) -> Result<Vec<Candidate>, StoreError> {
    let mut databases = Vec::new();
    if candidates.len() < 2 {
        return Ok(databases);
    }
    let given = schema.file_pattern.as_deref().map(Names::of_pattern);
    let mut family_sizes: BTreeMap<String, usize> = BTreeMap::new();
    for names in candidates.iter().filter_map(|one| name_pattern_of(&one.path)) {
        *family_sizes.entry(names.pattern()).or_default() += 1;
    }
    for one in std::mem::take(candidates) {
        let may_be_group = match &given {
            Some(names) => group_of(names, &one.path).is_some(),
            None => name_pattern_of(&one.path)
                .is_some_and(|names| family_sizes.get(&names.pattern()) > Some(&1)),
        };
        match !may_be_group && is_database(fs, &one, schema)? {
            true => databases.push(one),
            false => candidates.push(one),
        }
    }
    if candidates.is_empty() && LogLayout::is_in(schema) {
        // The layout fits no file. Opening the likely log says why.
        *candidates = databases;
        return take_databases(fs, candidates, &schema.without_schema());
    }
    if candidates.is_empty() {
        // A file with only a HardState is a log if no other file is.
        let opens = |file: &mut Candidate| {
            RedbStore::open(fs, &file.path, schema, None).is_ok_and(|log| log.holds_something())
        };
        candidates.extend(databases.extract_if(.., opens));
    }
    Ok(databases)
}

/// Whether `store` is in redb, and none of its files holds a log or is damaged and may hold one.
pub(super) fn is_database(
    fs: &dyn Fs,
    store: &Candidate,
    schema: &RedbSchema,
) -> Result<bool, StoreError> {
    if store.format != Format::Redb {
        return Ok(false);
    }
    for file in store.files.iter().filter(|file| file.size_bytes > 0) {
        if holds_log(fs, &file.path, schema)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The files of each family, keyed by directory and pattern.
type Families = BTreeMap<(PathBuf, String), (Names, Vec<Candidate>)>;

/// Combines the files of each family into one store, if they may be groups of one node.
fn sort_by_family(
    fs: &dyn Fs,
    candidates: Vec<Candidate>,
    (other_files, schema): (&[OtherFile], &RedbSchema),
) -> Result<SortedFiles, StoreError> {
    let mut sorted = SortedFiles { stores: Vec::new(), unrelated: Vec::new() };
    let mut families: Families = BTreeMap::new();
    for candidate in candidates {
        let is_redb = candidate.format == Format::Redb && candidate.unreadable.is_none();
        match name_pattern_of(&candidate.path).filter(|_| is_redb) {
            Some(names) => {
                let parent = candidate.path.parent().unwrap_or(Path::new("")).to_owned();
                let family = families.entry((parent, names.pattern()));
                family.or_insert_with(|| (names, Vec::new())).1.push(candidate);
            }
            None => sorted.stores.push(candidate),
        }
    }
    // A copy has a different extension (`raft-7.bak` next to `raft-7.redb`), or an added suffix
    // (`raft-7.redb.bak`).
    let patterns: Vec<String> = families.keys().map(|(_, pattern)| pattern.clone()).collect();
    families.retain(|(_, pattern), (_, files)| {
        let is_copy = is_copy_pattern(pattern, &patterns);
        if is_copy {
            let copies = files.drain(..).map(|copy| (copy, Unrelated::Copy));
            sorted.unrelated.extend(copies);
        }
        !is_copy
    });
    let members: Vec<PathBuf> =
        families.values().flat_map(|(_, files)| files.iter().map(|one| one.path.clone())).collect();
    let is_copy = |one: &Candidate| {
        members.iter().any(|member| is_copy_beside(member, &one.path, &['.', '~', '-', '_']))
    };
    let copies = sorted.stores.extract_if(.., |one| is_copy(one));
    sorted.unrelated.extend(copies.map(|copy| (copy, Unrelated::Copy)));
    for ((parent, _), (names, files)) in families {
        match files.len() == 1 || may_be_groups(fs, &files, schema)? {
            true => sorted.stores.push(family_store(&parent, &names, files, other_files)),
            false => sorted.stores.extend(files),
        }
    }
    Ok(sorted)
}

/// Whether the files may be groups of one node. This depends on whether their program keeps one
/// file per group, and the first file whose contents reveal this decides. If no file reveals it,
/// the result is true.
fn may_be_groups(
    fs: &dyn Fs,
    files: &[Candidate],
    schema: &RedbSchema,
) -> Result<bool, StoreError> {
    for file in files {
        if let Some(can_be_groups) = uses_one_file_per_group(fs, &file.path, schema)? {
            return Ok(can_be_groups);
        }
    }
    Ok(true)
}

/// Whether a broken link is named like a group file of `store`, which means that the group is
/// missing.
pub(super) fn is_lost_group(store: &Candidate, link: &Path, schema: &RedbSchema) -> bool {
    let beside = |file: &&StoreFile| file.path.parent() == link.parent();
    let first = store.files.first().filter(|_| store.format == Format::Redb).filter(beside);
    first.is_some_and(|first| match &schema.file_pattern {
        Some(pattern) => group_of(&Names::of_pattern(pattern), link).is_some(),
        None => {
            name_pattern_of(link).is_some_and(|names| name_pattern_of(&first.path) == Some(names))
        }
    })
}

/// Finds a value for `--redb-file-pattern` with which the files can be read as one store. First
/// tries a pattern that matches every file with the extension of the first file, such as `{}.redb`,
/// and then each family's pattern. Returns `None` if none of them works, or if the operator already
/// gave a pattern.
///
/// # Errors
/// When a file cannot be read.
pub(super) fn common_pattern(
    fs: &dyn Fs,
    candidates: &[Candidate],
    (other_files, schema): (&[OtherFile], &RedbSchema),
) -> Result<Option<String>, StoreError> {
    if schema.file_pattern.is_some() {
        return Ok(None);
    }
    let ending = candidates.iter().find_map(|one| one.files.first()?.path.extension()?.to_str());
    let same_ending = ending.map(|ending| format!("{{}}.{ending}"));
    let families = candidates.iter().filter(|one| one.format == Format::Redb);
    let families = families.filter(|one| one.files.len() > 1);
    let families =
        families.filter_map(|one| Some(name_pattern_of(&one.files.first()?.path)?.pattern()));
    for pattern in same_ending.into_iter().chain(families) {
        let schema = RedbSchema { file_pattern: Some(pattern.clone()), ..schema.clone() };
        let redb = candidates.iter().filter(|one| one.format == Format::Redb);
        let files = redb.flat_map(|one| one.files.iter().map(single_file_store)).collect();
        let mut stores = sort_by_pattern(files, other_files, &Names::of_pattern(&pattern)).stores;
        let (Some(store), true) = (stores.pop(), stores.is_empty()) else { continue };
        let mut can_be_groups = true;
        for file in store.files.iter().filter(|file| file.size_bytes > 0) {
            can_be_groups =
                can_be_groups && uses_one_file_per_group(fs, &file.path, &schema)?.unwrap_or(true);
        }
        let files = store.files.into_iter().map(|file| (file, None)).collect();
        if can_be_groups && RedbDirectory::open(fs, &store.path, files, &schema).is_ok() {
            return Ok(Some(pattern));
        }
    }
    Ok(None)
}

/// A store that consists of this redb file only.
fn single_file_store(file: &StoreFile) -> Candidate {
    Candidate {
        path: file.path.clone(),
        format: Format::Redb,
        evidence: Vec::new(),
        files: vec![file.clone()],
        unreadable: None,
    }
}

/// Whether files that match `pattern` are copies of files that match one of `patterns`. For
/// example, `raft-{}.bak` files are copies if `raft-{}.redb` files also exist.
fn is_copy_pattern(pattern: &str, patterns: &[String]) -> bool {
    let Some((before, ending)) = pattern.rsplit_once('.') else { return false };
    let original = |other: &String| {
        other != pattern && other.rsplit_once('.').is_some_and(|(same, _)| same == before)
    };
    COPY_SUFFIXES.contains(&ending) && patterns.iter().any(original)
}

/// Whether `other` is in the same directory as `original`, and its name consists of the name of
/// `original`, one of `separators`, and a suffix. An example is `raft.db.bak` for `raft.db`.
pub(super) fn is_copy_beside(original: &Path, other: &Path, separators: &[char]) -> bool {
    let names =
        [original, other].map(|path| path.file_name().unwrap_or_default().to_string_lossy());
    let [name, longer] = names;
    let ending = longer.strip_prefix(&*name).filter(|ending| ending.len() > 1);
    original.parent() == other.parent()
        && ending.is_some_and(|ending| ending.starts_with(separators))
}

/// Combines the files of a family into one store. Any `other_files` with the same pattern are
/// included as empty or damaged groups.
fn family_store(
    dir: &Path,
    names: &Names,
    mut files: Vec<Candidate>,
    other_files: &[OtherFile],
) -> Candidate {
    let is_member = |other: &&OtherFile| {
        other.path.parent() == Some(dir)
            && group_of(names, &other.path).is_some()
            && name_pattern_of(&other.path).as_ref() == Some(names)
    };
    let others: Vec<&OtherFile> = other_files.iter().filter(is_member).collect();
    if files.len() == 1
        && others.is_empty()
        && let Some(alone) = files.pop()
    {
        return alone;
    }
    combine(dir, files, &others, "files whose names differ only by a number")
}

/// Combines `files` and `others` into one store. `description` explains why they belong together.
fn combine(
    dir: &Path,
    files: Vec<Candidate>,
    others: &[&OtherFile],
    description: &str,
) -> Candidate {
    let other_files = others
        .iter()
        .map(|other| StoreFile { path: other.path.clone(), size_bytes: other.size_bytes });
    let redb = files.iter().flat_map(|one| one.files.iter().cloned());
    let mut all: Vec<StoreFile> = redb.chain(other_files).collect();
    all.sort_by(|a, b| a.path.cmp(&b.path));
    let description_of_others = match others.len() {
        0 => String::new(),
        count => format!(", {count} of them empty or not a redb file"),
    };
    Candidate {
        path: dir.to_owned(),
        format: Format::Redb,
        evidence: vec![format!("{} {description}{description_of_others}", all.len())],
        files: all,
        unreadable: None,
    }
}

/// Combines the files in each directory whose names match the operator's pattern.
fn sort_by_pattern(
    candidates: Vec<Candidate>,
    other_files: &[OtherFile],
    names: &Names,
) -> SortedFiles {
    let mut dirs: BTreeMap<PathBuf, Vec<Candidate>> = BTreeMap::new();
    let mut unrelated = Vec::new();
    for candidate in candidates {
        let is_member =
            candidate.format == Format::Redb && group_of(names, &candidate.path).is_some();
        match candidate.path.parent().filter(|_| is_member) {
            Some(dir) => dirs.entry(dir.to_owned()).or_default().push(candidate),
            None => unrelated.push((candidate, Unrelated::OtherName)),
        }
    }
    let stores = dirs.into_iter().map(|(dir, files)| {
        let is_member = |other: &&OtherFile| {
            other.path.parent() == Some(&dir) && group_of(names, &other.path).is_some()
        };
        let other_files: Vec<&OtherFile> = other_files.iter().filter(is_member).collect();
        combine(&dir, files, &other_files, "files that match --redb-file-pattern")
    });
    SortedFiles { stores: stores.collect(), unrelated }
}
