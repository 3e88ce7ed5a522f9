//! The summary of a node: what a comparison needs to know of it, in a few KiB, without payloads and
//! without the values of the program's own keys.

mod file;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_model::remedy::Wording;
use raftlog_model::{Findings, GroupId, IndexRange};
use raftlog_store::journal::GroupEnd;
use raftlog_store::open::memberships;
use raftlog_store::redb::has_known_terms;
use raftlog_store::{Format, Input, Level, LogOrigin, Recognised, Store};
use raftlog_vfs::{FileKind, Fs, OpenMode};
use xxhash_rust::xxh3::Xxh3;

use crate::archive::Sha256;
use crate::compare::Error;
use crate::compare::few_groups::Grouping;
use crate::compare::group::Side;
use crate::compare::nodes::Compared;
use crate::compare::outline::{Outline, Outliner, marks};
use crate::compare::side_by_side::read_side_by_side;
use crate::node::{Log, NodeState};

pub use file::NoSummary;
#[doc(hidden)]
pub use file::{BYTES_MAX, SummaryFile};

/// The summary of a node.
#[derive(Clone, Debug)]
pub struct Summary {
    /// The machine on which it was made.
    pub host: String,
    /// The node's absolute path there.
    pub path: PathBuf,
    /// When it was made, in seconds since 1970.
    pub made_unix_s: u64,
    /// Whether the server may have been running.
    pub is_live: bool,
    /// Whether the log could not be opened because a change to the node is unfinished.
    #[doc(hidden)]
    pub is_partly_changed: bool,
    /// The error says why the log could not be opened.
    pub(crate) read: Result<Box<Summarized>, String>,
}

/// What was read of a node.
#[derive(Clone, Debug)]
pub(crate) struct Summarized {
    pub node: NodeState,
    /// Only its paths and its format.
    pub description: Recognised,
    pub traits: Traits,
    pub origin: LogOrigin,
    pub likeness: Likeness,
    pub(in crate::compare) outlines: BTreeMap<GroupId, Outline>,
    /// The damage that was found while the entries were read.
    pub entry_findings: Findings,
    /// Whether that has hidden entries.
    pub has_unreadable: bool,
    /// For an application: see [`Compared::shortened_to`].
    pub shortened_to: Vec<GroupEnd>,
    /// For an application: the table of its entries in redb, whose name may include that of a group.
    pub log_table: Option<String>,
}

/// What a comparison asks of a store besides its entries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Traits {
    pub format: Format,
    pub holds_terms: bool,
    pub holds_extensions: bool,
    pub is_in_use: bool,
}

impl Traits {
    /// Whether the log has one of the formats of applications on openraft or raft-rs.
    pub fn is_redb_or_fastlog(self) -> bool {
        matches!(self.format, Format::Redb | Format::FastLog)
    }

    pub fn of(store: &dyn Store) -> Traits {
        let holds = &store.profile().holds;
        let is_in_use = store.is_in_use();
        Traits {
            format: store.format(),
            holds_terms: has_known_terms(store),
            holds_extensions: holds.extensions,
            is_in_use,
        }
    }
}

/// Digests that show whether one node is a copy of another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Likeness {
    /// Of the bytes of the store.
    pub log: Option<String>,
    /// Of the names and sizes in the data directory, and the bytes of its small files.
    pub directory: Option<String>,
}

impl Likeness {
    pub fn of(fs: &dyn Fs, description: &Recognised) -> Likeness {
        const SMALL_BYTES: u64 = 64 << 10;
        const NAMES_MAX: usize = 20_000;
        let mut buffer = vec![0; 1 << 20];
        let mut bytes_of = |path: &Path| {
            let file = fs.open(path, OpenMode::Read).ok()?;
            let mut hash = Xxh3::new();
            let mut at = 0;
            while let read @ 1.. = file.read_at(at, &mut buffer).ok()? {
                hash.update(buffer.get(..read)?);
                at += read as u64;
            }
            Some(hash.digest128().to_le_bytes())
        };
        let short = |hash: Sha256| data_encoding::HEXLOWER.encode(hash.finish().0.split_at(8).0);
        let mut files = description.files.iter();
        let log = files.try_fold(Sha256::new(), |mut hash, file| {
            hash.update(&bytes_of(&file.path)?);
            Some(hash)
        });
        let directory = description.data_dir.as_ref().and_then(|dir| {
            let mut hash = Sha256::new();
            for (path, found) in fs.walk(dir, NAMES_MAX).ok()? {
                hash.update(path.strip_prefix(dir).ok()?.as_os_str().as_encoded_bytes());
                hash.update(&found.size_bytes.to_le_bytes());
                if found.kind == FileKind::File && found.size_bytes <= SMALL_BYTES {
                    hash.update(&bytes_of(&path)?);
                }
            }
            Some(hash)
        });
        Likeness { log: log.map(short), directory: directory.map(short) }
    }
}

