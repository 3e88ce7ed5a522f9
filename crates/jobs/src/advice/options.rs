//! Turns the options of an assessment into steps. Which of them is best was decided by the job.

use std::path::Path;

use raftlog_model::change::Losses;
use raftlog_model::remedy::{Advice, Loss, Rejoin, Remedy};
use raftlog_model::{Code, Verb};
use raftlog_store::Format;

use crate::advice::names::{beside, new_path};
use crate::advice::remedy::{self, LostEntries, WordedRemedy};
use crate::advice::step::append_remedy;
use crate::advice::{Flag, Invocation, Locations, Offer, Rank, Step, Value, later_writes};
use crate::assess::{Assessment, Fix, Kind, Means, Need, Rebuild, Request};
use crate::repair::{Unused, UnusedKind};

/// One thing that can be done with a node.
#[derive(Clone, Debug)]
pub struct WordedOption {
    /// Its name, its losses and its steps.
    pub remedy: WordedRemedy,
    /// What it does.
    pub kind: Kind,
    /// The losses to which the operator must consent.
    pub consent: Losses,
    /// What the operator has not given yet.
    pub needs: Vec<Need>,
    /// What the operator must observe when starting the server.
    pub conditions: Vec<String>,
}

/// The recommendation for a whole node, which replaces the advice of a single finding.
#[derive(Clone, Debug)]
pub struct Superseding {
    /// The advice that keeps less.
    pub advice: Advice,
    /// What to do instead.
    pub remedy: WordedRemedy,
}

/// An assessment, and what its commands must repeat.
#[derive(Clone, Copy)]
pub struct Options<'o> {
    pub(crate) assessment: &'o Assessment,
    pub(crate) request: &'o Request,
    pub(crate) path: &'o Path,
    locations: &'o Locations,
    /// The steps that install a new log which has already been written.
    pub(crate) installing: Option<&'o [Step]>,
    /// Whether the operator has asked for a result outside the node.
    pub(crate) wants_copy: bool,
    /// Whether the reasons and warnings of a remedy stand among its steps.
    has_remarks: bool,
}

impl<'o> Options<'o> {
    /// The options of the `assessment` that `request` has made of the node at `path`.
    pub fn new(
        assessment: &'o Assessment,
        request: &'o Request,
        path: &'o Path,
        locations: &'o Locations,
    ) -> Self {
        Options {
            locations,
            assessment,
            request,
            path,
            installing: None,
            wants_copy: false,
            has_remarks: true,
        }
    }

    /// The recommended option, after those that are better if the operator can give what they need.
    pub fn steps(self) -> Vec<Step> {
        let Some(first) = self.assessment.recommended() else { return Vec::new() };
        let better = Vec::from_iter(self.assessment.better_options());
        if better.iter().any(|it| it.needs.contains(&Need::SoleVoter)) {
            let kept_logs = self.step_to_use_kept_logs().into_iter();
            let rejoin = self.for_unknown_voters(first, &better);
            return kept_logs.chain(self.step_to_compare_groups()).chain(rejoin).collect();
        }
        let mut steps = self.before_recommended();
        let mut precaution = self.step_to_compare_groups();
        steps.extend(precaution.take_if(|_| !first.changes_node()));
        let own = self.steps_of(first, Offer::Recommended(self.assessment));
        // In JSON, a remedy has only the commands that need no running server.
        if self.has_remarks && !self.wants_copy && first.repeats_writes_after.is_some() {
            steps.extend(later_writes::around(own, self.assessment, self.path, self.locations));
        } else {
            steps.extend(own);
        }
        let others = self.assessment.options.iter().skip(1).filter(|it| !it.is_waiting());
        for other in others.filter(|it| it.kind != Kind::Start || !it.remedies.is_empty()) {
            let opening = Step::say("Only if the steps above do not succeed, continue as follows");
            let own = self.steps_of(other, Offer::Fallback).into_iter().map(Step::for_a_person);
            let precaution = precaution.take_if(|_| other.kind == Kind::Rejoin);
            steps.extend(
                [opening]
                    .into_iter()
                    .chain(precaution)
                    .chain(own)
                    .map(|it| it.ranked(Rank::Alternative)),
            );
        }
        steps.extend(self.step_to_read_remains(first));
        steps
    }

    pub(crate) fn step_to_compare_groups(self) -> Option<Step> {
        self.assessment.precaution_for_groups().map(Step::say)
    }

