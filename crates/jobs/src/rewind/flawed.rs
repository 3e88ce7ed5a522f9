//! Finds the entries that can be read but not applied, and decides which of two copies is intact.
//!
//! An entry is *broken* if the server cannot apply it. It is *doubtful* if no known release writes
//! such an entry, or if a finding suggests that it has changed. The chain treats a broken entry as
//! a hole. It keeps a doubtful entry, but `states` prefers a state that does not need it.

use raftlog_model::event::Observer;
use raftlog_model::{Code, Entry, Finding, IndexRange, LogIndex, Severity};
use raftlog_store::salvage::{SECTOR_BYTES, add_run};
use raftlog_store::servers::Soundness;

use crate::rewind::Error;
use crate::rewind::input::{Input, read_each};

/// If a log has more runs of flawed entries, the oldest runs count as one, with the entries between
/// them.
const RUNS_MAX: usize = 1_000;

/// The entries of one log whose requests are not sound, as ascending runs.
#[derive(Default)]
pub(crate) struct Flawed {
    pub broken: Vec<IndexRange>,
    pub doubtful: Vec<IndexRange>,
    /// The doubtful entries, without those whose only sign is a sector of zeros inside a sound
    /// request.
    pub changed: Vec<IndexRange>,
    /// The entries that a finding about the node makes doubtful, such as one with an unknown key.
    reported: Vec<LogIndex>,
    /// The notes about entries with a sector of zeros. A copy has other offsets, so it does not
    /// show them.
    pub zeroed: Vec<Finding>,
}

impl Flawed {
    /// Also checks the entries that a snapshot covers, because a rewind may start from an earlier
    /// state.
    pub fn of(input: &Input, observer: &mut dyn Observer) -> Result<Flawed, Error> {
        let mut flawed = Flawed::default();
        let Some(check) = input.entry_check else { return Ok(flawed) };
        let findings = input.checked().map(|node| node.findings()).unwrap_or_default();
        let mut changed = Vec::new();
        for finding in findings.iter() {
            let suspects = suspects(finding).into_iter().flatten();
            flawed.reported.extend(suspects.clone());
            if finding.code == Code::DAMAGED_DATABASE && finding.severity == Severity::Info {
                flawed.zeroed.push(finding.clone());
            } else {
                changed.extend(suspects);
            }
        }
        let entries = input.parts.iter().flat_map(|part| input.entries(Some(*part)));
        read_each(entries, observer, |entry| match check.soundness(entry) {
            Soundness::Sound if !flawed.reported.contains(&entry.index) => {}
            Soundness::Sound if !changed.contains(&entry.index) => {
                add_index(&mut flawed.doubtful, entry.index)
            }
            Soundness::Sound | Soundness::Doubtful => {
                add_index(&mut flawed.doubtful, entry.index);
                add_index(&mut flawed.changed, entry.index);
            }
            Soundness::Broken => add_index(&mut flawed.broken, entry.index),
        })?;
        Ok(flawed)
    }
}

/// The entries that `finding` shows to be changed, although they can be read.
fn suspects(finding: &Finding) -> [Option<LogIndex>; 2] {
    match (finding.code, finding.severity) {
        // R119 is a note if an entry has a sector of zeros.
        (Code::UNDECODABLE, Severity::Warning)
        | (Code::DAMAGED_DATABASE, Severity::Info)
        | (Code::CHANGED_VALUE, _) => [finding.index, None],
        // Either of the two terms may be wrong.
        (Code::FALLING_TERM, Severity::Warning | Severity::Error) => {
            [finding.index, finding.index.and_then(LogIndex::previous)]
        }
        _ => [None, None],
    }
}

fn add_index(runs: &mut Vec<IndexRange>, index: LogIndex) {
    add_run(runs, IndexRange::single(index));
    if runs.len() > RUNS_MAX
        && let [oldest, second, ..] = runs.as_mut_slice()
    {
        *second = IndexRange::new(oldest.first(), second.last()).unwrap_or(*second);
        runs.remove(0);
    }
}

/// An entry, and the log from which it was read.
#[derive(Clone, Copy)]
pub(super) struct Stored<'s> {
    pub entry: &'s Entry,
    pub input: &'s Input,
}

impl Stored<'_> {
    pub fn soundness(self) -> Soundness {
        let Stored { entry, input } = self;
        match input.entry_check.map_or(Soundness::Sound, |check| check.soundness(entry)) {
            Soundness::Sound if input.flawed.reported.contains(&entry.index) => Soundness::Doubtful,
            own => own,
        }
    }
}

/// Whether damage may have turned `intact` into `copy`. Both have the same index and time.
pub(super) fn is_damaged_copy(copy: Stored<'_>, intact: Stored<'_>) -> bool {
    let bytes = copy.entry.payload_bytes();
    let intact_bytes = intact.entry.payload_bytes();
    // Damage does not change the size of a request: a changed length breaks the envelope. But a
    // changed field name leaves no data at all.
    let has_same_size = bytes.len() == intact_bytes.len() || bytes.is_empty();
    let has_same_request = copy.entry.kind == intact.entry.kind && bytes == intact_bytes;
    let is_changed = if copy.entry.term == intact.entry.term {
        !has_same_request
    } else {
        // A client may repeat a request under a new leader, so the log itself must show the damage.
        has_same_request
            && !bytes.is_empty()
            && copy.input.flawed.reported.contains(&copy.entry.index)
    };
    is_changed
        && has_same_size
        && (copy.soundness() > intact.soundness() || has_lost_sectors(bytes, intact_bytes))
}

/// Whether `bytes` differ from `intact` only in runs of zeros that are at least one sector long.
fn has_lost_sectors(bytes: &[u8], mut intact: &[u8]) -> bool {
    bytes != intact
        && bytes.chunk_by(|one, next| (*one == 0) == (*next == 0)).all(|run| {
            let is_sector = run.first() == Some(&0) && run.len() as u64 >= SECTOR_BYTES;
            intact.split_off(..run.len()).is_some_and(|same| is_sector || same == run)
        })
        && intact.is_empty()
}
