//! Recovers the logs of a directory with one redb file for each group. Each file is searched
//! separately. The group's name is part of the file name.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use crate::api::{
    Choice, Entries, Format, LogSource, Names, RedbOrigin, RedbSchema, StoreError, StoreFile,
    describe_group,
};
use crate::formats::redb::directory::{
    HOLDS_OTHER_GROUPS, UnrelatedFiles, all_files_empty_error, group_of, names_of,
};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::origin;
use crate::formats::redb::read::{FileLayout, RedbStore};
use crate::formats::redb::salvage::RedbSalvage;
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::write::RedbDirectorySink;
use crate::new_store::{LogSink, Sealed, Target};
use crate::salvage::{Remnant, Salvage, Salvaged, StateOrigin};
use raftlog_model::{Code, Finding, GroupId, LogState, Place};
use raftlog_vfs::{Fs, Held};

/// A directory with one redb file for each group, some of them damaged.
pub(crate) struct RedbDirectorySalvage {
    /// What is left of each group's file.
    contents_by_group: BTreeMap<GroupId, Contents>,
    /// The layout of the files.
    layout: FileLayout,
    /// The name pattern of the files.
    names: Names,
    files: Vec<StoreFile>,
    mended: Vec<Place>,
    /// Faults in headers or file sizes. A repair writes new files without them.
    renewed: Vec<Finding>,
    unrelated: UnrelatedFiles,
    _locks: Vec<Option<Box<dyn Held>>>,
}

/// What is left of a group's file.
enum Contents {
    /// A log, and the name of its group inside the file.
    Log(Arc<RedbSalvage>, GroupId),
    /// No entry: none was written, or none can be read.
    NoEntry(Box<(LogState, Salvaged)>),
}

impl RedbDirectorySalvage {
    /// Opens the `files`, each with its lock, and searches them for everything that is left.
    /// `unrelated` describes the files in the directory that belong to no group.
    ///
    /// # Errors
    /// The error of [`RedbSalvage::open`] if nothing is left of any file; `Ambiguous` if the files
    /// have different schemas.
    pub(crate) fn open(
        fs: &dyn Fs,
        files: Vec<(StoreFile, Option<Box<dyn Held>>)>,
        given: &RedbSchema,
        mut unrelated: UnrelatedFiles,
    ) -> Result<RedbDirectorySalvage, StoreError> {
        let (files, locks): (Vec<StoreFile>, Vec<_>) = files.into_iter().unzip();
        let paths: Vec<&Path> = files.iter().map(|file| file.path.as_path()).collect();
        let names = names_of(given, &paths).unwrap_or_else(|| Names::of_pattern("{}"));
        let (mut logs, mut others) = (Vec::new(), Vec::new());
        for file in &files {
            match salvage_file(fs, file, given)? {
                Ok(salvage) => logs.push((file, salvage)),
                Err(error) => others.push((file, error)),
            }
        }
        let Some(layout) = logs.iter().map(|(_, salvage)| salvage.file_layout()).next() else {
            let first = others.into_iter().find_map(|(_, error)| error);
            return Err(first.unwrap_or_else(|| all_files_empty_error(&files)));
        };
        let group = |file: &StoreFile| group_of(&names, &file.path).unwrap_or(GroupId::Unnamed);
        let mended = logs.iter().flat_map(|(_, log)| log.mended().to_vec()).collect();
        let renewed = logs.iter().flat_map(|(_, log)| log.renewed().to_vec()).collect();
        let mut contents_by_group = BTreeMap::new();
        logs.iter().for_each(|(_, log)| unrelated.faults.extend_from_slice(log.left_out()));
        for (file, salvage) in logs {
            contents_by_group.insert(group(file), check_log(file, salvage, layout.schema)?);
        }
        for (file, error) in others {
            let group = group(file);
            let state = state_without_entry(fs, file, (given, &group, &names), (&layout, error))?;
            contents_by_group.insert(group, Contents::NoEntry(Box::new(state)));
        }
        let _locks = locks;
        Ok(RedbDirectorySalvage {
            contents_by_group,
            layout,
            names,
            files,
            mended,
            renewed,
            unrelated,
            _locks,
        })
    }
}

