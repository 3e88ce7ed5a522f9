//! The output of `backup`, `restore` and `compact` mends a wrong turn in one step.

use crate::support::case::Case;
use crate::support::{self, problem_codes};

/// With `dk`, a node of Dkron whose log begins after its snapshot.
fn with_snapshots() -> Case {
    let shell = Case::with_two_servers();
    support::archives::unpack("dkron-jobs", &shell.dir);
    shell.run(0, "mv deleted-job dk");
    shell
}

/// The rest of the printed line from `start` on.
#[track_caller]
fn command_in<'p>(printed: &'p str, start: &str) -> &'p str {
    let at = printed.find(start).unwrap_or_else(|| panic!("no {start}: {printed}"));
    printed[at..].lines().next().unwrap()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_that_leaves_out_raft_state_prints_the_whole_one() {
    let shell = with_snapshots();
    support::archives::unpack("openbao-raft", &shell.dir);
    for (source, node, cause) in [
        ("dk/raft/raft.db", "dk", "raft/snapshots"),
        ("openbao-raft/raft", "openbao-raft", "vault.db"),
        ("dk --exclude snapshots", "dk", "--exclude omits"),
        ("dk --exclude state.bin", "dk", "--exclude omits"),
    ] {
        let whole = format!("raftlog backup {node} {node}.tar.gz");
        let planned = shell.run(3, &format!("raftlog backup {source} part.tgz --dry-run"));
        assert!(planned.contains(cause) && planned.contains("does not verify"), "{planned}");
        assert_eq!(command_in(&planned, "raftlog backup"), whole);
        let printed = shell.run(3, &format!("raftlog backup {source} part.tgz"));
        assert!(printed.contains(cause) && printed.contains("the store has no error"), "{printed}");
        assert_eq!(command_in(&printed, "raftlog backup"), whole);
        shell.prints(3, "raftlog restore part.tgz r", cause);
        shell.run(0, &format!("{whole} && rm -r part.tgz r {node}.tar.gz"));
    }
}

#[test]
fn a_sound_node_gets_no_remedy_for_what_was_excluded() {
    let printed = with_snapshots().run(3, "raftlog backup -q dk b.tgz --exclude state.bin --json");
    assert_eq!(problem_codes(&serde_json::from_str(&printed).unwrap()), ["R107"]);
}

#[test]
fn an_old_snapshot_may_be_excluded() {
    let shell = with_snapshots();
    let oldest = "$(ls dk/raft/snapshots | sort -t- -k2n | head -n 1)";
    shell.run(0, &format!("raftlog backup dk b.tgz --exclude {oldest} && raftlog verify b.tgz"));
}

#[test]
fn restore_says_what_verify_cannot_see() {
    let shell = with_snapshots();
    shell.run(3, "raftlog backup dk/raft/raft.db f.tgz");
    shell.prints(1, "raftlog verify f.tgz", "raftlog restore f.tgz restored\n");
    shell.prints(3, "raftlog restore f.tgz r", "INCOMPLETE");
    let report = serde_json::from_str(&shell.run(3, "raftlog restore -q f.tgz s --json")).unwrap();
    assert_eq!(problem_codes(&report), ["R107", "R121"]);
}

