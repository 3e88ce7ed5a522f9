//! An entry that does not decode is a hole, which `rewind` fills from a base.
//!
//! Each node of the fixture wrote the keys `a*`, `b*` and `big000`, was backed up, and then wrote `c*`.

use std::os::unix::fs::MetadataExt;

use serde_json::{Value, json};

use crate::support::case::Case;

pub(crate) struct Node {
    pub case: Case,
    pub log: &'static str,
    entries: Vec<Value>,
}

impl Node {
    /// The directory of `server`, with `data`, its backup `old.tar.zst`, and the intact copy `intact`.
    pub fn of(server: &str) -> Node {
        let case = Case::of("one-entry").below(server);
        case.run(0, "cp -R data intact");
        let log = if server == "nomad" { "data/server/raft/raft.db" } else { "data/raft/raft.db" };
        let listing = case.says("inspect data --entries --json --quiet", 0, &[]);
        let rows = listing.lines().filter_map(|line| line.parse::<Value>().ok());
        Node { entries: rows.filter(|it| it["index"].is_u64()).collect(), case, log }
    }

    pub fn last(&self) -> u64 {
        self.entries.last().unwrap()["index"].as_u64().unwrap()
    }

    /// The index of the entry that has `key`, and the offset of the key in the log.
    pub fn find(&self, key: &[u8]) -> (u64, usize) {
        let bytes = std::fs::read(self.case.dir.join(self.log)).unwrap();
        let find = |entry: &Value| {
            let [start, len] = ["offset_bytes", "len_bytes"]
                .map(|it| usize::try_from(entry["place"][it].as_u64().unwrap()).unwrap());
            let at = bytes[start..start + len].windows(key.len()).position(|it| it == key)?;
            Some((entry["index"].as_u64().unwrap(), start + at))
        };
        self.entries.iter().find_map(find).unwrap()
    }

    /// Changes one bit at `offset` from the first `text` in the entry that writes `key`.
    fn flip(&self, key: &str, text: &[u8], offset: usize) -> u64 {
        let index = self.find(key.as_bytes()).0;
        let entry = self.entries.iter().find(|it| it["index"] == index).unwrap();
        let start = usize::try_from(entry["place"]["offset_bytes"].as_u64().unwrap()).unwrap();
        self.case.edit(self.log, |bytes| {
            let at = bytes[start..].windows(text.len()).position(|it| it == text).unwrap();
            bytes[start + at + offset] ^= 0x10;
        });
        index
    }

    /// Changes the length of `key` in its request.
    fn break_request(&self, key: &str) -> u64 {
        self.flip(key, &[b"\xa4", key.as_bytes()].concat(), 0)
    }

    pub fn rewind(&self, flags: &str) -> String {
        format!("rewind data --before {} {flags}", self.last() + 1)
    }

    /// Rewinds with `base`, and checks that the result is sound, complete and meant for the node.
    #[track_caller]
    pub fn assert_rebuilt(&self, base: &str) {
        let report = self.case.json(&self.rewind(&format!("--base {base} --out new")));
        let result = &report["result"];
        assert_eq!(
            json!([result["last_index"], result["replaces_node"]]),
            json!([self.last(), true]),
            "{report}"
        );
        assert_eq!(self.case.verdict("new"), "yes yes");
        if base.ends_with(".tar.zst") && result["state_from"].is_null() {
            self.case.says("diff intact new", 0, &[]);
        }
        self.case.remove("new");
    }

