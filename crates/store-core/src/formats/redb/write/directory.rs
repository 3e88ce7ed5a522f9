//! Writes a directory with one redb file per group, one file at a time.

use std::path::{Component, Path, PathBuf};

use crate::api::{EntryBatch, Names, Profile, RedbFormat, StoreError};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::write::RedbSink;
use crate::formats::redb::write::target_schema::TargetSchema;
use crate::new_store::{LogSink, PartialTarget, Sealed, Target};
use raftlog_model::{Entry, GroupId, LogState};

/// Writes the tables that a group's file has besides its log.
type OtherTables = Box<dyn Fn(&GroupId, &mut RedbSink) -> Result<(), StoreError> + Send + Sync>;

/// A directory of redb files that is being written.
pub(crate) struct RedbDirectorySink {
    schema: &'static Schema,
    names: Names,
    /// The file format of all files. If `None`, each file gets the format in which its group was
    /// read.
    format: Option<RedbFormat>,
    /// The file that is being written, and its group.
    current: Option<(GroupId, RedbSink)>,
    other_tables: Option<OtherTables>,
    files: u64,
    bytes: u64,
    partial: PartialTarget,
}

impl RedbDirectorySink {
    /// Creates an empty directory under the target's temporary name, for logs in `schema`.
    pub(crate) fn create(
        target: Target,
        schema: &'static Schema,
        (names, format): (Names, Option<RedbFormat>),
    ) -> Result<RedbDirectorySink, StoreError> {
        let partial = PartialTarget::directory(target)?;
        Ok(RedbDirectorySink {
            schema,
            names,
            format,
            current: None,
            other_tables: None,
            files: 0,
            bytes: 0,
            partial,
        })
    }

    pub(in crate::formats::redb) fn with_other_tables(
        self,
        write: OtherTables,
    ) -> RedbDirectorySink {
        RedbDirectorySink { other_tables: Some(write), ..self }
    }

    /// Closes the current file, if there is one.
    fn finish_file(&mut self) -> Result<(), StoreError> {
        let Some((_, mut file)) = self.current.take() else { return Ok(()) };
        let bytes = file.close()?;
        file.partial.keep();
        self.files += 1;
        self.bytes = self.bytes.saturating_add(bytes);
        Ok(())
    }

    fn target_schema(&self) -> TargetSchema<'_> {
        TargetSchema { schema: self.schema, path: self.partial.target().path() }
    }
}

/// The name of a group's file. Refuses a name that would escape the directory.
pub fn file_name(
    names: &Names,
    target: &TargetSchema<'_>,
    group: &GroupId,
) -> Result<PathBuf, StoreError> {
    let name = names.table(group).unwrap_or_default();
    let mut parts = Path::new(&name).components();
    match (parts.next(), parts.next()) {
        (Some(Component::Normal(part)), None) if part == name.as_str() => Ok(PathBuf::from(name)),
        _ => {
            let what = format!("a file cannot have the name \"{}\"", name.escape_debug());
            Err(target.refused(what, "choose one group with --group; it is written as one file"))
        }
    }
}

/// The id that a group has inside its own file. It is unnamed there, unless the schema requires a
/// group name in its table names.
pub fn group_in_file<'g>(schema: &Schema, note: &RedbNote, group: &'g GroupId) -> &'g GroupId {
    if note.described.is_some() {
        return &GroupId::Unnamed;
    }
    let table_names = &note.layout.as_ref().unwrap_or(&schema.layout).logs.names;
    match table_names.table(&GroupId::Unnamed) {
        Some(_) => &GroupId::Unnamed,
        None => group,
    }
}

impl LogSink for RedbDirectorySink {
    fn profile(&self) -> &'static Profile {
        schemas::profile_of_files(self.schema)
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        if self.current.as_ref().is_some_and(|(before, _)| before >= group) {
            return Err(self.target_schema().out_of_order("groups are out of order".to_owned()));
        }
        self.finish_file()?;
        let note = RedbNote::read(&state.note);
        let format = self.format.unwrap_or_else(|| note.format(self.schema));
        let inside = group_in_file(self.schema, &note, group);
        let path = self.partial.path().join(file_name(&self.names, &self.target_schema(), group)?);
        let created = PartialTarget::file_at(self.partial.target().clone(), path)?;
        let mut file = RedbSink::in_file(created, (self.schema, format))?;
        self.other_tables.iter().try_for_each(|write| write(group, &mut file))?;
        file.begin_group(inside, state)?;
        self.current = Some((group.clone(), file));
        Ok(())
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        match &mut self.current {
            Some((_, file)) => file.append(batch),
            None => {
                let what = "entries before any group".to_owned();
                Err(self.target_schema().out_of_order(what))
            }
        }
    }

    fn append_batch(&mut self, batch: &EntryBatch) -> Result<(), StoreError> {
        match &mut self.current {
            Some((_, file)) => file.append_batch(batch),
            None => Err(self.target_schema().out_of_order("entries before any group".to_owned())),
        }
    }

    fn seal(mut self: Box<Self>) -> Result<Sealed, StoreError> {
        self.finish_file()?;
        self.partial.seal(self.files, self.bytes)
    }
}