#[test]
fn a_copy_does_not_replace_a_log_that_was_written_since() {
    let shell = with_snapshots();
    let printed = shell.run(0, "cp dk/raft/raft.db before && raftlog compact dk --out 'the copy'");
    let replace = command_in(&printed, "raftlog apply ");
    shell.run(12, &format!("printf x >> dk/raft/raft.db; cp dk/raft/raft.db written; {replace}"));
    shell.run(0, "cmp written dk/raft/raft.db && cp before dk/raft/raft.db");
    shell.run(0, &format!("{replace} && cmp before dk/.raftlog/1/old/raft/raft.db"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_in_the_help_of_compact_runs_every_night() {
    let shell = with_snapshots();
    let help = shell.run(0, "mkdir kept && raftlog compact --help");
    let lines = help.lines().skip_while(|line| !line.contains("compact -q")).take(3);
    let script = lines.collect::<Vec<_>>().join("\n");
    let script = script.replace("/var/lib/dkron", "dk").replace("/var/backups", "kept");
    shell
        .run(0, &format!("set -eu\n{script}\n{script}\ntest $(ls kept/*/raft.db.old | wc -l) = 2"));
    shell.run(0, "raftlog compact dk --in-place && raftlog verify dk");
    shell.run(12, &script);
    assert!(shell.path("dk/raft/raft.db.old").exists());
}

#[test]
fn no_hint_hides_a_failed_backup() {
    let shell = Case::with_two_servers();
    shell.prints(12, "touch b.tar; raftlog backup d b.txz", "d b-2.tar && xz b-2.tar\n");
    let printed = shell.run(12, "raftlog backup gone s3://bucket/b.tgz");
    let upload = "aws() { touch uploaded; }";
    shell.run(10, &format!("{upload}; {}", command_in(&printed, "raftlog backup")));
    assert!(!shell.path("uploaded").exists());
    shell.prints(0, "raftlog backup --help", "set -o pipefail");
}

#[test]
fn a_hint_that_changes_a_path_keeps_every_other_argument() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir all empty && raftlog backup d all/a.tgz && cp -a d e && mkfifo p");
    for (code, typed, meant) in [
        (12, "backup d s3://b/x.tgz @", "backup d x.tgz @ && aws s3 cp x.tgz s3://b/x.tgz"),
        (12, "backup d s3://b/x.tgz @ --dry-run", "backup d x.tgz @ --dry-run"),
        (
            12,
            "backup @ d --out=h:/x.txz",
            "backup @ d --out=x.tar && xz x.tar && scp x.tar.xz h:/x.txz",
        ),
        (
            12,
            "backup d h:x.age @",
            "backup d x.tar.gz @ && age -r RECIPIENT < x.tar.gz > x.age && scp x.age h:x.age",
        ),
        (
            12,
            "backup d all/x.tgz.age @",
            "backup d x.tgz @ && age -r RECIPIENT < x.tgz > all/x.tgz.age",
        ),
        (2, "backup d x --encrypt --dry-run", "backup --help"),
        (12, "backup d z.zip @ --exclude z.zip", "backup d z.tar.gz @ --exclude z.zip"),
        (12, "backup d /dev/stdout @ > out", "backup d - @"),
        (12, "backup d /dev/null @", "backup d d.tar.gz @"),
        (12, "backup d p @", "backup d - @ > p"),
        (12, "backup d p --dry-run", "backup d - --dry-run"),
        (2, "backup d @", "backup d backup.tar.gz @"),
        (12, "backup d e @", "backup d d.tar.gz @"),
        (10, "backup new.tgz d @", "backup d new.tgz @"),
        (12, "backup all/a.tgz d @", "backup d all/a-2.tgz @"),
        (12, "backup all d @", "backup d all @"),
        (12, "restore d all/a.tgz -q --dry-run", "restore all/a.tgz d.restored -q --dry-run"),
        (12, "restore empty all/a.tgz -q", "restore all/a.tgz empty -q"),
        (10, "restore all/latest r -q --yes", "restore all/a.tgz r -q --yes"),
        (12, "repair d --out=- --dry-run", "repair d --out=new --dry-run"),
    ] {
        let line =
            |words: &str| format!("raftlog {}", words.replace('@', "--live --exclude '*.key'"));
        let printed = shell.run(code, &line(typed));
        let hint = crate::support::raftlog_commands(&printed).pop().expect(&printed);
        assert_eq!(hint, line(meant), "{typed}");
    }
}

#[test]
fn an_empty_argument_is_called_empty() {
    Case::with_two_servers().prints(
        2,
        "raftlog backup \"$UNSET\" all/",
        "hint: that argument is empty",
    );
}

#[test]
fn the_retention_in_the_help_deletes_only_old_archives_after_a_good_backup() {
    let shell = Case::with_two_servers();
    let help = shell.run(0, "mkdir kept && raftlog backup --help");
    let lines = help.lines().skip_while(|line| !line.ends_with("&&")).take(3);
    let script = lines.collect::<Vec<_>>().join("\n");
    let script = script.replace("/var/lib/", "").replace("/var/backups/raft", "kept");
    let old = shell.run(0, "mv d dkron && raftlog backup -q dkron kept");
    let stale = "kept/dkron-20200101T000000Z.tar.gz";
    let others = "kept/dkron-2-20200101T000000Z.tar.gz kept/dkron-before-upgrade.tar.gz";
    shell.run(0, &format!("mv {} {stale} && touch -d '8 days ago' {stale} {others}", old.trim()));
    let recent = "kept/dkron-20200102T000000Z.tar.gz";
    shell.run(10, &format!("touch -d '6 days ago' {recent}; mv dkron d; {script}"));
    // A damaged meta page is only a warning, although the newest commit may be lost.
    let damage = "dd if=/dev/zero of=dkron/raft/raft.db bs=4096 count=1 conv=notrunc";
    shell.prints(3, &format!("cp -r d dkron && {damage} && {script}"), "R123");
    shell.run(0, &format!("test -f {stale} && rm -r dkron && mv d dkron && {script}"));
    shell.run(0, &format!("test ! -e {stale} && ls {others} {recent}"));
    // The pattern fits the names that raftlog gives.
    shell.run(0, &format!("touch -d '8 days ago' kept/* && {}", script.lines().last().unwrap()));
    assert_eq!(support::names_in(&shell.path("kept")).len(), 2);
}

#[test]
fn restore_chooses_no_archive_among_several_sources() {
    let shell = Case::with_two_servers();
    let names = shell.run(0, "mkdir all && raftlog backup -q d all && raftlog backup -q n all");
    let printed = shell.run(10, "raftlog restore all r");
    assert!(printed.contains("2 sources"), "{printed}");
    assert!(names.lines().all(|name| printed.contains(name)), "{printed}");
}

#[test]
fn restore_says_when_its_result_is_one_level_too_deep() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog backup d/raft/raft.db file.tar && raftlog backup d all.tar && mkdir a b");
    shell.prints(0, "raftlog restore file.tar a/raft.db", "parent directory, `a`");
    shell.prints(0, "raftlog restore all.tar b/raft", "parent directory, `b`");
    // This data directory has the name of its own folder.
    shell.run(0, "mv d raft && raftlog backup raft same.tar");
    shell.prints(0, "raftlog restore same.tar a/raft -v", "raftlog inspect a/raft\n");
}

#[test]
fn a_mistaken_argument_leads_to_the_right_one() {
    let shell = Case::with_two_servers();
    shell.prints(12, "raftlog backup d /dev/stdout > out", "raftlog backup d -\n");
    shell.prints(2, "raftlog import jobs.json d", "raftlog restore --help");
    shell.prints(2, "raftlog backup d b.tar.zst --compression zstd", "NAME.tar.zst");
    shell.run(0, "mkdir all && raftlog backup d all/a.tgz && raftlog backup d all/b.tgz");
    shell.run(0, "touch -d yesterday all/b.tgz && echo text > all/notes");
    shell.prints(10, "raftlog restore all r", "raftlog restore all/a.tgz r\n");
}

#[test]
fn a_backup_names_the_warning_of_its_store() {
    let shell = with_snapshots();
    shell.prints(0, "cp dk/raft/raft.db dk/raft/raft.db.old && raftlog backup dk b.tgz", "R117");
    shell.prints(0, "raftlog backup dk c.tgz", "exits with 3");
    shell.run(3, "raftlog verify c.tgz");
    shell.prints(0, "raftlog explain 3", "`backup`");
}

#[test]
fn the_steps_for_a_backup_of_several_nodes_work() {
    let shell = with_snapshots();
    shell.run(0, "mkdir all && cp -a dk all/a && cp -a dk all/b");
    shell.prints(0, "raftlog backup all all.tgz", "2 Raft logs");
    let printed = shell.run(12, "raftlog inspect all.tgz");
    shell.run(0, command_in(&printed, "raftlog restore"));
    shell.run(0, "rm -r all/b/raft/snapshots/*");
    for command in ["raftlog backup all bad.tgz", "raftlog restore bad.tgz r"] {
        let printed = shell.run(3, command);
        shell.prints(1, command_in(&printed, "raftlog verify"), "R107");
    }
}

/// The hints that are commands of raftlog or `mkdir`.
fn hinted_commands(printed: &str) -> Vec<&str> {
    let hints = printed.lines().filter_map(|line| line.strip_prefix("hint: "));
    hints.filter(|hint| hint.starts_with("raftlog ") || hint.starts_with("mkdir ")).collect()
}

#[test]
fn verify_names_the_archives_that_it_passes_over() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir all && raftlog backup d b.tgz && head -c 900 b.tgz > all/cut.tar.gz");
    shell.run(0, "cp -a d all/restored");
    let printed = shell.run(0, "raftlog verify -q all 2>&1 > out && test ! -s out");
    shell.prints(1, command_in(&printed, "raftlog verify"), "all/cut.tar.gz");
    shell.run(0, "mv all/restored/raft/raft.db all/raft.db.old && rm -r all/restored");
    shell.prints(0, "raftlog verify -q all || true", "raftlog verify all/cut.tar.gz\n");
}

