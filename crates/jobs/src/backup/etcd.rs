//! Verifies files written by `etcdctl snapshot save`. Such a file is an etcd member's BoltDB
//! key-value store, followed by the SHA-256 of all its pages.

use std::io::{self, Read};
use std::path::Path;

use raftlog_model::{Code, FaultKind, Finding, IoError, Place, Severity};

use crate::archive::{BLOCK_BYTES, End, Sha256};
use crate::backup::progress::Progress;
use crate::backup::read::{Input, ReadResult};
use crate::backup::{Error, Foreign};

const SHA_BYTES: usize = 32;
/// The size of a BoltDB file is a multiple of this.
const SECTOR_BYTES: u64 = 512;

/// Whether the database at `path` is part of a data directory, and so no snapshot.
pub(super) fn is_store_of_member(path: &Path) -> bool {
    path.ends_with("member/snap/db")
}

/// Reads a BoltDB file to its end and verifies the hash.
///
/// `input.database` is a summary of the etcd database in the file. It is `None` if the input is a
/// stream. In that case, the hash at the end is the only sign that the file is an etcd snapshot, so
/// a file without the hash is refused with [`Error::Foreign`].
pub(super) fn read_through(
    input: Input<'_>,
    mut progress: Progress<'_>,
) -> Result<ReadResult, Error> {
    let Input { mut source, path, archive_bytes, database } = input;
    progress.begin(archive_bytes)?;
    let mut buffer = vec![0; BLOCK_BYTES];
    // The last 32 bytes read may turn out to be the hash, so hold them back at the start of the
    // buffer.
    let (mut sha256, mut size_bytes, mut kept) = (Sha256::new(), 0u64, 0);
    loop {
        let count = match source.read(buffer.get_mut(kept..).unwrap_or_default()) {
            Ok(0) => break,
            Ok(count) => count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(IoError::new("read", path, error).at(size_bytes).into()),
        };
        let filled = kept + count;
        let content = filled.saturating_sub(SHA_BYTES);
        sha256.update(buffer.get(..content).unwrap_or_default());
        buffer.copy_within(content..filled, 0);
        kept = filled - content;
        size_bytes += count as u64;
        progress.advance(count as u64)?;
    }
    let stored_hash = buffer.get(..kept).unwrap_or_default();
    let found = sha256.clone().finish();
    // Now `sha256` covers the whole file.
    sha256.update(stored_hash);
    let used_bytes = database.as_ref().map_or(0, |database| database.used_bytes);
    let fault = match size_bytes % SECTOR_BYTES {
        _ if used_bytes > size_bytes => Some(truncation_fault(size_bytes)),
        0 if database.is_none() => {
            let what = "a BoltDB file without the SHA-256 that `etcdctl snapshot save` appends to \
                a snapshot";
            let foreign = Foreign::Other { what, is_compressed: false };
            return Err(Error::Foreign { path: path.to_owned(), foreign });
        }
        0 => Some(missing_hash_fault()),
        rest if rest != SHA_BYTES as u64 => Some(truncation_fault(size_bytes)),
        _ if found.0 == stored_hash => None,
        _ => {
            let what = "an etcd snapshot";
            let expected = data_encoding::HEXLOWER.encode(stored_hash);
            let kind = FaultKind::Checksum { what, expected, found: found.to_string() };
            Some(Finding::new(Code::BROKEN_SNAPSHOT, kind))
        }
    };
    let mut read = ReadResult { files: 1, bytes: size_bytes, ..ReadResult::default() };
    let place = Place { file: path.into(), offset_bytes: 0, len_bytes: size_bytes };
    read.findings.extend(fault.map(|fault| fault.at(place)));
    read.foreign = Some(Foreign::Etcd(database));
    read.end = Some(End { archive_bytes: size_bytes, sha256: sha256.finish() });
    progress.finish()?;
    Ok(read)
}

fn truncation_fault(size_bytes: u64) -> Finding {
    let kind = FaultKind::Rule {
        expected: "all pages of the database, and its SHA-256 after them".to_owned(),
        found: format!("the snapshot is truncated at byte {size_bytes}"),
    };
    Finding::new(Code::TORN_WRITE, kind).as_severity(Severity::Error)
}

fn missing_hash_fault() -> Finding {
    let found = "the file does not end with a SHA-256, so it cannot be verified: it is a copy of a \
        member's snap/db, or a truncated snapshot.\netcd restores it only with --skip-hash-check";
    let kind = FaultKind::Note { found: found.to_owned() };
    Finding::new(Code::REFUSED_DATA, kind)
}
