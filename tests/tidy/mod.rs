//! Checks the rules of `docs/architecture.md` that Cargo cannot enforce.

mod boundaries;
mod circles;
mod commands;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

/// The layers of a crate, lowest first. A module may use only modules in lower layers.
type Layers = &'static [&'static [&'static str]];

const ARCHITECTURE: [(&str, Layers); 5] = [
    (
        "crates/store-core/src",
        &[
            &["codec"],
            &["api"],
            &["io"],
            &["new_store"],
            &["salvage"],
            &["containers"],
            &["formats"],
            &["relation"],
            &["app_files"],
        ],
    ),
    // Its lowest layer is the previous crate.
    (
        "crates/store/src",
        &[
            &["api", "codec", "io", "relation", "salvage", "target"],
            &["containers", "journal"],
            &["formats"],
            &["servers"],
            &["node_files"],
            &["open"],
        ],
    ),
    (
        "crates/jobs/src",
        &[
            &[
                "archive",
                "copy",
                "decode",
                "deleted_files",
                "histogram",
                "exit",
                "layout_file",
                "rehearsal",
                "words",
            ],
            &["change", "node"],
            &["compact", "compare", "dual", "inspect", "live", "migrate"],
            &["state_store"],
            &["backup", "imported_store"],
            &["source"],
            &["repair"],
            &["rewind", "verify"],
            &["gate", "keys"],
            &["assess", "in_place"],
            &["discard"],
            &["advice"],
            &["failure"],
            &["session"],
            &["recover"],
            &["operations"],
            &["runbook"],
        ],
    ),
    (
        "crates/fastlog/src",
        &[
            &["policy"],
            &["format"],
            &["error", "reports"],
            &["support"],
            &["limits"],
            &["paths"],
            &["node_record", "placeholder", "redb_tables"],
            &["archive", "neighbours"],
            &["counters", "options"],
            &["files"],
            &["tables"],
            &["replay"],
            &["read"],
            &["write"],
            &["running"],
            &["bulk", "log"],
            &["record_store"],
        ],
    ),
    (
        "crates/embed/src",
        &[
            &["error"],
            &["files", "persisting", "program"],
            &["settings"],
            &["neighbours"],
            &["node_record", "tables_file"],
            &["records"],
            &["group"],
            &["log"],
            &["import"],
            &["builder"],
        ],
    ),
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Adds all files below `dir` to `found`.
fn files_below(dir: &Path, found: &mut Vec<PathBuf>) {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(dir).expect("a directory").map(|file| file.expect("a name").path()).collect();
    paths.sort();
    for path in paths {
        if path.is_dir() {
            files_below(&path, found);
        } else {
            found.push(path);
        }
    }
}

/// Every Rust file below `dir`, with its path relative to `dir` and its text.
fn sources(dir: &str) -> Vec<(String, String)> {
    let dir = root().join(dir);
    let mut found = Vec::new();
    files_below(&dir, &mut found);
    found
        .into_iter()
        .filter(|path| path.extension().is_some_and(|extension| extension == "rs"))
        .map(|path| {
            let name = path.strip_prefix(&dir).expect("below it").to_string_lossy().into_owned();
            (name, fs::read_to_string(&path).expect("UTF-8 source"))
        })
        .collect()
}

/// The names that follow `crate::` in code. Comments are ignored.
fn used_modules(text: &str) -> BTreeSet<&str> {
    text.lines()
        .filter(|line| !line.trim_start().starts_with("//"))
        .flat_map(|line| line.split("crate::").skip(1))
        .map(|rest| rest.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or(rest))
        .collect()
}

/// The lines of every file below `dir` that are neither comments nor tests, with the file's path.
fn code(dir: &str) -> Vec<(String, String)> {
    let is_test = |path: &str| {
        path.split(['/', '.']).any(|part| matches!(part, "tests" | "redb_tests" | "selfcheck"))
    };
    let files = sources(dir).into_iter().filter(|(path, _)| !is_test(path));
    let code = files.map(|(path, text)| {
        let text = text.split("#[cfg(test)]\nmod tests {").next().expect("code");
        let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
        (path, unwrapped(&lines.collect::<Vec<_>>().join("\n")))
    });
    code.collect()
}

/// `text` with each string that wraps in one line.
fn unwrapped(text: &str) -> String {
    text.split("\\\n").map(str::trim_start).collect()
}

/// The modules that the file `path` uses although they are not below it.
fn forbidden_modules<'t>(layers: Layers, path: &str, text: &'t str) -> Vec<&'t str> {
    let module = path.split(['/', '.']).next().expect("a name");
    let layer_of = |name: &str| layers.iter().position(|layer| layer.contains(&name));
    if matches!(module, "lib" | "main") {
        return Vec::new();
    }
    let layer = layer_of(module).unwrap_or_else(|| panic!("{path}: `{module}` has no layer"));
    let used = used_modules(text).into_iter().filter(|name| *name != module);
    used.filter(|name| layer_of(name).is_some_and(|at| at >= layer)).collect()
}

#[test]
fn no_import_runs_upwards() {
    for (dir, layers) in ARCHITECTURE {
        for (path, text) in code(dir) {
            assert_eq!(forbidden_modules(layers, &path, &text), [""; 0], "{dir}/{path}");
        }
    }
    let [_, (_, store), (_, jobs), (_, engine), _] = ARCHITECTURE;
    assert_eq!(forbidden_modules(engine, "read/x.rs", "use crate::write::tail;"), ["write"]);
    assert_eq!(forbidden_modules(store, "formats/x.rs", "use crate::servers::all;"), ["servers"]);
    assert_eq!(
        forbidden_modules(jobs, "inspect.rs", "let x = crate::migrate::plan(y);"),
        ["migrate"]
    );
}

