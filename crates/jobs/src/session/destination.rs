//! Refuses names for a target that promise what raftlog does not do: encryption, another
//! compression, or another machine. Also names a backup whose target is a directory.

use std::path::{Path, PathBuf};

use raftlog_store::{quoted_path, unused_name, with_suffix};
use raftlog_vfs::os::Pipe;
use raftlog_vfs::{FileKind, Fs, parent_of};

use crate::advice::names::subject_name;
use crate::advice::{Context, Invocation, ShellCommand, Step, shell};
use crate::backup::{begins_as_backup, is_named_as_tar};
use crate::failure::{Failure, Kind, Result};
use crate::words;

/// Endings, and the command that turns raftlog's output into such a file.
const FILTERS: [(&[&str], &str); 4] = [
    (&["age"], "age -r RECIPIENT"),
    (&["gpg", "pgp"], "gpg --encrypt -r RECIPIENT"),
    (&["asc"], "gpg --encrypt --armor -r RECIPIENT"),
    (&["enc", "aes"], "openssl enc -aes-256-cbc -pbkdf2"),
];
/// Endings, and the command that replaces a plain tar with a file of the first ending and the same mode.
const COMPRESSORS: [(&[&str], &str); 8] = [
    (&["xz", "txz"], "xz"),
    (&["bz2", "tbz2", "tbz"], "bzip2"),
    (&["lz4"], "lz4 -m --rm"),
    (&["lzma"], "lzma"),
    (&["lz"], "lzip"),
    (&["lzo"], "lzop -U"),
    (&["br"], "brotli --rm"),
    (&["Z"], "compress"),
];
const PIPEFAIL: &str =
    "a pipe hides the exit code of a failed backup, unless the shell has `set -o pipefail`";
const ENCRYPTED: [&str; 6] = ["age", "gpg", "pgp", "asc", "enc", "aes"];
const OWN_ARCHIVES: [&str; 5] = ["tar", "gz", "tgz", "zst", "tzst"];
/// Archives that are not tar.
const OTHER_ARCHIVES: [&str; 3] = ["zip", "7z", "rar"];

/// The name of the source in a name that [`DatedName`](crate::backup::DatedName) gave.
pub fn source_in_dated_name(archive: &Path) -> Option<&str> {
    let (source, time) = archive.file_name()?.to_str()?.rsplit_once('-')?;
    let shape = time.chars().map(|it| if it.is_ascii_digit() { '0' } else { it });
    shape.take(16).eq("00000000T000000Z".chars()).then_some(source)
}

/// Whether `path` does not exist, and is named like a backup.
pub fn is_new_archive(path: &Path) -> bool {
    (ends_in(path, &OWN_ARCHIVES) || ends_in(path, &["snap", "snapshot"])) && !path.exists()
}

fn ends_in(path: &Path, endings: &[&str]) -> bool {
    path.extension().is_some_and(|own| endings.iter().any(|it| own.eq_ignore_ascii_case(it)))
}

/// The finished archives directly in `dir`. A damaged one may be known only by its name.
pub fn archives_in(fs: &dyn Fs, dir: &Path) -> Vec<PathBuf> {
    let mut paths = fs.list(dir).unwrap_or_default();
    paths.retain(|path| {
        fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File)
            && !is_unfinished(path)
            && (is_named_as_tar(path) || begins_as_backup(fs, path))
    });
    paths.sort();
    paths
}

/// Whether `path` is still being written, or was set aside as `.failed` or `.failed.2`.
pub(crate) fn is_unfinished(path: &Path) -> bool {
    ends_in(path, &["partial", "failed"])
        || ends_in(&path.with_extension(""), &["failed"]) && !is_named_as_tar(path)
}

/// Refuses `-` as the name of a log, a directory or a report. `context` is that of this target.
pub fn refuse_standard_output(context: Context) -> Result<()> {
    if context.path.as_os_str() != "-" {
        return Ok(());
    }
    let new = unused_name(context.fs.as_ref(), Path::new("new"), "");
    let message = "- stands for standard output, but this target must be a path on disk";
    Err(Failure::new(Kind::Refused, message)
        .command(context.replacing(&[(&context.path, &[&new])])))
}

