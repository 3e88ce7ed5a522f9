//! A printed step is never refused, and never destroys the last copy of the data.

use std::path::{Path, PathBuf};

use fastrand::Rng;
use raftlog::vfs::os::OsFs;
use raftlog::vfs::{FileKind, Fs};
use serde_json::Value;

use super::{PAGE, follow, next_commands};
use crate::support::case::Case;
use crate::support::{seeded_sample, used_len};

/// Each fixture, the folder of its cluster, and the nodes.
const CLUSTERS: [(&str, &str, &str); 14] = [
    ("repair/census", "etcd-killed", "n1 n2 n3"),
    ("repair/census", "etcd-later", "n1 n2 n3"),
    ("repair/etcd-snapshots", "", "n1 n2 n3"),
    ("repair/cluster-rescues", "consul-snapshots", "n1 n2 n3"),
    ("repair/cluster-rescues", "vault-cluster", "n1 n2 n3"),
    ("mixed/cases/healthy-clusters", "nomad", "n1 n2 n3"),
    ("embedding/members", "survivors", "n1 n2"),
    ("embedding/members", "raft-rs/healthy", "n1 n2 n3"),
    ("dqlite/clean", "clean", "n1 n2 n3"),
    ("repair/sole-voters", "", "consul"),
    ("repair/lost-ends", "", "etcd"),
    ("boltdb/dkron-single", "", "dkron-single"),
    ("raft-wal/nomad-wal", "", "nomad-wal"),
    ("boltdb/openbao-raft", "", "openbao-raft"),
];

/// The files of the log and of the state.
fn data_files(node: &Path) -> Vec<PathBuf> {
    let mut files = OsFs.walk(node, 1_000).unwrap();
    files.retain(|(_, found)| found.kind == FileKind::File && found.size_bytes > 1_000);
    files.into_iter().map(|(path, _)| path).collect()
}

fn damage(node: &Path, random: &mut Rng) {
    let files = data_files(node);
    let Some(kind) = random
        .choice(std::collections::BTreeSet::from_iter(files.iter().map(|file| file.extension())))
    else {
        return;
    };
    let alike = Vec::from_iter(files.iter().filter(|file| file.extension() == kind));
    let file = *random.choice(&alike).unwrap();
    let mut bytes = std::fs::read(file).unwrap();
    let start = random.usize(..=used_len(&bytes)) / PAGE * PAGE;
    let end = bytes.len().min(start + PAGE);
    match random.u8(..4) {
        0 => return alike.iter().for_each(|file| std::fs::remove_file(file).unwrap()),
        1 => bytes.truncate(start),
        _ => bytes[start..end].fill(0),
    }
    std::fs::write(file, bytes).unwrap();
}

/// The first command that changes a node or plans that, unless the operator must complete it.
fn first_change(report: &Value) -> Option<String> {
    let commands =
        next_commands(report).into_iter().filter_map(|command| command.strip_prefix("raftlog "));
    let mut changes = commands.filter(|command| {
        ["repair", "recover", "rewind"].iter().any(|name| command.starts_with(name))
    });
    let first = changes.find(|command| !command.contains("BACKUP"))?;
    if first.contains("--member ID") {
        return None;
    }
    Some(first.replace(" --json", ""))
}

