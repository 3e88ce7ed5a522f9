//! Tests malformed archives: truncations, flipped bits, and tar members (files, directories or
//! links) that no backup would contain. raftlog must refuse each archive for the right reason, and
//! must leave no target behind.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::DeflateEncoder;
use raftlog::archive::Sha;
use raftlog::backup::{self, Checked, Error, RestoreOptions, Source};
use raftlog::event::Unobserved;
use raftlog::model::{Code, Severity};
use raftlog::store::Level;
use raftlog::vfs::Fs;
use raftlog::vfs::os::OsFs;
use serde_json::{Value, json};

use crate::support::{self, ci_or_deep};

const MTIME: u64 = 1_700_000_000;

/// An archive member, whose header may be invalid.
#[derive(Clone)]
struct Member {
    header: tar::Header,
    content: Vec<u8>,
}

/// `kind` is the tar type flag: `b'0'` for a file, `b'5'` for a directory.
fn member(name: &str, kind: u8, content: &[u8]) -> Member {
    let mut header = tar::Header::new_ustar();
    header.as_ustar_mut().unwrap().name[..name.len()].copy_from_slice(name.as_bytes());
    header.set_entry_type(tar::EntryType::new(kind));
    header.set_mode(if kind == b'5' { 0o755 } else { 0o644 });
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(MTIME);
    header.set_size(content.len() as u64);
    header.set_cksum();
    Member { header, content: content.to_vec() }
}

fn file(name: &str, content: &[u8]) -> Member {
    member(name, b'0', content)
}

fn directory(name: &str) -> Member {
    member(name, b'5', b"")
}

fn with_changed_header(mut member: Member, change: impl FnOnce(&mut tar::Header)) -> Member {
    change(&mut member.header);
    member.header.set_cksum();
    member
}

/// The tar stream of `members`, terminated by two zero blocks.
fn tar_of(members: &[Member]) -> Vec<u8> {
    let mut tar = Vec::new();
    for Member { header, content } in members {
        tar.extend_from_slice(header.as_bytes());
        tar.extend_from_slice(content);
        tar.resize(tar.len().next_multiple_of(512), 0);
    }
    tar.resize(tar.len() + 1024, 0);
    tar
}

/// Compresses `bytes` as raftlog does: each MiB separately, with the same header.
fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut gzip = Vec::new();
    for block in bytes.chunks(1 << 20) {
        gzip.extend_from_slice(&[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255]);
        let mut encoder = DeflateEncoder::new(gzip, Compression::new(6));
        encoder.write_all(block).unwrap();
        gzip = encoder.finish().unwrap();
        gzip.extend_from_slice(&crc32(block).to_le_bytes());
        gzip.extend_from_slice(&u32::try_from(block.len()).unwrap().to_le_bytes());
    }
    gzip
}

fn archive_of(members: &[Member]) -> Vec<u8> {
    gzip(&tar_of(members))
}

