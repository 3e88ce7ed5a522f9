//! Finds data of the v2 API, which etcd has up to 3.5. It is only in the log and in the `.snap` files.
//!
//! etcd 3.6 exits if the snapshot that it starts from has v2 keys, users or roles (`IsMetaStoreOnly`), and
//! panics at a v2 request after that snapshot (`v2ToV3Request`).

use std::path::Path;

use crate::api::place_of;
use crate::api::release::Release;
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::procedures::remove_v2_data;
use crate::formats::etcd_wal::request::bytes_in;
use crate::formats::etcd_wal::start::Start;
use raftlog_model::{Code, Finding, LogIndex, Remedy, Severity};
use raftlog_vfs::{Fs, OpenMode, read_exact_at};

/// Precedes the path of a key in the JSON of a `.snap` file. In a value, the quotes would be escaped.
const PATH_FIELD: &[u8] = br#""Path":""#;
/// So many bytes from there on are compared, which is more than any folder name below needs.
const MATCH_BYTES: usize = 32;
const BLOCK_BYTES: usize = 1 << 20;
/// The folder of the clients' keys.
pub(crate) const KEYS: &[u8] = b"/1/";
/// The folders whose contents etcd 3.6 refuses.
const REFUSED: [&[u8]; 3] = [KEYS, b"/2/users/", b"/2/roles/"];
/// etcd does not list a name that begins with this, so its check does not see it.
const HIDDEN: &[u8] = b"_";

/// The method and the path of a v2 request. It is stored as it is, and not inside an
/// `InternalRaftRequest`, whose field 2 is no method.
#[inline]
pub(crate) fn method_and_path(request: &[u8]) -> Option<(&[u8], &[u8])> {
    const ID_TAG: u8 = 0x08;
    const METHOD: u64 = 2;
    const PATH: u64 = 3;
    request.first().filter(|tag| **tag == ID_TAG)?;
    let method = bytes_in(request, METHOD)?;
    let is_method = matches!(method, b"PUT" | b"POST" | b"DELETE" | b"QGET" | b"SYNC");
    is_method.then(|| (method, bytes_in(request, PATH).unwrap_or_default()))
}

/// Whether it is a v2 request, other than etcd's own writes of its version and its members' attributes.
#[inline]
pub(super) fn is_refused_request(request: &[u8]) -> bool {
    method_and_path(request)
        .is_some_and(|(method, path)| method != b"PUT" || !path.starts_with(b"/0/"))
}

/// Whether the v2 store in `snapshot` has a path whose beginning `is_wanted`.
pub(crate) fn has_path(
    fs: &dyn Fs,
    snapshot: &Path,
    is_wanted: impl Fn(&[u8]) -> bool,
) -> std::io::Result<bool> {
    let size_bytes = fs.metadata(snapshot)?.size_bytes;
    let file = fs.open(snapshot, OpenMode::Read)?;
    let mut block = Vec::new();
    // The blocks overlap, so that no match is split.
    for at in (0..size_bytes).step_by(BLOCK_BYTES - MATCH_BYTES) {
        block.resize(usize::try_from(size_bytes - at).unwrap_or(BLOCK_BYTES).min(BLOCK_BYTES), 0);
        read_exact_at(file.as_ref(), at, &mut block)?;
        if block.windows(MATCH_BYTES).filter_map(|it| it.strip_prefix(PATH_FIELD)).any(&is_wanted) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The note (R121) for a member that cannot be upgraded to 3.6 as it is.
pub(super) fn note(fs: &dyn Fs, database: &Database, log: &Log, start: &Start) -> Option<Finding> {
    if database.release.or(log.replay.past.version()) >= Some(Release(3, 6, 0)) {
        return None;
    }
    let is_refused = |path: &[u8]| {
        let mut names = REFUSED.iter().filter_map(|folder| path.strip_prefix(*folder));
        names.any(|name| !name.starts_with(HIDDEN))
    };
    let name = start.snapshot.as_ref().and_then(|it| it.id.as_ref());
    let snapshot = name.map(|name| database.path().with_file_name(name));
    // The check of the snapshots reports a file that cannot be read.
    let snapshot = snapshot.filter(|file| has_path(fs, file, is_refused).unwrap_or(false));
    let note = |what: &str| {
        let found = format!("etcd 3.6 and later will not start on this directory, because {what}");
        Finding::note(Code::REFUSED_DATA, found).as_severity(Severity::Info)
    };
    let finding = match &snapshot {
        Some(file) => note("its newest snapshot contains data of the v2 API").at(place_of(file)),
        None => {
            let index = log.replay.past.last_v2_request().filter(|it| *it > start.index())?;
            note("its log contains a request of the v2 API").at_index(LogIndex(index))
        }
    };
    Some(finding.with_remedy(Remedy::from(remove_v2_data(snapshot.is_some()))))
}
