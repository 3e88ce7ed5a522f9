//! Lists the files of a RocksDB database: tables, write-ahead logs, and the MANIFEST and OPTIONS
//! files. An OPTIONS file holds the database settings. `LOG` is RocksDB's info log, a text file
//! with diagnostic messages.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use crate::api::{StoreError, StoreFile, io_error};
use crate::containers::rocksdb::manifest::{CURRENT, MANIFEST, Manifest};
use crate::io::files::bytes_at;
use raftlog_vfs::{FileKind, Fs};

/// File name prefix of OPTIONS files.
const OPTIONS: &str = "OPTIONS-";
/// Maximum number of bytes that are read from an OPTIONS file. Each column family takes a few KiB
/// of the file.
const OPTIONS_BYTES_MAX: usize = 4 << 20;
/// File name prefix of the current and older info logs.
const INFO_LOG: &str = "LOG";
/// Maximum number of bytes that are read from an info log. The messages about column families are
/// near its beginning.
const INFO_LOG_BYTES_MAX: usize = 1 << 20;

pub struct Files {
    pub dir: PathBuf,
    pub logs: BTreeMap<u64, PathBuf>,
    pub tables: BTreeMap<u64, PathBuf>,
    /// All MANIFEST files by number. The last one is the newest.
    pub manifests: BTreeMap<u64, PathBuf>,
    /// The newest OPTIONS file.
    options: Option<PathBuf>,
    /// The directory of the write-ahead logs, as the OPTIONS file names it. Only set if `dir` has
    /// no write-ahead logs.
    pub log_dir: Option<LogDir>,
    /// Files that belong to the database.
    pub live: Vec<StoreFile>,
    /// Files that the server will delete when it next starts.
    pub leftovers: Vec<StoreFile>,
}

/// A separate directory for the database's write-ahead logs, set by RocksDB's `wal_dir` option.
pub enum LogDir {
    /// The directory has logs, and they are used.
    Used(PathBuf),
    /// The directory is missing or has no logs.
    Empty(PathBuf),
    /// The directory holds another database. This happens with a copied database, whose OPTIONS
    /// file still names the original.
    OtherDatabase(PathBuf),
}

/// Parses the number in a table or log file name.
fn number_in_name(path: &Path, suffixes: &[&str]) -> Option<u64> {
    let suffix = path.extension()?.to_str()?;
    let name = path.file_stem()?.to_str()?;
    let is_number = name.bytes().all(|byte| byte.is_ascii_digit());
    (is_number && suffixes.contains(&suffix)).then(|| name.parse().ok()).flatten()
}

fn may_be_needed(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    number_in_name(path, &["log", "sst", "ldb", "blob"]).is_some()
        || [CURRENT, MANIFEST, OPTIONS].iter().any(|own| name.starts_with(own))
}

/// Whether RocksDB gives one of its files the name of `path`.
pub fn has_own_name(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    may_be_needed(path)
        || ["IDENTITY", "LOCK", INFO_LOG].contains(&name.as_ref())
        || name.starts_with("LOG.old.")
}

impl Files {
    /// Lists `dir`, and also the log directory if it is separate.
    pub fn list(fs: &dyn Fs, dir: &Path) -> Result<Files, StoreError> {
        let (mut live, mut options) = (Vec::new(), None);
        let (mut logs, mut tables, mut manifests) =
            <(BTreeMap<_, _>, BTreeMap<_, _>, BTreeMap<_, _>)>::default();
        let names = match fs.list(dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            names => names.map_err(io_error("list", dir))?,
        };
        for path in names {
            let found = match fs.metadata(&path) {
                // Such a broken link does not keep RocksDB from opening the database.
                Err(_) if !may_be_needed(&path) && fs.read_link(&path).is_ok() => continue,
                found => found.map_err(io_error("access", &path))?,
            };
            if found.kind != FileKind::File {
                continue;
            }
            if let Some(number) = number_in_name(&path, &["log"]) {
                logs.insert(number, path.clone());
            }
            if let Some(number) = number_in_name(&path, &["sst", "ldb"]) {
                tables.insert(number, path.clone());
            }
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let numbered = |prefix: &str| {
                let number = name.strip_prefix(prefix)?.parse::<u64>().ok()?;
                Some((number, path.clone()))
            };
            manifests.extend(numbered(MANIFEST));
            options = numbered(OPTIONS).max(options);
            live.push(StoreFile { path, size_bytes: found.size_bytes });
        }
        let options = options.map(|(_, path)| path);
        let (log_dir, leftovers, dir) = (None, Vec::new(), dir.to_owned());
        let mut files = Files { dir, logs, tables, manifests, options, log_dir, live, leftovers };
        if files.logs.is_empty() {
            files.read_log_dir(fs)?;
        }
        Ok(files)
    }

