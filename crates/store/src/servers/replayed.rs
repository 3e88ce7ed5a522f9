//! Finds a changed entry among those that a server on hashicorp/raft applies when it starts. BoltDB
//! has no checksums, so only the shape of an entry can show a change.

use std::ops::ControlFlow;

use crate::api::{Located, Store, StoreError};
use crate::servers::decoders::{Decoder, Values};
use crate::servers::shapes::Flaw;
use crate::servers::{Commands, Facts, Log};
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{
    Entry, EntryKind, FaultKind, Finding, GroupId, IndexRange, LogIndex, Rule, Severity,
};

/// It is told the bytes of payload so far, and can stop the search.
pub(super) type Progress<'p> = dyn FnMut(u64) -> ControlFlow<()> + 'p;

const TYPE_OF_REQUEST: &str = "type of an entry that holds a request";
const DATA_OF_COMMAND: &str = "data of a command";

/// The first error after the snapshot, or else the first warning. `flaw_of` is asked about each
/// request, given its type byte and its body.
pub(super) fn first_changed(
    server: &Facts,
    (store, log): (&dyn Store, &Log),
    progress: &mut Progress<'_>,
    mut flaw_of: impl FnMut(&Located, u8, &[u8]) -> Option<Flaw>,
) -> Result<Option<Finding>, StoreError> {
    let first = log.state.snapshot_id().map_or(Some(LogIndex(1)), |id| id.index.next());
    let range = first.zip(log.last).and_then(|(first, last)| IndexRange::new(first, last.index));
    let Some((range, decoder)) = range.zip(server.entries.decoder) else { return Ok(None) };
    // Another program may lay out its directory as Consul and Nomad do. Theirs are structs or lists.
    let is_own = |payload: &[u8]| matches!(payload.get(1), Some(0x81..=0x9f | 0xdc..=0xdf));
    if server.entries.request_field.is_some() && !Commands::of(store).any(is_own) {
        return Ok(None);
    }
    let (mut odd, mut read_bytes) = (None, 0u64);
    for located in store.entries(&log.group, range)? {
        let located = match located {
            // That has its own finding.
            Err(StoreError::Fault(_)) => continue,
            other => other?,
        };
        read_bytes = read_bytes.saturating_add(located.entry.payload_bytes().len() as u64);
        if progress(read_bytes).is_break() {
            return Err(StoreError::Stopped);
        }
        if let Some(facts) = wrong_frame(server.name, decoder, &located.entry) {
            return Ok(Some(error(&located, facts)));
        }
        let Some((kind, body)) = request(&located.entry) else { continue };
        // These have their own findings.
        let is_reported = |payload| {
            decoder.unknown_request(payload).is_some()
                || decoder.is_broken.is_some_and(|it| it(payload))
        };
        match flaw_of(&located, *kind, body).filter(|_| !is_reported(located.entry.payload_bytes()))
        {
            Some(Flaw::Fatal(words)) => {
                let found = format!("the request {words}, so {} stops at it", server.name);
                return Ok(Some(error(&located, FaultKind::Note { found })));
            }
            Some(Flaw::Odd(words)) if odd.is_none() => {
                let words = format!("the request {words}, so {} may misread it", server.name);
                odd = Some(warning(&located, words));
            }
            _ => {}
        }
    }
    Ok(odd)
}

/// Whether `finding` is about an entry at which even a server stops that skips what it cannot decode.
pub(super) fn stops_every_server(finding: &Finding) -> bool {
    matches!(finding.facts, FaultKind::Field { what: TYPE_OF_REQUEST | DATA_OF_COMMAND, .. })
}

pub(super) fn warning(located: &Located, found: String) -> Finding {
    about(located, FaultKind::Note { found }).as_severity(Severity::Warning)
}

fn error(located: &Located, facts: FaultKind) -> Finding {
    about(located, facts).with_remedy(Remedy::Rejoin(Rejoin::default()))
}

fn about(Located { entry, place, .. }: &Located, facts: FaultKind) -> Finding {
    let mut finding = Finding::new(Rule::UNDECODABLE, facts);
    finding.place.clone_from(place);
    finding.in_group(&GroupId::Unnamed).at_index(entry.index).at_term(entry.term)
}

/// The type byte and the body of a command, unless it is a chunk of a large one.
fn request(entry: &Entry) -> Option<(&u8, &[u8])> {
    let is_whole = entry.kind == EntryKind::Command && entry.extensions_bytes().is_empty();
    entry.payload_bytes().split_first().filter(|_| is_whole)
}

/// What is wrong if the type of an entry does not fit its data. `prepareLog` in hashicorp/raft skips a
/// no-op and panics at an unknown type, and so does its decoder of memberships at a request.
fn wrong_frame(server: &str, decoder: &Decoder, entry: &Entry) -> Option<FaultKind> {
    let (kind, payload) = (entry.kind.as_str(), entry.payload_bytes());
    match (entry.kind, payload.first()) {
        (EntryKind::Command, None) => {
            Some(FaultKind::field(DATA_OF_COMMAND, "a request", "missing".to_owned()))
        }
        (EntryKind::Noop | EntryKind::Barrier, Some(_)) => {
            let found = format!("the entry has data, but its type is {kind}, so {server} skips it");
            Some(FaultKind::Note { found })
        }
        // A membership begins with a byte from 0x80 on.
        (other, Some(..0x80)) if other != EntryKind::Command => {
            (decoder.command)(payload, Values::Sizes)?;
            Some(FaultKind::field(TYPE_OF_REQUEST, "command", kind.to_owned()))
        }
        _ => None,
    }
}
