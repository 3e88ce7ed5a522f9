//! Reports faults of a Dgraph log that do not belong to a single entry, and notes on data that
//! cannot be verified.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::formats::dgraph::DgraphStore;
use crate::formats::dgraph::format::{
    CHECKPOINT_PLACE, HARD_STATE_PLACE, InvalidValue, KEY_REGISTRY, SUFFIX, is_numbered,
};
use crate::formats::dgraph::log::{EntryInfo, EntryState, emptied_by_tool};
use crate::formats::dgraph::procedures::{mount_or_rebuild, rebuild_replica};
use crate::formats::dgraph::read::is_meta_size;
use raftlog_model::remedy::{Obstacle, Remedy};
use raftlog_model::{Code, Finding, GroupId, LogIndex, Place, Severity, Term};
use raftlog_vfs::{FileKind, Fs, Metadata};

/// Maximum number of files and directories below the log directory that are checked.
const NAMES_MAX: usize = 10_000;

impl DgraphStore {
    /// The faults of `wal.meta`.
    pub(super) fn state_findings(&self) -> Vec<Finding> {
        let others = self.state_faults().into_iter();
        self.lost_state().into_iter().chain(others).collect()
    }

    fn lost_state(&self) -> Option<Finding> {
        let has_entries = !self.log.entries.is_empty() || self.log.covered_entries > 0;
        // A node that has entries also has an id and a state.
        let is_emptied = has_entries && self.meta.raft_id == 0 && self.meta.hard.is_none();
        let lost =
            |message| Finding::expecting(Code::DAMAGE, message, "the state of the log", None);
        let finding = match has_entries {
            true => lost(
                "wal.meta is lost: Dgraph creates a new file, and the node loses its id, its vote \
                 and its snapshot",
            )
            .with_remedy(rebuild_replica()),
            false => lost("the log is missing from this directory").with_remedy(mount_or_rebuild()),
        };
        (self.meta_file.is_none() || is_emptied).then(|| finding.at(self.meta_place(0..0)))
    }

    fn state_faults(&self) -> Vec<Finding> {
        let mut faults = Vec::new();
        let size_bytes = self.meta_file.as_ref().map_or(0, |source| source.size_bytes);
        if size_bytes > 0 && !is_meta_size(size_bytes) {
            let message = format!("wal.meta is truncated after {size_bytes} bytes");
            let expected = "a size of 1 MiB, 2 MiB, 4 MiB and so on";
            faults.push(
                Finding::expecting(Code::DAMAGE, message, expected, None)
                    .at(self.meta_place(0..size_bytes)),
            );
        }
        for InvalidValue { what, place, expected, found } in &self.meta.invalid {
            let message =
                format!("{what} in wal.meta: {found}; Dgraph does not start with this file");
            let (expected, found) = (expected.clone(), Some(found.clone()));
            faults.push(
                Finding::expecting(Code::IMPOSSIBLE_STATE, message, expected, found)
                    .at(self.meta_place(place.clone())),
            );
        }
        let commit = self.commit_index();
        if self.meta.checkpoint > commit {
            let message = format!(
                "the Alpha applied entries up to {}, but only those up to {commit} are committed",
                self.meta.checkpoint
            );
            let expected = format!("at most {commit}");
            let found = Some(self.meta.checkpoint.to_string());
            faults.push(
                Finding::expecting(Code::STATE_MISMATCH, message, expected, found)
                    .at(self.meta_place(CHECKPOINT_PLACE)),
            );
        }
        let first = self.log.entries.first().map_or(1, |info| info.index);
        if first > 1 && self.meta.snapshot.is_none() {
            let message = format!(
                "the log begins at {first}, and wal.meta has no snapshot: earlier entries are \
                 missing"
            );
            let expected = format!("a snapshot up to {}", first - 1);
            faults.push(
                Finding::expecting(Code::GAP_AFTER_SNAPSHOT, message, expected, None)
                    .at_index(LogIndex(first)),
            );
        }
        faults.extend(self.log.emptied_through.map(emptied_by_tool));
        faults.extend(self.unfinished_write_fault());
        faults.extend(self.repeated_restores());
        faults
    }

    /// The restores that the next start runs again: an Alpha skips only the entries below its
    /// checkpoint (`Run` in `worker/draft.go`).
    fn repeated_restores(&self) -> impl Iterator<Item = Finding> {
        let from = self.meta.checkpoint.max(self.snapshot_index().saturating_add(1));
        let restores = self.log.entries.iter().filter(|info| info.state == EntryState::Restore);
        restores.filter(move |info| info.index >= from).map(move |info| {
            let found = format!(
                "the next start runs this restore again, because it applies the entries from \
                 {from} on.\nA restore drops all data first, so its backup must still be \
                 available"
            );
            Finding::note(Code::HARMFUL_START, found).at_index(LogIndex(info.index))
        })
    }

    /// The fault for trailing entries whose term is newer than the HardState's. Dgraph writes
    /// entries before the HardState, so it must have been interrupted between the two writes.
    pub(super) fn unfinished_write_fault(&self) -> Option<Finding> {
        let hard = self.meta.hard?;
        let is_beyond = |index: u64, term: u64| index > hard.commit && term > hard.term;
        let newest_first = self.log.entries.iter().rev();
        let first = newest_first.take_while(|info| is_beyond(info.index, info.term)).last()?;
        let found = format!(
            "the last write is incomplete: the HardState does not record the term of the entries \
             from {} on",
            first.index
        );
        let fault = Finding::note(Code::TORN_WRITE, found);
        Some(fault.at_index(LogIndex(first.index)).at_term(Term(first.term)))
    }

