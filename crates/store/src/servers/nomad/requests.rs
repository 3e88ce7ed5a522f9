//! What the requests of every release of Nomad look like (`nomad/structs`).

use crate::api::{Store, StoreError};
use crate::servers::Log;
use crate::servers::nomad::keystore::Keyring;
use crate::servers::nomad::root_keys::KeyUses;
use crate::servers::replayed::{Progress, first_changed};
use crate::servers::shapes::Shape::{Any, List, Number, OneOf, Optional, Struct, Text};
use crate::servers::shapes::{Flaw, Shape, flaw, foreign_field};
use crate::servers::snapshots::Snapshots;
use raftlog_model::Finding;

/// This bit of the type byte lets a server skip a type that it lacks.
const IGNORABLE: u8 = 0x80;
const REGISTER_NODE: u8 = 0;
const REGISTER_JOB: u8 = 4;
const DEREGISTER_JOB: u8 = 5;
const UPDATE_EVALUATIONS: u8 = 6;
const SET_POLICIES: u8 = 19;
const DELETE_POLICIES: u8 = 20;
const SET_TOKENS: u8 = 21;
const DELETE_TOKENS: u8 = 22;
const BOOTSTRAP_ACL: u8 = 23;
const VARIABLE: u8 = 50;
const DELETE_KEY: u8 = 52;
const SET_NAMESPACES: u8 = 64;
/// The request that adds a root key before Nomad 1.9, and from then on.
const NEW_KEY: [u8; 2] = [51, 62];

const TOKEN: Shape = Struct(&[("AccessorID", Text), ("SecretID", Text)]);
const OPERATION: Shape =
    OneOf(&["set", "delete", "delete-cas", "cas", "lock-acquire", "lock-release"]);
const ENCRYPTED: Shape = Struct(&[
    ("Namespace", Text),
    ("Path", Text),
    ("Data", Text),
    ("KeyID", Text),
    ("ModifyIndex", Number),
    ("CreateIndex", Optional(&Number)),
    ("CreateTime", Optional(&Number)),
    ("ModifyTime", Optional(&Number)),
]);

/// See `changed_values` among the facts.
pub(super) fn changed(
    store: &dyn Store,
    log: &Log,
    snapshots: &Snapshots,
    progress: &mut Progress<'_>,
) -> Result<Option<Finding>, StoreError> {
    let mut keys = KeyUses::default();
    let mut keyring = Keyring::default();
    let changed = first_changed(&super::FACTS, (store, log), progress, |located, first, body| {
        let kind = first & !IGNORABLE;
        if NEW_KEY.contains(&kind) {
            keys.add_key(body);
            keyring.upsert(body);
        }
        if kind == DELETE_KEY {
            keyring.delete(body);
        }
        if kind == VARIABLE {
            keys.add_variable(located, body);
        }
        flaw_of(first, body)
    })?;
    if changed.as_ref().is_some_and(Finding::is_error) {
        return Ok(changed);
    }
    let go_on = &mut || progress(log.payload_bytes);
    match keyring.missing(log, snapshots, go_on)?.or(changed) {
        None => keys.unknown(log, snapshots, go_on),
        found => Ok(found),
    }
}

pub(super) fn flaw_of(first: u8, body: &[u8]) -> Option<Flaw> {
    let kind = first & !IGNORABLE;
    let foreign = (kind != VARIABLE).then(|| foreign_field(body, "Var", "VarApplyState")).flatten();
    foreign.or_else(|| flaw(body, shape(kind)?))
}

/// `None` for the types of Enterprise and of newer releases.
fn shape(kind: u8) -> Option<&'static Shape> {
    Some(match kind {
        REGISTER_NODE => &Struct(&[("Node", Struct(&[("ID", Text)]))]),
        REGISTER_JOB => &Struct(&[("Job", Struct(&[("ID", Text), ("TaskGroups", Any)]))]),
        DEREGISTER_JOB => &Struct(&[("JobID", Text)]),
        UPDATE_EVALUATIONS => &Struct(&[("Evals", Any)]),
        SET_POLICIES => &Struct(&[("Policies", List(&Struct(&[("Name", Text), ("Rules", Text)])))]),
        DELETE_POLICIES => &Struct(&[("Names", List(&Text))]),
        SET_TOKENS => &Struct(&[("Tokens", List(&TOKEN))]),
        DELETE_TOKENS => &Struct(&[("AccessorIDs", List(&Text))]),
        BOOTSTRAP_ACL => &Struct(&[("Token", TOKEN)]),
        VARIABLE => &Struct(&[("Op", OPERATION), ("Var", ENCRYPTED)]),
        SET_NAMESPACES => &Struct(&[("Namespaces", List(&Struct(&[("Name", Text)])))]),
        63 | 66..=74 | 78.. => return None,
        _ => &Any,
    })
}
