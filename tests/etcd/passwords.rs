//! Tests that the passwords in an etcd log are printed only if the user asks for raw bytes.

use std::fs;

use crate::support::etcd::varint_of;
use crate::support::etcd_builder::{WalBuilder, bytes};
use crate::support::etcd_records::{ENTRY, HEAD, first_segment};
use crate::support::{raftlog, result_of, stdout_of, text};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_password_is_printed_only_if_raw_bytes_are_requested() {
    let dir = tempfile::tempdir().expect("directory");
    let password = "correct-horse";
    let user = [&[0x0au8, 4][..], b"root", &[0x12, 13], password.as_bytes()].concat();
    // The etcdserverpb field numbers of the `authenticate`, `auth_user_add` and
    // `auth_user_change_password` requests.
    for (number, name) in [(1012u32, "authenticate"), (1100, "add"), (1103, "change_password")] {
        let tag = varint_of(number << 3 | 2);
        let request = [&tag[..], &[user.len() as u8], &user[..]].concat();
        let head = [8, 0, 0x10, 1, 0x18, 1, 0x22, request.len() as u8];
        let entry = [&head[..], &request[..]].concat();
        let wal = dir.path().join(name);
        fs::create_dir(&wal).expect("directory");
        let bytes = first_segment(&[&HEAD[..], &[(ENTRY, &entry)]].concat());
        fs::write(wal.join("0000000000000000-0000000000000000.wal"), bytes).expect("written");
        let secrets = [
            password.to_owned(),
            data_encoding::BASE64.encode(&request),
            data_encoding::HEXLOWER.encode(&request),
        ];
        let shows = |mode: &str, format: &str| {
            let arguments =
                ["inspect", "--entries", "--payload", mode, "--format", format, text(&wal)];
            let out = stdout_of(0, &arguments);
            (secrets.iter().any(|secret| out.contains(secret)), out)
        };
        for format in ["text", "jsonl", "csv"] {
            for mode in ["none", "digest", "utf8", "auto"] {
                let (found, out) = shows(mode, format);
                assert!(!found, "{name}, {mode} as {format}: {out}");
            }
        }
        assert!(shows("auto", "jsonl").1.contains("\"redacted\":true"), "{name}");
        for mode in ["hex", "base64"] {
            assert!(shows(mode, "jsonl").0, "{name}: {mode} is the bytes themselves");
        }
        // No state follows the entry, so its write was interrupted.
        for (code, option) in [(0, "--records"), (3, "--stats"), (3, "--state")] {
            let out = stdout_of(code, &["inspect", option, text(&wal)]);
            assert!(!secrets.iter().any(|secret| out.contains(secret)), "{name}, {option}: {out}");
        }
    }
}

#[test]
fn etcd_2_and_3_passwords_are_printed_only_as_raw_bytes() {
    const SECRET: &str = "hunter2SECRET";
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    // Requests in etcd 2 and etcd 3 format. Field 1100 adds a user, and field 1012 logs a user in.
    let v2 = [
        bytes(2, b"PUT"),
        bytes(3, b"/2/users/root"),
        bytes(4, format!("{{\"user\":\"root\",\"password\":\"{SECRET}\"}}").as_bytes()),
    ];
    let user = [bytes(1, b"root"), bytes(2, SECRET.as_bytes())].concat();
    let requests = [v2.concat(), bytes(2, &v2.concat()), bytes(1100, &user), bytes(1012, &user)];
    for (at, request) in requests.iter().enumerate() {
        log.entry(at as u64 + 1, 1, request);
    }
    log.state(1, 7, 4);
    log.write(&data);
    for mode in ["none", "digest", "utf8", "auto"] {
        for format in ["text", "jsonl", "csv"] {
            let words = ["inspect", "--entries", "--payload", mode, "--format", format];
            let (code, out, err) = result_of(&raftlog([&words[..], &[text(&data)]].concat()));
            assert_eq!(code, 0, "{err}");
            assert!(!(out + &err).contains("SECRET"), "{mode} {format}");
        }
    }
    let words = ["inspect", "--entries", "--payload", "auto", "--format", "jsonl", text(&data)];
    let (_, out, _) = result_of(&raftlog(words));
    assert_eq!(out.matches("\"redacted\":true").count(), 4, "{out}");
    let words = ["inspect", "--entries", "--payload", "hex", "--format", "jsonl", text(&data)];
    let (_, out, _) = result_of(&raftlog(words));
    let hex: String = SECRET.bytes().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(out.matches(&hex).count(), 4);
}

