//! Which commands of Consul do the same without an earlier one. Only the key-value store is followed:
//! nothing else reads a key, except that the end of a session frees or deletes those that it holds.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use crate::servers::decoders::msgpack::{elements, field, string};
use crate::servers::decoders::{CONSUL, Values};
use crate::servers::undo::{IsIndependent, Skipped};

/// How the names of the requests begin that touch no key and end no session.
#[rustfmt::skip]
const APART_FROM_KEYS: [&str; 11] = [
    "ACL", "Autopilot", "Census", "ConfigEntry", "ConnectCA", "FederationState", "Intention",
    "Peering", "PreparedQuery", "SystemMetadata", "UpdateVirtualIP",
];

const NIL: &[u8] = &[rmp::Marker::Null.to_u8()];

enum Command {
    /// A request or a transaction on nothing but keys.
    Keys(Vec<Operation>),
    /// One on nodes, services, checks or sessions, with its operations on keys. It may end sessions.
    Catalog(Vec<Operation>),
    ApartFromKeys,
    /// Round-trip times, the reaping of tombstones and checksums of the log: nobody's data.
    Housekeeping,
    Unknown,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Reads,
    Sets,
    Deletes,
    ChangesLock,
}

struct Operation {
    effect: Effect,
    is_conditional: bool,
    key: Vec<u8>,
    is_prefix: bool,
}

pub(super) fn independent_of(skipped: &Skipped<'_>) -> IsIndependent {
    use Command::{ApartFromKeys, Catalog, Housekeeping, Keys, Unknown};
    let skipped = command(skipped.payload);
    let all_ignore = |later: &[Operation], skipped: &[Operation]| {
        later.iter().all(|later| skipped.iter().all(|it| later.ignores(it)))
    };
    Box::new(move |later| match (&skipped, &command(later)) {
        (Housekeeping, later) => !matches!(later, Unknown),
        (_, Housekeeping) | (Keys(_), ApartFromKeys) | (ApartFromKeys, Keys(_)) => true,
        (Keys(skipped), Keys(later)) => all_ignore(later, skipped),
        (Keys(skipped), Catalog(later)) => {
            skipped.iter().all(|it| it.effect != Effect::ChangesLock) && all_ignore(later, skipped)
        }
        _ => false,
    })
}

fn command(payload: &[u8]) -> Command {
    let decoded = (CONSUL.command)(payload, Values::Sizes).unwrap_or_default();
    // The first byte is the type of the request.
    let body = payload.get(1..).unwrap_or_default();
    match decoded["message"].as_str().unwrap_or_default() {
        "KVS" => Operation::of(body, "Op").map_or(Command::Unknown, |it| Command::Keys(vec![it])),
        "Txn" => transaction(body).unwrap_or(Command::Unknown),
        "Register" | "Deregister" | "Session" => Command::Catalog(Vec::new()),
        "CoordinateBatchUpdate" | "Tombstone" | "RaftLogVerifierCheckpoint" => {
            Command::Housekeeping
        }
        name if APART_FROM_KEYS.iter().any(|it| name.starts_with(it)) => Command::ApartFromKeys,
        _ => Command::Unknown,
    }
}

fn transaction(body: &[u8]) -> Option<Command> {
    let all = elements(field(body, "Ops")?)?;
    let on_keys = all.iter().filter_map(|it| field(it, "KV")).filter(|it| *it != NIL);
    let on_keys = on_keys.map(|it| Operation::of(it, "Verb")).collect::<Option<Vec<_>>>()?;
    Some(if on_keys.len() == all.len() {
        Command::Keys(on_keys)
    } else {
        Command::Catalog(on_keys)
    })
}

impl Operation {
    fn of(fields: &[u8], verb_field: &str) -> Option<Operation> {
        let verb = std::str::from_utf8(string(field(fields, verb_field)?)?).ok()?;
        let key = string(field(field(fields, "DirEnt")?, "Key")?)?;
        let effect = match verb {
            "set" | "cas" => Effect::Sets,
            "delete" | "delete-cas" | "delete-tree" => Effect::Deletes,
            "lock" | "unlock" => Effect::ChangesLock,
            "get" | "get-tree" | "get-or-empty" | "check-index" | "check-session"
            | "check-not-exists" => Effect::Reads,
            _ => return None,
        };
        Some(Operation {
            effect,
            is_conditional: !matches!(verb, "set" | "delete" | "delete-tree"),
            key: key.to_owned(),
            is_prefix: verb.ends_with("-tree"),
        })
    }

    fn covers(&self, key: &[u8]) -> bool {
        if self.is_prefix { key.starts_with(&self.key) } else { key == self.key }
    }

    fn ignores(&self, skipped: &Operation) -> bool {
        let overlaps = self.covers(&skipped.key) || skipped.covers(&self.key);
        // A set keeps the key's session, whose end may delete it. Only a skipped set leaves that the same.
        let ends_alike = self.effect == Effect::Deletes || skipped.effect == Effect::Sets;
        !overlaps || skipped.effect == Effect::Reads || (!self.is_conditional && ends_alike)
    }
}
