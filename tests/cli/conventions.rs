//! Tests what all commands have in common: usage errors, help, colour, pipes, quoting and JSON.

use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support;
use crate::support::{raftlog, raftlog_path, redb, result_of};

fn binary() -> Command {
    let mut command = Command::new(raftlog_path());
    command.env_remove("NO_COLOR").env_remove("CLICOLOR_FORCE").env_remove("RUST_BACKTRACE");
    command
}

/// Runs raftlog with `arguments`. `{}` stands for the path of a sound store.
fn run(arguments: &str) -> (i32, String, String) {
    let store = redb("redb-twins", "twin-dkron-single");
    let words = arguments.split_whitespace();
    result_of(&raftlog(
        words.map(|word| if word == "{}" { store.as_os_str() } else { word.as_ref() }),
    ))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn usage_errors_exit_with_2_and_print_nothing_on_stdout() {
    let mistakes = [
        ("", "Usage:"),
        ("frobnicate", "unrecognized subcommand"),
        ("inspect", "required arguments"),
        ("inspect {} --frobnicate", "unexpected argument"),
        ("inspect {} --entries --state", "cannot be used with"),
        ("inspect {} --index 1..2 --from 1", "cannot be used with"),
        ("inspect {} --stats --last 3", "cannot be used with"),
        ("inspect {} --last 2h", "--since"),
        ("inspect {} --from 14:00", "--since"),
        ("inspect {} --from 9 --to 3", "no entry can match"),
        ("inspect {} --records --payload hex", "cannot be used with"),
        ("inspect {} --state --index 1..2", "cannot be used with"),
        ("inspect {} --stats --term 1", "cannot be used with"),
        ("inspect {} --records --kind noop", "cannot be used with"),
        ("inspect {} --stats --limit 3", "cannot be used with"),
        ("inspect {} --entries --index 9..3", "it ends before it begins"),
        ("inspect {} --entries --index a..b", "one end is not a number"),
        ("inspect {} --entries --kind nonsense", "invalid value"),
        ("inspect {} --entries --payload all", "invalid value"),
        ("inspect {} --state --format csv", "hint: --output json"),
        ("inspect {} --group a --unnamed", "cannot be used with"),
        ("inspect {} --quiet --verbose", "cannot be used with"),
        ("inspect {} --lock-timeout 5", "a unit is missing"),
        ("inspect {} --lock-timeout -5s", "unexpected argument"),
        ("inspect {} --lock-timeout 5x", "write a number and a unit"),
        ("verify", "required arguments"),
        ("verify {} --format csv", "hint: --output json"),
        ("verify {} --format jsonl", "prometheus"),
        ("verify {} --level medium", "invalid value"),
        ("migrate {} /nowhere/x.redb", "--to <FORMAT>"),
        ("migrate {} /nowhere/x --to etcd", "invalid value"),
        ("migrate {} /nowhere/x --to fastlog --durability 2", "invalid value"),
        ("migrate {} /nowhere/x --to fastlog --durability -2", "invalid value"),
        (
            "migrate {} /nowhere/x --to redb --durability -1",
            "is only for targets of format fastlog",
        ),
        (
            "migrate {} /nowhere/x --to fastlog --redb-format 2",
            "is only for targets of format redb",
        ),
        ("migrate {} /nowhere/x --to fastlog --allow-loss everything", "invalid value"),
        ("migrate {} /nowhere/x --to fastlog --accept R119", "invalid value"),
        ("backup {} /nowhere/x --compression 10", "10 is not in 0..=9"),
        ("diff {}", "required arguments"),
        ("diff {} {} --ignore colour", "is not a field"),
        ("compare", "required arguments"),
        ("runbook", "required arguments"),
        ("runbook everything", "invalid value"),
        ("runbook dkron-fastlog --nodes a,b,a", "listed twice"),
        ("runbook dkron-fastlog --nodes a;b", "letters, digits"),
        ("runbook dkron-fastlog --render pdf", "invalid value"),
        ("compare {} {}", "are the same node"),
        ("compare {} --format jsonl", "hint: --output json"),
        ("formats --lock-timeout 1s", "unexpected argument"),
        ("compact {}", "required arguments"),
        ("compact {} --out /nowhere/x --in-place", "cannot be used with"),
        ("schema explain", "invalid value"),
        ("completions tcsh", "invalid value"),
        ("man", "required arguments"),
    ];
    for (arguments, message) in mistakes {
        let (code, stdout, stderr) = run(arguments);
        assert_eq!((code, stdout.as_str()), (2, ""), "{arguments}: {stderr}");
        assert!(stderr.contains(message), "{arguments}: {stderr}");
    }
}

#[test]
fn usage_errors_with_json_are_on_both_streams() {
    for (arguments, message) in [
        ("backup {} - --json", "JSON cannot be written there too"),
        ("diff {} {} --ignore colour --json", "is not a field"),
        ("inspect {} --json --format text", "cannot be used with"),
        ("inspect {} --state --format jsonl", "hint: --output json"),
        ("--json formats", "unexpected argument"),
    ] {
        let (code, stdout, stderr) = run(arguments);
        assert!(code == 2 && stderr.contains(message), "{arguments}: {stderr}");
        let envelope: Value = serde_json::from_str(&stdout).expect("one object");
        assert_eq!(envelope["error"]["kind"], "usage", "{arguments}");
    }
}

#[test]
fn negative_durability_needs_no_equals_sign_and_has_synonyms() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("log");
    for level in ["-1", "0", "1", "low", "mid", "high"] {
        let (code, stdout, stderr) = run(&format!(
            "migrate {{}} {} --to fastlog --dry-run --durability {level}",
            target.display()
        ));
        assert_eq!(code, 0, "{level}: {stderr}");
        assert!(stdout.starts_with("plan   redb -> fastlog\n"), "{level}: {stdout}");
    }
    assert_eq!(fs::read_dir(dir.path()).expect("directory").count(), 0, "dry runs write nothing");
}

