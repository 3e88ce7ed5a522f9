//! Finds the records that point into the log: the commit index, the purge mark, and keys that repeat
//! where the log begins or ends. A reading counts if the entries confirm it, or if names leave no doubt.

use crate::codec::raft_protobuf::has_voters;
use crate::formats::redb::agreement::{Agreement, LogFacts, agreement};
use crate::formats::redb::described::field::{Field, Form, Number, Step, Syntax, Value};
use crate::formats::redb::described::find::entries::{Located, TERM_END, width};
use crate::formats::redb::described::find::gather::Small;
use crate::formats::redb::described::find::parts::{
    Family, Item, Leaf, is_text, named_leaves, whole_parses, with_step,
};
use crate::formats::redb::described::find::vote::{Context, USUAL_ID_MAX, lone_items};
use crate::formats::redb::described::fit::Ends;
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::other_tables::derived::is_independent_of_log;
use crate::formats::redb::words::{Topic, Words, topic};
use raftlog_model::{LogIndex, Term};

/// Versions and node ids are small numbers too, so only a higher one says something by its value.
pub const TELLING_INDEX_MIN: u64 = 4;
/// No log gets this far. A higher number is a magic number or a hash.
const INDEX_END: u64 = 1 << 56;
/// The same for a number without a term beside it, which may be any eight bytes of a log id.
const LONE_INDEX_END: u64 = 1 << 40;

pub struct Log<'l> {
    pub context: Context,
    pub ends: Ends,
    pub current_term: Option<u64>,
    /// The byte order of the current term, if that is a bare number.
    pub order_of_term: Option<Family>,
    /// Whether the entries are those of raft-rs or etcd, whose ids have no leader.
    pub has_protobuf_entries: bool,
    /// The fields of an entry.
    pub entry: &'l Located,
    /// Whether a record is named for the applied index, so that no other one holds it.
    pub has_applied: bool,
    /// The term of an entry, if that is known.
    pub term_at: &'l dyn Fn(u64) -> Option<u64>,
}

/// An index, perhaps with the term and the leader of its entry.
#[derive(Clone, Default)]
struct Id {
    index: Option<(Field, u64)>,
    term: Option<(Field, u64)>,
    leader: Option<Field>,
}

type Fields = Vec<(Role, Field)>;

const PURGED: [Option<Role>; 3] =
    [Some(Role::Purged), Some(Role::PurgedTerm), Some(Role::PurgedLeader)];

const COMMITTED: [Option<Role>; 3] =
    [Some(Role::Commit), Some(Role::CommitTerm), Some(Role::CommitLeader)];

fn unknown(role: Role) -> Fields {
    vec![(role, Field::unknown())]
}

impl Id {
    fn fields(self, [index, term, leader]: [Option<Role>; 3]) -> Fields {
        let fields = [self.index.map(|(it, _)| it), self.term.map(|(it, _)| it), self.leader];
        [index, term, leader]
            .into_iter()
            .zip(fields)
            .filter_map(|(role, it)| role.zip(it))
            .collect()
    }

    /// The fields of an id whose `name` says what it is, even if the entries contradict its value.
    fn trusted(self, name: &Words) -> Option<Fields> {
        match self.numbers() {
            [Some(..TERM_END), _] if name.is_commit_index() => Some(self.fields(COMMITTED)),
            [Some(_), Some(_)] if name.says_purged() => Some(self.fields(PURGED)),
            _ => None,
        }
    }

    fn numbers(&self) -> [Option<u64>; 2] {
        [&self.index, &self.term].map(|part| part.as_ref().map(|(_, number)| *number))
    }
}

