//! Recognises the requests of Consul that do not begin with a struct that has the field `Datacenter`.
//!
//! A trimmed log may have no others, and its tokens are hidden only if its server is known.

use crate::servers::decoders::{messages, names};

/// Types of requests, each with a field that it always has. From `agent/structs` of Consul.
const FIELDS: [(&str, &str); 13] = [
    ("CoordinateBatchUpdate", "Coord"),
    ("ConfigEntry", "Datacenter"),
    ("ACLBootstrap", "ResetIndex"),
    ("ACLTokenSet", "Tokens"),
    ("ACLTokenDelete", "TokenIDs"),
    ("ACLPolicySet", "Policies"),
    ("ACLPolicyDelete", "PolicyIDs"),
    ("ACLRoleSet", "Roles"),
    ("ACLRoleDelete", "RoleIDs"),
    ("ACLBindingRuleSet", "BindingRules"),
    ("ACLBindingRuleDelete", "BindingRuleIDs"),
    ("ACLAuthMethodSet", "AuthMethods"),
    ("ACLAuthMethodDelete", "AuthMethodNames"),
];

/// In msgpack, a string of fewer than 32 bytes begins with this byte plus its length.
const SHORT_STRING: usize = 0xa0;

/// Whether a command has one of these types, and the field that belongs to it.
pub(super) fn has_field_of_its_type(payload: &[u8]) -> bool {
    let own_type = messages::kind(payload).and_then(|(kind, _)| names::consul(kind));
    let Some((_, field)) = FIELDS.iter().find(|(name, _)| Some(*name) == own_type) else {
        return false;
    };
    let marker = SHORT_STRING + field.len();
    payload.windows(1 + field.len()).any(|encoded| match encoded {
        [first, name @ ..] => usize::from(*first) == marker && name == field.as_bytes(),
        [] => false,
    })
}
