//! One pass over the entries of a log: it checks each against the rules of Raft, and shows it to those
//! who have asked.

use raftlog_model::event::{EntryCount, Meter, Observer};
use raftlog_model::rules::Checker;
use raftlog_model::{
    Code, Entry, EntryHead, EntryKind, Finding, Findings, GroupId, HeadRun, IndexRange, LogIndex,
    LogState, Memberships, Place,
};
use raftlog_store::ahead::for_each_batch;
use raftlog_store::{
    EntryBatch, HeadPiece, HeadRuns, Input, Located, LocatedHead, Store, StoreError,
};

use crate::decode::{self, MembershipPayload};
use crate::node::HeadVisitor;
use crate::node::log::LogReader;
use crate::node::reader::{Damage, fault_if_damage};
use crate::node::requests::BadRequests;
use crate::node::times::UnreadableTimes;

/// A callback for the entries of a log that is being read. Consecutive entries with the same term
/// and kind form a run, which is read in one step where possible.
pub(crate) enum EntryVisitor<'e> {
    None,
    /// Receives runs. Returns false to receive the entries of that run one by one.
    Run(&'e mut (dyn FnMut(&HeadRun) -> bool + 'e)),
    /// Receives entry heads: single entries without their contents.
    Head(&'e mut HeadVisitor<'e>),
    /// Receives single entries with their contents.
    Entry(&'e mut (dyn FnMut(&Entry) + 'e)),
    /// Receives batches of entries after they were checked, and may change them.
    Batch(&'e mut (dyn FnMut(&mut EntryBatch) + 'e)),
}

/// Everyone who looks at the entries besides the rules of Raft.
pub(super) struct Onlookers<'e> {
    visitor: EntryVisitor<'e>,
    times: Option<UnreadableTimes>,
    requests: Option<BadRequests>,
}

impl<'e> Onlookers<'e> {
    pub(super) fn new(
        source: Input<'_>,
        state: &LogState,
        visitor: EntryVisitor<'e>,
    ) -> Onlookers<'e> {
        Onlookers {
            visitor,
            times: UnreadableTimes::of(source),
            requests: BadRequests::of(source, state),
        }
    }

    fn need_contents(&self) -> bool {
        self.times.is_some()
            || self.requests.is_some()
            || matches!(self.visitor, EntryVisitor::Entry(_))
    }

    fn see_entry(&mut self, located: &Located) {
        self.times.iter_mut().for_each(|times| times.add(located));
        self.requests.iter_mut().for_each(|requests| requests.add(located));
        if let EntryVisitor::Entry(visit) = &mut self.visitor {
            visit(&located.entry);
        }
    }

    fn see_head(&mut self, group: &GroupId, head: &EntryHead) {
        match &mut self.visitor {
            EntryVisitor::Run(visit) => drop(visit(&HeadRun::single(head))),
            EntryVisitor::Head(visit) => visit(group, head),
            EntryVisitor::None | EntryVisitor::Entry(_) | EntryVisitor::Batch(_) => {}
        }
    }

    fn see_run(
        &mut self,
        store: &dyn Store,
        group: &GroupId,
        run: &HeadRun,
    ) -> Result<(), StoreError> {
        if let EntryVisitor::Run(visit) = &mut self.visitor
            && !visit(run)
        {
            for located in store.heads(group, run.range)? {
                visit(&HeadRun::single(&located?.head));
            }
        }
        Ok(())
    }
}

/// The pass over the log of one group.
pub(super) struct Pass<'p> {
    pub store: &'p dyn Store,
    pub group: &'p GroupId,
    /// How memberships are encoded in this log.
    pub memberships: Memberships,
    pub checker: Checker<'p>,
    pub log: &'p mut LogReader,
    pub damage: &'p mut Damage,
    pub rule_findings: &'p mut Findings,
}

