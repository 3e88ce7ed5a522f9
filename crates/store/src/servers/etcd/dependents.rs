//! Finds the requests that would end otherwise without an earlier one. Each write takes the next revision,
//! so without it every later revision is lower by one, and a condition that names one fails.

use crate::servers::etcd::request::{Keys, Operation, operations};
use crate::servers::undo::{Dependents, Skipped};
use raftlog_model::bytes::fields;

/// The fields of the requests that switch authentication, or change users and roles.
const AUTH_REQUESTS: std::ops::RangeInclusive<u64> = 1000..=1299;
/// The field of the request that sets or ends an alarm.
const ALARM: u64 = 10;

/// Whether a request changes which others are refused.
fn changes_rules(request: &[u8]) -> bool {
    let mut numbers = fields(request).map_while(Result::ok).map(|(number, _)| number);
    numbers.any(|number| number == ALARM || AUTH_REQUESTS.contains(&number))
}

pub(super) fn of(skipped: &Skipped<'_>) -> Dependents {
    let (payload, earlier_revision) = (skipped.payload.to_vec(), skipped.earlier_revision);
    if changes_rules(&payload) {
        return Box::new(|later| changes_rules(later) || !operations(later).is_empty());
    }
    Box::new(move |later| {
        let skipped = operations(&payload);
        operations(later).into_iter().any(|it| depends(it, &skipped, earlier_revision))
    })
}

fn depends(later: Operation<'_>, skipped: &[Operation<'_>], earlier_revision: u64) -> bool {
    // No entry says which keys go with a lease.
    let revokes = skipped.iter().any(|it| matches!(it, Operation::RevokeLease));
    let written = || skipped.iter().filter_map(|it| it.written_keys());
    let changes = |keys: Keys<'_>| revokes || written().any(|it| it.overlaps(keys));
    let shifts = |revision| (revokes || written().next().is_some()) && revision > earlier_revision;
    let grants =
        |lease| skipped.iter().any(|it| matches!(it, Operation::GrantLease(id) if *id == lease));
    match later {
        Operation::Compare(keys, revision) => changes(keys) || shifts(revision),
        Operation::Read(revision) => shifts(revision),
        Operation::Put { key, lease, needs_key, .. } => {
            grants(lease) || (revokes && lease != 0) || (needs_key && changes(Keys::one(key)))
        }
        // A put takes its key off the lease that it had, and the log need not show which that was.
        Operation::RevokeLease => skipped.iter().any(|it| matches!(it, Operation::Put { .. })),
        // The id of a lease can be used again only once it is revoked.
        Operation::GrantLease(lease) => revokes || grants(lease),
        Operation::Delete(_) => false,
    }
}
