//! Plans a migration: reads the source and works out what will be written and what will be lost.
//! It offers the entries that it reads to an [`EarlyCopy`].

use std::collections::BTreeMap;

use crate::event::{EntryCount, Meter, Observer, Phase};
use crate::migrate::append_times::AppendTimeCounts;
use crate::migrate::early_copy::EarlyCopy;
use crate::migrate::group::Group;
use crate::migrate::other_tables::Sharing;
use crate::migrate::{
    ACCEPTABLE, Error, Loss, LossKind, Migration, Options, Outcome, Plan, Source, Task,
    state_machine, unmigrated_snapshots_note, unread,
};
use crate::model::{Code, Findings, GroupId, IndexRange, LogState, Rule, Severity};
use crate::node::{EntryVisitor, Reader};
use crate::rules::Surroundings;
use crate::store::embedded::{RollbackGap, adopt_empty_tables, fold_records, record_departure};
use crate::store::open::note_in_target;
use crate::store::redb::SAVEPOINTS;
use crate::store::target::Target;
use crate::store::{
    BatchListener, ENCRYPTED_PAYLOADS, EntryBatch, Format, Input, Owner, Profile, Recognised,
    SUPERSEDED_RECORDS, SpaceEstimator, StoreError,
};
use crate::vfs::parent_of;

/// The groups of a migration, and its plan.
pub(super) struct Prepared {
    pub(super) groups: Vec<Group>,
    /// The plan, and the findings in the source.
    pub(super) outcome: Outcome,
    /// Why the state machine would be lost, if the operator has not accepted that.
    objection: Option<String>,
}

/// Plans the migration of `source`.
///
/// # Errors
/// `Findings`, `Unfit`, `TimeForm`, `Refused` and `Space` mean that the migration must not begin.
/// They contain the plan. Other errors mean that the source cannot be read.
pub(super) fn prepare<'t>(
    task @ Task { options, maker, .. }: Task<'t>,
    sharing: &Sharing,
    target: &'t Target,
    observer: &mut dyn Observer,
) -> Result<(Prepared, EarlyCopy<'t>), Error> {
    let profile = maker.profile(options, target.path())?;
    let mut planner = Planner::new(task, sharing, target, profile)?;
    if planner.groups.len() > 1 && !profile.holds.many_groups {
        let count = planner.groups.len();
        let what =
            format!("{} can hold one group, but the source has {count}: choose one", options.to);
        return Err(Error::Unfit { what, outcome: Box::new(planner.finish().outcome) });
    }
    for group in &planner.groups {
        let written = (&group.written_as, &group.written_state());
        maker.refuse_group(options, target.path(), written)?;
    }
    let mut early_copy = EarlyCopy::new(task, target, planner.room_for_early_copy(sharing, target));
    let mut observer = early_copy.progress(observer);
    planner.read(sharing, &mut early_copy, &mut observer)?;
    sharing.add_to_plan(&mut planner.plan, target);
    let server = planner.server;
    Ok((planner.finish().check(options, server, target)?, early_copy))
}

/// Collects the parts of a plan while the source is read.
struct Planner<'p> {
    source: Source<'p>,
    options: &'p Options,
    /// The program that must be able to read the append times as they are.
    server: Option<Owner>,
    groups: Vec<Group>,
    /// Losses that concern the whole store, not one group.
    losses: BTreeMap<LossKind, u64>,
    objection: Option<String>,
    findings: Findings,
    plan: Plan,
    space: SpaceEstimator,
}

