//! Decodes Dgraph's commands, which it calls proposals. A Dgraph cluster has two kinds of servers:
//! an Alpha stores data, and a Zero manages the cluster. Each kind has its own proposals, defined
//! as protobuf messages in Dgraph's `pb.proto`.

use serde_json::{Map, Value, json};

use raftlog_model::bytes::{Field, fields};

/// Size of the key that precedes the message. A server uses the key to recognise its own proposals.
const KEY_BYTES: usize = 8;

/// Alpha proposal names, by protobuf field number.
pub(super) const ALPHA_TYPES: [(u64, &str); 10] = [
    (MUTATIONS, "mutations"),
    (4, "key_values"),
    (5, "membership"),
    (6, "clean_predicate"),
    (8, "decisions"),
    (9, "snapshot"),
    (RESTORE, "restore"),
    (13, "change_data_capture"),
    (14, "delete_namespace"),
    (17, "import"),
];
const MUTATIONS: u64 = 2;
const RESTORE: u64 = 12;

/// Zero proposal names, by protobuf field number.
pub(super) const ZERO_TYPES: [(u64, &str); 12] = [
    (1, "snapshot_timestamps"),
    (2, "member"),
    (3, "tablet"),
    (4, "max_uid"),
    (5, "max_timestamp"),
    (6, "max_raft_id"),
    (7, "transaction"),
    (CLUSTER_ID, "cluster_id"),
    (11, "snapshot"),
    (12, "max_namespace"),
    (13, "delete_namespace"),
    (14, "tablets"),
];
const CLUSTER_ID: u64 = 9;

/// The name and field number of a proposal's type. `names` is [`ALPHA_TYPES`] or [`ZERO_TYPES`].
/// Returns `None` if no field that is listed in `names` can be read from the payload.
pub(super) fn type_of(
    names: &[(u64, &'static str)],
    payload: &[u8],
) -> Option<(&'static str, u64)> {
    let mut numbers = fields(payload.get(KEY_BYTES..)?).map_while(|field| Some(field.ok()?.0));
    numbers.find_map(|number| {
        let (_, name) = names.iter().find(|(known, _)| *known == number)?;
        Some((*name, number))
    })
}

/// Decodes an Alpha proposal into its type and size; `None` if the payload is not a valid proposal.
/// The values in a proposal are user data, so they are not shown.
pub(super) fn decode_alpha(payload: &[u8]) -> Option<Value> {
    decode_proposal(payload, &ALPHA_TYPES, |number, bytes| match number {
        MUTATIONS => decode_mutations(bytes),
        RESTORE => Some(json!("the credentials in it are not shown")),
        _ => Some(json!({ "size_bytes": bytes.len() })),
    })
}

/// Decodes a Zero proposal.
pub(super) fn decode_zero(payload: &[u8]) -> Option<Value> {
    decode_proposal(payload, &ZERO_TYPES, |number, bytes| match number {
        CLUSTER_ID => Some(std::str::from_utf8(bytes).ok()?.into()),
        _ => Some(json!({ "size_bytes": bytes.len() })),
    })
}

fn decode_proposal(
    payload: &[u8],
    names: &[(u64, &str)],
    decode_part: impl Fn(u64, &[u8]) -> Option<Value>,
) -> Option<Value> {
    let mut decoded = Map::new();
    for field in fields(payload.get(KEY_BYTES..)?) {
        let (number, field) = field.ok()?;
        let Some((_, name)) = names.iter().find(|(known, _)| *known == number) else { continue };
        let value = match field {
            Field::Number(value) => value.into(),
            Field::Bytes(bytes) => decode_part(number, bytes)?,
            Field::Fixed32(_) | Field::Fixed64(_) => return None,
        };
        // If a field is repeated, sizes are summed. For other values, the last one wins.
        let size = |decoded: &Value| decoded["size_bytes"].as_u64();
        match decoded.get_mut(*name) {
            Some(known) => match (size(known), size(&value)) {
                (Some(a), Some(b)) => *known = json!({ "size_bytes": a.saturating_add(b) }),
                _ => *known = value,
            },
            None => drop(decoded.insert((*name).to_owned(), value)),
        }
    }
    Some(decoded.into())
}

/// Summarises a mutations message: its group, its start timestamp, and the number of edges and
/// schema updates.
fn decode_mutations(message: &[u8]) -> Option<Value> {
    let (mut group, mut start, mut edges, mut schema, mut drop) = (0, 0, 0u64, 0u64, 0);
    for field in fields(message) {
        match field.ok()? {
            (1, Field::Number(number)) => group = number,
            (2, Field::Number(number)) => start = number,
            (3, Field::Bytes(_)) => edges += 1,
            (4, Field::Bytes(_)) => schema += 1,
            (7, Field::Number(number)) => drop = number,
            _ => {}
        }
    }
    let mut decoded =
        json!({ "group": group, "start_timestamp": start, "edges": edges, "schema": schema });
    if drop != 0 {
        decoded.as_object_mut()?.insert("drop".to_owned(), drop.into());
    }
    Some(decoded)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a proposal: a key followed by `message`.
    fn proposal(message: &[u8]) -> Vec<u8> {
        [&[0, 1, 2, 3, 4, 5, 6, 7], message].concat()
    }

    #[test]
    fn proposals_are_named_and_their_values_hidden() {
        let mutations = proposal(&[0x12, 8, 8, 1, 0x10, 6, 0x1a, 2, b's', b'!']);
        let wanted = json!({ "group": 1, "start_timestamp": 6, "edges": 1, "schema": 0 });
        assert_eq!(decode_alpha(&mutations), Some(json!({ "mutations": wanted })));
        let restore = decode_alpha(&proposal(&[0x62, 2, b's', b'!'])).expect("known").to_string();
        assert!(restore.contains("restore") && !restore.contains("s!"), "{restore}");
        assert_eq!(decode_alpha(&proposal(&[])), Some(json!({})));
        assert_eq!(decode_alpha(&proposal(&[0x12, 9])), None);
        assert_eq!(decode_alpha(&[1, 2]), None);
    }

    #[test]
    fn zero_proposals_have_their_own_field_numbers() {
        let lease = proposal(&[0x20, 0x90, 0x4e]);
        assert_eq!(decode_zero(&lease), Some(json!({ "max_uid": 10_000 })));
        let cluster = proposal(&[0x4a, 2, b'i', b'd']);
        assert_eq!(decode_zero(&cluster), Some(json!({ "cluster_id": "id" })));
    }
}
