//! Copies a stream into a temporary file if one pass cannot check it: the pages of a database are
//! read in any order, and a zip lists its files at its end.

use std::io::{Cursor, Read};
use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::{Observer, Phase};
use raftlog_vfs::view::{Shown, View, made_up};
use raftlog_vfs::{FileKind, Fs};

use crate::archive::{BLOCK_BYTES, FileReader};
use crate::backup::check::first_name;
use crate::backup::extract::room_in;
use crate::backup::foreign::may_hold_snapshot;
use crate::backup::manifest::MANIFEST_NAME;
use crate::backup::progress::Progress;
use crate::backup::saved::describes_members;
use crate::backup::{Error, io_error};

/// Enough to decompress the first block, and so to see the first name.
const READ_BYTES: u64 = 2 * BLOCK_BYTES as u64;

pub(crate) enum Spooled {
    /// The file system in which the stream is a file.
    File(Arc<dyn Fs>),
    /// The whole stream: it needs no copy, or there is no room for one.
    Stream(Box<dyn Read + Send>),
}

/// Shows `stream` as the file `path`, unless it carries the checksums of all that it holds.
pub(crate) fn spool(
    fs: &Arc<dyn Fs>,
    mut stream: Box<dyn Read + Send>,
    (path, scratch): (&Path, &Path),
    observer: &mut dyn Observer,
) -> Result<Spooled, Error> {
    let mut next_block = || {
        let mut block = Vec::new();
        let read = stream.by_ref().take(READ_BYTES).read_to_end(&mut block);
        read.map(|_| block).map_err(io_error("read", path))
    };
    let mut block = next_block()?;
    let first = first_name(Box::new(Cursor::new(block.clone())), path);
    let has_checksums = first.is_some_and(|it| it == MANIFEST_NAME || describes_members(&it));
    let needs_copy = may_hold_snapshot(&block) && !has_checksums;
    let Some(Ok(copy)) = needs_copy.then(|| fs.scratch_file(scratch)) else {
        return Ok(Spooled::Stream(Box::new(Cursor::new(block).chain(stream))));
    };
    let mut progress = Progress::new(observer, Phase::Reading);
    progress.begin(None)?;
    let (mut size_bytes, room_bytes) = (0, room_in(fs.as_ref(), scratch));
    while !block.is_empty() {
        let end = size_bytes + block.len() as u64;
        if end > room_bytes || copy.write_at(size_bytes, &block).is_err() {
            progress.finish()?;
            let copied = FileReader::new(copy).take(size_bytes);
            return Ok(Spooled::Stream(Box::new(copied.chain(Cursor::new(block)).chain(stream))));
        }
        progress.advance(block.len() as u64)?;
        (size_bytes, block) = (end, next_block()?);
    }
    progress.finish()?;
    let mut view = View::new(Arc::clone(fs));
    let metadata = made_up(FileKind::File, size_bytes, (u64::MAX, size_bytes));
    view.show(path, Shown::File(metadata, copy.into(), 0));
    Ok(Spooled::File(Arc::new(view)))
}
