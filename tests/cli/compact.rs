//! Tests `compact`, which copies a log that is mostly free space into a smaller file.
#![allow(clippy::print_stdout)]

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::redb_builder::{openraft_json, write_redb_format_2};
use crate::support::{archives, fixtures, raftlog, result_of, run_json, strace, text};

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
    assert!(
        err.contains(&format!("mv {} ", text(&new))),
        "the hint shows how to install the copy: {err}"
    );
    assert!(fs::read(&log).expect("log") == before, "the source is only read");
    assert_eq!(result_of(&raftlog(["diff", text(&log), text(&new)])).0, 0);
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
}

#[test]
fn a_failed_sync_before_the_swap_names_the_leftover_copy() {
    let (_temp, dir, log) = openbao();
    let (before, old) = (fs::read(&log).expect("log"), dir.join("raft/raft.db.old"));
    // The copy is first renamed to `raft.db.old`, and then swapped with the log. The second sync of
    // the directory comes between these two steps, so `raft.db.old` is still the small copy.
    let arguments = ["compact", text(&dir), "--in-place"];
    let Some(output) = strace::with_failing_sync(&dir.join("raft"), 2, &arguments) else { return };
    let (code, _, err) = result_of(&output);
    assert!(code == 14 && fs::read(&log).expect("log") == before && size(&old) < 200_000, "{err}");
    assert!(err.contains("the log is unchanged") && err.contains(&format!("rm {}", text(&old))));
}

#[test]
fn a_failed_sync_after_the_swap_says_that_the_log_was_replaced() {
    let (_temp, dir, log) = openbao();
    let (before, old) = (fs::read(&log).expect("log"), dir.join("raft/raft.db.old"));
    // The directory is synced before and after the copy is renamed, and again after the swap.
    let arguments = ["compact", text(&dir), "--in-place"];
    let Some(output) = strace::with_failing_sync(&dir.join("raft"), 3, &arguments) else { return };
    let (code, _, err) = result_of(&output);
    assert!(code == 14 && size(&log) < 200_000 && fs::read(&old).expect("kept") == before, "{err}");
    assert!(err.contains("the log was replaced") && err.contains(text(&old)), "{err}");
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
fn the_old_file_is_moved_to_an_unused_name() {
    let (temp, dir, log) = openbao();
    let new = temp.path().join("new.db");
    fs::write(dir.join("raft/raft.db.old"), "kept").expect("written");
    let (code, _, err) = result_of(&raftlog(["compact", text(&dir), "--out", text(&new)]));
    assert_eq!(code, 0, "{err}");
    assert!(err.contains(&format!("mv {0} {0}.old2 && mv ", text(&log))), "{err}");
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
        let (_, out, err) = result_of(&raftlog([command, text(&dir), "--out", text(&new)]));
        let lines = err.lines().map(|line| line.trim_start_matches("next:").trim());
        let script: Vec<&str> = lines.filter(|line| line.contains("mv ")).collect();
        let script = script.join("\n");
        let done = std::process::Command::new("sh").args(["-ec", &script]).status();
        assert!(done.expect("a shell").success() && !new.exists(), "{script}: {out}{err}");
        let (code, out, err) = result_of(&raftlog(["verify", text(&dir)]));
        assert!(matches!(code, 0 | 3) && log.exists(), "{script}: {out}{err}");
    }
}

/// `--out` is already the path where the server expects its log, so no `mv` is needed.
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
        .env("RAFTLOG", env!("CARGO_BIN_EXE_raftlog"))
        .output();
    let done = output.ok().map(|output| result_of(&output));
    done.filter(|(code, _, err)| *code != 99 && !err.contains("unshare"))
}

/// If the log is a symlink, the printed commands replace the link's target. If the new log is on a
/// different disk, the commands have to overwrite the target, so they must first make a backup of
/// the target.
#[test]
fn a_symlinked_log_is_backed_up_before_it_is_overwritten() {
    let (temp, dir, log) = openbao();
    let [real, before, disk] = ["real.db", "before.db", "disk"].map(|name| temp.path().join(name));
    fs::copy(&log, &before).expect("copied");
    fs::rename(&log, &real).expect("moved");
    std::os::unix::fs::symlink(&real, &log).expect("linked");
    fs::create_dir(&disk).expect("created");
    let script = format!(
        "\"$RAFTLOG\" compact {} --out \"$1/x.db\" 2> \"$1/stderr\" &&
         sed -n 's/^ *test /test /p' \"$1/stderr\" | sh && cmp {} \"$1/real.db.old\"",
        text(&dir),
        text(&before)
    );
    let Some((code, out, err)) = run_with_tmpfs(&disk, "64m", &script) else {
        return skipped_tests::skip("nothing can be mounted here");
    };
    assert!(code == 0 && size(&real) < 200_000, "{out}{err}");
    // The real log and the new log are on the same disk, and the link is on another disk.
    let script = format!(
        "cp {} \"$1/real.db\" && ln -sf \"$1/real.db\" {} &&
         \"$RAFTLOG\" compact {} --out \"$1/x.db\"",
        text(&before),
        text(&log),
        text(&dir)
    );
    let (code, out, err) = run_with_tmpfs(&disk, "64m", &script).expect("mounted");
    let replaced =
        format!("mv {0}/real.db {0}/real.db.old && mv {0}/x.db {0}/real.db", text(&disk));
    assert!(code == 0 && err.contains(&replaced), "{out}{err}");
}

