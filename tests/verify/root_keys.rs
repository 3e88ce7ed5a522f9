//! Nomad nodes whose state names a root key that `keystore` lacks.

use std::fs;

use crate::support::case::Case;
use crate::support::{findings, pairs};

const KEY: &str = "e319c5ba-d747-c0e6-a244-417c0da676cd";
/// The key with which the server began, before the snapshot was restored.
const FIRST_KEY: &str = "84280256-2c04-f28f-183a-2d208893ec30";

fn problems(case: &Case, command: &str) -> Vec<(String, String)> {
    findings(&case.json(command)).into_iter().filter(|(_, severity)| severity != "info").collect()
}

#[test]
fn a_sole_voter_without_its_active_key_has_an_error_until_the_file_is_back() {
    let case = Case::of("nomad-key-missing");
    for (node, ending) in [("restored", "nks.json"), ("upgraded", "awskms.prod.nks.json")] {
        assert_eq!(problems(&case, &format!("verify {node}")), pairs(&[("R121", "error")]));
        assert_eq!(case.verdict(node), "no yes restore-key nothing");
        case.says(&format!("backup {node} {node}.tar.gz"), 3, &[KEY]);
        case.says(&format!("verify {node}.tar.gz"), 1, &[KEY]);
        let keystore = case.dir.join(node).join("server/keystore");
        let other = fs::read_to_string(keystore.join(format!("{FIRST_KEY}.nks.json"))).unwrap();
        fs::write(keystore.join(format!("{KEY}.{ending}")), other.replace(FIRST_KEY, KEY)).unwrap();
        assert_eq!(case.verdict(node), "yes yes");
    }
}

#[test]
fn a_missing_key_is_a_warning_after_a_rotation() {
    let case = Case::of("nomad-key-missing");
    assert_eq!(problems(&case, "verify rotated"), pairs(&[("R121", "warning")]));
    assert_eq!(case.verdict("rotated"), "unknown yes restore-key nothing");
}

#[test]
fn deleted_and_wrapped_keys_need_no_file() {
    let case = Case::of("nomad-key-missing");
    for node in ["removed", "wrapped"] {
        case.remove(&format!("{node}/server/keystore"));
        assert_eq!(case.verdict(node), "yes yes");
    }
}

#[test]
fn a_missing_key_does_not_prevent_a_rewind() {
    let case = Case::of("nomad-key-missing");
    let report = case.json("rewind upgraded --before 32 --out new");
    assert!(report["error"].is_null(), "{report:#}");
    assert_eq!(case.verdict("new"), "no yes restore-key nothing");
}

/// Only the log names this key. Nomad 1.7.7 fetched it from the other servers.
#[test]
fn a_missing_key_is_a_warning_if_the_cluster_has_other_servers() {
    let case = Case::of("nomad-key-missing");
    assert_eq!(case.verdict("one-of-three"), "yes yes");
    case.remove("one-of-three/server/keystore");
    assert_eq!(problems(&case, "verify one-of-three"), pairs(&[("R121", "warning")]));
    assert_eq!(case.verdict("one-of-three"), "unknown yes restore-key nothing");
}
