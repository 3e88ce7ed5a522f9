//! The error for bytes that raftlog cannot decode although their checksum is right. Some program
//! wrote them on purpose, so they are unsupported and never damage: a repair would destroy them.

use crate::api::StoreError;
use raftlog_model::{Code, FaultKind, Place};

/// The error for the checked bytes at `place`, which did not decode because of `kind`.
pub fn not_understood(place: &Place, kind: &FaultKind) -> StoreError {
    let expected = kind.expected().map(|expected| format!(" (expected {expected})"));
    let what = format!(
        "unsupported data at byte {}: {kind}{}",
        place.offset_bytes,
        expected.unwrap_or_default()
    );
    with_right_checksum(place, what)
}

/// The error for a feature that raftlog does not read, found in checked bytes at `place`.
pub fn unsupported(place: &Place, what: &str, expected: &str, found: &str) -> StoreError {
    let at = place.offset_bytes;
    let what = format!("unsupported {what} at byte {at}: expected {expected}, found {found}");
    with_right_checksum(place, what)
}

/// For a format that checks an entry before it decodes it: turns the fault for an entry that does
/// not decode into the error for an unsupported one.
pub fn checked_entry_error(error: StoreError) -> StoreError {
    match &error {
        StoreError::Fault(fault) if fault.code == Code::UNDECODABLE => {
            fault.place.as_ref().map(|place| not_understood(place, &fault.facts)).unwrap_or(error)
        }
        _ => error,
    }
}

const NEXT_STEP: &str = "the checksum is valid, so this is not damage. Read this log with the \
    application that wrote it; it can still be backed up";

fn with_right_checksum(place: &Place, what: String) -> StoreError {
    StoreError::Unsupported {
        path: place.file.to_path_buf(),
        what,
        next_step: NEXT_STEP.to_owned(),
    }
}
