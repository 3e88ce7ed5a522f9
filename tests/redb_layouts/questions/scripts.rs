//! `to-fastlog.sh` settles the questions before it stops the node, and `to-redb.sh` keeps a way to revert.

use super::*;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/scripts");

fn script(settings: &str, name: &str) -> String {
    format!(
        "mkdir -p backups; DATA=n LOG={REDB} BACKUPS=backups STOP='touch stopped' {settings} \
         sh '{SCRIPTS}/{name}'"
    )
}

fn to_fastlog(settings: &str) -> String {
    script(settings, "to-fastlog.sh")
}

/// A log that was never purged, after its conversion and a compaction on FastLog.
fn compacted() -> Case {
    let records = vec![("current_term", numbers(&[TERM])), ("voted_for", numbers(&[2]))];
    let case = with_tables(rows_from(1), &[("conf", records)]);
    case.out(CONVERT);
    compact(&case, 15, TERM);
    case
}

/// The commands that a script has printed.
fn commands_in(printed: &str) -> Vec<&str> {
    printed.lines().filter(|line| line.starts_with("raftlog ")).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_stops_no_node_whose_rollback_has_an_open_question() {
    for settings in ["KEYS='purged=none no-vote=null'", "ROLLBACK_BY_EXPORT=yes"] {
        let case = ordinary("k3");
        case.prints(REFUSED, &to_fastlog("KEYS=purged=none"), "--redb-key no-vote=null");
        case.prints(2, &to_fastlog("ROLLBACK_BY_EXPORT=no"), "must be yes");
        assert!(!case.path("stopped").exists());
        case.run(0, &to_fastlog(settings));
        assert!(is_ready(&case, 0));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_passes_on_the_choice_of_own_records() {
    let case = ordinary("k4");
    case.run(0, &to_fastlog("OWN_RECORDS=yes"));
    case.says("inspect n -v", 0, &["format version 4"]);
    assert!(is_ready(&case, 0));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_with_an_unconfirmed_record_can_be_reverted_after_the_script() {
    for is_reverted in [true, false] {
        let case = compacted();
        let mark = "\n[[record]]\ntable = \"conf\"\nkey = \"a_wrong_key\"\npurged = \"u64le\"\n";
        fs::write(case.path("layout"), layout_of(&case, 0) + mark).unwrap();
        let printed = case.run(0, &script("LAYOUT=layout", "to-redb.sh"));
        let [revert, discard] = commands_in(&printed)[..] else { panic!("{printed}") };
        // The old build has opened its log before it failed.
        drop(redb::Database::open(case.path(REDB)).unwrap());
        if is_reverted {
            case.run(0, revert);
            case.out("rollback n --redb-key purged=none");
        } else {
            case.run(0, &format!("{discard}; test -d backups/n.before-2/raft.redb.fastlog"));
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_moves_the_old_files_of_a_confirmed_rollback() {
    let case = compacted();
    case.run(0, &script("KEYS=purged=none", "to-redb.sh"));
    case.run(0, "test -d backups/n.before-2/raft.redb.fastlog; test ! -e n/.raftlog");
}
