//! The baselines ("limits") for `bench --jobs`: how fast the machine can read, copy or compress the
//! same bytes. Each job (a raftlog command) is timed relative to its baseline.

use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use raftlog_model::IoError;
use raftlog_vfs::{FileKind, Fs, OpenMode, parent_of};

/// Length of each read and write.
const CHUNK_BYTES: usize = 1 << 20;
/// Maximum number of directory entries to list, far more than any store has.
const NAMES_MAX: usize = 1_000_000;

/// Returns a closure that adds `action` and `path` to an I/O error.
pub fn io_error(action: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> IoError {
    let path = path.to_owned();
    move |source| IoError::new(action, path, source)
}

/// The regular files at `path` or below it, with their sizes.
pub fn files_at(fs: &dyn Fs, path: &Path) -> Result<Vec<(PathBuf, u64)>, IoError> {
    let found = fs.metadata(path).map_err(io_error("access", path))?;
    if found.kind == FileKind::File {
        return Ok(vec![(path.to_owned(), found.size_bytes)]);
    }
    let below = fs.walk(path, NAMES_MAX).map_err(io_error("list", path))?;
    Ok(below
        .into_iter()
        .filter(|(_, metadata)| metadata.kind == FileKind::File)
        .map(|(path, metadata)| (path, metadata.size_bytes))
        .collect())
}

/// Reads all files at `path` in order, and passes each chunk to `visit`.
fn read_all(
    fs: &dyn Fs,
    path: &Path,
    visit: &mut dyn FnMut(&[u8]) -> Result<(), IoError>,
) -> Result<(), IoError> {
    let mut buffer = vec![0u8; CHUNK_BYTES];
    for (file_path, _) in files_at(fs, path)? {
        let file = fs.open(&file_path, OpenMode::Read).map_err(io_error("open", &file_path))?;
        let mut offset = 0u64;
        loop {
            let read = file.read_at(offset, &mut buffer).map_err(io_error("read", &file_path))?;
            let Some(chunk) = buffer.get(..read).filter(|chunk| !chunk.is_empty()) else { break };
            visit(chunk)?;
            offset += read as u64;
        }
    }
    Ok(())
}

/// Makes sure that earlier work does not slow down the next measurement. Syncs the file system that
/// holds `scratch`, and makes memory available for writing `writing_bytes` bytes.
///
/// A virtual machine returns freed memory to its host after a few seconds. Getting it back from the
/// host takes seconds per GiB, which would skew the timings. So this function gets it back early,
/// by writing `writing_bytes` bytes to the file `scratch`, which fills the page cache. The file is
/// removed before its data reaches the disk.
pub fn prepare_machine(fs: &dyn Fs, scratch: &Path, writing_bytes: u64) -> Result<(), IoError> {
    if writing_bytes > 0 {
        let file = fs.open(scratch, OpenMode::CreateNew).map_err(io_error("create", scratch))?;
        let zeros = vec![0u8; CHUNK_BYTES];
        let mut written = 0;
        while written < writing_bytes {
            file.write_at(written, &zeros).map_err(io_error("write", scratch))?;
            written += CHUNK_BYTES as u64;
        }
        drop(file);
        fs.remove(scratch).map_err(io_error("remove", scratch))?;
    }
    let dir = parent_of(scratch);
    fs.sync_file_system(dir).map_err(io_error("sync the file system of", dir))
}

/// Concatenates the files at `path` into the new file `to`, and syncs it.
pub fn copy_and_sync(fs: &dyn Fs, path: &Path, to: &Path) -> Result<(), IoError> {
    let target = fs.open(to, OpenMode::CreateNew).map_err(io_error("create", to))?;
    let mut written = 0u64;
    read_all(fs, path, &mut |chunk| {
        target.write_at(written, chunk).map_err(io_error("write", to))?;
        written += chunk.len() as u64;
        Ok(())
    })?;
    target.sync_data().map_err(io_error("sync", to))?;
    let parent = parent_of(to);
    fs.sync_dir(parent).map_err(io_error("sync", parent))
}

/// Creates a redb file with `count` copies of `row` in the fastest way that the library has: with its
/// default cache, in one transaction, and through a cursor at the end of the table.
pub fn redb_bulk_insert(path: &Path, count: u64, row: &[u8]) -> Result<(), redb::Error> {
    let database = redb::Database::create(path)?;
    let transaction = database.begin_write()?;
    let mut table = transaction.open_table(redb::TableDefinition::<u64, &[u8]>::new("logs"))?;
    let mut cursor = table.upper_bound_mut(Bound::<u64>::Unbounded)?;
    for index in 1..=count {
        cursor.insert_before(index, row)?;
    }
    cursor.close()?;
    drop(table);
    Ok(transaction.commit()?)
}

/// Reads the files at `path`, and returns the CRC-32 of all bytes.
pub fn read_and_crc(fs: &dyn Fs, path: &Path) -> Result<u32, IoError> {
    let mut hasher = crc32fast::Hasher::new();
    read_all(fs, path, &mut |chunk| {
        hasher.update(chunk);
        Ok(())
    })?;
    Ok(hasher.finalize())
}

/// The compressor for [`tar_and_compress`]: pigz if it is installed, else gzip.
pub fn compressor() -> &'static str {
    let has_pigz = Command::new("pigz")
        .arg("--version")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|status| status.success());
    if has_pigz { "pigz" } else { "gzip" }
}

