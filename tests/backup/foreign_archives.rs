//! Tests archives that raftlog did not write itself: recompressed or repacked backups, data
//! directories packed with `tar`, and snapshots saved by servers.

use std::fs;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::Path;
use std::process::Command;

use crate::support::{self, raftlog_in, raftlog_path, result_of, temp_with_node};

fn shell(dir: &Path, script: &str) {
    let output = Command::new("bash").args(["-euc", script]).current_dir(dir).output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

#[test]
fn a_repacked_or_recompressed_backup_is_accepted() {
    let dir = temp_with_node();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "a.tgz"]).0, 0);
    shell(dir.path(), "mkdir out; tar xzf a.tgz -C out; chmod -R go-rwx out");
    let variants = [
        ("recompressed", "gunzip -c a.tgz | gzip -1 > b"),
        (
            "with a name and a time in the gzip header",
            "cp a.tgz c.tgz; gunzip c.tgz; gzip c.tar; mv c.tar.gz b",
        ),
        ("unpacked by a browser", "gunzip -c a.tgz > b"),
        ("padded", "cat a.tgz <(head -c 10000 /dev/zero) > b"),
        ("./ prefix", "tar czf b -C out ."),
        ("reordered", "tar czf b -C out END.json data/raft MANIFEST.json"),
        ("inside a directory", "tar czf b out"),
        ("files only", "(cd out; find . -type f | sort -r) > list; tar czf b -C out -T list"),
        ("without END.json", "tar czf b -C out MANIFEST.json data"),
        ("pax", "tar --format=pax -czf b -C out ."),
        ("gnu, sparse", "tar --format=gnu -Sczf b -C out ."),
        ("pax, sparse", "tar --format=pax -Sczf b -C out ."),
        ("v7", "tar --format=v7 -czf b -C out ."),
        (
            "with backslashes",
            r"tar czf b -C out --transform='s,/,\\,g;s,^\.\\,,' --show-transformed .",
        ),
    ];
    for (name, script) in variants.into_iter().step_by(support::quick_or_ci(3, 1)) {
        shell(dir.path(), script);
        let (code, out, err) = raftlog_in(dir.path(), &["verify", "--strict", "b"]);
        assert_eq!(code, 0, "{name}: {out}{err}");
        assert!(out.starts_with("ok  b: complete backup"), "{name}: {out}");
        let (code, out, err) = raftlog_in(dir.path(), &["restore", "b", "again"]);
        assert_eq!(code, 0, "{name}: {out}{err}");
        shell(
            dir.path(),
            "diff -r node again; \
             test \"$(stat -c %a%Y node/raft/raft.db)\" = \"$(stat -c %a%Y again/raft/raft.db)\"; \
             rm -r again b",
        );
    }
}

#[test]
fn a_repacked_backup_must_match_its_manifest() {
    let dir = temp_with_node();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "a.tgz"]).0, 0);
    shell(
        dir.path(),
        "mkdir out; tar xzf a.tgz -C out; printf x >> out/data/raft/peers.json; tar cf b out",
    );
    let (code, out, _) = raftlog_in(dir.path(), &["verify", "b"]);
    assert!(code == 1 && out.contains("R115"), "{out}");
    assert_eq!(raftlog_in(dir.path(), &["restore", "b", "again"]).0, 1);
    shell(dir.path(), "gunzip -c a.tgz | gzip > c; head -c $(($(stat -c %s c) / 2)) c > b");
    let (code, out, _) = raftlog_in(dir.path(), &["verify", "b"]);
    assert!(code == 1 && out.contains("R114") && out.contains("truncated at byte"), "{out}");
}

