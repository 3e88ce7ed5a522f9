//! Puts a rewind in the place of a remedy by which an only voter would lose more than it must.

use std::path::Path;
use std::sync::Arc;

use crate::model::remedy::{Advice, Loss};
use crate::model::{Findings, LogIndex};
use crate::rewind::Rescue;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::remedy::{LostEntries, WordedRemedy, beside};
use crate::ui::session::Session;
use crate::ui::step::Step;

/// The advice of the first error by which an only voter loses writes.
pub fn costly_advice(findings: &Findings) -> Option<&Advice> {
    let errors = findings.iter().filter(|it| it.is_error());
    errors.filter_map(|it| it.advice.as_ref()).find(|it| Rescue::may_improve(it))
}

/// The rewinds that keep more of one node than its remedies do.
pub struct Rebuild {
    subject: Arc<Path>,
    rescue: Rescue,
    /// The directory that a rewind writes, quoted.
    out: String,
    steps: Vec<Step>,
    is_only_voter: bool,
}

impl Rebuild {
    /// `None` unless a rewind keeps more than `advice`.
    pub fn instead_of(session: &Session, advice: &Advice) -> Option<Rebuild> {
        if !Rescue::may_improve(advice) {
            return None;
        }
        let (world, watch) = ((&session.fs, &session.clock as _), &mut session.watch());
        let options = (session.open_options(), session.live_options());
        let rescue = Rescue::instead_of(advice, world, options, watch)?;
        Some(Rebuild::new(session, advice, rescue, Vec::new()))
    }

    /// The `rescue` is possible after the steps of `preparation`.
    pub fn new(
        session: &Session,
        advice: &Advice,
        rescue: Rescue,
        preparation: Vec<Step>,
    ) -> Rebuild {
        let out = new_path(&beside(&rescue.node), ".rebuilt");
        let flags = session.context(&rescue.node).redb_flags();
        let is_only_voter = advice.remedy.loses() == Loss::LaterWrites;
        let rewinds = rewinds(&rescue, is_only_voter, &flags, &out);
        Rebuild {
            subject: Arc::clone(&advice.subject),
            steps: [opening(rescue.last, is_only_voter), preparation, rewinds].concat(),
            is_only_voter,
            rescue,
            out,
        }
    }

    pub fn keeps_as_much_as(&self, other: &Rescue) -> bool {
        self.rescue.last_alone >= other.last_alone && self.rescue.last >= other.last
    }

    /// The last entry that is kept, if a rewind is the best way even without a backup.
    pub fn surely_keeps(&self) -> Option<LogIndex> {
        self.rescue.best_without_backup().filter(|_| self.is_only_voter)
    }

    /// For a report that stands above the steps.
    pub fn pointer(&self) -> &'static str {
        match (self.is_only_voter, self.rescue.best_without_backup()) {
            (true, Some(_)) => "this only voter keeps most with the `raftlog rewind` below",
            (true, None) => {
                "if you have a backup, this only voter keeps more with the `raftlog rewind` below"
            }
            (false, Some(_)) => "an only voter keeps most with the `raftlog rewind` below",
            (false, None) => {
                "an only voter that has a backup keeps more with the `raftlog rewind` below"
            }
        }
    }

    /// The rewinds, and then the `usual` steps in a form in which they cannot spoil a rebuilt node.
    pub fn before(&self, usual: Vec<Step>) -> Vec<Step> {
        let fallback = |step: Step| match &step.command {
            Some(_) if self.surely_keeps().is_some() => Step::say(step.to_string()),
            Some(command) if !command.starts_with("raftlog ") || command.contains(" && ") => {
                Step { command: Some(format!("test ! -e {} && {command}", self.out)), ..step }
            }
            _ => step,
        };
        let is_done = |step: &Step| {
            step.command.is_some() && self.steps.iter().any(|own| own.command == step.command)
        };
        let rest = usual.into_iter().filter(|step| !is_done(step));
        self.steps.iter().cloned().chain(rest.map(fallback)).collect()
    }

    /// Whether `advice` is about this node, and loses writes.
    pub fn improves(&self, advice: &Advice) -> bool {
        advice.subject == self.subject && Rescue::may_improve(advice)
    }

    /// Gives the remedy of `advice` the same way that the text has.
    pub fn improve(&self, advice: &Advice, worded: &mut WordedRemedy) {
        if !self.improves(advice) {
            return;
        }
        worded.steps = self.before(std::mem::take(&mut worded.steps));
        if let Some(last) = self.surely_keeps() {
            (worded.name, worded.loses) = ("rebuild", "later-writes");
            worded.lost =
                Vec::from_iter(last.next().map(|first| LostEntries { first, last: None }));
        }
    }
}

