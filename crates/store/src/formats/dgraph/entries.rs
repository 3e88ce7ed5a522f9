//! Iterates over the entries of a Dgraph log. Entry contents (payloads) are read from disk on
//! demand. Everything else is loaded into memory when the log is opened.

use std::slice::Iter;

use crate::api::{Located, LocatedHead, StoreError};
use crate::codec::raft_kind_of;
use crate::formats::dgraph::format::{EMPTY_RESTORE, LENGTH_BYTES, PROPOSAL_KEY_BYTES};
use crate::formats::dgraph::log::{EntryInfo, EntryState, File, Log};
use crate::io::window::Window;
use raftlog_model::{
    Code, Entry, EntryExtra, EntryHead, EntryKind, Finding, LogIndex, SharedBytes, Term,
};

/// Iterates over entries without their contents.
pub struct HeadWalk<'s> {
    pub log: &'s Log,
    pub files: &'s [File],
    pub commit_index: u64,
    pub rest: Iter<'s, EntryInfo>,
}

impl HeadWalk<'_> {
    /// The next entry and its head, or the fault of a damaged entry.
    fn next_info(&mut self) -> Option<Result<(EntryInfo, LocatedHead), StoreError>> {
        let info = self.rest.next()?;
        let fault = self.log.fault(info, (self.files, self.commit_index));
        let faults: Vec<Finding> = match fault {
            // R122 means that only the contents are undecodable, so the head is still valid.
            Some(fault) if fault.code != Code::UNDECODABLE => return Some(Err(fault.into())),
            fault => fault.into_iter().collect(),
        };
        let len = u64::from(info.len);
        let place = self.files.get(info.file as usize);
        let place = place.map(|file| file.source.place(info.at, LENGTH_BYTES + len));
        let payload_len_bytes = match info.state {
            EntryState::Restore => PROPOSAL_KEY_BYTES + EMPTY_RESTORE.len() as u64,
            _ => len,
        };
        let kind = match raft_kind_of(info.kind.into()) {
            // The only normal entry without contents is the no-op with which a new leader begins.
            // `ZeroLengthPrefix` means that the entry has contents although its prefix says 0.
            EntryKind::Command if len == 0 && info.state != EntryState::ZeroLengthPrefix => {
                EntryKind::Noop
            }
            kind => kind,
        };
        let head = EntryHead {
            index: LogIndex(info.index),
            term: Term(info.term),
            kind,
            kind_code: Some(info.kind.into()),
            payload_len_bytes,
            extensions_len_bytes: 0,
            place,
        };
        Some(Ok((*info, LocatedHead { head, faults })))
    }
}

impl Iterator for HeadWalk<'_> {
    type Item = Result<LocatedHead, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.next_info()?.map(|(_, located)| located))
    }
}

/// Like [`HeadWalk`], but with the contents. Omits encrypted or damaged contents, and the
/// credentials in a backup-restore proposal.
pub struct EntryWalk<'s> {
    heads: HeadWalk<'s>,
    /// The current file's position in `heads.files`, and its read buffer.
    window: Option<(u32, Window<'s>)>,
}

impl<'s> EntryWalk<'s> {
    /// Reads the contents for the entries of `heads`.
    pub fn new(heads: HeadWalk<'s>) -> EntryWalk<'s> {
        EntryWalk { heads, window: None }
    }

    /// The contents of an entry; `None` if it has none, or if they are left out.
    fn contents(&mut self, info: &EntryInfo) -> Result<Option<SharedBytes>, StoreError> {
        if info.len == 0 || matches!(info.state, EntryState::Encrypted | EntryState::Undecodable) {
            return Ok(None);
        }
        if self.window.as_ref().is_none_or(|(file, _)| *file != info.file) {
            let file = self.heads.files.get(info.file as usize);
            self.window = file.map(|file| (info.file, Window::new(&file.source)));
        }
        let Some((_, window)) = &mut self.window else { return Ok(None) };
        let at = info.at + LENGTH_BYTES;
        if info.state == EntryState::Restore {
            let key = usize::try_from(PROPOSAL_KEY_BYTES).unwrap_or_default();
            let shown = [&window.shared(at, key)?[..], &EMPTY_RESTORE].concat();
            return Ok(Some(SharedBytes::from(shown)));
        }
        window.shared(at, usize::try_from(info.len).unwrap_or(usize::MAX)).map(Some)
    }
}

impl Iterator for EntryWalk<'_> {
    type Item = Result<Located, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let (info, LocatedHead { head, faults }) = match self.heads.next_info()? {
            Ok(found) => found,
            Err(error) => return Some(Err(error)),
        };
        let payload = match self.contents(&info) {
            Ok(payload) => payload,
            Err(error) => {
                // An I/O error ends the iteration.
                self.heads.rest = [].iter();
                return Some(Err(error));
            }
        };
        let EntryHead { index, term, kind, kind_code, place, .. } = head;
        let entry = Entry { index, term, kind, kind_code, payload, extra: EntryExtra::default() };
        Some(Ok(Located { entry, place, faults }))
    }
}
