//! Dkron's list of jobs: the only state machine that raftlog imitates. It follows `dkron/store.go`.
//!
//! A snapshot is a list of `set` commands in the Redis protocol. The key of a job is `jobs:NAME`, and
//! its value is its protobuf message as JSON, which is not the JSON of the API.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::api::{Entries, StoreError};
use crate::io::window::{Source, Window};
use crate::servers::decoders::{DKRON, Values};
pub use crate::servers::state_machine::RowVisitor;
use crate::servers::state_machine::StateMachine;
use raftlog_model::{Entry, EntryKind};

/// What stands before the name of a job in its key.
pub const KEY_PREFIX: &str = "jobs:";
/// A longer line of a snapshot is damage.
const LINE_BYTES_MAX: usize = 64 << 20;
const READ_BYTES: usize = 256 << 10;

/// So many entries are tried to find out whether a log is Dkron's.
const PROBED_ENTRIES: usize = 64;
/// Damage may have hit some of them. From one in eight on, they are taken for another program's.
const FOREIGN_ENTRIES_MIN: usize = PROBED_ENTRIES / 8;

pub(super) static STATE_MACHINE: StateMachine = StateMachine {
    rows,
    name_in_key: |key| key.strip_prefix(KEY_PREFIX),
    item_in_row: from_snapshot,
    parent_of: |job| job["parent_job"].as_str(),
    is_own_log,
};

/// Whether the first commands of a log make some jobs.
fn is_own_log(entries: Entries<'_>) -> bool {
    let (mut jobs, mut foreign) = (Jobs::default(), 0);
    for located in entries.take(PROBED_ENTRIES).flatten() {
        foreign += usize::from(!jobs.apply(&located.entry));
    }
    let is_job = |job: &Value| job["executor"].is_string() || job["schedule"].is_string();
    foreign < FOREIGN_ENTRIES_MIN && jobs.into_list().0.iter().any(is_job)
}

/// Calls `visit` with each row in a snapshot's `state`. Damage costs only the rows that it touches.
///
/// # Errors
/// When the file cannot be read, and `Stopped` after a `Break`.
pub fn rows(state: &Source, visit: &mut RowVisitor<'_>) -> Result<(), StoreError> {
    let (mut window, mut at) = (Window::new(state), 0);
    // The lines since `set`: a length, the key, a length and the value. JSON has no line breaks.
    let (mut line, mut key, mut position) = (Vec::new(), String::new(), None);
    while at < state.size_bytes {
        let left = usize::try_from(state.size_bytes - at).unwrap_or(usize::MAX);
        let bytes = window.at(at, left.min(READ_BYTES))?;
        at += (bytes.len() as u64).max(1);
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            line.extend_from_slice(piece.get(..LINE_BYTES_MAX - line.len()).unwrap_or(piece));
            if !piece.ends_with(b"\n") {
                continue;
            }
            position = if line == b"set\r\n" {
                Some(0)
            } else {
                position.map(|it: u8| it.saturating_add(1))
            };
            match position {
                Some(2) => key = String::from_utf8_lossy(line.trim_ascii_end()).into_owned(),
                Some(4) if visit(&key, line.trim_ascii_end(), at).is_break() => {
                    return Err(StoreError::Stopped);
                }
                _ => {}
            }
            line.clear();
        }
    }
    Ok(())
}

/// A job of a snapshot in the form of the API.
pub fn from_snapshot(value: &[u8]) -> Option<Value> {
    let mut job: Map<String, Value> = serde_json::from_slice(value).ok()?;
    for (name, value) in &mut job {
        match name.as_str() {
            "next" => *value = time(value),
            "last_success" | "last_error" | "expires_at" | "starts_at" => {
                *value =
                    if value["has_value"] == true { time(&value["time"]) } else { Value::Null };
            }
            "processors" => {
                let all = value.as_object_mut().into_iter().flat_map(Map::values_mut);
                all.for_each(|one| *one = one.get("config").cloned().unwrap_or_else(|| json!({})));
            }
            _ => {}
        }
    }
    job.contains_key("name").then(|| job.into())
}

/// Null for Go's zero time.
fn time(message: &Value) -> Value {
    let nanos = message["nanos"].as_i64().and_then(|it| i32::try_from(it).ok()).unwrap_or_default();
    let seconds = message["seconds"].as_i64().filter(|seconds| *seconds > 0);
    seconds.and_then(|it| jiff::Timestamp::new(it, nanos).ok()).map(|it| it.to_string()).into()
}

/// The jobs after some entry, by name.
#[derive(Default)]
pub struct Jobs {
    jobs: BTreeMap<String, Value>,
    /// How many jobs have each name as their parent.
    children: BTreeMap<String, u64>,
    /// Whether earlier writes may be missing, so that a missing parent proves nothing.
    pub is_partial: bool,
}

