//! Puts a rewind before a remedy by which an only voter would lose more than it must.

use std::path::Path;
use std::sync::Arc;

use crate::model::remedy::Advice;
use crate::model::{Findings, LogIndex};
use crate::rewind::Rescue;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::remedy::{Told, beside};
use crate::ui::session::Session;
use crate::ui::step::Step;

/// For a report that names the remedy above the steps.
pub const POINTER: &str =
    "an only voter keeps more with the `raftlog rewind` below: try it before any other advice";

/// The advice of the first error by which an only voter loses writes.
pub fn costly_advice(findings: &Findings) -> Option<&Advice> {
    let errors = findings.iter().filter(|it| it.is_error());
    errors.filter_map(|it| it.advice.as_ref()).find(|it| Rescue::may_improve(it))
}

/// The rewinds that keep more of one node than its remedies do.
pub struct Rebuild {
    subject: Arc<Path>,
    steps: Vec<Step>,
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
        Some(Rebuild { subject: Arc::clone(&advice.subject), steps: steps(session, rescue) })
    }

    /// The rewinds, and then the `usual` steps.
    pub fn before(&self, usual: Vec<Step>) -> Vec<Step> {
        [self.steps.clone(), usual].concat()
    }

    /// Begins the words of `advice` with the rewinds, if it is about this node and loses writes.
    /// They are no commands for a script, because only the operator knows which backups there are.
    pub fn improve(&self, advice: &Advice, told: &mut Told) {
        if advice.subject == self.subject && Rescue::may_improve(advice) {
            told.steps.splice(..0, self.steps.iter().map(|step| Step::say(step.to_string())));
        }
    }
}

fn steps(session: &Session, rescue: Rescue) -> Vec<Step> {
    let Rescue { node, last, backup_reaches, last_alone, last_by_remedy, .. } = rescue;
    let (flags, out) = (session.context(&node).redb_flags(), new_path(&beside(&node), ".rebuilt"));
    let step = |condition: &str, last: LogIndex, base: &str| {
        let (node, cut) = (quoted_path(&node), last.0.saturating_add(1));
        Step::both(
            format!("if this is the only voter{condition}, this keeps every entry up to {last}"),
            format!("raftlog rewind {node}{flags} --before {cut}{base} --out {out}"),
        )
    };
    let joined = backup_reaches.map(|needed| {
        let reach =
            if needed.0 > 0 { format!(" that reaches entry {needed}") } else { String::new() };
        let condition =
            format!(", and BACKUP is a backup or a saved snapshot{reach}, taken since any restore");
        step(&condition, last, " --base BACKUP")
    });
    let condition = if joined.is_some() { ", and there is no such backup" } else { "" };
    let alone = last_alone.map(|last| step(condition, last, ""));
    let then = [
        "then run the step that `rewind` prints, which puts the result in place, and stop there",
        "To restore a backup instead destroys every write after it",
        "Follow the other advice only if no `rewind` works, or if a backup reaches further",
    ];
    // A repair can correct an entry that a rewind cannot read.
    let further = last_by_remedy.filter(|kept| last_alone.is_some_and(|alone| alone < *kept));
    let further = further.map(|kept| Step::say(format!("without a backup, pass over the `rewind` steps: those after them reach further, to entry {kept}, if you also do what their last `verify` says")));
    further.into_iter().chain(joined).chain(alone).chain(then.map(Step::say)).collect()
}