fn crc32(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

fn listed_file(name: &str, content: &[u8]) -> Value {
    json!({
        "path": name, "size_bytes": content.len(), "mode": "0644",
        "mtime_s": MTIME, "mtime_ns": 5,
        "crc32": format!("{:08x}", crc32(content)), "sha256": Sha::of(&[content]).to_string(),
    })
}

fn listed_dir(name: &str) -> Value {
    json!({ "path": name, "mode": "0755", "mtime_s": MTIME, "mtime_ns": 5 })
}

/// A manifest without its own checksum.
fn manifest_json(directories: Vec<Value>, files: Vec<Value>) -> Value {
    json!({
        "manifest_version": 1, "tool": { "name": "raftlog", "version": "0.1.0" },
        "created_at": "2026-11-21T00:00:00Z", "created_unix_s": 1, "source": "s",
        "format": "redb", "evidence": [], "layout": null, "groups": [],
        "verdict": { "level": "full", "sound": true, "not_judged": null,
                     "errors": 0, "warnings": 0, "infos": 0, "findings": [] },
        "not_packed": [], "directories": directories, "files": files,
    })
}

/// The manifest's bytes, with the checksum that `crates/jobs/src/backup/MANIFEST.md` describes.
fn manifest_bytes(json: &Value) -> Vec<u8> {
    let text = serde_json::to_string_pretty(json).unwrap();
    let rest = text.strip_prefix("{\n").unwrap();
    let text_with = |digits: &str| format!("{{\n  \"manifest_sha256\": \"{digits}\",\n{rest}\n");
    let digits = Sha::of(&[text_with(&"0".repeat(64)).as_bytes()]).to_string();
    text_with(&digits).into_bytes()
}

/// The member `END.json`, as `MANIFEST.md` describes it.
fn end_member(manifest: &[u8], members: usize, contents: &[&[u8]]) -> Member {
    let digests: Vec<Sha> = contents.iter().map(|content| Sha::of(&[content])).collect();
    let mut parts = vec![manifest];
    parts.extend(digests.iter().map(|sha| sha.0.as_slice()));
    let sha256 = Sha::of(&parts).to_string();
    let end = format!("{{\n  \"members\": {members},\n  \"sha256\": \"{sha256}\"\n}}\n");
    file("END.json", end.as_bytes())
}

/// The members of a correct archive: the manifest, `data`, `data/a`, `data/b` and `END.json`.
fn correct_members() -> Vec<Member> {
    let (a, b) = (b"first".as_slice(), [7u8; 2000].as_slice());
    let lines = vec![listed_file("data/a", a), listed_file("data/b", b)];
    let manifest = manifest_bytes(&manifest_json(vec![listed_dir("data")], lines));
    vec![
        file("MANIFEST.json", &manifest),
        directory("data/"),
        file("data/a", a),
        file("data/b", b),
        end_member(&manifest, 4, &[a, b]),
    ]
}

/// Like `correct_members`, but the manifest lists the given directories and files instead.
fn with_listing(directories: Vec<Value>, files: Vec<Value>) -> Vec<Member> {
    let mut members = correct_members();
    members[0] = file("MANIFEST.json", &manifest_bytes(&manifest_json(directories, files)));
    members
}

fn os() -> Arc<dyn Fs> {
    Arc::new(OsFs)
}

fn verify(path: &Path, level: Level) -> Checked {
    backup::verify(&os(), path, level, &mut Unobserved).unwrap()
}

/// Verifies and restores `bytes`. Both must fail for the same reason and leave nothing behind.
/// Returns the code, severity and text of the first finding.
fn expect_refusal(bytes: &[u8]) -> (Code, Severity, String) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a.tar.gz");
    fs::write(&path, bytes).unwrap();
    let found = verify(&path, Level::Full);
    let fault = found.findings.iter().next().expect("a finding").clone();
    assert!(fault.place.is_some(), "{fault}");
    let sources = [
        Source::File(path.clone()),
        Source::Stream(Box::new(std::io::Cursor::new(bytes.to_vec()))),
    ];
    for source in sources {
        let error = backup::restore(
            &os(),
            source,
            &dir.path().join("target"),
            RestoreOptions::default(),
            &mut Unobserved,
        )
        .expect_err("refused");
        let Error::Damaged { findings, .. } = error else { panic!("{error}") };
        let restore_fault = findings.iter().next().unwrap();
        // The sum of the sizes in the manifest can only be checked against the size of the archive
        // if the archive is a file. When the same archive is read from a stream, it is refused for
        // a different reason.
        if !fault.to_string().contains("the sum of all sizes") {
            assert_eq!(
                (restore_fault.code, restore_fault.to_string()),
                (fault.code, fault.to_string())
            );
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "nothing is left behind");
    }
    let text = format!("{fault}; expected {}", fault.facts.expected().unwrap_or_default());
    (fault.code, fault.severity, text)
}

fn assert_refused(what: &str, bytes: &[u8], reason: &str) {
    let (code, severity, text) = expect_refusal(bytes);
    assert!(text.contains(reason), "{what}: {text}");
    assert_eq!((code, severity), (Code::R115, Severity::Error), "{what}: {text}");
}

#[test]
fn the_unmodified_test_archive_is_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a.tar.gz");
    fs::write(&path, archive_of(&correct_members())).unwrap();
    for level in [Level::Quick, Level::Full] {
        let found = verify(&path, level);
        assert_eq!(found.findings.total(), 0, "{:?}", found.findings);
        assert_eq!((found.files, found.checked_bytes), (2, 2005));
        assert_eq!(found.sha256, Some(Sha::of(&[&fs::read(&path).unwrap()]).to_string()));
    }
    let target = dir.path().join("t");
    let source = Source::File(path);
    let options = RestoreOptions::default();
    backup::restore(&os(), source, &target, options, &mut Unobserved).unwrap();
    assert_eq!(fs::read(target.join("a")).unwrap(), b"first");
}