#[test]
fn long_help_begins_with_examples_and_short_help_is_short() {
    for command in ["", "inspect", "verify", "migrate", "backup", "restore", "diff", "compare"] {
        let (code, long, stderr) = run(&format!("{command} --help"));
        assert_eq!((code, stderr.as_str()), (0, ""));
        let heading = "Examples:";
        let examples = long.find(&format!("{heading}\n  raftlog ")).expect("examples");
        // The program's own help begins with its main jobs.
        assert!(command.is_empty() || examples < long.find("Usage:").expect("usage"), "{long}");
        let (code, short, _) = run(&format!("{command} -h"));
        assert_eq!(code, 0);
        assert!(!short.contains(heading) && short.len() < long.len(), "{short}");
    }
    let (code, version, _) = run("--version");
    assert_eq!((code, version), (0, format!("raftlog {}\n", env!("CARGO_PKG_VERSION"))));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn short_help_fits_on_a_screen_and_long_help_has_everything() {
    const SCREEN: usize = 24;
    for command in
        ["inspect", "dump", "verify", "migrate", "compact", "backup", "restore", "diff", "repair"]
    {
        let (_, short, _) = run(&format!("{command} -h"));
        let lines = short.lines().count();
        assert!(lines <= SCREEN, "{command}: {lines} lines\n{short}");
        assert!(short.trim_end().ends_with("the others: --help"), "{short}");
        let (_, long, _) = run(&format!("{command} --help"));
        assert!(long.contains("\nExit codes:\n  0 ok"), "{long}");
        assert_eq!(run(&format!("help {command}")), (0, long.clone(), String::new()));
        let (_, flags) = long.split_once("\nUsage: ").expect("usage");
        let (common, rest) = flags.split_once("\nAdvanced options:\n").expect("a heading");
        let (_, redb) = rest.split_once("\nOptions for redb layouts:\n").expect("a heading");
        assert!(!common.contains("--redb-") && redb.contains("--redb-codec"), "{long}");
        assert!(!short.contains("--redb-") && !short.contains("--unnamed"), "{short}");
    }
    let (_, simulate, _) = run("simulate --help");
    let (_, advanced) = simulate.split_once("\nAdvanced options:\n").expect("a heading");
    assert!(advanced.contains("--replay") && advanced.contains("--no-psow"), "{advanced}");
    assert_eq!(run("help").1, run("--help").1);
    assert_eq!(run("help nothing").0, 2);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn flags_that_few_need_have_their_own_section_in_every_command() {
    for command in raftlog::cli::command().get_subcommands().map(clap::Command::get_name) {
        let (_, long, _) = run(&format!("{command} --help"));
        let at = |text: &str| long.find(text);
        let [common, advanced] = ["\nOptions:\n", "\nAdvanced options:\n"].map(at);
        assert!(at("Examples:") < common && common < advanced, "{long}");
        for flag in ["--color", "--progress", "--wal-dir", "--lock-timeout", "--pause", "--alone"] {
            assert!(at(&format!("\n      {flag}")).is_none_or(|it| Some(it) > advanced), "{long}");
        }
        let (_, short, _) = run(&format!("{command} -h"));
        assert!(short.lines().count() <= 30, "{short}");
    }
}

#[test]
fn the_format_option_is_an_alias_for_output() {
    for flag in ["--output", "--format"] {
        let (code, out, err) = run(&format!("inspect {{}} {flag} json"));
        assert_eq!(code, 0, "{err}");
        assert!(out.starts_with('{'), "{out}");
    }
}

#[test]
fn verify_prints_nothing_with_quiet_if_it_succeeds() {
    assert_eq!(run("verify {} --quiet"), (0, String::new(), String::new()));
    let damaged = redb("redb-damaged", "dmg-leaf-value");
    let (code, out, _) = run(&format!("verify {} --quiet", damaged.display()));
    assert_eq!(code, 1);
    assert!(out.starts_with("DAMAGED"), "{out}");
}

#[test]
fn diff_prints_a_difference_even_with_quiet() {
    let other = redb("redb-twins", "twin-dkron-3node-n1");
    let command = format!("diff {{}} {}", other.display());
    let (code, shown, _) = run(&command);
    assert!(code == 1 && !shown.is_empty(), "{code}");
    assert_eq!(run(&format!("{command} --quiet")), (1, shown, String::new()));
}

#[test]
fn standard_input_must_be_an_archive_and_can_be_given_only_once() {
    let log = fs::File::open(redb("redb-basic", "synth")).expect("log");
    let (code, _, err) =
        result_of(&binary().args(["verify", "-"]).stdin(log).output().expect("runs"));
    assert_eq!(code, 15, "{err}");
    assert!(err.contains(":\n      raftlog verify FILE\n"), "{err}");
    let (code, _, err) = run("verify - -");
    assert_eq!(code, 2, "{err}");
    assert!(err.contains("only once"), "{err}");
}

#[test]
fn a_backup_is_verified_from_standard_input() {
    let dir = tempfile::tempdir().expect("directory");
    let archive = dir.path().join("a.tar.gz");
    assert_eq!(run(&format!("backup {{}} {}", archive.display())).0, 0);
    let verify_truncated_by = |missing_bytes: u64| {
        let input = fs::OpenOptions::new().read(true).write(true).open(&archive).expect("archive");
        let size = input.metadata().expect("size").len();
        input.set_len(size - missing_bytes).expect("cut");
        result_of(&binary().args(["verify", "-"]).stdin(input).output().expect("runs"))
    };
    let (code, out, err) = verify_truncated_by(0);
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.starts_with("ok  -: backup of the log only"), "{out}");
    assert_eq!(verify_truncated_by(100).0, 1);
}

#[test]
fn piped_output_is_coloured_only_on_request_and_has_the_same_text() {
    let store = redb("redb-damaged", "dmg-leaf-value");
    let inspect = |variables: &[(&str, &str)], color: &[&str]| {
        let output = binary()
            .arg("inspect")
            .arg(&store)
            .args(color)
            .envs(variables.iter().copied())
            .output()
            .expect("runs");
        assert_eq!(output.status.code(), Some(1));
        let text = [output.stdout, output.stderr].concat();
        String::from_utf8(text).expect("UTF-8")
    };
    let plain = inspect(&[], &[]);
    assert!(!plain.contains('\u{1b}'), "a pipe is not a terminal");
    assert_eq!(inspect(&[("CLICOLOR_FORCE", "1"), ("NO_COLOR", "1")], &[]), plain);
    assert_eq!(inspect(&[("CLICOLOR_FORCE", "1")], &["--color", "never"]), plain);
    for colored in [
        inspect(&[("CLICOLOR_FORCE", "1")], &[]),
        inspect(&[("NO_COLOR", "1")], &["--color=always"]),
    ] {
        assert!(colored.contains("\u{1b}["), "{colored}");
        assert_eq!(without_colour(&colored), plain);
    }
    let mistake = binary().args(["frobnicate", "--color", "always"]).output().expect("runs");
    assert!(String::from_utf8_lossy(&mistake.stderr).contains("\u{1b}["));
}

fn without_colour(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        plain.push_str(part.split_once('m').expect("a colour ends with m").1);
    }
    plain
}

