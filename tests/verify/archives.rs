//! A verdict describes what is in the archive, and whatever stops a server is an error.

use std::fs;

use crate::support::case::Case;
use crate::support::{self, rocksdb};

/// With `c`, a node of Nomad whose log begins after its snapshot.
fn with_compacted_node() -> Case {
    let shell = Case::with_two_servers();
    support::archives::unpack("compacted-server", &shell.dir);
    shell.run(0, "mv nomad c");
    shell
}

#[test]
fn snapshots_behind_a_link_are_packed() {
    let shell = with_compacted_node();
    shell
        .run(0, "mv c/server/raft/snapshots snaps && ln -s \"$PWD/snaps\" c/server/raft/snapshots");
    shell.run(0, "raftlog backup c b.tgz && rm -r snaps && raftlog verify --strict b.tgz");
    shell.run(0, "raftlog restore -q b.tgz r && raftlog verify --strict r");
}

#[test]
fn another_link_is_not_followed_and_every_command_says_so() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir n/alloc && ln -s \"$PWD/d\" n/alloc/snapshots && ln -s .. n/server/snap");
    shell.run(3, "raftlog backup n b.tgz");
    shell.prints(1, "raftlog verify --strict b.tgz", "server/snap");
    shell.prints(3, "raftlog restore -q b.tgz r", "not in the archive");
    assert!(!shell.path("r/alloc/snapshots").exists());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_without_the_state_that_it_needs_is_not_sound() {
    let shell = with_compacted_node();
    let jraft = rocksdb::unpack(rocksdb::JRAFT, &shell.dir);
    for fixture in ["openbao-raft", "1-shared-file"] {
        support::archives::unpack(fixture, &shell.dir);
    }
    shell.run(0, "raftlog migrate n1/log.redb split --to fastlog --other-tables-to state.redb");
    for (log, missing) in [
        ("c/server/raft/raft.db", "snapshots"),
        (support::text(&jraft), "meta-data"),
        ("openbao-raft/raft", "vault.db"),
        ("split", "moved to a separate file"),
    ] {
        shell.prints(3, &format!("raftlog backup {log} b.tgz"), missing);
        shell.prints(1, "raftlog verify b.tgz", "cannot be restored from this archive");
        shell.prints(3, "raftlog restore -q b.tgz r", "but the backup ");
        shell.run(0, "rm -r b.tgz r");
    }
    shell.run(0, "raftlog backup d/raft/raft.db whole.tgz && raftlog verify --strict whole.tgz");
}

#[test]
fn a_restored_folder_is_not_taken_for_a_data_directory() {
    let shell = Case::with_two_servers();
    let json = |command: &str| -> serde_json::Value {
        serde_json::from_str(&shell.run(0, &format!("raftlog {command} --json 2>/dev/null")))
            .unwrap()
    };
    let answer = |dir: &str| {
        json(&format!("verify --before-start {dir}"))["result"]["stores"][0]["start"]["answer"]
            .clone()
    };
    shell.run(0, "raftlog backup d/raft b.tar");
    let restored = json("restore b.tar r");
    shell.prints(0, "raftlog verify r", "only if r is the folder `raft`");
    assert_eq!(answer("r"), "unknown");
    shell.run(0, restored["next"][0]["command"].as_str().unwrap());
    assert_eq!(answer("r.data"), "yes");
}

#[test]
fn a_quiet_backup_names_what_it_leaves_out() {
    let shell = Case::with_two_servers();
    let printed = shell.run(0, "raftlog backup -q n/server/raft/raft.db b.tar 2>&1 >/dev/null");
    for words in ["node-id", "raft/snapshots", "raftlog backup n n.tar.gz"] {
        assert!(printed.contains(words), "{printed}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_steps_for_several_snapshots_can_be_pasted() {
    let shell = Case::with_two_servers();
    shell.run(
        0,
        "cd n/server/raft/snapshots && one=$(ls) && cp -r $one ${one}0 && \
         sed -i s/$one/${one}0/ ${one}0/meta.json && for file in */state.bin; do \
         printf '\\377' | dd of=$file bs=1 seek=5000 conv=notrunc; done",
    );
    let printed = shell.run(1, "raftlog verify n 2>&1 >/dev/null");
    let [correct] = crate::support::raftlog_commands(&printed)[..1] else { panic!("{printed}") };
    assert_eq!(printed.matches(correct).count(), 1, "{printed}");
    shell.run(0, &format!("{correct} && raftlog verify n"));
}

#[test]
fn restoring_a_damaged_store_is_a_warning() {
    let shell = Case::with_two_servers();
    shell.run(0, "printf XXXX | dd of=$(echo n/server/raft/snapshots/*/state.bin) bs=1 seek=5000 conv=notrunc");
    shell.run(3, "raftlog backup n b.tgz");
    shell.prints(3, "raftlog restore -q b.tgz r", "DAMAGED");
}

#[test]
fn an_unpacked_backup_is_checked_against_its_manifest() {
    let shell = Case::with_two_servers();
    shell.run(
        0,
        "raftlog backup -q n b.tgz && mkdir u && tar -xzf b.tgz -C u && raftlog verify --strict u",
    );
    shell.run(0, "printf X | dd of=u/data/server/raft/raft.db bs=1 seek=100000 conv=notrunc");
    shell.prints(1, "raftlog verify u", "manifest");
}

#[test]
fn node_id_is_read_as_nomad_reads_it() {
    let shell = Case::with_two_servers();
    let path = shell.path("n/server/node-id");
    let id = fs::read_to_string(&path).unwrap().trim().to_owned();
    for refused in
        [String::new(), format!("\u{feff}{id}"), format!("{id}\n{id}"), "junk".to_owned()]
    {
        fs::write(&path, refused).unwrap();
        shell.prints(1, "raftlog verify n", "Nomad does not start");
    }
    fs::write(&path, format!(" {}\r\n", id.to_uppercase())).unwrap();
    shell.prints(0, "raftlog verify --strict n && raftlog inspect n", &format!("node {id}"));
}

#[test]
fn mistakes_in_peers_json_are_found() {
    let shell = Case::with_two_servers();
    let id = fs::read_to_string(shell.path("n/server/node-id")).unwrap();
    let write = |address: &str, end: &str| {
        let peers = format!(r#"[{{"id":"{}","address":"{address}"}}{end}]"#, id.trim());
        fs::write(shell.path("n/server/raft/peers.json"), peers).unwrap();
    };
    write("h:1", ",");
    shell.prints(1, "raftlog verify n", "does not start");
    for address in ["127.0.0.1", "https://127.0.0.1:4647", "::1:4647", "h:99999"] {
        write(address, "");
        shell.prints(3, "raftlog verify n", "HOST:PORT");
    }
    write("[::1]:4647", "");
    shell.run(0, "raftlog verify --strict n");
    shell.prints(3, "mv n/server/raft/peers.json n/server && raftlog verify n", "does not read");
}