#[test]
fn snapshots_saved_by_consul_nomad_and_vault_are_verified_by_their_checksums() {
    let dir = tempfile::tempdir().unwrap();
    let state = b"the state of a cluster";
    let meta = format!(
        r#"{{"Version":1,"ID":"2-40-1","Index":40,"Term":2,"Peers":null,
            "Configuration":{{"Servers":[]}},"ConfigurationIndex":1,"Size":{}}}"#,
        state.len()
    );
    fs::write(dir.path().join("state.bin"), state).unwrap();
    fs::write(dir.path().join("meta.json"), meta).unwrap();
    let pack = "sha256sum meta.json state.bin > SHA256SUMS; \
                tar -b1 -czf backup.snap meta.json state.bin SHA256SUMS";
    shell(dir.path(), pack);
    let (code, out, err) = raftlog_in(dir.path(), &["verify", "--strict", "backup.snap"]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("up to index 40 of term 2"), "{out}");
    let (code, out, err) = raftlog_in(dir.path(), &["restore", "backup.snap", "r"]);
    assert_eq!((code, out.as_str()), (15, ""), "{err}");
    assert!(err.contains("consul snapshot restore backup.snap"), "{err}");
    shell(
        dir.path(),
        "printf X | dd of=state.bin conv=notrunc 2>/dev/null; \
         tar czf backup.snap meta.json state.bin SHA256SUMS",
    );
    let (code, out, _) = raftlog_in(dir.path(), &["verify", "backup.snap"]);
    assert!(code == 1 && out.contains("R109") && out.contains("state.bin"), "{out}");
}

