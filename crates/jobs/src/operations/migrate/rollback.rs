//! The line of `migrate` and `inspect` that says which rollback will work.

use raftlog_store::embedded::{Obstacle, Onset, Question, RollbackRoute};
use raftlog_store::open::interrupted_import::refuse_change;
use raftlog_store::{Format, Input, StoreError};
use schemars::JsonSchema;
use serde::Serialize;

use crate::migrate::{RealTargets, Request, groups_with_unproven_snapshot, rollback_obstacles};
use crate::node::describe_groups;
use crate::session::Session;
use crate::words;

/// How an application can return to redb, once it has run on FastLog and compacted its log.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Rollback {
    /// `migrate`, `migrate-with-layout`, `refused` or `export-to`.
    route: &'static str,
    /// Why `raftlog rollback` alone is not enough, and what to do.
    pub reasons: Vec<String>,
    /// What must be settled before the rollback works; absent if nothing is open.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    questions: Vec<OpenQuestion>,
    /// Whether the rollback works, in one sentence.
    #[serde(skip)]
    summary: String,
    /// Whether the user has declared the route.
    #[serde(skip)]
    is_declared: bool,
    /// Whether a conversion with `--own-records` would avoid the questions.
    #[serde(skip)]
    offers_own_records: bool,
}

/// One fact that a rollback lacks.
#[derive(Clone, Debug, Serialize, JsonSchema)]
struct OpenQuestion {
    /// The question, or the cause of a refusal.
    question: String,
    /// The flags or the steps to choose from. Words in capitals stand for a value.
    answers: Vec<String>,
    /// Both, as one line.
    #[serde(skip)]
    line: String,
}

impl From<Question> for OpenQuestion {
    fn from(question: Question) -> OpenQuestion {
        let line = question.to_string();
        let text = question.text.trim_end_matches(':').to_owned();
        OpenQuestion { question: text, answers: question.answers, line }
    }
}

impl Rollback {
    /// The rollback that has these `obstacles`.
    pub fn new(obstacles: &[Obstacle]) -> Rollback {
        let worst = obstacles.iter().map(|obstacle| obstacle.route).max();
        let route = match worst {
            None | Some(RollbackRoute::Migrate) => "migrate",
            Some(RollbackRoute::Layout) => "migrate-with-layout",
            Some(RollbackRoute::Refused) => "refused",
            Some(RollbackRoute::Export | RollbackRoute::ImportAndExport) => "export-to",
        };
        let questions = obstacles.iter().filter_map(Obstacle::open_question);
        let is_declared = obstacles.iter().any(|obstacle| obstacle.is_declared);
        Rollback {
            route,
            reasons: obstacles.iter().map(ToString::to_string).collect(),
            questions: questions.map(OpenQuestion::from).collect(),
            summary: if is_declared { DECLARED.to_owned() } else { summary(worst, obstacles) },
            is_declared,
            offers_own_records: false,
        }
    }

    /// For the conversion of a log that is read by a layout.
    pub fn offering_own_records(self) -> Rollback {
        Rollback { offers_own_records: true, ..self }
    }

    /// How many questions are open.
    pub fn open_count(&self) -> usize {
        self.questions.len()
    }

