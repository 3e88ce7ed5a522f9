//! Tests the text that `runbook` prints: the scripts must be plain `sh`, ask for what they do not
//! know, and name the settings that a server needs.

use std::fs;
use std::process::Command;

use super::{Cluster, SETTINGS};
use crate::support::{raftlog, result_of};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn scripts_are_plain_sh_and_the_markdown_page_has_the_same_code() {
    let has_shellcheck = Command::new("shellcheck").arg("--version").output().is_ok();
    if !has_shellcheck {
        eprintln!("shellcheck is not installed, so the scripts are not linted");
    }
    let temp = tempfile::tempdir().expect("directory");
    let to_wal_and_back = ["consul", "nomad", "vault"]
        .map(|server| [format!("{server}-wal"), format!("{server}-boltdb")]);
    let names = ["dkron-fastlog", "dkron-boltdb", "redb-to-fastlog"].map(str::to_owned);
    for name in names.iter().chain(to_wal_and_back.iter().flatten()).map(String::as_str) {
        let (code, playbook, _) = result_of(&raftlog(["runbook", name, "--render", "ansible"]));
        assert!(code == 0 && !playbook.contains("[["), "{playbook}");
        for nodes in [&[][..], &["--nodes", "a,b,c"], &["--nodes", "a=/mnt/it's a,b-2=/mnt/b"]] {
            let arguments = [&["runbook", name][..], nodes].concat();
            let (code, script, err) = result_of(&raftlog(&arguments));
            assert_eq!((code, err.as_str()), (0, ""));
            assert!(script.lines().count() < 200, "{name}: {} lines", script.lines().count());
            let mut words = script.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
            assert!(!words.any(|word| ["mv", "cp", "rm", "ln"].contains(&word)), "{script}");
            let file = temp.path().join("script.sh");
            fs::write(&file, &script).expect("script");
            let parsed = Command::new("sh").arg("-n").arg(&file).output().expect("sh runs");
            assert!(parsed.status.success(), "{}", result_of(&parsed).2);
            // shellcheck takes seconds, and the scripts for other nodes differ only in a few lines.
            // So only the script without `--nodes` is checked.
            if has_shellcheck && nodes.is_empty() {
                let checked = Command::new("shellcheck").args(["-s", "sh"]).arg(&file).output();
                let checked = result_of(&checked.expect("shellcheck runs"));
                assert_eq!(checked.0, 0, "{}", checked.1);
            }
            let (code, text, _) =
                result_of(&raftlog([&arguments[..], &["--render", "md"]].concat()));
            assert_eq!(code, 0);
            assert!(text.starts_with("# "), "{text}");
            let blocks = text.split("```sh\n").skip(1);
            let code: Vec<&str> =
                blocks.map(|block| block.split("```\n").next().expect("closed")).collect();
            assert_eq!(code.join("\n"), script);
        }
    }
}

#[test]
fn the_script_asks_for_a_data_directory_that_it_does_not_know() {
    let (_, script, _) = result_of(&raftlog(["runbook", "dkron-fastlog", "--nodes", "a,b"]));
    let temp = tempfile::tempdir().expect("directory");
    let file = temp.path().join("script.sh");
    fs::write(&file, script).expect("script");
    let run = Command::new("sh").arg("-eu").arg(&file).env("DATA_1", "/nowhere").output();
    let (code, out, err) = result_of(&run.expect("sh runs"));
    assert!(code != 0 && out.is_empty(), "{code} {out}{err}");
    assert!(err.contains("DATA_2") && err.contains("is the data directory of b"), "{err}");
}

#[test]
fn the_scripts_name_the_required_server_setting() {
    for (server, line) in SETTINGS {
        let (_, script, _) = result_of(&raftlog(["runbook", &format!("{server}-wal")]));
        assert!(script.contains(&format!("NEEDS='{line}'")), "{script}");
        let (_, script, _) = result_of(&raftlog(["runbook", &format!("{server}-boltdb")]));
        assert!(script.contains(&format!("NEEDS_OLD='{line}'")), "{script}");
    }
    let cluster = Cluster::nomad();
    let (_, err) = cluster.succeed("nomad-wal", &["freeze"]);
    assert!(err.contains(&format!("the servers need: {}", SETTINGS[1].1)), "{err}");
}
