//! Tests `migrate` from etcd logs to other formats, and `--group-of`, which combines several logs
//! as the groups of one target.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support;
use crate::support::etcd::{
    BASIC, INSTALLED, OVERWRITE, SNAP, WRITTEN_BY_WAL_PACKAGE, frames, unpack, unpacked,
    write_sparse,
};
use crate::support::etcd_builder::{WalBuilder, bytes, numbers};
use crate::support::etcd_records::ENTRY;
use crate::support::{inspect_entries, json, raftlog, result_of, stdout_of, text};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_converts_to_fastlog_without_losses_and_to_redb_with_listed_losses() {
    let dir = tempfile::tempdir().expect("directory");
    for archive in [BASIC, SNAP, OVERWRITE, INSTALLED, WRITTEN_BY_WAL_PACKAGE] {
        let source = unpacked(archive);
        let target = dir.path().join(format!("{archive}.fl"));
        let report =
            json(0, &["migrate", "--json", text(&source), text(&target), "--to", "fastlog"]);
        let losses = report["result"]["plan"]["losses"].as_array().expect("losses").clone();
        let other = |loss: &Value| loss["name"] != "superseded-records";
        assert!(!losses.iter().any(other), "{losses:?}");
        stdout_of(0, &["verify", "--strict", text(&target)]);
        let [a, b] =
            [&source, &target].map(|path| inspect_entries(path, &["--payload", "hex"], &[0]));
        let plain = |mut entry: Value| {
            entry.as_object_mut().expect("entry").remove("place");
            entry
        };
        let [a, b] = [a, b].map(|all| all.into_iter().map(plain).collect::<Vec<_>>());
        assert_eq!(a, b, "{archive}");
        let count = a.len();
        let [a, b] = [&source, &target].map(|path| {
            let report = json(0, &["inspect", "--state", "--json", text(path)]);
            let group = &report["result"]["groups"][0];
            (group["hard_state"].clone(), group["stable"].clone(), group["snapshot"].clone())
        });
        assert_eq!(a, b, "{archive}");
        stdout_of(0, &["diff", text(&source), text(&target)]);
        let redb = dir.path().join(format!("{archive}.redb"));
        let to = ["migrate", text(&source), text(&redb), "--to", "redb"];
        stdout_of(12, &to);
        let all = "commit-index,vote-candidate,snapshot-marker,entry-kind";
        stdout_of(0, &[&to[..], &["--allow-loss", all]].concat());
        let written = inspect_entries(&redb, &[], &[0]);
        assert_eq!(written.len(), count, "{archive}");
        let foreign = written.iter().filter(|one| one["kind"] == "unknown");
        let codes: Vec<&Value> = foreign.map(|one| &one["kind_code"]).collect();
        // Two of the logs have an etcd membership change, a kind that this target does not know.
        // Kind codes below 0x80 are reserved for hashicorp/raft, so such an entry gets etcd's code
        // plus 0x80.
        let expected: &[u64] = match archive {
            BASIC => &[0x81],
            WRITTEN_BY_WAL_PACKAGE => &[0x82],
            _ => &[],
        };
        assert_eq!(serde_json::json!(codes), serde_json::json!(expected), "{archive}");
    }
}

#[test]
fn etcd_wal_cannot_be_a_target() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("wal");
    stdout_of(15, &["migrate", text(&unpacked(BASIC)), text(&target), "--to", "etcd-wal"]);
    assert!(!target.exists());
}

