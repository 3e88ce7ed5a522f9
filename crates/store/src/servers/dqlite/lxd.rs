//! The files that LXD reads at its start, besides those of dqlite.

use std::path::Path;

use crate::servers::beside::{do_without, is_damaged_sqlite, read, refused};
use crate::servers::pem::Pem;
use crate::servers::{Commands, Recognised};
use raftlog_model::Finding;
use raftlog_vfs::Fs;

/// LXD's own directory, if that was named.
pub(super) fn top(node: &Recognised) -> Option<&Path> {
    node.store.parent()?.parent().filter(|top| top.starts_with(&node.path))
}

pub(super) fn certificate(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let top = top(node)?;
    let mut pair = Vec::from(["server.crt", "server.key"].map(|name| top.join(name)));
    pair.retain(|file| fs.metadata(file).is_ok());
    let is_damaged =
        |file: &&std::path::PathBuf| read(fs, file).is_some_and(|it| Pem::read(&it).is_none());
    // It makes a new pair if one of the two is missing.
    let damaged = pair.iter().find(is_damaged).filter(|_| pair.len() == 2)?;
    let then = "Without the key and the certificate, LXD generates new ones, which its clients \
        and its cluster must be told to trust";
    let finding = refused(damaged, "this file is empty or damaged, so LXD exits");
    Some(finding.with_remedy(do_without(&pair, &[then])))
}

pub(super) fn local_database(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let file = top(node)?.join("database/local.db");
    let then =
        "Without it, LXD starts with its data, but this machine's addresses must be set again";
    is_damaged_sqlite(fs, &file).then(|| {
        refused(&file, "this database is damaged, so LXD exits")
            .with_remedy(do_without(std::slice::from_ref(&file), &[then]))
    })
}
