//! Whoever could use a node before a command has written to it still can, and nobody else has gained access.
//!
//! The server is user 4001. User 4002 is another member of its group 4000, such as a backup user.

use serde_json::Value;

use super::is_root;
use crate::support::case::Case;
use crate::support::{self, archives, fixtures};

const ROOT: &str = "env";
const SERVER: &str = "setpriv --reuid=4001 --regid=4001 --groups=4000";
const MEMBER: &str = "setpriv --reuid=4002 --regid=4002 --groups=4000";
/// Is in the primary groups of both users, but not in the group of the node.
const OUTSIDER: &str = "setpriv --reuid=4003 --regid=4003 --groups=4001,4002";

const PRIVATE: &str = "chown -R 4001:4001 node; chmod -R u+rwX,go= node";
const SHARED: &str = "chown -R 4001:4000 node; chmod -R u+rwX,g=u,o= node
    find node -type d -exec chmod g+s {} +";
const READABLE_BY_GROUP: &str = "chown -R 4001:4000 node; chmod -R u+rwX,g=rX,o= node";
/// As Kubernetes prepares a volume with `fsGroup`.
const VOLUME_OF_ROOT: &str = "chown -R 4001:4000 node; chmod -R u+rwX,g=u,o= node; chown 0 node
    find node -type d -exec chmod g+s {} +";

#[derive(Clone, Copy, Debug)]
enum Program {
    Consul,
    Application,
}

/// A directory `node`, and a directory `out` in which everybody can write.
struct Site {
    case: Case,
}

impl Site {
    fn new(program: Program, permissions: &str) -> Site {
        let (archive, node) = match program {
            Program::Consul => ("repair/sole-voters", "consul"),
            Program::Application => ("embedding/4-log-and-sm", "n1"),
        };
        let case = Case::empty();
        archives::unpack_file(&fixtures().join(format!("{archive}.tar.gz")), &case.path("fixture"));
        // The other users cannot run the program where it was built.
        support::copied_binary(&case.dir);
        case.run(0, &format!("mv fixture/{node} node; rm -r fixture; chmod 755 ."));
        case.run(0, &format!("mkdir -m 1777 out; {permissions}"));
        Site { case }
    }

    /// Runs raftlog as `user`, whatever its exit code is.
    fn attempt(&self, user: &str, arguments: &str) -> Value {
        let output = self.case.attempt(&format!("umask 022; {user} ./raftlog {arguments} --json"));
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{arguments}: {output:?}"))
    }

    #[track_caller]
    fn succeed(&self, user: &str, arguments: &str) -> Value {
        let report = self.attempt(user, arguments);
        assert_eq!(report["exit_code"], 0, "{user} {arguments}: {report:#}");
        report
    }

    fn can_back_up(&self, user: &str) -> bool {
        let report = self.attempt(user, "backup node out/nightly.tar");
        self.case.run(0, "rm -f out/nightly.tar");
        report["exit_code"] == 0
    }

    /// The files and directories at or below `path` that the server's user cannot read and write.
    fn closed_to_server(&self, path: &str) -> String {
        let closed = r"! -type l \( ! -readable -o ! -writable \) -print";
        self.case.run(0, &format!("{SERVER} find {path} -name .raftlog -prune -o {closed} || true"))
    }

    /// The files of the node and of its copies that `user` can read. A journal has only names and digests.
    fn readable_by(&self, user: &str) -> String {
        let find = r"find node out -type f -readable ! -regex '.*/\.raftlog/[^/]*'";
        self.case.stdout(0, &format!("{user} {find} || true"))
    }

    fn owner_and_mode(&self, path: &str) -> String {
        self.case.stdout(0, &format!("stat --printf '%u:%g %a' {path}"))
    }

    /// Runs the `chown` command of `report` as root. Returns whether there is one.
    fn follow_warning(&self, report: &Value) -> bool {
        let Some(command) = report["chown"].as_str() else { return false };
        self.case.run(0, command);
        true
    }
}

