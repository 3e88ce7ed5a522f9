//! A directory with one redb file per Raft group, read as one store. The group's name is part of
//! the file name.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::api::{
    BatchListener, Batches, Checked, Choice, Entries, Format, HeadRuns, Heads, Level, LogSource,
    Names, PrintedLayout, Profile, Record, RecordScan, RedbSchema, Space, Store, StoreError,
    StoreFile, Unread, batches_of, describe_group,
};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::read::{FileLayout, RedbStore, holds_log, tables_without_log};
use crate::formats::redb::schemas;
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogState, Place, Severity};
use raftlog_vfs::{FileKind, Fs, Held};

/// Error message for a file whose groups do not match its file name.
pub const HOLDS_OTHER_GROUPS: &str =
    "the groups in this file do not match its name; run the command on this file alone";

/// The name pattern of a file whose stem ends in a number, such as `group-{}.redb` for
/// `group-7.redb`. Files with the same pattern are groups of one store.
pub fn name_pattern_of(path: &Path) -> Option<Names> {
    let name = path.file_name()?.to_str()?;
    let (stem, ending) = name.rsplit_once('.')?;
    let before = stem.trim_end_matches(|c: char| c.is_ascii_digit());
    // `{}` stands for the group in a pattern, so a name with `{}` has no pattern.
    let has_pattern = before.len() < stem.len() && !before.contains("{}");
    has_pattern.then(|| Names::of_pattern(&format!("{before}{{}}.{ending}")))
}

/// Extracts the group from a file name. Returns `None` if the name does not match the pattern
/// `names`, or if the group's name would be empty.
pub fn group_of(names: &Names, path: &Path) -> Option<GroupId> {
    names.group(path.file_name()?.to_str()?).filter(|group| group.name() != Some(""))
}

/// The file name pattern that a store's groups share. Uses the operator's pattern if there is one.
/// Otherwise the names must differ only in a number, and the result is `None` if they differ in
/// anything else.
pub fn names_of(given: &RedbSchema, paths: &[&Path]) -> Option<Names> {
    if let Some(pattern) = &given.file_pattern {
        return Some(Names::of_pattern(pattern));
    }
    let (first, rest) = paths.split_first()?;
    let names = name_pattern_of(first)?;
    rest.iter().all(|path| name_pattern_of(path).as_ref() == Some(&names)).then_some(names)
}

/// A directory in which each file holds one group.
pub struct RedbDirectory {
    /// The contents of each group's file.
    members: BTreeMap<GroupId, Contents>,
    profile: &'static Profile,
    files: Vec<StoreFile>,
    faults: Vec<Finding>,
    unrelated_files: UnrelatedFiles,
    _locks: Vec<Option<Box<dyn Held>>>,
}

/// The files in the log directory that belong to no group.
#[derive(Default)]
pub(crate) struct UnrelatedFiles {
    /// A finding (R117) for each of these files that is not a database without a log.
    pub faults: Vec<Finding>,
    /// Table names and row counts from any of these files that are redb databases without a log.
    pub tables: Vec<(String, u64)>,
}

impl UnrelatedFiles {
    /// Lists the tables in the files that belong to no group. `faults` has one finding per file.
    /// A database without a log is only listed, and loses its finding.
    pub(crate) fn new(
        fs: &dyn Fs,
        faults: Vec<Finding>,
        given: &RedbSchema,
    ) -> Result<UnrelatedFiles, StoreError> {
        let (mut tables, mut kept) = (Vec::new(), Vec::new());
        let is_file = |path: &&Path| fs.metadata(path).is_ok_and(|one| one.kind == FileKind::File);
        for fault in faults {
            if let Some(path) = fault.place.as_ref().map(|place| &*place.file).filter(is_file) {
                let file = path.file_name().unwrap_or_default().to_string_lossy();
                let named = |(table, rows)| (format!("{file}/{table}"), rows);
                tables.extend(tables_without_log(fs, path, given)?.into_iter().map(named));
                if fault.severity == Severity::Info && !holds_log(fs, path, given)? {
                    continue;
                }
            }
            kept.push(fault);
        }
        Ok(UnrelatedFiles { faults: kept, tables })
    }
}

