//! A segment of a hashicorp/raft-wal log: its metadata from the segment list, and its file. The
//! tail is the last segment, which is still being written. All others are sealed.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use data_encoding::HEXLOWER;

use crate::api::{StoreError, indexes};
use crate::formats::raft_wal::PROFILE;
use crate::formats::raft_wal::format::{
    CODEC, FRAME_HEAD_BYTES, FrameHeader, HEADER_BYTES, Header, MAGIC_AND_VERSION, OFFSET_BYTES,
    SegmentName, later_version,
};
use crate::formats::raft_wal::frames::Frames;
use crate::formats::raft_wal::meta::SegmentInfo;
use crate::formats::raft_wal::survey::Survey;
use crate::io::window::{Source, Window};
use raftlog_model::{Code, FaultKind, Finding, IndexRange, LogIndex, Place, Severity, Term};

/// The list records when a segment was created and sealed. A file modification within one minute
/// of either event is attributed to that event.
const MTIME_TOLERANCE_NS: i128 = 60_000_000_000;

/// A segment in the list.
pub struct Segment {
    pub name: SegmentName,
    /// First index that is not deleted.
    pub min: u64,
    /// Last index that is not deleted; `None` for the tail.
    pub max: Option<u64>,
    /// Start of the table of entry offsets that ends a sealed segment, according to the list; 0 if
    /// the list does not record it.
    pub index_start: u64,
    /// The file size according to the list. raft-wal preallocates the whole file.
    pub recorded_bytes: u64,
    pub file: Option<Source>,
    /// The path of the segment file. It is set even if that file is missing.
    pub path: Arc<Path>,
    /// Whether raft-wal may have crashed before it created the file. This is possible for the
    /// first segment of a log that no node has used yet.
    pub may_never_have_been_created: bool,
    /// The file's modification time minus the segment's seal time (for the tail, its creation
    /// time), if known.
    pub modified_minus_recorded_ns: Option<i128>,
    /// The result of reading the segment completely; empty until then.
    pub survey: OnceLock<Survey>,
}

