//! Runs the real binary on BoltDB files written by hashicorp/raft-boltdb. Each bundled file comes
//! with a dump of its contents as raft-boltdb reads them. raftlog must read the same value in every
//! field, even after converting the file to other formats.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::support::opening::open;
use data_encoding::{BASE64, HEXLOWER};
use raftlog::model::{GroupId, IndexRange};
use raftlog::store::{HeadPiece, Level, OpenOptions};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::support::archives::unpack;
use crate::support::bolt::{DUMPED, Dump, dump, file};
use crate::support::{is_tested, json, quick_or_ci, raftlog, result_of, succeed, text};

/// Normalises a dumped entry for comparison. Dumps from different raft-boltdb versions have
/// different fields.
fn normalize_dumped(line: &Value) -> Value {
    // Indexed by the number that hashicorp/raft assigns to each kind.
    let kinds = ["command", "noop", "add-peer", "remove-peer", "barrier", "configuration"];
    let kind = match (&line["type"], &line["kind"]) {
        (Value::Number(number), _) | (_, Value::Number(number)) => number.as_u64(),
        (_, Value::String(name)) => kinds.iter().position(|k| k == name).map(|n| n as u64),
        other => panic!("{other:?}"),
    };
    let bytes = |hex_field: &str, base64_field: &str| match (&line[hex_field], &line[base64_field])
    {
        (Value::String(hex), _) => HEXLOWER.decode(hex.as_bytes()).expect("hex"),
        (_, Value::String(text)) => BASE64.decode(text.as_bytes()).expect("base64"),
        _ => Vec::new(),
    };
    let digest = match &line["data_sha256"] {
        Value::String(digest) => digest.clone(),
        _ => HEXLOWER.encode(&Sha256::digest(bytes("data_hex", "data"))),
    };
    // Go represents an unset time as the year 1.
    let time = line["appended_at"].as_str().filter(|time| !time.starts_with("0001-"));
    serde_json::json!({
        "index": line["index"],
        "term": line["term"],
        "kind": kind.expect("a kind"),
        "data_sha256": digest,
        "extensions": HEXLOWER.encode(&bytes("ext_hex", "extensions")),
        "appended_at_ns": time.map(nanoseconds),
    })
}

fn nanoseconds(time: &str) -> String {
    // Some dumps have a UTC offset with seconds, which no standard allows.
    let (time, offset_seconds) = match time.strip_suffix("+01:00:17") {
        Some(rest) => (format!("{rest}+01:00"), 17),
        None => (time.to_owned(), 0),
    };
    let time: jiff::Timestamp = time.parse().unwrap_or_else(|error| panic!("{time}: {error}"));
    (time.as_nanosecond() - offset_seconds * 1_000_000_000).to_string()
}

/// Like [`normalize_dumped`], but for an entry printed by `inspect --entries --payload hex`.
fn normalize_inspected(line: &Value) -> Value {
    let hex = |name: &str| line[name].as_str().unwrap_or_default().to_owned();
    let data = HEXLOWER.decode(hex("data_hex").as_bytes()).expect("hex");
    serde_json::json!({
        "index": line["index"],
        "term": line["term"],
        "kind": line["kind_code"],
        "data_sha256": HEXLOWER.encode(&Sha256::digest(data)),
        "extensions": hex("extensions_hex"),
        "appended_at_ns": line["appended_at"].as_str().map(nanoseconds),
    })
}

/// The stable keys and the entries that `inspect` prints. Stable keys, such as `CurrentTerm`, are
/// the key-value state that is stored with the log.
fn inspect(path: &Path) -> Dump {
    let arguments = ["inspect", text(path), "--entries", "--payload", "hex", "--format", "jsonl"];
    let lines: Vec<Value> =
        succeed(&arguments).lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let entries = lines.into_iter().filter(|line| line["type"] == "entry").collect();
    let state = json(0, &["inspect", text(path), "--state", "--json"]);
    let mut stable = BTreeMap::new();
    for (key, value) in state["result"]["groups"][0]["stable"].as_object().expect("stable keys") {
        stable.insert(key.clone(), value["hex"].as_str().expect("hex").to_owned());
    }
    Dump { stable, entries }
}

fn assert_equals_dump(path: &Path, expected: &Dump, name: &str) {
    let found = inspect(path);
    assert_eq!(found.stable, expected.stable, "{name}");
    assert_eq!(found.entries.len(), expected.entries.len(), "{name}: number of entries");
    for (found, expected) in found.entries.iter().zip(&expected.entries) {
        assert_eq!(normalize_inspected(found), normalize_dumped(expected), "{name}");
    }
}

