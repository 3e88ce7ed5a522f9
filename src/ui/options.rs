//! Turns the options of an assessment into steps. Which of them is best was decided by the job.

use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Serialize;

use crate::assess::{Assessment, Fix, Kind, Means, Need, Rebuild, Request};
use crate::model::Code;
use crate::model::change::Losses;
use crate::model::remedy::{Advice, Loss, Rejoin, Remedy};
use crate::repair::{Unused, UnusedKind};
use crate::ui::changing::consent_flag;
use crate::ui::quote::{new_path, quoted, quoted_path};
use crate::ui::remedy::{self, LostEntries, WordedRemedy};
use crate::ui::step::{Rank, Step, append_remedy};
use crate::ui::{later_writes, location};

/// One thing that can be done with a node.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Option")]
pub struct WordedOption {
    #[serde(flatten)]
    remedy: WordedRemedy,
    /// What it does.
    kind: Kind,
    /// The values that `--allow-loss` must have.
    consent: Vec<&'static str>,
    /// What the operator has not given yet.
    needs: Vec<Need>,
    /// What the operator must observe when starting the server.
    conditions: Vec<String>,
}

/// The recommendation for a whole node, where the JSON would otherwise show that of a single finding.
#[derive(Clone)]
pub struct Superseding {
    pub advice: Advice,
    pub remedy: WordedRemedy,
}

/// Whether printed commands include the `--allow-loss` that they need.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Consent {
    Given,
    Withheld,
}

/// An assessment, and what its commands must repeat.
#[derive(Clone, Copy)]
pub struct Options<'o> {
    pub assessment: &'o Assessment,
    pub request: &'o Request,
    pub path: &'o Path,
    /// The steps that install a new log which has already been written.
    pub installing: Option<&'o [Step]>,
    /// Whether the operator has asked for a result outside the node.
    pub wants_copy: bool,
    /// Whether the reasons and warnings of a remedy stand among its steps.
    has_remarks: bool,
}

impl<'o> Options<'o> {
    pub fn new(assessment: &'o Assessment, request: &'o Request, path: &'o Path) -> Self {
        Options {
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
        // Whoever pastes every command must not end with an option that keeps less.
        let is_safe_to_paste = self.assessment.kept_logs.is_empty()
            && (better.is_empty() || first.kind == Kind::Rebuild);
        let consent = if is_safe_to_paste { Consent::Given } else { Consent::Withheld };
        let own = self.steps_of(first, consent);
        // In JSON, a remedy has only the commands that need no running server.
        if self.has_remarks && !self.wants_copy && first.repeats_writes_after.is_some() {
            steps.extend(later_writes::around(own, self.assessment, self.path));
        } else {
            steps.extend(own);
        }
        let others = self.assessment.options.iter().skip(1).filter(|it| !it.is_waiting());
        for other in others.filter(|it| it.kind != Kind::Start || !it.remedies.is_empty()) {
            let opening = Step::say("Only if the steps above do not succeed, continue as follows");
            let own = self
                .steps_of(other, Consent::Withheld)
                .into_iter()
                .map(|step| if step.command.is_some() { step.for_a_person() } else { step });
            let precaution = precaution.take_if(|_| other.kind == Kind::Rejoin);
            steps.extend(
                [opening]
                    .into_iter()
                    .chain(precaution)
                    .chain(own)
                    .map(|it| it.ranked(Rank::Alternative)),
            );
        }
        steps.extend(self.step_to_salvage(first));
        steps
    }

    pub fn step_to_compare_groups(self) -> Option<Step> {
        self.assessment.precaution_for_groups().map(Step::say)
    }

    /// How to read what is left of a log that no known server owns, and that cannot be used any more.
    fn step_to_salvage(self, first: &Fix) -> Option<Step> {
        let Assessment { trial, report, .. } = self.assessment;
        let has_entries = trial.as_ref()?.repaired.as_ref().ok()?.repair.entries > 0;
        let has_server = report.start.as_ref().is_some_and(|it| it.server.is_some());
        let is_given_up = matches!(first.kind, Kind::Rejoin | Kind::Manual);
        (has_entries && is_given_up && !has_server && !self.wants_copy && self.has_remarks).then(
            || {
                let out = format!(" --out {}", new_path(&remedy::beside(self.path), ".repaired"));
                let out = out + &base_flags(&self.request.bases);
                Step::both(
                    "to copy the readable entries",
                    location::command("repair", self.path, &out),
                )
            },
        )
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
                steps
                    .extend(self.steps_of(fix, Consent::Given).into_iter().map(Step::for_a_person));
                continue;
            }
            steps.extend(self.steps_of(fix, Consent::Given));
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
        let mut flags = format!(" --in-place{}", base_flags(kept_logs));
        if self.request.is_sole_voter {
            flags += " --sole-voter";
        }
        Some(Step::both(
            "take missing entries from the log that the conversion has kept",
            location::command("repair", self.path, &flags),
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
                self.steps_of(fix, Consent::Withheld).into_iter().filter_map(|it| it.say).collect()
            }
        };
        reasons.retain(|it| !fix.conditions.contains(it));
        reasons.iter().chain(&fix.conditions).map(Step::say).collect()
    }

