//! Layout files as people save them, and as the scripts take them.

use std::fs;
use std::path::Path;

use super::rules::{FASTLOG, SOURCE, goes_on, logs_in_fastlog};
use super::samples::Sample;
use super::tables::Contents;
use crate::support::{raftlog_in, result_of};

const LAYOUT: &str = include_str!("layouts/unixwal.toml");

fn migrate_with(dir: &Path, layout: &[u8]) -> (i32, String) {
    fs::write(dir.join("raft.layout"), layout).unwrap();
    let flags =
        ["--to", "fastlog", "--redb-layout", "raft.layout", "--other-tables-to", "rest.redb"];
    let (code, out, err) = raftlog_in(dir, &[&["migrate", SOURCE, FASTLOG], &flags[..]].concat());
    (code, out + &err)
}

#[test]
fn a_layout_file_is_read_however_it_was_saved() {
    let sample = Sample::named("unixwal");
    let windows = format!("\u{feff}{}", LAYOUT.replace('\n', "\r\n"));
    let wide = |unit: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(unit).collect();
    for bytes in [windows.clone().into_bytes(), wide(u16::to_le_bytes), wide(u16::to_be_bytes)] {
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
}

#[test]
fn the_scripts_take_a_layout_there_and_back() {
    let (dir, source) = Sample::named("unixwal").unpack();
    let dir = dir.path();
    ["data", "backups"].iter().for_each(|name| fs::create_dir(dir.join(name)).unwrap());
    fs::rename(dir.join(SOURCE), dir.join("data/raft.redb")).unwrap();
    fs::write(dir.join("raft.layout"), LAYOUT).unwrap();
    let binaries = Path::new(env!("CARGO_BIN_EXE_raftlog")).parent().unwrap();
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
