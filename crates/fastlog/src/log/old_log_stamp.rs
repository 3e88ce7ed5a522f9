//! Tells whether the old log of a program has changed since it was converted, without knowing its format.
//!
//! The conversion knows where that format keeps a checksum of all its data. It records these places and
//! their values in the note of the group, and the engine only compares bytes.

use std::io::{self, ErrorKind};
use std::path::Path;

use raftlog_model::{IndexRange, LogState};
use raftlog_vfs::{FileKind, Fs, OpenMode, read_exact_at};

/// The note is JSON, in which these bytes cannot be a part of a string.
const MEMBER: &str = "\"old_log_stamp\":\"";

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

    /// `None` if the note has no stamp, as in the logs of releases up to 0.8.0.
    fn in_note(note: &[u8]) -> Option<OldLogStamp> {
        let (_, rest) = std::str::from_utf8(note).ok()?.split_once(MEMBER)?;
        let (text, _) = rest.split_once('"')?;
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
}

/// Whether the file at `old` has changed since its conversion to `group`. Once the program has appended to
/// the group, the answer is no, because the program may since have put other data into that file.
pub(super) fn is_outrun(fs: &dyn Fs, old: &Path, group: &LogState) -> io::Result<bool> {
    let Some(stamp) = OldLogStamp::in_note(&group.note) else { return Ok(false) };
    let last_index = group.bounds.map(IndexRange::last).max(group.compacted.map(|id| id.index));
    if last_index.unwrap_or_default().0 != stamp.last_index {
        return Ok(false);
    }
    match fs.metadata(old) {
        Ok(found) if found.kind == FileKind::File => {}
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => return Ok(false),
    }
    let file = fs.open(old, OpenMode::Read)?;
    for offset in stamp.offsets {
        let mut checksum = [0; 16];
        match read_exact_at(file.as_ref(), offset, &mut checksum) {
            // A file that was emptied has no writes.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(false),
            read => read?,
        }
        if !stamp.checksums.contains(&u128::from_le_bytes(checksum)) {
            return Ok(true);
        }
    }
    Ok(false)
}
