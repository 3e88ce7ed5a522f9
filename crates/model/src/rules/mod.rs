//! Checks whether a log obeys the rules of Raft. The checker receives the entries in order, without
//! their payloads, and needs constant memory.
//!
//! The checker is independent of file formats: [`Surroundings`] supplies a format's limits, and
//! facts from outside the log. Each rule has a [`Code`], which `docs/codes.md` explains.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;

use crate::{
    Code, Dialect, EntryHead, EntryKind, FaultKind, Finding, Findings, GroupId, HardState, HeadRun,
    IndexRange, LogId, LogIndex, LogState, Place, Severity, Term,
};

/// What the rules need to know besides a group's entries and state.
///
/// "The library" is the code that reads and writes the format for a server, such as
/// hashicorp/raft-wal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Surroundings {
    /// The lowest index that the library writes.
    pub index_usual_min: LogIndex,
    /// The largest payload that a server accepts.
    pub payload_bytes_max: u64,
    /// Whether raftlog has looked for snapshots next to the log. If it has not, a snapshot may
    /// exist even though [`LogState::snapshot`] is `None`.
    pub snapshots_in_view: bool,
    /// Whether the newest snapshot, or a database next to the log, contains the membership.
    pub membership_in_snapshot: bool,
    /// The last entry that the server applied to its data, if this is recorded.
    pub applied: Option<LogIndex>,
    /// The first entry of a write that did not finish; `None` if all writes finished. The
    /// stored term and vote may be older than such entries.
    pub unfinished_from: Option<LogIndex>,
    /// Whether the program that owns the log may write lower terms after higher ones.
    pub terms_may_fall: bool,
    /// Whether the library accepts an entry only if its index directly follows the previous one.
    pub is_gapless: bool,
    /// Whether the log may begin after purged entries without a snapshot of them.
    pub purge_mark: PurgeMark,
}

/// Whether a program can start without a snapshot of the entries that were purged. Some logs record
/// the last purged entry, in [`LogState::compacted`], and this record may be enough.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PurgeMark {
    /// No, the program needs a snapshot.
    #[default]
    Nothing,
    /// Yes. The program persists its state machine, and purges only entries that are in it.
    Enough,
    /// Like [`PurgeMark::Enough`], but the program does not start if the record is missing.
    Needed,
    /// Like [`PurgeMark::Needed`], but the program's own store may derive the record from its first entry.
    NeededOrDerived,
    /// The program keeps the record, the members and its state machine in another store, which
    /// raftlog has not read.
    Elsewhere,
}

impl Surroundings {
    /// The key in [`LogState::stable`] under which programs record the last applied index.
    const APPLIED_KEY: &'static [u8] = b"applied_index";

    /// Derives the surroundings from `state` alone. Snapshots next to the log are not considered.
    pub fn of(state: &LogState, usual_min: LogIndex, payload_bytes_max: u64) -> Surroundings {
        let applied = state.stable.get(Self::APPLIED_KEY).and_then(|value| value.as_u64());
        Surroundings {
            index_usual_min: usual_min,
            payload_bytes_max,
            snapshots_in_view: false,
            // A snapshot's note holds the membership, in the store's own encoding.
            membership_in_snapshot: state.snapshot.as_ref().is_some_and(|one| !one.note.is_empty()),
            applied: applied.map(LogIndex),
            unfinished_from: None,
            terms_may_fall: false,
            purge_mark: PurgeMark::Nothing,
            is_gapless: false,
        }
    }
}

/// The stable keys from which hashicorp/raft reads term and vote when it starts.
const SERVER_KEYS: [&str; 3] = ["CurrentTerm", "LastVoteTerm", "LastVoteCand"];

/// Whether hashicorp/raft wrote `head` when it became the leader on its snapshot alone, in too low a term.
#[doc(hidden)]
pub fn is_start_without_log(state: &LogState, head: &EntryHead) -> bool {
    let Some(snapshot) = state.snapshot_id() else { return false };
    state.repeats_hard_state(b"CurrentTerm")
        && head.kind == EntryKind::Noop
        && snapshot.index.next() == Some(head.index)
        && (Term(1)..snapshot.term).contains(&head.term)
}

/// The records in which an application describes its log, and which raftlog has not decoded.
#[doc(hidden)]
pub trait OwnRecords: Debug + Sync + RefUnwindSafe {
    /// Whether the application may have compacted its log up to this index without a new snapshot record.
    fn may_outrun_snapshot(&self, before_first: LogIndex) -> bool;

