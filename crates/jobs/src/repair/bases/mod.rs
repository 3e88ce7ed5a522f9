//! Takes what a damaged log lacks from other copies of it, which are called bases. This works alike for
//! every format, and for each group.
//!
//! 1. `same_log` looks for a copy of the very same files, whose bytes the log's own checksums prove.
//! 2. Otherwise `table` reads the node and the bases side by side, each as a `replica`.
//! 3. `history` rejects the bases of other histories.
//! 4. `proof` finds the entries that Raft's log matching proves, and `tail` those after the node's last.
//! 5. `completed` makes a salvage of them, with the node's own term and vote.

mod completed;
mod coverage;
mod history;
mod placing;
mod proof;
mod ranges;
mod replica;
mod report;
mod run;
mod same_log;
mod table;
mod tail;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup;
use crate::event::Observer;
use crate::model::{GroupId, LogState};
use crate::node::watching;
use crate::source::{NamedSource, Unpacked};
use crate::store::embedded::GroupLayout;
use crate::store::redb::described::RecordedLayout;
use crate::store::salvage::{Remnant, Salvage, Salvaged};
use crate::store::{
    DamagedStore, Format, Found, OpenError, OpenOptions, OpenStore, RedbSchema, Store, StoreError,
};
use crate::vfs::{Clock, Fs};

pub(crate) use coverage::Coverage;
pub use report::{BaseUse, TakenEntries, Unused, UnusedKind};

/// Backups, other nodes and converted logs that may have what a damaged log has lost.
#[derive(Default)]
pub struct Bases(Vec<Base>);

impl fmt::Debug for Bases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bases").field("count", &self.0.len()).finish_non_exhaustive()
    }
}

struct Base {
    /// As the operator has named it.
    path: PathBuf,
    opened: Result<OpenBase, Unused>,
    /// Whether the node can be read only because this base has the same encoding.
    shows_encoding: bool,
}

struct OpenBase {
    /// Shows the files of a backup.
    fs: Arc<dyn Fs>,
    /// Its log in `fs`.
    store: PathBuf,
    /// The id of its node, if a file records that.
    member: Option<String>,
    is_backup: bool,
    reader: BaseReader,
}

enum BaseReader {
    Salvage(Box<dyn Salvage>),
    /// For a format that raftlog cannot repair, and for an intact log that is read by a layout.
    Store(Box<dyn Store>),
}

/// The log of the node or of a base.
#[derive(Clone, Copy)]
enum Source<'s> {
    Salvage(&'s dyn Salvage),
    Store(&'s dyn Store),
}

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
        let is_redb = error.description().is_some_and(|it| it.format == Format::Redb);
        if !is_redb || error.is_locked() || self.options.redb != RedbSchema::default() {
            return Err(error);
        }
        // The damage may hide the encoding of the entries, which a base shows.
        let mut bases = self.open_bases(None, observer)?;
        let shown = bases
            .0
            .iter_mut()
            .find_map(|base| Some((base.opened.as_ref().ok()?.encoding()?, base)));
        let Some((redb, base)) = shown else { return Err(error) };
        base.shows_encoding = true;
        let options = OpenOptions { redb, ..self.options.clone() };
        Ok((self.open_damaged(self.fs, path, &options, observer).or(Err(error))?, bases))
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
        // Damage can hide the format of a base, and entries can be compared only if they are read alike.
        let mut as_node = options.clone();
        if format.is_none() && opened.is_err() {
            as_node.format = own.map(Source::format);
        }
        let detected = opened.as_ref().ok().and_then(|it| it.source().in_redb());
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
                let opened =
                    watching(observer, |it| OpenStore::open(fs, self.clock, path, options, it))?;
                (BaseReader::Store(opened.store), opened.description)
            }
        };
        let member = description.ownership.and_then(|it| it.node);
        let is_backup = !Arc::ptr_eq(fs, self.fs);
        Ok(OpenBase { fs: Arc::clone(fs), store: description.store, member, is_backup, reader })
    }
}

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

impl Bases {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The bases that could be opened, with their positions among all.
    fn opened(&self) -> impl Iterator<Item = (usize, &OpenBase)> {
        self.0.iter().enumerate().filter_map(|(at, base)| Some((at, base.opened.as_ref().ok()?)))
    }

    /// A report in which nothing is used yet.
    fn uses(&self) -> Vec<BaseUse> {
        let unused = |base: &Base| match &base.opened {
            Ok(_) => Unused::new(UnusedKind::NotNeeded, "the repair does not need it"),
            Err(unused) => unused.clone(),
        };
        self.0.iter().map(|base| BaseUse::new(&base.path, unused(base))).collect()
    }
}

impl OpenBase {
    /// `None` if damage may hide the encoding of this log too.
    fn encoding(&self) -> Option<RedbSchema> {
        match &self.reader {
            BaseReader::Store(store)
                if store.opening_findings().iter().any(|finding| finding.is_error()) =>
            {
                None
            }
            _ => self.source().in_redb(),
        }
    }

    fn has_entries(&self) -> bool {
        match &self.reader {
            BaseReader::Salvage(salvage) => salvage.has_entries(),
            BaseReader::Store(_) => {
                self.source().groups().iter().any(|it| self.source().state(it).bounds.is_some())
            }
        }
    }

    fn source(&self) -> Source<'_> {
        match &self.reader {
            BaseReader::Salvage(salvage) => Source::Salvage(salvage.as_ref()),
            BaseReader::Store(store) => Source::Store(store.as_ref()),
        }
    }
}

impl<'s> Source<'s> {
    fn format(self) -> Format {
        match self {
            Source::Salvage(salvage) => salvage.format(),
            Source::Store(store) => store.format(),
        }
    }

    fn groups(self) -> Vec<GroupId> {
        match self {
            Source::Salvage(salvage) => salvage.groups(),
            Source::Store(store) => store.groups().unwrap_or_default(),
        }
    }

    fn state(self, group: &GroupId) -> LogState {
        match self {
            Source::Salvage(salvage) => salvage.state(group),
            Source::Store(store) => store.state(group).unwrap_or_default(),
        }
    }

    fn remnant(self, group: &GroupId) -> Result<Remnant, StoreError> {
        match self {
            Source::Salvage(salvage) => salvage.remnant(group),
            Source::Store(_) => Ok(Remnant::new(self.state(group), Salvaged::empty())),
        }
    }

    /// The options with which a redb file gives entries in the same form as this log.
    fn in_redb(self) -> Option<RedbSchema> {
        let state = self.state(self.groups().first()?);
        if let Some(layout) = RecordedLayout::of(&state) {
            return Some(layout.as_schema());
        }
        Some(RedbSchema { codec: Some(GroupLayout::of(&state)?.codec()), ..RedbSchema::default() })
    }
}
