//! Reads a log the way Dgraph does: orders the files by first index, and keeps only the entries
//! after the snapshot.
//!
//! The format has no checksums, so each entry is compared with its neighbours: its index must
//! follow the previous one, and its contents must end where those of the next entry begin. Each
//! entry has a fixed-size *slot* that points to its *contents* (the payload); see `format`.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use crate::formats::dgraph::format::{
    CONTENTS_BYTES_MAX, Contents, DATA_AT, KEY_ID_AT, KIND_MAX, LENGTH_BYTES, NORMAL,
    RESTORE_BYTES_MAX, SLOT_BYTES, Slot, TABLE_BYTES, classify_contents, is_numbered, length_at,
};
use crate::io::files::open_all;
use crate::io::window::{Source, Window};
use raftlog_model::{Code, FaultKind, Finding, GroupId, LogIndex, Place, Severity, Term};
use raftlog_vfs::{FileKind, Fs};

/// How many bytes after a length prefix of 0 are searched for leftover contents.
const REMAINS_BYTES: usize = 64;

/// An entry file (`NNNNN.wal`).
pub struct File {
    pub source: Source,
    pub is_encrypted: bool,
    /// Index of the file's first entry; 0 if the file has no entries.
    first_index: u64,
}

/// Opens the entry files in `dir`, sorted by their first index.
pub fn open_files(fs: &Arc<dyn Fs>, dir: &Path) -> Result<Vec<File>, StoreError> {
    let mut paths = fs.list(dir).map_err(io_error("list", dir))?;
    let is_file = |path: &Path| fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
    paths.retain(|path| is_numbered(path) && is_file(path));
    let mut files = Vec::new();
    for source in open_all(fs, paths)? {
        let mut window = Window::new(&source);
        let first_index = Slot::read(window.at(0, SLOT_BYTES)?).map_or(0, |slot| slot.index);
        let has_key = source.size_bytes >= DATA_AT;
        let key = if has_key { window.at(KEY_ID_AT, 8)?.get(..8) } else { None };
        let is_encrypted = key.is_some_and(|key| key.iter().any(|byte| *byte != 0));
        files.push(File { source, is_encrypted, first_index });
    }
    // A file without entries is new and must come last. Its `first_index` is 0, which the
    // subtraction wraps around to `u64::MAX`.
    files.sort_by_key(|file| (file.first_index.wrapping_sub(1), file.source.path.clone()));
    Ok(files)
}

/// The result of checking an entry. It also decides whether the contents are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryState {
    /// The entry is sound.
    Sound,
    /// The entry restores a backup. Its credentials are hidden.
    Restore,
    /// The contents are encrypted.
    Encrypted,
    /// The length prefix is 0, but contents follow it.
    ZeroLengthPrefix,
    /// The contents do not end where those of the next entry begin.
    Misplaced,
    /// The index does not follow the previous one.
    Misnumbered,
    /// The kind is above [`KIND_MAX`].
    UnknownKind,
    /// The contents are zeroed from some page onwards.
    Zeroed,
    /// The contents are not a valid message. They are hidden, because they may be a damaged restore
    /// proposal with credentials.
    Undecodable,
    /// The contents are not a valid message, and are too long to be a restore proposal.
    UndecodableLong,
}

/// An entry after the snapshot.
#[derive(Clone, Copy, Debug)]
pub struct EntryInfo {
    /// The stored index, or the expected index if the stored one is damaged.
    pub index: u64,
    pub term: u64,
    /// Offset of the length-prefixed contents.
    pub at: u64,
    /// Length of the contents.
    pub len: u32,
    /// Position of the entry's file in the file list.
    pub file: u32,
    /// 0 for a normal entry, 1 and 2 for membership changes.
    pub kind: u8,
    pub state: EntryState,
}

