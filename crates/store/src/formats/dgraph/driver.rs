//! Recognises and opens Dgraph's Raft log. Dgraph has two kinds of server: Alphas hold the data,
//! and Zeros coordinate the Alphas.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError, io_error};
use crate::formats::content::{Content, SEGMENTS_PROBED};
use crate::formats::dgraph::format::{META_FILE, SLOT_BYTES, Slot, is_numbered};
use crate::formats::dgraph::{DgraphStore, LOG_OF_ALPHA, PROFILE, read};
use crate::formats::driver::{Driver, FileStart, Opening, UsualPlace};
use crate::formats::unread::BADGER;
use crate::io::files::bytes_at;
use crate::io::lock::wait_for_writers;
use raftlog_vfs::{Fs, Writers, parent_of};

pub(crate) struct DgraphDriver;

impl Driver for DgraphDriver {
    fn format(&self) -> Format {
        Format::Dgraph
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        // A numbered file begins with a table of slots. Each slot describes one entry, and gives
        // the offset of that entry's contents. The contents of the first entry start at 1 MiB.
        let is_log = Slot::read(file.head).is_some_and(|slot| slot.can_be_first());
        let evidence = if is_log && is_numbered(file.path) {
            "begins with a slot whose contents start at 1 MiB"
        } else if file.path.ends_with(META_FILE) && read::is_meta(file.fs, file.path)? {
            "the state of a Raft log"
        } else {
            return Ok(None);
        };
        Ok(Some(Content::Part(Format::Dgraph, evidence.to_owned())))
    }

    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        names: &[PathBuf],
        is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        let meta = names.iter().find(|path| path.ends_with(META_FILE));
        // Several files are checked, because the first may be damaged.
        for path in names.iter().filter(|path| is_numbered(path)).take(SEGMENTS_PROBED) {
            let first = bytes_at(fs, path, 0, SLOT_BYTES)?.and_then(|slot| Slot::read(&slot));
            if first.is_some_and(|slot| slot.can_be_first()) {
                let name = path.file_name().unwrap_or_default().to_string_lossy();
                let found = format!("the contents of the first entry of {name} start at 1 MiB");
                let beside = if meta.is_some() { "wal.meta next to it" } else { "no wal.meta" };
                return Ok(Some(vec![found, beside.to_owned()]));
            }
        }
        // A log without entries is recognised by its state file.
        match meta {
            Some(meta) if read::is_meta(fs, meta)? => {
                Ok(Some(vec!["wal.meta with the state of a Raft log".to_owned()]))
            }
            // An Alpha with data must have had a log, so an empty directory is recognised as a log.
            // This lets raftlog report the loss.
            None if names.is_empty() && dir.ends_with(LOG_OF_ALPHA) => {
                let data = parent_of(dir).join("p");
                let names = fs.list(&data).unwrap_or_default();
                let badger = BADGER.recognise_directory(fs, &data, &names, is_usual_place)?;
                let evidence = || vec!["an empty directory next to an Alpha's data".to_owned()];
                Ok(badger.is_some().then(evidence))
            }
            _ => Ok(None),
        }
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let (fs, path) = (opening.fs, opening.store);
        let names = fs.list(path).map_err(io_error("list", path))?;
        // A running Dgraph server keeps all of its files open, so it is enough to check whether one
        // of them is in use.
        let file = names.iter().find(|path| path.ends_with(META_FILE) || is_numbered(path));
        let writers = match file {
            Some(file) => wait_for_writers(fs.as_ref(), opening.clock, file, opening.timeout())?,
            None => Writers::Unknown,
        };
        let store = DgraphStore::open(fs, path, &writers)?;
        opening.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }
}
