//! Seeded damage to one, two or all logs of a cluster. `follow` checks that no printed command is
//! refused, and that the commands end with a leader.

#![allow(clippy::print_stdout, reason = "the output of a failed test names its seed")]

use std::collections::BTreeSet;

use fastrand::Rng;
use serde_json::Value;

use super::{PAGE, follow, last_index, leader, next_commands, rescue, truncate};
use crate::support::case::Case;
use crate::support::{ci_or_deep, seeded_sample, used_len};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const LAST_WRITE: u64 = 296;
/// A server is rebuilt as the sole voter, and an application keeps its members.
const FORMATS: [&str; 3] = ["boltdb", "redb", "fastlog"];

fn seeds() -> impl Iterator<Item = u64> {
    seeded_sample(10, 0..300).into_iter().inspect(|seed| println!("seed {seed}"))
}

/// The largest file of the log of `node`.
fn log_file(case: &Case, node: &str) -> String {
    let found =
        case.stdout(0, &format!("find {node} -name raft.db -o -name '*.redb' -o -name '*1.seg'"));
    found.trim().to_owned()
}

fn damage(case: &Case, node: &str, random: &mut Rng) {
    let log = log_file(case, node);
    let pages = used_len(&std::fs::read(case.dir.join(&log)).unwrap()) / PAGE;
    let at = random.usize(pages / 3..pages) * PAGE;
    match random.u8(..5) {
        0 if node != "n1" && log.ends_with("raft.db") => case.remove(&log),
        0..3 => truncate(case, &log, at),
        _ => case.zero(&log, at, random.usize(2..12) * PAGE),
    }
}

fn damaged_cluster(seed: u64) -> Case {
    let case = rescue("consul-cluster");
    // Every nine seeds have each format with each number of damaged nodes.
    let format = FORMATS[((seed + seed / 3) % 3) as usize];
    if format != "boltdb" {
        case.run(0, &format!(
            "for n in n1 n2 n3; do mv $n old; mkdir $n; raftlog migrate old $n/log.{format} --to {format}; rm -r old; done"
        ));
    }
    case.run(0, "cp -a n2 intact");
    let mut random = Rng::with_seed(seed);
    let mut nodes = NODES;
    random.shuffle(&mut nodes);
    for (node, _) in nodes.into_iter().zip(0..=seed % 3) {
        damage(&case, node, &mut random);
    }
    case
}

/// The end of the unbroken run of entries that the nodes have between them, if each is salvaged alone.
fn last_provable(case: &Case) -> u64 {
    let mut intact = BTreeSet::new();
    for node in NODES {
        let result = &case.json(&format!("repair {node} --out unused --dry-run"))["result"];
        let Some((first, last)) = result["first_index"].as_u64().zip(result["last_index"].as_u64())
        else {
            continue;
        };
        let holes = result["holes"].as_array().unwrap();
        let is_in = |hole: &Value, index| {
            (hole["first"].as_u64().unwrap()..=hole["last"].as_u64().unwrap()).contains(&index)
        };
        intact.extend((first..=last).filter(|index| !holes.iter().any(|hole| is_in(hole, *index))));
    }
    (1..=LAST_WRITE).take_while(|index| intact.contains(index)).last().unwrap_or(0)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn all_commands_print_parts_of_one_plan() {
    for case in seeds().take(ci_or_deep(6, usize::MAX)).map(damaged_cluster) {
        let compared = case.json("compare n1 n2 n3");
        let recovered = case.json("recover n3 n2 n1");
        let commands = next_commands(&compared);
        assert_eq!(recovered["error"].is_null(), commands.contains(&"raftlog recover n1 n2 n3"));
        if recovered["error"].is_null() && compared["error"].is_null() {
            assert_eq!(recovered["result"]["plan"], compared["result"]["plan"]);
        }
        let verified = case.json("verify n1 --base n2 --base n3");
        if verified["exit_code"] == 1 {
            assert!(
                commands.contains(&next_commands(&verified)[0]),
                "{commands:?} {}",
                verified["next"]
            );
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_leader_has_every_provable_write_and_any_other_loss_is_announced() {
    for case in seeds().map(damaged_cluster) {
        let provable = last_provable(&case);
        let first_report = case.json("compare n1 n2 n3");
        let result = follow(&case, "n1 n2 n3");
        let leader = leader(&result);
        let last = last_index(&case, leader);
        assert!(last >= provable, "{last} of {provable}");
        assert_eq!(case.json(&format!("verify {leader}"))["summary"]["errors"], 0);
        case.says(
            &format!("diff intact {leader} --index 2.. --ignore presence --ignore state"),
            0,
            &[],
        );
        let plan = &result["plan"];
        // Repairs alone can leave a healthy cluster without a plan. Their steps have then announced the loss.
        let was_announced_by_repair = plan.is_null()
            && first_report["next"].to_string().contains("may have hidden a later entry");
        assert!(
            last == LAST_WRITE
                || was_announced_by_repair
                || plan["has_open_end"] == true
                || plan["lost"][0]["last"] == LAST_WRITE,
            "{result}"
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_further_damaged_base_never_makes_the_result_worse() {
    for seed in seeds() {
        let kept = ["n1 n2 n3", "n1 n2 n3 b.tar.gz"].map(|given| {
            let case = damaged_cluster(seed);
            case.zero(
                &log_file(&case, "intact"),
                Rng::with_seed(seed).usize(..100) * PAGE,
                4 * PAGE,
            );
            // The zeroed pages may be unused.
            case.run(0, "raftlog backup intact b.tar.gz || [ $? = 3 ]");
            if seed % 2 == 1 {
                case.zero("b.tar.gz", PAGE, PAGE);
            }
            last_index(&case, leader(&follow(&case, given)))
        });
        assert!(kept[1] >= kept[0], "{kept:?}");
    }
}
