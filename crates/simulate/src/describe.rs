//! Describes in words the calls that a log makes to the disk, and which pending changes survived a
//! power cut. A change is pending until a sync makes it durable.

use std::path::Path;

use crate::case::Case;
use crate::options::Options;
use crate::recording::{RunConfig, record_run};
use crate::replay::image_of;
use raftlog_vfs::sim::{Decision, Disk, Operation, TracedCall};

/// Maximum number of changes that are listed by name. The rest are only counted.
const NAMED_MAX: usize = 5;

/// The last component of a path.
pub fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// A call without its arguments: `sync_data(00000003.seg)`.
pub fn call_name(operation: &Operation, path: &Path) -> String {
    let name = file_name(path);
    format!("{}({})", operation.name(), if name.is_empty() { "/" } else { &name })
}

/// A call with its number and arguments: `12 write_at(00000003.seg, 4096, 60)`.
pub fn call_text(traced: &TracedCall) -> String {
    let number = traced.call.map_or_else(String::new, |call| format!("{} ", call.0));
    let (call, file) = (traced.operation.name(), file_name(&traced.path));
    let arguments = match &traced.operation {
        Operation::Read { offset_bytes, len_bytes }
        | Operation::Write { offset_bytes, len_bytes } => format!(", {offset_bytes}, {len_bytes}"),
        Operation::Allocate { size_bytes } | Operation::SetSize { size_bytes } => {
            format!(", {size_bytes}")
        }
        Operation::Rename { to } => format!(", {}", file_name(to)),
        _ => String::new(),
    };
    let fails = if traced.outcome.is_err() { " fails" } else { "" };
    format!("{number}{call}({file}{arguments}){fails}")
}

/// The last `calls_max` calls in `trace` that changed `disk`.
pub fn calls_before(disk: &Disk, trace: &[TracedCall], calls_max: usize) -> Vec<String> {
    let next = disk.next_call();
    let calls = trace.iter().filter(|traced| traced.call.is_some_and(|call| call < next));
    let calls: Vec<String> = calls.map(call_text).collect();
    calls[calls.len().saturating_sub(calls_max)..].to_vec()
}

/// Describes what the crash of `case` did to each pending change. A [`Decision`] says what became
/// of one such change. If `case` has no image, the process was only killed, so nothing is lost.
pub fn decisions_text(case: &Case, decisions: &[Decision], trace: &[TracedCall]) -> Vec<String> {
    match case.image {
        Some(_) => decisions.iter().map(|decision| decision_text(decision, trace)).collect(),
        None => vec!["everything that was written survives".to_owned()],
    }
}

fn decision_text(decision: &Decision, trace: &[TracedCall]) -> String {
    match decision {
        Decision::Name { call, kept } => {
            let found = trace.iter().find(|traced| traced.call == Some(*call)).map(call_text);
            let text = found.unwrap_or_else(|| format!("call {}", call.0));
            format!("{}: {text}", if *kept { "kept" } else { "dropped" })
        }
        Decision::Size { path, size_bytes } => format!("size: {} is {size_bytes}", file_name(path)),
        Decision::Page { path, page, version, versions, torn } => format!(
            "page {page} of {}: version {} of {versions}{}",
            file_name(path),
            version + 1,
            if *torn { ", mixed with another version" } else { "" }
        ),
    }
}

/// Describes a simulated crash: which operations were acknowledged before it, if any, and what the
/// disk kept and dropped. Returns no lines if the run has no such case.
pub fn describe_case(options: &Options, config: RunConfig, case: &Case) -> Vec<String> {
    let config = RunConfig { fault: case.fault, ..config };
    let record = record_run(options, config, &options.steps_of(config));
    let Some(point) = record.points.get(case.point) else { return Vec::new() };
    let mut lines = Vec::new();
    let acknowledged = point.must_survive(case).acknowledged.0;
    let last_op =
        acknowledged.checked_sub(1).and_then(|position| record.history.operation(position));
    if let Some((_, Some(time))) = last_op {
        let ms = time.as_micros() as f64 / 1000.0;
        lines.push(format!("acknowledged: through operation {acknowledged}, at {ms:.1} ms"));
    }
    let image = case
        .image
        .and_then(|_| image_of(&point.disk, case, options.sampling_for_fault(case.fault)).ok());
    lines.push(match image {
        Some((_, decisions)) => {
            let (dropped, kept): (Vec<&Decision>, _) =
                decisions.iter().partition(|one| is_dropped(one));
            let names = |decisions: Vec<&Decision>| {
                let names =
                    decisions.into_iter().filter_map(|one| changed_part(one, &record.trace));
                join_names(names.collect())
            };
            format!("kept: {}; dropped: {}", names(kept), names(dropped))
        }
        None => "kept: everything that was written".to_owned(),
    });
    lines
}

/// Whether a change is lost, in whole or in part.
pub fn is_dropped(decision: &Decision) -> bool {
    match decision {
        Decision::Name { kept, .. } => !kept,
        // The decision does not record whether this size is the newest one, so a size never counts
        // as dropped.
        Decision::Size { .. } => false,
        Decision::Page { version, versions, torn, .. } => version + 1 < *versions || *torn,
    }
}

fn join_names(mut names: Vec<String>) -> String {
    let more = names.len().saturating_sub(NAMED_MAX);
    names.truncate(NAMED_MAX);
    match (names.is_empty(), more) {
        (true, _) => "nothing".to_owned(),
        (false, 0) => names.join(", "),
        (false, more) => format!("{} and {more} more", names.join(", ")),
    }
}

/// Names the pending change that `decision` is about; `None` if its call is not in `trace`.
fn changed_part(decision: &Decision, trace: &[TracedCall]) -> Option<String> {
    match decision {
        Decision::Name { call, .. } => {
            trace.iter().find(|traced| traced.call == Some(*call)).map(call_text)
        }
        Decision::Size { path, size_bytes } => {
            Some(format!("{} at {size_bytes} bytes", file_name(path)))
        }
        Decision::Page { path, page, version, torn, .. } => {
            // Each pending write to a page creates a new version of that page. Version 0 is usually
            // the page without any pending write, and the last version has all of them. A version
            // in between, or a torn page, has only a part of the writes.
            let part = if *torn || *version > 0 && is_dropped(decision) { " in part" } else { "" };
            Some(format!("page {page} of {}{part}", file_name(path)))
        }
    }
}
