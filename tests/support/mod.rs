//! Shared test helpers that unpack fixtures and run the real binary. Fixtures are stores written by
//! other programs. A fixture's dump lists what the format's own library reads from it.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, Mutex};

/// The archives of redb files, by their names in `fixtures/redb/`.
pub const REDB_ARCHIVES: [&str; 9] = [
    "redb-basic",
    "redb-damaged",
    "redb-empty",
    "redb-groups",
    "redb-logical",
    "redb-real",
    "redb-schema",
    "redb-twins",
    "redb-unclean",
];

pub mod advice;
pub mod archives;
pub mod bolt;
pub mod case;
pub mod codes;
pub mod dumps;
pub mod etcd;
pub mod etcd_builder;
pub mod etcd_records;
pub mod following;
pub mod go;
pub mod lock;
pub mod opening;
pub mod raft_engine;
pub mod raft_fastlog;
pub mod raft_wal;
pub mod redb_builder;
pub mod rocksdb;
pub mod runtime;
pub mod schema;
pub mod scripts;
pub mod sparse;
pub mod stores;
pub mod strace;

/// The binary under test: the one that Cargo has built, or the absolute path in `RAFTLOG_TEST_BINARY`.
/// Its file must be named `raftlog`, because scripts find it through `PATH`.
pub fn raftlog_path() -> &'static str {
    static CHOSEN: LazyLock<Option<String>> =
        LazyLock::new(|| std::env::var("RAFTLOG_TEST_BINARY").ok());
    CHOSEN.as_deref().unwrap_or(env!("CARGO_BIN_EXE_raftlog"))
}

/// Copies the binary into `directory`, where another user may run it. It runs `cp` to do so: if
/// this process wrote the copy, a child forked by another test could inherit the descriptor, and a
/// file that is open for writing cannot be executed.
pub fn copied_binary(directory: &Path) -> PathBuf {
    let binary = directory.join("raftlog");
    let copied = Command::new("cp").arg(raftlog_path()).arg(&binary).status();
    assert!(copied.expect("cp").success());
    binary
}

/// How thorough the tests are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// A small sample, so that `cargo test` is fast.
    Quick,
    /// Adds the slow tests, for `.ci/run`.
    Ci,
    /// Everything: `.ci/deep`.
    Deep,
}

/// The level selected by `RAFTLOG_TESTS`: `quick` (the default), `ci` or `deep`. Asking Cargo for the
/// ignored tests selects at least `ci`.
pub fn level() -> Level {
    let runs_ignored =
        std::env::args().any(|flag| flag == "--ignored" || flag == "--include-ignored");
    match std::env::var("RAFTLOG_TESTS").as_deref() {
        Err(_) | Ok("quick") if runs_ignored => Level::Ci,
        Err(_) | Ok("quick") => Level::Quick,
        Ok("ci") => Level::Ci,
        Ok("deep") => Level::Deep,
        Ok(other) => panic!("RAFTLOG_TESTS={other}: write quick, ci or deep"),
    }
}

/// Whether to skip a part of a test, because the level is `quick`. If so, records that for the count.
pub fn skip_part_if_quick() -> bool {
    let skip = level() == Level::Quick;
    if skip {
        skipped_tests::skip("a part needs RAFTLOG_TESTS=ci");
    }
    skip
}

/// Returns `quick` at the level `quick`, and `ci` at the levels `ci` and `deep`.
pub fn quick_or_ci<T>(quick: T, ci: T) -> T {
    if level() == Level::Quick { quick } else { ci }
}

/// Returns `ci` at the levels `quick` and `ci`, and `deep` at the level `deep`.
pub fn ci_or_deep<T>(ci: T, deep: T) -> T {
    if level() == Level::Deep { deep } else { ci }
}

/// All `inputs` at the level `deep`, and otherwise `count` of them, in their order. The seed is that of
/// the property tests.
pub fn seeded_sample<T>(count: usize, inputs: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut numbered = Vec::from_iter(inputs.into_iter().enumerate());
    if level() < Level::Deep {
        let seed = std::env::var("PROPTEST_RNG_SEED").map_or(Ok(1), |seed| seed.parse());
        fastrand::Rng::with_seed(seed.expect("a number as the seed")).shuffle(&mut numbered);
        numbered.truncate(count);
        numbered.sort_by_key(|(position, _)| *position);
    }
    numbered.into_iter().map(|(_, input)| input).collect()
}