/// Detects whether `dgraph debug --wal DIR --truncate` removed contents. This tool sets the length
/// of all normal entries up to some index to 0.
#[derive(Clone, Copy, Debug, Default)]
struct TruncateDetector {
    /// Number of emptied normal entries.
    emptied_entries: u64,
    /// Index of the last of these entries.
    last: u64,
    /// Whether a normal entry with contents was found. The tool cannot have emptied any entry that
    /// comes after such an entry.
    is_past_emptied: bool,
    /// Whether there is an emptied entry that the tool would have left alone.
    has_unexplained_emptied_entry: bool,
}

/// The entries of all files.
#[derive(Default)]
pub struct Log {
    /// The entries after the snapshot, in ascending order.
    pub entries: Vec<EntryInfo>,
    /// Faults that do not belong to a single entry.
    pub faults: Vec<Finding>,
    /// Number of entries that the snapshot covers.
    pub covered_entries: u64,
    /// Index of the last entry whose contents `dgraph debug --truncate` removed; `None` if there is
    /// no sign that this tool was used.
    pub emptied_through: Option<u64>,
    truncation: TruncateDetector,
    /// Index of the previous entry while the slots are read.
    previous: Option<u64>,
}

impl Log {
    /// Reads the slots of `files`. Entries up to `snapshot_index` are only counted.
    pub fn read(
        files: &[File],
        snapshot_index: u64,
        is_zero_server: bool,
    ) -> Result<Log, StoreError> {
        let mut log = Log::default();
        let last = files.iter().rposition(|file| file.first_index > 0).unwrap_or_default();
        for (at, file) in files.iter().enumerate() {
            let (slots, unread_entries) = slots(&file.source)?;
            if unread_entries > 0 {
                log.faults.push(empty_slot_fault(file, slots.len(), unread_entries));
            }
            // When Dgraph begins a new file, it truncates the previous one to the end of its
            // contents.
            let is_closed = at < last && unread_entries == 0;
            let end = is_closed.then_some(file.source.size_bytes);
            let mut checker = EntryChecker {
                file,
                slots: &slots,
                end,
                window: Window::new(&file.source),
                is_zero_server,
            };
            let mut is_doubtful = slots.first().is_some_and(|slot| slot.at != DATA_AT);
            for (number, slot) in slots.iter().enumerate() {
                let (mut info, is_next_doubtful) = checker.entry((number, slot), is_doubtful)?;
                is_doubtful = is_next_doubtful;
                info.file = u32::try_from(at).unwrap_or(u32::MAX);
                let next = slots.get(number + 1).map(|slot| slot.index);
                let place = file.source.place((number * SLOT_BYTES) as u64, SLOT_BYTES as u64);
                log.add(info, next, snapshot_index, place);
            }
        }
        let TruncateDetector { emptied_entries, last, has_unexplained_emptied_entry, .. } =
            log.truncation;
        // If only one entry is emptied, that is treated as damage and not as the work of the tool.
        log.emptied_through =
            (emptied_entries > 1 && !has_unexplained_emptied_entry).then_some(last);
        Ok(log)
    }

    /// Adds an entry, correcting its index if that is damaged. `next` is the index in the following
    /// slot, and `place` is the location of the entry's own slot.
    fn add(&mut self, mut info: EntryInfo, next: Option<u64>, snapshot_index: u64, place: Place) {
        // After a snapshot from the leader, the log continues at the snapshot index plus one.
        let follows_snapshot =
            |index: u64| snapshot_index > 0 && snapshot_index.checked_add(1) == Some(index);
        // Suppose that this index is not the expected one. If the next slot holds this index plus
        // one, the log really jumps here. Otherwise this index is damaged.
        let is_continued = next.is_some() && next == info.index.checked_add(1);
        match self.previous {
            Some(previous) => {
                let expected = previous.saturating_add(1);
                if info.index != expected && !is_continued && !follows_snapshot(info.index) {
                    (info.index, info.state) = (expected, EntryState::Misnumbered);
                }
            }
            None => {
                if let Some(next) = next.filter(|next| !is_continued && !follows_snapshot(*next)) {
                    (info.index, info.state) = (next.saturating_sub(1), EntryState::Misnumbered);
                }
            }
        }
        self.previous = Some(info.index);
        self.truncation.observe(&info);
        if info.index <= snapshot_index {
            self.covered_entries += 1;
            return;
        }
        match self.entries.last() {
            Some(last) if last.index >= info.index => {
                let found = format!("entry {} comes after entry {}", info.index, last.index);
                let expected = "each index once, ascending from file to file".to_owned();
                let kind = FaultKind::Rule { expected, found };
                // A file that is out of order is reported only once.
                if self.faults.last().is_none_or(|fault| fault.code != Code::CONFLICTING_ENTRIES) {
                    let fault = Finding::new(Code::CONFLICTING_ENTRIES, kind).at(place);
                    self.faults.push(fault.at_index(LogIndex(info.index)));
                }
            }
            _ => self.entries.push(info),
        }
    }

