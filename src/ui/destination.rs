//! Refuses names for a target that promise what raftlog does not do: encryption, another
//! compression, or another machine. Also names a backup whose target is a directory.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::backup::{begins_as_backup, is_named_as_tar};
use crate::store::unused_name;
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::report::words;
use crate::ui::step::Step;
use crate::vfs::os::Pipe;
use crate::vfs::{FileKind, Fs, parent_of};

/// Endings, and the command that turns raftlog's output into such a file.
const FILTERS: [(&[&str], &str); 4] = [
    (&["age"], "age -r RECIPIENT"),
    (&["gpg", "pgp"], "gpg --encrypt -r RECIPIENT"),
    (&["asc"], "gpg --encrypt --armor -r RECIPIENT"),
    (&["enc", "aes"], "openssl enc -aes-256-cbc -pbkdf2"),
];
/// Endings, and the command that replaces a plain tar with such a file of the same mode.
const COMPRESSORS: [(&[&str], &str); 8] = [
    (&["xz", "txz"], "xz"),
    (&["bz2", "tbz2", "tbz"], "bzip2"),
    (&["lz4"], "lz4 -m --rm"),
    (&["lzma"], "lzma"),
    (&["lz"], "lzip"),
    (&["lzo"], "lzop -U"),
    (&["br"], "brotli --rm"),
    (&["z"], "compress"),
];
pub const PIPEFAIL: &str =
    "a pipe hides the exit code of a failed backup, unless the shell has `set -o pipefail`";
const ENCRYPTED: [&str; 6] = ["age", "gpg", "pgp", "asc", "enc", "aes"];
/// Archives that are not tar.
const OTHER_ARCHIVES: [&str; 3] = ["zip", "7z", "rar"];

/// A free name for the backup of `source` at the time `now`, if `dest` is a directory.
pub fn dated_name_in(fs: &dyn Fs, source: &Path, dest: &Path, now: Duration) -> Option<PathBuf> {
    /// Leaves room for the rest in the 255 bytes of a name.
    const CHARS_MAX: usize = 50;
    let is_directory = dest.as_os_str().as_encoded_bytes().ends_with(b"/")
        || fs.metadata(dest).is_ok_and(|it| it.kind == FileKind::Dir);
    if !is_directory || dest.as_os_str() == "-" {
        return None;
    }
    // `.` has no name of its own.
    let resolved = fs.canonicalize(source).unwrap_or_default();
    let name = source.file_name().or(resolved.file_name()).unwrap_or("backup".as_ref());
    let plain = |c: char| if c.is_alphanumeric() || ".-".contains(c) { c } else { '_' };
    let name = name.to_string_lossy();
    let name: String = name.trim_start_matches('.').chars().map(plain).take(CHARS_MAX).collect();
    let time = jiff::Timestamp::from_second(now.as_secs().try_into().ok()?).ok()?;
    let time = time.to_string().replace(['-', ':'], "");
    let numbered = |number| match number {
        1 => dest.join(format!("{name}-{time}.tar.gz")),
        _ => dest.join(format!("{name}-{time}_{number}.tar.gz")),
    };
    (1..u32::MAX).map(numbered).find(|path| fs.symlink_metadata(path).is_err())
}

/// Whether `path` does not exist, and is named like a backup.
pub fn is_new_archive(path: &Path) -> bool {
    const ENDINGS: [&str; 7] = ["tar", "gz", "tgz", "zst", "tzst", "snap", "snapshot"];
    path.extension().is_some_and(|own| ENDINGS.iter().any(|it| own.eq_ignore_ascii_case(it)))
        && !path.exists()
}

/// The finished archives directly in `dir`. A damaged one may be known only by its name.
pub fn archives_in(fs: &dyn Fs, dir: &Path) -> Vec<PathBuf> {
    let mut paths = fs.list(dir).unwrap_or_default();
    paths.retain(|path| {
        fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File)
            && !path.as_os_str().as_encoded_bytes().ends_with(b".partial")
            && (is_named_as_tar(path) || begins_as_backup(fs, path))
    });
    paths.sort();
    paths
}

