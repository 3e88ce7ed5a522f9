//! The line of `migrate` and `inspect` that says which rollback will work.

use schemars::JsonSchema;
use serde::Serialize;

use crate::migrate::{Request, groups_with_unproven_snapshot, rollback_obstacles};
use crate::node::describe_groups;
use crate::store::embedded::{Obstacle, Onset, RollbackRoute};
use crate::store::open::interrupted_import::refuse_change;
use crate::store::{Format, Input, StoreError};
use crate::ui::report::overview::LABEL_COLUMNS;
use crate::ui::report::table::labelled;
use crate::ui::report::{Paint, words};
use crate::ui::session::Session;
use crate::vfs::Fs;

/// How an application can return to redb, once it has run on FastLog and compacted its log.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Rollback {
    /// `migrate`, `migrate-with-layout` or `export-to`.
    route: &'static str,
    /// Why `raftlog rollback` alone is not enough, and what to do.
    pub reasons: Vec<String>,
    /// Whether the rollback works, in one sentence.
    #[serde(skip)]
    summary: String,
    /// What the user must act on, with the answer to each. The other reasons need `-v`.
    #[serde(skip)]
    questions: Vec<String>,
}

impl Rollback {
    pub fn new(obstacles: &[Obstacle]) -> Rollback {
        let worst = obstacles.iter().map(|obstacle| obstacle.route).max();
        let route = match worst {
            None | Some(RollbackRoute::Migrate) => "migrate",
            Some(RollbackRoute::Layout) => "migrate-with-layout",
            Some(RollbackRoute::Export | RollbackRoute::ImportAndExport) => "export-to",
        };
        let open = obstacles.iter().filter(|obstacle| obstacle.needs_answer());
        let mut questions =
            Vec::from_iter(open.map(|Obstacle { cause, remedy, .. }| format!("{cause}; {remedy}")));
        if worst == Some(RollbackRoute::Layout) {
            questions.push(HOW_TO_ANSWER.to_owned());
        }
        let reasons = obstacles.iter().map(ToString::to_string).collect();
        Rollback { route, reasons, summary: summary(worst, obstacles), questions }
    }

    /// The rollback of a FastLog, or with `with_redb` that of a redb log after its conversion.
    pub fn for_inspect(session: &Session, opened: Input<'_>, with_redb: bool) -> Option<Rollback> {
        if opened.store.format() == Format::Redb && !with_redb {
            return None;
        }
        let mut request = Request::to(Format::Redb);
        request.redb.layout = session.flags.redb.schema().layout;
        Rollback::of(session.fs.as_ref(), opened, &request)
    }

    /// The rollback with the answers of `request`.
    pub fn of(fs: &dyn Fs, opened: Input<'_>, request: &Request) -> Option<Rollback> {
        let mut rollback = Rollback::new(&rollback_obstacles(fs, opened, request)?);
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
    fn lines(&self, is_verbose: bool) -> (String, Vec<String>) {
        if is_verbose && !self.reasons.is_empty() {
            let mut lines = self.reasons.clone();
            if self.route == "migrate-with-layout" {
                lines.push(HOW_TO_ANSWER.to_owned());
            }
            lines.push("see `raftlog explain rollback` and `raftlog explain layout`".to_owned());
            return (self.summary.clone(), lines);
        }
        if self.questions.is_empty() && !self.reasons.is_empty() {
            return (format!("{} (`inspect -v` says what to do)", self.summary), Vec::new());
        }
        (self.summary.clone(), self.questions.clone())
    }

    /// The notes for the report of `migrate`.
    pub fn notes(&self, is_verbose: bool) -> Vec<String> {
        let (summary, details) = self.lines(is_verbose);
        [format!("rollback: {summary}")].into_iter().chain(details).collect()
    }

    /// The lines for `inspect`.
    pub fn text(&self, is_verbose: bool, paint: Paint) -> String {
        let (summary, details) = self.lines(is_verbose);
        let mut text = labelled(paint, "rollback", LABEL_COLUMNS, &summary);
        for line in &details {
            text += &labelled(paint, "", LABEL_COLUMNS, &words::escaped_except_backslashes(line));
        }
        text
    }
}

const HOW_TO_ANSWER: &str = "add your answers as flags to `migrate` with --in-place, which saves them, also after \
    the conversion. A layout file describes how the application stores its data in redb";
const WORKS_UNTIL_PURGE: &str = "works now; once the application has deleted old entries, it";
const NEEDS_EXPORT: &str = "needs code in the application: a call of `export_to` in its adapter (raftlog's \
    crate for openraft or raft-rs)";

/// What the `obstacles` mean for the operator. `worst` is the most demanding of their routes.
fn summary(worst: Option<RollbackRoute>, obstacles: &[Obstacle]) -> String {
    let has = |onset| obstacles.iter().any(|obstacle| obstacle.onset == onset);
    let works_until_purge = !has(Onset::Running) && !has(Onset::TermWithoutVote);
    let sentence = match worst {
        None => "works, with `raftlog rollback`",
        Some(RollbackRoute::Migrate) => {
            "works, unless the application deletes entries beyond its snapshot"
        }
        Some(RollbackRoute::Layout) if has(Onset::Running) => {
            "works once you have answered the following, from the application's source"
        }
        Some(RollbackRoute::Layout) if works_until_purge => {
            return format!("{WORKS_UNTIL_PURGE} needs your answer to the following");
        }
        Some(RollbackRoute::Layout) if !has(Onset::Compaction) => {
            "works now; once the node is in a term in which it has not voted, it needs your answer to \
             the following"
        }
        Some(RollbackRoute::Layout) => {
            "works now; once the application has deleted old entries, or the node is in a term in which \
             it has not voted, it needs your answers to the following"
        }
        Some(RollbackRoute::Export) if works_until_purge => {
            return format!("{WORKS_UNTIL_PURGE} {NEEDS_EXPORT}");
        }
        Some(RollbackRoute::Export) => NEEDS_EXPORT,
        Some(RollbackRoute::ImportAndExport) => {
            "the adapter (raftlog's crate for openraft or raft-rs) will not start on this FastLog, so \
             keep the redb log, import it with `import_from` in the application's code, and roll back \
             with `export_to`"
        }
    };
    sentence.to_owned()
}
