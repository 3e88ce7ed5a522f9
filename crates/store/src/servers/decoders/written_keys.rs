//! Checks whether a decoded command writes or deletes a given key. A key is anything that a
//! program's users look up by name: a job, a key in a key-value store, a variable or a node.

use serde_json::Value;

/// For each command type, the field paths of the keys that it writes. The path `Job.ID` is the
/// field `ID` in the field `Job`. If a field is a list, each element is searched. If the field at
/// the end of a path is an object, its field names are searched.
pub(super) type KeyPaths = &'static [(&'static str, &'static [&'static str])];

/// Taken from the structs in Nomad's `nomad/structs`.
pub(super) const NOMAD: KeyPaths = &[
    ("JobRegister", &["Job.ID"]),
    ("JobDeregister", &["JobID"]),
    ("JobBatchDeregister", &["Jobs"]),
    ("JobStability", &["JobID"]),
    ("JobVersionTag", &["JobID"]),
    ("ScalingEventRegister", &["JobID"]),
    ("VarApplyState", &["Var.Path"]),
    ("NamespaceUpsert", &["Namespaces.Name"]),
    ("NamespaceDelete", &["Namespaces"]),
    ("NodePoolUpsert", &["NodePools.Name"]),
    ("NodePoolDelete", &["Names"]),
    ("NodeRegister", &["Node.ID", "Node.Name"]),
    ("NodeDeregister", &["NodeID"]),
    ("NodeBatchDeregister", &["NodeIDs"]),
    ("NodeUpdateStatus", &["NodeID"]),
    ("NodeUpdateDrain", &["NodeID"]),
    ("NodeUpdateEligibility", &["NodeID"]),
    ("ACLPolicyUpsert", &["Policies.Name"]),
    ("ACLPolicyDelete", &["Names"]),
    ("ACLTokenUpsert", &["Tokens.AccessorID", "Tokens.Name"]),
    ("CSIVolumeRegister", &["Volumes.ID"]),
    ("CSIVolumeDeregister", &["VolumeIDs"]),
    ("CSIVolumeClaim", &["VolumeID"]),
    ("HostVolumeRegister", &["Volume.ID", "Volume.Name"]),
    ("HostVolumeDelete", &["VolumeID"]),
    ("ServiceRegistrationUpsert", &["Services.ServiceName", "Services.ID"]),
    ("ServiceRegistrationDeleteByID", &["ID"]),
];

/// Taken from the structs in Consul's `agent/structs`.
pub(super) const CONSUL: KeyPaths = &[
    ("KVS", &["DirEnt.Key"]),
    ("Register", &["Node", "Service.Service", "Service.ID"]),
    ("Deregister", &["Node", "ServiceID"]),
    ("Session", &["Session.ID", "Session.Name"]),
    ("PreparedQuery", &["Query.ID", "Query.Name"]),
    ("ConfigEntry", &["Entry.Name"]),
    ("ACLTokenSet", &["Tokens.AccessorID"]),
    ("ACLPolicySet", &["Policies.ID", "Policies.Name"]),
    ("ACLRoleSet", &["Roles.ID", "Roles.Name"]),
];

/// The paths of the job name in Dkron commands.
pub(super) const DKRON: [&str; 3] = ["job.name", "job_name", "execution.job_name"];

/// The read-only operations of Vault, OpenBao, Consul and etcd.
const READ_OPERATIONS: [&str; 10] = [
    "get",
    "get-tree",
    "get-or-empty",
    "check-index",
    "check-session",
    "check-not-exists",
    "verify-read",
    "verify-list",
    "QGET",
    "GET",
];

pub(super) fn of_dkron(command: &Value, key: &str) -> bool {
    DKRON.iter().any(|path| has_key_at(command, path, key))
}

pub(super) fn of_nomad(command: &Value, key: &str) -> bool {
    is_at_known_path(NOMAD, command, key)
}

pub(super) fn of_consul(command: &Value, key: &str) -> bool {
    let body = command.get("body").unwrap_or(&Value::Null);
    let operations = body["Ops"].as_array();
    is_at_known_path(CONSUL, command, key) && !is_read(&body["Op"])
        || deletes_tree_with(body, "Op", key)
        || operations.into_iter().flatten().any(|one| is_written_in_transaction(one, key))
}

