//! Determines whether several redb files in one directory are groups of one store, copies, or
//! unrelated. A group is one Raft log. Some programs keep each group in its own file, with the
//! group number in the file name.
//!
//! A *family* is a set of files whose names share a pattern. For example, `raft-7.redb` has the
//! pattern `raft-{}.redb`.
//!
//! 1. A database without a log is set aside, unless its name says that it may be a group.
//! 2. With `--redb-file-pattern`, the matching files in each directory are one store, every other
//!    candidate is unrelated, and the remaining rules do not apply.
//! 3. A family or a file that is named like a copy of a family's files is set aside.
//! 4. Each family is one store, unless its contents show that the program does not keep one file per
//!    group. Empty or damaged files with the family's pattern belong to the store.
//! 5. If several stores remain, those without any log are set aside.

use std::collections::BTreeMap;
use std::mem;
use std::path::{Path, PathBuf};

use super::walk::{Candidate, OtherFile};
use crate::api::{Format, Names, RedbSchema, StoreError};
use crate::formats::redb::described::LogLayout;
use crate::formats::redb::{
    RedbDirectory, RedbStore, group_of, holds_log, name_pattern_of, uses_one_file_per_group,
};
use crate::open::{only, reads};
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
    /// Pairs each of the `stores` with this reason.
    pub(super) fn label(
        self,
        stores: impl IntoIterator<Item = Candidate>,
    ) -> impl Iterator<Item = (Candidate, Unrelated)> {
        stores.into_iter().map(move |store| (store, self))
    }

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
#[derive(Default)]
pub(super) struct SortedFiles {
    /// The stores. If there are several, the operator has to choose.
    pub(super) stores: Vec<Candidate>,
    /// Files that do not belong to a store, and what each is.
    pub(super) unrelated: Vec<(Candidate, Unrelated)>,
}

/// Applies rules 2 to 5. `other_files` were not recognised as redb files, but may be damaged group files.
///
/// # Errors
/// When a file cannot be read.
pub(super) fn sort_files(
    fs: &dyn Fs,
    mut candidates: Vec<Candidate>,
    other_files: &[OtherFile],
    schema: &RedbSchema,
) -> Result<SortedFiles, StoreError> {
    if let Some(pattern) = &schema.file_pattern {
        return Ok(sort_by_pattern(candidates, other_files, pattern));
    }
    let mut families = take_families(&mut candidates);
    let copies = take_copies_of_families(&mut families, &mut candidates);
    let mut unrelated = Vec::from_iter(Unrelated::Copy.label(copies));
    for ((dir, _), Family { names, files }) in families {
        if files.len() == 1 || may_be_groups(fs, &files, schema)? {
            candidates.push(family_store(&dir, &names, files, other_files));
        } else {
            candidates.extend(files);
        }
    }
    let is_alone = candidates.len() == 1;
    let mut stores = Vec::new();
    for store in candidates {
        if !is_alone && store.is_database(fs, schema)? {
            unrelated.push((store, Unrelated::Database));
        } else {
            stores.push(store);
        }
    }
    Ok(SortedFiles { stores, unrelated })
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
    for names in candidates.iter().filter_map(|store| name_pattern_of(&store.path)) {
        *family_sizes.entry(names.pattern()).or_default() += 1;
    }
    for store in mem::take(candidates) {
        let may_be_group = match &given {
            Some(names) => group_of(names, &store.path).is_some(),
            None => name_pattern_of(&store.path)
                .is_some_and(|names| family_sizes.get(&names.pattern()) > Some(&1)),
        };
        if !may_be_group && store.is_database(fs, schema)? {
            databases.push(store);
        } else {
            candidates.push(store);
        }
    }
    if candidates.is_empty() && LogLayout::is_in(schema) {
        // The layout fits no file. Find the likely log without the layout, because the error from
        // opening that file says why the layout does not fit.
        *candidates = databases;
        return take_databases(fs, candidates, &schema.without_schema());
    }
    if candidates.is_empty() {
        // A file with only a HardState is a log if no other file is.
        candidates.extend(databases.extract_if(.., |file| {
            RedbStore::open(fs, &file.path, schema, None).is_ok_and(|log| log.holds_something())
        }));
    }
    Ok(databases)
}