    /// The last purged index according to a record whose meaning is certain, if the log begins later
    /// than that record says.
    fn mark_before_gap(&self) -> Option<LogIndex>;

    /// Why the application may not need the entries that are missing up to this index.
    fn explain(&self, last_missing: LogIndex) -> Option<Explanation>;
}

/// Why missing entries are not known to be damage.
#[doc(hidden)]
pub struct Explanation {
    pub severity: Severity,
    /// Continues the message about these entries.
    pub reason: String,
}

/// What a rule expects, and what the log has instead.
struct Values {
    expected: String,
    found: Option<String>,
}

impl Values {
    fn new(expected: String, found: Option<String>) -> Values {
        Values { expected, found }
    }
}

/// Looks up the file range of an entry.
type PlaceOf<'a> = dyn Fn(LogIndex) -> Option<Place> + 'a;

/// Checks one group. Pass it every entry in log order, and then call [`Checker::finish`].
#[derive(Debug)]
pub struct Checker<'s> {
    group: GroupId,
    state: &'s LogState,
    surroundings: Surroundings,
    /// The entry that was checked before; `None` at the beginning of the log.
    previous: Option<LogId>,
    /// Location of the previous entry, if it is known.
    previous_place: Option<Place>,
    /// Whether something between the previous and the next entry could not be read.
    after_unreadable: bool,
    /// Whether any entry so far held a decodable membership.
    has_membership: bool,
    /// See [`Checker::for_dialect`].
    allows_forced_configuration: bool,
    /// See [`Checker::with_places_of_vote`].
    places_of_vote: Vec<String>,
    /// See [`Checker::with_unread_term`].
    is_term_unread: bool,
    /// See [`Checker::with_snapshot_before_term`].
    snapshot_before_term: bool,
    /// See [`Checker::with_own_records`].
    own_records: Option<&'s dyn OwnRecords>,
}

impl<'s> Checker<'s> {
    /// A checker that has not seen any entry yet.
    pub fn new(group: &GroupId, state: &'s LogState, surroundings: Surroundings) -> Checker<'s> {
        Checker {
            group: group.clone(),
            state,
            surroundings,
            previous: None,
            previous_place: None,
            after_unreadable: false,
            has_membership: false,
            allows_forced_configuration: false,
            places_of_vote: Vec::new(),
            is_term_unread: false,
            snapshot_before_term: false,
            own_records: None,
        }
    }

    /// Allows what the library of this dialect writes although it breaks a rule.
    pub fn for_dialect(self, dialect: Dialect) -> Checker<'s> {
        Checker { allows_forced_configuration: dialect.forces_configurations(), ..self }
    }

