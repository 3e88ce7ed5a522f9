//! Compares raftlog with the Go packages that etcd itself uses for its log. On bundled and
//! generated logs, both must return the same records and entries. The packages must also be able to
//! append to repaired logs, and raftlog must respect their lock on an open log.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::support::etcd::{
    ALL, BASIC, Frame, TORN, WRITTEN_BY_WAL_PACKAGE, contents, frames, unpack,
};
use crate::support::go::{go, interop_etcd, output_of};
use crate::support::{inspect_entries, raftlog, result_of, text};

/// The kinds of logs that `tests/helpers/interop-etcd` generates.
const SHAPES: [&str; 7] =
    ["segments", "overwrite", "snapshots", "installed", "purged", "torn", "mixed"];
/// How many logs of each shape are generated.
const SEEDS: u64 = 6;
/// etcd's record type for an entry.
const ENTRY: u8 = 2;

fn parse_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
}

/// Runs raftlog, which must exit with one of `codes`. Returns its output. Exit code 3 means that
/// the last write was interrupted.
fn run(codes: &[i32], arguments: &[&str]) -> String {
    let (code, out, err) = result_of(&raftlog(arguments));
    assert!(codes.contains(&code), "{code} of {arguments:?}: {out}{err}");
    out
}

/// The entries as raftlog reads them, in the Go program's output format.
fn entries(dir: &Path) -> Vec<Value> {
    let all = inspect_entries(dir, &["--payload", "hex"], &[0, 3]).into_iter();
    let entry = |line: Value| {
        json!({
            "index": line["index"], "term": line["term"], "type": line["kind_code"],
            "data": line["data_hex"],
        })
    };
    all.map(entry).collect()
}

/// The starting snapshot, the node and cluster ids, and the HardState, as raftlog reads them.
fn state(dir: &Path) -> Value {
    let report = run(&[0, 3], &["inspect", "--state", "--json", text(dir)]);
    let report: Value = serde_json::from_str(&report).expect("JSON");
    let group = &report["result"]["groups"][0];
    let (hard, snapshot) = (&group["hard_state"], &group["snapshot"]);
    let number = |value: &Value| value.as_u64().unwrap_or_default();
    let vote = hard["vote"]["candidate"].as_str().map(|id| id.parse().expect("a number"));
    let ids = ["etcd.node_id", "etcd.cluster_id"].map(|key| {
        let hex = group["stable"][key]["hex"].as_str().expect("hex");
        u64::from_str_radix(hex, 16).expect("a number")
    });
    json!({
        "start": [number(&snapshot["index"]), number(&snapshot["term"])],
        "ids": ids,
        "state": [number(&hard["term"]), vote.unwrap_or(0u64), number(&hard["commit"])],
    })
}

/// Converts the Go program's first output line to the format of [`state`], decoding the ids from
/// its `metadata` field.
fn state_from_go(line: &Value) -> Value {
    let metadata = line["metadata"].as_str().expect("hex").as_bytes();
    let metadata = data_encoding::HEXLOWER.decode(metadata).expect("hex");
    let mut rest = metadata.as_slice();
    // In protobuf, a tag comes before each number.
    let ids = [8, 16].map(|tag| {
        assert_eq!(rest.first(), Some(&tag));
        let (mut id, mut shift) = (0u64, 0);
        loop {
            rest = &rest[1..];
            id |= u64::from(rest[0] & 0x7f) << shift;
            shift += 7;
            if rest[0] & 0x80 == 0 {
                rest = &rest[1..];
                return id;
            }
        }
    });
    json!({ "start": line["start"], "ids": ids, "state": line["state"] })
}

/// The complete records as raftlog reads them, in the Go program's output format.
fn records(dir: &Path) -> Vec<Value> {
    let arguments = ["inspect", "--records", "--format", "jsonl", text(dir)];
    let all =
        parse_lines(&run(&[0, 3], &arguments)).into_iter().filter(|line| line["type"] == "record");
    let record = |line: Value| {
        let kind = line["record_kind"].as_str().expect("a kind").to_owned();
        let number = match kind.split(',').next() {
            Some("metadata") => 1,
            Some("entry") => 2,
            Some("state") => 3,
            Some("checksum") => 4,
            Some("snapshot marker") => 5,
            _ => return None,
        };
        // The first record of a log only starts the chain of checksums.
        let starts_chain = number == 4 && line["checksum"] == "none";
        if !starts_chain {
            assert_eq!(line["checksum"], "ok", "{line}");
        }
        let file = Path::new(line["place"]["file"].as_str().expect("a file"));
        Some(json!({
            "file": file.file_name().expect("a name").to_string_lossy(),
            "at": line["place"]["offset_bytes"], "len": line["place"]["len_bytes"],
            "type": number, "index": line["first_index"],
        }))
    };
    all.filter_map(record).collect()
}

