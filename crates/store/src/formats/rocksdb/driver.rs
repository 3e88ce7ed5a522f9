//! Recognises and opens RocksDB databases that hold Raft logs.
//!
//! SOFAJRaft, the Raft library that Nacos uses, has one directory per group. Inside it, `log` is
//! the database with the entries, and another folder holds the term and the vote.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError};
use crate::containers::rocksdb::{CURRENT, MANIFEST, sample};
use crate::formats::content::Content;
use crate::formats::driver::{Driver, FileStart, LogRules, Opening, UsualPlace};
use crate::formats::rocksdb::jraft::{VOTE, vote_file};
use crate::formats::rocksdb::read::Around;
use crate::formats::rocksdb::{RocksDbStore, layouts};
use crate::formats::{GroupedStore, raft_engine};
use crate::io::files::has_bytes_at;
use raftlog_model::rules::PurgeMark;
use raftlog_model::{GroupId, Memberships};
use raftlog_vfs::Fs;

/// The name of the database inside a group directory.
const LOG: &str = "log";
/// The usual directory for a group's term and vote.
const META: &str = "meta-data";
/// The file that RocksDB locks.
const LOCK: &str = "LOCK";

pub(crate) struct RocksDbDriver;

fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Whether these are the files of a RocksDB database. Pebble uses the same file names, but has
/// `marker.*` instead of `CURRENT`.
fn is_database(names: &[PathBuf]) -> bool {
    let has = |is: &dyn Fn(&str) -> bool| names.iter().any(|path| is(name_of(path)));
    let has_known_file =
        has(&|name| [CURRENT, "IDENTITY"].contains(&name) || name.starts_with(MANIFEST));
    has_known_file && !has(&|name| name.starts_with("marker."))
}

/// The database path of each SOFAJRaft group, even if the database is missing. `names` lists the
/// directory that contains the groups.
fn groups_in(fs: &dyn Fs, names: &[PathBuf], is_usual: UsualPlace) -> Vec<PathBuf> {
    let exists = |path: &Path| fs.symlink_metadata(path).is_ok();
    let has_log = |dir: &Path| {
        let log = dir.join(LOG);
        exists(&log.join(CURRENT)) || is_sofa_log(fs, &log, is_usual)
    };
    let is_complete = |dir: &PathBuf| {
        (exists(&dir.join(META)) || vote_file(fs, &dir.join(LOG)).is_some()) && has_log(dir)
    };
    let is_expected = names.first().is_some_and(|dir| is_usual(Format::RocksDb, &dir.join(LOG)));
    if !is_expected && !names.iter().any(is_complete) {
        return Vec::new();
    }
    // Now that this is known to be a directory of groups, accept incomplete groups too. A group
    // that lost `meta-data` or the contents of `log` must not go unnoticed.
    let is_group = |dir: &&PathBuf| {
        [META, VOTE, LOG].iter().any(|name| exists(&dir.join(name))) && has_log(dir.as_path())
    };
    names.iter().filter(is_group).map(|dir| dir.join(LOG)).collect()
}

/// Whether `log` is the log directory of a SOFAJRaft group, even if it is empty or missing.
fn is_sofa_log(fs: &dyn Fs, log: &Path, is_usual: UsualPlace) -> bool {
    log.ends_with(LOG)
        && layouts::detect_layout_from_surroundings(fs, log, is_usual(Format::RocksDb, log))
            .is_some()
}

/// The expected path of a group's missing log. `dir` is the group directory. `None` if the log
/// exists, or if `dir` is not a SOFAJRaft group.
fn missing_log(
    fs: &dyn Fs,
    dir: &Path,
    names: &[PathBuf],
    is_usual: UsualPlace,
) -> Option<PathBuf> {
    let has = |wanted: &str| names.iter().any(|path| name_of(path) == wanted);
    let log = dir.join(LOG);
    ((has(META) || has(VOTE) && fs.metadata(&dir.join(VOTE).join(VOTE)).is_ok())
        && !has(LOG)
        && is_sofa_log(fs, &log, is_usual))
    .then_some(log)
}

impl Driver for RocksDbDriver {
    fn snapshot_folders(&self, store: &Path, group: &raftlog_model::GroupId) -> Vec<PathBuf> {
        let of_group = store.join(group.name().unwrap_or_default());
        vec![of_group.join("snapshot"), raftlog_vfs::parent_of(store).join("snapshot")]
    }

