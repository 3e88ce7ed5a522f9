//! Decides whether a request can be skipped so that nothing but its own effect changes.

use crate::decode::Joiner;
use crate::event::{Meter, Observer, Phase};
use crate::model::{EntryKind, LogIndex};
use crate::rewind::chain::Chain;
use crate::rewind::chunks::JOINED_BYTES_MAX;
use crate::rewind::indexes::after;
use crate::rewind::input::State;
use crate::rewind::{Error, Refusal};
use crate::store::Owner;
use crate::store::servers::undo::Skipped;

/// So many of the entries that may depend on a skipped one are named.
const NAMED_MAX: usize = 10;

/// The request that is skipped.
pub(super) struct Request {
    /// The entry that the operator has named.
    index: LogIndex,
    /// All its entries, in order.
    pub indexes: Vec<LogIndex>,
    /// Empty if it cannot be joined.
    payload: Vec<u8>,
}

pub(super) fn request_at(
    chain: &Chain<'_>,
    server: Owner,
    index: LogIndex,
) -> Result<Request, Error> {
    if let Some(damage) = chain.node.damage.iter().find(|it| it.is_error()) {
        return Err(Refusal::Damaged(damage.to_string()).into());
    }
    let mut request = Request { index, indexes: vec![index], payload: Vec::new() };
    if let Some(entry) = chain.entry(index)? {
        if entry.kind != EntryKind::Command {
            return Err(Refusal::NoCommand { index, kind: entry.kind }.into());
        }
        let (mut joiner, read) =
            (Joiner::new(JOINED_BYTES_MAX), |index| chain.entry(index).ok()?);
        match server.entries.decoder.and_then(|decoder| joiner.join(&entry, decoder, &read)) {
            Some((_, joined)) => {
                request.indexes.clone_from(&joined.indexes);
                request.payload = joined.payload.clone().unwrap_or_default();
            }
            None => request.payload = entry.payload_bytes().to_vec(),
        }
    }
    // Other nodes may have applied it too, so to go behind that state must be a decision.
    let is_applied = |applied: &LogIndex| Some(applied) >= request.indexes.first();
    match chain.node.applied.filter(is_applied).filter(|_| chain.bases.is_empty()) {
        Some(applied) => Err(Refusal::Applied { index: index.min(applied), applied }.into()),
        None => Ok(request),
    }
}

/// Refuses unless every later command is proven to end as it did, when the server replays it from `state`.
pub(super) fn refuse_dependents(
    chain: &Chain<'_>,
    server: Owner,
    request: &Request,
    state: &State,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let (undo, decoder) =
        server.operation.undo.zip(server.entries.decoder).ok_or(Error::OtherServer)?;
    let (mut joiner, read) = (Joiner::new(JOINED_BYTES_MAX), |index| chain.entry(index).ok()?);
    let is_independent = (undo.independent_of)(&Skipped {
        index: request.index,
        payload: &request.payload,
        read: &read,
        earlier_revision: state.revision,
    });
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    let (mut later, mut count) = (Vec::new(), 0);
    let end = request.indexes.last().copied().unwrap_or(request.index);
    for entry in chain.entries(after(end, chain.node.last())) {
        let entry = entry?;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        let may_depend = match joiner.join(&entry, decoder, &read) {
            // Of a request that is too large to decode, it is not known.
            Some((chunk, joined)) => {
                chunk.is_last() && !joined.payload.as_deref().is_some_and(&is_independent)
            }
            None => entry.kind == EntryKind::Command && !is_independent(entry.payload_bytes()),
        };
        count += u64::from(may_depend);
        if may_depend && later.len() < NAMED_MAX {
            later.push(entry.index);
        }
    }
    meter.finish(observer)?;
    if count == 0 {
        Ok(())
    } else {
        Err(Refusal::Dependents { index: request.index, later, count }.into())
    }
}
