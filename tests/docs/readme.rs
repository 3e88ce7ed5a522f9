//! Checks the README and the pages in `docs/`: their commands parse, their tables are correct, and
//! their links are not broken. Also runs the README's first command and the scripts in
//! `packaging/scripts` verbatim. `examples.rs` and `transcripts.rs` run the other examples.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use raftlog::exit::Exit;
use raftlog::fastlog::policy::{Ack, Flush, Loss, Promise, QUEUE_ENTRIES, Strategy};
use raftlog::model::Durability;
use raftlog::store::open::{reads, target_profile};
use raftlog::store::{Format, Owner, SinkOptions};

use crate::support;
use crate::support::{raftlog_path, result_of};

pub const TO_FASTLOG: &str = "packaging/scripts/to-fastlog.sh";
pub const TO_REDB: &str = "packaging/scripts/to-redb.sh";

pub fn page(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(name)).expect(name)
}

/// A page's code blocks in the given language, in order.
pub fn blocks(name: &str, language: &str) -> Vec<String> {
    let fence = format!("```{language}\n");
    let page = page(name);
    page.split(&fence)
        .skip(1)
        .map(|rest| rest.split("```").next().expect("a block").to_owned())
        .collect()
}

/// Runs a script from the docs, with the environment variables that the reader is told to set.
fn run_script(script: &str, data: &Path, backups: &Path) -> Output {
    let binary = Path::new(raftlog_path());
    let path = format!(
        "{}:{}",
        binary.parent().expect("a directory").display(),
        std::env::var("PATH").unwrap_or_default()
    );
    let file = backups.join("script.sh");
    fs::write(&file, script).expect("script");
    support::shell("sh")
        .arg("-eu")
        .arg(&file)
        .env("PATH", path)
        .env("DATA", data)
        .env("LOG", data.join("raft").join("raft.db"))
        .env("BACKUPS", backups)
        .output()
        .expect("sh runs")
}

#[test]
fn the_conversion_and_rollback_scripts_run_verbatim() {
    let (convert, rollback) = (&page(TO_FASTLOG), &page(TO_REDB));
    let temp = tempfile::tempdir().expect("temporary directory");
    let (data, backups) = (temp.path().join("data"), temp.path().join("backups"));
    fs::create_dir_all(data.join("raft/snapshots")).expect("data directory");
    fs::create_dir_all(&backups).expect("backups");
    let original = fs::read(support::fixtures().join("dkron/raft.redb")).expect("fixture");
    support::disguise_dkron(&data.join("raft"));
    fs::write(data.join("raft/raft.db"), &original).expect("log");

    let (code, out, err) = result_of(&run_script(convert, &data, &backups));
    assert_eq!(code, 0, "{out}\n{err}");
    assert!(out.contains("converted through index 613"), "{out}");
    let old = backups.join("data.before-1/raft/raft.db");
    assert_eq!(fs::read(&old).expect("old log"), original);
    assert!(redb::Database::open(data.join("raft/raft.db")).is_err(), "the old program stops");

    let (code, out, err) = result_of(&run_script(rollback, &data, &backups));
    assert_eq!(code, 0, "{out}\n{err}");
    let new = data.join("raft/raft.db");
    let (code, out, err) = result_of(&support::raftlog([Path::new("diff"), &old, &new]));
    assert_eq!(code, 0, "{out}\n{err}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_rollback_finishes_for_node_ids_that_raftlog_cannot_decode() {
    // The script of release 0.3.0 finds out that the log is of this kind from the text of the plan.
    let scripts = [page(TO_REDB), crate::runbook::released_script("to-redb")];
    for (script, name) in scripts.iter().flat_map(|it| [(it, "u128"), (it, "std-string")]) {
        let rollback = format!("KEYS='purged=last_purged vote=vote'\n{script}");
        let temp = tempfile::tempdir().expect("temporary directory");
        let packed = fs::File::open(support::fixtures().join("released/6641360-adapters.tar.gz"));
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(packed.expect("fixture")));
        archive.unpack(temp.path()).expect("unpacked");
        let (data, backups) = (temp.path().join("data"), temp.path().join("backups"));
        fs::create_dir_all(data.join("raft")).expect("data directory");
        fs::create_dir_all(&backups).expect("backups");
        let log = data.join("raft/raft.db.fastlog");
        fs::rename(temp.path().join(name).join("log.fastlog"), &log).expect("log");

        let by_hand = ["migrate", "data/raft/raft.db.fastlog", "copy.redb", "--to", "redb"];
        let (_, _, err) = support::raftlog_in(temp.path(), &by_hand);
        let next: Vec<_> = err.split("raftlog ").skip(1).collect();
        assert_eq!(next.len(), 1, "{err}");
        for command in next {
            let words: Vec<_> = command.split_whitespace().collect();
            let (code, out, err) = support::raftlog_in(temp.path(), &words);
            assert_eq!(code, 0, "{command}\n{out}\n{err}");
        }

        let (code, out, err) = result_of(&run_script(&rollback, &data, &backups));
        assert_eq!(code, 0, "{out}\n{err}");
        assert!(!log.exists() && redb2::Database::open(data.join("raft/raft.db")).is_ok());
    }
}

