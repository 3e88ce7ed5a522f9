//! `compare` and `verify` agree about whether a node can start.

use std::path::{Path, PathBuf};

use crate::support::case::Case;
use crate::support::{archives, names_in, seeded_sample, text};

/// `None` if `compare` cannot open the log, and so says nothing about a start.
fn has_obstacle(case: &Case, node: &str) -> Option<bool> {
    let report = case.json(&format!("compare {node}"));
    Some(report["result"]["nodes"].get(0)?["why_not"]["kind"] == "fault")
}

fn nodes_below(dir: &Path) -> Vec<PathBuf> {
    if ["member", "raft", "info.yaml"].iter().any(|name| dir.join(name).exists()) {
        return vec![dir.to_owned()];
    }
    let paths = names_in(dir).into_iter().map(|name| dir.join(name));
    paths.filter(|it| it.is_dir() && !it.is_symlink()).flat_map(|it| nodes_below(&it)).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn on_fixture_nodes() {
    let mut compared = 0;
    for name in seeded_sample(60, archives::cases()) {
        let case = Case::of(&name);
        for node in nodes_below(&case.dir) {
            let starts = match case.start(text(&node))["answer"].as_str() {
                Some("yes") => true,
                Some("no") => false,
                _ => continue,
            };
            let Some(is_hindered) = has_obstacle(&case, text(&node)) else { continue };
            assert_eq!(is_hindered, !starts, "{name}: {node:?}");
            compared += 1;
        }
    }
    assert!(compared > 10, "{compared}");
}

#[test]
fn an_error_that_does_not_prevent_the_start_is_still_reported() {
    let case = Case::of("segment-deleted");
    case.run(0, "raftlog summary . > ../node.summary || true");
    for node in [".", "../node.summary"] {
        assert_eq!(has_obstacle(&case, node), Some(false));
        case.says(&format!("compare {node}"), 1, &["R116"]);
    }
}

#[test]
fn a_sole_voter_needs_its_id() {
    let case = Case::of("consul-grown");
    case.run(0, ": > n1/node-id; raftlog summary n1 > n1.summary || true");
    assert_eq!(case.start("n1")["answer"], "no");
    for node in ["n1", "n1.summary"] {
        assert_eq!(has_obstacle(&case, node), Some(true));
    }
}