    /// The entries from `first` to `last`.
    pub fn within(&self, first: u64, last: u64) -> &[EntryInfo] {
        let from = self.entries.partition_point(|info| info.index < first);
        let to = self.entries.partition_point(|info| info.index <= last);
        self.entries.get(from..to).unwrap_or_default()
    }

    /// The fault of an entry, if it has one. Damage to an uncommitted last entry may be reported as
    /// an interrupted write (R114).
    pub fn fault(&self, info: &EntryInfo, (files, commit): (&[File], u64)) -> Option<Finding> {
        let rule = |code, expected: &str, message: String| {
            Finding::expecting(code, message, expected, None)
        };
        let index = info.index;
        let fault = match info.state {
            EntryState::Sound | EntryState::Restore | EntryState::Encrypted => return None,
            EntryState::ZeroLengthPrefix if self.emptied_through.is_some() => return None,
            EntryState::ZeroLengthPrefix => rule(
                Code::DAMAGE,
                "the length of its contents",
                format!(
                    "the contents of entry {index} are lost: their length is zero.\nDgraph skips \
                     the entry and reports nothing, so this replica differs from the others"
                ),
            ),
            EntryState::Misplaced if is_beyond_end(info, files) => rule(
                Code::DAMAGE,
                "a file with the contents of all its entries",
                format!(
                    "the contents of entry {index} extend past the end of the file: Dgraph exits \
                     when it first reads them"
                ),
            ),
            EntryState::Misplaced => rule(
                Code::DAMAGE,
                "contents that end where those of the next entry begin",
                format!("position or length of entry {index} is damaged"),
            ),
            EntryState::Misnumbered => rule(
                Code::DAMAGE,
                "the index that follows",
                format!("the slot where entry {index} should be has a different index"),
            ),
            EntryState::UnknownKind => rule(
                Code::DAMAGE,
                "kind 0, 1 or 2",
                format!("the type of entry {index} is damaged"),
            ),
            EntryState::Zeroed => rule(
                Code::DAMAGE,
                "a Dgraph message",
                format!("the contents of entry {index} are lost: they were replaced by zeros"),
            ),
            EntryState::UndecodableLong => rule(
                Code::UNDECODABLE,
                "a Dgraph message",
                format!(
                    "the contents of entry {index} are not a Dgraph message: another application \
                     wrote them, or they are damaged"
                ),
            )
            .as_severity(Severity::Info),
            EntryState::Undecodable => rule(
                Code::UNDECODABLE,
                "a Dgraph message",
                format!("the contents of entry {index} cannot be decoded, and are not shown"),
            ),
        };
        let source = files.get(info.file as usize).map(|file| &file.source);
        let is_last = self.entries.last().is_some_and(|last| last.index == index);
        let may_be_interrupted = matches!(
            info.state,
            EntryState::ZeroLengthPrefix | EntryState::Misplaced | EntryState::Zeroed
        );
        let fault = match is_last && index > commit && may_be_interrupted {
            true => Finding::new(Code::TORN_WRITE, fault.facts),
            false => fault,
        };
        let fault = fault.in_group(&GroupId::Unnamed).at_index(LogIndex(index));
        let fault = fault.at_term(Term(info.term));
        Some(match source {
            Some(source) => fault.at(source.place(info.at, LENGTH_BYTES + u64::from(info.len))),
            None => fault,
        })
    }
}