/// Returns a function that tells whether time is left for one of `parts` equal parts of a test, which
/// begins now. Without `SECONDS_MAX`, and below the level `deep`, there always is.
pub fn share_of_time(parts: usize) -> impl Fn() -> bool {
    let seconds_max = ci_or_deep(None, std::env::var("SECONDS_MAX").ok());
    let seconds_max = seconds_max.map(|it| it.parse::<f64>().expect("SECONDS_MAX is a number"));
    let start = std::time::Instant::now();
    move || seconds_max.is_none_or(|max| start.elapsed().as_secs_f64() * (parts as f64) < max)
}

/// Whether `fixture` is tested at the current level. Large fixtures add little coverage, so only
/// the `deep` level uses them.
pub fn is_tested(fixture: &str) -> bool {
    let large = ["wide", "long", "openbao", "bolt2-churn", "dkron-3node", "wal-plain"];
    level() == Level::Deep || !large.iter().any(|name| fixture.starts_with(name))
}

/// Held while an archive is unpacked, so that two tests do not unpack the same one.
static UNPACKING: Mutex<()> = Mutex::new(());

/// The length of a file without its trailing zeros. Compares whole blocks for speed, because tests
/// are not optimised and some files have 64 MB of preallocated space.
pub fn used_len(bytes: &[u8]) -> usize {
    let is_zero = |block: &&[u8]| **block == [0; 4096][..block.len()];
    let zeros: usize = bytes.rchunks(4096).take_while(is_zero).map(<[u8]>::len).sum();
    let rest = &bytes[..bytes.len() - zeros];
    rest.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

/// A path as a string, for a command line.
pub fn text(path: &Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}

/// A shell that may get its own `PATH`. With a bare name, `Command` would then fork this large process.
pub fn shell(name: &str) -> Command {
    lock::wait_for_starting_children();
    let dirs = std::env::var_os("PATH").expect("PATH");
    let found = std::env::split_paths(&dirs).map(|dir| dir.join(name)).find(|it| it.is_file());
    Command::new(found.expect("the shell"))
}

/// Runs a raftlog command as it was printed, in a shell. Returns the exit code, stdout and stderr.
pub fn run_as_printed(line: &str) -> (i32, String, String) {
    let script = format!("raftlog() {{ \"$0\" \"$@\"; }}\n{line}");
    let output = shell("sh").args(["-c", &script, raftlog_path()]).output();
    result_of(&output.expect("sh runs"))
}

/// The directory of the fixtures in the source tree.
pub fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures")
}

/// Unpacks an archive of redb files and returns the directory. Tests share it: never write into it.
pub fn unpacked(archive: &str) -> PathBuf {
    let _one_at_a_time = UNPACKING.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join(format!("fixtures-{}", std::process::id()))
        .join(archive);
    if dir.is_dir() {
        return dir;
    }
    let staging = dir.with_extension("unpacking");
    fs::create_dir_all(&staging).expect("staging directory");
    let packed = fs::File::open(fixtures().join("redb").join(format!("{archive}.tar.gz")))
        .expect("fixture archive");
    let mut tar = tar::Archive::new(flate2::read::GzDecoder::new(packed));
    for member in tar.entries().expect("members") {
        let mut member = member.expect("member");
        let name = member.path().expect("name").into_owned();
        let name = name.file_name().expect("plain name").to_owned();
        let mut bytes = Vec::new();
        member.read_to_end(&mut bytes).expect("member's bytes");
        fs::write(staging.join(name), bytes).expect("unpack");
    }
    fs::rename(&staging, &dir).expect("finish unpacking");
    dir
}

/// The path of a redb file in an archive: `redb("redb-basic", "synth")`. Tests share the file:
/// never write to it.
pub fn redb(archive: &str, name: &str) -> PathBuf {
    let path = unpacked(archive).join(format!("{name}.redb"));
    assert!(path.is_file(), "{} is no fixture", path.display());
    path
}

