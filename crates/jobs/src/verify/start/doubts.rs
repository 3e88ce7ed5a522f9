//! Collects everything that speaks against the start of a known server.

use std::path::Path;

use raftlog_model::remedy::{Advice, Remedy};
use raftlog_model::{Code, Finding, Findings};
use raftlog_store::servers::is_uuid;
use raftlog_store::servers::questions::{Case, Effect, Outlook};
use raftlog_store::snapshots::{ends_mix_up, mixed_up_path};
use raftlog_store::{Format, Owner, Recognised};
use raftlog_vfs::Fs;

use super::advice::is_chown;
use super::machine::{self, Location};
use super::{Cause, reason_of};
use crate::node::{LOST_ID, Log, NodeState};

/// One thing that speaks against a start.
pub(super) struct Doubt {
    pub effect: Effect,
    /// Becomes the reason of the answer if this doubt decides it.
    pub reason: String,
    /// The finding behind the doubt, if there is one.
    pub cause: Option<Cause>,
    pub advice: Option<Advice>,
}

impl Doubt {
    /// A doubt without a finding and without advice.
    pub fn new(effect: Effect, reason: impl Into<String>) -> Doubt {
        Doubt { effect, reason: reason.into(), cause: None, advice: None }
    }

    /// The doubt that `finding` raises, with the advice of that finding.
    pub fn about(finding: &Finding, effect: Effect) -> Doubt {
        Doubt {
            effect,
            reason: reason_of(finding),
            cause: Some(Cause::of(finding, None)),
            advice: finding.advice.clone(),
        }
    }

    /// As [`Doubt::about`], for a finding whose message does not say what it means for this node.
    fn explained(finding: &Finding, effect: Effect, meaning: &'static str) -> Doubt {
        Doubt {
            effect,
            reason: format!("{}: {meaning}", reason_of(finding)),
            cause: Some(Cause::of(finding, Some(meaning))),
            advice: finding.advice.clone(),
        }
    }
}

/// The result of [`Inquiry::collect_doubts`].
pub(super) struct Collected {
    /// The order matters: of two doubts with the same effect, the earlier one is reported.
    pub doubts: Vec<Doubt>,
    /// Whether one of the doubts is that nothing was ever written to the node.
    pub is_store_empty: bool,
}

/// A node of a known server whose start is in question.
pub(super) struct Inquiry<'i> {
    pub fs: &'i dyn Fs,
    pub description: &'i Recognised,
    pub server: Owner,
    pub node: &'i NodeState,
    /// All findings about `node`.
    pub findings: &'i Findings,
    /// Whether the check was quick, or covered only one group.
    pub is_partial: bool,
    pub location: Location,
}

