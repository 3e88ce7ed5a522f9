//! What earlier releases offered: old names, and closed types as views of the open ones.

mod findings;

use crate::event::{Meter, Observer, Stopped};
use crate::remedy::Precaution;
use crate::rules::Checker;
use crate::{EntryHead, Fault, Finding, Findings, HeadRun};

pub(crate) use findings::FaultViews;
pub use findings::Remedies;

impl Checker<'_> {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `check_entry`")]
    pub fn entry(&mut self, head: &EntryHead, findings: &mut Findings) {
        self.check_entry(head, findings);
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `check_run`")]
    pub fn run(&mut self, run: &HeadRun) -> bool {
        self.check_run(run)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `skip_unreadable`")]
    pub fn unreadable(&mut self) {
        self.skip_unreadable();
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `record_membership`")]
    pub fn membership(&mut self, head: &EntryHead, decoded: bool, findings: &mut Findings) {
        self.record_membership(head, decoded, findings);
    }
}

impl HeadRun {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `without_first`")]
    pub fn behind_first(&self, payload_bytes: u64) -> Option<HeadRun> {
        self.without_first(payload_bytes)
    }
}

impl Meter {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `report_now`")]
    pub fn waited(&mut self, observer: &mut dyn Observer) -> Result<(), Stopped> {
        self.report_now(observer)
    }
}

impl Findings {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `fill_in_entry_details`")]
    pub fn complete(&mut self, fault: &Fault) {
        self.fill_in_entry_details(fault)
    }
}

pub(crate) mod bytes {
    pub use crate::bytes::{InvalidMessage as NoMessage, crc32_forcing_bytes as crc32_four_bytes};
}

impl Finding {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `with_precaution`")]
    pub fn minding(self, precaution: impl Into<Option<Precaution>>) -> Finding {
        self.with_precaution(precaution)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `with_precaution_or`")]
    pub fn minding_or(self, precaution: impl Into<Option<Precaution>>, joint: &str) -> Finding {
        self.with_precaution_or(precaution, joint)
    }
}