    /// The steps for a member of a cluster, which harm no single node, and then those for a sole voter.
    fn for_unknown_voters(self, rejoin: &Fix, if_alone: &[&Fix]) -> Vec<Step> {
        let alone = if_alone.iter().flat_map(|fix| self.steps_of(fix, Consent::Withheld));
        let is_plain = |it: &Advice| {
            matches!(
                it.remedy,
                Remedy::Rejoin(Rejoin { other_log: None, .. }) | Remedy::KeepAndRejoin { .. }
            )
        };
        if !rejoin.remedies.iter().all(is_plain) {
            return alone.chain(self.steps_of(rejoin, Consent::Withheld)).collect();
        }
        let new_id = rejoin.remedies.iter().find_map(|advice| advice.new_id);
        let mut steps = crate::store::servers::steps_to_rejoin(None, &[], new_id).into_iter();
        let restore = steps.next().unwrap_or_default();
        let restore = format!(
            "{restore} only if it has more than these commands keep: a restore destroys every write \
             made since the backup"
        );
        steps.map(Step::say).chain(alone).chain([Step::say(restore)]).collect()
    }

    fn steps_of(self, fix: &Fix, in_commands: Consent) -> Vec<Step> {
        let allowed = |losses| if in_commands == Consent::Given { losses } else { Losses::NONE };
        let consent = allowed(fix.loss.consent);
        let is_conditional = fix.needs.contains(&Need::SoleVoter);
        let mut steps = Vec::new();
        let mut remedies = fix.remedies.iter();
        match &fix.means {
            Means::Rebuild(rebuild) if !has_own_words(fix) => {
                steps.extend(self.rebuilding(fix, rebuild, consent));
                remedies.next();
            }
            Means::None if fix.remedies.is_empty() => steps.extend(self.starting(fix)),
            Means::None if is_conditional => {
                let say = "if this is a single-node cluster, restore the backup, which loses every later write";
                return vec![Step::both(say, self.restore_command(fix))];
            }
            _ if is_conditional => {
                let say = "if this is a single-node cluster, keep what can be saved";
                steps.push(Step::both(say, self.command(fix, consent)));
                remedies.next();
            }
            means if fix.remedies.is_empty() || matches!(means, Means::Salvage) => {
                steps.extend(fix.warnings.iter().map(Step::say));
                match self.installing {
                    Some(installing) if fix.kind == Kind::NewLog => {
                        steps.extend_from_slice(installing)
                    }
                    _ => steps.push(Step::run(self.command(fix, consent))),
                }
                remedies.next();
            }
            Means::None => {}
            _ => steps.extend(remedies.next().into_iter().flat_map(|it| self.words(it, consent))),
        }
        for advice in remedies {
            append_remedy(&mut steps, self.words(advice, allowed(advice.remedy.losses())));
        }
        if !fix.changes_node() && fix.needs.contains(&Need::Base) {
            let restore = self.restore_command(fix);
            steps.push(Step::both("to restore a backup that raftlog has made", restore));
        }
        steps
    }