/// Runs a shell command in `dir`. Each of `paths` lies in `dir`, and its name is in a variable.
pub fn run_shell(
    script: &str,
    dir: &Path,
    paths: &[(&str, Option<PathBuf>)],
) -> Result<(), IoError> {
    let names = paths.iter().filter_map(|(name, path)| Some((name, path.as_ref()?.file_name()?)));
    let mut command = Command::new("sh");
    command.args(["-c", script]).current_dir(dir).envs(names).stdout(Stdio::null());
    match command.status().map_err(io_error("run a baseline in", dir))? {
        status if status.success() => Ok(()),
        status => Err(io_error("run a baseline in", dir)(std::io::Error::other(format!(
            "{script}: {status}"
        )))),
    }
}

/// Packs `path` into `to` with the system `tar` and `compressor`.
pub fn tar_and_compress(path: &Path, to: &Path, compressor: &str) -> Result<(), IoError> {
    let parent = parent_of(path);
    let name = path.file_name().unwrap_or(path.as_os_str());
    let script = format!("tar -C \"$1\" -cf - \"$2\" | {compressor} -6 > \"$3\" && sync \"$3\"");
    let status = Command::new("sh")
        .args(["-c", &script, "sh"])
        .args([parent.as_os_str(), name, to.as_os_str()])
        .status()
        .map_err(io_error("run tar for", path))?;
    if status.success() {
        return Ok(());
    }
    Err(IoError::new("pack with tar", path, std::io::Error::other(status.to_string())))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::disallowed_methods)]

    use std::fs;

    use super::*;
    use raftlog_vfs::os::OsFs;

    fn names(dir: &Path) -> Vec<PathBuf> {
        OsFs.walk(dir, 10).expect("listed").into_iter().map(|(path, _)| path).collect()
    }

    #[test]
    fn a_copy_holds_every_byte_of_every_file_in_order() {
        let dir = tempfile::tempdir().expect("a directory");
        let source = dir.path().join("source");
        fs::create_dir(&source).expect("created");
        let large = vec![7; CHUNK_BYTES + 5];
        fs::write(source.join("a"), &large).expect("written");
        fs::write(source.join("b"), b"second").expect("written");
        let copy = dir.path().join("copy");
        copy_and_sync(&OsFs, &source, &copy).expect("copied");
        assert_eq!(fs::read(&copy).expect("there"), [large.as_slice(), b"second"].concat());
        assert!(copy_and_sync(&OsFs, &source, &copy).is_err(), "a copy replaces no file");
        let crc_of_copy = crc32fast::hash(&fs::read(&copy).expect("there"));
        assert_eq!(read_and_crc(&OsFs, &source).expect("read"), crc_of_copy);
    }

    #[test]
    fn preparing_leaves_no_files() {
        let dir = tempfile::tempdir().expect("a directory");
        for writing_bytes in [0, 1, 3 * CHUNK_BYTES as u64] {
            prepare_machine(&OsFs, &dir.path().join("scratch"), writing_bytes).expect("prepared");
            assert!(names(dir.path()).is_empty(), "something is left");
        }
    }
}
