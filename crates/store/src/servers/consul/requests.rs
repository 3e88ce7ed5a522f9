//! What the requests of every release of Consul look like (`agent/structs`), and which of them its
//! state machine applies (`agent/consul/fsm`).

use crate::api::{Store, StoreError};
use crate::servers::Log;
use crate::servers::replayed::{Progress, first_changed};
use crate::servers::shapes::Shape::{Any, List, Number, OneOf, Optional, Struct, Text};
use crate::servers::shapes::{Flaw, Shape, flaw, foreign_field};
use crate::servers::snapshots::Snapshots;
use raftlog_model::Finding;

/// This bit of the type byte lets a server skip a type that it lacks.
const IGNORABLE: u8 = 0x80;
const KVS: u8 = 2;

#[rustfmt::skip]
const VERB: Shape = OneOf(&[
    "set", "delete", "delete-cas", "delete-tree", "cas", "lock", "unlock", "get", "get-tree",
    "get-or-empty", "check-session", "check-index", "check-not-exists",
]);
const KEY: Shape = Struct(&[
    ("Key", Text),
    ("Value", Text),
    ("Flags", Number),
    ("ModifyIndex", Number),
    ("CreateIndex", Optional(&Number)),
    ("LockIndex", Optional(&Number)),
    ("Session", Optional(&Text)),
]);

/// See `changed_values` among the facts.
pub(super) fn changed(
    store: &dyn Store,
    log: &Log,
    _: &Snapshots,
    progress: &mut Progress<'_>,
) -> Result<Option<Finding>, StoreError> {
    first_changed(&super::FACTS, (store, log), progress, |_, kind, body| flaw_of(kind, body))
}

fn flaw_of(first: u8, body: &[u8]) -> Option<Flaw> {
    if matches!(first, 14..=16 | 29 | 32..=34) {
        return Some(Flaw::Fatal(format!("has the type {first}, which only snapshots use")));
    }
    let kind = first & !IGNORABLE;
    let foreign = (kind != KVS).then(|| foreign_field(body, "DirEnt", "KVS")).flatten();
    foreign.or_else(|| flaw(body, shape(kind)?))
}

/// `None` for the types that may be protobuf.
fn shape(kind: u8) -> Option<&'static Shape> {
    Some(match kind {
        0 => &Struct(&[("Node", Text), ("Address", Text), ("Service", Any), ("Check", Any)]),
        1 => &Struct(&[("Node", Text), ("ServiceID", Text), ("CheckID", Text)]),
        KVS => &Struct(&[("Op", VERB), ("DirEnt", KEY)]),
        3 => {
            &Struct(&[("Op", OneOf(&["create", "destroy"])), ("Session", Struct(&[("ID", Text)]))])
        }
        5 => &Struct(&[("Op", OneOf(&["reap"])), ("ReapIndex", Number)]),
        7 => &Struct(&[("Op", OneOf(&["create", "update", "delete"])), ("Query", Any)]),
        8 => &Struct(&[(
            "Ops",
            List(&Struct(&[("KV", Optional(&Struct(&[("Verb", VERB), ("DirEnt", KEY)])))])),
        )]),
        17 => &Struct(&[("Tokens", List(&Struct(&[("AccessorID", Text), ("SecretID", Text)])))]),
        18 => &Struct(&[("TokenIDs", List(&Text))]),
        19 => &Struct(&[("Policies", List(&Struct(&[("ID", Text), ("Rules", Text)])))]),
        20 => &Struct(&[("PolicyIDs", List(&Text))]),
        23 => &Struct(&[("Roles", List(&Struct(&[("ID", Text), ("Name", Text)])))]),
        24 => &Struct(&[("RoleIDs", List(&Text))]),
        35.. => return None,
        _ => &Any,
    })
}