/// The script copies the old log to `BACKUPS`, which is often on another disk. That copy is not
/// durable until it is synced.
#[test]
fn the_conversion_script_keeps_the_old_log_if_its_copy_cannot_be_synced() {
    let convert = page(TO_FASTLOG);
    let temp = tempfile::tempdir().expect("temporary directory");
    let (data, backups) = (temp.path().join("data"), temp.path().join("backups"));
    fs::create_dir_all(data.join("raft")).expect("data directory");
    support::disguise_dkron(&data.join("raft"));
    fs::create_dir_all(&backups).expect("backups");
    let log = data.join("raft/raft.db");
    fs::copy(support::fixtures().join("dkron/raft.redb"), &log).expect("log");
    let strace = "strace -f -o /dev/null -e inject=fsync,fdatasync:error=EIO";
    if run_script(&format!("{strace} true"), &data, &backups).status.code() != Some(0) {
        return skipped_tests::skip("strace is not installed, or may not trace a process");
    }
    let script = convert.replace("raftlog discard", &format!("{strace} raftlog discard"));
    let (code, out, err) = result_of(&run_script(&script, &data, &backups));
    assert!(code == 14 && out.contains("converted through index 613"), "{code} {out}\n{err}");
    assert!(data.join(".raftlog/1/old/raft/raft.db").exists(), "{out}\n{err}");
}

#[test]
fn the_first_command_runs_on_the_bundled_fixture() {
    let commands: Vec<String> = blocks("README.md", "console")
        .iter()
        .flat_map(|block| block.lines().map(str::to_owned).collect::<Vec<_>>())
        .collect();
    assert_eq!(commands.len(), 2, "exactly two lines");
    assert!(commands.iter().all(|line| line.starts_with("$ ")), "{commands:?}");
    assert_eq!(commands[1], "$ cargo test --locked");

    // This test may already run under cargo, so use the built binary instead of `cargo run ... --`.
    let temp = tempfile::tempdir().expect("temporary directory");
    let binary = raftlog_path();
    let arguments =
        commands[0].strip_prefix("$ cargo run --locked -- ").expect("one short command");
    let run = |flags: &str| {
        let mut shell = support::shell("sh");
        shell.args(["-c", &format!("\"$0\" {arguments} {flags}"), binary]);
        shell.current_dir(env!("CARGO_MANIFEST_DIR")).env("TMPDIR", temp.path());
        result_of(&shell.output().expect("sh runs"))
    };
    let (code, out, err) = run("");
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("350 entries") && out.contains("every field compared: equal"), "{out}");
    assert_eq!(out.lines().nth(2), Some("  note       rollback: works, with `raftlog rollback`"));
    assert!(err.starts_with("next: ") && err.contains("placeholder"), "{err}");

    // The command can be repeated.
    let (code, out, err) = run("--json");
    assert_eq!(code, 0, "{out}\n{err}");
    assert_eq!(support::findings(&serde_json::from_str(&out).expect("JSON")), []);
}

fn ack_word(ack: Ack) -> &'static str {
    match ack {
        Ack::Accepted => "accepted",
        Ack::Written => "written",
        Ack::Durable => "durable",
    }
}