pub(super) fn of_vault(command: &Value, key: &str) -> bool {
    let is_key = |stored: &str| stored == key || key_below_mount(stored) == Some(key);
    let is_written = |one: &Value| one["key"].as_str().is_some_and(is_key) && !is_read(&one["op"]);
    command["operations"].as_array().into_iter().flatten().any(is_written)
}

fn is_at_known_path(paths: KeyPaths, command: &Value, key: &str) -> bool {
    let paths = paths.iter().find(|(message, _)| command["message"] == **message);
    let found = paths.zip(command.get("body"));
    found.is_some_and(|((_, paths), body)| paths.iter().any(|path| has_key_at(body, path, key)))
}

/// Whether `key` is a string or a field name anywhere in `value`.
pub fn contains_key(value: &Value, key: &str) -> bool {
    match value {
        Value::String(text) => text == key,
        Value::Array(list) => list.iter().any(|value| contains_key(value, key)),
        Value::Object(fields) => {
            fields.iter().any(|(name, value)| name == key || contains_key(value, key))
        }
        _ => false,
    }
}

/// The key as Vault users see it. Vault stores it as `logical/<mount UUID>/KEY`.
pub(super) fn key_below_mount(stored: &str) -> Option<&str> {
    let (_, key) = stored.strip_prefix("logical/")?.split_once('/')?;
    Some(key)
}

pub(super) fn is_read(operation: &Value) -> bool {
    operation.as_str().is_some_and(|operation| READ_OPERATIONS.contains(&operation))
}

/// Whether `key` is at this path in `value`. With an empty path, `value` itself is compared.
fn has_key_at(value: &Value, path: &str, key: &str) -> bool {
    if let Value::Array(list) = value {
        return list.iter().any(|value| has_key_at(value, path, key));
    }
    match path.split_once('.') {
        _ if path.is_empty() => match value {
            // Nomad keys jobs by a struct of id and namespace. The decoder turns such a key into
            // JSON text.
            Value::Object(fields) => {
                let id_in_json = format!("\"ID\":{}", Value::from(key));
                fields.keys().any(|name| name == key || name.contains(&id_in_json))
            }
            value => value == key,
        },
        Some((name, rest)) => value.get(name).is_some_and(|value| has_key_at(value, rest, key)),
        None => value.get(path).is_some_and(|value| has_key_at(value, "", key)),
    }
}

/// Whether a Consul operation deletes a key prefix that covers `key`. `verb_field` names the field
/// that holds the operation's verb.
fn deletes_tree_with(operation: &Value, verb_field: &str, key: &str) -> bool {
    let prefix = operation.pointer("/DirEnt/Key").and_then(Value::as_str);
    operation[verb_field] == "delete-tree" && prefix.is_some_and(|prefix| key.starts_with(prefix))
}

/// Whether an operation in a Consul transaction writes `key`.
fn is_written_in_transaction(operation: &Value, key: &str) -> bool {
    const PATHS: [(&str, &[&str]); 4] = [
        ("KV", &["DirEnt.Key"]),
        ("Node", &["Node.Node"]),
        ("Service", &["Service.Service", "Service.ID"]),
        ("Session", &["Session.ID"]),
    ];
    deletes_tree_with(&operation["KV"], "Verb", key)
        || PATHS.iter().any(|(kind, paths)| {
            let one = &operation[*kind];
            !is_read(&one["Verb"]) && paths.iter().any(|path| has_key_at(one, path, key))
        })
}

/// Whether an etcd request, including its nested requests, writes `key` or deletes a range that
/// contains `key`.
pub(super) fn of_etcd(request: &Value, key: &str) -> bool {
    let inside = ["success", "failure"].into_iter().filter_map(|branch| request[branch].as_array());
    if inside.flatten().any(|request| of_etcd(request, key)) || is_written_by_etcd_v2(request, key)
    {
        return true;
    }
    let first = request["key"].as_str();
    match (request["request"].as_str(), request["range_end"].as_str()) {
        (Some("put"), _) | (Some("delete_range"), None | Some("")) => first == Some(key),
        // A range end of `\0` means that there is no upper bound.
        (Some("delete_range"), Some(end)) => {
            first.is_some_and(|first| first <= key) && (end == "\0" || key < end)
        }
        _ => false,
    }
}