    /// How to read what is left of a log that no known server owns, and that cannot be used any more.
    fn step_to_read_remains(self, first: &Fix) -> Option<Step> {
        let Assessment { trial, report, .. } = self.assessment;
        let has_entries = trial.as_ref()?.repaired.as_ref().ok()?.repair.entries > 0;
        let has_server = report.start.as_ref().is_some_and(|it| it.server.is_some());
        let is_given_up = matches!(first.kind, Kind::Rejoin | Kind::Manual);
        if !has_entries || !is_given_up || has_server || self.wants_copy || !self.has_remarks {
            return None;
        }
        let out = new_path(&beside(self.path), ".repaired");
        let repair = self.repair().flag("out", out).flag_for_each("base", &self.request.bases);
        Some(Step::both("to copy the readable entries", repair))
    }

    fn repair(self) -> Invocation {
        self.locations.command(Verb::Repair, self.path)
    }

    /// What the operator should consider before the recommended option.
    pub fn before_recommended(self) -> Vec<Step> {
        let first = self.assessment.recommended();
        let better = Vec::from_iter(self.assessment.better_options());
        let mut steps = self.notes_on_bases();
        if let Some(Rebuild { rescue, .. }) =
            first.iter().chain(&better).find_map(|it| rebuild_of(it))
            && !first.is_some_and(has_own_words)
        {
            // Damage can hide the entries that added other voters.
            if !self.request.is_sole_voter {
                steps.push(Step::say(
                    "This node is the sole voter according to its files: if you know of other \
                     voters, let it rejoin the cluster as a new member instead",
                ));
            }
            steps.push(Step::say(format!(
                "The last readable entry is {}: if a backup extends further, restore that backup \
                 instead of following these steps",
                rescue.last
            )));
        }
        for fix in &better {
            // Such a copy usually is the newest backup.
            if first.and_then(rebuild_of).is_some_and(|it| it.rescue.is_live_copy) {
                steps.extend(self.steps_of(fix, Offer::Better).into_iter().map(Step::for_a_person));
                continue;
            }
            steps.extend(self.steps_of(fix, Offer::Better));
            steps.push(Step::say(
                "The remaining steps keep less, so continue only if you have no such backup; if a \
                 backup is refused, follow the steps in the error message",
            ));
        }
        steps
    }

    fn step_to_use_kept_logs(self) -> Option<Step> {
        let kept_logs = &self.assessment.kept_logs;
        if kept_logs.is_empty() {
            return None;
        }
        let repair = self.repair().switch("in-place").flag_for_each("base", kept_logs);
        Some(Step::both(
            "take missing entries from the log that the conversion has kept",
            repair.switch_if(self.request.is_sole_voter, "sole-voter"),
        ))
    }

    /// Says why the recommended option does without a base, or that a base may avoid its loss.
    fn notes_on_bases(self) -> Vec<Step> {
        if let Some(error) = &self.assessment.refused_base {
            return vec![Step::say(format!("--base cannot be used: {error}"))];
        }
        if let Some(step) = self.step_to_use_kept_logs() {
            return vec![step, Step::say("The remaining steps do without that log, and keep less")];
        }
        let Some(first) = self.assessment.recommended() else { return Vec::new() };
        let loses_entries =
            first.loss.consent.entries || matches!(first.kind, Kind::Rejoin | Kind::Manual);
        if !loses_entries
            || first.backup.is_some()
            || rebuild_of(first).is_some_and(|it| it.uses_bases)
        {
            return Vec::new();
        }
        if self.request.bases.is_empty() {
            let has_holes = self.assessment.repaired().is_some_and(|it| it.repair.holes_total > 0);
            let is_offered = self.assessment.options.iter().any(|it| it.kind == Kind::Rebuild);
            let offer = "If you have a backup or another node's files, give them to `raftlog repair` with \
                --base, which takes the missing entries from them. The remaining steps do without such files";
            return Vec::from_iter(
                (has_holes && !is_offered && self.has_remarks).then(|| Step::say(offer)),
            );
        }
        let unused =
            self.assessment.bases().iter().filter_map(|it| Some((&it.path, it.unused.as_ref()?)));
        let note = |(path, unused): (&String, &Unused)| {
            let is_useless = unused.kind == UnusedKind::NotNeeded && !first.uses_bases;
            let reason = if is_useless {
                "it cannot replace what the node has lost"
            } else {
                &unused.reason
            };
            Step::say(format!("--base {path} is not used: {reason}"))
        };
        unused.map(note).collect()
    }

