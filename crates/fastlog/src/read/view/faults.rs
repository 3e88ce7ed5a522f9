//! Finds and describes the faults that a [`LogView`](super::LogView) reports.

use crate::error::{Error, group_words};
use crate::files::fault::unreadable_words;
use crate::files::removed::Removed;
use crate::format::{FramePlace, SegmentNo};
use crate::replay::recovery::{Case, judge, judge_damage};
use crate::replay::walk::Walk;
use crate::reports::TornTail;
use crate::tables::groups::{Group, Tables};
use raftlog_model::{Code, Fault, FaultKind, Severity};

/// Reading stops after this many faults.
const FAULTS_MAX: usize = 10_000;

/// Reads to the end of the log. After damage, continues as long as there are valid frames. Returns
/// the torn tail, if there is one.
pub(super) fn read_past_damage(
    walk: &mut Walk<'_>,
    newest: SegmentNo,
    faults: &mut Vec<Fault>,
) -> Result<Option<TornTail>, Error> {
    let (mut damaged, mut searched, mut torn) = (false, false, None);
    let mut ends_in_damage = false;
    while faults.len() < FAULTS_MAX {
        let stop = match walk.run() {
            Ok(stop) => stop,
            Err(Error::Fault(fault)) => {
                faults.push(*fault);
                damaged = true;
                let found = "records that cannot be applied".to_owned();
                match walk.find_next_batch(&walk.stop(FaultKind::Note { found }))? {
                    Some((at, frame)) => walk.resume_at(at, &frame)?,
                    None => {
                        ends_in_damage = true;
                        break;
                    }
                }
                continue;
            }
            Err(error) => return Err(error),
        };
        // `judge` searches the rest of the log to tell a torn tail from damage. If an earlier
        // search showed that the log continues past the place where the walk has now stopped, this
        // is damage, and there is no need to search again.
        let is_known_damage = searched
            && stop.place.is_some()
            && (walk.head.next <= walk.sync_point
                || walk.first_segment_without_header(&stop, newest)?.is_some());
        let stop = if is_known_damage {
            stop
        } else {
            let verdict = judge(walk, stop, newest)?;
            if verdict.case.may_end_here() {
                torn = verdict.torn_tail(walk);
                faults.extend(torn.as_ref().map(|tail| tail_fault(tail, verdict.case, walk)));
                break;
            }
            searched = true;
            verdict.stop
        };
        let next_batch = walk.find_next_batch(&stop)?;
        let verdict = judge_damage(walk, stop, newest, next_batch.as_ref())?;
        faults.push(verdict.fault(walk.files));
        damaged = true;
        match next_batch {
            Some((at, frame)) => walk.resume_at(at, &frame)?,
            None => {
                ends_in_damage = true;
                break;
            }
        }
    }
    if ends_in_damage {
        // A base that the damage has interrupted must not take the groups away.
        walk.tables.accept_missing_records();
    }
    if !walk.tables.is_complete && !damaged && !walk.walked.is_empty() {
        let kind = FaultKind::Missing { what: "the list of", name: "all groups".to_owned() };
        faults.push(Fault::new(Code::DAMAGE, kind));
    }
    Ok(torn)
}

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

/// Reports the entries that the files still hold, but that missing files separate from their log.
pub(super) fn hidden_history_fault(tables: &Tables, removed: &Removed) -> Option<Fault> {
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

/// Reports archived entries that a gap separates from the log, because the log continued after a
/// snapshot. Returns `None` if the group has no such entries.
pub(super) fn skipped_history_fault(group: &Group) -> Option<Fault> {
    let found = format!(
        "the archive also has {}, but the log continued after a snapshot up to {}",
        group.skipped_history?.words(),
        group.compacted?.index
    );
    let fault = Fault::new(Code::HOLE, FaultKind::Note { found }).in_group(&group.id);
    Some(fault.as_severity(Severity::Info))
}

/// Makes each fault name the entries that it has cost, if it is the only damage between the entries
/// around a gap. Other gaps are reported when they are read.
pub(super) fn name_lost_entries(tables: &mut Tables, faults: &mut [Fault]) {
    let place_of = |fault: &Fault| {
        let place = fault.place.as_ref().filter(|_| fault.severity == Severity::Error)?;
        let segment = SegmentNo::from_file_name(place.file.file_name()?.to_str()?)?;
        Some(FramePlace { segment, offset: place.offset_bytes })
    };
    let mut damage = Vec::from_iter(faults.iter_mut().filter_map(|it| Some((place_of(it)?, it))));
    if damage.is_empty() {
        return;
    }
    damage.sort_by_key(|(place, _)| *place);
    for (number, group) in tables.groups.iter() {
        for (gap, before, after) in group.gaps() {
            let from = damage.partition_point(|(place, _)| Some(*place) < before);
            let to = damage.partition_point(|(place, _)| after.is_none_or(|after| *place < after));
            let Some([(_, fault)]) = damage.get_mut(from..to) else { continue };
            if fault.code != Code::DAMAGE || fault.index.is_some() {
                continue;
            }
            let mut message = format!("{}: {}", unreadable_words(gap), fault.kind);
            match (tables.groups.len(), group.id.name()) {
                (1, _) => fault.group = Some(group.id.clone()),
                // The fault stays one of the whole log, because it may have hit other groups too.
                (_, Some(name)) => message = format!("in group {name}, {message}"),
                (_, None) => message = format!("in the unnamed group, {message}"),
            }
            fault.kind = match fault.kind.expected() {
                Some(expected) => {
                    FaultKind::Broken { message, expected, found: fault.kind.found() }
                }
                None => FaultKind::Note { found: message },
            };
            fault.index = Some(gap.first());
            let next = after.and(gap.last().next());
            tables.causes_of_gaps.insert((number, next), fault.clone());
        }
    }
}

/// Says what follows from `cause`. The walk has usually met the same damage, and reported it.
pub(super) fn report_unread_base(cause: Fault, faults: &mut Vec<Fault>) {
    let found = "the list of removed segments cannot be read, so a missing segment cannot be \
        distinguished from a purged segment";
    let note = Fault::new(Code::MISSING_FILES, FaultKind::Note { found: found.to_owned() });
    let note = Fault { place: cause.place.clone(), ..note.as_severity(Severity::Warning) };
    if !faults.iter().any(|fault| fault.severity == Severity::Error) {
        faults.push(cause);
    }
    faults.push(note);
}