/// The names of all redb files in an archive, sorted.
pub fn redb_names(archive: &str) -> Vec<String> {
    let mut names: Vec<String> = fs::read_dir(unpacked(archive))
        .expect("unpacked archive")
        .map(|file| file.expect("file").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "redb"))
        .map(|path| path.file_stem().expect("stem").to_string_lossy().into_owned())
        .collect();
    names.sort();
    names
}

/// The lines of a redb file's dump, or `None` if it has no dump.
pub fn expected_dump(archive: &str, name: &str) -> Option<Vec<serde_json::Value>> {
    let path = unpacked(archive).join(format!("{name}.expected.jsonl"));
    let text = fs::read_to_string(path).ok()?;
    Some(text.lines().map(|line| serde_json::from_str(line).expect("JSON line")).collect())
}

/// Runs the real binary with `arguments`, without a terminal.
pub fn raftlog<I, S>(arguments: I) -> Output
where
    I: IntoIterator<Item = S>,
    S: AsRef<std::ffi::OsStr>,
{
    run(Command::new(raftlog_path()).args(arguments))
}

/// Runs the real binary in the directory `dir`. Returns exit code, stdout and stderr.
pub fn raftlog_in(dir: &Path, arguments: &[&str]) -> (i32, String, String) {
    result_of(&run(Command::new(raftlog_path()).args(arguments).current_dir(dir)))
}

fn run(command: &mut Command) -> Output {
    command.env("COLUMNS", "120").env_remove("RUST_BACKTRACE");
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    lock::wait_for_starting_children();
    command.spawn().and_then(Child::wait_with_output).expect("the binary runs")
}

/// The sorted names of the files and directories in `dir`.
pub fn names_in(dir: &Path) -> Vec<String> {
    let files = fs::read_dir(dir).expect("a directory");
    let mut names: Vec<String> = files
        .map(|file| file.expect("a name").file_name().to_string_lossy().into_owned())
        .collect();
    names.sort();
    names
}

/// Pseudo-random bytes that gzip shrinks by only a third.
pub fn random_bytes(bytes: usize) -> Vec<u8> {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    std::iter::repeat_with(|| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()[7] & 0x1f
    })
    .take(bytes)
    .collect()
}

/// A temporary directory that contains `node`, a server's data directory with a redb log and a
/// `peers.json`.
pub fn temp_with_node() -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    fs::create_dir_all(dir.path().join("node/raft/empty")).expect("directories");
    let store = redb("redb-twins", "twin-golib-bolt2-novote");
    fs::copy(store, dir.path().join("node/raft/raft.db")).expect("a copy");
    fs::write(dir.path().join("node/raft/peers.json"), b"[]").expect("a file");
    dir
}

