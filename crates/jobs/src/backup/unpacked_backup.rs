//! Checks a backup that `tar` has unpacked against its manifest.

use std::io;
use std::path::Path;

use raftlog_model::event::{Observer, Phase};
use raftlog_model::{Code, FaultKind, Finding, Findings, Place};
use raftlog_vfs::{FileKind, Fs, OpenMode};

use crate::archive::{BLOCK_BYTES, ContentDigester, Digester};
use crate::backup::codec::{self, Refusal};
use crate::backup::content::read_parts;
use crate::backup::manifest::{DATA_NAME, FileLine, MANIFEST_BYTES_MAX, MANIFEST_NAME};
use crate::backup::progress::Progress;
use crate::backup::{Error, io_error};

/// Compares the files in `dir` with the manifest in it. Finds nothing unless `dir` is a backup.
pub(crate) fn check_unpacked(
    fs: &dyn Fs,
    dir: &Path,
    observer: &mut dyn Observer,
) -> Result<Findings, Error> {
    let (mut findings, path) = (Findings::default(), dir.join(MANIFEST_NAME));
    let manifest = fs.metadata(&path).ok().filter(|found| found.kind == FileKind::File);
    let size_bytes = manifest.map(|found| found.size_bytes);
    let has_data = fs.metadata(&dir.join(DATA_NAME)).is_ok();
    let Some(size_bytes) = size_bytes.filter(|size| has_data && *size <= MANIFEST_BYTES_MAX) else {
        return Ok(findings);
    };
    let mut bytes = vec![0; usize::try_from(size_bytes).unwrap_or_default()];
    let file = fs.open(&path, OpenMode::Read).map_err(io_error("open", &path))?;
    file.read_at(0, &mut bytes).map_err(io_error("read", &path))?;
    let at = |path: &Path, len_bytes| Place { file: path.into(), offset_bytes: 0, len_bytes };
    let manifest = match codec::decode(&bytes) {
        Ok(manifest) => manifest,
        Err(refusal) => {
            let why = match refusal {
                Refusal::Fault(kind) => kind.to_string(),
                Refusal::Version(version) => format!("it has version {version}"),
            };
            let found = format!("the files were not checked against {MANIFEST_NAME}: {why}");
            findings.push(
                Finding::new(Code::STRAY_FILES, FaultKind::Note { found })
                    .at(at(&path, size_bytes)),
            );
            return Ok(findings);
        }
    };
    let mut progress = Progress::new(observer, Phase::Verifying);
    progress.begin(Some(manifest.total_bytes()))?;
    let mut buffer = vec![0; BLOCK_BYTES];
    for line in &manifest.files {
        let path = dir.join(&line.path);
        let found = difference(fs, &path, line, (&mut buffer, &mut progress))?;
        findings.extend(
            found.map(|kind| Finding::new(Code::DAMAGE, kind).at(at(&path, line.size_bytes))),
        );
    }
    progress.finish()?;
    Ok(findings)
}

fn difference(
    fs: &dyn Fs,
    path: &Path,
    line: &FileLine,
    (buffer, progress): (&mut [u8], &mut Progress<'_>),
) -> Result<Option<FaultKind>, Error> {
    let file = match fs.open(path, OpenMode::Read) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let name = line.path.clone();
            return Ok(Some(FaultKind::Missing { what: "of the files in the manifest,", name }));
        }
        file => file.map_err(io_error("open", path))?,
    };
    let (expected, found) = (line.size_bytes, file.size().map_err(io_error("access", path))?);
    if found != expected {
        return Ok(Some(FaultKind::Count {
            what: "bytes of a file in the manifest",
            expected,
            found,
        }));
    }
    let is_sparse = line.stored_bytes.is_some();
    let mut digests = ContentDigester::new(Digester::full, !is_sparse, is_sparse);
    read_parts(file.as_ref(), path, (found, None), buffer, &mut |part| {
        progress.advance(part.add_to(&mut digests))
    })?;
    let (whole, stored) = digests.finish();
    let found = whole.or(stored).and_then(|digest| digest.sha256).map(|sha| sha.to_string());
    let (what, expected) = ("a file that the manifest lists", line.sha256.clone());
    Ok(found.filter(|found| *found != expected).map(|found| FaultKind::Checksum {
        what,
        expected,
        found,
    }))
}
