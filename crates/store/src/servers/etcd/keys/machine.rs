//! Applies one request.

use crate::api::StoreError;
use crate::api::release::Release;
use crate::formats::etcd_wal::version_in;
use crate::servers::etcd::keys::alarms::Alarms;
use crate::servers::etcd::keys::auth::{Auth, is_proper};
use crate::servers::etcd::keys::conditions::{holds, span_of};
use crate::servers::etcd::keys::permissions::{ALWAYS_CHECKS, CHECKS_ALL_PARTS, Check, Verdict};
use crate::servers::etcd::keys::{holder_of, resume_rules};
use crate::servers::etcd::request::{self, AuthChange, Part, Put, Request, Sender, Step};
use crate::servers::keys::{
    Cause, Command, Doubt, Keys, Machine, Record, Revisions, Span, Start, Truth, Undecided,
};

/// No store reaches this revision, and sums with it stay positive as signed numbers.
const ANY_REVISION: u64 = 1 << 62;

pub(super) struct Etcd {
    /// The lowest revision that the store may have.
    pub revision: u64,
    /// The number of requests that may or may not have raised it.
    slack: u64,
    /// The first of them.
    revision_doubt: Option<Doubt>,
    pub compacted: u64,
    /// Set if `compacted` is only an upper bound.
    pub compaction_doubt: Option<Doubt>,
    /// No member is older.
    pub release: Option<Release>,
    pub leases: Keys,
    pub alarms: Alarms,
    pub auth: Auth,
    pub revisions: Option<Revisions>,
}

/// A step that a request reaches, or may reach.
struct Reached<'r> {
    step: Step<'r>,
    is_reached: Truth,
    /// The number of transactions around it.
    depth: usize,
}

impl Machine for Etcd {
    fn apply(&mut self, command: &Command<'_>, keys: &mut Keys) -> Result<(), StoreError> {
        let (sender, is_applied) = (Sender::of(command.payload), command.is_applied);
        let here = |cause| Doubt { entry: command.index, cause };
        if self.auth.is_behind(sender) && self.auth.is_off() == Truth::No {
            self.auth.forget(here(Cause::Unrecorded));
        }
        let check = Check { etcd: self, command, sender };
        match Request::read(command.payload) {
            Request::Keys(step) => {
                let happens = is_applied.and(check.admits(step, keys)?);
                self.run(step, happens, command, keys)?;
            }
            Request::RevokeLease(id) => {
                let happens = is_applied.and(check.admits_revoke(id, keys)?);
                self.revoke(id, happens, keys)?;
            }
            Request::GrantLease { id, is_valid } => {
                let is_refused = self.alarms.lacks_space().or(self.alarms.is_corrupt());
                let happens = is_applied.and(is_valid.into()).and(!is_refused);
                if self.has_lease(id)? != Truth::Yes {
                    self.leases.write(&id.to_be_bytes(), Record::default(), happens)?;
                }
            }
            Request::Compact(revision) => {
                let is_new = self.compacted < revision;
                let happens = is_applied.and(!self.alarms.is_corrupt()).and(is_new.into());
                let happens = happens.and(self.has_reached(revision));
                if happens != Truth::No {
                    (self.compacted, self.compaction_doubt) = (revision, happens.doubt());
                }
            }
            Request::Alarm { alarm, is_raised } => {
                if self.release < Some(ALWAYS_CHECKS) {
                    self.alarms.note_old_release(here(Cause::Release), alarm);
                }
                self.alarms.change(alarm, is_raised, is_applied);
            }
            Request::Auth(change) => {
                let is_permitted = check.unless_alarmed(self.auth.is_admin(sender));
                let happens = is_applied.and(is_permitted).and(self.is_valid(change, command));
                self.auth.change(change, happens);
            }
            Request::Cluster => self.release = version_in(command.payload).or(self.release),
            Request::Checkpoint | Request::ReadRules => {}
            Request::Unknown => keys.doubt_all(here(Cause::UnknownRequest)),
        }
        Ok(())
    }

