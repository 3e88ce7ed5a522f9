//! Links the development build at a fixed address. The tests start it thousands of times, and would
//! otherwise spend 10 % more processor time, on its relocations.

use std::env::var;
use std::io::{Write, stdout};

fn main() -> std::io::Result<()> {
    writeln!(stdout(), "cargo::rerun-if-changed=build.rs")?;
    let is_development = var("PROFILE").is_ok_and(|profile| profile == "debug");
    let has_glibc = var("TARGET").is_ok_and(|target| target.ends_with("-linux-gnu"));
    // A static program relocates itself, so it must stay position-independent.
    let is_static = var("CARGO_CFG_TARGET_FEATURE").is_ok_and(|list| list.contains("crt-static"));
    if is_development && has_glibc && !is_static {
        writeln!(stdout(), "cargo::rustc-link-arg-bins=-no-pie")?;
    }
    Ok(())
}