    /// What the operator must know before allowing the loss of `fix`.
    pub fn reasons(self, fix: &Fix) -> Vec<Step> {
        let mut reasons = match rebuild_of(fix) {
            Some(Rebuild { last, .. }) => {
                vec![format!("The rebuilt node will not contain any writes after entry {last}")]
            }
            None => {
                self.steps_of(fix, Offer::Fallback).into_iter().filter_map(|it| it.say).collect()
            }
        };
        reasons.retain(|it| !fix.conditions.contains(it));
        reasons.iter().chain(&fix.conditions).map(Step::say).collect()
    }

    /// The steps for a member of a cluster, which harm no single node, and then those for a sole voter.
    fn for_unknown_voters(self, rejoin: &Fix, if_alone: &[&Fix]) -> Vec<Step> {
        let alone = if_alone.iter().flat_map(|fix| self.steps_of(fix, Offer::Fallback));
        let is_plain = |it: &Advice| {
            matches!(
                it.remedy,
                Remedy::Rejoin(Rejoin { other_log: None, .. }) | Remedy::KeepAndRejoin { .. }
            )
        };
        if !rejoin.remedies.iter().all(is_plain) {
            return alone.chain(self.steps_of(rejoin, Offer::Fallback)).collect();
        }
        let new_id = rejoin.remedies.iter().find_map(|advice| advice.new_id);
        let mut steps = raftlog_store::servers::steps_to_rejoin(None, &[], new_id).into_iter();
        let restore = steps.next().unwrap_or_default();
        let restore = format!(
            "{restore} only if it has more than these commands keep: a restore destroys every write \
             made since the backup"
        );
        steps.map(Step::say).chain(alone).chain([Step::say(restore)]).collect()
    }

    fn steps_of(self, fix: &Fix, offer: Offer<'_>) -> Vec<Step> {
        let is_conditional = fix.needs.contains(&Need::SoleVoter);
        let mut steps = Vec::new();
        // The means of the option carry out its first remedy. The others follow in their own words.
        let mut later_remedies = fix.remedies.get(1..).unwrap_or_default();
        match &fix.means {
            Means::Rebuild(rebuild) if !has_own_words(fix) => {
                steps.extend(self.rebuilding(fix, rebuild, offer));
            }
            Means::None if fix.remedies.is_empty() => steps.extend(self.starting(fix)),
            Means::None if is_conditional => {
                let say = "if this is a single-node cluster, restore the backup, which loses every later write";
                return vec![Step::both(say, self.restore_command(fix))];
            }
            _ if is_conditional => {
                let say = "if this is a single-node cluster, keep what can be saved";
                steps.push(Step::both(say, self.command(fix, offer)));
            }
            means if fix.remedies.is_empty() || matches!(means, Means::Salvage) => {
                steps.extend(fix.warnings.iter().map(Step::say));
                match self.installing {
                    Some(installing) if fix.kind == Kind::NewLog => {
                        steps.extend_from_slice(installing)
                    }
                    _ => steps.push(Step::run(self.command(fix, offer))),
                }
            }
            Means::None => later_remedies = &fix.remedies,
            _ => {
                if let Some(first) = fix.remedies.first() {
                    steps.extend(self.words(first, fix.loss.consent, offer));
                }
            }
        }
        for advice in later_remedies {
            append_remedy(&mut steps, self.words(advice, advice.remedy.losses(), offer));
        }
        if !fix.changes_node() && fix.needs.contains(&Need::Base) {
            let restore = self.restore_command(fix);
            steps.push(Step::both("to restore a backup that raftlog has made", restore));
        }
        steps
    }

    fn restore_command(self, fix: &Fix) -> Invocation {
        let backup = fix.backup.as_deref().map_or(Value::Blank("BACKUP"), Value::from);
        // Nothing shows what a log that cannot be opened had, so the restore is certain to need consent.
        let is_loss_certain = fix.backup.is_some() && self.assessment.report.node.is_none();
        let needed = if is_loss_certain { Losses::ALL } else { Losses::NONE };
        self.locations.restore_in_place(backup, self.path).consenting(needed, Offer::Alone)
    }

    fn words(self, advice: &Advice, needed: Losses, offer: Offer<'_>) -> Vec<Step> {
        remedy::steps_allowing(advice, needed, offer, self.has_remarks, self.locations)
    }