#[test]
fn a_backup_does_not_enter_the_folder_of_changes() {
    if !is_root() {
        return;
    }
    for (program, change) in
        [(Program::Application, "migrate node --to fastlog"), (Program::Consul, "compact node")]
    {
        let site = Site::new(program, READABLE_BY_GROUP);
        site.succeed(ROOT, &format!("{change} --in-place"));
        // Release 0.8.0 has left such directories, also beside a log on a disk of its own.
        site.case.run(0, "mkdir -p node/.raftlog/1/new node/disk/.raftlog/1-0/new");
        site.case.run(0, "chmod 700 node/.raftlog/1/new node/disk/.raftlog");
        for flags in ["", "--live", "--dry-run", "--copy-to out/copy"] {
            let report = site.succeed(MEMBER, &format!("backup node out/b.tar {flags}"));
            let findings = report["findings"].as_array().unwrap();
            assert!(findings.iter().all(|finding| finding["severity"] == "info"), "{report:#}");
            site.case.run(0, "rm -rf out/*");
        }
        site.succeed(MEMBER, "verify node");
    }
}

#[test]
fn a_member_of_the_group_restores_the_recorded_group_and_modes() {
    if !is_root() {
        return;
    }
    let cases = [(Program::Consul, "node/raft/raft.db"), (Program::Application, "node/log.redb")];
    for (program, log) in cases {
        for lost in ["node/*", log] {
            let site = Site::new(program, SHARED);
            site.succeed(MEMBER, "backup node out/b.tar");
            site.case.run(0, &format!("rm -r {lost}"));
            let report = site.succeed(MEMBER, "restore out/b.tar node --in-place --allow-loss");
            assert_eq!(report["chown"], Value::Null);
            assert_eq!(site.owner_and_mode(log), "4002:4000 660");
            assert_eq!(site.closed_to_server("node"), "");
        }
    }
}

#[test]
fn the_server_keeps_its_group_on_a_volume_of_root() {
    if !is_root() {
        return;
    }
    let site = Site::new(Program::Consul, VOLUME_OF_ROOT);
    site.succeed(SERVER, "backup node out/b.tar");
    site.case.run(0, "rm -r node/*");
    let report = site.succeed(SERVER, "restore out/b.tar node --in-place");
    assert_eq!(report["chown"], Value::Null);
    assert_eq!(site.owner_and_mode("node/raft/raft.db"), "4001:4000 660");
    assert!(site.can_back_up(MEMBER));
}

#[test]
fn a_member_who_restores_files_that_only_the_server_may_write_is_warned() {
    if !is_root() {
        return;
    }
    let site = Site::new(Program::Application, READABLE_BY_GROUP);
    site.succeed(MEMBER, "backup node out/b.tar");
    site.case.run(0, "rm -r node/*; chmod g+w node");
    let report = site.succeed(MEMBER, "restore out/b.tar node --in-place");
    assert_ne!(site.closed_to_server("node"), "");
    assert!(site.follow_warning(&report), "{report:#}");
    assert_eq!(site.owner_and_mode("node/log.redb"), "4001:4000 640");
    assert_eq!(site.closed_to_server("node"), "");
}

#[test]
fn a_member_is_warned_if_the_owner_may_not_be_in_the_group() {
    if !is_root() {
        return;
    }
    let site = Site::new(Program::Application, "chown -R 4005:4000 node; chmod -R ug+rwX,o= node");
    let report = site.succeed(MEMBER, "migrate node --to fastlog --in-place");
    assert!(site.follow_warning(&report), "{report:#}");
    site.succeed("setpriv --reuid=4005 --regid=4005 --clear-groups", "verify node");
}

#[test]
fn a_restore_onto_the_volume_of_a_group_warns_unless_the_server_is_known() {
    if !is_root() {
        return;
    }
    for (recorded, needs_warning) in [("0:0", true), ("100:100", true), ("4001:4000", false)] {
        for (target, flag) in [("node", "--in-place"), ("node", ""), ("node/data", "")] {
            let site = Site::new(Program::Consul, &format!("{PRIVATE}; chown -R {recorded} node"));
            site.succeed(ROOT, "backup node out/b.tar");
            site.case.run(0, "rm -r node; install -d -g 4000 -m 2770 node");
            let report = site.succeed(ROOT, &format!("restore out/b.tar {target} {flag}"));
            // The recorded modes stay until the operator decides otherwise.
            assert_eq!(site.readable_by(MEMBER), "");
            assert_eq!(
                site.follow_warning(&report),
                needs_warning,
                "{recorded} {flag}: {report:#}"
            );
            assert_eq!(site.closed_to_server(target), "", "{recorded} {flag}");
            assert_eq!(site.readable_by(OUTSIDER), "");
        }
    }
}

