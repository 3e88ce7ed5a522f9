//! The fuzzer's helper commands. The environment variable `FUZZ_TOOL` chooses one:
//!
//! - `seeds FIXTURES CORPUS` builds the seed corpus of each target from the stores in a directory.
//! - `export INPUT DIR` writes out an input's files so that raftlog can open them.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::opening::open;
use raftlog::backup::{self, BackupOptions, Compression, Destination};
use raftlog::event::Unobserved;
use raftlog::model::IndexRange;
use raftlog::store::codec::ValueCodec;
use raftlog::store::{Format, OpenOptions};
use raftlog::vfs::Fs;
use raftlog::vfs::sim::SimClock;

use crate::input::{FILES_BYTES_MAX, Input};
use crate::{checksums, drive, target};

/// Maximum size of a corpus input.
const INPUT_BYTES_MAX: usize = 100_000;

/// The file name given to a single-file store.
const STORE_NAME: &str = "store";

/// If `FUZZ_TOOL` is set, runs that tool and exits.
pub fn run_if_asked() {
    let Ok(tool) = std::env::var("FUZZ_TOOL") else { return };
    let args: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    match (tool.as_str(), args.as_slice()) {
        ("seeds", [fixtures, corpus]) => make_seeds(fixtures, corpus),
        ("export", [input, dir]) => export(input, dir),
        _ => panic!("FUZZ_TOOL=seeds FIXTURES CORPUS, or FUZZ_TOOL=export INPUT DIR"),
    }
    std::process::exit(0);
}

/// Adds an input to the corpus of a target, unless it is too large.
fn save_input(corpus: &Path, target: &str, name: &str, bytes: &[u8]) {
    if bytes.len() <= INPUT_BYTES_MAX {
        let dir = corpus.join(target);
        std::fs::create_dir_all(&dir).expect("a corpus");
        std::fs::write(dir.join(name), bytes).expect("an input");
    }
}

/// Makes a corpus for each target from every store below `fixtures`.
fn make_seeds(fixtures: &Path, corpus: &Path) {
    let mut waiting = vec![fixtures.to_owned()];
    while let Some(path) = waiting.pop() {
        if path.is_dir() {
            let names = std::fs::read_dir(&path).expect("fixtures").flatten();
            waiting.extend(names.map(|name| name.path()));
            continue;
        }
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        for (n, input) in possible_stores(unpack(&path)).into_iter().enumerate() {
            add_store(corpus, &format!("{name}-{n}"), &input);
            for (target, seed) in crate::keys::seeds(&input) {
                save_input(corpus, target, &format!("{name}-{n}"), &seed.encode());
            }
        }
    }
}

/// Returns the files in a `.tar.gz`. Any other file is returned as a single file, and is
/// decompressed first if it is gzipped.
fn unpack(path: &Path) -> Vec<(String, Vec<u8>)> {
    const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
    let bytes = std::fs::read(path).expect("a fixture");
    if !bytes.starts_with(&GZIP_MAGIC) {
        return vec![(STORE_NAME.to_owned(), bytes)];
    }
    let inflated = flate2::read::MultiGzDecoder::new(&bytes[..]);
    if !path.to_string_lossy().ends_with(".tar.gz") {
        return vec![(STORE_NAME.to_owned(), shortened(inflated))];
    }
    let mut archive = tar::Archive::new(inflated);
    let members = archive.entries().expect("members").flatten();
    let files = members.filter(|member| !member.header().entry_type().is_dir());
    let named = files.filter_map(|file| {
        let name = file.path().ok()?.to_str()?.to_owned();
        Some((name, shortened(file)))
    });
    named.collect()
}

/// The content of a file. One that is too large for an input loses most of the zeros at its end,
/// which Dgraph and etcd reserve for later entries.
fn shortened(file: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    let _may_be_truncated = file.take(FILES_BYTES_MAX as u64 + 1).read_to_end(&mut bytes);
    if bytes.len() > FILES_BYTES_MAX {
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        bytes.truncate(used.next_multiple_of(4096) + 4096);
    }
    bytes
}

/// Returns an input for each candidate store in `files`: every directory tree, and every file on
/// its own.
fn possible_stores(files: Vec<(String, Vec<u8>)>) -> Vec<Input> {
    let dirs: BTreeSet<PathBuf> = files
        .iter()
        .flat_map(|(name, _)| Path::new(name).ancestors().skip(1).map(Path::to_owned))
        .collect();
    let dir_input = |dir: &PathBuf| {
        let file_below = |(name, bytes): &(String, Vec<u8>)| {
            let name = Path::new(name).strip_prefix(dir).ok()?.to_str()?.to_owned();
            Some((name, bytes.clone()))
        };
        let files = files.iter().filter_map(file_below).collect();
        Input { fix_checksums: true, store_path: String::new(), files }
    };
    let file_input = |(_, bytes): &(String, Vec<u8>)| Input {
        fix_checksums: true,
        store_path: STORE_NAME.to_owned(),
        files: vec![(STORE_NAME.to_owned(), bytes.clone())],
    };
    let mut inputs: Vec<Input> = dirs.iter().map(dir_input).collect();
    inputs.extend(files.iter().map(file_input));
    inputs.retain(|input| {
        input.files.iter().map(|(_, bytes)| bytes.len()).sum::<usize>() <= FILES_BYTES_MAX
    });
    inputs
}

