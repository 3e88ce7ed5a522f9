//! Opens a backup as if it were restored.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::{Observer, Phase};
use raftlog_store::{Level, StoreError};
use raftlog_vfs::view::{Shown, View, made_up};
use raftlog_vfs::{FileKind, Fs, Owner, VfsFile};

use crate::archive::{BLOCK_BYTES, Piece};
use crate::backup::check::file_input;
use crate::backup::manifest::{DATA_NAME, Manifest, Origin};
use crate::backup::progress::Progress;
use crate::backup::read::{becomes_hole, visit_files};
use crate::backup::{Error, Foreign, Innermost, Provenance, io_error, unpacked};

/// A backup that can be read.
#[non_exhaustive]
pub struct Mounted {
    /// The file system in which the archive is a directory.
    pub fs: Arc<dyn Fs>,
    /// What was backed up, in that directory.
    pub path: PathBuf,
    /// Where that was; `None` if the archive does not say.
    pub origin: Option<Origin>,
    /// Which node it is from; `None` for a tar archive that is no backup.
    pub provenance: Option<Provenance>,
    /// When that was, in seconds since 1970.
    pub made_unix_s: Option<u64>,
    /// Whether its server may have been running.
    pub is_live: bool,
    /// The recorded owners of the paths in `fs`.
    pub(crate) owners: BTreeMap<PathBuf, Owner>,
}

/// Verifies the archive at `path`, and unpacks it into a file without a name in `scratch`. A tar
/// archive that is no backup is unpacked into memory.
///
/// # Errors
/// As [`restore`](super::restore()).
pub fn mount(
    fs: &Arc<dyn Fs>,
    path: &Path,
    scratch: &Path,
    observer: &mut dyn Observer,
) -> Result<Mounted, Error> {
    mount_innermost(read_whole(fs, path, scratch, observer)?, scratch, observer)
}

/// As [`mount`], for a caller that needs a log.
///
/// # Errors
/// As [`mount`], and if the backup makes no claim about a log.
pub fn mount_log(
    fs: &Arc<dyn Fs>,
    path: &Path,
    scratch: &Path,
    observer: &mut dyn Observer,
) -> Result<Mounted, Error> {
    let innermost = read_whole(fs, path, scratch, observer)?;
    innermost.refuse_files_only(path)?;
    mount_innermost(innermost, scratch, observer)
}

impl Innermost {
    /// Refuses an intact backup that makes no claim about a log. The operator has named it `path`.
    pub(crate) fn refuse_files_only(&self, path: &Path) -> Result<(), Error> {
        let is_files_only = self.read.manifest.as_ref().is_some_and(Manifest::is_files_only);
        if !is_files_only || self.read.findings.errors() > 0 {
            return Ok(());
        }
        let what = "this backup has only files, and no log that raftlog can read".to_owned();
        let next_step = "verify the archive to check its files, or restore it to unpack them";
        let next_step = next_step.to_owned();
        Err(StoreError::Unsupported { path: path.to_owned(), what, next_step }.into())
    }
}

fn read_whole(
    fs: &Arc<dyn Fs>,
    path: &Path,
    scratch: &Path,
    observer: &mut dyn Observer,
) -> Result<Innermost, Error> {
    let innermost = Innermost::of(fs, path, (Level::Full, scratch), observer)?;
    // The usual error would lead to a server's command, which does not take the container.
    if let Some(snapshot) = innermost.snapshot().filter(|_| innermost.path != path) {
        let what = format!("it contains no log, only {}", snapshot.words());
        let next_step =
            "verify the file directly, or unpack it so that its server can restore it".to_owned();
        return Err(StoreError::Unsupported { path: path.to_owned(), what, next_step }.into());
    }
    Ok(innermost)
}

fn of_directory(fs: Arc<dyn Fs>, path: &Path) -> Mounted {
    // The name of the directory may say which node it is.
    let top = fs.list(path).ok().and_then(|names| <[PathBuf; 1]>::try_from(names).ok());
    Mounted {
        path: top.map_or(path.to_owned(), |[top]| top),
        fs,
        origin: None,
        provenance: None,
        made_unix_s: None,
        is_live: false,
        owners: BTreeMap::new(),
    }
}

/// The name of the directory above the source, as in `n1/dkron`, if it is the member's id. Some servers
/// record that id nowhere else.
fn parent_named_after_member(provenance: &Provenance) -> Option<&str> {
    let parent = Path::new(provenance.path.as_ref()?).parent()?.file_name()?;
    provenance.member.as_deref().filter(|member| parent == *member)
}

