//! Decodes memberships of the Raft libraries openraft and sorock. Memberships use the same encoding
//! as the log entries. If that encoding is unknown, each candidate is tried until one consumes all
//! bytes.
//!
//! openraft's `Membership` has two fields. `configs` holds the sets of voters: two of them during
//! joint consensus. `nodes` holds the data of each node: an address (openraft's `BasicNode`),
//! nothing, or a type that the program defines. Nodes that are not in any voter set are learners.
//!
//! JSON and msgpack store value types and usually field names. postcard and bincode store neither,
//! and are called "plain" here. A plain membership is recognised only if its node data is an
//! address or empty, and there are no trailing bytes.

use std::collections::{BTreeMap, HashSet};

use raftlog_model::bytes::{Cursor, Overlong};
use raftlog_model::{Dialect, NodeIds, Server, Suffrage};
use raftlog_store::codec::read_bincode2_number;
use serde_json::Value;

use crate::decode::Membership;

/// Maximum number of nodes in a membership. No real cluster has more.
const NODES_MAX: usize = 1 << 16;

pub(super) fn membership(dialect: Dialect, payload: &[u8]) -> Option<Membership> {
    match dialect {
        Dialect::Any if payload.first() == Some(&b'{') => json(payload),
        Dialect::Any => {
            let encodings = [Plain::Bincode, Plain::Postcard, Plain::Bincode2];
            let any_plain =
                || encodings.into_iter().find_map(|one| plain((one, NodeIds::Numbers), payload));
            msgpack(payload).or_else(any_plain).or_else(|| sorock(payload))
        }
        Dialect::OpenraftJson => json(payload),
        Dialect::OpenraftMsgpack => msgpack(payload),
        Dialect::OpenraftPostcard(ids) => plain((Plain::Postcard, ids), payload),
        Dialect::OpenraftBincode(ids) => plain((Plain::Bincode, ids), payload),
        Dialect::OpenraftBincode2(ids) => plain((Plain::Bincode2, ids), payload),
        Dialect::Sorock => sorock(payload),
        _ => None,
    }
}

fn json(payload: &[u8]) -> Option<Membership> {
    decode_value(&serde_json::from_slice(payload).ok()?, "openraft-json")
}

fn msgpack(payload: &[u8]) -> Option<Membership> {
    raftlog_store::servers::decoders::msgpack::value(payload)
        .and_then(|value| decode_value(&value, "openraft-msgpack"))
}

/// Decodes a plain membership, whose nodes have addresses or no data.
fn plain(encoding: (Plain, NodeIds), payload: &[u8]) -> Option<Membership> {
    let kinds = [NodeData::Address, NodeData::Nothing];
    kinds.into_iter().find_map(|data| decode_plain(encoding, data, payload))
}

/// Reads a membership from decoded JSON or msgpack: an object with named fields, or an array of the
/// fields in order.
fn decode_value(value: &Value, decoder: &'static str) -> Option<Membership> {
    let (configs, nodes) = match value {
        Value::Object(fields) => (fields.get("configs")?, fields.get("nodes")?),
        Value::Array(fields) => match fields.as_slice() {
            [configs, nodes] => (configs, nodes),
            _ => return None,
        },
        _ => return None,
    };
    let (configs, nodes) = (configs.as_array()?, nodes.as_object()?);
    let (mut sets, mut voter_count) = (Vec::new(), 0);
    for config in configs {
        let config = config.as_array()?;
        voter_count += config.len();
        if voter_count > NODES_MAX {
            return None;
        }
        sets.push(config.iter().map(id_of).collect::<Option<Vec<String>>>()?);
    }
    if nodes.len() > NODES_MAX {
        return None;
    }
    let mut addresses = BTreeMap::new();
    for (id, node) in nodes {
        addresses.insert(id.clone(), address(node));
    }
    membership_of(&sets, addresses, decoder)
}

fn id_of(id: &Value) -> Option<String> {
    match id {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => number.as_u64().map(|number| number.to_string()),
        _ => None,
    }
}

/// Finds the address in a node's data, whose type may be application-defined. A string is itself
/// the address. In an object, it is a field with a name like `addr`; in an array, the first string.
fn address(node: &Value) -> String {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let found = match node {
        Value::Object(fields) => ["addr", "address", "rpc_addr"]
            .into_iter()
            .find_map(|name| fields.get(name).and_then(text)),
        Value::Array(fields) => fields.iter().find_map(text),
        other => text(other),
    };
    found.unwrap_or_default()
}

