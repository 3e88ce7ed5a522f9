//! Finds the current term and the vote among the records of a group.
//!
//! Named fields and typed values prove themselves. Other bytes do if they have one of the shapes that
//! Raft libraries write, and no second reading. Everything else is a guess.

mod named;
mod shaped;

use crate::codec::ValueCodec;
use crate::formats::redb::described::field::{Field, Form, Step, Syntax, Value};
use crate::formats::redb::described::find::entries::{TERM_END, USUAL_TERM_END};
use crate::formats::redb::described::find::gather::Small;
use crate::formats::redb::described::find::parts::{
    Family, Item, Parse, is_binary_id, is_text, lone_parses, parses,
};
use crate::formats::redb::described::find::vote::named::by_names;
use crate::formats::redb::described::find::vote::shaped::by_shape;
use crate::formats::redb::described::holds_number;
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::described::reading::{Doubt, Subject};
use crate::formats::redb::described::records::value_words;
use crate::formats::redb::words::{Topic, Words};
use raftlog_model::IndexRange;

/// Most clusters number their nodes from 1. A higher number may be a commit index as well.
pub const USUAL_ID_MAX: u64 = 15;
/// How many rows of a group are tried as its term. A node has a handful of records, and trying one
/// is slow.
const TRIED_ROWS_MAX: usize = 32;

/// What the entries say about the records.
#[derive(Clone, Copy)]
pub struct Context {
    pub family: Option<Family>,
    pub bounds: Option<IndexRange>,
    /// The current term is at least this.
    pub term_min: u64,
    /// The term of the last entry is at most this.
    pub term_near: Option<u64>,
    /// Whether an entry names the node that proposed it, as in openraft. `None` without entries.
    pub has_leader: Option<bool>,
    /// Whether the entries are protobuf messages that neither raft-rs nor etcd defines.
    pub has_own_messages: bool,
    /// Whether the entries or a ConfState show that the library is raft-rs, which has 0 for no vote.
    pub is_of_raft_rs: bool,
    /// Whether any group of the file has a row that is named for its vote.
    pub has_named_candidate: bool,
    /// A codec of openraft in which all entries decode.
    pub codec: Option<ValueCodec>,
}

impl Context {
    /// Whether elections without a winner can have led to this term. A node that is cut off holds one
    /// in a second, but bytes that are read at a wrong place give far higher numbers.
    fn may_have_reached(self, term: u64) -> bool {
        const ELECTIONS_MAX: u64 = 100_000;
        term <= self.term_near.unwrap_or(ELECTIONS_MAX).saturating_add(ELECTIONS_MAX)
    }
}

/// A reading of one record.
#[derive(Clone, Default)]
pub struct Claim {
    pub fields: Vec<(Role, Field)>,
    pub term: Option<u64>,
    vote: Option<Value<'static>>,
    /// Why it is only a guess.
    doubt: Option<String>,
}

impl Claim {
    fn with_term(mut self, field: &Field, term: u64) -> Claim {
        self.fields.push((Role::CurrentTerm, field.clone()));
        Claim { term: Some(term), ..self }
    }

    fn with_vote(self, field: &Field, value: &Value<'static>) -> Claim {
        // No cluster has a node with the highest number.
        let is_highest = value.as_u64().is_some_and(|id| [u64::MAX, u32::MAX.into()].contains(&id));
        let mut claim = Claim { vote: Some(value.clone()), ..self };
        claim.fields.push((Role::Vote, field.clone()));
        match value {
            Value::Number(highest) if is_highest => claim.with_none(*highest),
            _ => claim,
        }
    }

    /// Says that the number `none` stands for no vote.
    fn with_none(mut self, none: u128) -> Claim {
        let votes = self.fields.iter_mut().filter(|(role, _)| *role == Role::Vote);
        votes.for_each(|(_, field)| field.none = Some(none));
        self.vote =
            self.vote.map(|vote| if vote == Value::Number(none) { Value::None } else { vote });
        self
    }

