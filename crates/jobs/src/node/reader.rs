//! Reads a node: checks its store and snapshots, then reads each log and checks it against the
//! rules of Raft. `migrate` reads its source with the same [`Reader`].

use std::collections::BTreeSet;

use raftlog_model::event::{EntryCount, Meter, Observer, Phase, Stopped};
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::rules::{Checker, PurgeMark, Surroundings};
use raftlog_model::{
    Code, FaultKind, Finding, Findings, GroupId, IndexRange, LogIndex, LogState, Place, Severity,
};
use raftlog_store::embedded::{Boundaries, ConfirmedMarks};
use raftlog_store::open::app_files::take_newer_vote;
use raftlog_store::open::{memberships, purge_mark, terms_may_fall};
use raftlog_store::redb::described::SCHEMA_NAME;
use raftlog_store::redb::described::own_records::cannot_read_vote;
use raftlog_store::redb::{Unread, places_of_vote, was_read_without_terms};
use raftlog_store::servers::libraries::{commit_before_log, reads_from_first_entry};
use raftlog_store::snapshots::{Proven, is_hashicorp_format};
use raftlog_store::{
    BatchListener, Checked, Format, Input, Level, Snapshots, StateMark, Store, StoreError,
};

use crate::decode::order::is_encoded_by_each_node;
use crate::layout_file;
use crate::node::application::{Application, is_embedded};
use crate::node::entries::{EntryVisitor, Onlookers, Pass};
use crate::node::log::LogReader;
use crate::node::snapshots::{changed_values, check_snapshots, foreign_snapshot};
use crate::node::{
    HeadVisitor, Keys, Log, NodeState, StoreCheckStats, advisor, contradictions, identity,
};

/// Implements [`NodeState::read`].
pub(super) fn read(
    source: Input<'_>,
    level: Level,
    purpose: Purpose<'_, '_>,
    group: Option<&GroupId>,
    mut visit: Option<&mut HeadVisitor<'_>>,
    observer: &mut dyn Observer,
) -> Result<NodeState, StoreError> {
    let mut reader = Reader::check_files(source, level, purpose, group, observer)?;
    reader.damage.findings.extend(source.description.findings.iter().cloned());
    let mut states = Vec::new();
    for group in reader.groups(group)? {
        let state = reader.state(&group)?;
        states.push((group, state));
    }
    let bounds = states.iter().filter_map(|(_, state)| state.as_ref()?.bounds);
    let total = EntryCount(bounds.map(IndexRange::count).fold(0, u64::saturating_add));
    let mut meter = Meter::start(Phase::Reading, None, Some(total), observer).map_err(stopped)?;
    let mut logs = Vec::new();
    for (group, state) in states {
        let visitor = match &mut visit {
            Some(visit) => EntryVisitor::Head(&mut **visit),
            None => EntryVisitor::None,
        };
        logs.push(reader.log(group, state, &|_| {}, visitor, &mut meter, observer)?);
    }
    meter.finish(observer).map_err(stopped)?;
    if level == Level::Full
        && let [log] = logs.as_slice()
    {
        reader.rule_findings.extend(changed_values(source, log, observer)?);
    }
    Ok(reader.into_node(logs))
}

/// The damage that a quick check of the store and its snapshots finds without a pass over the entries.
pub(crate) fn damage_outside_entries(
    source: Input<'_>,
    observer: &mut dyn Observer,
) -> Result<Findings, StoreError> {
    let reader = Reader::new(source, Level::Quick, None, observer)?;
    let mut findings = reader.damage.findings;
    findings.extend(source.description.findings.iter().cloned());
    findings.extend(reader.snapshots.findings);
    Ok(findings)
}

fn stopped(_: Stopped) -> StoreError {
    StoreError::Stopped
}

/// Extracts the fault if `error` reports damage, which becomes a finding. Any other error is fatal.
pub(super) fn fault_if_damage(error: StoreError) -> Result<Finding, StoreError> {
    match error {
        StoreError::Fault(fault) => Ok(*fault),
        other => Err(other),
    }
}

