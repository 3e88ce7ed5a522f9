//! Measures how long a node is down for a conversion and for a rollback: `cargo bench --bench downtime`.
//!
//! `ENTRIES` and `ROUNDS` set the size, and `ONLY` names one encoding. `OTHER` names a directory with the
//! `raftlog` and the two scripts of another release, which are then measured in alternation.

#![allow(clippy::disallowed_methods, clippy::print_stdout, reason = "an ordinary program")]

mod application;
mod on_openraft;
mod on_raft_rs;

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use application::Application;
use on_openraft::OnOpenraft;
use on_raft_rs::OnRaftRs;
use raftlog_openraft::{Json, Postcard};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const COPY_OF_FASTLOG: &str = "cp and sync of the FastLog";
const COPY_OF_NODE: &str = "cp, sync and cmp of the node";
const MIGRATE: &str = "migrate SRC DST";
const IN_PLACE: &str = "migrate --in-place";
const COPY_TO: &str = "backup --copy-to";
const TO_FASTLOG: &str = "to-fastlog.sh";
const TO_REDB: &str = "to-redb.sh";
const IMPORT: &str = "import_from";
const BULK_READ: &str = "the store's own read of all entries";
const BULK_APPEND: &str = "the store's own bulk append";
const APPEND_AND_READ: &str = "the store's own bulk append and read";
const EXPORT_ALL: &str = "export_to, all entries are new";
const EXPORT_NONE: &str = "export_to, no entry is new";

/// Each step, the step with which it is compared, and the highest ratio that meets its target.
const ROWS: [(&str, &str, Option<f64>); 14] = [
    (IMPORT, IN_PLACE, Some(3.0)),
    (IMPORT, BULK_READ, None),
    (BULK_READ, IN_PLACE, None),
    (EXPORT_ALL, BULK_APPEND, Some(2.0)),
    (EXPORT_NONE, BULK_APPEND, Some(2.0)),
    (EXPORT_ALL, APPEND_AND_READ, None),
    (APPEND_AND_READ, BULK_APPEND, None),
    (COPY_TO, IN_PLACE, Some(0.5)),
    (COPY_TO, COPY_OF_NODE, None),
    (COPY_OF_NODE, IN_PLACE, None),
    (MIGRATE, COPY_OF_FASTLOG, Some(2.5)),
    (IN_PLACE, COPY_OF_FASTLOG, None),
    (TO_FASTLOG, COPY_OF_FASTLOG, Some(4.0)),
    (TO_REDB, COPY_OF_FASTLOG, None),
];
const OF_OTHER_RELEASE: &str = ", other release";

/// A directory with `raftlog`, and one with its scripts.
struct Release {
    label: &'static str,
    binaries: PathBuf,
    scripts: PathBuf,
}

/// Has the directory `original` with the log, which is copied to `node` for each measurement.
struct Bench {
    dir: tempfile::TempDir,
    /// The seconds of each step in each round.
    times: BTreeMap<String, Vec<f64>>,
}