#[test]
fn restore_names_a_newer_archive_that_it_passes_over() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir all && raftlog backup d all/a.tgz && touch -d yesterday all/a.tgz");
    let printed = shell.run(10, "head -c 20 all/a.tgz > all/b.tgz; raftlog restore all r");
    assert!(printed.contains("all/b.tgz is newer"), "{printed}");
    shell.run(0, command_in(&printed, "raftlog restore all/a.tgz"));
}

#[test]
fn each_of_several_nodes_gets_its_command() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir all old && cp -a d all/a && cp -a d all/b");
    for (typed, code, meant) in [
        ("verify all -q", 12, "raftlog verify all/a all/b -q"),
        ("inspect all", 12, "raftlog inspect all/a && raftlog inspect all/b"),
        ("backup all/a all/b old", 2, "raftlog backup --help"),
        ("backup d all/b new", 2, "raftlog backup --help"),
        ("backup d all/a all/b", 2, "raftlog backup --help"),
    ] {
        let printed = shell.run(code, &format!("raftlog {typed}"));
        assert_eq!(hinted_commands(&printed).join(" && "), meant);
        shell.run(0, meant);
    }
    shell.prints(2, "raftlog backup d all/a all/b", "one source at a time");
}

#[test]
fn nightly_backups_get_a_directory_and_no_hint_deletes_them() {
    let shell = Case::with_two_servers();
    let printed = shell.run(12, "raftlog backup d nightly && raftlog backup d nightly");
    shell.run(0, command_in(&printed, "mkdir "));
    for flags in ["--keep 1y", "--keep-last 3 --keep-monthly=12 --prune", "--retention 2w"] {
        let printed = shell.run(2, &format!("raftlog backup d nightly.d {flags}"));
        let hints: Vec<_> = printed.lines().filter_map(|it| it.strip_prefix("hint: ")).collect();
        assert!(
            matches!(hints[..], [why, "raftlog backup --help"] if why.contains("never deletes")),
            "{printed}"
        );
    }
    for command in ["forget --keep-last 3", "prune"] {
        shell.prints(2, &format!("raftlog {command} nightly.d"), "raftlog backup --help");
    }
}