/// The warning for a FastLog whose entries have no terms, because they were converted as bytes.
fn without_terms(
    store: &dyn Store,
    group: &GroupId,
    state: &LogState,
) -> Result<Option<Finding>, StoreError> {
    let is_converted = store.format() == Format::FastLog && was_read_without_terms(state);
    if !is_converted {
        return Ok(None);
    }
    let Some(last) = state.bounds.map(IndexRange::last) else { return Ok(None) };
    let head = store.heads(group, IndexRange::single(last))?.next().and_then(Result::ok);
    // An adapter gives its entries their terms, also if raftlog cannot read its codec.
    let has_no_term = head.is_some_and(|found| found.head.term.0 == 0) && last.0 > 1;
    if !has_no_term {
        return Ok(None);
    }
    let words = "the entries have no terms, because they were converted without being decoded: no \
        Raft library can use this log.\nConvert it back to redb, and then convert it again with a \
        layout";
    let mut finding = Finding::note(Code::MISSING_TERM, words).as_severity(Severity::Warning);
    finding.group = Some(group.clone());
    Ok(Some(finding))
}

/// The finding for a log without a current term, if it has entries.
fn lost_term(log: &Log) -> Option<Finding> {
    let term = log.last?.term;
    let message = format!(
        "no current term is recorded, but the log ends in term {term}: the server would restart \
         from term 1, and may vote twice or lose new writes"
    );
    let kind = FaultKind::Broken { message, expected: format!("at least {term}"), found: None };
    let finding = Finding::new(Code::MISSING_TERM, kind).at_term(term).in_group(&log.group);
    Some(match log.is_only_voter() {
        // An error would rule the node out, although the others may need it to elect a leader.
        Some(false) => {
            finding.as_severity(Severity::Warning).with_remedy(Remedy::Rejoin(Rejoin::default()))
        }
        _ => finding,
    })
}

/// The damage to a store. The check of its files and the pass over its entries often find the same
/// damage, which must be reported only once.
#[derive(Default)]
pub(crate) struct Damage {
    pub findings: Findings,
    /// The codes and places of what the check has reported.
    reported: BTreeSet<(Code, Place)>,
}

impl Damage {
    fn is_reported(&self, finding: &Finding) -> bool {
        finding.place.clone().is_some_and(|place| self.reported.contains(&(finding.code, place)))
    }

    /// Adds `fault`. If the check of the files has already reported it, only fills in missing details.
    pub(super) fn add(&mut self, fault: Finding) {
        let finding = fault;
        if self.is_reported(&finding) {
            self.findings.add_details_of(&finding);
        } else {
            self.findings.push(finding);
        }
    }
}

/// Why a store is read.
pub(super) enum Purpose<'p, 'l> {
    /// The node is checked on its own.
    Check,
    /// Only a node that is compared with others needs the digest of its state.
    Comparison,
    /// The log is copied. The listener gets the entries that the check decodes.
    Copy(Option<&'p mut BatchListener<'l>>),
}

/// Runs the format's check of the store's files. Damage that ends the check is its only finding.
fn examine(
    store: &dyn Store,
    level: Level,
    purpose: Purpose<'_, '_>,
    observer: &mut dyn Observer,
) -> Result<Checked, StoreError> {
    let total_bytes = store.files().iter().map(|file| file.size_bytes).sum();
    let check = |progress: &mut dyn FnMut(u64) -> _| match purpose {
        Purpose::Comparison => store.check(level, progress),
        Purpose::Check | Purpose::Copy(None) => store.check_alone(level, progress),
        Purpose::Copy(Some(listener)) => store.check_with_entries(progress, listener),
    };
    match Meter::over(Phase::Verifying, total_bytes, observer, check).map_err(stopped)? {
        Ok(examined) => Ok(examined),
        Err(error) => Ok(Checked { findings: vec![fault_if_damage(error)?], ..Checked::default() }),
    }
}

/// Reads a node. [`Reader::new`] checks the store and the snapshots, then [`Reader::log`] reads one
/// log at a time.
pub(crate) struct Reader<'s> {
    source: Input<'s>,
    /// Statistics from checking the store and the snapshots.
    pub(crate) check_stats: StoreCheckStats,
    pub(crate) damage: Damage,
    /// Violations of the rules of Raft, and notes (severity `Info`) from checking the store.
    pub(crate) rule_findings: Findings,
    /// The snapshots next to the unnamed log (the only log of a single-group store), with what is wrong
    /// with them. Named groups have no such snapshots.
    pub(crate) snapshots: Proven,
    state: Option<StateMark>,
    unread: Unread,
    /// See [`Boundaries::table_among`].
    boundary_table: Option<String>,
    /// Read from all groups when the first group needs them.
    confirmed_marks: Option<ConfirmedMarks>,
    /// Whether the log is only copied, so that it need not be one on which a node can run.
    is_for_copy: bool,
    /// Whether the check of the store has a finding about a term that it cannot read, even a mere note.
    is_term_reported: bool,
}