/// Recovers one file independently of the others. If nothing is left, the inner error holds the
/// reason, or `None` if the file is empty or has only empty tables.
fn salvage_file(
    fs: &dyn Fs,
    file: &StoreFile,
    given: &RedbSchema,
) -> Result<Result<RedbSalvage, Option<StoreError>>, StoreError> {
    if file.size_bytes == 0 {
        return Ok(Err(None));
    }
    let has_other_rows =
        |it: &RedbSalvage| it.other_tables.iter().any(|table| table.definition.rows > 0);
    match RedbSalvage::open(fs, &file.path, given, None).map_err(StoreError::without_candidates) {
        Ok(mut salvage) if salvage.holds_something() || has_other_rows(&salvage) => {
            salvage.check_other_tables()?;
            Ok(Ok(salvage))
        }
        Ok(_) => Ok(Err(None)),
        Err(error @ (StoreError::Fault(_) | StoreError::NotFound { .. })) => Ok(Err(Some(error))),
        Err(error) => Err(error),
    }
}

/// Checks that a file has the common schema and holds one group.
fn check_log(
    file: &StoreFile,
    salvage: RedbSalvage,
    schema: &'static Schema,
) -> Result<Contents, StoreError> {
    let (groups, found) = (salvage.groups(), salvage.file_layout().schema.name());
    let (what, candidates) = match groups.as_slice() {
        _ if found != schema.name() => {
            let common = schema.name();
            let what = format!(
                "this file has schema {found}, the other files have {common}; run the command on \
                 this file alone"
            );
            (what, Vec::new())
        }
        [inner_group] => return Ok(Contents::Log(Arc::new(salvage), inner_group.clone())),
        groups => (HOLDS_OTHER_GROUPS.to_owned(), groups.iter().map(describe_group).collect()),
    };
    Err(StoreError::Ambiguous { path: file.path.clone(), what, candidates, by: Choice::Path })
}

/// The state and the damage of a file in which no entry was found. `error` is the reason, or `None`
/// if the file is empty or has only empty tables.
fn state_without_entry(
    fs: &dyn Fs,
    file: &StoreFile,
    (given, group, names): (&RedbSchema, &GroupId, &Names),
    (layout, error): (&FileLayout, Option<StoreError>),
) -> Result<(LogState, Salvaged), StoreError> {
    let state = layout.empty_state(names);
    let error = match error {
        _ if file.size_bytes == 0 => return Ok((state, Salvaged::default())),
        Some(StoreError::Fault(fault)) => fault,
        // The tables of a sound file may hold too little to be recognised as a log. So this file is
        // read again, using the layout that was found in the other files.
        error => {
            match RedbStore::open_as_group(fs, &file.path, given, (group, names), Some(layout)) {
                Ok(store) => {
                    return match error {
                        // A file with other tables and no log is another program's database.
                        Some(error) if store.has_rows_outside_log() => Err(error),
                        _ => Ok((store.state(group)?, Salvaged::default())),
                    };
                }
                Err(StoreError::Fault(fault)) => fault,
                Err(error) => return Err(error),
            }
        }
    };
    let mut salvaged = Salvaged {
        state: StateOrigin::Lost,
        open_begin: true,
        open_end: Some(None),
        ..Salvaged::default()
    };
    salvaged.add_dropped(error.in_group(group));
    let found = format!("nothing can be read from {}", file.path.display());
    salvaged.add_dropped(Finding::note(Code::DAMAGED_DATABASE, found).in_group(group));
    Ok((state, salvaged))
}

impl RedbDirectorySalvage {
    fn logs(&self) -> impl Iterator<Item = (&GroupId, &Arc<RedbSalvage>)> {
        self.contents_by_group.iter().filter_map(|(group, contents)| match contents {
            Contents::Log(salvage, _) => Some((group, salvage)),
            Contents::NoEntry(_) => None,
        })
    }
}

