//! A server's snapshot inside another file gets the answer of the plain one.

use std::fs;
use std::io::{Cursor, Read, Write};

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use zip::CompressionMethod::{self, Deflated, Stored};
use zip::write::SimpleFileOptions;

use super::{Case, node};
use crate::support::{findings, names_in, problem_codes, quick_or_ci};

fn zipped(method: CompressionMethod, files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        zip.start_file(*name, SimpleFileOptions::default().compression_method(method)).unwrap();
        zip.write_all(bytes).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

fn tarred(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut tar = tar::Builder::new(Vec::new());
    for (name, bytes) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        tar.append_data(&mut header, name, *bytes).unwrap();
    }
    tar.into_inner().unwrap()
}

fn all_of(mut reader: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).unwrap();
    bytes
}

fn gzipped(bytes: &[u8]) -> Vec<u8> {
    all_of(flate2::read::GzEncoder::new(bytes, flate2::Compression::fast()))
}

fn containers(snapshot: &[u8]) -> Vec<Vec<u8>> {
    let keys = gzipped(&tarred(&[("ca.pem", b"a key")]));
    let files: [(&str, &[u8]); 3] =
        [("__MACOSX/._s", b"\0\x05\x16\x07"), ("db/snapshots/s", snapshot), ("pki.tar.gz", &keys)];
    vec![
        zipped(Deflated, &files),
        gzipped(snapshot),
        gzipped(&tarred(&files)),
        zipped(Stored, &[("s.gz", &gzipped(snapshot))]),
        zstd::encode_all(snapshot, 1).unwrap(),
        all_of(liblzma::read::XzEncoder::new(snapshot, 0)),
        all_of(bzip2::read::BzEncoder::new(snapshot, bzip2::Compression::fast())),
        tarred(&[("s", snapshot)]),
    ]
}

/// All of a report that does not depend on the name of the file.
fn answer(mut report: Value) -> Value {
    report["result"]["stores"][0]["path"].take();
    json!({ "exit": report["exit_code"], "result": report["result"], "found": findings(&report) })
}

fn verified(case: &Case, bytes: &[u8]) -> Value {
    fs::write(case.dir.join("kept"), bytes).unwrap();
    answer(case.json("verify kept"))
}

fn etcd() -> (Case, Vec<u8>) {
    let case = Case::of("etcd-compressed-snapshots").in_bash();
    let snapshot = fs::read(case.dir.join("snapshot")).unwrap();
    (case, snapshot)
}

