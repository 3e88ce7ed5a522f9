//! Tests `compact`, which copies a log that is mostly free space into a smaller file.
#![allow(clippy::print_stdout)]

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::redb_builder::{openraft_json, write_redb_format_2};
use crate::support::{
    archives, fixtures, raftlog, raftlog_commands, raftlog_path, result_of, run_as_printed,
    run_json, strace, succeed, text,
};

/// Unpacks OpenBao's data directory, whose log uses 16 MiB for 64 entries. Returns the enclosing
/// temporary directory, the data directory and the log.
fn openbao() -> (tempfile::TempDir, PathBuf, PathBuf) {
    let temp = tempfile::tempdir().expect("directory");
    archives::unpack("openbao-raft", temp.path());
    let dir = temp.path().join("openbao-raft");
    let log = dir.join("raft/raft.db");
    (temp, dir, log)
}

/// Corrupts one byte of a meta page. `repair` can recover the byte from the page's checksum.
fn damage_meta_page(log: &Path) {
    let mut bytes = fs::read(log).expect("log");
    bytes[4130] ^= 0xff;
    fs::write(log, bytes).expect("written");
}

/// Runs the `raftlog apply` line that a command has printed, and returns its exit code.
fn apply(printed: &str) -> i32 {
    let line = raftlog_commands(printed).into_iter().find(|it| it.starts_with("raftlog apply "));
    run_as_printed(line.unwrap_or_else(|| panic!("{printed}"))).0
}

/// For a shell script: runs the `raftlog apply` line on standard input.
const APPLY: &str = "sed -n 's/^.*raftlog apply /\"$RAFTLOG\" apply /p' | sh";

fn size(path: &Path) -> u64 {
    fs::metadata(path).expect("a file").len()
}

#[test]
fn a_small_copy_is_written_to_the_given_path() {
    let (temp, dir, log) = openbao();
    let (before, new) = (fs::read(&log).expect("log"), temp.path().join("new.db"));
    let (code, out, err) = result_of(&raftlog(["compact", text(&dir), "--out", text(&new)]));
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("size  16.0 MiB before, 108.0 KiB now\n"), "{out}");
    assert!(fs::read(&log).expect("log") == before, "the source is only read");
    assert_eq!(result_of(&raftlog(["diff", text(&log), text(&new)])).0, 0);
    assert_eq!(apply(&err), 0);
    assert!(fs::read(&log).expect("log") == fs::read(&new).expect("copy"));
    succeed(&["revert", text(&dir)]);
    assert!(fs::read(&log).expect("log") == before);
}

#[test]
fn in_place_replaces_the_log_and_keeps_the_old_file() {
    let (_temp, dir, log) = openbao();
    let (before, old) = (fs::read(&log).expect("log"), dir.join("raft/raft.db.old"));
    let (code, plan, _) = result_of(&raftlog(["compact", text(&dir), "--in-place", "--dry-run"]));
    assert_eq!(code, 0, "{plan}");
    assert!(!old.exists());
    let (code, json) = run_json(&["compact", text(&dir), "--in-place"]);
    assert_eq!((code, &json["schema"]), (0, &"raftlog.compact/1".into()), "{json:#}");
    assert!(size(&log) < 200_000 && fs::read(&old).expect("kept") == before);
    assert_eq!(result_of(&raftlog(["verify", text(&log), "--alone"])).0, 0);
    assert_eq!(result_of(&raftlog(["diff", text(&old), text(&log)])).0, 0);
    assert_eq!(
        fs::read_dir(dir.join("raft")).expect("directory").count(),
        3,
        "the log, the old log and snapshots"
    );
    let (code, _, err) = result_of(&raftlog(["compact", text(&dir), "--in-place"]));
    assert_eq!(code, 12, "the kept file is not replaced: {err}");
    assert!(fs::read(&old).expect("kept") == before);
    // The kept file is no warning, and `discard` makes room for the next run.
    let archive = dir.with_extension("tar.gz");
    succeed(&["verify", "--strict", text(&dir)]);
    succeed(&["backup", text(&dir), text(&archive)]);
    succeed(&["verify", text(&archive)]);
    succeed(&["discard", text(&dir)]);
    succeed(&["compact", text(&dir), "--in-place"]);
}