#[test]
fn inspect_exits_silently_with_0_on_a_broken_pipe() {
    for flags in
        [&["--entries", "--payload", "hex"][..], &["--entries", "--payload", "base64", "--json"]]
    {
        let mut child = binary()
            .arg("inspect")
            .arg(redb("redb-basic", "synth"))
            .args(flags)
            .arg("--quiet")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("starts");
        let mut stdout = BufReader::new(child.stdout.take().expect("stdout"));
        let mut first = String::new();
        stdout.read_line(&mut first).expect("a line");
        assert!(first.contains("index") || first.starts_with("{\"type\":\"source\""), "{first}");
        drop(stdout);
        let mut stderr = String::new();
        child.stderr.take().expect("stderr").read_to_string(&mut stderr).expect("text");
        let code = child.wait().expect("ends").code();
        assert_eq!((code, stderr.as_str()), (Some(0), ""), "{flags:?}");
    }
}

#[test]
fn a_full_stdout_is_an_io_error() {
    let store = redb("redb-twins", "twin-dkron-single");
    let store = store.to_str().expect("UTF-8");
    let commands: [&[&str]; 8] = [
        &["inspect", store],
        &["inspect", store, "--json"],
        &["inspect", store, "--entries"],
        &["inspect", store, "--records", "--format", "csv"],
        &["verify", store],
        &["explain", "R101"],
        &["schema", "verify"],
        &["--help"],
    ];
    for arguments in commands {
        let full = fs::OpenOptions::new().write(true).open("/dev/full").expect("/dev/full");
        let output = binary().args(arguments).stdout(full).output().expect("runs");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(14), "{arguments:?}: {stderr}");
        assert!(stderr.contains("error: cannot write to standard output\n"), "{stderr}");
        assert!(stderr.contains("cause: No space left on device"), "{stderr}");
    }
}

