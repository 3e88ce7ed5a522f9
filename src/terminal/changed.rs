//! What a command has done to a node, as text.

use std::path::Path;

use jiff::Timestamp;
use raftlog_jobs::change::{Changed, Effect, ImportedStore, Kept, Node};
use raftlog_jobs::words;

use crate::terminal::style::Paint;
use crate::terminal::table::LABEL_COLUMNS;
use crate::terminal::table::{detail, labelled};

/// Stands above the details of a result that was not installed.
pub const REFUSED_HEADING: &str = "the result would have been:\n";

/// What a dry run has checked if it has not written the new files to memory.
pub const ONLY_PLAN: &str = "only the plan; the real run also checks the new files, and may refuse";

/// So many paths are named. The JSON has them all.
use raftlog_jobs::words::PATHS_SHOWN;

/// Where the lines about a change stand in the report.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Place {
    First,
    /// After the report of the job that made the new files.
    AfterJob,
    /// After the report of a conversion, which has named the new log.
    AfterConversion,
}

/// `node` is the path that the operator gave, and `home` the directory from which paths are shown.
pub fn text(changed: &Changed, (node, home): (&Path, &Path), place: Place, paint: Paint) -> String {
    let (verdict, label, what) = match changed.effect {
        Effect::Planned => (paint.strong("plan"), "to change", "nothing is changed in a dry run"),
        Effect::Reverted => (paint.good("done"), "reverted", "the node's old files were restored"),
        Effect::AlreadyDone if changed.is_revert => {
            (paint.good("done"), "", "the change was already reverted, so nothing was changed")
        }
        Effect::AlreadyDone => {
            (paint.good("done"), "", "this change was already applied, so nothing was changed")
        }
        _ => (paint.good("done"), "changed", "the new files were installed"),
    };
    let mut text = match place == Place::First || changed.effect == Effect::AlreadyDone {
        true => format!("{verdict}  {}: {what}\n", words::path(node)),
        false => String::new(),
    };
    let below_home = |path: &String| match Path::new(path).strip_prefix(home) {
        Ok(below) if below.as_os_str().is_empty() => words::path(node),
        below => words::path(below.unwrap_or(path.as_ref())),
    };
    let mut paths: Vec<String> = changed.paths.iter().take(PATHS_SHOWN).map(below_home).collect();
    paths.extend(
        (changed.paths.len() > PATHS_SHOWN)
            .then(|| format!("and {} more", changed.paths.len() - PATHS_SHOWN)),
    );
    let are_named =
        paint.is_brief && changed.effect == Effect::Applied && place == Place::AfterConversion;
    if !label.is_empty() && !paths.is_empty() && !are_named {
        text += &detail(label, &paths.join(", "));
    }
    if !changed.loses.is_empty() {
        text += &detail("loses", &format!("{}, as allowed", changed.loses.join(" and ")));
    }
    if changed.is_only_plan {
        text += &detail("checked", ONLY_PLAN);
    }
    let here = std::path::absolute(".").ok().filter(|it| it.parent().is_some()).unwrap_or_default();
    let from_here =
        |path: &str| words::path(Path::new(path).strip_prefix(&here).unwrap_or(path.as_ref()));
    if matches!(changed.effect, Effect::Applied | Effect::Reverted) {
        for kept in &changed.kept {
            let what =
                format!("{} keeps what was replaced, until `raftlog discard`", from_here(kept));
            text += &detail("old files", &what);
        }
    }
    text
}

/// The lines after a revert: the format of the node's log, and the change that is still in effect.
pub(crate) fn remaining_text(node: &Node) -> String {
    let mut text = String::new();
    if let Some(log) = node.description() {
        text +=
            &detail("log", &format!("{}, in the format {}", words::path(&log.store), log.format));
    }
    if let Some(kept) = node.last_in_effect() {
        text += &detail(
            "remains",
            &format!("change {} ({})", kept.number, words::escaped(&kept.command)),
        );
    }
    text
}

/// The lines of `inspect` about the changes whose old files are `kept`.
pub fn kept_text(kept: &[Kept], paint: Paint) -> String {
    let line = |Kept { number, command, unix_s, bytes, .. }: &Kept| {
        let time = i64::try_from(*unix_s).ok().and_then(|it| Timestamp::from_second(it).ok());
        let time = time.map_or(String::new(), |it| format!(" at {it}"));
        let (size, command) = (words::size(*bytes), words::escaped(command));
        let what = format!(
            "{size} replaced by change {number} ({command}{time}), kept until `raftlog discard`"
        );
        labelled(paint, "old files", LABEL_COLUMNS, &what)
    };
    kept.iter().map(line).collect()
}

/// What an imported store is for, or what a rollback lacks without it.
pub fn imported_words(store: &ImportedStore) -> String {
    let name = words::path(Path::new(&store.path).file_name().unwrap_or_default().as_ref());
    if store.exists {
        format!(
            "{name}, {}: a rollback with `export_to` needs this store",
            words::size(store.bytes)
        )
    } else {
        format!("{name} is missing: a rollback restores the log, but no other keys or tables")
    }
}

/// The lines of `inspect` about imported stores.
pub fn imported_text(stores: &[ImportedStore], paint: Paint) -> String {
    stores
        .iter()
        .map(|it| labelled(paint, "imported", LABEL_COLUMNS, &imported_words(it)))
        .collect()
}
