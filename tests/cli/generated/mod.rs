//! Checks that the committed shell completions and manual pages match what the clap definitions
//! generate. `UPDATE=1` rewrites them.

mod bash;
mod man;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use clap_complete::Shell;

use crate::support;
use man::pages;

/// Each shell, its name in `raftlog completions`, and its completion file.
const SHELLS: [(Shell, &str, &str); 5] = [
    (Shell::Bash, "bash", "raftlog.bash"),
    (Shell::Elvish, "elvish", "raftlog.elv"),
    (Shell::Fish, "fish", "raftlog.fish"),
    (Shell::PowerShell, "powershell", "_raftlog.ps1"),
    (Shell::Zsh, "zsh", "_raftlog"),
];

fn completions() -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    for (shell, _, name) in SHELLS {
        let (mut program, mut script) = (raftlog::cli::command(), Vec::new());
        if shell == Shell::Bash {
            script = bash::script(&program).into_bytes();
        } else {
            clap_complete::generate(shell, &mut program, "raftlog", &mut script);
        }
        files.insert(name.to_owned(), trim_lines(&script));
    }
    files
}

/// Removes trailing whitespace from each line, and trailing empty lines.
fn trim_lines(bytes: &[u8]) -> String {
    let text = std::str::from_utf8(bytes).expect("UTF-8");
    let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
    format!("{}\n", lines.join("\n").trim_end())
}

fn assert_current(dir: &str, expected: &BTreeMap<String, String>) {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join(dir);
    if std::env::var_os("UPDATE").is_some() {
        fs::create_dir_all(&dir).expect("directory");
        for (name, text) in expected {
            fs::write(dir.join(name), text).expect("write");
        }
    }
    let mut found: Vec<String> = fs::read_dir(&dir)
        .expect("directory")
        .map(|file| file.expect("file").file_name().to_string_lossy().into_owned())
        .collect();
    found.sort();
    let names: Vec<&String> = expected.keys().collect();
    assert_eq!(found.iter().collect::<Vec<_>>(), names, "files in {}", dir.display());
    for (name, text) in expected {
        let committed = fs::read_to_string(dir.join(name)).expect("readable");
        assert!(committed == *text, "{name} is not current: run UPDATE=1 cargo test generated");
    }
}

#[test]
fn completions_are_current() {
    assert_current("completions", &completions());
}

#[test]
fn manual_pages_are_current() {
    assert_current("man", &pages());
}

#[test]
fn the_binary_prints_the_committed_completions() {
    let expected = completions();
    for (_, shell_name, name) in SHELLS {
        let (code, stdout, stderr) =
            support::result_of(&support::raftlog(["completions", shell_name]));
        assert_eq!((code, stderr.as_str()), (0, ""), "{shell_name}");
        assert!(stdout == expected[name], "{shell_name}");
    }
}

#[test]
fn man_creates_its_directory_and_writes_every_page_and_no_other() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("man1");
    // The second run finds pages that are already current.
    for _run in 0..2 {
        let output = support::raftlog([Path::new("man"), &target]);
        assert_eq!(support::result_of(&output).0, 0, "{output:?}");
        let written: BTreeMap<String, String> = fs::read_dir(&target)
            .expect("created")
            .map(|file| file.expect("file").path())
            .map(|path| {
                let name = path.file_name().expect("name").to_string_lossy().into_owned();
                (name, fs::read_to_string(&path).expect("page"))
            })
            .collect();
        assert!(written == pages(), "{:?}", written.keys());
    }
    fs::write(target.join("raftlog.1"), "another version").expect("write");
    let (code, stdout, stderr) = support::result_of(&support::raftlog([Path::new("man"), &target]));
    assert_eq!((code, stdout.as_str()), (12, ""), "{stderr}");
    assert!(stderr.contains("hint: rm "), "{stderr}");
    assert_eq!(
        fs::read_to_string(target.join("raftlog.1")).expect("not removed"),
        "another version"
    );
}

#[test]
fn pages_have_all_sections_and_nothing_after_the_last() {
    for (name, text) in pages() {
        let sections: Vec<&str> =
            text.lines().filter_map(|line| line.strip_prefix(".SH ")).collect();
        let last_ones = ["\"EXIT STATUS\"", "EXAMPLES", "\"SEE ALSO\"", "VERSION"];
        for section in ["NAME", "SYNOPSIS", "DESCRIPTION", "OPTIONS"].into_iter().chain(last_ones) {
            assert!(sections.contains(&section), "{name}: {sections:?}");
        }
        assert_eq!(sections.last(), Some(&"VERSION"), "{name}: {sections:?}");
        let lines: Vec<&str> = text.lines().collect();
        for pair in lines.windows(2) {
            let lacks_text = pair[0].starts_with("\\fB\\-") && pair[1].is_empty();
            assert!(!lacks_text, "{name}: no text for {}", pair[0]);
        }
        assert!(text.contains(".SH EXAMPLES\n.nf\nraftlog "), "{name}");
        let last = text.lines().last().expect("a line");
        assert!(last.starts_with('v') && last.len() < 12, "{name} ends with {last:?}");
    }
}