/// Builds a membership from the voter sets. `nodes` maps ids to addresses. The servers are sorted
/// by id, numerically where possible. Returns `None` if there is no voter.
fn membership_of(
    sets: &[Vec<String>],
    mut nodes: BTreeMap<String, String>,
    decoder: &'static str,
) -> Option<Membership> {
    for id in sets.iter().flatten() {
        nodes.entry(id.clone()).or_default();
    }
    let voter_ids: HashSet<&String> = sets.iter().flatten().collect();
    let mut servers: Vec<Server> = nodes
        .into_iter()
        .map(|(id, address)| {
            let is_voter = voter_ids.contains(&id);
            let suffrage = if is_voter { Suffrage::Voter } else { Suffrage::Nonvoter };
            Server { id, address, suffrage }
        })
        .collect();
    servers.sort_by_cached_key(|server| {
        (server.id.parse::<u64>().unwrap_or(u64::MAX), server.id.clone())
    });
    let joint = match sets {
        [old, new] if !old.is_empty() && !new.is_empty() => vec![old.clone(), new.clone()],
        _ => Vec::new(),
    };
    (!voter_ids.is_empty()).then_some(Membership { servers, joint, decoder })
}

/// An encoding that stores neither names nor types.
#[derive(Clone, Copy)]
enum Plain {
    Bincode,
    Bincode2,
    Postcard,
}

/// What a membership holds for each node.
#[derive(Clone, Copy)]
enum NodeData {
    Address,
    Nothing,
}

/// The unread bytes of a plain membership.
struct Input<'a> {
    cursor: Cursor<'a>,
    encoding: Plain,
}

impl Input<'_> {
    fn number(&mut self) -> Option<u64> {
        match self.encoding {
            Plain::Bincode => self.cursor.u64_le("number").ok(),
            Plain::Bincode2 => read_bincode2_number(&mut self.cursor),
            Plain::Postcard => self.cursor.varint("number", Overlong::Refuse).ok(),
        }
    }

    fn count(&mut self) -> Option<u64> {
        self.number().filter(|count| *count <= NODES_MAX as u64)
    }

    fn id(&mut self, ids: NodeIds) -> Option<String> {
        match ids {
            NodeIds::Numbers => self.number().map(|number| number.to_string()),
            NodeIds::Names => self.text(),
        }
    }

    fn text(&mut self) -> Option<String> {
        let len = self.count()?;
        let bytes = self.cursor.take("text", usize::try_from(len).ok()?).ok()?;
        String::from_utf8(bytes.to_vec()).ok()
    }
}

fn decode_plain(
    (encoding, ids): (Plain, NodeIds),
    data: NodeData,
    payload: &[u8],
) -> Option<Membership> {
    let mut input = Input { cursor: Cursor::new(payload, 0), encoding };
    let mut sets = Vec::new();
    for _ in 0..input.count()? {
        let mut set = Vec::new();
        for _ in 0..input.count()? {
            set.push(input.id(ids)?);
        }
        sets.push(set);
    }
    let mut nodes = BTreeMap::new();
    for _ in 0..input.count()? {
        let id = input.id(ids)?;
        let address = match data {
            NodeData::Address => input.text()?,
            NodeData::Nothing => String::new(),
        };
        nodes.insert(id, address);
    }
    let decoder = match encoding {
        Plain::Bincode => "openraft-bincode",
        Plain::Bincode2 => "openraft-bincode2",
        Plain::Postcard => "openraft-postcard",
    };
    input.cursor.is_empty().then(|| membership_of(&sets, nodes, decoder))?
}