/// What is known about the node, and when no rewind is right for it.
fn opening(last: LogIndex, is_only_voter: bool) -> Vec<Step> {
    let (voters, condition) = match is_only_voter {
        // Damage can hide the entries that added other voters.
        true => (
            "This node is the only voter that its files show: if you know of others, let it join again instead",
            "",
        ),
        false => (
            "The files do not show whether this node is the only voter, and a `rewind` is right only if it is",
            "this is the only voter and ",
        ),
    };
    let newer_backup = format!(
        "The last readable entry is {last}: if {condition}a backup reaches further, restore that instead of these steps"
    );
    vec![Step::say(voters), Step::say(newer_backup)]
}

fn rewinds(rescue: &Rescue, is_only_voter: bool, flags: &str, out: &str) -> Vec<Step> {
    let rewind = |condition: Option<String>, last: LogIndex, base: &str| {
        let (node, cut) = (quoted_path(&rescue.node), last.0.saturating_add(1));
        let condition = match (is_only_voter, condition) {
            (true, None) => String::new(),
            (true, Some(it)) => format!("if {it}, "),
            (false, None) => "if this is the only voter, ".to_owned(),
            (false, Some(it)) => format!("if this is the only voter and {it}, "),
        };
        Step::both(
            format!("{condition}keep every entry up to {last}"),
            format!("raftlog rewind {node}{flags} --before {cut}{base} --out {out}"),
        )
    };
    let joined = rescue.backup_reaches.map(|needed| {
        let reach =
            if needed.0 > 0 { format!(" that reaches entry {needed}") } else { String::new() };
        let condition = format!(
            "BACKUP is a backup or a saved snapshot{reach}, and the cluster was not restored since it was taken"
        );
        rewind(Some(condition), rescue.last, " --base BACKUP")
    });
    let loss = |last: LogIndex| {
        Step::say(format!(
            "The next command leaves out the entries after {last}, so its result lacks their writes"
        ))
    };
    let mut steps = match (rescue.best_without_backup(), joined) {
        (Some(last), None) => vec![rewind(None, last, "")],
        // Such a copy usually is the newest backup.
        (Some(last), Some(joined)) if rescue.is_live_copy => {
            vec![loss(last), rewind(None, last, ""), Step::say(format!("or instead, {joined}"))]
        }
        (Some(last), Some(joined)) => {
            let refused = format!(
                "If `rewind` refuses a backup that reaches beyond entry {last}, stop here and follow the steps of that refusal"
            );
            let condition = format!("no backup reaches beyond entry {last}");
            vec![joined, Step::say(refused), loss(last), rewind(Some(condition), last, "")]
        }
        (None, joined) => Vec::from_iter(joined),
    };
    let otherwise = match rescue.best_without_backup() {
        Some(_) => "no `rewind` works",
        None => "you have no such backup",
    };
    let then = [
        "Once a `rewind` has worked, run the step that it prints, which puts the result in place, and stop there",
        &format!("A restore destroys every write after its backup, so read on only if {otherwise}"),
    ];
    steps.extend(then.map(Step::say));
    steps
}
