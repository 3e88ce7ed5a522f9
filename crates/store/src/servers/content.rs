//! Recognises a file by its content: as one of a format, or as another file of a server.

use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, StoreError, io_error};
use crate::containers::etcd_snap;
use crate::formats::boltdb::has_buckets;
use crate::formats::content::{by_format, is_text, plain_content, with_start};
use crate::formats::driver::FileStart;
use crate::io::window::Source;
use crate::servers::snapshots::{META, STATE};
use crate::servers::{Recognised, all};
use raftlog_vfs::{Fs, OpenMode, parent_of};

pub(crate) use raftlog_store_core::formats::content::Content;

/// Reads the beginning of a file to recognise its content.
///
/// # Errors
/// Only when the file cannot be opened or read.
pub(crate) fn content(fs: &dyn Fs, path: &Path) -> Result<Content, StoreError> {
    with_start(fs, path, |start| match by_format(start)? {
        Some(found) => Ok(state_file(start, &found)?.unwrap_or(found)),
        None => without_format(start),
    })
}

fn without_format(start: &FileStart<'_>) -> Result<Content, StoreError> {
    let FileStart { fs, path, size_bytes, head } = *start;
    let plain = plain_content(head);
    if path.ends_with(STATE) && fs.metadata(&path.with_file_name(META)).is_ok() {
        return Ok(Content::Other(snapshot_state(fs, path)));
    }
    if matches!(plain, Content::Archive(_)) {
        return Ok(plain);
    }
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let source = Source { file: Arc::new(file), path: Arc::from(path), size_bytes };
    if let Some((index, term)) = etcd_snap::recognise(&source)? {
        let description =
            format!("an etcd snapshot up to entry {index} of term {term}, not its log");
        return Ok(Content::Other(description));
    }
    let has_key = |key: &&str| {
        let key = format!("\"{key}\"");
        head.windows(key.len()).any(|part| part == key.as_bytes())
    };
    let is_export = |(keys, _): &(&[&str], _)| {
        is_text(head) && head.starts_with(b"[") && keys.iter().all(has_key)
    };
    let export = all().filter_map(|server| server.files.export).find(is_export);
    Ok(export.map_or(plain, |(_, words)| Content::Other(words.to_owned())))
}

/// The file as the state of a server, if it is one. To its format it is `found`.
fn state_file(file: &FileStart<'_>, found: &Content) -> Result<Option<Content>, StoreError> {
    let is_like_log = matches!(found, Content::Store(Format::BoltDb, _));
    if !is_like_log && !matches!(found, Content::Other(_)) {
        return Ok(None);
    }
    let mut states: Vec<_> = all().filter_map(|server| server.files.state_file).collect();
    states.dedup_by_key(|state| state.name);
    for state in states {
        let log = parent_of(file.path).join(state.log);
        // A damaged file looks like a log, so its name and its place decide.
        let is_in_place =
            file.path.ends_with(state.name) && file.fs.metadata(parent_of(&log)).is_ok();
        if is_like_log && is_in_place || has_buckets(file, state.buckets)? {
            return Ok(Some(Content::State(state.words, log)));
        }
    }
    Ok(None)
}

/// Whether this is a leftover of an interrupted or failed run, judging by its name.
pub(crate) fn is_leftover(path: &Path) -> bool {
    let name = path.file_name().map(|name| name.to_string_lossy()).unwrap_or_default();
    let failed = name.rsplit_once(".failed").is_some_and(|(_, number)| {
        let number = number.strip_prefix('.').unwrap_or(number);
        number.bytes().all(|byte| byte.is_ascii_digit())
    });
    failed
        || [".partial", ".importing", ".shrink", ".broken"]
            .iter()
            .any(|suffix| name.ends_with(suffix))
        || replaced_log(path).is_some()
}

/// What this is, if by its name it is the log that a server has replaced by one in another format.
pub(crate) fn replaced_log(path: &Path) -> Option<&'static str> {
    let name = path.file_name()?.to_string_lossy();
    let mut known = super::all().filter_map(|server| server.files.replaced_log);
    known.find(|(part, _)| name.contains(part)).map(|(_, words)| words)
}

/// Describes the `state.bin` of a snapshot, with the commands that show what fills it.
fn snapshot_state(fs: &dyn Fs, path: &Path) -> String {
    let log = path.ancestors().nth(3).map(|raft| Recognised::around(fs, &raft.join("raft.db")));
    let owner = log.and_then(|log| log.server()).filter(|server| server.is_known);
    let viewers = all().filter(|server| owner.is_none_or(|owner| owner == *server));
    let viewers =
        viewers.filter_map(|it| Some(format!("`{}` for {}", it.operation.state_viewer?, it.name)));
    match viewers.collect::<Vec<_>>().join(" or ") {
        viewers if viewers.is_empty() => "the data of a snapshot, not a log".to_owned(),
        viewers => format!("the data of a snapshot, not a log; {viewers} shows its contents"),
    }
}