#[test]
fn the_text_of_such_a_restore_promises_no_start() {
    if !is_root() {
        return;
    }
    let site = Site::new(Program::Consul, &format!("{PRIVATE}; chown -R 0:0 node"));
    site.succeed(ROOT, "backup node out/b.tar");
    site.case.run(0, "install -d -g 4000 -m 2770 volume; install -d -m 755 disk");
    let wanted = ["if the server's user can open", "chmod -R g+rwX"];
    site.case.says("restore out/b.tar volume --in-place", 0, &wanted);
    // A server that runs as root has an ordinary disk.
    assert_eq!(site.succeed(ROOT, "restore out/b.tar disk --in-place")["chown"], Value::Null);
}

#[test]
fn a_node_that_was_shared_after_its_backup_stays_shared() {
    if !is_root() {
        return;
    }
    let site = Site::new(Program::Application, PRIVATE);
    site.succeed(ROOT, "migrate node --to fastlog --in-place");
    site.succeed(ROOT, "backup node out/b.tar");
    site.succeed(ROOT, "migrate node --to redb --in-place");
    site.case.run(0, SHARED);
    site.succeed(ROOT, "restore out/b.tar node --in-place --allow-loss");
    assert!(site.can_back_up(MEMBER));
    assert_eq!(site.readable_by(OUTSIDER), "");
}

#[test]
fn a_private_backup_stays_private_in_a_public_node() {
    if !is_root() {
        return;
    }
    let site = Site::new(Program::Application, PRIVATE);
    site.succeed(ROOT, "backup node out/b.tar");
    site.case.run(0, "truncate -s 0 node/*; chown -R 4001:4000 node; chmod -R a+rX node");
    site.succeed(ROOT, "restore out/b.tar node --in-place --allow-loss");
    assert_eq!(site.owner_and_mode("node/log.redb"), "4001:4000 600");
}

#[test]
fn a_private_backup_stays_private_in_a_volume_that_the_user_cannot_close() {
    if !is_root() {
        return;
    }
    let only_top_is_private = "chown -R 4001:4000 node; chmod -R u+w,a+rX node; chmod 700 node";
    let site = Site::new(Program::Consul, only_top_is_private);
    site.succeed(SERVER, "backup node out/b.tar");
    site.case.run(0, "rm -r node; install -d -g 4000 -m 2775 node");
    site.succeed(SERVER, "restore out/b.tar node");
    assert_eq!(site.readable_by(MEMBER), "");
    assert_eq!(site.closed_to_server("node"), "");
}

#[test]
fn the_server_can_change_a_node_that_another_user_has_changed() {
    if !is_root() {
        return;
    }
    for first_user in [ROOT, MEMBER] {
        let site = Site::new(Program::Application, VOLUME_OF_ROOT);
        site.succeed(first_user, "migrate node --to fastlog --in-place");
        site.succeed(SERVER, "migrate node --to redb --in-place");
    }
}

