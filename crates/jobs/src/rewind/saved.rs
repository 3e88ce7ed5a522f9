//! Reads the archive that a server on hashicorp/raft saves, as the state from which a node starts.

use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::sync::Arc;

use data_encoding::BASE64;
use raftlog_model::bytes::Crc64;
use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Entry, EntryKind, IoError, Suffrage};
use raftlog_store::StoreError;
use raftlog_store::servers::keys::{Scratch, StateFile};
use raftlog_store::snapshots::{META, Meta, STATE, read_meta, state_file};
use raftlog_vfs::view::{Shown, View, made_up};
use raftlog_vfs::{FileKind, Fs, OpenMode, VfsFile};
use serde_json::json;

use crate::archive::{self, BLOCK_BYTES, Content, FileReader, Member, Unpacker};
use crate::rewind::Error;
use crate::rewind::files::write_file;
use crate::rewind::input::Files;

const META_BYTES_MAX: u64 = 4 << 20;

/// Ends the reading of an archive.
enum Halt<T> {
    Done(io::Result<T>),
    Failed(archive::Error),
}

impl<T> From<archive::Error> for Halt<T> {
    fn from(error: archive::Error) -> Halt<T> {
        Halt::Failed(error)
    }
}

/// A member as a stream. `progress` gets the number of bytes so far, and returns whether to go on.
struct Stream<'s, 'c> {
    content: &'s mut Content<'c>,
    read_bytes: u64,
    progress: &'s mut dyn FnMut(u64) -> bool,
}

impl Read for Stream<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.content.read(buffer).map_err(io::Error::other)?;
        self.read_bytes += read as u64;
        if (self.progress)(self.read_bytes) { Ok(read) } else { Err(io::Error::other("stopped")) }
    }
}

/// Lets `read` read the member `name` of the archive at `path`, which was verified before.
fn with_member<T>(
    fs: &dyn Fs,
    path: &Path,
    name: &str,
    progress: &mut dyn FnMut(u64) -> bool,
    mut read: impl FnMut(&Member, &mut dyn BufRead) -> io::Result<T>,
) -> Result<T, IoError> {
    let failed = |error| IoError::new("unpack", path, error);
    let file = fs.open(path, OpenMode::Read).map_err(failed)?;
    let unpacker = Unpacker::new(Box::new(FileReader::new(file)), path)
        .map_err(io::Error::other)
        .map_err(failed)?;
    let ended = unpacker.read(&mut |member, content| {
        if !Path::new(&member.name).ends_with(name) {
            return Ok(());
        }
        let stream = Stream { content, read_bytes: 0, progress };
        // Only an error can stop the unpacker early, so the result is returned as one.
        Err(Halt::Done(read(member, &mut BufReader::with_capacity(BLOCK_BYTES, stream))))
    });
    match ended {
        Err(Halt::Done(read)) => read,
        Err(Halt::Failed(error)) => Err(io::Error::other(error)),
        Ok(_) => Err(io::Error::other(format!("it has no {name}"))),
    }
    .map_err(failed)
}

/// The archive's metadata, and when it was saved, in seconds since 1970.
pub(super) fn meta(fs: &dyn Fs, path: &Path) -> Result<(Meta, u64), IoError> {
    with_member(fs, path, META, &mut |_| true, |member, text| {
        let mut bytes = Vec::new();
        text.take(META_BYTES_MAX).read_to_end(&mut bytes)?;
        Ok((read_meta(&bytes).map_err(io::Error::other)?, member.mtime_s))
    })
}

/// Lets `read` read the state in the archive, and reports the progress.
fn with_state<T>(
    files: &Files,
    observer: &mut dyn Observer,
    read: impl FnMut(&Member, &mut dyn BufRead) -> io::Result<T>,
) -> Result<T, Error> {
    let mut meter = Meter::start(Phase::Unpacking, None, None, observer)?;
    let mut stopped = Ok(());
    let mut progress = |bytes| {
        stopped = meter.reached(bytes, observer);
        stopped.is_ok()
    };
    let read = with_member(files.fs.as_ref(), &files.path, STATE, &mut progress, read);
    stopped?;
    meter.finish(observer)?;
    Ok(read?)
}

