//! Tells whether the old log of a program has changed since it was converted, without knowing its format.
//!
//! The conversion knows where that format keeps a checksum of all its data. It records these places and
//! their values in the note of the group, and the engine only compares bytes.

use std::io::{self, ErrorKind};

use raftlog_vfs::{VfsFile, read_exact_at};

/// What a conversion records about the file of the old log.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldLogStamp {
    /// The last index of the log at the conversion, or 0.
    pub last_index: u64,
    /// Where the file has checksums of 16 bytes, in little-endian order.
    pub offsets: Vec<u64>,
    /// The file is unchanged as long as each of these checksums has one of these values.
    pub checksums: Vec<u128>,
}

impl OldLogStamp {
    /// The value for the member `old_log_stamp` of the note.
    pub fn to_text(&self) -> String {
        let offsets = Vec::from_iter(self.offsets.iter().map(u64::to_string));
        let checksums = Vec::from_iter(self.checksums.iter().map(|sum| format!("{sum:x}")));
        format!("{}:{}:{}", self.last_index, offsets.join(","), checksums.join(","))
    }

    /// The reverse of [`OldLogStamp::to_text`].
    pub(super) fn from_text(text: &str) -> Option<OldLogStamp> {
        let (last_index, rest) = text.split_once(':')?;
        let (offsets, checksums) = rest.split_once(':')?;
        let offsets = offsets.split(',').map(|offset| offset.parse().ok());
        let checksums = checksums.split(',').map(|sum| u128::from_str_radix(sum, 16).ok());
        Some(OldLogStamp {
            last_index: last_index.parse().ok()?,
            offsets: offsets.collect::<Option<_>>()?,
            checksums: checksums.collect::<Option<_>>()?,
        })
    }

    /// Whether `file` has got no write since the conversion.
    pub(super) fn matches(&self, file: &dyn VfsFile) -> io::Result<bool> {
        for offset in &self.offsets {
            let mut checksum = [0; 16];
            match read_exact_at(file, *offset, &mut checksum) {
                // A file that was emptied has no writes.
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(true),
                read => read?,
            }
            if !self.checksums.contains(&u128::from_le_bytes(checksum)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
