//! The manual has no name of a redb table or key that a reader could copy into a program by mistake. A wrong
//! name would compile, and a rollback would write it.

use std::fs;
use std::path::{Path, PathBuf};

const CALLS: [&str; 5] =
    ["redb_tables(", "redb_key(", "redb_key_of(", "redb_optional_key(", "redb_optional_key_of("];

fn pages_in(dir: &Path) -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for path in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            pages.extend(pages_in(&path));
        } else if path.extension().is_some_and(|ending| ending == "md") {
            pages.push(path);
        }
    }
    pages
}

#[test]
fn no_declaration_in_the_manual_has_a_literal_name() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut pages = vec![root.join("README.md")];
    pages.extend(pages_in(&root.join("docs")));
    pages.extend(pages_in(&root.join("crates")));
    let mut declarations = 0;
    for page in pages {
        let text = fs::read_to_string(&page).unwrap();
        for rest in CALLS.iter().flat_map(|call| text.split(call).skip(1)) {
            let (arguments, _) = rest.split_once(')').unwrap();
            assert!(!arguments.contains('"'), "{}: {arguments}", page.display());
            declarations += 1;
        }
    }
    assert!(declarations > 0);
}
