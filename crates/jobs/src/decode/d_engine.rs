//! Decodes what the Raft library d-engine writes into its log: membership changes, and the commands
//! of its built-in key-value store. Both are protobuf messages.

use raftlog_model::bytes::{Field, fields};
use serde_json::{Map, Value, json};

use crate::decode::Values;

// A command has a single field, whose number is the type of the command.
const INSERT: u64 = 1;
const DELETE: u64 = 2;
const COMPARE_AND_SWAP: u64 = 3;

/// Decodes a command of d-engine's own key-value store. `None` for the commands of programs that
/// use d-engine with another state machine.
pub(super) fn command(payload: &[u8], values: Values) -> Option<Value> {
    let mut commands = fields(payload);
    let (kind, Field::Bytes(message)) = commands.next()?.ok()? else { return None };
    let name = match kind {
        INSERT => "insert",
        DELETE => "delete",
        COMPARE_AND_SWAP => "compare-and-swap",
        _ => return None,
    };
    let mut decoded = Map::from_iter([("command".to_owned(), name.into())]);
    for field in fields(message) {
        let (name, value) = match field.ok()? {
            (1, Field::Bytes(key)) => ("key", std::str::from_utf8(key).ok()?.into()),
            // For a compare-and-swap, only the key is shown.
            _ if kind == COMPARE_AND_SWAP => continue,
            (2, Field::Bytes(value)) if kind == INSERT => match std::str::from_utf8(value) {
                Ok(value) if values == Values::Shown => ("value", value.into()),
                _ => ("value_bytes", value.len().into()),
            },
            (3, Field::Number(seconds)) if kind == INSERT => ("ttl", seconds.into()),
            _ => return None,
        };
        decoded.insert(name.to_owned(), value);
    }
    (decoded.contains_key("key") && commands.next().is_none()).then_some(decoded.into())
}

/// Decodes a membership change: a message with a single field, whose number is the type of the
/// change.
pub(super) fn change(payload: &[u8]) -> Option<Value> {
    let mut changes = fields(payload);
    let (number, Field::Bytes(message)) = changes.next()?.ok()? else { return None };
    let change = match number {
        1 => "add-node",
        2 => "remove-node",
        3 => "promote",
        4 => "promote-many",
        5 => "remove-many",
        _ => return None,
    };
    let (mut nodes, mut address) = (Vec::new(), None);
    for field in fields(message) {
        match field.ok()? {
            (1, Field::Number(node)) => nodes.push(node),
            // A list of numbers is packed into one field.
            (1, Field::Bytes(mut packed)) => {
                while !packed.is_empty() {
                    let (node, rest) = raftlog_model::bytes::split_varint(packed)?;
                    nodes.push(node);
                    packed = rest;
                }
            }
            (2, Field::Bytes(text)) => address = Some(std::str::from_utf8(text).ok()?),
            // The new role and status of the node.
            (2 | 3, Field::Number(_)) => {}
            _ => return None,
        }
    }
    let mut decoded = json!({ "change": change, "nodes": nodes });
    if let Some(address) = address {
        decoded.as_object_mut()?.insert("address".to_owned(), address.into());
    }
    changes.next().is_none().then_some(decoded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_value_commands_name_their_key() {
        // Field 1 is an insert. It contains a key, a value, and a time to live of 5 seconds.
        let insert = [&[0x0a, 9, 0x0a, 1][..], b"k", &[0x12, 2], b"ab", &[0x18, 5]].concat();
        let sizes = json!({ "command": "insert", "key": "k", "value_bytes": 2, "ttl": 5 });
        assert_eq!(command(&insert, Values::Sizes), Some(sizes));
        let shown = json!({ "command": "insert", "key": "k", "value": "ab", "ttl": 5 });
        assert_eq!(command(&insert, Values::Shown), Some(shown));
        let delete = json!({ "command": "delete", "key": "k" });
        assert_eq!(command(&[0x12, 3, 0x0a, 1, b'k'], Values::Sizes), Some(delete));
        for other in [&b"command 2"[..], b"", &[0x0a, 0], &[0x12, 3, 0x0a, 1, 0xff], &insert[..8]] {
            assert_eq!(command(other, Values::Sizes), None, "{other:?}");
        }
    }

    #[test]
    fn membership_changes_name_their_nodes() {
        // Field 1 adds node 3, which has the address `h:1`.
        let add = [&[0x0a, 9, 8, 3, 0x12, 3][..], b"h:1", &[0x18, 1]].concat();
        let expected = json!({ "change": "add-node", "nodes": [3], "address": "h:1" });
        assert_eq!(change(&add), Some(expected));
        // Field 4 promotes nodes 3 and 4.
        let many = [0x22, 6, 0x0a, 2, 3, 4, 0x10, 3];
        let expected = json!({ "change": "promote-many", "nodes": [3, 4] });
        assert_eq!(change(&many), Some(expected));
        for other in [&[][..], &[0x0a], &[0x32, 0], &[0x12, 2, 8, 2, 0x12, 0]] {
            assert_eq!(change(other), None, "{other:?}");
        }
    }
}
