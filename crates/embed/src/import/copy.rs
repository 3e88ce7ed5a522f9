//! Reads the old log, writes its copies, and compares them with it.

use std::ops::ControlFlow;
use std::path::Path;

use crate::builder::Settings;
use crate::program::missing_record;
use crate::{Error, Program};
use raftlog_model::{Entry, Fault, GroupId, IndexRange, LogState, Severity};
use raftlog_store::codec::ValueCodec;
use raftlog_store::embedded::{GroupLayout, Record, fold_records};
use raftlog_store::fastlog::{FastLogSink, FastLogStore};
use raftlog_store::open::open;
use raftlog_store::redb::other_tables::{self, Split};
use raftlog_store::target::Target;
use raftlog_store::{
    Format, Level, LogSink, LogSource, OpenOptions, RedbSchema, Store, StoreError,
};
use raftlog_vfs::FileKind;

const BATCH_BYTES: usize = 1 << 20;
const BATCH_ENTRIES: usize = 4096;

/// The old log, open and locked.
pub(super) struct Source<'s> {
    settings: &'s Settings,
    program: &'s Program,
    path: &'s Path,
    store: Box<dyn Store>,
}

/// One group of the old log.
struct OldGroup {
    state: LogState,
    layout: GroupLayout,
    /// The entries to copy. A crash during a purge may have left purged ones before them.
    range: IndexRange,
}

fn unstopped(_: u64) -> ControlFlow<()> {
    ControlFlow::Continue(())
}

impl<'s> Source<'s> {
    /// Opens the old log, and refuses it if it is damaged.
    pub(super) fn open(
        settings: &'s Settings,
        program: &'s Program,
        path: &'s Path,
    ) -> Result<Source<'s>, Error> {
        if !settings.fs.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::File) {
            let what = "expected a redb file, found a link or a directory. Name the file itself, or \
                        convert the log with the raftlog tool";
            return Err(Error::Import { path: path.to_owned(), what: what.to_owned() });
        }
        let source =
            Source { settings, program, path, store: open_as_program(settings, program, path)? };
        let checked = source.store.check(Level::Full, &mut unstopped)?;
        source.refuse_damage(source.store.opening_faults().iter().chain(&checked.faults))?;
        for group in source.store.groups()? {
            source.group(&group)?;
        }
        Ok(source)
    }

    pub(super) fn store(&self) -> &dyn Store {
        self.store.as_ref()
    }

    /// The names of the tables and keys that are not the log's.
    pub(super) fn others(&self) -> Result<Vec<String>, Error> {
        let tables = self.store.other_contents().into_iter();
        let mut names: Vec<_> = tables.map(|(name, _)| format!("the table {name:?}")).collect();
        if let Some(group) = self.store.groups()?.first() {
            let state = self.store.state(group)?;
            let keys = other_tables::other_keys(&state).into_iter();
            names.extend(keys.map(|key| format!("the key \"{}\"", key.escape_ascii())));
        }
        Ok(names)
    }

    fn refused(&self, what: String) -> Error {
        Error::Import { path: self.path.to_owned(), what }
    }

    fn refuse_damage<'f>(&self, faults: impl IntoIterator<Item = &'f Fault>) -> Result<(), Error> {
        match faults.into_iter().find(|fault| fault.severity == Severity::Error) {
            Some(fault) => Err(self.refused(format!(
                "expected a sound log, found: {fault}. Verify and repair it with the raftlog tool"
            ))),
            None => Ok(()),
        }
    }

    /// Reads the records of a group with the program's types.
    fn group(&self, id: &GroupId) -> Result<OldGroup, Error> {
        let (program, path) = (self.program, self.path);
        let mut state = self.store.state(id)?;
        let layout = program.layout(path, &state)?;
        let record = |record| layout.whole_record(&state, record);
        let vote = program.check_record(path, Record::Vote, record(Record::Vote), program.vote)?;
        let purged = program
            .check_record(path, Record::Purged, record(Record::Purged), program.purged)?
            .flatten();
        if let Some(missing) = missing_record(&state, &layout, (vote.as_ref(), purged)) {
            return Err(self.refused(format!(
                "{missing}. Name its table with `redb_tables`; an inspection of its state shows the \
                 keys that raftlog finds"
            )));
        }
        if layout.codec() == ValueCodec::Raw {
            state.schema = state.schema.map(|schema| program.schema_name(schema, ValueCodec::Raw));
            (state.hard, state.compacted) = (vote.unwrap_or_default(), purged);
        }
        let first = purged.and_then(|purged| purged.index.next()).unwrap_or_default();
        let range = IndexRange::new(first, IndexRange::ALL.last()).unwrap_or(IndexRange::ALL);
        Ok(OldGroup { state, layout, range })
    }

    /// Copies the log, and publishes the copy if it equals the log.
    pub(super) fn copy_log(&self, target: Target, is_split: bool) -> Result<(), Error> {
        let mut sink = Box::new(FastLogSink::create(target, None)?);
        for id in self.store.groups()? {
            let OldGroup { mut state, layout, range } = self.group(&id)?;
            fold_records(&mut state, self.store(), &id);
            if is_split {
                // The functions for other tables know the schema by the name that it has in redb.
                let schema = std::mem::replace(&mut state.schema, self.store.state(&id)?.schema);
                state = other_tables::after_split(state, self.store());
                state.schema = schema;
            }
            sink.begin_group(&id, &state)?;
            let (mut batch, mut bytes) = (Vec::new(), 0);
            for located in self.store.entries(&id, range)? {
                let located = located?;
                self.refuse_damage(&located.faults)?;
                let term = self.program.check_entry(self.path, &layout, &located.entry)?.term;
                bytes += located.entry.payload_bytes().len();
                // The reader knows no terms in a codec that it cannot read.
                let is_raw = layout.codec() == ValueCodec::Raw;
                batch.push(if is_raw { Entry { term, ..located.entry } } else { located.entry });
                if bytes >= BATCH_BYTES || batch.len() >= BATCH_ENTRIES {
                    sink.append(&std::mem::take(&mut batch))?;
                    bytes = 0;
                }
            }
            sink.append(&batch)?;
        }
        let sealed = sink.seal()?;
        if let Some(difference) = self.difference(&sealed.partial())? {
            let copy = sealed.set_aside()?;
            return Err(self.refused(format!(
                "its copy {} differs in {difference}. The log is unchanged",
                copy.display()
            )));
        }
        Ok(sealed.publish().map(drop)?)
    }

    pub(super) fn copy_other_tables(&self, target: Target) -> Result<(), Error> {
        Ok(other_tables::split(self.store(), target, &mut unstopped)?.publish().map(drop)?)
    }

    /// Whether the redb file at `path` holds exactly the other tables.
    pub(super) fn is_split_into(&self, path: &Path) -> Result<bool, Error> {
        let split = Split::read(&self.settings.fs, self.store(), &mut unstopped)?;
        Ok(split.difference_at(path, &mut unstopped)?.is_none())
    }

    /// The first thing in which the FastLog at `path` differs from the log. Entries and records are
    /// compared in the bytes that the program reads.
    pub(super) fn difference(&self, path: &Path) -> Result<Option<String>, Error> {
        let copy = FastLogStore::open(&self.settings.fs, path)?;
        if let Some(fault) =
            copy.opening_faults().iter().find(|fault| fault.severity == Severity::Error)
        {
            return Err(StoreError::from(fault.clone()).into());
        }
        if copy.groups()? != self.store.groups()? {
            return Ok(Some("their groups".to_owned()));
        }
        for id in copy.groups()? {
            let (old, state) = (self.group(&id)?, copy.state(&id)?);
            let layout = self.program.layout(path, &state)?;
            let lookup = |index| {
                Some(copy.entries(&id, IndexRange::single(index)).ok()?.next()?.ok()?.entry)
            };
            let records = [
                (Record::Vote, "the vote"),
                (Record::Committed, "the commit index"),
                (Record::Purged, "the last purged entry"),
                (Record::Members, "the members"),
                (Record::Snapshot, "the snapshot"),
            ];
            for (record, name) in records {
                let key = old.layout.key(&old.state, record);
                let copied = layout.record(&state, record, &lookup).map_err(Error::Codec)?;
                let is_of_log = other_tables::is_log_key(&old.state, &key);
                if is_of_log && copied.as_deref() != old.layout.whole_record(&old.state, record) {
                    return Ok(Some(name.to_owned()));
                }
            }
            let mut copied = copy.entries(&id, IndexRange::ALL)?;
            for entry in self.store.entries(&id, old.range)? {
                let (entry, found) = (entry?.entry, copied.next().transpose()?);
                let found =
                    found.map(|found| found.entry).filter(|found| found.index == entry.index);
                if found
                    .is_none_or(|found| layout.row(&found, None) != old.layout.row(&entry, None))
                {
                    return Ok(Some(format!("entry {}", entry.index)));
                }
            }
            if let Some(extra) = copied.next().transpose()? {
                return Ok(Some(format!("entry {}", extra.entry.index)));
            }
        }
        Ok(None)
    }
}