    /// One line for each open question, and one for the conversion that has none.
    pub fn question_lines(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.questions.iter().map(|open| open.line.clone()));
        if self.offers_own_records && !lines.is_empty() {
            lines.push(OWN_RECORDS.to_owned());
        }
        lines
    }

    /// The rollback of a FastLog, or with `with_redb` that of a redb log after its conversion.
    pub fn for_inspect(session: &Session, opened: Input<'_>, with_redb: bool) -> Option<Rollback> {
        if opened.store.format() == Format::Redb && !with_redb {
            return None;
        }
        let mut request = Request::to(Format::Redb);
        request.redb.layout = session.redb.layout.clone();
        Rollback::of(session, opened, &request)
    }

    /// The rollback with the answers of `request`.
    pub fn of(session: &Session, opened: Input<'_>, request: &Request) -> Option<Rollback> {
        let fs = session.fs.as_ref();
        let targets = RealTargets { fs: &session.fs, clock: &session.clock };
        let mut rollback = Rollback::new(&rollback_obstacles(&targets, opened, request)?);
        let unproven = groups_with_unproven_snapshot(fs, opened).unwrap_or_default();
        if !unproven.is_empty() && rollback.route != "export-to" {
            let groups = describe_groups(&unproven);
            rollback.summary += &format!(
                "; it exits with 3 (R118), because the state machine may lack the last snapshot of {groups}"
            );
            rollback.reasons.push(format!(
                "the rollback exits with 3 (R118): the application's tables have no place for the last \
                 snapshot of {groups}, and no key such as `last_applied` shows that the state machine \
                 has applied it. Keep the FastLog until the application has started with its data"
            ));
        }
        // This obstacle ends with the next start, so it does not change the route.
        if let Err(StoreError::Refused { what, next_step, .. }) = refuse_change(fs, opened) {
            rollback.summary =
                format!("refused for now: {next_step}. After that: {}", rollback.summary);
            rollback
                .reasons
                .insert(0, format!("a rollback is refused, because {what}; {next_step}"));
        }
        Some(rollback)
    }

    /// The summary, and then the lines that say what to do.
    pub fn lines(&self, is_verbose: bool) -> (String, Vec<String>) {
        if is_verbose && !self.reasons.is_empty() {
            let mut lines = self.reasons.clone();
            if self.route == "migrate-with-layout" {
                lines.push(HOW_TO_ANSWER.to_owned());
            }
            if self.offers_own_records && !self.questions.is_empty() {
                lines.push(OWN_RECORDS.to_owned());
            }
            lines.push("see `raftlog explain rollback` and `raftlog explain layout`".to_owned());
            return (self.summary.clone(), lines);
        }
        if self.questions.is_empty() && !self.reasons.is_empty() && !self.is_declared {
            return (format!("{} (`inspect -v` says what to do)", self.summary), Vec::new());
        }
        (self.summary.clone(), self.question_lines())
    }

    /// The notes for the report of `migrate`.
    pub fn notes(&self, is_verbose: bool) -> Vec<String> {
        let (summary, details) = self.lines(is_verbose);
        [format!("rollback: {summary}")].into_iter().chain(details).collect()
    }
}

const HOW_TO_ANSWER: &str = "add your answers as flags to `migrate` with --in-place, which saves them, also after \
    the conversion. A layout file describes how the application stores its data in redb";
const OWN_RECORDS: &str = "a conversion with --own-records needs no answer";
const DECLARED: &str = "with `export_to` in the application, as declared";
const NEEDS_EXPORT: &str = "needs code in the application: a call of `export_to` in its adapter (raftlog's \
    crate for openraft or raft-rs)";

/// From when on the rollback meets the `obstacles` that need an answer. Empty if it meets one at once.
fn onset_words(obstacles: &[Obstacle]) -> &'static str {
    let has = |onset| obstacles.iter().any(|it| it.onset == onset && it.needs_answer());
    match (has(Onset::Running), has(Onset::Compaction), has(Onset::TermWithoutVote)) {
        (false, true, false) => "after a compaction, ",
        (false, false, true) => "in a term without a vote, ",
        (false, true, true) => "after a compaction or in a term without a vote, ",
        _ => "",
    }
}

/// What the `obstacles` mean for the operator. `worst` is the most demanding of their routes. Only a rollback
/// without a question or a condition is said to work.
fn summary(worst: Option<RollbackRoute>, obstacles: &[Obstacle]) -> String {
    let when = onset_words(obstacles);
    let sentence = match worst {
        None => "works, with `raftlog rollback`",
        Some(RollbackRoute::Migrate)
            if obstacles.iter().all(|obstacle| obstacle.onset == Onset::CompactionOfTerm) =>
        {
            "has one condition: the last compaction must not end with the last entry of a term"
        }
        Some(RollbackRoute::Migrate) => {
            "has one condition: the stored snapshot must cover every deleted entry"
        }
        Some(RollbackRoute::Layout) => {
            let count = obstacles.iter().filter(|obstacle| obstacle.needs_answer()).count();
            let answers = words::count(count as u64, "answer", "answers");
            return format!("{when}needs {answers} (`raftlog explain questions`)");
        }
        Some(RollbackRoute::Refused) => "is refused",
        Some(RollbackRoute::Export) => return format!("{when}{NEEDS_EXPORT}"),
        Some(RollbackRoute::ImportAndExport) => {
            "the adapter (raftlog's crate for openraft or raft-rs) will not start on this FastLog, so \
             keep the redb log, import it with `import_from` in the application's code, and roll back \
             with `export_to`"
        }
    };
    sentence.to_owned()
}
