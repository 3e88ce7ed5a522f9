//! Checks that the command line only parses and prints, and that a suggested command is a value until then.

use std::collections::BTreeSet;

use super::boundaries::{ALL_CODE, NONE, uses};
use super::{libraries, root};

fn command_names() -> Vec<String> {
    let tool = raftlog::cli::command();
    tool.get_subcommands().map(|command| command.get_name().to_owned()).collect()
}

#[test]
fn each_command_has_its_folder() {
    for command in command_names() {
        assert!(root().join(format!("src/commands/{command}/mod.rs")).is_file(), "{command}");
    }
}

#[test]
fn no_library_needs_clap() {
    for dir in libraries() {
        let manifest = std::fs::read_to_string(root().join(&dir).join("../Cargo.toml"));
        assert!(!manifest.expect("a crate").contains("clap"), "{dir}");
    }
}

#[test]
fn the_terminal_knows_no_command_but_explain() {
    let found = uses(|path| path.starts_with("src/terminal/"), &["crate::commands::"]);
    assert_eq!(Vec::from_iter(found), ["src/terminal/failures.rs: crate::commands::"]);
}

/// Whether `text` has a command of raftlog in a string. A sentence may mention one between backticks.
fn has_command(text: &str, name: &str) -> bool {
    let words = format!("raftlog {name}");
    text.match_indices(&words).any(|(at, _)| {
        let (before, after) = (&text[..at], &text[at + words.len()..]);
        // "A raftlog backup" is a file.
        let is_prose = ["`", "a ", "decompressed "].iter().any(|word| before.ends_with(word));
        let is_heading = ["override_usage = \"", "page(\""].iter().any(|it| before.ends_with(it));
        after.starts_with([' ', '"']) && !is_prose && !is_heading
    })
}

#[test]
fn no_command_is_spliced_from_strings() {
    assert!(has_command(r#"format!("raftlog verify {path}")"#, "verify"));
    assert!(!has_command(r#""`raftlog verify` shows more""#, "verify"));
    let mut found = BTreeSet::new();
    for (path, text) in ALL_CODE.iter().filter(|(path, _)| !path.starts_with("src/line/")) {
        if command_names().iter().any(|name| has_command(text, name)) {
            found.insert(path.clone());
        }
    }
    // None of these has a path or other text of a user. The list must not grow.
    let fixed = [
        "crates/jobs/src/runbook/procedure/mod.rs",
        "crates/simulate/src/procedures.rs",
        "crates/store/src/servers/dkron/procedures.rs",
        "src/commands/simulate/report/mod.rs",
    ];
    assert_eq!(Vec::from_iter(found), fixed);
}

#[test]
fn one_function_gives_a_step_the_consent_to_a_loss() {
    let found = uses(|path| !path.starts_with("src/line/"), &["\"allow-loss"]);
    assert_eq!(Vec::from_iter(found), ["crates/jobs/src/advice/consent.rs: \"allow-loss"]);
}

/// A flag is named by a string, which the compiler cannot check.
#[test]
fn every_flag_of_a_suggested_command_exists() {
    let tool = raftlog::cli::command();
    let flags = tool.get_subcommands().flat_map(|command| command.get_arguments());
    let mut known: BTreeSet<&str> = flags.filter_map(|flag| flag.get_long()).collect();
    known.insert("help");
    let builders = [
        ".flag(",
        ".switch(",
        ".flag_for_each(",
        "Flag::new(",
        "Flag::switch(",
        "Word::Flag(",
        "Word::Switch(",
    ];
    let mut count = 0;
    for (path, text) in ALL_CODE.iter() {
        // The store has only words, and its readers of JSON have another method `flag`.
        let is_store = path.starts_with("crates/store/");
        let builders = builders.iter().filter(|builder| !is_store || builder.starts_with("Word::"));
        for rest in builders.flat_map(|builder| text.split(builder).skip(1)) {
            let Some(literal) = rest.trim_start().strip_prefix('"') else { continue };
            let name = literal.split('"').next().expect("a name");

            assert!(known.contains(name), "{path}: there is no --{name}");
            count += 1;
        }
    }
    assert!(count > 100, "only {count} flags");
}

#[test]
fn no_thread_local_carries_a_decision() {
    let allowed = [
        // A spare buffer.
        "crates/fastlog/src/format/encode.rs",
        // A cache.
        "crates/store-core/src/formats/redb/note.rs",
        // redb asks for the types of a table through functions without arguments.
        "crates/store-core/src/formats/redb/write/writer.rs",
    ];
    let is_other = |path: &str| !allowed.contains(&path);
    assert_eq!(uses(is_other, &["thread_local!"]), NONE);
}
