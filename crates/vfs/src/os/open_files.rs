//! Finds other processes that have a file open. `/proc/PID/fd` has a link for each open descriptor
//! of a process, and `/proc/PID/fdinfo` records how each was opened. Without these, as on macOS, no
//! process is found.

use std::collections::HashMap;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use crate::{Holder, Writers, parent_of};

/// `O_ACCMODE`: the mask for the access mode in a descriptor's flags. The access mode is 0 if the
/// descriptor is read-only.
const ACCESS_MODE: u32 = 0o3;

/// How many other processes were found.
#[derive(Default)]
pub(super) struct ProcessCounts {
    /// Processes that were examined.
    examined: u64,
    /// Processes that could not be examined for lack of permission.
    permission_denied: u64,
}

/// The pid and the `/proc` directory of every other process, oldest first, so that a server is
/// found before its child processes, which may have inherited its descriptors.
fn other_processes() -> Vec<(u32, PathBuf)> {
    let numbered = |process: fs::DirEntry| {
        let pid = process.file_name().to_str()?.parse().ok()?;
        (pid != std::process::id()).then(|| (pid, process.path()))
    };
    let all = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut processes: Vec<(u32, PathBuf)> = all.filter_map(numbered).collect();
    processes.sort_by_cached_key(|(_, process)| start_time(process).unwrap_or(u64::MAX));
    processes
}

/// When a process started, in clock ticks since boot.
fn start_time(process: &Path) -> Option<u64> {
    let stat = fs::read(process.join("stat")).ok()?;
    // This is the 20th field after the name, which is in parentheses and may contain any bytes.
    let after_name = stat.rsplit(|byte| *byte == b')').next()?;
    str::from_utf8(after_name).ok()?.split_whitespace().nth(19)?.parse().ok()
}

/// Calls `visit` for each descriptor for `file` that is open in another process, until `visit`
/// returns true. `visit` receives the pid and the text of the descriptor's `fdinfo`.
/// Returns how many processes were examined up to that point.
pub(super) fn visit_descriptors(
    file: &fs::Metadata,
    mut visit: impl FnMut(u32, Option<&str>) -> bool,
) -> ProcessCounts {
    let files = HashMap::from([(identity(file), ())]);
    visit_descriptors_of(&files, |(), pid, fdinfo| visit(pid, fdinfo))
}

fn identity(file: &fs::Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}

/// Like [`visit_descriptors`], for several `files` by device and inode. `visit` also receives the
/// value of the file.
fn visit_descriptors_of<T>(
    files: &HashMap<(u64, u64), T>,
    mut visit: impl FnMut(&T, u32, Option<&str>) -> bool,
) -> ProcessCounts {
    let mut counts = ProcessCounts::default();
    for (pid, process) in other_processes() {
        let descriptors = match fs::read_dir(process.join("fd")) {
            Ok(descriptors) => descriptors,
            Err(error) => {
                // Count only a lack of permission. Any other error means that the process has
                // ended.
                counts.permission_denied +=
                    u64::from(error.kind() == io::ErrorKind::PermissionDenied);
                continue;
            }
        };
        counts.examined += 1;
        for descriptor in descriptors.flatten() {
            let Ok(found) = fs::metadata(descriptor.path()) else { continue };
            if let Some(file) = files.get(&identity(&found)) {
                let fdinfo = process.join("fdinfo").join(descriptor.file_name());
                if visit(file, pid, fs::read_to_string(fdinfo).ok().as_deref()) {
                    return counts;
                }
            }
        }
    }
    counts
}

/// Looks for another process that has the file open for writing.
pub(super) fn writers(path: &Path) -> io::Result<Writers> {
    let mut writer = None;
    let counts = visit_descriptors(&fs::metadata(path)?, |pid, fdinfo| {
        // If the system does not report how the file is open, the process counts as a writer.
        let is_writer = fdinfo.is_none_or(may_write);
        writer = is_writer.then_some(pid);
        is_writer
    });
    Ok(match writer {
        Some(pid) => Writers::Seen(Holder { pid: Some(pid), name: process_name(pid) }),
        None if counts.examined + counts.permission_denied == 0 => Writers::Unknown,
        None => Writers::NoneSeen { hidden: counts.permission_denied },
    })
}

/// Looks for another process that has one of these files open for writing.
pub(super) fn writer_of_any(paths: &[PathBuf]) -> Option<(PathBuf, Holder)> {
    let existing =
        paths.iter().filter_map(|path| Some((identity(&fs::metadata(path).ok()?), path)));
    let mut writer = None;
    visit_descriptors_of(&existing.collect(), |path, pid, fdinfo| {
        let holder = || Holder { pid: Some(pid), name: process_name(pid) };
        writer = fdinfo.is_none_or(may_write).then(|| (path.to_path_buf(), holder()));
        writer.is_some()
    });
    writer
}

/// Looks for a process that still has the deleted file `path` open, or a file that was in the
/// deleted directory `path`. Returns the process, and the procfs path that still reaches the file.
pub(super) fn deleted_file(path: &Path) -> Option<(Holder, PathBuf)> {
    let parent = parent_of(path);
    let parent = fs::canonicalize(parent).or_else(|_| std::path::absolute(parent)).ok()?;
    let wanted = parent.join(path.file_name()?);
    for (pid, process) in other_processes() {
        for descriptor in fs::read_dir(process.join("fd")).into_iter().flatten().flatten() {
            let Ok(link) = fs::read_link(descriptor.path()) else { continue };
            // Linux appends this suffix to the former path of a deleted file.
            let deleted = link.to_str().and_then(|link| link.strip_suffix(" (deleted)"));
            if deleted.is_some_and(|deleted| Path::new(deleted).starts_with(&wanted)) {
                let holder = Holder { pid: Some(pid), name: process_name(pid) };
                return Some((holder, descriptor.path()));
            }
        }
    }
    None
}

/// The name of a running process.
pub(super) fn process_name(pid: u32) -> Option<String> {
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
    Some(name.trim_end().to_owned())
}

/// Whether a descriptor may write. `fdinfo` contains a line such as `flags: 0100002`, in octal.
/// Returns true if there is no such line.
fn may_write(fdinfo: &str) -> bool {
    let flags = fdinfo.lines().find_map(|line| line.strip_prefix("flags:"));
    let flags = flags.and_then(|digits| u32::from_str_radix(digits.trim(), 8).ok());
    flags.is_none_or(|flags| flags & ACCESS_MODE != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_descriptors_that_may_write_count() {
        assert!(!may_write("pos:\t0\nflags:\t0100000\nmnt_id:\t29\n"));
        assert!(may_write("pos:\t0\nflags:\t0100001\n"));
        assert!(may_write("pos:\t0\nflags:\t02100002\nmnt_id:\t29\n"));
        assert!(may_write("nothing that we know"));
    }

    #[test]
    fn this_process_does_not_count_as_a_writer() {
        let dir = tempfile::tempdir().expect("directory");
        let path = dir.path().join("log");
        let _open_for_writing = fs::File::create(&path).expect("file");
        assert!(!matches!(writers(&path), Ok(Writers::Seen(_))));
        assert!(writers(&dir.path().join("none")).is_err());
    }
}
