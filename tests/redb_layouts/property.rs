//! Holds raftlog's answers against logs in layouts that were drawn at random.
//!
//! `RAFTLOG_LAYOUT_SEED=7` runs one seed, and `RAFTLOG_LAYOUT_SEED=100..200` a range.
//! `RAFTLOG_LAYOUT_KEEP=DIR` keeps each log as `SEED.redb`, with `SEED.layout` and `SEED.txt`.

#![allow(clippy::print_stdout)]

use std::ops::Range;
use std::path::Path;
use std::{env, fs, thread};

use raftlog::model::Candidate;
use serde_json::Value;
use tempfile::TempDir;

use super::check_each;
use super::generator::Case;
use super::hints::{Trail, try_follow};
use super::rules::{
    FASTLOG, SOURCE, assert_inspect_invents_nothing, assert_not_damaged, assert_repair_is_harmless,
    convert, go_back, goes_on, logs_in_fastlog, named, read_fastlog,
};
use super::tables::Contents;
use crate::support::{ci_or_deep, raftlog_in};

/// The seeds that the environment chooses, or else the first `count`.
pub fn seeds_or(count: u64) -> Range<u64> {
    let Ok(chosen) = env::var("RAFTLOG_LAYOUT_SEED") else { return 0..count };
    let number = |text: &str| text.parse::<u64>().expect("a seed, or a range such as 100..200");
    match chosen.split_once("..") {
        Some((first, end)) => number(first)..number(end),
        None => number(&chosen)..number(&chosen) + 1,
    }
}

/// A case that real redb has written into a new directory.
struct Written {
    seed: u64,
    case: Case,
    dir: TempDir,
    source: Contents,
}

impl Written {
    fn new(seed: u64) -> Written {
        let (case, dir) = (Case::draw(seed), tempfile::tempdir().unwrap());
        case.contents.write(&dir.path().join(SOURCE));
        let source = Contents::read(&dir.path().join(SOURCE), &case.contents.own_types());
        Written { seed, case, dir, source }
    }

    fn keep(&self, dir: &Path) {
        let path = |extension: &str| dir.join(format!("{}.{extension}", self.seed));
        fs::create_dir_all(dir).unwrap();
        fs::copy(self.dir.path().join(SOURCE), path("redb")).unwrap();
        fs::write(path("layout"), &self.case.layout_file).unwrap();
        fs::write(path("txt"), self.case.to_string()).unwrap();
    }

    /// The program must find its state machine while it runs on the FastLog.
    fn assert_machine_was_split_off(&self, trail: &Trail) {
        let Some(table) = self.case.machine_table else { return };
        let file = trail.value_of("--other-tables-to");
        let file = file.unwrap_or_else(|| panic!("the state machine has no file\n{trail}"));
        let found = Contents::read(&self.dir.path().join(file), &self.source.own_types());
        assert_eq!(found.tables.get(table), self.source.tables.get(table), "the state machine");
    }

    fn assert_comes_back(&self) {
        self.source.assert_same(&go_back(self.dir.path(), &self.source));
    }
}

impl Drop for Written {
    fn drop(&mut self) {
        if thread::panicking() {
            println!("RAFTLOG_TESTS=ci RAFTLOG_LAYOUT_SEED={} drew:\n{}", self.seed, self.case);
        }
    }
}

