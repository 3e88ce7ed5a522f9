//! Compiles the manual's examples for openraft against release 0.10, which their text names.

#![allow(dead_code, reason = "the examples are only compiled")]

mod fragments;
mod shards;

const PAGES: [&str; 3] = [
    include_str!("../../../../docs/embedding.md"),
    include_str!("../../../../docs/guides/durability.md"),
    include_str!("../../../../docs/guides/move-to-fastlog.md"),
];

fn without_indentation(code: &str) -> String {
    Vec::from_iter(code.lines().map(str::trim_start)).join("\n")
}

#[test]
fn every_example_for_openraft_is_compiled() {
    let compiled =
        [include_str!("fragments.rs"), include_str!("shards.rs")].map(without_indentation);
    let mut examples = 0;
    for rest in PAGES.iter().flat_map(|page| page.split("```rust\n").skip(1)) {
        let (code, _) = rest.split_once("```").expect("the end of the block");
        // Of all examples, only those for openraft are async.
        if code.contains(".await") {
            examples += 1;
            let code = without_indentation(code);
            assert!(compiled.iter().any(|source| source.contains(&code)), "{code}");
        }
    }
    assert_eq!(examples, 5);
}
