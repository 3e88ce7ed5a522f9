//! The answer for servers on hashicorp/raft uses all that their files show.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::problem_codes;

/// The node `name`, with room beside it for what a remedy moves away.
fn beside(name: &str) -> Case {
    let case = Case::of(name);
    let parent = case.dir.parent().unwrap().to_owned();
    case.below(parent)
}

fn write(case: &Case, file: &str, text: &str) {
    let path = case.dir.join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// Runs the commands among `steps`, except for a backup.
#[track_caller]
fn follow(case: &Case, steps: &Value) {
    let commands = steps.as_array().unwrap().iter().filter_map(|it| it["command"].as_str());
    for command in commands.filter(|it| !it.starts_with("raftlog backup")) {
        // Until the last step, the node may still have errors.
        assert!(matches!(case.attempt(command).status.code(), Some(0 | 1 | 3)), "{command}");
    }
}

/// The only problem of a node, which must be an error with this code.
#[track_caller]
fn error(case: &Case, node: &str, code: &str) -> Value {
    let report = case.json(&format!("verify {node}"));
    assert_eq!((&report["exit_code"], problem_codes(&report)), (&json!(1), vec![code]), "{report}");
    report["findings"].as_array().unwrap().iter().find(|it| it["code"] == code).unwrap().clone()
}

/// Changes the first byte of every copy of `text`.
fn spoil(case: &Case, file: &str, text: &[u8]) {
    case.edit(file, |bytes| {
        for at in 0..crate::support::used_len(bytes) {
            if bytes[at] == text[0] && bytes[at..].starts_with(text) {
                bytes[at] ^= 1;
            }
        }
    });
}

#[test]
fn a_removed_vault_must_join_again_and_is_not_recovered() {
    let case = Case::of("vault-removed");
    error(&case, "n3", "R134");
    assert_eq!(case.verdict("n3"), "no no rejoin own-copy");
    for flags in ["", " --member n1", " --address n3=127.0.0.1:1 --write"] {
        case.says(&format!("recover n3{flags}"), 12, &["removed"]);
    }
    assert!(!case.dir.join("n3/raft/peers.json").exists());
}

#[test]
fn a_changed_secret_is_found_and_its_entry_is_listed() {
    let case = Case::of("value-vault");
    let index = error(&case, ".", "R135")["index"].clone();
    assert_eq!(case.verdict("."), "unknown unknown restore-or-continue unproven-entries");
    // The log may have the changed copy, so the first step is no rewind.
    let first = case.start(".")["remedy"]["steps"][0]["command"].take();
    assert!(first.as_str().unwrap().starts_with("raftlog backup"), "{first}");
    assert_eq!(case.start(".")["remedy"]["lost"][0]["first"], index);
}

#[test]
fn deletes_chunks_and_a_restore_raise_no_alarm() {
    let case = Case::of("vault-writes");
    assert_eq!([case.verdict("good"), case.verdict("restored")], ["yes yes"; 2]);
    // Vault starts on the restored state, and ignores the older log.
    fs::copy(case.dir.join("good/raft/raft.db"), case.dir.join("restored/raft/raft.db")).unwrap();
    assert!(problem_codes(&case.json("verify restored")).iter().all(|code| *code != "R135"));
}

#[test]
fn a_changed_chunk_or_key_is_found_in_either_file() {
    for (file, text, index) in [
        ("vault.db", &b"xxxxxxxx"[..], 45),
        ("raft/raft.db", b"xxxxxxxx", 45),
        ("raft/raft.db", b"gone\"", 41),
    ] {
        let case = Case::of("vault-writes");
        spoil(&case, &format!("good/{file}"), text);
        assert_eq!(error(&case, "good", "R135")["index"], index);
    }
}

#[test]
fn a_log_with_checksums_proves_that_the_store_has_changed() {
    let case = Case::of("vault-writes");
    case.says("migrate good/raft/raft.db wal --to raft-wal", 0, &[]);
    case.run(0, "rm good/raft/raft.db && mv wal good/raft");
    spoil(&case, "good/vault.db", b"xxxxxxxx");
    assert_eq!(case.verdict("good"), "no unknown restore-or-continue later-writes");
}

#[test]
fn a_yes_says_when_nothing_proves_the_values() {
    for (name, node, unproven) in [
        ("value-nomad", ".", "entries"),
        ("value-vault-policy", ".", "vault.db"),
        ("etcd-skip", "n1", "db"),
    ] {
        let case = Case::of(name);
        let start = case.start(node);
        assert_eq!(json!([start["answer"], start["values_proven"]]), json!(["yes", false]));
        assert!(start["not_checked"].to_string().contains(unproven), "{start}");
        case.says(&format!("verify -v {node}"), 0, &["not every value can be verified"]);
    }
    let case = Case::of("keyring-nomad");
    case.says("migrate server/raft/raft.db wal --to raft-wal", 0, &[]);
    case.run(0, "rm server/raft/raft.db && mv wal server/raft");
    assert_eq!(case.start(".")["values_proven"], true);
}

#[test]
fn an_unusable_snapshot_beyond_the_log_is_evidence_of_a_loss() {
    for (name, answer) in [("2-9-1.tmp", "yes"), ("2-900-1.tmp", "unknown"), ("2-900-1", "no")] {
        let case = Case::of("keyring-consul");
        write(&case, &format!("raft/snapshots/{name}/state.bin"), "x");
        if let Some(id) = name.strip_suffix(".tmp") {
            let index: u64 = id.split('-').nth(1).unwrap().parse().unwrap();
            let meta = json!({"Version": 1, "ID": id, "Index": index, "Term": 2});
            write(&case, &format!("raft/snapshots/{name}/meta.json"), &meta.to_string());
        }
        assert_eq!(case.start(".")["answer"], answer, "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn what_a_repair_makes_whole_is_not_sent_to_a_backup() {
    for (node, verdict) in [
        ("rsync-wal", "no unknown repair nothing"),
        ("rsync-wal-empty", "no no repair nothing"),
        ("freelist", "no no repair nothing"),
        ("segment-deleted", "yes yes repair nothing"),
    ] {
        let case = beside(node);
        assert_eq!(case.verdict(node), verdict, "{node}");
        follow(&case, &case.json(&format!("repair {node} --out new"))["next"]);
        case.says(&format!("verify {node}"), 0, &[]);
        assert_eq!(case.verdict(node), "yes yes", "{node}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_with_a_hole_starts_on_its_state_file() {
    let case = beside("rsync-bolt");
    let remedy = case.start("rsync-bolt")["remedy"].take();
    assert_eq!(json!([remedy["name"], remedy["lost"][0]["first"]]), json!(["rebuild", 380]));
    let first = remedy["steps"].as_array().unwrap().iter().find_map(|it| it["command"].as_str());
    assert_eq!(case.rebuild("rsync-bolt", first.unwrap(), ""), 379);
    assert_eq!(case.start("rsync-bolt")["answer"], "yes");
}

#[test]
fn an_only_voter_needs_no_backup_for_a_misnamed_vote() {
    for (node, log) in
        [("keyring-consul", "raft/raft.db"), ("keyring-nomad", "server/raft/raft.db")]
    {
        for name in [b"LastVoteTerm", b"LastVoteCand"] {
            let case = Case::of(node);
            case.edit(log, |bytes| {
                while let Some(at) = bytes.windows(name.len()).position(|it| it == name) {
                    bytes[at + name.len() - 1] ^= 0x10;
                }
            });
            let remedy = &case.json("verify .")["findings"][0]["remedy"];
            assert_eq!([&case.start(".")["answer"], &remedy["name"]], ["yes", "start"]);
        }
    }
}

#[test]
fn a_list_of_segments_needs_its_freelist_too() {
    const FREELIST: [u8; 2] = [0x10, 0];
    let case = Case::of("segment-deleted");
    case.edit("raft/wal/wal-meta.db", |bytes| {
        bytes.chunks_mut(4096).filter(|page| page[8..10] == FREELIST).for_each(|page| page.fill(0));
    });
    assert_eq!(case.start(".")["starts"], "no");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_file_that_stops_the_server_is_moved_away() {
    const KEYS: &str = r#"["AAAAAAAAAAAAAAAAAAAAAB=="]"#;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let seen = json!({"last_seen_unix": now}).to_string();
    for (node, file, good, bad) in [
        ("keyring-consul", "serf/local.keyring", KEYS, &KEYS[..9]),
        ("keyring-consul", "serf/remote.keyring", KEYS, "[]"),
        ("keyring-consul", "server_metadata.json", seen.as_str(), ""),
        ("keyring-nomad", "server/serf.keyring", KEYS, r#"["AAAA"]"#),
        ("keyring-nomad", "server/raft/version", "", "7"),
    ] {
        let (case, file) = (beside(node), format!("{node}/{file}"));
        write(&case, &file, good);
        assert_eq!(case.verdict(node), "yes yes", "{file}");
        write(&case, &file, bad);
        assert_eq!(case.verdict(node), "no no move-away nothing", "{file}");
        follow(&case, &error(&case, node, "R121")["remedy"]["steps"]);
        assert_eq!(case.verdict(node), "yes yes", "{file}");
    }
}

#[test]
fn after_a_long_pause_the_configuration_of_consul_decides() {
    let case = Case::of("keyring-consul");
    write(&case, "acl-tokens.json", "{");
    assert_eq!(case.verdict("."), "yes yes");
    write(&case, "server_metadata.json", r#"{"last_seen_unix":1}"#);
    assert_eq!(case.verdict("."), "unknown unknown");
}

#[test]
fn a_root_key_of_nomad_must_load() {
    const ID: &str = "11111111-1111-1111-1111-111111111111";
    let (case, file) = (Case::of("keyring-nomad"), format!("server/keystore/{ID}.nks.json"));
    write(&case, "server/keystore/other.nks.json", "");
    write(&case, &file, &json!({"Meta": {"KeyID": ID}}).to_string());
    assert_eq!(case.verdict("."), "yes yes");
    write(&case, &file, "{");
    assert_eq!(case.verdict("."), "no no restore-key nothing");
}

const FULL: &str = "good/wsnapshots/2-103-1798375402776";

#[test]
fn snapshots_of_rqlite_are_held_against_their_checksums() {
    let case = Case::of("rqlite-snapshots");
    case.says("verify good", 0, &[]);
    for (node, file) in
        [("snap-page", "data.db"), ("snap-wal-cut", "01.wal"), ("snap-db-gone", "data.db")]
    {
        assert!(error(&case, node, "R109").to_string().contains(file));
        assert_eq!(case.start(node)["answer"], "no");
        assert_eq!(error(&case, node, "R109")["remedy"]["name"], "copy-database");
    }
    case.says("backup snap-page saved.tar.gz", 3, &[]);
    error(&case, "saved.tar.gz", "R109");
    // With `clean_snapshot` it may start. The error is the reason, and not what raftlog leaves unread.
    case.zero(&format!("{FULL}/data.db"), 8192, 4096);
    let start = case.start("good");
    assert_eq!(json!([start["answer"], start["reason"]]), json!(["unknown", "R109 in data.db"]));
    write(&case, &format!("{FULL}/data.db.crc32"), r#"{"disabled":true}"#);
    case.says("verify good", 0, &[]);
}

#[test]
fn rqlite_needs_every_file_of_its_snapshots_unless_it_is_merging_them() {
    for (file, code_while_merging) in [("", 0), ("/meta.json", 3), ("/data.db.crc32", 0)] {
        let case = Case::of("rqlite-snapshots");
        case.remove(&format!("{FULL}{file}"));
        error(&case, "good", "R109");
        write(&case, "good/wsnapshots/REAP_PLAN", "{}");
        assert_eq!(case.json("verify good")["exit_code"], code_while_merging, "{file}");
    }
}

#[test]
fn rqlite_knows_one_type_of_checksum() {
    let (case, file) = (Case::of("rqlite-snapshots"), format!("{FULL}/data.db.crc32"));
    let good = fs::read_to_string(case.dir.join(&file)).unwrap();
    for (from, to) in [("castagnoli", "ieee"), ("type", "typd")] {
        write(&case, &file, &good.replace(from, to));
        error(&case, "good", "R109");
    }
    write(&case, &file, &good.replace("crc", "CRC"));
    case.says("verify good", 0, &[]);
}

const META: &str = "value-nomad/server/raft/snapshots/2-120-1798375089136/meta.json";

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_changed_meta_json_is_corrected() {
    let case = beside("value-nomad");
    let read = || fs::read_to_string(case.dir.join(META)).unwrap();
    let good = read();
    for (from, to, answer) in [
        ("Version", "Vdrsion", "no"),
        ("Servers", "Servdrs", "no"),
        ("Suffrage\":0", "Suffrage\":1", "no"),
        ("581a", "581b", "no"),
        ("ConfigurationIndex\":1", "ConfigurationIndex\":0", "no"),
        (":120", ":121", "no"),
        (":120", ":100", "unknown"),
        ("Term\":2", "Term\":3", "unknown"),
        ("2-120-", "2-121-", "no"),
        ("CRC", "CRB", "no"),
        ("39285", "39284", "yes"),
    ] {
        write(&case, META, &good.replace(from, to));
        let report = case.json("verify value-nomad");
        assert_eq!(report["result"]["stores"][0]["start"]["answer"], answer, "{to}: {report}");
        let findings = report["findings"].as_array().unwrap().iter();
        let problems: Vec<_> = findings.filter(|it| it["severity"] != "info").collect();
        assert!(problems.iter().all(|it| it["remedy"]["name"] == "correct-meta"), "{to}: {report}");
        follow(&case, &problems[0]["remedy"]["steps"]);
        assert_eq!(read().parse::<Value>().unwrap(), good.parse::<Value>().unwrap(), "{to}");
    }
}

#[test]
fn meta_json_is_decoded_as_in_go() {
    let case = beside("value-nomad");
    let good = fs::read_to_string(case.dir.join(META)).unwrap();
    for (from, to, code) in [("m3g=", "m3h=", 0), ("Index", "index", 0), ("ka8x", "k`8x", 1)] {
        write(&case, META, &good.replace(from, to));
        case.says("verify value-nomad", code, &[]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn vault_needs_its_bucket_of_values_and_its_members() {
    let case = Case::of("vault-writes");
    spoil(&case, "good/vault.db", b"data");
    error(&case, "good", "R109");
    assert_eq!(case.start("good")["starts"], "no");
    let case = Case::of("vault-writes");
    spoil(&case, "good/vault.db", b"_config\x08");
    assert_eq!(case.verdict("good"), "no unknown write-peers nothing");
    follow(&case, &error(&case, "good", "R110")["remedy"]["steps"]);
    case.says("verify good", 0, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn damage_to_applied_entries_stops_vault_only_if_it_takes_the_end_of_the_log() {
    let case = Case::of("vault-writes");
    spoil(&case, "good/raft/raft.db", b"\xa5Index\x14");
    error(&case, "good", "R122");
    assert_eq!(case.verdict("good"), "yes yes repair nothing");
    let last = case.json("inspect good")["result"]["groups"][0]["last_index"].as_u64().unwrap();
    spoil(
        &case,
        "good/raft/raft.db",
        &[&b"\xa5Index"[..], &[u8::try_from(last).unwrap()]].concat(),
    );
    assert_eq!(case.start("good")["answer"], "no");
    let case = Case::of("vault-wal");
    let segment = "raft/wal/00000000000000000001-0000000000000000.wal";
    // Inside the value of entry 55, and then over the frames of the entries from 64 on.
    case.zero(segment, 50_000, 8);
    assert_eq!(case.verdict("."), "yes yes repair nothing");
    case.zero(segment, 73_728, 4096);
    assert_eq!(case.verdict("."), "no unknown repair nothing");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_only_member_without_its_id_is_never_elected() {
    for (name, file, without_file) in
        [("value-nomad", "server/node-id", "no"), ("vault-wal", "node-id", "unknown")]
    {
        let case = Case::of(name);
        case.edit(file, |id| id[0] = b'0');
        assert_eq!(case.verdict("."), "no unknown write-node-id nothing");
        case.remove(file);
        let start = case.start(".");
        assert_eq!(start["answer"], without_file);
        follow(&case, &start["remedy"]["steps"]);
        assert_eq!(case.verdict("."), "yes yes");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_vault_without_its_log_must_still_open_its_other_files() {
    let case = Case::of("vault-writes");
    if case.dir.metadata().unwrap().uid() != 0 {
        return skipped_tests::skip("only root can change the owner of a file");
    }
    case.remove("good/raft/raft.db");
    assert_eq!(case.start("good")["answer"], "yes");
    assert!(
        case.attempt(
            "chown -R 4711:4711 good && chown 0:0 good/vault.db && chmod 600 good/vault.db"
        )
        .status
        .success()
    );
    assert_eq!(case.verdict("good"), "unknown unknown chown nothing");
    follow(&case, &case.start("good")["remedy"]["steps"]);
    assert_eq!(case.start("good")["answer"], "yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_or_a_snapshot_of_another_cluster_is_named() {
    let (case, other) = (Case::of("only-voters"), Case::of("keyring-consul"));
    let take = |file: &str| fs::copy(other.dir.join(file), case.dir.join("consul").join(file));
    let name = "2-16-1798448239464";
    for (taken, foreign, loss) in
        [("raft/raft.db", "raft.db", "own-copy-or-later-writes"), ("node-id", name, "nothing")]
    {
        take(taken).unwrap();
        let finding = error(&case, "consul", "R108");
        assert_eq!(case.verdict("consul"), format!("no unknown keep-one {loss}"));
        let reason = case.start("consul")["reason"].take();
        assert_eq!(reason, format!("R108 in {foreign}"), "{finding}");
    }

    // A second foreign snapshot reaches beyond the log.
    let old = case.dir.join("consul/raft/snapshots").join(name);
    let new = "consul/raft/snapshots/2-99-1798448239464";
    let meta = fs::read_to_string(old.join("meta.json")).unwrap();
    let meta = meta.replace("2-16-", "2-99-").replace("\"Index\":16", "\"Index\":99");
    write(&case, &format!("{new}/meta.json"), &meta);
    fs::copy(old.join("state.bin"), case.dir.join(new).join("state.bin")).unwrap();
    assert_eq!(case.verdict("consul"), "no unknown keep-one nothing");
    let steps = case.start("consul")["remedy"]["steps"].take();

    // Without an id, nothing shows which is foreign, but a start is still not the remedy.
    case.remove("consul/node-id");
    assert_eq!(case.verdict("consul"), "unknown unknown keep-one own-copy-or-later-writes");

    take("node-id").unwrap();
    follow(&case, &steps);
    case.says("verify consul", 0, &[]);
}

const FOREIGN: &str = "consul/raft/snapshots/2-16-1798448239464";

/// A Consul whose own log has the entries 1 to 23, beside the snapshot [`FOREIGN`].
fn with_foreign_snapshot() -> Case {
    let (case, own) = (Case::of("only-voters"), Case::of("keyring-consul"));
    for file in ["raft/raft.db", "node-id"] {
        fs::copy(own.dir.join(file), case.dir.join("consul").join(file)).unwrap();
    }
    case
}

#[test]
fn snapshots_are_not_moved_away_if_the_log_may_lack_entries() {
    const LOSES: &str = "no unknown keep-one own-copy-or-later-writes";
    let case = with_foreign_snapshot();
    let read = |file: &str| fs::read_to_string(case.dir.join(file)).unwrap();
    let (meta, own_id) = (read(&format!("{FOREIGN}/meta.json")), read("consul/node-id"));
    let parsed: Value = serde_json::from_str(&meta).unwrap();
    let foreign_id = parsed["Configuration"]["Servers"][0]["ID"].as_str().unwrap();
    // Its lower term makes the server prefer the foreign one.
    let own = meta
        .replace(foreign_id, own_id.trim())
        .replace("2-16-", "1-60-")
        .replace("\"Term\":2", "\"Term\":1")
        .replace("\"Index\":16", "\"Index\":60");
    for (name, meta, verdict) in [
        ("1-60-1798448239464", own.as_str(), LOSES),
        ("1-60-1798448239464", &own[..100], LOSES),
        ("1-60-1798448239464.tmp", own.as_str(), LOSES),
        ("1-23-1798448239464", &own[..100], "no unknown keep-one nothing"),
    ] {
        let folder = format!("consul/raft/snapshots/{name}");
        case.run(0, &format!("cp -r {FOREIGN} {folder}"));
        write(&case, &format!("{folder}/meta.json"), meta);
        assert_eq!(case.verdict("consul"), verdict, "{name}: {meta}");
        case.remove(&folder);
    }

    let replace = |case: &Case, file: &str, old: &[u8], new: &[u8]| {
        case.edit(file, |bytes| {
            for at in 0..crate::support::used_len(bytes) {
                if bytes[at] == old[0] && bytes[at..].starts_with(old) {
                    bytes[at..at + new.len()].copy_from_slice(new);
                }
            }
        });
    };
    // Entry 20 no longer decodes.
    replace(&case, "consul/raft/raft.db", b"\x14\x85\xa4Data", b"\x14\xc1");
    assert_eq!(case.verdict("consul"), LOSES);

    // No log replaces vault.db, which has the keys.
    let case = Case::of("vault-moved");
    replace(&case, "vault/vault.db", b"v1\x1a\x0f127", b"zz\x1a\x0f128");
    write(&case, "vault/node-id", "v1");
    assert_eq!(case.verdict("vault"), LOSES);
    assert_eq!(case.start("vault")["reason"], "R108 in vault.db");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn other_faults_beside_a_foreign_snapshot_keep_their_remedies() {
    let case = with_foreign_snapshot();
    write(&case, "consul/serf/local.keyring", "[]");
    assert_eq!(case.verdict("consul"), "no no keep-one nothing");
    follow(&case, &case.start("consul")["remedy"]["steps"]);
    case.says("verify consul", 0, &[]);

    let case = with_foreign_snapshot();
    case.edit("consul/raft/raft.db", |bytes| bytes[4096..8192].fill(0));
    assert_eq!(case.verdict("consul"), "no unknown keep-one later-writes");
    let in_json = case.start("consul")["remedy"]["steps"].to_string();
    for steps in [in_json, case.says("verify consul", 1, &[])] {
        let at = |command| steps.find(command).unwrap();
        assert!(
            at("--remedy keep-one") < steps.rfind("raftlog repair consul --in-place").unwrap(),
            "{steps}"
        );
    }
}

#[test]
fn consul_without_its_log_gets_a_no_only_if_it_was_a_server() {
    let case = Case::of("only-voters");
    case.remove("consul/raft");
    case.says("verify consul", 10, &["do not start"]);
    write(&case, "consul/serf/remote.snapshot", "");
    error(&case, "consul", "R119");
    assert_eq!(case.start("consul")["answer"], "no");
}

#[test]
fn the_answer_names_the_broken_snapshot_that_leaves_a_gap() {
    let case = Case::of("value-nomad");
    write(&case, "server/raft/snapshots/2-120-1798375089136/state.bin", "cut");
    let reason = case.start(".")["reason"].take();
    assert!(reason.as_str().unwrap().starts_with("R109"), "{reason}");
}
