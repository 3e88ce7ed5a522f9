//! A layout is confirmed once, and what it would read is unknown until then.

use redb::{Database, TableDefinition};
use serde_json::Value;

use crate::support::case::Case;
use crate::support::{archives, fixtures};

const CONVERT: &str = "raftlog migrate n --in-place --to fastlog --redb-layout layout";
const RUNBOOK: &str = "mkdir -p backups; raftlog runbook redb-to-fastlog --nodes n=$PWD/n > runbook.sh; \
    STOP='touch stopped' START=true HEALTH=true PATIENCE=2 LOG=raft.redb BACKUPS=$PWD/backups \
    LAYOUT=$PWD/layout sh runbook.sh";
const TO_FASTLOG: &str = concat!(
    "mkdir -p backups; STOP='touch stopped' DATA=n LOG=n/raft.redb BACKUPS=backups LAYOUT=layout \
     KEYS=purged=none sh '",
    env!("CARGO_MANIFEST_DIR"),
    "/packaging/scripts/to-fastlog.sh'"
);

/// With a copy of the node `name` in `n`, and its `layout`.
fn node(name: &str) -> Case {
    let shell = Case::empty().in_bash();
    archives::unpack_file(&fixtures().join("redb/cases/maintenance.tar.gz"), &shell.dir);
    shell.run(
        0,
        &format!(
            "cp -r {name} n; raftlog inspect n --layout > layout || [ $? = 3 ]; test -s layout"
        ),
    );
    let printed = std::fs::read_to_string(shell.path("layout")).unwrap();
    std::fs::write(shell.path("layout"), crate::support::confirmed_layout(&printed)).unwrap();
    shell
}

#[track_caller]
fn json(shell: &Case, code: i32, command: &str) -> Vec<Value> {
    let printed = shell.run(code, &format!("raftlog {command} --json 2> /dev/null"));
    serde_json::Deserializer::from_str(&printed).into_iter().map(Result::unwrap).collect()
}

/// Gives the copy of `one-term` a vote in term 2.
fn vote_again(shell: &Case) {
    shell.run(0, "raftlog migrate n new --to redb --redb-format 3 --redb-layout layout && mv new n/raft.redb");
    let database = Database::open(shell.path("n/raft.redb")).unwrap();
    let write = database.begin_write().unwrap();
    let hard_state = [2u64, 2, 3].map(u64::to_le_bytes).concat();
    let meta = TableDefinition::<&str, &[u8]>::new("meta");
    write.open_table(meta).unwrap().insert("hard_state", hard_state.as_slice()).unwrap();
    write.commit().unwrap();
}