/// etcd identifies members by number, and hashicorp/raft by name. A hashicorp/raft node ignores a
/// vote without a name, and would vote again in the same term.
#[test]
fn a_vote_for_a_numeric_id_is_kept_in_formats_without_numeric_ids() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(8, 1);
    log.state(2, 0x8e9e_05c5, 8);
    log.write(&data);
    for format in ["redb", "boltdb", "raft-wal", "raft-fastlog"] {
        let target = temp.path().join(format);
        let words = ["migrate", text(&data), text(&target), "--to", format, "--json"];
        let plan = json(12, &words);
        let losses = plan["result"]["plan"]["losses"].as_array().expect("losses").clone();
        assert!(losses.iter().any(|loss| loss["name"] == "vote-candidate"), "{format}: {plan}");
        let names = losses.iter().map(|loss| loss["name"].as_str().expect("a name"));
        let names = names.collect::<Vec<_>>().join(",");
        stdout_of(0, &[&words[..], &["--allow-loss", &names]].concat());
        let state = json(0, &["inspect", "--state", "--json", text(&target)]);
        let vote = &state["result"]["groups"][0]["hard_state"]["vote"];
        assert_eq!(vote["term"], 2, "{format}: {state}");
        assert_eq!(vote["candidate"], "node 2392720837 (hex 8e9e05c5)", "{format}");
        let out = stdout_of(0, &["inspect", text(&target)]);
        assert!(out.contains("vote node 2392720837 (hex 8e9e05c5) in term 2"), "{format}: {out}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_entry_too_large_for_raft_wal_is_refused_before_anything_is_written() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(2, 1);
    log.entry(3, 1, &vec![7; (64 << 20) + 1]);
    log.entries(4..=4, 1);
    log.state(1, 7, 4);
    log.write(&data);
    let target = temp.path().join("wal");
    for dry_run in [&["--dry-run"][..], &[]] {
        let words = ["migrate", text(&data), text(&target), "--to", "raft-wal"];
        let losses = ["--allow-loss", "commit-index,vote-candidate,extensions"];
        let (code, _, err) = result_of(&raftlog([&words[..], &losses, dry_run].concat()));
        assert_eq!(code, 12, "{err}");
        assert!(err.contains("entry 3 has 67108865 bytes"), "{err}");
        assert_eq!(fs::read_dir(temp.path()).expect("list").count(), 1, "only the source is there");
    }
}

#[test]
fn a_dry_run_and_the_migration_agree_on_entries_of_unknown_types() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    let types = [3, 0x7f, 0x80, 0xff, 0x100, 300, u64::from(u32::MAX), 7 << 32 | 300];
    for (at, kind) in (1..).zip(types) {
        // A record of type 2 is an entry.
        log.record(2, &[numbers(&[(1, kind), (2, 1), (3, at)]), bytes(4, b"what")].concat());
    }
    log.state(1, 7, types.len() as u64);
    log.write(&data);
    let allowed = "commit-index,vote-candidate,extensions,snapshot-marker,stable-keys";
    for format in ["raft-wal", "boltdb", "fastlog"] {
        let target = temp.path().join(format);
        let words = ["migrate", text(&data), text(&target), "--to", format, "--allow-loss"];
        let with_types = format!("{allowed},entry-kind");
        for losses in [allowed, with_types.as_str()] {
            // FastLog can hold entries of any type, so it never needs the loss `entry-kind`. Both
            // iterations of this loop therefore succeed for FastLog.
            let losses = if format == "fastlog" { "commit-index" } else { losses };
            let run =
                |options: &[&str]| result_of(&raftlog([&words[..], &[losses], options].concat()));
            // An accepted migration ends with a warning, because etcd writes no such types.
            let expected = if losses == allowed { 12 } else { 3 };
            let (code, out, err) = run(&["--dry-run"]);
            assert_eq!(code, expected, "{format}: {out}{err}");
            let (code, out, err) = run(&[]);
            assert_eq!(code, expected, "{format}: {out}{err}");
            assert_eq!(target.exists(), code == 3);
            fs::remove_dir_all(&target).or_else(|_| fs::remove_file(&target)).ok();
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn many_members_become_groups_of_one_log() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("groups.fl");
    let bolt = support::bolt::file(&support::bolt::DUMPED[0], dir.path());
    let mut members: Vec<(&str, std::path::PathBuf)> =
        [BASIC, SNAP, OVERWRITE, INSTALLED, WRITTEN_BY_WAL_PACKAGE]
            .map(|name| (name, unpacked(name)))
            .to_vec();
    members.push(("bolt", bolt));
    let named = members.iter().map(|(name, path)| format!("{name}={}", path.display()));
    let named: Vec<String> = named.collect();
    let mut arguments = vec!["migrate", "--json", "--to", "fastlog", "--group-of"];
    arguments.extend(named.iter().map(String::as_str));
    arguments.push(text(&target));
    let report = json(0, &arguments);
    assert_eq!(report["source"], Value::Null);
    assert_eq!(report["sources"].as_array().expect("sources").len(), members.len());
    assert_eq!(report["result"]["plan"]["from"], "boltdb, etcd-wal");
    assert_eq!(report["result"]["plan"]["groups"].as_array().expect("groups").len(), members.len());
    assert_eq!(report["result"]["compared"]["equal"], true);
    let plain = |entry: &Value| {
        ["index", "term", "kind", "kind_code", "data_hex"].map(|name| entry[name].clone())
    };
    for (name, path) in &members {
        let expected = inspect_entries(path, &["--payload", "hex"], &[0]);
        let found = inspect_entries(&target, &["--payload", "hex", "--group", name], &[0]);
        assert_eq!(found.len(), expected.len(), "{name}");
        assert!(found.iter().map(plain).eq(expected.iter().map(plain)), "{name}");
        let state = |path: &Path, more: &[&str]| {
            let arguments = ["inspect", "--state", "--json", text(path)];
            let report = json(0, &[&arguments[..], more].concat());
            report["result"]["groups"][0]["hard_state"].clone()
        };
        assert_eq!(state(&target, &["--group", name]), state(path, &[]), "{name}");
    }
    stdout_of(0, &["verify", text(&target)]);
}

#[test]
fn invalid_arguments_are_refused_when_logs_are_combined_into_groups() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("groups.fl");
    let named = [BASIC, SNAP].map(|name| format!("{name}={}", unpacked(name).display()));
    let words = ["migrate", "--to", "fastlog", "--group-of"];
    let both: Vec<&str> = named.iter().map(String::as_str).chain([text(&target)]).collect();
    stdout_of(0, &[&words[..], &both].concat());
    // Nothing is written if an argument is invalid.
    let other = dir.path().join("other");
    for (code, list) in [
        (2, vec![named[0].as_str()]),
        (2, vec!["=x", text(&other)]),
        (2, vec!["no-path", text(&other)]),
        (2, vec![named[0].as_str(), named[0].as_str(), text(&other)]),
        (10, vec!["a=/nowhere/at/all", text(&other)]),
    ] {
        stdout_of(code, &[&words[..], &list].concat());
        assert!(!other.exists(), "{list:?}");
    }
    let (from, to) = (unpacked(BASIC), text(&other));
    for words in [
        vec!["migrate", "--group-of", named[0].as_str(), to],
        vec!["migrate", text(&from), to, "--to", "fastlog", "--group-of", named[0].as_str()],
        vec!["migrate", "--to", "fastlog", "--group", "a", "--group-of", named[0].as_str(), to],
        vec!["migrate", "--to", "fastlog", "--from", "redb", "--group-of", named[0].as_str(), to],
        vec!["migrate", text(&from), "--to", "fastlog"],
    ] {
        stdout_of(2, &words);
    }
    // A target cannot be inside a member's directory.
    let inside = dir.path().join("copy");
    unpack(WRITTEN_BY_WAL_PACKAGE, &inside);
    let (member, inner) =
        (format!("a={}", inside.display()), inside.join(WRITTEN_BY_WAL_PACKAGE).join("wal/in"));
    stdout_of(12, &[&words[..], &[member.as_str(), text(&inner)]].concat());
    assert!(!other.exists() && !inner.exists());
    let dry = [&words[..], &[named[0].as_str(), to, "--dry-run"]].concat();
    assert!(stdout_of(0, &dry).contains("etcd-wal -> fastlog"));
    assert!(!other.exists());
    // A BoltDB file holds only one log.
    let two = [named[0].as_str(), named[1].as_str(), text(&other)];
    stdout_of(12, &[&["migrate", "--to", "boltdb", "--group-of"][..], &two].concat());
}

#[test]
fn two_groups_with_the_same_log_are_refused_and_a_damaged_member_is_named() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("groups.fl");
    let words = ["migrate", "--to", "fastlog", "--group-of"];
    let member = unpacked(SNAP);
    let named = |name: &str, path: &Path| format!("{name}={}", path.display());
    let run = |members: [&str; 2]| {
        result_of(&raftlog([&words[..], &members[..], &[text(&target)]].concat()))
    };
    // Both paths lead to the same log.
    let link = dir.path().join("link");
    std::os::unix::fs::symlink(&member, &link).expect("linked");
    let (code, _, err) = run([&named("a", &member), &named("b", &link)]);
    assert_eq!(code, 2, "{err}");
    assert!(err.contains("groups a and b are the same log"), "{err}");
    // A copy may be intended, so it is accepted with a warning.
    let copy = dir.path().join("copy");
    unpack(SNAP, &copy);
    let (code, out, err) = run([&named("a", &member), &named("b", &copy.join(SNAP))]);
    assert_eq!(code, 3, "{err}");
    assert!(out.contains("a and b are logs of member"), "{out}{err}");
    assert!(out.contains("one is a copy"), "{out}{err}");
    fs::remove_dir_all(&target).expect("removed");
    let segment = copy.join(SNAP).join("member/wal/0000000000000000-0000000000000000.wal");
    let mut bytes = fs::read(&segment).expect("segment");
    let damaged =
        frames(&bytes).into_iter().filter(|frame| frame.kind == ENTRY).nth(340).expect("entry");
    bytes[damaged.at + 40] ^= 1;
    write_sparse(&segment, &bytes);
    let (code, _, err) = run([&named("a", &member), &named("b", &copy.join(SNAP))]);
    assert_eq!(code, 1, "{err}");
    let hint = format!("raftlog verify {}", copy.join(SNAP).display());
    assert!(err.contains(&hint), "{err}");
    assert!(!err.contains(&format!("raftlog verify {}", member.display())), "{err}");
    assert!(!target.exists());
}

