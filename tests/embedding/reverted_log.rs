//! A revert takes an application's log back, but not a state machine in another file.

use raftlog_openraft::{LogStore, Postcard};

use super::{Types, block_on, lead, with_tables};
use crate::support::case::Case;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_revert_says_that_the_state_machine_must_go_back_too() {
    let case = Case::empty();
    let run_on = |log: &str| {
        let builder = LogStore::<Types, Postcard>::builder(case.path(log));
        lead(&mut block_on(with_tables(builder, "logs", "meta").open()).unwrap(), 1, 10);
    };
    run_on("source");
    case.run(0, "mkdir node && raftlog migrate source node/log.redb --to redb");
    case.out("migrate node --to fastlog --in-place");
    run_on("node/log.redb.fastlog");

    // The state machine may be outside the node.
    let condition = "must go back too";
    case.says("revert node --allow-loss --dry-run", 0, &[condition]);
    case.run(0, "echo applied > node/state.bin");
    case.says("revert node --allow-loss", 3, &[condition, "state.bin", "ahead of the log"]);
}