#[test]
fn raftlog_reads_the_same_as_raft_boltdb() {
    let dir = tempfile::tempdir().expect("directory");
    for bundled in DUMPED.iter().filter(|one| is_tested(one.fixture)) {
        let path = file(bundled, dir.path());
        let before = std::fs::read(&path).expect("file");
        let expected = dump(bundled);
        assert!(!expected.stable.is_empty(), "{}: no dump", bundled.file);
        assert_equals_dump(&path, &expected, bundled.file);
        succeed(&["verify", "--strict", text(&path)]);
        assert_eq!(std::fs::read(&path).expect("file"), before, "{} was changed", bundled.file);
    }
}

#[test]
fn conversions_to_fastlog_and_redb_lose_nothing() {
    let dir = tempfile::tempdir().expect("directory");
    let files = DUMPED.iter().enumerate().filter(|(_, one)| is_tested(one.fixture));
    for (number, bundled) in files.step_by(quick_or_ci(3, 1)) {
        let path = file(bundled, dir.path());
        let expected = dump(bundled);
        for to in ["fastlog", "redb"] {
            let target = dir.path().join(format!("{number}.{to}"));
            succeed(&["migrate", text(&path), text(&target), "--to", to]);
            succeed(&["diff", text(&path), text(&target)]);
            assert_equals_dump(&target, &expected, bundled.file);
        }
    }
}

#[test]
fn conversions_to_boltdb_lose_nothing_and_need_no_more_space() {
    let dir = tempfile::tempdir().expect("directory");
    let files = DUMPED.iter().enumerate().filter(|(_, one)| is_tested(one.fixture));
    for (number, bundled) in files.step_by(quick_or_ci(3, 1)) {
        let path = file(bundled, dir.path());
        let expected = dump(bundled);
        let fastlog = dir.path().join(format!("{number}.fl"));
        succeed(&["migrate", text(&path), text(&fastlog), "--to", "fastlog"]);
        for (from, name) in [(&fastlog, "from-fastlog"), (&path, "from-boltdb")] {
            let target = dir.path().join(format!("{number}.{name}.db"));
            succeed(&["migrate", text(from), text(&target), "--to", "boltdb"]);
            assert_equals_dump(&target, &expected, bundled.file);
            succeed(&["verify", "--strict", text(&target)]);
            let out = succeed(&["diff", text(&path), text(&target)]);
            assert!(out.contains("identical"), "{out}");
            let sizes = [&path, &target].map(|path| std::fs::metadata(path).expect("file").len());
            assert!(sizes[1] <= sizes[0], "{}: {} became {}", bundled.file, sizes[0], sizes[1]);
        }
        // Both files are written from the same entries, so they must be byte-identical.
        let [first, second] = ["from-fastlog", "from-boltdb"].map(|name| {
            std::fs::read(dir.path().join(format!("{number}.{name}.db"))).expect("file")
        });
        assert!(first == second, "{}: the two conversions differ", bundled.file);
    }
}

/// Returns the path of the only BoltDB file in `fixture`.
fn bundled_file(fixture: &str, dir: &Path) -> PathBuf {
    let bundled = DUMPED.iter().find(|one| one.fixture == fixture).expect("a fixture");
    file(bundled, dir)
}

