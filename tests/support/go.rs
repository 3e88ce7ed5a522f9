//! Runs the Go programs in `tests/helpers/interop/` and `tests/helpers/interop-etcd/`, which open files with each
//! format's own library.
//!
//! The programs need Go and the modules in their `go.sum`. If anything is missing, or at the
//! `quick` test level, a test is skipped. The etcd program is a separate module,
//! so that etcd's dependency versions do not affect the other libraries.
#![allow(clippy::print_stderr)]

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::OnceLock;

use serde_json::Value;

use super::{result_of, skip_part_if_quick, text};

/// A Go program, which is built when the first test asks for it.
struct Program {
    /// The directory in `tests/`.
    source: &'static str,
    /// A build tag, or nothing.
    tag: &'static str,
    /// Why tests are skipped if it cannot be built.
    lack: &'static str,
    built: OnceLock<Option<PathBuf>>,
}

const NO_GO: &str = "Go is missing or too old, or its modules are missing";

/// The Go program in `tests/helpers/interop/`, for raft-boltdb and raft-wal; `None` if the test has to be
/// skipped.
pub fn interop() -> Option<&'static Path> {
    static PROGRAM: Program = Program::new("interop", "nofastlog", NO_GO);
    PROGRAM.path()
}

/// Like [`interop`], and with raft-fastlog, whose module cannot be downloaded everywhere.
pub fn interop_with_raft_fastlog() -> Option<&'static Path> {
    static PROGRAM: Program =
        Program::new("interop", "", "the Go module tidwall/raft-fastlog is missing");
    // If Go itself is missing, that is the reason to give.
    interop()?;
    PROGRAM.path()
}

/// Like [`interop`], for the program in `tests/helpers/interop-etcd/`.
pub fn interop_etcd() -> Option<&'static Path> {
    static PROGRAM: Program = Program::new("interop-etcd", "", NO_GO);
    PROGRAM.path()
}

impl Program {
    const fn new(source: &'static str, tag: &'static str, lack: &'static str) -> Program {
        Program { source, tag, lack, built: OnceLock::new() }
    }

    fn path(&self) -> Option<&Path> {
        if skip_part_if_quick() {
            return None;
        }
        let built = self.built.get_or_init(|| build(self.source, self.tag));
        if built.is_none() {
            skipped_tests::skip(self.lack);
        }
        built.as_deref()
    }
}

/// What Go prints if a module is missing, or if Go is too old for a module.
const NOT_INSTALLED: [&str; 4] =
    ["disabled by GOPROXY=off", "requires go >=", "toolchain not available", "module requires Go"];

/// Builds a program. Returns `None` if a prerequisite is not installed. Any other error fails the
/// test.
fn build(name: &str, tag: &str) -> Option<PathBuf> {
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name).with_extension(tag);
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/helpers").join(name);
    let built = Command::new("go")
        .args(["build", "-mod=readonly", "-buildvcs=false", "-tags", tag, "-o"])
        .args([program.as_path(), Path::new(".")])
        .current_dir(source)
        // Tests do not use the network. Without the modules they are skipped.
        .env("GOPROXY", "off")
        .env("GOFLAGS", "")
        .output();
    let (code, _, err) = result_of(&built.ok()?);
    if code != 0 && NOT_INSTALLED.iter().any(|words| err.contains(words)) {
        return None;
    }
    assert_eq!(code, 0, "tests/{name} does not build: {err}");
    Some(program)
}

/// Runs a Go program.
pub fn go(program: &Path, arguments: &[&str]) -> Output {
    Command::new(program).args(arguments).output().expect("the program runs")
}

/// Runs a Go program that must succeed. Returns what it prints.
pub fn output_of(program: &Path, arguments: &[&str]) -> String {
    let (code, out, err) = result_of(&go(program, arguments));
    assert_eq!(code, 0, "{arguments:?}: {err}");
    out
}

/// Dumps a copy of `path` with a Go library: one line per stable key and per entry. `library` is
/// `v1` or `v2` (raft-boltdb), `fast` (raft-fastlog) or `wal` (raft-wal). `times` is `old` or
/// `new`, and selects how raft-boltdb 2 encodes append times.
pub fn library_dump(program: &Path, library: &str, times: &str, path: &Path) -> Vec<Value> {
    let out = output_of(program, &["dump", library, times, text(&copied(path, "read"))]);
    out.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
}

/// Copies the file at `path`, and returns the path of the copy: `path` with its extension replaced
/// by `extension`. A copy is needed because some libraries modify the file that they open.
pub fn copied(path: &Path, extension: &str) -> PathBuf {
    let copy = path.with_extension(extension);
    std::fs::copy(path, &copy).expect("copy");
    copy
}

/// Reverses the value's byte order if `line` is a stable key with an integer value. raft-boltdb
/// stores integers big-endian, raft-fastlog and raft-wal little-endian.
pub fn with_other_byte_order(line: &Value) -> Value {
    let mut line = line.clone();
    // `LastVoteCand` is skipped, because its value is an address and not an integer.
    if line["stable"].as_str().is_some_and(|key| key != "LastVoteCand") {
        let hex = line["hex"].as_str().expect("hex").as_bytes();
        let mut bytes = data_encoding::HEXLOWER.decode(hex).expect("hex");
        bytes.reverse();
        line["hex"] = data_encoding::HEXLOWER.encode(&bytes).into();
    }
    line
}
