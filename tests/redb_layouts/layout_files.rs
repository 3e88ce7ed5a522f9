//! Layout files as people save them, and as the scripts take them.

use std::fs;
use std::path::Path;

use data_encoding::HEXLOWER;
use raftlog::fastlog::{AppliedAndSynced, Batch};
use raftlog::model::{GroupId, LogId, LogIndex, Term};
use tempfile::TempDir;

use super::own_store;
use super::rules::{FASTLOG, SOURCE, goes_on, logs_in_fastlog, named};
use super::samples::Sample;
use super::tables::Contents;
use crate::support::archives::unpack;
use crate::support::{raftlog_in, raftlog_path, result_of};

const LAYOUT: &str = include_str!("layouts/unixwal.toml");

fn migrate_with(dir: &Path, layout: &[u8]) -> (i32, String) {
    fs::write(dir.join("raft.layout"), layout).unwrap();
    let flags =
        ["--to", "fastlog", "--redb-layout", "raft.layout", "--other-tables-to", "rest.redb"];
    let (code, out, err) = raftlog_in(dir, &[&["migrate", SOURCE, FASTLOG], &flags[..]].concat());
    (code, out + &err)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_layout_file_is_read_however_it_was_saved() {
    let sample = Sample::named("unixwal");
    let windows = format!("\u{feff}{}", LAYOUT.replace('\n', "\r\n"));
    let wide = |unit: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(unit).collect();
    let windows_1252 =
        [b"# gepr\xfcft \x96 \x80\n", LAYOUT.as_bytes(), b"# \"J\xfcrgen\""].concat();
    for bytes in
        [windows_1252, windows.clone().into_bytes(), wide(u16::to_le_bytes), wide(u16::to_be_bytes)]
    {
        let (dir, _) = sample.unpack();
        let (code, output) = migrate_with(dir.path(), &bytes);
        assert_eq!(code, 0, "{output}");
        assert_eq!(logs_in_fastlog(dir.path()), sample.truth);
    }
}

#[test]
fn a_file_that_is_no_layout_is_refused_with_its_cause() {
    let (dir, _) = Sample::named("unixwal").unpack();
    for (contents, cause) in [
        (String::new(), "an empty file"),
        (LAYOUT.replace("version = 1", "version = 2"), "found 2"),
        (LAYOUT.replace("current_term =", "curent_term ="), "curent_term"),
        ("#".repeat(2 << 20), "at most 1 MiB"),
    ] {
        let (code, output) = migrate_with(dir.path(), contents.as_bytes());
        assert!(code == 2 && output.contains(cause), "{code}: {output}");
    }
    let in_windows_1252 = [LAYOUT.as_bytes(), b"[[record]]\ntable = \"gr\xf6\xdfe\"\n"].concat();
    let (code, output) = migrate_with(dir.path(), &in_windows_1252);
    assert!(code == 2 && output.contains("another encoding"), "{code}: {output}");
}

#[test]
fn an_error_in_a_layout_file_has_its_line_and_stays_short() {
    let (dir, _) = Sample::named("unixwal").unpack();
    let huge = "x y".repeat(14_000);
    for (old, new, hint) in [
        ("current_term =", b"curent_term =".to_vec(), "did you mean current_term"),
        ("[log]", b"[lgo]".to_vec(), "did you mean log"),
        ("current_term =", b"vote_term = 7 #".to_vec(), ""),
        ("current_term =", format!("current_term = \"{huge}\" #").into(), ""),
        ("current_term =", format!("\"{huge}\" =").into(), ""),
        ("current_term =", b"current_term = \"#\xfc\" #".to_vec(), "UTF-8"),
        ("\nterm =", format!("\ncodec = \"{huge}\"\nterm =").into(), "--redb-codec"),
    ] {
        let (before, after) = LAYOUT.split_once(old).unwrap();
        let line = before.matches('\n').count() + usize::from(old.starts_with('\n')) + 1;
        let (code, output) =
            migrate_with(dir.path(), &[before.as_bytes(), &new, after.as_bytes()].concat());
        assert!(code == 2 && output.len() < 1_000, "{code}: {output}");
        assert!(
            output.contains(&format!("line {line} ")) && output.contains(hint),
            "{line}: {output}"
        );
    }
}

#[test]
fn a_huge_name_that_is_not_in_the_log_is_shortened() {
    let (dir, _) = Sample::named("unixwal").unpack();
    for key in ["\ntable =", "\nkey ="] {
        let layout = LAYOUT.replacen(key, &format!("{key} \"{}\" #", "x".repeat(40_000)), 1);
        let (code, output) = migrate_with(dir.path(), layout.as_bytes());
        assert!(code == 12 && output.len() < 1_000, "{code}: {output}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_scripts_take_a_layout_there_and_back() {
    let (dir, source) = Sample::named("unixwal").unpack();
    let dir = dir.path();
    ["data", "backups"].iter().for_each(|name| fs::create_dir(dir.join(name)).unwrap());
    fs::rename(dir.join(SOURCE), dir.join("data/raft.redb")).unwrap();
    fs::write(dir.join("raft.layout"), LAYOUT).unwrap();
    let binaries = Path::new(raftlog_path()).parent().unwrap();
    for script in ["to-fastlog.sh", "to-redb.sh"] {
        let mut shell = crate::support::shell("sh");
        shell.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/scripts").join(script));
        shell.env("PATH", format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap()));
        shell.envs([("DATA", "data"), ("LOG", "data/raft.redb"), ("BACKUPS", "backups")]);
        shell.envs([("STATE", "data/state.redb"), ("LAYOUT", "raft.layout")]);
        let (code, out, err) = result_of(&shell.current_dir(dir).output().unwrap());
        assert_eq!(code, 0, "{script}\n{out}{err}");
        goes_on(dir, "verify backups/node.tar.gz");
    }
    source.assert_same(&Contents::read(&dir.join("data/raft.redb"), &source.own_types()));
}

const NODE: &str = "019ff3b2c90676eea03f59718b9b5d03";

/// A node that has not purged, and the layout that was written for a node that has.
fn unpurged_node() -> (TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    unpack("layout-of-another-node", dir.path());
    let layout = fs::read_to_string(dir.path().join("raft.layout")).unwrap();
    (dir, layout)
}

fn convert_with(dir: &Path, layout: &str, flags: &[&str]) -> i32 {
    fs::write(dir.join("raft.layout"), layout).unwrap();
    let command = ["migrate", SOURCE, FASTLOG, "--to", "fastlog", "--redb-layout", "raft.layout"];
    raftlog_in(dir, &[&command, flags].concat()).0
}

fn without_lines(layout: &str, prefix: &str) -> String {
    layout.lines().filter(|line| !line.starts_with(prefix)).collect::<Vec<_>>().join("\n")
}

#[test]
fn one_layout_file_serves_a_node_whose_option_is_absent() {
    let (_, plain) = unpurged_node();
    let counted = without_lines(&plain, "purged").replace("some", "some 3");
    for layout in [plain, counted] {
        let (dir, _) = unpurged_node();
        assert_eq!(convert_with(dir.path(), &layout, &[]), 0, "{layout}");
        let log = &logs_in_fastlog(dir.path())[&GroupId::Unnamed];
        let vote = named(HEXLOWER.decode(NODE.as_bytes()).unwrap());
        assert_eq!((log.current_term, &log.vote), (Some(7), &Some(vote)));
        goes_on(dir.path(), "verify purged-node.redb --redb-layout raft.layout");
    }
}

#[test]
fn a_rollback_writes_an_option_that_was_absent() {
    let (dir, layout) = unpurged_node();
    assert_eq!(convert_with(dir.path(), &layout, &[]), 0);
    let (log, group) = own_store::open_copy(&dir.path().join(FASTLOG)).unwrap();
    let (mut batch, purged) = (Batch::new(), LogId { index: LogIndex(300), term: Term(7) });
    batch.compact(group, purged, AppliedAndSynced::through(purged.index));
    log.write(batch).unwrap();
    log.close().unwrap();
    goes_on(dir.path(), &format!("migrate {FASTLOG} back.redb --to redb"));

    type Id = Option<(u64, Vec<u8>, u64)>;
    let back = Contents::read(&dir.path().join("back.redb"), &[]);
    let record = back.tables["raft_meta"].rows.values().next().unwrap();
    type Vote = Option<(u64, Vec<u8>, bool)>;
    let found: (Id, Id, Vote) = postcard::from_bytes(record).unwrap();
    let node = || HEXLOWER.decode(NODE.as_bytes()).unwrap();
    assert_eq!(found, (Some((7, node(), 300)), Some((7, node(), 338)), Some((7, node(), true))));
}

#[test]
fn a_layout_that_cannot_reach_the_vote_is_refused() {
    let (_, layout) = unpurged_node();
    // Nothing shows where the first Option ends.
    let unlisted = without_lines(&without_lines(&layout, "purged"), "commit");
    // The absent purge mark is taken for the vote.
    let misplaced = without_lines(&without_lines(&unlisted, "current_term"), "granted");
    let misplaced = without_lines(&misplaced, "vote")
        + "\ncurrent_term = \"some, varint\"\nvote = \"some, varint, text varint\"";
    for layout in [unlisted, misplaced] {
        let (dir, _) = unpurged_node();
        assert_eq!(convert_with(dir.path(), &layout, &[]), 12, "{layout}");
        assert!(!dir.path().join(FASTLOG).exists());
        assert_eq!(convert_with(dir.path(), &layout, &["--allow-loss", "term"]), 3, "{layout}");
    }
}