/// Asserts that raftlog and etcd's packages read the same log, and that neither changes any byte.
fn assert_same_log(program: &Path, dir: &Path, case: &str) {
    let before = contents(dir);
    let dump = output_of(program, &["dump", text(dir)]);
    let report = run(&[0, 3], &["verify", "--json", text(dir)]);
    let expected = parse_lines(&dump);
    assert_eq!(state(dir), state_from_go(&expected[0]), "{case}: {report}");
    assert_same_lines(&entries(dir), &expected[1..], case);
    let expected = parse_lines(&output_of(program, &["records", text(dir)]));
    assert_same_lines(&records(dir), &expected, case);
    assert_eq!(output_of(program, &["dump", text(dir)]), dump, "{case}: after verify");
    assert!(contents(dir) == before, "{case}: a byte was changed");
}

/// Compares line by line, so that a failure shows only the first difference.
fn assert_same_lines(lines: &[Value], expected: &[Value], case: &str) {
    assert_eq!(lines.len(), expected.len(), "{case}");
    for (line, expected) in lines.iter().zip(expected) {
        assert_eq!(line, expected, "{case}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raftlog_and_etcd_agree_on_every_bundled_log() {
    let Some(program) = interop_etcd() else { return };
    for archive in ALL {
        // The packages rename files that they consider broken, so they get a copy.
        let dir = tempfile::tempdir().expect("directory");
        unpack(archive, dir.path());
        assert_same_log(program, &dir.path().join(archive), archive);
    }
}

/// Generates a log. The same shape and seed always give the same log.
fn generate(program: &Path, shape: &str, seed: u64, temp: &Path) -> PathBuf {
    let dir = temp.join(format!("{shape}-{seed}"));
    output_of(program, &["seed", shape, &seed.to_string(), text(&dir)]);
    dir
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raftlog_and_etcd_agree_on_generated_logs() {
    let Some(program) = interop_etcd() else { return };
    let temp = tempfile::tempdir().expect("directory");
    for shape in SHAPES {
        for seed in 1..=SEEDS {
            let dir = generate(program, shape, seed, temp.path());
            let is_interrupted = ["torn", "mixed"].contains(&shape);
            run(&[if is_interrupted { 3 } else { 0 }], &["verify", "--json", text(&dir)]);
            assert_same_log(program, &dir, &format!("{shape} {seed}"));
        }
    }
}

/// Lets etcd's packages read a log, repair it if its last write was interrupted, and append an
/// entry. Asserts that they read `expected`, and that they repair the log if and only if
/// `needs_repair`.
fn append(program: &Path, dir: &Path, expected: &[Value], needs_repair: bool) {
    let lines = parse_lines(&output_of(program, &["append", text(dir)]));
    let [_state, entries @ .., end] = &lines[..] else { panic!("{lines:?}") };
    assert_eq!((entries, &end["repaired"]), (expected, &json!(needs_repair)), "{}", dir.display());
}

/// Appends to a log that raftlog repaired. The packages must find nothing more to repair. Then
/// raftlog reads the log.
fn assert_can_continue(program: &Path, dir: &Path, expected: &[Value]) {
    append(program, dir, expected, false);
    run(&[0], &["verify", text(dir)]);
    let longer = entries(dir);
    assert_eq!(longer.len(), expected.len() + 1, "{}", dir.display());
    assert_eq!(&longer[..expected.len()], expected, "{}", dir.display());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcd_opens_a_repaired_log_and_appends_to_it() {
    let Some(program) = interop_etcd() else { return };
    let temp = tempfile::tempdir().expect("directory");
    unpack(TORN, temp.path());
    let mut interrupted = vec![temp.path().join(TORN)];
    interrupted.extend((1..=SEEDS).map(|seed| generate(program, "torn", seed, temp.path())));
    for (number, dir) in interrupted.iter().enumerate() {
        let out = temp.path().join(format!("torn.{number}"));
        // A file that has lost its reserved space was cut, and more may have followed.
        let (_, newest) = contents(&dir.join("member/wal")).pop().expect("a segment");
        let code = if newest.ends_with(&[0; 512]) { 3 } else { 4 };
        run(&[code], &["repair", text(dir), "--out", text(&out)]);
        let complete = entries(dir);
        assert_eq!(entries(&out), complete, "{dir:?}");
        assert_can_continue(program, &out, &complete);
        // The packages' own repair of the source gives the same result.
        append(program, dir, &complete, true);
    }
    // Each seed picks a segment, then removes it or damages an entry halfway through it.
    for seed in 1..=SEEDS {
        let dir = generate(program, "segments", seed, temp.path());
        let wal = dir.join("member/wal");
        let all = entries(&dir);
        let segments = contents(&wal);
        let number = (seed as usize) % segments.len();
        let (name, bytes) = &segments[number];
        if seed % 3 == 0 && number > 0 {
            fs::remove_file(name).expect("removed");
        } else {
            // Choose a short entry. In a long one, a sector of zeros could look like an interrupted
            // write.
            let is_short = |frame: &Frame| frame.kind == ENTRY && frame.data.len() < 300;
            let short: Vec<Frame> = frames(bytes).into_iter().filter(is_short).collect();
            let mut bytes = bytes.clone();
            let at = short[short.len() / 2].data_at;
            [at + 3, at + 5].into_iter().for_each(|at| bytes[at] ^= 0x40);
            fs::write(name, bytes).expect("written");
        }
        assert_ne!(result_of(&go(program, &["append", text(&dir)])).0, 0, "etcd refuses it");
        let out = temp.path().join(format!("middle.{seed}"));
        run(&[4], &["repair", text(&dir), "--out", text(&out)]);
        let saved = entries(&out);
        assert!(saved.len() < all.len() && !saved.is_empty(), "{seed}: {}", saved.len());
        assert_eq!(saved, all[..saved.len()], "{seed}");
        assert_can_continue(program, &out, &saved);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_that_etcd_has_open_is_locked() {
    let Some(program) = interop_etcd() else { return };
    let dir = tempfile::tempdir().expect("directory");
    for archive in [BASIC, WRITTEN_BY_WAL_PACKAGE] {
        unpack(archive, dir.path());
        let log = dir.path().join(archive);
        let mut holder = Command::new(program)
            .args(["hold", text(&log)])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("started");
        let mut line = String::new();
        let output = holder.stdout.take().expect("piped");
        BufReader::new(output).read_line(&mut line).expect("read");
        assert_eq!(line.trim(), "\"holding\"");
        let target = dir.path().join("target");
        for arguments in [
            vec!["verify", text(&log)],
            vec!["inspect", text(&log)],
            vec!["migrate", text(&log), text(&target), "--to", "fastlog"],
            vec!["repair", text(&log), "--out", text(&target)],
            vec!["backup", text(&log), text(&target)],
        ] {
            let (code, out, err) = result_of(&raftlog(&arguments));
            assert_eq!((code, out.as_str()), (11, ""), "{arguments:?}: {err}");
            let pid = holder.id().to_string();
            assert!(err.contains("in use") && err.contains(&pid), "{arguments:?}: {err}");
        }
        drop(holder.stdin.take());
        assert!(holder.wait().expect("ended").success());
        assert!(!target.exists());
        run(&[0], &["verify", text(&log)]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcd_starts_from_its_snapshot_if_the_repaired_log_lacks_its_beginning() {
    let Some(program) = interop_etcd() else { return };
    let mut started = 0;
    for seed in 0..8 {
        let dir = tempfile::tempdir().expect("directory");
        let data = dir.path().join("data");
        output_of(program, &["seed", "snapshots", &seed.to_string(), text(&data)]);
        let before = output_of(program, &["dump", text(&data)]);
        let wal = data.join("member").join("wal");
        let mut segments: Vec<PathBuf> = contents(&wal).into_iter().map(|(path, _)| path).collect();
        segments.retain(|path| path.extension().is_some_and(|suffix| suffix == "wal"));
        let mut bytes = fs::read(&segments[0]).expect("read");
        let first = frames(&bytes).into_iter().find(|frame| frame.kind == ENTRY).expect("an entry");
        [1, 3].into_iter().for_each(|at| bytes[first.data_at + at] ^= 4);
        fs::write(&segments[0], bytes).expect("written");
        let target = dir.path().join("repaired");
        let repair = ["repair", "--json", text(&data), "--out", text(&target)];
        let (code, out, err) = result_of(&raftlog(repair));
        if code == 1 {
            // All entries that a node would read are in the damaged segment.
            continue;
        }
        let report: Value = serde_json::from_str(&out).expect("JSON");
        // The exit code is 3 if the snapshot covers all damage.
        assert!([3, 4].contains(&code), "{code}: {err}");
        assert_eq!(report["result"]["covered_by_snapshot"], true, "{err}");
        started += 1;
        fs::remove_dir_all(&wal).expect("removed");
        fs::rename(&target, &wal).expect("renamed");
        run(&[0], &["verify", text(&data)]);
        // A server reads the same log as before, and can append to it.
        assert_eq!(output_of(program, &["dump", text(&data)]), before, "seed {seed}");
        output_of(program, &["append", text(&data)]);
        run(&[0], &["verify", text(&data)]);
    }
    assert!(started > 2, "{started} of 8");
}
