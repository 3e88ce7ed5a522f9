//! Lists the jobs as keys. The value of a job is its JSON, as the API takes it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use crate::api::StoreError;
use crate::io::files::bytes_at;
use crate::io::window::Source;
use crate::servers::decoders::{DKRON, Wanted, Write, Written};
use crate::servers::dkron::jobs::{self, Jobs};
use crate::servers::keys::{
    Cause, Command, Content, Doubt, KeyReader, Keys, Machine, Progress, Record, Start, StateFile,
    Truth, Value,
};
use raftlog_model::{Entry, EntryKind, LogIndex, Term};
use raftlog_vfs::parent_of;

/// A snapshot is written while entries are applied. It reads the jobs within this time after it was begun.
const SNAPSHOT_SECONDS: i64 = 2;
/// So many entries after a snapshot are compared with it.
const OVERTAKING_MAX: usize = 1_000;

pub(super) static READER: KeyReader = KeyReader {
    content: Content::Values,
    change_unit: None,
    is_own_state,
    state_paths: &["raft/snapshots", "snapshots"],
    load,
    replays: true,
    earlier_point: None,
    restore: None,
    records: None,
    alias: None,
};

/// A snapshot is empty, or begins with a `set` in the Redis protocol.
fn is_own_state(file: &StateFile) -> bool {
    let head = bytes_at(file.fs.as_ref(), &file.path, 0, 13).ok().flatten();
    head.is_some_and(|head| {
        head.is_empty() || head.starts_with(b"*") && head.ends_with(b"\r\nset\r\n")
    })
}

#[derive(Default)]
struct Scheduler {
    jobs: Jobs,
    /// The last entry that has changed each job, and any doubt about it.
    changes: BTreeMap<Vec<u8>, (LogIndex, Option<Doubt>)>,
    /// The jobs whose state in the snapshot may come from this later entry.
    overtaken: BTreeMap<Vec<u8>, LogIndex>,
}

fn load(
    start: &Start<'_>,
    keys: &mut Keys,
    progress: &mut Progress<'_>,
) -> Result<Box<dyn Machine>, StoreError> {
    let mut scheduler = Scheduler::default();
    if let Some(file) = start.file {
        let mut is_whole = true;
        jobs::rows(&Source::open(file.fs.as_ref(), &file.path)?, &mut |key, value, at| {
            is_whole &= scheduler.jobs.load(key, value);
            progress(at)
        })?;
        if !is_whole {
            keys.doubt_all(format!("{} is damaged: a job cannot be decoded", file.path.display()));
        }
        scheduler.find_overtaken(file, start);
    }
    Ok(Box::new(scheduler))
}

fn writes_of(payload: &[u8]) -> Vec<Write> {
    DKRON.writes_to(payload, Wanted::Prefix("")).unwrap_or_default()
}

impl Scheduler {
    /// Finds the entries from just after the snapshot whose effect the snapshot has already.
    fn find_overtaken(&mut self, file: &StateFile, start: &Start<'_>) {
        // The name of a snapshot ends with the milliseconds at which it was begun.
        let name = parent_of(&file.path).file_name().and_then(|name| name.to_str());
        let begun_ms = name.and_then(|name| name.rsplit('-').next()?.parse::<i64>().ok());
        let is_soon = |entry: &Entry| {
            let times = entry.extra.appended_at.instant().zip(begun_ms);
            times.is_none_or(|(own, begun_ms)| {
                own.unix_seconds <= begun_ms / 1_000 + SNAPSHOT_SECONDS
            })
        };
        let soon = (start.later)().take(OVERTAKING_MAX).take_while(is_soon);
        let mut seen = BTreeSet::new();
        for entry in soon.filter(|entry| entry.kind == EntryKind::Command) {
            for write in writes_of(entry.payload_bytes()) {
                let name = write.names.text();
                let is_first = seen.insert(name.clone());
                let has_effect =
                    match (write.operation.as_str(), &write.value, self.jobs.get(&name)) {
                        ("SetJob", Written::Fields(set), Some(job)) => has_settings_of(job, set),
                        ("DeleteJob", _, None) => is_first,
                        _ => false,
                    };
                if has_effect {
                    self.overtaken.entry(name.into_bytes()).or_insert(entry.index);
                }
            }
        }
    }
}