impl Candidate {
    /// Whether this store is in redb, and none of its files holds a log or is damaged and may hold one.
    pub(super) fn is_database(&self, fs: &dyn Fs, schema: &RedbSchema) -> Result<bool, StoreError> {
        if self.format != Format::Redb {
            return Ok(false);
        }
        for file in &self.files {
            if file.size_bytes > 0 && holds_log(fs, &file.path, schema)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether raftlog reads this format, and the store is not known to be a database without a log.
    pub(super) fn may_be_log(&self, fs: &dyn Fs, schema: &RedbSchema) -> bool {
        reads(self.format) && !self.is_database(fs, schema).unwrap_or(false)
    }
}

struct Family {
    names: Names,
    files: Vec<Candidate>,
}

/// The families, keyed by directory and pattern.
type Families = BTreeMap<(PathBuf, String), Family>;

/// Takes the readable redb files whose names have a pattern out of `candidates`.
fn take_families(candidates: &mut Vec<Candidate>) -> Families {
    let mut families = Families::new();
    for store in mem::take(candidates) {
        if store.format == Format::Redb
            && store.unreadable.is_none()
            && let Some(names) = name_pattern_of(&store.path)
        {
            let dir = store.path.parent().unwrap_or(Path::new("")).to_owned();
            let family = families.entry((dir, names.pattern()));
            family.or_insert(Family { names, files: Vec::new() }).files.push(store);
        } else {
            candidates.push(store);
        }
    }
    families
}

/// Takes the copies of the families' files out of `families` and out of the `other_stores`.
fn take_copies_of_families(
    families: &mut Families,
    other_stores: &mut Vec<Candidate>,
) -> Vec<Candidate> {
    // A copy with a different extension, such as `raft-7.bak`, has a family of its own.
    let patterns = Vec::from_iter(families.keys().map(|(_, pattern)| pattern.clone()));
    let copied = families.extract_if(.., |(_, pattern), _| is_copy_pattern(pattern, &patterns));
    let mut copies = Vec::from_iter(copied.flat_map(|(_, family)| family.files));
    // A copy with an added suffix, such as `raft-7.redb.bak`, is among the other stores.
    copies.extend(other_stores.extract_if(.., |store| {
        let mut members = families.values().flat_map(|family| &family.files);
        members.any(|member| is_copy_beside(&member.path, &store.path, &['.', '~', '-', '_']))
    }));
    copies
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
    let Some(first) = store.files.first() else { return false };
    if store.format != Format::Redb || first.path.parent() != link.parent() {
        return false;
    }
    match &schema.file_pattern {
        Some(pattern) => group_of(&Names::of_pattern(pattern), link).is_some(),
        None => {
            name_pattern_of(link).is_some_and(|names| name_pattern_of(&first.path) == Some(names))
        }
    }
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
    other_files: &[OtherFile],
    schema: &RedbSchema,
) -> Result<Option<String>, StoreError> {
    if schema.file_pattern.is_some() {
        return Ok(None);
    }
    let ending =
        candidates.iter().find_map(|store| store.files.first()?.path.extension()?.to_str());
    let mut patterns = Vec::from_iter(ending.map(|ending| format!("{{}}.{ending}")));
    // Each pattern sorts the files afresh, so split the stores into their files again.
    let mut redb_files = Vec::new();
    for store in candidates.iter().filter(|store| store.format == Format::Redb) {
        if let [first, _, ..] = &store.files[..] {
            patterns.extend(name_pattern_of(&first.path).map(|names| names.pattern()));
        }
        for file in &store.files {
            let evidence = String::new();
            redb_files.push(Candidate::of_file(
                &file.path,
                file.size_bytes,
                Format::Redb,
                evidence,
            ));
        }
    }
    'patterns: for pattern in patterns {
        let sorted = sort_by_pattern(redb_files.clone(), other_files, &pattern);
        let Some(store) = only(sorted.stores) else { continue };
        let schema = RedbSchema { file_pattern: Some(pattern), ..schema.clone() };
        for file in store.files.iter().filter(|file| file.size_bytes > 0) {
            if uses_one_file_per_group(fs, &file.path, &schema)? == Some(false) {
                continue 'patterns;
            }
        }
        let files = store.files.into_iter().map(|file| (file, None)).collect();
        if RedbDirectory::open(fs, &store.path, files, &schema).is_ok() {
            return Ok(schema.file_pattern);
        }
    }
    Ok(None)
}

/// Whether files that match `pattern` are copies of files that match one of `patterns`. For
/// example, `raft-{}.bak` files are copies if `raft-{}.redb` files also exist.
fn is_copy_pattern(pattern: &str, patterns: &[String]) -> bool {
    let Some((before, ending)) = pattern.rsplit_once('.') else { return false };
    let is_original = |other: &String| {
        other != pattern && other.rsplit_once('.').is_some_and(|(same, _)| same == before)
    };
    COPY_SUFFIXES.contains(&ending) && patterns.iter().any(is_original)
}

/// Whether `other` is in the same directory as `original`, and its name consists of the name of
/// `original`, one of `separators`, and a suffix. An example is `raft.db.bak` for `raft.db`.
pub(super) fn is_copy_beside(original: &Path, other: &Path, separators: &[char]) -> bool {
    let name = original.file_name().unwrap_or_default().to_string_lossy();
    let other_name = other.file_name().unwrap_or_default().to_string_lossy();
    let Some(ending) = other_name.strip_prefix(&*name) else { return false };
    original.parent() == other.parent() && ending.len() > 1 && ending.starts_with(separators)
}

/// Combines the files of a family into one store. Any `other_files` with the same pattern are
/// included as empty or damaged groups.
fn family_store(
    dir: &Path,
    names: &Names,
    mut files: Vec<Candidate>,
    other_files: &[OtherFile],
) -> Candidate {
    let mut damaged = damaged_groups(dir, names, other_files);
    damaged.retain(|file| name_pattern_of(&file.path).as_ref() == Some(names));
    if files.len() == 1 && damaged.is_empty() {
        return files.remove(0);
    }
    combine(dir, files, damaged, "files whose names differ only by a number")
}

/// The `other_files` in `dir` that are named like a group.
fn damaged_groups(dir: &Path, names: &Names, other_files: &[OtherFile]) -> Vec<OtherFile> {
    let in_dir = other_files.iter().filter(|file| file.path.parent() == Some(dir));
    in_dir.filter(|file| group_of(names, &file.path).is_some()).cloned().collect()
}

/// Combines `groups` and `damaged` into one store. `description` explains why they belong together.
fn combine(
    dir: &Path,
    groups: Vec<Candidate>,
    damaged: Vec<OtherFile>,
    description: &str,
) -> Candidate {
    let of_damaged = match damaged.len() {
        0 => String::new(),
        count => format!(", {count} of them empty or not a redb file"),
    };
    let mut files = Vec::from_iter(groups.into_iter().flat_map(|group| group.files).chain(damaged));
    files.sort_by(|a, b| a.path.cmp(&b.path));
    let evidence = vec![format!("{} {description}{of_damaged}", files.len())];
    Candidate { path: dir.to_owned(), format: Format::Redb, evidence, files, unreadable: None }
}

/// Combines the files in each directory whose names match the operator's pattern.
fn sort_by_pattern(
    candidates: Vec<Candidate>,
    other_files: &[OtherFile],
    pattern: &str,
) -> SortedFiles {
    let names = Names::of_pattern(pattern);
    let mut sorted = SortedFiles::default();
    let mut dirs: BTreeMap<PathBuf, Vec<Candidate>> = BTreeMap::new();
    for store in candidates {
        if store.format == Format::Redb
            && group_of(&names, &store.path).is_some()
            && let Some(dir) = store.path.parent()
        {
            dirs.entry(dir.to_owned()).or_default().push(store);
        } else {
            sorted.unrelated.push((store, Unrelated::OtherName));
        }
    }
    for (dir, groups) in dirs {
        let damaged = damaged_groups(&dir, &names, other_files);
        sorted.stores.push(combine(&dir, groups, damaged, "files that match --redb-file-pattern"));
    }
    sorted
}
