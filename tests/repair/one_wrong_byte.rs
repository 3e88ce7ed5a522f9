//! One wrong byte that the files around it can tell, and that must cost no entry.

use std::fs;

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::problem_codes;

const LOG: &str = "server/raft/raft.db";
const META: &str = "server/raft/snapshots/2-120-1798375089136/meta.json";
/// In `value-nomad`: the elements of the leaf with the entries 120 to 122, and the freelist.
const ELEMENTS: usize = 8192 + 16;
const FREELIST: usize = 53_248;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_wrong_byte_in_the_log_is_judged_as_bbolt_reads_it() {
    let case = Case::of("value-nomad");
    let last_length = ELEMENTS + 2 * 16 + 12;
    // The byte, the bits to flip, the answer, and whether the server starts.
    for (at, by, wanted) in [
        (last_length + 3, 0x10, ["unknown", "unknown"]),
        (last_length + 3, 0x80, ["no", "unknown"]),
        (ELEMENTS + 12 + 2, 4, ["unknown", "unknown"]),
        // The checksum of the newest meta page.
        (16 + 60, 1, ["no", "yes"]),
    ] {
        case.edit(LOG, |bytes| bytes[at] ^= by);
        let start = case.start(".");
        assert_eq!(json!([start["answer"], start["starts"]]), json!(wanted), "{at}: {start}");
        assert_eq!(start["remedy"]["name"], "repair");
        case.says("repair . --out ../repaired.db", 3, &["42 entries"]);
        case.remove("../repaired.db");
        case.edit(LOG, |bytes| bytes[at] ^= by);
    }
}

#[test]
fn damage_that_bbolt_overlooks_does_not_stop_a_start() {
    let changes: [fn(&mut Vec<u8>); 2] =
        [|bytes| bytes[ELEMENTS + 1] = 1, |bytes| bytes[FREELIST + 10] -= 1];
    for change in changes {
        let case = Case::of("value-nomad");
        case.edit(LOG, change);
        assert_eq!(problem_codes(&case.json("verify .")), ["R119"]);
        assert_eq!(case.verdict("."), "yes yes");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_meta_json_that_does_not_decode_is_corrected_or_its_state_is_kept() {
    let case = Case::of("value-nomad");
    let read = || fs::read_to_string(case.dir.join(META)).unwrap();
    let good = read();
    for (from, to) in [("Version\":", "Version\">"), ("Address", "Add\"ess"), ("ka8x", "k`8x")] {
        fs::write(case.dir.join(META), good.replace(from, to)).unwrap();
        let remedy = case.start(".")["remedy"].take();
        assert_eq!(remedy["name"], "correct-meta", "{to}");
        let step =
            remedy["steps"].as_array().unwrap().iter().filter_map(|it| it["command"].as_str());
        case.run(0, &step.collect::<String>());
        assert_eq!(read().parse::<Value>().unwrap(), good.parse::<Value>().unwrap(), "{to}");
    }
    fs::write(case.dir.join(META), &good[..80]).unwrap();
    case.says("verify .", 1, &["state.bin may be intact"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn one_wrong_byte_in_the_state_of_a_snapshot_is_corrected() {
    let case = Case::of("value-nomad");
    let state = META.replace("meta.json", "state.bin");
    let files = || [state.as_str(), META, LOG].map(|it| fs::read(case.dir.join(it)).unwrap());
    let good = files();
    let last = good[0].len() - 1;
    for (at, by) in [(0, 0x80), (20_003, 1), (last, 0xff)] {
        case.edit(&state, |bytes| bytes[at] ^= by);
        let start = case.start(".");
        let remedy = &start["remedy"];
        let found = json!([start["answer"], remedy["name"], remedy["loses"]]);
        assert_eq!(found, json!(["no", "correct-state", "nothing"]), "{at}: {start}");
        let steps = remedy["steps"].as_array().unwrap().iter();
        let commands: Vec<_> = steps.filter_map(|it| it["command"].as_str()).collect();
        let [correct] = commands[..] else { panic!("{remedy}") };
        if at == 0 {
            case.says("repair . --out ../repaired.db", 1, &[correct]);
        }
        case.run(0, correct);
        assert!(files() == good, "{at}");
    }
    assert_eq!(case.verdict("."), "yes yes");
    case.edit(&state, |bytes| [9, last].into_iter().for_each(|at| bytes[at] ^= 1));
    assert_eq!(case.start(".")["remedy"]["name"], "rebuild");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn one_wrong_character_in_the_checksum_of_a_snapshot_is_corrected() {
    let case = Case::of("value-nomad");
    let read = || fs::read_to_string(case.dir.join(META)).unwrap().parse::<Value>().unwrap();
    let good = read();
    let change = |digits: &[usize]| {
        let mut crc = good["CRC"].as_str().unwrap().to_owned();
        for &at in digits {
            crc.replace_range(at..=at, if crc[at..].starts_with('w') { "A" } else { "w" });
        }
        let mut meta = good.clone();
        meta["CRC"] = crc.into();
        fs::write(case.dir.join(META), meta.to_string()).unwrap();
        case.start(".")["remedy"].take()
    };
    assert_eq!(change(&[3, 4])["name"], "rebuild");
    for at in [0, 10] {
        let remedy = change(&[at]);
        assert_eq!(
            json!([remedy["name"], remedy["loses"]]),
            json!(["correct-checksum", "nothing"])
        );
        case.run(0, remedy["steps"][0]["command"].as_str().unwrap());
        assert_eq!(read(), good);
    }
}

#[test]
fn a_state_file_without_its_log_may_be_an_older_copy() {
    let case = Case::of("vault-writes");
    case.remove("good/raft/raft.db");
    let start = case.start("good");
    assert!(start["not_checked"].to_string().contains("vault.db is an older copy"), "{start}");
}
