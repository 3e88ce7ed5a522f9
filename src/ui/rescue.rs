//! Puts a rewind in the place of a remedy by which an only voter would lose more than it must.

use std::path::Path;
use std::sync::Arc;

use crate::model::change::Losses;
use crate::model::remedy::{Advice, Loss};
use crate::model::{Findings, LogIndex};
use crate::rewind::Rescue;
use crate::ui::changing::consent_flag;
use crate::ui::location;
use crate::ui::quote::new_path;
use crate::ui::remedy::{LostEntries, WordedRemedy, beside};
use crate::ui::session::Session;
use crate::ui::step::{Rank, Step};

/// The advice of the first error by which an only voter loses writes.
pub fn costly_advice(findings: &Findings) -> Option<&Advice> {
    let errors = findings.iter().filter(|it| it.is_error());
    errors.filter_map(|it| it.advice.as_ref()).find(|it| Rescue::may_improve(it))
}

/// The rewinds that keep more of one node than its remedies do.
#[derive(Clone)]
pub struct Rebuild {
    subject: Arc<Path>,
    pub rescue: Rescue,
    pub is_only_voter: bool,
    /// Whether the rewind must read a repaired log instead of the node's.
    pub needs_repair: bool,
    /// Whether the operator has asked for a result outside the node.
    wants_copy: bool,
    /// What the remedy loses that the rebuild replaces.
    usual_losses: Losses,
}

impl Rebuild {
    /// `None` unless a rewind keeps more than `advice`.
    pub fn instead_of(session: &Session, advice: &Advice) -> Option<Rebuild> {
        Rebuild::for_node_of(session, Some(advice).filter(|it| Rescue::may_improve(it))?)
    }

    /// `None` unless a rewind can bring back the node that `advice` is about.
    pub fn for_node_of(session: &Session, advice: &Advice) -> Option<Rebuild> {
        let (world, watch) = ((&session.fs, &session.clock as _), &mut session.watch());
        let options = (session.open_options(), session.live_options());
        Some(Rebuild::new(advice, Rescue::instead_of(advice, world, options, watch)?))
    }

    pub fn new(advice: &Advice, rescue: Rescue) -> Rebuild {
        let is_only_voter =
            !matches!(advice.remedy.loses(), Loss::OwnCopy | Loss::OwnCopyOrLaterWrites);
        let subject = Arc::clone(&advice.subject);
        let (needs_repair, wants_copy, usual_losses) = (false, false, advice.remedy.losses());
        Rebuild { subject, rescue, is_only_voter, needs_repair, wants_copy, usual_losses }
    }

    /// For a `rescue` that is possible only with a repaired log.
    pub fn after_repair(advice: &Advice, rescue: Rescue) -> Rebuild {
        Rebuild { needs_repair: true, ..Rebuild::new(advice, rescue) }
    }

    /// For a command with `--out`, whose steps leave the node alone until `raftlog apply`.
    pub fn into_copy(self) -> Rebuild {
        Rebuild { wants_copy: true, ..self }
    }

    /// `repair --in-place` refuses unless the files show that there are no other voters.
    fn is_in_place(&self) -> bool {
        self.needs_repair || self.is_only_voter && !self.wants_copy
    }

    pub fn keeps_as_much_as(&self, other: &Rescue) -> bool {
        self.rescue.last_alone >= other.last_alone && self.rescue.last >= other.last
    }

    /// The last entry that is kept, if a rewind is the best way even without a backup.
    pub fn surely_keeps(&self) -> Option<LogIndex> {
        self.rescue.best_without_backup().filter(|_| self.is_only_voter)
    }

    /// For a report that stands above the steps.
    pub fn pointer(&self) -> String {
        let command = if self.is_in_place() { "repair --in-place" } else { "rewind" };
        let claim = match (self.is_only_voter, self.rescue.best_without_backup()) {
            (true, Some(_)) => "this single-node cluster keeps the most data",
            (true, None) => "if you have a backup, this single-node cluster keeps more data",
            (false, Some(_)) => "a single-node cluster keeps the most data",
            (false, None) => "a single-node cluster that has a backup keeps more data",
        };
        format!("{claim} with the `raftlog {command}` command below")
    }

    /// The rewinds, and then the `usual` steps. Those cannot harm a rebuilt node, because each command
    /// that changes a node first checks that it still applies.
    pub fn before(&self, usual: Vec<Step>) -> Vec<Step> {
        let rank = self.rank_of_fallback();
        let usual = usual.into_iter().map(|step| self.fallback(step).ranked(rank)).collect();
        [self.opening(), self.rewinds(), usual].concat()
    }

    fn rank_of_fallback(&self) -> Rank {
        if self.surely_keeps().is_some() { Rank::Alternative } else { Rank::Main }
    }

    /// Whoever runs or pastes every command must not end with a way that keeps less.
    fn fallback(&self, step: Step) -> Step {
        let Some(command) = &step.command else { return step };
        let command = command.strip_suffix(&consent_flag(self.usual_losses)).unwrap_or(command);
        let step = Step { command: Some(command.to_owned()), ..step };
        if self.surely_keeps().is_some() { step.for_a_person() } else { step }
    }

