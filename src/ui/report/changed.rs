//! What a command has done to a node, as text.

use std::path::{Path, PathBuf};

use jiff::Timestamp;

use crate::change::{Changed, Effect, ImportedStore, Kept, Node};
use crate::gate::{Forgone, Replaced};
use crate::ui::report::overview::LABEL_COLUMNS;
use crate::ui::report::table::{detail, labelled};
use crate::ui::report::{Paint, words};

/// Stands above the details of a result that was not installed.
pub const REFUSED_HEADING: &str = "the result would have been:\n";

/// What a dry run has checked if it has not written the new files to memory.
pub const ONLY_PLAN: &str = "only the plan; the real run also checks the new files, and may refuse";

/// So many paths are named. The JSON has them all.
const PATHS_SHOWN: usize = 4;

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

/// The warning for `paths` that a change replaces behind a link.
pub fn links_warning(paths: &[String]) -> String {
    let shown = paths.iter().take(PATHS_SHOWN).map(|path| words::path(path.as_ref()));
    let more = if paths.len() > PATHS_SHOWN { " and more" } else { "" };
    format!(
        "the change reaches outside the directory, through a symbolic link: {}{more}. If this \
         directory is a copy, those files are the original's; make a trial copy with cp -aL",
        Vec::from_iter(shown).join(", ")
    )
}

/// Names every path, because the operator must know what the consent covers.
pub fn later_files_words(paths: &[PathBuf]) -> String {
    let here = std::path::absolute(".").unwrap_or_default();
    let paths = paths.iter().map(|path| words::path(path.strip_prefix(&here).unwrap_or(path)));
    format!("the application's files that the backup lacks ({})", Vec::from_iter(paths).join(", "))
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

/// What the node loses, as the objects of a sentence.
pub fn lost_words(forgone: &Forgone) -> Vec<String> {
    const GROUPS_SHOWN: usize = 5;
    let entries = forgone.entries.iter().take(GROUPS_SHOWN).map(|(group, range)| match group {
        Some(name) => format!("{} of group {}", range.words(), words::escaped(name)),
        None => range.words(),
    });
    let more = forgone.entries.len().saturating_sub(GROUPS_SHOWN) as u64;
    let more = (more > 0)
        .then(|| format!("entries of {}", words::count(more, "more group", "more groups")));
    let earlier = forgone
        .may_begin_earlier
        .then(|| "possibly earlier entries (the two logs have no entry in common)".to_owned());
    let term = forgone.term.map(|term| format!("the vote of term {term}"));
    let state = forgone.state.then(|| "writes that only the node's state file has".to_owned());
    let keys = forgone.keys.then(|| "the current values of the application's keys".to_owned());
    let unread = if forgone.is_node_damaged {
        "any later entries and votes (the node is damaged, so raftlog cannot list them)"
    } else if forgone.are_kept_damaged {
        "possibly any of its writes (the node is intact, but with the old files it has errors)"
    } else {
        "possibly any of its writes (raftlog cannot confirm that they are in the other files)"
    };
    let unread = forgone.is_uncertain.then(|| unread.to_owned());
    let of_node =
        entries.chain(more).chain(earlier).chain(term).chain(state).chain(keys).chain(unread);
    let replaced = replaced_words(&forgone.replaced);
    of_node.chain(replaced).chain(other_files_words(&forgone.other_files)).collect()
}

fn replaced_words(replaced: &Replaced) -> Option<String> {
    const NAMES_MAX: usize = 20;
    let files = replaced.files.iter().map(|path| words::path(path));
    let tables = replaced.tables.iter().map(|name| format!("table {}", words::escaped(name)));
    let keys = replaced.keys.iter().map(|name| format!("key {name}"));
    let mut names = Vec::from_iter(files.chain(tables).chain(keys));
    if names.len() > NAMES_MAX {
        let more = names.split_off(NAMES_MAX).len();
        names.push(format!("and {more} more"));
    }
    (!names.is_empty()).then(|| format!("the present contents of {}", names.join(", ")))
}

/// Names every path, because the operator must know what the consent covers.
pub fn other_files_words(paths: &[PathBuf]) -> Option<String> {
    if paths.is_empty() {
        return None;
    }
    let paths = Vec::from_iter(paths.iter().map(|path| words::path(path))).join(", ");
    Some(format!("data that may belong to another program (outside the node: {paths})"))
}
