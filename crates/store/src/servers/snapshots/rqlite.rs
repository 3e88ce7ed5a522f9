//! Holds the snapshots of rqlite 10 against their checksum files, as its `snapshot/snapshot.go` does.
//!
//! A full snapshot has `data.db`, and each later one only `.wal` files. Beside each of these lies
//! `NAME.crc32`. rqlite needs all its snapshots, and never falls back to an older one.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use crate::api::{Level, StoreError, io_error, place_of};
use crate::io::files::bytes_at;
use crate::servers::snapshots::meta::Fields;
use crate::servers::snapshots::procedures::{copy_database, save_database};
use crate::servers::snapshots::state::{CheckResult, PIECE_BYTES};
use crate::servers::snapshots::{JSON_BYTES_MAX, META, Snapshots, VerifyMethod};
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{Code, FaultKind, Finding, Severity};
use raftlog_vfs::{Fs, OpenMode, parent_of};

/// The folder of snapshots from rqlite 10 on.
pub(in crate::servers) const FOLDER: &str = "wsnapshots";
const DATABASE: &str = "data.db";
/// While this file is there, snapshots are being merged. The next start completes that.
const MERGE_PLAN: &str = "REAP_PLAN";
/// With this file beside the folder, rqlite may start on `db.sqlite` and compute no snapshot's checksum.
const CLEAN_MARK: &str = "clean_snapshot";
/// The database that rqlite serves. A start without [`CLEAN_MARK`] builds it again from the snapshots.
const LIVE_DATABASE: &str = "db.sqlite";
/// The remedy for a node that cannot start, but still has [`LIVE_DATABASE`].
pub(in crate::servers) const COPY_DATABASE: &str = "copy-database";
const DATABASE_MAGIC: &[u8] = b"SQLite format";
/// Without its last byte, which gives the byte order.
const WAL_MAGIC: &[u8] = &[0x37, 0x7f, 0x06];

/// The folder of one snapshot.
#[derive(Clone, Debug)]
pub(super) struct Folder {
    path: PathBuf,
    /// Whether the others build on it.
    needs_database: bool,
}

/// Has the snapshots checked by rqlite's rules, if they are in its folder.
pub(super) fn adopt(all: &mut Snapshots) {
    let exists = |path: PathBuf| all.fs.metadata(&path).is_ok();
    if !all.dir.ends_with(FOLDER) || exists(all.dir.join(MERGE_PLAN)) {
        return;
    }
    // Other servers skip a folder whose `meta.json` they cannot read. Only a copy comes with advice.
    let is_skipped = |it: &&mut Finding| it.severity > Severity::Info && it.advice.is_none();
    let mut may_have_database =
        all.list.iter().any(|it| exists(all.dir.join(&it.id).join(DATABASE)));
    for finding in all.faults.iter_mut().filter(is_skipped) {
        let found = format!("the snapshot has no readable {META}");
        *finding =
            broken(all.fs.as_ref(), finding.file().unwrap_or(&all.dir), FaultKind::Note { found });
        may_have_database = true;
    }
    for (age, snapshot) in all.list.iter_mut().rev().enumerate() {
        let path = all.dir.join(&snapshot.id);
        // Its `meta.json` gives the size 0.
        let files = data_files(all.fs.as_ref(), &path).unwrap_or_default();
        let sizes = files.iter().filter_map(|file| Some(all.fs.metadata(file).ok()?.size_bytes));
        snapshot.size_bytes = sizes.fold(0, u64::saturating_add);
        let needs_database = age == 0 && !may_have_database;
        snapshot.verify_method = Some(VerifyMethod::Rqlite(Folder { path, needs_database }));
    }
}

/// As [`adopt`], for snapshots that may build on others which were not listed.
pub(super) fn adopt_some(some: &mut Snapshots) {
    for snapshot in &mut some.list {
        let folder = Folder { path: some.dir.join(&snapshot.id), needs_database: false };
        snapshot.verify_method = Some(VerifyMethod::Rqlite(folder));
    }
}

