//! Distinguishes interrupted writes from damage when a raft-engine file cannot be read to its end.
//!
//! A file consists of batches, and belongs to one of two queues. New entries go to append files.
//! Before raft-engine removes old append files, it moves entries that are still needed to rewrite
//! files.

use std::ops::ControlFlow::Continue;

use crate::api::StoreError;
use crate::formats::raft_engine::batches::{Batch, Batches, LogFile};
use crate::formats::raft_engine::format::{Header, Queue};
use crate::formats::raft_engine::replay::Stop;
use raftlog_model::{Code, Finding, Severity};

/// Whether an interrupted write could explain the damaged entries in `batch`, the last batch of a
/// file. In an append file it always could: raft-engine reuses these files, so their unwritten
/// parts may contain any old data. The unwritten parts of a rewrite file contain zeros, so there
/// the batch must contain a sector of zeros.
pub fn may_be_torn(file: &LogFile, batch: &Batch) -> Result<bool, StoreError> {
    match file.name.queue {
        Queue::Append => Ok(true),
        Queue::Rewrite => file.source.has_zero_sector(batch.at, batch.end()),
    }
}

/// The fault for the position at which reading stopped: an interrupted write (R114) or damage
/// (R115). `is_newest` says whether the file is the newest of its queue. A damaged last batch of
/// the newest file cannot be distinguished from an interrupted write, and is treated as one.
pub fn end_fault(file: &LogFile, stop: &Stop, is_newest: bool) -> Result<Finding, StoreError> {
    let source = &file.source;
    let place = source.rest(stop.at);
    let fault = |code, message: String| {
        let expected = stop.kind.expected().unwrap_or_else(|| "a complete batch".to_owned());
        Finding::expecting(code, message, expected, stop.kind.found()).at(place.clone())
    };
    let kind = &stop.kind;
    if is_newest && source.nonzero_from(stop.at, &mut |_| Continue(()))?.is_none() {
        // The server writes and syncs the header before any batch.
        let (found, severity) = match (source.size_bytes, stop.at) {
            (0, _) => (
                "the newest file is empty: the server was interrupted just after creating it",
                Severity::Info,
            ),
            (_, 0) => (
                "the newest file contains only zeros: the power failed just after its creation, \
                 or its batches are lost.\nOnly a comparison with the other nodes can show which \
                 is the case",
                Severity::Warning,
            ),
            _ => (
                "zeros follow the last batch, because the server was not stopped cleanly.\nIts next \
                 start removes them",
                Severity::Info,
            ),
        };
        return Ok(Finding::note(Code::TORN_WRITE, found).at(place).as_severity(severity));
    }
    if !is_newest {
        let message = format!(
            "{kind}: the server refuses to start, and entries after this point are not shown"
        );
        return Ok(fault(Code::DAMAGE, message));
    }
    let next = match &file.header {
        Ok(header) => Batches::new(file, *header, stop.at).next_sound(stop.at)?,
        Err(_) => file.first_batch()?.map(|(_, at)| at),
    };
    Ok(match next {
        Some(next) => {
            let message = format!(
                "{kind}, and valid batches follow at byte {next}, so the file is damaged.\nThe \
                 server would truncate the file here when it starts, and lose those batches"
            );
            fault(Code::DAMAGE, message)
        }
        // The header is synced before any batch, so no crash leaves other bytes in its place.
        None if file.has_foreign_start()? => {
            let message = format!(
                "{kind}, and no batch can be read.\nIf TiKV encrypts its files, pass the data \
                 directory with its file.dict. Otherwise this is damage, and the server would empty \
                 the file when it starts"
            );
            fault(Code::DAMAGE, message)
        }
        None => {
            let message = format!(
                "{kind}: an incomplete write, or old data in a reused file.\nThe server truncates \
                 the file here when it starts"
            );
            fault(Code::TORN_WRITE, message)
        }
    })
}

/// The first append file, if the server removed earlier append files; `None` otherwise.
fn first_after_purge(files: &[LogFile]) -> Option<&LogFile> {
    let appended = files.iter().filter(|file| file.name.queue == Queue::Append);
    appended.min_by_key(|file| file.name.number).filter(|file| file.name.number > 1)
}

/// Reports the loss of all moved entries (R116): the server has removed append files, but there is
/// no rewrite file, or TiKV's only rewrite file ends after its header. A crash cannot cause this,
/// because the server syncs the moved entries before it removes the append files. `None` in all
/// other cases.
pub fn missing_rewrite_files(files: &[LogFile], written_by_tikv: bool) -> Option<Finding> {
    let first = first_after_purge(files)?;
    let mut rewritten = files.iter().filter(|file| file.name.queue == Queue::Rewrite);
    let has_only_header = |file: &LogFile| {
        let header = file.header.as_ref();
        header.is_ok_and(|header| file.source.size_bytes <= header.len_bytes())
    };
    let (message, file) = match (rewritten.next(), rewritten.next()) {
        (None, _) => {
            ("the .rewrite files are missing, with all entries that were moved into them", first)
        }
        (Some(only), None) if written_by_tikv && has_only_header(only) => {
            let message = "the only .rewrite file is empty.\nThe server had moved older entries \
                           into it, so entries are lost";
            (message, only)
        }
        _ => return None,
    };
    let fault =
        Finding::expecting(Code::MISSING_FILES, message, "a .rewrite file with entries", None);
    Some(fault.at(file.source.place(0, 0)))
}

/// Reports that no append file is left (R116). The server never removes its newest one.
pub fn missing_append_files(files: &[LogFile]) -> Option<Finding> {
    let has_none = files.iter().all(|file| file.name.queue != Queue::Append);
    let file = files.first().filter(|_| has_none)?;
    let message = "the .raftlog files are missing, with the newest entries and votes.\nThey may be \
                   in the server's spill-dir";
    let fault = Finding::expecting(Code::MISSING_FILES, message, "a .raftlog file", None);
    Some(fault.at(file.source.place(0, 0)))
}

/// Reports that moved entries may be lost, because a rewrite file cannot be read to its end (R116).
/// `end` is the result of [`end_fault`] for `file`. Returns `None` unless `file` is a rewrite file
/// that appears to be truncated and the server has already removed append files.
pub fn lost_moved_entries(
    files: &[LogFile],
    file: &LogFile,
    end: &Finding,
    written_by_tikv: bool,
) -> Option<Finding> {
    let place = end.place.clone()?;
    // Zeros after complete batches are normal, and so is a new file without batches. But if TiKV
    // has a single rewrite file, that file cannot be empty, because it holds at least the states of
    // idle regions. For other programs an empty file proves nothing: they may have had nothing to
    // move.
    let is_only = files.iter().filter(|file| file.name.queue == Queue::Rewrite).count() == 1;
    let is_empty = written_by_tikv && is_only && place.offset_bytes <= Header::BYTES_MAX as u64;
    let is_truncated = end.code == Code::TORN_WRITE && (is_empty || end.severity > Severity::Info);
    let first = first_after_purge(files)?.name.number;
    if file.name.queue != Queue::Rewrite || !is_truncated {
        return None;
    }
    let found = format!(
        "the server removed all append files before number {first}.\nIt had moved their entries to \
         .rewrite files. This .rewrite file is incomplete, so entries are lost, unless the server \
         was interrupted while it was writing the file: compare this node with the others"
    );
    let severity = if is_empty { Severity::Error } else { Severity::Warning };
    Some(Finding::note(Code::MISSING_FILES, found).at(place).as_severity(severity))
}