/// Whether the last command among `entries` writes one value that the state lacks. Values are
/// encrypted with a random nonce, so only a state of the same history has it.
pub(super) fn lacks_last_write(
    files: &Files,
    entries: impl Iterator<Item = Result<Entry, StoreError>>,
) -> Result<bool, Error> {
    let last = entries.flatten().filter(|entry| entry.kind == EntryKind::Command).last();
    let whole = last.as_ref().filter(|entry| entry.extensions_bytes().is_empty());
    let Some(written) = whole.and_then(|entry| state_file::only_write(entry.payload_bytes()))
    else {
        return Ok(false);
    };
    let mut is_found = false;
    with_state(files, &mut raftlog_model::event::Unobserved, |_, state| {
        state_file::rows(state, &mut |key, value| {
            is_found |= (key, value) == written;
            Ok(())
        })
    })?;
    Ok(!is_found)
}

/// Unpacks the state into a temporary file without a name. The result shows that file under the
/// path of the archive.
pub(super) fn unpack_state(
    files: &Files,
    scratch: &Scratch,
    observer: &mut dyn Observer,
) -> Result<StateFile, Error> {
    let failed = |error| IoError::new("write a temporary file into", &scratch.dir, error);
    let copy: Arc<dyn VfsFile> = scratch.fs.scratch_file(&scratch.dir).map_err(failed)?.into();
    // The inner result keeps a failed write from being reported as an error of the archive.
    let written = with_state(files, observer, |_, state| {
        let mut size_bytes = 0;
        while let bytes @ [_, ..] = state.fill_buf()? {
            if let Err(error) = copy.write_at(size_bytes, bytes) {
                return Ok(Err(error));
            }
            let len = bytes.len();
            state.consume(len);
            size_bytes += len as u64;
        }
        Ok(Ok(size_bytes))
    })?;
    let size_bytes = written.map_err(failed)?;
    let mut view = View::new(Arc::clone(&files.fs));
    let metadata = made_up(FileKind::File, size_bytes, (u64::MAX, size_bytes));
    view.show(&files.path, Shown::File(metadata, copy, 0));
    Ok(StateFile { fs: Arc::new(view), path: files.path.clone() })
}

/// Writes the state as the file `to`.
pub(super) fn write_state_file(
    files: &Files,
    fs: &dyn Fs,
    to: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let (meta, _) = meta(files.fs.as_ref(), &files.path)?;
    with_state(files, observer, |_, state| {
        state_file::write(fs.open(to, OpenMode::CreateNew)?, &meta, state)
    })
}

/// Writes the state as a snapshot in the folder `snapshots`.
pub(super) fn write_snapshot(
    files: &Files,
    fs: &dyn Fs,
    snapshots: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let (meta, unix_s) = meta(files.fs.as_ref(), &files.path)?;
    let id = format!("{}-{}-{unix_s}000", meta.term, meta.index);
    let dir = snapshots.join(&id);
    fs.create_dir(&dir).map_err(|error| IoError::new("create", &dir, error))?;
    let (size, crc) = with_state(files, observer, |_, state| {
        let file = fs.open(&dir.join(STATE), OpenMode::CreateNew)?;
        let mut crc = Crc64::new();
        let mut size = 0;
        while let bytes @ [_, ..] = state.fill_buf()? {
            file.write_at(size, bytes)?;
            crc.update(bytes);
            let len = bytes.len();
            state.consume(len);
            size += len as u64;
        }
        file.sync().map(|()| (size, crc.value()))
    })?;
    let servers = meta.servers.iter().map(|server| {
        json!({ "Suffrage": u8::from(server.suffrage != Suffrage::Voter), "ID": server.id, "Address": server.address })
    });
    let text = json!({
        "Version": 1, "ID": id, "Index": meta.index, "Term": meta.term, "Size": size,
        "Configuration": { "Servers": servers.collect::<Vec<_>>() }, "ConfigurationIndex": meta.membership_index,
        "CRC": BASE64.encode(&crc.to_be_bytes()),
    });
    Ok(write_file(fs, &dir.join(META), text.to_string().as_bytes())?)
}
