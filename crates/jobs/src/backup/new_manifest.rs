//! Describes a locked source for the manifest of its backup.

use std::path::{Path, PathBuf};

use raftlog_store::journal::resolved;
use raftlog_store::target::privacy::guards_above;
use raftlog_vfs::Fs;

use crate::backup::digests::SourceFile;
use crate::backup::draft::{directory_line, file_line};
use crate::backup::links::Link;
use crate::backup::manifest::{
    LayoutNote, MANIFEST_VERSION, Manifest, Origin, PLAIN_VERSION, Tool, Verdict,
};
use crate::backup::source::LockedSource;
use crate::backup::{Error, MemberSearch, Provenance, Selection, io_error, own_paths};
use crate::node::Evidence;

/// The manifest of `source`, without the digests of its `files`.
pub(super) fn manifest_of(
    selection: &Selection,
    fs: &dyn Fs,
    source: &LockedSource,
    files: &[SourceFile],
    verdict: Verdict,
    provenance: &Provenance,
    created_unix_s: u64,
) -> Result<Manifest, Error> {
    let LockedSource { path, list, special, .. } = source;
    let description = source.public_description();
    let resolved = fs.canonicalize(path).map_err(io_error("resolve", path))?;
    let has_holes = files.iter().any(|file| file.extents.is_some());
    // `restore --in-place` relies on this id, so it must not be a guess.
    let proven = if provenance.member_by_name_only { None } else { provenance.member.clone() };
    let layout = description
        .ownership
        .as_ref()
        .map(|layout| LayoutNote { product: layout.server.id().to_owned(), node: proven });
    let mut original_paths = list.original_paths();
    original_paths
        .extend(special.renamed.iter().map(|(name, own)| (name.clone(), own_paths::encode(own))));
    let origin = provenance.host.clone().zip(provenance.path.clone());
    let mut manifest = Manifest {
        manifest_sha256: String::new(),
        manifest_version: if has_holes { MANIFEST_VERSION } else { PLAIN_VERSION },
        tool: Tool { name: "raftlog".to_owned(), version: env!("CARGO_PKG_VERSION").to_owned() },
        created_at: rfc3339(created_unix_s),
        created_unix_s,
        source: resolved.file_name().unwrap_or_default().to_string_lossy().into_owned(),
        format: description.format.as_str().to_owned(),
        evidence: description.evidence.clone(),
        layout,
        groups: source.groups()?,
        verdict,
        not_packed: special.not_packed.clone(),
        directories: list.directories.iter().map(|dir| directory_line(fs, dir)).collect(),
        files: files.iter().map(|file| file_line(fs, file)).collect(),
        origin: origin.map(|(host, path)| Origin { host, path }),
        live: selection.live.is_some(),
        excluded: selection.patterns(),
        original_paths,
        member: None,
        member_by_name_only: provenance.member_by_name_only,
        wal_dir: provenance.wal_dir.clone(),
        links: special.links.iter().map(Link::line).collect(),
        scope: provenance.scope.clone(),
        redb_layout: provenance.redb_layout.clone(),
        guards: guards_above(fs, path),
    };
    if source.description.is_none() {
        manifest.make_files_only();
    }
    if manifest.layout.as_ref().is_none_or(|layout| layout.node.is_none()) {
        manifest.member.clone_from(&provenance.member);
    }
    Ok(manifest)
}

/// Determines which node `source` is, and where it came from. `path` is as the operator has typed it.
pub(super) fn provenance_of(
    selection: &Selection,
    fs: &dyn Fs,
    source: &LockedSource,
    path: &Path,
    member_search: MemberSearch,
) -> Result<Provenance, Error> {
    let absolute: PathBuf = if path.iter().any(|name| name == "..") {
        resolved(fs, path)
    } else {
        std::path::absolute(path).map_err(io_error("resolve", path))?.components().collect()
    };
    let origin = |host| Origin { host, path: absolute.display().to_string() };
    let mut provenance = Provenance::at(selection.host.clone().map(origin));
    provenance.wal_dir = selection.wal_dir.as_ref().map(|dir| dir.display().to_string());
    provenance.scope.clone_from(&source.scope);
    provenance.redb_layout.clone_from(&source.redb_layout);
    provenance.excluded = selection.patterns();
    let Some(description) = &source.description else {
        provenance.files_only = true;
        return Ok(provenance);
    };
    provenance.member = description.ownership.as_ref().and_then(|layout| layout.node.clone());
    let is_of_node = description.ownership.is_some() || description.data_dir.is_some();
    let may_search_log = is_of_node && member_search == MemberSearch::AlsoInLog;
    if provenance.member.is_none()
        && may_search_log
        && let Some(identity) = source.identity()
    {
        provenance.member_by_name_only = identity.evidence == Evidence::Directory;
        provenance.member = Some(identity.id);
    }
    Ok(provenance)
}

fn rfc3339(unix_s: u64) -> String {
    i64::try_from(unix_s)
        .ok()
        .and_then(|seconds| jiff::Timestamp::from_second(seconds).ok())
        .map_or_else(|| format!("{unix_s} s after 1970"), |time| time.to_string())
}