/// Follows the steps of `check` until they change nothing more. Returns how many have run, or why
/// one of them did not help.
fn run_steps(case: &Case, check: &str) -> Result<usize, String> {
    let mut seen = Vec::new();
    let mut report = case.json(check);
    while let Some(command) = first_change(&report) {
        let situation = (command.clone(), report["findings"].take());
        if seen.contains(&situation) {
            return Err(format!("`{command}` is printed again"));
        }
        seen.push(situation);
        report = case.json(&command);
        if [12, 13, 15].map(Value::from).contains(&report["exit_code"]) {
            return Err(format!("`{command}`: {}", report["error"]["message"]));
        }
        if report["command"] != "recover" {
            report = case.json(check);
        }
    }
    Ok(seen.len())
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
#[expect(clippy::print_stdout, reason = "a failure shows the seeds")]
fn no_step_for_seeded_damage_is_refused_or_repeated() {
    /// Some damage is harmless, and some needs a step that only an operator can complete.
    const STEPS_PER_ROUND_MIN: usize = 5;
    let mut refused = 0;
    for round in seeded_sample(3, 0..20) {
        let mut steps = 0;
        for (position, (fixture, folder, given)) in CLUSTERS.into_iter().enumerate() {
            let seed = 100 * round + position as u64;
            let mut random = Rng::with_seed(seed);
            let case = Case::at(fixture).below(folder);
            let mut nodes = Vec::from_iter(given.split(' '));
            let check = if nodes.len() == 1 { "verify" } else { "compare" };
            random.shuffle(&mut nodes);
            for node in nodes.iter().take(random.usize(1..=3)) {
                for _ in 0..random.usize(1..=2) {
                    damage(&case.path(node), &mut random);
                }
            }
            match run_steps(&case, &format!("{check} {given}")) {
                Ok(count) => steps += count,
                Err(why) => {
                    println!("seed {seed}, {fixture} {folder}: {why}");
                    refused += 1;
                }
            }
        }
        println!("round {round}: {steps} steps have run");
        assert!(steps >= STEPS_PER_ROUND_MIN);
    }
    assert_eq!(refused, 0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_member_without_its_snap_files_does_not_block_the_plan() {
    for pages in ["5", "5 21"] {
        let case = Case::at("repair/census").below("etcd-killed");
        case.run(0, &format!(
            "rm -r n1/member/wal n2/member/snap/*.snap; for page in {pages}; do \
             dd if=/dev/zero of=$(ls n2/member/wal/*.wal) bs=4096 seek=$page count=1 conv=notrunc; done"
        ));
        let result = follow(&case, "n1 n2 n3");
        assert_eq!(result["last_index"], 305);
        assert_eq!(case.start(result["keep"].as_str().unwrap())["answer"], "yes");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_sole_voter_is_rebuilt_from_its_store_or_its_newest_snapshot() {
    let case = Case::at("repair/sole-voters");
    case.says("verify lost-term", 1, &["up to 131", "--allow-loss entries"]);
    case.run(0, "raftlog rewind lost-term --before 132 --out copy || [ $? = 3 ]");
    for node in ["etcd-no-snap", "lost-term"] {
        let steps = run_steps(&case, &format!("verify {node}")).unwrap();
        assert!(steps >= 1, "{node}");
        assert_eq!(case.start(node)["starts"], "yes", "{node}");
    }
    assert!(case.path("lost-term/.raftlog/1/later-writes.sh").exists());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_running_server_is_saved_before_it_is_stopped() {
    let case = Case::at("repair/sole-voters");
    let report = case.report(1, "verify --live no-snapshot");
    assert!(report["next"][0]["say"].as_str().unwrap().starts_with("do not stop"), "{report}");
    assert_eq!(
        next_commands(&report)[..2],
        ["consul snapshot save before-stop.snap", "raftlog verify no-snapshot --live"]
    );
    case.says("verify --live lost-term", 1, &["consul kv export"]);
    for (code, command) in [(0, "verify --live consul"), (1, "verify no-snapshot")] {
        assert!(!case.says(command, code, &[]).contains("do not stop"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_running_server_without_a_log_is_saved_first() {
    let case = Case::at("repair/etcd-old-restore");
    case.run(0, "truncate -s 0 old/member/wal/*.wal");
    case.says("verify --live old", 10, &["do not stop", "etcdctl snapshot save before-stop.snap"]);
    assert!(!case.says("verify --live absent", 10, &[]).contains("do not stop"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_restore_of_an_old_snapshot_is_not_undone() {
    let case = Case::at("repair/etcd-old-restore");
    case.run(0, "for node in old */n?; do raftlog summary $node > $node.json; done");
    for stage in ["fresh", "idle", "written"] {
        for suffix in ["", ".json"] {
            let pair = format!("{stage}/n2{suffix} old{suffix}");
            case.says(&format!("compare {pair}"), 1, &["two histories"]);
            case.says(&format!("recover {pair}"), 12, &["do not share one history"]);
            let compare = format!("compare {stage}/n1{suffix} {stage}/n2{suffix}");
            case.raftlog(0, &compare);
            let printed = case.says(&format!("{compare} old{suffix}"), 1, &["two histories"]);
            assert!(!printed.contains("start only"), "{printed}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_doubt_about_a_restore_comes_before_all_advice() {
    const DOUBT: &str =
        "n2.json was restored from a snapshot. If old.json is from before that restore";
    let case = Case::at("repair/etcd-old-restore");
    // Like a log without its first segment, a summary of 0.7.0 does not show how its cluster began.
    case.run(0, r#"raftlog summary old | sed 's/,"origin":{[^}]*}//' > old.json"#);
    case.run(0, "raftlog summary written/n2 > n2.json");
    case.says("compare old.json n2.json", 0, &["if they share one history", DOUBT]);
    let refusal = case.report(12, "recover old.json n2.json");
    assert!(refusal["error"]["message"].as_str().unwrap().starts_with(DOUBT), "{refusal}");

    case.run(0, "rm -r written/n1/member/wal");
    let report = case.json("compare old.json n2.json written/n1");
    assert!(report["next"][0]["say"].as_str().unwrap().starts_with(DOUBT), "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn damage_on_either_side_does_not_hide_a_restore() {
    let overwrite =
        "printf %0200d 7 | dd bs=1 seek=2000 conv=notrunc of=$(ls $node/member/wal/*.wal)";
    let damages = [overwrite, "rm $node/member/snap/db", "rm -r $node/member/wal"];
    for damage in damages {
        for damaged in ["old", "n2 n3", "old n2 n3"] {
            let case = Case::at("repair/etcd-compacted-before-restore");
            case.run(0, &format!("for node in {damaged}; do {damage}; done"));
            let report = case.report(12, "recover old n2 n3");
            let message = report["error"]["message"].as_str().unwrap();
            assert!(
                message.contains("do not share one history"),
                "{damage} on {damaged}: {report}"
            );
            assert_eq!(
                first_change(&case.json("compare old n2 n3")),
                None,
                "{damage} on {damaged}"
            );
        }
    }
}

/// Scripts that remove files of `$node`. Each leaves at least its `.snap` files.
const LOSSES: [&str; 4] = [
    ":",
    "rm $node/member/snap/db",
    "rm -r $node/member/wal",
    "rm -r $node/member/wal $node/member/snap/db",
];

fn course(case: &Case, nodes: &str) -> Value {
    case.json(&format!("compare {nodes}"))["result"]["plan"]["course"].take()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn any_one_file_of_a_restored_member_shows_its_restore() {
    for loss_of_old in &LOSSES[..3] {
        for loss_of_restored in LOSSES {
            let case = Case::at("repair/etcd-compacted-before-restore");
            case.run(0, "raftlog summary old > old.json");
            case.run(0, &format!("node=old; {loss_of_old}"));
            case.run(0, &format!("for node in n2 n3; do {loss_of_restored}; done"));
            for nodes in ["old n2 n3", "old.json n2 n3"] {
                let refusal = &case.report(12, &format!("recover {nodes}"))["error"]["message"];
                let is_asked = refusal.as_str().unwrap().contains("do not share one history");
                assert!(is_asked, "{nodes}, {loss_of_old}, {loss_of_restored}: {refusal}");
            }
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_member_of_a_restored_cluster_needs_no_choice() {
    for (loss, expected) in LOSSES[1..].iter().zip(["repair", "recover", "recover"]) {
        let case = Case::at("repair/etcd-old-restore").below("written");
        case.run(0, &format!("node=n2; {loss}"));
        assert_eq!(course(&case, "n1 n2"), expected, "{loss}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restored_member_is_not_blamed_for_a_conflict_with_an_old_log() {
    let case = Case::at("repair/etcd-old-restore");
    case.run(0, "rm old/member/snap/*.snap");
    assert_eq!(course(&case, "old written/n2"), "choose");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn members_that_lag_since_a_restore_share_its_history() {
    let case = Case::at("repair/etcd-compacted-before-restore");
    case.run(0, "for node in later n2 n3; do raftlog summary $node > $node.json; done");
    for suffix in ["", ".json"] {
        let report = case.json(&format!("compare later{suffix} n2{suffix} n3{suffix}"));
        assert_eq!(report["result"]["status"], "at-risk", "{report}");
        assert!(report["next"][0]["say"].as_str().unwrap().starts_with("keep all nodes stopped"));
        case.says(&format!("compare later{suffix} n3{suffix}"), 0, &["can elect a leader\n"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_running_server_without_its_raft_directory_is_saved_first() {
    let case = Case::at("repair/sole-voters");
    case.run(0, "rm -rf consul/raft consul/serf/remote.snapshot");
    case.says("verify --live consul", 10, &["do not stop the server yet"]);
    case.run(0, "mkdir emptied");
    case.says("verify --live emptied", 10, &["do not stop the server yet", "save a snapshot"]);
}
