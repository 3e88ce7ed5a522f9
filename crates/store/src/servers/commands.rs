//! Uses the commands in a log to identify the program that wrote it.

use std::path::Path;

use crate::api::{Located, LogSource};
use crate::servers::{Product, Server};
use raftlog_model::{EntryKind, GroupId, IndexRange};
use raftlog_vfs::Fs;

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

/// Identifies the product that uses an opened store. `by_name` is the product that the path
/// suggests, which the commands in the log may refine.
pub(crate) fn product_by_content(
    fs: &dyn Fs,
    store: &Path,
    source: &dyn LogSource,
    by_name: Product,
) -> Product {
    let commands = Commands::of(source);
    let refines = |product: &Product| product.rules().refines(by_name, fs, store, commands);
    Product::ALL.into_iter().find(refines).unwrap_or(by_name)
}

/// Identifies the product from the commands alone. This only works for Vault and OpenBao, whose
/// commands differ from all others.
pub fn product_of_commands(source: &dyn LogSource, group: &GroupId) -> Option<Product> {
    Product::ALL.into_iter().find(|product| product.rules().wrote(Commands { source, group }))
}

/// Like [`product_of_commands`], but also recognises Nomad and Consul by a characteristic field in
/// their commands. These commands contain secret tokens, which can only be hidden if the product is
/// known. A token must be hidden even if all other entries are damaged, so one matching command is
/// enough.
pub fn product_of_requests(source: &dyn LogSource, group: &GroupId) -> Option<Product> {
    let has_own_field =
        |product: &Product| Commands { source, group }.has_request_of(product.rules());
    Product::ALL.into_iter().find(has_own_field).or_else(|| product_of_commands(source, group))
}

/// Whether the commands are those of a known server, wherever the log lies.
pub(crate) fn is_of_known_server(source: &dyn LogSource) -> bool {
    let group = &GroupId::Unnamed;
    product_of_requests(source, group).is_some()
        || Commands { source, group }.all(super::dkron::is_dkron_command)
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
    pub(super) fn has_request_of(self, server: &dyn Server) -> bool {
        let field = server.request_field();
        field.is_some_and(|field| self.any(|payload| is_request_with(payload, field)))
    }

    fn read(self) -> impl Iterator<Item = Located> {
        let entries = self.source.entries(self.group, IndexRange::ALL).into_iter().flatten();
        let readable = entries.take(ENTRIES_MAX).filter_map(Result::ok);
        readable.filter(|located| located.entry.kind == EntryKind::Command).take(COMMANDS_MAX)
    }

    /// Whether one of them matches.
    pub(super) fn any(self, matches: impl Fn(&[u8]) -> bool) -> bool {
        self.read().any(|located| matches(located.entry.payload_bytes()))
    }

    /// Whether there are some, and all match.
    pub(super) fn all(self, matches: impl Fn(&[u8]) -> bool) -> bool {
        let mut commands = self.read().peekable();
        commands.peek().is_some() && commands.all(|located| matches(located.entry.payload_bytes()))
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
