//! Reads term and vote in a record whose fields have no names.

use std::ptr;

use crate::formats::redb::described::field::{Field, Form, Step, Value};
use crate::formats::redb::described::find::entries::TERM_END;
use crate::formats::redb::described::find::gather::Small;
use crate::formats::redb::described::find::marks::TELLING_INDEX_MIN;
use crate::formats::redb::described::find::parts::{Family, Item, Parse, parses};
use crate::formats::redb::described::find::vote::{
    Claim, Context, FAR_ABOVE, USUAL_ID_MAX, in_family,
};
use crate::formats::redb::described::layout::Role;
use crate::formats::redb::described::records::candidate_of;

/// A reading of term and vote by their positions.
struct Shaped {
    claim: Claim,
    node: Item,
    shape: Shape,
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
    fn all_of(parse: &Parse, context: Context) -> Vec<Shaped> {
        let term_of = |item: &Item| {
            item.counter()
                .filter(|it| !item.is_optional && (context.term_min..TERM_END).contains(it))
        };
        let is_commit = |term: &Item, item: &Item| {
            let (first, last) =
                context.bounds.map_or((0, u64::MAX), |it| (it.first().0, it.last().0));
            let is_in_log =
                |index: u64| index == 0 || (first.saturating_sub(1)..=last).contains(&index);
            item.form() == term.form()
                && !(item.may_be_flag && item.form().is_none())
                // `Some(0)` has the same bytes as the index 1 before an absent `Option`.
                && !(item.is_optional && item.counter() == Some(0))
                && item.counter().is_some_and(is_in_log)
        };
        let shaped = |shape, term: &Item, node: &Item, more: Option<(Role, &Item)>| {
            let mut claim = Claim::default()
                .with_term(&term.field, term_of(term)?)
                .with_vote(&node.field, &node.value);
            // An application of raft-rs may store the commit index only when it votes.
            let is_of_library =
                shape == Shape::WithCommit && node.counter().is_some() && !context.has_own_messages;
            // The application's own message need not have that field at all.
            let is_left_out =
                |item: &Item| parse.family == Family::Protobuf && item.counter() == Some(0);
            match more {
                Some((Role::Commit, item)) if !is_of_library && is_left_out(item) => {}
                Some((Role::Commit, item)) if !is_of_library && may_be_counter(item, context) => {
                    claim = claim.with(Role::Commit, &Field::unknown());
                }
                Some((role, item)) => claim = claim.with(role, &item.field),
                None => {}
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
            let name_of = |item: &Item| match more {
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
                has_unknown_prefix: parse.has_unknown_prefix,
            })
        };
        let is_like_raft_rs = |node: &Item| {
            parse.family == Family::Protobuf && node.counter().is_some_and(|id| id <= USUAL_ID_MAX)
        };
        // Beside entries in protobuf, a commit index outside the log is a fault, and no other field.
        let is_hard_state =
            |node: &Item| context.family == Some(Family::Protobuf) && is_like_raft_rs(node);
        let of_node = |node: &Item, plain| if node.is_optional { Shape::Optional } else { plain };
        let found = match &parse.items[..] {
            [term, node] => vec![
                shaped(of_node(node, Shape::Pair), term, node, None),
                shaped(Shape::Reordered, node, term, None),
            ],
            [term, node, last] => vec![
                shaped(of_node(node, Shape::Granted), term, node, Some((Role::Granted, last)))
                    .filter(|_| last.may_be_flag),
                shaped(of_node(node, Shape::WithCommit), term, node, Some((Role::Commit, last)))
                    .filter(|_| is_commit(term, last) || is_hard_state(node)),
                shaped(Shape::Reordered, node, term, Some((Role::Commit, last)))
                    .filter(|_| is_commit(node, last)),
                shaped(Shape::Reordered, term, last, Some((Role::Commit, node)))
                    .filter(|_| is_commit(term, node) && !is_like_raft_rs(node)),
            ],
            [term, node, commit, applied]
                if is_commit(term, commit) && is_commit(term, applied) =>
            {
                vec![shaped(of_node(node, Shape::Pair), term, node, Some((Role::Commit, commit)))]
            }
            _ => Vec::new(),
        };
        found.into_iter().flatten().collect()
    }

    /// Whether no other record of a Raft node has this shape. Two plain numbers may be anything.
    fn is_telling(&self) -> bool {
        let has_name = matches!(self.node.value, Value::Bytes(_));
        !self.has_unknown_prefix && (self.shape < Shape::Pair || has_name)
    }

    fn id(&self) -> u128 {
        if let Value::Number(id) = self.node.value { id } else { 0 }
    }