/// The correct archive with `data/a` replaced by `member`.
fn replacing_file_a(member: Member) -> Vec<u8> {
    let mut members = correct_members();
    members[2] = member;
    archive_of(&members)
}

#[test]
fn names_that_escape_the_target_are_refused() {
    // Try each name as a member name and as a manifest path. The two errors may differ.
    for (name, member_reason, manifest_reason) in [
        ("/etc/passwd", "absolute", "absolute"),
        ("../a", "'..'", "'..'"),
        ("data/../../a", "'..'", "'..'"),
        ("data\\..\\..\\a", "'..'", "backslash"),
        ("data/a\n", "control", "control"),
        ("", "", "empty"),
    ] {
        assert_refused(name, &replacing_file_a(file(name, b"first")), "data/a is missing");
        let mut more = correct_members();
        more.push(file(name, b"first"));
        // A member without a name is ignored.
        if !name.is_empty() {
            assert_refused(name, &archive_of(&more), member_reason);
        }
        let lines = vec![listed_file(name, b"first")];
        let listed = with_listing(vec![listed_dir("data")], lines);
        assert_refused(name, &archive_of(&listed), manifest_reason);
    }
    let outside = with_listing(vec![listed_dir("data")], vec![listed_file("etc/passwd", b"x")]);
    assert_refused("outside data", &archive_of(&outside), "outside data");
    let manifest = with_listing(vec![listed_dir("data")], vec![listed_file("MANIFEST.json", b"")]);
    assert_refused("the manifest itself", &archive_of(&manifest), "outside data");
}

#[test]
fn links_and_devices_are_refused() {
    for (kind, reason) in [
        (b'1', "a hard link"),
        (b'2', "a symbolic link"),
        (b'3', "a character device"),
        (b'4', "a block device"),
        (b'6', "a named pipe"),
        (b'V', "unknown type"),
    ] {
        let link = with_changed_header(member("data/a", kind, b""), |header| {
            header.as_ustar_mut().unwrap().linkname[..11].copy_from_slice(b"/etc/passwd");
        });
        assert_refused(reason, &replacing_file_a(link), reason);
    }
}

/// An archive with the files `data/a` and `data/d/a`, and these links by their names and targets.
fn archive_with_links(links: &[(&str, &str)], more_files: &[&str]) -> Vec<u8> {
    let names: Vec<&str> =
        ["data/a", "data/d/a"].into_iter().chain(more_files.iter().copied()).collect();
    let files = names.iter().map(|name| listed_file(name, b"first")).collect();
    let mut manifest = manifest_json(vec![listed_dir("data"), listed_dir("data/d")], files);
    let line = |(path, target): &(&str, &str)| json!({ "path": path, "target": target, "uid": 0, "gid": 0 });
    manifest["links"] = links.iter().map(line).collect();
    let mut members = vec![file("MANIFEST.json", &manifest_bytes(&manifest))];
    members.extend(names.iter().map(|name| file(name, b"first")));
    archive_of(&members)
}

#[test]
fn a_listed_link_can_neither_leave_the_target_nor_be_written_through() {
    assert_eq!(
        findings_in(&archive_with_links(&[("data/d/up", ".."), ("data/l", "d/a")], &[])),
        []
    );
    for links in [
        &[("data/l", "/tmp")][..],
        &[("data/l", "..")],
        &[("data/d/l", "../../x")],
        &[("data/l", "")],
        &[("data/l", "a\0b")],
        // Each stays inside by its spelling, but the second leads through the first.
        &[("data/d/up", ".."), ("data/l", "d/up/..")],
        &[("data/l", "d"), ("data/l/below", "a")],
        &[("data/l", "d"), ("data/l", "d/a")],
        &[("data/d", ".")],
        &[("data/d/a", "b")],
        &[("data", "x")],
        &[("data/../l", "x")],
        &[("data/.raftlog", "d")],
    ] {
        assert_refused(&format!("{links:?}"), &archive_with_links(links, &[]), "in the manifest");
    }
    let below_link = archive_with_links(&[("data/l", "d")], &["data/l/b"]);
    assert_refused("a file below a link", &below_link, "in the manifest");
}

