//! Decides whether the alarms and the permissions let a request through.

use crate::api::StoreError;
use crate::api::release::Release;
use crate::servers::etcd::keys::auth::{Access, is_proper};
use crate::servers::etcd::keys::holder_of;
use crate::servers::etcd::keys::machine::Etcd;
use crate::servers::etcd::request::{self, Part, Sender, Step};
use crate::servers::keys::{Cause, Command, Doubt, Keys, Truth};

/// From this release on, permissions are also checked during an alarm, and root may revoke a lease with an old token.
pub(super) const ALWAYS_CHECKS: Release = Release(3, 6, 0);
/// From this release on, every member checks all parts of a transaction. Earlier series learnt that in patch
/// releases, and their members check a read only if they must answer it.
pub(super) const CHECKS_ALL_PARTS: Release = Release(3, 7, 0);

/// The verdict on a request, by who makes the check.
#[derive(Clone, Copy)]
pub(super) struct Verdict {
    /// By the checks that every release makes on every member.
    pub lenient: Truth,
    /// By all checks.
    pub strict: Truth,
}

impl Verdict {
    pub const PASSED: Verdict = Verdict { lenient: Truth::Yes, strict: Truth::Yes };

    /// Adds a check. Only some releases or members make it, unless it `is_universal`.
    pub fn add(&mut self, passes: Truth, is_universal: bool) {
        self.strict = self.strict.and(passes);
        if is_universal {
            self.lenient = self.lenient.and(passes);
        }
    }

    pub fn outcome(self, is_strict: bool, command: &Command<'_>) -> Truth {
        match self.strict {
            Truth::No if !is_strict => self.lenient.and(command.maybe(Cause::Release)),
            strict => strict,
        }
    }
}

/// The check of one request.
pub(super) struct Check<'c> {
    pub etcd: &'c Etcd,
    pub command: &'c Command<'c>,
    pub sender: Sender<'c>,
}

impl Check<'_> {
    fn is_at_least(&self, release: Release) -> bool {
        self.etcd.release >= Some(release)
    }

    /// An alarm has switched the checks off in earlier releases, until the next start.
    pub fn unless_alarmed(&self, is_permitted: Truth) -> Truth {
        let alarms = &self.etcd.alarms;
        match self.is_at_least(ALWAYS_CHECKS) {
            true => is_permitted,
            false => {
                let is_alarmed = alarms.lacks_space().or(alarms.is_corrupt());
                is_permitted.or(is_alarmed.and(self.command.maybe(Cause::Release)))
            }
        }
    }

    pub fn admits(&self, step: Step<'_>, keys: &mut Keys) -> Result<Truth, StoreError> {
        let is_strict = self.is_at_least(CHECKS_ALL_PARTS);
        let (mut room, mut rights) = (Verdict::PASSED, Verdict::PASSED);
        if self.etcd.alarms.lacks_space() != Truth::No {
            self.check_room(step, 0, &mut room);
        }
        if self.etcd.auth.is_off() != Truth::Yes {
            self.check_rights(step, 0, keys, &mut rights)?;
        }
        let is_permitted = self.unless_alarmed(rights.outcome(is_strict, self.command));
        let has_room = room.outcome(is_strict, self.command);
        Ok((!self.etcd.alarms.is_corrupt()).and(has_room).and(is_permitted))
    }

    pub fn admits_revoke(&self, lease: u64, keys: &mut Keys) -> Result<Truth, StoreError> {
        let is_permitted = self.unless_alarmed(self.may_use_lease(lease, keys)?);
        Ok((!self.etcd.alarms.is_corrupt()).and(is_permitted))
    }

    /// A put in either branch counts. `depth` is the number of transactions around `step`.
    fn check_room(&self, step: Step<'_>, depth: usize, verdict: &mut Verdict) {
        match step {
            Step::Put(_) => verdict.add(!self.etcd.alarms.lacks_space(), depth <= 1),
            Step::Transaction(transaction) => transaction.parts().for_each(|part| {
                if let Part::Step { step, .. } = part {
                    self.check_room(step, depth + 1, verdict);
                }
            }),
            _ => {}
        }
    }

    fn permits(&self, keys: request::Keys<'_>, access: Access) -> Truth {
        let auth = &self.etcd.auth;
        let is_permitted = auth.permits(self.sender, keys, access);
        // For a range that ends before it begins, the answer depends on the shape of etcd's search tree.
        match is_proper(keys) || auth.is_admin(self.sender) == Truth::Yes {
            true => is_permitted,
            false => is_permitted.and(self.command.maybe(Cause::Unrecorded)),
        }
    }

    fn check_rights(
        &self,
        step: Step<'_>,
        depth: usize,
        keys: &mut Keys,
        verdict: &mut Verdict,
    ) -> Result<(), StoreError> {
        match step {
            Step::Range(range, _) => verdict.add(self.permits(range, Access::Read), false),
            Step::Put(put) => {
                let key = request::Keys::one(put.key);
                verdict.add(self.permits(key, Access::Write), depth <= 1);
                verdict.add(self.may_use_lease(put.lease, keys)?, depth == 0);
                if put.returns_old {
                    verdict.add(self.permits(key, Access::Read), depth == 0);
                }
            }
            Step::Delete { keys: range, returns_old } => {
                verdict.add(self.permits(range, Access::Write), depth <= 1);
                if returns_old {
                    verdict.add(self.permits(range, Access::Read), depth <= 1);
                }
            }
            Step::Transaction(transaction) => {
                for part in transaction.parts() {
                    match part {
                        Part::Condition(it) => {
                            verdict.add(self.permits(it.keys, Access::Read), depth == 0);
                        }
                        Part::Step { step, .. } => {
                            self.check_rights(step, depth + 1, keys, verdict)?;
                        }
                    }
                }
            }
            Step::Unreadable => {}
        }
        Ok(())
    }

    /// To use or revoke a lease, a user needs the right to write every key that it holds.
    fn may_use_lease(&self, lease: u64, keys: &mut Keys) -> Result<Truth, StoreError> {
        let auth = &self.etcd.auth;
        let is_admin = auth.is_admin(self.sender);
        let everything = request::Keys { first: &[0], end: &[0] };
        if lease == 0
            || auth.permits(self.sender, everything, Access::Write) == Truth::Yes
            || (is_admin == Truth::Yes && self.is_at_least(ALWAYS_CHECKS))
        {
            return Ok(Truth::Yes);
        }
        let holder = holder_of(lease);
        let mut may_write_all = Truth::from(keys.last_gap() == 0).or(Truth::Maybe(Doubt::GAP));
        keys.each_held(&holder, &mut |_, key, record| {
            let is_held = Truth::unless(record.doubt, record.holder == holder);
            let may_write = self.permits(request::Keys::one(key), Access::Write);
            may_write_all = may_write_all.and(may_write.or(!is_held));
            Ok(())
        })?;
        Ok(may_write_all.or(is_admin.and(self.command.maybe(Cause::Release))))
    }
}