/// Adds a store to its format's corpus, and converted copies to the corpora of other formats. Its
/// entries seed the `payload` and `values` corpora. A whole data directory is instead added to the
/// `beside` corpus, and a backup of it to the `archive` corpus. Does nothing if `input` is not a
/// store.
fn add_store(corpus: &Path, name: &str, input: &Input) {
    let Some(fs) = drive::create_files(input) else { return };
    let path = Path::new(drive::ROOT).join(&input.store_path);
    let Ok(opened) = open(&fs, &SimClock::new(), &path, &OpenOptions::default()) else { return };
    let format = opened.store.format();
    let is_data_dir = opened.description.store != path;
    let target = if is_data_dir { "beside" } else { format.as_str() };
    save_input(corpus, target, name, &input.encode());
    if let Some(summary) = crate::summary::of(&fs, &path) {
        save_input(corpus, "summary", name, summary.as_bytes());
    }
    if is_data_dir {
        return add_backup(corpus, name, &fs, &path);
    }
    for group in opened.store.groups().unwrap_or_default() {
        let Ok(entries) = opened.store.entries(&group, IndexRange::ALL) else { continue };
        for entry in entries.flatten().map(|located| located.entry).take(8) {
            let name = format!("{name}-{}", entry.index);
            save_input(corpus, "payload", &name, entry.payload_bytes());
            for &codec in ValueCodec::IN_REDB {
                // The `values` target reads the entry index from the first two bytes.
                let mut value = (entry.index.0 as u16).to_le_bytes().to_vec();
                if codec.encode(&entry, &mut value).is_ok() {
                    save_input(corpus, "values", &format!("{name}-{}", codec.as_str()), &value);
                }
            }
        }
    }
    let out_dir = Path::new("/out");
    if fs.create_dir(out_dir).is_err() && fs.metadata(out_dir).is_err() {
        return;
    }
    for to in [Format::FastLog, Format::RaftWal, Format::RaftFastlog, Format::BoltDb] {
        let out = out_dir.join(to.as_str());
        if drive::migrate_to(&fs, &opened, to, &out).is_ok() {
            let mut files = drive::read_files(fs.as_ref(), &out);
            let is_file = files.len() == 1 && files[0].0 == to.as_str();
            let store_path = if is_file { STORE_NAME.to_owned() } else { String::new() };
            if is_file {
                files[0].0.clone_from(&store_path);
            }
            let input = Input { fix_checksums: true, store_path, files };
            save_input(corpus, to.as_str(), &format!("{name}-made"), &input.encode());
        }
    }
}

/// Backs up a data directory, and adds the backup's files to the `archive` corpus.
fn add_backup(corpus: &Path, name: &str, fs: &Arc<dyn Fs>, path: &Path) {
    let out = Path::new("/backup.tar.gz");
    let options = BackupOptions {
        open: OpenOptions::default(),
        compression: Compression::new(1).expect("a level"),
        created_unix_s: 0,
        replace_partial: true,
    };
    let clock = SimClock::new();
    let destination = Destination::File(out.to_owned());
    if backup::Request::new(options).run(fs, &clock, path, destination, &mut Unobserved).is_err() {
        return;
    }
    let Some((_, bytes)) = drive::read_files(fs.as_ref(), out).pop() else { return };
    let mut inflated = Vec::new();
    flate2::read::MultiGzDecoder::new(&bytes[..]).read_to_end(&mut inflated).expect("gzip");
    let mut archive = tar::Archive::new(&inflated[..]);
    let mut files = Vec::new();
    for mut member in archive.entries().expect("members").flatten() {
        let name = member.path().expect("a name").to_string_lossy().into_owned();
        let mut bytes = Vec::new();
        member.read_to_end(&mut bytes).expect("a member");
        files.push((name, bytes));
    }
    let input = Input { fix_checksums: true, store_path: String::new(), files };
    save_input(corpus, "archive", name, &input.encode());
}

/// Writes out an input's files as raftlog sees them during fuzzing, with checksums corrected.
fn export(input: &Path, dir: &Path) {
    let mut input = Input::decode(&std::fs::read(input).expect("an input")).expect("files");
    if target() == "archive" {
        let archive = crate::archive::build(&input).unwrap_or_else(|| input.files[0].1.clone());
        input.files = vec![("backup.tar.gz".to_owned(), archive)];
    } else if input.fix_checksums {
        checksums::fix(target(), &mut input);
    }
    for (name, bytes) in &input.files {
        let path = dir.join(name);
        std::fs::create_dir_all(path.parent().unwrap_or(dir)).expect("a directory");
        std::fs::write(path, bytes).expect("a file");
    }
}
