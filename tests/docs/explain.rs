//! Checks that `raftlog explain` recommends the commands that `verify` prints.

use crate::docs::examples::run;
use crate::support::archives;

#[test]
fn explain_recommends_the_repair_from_a_backup_that_verify_prints() {
    let temp = tempfile::tempdir().expect("directory");
    archives::unpack("dkron-damage", temp.path());
    let (code, report) = run("mv leaf-zero DIR && raftlog verify DIR", temp.path());
    assert_eq!(code, 1, "{report}");
    let mut commands = report.lines().map(str::trim).filter(|line| line.starts_with("raftlog "));
    let command = commands.find(|line| line.contains("--base")).expect("a command with a base");

    for rule in ["R101", "R107", "R109", "R118", "R120", "R122"] {
        let (code, text) = run(&format!("raftlog explain {rule}"), temp.path());
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(code == 0 && text.contains(&format!("`{command}`")), "{command}\n{text}");
    }
}
