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
