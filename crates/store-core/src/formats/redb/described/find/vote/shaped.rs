//! Reads term and vote in a record whose fields have no names.
//!
//! 1. List every reading: each way to parse the bytes, in each [`Shape`] that fits the values.
//! 2. Drop the unusual readings, as long as a usual reading remains.
//! 3. Prefer the family of the entries, and take the likeliest reading.
//! 4. The result is certain if its shape is distinctive and a codec of openraft confirms it. Otherwise it
//!    is a guess if another reading rivals it, if its term is far too high, or if its bytes may well
//!    be something else.

use std::ptr;

use super::{Claim, Context, FAR_ABOVE, USUAL_ID_MAX, prefer_family};
use crate::formats::redb::described::field::{Field, Form, Value};
use crate::formats::redb::described::find::entries::{TERM_END, width};
use crate::formats::redb::described::find::gather::RecordRow;
use crate::formats::redb::described::find::marks::TELLING_INDEX_MIN;
use crate::formats::redb::described::find::parts::{Family, Item, Parse, parses, prefer};
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::described::records::candidate_of;
use raftlog_model::SharedSort;

/// A reading of term and vote by their positions.
struct Shaped {
    claim: Claim,
    /// The value that is read as the vote.
    node: Item,
    shape: Shape,
    family: Family,
    /// The names of the term, the vote and the commit index, in the order of the record.
    order: Vec<&'static str>,
    has_unknown_prefix: bool,
}

/// The order of the values in a record, the likeliest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Shape {
    /// Term, `Option` of a node, and perhaps a flag or the commit index: the Raft paper, and openraft
    /// with one leader in a term.
    Optional,
    /// Term, node and flag: openraft.
    Granted,
    /// Term, node and commit index: raft-rs.
    WithCommit,
    /// Term and node.
    Pair,
    /// The node comes first or last.
    Reordered,
}

impl Shaped {
    /// Every reading of the values in `parse`.
    fn all_of(parse: &Parse, context: Context) -> Vec<Shaped> {
        let mut found = Vec::new();
        let mut add = |shape, term, node, third| {
            found.extend(Shaped::new(parse, context, shape, term, node, third))
        };
        let shape_of = |node: &Item, plain| if node.is_optional { Shape::Optional } else { plain };
        match &parse.items[..] {
            [first, second] => {
                add(shape_of(second, Shape::Pair), first, second, None);
                add(Shape::Reordered, second, first, None);
            }
            [first, second, third] => {
                if third.may_be_flag {
                    add(
                        shape_of(second, Shape::Granted),
                        first,
                        second,
                        Some((Role::Granted, third)),
                    );
                }
                let is_like_raft_rs = parse.family == Family::Protobuf
                    && second.counter().is_some_and(|id| id <= USUAL_ID_MAX);
                // Beside entries in protobuf, a commit index outside the log is a fault, and no other field.
                let is_hard_state = is_like_raft_rs && context.family == Some(Family::Protobuf);
                let commit = Some((Role::Commit, third));
                if is_hard_state || may_be_index(third, first, context) {
                    add(shape_of(second, Shape::WithCommit), first, second, commit);
                }
                if may_be_index(third, second, context) {
                    add(Shape::Reordered, second, first, commit);
                }
                if may_be_index(second, first, context) && !is_like_raft_rs {
                    add(Shape::Reordered, first, third, Some((Role::Commit, second)));
                }
            }
            [term, node, commit, applied]
                if may_be_index(commit, term, context) && may_be_index(applied, term, context) =>
            {
                add(shape_of(node, Shape::Pair), term, node, Some((Role::Commit, commit)));
            }
            _ => {}
        }
        found
    }

    /// Reads `term`, `node` and a `third` value of `parse` in these roles. `None` if `term` cannot be the
    /// current term.
    fn new(
        parse: &Parse,
        context: Context,
        shape: Shape,
        term: &Item,
        node: &Item,
        third: Option<(Role, &Item)>,
    ) -> Option<Shaped> {
        let number = term.counter()?;
        if term.is_optional || !(context.term_min..TERM_END).contains(&number) {
            return None;
        }
        let mut claim =
            Claim::default().with_term(&term.field, number).with_vote(&node.field, &node.value);
        // An application of raft-rs may store the commit index only when it votes.
        let is_of_library =
            shape == Shape::WithCommit && node.counter().is_some() && !context.has_own_messages;
        if let Some((role, third)) = third {
            let needs_proof = role == Role::Commit && !is_of_library;
            // The application's own message need not have that field at all.
            let is_left_out = parse.family == Family::Protobuf && third.counter() == Some(0);
            let is_proven = !is_left_out && !may_be_counter(third, context);
            if !needs_proof || is_proven {
                claim = claim.with(role, &third.field);
            } else if !is_left_out {
                claim = claim.with(role, &Field::unknown());
            }
        }
        // A list in JSON, msgpack or CBOR does not show an `Option` that has a value.
        let may_be_option = matches!(parse.family, Family::Tree(_))
            && node.counter() != Some(0)
            && !context.is_of_raft_rs;
        let claim = match shape {
            Shape::WithCommit if !may_be_option => claim.with_none(0),
            Shape::WithCommit | Shape::Granted => claim,
            _ => claim.doubting_zero(),
        };
        let name_of = |item: &Item| match third {
            _ if ptr::eq(item, term) => Some("term"),
            _ if ptr::eq(item, node) => Some("vote"),
            Some((Role::Commit, commit)) if ptr::eq(item, commit) => Some("commit index"),
            _ => None,
        };
        Some(Shaped {
            order: parse.items.iter().filter_map(name_of).collect(),
            claim,
            node: node.clone(),
            shape,
            family: parse.family,
            has_unknown_prefix: parse.has_unknown_prefix,
        })
    }

