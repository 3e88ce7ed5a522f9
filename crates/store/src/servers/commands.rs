//! Uses the commands in a log to identify the program that wrote it.

use crate::api::{Located, LogSource};
use crate::servers::questions::Observation;
use crate::servers::{Facts, Owner, all};
use raftlog_model::{Entry, EntryKind, GroupId, IndexRange, LogIndex};

/// Maximum number of commands that are checked.
const COMMANDS_MAX: usize = 64;
/// Maximum number of entries that are searched for commands.
const ENTRIES_MAX: usize = 1024;

/// The first commands of a log.
#[derive(Clone, Copy)]
pub struct Commands<'s> {
    source: &'s dyn LogSource,
    group: &'s GroupId,
}

/// The server that wrote a log, by the commands alone. Few have commands that differ from all others.
pub fn owner_of_commands(source: &dyn LogSource, group: &GroupId) -> Option<Owner> {
    let (server, claim) = Owner::of(Observation::Commands(Commands { source, group }))?;
    (!claim.is_weak).then_some(server)
}

/// Like [`owner_of_commands`], but also by a characteristic field in the commands. These commands
/// contain secret tokens, which can only be hidden if the server is known. A token must be hidden even
/// if all other entries are damaged, so one matching command is enough.
pub fn owner_of_requests(source: &dyn LogSource, group: &GroupId) -> Option<Owner> {
    let commands = Commands { source, group };
    if let Some(server) = all().find(|server| commands.has_request_of(server)) {
        return Some(server);
    }
    let has_secrets =
        |server: &Owner| server.entries.decoder.is_some_and(|decoder| decoder.has_secrets);
    if let Some(server) = all().filter(has_secrets).find(|server| commands.has_proof_of(server)) {
        return Some(server);
    }
    let (server, claim) = Owner::of(Observation::Commands(commands))?;
    (!claim.is_weak || commands.has_proof_of(&server)).then_some(server)
}

/// Whether the commands may be those of a known server, wherever the log lies.
pub(crate) fn is_of_known_server(source: &dyn LogSource) -> bool {
    let commands = Commands::of(source);
    all().any(|server| commands.has_request_of(&server))
        || Owner::of(Observation::Commands(commands)).is_some()
}

/// Whether a command consists of a type byte and a msgpack map with this field.
fn is_request_with(payload: &[u8], field: &[u8]) -> bool {
    matches!(payload.get(1), Some(0x80..=0x8f | 0xde | 0xdf))
        && payload.windows(field.len()).any(|bytes| bytes == field)
}

impl<'s> Commands<'s> {
    pub(crate) fn of(source: &'s dyn LogSource) -> Commands<'s> {
        Commands { source, group: &GroupId::Unnamed }
    }

    /// Whether the log has neither an entry nor a snapshot.
    pub(super) fn is_new(self) -> bool {
        let state = self.source.state(self.group);
        state.is_ok_and(|state| state.bounds.is_none() && state.snapshot.is_none())
    }

    /// Whether one of them has the field that only the requests of `server` have.
    pub(super) fn has_request_of(self, server: &Facts) -> bool {
        let field = server.entries.request_field;
        field.is_some_and(|field| self.any(|payload| is_request_with(payload, field)))
    }

    /// Whether one of them can only be a command of `server`.
    fn has_proof_of(self, server: &Facts) -> bool {
        let proof = server.entries.decoder.and_then(|decoder| decoder.is_unmistakable);
        proof.is_some_and(|proof| self.any(proof))
    }

    fn read(self) -> impl Iterator<Item = Located> {
        let entries = self.source.entries(self.group, IndexRange::ALL).into_iter().flatten();
        let readable = entries.take(ENTRIES_MAX).filter_map(Result::ok);
        readable.filter(|located| located.entry.kind == EntryKind::Command).take(COMMANDS_MAX)
    }

    pub(super) fn commit(self) -> Option<LogIndex> {
        self.source.state(self.group).ok()?.hard.commit
    }

    /// The last entry of the log, of any kind.
    pub(super) fn newest(self) -> Option<Entry> {
        let last = self.source.state(self.group).ok()?.bounds?.last();
        let mut entries = self.source.entries(self.group, IndexRange::single(last)).ok()?;
        Some(entries.next()?.ok()?.entry)
    }

    /// Whether one of them matches.
    pub(super) fn any(self, matches: impl Fn(&[u8]) -> bool) -> bool {
        self.read().any(|located| matches(located.entry.payload_bytes()))
    }

    /// Whether there are some, and nearly all match. A damaged entry must not hide who wrote the log.
    pub(super) fn most(self, matches: impl Fn(&[u8]) -> bool) -> bool {
        let results: Vec<bool> = self.read().map(|it| matches(it.entry.payload_bytes())).collect();
        let wrong = results.iter().filter(|is_match| !**is_match).count();
        let tolerated = if results.len() < 4 { 0 } else { results.len().div_ceil(8) };
        !results.is_empty() && wrong <= tolerated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_recognised_by_a_field() {
        let delete = b"\x02\x82\xaaDatacenter\xa3dc1\xa2Op\xa6delete";
        assert!(is_request_with(delete, b"\xaaDatacenter"));
        assert!(!is_request_with(delete, b"\xa9AuthToken"));
        assert!(!is_request_with(b"{\"Datacenter\":1}", b"Datacenter"), "JSON");
    }
}
