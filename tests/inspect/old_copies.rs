//! A copy that was set aside never passes for the log, and no step destroys it.

use std::fs;

use crate::cli::guesses::with_node;
use crate::support::case::Case;

const BOLT: &str = "n1/raft/raft.db";
const REDB: &str = "app/raft.redb";

/// The Dkron node `n1` and the program `app`, each after `compact --in-place`.
fn compacted() -> Case {
    let case = with_node();
    fs::create_dir(case.dir.join("app")).unwrap();
    case.says(&format!("migrate n1 {REDB} --to redb"), 0, &[]);
    for node in ["n1", "app"] {
        case.says(&format!("compact {node} --in-place"), 0, &[]);
    }
    case
}

fn wipe_page(case: &Case, log: &str, page: usize) {
    let mut bytes = fs::read(case.dir.join(log)).unwrap();
    bytes[page * 4096..][..4096].fill(0);
    fs::write(case.dir.join(log), bytes).unwrap();
}

fn run_move(case: &Case, printed: &str) {
    let command = crate::support::raftlog_commands(printed)
        .into_iter()
        .find(|it| it.contains("--in-place") || it.starts_with("raftlog discard "));
    let command = command.or_else(|| printed[printed.find("mkdir ")?..].lines().next()).unwrap();
    case.run(0, command);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_emptied_log_is_damage_although_its_old_file_is_sound() {
    let case = compacted();
    for (node, log) in [("n1", BOLT), ("app", REDB)] {
        fs::write(case.dir.join(log), "").unwrap();
        let finding = &case.json(&format!("verify {node}"))["findings"][0];
        assert_eq!([&finding["code"], &finding["place"]["file"]], ["R119", log]);
        for command in [
            "verify @ --alone",
            "migrate @ new --to fastlog -q",
            "compact @ --in-place",
            "inspect @ --entries",
            "repair @ --out new",
        ] {
            case.says(&command.replace('@', node), 1, &["the file is empty"]);
        }
        case.says(&format!("backup {node} {node}.tar"), 3, &["the file is empty"]);
        case.says(&format!("verify {log}.old --alone"), 0, &[]);
    }
    case.says("export n1", 1, &["the file is empty", "raft.db.old"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_neighbour_hides_a_redb_file_without_its_head() {
    let case = compacted();
    wipe_page(&case, REDB, 0);
    let repair = format!("repair {REDB} --from redb --in-place");
    case.says("verify app", 1, &[&repair]);
    let app = case.dir.join("app");
    fs::create_dir(app.join("backup")).unwrap();
    fs::copy(app.join("raft.redb.old"), app.join("raft.redb.old2")).unwrap();
    case.says("backup app two.tar", 3, &["R119"]);
    case.remove("app/raft.redb.old2");
    let mut copy = app.join("raft.redb.old");
    for (name, code) in [
        ("copy.redb", 1),
        ("raft.bak", 1),
        ("raft.redb.1", 1),
        ("backup/raft.redb", 1),
        ("monday.redb", 3),
    ] {
        fs::rename(&copy, app.join(name)).unwrap();
        copy = app.join(name);
        case.says("verify app", code, &[REDB, name]);
    }
    fs::rename(app.join("raft.redb"), app.join("copy.redb")).unwrap();
    case.says("verify app --strict", 0, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_old_file_of_a_deleted_log_must_be_named() {
    let case = compacted();
    for (node, log, code) in [("n1", BOLT, 1), ("app", REDB, 3)] {
        case.remove(log);
        let old = format!("{log}.old");
        case.says(&format!("verify {node}"), code, &["R117"]);
        for command in [
            "migrate @ new --to fastlog",
            "compact @ --in-place",
            "inspect @ --entries",
            "diff @ @",
            "export @",
        ] {
            case.says(&command.replace('@', node), 12, &[&old]);
        }
        case.says(&format!("inspect {old} --last 1"), 0, &[]);
    }
}

#[test]
fn the_old_file_is_moved_away_only_from_a_sound_node() {
    let case = compacted();
    assert_eq!(case.verdict("n1"), "yes yes");
    run_move(&case, &case.says("verify app -v", 0, &[]));
    assert!(!case.dir.join("app/raft.redb.old").exists());
    run_move(&case, &case.says("compact n1 --in-place", 12, &[]));
    case.says("verify n1 old-logs/n1.before-1/raft.db.old", 0, &[]);
    case.says("compact n1 --in-place", 0, &[]);
    wipe_page(&case, BOLT, 8);
    case.says("compact n1 --in-place", 12, &["keep that file", "raftlog verify n1"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_refused_peers_json_has_its_steps() {
    let case = with_node();
    for text in ["", r#"["127.0.0.1:6868"]"#] {
        fs::write(case.dir.join("n1/raft/peers.json"), text).unwrap();
        assert_eq!(case.verdict("n1"), "no no move-away nothing");
        run_move(&case, &case.says("verify n1", 1, &["next: To change the members"]));
        case.says("verify n1", 0, &[]);
    }
}
