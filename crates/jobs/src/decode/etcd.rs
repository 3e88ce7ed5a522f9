//! Decodes what etcd writes into its log: membership changes (raftpb) and requests (etcdserverpb).
//!
//! A v1 change (`ConfChange`) adds, removes or updates one node. A v2 change (`ConfChangeV2`) is a
//! list of such changes. Dgraph and raft-rs (used by TiKV) write almost the same messages. The
//! `Dialect` of a log identifies the Raft library that encoded them.

use data_encoding::BASE64;
use raftlog_model::bytes::{Field, InvalidMessage, fields};
use raftlog_model::{Dialect, EntryKind, Server, Suffrage};
use serde_json::{Map, Value, json};

/// The name of the change that ends a joint membership. Its message is empty.
const LEAVE: &str = "leave-joint";
/// The name of the transition that uses joint consensus only if there is more than one change.
const AUTO: &str = "auto";

/// Decodes a v1 or v2 membership change. Returns `None` if the entry is of another kind, if it
/// comes from d-engine, or if its payload cannot be decoded.
pub(super) fn conf_change(dialect: Dialect, kind: EntryKind, payload: &[u8]) -> Option<Value> {
    match kind {
        _ if dialect == Dialect::DEngine => None,
        EntryKind::ConfChange => decode_v1(dialect, payload).ok().flatten(),
        EntryKind::ConfChangeV2 => decode_v2(dialect, payload).ok().flatten(),
        _ => None,
    }
}

/// The name of change type `number`. raft-rs has no update type, and uses 2 for adding a learner.
fn change_name(dialect: Dialect, number: u64) -> Option<&'static str> {
    Some(match (dialect, number) {
        (_, 0) => "add-node",
        (_, 1) => "remove-node",
        (Dialect::RaftRs, 2) => "add-learner",
        (Dialect::RaftRs, _) => return None,
        (_, 2) => "update-node",
        (_, 3) => "add-learner",
        _ => return None,
    })
}

/// Decodes a v1 change. `None` if its type is not known.
fn decode_v1(dialect: Dialect, payload: &[u8]) -> Result<Option<Value>, InvalidMessage> {
    let (mut id, mut change, mut node, mut context) = (0, 0, 0, None);
    for field in fields(payload) {
        match field? {
            (1, Field::Number(number)) => id = number,
            (2, Field::Number(number)) => change = number,
            (3, Field::Number(number)) => node = number,
            (4, Field::Bytes(bytes)) => context = Some(bytes),
            (1..=4, _) => return Err(InvalidMessage),
            _ => {}
        }
    }
    // An empty payload would decode as "add node 0". Reject it: the real payload was encrypted or
    // lost.
    let change = change_name(dialect, change).filter(|_| !payload.is_empty());
    let Some(change) = change else { return Ok(None) };
    let mut decoded = json!({ "change": change, "node": format!("{node:x}") });
    if let Some(object) = decoded.as_object_mut() {
        if id != 0 {
            object.insert("id".to_owned(), format!("{id:x}").into());
        }
        match context.and_then(|context| dgraph_address(context, node)) {
            Some(address) => drop(object.insert("address".to_owned(), address.into())),
            None => add_context(context, object),
        }
    }
    Ok(Some(decoded))
}

/// Extracts the address from the context of a Dgraph change. The context holds the node id (field
/// 1), the node's group (2) and its address (3). Returns `None` if the context has another form, or
/// is not about `node`.
fn dgraph_address(context: &[u8], node: u64) -> Option<&str> {
    let (mut id, mut address) = (None, None);
    for field in fields(context) {
        match field.ok()? {
            (1, Field::Fixed64(number)) => id = Some(number),
            (2, Field::Number(_)) => {}
            (3, Field::Bytes(text)) => address = std::str::from_utf8(text).ok(),
            _ => return None,
        }
    }
    address.filter(|_| id == Some(node))
}

/// Adds the context of a change to the decoded change. In etcd, the context describes the member in
/// JSON. The member id is shown in hexadecimal, as in all other output.
fn add_context(context: Option<&[u8]>, decoded: &mut Map<String, Value>) {
    let Some(bytes) = context.filter(|bytes| !bytes.is_empty()) else { return };
    match serde_json::from_slice::<Map<String, Value>>(bytes) {
        Ok(mut member) => {
            if let Some(id) = member.get("id").and_then(Value::as_u64) {
                member.insert("id".to_owned(), format!("{id:x}").into());
            }
            decoded.insert("member".to_owned(), member.into());
        }
        Err(_) => {
            decoded.insert("context_b64".to_owned(), BASE64.encode(bytes).into());
        }
    }
}