/// The size in an extension header is validated before use. A sparse file's map, which lists its
/// data ranges, must be consistent with the file size.
#[test]
fn invalid_extension_headers_are_refused() {
    let long_name =
        with_changed_header(member("long", b'L', b"x"), |header| header.set_size(1 << 40));
    assert_refused("a long name", &replacing_file_a(long_name), "the size of a header");
    let mut sparse = tar::Header::new_gnu();
    sparse.as_gnu_mut().unwrap().name[..6].copy_from_slice(b"data/a");
    sparse.set_entry_type(tar::EntryType::GNUSparse);
    sparse.set_size(5);
    for (offset, len, size) in [
        ("00000000000", "00000000006", "00000000005"),
        ("00000000001", "00000000005", "00000000005"),
        ("77777777777", "77777777777", "00000000005"),
    ] {
        let mut header = sparse.clone();
        let gnu = header.as_gnu_mut().unwrap();
        gnu.sparse[0].offset[..11].copy_from_slice(offset.as_bytes());
        gnu.sparse[0].numbytes[..11].copy_from_slice(len.as_bytes());
        gnu.realsize[..11].copy_from_slice(size.as_bytes());
        header.set_cksum();
        let map = Member { header, content: b"first".to_vec() };
        assert_refused("a map", &replacing_file_a(map), "the map of a sparse file");
    }
    // A hole of 4 EiB costs nothing to write, but would take forever to hash. The leading byte
    // 0x80 marks the size as binary instead of octal.
    let mut header = sparse.clone();
    header.as_gnu_mut().unwrap().realsize = [0x80, 0, 0, 0, 0x40, 0, 0, 0, 0, 0, 0, 0];
    header.set_size(0);
    header.set_cksum();
    let hole = Member { header, content: Vec::new() };
    let members = correct_members();
    let with_hole = [hole, members[0].clone(), members[3].clone()];
    assert_refused("a hole", &archive_of(&with_hole), "the archive is 4611686018427387904");
}

/// The limit applies to the total size of the holes in all sparse files.
#[test]
fn a_total_hole_size_above_the_limit_is_reported() {
    let hole = |name: &str, size_bytes: u64| {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::GNUSparse);
        header.set_size(0);
        let gnu = header.as_gnu_mut().unwrap();
        gnu.name[..name.len()].copy_from_slice(name.as_bytes());
        // The leading byte 0x80 marks the size as binary instead of octal.
        gnu.realsize[0] = 0x80;
        gnu.realsize[4..].copy_from_slice(&size_bytes.to_be_bytes());
        header.set_cksum();
        Member { header, content: Vec::new() }
    };
    let mut large = listed_file("data/b", b"");
    large["size_bytes"] = json!(16u64 << 30);
    let lines = vec![listed_file("data/a", &[0; 4096]), large];
    let members = [
        file("MANIFEST.json", &manifest_bytes(&manifest_json(vec![listed_dir("data")], lines))),
        directory("data/"),
        hole("data/a", 4096),
        hole("data/b", 16 << 30),
    ];
    let reason = "the size of all holes is 17179873280, above the limit of 17179869184";
    assert_refused("holes", &archive_of(&members), reason);
}

/// Repacking an archive may reorder its members and change their headers, but the contents must
/// still match the manifest.
#[test]
fn an_archive_must_contain_each_listed_file_exactly_once() {
    let correct = correct_members();
    let archive_with = |numbers: &[usize]| {
        archive_of(&numbers.iter().map(|number| correct[*number].clone()).collect::<Vec<_>>())
    };
    assert_refused("twice", &archive_with(&[0, 1, 2, 2, 3, 4]), "\"data/a\", which occurs twice");
    assert_refused("missing", &archive_with(&[0, 1, 2, 4]), "data/b is missing");
    assert_refused(
        "manifest twice",
        &archive_with(&[0, 0, 1, 2, 3, 4]),
        "\"MANIFEST.json\", which occurs twice",
    );
    assert_refused(
        "end twice",
        &archive_with(&[0, 1, 2, 3, 4, 4]),
        "\"END.json\", which occurs twice",
    );
    assert_refused(
        "another case",
        &replacing_file_a(file("data/A", b"first")),
        "data/a is missing",
    );
    assert_refused(
        "another kind",
        &replacing_file_a(directory("data/a/")),
        "a file in the archive is a directory",
    );
    let mut other_end = correct.clone();
    other_end[4] = end_member(b"another manifest", 4, &[]);
    assert_refused("another end", &archive_of(&other_end), "the last file of the archive");
}

