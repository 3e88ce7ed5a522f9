//! The failures of `backup` and `restore`, and of reading an archive.

use raftlog_model::{FaultKind, Verb};

use crate::advice::archives::hints_or_inspect;
use crate::advice::names::new_path;
use crate::advice::{Context, Invocation, Step, shell};
use crate::backup;
use crate::failure::io::{no_space, source_changed};
use crate::failure::{Failure, Kind, for_io, for_store};

/// Converts an error from `backup`, `restore` or archive verification.
pub fn for_backup(error: backup::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        backup::Error::Store(error) => for_store(error, context),
        // A signal ends the wait for a pipe with an error.
        backup::Error::Io(_) if context.signal_exit.is_some() => {
            Failure::cancelled(context.signal_exit)
        }
        backup::Error::Io(error) => for_io(&error, context),
        backup::Error::Name { .. } => Failure::new(Kind::Unsupported, message)
            .hint("rename the file, move it out of the data directory, or use --exclude"),
        backup::Error::Changed { .. } if context.is_command(Verb::Backup) => {
            source_changed(message).hint(
                "use --live if the server writes to this file, or --exclude if the server does not \
             need it",
            )
        }
        backup::Error::Changed { .. } => source_changed(message),
        backup::Error::TooLarge { .. } => Failure::new(Kind::Unsupported, message)
            .hint("back up only the store, without the rest of the data directory"),
        backup::Error::NoSpace { path, .. } => no_space(message, &path),
        backup::Error::Damaged { path, findings } => {
            let message = format!(
                "{}: the archive is damaged or incomplete; nothing was written",
                path.display()
            );
            let mut failure = Failure::new(Kind::Damaged, message);
            let names_files = findings.iter().any(|it| {
                matches!(it.facts, FaultKind::Checksum { .. })
                    && it.file().is_some_and(|file| file != path)
            });
            failure.findings = findings;
            let failure = failure.hint("use another copy of the archive");
            if !path.is_file() {
                return failure;
            }
            let [left, new] = [".left", ".repaired"].map(|ending| new_path(&path, ending));
            let unpack = shell("tar -xf").argument(&path).text("-C").argument(&left);
            let repair = Invocation::new(Verb::Repair).argument(left.join("data")).flag("out", new);
            let save = shell("mkdir").argument(&left).then(unpack).then(repair);
            let differ = match names_files {
                true => "the files listed above differ",
                false => "the files in the archive may differ",
            };
            let caution = format!(
                "{differ} from what was backed up, and `repair` and `verify` cannot detect such a \
                 change in a format without checksums, such as BoltDB"
            );
            failure.hint(caution).hints([Step::both(
                "if there is no other copy, recover the data that is still readable",
                save,
            )])
        }
        backup::Error::Unsupported { .. } => Failure::new(Kind::Unsupported, message)
            .hint("use the version of raftlog that wrote the archive, or a newer one"),
        backup::Error::Foreign { path, foreign } => Failure::new(Kind::Unsupported, message)
            .hints(hints_or_inspect(&path, &foreign, &context.locations)),
        backup::Error::Mismatch { path, findings } => {
            let message = format!("{} differs from what raftlog wrote", path.display());
            let mut failure = Failure::new(Kind::Mismatch, message);
            failure.findings = findings;
            failure.hint("the file was kept; try again on another disk, and report this error")
        }
        backup::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}
