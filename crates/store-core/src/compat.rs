//! Names of earlier releases, kept so that programs written for them still compile. Each module here
//! is re-exported where its names were.

use std::path::Path;

use crate::api::{Checked, Examined, Format, StoreError};
use crate::codec::ValueCodec;
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::{FileLayout, RedbSalvage, RedbStore};
use crate::new_store::Target;
use crate::salvage::Salvaged;
use raftlog_model::{Code, Dialect, EntryKind, Fault, LogId, LogIndex, SharedBytes, Term};

pub(crate) mod codec {
    pub use crate::codec::{
        DecodedVote as VoteRead, LeaderIdForm as Leader, WalLeadingFields as WalBegin,
        convert_append_time as in_time_form, integer_fault as odd_integer,
        read_wal_extensions_len as wal_extensions, read_wal_leading_fields as wal_begin,
    };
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

pub(crate) mod salvage {
    pub use crate::salvage::{DatabaseAheadOfLog as Outrun, StateOrigin as StateTaken};
}

pub(crate) mod target {
    #[doc(hidden)]
    pub use crate::new_store::missing_owner as left_to_give;
}

impl From<Examined> for Checked {
    fn from(Examined { findings, checked_bytes, torn_bytes, counts, .. }: Examined) -> Checked {
        let faults = findings.iter().map(Fault::from).collect();
        Checked { faults, checked_bytes, torn_bytes, counts }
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

impl Target {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `with_permissions_of`")]
    pub fn in_place_of(self, source: &Path) -> Result<Target, StoreError> {
        self.with_permissions_of(source)
    }
}

impl StoreError {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `without_candidates`")]
    pub fn plain(self) -> StoreError {
        self.without_candidates()
    }
}