#[test]
fn sizes_and_contents_must_match_the_manifest() {
    assert_refused("longer", &replacing_file_a(file("data/a", b"first!")), "the archive is 6");
    assert_refused("shorter", &replacing_file_a(file("data/a", b"firs")), "the archive is 4");
    assert_refused("content", &replacing_file_a(file("data/a", b"First")), "a file's CRC-32");
    let mut wrong = file("data/a", b"first");
    // A tar header has its checksum at offset 148.
    wrong.header.as_mut_bytes()[148] ^= 1;
    assert_refused("header checksum", &replacing_file_a(wrong), "checksum");
    let huge =
        with_changed_header(file("data/a", b"first"), |header| header.set_size(u64::MAX / 2));
    // The declared size extends far past the end of the archive, which is reported as truncation.
    let (code, _, text) = expect_refusal(&replacing_file_a(huge));
    assert_eq!(code, Code::R114, "{text}");
}

/// Modes and owners in tar headers are ignored, because another `tar` may have written them.
#[test]
fn restore_writes_only_what_the_manifest_lists() {
    let dir = tempfile::tempdir().unwrap();
    let mut members = correct_members();
    members[2] = with_changed_header(file("data/a", b"first"), |header| {
        header.set_mode(0o4777);
        header.set_mtime(1);
        header.set_uid(12_345);
    });
    members.insert(2, file("data/more", b"not listed"));
    members.insert(2, member("data/link", b'2', b""));
    fs::write(dir.path().join("a.tgz"), archive_of(&members)).unwrap();
    let target = dir.path().join("t");
    let source = Source::File(dir.path().join("a.tgz"));
    let options = RestoreOptions::default();
    let restored = backup::restore(&os(), source, &target, options, &mut Unobserved).unwrap();
    let found = fs::metadata(target.join("a")).unwrap();
    assert_eq!((found.mode() & 0o7777, found.mtime()), (0o644, MTIME as i64));
    assert_eq!(support::names_in(&target), ["a", "b"]);
    let found = restored.findings.iter().next().unwrap();
    assert_eq!((found.code, found.severity), (Code::R117, Severity::Info));
}

#[test]
fn only_the_full_check_notices_different_contents_with_the_same_crc() {
    let (good, bad) = ([0u8; 8], [0x41u8, 0x06, 0x71, 0xdb, 0x01, 0, 0, 0]);
    assert_eq!(crc32(&bad), crc32(&good));
    let manifest = manifest_bytes(&manifest_json(vec![], vec![listed_file("data/x", &good)]));
    let members = [
        file("MANIFEST.json", &manifest),
        file("data/x", &bad),
        end_member(&manifest, 2, &[&good]),
    ];
    let archive = archive_of(&members);
    assert_refused("digest", &archive, "a file's SHA-256");
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("a"), archive).unwrap();
    assert_eq!(verify(&dir.path().join("a"), Level::Quick).findings.total(), 0);
}

