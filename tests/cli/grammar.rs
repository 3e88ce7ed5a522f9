//! The table of commands, inputs and shared flags.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::case::Case;
use crate::support::lock::{ServerLock, wait_for_starting_children};
use crate::support::schema::assert_fits;
use crate::support::{copy_tree, names_in, raftlog_path, result_of};

const OK: i32 = 0;
const USAGE: i32 = 2;
const NOT_FOUND: i32 = 10;
const REFUSED: i32 = 12;
const UNSUPPORTED: i32 = 15;

/// A command that reads the node `@`, and its exit codes for a backup, for a backup on standard input,
/// and with `--live` beside a server.
struct Row {
    line: &'static str,
    codes: [i32; 3],
    /// Whether `--quiet` leaves out its output.
    is_report: bool,
}

const fn data(line: &'static str, codes: [i32; 3]) -> Row {
    Row { line, codes, is_report: false }
}

const fn report(line: &'static str, codes: [i32; 3]) -> Row {
    Row { line, codes, is_report: true }
}

const TABLE: [Row; 24] = [
    data("inspect @", [OK, OK, OK]),
    data("dump @ --last 1", [OK, OK, OK]),
    data("ls @", [OK, OK, OK]),
    data("get @ child-a1", [OK, OK, OK]),
    data("export @", [OK, OK, OK]),
    data("summary @", [OK, OK, OK]),
    data("simulate @ --engine fastlog --durability 1 --strategy disk-first", [OK, OK, OK]),
    report("verify @", [OK, OK, OK]),
    report("diff @ copy", [OK, OK, OK]),
    report("compare @", [OK, OK, OK]),
    report("backup @ new", [REFUSED, NOT_FOUND, OK]),
    report("migrate @ new --to fastlog", [OK, OK, USAGE]),
    data("migrate @ new --to fastlog --dry-run", [OK, OK, OK]),
    data("migrate @ --to boltdb --in-place --dry-run", [REFUSED, REFUSED, OK]),
    report("compact @ --out new", [OK, OK, USAGE]),
    data("compact @ --in-place --dry-run", [UNSUPPORTED, UNSUPPORTED, OK]),
    report("repair @ --out new", [UNSUPPORTED, UNSUPPORTED, USAGE]),
    data("repair @ --out new --dry-run", [UNSUPPORTED, UNSUPPORTED, OK]),
    report("repair @ --in-place", [REFUSED, REFUSED, USAGE]),
    data("repair @ --in-place --dry-run", [REFUSED, REFUSED, OK]),
    report("rewind @ --before 141 --out new", [OK, OK, OK]),
    data("recover @ --address alpha=10.0.0.1:6868", [OK, OK, USAGE]),
    report("discard @", [REFUSED, REFUSED, USAGE]),
    data("restore b.tar @ --in-place --dry-run", [REFUSED, REFUSED, USAGE]),
];

/// A directory with the node `n1`, its `copy` and its backup `b.tar`.
struct Site(Case);

struct Ran {
    code: i32,
    out: String,
    err: String,
}

impl Site {
    fn new() -> Site {
        let case = super::guesses::with_node();
        copy_tree(&case.dir.join("n1"), &case.dir.join("copy"));
        case.says("backup n1 b.tar", OK, &[]);
        Site(case)
    }

    /// Runs `line` with the backup on standard input, and removes its target `new`.
    fn run(&self, line: &str) -> Ran {
        let mut command = Command::new(raftlog_path());
        let backup = File::open(self.0.dir.join("b.tar")).unwrap();
        command.args(line.split(' ')).current_dir(&self.0.dir).stdin(Stdio::from(backup));
        wait_for_starting_children();
        let (code, out, err) = result_of(&command.output().unwrap());
        if self.0.dir.join("new").exists() {
            self.0.remove("new");
        }
        Ran { code, out, err }
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32) -> Ran {
        let ran = self.run(line);
        assert_eq!(ran.code, code, "{line}: {}{}", ran.out, ran.err);
        ran
    }

    /// Runs a `line` that must fail with `code`, and must print that as JSON.
    #[track_caller]
    fn fails_in_json(&self, line: &str, code: i32, schema: &Value) {
        let Ran { out, err, .. } = self.expect(&format!("{line} --json"), code);
        // `dump` prints its source on a line before the error.
        let text = if line.starts_with("dump") { out.lines().last().unwrap() } else { &out };
        let value: Value = serde_json::from_str(text).unwrap_or_else(|_| panic!("{line}: {out}"));
        assert_fits(schema, &value);
        assert_eq!(value["exit_code"], code, "{line}");
        assert!(value["error"]["message"].is_string() && !err.is_empty(), "{line}: {out}");
    }

