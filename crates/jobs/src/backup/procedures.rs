//! The steps for a snapshot archive that its server refuses.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_model::remedy::{Advice, Loss, Procedure, Word};

use crate::backup::saved::{META_NAME, SEALED_NAME, STATE_NAME, SUMS_NAME};

const REPACK: &str = "repack";

/// How to pack a snapshot as its server does.
pub(super) struct Repacking<'r> {
    pub archive: &'r Path,
    /// The folder in the archive that has the files; empty if there is none.
    pub folder: &'r str,
    pub sealed: bool,
    /// Whether the checksums must be written again.
    pub needs_sums: bool,
    /// Whether no checksum covers the data.
    pub is_unverified: bool,
}

impl Repacking<'_> {
    pub fn advice(self) -> Advice {
        if self.archive == Path::new("-") {
            return repack_as_file(self.archive);
        }
        let mut procedure = Procedure::new(REPACK, Loss::Nothing);
        if self.is_unverified {
            procedure = procedure.say(
                "Prefer another snapshot if you have one, because new checksums cannot show \
                 whether this data is already damaged",
            );
        }
        let say = "repack it into a new file, and restore that file";
        Advice::specific(procedure.step(say, self.command()).local().into(), self.archive.into())
    }

    /// `mkdir` and `set -C` fail rather than overwrite, and `-b1` leaves out the padding. The last part
    /// notices a failure of `tar`, which the pipe hides.
    fn command(&self) -> Vec<Word> {
        let dir = Word::Unused(self.archive.to_owned(), ".unpacked");
        let new = Word::Unused(self.archive.with_extension("repacked.snap"), "");
        let mut folder = vec![Word::Shell(r#""$d""#)];
        if !self.folder.is_empty() {
            folder.extend([Word::Glue, Word::Shell("/"), Word::Glue, Word::text(self.folder)]);
        }
        let files = [Word::text(META_NAME), Word::text(STATE_NAME)];

        let mut command = vec![Word::Shell("(set -C && umask 077 && d="), Word::Glue, dir];
        command.push(Word::Shell(r#"&& mkdir "$d" && tar -xf"#));
        command.extend([name_for_tar(self.archive), Word::Shell(r#"-C "$d""#)]);
        if self.needs_sums {
            command.push(Word::Shell("&& (cd"));
            command.extend(folder.clone());
            command.push(Word::Shell("&& sha256sum"));
            command.extend(files.clone());
            command.extend([
                Word::Shell(">|"),
                Word::text(SUMS_NAME),
                Word::Glue,
                Word::Shell(")"),
            ]);
        }
        command.push(Word::Shell("&& tar -b1 -cf - -C"));
        command.extend(folder);
        command.extend(files);
        command.push(Word::text(SUMS_NAME));
        if self.sealed {
            command.push(Word::text(SEALED_NAME));
        }
        command.extend([Word::Shell("| gzip >"), new.clone(), Word::Shell(r#"&& rm -r "$d") &&"#)]);
        command.extend([Word::Raftlog(Verb::Verify), new]);
        command
    }
}

/// For a snapshot in the stream or the container `outer`, which `tar` cannot open by a name.
pub(crate) fn repack_as_file(outer: &Path) -> Advice {
    let say = "save the snapshot as a file of its own, and run `raftlog verify` on that file to get \
        the command that repacks it";
    Advice::specific(Procedure::sentence(REPACK, Loss::Nothing, say).local().into(), outer.into())
}

/// The path of an archive, quoted. GNU tar takes a colon before the first slash for the end of a host's
/// name.
pub(crate) fn name_for_tar(archive: &Path) -> Word {
    let has_colon = archive.as_os_str().as_encoded_bytes().contains(&b':');
    Word::Path(Path::new(if has_colon { "." } else { "" }).join(archive))
}
