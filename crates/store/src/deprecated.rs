//! Deprecated aliases of renamed methods, kept so that code written for earlier releases compiles.

use crate::codec::ValueCodec;
use crate::redb::{FileLayout, RedbSalvage, RedbStore};
use crate::releases::{Refusal, Release, Server, Trouble};
use crate::salvage::Salvaged;
use crate::{Format, Product};
use raftlog_model::{Dialect, EntryKind, Fault, LogId, LogIndex, SharedBytes, Term};

impl Format {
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
    #[deprecated(note = "it is now called `membership_dialect`")]
    pub fn memberships(self) -> Dialect {
        self.membership_dialect()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `proven_term`")]
    pub fn proves(self, value: &[u8], key: LogIndex) -> Option<Term> {
        self.proven_term(value, key)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `proven_term_and_kind`")]
    pub fn proves_kind(self, value: &[u8], key: LogIndex) -> Option<(Term, EntryKind)> {
        self.proven_term_and_kind(value, key)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `encoded_command`")]
    pub fn command(self, id: LogId, text: &str) -> Option<(SharedBytes, SharedBytes)> {
        self.encoded_command(id, text)
    }
}
