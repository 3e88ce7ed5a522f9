//! Nobody can read a copy who could not read the original, and contents are printed only on request.

use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{GroupId, StableValue};

use crate::support::case::Case;
use crate::support::fixtures;

const NOTE: &str = "may contain secrets";
/// The files that a user outside the owner's group can read. A journal has only names and digests.
const READABLE: &str = r"find . -type d ! -perm -o=x -prune -o -type f -perm -o=r ! -regex '.*/\.raftlog/[^/]*' -print";

/// Consul and an application, in a directory that everybody can enter.
fn nodes() -> Case {
    let case = Case::at("repair/sole-voters");
    let log = fixtures().join("rust-app/raft.redb");
    case.run(
        0,
        &format!(
            "rm -r etcd-no-snap no-snapshot; mkdir -p app/raft; cp {} app/raft; chmod 755 .",
            log.display()
        ),
    );
    case
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_command_makes_private_data_readable() {
    let commands = [
        "migrate app/raft/raft.redb trial.fastlog",
        "migrate app/raft/raft.redb split.fastlog --other-tables-to state.redb",
        "compact app/raft/raft.redb --out small.redb",
        "repair app/raft/raft.redb --out repaired.redb",
        "backup app app.tgz",
        "backup app later.tgz --copy-to copy",
        "restore app.tgz restored",
        "restore app.tgz disk1 --in-place",
        "migrate app --in-place",
        "migrate app --in-place --to redb",
        "revert app",
        "discard app --move-to kept",
        "backup --live consul consul.tgz",
        "restore consul.tgz disk2 --in-place",
        "restore consul.tgz shared --in-place",
        "migrate consul wal --to raft-wal",
        "migrate consul --to raft-wal --in-place",
        "rewind lost-term --before 132 --out rewound",
        "repair lost-term --in-place --allow-loss",
        "revert lost-term",
    ];
    for protection in
        ["find * -type f -exec chmod 600 {} +", "chmod 700 */*", "chmod 700 *", "chmod 750 *"]
    {
        let case = nodes();
        case.run(
            0,
            &format!(
                "chmod -R u+w,a+rX *; {protection}; mkdir -m 755 disk1 disk2 shared shared/other"
            ),
        );
        for command in commands {
            case.run(0, &format!("umask 022; raftlog {command} || [ $? = 3 ] || [ '{command}' = 'revert lost-term' ]"));
            assert_eq!(case.stdout(0, READABLE), "", "{protection}: {command}");
        }
    }
}

#[test]
fn the_copy_of_a_public_log_stays_public() {
    let case = nodes();
    case.run(
        0,
        "chmod 755 app app/raft; chmod 644 app/raft/*; raftlog migrate app/raft/raft.redb copy",
    );
    assert_eq!(case.stdout(0, "stat -c %a copy copy/anchor.fastlog"), "755\n644\n");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restored_file_that_replaces_none_has_its_recorded_mode() {
    for top in ["755", "700"] {
        let case = nodes();
        let modes = |node: &str| {
            case.stdout(
                0,
                &format!("cd {node}; find . -name .raftlog -prune -o -printf '%m %p\\n' | sort"),
            )
        };
        case.run(0, &format!("chmod {top} consul; raftlog backup consul b.tgz; mkdir -m 755 new; cp -a consul no-log"));
        case.run(0, "rm no-log/raft/raft.db; for n in new no-log; do raftlog restore b.tgz $n --in-place --allow-loss; done");
        assert_eq!(modes("new"), modes("consul"));
        assert_eq!(modes("no-log"), modes("consul"));
    }
}

/// Requires that `value` is printed by `search` only on request, and then with the note.
#[track_caller]
fn assert_shown_on_request(case: &Case, search: &str, value: &str) {
    for format in ["", "--json", "--format csv"] {
        let (out, err) = case.streams(0, &format!("raftlog inspect {search} {format}"));
        assert!(
            out.contains(value) && err.matches(NOTE).count() == 1,
            "{search} {format}: {out}{err}"
        );
        for mode in ["none", "digest"] {
            let printed =
                case.run(0, &format!("raftlog inspect {search} {format} --payload {mode}"));
            assert!(
                !printed.contains(value) && !printed.contains(NOTE),
                "{search} {format} {mode}: {printed}"
            );
        }
    }
    assert!(!case.run(0, &format!("raftlog inspect {search} --quiet")).contains(NOTE));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn values_are_printed_only_on_request() {
    let case = Case::at("repair/lost-ends");
    for search in ["later.snap --key a1", "later.snap --prefix a1"] {
        assert_shown_on_request(&case, search, "a1.a1.a1");
    }
    case.says(
        "inspect later.snap --key a1 --payload digest",
        0,
        &[&case.stdout(0, "raftlog get later.snap a1 | sha256sum")[..64]],
    );
    assert_shown_on_request(&Case::at("repair/etcd-figure-8"), "saved.db --key early/2", "v2");
    assert_shown_on_request(
        &Case::at("boltdb/dkron-single"),
        "dkron-single --key tick-01",
        "executor_config",
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_planted_value_is_in_no_other_output() {
    use raft::eraftpb::{ConfState, Entry, HardState};
    const VALUE: &str = "planted-secret";
    let case = Case::empty();
    for (node, text) in [("n1", VALUE), ("n2", "planted-secret-too")] {
        let log = raftlog_raft_rs::LogStore::builder(case.path(node)).open().unwrap();
        log.set_conf_state(&ConfState::from((vec![1, 2], vec![]))).unwrap();
        log.set_hardstate(&HardState { term: 1, ..HardState::default() }).unwrap();
        log.append(&[Entry {
            index: 1,
            term: 1,
            data: text.as_bytes().to_vec().into(),
            ..Entry::default()
        }])
        .unwrap();
    }
    let forms = [VALUE, "706c616e7465642d736563726574", "cGxhbnRlZC1zZWNy"];
    let commands = "inspect n1 --stats, inspect n1 --entries, inspect n1 --records, dump n1, dump n1 --payload digest, \
        verify n1, summary n1, diff n1 n2, compare n1 n2, recover n1, repair n1 --out new --dry-run, backup n1 b.tar --dry-run";
    for command in commands.split(", ") {
        let printed = case.run(
            0,
            &format!("for flag in -v --json; do raftlog {command} $flag || [ $? != 2 ]; done"),
        );
        assert!(
            forms.iter().all(|form| !printed.contains(form)) && !printed.contains(NOTE),
            "{command}: {printed}"
        );
    }
    for (mode, form) in ["utf8", "hex", "base64"].into_iter().zip(forms) {
        let printed = case.run(0, &format!("raftlog dump n1 --json --payload {mode}"));
        assert!(printed.contains(form) && printed.contains(NOTE), "{printed}");
    }
    assert!(!case.run(0, "raftlog dump --help").contains("without tokens"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_among_the_stable_keys_is_announced() {
    let case = Case::at("embedding/members").below("raft-rs/healthy");
    for flags in ["--state", "--state --json"] {
        case.says(&format!("inspect n1 {flags}"), 0, &[NOTE]);
    }
    assert!(!case.says("inspect n1", 0, &[]).contains(NOTE));
}

#[test]
fn a_node_from_a_private_directory_is_not_restored_for_everybody() {
    let case = nodes();
    case.run(
        0,
        "mkdir -m 700 private; chmod -R go+rX app; mv app private; chmod -R go= consul lost-term",
    );
    for (name, source) in [("node", "private/app"), ("log", "private/app/raft/raft.redb")] {
        case.out(&format!("backup {source} {name}.tgz"));
        case.out(&format!("restore {name}.tgz {name}"));
        case.out(&format!("restore {name}.tgz private/{name}"));
    }
    case.run(0, "mkdir -m 755 disk; raftlog restore node.tgz disk --in-place");
    let readable = case.stdout(0, READABLE);
    assert!(!readable.contains("raft.redb"), "{readable}");
    case.prints(0, "stat -c %a private/node", "755");
}

#[test]
#[cfg(target_os = "linux")]
fn an_access_control_list_is_kept_in_place_and_its_mask_admits_no_group() {
    use rustix::fs::{XattrFlags, getxattr, setxattr};
    const NAME: &str = "system.posix_acl_access";
    // As after `chmod 600` and `setfacl -m u:61002:r`.
    let mut acl = vec![2, 0, 0, 0];
    for (tag, permissions, id) in [(1, 6, -1), (2, 4, 61002), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
    {
        acl.extend([tag, 0, permissions, 0]);
        acl.extend(i32::to_le_bytes(id));
    }
    let case = nodes();
    if setxattr(case.path("app/raft/raft.redb"), NAME, &acl, XattrFlags::empty()).is_err() {
        return skipped_tests::skip("the file system has no access control lists");
    }
    let assert_has_list = |file: &str| {
        let mut found = [0; 64];
        let size = getxattr(case.path(file), NAME, &mut found).expect(file);
        assert_eq!(found[..size], acl, "{file}");
    };
    case.run(0, "raftlog backup app app.tgz; raftlog restore app.tgz restored");
    case.prints(0, "stat -c %a restored/raft/raft.redb", "600");
    case.out("migrate app --to fastlog --in-place");
    assert_has_list("app/raft/raft.redb.fastlog/00000001.seg");
    case.out("rollback app");
    assert_has_list("app/raft/raft.redb");
}

#[test]
fn a_stable_value_is_shown_only_with_state() {
    const SECRET_IN_HEX: &str = "636f72726563742d686f727365";
    let case = Case::empty();
    for (name, secret) in [("a", "correct-horse"), ("b", "correct-horses")] {
        let log = FastLog::on_disk(case.path(name), &Options::default()).unwrap();
        let group = log.create_group(&GroupId::Unnamed).unwrap();
        let mut batch = Batch::new();
        batch.set_stable(group, b"snapshot", &StableValue::bytes(secret.as_bytes())).unwrap();
        log.write(batch).unwrap();
        log.close().unwrap();
    }
    for (command, code) in [("inspect a --json", 0), ("diff a b", 1), ("diff a b --json", 1)] {
        let printed = case.says(command, code, &["sha256"]);
        assert!(!printed.contains(SECRET_IN_HEX) && !printed.contains("horse"), "{printed}");
        case.says(&format!("{command} --state"), code, &[SECRET_IN_HEX]);
    }
}