    fn with(mut self, role: Role, field: &Field) -> Claim {
        self.fields.push((role, field.clone()));
        self
    }

    fn is_implausible(&self, context: Context) -> bool {
        let is_far = |term| term >= USUAL_TERM_END || !context.may_have_reached(term);
        self.doubt.is_some() && self.term.is_some_and(is_far)
    }

    fn has_names(&self) -> bool {
        self.fields.iter().all(|(_, field)| field.is_named())
    }

    fn doubted(self, why: impl Into<String>) -> Claim {
        Claim { doubt: self.doubt.or(Some(why.into())), ..self }
    }

    /// A plain 0 may be a node, or the program's way to say that it has not voted.
    fn doubting_zero(self) -> Claim {
        let has_tag = |(role, field): &(Role, Field)| {
            *role == Role::Vote && matches!(field.steps.last(), Some(Step::Optional(_)))
        };
        match self.vote == Some(Value::Number(0)) && !self.fields.iter().any(has_tag) {
            true => self.with_none(0).doubted("the 0 may also be a node id"),
            false => self,
        }
    }

    /// The first letter of a text, such as a magic number, reads as a term, and the rest as a name.
    fn doubting_letter(self) -> Claim {
        let has_short_term = self.fields.iter().any(|(role, field)| {
            *role == Role::CurrentTerm
                && matches!(Family::of(field), Some(Family::Varint | Family::Bincode))
        });
        if has_short_term && self.vote.is_some() {
            return self.doubted("these bytes may also be one text");
        }
        self
    }

    /// Any 16 or 32 bytes pass for the id of a node, so they may also be other members of a larger record. A real
    /// id is random, or is text throughout.
    fn doubting_raw_id(self, context: Context) -> Claim {
        /// Random bytes rarely have so many letters in a row.
        const WORD_MIN: usize = 5;
        /// A smaller index has one byte, which is in many ids.
        const INDEX_MIN: u64 = 128;
        let Some(Value::Bytes(id)) = &self.vote else { return self };
        let field = |wanted| self.fields.iter().find(|(role, _)| *role == wanted).map(|(_, it)| it);
        let last_step = field(Role::Vote).and_then(|vote| vote.steps.last());
        let Some(Step::Plain(Form::Bytes(_)) | Step::Optional(Form::Bytes(_))) = last_step else {
            return self;
        };
        let is_letter =
            |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || *byte == b'-';
        let has_word = id.windows(WORD_MIN).any(|run| run.iter().all(is_letter));
        let is_text = id.iter().all(|byte| *byte == 0 || byte.is_ascii_graphic());
        let last = context.bounds.map(|bounds| bounds.last().0);
        let has_last_index = last.is_some_and(|last| last >= INDEX_MIN && holds_number(id, last));
        let is_purged = context.bounds.is_none_or(|bounds| bounds.first().0 > 1);
        // The record may begin with an optional purge mark.
        let has_optional_term =
            field(Role::CurrentTerm).is_some_and(|term| term.steps.contains(&Step::Some));
        if (has_word && !is_text) || has_last_index || (is_purged && has_optional_term) {
            return self.doubted("these bytes may also be several other values");
        }
        self
    }

    /// Makes the term that of the vote, because another record has the current one.
    fn beside_current_term(mut self) -> Claim {
        let terms = self.fields.iter_mut().filter(|(role, _)| *role == Role::CurrentTerm);
        terms.for_each(|(role, _)| *role = Role::VoteTerm);
        self
    }

    fn words(&self) -> String {
        let vote = self.vote.as_ref().map(|vote| match vote {
            Value::None => "no vote".to_owned(),
            vote => format!("a vote for {}", value_words(vote)),
        });
        let parts: Vec<String> =
            self.term.map(|term| format!("term {term}")).into_iter().chain(vote).collect();
        parts.join(" and ")
    }
}

