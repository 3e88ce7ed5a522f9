//! A long import or export reports its progress through `tracing`.

use std::fmt::{Debug, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftlog_openraft::Switch as _;
use raftlog_raft_rs::Switch as _;
use raftlog_vfs::Clock;
use raftlog_vfs::os::OsFs;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

use crate::application::{Application, FIRST, LIBRARIES, Library, Round, block_on};
use crate::open_sqlite;

/// Enough for several batches.
const LAST_INDEX: u64 = 10_000;

/// The fields of each event, also of other tests.
static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Collector;

impl Subscriber for Collector {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("raftlog_embed")
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            write!(line, " {field}={value:?}").unwrap();
        });
        LINES.lock().unwrap().push(line);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

/// Half a second passes whenever it is read.
#[derive(Default)]
struct HastyClock(AtomicU64);

impl Clock for HastyClock {
    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.0.fetch_add(500, Ordering::Relaxed))
    }

    fn wall(&self) -> Duration {
        Duration::ZERO
    }

    fn sleep(&self, _: Duration) {}
}

fn import(application: &Application) {
    let clock = Arc::new(HastyClock::default());
    match application.library {
        Library::Openraft => block_on(async {
            let open = |path: PathBuf| async move { application.store(&path) };
            let builder = application.openraft().on(Arc::new(OsFs), clock);
            builder.import_from(&application.old, open).await.unwrap().close().await.unwrap();
        }),
        Library::RaftRs => {
            let builder = application.raft_rs().on(Arc::new(OsFs), clock);
            let log = builder.import_from(&application.old, |path| application.store(&path));
            log.unwrap().close().unwrap();
        }
    }
}

fn export(application: &Application) {
    let clock = Arc::new(HastyClock::default());
    match application.library {
        Library::Openraft => block_on(async {
            let open = |path: PathBuf| async move { application.store(&path) };
            let builder = application.openraft().on(Arc::new(OsFs), clock);
            builder.export_to(&application.old, open).await.unwrap();
        }),
        Library::RaftRs => {
            let builder = application.raft_rs().on(Arc::new(OsFs), clock);
            builder.export_to(&application.old, |path| application.store(&path)).unwrap();
        }
    }
}

/// Also forgets the events so far.
fn assert_both_steps_were_reported(store: &Path, case: &str) {
    let lines = std::mem::take(&mut *LINES.lock().unwrap());
    for step in ["copying the log", "comparing the log"] {
        let parts = [step, store.to_str().unwrap(), &format!("last_index={LAST_INDEX}")];
        let has_all_parts = |line: &String| parts.iter().all(|part| line.contains(part));
        assert!(lines.iter().any(has_all_parts), "{case}: {step}");
    }
}

#[test]
fn a_long_import_or_export_reports_how_far_each_step_has_got() {
    tracing::subscriber::set_global_default(Collector).unwrap();
    for library in LIBRARIES {
        let dir = tempfile::tempdir().unwrap();
        let application = Application::new(library, open_sqlite, dir.path().join("log.db"));
        application.run_on_old_store(&Round { entries: 1..LAST_INDEX + 1, ..FIRST });
        import(&application);
        assert_both_steps_were_reported(&application.old, &format!("import, {library:?}"));
        // The export then has to append every entry, and finds none to skip.
        std::fs::write(dir.path().join("log.db.imported"), "").unwrap();
        export(&application);
        assert_both_steps_were_reported(&application.old, &format!("export, {library:?}"));
    }
}
