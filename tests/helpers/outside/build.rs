//! Copies the two stores from the manual to the build directory.

use std::path::Path;
use std::{env, fs};

fn copy_code(page: &str, heading: &str, file: &str) {
    println!("cargo::rerun-if-changed={page}");
    let page = fs::read_to_string(page).expect("the page");
    let (_, section) = page.split_once(&format!("\n## {heading}\n")).expect("the section");
    let section = section.split("\n## ").next().unwrap_or(section);
    let (_, block) = section.split_once("```rust\n").expect("a block of code");
    let (code, rest) = block.split_once("```\n").expect("the end of the block");
    assert!(!rest.contains("```rust"), "a second block in the section would not be compiled");
    let out_dir = env::var_os("OUT_DIR").expect("set by Cargo");
    fs::write(Path::new(&out_dir).join(file), code).expect("written");
}

fn main() {
    let engine_guide = "../../../crates/fastlog/src/GUIDE.md";
    copy_code(engine_guide, "A store on the engine's own calls", "store.rs");
    copy_code("../../../docs/guides/move-to-fastlog.md", "With your own Raft", "records.rs");
}
