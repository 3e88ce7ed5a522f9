//! The first step of a migration: reads the source, and works out what will be written and what will
//! be lost. The plan offers the entries that it reads to an [`EarlyCopy`].

use std::collections::BTreeMap;

use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_model::rules::Surroundings;
use raftlog_model::{Code, Findings, GroupId, IndexRange, LogState, Severity};
use raftlog_store::embedded::{NodeRecord, adopt_empty_tables, fold_records, record_departure};
use raftlog_store::open::note_in_target;
use raftlog_store::redb::SAVEPOINTS;
use raftlog_store::target::Target;
use raftlog_store::{
    BatchListener, ENCRYPTED_PAYLOADS, EntryBatch, Format, Input, Owner, Profile, Recognised,
    SUPERSEDED_RECORDS, SpaceEstimator, StoreError,
};
use raftlog_vfs::parent_of;

use crate::migrate::append_times::AppendTimeCounts;
use crate::migrate::early_copy::EarlyCopy;
use crate::migrate::group::Group;
use crate::migrate::loss::ExplainedLoss;
use crate::migrate::other_tables::Sharing;
use crate::migrate::{
    ACCEPTABLE, Error, Loss, LossName, Migration, Options, Outcome, Plan, Source, Task, rollback,
    state_machine, unmigrated_snapshots_note, unread,
};
use crate::node::{EntryVisitor, Reader, describe_group};

/// A migration that may begin.
pub(super) struct Planned<'t> {
    pub(super) groups: Vec<Group>,
    /// The plan, and the findings in the source.
    pub(super) outcome: Outcome,
    /// What was written while the plan was made.
    pub(super) early_copy: EarlyCopy<'t>,
}

/// Plans the migration of `source`.
///
/// # Errors
/// `Findings`, `Unfit`, `TimeForm`, `Refused` and `Space` mean that the migration must not begin.
/// They contain the plan. Other errors mean that the source cannot be read.
pub(super) fn plan<'t>(
    task: Task<'t>,
    sharing: Option<&Sharing>,
    target: &'t Target,
    observer: &mut dyn Observer,
) -> Result<Planned<'t>, Error> {
    let Task { options, maker, .. } = task;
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

    if task.is_forecast {
        planner.read_ends()?;
        let Draft { groups, outcome, .. } = planner.finish().check(options, None, target)?;
        return Ok(Planned { groups, outcome, early_copy: EarlyCopy::new(task, target, None) });
    }

    let mut early_copy = EarlyCopy::new(task, target, planner.room_for_early_copy(sharing, target));
    let mut observer = early_copy.progress(observer);
    planner.read(sharing, &mut early_copy, &mut observer)?;
    if let Some(sharing) = sharing {
        sharing.add_to_plan(&mut planner.plan, target);
    }

    let server = planner.server;
    let Draft { groups, mut outcome, .. } = planner.finish().check(options, server, target)?;
    if let Some(sharing) = sharing {
        outcome = sharing.check_space(outcome)?;
    }
    Ok(Planned { groups, outcome, early_copy })
}

/// The losses that [`Group`] does not count: those of the whole store, and those with a reason.
#[derive(Default)]
struct StoreLosses {
    counts: BTreeMap<LossName, u64>,
    /// The reason for the first explained loss that the operator has not accepted.
    objection: Option<String>,
}

impl StoreLosses {
    fn add(&mut self, loss: ExplainedLoss, options: &Options) {
        *self.counts.entry(loss.kind).or_default() += loss.count;
        if self.objection.is_none() && !options.allow_loss.contains(&loss.kind) {
            self.objection = Some(loss.reason);
        }
    }
}

/// Turns the state of each group in the source into the state for the target, in the order of the
/// groups.
struct StateRewriter<'s> {
    task: Task<'s>,
    target: &'s Target,
    node_record: Option<NodeRecord>,
    /// How many tables of the source are not part of the log, and are left behind.
    other_tables: u64,
}

