//! The writes of many groups share their syncs.

mod creation;
mod example;
mod imports;
mod purges;
mod submitted;

use std::sync::Arc;
use std::time::Duration;

use raft::prelude::{ConfState, Entry, Snapshot};
use raftlog_raft_rs::{Adapter, Builder, Fill};
use raftlog_vfs::sim::{Choice, ImageNo, ImageSampling, SimClock, SimFs};

const LOG: &str = "/log.fastlog";

/// The log has its threads, but time passes only on `clock`, so no count depends on the machine's load.
fn builder_with<A: Adapter>(fs: &SimFs, clock: &SimClock) -> Builder<A> {
    let builder = Builder::new(LOG).on(Arc::new(fs.clone()), Arc::new(clock.clone()));
    builder.beside_other_logs().options(|options| options.fill = Fill::Never)
}

fn builder<A: Adapter>(fs: &SimFs) -> Builder<A> {
    builder_with(fs, &SimClock::new())
}

/// With the profile `Drop`, this has only what was synced.
fn after_power_cut(fs: &SimFs) -> SimFs {
    let mut images = fs.disk().images(ImageSampling::default());
    let mut choice = Choice::default();
    images.choose(ImageNo(0), &mut choice);
    SimFs::on(images.build(&choice))
}

fn wait_until(is_done: impl Fn() -> bool) {
    for _ in 0..30_000 {
        if is_done() {
            return;
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    panic!("the log's threads have not done their work");
}

fn names(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{number:03}")).collect()
}

fn members() -> ConfState {
    ConfState::from((vec![1, 2, 3], vec![]))
}

fn snapshot(index: u64) -> Snapshot {
    let mut snapshot = Snapshot { data: b"state".to_vec().into(), ..Snapshot::default() };
    snapshot.mut_metadata().index = index;
    snapshot.mut_metadata().term = 5;
    snapshot.mut_metadata().set_conf_state(members());
    snapshot
}

fn entries(indexes: std::ops::Range<u64>) -> Vec<Entry> {
    indexes.map(|index| Entry { index, term: 5, ..Entry::default() }).collect()
}
