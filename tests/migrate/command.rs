//! Tests `migrate` with the real binary: its plan, the commands that it suggests, and what it
//! refuses.
#![allow(clippy::print_stdout)]

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::process::{Command, Stdio};

use raftlog::store::Format;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::case::Case;
use crate::support::stores::{write_large_log, write_store_with_groups};
use crate::support::{
    ci_or_deep, quick_or_ci, raftlog, raftlog_path, redb, result_of, text, wait_until,
};

fn json(arguments: &[&str]) -> Value {
    let output = raftlog(arguments);
    serde_json::from_slice(&output.stdout).expect("JSON")
}

#[test]
fn a_plan_never_underestimates_the_space_needed() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = |name: &str| dir.path().join(name);
    let mut sources = vec![redb("redb-twins", "twin-dkron-single")];
    let sizes = ci_or_deep(
        [(3_000, 0), (700, 1_400), (20, 70_000)],
        [(30_000, 0), (10_000, 1_400), (200, 70_000)],
    );
    for (entries, payload_bytes) in
        [(1, 1)].into_iter().chain(sizes.into_iter().skip(quick_or_ci(2, 0)))
    {
        let source = path(&format!("{entries}-{payload_bytes}"));
        write_large_log(Format::Redb, &source, entries, payload_bytes);
        sources.push(source);
    }
    let many_groups = path("many-groups");
    let names: Vec<String> =
        (0..ci_or_deep(50, 300)).map(|number| format!("group-{number}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    write_store_with_groups(&many_groups, Format::FastLog, &names, b"x");
    sources.push(many_groups);
    let targets: [&[&str]; 4] = [
        &["--to", "redb"],
        &["--to", "redb", "--redb-format", "2"],
        &["--to", "boltdb"],
        &["--to", "fastlog"],
    ];
    for (number, source) in sources.iter().enumerate() {
        for (at, flags) in targets.iter().enumerate() {
            // A BoltDB file holds only one group.
            if flags[1] == "boltdb" && source.ends_with("many-groups") {
                continue;
            }
            let target = path(&format!("target-{number}-{at}"));
            let mut arguments = vec!["migrate", text(source), text(&target), "--json"];
            arguments.extend_from_slice(flags);
            let result = json(&arguments)["result"].clone();
            let planned = result["plan"]["space_needed_bytes"].as_u64().expect("a number");
            let written = result["copied"]["bytes"].as_u64().expect("a number");
            let case = format!("{source:?} {flags:?}: {planned} planned, {written} written");
            // The end of a redb file is a hole.
            let file = fs::metadata(&target).ok().filter(fs::Metadata::is_file);
            assert!(planned >= file.map_or(written, |file| file.blocks() * 512), "{case}");
            // The estimate must not be far too high either.
            assert!(planned <= written.saturating_mul(12).max(4 << 20), "{case}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_redb_target_that_fits_twice_is_not_refused() {
    let dir = tempfile::tempdir().unwrap();
    let [source, target] = ["log", "log.redb"].map(|name| dir.path().join(name));
    write_large_log(Format::FastLog, &source, 20_000, 900);
    let report = json(&["migrate", text(&source), text(&target), "--to", "redb", "--json"]);
    let planned = report["result"]["plan"]["space_needed_bytes"].as_u64().unwrap();
    let used = fs::metadata(&target).unwrap().blocks() * 512;
    assert!((used..2 * used).contains(&planned), "{planned} planned, {used} used");
}

#[test]
fn commands_suggested_after_a_refused_dry_run_keep_the_dry_run_flag() {
    let dir = tempfile::tempdir().expect("a directory");
    let target = dir.path().join("target");
    let source = redb("redb-logical", "term-down");
    let arguments = ["migrate", text(&source), text(&target), "--to", "fastlog", "--dry-run"];
    let (code, _, stderr) = result_of(&raftlog(arguments));
    assert_eq!(code, 1, "{stderr}");
    let command = stderr.lines().find(|line| line.trim_start().starts_with("raftlog migrate"));
    assert!(command.is_some_and(|command| command.contains(" --dry-run")), "{stderr}");
    let held = dir.path().join("held");
    std::fs::copy(redb("redb-twins", "twin-dkron-single"), &held).expect("copied");
    let file = std::fs::File::open(&held).expect("open");
    file.lock().expect("locked");
    let arguments = ["migrate", text(&held), text(&target), "--to", "fastlog", "--dry-run"];
    let (code, stdout, stderr) = result_of(&raftlog(arguments));
    assert_eq!((code, stdout.as_str()), (11, ""), "{stderr}");
    assert!(stderr.contains("--to fastlog --dry-run --lock-timeout 30s\n"), "{stderr}");
    let mut arguments = arguments.to_vec();
    arguments.push("--json");
    let refusal = json(&arguments);
    assert_eq!(refusal["source"]["format"], "redb", "the format of a locked log is recognised");
    assert!(refusal["source"]["evidence"][0].is_string(), "{refusal}");
}

#[test]
fn a_compared_copy_of_one_group_needs_no_next_step() {
    let dir = tempfile::tempdir().expect("a directory");
    let (source, target) = (dir.path().join("many"), dir.path().join("one"));
    write_store_with_groups(&source, Format::FastLog, &["the users", "others"], b"x");
    let group = ["--group", "the users"];
    let arguments = ["migrate", text(&source), text(&target), "--to", "redb"];
    let (code, _, stderr) = result_of(&raftlog(arguments.iter().chain(&group)));
    assert_eq!(code, 0, "{stderr}");
    assert_eq!(stderr, "");
    let (code, stdout, _) =
        result_of(&raftlog(["diff", text(&source), text(&target)].iter().chain(&group)));
    assert_eq!(code, 0, "{stdout}");
}

#[test]
fn a_wrong_source_format_is_refused_and_the_error_names_the_right_one() {
    let source = redb("redb-twins", "twin-dkron-single");
    let dir = tempfile::tempdir().expect("a directory");
    let target = dir.path().join("target");
    for from in ["fastlog", "boltdb", "etcd-wal"] {
        let arguments =
            ["migrate", text(&source), text(&target), "--to", "fastlog", "--from", from];
        let (code, stdout, stderr) = result_of(&raftlog(arguments));
        assert_eq!((code, stdout.as_str()), (10, ""), "{stderr}");
        assert!(stderr.contains(&format!("its content is redb, not {from}")), "{stderr}");
        let hint = format!(
            "hint: raftlog migrate {} {} --to fastlog\n",
            source.display(),
            target.display()
        );
        assert!(stderr.contains(&hint), "{stderr}");
    }
}

/// Corrupts one byte of the partial target while raftlog is paused with SIGSTOP.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_target_that_does_not_read_back_as_written_is_set_aside() {
    /// An offset that falls within the first segment's entries.
    const OFFSET: u64 = 64 << 10;
    let dir = tempfile::tempdir().expect("a directory");
    let (source, target) = (dir.path().join("raft.redb"), dir.path().join("raft.fl"));
    write_large_log(Format::Redb, &source, 1_000, 16 << 10);
    let before = fs::read(&source).expect("the source");
    let mut migrating = Command::new(raftlog_path());
    migrating.args(["migrate", text(&source), text(&target), "--to", "fastlog"]);
    let child = migrating.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("starts");
    let segment = dir.path().join("raft.fl.partial/00000001.seg");
    let byte_at = |offset| {
        let mut byte = [0];
        File::open(&segment).ok()?.read_exact_at(&mut byte, offset).ok()?;
        Some(byte[0])
    };
    wait_until("entries are written", || byte_at(OFFSET).is_some_and(|byte| byte != 0));
    let pid = Pid::from_raw(i32::try_from(child.id()).expect("a pid")).expect("a pid");
    kill_process(pid, Signal::STOP).expect("stopped");
    let partial = OpenOptions::new().write(true).open(&segment).expect("not published yet");
    partial.write_all_at(&[!byte_at(OFFSET).expect("there")], OFFSET).expect("changed");
    kill_process(pid, Signal::CONT).expect("resumed");
    let (code, stdout, stderr) = result_of(&child.wait_with_output().expect("ends"));
    assert_eq!((code, stdout.as_str()), (13, ""), "{stderr}");
    let failed = dir.path().join("raft.fl.failed");
    assert!(stderr.contains("differs from its source"), "{stderr}");
    assert!(stderr.contains(text(&failed)), "{stderr}");
    assert!(failed.is_dir() && !target.exists() && !segment.exists());
    assert!(fs::read(&source).expect("the source") == before, "the source is unchanged");
    let (code, _, stderr) = result_of(&raftlog(["verify", text(&failed)]));
    assert_eq!(code, 1, "the failed target can be examined: {stderr}");
}

#[test]
fn groups_are_listed_if_the_target_can_hold_only_one() {
    let dir = tempfile::tempdir().expect("a directory");
    let (source, target) = (dir.path().join("many"), dir.path().join("one.db"));
    write_store_with_groups(&source, Format::FastLog, &["left", "right"], b"x");
    let arguments = ["migrate", text(&source), text(&target), "--to", "boltdb"];
    let (code, _, stderr) = result_of(&raftlog(arguments));
    assert_eq!(code, 12, "{stderr}");
    for words in ["left", "right", "--to boltdb --group NAME"] {
        assert!(stderr.contains(words), "{words}: {stderr}");
    }
    assert!(!target.exists());
}

/// A finished target is renamed into place, which fails if the path is a mount point. raftlog must
/// report this before it copies anything.
#[test]
fn a_mount_point_is_refused_before_anything_is_copied() {
    let dir = tempfile::tempdir().expect("a directory");
    let target = dir.path().join("mounted");
    fs::create_dir(&target).expect("created");
    let script = "mount -t tmpfs -o size=1m tmpfs \"$1\" || exit 99; shift; exec \"$@\"";
    for flags in [&[][..], &["--dry-run"]] {
        let output = Command::new("unshare")
            .args(["--user", "--map-root-user", "--mount", "sh", "-c", script, "sh", text(&target)])
            .args([raftlog_path(), "migrate"])
            .arg(redb("redb-twins", "twin-dkron-single"))
            .args([text(&target), "--to", "fastlog"])
            .args(flags)
            .output();
        // Both `unshare` and raftlog can exit with 1. Only the message shows which one failed.
        let done = output.ok().map(|output| result_of(&output));
        let mounted = done.filter(|(code, _, err)| *code != 99 && !err.starts_with("unshare:"));
        let Some((code, _, stderr)) = mounted else {
            return skipped_tests::skip("this user may not mount a file system");
        };
        assert_eq!(code, 12, "{stderr}");
        assert!(stderr.contains("is a mount point"), "{stderr}");
        assert!(stderr.contains("a directory inside it"), "{stderr}");
    }
}

#[test]
fn the_printed_time_covers_the_whole_command() {
    let ms = |text: &str, before: &str| {
        let time = text.split(before).nth(1).and_then(|rest| rest.lines().next()).expect("a time");
        let (number, unit) = time.trim().split_once(' ').expect("a unit");
        number.parse::<f64>().expect("a number") * if unit == "s" { 1000.0 } else { 1.0 }
    };
    let source = redb("redb-twins", "twin-dkron-single");
    let printed_share = || {
        let dir = tempfile::tempdir().expect("a directory");
        let target = dir.path().join("target");
        let arguments = ["migrate", text(&source), text(&target), "--to", "fastlog", "--verbose"];
        let (code, out, err) = result_of(&raftlog(arguments));
        assert_eq!(code, 0, "{err}");
        ms(&out, "synced ") / ms(&err, "took ")
    };
    // A busy machine may pause any one run between the two lines.
    assert!((0..10).any(|_| printed_share() > 0.8));
}

#[test]
fn only_formats_that_can_be_written_are_offered() {
    let dir = tempfile::tempdir().expect("a directory");
    let target = dir.path().join("target");
    let source = redb("redb-twins", "twin-dkron-single");
    let run =
        |format| result_of(&raftlog(["migrate", text(&source), text(&target), "--to", format]));
    let (code, _, err) = run("nothing");
    assert_eq!(code, 2, "{err}");
    assert!(err.contains("fastlog") && err.contains("raft-engine"), "{err}");
    let (code, help, _) = result_of(&raftlog(["migrate", "--help"]));
    assert_eq!(code, 0);
    let to_help = help.split("\n      --to <FORMAT>").nth(1).expect("--to");
    let to_help = to_help.split("\n      --").next().expect("its lines");
    assert!(to_help.contains("raft-engine"), "{to_help}");
    for format in ["etcd-wal", "rocksdb", "dgraph", "d-engine", "pebble", "badger", "lmdb"] {
        assert!(!err.contains(format), "{err}");
        assert!(!to_help.contains(format), "{to_help}");
        let (code, _, err) = run(format);
        assert_eq!(code, 15, "{format}: {err}");
    }
}

#[test]
fn a_kind_that_contradicts_its_number_is_a_loss_in_the_plan() {
    use raftlog::fastlog::{Batch, FastLog, Options};
    use raftlog::model::{Entry, GroupId, Term};

    for (kind_code, exit) in [(None, 0), (Some(4), 12)] {
        let dir = tempfile::tempdir().expect("directory");
        let [old, fast, back] = ["old", "fast", "back"].map(|name| dir.path().join(name));
        let plain = crate::support::fixtures().join("raft-fastlog/voter.db.gz");
        fs::write(&old, crate::support::archives::inflated(&plain)).expect("written");
        json(&["migrate", text(&old), text(&fast), "--to", "fastlog", "--json"]);
        let log = FastLog::on_disk(&fast, &Options::default()).expect("opened");
        let group = log.group_or_create(&GroupId::Unnamed).expect("a group");
        let state = log.state(group).expect("a state");
        let next = state.bounds.and_then(|bounds| bounds.last().next()).expect("entries");
        let entry = Entry::command(next, state.hard.term.unwrap_or(Term(1)), b"x");
        let mut batch = Batch::new();
        batch.append(group, &[Entry { kind_code, ..entry }]).expect("added");
        log.write(batch).expect("written");
        log.close().expect("closed");
        let words = ["migrate", text(&fast), text(&back), "--to", "raft-fastlog"];
        let (code, out, err) = result_of(&raftlog(words));
        assert_eq!(code, exit, "{out}{err}");
    }
}

#[test]
fn the_log_of_an_application_needs_neither_target_nor_format() {
    let case = Case::with_two_servers();
    let sample = crate::support::fixtures().join("rust-app");
    case.run(0, &format!("mkdir app; cp '{}'/raft.redb app; cp -a app original", sample.display()));
    case.run(0, "raftlog backup app -o app.tar.gz");
    for source in ["app", "app/raft.redb", "app.tar.gz", "app --live"] {
        case.says(&format!("migrate {source} --dry-run"), 0, &["redb -> fastlog"]);
    }
    case.run(0, "diff -r app original");
    for _ in 0..2 {
        case.run(0, "raftlog migrate app --in-place; raftlog diff app/raft.redb.fastlog original");
    }
    case.run(0, "cd app/raft.redb.fastlog; raftlog migrate . --to redb --dry-run");
    case.prints(2, "raftlog migrate d --in-place", "--to <FORMAT> is required");
}

#[test]
fn a_plan_without_a_target_names_none_and_leads_to_the_plan_in_place() {
    let wanted = ["a new log, at most", "add --in-place to this dry run"];
    let case = Case::beside("4-log-and-sm");
    case.run(0, "echo kept > n1/log.redb.fastlog");
    let plan = case.says("migrate n1/log.redb --dry-run", 0, &wanted);
    assert!(!plan.contains("log.redb.fastlog2"), "{plan}");
    assert_eq!(case.stdout(0, "cat n1/log.redb.fastlog"), "kept\n");
    case.says("migrate n2 --in-place", 0, &[]);
    let plan = case.says("migrate n2 --to redb --dry-run", 0, &wanted);
    assert!(!plan.contains("fastlog.redb"), "{plan}");
    Case::of("dkron-single").says("migrate . --to fastlog --dry-run", 0, &wanted);
}

#[test]
fn hints_tell_a_conversion_from_its_rollback() {
    let case = Case::beside("4-log-and-sm");
    case.says("migrate n1", 2, &["--dry-run prints the plan", "--in-place converts"]);
    case.run(0, "raftlog migrate n1 --in-place; raftlog discard n1");
    for typed in ["migrate n1 --in-place", "migrate n1 --dry-run"] {
        let printed = case.says(typed, 0, &["already a FastLog"]);
        assert_eq!(printed.matches("nothing was changed").count(), 1, "{printed}");
    }
    case.says("migrate n1 new", 2, &["already a FastLog", "Only for the rollback", "--to redb"]);
}

#[test]
fn verify_names_every_converted_node_with_old_files() {
    let case = Case::beside("4-log-and-sm");
    case.run(0, "raftlog migrate n1 --in-place; raftlog migrate n3 --in-place");
    case.says("verify n1 n2 n3 -v", 0, &["raftlog discard n1\n      raftlog discard n3\n"]);
}
