//! Classifies the data after the last complete record of a raft-fastlog file: an interrupted write,
//! zeros, or damage.
//!
//! The format has no checksums, so this is a heuristic. An interrupted write leaves the start of a
//! record, or zeros where data never reached the disk. Anything else is damage: an invalid
//! marker, an impossible length, or complete records or entries after the incomplete one.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::formats::raft_fastlog::format::ENTRY_HEAD_BYTES;
use crate::formats::raft_fastlog::records::Stop;
use crate::formats::raft_fastlog::replay::{Incomplete, Replay};
use crate::formats::raft_fastlog::search::{Next, find_next};
use crate::io::window::Source;
use raftlog_model::{Code, FaultKind, Finding, GroupId, Severity};

const REFUSED: &str = "the server rejects such a file and does not start";

/// The fault for the data after the last complete record: an interrupted write (R114) or damage
/// (R115). `None` if the file ends with a complete record. `progress` is called with the number of
/// bytes read so far and can stop the search for records.
pub fn tail_fault(
    source: &Source,
    replay: &Replay,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Option<Finding>, StoreError> {
    let Some(incomplete) = &replay.incomplete else {
        return Ok(None);
    };
    // Where the search for a record starts, and where the search for an entry starts.
    let search_from = (incomplete.record_at + 1, incomplete.part_at + ENTRY_HEAD_BYTES);
    let fault = match incomplete.stop {
        Stop::End => return Ok(None),
        Stop::TooLarge { what, value, limit } => {
            Finding::new(Code::DAMAGE, FaultKind::Bounds { what, value, limit })
        }
        Stop::Zeros { at } => zeros_fault(incomplete, source.size_bytes.saturating_sub(at)),
        Stop::NoRecord { byte } => {
            let next = find_next(source, search_from, progress)?;
            let next = next.map_or(String::new(), |next| format!(", the next is at {}", next.at));
            let message =
                format!("no record begins here{next}; nothing from here on is read; {REFUSED}");
            let found = Some(format!("{byte:02x}"));
            Finding::expecting(
                Code::DAMAGE,
                message,
                "a record marker (hex 28, 29, 5b or 5d)",
                found,
            )
        }
        Stop::Short { needed_bytes } => match find_next(source, search_from, progress)? {
            None => torn_fault(incomplete, needed_bytes),
            Some(Next { at, .. }) => {
                let message = format!(
                    "this record extends past the end of the file, but the next record or entry \
                     begins at {at}: a length or a count was changed; nothing from here on is \
                     read; {REFUSED}"
                );
                Finding::expecting(Code::DAMAGE, message, format!("an end at {at} or before"), None)
            }
        },
    };
    // Even a torn write is an error here, because it stops the server.
    let fault = fault.as_severity(Severity::Error);
    Ok(Some(fault.at(source.rest(incomplete.record_at)).in_group(&GroupId::Unnamed)))
}

fn zeros_fault(incomplete: &Incomplete, zero_bytes: u64) -> Finding {
    let what = match incomplete.entries {
        Some((_, count)) => format!(
            "{} of the {count} entries in the last record are known to be intact; {}",
            incomplete.intact_entry_count(),
            left_out(incomplete)
        ),
        None => "the record before them may be incomplete".to_owned(),
    };
    Finding::note(
        Code::TORN_WRITE,
        format!("the file ends in {zero_bytes} zero bytes: {what}; {REFUSED}"),
    )
}

/// The part of a message that says what happens to the incomplete record.
fn left_out(incomplete: &Incomplete) -> &'static str {
    match incomplete.intact_entry_count() {
        0 => "the record is left out",
        _ => "the record is left out, but a repair saves its complete entries",
    }
}

fn torn_fault(incomplete: &Incomplete, needed_bytes: u64) -> Finding {
    let what = match incomplete.entries {
        Some((complete, count)) => format!("{complete} of its {count} entries are complete"),
        None => format!("it would need {needed_bytes} bytes"),
    };
    let left_out = left_out(incomplete);
    Finding::note(
        Code::TORN_WRITE,
        format!("the last record is torn: {what}; {left_out}; {REFUSED}"),
    )
}