#[test]
fn values_are_shown_on_request_but_passwords_only_as_raw_bytes() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    // Field 4 of a request writes a key, and field 1100 adds a user with a password.
    let put = bytes(4, &[bytes(1, b"config/port"), bytes(2, b"8443")].concat());
    let user = [bytes(1, b"root"), bytes(2, b"hunter2SECRET")].concat();
    let add = [bytes(100, &bytes(2, b"admin")), bytes(1100, &user)].concat();
    // Three requests are incomplete, but their records have valid checksums.
    let requests = [&put[..], &add, &add[..add.len() - 2], &add[..add.len() - 9], &add[9..]];
    for (index, request) in (1..).zip(requests) {
        log.entry(index, 1, request);
    }
    log.state(1, 7, requests.len() as u64);
    log.write(&data);
    for (mode, value) in [("utf8", "\"value\":\"8443\""), ("auto", "\"value_bytes\":4")] {
        for format in ["text", "jsonl", "csv"] {
            let words = ["inspect", "--entries", "--payload", mode, "--format", format];
            let out = stdout_of(0, &[&words[..], &[text(&data)]].concat());
            assert!(out.replace("\"\"", "\"").contains(value), "{mode} {format}: {out}");
            assert!(!out.contains("hunter") && !out.contains("SECRET"), "{mode} {format}: {out}");
            // The secret is not printed in base64 either.
            assert!(!out.contains("\"data_b64\""), "{mode} {format}: {out}");
            let secret = data_encoding::BASE64.encode(&add[..add.len() - 2]);
            assert!(!out.contains(&secret[..secret.len() - 4]), "{mode} {format}: {out}");
        }
    }
    let out = stdout_of(0, &["inspect", "--entries", "--payload", "hex", text(&data)]);
    assert!(out.contains(&data_encoding::HEXLOWER.encode(b"hunter2")), "{out}");
}

#[test]
fn a_password_stays_hidden_after_a_conversion() {
    const SECRET: &str = "hunter2SECRET";
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    let user = format!("{{\"user\":\"root\",\"password\":\"{SECRET}\"}}");
    let v2 = [bytes(2, b"PUT"), bytes(3, b"/2/security/users/root"), bytes(4, user.as_bytes())];
    log.entry(1, 1, &v2.concat());
    log.entry(2, 1, &bytes(1100, &[bytes(1, b"root"), bytes(2, SECRET.as_bytes())].concat()));
    log.state(1, 7, 2);
    log.write(&data);
    for format in ["fastlog", "redb", "boltdb", "raft-wal"] {
        let to = temp.path().join(format);
        let words = ["migrate", text(&data), text(&to), "--to", format, "--allow-loss"];
        let (code, _, err) =
            result_of(&raftlog([&words[..], &["commit-index,vote-candidate"]].concat()));
        assert!(code == 0 || code == 3, "{format}: {err}");
        for mode in ["utf8", "auto"] {
            let words = ["inspect", "--entries", "--payload", mode, "--format", "jsonl"];
            let (code, out, err) = result_of(&raftlog([&words[..], &[text(&to)]].concat()));
            assert_eq!(code, 0, "{format}: {err}");
            assert_eq!(out.matches("\"redacted\":true").count(), 2, "{format} {mode}: {out}");
            assert!(!out.contains("SECRET"), "{format} {mode}: {out}");
            // The payload is not shown in base64 either.
            assert!(!out.contains("data_b64"), "{format} {mode}: {out}");
        }
    }
}