/// The records that hold term and vote, by their positions among the rows.
#[derive(Default)]
pub struct Votes {
    pub claims: Vec<(usize, Claim)>,
    pub doubt: Option<Doubt>,
    /// Whether the vote is guessed to be in a row whose name says nothing.
    pub has_unnamed_vote: bool,
}

impl Votes {
    pub fn term(&self) -> Option<u64> {
        self.claims.first().and_then(|(_, claim)| claim.term)
    }

    pub fn find(rows: &[&Small<'_>], context: Context) -> Votes {
        let Some((at, claim)) = current_term(rows, context) else { return Votes::default() };
        let mut claim = claim.doubting_raw_id(context);
        if context.bounds.is_none() && rows.get(at).is_some_and(|row| is_text(&row.value)) {
            claim = claim.doubting_letter();
        }
        let rows = || rows.iter().copied().enumerate();
        let mut votes = Votes { claims: vec![(at, claim.clone())], ..Votes::default() };
        if claim.vote.is_none() {
            // The types of redb, and a single byte, say nothing about the program's serialiser.
            let shows_family = rows()
                .nth(at)
                .is_some_and(|(_, row)| row.is_encoded_by_program() && row.value.len() > 1);
            let family = claim.fields.first().and_then(|(_, field)| Family::of(field));
            let context = Context {
                family: family.filter(|_| shows_family).or(context.family),
                term_min: 0,
                ..context
            };
            let others = || rows().filter(|(other, _)| *other != at);
            let mut named: Vec<_> = others().filter(|(_, row)| row.is_named_for_vote()).collect();
            named.sort_by_key(|(_, row)| std::cmp::Reverse(Standing::of(row)));
            votes.add_vote(&named, claim.term.unwrap_or_default(), context);
            let table = rows().nth(at).map(|(_, row)| &row.table.name);
            // A group that has not voted may lack the row that the other groups have.
            if votes.claims.len() == 1 && votes.doubt.is_none() && !context.has_named_candidate {
                let beside = others().filter(|(_, row)| Some(&row.table.name) == table);
                votes.claims.extend(unnamed_vote(beside, context));
                votes.has_unnamed_vote = votes.claims.len() > 1;
            }
            for (of, claim) in votes.claims.iter_mut().skip(1) {
                let is_stray =
                    |row: &Small<'_>| row.may_be_data() && Some(&row.table.name) != table;
                let Some((_, row)) = rows().nth(*of) else { continue };
                if is_stray(row) {
                    *claim = claim.clone().doubted(MAY_BE_DATA);
                }
                // A table such as `hard_state` may have any further row beside the term.
                if Some(&row.table.name) == table && row.has_borrowed_topic() {
                    *claim = claim.clone().doubted("no key or field name confirms this");
                }
            }
        }
        let guess = votes.claims.iter().find_map(|(at, claim)| {
            let (words, place, why) =
                (claim.words(), rows().nth(*at)?.1.words(), claim.doubt.as_ref()?);
            let words = format!("raftlog reads {words} in {place}, but {why}");
            let is_implausible = claim.is_implausible(context);
            Some(Doubt { is_implausible, ..Doubt::guess(Subject::Vote, words) })
        });
        Votes { doubt: votes.doubt.take().or(guess), ..votes }
    }

    /// Adds the vote that has a record of its own, beside the `current` term.
    fn add_vote(&mut self, rows: &[(usize, &Small<'_>)], current: u64, context: Context) {
        let is_vote = |(_, row): &&(usize, &Small<'_>)| {
            matches!(row.topic, Some(Topic::Vote | Topic::HardState))
        };
        let mut votes = rows.iter().filter(is_vote);
        let Some((at, row)) = votes.next() else { return };
        let with_own_term = by_names(row, context)
            .or_else(|| by_shape(row, context).filter(|it| it.term <= Some(current)));
        let claim = match (lone_vote(row, context), with_own_term) {
            (_, Some(named)) if named.has_names() && named.vote.is_some() => Some(named),
            (Some(lone), _) => Some(lone),
            (None, other) => other.filter(|claim| claim.vote.is_some()),
        };
        let Some(mut claim) = claim.map(Claim::beside_current_term) else {
            let words = format!("raftlog cannot read the vote in {}", row.words());
            return self.doubt = Some(Doubt::misfit(Subject::Vote, words));
        };
        if let Some((_, other)) = votes.find(|(_, other)| Standing::of(other) == Standing::of(row))
        {
            claim = claim.doubted(format!("{} is also plausible", other.words()));
        }
        if row.has_loose_name() {
            claim = claim.doubted(LOOSE_NAME);
        }
        self.claims.push((*at, claim));
        if let Some((at, row)) = rows.iter().find(|(_, row)| row.topic == Some(Topic::VoteTerm)) {
            match lone_term(row, context) {
                Some(claim) => self.claims.push((*at, claim.beside_current_term())),
                None => {
                    let words =
                        format!("raftlog cannot read the term of the vote in {}", row.words());
                    self.doubt = Some(Doubt::misfit(Subject::Vote, words));
                }
            }
        }
    }
}

const LOOSE_NAME: &str = "that name may mean something else";
const MAY_BE_DATA: &str = "that row may belong to the state machine";

/// How far the place and the name of a row speak for it. The highest is the likeliest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Standing {
    is_no_data: bool,
    has_exact_name: bool,
    is_named_term: bool,
    is_in_record_table: bool,
    is_of_raft: bool,
}

impl Standing {
    fn of(row: &Small<'_>) -> Standing {
        Standing {
            is_no_data: !row.may_be_data(),
            has_exact_name: !row.has_loose_name(),
            is_named_term: row.topic == Some(Topic::Term),
            is_in_record_table: row.is_in_record_table,
            is_of_raft: row.is_of_raft,
        }
    }
}

/// A row that may hold the current term, by its position among the rows.
struct TermRow<'r> {
    at: usize,
    row: &'r Small<'r>,
    claim: Claim,
}

/// The rows that are wanted and can be read as a term, the likeliest first.
fn term_rows<'r>(
    rows: &[&'r Small<'r>],
    context: Context,
    is_wanted: impl Fn(&Small<'_>) -> bool,
) -> Vec<TermRow<'r>> {
    let read = |(at, row): (usize, &'r Small<'r>)| {
        let claim = match row.topic {
            Some(Topic::VoteTerm) => None,
            Some(Topic::Term) => by_names(row, context)
                .or_else(|| lone_term(row, context))
                .or_else(|| by_shape(row, context)),
            _ => by_names(row, context).or_else(|| by_shape(row, context)),
        };
        claim.filter(|claim| claim.term.is_some()).map(|claim| TermRow { at, row, claim })
    };
    let mut wanted: Vec<_> =
        rows.iter().copied().enumerate().filter(|(_, it)| is_wanted(it)).collect();
    wanted.sort_by_key(|(_, row)| std::cmp::Reverse(Standing::of(row)));
    let mut found: Vec<_> = wanted.into_iter().take(TRIED_ROWS_MAX).filter_map(read).collect();
    found.sort_by_key(|it| (std::cmp::Reverse(Standing::of(it.row)), it.claim.doubt.is_some()));
    found
}

