//! Decodes the payloads of known programs into JSON: commands, memberships, and membership changes.
//!
//! The entry kind selects the decoder, which must consume the whole payload. A log's `Dialect`
//! identifies the Raft library that encoded its memberships.

mod byte_arrays;
mod chunks;
mod d_engine;
mod etcd;
mod hashicorp;
mod openraft;
pub(crate) mod order;
mod readable;
mod search;
mod sofa;

use std::collections::BTreeSet;

use raftlog_model::{Dialect, Entry, EntryKind, Server};
use raftlog_store::dqlite::{Transaction, members};
use raftlog_store::servers::decoders::Decoder;
use serde::de::IgnoredAny;
use serde_json::Value;

#[doc(hidden)]
pub use byte_arrays::replace_with_text;
pub(crate) use etcd::{IdNotation, JointStep, apply_change, joint_step};
pub use raftlog_store::servers::decoders::{RequestType, Values};
pub use raftlog_store::servers::same_servers;
pub(crate) use search::RawSearch;
pub(crate) use {
    chunks::{Joined, Joiner},
    hashicorp::lone_configuration,
};

/// The servers of a cluster, in the order in which the entry lists them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// Every server.
    pub servers: Vec<Server>,
    /// During joint consensus, the ids of the old and the new voters: a majority of each set must
    /// agree. Otherwise empty.
    pub joint: Vec<Vec<String>>,
    /// The name of the decoder.
    pub decoder: &'static str,
}

impl Membership {}

/// Whether the payloads of two entries of `kind` hold the same membership or membership change,
/// even if their bytes differ.
pub(crate) fn same_meaning(dialect: Dialect, kind: EntryKind, a: &[u8], b: &[u8]) -> bool {
    let sets = |membership: &Membership| -> Vec<BTreeSet<String>> {
        membership.joint.iter().map(|set| set.iter().cloned().collect()).collect()
    };
    match (membership(dialect, kind, a), membership(dialect, kind, b)) {
        (Some(a), Some(b)) => same_servers(&a.servers, &b.servers) && sets(&a) == sets(&b),
        (None, None) => {
            let change = etcd::conf_change(dialect, kind, a);
            change.is_some() && change == etcd::conf_change(dialect, kind, b)
        }
        _ => false,
    }
}

/// A text that is equal for payloads with the [`same_meaning`]. `None` for a payload that is compared
/// by its bytes.
pub(crate) fn meaning(dialect: Dialect, kind: EntryKind, payload: &[u8]) -> Option<String> {
    let Some(Membership { mut servers, mut joint, .. }) = membership(dialect, kind, payload) else {
        return etcd::conf_change(dialect, kind, payload).map(|change| change.to_string());
    };
    servers.sort_by(|a, b| (&a.id, &a.address).cmp(&(&b.id, &b.address)));
    joint.iter_mut().for_each(|set| set.sort());
    serde_json::to_string(&(servers, joint)).ok()
}

/// A decoded payload.
#[derive(Clone, Debug, PartialEq)]
pub struct Decoded {
    /// The decoder's name.
    pub decoder: &'static str,
    /// The contents of the payload.
    pub value: Value,
}

/// Decodes the payload of an entry of `kind`. Commands are only decoded if their `program` is known
/// or the dialect is d-engine's. Returns `None` if no decoder recognises the payload. The exception
/// is a non-empty payload that may hold passwords: for such a payload, a
/// placeholder is returned.
pub fn payload_as_json(
    program: Option<&Decoder>,
    dialect: Dialect,
    kind: EntryKind,
    payload: &[u8],
    values: Values,
) -> Option<Decoded> {
    let decoded = match kind {
        EntryKind::Command if dialect == Dialect::DEngine => {
            let value = d_engine::command(payload, values);
            value.map(|value| Decoded { decoder: "d-engine", value })
        }
        EntryKind::Command if dialect == Dialect::Dqlite => {
            // Its entries hold whole pages of SQLite, and no SQL.
            Transaction::read(payload).map(|change| {
                let pages: Vec<u64> = change.numbers().collect();
                let value = serde_json::json!({ "database": change.database, "pages": pages });
                Decoded { decoder: "dqlite", value }
            })
        }
        EntryKind::Command => program.and_then(|it| {
            Some(Decoded { decoder: it.name, value: (it.command)(payload, values)? })
        }),
        _ => change_or_membership(dialect, kind, payload),
    };
    let hidden = |it: &Decoder| Some(Decoded { decoder: it.name, value: it.hidden_command?() });
    decoded.or_else(|| program.filter(|_| !payload.is_empty()).and_then(hidden))
}