/// Puts the name of their group's file before those of `tables`.
fn in_group(group: &GroupId, tables: Vec<(String, u64)>) -> impl Iterator<Item = (String, u64)> {
    let group = group.name().unwrap_or_default().to_owned();
    tables.into_iter().map(move |(table, rows)| (format!("{group}/{table}"), rows))
}

impl Salvage for RedbDirectorySalvage {
    fn format(&self) -> Format {
        Format::Redb
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn redb(&self) -> Option<RedbOrigin> {
        let schema = self.layout.schema.name().to_owned();
        let files = Some(self.names.clone());
        let tables = origin::table_options(self.layout.schema, &self.layout.layout);
        Some(RedbOrigin { schema, format: None, files, tables })
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        let inside = self.logs().flat_map(|(group, log)| in_group(group, log.other_contents()));
        inside.chain(self.unrelated.tables.iter().cloned()).collect()
    }

    fn kept_contents(&self) -> Vec<(String, u64)> {
        self.logs().flat_map(|(group, log)| in_group(group, log.kept_contents())).collect()
    }

    fn contents_beside(&self) -> &[(String, u64)] {
        &self.unrelated.tables
    }

    fn may_lack_groups(&self) -> bool {
        self.logs().any(|(_, salvage)| salvage.may_lack_groups())
    }

    fn sink(&self, target: &Target) -> Result<Option<Box<dyn LogSink>>, StoreError> {
        let logs: BTreeMap<_, _> =
            self.logs().map(|(group, it)| (group.clone(), Arc::clone(it))).collect();
        let sink = RedbDirectorySink::create(
            target.clone(),
            self.layout.schema,
            (self.names.clone(), None),
        )?;
        Ok(Some(Box::new(sink.with_other_tables(Box::new(move |group, file| {
            logs.get(group).map_or(Ok(()), |salvage| salvage.copy_other_tables(file))
        })))))
    }

    fn difference_beside_log(
        &self,
        written: &Sealed,
        fs: &dyn Fs,
    ) -> Result<Option<String>, StoreError> {
        let path = |group| written.partial().join(self.names.table(group).unwrap_or_default());
        let mut all = self.logs().map(|(group, salvage)| salvage.difference_in(fs, &path(group)));
        all.find_map(Result::transpose).transpose()
    }

    fn renewed(&self) -> &[Finding] {
        &self.renewed
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn left_out(&self) -> &[Finding] {
        &self.unrelated.faults
    }

    fn groups(&self) -> Vec<GroupId> {
        self.contents_by_group.keys().cloned().collect()
    }

    fn state(&self, group: &GroupId) -> LogState {
        match self.contents_by_group.get(group) {
            Some(Contents::Log(salvage, inner_group)) => {
                let state = salvage.state(inner_group);
                let note = RedbNote::read(&state.note).with_files(Some(self.names.clone()));
                LogState { note: note.write(), ..state }
            }
            Some(Contents::NoEntry(found)) => found.0.clone(),
            None => LogState::default(),
        }
    }

    fn salvaged(&self, group: &GroupId) -> &Salvaged {
        match self.contents_by_group.get(group) {
            Some(Contents::Log(salvage, inner_group)) => salvage.salvaged(inner_group),
            Some(Contents::NoEntry(found)) => &found.1,
            None => Salvaged::empty(),
        }
    }

    fn remnant(&self, group: &GroupId) -> Result<Remnant, StoreError> {
        let state = self.state(group);
        match self.contents_by_group.get(group) {
            Some(Contents::Log(salvage, inner)) => Ok(Remnant { state, ..salvage.remnant(inner)? }),
            _ => Ok(Remnant::new(state, self.salvaged(group))),
        }
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        match self.contents_by_group.get(group) {
            Some(Contents::Log(salvage, inner_group)) => salvage.entries(inner_group),
            _ => Ok(Box::new(std::iter::empty())),
        }
    }
}
