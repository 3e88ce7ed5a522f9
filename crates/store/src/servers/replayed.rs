//! Finds a changed entry among those that a server on hashicorp/raft applies when it starts. BoltDB
//! has no checksums, so only the shape of an entry can show a change.

use std::ops::ControlFlow;

use crate::api::{Located, Store, StoreError};
use crate::servers::decoders::{Decoder, Values};
use crate::servers::shapes::Flaw;
use crate::servers::{Commands, Facts, Log};
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{
    Code, Entry, EntryKind, FaultKind, Finding, GroupId, IndexRange, LogIndex, Severity,
};

/// It is told the bytes of payload so far, and can stop the search.
pub(super) type Progress<'p> = dyn FnMut(u64) -> ControlFlow<()> + 'p;

/// Finds the flaw of a request, given its type byte and its body.
pub(super) type RequestCheck = fn(u8, &[u8]) -> Option<Flaw>;

const TYPE_OF_REQUEST: &str = "type of an entry that holds a request";
const DATA_OF_COMMAND: &str = "data of a command";

/// Whether a server can apply an entry, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Soundness {
    /// raftlog sees nothing wrong.
    Sound,
    /// No known release writes such an entry. That alone is no damage.
    Doubtful,
    /// The server cannot decode or apply the entry.
    Broken,
}

/// Judges single entries by the rules that `verify` applies to those after the snapshot.
#[derive(Clone, Copy)]
pub struct EntryCheck {
    server: &'static str,
    decoder: &'static Decoder,
    request_flaw: Option<RequestCheck>,
}

impl EntryCheck {
    /// `None` if raftlog cannot recognise a broken request of this server.
    pub fn of(server: &Facts, store: &dyn Store) -> Option<EntryCheck> {
        let decoder = server.entries.decoder.filter(|it| it.is_broken.is_some())?;
        let request_flaw = server.entries.request_flaw.filter(|_| has_own_requests(server, store));
        Some(EntryCheck { server: server.name, decoder, request_flaw })
    }

    /// Whether the server can apply `entry`.
    pub fn soundness(&self, entry: &Entry) -> Soundness {
        let EntryCheck { server, decoder, request_flaw } = *self;
        if wrong_frame(server, decoder, entry).is_some() {
            return if request_flaw.is_some() { Soundness::Broken } else { Soundness::Doubtful };
        }
        let Some((kind, body)) = request(entry) else { return Soundness::Sound };
        if decoder.unknown_request(entry.payload_bytes()).is_some() {
            return Soundness::Doubtful;
        }
        if decoder.is_broken.is_some_and(|it| it(entry.payload_bytes())) {
            return Soundness::Broken;
        }
        match request_flaw.and_then(|flaw_of| flaw_of(*kind, body)) {
            Some(Flaw::Fatal(_)) => Soundness::Broken,
            Some(Flaw::Odd(_)) => Soundness::Doubtful,
            None => Soundness::Sound,
        }
    }
}

/// Another program may lay out its directory as Consul and Nomad do. Their requests are structs or lists.
fn has_own_requests(server: &Facts, store: &dyn Store) -> bool {
    let is_own = |payload: &[u8]| matches!(payload.get(1), Some(0x81..=0x9f | 0xdc..=0xdf));
    server.entries.request_field.is_none() || Commands::of(store).any(is_own)
}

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
    if !has_own_requests(server, store) {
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
                let found = format!(
                    "the request {words}, so {} fails when it applies the request",
                    server.name
                );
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
    let mut finding = Finding::new(Code::UNDECODABLE, facts);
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
