//! Notices that another program has removed or truncated a segment while the log wrote to it. Writes to
//! such a file succeed, but the next start does not find them.

use std::io::ErrorKind;

use super::Core;
use crate::error::Error;
use crate::format::{FRAME_HEADER_BYTES, FRAMES_OFFSET, FramePlace, SegmentNo};
use raftlog_model::IoError;
use raftlog_vfs::OpenMode;

impl Core {
    /// Opens the segments that were active since the last call by their names, and checks that they
    /// still have what was written to them.
    ///
    /// # Errors
    /// `Poisoned` if one of them does not.
    pub(super) fn check_segments(&self) -> Result<(), Error> {
        let mut state = self.state();
        let end = state.segments.written_end();
        let newest_header = state.segments.newest_header;
        let checked_header = state.segments.checked_header;
        state.segments.checked_header = newest_header;
        drop(state);
        for segment in (checked_header.segment.0..=end.segment.0).map(SegmentNo) {
            let has_frames = self.state().segments.bytes_in(segment) > 0;
            let first_header =
                FramePlace { segment, offset: if has_frames { FRAMES_OFFSET } else { 0 } };
            // The size is not enough to check: a write after a truncation restores it, and leaves
            // zeros where these headers were.
            let headers = [checked_header, newest_header, first_header];
            let size_min = if segment == end.segment { end.offset } else { 0 };
            if let Some(cause) = self.find_loss(segment, size_min, &headers)
                && !self.files.is_purged(segment)
            {
                return Err(self.syncs.poison(cause));
            }
        }
        Ok(())
    }

    /// An error if the segment is missing, is shorter than `size_min`, or has zeros in place of one of
    /// `headers`. `None` also if the file cannot be examined now.
    fn find_loss(
        &self,
        segment: SegmentNo,
        size_min: u64,
        headers: &[FramePlace],
    ) -> Option<IoError> {
        let path = self.files.segment_path(segment);
        let file = match self.files.open(&path, OpenMode::Read) {
            Err(error) if error.source.kind() == ErrorKind::NotFound => {
                return Some(IoError::new("keep using", &path, error.source));
            }
            opened => opened.ok()?,
        };
        let is_blank = |place: &FramePlace| {
            let mut header = [0; FRAME_HEADER_BYTES];
            file.read(place.offset, &mut header).is_ok() && header == [0; FRAME_HEADER_BYTES]
        };
        let mut own_headers = headers.iter().filter(|place| place.segment == segment);
        let is_truncated = file.size().ok()? < size_min || own_headers.any(is_blank);
        if !is_truncated {
            return None;
        }
        let why =
            std::io::Error::other("the file was truncated or replaced while the log was open");
        Some(IoError::new("keep using", &path, why))
    }
}