    fn has_near_term(&self, context: Context) -> bool {
        self.claim.term.is_some_and(|term| context.may_have_reached(term))
    }

    /// The sort key by which the likeliest reading comes first.
    fn rank(&self, context: Context) -> impl Ord + use<> {
        let is_message = Family::of(&self.node.field) == Some(Family::Protobuf);
        let is_of_openraft = self.shape == Shape::Granted && context.has_leader == Some(true);
        let is_blank_id = self.node.value == Value::Number(0) && self.shape == Shape::Optional;
        (
            !self.is_distinctive(),
            !is_message,
            self.id() >= 256,
            !is_of_openraft,
            is_blank_id,
            self.shape,
            self.node.width() == Some(16),
        )
    }

    /// Whether the codec of the entries decodes the same term and vote in `row`.
    fn is_confirmed_by_codec(&self, row: &RecordRow<'_>, context: Context) -> bool {
        let Some(hard) = context.codec.and_then(|codec| codec.hard_state(&row.value)?) else {
            return false;
        };
        hard.term.map(|term| term.0) == self.claim.term
            && hard.vote.and_then(|vote| vote.candidate)
                == self.claim.vote.clone().and_then(candidate_of)
    }

    /// Whether no other record of a Raft node has this shape. Two plain numbers may be anything.
    fn is_distinctive(&self) -> bool {
        let has_name = matches!(self.node.value, Value::Bytes(_));
        !self.has_unknown_prefix && (self.shape < Shape::Pair || has_name)
    }

    /// The id of the node, or 0 if that is not a number.
    fn id(&self) -> u128 {
        if let Value::Number(id) = self.node.value { id } else { 0 }
    }

    /// Tells the user how `rival` differs from this reading.
    fn difference_from(&self, rival: &Shaped) -> String {
        if rival.claim.words() != self.claim.words() {
            return format!("the same bytes may also mean {}", rival.claim.words());
        }
        if self.claim.term.map(u128::from) == Some(self.id()) && self.order != rival.order {
            return format!(
                "term and vote are both {}, so their order is unknown: term then vote, or vote then term",
                self.id()
            );
        }
        let common_count = self.order.len().min(rival.order.len());
        for count in 2..=common_count {
            let [own, other] = [self, rival].map(|shaped| {
                Vec::from_iter(shaped.order.iter().copied().take(count)).join(" then ")
            });
            if own != other {
                return format!("the order of the values may be {own}, or {other}");
            }
        }
        format!("the vote may also have another encoding (`{}` in a layout file)", rival.node.field)
    }

    /// Whether `other` is a different and plausible reading, which makes this reading a guess.
    fn is_rivalled_by(&self, other: &Shaped, context: Context) -> bool {
        let is_same = (self.claim.term, &self.claim.vote) == (other.claim.term, &other.claim.vote);
        // One byte too many or too few makes a small number large.
        let is_shifted = self.id() > 0 && other.id() / 256 >= self.id();
        let is_settled_by_entries = match context.has_leader {
            Some(true) => self.shape == Shape::Granted && (is_same || other.id() == 0),
            Some(false) => other.shape == Shape::Granted && is_same,
            None => false,
        };
        // Nodes have smaller numbers than commit indexes, and a blank node is no vote.
        let is_swapped =
            self.shape == Shape::WithCommit && other.claim.term.map(u128::from) == Some(self.id());
        let is_plausible_swap =
            is_swapped && other.claim.term <= context.term_near.map(|near| near.saturating_add(2));
        let has_unlikely_order = other.shape == Shape::Reordered
            && self.is_distinctive()
            && !is_plausible_swap
            && (other.id() >= self.id() || self.shape < Shape::WithCommit);
        let reads_none_as_zero = self.claim.vote == Some(Value::None)
            && other.node.value == Value::Number(0)
            && other.shape != Shape::Granted;
        let only_adds_commit =
            is_same && other.shape == Shape::WithCommit && self.shape < Shape::WithCommit;
        let is_far_fetched = has_unlikely_order || reads_none_as_zero || only_adds_commit;
        !self.term_and_vote().eq(other.term_and_vote())
            && !is_shifted
            && !is_settled_by_entries
            && !is_far_fetched
    }