/// As [`of_etcd`], for a v2 API request. etcd stores v2 keys under `/1`.
fn is_written_by_etcd_v2(request: &Value, key: &str) -> bool {
    let request = request.get("v2").unwrap_or(request);
    let path = request["path"].as_str();
    !is_read(&request["method"])
        && path.is_some_and(|path| path == key || path.strip_prefix("/1") == Some(key))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::servers::decoders::{self, Decoder};

    fn writes(decoder: &Decoder, command: &Value, key: &str) -> Option<bool> {
        Some(decoder.writes_key?(command, key))
    }

    #[test]
    fn written_keys_are_found_in_the_commands_of_each_program() {
        let of = |program, decoded: Value, key| writes(program, &decoded, key) == Some(true);
        let job = json!({ "command": "SetJob", "job": { "name": "tick", "owner": "me" } });
        assert!(of(&decoders::DKRON, job.clone(), "tick") && !of(&decoders::DKRON, job, "me"));
        let stop = json!({ "message": "JobBatchDeregister", "body": {
            "Jobs": { "{\"ID\":\"web\",\"Namespace\":\"default\"}": { "Purge": true } } } });
        assert!(of(&decoders::NOMAD, stop.clone(), "web") && !of(&decoders::NOMAD, stop, "we"));
        let pools = json!({ "message": "NodePoolUpsert", "body": {
            "NodePools": [{ "Name": "a" }, { "Name": "edge" }] } });
        assert!(of(&decoders::NOMAD, pools, "edge"));
        let tree = json!({ "message": "KVS", "body": {
            "Op": "delete-tree", "DirEnt": { "Key": "app/" } } });
        assert!(of(&decoders::CONSUL, tree.clone(), "app/a") && !of(&decoders::CONSUL, tree, "ap"));
        let txn = json!({ "message": "Txn", "body": { "Ops": [
            { "KV": { "Verb": "get", "DirEnt": { "Key": "read" } } },
            { "KV": { "Verb": "set", "DirEnt": { "Key": "set" } } } ] } });
        assert!(of(&decoders::CONSUL, txn.clone(), "set") && !of(&decoders::CONSUL, txn, "read"));
        let bao = json!({ "operations": [
            { "op": "verify-read", "key": "a" }, { "op": "put", "key": "b" }] });
        assert!(of(&decoders::OPENBAO, bao.clone(), "b") && !of(&decoders::OPENBAO, bao, "a"));
        let secret = json!({ "operations": [{ "op": "put", "key": "logical/be89c01a/app/05" }] });
        assert!(
            of(&decoders::VAULT, secret.clone(), "app/05") && !of(&decoders::VAULT, secret, "05")
        );
        assert_eq!(writes(&decoders::DGRAPH_ALPHA, &json!({}), "a"), None);
    }

    #[test]
    fn etcd_keys_are_found_in_puts_range_deletes_and_transactions() {
        let of = |decoded: Value, key| writes(&decoders::ETCD, &decoded, key) == Some(true);
        assert!(of(json!({ "request": "put", "key": "/a" }), "/a"));
        assert!(!of(json!({ "request": "range", "key": "/a" }), "/a"));
        let range = json!({ "request": "delete_range", "key": "/a", "range_end": "/b" });
        assert!(of(range.clone(), "/a/1") && !of(range.clone(), "/b") && !of(range, "/"));
        let txn = json!({ "request": "txn", "compare": [{ "key": "/c" }],
            "failure": [{ "request": "txn", "success": [{ "request": "put", "key": "/d" }] }] });
        assert!(of(txn.clone(), "/d") && !of(txn, "/c"));
        assert!(of(json!({ "request": "v2", "v2": { "method": "PUT", "path": "/1/x" } }), "/x"));
    }
}