    fn restore_command(self, fix: &Fix) -> String {
        let base = fix.backup.as_deref().map_or("BACKUP".to_owned(), quoted_path);
        let mut flags = " --in-place".to_owned();
        // Nothing shows what a log that cannot be opened had, so the restore is certain to need consent.
        if fix.backup.is_some() && self.assessment.report.node.is_none() {
            flags += &consent_flag(Losses::ALL);
        }
        location::command(&format!("restore {base}"), self.path, &flags)
    }

    fn words(self, advice: &Advice, consent: Losses) -> Vec<Step> {
        remedy::steps_allowing(advice, consent, self.has_remarks)
    }

    /// The command that carries out exactly `fix`.
    fn command(self, fix: &Fix, consent: Losses) -> String {
        if let Means::Revert(number) = fix.means {
            return location::command(
                "revert",
                self.path,
                &format!(" --change {number}{}", consent_flag(consent)),
            );
        }
        let mut flags = format!(" --in-place{}", self.base_flags(fix));
        let is_first = self.assessment.recommended().is_some_and(|it| std::ptr::eq(it, fix));
        if is_first || fix.is_waiting() {
            flags.extend(self.request.format.map(|format| format!(" --from {format}")));
        } else {
            flags += &format!(" --remedy {}", fix.name);
        }
        if self.request.is_sole_voter || fix.needs.contains(&Need::SoleVoter) {
            flags += " --sole-voter";
        }
        if let Some(id) = &self.request.member {
            flags += &format!(" --member {}", quoted(id.as_ref()));
        } else if rebuild_of(fix).is_some_and(|rebuild| rebuild.needs_member) {
            flags += " --member ID";
        }
        location::command("repair", self.path, &(flags + &consent_flag(consent)))
    }

    fn base_flags(self, fix: &Fix) -> String {
        let uses_bases = fix.uses_bases && self.assessment.refused_base.is_none();
        let mut flags = if uses_bases { base_flags(&self.request.bases) } else { String::new() };
        flags.extend(fix.needs.contains(&Need::Base).then_some(" --base BACKUP"));
        flags
    }

    /// Only the steps of the recommended option.
    pub fn steps_of_recommended(self) -> Vec<Step> {
        self.assessment
            .recommended()
            .map(|fix| self.steps_of(fix, Consent::Given))
            .unwrap_or_default()
    }

    /// The recommended change with its warnings, for a command that is about several nodes.
    pub fn as_one_step(self) -> Option<Step> {
        let fix = self.assessment.recommended()?;
        let command = self.command(fix, fix.loss.consent);
        let remarks = [fix.warnings.as_slice(), &fix.conditions].concat().join(". ");
        Some(if remarks.is_empty() { Step::run(command) } else { Step::both(remarks, command) })
    }

    fn rebuilding(self, fix: &Fix, rebuild: &Rebuild, consent: Losses) -> Vec<Step> {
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
            let out = new_path(&remedy::beside(&rescue.node), ".rebuilt");
            let (cut, bases) = (last.0.saturating_add(1), self.base_flags(fix));
            format!(
                "{} --before {cut}{bases} --out {out}",
                location::command("rewind", &rescue.node, "")
            )
        } else {
            self.command(fix, consent)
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
                remedy::backup_step(self.path),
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

    pub fn in_json(self) -> Vec<WordedOption> {
        let steps_of = |fix: &Fix| {
            let precaution = self.step_to_compare_groups().filter(|_| fix.kind == Kind::Rejoin);
            precaution.into_iter().chain(self.steps_of(fix, Consent::Given)).collect()
        };
        let option = |fix: &Fix| WordedOption {
            remedy: worded(fix, steps_of(fix)),
            kind: fix.kind,
            consent: fix.loss.consent.names(),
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

pub fn base_flags(bases: &[PathBuf]) -> String {
    bases.iter().map(|base| format!(" --base {}", quoted_path(base))).collect()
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