/// The contents of a group's file.
enum Contents {
    Store(Box<RedbStore>),
    /// The file is empty: the group has no entries or state yet.
    Empty(LogState),
    /// Nothing can be read because of this damage.
    Damaged(Finding),
}

impl Contents {
    fn store(&self) -> Option<&RedbStore> {
        match self {
            Contents::Store(store) => Some(store),
            Contents::Empty(_) | Contents::Damaged(_) => None,
        }
    }

    /// The fault that makes the whole file unreadable, if there is one.
    fn damage(&self, group: &GroupId) -> Option<Finding> {
        match self {
            Contents::Damaged(fault) => Some(fault.clone().in_group(group)),
            Contents::Store(_) | Contents::Empty(_) => None,
        }
    }
}

impl RedbDirectory {
    /// Opens the `files` of the directory `dir`, each with its lock. The file name determines the
    /// group. An empty file is a group without entries.
    ///
    /// # Errors
    /// The error of [`RedbStore::open`] if no file can be read, `Ambiguous` if the files have
    /// different schemas, `NotFound` if one of them holds no log or all are empty.
    pub fn open(
        fs: &dyn Fs,
        dir: &Path,
        files: Vec<(StoreFile, Option<Box<dyn Held>>)>,
        given: &RedbSchema,
    ) -> Result<RedbDirectory, StoreError> {
        let (files, locks): (Vec<StoreFile>, Vec<_>) = files.into_iter().unzip();
        let paths: Vec<&Path> = files.iter().map(|file| file.path.as_path()).collect();
        let names = names_of(given, &paths).unwrap_or_else(|| Names::of_pattern("{}"));
        let members = MemberReader { fs, given, names }.read_all(&files)?;
        let stores = || members.values().filter_map(Contents::store);
        let mut schemas: Vec<&str> = stores().map(|store| store.profile().schema).collect();
        schemas.dedup();
        if schemas.is_empty() {
            return Err(all_files_empty_error(&files));
        }
        let [schema] = schemas.as_slice() else {
            let line = |store: &RedbStore| {
                let paths = store.files().iter().map(|file| file.path.display().to_string());
                let path = paths.collect::<String>();
                format!("{path} (schema {})", store.profile().schema)
            };
            return Err(StoreError::Ambiguous {
                path: dir.to_owned(),
                what: "these redb files have different schemas; specify the file that you want"
                    .to_owned(),
                candidates: stores().map(line).collect(),
                by: Choice::Path,
            });
        };
        let schema = match schemas::named(schema) {
            Some(schema) => schema,
            None => schemas::described(stores().all(|store| store.profile().holds.terms)),
        };
        let faults_of = |(group, contents): (&GroupId, &Contents)| {
            let opening = contents.store().map(RedbStore::opening_findings).unwrap_or_default();
            opening.into_iter().chain(contents.damage(group)).collect::<Vec<_>>()
        };
        let faults = members.iter().flat_map(faults_of).collect();
        let (profile, beside) = (schemas::profile_of_files(schema), UnrelatedFiles::default());
        Ok(RedbDirectory {
            members,
            profile,
            files,
            faults,
            unrelated_files: beside,
            _locks: locks,
        })
    }

    /// Adds the files in the directory that belong to no group.
    pub(crate) fn set_beside(&mut self, beside: UnrelatedFiles) {
        self.faults.extend(beside.faults.iter().cloned());
        self.unrelated_files = beside;
    }

