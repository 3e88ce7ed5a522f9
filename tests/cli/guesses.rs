//! What people type before they read the help works, or leads to the right command in one step.

#[expect(dead_code, reason = "only the tables that name commands, flags and values are checked")]
#[path = "../../src/line/guess/vocabulary.rs"]
mod vocabulary;

use std::process::Command;

use raftlog::fastlog::{FastLog, Options};
use raftlog::model::Durability;

use crate::support::case::Case;
use crate::support::{fixtures, names_in, raftlog_path};

/// A directory with the node `n1`.
pub(crate) fn with_node() -> Case {
    let case = Case::of("dkron-single");
    let dir = case.dir.parent().unwrap().to_owned();
    std::fs::rename(&case.dir, dir.join("n1")).unwrap();
    case.below(dir)
}

/// The arguments of the last command that a usage error prints.
#[track_caller]
fn hint(case: &Case, typed: &str) -> String {
    hint_of_failure(case, typed, 2)
}

#[track_caller]
fn hint_of_failure(case: &Case, typed: &str, code: i32) -> String {
    let printed = case.says(typed, code, &[]);
    let last =
        printed.lines().rfind(|line| line.starts_with("hint:") || line.starts_with("      "));
    last.unwrap().rsplit_once(" raftlog ").unwrap().1.to_owned()
}