fn has_settings_of(job: &Json, set: &Json) -> bool {
    const OF_RUNS: [&str; 8] = [
        "status",
        "next",
        "success_count",
        "error_count",
        "last_success",
        "last_error",
        "dependent_jobs",
        "unknown_fields",
    ];
    let names = [job, set].into_iter().filter_map(Json::as_object).flat_map(|it| it.keys());
    names
        .filter(|name| !OF_RUNS.contains(&name.as_str()))
        .all(|name| job.get(name).unwrap_or(&Json::Null) == set.get(name).unwrap_or(&Json::Null))
}

impl Machine for Scheduler {
    fn resume(&mut self, _: &Start<'_>) -> Result<(), StoreError> {
        self.jobs.is_partial = true;
        Ok(())
    }

    fn apply(&mut self, command: &Command<'_>, keys: &mut Keys) -> Result<(), StoreError> {
        let (index, doubt) = (command.index, command.is_applied.doubt());
        let write = writes_of(command.payload).pop();
        let operation = write.as_ref().map(|write| write.operation.as_str());
        let name = write.as_ref().map(|write| write.names.text()).unwrap_or_default();
        let before = self.jobs.get(&name).cloned();
        // A job that may have been deleted stays on the list.
        let is_withheld = doubt.is_some() && operation == Some("DeleteJob");
        if !is_withheld && !self.jobs.apply(&Entry::command(index, Term(0), command.payload)) {
            keys.doubt_all(Doubt { entry: index, cause: Cause::UnknownRequest });
        }
        if matches!(operation, Some("SetJob" | "DeleteJob")) {
            self.overtaken.remove(name.as_bytes());
        }
        match self.jobs.get(&name) {
            None => drop(self.changes.remove(name.as_bytes())),
            job if job == before.as_ref() && !is_withheld => {}
            _ => {
                let change = self.changes.entry(name.into_bytes()).or_default();
                *change = (index, change.1.or(doubt));
            }
        }
        Ok(())
    }

    fn finish(&mut self, keys: &mut Keys) -> Result<(), StoreError> {
        // No write is unconditional: a job that is set keeps its status and its counters.
        let has_gap = self.jobs.is_partial;
        let (jobs, orphans) = std::mem::take(&mut self.jobs).into_list();
        for name in &orphans {
            keys.doubt_all(format!(
                "the parent of {name} is missing, so that job is disabled and has no parent"
            ));
        }
        let unrecorded = |entry| Doubt { entry, cause: Cause::Unrecorded };
        for job in jobs {
            let name = job.get("name").and_then(Json::as_str).unwrap_or_default().to_owned();
            let (change, text) = (self.changes.get(name.as_bytes()), job.to_string().into_bytes());
            let is_unsettled = has_gap || orphans.binary_search(&name).is_ok();
            let overtaken = self.overtaken.remove(name.as_bytes()).map(unrecorded);
            let own_doubt = change.and_then(|(_, doubt)| *doubt).or(overtaken);
            let record = Record {
                entry: change.map(|(index, _)| *index),
                doubt: is_unsettled.then_some(Doubt::GAP).or(own_doubt),
                size_bytes: text.len() as u64,
                value: Value::Bytes(text),
                ..Record::default()
            };
            keys.write(name.as_bytes(), record, true.into())?;
        }
        // What is left may have been deleted only after the wanted moment.
        for (name, entry) in &self.overtaken {
            keys.write(name, Record::default(), Truth::Maybe(unrecorded(*entry)))?;
        }
        Ok(())
    }
}
