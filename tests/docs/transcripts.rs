//! Runs the transcripts in the README and in `docs/`, and compares their output with the page.
//!
//! A transcript is a `text` block that begins with `$ `. An exit code other than 0 is shown as a
//! last line, such as `[exit 4]`. All commands of a page run in one shell, so `cd` and variables
//! stay in effect. `UPDATE=1` writes the current output into the pages.

use std::fs;
use std::path::Path;

use crate::docs::examples::{example_data, shell};
use crate::docs::readme::{blocks, markdown_in, page};
use crate::support::{self, result_of};

/// The time of every backup, and the same time as it appears in the name of an archive.
const BACKUP_TIME_UNIX_S: &str = "1798513200";
const BACKUP_TIME_IN_NAME: &str = "20261229T030000Z";
/// What a page shows in place of the working directory and of the host name.
const SHOWN_DIRECTORY: &str = "/tmp/demo";
const SHOWN_HOST: &str = "host1";
/// Follows the output, the exit code and the working directory of each command.
const SEPARATOR: char = '\u{1e}';

/// A part of a page.
enum Part<'p> {
    Line(&'p str),
    Example { command: &'p str, shown: Vec<&'p str> },
}

fn parts(text: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    for line in text.lines() {
        match (parts.last_mut(), line.strip_prefix("$ ")) {
            (Some(Part::Line("```text") | Part::Example { .. }), Some(command)) => {
                parts.push(Part::Example { command, shown: Vec::new() });
            }
            (Some(Part::Example { shown, .. }), None) if line != "```" => shown.push(line),
            _ => parts.push(Part::Line(line)),
        }
    }
    parts
}

/// Runs the commands in `dir`. Returns the lines of each, with stdout and stderr in their order.
fn outputs(commands: &[&str], dir: &Path) -> Vec<Vec<String>> {
    let end = r#"printf '\036%s\036%s\036' "$?" "$(pwd -P)""#;
    let script = format!("exec 2>&1\n{}\n{end}", commands.join(&format!("\n{end}\n")));
    let mut shell = shell(&script, dir);
    shell.env("TMPDIR", dir).env("SOURCE_DATE_EPOCH", BACKUP_TIME_UNIX_S).env("LC_ALL", "C");
    // As root, tar would give the files to the user who packed the fixture.
    shell.env("TAR_OPTIONS", "--no-same-owner");
    let (_, printed, _) = result_of(&shell.output().expect("sh runs"));
    let fields: Vec<&str> = printed.split(SEPARATOR).collect();
    assert_eq!(fields.len(), commands.len() * 3 + 1, "the shell ended early: {printed}");
    let host = fs::read_to_string("/proc/sys/kernel/hostname").expect("the host name");
    let lines = |fields: &[&str; 3]| {
        let text = with_backup_time(fields[0].replace(fields[2], SHOWN_DIRECTORY));
        for path in [dir, Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").as_path()] {
            assert!(!text.contains(&*path.to_string_lossy()), "a path of this machine: {text}");
        }
        let lines = text.lines().filter(|line| !is_progress(line));
        let exit = (fields[1] != "0").then(|| format!("[exit {}]", fields[1]));
        lines.map(|line| without_host(line.trim_end(), host.trim())).chain(exit).collect()
    };
    fields.as_chunks().0.iter().map(lines).collect()
}

/// On a busy machine, a command prints a progress line every ten seconds.
fn is_progress(line: &str) -> bool {
    let time = line.rsplit_once("   ").map_or("", |(_, time)| time);
    time.ends_with(" so far") || (time.starts_with("about ") && time.ends_with(" left"))
}

/// Replaces the current time in the name of each archive.
fn with_backup_time(mut text: String) -> String {
    let ends: Vec<usize> = text.match_indices("Z.tar").map(|(at, _)| at + 1).collect();
    for end in ends {
        let time = end.saturating_sub(BACKUP_TIME_IN_NAME.len())..end;
        if text.get(time.clone()).is_some_and(|it| it.matches(char::is_numeric).count() == 14) {
            text.replace_range(time, BACKUP_TIME_IN_NAME);
        }
    }
    text
}