#[test]
fn after_a_failed_sync_the_node_has_its_old_log_and_no_copy() {
    for nth in 1.. {
        let (_temp, dir, log) = openbao();
        let (before, old) = (fs::read(&log).expect("log"), dir.join("raft/raft.db.old"));
        let arguments = ["compact", text(&dir), "--in-place"];
        let Some(output) = strace::with_failing_sync(&dir.join("raft"), nth, &arguments) else {
            return;
        };
        let (code, out, err) = result_of(&output);
        if code == 0 {
            return assert!(nth > 1, "the directory is synced");
        }
        assert!(code == 14 && out.is_empty(), "{nth}: {out}{err}");
        assert!(fs::read(&log).expect("log") == before && !old.exists(), "{nth}: {err}");
        succeed(&arguments);
    }
}

/// A server waiting to lock the old file would write to that file even after the rename.
#[test]
fn compact_stops_if_a_server_has_opened_the_file() {
    let (_temp, dir, log) = openbao();
    let before = fs::read(&log).expect("log");
    let mut server = std::process::Command::new("sh")
        .args(["-c", "exec 3<>\"$0\" && echo open && read -r end", text(&log)])
        .stdin(std::process::Stdio::piped())
        .stdout(std::process::Stdio::piped())
        .spawn()
        .expect("starts");
    crate::support::wait_until("the server has opened the log", || {
        crate::support::has_open(server.id(), &log)
    });
    let (code, _, err) = result_of(&raftlog(["compact", text(&dir), "--in-place"]));
    assert_eq!(code, 11, "{err}");
    assert!(fs::read(&log).expect("log") == before && !dir.join("raft/raft.db.old").exists());
    drop(server.stdin.take());
    server.wait().expect("ends");
}

#[test]
fn installing_a_copy_overwrites_no_earlier_old_file() {
    let (temp, dir, _) = openbao();
    let (new, old) = (temp.path().join("new.db"), dir.join("raft/raft.db.old"));
    fs::write(&old, "kept").expect("written");
    let (code, _, err) = result_of(&raftlog(["compact", text(&dir), "--out", text(&new)]));
    assert_eq!((code, apply(&err)), (0, 0), "{err}");
    assert_eq!(fs::read(&old).expect("kept"), b"kept");
}

#[test]
fn a_copy_is_not_installed_after_the_log_has_changed() {
    let (temp, dir, log) = openbao();
    let new = temp.path().join("new.db");
    let (_, _, err) = result_of(&raftlog(["compact", text(&dir), "--out", text(&new)]));
    let mut bytes = fs::read(&log).expect("log");
    *bytes.last_mut().expect("a byte") ^= 1;
    fs::write(&log, &bytes).expect("written");
    assert_eq!(apply(&err), 12);
    assert!(fs::read(&log).expect("log") == bytes);
}

/// The old log is in a directory that the server ignores. The printed commands must put the new log
/// where the server expects it.
#[test]
fn a_misplaced_log_is_replaced_at_the_path_the_server_expects() {
    for command in ["compact", "repair"] {
        let (temp, dir, log) = openbao();
        if command == "repair" {
            damage_meta_page(&log);
        }
        fs::rename(dir.join("raft"), dir.join("raft.old")).expect("renamed");
        for command in ["inspect", "verify"] {
            let (code, _, err) = result_of(&raftlog([command, text(&dir)]));
            assert!(code == 1 && !err.contains("raftlog compact"), "{err}");
        }
        let new = temp.path().join(command);
        let (_, _, err) = result_of(&raftlog([command, text(&dir), "--out", text(&new)]));
        let ran: Vec<_> = raftlog_commands(&err).into_iter().map(run_as_printed).collect();
        assert!(fs::read(&log).ok() == fs::read(&new).ok(), "{command}: {err}{ran:#?}");
        let (code, out, err) = result_of(&raftlog(["verify", text(&dir)]));
        assert!(matches!(code, 0 | 3) && log.exists(), "{command}: {out}{err}");
    }
}