/// Decodes a v2 change. `None` if it contains a type that is not known.
fn decode_v2(dialect: Dialect, payload: &[u8]) -> Result<Option<Value>, InvalidMessage> {
    let (mut transition, mut list, mut context) = (0, Vec::new(), None);
    for field in fields(payload) {
        match field? {
            (1, Field::Number(number)) => transition = number,
            (2, Field::Bytes(single)) => {
                let Some(change) = decode_single_change(dialect, single)? else { return Ok(None) };
                list.push(change);
            }
            (3, Field::Bytes(bytes)) => context = Some(bytes),
            (1..=3, _) => return Err(InvalidMessage),
            _ => {}
        }
    }
    let transition = match transition {
        0 if list.is_empty() => LEAVE,
        0 => AUTO,
        1 => "joint-implicit",
        2 => "joint-explicit",
        _ => return Ok(None),
    };
    let mut decoded = json!({ "transition": transition, "changes": list });
    if let Some(object) = decoded.as_object_mut() {
        add_context(context, object);
    }
    Ok(Some(decoded))
}

/// What a membership change does to joint consensus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JointStep {
    /// The voters before the change keep their vote until a later change leaves joint consensus.
    Enter,
    /// Only the new voters remain.
    Leave,
}

/// Whether a change enters or leaves joint consensus. `None` if the change cannot be decoded, or if
/// it takes effect in one step. A change to a single node takes effect in one step, unless its
/// `transition` field requests joint consensus.
pub(crate) fn joint_step(dialect: Dialect, kind: EntryKind, payload: &[u8]) -> Option<JointStep> {
    let decoded = conf_change(dialect, kind, payload)?;
    match (decoded["transition"].as_str()?, decoded["changes"].as_array()?.len()) {
        (LEAVE, _) => Some(JointStep::Leave),
        (AUTO, 1) => None,
        _ => Some(JointStep::Enter),
    }
}

/// How numeric member ids are written in a member list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdNotation {
    /// As in etcd, and in every decoded change.
    Hexadecimal,
    /// As in TiKV.
    Decimal,
}

/// Applies a membership change to `servers`. Returns false only if the change cannot be decoded. As
/// in etcd, a change is ignored if it gives a member an address that another member already has.
pub(crate) fn apply_change(
    (dialect, notation): (Dialect, IdNotation),
    kind: EntryKind,
    payload: &[u8],
    servers: &mut Vec<Server>,
) -> bool {
    let Some(decoded) = conf_change(dialect, kind, payload) else { return false };
    let id_of = |change: &Value| {
        let hex = change["node"].as_str().unwrap_or_default();
        match (notation, u64::from_str_radix(hex, 16)) {
            (IdNotation::Decimal, Ok(id)) => id.to_string(),
            _ => hex.to_owned(),
        }
    };
    let single = std::slice::from_ref(&decoded);
    let changes = decoded["changes"].as_array().map_or(single, Vec::as_slice);
    let urls = decoded["member"]["peerURLs"].as_array().map_or(&[][..], Vec::as_slice);
    let is_address_in_use = |server: &Server| {
        urls.iter().any(|url| url.as_str() == Some(server.address.as_str()))
            && changes.iter().all(|change| server.id != id_of(change))
    };
    if servers.iter().any(is_address_in_use) {
        return true;
    }
    let address = decoded["member"]["peerURLs"][0].as_str().or_else(|| decoded["address"].as_str());
    let address = address.unwrap_or_default();
    for change in changes {
        let id = id_of(change);
        let position = servers.iter().position(|server| server.id == id);
        let suffrage = match change["change"].as_str() {
            Some("add-node") => Suffrage::Voter,
            Some("add-learner") => Suffrage::Nonvoter,
            Some("update-node") => {
                if let Some(server) = position.and_then(|at| servers.get_mut(at)) {
                    server.address = address.to_owned();
                }
                continue;
            }
            _ => {
                servers.retain(|server| server.id != id);
                continue;
            }
        };
        let known_address = position.map(|at| servers.remove(at).address).unwrap_or_default();
        let address = if address.is_empty() { known_address } else { address.to_owned() };
        servers.push(Server { id, address, suffrage });
    }
    true
}