    /// The fault for a commit index outside the log, which keeps Dgraph from starting. A power cut
    /// can cause this, because Dgraph syncs its files only once a minute.
    pub(super) fn start_fault(&self) -> Option<Finding> {
        let hard = self.meta.hard?;
        let (first, last) = (self.snapshot_index(), self.last_index());
        if (first..=last).contains(&hard.commit) {
            return None;
        }
        let message = format!(
            "Dgraph does not start with this log.\nIts error is \"state.commit {} is out of range \
             [{first}, {last}]\". Entries are lost, for example in a power cut while Dgraph ran \
             without --survive filesystem",
            hard.commit
        );
        let expected = format!("a commit index from {first} to {last}");
        let fault = Finding::expecting(
            Code::REFUSED_DATA,
            message,
            expected,
            Some(hard.commit.to_string()),
        );
        let fault = fault.as_severity(Severity::Error);
        Some(fault.at(self.meta_place(HARD_STATE_PLACE)))
    }

    /// The fault for encrypted entries whose file no longer records its key id. Dgraph erases the
    /// id when a new leader overwrites entries in an older file.
    pub(super) fn lost_key_fault(&self, fs: &dyn Fs) -> Option<Finding> {
        let files = self.log.entries.chunk_by(|a, b| a.file == b.file);
        let entries = files.filter(|entries| starts_with_ciphertext(entries)).flatten();
        let undecodable = entries.filter(|info| info.state == EntryState::Undecodable).count();
        fs.metadata(&self.dir.join(KEY_REGISTRY)).ok().filter(|_| undecodable > 0)?;
        let message = format!(
            "{}, and their file no longer records the key.\nDgraph causes this when a new leader \
             replaces entries of an older file. These contents are lost",
            encrypted_contents(undecodable as u64)
        );
        let expected = "the id of the data key";
        Some(Finding::expecting(Code::DAMAGE, message, expected, None))
    }

    /// Notes about data that cannot be verified, and about data that is not shown.
    pub(super) fn unverifiable_notes(&self) -> Vec<Finding> {
        let no_checksums = "this format has no checksums: the positions and lengths of the \
            entries are consistent, but a changed byte in their contents, or an incomplete last \
            entry, cannot be detected";
        let restores = self.log.entries.iter().filter(|info| info.state == EntryState::Restore);
        let restores = restores.map(|info| {
            let found = format!(
                "entry {} restores a backup: it contains the credentials for the backup \
                 location.\nThese credentials are neither shown nor copied",
                info.index
            );
            (found, Some(LogIndex(info.index)))
        });
        let encrypted = (self.encrypted_entries > 0).then(|| {
            let encrypted = encrypted_contents(self.encrypted_entries);
            format!("{encrypted}: they are not shown, compared or copied")
        });
        let notes = [no_checksums.to_owned(), self.writers_note.clone()].into_iter();
        let notes = notes.chain(encrypted).map(|found| (found, None));
        let fault = |(found, index): (String, Option<LogIndex>)| {
            let fault = Finding::note(Code::UNCHECKED, found);
            Finding { index, ..fault.in_group(&GroupId::Unnamed) }
        };
        notes.chain(restores).map(fault).collect()
    }
}

/// Whether a file seems to begin with encrypted entries. Unlike ordinary damage, a lost key affects
/// all entries that were in the file at that time. But entries that were appended later may be
/// plain text, and short ciphertext may decode by chance. So this reads the entries from the start,
/// and returns true as soon as more of them have failed to decode than have decoded.
fn starts_with_ciphertext(entries: &[EntryInfo]) -> bool {
    let (mut undecodable, mut decodable) = (0_u64, 0_u64);
    entries.iter().filter(|info| info.len > 0).any(|info| {
        match info.state {
            EntryState::Undecodable | EntryState::UndecodableLong => undecodable += 1,
            EntryState::Sound | EntryState::Restore => decodable += 1,
            _ => {}
        }
        undecodable > decodable
    })
}

pub(super) fn encrypted_contents(count: u64) -> String {
    let entries = if count == 1 { "entry" } else { "entries" };
    format!("the contents of {count} {entries} are encrypted")
}

/// Reports files below `dir` that Dgraph would mistake for part of its log, or that prevent it from
/// starting.
pub(super) fn stray_file_findings(fs: &dyn Fs, dir: &Path) -> Vec<Finding> {
    // An incomplete listing is enough for this warning.
    let names = fs.walk(dir, NAMES_MAX).unwrap_or_default();
    let fault = |(path, found): (PathBuf, Metadata)| {
        if found.kind == FileKind::Dir || !path.to_string_lossy().ends_with(SUFFIX) {
            return None;
        }
        let effect = match (is_numbered(&path), path.parent() == Some(dir)) {
            // A regular log file.
            (true, true) => return None,
            (true, false) => "Dgraph treats it as part of the log, or does not start",
            (false, _) => "Dgraph does not start with a .wal file whose name is not a number",
        };
        let message = format!("{}: {effect}", path.display());
        let place = Place { file: Arc::from(&*path), offset_bytes: 0, len_bytes: found.size_bytes };
        let finding =
            Finding::note(Code::STRAY_FILES, message).at(place).as_severity(Severity::Error);
        Some(finding.with_remedy(Remedy::MoveAway(Obstacle::Stray, vec![path])))
    };
    names.into_iter().filter_map(fault).collect()
}