#[test]
fn a_layout_applies_only_to_the_files_that_it_fits() {
    let shell = node("two-files");
    shell.run(0, "raftlog verify n --redb-layout layout");
    shell.prints(
        12,
        "raftlog verify n --redb-layout <(sed s/entries/other/ layout)",
        "n/raft.redb",
    );
    shell.prints(
        12,
        "cp n/raft.redb n/second.redb; raftlog migrate n out --redb-layout layout",
        "second.redb",
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_scripts_convert_a_node_with_a_layout_and_two_files() {
    for script in [&format!("{RUNBOOK} plan freeze backup convert switch"), TO_FASTLOG] {
        let shell = node("two-files");
        shell.run(0, script);
        shell.run(0, "test -d n/raft.redb.fastlog && cmp n/sm.redb two-files/sm.redb");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_scripts_rehearse_the_backup_of_a_running_node() {
    let shell = node("two-files");
    let running = "exec 9<> n/raft.redb; flock 9";
    let plan = format!("{RUNBOOK} plan");
    shell.run(0, &format!("{running}; export START_OLD=true; {plan}"));
    shell.run(0, "sed -i s/entries/other/ layout");
    for script in [&plan, TO_FASTLOG] {
        shell.prints(12, &format!("{running}; {script}"), "backup would fail");
        assert!(!shell.path("stopped").exists());
    }
}

#[test]
fn unconfirmed_terms_are_marked_as_unknown() {
    let shell = node("one-term");
    let lines = json(&shell, 3, "dump n");
    assert_eq!(lines[1]["hard_state_unknown"], true);
    assert_eq!(lines[2]["term_unknown"], true);
    assert!(lines[2]["term"].is_u64());
    shell.prints(3, "raftlog dump n", "3     ?  command");
    shell.prints(3, "raftlog dump n --output csv", ",3,,command");
    assert_eq!(json(&shell, 3, "dump n --term 0").last().unwrap()["items"], 0);
    assert_eq!(json(&shell, 3, "inspect n --stats")[0]["result"]["entry_terms_unknown"], true);
    shell.run(0, "raftlog backup n b.tar.gz");
    let manifest: Value =
        serde_json::from_str(&shell.run(0, "tar xOf b.tar.gz MANIFEST.json")).unwrap();
    assert_eq!(manifest["groups"][0].get("last_term"), Some(&Value::Null));
    let confirmed = json(&shell, 0, "dump n --redb-layout layout");
    assert_eq!(confirmed[2]["term"], 1);
    assert_eq!(confirmed[2].get("term_unknown"), None);

    vote_again(&shell);
    shell.run(0, "raftlog summary one-term > one.json || test $? = 3; test -s one.json");
    for first in ["one-term", "one.json"] {
        let compared = json(&shell, 0, &format!("compare {first} n"));
        assert_eq!(compared[0]["result"]["nodes"][0].get("last_term"), Some(&Value::Null));
    }
}

#[test]
fn the_layout_of_a_fastlog_reads_a_backup_with_or_without_its_own() {
    for flag in ["", "--redb-layout layout"] {
        let shell = node("one-term");
        shell.run(0, &format!("raftlog backup n b.tar.gz {flag} && {CONVERT}"));
        shell.run(0, "raftlog diff b.tar.gz n && raftlog diff n one-term");
        let exit_of_dump = if flag.is_empty() { 3 } else { 0 };
        shell.run(exit_of_dump, "raftlog dump b.tar.gz");
        shell.run(0, "raftlog restore b.tar.gz n --in-place");
        shell.run(0, "cmp n/raft.redb one-term/raft.redb && raftlog verify n && raftlog discard n");
    }
}

#[test]
fn a_later_vote_is_a_loss_whether_or_not_it_is_confirmed() {
    for flag in ["", "--redb-layout layout"] {
        let shell = node("one-term");
        shell.run(0, &format!("raftlog backup n b.tar.gz {flag}"));
        vote_again(&shell);
        shell.run(1, "raftlog diff b.tar.gz n");
        shell.prints(12, "raftlog restore b.tar.gz n --in-place", "vote");
        shell.run(0, CONVERT);
        shell.run(1, "raftlog diff b.tar.gz n");
        shell.prints(12, "raftlog restore b.tar.gz n --in-place", "--allow-loss vote");
    }
}

#[test]
fn a_recorded_layout_does_not_hide_another_cluster() {
    let shell = node("one-term");
    shell.run(0, &format!("raftlog backup bincode b.tar.gz && {CONVERT}"));
    shell.run(1, "raftlog diff b.tar.gz n");
    shell.run(12, "raftlog restore b.tar.gz n --in-place");
}

#[test]
fn a_state_machine_behind_a_link_is_reported_only_if_it_has_changed() {
    let shell = node("two-files");
    shell.run(
        0,
        "mv n/sm.redb . && ln -s $PWD/sm.redb n && raftlog backup n b.tar.gz --redb-layout layout",
    );
    shell.run(0, "raftlog restore b.tar.gz n --in-place");
    shell.run(0, "cp sm.redb before && truncate -s +4096 sm.redb");
    shell.prints(12, "raftlog restore b.tar.gz n --in-place", "other-files");
    shell.run(0, "raftlog restore b.tar.gz n --in-place --allow-loss other-files");
    shell.run(0, "cmp before sm.redb");
}

#[test]
fn a_split_log_equals_its_source() {
    let shell = node("shared");
    shell.run(0, "raftlog migrate n split --other-tables-to state.redb");
    shell.run(0, "raftlog diff n split && raftlog diff split n");
}

#[test]
fn a_quiet_conversion_without_decoding_warns_of_the_lost_vote() {
    let convert = "raftlog migrate n out --redb-codec raw --allow-loss term --quiet";
    node("bincode").prints(0, convert, "no term and no vote");
}

#[test]
fn a_vote_in_another_file_is_never_lost_silently() {
    let shell = node("vote-beside");
    shell.prints(12, "raftlog migrate n out", "--allow-loss term");
    let accepted = json(&shell, 0, "migrate n out --allow-loss term");
    assert_eq!(accepted[0]["result"]["plan"]["losses"][0]["name"], "term");
    shell.run(0, "raftlog diff n out && raftlog backup n b.tar.gz --redb-layout layout");
    for flag in ["--dry-run", "--quiet"] {
        shell.prints(0, &format!("{CONVERT} {flag}"), "no term and no vote");
    }
    shell.run(0, "raftlog restore b.tar.gz n --in-place");
    shell.run(12, "echo '{\"term\":9}' > n/hard_state.json; raftlog restore b.tar.gz n --in-place");
}
