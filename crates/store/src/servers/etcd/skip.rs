//! Which requests of etcd do the same without an earlier one. Each write takes the next revision, so
//! without it every later revision is lower by one, and a request that names one means another moment.

use crate::servers::decoders::ETCD;
use crate::servers::etcd::request::{Keys, Operation, bytes_in, number_in, operations};
use crate::servers::undo::{IsIndependent, Skipped};

// Fields of `raft_internal.proto` and `rpc.proto`.
const V2: u64 = 2;
const RANGE: u64 = 3;
const PUT: u64 = 4;
const DELETE_RANGE: u64 = 5;
const TXN: u64 = 6;
const COMPACTION: u64 = 7;
const LEASE_GRANT: u64 = 8;
const LEASE_REVOKE: u64 = 9;
const ALARM: u64 = 10;
const LEASE_CHECKPOINT: u64 = 11;
const AUTH_FIRST: u64 = 1000;
const AUTH_LAST: u64 = 1299;
const CLUSTER_VERSION_SET: u64 = 1300;
const MEMBER_ATTRIBUTES_SET: u64 = 1301;
const DOWNGRADE_INFO_SET: u64 = 1302;
const COMPACTED_REVISION: u64 = 1;
const HEADER: u64 = 100;
const USER: u64 = 2;

#[derive(Clone, Copy)]
enum Subject {
    Keys,
    Leases,
    Compaction,
    /// Alarms, users and roles. They read no key, but decide which requests are refused.
    Rules,
    /// The v2 store, and the attributes and versions of the members.
    Cluster,
    Unknown,
}

fn subject(request: &[u8]) -> Subject {
    let is_read_whole = !operations(request).iter().any(|it| matches!(it, Operation::TooDeep));
    match (ETCD.request_type)(request).and_then(|it| it.number) {
        Some(RANGE | PUT | DELETE_RANGE | TXN) if is_read_whole => Subject::Keys,
        Some(COMPACTION) => Subject::Compaction,
        Some(LEASE_GRANT | LEASE_REVOKE | LEASE_CHECKPOINT) => Subject::Leases,
        Some(ALARM | AUTH_FIRST..=AUTH_LAST) => Subject::Rules,
        Some(V2 | CLUSTER_VERSION_SET | MEMBER_ATTRIBUTES_SET | DOWNGRADE_INFO_SET) => {
            Subject::Cluster
        }
        _ => Subject::Unknown,
    }
}

pub(super) fn independent_of(skipped: &Skipped<'_>) -> IsIndependent {
    use Subject::{Cluster, Compaction, Keys, Leases, Rules};
    let (payload, earlier_revision) = (skipped.payload.to_vec(), skipped.earlier_revision);
    let skipped = subject(&payload);
    Box::new(move |later| match (skipped, subject(later)) {
        (Keys, Keys | Leases) => ignores(later, &operations(&payload), earlier_revision),
        (Keys, Compaction) => bytes_in(later, COMPACTION)
            .is_some_and(|it| number_in(it, COMPACTED_REVISION) <= earlier_revision),
        (Leases | Compaction, Keys) => operations(later).into_iter().all(reads_nothing),
        (Keys | Leases | Compaction, Rules | Cluster) | (Rules, Cluster) => true,
        _ => false,
    })
}

fn reads_nothing(operation: Operation<'_>) -> bool {
    matches!(operation, Operation::Put { lease: 0, needs_key: false, .. } | Operation::Delete(_))
}

/// Whether `later` reads neither the keys that `skipped` writes nor a revision that it shifts.
fn ignores(later: &[u8], skipped: &[Operation<'_>], earlier_revision: u64) -> bool {
    let written = || skipped.iter().filter_map(|it| it.written_keys());
    let are_untouched = |keys: Keys<'_>| !written().any(|it| it.overlaps(keys));
    let is_unshifted = |revision| revision <= earlier_revision || written().next().is_none();
    // A put takes its key off the lease that it had, and the log need not show which that was.
    let may_leave_lease = skipped.iter().any(|it| matches!(it, Operation::Put { .. }));
    // To use or revoke a lease, a user needs the right to write every key that it holds.
    let has_user = bytes_in(later, HEADER).and_then(|it| bytes_in(it, USER)).is_some();
    operations(later).into_iter().all(|operation| match operation {
        Operation::Compare(keys, revision) => are_untouched(keys) && is_unshifted(revision),
        Operation::Read(revision) => is_unshifted(revision),
        Operation::Put { lease: 1.., .. } | Operation::RevokeLease if has_user => false,
        Operation::Put { key, needs_key, .. } => !needs_key || are_untouched(Keys::one(key)),
        Operation::RevokeLease => !may_leave_lease,
        Operation::GrantLease | Operation::Delete(_) => true,
        Operation::TooDeep => false,
    })
}
