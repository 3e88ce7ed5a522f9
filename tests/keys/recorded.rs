//! Random workloads that `tests/drills/keys.py --record` has run on real servers, with what these served.

use std::collections::BTreeMap;

use data_encoding::{BASE64, HEXLOWER};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::support::case::Case;
use crate::support::quick_or_ci;

/// The digest of each value, its last change, its flags, and whether a lease or a session holds it.
pub type Served = BTreeMap<Vec<u8>, Value>;

pub fn bytes(text: &Value) -> Vec<u8> {
    BASE64.decode(text.as_str().unwrap().as_bytes()).unwrap()
}

pub fn digest(value: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(value)[..6])
}

/// The keys after each recorded entry.
pub fn served(files: &Case) -> Vec<(u64, Served)> {
    let text = std::fs::read(files.dir.join("served.json")).unwrap();
    let (steps, mut keys) = (serde_json::from_slice::<Vec<Value>>(&text).unwrap(), Served::new());
    let after = |step: &Value| {
        for (key, served) in step["changes"].as_object().unwrap() {
            keys.insert(bytes(&key.as_str().into()), served.clone());
        }
        keys.retain(|_, served| !served.is_null());
        (step["index"].as_u64().unwrap(), keys.clone())
    };
    steps.iter().map(after).collect()
}

/// Returns the exit code of `ls`. Every key that it does not mark must be as it was served.
fn compare(files: &Case, arguments: &str, served: &Served) -> u64 {
    let report = files.json(&format!("ls {arguments}"));
    let code = report["exit_code"].as_u64().unwrap();
    let Some(rows) = report["result"]["keys"].as_array() else { return code };
    let text = |key: &Value| key.as_str().unwrap().as_bytes().to_vec();
    let is_consul = report["result"]["server"] == "consul";
    let key_of = |it: &Value| if is_consul { text(&it["key"]) } else { bytes(&it["key"]) };
    let exported = files.json(&format!("export {arguments}"));
    let values =
        exported.as_array().unwrap().iter().map(|it| (key_of(it), digest(&bytes(&it["value"]))));
    let (values, mut rest): (BTreeMap<_, _>, _) = (values.collect(), served.clone());
    let keys: Vec<Vec<u8>> =
        rows.iter().map(|it| it.get("key_base64").map_or(text(&it["key"]), bytes)).collect();
    assert!(keys.is_sorted());
    for (key, row) in keys.iter().zip(rows) {
        let served = rest.remove(key).unwrap_or_default();
        if row["uncertain"].is_null() {
            let flags = row["flags"].as_u64().unwrap_or_default();
            let found = match row["changed"].is_null() {
                true => json!([values[key], served[1], flags, served[3]]),
                false => json!([values[key], row["changed"], flags, row["held_by"].is_string()]),
            };
            assert_eq!(found, served, "{arguments}: {row}");
        }
    }
    let has_gap = report["result"]["doubts"] != json!([]);
    assert!(has_gap || rest.is_empty(), "{arguments}: {rest:?}");
    assert_eq!(
        code == 3,
        has_gap || rows.iter().any(|it| !it["uncertain"].is_null()),
        "{arguments}"
    );
    code
}

/// The exit codes at a sample of the entries, and at the last one with the saved snapshot as a base.
fn codes(name: &str) -> Vec<u64> {
    let files = Case::of(name);
    let all = served(&files);
    let sample = all.iter().rev().step_by(quick_or_ci(all.len() / 3, 25));
    let at = |(index, keys): &(u64, Served), more| {
        compare(&files, &format!("n1 --before {}{more}", index + 1), keys)
    };
    sample.map(|it| at(it, "")).chain([at(&all[all.len() - 9], " --base base.snap")]).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_release_of_etcd_has_served_the_same_keys() {
    for name in ["etcd-3.4-plain", "etcd-3.5-secure", "etcd-3.6-secure", "etcd-3.7-ambiguous"] {
        let codes = codes(name);
        assert!(codes.iter().all(|code| *code == 0), "{name}: {codes:?}");
    }
}

#[test]
fn consul_has_served_the_same_keys() {
    let codes = codes("consul-secure");
    assert!(codes.iter().all(|code| *code == 0), "{codes:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn keys_that_depend_on_the_release_are_marked() {
    for name in ["etcd-3.4-ambiguous", "consul-ambiguous"] {
        let codes = codes(name);
        assert!(
            codes.contains(&3) && codes.iter().all(|it| [0, 3].contains(it)),
            "{name}: {codes:?}"
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_that_begins_late_is_read_from_a_snapshot_or_from_history() {
    for name in ["etcd-3.6-late", "consul-late"] {
        let codes = codes(name);
        assert!(codes[0] == 0 && codes.iter().all(|it| [0, 3].contains(it)), "{name}: {codes:?}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_history_of_a_key_has_every_entry_that_has_ended_its_session_or_lease() {
    for name in ["consul-secure", "consul-ambiguous", "etcd-3.4-plain"] {
        let files = Case::of(name);
        let (all, mut ends) = (served(&files), BTreeMap::<&str, Vec<_>>::new());
        for ((from, old), (to, new)) in all.iter().zip(&all[1..]) {
            let held = old.iter().filter(|(_, it)| it[3] == true).map(|(key, _)| key);
            let freed = held.filter(|key| new.get(*key).is_none_or(|it| it[3] == false));
            for key in freed.filter(|key| key.iter().all(u8::is_ascii_graphic)) {
                ends.entry(str::from_utf8(key).unwrap()).or_default().push(from + 1..=*to);
            }
        }
        assert!(!ends.is_empty(), "{name}");
        for (key, ends) in ends {
            let rows = files.out(&format!("inspect n1 --key={key}"));
            let indexes = rows.lines().filter_map(|it| it.split_whitespace().next()?.parse().ok());
            for end in ends {
                assert!(indexes.clone().any(|it: u64| end.contains(&it)), "{name}: {key}: {end:?}");
            }
        }
    }
}
