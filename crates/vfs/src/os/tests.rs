//! Tests specific to the real file system: special files, locks, owners, holes, direct I/O.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::{MetadataExt, symlink};
use std::process::Command;

use super::*;
use crate::FileKind;

/// Whether the code for Linux is tested, and not the fallbacks.
const IS_LINUX: bool = cfg!(all(target_os = "linux", not(feature = "fallbacks")));

fn temporary_dir() -> tempfile::TempDir {
    tempfile::tempdir().expect("a directory")
}

/// Expects opening `path` to fail, and returns the error.
fn open_error(path: &Path, mode: OpenMode) -> io::Error {
    match OsFs.open(path, mode) {
        Ok(_) => panic!("{} was opened", path.display()),
        Err(error) => error,
    }
}

#[test]
fn only_regular_files_are_opened_and_a_pipe_does_not_hang() {
    let dir = temporary_dir();
    let pipe = dir.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().expect("mkfifo runs").success());
    let socket = dir.path().join("socket");
    let _listener = std::os::unix::net::UnixListener::bind(&socket).expect("bound");
    for (path, word) in
        [(&*pipe, "a pipe"), (&socket, "a socket"), (Path::new("/dev/null"), "a device")]
    {
        for mode in [OpenMode::Read, OpenMode::ReadWrite] {
            let error = open_error(path, mode);
            assert_eq!(error.kind(), ErrorKind::InvalidInput);
            assert!(error.to_string().contains(word), "{error}");
        }
    }
    assert_eq!(open_error(dir.path(), OpenMode::Read).kind(), ErrorKind::IsADirectory);
    assert!(matches!(OsFs.lock(&pipe, LockMode::Shared), Err(LockError::Io(_))));
    assert_eq!(OsFs.probe_lock(&pipe).expect_err("a pipe").kind(), ErrorKind::InvalidInput);
}

#[test]
fn synced_writes_work_before_and_after_unsynced_ones() {
    let dir = temporary_dir();
    let path = dir.path().join("f");
    let file = OsFs.open(&path, OpenMode::CreateNew).expect("created");
    file.write_synced_at(0, b"first").expect("written");
    file.write_at(5, b" second").expect("written");
    file.write_synced_at(12, b" third").expect("written");
    file.write_synced_at(18, b"").expect("written");
    assert_eq!(fs::read(&path).expect("there"), b"first second third");
    assert!(file.write_synced_at(u64::MAX, b"x").is_err(), "no such offset");
    assert_eq!(file.size().expect("size"), 18);
}

#[test]
fn a_file_opened_for_reading_cannot_be_written() {
    let dir = temporary_dir();
    let path = dir.path().join("f");
    fs::write(&path, b"content").expect("written");
    let file = OsFs.open(&path, OpenMode::Read).expect("opened");
    assert!(file.write_at(0, b"x").is_err());
    assert!(file.write_synced_at(0, b"x").is_err());
    assert!(file.set_size(0).is_err());
    assert!(file.allocate(100).is_err());
    assert_eq!(fs::read(&path).expect("there"), b"content");
}

#[test]
fn conflicting_locks_are_refused_and_the_holder_is_reported() {
    let dir = temporary_dir();
    let path = dir.path().join("f");
    fs::write(&path, b"").expect("written");
    // Only Linux reports the holder.
    let me = IS_LINUX.then(std::process::id);

    let first = OsFs.lock(&path, LockMode::Shared).expect("free");
    let second = OsFs.lock(&path, LockMode::Shared).expect("readers share");
    assert_eq!(OsFs.probe_lock(&path).expect("probed"), LockState::Free);
    match OsFs.lock(&path, LockMode::Exclusive) {
        Err(LockError::Held(holder)) => assert_eq!(holder.pid, me),
        _ => panic!("readers hold it"),
    }
    drop((first, second));

    let writer = OsFs.lock(&path, LockMode::Exclusive).expect("free");
    match OsFs.probe_lock(&path).expect("probed") {
        LockState::Held(holder) => {
            assert_eq!(holder.pid, me);
            let name = me.map(|_| fs::read_to_string("/proc/self/comm").expect("procfs"));
            assert_eq!(holder.name.as_deref(), name.as_deref().map(str::trim_end));
        }
        LockState::Free => panic!("a writer holds it"),
    }
    assert!(matches!(OsFs.lock(&path, LockMode::Shared), Err(LockError::Held(_))));
    drop(writer);
    assert_eq!(OsFs.probe_lock(&path).expect("probed"), LockState::Free);
    drop(OsFs.lock(&path, LockMode::Exclusive).expect("the probe keeps no lock"));
}