/// Waits until `condition` holds. Panics with `what` after a minute.
pub fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    for _ in 0..60_000 {
        if condition() {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
    panic!("{what}: not within a minute");
}

/// Sets a flag on drop, so that threads waiting for the flag exit even if their test fails.
pub struct SetOnDrop<'f>(pub &'f AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Whether the process `pid` has `path` open.
pub fn has_open(pid: u32, path: &Path) -> bool {
    let path = fs::canonicalize(path).expect("a file");
    let Ok(open) = fs::read_dir(format!("/proc/{pid}/fd")) else { return false };
    open.flatten().any(|file| fs::read_link(file.path()).is_ok_and(|found| found == path))
}

/// Exit code, stdout and stderr of a run as text.
pub fn result_of(output: &Output) -> (i32, String, String) {
    (
        output.status.code().unwrap_or(-1),
        String::from_utf8_lossy(&output.stdout).into_owned(),
        String::from_utf8_lossy(&output.stderr).into_owned(),
    )
}

/// Runs raftlog with `--json`. Returns its exit code and the object.
pub fn run_json(arguments: &[&str]) -> (i32, serde_json::Value) {
    let (code, out, err) = result_of(&raftlog([arguments, &["--json"]].concat()));
    (code, serde_json::from_str(&out).unwrap_or_else(|_| panic!("{arguments:?}: {out}{err}")))
}

/// Runs a command that must exit with `code`. Returns stdout and stderr.
#[track_caller]
pub fn expect_exit(code: i32, arguments: &[&str]) -> (String, String) {
    let (found, out, err) = result_of(&raftlog(arguments));
    assert_eq!(found, code, "{arguments:?}: {out}{err}");
    (out, err)
}

/// Runs a command that must exit with `code`. Returns stdout.
#[track_caller]
pub fn stdout_of(code: i32, arguments: &[&str]) -> String {
    expect_exit(code, arguments).0
}

/// Runs a command that must exit with `code`. Returns stdout followed by stderr.
#[track_caller]
pub fn printed_by(code: i32, arguments: &[&str]) -> String {
    let (out, err) = expect_exit(code, arguments);
    out + &err
}

/// Runs a command that must succeed. Returns stdout.
#[track_caller]
pub fn succeed(arguments: &[&str]) -> String {
    expect_exit(0, arguments).0
}

/// Runs a command that must exit with `code`. Returns the JSON that it prints.
#[track_caller]
pub fn json(code: i32, arguments: &[&str]) -> serde_json::Value {
    serde_json::from_str(&expect_exit(code, arguments).0).expect("JSON")
}

/// Runs `migrate`, which must succeed, and returns the path of the target.
#[track_caller]
pub fn migrate(from: &Path, to: PathBuf, format: &str, options: &[&str]) -> PathBuf {
    expect_exit(0, &[&["migrate", text(from), text(&to), "--to", format][..], options].concat());
    to
}

/// Like [`migrate`], but also accepts exit code 3, which means that the source has warnings.
#[track_caller]
pub fn migrate_with_warnings(from: &Path, to: PathBuf, format: &str, options: &[&str]) -> PathBuf {
    let all = [&["migrate", text(from), text(&to), "--to", format][..], options].concat();
    let (code, out, err) = result_of(&raftlog(&all));
    assert!([0, 3].contains(&code), "{all:?}: exit code {code}\n{out}{err}");
    to
}

/// Runs `inspect --entries` with extra `options`, and returns one JSON object per entry. The exit
/// code must be one of `codes`.
pub fn inspect_entries(path: &Path, options: &[&str], codes: &[i32]) -> Vec<serde_json::Value> {
    inspect_lines("entry", &[&["--entries", text(path)], options].concat(), codes)
}

/// Runs `inspect --records`, and returns one JSON object per record. The exit code must be one of
/// `codes`.
pub fn inspect_records(path: &Path, codes: &[i32]) -> Vec<serde_json::Value> {
    inspect_lines("record", &["--records", text(path)], codes)
}

fn inspect_lines(kind: &str, arguments: &[&str], codes: &[i32]) -> Vec<serde_json::Value> {
    let all = [&["inspect", "--format", "jsonl"], arguments].concat();
    let (code, out, err) = result_of(&raftlog(&all));
    assert!(codes.contains(&code), "{all:?}: exit code {code}\n{out}{err}");
    let lines = out.lines().map(|line| serde_json::from_str(line).expect("JSON"));
    lines.filter(|line: &serde_json::Value| line["type"] == kind).collect()
}

/// The groups that `inspect --state` shows, without their entries. The exit code must be one of
/// `codes`.
pub fn inspect_states(path: &Path, options: &[&str], codes: &[i32]) -> Vec<serde_json::Value> {
    let (code, report) = run_json(&[&["inspect", text(path), "--state"][..], options].concat());
    assert!(codes.contains(&code), "exit code {code}: {report:#}");
    report["result"]["groups"].as_array().expect("groups").clone()
}

/// Code and severity of each finding in the JSON that a command printed.
pub fn findings(report: &serde_json::Value) -> Vec<(String, String)> {
    let word = |value: &serde_json::Value| value.as_str().expect("a word").to_owned();
    let list = report["findings"].as_array().expect("findings");
    list.iter().map(|one| (word(&one["code"]), word(&one["severity"]))).collect()
}

/// The codes of all errors and warnings in the JSON that a command printed.
pub fn problem_codes(report: &serde_json::Value) -> Vec<&str> {
    let findings = report["findings"].as_array().expect("findings").iter();
    let problems = findings.filter(|finding| finding["severity"] != "info");
    problems.map(|finding| finding["code"].as_str().expect("a code")).collect()
}

/// Turns expected codes and severities into the type that [`findings`] returns.
pub fn pairs(expected: &[(&str, &str)]) -> Vec<(String, String)> {
    expected.iter().map(|(code, severity)| ((*code).to_owned(), (*severity).to_owned())).collect()
}

/// Copies a directory recursively.
pub fn copy_tree(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("directory");
    for file in fs::read_dir(from).expect("directory") {
        let path = file.expect("name").path();
        let target = to.join(path.file_name().expect("a name"));
        match path.is_dir() {
            true => copy_tree(&path, &target),
            false => drop(fs::copy(&path, &target).expect("a copy")),
        }
    }
}

/// Waits for a child to exit, and returns its peak resident memory in KiB.
pub fn peak_kib(child: &mut std::process::Child) -> u64 {
    let status = format!("/proc/{}/status", child.id());
    let mut peak = 0;
    while child.try_wait().expect("a child").is_none() {
        let text = fs::read_to_string(&status).unwrap_or_default();
        let line = text.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kib = line.and_then(|line| line.trim().trim_end_matches(" kB").parse().ok());
        // The last reading counts: the first one may still be that of this process.
        peak = kib.unwrap_or(peak);
        std::thread::sleep(std::time::Duration::from_micros(200));
    }
    peak
}

/// A printed line without its indentation, and without the label of a step.
pub fn without_label(line: &str) -> &str {
    let line = line.trim_start();
    let labels = ["next: ", "hint: ", "note: ", "owner: ", "undo: ", "next      "];
    labels.iter().find_map(|label| line.strip_prefix(label)).unwrap_or(line)
}

/// The printed commands that run raftlog. Each has a line of its own.
pub fn raftlog_commands(printed: &str) -> Vec<&str> {
    printed.lines().map(without_label).filter(|line| line.starts_with("raftlog ")).collect()
}

/// The command below the printed sentence that ends with `words`.
#[track_caller]
pub fn command_after<'p>(printed: &'p str, words: &str) -> &'p str {
    let rest = printed.split_once(&format!("{words}:\n")).map(|(_, rest)| rest);
    let line = rest.and_then(|rest| rest.lines().next());
    line.unwrap_or_else(|| panic!("no command after {words:?}: {printed}")).trim_start()
}