impl<'s> Reader<'s> {
    /// Checks the store and the snapshots in `source`. If a `group` is given, faults in other
    /// groups are left out.
    ///
    /// # Errors
    /// Fails if the store or the snapshots cannot be read, or with `Stopped` if the observer
    /// cancels. Damage is reported as a finding.
    pub(crate) fn new(
        source: Input<'s>,
        level: Level,
        group: Option<&GroupId>,
        observer: &mut dyn Observer,
    ) -> Result<Reader<'s>, StoreError> {
        Reader::check_files(source, level, Purpose::Check, group, observer)
    }

    /// As [`Reader::new`] at the full level, for a log that is only copied. `listener` gets the entries
    /// that [the check decodes](Store::check_with_entries).
    pub(crate) fn for_copy(
        source: Input<'s>,
        group: Option<&GroupId>,
        listener: Option<&mut BatchListener<'_>>,
        observer: &mut dyn Observer,
    ) -> Result<Reader<'s>, StoreError> {
        Reader::check_files(source, Level::Full, Purpose::Copy(listener), group, observer)
    }

    /// Checks the files of the store and the snapshots, and sorts the findings into damage and notes.
    fn check_files(
        source: Input<'s>,
        level: Level,
        purpose: Purpose<'_, '_>,
        group: Option<&GroupId>,
        observer: &mut dyn Observer,
    ) -> Result<Reader<'s>, StoreError> {
        let store = source.store;
        let is_for_copy = matches!(purpose, Purpose::Copy(_));
        let mut checked = examine(store, level, purpose, observer)?;
        if let Some(group) = group {
            checked.findings.retain(|finding| finding.group.as_ref().is_none_or(|of| of == group));
        }
        let reported = checked
            .findings
            .iter()
            .filter_map(|finding| Some((finding.code, finding.place.clone()?)));
        let mut damage = Damage { reported: reported.collect(), ..Damage::default() };
        let mut snapshots = check_snapshots(source.snapshots, level, observer)?;
        if let Some(all) = source.snapshots {
            snapshots.admit_damaged_state(all);
        }
        // If both checks report a damaged snapshot, the store's finding is kept, because it has the remedy.
        snapshots.findings.retain(|finding| !damage.is_reported(finding));
        let is_term_reported =
            checked.findings.iter().any(|finding| finding.code == Code::MISSING_TERM);
        // Information is a note, not damage, unless it was found while opening the store.
        let opening = store.opening_findings();
        let is_note =
            |finding: &Finding| finding.severity == Severity::Info && !opening.contains(finding);
        let (notes, others): (Vec<Finding>, Vec<Finding>) =
            checked.findings.into_iter().partition(is_note);
        damage.findings.extend(others);
        let counts = checked.counts.iter().map(|(name, count)| ((*name).to_owned(), *count));
        let mut check_stats = StoreCheckStats {
            checked_bytes: checked.checked_bytes.saturating_add(snapshots.checked_bytes),
            torn_bytes: checked.torn_bytes,
            counts: counts.collect(),
        };
        if snapshots.in_view {
            check_stats.counts.insert("snapshots".to_owned(), snapshots.count);
        }
        Ok(Reader {
            unread: store.unread(),
            boundary_table: Boundaries::table_among(
                store.unsplit().unwrap_or(store).other_contents(),
            ),
            confirmed_marks: None,
            is_for_copy,
            is_term_reported,
            source,
            check_stats,
            damage,
            rule_findings: notes.into_iter().collect(),
            snapshots,
            state: checked.state,
        })
    }

    /// The groups of the store, or only the `chosen` one. Empty if the list of groups is damaged.
    fn groups(&mut self, chosen: Option<&GroupId>) -> Result<Vec<GroupId>, StoreError> {
        let mut groups = match self.source.store.groups() {
            Ok(groups) => groups,
            Err(error) => {
                self.damage.findings.push(fault_if_damage(error)?);
                Vec::new()
            }
        };
        groups.retain(|group| chosen.is_none_or(|chosen| chosen == group));
        Ok(groups)
    }

    /// The state of a group; `None` if it is damaged.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub(crate) fn state(&mut self, group: &GroupId) -> Result<Option<LogState>, StoreError> {
        match self.source.store.state(group) {
            Ok(mut state) => {
                layout_file::settle_by_stored_layout(&mut state, self.source.store, group);
                let files = self.source.description.app_files.as_ref();
                if let Some(in_redb) = files.and_then(|files| files.newer_votes.get(group)) {
                    take_newer_vote(&mut state, in_redb);
                }
                Ok(Some(state))
            }
            Err(error) => {
                self.damage.add(fault_if_damage(error)?);
                Ok(None)
            }
        }
    }

    /// Reads and checks the log of `group`. `state` is what [`Reader::state`] returned. `adjust`
    /// may change the context that the rule checker is given.
    ///
    /// # Errors
    /// Fails if the log cannot be read, or with `Stopped` if the observer cancels. Damage is
    /// reported as a finding.
    pub(crate) fn log(
        &mut self,
        group: GroupId,
        state: Option<LogState>,
        adjust: &dyn Fn(&mut Surroundings),
        visitor: EntryVisitor<'_>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<Log, StoreError> {
        let source = self.source;
        let store = source.store;
        let mut log = LogReader::new(state.is_none());
        let is_term_reported = self.is_term_reported
            || self.damage.findings.iter().any(|finding| finding.code == Code::MISSING_TERM);
        let has_lost_keys =
            !is_term_reported && state.as_ref().is_some_and(|state| self.has_lost_keys(state));
        let mut state = state.unwrap_or_default();
        let snapshot_bytes = self.add_snapshot(&group, &mut state);
        let mut surroundings = self.surroundings(&group, &state);
        adjust(&mut surroundings);
        let mut memberships = memberships(&state, store.profile());
        if source.description.server().is_some_and(|server| server.entries.encrypts_entries) {
            // Encrypted memberships cannot be decoded, so their absence is no fault.
            memberships.must = &[];
            surroundings.membership_in_snapshot = true;
        }
        let unsplit_state = store.unsplit().and_then(|whole| whole.state(&group).ok());
        let mut own_records = Boundaries::of(
            unsplit_state.as_ref().unwrap_or(&state),
            self.boundary_table.as_deref(),
        );
        // In a FastLog, the records from redb may be older than the log.
        if let Some(records) = &mut own_records
            && store.format() == Format::Redb
            && records.unexplained_start().is_some()
        {
            let whole = store.unsplit().unwrap_or(store);
            records.confirm_mark(
                self.confirmed_marks.get_or_insert_with(|| ConfirmedMarks::of(whole)),
            );
        }
        let checker = Checker::new(&group, &state, surroundings)
            .with_own_records(own_records.as_ref())
            .for_dialect(memberships.dialect)
            .with_snapshot_before_term(store.format() == Format::FastLog)
            .with_places_of_vote(places_of_vote(&state, || store.other_contents()))
            .with_unread_term(is_term_reported || has_lost_keys || cannot_read_vote(&state));
        let pass = Pass {
            store,
            group: &group,
            memberships,
            checker,
            log: &mut log,
            damage: &mut self.damage,
            rule_findings: &mut self.rule_findings,
        };
        pass.run(Onlookers::new(source, &state, visitor), meter, observer)?;
        if !self.is_for_copy
            && let Some(finding) = without_terms(store, &group, &state)?
        {
            self.rule_findings.push(finding);
        }
        let newest = if group == GroupId::Unnamed { self.snapshots.newest.as_ref() } else { None };
        let log = Log { snapshot_bytes, ..log.finish(source, (group, state), newest)? };
        if has_lost_keys && let Some(finding) = lost_term(&log) {
            self.rule_findings.push(finding);
        }
        if let Some(finding) = commit_before_log(store.format(), &log) {
            self.rule_findings.push(finding);
        }
        Ok(log)
    }

    /// The rules allow for a node that never had a term. But hashicorp/raft stores one before its
    /// first entry, so a server's log without any key has lost it.
    fn has_lost_keys(&self, state: &LogState) -> bool {
        let is_in_server =
            self.snapshots.in_view && is_hashicorp_format(self.source.store.format());
        is_in_server && !self.is_for_copy && state.stable.is_empty() && state.hard.term.is_none()
    }

    /// Records in `state` the newest snapshot that lies beside the log. Returns its size, unless the
    /// log itself records one that is as new.
    fn add_snapshot(&mut self, group: &GroupId, state: &mut LogState) -> Option<u64> {
        let mut bytes = None;
        if *group == GroupId::Unnamed {
            let newest = self.snapshots.newest.as_ref();
            if let Some(finding) =
                newest.and_then(|snapshot| foreign_snapshot(self.source, state, snapshot))
            {
                self.snapshots.findings.push(finding);
                self.snapshots.newest = None;
            }
            let recorded = state.snapshot.as_ref().map(|snapshot| snapshot.index);
            if let Some(newest) = &self.snapshots.newest
                && recorded < Some(newest.index)
            {
                bytes = Some(newest.size_bytes);
            }
            self.snapshots.record_newest_in(state);
        }
        let Some(of_group) = self.source.store.snapshot_of(group) else { return bytes };
        state.snapshot = Some(of_group.note.clone());
        bytes.or(Some(of_group.size_bytes))
    }

    /// Whether the log needs a record of its last purged entry. A row that was not read may hold that
    /// record, unless a layout shows that there is none.
    fn purge_mark(&self, state: &LogState) -> PurgeMark {
        let store = self.source.store;
        if !self.unread.may_hold_purge_mark {
            return purge_mark(state, store.profile());
        }
        let has_layout = state.schema.as_deref() == Some(SCHEMA_NAME) && state.bounds.is_some();
        let has_other_rows = || store.other_contents().iter().any(|(_, rows)| *rows > 0);
        let is_certain = self.unread.misfits.is_empty() && self.unread.guesses.is_empty();
        if has_layout
            && is_certain
            && !self.is_for_copy
            && reads_from_first_entry(state, has_other_rows())
        {
            return PurgeMark::NeededOrDerived;
        }
        PurgeMark::Elsewhere
    }

    /// The context that the rule checker needs besides the log of `group`.
    fn surroundings(&self, group: &GroupId, state: &LogState) -> Surroundings {
        let store = self.source.store;
        let profile = store.profile();
        let usual_min = LogIndex(profile.index_usual_min);
        let mut surroundings = Surroundings::of(state, usual_min, profile.entry_bytes_max);
        surroundings.terms_may_fall = terms_may_fall(state);
        surroundings.purge_mark = self.purge_mark(state);
        surroundings.is_gapless = store.format().is_gapless();
        surroundings.unfinished_from = store.unfinished_from(group);
        surroundings.membership_in_snapshot |=
            store.snapshot_of(group).is_some_and(|snapshot| !snapshot.servers.is_empty());
        if *group == GroupId::Unnamed {
            surroundings.snapshots_in_view = self.snapshots.in_view;
            surroundings.membership_in_snapshot |=
                self.snapshots.has_membership() || !store.applied_members().is_empty();
        }
        surroundings
    }

    /// Adds what only all `logs` together show, and gives each finding its remedy.
    pub(crate) fn into_node(self, logs: Vec<Log>) -> NodeState {
        let Input { description, snapshots, .. } = self.source;
        let (identity, cluster) = identity::find(description, &logs);
        let memberships = logs.iter().flat_map(|log| log.membership.iter().chain(&log.earlier));
        let members: Vec<_> = memberships.flat_map(|membership| &membership.servers).collect();
        let mut damage = self.damage.findings;
        damage.extend(description.unusual_id(&members));
        if let Some(finding) = logs.first().and_then(|log| description.new_address(log)) {
            damage.push(finding);
        }
        let mut node = NodeState {
            server: description.server(),
            identity,
            cluster,
            keys: Keys::of(&logs),
            application: Application::of(description, &logs),
            encodes_own_entries: description.is_of_application()
                && is_embedded(description)
                && logs.iter().all(|log| is_encoded_by_each_node(&log.state)),
            state: self.state,
            logs,
            other_logs: description.other_logs.clone(),
            recovery: None,
            container: self.check_stats,
            damage,
            broken: self.rule_findings,
            against_start: BTreeSet::new(),
            starts_despite: BTreeSet::new(),
        };
        let (recovery, contradictions) = contradictions::find(&node, snapshots);
        node.recovery = recovery;
        // `contradictions` says more about a `peers.json`, because it knows the node's identity.
        let about_peers = snapshots.and_then(Snapshots::peers_finding);
        let of_snapshots =
            self.snapshots.findings.into_iter().filter(|finding| Some(finding) != about_peers);
        node.broken.extend(of_snapshots.chain(contradictions));
        if let Some((snapshots, log)) = snapshots.zip(node.logs.first()) {
            let own_id =
                description.ownership.as_ref().and_then(|ownership| ownership.node.as_deref());
            snapshots.check_origin(description, log, &mut node.broken);
            snapshots.check_descriptions(log, own_id, &mut node.broken);
        }
        if let Some(find_removal) = node.server.and_then(|server| server.files.removal) {
            node.broken.extend(node.logs.iter().filter_map(find_removal));
        }
        let advisor = advisor(self.source, &node.logs);
        advisor.advise_all(&mut node.damage);
        advisor.advise_all(&mut node.broken);
        node.record_start(self.source);
        node
    }
}
