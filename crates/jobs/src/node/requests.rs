//! Finds a request that no known release of a node's server has. A server without it stops there.

use crate::decode::{Program, unknown_request};
use crate::model::{Code, Entry, EntryKind, Fault, FaultKind, GroupId, LogIndex, LogState};
use crate::node::Source;
use crate::store::Product;

pub(super) struct UnknownRequests {
    program: Program,
    server: &'static str,
    /// The server does not apply the entries in its snapshot again.
    covered: Option<LogIndex>,
    first: Option<(LogIndex, u8)>,
}

impl UnknownRequests {
    /// `None` unless the server stops at a request that it does not know.
    pub(super) fn of(source: Source<'_>, state: &LogState) -> Option<UnknownRequests> {
        let product = source.description?.product()?;
        let program = match product {
            Product::Consul => Program::Consul,
            Product::Nomad => Program::Nomad,
            _ => return None,
        };
        let covered = state.snapshot.as_ref().map(|snapshot| snapshot.index);
        Some(UnknownRequests { program, server: product.server().name, covered, first: None })
    }

    pub(super) fn add(&mut self, entry: &Entry) {
        // A large value is split into chunks, which have extensions and no type.
        let is_whole = entry.extra.extensions.as_ref().is_none_or(|bytes| bytes.is_empty());
        let is_applied = entry.kind == EntryKind::Command && Some(entry.index) > self.covered;
        if self.first.is_none() && is_applied && is_whole {
            let kind = unknown_request(self.program, entry.payload_bytes());
            self.first = kind.map(|kind| (entry.index, kind));
        }
    }

    pub(super) fn fault(self) -> Option<Fault> {
        let (index, kind) = self.first?;
        let found = format!(
            "no release of {} that raftlog knows has the request type {kind}; a server without it \
             stops at entry {index}",
            self.server
        );
        let fault = Fault::new(Code::R130, FaultKind::Note { found });
        Some(fault.in_group(&GroupId::Unnamed).at_index(index))
    }
}
