//! Holds the bucket `auth` against the requests in the log. The log has refused requests too, and does not
//! mark them, so only those count that cannot have failed. The rules are in `server/auth/store.go`.

use super::{ENABLED, ROOT, SETTINGS};
use crate::api::StoreError;
use crate::api::release::Release;
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::past::{is_put, may_put};
use crate::formats::etcd_wal::request::{Operation, bytes_in, changes_auth, number_in, operations};
use crate::formats::etcd_wal::settings::{Damage, Harm};
use crate::formats::etcd_wal::values::Change;
use raftlog_model::{Entry, EntryKind, IndexRange};

// Fields of an `InternalRaftRequest`, and of its header.
const HEADER: u64 = 100;
const ENABLE: u64 = 1000;
const DISABLE: u64 = 1011;
const LOG_IN: u64 = 1012;
const USER: u64 = 2;
const REVISION: u64 = 3;
/// From this release on, a login gets into the log only while authentication is on.
const CHECKS_LOGINS: Release = Release(3, 3, 0);

/// What the last request that turns authentication on or off shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Switch {
    /// The log has none, or the last one turns it on and may have failed.
    PerhapsOn,
    /// It has turned it on, if the store has the user root with its role: no user has changed since.
    OnWithRoot,
    On,
    /// A login that was checked before this request may still follow it.
    PerhapsOff,
    Off,
}

/// What the requests show about the users and roles.
pub(super) struct Requests {
    applied: IndexRange,
    /// The newest row of the store that is no deletion.
    newest_row: Vec<u8>,
    checks_logins: bool,
    switch: Switch,
    /// The highest revision that was sent with a put of the store's newest value.
    sent: Option<u64>,
    /// Whether users or roles may have changed since the first of these puts.
    is_sent_outdated: bool,
    /// Whether a write with that revision waits to be applied.
    has_waiting_write: bool,
}

impl Requests {
    /// For a store that has applied the entries `applied`.
    pub fn new(database: &Database, applied: IndexRange) -> Result<Requests, StoreError> {
        Ok(Requests {
            applied,
            newest_row: database.newest_put()?.unwrap_or_default().1,
            checks_logins: database.release >= Some(CHECKS_LOGINS),
            switch: Switch::PerhapsOn,
            sent: None,
            is_sent_outdated: false,
            has_waiting_write: false,
        })
    }

    pub fn see(&mut self, entry: &Entry) {
        if entry.kind == EntryKind::Command && entry.index >= self.applied.first() {
            let (request, is_applied) = (entry.payload_bytes(), self.applied.contains(entry.index));
            self.see_switch(request, is_applied);
            self.see_write(request, is_applied);
        }
    }

    /// Before 3.5, the store may have the effect of a request that does not count as applied.
    fn see_switch(&mut self, request: &[u8], is_applied: bool) {
        let is = |kind| bytes_in(request, kind).is_some();
        let is_of_root =
            || bytes_in(request, HEADER).and_then(|it| bytes_in(it, USER)) == Some(ROOT);
        self.switch = match self.switch {
            _ if is(DISABLE) && is_applied && is_of_root() => Switch::Off,
            _ if is(DISABLE) => Switch::PerhapsOff,
            Switch::On => Switch::On,
            _ if is(ENABLE) && is_applied => Switch::OnWithRoot,
            _ if is(ENABLE) => Switch::PerhapsOff,
            Switch::PerhapsOn | Switch::OnWithRoot
                if is(LOG_IN) && is_applied && self.checks_logins =>
            {
                Switch::On
            }
            Switch::OnWithRoot if changes_auth(request) => Switch::PerhapsOn,
            other => other,
        };
    }

    fn see_write(&mut self, request: &[u8], is_applied: bool) {
        let revision = bytes_in(request, HEADER).map_or(0, |it| number_in(it, REVISION));
        let (operations, newest) = (operations(request), Change::read(&self.newest_row));
        let is_newest = |operation: &Operation<'_>| match (operation, &newest) {
            (Operation::Put { key, value, .. }, Some(row)) => {
                *key == row.key && value.is_none_or(|it| it == row.value)
            }
            _ => false,
        };
        if !is_applied && self.sent == Some(revision) {
            self.has_waiting_write |= operations.iter().any(|it| it.may_write());
        } else if is_applied && operations.iter().any(is_newest) {
            self.sent = self.sent.max(Some(revision));
            // Some releases check no permissions in a nested transaction.
            self.is_sent_outdated |= revision == 0 || !(is_put(request) || may_put(request));
        }
        self.is_sent_outdated |= self.sent.is_some() && changes_auth(request);
    }

    /// `enabled` is the value of that key in the store.
    pub fn changed_switch(&self, enabled: &[u8], has_root: bool) -> Option<Damage> {
        let is_on = self.switch == Switch::On || (self.switch == Switch::OnWithRoot && has_root);
        let (harm, what) = match enabled {
            [1] if self.switch == Switch::Off => {
                (Harm::Loss, "so etcd requires passwords although the log turns authentication off")
            }
            [1] => return None,
            _ if is_on => {
                (Harm::Loss, "so etcd runs without authentication, although the log turns it on")
            }
            [0] => return None,
            _ if self.switch == Switch::Off => {
                (Harm::Nothing, "but still means that authentication is off")
            }
            _ => (Harm::Unknown, "so etcd runs without authentication"),
        };
        Some((harm, format!("the value of {ENABLED} has changed, {what}")))
    }

    /// etcd refuses a write that was sent with a lower revision than its own. So the put that has made the
    /// newest row had at least the true one.
    pub fn raised_revision(
        &self,
        database: &Database,
        log: &Log,
    ) -> Result<Option<Damage>, StoreError> {
        let stored = database.number(SETTINGS, "authRevision")?.unwrap_or_default();
        let Some(sent) = self.sent.filter(|it| *it < stored && !self.is_sent_outdated) else {
            return Ok(None);
        };
        let (harm, what) = match database.members.len() {
            _ if self.has_waiting_write => {
                (Harm::Loss, "etcd refuses the writes that it has yet to apply")
            }
            1 => (Harm::Nothing, "clients may have to log in again"),
            _ => (Harm::Loss, "this member refuses writes that the other members apply"),
        };
        // The put may only repeat a restored value, with a token from before the restore.
        let harm =
            if log.replay.past.restored_at.is_some() { harm.min(Harm::Unknown) } else { harm };
        Ok(Some((
            harm,
            format!("the value of authRevision has changed from {sent} to {stored}, so {what}"),
        )))
    }
}