    /// The size of a file that was listed.
    pub fn size_of(&self, path: &Path) -> Option<u64> {
        self.live.iter().find(|file| file.path == path).map(|file| file.size_bytes)
    }

    /// Whether the directory has no database files at all. RocksDB then creates a new database.
    pub fn has_no_database(&self) -> bool {
        let is_current = |file: &StoreFile| file.path.ends_with(CURRENT);
        let has_data = !self.logs.is_empty() || !self.tables.is_empty();
        !has_data && self.manifests.is_empty() && !self.live.iter().any(is_current)
    }

    /// Lists the logs in the `wal_dir` given by the OPTIONS file.
    fn read_log_dir(&mut self, fs: &dyn Fs) -> Result<(), StoreError> {
        let options = self.options_text(fs)?;
        let dir = options.lines().find_map(|line| line.trim().strip_prefix("wal_dir="));
        let dir = dir.filter(|dir| !dir.is_empty()).map(PathBuf::from);
        let Some(dir) = dir.filter(|dir| *dir != self.dir) else { return Ok(()) };
        let names = fs.list(&dir).unwrap_or_default();
        let has_log = names.iter().any(|path| number_in_name(path, &["log"]).is_some());
        if has_log && names.iter().any(|path| path.ends_with(CURRENT)) {
            self.log_dir = Some(LogDir::OtherDatabase(dir));
            return Ok(());
        }
        for path in names {
            let Ok(found) = fs.metadata(&path) else { continue };
            if let (Some(number), FileKind::File) = (number_in_name(&path, &["log"]), found.kind) {
                self.live.push(StoreFile { path: path.clone(), size_bytes: found.size_bytes });
                self.logs.insert(number, path);
            }
        }
        self.log_dir =
            Some(if self.logs.is_empty() { LogDir::Empty(dir) } else { LogDir::Used(dir) });
        Ok(())
    }

    fn options_text(&self, fs: &dyn Fs) -> Result<String, StoreError> {
        let Some(path) = &self.options else { return Ok(String::new()) };
        let bytes = bytes_at(fs, path, 0, OPTIONS_BYTES_MAX)?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// The numbers and names of the column families in RocksDB's info logs, including dropped ones.
    /// The relevant lines look like `Column family [logs] (ID 1)`. A file that cannot be read is
    /// skipped, because the database does not need it.
    pub fn families_in_info_logs(&self, fs: &dyn Fs) -> BTreeMap<u32, String> {
        let family = |line: &str| {
            // Both `Column family` and `column family` occur.
            let (name, rest) = line.split_once("olumn family [")?.1.split_once("] (ID ")?;
            Some((rest.split_once(')')?.0.parse::<u32>().ok()?, name.to_owned()))
        };
        let mut found = BTreeMap::new();
        for StoreFile { path, .. } in &self.live {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if name.starts_with(INFO_LOG) {
                let bytes = bytes_at(fs, path, 0, INFO_LOG_BYTES_MAX).ok().flatten();
                let bytes = bytes.unwrap_or_default();
                found.extend(String::from_utf8_lossy(&bytes).lines().filter_map(family));
            }
        }
        found
    }

    /// The column families in the OPTIONS file, in the order in which they were created.
    pub fn family_names(&self, fs: &dyn Fs) -> Result<Vec<String>, StoreError> {
        let name = |line: &str| {
            let name = line.trim().strip_prefix("[CFOptions \"")?.strip_suffix("\"]")?;
            Some(name.to_owned())
        };
        Ok(self.options_text(fs)?.lines().filter_map(name).collect())
    }

    /// The path of a table. If the table's file is missing, this is the path that it would usually
    /// have.
    pub fn table(&self, number: u64) -> PathBuf {
        let usual = || self.dir.join(format!("{number:06}.sst"));
        self.tables.get(&number).cloned().unwrap_or_else(usual)
    }

    /// Moves files from `live` to `leftovers` if the server would delete them at startup: tables
    /// that the MANIFEST does not list, logs with a number below `log_number`, and other MANIFEST
    /// files.
    pub fn retain_live(&mut self, manifest: &Manifest, log_number: u64) {
        let is_listed =
            |number| manifest.families.values().any(|family| family.tables.contains_key(&number));
        let is_leftover = |file: &StoreFile| {
            let name = file.path.file_name().unwrap_or_default().to_string_lossy();
            number_in_name(&file.path, &["sst", "ldb"]).is_some_and(|number| !is_listed(number))
                || number_in_name(&file.path, &["log"]).is_some_and(|number| number < log_number)
                || name.starts_with(MANIFEST) && *file.path != *manifest.path
        };
        let (leftovers, live) = std::mem::take(&mut self.live).into_iter().partition(is_leftover);
        (self.leftovers, self.live) = (leftovers, live);
    }
}