/// Whether the contents of an entry extend past the end of the file.
fn is_beyond_end(info: &EntryInfo, files: &[File]) -> bool {
    let end = info.at.saturating_add(LENGTH_BYTES).saturating_add(info.len.into());
    files.get(info.file as usize).is_some_and(|file| end > file.source.size_bytes)
}

impl TruncateDetector {
    /// Updates the detector with the next entry.
    fn observe(&mut self, info: &EntryInfo) {
        match info.state {
            EntryState::ZeroLengthPrefix
                if self.is_past_emptied || u64::from(info.kind) != NORMAL =>
            {
                self.has_unexplained_emptied_entry = true
            }
            EntryState::ZeroLengthPrefix => {
                (self.emptied_entries, self.last) = (self.emptied_entries + 1, info.index)
            }
            _ => self.is_past_emptied |= u64::from(info.kind) == NORMAL && info.len > 0,
        }
    }
}

/// The slots of a file up to the first empty one, and the number of used slots after the empty one.
pub fn slots(source: &Source) -> Result<(Vec<Slot>, usize), StoreError> {
    let len = usize::try_from(source.size_bytes).unwrap_or(usize::MAX).min(TABLE_BYTES);
    let mut window = Window::new(source);
    let table = window.at(0, len)?;
    let (rows, _) = table.get(..len).unwrap_or_default().as_chunks::<SLOT_BYTES>();
    let all = rows.iter().filter_map(|row| Slot::read(row));
    let slots: Vec<Slot> = all.clone().take_while(|slot| slot.index > 0).collect();
    let unread_entries = all.skip(slots.len()).filter(|slot| slot.index > 0).count();
    Ok((slots, unread_entries))
}

/// The fault for an empty slot that has `slots` used slots before it and `unread_entries` after it.
fn empty_slot_fault(file: &File, slots: usize, unread_entries: usize) -> Finding {
    let message = format!(
        "Dgraph stops reading at an empty slot and ignores all later entries in the file \
         (entries ignored: {unread_entries})"
    );
    let expected = "no empty slot between entries";
    let fault = Finding::expecting(Code::DAMAGE, message, expected, None);
    let fault = fault.in_group(&GroupId::Unnamed);
    fault.at(file.source.place((slots * SLOT_BYTES) as u64, SLOT_BYTES as u64))
}

/// Checks the entries of one file.
struct EntryChecker<'f> {
    file: &'f File,
    slots: &'f [Slot],
    /// End of the last entry's contents, if the file is complete.
    end: Option<u64>,
    window: Window<'f>,
    /// Whether the log belongs to a Zero (a Dgraph coordinator).
    is_zero_server: bool,
}

