//! A first attempt that cannot work leads to one that does, and no answer promises too much.

use serde_json::Value;

use crate::support::case::Case;
use crate::support::{archives, fixtures};

const TINY: &str = "--steps 2 --states 1 --points 1 --no-faults --jobs none";

fn with(fixture: &str) -> Case {
    let shell = Case::empty().in_bash();
    archives::unpack(fixture, &shell.dir);
    shell
}

fn with_etcd() -> Case {
    let shell = Case::empty().in_bash();
    archives::unpack_file(&fixtures().join("etcd/etcd34-basic.tar.gz"), &shell.dir);
    shell
}

fn json(shell: &Case, code: i32, arguments: &str) -> Value {
    serde_json::from_str(&shell.run(code, &format!("raftlog {arguments} --json 2>/dev/null")))
        .unwrap()
}

fn commands(report: &Value) -> Vec<&str> {
    report["next"].as_array().unwrap().iter().filter_map(|it| it["command"].as_str()).collect()
}

/// The hints that are nothing but a command.
fn hints(printed: &str) -> Vec<&str> {
    let hints = printed.lines().filter_map(|line| line.strip_prefix("hint: "));
    let is_command = |hint: &&str| hint.starts_with("raftlog ") || hint.starts_with("mkdir ");
    hints.filter(is_command).collect()
}

#[test]
fn restore_warns_that_a_changed_file_will_pass_for_sound() {
    let shell = with("dkron-single");
    shell.run(0, "raftlog backup dkron-single a.tar");
    shell.run(0, "LC_ALL=C sed -i 's/echo/ekho/' a.tar");
    let printed = shell.run(1, "raftlog restore a.tar r");
    let order = ["listed above differ", "without checksums", "raftlog repair"];
    assert!(order.map(|it| printed.find(it).expect(&printed)).is_sorted(), "{printed}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn simulate_gives_no_advice_for_another_engine() {
    let shell = with("dkron-fastlog");
    let simulate = format!("raftlog simulate fast-healthy --engine fastlog --durability 1 {TINY}");
    let printed = shell.run(0, &simulate);
    assert!(printed.starts_with("This table does not apply to "), "{printed}");
    assert!(
        printed.contains("next: raftlog simulate fast-healthy --engine raft-fastlog"),
        "{printed}"
    );
    let etcd = format!("simulate etcd34-basic --raft-duration 1 {TINY}");
    assert_eq!(json(&with_etcd(), 0, &etcd)["result"]["answer"]["next"], Value::Null);
}

#[test]
fn rewind_takes_the_members_from_the_base() {
    let shell = with("dkron-damage");
    shell.run(0, "raftlog backup healthy-snap a.tar");
    for member in ["", "--member ID"] {
        let rewind = "rewind snaps-deleted --before 138 --base a.tar --out new";
        let report = json(&shell, 12, &format!("{rewind} {member}"));
        assert_eq!(commands(&report), [format!("raftlog {rewind} --json --member alpha")]);
    }
    let printed = shell.run(0, "raftlog rewind leaf-zero --before 24 --out new");
    assert!(
        printed.lines().any(|line| line.trim_start().starts_with("raftlog apply ")),
        "{printed}"
    );
}

#[test]
fn a_backup_without_the_id_of_its_node_says_so() {
    let shell = with("nomad-bolt");
    shell.prints(
        0,
        "raftlog backup nomad-bolt/server/raft a.tar",
        "MISSING from the backup: node-id",
    );
    let planned = json(&shell, 0, "backup nomad-bolt/server/raft b.tar --dry-run");
    assert!(commands(&planned)[0].starts_with("raftlog backup nomad-bolt"), "{planned}");
    assert_eq!(commands(&json(&shell, 0, "backup nomad-bolt b.tar --dry-run")).len(), 1);
}

#[test]
fn the_store_of_an_etcd_member_leads_to_the_member() {
    let shell = with_etcd();
    let printed = shell.run(10, "raftlog inspect etcd34-basic/member/snap");
    assert_eq!(hints(&printed), ["raftlog inspect etcd34-basic"]);
    shell.prints(
        0,
        "raftlog inspect etcd34-basic/member/snap/db -v",
        "raftlog inspect etcd34-basic -v\n",
    );
    shell.run(0, "tar -cf store.tar -C etcd34-basic member/snap/db");
    let rewind = "raftlog rewind etcd34-basic --before 5 --base store.tar --dry-run";
    shell.prints(10, rewind, "hint: unpack the archive");
}

#[test]
fn compact_refuses_a_damaged_log() {
    let shell = with("dkron-damage");
    let refused = shell.run(1, "raftlog compact leaf-zero --in-place");
    assert!(refused.contains("can be compacted") && refused.contains("of zeros"), "{refused}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn simulate_reaches_a_running_server_and_a_backup() {
    let shell = with("dkron-single");
    shell.run(0, "mv dkron-single d");
    let simulate = format!("raftlog simulate d --engine fastlog {TINY}");
    let guessed = shell.run(2, &format!("{simulate} --online"));
    assert_eq!(hints(&guessed), [format!("{simulate} --live")]);
    let server = "flock d/raft/raft.db";
    let locked = shell.run(11, &format!("{server} {simulate} --lock-timeout 0s"));
    let live = hints(&locked)[0];
    let printed = shell.run(0, &format!("{server} {live} 2>&1"));
    let next = printed.lines().find_map(|line| line.strip_prefix("next: ")).expect(&printed);
    shell.run(0, &format!("{server} {next} {TINY} --profile kill"));
}

#[test]
fn guessed_flags_lead_to_the_real_ones() {
    let shell = with("dkron-single");
    for (typed, meant) in [
        ("inspect dkron-single --job a", "inspect dkron-single --key a"),
        ("simulate dkron-single --measure", "simulate --help"),
    ] {
        assert_eq!(hints(&shell.run(2, &format!("raftlog {typed}"))), [format!("raftlog {meant}")]);
    }
}

#[test]
fn the_hints_for_an_archive_end_in_its_repair() {
    let shell = with("dkron-single");
    for pack in ["tar -cf a.tar dkron-single", "raftlog backup dkron-single a.tar"] {
        let printed = shell.run(15, &format!("{pack} && raftlog repair a.tar --out new"));
        shell.run(0, &format!("{} && rm -r a.tar new", hints(&printed).join(" && ")));
    }
}

#[test]
fn export_of_several_nodes_offers_only_what_works() {
    let shell = with("nomad-bolt");
    shell.run(0, "mkdir all && cp -a nomad-bolt all/a && mv nomad-bolt all/b");
    shell.prints(12, "raftlog export all", "raftlog inspect all/b --entries");
}