#[test]
fn manifests_that_contradict_themselves_are_refused() {
    let data = || vec![listed_dir("data")];
    let a = || listed_file("data/a", b"first");
    let cases: Vec<(&str, Vec<Value>, Vec<Value>, &str)> = vec![
        ("twice", data(), vec![a(), a()], "every name once"),
        ("order", data(), vec![listed_file("data/b", b""), a()], "in order"),
        (
            "file and directory",
            vec![listed_dir("data"), listed_dir("data/a")],
            vec![a()],
            "every name once",
        ),
        ("below a file", data(), vec![a(), listed_file("data/a/b", b"")], "its directory listed"),
        ("orphan", data(), vec![listed_file("data/x/y", b"")], "its directory listed"),
        ("orphan directory", vec![listed_dir("data/x")], vec![], "its directory listed"),
        (
            "top-level directory as a file",
            vec![],
            vec![listed_file("data", b"")],
            "a file in the archive",
        ),
    ];
    for (what, directories, files, reason) in cases {
        assert_refused(what, &archive_of(&with_listing(directories, files)), reason);
    }
    for (key, value, reason) in [
        ("mode", json!("10000"), "a mode is"),
        ("mode", json!("rw-"), "a mode is"),
        ("mtime_ns", json!(1_000_000_000), "nanoseconds"),
        ("crc32", json!("123"), "a CRC-32 is"),
        ("sha256", json!("ab"), "a SHA-256 is"),
        ("size_bytes", json!(-1), "the manifest is"),
        ("size_bytes", json!(u64::MAX), "the sum of all sizes"),
        ("path", json!(null), "the manifest is"),
    ] {
        let mut line = a();
        line[key] = value;
        assert_refused(key, &archive_of(&with_listing(data(), vec![line])), reason);
    }
}

#[test]
fn a_manifest_with_a_wrong_checksum_is_refused() {
    let mut members = correct_members();
    let manifest = members[0].content.clone();
    for (what, from, to) in [
        ("content", "0644", "0600"),
        ("digits", "\"manifest_sha256\": \"", "\"manifest_sha256\": \"0"),
        ("first key", "manifest_sha256", "manifest_sha255"),
        ("indentation", "{\n  \"", "{\n \""),
    ] {
        let text = String::from_utf8(manifest.clone()).unwrap().replacen(from, to, 1);
        members[0] = file("MANIFEST.json", text.as_bytes());
        assert_refused(what, &archive_of(&members), "the manifest");
    }
    for text in ["", "{}", "\0\0\0", "[[[[[[[[[[[[[[[["] {
        members[0] = file("MANIFEST.json", text.as_bytes());
        assert_refused(text, &archive_of(&members), "the manifest");
    }
}

#[test]
fn a_newer_manifest_is_reported_as_unsupported_not_damaged() {
    let mut newer = manifest_json(vec![], vec![]);
    newer["manifest_version"] = json!(3);
    newer["files"] = json!("something else");
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a");
    fs::write(&path, archive_of(&[file("MANIFEST.json", &manifest_bytes(&newer))])).unwrap();
    let error = backup::verify(&os(), &path, Level::Full, &mut Unobserved).unwrap_err();
    assert!(matches!(error, Error::Unsupported { found: 3, known: 2, .. }), "{error}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn decompression_bombs_are_refused() {
    // The header and the manifest declare an 8 TiB file, which could not fit in an archive this
    // small even when compressed.
    let mut line = listed_file("data/a", b"");
    line["size_bytes"] = json!(1u64 << 43);
    let manifest = manifest_bytes(&manifest_json(vec![listed_dir("data")], vec![line]));
    let huge_file = with_changed_header(file("data/a", b""), |header| header.set_size(1 << 43));
    let members = [file("MANIFEST.json", &manifest), directory("data/"), huge_file];
    assert_refused("absurd sum", &archive_of(&members), "the sum of all sizes");

    let huge_manifest =
        with_changed_header(file("MANIFEST.json", b""), |header| header.set_size(1 << 40));
    assert_refused("huge manifest", &archive_of(&[huge_manifest]), "the size of the manifest");

    // Zeros after the end of an archive are accepted, but only the first 16 MiB are read.
    let mut bomb = archive_of(&correct_members());
    let zeros = gzip(&vec![0; 1 << 20]);
    (0..ci_or_deep(128, 4096)).for_each(|_| bomb.extend_from_slice(&zeros));
    assert_eq!(findings_in(&bomb), []);

    if support::level() != support::Level::Deep {
        return skipped_tests::skip("a part needs RAFTLOG_TESTS=deep");
    }
    let many: Vec<Value> =
        (0..100_001).map(|n| listed_file(&format!("data/{n:06}"), b"")).collect();
    let many = with_listing(vec![listed_dir("data")], many);
    let (_, _, text) = expect_refusal(&archive_of(&many));
    assert!(
        text.contains("the number of names") || text.contains("size of the manifest"),
        "{text}"
    );
}

/// What gzip writes for an empty input.
const EMPTY_GZIP: [u8; 20] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0];