fn decode_single_change(dialect: Dialect, message: &[u8]) -> Result<Option<Value>, InvalidMessage> {
    let (mut change, mut node) = (0, 0);
    for field in fields(message) {
        match field? {
            (1, Field::Number(number)) => change = number,
            (2, Field::Number(number)) => node = number,
            (1..=2, _) => return Err(InvalidMessage),
            _ => {}
        }
    }
    let name = change_name(dialect, change);
    Ok(name.map(|change| json!({ "change": change, "node": format!("{node:x}") })))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes a protobuf field that holds bytes.
    pub(super) fn field(number: u64, bytes: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        raftlog_model::bytes::put_varint(&mut out, number << 3 | 2);
        raftlog_model::bytes::put_varint(&mut out, bytes.len() as u64);
        out.extend_from_slice(bytes);
        out
    }

    #[test]
    fn v1_and_v2_membership_changes_are_decoded() {
        let member = br#"{"id":16355919312918685271,"peerURLs":["http://h:1"],"name":"n1"}"#;
        // Field 2 is the type of the change, and field 3 the node.
        let add = [vec![8, 0, 0x10, 0, 0x18, 0x11], field(4, member)].concat();
        let conf_change = |kind, payload: &[u8]| conf_change(Dialect::Any, kind, payload);
        let decoded = conf_change(EntryKind::ConfChange, &add).expect("decodes");
        assert_eq!((&decoded["change"], &decoded["node"]), (&json!("add-node"), &json!("11")));
        assert_eq!(decoded["member"]["id"], "e2fbe5f52d782657");
        let both = [vec![8, 2], field(2, &[8, 0, 0x10, 1]), field(2, &[8, 3, 0x10, 2])].concat();
        let both = [both, field(3, b"ctx")].concat();
        let expected = json!({
            "transition": "joint-explicit",
            "changes": [
                { "change": "add-node", "node": "1" },
                { "change": "add-learner", "node": "2" },
            ],
            "context_b64": "Y3R4",
        });
        assert_eq!(conf_change(EntryKind::ConfChangeV2, &both), Some(expected));
        let leave = conf_change(EntryKind::ConfChangeV2, &[]).expect("decodes");
        assert_eq!(leave["transition"], LEAVE);
        assert_eq!(conf_change(EntryKind::ConfChange, &[0x10, 9]), None);
        assert_eq!(conf_change(EntryKind::Command, &add), None);
    }

    #[test]
    fn raft_rs_numbers_add_learner_differently() {
        let decoded = |dialect, number| {
            let change = [0x10, number, 0x18, 4];
            let decoded = conf_change(dialect, EntryKind::ConfChange, &change);
            decoded.map(|decoded| decoded["change"].as_str().expect("a word").to_owned())
        };
        assert_eq!(decoded(Dialect::RaftRs, 2).as_deref(), Some("add-learner"));
        assert_eq!(decoded(Dialect::RaftRs, 3), None);
        assert_eq!(decoded(Dialect::Any, 2).as_deref(), Some("update-node"));
        assert_eq!(decoded(Dialect::Any, 3).as_deref(), Some("add-learner"));
    }

    #[test]
    fn a_member_whose_address_is_in_use_is_refused() {
        let add = |id: u8, url: &str| {
            let member = format!(r#"{{"id":{id},"peerURLs":["{url}"]}}"#);
            [vec![8, 1, 0x10, 0, 0x18, id], field(4, member.as_bytes())].concat()
        };
        let mut servers = Vec::new();
        let mut apply = |change: &[u8]| {
            let encoding = (Dialect::Any, IdNotation::Hexadecimal);
            assert!(apply_change(encoding, EntryKind::ConfChange, change, &mut servers));
            servers.iter().map(|server| server.id.clone()).collect::<Vec<_>>()
        };
        assert_eq!(apply(&add(1, "http://a:1")), ["1"]);
        assert_eq!(apply(&add(2, "http://a:1")), ["1"]);
        assert_eq!(apply(&add(2, "http://a:2")), ["1", "2"]);
        assert_eq!(apply(&add(1, "http://a:1")), ["2", "1"], "a member may keep its own address");
    }

    #[test]
    fn a_v2_change_may_repeat_the_address_of_its_own_member() {
        let mut servers = Vec::new();
        let mut apply = |change_type: u8, id: u8| {
            let context = field(3, br#"{"peerURLs":["http://a:1"]}"#);
            let change = [field(2, &[8, change_type, 0x10, id]), context].concat();
            let encoding = (Dialect::Any, IdNotation::Hexadecimal);
            assert!(apply_change(encoding, EntryKind::ConfChangeV2, &change, &mut servers));
            servers.iter().map(|server| (server.id.clone(), server.suffrage)).collect::<Vec<_>>()
        };
        let (add_voter, add_learner) = (0, 3);
        assert_eq!(apply(add_learner, 1), [("1".to_owned(), Suffrage::Nonvoter)]);
        assert_eq!(apply(add_voter, 1), [("1".to_owned(), Suffrage::Voter)]);
        assert_eq!(apply(add_voter, 2), [("1".to_owned(), Suffrage::Voter)]);
    }
}
