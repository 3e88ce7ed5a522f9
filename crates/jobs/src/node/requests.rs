//! Finds the requests that a node's server cannot apply: those that do not decode, those of a
//! type that no known release has, and those in chunks, which a start with a `peers.json` does not join.

use raftlog_model::remedy::{Obstacle, Rejoin, Remedy};
use raftlog_model::{Code, EntryKind, Finding, GroupId, LogIndex, LogState, Place, Severity};
use raftlog_store::servers::decoders::Decoder;
use raftlog_store::{Input, Located};

/// So many requests that do not decode are reported.
const BROKEN_MAX: usize = 64;

pub(super) struct BadRequests {
    decoder: &'static Decoder,
    server: &'static str,
    /// The server does not apply the entries in its snapshot again.
    covered: Option<LogIndex>,
    first_unknown: Option<(LogIndex, u8)>,
    broken: Vec<Finding>,
    /// The last chunk that the server applies again.
    last_chunk: Option<LogIndex>,
    /// The `peers.json` that its next start reads.
    peers_json: Option<Place>,
}

impl BadRequests {
    /// `None` if raftlog cannot tell such requests of this server.
    pub(super) fn of(source: Input<'_>, state: &LogState) -> Option<BadRequests> {
        let server = source.description.server()?;
        let decoder = server
            .entries
            .decoder
            .filter(|it| it.is_known_type.is_some() || it.is_broken.is_some())?;
        let covered = state.snapshot.as_ref().map(|snapshot| snapshot.index);
        let (first_unknown, broken, last_chunk) = Default::default();
        let recovering = source.snapshots.filter(|it| it.recovery_servers().is_some());
        let peers_json = recovering.and_then(|it| it.peers_finding()?.place.clone());
        Some(BadRequests {
            decoder,
            server: server.name,
            covered,
            first_unknown,
            broken,
            last_chunk,
            peers_json,
        })
    }

    pub(super) fn add(&mut self, located: &Located) {
        let (entry, payload) = (&located.entry, located.entry.payload_bytes());
        if Some(entry.index) > self.covered && self.decoder.chunk(entry).is_some() {
            self.last_chunk = Some(entry.index);
        }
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
            let mut finding = Finding::note(Code::UNDECODABLE, found);
            finding.place.clone_from(&located.place);
            let finding =
                finding.in_group(&GroupId::Unnamed).at_index(entry.index).at_term(entry.term);
            self.broken.push(match is_applied {
                true => finding.with_remedy(Remedy::Rejoin(Rejoin::default())),
                false => finding
                    .and(", but the snapshot already contains its result")
                    .as_severity(Severity::Warning),
            });
        }
    }

    pub(super) fn findings(self) -> impl Iterator<Item = Finding> {
        let unknown = self.first_unknown.map(|(index, kind)| {
            let found = format!(
                "request type {kind} is not in any release of {} known to raftlog; a server that \
                 does not support this type exits at entry {index}",
                self.server
            );
            Finding::note(Code::HARMFUL_START, found).in_group(&GroupId::Unnamed).at_index(index)
        });
        let chunk = self.last_chunk.map(|index| {
            let found = format!(
                "entry {index} is a chunk of a large request that is not yet in a snapshot.\n{} \
                 panics at this entry if it starts with a peers.json",
                self.server
            );
            let finding = match self.peers_json {
                Some(place) => Finding::note(Code::DOUBTFUL_MEMBERS, found)
                    .as_severity(Severity::Error)
                    .with_remedy(Remedy::MoveAway(Obstacle::Stray, vec![place.file.to_path_buf()]))
                    .at(place),
                None => Finding::note(Code::HARMFUL_START, found).as_severity(Severity::Info),
            };
            finding.in_group(&GroupId::Unnamed).at_index(index)
        });
        self.broken.into_iter().chain(unknown).chain(chunk)
    }
}
