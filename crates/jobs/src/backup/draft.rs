//! The manifest of a backup while the digests of its files are being computed.

use std::path::Path;

use raftlog_store::target::privacy::plain_mode;
use raftlog_vfs::{Fs, Owner};

use crate::archive::{Fingerprint, Sha};
use crate::backup::digests::{Advance, FirstPass, SourceFile};
use crate::backup::error::internal_error;
use crate::backup::file_list::ListedFile;
use crate::backup::manifest::{DirectoryLine, FileLine, MANIFEST_BYTES_MAX, Manifest};
use crate::backup::{Error, codec};

/// Until it is complete, the manifest has zeros in place of the digests. Its length is already final.
pub(super) struct Draft<'s> {
    source: &'s Path,
    pub manifest: Manifest,
    /// The encoded manifest.
    pub bytes: Vec<u8>,
    /// One for each file, once the draft is complete.
    pub fingerprints: Vec<Fingerprint>,
    first_pass: Option<FirstPass<'s>>,
}

impl<'s> Draft<'s> {
    pub fn new(
        source: &'s Path,
        manifest: Manifest,
        first_pass: FirstPass<'s>,
    ) -> Result<Draft<'s>, Error> {
        let mut draft = Draft {
            source,
            manifest,
            bytes: Vec::new(),
            fingerprints: Vec::new(),
            first_pass: Some(first_pass),
        };
        draft.encode()?;
        Ok(draft)
    }

    pub fn is_complete(&self) -> bool {
        self.first_pass.is_none()
    }

    /// Waits for the digests, and enters them.
    pub fn complete(&mut self, advance: &mut Advance<'_>) -> Result<(), Error> {
        let Some(first_pass) = self.first_pass.take() else { return Ok(()) };
        for (line, digest) in self.manifest.files.iter_mut().zip(first_pass.finish(advance)?) {
            line.crc32 = format!("{:08x}", digest.crc32);
            line.sha256 = digest.sha256.to_string();
            self.fingerprints.push(digest.fingerprint);
        }
        self.encode()
    }

    fn encode(&mut self) -> Result<(), Error> {
        self.bytes =
            codec::encode(&mut self.manifest).map_err(|kind| internal_error(self.source, kind))?;
        let value = self.bytes.len() as u64;
        if value > MANIFEST_BYTES_MAX {
            let what = "the size of the manifest in bytes";
            return Err(Error::TooLarge {
                path: self.source.to_owned(),
                what,
                value,
                limit: MANIFEST_BYTES_MAX,
            });
        }
        Ok(())
    }
}

pub(super) fn directory_line(fs: &dyn Fs, found: &ListedFile) -> DirectoryLine {
    let (mtime_s, mtime_ns) = codec::split_timestamp(found.metadata.modified_unix_ns);
    let mode = format!("{:04o}", plain_mode(fs, &found.path, found.metadata.mode) & 0o7777);
    let Owner { uid, gid } = found.metadata.owner;
    let path = found.name.clone();
    DirectoryLine { path, mode, mtime_s, mtime_ns, uid: Some(uid), gid: Some(gid) }
}

/// The manifest's line for a file, with zeros in place of its digests.
pub(super) fn file_line(fs: &dyn Fs, SourceFile { listed, extents }: &SourceFile) -> FileLine {
    let DirectoryLine { path, mode, mtime_s, mtime_ns, uid, gid } = directory_line(fs, listed);
    FileLine {
        path,
        size_bytes: listed.metadata.size_bytes,
        mode,
        mtime_s,
        mtime_ns,
        uid,
        gid,
        stored_bytes: extents.as_ref().map(|all| all.iter().map(|extent| extent.len_bytes).sum()),
        crc32: format!("{:08x}", 0),
        sha256: Sha([0; 32]).to_string(),
    }
}