/// Refuses `-` as the name of a log, a directory or a report. `context` is that of this target.
pub fn refuse_standard_output(mut context: Context) -> Result<()> {
    if context.path.as_os_str() != "-" {
        return Ok(());
    }
    let new = unused_name(context.fs.as_ref(), Path::new("new"), "");
    for word in context.arguments.iter_mut().rev() {
        let flag = word.to_str().and_then(|word| word.strip_suffix('-'));
        if let Some(flag) = flag.filter(|flag| flag.is_empty() || flag.ends_with('=')) {
            *word = format!("{flag}{}", new.display()).into();
            break;
        }
    }
    let message = "- stands for standard output, but this target needs a name on a disk";
    Err(Failure::new(Kind::Refused, message).command(context.command_line()))
}

pub fn refuse_false_promise(fs: &dyn Fs, source: &Path, dest: &Path) -> Result<()> {
    let (name, quoted) = (dest.to_string_lossy(), quoted_path(dest));
    let refused = |why: &str, rest: String| -> Result<()> {
        let failure = Failure::new(Kind::Refused, format!("{}: {why}", words::path(dest)))
            .command(format!("raftlog backup {} {rest}", quoted_path(source)));
        Err(if rest.starts_with("- |") { failure.hint(PIPEFAIL) } else { failure })
    };
    if ["/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].contains(&&*name) {
        return refused("for standard output, the name of the archive is -", "-".to_owned());
    }
    if Pipe::is_at(dest) {
        return refused(
            "this is a pipe. For those, the name of the archive is -",
            format!("- > {quoted}"),
        );
    }
    if fs.metadata(dest).is_ok_and(|it| it.kind == FileKind::Other) {
        let why = "this is a device or a socket, and an archive needs a new file";
        return refused(why, archive_for(source));
    }
    let has_local_directory = name.contains('/') && fs.metadata(parent_of(dest)).is_ok();
    if let Some((before, after)) = place_of(&name).filter(|_| !has_local_directory) {
        let upload = match (before, after.strip_prefix("//")) {
            ("s3", Some(_)) => format!("aws s3 cp - {quoted}"),
            ("gs", Some(_)) => format!("gcloud storage cp - {quoted}"),
            (_, Some(_)) => format!("curl --fail --upload-file - {quoted}"),
            (host, None) => {
                let command = format!("cat > {}", quoted_path(after.as_ref()));
                format!("ssh {} {}", quoted_path(host.as_ref()), quoted_path(command.as_ref()))
            }
        };
        let why = "this names another machine, but raftlog writes only local files (for a local name \
                   with a colon, begin with ./)";
        return refused(why, format!("- | {upload}")).map_err(|mut failure| {
            failure
                .hints
                .insert(0, Step::say("the next line overwrites a file of that name there"));
            failure
        });
    }
    let ending = dest.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let why =
        format!("raftlog does not write .{ending}, only .tar, .tar.gz and .tar.zst, unencrypted");
    if let Some((_, program)) = COMPRESSORS.iter().find(|(ends, _)| ends.contains(&&*ending)) {
        let tar = quoted_path(&unused_name(fs, &stem_of(dest), ".tar"));
        return refused(&why, format!("{tar} && {program} {tar}"));
    }
    match FILTERS.iter().find(|(endings, _)| endings.contains(&&*ending)) {
        // The shell would overwrite an earlier backup, even if this one failed.
        Some((_, filter)) => refused(&why, format!("- | {filter} > {}", new_path(dest, ""))),
        None if OTHER_ARCHIVES.contains(&&*ending) => {
            refused(&why, quoted_path(&unused_name(fs, &stem_of(dest), ".tar.gz")))
        }
        None => Ok(()),
    }
}

/// A free name for a backup of `source` in the current directory, quoted.
pub fn archive_for(source: &Path) -> String {
    new_path(source.file_name().map_or(Path::new("../backup"), Path::new), ".tar.gz")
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
        true => "this names another machine, but raftlog writes only local files",
        false if ENCRYPTED.contains(&&*ending) => {
            "this name promises encryption, but raftlog does not encrypt"
        }
        false => return Ok(()),
    };
    let failure = Failure::new(Kind::Refused, format!("{}: {why}", words::path(dest)));
    let plain =
        "write it under a plain local name; `raftlog backup NEW -` can then send it into any pipe";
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
