//! Finds the entries that can be read but not applied, and decides which of two copies is intact.

use crate::event::{Meter, Observer, Phase};
use crate::model::{Code, Entry, Finding, IndexRange, LogIndex, Severity};
use crate::rewind::Error;
use crate::rewind::input::Input;
use crate::store::salvage::{SECTOR_BYTES, add_run};
use crate::store::servers::Soundness;

/// If a log has more runs of flawed entries, the oldest runs count as one, with the entries between them.
const RUNS_MAX: usize = 1_000;

/// The entries of one log whose requests are not sound, as ascending runs.
#[derive(Default)]
pub(crate) struct Flawed {
    pub broken: Vec<IndexRange>,
    pub doubtful: Vec<IndexRange>,
    /// The doubtful entries, without those whose only sign is a sector of zeros inside a sound request.
    pub changed: Vec<IndexRange>,
    /// The doubtful entries that only the rest of the node gives away, such as one with an unknown key.
    reported: Vec<LogIndex>,
    /// The notes about entries with a sector of zeros. A copy has other offsets, so it does not show them.
    pub zeroed: Vec<Finding>,
}

impl Flawed {
    /// Also checks the entries that a snapshot covers, because a rewind may start from an earlier state.
    pub fn of(input: &Input, observer: &mut dyn Observer) -> Result<Flawed, Error> {
        let mut flawed = Flawed::default();
        let Some(check) = input.entry_check else { return Ok(flawed) };
        let findings = input.log.as_ref().map(|(_, node)| node.findings()).unwrap_or_default();
        flawed.reported = findings.iter().flat_map(suspects).flatten().collect();
        let is_zeroed =
            |it: &&Finding| (it.code, it.severity) == (Code::DAMAGED_DATABASE, Severity::Info);
        flawed.zeroed = findings.iter().filter(is_zeroed).cloned().collect();
        let others = findings.iter().filter(|it| !is_zeroed(it));
        let changed: Vec<LogIndex> = others.flat_map(suspects).flatten().collect();
        let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
        for entry in input.parts.iter().flat_map(|part| input.entries(Some(*part))) {
            let entry = entry?;
            meter.entry(entry.payload_bytes().len() as u64, observer)?;
            match check.soundness(&entry) {
                Soundness::Sound if !flawed.reported.contains(&entry.index) => {}
                Soundness::Sound if !changed.contains(&entry.index) => {
                    add_index(&mut flawed.doubtful, entry.index)
                }
                Soundness::Sound | Soundness::Doubtful => {
                    add_index(&mut flawed.doubtful, entry.index);
                    add_index(&mut flawed.changed, entry.index);
                }
                Soundness::Broken => add_index(&mut flawed.broken, entry.index),
            }
        }
        meter.finish(observer)?;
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
        match input.entry_check.map_or(Soundness::Sound, |it| it.soundness(entry)) {
            Soundness::Sound if input.flawed.reported.contains(&entry.index) => Soundness::Doubtful,
            own => own,
        }
    }
}

/// Whether `entry` is what damage may have made of `intact`, which has the same index and time.
pub(super) fn is_damaged_copy(entry: Stored<'_>, intact: Stored<'_>) -> bool {
    let (bytes, intact_bytes) = (entry.entry.payload_bytes(), intact.entry.payload_bytes());
    // A changed length breaks the envelope, and a changed field name leaves no data at all.
    let has_same_size = bytes.len() == intact_bytes.len() || bytes.is_empty();
    let has_same_request = (entry.entry.kind, bytes) == (intact.entry.kind, intact_bytes);
    let is_changed = match entry.entry.term == intact.entry.term {
        true => !has_same_request,
        // A client may repeat a request under a new leader, so the log itself must show the damage.
        false => {
            has_same_request
                && !bytes.is_empty()
                && entry.input.flawed.reported.contains(&entry.entry.index)
        }
    };
    is_changed
        && has_same_size
        && (entry.soundness() > intact.soundness() || has_lost_sectors(bytes, intact_bytes))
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
