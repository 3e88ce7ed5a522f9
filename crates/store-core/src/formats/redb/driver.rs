//! The [`Driver`] for Raft logs in redb databases: detection, opening, salvage and writing.

use std::path::Path;

use crate::api::{
    Format, Profile, RedbFormat, RedbSchema, SinkOptions, Store, StoreError, StoreFile,
};
use crate::containers::btree::Catcher;
use crate::formats::content::Content;
use crate::formats::driver::{Driver, FileStart, LogRules, Opening, Writing};
use crate::formats::redb::described::{
    ConfirmedLayout, SCHEMA_NAME, without_optional_layout, without_recorded_layout,
};
use crate::formats::redb::format::{HEADER_BYTES, Header, MAGIC};
use crate::formats::redb::links::RedbLinks;
use crate::formats::redb::lock::lock_file;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::salvage::open_salvage;
use crate::formats::redb::{
    RedbDirectory, RedbDirectorySalvage, RedbDirectorySink, RedbSink, RedbStore, UnrelatedFiles,
    name_pattern_of, origin, recognise, refuse_group, schemas, unread,
};
use crate::new_store::{LogSink, Target, placeholder};
use crate::salvage::Salvage;
use raftlog_model::rules::PurgeMark;
use raftlog_model::{Dialect, GroupId, LogState, Memberships, SharedBytes};
use raftlog_vfs::Held;

pub struct RedbDriver;

impl Driver for RedbDriver {
    fn format(&self) -> Format {
        Format::Redb
    }

    fn profile(&self, options: &SinkOptions) -> Option<&'static Profile> {
        let schema = schemas::of_target(options);
        Some(match options.redb_files {
            Some(_) => schemas::profile_of_files(schema),
            None => &schema.profile,
        })
    }

    fn log_rules(&self, schema: &str) -> Option<LogRules> {
        if schema == SCHEMA_NAME {
            // The program may keep its members and its purge mark anywhere.
            return Some(LogRules {
                memberships: Memberships { must: &[], dialect: Dialect::Any },
                terms_may_fall: false,
                purge_mark: PurgeMark::Elsewhere,
                log_has_initial_members: false,
            });
        }
        let schema = schemas::named(schema)?;
        let codec = schema.codec;
        Some(LogRules {
            memberships: Memberships {
                must: schema.profile.memberships,
                dialect: codec.membership_dialect(),
            },
            terms_may_fall: schema.terms_may_fall,
            // Programs on openraft store the applied state themselves, so the purge mark (the id of
            // the last purged entry) is enough for them to start. Other programs need a snapshot of
            // the purged entries, which is what `PurgeMark::Nothing` means.
            purge_mark: if codec.is_of_openraft() { PurgeMark::Enough } else { PurgeMark::Nothing },
            log_has_initial_members: !codec.is_of_raft_rs(),
        })
    }

    /// At startup, openraft reads the purge mark (the id of the last purged entry). So the mark is
    /// required, unless the log has no stable keys at all. In that case the program keeps its
    /// stable keys and its purge mark in another store. A mark that raftlog cannot read is treated
    /// like a mark in another store.
    fn purge_mark(&self, usual: PurgeMark, state: &LogState) -> PurgeMark {
        match usual {
            PurgeMark::Enough if unread::may_have_purge_mark(state) => PurgeMark::Elsewhere,
            PurgeMark::Enough if !state.stable.is_empty() => PurgeMark::NeededOrDerived,
            usual => usual,
        }
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        if let Some(found) = placeholder::Placeholder::parse(file.fs, file.path, file.head) {
            return Ok(Some(Content::Placeholder(found.fastlog)));
        }
        Ok(recognise(file.head).map(|evidence| Content::Store(Format::Redb, evidence)))
    }

    fn writing(&self, file: &FileStart<'_>) -> Option<Writing> {
        let header = Header::read(file.head).filter(|header| header.magic == MAGIC)?;
        Some(Writing::Tree(Box::new(Catcher::new(RedbLinks(header.geometry))), HEADER_BYTES))
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let fs = opening.fs.as_ref();
        let given = &opening.options.redb;
        // A trial without locks shows whether the log should be read without the layout in `given`.
        let open_unlocked = |given: &RedbSchema| -> Result<Box<dyn Store>, StoreError> {
            if is_directory(opening) {
                let files = opening.files.iter().map(|file| (file.clone(), None)).collect();
                return Ok(Box::new(RedbDirectory::open(fs, opening.store, files, given)?));
            }
            Ok(Box::new(RedbStore::open(fs, opening.store, given, None)?))
        };
        let without_layout = if ConfirmedLayout::is_in(given) {
            without_recorded_layout(given, open_unlocked)?
        } else {
            without_optional_layout(given, open_unlocked)
        };
        let given = without_layout.as_ref().unwrap_or(given);
        if is_directory(opening) {
            let files = locked_files(opening)?;
            let mut store = RedbDirectory::open(fs, opening.store, files, given)?;
            // The whole directory is one store, so this store also reports the files that belong to
            // no group.
            store.set_beside(take_unrelated_files(opening)?);
            opening.evidence.extend(store.evidence());
            return Ok(Box::new(store));
        }
        let lock = lock(opening, opening.store)?;
        let mut store = if opening.options.whole_rows {
            RedbStore::open_with_whole_rows(fs, opening.store, given, lock)?
        } else {
            RedbStore::open(fs, opening.store, given, lock)?
        };
        if is_only_group(opening) {
            store.set_beside(take_unrelated_files(opening)?);
        }
        opening.evidence.extend_from_slice(store.evidence());
        Ok(Box::new(store))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let fs = opening.fs.as_ref();
        let given = &opening.options.redb;
        if is_directory(opening) {
            let files = locked_files(opening)?;
            let beside = take_unrelated_files(opening)?;
            return Ok(Box::new(RedbDirectorySalvage::open(fs, files, given, beside)?));
        }
        let lock = lock(opening, opening.store)?;
        let beside =
            if is_only_group(opening) { Some(take_unrelated_files(opening)?) } else { None };
        open_salvage(fs, opening.store, (given, lock), beside)
    }

    fn target_notes(&self, options: &SinkOptions) -> Vec<String> {
        let schema = schemas::of_target(options);
        let format = match (options.redb_format, &options.redb_files) {
            (None, Some(_)) => "each file keeps the file format (2 or 3) of its source",
            (Some(RedbFormat::V2), _) => {
                "file format 2: for applications on redb 2; redb 3 and newer refuse it"
            }
            (Some(RedbFormat::V3OfRedb2), _) => "file format 3 as redb 2.6 writes it",
            _ => "file format 3: needs redb 3.0 or newer; redb 2 panics on it",
        };
        let mut notes = vec![format.to_owned()];
        let is_only_an_encoding =
            schemas::all().any(|other| !other.known && other.name() == schema.name());
        if is_only_an_encoding {
            let entries = match schema.codec {
                crate::codec::ValueCodec::RaftLog => "are hashicorp/raft's Log in msgpack",
                // Such a schema takes only logs that were read in it.
                _ => "keep the encoding in which the application wrote them",
            };
            notes.push(format!("schema {}: the entries {entries}", schema.name()));
        } else if schema.name() != schemas::default().name() {
            notes.push(format!("schema {}: {}", schema.name(), schema.project));
        }
        if let Some(files) = &options.redb_files {
            notes.push(format!("a directory with one file for each group: {}", files.pattern()));
        }
        notes
    }

    fn note_in_target(&self, options: &SinkOptions, state: &LogState) -> SharedBytes {
        origin::note_in_redb(options, state)
    }

    fn refuse_group(
        &self,
        options: &SinkOptions,
        target: &Path,
        group: (&GroupId, &LogState),
    ) -> Result<(), StoreError> {
        let schema = schemas::of_target(options);
        let (_, state) = group;
        let note = RedbNote::read(&state.note);
        if options.redb_format.is_some_and(|format| note.in_format(schema, format).is_none()) {
            return Err(StoreError::Refused {
                path: target.to_owned(),
                what:
                    "the rows or records of this log are tuples, whose bytes differ between redb 2 \
                       and newer releases"
                        .to_owned(),
                next_step: "omit --redb-format, and let the application convert its file"
                    .to_owned(),
            });
        }
        refuse_group((schema, options.redb_files.as_ref()), target, group)
    }

    fn create_sink(
        &self,
        target: Target,
        options: &SinkOptions,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        let schema = schemas::of_target(options);
        let format = options.redb_format;
        match &options.redb_files {
            Some(names) => {
                let files = (names.clone(), format);
                Ok(Box::new(RedbDirectorySink::create(target, schema, files)?))
            }
            None => Ok(Box::new(RedbSink::create(target, schema, format.unwrap_or_default())?)),
        }
    }
}

