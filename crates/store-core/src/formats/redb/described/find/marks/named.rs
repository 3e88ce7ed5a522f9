//! Reads the ids in a record whose fields have names. The fields are grouped by the topic of their path,
//! and each group is one id.

use super::{Fields, Id, Log, PURGED, unconfirmed};
use crate::formats::redb::described::field::{Field, Step, Value};
use crate::formats::redb::described::find::gather::RecordRow;
use crate::formats::redb::described::find::parts::{Leaf, with_step};
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::words::{Topic, Words, topic};

impl Log<'_> {
    /// Whether the entries have their terms under the same name, as openraft has them in `leader_id`.
    fn is_named_like_term(&self, leaf: &Leaf) -> bool {
        let Some(term) = &self.entry.term else { return false };
        term.is_named()
            && matches!(term.steps.last(), Some(Step::Path(_, path)) if path.last() == leaf.path.last())
    }

    pub(super) fn by_names(&self, row: &RecordRow<'_>, leaves: &[Leaf]) -> Fields {
        let mut by_topic: Vec<(Option<Topic>, Vec<&Leaf>)> = Vec::new();
        for leaf in leaves.iter().filter(|leaf| !leaf.is_flag) {
            let topic = topic_of(row, leaf);
            match by_topic.iter_mut().find(|(known, _)| *known == topic) {
                Some((_, own)) => own.push(leaf),
                None => by_topic.push((topic, vec![leaf])),
            }
        }
        let mut fields = Vec::new();
        for (topic, own) in by_topic {
            let Some(topic) = topic else {
                fields.extend(self.last_among(row, &own));
                continue;
            };
            let id = self.id_among(&own, Some(topic));
            let names = own.iter().flat_map(|leaf| &leaf.path).chain([&row.name]);
            let mut names = names
                .map(|name| Words::of(name.as_bytes()))
                .filter(|name| name.topic() == Some(topic));
            let mut found = self
                .confirm(topic, id.clone())
                .or_else(|| names.find_map(|name| id.clone().trusted(&name)));
            if found.is_none() && topic == Topic::Purge {
                found = self.null_mark_among(&own, leaves);
            }
            fields.extend(found.unwrap_or_else(|| unconfirmed(topic)));
        }
        fields
    }

    /// The fields of a purge mark that is still `null`. `own` are its members among all `leaves`.
    fn null_mark_among(&self, own: &[&Leaf], leaves: &[Leaf]) -> Option<Fields> {
        let mut nulls =
            own.iter().filter(|leaf| leaf.value == Value::None && leaf.name().names_purge_mark());
        let null = nulls.clone().find(|leaf| !leaf.name().says_term())?;
        let mut fields =
            self.null_mark(&null.field, null.path.last()?, self.model_among(leaves))?;
        if let Some(term) = nulls.find(|leaf| leaf.name().says_term()) {
            fields.push((Role::PurgedTerm, term.field.clone()));
        }
        Some(fields)
    }

    /// The index, the term and the leader among the `leaves` of one topic.
    fn id_among(&self, leaves: &[&Leaf], topic: Option<Topic>) -> Id {
        let mut id = Id::default();
        for leaf in leaves {
            let name = leaf.name();
            let has_members = leaves.iter().any(|other| {
                other.path.len() > leaf.path.len()
                    && other.path.starts_with(&leaf.path)
                    && other.field.is_named()
            });
            // The entries confirm almost any number as the index of a snapshot, so its name must too.
            let is_index = name.says_index()
                || topic.is_some_and(|wanted| {
                    name.names_only(wanted) || wanted != Topic::Snapshot && name.topic() == topic
                });
            match leaf.value.as_u64().map(|number| (leaf.field.clone(), number)) {
                Some(term) if name.says_term() || self.is_named_like_term(leaf) => {
                    id.term.get_or_insert(term);
                }
                _ if name.says_node() && !has_members => {
                    id.leader.get_or_insert(leaf.field.clone());
                }
                Some(index) if is_index => {
                    id.index.get_or_insert(index);
                }
                _ => {}
            }
        }
        // A rollback would otherwise give the mark a new index, and leave its old term.
        if topic == Some(Topic::Purge) && id.index.is_some() && id.term.is_none() {
            let term_max = self.ends.terms.map(|(first, _)| first.0).or(self.current_term);
            let abbreviated = leaves.iter().find(|leaf| leaf.name().abbreviates_term());
            let term =
                abbreviated.and_then(|leaf| Some((leaf.field.clone(), leaf.value.as_u64()?)));
            id.term = term.filter(|(_, term)| Some(*term) <= term_max);
        }
        id
    }

    /// Each id among `leaves`, with its members and the path of the structure that has them.
    fn ids<'l>(&self, leaves: &[&'l Leaf]) -> Vec<(Id, Vec<&'l Leaf>, &'l [String])> {
        let mut ids = Vec::new();
        for index in leaves.iter().filter(|leaf| leaf.name().says_index()) {
            let Some((_, parent)) = index.path.split_last() else { continue };
            let own =
                Vec::from_iter(leaves.iter().copied().filter(|leaf| leaf.path.starts_with(parent)));
            let id = self.id_among(&own, None);
            if id.index.is_some() && id.term.is_some() {
                ids.push((id, own, parent));
            }
        }
        ids
    }

    /// The fields of an id whose name means nothing, if it equals the id of the last entry.
    fn last_among(&self, row: &RecordRow<'_>, leaves: &[&Leaf]) -> Fields {
        let found = self.ids(leaves).into_iter().find_map(|(id, _, path)| {
            let name = path.last().unwrap_or(&row.name);
            self.as_last(name, self.confirm(Topic::Last, id)?)
        });
        found.unwrap_or_default()
    }

    /// An id in a structure of its own, without other members. It shows how the program writes ids.
    fn model_among(&self, leaves: &[Leaf]) -> Option<Fields> {
        self.ids(&leaves.iter().collect::<Vec<_>>()).into_iter().find_map(|(id, own, path)| {
            let fields = id.fields(PURGED);
            let values = own.iter().filter(|leaf| !leaf.is_structure);
            (!path.is_empty() && values.count() == fields.len()).then_some(fields)
        })
    }

    /// The fields that a purge mark will have once it replaces the `null` with this name. It is a number
    /// if its name says so. Otherwise it has the form of the `model`, or, if it is called an id, that
    /// of the ids of the entries.
    pub(super) fn null_mark(
        &self,
        null: &Field,
        name: &str,
        mut model: Option<Fields>,
    ) -> Option<Fields> {
        let [leading @ .., Step::Path(syntax, at)] = &null.steps[..] else { return None };
        let name = Words::of(name.as_bytes());
        if name.says_index() {
            return Some(vec![(Role::Purged, null.clone())]);
        }
        if model.is_none() && name.has(&["id", "logid"]) {
            let fields =
                [&self.entry.index, &self.entry.term, &self.entry.leader].into_iter().zip(PURGED);
            model = fields.map(|(field, role)| role.zip(field.clone())).collect();
        }
        let model = model?;
        let path = |field: &Field| match field.steps.last()? {
            Step::Path(own, path) if own == syntax && field.is_named() => Some(path.clone()),
            _ => None,
        };
        let mut parent = path(&model.first()?.1)?;
        parent.pop();
        if parent.is_empty() {
            return None;
        }
        let moved = |(role, field): &(Role, Field)| {
            let path = [&at[..], path(field)?.strip_prefix(&parent[..])?].concat();
            Some((*role, with_step(leading, Step::Path(*syntax, path)).into()))
        };
        model.iter().map(moved).collect()
    }
}

/// The record to which a field of `row` belongs. Usually the innermost name of its path decides.
fn topic_of(row: &RecordRow<'_>, leaf: &Leaf) -> Option<Topic> {
    // A row of the state machine may hold the purge mark too.
    let is_mark = leaf.path.iter().any(|name| Words::of(name.as_bytes()).names_purge_mark());
    let of_row = row.topic.filter(|topic| !is_mark || *topic == Topic::Snapshot);
    let mut topics = of_row.into_iter().chain(leaf.path.iter().filter_map(|name| topic(name)));
    // The `last_log_id` of a snapshot is not that of the log.
    let outer = topics
        .clone()
        .find(|topic| matches!(topic, Topic::Other | Topic::Applied | Topic::Snapshot));
    outer.or(topics.rfind(|topic| !topic.is_term_or_vote() && *topic != Topic::State))
}