impl<'p> Planner<'p> {
    /// Starts the plan from the state of each group. Reads no entries.
    fn new(
        task @ Task { source, options, maker, .. }: Task<'p>,
        sharing: &Sharing,
        target: &Target,
        profile: &'static Profile,
    ) -> Result<Planner<'p>, Error> {
        let store = source.store;
        let present = store.groups()?;
        let chosen = match &options.group {
            None => present,
            Some(group) if present.contains(group) => vec![group.clone()],
            Some(group) => return Err(Error::NoSuchGroup { group: group.clone(), present }),
        };
        let space = maker.room(options);
        let mut other_tables = store.other_contents().len() as u64;
        let mut losses: BTreeMap<LossKind, u64> = BTreeMap::new();
        let (mut groups, mut objection) = (Vec::new(), None);
        let mut lose = |(name, count, reason): (LossKind, u64, String)| {
            *losses.entry(name).or_default() += count;
            if objection.is_none() && !options.allow_loss.contains(&name.into()) {
                objection = Some(reason);
            }
        };
        unread::lost_vote((store, sharing), options).into_iter().for_each(&mut lose);
        if let Some((kind, reason)) = task.loss_in_node {
            lose((*kind, 1, reason.clone()));
        }
        let record = task.node_record(sharing, target);
        for id in chosen {
            let state = match store.state(&id) {
                Ok(mut state) => {
                    // A copy of a FastLog stays as its program has written it.
                    if options.to == Format::FastLog && store.format() != Format::FastLog {
                        if store.format() == Format::Redb
                            && id == GroupId::Unnamed
                            && adopt_empty_tables(target.fs().as_ref(), store, &mut state)?
                        {
                            other_tables = 0;
                        }
                        record_departure(&mut state, store, &id)?;
                        fold_records(&mut state, store, &id);
                        if let Some(gaps) = task.rollback_gaps.filter(|_| groups.is_empty()) {
                            RollbackGap::record_all(gaps, &mut state);
                        }
                    }
                    state_machine::record_whereabouts(
                        &mut state,
                        (store.format(), other_tables > 0),
                        options,
                    );
                    if let Some(record) = &record {
                        record.write_at_departure(&mut state);
                    }
                    if let Some((name, reason)) =
                        state_machine::loss((store, sharing), (&id, &state), options)
                    {
                        lose((name, 1, reason));
                    }
                    unread::lost_on_way_back(&state).for_each(&mut lose);
                    let note = note_in_target(options.to, &options.sink, &state);
                    LogState { note, ..state }
                }
                // The damage is reported later, when `read` reads the log.
                Err(StoreError::Fault(_)) => LogState::default(),
                Err(error) => return Err(error.into()),
            };
            groups.push(Group::new(id, state, store.profile(), (profile, space), options));
        }
        if other_tables > 0 {
            *losses.entry(LossKind::OTHER_TABLES).or_default() += other_tables;
        }
        let source_bytes = store.files().iter().map(|file| file.size_bytes).sum();
        let plan = Plan {
            from: store.format().as_str().to_owned(),
            to: options.to.as_str().to_owned(),
            target: target.path().to_string_lossy().into_owned(),
            groups: Vec::new(),
            losses: Vec::new(),
            accepted: Vec::new(),
            notes: maker
                .notes(options)
                .into_iter()
                .chain(source.snapshots.and_then(unmigrated_snapshots_note))
                .collect(),
            // A first estimate from the size of the source. `read` replaces it.
            space_needed_bytes: space.file_bytes(source_bytes),
            space_free_bytes: target.fs().free_bytes(parent_of(target.path())).ok().flatten(),
        };
        let findings = Findings::default();
        let server = task.server.filter(|_| options.time_form.is_none());
        Ok(Planner { source, options, server, groups, losses, objection, findings, plan, space })
    }

    /// How many bytes of entries may be written before the plan is complete. `None` if nothing may.
    fn room_for_early_copy(&self, sharing: &Sharing, target: &Target) -> Option<u64> {
        let store = self.source.store;
        let errors =
            store.opening_faults().iter().filter(|fault| fault.severity == Severity::Error);
        let is_refused = self.expects_refusal(errors.map(|fault| fault.code));
        if self.options.dry_run || is_refused || sharing.begins_with_other_tables() {
            return None;
        }
        // If the source turns out to be damaged, an interrupted run may have left the best copy.
        if target.fs().symlink_metadata(&target.partial()).is_ok() {
            return None;
        }
        // A target that the plan will refuse for its size must not fill the disk first.
        let source_bytes: u64 = store.files().iter().map(|file| file.size_bytes).sum();
        let contents_bytes =
            self.groups.iter().map(Group::target_bytes).fold(source_bytes, u64::saturating_add);
        let needed_bytes = self.space.at_most_bytes(index_count(&self.groups).0, contents_bytes);
        let has_room = self.plan.space_free_bytes.is_none_or(|free| free >= needed_bytes);
        has_room.then_some(source_bytes)
    }

    /// Whether the plan so far, or one of these `errors`, stands against the migration.
    fn expects_refusal(&self, mut errors: impl Iterator<Item = Code>) -> bool {
        self.objection.is_some()
            || errors.any(|code| is_refused(code, self.options))
            || self.losses.keys().any(|loss| !is_accepted_loss(*loss, self.options))
            || self.groups.iter().any(|group| stands_against(group, self.options))
    }

    /// Reads the source, checks it as `verify` does, and counts what would be lost.
    fn read(
        &mut self,
        sharing: &Sharing,
        early_copy: &mut EarlyCopy<'_>,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let Source { store, snapshots, .. } = self.source;
        // Only the log is copied, so its place does not matter.
        let description = &Recognised::of("".as_ref(), store.format());
        let source = Input { store, description, snapshots };
        // If single entries can cause a loss, they are copied only after they were counted.
        let copies_in_check =
            early_copy.is_active && !self.groups.iter().any(Group::needs_each_entry);
        let offer: &mut BatchListener<'_> =
            &mut |id: &GroupId, batch: &mut EntryBatch| early_copy.offer(&self.groups, id, batch);
        let listener = copies_in_check.then_some(offer);
        let mut reader = Reader::for_copy(source, self.options.group.as_ref(), listener, observer)?;
        let counts = &reader.check_stats.counts;
        if let Some(count) = counts.get(SAVEPOINTS).filter(|_| !sharing.keeps_savepoints()) {
            self.plan.notes.push(format!(
                "redb's persistent savepoints are not copied; the source has {count}"
            ));
        }
        let counted_losses = [
            (SUPERSEDED_RECORDS, LossKind::SUPERSEDED_RECORDS),
            (ENCRYPTED_PAYLOADS, LossKind::PAYLOADS),
        ];
        for (key, name) in counted_losses {
            let count = counts.get(key).filter(|count| **count > 0);
            self.losses.extend(count.map(|count| (name, *count)));
        }
        if self.expects_refusal(reader.damage.findings.codes_in_error()) {
            early_copy.abandon();
        }
        let mut meter =
            Meter::start(Phase::Reading, None, Some(index_count(&self.groups)), observer)?;
        for position in 0..self.groups.len() {
            self.read_group(position, &mut reader, early_copy, &mut meter, observer)?;
        }
        meter.finish(observer)?;
        let unread = store.unread();
        if unread.absent_vote.is_some()
            && unread.places_of_vote.is_empty()
            && reader.damage.findings.errors() == 0
        {
            // The operator has answered this warning by accepting the loss.
            self.findings.extend(reader.damage.findings.iter().cloned().map(|finding| {
                if finding.code == Rule::MISSING_TERM {
                    finding.as_severity(Severity::Info)
                } else {
                    finding
                }
            }));
        } else {
            self.findings.merge(reader.damage.findings);
        }
        self.findings.merge(reader.rule_findings);
        // The only snapshot fault that matters for the copy is damage (R109). Other snapshot faults
        // affect only the server's next start.
        let damaged_snapshots = reader
            .snapshots
            .findings
            .into_iter()
            .filter(|fault| fault.code == Rule::BROKEN_SNAPSHOT);
        self.findings.extend(damaged_snapshots);
        let groups_bytes = self.groups.iter().map(Group::target_bytes);
        self.plan.space_needed_bytes = self.space.target_bytes(groups_bytes);
        Ok(())
    }

    fn read_group(
        &mut self,
        position: usize,
        reader: &mut Reader<'_>,
        early_copy: &mut EarlyCopy<'_>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let Planner { groups, options, server, .. } = self;
        let group = &mut groups[position];
        let keeps_encoding = group.fit.keeps_encoding;
        let adjust = |surroundings: &mut Surroundings| {
            // Some programs may write a lower term after a higher one. A target that does not
            // preserve the source's schema is meant for other programs, which reject decreasing
            // terms.
            surroundings.terms_may_fall &= keeps_encoding;
            // The source's library may refuse to append after a hole (missing indexes), but
            // nothing is appended here. `Group` checks whether the target can hold the hole.
            surroundings.is_gapless = false;
        };
        let id = group.id.clone();
        let state = reader.state(&id)?;
        let log = if group.needs_each_entry() {
            let mut visit = |batch: &mut EntryBatch| {
                let group = &mut groups[position];
                batch.entries().for_each(|entry| group.add_entry(&entry));
                let has_unreadable_times =
                    server.is_some_and(|server| group.time_counts.unreadable_by(server).is_some());
                if has_unreadable_times || stands_against(group, options) {
                    early_copy.abandon();
                }
                early_copy.offer(groups, &id, batch);
            };
            reader.log(
                id.clone(),
                state,
                &adjust,
                EntryVisitor::Batch(&mut visit),
                meter,
                observer,
            )?
        } else {
            let mut visit = |run: &_| group.add_run(run);
            reader.log(id, state, &adjust, EntryVisitor::Run(&mut visit), meter, observer)?
        };
        // Whatever its finding says, an unreadable entry must not simply be missing from the target.
        if log.is_damaged {
            early_copy.abandon();
        }
        groups[position].finish(log.state.snapshot.as_ref());
        if self.source.store.format() == Format::Redb {
            groups[position].refuse_opaque_start(reader.rule_findings.codes_in_error(), options);
        }
        Ok(())
    }

    /// Assembles the plan.
    fn finish(self) -> Prepared {
        let Planner { options, groups, mut losses, objection, findings, mut plan, .. } = self;
        for (name, count) in groups.iter().flat_map(|group| &group.losses) {
            *losses.entry(*name).or_default() += count;
        }
        let loss = |(name, count): (LossKind, u64)| Loss {
            name: name.into(),
            count,
            accepted: is_accepted_loss(name, options),
            meaning: name.meaning().to_owned(),
        };
        let is_accepted = |code: &Code| ACCEPTABLE.contains(code) && options.accept.contains(code);
        let accepted = findings.codes_in_error().filter(is_accepted);
        plan.accepted = accepted.map(|code| code.as_str().to_owned()).collect();
        plan.losses = losses.into_iter().map(loss).collect();
        plan.groups = groups.iter().map(Group::plan).collect();
        plan.notes.extend(append_time_counts(&groups).notes());
        let migration = Migration { plan, copied: None, compared: None };
        Prepared { groups, outcome: Outcome { migration, findings }, objection }
    }
}