#[track_caller]
fn follow(case: &Case, arguments: &str) {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("\"$0\" {arguments}"), raftlog_path()]);
    let output = shell.current_dir(&case.dir).output().unwrap();
    assert!(output.status.success(), "{arguments}: {output:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_guess_gets_a_whole_command_that_runs() {
    let case = with_node();
    let log = std::fs::read(case.dir.join("n1/raft/raft.db")).unwrap();
    for (typed, meant) in [
        ("verify n1 --checksums", "verify --help"),
        ("check -data-dir=n1 -o JSON", "verify n1 --output json"),
        ("verify n1 --output report.json", "verify n1 --output json > report.json"),
        ("dump --path n1 --csv", "dump n1 --output csv"),
        ("state n1", "dump n1 --state"),
        ("migrate n1 fastlog", "migrate n1 n1.fastlog --to fastlog"),
        ("migrate n1 boltdb", "migrate n1 n1.boltdb --to boltdb"),
        ("migrate n1.fastlog a", "migrate n1.fastlog a --to redb"),
        ("migrate --from a --to b", "migrate a b --to fastlog"),
        ("convert a to fastlog", "migrate a a.fastlog --to fastlog"),
        ("dump n1 --out e.csv", "dump n1 --output csv > e.csv"),
        ("dump n1 e.json", "dump n1 --output json > e.json"),
        ("dump n1 e.json", "dump n1 --output json > e-2.json"),
        ("export n1 jobs.json", "export n1 --output json > jobs.json"),
        ("export n1 export.tar.gz", "export --help"),
        ("inspect n1 --entries --payload text", "inspect n1 --entries --payload auto"),
        ("runbook a --to fastlog", "runbook --help"),
        ("runbook n1 --to fastlog", "runbook --help"),
        ("convert n1", "migrate n1 n1.raft-fastlog --to raft-fastlog --allow-loss appended-at"),
        ("cat n1 --format json", "dump n1 --output json"),
        ("inspect n1 --csv", "inspect n1 --output csv"),
        ("inspect n1 5", "inspect --help"),
        ("operator raft logs n1", "dump --help"),
        ("tail n1 -n 2", "dump --help"),
        ("n1", "inspect n1"),
        ("verify n1 --fix", "verify --help"),
        ("backup -czf t.tgz n1", "backup --help"),
        ("extract -xzf t.tgz -C t", "restore --help"),
        ("restore t.tgz n1 --force", "restore --help"),
        ("backup n1 t all.tgz", "backup --help"),
        ("script consul --format markdown", "runbook --help"),
        ("convert --target c --source n1 --to bolt --force", "migrate --help"),
        ("save n1 n1.tar.gz", "backup n1 n1.tar.gz"),
        ("snapshot restore n1.tar.gz --data-dir n2", "restore --help"),
        ("convert --target c --source n1 --to bolt", "migrate n1 c --to boltdb"),
        ("diff n1 n1 --ignore state:x -json", "diff n1 n1 --ignore state:x --json"),
        ("tail n1", "dump n1 --last=10"),
        ("fix n1 d", "repair n1 --out d"),
    ] {
        assert_eq!(hint(&case, typed), meant);
        follow(&case, meant);
    }
    assert_eq!(std::fs::read(case.dir.join("n1/raft/raft.db")).unwrap(), log);
    case.says("verify n1 --checksums", 2, &["always checks"]);
    case.says("migrate n1 e", 2, &["raft-wal", "boltdb", "redb"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_flag_in_the_wrong_place_or_of_another_tool_gets_a_command_that_runs() {
    let case = with_node();
    for (typed, meant) in [
        ("--json verify n1", "verify n1 --json"),
        ("-q backup n1 g.tgz", "backup n1 g.tgz --quiet"),
        ("--output json check n1", "verify n1 --output json"),
        ("--state inspect n1", "inspect n1 --state"),
        ("migrate n1 f --to fastlog --live", "migrate --help"),
        ("repair n1 --out r --live", "repair --help"),
        ("compact n1 --live", "compact --help"),
        ("verify n1 --wait 30", "verify n1 --lock-timeout 30s"),
        ("verify n1 --wait", "verify --help"),
        ("verify n1 --timeout 2m", "verify n1 --lock-timeout 2m"),
        ("verify n1 --all", "verify --help"),
        ("inspect n1 --all", "inspect n1 --entries"),
        ("head -n 2 n1", "dump --help"),
        ("tail -2 n1", "dump --help"),
        ("grep doomed n1", "inspect --help"),
        ("inspect n1 --range 5-7", "inspect n1 --index 5-7"),
        ("inspect n1 --end-index 3", "inspect n1 --index ..3"),
        ("tail -n +60 n1", "dump --help"),
        ("tail -f n1", "dump --help"),
        ("jobs n1", "export n1"),
        ("inspect n1 --kind DeleteJob", "inspect --help"),
    ] {
        assert_eq!(hint(&case, typed), meant);
        follow(&case, meant);
    }
    case.says("compact n1 --live", 2, &["stop the server"]);
    case.says("inspect n1 --kind comand", 2, &["similar value"]);
}

#[test]
fn a_command_line_that_is_not_rewritten_gets_an_explanation_and_the_help() {
    let case = with_node();
    for (typed, explanation) in [
        ("migrate n1 o --to json", "possible values: redb"),
        ("migrate --from a --to b.redb", "possible values: redb"),
        ("runbook", "<NAME>"),
        ("-czf t.tgz n1 -1", "<COMMAND>"),
        ("-tzf t.tgz", "<COMMAND>"),
        ("simulate --strategy DiskFirst --disk HDD", "disk-first"),
        ("simulate --disk SATA", "nvme, ssd, hdd"),
        ("simulate --disk n1", "--dir DIR"),
        ("simulate n1 --engine bolt", "fastlog, raft-fastlog"),
        ("tail -2 n1", "raftlog dump --last"),
        ("grep doomed n1", "raftlog inspect --grep"),
        ("inspect n1 --kind DeleteJob", "use --grep"),
        ("backup -czf t.tgz n1", ".tar.gz"),
        ("backup n1 . --encrypt", "age"),
        ("backup --endpoints a:1 x.db", "data directory"),
        ("backup n1 t.tgz --force", "never overwrites"),
        ("restore t.tgz n1 --force", "--in-place"),
        ("verify n1 --against=n1", "diff compares"),
    ] {
        case.says(typed, 2, &[explanation, "--help"]);
    }
}

#[test]
fn a_part_of_a_key_leads_to_the_search_that_finds_it() {
    let case = with_node();
    for key in ["doomed-", "doomed-*", "^doomed-.*"] {
        case.says(&format!("inspect n1 --key {key}"), 0, &["full name", "--grep doomed-\n"]);
    }
    case.says("inspect n1 --grep doomed-", 0, &["doomed-1"]);
}

#[test]
fn a_format_that_cannot_hold_the_log_leads_to_one_that_can() {
    let case = with_node();
    std::fs::copy(fixtures().join("openraft/raft.redb"), case.dir.join("raft.redb")).unwrap();
    for (target, flags) in [("a", "--to boltdb"), ("b", "--to=redb --to-redb-schema raft-boltdb")] {
        let printed = case.says(&format!("migrate raft.redb {target} {flags}"), 12, &[]);
        assert!(printed.starts_with("error:"), "{printed}");
        let first = printed.lines().find_map(|line| line.strip_prefix("hint: raftlog ")).unwrap();
        assert_eq!(first, format!("migrate raft.redb {target} --to fastlog"));
        follow(&case, first);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_value_finds_its_flag_and_its_spelling() {
    let case = with_node();
    for (typed, meant) in [
        ("simulate --durability MemFirst", "simulate --strategy mem-first"),
        ("simulate --engine dkron", "simulate --engine raft-fastlog"),
        ("simulate --nodes 3", "simulate --cluster 3"),
        ("simulate --level -1 -o a.html", "simulate --durability -1 --report a.html"),
        ("migrate a b --to FastLog --dry-run", "migrate a b --to fastlog --dry-run"),
        ("migrate a b --format wal", "migrate a b --to raft-wal"),
        ("migrate a b redb", "migrate a b --to redb"),
        ("migrate a --output b --to redb", "migrate a b --to redb"),
        ("migrate n1", "migrate n1 n1.raft-fastlog --to raft-fastlog --allow-loss appended-at"),
        ("migrate n1 b --fast", "migrate n1 b --to raft-fastlog --allow-loss appended-at"),
        ("snapshot save s.db --endpoints=a:1", "backup --help"),
        ("backup --endpoints a:1 x.db", "backup --help"),
        ("backup n1 . --encrypt", "backup --help"),
        ("restore latest --target r", "restore latest r"),
        ("restore a --name b --initial-cluster b=c --data-dir d", "restore --help"),
        ("endpoint hashkv n1", "compare --help"),
        ("operator raft remove-peer --peer-id n2", "recover --help"),
        ("fix --help", "repair --help"),
        ("help fix", "repair --help"),
        ("cat --help", "dump --help"),
        // Either path may be the source.
        ("backup --dir a n1", "backup --help"),
        ("migrate n1 --path a --to redb", "migrate --help"),
        ("verify n1 --frobnicate", "verify --help"),
        ("migrate a b --to redb --y=false", "migrate --help"),
    ] {
        assert_eq!(hint(&case, typed), meant);
    }
}

#[test]
fn a_guess_never_redirects_into_a_file_that_exists() {
    let case = with_node();
    std::fs::write(case.dir.join("kept.txt"), "kept").unwrap();
    follow(&case, &hint(&case, "verify n1 --out kept.txt"));
    assert_eq!(std::fs::read(case.dir.join("kept.txt")).unwrap(), b"kept");
}

#[test]
fn a_directory_of_backups_leads_to_its_archives_whose_names_may_be_long() {
    let case = with_node();
    std::fs::create_dir(case.dir.join("bk")).unwrap();
    let name = "é".repeat(125) + "x.tar";
    case.says(&format!("backup n1 bk/{name}"), 0, &[]);
    assert_eq!(names_in(&case.dir.join("bk")), [name]);
    assert_eq!(hint_of_failure(&case, "verify bk", 10), "verify bk/*");
    follow(&case, "verify bk/*");
}

#[test]
fn raft_duration_is_another_name_for_durability() {
    let case = with_node();
    case.says("migrate n1 new --to fastlog --raft-duration -1", 0, &[]);
    let log = FastLog::on_disk(case.dir.join("new"), &Options::default()).unwrap();
    assert_eq!(log.settings().level, Durability::Low);
}

#[test]
fn a_level_for_raft_fastlog_is_accepted_with_a_note() {
    let case = with_node();
    let meant = hint_of_failure(&case, "migrate n1 m1 --to raft-fastlog --raft-duration -1", 12);
    case.says(&meant, 0, &["start the server with --raft-duration -1"]);
    case.says("verify -v m1", 0, &["raft-fastlog"]);
}

#[test]
fn an_example_with_raft_fastlog_names_its_risk() {
    let case = with_node();
    case.says("migrate n1", 2, &["does not load again", "Prefer BoltDB"]);
    follow(&case, &hint(&case, "migrate n1"));
}

#[test]
fn several_stores_lead_from_inspect_to_a_comparison() {
    let case = Case::of("dkron-3node");
    for typed in ["inspect n1 n2", "inspect n1 n2 n3", "dump n1 n2"] {
        case.says(typed, 2, &["use diff or compare", "--help"]);
    }
    follow(&case, "compare n1 n2 n3");
}

/// A guess that does not parse is dropped in silence, so a wrong word in a table would not show.
#[test]
fn every_target_of_the_vocabulary_exists() {
    let mut program = raftlog::cli::command();
    program.build();
    let flags: Vec<_> = program.get_subcommands().flat_map(|it| it.get_arguments()).collect();
    for &(_, meant) in vocabulary::COMMANDS {
        let (name, flag) = meant.split_once(" --").unwrap_or((meant, "help"));
        let command = program.find_subcommand(name).expect(name);
        assert!(
            command.get_arguments().any(|it| it.get_long() == flag.split('=').next()),
            "{meant}"
        );
    }
    let closest = vocabulary::ABSENT.iter().map(|(.., name)| *name);
    for name in vocabulary::NOTES.iter().flat_map(|(names, ..)| names.split(' ')).chain(closest) {
        assert!(program.find_subcommand(name).is_some(), "{name}");
    }
    for name in vocabulary::FLAGS.iter().map(|(_, meant)| *meant).chain(vocabulary::CHOICES) {
        assert!(flags.iter().any(|it| it.get_long() == Some(name)), "--{name}");
    }
    let values: Vec<_> = flags.iter().flat_map(|it| it.get_possible_values()).collect();
    for (_, meant) in vocabulary::VALUES {
        let mut names = values.iter().flat_map(|it| it.get_name_and_aliases());
        assert!(names.any(|it| it.replace('-', "") == *meant), "{meant}");
    }
}

#[test]
fn the_rollback_to_redb_says_what_its_schema_means() {
    let case = Case::of("redb-home-made");
    case.says("migrate msgpack-go.redb a --to fastlog", 0, &[]);
    case.says("migrate a b.redb --to redb -v", 0, &["schema raft-log: ", "Log in msgpack"]);
}

#[test]
fn spaces_around_an_address_are_no_part_of_the_id() {
    let case = Case::of("dkron-3node");
    follow(&case, "recover n1 n2 n3 --address 'n1 = 10.0.0.1:6868' --write");
    let peers = std::fs::read(case.dir.join("n1/raft/peers.json")).unwrap();
    let peers: Vec<serde_json::Value> = serde_json::from_slice(&peers).unwrap();
    assert!(peers.iter().any(|it| it["id"] == "n1" && it["address"] == "10.0.0.1:6868"));
}

#[test]
fn a_dash_is_no_name_for_a_target() {
    let case = with_node();
    case.says("backup n1 b.tar", 0, &[]);
    let before = names_in(&case.dir);
    for typed in [
        "migrate n1 @ --to fastlog",
        "migrate n1 a --to fastlog --other-tables-to @",
        "restore b.tar @",
        "repair n1 --out=@",
        "compact n1 --out @",
        "rewind n1 --before 5 --out @",
        "simulate --points 1 --report @",
        "man @",
    ] {
        assert_eq!(hint_of_failure(&case, &typed.replace('@', "-"), 12), typed.replace('@', "new"));
    }
    assert_eq!(names_in(&case.dir), before);
    case.says("migrate n1 ./- --to fastlog", 0, &[]);
}

#[test]
fn paths_in_the_wrong_places_get_the_right_command() {
    let case = with_node();
    for (typed, code, meant) in [
        ("backup b.tgz n1", 10, "backup n1 b.tgz"),
        ("restore n2 b.tgz", 12, "restore b.tgz n2"),
        ("backup n1 n2", 12, "backup n1 n1.tar.gz"),
        ("backup n2 b.tgz --force", 2, "backup --help"),
    ] {
        assert_eq!(hint_of_failure(&case, typed, code), meant);
        follow(&case, meant);
    }
    std::fs::create_dir_all(case.dir.join("n2/raft/snapshots")).unwrap();
    for folder in ["raft", "raft/snapshots"] {
        case.says(&format!("backup n1 n2/{folder}"), 12, &["belongs to a node"]);
    }
    assert_eq!(names_in(&case.dir.join("n1")), names_in(&case.dir.join("n2")));
}

#[test]
fn the_export_of_another_programs_log_leads_to_its_entries() {
    let case = Case::of("redb-home-made");
    let meant = hint_of_failure(&case, "export msgpack-go.redb", 15);
    assert_eq!(meant, "inspect msgpack-go.redb --entries --payload auto --output json");
    follow(&case, &meant);
}

#[test]
fn a_flag_to_compare_leads_to_the_command() {
    let case = Case::of("dkron-3node");
    for (typed, meant) in [
        ("verify n1 n1 --compare", "verify --help"),
        ("verify n1 --against n1", "verify --help"),
        ("verify n1 --against=n1", "verify --help"),
        ("verify --compare n1 n2 n3", "verify --help"),
    ] {
        assert_eq!(hint(&case, typed), meant);
        follow(&case, meant);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_running_server_leads_first_to_live_in_every_command_that_has_it() {
    let case = with_node();
    let log = std::fs::File::open(case.dir.join("n1/raft/raft.db")).unwrap();
    log.lock().unwrap();
    let program = raftlog::cli::command();
    let has_live = |it: &&clap::Command| it.get_arguments().any(|it| it.get_long() == Some("live"));
    for name in program.get_subcommands().filter(has_live).map(clap::Command::get_name) {
        let rest = match name {
            "backup" => " b.tar",
            "diff" => " n1",
            "get" => " key",
            "rollback" => " --dry-run",
            "migrate" => " m --to fastlog --dry-run",
            "compact" | "repair" => " --in-place --dry-run",
            "rewind" => " --before 5 --out r",
            _ => "",
        };
        let typed = format!("{name} n1{rest} --lock-timeout 0s");
        let printed = case.says(&typed, 11, &[]);
        let first = printed.lines().find_map(|line| line.strip_prefix("hint: raftlog "));
        assert_eq!(first, Some(&*format!("{typed} --live")));
    }
    follow(&case, "diff n1 n1 --live");
    assert_eq!(hint_of_failure(&case, "inspect n1 -f", 15), "inspect n1 --last 10 --live");
}

#[test]
fn a_hint_stays_in_the_directory_of_the_backups_and_overwrites_none() {
    let case = with_node();
    std::fs::create_dir(case.dir.join("bk")).unwrap();
    case.says("backup n1 bk/a.tar.zst", 0, &[]);
    assert_eq!(hint(&case, "backup n1 bk/a.tar.zst --force"), "backup --help");
    assert_eq!(hint_of_failure(&case, "backup n1 bk/a.tar.zst", 12), "backup n1 bk/a-2.tar.zst");
    assert_eq!(hint_of_failure(&case, "restore bk/latest r", 10), "restore bk/a.tar.zst r");
    case.says("backup n1 bk/B.TAR.GZ -q", 0, &[]);
    assert_eq!(hint_of_failure(&case, "backup n1 bk/B.TAR.GZ", 12), "backup n1 bk/B-2.TAR.GZ");
    std::fs::write(case.dir.join("bk/a.age"), "kept").unwrap();
    case.says("backup n1 bk/a.age", 12, &["> bk/a-2.age\n"]);
}

#[test]
fn the_state_file_of_a_node_leads_to_its_directory() {
    for (fixture, file, code) in
        [("etcd-auth", "member/snap/db", 12), ("vault-mount", "vault.db", 10)]
    {
        let typed = format!("backup n1/{file} b.tgz --dry-run");
        assert_eq!(hint_of_failure(&Case::of(fixture), &typed, code), "backup n1 b.tgz --dry-run");
    }
}

#[test]
fn guesses_at_going_back_name_the_right_command() {
    let case = Case::empty();
    for typed in ["undo", "undo n1"] {
        case.says(typed, 2, &["raftlog revert NODE", "raftlog rollback NODE"]);
    }
    with_node().says("rollback n1", 12, &["expected a FastLog", "raftlog revert n1"]);
    case.says("undo", 2, &["raftlog rewind"]);
    case.prints(2, "raftlog restore b.tar.gz n1 --force", "use --in-place");
}

#[test]
fn a_second_archive_is_dropped_however_its_flag_is_written() {
    let case = with_node();
    for flag in ["-o y.tgz", "-o=y.tgz", "-oy.tgz"] {
        assert_eq!(hint(&case, &format!("backup n1 x.tgz {flag}")), "backup n1 x.tgz");
    }
}
