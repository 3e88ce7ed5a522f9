//! The failures of the operating system.

use std::error::Error;
use std::io::ErrorKind;
use std::path::Path;

use raftlog_model::{IoError, Verb};
use raftlog_vfs::parent_of;

use crate::advice::{Context, Step, shell};
use crate::failure::{Failure, Kind};

/// The failure for an error of the file system.
pub fn for_io(error: &IoError, context: &Context) -> Box<Failure> {
    /// The Linux errno for a failed disk read or write.
    const EIO: i32 = 5;
    /// The errno for a process that has too many open files.
    const EMFILE: i32 = 24;
    let path = error.path.as_path();
    // An unfinished target (suffix `.partial`) has already been removed by now, so hints name its
    // parent directory.
    let is_partial =
        |ancestor: &&Path| ancestor.extension().is_some_and(|ending| ending == "partial");
    let unfinished = path.ancestors().find(is_partial);
    let parent = parent_of(unfinished.unwrap_or(path));
    // A file that could not be created does not exist, so hints name its directory.
    let existing = if error.action == "create" { parent_of(path) } else { path };
    let failed = |kind| {
        let causes = std::iter::successors(error.source.source(), |&cause| cause.source());
        let failure = Failure::new(kind, error.to_string()).cause(&error.source);
        causes.fold(failure, |failure, cause| failure.cause(cause))
    };
    match error.source.kind() {
        ErrorKind::NotFound => failed(Kind::NotFound).command(shell("ls -la").argument(parent)),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            failed(Kind::NoSpace).command(shell("df -h").argument(parent))
        }
        ErrorKind::OutOfMemory => failed(Kind::Io)
            .hint(
                "raftlog needs memory for about three times the size of the largest entry; check \
                 the limits:",
            )
            .command(shell("ulimit -v; free -h")),
        ErrorKind::FileTooLarge => {
            failed(Kind::Io).hint("`ulimit -f` or the file system limits the file size")
        }
        ErrorKind::ArgumentListTooLong if context.is_command(Verb::Backup) => failed(Kind::Io)
            .hint("leave out the directories that the node does not need, with --exclude"),
        ErrorKind::ReadOnlyFilesystem => {
            failed(Kind::Io).command(shell("findmnt -T").argument(existing))
        }
        ErrorKind::PermissionDenied => failed(Kind::Io)
            .command(shell("ls -ld").argument(existing))
            .hint("run raftlog as the owner of the file or directory, or:")
            .command(shell("sudo").running(context.again())),
        _ if error.source.raw_os_error() == Some(EMFILE) => failed(Kind::Io)
            .hint("raise the limit on open files (LimitNOFILE in a systemd unit); to show it:")
            .command(shell("ulimit -Sn; ulimit -Hn")),
        _ if error.source.raw_os_error() == Some(EIO) => failed(Kind::Io)
            .command(shell("dmesg | tail"))
            .hint("check the kernel log for disk errors"),
        _ => failed(Kind::Io).command(shell("ls -ld").argument(existing)),
    }
}

/// The failure for temporary copies that cannot be written.
pub fn for_scratch(message: String, context: &Context) -> Box<Failure> {
    let command = shell("TMPDIR=DIR").running(context.again());
    Failure::new(Kind::NoSpace, message).hints([Step::both(
        "specify a directory with enough free space for a temporary copy",
        command,
    )])
}

pub(super) fn source_changed(message: String) -> Box<Failure> {
    Failure::new(Kind::Locked, message)
        .hint("stop the program that is writing to the source, then try again")
}

pub(super) fn no_space(message: String, target: &Path) -> Box<Failure> {
    let parent = parent_of(target);
    Failure::new(Kind::NoSpace, message).command(shell("df -h").argument(parent))
}