/// The first byte of the append time in each encoded entry. In these files, times in the old form
/// (`migrate --time-form old`) start with `0xaf`, the msgpack marker for a 15-byte string.
fn first_bytes_of_times(path: &Path) -> Vec<u8> {
    let name = b"AppendedAt";
    let first_byte = |value: &Vec<u8>| {
        let at = value.windows(name.len()).position(|found| found == name)?;
        value.get(at + name.len()).copied()
    };
    values(path).iter().filter_map(first_byte).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_append_time_form_is_reported_and_is_only_changed_on_request() {
    let dir = tempfile::tempdir().expect("directory");
    let [dkron, nomad] = ["dkron-single", "nomad-bolt"].map(|name| bundled_file(name, dir.path()));
    let cases = [(&dkron, "old", "new"), (&nomad, "new", "old")];
    for (number, (path, original, other)) in cases.into_iter().enumerate() {
        let kept = dir.path().join(format!("{number}.kept"));
        let out = succeed(&["migrate", text(path), text(&kept), "--to", "boltdb"]);
        assert!(out.contains(&format!("in the {original} form")), "{out}");
        assert_eq!(first_bytes_of_times(&kept), first_bytes_of_times(path));
        let converted = dir.path().join(format!("{number}.converted"));
        let to = ["--to", "boltdb", "--time-form", other];
        let out = succeed(&[&["migrate", text(path), text(&converted)], &to[..]].concat());
        assert!(out.contains(&format!("in the {other} form")), "{out}");
        let bytes = first_bytes_of_times(&converted);
        assert!(!bytes.is_empty(), "no times");
        assert!(bytes.iter().all(|byte| (*byte == 0xaf) == (other == "old")), "{bytes:x?}");
        // Both forms express the same times.
        let out = succeed(&["diff", text(path), text(&converted)]);
        assert!(out.contains("identical"), "{out}");
    }
}

#[test]
fn a_time_form_that_the_server_cannot_read_is_refused_unless_requested() {
    let dir = tempfile::tempdir().expect("directory");
    let dkron = bundled_file("dkron-single", dir.path());
    unpack("openbao-raft", dir.path());
    // Put a log with old append times into an OpenBao data directory. OpenBao would hang silently
    // on such times.
    let inside = dir.path().join("openbao-raft/raft/raft.db");
    std::fs::copy(&dkron, &inside).expect("copy");
    let target = dir.path().join("target.db");
    // The rest of the data directory belongs to a different log. Accept the resulting findings.
    let accepted = ["--accept", "R106,R108"];
    let arguments =
        [&["migrate", text(&inside), text(&target), "--to", "boltdb"], &accepted[..]].concat();
    let (code, _, err) = result_of(&raftlog(arguments.clone()));
    assert_eq!(code, 12, "{err}");
    assert!(err.contains("old form") && err.contains("--time-form new"), "{err}");
    assert!(!target.exists());
    succeed(&[&arguments[..], &["--time-form", "old"]].concat());
    let (code, _, err) =
        result_of(&raftlog(["migrate", text(&dkron), "x", "--to", "redb", "--time-form", "old"]));
    assert_eq!(code, 2, "{err}");
}

/// The encoded entries, read from the file at the offsets that `inspect` prints.
fn values(path: &Path) -> Vec<Vec<u8>> {
    let bytes = std::fs::read(path).expect("file");
    let value = |line: &Value| {
        let at = line["place"]["offset_bytes"].as_u64().expect("offset") as usize;
        bytes[at..at + line["place"]["len_bytes"].as_u64().expect("length") as usize].to_vec()
    };
    inspect(path).entries.iter().map(value).collect()
}

#[test]
fn encoded_entries_are_unchanged_after_a_round_trip() {
    let dir = tempfile::tempdir().expect("directory");
    unpack("small", dir.path());
    let small = ["v1.db", "v2.db", "fresh.db"].map(|name| dir.path().join(name));
    let files = DUMPED
        .iter()
        .filter(|one| is_tested(one.fixture))
        .map(|bundled| file(bundled, dir.path()))
        .chain(small);
    for (number, path) in files.enumerate().step_by(quick_or_ci(3, 1)) {
        for format in ["redb", "fastlog"] {
            let between = dir.path().join(format!("{number}.{format}"));
            succeed(&["migrate", text(&path), text(&between), "--to", format]);
            let target = dir.path().join(format!("{number}.{format}.db"));
            succeed(&["migrate", text(&between), text(&target), "--to", "boltdb"]);
            assert!(values(&path) == values(&target), "{} through {format}", path.display());
        }
    }
}

/// A freelist lists the unused pages of a file. If its length overflows the page header's count
/// field, that field holds 0xffff and the real count precedes the page numbers. This test encodes a
/// short list that way. The list must still be read, and a wrong count must be reported.
#[test]
fn a_freelist_with_its_count_before_the_page_numbers_is_read() {
    let dir = tempfile::tempdir().expect("directory");
    let path = bundled_file("bolt2-churn", dir.path());
    let verify = |code: i32| json(code, &["verify", text(&path), "--alone", "--json"]);
    let free_pages =
        |verdict: &Value| verdict["result"]["stores"][0]["containers"]["free pages"].as_u64();
    let sound = verify(0);
    let listed = free_pages(&sound).expect("free pages");
    let mut bytes = std::fs::read(&path).expect("fixture");
    let evidence = sound["source"]["evidence"].to_string();
    let (_, page) = evidence.split_once("freelist at page ").expect("a freelist");
    let digits: String = page.chars().take_while(char::is_ascii_digit).collect();
    let at = 4096 * digits.parse::<usize>().expect("a page");
    // The page header is 16 bytes long, with the count at offset 10.
    let count = usize::from(u16::from_le_bytes([bytes[at + 10], bytes[at + 11]]));
    assert_eq!(count as u64, listed);
    bytes.copy_within(at + 16..at + 16 + 8 * count, at + 24);
    bytes[at + 10..at + 12].fill(0xff);
    for (count, code) in [(listed, 0), (listed + 1, 1), (u64::MAX, 1), (0xffff, 1)] {
        bytes[at + 16..at + 24].copy_from_slice(&count.to_le_bytes());
        std::fs::write(&path, &bytes).expect("file");
        let verdict = verify(code);
        assert_eq!(verdict["result"]["stores"][0]["entries"], 1297, "all entries are read");
        if code == 0 {
            assert_eq!(free_pages(&verdict), Some(listed));
        } else {
            assert!(verdict["findings"].to_string().contains("freelist"), "{count}: {verdict:#}");
        }
    }
}

#[test]
fn the_smallest_files_are_read() {
    let dir = tempfile::tempdir().expect("directory");
    unpack("small", dir.path());
    for name in ["v1.db", "v2.db"] {
        let found = inspect(&dir.path().join(name));
        let data: Vec<&str> =
            found.entries.iter().map(|line| line["data_hex"].as_str().expect("hex")).collect();
        assert_eq!(data, ["01", "0202", "030303"], "{name}");
        assert_eq!(found.stable["CurrentTerm"], "0102030405060708", "{name}");
        assert_eq!(found.stable["LastVoteTerm"], "0000000000000007", "{name}");
        let third = found.entries[2]["appended_at"].as_str();
        assert_eq!(third, Some("2024-01-02T03:04:05.678901234Z"), "{name}");
    }
    let fresh = inspect(&dir.path().join("fresh.db"));
    assert!(fresh.entries.is_empty() && fresh.stable.is_empty());
    let (code, _, err) = result_of(&raftlog(["inspect", text(&dir.path().join("empty.db"))]));
    assert_eq!(code, 10, "{err}");
    assert!(err.contains("no buckets"), "{err}");
}

#[test]
fn a_file_locked_by_its_server_is_refused_and_the_error_names_the_pid() {
    let dir = tempfile::tempdir().expect("directory");
    let path = bundled_file("bolt1-churn", dir.path());
    let server = std::fs::OpenOptions::new().read(true).write(true).open(&path).expect("open");
    server.try_lock().expect("not locked yet");
    let (code, out, err) = result_of(&raftlog(["inspect", text(&path)]));
    assert_eq!((code, out.as_str()), (11, ""), "{err}");
    assert!(err.contains(&std::process::id().to_string()), "{err}");
    server.unlock().expect("unlock");
    succeed(&["inspect", text(&path)]);
}

#[test]
fn the_product_that_wrote_a_data_directory_is_recognised() {
    let dir = tempfile::tempdir().expect("directory");
    let products =
        [("dkron-single", "dkron"), ("nomad-bolt", "nomad"), ("openbao-raft", "openbao")];
    for (fixture, product) in products {
        unpack(fixture, dir.path());
        let overview = json(0, &["inspect", text(&dir.path().join(fixture)), "--json"]);
        assert_eq!(overview["source"]["layout"]["product"], product);
        assert_eq!(overview["source"]["format"], "boltdb");
    }
}

#[test]
fn verify_explains_that_neither_meta_page_is_sound() {
    let dir = tempfile::tempdir().expect("directory");
    unpack("openbao-raft", dir.path());
    let path = dir.path().join("openbao-raft/raft/raft.db");
    let mut bytes = std::fs::read(&path).expect("read");
    // Overwrite the magic numbers of both meta pages.
    for page in [0, 4096] {
        bytes[page + 16..page + 20].copy_from_slice(b"abcd");
    }
    let copy = dir.path().join("copy.db");
    std::fs::write(&copy, bytes).expect("written");
    let (code, out, err) = result_of(&raftlog(["verify", text(&copy)]));
    assert_eq!(code, 1, "{out}{err}");
    assert!(out.contains("the first meta page is damaged (magic number"), "{out}");
    assert!(out.contains("and no intact meta page follows"), "{out}");
}

/// BoltDB has no checksums. If a disk loses sectors inside a payload, the entry still decodes. The
/// only sign of the loss is that whole sectors are zero.
#[test]
fn zeroed_sectors_inside_a_payload_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let path = bundled_file("nomad-bolt", dir.path());
    let sound = std::fs::read(&path).expect("fixture");
    let findings = || {
        let verdict = json(0, &["verify", text(&path), "--alone", "--json"]);
        let findings = verdict["findings"].as_array().expect("findings").clone();
        findings.into_iter().filter(|one| one.to_string().contains("sector")).collect::<Vec<_>>()
    };
    assert_eq!(findings(), Vec::<Value>::new());
    let entries = inspect(&path).entries;
    let len = |entry: &&Value| entry["place"]["len_bytes"].as_u64();
    let longest = entries.iter().max_by_key(len).expect("an entry");
    let start = longest["place"]["offset_bytes"].as_u64().expect("offset") as usize;
    for lost_bytes in [512, 4096] {
        let is_between_data = |at: &usize| sound[at - 1] != 0 && sound[at + lost_bytes] != 0;
        let mut sectors = (start.next_multiple_of(512) + 512..).step_by(512);
        let at = sectors.find(is_between_data).expect("a sector between other data");
        let mut bytes = sound.clone();
        bytes[at..at + lost_bytes].fill(0);
        std::fs::write(&path, &bytes).expect("file");
        let [finding] = &findings()[..] else { panic!("one finding for {lost_bytes} bytes") };
        assert_eq!(
            (&finding["severity"], &finding["index"]),
            (&Value::from("info"), &longest["index"])
        );
        assert_eq!(finding["place"]["offset_bytes"], at, "{finding}");
        assert!(finding.to_string().contains("raftlog compare"), "{finding}");
        // `repair` must warn, because it moves the zeros to an offset where `verify` no longer
        // detects them.
        let new = dir.path().join(format!("{lost_bytes}.db"));
        let (code, out, err) = result_of(&raftlog(["repair", text(&path), "--out", text(&new)]));
        assert!(code == 3 && out.contains("whole disk sectors"), "{code}: {out}{err}");
    }
}

