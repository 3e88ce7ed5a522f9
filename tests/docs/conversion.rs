//! Runs the script of the operator's guide on three nodes. Only its absolute paths are changed.

use std::fs;

use crate::docs::readme::blocks;
use crate::keys::install_client;
use crate::support::archives;
use crate::support::case::Case;

/// Each host is a directory in `hosts`, and `ssh` runs its command there. `n1` to `n3` stay unchanged.
fn cluster() -> Case {
    let case = Case::empty();
    archives::unpack("4-log-and-sm", case.path("").as_path());
    case.run(0, "for n in n1 n2 n3; do mkdir -p hosts/$n/backups; cp -a $n hosts/$n/app; done");
    for name in ["systemctl", "start-app"] {
        install_client(&case.dir, name, r#"echo "${PWD##*/} $1" >> ../../calls"#);
    }
    install_client(&case.dir, "wait-until-healthy", "echo healthy >> calls");
    let script = blocks("docs/guides/convert-a-cluster.md", "sh")
        .concat()
        .replace("/var/lib/", "")
        .replace("/srv/", "")
        .replace("/usr/share/raftlog", concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/scripts"));
    let setup = r#"PATH=$PWD/bin:$PATH; : > calls; ssh() (cd "hosts/$1"; shift; sh -c "$*")"#;
    fs::write(case.path("move.sh"), format!("{setup}\n{script}")).expect("written");
    case
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_converts_three_nodes_one_by_one_and_rolls_them_back() {
    let case = cluster();
    for (to, log) in [("fastlog", "log.redb.fastlog"), ("redb", "log.redb")] {
        case.run(0, &format!("sh move.sh {to} n3 n2 n1"));
        let mut calls = "healthy\n".to_owned();
        for node in ["n3", "n2", "n1"] {
            calls += &format!("{node} stop\n{node} {to}\nhealthy\n");
            case.run(0, &format!("raftlog diff {node}/log.redb hosts/{node}/app/{log}"));
            case.run(0, &format!("raftlog diff {node} hosts/{node}/backups/node.tar.gz"));
            case.run(0, &format!("cmp {node}/sm.redb hosts/{node}/app/sm.redb"));
        }
        assert_eq!(case.stdout(0, "cat calls"), calls);
    }
    case.prints(12, "sh move.sh fastlog n3", "Move that earlier backup elsewhere");
    case.run(0, "mv hosts/n3/backups/node.tar.gz .; sh move.sh fastlog n3");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_state_machine_in_the_file_of_the_log_is_split_off_and_merged_again() {
    let case = cluster();
    case.run(0, "rm -r n1 hosts/n1/app");
    archives::unpack("1-shared-file", case.path("").as_path());
    case.run(0, "cp -a n1 hosts/n1/app; cp -a n1 by-hand");
    case.prints(12, "sh move.sh fastlog n1", "STATE");
    assert_eq!(case.stdout(0, "cat calls"), "healthy\n");
    case.run(0, "sed -i 's|DATA=app|STATE=app/state.redb &|' move.sh");
    case.run(0, "sh move.sh fastlog n1; test -s hosts/n1/app/state.redb; sh move.sh redb n1");
    case.run(0, "raftlog migrate by-hand --in-place --other-tables-to by-hand/state.redb");
    case.run(
        0,
        "raftlog migrate by-hand --to redb --in-place --other-tables-from by-hand/state.redb",
    );
    for node in ["hosts/n1/app", "by-hand"] {
        case.run(0, &format!("raftlog diff n1 {node}; test ! -e {node}/state.redb"));
        case.says(&format!("migrate {node} --dry-run"), 12, &["state_machine (1 row"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_stops_no_further_node_after_a_failure() {
    let case = cluster();
    install_client(&case.dir, "wait-until-healthy", "test ! -s calls");
    case.run(1, "sh move.sh fastlog n3 n2 n1");
    assert_eq!(case.stdout(0, "cat calls"), "n3 stop\nn3 fastlog\n");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_stops_no_further_node_after_damage_to_a_new_log() {
    let case = cluster();
    let damage = "printf XXXXXXXX | dd of=app/log.redb.fastlog/00000001.seg conv=notrunc";
    install_client(&case.dir, "start-app", damage);
    case.prints(1, "sh move.sh fastlog n3 n2 n1", "DAMAGED");
    assert_eq!(case.stdout(0, "cat calls"), "healthy\nn3 stop\nhealthy\n");
}
