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
fn the_long_help_fits_one_screen_apart_from_the_list_of_other_commands() {
    let help = succeed(&["--help"]);
    let (before, rest) = help.split_once("More commands:\n").expect("the list");
    let (list, after) = rest.split_once("\n\n").expect("its end");
    assert!(before.lines().count() + after.lines().count() + 2 <= ROWS, "{help}");
    for command in raftlog::cli::command().get_subcommands() {
        let line = format!("  {:11}  {}", command.get_name(), command.get_about().unwrap());
        assert_eq!(before.lines().chain(list.lines()).filter(|shown| *shown == line).count(), 1);
    }
}

#[test]
fn the_flags_for_particular_servers_come_last() {
    for (command, flags) in [
        ("migrate", &["--time-form", "--reading", "--wal-dir"][..]),
        ("dump", &["--reading", "--wal-dir"]),
        ("export", &["--namespace", "--revision", "--wal-dir"]),
        ("recover", &["--copy-log", "--wal-dir"]),
    ] {
        let help = succeed(&[command, "--help"]);
        let (_, last) = help.split_once("Options for particular servers:").expect("the heading");
        assert_eq!(described_flags(&format!("\nOptions:{last}")), flags, "{help}");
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

/// The long names of the flags that `help` describes, in their order.
fn described_flags(help: &str) -> Vec<&str> {
    let (_, flags) = help.split_once("\nOptions:\n").expect("options");
    let lines =
        flags.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    lines.filter_map(|line| line.split_whitespace().find(|word| word.starts_with("--"))).collect()
}

#[test]
fn the_everyday_flags_come_first() {
    for (command, first) in [
        ("migrate", ["--in-place", "--dry-run"]),
        ("backup", ["--live", "--dry-run"]),
        ("restore", ["--in-place", "--dry-run"]),
        ("verify", ["--live", "--before-start"]),
    ] {
        let help = succeed(&[command, "--help"]);
        assert_eq!(described_flags(&help)[..2], first, "{help}");
    }
}

#[test]
fn the_shared_redb_flags_are_named_by_each_command_and_described_once() {
    let explanation = succeed(&["explain", "redb-flags"]);
    assert!(explanation.contains("openraft-bincode2"), "{explanation}");
    for command in ["inspect", "verify", "migrate", "backup", "restore"] {
        let help = succeed(&[command, "--help"]);
        let described = described_flags(&help);
        assert!(described.contains(&"--redb-layout") && help.contains("redb-flags"), "{help}");
        for name in ["schema", "codec", "logs-table", "conf-table", "group-pattern", "file-pattern"]
        {
            let flag = format!("--redb-{name}");
            assert!(help.contains(&flag) && !described.contains(&flag.as_str()), "{flag}: {help}");
            assert!(explanation.contains(&format!("- {flag} ")), "{flag}: {explanation}");
        }
    }
}