impl Summary {
    /// So many bytes show whether a file is a summary.
    pub(crate) const HEAD_BYTES: usize = 32 << 10;
    /// The summary of a node whose log could not be opened, and why.
    pub fn of_unopened(host: String, path: PathBuf, made_unix_s: u64, why: String) -> Summary {
        Summary {
            host,
            path,
            made_unix_s,
            is_live: false,
            is_partly_changed: false,
            read: Err(why),
        }
    }

    /// Reads the whole node. `host` and `path` say where it is. `fs` has its files.
    ///
    /// # Errors
    /// If the store cannot be read, or the observer cancels. Damage is recorded.
    pub fn of_store(
        fs: &dyn Fs,
        source: Input<'_>,
        host: String,
        path: PathBuf,
        made_unix_s: u64,
        wording: Wording,
        observer: &mut dyn Observer,
    ) -> Result<Summary, Error> {
        let mut node =
            NodeState::read(source, Level::Full, None, None, observer)?.with_missing_id(source);
        node.damage = node.damage.worded(wording);
        node.broken = node.broken.worded(wording);
        let total = node.logs.iter().map(|log| log.entries).fold(0, u64::saturating_add);
        let mut meter = Meter::start(Phase::Reading, None, Some(EntryCount(total)), observer)?;
        let mut side = Side::new(source.store);
        let mut outlines = BTreeMap::new();
        let ignores_order = node.encodes_own_entries;
        for log in &node.logs {
            let marks = marks_of(log);
            let mut outline =
                outline_of(&mut side, log, &marks, ignores_order, &mut meter, observer)?;
            // Damage may have taken an entry at one end, on which the marks depend.
            let marks = Outline::summary_marks(&outline.runs);
            if !marks.iter().all(|mark| outline.digests.contains_key(mark)) {
                let again = &mut Side::new(side.store);
                outline = outline_of(again, log, &marks, ignores_order, &mut meter, observer)?;
            }
            outlines.insert(log.group.clone(), outline);
        }
        meter.finish(observer)?;
        let given = source.description;
        let at_home = |inside: &Path| relocated(inside, &given.path, &path);
        node.other_logs = node.other_logs.iter().map(|other| at_home(other)).collect();
        let mut description = Recognised::of(&at_home(&given.store), given.format);
        description.data_dir = given.data_dir.as_deref().map(at_home);
        let traits = Traits::of(side.store);
        let likeness = Likeness::of(fs, given);
        let has_unreadable = side.unreadable;
        let mut entry_findings = side.findings;
        entry_findings.update(|finding| *finding = finding.clone().without_remedy());
        let mut shortened_to = Vec::new();
        let mut log_table = None;
        if node.application.is_some() {
            log_table = Grouping::of_store(source.store).table;
            shortened_to = Compared::Store(source).shortened_to(fs)?;
        }
        let read = Summarized {
            shortened_to,
            log_table,
            node,
            description,
            traits,
            origin: source.store.origin(),
            likeness,
            outlines,
            entry_findings,
            has_unreadable,
        };
        Ok(Summary {
            host,
            path,
            made_unix_s,
            is_live: false,
            is_partly_changed: false,
            read: Ok(Box::new(read)),
        })
    }

    /// What was read of the node, and its paths; or why its log could not be opened.
    ///
    /// # Errors
    /// The reason that the summary records.
    #[doc(hidden)]
    pub fn node_state(&self) -> Result<(&NodeState, &Recognised), &str> {
        self.read.as_ref().map(|read| (&read.node, &read.description)).map_err(String::as_str)
    }
}

/// Where `inside` is if `here` is at `there`. It may also lie beside or above `here`.
#[doc(hidden)]
pub(crate) fn relocated(inside: &Path, here: &Path, there: &Path) -> PathBuf {
    let [inside, here] =
        [inside, here].map(|path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
    let mut pairs = here.ancestors().zip(there.ancestors());
    let moved = pairs.find_map(|(here, there)| {
        Some(there.iter().chain(inside.strip_prefix(here).ok()?).collect())
    });
    moved.unwrap_or(inside)
}

pub(super) fn marks_of(log: &Log) -> BTreeSet<u64> {
    let bounds =
        log.first.zip(log.last).and_then(|(first, last)| IndexRange::new(first.index, last.index));
    bounds.map(marks).unwrap_or_default()
}

/// Reads the entries of `log`. Their damage goes to `side`.
pub(super) fn outline_of(
    side: &mut Side<'_>,
    log: &Log,
    marks: &BTreeSet<u64>,
    ignores_order: bool,
    meter: &mut Meter,
    observer: &mut dyn Observer,
) -> Result<Outline, Error> {
    let dialect = memberships(&log.state, side.store.profile()).dialect;
    let mut outliner = Outliner::new(marks, dialect, ignores_order);
    std::thread::scope(|scope| {
        let entries = side.log(scope, &log.group, IndexRange::ALL)?;
        let read = read_side_by_side(
            std::slice::from_mut(side),
            &mut [entries],
            meter,
            observer,
            |_, row| {
                row.iter().flatten().for_each(|entry| outliner.add(entry));
            },
        );
        read.map_err(|failure| failure.error)?;
        Ok(outliner.finish())
    })
}