#[test]
fn the_store_has_at_most_a_dozen_modules() {
    let modules = fs::read_dir(root().join("crates/store/src")).expect("the store").count();
    assert!(modules <= 12, "{modules}");
}

/// A name from the crate's root could come from any layer.
#[test]
fn every_import_in_the_store_the_engine_and_embed_names_a_module() {
    let [_, store, _, engine, embed] = ARCHITECTURE;
    for (dir, layers) in [store, engine, embed] {
        let is_module = |name: &&str| layers.concat().contains(name);
        for (path, text) in code(dir).into_iter().filter(|(path, _)| path != "lib.rs") {
            let other = used_modules(&text).into_iter().find(|name| !is_module(name));
            assert_eq!(other, None, "{dir}/{path}");
        }
    }
}

/// The source directories of the library crates.
fn libraries() -> Vec<String> {
    let members = fs::read_dir(root().join("crates")).expect("crates");
    let name = |member: std::io::Result<fs::DirEntry>| member.expect("a name").file_name();
    members.map(|member| format!("crates/{}/src", name(member).to_string_lossy())).collect()
}

#[test]
fn no_code_searches_a_message() {
    for dir in libraries().into_iter().chain(["src".to_owned()]) {
        for (path, text) in code(&dir) {
            let text: String = text.split_whitespace().collect();
            for words in ["to_string()", "message", "hint", "reason", "next_step", "what", "why"] {
                for search in ["contains(", "starts_with(", "ends_with(", "find("] {
                    assert!(
                        !text.contains(&format!("{words}.{search}")),
                        "{dir}/{path}: {words}.{search}"
                    );
                }
            }
        }
    }
}

#[test]
fn no_item_is_kept_for_old_programs() {
    for dir in libraries().into_iter().chain(["src".to_owned()]) {
        for (path, text) in code(&dir) {
            assert!(!text.contains("#[deprecated") && !path.contains("compat"), "{dir}/{path}");
        }
    }
}

/// The oracle checks what the engine did in a simulation. If it used the engine's code, it would
/// share the engine's bugs.
#[test]
fn the_oracle_does_not_use_the_engine() {
    let files = sources("crates/simulate/src/oracle");
    assert!(files.len() > 4, "only {} files", files.len());
    for (path, text) in files {
        // The oracle's own tests may use the engine, to compare the two.
        let text = text.split("#[cfg(test)]").next().expect("code");
        // Most other modules of the simulator use the engine.
        let mut used = used_modules(text);
        used.retain(|name| !["oracle", "check", "mode"].contains(name));
        assert!(used.is_empty(), "oracle/{path} uses {used:?}");
        assert!(!text.contains("raftlog_fastlog"), "oracle/{path} uses the engine");
        assert!(!text.contains("raftlog_store"), "oracle/{path} uses the readers");
    }
}

#[test]
fn every_source_file_is_compiled() {
    for dir in libraries().into_iter().chain(["src".to_owned()]) {
        let sources = sources(&dir);
        let declared: BTreeSet<String> = sources
            .iter()
            .flat_map(|(path, text)| {
                let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
                // The directory of the modules that this file declares.
                let dir = match name {
                    "mod.rs" | "lib.rs" | "main.rs" => parent.to_owned(),
                    _ => path.trim_end_matches(".rs").to_owned(),
                };
                text.lines().filter_map(move |line| {
                    let (_, name) = line.strip_suffix(';')?.split_once("mod ")?;
                    Some(format!("{dir}/{name}").trim_start_matches('/').to_owned())
                })
            })
            .collect();
        for (path, _) in &sources {
            let module = path.trim_end_matches(".rs").trim_end_matches("/mod");
            assert!(
                matches!(module, "lib" | "main") || declared.contains(module),
                "{dir}/{path}: no `mod` line names this file"
            );
        }
    }
}

#[test]
fn every_function_named_in_the_developer_pages_exists() {
    let code: String =
        ["src", "crates"].into_iter().flat_map(sources).map(|(_, text)| text).collect();
    for page in ["docs/architecture.md", "docs/adding-a-format.md"] {
        let text = fs::read_to_string(root().join(page)).expect(page);
        for word in text.split('`').skip(1).step_by(2) {
            let name = word.rsplit("::").next().expect("a name");
            let is_name = name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
            if name.is_empty() || !is_name || !word.contains(['_', ':']) {
                continue;
            }
            let forms = [format!("fn {name}("), format!("fn {name}<"), format!("mod {name}")];
            assert!(forms.iter().any(|form| code.contains(form)), "{page}: there is no `{word}`");
        }
    }
}

#[test]
fn every_fixture_is_listed_with_its_digest() {
    let list = fs::read_to_string(root().join("fixtures/README.md")).expect("fixtures/README.md");
    let mut files = Vec::new();
    files_below(&root().join("fixtures"), &mut files);
    let missing_rows: Vec<String> = files
        .iter()
        .filter(|path| !path.ends_with("README.md"))
        .filter_map(|path| {
            let name = path.strip_prefix(root().join("fixtures")).expect("a fixture").display();
            let bytes = fs::read(path).expect("readable fixture");
            let digest = data_encoding::HEXLOWER.encode(&Sha256::digest(&bytes));
            let row = list.lines().find(|row| row.starts_with(&format!("| `{name}`")));
            (!row.is_some_and(|row| row.contains(&digest)))
                .then(|| format!("{name}: fixtures/README.md needs a row with {digest}"))
        })
        .collect();
    assert!(missing_rows.is_empty(), "\n{}\n", missing_rows.join("\n"));
}
