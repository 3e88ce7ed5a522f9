//! Uses the commands in a log to identify the program that wrote it.

use std::path::Path;

use crate::detect::Product;
use crate::{Located, LogSource};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::{EntryKind, GroupId, IndexRange};
use raftlog_vfs::Fs;

/// Maximum number of commands that are checked.
const COMMANDS_MAX: usize = 64;
/// Maximum number of entries that are searched for commands.
const ENTRIES_MAX: usize = 1024;
/// The highest Dkron command type. The type is the first byte of a command.
const DKRON_COMMAND_MAX: u8 = 4;
/// Operation codes that OpenBao has and Vault lacks: verify list, begin transaction and commit
/// transaction.
const OPENBAO_OPERATIONS: [u64; 3] = [32, 64, 128];

/// Identifies the product that uses an opened store. `by_name` is the product that the path
/// suggests. The commands in the log may refine it: Dkron instead of an unknown program, or OpenBao
/// instead of Vault.
pub(crate) fn product_by_content(
    fs: &dyn Fs,
    store: &Path,
    source: &dyn LogSource,
    by_name: Product,
) -> Product {
    let group = &GroupId::Unnamed;
    match by_name {
        Product::Hashicorp
            if has_dkron_layout(fs, store) && has_only(source, group, is_dkron_command) =>
        {
            Product::Dkron
        }
        Product::Vault if has_any(source, group, is_openbao_command) => Product::OpenBao,
        other => other,
    }
}

/// Identifies the product from the commands alone. This only works for Vault and OpenBao, whose
/// commands differ from all others.
pub fn product_of_commands(source: &dyn LogSource, group: &GroupId) -> Option<Product> {
    has_only(source, group, is_vault_command).then(|| {
        match has_any(source, group, is_openbao_command) {
            true => Product::OpenBao,
            false => Product::Vault,
        }
    })
}

/// Like [`product_of_commands`], but also recognises Nomad and Consul by a characteristic field in
/// their commands. These commands contain secret tokens, which can only be hidden if the product is
/// known. A token must be hidden even if all other entries are damaged, so one matching command is
/// enough.
pub fn product_of_requests(source: &dyn LogSource, group: &GroupId) -> Option<Product> {
    // Each field name below is written as msgpack encodes it: the first byte gives the name's
    // length.
    let has_field =
        |field: &[u8]| has_any(source, group, |payload| is_request_with(payload, field));
    if has_field(b"\xa9AuthToken") {
        Some(Product::Nomad)
    } else if has_field(b"\xaaDatacenter") {
        Some(Product::Consul)
    } else {
        product_of_commands(source, group)
    }
}

/// Whether a command consists of a type byte and a msgpack map with this field.
fn is_request_with(payload: &[u8], field: &[u8]) -> bool {
    matches!(payload.get(1), Some(0x80..=0x8f | 0xde | 0xdf))
        && payload.windows(field.len()).any(|bytes| bytes == field)
}

/// Whether the directory looks like Dkron's, which has `raft.db` and no `peers.info`.
fn has_dkron_layout(fs: &dyn Fs, store: &Path) -> bool {
    let Some(raft) = store.parent() else { return false };
    store.ends_with("raft.db") && fs.symlink_metadata(&raft.join("peers.info")).is_err()
}

/// The first readable commands of `group`.
fn first_commands(source: &dyn LogSource, group: &GroupId) -> impl Iterator<Item = Located> {
    let entries = source.entries(group, IndexRange::ALL).into_iter().flatten();
    let readable = entries.take(ENTRIES_MAX).filter_map(Result::ok);
    readable.filter(|located| located.entry.kind == EntryKind::Command).take(COMMANDS_MAX)
}

/// Whether one of the first commands of `group` matches.
fn has_any(source: &dyn LogSource, group: &GroupId, matches: impl Fn(&[u8]) -> bool) -> bool {
    first_commands(source, group).any(|located| matches(located.entry.payload_bytes()))
}

