//! Reads the id in a record whose values have no names: as a single number, or else as an index and a
//! term. Nearly any bytes can be read as numbers, so most of this module rules out false readings.

use super::{Fields, Id, Log, PURGED, TELLING_INDEX_MIN, unknown};
use crate::codec::raft_protobuf::has_voters;
use crate::formats::redb::described::field::{Field, Form, Number, Step, Syntax, Value};
use crate::formats::redb::described::find::entries::width;
use crate::formats::redb::described::find::gather::RecordRow;
use crate::formats::redb::described::find::parts::{
    Family, Item, is_text, named_leaves, whole_parses,
};
use crate::formats::redb::described::find::vote::{USUAL_ID_MAX, lone_items};
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::other_tables::derived::is_independent_of_log;
use crate::formats::redb::words::{Topic, Words};
use raftlog_model::{SharedSort, Term};

/// No log gets this far. A higher number is a magic number or a hash.
const INDEX_END: u64 = 1 << 56;
/// The same for a number without a term beside it, which may be any eight bytes of a log id.
const LONE_INDEX_END: u64 = 1 << 40;

fn number(item: &Item) -> Option<(Field, u64)> {
    Some((item.field.clone(), item.counter()?))
}

impl Log<'_> {
    /// The fields of a record whose name has this `topic`.
    pub(super) fn by_topic(&self, row: &RecordRow<'_>, topic: Topic) -> Option<Fields> {
        let mut found = self.by_position(row, topic);
        // A table for the purge mark may also have the id of the last entry.
        if found.is_none() && topic == Topic::Purge && self.ends.bounds.is_some() {
            found = self.by_position(row, Topic::Last);
        }
        found.or_else(|| self.trusted_index(row))
    }

    /// The field of a plain number that the entries do not confirm, if the name of the row leaves no doubt.
    fn trusted_index(&self, row: &RecordRow<'_>) -> Option<Fields> {
        let has_order = !row.is_long_zero() || self.shows_form_of_zero(row);
        let plain = lone_items(row, self.family, |lone| {
            let is_u64 =
                lone.width() == Some(8) && lone.counter() < Some(LONE_INDEX_END) && has_order;
            let is_like_entries =
                Family::of(&lone.field) == self.family && lone.counter() > Some(0);
            is_u64 || is_like_entries || !row.is_encoded_by_program()
        });
        let name = Words::of(row.name.as_bytes());
        plain.iter().find_map(|lone| Id { index: number(lone), ..Id::default() }.trusted(&name))
    }

    /// The fields of the only reading of a record without names that the entries confirm.
    pub(super) fn by_position(&self, row: &RecordRow<'_>, topic: Topic) -> Option<Fields> {
        let name = Words::of(row.name.as_bytes());
        // A number whose name has further words beside "snapshot" may be a counter.
        let may_be_counter = topic == Topic::Snapshot && !name.names_only(topic);
        if !may_be_counter {
            for lone in self.lone_numbers(row, topic) {
                let mut id = Id::default();
                if name.says_term() {
                    id.term = number(&lone);
                } else {
                    id.index = number(&lone);
                }
                if let Some(fields) = self.confirm(topic, id) {
                    return Some(self.unless_id(row, topic, fields));
                }
            }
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

    /// The readings of a record as a single index or term, the likeliest first.
    fn lone_numbers(&self, row: &RecordRow<'_>, topic: Topic) -> Vec<Item> {
        // Without entries, nothing refutes a few varints that are read as one number of four bytes.
        let may_be_narrow = self.ends.bounds.is_some() || !row.is_encoded_by_program();
        // A zero does not show its byte order.
        let may_be_zero = self.shows_form_of_zero(row);
        // The null of msgpack or CBOR, and the tag of an absent `Option`, are also short numbers.
        let may_be_null = row.is_encoded_by_program()
            && match *row.value {
                [0] => !matches!(self.family, Some(Family::Tree(_))),
                [0xc0 | 0xf6] => self.family.is_none(),
                _ => false,
            };
        // A zero is written like the other bare number, even if the entries have another byte order.
        let family =
            if row.is_long_zero() { self.order_of_term.or(self.family) } else { self.family };
        let mut numbers = lone_items(row, family, |lone| {
            let Some(number @ ..LONE_INDEX_END) = lone.counter() else { return false };
            (number > 0 || may_be_zero || lone.width() < Some(2))
                && (may_be_narrow || lone.width() != Some(4))
                && !may_be_null
                && !(topic == Topic::Purge && self.may_be_absent_mark(row, lone))
        });
        // A byte from 48 to 57 is also a digit, but a log that reaches so far has committed more than 9 entries.
        if topic == Topic::Commit && row.value.len() == 1 && self.ends.bounds.is_some() {
            numbers.order_by_key(|lone| Family::of(&lone.field) != self.family);
        }
        numbers
    }

    /// Whether another number shows how the application would write `row` if it were not zero.
    fn shows_form_of_zero(&self, row: &RecordRow<'_>) -> bool {
        if row.is_long_zero() {
            let family = self.order_of_term.or(self.family);
            let name = Words::of(row.name.as_bytes());
            // Unless terms have eight bytes, a purge mark of that size may be an index and a term.
            let is_one_number = match self.entry.term.as_ref().and_then(width) {
                Some(8) => true,
                Some(4) => false,
                _ => row.topic != Some(Topic::Purge) || name.says_index() || name.says_term(),
            };
            return matches!(family, Some(Family::Little | Family::Big)) && is_one_number;
        }
        self.family.is_some() || !row.is_encoded_by_program()
    }

    /// Whether the 0 that `item` reads may be a purge mark without a value, which shows no encoding.
    fn may_be_absent_mark(&self, row: &RecordRow<'_>, item: &Item) -> bool {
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
        let is_own_tree = matches!(family, Some(Family::Tree(_))) && family == self.family;
        if is_own_tree || matches!(family, Some(Family::Tree(Syntax::Json) | Family::Protobuf)) {
            return false;
        }
        // After a magic number or a version, the byte 0 is also the tag of an absent `Option`.
        let has_short_numbers = !matches!(self.family, Some(Family::Little | Family::Big));
        let is_index = has_short_numbers && Words::of(row.name.as_bytes()).says_index();
        row.value.len() > 1 && !is_index
    }

    /// The term 1 and the node 1 of an id look like tags of `Option`s before a `lone` number. Returns the
    /// fields of the record, given that the entries may confirm both readings.
    fn unless_id(&self, row: &RecordRow<'_>, topic: Topic, mut lone: Fields) -> Fields {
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
        id.index.as_ref().is_some_and(|(field, _)| Family::of(field) == self.family)
            && id.leader.is_some() == self.entry.leader.is_some()
    }

    /// Every reading of a record without names as a purge mark with a term, the likeliest first.
    pub fn purge_readings(&self, row: &RecordRow<'_>) -> Vec<Fields> {
        if row.topic != Some(Topic::Purge) || !named_leaves(row).is_empty() {
            return Vec::new();
        }
        self.ids_by_position(row).into_iter().map(|id| id.fields(PURGED)).collect()
    }

    /// Every reading of a record without names as an index and a term, the likeliest first.
    fn ids_by_position(&self, row: &RecordRow<'_>) -> Vec<Id> {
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
        all.order_by_key(|parse| {
            let is_narrow =
                parse.items.iter().any(|item| item.width().is_some_and(|width| width < 8));
            // A 1 in the middle of an id is more likely a node than the tag of an `Option`.
            let tags = parse.items.iter().filter(|item| item.is_optional).count();
            (Some(parse.family) != self.family, is_narrow, tags, parse.items.len() < 3)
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
                    if tag.may_be_flag {
                        unlikely.extend(id(index, tag, Some(term)));
                    }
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
        let [Some(index), Some(term)] = id.numbers() else { return false };
        let Some((bounds, (first, last))) = self.ends.bounds.zip(self.ends.terms) else {
            return false;
        };
        let is_beyond = match topic {
            Topic::Commit => index > bounds.last().0 && term >= last.0,
            Topic::Purge => (1..bounds.first().0).contains(&index) && (1..=first.0).contains(&term),
            _ => false,
        };
        self.is_like_entries(id) && is_beyond && Some(term) <= self.current_term
    }

    /// A snapshot has its id before its data, or in the metadata of raft-rs.
    fn heads_of_snapshot(&self, row: &RecordRow<'_>) -> Vec<Id> {
        let read = |steps: Vec<Step>| {
            let field = Field::from(steps);
            field.number(&row.of, &row.value).map(|number| (field, number))
        };
        let mut ids = Vec::new();
        let mut add = |index, term| {
            let id = Id { index: read(index), term: read(term), leader: None };
            if let [Some(1..), Some(1..)] = id.numbers() {
                ids.push(id);
            }
        };
        for number in self.family.unwrap_or(Family::Little).numbers(&[8]) {
            let step = Step::Plain(Form::Number(number));
            // The positions of index and term. openraft has the leader between the term and the index.
            for (index, term) in [(1, 2), (2, 1), (3, 1)] {
                add(vec![step.clone(); index], vec![step.clone(); term]);
            }
        }
        add(vec![Step::Protobuf(vec![2, 2])], vec![Step::Protobuf(vec![2, 3])]);
        ids
    }

    /// The fields of a record whose name means nothing. If its value equals an end of the log, it may
    /// follow that end.
    pub(super) fn by_value(&self, row: &RecordRow<'_>) -> Fields {
        // A node id equals some index at some time.
        if is_independent_of_log(row.name.as_bytes()) {
            return Vec::new();
        }
        if let Some(last) =
            self.by_position(row, Topic::Last).and_then(|fields| self.as_last(&row.name, fields))
        {
            return last;
        }
        let telling = |role| self.ends.follower(role).filter(|index| *index >= TELLING_INDEX_MIN);
        let lone = lone_items(row, self.family, |_| true);
        let equals = |wanted: Option<u64>| {
            wanted.is_some() && lone.iter().any(|item| item.counter() == wanted)
        };
        let purged = telling(Role::FirstIndex).map(|first| first - 1);
        let holds = |number: u64| {
            let forms = [Number::Little(8), Number::Big(8)].map(|form| form.write(number.into()));
            row.value.windows(8).any(|bytes| forms.iter().flatten().any(|form| form == bytes))
        };
        if equals(telling(Role::LastIndex)) || equals(telling(Role::NextIndex)) {
            unknown(Role::LastIndex)
        } else if equals(purged) || equals(telling(Role::FirstIndex)) || purged.is_some_and(holds) {
            unknown(Role::Purged)
        } else {
            Vec::new()
        }
    }
}
