//! Runs the real binary on bad input of every kind. It must report a clear error with the right
//! exit code, leave the source unchanged, and leave no partial target.
#![allow(clippy::print_stdout)]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::case::Case;
use crate::support::{archives, copied_binary, raftlog, raftlog_path, redb, result_of, text};

impl Case {
    fn create(&self, name: &str, bytes: &[u8]) -> PathBuf {
        let path = self.path(name);
        fs::write(&path, bytes).expect("write");
        path
    }

    /// Copies a fixture so that the test can modify it.
    fn copy(&self, archive: &str, name: &str) -> PathBuf {
        self.create(&format!("{name}.redb"), &fs::read(redb(archive, name)).expect("fixture"))
    }

    /// Maps every path under the directory to the file's contents, or to `None` for a directory.
    fn contents(&self) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
        let mut found = BTreeMap::new();
        collect(&self.dir, &mut found);
        found
    }
}

fn collect(dir: &Path, found: &mut BTreeMap<PathBuf, Option<Vec<u8>>>) {
    for file in fs::read_dir(dir).expect("directory") {
        let path = file.expect("name").path();
        if path.is_dir() {
            found.insert(path.clone(), None);
            collect(&path, found);
        } else {
            found.insert(path.clone(), fs::read(&path).ok());
        }
    }
}

/// Runs `inspect`, `verify` and `migrate --to fastlog` on `source`. They must exit with `codes` and
/// change no file. Each must print `message` unless it exits with 0, and must leave stdout empty
/// after an error.
fn check_commands(files: &Case, source: &Path, codes: [i32; 3], message: &str) {
    let before = files.contents();
    let target = files.path("target.fastlog");
    let runs: [Vec<&Path>; 3] = [
        vec![Path::new("inspect"), source],
        vec![Path::new("verify"), source],
        vec![Path::new("migrate"), source, &target, Path::new("--to"), Path::new("fastlog")],
    ];
    for (arguments, expected) in runs.iter().zip(codes) {
        let (code, out, err) = result_of(&raftlog(arguments));
        let shown = format!("{arguments:?}: exit {code}, not {expected}\n{out}\n{err}");
        assert_eq!(code, expected, "{shown}");
        assert!(!err.contains("panicked"), "{shown}");
        let is_error = matches!(code, 10..=15);
        if is_error {
            assert!(out.is_empty(), "{shown}");
            assert!(err.lines().any(|line| line.starts_with("error: ")), "{shown}");
        }
        if code != 0 {
            assert!(out.contains(message) || err.contains(message), "no `{message}` in\n{shown}");
        }
        if target.exists() {
            assert!(matches!(code, 0 | 3), "{shown}");
            fs::remove_dir_all(&target).expect("remove target");
        }
        assert_eq!(files.contents(), before, "files were changed or left behind: {shown}");
    }
}

#[test]
fn paths_without_a_store_are_reported_as_not_found() {
    let files = Case::empty();
    fs::create_dir(files.path("dir")).expect("directory");
    fs::write(files.path("dir/notes.txt"), "nothing here").expect("file");
    let cases = [
        (files.path("missing.redb"), "missing.redb"),
        (files.path("dir"), "notes.txt"),
        (files.create("empty", b""), "empty"),
        (files.create("zeros", &[0; 8192]), "zeros"),
        (files.create("text", b"to whom it may concern\n"), "text"),
        (files.create("short", b"redb"), "short"),
        (files.copy("redb-schema", "not-raft"), "table users"),
        (files.copy("redb-empty", "no-tables"), "table"),
    ];
    for (path, message) in cases {
        check_commands(&files, &path, [10, 10, 10], message);
    }
}

#[test]
fn a_redb_file_without_its_magic_number_is_recognised_by_its_commit_slots() {
    let files = Case::empty();
    let path = files.copy("redb-damaged", "dmg-magic");
    check_commands(&files, &path, [1, 1, 1], "magic number");
}