    /// The reasons why the directory was recognised as a Raft log, one per line.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let stores = || self.members.values().filter_map(Contents::store);
        let mut lines = vec![format!("{} files, one for each group", self.members.len())];
        lines.extend(stores().next().into_iter().flat_map(RedbStore::evidence).cloned());
        let unread = self.members.len() - stores().count();
        lines.extend((unread > 0).then(|| format!("files that are empty or unreadable: {unread}")));
        lines
    }

    /// Implements [`Store::check`] and, with a `listener`, [`Store::check_with_entries`].
    fn check_with(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        mut listener: Option<&mut BatchListener<'_>>,
    ) -> Result<Checked, StoreError> {
        let mut all = Checked::default();
        for (group, contents) in &self.members {
            let Contents::Store(store) = contents else {
                all.findings.extend(contents.damage(group));
                continue;
            };
            let before = all.checked_bytes;
            let mut stopped = false;
            let mut report = |bytes: u64| {
                let flow = progress(before.saturating_add(bytes));
                stopped = flow.is_break();
                flow
            };
            all.add(store.check_with(level, &mut report, listener.as_deref_mut())?);
            if stopped {
                break;
            }
        }
        all.findings.extend(self.files.iter().filter(|file| file.size_bytes == 0).map(empty_file));
        all.findings.extend(self.unrelated_files.faults.iter().cloned());
        Ok(all)
    }

    fn member(&self, group: &GroupId) -> Result<&Contents, StoreError> {
        self.members.get(group).ok_or_else(|| StoreError::NotFound {
            path: self.files.first().map(|file| file.path.clone()).unwrap_or_default(),
            reason: "no file for this group".to_owned(),
            seen: self.members.keys().map(describe_group).collect(),
        })
    }
}

/// Opens each group's file.
struct MemberReader<'o> {
    fs: &'o dyn Fs,
    given: &'o RedbSchema,
    names: Names,
}