#[test]
fn a_walk_neither_follows_links_nor_exceeds_its_limit() {
    let dir = temporary_dir();
    let outside = temporary_dir();
    fs::write(outside.path().join("secret"), b"").expect("written");
    fs::create_dir(dir.path().join("a")).expect("created");
    fs::write(dir.path().join("a/z"), b"12").expect("written");
    fs::write(dir.path().join("a.txt"), b"").expect("written");
    symlink(outside.path(), dir.path().join("link")).expect("linked");

    let found = OsFs.walk(dir.path(), 4).expect("walked");
    let names: Vec<_> = found
        .iter()
        .map(|(path, metadata)| {
            let name = path.strip_prefix(dir.path()).expect("inside");
            (name.to_str().expect("text"), metadata.kind)
        })
        .collect();
    assert_eq!(
        names,
        [
            ("a", FileKind::Dir),
            ("a/z", FileKind::File),
            ("a.txt", FileKind::File),
            ("link", FileKind::Link)
        ]
    );
    assert_eq!(found[1].1.size_bytes, 2);
    assert!(OsFs.walk(dir.path(), 3).expect_err("a fourth").to_string().contains("more than 3"));
    let error = OsFs.walk(&dir.path().join("a.txt"), 9).expect_err("a file");
    assert_eq!(error.kind(), ErrorKind::NotADirectory);
}

#[test]
fn attributes_are_set_and_read_back() {
    let dir = temporary_dir();
    let path = dir.path().join("f");
    fs::write(&path, b"abc").expect("written");
    for modified_unix_ns in [1_700_000_000_123_456_789, -1_500_000_000] {
        OsFs.set_attributes(&path, 0o640, modified_unix_ns).expect("set");
        let found = OsFs.metadata(&path).expect("there");
        assert_eq!((found.mode, found.modified_unix_ns), (0o640, modified_unix_ns));
    }
    assert!(OsFs.set_attributes(&path, 0o600, i128::MAX).is_err());
    let found = OsFs.symlink_metadata(&path).expect("there");
    let native = fs::metadata(&path).expect("there");
    assert_eq!(found.identity, (native.dev(), native.ino()));
    assert!(OsFs.free_bytes(dir.path()).expect("known").is_some());
}

