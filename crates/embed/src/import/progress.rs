//! Reports the progress of an import or an export to the crate `tracing`. The node is down meanwhile, and
//! an operator must be able to tell that from a start that hangs.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::import::Work;
use raftlog_model::GroupId;
use raftlog_vfs::Clock;

/// The shortest time between two events. A shorter move reports no progress.
const INTERVAL: Duration = Duration::from_secs(1);

/// The progress of one import or export, over all its steps and groups.
#[derive(Clone)]
#[cfg_attr(not(feature = "tracing"), allow(dead_code, reason = "only events read the step"))]
pub struct Progress {
    clock: Arc<dyn Clock>,
    /// The old store.
    path: PathBuf,
    reported_at: Duration,
    step: Work,
    group: GroupId,
}

impl Progress {
    pub(crate) fn new(clock: &Arc<dyn Clock>, path: &Path) -> Progress {
        Progress {
            clock: Arc::clone(clock),
            path: path.to_owned(),
            reported_at: clock.monotonic(),
            step: Work::Nothing,
            group: GroupId::Unnamed,
        }
    }

    /// Begins a pass over the entries of `group`.
    pub fn begin(&mut self, step: Work, group: &GroupId) {
        self.step = step;
        self.group.clone_from(group);
    }

    /// Gives the old store time to finish work of its own.
    pub fn pause(&self, duration: Duration) {
        self.clock.sleep(duration);
    }

    /// Says that the pass has reached `index`, and will end at `last_index`.
    #[cfg_attr(not(feature = "tracing"), expect(unused_variables))]
    pub fn reach(&mut self, index: u64, last_index: u64) {
        let now = self.clock.monotonic();
        if now.saturating_sub(self.reported_at) < INTERVAL {
            return;
        }
        self.reported_at = now;
        #[cfg(feature = "tracing")]
        tracing::info!(
            store = %self.path.display(),
            group = self.group.name(),
            index,
            last_index,
            "{} the log",
            if self.step == Work::Copy { "copying" } else { "comparing" }
        );
    }
}