impl StateRewriter<'_> {
    /// Adds to `state` what a FastLog must record about its origin, so that it can be rolled back.
    fn state_for_target(
        &mut self,
        id: &GroupId,
        mut state: LogState,
    ) -> Result<LogState, StoreError> {
        let Task { source, options, .. } = self.task;
        let from = source.store.format();
        // A copy of a FastLog stays as its program has written it.
        if options.to == Format::FastLog && from != Format::FastLog {
            let may_adopt_tables = from == Format::Redb && *id == GroupId::Unnamed;
            let fs = self.target.fs().as_ref();
            // Empty tables that the state records are not lost.
            if may_adopt_tables && adopt_empty_tables(fs, source.store, &mut state)? {
                self.other_tables = 0;
            }
            record_departure(&mut state, source.store, id)?;
            // FastLog has fields for the vote and the purge mark, so their keys keep only the other details.
            fold_records(&mut state, source.store, id);
            if let Some(forecast) = self.task.forecast {
                forecast.record_in(id, &mut state);
            }
        }
        state_machine::record_whereabouts(&mut state, from, self.other_tables > 0, options);
        if let Some(record) = &self.node_record {
            record.write_at_departure(&mut state);
        }
        Ok(state)
    }
}

/// What the application loses if the group is written to redb with this `state`.
fn losses_of_group(
    task: Task<'_>,
    sharing: Option<&Sharing>,
    id: &GroupId,
    state: &LogState,
) -> Vec<ExplainedLoss> {
    let of_state_machine = state_machine::loss(task.source.store, sharing, id, state, task.options);
    let omissions = task.as_redb.map(|rollback| rollback.omissions(id)).unwrap_or_default();
    of_state_machine
        .into_iter()
        .chain(omissions.into_iter().filter_map(rollback::loss_of))
        .collect()
}

/// The groups that are copied: the chosen group, or else all groups.
fn chosen_groups(task: Task<'_>) -> Result<Vec<GroupId>, Error> {
    let present = task.source.store.groups()?;
    match &task.options.group {
        None => Ok(present),
        Some(group) if present.contains(group) => Ok(vec![group.clone()]),
        Some(group) => Err(Error::NoSuchGroup { group: group.clone(), present }),
    }
}

/// A plan that has no groups and no losses yet.
fn empty_plan(task: Task<'_>, target: &Target, space: SpaceEstimator) -> Plan {
    let Task { source, options, maker, .. } = task;
    let source_bytes = source.store.files().iter().map(|file| file.size_bytes).sum();
    let mut notes = maker.notes(options);
    if let Some(note) = source.snapshots.and_then(unmigrated_snapshots_note) {
        notes.push(note);
    }
    Plan {
        from: source.store.format().as_str().to_owned(),
        to: options.to.as_str().to_owned(),
        target: target.path().to_string_lossy().into_owned(),
        groups: Vec::new(),
        losses: Vec::new(),
        accepted: Vec::new(),
        notes,
        // A first estimate from the size of the source. `Planner::read` replaces it.
        space_needed_bytes: space.file_bytes(source_bytes),
        space_free_bytes: target.fs().free_bytes(parent_of(target.path())).ok().flatten(),
        is_unconfirmed: false,
    }
}

/// Collects the parts of a plan while the source is read.
struct Planner<'p> {
    source: Source<'p>,
    options: &'p Options,
    /// The program that must be able to read the append times as they are.
    server: Option<Owner>,
    groups: Vec<Group>,
    losses: StoreLosses,
    findings: Findings,
    plan: Plan,
    space: SpaceEstimator,
}

impl<'p> Planner<'p> {
    /// Starts the plan from the state of each group. Reads no entries.
    fn new(
        task: Task<'p>,
        sharing: Option<&Sharing>,
        target: &Target,
        profile: &'static Profile,
    ) -> Result<Planner<'p>, Error> {
        let Task { source, options, maker, .. } = task;
        let store = source.store;
        let chosen = chosen_groups(task)?;
        let space = maker.room(options);
        let other_tables = store.other_contents().len() as u64;

        let mut losses = StoreLosses::default();
        if let Some(loss) = unread::lost_vote(store, sharing, options) {
            losses.add(loss, options);
        }
        if let Some(loss) = task.loss_in_node {
            losses.add(loss.clone(), options);
        }
        if chosen.is_empty()
            && let Some(loss) =
                state_machine::loss_without_groups(target.fs().as_ref(), source, sharing, options)
        {
            losses.add(loss, options);
        }

