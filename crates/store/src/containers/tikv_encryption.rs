//! Finds out which files TiKV has encrypted. It encrypts file by file, so a store has both kinds
//! after encryption was switched on or off.
//!
//! `file.dict` in the data directory lists them by their paths. It has a header of 16 bytes, whose
//! last eight give the length of a protobuf map from path to FileInfo. Changes to that map follow:
//! a checksum (4 bytes), the lengths of a path and a FileInfo (2 each), the operation (1), the path
//! and the FileInfo. Numbers are big-endian.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use crate::api::StoreError;
use crate::io::files::bytes_at;
use raftlog_model::bytes::{Field, fields};
use raftlog_vfs::{Fs, parent_of};

/// Enough for half a million files.
const DICTIONARY_BYTES_MAX: usize = 64 << 20;
/// The operation that adds a file.
const INSERT: u8 = 1;
/// The field of a FileInfo that names its method, and the method that changes nothing.
const METHOD: u64 = 3;
const PLAINTEXT: u64 = 1;

/// What TiKV's dictionaries say about the files of a store.
#[derive(Default)]
pub struct Encrypted {
    /// Whether both dictionaries exist.
    pub has_keys: bool,
    /// The paths that the files had on the server.
    paths: BTreeSet<PathBuf>,
}

impl Encrypted {
    /// Reads the dictionaries in `dir` or in its parent. One that cannot be read lists nothing.
    pub fn beside(fs: &dyn Fs, dir: &Path) -> Encrypted {
        let dir = fs.canonicalize(dir).unwrap_or_else(|_| dir.to_owned());
        let find = |name: &str| {
            [parent_of(&dir), &dir]
                .map(|dir| dir.join(name))
                .into_iter()
                .find(|path| fs.metadata(path).is_ok())
        };
        let Some(path) = find("file.dict") else { return Encrypted::default() };
        let mut found = Encrypted { has_keys: find("key.dict").is_some(), paths: BTreeSet::new() };
        let bytes = bytes_at(fs, &path, 0, DICTIONARY_BYTES_MAX).ok().flatten();
        // The last change may be incomplete.
        let _end = found.read(&bytes.unwrap_or_default());
        found
    }

    fn read(&mut self, bytes: &[u8]) -> Option<()> {
        let (header, rest) = bytes.split_first_chunk::<16>()?;
        let len = usize::try_from(u64::from_be_bytes(*header.last_chunk()?)).ok()?;
        let (map, mut changes) = rest.split_at_checked(len)?;
        for field in fields(map) {
            let (_, Field::Bytes(pair)) = field.ok()? else { continue };
            let part = |wanted| {
                fields(pair).flatten().find_map(|field| match field {
                    (number, Field::Bytes(bytes)) if number == wanted => Some(bytes),
                    _ => None,
                })
            };
            self.set(part(1)?, Some(part(2).unwrap_or_default()));
        }
        loop {
            let ([_, _, _, _, a, b, c, d, operation], rest) = changes.split_first_chunk()?;
            let (path, rest) = rest.split_at_checked(u16::from_be_bytes([*a, *b]).into())?;
            let (info, rest) = rest.split_at_checked(u16::from_be_bytes([*c, *d]).into())?;
            self.set(path, (*operation == INSERT).then_some(info));
            changes = rest;
        }
    }

    fn set(&mut self, path: &[u8], info: Option<&[u8]>) {
        let is_plain = |field| matches!(field, Ok((METHOD, Field::Number(PLAINTEXT))));
        let path = PathBuf::from(OsStr::from_bytes(path));
        match info.is_some_and(|info| !fields(info).any(is_plain)) {
            true => self.paths.insert(path),
            false => self.paths.remove(&path),
        };
    }

    /// Refuses the first of `files` that is listed under its name and that of its directory.
    pub fn refuse<'p>(&self, files: impl Iterator<Item = &'p Path>) -> Result<(), StoreError> {
        self.refuse_if_listed(files, 2)
    }

    /// Like [`Encrypted::refuse`], for files whose names no other directory of TiKV has.
    pub fn refuse_by_name<'p>(
        &self,
        files: impl Iterator<Item = &'p Path>,
    ) -> Result<(), StoreError> {
        self.refuse_if_listed(files, 1)
    }

    /// The store may have been moved, so only the last `parts` of the paths are compared.
    fn refuse_if_listed<'p>(
        &self,
        mut files: impl Iterator<Item = &'p Path>,
        parts: usize,
    ) -> Result<(), StoreError> {
        let end = |path: &Path| path.iter().rev().take(parts).collect::<PathBuf>();
        let listed: BTreeSet<PathBuf> = self.paths.iter().map(|path| end(path)).collect();
        files.find(|file| listed.contains(&end(file))).map(encrypted_error).map_or(Ok(()), Err)
    }
}

/// The error for an encrypted file, or a directory of them.
pub fn encrypted_error(path: &Path) -> StoreError {
    StoreError::Unsupported {
        path: path.to_owned(),
        what: "TiKV encrypted this part of the store".to_owned(),
        next_step: "raftlog cannot use TiKV's keys. Read the log with `tikv-ctl` on that store"
            .to_owned(),
    }
}
