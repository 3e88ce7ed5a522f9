//! Recognises Raft log databases that raftlog cannot read, and names the tool that can.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError, io_error};
use crate::formats::content::{Content, SEGMENTS_PROBED};
use crate::formats::driver::{Driver, FileStart, Opening, UsualPlace};
use crate::io::files::has_bytes_at;
use crate::salvage::Salvage;
use raftlog_vfs::Fs;

/// A kind of database that raftlog recognises but does not read. Such a database is a directory.
pub(crate) struct RecognisedOnly {
    format: Format,
    /// Signatures, any one of which identifies the database.
    signatures: &'static [Signature],
    /// Describes the database, for error messages.
    what: &'static str,
    /// The tool that reads the database.
    next_step: &'static str,
}

/// Magic bytes that identify a kind of database, and where to find them.
struct Signature {
    /// Selects the files to check, by name.
    matches_name: fn(&str) -> bool,
    /// Offset of the bytes; `None` if they are the last bytes of the file.
    offset: Option<u64>,
    bytes: &'static [u8],
}

/// RocksDB uses the same file names as Pebble, so only the content can tell them apart.
pub(crate) static PEBBLE: RecognisedOnly = RecognisedOnly {
    format: Format::Pebble,
    signatures: &[
        Signature {
            matches_name: |name| name.starts_with("OPTIONS-"),
            offset: Some(0),
            bytes: b"[Version]\n  pebble_version=",
        },
        Signature {
            matches_name: |name| name.starts_with("MANIFEST-"),
            // The first record's 7-byte header is followed by the comparator field: its tag, its
            // length and the comparator name.
            offset: Some(7),
            bytes: b"\x01\x14cockroach_comparator",
        },
        Signature {
            matches_name: |name| name.ends_with(".sst"),
            offset: None,
            // The magic number of a table: the cockroach emoji in UTF-8, twice.
            bytes: b"\xf0\x9f\xaa\xb3\xf0\x9f\xaa\xb3",
        },
    ],
    what: "a Pebble database, in which CockroachDB keeps its Raft logs; raftlog does not read it",
    next_step: "stop the node, then `cockroach debug raft-log DIR RANGE` prints the log of a range",
};

pub(crate) static BADGER: RecognisedOnly = RecognisedOnly {
    format: Format::Badger,
    signatures: &[Signature {
        matches_name: |name| name == "MANIFEST",
        offset: Some(0),
        bytes: b"Bdgr",
    }],
    what: "a Badger database, in which a program may keep its data or its Raft log; raftlog does \
           not read it",
    next_step: "if the program keeps its log elsewhere, specify its whole data directory. Only if \
        this is the log of Dgraph before 20.11, `dgraph debug --wal DIR` of that release prints it",
};

pub(crate) static LMDB: RecognisedOnly = RecognisedOnly {
    format: Format::Lmdb,
    signatures: &[Signature {
        matches_name: |name| name == "data.mdb",
        // The magic number follows the first page's 16-byte header.
        offset: Some(16),
        bytes: &0xbeef_c0de_u32.to_le_bytes(),
    }],
    what: "an LMDB database, in which Consul before 0.5.1 kept its Raft log; raftlog does not read \
           it",
    next_step: "`consul-migrate DATA_DIR` converts that log to raft.db, which raftlog reads",
};

impl RecognisedOnly {
    /// The evidence that the file at `path` is part of such a database; `None` if it is not.
    fn evidence(&self, fs: &dyn Fs, path: &Path) -> Result<Option<String>, StoreError> {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        for signature in self.signatures.iter().filter(|signature| (signature.matches_name)(&name))
        {
            let offset = match signature.offset {
                Some(offset) => offset,
                None => {
                    let size = fs.metadata(path).map_err(io_error("access", path))?.size_bytes;
                    size.saturating_sub(signature.bytes.len() as u64)
                }
            };
            if has_bytes_at(fs, path, offset, signature.bytes)? {
                return Ok(Some(format!("{name} contains bytes that only {} writes", self.format)));
            }
        }
        Ok(None)
    }

    fn unsupported(&self, opening: &Opening<'_>) -> StoreError {
        StoreError::Unsupported {
            path: opening.store.to_owned(),
            what: self.what.to_owned(),
            next_step: self.next_step.to_owned(),
        }
    }
}

impl Driver for RecognisedOnly {
    fn format(&self) -> Format {
        self.format
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        None
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        let evidence = self.evidence(file.fs, file.path)?;
        Ok(evidence.map(|evidence| Content::Part(self.format, evidence)))
    }

    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        _dir: &Path,
        paths: &[PathBuf],
        _is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        for signature in self.signatures {
            let matches_name = |path: &&PathBuf| {
                path.file_name()
                    .is_some_and(|name| (signature.matches_name)(&name.to_string_lossy()))
            };
            for path in paths.iter().filter(matches_name).take(SEGMENTS_PROBED) {
                if let Some(evidence) = self.evidence(fs, path)? {
                    return Ok(Some(vec![evidence]));
                }
            }
        }
        Ok(None)
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        Err(self.unsupported(opening))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        Err(self.unsupported(opening))
    }
}
