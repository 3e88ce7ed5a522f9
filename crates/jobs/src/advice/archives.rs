//! The steps for archives: where they are, and what to do with one that raftlog has not written.

use std::path::Path;
use std::sync::Arc;

use raftlog_model::Verb;
use raftlog_store::detect::Packing;
use raftlog_store::open::recognise;
use raftlog_store::{Found, OpenOptions};
use raftlog_vfs::{FileKind, Fs};

use crate::advice::names::new_path;
use crate::advice::{Flag, Invocation, Locations, ShellCommand, Step, Value, shell};
use crate::backup::{Exclusion, Foreign};

/// The command that unpacks the backup `archive` into the new directory `dir`.
pub fn restore_command(archive: impl Into<Value>, dir: &Path) -> Invocation {
    Invocation::new(Verb::Restore).argument(archive).argument(dir)
}

/// The command that unpacks the tar file `archive` into the new directory `dir`.
pub fn untar_command(archive: impl Into<Value>, dir: &Path) -> ShellCommand {
    shell("mkdir").argument(dir).and(shell("tar -xf").argument(archive).text("-C").argument(dir))
}

/// The flag with which `backup` leaves out exactly the path `below` its source.
pub fn exclude_flag(below: &Path) -> Flag {
    Flag::new("exclude", Value::Text(Exclusion::pattern_for(below).into()))
}

/// The command that checks the archives in `dir`, if it has any.
pub fn with_archives(fs: &Arc<dyn Fs>, dir: &Path) -> Option<Step> {
    let mut names = fs.list(dir).ok()?;
    // The shell's `*` leaves these out.
    names.retain(|it| !it.file_name().unwrap_or_default().as_encoded_bytes().starts_with(b"."));
    let is_archive = |path: &Path| {
        fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File)
            && matches!(recognise(fs, path, &OpenOptions::default()), Ok(Found::Archive(_)))
    };
    let archives = Vec::from_iter(names.iter().filter(|name| is_archive(name)));
    if archives.is_empty() {
        return None;
    }
    let verify = Invocation::new(Verb::Verify);
    let command = if archives.len() == names.len() {
        ShellCommand::from(verify.argument(dir.components().as_path())).suffix("/*")
    } else {
        verify.paths(&archives).into()
    };
    Some(Step::both("specify the archive files instead of their directory", command))
}

/// As [`foreign_hints`]. A file that is no archive may be a log.
pub fn hints_or_inspect(path: &Path, foreign: &Foreign, locations: &Locations) -> Vec<Step> {
    let hints = foreign_hints(path, foreign);
    if hints.is_empty() { vec![Step::run(locations.command(Verb::Inspect, path))] } else { hints }
}

/// What to do with an archive that raftlog did not write.
pub fn foreign_hints(path: &Path, foreign: &Foreign) -> Vec<Step> {
    let is_stream = path == Path::new("-");
    // The suggested commands read a file, so standard input must be saved to one first.
    let path = if is_stream { Path::new("FILE") } else { path };
    let verify = |path: &Path| Invocation::new(Verb::Verify).argument(path);
    if let Some(unpacker) = foreign.encryption().map(Packing::unpacker) {
        let stdin = Path::new("-");
        let piped = |then| Step::run(shell(unpacker).argument(path).text("|").running(then));
        return vec![piped(verify(stdin)), piped(restore_command(stdin, Path::new("NEW")))];
    }
    let restored = new_path(Path::new("restored"), "");
    let restore = foreign.servers().into_iter().filter_map(|server| {
        let saved = server.operation.saved?;
        let command = shell(saved.restore).argument(path);
        Some(match saved.directory_flag {
            Some(flag) => command.text(flag).argument(&restored),
            None => command,
        })
    });
    let unpacked = new_path(Path::new("unpacked"), "");
    match foreign {
        Foreign::Snapshot { sealed: true, .. } => restore
            .take(1)
            .map(|command| Step::both("restore it with the cluster's keys", command))
            .collect(),
        Foreign::Snapshot { .. } => {
            [Step::say("restore it with the program that saved it, using one of these commands:")]
                .into_iter()
                .chain(restore.map(Step::run))
                .collect()
        }
        Foreign::Etcd(_) => restore
            .map(Step::run)
            .chain([Step::say("with etcd 3.4 and older, use etcdctl instead of etcdutl")])
            .chain([Step::say(raftlog_store::etcd_wal::AFTER_GOING_BACK)])
            .collect(),
        Foreign::Tree { .. } => {
            vec![Step::run(untar_command(path, &unpacked).and(verify(&unpacked)))]
        }
        Foreign::Other { is_compressed: true, .. } => {
            let stem = path.file_stem().filter(|_| path.extension().is_some());
            let plain = stem.map_or(unpacked, |stem| new_path(stem.as_ref(), ""));
            let packing = match path.extension().and_then(|end| end.to_str()) {
                Some("zst") => Packing::Zstd,
                Some("xz") => Packing::Xz,
                Some("bz2") => Packing::Bzip2,
                _ => Packing::Gzip,
            };
            vec![Step::run(
                shell(packing.unpacker()).argument(path).into_file(&plain).and(verify(&plain)),
            )]
        }
        Foreign::Other { .. } if foreign.is_zip() => {
            vec![Step::run(shell("unzip").argument(path).text("-d").argument(unpacked))]
        }
        Foreign::Other { .. } if is_stream => {
            vec![Step::both("save the input to a file, and check that file", verify(path))]
        }
        Foreign::Other { .. } => Vec::new(),
    }
}
