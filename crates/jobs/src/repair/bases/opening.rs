//! Opens a damaged log together with its bases.
//!
//! Entries can be compared only if they are read in the same way, and damage can hide the format or
//! the encoding on either side. So a base is read like the node if that yields entries, and a redb
//! file that cannot be opened is tried again in the encoding of a base.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_store::{
    DamagedStore, Format, Found, OpenError, OpenOptions, OpenStore, RedbSchema, StoreError,
};
use raftlog_vfs::{Clock, Fs};

use crate::backup;
use crate::node::watching;
use crate::repair::bases::{Base, BaseReader, Bases, OpenBase, Source, Unused, UnusedKind};
use crate::source::{NamedSource, Unpacked};

/// Opens a damaged store together with its bases.
#[derive(Clone, Copy)]
pub(crate) struct Opening<'o> {
    pub fs: &'o Arc<dyn Fs>,
    pub clock: &'o dyn Clock,
    pub options: &'o OpenOptions,
    pub bases: &'o [PathBuf],
    /// Where backups are unpacked.
    pub scratch: &'o Path,
}

impl Opening<'_> {
    /// A base that cannot be opened is no error here, and the repair reports why it was not used.
    pub fn open(
        self,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<(DamagedStore, Bases), OpenError> {
        let error = match self.open_damaged(self.fs, path, self.options, observer) {
            Ok(damaged) => {
                let bases = self.open_bases(Some(Source::Salvage(&*damaged.salvage)), observer)?;
                return Ok((damaged, bases));
            }
            Err(error) => error,
        };
        let is_redb = error.description().is_some_and(|found| found.format == Format::Redb);
        if !is_redb || error.is_locked() || self.options.redb != RedbSchema::default() {
            return Err(error);
        }
        // The damage may hide the encoding of the entries, which a base shows.
        let mut bases = self.open_bases(None, observer)?;
        for base in &mut bases.0 {
            if let Ok(opened) = &base.opened
                && let Some(redb) = opened.encoding()
            {
                base.shows_encoding = true;
                let options = OpenOptions { redb, ..self.options.clone() };
                // If this fails too, the first error is reported.
                let damaged =
                    self.open_damaged(self.fs, path, &options, observer).or(Err(error))?;
                return Ok((damaged, bases));
            }
        }
        Err(error)
    }

    fn open_damaged(
        self,
        fs: &Arc<dyn Fs>,
        path: &Path,
        options: &OpenOptions,
        observer: &mut dyn Observer,
    ) -> Result<DamagedStore, OpenError> {
        watching(observer, |watch| DamagedStore::open(fs, self.clock, path, options, watch))
    }

    /// `own` is the node's log, if that is open.
    fn open_bases(
        self,
        own: Option<Source<'_>>,
        observer: &mut dyn Observer,
    ) -> Result<Bases, StoreError> {
        let mut bases = Vec::new();
        for path in self.bases {
            let opened = match self.open_base(path, own, observer) {
                Ok(opened) => Ok(opened),
                Err(Unopened::Unused(unused)) => Err(unused),
                Err(Unopened::Stopped) => return Err(StoreError::Stopped),
            };
            bases.push(Base { path: path.clone(), opened, shows_encoding: false });
        }
        Ok(Bases(bases))
    }

    fn open_base(
        self,
        path: &Path,
        own: Option<Source<'_>>,
        observer: &mut dyn Observer,
    ) -> Result<OpenBase, Unopened> {
        let options = OpenOptions { format: None, live: false, ..self.options.clone() };
        let source = NamedSource::stopped(self.fs, path, &options);
        let NamedSource { fs, path, found } = match source.unpack(self.scratch, observer)? {
            Unpacked::Files(source) => *source,
            Unpacked::Node(mounted) => NamedSource::stopped(&mounted.fs, &mounted.path, &options),
            Unpacked::Snapshot(_) => {
                let why = "it is a saved snapshot, which has no entries";
                return Err(Unopened::Unused(Unused::new(UnusedKind::NoEntries, why)));
            }
        };
        let format = match found {
            Ok(Found::Store(found)) => Some(found.format),
            _ => None,
        };
        let opened = self.open_log(&fs, &path, &options, observer);

        // Try again with the node's format if damage hides that of the base, and with the node's
        // encoding if the base is a redb file that was not read in it.
        let mut as_node = options.clone();
        if format.is_none() && opened.is_err() {
            as_node.format = own.map(Source::format);
        }
        let detected = opened.as_ref().ok().and_then(|base| base.source().in_redb());
        if format.or(as_node.format) == Some(Format::Redb)
            && let Some(redb) = own.and_then(Source::in_redb)
            && detected.as_ref() != Some(&redb)
        {
            as_node.redb = redb;
        }
        if as_node.format.is_some() || as_node.redb != options.redb {
            let alike = self.open_log(&fs, &path, &as_node, observer);
            if alike.as_ref().is_ok_and(OpenBase::has_entries) {
                return Ok(alike?);
            }
        }
        Ok(opened?)
    }

    /// Opens a base as a salvage if possible, and otherwise with the usual reader.
    fn open_log(
        self,
        fs: &Arc<dyn Fs>,
        path: &Path,
        options: &OpenOptions,
        observer: &mut dyn Observer,
    ) -> Result<OpenBase, OpenError> {
        let (reader, description) = match self.open_damaged(fs, path, options, observer) {
            Ok(damaged) => (BaseReader::Salvage(damaged.salvage), damaged.description),
            Err(error) if error.is_locked() => return Err(error),
            Err(_) => {
                let opened = watching(observer, |watch| {
                    OpenStore::open(fs, self.clock, path, options, watch)
                })?;
                (BaseReader::Store(opened.store), opened.description)
            }
        };
        let member = description.ownership.and_then(|owner| owner.node);
        // Only a backup gets a file system of its own.
        let is_backup = !Arc::ptr_eq(fs, self.fs);
        Ok(OpenBase { fs: Arc::clone(fs), store: description.store, member, is_backup, reader })
    }
}

/// Why a base was not opened. Only `Stopped` ends the repair.
enum Unopened {
    Unused(Unused),
    Stopped,
}

impl From<OpenError> for Unopened {
    fn from(error: OpenError) -> Unopened {
        match error.other() {
            Some(StoreError::Stopped) => Unopened::Stopped,
            _ if error.is_locked() => Unopened::Unused(Unused::new(
                UnusedKind::Unreadable,
                "it is in use: stop its server, or give a live backup of it",
            )),
            _ => Unopened::Unused(Unused::unreadable(&error)),
        }
    }
}

impl From<backup::Error> for Unopened {
    fn from(error: backup::Error) -> Unopened {
        match error {
            backup::Error::Cancelled => Unopened::Stopped,
            error => Unopened::Unused(Unused::unreadable(&error)),
        }
    }
}
