//! What a command has done to a node, as text.

use std::path::Path;

use jiff::Timestamp;

use crate::change::{Changed, Effect, Kept};
use crate::ui::report::overview::LABEL_COLUMNS;
use crate::ui::report::table::{detail, labelled};
use crate::ui::report::{Paint, words};

/// So many paths are named. The JSON has them all.
const PATHS_SHOWN: usize = 4;

/// `node` is the path that the operator gave, and `home` the directory from which paths are shown.
/// Unless `is_heading`, the lines continue the report of the job that made the new files.
pub fn text(
    changed: &Changed,
    (node, home): (&Path, &Path),
    is_heading: bool,
    paint: Paint,
) -> String {
    let (verdict, label, what) = match changed.effect {
        Effect::Planned => (paint.strong("plan"), "to change", "nothing is changed in a dry run"),
        Effect::Reverted => (paint.good("done"), "reverted", "the node's old files were restored"),
        Effect::AlreadyDone => {
            (paint.good("done"), "", "this change was already applied, so nothing was changed")
        }
        _ => (paint.good("done"), "changed", "the new files were installed"),
    };
    let mut text = match is_heading || changed.effect == Effect::AlreadyDone {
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
    if !label.is_empty() && !paths.is_empty() {
        text += &detail(label, &paths.join(", "));
    }
    if !changed.loses.is_empty() {
        text += &detail("loses", &format!("{}, as allowed", changed.loses.join(" and ")));
    }
    let here = std::path::absolute(".").ok().filter(|it| it.parent().is_some()).unwrap_or_default();
    let from_here =
        |path: &str| words::path(Path::new(path).strip_prefix(&here).unwrap_or(path.as_ref()));
    for kept in changed.kept.iter().filter(|_| changed.effect == Effect::Applied) {
        text += &detail("old files", &format!("{}, until `raftlog discard`", from_here(kept)));
    }
    text
}

/// The lines of `inspect` about the changes whose old files are `kept`.
pub fn kept_text(kept: &[Kept], paint: Paint) -> String {
    let line = |Kept { number, command, unix_s, bytes, .. }: &Kept| {
        let time = i64::try_from(*unix_s).ok().and_then(|it| Timestamp::from_second(it).ok());
        let time = time.map_or(String::new(), |it| format!(" at {it}"));
        let (size, command) = (words::size(*bytes), words::escaped(command));
        let what =
            format!("{size} from change {number} ({command}{time}), until `raftlog discard`");
        labelled(paint, "old files", LABEL_COLUMNS, &what)
    };
    kept.iter().map(line).collect()
}