/// As [`payload_as_json`], for human-readable output and searches: values in full, and nothing in base64.
/// If the program is not known, only JSON and msgpack are decoded.
pub(crate) fn payload_for_people(
    program: Option<&Decoder>,
    dialect: Dialect,
    kind: EntryKind,
    payload: &[u8],
) -> Option<Decoded> {
    let decoded = payload_as_json(program, dialect, kind, payload, Values::Shown);
    let decoded = decoded
        .map(|decoded| Decoded { value: readable::without_base64(decoded.value), ..decoded });
    decoded.or_else(|| readable::self_describing(payload).filter(|_| !may_hold_secrets(program)))
}

/// The fallback for a payload that [`payload_for_people`] does not decode: its text, or only its size if it
/// may hold a secret.
pub(crate) fn text_for_people(program: Option<&Decoder>, payload: &[u8]) -> String {
    if may_hold_secrets(program) { readable::size_text(payload) } else { readable::text(payload) }
}

/// Whether requests of `program` may hold tokens, passwords or keys that only its decoder can find
/// and hide.
fn may_hold_secrets(program: Option<&Decoder>) -> bool {
    program.is_some_and(|decoder| decoder.has_secrets)
}

fn change_or_membership(dialect: Dialect, kind: EntryKind, payload: &[u8]) -> Option<Decoded> {
    if dialect == Dialect::DEngine {
        let value = d_engine::change(payload).filter(|_| kind == EntryKind::ConfChange)?;
        return Some(Decoded { decoder: "d-engine", value });
    }
    if let Some(value) = etcd::conf_change(dialect, kind, payload) {
        return Some(Decoded { decoder: "raft-conf-change", value });
    }
    let membership = membership(dialect, kind, payload)?;
    let mut value =
        serde_json::json!({ "servers": serde_json::to_value(&membership.servers).ok()? });
    if let (false, Value::Object(fields)) = (membership.joint.is_empty(), &mut value) {
        fields.insert("joint".to_owned(), serde_json::json!(membership.joint));
    }
    Some(Decoded { decoder: membership.decoder, value })
}

/// Whether payloads of `program` may hold passwords. Unless the user asks for the raw bytes, such
/// payloads must be shown through [`payload_as_json`], which hides the passwords and returns `Some` for
/// every non-empty payload.
pub(crate) fn hides_passwords(program: Option<&Decoder>) -> bool {
    program.is_some_and(|decoder| decoder.hidden_command.is_some())
}

/// hashicorp/raft's type code for an entry with a complete membership.
pub(crate) const CONFIGURATION_CODE: u32 = 5;

/// Whether an entry carries a membership, and whether raftlog must be able to decode it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MembershipPayload {
    /// No membership.
    None,
    /// A membership or membership change, in an encoding chosen by the application.
    Any,
    /// A membership or membership change, in an encoding that raftlog must be able to decode.
    Known,
}

