//! Finds the deletions of Vault that take several entries: that of a mount, and that of a secret of KV
//! version 2. Values are encrypted, so only keys, sizes and times show them.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use std::collections::BTreeMap;

use super::skip::operations;
use crate::servers::undo::Deletion;
use raftlog_model::{Entry, EntryKind, LogIndex};

/// The keys of the lists of mounts.
const LISTS: [&str; 4] = ["core/mounts", "core/local-mounts", "core/auth", "core/local-auth"];
/// A list is compressed. Without one mount, which has two random UUIDs, it is shorter by more than this.
const MOUNT_BYTES_MIN: u64 = 24;
/// The writes of one request are not further apart. Times are compared in whole seconds.
const REQUEST_SECONDS_MAX: u64 = 1;
/// No server has so many mounts of KV version 2, but a damaged log may seem to.
const MOUNTS_MAX: usize = 100_000;

/// One put or delete.
struct Write<'w> {
    index: LogIndex,
    unix_seconds: Option<i64>,
    key: &'w str,
    is_delete: bool,
    value_bytes: u64,
}

impl Write<'_> {
    /// The mount's folder and the rest of the key, if the key belongs to a mount.
    fn in_mount(&self) -> Option<(&str, &str)> {
        let below = self.key.strip_prefix("logical/").or(self.key.strip_prefix("auth/"))?;
        below.split_once('/')
    }
}

/// The deletions that have begun before `cut`, and have not ended before it.
pub(super) fn deletions(entries: &mut dyn Iterator<Item = Entry>, cut: LogIndex) -> Vec<Deletion> {
    let (mut mounts, mut secrets) = (Mounts::default(), Secrets::default());
    for entry in entries.filter(|it| it.kind == EntryKind::Command) {
        if entry.index >= cut && mounts.lists.is_empty() && secrets.mounts.is_empty() {
            break;
        }
        for operation in operations(entry.payload_bytes()).unwrap_or_default() {
            let write = Write {
                index: entry.index,
                unix_seconds: entry.extra.appended_at.instant().map(|it| it.unix_seconds),
                key: operation["key"].as_str().unwrap_or_default(),
                is_delete: operation["op"] == "delete",
                value_bytes: operation["value_bytes"].as_u64().unwrap_or_default(),
            };
            mounts.add(&write, cut);
            secrets.add(&write, cut);
        }
    }
    // A mount takes its secrets with it, and its deletion begins earlier.
    let of_mounts = mounts.into_deletions();
    if of_mounts.is_empty() { secrets.found } else { of_mounts }
}

fn deletion(what: &str, begins: LogIndex) -> Deletion {
    Deletion { begins, what: what.to_owned(), scope: None, has_changed: false }
}

/// A mount is disabled in three steps: its list is written with the mount marked as tainted, its keys are
/// deleted, and the list is written without it.
#[derive(Default)]
struct Mounts {
    /// The last write of each list before the cut, until the list is written again.
    lists: BTreeMap<&'static str, List>,
    last_delete: Option<LogIndex>,
    found: Vec<Deletion>,
}

struct List {
    written: LogIndex,
    bytes: u64,
    has_new_mount: bool,
    sequel: Sequel,
}

/// What was written in mounts after a list.
enum Sequel {
    Nothing,
    DeletesIn(String),
    Other,
}

impl Mounts {
    fn add(&mut self, write: &Write<'_>, cut: LogIndex) {
        if let Some((mount, _)) = write.in_mount() {
            self.last_delete = if write.is_delete { Some(write.index) } else { self.last_delete };
            for list in self.lists.values_mut() {
                match &list.sequel {
                    Sequel::Nothing if write.is_delete => {
                        list.sequel = Sequel::DeletesIn(mount.to_owned());
                    }
                    Sequel::DeletesIn(same) if write.is_delete && same == mount => {}
                    _ => list.sequel = Sequel::Other,
                }
            }
        }
        let Some(key) = LISTS.into_iter().find(|key| *key == write.key) else { return };
        let (earlier, bytes) = (self.lists.remove(key), write.value_bytes);
        if write.index < cut {
            let has_new_mount =
                earlier.is_some_and(|it| bytes.saturating_sub(it.bytes) >= MOUNT_BYTES_MIN);
            let list = List { written: write.index, bytes, has_new_mount, sequel: Sequel::Nothing };
            self.lists.insert(key, list);
        } else if let Some(earlier) = earlier {
            let has_lost_mount = earlier.bytes.saturating_sub(bytes) >= MOUNT_BYTES_MIN;
            if has_lost_mount && self.last_delete > Some(earlier.written) {
                self.found.push(deletion("a mount", earlier.written));
            }
        }
    }

    /// If the server was stopped in time, the third step is missing. A mount that was only tuned looks the
    /// same then.
    fn into_deletions(mut self) -> Vec<Deletion> {
        let may_be_tainted =
            |it: &&List| !it.has_new_mount && matches!(it.sequel, Sequel::DeletesIn(_));
        let unfinished = self.lists.values().filter(may_be_tainted).map(|it| it.written).max();
        self.found.extend(unfinished.map(|begins| deletion("what may be a whole mount", begins)));
        self.found
    }
}

/// A secret of KV version 2 is deleted in two steps: first its versions, and then its metadata.
#[derive(Default)]
struct Secrets {
    /// The last step in each mount before the cut, as long as it can still matter.
    mounts: BTreeMap<String, Step>,
    found: Vec<Deletion>,
}

#[derive(Clone, Copy)]
enum Step {
    /// The same request may go on to delete old versions, while the secret stays.
    WroteMetadata {
        unix_seconds: Option<i64>,
    },
    DeletesVersions {
        begins: LogIndex,
    },
}

impl Secrets {
    fn add(&mut self, write: &Write<'_>, cut: LogIndex) {
        let Some((mount, rest)) = write.in_mount() else { return };
        let folder = rest.split('/').nth(1).unwrap_or_default();
        let is_same_request = |earlier: Option<i64>| {
            let times = earlier.zip(write.unix_seconds);
            times.is_some_and(|(earlier, now)| earlier.abs_diff(now) <= REQUEST_SECONDS_MAX)
        };
        let is_before_cut = write.index < cut;
        let step = match (self.mounts.remove(mount), write.is_delete, folder) {
            (Some(Step::DeletesVersions { begins }), true, "metadata") if !is_before_cut => {
                return self.found.push(deletion("a secret", begins));
            }
            (Some(step @ Step::DeletesVersions { .. }), true, "versions") => step,
            _ if !is_before_cut => return,
            (Some(step @ Step::WroteMetadata { unix_seconds }), true, "versions")
                if is_same_request(unix_seconds) =>
            {
                step
            }
            (_, true, "versions") => Step::DeletesVersions { begins: write.index },
            (_, false, "metadata") => Step::WroteMetadata { unix_seconds: write.unix_seconds },
            _ => return,
        };
        if self.mounts.len() < MOUNTS_MAX {
            self.mounts.insert(mount.to_owned(), step);
        }
    }
}