/// The total for the progress display: the number of indexes that all groups span.
pub(super) fn index_count(groups: &[Group]) -> EntryCount {
    let bounds = groups.iter().filter_map(Group::bounds);
    EntryCount(bounds.map(IndexRange::count).fold(0, u64::saturating_add))
}

/// The append time counts, summed over all groups.
fn append_time_counts(groups: &[Group]) -> AppendTimeCounts {
    let counts = groups.iter().map(|group| group.time_counts);
    counts.fold(AppendTimeCounts::default(), AppendTimeCounts::plus)
}

fn is_accepted_loss(loss: LossKind, options: &Options) -> bool {
    loss.is_only_reported() || options.allow_loss.contains(&loss.into())
}

/// Whether the group, as far as it was read, does not fit the target or needs further consent.
fn stands_against(group: &Group, options: &Options) -> bool {
    group.unfit_reason.is_some()
        || group.losses.keys().any(|loss| !is_accepted_loss(*loss, options))
}

/// Whether a finding with this code blocks the migration. It does if it reports damage, or if it
/// needs the operator's consent and the operator has not given it.
fn is_refused(code: Code, options: &Options) -> bool {
    // R117 can mean that the file of one group is missing. That blocks a migration of the whole
    // store, but the other groups can still be migrated one by one.
    let lacks_group = code == Code::STRAY_FILES && options.group.is_none();
    let is_unaccepted = ACCEPTABLE.contains(&code) && !options.accept.contains(&code);
    Rule::from(code).corrupts_log() || lacks_group || is_unaccepted
}

