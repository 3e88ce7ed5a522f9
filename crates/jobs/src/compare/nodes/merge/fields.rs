//! Decides in which fields entries are compared, and whether two entries are the same.

use raftlog_model::{Dialect, EntryFields, EntryRef, Field, LogIndex};

use crate::compare::nodes::ComparedNode;
use crate::decode::same_meaning;

/// The entry fields that are compared.
#[derive(Clone, Copy, Debug)]
pub struct Fields {
    pub entry: EntryFields,
    /// Whether each node has written its own entry 1.
    pub own_first_entry: bool,
    /// Whether payloads and kinds can be compared only between some of the nodes.
    pub has_mixed_encodings: bool,
    /// Whether equal payloads may differ in their order.
    pub has_own_order: bool,
}

impl Fields {
    /// The fields that Raft replicates and that the formats of all nodes can hold. Append times are
    /// left out: they come from a leader's clock, and a converted node may have lost them.
    pub fn of(nodes: &[ComparedNode<'_>]) -> Fields {
        let entry = EntryFields {
            term: nodes.iter().all(|node| node.traits.holds_terms),
            extensions: nodes.iter().all(|node| node.traits.holds_extensions),
            appended_at: false,
            payload: !nodes.iter().any(|node| node.content.encrypts_entries()),
            ..EntryFields::MEANING
        };
        let own_first_entry = nodes.iter().any(|node| node.writes_own_first_entry);
        let has_mixed_encodings = nodes.iter().enumerate().any(|(position, node)| {
            nodes
                .iter()
                .take(position)
                .any(|other| node.content.has_other_encoding_than(other.content))
        });
        let has_own_order =
            entry.payload && nodes.iter().all(|node| node.content.encodes_own_entries);
        Fields { entry, own_first_entry, has_mixed_encodings, has_own_order }
    }

    /// Between nodes that encode their entries differently, payloads, kinds and extensions do not count.
    pub fn for_encodings(mut self, are_different: bool) -> Fields {
        if are_different {
            self.entry =
                EntryFields { payload: false, kind: false, extensions: false, ..self.entry };
        }
        self
    }

    /// Fields that some node's format cannot hold, or that each node encrypts by itself.
    pub fn not_comparable(&self) -> Vec<String> {
        [
            (self.entry.term, "term"),
            (self.entry.extensions, "extensions"),
            (self.entry.payload && !self.has_mixed_encodings, "payload"),
            (!self.has_mixed_encodings, "kind"),
        ]
        .into_iter()
        .filter(|(compared, _)| !compared)
        .map(|(_, name)| name.to_owned())
        .collect()
    }

    /// Whether two entries are the same. Memberships are compared by their meaning, because each
    /// server of a new cluster encodes the initial membership itself.
    pub fn are_same(&self, a: &EntryRef<'_>, b: &EntryRef<'_>, dialect: Dialect) -> bool {
        if std::ptr::eq(a, b) {
            return true;
        }
        match a.difference(b, &self.entry) {
            None => true,
            Some(Field::Payload) => {
                let without_payload = EntryFields { payload: false, ..self.entry };
                let is_own_entry = self.own_first_entry && a.index == LogIndex(1);
                a.difference(b, &without_payload).is_none()
                    && (is_own_entry
                        || same_meaning(dialect, a.kind, a.payload_bytes(), b.payload_bytes()))
            }
            Some(_) => false,
        }
    }
}