    /// How `rival` differs from this reading, although both give the same term and vote.
    fn difference_from(&self, rival: &Shaped) -> String {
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

    /// Whether `other` is a reading that a person would weigh against this one.
    fn is_rivalled_by(&self, other: &Shaped, context: Context) -> bool {
        let in_bincode = |it: &Shaped| {
            it.claim
                .fields
                .iter()
                .map(|(role, field)| (*role, field.in_bincode()))
                .collect::<Vec<_>>()
        };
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
        let is_far_fetched = other.shape == Shape::Reordered
            && self.is_telling()
            && !(is_swapped && other.claim.term <= context.term_near.map(|near| near + 2))
            && (other.id() >= self.id() || self.shape < Shape::WithCommit)
            || self.claim.vote == Some(Value::None)
                && other.node.value == Value::Number(0)
                && other.shape != Shape::Granted
            || is_same && other.shape == Shape::WithCommit && self.shape < Shape::WithCommit;
        // What follows term and vote may be a flag or a commit index of 0 or 1, which matters little.
        in_bincode(self).get(..2) != in_bincode(other).get(..2)
            && !is_shifted
            && !is_settled_by_entries
            && !is_far_fetched
    }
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
pub(super) fn by_shape(row: &Small<'_>, context: Context) -> Option<Claim> {
    let of_parse = |parse: &Parse| {
        let family = parse.family;
        Shaped::all_of(parse, context).into_iter().map(move |shaped| (family, shaped))
    };
    let mut all: Vec<(Family, Shaped)> = parses(row).iter().flat_map(of_parse).collect();
    // Such a message is also a row of varints that begins with the term 8.
    let is_of_raft_rs = |(family, shaped): &(Family, Shaped)| {
        *family == Family::Protobuf && shaped.shape == Shape::WithCommit
    };
    let may_be_protobuf = context.family.is_none_or(|family| family == Family::Protobuf);
    if may_be_protobuf && row.is_hard_state_of_raft_rs() && all.iter().any(is_of_raft_rs) {
        // A message of the application's own may have its commit index in the place of the vote.
        all.retain(|reading| {
            let (family, shaped) = reading;
            is_of_raft_rs(reading)
                || *family == Family::Protobuf && shaped.order.first() == Some(&"term")
        });
    }
    let term_width =
        |it: &Shaped| match it.claim.fields.first().and_then(|(_, field)| field.steps.last()) {
            Some(Step::Plain(Form::Number(number))) => number.width(),
            _ => None,
        };
    // Unusual readings count only if there is no usual one.
    let is_near = |it: &Shaped| it.claim.term.is_some_and(|term| context.may_have_reached(term));
    let is_shifted = |term: u64| term > 0 && term.is_multiple_of(256);
    let has_flag = |it: &Shaped| it.claim.fields.iter().any(|(role, _)| *role == Role::Granted);
    let usual: [&dyn Fn(&Shaped) -> bool; 7] = [
        &is_near,
        // Every vote of openraft ends with its flag.
        &|it| context.codec.is_none() || has_flag(it),
        &|it| !it.claim.term.is_some_and(is_shifted),
        &|it| !it.has_unknown_prefix,
        &|it| it.node.width().is_none_or(|width| width >= 4),
        &|it| term_width(it) != Some(4),
        &|it| it.node.form() != Some(Form::Rest),
    ];
    for is_usual in usual {
        if all.iter().any(|(_, it)| is_usual(it)) {
            all.retain(|(_, it)| is_usual(it));
        }
    }
    // Bytes are a whole list or message by chance far less often than they are a row of numbers.
    let is_framed = |family: &Family| matches!(family, Family::Tree(_) | Family::Protobuf);
    let is_positional = context.family.is_some_and(|family| !is_framed(&family));
    let is_alien = !is_positional
        && !all.iter().any(|(family, _)| is_framed(family))
        && parses(row).iter().any(|parse| is_framed(&parse.family));
    let mut all: Vec<Shaped> = in_family(all, context).into_iter().map(|(_, it)| it).collect();
    all.sort_by_key(|it| {
        let is_of_openraft = it.shape == Shape::Granted && context.has_leader == Some(true);
        let is_blank_id = it.node.value == Value::Number(0) && it.shape == Shape::Optional;
        let is_message = Family::of(&it.node.field) == Some(Family::Protobuf);
        (
            !it.is_telling(),
            !is_message,
            it.id() >= 256,
            !is_of_openraft,
            is_blank_id,
            it.shape,
            it.node.width() == Some(16),
        )
    });
    let best = all.first()?;
    let claim = best.claim.clone();
    let of_codec = context.codec.and_then(|codec| codec.hard_state(&row.value)?);
    let is_confirmed = of_codec.is_some_and(|hard| {
        hard.term.map(|term| term.0) == claim.term
            && hard.vote.and_then(|vote| vote.candidate)
                == claim.vote.clone().and_then(candidate_of)
    });
    Some(match all.iter().find(|other| best.is_rivalled_by(other, context)) {
        _ if is_confirmed && best.is_telling() => claim,
        Some(rival) if rival.claim.words() != claim.words() => {
            claim.doubted(format!("the same bytes may also mean {}", rival.claim.words()))
        }
        Some(rival)
            if claim.term.map(u128::from) == Some(best.id()) && best.order != rival.order =>
        {
            let why = format!(
                "term and vote are both {}, so their order is unknown: term then vote, or vote then term",
                best.id()
            );
            claim.doubted(why)
        }
        Some(rival) => claim.doubted(best.difference_from(rival)),
        None if !is_near(best) => claim.doubted(FAR_ABOVE),
        None if is_alien || !best.is_telling() => {
            claim.doubted("the meaning of these numbers cannot be confirmed")
        }
        None => claim,
    })
}
