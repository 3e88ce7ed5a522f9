//! Recognises, opens and repairs a directory of dqlite.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError, io_error};
use crate::formats::content::Content;
use crate::formats::dqlite::PROFILE;
use crate::formats::dqlite::directory::{Directory, name_of};
use crate::formats::dqlite::format::{
    Checksum, Header, LOCK_FILE, METADATA_BYTES, METADATA_FILES, Metadata, Name, SegmentName,
    VERSION,
};
use crate::formats::dqlite::read::DqliteStore;
use crate::formats::dqlite::salvage::DqliteSalvage;
use crate::formats::driver::{Driver, FileStart, LogRules, Opening, UsualPlace};
use crate::io::files::{bytes_at, metadata};
use crate::io::lock::wait_for_writers;
use crate::salvage::Salvage;
use raftlog_model::rules::PurgeMark;
use raftlog_model::{Dialect, Memberships};
use raftlog_vfs::{FileKind, Fs};

pub(crate) struct DqliteDriver;

/// What a file is, by its name and its first bytes.
fn evidence(path: &Path, head: &[u8]) -> Option<&'static str> {
    let header = head.strip_prefix(&VERSION).and_then(|rest| Header::read(rest).ok());
    match name_of(path) {
        Some(Name::Snapshot(_, true)) => {
            head.starts_with(&VERSION).then_some("describes a snapshot")
        }
        Some(_) => header
            .filter(|it| it.check() == Checksum::Right)
            .map(|_| "begins with a batch whose checksum is correct"),
        None => Metadata::read(head)
            .filter(|_| is_metadata(path))
            .map(|_| "contains the term and the vote"),
    }
}

fn is_metadata(path: &Path) -> bool {
    METADATA_FILES.iter().any(|name| path.ends_with(name))
}

fn open(opening: &mut Opening<'_>) -> Result<DqliteStore, StoreError> {
    let (fs, path) = (opening.fs, opening.store);
    let lock = opening.lock_if_there(&path.join(LOCK_FILE))?;
    // Releases before 1.16.5 take no lock, but keep their open segments open.
    let names = fs.list(path).map_err(io_error("list", path))?;
    let is_open =
        |file: &&PathBuf| matches!(name_of(file), Some(Name::Segment(SegmentName::Open(_))));
    for file in names.iter().filter(is_open).take(4) {
        wait_for_writers(fs.as_ref(), opening.clock, file, opening.timeout())?;
    }
    Ok(DqliteStore::new(fs.clone(), Directory::read(fs.as_ref(), path, opening.watch)?, lock))
}

impl Driver for DqliteDriver {
    fn format(&self) -> Format {
        Format::Dqlite
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn log_rules(&self, schema: &str) -> Option<LogRules> {
        (schema == PROFILE.schema).then_some(LogRules {
            memberships: Memberships { must: PROFILE.memberships, dialect: Dialect::Dqlite },
            terms_may_fall: false,
            purge_mark: PurgeMark::Nothing,
            log_has_initial_members: true,
        })
    }

    fn lock_files<'f>(&self, mut files: Vec<&'f Path>) -> Vec<&'f Path> {
        files.retain(|file| file.ends_with(LOCK_FILE));
        files
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        Ok(evidence(file.path, file.head)
            .map(|what| Content::Part(Format::Dqlite, what.to_owned())))
    }

    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        _dir: &Path,
        names: &[PathBuf],
        _is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        for path in names.iter().filter(|path| name_of(path).is_some() || is_metadata(path)) {
            if metadata(fs, path)?.is_none_or(|found| found.kind != FileKind::File) {
                continue;
            }
            let head = bytes_at(
                fs,
                path,
                0,
                if is_metadata(path) { METADATA_BYTES + 1 } else { 64 << 10 },
            )?;
            if let Some(what) = evidence(path, &head.unwrap_or_default()) {
                return Ok(Some(vec![format!(
                    "{} {what}",
                    path.file_name().unwrap_or_default().display()
                )]));
            }
        }
        Ok(None)
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        Ok(Box::new(open(opening)?))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        Ok(Box::new(DqliteSalvage::new(open(opening)?)?))
    }
}