/// What a failure may lose, worded as in `docs/durability.md`.
fn loss_words(loss: Loss) -> String {
    match loss {
        Loss::Nothing => "nothing".to_owned(),
        Loss::SinceSyncPoint => "everything after the last sync".to_owned(),
        Loss::Recent { entries, age } => {
            let entries = entries.map(|entries| format!("at most {entries} entries"));
            let age = age.map(|age| {
                let mut parts = Vec::new();
                if !age.fixed.is_zero() {
                    parts.push(format!("{} ms", age.fixed.as_millis()));
                }
                // `docs/durability.md` defines the durations F and W.
                if age.flushes > 0 {
                    parts.push(format!("{}F", age.flushes));
                }
                if age.sync_window {
                    parts.push("W".to_owned());
                }
                parts.join(" + ")
            });
            match (entries, age) {
                (Some(entries), Some(age)) => format!("{entries}, all younger than {age}"),
                (None, Some(age)) => format!("entries younger than {age}"),
                (entries, None) => entries.unwrap_or_default(),
            }
        }
    }
}

#[test]
fn the_durability_table_matches_what_the_engine_computes() {
    let mut expected = Vec::new();
    for level in [Durability::High, Durability::Mid, Durability::Low] {
        for strategy in Strategy::ALL {
            for flush in [Flush::Immediate, Flush::BATCH] {
                let promise = Promise::of(level, strategy, flush, QUEUE_ENTRIES);
                expected.push(format!(
                    "| {} | {} | {} | {} | {} | {} |",
                    level.as_i8(),
                    strategy.as_str(),
                    if flush == Flush::Immediate { "immediate" } else { "batch" },
                    ack_word(promise.ack),
                    loss_words(promise.process_kill),
                    loss_words(promise.power_cut),
                ));
            }
        }
    }
    let page = page("docs/durability.md");
    let shown: Vec<&str> = page
        .lines()
        .skip_while(|line| !line.starts_with("| level | strategy |"))
        .skip(2)
        .take_while(|line| line.starts_with('|'))
        .collect();
    assert_eq!(shown, expected, "\n{}\n", expected.join("\n"));
}

/// The paths of the Markdown pages in a folder, relative to the root of the repository.
pub fn markdown_in(folder: &str) -> Vec<String> {
    let names = support::names_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder));
    names.iter().filter(|it| it.ends_with(".md")).map(|it| format!("{folder}/{it}")).collect()
}

/// The text of every page that has links and commands.
fn pages() -> Vec<(PathBuf, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let others = ["README.md", "CONTRIBUTING.md", "crates/fastlog/README.md", "fuzz/README.md"];
    let names = [markdown_in("docs"), markdown_in("docs/guides"), others.map(str::to_owned).into()];
    names.concat().iter().map(|name| (root.join(name), page(name))).collect()
}

/// The anchor of a heading, as it appears after the `#` of a link.
fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

#[test]
fn links_between_pages_are_not_broken() {
    for (page, text) in pages() {
        for link in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => page.clone(),
                file => page.parent().expect("a folder").join(file),
            };
            assert!(target.exists(), "{}: {link} is not there", page.display());
            let mut headings = fs::read_to_string(target)
                .unwrap_or_default()
                .lines()
                .filter(|line| line.starts_with('#'))
                .map(|line| anchor(line.trim_start_matches('#').trim()))
                .collect::<Vec<_>>();
            headings.push(String::new());
            assert!(headings.iter().any(|one| one == heading), "{}: {link}", page.display());
        }
    }
}

/// Splits a command line into words, stopping at a pipe or a redirection.
fn shell_words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    for c in line.chars() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '\'' | '"') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, '|' | '>' | '<' | '&' | ';') => break,
            (None, ' ') => words.extend(word.take()),
            (_, c) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}

