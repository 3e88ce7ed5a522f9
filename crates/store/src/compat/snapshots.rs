//! [`Checked`] as a view of [`Proven`].

use std::ops::ControlFlow;
use std::sync::Arc;

use crate::api::{Level, StoreError};
use crate::compat::description::Description;
use crate::servers::snapshots::{Proven, Snapshot, Snapshots};
use raftlog_model::{Fault, Finding, LogState, Remedy};
use raftlog_vfs::Fs;

#[derive(Clone, Debug, Default)]
pub struct Checked {
    pub in_view: bool,
    pub faults: Vec<Fault>,
    pub newest: Option<Snapshot>,
    pub count: u64,
    pub checked_bytes: u64,
}

impl Checked {
    fn proven(&self) -> Proven {
        Proven { newest: self.newest.clone(), ..Proven::default() }
    }

    pub fn record_newest_in(&self, state: &mut LogState) {
        self.proven().record_newest_in(state);
    }

    pub fn has_membership(&self) -> bool {
        self.proven().has_membership()
    }

    #[deprecated(note = "it is now called `record_newest_in`")]
    pub fn complete(&self, state: &mut LogState) {
        self.record_newest_in(state)
    }
}

/// What the released calls of [`Snapshots`] lend out or look up.
#[derive(Default)]
pub(crate) struct Views {
    recovery: std::sync::OnceLock<Option<Fault>>,
    checked: std::sync::Mutex<Vec<Finding>>,
}

#[doc(hidden)]
impl Snapshots {
    pub fn beside(
        fs: &Arc<dyn Fs>,
        description: &Description,
    ) -> Result<Option<Snapshots>, StoreError> {
        Snapshots::of(fs, &description.into())
    }

    pub fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let Proven { in_view, findings, newest, count, checked_bytes } =
            self.prove(level, progress)?;
        let faults = findings.iter().map(Fault::from).collect();
        if let Ok(mut checked) = self.views.checked.lock() {
            *checked = findings;
        }
        Ok(Checked { in_view, faults, newest, count, checked_bytes })
    }

    pub fn recovery(&self) -> Option<&Fault> {
        self.views.recovery.get_or_init(|| self.peers_finding().map(Fault::from)).as_ref()
    }

    /// The remedy of a fault that [`Snapshots::check`] has returned.
    pub fn remedy(&self, fault: &Fault) -> Option<Remedy> {
        Finding::remedy_among(&self.views.checked.lock().ok()?, fault)
    }

    #[deprecated(note = "it is now called `is_location_known`")]
    pub fn in_view(&self) -> bool {
        self.is_location_known()
    }
}