    /// Whether `advice` is about this node, and loses writes.
    pub fn improves(&self, advice: &Advice) -> bool {
        advice.subject == self.subject && Rescue::may_improve(advice)
    }

    /// Gives the remedy of `advice` the steps of this rebuild. They are the same for every command.
    pub fn improve(&self, advice: &Advice, worded: &mut WordedRemedy) {
        if !self.improves(advice) {
            return;
        }
        let in_place = Rebuild { wants_copy: false, ..self.clone() };
        worded.steps = in_place.before(std::mem::take(&mut worded.steps));
        if let Some(last) = self.surely_keeps() {
            (worded.name, worded.loses) = ("rebuild", "later-writes");
            worded.lost =
                Vec::from_iter(last.next().map(|first| LostEntries { first, last: None }));
        }
    }
}

impl Rebuild {
    /// What is known about the node, and when no rewind is right for it.
    pub fn opening(&self) -> Vec<Step> {
        let last = self.rescue.last;
        let (voters, condition) = match self.is_only_voter {
            // Damage can hide the entries that added other voters.
            true => (
                "This node is the sole voter according to its files: if you know of other voters, \
                 let it rejoin the cluster instead",
                "",
            ),
            false => (
                "The files do not show whether this is a single-node cluster, and `rewind` is safe \
                 only for a single-node cluster",
                "this is a single-node cluster and ",
            ),
        };
        let newer_backup = format!(
            "The last readable entry is {last}: if {condition}a backup extends further, restore \
             that backup instead of following these steps"
        );
        vec![Step::say(voters), Step::say(newer_backup)]
    }

    /// The command that keeps the entries up to `last`. `base` is empty, or the flag with a leading space.
    fn command(&self, last: LogIndex, base: &str) -> String {
        let node = &self.rescue.node;
        if self.is_in_place() {
            let losses = if last < self.rescue.last { Losses::ENTRIES } else { Losses::NONE };
            return location::command(
                "repair",
                node,
                &format!(" --in-place{base}{}", consent_flag(losses)),
            );
        }
        let (cut, out) = (last.0.saturating_add(1), new_path(&beside(node), ".rebuilt"));
        format!("{} --before {cut}{base} --out {out}", location::command("rewind", node, ""))
    }

    /// The step that keeps the entries up to `last`, under a `condition`.
    fn step(&self, condition: Option<String>, last: LogIndex, base: &str) -> Step {
        let condition = match (self.is_only_voter, condition) {
            (true, None) => String::new(),
            (true, Some(it)) => format!("if {it}, "),
            (false, None) => "if this is a single-node cluster, ".to_owned(),
            (false, Some(it)) => format!("if this is a single-node cluster and {it}, "),
        };
        Step::both(format!("{condition}keep every entry up to {last}"), self.command(last, base))
    }

    /// The step that keeps every readable entry, if that needs a backup.
    pub fn step_with_backup(&self) -> Option<Step> {
        let needed = self.rescue.backup_reaches?;
        let reach =
            if needed.0 > 0 { format!(" that extends to entry {needed}") } else { String::new() };
        let condition = format!(
            "BACKUP is a backup or a saved snapshot{reach}, and the cluster was not restored since it was taken"
        );
        Some(self.step(Some(condition), self.rescue.last, " --base BACKUP"))
    }

    fn rewinds(&self) -> Vec<Step> {
        let (rescue, joined) = (&self.rescue, self.step_with_backup());
        let name = if self.is_in_place() { "repair" } else { "rewind" };
        let rewind = |condition, last| self.step(condition, last, "");
        let loss = |last: LogIndex| {
            Step::say(format!(
                "The next command leaves out the entries after {last}, so their writes are missing \
                 from its result"
            ))
        };
        let mut steps = match (rescue.best_without_backup(), joined) {
            (Some(last), None) => vec![rewind(None, last)],
            // Such a copy usually is the newest backup.
            (Some(last), Some(joined)) if rescue.is_live_copy => {
                let say = joined.say.map(|say| format!("or instead, {say}"));
                vec![loss(last), rewind(None, last), Step { say, ..joined }.for_a_person()]
            }
            (Some(last), Some(joined)) => {
                let refused = format!(
                    "If `{name}` refuses a backup that extends beyond entry {last}, stop here and \
                     follow the steps in its error message"
                );
                let condition = format!("no backup extends beyond entry {last}");
                vec![joined, Step::say(refused), loss(last), rewind(Some(condition), last)]
            }
            (None, joined) => Vec::from_iter(joined),
        };
        let otherwise = match rescue.best_without_backup() {
            Some(_) => format!("no `{name}` command succeeds"),
            None => "you have no such backup".to_owned(),
        };
        let then = [
            match self.is_in_place() {
                true => "As soon as one of these commands succeeds, skip the remaining steps",
                false => {
                    "As soon as a `rewind` succeeds, run the command that it prints to install the \
                     result, and skip the remaining steps"
                }
            },
            &format!(
                "A restore destroys every write after its backup, so continue only if {otherwise}"
            ),
        ];
        let [stop, restore] = then.map(Step::say);
        let is_choice = steps.len() > 1;
        steps.push(stop.ranked(if is_choice { Rank::Main } else { self.rank_of_fallback() }));
        steps.push(restore.ranked(self.rank_of_fallback()));
        steps
    }
}