impl Folder {
    /// Finds the first damaged file. `Level::Quick` does not read a large one.
    pub(super) fn check(
        &self,
        fs: &dyn Fs,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<CheckResult, StoreError> {
        let mut files = data_files(fs, &self.path)?;
        if self.needs_database || files.is_empty() {
            files.insert(self.path.join(DATABASE));
        }
        let mut result = CheckResult::default();
        let mut piece = vec![0; PIECE_BYTES];
        for path in &files {
            let expected = match recorded_crc(fs, path)? {
                Ok(Some(crc)) => crc,
                Ok(None) => continue,
                Err(finding) => return Ok(CheckResult { fault: Some(*finding), ..result }),
            };
            let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
            if !level.reads_whole(file.size().map_err(io_error("access", path))?) {
                continue;
            }
            let (mut found, before) = (0, result.read_bytes);
            while let read @ 1.. = file
                .read_at(result.read_bytes - before, &mut piece)
                .map_err(io_error("read", path))?
            {
                found = crc32c_resumed(found, piece.get(..read).unwrap_or_default());
                result.read_bytes += read as u64;
                if progress(result.read_bytes).is_break() {
                    return Ok(CheckResult { stopped: true, ..result });
                }
            }
            if found != expected {
                let [expected, found] = [expected, found].map(|crc| format!("crc32c {crc:08x}"));
                let finding = broken(
                    fs,
                    path,
                    FaultKind::Checksum { what: "the snapshot's file", expected, found },
                );
                let may_start =
                    fs.metadata(&parent_of(&self.path).with_file_name(CLEAN_MARK)).is_ok();
                return Ok(CheckResult {
                    fault: Some(finding.with_remedy(may_start.then(save_database))),
                    ..result
                });
            }
        }
        Ok(result)
    }
}

/// The data files in `folder`, including those of which only the checksum file is left.
fn data_files(fs: &dyn Fs, folder: &Path) -> Result<BTreeSet<PathBuf>, StoreError> {
    let has_extension = |path: &Path, wanted: &str| path.extension().is_some_and(|it| it == wanted);
    let names = fs.list(folder).map_err(io_error("list", folder))?.into_iter();
    let names = names
        .map(|path| if has_extension(&path, "crc32") { path.with_extension("") } else { path });
    Ok(names.filter(|path| path.ends_with(DATABASE) || has_extension(path, "wal")).collect())
}

/// `None` if the checksum is turned off. The inner error is one that rqlite meets
/// whenever it lists its snapshots.
fn recorded_crc(fs: &dyn Fs, path: &Path) -> Result<Result<Option<u32>, Box<Finding>>, StoreError> {
    let refuse = |file: &Path, found: &str| {
        Ok(Err(Box::new(broken(fs, file, FaultKind::Note { found: found.to_owned() }))))
    };
    let magic = if path.ends_with(DATABASE) { DATABASE_MAGIC } else { WAL_MAGIC };
    match bytes_at(fs, path, 0, magic.len())? {
        None => return refuse(path, "a data file of the snapshot is missing"),
        Some(head) if head != magic => {
            return refuse(path, "a data file of the snapshot has no SQLite header");
        }
        Some(_) => {}
    }
    let beside = path.with_added_extension("crc32");
    let bytes = bytes_at(fs, &beside, 0, JSON_BYTES_MAX)?.unwrap_or_default();
    match serde_json::from_slice(&bytes).map(Fields::of) {
        Ok(file) if file.flag("disabled") == Ok(true) => Ok(Ok(None)),
        Ok(file) if let Some(crc) = crc_in(&file) => Ok(Ok(Some(crc))),
        _ => refuse(
            &beside,
            "a checksum file of the snapshot is missing, or is not JSON with a CRC-32C",
        ),
    }
}

/// rqlite refuses any other type or length (`snapshot/sidecar/sidecar.go`).
fn crc_in(file: &Fields) -> Option<u32> {
    let digits = file.text("crc").ok().filter(|it| it.len() == 8 && !it.starts_with('+'))?;
    u32::from_str_radix(digits, 16).ok().filter(|_| file.text("type") == Ok("castagnoli"))
}

fn broken(fs: &dyn Fs, file: &Path, facts: FaultKind) -> Finding {
    let folder = file.ancestors().find(|it| it.ends_with(FOLDER));
    let has_database =
        folder.is_some_and(|it| fs.metadata(&it.with_file_name(LIVE_DATABASE)).is_ok());
    let remedy = if has_database { copy_database() } else { Remedy::Rejoin(Rejoin::default()) };
    Finding::new(Code::BROKEN_SNAPSHOT, facts).at(place_of(file)).with_remedy(remedy)
}
