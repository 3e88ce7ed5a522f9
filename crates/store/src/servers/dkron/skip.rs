//! Which commands of Dkron do the same without an earlier one. Only parents tie jobs together: a job is
//! refused without its parent, and a parent cannot be deleted. The runs of a job count as part of it.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use std::collections::BTreeSet;

use crate::servers::decoders::{DKRON, Values};
use crate::servers::undo::{IsIndependent, Skipped};
use raftlog_model::{EntryKind, LogIndex};

/// So many entries are searched for the parent of a job: about what Dkron has before it trims its log.
const SEARCHED_MAX: usize = 20_000;

enum Command {
    Set { name: String, parent: Option<String> },
    Delete { name: String },
    Run,
}

pub(super) fn independent_of(skipped: &Skipped<'_>) -> IsIndependent {
    let (job, new_parent) = match command(skipped.payload) {
        Some(Command::Set { name, parent }) => (name, parent),
        Some(Command::Delete { name }) => (name, None),
        Some(Command::Run) => return Box::new(|later| command(later).is_some()),
        None => return Box::new(|_| false),
    };
    let mut parents = BTreeSet::from_iter(new_parent);
    let are_parents_known = add_earlier_parents(skipped, &job, &mut parents);
    let has_no_parent = are_parents_known && parents.is_empty();
    Box::new(move |later| match command(later) {
        // This replaces all its settings. Dkron writes it before each run.
        Some(Command::Set { name, parent: None }) if name == job => has_no_parent,
        Some(Command::Set { name, parent }) => {
            name != job && parent.as_ref() != Some(&job) && !parents.contains(&name)
        }
        Some(Command::Delete { name }) => {
            name != job && are_parents_known && !parents.contains(&name)
        }
        Some(Command::Run) => true,
        None => false,
    })
}

fn command(payload: &[u8]) -> Option<Command> {
    let decoded = (DKRON.command)(payload, Values::Sizes)?;
    let of_job = |field: &str| decoded["job"][field].as_str().map(str::to_owned);
    match decoded["command"].as_str()? {
        "SetJob" => Some(Command::Set { name: of_job("name")?, parent: of_job("parent_job") }),
        "DeleteJob" => Some(Command::Delete { name: decoded["job_name"].as_str()?.to_owned() }),
        "SetExecution" | "DeleteExecutions" | "ExecutionDone" => Some(Command::Run),
        _ => None,
    }
}

/// Adds the parents that `job` may have had before the skipped entry. Returns whether these are all.
fn add_earlier_parents(skipped: &Skipped<'_>, job: &str, parents: &mut BTreeSet<String>) -> bool {
    let indexes = (1..skipped.index.0).rev().take(SEARCHED_MAX).map(LogIndex);
    for entry in indexes.map_while(skipped.read) {
        if entry.kind == EntryKind::Command
            && let Some(Command::Set { name, parent }) = command(entry.payload_bytes())
            && name == job
        {
            // A request with a parent may have been refused, so those before it count too.
            let Some(parent) = parent else { return true };
            parents.insert(parent);
        }
        if entry.index == LogIndex(1) {
            return true;
        }
    }
    false
}
