//! Lets the linker keep one copy of identical functions, if it can. That makes the binary smaller.
//! Also tells the program whether it is optimised.

#![expect(clippy::disallowed_methods, reason = "a build script has no `Fs`")]

use std::env::{var, var_os};
use std::io::{Write, stdout};
use std::path::PathBuf;
use std::process::Command;

const FOLD: &str = "-Wl,--icf=all";

fn main() -> std::io::Result<()> {
    writeln!(stdout(), "cargo::rerun-if-changed=build.rs")?;
    let level = var("OPT_LEVEL").unwrap_or_default();
    writeln!(stdout(), "cargo::rustc-env=RAFTLOG_OPT_LEVEL={level}")?;
    if var("PROFILE").is_ok_and(|profile| profile == "release") && links() == Some(true) {
        writeln!(stdout(), "cargo::rustc-link-arg-bins={FOLD}")?;
    }
    Ok(())
}

/// Links an empty program with the flag. lld knows it, but GNU's and Apple's linkers do not.
fn links() -> Option<bool> {
    let dir = PathBuf::from(var_os("OUT_DIR")?);
    std::fs::write(dir.join("empty.rs"), "fn main() {}").ok()?;
    let flags = var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    let mut rustc = Command::new(var_os("RUSTC")?);
    rustc.current_dir(dir).args(["empty.rs", "--target", &var("TARGET").ok()?]);
    rustc.args(flags.split('\x1f').filter(|flag| !flag.is_empty()));
    rustc.args(var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    Some(rustc.arg(format!("-Clink-arg={FOLD}")).output().ok()?.status.success())
}