fn without_host(line: &str, host: &str) -> String {
    let words = line.split(' ').map(|word| match word.strip_prefix(host) {
        Some(rest) if rest.is_empty() || rest.starts_with([':', ',', ')']) => {
            format!("{SHOWN_HOST}{rest}")
        }
        _ => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

/// The words of a line, without the values that vary from run to run: digests and fingerprints, the
/// size of an archive, the free space of the disk, the time of a summary, and durations.
fn masked(line: &str) -> Vec<&str> {
    let mut words: Vec<&str> = line.split(' ').collect();
    for at in 0..words.len() {
        let is_number = words[at].parse::<f64>().is_ok();
        match (&words[..at], &words[at + 1..]) {
            ([.., "archive", "of"], [_, ..])
            | ([.., ""], ["ms" | "s"])
            | ([.., "took"], ["ms" | "s", ..])
                if is_number =>
            {
                words[at..=at + 1].fill("*");
            }
            ([.., before], [_, "free"]) if is_number && before.ends_with(';') => {
                words[at..=at + 1].fill("*");
            }
            // A FastLog records its own path.
            (_, ["KiB", "in", "2", "files,", ..]) | ([.., "at", "most"], ["KiB;", ..])
                if is_number =>
            {
                words[at] = "*"
            }
            ([.., "made", "at"], _) => words[at] = "*",
            _ if words[at].bytes().take_while(u8::is_ascii_hexdigit).count() >= 32 => {
                words[at] = "*";
            }
            _ => {}
        }
    }
    words
}

/// Runs the transcripts of a page in a new directory. Returns a description of each difference.
fn differences(name: &str, directory: fn() -> tempfile::TempDir) -> Vec<String> {
    let text = page(name);
    let parts = parts(&text);
    let commands = parts.iter().filter_map(|part| match part {
        Part::Example { command, .. } => Some(*command),
        Part::Line(_) => None,
    });
    let commands: Vec<&str> = commands.collect();
    if commands.is_empty() {
        return Vec::new();
    }
    let temp = directory();
    let mut outputs = outputs(&commands, temp.path()).into_iter();
    let (mut updated, mut differences) = (Vec::new(), Vec::new());
    for part in parts {
        match part {
            Part::Line(line) => updated.push(line.to_owned()),
            Part::Example { command, shown } => {
                // A line that differs only in varying values stays as the page has it.
                let stable = |line: String| {
                    let same = shown.iter().find(|it| masked(it) == masked(&line));
                    same.map_or(line, |it| (*it).to_owned())
                };
                let printed = outputs.next().expect("an output").into_iter().map(stable);
                let printed: Vec<String> = printed.collect();
                if !printed.iter().map(|it| masked(it)).eq(shown.iter().map(|it| masked(it))) {
                    let (shown, printed) = (shown.join("\n"), printed.join("\n"));
                    differences.push(format!(
                        "{name}: $ {command}\n--- the page shows\n{shown}\n--- it prints\n{printed}\n"
                    ));
                }
                updated.push(format!("$ {command}"));
                updated.extend(printed);
            }
        }
    }
    if std::env::var_os("UPDATE").is_some() && !differences.is_empty() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(name);
        fs::write(path, updated.join("\n") + "\n").expect("written");
        differences.clear();
    }
    differences
}

fn assert_current(pages: &[String], directory: fn() -> tempfile::TempDir) {
    let found: Vec<String> = pages.iter().flat_map(|name| differences(name, directory)).collect();
    assert!(
        found.is_empty(),
        "{}\nIf the new output is right: RAFTLOG_TESTS=ci UPDATE=1 cargo test --test suite docs::",
        found.join("\n")
    );
}

/// A directory that has `fixtures`, as a clone does.
fn clone_with_fixtures() -> tempfile::TempDir {
    let temp = tempfile::tempdir().expect("directory");
    std::os::unix::fs::symlink(support::fixtures(), temp.path().join("fixtures")).expect("a link");
    temp
}

#[test]
fn the_examples_print_what_the_readme_shows() {
    for job in ["backup", "migrate", "verify", "dump", "simulate"] {
        assert!(page("README.md").contains(&format!("\n$ raftlog {job} ")), "{job}");
    }
    assert_current(&["README.md".to_owned()], clone_with_fixtures);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_examples_print_what_their_guide_shows() {
    let guides = markdown_in("docs/guides");
    for guide in &guides {
        assert!(page(guide).contains("```text\n$ "), "{guide} has no transcript");
        assert!(page("README.md").contains(&format!("]({guide})")), "the README omits {guide}");
    }
    assert_current(&guides, clone_with_fixtures);
}

#[test]
fn the_examples_print_what_their_reference_page_shows() {
    assert_current(&markdown_in("docs"), example_data);
}

/// `tests/drills/recipes.py` installs each recipe that is named after a file, and runs the others by name.
#[test]
fn the_guide_to_automation_uses_the_tested_recipes() {
    let drill = page("tests/drills/recipes.py");
    for language in ["sh", "bash", "ini", "yaml"] {
        let shown = blocks("docs/guides/automation.md", language);
        assert!(!shown.is_empty(), "{language}");
        for recipe in shown {
            let name = recipe.lines().find_map(|line| line.strip_prefix("# ")).expect("a name");
            let is_tested = name.starts_with('/') || drill.contains(&format!("\"{name}\""));
            assert!(is_tested, "tests/drills/recipes.py does not run:\n{recipe}");
        }
    }
}

#[test]
fn only_varying_values_are_masked() {
    let same = |a, b| masked(a) == masked(b);
    assert!(same("2 files, synced   24 ms", "2 files, synced   1.2 s"));
    assert!(same("8 KiB in an archive of 3.7 KiB, read", "8 KiB in an archive of 3.8 KiB, read"));
    assert!(!same("8 KiB in an archive of 3.7 KiB, read", "9 KiB in an archive of 3.7 KiB, read"));
    assert!(!same("can lose 1 s", "can lose 2 s"));
    assert!(!same("node 2ce40b51e1194168", "node 2ce40b51e1194169"));
}