        let node_record = task.node_record(sharing, target);
        let mut rewriter = StateRewriter { task, target, node_record, other_tables };
        let mut groups = Vec::new();
        for id in chosen {
            let state = match store.state(&id) {
                Ok(stored) => {
                    let state = rewriter.state_for_target(&id, stored)?;
                    for loss in losses_of_group(task, sharing, &id, &state) {
                        losses.add(loss, options);
                    }
                    LogState { note: note_in_target(options.to, &options.sink, &state), ..state }
                }
                // The damage is reported later, when `read` reads the log.
                Err(StoreError::Fault(_)) => LogState::default(),
                Err(error) => return Err(error.into()),
            };
            groups.push(Group::new(id, state, store.profile(), (profile, space), options));
        }
        if rewriter.other_tables > 0 {
            *losses.counts.entry(LossName::OtherTables).or_default() += rewriter.other_tables;
        }

        let plan = empty_plan(task, target, space);
        // If the append times are converted, their present form does not matter to the server.
        let server = if options.time_form.is_none() { task.server } else { None };
        Ok(Planner {
            source,
            options,
            server,
            groups,
            losses,
            findings: Findings::default(),
            plan,
            space,
        })
    }

    /// How many bytes of entries may be written before the plan is complete. `None` if nothing may.
    fn room_for_early_copy(&self, sharing: Option<&Sharing>, target: &Target) -> Option<u64> {
        let store = self.source.store;
        let errors =
            store.opening_findings().into_iter().filter(|fault| fault.severity == Severity::Error);
        let is_refused = self.expects_refusal(errors.map(|fault| fault.code));
        if self.options.dry_run
            || is_refused
            || sharing.is_some_and(Sharing::begins_with_other_tables)
        {
            return None;
        }
        // An early copy would replace what an interrupted run has left. If the check then finds the source
        // damaged, that leftover may have been the best copy of the log.
        if target.fs().symlink_metadata(&target.partial()).is_ok() {
            return None;
        }
        // A target that the plan will refuse for its size must not fill the disk first.
        let source_bytes: u64 = store.files().iter().map(|file| file.size_bytes).sum();
        let contents_bytes =
            self.groups.iter().map(Group::target_bytes).fold(source_bytes, u64::saturating_add);
        let needed_bytes = self.space.at_most_bytes(index_count(&self.groups).0, contents_bytes);
        let has_room = self.plan.space_free_bytes.is_none_or(|free| free >= needed_bytes);
        if has_room { Some(source_bytes) } else { None }
    }

    /// Whether the plan so far, or one of these `errors`, stands against the migration.
    fn expects_refusal(&self, mut errors: impl Iterator<Item = Code>) -> bool {
        self.losses.objection.is_some()
            || errors.any(|code| is_refused(code, self.options))
            || self.losses.counts.keys().any(|loss| !is_accepted_loss(*loss, self.options))
            || self.groups.iter().any(|group| stands_against(group, self.options))
    }

    /// Takes the place of [`Planner::read`] in a forecast.
    fn read_ends(&mut self) -> Result<(), Error> {
        for group in &mut self.groups {
            let ends = group.bounds().into_iter().flat_map(|all| [all.first(), all.last()]);
            for index in ends {
                let mut entries =
                    self.source.store.entries(&group.id, IndexRange::single(index))?;
                entries.next().transpose()?;
            }
            group.finish(None);
        }
        // The free space of today says nothing about the day of the rollback.
        self.plan.space_free_bytes = None;
        Ok(())
    }

    /// Reads the source, checks it as `verify` does, and counts what would be lost.
    fn read(
        &mut self,
        sharing: Option<&Sharing>,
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
        let listener = if copies_in_check { Some(offer) } else { None };
        let mut reader = Reader::for_copy(source, self.options.group.as_ref(), listener, observer)?;
        let counts = &reader.check_stats.counts;
        if let Some(count) = counts.get(SAVEPOINTS)
            && !sharing.is_some_and(Sharing::keeps_savepoints)
        {
            self.plan.notes.push(format!(
                "redb's persistent savepoints are not copied; the source has {count}"
            ));
        }
        let counted_losses = [
            (SUPERSEDED_RECORDS, LossName::SupersededRecords),
            (ENCRYPTED_PAYLOADS, LossName::Payloads),
        ];
        for (key, name) in counted_losses {
            if let Some(&count) = counts.get(key)
                && count > 0
            {
                self.losses.counts.insert(name, count);
            }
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
        self.take_findings(reader);
        let groups_bytes = self.groups.iter().map(Group::target_bytes);
        self.plan.space_needed_bytes = self.space.target_bytes(groups_bytes);
        Ok(())
    }

    /// Keeps the findings that matter for a copy.
    fn take_findings(&mut self, reader: Reader<'_>) {
        let unread = self.source.store.unread();
        let has_no_vote = unread.absent_vote.is_some() && unread.places_of_vote.is_empty();
        if has_no_vote && reader.damage.findings.errors() == 0 {
            // Such a log is copied only if the operator accepts the loss of the term, which answers
            // the warning about the missing term.
            self.findings.extend(reader.damage.findings.iter().cloned().map(|finding| {
                if finding.code == Code::MISSING_TERM {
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
            .filter(|fault| fault.code == Code::BROKEN_SNAPSHOT);
        self.findings.extend(damaged_snapshots);
    }

    /// Counts the entries and losses of one group, and checks its entries against the rules of Raft.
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
        // The early copy lacks any entry that could not be read. Even if the operator accepts the finding, the
        // copy must therefore start again, and then fails at that entry.
        if log.is_damaged {
            early_copy.abandon();
        }
        groups[position].finish(log.state.snapshot.as_ref());
        // The log may begin after a snapshot whose record raftlog cannot decode.
        if self.source.store.format() == Format::Redb {
            groups[position].refuse_opaque_start(reader.rule_findings.codes_in_error(), options);
        }
        Ok(())
    }

    /// Assembles the plan.
    fn finish(self) -> Draft {
        let Planner { options, groups, losses, findings, mut plan, .. } = self;
        let StoreLosses { counts: mut losses, objection } = losses;
        for (name, count) in groups.iter().flat_map(|group| &group.losses) {
            *losses.entry(*name).or_default() += count;
        }
        // Only a snapshot makes the entries before a hole dispensable.
        let refuses_hole = groups.iter().any(Group::is_refused_with_hole);
        let loss = |(name, count): (LossName, u64)| Loss {
            name,
            count,
            accepted: is_accepted_loss(name, options) && !(refuses_hole && name == LossName::Hole),
            meaning: name.meaning().to_owned(),
        };
        let is_accepted = |code: &Code| ACCEPTABLE.contains(code) && options.accept.contains(code);
        let accepted = findings.codes_in_error().filter(is_accepted);
        plan.accepted = accepted.map(|code| code.as_str().to_owned()).collect();
        plan.losses = losses.into_iter().map(loss).collect();
        plan.groups = groups.iter().map(Group::plan).collect();
        plan.notes.extend(append_time_counts(&groups).notes());
        let migration = Migration { plan, copied: None, compared: None };
        Draft { groups, outcome: Outcome { migration, findings }, objection }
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

fn is_accepted_loss(loss: LossName, options: &Options) -> bool {
    loss.is_only_reported() || options.allow_loss.contains(&loss)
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
    code.corrupts_log() || lacks_group || is_unaccepted
}

/// A complete plan, which may still be refused.
struct Draft {
    groups: Vec<Group>,
    outcome: Outcome,
    /// See [`StoreLosses::objection`].
    objection: Option<String>,
}

impl Draft {
    /// Returns an error if the migration must not begin, otherwise `self`.
    fn check(
        self,
        options: &Options,
        server: Option<Owner>,
        target: &Target,
    ) -> Result<Draft, Error> {
        let Draft { groups, outcome, objection } = self;
        let outcome = Box::new(outcome);
        if outcome.findings.codes_in_error().any(|code| is_refused(code, options)) {
            return Err(Error::Findings { outcome });
        }
        for group in &groups {
            let Some(mut what) = group.unfit_reason.clone() else { continue };
            if groups.len() > 1 {
                what = format!("{}: {what}", describe_group(&group.id));
            }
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
        Ok(Draft { groups, outcome: *outcome, objection: None })
    }
}