#[test]
fn a_saved_snapshot_without_its_checksums_is_not_sound() {
    let dir = tempfile::tempdir().unwrap();
    let meta = r#"{"Version":1,"ID":"2-40-1","Index":40,"Term":2,"Size":0}"#;
    fs::write(dir.path().join("state.bin"), b"").unwrap();
    fs::write(dir.path().join("meta.json"), meta).unwrap();
    for sums in ["", ": > SHA256SUMS", "sha256sum meta.json > SHA256SUMS"] {
        shell(dir.path(), &format!("rm -f b\n{sums}\ntar czf b *"));
        let (code, out, _) = raftlog_in(dir.path(), &["verify", "b"]);
        assert!(code == 1 && out.contains("R109") && out.contains("state.bin"), "{sums}: {out}");
    }
    // A server's snapshot directory has no `SHA256SUMS`. Its `meta.json` holds a CRC-64 instead.
    fs::write(dir.path().join("meta.json"), meta.replace('}', r#","CRC":"AAAAAAAAAAA="}"#))
        .unwrap();
    shell(dir.path(), "tar czf b meta.json state.bin");
    let (_, out, _) = raftlog_in(dir.path(), &["verify", "b", "--json"]);
    // Its data is intact, but no server restores it.
    assert_eq!(support::problem_codes(&serde_json::from_str(&out).unwrap()), ["R121"]);
}

/// Packs the `node` directory into `a.tar`, along with an empty file for each of `names`.
fn pack_node_with(dir: &Path, names: impl IntoIterator<Item = String>) {
    let mut archive = tar::Builder::new(Vec::new());
    for name in names {
        let mut header = tar::Header::new_gnu();
        header.set_size(0);
        archive.append_data(&mut header, name, &[][..]).unwrap();
    }
    archive.append_dir_all("node", dir.join("node")).unwrap();
    fs::write(dir.join("a.tar"), archive.into_inner().unwrap()).unwrap();
}

#[test]
fn packed_files_whose_paths_are_too_deep_or_too_long_are_skipped() {
    let dir = temp_with_node();
    let long = ("d".repeat(255) + "/").repeat(20) + "f";
    pack_node_with(dir.path(), ["d/".repeat(30_000) + "f", "f".repeat(1_025), long]);
    let (code, out, err) = raftlog_in(dir.path(), &["verify", "a.tar"]);
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_archive_with_too_many_files_is_refused_and_the_error_states_the_limit() {
    let dir = temp_with_node();
    pack_node_with(dir.path(), (0..20_001).map(|number| number.to_string()));
    let (code, _, err) = raftlog_in(dir.path(), &["verify", "a.tar"]);
    assert!(code == 15 && err.contains("more than 20000 files and directories"), "{code} {err}");
    assert!(err.contains("tar -xf a.tar -C unpacked"), "{err}");
}

#[test]
fn verify_checks_the_log_in_a_data_directory_packed_with_tar() {
    let dir = temp_with_node();
    for script in ["tar czf a.tgz node", "tar cf a.tgz -C node ."] {
        shell(dir.path(), script);
        let (code, out, err) = raftlog_in(dir.path(), &["verify", "a.tgz"]);
        assert_eq!(code, raftlog_in(dir.path(), &["verify", "node"]).0, "{out}{err}");
        assert!(out.contains("packed with tar") && out.contains("50 entries"), "{out}");
        let (code, _, err) = raftlog_in(dir.path(), &["restore", "a.tgz", "r"]);
        assert_eq!(code, 15, "{err}");
        assert!(err.contains("tar -xf a.tgz -C unpacked"), "{err}");
    }
    let damaged = support::redb("redb-damaged", "dmg-leaf-value");
    fs::copy(&damaged, dir.path().join("node/raft/raft.db")).unwrap();
    shell(dir.path(), "tar czf a.tgz node");
    let (code, out, _) = raftlog_in(dir.path(), &["verify", "a.tgz"]);
    assert!(code == 1 && out.contains("a.tgz") && out.contains("node/raft/raft.db"), "{out}");
    // Only `node` and `a.tgz` exist, so `verify` unpacked nothing.
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_archive_too_large_for_memory_is_refused_and_the_error_states_the_limit() {
    let dir = tempfile::tempdir().unwrap();
    // The archive holds a file of 513 MiB. It stays small because that file is one highly
    // compressible MiB, repeated 513 times.
    shell(
        dir.path(),
        "truncate -s 513M big; tar cf - big | head -c 512 | gzip > a.tgz; rm big; \
         yes | head -c 1M | gzip > block; \
         for _ in {1..513}; do cat block; done >> a.tgz; head -c 1024 /dev/zero | gzip >> a.tgz",
    );
    let (code, _, err) = raftlog_in(dir.path(), &["verify", "--level", "quick", "a.tgz"]);
    assert_eq!(code, 15, "{err}");
    assert!(err.contains("the packed files exceed 512.0 MiB"), "{err}");
    assert!(err.contains("tar -xf a.tgz -C unpacked"), "{err}");
}

#[test]
fn verify_checks_the_log_in_a_backup_without_its_manifest() {
    let dir = temp_with_node();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "a.tgz"]).0, 0);
    shell(dir.path(), "mkdir out; tar xzf a.tgz -C out; rm out/MANIFEST.json; tar czf b -C out .");
    let (code, out, err) = raftlog_in(dir.path(), &["verify", "b"]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("without its MANIFEST.json"), "{out}");
}

#[test]
fn unsupported_files_are_not_reported_as_damaged_archives() {
    let dir = temp_with_node();
    shell(dir.path(), "gzip -c node/raft/raft.db > raft.db.gz; echo text | gzip > text.gz");
    shell(dir.path(), r"printf 'PK\3\4zip' > a.zip");
    for (name, what) in [
        ("raft.db.gz", "a redb file, compressed"),
        ("text.gz", "an unknown kind of file"),
        ("a.zip", "zip"),
    ] {
        for command in [&["verify", name][..], &["restore", name, "r"]] {
            let (code, out, err) = raftlog_in(dir.path(), command);
            assert!([10, 15].contains(&code), "{command:?}: {out}{err}");
            assert!(err.contains(what) && !err.contains("R115"), "{command:?}: {err}");
        }
    }
    // An existing `raft.db` may be a server's log, so the suggested command must not overwrite it.
    shell(dir.path(), "cp node/raft/raft.db .");
    let (_, _, err) = raftlog_in(dir.path(), &["verify", "raft.db.gz"]);
    assert!(
        err.contains("gunzip -c raft.db.gz > raft-2.db && raftlog verify raft-2.db\n"),
        "{err}"
    );
}

#[test]
fn sparse_files_are_stored_without_their_holes_and_restored_intact() {
    let dir = temp_with_node();
    let sparse = fs::File::create(dir.path().join("node/raft/sparse")).unwrap();
    sparse.set_len(64 << 30).unwrap();
    for (offset, bytes) in [(5u64 << 30, "in the middle"), ((64 << 30) - 3, "end")] {
        sparse.write_all_at(bytes.as_bytes(), offset).unwrap();
    }
    drop(sparse);
    let (code, _, err) = raftlog_in(dir.path(), &["backup", "node", "a.tgz"]);
    assert_eq!(code, 0, "{err}");
    assert!(fs::metadata(dir.path().join("a.tgz")).unwrap().len() < 10 << 20);
    assert_eq!(raftlog_in(dir.path(), &["verify", "a.tgz"]).0, 0);
    let (code, _, err) = raftlog_in(dir.path(), &["restore", "a.tgz", "again"]);
    assert_eq!(code, 0, "{err}");
    shell(dir.path(), "mkdir out; tar xzf a.tgz -C out");
    for restored in ["again/raft/sparse", "out/data/raft/sparse"] {
        let file = fs::File::open(dir.path().join(restored)).unwrap();
        assert_eq!(file.metadata().unwrap().len(), 64 << 30);
        assert_sparse(&file);
        let mut bytes = [1; 15];
        file.read_exact_at(&mut bytes, (5 << 30) - 1).unwrap();
        assert_eq!(&bytes, b"\0in the middle\0");
        file.read_exact_at(&mut bytes[..4], (64 << 30) - 4).unwrap();
        assert_eq!(&bytes[..4], b"\0end");
    }
}

/// `docs/backup.md` states these limits.
#[test]
fn a_sparse_file_rules_out_busybox_and_an_old_sparse_format() {
    let dir = temp_with_node();
    let sparse = fs::File::create(dir.path().join("node/big.img")).unwrap();
    sparse.write_all_at(b"x", 2 << 30).unwrap();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "a.tar"]).0, 0);
    shell(dir.path(), "mkdir out; tar xf a.tar -C out");
    shell(dir.path(), "tar cSf b.tar --format=pax --sparse-version=0.1 -C out .");
    assert_eq!(raftlog_in(dir.path(), &["verify", "b.tar"]).0, 1);
    let exit_of = |command| crate::support::run_printed(dir.path(), command).0;
    if exit_of("command -v busybox") != 0 {
        return skipped_tests::skip("BusyBox is not installed");
    }
    assert_ne!(exit_of("busybox tar xf a.tar -C out"), 0);
}

