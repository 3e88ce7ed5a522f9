//! Compares the engine with the oracle's model, which computes what a log must contain after each
//! operation. The log is on the simulated disk or on a real one.

use std::path::Path;
use std::sync::Arc;

use proptest::prelude::*;

use super::amount;
use crate::engine;
use crate::jobs::save_image;
use crate::mode::Mode;
use crate::oracle::{Change, GroupContents, Model, State};
use crate::shape::Shape;
use crate::workload::{Step, next_entry, plan};
use raftlog_fastlog::{FastLog, LogView, Memory, Options};
use raftlog_model::{GroupId, IndexRange, LogIndex};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::sim::{Profile, Seed, SimClock, SimFs};

/// A log on the simulated disk, and what it must hold.
struct LogAndModel {
    fs: SimFs,
    options: Options,
    log: Option<FastLog>,
    model: Model,
}

impl LogAndModel {
    /// A new log. The seed picks one of three [`Memory`] settings.
    fn new(seed: u64) -> LogAndModel {
        let memory = [Memory::Index, Memory::EAGER, Memory::LAZY][(seed % 3) as usize];
        let options = Options { memory, ..engine::options(&Mode::default(), 16 << 10) };
        let mut new = LogAndModel {
            fs: SimFs::new(Profile::Kill),
            options,
            log: None,
            model: Model::default(),
        };
        new.open();
        new
    }

    fn open(&mut self) {
        self.log = Some(engine::open(&self.fs, &SimClock::new(), &self.options).expect("opens"));
    }

    fn log(&self) -> &FastLog {
        self.log.as_ref().expect("open")
    }

    fn close(&mut self) {
        self.log.take().expect("open").close().expect("closed");
    }

    fn do_step(&mut self, step: &Step) {
        for changes in step.operations() {
            self.model.apply(changes);
            match changes.as_slice() {
                [(id, Change::Create)] => drop(self.log().create_group(id).expect("created")),
                _ => {
                    let batch = engine::encode(self.log(), changes).expect("fits");
                    self.log().write(batch).expect("written");
                }
            }
        }
        match step {
            Step::Purge => drop(self.log().purge().expect("purged")),
            Step::Reopen { closing: true } => {
                self.close();
                self.open();
            }
            Step::Reopen { closing: false } => {
                drop(self.log.take());
                self.open();
            }
            _ => {}
        }
    }

    fn do_steps(&mut self, seed: u64, steps: usize) {
        plan(Seed(seed), &Shape::usual(steps)).iter().for_each(|step| self.do_step(step));
    }
}

fn state_of_view(view: &LogView) -> State {
    let held = |id: GroupId| {
        let state = view.state(&id).expect("a known group");
        let entries = view.entries(&id, IndexRange::ALL);
        let entries = entries.map(|entry| entry.expect("reads").entry).collect();
        (id, GroupContents { state, entries })
    };
    view.groups().into_iter().map(held).collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: amount(12, 1_000), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn the_log_shows_what_the_model_holds_after_every_step(seed: u64, steps in 2usize..80) {
        let mut both = LogAndModel::new(seed);
        for step in plan(Seed(seed), &Shape::usual(steps)) {
            both.do_step(&step);
            prop_assert_eq!(engine::state_of(both.log()).expect("reads"), both.model.state());
            super::assert_reads_agree(both.log());
        }
        both.close();
        let view = LogView::open(Arc::new(both.fs.clone()), engine::dir()).expect("opens");
        prop_assert_eq!(view.faults(), &[]);
        prop_assert_eq!(state_of_view(&view), both.model.state());
    }

    #[test]
    fn single_reads_and_range_reads_return_the_same_entries(
        seed: u64,
        first in 0u64..40,
        further in 0u64..20,
    ) {
        let mut both = LogAndModel::new(seed);
        both.do_steps(seed, 40);
        let (log, state) = (both.log(), both.model.state());
        let range = IndexRange::new(LogIndex(first), LogIndex(first + further)).expect("not empty");
        for (id, number) in log.groups() {
            let inside = state[&id].entries.iter().filter(|entry| range.contains(entry.index));
            let inside: Vec<_> = inside.cloned().collect();
            let read: Vec<_> =
                log.entries(number, range).map(|entry| entry.expect("reads").entry).collect();
            prop_assert_eq!(&read, &inside);
            for index in first..=first + further {
                let one = log.read(number, LogIndex(index)).expect("reads");
                let expected = inside.iter().find(|entry| entry.index.0 == index).cloned();
                prop_assert_eq!(one, expected);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: amount(3, 200), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn a_real_disk_holds_the_same_log_as_the_simulated_one(seed: u64) {
        let mut both = LogAndModel::new(seed);
        both.do_steps(seed, 30);
        both.close();
        let real = tempfile::tempdir().expect("a directory");
        let copy = real.path().join("log");
        save_image(&both.fs.disk(), engine::dir(), &OsFs, &copy).expect("copied");
        let open = |path: &Path| {
            FastLog::open(Arc::new(OsFs), Arc::new(OsClock), path, &both.options).expect("opens")
        };
        let log = open(&copy);
        prop_assert!(log.recovery().clean);
        prop_assert_eq!(engine::state_of(&log).expect("reads"), both.model.state());
        for (id, held) in both.model.state() {
            let changes = vec![(id, Change::Append(vec![next_entry(&held)]))];
            log.write(engine::encode(&log, &changes).expect("fits")).expect("written");
            both.model.apply(&changes);
        }
        log.sync().expect("synced");
        drop(log);
        prop_assert_eq!(engine::state_of(&open(&copy)).expect("reads"), both.model.state());
    }
}