    /// Names the keys and tables that were not understood and may hold the vote. If there are any,
    /// a state without a term is not known to have lost it.
    pub fn with_places_of_vote(self, places_of_vote: Vec<String>) -> Checker<'s> {
        Checker { places_of_vote, ..self }
    }

    /// Whether the reader of the store has said already that it could not read the current term.
    #[doc(hidden)]
    pub fn with_unread_term(self, is_term_unread: bool) -> Checker<'s> {
        Checker { is_term_unread, ..self }
    }

    /// Whether a program may record a received snapshot first, and the term of its sender in a
    /// later write. A crash between the two loses no vote, because the node has not answered yet.
    #[doc(hidden)]
    pub fn with_snapshot_before_term(self, snapshot_before_term: bool) -> Checker<'s> {
        Checker { snapshot_before_term, ..self }
    }

    /// For the log of an application, whose own records may explain missing entries.
    #[doc(hidden)]
    pub fn with_own_records(self, records: Option<&'s impl OwnRecords>) -> Checker<'s> {
        Checker { own_records: records.map(|records| records as &dyn OwnRecords), ..self }
    }

    fn may_outrun_snapshot(&self, before_first: LogIndex) -> bool {
        self.own_records.is_some_and(|records| records.may_outrun_snapshot(before_first))
    }

    /// The severity of the entries that are missing up to `last`. Adds any explanation to `message`.
    fn judge_missing(&self, last: LogIndex, message: &mut String) -> Severity {
        let Some(explanation) = self.own_records.and_then(|records| records.explain(last)) else {
            return Severity::Error;
        };
        *message += &format!("; {}", explanation.reason);
        explanation.severity
    }

    /// Checks the next entry.
    pub fn check_entry(&mut self, head: &EntryHead, findings: &mut Findings) {
        match self.previous {
            None if self.after_unreadable => {}
            None => self.check_first(head, findings),
            Some(previous) => self.check_order(previous, head, findings),
        }
        self.check_term_after_snapshot(head, findings);
        self.check_entry_alone(head, findings);
        self.after_unreadable = false;
        self.previous = Some(LogId { index: head.index, term: head.term });
        self.previous_place.clone_from(&head.place);
    }

    /// Checks a run of entries in one step, if none of them can break a rule. Otherwise returns
    /// false, and [`Checker::check_entry`] must check them one by one.
    pub fn check_run(&mut self, run: &HeadRun) -> bool {
        let first = run.range.first();
        let last = run.range.last();
        let follows = match self.previous {
            Some(previous) => previous.index.next() == Some(first) && previous.term <= run.term,
            None => self.may_begin_with(run),
        };
        let snapshot = self.state.snapshot.as_ref();
        let contains_snapshot_end =
            snapshot.is_some_and(|snapshot| run.range.contains(snapshot.index));
        let contradicts_record =
            self.recorded_ids().any(|(_, id)| run.range.contains(id.index) && id.term != run.term);
        let is_ordinary = run.kind != EntryKind::Unknown
            && run.payload_bytes_max <= self.surroundings.payload_bytes_max
            && first >= self.surroundings.index_usual_min;
        if !follows || contains_snapshot_end || contradicts_record || !is_ordinary {
            return false;
        }
        self.after_unreadable = false;
        self.previous = Some(LogId { index: last, term: run.term });
        // A run does not record the location of its last entry.
        self.previous_place = None;
        true
    }

    /// Whether no rule objects to a log that begins with `run`. In a store with many groups, this saves a
    /// read for each group.
    fn may_begin_with(&self, run: &HeadRun) -> bool {
        let head = EntryHead {
            index: run.range.first(),
            term: run.term,
            kind: run.kind,
            kind_code: run.kind_code,
            payload_len_bytes: run.payload_bytes_max,
            extensions_len_bytes: 0,
            place: None,
        };
        let mut findings = Findings::default();
        self.check_first(&head, &mut findings);
        self.check_term_after_snapshot(&head, &mut findings);
        self.check_entry_alone(&head, &mut findings);
        findings.total() == 0
    }

    /// Records that something before the next entry could not be read. That damage has its own
    /// finding, so the entries that are missing there are not reported again.
    pub fn skip_unreadable(&mut self) {
        self.after_unreadable = true;
    }

    /// Whether any entry so far held a decodable membership.
    pub fn has_membership(&self) -> bool {
        self.has_membership
    }

    /// Records whether the membership in an entry could be decoded.
    pub fn record_membership(&mut self, head: &EntryHead, decoded: bool, findings: &mut Findings) {
        if decoded {
            self.has_membership = true;
            return;
        }
        let message = format!("the membership in entry {} cannot be decoded", head.index);
        let expected =
            format!("a list of members in the encoding of an entry of type {}", head.kind.as_str());
        findings.push(self.fault(
            Code::DOUBTFUL_MEMBERS,
            message,
            Values::new(expected, None),
            Some(head),
        ));
    }

    /// Checks the rules that need the whole log and the state.
    pub fn finish(self, findings: &mut Findings) {
        self.finish_with(findings, &|_| None);
    }

    /// Like [`Checker::finish`]. If a finding concerns the last entry and that entry was checked as
    /// part of a run, `place_of` is called to look up its location.
    pub fn finish_with(self, findings: &mut Findings, place_of: &PlaceOf<'_>) {
        let end = self.previous.or(self.state.covered_id());
        if self.previous.is_none() {
            self.check_snapshot_of_empty_log(findings);
        }
        self.check_commit(end, findings);
        self.check_terms(end, findings, place_of);
        self.check_stable_keys(findings);
        if let Some(last) = self.previous {
            self.check_log_end(last, findings, place_of);
            self.check_term_exists(last, findings, place_of);
            self.check_membership(findings);
        }
        self.check_applied(findings);
    }

    /// Checks that only committed entries were applied.
    fn check_applied(&self, findings: &mut Findings) {
        if let Some(applied) = self.surroundings.applied
            && let Some(commit) = self.state.hard.commit
            && applied > commit
        {
            let message = format!(
                "entries up to {applied} were applied, but only those up to {commit} are committed"
            );
            let values = Values::new(format!("at most {commit}"), Some(applied.to_string()));
            findings.push(self.fault(Code::STATE_MISMATCH, message, values, None));
        }
    }

    /// Checks that no entry is missing before the first one.
    fn check_first(&self, head: &EntryHead, findings: &mut Findings) {
        if let Some(purged) = self.state.compacted {
            self.check_purge_record(purged, head, findings);
        } else if let Some(purged) = self.own_records.and_then(OwnRecords::mark_before_gap) {
            self.report_missing(purged, head, findings);
            return;
        }
        let purge_mark = self.surroundings.purge_mark;
        let before = head.index.previous();
        // The record of the last purged entry. This record explains why a log begins after index 1,
        // but only if the program can start without a snapshot of the purged entries.
        let record = if purge_mark == PurgeMark::Nothing { None } else { self.state.compacted };
        let is_explained = record.is_some_and(|purged| before <= Some(purged.index));
        // Most logs begin at 1, even if the format allows an entry 0.
        let begins_late = head.index > self.surroundings.index_usual_min.max(LogIndex(1));
        let is_needed = matches!(purge_mark, PurgeMark::Needed | PurgeMark::NeededOrDerived);
        if begins_late && record.is_none() && is_needed {
            findings.push(self.missing_purge_record(head));
            return;
        }
        if let Some(snapshot) = self.state.snapshot_id() {
            let Some(before) = before else { return };
            if is_explained || snapshot.index >= before {
                return;
            }
            if !self.may_outrun_snapshot(before) {
                findings.push(self.gap_after_snapshot(snapshot, head));
                return;
            }
            // The application may have a newer snapshot than the recorded one, so the log is judged
            // as if no snapshot were recorded.
        }
        if begins_late && purge_mark != PurgeMark::Elsewhere {
            findings.push(self.missing_snapshot(head, is_explained));
        }
    }

    fn missing_purge_record(&self, first: &EntryHead) -> Finding {
        let (severity, effect) = if self.surroundings.purge_mark == PurgeMark::Needed {
            (Severity::Error, ": the application looks for entry 1 and fails to start")
        } else {
            (
                Severity::Warning,
                ". If the application takes the start of its log from the first stored entry, this is \
                 harmless, and `import_from` can move the log to FastLog. Otherwise the application looks \
                 for entry 1 and fails to start, and the node must rejoin under a new id",
            )
        };
        let message = format!(
            "the log begins at {}, but no purge of earlier entries is recorded{effect}",
            first.index
        );
        let before = first.index.previous().unwrap_or_default();
        let values = Values::new(format!("a record that entries up to {before} were purged"), None);
        let fault = self.fault(Code::GAP_AFTER_SNAPSHOT, message, values, Some(first));
        fault.as_severity(severity)
    }

    fn gap_after_snapshot(&self, snapshot: LogId, first: &EntryHead) -> Finding {
        let message = format!(
            "the log begins at {}, but its snapshot ends at {}: entries between them are missing",
            first.index, snapshot.index
        );
        let found = format!("a snapshot up to {}", snapshot.index);
        let values = Values::new(snapshot_needed_before(first), Some(found));
        self.fault(Code::GAP_AFTER_SNAPSHOT, message, values, Some(first))
    }

    /// The fault for a log that begins late without a snapshot. The earlier entries are known to be
    /// missing only if raftlog has looked for snapshots, and no purge record explains their absence.
    fn missing_snapshot(&self, first: &EntryHead, is_explained: bool) -> Finding {
        let (code, reason) = if self.surroundings.snapshots_in_view && !is_explained {
            (Code::GAP_AFTER_SNAPSHOT, "no snapshot covers the earlier entries")
        } else {
            (Code::UNSEEN_SNAPSHOT, "raftlog has read no snapshot of the earlier entries")
        };
        let message = format!("the log begins at {}, and {reason}", first.index);
        let values = Values::new(snapshot_needed_before(first), None);
        self.fault(code, message, values, Some(first))
    }

    /// Like [`Checker::check_first`] for a log without entries: a program that needs a snapshot of
    /// the purged entries cannot start from an older one.
    fn check_snapshot_of_empty_log(&self, findings: &mut Findings) {
        let Some((snapshot, purged)) = self.state.snapshot_id().zip(self.state.compacted) else {
            return;
        };
        if self.surroundings.purge_mark == PurgeMark::Nothing
            && snapshot.index < purged.index
            && !self.may_outrun_snapshot(purged.index)
        {
            let message = format!(
                "the log was purged up to {}, but its snapshot ends at {}: entries between them are \
                 missing",
                purged.index, snapshot.index
            );
            let expected = format!("a snapshot up to {} or later", purged.index);
            let found = format!("a snapshot up to {}", snapshot.index);
            findings.push(self.fault(
                Code::GAP_AFTER_SNAPSHOT,
                message,
                Values::new(expected, Some(found)),
                None,
            ));
        }
    }

    /// Checks that the log begins directly after `purged`, the last entry that was purged according
    /// to the state.
    fn check_purge_record(&self, purged: LogId, head: &EntryHead, findings: &mut Findings) {
        if purged.index >= head.index {
            let message = format!(
                "the log records that entries up to {} were purged, but it begins at {}: the purge \
                 did not finish, or the record is wrong",
                purged.index, head.index
            );
            let before = head.index.previous().unwrap_or_default();
            let found = format!("purged up to {}", purged.index);
            let values = Values::new(format!("purged up to {before}"), Some(found));
            let fault = self.fault(Code::GAP_AFTER_SNAPSHOT, message, values, Some(head));
            findings.push(fault.as_severity(Severity::Warning));
            return;
        }
        if purged.index.next() != Some(head.index) {
            self.report_missing(purged.index, head, findings);
        }
        if head.term < purged.term {
            self.report_lower_term(purged, head, findings);
        }
    }

    /// Checks the term of the first entry after the snapshot. If the log still has the snapshot's
    /// last entry, `check_order` does this comparison instead.
    fn check_term_after_snapshot(&self, head: &EntryHead, findings: &mut Findings) {
        let Some(snapshot) = self.state.snapshot_id() else { return };
        let before = self.previous.or(self.state.compacted);
        let is_first_after = before.is_none_or(|before| before.index < snapshot.index)
            && snapshot.index < head.index;
        let is_reported = before.is_some_and(|before| head.term < before.term);
        if is_first_after && head.term < snapshot.term && !is_reported {
            self.report_lower_term(snapshot, head, findings);
        }
    }

    /// Checks an entry's index and term against those of the previous entry.
    fn check_order(&self, previous: LogId, head: &EntryHead, findings: &mut Findings) {
        if head.index <= previous.index {
            let message = if head.index == previous.index {
                format!("index {} exists twice", head.index)
            } else {
                format!("index {} comes after {}", head.index, previous.index)
            };
            let values = Values::new(
                format!("an index above {}", previous.index),
                Some(head.index.to_string()),
            );
            findings.push(self.fault(Code::CONFLICTING_ENTRIES, message, values, Some(head)));
        } else if previous.index.next() != Some(head.index) && !self.after_unreadable {
            self.report_missing(previous.index, head, findings);
        }
        if head.term < previous.term {
            self.report_lower_term(previous, head, findings);
        }
    }

    /// Index and term of the last purged and of the last committed entry, as the state records
    /// them, labelled "purged" and "committed".
    fn recorded_ids(&self) -> impl Iterator<Item = (&'static str, LogId)> {
        let purged = self.state.compacted.map(|id| ("purged", id));
        purged.into_iter().chain(self.state.committed_id().map(|id| ("committed", id)))
    }

    /// Checks the rules that involve no other entry.
    fn check_entry_alone(&self, head: &EntryHead, findings: &mut Findings) {
        let differs = |(_, id): &(&str, LogId)| id.index == head.index && id.term != head.term;
        for (what, id) in self.recorded_ids().filter(differs) {
            let message = format!(
                "entry {} has term {}, but the log records it as {what} in term {}",
                head.index, head.term, id.term
            );
            let values =
                Values::new(format!("term {}", id.term), Some(format!("term {}", head.term)));
            findings.push(self.fault(Code::TERM_MISMATCH, message, values, Some(head)));
        }
        if let Some(snapshot) = &self.state.snapshot
            && snapshot.index == head.index
            && snapshot.term != head.term
        {
            let message = format!(
                "entry {} has term {}, but the snapshot that ends with it has term {}",
                head.index, head.term, snapshot.term
            );
            let values =
                Values::new(format!("term {}", snapshot.term), Some(format!("term {}", head.term)));
            findings.push(self.fault(Code::TERM_MISMATCH, message, values, Some(head)));
        }
        if head.payload_len_bytes > self.surroundings.payload_bytes_max {
            let kind = FaultKind::Bounds {
                what: "payload",
                value: head.payload_len_bytes,
                limit: self.surroundings.payload_bytes_max,
            };
            findings.push(self.with_entry(Finding::new(Code::OVERSIZED_ENTRY, kind), head));
        }
        if head.kind == EntryKind::Unknown {
            let message = match head.kind_code {
                Some(code) => format!("entry {} has the unknown type {code}", head.index),
                None => format!("entry {} has an unknown type", head.index),
            };
            let expected = "a type that the library defines".to_owned();
            let found = head.kind_code.map(|code| format!("type {code}"));
            findings.push(self.fault(
                Code::UNKNOWN_ENTRY,
                message,
                Values::new(expected, found),
                Some(head),
            ));
        }
        if head.index < self.surroundings.index_usual_min {
            let message = format!("index {} is too low for this format's log library", head.index);
            let expected = format!("at least {}", self.surroundings.index_usual_min);
            let values = Values::new(expected, Some(head.index.to_string()));
            findings.push(self.fault(Code::UNFIT_INDEX, message, values, Some(head)));
        }
    }

    /// Reports that all entries between `before` and `head` are missing. If the snapshot covers
    /// them, nobody needs them, so the finding has only the severity `Info`.
    fn report_missing(&self, before: LogIndex, head: &EntryHead, findings: &mut Findings) {
        let Some(first) = before.next() else { return };
        let Some(last) = head.index.previous() else { return };
        let missing = if first == last {
            format!("index {first} is missing")
        } else {
            format!("indexes {first} to {last} are missing")
        };
        let covering = self.state.snapshot.as_ref().filter(|snapshot| snapshot.index >= last);
        let mut message = match (covering, &self.state.snapshot) {
            (Some(snapshot), _) => {
                format!("{missing}; the snapshot up to {} covers them", snapshot.index)
            }
            (None, Some(snapshot)) => {
                format!("{missing}, and the snapshot ends at {}", snapshot.index)
            }
            (None, None) => missing,
        };
        let values = Values::new(format!("index {first}"), Some(format!("index {}", head.index)));
        let severity = if covering.is_some() {
            Severity::Info
        } else if self.previous.is_some() {
            self.judge_missing(last, &mut message)
        } else {
            // A decoded purge mark says where the log must begin.
            Severity::Error
        };
        findings.push(self.fault(Code::HOLE, message, values, Some(head)).as_severity(severity));
    }

    fn report_lower_term(&self, before: LogId, head: &EntryHead, findings: &mut Findings) {
        if self.allows_forced_configuration
            && head.kind == EntryKind::Configuration
            && head.term == Term(1)
        {
            return;
        }
        let message = format!(
            "the term decreases from {} at index {} to {} at index {}",
            before.term, before.index, head.term, head.index
        );
        let values = Values::new(
            format!("term {} or above", before.term),
            Some(format!("term {}", head.term)),
        );
        let fault = self.fault(Code::FALLING_TERM, message, values, Some(head));
        // Once the current term has reached the snapshot's, later snapshots are sorted correctly.
        let is_term_raised = self.state.hard.term >= Some(before.term);
        let follows_snapshot = self.previous.is_none_or(|previous| previous.index < before.index);
        if is_term_raised && follows_snapshot && is_start_without_log(self.state, head) {
            findings.push(fault.as_severity(Severity::Info));
        } else if self.surroundings.terms_may_fall {
            findings.push(fault.as_severity(Severity::Warning));
        } else {
            findings.push(fault);
        }
    }

    /// Reports a log that ends before its snapshot, if the library accepts no holes. The server
    /// would append the next entry after the snapshot, and the library would refuse it.
    fn check_log_end(&self, last: LogId, findings: &mut Findings, place_of: &PlaceOf<'_>) {
        let Some(snapshot) = self.state.snapshot_id() else { return };
        if !self.surroundings.is_gapless || last.index >= snapshot.index {
            return;
        }
        let message = format!(
            "the log ends at {}, but its snapshot ends at {}: the server would append after the \
             snapshot, but its log library refuses such a hole, so the server never gets a \
             leader",
            last.index, snapshot.index
        );
        let values = Values::new(
            format!("entries up to {} or later, or no entry", snapshot.index),
            Some(format!("entries up to {}", last.index)),
        );
        let fault = self.fault(Code::GAP_AFTER_SNAPSHOT, message, values, None);
        findings.push(self.with_log_end(fault, last, place_of));
    }

    /// Checks that no committed entry is missing. `end` is where the log ends.
    fn check_commit(&self, end: Option<LogId>, findings: &mut Findings) {
        let Some(commit) = self.state.hard.commit else { return };
        if end.is_none() && self.surroundings.purge_mark == PurgeMark::Elsewhere {
            return;
        }
        let snapshot_end = self.state.snapshot_id().map(|id| id.index);
        let last = end.map(|id| id.index).max(snapshot_end).unwrap_or_default();
        if commit > last {
            let lost = last.next().and_then(|first| IndexRange::new(first, commit));
            let lost = lost.map(|lost| format!("; missing: {}", lost.words()));
            let lost = lost.unwrap_or_default();
            let log_end = match end {
                Some(_) => format!("ends at {last}"),
                None => "is empty".to_owned(),
            };
            let mut message =
                format!("entries up to {commit} are committed, but the log {log_end}{lost}");
            let values = Values::new(format!("at most {last}"), Some(commit.to_string()));
            let severity = self.judge_missing(commit, &mut message);
            let fault = self.fault(Code::COMMIT_BEYOND_LOG, message, values, None);
            findings.push(fault.as_severity(severity));
        }
    }

    /// Checks that the current term is not below any other term. `end` is where the log ends.
    fn check_terms(&self, end: Option<LogId>, findings: &mut Findings, place_of: &PlaceOf<'_>) {
        let Some(current) = self.state.hard.term else { return };
        self.check_term_of_end(current, end, findings, place_of);
        self.check_recorded_terms(current, end, findings);
        self.check_term_of_vote(current, findings);
    }

    /// Compares the `current` term with that of the snapshot or of the log's `end`, whichever is higher.
    fn check_term_of_end(
        &self,
        current: Term,
        end: Option<LogId>,
        findings: &mut Findings,
        place_of: &PlaceOf<'_>,
    ) {
        let is_highest = |id: &LogId| end.is_none_or(|end| end.term < id.term) && current < id.term;
        if let Some(snapshot) = self.state.snapshot_id().filter(is_highest) {
            let message = format!(
                "current term {current} is below term {} of the snapshot up to {}",
                snapshot.term, snapshot.index
            );
            let values =
                Values::new(format!("at least {}", snapshot.term), Some(current.to_string()));
            findings.push(self.fault(Code::LOW_TERM, message, values, None).at_term(snapshot.term));
        } else if let Some(last) = end.filter(|end| current < end.term)
            && !self.is_unfinished_write(last.index)
        {
            let message = format!(
                "current term {current} is below term {} of index {}",
                last.term, last.index
            );
            let values = Values::new(format!("at least {}", last.term), Some(current.to_string()));
            let fault = self.fault(Code::LOW_TERM, message, values, None);
            let fault = self.with_log_end(fault, last, place_of);
            let marks = [self.state.snapshot_id(), self.state.compacted];
            let is_just_received = self.previous.is_none() && marks == [Some(last); 2];
            findings.push(if self.snapshot_before_term && is_just_received {
                fault.as_severity(Severity::Warning)
            } else {
                fault
            });
        }
    }

    /// Compares the `current` term with the terms that the state records for the last purged and the
    /// last committed entry. Checks only records that point past the `end` of the log. If the log has
    /// the entry, `check_entry_alone` has already compared its term with the recorded one.
    fn check_recorded_terms(&self, current: Term, end: Option<LogId>, findings: &mut Findings) {
        let is_missing = |id: &LogId| end.is_none_or(|end| end.index < id.index);
        for (what, id) in self.recorded_ids().filter(|(_, id)| current < id.term && is_missing(id))
        {
            let message = format!(
                "current term {current} is below term {} of entry {}, which the log records as \
                 {what}",
                id.term, id.index
            );
            let values = Values::new(format!("at least {}", id.term), Some(current.to_string()));
            findings.push(self.fault(Code::LOW_TERM, message, values, None).at_term(id.term));
        }
    }

    fn check_term_of_vote(&self, current: Term, findings: &mut Findings) {
        let voted = self.state.hard.vote.as_ref().and_then(|vote| vote.term);
        if let Some(voted) = voted.filter(|voted| *voted > current) {
            let message =
                format!("the node voted in term {voted}, above the current term {current}");
            let values = Values::new(format!("at most {current}"), Some(voted.to_string()));
            findings.push(self.fault(Code::LOW_TERM, message, values, None).at_term(voted));
        }
    }

    /// Reports when one of the [`SERVER_KEYS`] is missing and another key differs from it in a
    /// single byte. That other key must be the missing one with a damaged name. A server would
    /// start without noticing that its term or vote is gone.
    fn check_stable_keys(&self, findings: &mut Findings) {
        let stable = &self.state.stable;
        let missing = SERVER_KEYS.iter().filter(|key| !stable.contains_key(key.as_bytes()));
        for key in missing {
            let is_damaged_key = |other: &&Vec<u8>| {
                let changed = key.bytes().zip(other.iter()).filter(|(a, b)| a != *b).count();
                other.len() == key.len() && changed == 1
            };
            let Some(damaged) = stable.keys().find(is_damaged_key) else { continue };
            let damaged = damaged.escape_ascii().to_string();
            let message = format!(
                "{key} is missing, but there is {damaged}, which differs in one byte: the server \
                 starts without the value and may vote twice in one term"
            );
            let values = Values::new(format!("the key {key}"), Some(damaged));
            findings.push(self.fault(Code::IMPOSSIBLE_STATE, message, values, None));
        }
    }

    /// Whether `index` is the last entry and belongs to a write that did not finish.
    fn is_unfinished_write(&self, index: LogIndex) -> bool {
        let is_last = self.previous.is_some_and(|last| last.index == index);
        is_last && self.surroundings.unfinished_from.is_some_and(|from| from <= index)
    }

    fn check_term_exists(&self, last: LogId, findings: &mut Findings, place_of: &PlaceOf<'_>) {
        // Entries that are read as plain bytes have term 0, and their state is not read either.
        let has_no_terms = last.term == Term(0) && last.index > LogIndex(1);
        if self.state.hard.term.is_some()
            || self.is_term_unread
            || has_no_terms
            || self.is_unfinished_write(last.index)
        {
            return;
        }
        let values = Values::new(format!("at least {}", last.term), None);
        if !self.places_of_vote.is_empty() && last.term > Term(0) {
            let fault = self.fault(Code::MISSING_TERM, self.unknown_vote(), values, None);
            return findings.push(fault.as_severity(Severity::Warning));
        }
        let message = format!(
            "no current term is recorded, but the log ends in term {}: the server would start in \
             term 0",
            last.term
        );
        let fault = self.fault(Code::MISSING_TERM, message, values, None);
        let fault = self.with_log_end(fault, last, place_of);
        // A group without any state never voted, so it cannot vote twice. If it has other state
        // but no term, the term was lost. Before the first election, in term 0, there was no term
        // to record.
        let never_voted = self.state.hard == HardState::default() && self.state.stable.is_empty();
        findings.push(if never_voted || last.term == Term(0) {
            fault.as_severity(Severity::Info)
        } else {
            fault
        });
    }

    fn unknown_vote(&self) -> String {
        const SHOWN_MAX: usize = 10;
        let mut places: Vec<String> = self.places_of_vote.iter().take(SHOWN_MAX).cloned().collect();
        let more = self.places_of_vote.len() - places.len();
        if more > 0 {
            places.push(format!("{more} more"));
        }
        format!(
            "raftlog does not know which key holds the vote, or cannot read it, so the term is not \
             checked; it may be in: {}",
            places.join(", ")
        )
    }

    fn check_membership(&self, findings: &mut Findings) {
        let is_elsewhere = self.surroundings.purge_mark == PurgeMark::Elsewhere;
        if self.has_membership || self.surroundings.membership_in_snapshot || is_elsewhere {
            return;
        }
        let is_certain = self.surroundings.snapshots_in_view;
        let message = if is_certain {
            "neither the log nor a snapshot records the membership of the cluster"
        } else {
            "this log has no member list, which is normal if the application keeps it elsewhere, \
             such as in a snapshot"
        };
        let values = Values::new("a list of members".to_owned(), None);
        let fault = self.fault(Code::DOUBTFUL_MEMBERS, message.to_owned(), values, None);
        findings.push(if is_certain { fault } else { fault.as_severity(Severity::Info) });
    }

    /// The fault for a broken rule, with the expected and the found value.
    fn fault(
        &self,
        code: Code,
        message: String,
        values: Values,
        head: Option<&EntryHead>,
    ) -> Finding {
        let Values { expected, found } = values;
        let fault = Finding::new(code, FaultKind::Broken { message, expected, found });
        match head {
            Some(head) => self.with_entry(fault, head),
            None => fault.in_group(&self.group),
        }
    }

    /// Adds the index and term at which the log ends, and the last entry's location if it is known.
    fn with_log_end(&self, fault: Finding, end: LogId, place_of: &PlaceOf<'_>) -> Finding {
        let fault = fault.at_index(end.index).at_term(end.term);
        let find_place = || if self.previous == Some(end) { place_of(end.index) } else { None };
        match self.previous_place.clone().or_else(find_place) {
            Some(place) => fault.at(place),
            None => fault,
        }
    }

    fn with_entry(&self, fault: Finding, head: &EntryHead) -> Finding {
        let fault = fault.in_group(&self.group).at_index(head.index).at_term(head.term);
        match &head.place {
            Some(place) => fault.at(place.clone()),
            None => fault,
        }
    }
}

/// Describes the snapshot that a log needs if it begins with `first`.
fn snapshot_needed_before(first: &EntryHead) -> String {
    format!("a snapshot up to {} or later", first.index.previous().unwrap_or_default())
}

#[cfg(test)]
mod tests;
