//! Names of earlier releases, kept so that programs written for them still compile. Each module here
//! is re-exported where its names were.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, OpeningWatch, StoreError};
use crate::codec::ValueCodec;
use crate::formats::raft_engine::RaftEngineStore;
use crate::formats::raft_wal::RaftWalSalvage;
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::{FileLayout, RedbSalvage, RedbStore};
use crate::io::shell::quoted_path;
use crate::salvage::Salvaged;
use crate::servers::releases::{Refusal, Release, Server, Trouble};
use crate::servers::snapshots::{Checked, Snapshots};
use crate::servers::{Description, Layout, Product};
use crate::target::Target;
use raftlog_model::Remedy;
use raftlog_model::{
    Code, Dialect, EntryKind, Fault, LogId, LogIndex, LogState, SharedBytes, Term,
};
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{Fs, Held};

pub(crate) mod follow {
    pub use crate::api::follow::PollOutcome as Looked;
    pub use crate::open::not_followable;
}

pub(crate) mod codec {
    pub use crate::codec::{
        DecodedVote as VoteRead, LeaderIdForm as Leader, WalLeadingFields as WalBegin,
        convert_append_time as in_time_form, integer_fault as odd_integer,
        read_wal_extensions_len as wal_extensions, read_wal_leading_fields as wal_begin,
    };
}

pub(crate) mod etcd_snap {
    pub use crate::containers::etcd_snap::{
        read_without_checksum as head, verify_snap_file as prove,
    };
}

pub(crate) mod etcd_wal {
    pub use crate::formats::etcd_wal::{EtcdctlBackup as Saved, read_etcdctl_backup as saved};
}

pub(crate) mod redb {
    pub use crate::formats::redb::{
        UnrelatedFiles as Beside, name_pattern_of as family_of,
        uses_one_file_per_group as is_file_a_group,
    };
}

pub(crate) mod schemas {
    pub use crate::formats::redb::schemas::identified_by_codec as told_by;
}

pub(crate) mod open {
    pub use crate::open::{
        can_salvage as salvages, records_initial_members as names_first_members,
    };
}

pub(crate) mod salvage {
    pub use crate::salvage::{DatabaseAheadOfLog as Outrun, StateOrigin as StateTaken};
}

pub(crate) mod target {
    pub use crate::target::missing_owner as left_to_give;
}

pub(crate) mod root {
    pub use super::{NO_LOG_LEFT, rejoin};
    pub use crate::{
        MemberAndCluster as Whose, RecordRaftState as RecordSays, SpaceEstimator as Room,
    };
}

pub(crate) mod dgraph {
    use crate::Product;

    /// The kind of Dgraph server that wrote a log.
    pub fn product_of(state: &raftlog_model::LogState) -> Option<Product> {
        [Product::DgraphAlpha, Product::DgraphZero]
            .into_iter()
            .find(|one| one.rules().wrote_state(state))
    }
}