impl Bench {
    fn shell(&self, release: &Release, script: &str) -> Result<Duration> {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&self.dir).env("SCRIPTS", &release.scripts);
        shell.env("PATH", format!("{}:{}", release.binaries.display(), std::env::var("PATH")?));
        let start = Instant::now();
        let done = shell.output()?;
        if !done.status.success() {
            return Err(format!("{script}: {done:?}").into());
        }
        Ok(start.elapsed())
    }

    fn reset(&self, release: &Release) -> Result<()> {
        self.shell(release, "rm -rf node backups; mkdir backups; cp -R original node; sync -f node")
            .map(drop)
    }

    fn record(&mut self, name: String, time: Duration) {
        self.times.entry(name).or_default().push(time.as_secs_f64());
    }

    /// The time from `STOP` to `START`. The script sees a running node, because `locked` is open and locked until `STOP`.
    fn downtime(&self, release: &Release, script: &str, locked: &str) -> Result<Duration> {
        let path = |name: &str| self.dir.path().join(name);
        let file = File::options().read(true).write(true).open(path(locked))?;
        file.lock()?;
        let mut node = Command::new("sleep").arg("86400").stdin(file).spawn()?;
        fs::write(path("stop"), format!("kill {}; flock {locked} touch stopped", node.id()))?;
        // The generated log was never purged, which leaves a question about its rollback.
        let settings = "DATA=node LOG=node/raft.redb BACKUPS=backups STOP='sh stop' \
            START='touch started' ROLLBACK_BY_EXPORT=yes";
        let ended =
            self.shell(release, &format!("sync -f node; {settings} sh \"$SCRIPTS/{script}\""));
        node.kill()?;
        node.wait()?;
        ended?;
        let time_of = |name| fs::metadata(path(name))?.modified();
        Ok(time_of("started")?.duration_since(time_of("stopped")?)?)
    }

    fn measure_release(&mut self, release: &Release) -> Result<()> {
        let label = release.label;
        let commands = [
            (MIGRATE, "raftlog migrate node backups/log --to fastlog"),
            (COPY_OF_FASTLOG, "cp -R backups/log backups/copy; sync -f backups"),
            (
                COPY_OF_NODE,
                "cp -R node backups; sync -f backups; cmp node/raft.redb backups/node/raft.redb",
            ),
            // `to-fastlog.sh` runs these two in this order, but has copied the log before the stop.
            (
                COPY_TO,
                "raftlog backup node backups/node.tar.gz --quiet --copy-to backups/node.copy",
            ),
            (IN_PLACE, "raftlog migrate node --to fastlog --in-place"),
        ];
        self.reset(release)?;
        for (step, command) in commands {
            let time = self.shell(release, command)?;
            self.record(format!("{step}{label}"), time);
        }
        self.reset(release)?;
        for (script, locked) in
            [(TO_FASTLOG, "node/raft.redb"), (TO_REDB, "node/raft.redb.fastlog/anchor.fastlog")]
        {
            let time = self.downtime(release, script, locked)?;
            self.record(format!("{script}{label}"), time);
        }
        Ok(())
    }

    fn measure_adapter<A: Application>(
        &mut self,
        release: &Release,
        bulk_append: Duration,
    ) -> Result<()> {
        let log = self.dir.path().join("node/raft.redb");
        self.reset(release)?;
        let bulk_read = A::bulk_read(&log)?;
        self.record(BULK_READ.to_owned(), bulk_read);
        // An export has to append every entry, and to read it back for the comparison.
        self.record(APPEND_AND_READ.to_owned(), bulk_append + bulk_read);
        self.reset(release)?;
        self.record(IMPORT.to_owned(), A::import(&log)?);
        self.record(EXPORT_NONE.to_owned(), A::export(&log)?);
        // With an empty file in place of the imported store, the export has to append every entry.
        self.reset(release)?;
        A::import(&log)?;
        self.shell(release, ": > node/raft.redb.imported; sync -f node")?;
        self.record(EXPORT_ALL.to_owned(), A::export(&log)?);
        Ok(())
    }

    /// A ratio is the median of the ratios within each round, because the speed of a disk drifts.
    fn print(&self, encoding: &str) {
        for label in ["", OF_OTHER_RELEASE] {
            for (step, baseline, target) in ROWS {
                let step = format!("{step}{label}");
                let Some(times) = self.times.get(&step) else { continue };
                let base_times = &self.times[&format!("{baseline}{label}")];
                let ratios = times.iter().zip(base_times).map(|(time, base)| time / base);
                let [lowest, ratio, highest] = spread(ratios.collect());
                let [_, time, _] = spread(times.clone());
                let [_, base_time, _] = spread(base_times.clone());
                let target = target.map(|target| target.to_string()).unwrap_or_default();
                println!(
                    "| {encoding} | {step} | {time:.2} s | {baseline} | {base_time:.2} s | \
                     {ratio:.2} | {lowest:.2} to {highest:.2} | {target} |"
                );
            }
        }
    }
}

/// The lowest, the median and the highest value.
fn spread(mut values: Vec<f64>) -> [f64; 3] {
    values.sort_by(f64::total_cmp);
    [0, values.len() / 2, values.len() - 1].map(|position| values[position])
}

fn setting(name: &str, default: u64) -> Result<u64> {
    Ok(std::env::var(name).map_or(Ok(default), |text| text.parse())?)
}

fn measure<A: Application>(own: &Release, other: Option<&Release>) -> Result<()> {
    if std::env::var("ONLY").is_ok_and(|name| name != A::NAME) {
        return Ok(());
    }
    let mut bench =
        Bench { dir: tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?, times: BTreeMap::new() };
    let original = bench.dir.path().join("original/raft.redb");
    for _ in 0..setting("ROUNDS", 3)?.max(1) {
        bench.shell(own, "rm -rf original node backups; mkdir original; sync -f original")?;
        let time = A::bulk_append(&original, setting("ENTRIES", 1_000_000)?)?;
        bench.record(BULK_APPEND.to_owned(), time);
        for release in other.into_iter().chain([own]) {
            bench.measure_release(release)?;
        }
        bench.measure_adapter::<A>(own, time)?;
    }
    bench.print(A::NAME);
    Ok(())
}

fn main() -> Result<()> {
    let own = Release {
        label: "",
        binaries: Path::new(env!("CARGO_BIN_EXE_raftlog")).with_file_name(""),
        scripts: Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/scripts"),
    };
    let other = std::env::var_os("OTHER").map(fs::canonicalize).transpose()?;
    let other =
        other.map(|dir| Release { label: OF_OTHER_RELEASE, binaries: dir.clone(), scripts: dir });
    println!("| encoding | step | time | baseline | its time | ratio | range | target |");
    println!("|---|---|--:|---|--:|--:|--:|--:|");
    measure::<OnOpenraft<Json>>(&own, other.as_ref())?;
    measure::<OnOpenraft<Postcard>>(&own, other.as_ref())?;
    measure::<OnRaftRs>(&own, other.as_ref())
}