#[test]
fn a_truncated_file_is_reported_with_its_actual_and_expected_size() {
    let dir = tempfile::tempdir().expect("directory");
    unpack("dkron-single", dir.path());
    let path = dir.path().join("dkron-single/raft/raft.db");
    let log = std::fs::OpenOptions::new().write(true).open(&path).expect("open");
    log.set_len(200_000).expect("cut");
    let (code, out, err) = result_of(&raftlog(["verify", text(&path)]));
    assert_eq!(code, 1, "{out}{err}");
    let message = "file is truncated: 200000 bytes, at least 258048 expected";
    assert!(out.contains(message), "{out}");
}

#[test]
fn runs_have_the_term_kind_and_payload_size_of_their_entries() {
    let dir = tempfile::tempdir().expect("directory");
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    for bundled in &DUMPED {
        let path = file(bundled, dir.path());
        let store = open(&fs, &OsClock, &path, &OpenOptions::default()).expect("opens").store;
        let group = GroupId::Unnamed;
        let heads = store.heads(&group, IndexRange::ALL).expect("heads");
        let heads: Vec<_> = heads.map(|one| one.expect("sound").head).collect();
        // `check` groups consecutive entries with the same term and kind into runs.
        store.check(Level::Full, &mut |_| ControlFlow::Continue(())).expect("checked");
        let mut heads = heads.iter();
        for piece in store.head_runs(&group, IndexRange::ALL).expect("runs") {
            let Ok(HeadPiece::Run(run)) = piece else { panic!("{}", bundled.file) };
            let heads_of_run: Vec<_> = heads.by_ref().take(run.range.count() as usize).collect();
            assert_eq!(heads_of_run.last().map(|head| head.index), Some(run.range.last()));
            assert!(heads_of_run.iter().all(|head| (head.term, head.kind) == (run.term, run.kind)));
            let payload_bytes: u64 = heads_of_run.iter().map(|head| head.payload_len_bytes).sum();
            assert_eq!(payload_bytes, run.payload_bytes, "{}", bundled.file);
        }
        assert_eq!(heads.count(), 0, "{}", bundled.file);
    }
}