#[test]
fn hints_can_be_pasted_for_any_path() {
    let dir = tempfile::tempdir().expect("directory");
    let names: [&[u8]; 4] =
        [b"with space.redb", b"it's $HOME `id`.redb", b"line\nbreak\x1b[31m.redb", b"\xff.redb"];
    for name in names {
        let path = dir.path().join(OsStr::from_bytes(name));
        fs::copy(redb("redb-twins", "twin-v1"), &path).expect("copy");
        let output = raftlog([OsStr::new("inspect"), OsStr::new("-v"), path.as_os_str()]);
        let (code, stdout, stderr) = result_of(&output);
        assert_eq!(code, 0, "{stderr}");
        let hint = stderr.lines().find_map(|line| line.strip_prefix("next: ")).expect("a hint");
        assert!(hint.starts_with("raftlog verify "), "{hint}");
        let text = format!("{stdout}{stderr}");
        assert!(!text.contains('\u{1b}'), "{text:?}");
        let pasted = Command::new("bash")
            .arg("-c")
            .arg(hint.replacen("raftlog", raftlog_path(), 1))
            .output()
            .expect("bash");
        assert_eq!(pasted.status.code(), Some(0), "{hint}: {pasted:?}");
    }
}

#[test]
fn errors_name_the_path_and_the_next_command_on_stderr() {
    let (code, stdout, stderr) = run("inspect /nowhere/at/all");
    assert_eq!((code, stdout.as_str()), (10, ""));
    assert!(stderr.starts_with("error: /nowhere/at/all"), "{stderr}");
    assert!(stderr.contains("\nhint: ") && stderr.ends_with("docs: raftlog explain not-found\n"));
}

