//! Verifies a hashicorp/raft snapshot's state (the file `state.bin`) against the size and CRC-64 in
//! its `meta.json`.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;

use crate::api::{Level, StoreError, io_error};
use crate::servers::snapshots::correction::with_checksum;
use crate::servers::snapshots::is_absent;
use crate::servers::snapshots::wrong_byte::{WrongByte, is_one_digit};
use raftlog_model::bytes::Crc64;
use raftlog_model::remedy::{Disorder, FileChange, Remedy};
use raftlog_model::{Code, FaultKind, Finding, Place};
use raftlog_vfs::{Fs, OpenMode};

/// How many bytes are read at once.
pub(super) const PIECE_BYTES: usize = 1 << 20;

/// The paths of `state.bin` and `meta.json`, and the expected size and checksum of the state.
#[derive(Clone, Debug)]
pub(super) struct StateDescription {
    /// Name of the snapshot.
    pub(super) id: String,
    /// Path of `state.bin`.
    pub(super) path: PathBuf,
    /// Size of the state according to `meta.json`.
    pub(super) size_bytes: u64,
    /// CRC-64 of the state, if `meta.json` contains it.
    pub(super) crc: Option<u64>,
    /// Location of `meta.json`, for faults.
    pub(super) meta: Place,
    /// Set if the directory name differs from the ID in `meta.json`. In that case hashicorp/raft
    /// would look for the state elsewhere, and `check` returns this value without reading the
    /// state.
    pub(super) wrong_name: Option<CheckResult>,
}

/// The result of checking any kind of snapshot.
#[derive(Clone, Debug, Default)]
pub(super) struct CheckResult {
    /// Bytes that were read.
    pub(super) read_bytes: u64,
    /// The damage, if any. Its code is R109.
    pub(super) fault: Option<Finding>,
    /// Whether `progress` stopped the check.
    pub(super) stopped: bool,
}

impl StateDescription {
    /// Compares the state with `meta.json`. `Level::Quick` does not read a large state of the right
    /// size. `progress` is called with the number of bytes handled so far, and can stop the check.
    ///
    /// # Errors
    /// When the state exists but cannot be read.
    pub(super) fn check(
        &self,
        fs: &dyn Fs,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<CheckResult, StoreError> {
        let failed = |kind| CheckResult { fault: Some(self.fault(kind)), ..CheckResult::default() };
        if let Some(result) = &self.wrong_name {
            return Ok(result.clone());
        }
        let path = &self.path;
        let file = match fs.open(path, OpenMode::Read) {
            Ok(file) => file,
            Err(error) if is_absent(&error) => {
                let compressed = path.with_extension("bin.gz");
                if fs.metadata(&compressed).is_ok() {
                    let found = format!(
                        "the state of snapshot {} is compressed, so the server does not find it",
                        self.id
                    );
                    let unpack = vec![FileChange::Unpack(&["gunzip"], vec![compressed])];
                    let remedy = Remedy::Rearrange(Disorder::CompressedState, unpack);
                    let fault = Some(self.fault(FaultKind::Note { found }).with_remedy(remedy));
                    return Ok(CheckResult { fault, ..CheckResult::default() });
                }
                let name = path.display().to_string();
                return Ok(failed(FaultKind::Missing { what: "snapshot state", name }));
            }
            Err(error) => return Err(io_error("open", path)(error)),
        };
        let size_bytes = file.size().map_err(io_error("access", path))?;
        let Some(expected) = self.crc else {
            let found = format!("snapshot {} has no checksum in its meta.json", self.id);
            let fault = Some(Finding::note(Code::BROKEN_SNAPSHOT, found).at(self.meta.clone()));
            return Ok(CheckResult { fault, ..CheckResult::default() });
        };
        // A start ignores the size. Only the checksum shows which of the two files has changed.
        let has_its_size = size_bytes == self.size_bytes;
        if has_its_size && !level.reads_whole(size_bytes) {
            return Ok(CheckResult::default());
        }
        let mut crc = Crc64::new();
        let mut piece = vec![0; PIECE_BYTES];
        let mut at = 0u64;
        loop {
            let read = file.read_at(at, &mut piece).map_err(io_error("read", path))?;
            let Some(bytes) = piece.get(..read).filter(|bytes| !bytes.is_empty()) else { break };
            crc.update(bytes);
            at = at.saturating_add(read as u64);
            if progress(at).is_break() {
                return Ok(CheckResult { read_bytes: at, stopped: true, ..CheckResult::default() });
            }
        }
        let found = crc.value();
        if found != expected && !has_its_size {
            return Ok(failed(FaultKind::Count {
                what: "bytes of a snapshot's state",
                expected: self.size_bytes,
                found: size_bytes,
            }));
        }
        let read = CheckResult { read_bytes: at, ..CheckResult::default() };
        if found == expected {
            return Ok(read);
        }
        // The search is a second pass, so its progress begins at 0 again.
        let ControlFlow::Continue(wrong) = WrongByte::locate(found ^ expected, at, progress) else {
            return Ok(CheckResult { stopped: true, ..read });
        };
        // Nothing is corrected if two explanations fit.
        let remedy = match (wrong.as_slice(), is_one_digit(found ^ expected)) {
            _ if at != self.size_bytes => None,
            ([], true) => with_checksum(fs, &self.meta.file, found),
            ([wrong], false) => {
                let mut byte = [0];
                let is_read = file.read_at(wrong.offset, &mut byte).is_ok_and(|len| len == 1);
                is_read.then(|| wrong.remedy(path, u8::from_le_bytes(byte)))
            }
            _ => None,
        };
        let fault = self.fault(FaultKind::Checksum {
            what: "the snapshot state",
            expected: format!("crc64 {expected:016x}"),
            found: format!("crc64 {found:016x}"),
        });
        Ok(CheckResult { fault: Some(fault.with_remedy(remedy)), ..read })
    }

    /// The fault for a damaged state.
    fn fault(&self, kind: FaultKind) -> Finding {
        let file = Arc::from(self.path.as_path());
        Finding::new(Code::BROKEN_SNAPSHOT, kind).at(Place {
            file,
            offset_bytes: 0,
            len_bytes: self.size_bytes,
        })
    }
}