#[test]
fn the_containers_of_other_programs_are_read() {
    let (case, snapshot) = etcd();
    let plain = verified(&case, &snapshot);
    assert_eq!(plain["exit"], 0);
    for name in ["k3s.zip", "rke.zip", "zip64.zip", "snapshot.gz", "snapshot.tar.gz"] {
        assert_eq!(answer(case.json(&format!("verify {name}"))), plain, "{name}");
    }
    case.says("verify cut.zip", 1, &["R114"]);
    case.says("verify encrypted.zip", 15, &["is encrypted"]);
    case.says("inspect k3s.zip", 0, &["revision 109"]);
    let hint = case.json("restore zip64.zip new")["error"]["hint"].take();
    assert_eq!(hint, "unzip zip64.zip -d unpacked");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn damage_that_the_hash_hides_is_found_in_every_container_and_in_a_pipe() {
    let (case, mut snapshot) = etcd();
    snapshot.truncate(snapshot.len() - 32);
    // A page of keys that was lost before the snapshot was saved.
    let is_of_keys = |page: &&mut [u8]| page.windows(10).any(|it| it == b"/registry/");
    snapshot.chunks_mut(4096).filter(is_of_keys).skip(4).take(4).for_each(|page| page.fill(0));
    let hash = Sha256::digest(&snapshot);
    snapshot.extend_from_slice(&hash);
    let plain = verified(&case, &snapshot);
    assert_eq!(plain["exit"], 1);
    for container in containers(&snapshot).into_iter().chain([snapshot]) {
        assert_eq!(verified(&case, &container), plain);
        let piped = case.stdout(1, "cat kept | raftlog verify - --json");
        assert_eq!(answer(serde_json::from_str(&piped).unwrap()), plain);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_cut_or_damaged_container_is_an_error() {
    let (case, snapshot) = etcd();
    for mut container in containers(&snapshot) {
        let middle = container.len() / 2;
        assert_eq!(verified(&case, &container[..middle])["exit"], 1);
        container[middle] ^= 0x10;
        assert_eq!(verified(&case, &container)["exit"], 1);
    }
    let headless = [&[0; 4096][..], &snapshot[4096..]].concat();
    assert_eq!(verified(&case, &gzipped(&headless)), verified(&case, &headless));
    for container in containers(&snapshot[..9_000]).iter().take(3) {
        assert_eq!(verified(&case, container)["exit"], 1);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_database_that_cannot_be_opened_gets_no_step_inside_its_container() {
    let (case, snapshot) = etcd();
    let node = Case::of("etcd-store-damaged").in_bash();
    let wiped = [&[0; 9_000][..], &snapshot[9_000..]].concat();
    for broken in [&wiped[..], &snapshot[..9_000]] {
        for container in
            [zipped(Deflated, &[("s", broken)]), gzipped(broken), tarred(&[("s", broken)])]
        {
            fs::write(case.dir.join("kept"), &container).unwrap();
            let report = case.json("verify kept");
            assert_eq!(problem_codes(&report), ["R119"]);
            let commands = report["next"].as_array().unwrap().iter().map(|step| &step["command"]);
            assert!(commands.eq(&[json!(null), json!("raftlog explain R119")]), "{report:#}");
            fs::write(node.dir.join("kept"), container).unwrap();
            node.says(
                "rewind member1 --before 777 --base kept --out new",
                1,
                &["R119", "another copy"],
            );
        }
    }
}

fn serves_as_base(fixture: &str, snapshot: &str, rewind: &str) {
    let case = Case::of(fixture).in_bash();
    let snapshot = fs::read(case.dir.join(snapshot)).unwrap();
    let plain = verified(&case, &snapshot);
    let expected = case.json(&format!("rewind {rewind} --base kept --out new"));
    assert!(expected["result"].to_string().contains("\"kept\""), "{expected}");
    case.stdout(0, "mv new plain");
    for container in containers(&snapshot).iter().take(quick_or_ci(1, usize::MAX)) {
        assert_eq!(verified(&case, container), plain);
        let report = case.json(&format!("rewind {rewind} --base kept --out new"));
        assert_eq!(report["result"], expected["result"]);
        case.stdout(0, "diff -r plain new; rm -r new");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_kept_snapshot_of_etcd_serves_as_a_base() {
    serves_as_base("etcd-store-damaged", "night.db", "member1 --before 777");
}

#[test]
fn a_kept_snapshot_of_vault_serves_as_a_base() {
    serves_as_base("vault-kv2", "base.snap", "n1 --before 57");
}

#[test]
fn what_is_not_checked_is_refused() {
    let (case, snapshot) = etcd();
    let two: [(&str, &[u8]); 2] = [("monday", &snapshot), ("tuesday", &snapshot)];
    let mut huge = zipped(Deflated, &[("s", b"small")]);
    let listed = huge.windows(4).position(|it| it == b"PK\x01\x02").unwrap();
    // The highest byte of the file's size.
    huge[listed + 27] = 0xf0;
    for (container, code, words) in [
        (zipped(Deflated, &two), 15, "tuesday"),
        (tarred(&two), 15, "monday"),
        (huge, 15, "256 MiB"),
        ((0..5).fold(snapshot.clone(), |bytes, _| gzipped(&bytes)), 15, "3 other archives"),
        (zipped(Stored, &[("notes", b"text")]), 10, "no snapshot"),
        (zipped(Stored, &[("member/snap/db", &snapshot)]), 10, "kept/member/snap/db"),
        (tarred(&[("member/snap/db", &snapshot)]), 10, "no Raft log"),
    ] {
        fs::write(case.dir.join("kept"), container).unwrap();
        case.says("verify kept", code, &[words]);
    }
}

#[test]
fn a_log_in_a_container_wins_over_a_snapshot_beside_it() {
    let (case, (_, snapshot)) = (node(), etcd());
    let log = fs::read(case.dir.join("n1/raft.db")).unwrap();
    let entries = case.json("verify n1")["result"]["stores"][0]["entries"].take();
    let files: [(&str, &[u8]); 2] = [("n1/old", &snapshot), ("n1/raft.db", &log)];
    for container in [zipped(Deflated, &files), tarred(&files)] {
        assert_eq!(verified(&case, &container)["result"]["stores"][0]["entries"], entries);
    }
    case.stdout(0, "TMPDIR=missing raftlog verify kept");
}

#[test]
fn the_temporary_copy_has_no_name_and_a_stream_can_do_without_it() {
    let (case, _) = etcd();
    case.stdout(0, "mkdir tmp; TMPDIR=tmp raftlog verify k3s.zip");
    assert!(names_in(&case.dir.join("tmp")).is_empty());
    let refused = case.stdout(14, "TMPDIR=missing raftlog verify k3s.zip 2>&1");
    assert!(refused.contains("TMPDIR=DIR raftlog verify k3s.zip"), "{refused}");
    let streamed = case.stdout(0, "TMPDIR=missing raftlog verify -v - < snapshot");
    assert!(streamed.contains("only the SHA-256"), "{streamed}");
}

#[test]
fn a_node_in_a_zip_is_unpacked_before_its_remedy() {
    let case = Case::of("keyring-consul").in_bash();
    if !case.attempt("command -v unzip").status.success() {
        return skipped_tests::skip("there is no unzip");
    }
    // The name of the bucket with the term and the vote.
    case.edit("raft/raft.db", |bytes| {
        while let Some(at) = bytes.windows(5).position(|it| it == b"conf\0") {
            bytes[at] ^= 1;
        }
    });
    let names = ["raft/raft.db", "raft/peers.info", "serf/local.snapshot", "node-id"];
    let contents = names.map(|name| fs::read(case.dir.join(name)).unwrap());
    let files: Vec<(&str, &[u8])> =
        names.into_iter().zip(contents.iter().map(Vec::as_slice)).collect();
    fs::write(case.dir.join("node.zip"), zipped(Stored, &files)).unwrap();
    let remedy = case.json("verify node.zip")["findings"][0]["remedy"].take();
    assert_eq!(remedy["name"], "unpack");
    case.stdout(0, remedy["steps"][0]["command"].as_str().unwrap());
    assert_eq!(case.start("node.zip.unpacked")["remedy"]["name"], "repair");
}