/// Whether `group` has commands, and the first ones all match.
fn has_only(source: &dyn LogSource, group: &GroupId, matches: impl Fn(&[u8]) -> bool) -> bool {
    let mut commands = first_commands(source, group).peekable();
    commands.peek().is_some() && commands.all(|located| matches(located.entry.payload_bytes()))
}

/// Whether a command consists of a Dkron type byte and a protobuf message.
fn is_dkron_command(payload: &[u8]) -> bool {
    match payload.split_first() {
        Some((0..=DKRON_COMMAND_MAX, message)) => fields(message).all(|field| field.is_ok()),
        _ => false,
    }
}

/// Whether this is a Vault or OpenBao command: either a protobuf message that lists key operations,
/// or the single byte 16 (a checkpoint from Vault's verifier).
fn is_vault_command(payload: &[u8]) -> bool {
    // Operation codes are powers of two.
    let is_operation = |operation: &[u8]| {
        let is_number =
            |field| matches!(field, Ok((1, Field::Number(number))) if number.is_power_of_two());
        fields(operation).any(is_number)
            && fields(operation).all(|field| matches!(field, Ok((1..=5, _))))
    };
    let is_known = |field| match field {
        Ok((1, Field::Bytes(operation))) => is_operation(operation),
        Ok((2, Field::Number(_))) => true,
        _ => false,
    };
    payload == [16] || (!payload.is_empty() && fields(payload).all(is_known))
}

/// Whether this command must come from OpenBao, because it has a field or an operation that Vault
/// lacks.
fn is_openbao_command(payload: &[u8]) -> bool {
    if !fields(payload).all(|field| field.is_ok()) {
        return false;
    }
    fields(payload).flatten().any(|field| match field {
        (1, Field::Bytes(operation)) => fields(operation).flatten().any(
            |field| matches!(field, (1, Field::Number(op)) if OPENBAO_OPERATIONS.contains(&op)),
        ),
        (2, Field::Number(_)) => true,
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dkron_commands_are_recognised() {
        assert!(is_dkron_command(&[0, 0x0a, 3, b'a', b'b', b'c', 0x10, 0x96, 1]));
        assert!(is_dkron_command(&[4]));
        assert!(!is_dkron_command(&[]));
        assert!(!is_dkron_command(&[5, 0x0a, 1, b'a']), "an unknown type");
        assert!(!is_dkron_command(&[0, 0x0a, 9, b'a']), "a truncated field");
        assert!(!is_dkron_command(b"\x01hello"));
    }

    #[test]
    fn vault_commands_are_recognised() {
        assert!(is_vault_command(&[0x0a, 5, 0x08, 2, 0x1a, 1, b'k']) && is_vault_command(&[16]));
        assert!(!is_vault_command(&[]) && !is_vault_command(&[0x0a, 3, b'a', b'b', b'c']));
        assert!(!is_vault_command(&[0, 0x0a, 3, b'a', b'b', b'c']), "a Dkron command");
        assert!(!is_vault_command(b"set x 1"));
    }

    #[test]
    fn requests_are_recognised_by_a_field() {
        let delete = b"\x02\x82\xaaDatacenter\xa3dc1\xa2Op\xa6delete";
        assert!(is_request_with(delete, b"\xaaDatacenter"));
        assert!(!is_request_with(delete, b"\xa9AuthToken"));
        assert!(!is_request_with(b"{\"Datacenter\":1}", b"Datacenter"), "JSON");
    }

    #[test]
    fn openbao_commands_are_distinguished_from_vault_commands() {
        let put = [0x0a, 5, 0x08, 2, 0x1a, 1, b'k'];
        let begin = [0x0a, 2, 0x08, 64];
        let lowest_active = [0x10, 9];
        assert!(!is_openbao_command(&put));
        assert!(is_openbao_command(&[&put[..], &begin].concat()));
        assert!(is_openbao_command(&[&put[..], &lowest_active].concat()));
        assert!(!is_openbao_command(&[&begin[..], &[0x0a, 9]].concat()), "truncated");
        assert!(!is_openbao_command(&[0x10]), "the checkpoint of Vault's verifier");
    }
}
