//! Compresses the files that the program embeds, chooses flags for the linker, if it knows them, and
//! tells the program whether it is optimised.

#![expect(clippy::disallowed_methods, reason = "a build script has no `Fs`")]

use std::env::{var, var_os};
use std::io::{Write, stdout};
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::Compression;
use flate2::write::DeflateEncoder;

/// Keeps one copy of identical functions. lld knows it, but GNU's and Apple's linkers do not.
const FOLD: &str = "-Wl,--icf=all";
/// The tests start the unoptimised program thousands of times. A third of each start would go into
/// relocating it.
const FIXED_ADDRESS: &str = "-no-pie";

fn main() -> std::io::Result<()> {
    writeln!(stdout(), "cargo::rerun-if-changed=build.rs")?;
    let out_dir = PathBuf::from(var_os("OUT_DIR").unwrap_or_default());
    for dir in ["completions", "man", "schemas"] {
        writeln!(stdout(), "cargo::rerun-if-changed={dir}")?;
        compress_files(Path::new(dir), &out_dir.join(dir))?;
    }
    let level = var("OPT_LEVEL").unwrap_or_default();
    writeln!(stdout(), "cargo::rustc-env=RAFTLOG_OPT_LEVEL={level}")?;
    let is_release = var("PROFILE").is_ok_and(|profile| profile == "release");
    let flag = if is_release { Some(FOLD) } else { is_dynamic_linux().then_some(FIXED_ADDRESS) };
    if let Some(flag) = flag.filter(|flag| links_with(flag) == Some(true)) {
        writeln!(stdout(), "cargo::rustc-link-arg-bins={flag}")?;
    }
    Ok(())
}

fn compress_files(from: &Path, to: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(to)?;
    for file in std::fs::read_dir(from)? {
        let file = file?;
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
        encoder.write_all(&std::fs::read(file.path())?)?;
        std::fs::write(to.join(file.file_name()), encoder.finish()?)?;
    }
    Ok(())
}

/// A static program relocates itself, so it must stay position-independent.
fn is_dynamic_linux() -> bool {
    let features = var("CARGO_CFG_TARGET_FEATURE").unwrap_or_default();
    var("TARGET").is_ok_and(|it| it.ends_with("-linux-gnu")) && !features.contains("crt-static")
}

/// Links an empty program with `flag`.
fn links_with(flag: &str) -> Option<bool> {
    let dir = PathBuf::from(var_os("OUT_DIR")?);
    std::fs::write(dir.join("empty.rs"), "fn main() {}").ok()?;
    let flags = var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    let mut rustc = Command::new(var_os("RUSTC")?);
    rustc.current_dir(dir).args(["empty.rs", "--target", &var("TARGET").ok()?]);
    rustc.args(flags.split('\x1f').filter(|flag| !flag.is_empty()));
    rustc.args(var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    Some(rustc.arg(format!("-Clink-arg={flag}")).output().ok()?.status.success())
}