#[test]
fn json_output_is_complete_even_if_the_command_fails() {
    let (code, stdout, stderr) = run("inspect /nowhere/at/all --json");
    assert_eq!(code, 10);
    assert!(stderr.starts_with("error: "), "the error is also on stderr: {stderr}");
    let envelope: Value = serde_json::from_str(&stdout).expect("one object");
    let keys: Vec<&String> = envelope.as_object().expect("an object").keys().collect();
    let all = [
        "command",
        "error",
        "exit_code",
        "exit_name",
        "findings",
        "result",
        "schema",
        "source",
        "summary",
        "tool",
    ];
    let mut sorted: Vec<&str> = keys.iter().map(|key| key.as_str()).collect();
    sorted.sort_unstable();
    assert_eq!(sorted, all);
    assert_eq!(envelope["schema"], "raftlog.inspect/1");
    assert_eq!(envelope["exit_name"], "not-found");
    assert_eq!(envelope["error"]["kind"], "not-found");
    assert!(envelope["result"].is_null());

    let (code, stdout, _) = run("inspect /nowhere/at/all --entries --json");
    assert_eq!(code, 10);
    let lines: Vec<Value> =
        stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let [source, summary] = lines.as_slice() else { panic!("{stdout}") };
    assert_eq!((&source["type"], &source["format"]), (&"source".into(), &Value::Null));
    assert_eq!((&summary["type"], &summary["exit_code"]), (&"summary".into(), &10.into()));
    assert_eq!(summary["error"]["kind"], "not-found");
}

#[test]
fn quiet_prints_only_the_result_and_verbose_adds_evidence_and_duration() {
    let (_, normal, hints) = run("inspect {} --state");
    let (code, quiet, stderr) = run("inspect {} --state --quiet");
    assert_eq!((code, stderr.as_str()), (0, ""));
    assert_eq!(quiet, normal);
    assert_eq!(hints, "");
    let (_, _, verbose) = run("inspect {} --state --verbose");
    assert!(verbose.contains("next: "), "{verbose}");
    assert!(verbose.contains("magic number of redb") && verbose.contains("\ntook "), "{verbose}");
}

#[test]
fn control_characters_from_a_log_are_escaped() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log.redb");
    let names = ["\u{1b}[31mred", "two\nlines", "left\u{202e}right", "-", ""];
    let format = raftlog::store::Format::Redb;
    support::stores::write_store_with_groups(
        &path,
        format,
        &names,
        b"\x1b]0;title\x07\xe2\x80\xae",
    );
    let path = path.to_str().expect("UTF-8");
    for arguments in [
        format!("inspect {path}"),
        format!("inspect {path} --state"),
        format!("inspect {path} --stats"),
        format!("inspect {path} --entries --payload utf8"),
        format!("inspect {path} --records"),
        format!("verify {path}"),
        format!("diff {path} {{}}"),
        format!("inspect {path} --group nobody"),
    ] {
        let (_, stdout, stderr) = run(&arguments);
        let text = format!("{stdout}{stderr}");
        let is_harmful = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
        assert!(!text.contains(is_harmful), "{arguments}: {text:?}");
        assert!(!text.contains("two\nlines"), "{arguments}: {text:?}");
    }
    let (_, stdout, _) = run(&format!("inspect {path}"));
    for escaped in ["\\x1b[31mred", "two\\nlines", "left\\u{202e}right"] {
        assert!(stdout.contains(escaped), "{escaped} in {stdout}");
    }
}

#[test]
fn csv_has_a_header_and_the_same_number_of_fields_in_every_row() {
    for (flags, header) in [
        ("--entries", "group,index,term,kind,size_bytes,appended_at,extensions_bytes,request,key"),
        (
            "--entries --payload digest",
            "group,index,term,kind,size_bytes,appended_at,extensions_bytes,sha256,request,key",
        ),
        (
            "--entries --payload auto",
            "group,index,term,kind,size_bytes,appended_at,extensions_bytes,data,data_b64,request,key",
        ),
        (
            "--records",
            "file,offset_bytes,len_bytes,record_kind,group,first_index,last_index,entries,\
             checksum,status,term,vote,commit",
        ),
    ] {
        let (code, stdout, stderr) = run(&format!("inspect {{}} {flags} --format csv"));
        assert_eq!(code, 0, "{stderr}");
        assert_eq!(stdout.lines().next(), Some(header));
        let mut reader = csv::Reader::from_reader(stdout.as_bytes());
        let rows =
            reader.records().collect::<Result<Vec<_>, _>>().expect("equal field counts").len();
        assert!(rows > 3, "{flags}: {rows}");
    }
}