/// Opens the old log with the tables that its entries show. If that finds no log in the program's
/// codec, opens it with the program's codec and tables: a young log can look like another codec.
fn open_as_program(
    settings: &Settings,
    program: &Program,
    path: &Path,
) -> Result<Box<dyn Store>, Error> {
    let open_with = |redb: RedbSchema| {
        let options =
            OpenOptions { format: Some(Format::Redb), alone: true, redb, ..OpenOptions::default() };
        open(&settings.fs, settings.clock.as_ref(), path, &options).map(|opened| opened.store)
    };
    let is_in_codec = |store: &dyn Store| {
        let fits = |group: &GroupId| {
            store.state(group).is_ok_and(|state| program.layout(path, &state).is_ok())
        };
        store.groups().is_ok_and(|groups| groups.iter().all(fits))
    };
    let tables = &settings.tables;
    let (pattern, name) =
        tables.logs.clone().map_or((None, None), |logs| match logs.contains("{}") {
            true => (Some(logs), None),
            false => (None, Some(logs)),
        });
    let open_given = || {
        open_with(RedbSchema {
            schema: tables.schema.clone(),
            logs_table: name.clone(),
            group_pattern: pattern.clone(),
            conf_table: tables.records.clone(),
            codec: Some(program.codec),
            file_pattern: None,
        })
    };
    // Types that raftlog cannot read may look like others that it can, so nothing is guessed then.
    let is_raw_and_named =
        program.codec == ValueCodec::Raw && (tables.logs.is_some() || tables.schema.is_some());
    if is_raw_and_named {
        return Ok(open_given()?);
    }
    if let Some(Ok(store)) = tables.logs.is_some().then(open_given)
        && is_in_codec(store.as_ref())
        && store
            .groups()?
            .iter()
            .all(|group| store.state(group).is_ok_and(|state| state.bounds.is_none()))
    {
        // Without entries, the contents say less than the program does.
        return Ok(store);
    }
    Ok(match open_with(RedbSchema::default()) {
        Ok(store) if is_in_codec(store.as_ref()) => store,
        // A log in another codec gets the more helpful error when its groups are read.
        Ok(store) => open_given().unwrap_or(store),
        Err(_) => open_given()?,
    })
}
