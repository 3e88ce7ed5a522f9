//! Finds the requests that a node's server cannot apply: those that do not decode, and those of a
//! type that no known release has.

use crate::model::remedy::{Rejoin, Remedy};
use crate::model::{EntryKind, Finding, GroupId, LogIndex, LogState, Rule, Severity};
use crate::store::servers::decoders::Decoder;
use crate::store::{Input, Located};

/// So many requests that do not decode are reported.
const BROKEN_MAX: usize = 64;

pub(super) struct BadRequests {
    decoder: &'static Decoder,
    server: &'static str,
    /// The server does not apply the entries in its snapshot again.
    covered: Option<LogIndex>,
    first_unknown: Option<(LogIndex, u8)>,
    broken: Vec<Finding>,
}

impl BadRequests {
    /// `None` if raftlog cannot tell such requests of this server.
    pub(super) fn of(source: Input<'_>, state: &LogState) -> Option<BadRequests> {
        let server = source.description.server()?;
        let decoder =
            server.decoder.filter(|it| it.is_known_type.is_some() || it.is_broken.is_some())?;
        let covered = state.snapshot.as_ref().map(|snapshot| snapshot.index);
        let (first_unknown, broken) = Default::default();
        Some(BadRequests { decoder, server: server.name, covered, first_unknown, broken })
    }

    pub(super) fn add(&mut self, located: &Located) {
        let (entry, payload) = (&located.entry, located.entry.payload_bytes());
        // A large value is split into chunks, which have extensions and no type.
        let is_whole = entry.extra.extensions.as_ref().is_none_or(|bytes| bytes.is_empty());
        if entry.kind != EntryKind::Command || !is_whole {
            return;
        }
        let is_applied = Some(entry.index) > self.covered;
        if self.first_unknown.is_none() && is_applied {
            self.first_unknown =
                self.decoder.unknown_request(payload).map(|kind| (entry.index, kind));
        }
        // Those that the snapshot holds come first, and must leave room for the others.
        let room = if is_applied { BROKEN_MAX } else { BROKEN_MAX / 2 };
        if self.broken.len() < room && self.decoder.is_broken.is_some_and(|it| it(payload)) {
            let found = format!("{} cannot decode this command", self.server);
            let mut finding = Finding::note(Rule::UNDECODABLE, found);
            finding.place.clone_from(&located.place);
            let finding =
                finding.in_group(&GroupId::Unnamed).at_index(entry.index).at_term(entry.term);
            self.broken.push(match is_applied {
                true => finding.with_remedy(Remedy::Rejoin(Rejoin::default())),
                false => {
                    finding.and(", but its snapshot has the result").as_severity(Severity::Warning)
                }
            });
        }
    }

    pub(super) fn findings(self) -> impl Iterator<Item = Finding> {
        let unknown = self.first_unknown.map(|(index, kind)| {
            let found = format!(
                "no release of {} that raftlog knows has the request type {kind}; a server without it \
                 stops at entry {index}",
                self.server
            );
            Finding::note(Rule::HARMFUL_START, found).in_group(&GroupId::Unnamed).at_index(index)
        });
        self.broken.into_iter().chain(unknown)
    }
}
