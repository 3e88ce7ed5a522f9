//! Tests `restore --in-place` on the files of real servers.

use std::fs;
use std::ops::Deref;
use std::os::unix::fs::{MetadataExt, symlink};

use serde_json::Value;

use crate::support::case::Case;

const REFUSED: i32 = 12;

/// A directory with the node `data`, its earlier backup `old.tar.zst`, and that backup unpacked as `old`.
struct Site(Case);

impl Deref for Site {
    type Target = Case;

    fn deref(&self) -> &Case {
        &self.0
    }
}

impl Site {
    fn of(server: &str) -> Site {
        let site = Site::unpacked("one-entry", server);
        site.run(0, "raftlog restore old.tar.zst old");
        site
    }

    fn unpacked(fixture: &str, below: &str) -> Site {
        Site(Case::of(fixture).below(below))
    }

    /// The `change` object of a restore that succeeds.
    #[track_caller]
    fn restore(&self, arguments: &str) -> Value {
        let printed =
            self.run(0, &format!("raftlog restore {arguments} --in-place --json 2>/dev/null"));
        serde_json::from_str::<Value>(&printed).unwrap()["change"].take()
    }

    /// Runs a restore that must be refused and leave `node` as it is. Returns what it prints.
    #[track_caller]
    fn refuses(&self, archive: &str, node: &str, flags: &str) -> String {
        self.run(0, &format!("rm -rf before; cp -R {node} before"));
        let printed =
            self.run(REFUSED, &format!("raftlog restore {archive} {node} --in-place {flags}"));
        self.run(0, &format!("diff -r before {node}"));
        printed
    }