/// Direct writes replace whole pages. They must preserve the surrounding bytes, even bytes that
/// were written through the page cache.
#[test]
fn direct_writes_read_back_and_preserve_the_surrounding_bytes() {
    const SIZE: usize = 64 << 10;
    let dir = temporary_dir();
    let path = dir.path().join("file");
    let file = OsFs.open(&path, OpenMode::CreateNew).expect("created");
    // No byte is 0, because lost pages would read as zeros.
    let mut expected: Vec<u8> = (0..SIZE).map(|at| at as u8 | 1).collect();
    file.write_at(0, &expected).expect("written");
    // A xorshift generator, so that every run uses the same numbers.
    let mut random = 88_172_645_463_325_252u64;
    let mut random_below = |limit: usize| {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        random as usize % limit
    };
    let mut at = 0;
    for round in 0..300 {
        // Most writes append to the previous one, as in a log.
        let is_jump = random_below(4) == 0 || at + 9000 > SIZE;
        at = if is_jump { random_below(SIZE - 9000) } else { at };
        let len_max = if round % 8 == 0 { 9000 } else { 300 };
        let bytes = vec![round as u8; 1 + random_below(len_max)];
        // One write in three goes through the cache. On file systems without direct I/O, all do.
        let result = match random_below(3) {
            0 => Err(ErrorKind::Unsupported.into()),
            _ => {
                let (some, others) = bytes.split_at(random_below(bytes.len()));
                file.write_past_cache(at as u64, &[some, others])
            }
        };
        match result {
            Err(error) if error.kind() == ErrorKind::Unsupported => {
                file.write_at(at as u64, &bytes).expect("written");
            }
            other => other.expect("written"),
        }
        expected[at..at + bytes.len()].copy_from_slice(&bytes);
        at += bytes.len();
    }
    let beyond = file.write_past_cache(SIZE as u64 - 10, &[&[0; 20]]).expect_err("beyond the end");
    assert_eq!(beyond.kind(), ErrorKind::Unsupported);
    assert!(fs::read(&path).expect("read") == expected);
    assert_eq!(file.size().expect("known"), SIZE as u64);
}

#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
#[test]
fn a_direct_write_may_be_larger_than_its_buffer() {
    let dir = temporary_dir();
    let path = dir.path().join("file");
    let file = OsFs.open(&path, OpenMode::CreateNew).expect("created");
    file.set_size(10 << 20).expect("grown");
    // 251 is prime, so a page written at the wrong offset does not match the pattern.
    let large = (0..251).collect::<Vec<u8>>().repeat(36_000);
    match file.write_past_cache(100, &[&large[..5_000_000], &large[5_000_000..]]) {
        // If even a small write is refused, the cause is the file system and not the size.
        Err(error) if error.kind() == ErrorKind::Unsupported => {
            file.write_past_cache(100, &[b"small"]).expect_err("a small write is refused too");
            skipped_tests::skip("this file system has no direct I/O");
            return;
        }
        written => written.expect("written"),
    }
    file.write_past_cache(100 + large.len() as u64, &[b"after"]).expect("written");
    let expected = [&[0; 100][..], &large, b"after", &[0; 5000]].concat();
    assert!(fs::read(&path).expect("read").starts_with(&expected));
}

#[test]
fn a_file_opened_for_reading_refuses_direct_writes() {
    let dir = temporary_dir();
    let path = dir.path().join("file");
    fs::write(&path, [0; 8192]).expect("written");
    let file = OsFs.open(&path, OpenMode::Read).expect("opened");
    let direct = file.write_past_cache(0, &[b"x"]).expect_err("read-only");
    let cached = file.write_at(0, b"x").expect_err("read-only");
    assert_eq!(direct.raw_os_error(), cached.raw_os_error());
    assert!(fs::read(&path).expect("read") == [0; 8192]);
}

#[test]
fn holes_are_skipped_and_written_bytes_are_not() {
    let dir = temporary_dir();
    let file = OsFs.open(&dir.path().join("f"), OpenMode::CreateNew).expect("created");
    assert_eq!(file.stored_from(0).expect("known"), None);
    file.write_at(8 << 20, b"x").expect("written");
    file.set_size(64 << 20).expect("grown");
    let mut stored = Vec::new();
    let mut at = 0;
    while let Some(next) = file.stored_from(at).expect("known") {
        at = next.end;
        stored.push(next);
    }
    let is_stored = |offset: u64| stored.iter().any(|range| range.contains(&offset));
    assert!(is_stored(8 << 20) && stored.iter().all(|range| range.end <= 64 << 20), "{stored:?}");
    // On a file system that does not report holes, every byte counts as stored. On others, only the
    // block with the written byte does.
    let stored_bytes: u64 = stored.iter().map(|range| range.end - range.start).sum();
    assert!(stored_bytes == 64 << 20 || stored_bytes < 2 << 20, "{stored:?}");
}

