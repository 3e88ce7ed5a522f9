//! Reads a request, with the exact bytes of its keys and values. The field numbers are those of
//! `api/etcdserverpb/rpc.proto` and `raft_internal.proto`.
//!
//! [`Request`] keeps the structure, which a replay needs. [`operations`] is its flat view, for code that has no
//! state in which to evaluate a condition.

use crate::formats::etcd_wal::values::Alarm;
use raftlog_model::bytes::{Field, fields};

/// Transactions may be nested. Each level counts against `--max-txn-ops`, whose default this is.
const DEPTH_MAX: usize = 128;
/// etcd refuses a longer lease.
const LEASE_SECONDS_MAX: i64 = 9_000_000_000;

// The fields of a `RequestOp`.
const RANGE: u64 = 1;
const PUT: u64 = 2;
const DELETE: u64 = 3;
const TRANSACTION: u64 = 4;
// The fields of an `InternalRaftRequest`.
const V2_REQUEST: u64 = 2;
const RANGE_REQUEST: u64 = 3;
const PUT_REQUEST: u64 = 4;
const DELETE_REQUEST: u64 = 5;
const TRANSACTION_REQUEST: u64 = 6;
const COMPACTION_REQUEST: u64 = 7;
const GRANT_REQUEST: u64 = 8;
const REVOKE_REQUEST: u64 = 9;
const ALARM_REQUEST: u64 = 10;
const CHECKPOINT_REQUEST: u64 = 11;
const HEADER: u64 = 100;
/// The status of authentication, a login, and the reads of users and roles.
const AUTH_READS: [u64; 6] = [1012, 1013, 1102, 1106, 1107, 1202];
/// The version, the attributes of a member, a downgrade, and its test.
const CLUSTER_REQUESTS: [u64; 4] = [1300, 1301, 1302, 9900];
// The fields of a `TxnRequest`.
const CONDITION: u64 = 1;
const ON_SUCCESS: u64 = 2;
const ON_FAILURE: u64 = 3;

pub(crate) fn bytes_in(message: &[u8], number: u64) -> Option<&[u8]> {
    repeated(message, number).next()
}

pub(crate) fn repeated(message: &[u8], number: u64) -> impl Iterator<Item = &[u8]> {
    fields(message).map_while(Result::ok).filter_map(move |field| match field {
        (found, Field::Bytes(bytes)) if found == number => Some(bytes),
        _ => None,
    })
}

/// 0 if it is absent.
pub(crate) fn number_in(message: &[u8], number: u64) -> u64 {
    let found = fields(message).map_while(Result::ok).find_map(|field| match field {
        (found, Field::Number(value)) if found == number => Some(value),
        _ => None,
    });
    found.unwrap_or_default()
}

/// One key, or those from `first` up to but without `end`.
#[derive(Clone, Copy)]
pub(crate) struct Keys<'r> {
    pub first: &'r [u8],
    pub end: &'r [u8],
}

impl<'r> Keys<'r> {
    pub fn one(key: &'r [u8]) -> Keys<'r> {
        Keys { first: key, end: &[] }
    }

    pub fn of(message: &'r [u8], [first, end]: [u64; 2]) -> Keys<'r> {
        Keys {
            first: bytes_in(message, first).unwrap_or_default(),
            end: bytes_in(message, end).unwrap_or_default(),
        }
    }

    pub fn contains(self, key: &[u8]) -> bool {
        match self.end {
            [] => key == self.first,
            [0] => key >= self.first,
            end => self.first <= key && key < end,
        }
    }

    pub fn overlaps(self, other: Keys<'_>) -> bool {
        self.contains(other.first) || other.contains(self.first)
    }
}

/// Who has sent a request. Without authentication, both parts are empty.
#[derive(Clone, Copy)]
pub(crate) struct Sender<'r> {
    pub user: &'r [u8],
    /// The revision of the users and roles at which its token was checked.
    pub auth_revision: u64,
}

impl Sender<'_> {
    pub fn of(request: &[u8]) -> Sender<'_> {
        let header = bytes_in(request, HEADER).unwrap_or_default();
        Sender {
            user: bytes_in(header, 2).unwrap_or_default(),
            auth_revision: number_in(header, 3),
        }
    }
}