    fn resume(&mut self, start: &Start<'_>) -> Result<(), StoreError> {
        self.forget_revisions();
        resume_rules(start, self)
    }

    /// The users, roles and alarms stay. Leases come and go too often for that.
    fn resume_with_same_rules(&mut self, _: &Start<'_>) -> Result<(), StoreError> {
        // Lost entries can only have raised the revision.
        let lowest = self.revision;
        self.forget_revisions();
        self.revision = lowest;
        self.leases.doubt_all(Doubt::GAP);
        Ok(())
    }

    fn revisions(&self) -> Option<&Revisions> {
        self.revisions.as_ref()
    }

    fn revision(&self) -> Option<u64> {
        (self.slack == 0).then_some(self.revision)
    }
}

impl Etcd {
    /// A new cluster. `leases` is an empty set.
    pub fn new(leases: Keys) -> Etcd {
        let (slack, revision_doubt, compacted, compaction_doubt, release, alarms, auth) =
            Default::default();
        Etcd {
            revision: 1,
            slack,
            revision_doubt,
            compacted,
            compaction_doubt,
            release,
            leases,
            alarms,
            auth,
            revisions: None,
        }
    }

    fn forget_revisions(&mut self) {
        self.revision = 1;
        self.slack = ANY_REVISION;
        self.revision_doubt = Some(Doubt::GAP);
        self.compacted = ANY_REVISION;
        self.compaction_doubt = Some(Doubt::GAP);
    }

    /// Patch releases of earlier series have begun to refuse a permission for no key.
    fn is_valid(&self, change: AuthChange<'_>, command: &Command<'_>) -> Truth {
        match change {
            AuthChange::GrantPermission { permission: Some(permission), .. }
                if !is_proper(request::Keys::of(permission, [2, 3])) =>
            {
                Truth::from(self.release < Some(ALWAYS_CHECKS)).and(command.maybe(Cause::Release))
            }
            _ => Truth::Yes,
        }
    }

    fn has_lease(&self, id: u64) -> Result<Truth, StoreError> {
        Ok(Record::exists(self.leases.get(&id.to_be_bytes())?.as_ref()))
    }

    fn has_reached(&self, revision: u64) -> Truth {
        let is_open = revision > self.revision && revision - self.revision <= self.slack;
        Truth::unless(self.revision_doubt.filter(|_| is_open), revision <= self.revision)
    }

    /// A request that changes any key takes one revision.
    fn count_revision(&mut self, has_changed: Truth) {
        match has_changed {
            Truth::Yes => self.revision = self.revision.saturating_add(1),
            Truth::No => {}
            Truth::Maybe(doubt) => {
                self.slack += 1;
                self.revision_doubt.get_or_insert(doubt);
            }
        }
    }

    fn revoke(&mut self, id: u64, happens: Truth, keys: &mut Keys) -> Result<(), StoreError> {
        let (holder, mut has_changed) = (holder_of(id), Truth::No);
        if id != 0 && happens != Truth::No {
            keys.each_held(&holder, &mut |keys, key, record| {
                let is_held = Truth::unless(record.doubt, record.holder == holder);
                has_changed = has_changed.or(keys.delete(Span::One(key), happens.and(is_held))?);
                Ok(())
            })?;
        }
        self.leases.delete(Span::One(&id.to_be_bytes()), happens)?;
        self.count_revision(has_changed);
        Ok(())
    }

