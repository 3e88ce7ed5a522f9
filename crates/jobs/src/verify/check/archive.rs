//! The check of an archive: a backup, a saved snapshot, or a packed data directory. Any of them may be
//! wrapped in a compressed file or in another archive.

use std::path::Path;
use std::sync::Arc;

use raftlog_model::remedy::Advice;
use raftlog_store::Found;
use raftlog_store::open::recognise;
use raftlog_vfs::Fs;

use super::Check;
use crate::backup::procedures::repack_as_file;
use crate::backup::{self, Checked, Foreign, Innermost};
use crate::verify::procedures::unpacking;
use crate::verify::{Problem, Report};

impl Check<'_> {
    /// Checks the innermost archive. If that holds a data directory, checks the node in it too.
    pub fn check_archive(&mut self, report: &mut Report) -> Result<(), Problem> {
        let Check { request, fs, path, .. } = *self;
        request.refuse_group_of_archive()?;
        let innermost =
            Innermost::of(fs, path, (request.level, request.scratch.as_path()), self.observer)?;
        report.set_provenance(innermost.provenance());
        let inner_path = innermost.path.clone();
        let is_wrapped = inner_path != path;
        // Removing the wrappers may already have unpacked the node.
        let is_unpacked = innermost.is_unpacked_node;
        let inner_fs = Arc::clone(&innermost.fs);

        let mut archive = innermost.verify(request.level, self.observer)?;
        if let Ok(metadata) = fs.metadata(path) {
            archive.archive_bytes = metadata.size_bytes;
        }
        if is_wrapped {
            self.record_wrapper(&inner_path, &mut archive, report);
        }
        let archive_findings = archive.all_findings();
        let is_directory = holds_directory(&archive);
        report.archive = Some(archive);

        if is_unpacked || is_directory {
            let node_fs = if is_unpacked {
                inner_fs
            } else {
                backup::unpacked(fs, path, self.observer).map_err(Problem::Unpacking)?
            };
            *report = self.check_node_inside(&node_fs, &inner_path, report.archive.take());
            let is_plain_tar_file = !is_unpacked && !is_wrapped && path != Path::new("-");
            advise_unpacking(report, &unpacking(path, is_plain_tar_file));
        }
        report.add(archive_findings);
        Ok(())
    }

    /// Records that `archive` is not the named file itself, but lies inside it at `inner_path`.
    fn record_wrapper(&self, inner_path: &Path, archive: &mut Checked, report: &mut Report) {
        report.is_wrapped = true;
        // The digest is not that of the named file.
        archive.sha256 = None;
        // A remedy for a snapshot needs the snapshot as a file of its own.
        if matches!(archive.foreign, Some(Foreign::Snapshot { .. })) {
            archive.findings.update(|finding| {
                if finding.advice.is_some() {
                    finding.advice = Some(repack_as_file(self.path));
                }
            });
        }
        if let Some(Found::Archive(evidence)) = &mut report.found {
            evidence.push(format!("read as {}", inner_path.display()));
        }
    }

    /// Checks the data directory that `fs` shows at `path`, and returns a new report about it.
    fn check_node_inside(
        &mut self,
        fs: &Arc<dyn Fs>,
        path: &Path,
        archive: Option<Checked>,
    ) -> Report {
        let Check { request, clock, .. } = *self;
        let mut check = Check { request, fs, clock, path, observer: self.observer };
        let mut report = Report { archive, ..Report::default() };
        let result = match recognise(fs, path, &request.open) {
            Ok(found) => check.check_store(found, &mut report),
            Err(error) => Err(error.into()),
        };
        check.finish(report, result)
    }
}

/// Files inside an archive can be neither fixed nor compacted, so `unpack` replaces all advice.
fn advise_unpacking(report: &mut Report, unpack: &Advice) {
    let replace = |advice: &mut Option<Advice>| {
        if advice.is_some() {
            *advice = Some(unpack.clone());
        }
    };
    report.findings.update(|finding| replace(&mut finding.advice));
    if let Some(start) = &mut report.start {
        replace(&mut start.advice);
        start.then.clear();
    }
    report.saving = None;
}

/// Whether `archive` is a directory that another program has packed, rather than a backup or a snapshot.
pub(in crate::verify) fn holds_directory(archive: &Checked) -> bool {
    matches!(archive.foreign, Some(Foreign::Tree { .. }))
}