impl Format {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `can_be_followed`")]
    pub fn is_followed(self) -> bool {
        self.can_be_followed()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `repair_may_help_with`")]
    pub fn is_repaired_after(self, code: Code) -> bool {
        self.repair_may_help_with(code)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `why_not_smaller`")]
    pub fn stays_small(self) -> Option<&'static str> {
        self.why_not_smaller()
    }
}

impl Product {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `first_release_knowing`")]
    pub fn knows_request_from(self, number: u64) -> Option<Release> {
        self.first_release_knowing(number)
    }
}

impl RedbSalvage {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `file_layout`")]
    pub fn like(&self) -> FileLayout {
        self.file_layout()
    }
}

impl RedbStore {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `has_rows_outside_log`")]
    pub fn holds_others(&self) -> bool {
        self.has_rows_outside_log()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `file_layout`")]
    pub fn like(&self) -> FileLayout {
        self.file_layout()
    }
}

impl Salvaged {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `add_dropped`")]
    pub fn drop_piece(&mut self, fault: Fault) {
        self.add_dropped(fault);
    }
}

impl Server {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `missing_backend`")]
    pub fn lacks(&self, format: Format) -> Option<String> {
        self.missing_backend(format)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `refusal`")]
    pub fn refuses(&self, trouble: Trouble) -> Option<&'static Refusal> {
        self.refusal(trouble)
    }
}

impl ValueCodec {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `may_match_by_chance`")]
    pub fn is_weak(self) -> bool {
        self.may_match_by_chance()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `term_if_index_matches`")]
    pub fn proven_term(self, value: &[u8], key: LogIndex) -> Option<Term> {
        self.term_if_index_matches(value, key)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `term_and_kind_if_index_matches`")]
    pub fn proven_term_and_kind(self, value: &[u8], key: LogIndex) -> Option<(Term, EntryKind)> {
        self.term_and_kind_if_index_matches(value, key)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `membership_dialect`")]
    pub fn memberships(self) -> Dialect {
        self.membership_dialect()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `term_if_index_matches`")]
    pub fn proves(self, value: &[u8], key: LogIndex) -> Option<Term> {
        self.term_if_index_matches(value, key)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `term_and_kind_if_index_matches`")]
    pub fn proves_kind(self, value: &[u8], key: LogIndex) -> Option<(Term, EntryKind)> {
        self.term_and_kind_if_index_matches(value, key)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `encoded_command`")]
    pub fn command(self, id: LogId, text: &str) -> Option<(SharedBytes, SharedBytes)> {
        self.encoded_command(id, text)
    }
}

impl Schema {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `layout_for_new_log`")]
    pub fn layout_of_new(&self) -> crate::formats::redb::layout::Layout {
        self.layout_for_new_log()
    }
}

impl Checked {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `record_newest_in`")]
    pub fn complete(&self, state: &mut LogState) {
        self.record_newest_in(state)
    }
}

impl Target {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `with_permissions_of`")]
    pub fn in_place_of(self, source: &Path) -> Result<Target, StoreError> {
        self.with_permissions_of(source)
    }
}

impl Layout {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `used_by`")]
    pub fn opened(&self, store: &Path, format: Format) -> Option<&'static str> {
        self.used_by(store, format)
    }
}

impl StoreError {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `without_candidates`")]
    pub fn plain(self) -> StoreError {
        self.without_candidates()
    }
}

impl Snapshots {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_location_known`")]
    pub fn in_view(&self) -> bool {
        self.is_location_known()
    }
}

impl Description {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `why_same_node_as`")]
    pub fn is_doubled_by(&self, other: &Description) -> Option<&'static str> {
        self.why_same_node_as(other)
    }
}

impl RaftEngineStore {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `open_with_tikv_db`")]
    pub fn open_beside(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        db: Option<&Path>,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftEngineStore, StoreError> {
        Self::open_with_tikv_db(fs, dir, db, lock, watch)
    }
}

impl RaftWalSalvage {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `open_after_snapshot`")]
    pub fn open_behind(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        snapshot: Option<LogIndex>,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RaftWalSalvage, StoreError> {
        Self::open_after_snapshot(fs, dir, snapshot, lock)
    }
}

/// What to do if no part of a log is usable. Restoring a backup is safe only for a sole voter. In a
/// cluster, a restored node would have forgotten newer entries and votes.
pub const NO_LOG_LEFT: &str = "restore a backup if this is the only voter, or let the node join \
                               again when the others have a leader";

/// Returns advice on getting the node a working log again. The operator is never told to delete
/// anything, nor to move the data directory before the other nodes have a leader that can send a
/// new log. `is_only_voter` is `None` if unknown. `other_logs` are the other logs in the same data
/// directory.
pub fn rejoin(is_only_voter: Option<bool>, other_logs: &[PathBuf]) -> String {
    if let Some(other) = other_logs.first() {
        return format!(
            "Its data directory has another log, {}, which its server may use. Keep both logs \
             until you know which of them the server uses",
            other.display()
        );
    }
    let advice = match is_only_voter {
        Some(true) => {
            "This node is the only voter, so nobody else has the missing entries. Do not empty its \
             directory: restore a backup"
        }
        Some(false) => {
            "When the other voters have a leader, move the data directory away and let the node \
             join again. Until then, leave it in place"
        }
        None => {
            "If this is the only voter, restore a backup. If there are other voters, wait until \
             they have a leader, then move the data directory away and let the node join again"
        }
    };
    advice.to_owned()
}

impl Description {
    /// The shell commands that give a log the path and the format that its server expects.
    #[doc(hidden)]
    pub fn conversion_for_server(&self) -> Option<String> {
        let Remedy::Convert { log, aside, new, format } = self.conversion(&OsFs)? else {
            return None;
        };
        let [log, aside, new] = [log, aside, new].map(|path| quoted_path(&path));
        Some(format!("mv {log} {aside} && raftlog migrate {aside} {new} --to {format}"))
    }
}