impl Log<'_> {
    /// The fields of `id`, if it is what a record with this topic must hold.
    fn confirm(&self, topic: Topic, id: Id) -> Option<Fields> {
        let ([index, term], ends) = (id.numbers(), self.ends);
        let (first, last) = (ends.follower(Role::FirstIndex), ends.follower(Role::LastIndex));
        let log = LogFacts {
            bounds: ends.bounds,
            terms: ends.terms,
            current_term: self.current_term.map(Term),
            commit: None,
        };
        let is_purged = index.is_some_and(|index| {
            agreement(LogIndex(index), term.map(Term), log) >= Agreement::Untested
        });
        let has_own_term =
            term.is_none() || index.and_then(self.term_at).is_none_or(|it| Some(it) == term);
        let is_in_log = first <= index && index <= last && has_own_term;
        let is_any = is_purged || is_in_log;
        let is_lone = id.term.as_ref().is_some_and(|(field, _)| !field.is_named());
        let only = |role| Some(role).filter(|role| ends.follower(*role) == index);
        let roles = match topic {
            // The term of a mark may have a record of its own.
            Topic::Purge | Topic::Snapshot if index.is_none() && term <= self.current_term => {
                let role =
                    if topic == Topic::Purge { Role::PurgedTerm } else { Role::SnapshotTerm };
                return id.term.map(|(field, _)| vec![(role, field)]).filter(|_| is_lone);
            }
            Topic::Purge if is_purged => PURGED,
            Topic::Commit if is_any => COMMITTED,
            Topic::Snapshot if is_any => [Some(Role::Snapshot), Some(Role::SnapshotTerm), None],
            Topic::Applied if is_any => [Some(Role::Applied), None, None],
            Topic::Last if index == last && has_own_term || last.is_none() => {
                [Role::LastIndex, Role::LastTerm, Role::LastLeader].map(Some)
            }
            Topic::Last if index.is_none() && term == ends.follower(Role::LastTerm) => {
                [None, Some(Role::LastTerm), None]
            }
            Topic::First => [Some(only(Role::FirstIndex)?), None, None],
            Topic::Next => [Some(only(Role::NextIndex)?), None, None],
            // Until a log is purged, its length is also its last index. The rollback then asks.
            Topic::Count => {
                let (field, _) = id.index?;
                let all =
                    [Role::Entries, Role::LastIndex, Role::NextIndex].into_iter().filter_map(only);
                return Some(all.map(|role| (role, field.clone())).collect())
                    .filter(|it: &Fields| !it.is_empty());
            }
            _ => return None,
        };
        Some(id.fields(roles))
            .filter(|fields| !fields.is_empty() && (index.is_some() || topic == Topic::Last))
    }

    /// The fields of a record besides term and vote. With `has_vote`, positions are already explained.
    pub fn marks(&self, row: &Small<'_>, has_vote: bool) -> Fields {
        let leaves = named_leaves(row);
        let named = self.by_names(row, &leaves);
        match row.topic {
            // A snapshot may have its id before data whose fields have names.
            Some(Topic::Snapshot) if named.is_empty() => {
                self.by_position(row, Topic::Snapshot).unwrap_or_default()
            }
            _ if !leaves.is_empty() => named,
            Some(Topic::Other) => Vec::new(),
            Some(Topic::Purge) if row.value == b"null" => {
                let null = vec![Step::Path(Syntax::Json, Vec::new())].into();
                self.null_mark((&null, &row.name), None).unwrap_or_else(|| unknown(Role::Purged))
            }
            _ if has_vote || row.topic.is_some_and(Topic::is_term_or_vote) => Vec::new(),
            // Each table of a group is tried as the log, and would parse the entries of all others.
            None if row.is_in_series() && Words::of(row.table.name.as_bytes()).says_log() => {
                Vec::new()
            }
            None | Some(Topic::State) => self.by_value(row),
            Some(topic) => {
                // A table for the purge mark may also have the id of the last entry.
                let as_last = || {
                    self.by_position(row, Topic::Last)
                        .filter(|_| topic == Topic::Purge && self.ends.bounds.is_some())
                };
                let by_name = || {
                    let is_plain = |it: &Item| {
                        let is_like_entries = Family::of(&it.field) == self.context.family;
                        let has_order = !row.is_long_zero() || self.shows_form_of_zero(row);
                        it.width() == Some(8) && it.counter() < Some(LONE_INDEX_END) && has_order
                            || !row.is_encoded_by_program()
                            || is_like_entries && it.counter() > Some(0)
                    };
                    lone_items(row, self.context, is_plain).into_iter().find_map(|item| {
                        let index = Some((item.field.clone(), item.counter()?));
                        Id { index, ..Id::default() }.trusted(&Words::of(row.name.as_bytes()))
                    })
                };
                let found = self.by_position(row, topic).or_else(as_last).or_else(by_name);
                found.unwrap_or_else(|| unconfirmed(topic))
            }
        }
    }

    /// Whether the entries have their terms under the same name, as openraft has them in `leader_id`.
    fn is_named_like_term(&self, leaf: &Leaf) -> bool {
        let last_step = self
            .entry
            .term
            .as_ref()
            .filter(|term| term.is_named())
            .and_then(|term| term.steps.last());
        matches!(last_step, Some(Step::Path(_, path)) if path.last() == leaf.path.last())
    }

    fn by_names(&self, row: &Small<'_>, leaves: &[Leaf]) -> Fields {
        let topic_of = |leaf: &Leaf| {
            let in_path = || leaf.path.iter().filter_map(|name| topic(name));
            // A row of the state machine may hold the purge mark too.
            let is_mark =
                leaf.path.iter().any(|name| Words::of(name.as_bytes()).names_purge_mark());
            let of_row = row.topic.filter(|it| !is_mark || *it == Topic::Snapshot);
            let topics = || of_row.into_iter().chain(in_path());
            // The `last_log_id` of a snapshot is not that of the log.
            let outer =
                topics().find(|it| matches!(it, Topic::Other | Topic::Applied | Topic::Snapshot));
            outer.or(topics().rfind(|it| !it.is_term_or_vote() && *it != Topic::State))
        };
        let mut by_topic: Vec<(Option<Topic>, Vec<&Leaf>)> = Vec::new();
        for (topic, leaf) in leaves.iter().filter(|it| !it.is_flag).map(|it| (topic_of(it), it)) {
            match by_topic.iter_mut().find(|(known, _)| *known == topic) {
                Some((_, own)) => own.push(leaf),
                None => by_topic.push((topic, vec![leaf])),
            }
        }
        let of_topic = |(topic, own): &(Option<Topic>, Vec<&Leaf>)| {
            let Some(topic) = *topic else { return self.last_among(row, own) };
            let null = || {
                let is_null = |it: &&&Leaf| it.value == Value::None && it.name().names_purge_mark();
                let (terms, others): (Vec<&&Leaf>, Vec<_>) =
                    own.iter().filter(is_null).partition(|it| it.name().says_term());
                let (null, model) = (others.first()?, self.model_among(leaves));
                let mut fields = self.null_mark((&null.field, null.path.last()?), model)?;
                fields.extend(terms.first().map(|it| (Role::PurgedTerm, it.field.clone())));
                Some(fields)
            };
            let id = self.id_among(own, Some(topic));
            let names = own.iter().flat_map(|it| &it.path).chain([&row.name]);
            let mut names =
                names.map(|it| Words::of(it.as_bytes())).filter(|it| it.topic() == Some(topic));
            self.confirm(topic, id.clone())
                .or_else(|| names.find_map(|name| id.clone().trusted(&name)))
                .or_else(|| null().filter(|_| topic == Topic::Purge))
                .unwrap_or_else(|| unconfirmed(topic))
        };
        by_topic.iter().flat_map(of_topic).collect()
    }

    /// The index, the term and the leader among the `leaves` of one topic.
    fn id_among(&self, leaves: &[&Leaf], topic: Option<Topic>) -> Id {
        let mut id = Id::default();
        for leaf in leaves {
            let name = leaf.name();
            let has_members = leaves.iter().any(|it| {
                it.path.len() > leaf.path.len()
                    && it.path.starts_with(&leaf.path)
                    && it.field.is_named()
            });
            // The entries confirm almost any number as the index of a snapshot, so its name must too.
            let is_index = name.says_index()
                || topic.is_some_and(|it| {
                    name.names_only(it) || it != Topic::Snapshot && name.topic() == topic
                });
            match leaf.value.as_u64().map(|number| (leaf.field.clone(), number)) {
                Some(term) if name.says_term() || self.is_named_like_term(leaf) => {
                    _ = id.term.get_or_insert(term)
                }
                _ if name.says_node() && !has_members => {
                    _ = id.leader.get_or_insert(leaf.field.clone())
                }
                Some(index) if is_index => _ = id.index.get_or_insert(index),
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
        let indexes = leaves.iter().filter(|it| it.name().says_index());
        let around = |(_, parent): (_, &'l [String])| {
            let own: Vec<&Leaf> =
                leaves.iter().copied().filter(|it| it.path.starts_with(parent)).collect();
            (self.id_among(&own, None), own, parent)
        };
        let ids = indexes.filter_map(|it| it.path.split_last()).map(around);
        ids.filter(|(id, ..)| id.index.is_some() && id.term.is_some()).collect()
    }

    /// The fields of an id without a telling name that equals the id of the last entry.
    fn last_among(&self, row: &Small<'_>, leaves: &[&Leaf]) -> Fields {
        let as_last = |(id, _, path): (Id, _, &[String])| {
            let name = path.last().unwrap_or(&row.name);
            self.as_last(name, self.confirm(Topic::Last, id)?)
        };
        self.ids(leaves).into_iter().find_map(as_last).unwrap_or_default()
    }

    /// Accepts the `fields` of a record whose name says nothing, if they hold the whole id of the last
    /// entry. An idle node has applied that entry too, and an applied index must not follow the log.
    fn as_last(&self, name: &str, fields: Fields) -> Option<Fields> {
        let has = |wanted| fields.iter().any(|(role, _)| *role == wanted);
        let is_whole = self.ends.terms.is_some() && has(Role::LastIndex) && has(Role::LastTerm);
        let is_sure = self.has_applied || Words::of(name.as_bytes()).says_end();
        is_whole.then(|| if is_sure { fields } else { unknown(Role::LastIndex) })
    }

    /// An id in a structure of its own, without other members. It shows how the program writes ids.
    fn model_among(&self, leaves: &[Leaf]) -> Option<Fields> {
        self.ids(&leaves.iter().collect::<Vec<_>>()).into_iter().find_map(|(id, own, path)| {
            let (fields, values) = (id.fields(PURGED), own.iter().filter(|it| !it.is_structure));
            (!path.is_empty() && values.count() == fields.len()).then_some(fields)
        })
    }

    /// The fields that a purge mark will have once it replaces the `null` with this name. It is a number
    /// if its name says so. Otherwise it has the form of the `model`, or, if it is called an id, that
    /// of the ids of the entries.
    fn null_mark(&self, (null, name): (&Field, &String), model: Option<Fields>) -> Option<Fields> {
        let (name, (Step::Path(syntax, at), leading)) =
            (Words::of(name.as_bytes()), null.steps.split_last()?)
        else {
            return None;
        };
        if name.says_index() {
            return Some(vec![(Role::Purged, null.clone())]);
        }
        let Located { index, term, leader, .. } = self.entry;
        let of_entries = || {
            let fields = [index, term, leader].into_iter().zip(PURGED);
            fields.map(|(field, role)| role.zip(field.clone())).collect::<Option<Fields>>()
        };
        let model = model.or_else(|| of_entries().filter(|_| name.has(&["id", "logid"])))?;
        let path = |field: &Field| match field.steps.last()? {
            Step::Path(own, path) if own == syntax && field.is_named() => Some(path.clone()),
            _ => None,
        };
        let mut parent = path(&model.first()?.1)?;
        parent.pop();
        let moved = |(role, field): &(Role, Field)| {
            let path = [&at[..], path(field)?.strip_prefix(&parent[..])?].concat();
            Some((*role, with_step(leading, Step::Path(*syntax, path)).into()))
        };
        model.iter().map(moved).collect::<Option<_>>().filter(|_| !parent.is_empty())
    }

    /// The fields of the only reading of a record without names that the entries confirm.
    fn by_position(&self, row: &Small<'_>, topic: Topic) -> Option<Fields> {
        let number = |item: &Item| Some((item.field.clone(), item.counter()?));
        let name = Words::of(row.name.as_bytes());
        let (is_term, is_counter) =
            (name.says_term(), topic == Topic::Snapshot && !name.names_only(topic));
        // Without entries, nothing refutes a few varints that are read as one number of four bytes.
        let may_be_narrow = self.ends.bounds.is_some() || !row.is_encoded_by_program();
        // Nor does a zero show its byte order.
        let may_be_zero = self.shows_form_of_zero(row);
        // The null of msgpack or CBOR, and the tag of an absent `Option`, are also short numbers.
        let may_be_null = row.is_encoded_by_program()
            && match *row.value {
                [0] => !matches!(self.context.family, Some(Family::Tree(_))),
                [0xc0 | 0xf6] => self.context.family.is_none(),
                _ => false,
            };
        let is_number = |item: &Item| {
            item.counter().is_some_and(|it| it > 0 || may_be_zero || item.width() < Some(2))
                && (may_be_narrow || item.width() != Some(4))
                && item.counter() < Some(LONE_INDEX_END)
                && !may_be_null
                && !(topic == Topic::Purge && self.may_be_absent_mark(row, item))
        };
        let mut context = self.context;
        // A zero is written like the other bare number, even if the entries have another byte order.
        if row.is_long_zero() {
            context.family = self.order_of_term.or(context.family);
        }
        let mut lone = lone_items(row, context, is_number);
        // A byte from 48 to 57 is also a digit, but a log that reaches so far has committed more than 9 entries.
        if topic == Topic::Commit && row.value.len() == 1 && self.ends.bounds.is_some() {
            lone.sort_by_key(|item| Family::of(&item.field) != self.context.family);
        }
        let lone = lone.iter().filter(|_| !is_counter).map(|item| match is_term {
            true => Id { term: number(item), ..Id::default() },
            false => Id { index: number(item), ..Id::default() },
        });
        if let Some(fields) = lone.into_iter().find_map(|id| self.confirm(topic, id)) {
            return Some(self.unless_id(row, topic, fields));
        }
        let mut ids = self.ids_by_position(row);
        // The upper half of a small number of eight bytes is no term.
        if row.value.len() == size_of::<u64>() {
            ids.retain(|id| !matches!(id.numbers(), [Some(1..), Some(0)]));
        }
        if topic == Topic::Snapshot {
            ids.extend(self.heads_of_snapshot(row));
        }
        let mut confirmed =
            ids.iter().filter_map(|id| Some((id.numbers(), self.confirm(topic, id.clone())?)));
        let Some((numbers, fields)) = confirmed.find(|([index, _], _)| *index != Some(0)) else {
            return ids.into_iter().find(|id| self.is_of_lost_entry(topic, id))?.trusted(&name);
        };
        // The entries cannot tell term and index apart if these are equal, or if there are no entries.
        let [index, term] = numbers;
        let is_swapped_too = confirmed.any(|(other, _)| other == [term, index]);
        (!is_swapped_too).then_some(fields)
    }

    /// Whether another number shows how the application would write `row` if it were not zero.
    fn shows_form_of_zero(&self, row: &Small<'_>) -> bool {
        if row.is_long_zero() {
            let family = self.order_of_term.or(self.context.family);
            let name = Words::of(row.name.as_bytes());
            // Unless terms have eight bytes, a purge mark of that size may be an index and a term.
            let is_one_number = match self.entry.term.as_ref().and_then(width) {
                Some(8) => true,
                Some(4) => false,
                _ => row.topic != Some(Topic::Purge) || name.says_index() || name.says_term(),
            };
            return matches!(family, Some(Family::Little | Family::Big)) && is_one_number;
        }
        self.context.family.is_some() || !row.is_encoded_by_program()
    }

    /// Whether the 0 that `item` reads may be a purge mark without a value, which shows no encoding.
    fn may_be_absent_mark(&self, row: &Small<'_>, item: &Item) -> bool {
        if item.counter() != Some(0) || !row.is_encoded_by_program() {
            return false;
        }
        if let Some(width) = item.width() {
            // A program that frames its entries also frames an empty message.
            let is_frame =
                |step: &Step| matches!(step, Step::Length(length) if length.width() == Some(width));
            let mut fields = [&self.entry.index, &self.entry.term].into_iter().flatten();
            return fields.any(|field| field.steps.iter().any(is_frame));
        }
        // JSON has a digit for 0, and msgpack and CBOR have a null of their own.
        let family = Family::of(&item.field);
        let is_own_tree = matches!(family, Some(Family::Tree(_))) && family == self.context.family;
        if is_own_tree || matches!(family, Some(Family::Tree(Syntax::Json) | Family::Protobuf)) {
            return false;
        }
        // After a magic number or a version, the byte 0 is also the tag of an absent `Option`.
        let has_short_numbers = !matches!(self.context.family, Some(Family::Little | Family::Big));
        let is_index = has_short_numbers && Words::of(row.name.as_bytes()).says_index();
        row.value.len() > 1 && !is_index
    }

    /// The term 1 and the node 1 of an id look like tags of `Option`s before a `lone` number. Returns the
    /// fields of the record, given that the entries may confirm both readings.
    fn unless_id(&self, row: &Small<'_>, topic: Topic, mut lone: Fields) -> Fields {
        let has_step = |wanted: fn(&Step) -> bool| {
            lone.iter().any(|(_, field)| field.steps.iter().any(wanted))
        };
        if !has_step(|step| matches!(step, Step::Optional(_))) {
            return lone;
        }
        let mut ids = self.ids_by_position(row);
        ids.retain(|id| matches!(id.numbers(), [Some(1..), Some(1)]) && self.is_like_entries(id));
        let Some(id) = ids.into_iter().find_map(|id| self.confirm(topic, id)) else { return lone };
        // No program nests two `Option`s around an index.
        if has_step(|step| *step == Step::Some) {
            return id;
        }
        // Both readings have the same index, but a rollback in a later term would write different bytes.
        let begins_in_first_term = self.ends.terms.is_some_and(|(first, _)| first == Term(1));
        if topic == Topic::Purge
            && begins_in_first_term
            && !Words::of(row.name.as_bytes()).says_index()
        {
            lone.push((Role::PurgedTerm, Field::unknown()));
        }
        lone
    }

    /// Whether `id` has the form of the entries' ids.
    fn is_like_entries(&self, id: &Id) -> bool {
        id.index.as_ref().is_some_and(|(field, _)| Family::of(field) == self.context.family)
            && id.leader.is_some() == self.entry.leader.is_some()
    }

    /// Every reading of a record without names as a purge mark with a term, the likeliest first.
    pub fn purge_readings(&self, row: &Small<'_>) -> Vec<Fields> {
        if row.topic != Some(Topic::Purge) || !named_leaves(row).is_empty() {
            return Vec::new();
        }
        self.ids_by_position(row).into_iter().map(|id| id.fields(PURGED)).collect()
    }

    /// Every reading of a record without names as an index and a term, the likeliest first.
    fn ids_by_position(&self, row: &Small<'_>) -> Vec<Id> {
        let number = |item: &Item| Some((item.field.clone(), item.counter()?));
        let id = |index: &Item, term: &Item, leader: Option<&Item>| {
            let leader = leader.map(|item| item.field.clone());
            (index.width() == term.width() && index.counter()? < INDEX_END).then_some(Id {
                index: Some(number(index)?),
                term: Some(number(term)?),
                leader,
            })
        };
        let is_zero = |item: &Item| item.value == Value::Number(0);
        let is_conf_state =
            |item: &Item| matches!(&item.value, Value::Bytes(bytes) if has_voters(bytes).is_some());
        let mut all = whole_parses(row);
        // Each letter of a magic number is also a short number, and without entries nothing refutes that.
        if self.ends.bounds.is_none() && row.value.len() > 3 && is_text(&row.value) {
            all.retain(|parse| !matches!(parse.family, Family::Varint | Family::Bincode));
        }
        all.sort_by_key(|parse| {
            let is_narrow =
                parse.items.iter().any(|item| item.width().is_some_and(|width| width < 8));
            // A 1 in the middle of an id is more likely a node than the tag of an `Option`.
            let tags = parse.items.iter().filter(|item| item.is_optional).count();
            (Some(parse.family) != self.context.family, is_narrow, tags, parse.items.len() < 3)
        });
        let mut ids = Vec::new();
        let mut unlikely = Vec::new();
        for parse in &all {
            let is_protobuf = parse.family == Family::Protobuf;
            let readings = match &parse.items[..] {
                [one, other] => [id(other, one, None), id(one, other, None)],
                // Only the metadata of a snapshot begins with the members.
                [members, index, term] if is_protobuf && is_conf_state(members) => {
                    [id(index, term, None), None]
                }
                // protobuf leaves out a field that is zero, such as the leader or the type of an entry.
                [one, other, unused] if is_protobuf && is_zero(unused) => {
                    [id(other, one, None), id(one, other, None)]
                }
                [unused, one, other]
                    if is_protobuf && (is_zero(unused) || self.has_protobuf_entries) =>
                {
                    [id(one, other, None), id(other, one, None)]
                }
                [tag, term, index] if self.may_be_optional_id(tag, term) => {
                    // With a tag of its own, the 1 is more likely the tag after a version byte.
                    unlikely.extend(id(index, tag, Some(term)).filter(|_| tag.may_be_flag));
                    [id(tag, term, Some(index)), None]
                }
                [one, between, other] => {
                    [id(other, one, Some(between)), id(one, between, Some(other))]
                }
                _ => [None, None],
            };
            ids.extend(readings.into_iter().flatten());
        }
        ids.extend(unlikely);
        ids
    }

    /// Whether two values are more likely the tag of an `Option` and a term than the term 1 and a leader.
    fn may_be_optional_id(&self, tag: &Item, term: &Item) -> bool {
        let Some(((first, last), term)) = self.ends.terms.zip(term.counter()) else { return false };
        let is_like_term = term >= first.0 || term > USUAL_ID_MAX;
        self.entry.leader.is_none()
            && (tag.may_be_flag || tag.is_optional)
            && tag.counter() == Some(1)
            && (2..=last.0).contains(&term)
            && is_like_term
    }

    /// Whether `id` has the form of the entries' ids, and is that of an entry beyond an end of the log.
    fn is_of_lost_entry(&self, topic: Topic, id: &Id) -> bool {
        let (Some((_, index)), Some((_, term))) = (&id.index, &id.term) else { return false };
        let Some((bounds, (first, last))) = self.ends.bounds.zip(self.ends.terms) else {
            return false;
        };
        let is_beyond = match topic {
            Topic::Commit => *index > bounds.last().0 && *term >= last.0,
            Topic::Purge => (1..bounds.first().0).contains(index) && (1..=first.0).contains(term),
            _ => false,
        };
        self.is_like_entries(id) && is_beyond && Some(*term) <= self.current_term
    }

    /// A snapshot has its id before its data, or in the metadata of raft-rs.
    fn heads_of_snapshot(&self, row: &Small<'_>) -> Vec<Id> {
        let read = |steps: Vec<Step>| {
            let field = Field::from(steps);
            field.number(&row.of, &row.value).map(|number| (field, number))
        };
        let pairs =
            self.context.family.unwrap_or(Family::Little).numbers(&[8]).into_iter().flat_map(
                |number| {
                    let step = Step::Plain(Form::Number(number));
                    // openraft has the leader between the term and the index.
                    [(1, 2), (2, 1), (3, 1)]
                        .map(|(index, term)| (vec![step.clone(); index], vec![step.clone(); term]))
                },
            );
        let of_raft_rs = (vec![Step::Protobuf(vec![2, 2])], vec![Step::Protobuf(vec![2, 3])]);
        let ids = pairs.chain([of_raft_rs]).map(|(index, term)| Id {
            index: read(index),
            term: read(term),
            leader: None,
        });
        ids.filter(|id| id.numbers().iter().all(|number| number.is_some_and(|it| it > 0))).collect()
    }

    /// A record without a telling name that holds an end of the log may follow it.
    fn by_value(&self, row: &Small<'_>) -> Fields {
        // A node id equals some index at some time.
        if is_independent_of_log(row.name.as_bytes()) {
            return Vec::new();
        }
        if let Some(last) =
            self.by_position(row, Topic::Last).and_then(|it| self.as_last(&row.name, it))
        {
            return last;
        }
        let telling = |role| self.ends.follower(role).filter(|index| *index >= TELLING_INDEX_MIN);
        let lone = lone_items(row, self.context, |_| true);
        let is = |wanted: Option<u64>| {
            wanted.is_some() && lone.iter().any(|item| item.counter() == wanted)
        };
        let purged = telling(Role::FirstIndex).map(|first| first - 1);
        let holds = |number: u64| {
            let forms = [Number::Little(8), Number::Big(8)].map(|form| form.write(number.into()));
            row.value.windows(8).any(|bytes| forms.iter().flatten().any(|form| form == bytes))
        };
        if is(telling(Role::LastIndex)) || is(telling(Role::NextIndex)) {
            unknown(Role::LastIndex)
        } else if is(purged) || is(telling(Role::FirstIndex)) || purged.is_some_and(holds) {
            unknown(Role::Purged)
        } else {
            Vec::new()
        }
    }
}

/// A record that follows the log, but cannot be read, must not go back unchanged once the log has moved.
fn unconfirmed(topic: Topic) -> Fields {
    match topic {
        Topic::Purge => unknown(Role::Purged),
        Topic::First => unknown(Role::FirstIndex),
        Topic::Last | Topic::Next => unknown(Role::LastIndex),
        _ => Vec::new(),
    }
}
