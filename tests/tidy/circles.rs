//! Checks that the modules of the engine do not import each other in a circle.

use std::collections::{BTreeMap, BTreeSet};

use super::code;

/// The modules of each layer, as `layer::module`, with the modules that each one imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// The first two names of a path, such as `write::tail`. A submodule counts as its parent.
fn module_of<'p>(mut names: impl Iterator<Item = &'p str>) -> Option<String> {
    let layer = names.next()?;
    let module = names.next()?;
    Some(format!("{layer}::{module}"))
}

fn imports(files: &[(String, String)]) -> Imports {
    let mut imports = Imports::new();
    for (path, text) in files {
        let Some(module) = module_of(path.trim_end_matches(".rs").split('/')) else { continue };
        let mut used = BTreeSet::new();
        for rest in text.split("crate::").skip(1) {
            let names = rest.split(|c: char| !c.is_alphanumeric() && c != '_');
            used.extend(module_of(names.filter(|name| !name.is_empty())));
        }
        used.remove(&module);
        imports.entry(module).or_default().extend(used);
    }
    imports
}

/// The modules that are in a circle, or that import one which is.
fn modules_in_circles(mut imports: Imports) -> Vec<String> {
    loop {
        let is_leaf = |used: &BTreeSet<String>| used.iter().all(|name| !imports.contains_key(name));
        let Some((leaf, _)) = imports.iter().find(|(_, used)| is_leaf(used)) else {
            return imports.into_keys().collect();
        };
        let leaf = leaf.clone();
        imports.remove(&leaf);
    }
}

#[test]
fn the_modules_of_the_engine_form_no_circle() {
    assert_eq!(modules_in_circles(imports(&code("crates/fastlog/src"))), [""; 0]);

    let file = |path: &str, text: &str| (path.to_owned(), text.to_owned());
    let circle = [
        file("write/tail.rs", "use crate::write::writer::Writer;"),
        file("write/writer/room.rs", "use crate::write::tail::{Accepted, Tail};"),
        file("write/zeros.rs", ""),
    ];
    assert_eq!(modules_in_circles(imports(&circle)), ["write::tail", "write::writer"]);
}
