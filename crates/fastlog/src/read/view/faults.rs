//! Finds and describes the faults that a [`LogView`](super::LogView) reports.

use crate::error::{Error, group_words};
use crate::files::fault::unreadable_words;
use crate::files::removed::Removed;
use crate::format::{FramePlace, SegmentNo};
use crate::replay::recovery::{Case, judge, judge_damage};
use crate::replay::walk::{Stop, Walk};
use crate::reports::TornTail;
use crate::tables::groups::{Group, Tables};
use raftlog_model::{Code, Fault, FaultKind, GroupId, IndexRange, Severity};

/// Reading stops after this many faults.
const FAULTS_MAX: usize = 10_000;

/// Reads to the end of the log. After damage, continues as long as there are valid frames. Returns
/// the torn tail, if there is one.
pub(super) fn read_past_damage(
    walk: &mut Walk<'_>,
    newest: SegmentNo,
    faults: &mut Vec<Fault>,
) -> Result<Option<TornTail>, Error> {
    let mut found_damage = false;
    let mut has_searched = false;
    let mut torn = None;
    while faults.len() < FAULTS_MAX {
        let next_batch = match walk.run() {
            Ok(mut stop) => {
                // `judge` searches the rest of the log to tell a torn tail from damage, so it is
                // skipped if an earlier search has answered that question.
                let is_known_damage = has_searched && is_known_to_continue(walk, &stop, newest)?;
                if !is_known_damage {
                    let verdict = judge(walk, stop, newest)?;
                    if verdict.case.may_end_here() {
                        torn = verdict.torn_tail(walk);
                        if let Some(tail) = &torn {
                            faults.push(tail_fault(tail, verdict.case, walk));
                        }
                        break;
                    }
                    has_searched = true;
                    stop = verdict.stop;
                }
                let next_batch = walk.find_next_batch(&stop)?;
                let verdict = judge_damage(walk, stop, newest, next_batch.as_ref())?;
                faults.push(verdict.fault(walk.files));
                next_batch
            }
            Err(Error::Fault(fault)) => {
                faults.push(*fault);
                let found = "records that cannot be applied".to_owned();
                let stop = walk.stop(FaultKind::Note { found });
                walk.find_next_batch(&stop)?
            }
            Err(error) => return Err(error),
        };
        found_damage = true;
        let Some((at, frame)) = next_batch else {
            // If the damage has interrupted a base, the groups from before that base must stay.
            walk.tables.accept_missing_records();
            break;
        };
        walk.resume_at(at, &frame)?;
    }
    let lacks_base = !walk.tables.is_complete && !walk.walked.is_empty();
    if lacks_base && !found_damage {
        let kind = FaultKind::Missing { what: "the list of", name: "all groups".to_owned() };
        faults.push(Fault::new(Code::DAMAGE, kind));
    }
    Ok(torn)
}

/// Whether what the walk has seen so far shows that the log continues past `stop`.
fn is_known_to_continue(
    walk: &mut Walk<'_>,
    stop: &Stop,
    newest: SegmentNo,
) -> Result<bool, Error> {
    if stop.place.is_none() {
        return Ok(false);
    }
    let was_next_frame_synced = walk.head.next <= walk.sync_point;
    Ok(was_next_frame_synced || walk.first_segment_without_header(stop, newest)?.is_some())
}

/// Describes a torn write or, in the other cases, unfinished segments after the end of the log.
fn tail_fault(tail: &TornTail, case: Case, walk: &Walk<'_>) -> Fault {
    if case == Case::Torn {
        let found = format!(
            "{} after frame {}. There is no sign that these bytes were ever synced, so this is an \
             interrupted write; {} intact frames follow",
            tail.reason, tail.last.0, tail.frames_behind
        );
        return Fault::new(Code::TORN_WRITE, FaultKind::Note { found }).at(tail.place.clone());
    }
    let found = match tail.segments_behind {
        1 => "an unfinished segment; the next start removes it".to_owned(),
        count => format!("{count} unfinished segments; the next start removes them"),
    };
    let begin = walk.unread.first().map(|segment| walk.files.place(*segment, 0, 0));
    let place = begin.unwrap_or_else(|| tail.place.clone());
    Fault::new(Code::STRAY_FILES, FaultKind::Note { found }).at(place)
}

/// Reports compacted entries that the files still hold, but that the view does not show because
/// archived segments are missing.
fn hidden_history_fault(tables: &Tables, removed: &Removed) -> Option<Fault> {
    let hidden = tables.hidden_history.iter();
    let hidden = hidden.filter_map(|(number, count)| Some((tables.group(*number)?, *count)));
    let total = hidden.clone().map(|(_, count)| count).fold(0, u64::saturating_add);
    let (group, most) = hidden.max_by_key(|(_, count)| *count)?;
    let found = format!(
        "the archive is complete only from segment {} on, which also hides compacted entries in the \
         remaining files: {total} in all, and {most} of {}, up to index {}",
        removed.ranges().next_back()?.end.0,
        group_words(&group.id),
        group.compacted?.index
    );
    Some(Fault::new(Code::HOLE, FaultKind::Note { found }).as_severity(Severity::Info))
}

