//! Decides whether etcd has carried out a put. The log holds refused ones too, and does not mark them.

use std::collections::BTreeSet;

use crate::api::StoreError;
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::past::is_put;
use crate::formats::etcd_wal::request::{Operation, bytes_in, is_batch_of_puts, number_in};

/// So many leases are remembered, in about 1 MiB. Puts with another one are not certain.
const LEASES_MAX: usize = 1 << 16;
/// etcd refuses a longer lease.
const LEASE_SECONDS_MAX: u64 = 9_000_000_000;

// Fields of `InternalRaftRequest`.
const GRANT: u64 = 8;
const REVOKE: u64 = 9;
const ALARM: u64 = 10;
const HEADER: u64 = 100;
const AUTH_DISABLE: u64 = 1011;
// Fields of the messages in these.
const GRANTED_SECONDS: u64 = 1;
const GRANTED_ID: u64 = 2;
const REVOKED_ID: u64 = 1;
const ACTION: u64 = 1;
const USER: u64 = 2;
const AUTH_REVISION: u64 = 3;
// The actions that set and clear an alarm.
const ACTIVATE: u64 = 1;
const DEACTIVATE: u64 = 2;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Success {
    /// No condition, lease, alarm or permission can have stopped it.
    Certain,
    /// It swaps a value that the client has just read, as Kubernetes does. Or only an alarm from
    /// before the log can have stopped it.
    Likely,
    Unknown,
}

/// What makes etcd refuse writes. The age of an entry is the number of applied entries after it.
pub struct Restrictions {
    /// The age up to which an alarm may have been set.
    alarm_until: Option<u32>,
    /// The age of the first request that sets or clears an alarm, and whether it sets one.
    first_alarm: Option<(u32, bool)>,
    /// The age of the last request that disables authentication.
    auth_until: Option<u32>,
    /// The revision of the users and roles, if authentication is enabled.
    auth_revision: Option<u64>,
    /// The leases that certainly exist.
    leases: BTreeSet<u64>,
}

impl Restrictions {
    pub fn of(database: &Database) -> Result<Restrictions, StoreError> {
        let has_auth = database.rows_of("auth")?.contains(&(b"authEnabled".to_vec(), vec![1]));
        let revision = database.number("auth", "authRevision")?.unwrap_or(u64::MAX);
        let has_alarm = !database.rows_of("alarm")?.is_empty();
        let auth_revision = has_auth.then_some(revision);
        Ok(Restrictions {
            alarm_until: has_alarm.then_some(0),
            first_alarm: None,
            auth_until: None,
            auth_revision,
            leases: BTreeSet::new(),
        })
    }

    /// Takes note of a request without puts. A lease that expires is revoked by such a request too.
    pub fn see(&mut self, request: &[u8], age: u32) {
        if let Some(grant) = bytes_in(request, GRANT) {
            let is_granted =
                self.allow(request) && number_in(grant, GRANTED_SECONDS) <= LEASE_SECONDS_MAX;
            if is_granted && self.leases.len() < LEASES_MAX {
                self.leases.insert(number_in(grant, GRANTED_ID));
            }
        } else if let Some(revoke) = bytes_in(request, REVOKE) {
            self.leases.remove(&number_in(revoke, REVOKED_ID));
        } else if bytes_in(request, AUTH_DISABLE).is_some() {
            self.auth_until = Some(age);
            self.leases.clear();
        } else if let Some(action @ (ACTIVATE | DEACTIVATE)) =
            bytes_in(request, ALARM).map(|it| number_in(it, ACTION))
        {
            self.first_alarm.get_or_insert((age, action == ACTIVATE));
            self.alarm_until = Some(self.alarm_until.map_or(age, |known| known.min(age)));
            self.leases.clear();
        }
    }

    /// Corrects the `success` of a put of this `age`, once all requests were seen.
    pub fn in_hindsight(&self, success: Success, age: u32) -> Success {
        let is_before = |end: Option<u32>| end.is_some_and(|end| age >= end);
        match self.first_alarm {
            _ if success == Success::Unknown || is_before(self.auth_until) => Success::Unknown,
            _ if !is_before(self.alarm_until) => success,
            Some((first, true)) if age > first => Success::Likely,
            _ => Success::Unknown,
        }
    }

    fn allow(&self, request: &[u8]) -> bool {
        // Even root is refused with a token from before the last change of a user or role.
        self.auth_revision.is_none_or(|revision| {
            let header = bytes_in(request, HEADER).unwrap_or_default();
            bytes_in(header, USER) == Some(b"root".as_slice())
                && number_in(header, AUTH_REVISION) == revision
        })
    }

    /// Holds if there was no alarm, and authentication was as in the store.
    pub fn success_of(&self, request: &[u8], operations: &[Operation<'_>]) -> Success {
        let cannot_fail = |operation: &Operation<'_>| match operation {
            Operation::Put { lease, needs_key: false, .. } => {
                *lease == 0 || self.leases.contains(lease)
            }
            _ => false,
        };
        let is_unconditional = || is_put(request) || is_batch_of_puts(request);
        match operations {
            _ if !self.allow(request) => Success::Unknown,
            [Operation::Compare(_, 1..), ..] => Success::Likely,
            _ if operations.iter().all(cannot_fail) && is_unconditional() => Success::Certain,
            _ => Success::Unknown,
        }
    }
}