/// Whether the first batch of `file` is undamaged; `None` if the file has no batch. The checksum of
/// the first batch also covers the segment's header.
fn is_first_batch_sound(file: &Source) -> Result<Option<bool>, StoreError> {
    Ok(Frames::new(file).next(|_, _| Ok(()))?.ok().map(|batch| batch.is_sound()))
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeaderState {
    Valid,
    /// Nothing was written here yet.
    Unwritten,
    /// The header is damaged. The batches after it can still be read, as they have their own
    /// checksums.
    Damaged(Box<Finding>),
    /// The header names a different segment than the file name does.
    OtherSegment(Box<Finding>),
}

impl Segment {
    /// Creates a segment from its metadata. `file` is `None` if the file is missing.
    pub fn new(info: &SegmentInfo, path: Arc<Path>, file: Option<Source>) -> Segment {
        Segment {
            name: info.name(),
            min: info.min_index,
            max: info.is_sealed().then_some(info.max_index),
            index_start: info.index_start,
            recorded_bytes: info.size_limit.into(),
            file,
            path,
            may_never_have_been_created: false,
            modified_minus_recorded_ns: None,
            survey: OnceLock::new(),
        }
    }

    /// Whether raft-wal still writes to this segment.
    pub fn is_tail(&self) -> bool {
        self.max.is_none()
    }

    /// The first index that is not deleted.
    pub fn first_live(&self) -> u64 {
        self.min.max(self.name.base)
    }

    /// The indexes that are not deleted. `None` if there are none, or if this segment is the tail
    /// and has not been read yet.
    pub fn live(&self) -> Option<IndexRange> {
        let last = match self.max {
            Some(max) => max,
            None => self.survey.get()?.last(self.name.base)?,
        };
        indexes(self.first_live(), last)
    }

    /// Index of the entry at this position in the file.
    pub fn index_of(&self, ordinal: u64) -> u64 {
        self.name.base.saturating_add(ordinal)
    }

    /// A byte range in the segment file. This also works if the file is missing.
    pub fn place(&self, offset_bytes: u64, len_bytes: u64) -> Place {
        Place { file: Arc::clone(&self.path), offset_bytes, len_bytes }
    }

    /// The fault for a segment without a file (R116).
    pub fn missing_file_fault(&self) -> Finding {
        let (name, first) = (self.name.file_name(), self.first_live());
        let fault = match (self.max, self.may_never_have_been_created) {
            (Some(_), _) => {
                Finding::new(Code::MISSING_FILES, FaultKind::Missing { what: "segment", name })
            }
            (None, true) => {
                let found = format!(
                    "the last segment {name} is missing, because of a crash before it was \
                     created; no entry is lost"
                );
                Finding::note(Code::MISSING_FILES, found).as_severity(Severity::Warning)
            }
            (None, false) => {
                let found = format!(
                    "the last segment {name} is missing or empty.\nThe log has lost its entries \
                     from {first} on, unless the server crashed just before it created the file. \
                     raft-wal would create an empty segment and report nothing"
                );
                Finding::note(Code::MISSING_FILES, found)
            }
        };
        fault.at(self.place(0, 0)).at_index(LogIndex(first))
    }

    /// Whether the file times show that this tail, which is empty now, once had entries.
    ///
    /// raft-wal creates the tail file when it seals the `previous` segment, and does not write to
    /// it again until an entry arrives. A later modification time therefore implies an entry, under
    /// two conditions:
    /// - The file times were not changed by copying the log. This is checked on the previous
    ///   segment: in a copy, its file appears to have been written long after it was sealed.
    /// - The previous segment was sealed because it was full, not because it was truncated. This is
    ///   checked on its table of entry offsets (the index frame): in a full segment, that table
    ///   ends with the last entry that is not deleted.
    fn had_entries(&self, previous: &Segment) -> Result<bool, StoreError> {
        let is_original = previous
            .modified_minus_recorded_ns
            .is_some_and(|after| after.abs() <= MTIME_TOLERANCE_NS);
        let was_written =
            self.modified_minus_recorded_ns.is_some_and(|after| after > MTIME_TOLERANCE_NS);
        let index_at = previous.index_start.checked_sub(FRAME_HEAD_BYTES);
        let (true, Some(file), Some(max), Some(index_at)) =
            (is_original && was_written, &previous.file, previous.max, index_at)
        else {
            return Ok(false);
        };
        let head = Window::new(file).at(index_at, 8)?.first_chunk().map(FrameHeader::read);
        let entries = max.saturating_sub(previous.name.base).saturating_add(1);
        let offsets_bytes = entries.saturating_mul(OFFSET_BYTES);
        Ok(matches!(head, Some(FrameHeader::Index(len)) if u64::from(len) == offsets_bytes))
    }

    /// The fault for entries that this tail has lost although its file exists (R116). `vote_term`
    /// is the term in which the node voted.
    pub fn lost_entries_fault(
        &self,
        survey: &Survey,
        previous: Option<&Segment>,
        vote_term: Option<Term>,
    ) -> Result<Option<Finding>, StoreError> {
        let (base, first, last) = (self.name.base, self.first_live(), survey.last(self.name.base));
        let Some(file) = &self.file else { return Ok(None) };
        let is_empty = last.is_none() && !survey.has_only_header;
        let (found, severity) = if first > base && last.is_none_or(|last| last < first) {
            // When raft-wal deletes the first entries of a segment, it always leaves at least one.
            // Here the first entries were deleted and none is left, so entries have been lost.
            let left = last.map_or("its file has no entry".to_owned(), |last| {
                format!("its file ends with entry {last}")
            });
            let found = format!(
                "the last segment contained entries from {first} on, but {left}.\nraft-wal would \
                 continue from there and report nothing"
            );
            (found, Severity::Error)
        } else if let Some(previous) = previous {
            if !is_empty || !survey.torn.is_empty() || !self.had_entries(previous)? {
                return Ok(None);
            }
            let found = format!(
                "the last segment is empty, but its file was written long after it was created: \
                 entries from {first} on are lost"
            );
            (found, Severity::Warning)
        } else {
            // A log that is empty because all its entries were deleted has lost nothing. Such a log
            // begins at a higher index than a new one, so it is not reported.
            let is_new = is_empty && base == PROFILE.index_min;
            let Some(term) = vote_term.filter(|_| is_new) else { return Ok(None) };
            let found = format!(
                "the log is empty, but its node voted in term {term}: either the node never \
                 received an entry, or the only segment lost its entries"
            );
            (found, Severity::Warning)
        };
        let fault = Finding::note(Code::MISSING_FILES, found)
            .at(file.rest(survey.end))
            .at_index(LogIndex(first));
        Ok(Some(fault.as_severity(severity)))
    }

    /// Reads and checks the header of this segment's `file`.
    ///
    /// # Errors
    /// When the file cannot be read, and `Unsupported` for a later version of the format.
    pub fn header(&self, file: &Source) -> Result<HeaderState, StoreError> {
        let mut window = Window::new(file);
        let bytes = window.at(0, 32)?;
        let bytes = bytes.get(..32).unwrap_or(bytes);
        let (code, expected, found) = match Header::read(bytes) {
            None if bytes.iter().all(|byte| *byte == 0) => return Ok(HeaderState::Unwritten),
            None => {
                let begin = bytes.get(..8).unwrap_or(bytes);
                // If the checksum of the first batch is right, the version is undamaged.
                if let Some(version) = later_version(begin)
                    && is_first_batch_sound(file)? == Some(true)
                {
                    return Err(StoreError::Unsupported {
                        path: self.path.to_path_buf(),
                        what: format!("a raft-wal segment in format version {version}"),
                        next_step: "raftlog supports only version 0; read the log with the server \
                            that wrote it"
                            .to_owned(),
                    });
                }
                (Code::DAMAGE, HEXLOWER.encode(&MAGIC_AND_VERSION), HEXLOWER.encode(begin))
            }
            Some(header) if header.name != self.name => {
                // The checksum of the first batch also covers the header. If that checksum is
                // wrong, this may be the right segment with a damaged byte in its header.
                let is_damaged = is_first_batch_sound(file)? == Some(false);
                let code = if is_damaged { Code::DAMAGE } else { Code::MISSING_FILES };
                (code, self.name.file_name(), header.name.file_name())
            }
            Some(header) if header.codec != CODEC => {
                (Code::DAMAGE, format!("codec {CODEC}"), format!("codec {}", header.codec))
            }
            Some(_) => return Ok(HeaderState::Valid),
        };
        let kind = FaultKind::Field { what: "header of a segment", expected, found };
        let fault = Box::new(Finding::new(code, kind).at(self.place(0, HEADER_BYTES)));
        Ok(match code {
            Code::MISSING_FILES => HeaderState::OtherSegment(fault),
            _ => HeaderState::Damaged(fault),
        })
    }
}