/// The command in an entry.
#[derive(Clone, Copy)]
pub(crate) enum Request<'r> {
    Keys(Step<'r>),
    /// Drops the values that were replaced up to this revision.
    Compact(u64),
    /// It is not valid if etcd refuses its id or its time to live.
    GrantLease {
        id: u64,
        is_valid: bool,
    },
    /// Also written when a lease expires.
    RevokeLease(u64),
    /// Records how long leases have left.
    Checkpoint,
    Alarm {
        alarm: Alarm,
        is_raised: bool,
    },
    Auth(AuthChange<'r>),
    /// Reads alarms, users or roles, or logs in.
    ReadRules,
    /// The v2 store, and the attributes and versions of the members.
    Cluster,
    Unknown,
}

/// A request on keys, alone or in a transaction.
#[derive(Clone, Copy)]
pub(crate) enum Step<'r> {
    /// Reads this revision, or the newest if that is 0.
    Range(Keys<'r>, u64),
    Put(Put<'r>),
    Delete {
        keys: Keys<'r>,
        returns_old: bool,
    },
    Transaction(Transaction<'r>),
    /// A step of an unknown kind, or a transaction that is nested too deeply.
    Unreadable,
}

#[derive(Clone, Copy)]
pub(crate) struct Put<'r> {
    pub key: &'r [u8],
    /// `None` keeps the old one.
    pub value: Option<&'r [u8]>,
    pub lease: u64,
    pub keeps_lease: bool,
    pub returns_old: bool,
}

impl Put<'_> {
    /// Whether it fails for a key that is missing.
    pub fn needs_key(self) -> bool {
        self.value.is_none() || self.keeps_lease
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Transaction<'r> {
    message: &'r [u8],
    depth: usize,
}

#[derive(Clone, Copy)]
pub(crate) enum Part<'r> {
    Condition(Condition<'r>),
    /// A step of the branch for conditions that hold, or of the other one.
    Step {
        on_success: bool,
        step: Step<'r>,
    },
}

/// It must hold for each of its keys.
#[derive(Clone, Copy)]
pub(crate) struct Condition<'r> {
    pub keys: Keys<'r>,
    pub operand: Operand<'r>,
    /// The number of its `CompareResult`.
    relation: u64,
}

/// What a condition compares, and with what.
#[derive(Clone, Copy)]
pub(crate) enum Operand<'r> {
    Version(u64),
    Created(u64),
    Changed(u64),
    Value(&'r [u8]),
    Lease(u64),
    Unknown,
}

impl Condition<'_> {
    /// Whether it holds for a key whose own side compares like this with the operand.
    pub fn accepts(self, order: std::cmp::Ordering) -> bool {
        match self.relation {
            0 => order.is_eq(),
            1 => order.is_gt(),
            2 => order.is_lt(),
            3 => order.is_ne(),
            _ => true,
        }
    }
}

