//! Checks with strace that a command has synced all of its target before the target gets its name. This
//! covers the commands that `jobs.rs` does not run on the simulated disk.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::support::archives::unpack_file;
use crate::support::case::Case;
use crate::support::{fixtures, run_printed, strace};

/// The path of the descriptor that is the first argument of `call`.
fn path_in(call: &str) -> Option<&Path> {
    Some(Path::new(call.split_once('<')?.1.split_once('>')?.0))
}

fn is_sync_of(call: &str, path: &Path) -> bool {
    call.contains("sync(") && path_in(call) == Some(path)
}

/// What a power cut could still take from a target after these `calls`: the files that were written since
/// their last sync, and the directories that have got a file since theirs.
fn unsynced(calls: &[String]) -> BTreeSet<PathBuf> {
    let is_in_target = |path: &&Path| path.to_string_lossy().contains(".partial");
    let (mut written, mut unsynced) = (BTreeSet::new(), BTreeSet::new());
    for call in calls {
        let Some(path) = path_in(call).filter(is_in_target) else { continue };
        if is_sync_of(call, path) {
            unsynced.remove(path);
        } else if call.contains("pwrite") {
            unsynced.insert(path.to_owned());
            for new in path.ancestors().take_while(is_in_target) {
                if written.insert(new) {
                    unsynced.extend(new.parent().filter(is_in_target).map(Path::to_owned));
                }
            }
        }
    }
    assert!(!written.is_empty(), "{calls:#?}");
    unsynced
}

/// Runs `command` in `dir`. It must sync its target, rename it, and sync `dir`.
#[track_caller]
fn assert_synced(dir: &Path, command: &str) {
    // A new file has these modes already. A change of mode would be synced, and so hide a missing sync.
    assert_eq!(run_printed(dir, "chown -R \"$(id -u):$(id -g)\" . && chmod -R go= .").0, 0);
    let Some(calls) = strace::calls(dir, &Vec::from_iter(command.split(' '))) else { return };
    let renamed = calls.iter().rposition(|call| call.contains("rename")).expect("a rename");
    let (before, after) = calls.split_at(renamed);
    assert_eq!(unsynced(before), BTreeSet::new(), "{command}");
    let dir = dir.canonicalize().unwrap();
    assert!(after.iter().any(|call| is_sync_of(call, &dir)), "{command}: {after:#?}");
}

#[test]
fn a_rewound_node_is_synced() {
    let case = Case::of("one-entry");
    assert_synced(&case.dir, "rewind nomad/data --before 36 --out nomad.new");
    assert_synced(&case.dir, "rewind etcd/data --before 35 --out etcd.new");
    let case = Case::of("consul-key-and-snapshot");
    case.says("rewind consul --before 245 --out trimmed", 3, &[]);
    case.remove("trimmed/raft/snapshots");
    assert_synced(&case.dir, "rewind trimmed --before 244 --base saved.snap --out new");
}

#[test]
fn a_repaired_dqlite_is_synced() {
    let dir = tempfile::tempdir().unwrap();
    unpack_file(&fixtures().join("dqlite/single.tar.gz"), dir.path());
    assert_synced(dir.path(), "repair single/n1 --out new");
}

#[test]
fn a_placeholder_and_the_log_that_replaces_it_are_synced() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::copy(fixtures().join("dkron/raft.redb"), dir.path().join("old")).unwrap();
    assert_synced(dir.path(), "migrate old new --to fastlog");
    assert_synced(dir.path(), "runbook redb-to-fastlog --placeholder log new");
    assert_synced(dir.path(), "migrate new log --to redb");
}

#[test]
fn a_report_is_synced() {
    let dir = tempfile::tempdir().unwrap();
    let one_mode = "--engine fastlog --durability 1 --strategy disk-first";
    let little = "--steps 5 --no-faults --jobs none";
    assert_synced(dir.path(), &format!("simulate {one_mode} {little} --report report.html"));
}

