//! Evaluates the conditions of a transaction.

use std::cmp::Ordering;
use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::servers::etcd::keys::lease_of;
use crate::servers::etcd::request::{self, Condition, Operand};
use crate::servers::keys::{Cause, Command, Doubt, Keys, Record, Span, Truth, Value};

pub(super) fn span_of(keys: request::Keys<'_>) -> Span<'_> {
    match keys.end {
        [] => Span::One(keys.first),
        [0] => Span::From(keys.first),
        end => Span::Between(keys.first, end),
    }
}

/// `revision_doubt` says why records have a slack, if any do.
pub(super) fn holds(
    condition: Condition<'_>,
    keys: &Keys,
    command: &Command<'_>,
    revision_doubt: Option<Doubt>,
) -> Result<Truth, StoreError> {
    let (mut for_all, mut has_key) = (Truth::Yes, Truth::No);
    keys.each(span_of(condition.keys), &mut |_, record| {
        has_key = has_key.or(Record::exists(Some(&record)));
        for_all = for_all.and(match record.doubt {
            Some(doubt) => Truth::Maybe(doubt),
            None => holds_for(condition, &record, command, revision_doubt)?,
        });
        Ok(if for_all == Truth::No { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    if !keys.is_complete(span_of(condition.keys))? {
        return Ok(for_all.and(Truth::Maybe(Doubt::GAP)));
    }
    // Without a key, every number is 0, but no value is equal or unequal to anything.
    match (has_key, condition.operand) {
        (Truth::No, Operand::Value(_)) => Ok(Truth::No),
        (Truth::No, _) => holds_for(condition, &Record::new(Value::InState(0), 0), command, None),
        _ => Ok(for_all),
    }
}

fn holds_for(
    condition: Condition<'_>,
    record: &Record,
    command: &Command<'_>,
    revision_doubt: Option<Doubt>,
) -> Result<Truth, StoreError> {
    // The verdict for a number of which only the bounds are known.
    let between = |lowest: u64, highest: u64, operand: u64, doubt: Option<Doubt>| {
        let [low, high] = [lowest, highest].map(|it| it.cast_signed().cmp(&operand.cast_signed()));
        let orders = [Ordering::Less, Ordering::Equal, Ordering::Greater].into_iter();
        let mut possible = orders.filter(|it| (low..=high).contains(it));
        let verdict = condition.accepts(low);
        match possible.all(|it| condition.accepts(it) == verdict) {
            true => verdict.into(),
            false => doubt.map_or(command.maybe(Cause::Unrecorded), Truth::Maybe),
        }
    };
    let with_slack = |revision: u64| revision.saturating_add(record.slack);
    Ok(match (condition.operand, record.past_doubt) {
        (Operand::Version(operand) | Operand::Created(operand), doubt @ Some(_)) => {
            between(1, with_slack(record.changed), operand, doubt)
        }
        (Operand::Version(operand), None) => between(record.count, record.count, operand, None),
        (Operand::Created(operand), None) => {
            between(record.created, with_slack(record.created), operand, revision_doubt)
        }
        (Operand::Changed(operand), _) => {
            between(record.changed, with_slack(record.changed), operand, revision_doubt)
        }
        (Operand::Lease(operand), _) => between(lease_of(record), lease_of(record), operand, None),
        (Operand::Value(operand), _) => {
            let ignores_order =
                condition.accepts(Ordering::Less) == condition.accepts(Ordering::Greater);
            let order = match record.size_bytes.cmp(&(operand.len() as u64)) {
                order if order.is_ne() && ignores_order => order,
                _ => (command.read_value)(record)?.as_slice().cmp(operand),
            };
            condition.accepts(order).into()
        }
        (Operand::Unknown, _) => command.maybe(Cause::UnknownRequest),
    })
}
