//! Tests the experiment of `simulate`: one crash of the same entries in every mode.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;

use raftlog::model::Durability;
use raftlog::simulate::experiment::{Error, Experiment, Load};
use raftlog::simulate::{DiskModel, Engine, Mode};
use raftlog::vfs::sim::{Seed, SimFs};
use raftlog::vfs::{Held, LockError, LockMode, OpenMode, Vfs, VfsFile};
use serde_json::{Value, json};

use super::{json, run, unwrapped};
use crate::support::case::Case;
use crate::support::{self, raftlog_commands};

/// Makes the test of the guarantees short. The experiment does not depend on these flags.
const TINY: &str = "--steps 2 --states 1 --points 1 --no-faults --jobs none";

fn experiment(flags: &str) -> Value {
    json(&format!("simulate {TINY} {flags}"), 0)["result"]["experiment"].take()
}

fn modes(experiment: &Value) -> &[Value] {
    experiment["modes"].as_array().expect("modes")
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is no number"))
}

fn sample_log() -> String {
    support::text(&support::fixtures().join("dkron/raft.redb")).to_owned()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_loss_lies_within_the_guarantee_of_its_mode() {
    for flags in ["", "--seed 1 --disk hdd --rate 200", "--seed 2 --rate 9 --flush batch:3,400"] {
        let result = json(&format!("simulate {TINY} {flags}"), 0)["result"].take();
        let levels = result["answer"]["levels"].as_array().expect("rows");
        assert_eq!(modes(&result["experiment"]).len(), levels.len());
        for mode in modes(&result["experiment"]) {
            let fields = ["durability", "strategy", "flush"];
            let is_same = |level: &&Value| fields.iter().all(|field| level[field] == mode[field]);
            let level = levels.iter().find(is_same).expect("a guarantee");
            for crash in ["power", "kill"] {
                let limit = &level[crash];
                let found = &mode[crash];
                let lost = number(&found["lost_entries"]);
                let missing = number(&mode["last_acknowledged"]) - number(&found["last_recovered"]);
                assert_eq!(lost, missing.max(0.0), "{mode}");
                assert!(limit["entries"].as_f64().is_none_or(|most| lost <= most), "{mode}");
                let flushes_s = number(&limit["plus_flushes"]) * number(&mode["slowest_flush_s"]);
                let oldest_s = limit["ms"].as_f64().map(|ms| ms / 1000.0 + flushes_s);
                assert!(oldest_s.is_none_or(|most| number(&found["lost_s"]) <= most), "{mode}");
                let may_lose_vote = crash == "power" && level["may_vote_twice"] == true;
                assert_eq!(found["vote_survived"], !may_lose_vote, "{mode}");
            }
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_modes_differ_and_the_table_shows_the_figures_of_json() {
    let flags = format!("{} --rate 47", sample_log());
    let found = experiment(&flags);
    assert_eq!(found["load"]["entries_per_s"], 47);
    assert_eq!(found["load"]["own_entries"], 613);
    assert!((50.0..=60.1).contains(&number(&found["crash_at_s"])), "{found}");
    let lost_s = |row: usize| number(&modes(&found)[row]["power"]["lost_s"]);
    assert!(lost_s(0) == 0.0 && lost_s(1) > 0.0 && lost_s(2) > lost_s(1), "{found}");
    assert!(lost_s(3) > lost_s(2) && (20.0..30.0).contains(&lost_s(6)), "{found}");

    let (_, text, _) = run(&format!("simulate {flags} {TINY} -v"));
    for (row, mode) in text.replace(',', "").lines().skip(5).zip(modes(&found)) {
        let cells = Vec::from_iter(row.split("  ").map(str::trim).filter(|cell| !cell.is_empty()));
        assert_eq!(
            [cells[3], cells[5]],
            ["power", "kill"].map(|crash| mode[crash]["lost_entries"].to_string()),
            "{text}"
        );
    }
    for (crash, title) in [("power", "after a power cut"), ("kill", "after a process kill")] {
        let rows = text.lines().skip_while(|line| *line != title).skip(3);
        assert_eq!(rows.clone().take_while(|row| !row.is_empty()).count(), 9, "{text}");
        for (row, mode) in rows.zip(modes(&found)) {
            let row = row.replace(',', "");
            let cells: Vec<&str> = row.split_whitespace().rev().collect();
            let found = &mode[crash];
            let wanted =
                [&found["lost_entries"], &found["last_recovered"], &mode["last_acknowledged"]];
            assert_eq!(cells[2..5], wanted.map(Value::to_string), "{text}");
        }
    }
}

#[test]
fn by_default_the_crash_hits_the_entries_of_the_log() {
    for (log, rate) in [("rust-app/raft.redb", 5), ("dkron/raft.redb", 47)] {
        let log = support::fixtures().join(log);
        let found =
            experiment(&format!("{} --strategy disk-first --flush immediate", log.display()));
        assert_eq!(found["load"]["entries_per_s"], rate);
        assert_eq!(found["load"]["generated_entries"], 0);
        let [high, mid, low] =
            [0, 1, 2].map(|row| number(&modes(&found)[row]["power"]["lost_entries"]));
        assert!(high < mid && mid < low, "{found}");
    }
}

#[test]
fn a_run_that_a_short_log_shortens_says_so() {
    let flags = format!("{} --durability 0 --strategy disk-first", sample_log());
    assert_eq!(experiment(&flags)["load"]["is_shortened"], true);
    assert_eq!(experiment(&format!("{flags} --rate 5"))["load"]["is_shortened"], false);
    let (_, out, _) = run(&format!("simulate {TINY} {flags} -v"));
    assert!(unwrapped(&out).contains("because the log has too few entries"), "{out}");
}

#[test]
fn the_text_about_kept_logs_fits_80_columns() {
    let shell = Case::with_two_servers();
    let flags = "--durability -1 --rate 10 --keep the-logs-after-the-crash -q";
    let printed = shell.run(0, &format!("raftlog simulate {TINY} {flags}"));
    assert!(printed.contains("The recovered logs are in"), "{printed}");
    for line in printed.lines() {
        assert!(line.len() <= 80 || line.starts_with("  raftlog "), "{printed}");
    }
}

#[test]
fn the_seed_determines_the_moment_of_the_crash() {
    let with_seed = |seed: &str| experiment(&format!("--durability 0 --rate 10 --seed {seed}"));
    assert_eq!(with_seed("1"), with_seed("1"));
    assert_ne!(with_seed("1")["crash_at_s"], with_seed("2")["crash_at_s"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn batch_means_the_default_policy_and_has_rows_where_it_changes_the_guarantee() {
    let batches = |flags: &str| -> Vec<Value> {
        let result = json(&format!("simulate {TINY} --durability 1 {flags}"), 0)["result"].take();
        let levels = result["answer"]["levels"].as_array().expect("rows").iter();
        let rows = levels.filter(|level| level["flush"] == "batch:1000,100");
        rows.map(|level| json!([level["strategy"], level["power"]["entries"]])).collect()
    };
    assert_eq!(batches(""), [json!(["mem-first", 2000])]);
    assert_eq!(batches("--flush batch"), [json!(["disk-first", 0]), json!(["mem-first", 2000])]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_commands_keep_the_logs_and_show_what_they_lost() {
    for log in ["d --engine fastlog --strategy disk-first", "d"] {
        let shell = Case::with_two_servers();
        let digests = "find d -type f | sort | xargs cksum";
        let before = shell.run(0, digests);
        let printed = shell.run(0, &format!("raftlog simulate {log} --rate 5 -v"));
        let keep = raftlog_commands(&printed)[0].replace(" -v", "");
        let printed = shell.run(0, &format!("{keep} {TINY} --quiet"));
        let commands = raftlog_commands(&printed);
        assert_eq!(commands.len(), 6, "{printed}");
        let found = shell.run(0, &format!("raftlog simulate {log} {TINY} --rate 5 --json -q"));
        let found: Value = serde_json::from_str(&found).expect("JSON");
        let found = &found["result"]["experiment"];
        assert_eq!(found["load"]["generated_entries"], 0);
        for (pair, mode) in commands.chunks(2).zip(modes(found)) {
            let lost = mode["power"]["lost_entries"].as_u64().expect("a count");
            let dumped = shell.run(0, pair[0]);
            assert!(dumped.contains(&format!(" {} ", mode["last_acknowledged"])), "{dumped}");
            let compared = shell.run(i32::from(lost > 0), pair[1]);
            assert!(lost == 0 || compared.contains(&format!(" {lost} ")), "{compared}");
        }
        let appended = commands[1].split(' ').nth(2).expect("a path");
        let first = &found["load"]["first_index"];
        let ignored = "--ignore state,snapshot,appended-at,extensions";
        shell.run(0, &format!("raftlog diff d {appended} --index {first}.. {ignored}"));
        for path in shell.run(0, "find crashed").lines() {
            let mode = shell.path(path).metadata().expect("a file").permissions().mode();
            assert_eq!(mode & 0o077, 0, "{path}");
        }
        shell.run(12, &keep);
        shell.run(12, &format!("raftlog simulate {log} {TINY} --keep d/crashed"));
        assert_eq!(shell.run(0, digests), before);
    }
}

#[test]
fn what_is_generated_or_left_out_is_reported() {
    let shell = Case::with_two_servers();
    let load = |payloads: &[&[u8]], flags: &str| {
        shell.write_log(payloads);
        let log = shell.path("f.db");
        experiment(&format!("{} --durability 0 {flags}", log.display()))["load"].take()
    };
    let empty = load(&[], "");
    assert_eq!(empty["own_entries"], 0);
    assert_eq!(empty["rate_source"], "assumed");
    let huge = load(&[b"a", &vec![7; 3 << 20], b"b"], "");
    assert_eq!(huge["own_entries"], 3);
    assert_eq!(huge["replaced_payloads"], 1);
    let fast = load(&[&[7; 100_000]], "--rate 100000000");
    assert_eq!(fast["is_shortened"], true);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_longest_run_needs_less_than_128_mib() {
    let shell = Case::with_two_servers();
    shell.write_log(&vec![[7; 120].as_slice(); 70_000]);
    for engine in ["fastlog", "raft-fastlog"] {
        let script = format!("exec raftlog simulate f.db {TINY} --rate 5000 --engine {engine} -q");
        let mut child = shell.command(&script).stdout(Stdio::null()).spawn().expect("started");
        let peak_kib = support::peak_kib(&mut child);
        assert!(peak_kib < 128 << 10, "{engine}: {peak_kib} KiB");
    }
}

#[test]
fn a_stopped_experiment_has_no_result() {
    let load = Load::new(None, None, None, Seed(1)).expect("generated");
    let experiment = Experiment::new(Engine::Fastlog, DiskModel::Nvme, &load);
    assert!(matches!(experiment.run(&[Mode::default()], &|| true), Err(Error::Stopped)));
}

#[test]
fn the_levels_differ_in_a_shortened_run_too() {
    // At this rate, the limit on entries would end the run just after the kernel's write-back.
    let found = experiment("--rate 1760 --durability 0,-1 --strategy disk-first --flush immediate");
    let [level_0, level_minus_1] = [0, 1].map(|row| &modes(&found)[row]["power"]);
    assert!(number(&level_minus_1["lost_s"]) > 10.0 * number(&level_0["lost_s"]), "{found}");
    assert_eq!(level_minus_1["vote_survived"], false);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_of_the_log_of_dkron_is_simulated_on_its_own_engine() {
    let case = support::case::Case::of("dkron-single");
    case.run(0, "mkdir copy && cp raft/raft.db copy");
    case.says("simulate copy/raft.db", 0, &["raft-fastlog"]);
}

#[test]
fn a_planted_missing_sync_changes_the_table() {
    let load = Load::new(None, Some(10), None, Seed(1)).expect("generated");
    let modes = [Durability::High, Durability::Mid]
        .map(|durability| Mode { durability, ..Mode::default() });
    let mut experiment = Experiment::new(Engine::Fastlog, DiskModel::Nvme, &load);
    let sound = experiment.run(&modes, &|| false).expect("a result");
    experiment.mount = |fs| Arc::new(WithoutSyncs(fs));
    let planted = experiment.run(&modes, &|| false).expect("a result");
    assert!(sound.is_within_guarantees());
    assert!(!planted.is_within_guarantees());
    for (sound, planted) in sound.modes.iter().zip(&planted.modes) {
        assert!(planted.power.lost_entries > sound.power.lost_entries + 100, "{:?}", planted.power);
        assert_eq!(planted.power.vote_survived, Some(false));
        assert!(!planted.power.within_guarantee);
        assert_eq!(planted.kill, sound.kill);
    }
}

/// A file system whose files report a sync as done without doing it.
struct WithoutSyncs(SimFs);

struct FileWithoutSyncs(Box<dyn VfsFile>);

impl Vfs for WithoutSyncs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        Ok(Box::new(FileWithoutSyncs(self.0.open(path, mode)?)))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        self.0.list(dir)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.create_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.remove_dir(dir)
    }

    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        self.0.lock(path, mode)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }
}

impl VfsFile for FileWithoutSyncs {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read_at(offset, buffer)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_at(offset, bytes)
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        self.0.allocate(size)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        self.0.set_size(size)
    }

    fn size(&self) -> io::Result<u64> {
        self.0.size()
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}