#[test]
fn the_printed_commands_move_a_log_safely_between_disks() {
    let (temp, dir, log) = openbao();
    let disk = temp.path().join("disk");
    fs::create_dir(&disk).expect("created");
    // The new log is on another disk. The old log may only be overwritten after a copy of it is
    // synced.
    let script = format!("\"$RAFTLOG\" compact {} --out \"$1/x.db\"", text(&dir));
    let Some((code, out, err)) = run_with_tmpfs(&disk, "64m", &script) else {
        return skipped_tests::skip("nothing can be mounted here");
    };
    let (log, disk) = (text(&log), text(&disk));
    let next = format!(
        "cp -p {log} {disk}/raft.db.old && sync {disk}/raft.db.old && \
         cp {disk}/x.db {log} && sync {log}"
    );
    assert!(code == 0 && err.contains(&next), "{out}{err}");
    // The commands for a repaired log must be equally safe.
    let damaged = temp.path().join("damaged.db");
    fs::copy(log, &damaged).expect("copied");
    damage_meta_page(&damaged);
    let script = format!("\"$RAFTLOG\" repair {} --out \"$1/x.db\"", text(&damaged));
    let (code, out, err) = run_with_tmpfs(Path::new(disk), "64m", &script).expect("mounted");
    assert!(code == 3 && err.contains("&& cp -p ") && !err.contains("mv "), "{out}{err}");
    // If the log's disk is full, the new log must be written to another disk.
    for command in ["inspect", "verify"] {
        let raft = text(&dir).to_owned() + "/raft";
        let script =
            format!("cp -r --sparse=never {raft} \"$1/log\" && \"$RAFTLOG\" {command} \"$1/log\"");
        let (_, out, err) = run_with_tmpfs(Path::new(disk), "17m", &script).expect("mounted");
        assert!(err.contains("--out /ANOTHER_DISK/"), "{out}{err}");
    }
}

/// A mount point cannot be renamed, so the printed commands replace its contents.
#[test]
fn the_printed_commands_replace_a_log_that_is_a_mount_point() {
    let (temp, dir, log) = openbao();
    let [disk, link, new] = ["disk", "wal", "new"].map(|name| temp.path().join(name));
    fs::create_dir(&disk).expect("created");
    let script = format!(
        "cp {0} \"$1/real.db\" && mount --bind \"$1/real.db\" {0} &&
         \"$RAFTLOG\" compact {1} --out \"$1/x.db\" 2> \"$1/stderr\" &&
         grep -o 'cp -p .*' \"$1/stderr\" | sh && cmp {0} \"$1/x.db\"",
        text(&log),
        text(&dir)
    );
    let Some((code, out, err)) = run_with_tmpfs(&disk, "64m", &script) else {
        return skipped_tests::skip("nothing can be mounted here");
    };
    assert_eq!(code, 0, "{out}{err}");
    // The log is a directory that is reached through a symlink.
    std::os::unix::fs::symlink(&disk, &link).expect("linked");
    let script = format!(
        "tar xzf {} -C \"$1\" --strip-components=1 --no-same-owner &&
         \"$RAFTLOG\" repair {link} --out {new} 2> {new}.stderr &&
         grep -o 'cp -a .*' {new}.stderr | sh && diff -r {new} \"$1\" &&
         \"$RAFTLOG\" verify {link}",
        text(&fixtures().join("repair/zeros-behind-older-segment.tar.gz")),
        link = text(&link),
        new = text(&new)
    );
    let (code, out, err) = run_with_tmpfs(&disk, "64m", &script).expect("mounted");
    assert!(code == 0 && temp.path().join("disk.damaged").is_dir(), "{out}{err}");
}

/// A redb file in format 2 is always at least 3.5 MiB, so the copy cannot be smaller.
#[test]
fn a_copy_that_is_not_smaller_does_not_replace_the_log() {
    let temp = tempfile::tempdir().expect("directory");
    let [log, new] = ["log.redb", "new.redb"].map(|name| temp.path().join(name));
    write_redb_format_2(&log, &[("my_log", openraft_json(40))], &[]);
    let (code, out, err) = result_of(&raftlog(["compact", text(&log), "--out", text(&new)]));
    assert!(matches!(code, 0 | 3) && out.contains("nothing is gained"), "{code}: {out}{err}");
    assert!(!err.contains("mv "), "{err}");
}

/// A copy would lack the application's other tables, or would be a format 3 file that redb 2 cannot
/// open.
#[test]
fn files_that_only_redb_can_compact_are_refused() {
    let temp = tempfile::tempdir().expect("directory");
    let file = temp.path().join("a.redb");
    for (archive, name) in [
        ("redb-schema", "schema-tuple"),
        ("redb-basic", "redb2-format-v3"),
        ("redb-basic", "upgraded"),
    ] {
        fs::copy(crate::support::redb(archive, name), &file).expect("copied");
        let before = fs::read(&file).expect("read");
        for flags in [&["--in-place"][..], &["--in-place", "--allow-loss", "other-tables"]] {
            let (code, _, err) = result_of(&raftlog([&["compact", text(&file)], flags].concat()));
            assert_eq!(code, 12, "{name}: {err}");
            assert!(err.contains("redb's own compact()") && !err.contains("--allow"), "{err}");
        }
        assert!(fs::read(&file).expect("read") == before);
        assert_eq!(fs::read_dir(temp.path()).expect("directory").count(), 1);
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
    assert!(strace::is_synced_after(&calls, "RENAME_EXCHANGE", "/raft"), "{calls:#?}");
}