/// A request that may change the users or the roles, or turns authentication on or off.
#[derive(Clone, Copy)]
pub(crate) enum AuthChange<'r> {
    Enable,
    Disable,
    AddUser(&'r [u8]),
    DeleteUser(&'r [u8]),
    ChangePassword(&'r [u8]),
    GrantRole {
        user: &'r [u8],
        role: &'r [u8],
    },
    RevokeRole {
        user: &'r [u8],
        role: &'r [u8],
    },
    AddRole(&'r [u8]),
    DeleteRole(&'r [u8]),
    /// The permission is an encoded `authpb.Permission`.
    GrantPermission {
        role: &'r [u8],
        permission: Option<&'r [u8]>,
    },
    RevokePermission {
        role: &'r [u8],
        keys: Keys<'r>,
    },
}

impl<'r> AuthChange<'r> {
    fn read(number: u64, message: &'r [u8]) -> Option<AuthChange<'r>> {
        let [name, second] = [1, 2].map(|field| bytes_in(message, field).unwrap_or_default());
        Some(match number {
            1000 => AuthChange::Enable,
            1011 => AuthChange::Disable,
            1100 => AuthChange::AddUser(name),
            1101 => AuthChange::DeleteUser(name),
            1103 => AuthChange::ChangePassword(name),
            1104 => AuthChange::GrantRole { user: name, role: second },
            1105 => AuthChange::RevokeRole { user: name, role: second },
            1200 => AuthChange::AddRole(name),
            1201 => AuthChange::DeleteRole(name),
            1203 => AuthChange::GrantPermission { role: name, permission: bytes_in(message, 2) },
            1204 => AuthChange::RevokePermission { role: name, keys: Keys::of(message, [2, 3]) },
            _ => return None,
        })
    }
}

impl<'r> Request<'r> {
    pub fn read(request: &'r [u8]) -> Request<'r> {
        let body = fields(request).map_while(Result::ok).find_map(|field| match field {
            (number, Field::Bytes(message)) if number != HEADER => Some((number, message)),
            _ => None,
        });
        let Some((number, message)) = body else { return Request::Unknown };
        let outermost = |kind| Request::Keys(Step::read(kind, message, 0));
        match number {
            RANGE_REQUEST => outermost(RANGE),
            PUT_REQUEST => outermost(PUT),
            DELETE_REQUEST => outermost(DELETE),
            TRANSACTION_REQUEST => outermost(TRANSACTION),
            COMPACTION_REQUEST => Request::Compact(number_in(message, 1)),
            GRANT_REQUEST => {
                let (seconds, id) = (number_in(message, 1).cast_signed(), number_in(message, 2));
                Request::GrantLease { id, is_valid: id != 0 && seconds <= LEASE_SECONDS_MAX }
            }
            REVOKE_REQUEST => Request::RevokeLease(number_in(message, 1)),
            CHECKPOINT_REQUEST => Request::Checkpoint,
            ALARM_REQUEST => {
                let [action, member, kind] = [1, 2, 3].map(|field| number_in(message, field));
                // The action 1 activates an alarm, and 2 deactivates it.
                match Alarm::of(kind, member).filter(|_| matches!(action, 1 | 2)) {
                    Some(alarm) => Request::Alarm { alarm, is_raised: action == 1 },
                    None => Request::ReadRules,
                }
            }
            _ if AUTH_READS.contains(&number) => Request::ReadRules,
            _ if number == V2_REQUEST || CLUSTER_REQUESTS.contains(&number) => Request::Cluster,
            _ => AuthChange::read(number, message).map_or(Request::Unknown, Request::Auth),
        }
    }
}

impl<'r> Step<'r> {
    /// `kind` is the number of the field in a `RequestOp`.
    fn read(kind: u64, message: &'r [u8], depth: usize) -> Step<'r> {
        match kind {
            RANGE => Step::Range(Keys::of(message, [1, 2]), number_in(message, 4)),
            PUT => Step::Put(put(message)),
            DELETE => Step::Delete {
                keys: Keys::of(message, [1, 2]),
                returns_old: number_in(message, 3) != 0,
            },
            TRANSACTION if depth < DEPTH_MAX => Step::Transaction(Transaction { message, depth }),
            _ => Step::Unreadable,
        }
    }
}

impl<'r> Transaction<'r> {
    /// Its conditions, and the steps of both branches.
    pub fn parts(self) -> impl Iterator<Item = Part<'r>> {
        fields(self.message).map_while(Result::ok).filter_map(move |field| match field {
            (CONDITION, Field::Bytes(test)) => Some(Part::Condition(condition(test))),
            (branch @ (ON_SUCCESS | ON_FAILURE), Field::Bytes(inner)) => {
                let (kind, Field::Bytes(inner)) = fields(inner).next()?.ok()? else { return None };
                let step = Step::read(kind, inner, self.depth + 1);
                Some(Part::Step { on_success: branch == ON_SUCCESS, step })
            }
            _ => None,
        })
    }
}

/// One part of a request. Both branches of a transaction count, as the log does not say which was taken.
#[derive(Clone, Copy)]
pub(crate) enum Operation<'r> {
    /// Without a value it keeps the old one. `needs_key` is set if it fails for a key that is missing.
    Put {
        key: &'r [u8],
        value: Option<&'r [u8]>,
        lease: u64,
        needs_key: bool,
    },
    Delete(Keys<'r>),
    /// A condition, with the revision that it names, or 0.
    Compare(Keys<'r>, u64),
    /// A read of this revision, or of the newest if that is 0.
    Read(u64),
    GrantLease,
    RevokeLease,
    /// See [`Step::Unreadable`].
    TooDeep,
}

impl<'r> Operation<'r> {
    /// Whether it can make a revision.
    pub fn may_write(self) -> bool {
        matches!(self, Operation::Put { .. } | Operation::Delete(_) | Operation::RevokeLease)
    }

    pub fn written_keys(self) -> Option<Keys<'r>> {
        match self {
            Operation::Put { key, .. } => Some(Keys::one(key)),
            Operation::Delete(keys) => Some(keys),
            _ => None,
        }
    }
}

pub(crate) fn operations(request: &[u8]) -> Vec<Operation<'_>> {
    let mut found = Vec::new();
    match Request::read(request) {
        Request::Keys(step) => flatten(step, &mut found),
        Request::GrantLease { .. } => found.push(Operation::GrantLease),
        Request::RevokeLease(_) => found.push(Operation::RevokeLease),
        _ => {}
    }
    found
}

fn flatten<'r>(step: Step<'r>, found: &mut Vec<Operation<'r>>) {
    match step {
        Step::Range(_, revision) => found.push(Operation::Read(revision)),
        Step::Put(put @ Put { key, value, lease, .. }) => {
            found.push(Operation::Put { key, value, lease, needs_key: put.needs_key() });
        }
        Step::Delete { keys, .. } => found.push(Operation::Delete(keys)),
        Step::Unreadable => found.push(Operation::TooDeep),
        Step::Transaction(transaction) => transaction.parts().for_each(|part| match part {
            Part::Step { step, .. } => flatten(step, found),
            Part::Condition(Condition { keys, operand, .. }) => found.push(match operand {
                Operand::Created(it) | Operand::Changed(it) => Operation::Compare(keys, it),
                _ => Operation::Compare(keys, 0),
            }),
        }),
    }
}

/// Whether `request` is a transaction without conditions that only puts.
pub(super) fn is_batch_of_puts(request: &[u8]) -> bool {
    let is_put = |operation: &[u8]| matches!(fields(operation).next(), Some(Ok((PUT, _))));
    bytes_in(request, TRANSACTION_REQUEST).is_some_and(|transaction| {
        fields(transaction)
            .all(|field| matches!(field, Ok((ON_SUCCESS, Field::Bytes(it))) if is_put(it)))
    })
}

/// The key and the revision, if `request` only puts a key on the condition that it was last changed at that
/// revision, and nothing else in it can fail. Kubernetes updates its objects like this.
pub(super) fn swap(request: &[u8]) -> Option<(&[u8], u64)> {
    let (mut condition, mut written) = (None, None);
    for field in fields(bytes_in(request, TRANSACTION_REQUEST)?) {
        match field.ok()? {
            (CONDITION, Field::Bytes(it)) if condition.is_none() => condition = Some(it),
            (ON_SUCCESS, Field::Bytes(it)) if written.is_none() => written = Some(only(it, PUT)?),
            (ON_FAILURE, Field::Bytes(it)) if only(it, RANGE).is_some() => {}
            _ => return None,
        }
    }
    let Put { key, value: Some(_), lease: 0, keeps_lease: false, .. } = put(written?) else {
        return None;
    };
    // The target is `MOD`. The result is `EQUAL`, which is 0 and so left out.
    match fields(condition?).take(4).collect::<Result<Vec<_>, _>>().ok()?.as_slice() {
        [
            (2, Field::Number(2)),
            (3, Field::Bytes(compared)),
            (6, Field::Number(revision @ 1..)),
        ] if *compared == key => Some((key, *revision)),
        _ => None,
    }
}

/// The message in a `RequestOp` that has only the field `kind`.
fn only(operation: &[u8], kind: u64) -> Option<&[u8]> {
    bytes_in(operation, kind).filter(|_| fields(operation).count() == 1)
}

/// Whether `request` can raise the revision of the users and roles.
pub(super) fn changes_auth(request: &[u8]) -> bool {
    matches!(Request::read(request), Request::Auth(change) if !matches!(change, AuthChange::Enable))
}

/// Reads the fields in one pass, because `verify` does this for every put in the log.
fn put(message: &[u8]) -> Put<'_> {
    let (mut key, mut value): (&[u8], &[u8]) = (&[], &[]);
    let (mut lease, mut returns_old, mut keeps_value, mut keeps_lease) = (0, false, false, false);
    for field in fields(message).map_while(Result::ok) {
        match field {
            (1, Field::Bytes(bytes)) => key = bytes,
            (2, Field::Bytes(bytes)) => value = bytes,
            (3, Field::Number(id)) => lease = id,
            (4, Field::Number(flag)) => returns_old = flag != 0,
            (5, Field::Number(flag)) => keeps_value = flag != 0,
            (6, Field::Number(flag)) => keeps_lease = flag != 0,
            _ => {}
        }
    }
    Put { key, value: (!keeps_value).then_some(value), lease, keeps_lease, returns_old }
}

/// Also in one pass: Kubernetes gives every put a condition.
fn condition(message: &[u8]) -> Condition<'_> {
    let (mut keys, mut relation, mut target, mut given) = (Keys::one(&[]), 0, 0, None);
    for field in fields(message).map_while(Result::ok) {
        match field {
            (1, Field::Number(number)) => relation = number,
            (2, Field::Number(number)) => target = number,
            (3, Field::Bytes(key)) => keys.first = key,
            (4..=8, _) => given = Some(field),
            (64, Field::Bytes(key)) => keys.end = key,
            _ => {}
        }
    }
    // etcd compares with zero if the operand is of another kind than the target.
    let number = |wanted| match given {
        Some((found, Field::Number(number))) if found == wanted => number,
        _ => 0,
    };
    let operand = match (target, given) {
        (0, _) => Operand::Version(number(4)),
        (1, _) => Operand::Created(number(5)),
        (2, _) => Operand::Changed(number(6)),
        (3, Some((7, Field::Bytes(value)))) => Operand::Value(value),
        (3, _) => Operand::Value(&[]),
        (4, _) => Operand::Lease(number(8)),
        _ => Operand::Unknown,
    };
    Condition { keys, operand, relation }
}