/// Such a directory cannot be replaced, so the files are moved into it one by one.
#[test]
fn a_restore_into_a_new_volume_syncs_the_files_before_it_counts_as_finished() {
    let case = Case::of("one-entry");
    std::fs::create_dir_all(case.dir.join("volume/lost+found")).unwrap();
    let arguments = ["restore", "nomad/old.tar.zst", "volume"];
    let Some(calls) = strace::calls(&case.dir, &arguments) else { return };
    assert!(strace::is_synced_after(&calls, "rename", "/volume"), "{calls:#?}");
    assert!(strace::is_synced_after(&calls, "fchmod", "/volume"), "{calls:#?}");
}

/// The journal of the change refers to this folder.
#[test]
fn a_restore_in_place_syncs_the_folder_that_it_creates_for_a_wal_dir() {
    let case = Case::of("one-entry");
    assert_eq!(run_printed(&case.dir, "mkdir node wal").0, 0);
    let line = "restore etcd/old.tar.zst node --in-place --allow-loss --wal-dir wal";
    let Some(calls) = strace::calls(&case.dir, &Vec::from_iter(line.split(' '))) else { return };
    let node = case.dir.join("node").canonicalize().unwrap();
    let mut before_change = calls.iter().take_while(|call| !call.contains(".raftlog"));
    assert!(before_change.any(|call| is_sync_of(call, &node)), "{calls:#?}");
}

#[test]
fn the_script_of_the_writes_after_a_hole_is_synced() {
    const PAGE: usize = 4096;
    let case = Case::at("repair/cluster-rescues");
    case.zero("consul/raft/raft.db", 47 * PAGE, PAGE);
    let arguments = ["repair", "consul", "--in-place", "--allow-loss", "entries"];
    let Some(calls) = strace::calls(&case.dir, &arguments) else { return };
    let mut synced =
        calls.iter().filter(|call| call.contains("sync(")).filter_map(|call| path_in(call));
    let script = synced.find(|path| path.ends_with("later-writes.sh")).expect("a sync");
    assert_eq!(synced.next(), script.parent());
}

/// Without this mark, `discard` would delete the only copy of these writes.
#[test]
fn the_mark_of_a_script_that_could_not_be_written_is_synced_before_the_journal_is_written() {
    const PAGE: usize = 4096;
    let case = Case::at("repair/cluster-rescues");
    case.zero("consul/raft/raft.db", 47 * PAGE, PAGE);
    let node = case.path("consul").canonicalize().unwrap();
    let work_dir = node.join(".raftlog/1");
    let script = work_dir.join("later-writes.sh");
    let mark = work_dir.join("later-writes.unsaved");
    let journal = work_dir.join("journal");
    let paths: [&Path; 4] = [&work_dir, &script, &mark, &journal];
    let arguments = ["repair", node.to_str().unwrap(), "--in-place", "--allow-loss", "entries"];
    let Some(calls) = strace::calls_with_full_disk(&case.dir, &paths, &arguments) else { return };

    let creation_of = |path: &Path| {
        let name = format!("{path:?}");
        let at = calls.iter().position(|call| call.contains(&name) && call.contains("O_CREAT"));
        at.unwrap_or_else(|| panic!("{name} is not created: {calls:#?}"))
    };
    let between = &calls[creation_of(&mark)..creation_of(&journal)];
    assert!(between.iter().any(|call| is_sync_of(call, &work_dir)), "{calls:#?}");
}

#[test]
fn only_the_changed_block_of_a_precopy_is_written_and_it_is_synced() {
    let case = Case::empty();
    std::fs::create_dir(case.path("n")).unwrap();
    std::fs::copy(fixtures().join("rust-app/raft.redb"), case.path("n/raft.redb")).unwrap();
    case.run(0, "head -c 4194304 /dev/urandom > n/state; chmod -R go= n");
    case.run(0, "raftlog backup n n.tar --precopy-for copy");
    case.run(0, "printf changed | dd of=n/state bs=1M seek=2 conv=notrunc");
    let arguments = ["backup", "n", "n.tar", "--copy-to", "copy"];
    let Some(calls) = strace::calls(&case.dir, &arguments) else { return };
    let is_on_state = |call: &&String| path_in(call).is_some_and(|path| path.ends_with("state"));
    let writes = calls.iter().filter(is_on_state).filter(|call| call.contains("pwrite"));
    assert_eq!(writes.count(), 1, "{calls:#?}");
    assert_eq!(unsynced(&calls), BTreeSet::new());
}
