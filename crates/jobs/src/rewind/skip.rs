//! Decides whether a request can be skipped so that nothing but its own effect changes.
//!
//! 1. The node's log must have no damage that is an error, and the entry must be a command.
//! 2. If the node's state already includes the request, the operator must supply a base.
//! 3. Every later command must be known to have the same effect without the request.

use raftlog_model::event::Observer;
use raftlog_model::{EntryKind, LogIndex};
use raftlog_store::Owner;
use raftlog_store::servers::undo::{Skipped, Undo};

use crate::decode::Joiner;
use crate::rewind::chain::Chain;
use crate::rewind::chunks::JOINED_BYTES_MAX;
use crate::rewind::indexes::after;
use crate::rewind::input::{State, read_each};
use crate::rewind::{Error, Refusal};

/// At most this many of the entries that may depend on the skipped request are reported.
const NAMED_MAX: usize = 10;

/// The request that is skipped.
pub(super) struct Request {
    /// The entry that the operator has named.
    index: LogIndex,
    /// All its entries, in order.
    pub indexes: Vec<LogIndex>,
    /// Empty if its chunks cannot be joined.
    payload: Vec<u8>,
}

/// The request to which the entry `index` belongs. Applies rules 1 and 2.
pub(super) fn request_at(
    chain: &Chain<'_>,
    server: Owner,
    index: LogIndex,
) -> Result<Request, Error> {
    if let Some(damage) = chain.node.damage.iter().find(|finding| finding.is_error()) {
        return Err(Refusal::Damaged(damage.to_string()).into());
    }
    let mut request = Request { index, indexes: vec![index], payload: Vec::new() };
    if let Some(entry) = chain.entry(index)? {
        if entry.kind != EntryKind::Command {
            return Err(Refusal::NoCommand { index, kind: entry.kind }.into());
        }
        let read = |index| chain.entry(index).ok()?;
        if let Some(decoder) = server.entries.decoder
            && let Some((_, joined)) = Joiner::new(JOINED_BYTES_MAX).join(&entry, decoder, &read)
        {
            request.indexes.clone_from(&joined.indexes);
            request.payload = joined.payload.clone().unwrap_or_default();
        } else {
            request.payload = entry.payload_bytes().to_vec();
        }
    }
    // Other nodes may have applied the request too, so the operator must choose explicitly to go
    // back to an earlier state.
    if chain.bases.is_empty()
        && let Some(applied) = chain.node.applied
        && Some(&applied) >= request.indexes.first()
    {
        return Err(Refusal::Applied { index: index.min(applied), applied }.into());
    }
    Ok(request)
}

/// Applies rule 3, for a server that replays the log from `state`.
pub(super) fn refuse_dependents(
    chain: &Chain<'_>,
    server: Owner,
    undo: &Undo,
    request: &Request,
    state: &State,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let decoder = server.entries.decoder.ok_or(Error::OtherServer)?;
    let read = |index| chain.entry(index).ok()?;
    let is_independent = (undo.independent_of)(&Skipped {
        index: request.index,
        payload: &request.payload,
        read: &read,
        earlier_revision: state.revision,
    });
    let mut joiner = Joiner::new(JOINED_BYTES_MAX);
    let mut later = Vec::new();
    let mut count = 0;
    let end = request.indexes.last().copied().unwrap_or(request.index);
    read_each(chain.entries(after(end, chain.node.last())), observer, |entry| {
        let may_depend = match joiner.join(entry, decoder, &read) {
            // A request counts once, at its last chunk. If it is too large to decode, it may
            // depend.
            Some((chunk, joined)) => {
                chunk.is_last() && !joined.payload.as_deref().is_some_and(&is_independent)
            }
            None => entry.kind == EntryKind::Command && !is_independent(entry.payload_bytes()),
        };
        count += u64::from(may_depend);
        if may_depend && later.len() < NAMED_MAX {
            later.push(entry.index);
        }
    })?;
    if count == 0 {
        Ok(())
    } else {
        Err(Refusal::Dependents { index: request.index, later, count }.into())
    }
}
