//! The script with the writes after a hole. `tests/drills/later_writes.py` wrote the fixtures, and runs the same
//! cases against the real servers.

use std::fs;

use data_encoding::BASE64;

use crate::keys::install_client;
use crate::support::case::Case;

const SCRIPT: &str = "n1/.raftlog/1/later-writes.sh";

/// Stands in for both clients. Every key has the version `VERSION`, and a request with `REFUSED` in it fails.
const CLIENT: &str = r#"
request=$(cat)
case $request in *"${REFUSED-none of them}"*) exit 1 ;; esac
printf '%s\n' "$request" | grep -E '^(put|del) |"Verb":"(set|cas|delete)' >> changes
printf '"Succeeded" : true\n"ModRevision" : %s\n"ModifyIndex":%s 200' "${VERSION-1}" "${VERSION-1}"
"#;

fn damaged() -> [Case; 2] {
    ["consul", "etcd-3.4"].map(|server| {
        let case = Case::at(&format!("repair/{server}-later-writes"));
        install_client(&case.dir, "curl", CLIENT);
        install_client(&case.dir, "etcdctl", CLIENT);
        case
    })
}

fn repaired() -> [Case; 2] {
    let cases = damaged();
    for case in &cases {
        case.says("repair n1 --in-place --allow-loss entries,vote", 0, &[SCRIPT]);
    }
    cases
}

struct Run {
    printed: String,
    /// The requests that change keys.
    changes: String,
}

impl Run {
    fn of(case: &Case, variables: &str, script: &str) -> Run {
        let done =
            case.attempt(&format!(": > changes; {variables} PATH=$PWD/bin:$PATH sh {script} 2>&1"));
        let printed = String::from_utf8(done.stdout).unwrap().replace('"', "");
        assert!(
            !done.status.success() || printed.contains(" 0 failed, 0 still missing"),
            "{printed}"
        );
        Run { printed, changes: fs::read_to_string(case.path("changes")).unwrap() }
    }

    fn writes(&self, value: &str) -> bool {
        self.changes.contains(&format!(" \"{value}\""))
            || self.changes.contains(&BASE64.encode(value.as_bytes()))
    }

    #[track_caller]
    fn assert_reports(&self, outcome: &str, key: &str) {
        assert!(
            self.printed.contains(&format!("{outcome:8} {key}")),
            "{outcome} {key}: {}",
            self.printed
        );
    }
}

#[test]
fn a_conditional_delete_is_listed_and_carried_out_on_request() {
    for case in repaired() {
        let first = Run::of(&case, "", SCRIPT);
        for key in ["user", "early"] {
            first.assert_reports("missing", key);
            assert!(!first.changes.contains(key));
        }
        let second = Run::of(&case, "RESTORE_UNCERTAIN=yes", SCRIPT);
        second.assert_reports("deleted", "user");
        assert!(second.changes.contains("\"user\""));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_deleted_key_ended_lock_or_rejected_value_is_written() {
    for case in repaired() {
        let run = Run::of(&case, "RESTORE_UNCERTAIN=yes RESTORE_HELD=yes", SCRIPT);
        let written =
            ["plain", "accepted", "rejected", "created", "held"].map(|value| run.writes(value));
        assert_eq!(written, [true, true, false, false, false], "{}", run.printed);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_second_run_keeps_what_clients_have_written() {
    for case in repaired() {
        assert!(Run::of(&case, "", SCRIPT).changes.contains("queue/"));
        let second = Run::of(&case, "VERSION=2 RESTORE_UNCERTAIN=yes", SCRIPT);
        assert_eq!(second.changes, "");
        second.assert_reports("earlier", "plain");
        second.assert_reports("missing", "owner: a client may have changed it");

        let elsewhere = Run::of(&case, "CONSUL_HTTP_ADDR=other ETCDCTL_ENDPOINTS=other", SCRIPT);
        assert_eq!(elsewhere.changes, "");
        let (_, progress) = elsewhere.printed.rsplit_once("remove ").unwrap();
        case.remove(progress.trim());
        assert!(Run::of(&case, "", SCRIPT).writes("plain"));
        case.raftlog(0, "revert n1");
        assert!(!case.path("n1/.raftlog/1").exists());
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_run_that_has_reached_no_server_does_not_count() {
    for case in repaired() {
        assert_eq!(Run::of(&case, "REFUSED=", SCRIPT).changes, "");
        let first = Run::of(&case, "REFUSED=plain", SCRIPT);
        first.assert_reports("deleted", "queue/");
        first.assert_reports("failed", "plain");
        let second = Run::of(&case, "", SCRIPT);
        assert!(second.writes("plain"));
        assert_eq!(second.changes.lines().count(), 1);
        assert!(!second.changes.contains("\"set\""), "it may only create the key");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_of_export_follows_the_same_rules() {
    for case in damaged() {
        case.run(3, "raftlog export n1 --output script > all.sh");
        let run = Run::of(&case, "RESTORE_UNCERTAIN=yes RESTORE_HELD=yes", "all.sh");
        let written =
            ["plain", "rejected", "created", "held", "old"].map(|value| run.writes(value));
        assert_eq!(written, [true, false, false, false, false], "{}", run.printed);
        run.assert_reports("missing", "owner");
        run.assert_reports("skipped", "user");
        assert!(Run::of(&case, "RESTORE_REJECTED=yes", "all.sh").writes("rejected"));

        case.run(
            0,
            "raftlog export n1 --key plain --overwrite --output script > one.sh || [ $? = 3 ]",
        );
        assert!(Run::of(&case, "RESTORE_UNCERTAIN=yes", "one.sh").writes("plain"));
        assert_eq!(Run::of(&case, "RESTORE_UNCERTAIN=yes", "one.sh").changes, "");
    }
}

#[test]
fn writes_that_no_script_could_take_keep_the_old_files() {
    for case in repaired() {
        // This is what a repair leaves if it cannot write the script.
        case.remove(SCRIPT);
        fs::write(case.path("n1/.raftlog/1/later-writes.unsaved"), "").unwrap();
        case.says("discard n1", 12, &["only copy", "--move-to"]);
        case.out("discard n1 --move-to old");
    }
}
