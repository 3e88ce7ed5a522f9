//! The line of `migrate` and `inspect` that says which rollback will work.

use schemars::JsonSchema;
use serde::Serialize;

use crate::migrate::rollback_gaps;
use crate::store::embedded::{RollbackGap, RollbackRoute};
use crate::store::open::interrupted_import::refuse_change;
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
    /// The same in one line.
    #[serde(skip)]
    pub summary: String,
}

impl Rollback {
    pub fn new(gaps: &[RollbackGap]) -> Rollback {
        let worst = gaps.iter().max_by_key(|gap| gap.route);
        let cause =
            worst.map(|gap| words::escaped_except_backslashes(&gap.cause)).unwrap_or_default();
        let when =
            if gaps.iter().all(|gap| gap.follows_purge) { " after a compaction" } else { "" };
        let (route, summary) = match worst.map_or(RollbackRoute::Migrate, |gap| gap.route) {
            RollbackRoute::Migrate if worst.is_some() => (
                "migrate",
                "`migrate --to redb`, unless the log is compacted beyond its snapshot".to_owned(),
            ),
            RollbackRoute::Migrate => ("migrate", "`migrate --to redb`".to_owned()),
            RollbackRoute::Layout => (
                "migrate-with-layout",
                format!("`migrate` needs a layout file{when}, because {cause} (see docs/redb.md)"),
            ),
            RollbackRoute::Export => ("export-to", format!("only `export_to`{when}: {cause}")),
            RollbackRoute::ImportAndExport => (
                "export-to",
                format!(
                    "only `export_to`, and the adapter needs `import_from` instead of this conversion: {cause}"
                ),
            ),
        };
        Rollback { route, reasons: gaps.iter().map(ToString::to_string).collect(), summary }
    }

    /// The rollback of a FastLog, or with `with_redb` that of a redb log after its conversion.
    pub fn of(fs: &dyn Fs, opened: Input<'_>, with_redb: bool) -> Option<Rollback> {
        if opened.store.format() == Format::Redb && !with_redb {
            return None;
        }
        let mut rollback = Rollback::new(&rollback_gaps(fs, opened)?);
        // This obstacle ends with the next start, so it does not change the route.
        if let Err(StoreError::Refused { what, way_out, .. }) = refuse_change(fs, opened) {
            rollback.summary =
                format!("refused for now: {way_out}. After that, {}", rollback.summary);
            rollback.reasons.insert(0, format!("a rollback is refused, because {what}; {way_out}"));
        }
        Some(rollback)
    }

    /// The lines for `inspect`.
    pub fn text(&self, is_verbose: bool, paint: Paint) -> String {
        let mut text = labelled(paint, "rollback", LABEL_COLUMNS, &self.summary);
        for reason in self.reasons.iter().filter(|_| is_verbose) {
            text += &labelled(paint, "", LABEL_COLUMNS, &words::escaped_except_backslashes(reason));
        }
        text
    }
}