/// `--out` is already the path where the server expects its log, so nothing needs to be installed.
#[test]
fn a_log_repaired_to_the_expected_path_is_not_moved() {
    let (_temp, dir, log) = openbao();
    damage_meta_page(&log);
    fs::rename(dir.join("raft"), dir.join("raft.old")).expect("renamed");
    fs::create_dir(dir.join("raft")).expect("created");
    let (_, out, err) = result_of(&raftlog(["repair", text(&dir), "--out", text(&log)]));
    assert!(err.contains(&format!("raftlog verify {}", text(&dir))), "{out}{err}");
    assert!(!err.contains("mv "), "{out}{err}");
    let (code, out, err) = result_of(&raftlog(["verify", text(&dir)]));
    assert!(matches!(code, 0 | 3) && log.exists(), "{out}{err}");
}

/// Mounts a tmpfs of this size on `dir` in a private namespace, and runs `script` there with `dir`
/// as `$1`. Returns `None` if mounting is not possible.
fn run_with_tmpfs(dir: &Path, size: &str, script: &str) -> Option<(i32, String, String)> {
    let script = format!("mount -t tmpfs -o size={size} tmpfs \"$1\" || exit 99; {script}");
    let arguments = ["--user", "--map-root-user", "--mount", "sh", "-c", &script, "sh", text(dir)];
    let output = std::process::Command::new("unshare")
        .args(arguments)
        .env("RAFTLOG", raftlog_path())
        .output();
    let done = output.ok().map(|output| result_of(&output));
    done.filter(|(code, _, err)| *code != 99 && !err.contains("unshare"))
}