#[test]
fn a_migrated_group_equals_its_source_log() {
    let temp = tempfile::tempdir().expect("directory");
    let [a, b] = ["a", "b"].map(|name| temp.path().join(name));
    WalBuilder::with_entries(8, 1).write(&a);
    let mut other = WalBuilder::with_entries(9, 2);
    other.state(3, 0x11, 9);
    other.write(&b);
    let groups = temp.path().join("groups.fl");
    let groups_of = [format!("--group-of=a={}", text(&a)), format!("--group-of=b={}", text(&b))];
    stdout_of(0, &["migrate", "--to", "fastlog", &groups_of[0], &groups_of[1], text(&groups)]);
    for (name, source) in [("a", &a), ("b", &b)] {
        for [one, two] in [[source, &groups], [&groups, source]] {
            let report = json(0, &["diff", "--json", text(one), text(two), "--group", name]);
            assert_eq!(report["result"]["identical"], true, "{report}");
            assert_eq!(report["result"]["groups"][0]["group"], name);
        }
        let single = temp.path().join(format!("{name}.fl"));
        let words = ["migrate", "--to", "fastlog", text(&groups), text(&single), "--group", name];
        stdout_of(0, &words);
        stdout_of(0, &["diff", text(source), text(&single)]);
    }
    let (code, out, err) = result_of(&raftlog(["diff", text(&a), text(&groups), "--group", "b"]));
    assert_eq!(code, 1, "{out}{err}");
    assert!(err.contains(&format!("raftlog inspect {} --state\n", text(&a))), "{err}");
    let out = stdout_of(1, &["diff", text(&a), text(&groups)]);
    assert!(out.contains("presence"), "{out}");
}

/// The three logs name the same member, but only two of them have the same entries.
#[test]
fn a_duplicate_is_found_among_three_logs_with_the_same_ids() {
    let temp = tempfile::tempdir().expect("directory");
    let groups_of = [("a", 8, 1), ("b", 9, 2), ("c", 9, 2)].map(|(name, last, term)| {
        let data = temp.path().join(name);
        WalBuilder::with_entries(last, term).write(&data);
        format!("--group-of={name}={}", text(&data))
    });
    let [a, b, c] = groups_of.each_ref().map(String::as_str);
    let groups = temp.path().join("groups.fl");
    let out = stdout_of(3, &["migrate", "--to", "fastlog", a, b, c, text(&groups)]);
    assert!(out.contains("b and c are logs of member 1111 and have the same entries"), "{out}");
}