/// The position of the row with the current term, and its reading.
fn current_term(rows: &[&Small<'_>], context: Context) -> Option<(usize, Claim)> {
    let mut found = term_rows(rows, context, |row| row.is_named_for_vote());
    if found.iter().all(|it| it.claim.is_implausible(context)) {
        // A term that is too low for the log is wrong, but still the term.
        let low = term_rows(rows, Context { term_min: 1, ..context }, |it| it.is_named_for_vote());
        found.splice(..0, low.into_iter().filter(|it| it.claim.doubt.is_none()));
        found.dedup_by_key(|it| it.at);
    }
    if found.iter().all(|it| it.row.may_be_data()) {
        let mut unnamed = term_rows(rows, context, |row| row.is_unexplained() && !row.is_blank());
        for TermRow { claim, .. } in &mut unnamed {
            if claim.vote.is_none() || !claim.has_names() {
                *claim = claim.clone().doubted("no key or field name confirms this");
            }
        }
        found.splice(..0, unnamed);
    }
    let (TermRow { at, row, claim }, others) = found.split_first()?;
    let is_rival = |other: &&TermRow<'_>| {
        let is_as_good = Standing::of(other.row) == Standing::of(row)
            && (claim.vote.is_some() || other.claim.vote.is_none());
        let is_later = other.claim.term > claim.term && other.claim.has_names();
        is_as_good || is_later && !other.row.may_be_data()
    };
    let has_state_elsewhere = || rows.iter().any(|it| it.is_unexplained() && !it.is_blank());
    let claim = match others.iter().find(is_rival) {
        Some(rival) => claim.clone().doubted(format!("{} is also plausible", rival.row.words())),
        None if row.has_loose_name() => claim.clone().doubted(LOOSE_NAME),
        None if row.may_be_data() && has_state_elsewhere() => claim.clone().doubted(MAY_BE_DATA),
        None => claim.clone(),
    };
    Some((*at, claim))
}