impl EntryChecker<'_> {
    /// Returns the entry in slot `number`, and whether the offset in the next slot looks damaged.
    /// `is_doubtful` is the same verdict for this slot, as returned by the previous call.
    ///
    /// If the contents of an entry do not end where those of the next one begin, one of the two
    /// slots is damaged. The damaged slot is the one that also disagrees with its other neighbour.
    fn entry(
        &mut self,
        (number, slot): (usize, &Slot),
        is_doubtful: bool,
    ) -> Result<(EntryInfo, bool), StoreError> {
        let len = length_at(&mut self.window, slot.at)?.unwrap_or_default();
        let (mut is_misplaced, mut is_next_doubtful) = (is_doubtful, false);
        if !self.ends_where_expected(slot.at, number, is_doubtful)? {
            let end = slot.at.saturating_add(LENGTH_BYTES).saturating_add(len);
            let next = number + 1;
            // The next entry is doubtful if its contents seem to begin where this entry ends,
            // rather than at the offset in its slot.
            is_next_doubtful =
                next < self.slots.len() && self.ends_where_expected(end, next, true)?;
            let next_at = self.slots.get(next).map_or(0, |slot| slot.at);
            is_misplaced |= !is_next_doubtful || self.ends_where_expected(next_at, next, true)?;
        }
        let state = match is_misplaced {
            _ if slot.kind > KIND_MAX => EntryState::UnknownKind,
            true if len == 0 && self.has_leftover_contents(slot.at, number)? => {
                EntryState::ZeroLengthPrefix
            }
            true => EntryState::Misplaced,
            false if self.file.is_encrypted && len > 0 => EntryState::Encrypted,
            false => match self.contents(slot.at, len, slot.kind)? {
                Contents::Valid => EntryState::Sound,
                Contents::Restore => EntryState::Restore,
                Contents::Zeroed => EntryState::Zeroed,
                Contents::Undecodable if slot.kind == NORMAL && len > RESTORE_BYTES_MAX => {
                    EntryState::UndecodableLong
                }
                Contents::Undecodable => EntryState::Undecodable,
            },
        };
        let info = EntryInfo {
            index: slot.index,
            term: slot.term,
            at: slot.at,
            len: u32::try_from(len).unwrap_or(u32::MAX),
            file: 0,
            kind: u8::try_from(slot.kind).unwrap_or(u8::MAX),
            state,
        };
        Ok((info, is_next_doubtful))
    }

    /// Assumes that the contents of slot `number` start at the offset `at`, and returns whether
    /// they end where the contents of the next entry begin.
    ///
    /// The last entry of the newest file has no successor, so its contents only have to end inside
    /// the file. `is_doubtful` matters only for such an entry: if it is set, the contents must also
    /// be a valid message, unless the file is encrypted.
    fn ends_where_expected(
        &mut self,
        at: u64,
        number: usize,
        is_doubtful: bool,
    ) -> Result<bool, StoreError> {
        let len = length_at(&mut self.window, at)?.filter(|_| at >= DATA_AT);
        let Some(len) = len.filter(|len| *len <= CONTENTS_BYTES_MAX) else { return Ok(false) };
        let end = at + LENGTH_BYTES + len;
        if end > self.file.source.size_bytes {
            return Ok(false);
        }
        if let Some(expected) = self.expected_end(number) {
            return Ok(end == expected);
        }
        let kind = self.slots.get(number).map_or(NORMAL, |slot| slot.kind);
        if !is_doubtful || self.file.is_encrypted {
            return Ok(true);
        }
        Ok(matches!(self.contents(at, len, kind)?, Contents::Valid | Contents::Restore))
    }

    /// Offset at which the contents of slot `number` must end; `None` for the last slot of a file
    /// that is not complete.
    fn expected_end(&self, number: usize) -> Option<u64> {
        self.slots.get(number + 1).map(|slot| slot.at).or(self.end)
    }

    /// Classifies the entry contents whose length prefix is at offset `at`.
    fn contents(&mut self, at: u64, len: u64, kind: u64) -> Result<Contents, StoreError> {
        let start = at.saturating_add(LENGTH_BYTES);
        let range: Range<u64> = start..start.saturating_add(len);
        classify_contents(&mut self.window, range, (kind, self.is_zero_server))
    }

    /// Whether contents remain after the zeroed length prefix at offset `at`.
    fn has_leftover_contents(&mut self, at: u64, number: usize) -> Result<bool, StoreError> {
        let start = at.saturating_add(LENGTH_BYTES);
        let end = self.expected_end(number).unwrap_or_default().min(self.file.source.size_bytes);
        let len = usize::try_from(end.saturating_sub(start)).unwrap_or(usize::MAX);
        if at < DATA_AT || len == 0 {
            return Ok(false);
        }
        let remains = self.window.at(start, len.min(REMAINS_BYTES))?;
        Ok(remains.iter().take(len.min(REMAINS_BYTES)).any(|byte| *byte != 0))
    }
}

/// A note about contents that Dgraph's own tool removed. This is not damage.
pub fn emptied_by_tool(last: u64) -> Finding {
    let found = format!(
        "the contents of all entries up to {last} were removed with `dgraph debug --truncate`"
    );
    Finding::note(Code::UNCHECKED, found).in_group(&GroupId::Unnamed)
}
