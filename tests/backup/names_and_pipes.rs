//! Archives as people name, compress and pipe them.

use std::fs;
use std::io::Read;
use std::os::unix::process::CommandExt;

use crate::support::archives::inflated;
use crate::support::case::Case;
use crate::support::{copied_binary, names_in, result_of};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn other_compressions_are_read_and_their_damage_is_found() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog backup -q d b.tgz");
    let tar = inflated(&shell.path("b.tgz"));
    type Encoder = fn(&[u8]) -> Box<dyn Read + '_>;
    let encoders: [Encoder; 3] = [
        |bytes| Box::new(zstd::stream::read::Encoder::new(bytes, 1).unwrap()),
        |bytes| Box::new(liblzma::read::XzEncoder::new(bytes, 0)),
        |bytes| Box::new(bzip2::read::BzEncoder::new(bytes, bzip2::Compression::fast())),
    ];
    for encoder in encoders {
        // Parallel compressors write several streams.
        let (mut packed, (front, back)) = (Vec::new(), tar.split_at(100_000));
        encoder(front).chain(encoder(back)).read_to_end(&mut packed).unwrap();
        fs::write(shell.path("b"), &packed).unwrap();
        shell.run(0, "raftlog verify --strict b && raftlog restore b r && diff -r d r && rm -r r");
        fs::write(shell.path("b"), &packed[..packed.len() / 2]).unwrap();
        shell.run(1, "raftlog verify b");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_name_gets_what_it_promises_or_a_refusal() {
    let shell = Case::with_two_servers();
    for (name, rest) in [
        ("b.tar.gz.age", "&& age -r"),
        ("b.tar.GPG", "&& gpg"),
        ("b.tar.xz", "b.tar && xz b.tar"),
        ("b.zip", "d b.tar.gz\n"),
        ("user@host:b.tar.gz", "&& scp"),
        ("10.0.0.12:/backups/b.tar.gz", "&& scp"),
        ("s3://bucket/b.tar.gz", "&& aws s3 cp b.tar.gz"),
    ] {
        shell.prints(12, &format!("raftlog backup d {name}"), rest);
    }
    for (name, why) in [("x.db.age", "encrypt"), ("u@host:x", "machine"), ("s3://b/x", "machine")] {
        shell.prints(12, &format!("raftlog migrate d {name} --to boltdb"), why);
        shell.prints(12, &format!("raftlog backup -q d - | raftlog restore - {name}"), why);
    }
    assert_eq!(names_in(&shell.dir), ["d", "n"]);
    shell.run(
        0,
        "raftlog backup d b-2026-12-26T03:00:00+01:00.tar.gz && raftlog backup d ./a:b.tgz",
    );
    shell.run(0, "raftlog backup d b.tar.zst && raftlog restore b.tar.zst r && diff -r d r");
    let tar = zstd::decode_all(&fs::read(shell.path("b.tar.zst")).unwrap()[..]).unwrap();
    assert!(tar.starts_with(b"MANIFEST.json"));
}

#[test]
fn a_quiet_backup_into_a_pipe_prints_nothing() {
    assert_eq!(Case::with_two_servers().run(0, "raftlog backup -q d - > b.tgz"), "");
}

#[test]
fn a_pipe_can_be_given_as_a_path() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog backup -q d b.tgz && raftlog verify <(cat b.tgz)");
    shell.run(0, "raftlog restore <(cat b.tgz) r && diff -r d r");
    shell.run(0, "mkfifo p; cat b.tgz > p & raftlog verify p");
    shell.prints(0, "raftlog inspect <(cat b.tgz) && cat b.tgz | raftlog diff - d", "613 entries");
    shell.prints(10, "raftlog inspect <(yes)", "must be an archive");
    shell.prints(12, "raftlog backup d p", "raftlog backup d - > p");
}

#[test]
fn a_window_that_does_not_fit_into_memory_is_no_damage() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog backup -q d b.tgz");
    let tar = inflated(&shell.path("b.tgz"));
    // Each decoder allocates what its header asks for: 1 GiB.
    let mut zstd = zstd::encode_all(&tar[..], 1).unwrap();
    zstd[5] = 20 << 3;
    let mut xz = liblzma::encode_all(&tar[..], 0).unwrap();
    xz[16] = 36;
    let checksum = crc32fast::hash(&xz[12..20]);
    xz[20..24].copy_from_slice(&checksum.to_le_bytes());
    for packed in [zstd, xz] {
        fs::write(shell.path("b"), packed).unwrap();
        shell.run(0, "raftlog verify b");
        shell.prints(14, "ulimit -v 700000; MALLOC_ARENA_MAX=1 raftlog verify b", "memory");
    }
}

#[test]
fn a_refusal_names_the_true_cause() {
    let shell = Case::with_two_servers();
    shell.prints(
        0,
        "tar -czPf absolute.tgz \"$PWD/d\" && raftlog verify -v absolute.tgz",
        "absolute paths",
    );
    for (start, tool) in [(&b"age-encryption.org/v1\n"[..], "age"), (&[0x85, 1, 0x8c, 3], "gpg")] {
        fs::write(shell.path("secret"), [start, &[7; 999]].concat()).unwrap();
        for command in ["verify secret", "restore secret r"] {
            shell.prints(15, &format!("raftlog {command}"), &format!("encrypted with {tool}"));
        }
    }

    let mut backup = std::process::Command::new(copied_binary(&shell.dir));
    shell.run(0, "chmod -R a+rwX . && mkdir -m 0 n/server/closed");
    if rustix::process::geteuid().is_root() {
        backup.uid(65534).gid(65534);
    }
    let output = backup.args(["backup", "n", "b.tgz"]).current_dir(&shell.dir).output().unwrap();
    let (code, _, err) = result_of(&output);
    assert!(code == 14 && err.contains("n/server/closed"), "{err}");
}