    /// The command that carries out exactly `fix`.
    fn command(self, fix: &Fix, offer: Offer<'_>) -> Invocation {
        if let Means::Revert(number) = fix.means {
            let revert =
                self.locations.command(Verb::Revert, self.path).flag("change", number.to_string());
            return revert.consenting(fix.loss.consent, offer);
        }
        let mut repair = self.repair().switch("in-place").flags(self.base_flags(fix));
        let is_first = self.assessment.recommended().is_some_and(|it| std::ptr::eq(it, fix));
        if is_first || fix.is_waiting() {
            repair = repair.flag_for_each("from", self.request.format.map(Format::as_str));
        } else {
            repair = repair.flag("remedy", fix.name);
        }
        if self.request.is_sole_voter || fix.needs.contains(&Need::SoleVoter) {
            repair = repair.switch("sole-voter");
        }
        if let Some(id) = &self.request.member {
            repair = repair.flag("member", id.as_str());
        } else if rebuild_of(fix).is_some_and(|rebuild| rebuild.needs_member) {
            repair = repair.flag("member", Value::Blank("ID"));
        }
        repair.consenting(fix.loss.consent, offer)
    }

    fn base_flags(self, fix: &Fix) -> Vec<Flag> {
        let mut flags = Vec::new();
        if fix.uses_bases && self.assessment.refused_base.is_none() {
            flags.extend(self.request.bases.iter().map(|base| Flag::new("base", base)));
        }
        if fix.needs.contains(&Need::Base) {
            flags.push(Flag::new("base", Value::Blank("BACKUP")));
        }
        flags
    }

    /// Only the steps of the recommended option.
    pub fn steps_of_recommended(self) -> Vec<Step> {
        self.assessment
            .recommended()
            .map(|fix| self.steps_of(fix, Offer::Alone))
            .unwrap_or_default()
    }

    /// The recommended change with its warnings, for a command that is about several nodes.
    pub fn as_one_step(self) -> Option<Step> {
        let fix = self.assessment.recommended()?;
        let command = self.command(fix, Offer::Alone);
        let remarks = [fix.warnings.as_slice(), &fix.conditions].concat().join(". ");
        Some(if remarks.is_empty() { Step::run(command) } else { Step::both(remarks, command) })
    }

    fn rebuilding(self, fix: &Fix, rebuild: &Rebuild, offer: Offer<'_>) -> Vec<Step> {
        let Rebuild { rescue, last, .. } = rebuild;
        let is_conditional = fix.needs.contains(&Need::SoleVoter);
        let mut conditions =
            Vec::from_iter(is_conditional.then(|| "this is a single-node cluster".to_owned()));
        if fix.needs.contains(&Need::Base)
            && let Some(needed) = rescue.backup_reaches
        {
            let reach = if needed.0 > 0 {
                format!(" that extends to entry {needed}")
            } else {
                String::new()
            };
            conditions.push(format!(
                "BACKUP is a backup or a saved snapshot{reach}, and the cluster was not restored \
                 since it was taken"
            ));
        }
        if rebuild.needs_member {
            conditions.push("ID is the id of this node".to_owned());
        }
        let keep = format!("keep every entry up to {last}");
        let say = if conditions.is_empty() {
            keep
        } else {
            format!("if {}, {keep}", conditions.join(" and "))
        };
        let command = if self.wants_copy && !rebuild.needs_salvage && !is_conditional {
            let out = new_path(&beside(&rescue.node), ".rebuilt");
            let rewind = self.locations.command(Verb::Rewind, &rescue.node).continued();
            let cut = last.0.saturating_add(1);
            rewind.flag("before", cut.to_string()).flags(self.base_flags(fix)).flag("out", out)
        } else {
            self.command(fix, offer)
        };
        let loss = (*last < rescue.last && !is_conditional).then(|| {
            Step::say(format!(
                "The next command leaves out the entries after {last}, so their writes are missing \
                 from its result"
            ))
        });
        loss.into_iter().chain([Step::both(say, command)]).collect()
    }