impl Inquiry<'_> {
    /// `cases` are the node's errors and warnings, and `outlook` has the server's effect for each.
    pub fn collect_doubts(&self, cases: &[Case<'_>], outlook: &Outlook) -> Collected {
        let mut doubts = self.doubts_from_findings(cases, &outlook.effects);
        // A repair writes only the log, which is of no use without the server's state file.
        if self.is_state_file_lost() {
            for doubt in &mut doubts {
                doubt.advice.take_if(|advice| matches!(advice.remedy, Remedy::Repair(_)));
            }
        }
        // A broken file explains a missing id or a short log, and has its own remedy.
        let is_answer_no = doubts.iter().any(|doubt| doubt.effect >= Effect::Loses);
        if !is_answer_no {
            doubts.extend(self.doubts_about_intact_files());
        }
        if let Some(reason) = outlook.unprovable {
            doubts.insert(0, Doubt::new(Effect::Torn, reason));
        }
        let is_all_harmless = doubts.iter().all(|doubt| doubt.effect == Effect::Harmless);
        let is_store_empty = is_all_harmless && self.was_never_written();
        if is_store_empty {
            let reason = format!("the store is empty: {}", self.server.startup.when_empty);
            doubts.push(Doubt::new(Effect::Limited, reason));
        }
        if let Location::RealDisk { now_unix_s } = self.location {
            doubts.extend(machine::doubts(self.fs, self.server, self.description, now_unix_s));
        }
        if self.is_partial {
            doubts.push(Doubt::new(Effect::Unknown, "only part of the node was checked"));
        }
        Collected { doubts, is_store_empty }
    }

    fn doubts_from_findings(&self, cases: &[Case<'_>], effects: &[Effect]) -> Vec<Doubt> {
        let foreign_path = mixed_up_path(self.findings);
        let mut doubts = Vec::new();
        for (case, effect) in cases.iter().zip(effects) {
            let finding = case.finding;
            let Some(mut doubt) = self.doubt_from_finding(finding, *effect) else { continue };
            // A file of another cluster must be replaced, so advice to fix that file is dropped.
            if foreign_path.is_some_and(|path| is_about_file_below(finding, path)) {
                doubt.advice.take_if(|advice| !ends_mix_up(&advice.remedy) && !is_chown(advice));
            }
            // A gap in the log may only be the consequence of a broken snapshot.
            if let Some(origin) = cases.iter().find(|other| other.is_cause_of(finding)) {
                doubt.reason = format!("{}, and so {}", reason_of(origin.finding), doubt.reason);
                doubt.cause = Some(Cause::of(origin.finding, None));
            }
            doubts.push(doubt);
        }
        doubts
    }

    /// Returns `None` if the finding costs this node no data.
    fn doubt_from_finding(&self, finding: &Finding, effect: Effect) -> Option<Doubt> {
        let log = self.node.log_of(finding);
        if effect == Effect::Torn {
            return self.torn_write(finding, log);
        }
        let mut doubt = Doubt::about(finding, effect);
        // No other node can send a sole voter the entries that it has lost.
        if effect == Effect::Loses
            && doubt.advice.is_none()
            && let Some(log) = log
            && log.is_only_voter() == Some(true)
        {
            doubt.advice = Some(self.start_as_it_is(log));
        }
        Some(doubt)
    }

    /// The doubt about an incomplete last write, unless that write also exists elsewhere: a leader
    /// sends it again to a node with other voters, and a server with a state file has already applied it,
    /// even if the log's database has fallen back to its previous transaction.
    fn torn_write(&self, finding: &Finding, log: Option<&Log>) -> Option<Doubt> {
        const TORN: &str = "if a crash caused this, the last write was never acknowledged, but if the \
        file was truncated later, an acknowledged write is lost";
        let has_other_voters = log.is_some_and(|log| log.is_only_voter() == Some(false));
        let is_in_state_file =
            self.server.files.state_file.is_some() && finding.code == Code::OLDER_COMMIT;
        if has_other_voters || is_in_state_file {
            return None;
        }
        let mut doubt = Doubt::explained(finding, Effect::Torn, TORN);
        if doubt.advice.is_none() {
            doubt.advice = log.map(|log| self.start_as_it_is(log));
        }
        Some(doubt)
    }

    /// Whether the server's state file has an error that only rejoining the cluster can fix.
    fn is_state_file_lost(&self) -> bool {
        let Some(state_file) = self.server.files.state_file else { return false };
        self.findings.iter().any(|finding| {
            let is_in_state_file =
                finding.file().is_some_and(|path| path.ends_with(state_file.name));
            let needs_rejoin = matches!(finding.remedy(), Some(Remedy::Rejoin(_)));
            finding.is_error() && is_in_state_file && needs_rejoin
        })
    }

    /// The doubts about files that are not damaged, but may be older copies or may lack the node's id.
    fn doubts_about_intact_files(&self) -> Vec<Doubt> {
        let short_logs = self.node.logs.iter().filter_map(|log| self.short_log(log));
        let others = [self.unfinished_snapshot(), self.lost_id(), self.unknown_id()];
        short_logs.chain(others.into_iter().flatten()).collect()
    }

    /// The doubt about a log that ends before its snapshot, or is empty after an election. Only a
    /// follower reaches that state without losing data.
    fn short_log(&self, log: &Log) -> Option<Doubt> {
        const REASON: &str = "its log ends too early for a leader: the file may be an older copy, \
            or may have been emptied";
        let snapshot_end = log.state.snapshot.as_ref().map(|snapshot| snapshot.index);
        let has_voted = log.state.hard.vote.is_some();
        let is_short = match log.last {
            Some(last) => Some(last.index) < snapshot_end,
            // etcd's log consists of the entries after its snapshot, and there may be none.
            None => has_voted && self.description.format != Format::EtcdWal,
        };
        // A server with many regions, such as TiKV, has other members in each of them.
        let may_be_sole_voter =
            log.is_only_voter() != Some(false) && !self.server.members.has_regions;
        let has_state_file = self.server.files.state_file.is_some();
        if !is_short || !may_be_sole_voter || has_state_file {
            return None;
        }
        Some(Doubt { advice: Some(self.start_as_it_is(log)), ..Doubt::new(Effect::Torn, REASON) })
    }

    /// The doubt about a sole voter that has begun a snapshot of entries which it no longer has.
    fn unfinished_snapshot(&self) -> Option<Doubt> {
        const AHEAD: &str = "the unfinished snapshot extends beyond the log, so the log is an older \
        copy, or a restore was interrupted";
        let log = self.node.logs.first()?;
        let stray_files = self.findings.iter().filter(|finding| finding.code == Code::STRAY_FILES);
        let case = stray_files
            .map(|finding| Case::in_log(finding, log))
            .find(|case| case.is_only_voter && case.is_unfinished_snapshot_ahead(self.fs))?;
        let advice = Some(self.start_as_it_is(log));
        Some(Doubt { advice, ..Doubt::explained(case.finding, Effect::Torn, AHEAD) })
    }

    /// The doubt about a sole member whose id certainly came from a file that no longer has it.
    fn lost_id(&self) -> Option<Doubt> {
        let remedy = self.node.remedy_for_lost_id(self.fs, self.server, self.description)?;
        Some(Doubt { advice: Some(self.advise(remedy)), ..Doubt::new(Effect::Fails, LOST_ID) })
    }

    /// The doubt about a node whose id was in a file that is gone or unreadable.
    fn unknown_id(&self) -> Option<Doubt> {
        const REASON: &str = "node-id contains no id. Unless its configuration sets an id, the \
            server generates a new id, which is not a member of the cluster";
        let id_file = self.server.id_path(&self.description.store)?;
        let members = &self.node.logs.first()?.membership.as_ref()?.servers;
        let has_id = self.description.ownership.as_ref()?.node.is_some();
        // An id that is not a UUID comes from the configuration.
        let was_in_file =
            self.fs.metadata(&id_file).is_ok() || members.iter().all(|member| is_uuid(&member.id));
        if has_id || !was_in_file {
            return None;
        }
        let possible_ids = members.iter().map(|member| member.id.clone()).collect();
        let advice = Some(self.advise(Remedy::WriteNodeId(id_file, possible_ids)));
        Some(Doubt { advice, ..Doubt::new(Effect::Unknown, REASON) })
    }

    fn was_never_written(&self) -> bool {
        self.node.logs.iter().all(|log| log.recency().is_none() && log.state.hard.vote.is_none())
    }

    /// The advice to start the server, and to accept that `log` ends where it does.
    fn start_as_it_is(&self, log: &Log) -> Advice {
        let (_, last_index) = log.recency().unwrap_or_default();
        self.advise(Remedy::Start(last_index))
    }

    fn advise(&self, remedy: Remedy) -> Advice {
        Advice::usual(remedy, self.description.path.as_path().into())
    }
}

fn is_about_file_below(finding: &Finding, path: &Path) -> bool {
    finding.file().is_some_and(|file| file.starts_with(path))
}