/// One step of a procedure that writes files.
enum Step {
    /// Arguments of raftlog, with which it writes to the node.
    Change(&'static str),
    /// Arguments with which it writes a log or a data directory to `out/new`.
    Copy(&'static str),
    /// Arguments with which it writes files that the server does not need.
    Other(&'static str),
    /// A script that root runs.
    Shell(&'static str),
    /// The `raftlog apply` that the previous command has printed.
    Apply,
}

fn procedures(program: Program) -> Vec<Vec<Step>> {
    use Step::{Apply, Change, Copy, Other, Shell};
    let backup = || Other("backup node out/b.tar");
    let restore = || Change("restore out/b.tar node --in-place --allow-loss");
    let mut all = vec![
        vec![backup(), Copy("restore out/b.tar out/new")],
        vec![backup(), Shell("rm -r node/*"), restore(), Change("discard node")],
        vec![Other("backup node out/b.tar --copy-to out/copy")],
    ];
    all.extend(match program {
        Program::Consul => vec![
            vec![Change("compact node --in-place"), Change("revert node")],
            vec![Copy("compact node --out out/new"), Apply],
            vec![Copy("repair node --out out/new")],
            vec![Copy("migrate node out/new --to raft-wal")],
            vec![backup(), Change("migrate node --to raft-wal --in-place"), restore()],
            vec![backup(), Shell("rm node/raft/raft.db"), restore()],
            vec![Change("recover node --write --address 85b1da4a-2ec2-894d-9a79-25642a58ef67=127.0.0.1:8300")],
            vec![Copy("rewind node --before 16 --out out/new")],
            vec![Change("rewind node --before 16 --in-place --allow-loss")],
            vec![Shell(ZERO_META_PAGE), Change("repair node --in-place --allow-loss")],
        ],
        Program::Application => vec![
            vec![Copy("migrate node out/new --to fastlog")],
            vec![
                Change("migrate node --to fastlog --in-place"),
                Change("migrate node --to redb --in-place"),
                Change("revert node"),
                Change("discard node --move-to out"),
            ],
            vec![backup(), Change("migrate node --to fastlog --in-place"), restore()],
            vec![Change("compact node --in-place")],
        ],
    });
    all
}

/// Destroys the older of the log's two meta pages.
const ZERO_META_PAGE: &str = "dd if=/dev/zero of=node/raft/raft.db bs=4096 count=1 conv=notrunc";

/// Runs `steps` as `user`, and checks everybody's access after each of them.
fn check_procedure(program: Program, permissions: &str, user: &str, steps: &[Step]) {
    let site = Site::new(program, permissions);
    let member_has_access = !site.readable_by(MEMBER).is_empty();
    let has_access = user != MEMBER || member_has_access;
    let mut apply = None;
    for step in steps {
        let (arguments, written) = match step {
            Step::Shell(script) => {
                site.case.run(0, script);
                continue;
            }
            Step::Change(arguments) => (arguments.to_string(), Some("node")),
            Step::Copy(arguments) => (arguments.to_string(), Some("out/new")),
            Step::Other(arguments) => (arguments.to_string(), None),
            Step::Apply => (apply.take().expect("a printed `raftlog apply`"), Some("node")),
        };
        let context = format!("{program:?}, {permissions}: {user} raftlog {arguments}");
        let report = site.attempt(user, &arguments);
        assert_eq!(site.readable_by(OUTSIDER), "", "{context}");
        if !member_has_access {
            assert_eq!(site.readable_by(MEMBER), "", "{context}");
        }
        if !has_access {
            assert_eq!(report["exit_code"], 14, "{context}: {report:#}");
            return;
        }
        assert_eq!(report["exit_code"], 0, "{context}: {report:#}");
        apply = printed_apply(&report);
        if let Some(written) = written {
            if !site.closed_to_server(written).is_empty() {
                assert!(site.follow_warning(&report), "{context}: {report:#}");
            }
            assert_eq!(site.closed_to_server(written), "", "{context}");
        }
        if written == Some("node") {
            assert!(site.can_back_up(SERVER), "{context}");
            assert_eq!(site.can_back_up(MEMBER), member_has_access, "{context}");
        }
    }
}

/// The arguments of the `raftlog apply` among the next steps of `report`.
fn printed_apply(report: &Value) -> Option<String> {
    let mut commands =
        report["next"].as_array()?.iter().filter_map(|step| step["command"].as_str());
    let apply = commands.find(|command| command.starts_with("raftlog apply "))?;
    Some(apply.trim_start_matches("raftlog ").to_owned())
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_command_that_writes_keeps_the_access_of_every_user() {
    if !is_root() {
        return;
    }
    for program in [Program::Consul, Program::Application] {
        for permissions in [PRIVATE, SHARED, VOLUME_OF_ROOT] {
            for user in [ROOT, SERVER, MEMBER] {
                for steps in procedures(program) {
                    check_procedure(program, permissions, user, &steps);
                }
            }
        }
    }
}
