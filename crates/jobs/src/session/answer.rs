//! What a job returns: its result, and its steps.

use raftlog_model::remedy::Advice;
use raftlog_model::{Findings, Verb};

use crate::advice::deleted_files::Rescue;
use crate::advice::remedy::WordedRemedy;
use crate::advice::{Step, Superseding};
use crate::backup::Provenance;
use crate::exit::Exit;
use crate::failure::{Failure, Result};
use crate::session::{ChangeReport, Session, Sources};

/// All that a job has found out and done. A job that fails may still have a result, such as its plan.
pub struct Answer<R> {
    /// What was read.
    pub sources: Sources,
    /// What is specific to the job.
    pub result: Option<R>,
    /// Whether the result is only a plan.
    pub is_plan: bool,
    /// The errors, warnings and notes.
    pub findings: Findings,
    /// Why the job has refused, or could not finish.
    pub failure: Option<Box<Failure>>,
    /// The exit code of the command.
    pub exit: Exit,
    /// What to do next, in order.
    pub next: Vec<Step>,
    /// What the node needs, for a program that acts on it.
    pub remedies: Recommendations,
    /// What root has to run, if raftlog could not give the new files their owner.
    pub grant: Option<Step>,
    /// What the job has done to a node.
    pub change: Option<ChangeReport>,
    /// Which node the backup that the job has made or read is from.
    pub backup: Option<Provenance>,
}

/// What a node needs after a job.
#[derive(Default)]
pub struct Recommendations {
    /// The advice of the job.
    pub advice: Option<Advice>,
    /// The recommendation of an assessment, which replaces `advice`.
    pub recommended: Option<WordedRemedy>,
    /// The remedies that replace the advice of single findings.
    pub superseding: Vec<Superseding>,
}

impl<R> Answer<R> {
    /// An answer that only names what was read.
    pub fn new(sources: Sources) -> Answer<R> {
        Answer {
            sources,
            result: None,
            is_plan: false,
            findings: Findings::default(),
            failure: None,
            exit: Exit::Ok,
            next: Vec::new(),
            remedies: Recommendations::default(),
            grant: None,
            change: None,
            backup: None,
        }
    }

    /// The same answer with another form of its result, or without one.
    pub fn and_then<T>(self, convert: impl FnOnce(R) -> Option<T>) -> Answer<T> {
        let Answer {
            sources,
            result,
            is_plan,
            findings,
            failure,
            exit,
            next,
            remedies,
            grant,
            change,
            backup,
        } = self;
        let result = result.and_then(convert);
        Answer {
            sources,
            result,
            is_plan,
            findings,
            failure,
            exit,
            next,
            remedies,
            grant,
            change,
            backup,
        }
    }

    /// Runs `job`, which fills in the answer as it goes, so that a failure still names the sources.
    pub fn of(job: impl FnOnce(&mut Answer<R>) -> Result<()>) -> Answer<R> {
        let mut answer = Answer::new(Sources::None);
        if let Err(failure) = job(&mut answer) {
            answer.exit = failure.kind.exit();
            answer.failure = Some(failure);
        }
        answer
    }
}

impl Session {
    /// Runs `job`, which fills in the answer, and then looks for deleted files that must be saved first.
    pub fn answer<R>(&self, job: impl FnOnce(&mut Answer<R>) -> Result<()>) -> Answer<R> {
        let mut answer = Answer::of(job);
        self.rescue_first(&mut answer);
        answer
    }

    /// If a process still has a deleted file of a node open, replaces the suggested steps with those that
    /// rescue the file. Other steps might stop that process, which holds the last copy.
    pub(crate) fn rescue_first<R>(&self, answer: &mut Answer<R>) {
        // The search reads every file descriptor of the machine, so it runs only where it can matter.
        let is_due = answer.exit != Exit::Ok
            || self.is_live
            || self.asked.verb() == Verb::Verify
            || !answer.next.is_empty();
        if !is_due {
            return;
        }
        let Some(rescue) = Rescue::of(&self.named_nodes, answer.exit, &self.locations) else {
            return;
        };
        match &mut answer.failure {
            Some(failure) => failure.rescue_first(&rescue),
            None => answer.next = rescue.instead_of(std::mem::take(&mut answer.next)),
        }
        let Some(remedy) = rescue.remedy() else { return };
        if answer.failure.is_some() {
            answer.next.clear();
        }
        let errors = answer.findings.iter().filter(|finding| finding.is_error());
        let superseded = errors.filter_map(|finding| finding.advice.clone());
        answer.remedies.superseding =
            superseded.map(|advice| Superseding { advice, remedy: remedy.clone() }).collect();
        answer.remedies.recommended = Some(remedy);
    }

    /// Does the same for a job that ends with only a failure.
    pub fn add_rescue(&self, failure: &mut Failure) {
        if let Some(rescue) = Rescue::of(&self.named_nodes, failure.kind.exit(), &self.locations) {
            failure.rescue_first(&rescue);
        }
    }
}