    fn format(&self) -> Format {
        Format::RocksDb
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        // Use TiKV's profile, the only one that allows many groups.
        layouts::ALL.last().map(|layout| &layout.profile)
    }

    fn log_rules(&self, schema: &str) -> Option<LogRules> {
        let codec = layouts::codec_of(schema)?;
        if codec.is_of_raft_rs() {
            return Some(raft_engine::TIKV);
        }
        Some(LogRules {
            memberships: Memberships { must: &[], dialect: codec.membership_dialect() },
            terms_may_fall: false,
            purge_mark: PurgeMark::Nothing,
            log_has_initial_members: true,
        })
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        let is_current =
            name_of(file.path) == CURRENT && file.head.starts_with(MANIFEST.as_bytes());
        let is_numbered =
            name_of(file.path).bytes().next().is_some_and(|byte| byte.is_ascii_digit());
        let is_part =
            is_numbered && file.path.extension().is_some_and(|end| end == "log" || end == "sst");
        let current = file.path.with_file_name(CURRENT);
        let evidence = match (is_current, is_part) {
            (true, _) => "refers to the MANIFEST of a RocksDB database",
            (_, true) if has_bytes_at(file.fs, &current, 0, MANIFEST.as_bytes())? => {
                "data next to RocksDB's CURRENT file"
            }
            _ => return Ok(None),
        };
        Ok(Some(Content::Part(Format::RocksDb, evidence.to_owned())))
    }

    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        names: &[PathBuf],
        is_usual: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        let groups = groups_in(fs, names, is_usual);
        if groups.len() > 1 {
            return Ok(Some(vec![format!("{} SOFAJRaft groups", groups.len())]));
        }
        if !is_database(names) {
            let is_lost =
                is_sofa_log(fs, dir, is_usual) || missing_log(fs, dir, names, is_usual).is_some();
            return Ok(is_lost.then(|| vec!["SOFAJRaft's meta-data, but no log".to_owned()]));
        }
        let found = match sample(fs, dir) {
            Ok(sample) => match layouts::detect_layout(&sample) {
                None if layouts::is_unsupported_log(&sample, dir.ends_with("raft")) => {
                    let evidence = "a RocksDB database with the column families of a Raft log";
                    return Ok(Some(vec![evidence.to_owned()]));
                }
                found => found,
            },
            // A damaged database is recognised by its path.
            Err(StoreError::Fault(_) | StoreError::Unsupported { .. }) => None,
            Err(error) => return Err(error),
        };
        Ok(match found {
            Some((layout, _)) => {
                Some(vec![format!("a RocksDB database with a Raft log of {}", layout.project)])
            }
            None => is_sofa_log(fs, dir, is_usual)
                .then(|| vec!["a RocksDB database next to SOFAJRaft's meta-data".to_owned()]),
        })
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let (fs, path) = (opening.fs, opening.store.to_owned());
        let names = fs.list(&path).map_err(crate::api::io_error("list", &path))?;
        let is_usual = opening.is_usual_place;
        let groups = groups_in(fs.as_ref(), &names, is_usual);
        let alone = opening.options.alone;
        let db = opening.state_database.clone();
        let open = |opening: &Opening<'_>, dir: &Path| {
            let lock = opening.lock_if_there(&dir.join(LOCK))?;
            let is_expected = dir.ends_with(LOG) && is_usual(Format::RocksDb, dir);
            RocksDbStore::open_in(fs, dir, Around { alone, is_expected, db: db.as_deref() }, lock)
        };
        if groups.is_empty() || is_database(&names) {
            let missing = missing_log(fs.as_ref(), &path, &names, is_usual);
            let store = open(opening, &missing.unwrap_or(path))?;
            opening.evidence.extend(store.evidence());
            opening.node = store.store_id().map(|id| id.to_string());
            return Ok(Box::new(store));
        }
        let mut stores: Vec<(GroupId, Box<dyn Store>)> = Vec::new();
        for dir in groups {
            let group = dir.parent().map(name_of).unwrap_or_default();
            stores.push((GroupId::named(group), Box::new(open(opening, &dir)?)));
        }
        let store = GroupedStore::new(stores)?;
        *opening.files = store.files().to_vec();
        Ok(Box::new(store))
    }
}