#[test]
fn hand_over_refuses_symlinks_and_hard_linked_files() {
    let dir = temporary_dir();
    let path = |name: &str| dir.path().join(name);
    fs::write(path("f"), b"").expect("written");
    symlink(path("f"), path("link")).expect("linked");
    let own = OsFs.metadata(&path("f")).expect("there").owner;
    OsFs.hand_over(&path("f"), own, 0o640).expect("the file already has this owner");
    assert_eq!(OsFs.metadata(&path("f")).expect("there").mode, 0o640);
    assert!(OsFs.hand_over(&path("link"), own, 0o644).is_err());
    fs::hard_link(path("f"), path("second")).expect("linked");
    assert!(OsFs.hand_over(&path("f"), own, 0o644).is_err());
    assert_eq!(OsFs.metadata(&path("f")).expect("there").mode, 0o640);
    let other = Owner { uid: 12_345, gid: 54_321 };
    let result = OsFs.hand_over(dir.path(), other, 0o700);
    let found = OsFs.metadata(dir.path()).expect("there").owner;
    match own.uid {
        // Only root may change a file's owner.
        0 => assert!(result.is_ok() && found == other),
        _ => assert_eq!(result.expect_err("refused").kind(), ErrorKind::PermissionDenied),
    }
}

#[test]
fn renaming_in_two_steps_replaces_nothing() {
    let dir = temporary_dir();
    let path = |name: &str| dir.path().join(name);
    fs::write(path("a"), b"a").expect("written");
    fs::write(path("b"), b"b").expect("written");
    fs::create_dir(path("d")).expect("created");
    fs::create_dir(path("e")).expect("created");
    for (from, to) in [("a", "b"), ("a", "d"), ("d", "e"), ("d", "a")] {
        let error = rename_new_in_two_steps(&path(from), &path(to)).expect_err("exists");
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists, "{from} to {to}");
    }
    rename_new_in_two_steps(&path("a"), &path("c")).expect("renamed");
    rename_new_in_two_steps(&path("d"), &path("f")).expect("renamed");
    assert_eq!(fs::read(path("c")).expect("there"), b"a");
    assert!(!path("a").exists() && path("f").is_dir() && !path("d").exists());
}

/// Runs a script that needs calls which safe Rust lacks, and waits for its first line. The script
/// ends when its input is closed. `None` if the test must be skipped.
#[cfg(target_os = "linux")]
fn python(script: &str, argument: &Path) -> Option<std::process::Child> {
    use std::io::Read;
    use std::process::Stdio;

    let mut command = Command::new("python3");
    command.args(["-uc", script]).arg(argument).stdin(Stdio::piped()).stdout(Stdio::piped());
    let Ok(mut child) = command.spawn() else {
        skipped_tests::skip("there is no Python");
        return None;
    };
    if child.stdout.as_mut().expect("piped").read_exact(&mut [0]).is_err() {
        child.wait().expect("it has ended");
        skipped_tests::skip("the system refuses a call that the test needs");
        return None;
    }
    Some(child)
}

#[cfg(target_os = "linux")]
#[test]
fn opening_waits_until_a_lease_is_given_up() {
    // The signal that asks for the lease ends the process, and so the lease.
    const HOLDER: &str = "
import fcntl, sys
file = open(sys.argv[1])
fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
print()
sys.stdin.read()";
    let dir = temporary_dir();
    let path = dir.path().join("f");
    // A process that another test starts could inherit a descriptor, which would prevent the lease.
    assert!(Command::new("touch").arg(&path).status().expect("touch runs").success());
    let owner = OsFs.metadata(&path).expect("there").owner;
    let calls: [&dyn Fn() -> io::Result<()>; 2] =
        [&|| OsFs.open(&path, OpenMode::ReadWrite).map(drop), &|| {
            OsFs.hand_over(&path, owner, 0o600)
        }];
    for call in calls {
        let Some(mut holder) = python(HOLDER, &path) else { return };
        let answer = call();
        holder.wait().expect("it ends");
        answer.expect("opened");
    }
}

