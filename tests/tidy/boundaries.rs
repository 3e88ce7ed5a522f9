//! Checks the boundaries between modules: a finding carries its own remedy, knowledge of a server stays
//! in `servers`, and the adapters have few dependencies.

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::LazyLock;

use raftlog::store::servers;

use super::{code, libraries, root, sources};

/// The path and the code of each file of the program, without the views for earlier releases.
pub(super) static ALL_CODE: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
    let dirs = libraries().into_iter().chain(["src".to_owned()]);
    let files = dirs.flat_map(|dir| {
        code(&dir).into_iter().map(move |(path, text)| (format!("{dir}/{path}"), text))
    });
    let files: Vec<_> = files.collect();
    assert!(files.len() > 300, "only {} files", files.len());
    files
});

/// Each of `wanted` that a chosen file has at the beginning of a word, with that file.
pub(super) fn uses(
    is_chosen: impl Fn(&str) -> bool,
    wanted: &[impl AsRef<str>],
) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (path, text) in ALL_CODE.iter().filter(|(path, _)| is_chosen(path)) {
        for word in wanted.iter().map(AsRef::as_ref) {
            let is_inside_word = |at: usize| {
                word.starts_with(char::is_alphabetic)
                    && text[..at].ends_with(|c: char| c.is_alphanumeric() || c == '_')
            };
            if text.match_indices(word).any(|(at, _)| !is_inside_word(at)) {
                found.insert(format!("{path}: {word}"));
            }
        }
    }
    found
}

pub(super) const NONE: BTreeSet<String> = BTreeSet::new();

fn is_above_engine(path: &str) -> bool {
    ["crates/store", "crates/jobs/", "src/"].iter().any(|dir| path.starts_with(dir))
}

#[test]
fn a_remedy_travels_in_its_finding() {
    let side_table = ["Remedies", "StoreView", "remedy_for(", "for_error(", "detect("];
    let views = [
        "&Opened",
        "<Opened",
        "Description",
        "Detected",
        ".kept()",
        ".advised()",
        ".into_sorted",
        ".add_advised(",
    ];
    assert_eq!(uses(is_above_engine, &[&side_table[..], &views].concat()), NONE);
}

#[test]
fn codes_have_names() {
    assert_eq!(uses(|_| true, &["Code::R1", "Rule::R1"]), NONE);
}

#[test]
fn no_library_puts_advice_into_a_finding() {
    let verbs = [
        "Do not ",
        "Restore ",
        "Move ",
        "Copy the ",
        "Back ",
        "Delete ",
        "Remove ",
        "Let ",
        "Run ",
        "Stop ",
        "Compare ",
    ];
    let mut advice: Vec<String> = verbs.map(|verb| format!(". {verb}")).into();
    advice.extend(
        [
            ": do not ",
            "; do not ",
            ": move ",
            "; move ",
            ": restore a",
            "; restore a",
            ": copy the ",
        ]
        .map(str::to_owned),
    );
    let is_library = |path: &str| is_above_engine(path) && path.starts_with("crates/");
    // Steps, refusals of a command, and the text in a placeholder are no findings.
    let has_no_findings = |path: &str| {
        ["runbook", "advice", "failure", "session", "recover", "operations"]
            .iter()
            .any(|module| path.starts_with(&format!("crates/jobs/src/{module}/")))
            || [
                "procedures.rs",
                "dqlite/mod.rs",
                "compare/recover/mod.rs",
                "new_store/placeholder.rs",
            ]
            .iter()
            .any(|end| path.ends_with(end))
    };
    assert_eq!(uses(|path| is_library(path) && !has_no_findings(path), &advice), NONE);
}

#[test]
fn every_remedy_has_words() {
    let read = |path: &str| std::fs::read_to_string(root().join(path)).expect(path);
    let (types, words) =
        (read("crates/model/src/remedy.rs"), read("crates/jobs/src/advice/remedy.rs"));
    let body = types.split_once("pub enum Remedy {").and_then(|(_, it)| it.split_once("\n}"));
    let lines = body.expect("its body").0.lines().filter_map(|line| line.strip_prefix("    "));
    let variants = lines.filter(|line| line.starts_with(char::is_uppercase));
    let variants: Vec<_> = variants.filter_map(|line| line.split([' ', '(', ',']).next()).collect();
    assert!(variants.len() > 9, "{variants:?}");
    for variant in variants {
        assert!(words.contains(&format!("Remedy::{variant}")), "Remedy::{variant}");
    }
}

#[test]
fn a_server_is_asked_five_questions() {
    let files = sources("crates/store/src/servers");
    let (_, text) = files.iter().find(|(path, _)| path == "questions.rs").expect("the trait");
    let body =
        text.split_once("pub trait Questions").and_then(|(_, rest)| rest.split_once("\n}\n"));
    let methods = body.expect("its body").0.split("\n    fn ").skip(1);
    let methods: Vec<_> = methods.filter_map(|method| method.split('(').next()).collect();
    assert_eq!(methods, ["facts", "recognise", "start", "remedy", "check_cluster", "recovery"]);
}

fn is_outside_servers(path: &str) -> bool {
    !path.starts_with("crates/store/src/servers/")
}