impl MemberReader<'_> {
    /// Opens every file. A file whose tables do not prove that it holds a log is read with the
    /// table layout of the other files.
    fn read_all(&self, files: &[StoreFile]) -> Result<BTreeMap<GroupId, Contents>, StoreError> {
        let (mut members, mut unproven) = (BTreeMap::new(), Vec::new());
        let mut first_error = None;
        for file in files {
            let group = group_of(&self.names, &file.path).unwrap_or(GroupId::Unnamed);
            if file.size_bytes == 0 {
                unproven.push((file, group, None));
                continue;
            }
            match self.open_store(file, &group, None).map_err(StoreError::without_candidates) {
                Ok(store) if store.holds_something() && !store.has_doubts() => {
                    members.insert(group, Contents::Store(Box::new(store)));
                }
                Ok(_) => unproven.push((file, group, None)),
                Err(error @ StoreError::NotFound { .. }) => {
                    unproven.push((file, group, Some(error)));
                }
                Err(StoreError::Fault(fault)) => {
                    first_error.get_or_insert_with(|| StoreError::Fault(fault.clone()));
                    members.insert(group, Contents::Damaged(*fault));
                }
                Err(error) => return Err(error),
            }
        }
        self.settle_layout(&mut members)?;
        self.settle_encoding(&mut members)?;
        let layout = members.values().find_map(Contents::store).map(RedbStore::file_layout);
        for (file, group, error) in unproven {
            let contents = self.read_unproven(file, &group, layout.as_ref(), error)?;
            members.insert(group, contents);
        }
        match first_error {
            Some(error) if members.values().all(|contents| contents.store().is_none()) => {
                Err(error)
            }
            _ => Ok(members),
        }
    }

    /// If a file needs a layout, reads all files by the one that shows the most. A young group has
    /// fewer records than an old one.
    fn settle_layout(&self, members: &mut BTreeMap<GroupId, Contents>) -> Result<(), StoreError> {
        let layouts = members.values().filter_map(Contents::store).map(RedbStore::file_layout);
        let fields =
            |layout: &FileLayout| layout.described.as_ref().map(RecordedLayout::known_fields);
        let Some(best) = layouts.max_by_key(fields).filter(|it| it.described.is_some()) else {
            return Ok(());
        };
        for (group, contents) in members {
            let other = contents.store().filter(|it| it.file_layout().described != best.described);
            if let Some(file) = other.and_then(|store| store.files().first()) {
                *contents = Contents::Store(Box::new(self.open_store(file, group, Some(&best))?));
            }
        }
        Ok(())
    }

    /// Reads the files that fit two encodings again, if an older file has proven one of them.
    fn settle_encoding(&self, members: &mut BTreeMap<GroupId, Contents>) -> Result<(), StoreError> {
        let mut stores = members.values().filter_map(Contents::store);
        let proven = stores.find(|store| store.encoding_doubt().is_none());
        let Some(FileLayout { schema, .. }) = proven.map(RedbStore::file_layout) else {
            return Ok(());
        };
        for (group, contents) in members {
            let Some(store) = contents.store() else { continue };
            let (mut own, Some(file)) = (store.file_layout(), store.files().first()) else {
                continue;
            };
            if store.encoding_doubt().is_none() {
                continue;
            }
            if own.schema.codec.look_alike() == Some(schema.codec) {
                own.schema = schema;
            }
            *contents = Contents::Store(Box::new(self.open_store(file, group, Some(&own))?));
        }
        Ok(())
    }

    fn open_store(
        &self,
        file: &StoreFile,
        group: &GroupId,
        layout: Option<&FileLayout>,
    ) -> Result<RedbStore, StoreError> {
        let group_and_names = (group, &self.names);
        let store =
            RedbStore::open_as_group(self.fs, &file.path, self.given, group_and_names, layout)?;
        match store.groups()?.as_slice() {
            [] => Ok(store),
            [one] if one == group => Ok(store),
            groups => Err(StoreError::Ambiguous {
                path: file.path.clone(),
                what: HOLDS_OTHER_GROUPS.to_owned(),
                candidates: groups.iter().map(describe_group).collect(),
                by: Choice::Path,
            }),
        }
    }

    /// Reads a file whose contents do not prove that it holds a log. `layout` is the layout of the
    /// other files, if one of them has a log. If no log was found in this file, `error` says why.
    fn read_unproven(
        &self,
        file: &StoreFile,
        group: &GroupId,
        layout: Option<&FileLayout>,
        error: Option<StoreError>,
    ) -> Result<Contents, StoreError> {
        if file.size_bytes == 0 {
            let state = layout.map(|layout| layout.empty_state(&self.names));
            return Ok(Contents::Empty(state.unwrap_or_default()));
        }
        let error = match (layout, error) {
            (None, Some(error)) => return Err(error),
            (_, error) => error,
        };
        let store = self.open_store(file, group, layout)?;
        match error.filter(|_| store.has_rows_outside_log()) {
            Some(error) => Err(error),
            None => Ok(Contents::Store(Box::new(store))),
        }
    }
}

impl LogSource for RedbDirectory {
    fn profile(&self) -> &'static Profile {
        self.profile
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(self.members.keys().cloned().collect())
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        match self.member(group)? {
            Contents::Store(store) => store.state(group),
            Contents::Empty(state) => Ok(state.clone()),
            Contents::Damaged(fault) => Err(fault.clone().in_group(group).into()),
        }
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        match self.member(group)? {
            Contents::Store(store) => store.entries(group, range),
            other => Ok(Box::new(other.damage(group).map(|fault| Err(fault.into())).into_iter())),
        }
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        match self.member(group)? {
            Contents::Store(store) => store.batches(group, range),
            _ => self.entries(group, range).map(batches_of),
        }
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        match self.member(group)? {
            Contents::Store(store) => store.heads(group, range),
            other => Ok(Box::new(other.damage(group).map(|fault| Err(fault.into())).into_iter())),
        }
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        match self.member(group)? {
            Contents::Store(store) => store.head_runs(group, range),
            other => Ok(Box::new(other.damage(group).map(|fault| Err(fault.into())).into_iter())),
        }
    }
}

impl RecordScan for RedbDirectory {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        let mut flow = ControlFlow::Continue(());
        for store in self.members.values().filter_map(Contents::store) {
            store.scan(&mut |record| {
                flow = visit(record);
                flow
            })?;
            if flow.is_break() {
                break;
            }
        }
        Ok(())
    }
}