/// Guesses that the only row `beside` the term whose name says nothing is the vote.
fn unnamed_vote<'r>(
    beside: impl Iterator<Item = (usize, &'r Small<'r>)>,
    context: Context,
) -> Option<(usize, Claim)> {
    let mut unnamed = beside.filter(|(_, row)| row.topic.is_none() && !row.is_blank());
    let ((at, row), None) = (unnamed.next()?, unnamed.next()) else { return None };
    let is_own_id = Words::of(row.name.as_bytes()).says_node();
    let claim = lone_vote(row, context).filter(|_| row.is_in_record_table && !is_own_id)?;
    Some((at, claim.doubted("no key or field name confirms this")))
}

/// The parses in the family of the entries, if there are any. A number in digits is always one.
fn in_family<T>(mut all: Vec<(Family, T)>, context: Context) -> Vec<(Family, T)> {
    let is_own = |family: Family| match (context.family, family) {
        (Some(Family::Varint), Family::Bincode) => true,
        (own, _) => own == Some(family),
    };
    if all.iter().any(|(family, _)| is_own(*family)) {
        all.retain(|(family, _)| is_own(*family) || *family == Family::Tree(Syntax::Json));
    }
    all.sort_by_key(|(family, _)| {
        (*family != Family::Tree(Syntax::Json), matches!(family, Family::Tree(_)), *family)
    });
    all
}

/// The items that fill a record alone, the likeliest first.
pub fn lone_items(
    row: &Small<'_>,
    context: Context,
    is_wanted: impl Fn(&Item) -> bool,
) -> Vec<Item> {
    let only = |parse: Parse| {
        let [item] = <[Item; 1]>::try_from(parse.items).ok()?;
        // `option` reads the same bytes, and also a record without a value.
        let is_like_option = item.field.steps.contains(&Step::Some) && !item.is_optional;
        (!is_like_option && is_wanted(&item)).then_some((parse.family, item))
    };
    let all = in_family(lone_parses(row).into_iter().filter_map(only).collect(), context);
    all.into_iter().map(|(_, item)| item).collect()
}