/// As [`mount`], for an archive that was read at [`Level::Full`].
pub(crate) fn mount_innermost(
    Innermost { fs, path, is_unpacked_node, read }: Innermost,
    scratch: &Path,
    observer: &mut dyn Observer,
) -> Result<Mounted, Error> {
    if is_unpacked_node {
        return Ok(of_directory(fs, &path));
    }
    let (fs, path) = (&fs, path.as_path());
    let input = || file_input(fs.as_ref(), path);
    let manifest = match (read.manifest, read.foreign) {
        (Some(manifest), _) if read.findings.errors() == 0 => manifest,
        (_, Some(Foreign::Tree { .. })) if read.findings.errors() == 0 => {
            return Ok(of_directory(unpacked(fs, path, observer)?, path));
        }
        (_, Some(foreign)) => return Err(Error::Foreign { path: path.to_owned(), foreign }),
        _ => return Err(Error::Damaged { path: path.to_owned(), findings: read.findings }),
    };
    let needed_bytes = manifest.stored_bytes().saturating_sub(read.zero_bytes);
    if let Ok(Some(free_bytes)) = fs.free_bytes(scratch)
        && free_bytes < needed_bytes
    {
        return Err(Error::NoSpace { path: scratch.join("copy"), needed_bytes, free_bytes });
    }
    let failed = || io_error("write a temporary copy into", scratch);
    let copy: Arc<dyn VfsFile> = fs.scratch_file(scratch).map_err(failed())?.into();
    let name = Path::new(&manifest.source).file_name().unwrap_or(DATA_NAME.as_ref());
    let above = read.provenance.as_ref().and_then(parent_named_after_member);
    let above = above.map_or(path.to_owned(), |name| path.join(name));
    let top = if manifest.directories.is_empty() { path.to_owned() } else { above.join(name) };
    let below = |name: &str| read.own_paths.below(&top, name);
    // No other file has the archive's inode as its device.
    let (_, inode) = fs.metadata(path).map_err(io_error("access", path))?.identity;
    let mut identities = (0..).map(|number| (!inode, number));
    let mut metadata =
        |kind, size_bytes| made_up(kind, size_bytes, identities.next().unwrap_or_default());
    let mut view = View::new(Arc::clone(fs));
    view.add_root(path).map_err(io_error("resolve", path))?;
    for dir in manifest.directories.iter().map(|line| below(&line.path)).chain([path.to_owned()]) {
        view.show(&dir, Shown::Dir(metadata(FileKind::Dir, 0)));
    }
    if top.starts_with(&above) && above != path {
        view.show(&above, Shown::Dir(metadata(FileKind::Dir, 0)));
    }
    for link in &read.links {
        view.show_link(&top.join(&link.below), metadata(FileKind::Link, 0), &link.target);
    }
    let mut progress = Progress::new(observer, Phase::Unpacking);
    progress.begin(Some(manifest.stored_bytes()))?;
    let (mut buffer, mut end) = (vec![0; BLOCK_BYTES], 0u64);
    let visited = visit_files(input()?, &manifest, &read.prefix, &mut |line, content| {
        let found = metadata(FileKind::File, line.size_bytes);
        view.show(&below(&line.path), Shown::File(found, Arc::clone(&copy), end));
        loop {
            match content.next(&mut buffer)? {
                Piece::End => return Ok(()),
                Piece::Hole(len_bytes) => end = end.saturating_add(len_bytes),
                Piece::Bytes(count) => {
                    let bytes = buffer.get(..count).unwrap_or_default();
                    if !becomes_hole(bytes) {
                        copy.write_at(end, bytes).map_err(failed())?;
                    }
                    end = end.saturating_add(count as u64);
                    progress.advance(count as u64)?;
                }
            }
        }
    })?;
    if visited != manifest.files.len() {
        let what = "the archive changed after it was verified".to_owned();
        return Err(Error::Changed { path: path.to_owned(), what });
    }
    copy.set_size(end).map_err(failed())?;
    progress.finish()?;
    let only_file = manifest.files.first().filter(|_| manifest.directories.is_empty());
    let path = only_file.map_or(top.clone(), |line| below(&line.path));
    let directories = manifest.directories.iter().map(|line| (&line.path, line.attributes()));
    let files = manifest.files.iter().map(|line| (&line.path, line.attributes()));
    let owners = directories.chain(files);
    let owners = owners.filter_map(|(name, it)| Some((below(name), it.ok()?.owner?))).collect();
    Ok(Mounted {
        owners,
        fs: Arc::new(view),
        path,
        origin: read.origin,
        provenance: read.provenance,
        made_unix_s: Some(manifest.created_unix_s),
        is_live: read.is_live,
    })
}