/// Decodes a sorock membership: a set of addresses in bincode. Each is a voter.
fn sorock(payload: &[u8]) -> Option<Membership> {
    let mut input = Input { cursor: Cursor::new(payload, 0), encoding: Plain::Bincode };
    let mut servers = Vec::new();
    for _ in 0..input.count()? {
        let address = input.text()?;
        servers.push(Server { id: address.clone(), address, suffrage: Suffrage::Voter });
    }
    servers.sort_by(|a, b| a.id.cmp(&b.id));
    let is_complete = input.cursor.is_empty() && !servers.is_empty();
    is_complete.then_some(Membership { servers, joint: Vec::new(), decoder: "sorock" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers_of(payload: &[u8]) -> Vec<String> {
        servers_in(Dialect::Any, payload)
    }

    /// One string for each server: id, address and suffrage.
    fn servers_in(dialect: Dialect, payload: &[u8]) -> Vec<String> {
        let servers = membership(dialect, payload).map_or_else(Vec::new, |found| found.servers);
        let line = |one: &Server| format!("{} {} {}", one.id, one.address, one.suffrage.as_str());
        servers.iter().map(line).collect()
    }

    const WANTED: [&str; 3] = ["1 h1:1 voter", "2 h2:1 voter", "3 h3:1 nonvoter"];

    #[test]
    fn a_joint_membership_with_a_learner_decodes_the_same_in_every_encoding() {
        let json = br#"{"configs":[[1],[1,2]],"nodes":{"1":{"addr":"h1:1"},"2":{"addr":"h2:1"},
            "3":{"addr":"h3:1"}}}"#;
        assert_eq!(servers_of(json), WANTED);
        let postcard = b"\x02\x01\x01\x02\x01\x02\x03\x01\x04h1:1\x02\x04h2:1\x03\x04h3:1";
        assert_eq!(servers_of(postcard), WANTED);
        let number = |number: u64| number.to_le_bytes().to_vec();
        let mut bincode = [2, 1, 1, 2, 1, 2, 3].map(number).concat();
        for id in 1..=3u64 {
            bincode.extend([number(id), number(4), format!("h{id}:1").into_bytes()].concat());
        }
        assert_eq!(servers_of(&bincode), WANTED);
        let arrays = b"\x92\x92\x91\x01\x92\x01\x02\x83\x01\x91\xa4h1:1\x02\x91\xa4h2:1\x03\
            \x91\xa4h3:1";
        assert_eq!(servers_of(arrays), WANTED);
    }

    #[test]
    fn a_membership_is_only_read_in_the_encoding_of_its_log() {
        let numbers = NodeIds::Numbers;
        let postcard = b"\x01\x01\x01\x01\x01\x04h1:1";
        let msgpack = b"\x92\x91\x91\x01\x81\x01\x91\xa4h1:1";
        let json = br#"{"configs":[[1]],"nodes":{"1":{"addr":"h1:1"}}}"#;
        let expected = ["1 h1:1 voter"];
        for (own, payload) in [
            (Dialect::OpenraftPostcard(numbers), &postcard[..]),
            (Dialect::OpenraftMsgpack, msgpack),
            (Dialect::OpenraftJson, json),
        ] {
            for dialect in [
                Dialect::Hashicorp,
                Dialect::OpenraftJson,
                Dialect::OpenraftMsgpack,
                Dialect::OpenraftPostcard(numbers),
                Dialect::OpenraftBincode(numbers),
                Dialect::Sorock,
            ] {
                let found = servers_in(dialect, payload);
                assert_eq!(found == expected, dialect == own, "{own:?} as {dialect:?}");
            }
        }
        let named = b"\x01\x01\x02n1\x02\x02n1\x04h1:1\x02n2\x04h2:1";
        let names = Dialect::OpenraftPostcard(NodeIds::Names);
        assert_eq!(servers_in(names, named), ["n1 h1:1 voter", "n2 h2:1 nonvoter"]);
    }

    #[test]
    fn a_truncated_or_extended_membership_is_refused() {
        let postcard = b"\x01\x01\x01\x01\x01\x04h1:1";
        assert_eq!(servers_of(postcard), ["1 h1:1 voter"]);
        for len in 0..postcard.len() {
            // If only the address is missing, the bytes are a membership whose nodes have no
            // addresses.
            let expected = if len == 5 { vec!["1  voter"] } else { Vec::new() };
            assert_eq!(servers_of(&postcard[..len]), expected, "{len}");
        }
        assert_eq!(servers_of(&[&postcard[..], b"\0"].concat()).len(), 0);
        // Huge element counts with no elements after them.
        assert_eq!(servers_of(b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01").len(), 0);
        assert_eq!(servers_of(&[0xdd, 0xff, 0xff, 0xff, 0xff]).len(), 0);
    }

    fn json_with_voters(count: usize) -> Vec<u8> {
        let ids: Vec<String> = (1..=count).map(|id| id.to_string()).collect();
        format!(r#"{{"configs":[[{}]],"nodes":{{}}}}"#, ids.join(",")).into_bytes()
    }

    #[test]
    fn a_membership_with_too_many_nodes_is_refused() {
        let found =
            membership(Dialect::Any, &json_with_voters(100)).map(|found| found.servers.len());
        assert_eq!(found, Some(100));
        assert_eq!(membership(Dialect::Any, &json_with_voters(NODES_MAX + 1)), None, "voters");
        let twice = format!(r#"{{"configs":[[{0}],[{0}]],"nodes":{{}}}}"#, ["1"; 40_000].join(","));
        assert_eq!(membership(Dialect::Any, twice.as_bytes()), None, "voters of two sets");
        let nodes: Vec<String> = (0..=NODES_MAX).map(|id| format!(r#""{id}":null"#)).collect();
        let nodes = format!(r#"{{"configs":[[1]],"nodes":{{{}}}}}"#, nodes.join(","));
        assert_eq!(membership(Dialect::Any, nodes.as_bytes()), None, "nodes");
        let mut msgpack = b"\x92\x91\xdd\x00\x01\x00\x01".to_vec();
        msgpack.extend([1; NODES_MAX + 1]);
        msgpack.extend(b"\x81\x01\xc0");
        assert_eq!(membership(Dialect::Any, &msgpack), None, "msgpack");
    }

    #[test]
    fn the_largest_allowed_membership_is_decoded() {
        let found = membership(Dialect::Any, &json_with_voters(NODES_MAX)).expect("a membership");
        assert!(found.servers.iter().all(|server| server.suffrage == Suffrage::Voter));
        assert_eq!(found.servers.len(), NODES_MAX);
    }

    #[test]
    fn node_data_may_have_any_type_and_ids_may_be_text() {
        let json = br#"{"configs":[["a"]],"nodes":{"a":{"region":7},"b":null}}"#;
        assert_eq!(servers_of(json), ["a  voter", "b  nonvoter"]);
    }
}
