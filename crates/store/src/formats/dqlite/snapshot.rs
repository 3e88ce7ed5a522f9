//! Checks a snapshot: its `.meta`, and its databases, which are usually one LZ4 frame.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use lz4_flex::frame::FrameDecoder;

use crate::api::{GroupSnapshot, StoreError, io_error};
use crate::formats::dqlite::format::{SnapshotName, VERSION, snapshot_members};
use crate::io::files::{bytes_at, metadata};
use raftlog_model::{LogIndex, SnapshotNote, Term};
use raftlog_vfs::{Fs, OpenMode, VfsFile};

const LZ4_MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];
const META_BYTES_MAX: usize = 1 << 20;

/// Is told how many more bytes were read. An error stops the work.
pub type Progress<'p> = dyn FnMut(u64) -> Result<(), StoreError> + 'p;

pub struct Snapshot {
    pub name: SnapshotName,
    /// Those of the data file and the `.meta` that exist.
    pub files: Vec<PathBuf>,
    pub state: State,
}

pub enum State {
    Sound(GroupSnapshot),
    /// A file is missing or empty, so the server passes it over.
    Incomplete,
    /// This file is damaged, for this reason.
    Damaged(PathBuf, String),
}

impl Snapshot {
    pub fn check(
        fs: &dyn Fs,
        (dir, name): (&Path, SnapshotName),
        progress: &mut Progress<'_>,
    ) -> Result<Snapshot, StoreError> {
        let (data, meta) = (dir.join(name.to_string()), dir.join(format!("{name}.meta")));
        let size_bytes = metadata(fs, &data)?.map(|found| found.size_bytes);
        let meta_bytes = bytes_at(fs, &meta, 0, META_BYTES_MAX)?;
        let files = [size_bytes.map(|_| data.clone()), meta_bytes.as_ref().map(|_| meta.clone())];
        let state = match (size_bytes, meta_bytes.as_deref().map(snapshot_members)) {
            (None | Some(0), _) | (_, None) => State::Incomplete,
            (_, Some(None)) => State::Damaged(meta, "its checksum is wrong".to_owned()),
            (Some(size_bytes), Some(Some((since, servers, note)))) => {
                match damage_in(fs, &data, progress)? {
                    Some(why) => State::Damaged(data, why),
                    None => {
                        let (index, term, id) =
                            (LogIndex(name.index), Term(name.term), Some(name.to_string()));
                        let note = SnapshotNote { index, term, id, note: note.into() };
                        let mut snapshot = GroupSnapshot::new(note, servers);
                        (snapshot.members_since, snapshot.size_bytes) = (Some(since), size_bytes);
                        State::Sound(snapshot)
                    }
                }
            }
        };
        Ok(Snapshot { name, files: files.into_iter().flatten().collect(), state })
    }

    pub fn sound(&self) -> Option<&GroupSnapshot> {
        match &self.state {
            State::Sound(snapshot) => Some(snapshot),
            _ => None,
        }
    }
}

/// Reads a file, and keeps its own errors apart from those of the decoder.
struct Reader<'r, 'p> {
    file: &'r dyn VfsFile,
    path: &'r Path,
    offset: u64,
    progress: &'r mut Progress<'p>,
    error: Option<StoreError>,
}

impl Read for Reader<'_, '_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(self.offset, bytes).map_err(io_error("read", self.path));
        match read.and_then(|read| (self.progress)(read as u64).map(|()| read)) {
            Ok(read) => {
                self.offset += read as u64;
                Ok(read)
            }
            Err(error) => {
                self.error = Some(error);
                Err(io::ErrorKind::Other.into())
            }
        }
    }
}

fn damage_in(
    fs: &dyn Fs,
    path: &Path,
    progress: &mut Progress<'_>,
) -> Result<Option<String>, StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let mut reader = Reader { file: file.as_ref(), path, offset: 0, progress, error: None };
    let is_packed = bytes_at(fs, path, 0, LZ4_MAGIC.len())?.is_some_and(|head| head == LZ4_MAGIC);
    let read = match is_packed {
        true => skip_databases(&mut FrameDecoder::new(&mut reader)),
        false => skip_databases(&mut io::BufReader::new(&mut reader)),
    };
    if let Some(error) = reader.error {
        return Err(error);
    }
    // The decoder does not miss the end of the frame: a mark of zeros, and perhaps the checksum.
    let end = bytes_at(fs, path, reader.offset.saturating_sub(8), 8)?.unwrap_or_default();
    let has_end = !is_packed || end.starts_with(&[0; 4]) || end.ends_with(&[0; 4]);
    Ok(match read {
        Ok(()) if has_end => None,
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
            Some(format!("it cannot be decompressed ({error})"))
        }
        _ => Some("it is truncated".to_owned()),
    })
}

/// Reads the content to its end: a count, and for each database its name, two sizes and two files.
fn skip_databases(content: &mut impl Read) -> io::Result<()> {
    fn word(content: &mut impl Read) -> io::Result<[u8; 8]> {
        let mut word = [0; 8];
        content.read_exact(&mut word).map(|()| word)
    }
    if word(content)? != VERSION {
        return Err(io::Error::other("expected version 1"));
    }
    for _ in 0..u64::from_le_bytes(word(content)?) {
        while !word(content)?.contains(&0) {}
        let [main, wal] = [word(content)?, word(content)?].map(u64::from_le_bytes);
        let bytes = main.saturating_add(wal);
        if io::copy(&mut content.take(bytes), &mut io::sink())? < bytes {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    io::copy(content, &mut io::sink()).map(drop)
}