    /// The fields of term and vote, with varints spelled as in bincode. What follows them may be a flag or
    /// a commit index of 0 or 1, which matters little.
    fn term_and_vote(&self) -> impl Iterator<Item = Field> {
        self.claim.fields.iter().take(2).map(|(_, field)| field.in_bincode())
    }
}

/// Whether `item` may be a commit index or an applied index: it has the form of `term`, and is 0, an
/// index in the log, or the index before the log.
fn may_be_index(item: &Item, term: &Item, context: Context) -> bool {
    let Some(index) = item.counter() else { return false };
    let is_in_log = context.bounds.is_none_or(|bounds| {
        (bounds.first().0.saturating_sub(1)..=bounds.last().0).contains(&index)
    });
    let is_boolean = item.may_be_flag && item.form().is_none();
    // `Some(0)` has the same bytes as the index 1 before an absent `Option`.
    let is_plausible = if index == 0 { !item.is_optional } else { is_in_log };
    item.form() == term.form() && !is_boolean && is_plausible
}

/// Whether the end of the log fails to show that a number is the commit index. A version, a counter, and
/// a field that a message does not have, all read as an index near 0.
fn may_be_counter(item: &Item, context: Context) -> bool {
    /// A young node may not have committed its first entries yet.
    const USUAL_LAG_MAX: u64 = 8;
    let Some(index) = item.counter() else { return false };
    let (first, last) = context.bounds.map_or((0, 0), |bounds| (bounds.first().0, bounds.last().0));
    let is_purged = index < first.saturating_sub(1);
    let lags_far = index < last / 4 && last - index > USUAL_LAG_MAX;
    // Every small number is near the end of a very short log.
    let is_small = index < TELLING_INDEX_MIN && index != last;
    is_purged || lags_far || is_small
}

/// Reads a record that holds a term and a node without names.
pub(super) fn by_shape(row: &RecordRow<'_>, context: Context) -> Option<Claim> {
    let parses = parses(row);
    let mut readings =
        Vec::from_iter(parses.iter().flat_map(|parse| Shaped::all_of(parse, context)));
    prefer_raft_rs(&mut readings, row, context);
    prefer_usual(&mut readings, context);
    // Bytes are a whole list or message by chance far less often than they are a row of numbers. So if
    // they are one, but it has no reading, the row of numbers is suspect.
    let may_be_other_structure = context.family.is_none_or(Family::is_framed)
        && !readings.iter().any(|reading| reading.family.is_framed())
        && parses.iter().any(|parse| parse.family.is_framed());
    prefer_family(&mut readings, context.family, |reading| reading.family);
    readings.order_by_key(|reading| reading.rank(context));

    let best = readings.first()?;
    let claim = best.claim.clone();
    if best.is_distinctive() && best.is_confirmed_by_codec(row, context) {
        return Some(claim);
    }
    Some(match readings.iter().find(|other| best.is_rivalled_by(other, context)) {
        Some(rival) => claim.doubted(best.difference_from(rival)),
        None if !best.has_near_term(context) => claim.doubted(FAR_ABOVE),
        None if may_be_other_structure || !best.is_distinctive() => {
            claim.doubted("the meaning of these numbers cannot be confirmed")
        }
        None => claim,
    })
}

/// A HardState of raft-rs is also a row of varints that begins with the term 8. If `row` is such a
/// HardState, only its readings as a message remain.
fn prefer_raft_rs(readings: &mut Vec<Shaped>, row: &RecordRow<'_>, context: Context) {
    if context.family.is_none_or(|family| family == Family::Protobuf)
        && row.is_hard_state_of_raft_rs()
        && readings
            .iter()
            .any(|reading| reading.family == Family::Protobuf && reading.shape == Shape::WithCommit)
    {
        // A message of the application's own may have its commit index in the place of the vote, so
        // every reading that begins with the term remains.
        readings.retain(|reading| {
            reading.family == Family::Protobuf && reading.order.first() == Some(&"term")
        });
    }
}

/// Drops the unusual readings. The earlier tests weigh more, and no test drops the last reading.
fn prefer_usual(readings: &mut Vec<Shaped>, context: Context) {
    prefer(readings, |reading| reading.has_near_term(context));
    // Every vote of openraft ends with its flag.
    if context.codec.is_some() {
        prefer(readings, |reading| reading.claim.field(Role::Granted).is_some());
    }
    // A term that is read at a wrong offset is a multiple of 256.
    prefer(readings, |reading| {
        !reading.claim.term.is_some_and(|term| term > 0 && term.is_multiple_of(256))
    });
    prefer(readings, |reading| !reading.has_unknown_prefix);
    prefer(readings, |reading| reading.node.width().is_none_or(|width| width >= 4));
    prefer(readings, |reading| reading.claim.field(Role::CurrentTerm).and_then(width) != Some(4));
    prefer(readings, |reading| reading.node.form() != Some(Form::Rest));
}