    /// Whether `command` suggests the rewind that keeps every entry.
    fn offers_rewind(&self, command: &str) -> bool {
        let cut = format!("--before {} ", self.last() + 1);
        let report = self.case.json(command);
        let mut commands = report["next"].as_array().unwrap().iter();
        commands.any(|step| {
            step["command"].as_str().is_some_and(|it| {
                it.contains("--base BACKUP") && (it.contains(&cut) || it.contains("--in-place"))
            })
        })
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_broken_request_is_taken_from_a_backup_or_covered_by_a_saved_snapshot() {
    for server in ["consul", "nomad"] {
        let node = Node::of(server);
        node.break_request("b003");
        assert!(node.offers_rewind("verify data"), "{server}");
        assert!(node.offers_rewind("repair data --out repaired --dry-run"), "{server}");
        node.assert_rebuilt("old.tar.zst");
        node.assert_rebuilt("old.snap");
    }
}

#[test]
fn several_entries_with_damage_of_any_kind_are_taken_from_a_backup() {
    let node = Node::of("consul");
    node.break_request("a002");
    node.break_request("a003");
    // A field of the request, the envelope, the index, the term and the type.
    node.flip("b001", b"DirEnt", 0);
    node.flip("b003", b"\xa4Data", 5);
    node.flip("b005", b"\xa5Index", 6);
    node.flip("b007", b"\xa4Term", 1);
    node.flip("b009", b"\xa4Type", 5);
    node.assert_rebuilt("old.tar.zst");
}

#[test]
fn a_request_that_may_be_misread_is_replaced_but_does_not_stop_a_rewind() {
    let node = Node::of("consul");
    node.flip("b003", b"DirEnt", 0);
    assert!(node.offers_rewind("verify data"));
    node.case.says(&node.rewind("--out doubtful"), 3, &["R122"]);
    node.assert_rebuilt("old.tar.zst");
    node.assert_rebuilt("old.snap");
}

#[test]
fn no_copy_keeps_an_entry_that_stops_the_server() {
    let node = Node::of("consul");
    let index = node.break_request("c002");
    let cut = format!("--before {index}");
    for base in ["", "--base old.tar.zst ", "--base old.snap "] {
        node.case.says(&node.rewind(&format!("{base}--out new")), 12, &["R122", &cut]);
    }
    node.case.says(&format!("rewind data --skip {} --out new", node.last()), 12, &[]);
    assert!(!node.case.dir.join("new").exists());
    node.case.says(&format!("rewind data {cut} --out new"), 0, &[]);
    assert_eq!(node.case.verdict("new"), "yes yes");
}

#[test]
fn a_base_that_has_the_same_damage_does_not_help_but_an_older_one_does() {
    let node = Node::of("consul");
    node.break_request("b003");
    node.case.says("backup data damaged.tar.gz", 3, &[]);
    node.case.says(&node.rewind("--base damaged.tar.gz --out new"), 12, &["R122"]);
    node.assert_rebuilt("damaged.tar.gz --base old.tar.zst");
}

#[test]
fn a_broken_entry_in_a_base_does_not_make_it_foreign() {
    let node = Node::of("consul");
    node.break_request("b003");
    let rewind = format!("rewind intact --before {} --base data --out new", node.last());
    node.case.says(&rewind, 0, &[]);
    assert_eq!(node.case.verdict("new"), "yes yes");
}

#[test]
fn the_broken_entry_itself_can_be_skipped() {
    let node = Node::of("consul");
    let index = node.break_request("c007");
    node.case.says(&format!("rewind data --skip {index} --out new"), 0, &[]);
    assert_eq!(node.case.verdict("new"), "yes yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn vault_does_not_replay_a_broken_request_that_its_state_file_covered() {
    let node = Node::of("vault");
    let [early, late] = ["/b003", "/c002"].map(|key| {
        let (index, at) = node.find(key.as_bytes());
        node.case.edit(node.log, |bytes| {
            let data = bytes[..at].windows(5).rposition(|it| it == b"\xa4Data").unwrap();
            // The first tag of the request gets a wire type that does not exist.
            bytes[data + 8] |= 7;
        });
        index
    });
    let rewind = |cut: u64| format!("rewind data --before {cut} --base old.tar.zst --dry-run");
    node.case.says(&rewind(late + 1), 12, &["R122"]);
    node.case.says(&rewind(late), 0, &[&early.to_string()]);
}

#[test]
fn a_repair_that_corrects_one_bit_still_reports_a_broken_request() {
    let node = Node::of("consul");
    node.break_request("b003");
    node.case.edit(node.log, |bytes| bytes[41] ^= 4);
    node.case.says("repair data --out repaired", 1, &["R122"]);
}

#[test]
fn the_copy_of_a_backup_gets_the_recorded_owner() {
    let node = Node::of("consul");
    let report = node.case.json("rewind old.tar.zst --before 10 --out copy");
    let owner = |path: &str| node.case.dir.join(path).metadata().unwrap().uid();
    // The server of the fixture ran as this user.
    let recorded = 65_534;
    if owner("data") == 0 {
        assert_eq!(["copy", "copy/raft/raft.db", "copy/node-id"].map(owner), [recorded; 3]);
    } else if owner("data") != recorded {
        assert!(report.to_string().contains("chown -R 65534:65534"), "{report}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_repair_in_place_takes_the_entry_from_its_base_and_loses_nothing() {
    let damage: [(&[u8], usize); 4] =
        [(b"\xa4b003", 0), (b"DirEnt", 0), (b"\xa4Data", 5), (b"\xa5Index", 6)];
    for (text, offset) in damage {
        let node = Node::of("consul");
        node.flip("b003", text, offset);
        let report = node.case.json("repair data --in-place --base old.tar.zst");
        let change = &report["change"];
        assert_eq!(json!([change["effect"], change["loses"]]), json!(["applied", []]), "{report}");
        node.case.says("diff intact data", 0, &[]);
    }
}

#[test]
fn dkron_gets_the_job_back_that_it_would_skip() {
    let case = Case::of("dkron-damage");
    assert!(case.json("verify job-undecodable")["next"].to_string().contains("--base BACKUP"));
    case.says("repair job-undecodable --in-place --base healthy", 0, &[]);
    assert_eq!(case.verdict("job-undecodable"), case.verdict("healthy"));
}