/// Refuses a `dest` that `backup` cannot write. `context` is that of the argument that led to `dest`.
pub fn refuse_false_promise(context: &Context, source: &Path, dest: &Path) -> Result<()> {
    let (fs, is_dry_run) = (context.fs.as_ref(), context.has("dry-run"));
    let refused = |why: &str| Failure::new(Kind::Refused, format!("{}: {why}", words::path(dest)));
    let again = |archive: &Path| context.replacing(&[(&context.path, &[archive])]);
    if ["/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].iter().any(|it| dest.as_os_str() == *it) {
        let why = "to write to standard output, use - as the archive name";
        return Err(refused(why).command(again("-".as_ref())));
    }
    if Pipe::is_at(dest) {
        let why = "this is a pipe. To write to a pipe, use - as the archive name";
        // Its reader would take the empty output of a dry run for an archive.
        let to_stdout = again("-".as_ref());
        let command = if is_dry_run { to_stdout.into() } else { to_stdout.into_file(dest) };
        return Err(refused(why).command(command));
    }
    if fs.metadata(dest).is_ok_and(|it| it.kind == FileKind::Other) {
        let why = "this is a device or a socket, but an archive must be written to a new file";
        return Err(refused(why).command(again(&archive_for(fs, source))));
    }
    let Some(detour) = Detour::to(fs, source, dest) else { return Ok(()) };
    let why = match upload_to(fs, dest) {
        Some(_) => {
            "this path is on another machine, but raftlog writes only local files (if a local name \
             contains a colon, put ./ in front of it)"
                .to_owned()
        }
        None => format!(
            "raftlog does not write .{} files, only unencrypted .tar, .tar.gz and .tar.zst \
             archives",
            dest.extension().unwrap_or_default().to_ascii_lowercase().display()
        ),
    };
    let backup = again(&detour.archive);
    Err(refused(&why).hints(detour.steps(backup, is_dry_run)))
}

/// The way to a target that raftlog cannot write: a new local archive, and then other programs. In a
/// pipe, they would also run after a failed backup, and replace a good archive with an empty one.
pub struct Detour {
    /// Where the archive is written.
    pub archive: PathBuf,
    /// The file that `commands` have made so far.
    result: PathBuf,
    commands: Vec<ShellCommand>,
    cautions: Vec<String>,
}

impl Detour {
    /// `None` if raftlog can write `dest` itself.
    pub fn to(fs: &dyn Fs, source: &Path, dest: &Path) -> Option<Detour> {
        let Some((program, name)) = upload_to(fs, dest) else {
            return Detour::to_file(fs, source, dest);
        };
        let local = near(source, &name);
        let mut detour = Detour::to_file(fs, source, &local)
            .unwrap_or_else(|| Detour::by(free_archive(fs, &local)));
        detour.commands.push(shell(program).argument(&detour.result).argument(dest));
        detour.cautions.push("the upload overwrites any remote file with the same name".to_owned());
        Some(detour)
    }

    fn by(archive: PathBuf) -> Detour {
        Detour { result: archive.clone(), archive, commands: Vec::new(), cautions: Vec::new() }
    }

    fn to_file(fs: &dyn Fs, source: &Path, dest: &Path) -> Option<Detour> {
        let is_among = |endings: &[&str]| ends_in(dest, endings);
        if let Some((endings, program)) = COMPRESSORS.iter().find(|(ends, _)| is_among(ends)) {
            let mut detour = Detour::by(unused_name(fs, &stem_of(dest), ".tar"));
            detour.commands.push(shell(program).argument(&detour.archive));
            detour.result = with_suffix(&detour.archive, &format!(".{}", endings.first()?));
            return Some(detour);
        }
        if let Some((_, filter)) = FILTERS.iter().find(|(endings, _)| is_among(endings)) {
            // The directory of `dest` may be no place for an unencrypted archive.
            let mut detour =
                Detour::by(free_archive(fs, &near(source, dest.file_stem()?.as_ref())));
            detour.result = unused_name(fs, dest, "");
            detour
                .commands
                .push(shell(filter).text("<").argument(&detour.archive).into_file(&detour.result));
            let plain = quoted_path(&detour.archive);
            detour.cautions.push(format!("{plain} is not encrypted, so remove it afterwards"));
            return Some(detour);
        }
        is_among(&OTHER_ARCHIVES).then(|| Detour::by(unused_name(fs, &stem_of(dest), ".tar.gz")))
    }

