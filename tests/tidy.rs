//! Checks source tree rules that Cargo cannot enforce. A module of the root package may use only
//! the modules below it in `docs/architecture.md`. The oracle, which checks simulation results, may
//! not use the FastLog engine. Every source file must be compiled, every function named in the
//! developer docs must exist, and every fixture must be listed.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

/// The root package's modules, lowest layer first. A module may use only those in earlier rows.
const LEVELS: &[&[&str]] = &[
    &["archive", "copy", "decode", "histogram"],
    &["node"],
    &["backup", "bench", "compare", "dual", "inspect", "migrate", "repair", "runbook", "verify"],
    &["report"],
    &["cli", "deprecated"],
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

/// The forbidden modules that the file `path` uses: other modules in its own row of [`LEVELS`], and
/// modules in later rows.
fn forbidden_modules<'t>(path: &str, text: &'t str) -> Vec<&'t str> {
    let module = path.split(['/', '.']).next().expect("a name");
    let level_of = |name: &str| LEVELS.iter().position(|level| level.contains(&name));
    if matches!(module, "lib" | "main") {
        return Vec::new();
    }
    let level = level_of(module).unwrap_or_else(|| panic!("{path}: `{module}` has no level"));
    let used = used_modules(text).into_iter();
    used.filter(|name| *name != module && level_of(name).is_some_and(|at| at >= level)).collect()
}

#[test]
fn modules_use_only_those_below_them() {
    for (path, text) in sources("src") {
        assert_eq!(forbidden_modules(&path, &text), Vec::<&str>::new(), "src/{path}");
    }
    assert_eq!(forbidden_modules("verify/mod.rs", "use crate::report::table;"), ["report"]);
    assert_eq!(forbidden_modules("inspect.rs", "let x = crate::migrate::plan(y);"), ["migrate"]);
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
    let members = fs::read_dir(root().join("crates")).expect("crates");
    let members = members.map(|member| {
        format!("crates/{}/src", member.expect("a name").file_name().to_string_lossy())
    });
    for dir in members.chain(["src".to_owned()]) {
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
    for page in ["docs/architecture.md", "docs/tests.md", "docs/adding-a-format.md"] {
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
