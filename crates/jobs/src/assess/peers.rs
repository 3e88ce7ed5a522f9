//! Finds the damaged nodes of a cluster that the other nodes can repair.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::assess::{Assessment, Means, Request};
use crate::event::Observer;
use crate::model::{LogIndex, Order};
use crate::vfs::{Clock, Fs};

/// A node whose recommended option takes entries from other nodes.
#[doc(hidden)]
pub struct PeerRepair {
    pub path: PathBuf,
    /// Has the other nodes as its bases.
    pub request: Request,
    pub assessment: Assessment,
}

impl Request {
    /// Assesses each of the `nodes` with the other `copies` as its bases. No repair drops
    /// an entry that a later one in the list needs. A node without findings is left out, unless
    /// `entries_differ`: without checksums, only the comparison shows a changed value.
    #[doc(hidden)]
    pub fn repairs_from_peers(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        nodes: &[&Path],
        copies: &[&Path],
        entries_differ: bool,
        observer: &mut dyn Observer,
    ) -> Vec<PeerRepair> {
        let mut repairs = Vec::new();
        for path in nodes {
            let bases = Vec::from_iter(copies.iter().filter(|it| *it != path).map(PathBuf::from));
            if bases.is_empty() {
                continue;
            }
            let request = Request { bases, ..self.clone() };
            let Ok(checked) = request.check(fs, clock, path, observer) else { continue };
            if !entries_differ
                && checked.report.problem.is_none()
                && checked.report.findings.is_sound()
            {
                continue;
            }
            let assessment = request.conclude(checked, None, clock, path, observer);
            let is_new_log = assessment
                .recommended()
                .is_some_and(|fix| matches!(fix.means, Means::Salvage) && fix.needs.is_empty());
            let is_completed = assessment.repaired().is_some_and(|it| {
                it.account.needs_bases
                    && (it.repair.holes_total == 0 || it.repair.holes_covered_to.is_some())
            });
            if is_new_log && is_completed {
                repairs.push(PeerRepair { path: path.to_path_buf(), request, assessment });
            }
        }
        // A new log may begin only at its snapshot.
        repairs.order_by_key(|it| {
            it.assessment.repaired().map(|it| it.repair.first_index.unwrap_or(LogIndex(u64::MAX)))
        });
        repairs
    }
}
