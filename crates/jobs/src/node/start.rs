//! Whether a node's server starts. `verify`, `compare` and `recover` all use these facts.

use std::collections::BTreeSet;
use std::io::ErrorKind;

use raftlog_model::remedy::{Advice, Remedy, RepairEffect};
use raftlog_model::{Code, Finding, Findings, GroupId, Severity};
use raftlog_store::servers::questions::{Case, Checkup, Effect, Outlook};
use raftlog_store::servers::{differ_in_one_byte, is_uuid};
use raftlog_store::{Input, Owner, Recognised, Snapshots};
use raftlog_vfs::Fs;

use crate::node::{Log, NodeState};

pub(crate) const LOST_ID: &str =
    "node-id does not contain the id of the cluster's sole member, so the node is never elected";

impl NodeState {
    /// The log that `finding` is about.
    pub(crate) fn log_of(&self, finding: &Finding) -> Option<&Log> {
        self.log(&finding.group.clone().unwrap_or_default()).or(self.logs.first())
    }

    /// Asks `server` what the node's `findings` do to its next start.
    pub(crate) fn predict_start<'c>(
        &self,
        server: Owner,
        description: &'c Recognised,
        findings: &'c Findings,
        fs: Option<&'c dyn Fs>,
    ) -> (Checkup<'c>, Outlook) {
        let serious = findings.iter().filter(|it| it.severity > Severity::Info);
        let cases =
            serious.map(|it| self.log_of(it).map_or(Case::new(it), |log| Case::in_log(it, log)));
        let checkup = Checkup { description, cases: cases.collect(), findings, fs };
        let outlook = server.ask().start(&checkup);
        (checkup, outlook)
    }

    /// Keeps what a comparison needs of the prediction, because a summary has no files to ask about.
    pub(super) fn record_start(&mut self, source: Input<'_>) {
        // This may be only a warning, but a cluster must not count on such a node.
        for finding in self.broken.iter() {
            if matches!(finding.remedy(), Some(Remedy::Repair(RepairEffect::RaisesCommit(_)))) {
                self.against_start.insert(finding.code);
            }
        }
        let Some(server) = self.server.filter(|it| it.is_known) else { return };
        let findings = self.findings();
        let fs = source.snapshots.map(Snapshots::fs);
        let (checkup, outlook) = self.predict_start(server, source.description, &findings, fs);
        let mut in_doubt = BTreeSet::new();
        for (Case { finding, .. }, effect) in checkup.cases.iter().zip(outlook.effects) {
            if effect >= Effect::Loses {
                self.against_start.insert(finding.code);
            }
            if effect >= Effect::Unknown {
                in_doubt.insert(finding.code);
            } else if finding.is_error() {
                self.starts_despite.insert(finding.code);
            }
        }
        self.starts_despite.retain(|code| !in_doubt.contains(code));
    }

    /// The remedy for a sole member whose id surely came from a file that no longer has it.
    pub(crate) fn remedy_for_lost_id(
        &self,
        fs: &dyn Fs,
        server: Owner,
        description: &Recognised,
    ) -> Option<Remedy> {
        let (file, log) = (server.id_path(&description.store)?, self.logs.first()?);
        let members = log.membership.as_ref()?;
        let [only] = members.servers.as_slice() else { return None };
        let mut earlier = log.earlier.iter().flat_map(|it| &it.servers);
        let is_lost = match (&description.ownership.as_ref()?.node, fs.metadata(&file)) {
            // A wholly different id may be that of a node that is joining, or was removed.
            (Some(own), _) => differ_in_one_byte(own, &only.id) && earlier.all(|it| it.id != *own),
            // A server with a configured id makes no such file.
            (None, Ok(found)) => found.size_bytes == 0,
            (None, Err(error)) => {
                error.kind() == ErrorKind::NotFound && !server.members.id_file?.can_be_configured
            }
        };
        let remedy = Remedy::WriteNodeId(file, vec![only.id.clone()]);
        (is_lost && is_uuid(&only.id) && !log.is_damaged && self.recovery.is_none())
            .then_some(remedy)
    }

    /// Makes a missing id an obstacle for a comparison, which finds a wrong id by itself.
    pub(crate) fn with_missing_id(mut self, source: Input<'_>) -> NodeState {
        let Input { description, snapshots, .. } = source;
        if let Some((ownership, snapshots)) = description.ownership.as_ref().zip(snapshots)
            && ownership.node.is_none()
            && let Some(remedy) =
                self.remedy_for_lost_id(snapshots.fs(), ownership.server, description)
        {
            let mut finding = Finding::note(Code::DOUBTFUL_MEMBERS, LOST_ID);
            finding.advice = Some(Advice::usual(remedy, description.path.as_path().into()));
            self.against_start.insert(finding.code);
            self.broken.push(finding);
        }
        self
    }

    /// The first finding that keeps the server from starting on the log of `group`, or from leading;
    /// `None` if there is none. `verify` reports the same finding.
    pub(crate) fn obstacle(&self, group: &GroupId) -> Option<&Finding> {
        // A damaged snapshot is the cause of the gap that it leaves.
        self.obstacles(group).min_by_key(|it| (!it.is_error(), it.code != Code::BROKEN_SNAPSHOT))
    }

    /// All such findings.
    pub(crate) fn obstacles(&self, group: &GroupId) -> impl Iterator<Item = &Finding> {
        // In a cluster, starting is not enough: a node with an error in its log may have forgotten what
        // it has acknowledged, or be unable to send it.
        self.faults(group).filter(move |it| {
            let is_sole_voter = self.log(group).and_then(Log::is_only_voter) == Some(true);
            let affects_others = !is_sole_voter && it.code != Code::BROKEN_SNAPSHOT;
            affects_others || !self.starts_despite.contains(&it.code)
        })
    }

    /// The obstacles, and the errors that need a repair although the server starts.
    pub(crate) fn faults(&self, group: &GroupId) -> impl Iterator<Item = &Finding> {
        let has_snapshot = move || {
            self.log(group).is_some_and(|log| log.snapshots_in_view && log.state.snapshot.is_some())
        };
        let is_obstacle = move |finding: &&Finding| {
            let affects_group = finding.group.as_ref().is_none_or(|of| of == group);
            let is_against_start =
                finding.severity > Severity::Info && self.against_start.contains(&finding.code);
            // Most servers ignore a damaged snapshot if another one is sound, and an entry below the
            // first index that they use.
            let is_ignored = (finding.code == Code::BROKEN_SNAPSHOT && has_snapshot())
                || finding.code == Code::UNFIT_INDEX;
            affects_group && (is_against_start || finding.is_error() && !is_ignored)
        };
        // A sound node may have a note about each of thousands of groups, and is asked about each.
        let may_have_obstacle = |it: &&Findings| it.errors() > 0 || !self.against_start.is_empty();
        let findings = [&self.damage, &self.broken].into_iter().filter(may_have_obstacle);
        findings.flat_map(Findings::iter).filter(is_obstacle)
    }
}
