//! The line of `migrate` and `inspect` that says which rollback will work.

use schemars::JsonSchema;
use serde::Serialize;

use crate::migrate::{groups_with_unproven_snapshot, rollback_gaps};
use crate::node::describe_groups;
use crate::store::embedded::{RollbackGap, RollbackRoute};
use crate::store::open::interrupted_import::refuse_change;
use crate::store::redb::other_tables::{Whereabouts, whereabouts};
use crate::store::{Format, Input, StoreError};
use crate::ui::report::overview::LABEL_COLUMNS;
use crate::ui::report::table::labelled;
use crate::ui::report::{Paint, words};
use crate::vfs::Fs;

/// How an application can return to redb, once it has run on FastLog and compacted its log.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Rollback {
    /// `migrate`, `migrate-with-layout` or `export-to`.
    route: &'static str,
    /// Why `migrate` alone is not enough, and what to do.
    pub reasons: Vec<String>,
    /// Whether the rollback works, in one sentence.
    #[serde(skip)]
    summary: String,
    /// Whether `migrate` alone works until the log is purged, and then needs a layout or a key.
    #[serde(skip)]
    works_until_purge: bool,
}

impl Rollback {
    /// `is_split` says that the state machine has moved to a file of its own.
    pub fn new(gaps: &[RollbackGap], is_split: bool) -> Rollback {
        let worst = gaps.iter().map(|gap| gap.route).max();
        let route = match worst {
            None | Some(RollbackRoute::Migrate) => "migrate",
            Some(RollbackRoute::Layout) => "migrate-with-layout",
            Some(RollbackRoute::Export | RollbackRoute::ImportAndExport) => "export-to",
        };
        let reasons = gaps.iter().map(ToString::to_string).collect();
        let works_until_purge =
            worst == Some(RollbackRoute::Layout) && gaps.iter().all(|gap| gap.follows_purge);
        Rollback { route, reasons, summary: summary(worst, gaps, is_split), works_until_purge }
    }

    /// The rollback of a FastLog, or with `with_redb` that of a redb log after its conversion.
    pub fn of(fs: &dyn Fs, opened: Input<'_>, with_redb: bool) -> Option<Rollback> {
        if opened.store.format() == Format::Redb && !with_redb {
            return None;
        }
        let mut rollback = Rollback::new(&rollback_gaps(fs, opened)?, is_split(opened));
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

    /// The summary, which points to the reasons unless they follow.
    pub fn sentence(&self, is_verbose: bool) -> String {
        if is_verbose || self.reasons.is_empty() {
            return self.summary.clone();
        }
        format!("{} (`inspect -v` says what to do)", self.summary)
    }

    /// For the report of a finished conversion. The usual sentence leaves out what follows a purge, so
    /// that it fits into 80 columns.
    pub fn short_sentence(&self) -> String {
        if self.works_until_purge {
            return format!("{WORKS_UNTIL_PURGE} (see `inspect -v`)");
        }
        self.sentence(false)
    }

    /// The lines that `-v` adds.
    pub fn details(&self) -> Vec<String> {
        let mut lines = self.reasons.clone();
        if !lines.is_empty() {
            lines.push("see `raftlog explain rollback` and `raftlog explain layout`".to_owned());
        }
        lines
    }

    /// The lines for `inspect`.
    pub fn text(&self, is_verbose: bool, paint: Paint) -> String {
        let mut text = labelled(paint, "rollback", LABEL_COLUMNS, &self.sentence(is_verbose));
        for line in self.details().iter().filter(|_| is_verbose) {
            text += &labelled(paint, "", LABEL_COLUMNS, &words::escaped_except_backslashes(line));
        }
        text
    }
}

/// Whether a conversion has moved the state machine of this log to a file of its own.
fn is_split(opened: Input<'_>) -> bool {
    let groups = opened.store.groups().unwrap_or_default();
    let mut states = groups.iter().filter_map(|group| opened.store.state(group).ok());
    states.any(|state| whereabouts(&state) == Some(Whereabouts::SplitOff))
}

/// The verdict of each rollback that works until a purge.
const WORKS_UNTIL_PURGE: &str = "works until old entries are deleted";
const NEEDS_EXPORT: &str = "needs a call of the adapter's `export_to` in the application's code";

/// What the `gaps` mean for the operator. `worst` is the most demanding of their routes.
fn summary(worst: Option<RollbackRoute>, gaps: &[RollbackGap], is_split: bool) -> String {
    let works_until_purge = gaps.iter().all(|gap| gap.follows_purge);
    let works_after_vote = gaps.iter().all(|gap| gap.follows_term_without_vote);
    let works_at_times = gaps.iter().all(|gap| gap.follows_purge || gap.follows_term_without_vote);
    let sentence = match worst {
        None if is_split => "works, with `migrate --to redb` and --other-tables-from",
        None => "works, with `migrate --to redb`",
        Some(RollbackRoute::Migrate) => {
            "works, unless the application deletes entries beyond its snapshot"
        }
        Some(RollbackRoute::Layout) if works_until_purge => {
            return format!(
                "{WORKS_UNTIL_PURGE}; after that, raftlog asks how the application records the \
                 last deleted entry"
            );
        }
        Some(RollbackRoute::Layout) if works_after_vote => {
            "works, unless the node is then in a term in which it has not voted"
        }
        Some(RollbackRoute::Layout) if works_at_times => {
            "works, unless old entries are deleted first, or the node is then in a term in which it \
             has not voted"
        }
        Some(RollbackRoute::Layout) => {
            "works once you supply key names or encodings from the application's source code"
        }
        Some(RollbackRoute::Export) if works_until_purge => {
            return format!("{WORKS_UNTIL_PURGE}; after that, it {NEEDS_EXPORT}");
        }
        Some(RollbackRoute::Export) => NEEDS_EXPORT,
        Some(RollbackRoute::ImportAndExport) => {
            "the adapter will not even start on this FastLog, so keep the redb log, import it with \
             `import_from` in the application's code, and roll back with `export_to`"
        }
    };
    sentence.to_owned()
}
