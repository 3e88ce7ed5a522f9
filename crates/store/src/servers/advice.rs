//! Chooses the remedy of a finding. Every job asks here, so the same situation has the same remedy
//! in all of them.

use std::path::Path;

use crate::api::Format;
use crate::formats::raft_wal::losses::{LostTail, first_in_files};
use crate::servers::libraries::{self, NewId};
use crate::servers::questions::{Case, Effect, Need, Problem};
use crate::servers::snapshots::start_on_damaged_state;
use crate::servers::{Log, Recognised, is_hashicorp_log};
use raftlog_model::change::{Action, Losses};
use raftlog_model::remedy::{
    Advice, Loss, Lost, Obstacle, Procedure, Rejoin, Remedy, RepairEffect,
};
use raftlog_model::{Code, FaultKind, Finding, Findings, IndexRange, LogIndex, Severity};

/// Errors after which a log that cannot be repaired is of no use to its node.
const NEEDS_NEW_LOG: [Code; 10] = [
    Code::CONFLICTING_ENTRIES,
    Code::COMMIT_BEYOND_LOG,
    Code::LOW_TERM,
    Code::GAP_AFTER_SNAPSHOT,
    Code::TERM_MISMATCH,
    Code::DAMAGE,
    Code::STATE_MISMATCH,
    Code::DAMAGED_DATABASE,
    Code::WRONG_INDEX,
    Code::UNDECODABLE,
];

/// Errors for which raftlog has a remedy only if it knows the server.
const STOPS_SERVER: [Code; 4] =
    [Code::HOLE, Code::MISSING_TERM, Code::MISSING_FILES, Code::IMPOSSIBLE_STATE];

/// What decides the remedy of a finding.
pub struct Advisor<'a> {
    pub description: &'a Recognised,
    /// Empty if they were not read.
    pub logs: &'a [Log],
    /// See [`Store::remedy_of_errors`](crate::api::Store::remedy_of_errors).
    pub for_errors: Option<Remedy>,
}