impl Jobs {
    /// The job with this name.
    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.jobs.get(name)
    }

    /// Takes a row of a snapshot. Returns false if it is a job that does not decode.
    pub fn load(&mut self, key: &str, value: &[u8]) -> bool {
        !key.starts_with(KEY_PREFIX) || from_snapshot(value).map(|job| self.put(job)).is_some()
    }

    /// Returns false if the entry is a command about jobs that does not decode.
    pub fn apply(&mut self, entry: &Entry) -> bool {
        let payload = entry.payload_bytes();
        if entry.kind != EntryKind::Command || !matches!(payload.first(), Some(0 | 1 | 3 | 4)) {
            return DKRON
                .is_broken
                .is_none_or(|it| entry.kind != EntryKind::Command || !it(payload));
        }
        let Some(mut command) = (DKRON.command)(payload, Values::Shown) else { return false };
        let job = command.get_mut("job").map(Value::take);
        match (job, command["job_name"].as_str()) {
            (Some(job), _) if job["name"].is_string() => self.set(job),
            (Some(_), _) => return false,
            (_, Some(name)) if command["command"] == "DeleteExecutions" => self.reset(name),
            // A job on which others depend stays.
            (_, Some(name)) if self.children.get(name).is_none_or(|count| *count == 0) => {
                drop(self.take(name))
            }
            (_, Some(_)) => {}
            _ => self.count(&command["execution"]),
        }
        true
    }

    fn set(&mut self, mut job: Value) {
        let is_orphan = job["parent_job"].as_str().is_some_and(|it| !self.jobs.contains_key(it));
        if is_orphan && !self.is_partial {
            return;
        }
        let old = job["name"].as_str().and_then(|name| self.jobs.get(name));
        if let (Some(old), Some(job)) = (old, job.as_object_mut()) {
            let moment = |time: Option<&Value>| time?.as_str()?.parse::<jiff::Timestamp>().ok();
            for name in ["last_success", "last_error", "success_count", "error_count", "status"] {
                let (before, now) = (old.get(name), job.get(name));
                let is_further = moment(before) > moment(now)
                    || before.and_then(Value::as_i64) > now.and_then(Value::as_i64);
                job.extend(
                    before
                        .filter(|_| is_further || name == "status")
                        .map(|it| (name.to_owned(), it.clone())),
                );
            }
        }
        self.put(job);
    }

    fn reset(&mut self, name: &str) {
        if let Some(job) = self.jobs.get_mut(name).and_then(Value::as_object_mut) {
            job.extend(["success_count", "error_count"].map(|it| (it.to_owned(), 0.into())));
            job.extend(["last_success", "last_error"].map(|it| (it.to_owned(), Value::Null)));
        }
    }

    fn count(&mut self, execution: &Value) {
        let job = execution["job_name"].as_str().and_then(|name| self.jobs.get_mut(name));
        let Some(job) = job.and_then(Value::as_object_mut) else { return };
        let [count, last, status] = match execution["success"] == true {
            true => ["success_count", "last_success", "success"],
            false => ["error_count", "last_error", "failed"],
        };
        let runs = job.get(count).and_then(Value::as_i64).unwrap_or_default().saturating_add(1);
        let changes = [
            (count, runs.into()),
            (last, execution["finished_at"].clone()),
            ("status", status.into()),
        ];
        job.extend(changes.map(|(name, value)| (name.to_owned(), value)));
    }

    fn put(&mut self, job: Value) {
        let name = job["name"].as_str().unwrap_or_default().to_owned();
        self.take(&name);
        if let Some(parent) = job["parent_job"].as_str() {
            *self.children.entry(parent.to_owned()).or_default() += 1;
        }
        self.jobs.insert(name, job);
    }

    fn take(&mut self, name: &str) -> Option<Value> {
        let job = self.jobs.remove(name)?;
        if let Some(count) = job["parent_job"].as_str().and_then(|it| self.children.get_mut(it)) {
            *count = count.saturating_sub(1);
        }
        Some(job)
    }

    /// The jobs as `/v1/restore` takes them, and the names of those whose parent is missing. One such job
    /// would make Dkron refuse the whole list, so they lose their parent and are disabled.
    pub fn into_list(mut self) -> (Vec<Value>, Vec<String>) {
        let is_orphan =
            |job: &Value| job["parent_job"].as_str().is_some_and(|it| !self.jobs.contains_key(it));
        let orphans: Vec<String> =
            self.jobs.iter().filter(|(_, job)| is_orphan(job)).map(|it| it.0.clone()).collect();
        for (name, job) in &mut self.jobs {
            let Some(job) = job.as_object_mut() else { continue };
            // A restore adds each child to its parent's list, also if it is there already.
            job.retain(|field, _| !matches!(field.as_str(), "dependent_jobs" | "unknown_fields"));
            job.insert("id".to_owned(), name.as_str().into());
            if orphans.binary_search(name).is_ok() {
                job.remove("parent_job");
                job.entry("schedule").or_insert("@manually".into());
                job.insert("disabled".to_owned(), true.into());
            }
        }
        (self.jobs.into_values().collect(), orphans)
    }
}
