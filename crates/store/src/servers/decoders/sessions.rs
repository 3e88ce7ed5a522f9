//! Follows a key of Consul that a session holds. When the session ends, the key is released or deleted,
//! although the command does not name it.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use std::collections::HashMap;

use serde_json::Value;

/// The nodes of so many sessions are remembered.
const SESSIONS_MAX: usize = 100_000;

/// What the commands so far say about the session that holds a key.
#[derive(Default)]
pub struct Trail {
    holder: Option<String>,
    /// The node of each session.
    nodes: HashMap<String, String>,
}

impl Trail {
    /// Takes the next command, and says whether it ends the session that holds `key`.
    pub fn ends_holder(&mut self, command: &Value, key: &str) -> bool {
        let (message, body) = (command["message"].as_str().unwrap_or_default(), &command["body"]);
        let operations = || body["Ops"].as_array().into_iter().flatten();
        let writes = operations().map(|one| (&one["KV"]["Verb"], &one["KV"]["DirEnt"]));
        for (verb, entry) in
            writes.chain([(&body["Op"], &body["DirEnt"])]).filter(|it| it.1["Key"] == key)
        {
            match verb.as_str().unwrap_or_default() {
                // A second lock fails while the first is held.
                "lock" => {
                    self.holder =
                        self.holder.take().or(entry["Session"].as_str().map(str::to_owned))
                }
                "unlock" | "delete" | "delete-cas" => self.holder = None,
                _ => {}
            }
        }
        let session = &body["Session"];
        if let ("Session", Some(id)) = (message, session["ID"].as_str()) {
            match session["Node"].as_str().filter(|_| body["Op"] == "create") {
                Some(node) if self.nodes.len() < SESSIONS_MAX => {
                    self.nodes.insert(id.to_owned(), node.to_owned())
                }
                _ => self.nodes.remove(id),
            };
        }
        let Some(holder) = self.holder.as_deref() else { return false };
        let is_its_node = self.nodes.get(holder).is_some_and(|node| body["Node"] == **node);
        let is_empty = |name: &str| body[name].as_str().is_none_or(str::is_empty);
        let ends = match message {
            "Session" => body["Op"] == "destroy" && session["ID"] == holder,
            "Txn" => operations().any(|one| one["Session"]["Session"]["ID"] == holder),
            "Deregister" => is_its_node && is_empty("ServiceID") && is_empty("CheckID"),
            "Register" => {
                is_its_node
                    && body["Check"]["CheckID"] == "serfHealth"
                    && body["Check"]["Status"] == "critical"
            }
            _ => false,
        };
        self.holder.take_if(|_| ends).is_some()
    }
}