fn check_seeds<T>(check: impl Fn(&Written) -> T) -> Vec<T> {
    check_each(seeds_or(ci_or_deep(40, 300)), |seed| check(&Written::new(*seed)))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn real_redb_reads_what_was_drawn() {
    check_seeds(|log| {
        assert_eq!(log.source.format, log.case.contents.format);
        log.case.contents.assert_same_tables(&log.source);
        if let Some(dir) = env::var_os("RAFTLOG_LAYOUT_KEEP") {
            log.keep(Path::new(&dir));
        }
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_intact_log_is_called_damaged() {
    check_seeds(|log| {
        assert_not_damaged(log.dir.path());
        assert_inspect_invents_nothing(log.dir.path(), &log.case.truth);
        assert_repair_is_harmless(log.dir.path(), &log.source);
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_correct_layout_file_always_converts() {
    check_seeds(|log| {
        let dir = log.dir.path();
        fs::write(dir.join("true.layout"), &log.case.layout_file).unwrap();
        goes_on(dir, &format!("verify {SOURCE} --redb-layout true.layout"));
        let trail = convert(dir, "--redb-layout true.layout");
        assert_eq!(trail.value_of("--redb-layout"), Some("true.layout"), "the file\n{trail}");
        assert_eq!(trail.value_of("--allow-loss"), None, "a loss\n{trail}");
        assert_eq!(logs_in_fastlog(dir), log.case.truth, "the FastLog\n{trail}");
        for (id, found) in read_fastlog(dir) {
            let details = &log.case.details[&id];
            assert_eq!(found.state.schema.as_deref(), Some("layout"));
            assert_eq!(found.state.hard.commit, details.commit, "the commit index");
            assert_eq!(found.state.compacted, details.purged, "the purge mark");
            assert!(found.payloads == details.payloads, "the payloads of {id:?} are not its rows");
        }
        goes_on(dir, &format!("verify {FASTLOG}"));
        log.assert_machine_was_split_off(&trail);
        log.assert_comes_back();
    });
}

/// Damages one page at random. Returns whether `repair` has written a file with a loss.
fn repair_damaged(log: &Written) -> bool {
    const PAGE_BYTES: usize = 4096;
    let (dir, random) = (log.dir.path(), &mut fastrand::Rng::with_seed(log.seed));
    let mut bytes = fs::read(dir.join(SOURCE)).unwrap();
    let pages = bytes.chunks_mut(PAGE_BYTES).skip(1).filter(|page| matches!(page[0], 1 | 2));
    let page = random.choice(pages.collect::<Vec<_>>()).unwrap();
    page[..random.choice([4, 512]).unwrap()].fill(0x5a);
    fs::write(dir.join(SOURCE), bytes).unwrap();
    fs::write(dir.join("true.layout"), &log.case.layout_file).unwrap();
    let command = ["repair", SOURCE, "--out", "new.redb", "--redb-layout", "true.layout", "--json"];
    let (code, out, _) = raftlog_in(dir, &command);
    let report: Value = serde_json::from_str(&out).unwrap();
    if !dir.join("new.redb").exists() {
        assert!([0, 1, 10, 12].contains(&code), "exit code {code}: {report:#}");
        return false;
    }
    let saved = Contents::read(&dir.join("new.redb"), &log.source.own_types());
    let mut has_lost = false;
    for (name, table) in &log.source.tables {
        let rows = saved.tables.get(name).map(|saved| saved.rows.clone()).unwrap_or_default();
        assert!(
            rows.iter().all(|(key, row)| table.rows.get(key) == Some(row)),
            "{name} is invented"
        );
        let (result, is_whole) = (&report["result"], rows.len() == table.rows.len());
        let is_named = match log.case.machine_table == Some(name) {
            true => {
                result["lost_tables"].as_array().unwrap().contains(&name.as_str().into())
                    || result["unknown_groups"] == true
            }
            false => {
                let flags = ["open_begin", "open_end", "unknown_groups"];
                result["holes_total"] != 0
                    || result["state"] != "newest"
                    || flags.iter().any(|flag| result[flag] == true)
            }
        };
        assert!(is_whole || is_named && code == 4, "rows of {name} have vanished: {report:#}");
        has_lost |= !is_whole;
    }
    has_lost
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_repair_names_each_table_that_has_lost_rows() {
    let losses = check_seeds(repair_damaged);
    assert!(losses.len() == 1 || losses.contains(&true), "no seed has damaged a live page");
}

/// The other ways to read the bytes of a node id. Without a layout file, nothing tells a `u128`
/// from 16 bytes, or a number in a text from a name.
fn other_readings(id: &Candidate) -> Vec<Candidate> {
    match id {
        Candidate::Id(number) => vec![named(number.to_string())],
        Candidate::Bytes(bytes) => (<[u8; 16]>::try_from(&bytes[..]).into_iter())
            .flat_map(|bytes| [u128::from_le_bytes(bytes), u128::from_be_bytes(bytes)])
            .map(|number| named(number.to_string()))
            .collect(),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    ConvertedUnaided,
    AskedAndGuessedRight,
    AskedAndGuessedWrong,
    /// The first hint was to accept the loss of term and vote.
    AskedWithoutAGuess,
    /// raftlog's own reading does not fit the file, so the user has to edit it.
    AskedForACorrection,
}

fn follow_hints(log: &Written) -> Outcome {
    let start = format!("raftlog migrate {SOURCE} {FASTLOG} --to fastlog");
    let trail = match try_follow(log.dir.path(), &start) {
        Ok(trail) => trail,
        Err(trail) => {
            assert!(trail.used_a_layout_file(), "no hint leads on\n{trail}");
            assert!(!log.dir.path().join(FASTLOG).exists(), "a refusal wrote a log\n{trail}");
            return Outcome::AskedForACorrection;
        }
    };
    let mut found = logs_in_fastlog(log.dir.path());
    for (found, truth) in found.values_mut().zip(log.case.truth.values()) {
        if let (Some(found), Some(truth)) = (&mut found.vote, &truth.vote)
            && (other_readings(found).contains(truth) || other_readings(truth).contains(found))
        {
            *found = truth.clone();
        }
    }
    let outcome = if trail.gave_up_the_term() {
        Outcome::AskedWithoutAGuess
    } else if !trail.used_a_layout_file() {
        assert_eq!(found, log.case.truth, "a wrong answer without a question\n{trail}");
        Outcome::ConvertedUnaided
    } else if found == log.case.truth {
        Outcome::AskedAndGuessedRight
    } else {
        Outcome::AskedAndGuessedWrong
    };
    println!("seed {}: {outcome:?}", log.seed);
    if found == log.case.truth {
        log.assert_machine_was_split_off(&trail);
    }
    // Even a wrong guess loses no byte.
    log.assert_comes_back();
    outcome
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn without_a_layout_file_raftlog_is_right_or_asks() {
    let outcomes = check_seeds(follow_hints);
    for outcome in [
        Outcome::ConvertedUnaided,
        Outcome::AskedAndGuessedRight,
        Outcome::AskedAndGuessedWrong,
        Outcome::AskedWithoutAGuess,
        Outcome::AskedForACorrection,
    ] {
        let count = outcomes.iter().filter(|found| **found == outcome).count();
        println!("{outcome:?}: {count} of {}", outcomes.len());
    }
}

#[test]
fn a_guess_that_breaks_a_rule_of_raft_is_sent_back_for_a_correction() {
    // raftlog takes a byte of the leader's id for the term, which then exceeds the current term.
    assert_eq!(follow_hints(&Written::new(85)), Outcome::AskedForACorrection);
}