/// Reports archived entries that a hole separates from the log, because the log continued after a
/// snapshot. Returns `None` if the group has no such entries.
fn skipped_history_fault(group: &Group) -> Option<Fault> {
    let found = format!(
        "the archive also has {}, but the log continued after a snapshot up to {}",
        group.skipped_history?.words(),
        group.compacted?.index
    );
    let fault = Fault::new(Code::HOLE, FaultKind::Note { found }).in_group(&group.id);
    Some(fault.as_severity(Severity::Info))
}

/// After the walk, adds the lost entries to the faults that caused their loss, and adds the faults
/// that do not stop a walk. `base_fault` is the reason why the base could not be read, if any.
pub(super) fn complete_faults(
    walk: &mut Walk<'_>,
    segments: &[SegmentNo],
    base_fault: Option<Fault>,
    faults: &mut Vec<Fault>,
) {
    report_lost_entries(&mut walk.tables, faults);
    if let Some(fault) = base_fault {
        report_unreadable_base(fault, faults);
    }
    for number in segments.iter().filter(|number| walk.removed.contains(**number)) {
        let found = "a segment that is no longer needed; the next start removes it";
        let kind = FaultKind::Note { found: found.to_owned() };
        faults.push(Fault::new(Code::STRAY_FILES, kind).at(walk.files.place(*number, 0, 0)));
    }
    faults.extend(walk.tables.groups.values().filter_map(skipped_history_fault));
    faults.extend(hidden_history_fault(&walk.tables, walk.removed));
    faults.append(&mut walk.slot_faults);
}

/// Adds the entries of a hole to a fault, if that fault is the only damage between the entries
/// around the hole. Other holes are reported when they are read.
fn report_lost_entries(tables: &mut Tables, faults: &mut [Fault]) {
    let mut damage = Vec::new();
    for fault in faults {
        if let Some(place) = place_of_error(fault) {
            damage.push((place, fault));
        }
    }
    if damage.is_empty() {
        return;
    }
    damage.sort_by_key(|(place, _)| *place);
    for (number, group) in tables.groups.iter() {
        for (hole, before, after) in group.holes() {
            let from = damage.partition_point(|(place, _)| Some(*place) < before);
            let to = damage.partition_point(|(place, _)| after.is_none_or(|after| *place < after));
            let Some([(_, fault)]) = damage.get_mut(from..to) else { continue };
            if fault.code != Code::DAMAGE || fault.index.is_some() {
                continue;
            }
            let is_only_group = tables.groups.len() == 1;
            add_hole_to_fault(fault, hole, &group.id, is_only_group);
            let next = if after.is_some() { hole.last().next() } else { None };
            tables.causes_of_holes.insert((number, next), fault.clone());
        }
    }
}

/// Where `fault` is in the log; `None` unless it is an error in a segment file.
fn place_of_error(fault: &Fault) -> Option<FramePlace> {
    if fault.severity != Severity::Error {
        return None;
    }
    let place = fault.place.as_ref()?;
    let segment = SegmentNo::from_file_name(place.file.file_name()?.to_str()?)?;
    Some(FramePlace { segment, offset: place.offset_bytes })
}

/// Makes `fault` report that the entries `hole` of `group` cannot be read.
fn add_hole_to_fault(fault: &mut Fault, hole: IndexRange, group: &GroupId, is_only_group: bool) {
    let mut message = format!("{}: {}", unreadable_words(hole), fault.kind);
    if is_only_group {
        fault.group = Some(group.clone());
    } else {
        // The fault still belongs to the whole log, because it may affect other groups too.
        message = match group.name() {
            Some(name) => format!("in group {name}, {message}"),
            None => format!("in the unnamed group, {message}"),
        };
    }
    fault.kind = match fault.kind.expected() {
        Some(expected) => FaultKind::Broken { message, expected, found: fault.kind.found() },
        None => FaultKind::Note { found: message },
    };
    fault.index = Some(hole.first());
}

/// Warns that the base cannot be read. Its `cause` is added only if there is no error yet, because
/// the walk has usually reported the same damage.
fn report_unreadable_base(cause: Fault, faults: &mut Vec<Fault>) {
    let found = "the list of removed segments cannot be read, so a missing segment cannot be \
        distinguished from a purged segment";
    let note = Fault::new(Code::MISSING_FILES, FaultKind::Note { found: found.to_owned() });
    let note = Fault { place: cause.place.clone(), ..note.as_severity(Severity::Warning) };
    if !faults.iter().any(|fault| fault.severity == Severity::Error) {
        faults.push(cause);
    }
    faults.push(note);
}