#[test]
fn no_code_outside_servers_picks_one() {
    // A format or a library may have the name of its only server.
    let is_also_format = |id: &str| ["dqlite", "raftlog", "hashicorp"].contains(&id);
    let ids = servers::all().map(|server| server.id()).filter(|id| !is_also_format(id));
    let mut picks: Vec<String> = ids.map(|id| format!("\"{id}\"")).collect();
    assert!(picks.len() > 15, "{picks:?}");
    picks.extend(["Product::", "with_id(\""].map(str::to_owned));
    // The variants that one server had in the shared enum.
    let variants = [
        "AddMemberAgain",
        "NewMember",
        "NewReplica",
        "RebuildReplica",
        "RemoveStore",
        "WriteCurrent",
        "MemberFromStore",
        "DeleteTextLogs",
        "Refill",
        "WriteYaml",
        "RejoinSwarm",
    ];
    // A runbook is chosen by a name such as `consul-wal`, and a benchmark names its peers.
    let is_checked = |path: &str| {
        is_outside_servers(path) && is_above_engine(path) && !path.contains("/runbook/")
    };
    assert_eq!(uses(is_checked, &picks), NONE);
    let variants = variants.map(|name| format!("Remedy::{name}"));
    assert_eq!(uses(|path| is_checked(path) && !path.ends_with("procedures.rs"), &variants), NONE);
}

/// These sentences give a server as an example. The list must not grow.
#[test]
fn few_sentences_outside_servers_name_one() {
    // Each of these servers has its own format, whose reader may mention the server.
    let has_own_format =
        |name: &str| ["etcd", "TiKV", "Dgraph", "dqlite"].iter().any(|own| name.starts_with(own));
    let names = servers::all().filter(|server| server.is_known).map(|server| server.name());
    let names: Vec<_> = names.filter(|name| !has_own_format(name)).collect();
    let found = uses(|path| is_outside_servers(path) && !path.contains("/runbook/"), &names);
    let examples = [
        "crates/store/src/formats/rocksdb/layouts.rs: Nacos",
        "crates/store/src/formats/rocksdb/read.rs: Nacos",
        "crates/store/src/formats/unread.rs: Consul",
        "src/commands/simulate/report/mod.rs: Dkron",
    ];
    assert_eq!(found.into_iter().collect::<Vec<_>>(), examples);
}

/// The names of the packages that are compiled for `package`, itself included.
fn packages(package: &str, more: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(root()).args([
        "tree",
        "--locked",
        "--edges=normal,build",
        "--prefix=none",
        "-p",
        package,
    ]);
    let output = cargo.args(more).output().expect("cargo");
    assert!(output.status.success(), "{output:?}");
    let lines = String::from_utf8(output.stdout).expect("text");
    lines.lines().map(|line| line.split(' ').take(2).collect::<Vec<_>>().join(" ")).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_adapter_brings_at_most_35_packages_and_only_two_formats() {
    for (adapter, library) in [("raftlog-openraft", "openraft"), ("raftlog-raft-rs", "raft")] {
        let all = packages(adapter, &[]);
        let own =
            all.iter().find(|it| it.starts_with(&format!("{library} "))).expect("its library");
        let of_library = packages(&own.replace(" v", "@"), &[]);
        let added: Vec<_> = all.difference(&of_library).collect();
        assert!(added.len() <= 35, "{adapter} adds {}: {added:?}", added.len());
        assert!(!all.iter().any(|it| it.starts_with("raftlog-store ")), "{adapter}");
    }
    let shared = packages("raftlog-embed", &[]);
    assert!(shared.len() <= 35, "{}: {shared:?}", shared.len());
    let files = sources("crates/store-core/src/formats");
    let folders: BTreeSet<_> =
        files.iter().filter_map(|(path, _)| Some(path.split_once('/')?.0)).collect();
    assert_eq!(folders, BTreeSet::from(["embedded", "fastlog", "redb"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_some_features_of_an_adapter_bring_redb() {
    for (adapter, features, expected) in [
        ("raftlog-openraft", "lean-v0_9,lean-v0_10", 0),
        ("raftlog-openraft", "v0_9", 2),
        ("raftlog-openraft", "v0_10", 2),
        ("raftlog-raft-rs", "protobuf-codec", 0),
        ("raftlog-raft-rs", "redb", 2),
    ] {
        let all = packages(adapter, &["--no-default-features", "--features", features]);
        assert_eq!(all.iter().filter(|it| it.starts_with("redb ")).count(), expected, "{features}");
    }
}

#[test]
fn rewind_and_export_ask_the_server_and_not_its_format() {
    let is_chosen = |path: &str| {
        ["rewind/", "keys/"].iter().any(|job| path.starts_with(&format!("crates/jobs/src/{job}")))
    };
    assert_eq!(uses(is_chosen, &["Format::", "WalWriter", "servers::jobs"]), NONE);
}

#[test]
fn the_tests_reuse_the_build_of_the_program() {
    let with_features = |edges| packages("raftlog", &[edges, "--format={f}:{p}"]);
    let (program, tests) = (with_features("--edges=normal"), with_features("--edges=dev"));
    let built_again: Vec<_> = program.difference(&tests).collect();
    assert!(built_again.is_empty(), "the tests need more features of {built_again:?}");
}

#[test]
fn only_the_gate_calls_the_executor() {
    let calls = ["lease.execute(", "lease()?.execute("];
    assert_eq!(
        Vec::from_iter(uses(|_| true, &calls)),
        ["crates/jobs/src/gate/mod.rs: lease.execute("]
    );
}

#[test]
fn every_source_is_opened_in_one_place() {
    let is_outside_backup = |path: &str| !path.starts_with("crates/jobs/src/backup/");
    let steps = ["live::catch(", "mount_innermost("];
    let expected = steps.map(|step| format!("crates/jobs/src/source.rs: {step}"));
    assert_eq!(uses(is_outside_backup, &steps), expected.into());
}
