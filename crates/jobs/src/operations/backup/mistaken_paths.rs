//! Refuses a source and a target that the operator has probably confused, and suggests the right command.

use std::path::Path;

use raftlog_store::open::recognise;
use raftlog_store::{Found, OpenOptions, servers, unused_name};

use crate::advice::Step;
use crate::advice::names::beside;
use crate::backup::{self, is_named_as_tar};
use crate::failure::{Failure, Kind, Result, on_member_of};
use crate::session::Session;
use crate::session::destination::{archives_in, is_new_archive};
use crate::session::opening::is_stream;
use crate::words;

pub(super) fn refuse_mistaken_paths(session: &Session, path: &Path, dest: &Path) -> Result<()> {
    refuse_store_without_log(session, path)?;
    refuse_standard_input(session, path, dest)?;
    // The other mistakes put an existing path in place of the archive.
    let Ok(real_dest) = session.fs.canonicalize(dest) else { return Ok(()) };
    if is_stream(dest) {
        return Ok(());
    }
    refuse_swapped_paths(session, path, dest)?;
    refuse_target_in_other_node(session, path, dest, &real_dest)
}

/// Refuses etcd's key-value store, which looks like a complete backup but is only a part of a node.
fn refuse_store_without_log(session: &Session, path: &Path) -> Result<()> {
    let Some(again) = on_member_of(path, &session.context(path)) else { return Ok(()) };
    let message = format!(
        "{}: this is the key-value store of an etcd member, without its log",
        words::path(path)
    );
    let step = Step::both("back up the whole data directory", again);
    Err(Failure::new(Kind::Refused, message).hints([step]))
}

fn refuse_standard_input(session: &Session, path: &Path, dest: &Path) -> Result<()> {
    if !is_stream(path) {
        return Ok(());
    }
    let message = "backup reads the files of a node, and cannot read them from standard input";
    let failure = Failure::new(Kind::NotFound, message);
    if !dest.is_dir() {
        return Err(failure.hint("specify the data directory or the log as the source"));
    }
    let swapped = session.context(path).replacing(&[(path, &[dest]), (dest, &[path])]);
    Err(failure.hint("the source comes first:").command(swapped))
}

/// Refuses the argument order of `tar`, which names the archive first.
fn refuse_swapped_paths(session: &Session, path: &Path, dest: &Path) -> Result<()> {
    let fs = session.fs.as_ref();
    let swapped = |kind, what: &str| {
        let archive = if path.is_dir() { path.to_owned() } else { unused_name(fs, path, "") };
        Failure::new(kind, format!("{}: {what}", words::path(path)))
            .hint("the source comes first:")
            .command(session.context(path).replacing(&[(path, &[dest]), (dest, &[&archive])]))
    };
    if is_new_archive(path) {
        return Err(swapped(Kind::NotFound, "no such file or directory"));
    }
    let is_store = |path: &Path| {
        matches!(recognise(&session.fs, path, &OpenOptions::default()), Ok(Found::Store(_)))
    };
    if is_for_archives(session, path) && !is_store(path) && is_store(dest) {
        let what = if path.is_dir() { "this contains no Raft log" } else { "this is an archive" };
        return Err(swapped(Kind::Refused, what));
    }
    Ok(())
}

/// Refuses a directory of a second node as the target. `real_dest` is the canonical path of `dest`.
fn refuse_target_in_other_node(
    session: &Session,
    path: &Path,
    dest: &Path,
    real_dest: &Path,
) -> Result<()> {
    let fs = session.fs.as_ref();
    let Ok(source) = fs.canonicalize(path) else { return Ok(()) };
    // The job itself refuses a target inside its source.
    if !real_dest.is_dir() || real_dest.starts_with(&source) {
        return Ok(());
    }
    // Recognising a directory searches it, so only the likely directories above the target are tried.
    let above = real_dest.ancestors().skip(1).filter(|dir| is_named_like_home(dir));
    let mut dirs = std::iter::once(real_dest).chain(above).filter(|dir| !source.starts_with(dir));
    if dirs.any(|dir| belongs_to_node(session, dir)) {
        let message = format!(
            "{}: this directory belongs to a node, so an archive must not be written there",
            words::path(dest)
        );
        let failure = Failure::new(Kind::Refused, message).hint("back up one node at a time:");
        let archive = unused_name(fs, &beside(path), ".tar.gz");
        return Err(failure.command(session.context(path).replacing(&[(dest, &[&archive])])));
    }
    Ok(())
}

/// Whether `path` is an archive, or a directory with nothing but archives.
fn is_for_archives(session: &Session, path: &Path) -> bool {
    let fs = session.fs.as_ref();
    match fs.list(path) {
        Ok(names) => names.len() == archives_in(fs, path).len(),
        Err(_) => path.is_file() && (is_named_as_tar(path) || backup::begins_as_backup(fs, path)),
    }
}

/// Whether some server has a folder of this name on the way to its log.
fn is_named_like_home(dir: &Path) -> bool {
    let mut homes = servers::all().flat_map(|server| server.log.homes);
    homes.any(|home| Path::new(home.path).iter().any(|name| dir.ends_with(name)))
}

fn belongs_to_node(session: &Session, dir: &Path) -> bool {
    let Ok(Found::Store(found)) = recognise(&session.fs, dir, &OpenOptions::default()) else {
        return false;
    };
    let is_in_node = found.data_dir.as_ref().is_some_and(|node| dir.starts_with(node));
    found.store == dir || (found.ownership.is_some() && is_in_node)
}