#[test]
fn every_command_in_the_pages_and_in_help_parses() {
    let mut pages = pages();
    let examples = "src/line/examples.txt";
    pages.push((examples.into(), page(examples).replace("\\\n", "")));
    let members = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&members, "version = 1\n").expect("a file");
    let mut commands = 0;
    for (path, text) in pages {
        let mut in_code_block = path.ends_with("examples.txt");
        for line in text.lines() {
            in_code_block ^= line.starts_with("```");
            let Some(line) = line.strip_prefix("    ").or(in_code_block.then_some(line)) else {
                continue;
            };
            let line = line.trim_start().trim_start_matches("$ ");
            let start = line
                .starts_with("raftlog ")
                .then_some(0)
                .or_else(|| Some(line.find("| raftlog ")? + 2));
            let Some(start) = start else { continue };
            let mut words = shell_words(&line[start..]);
            // These files are read while the arguments are parsed.
            if let Some(flag) = words.iter().position(|word| word == "--members-file") {
                words[flag + 1] = members.path().display().to_string();
            }
            if let Some(flag) = words.iter().position(|word| word == "--redb-layout") {
                words[flag + 1] = "tests/redb_layouts/layouts/unixwal.toml".to_owned();
            }
            let parsed = raftlog::cli::command().try_get_matches_from(&words);
            assert!(
                parsed.is_ok(),
                "{}: {line}\n{words:?}\n{}",
                path.display(),
                parsed.unwrap_err()
            );
            commands += 1;
        }
    }
    assert!(commands > 100, "{commands}");
}

/// The lines of a page that a reader may paste into a shell.
fn command_lines(text: &str) -> Vec<&str> {
    let (mut language, mut commands) = (None, Vec::new());
    for line in text.lines() {
        match (line.trim_start().strip_prefix("```"), language) {
            (Some(name), None) => language = Some(name),
            (Some(_), Some(_)) => language = None,
            (None, None) => commands.extend(line.strip_prefix("    ")),
            (None, Some("" | "bash" | "sh")) => commands.push(line),
            (None, Some(_)) => commands.extend(line.strip_prefix("$ ")),
        }
    }
    commands
}

/// In an interactive zsh, `#` begins no comment. Words without it are arguments in every shell.
#[test]
fn no_command_line_ends_with_a_comment_or_a_description() {
    let (pages, help) = (pages(), page("src/line/examples.txt"));
    let in_pages = pages.iter().flat_map(|(_, text)| command_lines(text));
    let lines: Vec<&str> = in_pages.chain(help.lines()).map(str::trim).collect();
    assert!(lines.len() > 300, "{}", lines.len());
    for line in lines {
        let has_description = line.contains("raftlog ") && line.contains("  ");
        assert!(!line.contains(" #") && !has_description, "{line}");
    }
}

#[test]
fn the_tables_of_exit_codes_and_snapshot_commands_are_complete() {
    let exit_codes = page("docs/exit-codes.md");
    for exit in Exit::ALL {
        let (code, name) = (exit.code().to_string(), exit.name());
        let is_row_for_exit = |line: &str| {
            let cells: Vec<&str> = line.split('|').map(str::trim).collect();
            cells.len() > 3 && cells[1].split(", ").any(|one| one == code) && cells[2] == name
        };
        assert!(exit_codes.lines().any(is_row_for_exit), "docs/exit-codes.md: {code} {name}");
    }
    let backup = page("docs/backup.md");
    let (_, table) = backup.split_once("## While the server runs").expect("a section");
    for id in ["consul", "nomad", "vault", "openbao", "etcd"] {
        let server = Owner::with_id(id).expect("a server");
        let command = server.operation.snapshot_command.expect("a command");
        assert!(table.contains(&format!("`{command} ")), "docs/backup.md: {command}");
    }
}

#[test]
fn every_format_has_a_correct_table_row() {
    let formats = page("docs/formats.md");
    let word = |does: bool| if does { "yes" } else { "no" };
    for format in Format::ALL {
        if !reads(format) {
            assert!(formats.contains(&format!("\n| `{format}` |")), "docs/formats.md: {format}");
            continue;
        }
        let row = formats.lines().find(|line| line.starts_with(&format!("| `{format}` |")));
        let writes = target_profile(format, &SinkOptions::default(), Path::new("")).is_ok();
        let wanted = format!("| yes | {} |", word(writes));
        assert!(
            row.is_some_and(|row| row.ends_with(&wanted)),
            "docs/formats.md: {format} {wanted}"
        );
    }
}