    /// A healthy node needs no step.
    fn starting(self, fix: &Fix) -> Vec<Step> {
        let findings = &self.assessment.report.findings;
        if findings.iter().any(|it| it.is_error() && it.code == Code::BROKEN_SNAPSHOT) {
            return vec![
                remedy::backup_step(self.path, self.locations),
                Step::say(
                    "do not delete any snapshot, and start the server: no data is lost despite this \
                     damage",
                ),
                Step::say(
                    "verify again after the server has replaced the damaged snapshot with newer \
                     snapshots",
                ),
            ];
        }
        if !fix.warnings.is_empty() {
            return fix.warnings.iter().chain(&fix.conditions).map(Step::say).collect();
        }
        let start = match fix.loss.loses {
            Loss::TornWrite => "start the server as it is: it drops the incomplete write by itself",
            _ if self.assessment.repaired().is_some_and(|it| !it.repair.is_needed())
                && findings.is_sound() =>
            {
                return Vec::new();
            }
            _ if self.assessment.trial.is_some() => {
                "start the server as it is: it has all its data"
            }
            _ => return Vec::new(),
        };
        [Step::say(start)].into_iter().chain(fix.conditions.iter().map(Step::say)).collect()
    }

    /// The line that points from a long report to a rebuild among the steps below it.
    pub fn pointer(self) -> Option<String> {
        let first = self.assessment.recommended().filter(|it| !has_own_words(it))?;
        let mut all = [first].into_iter().chain(self.assessment.better_options());
        let (fix, rebuild) = all.find_map(|fix| Some((fix, rebuild_of(fix)?)))?;
        let is_conditional = fix.needs.contains(&Need::SoleVoter);
        let claim = match (is_conditional, fix.needs.contains(&Need::Base)) {
            (false, false) => "this single-node cluster keeps the most data",
            (false, true) => "if you have a backup, this single-node cluster keeps more data",
            (true, false) => "a single-node cluster keeps the most data",
            (true, true) => "a single-node cluster that has a backup keeps more data",
        };
        let is_rewind = self.wants_copy && !rebuild.needs_salvage && !is_conditional;
        let command = if is_rewind { "rewind" } else { "repair --in-place" };
        Some(format!("{claim} with the `raftlog {command}` command below"))
    }

    /// The recommendation as `remedy` in JSON, which is the same for every command. `None` if the server
    /// only needs to be started.
    pub fn remedy(self) -> Option<WordedRemedy> {
        let first = self.assessment.recommended()?;
        let plain = Options { installing: None, wants_copy: false, has_remarks: false, ..self };
        let is_unneeded =
            first.is_tidying || (first.kind == Kind::Start && first.remedies.is_empty());
        (!is_unneeded).then(|| worded(first, plain.steps()))
    }

    /// Every option by itself, the best first.
    pub fn each(self) -> Vec<WordedOption> {
        let steps_of = |fix: &Fix| {
            let precaution = self.step_to_compare_groups().filter(|_| fix.kind == Kind::Rejoin);
            precaution.into_iter().chain(self.steps_of(fix, Offer::Alone)).collect()
        };
        let option = |fix: &Fix| WordedOption {
            remedy: worded(fix, steps_of(fix)),
            kind: fix.kind,
            consent: fix.loss.consent,
            needs: fix.needs.clone(),
            conditions: fix.conditions.clone(),
        };
        self.assessment.options.iter().map(option).collect()
    }

    /// The recommendation for each of these remedies that keeps less.
    pub fn superseding<'a>(self, all: impl Iterator<Item = &'a Advice>) -> Vec<Superseding> {
        let mut found: Vec<Superseding> = Vec::new();
        for advice in all.filter(|it| self.assessment.supersedes(it)) {
            if found.iter().all(|it| it.advice != *advice) {
                found.extend(
                    self.remedy().map(|remedy| Superseding { advice: advice.clone(), remedy }),
                );
            }
        }
        found
    }
}

fn worded(fix: &Fix, steps: Vec<Step>) -> WordedRemedy {
    let lost = fix.loss.lost.iter().filter_map(LostEntries::of).collect();
    WordedRemedy { name: fix.name, loses: fix.loss.loses.as_str(), lost, steps }
}

fn rebuild_of(fix: &Fix) -> Option<&Rebuild> {
    if let Means::Rebuild(rebuild) = &fix.means { Some(rebuild) } else { None }
}

/// Whether a rebuild is exactly the procedure that its server has proposed.
fn has_own_words(fix: &Fix) -> bool {
    rebuild_of(fix).is_some_and(|it| !it.uses_bases)
        && !fix.remedies.is_empty()
        && fix.loss.consent == Losses::NONE
}