impl Store for RedbDirectory {
    fn format(&self) -> Format {
        Format::Redb
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.faults.clone()
    }

    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.check_with(level, progress, None)
    }

    fn check_with_entries(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: &mut BatchListener<'_>,
    ) -> Result<Checked, StoreError> {
        self.check_with(Level::Full, progress, Some(listener))
    }

    fn space(&self) -> Result<Space, StoreError> {
        let mut all = Space::default();
        for store in self.members.values().filter_map(Contents::store) {
            all.add(store.space()?);
        }
        Ok(all)
    }

    fn encoding_doubt(&self) -> Option<String> {
        self.members.values().filter_map(Contents::store).find_map(Store::encoding_doubt)
    }

    fn unread(&self) -> Unread {
        self.members.values().filter_map(Contents::store).map(Store::unread).collect()
    }

    fn printed_layout(&self) -> Result<Option<PrintedLayout>, StoreError> {
        let stores = self.members.values().filter_map(Contents::store);
        let fields = |store: &&RedbStore| store.file_layout().described.map(|it| it.known_fields());
        let best = stores.max_by_key(|store| (fields(store), store.holds_something()));
        best.map_or(Ok(None), Store::printed_layout)
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        let named = |(group, contents): (&GroupId, &Contents)| {
            let group = group.name().unwrap_or_default().to_owned();
            let others =
                contents.store().map(Store::other_contents).unwrap_or_default().into_iter();
            others.map(move |(table, rows)| (format!("{group}/{table}"), rows)).collect::<Vec<_>>()
        };
        let inside = self.members.iter().flat_map(named);
        inside.chain(self.unrelated_files.tables.iter().cloned()).collect()
    }
}

/// The error for a directory in which no group has been written yet.
pub fn all_files_empty_error(files: &[StoreFile]) -> StoreError {
    StoreError::NotFound {
        path: files.first().map(|file| file.path.clone()).unwrap_or_default(),
        reason: "all of the files are empty".to_owned(),
        seen: files.iter().map(|file| file.path.display().to_string()).collect(),
    }
}

/// The finding for an empty file. redb opens such a file as a new database.
fn empty_file(file: &StoreFile) -> Finding {
    let found = "an empty file: a group that has no entries yet".to_owned();
    let place = Place { file: Arc::from(file.path.as_path()), offset_bytes: 0, len_bytes: 0 };
    let fault = Finding::note(Code::STRAY_FILES, found).at(place);
    fault.as_severity(Severity::Info)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_groups_only_if_their_names_differ_in_nothing_but_a_number() {
        let groups = |names: &[&'static str]| {
            let paths: Vec<&Path> = names.iter().map(Path::new).collect();
            let names = names_of(&RedbSchema::default(), &paths)?;
            let found = paths.iter().map(|path| group_of(&names, path));
            found.map(|one| Some(one?.name()?.to_owned())).collect::<Option<Vec<_>>>()
        };
        let wanted = Some(vec!["1".to_owned(), "12".to_owned()]);
        assert_eq!(groups(&["d/group-1.redb", "d/group-12.redb"]), wanted);
        assert_eq!(groups(&["d/group-1.redb", "d/other-2.redb"]), None);
        assert_eq!(groups(&["d/group-1.redb", "d/group-1.bak"]), None);
        assert_eq!(groups(&["a.redb", "b.redb"]), None);
        assert_eq!(groups(&["{}1.redb", "{}2.redb"]), None);
    }

    #[test]
    fn a_given_file_pattern_determines_the_groups() {
        let file_pattern = Some("shard_{}.db".to_owned());
        let given = RedbSchema { file_pattern, ..RedbSchema::default() };
        let names = names_of(&given, &[]).unwrap();
        assert_eq!(group_of(&names, Path::new("d/shard_eu.db")), Some(GroupId::named("eu")));
        assert_eq!(group_of(&names, Path::new("d/shard_.db")), None);
        assert_eq!(group_of(&names, Path::new("d/shard_eu.db.bak")), None);
    }
}