/// Runs a printed command in `dir`, as an operator does who pastes it into a shell.
pub fn paste(dir: &Path, command: &str) -> Output {
    let script = format!("raftlog() {{ '{}' \"$@\"; }}; {command}", raftlog_path());
    shell("sh").args(["-c", &script]).current_dir(dir).output().expect("a shell")
}

/// Pastes the first printed command that changes a node in place. Returns its exit code.
#[track_caller]
pub fn paste_change(dir: &Path, printed: &str) -> i32 {
    let command = raftlog_commands(printed).into_iter().find(|it| it.contains(" --in-place"));
    let command = command.unwrap_or_else(|| panic!("no command changes the node: {printed}"));
    let (code, out, err) = result_of(&paste(dir, command));
    assert!(code < 10, "{command}: {out}{err}");
    code
}

/// Runs a printed command as `sh` does in `dir`, with the real binary as `raftlog`.
pub fn run_printed(dir: &Path, command: &str) -> (i32, String, String) {
    result_of(&paste(dir, command))
}

/// The printed `raftlog apply` command.
#[track_caller]
pub fn apply_command(printed: &str) -> &str {
    let found = raftlog_commands(printed).into_iter().find(|it| it.starts_with("raftlog apply "));
    found.unwrap_or_else(|| panic!("no apply command: {printed}"))
}

/// Lets a log with Dkron's commands in the folder `raft` stand in for that of another application.
pub fn disguise_dkron(raft: &Path) {
    fs::write(raft.join(NOT_DKRONS_FILE), "").expect("written");
}

/// Dkron never writes a file with this name.
pub const NOT_DKRONS_FILE: &str = "peers.info";

/// What `dump` and `inspect` print on standard error when they show contents.
pub const SECRETS_NOTE: &str = "note: this output shows stored data, which may contain secrets\n";

/// A printed layout whose guesses the user has confirmed, by deleting their section.
pub fn confirmed_layout(printed: &str) -> String {
    let mut sections = Vec::from_iter(printed.split("\n\n"));
    sections.retain(|section| !section.contains("\n[guessed]\n"));
    sections.join("\n\n")
}