impl<'a> Advisor<'a> {
    /// For a node whose logs were not read.
    pub fn of(description: &'a Recognised) -> Advisor<'a> {
        Advisor { description, logs: &[], for_errors: None }
    }

    /// Calls [`Advisor::advise`] on each.
    pub fn advise_all(&self, findings: &mut Findings) {
        findings.update(|finding| self.advise(finding));
    }

    /// Completes the remedy that was found with `finding`, or gives it the usual one. A second call
    /// changes nothing.
    pub fn advise(&self, finding: &mut Finding) {
        let is_complete = |advice: &Advice| !advice.subject.as_os_str().is_empty();
        if !self.description.has_path() || finding.advice.as_ref().is_some_and(is_complete) {
            return;
        }
        let found = finding.advice.take().map(|advice| self.if_possible(advice.remedy, finding));
        let found =
            self.for_skipped_command(finding).or_else(|| self.for_damaged_state(finding)).or(found);
        let found =
            found.or_else(|| self.for_node_id(finding)).or_else(|| self.for_stable_file(finding));
        // Damage may have taken the entries that added other voters.
        let log = self.log_of(finding).filter(|log| !log.is_damaged);
        let subject = self.description.path.as_path().into();
        finding.advice = match found {
            Some(remedy) => Some(Advice::specific(self.own(remedy, Need::Found, log), subject)),
            None => self
                .usual(finding)
                .map(|(it, need)| Advice::usual(self.own(it, need, log), subject)),
        };
        if let Some(advice) = &mut finding.advice {
            advice.new_id = self.new_id();
        }
        self.name_state_file(finding);
    }

    /// Whether the node needs a new id to rejoin.
    pub(crate) fn new_id(&self) -> NewId {
        let node = self.description;
        let state = self.logs.first().map(|log| &log.state).or(node.salvaged_state.as_deref());
        libraries::new_id(node.server_of_format(), node.format, state)
    }

    /// The reader of a log does not know that a state file has the entries of a lost segment.
    fn name_state_file(&self, finding: &mut Finding) {
        if let Some(Remedy::Start(last)) = self.for_missing_entries(finding)
            && let Some(file) = self.description.server().and_then(|it| it.files.state_file)
            && let FaultKind::Note { found } = &mut finding.facts
        {
            found.push_str(&format!(".\nBut {} has every write up to entry {last}", file.name));
        }
    }

    /// The advice for the whole node, given the `general` remedy.
    pub fn for_node(&self, general: Remedy, need: Need<'_>) -> Advice {
        let remedy = self.own(general, need, None);
        let mut advice = Advice::usual(remedy, self.description.path.as_path().into());
        advice.new_id = self.new_id();
        advice
    }

    fn log_of(&self, finding: &Finding) -> Option<&Log> {
        match &finding.group {
            Some(group) => {
                self.logs.get(self.logs.binary_search_by(|it| it.group.cmp(group)).ok()?)
            }
            None if self.logs.len() == 1 => self.logs.first(),
            None => None,
        }
    }

    /// Adds to a `Rejoin` what only the log and the server can say, and asks the server for a better
    /// remedy.
    fn own(&self, mut general: Remedy, need: Need<'_>, log: Option<&Log>) -> Remedy {
        let description = self.description;
        if let Remedy::Rejoin(rejoin) = &mut general {
            rejoin.is_only_voter = rejoin.is_only_voter.or(log.and_then(Log::is_only_voter));
            rejoin.afterwards =
                description.server().and_then(|server| server.operation.after_start);
        }
        let server = match need {
            // A repair sees only the log.
            Need::Entries | Need::StateIsAhead(_) => description.server_of_format(),
            _ => description.server(),
        };
        let problem = Problem { description, need, general };
        server.and_then(|server| server.ask().remedy(&problem)).unwrap_or(problem.general)
    }

    /// Whoever finds a broken snapshot knows only where the log begins, and not whether it is whole.
    fn if_possible(&self, found: Remedy, finding: &Finding) -> Remedy {
        let lacks_entries =
            self.log_of(finding).is_some_and(|log| log.is_damaged || log.holes_total > 0);
        match found {
            Remedy::MoveAway(Obstacle::BrokenSnapshots, _) if lacks_entries => {
                Remedy::Rejoin(Rejoin::new(None, &self.description.other_logs))
            }
            found => found,
        }
    }

    /// An only voter that may start on its damaged state file has more than its last backup.
    fn for_damaged_state(&self, finding: &Finding) -> Option<Remedy> {
        let Recognised { data_dir, other_logs, .. } = self.description;
        let file = self.description.server()?.files.state_file?;
        let (lacks, log) = ((file.lacks_after_start)(finding)?, self.log_of(finding)?);
        let is_whole = !log.is_damaged && log.gaps().is_empty() && other_logs.is_empty();
        let dir = data_dir.as_ref().filter(|_| is_whole && log.is_only_voter() == Some(true))?;
        Some(start_on_damaged_state(dir, log.recency()?.1, lacks))
    }

    /// Whether a repair mends `finding` by raising the term. Only an only voter can do without its vote.
    fn needs_higher_term(&self, finding: &Finding) -> bool {
        let format = &self.description.format;
        let is_alone = |log: &Log| log.is_only_voter() == Some(true) && log.last.is_some();
        finding.is_error()
            && matches!(finding.code, Code::LOW_TERM | Code::MISSING_TERM)
            && self.log_of(finding).is_some_and(|log| {
                log.group.name().is_none() && is_hashicorp_log(*format, &log.state)
            })
            && self.description.server().is_some()
            && self.description.stable_file().is_none()
            && self.log_of(finding).is_some_and(is_alone)
    }

    /// An only voter that skips or misreads one command has more than its last backup.
    fn for_skipped_command(&self, finding: &Finding) -> Option<Remedy> {
        let index = finding.index.filter(|_| finding.code == Code::UNDECODABLE)?;
        let case = Case::in_log(finding, self.log_of(finding)?);
        let server = self.description.server()?;
        let (name, effect) = (server.name, server.effect(self.description, case));
        let may_misread = finding.severity == Severity::Warning
            && !case.is_covered
            && server.entries.request_flaw.is_some();
        let text = match effect {
            Effect::Loses => vec![
                format!(
                    "{name} skips entry {index}, and this node is the sole voter, so no other \
                     node has that write"
                ),
                format!(
                    "Only that write is lost, so you may start {name} anyway, and repeat the \
                     write"
                ),
                format!("A backup that includes entry {index} shows what the write was"),
            ],
            _ if may_misread => vec![format!(
                "Without a backup that includes entry {index}, start {name}, and check the write \
                 of that entry"
            )],
            _ => return None,
        };
        let remedy = Procedure::sentences("restore-or-continue", Loss::UnprovenEntries, text);
        (case.is_only_voter && !case.is_log_damaged)
            .then(|| remedy.losing(Lost::Range(IndexRange::single(index))).into())
    }

    fn for_node_id(&self, finding: &Finding) -> Option<Remedy> {
        let file = self.description.server()?.id_path(&self.description.store)?;
        let log = self.log_of(finding)?;
        let own = self.description.ownership.as_ref()?.node.as_ref();
        // A node that was removed has its own id, and must not take another.
        let mut earlier = log.founders.iter().chain(&log.earlier).flat_map(|it| &it.servers);
        let is_stranger = finding.code == Code::DOUBTFUL_MEMBERS
            && finding.severity > Severity::Info
            && own.is_some_and(|own| {
                finding.facts.found().as_ref() == Some(own) && earlier.all(|it| it.id != *own)
            });
        let is_about_file = finding.file().map_or(is_stranger, |own| own == file);
        let ids = log.membership.as_ref()?.servers.iter().map(|member| member.id.clone()).collect();
        is_about_file.then_some(Remedy::WriteNodeId(file, ids))
    }

    /// A repair writes only the log, and so cannot mend a file beside it that holds term and vote.
    fn for_stable_file(&self, finding: &Finding) -> Option<Remedy> {
        let file = self.description.stable_file()?;
        (finding.file() == Some(&file) && finding.is_error())
            .then(|| Remedy::Rejoin(Rejoin::default()))
    }

    fn usual<'f>(&self, finding: &'f Finding) -> Option<(Remedy, Need<'f>)> {
        if let Some(remedy) = self.for_missing_entries(finding).or_else(|| self.for_store(finding))
        {
            return Some((remedy, Need::Other));
        }
        let server = self.description.server();
        let needs_new_log = NEEDS_NEW_LOG.contains(&finding.code)
            || server.is_some_and(|it| it.is_known) && STOPS_SERVER.contains(&finding.code);
        if !finding.is_error() || !needs_new_log {
            return None;
        }
        let alone = self.log_of(finding).filter(|log| log.is_only_voter() == Some(true));
        let case = Case { is_only_voter: alone.is_some(), ..Case::new(finding) };
        let effect = server.map(|server| server.effect(self.description, case));
        let remedy = match (effect, alone.and_then(Log::recency)) {
            // An only voter that still starts may have more than its last backup.
            (Some(Effect::Harmless | Effect::Loses), Some((_, last))) => Remedy::Start(last),
            _ if let Some(remedy) = alone.and_then(|log| self.on_state_file(finding, log)) => {
                remedy
            }
            _ => Remedy::Rejoin(Rejoin::new(None, &self.description.other_logs)),
        };
        Some((remedy, Need::NewLog(case)))
    }

