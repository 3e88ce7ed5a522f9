//! Pages of a BoltDB file that are well-formed, but are not what the last commit wrote.

use std::fs;

use crate::support::case::Case;
use crate::support::{archives, fixtures, problem_codes, run_json, text};

const PAGE_BYTES: usize = 4096;

/// etcd panics at the name of a bucket among its revisions.
#[test]
fn an_old_list_of_buckets_in_place_of_etcds_revisions_keeps_it_from_starting() {
    let case = Case::of("etcd-secured");
    let path = case.dir.join("n1/member/snap/db");
    let mut bytes = fs::read(&path).unwrap();
    // A leaf with the empty inline bucket `alarm`: page header, element, name, and the bucket.
    let element = [1, 16, 5, 32].map(u32::to_le_bytes).concat();
    let empty_bucket = [&[0; 24][..], &[2, 0, 0, 0, 0, 0, 0, 0]].concat();
    let leaf = [&[2, 0, 1, 0, 0, 0, 0, 0][..], &element, b"alarm", &empty_bucket].concat();
    for (number, page) in bytes.chunks_mut(PAGE_BYTES).enumerate() {
        let is_branch = page.starts_with(&number.to_le_bytes()) && page[8] == 1;
        if is_branch {
            page[8..][..leaf.len()].copy_from_slice(&leaf);
        }
    }
    fs::write(&path, bytes).unwrap();
    let report = case.json("verify n1");
    assert!(problem_codes(&report).contains(&"R119"), "{report}");
    assert_eq!(report["result"]["stores"][0]["start"]["answer"], "no", "{report}");
}

#[test]
fn a_meta_that_ends_in_zeros_may_have_been_the_newest() {
    let temp = tempfile::tempdir().unwrap();
    archives::unpack_file(&fixtures().join("boltdb/dkron-single.tar.gz"), temp.path());
    let path = temp.path().join("dkron-single/raft/raft.db");
    let sound = fs::read(&path).unwrap();
    for page in [0, PAGE_BYTES] {
        let mut bytes = sound.clone();
        // The transaction and the checksum.
        bytes[page + 64..page + 80].fill(0);
        fs::write(&path, bytes).unwrap();
        let (_, report) = run_json(&["verify", text(&path)]);
        assert_eq!(problem_codes(&report), ["R123"], "{report}");
    }
}
