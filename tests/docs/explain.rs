//! Checks the texts of `raftlog explain`, and that it recommends the commands that `verify` prints.

use crate::docs::examples::run;
use crate::support::archives;

/// The exit code and the output of `raftlog explain ARGUMENTS`.
fn explain(arguments: &str) -> (i32, String) {
    let temp = tempfile::tempdir().expect("directory");
    run(&format!("raftlog explain {arguments}"), temp.path())
}

/// The explanation of `word`, without its line breaks and indents.
fn explanation(word: &str) -> String {
    let (code, text) = explain(word);
    assert_eq!(code, 0, "{word}: {text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn explain_recommends_the_repair_from_a_backup_that_verify_prints() {
    let temp = tempfile::tempdir().expect("directory");
    archives::unpack("dkron-damage", temp.path());
    let (code, report) = run("mv leaf-zero DIR && raftlog verify DIR", temp.path());
    assert_eq!(code, 1, "{report}");
    let mut commands = report.lines().map(str::trim).filter(|line| line.starts_with("raftlog "));
    let command = commands.find(|line| line.contains("--base")).expect("a command with a base");

    for rule in ["R101", "R107", "R109", "R118", "R120", "R122"] {
        let text = explanation(rule);
        assert!(text.contains(&format!("`{command}`")), "{command}\n{text}");
    }
}

#[test]
fn the_codes_of_an_unconfirmed_layout_name_the_command_that_prints_the_layout() {
    for rule in ["R113", "R122"] {
        let text = explanation(rule);
        assert!(text.contains("`raftlog inspect NODE --layout`"), "{text}");
    }
}

#[test]
fn each_case_of_r128_has_a_cause_and_a_remedy() {
    let text = explanation("R128");
    let (causes, remedies) = text.split_once(" remedy ").expect("a remedy");
    for case in [
        "- Start order:",
        "- Restore:",
        "- Damaged voter:",
        "- No checksum:",
        "- No lock:",
        "- Missing file:",
        "- Skipped check:",
    ] {
        assert_eq!(causes.matches(case).count(), 1, "{case} {text}");
        assert_eq!(remedies.matches(case).count(), 1, "{case} {text}");
    }
}

#[test]
fn each_concept_is_explained_under_all_its_names() {
    for (words, start) in [
        ("durability Durability", "durability The durability level decides"),
        ("high HIGH level1", "level 1 (high) FastLog syncs its file on every flush"),
        ("mid level-0 level0", "level 0 (mid) FastLog syncs its file about once a second"),
        ("low level--1", "level -1 (low) FastLog syncs its file only when"),
        ("strategy", "strategy The strategy decides"),
        ("disk-first DiskFirst diskfirst", "disk-first FastLog writes an entry"),
        ("mem-first MemFirst MEM-FIRST", "mem-first FastLog acknowledges an entry"),
        ("fastlog FastLog", "fastlog FastLog is"),
        ("HardState hardstate hard-state", "HardState The HardState is"),
    ] {
        for word in words.split(' ') {
            let text = explanation(word);
            assert!(text.starts_with(start), "{word}: {text}");
        }
    }
}

#[test]
fn a_negative_level_is_not_taken_for_a_flag() {
    assert_eq!(explanation("-1"), explanation("low"));
}

#[test]
fn a_word_with_two_meanings_prints_both_texts() {
    for (word, first, second) in
        [("0", "ok", "mid"), ("1", "findings", "high"), ("level-1", "high", "low")]
    {
        assert_eq!(explanation(word), format!("{} {}", explanation(first), explanation(second)));
    }
}

#[test]
fn the_list_of_topics_has_the_concepts_and_fits_80_columns() {
    let (code, list) = explain("");
    assert_eq!(code, 0, "{list}");
    for line in list.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
    let concepts = "durability high mid low strategy disk-first mem-first fastlog HardState";
    assert!(list.contains(concepts) && list.contains("cancelled (143)"), "{list}");
}

#[test]
fn an_unknown_word_gets_the_closest_topics_instead_of_the_whole_list() {
    let hint = "hint: to list all topics, run:\n      raftlog explain\n";
    let error = "error: there is no explanation for \"lockd\"\n  closest topics: locked\n";
    assert_eq!(explain("lockd"), (10, format!("{error}{hint}")));
    let error = "error: there is no explanation for \"xyzzy\"\n";
    assert_eq!(explain("xyzzy"), (10, format!("{error}{hint}")));
}