    /// etcd evaluates all conditions first, then checks the steps that they lead to, and only then writes.
    fn run(
        &mut self,
        outermost: Step<'_>,
        happens: Truth,
        command: &Command<'_>,
        keys: &mut Keys,
    ) -> Result<(), StoreError> {
        if happens == Truth::No {
            return Ok(());
        }
        let (mut steps, mut verdict) = (Vec::new(), Verdict::PASSED);
        let outermost = Reached { step: outermost, is_reached: Truth::Yes, depth: 0 };
        self.choose_branches(outermost, command, keys, &mut steps)?;
        for Reached { step, is_reached, depth } in &steps {
            // A member that need not answer drops the reads of the outermost transaction.
            let is_universal = *depth > 1 || !matches!(step, Step::Range(..));
            verdict.add(self.can_run(*step, command, keys)?.or(!*is_reached), is_universal);
        }
        let can_run = verdict.outcome(self.release >= Some(CHECKS_ALL_PARTS), command);
        let mut has_changed = Truth::No;
        for Reached { step, is_reached, .. } in steps {
            let condition = can_run.and(is_reached);
            let happens = happens.and(condition);
            has_changed = has_changed.or(match step {
                Step::Put(put) => self.put(put, happens, condition, command, keys)?,
                Step::Delete { keys: range, .. } => keys.delete(span_of(range), happens)?,
                _ => Truth::No,
            });
        }
        self.count_revision(has_changed);
        Ok(())
    }

    fn choose_branches<'r>(
        &self,
        outer: Reached<'r>,
        command: &Command<'_>,
        keys: &Keys,
        steps: &mut Vec<Reached<'r>>,
    ) -> Result<(), StoreError> {
        let Step::Transaction(transaction) = outer.step else {
            steps.push(outer);
            return Ok(());
        };
        let mut succeeds = Truth::Yes;
        for part in transaction.parts() {
            if let Part::Condition(condition) = part
                && succeeds != Truth::No
            {
                succeeds = succeeds.and(holds(condition, keys, command, self.revision_doubt)?);
            }
        }
        for part in transaction.parts() {
            let Part::Step { on_success, step } = part else { continue };
            let is_reached = outer.is_reached.and(if on_success { succeeds } else { !succeeds });
            if is_reached != Truth::No {
                let inner = Reached { step, is_reached, depth: outer.depth + 1 };
                self.choose_branches(inner, command, keys, steps)?;
            }
        }
        Ok(())
    }

    /// If one step cannot run, the whole request fails.
    fn can_run(
        &self,
        step: Step<'_>,
        command: &Command<'_>,
        keys: &mut Keys,
    ) -> Result<Truth, StoreError> {
        Ok(match step {
            Step::Put(put) => {
                let has_lease =
                    if put.lease == 0 { Truth::Yes } else { self.has_lease(put.lease)? };
                match put.needs_key() {
                    true => has_lease.and(Record::exists(keys.get(put.key)?.as_ref())),
                    false => has_lease,
                }
            }
            Step::Range(_, 0) | Step::Delete { .. } | Step::Transaction(_) => Truth::Yes,
            Step::Range(_, revision) if revision.cast_signed() < 0 => command.maybe(Cause::Release),
            Step::Range(_, revision) if revision < self.compacted => {
                Truth::unless(self.compaction_doubt, false)
            }
            Step::Range(_, revision) => self.has_reached(revision),
            Step::Unreadable => {
                keys.doubt_all(Doubt { entry: command.index, cause: Cause::UnknownRequest });
                Truth::Maybe(Doubt::GAP)
            }
        })
    }

    /// Returns whether it has changed a key, which a put always does.
    fn put(
        &self,
        put: Put<'_>,
        happens: Truth,
        condition: Truth,
        command: &Command<'_>,
        keys: &mut Keys,
    ) -> Result<Truth, StoreError> {
        // The value that such a put keeps was written during a gap.
        if put.value.is_none() && !keys.is_complete(Span::One(put.key))? {
            keys.note_unknown(put.key, Undecided::Write)?;
            return Ok(happens);
        }
        let changed = self.revision.saturating_add(1);
        let mut new = Record {
            changed,
            created: changed,
            slack: self.slack,
            count: 1,
            holder: holder_of(put.lease),
            ..command.record_of(put.value.unwrap_or_default())
        };
        if let Some(old) = keys.get(put.key)? {
            (new.created, new.count) = (old.created, old.count.saturating_add(1));
            new.past_doubt = old.any_doubt();
            if put.keeps_lease {
                new.holder = old.holder;
            }
            if put.value.is_none() {
                (new.value, new.size_bytes) = (old.value, old.size_bytes);
            }
        }
        keys.write(put.key, new.on_condition(condition), happens)?;
        Ok(happens)
    }
}