/// Whether an entry carries a membership, and whether raftlog must be able to decode it.
///
/// `memberships` lists the entry kinds whose encoding is known, because it is not up to the
/// application: the Raft library or server that defines the store format also defines the encoding.
///
/// `kind_code` is the number that stands for the entry's kind on disk. It matters because a store
/// can also hold configurations that another library wrote. Configurations of hashicorp/raft have
/// code 5, while those of other libraries have a different code or none.
pub(crate) fn carries(
    kind: EntryKind,
    kind_code: Option<u32>,
    memberships: &[EntryKind],
) -> MembershipPayload {
    match kind {
        EntryKind::Configuration if kind_code != Some(CONFIGURATION_CODE) => MembershipPayload::Any,
        _ if memberships.contains(&kind) => MembershipPayload::Known,
        EntryKind::Configuration
        | EntryKind::AddPeer
        | EntryKind::RemovePeer
        | EntryKind::ConfChange
        | EntryKind::ConfChangeV2 => MembershipPayload::Any,
        _ => MembershipPayload::None,
    }
}

/// Whether the payload of an entry of `kind` decodes as a membership or membership change.
///
/// A hashicorp/raft store may hold the log of another library, whose configurations may be JSON or
/// empty. If such a configuration does not decode, that is no sign of damage, so the result is
/// `None` instead of `Some(false)`.
pub fn decodes_as_membership(dialect: Dialect, kind: EntryKind, payload: &[u8]) -> Option<bool> {
    let dialect = if dialect == Dialect::Hashicorp { Dialect::Any } else { dialect };
    let is_change = || etcd::conf_change(dialect, kind, payload).is_some();
    if membership(dialect, kind, payload).is_some() || is_change() {
        return Some(true);
    }
    let is_json = || serde_json::from_slice::<IgnoredAny>(payload).is_ok();
    let must_decode = kind != EntryKind::Configuration || !payload.is_empty() && !is_json();
    must_decode.then_some(false)
}

/// Applies the membership change in an entry of `kind` to `servers`. Returns false if raftlog does
/// not recognise the change.
pub fn apply_membership_change(
    dialect: Dialect,
    kind: EntryKind,
    payload: &[u8],
    servers: &mut Vec<Server>,
) -> bool {
    apply_change((dialect, IdNotation::Hexadecimal), kind, payload, servers)
}

/// The bytes of an entry that hold its membership in a log of `dialect`.
pub(crate) fn membership_bytes(dialect: Dialect, entry: &Entry) -> &[u8] {
    match dialect {
        Dialect::Sofa => &entry.extra.note,
        _ => entry.payload_bytes(),
    }
}

/// Decodes the membership that an entry of `kind` carries. `None` if there is no membership, or if
/// the decoder for `dialect` does not recognise the encoding.
pub fn membership(dialect: Dialect, kind: EntryKind, payload: &[u8]) -> Option<Membership> {
    match (kind, dialect) {
        (EntryKind::Configuration, Dialect::Any) => {
            hashicorp::configuration(payload).or_else(|| openraft::membership(dialect, payload))
        }
        (EntryKind::Configuration, Dialect::Hashicorp) => hashicorp::configuration(payload),
        (EntryKind::Configuration, Dialect::Dqlite) => {
            Some(Membership { servers: members(payload)?, joint: Vec::new(), decoder: "dqlite" })
        }
        (EntryKind::Configuration, Dialect::Sofa) => sofa::membership(payload),
        (EntryKind::Configuration, _) => openraft::membership(dialect, payload),
        (EntryKind::AddPeer | EntryKind::RemovePeer, _) => hashicorp::peers(payload),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::Suffrage;

    #[test]
    fn long_server_lists_are_compared_regardless_of_order() {
        let server = |id: u32| Server {
            id: id.to_string(),
            address: "a:1".to_owned(),
            suffrage: Suffrage::Voter,
        };
        let all: Vec<Server> = (0..200_000).map(server).collect();
        let reversed: Vec<Server> = all.iter().rev().cloned().collect();
        assert!(same_servers(&all, &reversed) && !same_servers(&all, &reversed[1..]));
        assert!(!same_servers(&[server(1), server(1)], &[server(1), server(2)]));
    }
}
