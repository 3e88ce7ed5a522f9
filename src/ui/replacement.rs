//! Tells the operator how to replace a log with the copy that `compact`, `migrate` or `repair`
//! wrote. The shell commands are only printed, never run.

use std::path::Path;

use crate::compact::resolve_link;
use crate::store::{OpenStore, Recognised, shell_command};
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::step::Step;
use crate::vfs::{FileKind, Fs, parent_of};

/// Instructions for replacing the log with its copy `out`. Empty if `out` is already where the
/// server looks for its log, if the log is a stale copy, or if its path cannot be resolved.
pub fn steps_to_replace(fs: &dyn Fs, opened: &OpenStore, out: &Path) -> Vec<Step> {
    let description = &opened.description;
    if is_at_server_log_path(fs, description, out) || description.is_old_copy() {
        return Vec::new();
    }
    let Ok(store) = resolve_link(fs, &description.store) else { return Vec::new() };
    let commands = replacement_commands(fs, (&store, out), parent_of(&store), ".old");
    let mut steps = unless_stale((&store, out), "replaces the log", &commands);
    steps.extend(steps_to_move_back(description));
    steps
}

/// Instructions for moving the log `store` aside, so that its server opens the copy `new` beside it.
pub fn steps_to_set_aside(store: &Path, new: &Path) -> Vec<Step> {
    let old = new_path(store, ".old");
    let commands = unless_taken(&old, &format!("mv {} {old}", quoted_path(store)));
    unless_stale((store, new), "moves the old log aside", &commands)
}

/// The steps that run `commands`, which do `deed`, unless `store` was written after its copy `new`.
fn unless_stale((store, new): (&Path, &Path), deed: &str, commands: &str) -> Vec<Step> {
    let [log, copy] = [store, new].map(quoted_path);
    let is_current = test_of_copy(&log, &copy);
    vec![
        Step::say("the server must have stayed stopped since this copy was made"),
        Step::say("if it has run, the copy would lose all entries and votes since: make a new one"),
        Step::say(format!("this {deed}, and does nothing if the log is newer than the copy:")),
        Step::run(format!("{is_current} && {commands}")),
    ]
}

/// A shell command that succeeds if `copy` exists and `log` was not written since. Both are quoted.
pub fn test_of_copy(log: &str, copy: &str) -> String {
    // Without a copy, `find` prints nothing either. `-H` looks at the log behind a symbolic link.
    format!("test -e {copy} && test -z \"$(find -H {log} -newer {copy})\"")
}

/// Whether `new` was written where the server looks for its log, while the source log is elsewhere.
pub fn is_at_server_log_path(fs: &dyn Fs, description: &Recognised, new: &Path) -> bool {
    let place = description.server_place.as_ref().and_then(|place| fs.canonicalize(place).ok());
    place.is_some() && place == fs.canonicalize(new).ok()
}

/// The steps that move a misplaced log to the path at which its server expects it.
pub fn steps_to_move_back(description: &Recognised) -> Vec<Step> {
    let Some(changes) = &description.move_back else { return Vec::new() };
    let condition = "if the log was only moved, move it back to where the server looks for it:";
    vec![Step::say(condition), Step::run(shell_command(changes))]
}

/// The commands that replace the log `store` (not a symbolic link) with `new`. The old log is kept
/// with `suffix` appended to its name.
///
/// If both logs are on one disk, the commands rename them with `mv`, and keep the old log in the
/// directory `old_dir`.
///
/// Across disks, `mv` would copy without a sync and then delete, so a power cut could destroy both
/// logs. The commands copy and sync instead:
///
/// - If the log is a directory, it is renamed within its parent directory, and the new log is
///   copied to its place.
/// - If the log is a file, its disk may have no room for a second one. So the old log is first
///   copied next to the new log, and is then overwritten.
/// - A mount point cannot be renamed. So it too is first copied next to the new log, and its
///   contents are then replaced.
pub fn replacement_commands(
    fs: &dyn Fs,
    (store, new): (&Path, &Path),
    old_dir: &Path,
    suffix: &str,
) -> String {
    let metadata = |path: &Path| fs.metadata(path).ok();
    let disk = |path: &Path| metadata(path).map(|found| found.identity.0);
    let is_directory = metadata(store).is_some_and(|found| found.kind == FileKind::Dir);
    let kept_in = |dir: &Path| new_path(&dir.join(store.file_name().unwrap_or_default()), suffix);
    let [log, copy] = [store, new].map(quoted_path);
    let is_mount_point = disk(store) != disk(parent_of(store));
    let (old, swap);
    if disk(store) == disk(new) && !is_mount_point {
        old = kept_in(old_dir);
        swap = format!("mv {log} {old} && mv {copy} {log}");
    } else if is_directory && !is_mount_point {
        old = kept_in(parent_of(store));
        swap = format!("mv {log} {old} && cp -a {copy} {log} && sync -f {log}");
    } else if is_directory {
        old = kept_in(parent_of(new));
        swap = format!(
            "cp -a {log} {old} && sync -f {old} && find {log} -mindepth 1 -delete && \
             cp -a {copy}/. {log} && sync -f {log}"
        );
    } else {
        old = kept_in(parent_of(new));
        swap = format!("cp -p {log} {old} && sync {old} && cp {copy} {log} && sync {log}");
    }
    unless_taken(&old, &swap)
}

/// `commands`, which keep the old log at the quoted path `old`, unless that exists by then.
fn unless_taken(old: &str, commands: &str) -> String {
    // Run twice, or for two nodes, the line would overwrite the only copy of the old log. `&&` stops
    // it at the first failure.
    format!("(test ! -e {old} || ! echo move {old} away first >&2) && {commands}")
}
