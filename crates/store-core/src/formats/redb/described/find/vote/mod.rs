//! Finds the current term and the vote among the records of a group.
//!
//! 1. The current term is in the likeliest row that is named for a term or a vote. If there is no such
//!    row, or only rows that may be application data, rows without a meaningful name among Raft's state
//!    are preferred ([`current_term`]).
//! 2. If that row has no vote, the vote is in another row that is named for it. If no group has such a
//!    row, it is guessed to be the only row beside the term whose name means nothing.
//!
//! A row is read by the names of its fields (`named`), as a single value, or by the order of its values
//! (`shaped`). A reading is certain if exact field names, a single value or a distinctive shape leave no
//! second reading. Everything else is a guess.

mod named;
mod shaped;

use std::cmp::Reverse;

use super::entries::{TERM_END, USUAL_TERM_END};
use super::gather::RecordRow;
use super::parts::{Family, Item, Parse, is_binary_id, is_text, lone_parses, parses, prefer};
use crate::codec::ValueCodec;
use crate::formats::redb::described::field::{Field, Form, Step, Syntax, Value};
use crate::formats::redb::described::holds_number;
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::described::reading::{Doubt, Subject};
use crate::formats::redb::described::records::value_words;
use crate::formats::redb::described::rival_terms::{ELECTIONS_MAX, LastEntry, rival_of_term};
use crate::formats::redb::words::Topic;
use named::by_names;
use raftlog_model::{IndexRange, SharedSort};
use shaped::by_shape;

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
    /// Whether an entry names the node that proposed it, as in openraft. `None` if no entry shows that.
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
    /// Whether elections without a winner can have led to this term.
    fn may_have_reached(self, term: u64) -> bool {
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
    fn field(&self, wanted: Role) -> Option<&Field> {
        self.fields.iter().find(|(role, _)| *role == wanted).map(|(_, field)| field)
    }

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
        for (role, field) in &mut self.fields {
            if *role == Role::Vote {
                field.none = Some(none);
            }
        }
        if self.vote == Some(Value::Number(none)) {
            self.vote = Some(Value::None);
        }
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

    pub fn has_names(&self) -> bool {
        self.fields.iter().all(|(_, field)| field.is_named())
    }

    /// Marks the claim as a guess. The first reason is kept.
    fn doubted(self, why: impl Into<String>) -> Claim {
        Claim { doubt: self.doubt.or(Some(why.into())), ..self }
    }

    /// A plain 0 may be a node, or the program's way to say that it has not voted.
    fn doubting_zero(self) -> Claim {
        let has_tag = matches!(self.vote_step(), Some(Step::Optional(_)));
        if self.vote == Some(Value::Number(0)) && !has_tag {
            return self
                .with_none(0)
                .doubted("the 0 that it takes for \"no vote\" may also be a node id");
        }
        self
    }

    /// The step that reads the value of the vote.
    fn vote_step(&self) -> Option<&Step> {
        self.field(Role::Vote)?.steps.last()
    }

    /// The first letter of a text, such as a magic number, reads as a term, and the rest as a name.
    fn doubting_letter(self) -> Claim {
        let has_short_term = matches!(
            self.field(Role::CurrentTerm).and_then(Family::of),
            Some(Family::Varint | Family::Bincode)
        );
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
        let Some(Step::Plain(Form::Bytes(_)) | Step::Optional(Form::Bytes(_))) = self.vote_step()
        else {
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
            self.field(Role::CurrentTerm).is_some_and(|term| term.steps.contains(&Step::Some));
        if (has_word && !is_text) || has_last_index || (is_purged && has_optional_term) {
            return self.doubted("these bytes may also be several other values");
        }
        self
    }

    /// Without names, only a Raft library says which of two plausible numbers in `row` is the term.
    fn doubting_second_term(self, row: &RecordRow<'_>, context: Context) -> Claim {
        let is_message = row.is_hard_state_of_raft_rs()
            && self.field(Role::CurrentTerm).is_some_and(Field::is_protobuf);
        let is_of_raft_rs =
            is_message || context.is_of_raft_rs && self.field(Role::Commit).is_some();
        let has_entries_of_openraft = context.codec.is_some() || context.has_leader == Some(true);
        let is_of_openraft = has_entries_of_openraft && self.field(Role::Granted).is_some();
        // The terms of the entries are known only for the first group, which therefore decides.
        let is_later_group = context.term_near.is_none() && context.has_leader.is_some();
        if is_of_raft_rs || is_of_openraft || is_later_group {
            return self;
        }
        let index = context.bounds.map_or(0, |bounds| bounds.last().0);
        let last = LastEntry { index, term: context.term_min };
        match rival_of_term(&self.fields, &row.of, &row.value, last) {
            Some(rival) => {
                self.doubted(format!("another number in it, {rival}, could be the term too"))
            }
            None => self,
        }
    }

    /// Turns the term of this claim into the term of the vote, because another record has the current term.
    fn beside_current_term(mut self) -> Claim {
        for (role, _) in &mut self.fields {
            if *role == Role::CurrentTerm {
                *role = Role::VoteTerm;
            }
        }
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
    /// The claim with the current term comes first.
    pub claims: Vec<(usize, Claim)>,
    pub doubt: Option<Doubt>,
    /// Whether the vote is guessed to be in a row whose name says nothing.
    pub has_unnamed_vote: bool,
}

impl Votes {
    pub fn term(&self) -> Option<u64> {
        self.claims.first().and_then(|(_, claim)| claim.term)
    }

    pub fn find(rows: &[&RecordRow<'_>], context: Context) -> Votes {
        let mut votes = Votes::default();
        let Some(mut term) = current_term(rows, context) else { return votes };
        term.claim = term.claim.doubting_raw_id(context).doubting_second_term(term.row, context);
        if context.bounds.is_none() && is_text(&term.row.value) {
            term.claim = term.claim.doubting_letter();
        }
        votes.claims.push((term.at, term.claim.clone()));
        if term.claim.vote.is_none() {
            votes.add_separate_vote(rows, &term, context);
        }
        let guess = votes.claims.iter().find_map(|(at, claim)| {
            let why = claim.doubt.as_ref()?;
            let place = rows.get(*at)?.words();
            let words = format!(
                "raftlog cannot confirm what the {place} contains: it guesses {}, but {why}",
                claim.words()
            );
            let is_implausible = claim.is_implausible(context);
            Some(Doubt { is_implausible, ..Doubt::guess(Subject::Vote, words) })
        });
        votes.doubt = votes.doubt.or(guess);
        votes
    }

    /// Looks for the vote in the other `rows`, because the row of the current `term` has none.
    fn add_separate_vote(
        &mut self,
        rows: &[&RecordRow<'_>],
        term: &TermRow<'_>,
        mut context: Context,
    ) {
        // The types of redb, and a single byte, say nothing about the program's serialiser.
        if term.row.is_encoded_by_program() && term.row.value.len() > 1 {
            context.family =
                term.claim.field(Role::CurrentTerm).and_then(Family::of).or(context.family);
        }
        // The vote may be from an earlier term.
        context.term_min = 0;
        let others = rows.iter().copied().enumerate().filter(|(at, _)| *at != term.at);
        let mut named = Vec::from_iter(others.clone().filter(|(_, row)| row.is_named_for_vote()));
        named.order_by_key(|(_, row)| Reverse(Standing::of(row)));
        self.add_named_vote(&named, term.claim.term.unwrap_or_default(), context);
        // A group that has not voted may lack the named row that the other groups have.
        if self.claims.len() == 1 && self.doubt.is_none() && !context.has_named_candidate {
            let beside = others.filter(|(_, row)| row.table.name == term.row.table.name);
            self.claims.extend(unnamed_vote(beside, context));
            self.has_unnamed_vote = self.claims.len() > 1;
        }
        for (at, claim) in self.claims.iter_mut().skip(1) {
            let Some(row) = rows.get(*at) else { continue };
            let is_beside_term = row.table.name == term.row.table.name;
            if !is_beside_term && row.may_be_data() {
                *claim = claim.clone().doubted(MAY_BE_DATA);
            }
            // A table such as `hard_state` may have any further row beside the term.
            if is_beside_term && row.has_borrowed_topic() {
                *claim = claim.clone().doubted(NO_NAME);
            }
        }
    }

    /// Adds the likeliest of the `rows` that is named for a vote, and the row with the term of that vote.
    fn add_named_vote(&mut self, rows: &[(usize, &RecordRow<'_>)], current: u64, context: Context) {
        let mut votes = rows
            .iter()
            .filter(|(_, row)| matches!(row.topic, Some(Topic::Vote | Topic::HardState)));
        let Some((at, row)) = votes.next() else { return };
        let with_own_term = by_names(row, context)
            .or_else(|| by_shape(row, context).filter(|claim| claim.term <= Some(current)));
        let claim = match (lone_vote(row, context), with_own_term) {
            (_, Some(named)) if named.has_names() && named.vote.is_some() => Some(named),
            (Some(lone), _) => Some(lone),
            (None, other) => other.filter(|claim| claim.vote.is_some()),
        };
        let Some(mut claim) = claim.map(Claim::beside_current_term) else {
            let words = format!("raftlog cannot read the vote in {}", row.words());
            self.doubt = Some(Doubt::misfit(Subject::Vote, words));
            return;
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

// Reasons why a claim is only a guess.
const NO_NAME: &str = "no key or field name confirms this";
const FAR_ABOVE: &str = "that term is far above the terms of the entries";
const LOOSE_NAME: &str = "that name may mean something else";
const MAY_BE_DATA: &str = "that row may belong to the state machine";

/// How strongly the table and the name of a row suggest that it holds the term or the vote. The first
/// field that differs decides, and the highest standing is the likeliest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Standing {
    is_no_data: bool,
    has_exact_name: bool,
    is_named_term: bool,
    is_in_record_table: bool,
    is_of_raft: bool,
}

impl Standing {
    fn of(row: &RecordRow<'_>) -> Standing {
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
    row: &'r RecordRow<'r>,
    claim: Claim,
}

/// The rows that are wanted and can be read as a term, the likeliest first.
fn term_rows<'r>(
    rows: &[&'r RecordRow<'r>],
    context: Context,
    is_wanted: impl Fn(&RecordRow<'_>) -> bool,
) -> Vec<TermRow<'r>> {
    let mut wanted =
        Vec::from_iter(rows.iter().copied().enumerate().filter(|(_, row)| is_wanted(row)));
    wanted.order_by_key(|(_, row)| Reverse(Standing::of(row)));
    let mut found = Vec::new();
    for (at, row) in wanted.into_iter().take(TRIED_ROWS_MAX) {
        let claim = match row.topic {
            Some(Topic::VoteTerm) => None,
            Some(Topic::Term) => by_names(row, context)
                .or_else(|| lone_term(row, context))
                .or_else(|| by_shape(row, context)),
            _ => by_names(row, context).or_else(|| by_shape(row, context)),
        };
        if let Some(claim) = claim
            && claim.term.is_some()
        {
            found.push(TermRow { at, row, claim });
        }
    }
    found.order_by_key(|term| (Reverse(Standing::of(term.row)), term.claim.doubt.is_some()));
    found
}

/// The row with the current term, and its reading.
fn current_term<'r>(rows: &[&'r RecordRow<'r>], context: Context) -> Option<TermRow<'r>> {
    let mut found = term_rows(rows, context, |row| row.is_named_for_vote());
    if found.iter().all(|term| term.claim.is_implausible(context)) {
        // A term that is too low for the log is wrong, but still the term.
        let low =
            term_rows(rows, Context { term_min: 1, ..context }, |row| row.is_named_for_vote());
        found.splice(..0, low.into_iter().filter(|term| term.claim.doubt.is_none()));
        found.dedup_by_key(|term| term.at);
    }
    if found.iter().all(|term| term.row.may_be_data()) {
        let mut unnamed = term_rows(rows, context, |row| row.is_unexplained() && !row.is_blank());
        for TermRow { claim, .. } in &mut unnamed {
            if claim.vote.is_none() || !claim.has_names() {
                *claim = claim.clone().doubted(NO_NAME);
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
    let has_state_elsewhere = || rows.iter().any(|row| row.is_unexplained() && !row.is_blank());
    let claim = match others.iter().find(is_rival) {
        Some(rival) => claim.clone().doubted(format!("{} is also plausible", rival.row.words())),
        None if row.has_loose_name() => claim.clone().doubted(LOOSE_NAME),
        None if row.may_be_data() && has_state_elsewhere() => claim.clone().doubted(MAY_BE_DATA),
        None => claim.clone(),
    };
    Some(TermRow { at: *at, row, claim })
}

/// Guesses that the only row `beside` the term whose name says nothing is the vote.
fn unnamed_vote<'r>(
    beside: impl Iterator<Item = (usize, &'r RecordRow<'r>)>,
    context: Context,
) -> Option<(usize, Claim)> {
    let mut unnamed = beside.filter(|(_, row)| row.topic.is_none() && !row.is_blank());
    let ((at, row), None) = (unnamed.next()?, unnamed.next()) else { return None };
    if !row.is_in_record_table || row.is_own_id() {
        return None;
    }
    Some((at, lone_vote(row, context)?.doubted(NO_NAME)))
}

/// Keeps the `readings` in the family of the entries, if there are any, and sorts them by family.
/// Readings in JSON always remain and come first, because any program may write a number in digits.
fn prefer_family<T>(
    readings: &mut Vec<T>,
    of_entries: Option<Family>,
    family_of: fn(&T) -> Family,
) {
    const JSON: Family = Family::Tree(Syntax::Json);
    let is_own = |family| {
        of_entries == Some(family)
            || of_entries == Some(Family::Varint) && family == Family::Bincode
    };
    if readings.iter().map(family_of).any(is_own) {
        readings.retain(|reading| is_own(family_of(reading)) || family_of(reading) == JSON);
    }
    readings.order_by_key(|reading| {
        let family = family_of(reading);
        (family != JSON, matches!(family, Family::Tree(_)), family)
    });
}

/// The wanted readings of a record as a single value, the likeliest first. `family` is that of the entries.
pub fn lone_items(
    row: &RecordRow<'_>,
    family: Option<Family>,
    is_wanted: impl Fn(&Item) -> bool,
) -> Vec<Item> {
    let mut parses = lone_parses(row);
    parses.retain(|parse| {
        let [item] = &parse.items[..] else { return false };
        // `option` reads the same bytes, and also a record without a value.
        let is_like_option = item.field.steps.contains(&Step::Some) && !item.is_optional;
        !is_like_option && is_wanted(item)
    });
    prefer_family(&mut parses, family, |parse| parse.family);
    parses.into_iter().flat_map(|parse| parse.items).collect()
}

/// Reads a record that holds nothing but a term.
fn lone_term(row: &RecordRow<'_>, context: Context) -> Option<Claim> {
    let is_typed = !row.is_encoded_by_program();
    // A lone number that is too low for the log is wrong, but still the term.
    let term_min = if is_typed { 0 } else { context.term_min };
    let is_term =
        |item: &Item| item.counter().is_some_and(|term| (term_min..TERM_END).contains(&term));
    let mut all = lone_items(row, context.family, is_term);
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
    let rival = all.iter().find(|other| {
        other.value != best.value && !is_json
            || other.width().is_some() && other.field != best.field
    });
    Some(match rival {
        Some(rival) => claim.doubted(other_encoding(rival)),
        None if is_far => claim.doubted(FAR_ABOVE),
        None => claim,
    })
}

fn other_encoding(rival: &Item) -> String {
    format!(
        "another encoding would give {} (`{}` in a layout file)",
        value_words(&rival.value),
        rival.field
    )
}

/// Reads a record that holds the node that was voted for, but no term.
fn lone_vote(row: &RecordRow<'_>, context: Context) -> Option<Claim> {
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
    let mut all = lone_items(row, context.family, |_| true);
    let is_bare = |item: &Item| item.form() == Some(Form::Rest);
    if row.value.is_empty() || is_text(&row.value) || is_binary_id(&row.value) {
        // Text is a name, unless it is JSON or begins with its length. A single letter may be a number.
        let is_framed = matches!(context.family, Some(Family::Tree(_))) || row.value.len() == 1;
        all.retain(|reading| {
            let family = Family::of(&reading.field);
            let is_json = family == Some(Family::Tree(Syntax::Json));
            let has_length = matches!(reading.form(), Some(Form::Text(_)));
            let has_tag = reading.is_optional && !is_bare(reading);
            is_json || has_length || has_tag || is_framed && family == context.family
        });
        if all.is_empty() {
            let rest = Field::from(vec![Step::Plain(Form::Rest)]);
            return Some(
                Claim::default().with_vote(&rest, &rest.read(&row.of, &row.value)?.into_owned()),
            );
        }
    } else {
        prefer(&mut all, |reading| !is_bare(reading));
    }
    // Of the two byte orders, the one with a small number is the program's.
    prefer(&mut all, |reading| reading.value.as_u64().is_none_or(|id| id < TERM_END));
    all.order_by_key(|item| (!item.is_optional, item.width().is_some_and(|width| width < 4)));
    let best = all.first()?;
    let is_rival = |other: &&Item| {
        other.value != best.value && (best.value != Value::None || other.value != Value::Number(0))
    };
    Some(match all.iter().find(is_rival) {
        Some(rival) => vote(best).doubted(other_encoding(rival)),
        None => vote(best).doubting_zero(),
    })
}
