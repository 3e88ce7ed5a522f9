//! What holds for every node: `repair --in-place` does what `verify` has announced, asks for exactly the
//! announced consent, comes to an end, and can be reverted.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog::store::open::recognise;
use raftlog::store::{Found, OpenOptions};
use raftlog::vfs::Fs;
use raftlog::vfs::os::OsFs;
use serde_json::{Value, json};

use super::{Machine, RESCUED, commands};
use crate::support::{ci_or_deep, fixtures, names_in, seeded_sample, used_len};

/// No fixture has more faults than this.
const CHANGES_MAX: usize = 4;

/// Ends the check of a node with the property that it violates.
macro_rules! require {
    ($condition:expr, $($why:tt)+) => {
        if !$condition {
            return Err(format!($($why)+));
        }
    };
}

fn words(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

fn is_change(option: &Value) -> bool {
    ["files", "new-log", "rebuild", "revert"].iter().any(|kind| option["kind"] == *kind)
        && words(&option["needs"]).is_empty()
}

/// The last entry that `option` keeps. `None` if it replaces the node, or does not say.
fn last_kept(option: &Value) -> Option<u64> {
    if ["nothing", "vote", "torn-write"].iter().any(|it| option["loses"] == *it) {
        return Some(u64::MAX);
    }
    option["lost"].as_array()?.iter().filter_map(|it| it["first"].as_u64()).min().map(|it| it - 1)
}

/// Carries out the first option of `node` until none is left, and then reverts all changes. Returns their
/// number.
fn follow(machine: &Machine, node: &str, flags: &str) -> Result<usize, String> {
    let arguments = format!("'{node}' {flags}");
    let repair = format!("raftlog repair {arguments} --in-place");
    let (mut states, mut changes) = (Vec::new(), Vec::new());
    loop {
        let (verified, report) = machine.outcome(&format!("raftlog verify {arguments}"));
        let assessment = &report["result"]["stores"][0];
        let first = &assessment["options"][0];
        if changes.last().is_some_and(|(code, _)| *code == 0) {
            require!(verified == 0, "verify exits with {verified} after a repair with exit code 0");
        }
        if assessment["start"]["answer"] == "yes" && assessment["voters"] == "sole" {
            let keeps_all = !is_change(first) || last_kept(first) == Some(u64::MAX);
            require!(keeps_all, "a start keeps more than {first}");
        }
        let before = machine.contents(node);
        require!(!states.contains(&before) && states.len() <= CHANGES_MAX, "a circle at {first}");
        // The operator chooses between finishing and reverting. Neither is a new change.
        if first["name"] == "finish-change" && changes.is_empty() {
            let (code, finished) = machine.outcome(&repair);
            require!(code == 0, "the change was not finished: {}", finished["error"]);
            require!(machine.contents(node) != before, "the node is as it was");
            continue;
        }
        if !is_change(first) {
            let (code, _) = machine.outcome(&format!("{repair} --allow-loss"));
            require!(machine.contents(node) == before, "the node was changed despite {first}");
            require!(code != 0 || verified == 0, "repair exits with 0, but verify with {verified}");
            break;
        }
        let consent = words(&first["consent"]);
        require!(consent.is_empty() == (first["loses"] == "nothing"), "{first}");
        let mut allowed = String::new();
        if !consent.is_empty() {
            allowed = format!(" --allow-loss {}", consent.join(","));
            let (code, refused) = machine.outcome(&repair);
            let asks = commands(&refused).last().is_some_and(|it| it.ends_with(&allowed));
            require!(code == 12 && asks, "no request for{allowed}: {}", refused["error"]);
            require!(machine.contents(node) == before, "the node was changed without consent");
        }
        let (_, planned) = machine.outcome(&format!("{repair}{allowed} --dry-run"));
        // The dry run has shown what `repair` does, so the printed command must do the same.
        let steps = first["steps"].as_array().unwrap().iter();
        let mut printed = steps.filter_map(|it| it["command"].as_str());
        let command =
            printed.find(|it| it.contains(" --in-place") || it.starts_with("raftlog revert"));
        let (code, done) = machine.outcome(command.ok_or(format!("no command in {first}"))?);
        for report in [&planned, &done] {
            let is_as_announced = report["change"]["loses"] == json!(consent);
            require!(is_as_announced, "{} with {consent:?}: {}", first["name"], report["error"]);
        }
        states.push(before);
        changes.push((code, done["change"]["number"].clone()));
        // The rest of the option needs a program of the server. The drills run such steps.
        if code != 0 && printed.any(|it| !it.starts_with("raftlog ")) {
            break;
        }
    }
    for ((_, number), state) in changes.iter().zip(&states).rev() {
        let (code, _) = machine.outcome(&format!("raftlog revert '{node}' --change {number}"));
        require!(code == 0 && machine.contents(node) == *state, "change {number} was not reverted");
    }
    Ok(changes.len())
}

/// The topmost paths at or below `path` that are one node, damaged or not.
fn nodes_in(path: &Path) -> Vec<PathBuf> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let nodes =
        names_in(path).into_iter().filter(|name| name != ".raftlog").map(|name| path.join(name));
    let within = |path: PathBuf| match recognise(&fs, &path, &OpenOptions::default()) {
        Ok(Found::Store(_)) => vec![path],
        Err(error) if error.finding().is_some() => vec![path],
        _ if path.is_dir() => nodes_in(&path),
        _ => Vec::new(),
    };
    nodes.flat_map(within).collect()
}

