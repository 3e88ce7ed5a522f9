//! Copies that `etcdctl backup` has made. `tests/drills/refusals.py` starts etcd on such copies.

use crate::support::case::Case;
use crate::support::problem_codes;

#[test]
fn a_copy_needs_a_new_cluster_before_it_serves() {
    let case = Case::of("etcdctl-backup");
    for copy in ["without-v3", "young", "store-ahead", "by-3.5"] {
        assert_eq!(case.verdict(copy), "no unknown start-from-copy later-writes", "{copy}");
        let report = case.json(&format!("verify {copy} --before-start"));
        assert_eq!(report["exit_code"], 1, "{copy}");
        assert!(problem_codes(&report).iter().all(|code| *code == "R110"), "{report}");
    }
    case.says("verify without-v3", 1, &["a2c1beeed701", "--force-new-cluster", "--with-v3"]);
    assert_eq!(case.verdict("forced"), "yes yes");
}

#[test]
fn recover_has_the_steps_of_verify() {
    let case = Case::of("etcdctl-backup");
    let flag = "--force-new-cluster";
    for (copy, way) in [
        ("without-v3", flag),
        ("young", flag),
        ("by-3.5", flag),
        ("store-ahead", "--skip-hash-check"),
    ] {
        let report = case.json(&format!("recover {copy}"));
        assert_eq!(report["exit_code"], 0, "{report}");
        let planned = report["result"]["steps"].as_array().unwrap();
        let advised = case.start(copy)["remedy"]["steps"].take();
        let says = advised.as_array().unwrap().iter().filter_map(|step| step["say"].as_str());
        let step = says.into_iter().rfind(|say| say.contains(way)).unwrap();
        assert!(
            planned.iter().any(|it| it.as_str().unwrap().eq_ignore_ascii_case(step)),
            "{report}"
        );
    }
}

#[test]
fn a_copy_has_a_detail_only_if_its_store_has_no_keys() {
    let case = Case::of("etcdctl-backup");
    for (copy, is_empty) in [("without-v3", true), ("by-3.5", false)] {
        let report = case.json(&format!("verify {copy}"));
        assert_eq!(report["findings"][0]["detail"].is_string(), is_empty, "{report}");
    }
}