impl Pass<'_> {
    /// Reads no more of each entry than the `onlookers` need.
    pub(super) fn run(
        mut self,
        mut onlookers: Onlookers<'_>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<(), StoreError> {
        let (store, group) = (self.store, self.group);
        if let EntryVisitor::Batch(_) = onlookers.visitor {
            match store.batches(group, IndexRange::ALL) {
                Ok(batches) => for_each_batch(batches, |batch| {
                    self.take_batch(batch, &mut onlookers, meter, observer)
                })?,
                Err(error) => self.take(Err(error), &mut onlookers, meter, observer)?,
            }
        } else if onlookers.need_contents() {
            for located in or_error(store.entries(group, IndexRange::ALL)) {
                self.take_entry(located, &mut onlookers, meter, observer)?;
            }
        } else {
            let pieces = match onlookers.visitor {
                EntryVisitor::Head(_) => store.heads(group, IndexRange::ALL).map(|heads| {
                    Box::new(heads.map(|head| head.map(HeadPiece::One))) as HeadRuns<'_>
                }),
                _ => store.head_runs(group, IndexRange::ALL),
            };
            for piece in or_error(pieces) {
                self.take(piece, &mut onlookers, meter, observer)?;
            }
        }
        self.rule_findings.extend(onlookers.times.and_then(UnreadableTimes::fault));
        self.rule_findings.extend(onlookers.requests.into_iter().flat_map(BadRequests::findings));
        self.checker.finish_with(self.rule_findings, &|index| place_of(store, group, index));
        Ok(())
    }

    fn take_batch(
        &mut self,
        batch: &mut EntryBatch,
        onlookers: &mut Onlookers<'_>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<(), StoreError> {
        let may_be_summarised = batch.is_sound() && !onlookers.need_contents();
        // Most batches of a long log are a single run.
        if may_be_summarised
            && let Some(run) = single_run(batch)
            && self.membership_to_check(run.kind, run.kind_code) == MembershipPayload::None
            && self.checker.check_run(&run)
        {
            self.log.add_run(&run);
            let progress =
                meter.entries(EntryCount(run.range.count()), run.payload_bytes, observer);
            progress.map_err(|_| StoreError::Stopped)?;
        } else {
            for located in batch.take_items() {
                self.take_entry(located, onlookers, meter, observer)?;
            }
        }
        if let EntryVisitor::Batch(visit) = &mut onlookers.visitor {
            visit(batch);
        }
        Ok(())
    }

    #[inline]
    fn take_entry(
        &mut self,
        located: Result<Located, StoreError>,
        onlookers: &mut Onlookers<'_>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<(), StoreError> {
        located.iter().for_each(|located| onlookers.see_entry(located));
        let piece = located.map(|located| HeadPiece::One(located.into_head()));
        self.take(piece, onlookers, meter, observer)
    }

    #[inline]
    fn take(
        &mut self,
        piece: Result<HeadPiece, StoreError>,
        onlookers: &mut Onlookers<'_>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<(), StoreError> {
        let progress = match piece {
            Ok(HeadPiece::Run(run)) => {
                self.log.add_run(&run);
                onlookers.see_run(self.store, self.group, &run)?;
                self.check_run(&run)?;
                meter.entries(EntryCount(run.range.count()), run.payload_bytes, observer)
            }
            Ok(HeadPiece::One(located)) => {
                let bytes = located.head.payload_len_bytes;
                self.log.add_entry(&located.head);
                onlookers.see_head(self.group, &located.head);
                self.check_entry(located)?;
                meter.entry(bytes, observer)
            }
            Err(error) => {
                let fault = self.report_unreadable(error)?;
                self.log.add_damage(&fault);
                Ok(())
            }
        };
        progress.map_err(|_| StoreError::Stopped)
    }

    /// Checks the entries of a run in one step. If one of them may break a rule, they are checked
    /// one by one. Often only the first entry needs its own check, for example after a
    /// hole. So after the first entry, this tries once more to check the rest of the run in one
    /// step.
    fn check_run(&mut self, run: &HeadRun) -> Result<(), StoreError> {
        let needs_contents =
            self.membership_to_check(run.kind, run.kind_code) != MembershipPayload::None;
        if !needs_contents && self.checker.check_run(run) {
            return Ok(());
        }
        let mut is_first = true;
        for head in self.store.heads(self.group, run.range)? {
            let rest = match head {
                Ok(located) => {
                    let payload_bytes = located.head.payload_len_bytes;
                    self.check_entry(located)?;
                    run.without_first(payload_bytes).filter(|_| is_first && !needs_contents)
                }
                Err(error) => {
                    self.report_unreadable(error)?;
                    None
                }
            };
            is_first = false;
            if rest.is_some_and(|rest| self.checker.check_run(&rest)) {
                break;
            }
        }
        Ok(())
    }

    /// Checks one entry against the rules of Raft, and reports its faults.
    fn check_entry(&mut self, located: LocatedHead) -> Result<(), StoreError> {
        let head = located.head;
        self.checker.check_entry(&head, self.rule_findings);
        let carries = self.membership_to_check(head.kind, head.kind_code);
        if carries != MembershipPayload::None
            && let Some(decodes) = self.membership_decodes(head.index)?
            && (decodes || carries == MembershipPayload::Known)
        {
            self.checker.record_membership(&head, decodes, self.rule_findings);
        }
        // The checker reports unusual indexes itself.
        let faults = located.faults.into_iter();
        faults
            .filter(|fault| fault.code != Code::UNFIT_INDEX)
            .for_each(|fault| self.damage.add(fault));
        Ok(())
    }

    /// Reports an unreadable entry as damage, and returns the fault.
    fn report_unreadable(&mut self, error: StoreError) -> Result<Finding, StoreError> {
        self.checker.skip_unreadable();
        let fault = fault_if_damage(error)?;
        self.damage.add(fault.clone());
        Ok(fault)
    }

    /// Whether an entry carries a membership that has to be checked. If the application chooses the
    /// encoding ([`MembershipPayload::Any`]), raftlog may not know it, so such entries are checked
    /// only until one membership decodes.
    fn membership_to_check(&self, kind: EntryKind, kind_code: Option<u32>) -> MembershipPayload {
        match decode::carries(kind, kind_code, self.memberships.must) {
            MembershipPayload::Any if self.checker.has_membership() => MembershipPayload::None,
            carries => carries,
        }
    }

    /// Whether the membership in the entry at `index` decodes; `None` if the entry was never meant
    /// to carry one. Heads have no payload, so this reads the full entry, which is cheap because a
    /// log has few memberships.
    fn membership_decodes(&self, index: LogIndex) -> Result<Option<bool>, StoreError> {
        for located in self.store.entries(self.group, IndexRange::single(index))? {
            match located {
                Ok(located) if located.entry.index == index => {
                    let entry = located.entry;
                    let dialect = self.memberships.dialect;
                    let members = decode::membership_bytes(dialect, &entry);
                    return Ok(decode::decodes_as_membership(dialect, entry.kind, members));
                }
                Ok(_) => {}
                Err(error) => drop(fault_if_damage(error)?),
            }
        }
        Ok(Some(false))
    }
}

/// The entries of `batch`, if they are one run.
fn single_run(batch: &EntryBatch) -> Option<HeadRun> {
    let mut singles = batch.entries().map(|entry| HeadRun::single(&entry.head()));
    let mut run = singles.next()?;
    singles.all(|next| run.join(&next)).then_some(run)
}

/// The items of `found`, or its error as the only item.
fn or_error<T>(
    found: Result<impl Iterator<Item = Result<T, StoreError>>, StoreError>,
) -> impl Iterator<Item = Result<T, StoreError>> {
    let (items, error) = match found {
        Ok(items) => (Some(items), None),
        Err(error) => (None, Some(Err(error))),
    };
    items.into_iter().flatten().chain(error)
}

/// The location of the entry at `index`. `None` if the entry is unreadable; that damage has already
/// been reported.
fn place_of(store: &dyn Store, group: &GroupId, index: LogIndex) -> Option<Place> {
    let heads = store.heads(group, IndexRange::single(index)).ok()?;
    heads.flatten().find(|located| located.head.index == index)?.head.place
}
