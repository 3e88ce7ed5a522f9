//! The steps for a snapshot archive that its server refuses.

use std::path::Path;

use crate::backup::saved::{META_NAME, SEALED_NAME, STATE_NAME, SUMS_NAME};
use crate::model::remedy::{Advice, Loss, Procedure, Word};
use crate::store::{quoted, quoted_path};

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
        let folder = match self.folder {
            "" => r#""$d""#.to_owned(),
            folder => format!(r#""$d"/{}"#, quoted(folder.as_ref())),
        };
        let (archive, files) = (name_for_tar(self.archive), format!("{META_NAME} {STATE_NAME}"));
        let sums = match self.needs_sums {
            true => format!(" && (cd {folder} && sha256sum {files} >| {SUMS_NAME})"),
            false => String::new(),
        };
        let seal = if self.sealed { format!(" {SEALED_NAME}") } else { String::new() };
        let unpack = format!(r#" && mkdir "$d" && tar -xf {archive} -C "$d"{sums}"#);
        let pack = format!(" && tar -b1 -cf - -C {folder} {files} {SUMS_NAME}{seal} | gzip > ");
        vec![
            Word::shell("(set -C && umask 077 && d="),
            dir,
            Word::Shell(unpack + &pack),
            new.clone(),
            Word::shell(r#" && rm -r "$d") && raftlog verify "#),
            new,
        ]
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
pub(crate) fn name_for_tar(archive: &Path) -> String {
    let has_colon = archive.as_os_str().as_encoded_bytes().contains(&b':');
    quoted_path(&Path::new(if has_colon { "." } else { "" }).join(archive))
}
