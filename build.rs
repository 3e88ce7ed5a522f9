//! Settings for the tests. They do not change what the program does.

use std::env::var;
use std::io::{Result, Write, stdout};

fn main() -> Result<()> {
    writeln!(stdout(), "cargo::rerun-if-changed=build.rs")?;
    declare_test_level()?;
    link_at_fixed_address()
}

/// Rust decides at compile time whether a test is ignored, so the level has to be a `cfg`.
fn declare_test_level() -> Result<()> {
    writeln!(stdout(), "cargo::rerun-if-env-changed=RAFTLOG_TESTS")?;
    writeln!(stdout(), "cargo::rustc-check-cfg=cfg(below_ci, below_deep)")?;
    let names: &[&str] = match var("RAFTLOG_TESTS").as_deref() {
        Ok("deep") => &[],
        Ok("ci") => &["below_deep"],
        _ => &["below_ci", "below_deep"],
    };
    for name in names {
        writeln!(stdout(), "cargo::rustc-cfg={name}")?;
    }
    Ok(())
}

/// The tests start the development build thousands of times, and would otherwise spend 10 % more
/// processor time, on its relocations.
fn link_at_fixed_address() -> Result<()> {
    let is_development = var("PROFILE").is_ok_and(|profile| profile == "debug");
    let has_glibc = var("TARGET").is_ok_and(|target| target.ends_with("-linux-gnu"));
    // A static program relocates itself, so it must stay position-independent.
    let is_static = var("CARGO_CFG_TARGET_FEATURE").is_ok_and(|list| list.contains("crt-static"));
    if is_development && has_glibc && !is_static {
        writeln!(stdout(), "cargo::rustc-link-arg-bins=-no-pie")?;
    }
    Ok(())
}