    #[track_caller]
    fn assert_same(&self, one: &str, other: &str) {
        self.run(0, &format!("diff -r -x .raftlog {one}/ {other}/"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_needs_consent_replaces_the_node_and_can_be_reverted() {
    for server in ["consul", "nomad", "etcd", "vault"] {
        let site = Site::of(server);
        let end = |node: &str| {
            let listing =
                site.run(0, &format!("raftlog inspect {node} --last 1 --json 2>/dev/null"));
            let mut rows = listing.lines().filter_map(|line| line.parse::<Value>().ok());
            rows.find_map(|row| row["index"].as_u64()).unwrap()
        };
        let refusal = site.refuses("old.tar.zst", "data", "");
        for lost in [end("old") + 1, end("data")] {
            assert!(refusal.contains(&lost.to_string()), "{refusal}");
        }
        assert_eq!(site.restore("old.tar.zst data --allow-loss --dry-run")["effect"], "planned");
        site.run(0, "diff -r before data");
        let change = site.restore("old.tar.zst data --allow-loss");
        assert_eq!(
            (&change["effect"], &change["loses"][0]),
            (&"applied".into(), &"entries".into())
        );
        let conditions = change["conditions"].as_array().unwrap();
        assert!(conditions.iter().all(|it| it == raftlog::store::etcd_wal::AFTER_GOING_BACK));
        site.assert_same("old", "data");
        assert_eq!(site.restore("old.tar.zst data")["effect"], "already-done");
        site.run(0, "raftlog revert data");
        site.assert_same("before", "data");
    }
}

#[test]
fn a_lost_vote_needs_its_own_consent() {
    // The server was restarted after the backup.
    Site::of("consul").refuses("old.tar.zst", "data", "--allow-loss entries");
}

#[test]
fn later_raft_state_goes_and_other_files_stay() {
    let site = Site::of("consul");
    site.run(
        0,
        "mkdir -p data/raft/snapshots/9-99-1 data/snapshots data/services
         for file in raft/snapshots/9-99-1/meta.json raft/peers.json raft/raft.db.old snapshots/saved \
             services/web; do echo '[]' > data/$file; done",
    );
    site.restore("old.tar.zst data --allow-loss");
    site.run(0, "rm data/snapshots/saved data/services/web; rmdir data/snapshots data/services");
    site.assert_same("old", "data");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_cannot_be_read_may_lose_anything() {
    for damage in [
        "echo junk > data/raft/raft.db",
        ": > data/raft/raft.db",
        "head -c 20000 old/raft/raft.db > data/raft/raft.db",
    ] {
        let site = Site::of("consul");
        site.run(0, damage);
        site.refuses("old.tar.zst", "data", "--allow-loss entries");
        site.restore("old.tar.zst data --allow-loss");
        site.assert_same("old", "data");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_empty_directory_loses_nothing_and_gets_the_recorded_owner() {
    for server in ["nomad", "etcd"] {
        let site = Site::of(server);
        site.run(
            0,
            "mkdir -p new/lost+found; raftlog restore - new --in-place --dry-run < old.tar.zst",
        );
        site.run(0, "cat old.tar.zst | raftlog restore - new --in-place; rmdir new/lost+found");
        site.assert_same("old", "new");
        let owner = |path: &str| site.dir.join(path).metadata().unwrap().uid();
        let log = if server == "etcd" { "member/wal" } else { "server/raft/raft.db" };
        assert_eq!([owner("new"), owner(&format!("new/{log}"))], [owner("old"); 2]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_of_a_log_or_a_folder_goes_to_its_place() {
    for (part, node) in [
        ("raft", "data"),
        ("raft", "data/raft"),
        ("raft/raft.db", "data"),
        ("raft/raft.db", "data/raft/raft.db"),
        (".", "data/raft/raft.db"),
    ] {
        let site = Site::of("consul");
        site.run(0, &format!("raftlog backup old/{part} part.tar.gz"));
        site.run(
            0,
            "mkdir -p data/raft/snapshots/9-99-1; : > data/raft/snapshots/9-99-1/state.bin",
        );
        site.restore(&format!("part.tar.gz {node} --allow-loss"));
        site.run(0, "cmp old/raft/raft.db data/raft/raft.db; cmp old/node-id data/node-id");
        assert!(!site.dir.join("data/raft/snapshots/9-99-1").exists(), "{part} {node}");
    }
}

#[test]
fn a_log_in_another_format_does_not_remain() {
    let site = Site::of("consul");
    site.run(
        0,
        "cp old/raft/raft.db data/raft/; raftlog migrate data/raft/raft.db data/raft/wal --to raft-wal
         rm data/raft/raft.db",
    );
    site.restore("old.tar.zst data --allow-loss contents");
    site.assert_same("old", "data");
}

#[test]
fn links_stay_and_only_those_of_the_server_are_followed() {
    let site = Site::of("consul");
    site.run(0, "mkdir disk other; mv data/raft disk/; rm -r data/serf");
    symlink("../disk/raft", site.dir.join("data/raft")).unwrap();
    symlink("../other", site.dir.join("data/serf")).unwrap();
    site.run(3, "raftlog restore old.tar.zst data --in-place --allow-loss");
    assert!(site.dir.join("data/raft").is_symlink());
    site.assert_same("old/raft", "disk/raft");
    assert_eq!(fs::read_dir(site.dir.join("other")).unwrap().count(), 0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_log_goes_into_the_wal_dir_also_after_a_wipe() {
    let site = Site::of("etcd");
    site.run(0, "mv data/member/wal fast");
    for wipe in ["", "rm -rf data fast; mkdir data fast"] {
        site.run(0, wipe);
        site.restore("old.tar.zst data --allow-loss --wal-dir fast --dry-run");
        assert_eq!(site.dir.join("data/member").exists(), wipe.is_empty());
        site.restore("old.tar.zst data --allow-loss --wal-dir fast");
        site.assert_same("old/member/wal", "fast");
        site.assert_same("old/member/snap", "data/member/snap");
        assert!(!site.dir.join("data/member/wal").exists());
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_that_was_made_with_a_wal_dir_asks_for_it() {
    let site = Site::of("etcd");
    site.run(0, "mv data/member/wal fast && raftlog backup data b.tar --wal-dir fast");
    for wipe in ["", "rm -rf data fast; mkdir data fast"] {
        site.run(0, wipe);
        site.refuses("b.tar", "data", "--allow-loss");
    }
    let printed = site.run(REFUSED, "raftlog restore b.tar data --in-place --allow-loss");
    let mut commands =
        printed.lines().map(str::trim).filter(|it| it.starts_with("raftlog restore"));
    site.run(0, commands.next().unwrap());
    site.run(0, "raftlog verify data --wal-dir fast && test ! -e data/member/wal");
    let restored = site.run(0, &format!("{} -v", commands.next().unwrap()));
    assert!(restored.contains("NODE --in-place --wal-dir /"), "{restored}");
    // This node has its log inside.
    site.restore("b.tar data.restored");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_backup_of_another_node_is_refused() {
    let site = Site::of("consul");
    site.refuses("../nomad/old.tar.zst", "data", "--allow-loss");
    let other = Site::unpacked("keyring-consul", "");
    site.run(0, &format!("raftlog backup {} other.tar.gz", other.dir.display()));
    site.refuses("other.tar.gz", "data", "--allow-loss");
    // The id is enough.
    site.run(0, "echo junk > data/raft/raft.db");
    site.refuses("other.tar.gz", "data", "--allow-loss");
    site.refuses("../etcd/old.tar.zst", "data", "--allow-loss");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_cluster_with_the_same_ids_is_told_by_its_entries() {
    let (site, other) = (Site::of("vault"), Site::unpacked("vault-mount", ""));
    site.run(0, &format!("raftlog backup {}/n1 other.tar.gz", other.dir.display()));
    site.refuses("other.tar.gz", "data", "--allow-loss");
}

#[test]
fn a_member_is_told_when_it_may_start() {
    let site = Site::unpacked("dkron-3node", "");
    site.run(0, "raftlog backup n1 n1.tar.gz");
    site.refuses("n1.tar.gz", "n2", "--allow-loss");
    site.run(0, "rm -r n1/*");
    let change = site.restore("n1.tar.gz n1");
    let first = change["conditions"][0].as_str().expect("a condition");
    assert!(first.contains("3 voters"), "{change}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_incomplete_damaged_or_unsound_backup_is_refused() {
    let site = Site::of("vault");
    site.run(3, "raftlog backup old/raft incomplete.tar.gz");
    site.refuses("incomplete.tar.gz", "data", "--allow-loss");
    site.run(3, "echo junk > old/raft/raft.db; raftlog backup old unsound.tar.gz");
    site.refuses("unsound.tar.gz", "data", "--allow-loss");
    site.run(1, "head -c 9000 old.tar.zst | raftlog restore - data --in-place --allow-loss");
    site.run(0, "diff -r before data");
}

#[test]
fn a_plain_restore_leads_to_the_restore_in_place() {
    let site = Site::of("consul");
    let refusal = site.run(REFUSED, "raftlog restore old.tar.zst data");
    assert!(refusal.contains("raftlog restore old.tar.zst data --in-place"), "{refusal}");
    let done = site.run(0, "raftlog restore old.tar.zst copy -v");
    assert!(done.contains("raftlog restore old.tar.zst NODE --in-place"), "{done}");
    site.run(2, "raftlog restore old.tar.zst other --allow-loss");
}
