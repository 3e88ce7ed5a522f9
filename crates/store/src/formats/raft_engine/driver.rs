//! How raftlog recognises, opens, repairs and writes directories of raft-engine, TiKV's log store.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError};
use crate::formats::content::{Content, SEGMENTS_PROBED, content};
use crate::formats::driver::{Driver, FileStart, LogRules, Opening, UsualPlace};
use crate::formats::raft_engine::format::{FileName, MAGIC};
use crate::formats::raft_engine::read::tikv_expects_log_in;
use crate::formats::raft_engine::{
    LOCK_FILE, PROFILE, RaftEngineSalvage, RaftEngineSink, RaftEngineStore, refused_group,
};
use crate::salvage::Salvage;
use crate::target::{LogSink, Target};
use raftlog_model::rules::PurgeMark;
use raftlog_model::{Dialect, GroupId, LogState, Memberships};
use raftlog_vfs::Fs;

/// TiKV stores its members, its last applied index and its last compacted entry in a database
/// separate from the log.
pub(crate) const TIKV: LogRules = LogRules {
    memberships: Memberships { must: PROFILE.memberships, dialect: Dialect::RaftRs },
    terms_may_fall: false,
    purge_mark: PurgeMark::Elsewhere,
    log_has_initial_members: false,
};

pub(crate) struct RaftEngineDriver;

impl Driver for RaftEngineDriver {
    fn format(&self) -> Format {
        Format::RaftEngine
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn log_rules(&self, schema: &str) -> Option<LogRules> {
        (schema == PROFILE.schema).then_some(TIKV)
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        let evidence = || "magic number of a raft-engine file".to_owned();
        let is_part = file.head.starts_with(MAGIC);
        Ok(is_part.then(|| Content::Part(Format::RaftEngine, evidence())))
    }

    /// Damaged or encrypted files are still recognised by their names.
    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        names: &[PathBuf],
        _is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        let has_log_name = |path: &&PathBuf| {
            path.file_name().is_some_and(|name| FileName::read(&name.to_string_lossy()).is_some())
        };
        let mut has_nonempty_file = false;
        for path in names.iter().filter(has_log_name).take(SEGMENTS_PROBED) {
            match content(fs, path)? {
                Content::Part(Format::RaftEngine, evidence) => return Ok(Some(vec![evidence])),
                _ => has_nonempty_file |= fs.metadata(path).is_ok_and(|found| found.size_bytes > 0),
            }
        }
        let is_empty = names.iter().all(|path| path.ends_with(LOCK_FILE));
        let evidence = match has_nonempty_file {
            true => "raft-engine file names, but no file has a raft-engine header",
            false if is_empty && tikv_expects_log_in(fs, dir) => {
                "an empty directory next to TiKV's data"
            }
            false => return Ok(None),
        };
        Ok(Some(vec![evidence.to_owned()]))
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let lock = opening.lock_if_there(&opening.store.join(LOCK_FILE))?;
        let (db, path) = (opening.state_database.clone(), opening.store);
        let store = RaftEngineStore::open(opening.fs, path, db.as_deref(), lock, opening.watch)?;
        opening.evidence.extend(store.evidence());
        opening.node = store.store_id().map(|id| id.to_string());
        Ok(Box::new(store))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let lock = opening.lock_if_there(&opening.store.join(LOCK_FILE))?;
        let (db, path) = (opening.state_database.clone(), opening.store);
        let watch = &mut *opening.watch;
        Ok(Box::new(RaftEngineSalvage::open(opening.fs, path, db.as_deref(), lock, watch)?))
    }

    fn refuse_group(
        &self,
        _options: &SinkOptions,
        target: &Path,
        (group, _): (&GroupId, &LogState),
    ) -> Result<(), StoreError> {
        match refused_group(group) {
            None => Ok(()),
            Some(what) => Err(StoreError::Refused {
                path: target.to_owned(),
                what,
                next_step: "write it to fastlog, which keeps group names".to_owned(),
            }),
        }
    }

    fn create_sink(
        &self,
        target: Target,
        _options: &SinkOptions,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        Ok(Box::new(RaftEngineSink::create(target)?))
    }
}
