//! Deprecated aliases of renamed methods, kept so that code written for earlier releases compiles.

use std::path::Path;
use std::sync::Arc;

use crate::codec::ValueCodec;
use crate::raft_engine::RaftEngineStore;
use crate::raft_wal::RaftWalSalvage;
use crate::redb::schemas::Schema;
use crate::redb::{FileLayout, RedbSalvage, RedbStore};
use crate::releases::{Refusal, Release, Server, Trouble};
use crate::salvage::Salvaged;
use crate::snapshots::Checked;
use crate::target::Target;
use crate::{Description, Format, Layout, OpeningWatch, Product, Snapshots, StoreError};
use raftlog_model::{
    Code, Dialect, EntryKind, Fault, LogId, LogIndex, LogState, SharedBytes, Term,
};
use raftlog_vfs::{Fs, Held};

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
    pub fn layout_of_new(&self) -> crate::redb::layout::Layout {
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