impl Prepared {
    /// Returns an error if the migration must not begin, otherwise `self`.
    fn check(
        self,
        options: &Options,
        server: Option<Owner>,
        target: &Target,
    ) -> Result<Prepared, Error> {
        let Prepared { groups, outcome, objection } = self;
        let outcome = Box::new(outcome);
        if outcome.findings.codes_in_error().any(|code| is_refused(code, options)) {
            return Err(Error::Findings { outcome });
        }
        if let Some(what) = groups.iter().find_map(|group| group.unfit_reason.clone()) {
            return Err(Error::Unfit { what, outcome });
        }
        let unreadable =
            server.and_then(|server| append_time_counts(&groups).unreadable_by(server));
        if let Some((what, wanted)) = unreadable {
            return Err(Error::TimeForm { what, wanted, outcome });
        }
        let plan = &outcome.migration.plan;
        let what = match plan.losses.iter().filter(|loss| !loss.accepted).count() {
            0 => None,
            1 => Some("the target cannot hold everything: 1 loss needs your consent".to_owned()),
            count => {
                Some(format!("the target cannot hold everything: {count} losses need your consent"))
            }
        };
        if let Some(what) = objection.or(what) {
            return Err(Error::Refused { what, outcome });
        }
        let needed_bytes = plan.space_needed_bytes;
        if let Some(free_bytes) = plan.space_free_bytes.filter(|free| *free < needed_bytes) {
            let path = target.path().to_owned();
            return Err(Error::Space { path, outcome, needed_bytes, free_bytes });
        }
        Ok(Prepared { groups, outcome: *outcome, objection: None })
    }
}