#[test]
fn unsupported_versions_are_not_reported_as_corrupt() {
    let files = Case::empty();
    let format_1 = files.copy("redb-basic", "format-v1");
    check_commands(&files, &format_1, [15, 15, 15], "not 1");
    let (_, out, err) = result_of(&raftlog(["inspect", text(&format_1), "--json"]));
    let envelope: Value = serde_json::from_str(&out).expect("one object");
    assert_eq!(envelope["error"]["kind"], "unsupported", "{out}");
    assert_eq!(envelope["error"]["causes"], serde_json::json!([]), "{out}");
    assert_eq!(envelope["findings"], serde_json::json!([]), "{out}");
    assert!(err.contains("hint: "), "the hint explains how to upgrade: {err}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_error_for_an_unsupported_database_names_a_tool_that_reads_it() {
    let files = Case::empty();
    let cockroach = files.path("cockroach-mixed");
    let message = "`cockroach debug raft-log";
    archives::unpack("cockroach-mixed", &files.dir);
    check_commands(&files, &cockroach, [15; 3], message);
    // A single file is enough to recognise the database. It can be the options file, the manifest
    // or a table file.
    fs::remove_file(cockroach.join("OPTIONS-000003")).expect("removed");
    check_commands(&files, &cockroach, [15; 3], message);
    fs::remove_file(cockroach.join("MANIFEST-000001")).expect("removed");
    check_commands(&files, &cockroach, [15; 3], message);
    check_commands(&files, &cockroach.join("000005.sst"), [10; 3], "part of a pebble directory");

    // Badger's magic number is at offset 0, and LMDB's is at offset 16.
    for (name, file, bytes, message) in [
        ("badger", "MANIFEST", &b"Bdgr\0\0\0\x08"[..], "`dgraph debug --wal"),
        (
            "lmdb",
            "data.mdb",
            b"\0\0\0\0\0\0\0\0\0\0\x08\0\0\0\0\0\xde\xc0\xef\xbe",
            "`consul-migrate",
        ),
    ] {
        fs::create_dir(files.path(name)).expect("directory");
        fs::write(files.path(name).join(file), bytes).expect("file");
        check_commands(&files, &files.path(name), [15; 3], message);
        let (repair, flag, new) = (Path::new("repair"), Path::new("--out"), files.path("new"));
        let (code, out, err) = result_of(&raftlog([repair, &files.path(name), flag, &new]));
        assert!(code == 15 && err.contains(message), "{code}: {out}{err}");
    }
    // If the directory also contains a supported log, these databases are ignored.
    files.copy("redb-basic", "synth");
    check_commands(&files, &files.dir, [0; 3], "entries");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn logical_damage_is_reported_with_its_finding_code() {
    let cases = [
        ("bad-entry", [1, 1, 1], "R122"),
        ("key-differs", [1, 1, 1], "R120"),
        ("term-down", [1, 1, 1], "R102"),
        ("term-future", [1, 1, 1], "R106"),
        ("conf-short", [1, 1, 1], "R125"),
        ("conf-little", [1, 1, 1], "R125"),
        ("index-zero", [1, 1, 3], "R127"),
        ("tail-bytes", [3, 3, 3], "R124"),
        ("holes", [1, 1, 12], "hole"),
    ];
    for (name, codes, message) in cases {
        let files = Case::empty();
        let path = files.copy("redb-logical", name);
        check_commands(&files, &path, codes, message);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn truncated_redb_files_are_refused_or_found_damaged() {
    let whole = fs::read(redb("redb-twins", "twin-golib-bolt2-novote")).expect("fixture");
    for length in [1, 9, 63, 320, 4095, 4096, 8192, whole.len() / 2, whole.len() - 1] {
        let files = Case::empty();
        let path = files.create("cut.redb", &whole[..length]);
        let before = files.contents();
        for command in ["inspect", "verify"] {
            let (code, out, err) = result_of(&raftlog([Path::new(command), &path]));
            assert!(matches!(code, 1 | 10 | 15), "{command} of {length}: {code}\n{out}\n{err}");
            assert!(!err.contains("panicked"), "{err}");
        }
        let target = files.path("t");
        let (code, out, err) = result_of(&raftlog([
            Path::new("migrate"),
            &path,
            &target,
            Path::new("--to"),
            Path::new("fastlog"),
        ]));
        assert!(matches!(code, 1 | 10 | 15), "migrate of {length}: {code}\n{out}\n{err}");
        assert_eq!(files.contents(), before);
    }
}

#[test]
fn a_flipped_bit_in_a_value_is_reported_with_its_page() {
    let files = Case::empty();
    let path = files.copy("redb-basic", "synth");
    let mut bytes = fs::read(&path).expect("copy");
    let page_with_values = 135_168;
    bytes[page_with_values + 3_000] ^= 0x10;
    fs::write(&path, &bytes).expect("flip");
    check_commands(&files, &path, [1, 1, 1], "R119");
    let (_, out, _) = result_of(&raftlog([Path::new("verify"), Path::new("-v"), &path]));
    assert!(out.contains("bytes 135168-"), "the page is named: {out}");
}

/// Runs `inspect` on `path` as an unprivileged user. Returns `None` if this process is root and
/// `setpriv` is not available to drop privileges.
fn inspect_without_root(
    binary: &Path,
    path: &Path,
    is_root: bool,
) -> Option<(i32, String, String)> {
    let mut command = Command::new(if is_root { Path::new("setpriv") } else { binary });
    if is_root {
        command.args(["--reuid=65534", "--regid=65534", "--clear-groups"]).arg(binary);
    }
    match command.arg("inspect").arg(path).output() {
        Ok(output) => Some(result_of(&output)),
        Err(error) => {
            skipped_tests::skip(&format!("setpriv is needed to drop root privileges ({error})"));
            None
        }
    }
}

#[test]
fn a_file_without_read_permission_is_an_io_error() {
    let files = Case::empty();
    let path = files.copy("redb-basic", "compacted");
    fs::set_permissions(&files.dir, fs::Permissions::from_mode(0o755)).expect("mode");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o000)).expect("mode");
    let binary = copied_binary(&files.dir);
    let is_root = fs::read(&path).is_ok();
    if let Some((code, out, err)) = inspect_without_root(&binary, &path, is_root) {
        assert_eq!(code, 14, "{out}\n{err}");
        assert!(out.is_empty() && err.contains("compacted.redb"), "{err}");
        assert!(err.to_lowercase().contains("permission denied"), "{err}");
    }
}

#[test]
fn the_error_names_the_directory_without_read_permission() {
    let files = Case::empty();
    let unreadable = files.path("member/snap");
    fs::create_dir_all(&unreadable).expect("directory");
    fs::set_permissions(&files.dir, fs::Permissions::from_mode(0o755)).expect("mode");
    let binary = copied_binary(&files.dir);
    let set_mode = |mode| fs::set_permissions(&unreadable, fs::Permissions::from_mode(mode));
    set_mode(0o000).expect("mode");
    let is_root = fs::read_dir(&unreadable).is_ok();
    // With mode 444, the directory can be listed, but nothing in it can be opened.
    for mode in [0o000, 0o444] {
        set_mode(mode).expect("mode");
        if let Some((_, out, err)) = inspect_without_root(&binary, &files.path("member"), is_root) {
            // raftlog looks for `anchor.fastlog` in every directory. The error must not name this
            // file, because it does not exist.
            assert!(!(out + &err).contains("anchor.fastlog"), "{mode:o}: {err}");
            assert!(
                mode != 0 || err.contains(&format!("list {}\n", unreadable.display())),
                "{err}"
            );
        }
    }
}

#[test]
fn a_full_disk_exits_with_14_and_leaves_nothing_behind() {
    for to in ["fastlog", "redb"] {
        let files = Case::empty();
        let source = files.copy("redb-basic", "synth");
        let target = files.path("target");
        let before = files.contents();
        // A file size limit makes a write fail partway through, as a full disk does.
        let script = format!(
            "trap '' XFSZ; ulimit -f 64; exec {} migrate {} {} --to {to}",
            raftlog_path(),
            source.display(),
            target.display()
        );
        let output = Command::new("sh").args(["-c", &script]).output().expect("sh");
        let (code, out, err) = result_of(&output);
        assert_eq!(code, 14, "{out}\n{err}");
        assert!(err.starts_with("error: "), "{err}");
        assert_eq!(files.contents(), before, "{err}");
    }
}

#[test]
fn targets_that_would_overwrite_or_overlap_are_refused() {
    let files = Case::empty();
    let source = files.copy("redb-basic", "compacted");
    let full = files.path("full");
    fs::create_dir(&full).expect("directory");
    fs::write(full.join("precious"), "data").expect("file");
    let taken = files.create("taken.redb", b"precious");
    let cases = [
        (full.as_path(), "fastlog", 12),
        (taken.as_path(), "redb", 12),
        (taken.as_path(), "fastlog", 12),
        (&files.path("no/such/dir/target"), "fastlog", 10),
        (source.as_path(), "redb", 12),
        (&files.dir, "fastlog", 12),
    ];
    let before = files.contents();
    for (target, to, expected) in cases {
        let arguments = [Path::new("migrate"), &source, target, Path::new("--to"), Path::new(to)];
        let (code, out, err) = result_of(&raftlog(arguments));
        assert_eq!(code, expected, "{target:?}\n{out}\n{err}");
        assert!(err.starts_with("error: "), "{err}");
        assert_eq!(files.contents(), before, "{target:?}");
    }
}

#[test]
fn a_target_inside_its_own_source_is_refused() {
    let files = Case::empty();
    let redb = files.copy("redb-basic", "compacted");
    let source = files.path("source.fastlog");
    let made = raftlog([Path::new("migrate"), &redb, &source, "--to".as_ref(), "fastlog".as_ref()]);
    assert_eq!(result_of(&made).0, 0, "{:?}", result_of(&made));
    let before = files.contents();
    let inside = source.join("inside.redb");
    let output =
        raftlog([Path::new("migrate"), &source, &inside, "--to".as_ref(), "redb".as_ref()]);
    assert_eq!(result_of(&output).0, 12, "{:?}", result_of(&output));
    let archive = source.join("backup.tar.gz");
    let output = raftlog([Path::new("backup"), &source, &archive]);
    assert_eq!(result_of(&output).0, 12, "{:?}", result_of(&output));
    assert_eq!(files.contents(), before);
}

#[test]
fn inspect_prints_no_items_for_a_missing_group() {
    let source = redb("redb-twins", "twin-dkron-single");
    for items in ["--entries", "--records"] {
        for form in ["text", "csv"] {
            let arguments = ["inspect", text(&source), items, "--group", "nope", "--format", form];
            let (code, stdout, stderr) = result_of(&raftlog(arguments));
            assert_eq!((code, stdout.as_str()), (10, ""), "{items} {form}: {stderr}");
        }
        let arguments = ["inspect", text(&source), items, "--group", "nope", "--json"];
        let (code, stdout, _) = result_of(&raftlog(arguments));
        let lines: Vec<Value> =
            stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        assert_eq!((code, lines.len()), (10, 2), "{stdout}");
        assert_eq!(lines[0]["format"], "redb");
        assert_eq!(lines[1]["error"]["kind"], "no-such-group");
    }
}

#[test]
fn a_missing_path_gives_a_hint_to_list_its_directory() {
    let dir = tempfile::tempdir().expect("a directory");
    let missing = dir.path().join("missing");
    let (code, _, stderr) = result_of(&raftlog(["inspect", text(&missing)]));
    assert_eq!(code, 10);
    assert!(stderr.contains(&format!("hint: ls -la {}\n", dir.path().display())), "{stderr}");
}
