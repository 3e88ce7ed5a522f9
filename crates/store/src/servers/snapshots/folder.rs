//! Snapshots of hashicorp/raft that are named by their own path, and not found through a log.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{StoreError, place_of};
use crate::io::files::bytes_at;
use crate::servers::snapshots::{
    DIR, JSON_BYTES_MAX, META, STATE, Snapshots, UNFINISHED_SUFFIX, VerifyMethod, is_directory,
    meta, rqlite,
};
use raftlog_model::{Code, FaultKind, Finding, Severity};
use raftlog_vfs::{Fs, parent_of};

impl Snapshots {
    /// The snapshot whose folder, `state.bin` or `meta.json` is at `path`, or all snapshots in a directory
    /// of such folders. `None` if `path` is none of these.
    ///
    /// # Errors
    /// When the files cannot be listed or read.
    pub fn of_folder(fs: &Arc<dyn Fs>, path: &Path) -> Result<Option<Snapshots>, StoreError> {
        let is_file = !is_directory(fs.as_ref(), path)?;
        if is_file && !([META, STATE].iter().any(|it| path.ends_with(it)) && has(fs, path)) {
            return Ok(None);
        }
        let own = if is_file { parent_of(path) } else { path };
        let (dir, folders) = match is_snapshot(fs, own) {
            true => {
                // `.` and `..` have no name by which the folder could be found again.
                let real = own.file_name().is_none().then(|| fs.canonicalize(own).ok()).flatten();
                let own = real.unwrap_or_else(|| own.components().collect());
                (own.parent().unwrap_or(&own).to_owned(), vec![own])
            }
            false if is_file => return Ok(None),
            false => (path.to_owned(), folders_in(fs, path)),
        };
        if folders.is_empty() {
            return Ok(None);
        }
        let mut found = Snapshots { is_without_node: true, ..Snapshots::empty(fs, dir, true) };
        let is_alone = folders.len() == 1;
        for folder in folders {
            found.add_folder(&folder, is_alone)?;
        }
        if found.dir.ends_with(rqlite::FOLDER) {
            rqlite::adopt_some(&mut found);
        }
        Ok(Some(found))
    }

    /// Unlike a server, which would pass over a folder that it cannot use, this reports it.
    fn add_folder(&mut self, folder: &Path, is_alone: bool) -> Result<(), StoreError> {
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        let broken = |found: String| {
            Finding::new(Code::BROKEN_SNAPSHOT, FaultKind::Note { found }).at(place_of(folder))
        };
        if name.ends_with(UNFINISHED_SUFFIX) {
            let found = format!("{name} is a snapshot that was never finished; servers ignore it");
            let severity = if is_alone { Severity::Warning } else { Severity::Info };
            let finding = Finding::note(Code::STRAY_FILES, found).at(place_of(folder));
            self.faults.push(finding.as_severity(severity));
            return Ok(());
        }
        let Some(bytes) = bytes_at(self.fs.as_ref(), &folder.join(META), 0, JSON_BYTES_MAX)? else {
            self.faults.push(broken(format!("the snapshot has no {META}, and so no checksum")));
            return Ok(());
        };
        let meta = match meta::read(&bytes) {
            Ok(meta) => meta,
            Err(why) => {
                self.faults.push(broken(format!("the snapshot's {META} cannot be read: {why}")));
                return Ok(());
            }
        };
        if meta.id != name {
            let found =
                format!("a server finds this snapshot only in a directory named {}", meta.id);
            let finding = Finding::note(Code::STRAY_FILES, found).at(place_of(folder));
            self.faults.push(finding.as_severity(Severity::Info));
        }
        let mut snapshot = super::described(folder, meta, bytes.len());
        if let Some(VerifyMethod::State(state)) = &mut snapshot.verify_method {
            state.wrong_name = None;
        }
        self.insert(snapshot);
        Ok(())
    }
}

fn has(fs: &Arc<dyn Fs>, path: &Path) -> bool {
    fs.metadata(path).is_ok()
}

/// Other programs have files with these names too, so one of them alone is not enough.
fn is_snapshot(fs: &Arc<dyn Fs>, folder: &Path) -> bool {
    let names_entry = || {
        let bytes = bytes_at(fs.as_ref(), &folder.join(META), 0, JSON_BYTES_MAX).ok()??;
        meta::read(&bytes).ok().filter(|it| it.index.0 > 0 && it.term.0 > 0 && !it.id.is_empty())
    };
    match (has(fs, &folder.join(META)), has(fs, &folder.join(STATE))) {
        (true, true) => true,
        (true, false) => names_entry().is_some(),
        (false, has_state) => has_state && parent_of(folder).ends_with(DIR),
    }
}

/// The snapshots in `dir`. None if it holds anything else, because it may be a node that has lost its log.
fn folders_in(fs: &Arc<dyn Fs>, dir: &Path) -> Vec<PathBuf> {
    let mut names = fs.list(dir).unwrap_or_default();
    names.sort();
    let count = names.len();
    names.retain(|name| is_snapshot(fs, name));
    if names.len() == count || dir.ends_with(DIR) { names } else { Vec::new() }
}