/// Reads a record that holds nothing but a term.
fn lone_term(row: &Small<'_>, context: Context) -> Option<Claim> {
    let is_typed = !row.is_encoded_by_program();
    // A lone number that is too low for the log is wrong, but still the term.
    let term_min = if is_typed { 0 } else { context.term_min };
    let is_term =
        |item: &Item| item.counter().is_some_and(|term| (term_min..TERM_END).contains(&term));
    let mut all = lone_items(row, context, is_term);
    let is_near = |item: &Item| item.counter().is_some_and(|term| context.may_have_reached(term));
    let is_far = !is_typed && !all.iter().any(is_near);
    all.retain(|item| is_far || is_typed || is_near(item));
    let best = all.first()?;
    let claim = Claim::default().with_term(&best.field, best.counter()?);
    // A single digit is a number of about 50 in other encodings.
    let has_no_single_bytes =
        matches!(context.family, Some(Family::Tree(Syntax::Json) | Family::Little | Family::Big));
    let is_json = Family::of(&best.field) == Some(Family::Tree(Syntax::Json))
        && (has_no_single_bytes || context.term_near.is_some_and(|near| near < 10));
    // The number 0 does not show its byte order.
    let rival = all.iter().find(|it| {
        it.value != best.value && !is_json || it.width().is_some() && it.field != best.field
    });
    Some(match rival {
        Some(rival) => claim.doubted(format!(
            "another encoding would give {} (`{}` in a layout file)",
            value_words(&rival.value),
            rival.field
        )),
        None if is_far => claim.doubted(FAR_ABOVE),
        None => claim,
    })
}

const FAR_ABOVE: &str = "that term is far above the terms of the entries";

/// Reads a record that holds a candidate, but no term.
fn lone_vote(row: &Small<'_>, context: Context) -> Option<Claim> {
    let vote = |item: &Item| Claim::default().with_vote(&item.field, &item.value);
    if let [Parse { family: Family::Typed, items, .. }] = &parses(row)[..] {
        // Beside a name, a number is not the candidate. It may be the term of the vote, but a vote that
        // counts for the current term is the safe reading.
        let mut names = items.iter().filter(|item| item.counter().is_none());
        return match (&items[..], names.next(), names.next()) {
            ([only], ..) => Some(vote(only).doubting_zero()),
            (_, Some(name), None) => Some(vote(name)),
            _ => None,
        };
    }
    let mut all = lone_items(row, context, |_| true);
    let is_bare = |item: &Item| item.form() == Some(Form::Rest);
    if row.value.is_empty() || is_text(&row.value) || is_binary_id(&row.value) {
        // Text is a name, unless it is JSON or begins with its length. A single letter may be a number.
        let is_json = |item: &Item| Family::of(&item.field) == Some(Family::Tree(Syntax::Json));
        let has_length = |item: &Item| matches!(item.form(), Some(Form::Text(_)));
        let is_in_family = |item: &Item| {
            let is_framed = matches!(context.family, Some(Family::Tree(_))) || row.value.len() == 1;
            is_framed && Family::of(&item.field) == context.family
        };
        let has_tag = |item: &Item| item.is_optional && !is_bare(item);
        all.retain(|item| is_json(item) || has_length(item) || is_in_family(item) || has_tag(item));
        if all.is_empty() {
            let rest = Field::from(vec![Step::Plain(Form::Rest)]);
            return Some(
                Claim::default().with_vote(&rest, &rest.read(&row.of, &row.value)?.into_owned()),
            );
        }
    } else if all.iter().any(|item| !is_bare(item)) {
        all.retain(|item| !is_bare(item));
    }
    // Of the two byte orders, the one with a small number is the program's.
    let is_small = |item: &Item| item.value.as_u64().is_none_or(|id| id < TERM_END);
    if all.iter().any(is_small) {
        all.retain(is_small);
    }
    all.sort_by_key(|item| (!item.is_optional, item.width().is_some_and(|width| width < 4)));
    let best = all.first()?;
    let is_rival = |it: &&Item| {
        it.value != best.value && (best.value != Value::None || it.value != Value::Number(0))
    };
    Some(match all.iter().find(is_rival) {
        Some(rival) => vote(best).doubted(format!(
            "another encoding would give {} (`{}` in a layout file)",
            value_words(&rival.value),
            rival.field
        )),
        None => vote(best).doubting_zero(),
    })
}
