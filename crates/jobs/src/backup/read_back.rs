//! Reads a new archive from the disk, and compares it with what the backup has read and written.
//!
//! The archive is unpacked and checked against its manifest, as `restore` would do it. Each file must have
//! the fingerprint of the bytes from which its SHA-256 was computed. Meanwhile another thread compares the
//! bytes of the archive with those that were written, and computes the SHA-256 for the report.

use std::io::{self, Read};
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::Builder;

use raftlog_model::{Code, FaultKind, Finding, Findings, Place};
use raftlog_vfs::{Fs, OpenMode};

use crate::archive::{End, FileReader, Fingerprint, Fingerprinter, Sha256};
use crate::backup::draft::Draft;
use crate::backup::progress::Progress;
use crate::backup::read::{Input, Purpose, read_through};
use crate::backup::{Error, io_error};

/// Maximum number of blocks that wait to be hashed.
const BLOCKS_WAITING: usize = 8;

/// The bytes that were written to an archive.
pub(super) struct Written {
    /// The beginning of the archive if the manifest was written last, and otherwise empty.
    pub head: Vec<u8>,
    /// The fingerprint of the rest.
    pub body: Fingerprint,
}

/// Returns the size and the SHA-256 of the archive at `path`, or else how it differs.
pub(super) fn read_back(
    fs: &dyn Fs,
    path: &Path,
    written: Written,
    draft: &Draft<'_>,
    progress: Progress<'_>,
) -> Result<Result<End, Findings>, Error> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let archive_bytes = file.size().map_err(io_error("access", path))?;
    let (copies, blocks) = sync_channel(BLOCKS_WAITING);
    let hasher = Builder::new().name("hasher".to_owned()).spawn(move || written.end_of(&blocks));
    let hasher = hasher.map_err(io_error("start a thread for", path))?;
    let source = Box::new(Tee { source: FileReader::new(file), copies });
    let input = Input { source, path, archive_bytes: Some(archive_bytes), database: None };
    let read = read_through(input, Purpose::ReadBack, progress)?;
    let end = hasher.join().unwrap_or_else(|panic| resume_unwind(panic));
    // A note about an omitted special file does not mean that the archive differs.
    let differences = read.findings.iter().filter(|finding| finding.code != Code::STRAY_FILES);
    let mut findings: Findings = differences.cloned().collect();
    if findings.total() > 0 {
        return Ok(Err(findings));
    }
    let mut files = draft.manifest.files.iter().zip(&draft.fingerprints);
    let has_same_contents = read.manifest.as_ref() == Some(&draft.manifest)
        && files.all(|(line, first)| read.fingerprints.get(&line.path) == Some(first));
    if has_same_contents && let Some(end) = end {
        return Ok(Ok(end));
    }
    let found = "the archive on the disk differs from what raftlog wrote".to_owned();
    let place = Place { file: path.into(), offset_bytes: 0, len_bytes: archive_bytes };
    findings.push(Finding::new(Code::DAMAGE, FaultKind::Note { found }).at(place));
    Ok(Err(findings))
}

impl Written {
    /// The size and the SHA-256 of `blocks`. `None` unless they are what was written.
    fn end_of(&self, blocks: &Receiver<Vec<u8>>) -> Option<End> {
        let mut archive_bytes = 0;
        let mut sha256 = Sha256::new();
        let mut head = Vec::new();
        let mut body = Fingerprinter::new();
        for block in blocks {
            archive_bytes += block.len() as u64;
            sha256.update(&block);
            let missing_head_bytes = self.head.len() - head.len();
            let (in_head, in_body) = block.split_at(block.len().min(missing_head_bytes));
            head.extend_from_slice(in_head);
            body.update(in_body);
        }
        if head != self.head || body.finish() != self.body {
            return None;
        }
        Some(End { archive_bytes, sha256: sha256.finish() })
    }
}

/// A reader that sends a copy of all that it returns.
struct Tee {
    source: FileReader,
    copies: SyncSender<Vec<u8>>,
}

impl Read for Tee {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read(buffer)?;
        let copy = buffer.get(..count).unwrap_or_default().to_vec();
        self.copies.send(copy).map_err(|_| io::Error::other("the hashing thread exited"))?;
        Ok(count)
    }
}
