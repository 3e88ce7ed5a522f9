//! Copies the store from the manual to `store.rs` in the build directory.

use std::path::Path;
use std::{env, fs};

const PAGE: &str = "../../../docs/embedding.md";

fn main() {
    println!("cargo::rerun-if-changed={PAGE}");
    let page = fs::read_to_string(PAGE).expect("the page");
    let (_, section) = page.split_once("\n## Your own Raft implementation\n").expect("the section");
    let section = section.split("\n## ").next().unwrap_or(section);
    let (_, block) = section.split_once("```rust\n").expect("a block of code");
    let (code, rest) = block.split_once("```\n").expect("the end of the block");
    assert!(!rest.contains("```rust"), "a second block in the section would not be compiled");
    let out_dir = env::var_os("OUT_DIR").expect("set by Cargo");
    fs::write(Path::new(&out_dir).join("store.rs"), code).expect("written");
}
