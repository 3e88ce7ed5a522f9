//! Dgraph. An Alpha holds data in `p` and its log in `w`. A Zero coordinates them, and has only `zw`.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::api::{fault_with_expected, place_of};
use crate::formats::dgraph::{GROUP_ID_KEY, LOG_OF_ALPHA, node};
use crate::servers::releases::{LogStore, Release, Releases, Server as Facts};
use crate::servers::{Commands, Description, Recognition, Server, Site};
use raftlog_model::remedy::{Remedies, Remedy};
use raftlog_model::{Code, Fault, LogState, Severity};
use raftlog_vfs::Fs;

static ALPHA: Facts = Facts {
    name: "Dgraph Alpha",
    stores: &[LogStore {
        format: Format::Dgraph,
        releases: Releases::From(Release(20, 11, 0)),
        opened: "by a Dgraph Alpha; its data is in p, and the log alone restores nothing",
        configure: "",
    }],
    ..ZERO
};

static ZERO: Facts = Facts {
    name: "Dgraph Zero",
    stores: &[LogStore {
        format: Format::Dgraph,
        releases: Releases::From(Release(20, 11, 0)),
        opened: "by a Dgraph Zero",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: None,
    source: "raftwal of Dgraph 20.11 to 25.4; Dgraph 25.3.8 was run",
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dgraph {
    Alpha,
    Zero,
}

impl Dgraph {
    /// The Zeros are group 0.
    fn of_group(group: u64) -> Dgraph {
        if group == 0 { Dgraph::Zero } else { Dgraph::Alpha }
    }
}

impl Server for Dgraph {
    fn facts(&self) -> &'static Facts {
        match self {
            Dgraph::Alpha => &ALPHA,
            Dgraph::Zero => &ZERO,
        }
    }

    fn opens(&self, format: Format, store: &Path) -> bool {
        let name = if *self == Dgraph::Alpha { LOG_OF_ALPHA } else { "zw" };
        format == Format::Dgraph && store.ends_with(name)
    }

    fn data_dir(&self, format: Format, store: &Path) -> Option<PathBuf> {
        store.parent().filter(|_| self.opens(format, store)).map(Path::to_owned)
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        if site.format != Format::Dgraph {
            return None;
        }
        match node(site.fs, site.store) {
            Some((node, group)) => (Dgraph::of_group(group) == *self).then(|| Recognition {
                evidence: "the group in wal.meta",
                node: Some(node.to_string()),
            }),
            None => {
                self.opens(site.format, site.store).then(|| Recognition::by("the name of the log"))
            }
        }
    }

    fn wrote_state(&self, state: &LogState) -> bool {
        let group = state.stable.get(GROUP_ID_KEY).and_then(|value| value.as_u64());
        group.map(Dgraph::of_group) == Some(*self)
    }

    fn mismatch(
        &self,
        fs: &dyn Fs,
        description: &Description,
        log: Commands<'_>,
        remedies: &Remedies,
    ) -> Option<Fault> {
        let data = fs.list(&description.store.with_file_name("p")).ok()?;
        let has_data = data.iter().any(|file| file.extension().is_some_and(|end| end == "sst"));
        let message = "the log has no entry, but p has data. Unless that comes from a bulk load just \
                       now, the log was made anew: Zero gives this node its old id back, and it \
                       returns without its entries and its vote";
        let fault = fault_with_expected(Code::R119, message, "a log with entries", None);
        let fault = fault.at(place_of(&description.store)).as_severity(Severity::Warning);
        (*self == Dgraph::Alpha && has_data && log.is_new())
            .then(|| remedies.note(fault, Remedy::RebuildReplica))
    }

    fn unread(&self) -> &'static [&'static str] {
        &["its Badger database", "the contents of its entries, which have no checksums"]
    }

    fn missing_log(&self, log: &Path) -> Option<(Fault, Remedy)> {
        let message = "the log is missing: a Dgraph Alpha keeps it in this directory, unless --wal \
                       names another one. If the log is on a disk of its own, mount it. Do not start \
                       the server without its log: it would begin an empty log and forget its vote";
        let fault = fault_with_expected(Code::R119, message, "a Raft log", None).at(place_of(log));
        let remedy = Remedy::KeepAndRejoin { survivor: None };
        log.ends_with(LOG_OF_ALPHA).then_some((fault, remedy))
    }
}

/// Where an Alpha whose data is the Badger database `data` has lost its log.
pub(crate) fn lost_alpha_log(fs: &dyn Fs, data: &Path) -> Option<PathBuf> {
    let log = data.with_file_name(LOG_OF_ALPHA);
    (data.ends_with("p") && fs.metadata(&log).is_err()).then_some(log)
}