    /// In a copy of a running only voter, the log may not continue the state file. That file has every
    /// write from before the copy, and needs no log.
    fn on_state_file(&self, finding: &Finding, log: &Log) -> Option<Remedy> {
        let Recognised { store, other_logs, .. } = self.description;
        let state = self.description.server()?.files.state_file.and(log.state.snapshot_id())?;
        let is_gap = matches!(finding.code, Code::HOLE | Code::GAP_AFTER_SNAPSHOT);
        (is_gap && other_logs.is_empty()).then(|| without_log(store, state.index))
    }

    /// For entries that a log of raft-wal lacks, if its segments or the snapshot have them.
    fn for_missing_entries(&self, finding: &Finding) -> Option<Remedy> {
        let Recognised { format, files, .. } = self.description;
        let log =
            self.log_of(finding).filter(|_| *format == Format::RaftWal && finding.is_error())?;
        let (case, snapshot) = (Case::in_log(finding, log), log.state.snapshot_id()?.index);
        let has_state_file =
            self.description.server().is_some_and(|it| it.files.state_file.is_some());
        if has_state_file && case.is_only_voter && case.lost_tail() == Some(LostTail::Gone) {
            return Some(Remedy::Start(snapshot));
        }
        let needed = snapshot.next()?;
        let are_in_files = (first_in_files(files)?..log.first?.index).contains(&needed);
        (finding.code == Code::GAP_AFTER_SNAPSHOT && are_in_files && !log.is_damaged)
            .then_some(Remedy::Repair(RepairEffect::Completes))
    }

    /// The remedy that works on the store alone.
    fn for_store(&self, finding: &Finding) -> Option<Remedy> {
        let is_error = finding.is_error();
        if let Some(remedy) = self.for_errors.clone().filter(|_| is_error) {
            return Some(remedy);
        }
        let (format, log) = (self.description.format, self.log_of(finding));
        let ends_before_snapshot = log.is_some_and(|log| {
            let snapshot = log.state.snapshot.as_ref().map(|snapshot| snapshot.index);
            log.last.is_some_and(|last| Some(last.index) < snapshot)
        });
        if finding.code == Code::GAP_AFTER_SNAPSHOT && format.is_gapless() && ends_before_snapshot {
            return Some(Remedy::Repair(RepairEffect::Saves));
        }
        if self.needs_higher_term(finding) {
            return Some(Remedy::Repair(RepairEffect::Saves));
        }
        let is_harmless_ghost = (finding.code, finding.severity) == (Code::GHOST, Severity::Info);
        let is_repairable = match finding.code {
            // Only the reader knows whether a repair helps with a torn write (R114), a log that does
            // not match its state machine (R118), or one that its library refuses (R121).
            Code::TORN_WRITE | Code::STATE_MISMATCH | Code::REFUSED_DATA => false,
            // An older commit was read. The newest one may still have readable entries.
            Code::OLDER_COMMIT => true,
            _ => is_error,
        };
        if is_repairable
            && !format.facts().repaired.is_empty()
            && format.repair_may_help_with(finding.code)
        {
            Some(Remedy::Repair(RepairEffect::Saves))
        } else if format.is_cured_by_copy(finding.code) && !is_harmless_ghost {
            Some(Remedy::Copy(format.as_str()))
        } else {
            None
        }
    }
}

/// Moves the `log` of an only voter away, whose state file reaches the entry `last`.
fn without_log(log: &Path, last: LogIndex) -> Remedy {
    Procedure::new("restore-or-continue", Loss::LaterWrites)
        .say(&format!(
            "Without its log, this single-node cluster starts, but loses the entries after {last}"
        ))
        .change(
            "Unless a backup contains later entries, move the log out of the directory",
            [Action::SetAside(log.to_owned())],
        )
        .giving_up(Losses::ALL)
        .losing(Lost::After(last))
        .local()
        .into()
}