    /// What to know, and then the whole command. `backup` is the one that writes the archive.
    pub fn steps(self, backup: Invocation, is_dry_run: bool) -> Vec<Step> {
        if is_dry_run || self.commands.is_empty() {
            return vec![Step::run(backup)];
        }
        let warned = "if backup exits with 3, the archive was still written: read the warnings, \
                      then run the rest of the line yourself";
        let command = Step::run(ShellCommand::from(backup).and(ShellCommand::all(self.commands)));
        self.cautions.into_iter().map(Step::say).chain([Step::say(warned), command]).collect()
    }
}

/// If `dest` is on another machine: the command that uploads a file, and a name for that file.
fn upload_to(fs: &dyn Fs, dest: &Path) -> Option<(&'static str, PathBuf)> {
    let name = dest.to_string_lossy();
    let has_local_directory = name.contains('/') && fs.metadata(parent_of(dest)).is_ok();
    let (before, after) = place_of(&name).filter(|_| !has_local_directory)?;
    let program = match (before, after.starts_with("//")) {
        ("s3", true) => "aws s3 cp",
        ("gs", true) => "gcloud storage cp",
        (_, true) => "curl --fail --upload-file",
        (_, false) => "scp",
    };
    // With a colon, the local name would be taken for a host too.
    let file = Path::new(after).file_name().unwrap_or("backup".as_ref());
    Some((program, file.to_string_lossy().replace(':', "-").into()))
}

/// `name` in the current directory, unless that is inside `source`.
fn near(source: &Path, name: &Path) -> PathBuf {
    subject_name(source).with_file_name(name)
}

/// A free name like `wanted` that says what the archive is.
fn free_archive(fs: &dyn Fs, wanted: &Path) -> PathBuf {
    unused_name(fs, wanted, if ends_in(wanted, &OWN_ARCHIVES) { "" } else { ".tar.gz" })
}

/// A free name for a backup of `source`.
pub fn archive_for(fs: &dyn Fs, source: &Path) -> PathBuf {
    unused_name(fs, &subject_name(source), ".tar.gz")
}

/// `b` for `b.zip` or `b.tar.xz`.
fn stem_of(archive: &Path) -> PathBuf {
    let stem = archive.with_extension("");
    if stem.extension().is_some_and(|end| end == "tar") { stem.with_extension("") } else { stem }
}

/// As [`refuse_false_promise`], for a log or a directory. `host:name` may be the name of a node, so only
/// what cannot be meant as a local name is refused.
pub fn refuse_false_promise_of_log(fs: &dyn Fs, dest: &Path) -> Result<()> {
    let name = dest.to_string_lossy();
    let is_remote = place_of(&name).is_some_and(|(before, after)| {
        before.contains('@') || after.starts_with('/') && fs.metadata(parent_of(dest)).is_err()
    });
    let ending = dest.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let why = match is_remote {
        true => "this path is on another machine, but raftlog writes only local files",
        false if ENCRYPTED.contains(&&*ending) => {
            "this file extension implies encryption, but raftlog does not encrypt"
        }
        false => return Ok(()),
    };
    let failure = Failure::new(Kind::Refused, format!("{}: {why}", words::path(dest)));
    let plain = "write to an ordinary local path; `raftlog backup NEW -` can then pipe the result \
                 to another program";
    Err(failure.hint(plain).hint(PIPEFAIL))
}

/// Splits `host:path` and `scheme://path`, as scp does. A time of day in a name is no such colon.
fn place_of(name: &str) -> Option<(&str, &str)> {
    let (before, after) = name.split_once(':').filter(|(before, _)| !before.contains('/'))?;
    // Two digits on either side, and no third: `db01:20261226.tgz` is on a host.
    let digits = |text: &mut dyn Iterator<Item = u8>| text.take_while(u8::is_ascii_digit).count();
    let is_time = digits(&mut before.bytes().rev()) >= 2 && digits(&mut after.bytes()) == 2;
    (before.contains('@') || !is_time && !before.is_empty()).then_some((before, after))
}