    fn schema(&self, command: &str) -> Value {
        serde_json::from_str(&self.expect(&format!("schema {command}"), OK).out).unwrap()
    }

    fn lock_node(&self) -> ServerLock {
        ServerLock::on(self.0.dir.join("n1/raft/raft.db"))
    }
}

#[test]
fn every_command_takes_every_input_and_shared_flag() {
    let site = Site::new();
    let log = fs::read(site.0.dir.join("n1/raft/raft.db")).unwrap();
    let mut wrong = Vec::new();
    for Row { line, codes: [backup, piped, live], is_report } in TABLE {
        let on = |input: &str| line.replace('@', input);
        let mut check = |line: String, code: i32| {
            let ran = site.run(&line);
            if ran.code != code || code != OK && ran.err.is_empty() {
                wrong.push(format!("{line}: {}, not {code}\n{}{}", ran.code, ran.out, ran.err));
            }
            ran
        };
        let quiet = check(on("--data-dir n1") + " --quiet", OK);
        if !line.starts_with("restore") {
            check(on("n1/raft/raft.db"), OK);
        }
        check(on("b.tar"), backup);
        check(on("-"), piped);
        let server = site.lock_node();
        check(on("n1") + " --live", live);
        drop(server);
        if quiet.out.is_empty() != is_report || !quiet.err.is_empty() {
            wrong.push(format!("{line} --quiet\n{}{}", quiet.out, quiet.err));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(fs::read(site.0.dir.join("n1/raft/raft.db")).unwrap() == log);
    assert_eq!(names_in(&site.0.dir), ["b.tar", "copy", "n1"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_command_with_json_reports_its_errors_in_json() {
    let site = Site::new();
    let program = raftlog::cli::command();
    let has_json = |it: &&clap::Command| it.get_arguments().any(|it| it.get_id() == "json");
    for name in program.get_subcommands().filter(has_json).map(clap::Command::get_name) {
        let schema = site.schema(name);
        site.fails_in_json(&format!("{name} --frobnicate"), USAGE, &schema);
        // `verify` has an error for each path, and `recover` refuses a node that is missing.
        let is_usual = |row: &&Row| row.line.split(' ').next() == Some(name) && name != "verify";
        if let Some(row) = TABLE.iter().find(is_usual) {
            site.fails_in_json(&row.line.replace('@', "missing"), 10, &schema);
        }
    }
    for line in ["diff - -", "export n1 --before 0", "dump n1 --from 9 --to 3", "backup n1"] {
        site.fails_in_json(line, USAGE, &site.schema(line.split(' ').next().unwrap()));
    }
    for command in ["ls", "dump", "inspect --entries"] {
        let out = site.expect(&format!("{command} missing --output jsonl"), NOT_FOUND).out;
        let last: Value = serde_json::from_str(out.lines().last().unwrap()).unwrap();
        assert_eq!(last["exit_code"], NOT_FOUND, "{command}");
    }
    // Without the flag, a file that was to get the data stays empty.
    for line in ["summary missing", "export missing"] {
        assert_eq!(site.expect(line, 10).out, "");
    }
}

#[test]
fn an_unknown_command_is_reported_in_json() {
    let site = Site::new();
    for line in ["verfy n1 --json", "verfy n1 --output json", "--output=json verfy", "--json"] {
        let value: Value = serde_json::from_str(&site.expect(line, USAGE).out).expect(line);
        assert_eq!(
            (&value["command"], &value["exit_code"]),
            (&"unknown".into(), &USAGE.into()),
            "{line}"
        );
        assert_eq!(value["error"]["kind"], "usage", "{line}");
    }
    assert_eq!(site.expect("verfy -- --json", USAGE).out, "");
}

#[test]
fn a_shared_flag_has_one_help_text() {
    const SHARED: &str = "allow-loss alone base before dry-run in-place json live lock-timeout \
                          member out output pause progress quiet report verbose wal-dir yes";
    let program = raftlog::cli::command();
    let mut first = BTreeMap::new();
    for command in program.get_subcommands() {
        for flag in command.get_arguments().filter(|flag| !flag.is_hide_set()) {
            let Some(name) = flag.get_long() else { continue };
            assert!(flag.get_visible_aliases().is_none_or(|all| all.is_empty()), "--{name}");
            // Here the flag also selects the full test, and its help must say so.
            if command.get_name() == "simulate" && ["json", "report"].contains(&name) {
                continue;
            }
            if name == "to" || SHARED.split(' ').any(|shared| shared == name) {
                let texts = (flag.get_help(), flag.get_long_help(), flag.get_value_names());
                assert_eq!(*first.entry(name).or_insert(texts), texts, "{}", command.get_name());
            }
        }
    }
    assert_eq!(first.len(), SHARED.split(' ').count() + 1);
}

#[test]
fn every_command_accepts_quiet() {
    for command in raftlog::cli::command().get_subcommands() {
        let has_flag = command.get_arguments().any(|flag| flag.get_long() == Some("quiet"));
        assert!(has_flag, "{}", command.get_name());
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_target_is_an_argument_or_follows_out() {
    let site = Site::new();
    for line in [
        "migrate n1 --out t --to fastlog",
        "migrate --out=t --to-format fastlog --data-dir=n1",
        "migrate --to fastlog --group-of a=b.tar --out t",
        "compact n1 t",
        "compact --allow-loss n1 t",
        "repair --data-dir n1 t",
        "rewind --before 141 -- n1 t",
        "backup --out t n1",
        "restore b.tar --out t",
        "restore --data-dir t b.tar",
    ] {
        site.expect(line, OK);
        site.expect("verify t", OK);
        site.0.remove("t");
    }
    // In each of these, a path could end up in the place of another.
    for line in [
        "migrate --out n1 --to boltdb --in-place",
        "migrate n1 t --out u --to fastlog",
        "backup --data-dir n1 --data-dir t",
        "restore --data-dir b.tar --out t",
        "compact n1 t --in-place",
        "repair n1 t --out u",
        "repair n1 --wait 30",
        "rewind n1 --skip 140 141",
        "repair n1 --allow-loss entries vote",
        "repair n1 --base b.tar other.tar",
        "migrate n1 --to raft-engine --allow-loss appended_at",
        "migrate n1 --to raft-fastlog --in-place --allow-loss appended-at/extensions",
        "migrate --group-of g=n1 --allow-loss hoel --to fastlog",
    ] {
        site.expect(line, USAGE);
    }
    assert_eq!(names_in(&site.0.dir), ["b.tar", "copy", "n1"]);
    let both = site.0.json("diff copy --data-dir n1");
    assert_eq!([&both["sources"][0]["path"], &both["sources"][1]["path"]], ["copy", "n1"]);
    for flag in ["--to", "--move-to"] {
        site.expect("compact n1 --in-place", OK);
        site.expect(&format!("discard n1 {flag} {}", &flag[2..]), OK);
        assert_eq!(names_in(&site.0.dir.join(&flag[2..])).len(), 1);
    }
}

#[test]
fn a_path_in_the_wrong_place_is_not_called_an_unknown_flag() {
    let site = Site::new();
    for (line, cause) in [
        ("inspect n1 --data-dir copy", "more than one path"),
        ("discard --data-dir n1 --data-dir copy", "more than one path"),
        ("restore b.tar t --data-dir u", "more than one path"),
        ("migrate n1 t --out u --to fastlog", "more than one path"),
        ("migrate --out t --to fastlog", "the source is missing"),
        ("restore --data-dir t", "the source is missing"),
        ("verify --data-dir", "needs a path"),
        ("restore b.tar --out", "needs a path"),
    ] {
        let report: Value =
            serde_json::from_str(&site.expect(&format!("{line} --json"), USAGE).out).unwrap();
        assert!(report["error"]["message"].as_str().unwrap().contains(cause), "{line}: {report}");
    }
    assert_eq!(names_in(&site.0.dir), ["b.tar", "copy", "n1"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn allow_loss_has_one_grammar_and_takes_no_path() {
    let site = Site::new();
    site.expect("rewind n1 --before 141 --out early", OK);
    site.expect("backup early early.tar", OK);
    for (command, paths, names) in [
        ("migrate --to raft-fastlog --dry-run", "n1 new", ["appended-at", "vote"]),
        ("rewind --before 141 --in-place --dry-run", "n1", ["entries", "vote"]),
        ("restore --in-place --dry-run", "early.tar n1", ["entries", "vote"]),
    ] {
        let [needed, other] = names;
        for (consent, code) in [
            (String::new(), OK),
            ("=all".to_owned(), OK),
            (" all".to_owned(), OK),
            (format!("={needed},{other}"), OK),
            (format!(" {needed},{other}"), OK),
            (format!(" {other} --allow-loss {needed}"), OK),
            (format!(" {other}"), REFUSED),
            (format!(" {needed}x"), USAGE),
        ] {
            site.expect(&format!("{command} --allow-loss{consent} {paths}"), code);
        }
    }
    // DST is optional here, but a misspelt loss must not become DST and allow everything.
    site.expect("migrate n1 --to raft-fastlog --in-place --allow-loss apended-at", USAGE);
    site.expect("migrate n1 --to raft-fastlog --allow-loss new", OK);
    site.expect("repair n1 --dry-run --allow-loss new.db", OK);
    site.expect("repair n1 --dry-run --allow-loss entries.vote", USAGE);
    site.expect("repair n1 --dry-run --allow-loss 41..50", USAGE);
    site.expect("migrate n1 --to raft-fastlog --in-place --allow-loss appended.at", USAGE);
    site.expect("restore --in-place --dry-run --allow-loss - n1", OK);
    site.expect("revert --allow-loss n1", 10);
}

#[test]
fn a_bare_allow_loss_does_not_give_up_the_identity() {
    let case = Case::of("dkron-3node");
    case.says("backup n2 n2.tar", OK, &[]);
    for consent in ["", " all"] {
        case.says(&format!("restore --in-place --allow-loss{consent} n2.tar n1"), REFUSED, &[]);
    }
    case.says("restore --in-place --allow-loss all,identity n2.tar n1 --dry-run", OK, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_flag_without_effect_gets_a_note_and_keeps_the_exit_code() {
    let site = Site::new();
    for (line, flag) in [
        ("repair n1 --out new", "--allow-loss"),
        ("repair n1 --in-place", "--yes"),
        ("repair n1 --in-place", "--allow-loss appended-at"),
        ("backup n1 new.tar --dry-run", "--compression 9"),
        ("backup n1 new", "--exclude aloc"),
        ("restore b.tar new", "--lock-timeout 1s"),
        ("verify b.tar", "--live"),
        ("verify b.tar", "--sole-voter"),
        ("verify b.tar", "--base copy"),
        ("runbook redb-to-fastlog", "--verbose"),
        ("verify n1", "--reading loader"),
        ("ls n1 --output csv", "--long"),
        ("discard n1", "--redb-codec raw --quiet"),
        ("inspect n1", "--redb-codec raw"),
    ] {
        let note = format!("note: {}", flag.split(' ').next().unwrap());
        let notes = |ran: Ran| ran.err.lines().filter(|it| it.starts_with(&note)).count();
        let wanted = usize::from(!flag.ends_with("--quiet"));
        assert_eq!(notes(site.expect(&format!("{line} {flag}"), OK)), wanted, "{line} {flag}");
    }
    for line in [
        "verify n1 --live",
        "backup n1 new --compression 1",
        "backup n1 new --exclude snapshots",
        "ls n1 --long",
    ] {
        assert_eq!(site.expect(line, OK).err, "", "{line}");
    }
}

#[test]
fn a_live_plan_ends_in_a_command_for_the_stopped_server() {
    let site = Site::new();
    for line in ["migrate n1 new --to fastlog", "compact n1 --in-place"] {
        let server = site.lock_node();
        let locked = site.0.json(&format!("{line} --dry-run"));
        assert_eq!(locked["error"]["hint"], format!("raftlog {line} --dry-run --json --live"));
        let plan = site.0.json(&format!("{line} --dry-run --live --pause 1s"));
        let next = plan["next"].as_array().unwrap().last().unwrap();
        assert_eq!(next["command"], format!("raftlog {line} --json"));
        drop(server);
        site.expect(line, OK);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn running_nodes_and_piped_backups_are_compared() {
    let case = Case::of("dkron-3node");
    let stopped = case.json("compare n1 n2 n3");
    let script = "for n in n1 n2 n3; do \"$0\" backup -q $n $n.tar; done; \
                  \"$0\" compare <(cat n1.tar) <(cat n2.tar) - --json < n3.tar";
    let mut shell = Command::new("bash");
    shell.args(["-c", script, raftlog_path()]).current_dir(&case.dir);
    let piped: Value = serde_json::from_slice(&shell.output().unwrap().stdout).unwrap();
    let lock = |node| ServerLock::on(case.dir.join(node).join("raft/raft.db"));
    let _servers = ["n1", "n2", "n3"].map(lock);
    let live = case.json("compare n1 n2 n3 --live");
    assert_eq!(live["result"]["live"], true);
    assert_eq!(live["result"]["groups"], stopped["result"]["groups"]);
    for report in [live, piped] {
        assert_eq!(report["result"]["nodes"].as_array().map(Vec::len), Some(3), "{report}");
        assert_eq!(report["result"]["status"], stopped["result"]["status"]);
        assert_eq!(report["exit_code"], OK);
    }
}