/// `O_SYNC` would also commit the journal whenever the file's time stamp has moved.
#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
#[test]
fn direct_writes_sync_only_the_data() {
    use nix::libc::{O_DIRECT, O_DSYNC, O_SYNC};

    let dir = temporary_dir();
    let path = fs::canonicalize(dir.path()).expect("there").join("f");
    fs::write(&path, [0; 8192]).expect("written");
    let cached = OsFs.open(&path, OpenMode::ReadWrite).expect("opened");
    let (Ok(()), Ok(_direct)) = (cached.write_past_cache(0, &[b"x"]), open_direct(&path)) else {
        return skipped_tests::skip("this file system has no direct I/O");
    };
    let flags_of = |descriptor: fs::DirEntry| {
        fs::read_link(descriptor.path()).ok().filter(|target| *target == path)?;
        let info = Path::new("/proc/self/fdinfo").join(descriptor.file_name());
        let info = fs::read_to_string(info).expect("procfs");
        let flags = info.lines().find_map(|line| line.strip_prefix("flags:")).expect("flags");
        i32::from_str_radix(flags.trim(), 8).ok().filter(|flags| flags & O_DIRECT != 0)
    };
    let descriptors = fs::read_dir("/proc/self/fd").expect("procfs").flatten();
    let syncs: Vec<i32> = descriptors.filter_map(flags_of).map(|flags| flags & O_SYNC).collect();
    assert_eq!(syncs, [O_DSYNC; 2]);
}

#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
#[test]
fn a_process_whose_main_thread_has_ended_can_be_paused() {
    const SERVER: &str = "
import ctypes, os, threading
end = ctypes.CDLL(None).pthread_exit
threading.Thread(target=lambda: (os.read(0, 1), os._exit(0))).start()
print()
end(None)";
    let Some(mut server) = python(SERVER, Path::new("")) else { return };
    let pid = server.id();
    let wait_for_thread = |state: &str| {
        let has_state = |thread: fs::DirEntry| {
            fs::read_to_string(thread.path().join("status")).is_ok_and(|it| it.contains(state))
        };
        let began = Instant::now();
        while !fs::read_dir(format!("/proc/{pid}/task")).expect("procfs").flatten().any(has_state) {
            assert!(began.elapsed() < Duration::from_secs(60), "no thread is in the state {state}");
            std::thread::sleep(Duration::from_millis(1));
        }
    };
    wait_for_thread("(zombie)");
    let scope = fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default();
    // Level 1 still lets a process trace its children.
    if scope.trim() > "1" {
        skipped_tests::skip("this system restricts tracing");
    } else {
        let _paused = Pause::of(pid, Duration::from_secs(60)).expect("paused");
        wait_for_thread("(tracing stop)");
    }
    server.wait().expect("it ends");
}

#[cfg(not(all(target_os = "linux", not(feature = "fallbacks"))))]
#[test]
fn the_fallbacks_refuse_what_they_cannot_do_and_change_nothing() {
    let dir = temporary_dir();
    let path = dir.path().join("f");
    fs::write(&path, [1; 8192]).expect("written");
    let file = OsFs.open(&path, OpenMode::ReadWrite).expect("opened");
    for refused in [
        file.write_past_cache(0, &[b"x"]),
        file.allocate(1 << 20),
        OsFs.exchange(&path, &path),
        Pause::of(std::process::id(), Duration::ZERO).map(drop),
    ] {
        assert_eq!(refused.expect_err("refused").kind(), ErrorKind::Unsupported);
    }
    assert_eq!(open_direct(&path).err().map(|error| error.kind()), Some(ErrorKind::InvalidInput));
    OsFs.scratch_file(dir.path()).expect("created").write_pieces_at(0, &[b"x"]).expect("written");
    assert!(fs::read(&path).expect("read") == [1; 8192]);
    assert_eq!(OsFs.list(dir.path()).expect("listed"), [path]);
}