/// The archives below `folder` of the fixtures, without their ending.
fn archives_in(folder: &str) -> Vec<String> {
    let within = |name: String| {
        let path = format!("{folder}/{name}");
        match path.strip_suffix(".tar.gz") {
            Some(archive) => vec![archive.to_owned()],
            None if fixtures().join(&path).is_dir() => archives_in(&path),
            None => Vec::new(),
        }
    };
    names_in(&fixtures().join(folder)).into_iter().flat_map(within).collect()
}

fn check_archives(archives: impl Iterator<Item = String>, changes_min: usize) {
    let (mut changes, mut violations) = (0, Vec::new());
    for archive in archives {
        let machine = Machine::with_archive(&archive);
        for node in nodes_in(&machine.dir) {
            let node = node.strip_prefix(&machine.dir).unwrap().to_str().unwrap();
            match follow(&machine, node, "") {
                Ok(count) => changes += count,
                Err(why) => violations.push(format!("{archive}: {node}: {why}")),
            }
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
    assert!(changes >= changes_min, "only {changes} changes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn they_hold_for_a_sample_of_the_fixtures() {
    let sample = ["mixed/cases/only-voters", "raft-fastlog/cases/dkron-fastlog"];
    check_archives(sample.into_iter().map(str::to_owned), 3);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn they_hold_for_every_fixture() {
    // Each new fixture changes the sample, which has about ten nodes that need a change.
    check_archives(seeded_sample(50, archives_in(".")).into_iter(), ci_or_deep(5, 50));
}

/// Zeroes a page of one file of `node`, flips a bit in it, truncates it or deletes it.
fn damage(machine: &Machine, node: &str, random: &mut fastrand::Rng) -> String {
    const PAGE: usize = 4096;
    let files = machine.contents(node).into_keys().map(|it| (fs::read(&it).unwrap(), it));
    let files = Vec::from_iter(files.filter(|(bytes, _)| used_len(bytes) > 100));
    // Larger files are hit more often, as on a real disk.
    let draws = [0; 2].map(|_| random.choice(&files).unwrap());
    let (mut bytes, file) = draws.into_iter().max_by_key(|(it, _)| used_len(it)).unwrap().clone();
    let at = random.usize(..used_len(&bytes));
    let fault = random.choice(["zero", "zero", "flip", "truncate", "delete"]).unwrap();
    match fault {
        "zero" => bytes.iter_mut().skip(at / PAGE * PAGE).take(PAGE).for_each(|it| *it = 0),
        "flip" => bytes[at] ^= 4,
        _ => bytes.truncate(at),
    }
    if fault == "delete" { fs::remove_file(&file) } else { fs::write(&file, bytes) }.unwrap();
    format!("{fault} {} at {at}", file.strip_prefix(&machine.dir).unwrap().display())
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn they_hold_for_seeded_damage() {
    let nodes = [
        (RESCUED, "consul", ""),
        (RESCUED, "consul-snapshots", ""),
        (RESCUED, "etcd", ""),
        ("repair/single-nodes", "redb", ""),
        ("repair/single-nodes", "fastlog", ""),
        ("repair/single-nodes", "fastlog-purged", "--sole-voter"),
        ("boltdb/dkron-3node", "dkron-3node/n1", ""),
    ];
    let (mut changes, mut violations) = (0, Vec::new());
    for (seed, (archive, node, flags)) in (0..ci_or_deep(21, 210)).zip(nodes.iter().cycle()) {
        let machine = Machine::with_archive(archive);
        let earlier = format!("{node}-earlier");
        let backed_up = if machine.path(&earlier).exists() { &earlier } else { *node };
        machine.run(0, &format!("raftlog backup {backed_up} base.tar"));
        let fault = damage(&machine, node, &mut fastrand::Rng::with_seed(seed));
        let all_flags = [(*flags).to_owned(), format!("{flags} --base base.tar")];
        let [alone, with_base] = all_flags
            .each_ref()
            .map(|flags| last_kept(&machine.assessment(&format!("{node} {flags}"))["options"][0]));
        if with_base < alone {
            violations.push(format!("{fault}: {with_base:?} with a base, but {alone:?} without"));
        }
        for flags in all_flags {
            match follow(&machine, node, &flags) {
                Ok(count) => changes += count,
                Err(why) => violations.push(format!("{fault}: {flags}: {why}")),
            }
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
    assert!(changes > 0);
}
