//! Notices that a segment was removed or cut while the log wrote to it. Writes to such a file succeed,
//! but the next start does not find them.

use std::io::ErrorKind;

use super::Core;
use crate::error::Error;
use crate::format::{FRAME_HEADER_BYTES, FRAMES_OFFSET, FramePlace, SegmentNo};
use raftlog_model::IoError;
use raftlog_vfs::OpenMode;

impl Core {
    /// Looks, by their names, at the segments that were active since the last call.
    ///
    /// # Errors
    /// `Poisoned` if one of them lacks what was written to it.
    pub(super) fn check_segments(&self) -> Result<(), Error> {
        let mut state = self.state();
        let (newest, end) = (state.newest_header, state.written_end());
        let checked = std::mem::replace(&mut state.checked_header, newest);
        drop(state);
        for number in (checked.segment.0..=end.segment.0).map(SegmentNo) {
            // A write after a cut brings the size back, and leaves zeros where these headers were.
            let has_frames = self.state().segments.get(&number).is_some_and(|it| it.bytes > 0);
            let at = |offset| FramePlace { segment: number, offset };
            let headers = [checked, newest, at(if has_frames { FRAMES_OFFSET } else { 0 })];
            let size = if number == end.segment { end.offset } else { 0 };
            if let Some(cause) = self.find_loss(number, size, &headers)
                && !self.files.is_purged(number)
            {
                return Err(self.syncs.poison(cause));
            }
        }
        Ok(())
    }

    /// `None` also if the file cannot be examined now.
    fn find_loss(&self, number: SegmentNo, size: u64, headers: &[FramePlace]) -> Option<IoError> {
        let path = self.files.segment_path(number);
        let loss = |cause| Some(IoError::new("keep using", &path, cause));
        let file = match self.files.open(&path, OpenMode::Read) {
            Err(error) if error.source.kind() == ErrorKind::NotFound => return loss(error.source),
            opened => opened.ok()?,
        };
        let is_blank = |place: &FramePlace| {
            let mut header = [0; FRAME_HEADER_BYTES];
            file.read(place.offset, &mut header).is_ok() && header == [0; FRAME_HEADER_BYTES]
        };
        let is_cut = file.size().ok()? < size
            || headers.iter().filter(|place| place.segment == number).any(is_blank);
        loss(std::io::Error::other("the file was truncated or replaced while the log was open"))
            .filter(|_| is_cut)
    }
}
