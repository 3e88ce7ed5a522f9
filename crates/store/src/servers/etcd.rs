//! etcd. It keeps its log in `member/wal`. The log begins where etcd's packages choose to start, so the
//! format's reader checks `member/snap` too.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::formats::etcd_wal::{CLUSTER_ID_KEY, REFUSALS, sound_or_damaged_store};
use crate::servers::releases::{LogStore, Release, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom};
use crate::servers::{Recognition, Recovery, RequestTypes, Server, Site};
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{Code, LogState};
use raftlog_vfs::{Fs, parent_of};

static FACTS: Facts = Facts {
    name: "etcd",
    stores: &[LogStore {
        format: Format::EtcdWal,
        releases: Releases::All,
        opened: "by etcd",
        configure: "",
    }],
    otherwise: "by nobody: etcd would begin an empty log, as a new member",
    both: "",
    peers: None,
    refuses: REFUSALS,
    lock_wait_s: None,
    source: "server/storage/wal; etcd 3.5.6, 3.6.14 and 3.7.1 were run on such directories",
};

/// From the fields of `InternalRaftRequest` in `api/etcdserverpb/raft_internal.proto`, where each
/// field is annotated with its release.
const REQUESTS: &[RequestTypes] = &[
    (11..=11, Release(3, 4, 0)),
    (1013..=1013, Release(3, 5, 0)),
    (1300..=1302, Release(3, 5, 0)),
    (9900..=9900, Release(3, 6, 0)),
];

pub(super) struct Etcd;

impl Server for Etcd {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("etcd")
    }

    fn opens(&self, format: Format, store: &Path) -> bool {
        format == Format::EtcdWal && store.ends_with("wal")
    }

    /// The path decides, whatever the format: a log that was converted by mistake may be there.
    fn data_dir(&self, _format: Format, store: &Path) -> Option<PathBuf> {
        store.parent()?.parent().filter(|_| store.ends_with("member/wal")).map(Path::to_owned)
    }

    fn raft_state(&self) -> &'static [&'static str] {
        &["member/wal"]
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        match site.format {
            Format::EtcdWal => Some(Recognition::by("the log is in etcd's format")),
            _ => site
                .store
                .ends_with("member/wal")
                .then(|| Recognition::by("the log is in member/wal")),
        }
    }

    fn wrote_state(&self, state: &LogState) -> bool {
        state.stable.contains_key(CLUSTER_ID_KEY)
    }

    fn expected_log(&self, own_name: &str, has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        (own_name == "member" && has("snap")).then_some("wal")
    }

    /// The key-value store `db`, and damaged snapshots, which etcd has renamed to `*.broken`.
    fn check_also_covers(&self, format: Format, store: &Path, path: &Path) -> bool {
        let is_known = path.ends_with("db") || path.extension().is_some_and(|end| end == "broken");
        self.opens(format, store)
            && is_known
            && path.parent() == Some(parent_of(store).join("snap").as_path())
    }

    fn rejoin(&self, rejoin: Rejoin) -> Remedy {
        match rejoin.is_only_voter {
            Some(true) => Remedy::Rejoin(rejoin),
            Some(false) | None => Remedy::AddMemberAgain,
        }
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        let is_in_store = symptom.file_name() == "db";
        Some(match (symptom.fault.code, symptom.is_error(), symptom.remedy) {
            (
                Code::R109 | Code::R118,
                true,
                Some(Remedy::RestoreFile(..) | Remedy::MoveAway(..)),
            ) => Effect::Refuses,
            // It sets a damaged file aside, and takes an older one or the whole log.
            (Code::R109, ..) => Effect::Harmless,
            (Code::R119, true, _) if is_in_store => Effect::Fails,
            (
                Code::R101 | Code::R105 | Code::R107 | Code::R115 | Code::R116 | Code::R118,
                true,
                _,
            ) => Effect::Fails,
            (Code::R114, false, _) => Effect::Torn,
            (Code::R117, false, _) if symptom.is_below("snap") => Effect::Harmless,
            _ => Effect::Unknown,
        })
    }

    fn unread(&self) -> &'static [&'static str] {
        &[]
    }

    fn harmless(&self) -> &'static [&'static str] {
        &["the values in db, which have no checksums"]
    }

    fn recovery(&self) -> Option<Recovery> {
        Some(Recovery::ForceNewCluster)
    }

    fn snapshot_command(&self) -> Option<&'static str> {
        Some("etcdctl snapshot save backup.snap")
    }

    fn request_types(&self) -> &'static [RequestTypes] {
        REQUESTS
    }
}

/// How the etcd member in `path`, whose log is lost or ends too early, gets a working directory.
/// `None` if it has no key-value store that says what it has applied.
pub fn member_from_store(fs: &dyn Fs, path: &Path) -> Option<Remedy> {
    let (found, applied) = sound_or_damaged_store(fs, path).ok()??;
    Some(match (found.members.as_slice(), found.restore) {
        ([only], Some(command)) => {
            let peer = only.address.clone();
            Remedy::MemberFromStore { command, store: found.database, peer, applied }
        }
        _ => Remedy::AddMemberAgain,
    })
}