fn assert_sparse(file: &fs::File) {
    let allocated_bytes = file.metadata().unwrap().blocks() * 512;
    assert!(allocated_bytes < 64 << 20, "{file:?} occupies {allocated_bytes} bytes");
}

#[test]
fn a_sparse_file_that_ends_in_a_hole_keeps_its_size() {
    let dir = temp_with_node();
    // An extent is a range of a sparse file that holds data, and a tar header has room for four of
    // them. A file that ends in a hole gets one more extent, which marks its end. So with four
    // extents of data, the header needs a continuation block.
    let extent_counts = [0, 1, 4];
    for count in extent_counts {
        let sparse = fs::File::create(dir.path().join(format!("node/raft/{count}"))).unwrap();
        sparse.set_len(8 << 30).unwrap();
        (0..count).for_each(|extent| sparse.write_all_at(b"data", extent << 30).unwrap());
    }
    for command in [&["backup", "node", "a.tgz"], &["restore", "a.tgz", "again"]] {
        let (code, _, err) = raftlog_in(dir.path(), command);
        assert_eq!(code, 0, "{err}");
    }
    shell(dir.path(), "mkdir out; tar xzf a.tgz -C out");
    for restored in ["again", "out/data"] {
        for count in extent_counts {
            let file = fs::File::open(dir.path().join(format!("{restored}/raft/{count}"))).unwrap();
            assert_eq!(file.metadata().unwrap().len(), 8 << 30, "{file:?}");
            assert_sparse(&file);
            for extent in 0..count {
                let mut bytes = [1; 5];
                file.read_exact_at(&mut bytes, extent << 30).unwrap();
                assert_eq!(&bytes, b"data\0", "{file:?}");
            }
        }
    }
}

#[test]
fn a_directory_with_two_logs_is_backed_up_completely() {
    let dir = temp_with_node();
    shell(dir.path(), "cp -r node/raft node/other");
    let (code, out, err) = raftlog_in(dir.path(), &["backup", "node", "a.tgz"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("4 files"), "{out}");
    assert_eq!(raftlog_in(dir.path(), &["restore", "a.tgz", "again"]).0, 0);
    shell(dir.path(), "diff -r node again");
}

#[test]
fn only_users_who_could_read_the_files_can_read_the_archive() {
    let dir = temp_with_node();
    fs::set_permissions(dir.path().join("node"), fs::Permissions::from_mode(0o755)).unwrap();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "a.tgz"]).0, 0);
    let mode = fs::metadata(dir.path().join("a.tgz")).unwrap().permissions().mode();
    assert_eq!(mode & 0o077, 0, "{mode:o}");
}

