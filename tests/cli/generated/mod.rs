//! Checks that the committed shell completions and manual pages match what the clap definitions
//! generate, and that the JSON Schemas match their types. `UPDATE=1` rewrites them.

mod bash;
mod examples;
mod in_bash;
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
fn schemas_are_current_and_the_binary_prints_them() {
    let mut expected = BTreeMap::new();
    for command in raftlog::cli::command().get_subcommands() {
        if let Some(schema) = raftlog::report::schema::of(command.get_name()) {
            expected
                .insert(format!("{}.json", command.get_name()), raftlog::report::document(&schema));
        }
    }
    assert_current("schemas", &expected);
    for (file, text) in expected {
        assert!(support::succeed(&["schema", file.trim_end_matches(".json")]) == text, "{file}");
    }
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
        let first_ones = ["NAME", "SYNOPSIS", "DESCRIPTION", "EXAMPLES"];
        let last_ones = ["\"EXIT STATUS\"", "\"SEE ALSO\"", "VERSION"];
        assert!(sections.starts_with(&first_ones), "{name}: {sections:?}");
        assert!(sections.contains(&"OPTIONS"), "{name}: {sections:?}");
        assert!(sections.ends_with(&last_ones), "{name}: {sections:?}");
        let lines: Vec<&str> = text.lines().collect();
        for pair in lines.windows(2) {
            let lacks_text = pair[0].starts_with("\\fB\\-") && pair[1].is_empty();
            assert!(!lacks_text, "{name}: no text for {}", pair[0]);
        }
        assert!(text.contains(".SH EXAMPLES\n.nf\n.in 2n\nraftlog "), "{name}");
        let last = text.lines().last().expect("a line");
        assert!(last.starts_with('v') && last.len() < 12, "{name} ends with {last:?}");
    }
}

/// The text of a section, without the markup of fonts, dashes and spaces.
fn plain_section(page: &str, title: &str) -> String {
    let section =
        page.split(".SH ").filter(|it| it.lines().next().is_some_and(|it| it.contains(title)));
    let markup = ["\\fB", "\\fI", "\\fR", "\\"];
    markup.iter().fold(section.collect::<String>(), |text, it| text.replace(it, ""))
}

#[test]
fn pages_show_the_values_of_flags_the_exit_codes_and_pages_that_exist() {
    let (pages, mut program) = (pages(), raftlog::cli::command());
    program.build();
    let shared_options = plain_section(&pages["raftlog.1"], "OPTIONS");
    let synopsis = plain_section(&pages["raftlog-migrate.1"], "SYNOPSIS");
    assert!(synopsis.contains("\n[--to FORMAT]\n"), "{synopsis}");
    for command in program.get_subcommands() {
        let page = &pages[&format!("raftlog-{}.1", command.get_name())];
        let [synopsis, options, exits, see_also] =
            ["SYNOPSIS", "OPTIONS", "EXIT STATUS", "SEE ALSO"].map(|it| plain_section(page, it));
        for flag in command.get_opts().filter(|flag| !flag.is_hide_set()) {
            let (long, value) =
                (flag.get_long().expect("a name"), &flag.get_value_names().expect("a value")[0]);
            let is_flag =
                |line: &str| line.contains(&format!("--{long}")) && line.contains(value.as_str());
            let is_everyday = flag.get_help_heading().is_none();
            assert!(!is_everyday || synopsis.lines().any(is_flag), "--{long}: {synopsis}");
            let options = if flag.is_hide_long_help_set() {
                assert!(options.contains(&format!("--{long}")), "--{long}: {options}");
                &shared_options
            } else {
                &options
            };
            assert!(options.lines().any(is_flag), "--{long}: {options}");
            assert!(
                bash::choices_of(flag).iter().all(|it| options.contains(it)),
                "--{long}: {options}"
            );
        }
        for exit in raftlog::exit::Exit::ALL {
            assert!(exits.contains(&format!("\n{} ({})\n", exit.code(), exit.name())), "{exits}");
        }
        let related = Vec::from_iter(see_also.lines().filter_map(|line| line.split_once("(1)")));
        let exists = |(name, _): &(&str, &str)| pages.contains_key(&format!("{name}.1"));
        assert!(related.len() > 1 && related.iter().all(exists), "{see_also}");
    }
}
