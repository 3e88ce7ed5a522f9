//! Recognises, opens and creates raft-boltdb files. Programs also keep other data in BoltDB files,
//! so a file is identified by its bucket names.

use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, Profile, SinkOptions, Store, StoreError, io_error};
use crate::containers::bolt::BoltLinks;
use crate::containers::bolt::{
    Bucket, Pages, Root, buckets_including, has_pages, is_little_endian, read_metas,
};
use crate::containers::btree::Catcher;
use crate::formats::boltdb::{
    BoltDbSalvage, BoltDbSink, BoltDbStore, CONF, LOGS, PROFILE, has_similar_bucket,
};
use crate::formats::content::Content;
use crate::formats::driver::{Driver, FileStart, Opening, Writing};
use crate::formats::etcd_wal::is_etcd_database;
use crate::salvage::Salvage;
use crate::target::{LogSink, Target};
use raftlog_vfs::OpenMode;

/// Maximum number of buckets that a message names.
const NAMES_MAX: usize = 16;

pub(crate) struct BoltDbDriver;

impl Driver for BoltDbDriver {
    fn format(&self) -> Format {
        Format::BoltDb
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        recognise(file)
    }

    fn writing(&self, file: &FileStart<'_>) -> Option<Writing> {
        let links = BoltLinks::of(file.head)?;
        let metas_bytes = usize::try_from(2 * links.0).ok()?;
        Some(Writing::Tree(Box::new(Catcher::new(links)), metas_bytes))
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let lock = opening.lock(opening.store)?;
        let mut store = BoltDbStore::open(opening.fs.as_ref(), opening.store, lock)?;
        if let Some(path) = &opening.stable_file {
            store.take_state_from(opening.fs.as_ref(), path, opening.lock(path)?)?;
            opening.evidence.push(format!("term and vote are in {}", path.display()));
        }
        opening.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let lock = opening.lock(opening.store)?;
        Ok(Box::new(BoltDbSalvage::open_mended(opening.fs, opening.store, lock)?))
    }

    fn create_sink(
        &self,
        target: Target,
        options: &SinkOptions,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        Ok(Box::new(BoltDbSink::create(target, options.page_bytes)?))
    }
}

/// Recognises a BoltDB file by its bucket names. A damaged file is treated as a Raft log.
fn recognise(start: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
    let FileStart { fs, path, size_bytes, head, .. } = *start;
    let is_little_endian = is_little_endian(head);
    if is_little_endian == Some(false) {
        let words = "a BoltDB file written on a big-endian machine".to_owned();
        return Ok(Some(Content::Unreadable(Format::BoltDb, words)));
    }
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let name: Arc<Path> = Arc::from(path);
    let meta = match read_metas(file.as_ref(), &name, size_bytes) {
        Ok(metas) => metas.used,
        Err(StoreError::Fault(_)) if is_little_endian.is_some() => {
            let words = "BoltDB's magic number, but no intact meta page".to_owned();
            return Ok(Some(Content::Store(Format::BoltDb, words)));
        }
        Err(StoreError::Fault(_)) if has_pages(file.as_ref(), path, size_bytes)? => {
            let words = "BoltDB pages without a meta page".to_owned();
            return Ok(Some(Content::Store(Format::BoltDb, words)));
        }
        Err(StoreError::Fault(_)) => return Ok(None),
        Err(error) => return Err(error),
    };
    let pages = Pages::new(file, name, size_bytes, &meta);
    let (list, faults) = buckets_including(&pages, Root::Page(meta.root), &[LOGS, CONF])?;
    let has = |name: &[u8]| list.iter().any(|bucket| bucket.name == name);
    let words =
        format!("BoltDB meta page with page size {}, {}", meta.page_bytes, bucket_names(&list));
    Ok(Some(if has(b"wal-meta") && has(b"stable") {
        Content::Part(Format::RaftWal, words)
    } else if has_similar_bucket(&list, LOGS) && has_similar_bucket(&list, CONF) {
        Content::Store(Format::BoltDb, words)
    } else if is_etcd_database(&pages, &list)? {
        Content::Archive(describe_etcd_store(size_bytes).to_owned())
    } else if !faults.is_empty() {
        Content::Store(Format::BoltDb, words)
    } else {
        Content::Other(format!("a BoltDB file without a Raft log ({})", bucket_names(&list)))
    }))
}

/// `etcdctl snapshot save` appends a SHA-256 to the pages of the store. etcd's own test for it is the
/// size of the file.
fn describe_etcd_store(size_bytes: u64) -> &'static str {
    const SECTOR_BYTES: u64 = 512;
    const SHA256_BYTES: u64 = 32;
    match size_bytes % SECTOR_BYTES {
        SHA256_BYTES => "etcd's key-value store, as saved by `etcdctl snapshot save`",
        _ => "the key-value store of an etcd member",
    }
}

fn bucket_names(buckets: &[Bucket]) -> String {
    if buckets.is_empty() {
        return "no buckets".to_owned();
    }
    let names = buckets.iter().take(NAMES_MAX).map(|one| one.name.escape_ascii().to_string());
    format!("buckets {}", names.collect::<Vec<_>>().join(", "))
}

/// Whether `file` is a BoltDB file with all these buckets.
pub(crate) fn has_buckets(file: &FileStart<'_>, names: &[&[u8]]) -> Result<bool, StoreError> {
    let FileStart { fs, path, size_bytes, head } = *file;
    // Either meta page is enough, so the first may lack its magic number.
    if is_little_endian(head) == Some(false) {
        return Ok(false);
    }
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let meta = match read_metas(file.as_ref(), &Arc::from(path), size_bytes) {
        Ok(metas) => metas.used,
        Err(StoreError::Fault(_)) => return Ok(false),
        Err(error) => return Err(error),
    };
    let pages = Pages::new(file, Arc::from(path), size_bytes, &meta);
    let (list, _) = buckets_including(&pages, Root::Page(meta.root), &[LOGS, CONF])?;
    Ok(names.iter().all(|name| list.iter().any(|bucket| bucket.name == *name)))
}
