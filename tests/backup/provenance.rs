//! The backups of several nodes in one directory: their names, and which node each is from.

use serde_json::Value;

use crate::support::case::Case;
use crate::support::{archives, names_in};

/// With the nodes `n1/dkron`, `n2/dkron` and `n3/dkron`, and the empty directory `all`.
fn cluster() -> Case {
    let shell = Case::empty().in_bash();
    archives::unpack("dkron-3node", &shell.dir);
    shell.run(0, "mkdir all n1 n2 n3 && for n in n1 n2 n3; do mv dkron-3node/$n $n/dkron; done");
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_description_of_a_backup_has_its_member_and_its_host() {
    let shell = cluster();
    let host = shell.run(0, "uname -n").trim().to_owned();
    let path = shell.path("n2/dkron").canonicalize().unwrap().display().to_string();
    shell.run(0, "raftlog backup n1/dkron 1.tgz && raftlog backup n2/dkron 2.tgz");
    for (command, pointer) in [
        ("backup all/../n2/dkron new.tgz -v", "/backup"),
        ("backup n2/dkron new.tgz --dry-run", "/backup"),
        ("verify 2.tgz", "/result/stores/0/backup"),
        ("verify - < 2.tgz", "/result/stores/0/backup"),
        ("inspect 2.tgz", "/backup"),
        ("restore 2.tgz empty", "/backup"),
        ("restore 2.tgz empty --in-place", "/backup"),
        ("restore 2.tgz n2/dkron --in-place", "/backup"),
        ("compare 1.tgz 2.tgz n3/dkron", "/result/homes/1"),
    ] {
        let script = format!("rm -rf new.tgz empty; mkdir empty; raftlog {command}");
        let text = shell.run(0, &script);
        assert!(
            ["member n2", &host, &path].iter().all(|it| text.contains(it)),
            "{command}: {text}"
        );
        let report: Value = shell.run(0, &format!("{script} --json 2>/dev/null")).parse().unwrap();
        let found =
            ["member", "host", "path"].map(|it| report.pointer(pointer).unwrap()[it].as_str());
        assert_eq!(found, [Some("n2"), Some(&*host), Some(&*path)], "{command}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn parallel_backups_get_names_that_sort_and_expire() {
    let shell = cluster();
    let script = "for n in 1 2 3 1 2 3; do raftlog backup -q n$n/dkron all & pids+=($!); done
        for pid in ${pids[@]}; do wait $pid || exit; done";
    let mut printed: Vec<String> =
        shell.run(0, script).lines().map(|it| it.replace("all/", "")).collect();
    printed.sort();
    assert_eq!((printed.len(), &printed), (6, &names_in(&shell.path("all"))));
    // The directories have one name, so only the manifests show that there is a choice.
    let hints = shell.run(10, "raftlog restore all r");
    assert!(["member n1", "member n2", "member n3"].iter().all(|it| hints.contains(it)), "{hints}");
    shell.run(
        0,
        "last=$(raftlog backup -q n1/dkron all) && raftlog verify -q all/* &&
        test $last = $(find all -name '*.tar.gz' | sort | tail -n 1)",
    );
    let help = shell.run(0, "raftlog backup --help");
    let expire = help.lines().find(|line| line.contains("-delete")).unwrap();
    shell.run(
        0,
        &format!("touch -d '8 days ago' all/*; {}", expire.replace("/var/backups/raft", "all")),
    );
    assert_eq!(names_in(&shell.path("all")), [""; 0]);
}

#[test]
fn the_leftovers_of_a_killed_backup_do_not_stop_the_next_one() {
    let shell = cluster();
    shell.run(0, "for s in {0..30}; do touch all/dkron-$(date -ud \"$s sec\" +%Y%m%dT%H%M%SZ).tar.gz.partial; done");
    shell.run(0, "new=$(raftlog backup -q n1/dkron all) && test $new = $(ls all/*.tar.gz)");
}
