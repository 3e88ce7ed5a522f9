//! Finds a request that no known release of a node's server has. A server without it stops there.

use crate::model::{Entry, EntryKind, FaultKind, Finding, GroupId, LogIndex, LogState, Rule};
use crate::store::Input;
use crate::store::servers::decoders::Decoder;

pub(super) struct UnknownRequests {
    decoder: &'static Decoder,
    server: &'static str,
    /// The server does not apply the entries in its snapshot again.
    covered: Option<LogIndex>,
    first: Option<(LogIndex, u8)>,
}

impl UnknownRequests {
    /// `None` unless the server stops at a request that it does not know.
    pub(super) fn of(source: Input<'_>, state: &LogState) -> Option<UnknownRequests> {
        let server = source.description.server()?;
        let decoder = server.decoder.filter(|decoder| decoder.is_known_type.is_some())?;
        let covered = state.snapshot.as_ref().map(|snapshot| snapshot.index);
        Some(UnknownRequests { decoder, server: server.name, covered, first: None })
    }

    pub(super) fn add(&mut self, entry: &Entry) {
        // A large value is split into chunks, which have extensions and no type.
        let is_whole = entry.extra.extensions.as_ref().is_none_or(|bytes| bytes.is_empty());
        let is_applied = entry.kind == EntryKind::Command && Some(entry.index) > self.covered;
        if self.first.is_none() && is_applied && is_whole {
            let kind = self.decoder.unknown_request(entry.payload_bytes());
            self.first = kind.map(|kind| (entry.index, kind));
        }
    }

    pub(super) fn fault(self) -> Option<Finding> {
        let (index, kind) = self.first?;
        let found = format!(
            "no release of {} that raftlog knows has the request type {kind}; a server without it \
             stops at entry {index}",
            self.server
        );
        let fault = Finding::new(Rule::HARMFUL_START, FaultKind::Note { found });
        Some(fault.in_group(&GroupId::Unnamed).at_index(index))
    }
}