#[test]
fn explain_names_the_closest_topics_on_stderr_when_given_an_unknown_one() {
    let (code, stdout, stderr) = run("explain R999");
    assert_eq!((code, stdout.as_str()), (10, ""));
    for topic in ["closest topics: R109", "raftlog explain"] {
        assert!(stderr.contains(topic), "{topic}: {stderr}");
    }
    let (code, stdout, _) = run("explain");
    assert_eq!(code, 0);
    assert!(stdout.contains("  R114  ") && stdout.contains("locked (11)"), "{stdout}");
    let (code, stdout, stderr) = run("explain r114");
    assert_eq!((code, stderr.as_str()), (0, ""));
    for label in ["R114", "cause", "risk", "remedy"] {
        assert!(stdout.contains(label), "{stdout}");
    }
}

#[test]
fn a_locked_log_is_refused_unless_a_lock_timeout_is_given() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("held.redb");
    fs::copy(redb("redb-twins", "twin-v1"), &path).expect("copy");
    let held = fs::File::open(&path).expect("open");
    held.lock().expect("a lock");
    let (code, stdout, stderr) = result_of(&raftlog([OsStr::new("verify"), path.as_os_str()]));
    assert_eq!((code, stdout.as_str()), (11, ""), "{stderr}");
    let pid = format!("(pid {})", std::process::id());
    assert!(stderr.contains("is in use by ") && stderr.contains(&pid), "{stderr}");
    assert!(stderr.contains("--lock-timeout 30s\n"), "{stderr}");
    let mut waiting = binary()
        .args([Path::new("verify"), &path, Path::new("--lock-timeout"), Path::new("30s")])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("starts");
    support::wait_until("raftlog tries the lock", || support::has_open(waiting.id(), &path));
    assert!(waiting.try_wait().expect("state").is_none(), "raftlog waits");
    held.unlock().expect("unlocked");
    let output = waiting.wait_with_output().expect("ends");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}

#[test]
fn the_probe_of_another_reader_is_not_taken_for_a_writer() {
    use rustix::fs::{FlockOperation, fcntl_lock};
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("read.redb");
    fs::copy(redb("redb-twins", "twin-v1"), &path).expect("copy");
    let file = fs::File::open(&path).expect("open");
    for _ in 0..5 {
        let mut command = binary();
        command.args([Path::new("inspect"), &path]).stdout(Stdio::null());
        let mut reader = command.spawn().expect("starts");
        while reader.try_wait().expect("state").is_none() {
            for step in [FlockOperation::NonBlockingLockShared, FlockOperation::NonBlockingUnlock] {
                fcntl_lock(&file, step).expect("no conflict");
                std::thread::sleep(std::time::Duration::from_millis(1));
            }
        }
        assert_eq!(reader.wait().expect("ends").code(), Some(0));
    }
}

#[test]
fn backup_of_a_locked_log_explains_how_to_back_up_a_running_server() {
    let temp = tempfile::tempdir().expect("directory");
    let back_up_locked = |archive: &str, dir: &str, log: &str| {
        support::archives::unpack(archive, temp.path());
        let held = fs::File::open(temp.path().join(log)).expect("open");
        held.lock().expect("a lock");
        let dir = temp.path().join(dir);
        let (code, _, stderr) =
            result_of(&raftlog([OsStr::new("backup"), dir.as_os_str(), "-".as_ref()]));
        assert_eq!(code, 11, "{stderr}");
        stderr
    };
    let consul = back_up_locked("consul-new-times", "consul", "consul/raft/raft.db");
    assert!(
        consul.contains("  consul snapshot save backup.snap\nhint: raftlog verify"),
        "{consul}"
    );
    let dkron = back_up_locked("dkron-single", "dkron-single", "dkron-single/raft/raft.db");
    assert!(consul.contains(" - --live\n") && dkron.contains(" - --live\n"), "{consul}{dkron}");
}