/// If the log is a symlink, the link stays, and its target is replaced. The old log is kept on the disk
/// of that target.
#[test]
fn a_symlinked_log_is_replaced_behind_its_link() {
    let (temp, dir, log) = openbao();
    let [real, before, disk] = ["real.db", "before.db", "disk"].map(|name| temp.path().join(name));
    fs::copy(&log, &before).expect("copied");
    fs::rename(&log, &real).expect("moved");
    std::os::unix::fs::symlink(&real, &log).expect("linked");
    fs::create_dir(&disk).expect("created");
    let (dir, before, link) = (text(&dir), text(&before), text(&log));
    // The new log is on another disk.
    let script = format!("\"$RAFTLOG\" compact {dir} --out \"$1/x.db\" 2>&1 | {APPLY}");
    let Some((code, out, err)) = run_with_tmpfs(&disk, "64m", &script) else {
        return skipped_tests::skip("this user may not mount a file system");
    };
    assert!(code == 0 && size(&real) < 200_000 && log.is_symlink(), "{out}{err}");
    succeed(&["revert", dir]);
    assert!(fs::read(&real).expect("log") == fs::read(before).expect("copy"));
    // The real log is on another disk than the link.
    let script = format!(
        "cp {before} \"$1/real.db\" && ln -sf \"$1/real.db\" {link} &&
         \"$RAFTLOG\" compact {dir} --in-place && cmp {before} \"$1/real.db.old\" &&
         test -L {link} && test $(wc -c < \"$1/real.db\") -lt 200000"
    );
    let (code, out, err) = run_with_tmpfs(&disk, "64m", &script).expect("mounted");
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn a_full_disk_is_not_suggested_for_the_copy() {
    let (temp, dir, _) = openbao();
    let disk = temp.path().join("disk");
    fs::create_dir(&disk).expect("created");
    for command in ["inspect", "verify"] {
        let raft = text(&dir).to_owned() + "/raft";
        let script =
            format!("cp -r --sparse=never {raft} \"$1/log\" && \"$RAFTLOG\" {command} \"$1/log\"");
        let Some((_, out, err)) = run_with_tmpfs(&disk, "17m", &script) else {
            return skipped_tests::skip("this user may not mount a file system");
        };
        assert!(err.contains("--out /ANOTHER_DISK/"), "{out}{err}");
    }
}

/// A mount point cannot be renamed, so the printed command replaces the files in it. A mounted file is
/// refused, because a power cut could destroy a log that is overwritten.
#[test]
fn the_printed_commands_replace_a_log_that_is_a_mount_point() {
    let (temp, dir, log) = openbao();
    let [disk, link, new] = ["disk", "wal", "new"].map(|name| temp.path().join(name));
    fs::create_dir(&disk).expect("created");
    let script = format!(
        "cp {0} \"$1/real.db\" && mount --bind \"$1/real.db\" {0} &&
         \"$RAFTLOG\" compact {1} --out \"$1/x.db\" 2>&1 | {APPLY};
         test $? = 12 && cmp {0} \"$1/real.db\" && test $(wc -c < {0}) -gt 200000",
        text(&log),
        text(&dir)
    );
    let Some((code, out, err)) = run_with_tmpfs(&disk, "64m", &script) else {
        return skipped_tests::skip("this user may not mount a file system");
    };
    assert_eq!(code, 0, "{out}{err}");
    // The log is a directory that is reached through a symlink.
    std::os::unix::fs::symlink(&disk, &link).expect("linked");
    let script = format!(
        "tar xzf {} -C \"$1\" --strip-components=1 --no-same-owner &&
         \"$RAFTLOG\" repair {link} --out {new} 2>&1 | {APPLY} &&
         diff -r -x .raftlog {new} \"$1\" && \"$RAFTLOG\" verify {link} && \"$RAFTLOG\" revert {link}",
        text(&fixtures().join("repair/zeros-behind-older-segment.tar.gz")),
        link = text(&link),
        new = text(&new)
    );
    let (code, out, err) = run_with_tmpfs(&disk, "64m", &script).expect("mounted");
    assert_eq!(code, 0, "{out}{err}");
}

/// A redb file in format 2 is always at least 3.5 MiB, so the copy cannot be smaller.
#[test]
fn a_copy_that_is_not_smaller_does_not_replace_the_log() {
    let temp = tempfile::tempdir().expect("directory");
    let [log, new] = ["log.redb", "new.redb"].map(|name| temp.path().join(name));
    write_redb_format_2(&log, &[("my_log", openraft_json(40))], &[]);
    let (code, out, err) = result_of(&raftlog(["compact", text(&log), "--out", text(&new)]));
    assert!(matches!(code, 0 | 3) && out.contains("no space is saved"), "{code}: {out}{err}");
    assert_eq!(raftlog_commands(&err), [""; 0]);
}

#[test]
fn the_other_tables_of_a_redb_file_are_never_left_out() {
    use crate::support::redb_builder::{openraft_json, openraft_vote, write_redb};
    use redb::{ReadableDatabase, ReadableTable};

    let temp = tempfile::tempdir().expect("directory");
    let file = temp.path().join("shared.redb");
    let state = vec![("kept", b"value".to_vec())];
    let tables = [("raft_meta", vec![("vote", openraft_vote(3, 1))]), ("kv", state)];
    let filler = (0..200).map(|key| (key, vec![7; 60_000])).collect();
    write_redb(&file, &[("removed", filler), ("raft_log", openraft_json(40))], &tables);
    let database = redb::Database::open(&file).expect("opened");
    let write = database.begin_write().expect("write");
    let removed = redb::TableDefinition::<u64, &[u8]>::new("removed");
    // The last rows keep redb from truncating the file.
    write.open_table(removed).expect("table").retain(|key, _| key >= 198).expect("removed");
    write.commit().expect("committed");
    drop(database);
    let before = fs::metadata(&file).expect("file").len();
    let compact = ["compact", text(&file), "--in-place", "--allow-loss", "other-tables", "--json"];
    let plan = crate::support::json(0, &compact)["result"]["plan"].take();
    assert!(plan["space_needed_bytes"].as_u64().expect("bytes") < before, "{plan}");
    assert!(fs::metadata(&file).expect("file").len() < 1 << 20);

    let database = redb::Database::open(&file).expect("opened");
    let table = database
        .begin_read()
        .expect("read")
        .open_table(redb::TableDefinition::<&str, &[u8]>::new("kv"));
    assert_eq!(table.expect("table").get("kept").expect("read").expect("row").value(), b"value");
}

macro_rules! multimap_test {
    ($name:ident, $redb:ident, $write:ident) => {
        #[test]
        fn $name() {
            use crate::support::redb_builder::{openraft_vote, $write};
            use $redb::ReadableMultimapTable;

            let temp = tempfile::tempdir().expect("directory");
            let file = temp.path().join("shared.redb");
            let tables = [
                ("raft_meta", vec![("vote", openraft_vote(3, 1))]),
                ("kv", vec![("kept", b"value".to_vec())]),
            ];
            let filler = (0..200).map(|key| (key, vec![7; 60_000])).collect();
            $write(&file, &[("removed", filler), ("raft_log", openraft_json(40))], &tables);
            let tags = $redb::MultimapTableDefinition::<u64, u64>::new("tags");
            // The values of the second key need a tree of their own.
            let counts = [2, 1000];
            let database = $redb::Database::open(&file).expect("opened");
            let write = database.begin_write().expect("write");
            let mut table = write.open_multimap_table(tags).expect("table");
            for count in counts {
                (0..count).for_each(|value| _ = table.insert(count, value).expect("row"));
            }
            drop(table);
            // The last rows keep redb from truncating the file.
            let removed = $redb::TableDefinition::<u64, &[u8]>::new("removed");
            let mut table = write.open_table(removed).expect("table");
            (0..198).for_each(|key| _ = table.remove(key).expect("removed"));
            drop(table);
            write.commit().expect("committed");
            drop(database);

            let before = fs::metadata(&file).expect("file").len();
            crate::support::succeed(&["compact", text(&file), "--in-place"]);
            assert!(fs::metadata(&file).expect("file").len() < before / 2);
            let mut database = $redb::Database::open(&file).expect("opened");
            assert!(database.check_integrity().expect("checked"));
            let write = database.begin_write().expect("write");
            assert_eq!(write.list_tables().expect("tables").count(), 4);
            let table = write.open_multimap_table(tags).expect("table");
            for count in counts {
                let values = table.get(count).expect("key").map(|it| it.expect("value").value());
                assert!(values.eq(0..count));
            }
        }
    };
}

multimap_test!(multimaps_are_kept_in_file_format_2, redb2, write_redb_format_2);
multimap_test!(multimaps_are_kept_in_file_format_3, redb, write_redb);

#[test]
fn a_format_3_file_of_redb_2_opens_with_redb_2_after_a_compaction() {
    for name in ["redb2-format-v3", "upgraded"] {
        let temp = tempfile::tempdir().expect("directory");
        let file = temp.path().join("a.redb");
        let original = crate::support::redb("redb-basic", name);
        fs::copy(&original, &file).expect("copied");
        crate::support::succeed(&["compact", text(&file), "--in-place"]);
        crate::support::succeed(&["diff", text(&file), text(&original)]);
        assert!(redb2::Database::open(&file).unwrap().check_integrity().unwrap(), "{name}");
    }
}

#[test]
fn compact_refuses_formats_that_do_not_need_it() {
    let dir = crate::support::etcd::unpacked("etcd34-basic");
    let (code, _, err) = result_of(&raftlog(["compact", text(&dir), "--in-place"]));
    assert_eq!(code, 15);
    assert!(err.contains("etcdctl defrag"), "{err}");
}

/// Without the sync, a power cut could restore the old file after the server wrote to the new one.
#[test]
fn swapping_the_old_and_new_files_is_synced() {
    let (_temp, dir, _) = openbao();
    let Some(calls) = strace::calls(&dir, &["compact", ".", "--in-place"]) else { return };
    let is_swap = |call: &String| call.contains("rename") && call.contains("/raft/raft.db\"");
    let later = &calls[calls.iter().rposition(is_swap).expect("a rename")..];
    assert!(
        later.iter().any(|call| call.contains("sync(") && call.contains("/raft>")),
        "{calls:#?}"
    );
}