#[test]
fn snapshots_saved_by_etcdctl_are_verified_by_their_hash() {
    let dir = tempfile::tempdir().unwrap();
    let member = support::etcd::unpacked(support::etcd::SNAP);
    fs::copy(member.join("member/snap/db"), dir.path().join("copied")).unwrap();
    // `cut` lacks the hash (32 bytes) and the last page (4096 bytes).
    shell(
        dir.path(),
        r#"hash=$(sha256sum < copied | head -c 64 | sed 's/../\\x&/g')
        (cat copied; printf "$hash") > good
        cp good byte; printf X | dd of=byte bs=1 seek=9000 conv=notrunc 2>/dev/null
        head -c -4128 good > cut; head -c 30000 good > half"#,
    );
    for (name, expected, words) in [
        ("good", 0, "a snapshot saved by etcd, at revision "),
        ("good", 0, "; members: e2fbe5f52d782657 (http://127.0.0.1:23800)"),
        ("byte", 1, "R109"),
        ("cut", 1, "the snapshot is truncated at byte 53248"),
        ("half", 1, "the snapshot is truncated at byte 30000"),
        ("copied", 3, "--skip-hash-check"),
    ] {
        let (code, out, err) = raftlog_in(dir.path(), &["verify", name]);
        assert_eq!(code, expected, "{name}: {out}{err}");
        assert!(out.contains(words), "{name}: {out}");
    }
    for (name, expected, words) in [
        ("good", 0, "ok  -"),
        ("byte", 1, "R109"),
        ("half", 1, "truncated"),
        ("copied", 3, "--skip-hash-check"),
    ] {
        let input = fs::File::open(dir.path().join(name)).unwrap();
        let output =
            Command::new(raftlog_path()).args(["verify", "-"]).stdin(input).output().unwrap();
        let (code, out, err) = result_of(&output);
        let printed = out + &err;
        assert_eq!(code, expected, "{name}: {printed}");
        assert!(printed.contains(words), "{name}: {printed}");
    }
    let (code, out, err) = raftlog_in(dir.path(), &["restore", "good", "r"]);
    assert_eq!((code, out.as_str()), (15, ""), "{err}");
    assert!(err.contains("etcdutl snapshot restore good"), "{err}");
}

#[test]
fn a_sparse_snapshot_state_file_is_checked_against_its_crc() {
    let dir = tempfile::tempdir().unwrap();
    let state = fs::File::create(dir.path().join("state.bin")).unwrap();
    state.write_all_at(b"a", 1 << 20).unwrap();
    let mut crc = raftlog::model::bytes::Crc64::new();
    crc.update(&fs::read(dir.path().join("state.bin")).unwrap());
    let crc = data_encoding::BASE64.encode(&crc.value().to_be_bytes());
    let meta = format!(r#"{{"Version":1,"ID":"2-4-1","Index":4,"Term":2,"Size":0,"CRC":"{crc}"}}"#);
    fs::write(dir.path().join("meta.json"), meta).unwrap();
    let verify = |expected: i32, words: &str| {
        shell(dir.path(), "tar -Sczf b meta.json state.bin");
        let (code, out, err) = raftlog_in(dir.path(), &["verify", "-v", "b"]);
        assert!(code == expected && out.contains(words), "{code} {out}{err}");
    };
    // Only an archive with intact data gets the finding about its packing.
    verify(1, "R121");
    state.write_all_at(b"b", 1 << 20).unwrap();
    verify(1, "crc64");
    state.set_len(17 << 30).unwrap();
    verify(1, "cannot be verified");
}

#[test]
fn a_vault_snapshot_without_checksums_gets_no_consul_advice() {
    let dir = tempfile::tempdir().unwrap();
    let meta = r#"{"Version":1,"ID":"2-40-1","Index":40,"Term":2,"Size":0}"#;
    fs::write(dir.path().join("meta.json"), meta).unwrap();
    shell(dir.path(), "touch state.bin SHA256SUMS.sealed; tar czf b *");
    let (code, out, _) = raftlog_in(dir.path(), &["verify", "b"]);
    assert!(code == 1 && out.contains("R109") && !out.contains("Consul"), "{out}");
}