#[test]
fn verify_reports_all_paths_and_exits_with_the_most_severe_code() {
    let (code, stdout, stderr) = run("verify {} /nowhere/at/all");
    assert_eq!(code, 10);
    assert!(stdout.contains("\nok  ") && stderr.contains("error: /nowhere/at/all"));

    let damaged = redb("redb-damaged", "dmg-leaf-value");
    let damaged = damaged.display();
    let (code, stdout, stderr) = run(&format!("verify {{}} {damaged} /nowhere/at/all"));
    assert_eq!(code, 1);
    assert!(stdout.contains("\nok  ") && stdout.contains("\nDAMAGED  "));
    assert!(stderr.contains("error: /nowhere/at/all"));

    let (code, stdout, _) = run(&format!("verify {{}} {damaged} /nowhere/at/all --json"));
    assert_eq!(code, 1);
    let envelope: Value = serde_json::from_str(&stdout).expect("one object");
    assert_eq!(envelope["source"], Value::Null);
    assert_eq!(envelope["sources"].as_array().map(Vec::len), Some(3));
    let stores = envelope["result"]["stores"].as_array().expect("stores");
    let sound: Vec<&Value> = stores.iter().map(|store| &store["sound"]).collect();
    assert_eq!(sound, [&Value::Bool(true), &Value::Bool(false), &Value::Bool(false)]);
    assert_eq!(stores[2]["error"]["kind"], "not-found");
}

#[test]
fn refusals_name_the_next_command() {
    let dir = tempfile::tempdir().expect("directory");
    let at = |name: &str| dir.path().join(name).to_str().expect("UTF-8").to_owned();
    let (missing, log, archive) = (at("missing/log"), at("log"), at("a.tar.gz"));
    for arguments in
        [format!("migrate {{}} {missing} --to fastlog"), format!("backup {{}} {missing}")]
    {
        let (code, stdout, stderr) = run(&arguments);
        assert_eq!((code, stdout.as_str()), (10, ""), "{stderr}");
        assert!(
            stderr.contains(&format!("hint: mkdir -p {} && raftlog ", at("missing"))),
            "{stderr}"
        );
    }
    for (partial, arguments) in [
        (at("log.partial"), format!("migrate {{}} {log} --to fastlog")),
        (at("a.tar.gz.partial"), format!("backup {{}} {archive}")),
    ] {
        fs::write(&partial, "left by an interrupted run").expect("leftover");
        let (code, stdout, stderr) = run(&arguments);
        assert_eq!((code, stdout.as_str()), (12, ""), "{stderr}");
        let hint = stderr.lines().find_map(|line| line.strip_prefix("hint: raftlog "));
        assert!(hint.is_some_and(|hint| hint.ends_with(" --yes")), "{stderr}");
        let (code, _, stderr) = run(&format!("{arguments} --yes"));
        assert_eq!(code, 0, "{stderr}");
        assert!(!Path::new(&partial).exists());
    }
    let (code, stdout, stderr) = run(&format!("repair {archive} --out {missing}"));
    assert_eq!((code, stdout.as_str()), (15, ""), "{stderr}");
    assert!(stderr.contains("hint: raftlog restore "), "{stderr}");

    let holes = redb("redb-logical", "holes");
    let holes = holes.display();
    let (code, _, stderr) = run(&format!("migrate {holes} {} --to fastlog", at("dense")));
    assert_eq!(code, 12, "{stderr}");
    assert!(!stderr.contains("--allow-loss"), "--allow-loss would not help: {stderr}");
}

#[test]
fn a_store_too_damaged_to_open_gets_a_verdict() {
    let slots = redb("redb-damaged", "dmg-slots");
    let slots = slots.display();
    let (code, stdout, stderr) = run(&format!("verify {slots}"));
    assert_eq!(code, 1);
    assert!(stdout.starts_with("DAMAGED  ") && stdout.contains("(R119)"), "{stdout}");
    let is_step = |line: &str| support::without_label(line).starts_with("raftlog repair ");
    assert!(stderr.lines().all(is_step), "{stderr}");
    let (code, stdout, _) = run(&format!("verify {slots} --json"));
    assert_eq!(code, 1);
    let envelope: Value = serde_json::from_str(&stdout).expect("one object");
    assert_eq!(envelope.get("error"), Some(&Value::Null), "{stdout}");
    assert_eq!(envelope["findings"][0]["code"], "R119");
    assert_eq!(envelope["result"]["stores"][0]["sound"], false);

    let (code, stdout, stderr) = run(&format!("inspect -v {slots}"));
    assert_eq!((code, stdout.as_str()), (1, ""));
    for label in ["  place:    offset 192, 128 bytes\n", "  expected: ", "  found:    ", "docs: "] {
        assert!(stderr.contains(label), "{label} in {stderr}");
    }
}