/// Waits until no program is writing to the file at `path`, and keeps writers out.
fn lock(opening: &Opening<'_>, path: &Path) -> Result<Option<Box<dyn Held>>, StoreError> {
    lock_file(opening.fs.as_ref(), opening.clock, path, opening.timeout())
}

/// Whether the store is a directory with a file for each group.
fn is_directory(opening: &Opening<'_>) -> bool {
    opening.files.iter().any(|file| file.path != opening.store)
}

/// Whether the operator named a directory whose only redb file is named like the file of a group,
/// such as `group-7.redb`. The other files in the directory are then reported, as for a directory
/// with several groups.
fn is_only_group(opening: &Opening<'_>) -> bool {
    opening.named != opening.store && name_pattern_of(opening.store).is_some()
}

/// Removes the findings about unrelated files from the description, because the store reports them
/// from now on.
fn take_unrelated_files(opening: &mut Opening<'_>) -> Result<UnrelatedFiles, StoreError> {
    let unrelated = opening.findings.extract_if(.., |finding| finding.advice.is_none());
    UnrelatedFiles::new(opening.fs.as_ref(), unrelated.collect(), &opening.options.redb)
}

/// A file, and its lock if the file system has locks.
type LockedFile = (StoreFile, Option<Box<dyn Held>>);

fn locked_files(opening: &Opening<'_>) -> Result<Vec<LockedFile>, StoreError> {
    let locked = |file: &StoreFile| Ok((file.clone(), lock(opening, &file.path)?));
    opening.files.iter().map(locked).collect()
}
