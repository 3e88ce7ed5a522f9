//! raftlog must read the same contents from a store as raft-engine, and raft-engine must read what
//! raftlog writes and repairs.

use std::path::Path;

use raft::eraftpb::Entry;
use raft_engine::{Command, Config, Engine, LogBatch, ReadableSize, Version};
use raftlog_interop_raft_engine::{
    Entries, LOCAL_STATE, fixture, open_engine, open_with, raftlog, read_by_raft_engine,
    read_by_raftlog, read_groups,
};

const STORES: [&str; 8] =
    ["tikv", "conflict", "compacted", "rewritten", "ghosts", "replay-order", "v1-files", "kill9"];

/// Whether raft-engine syncs a write. These tests do not cut the power.
const SYNC: bool = false;

/// raftlog's exit codes for success (0) and success with warnings (3).
const DONE: [i32; 2] = [0, 3];

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

/// Pseudo-random numbers, the same in every run.
struct Dice(u64);

impl Dice {
    fn below(&mut self, bound: u64) -> u64 {
        // The constants of Knuth's MMIX generator.
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// Opens an engine with random options, as an operator may change them between two starts.
fn open_at_random(dir: &Path, dice: &mut Dice) -> Engine {
    let file_kb = 1 << dice.below(5);
    let is_version_2 = dice.below(4) > 0;
    let enable_log_recycle = is_version_2 && dice.below(2) == 0;
    let config = Config {
        target_file_size: ReadableSize::kb(file_kb),
        purge_threshold: ReadableSize::kb(file_kb * (1 + dice.below(6))),
        purge_rewrite_threshold: Some(ReadableSize::kb(1 + dice.below(16))),
        purge_rewrite_garbage_ratio: dice.below(10) as f64 / 10.0,
        batch_compression_threshold: ReadableSize([0, 1, 300, 8192][dice.below(4) as usize]),
        compression_level: Some(1 + dice.below(9) as usize),
        format_version: if is_version_2 { Version::V2 } else { Version::V1 },
        enable_log_recycle,
        prefill_for_recycle: enable_log_recycle && dice.below(3) == 0,
        ..Config::default()
    };
    open_with(dir, config).expect("opened")
}

/// Applies random operations that a TiKV node would: append or replace entries in a region (a Raft
/// group), compact or remove a region, purge files, and reopen the engine.
fn write_at_random(dir: &Path, seed: u64) {
    let mut dice = Dice(seed);
    let mut engine = open_at_random(dir, &mut dice);
    let mut term = 1;
    for _ in 0..600 {
        let region = 1 + dice.below(5);
        match dice.below(40) {
            0 => {
                drop(engine);
                engine = open_at_random(dir, &mut dice);
            }
            1 | 2 => drop(engine.purge_expired_files().expect("purged")),
            3 => {
                let mut batch = LogBatch::default();
                batch.add_command(region, Command::Clean);
                engine.write(&mut batch, SYNC).expect("written");
            }
            4..=7 => {
                if let (Some(first), Some(last)) =
                    (engine.first_index(region), engine.last_index(region))
                {
                    engine.compact_to(region, first + dice.below(last - first + 2));
                }
            }
            _ => append(&engine, region, &mut term, &mut dice),
        }
    }
}

/// Appends up to four entries to a region. Sometimes they start a new term and overwrite the tail.
fn append(engine: &Engine, region: u64, term: &mut u64, dice: &mut Dice) {
    // TiKV starts a region's log at index 6.
    let next = engine.last_index(region).map_or(6, |last| last + 1);
    let first = engine.first_index(region).unwrap_or(next);
    let mut start = next;
    if dice.below(5) == 0 {
        *term += 1;
        start -= dice.below((next - first).min(6) + 1);
    }
    let entry = |index| {
        let data = vec![index as u8; dice.below(200) as usize];
        Entry { index, term: *term, data: data.into(), ..Entry::default() }
    };
    let count = 1 + start % 4;
    let entries: Vec<Entry> = (start..start + count).map(entry).collect();
    let mut batch = LogBatch::default();
    batch.add_entries::<Entries>(region, &entries).expect("added");
    let last = start + count - 1;
    // A RaftLocalState, which contains a HardState with term, vote and commit index.
    let mut state = vec![0x0a, 0, 8, *term as u8 & 0x7f, 16, region as u8, 24, (last & 0x7f) as u8];
    state[1] = state.len() as u8 - 2;
    batch.put(region, LOCAL_STATE.to_vec(), state).expect("put");
    engine.write(&mut batch, SYNC).expect("written");
}

#[test]
fn raftlog_reads_what_raft_engine_reads_in_random_logs() {
    let is_deep = std::env::var("RAFTLOG_TESTS").is_ok_and(|level| level == "deep");
    for seed in 0..if is_deep { 1000 } else { 40 } {
        let temp = tempfile::tempdir().expect("a directory");
        write_at_random(temp.path(), seed);
        let expected = read_by_raft_engine(temp.path()).expect("opened");
        assert!(read_by_raftlog(temp.path()) == expected, "seed {seed}");
    }
}

#[test]
fn raft_engine_reads_and_continues_what_raftlog_writes() {
    for name in STORES {
        let temp = tempfile::tempdir().expect("a directory");
        let store = fixture(name, temp.path());
        let expected = read_by_raft_engine(&store).expect("opened");
        let (log, back) = (temp.path().join("log"), temp.path().join("back"));
        raftlog(&DONE, &["migrate", text(&store), text(&log), "--to", "fastlog"]);
        raftlog(&DONE, &["migrate", text(&log), text(&back), "--to", "raft-engine"]);
        assert!(read_by_raft_engine(&back).expect("opened") == expected, "{name}");
        let engine = open_engine(&back).expect("opened");
        append(&engine, 2, &mut 99, &mut Dice(7));
        let longer = read_groups(&engine).expect("read");
        drop(engine);
        assert!(
            longer != expected && read_by_raft_engine(&back).expect("opened") == longer,
            "{name}"
        );
        assert!(read_by_raftlog(&back) == longer, "{name}");
    }
}

#[test]
fn raft_engine_opens_what_raftlog_repaired() {
    let temp = tempfile::tempdir().expect("a directory");
    let (sound, damaged) =
        (fixture("rotated", temp.path()), fixture("damaged-footer", temp.path()));
    let refused = read_by_raft_engine(&damaged).expect_err("a damaged footer");
    assert!(refused.contains("Checksum"), "{refused}");
    let repaired = temp.path().join("repaired");
    raftlog(&DONE, &["repair", text(&damaged), "--out", text(&repaired)]);
    assert!(
        read_by_raft_engine(&repaired).expect("opened")
            == read_by_raft_engine(&sound).expect("opened")
    );
}