#[test]
fn the_log_in_an_archive_can_be_migrated() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog backup -q d b.tgz && raftlog migrate b.tgz x --to fastlog");
    shell.prints(0, "raftlog verify -v x", "fastlog");
}

#[test]
fn a_script_learns_the_dated_name_also_if_the_backup_warns() {
    let shell = Case::with_two_servers();
    let printed = shell.run(10, "raftlog backup -q d all/");
    let script = format!("a=$({}) && raftlog verify \"$a\"", command_in(&printed, "mkdir "));
    shell.run(0, &script);
    shell.run(0, "ln -s /nowhere d/link; a=$(raftlog backup -q d all) || code=$?; test $code = 3 -a -f \"$a\"");
    shell.prints(2, "raftlog snapshots all", "raftlog verify all\n");
    for typed in ["verify all", "ls all"] {
        shell.prints(10, &format!("raftlog {typed}"), "raftlog verify all/*\n");
    }
    shell.prints(2, "raftlog backup -r all n", "raftlog backup --help\n");
}

#[test]
fn a_name_that_is_taken_leads_to_a_free_one_with_the_same_ending() {
    let shell = Case::with_two_servers();
    shell.prints(0, "raftlog backup d plain", "tar archive");
    for (typed, meant) in [
        ("backup d b.tar.zst", "raftlog backup d b-2.tar.zst"),
        ("migrate d b.db --to bolt", "raftlog migrate d b-2.db --to bolt"),
    ] {
        let printed = shell.run(12, &format!("raftlog {typed} -q && raftlog {typed}"));
        assert_eq!(command_in(&printed, "raftlog "), meant);
        shell.run(0, meant);
    }
    let printed = shell.run(12, "raftlog migrate b.db d/raft/raft.db --to boltdb");
    assert_eq!(printed.matches("hint:").count(), 1, "{printed}");
}

#[test]
fn a_file_that_is_named_json_gets_one_document() {
    let shell = Case::with_two_servers();
    for (typed, file) in [("dump d", "d.json"), ("dump n", "n.json")] {
        let printed = shell.run(2, &format!("raftlog {typed} {file}"));
        shell.run(0, command_in(&printed, &format!("raftlog {typed} ")));
        let bytes = std::fs::read(shell.path(file)).unwrap();
        let objects: Vec<serde_json::Value> = serde_json::from_slice(&bytes).unwrap();
        assert_eq!((&objects[2]["index"], &objects[3]["index"]), (&1.into(), &2.into()));
    }
    let failed = shell.run(10, "raftlog inspect missing --entries --output json 2> err");
    serde_json::from_str::<Vec<serde_json::Value>>(&failed).unwrap();
}

#[test]
fn a_quiet_check_gives_a_sound_archive_one_line() {
    let shell = Case::with_two_servers();
    let printed = shell.run(10, "raftlog backup -q d b.tgz; raftlog verify -q b.tgz gone 2> err");
    let [total, archive] = printed.lines().collect::<Vec<_>>()[..] else { panic!("{printed}") };
    assert!(total.starts_with("INCOMPLETE") && archive.starts_with("ok  b.tgz"), "{printed}");
}
