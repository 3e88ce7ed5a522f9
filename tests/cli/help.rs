//! The help shows the main jobs first, and fits a terminal of 80 columns.

use crate::support::case::Case;
use crate::support::succeed;

const COLUMNS: usize = 80;
const ROWS: usize = 24;

#[track_caller]
fn assert_fits(text: &str) {
    let long = Vec::from_iter(text.lines().filter(|line| line.chars().count() > COLUMNS));
    assert!(long.is_empty(), "{long:#?}");
}

#[test]
fn the_first_screen_names_the_engines_and_the_five_jobs() {
    let help = succeed(&["-h"]);
    assert!(help.lines().count() <= ROWS, "{help}");
    assert!(help.contains("redb") && help.contains("FastLog"), "{help}");
    for job in ["backup", "migrate", "verify", "dump", "simulate"] {
        assert!(help.contains(&format!("\n  {job} ")), "{job}: {help}");
    }
}

#[test]
fn every_help_fits_80_columns() {
    let program = raftlog::cli::command();
    for flag in ["-h", "--help"] {
        assert_fits(&succeed(&[flag]));
        for command in program.get_subcommands() {
            assert_fits(&succeed(&[command.get_name(), flag]));
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_details_of_all_levels_fit_80_columns() {
    let simulate = "simulate --steps 20 --points 8 --states 2 --durability all --details";
    let details = Case::empty().out(simulate);
    assert_fits(&details);
    for level in ["1 high", "0 mid", "-1 low"] {
        assert!(details.contains(level), "{details}");
    }
}

#[test]
fn explain_knows_the_levels_and_the_strategies() {
    for (topic, words) in [
        ("-1", "power cut"),
        ("high", "level 1"),
        ("disk-first", "default strategy"),
        ("mem-first", "acknowledges"),
    ] {
        Case::empty().says(&format!("explain {topic}"), 0, &[words]);
    }
}

#[test]
fn a_node_that_is_given_with_a_flag_gets_the_same_hints() {
    let case = Case::at("embedding/own-records");
    case.says("migrate --data-dir 01-json", 2, &["--in-place converts the node"]);
}