/// Returns the code and severity of each `verify` finding, and asserts that `restore` succeeds.
fn findings_in(bytes: &[u8]) -> Vec<(Code, Severity)> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a");
    fs::write(&path, bytes).unwrap();
    let found = verify(&path, Level::Full).findings;
    let (source, target) = (Source::File(path), dir.path().join("t"));
    let options = RestoreOptions::default();
    backup::restore(&os(), source, &target, options, &mut Unobserved).unwrap();
    assert_eq!(fs::read(target.join("a")).unwrap(), b"first");
    found.iter().map(|fault| (fault.code, fault.severity)).collect()
}

#[test]
fn trailing_zeros_are_accepted_and_other_trailing_data_is_a_warning() {
    let good = archive_of(&correct_members());
    for padding in [vec![0], vec![0; 10_240], EMPTY_GZIP.to_vec(), gzip(&[0; 512])] {
        assert_eq!(findings_in(&[good.as_slice(), &padding].concat()), []);
    }
    for more in [b"garbage".to_vec(), good.clone(), vec![0x1f], gzip(b"more")] {
        let found = findings_in(&[good.as_slice(), &more].concat());
        assert!(matches!(found[..], [(_, Severity::Warning)]), "{found:?}");
    }
    // Cut off one of the two terminating zero blocks, then both, then `END.json` as well.
    let whole = tar_of(&correct_members());
    for (cut_bytes, expected) in [(512, 0), (1024, 1), (1536 + 100, 1)] {
        assert_eq!(
            findings_in(&gzip(&whole[..whole.len() - cut_bytes])).len(),
            expected,
            "{cut_bytes}"
        );
    }
}

#[test]
fn an_archive_cut_at_any_length_is_refused_as_truncated() {
    let good = archive_of(&correct_members());
    for length in (0..good.len()).step_by(ci_or_deep(29, 1)) {
        let (code, severity, text) = expect_refusal(&good[..length]);
        assert_eq!((code, severity), (Code::R114, Severity::Error), "{length}: {text}");
        assert!(text.contains("truncated"), "{length}: {text}");
    }
}

#[test]
fn an_archive_with_a_flipped_bit_is_refused_or_has_the_same_contents() {
    let tar = tar_of(&correct_members());
    let good = gzip(&tar);
    let mut noticed = 0;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a");
    let step = ci_or_deep(61, 1);
    for bit in (0..good.len() * 8).step_by(step) {
        let mut flipped = good.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        fs::write(&path, &flipped).unwrap();
        // If one of the first three bytes is wrong, the file is not recognised as an archive, and
        // `verify` returns an error instead of findings. That also counts as noticed.
        let found = backup::verify(&os(), &path, Level::Full, &mut Unobserved);
        if found.is_err() || found.is_ok_and(|found| found.findings.errors() > 0) {
            noticed += 1;
            continue;
        }
        // Some flipped bits do not change the decompressed data. Others change only the gzip
        // checksum, which does not matter because the manifest has its own digests. Either way, the
        // decompressed bytes must be unchanged.
        let mut content = Vec::new();
        let read = MultiGzDecoder::new(flipped.as_slice()).read_to_end(&mut content);
        assert!(content == tar, "bit {bit} went unnoticed: {read:?}");
    }
    let tried = good.len() * 8 / step;
    assert!(noticed * 100 > tried * 98, "{noticed} of {tried}");
}

#[test]
fn an_original_path_stays_in_the_target_and_replaces_nothing() {
    for path in ["../a", "/a", "", ".", "b", "b/a", "c/a", "a\0"] {
        let files = vec![listed_file("data/a", b"a"), listed_file("data/b", b"b")];
        let mut manifest = manifest_json(vec![listed_dir("data")], files);
        let digits: Vec<String> = path.bytes().map(|byte| format!("{byte:02x}")).collect();
        manifest["original_paths"] = json!({ "data/a": digits.concat() });
        let manifest = file("MANIFEST.json", &manifest_bytes(&manifest));
        let members = [manifest, directory("data/"), file("data/a", b"a"), file("data/b", b"b")];
        assert_refused(path, &archive_of(&members), "original path");
    }
}
