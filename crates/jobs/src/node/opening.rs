//! What an operator is told while a store is opened.

use std::ops::ControlFlow;

use raftlog_model::event::{Meter, Observer, Phase, Stopped};
use raftlog_store::{OpeningWatch, Recognised, StoreFile};
use raftlog_vfs::Fs;

/// Lets `observer` see the progress of `open`, which may have to read the whole store.
pub fn watching<T>(
    observer: &mut dyn Observer,
    open: impl FnOnce(&mut OpeningWatch<'_>) -> T,
) -> T {
    let mut meter = None;
    open(&mut |step| {
        let progress = match &mut meter {
            None => Meter::start(Phase::Opening, Some(step.total_bytes), None, observer)
                .map(|started| meter = Some(started)),
            Some(meter) => meter.reached(step.done_bytes, observer),
        };
        match progress {
            Ok(()) => ControlFlow::Continue(()),
            Err(Stopped) => ControlFlow::Break(()),
        }
    })
}

/// The warning not to start a server that gives up while raftlog holds the lock of its log. It is due
/// only if reading may take a while: when a large log is opened, or before the entries of a small one
/// are streamed to a reader that may be slow.
pub fn lock_note(fs: &dyn Fs, description: &Recognised, before_stream: bool) -> Option<String> {
    /// Bytes that a slow disk reads in a second.
    const LARGE_FILE_BYTES: u64 = 64 << 20;
    /// Each segment is preallocated with 64 MiB, so even a tiny log of a few segments looks large.
    const LARGE_SEGMENTS_BYTES: u64 = 256 << 20;
    let large_bytes =
        if description.files.len() > 1 { LARGE_SEGMENTS_BYTES } else { LARGE_FILE_BYTES };
    // Copies and archives are read without a lock.
    let is_locked = |file: &StoreFile| matches!(fs.system_file(&file.path), Ok(Some(_)));
    let server =
        description.server().filter(|_| description.files.first().is_some_and(is_locked))?;
    let size_bytes: u64 = description.files.iter().map(|file| file.size_bytes).sum();
    let wait =
        match server.log.lock_wait_s.filter(|_| before_stream != (size_bytes >= large_bytes))? {
            0 => "immediately".to_owned(),
            1 => "after 1 second".to_owned(),
            seconds => format!("after {seconds} seconds"),
        };
    let name = server.name;
    Some(format!(
        "the log is locked while raftlog reads it, and {name} exits {wait} if its files are \
         locked: start {name} after this command has finished"
    ))
}
