//! Device faults: calls that fail while FastLog writes or recovers, and damage to a closed log.
//! FastLog may survive damage, or refuse to open the log and report where it is damaged. If the
//! damage looks like an incomplete write at the end of the log (a torn tail), FastLog may truncate
//! the tail, but must warn that it could be damage. FastLog must never lose or change anything
//! silently.
//!
//! A [`Case`] includes its fault, such as `sync-eio@42`, so each fault can be replayed alone.

mod damage;

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use crate::case::Case;
use crate::check::Check;
use crate::engine::{self, recover};
use crate::explore::{Budget, Watch, explore};
use crate::mode::Strategy;
use crate::options::Options;
use crate::oracle::FailedCheck;
use crate::outcome::FaultResult;
use crate::recording::{Record, RunConfig, record_run};
use crate::replay::image_of;
use crate::shape::Shape;
use crate::tally::Tally;
use raftlog_fastlog::{Error, LogView, Options as LogOptions};
use raftlog_model::Durability;
use raftlog_vfs::sim::{
    CallNo, Dice, Disk, Fault, FaultPlan, ImageNo, Operation, Profile, ReadNo, Refusal, SimClock,
    SimFs, TracedCall,
};

pub use damage::{FileDamage, list_damage, steps_with_sync_slot_payloads};

/// Number of steps in a run with a failing call. Each fault needs its own run, so runs are short.
const STEPS: usize = 16;
/// Number of evenly spread moments after the failed call at which the power is cut.
const POINTS: usize = 6;

/// The file system profile used when damaging a closed log. [`Profile::Drop`] keeps only what was
/// synced, and closing a log syncs everything.
pub const CLOSED_LOG_PROFILE: Profile = Profile::Drop;
/// [`Watch`] expects the share of the work that was done since its previous call. After each fault,
/// this module reports a share of 0, because its caller adds the real share once all faults were
/// tried.
const NO_SHARE: u64 = 0;

/// What a device does wrong; `docs/crash-model.md` lists the faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
pub enum FaultKind {
    SyncEio,
    SyncEioOld,
    SyncEnospc,
    WriteEio,
    WriteEnospc,
    CallEio,
    CallEnospc,
    ReadEio,
    Damage,
    Block,
}

/// Each fault with its name (as written in a [`Case`]) and description, in the order of
/// [`FaultKind`].
const KINDS: [(FaultKind, &str, &str); 10] = [
    (FaultKind::SyncEio, "sync-eio", "sync fails, reads return what was written"),
    (FaultKind::SyncEioOld, "sync-eio-old", "sync fails, reads return what is on the disk"),
    (FaultKind::SyncEnospc, "sync-enospc", "sync fails (ENOSPC)"),
    (FaultKind::WriteEio, "write-eio", "write fails in the middle (EIO)"),
    (FaultKind::WriteEnospc, "write-enospc", "write fails in the middle (ENOSPC)"),
    (FaultKind::CallEio, "call-eio", "call fails (EIO)"),
    (FaultKind::CallEnospc, "call-enospc", "call fails (ENOSPC)"),
    (FaultKind::ReadEio, "read-eio", "read fails during recovery"),
    (FaultKind::Damage, "damage", "damage at rest"),
    (FaultKind::Block, "block", "foreign block at rest"),
];

impl FaultKind {
    /// The fault's name as written in a [`Case`].
    fn word(self) -> &'static str {
        KINDS[self as usize].1
    }

    /// The fault in words.
    pub fn title(self) -> &'static str {
        KINDS[self as usize].2
    }

    /// How a call fails; `None` for faults that happen after the run.
    fn call_fault(self) -> Option<Fault> {
        // The call writes only `written_bytes`: less than a page, or more than one.
        let write = |refusal, written_bytes| Fault::WriteFails { refusal, written_bytes };
        Some(match self {
            FaultKind::SyncEio => Fault::SyncFails { read_old: false },
            FaultKind::SyncEioOld => Fault::SyncFails { read_old: true },
            FaultKind::WriteEio => write(Refusal::Eio, 100),
            FaultKind::WriteEnospc => write(Refusal::Enospc, 5000),
            FaultKind::CallEio => Fault::Fails(Refusal::Eio),
            FaultKind::SyncEnospc | FaultKind::CallEnospc => Fault::Fails(Refusal::Enospc),
            FaultKind::ReadEio | FaultKind::Damage | FaultKind::Block => return None,
        })
    }

    /// Whether the fault happens during a run rather than after it.
    pub fn is_during_run(self) -> bool {
        self.call_fault().is_some()
    }

    /// Whether a call that does `operation` can fail in this way.
    fn can_hit(self, operation: &Operation) -> bool {
        let is_file_sync = matches!(operation, Operation::SyncData | Operation::Sync);
        match self {
            FaultKind::WriteEio | FaultKind::WriteEnospc => {
                matches!(operation, Operation::Write { .. })
            }
            FaultKind::CallEio | FaultKind::CallEnospc => !is_file_sync,
            FaultKind::SyncEio | FaultKind::SyncEioOld | FaultKind::SyncEnospc => is_file_sync,
            FaultKind::ReadEio | FaultKind::Damage | FaultKind::Block => false,
        }
    }

    /// Whether the fault is a failed sync. After a failed sync, the operating system may never
    /// write the file's dirty pages to disk, even if a later sync succeeds.
    pub fn loses_pages(self) -> bool {
        matches!(self, FaultKind::SyncEio | FaultKind::SyncEioOld | FaultKind::SyncEnospc)
    }
}

/// A kind of fault and where it strikes: `sync-eio@42` makes call 42 fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeviceFault {
    /// What goes wrong.
    pub kind: FaultKind,
    /// A zero-based index. For a failing call, it counts the calls that change the disk. For a
    /// failing read, it counts the reads during recovery. For damage, it indexes [`list_damage`].
    pub number: u64,
}

impl DeviceFault {
    /// The [`FaultPlan`] that injects this fault into the simulated disk; `None` for faults that
    /// happen after the run.
    pub fn plan(self) -> Option<FaultPlan> {
        Some(FaultPlan::new().at(CallNo(self.number), self.kind.call_fault()?))
    }

    /// The fault in words, with the call number. For damage, [`FileDamage`] has the details.
    pub fn description(self) -> String {
        let DeviceFault { kind, number } = self;
        match kind {
            FaultKind::Damage | FaultKind::Block => kind.title().to_owned(),
            FaultKind::ReadEio => format!("{}, read {number}", kind.title()),
            _ => format!("{}, call {number}", kind.title()),
        }
    }
}

impl fmt::Display for DeviceFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.kind.word(), self.number)
    }
}

impl FromStr for DeviceFault {
    type Err = String;

    fn from_str(text: &str) -> Result<DeviceFault, String> {
        let parsed = text.split_once('@').and_then(|(word, number)| {
            let (kind, ..) = KINDS.iter().find(|(_, known, _)| *known == word)?;
            Some(DeviceFault { kind: *kind, number: number.parse().ok()? })
        });
        parsed.ok_or_else(|| {
            let words = KINDS.map(|(_, word, _)| word).join(", ");
            format!("write a fault as KIND@NUMBER (sync-eio@42); the kinds are {words}")
        })
    }
}

/// What a fault did to a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Nothing: the log is as it would be without the fault.
    Masked,
    /// The log reported an error, and nothing changed.
    Refused,
    /// Recovery truncated the damaged part as a torn tail, and warned that it could be damage.
    Ambiguous,
    /// Something is lost or changed without an error.
    Silent,
}

impl Effect {
    pub fn as_str(self) -> &'static str {
        match self {
            Effect::Masked => "masked: the log is as it would be without the fault",
            Effect::Refused => "refused: an error, and nothing changed",
            Effect::Ambiguous => {
                "ambiguous: removed as an incomplete write, with a warning that it may be damage"
            }
            Effect::Silent => "silent: something is lost or changed, and nothing reports it",
        }
    }
}

/// The effects of a set of faults on a log.
#[derive(Default)]
pub struct TriedFaults {
    /// How often each fault had each effect.
    pub rows: Vec<FaultResult>,
    /// The checks that failed.
    pub tally: Tally,
}

impl TriedFaults {
    /// Merges the results of other faults into these.
    pub fn merged_with(mut self, other: TriedFaults) -> TriedFaults {
        add_rows(&mut self.rows, other.rows);
        self.tally.merge_violations(other.tally);
        self
    }

    fn count(&mut self, fault: &'static str, effect: Effect) {
        let mut row = FaultResult { fault, tried: 1, ..FaultResult::default() };
        *match effect {
            Effect::Masked => &mut row.masked,
            Effect::Refused => &mut row.refused,
            Effect::Ambiguous => &mut row.ambiguous,
            Effect::Silent => &mut row.silent,
        } = 1;
        add_rows(&mut self.rows, vec![row]);
    }
}

/// Adds the counts in `added` to `rows`, which has one row for each fault.
pub fn add_rows(rows: &mut Vec<FaultResult>, added: Vec<FaultResult>) {
    for row in added {
        match rows.iter_mut().find(|known| known.fault == row.fault) {
            Some(known) => known.add(&row),
            None => rows.push(row),
        }
    }
}

/// A copy of `options` whose workload has only [`STEPS`] steps.
pub fn with_short_run(options: &Options) -> Options {
    Options { shape: Shape { steps: STEPS, ..options.shape.clone() }, ..options.clone() }
}

/// Repeats a run, with a different failing call each time. After the failed call, the power is cut,
/// and what is left on the disk is judged. At level 1 with disk-first, every call fails once in
/// each possible way. In other modes, at most `options.images` of these faults are tried, chosen at
/// random.
pub fn try_failing_calls(
    options: &Options,
    config: RunConfig,
    watch: &mut Watch<'_>,
) -> TriedFaults {
    let mut tried = TriedFaults::default();
    let steps = options.plan();
    let mut faults = possible_faults(&record_run(options, config, &steps).trace);
    if (config.mode.durability, config.mode.order) != (Durability::High, Strategy::DiskFirst) {
        // The seed depends on the number of faults, because otherwise all modes would leave out the
        // same ones.
        let mut dice = Dice::new(options.seed.part(faults.len() as u64));
        while faults.len() as u64 > options.images {
            faults.remove(dice.index(faults.len()));
        }
    }
    for fault in faults {
        let config = RunConfig { fault: Some(fault), ..config };
        let record = record_run(options, config, &steps);
        // If no call failed, the run ended before it reached the call that was meant to fail.
        let Some(failure) = record.failure else { continue };
        let tries = options.sampling_for_fault(config.fault);
        let budget = Budget { sampling: tries, points: Some(POINTS), ..Budget::default() };
        let tally = explore(options, &record, budget, &mut |_, _| options.stop.flow());
        let effect = match (tally.violations.is_empty(), failure.is_reported) {
            (false, _) => Effect::Silent,
            (true, true) => Effect::Refused,
            (true, false) => Effect::Masked,
        };
        tried.count(fault.kind.title(), effect);
        let images = tally.counts.images_distinct + tally.counts.nested;
        tried.tally.merge_violations(tally);
        if watch(images, NO_SHARE).is_break() {
            break;
        }
    }
    tried
}

/// Every way in which a call in `trace` can fail, sorted by kind.
fn possible_faults(trace: &[TracedCall]) -> Vec<DeviceFault> {
    // Only calls that change the disk have a number.
    let calls = trace.iter().filter_map(|traced| Some((traced.call?, &traced.operation)));
    let faults = calls.flat_map(|(call, operation)| {
        let kinds = KINDS.iter().filter(|(kind, ..)| kind.can_hit(operation));
        kinds.map(move |(kind, ..)| DeviceFault { kind: *kind, number: call.0 })
    });
    let mut faults: Vec<DeviceFault> = faults.collect();
    faults.sort_unstable();
    faults
}

/// Tries all faults of a kind that happens after a run, one at a time. Such a fault is damage to a
/// closed log, or a read that fails while the log is recovered.
pub fn try_faults_after_run(
    options: &Options,
    config: RunConfig,
    kind: FaultKind,
    watch: &mut Watch<'_>,
) -> TriedFaults {
    let mut tried = TriedFaults::default();
    let config = RunConfig { fault: Some(DeviceFault { kind, number: 0 }), ..config };
    let record = record_run(options, config, &options.steps_of(config));
    // Failing reads use a disk with everything that was written, as after a process kill. Damage is
    // applied to a disk with only what was synced. Under `CLOSED_LOG_PROFILE`, that is the only
    // state that a power cut can leave, so it is image 0.
    let image = (kind != FaultKind::ReadEio).then_some(ImageNo(0));
    let case = Case { image, ..record.end_case(options.seed) };
    let Some(end) = record.points.last() else { return tried };
    let tries = options.sampling_for_fault(config.fault);
    let Ok((disk, _)) = image_of(&end.disk, &case, tries) else { return tried };
    let damages = list_damage(kind, &disk, &record);
    for fault in (0..).map(|number| DeviceFault { kind, number }) {
        let Some(result) = try_after_run(fault, &disk, &damages, &record) else { break };
        tried.count(result.name, *result.effect.as_ref().unwrap_or(&Effect::Silent));
        if let Err(failed_check) = result.effect {
            let case = Case { fault: Some(fault), ..case.clone() };
            tried.tally.add_failure(failed_check, &case, None);
        }
        tried.tally.finish_image(None);
        if watch(1, NO_SHARE).is_break() {
            break;
        }
    }
    tried
}

/// The result of trying a fault that happens after a run.
pub struct TriedFault {
    /// The name of this kind of fault.
    pub name: &'static str,
    /// What is wrong, and where.
    pub fault: String,
    /// The disk with the fault.
    pub image: Disk,
    /// What the fault did to the log, or the check that failed as a result.
    pub effect: Result<Effect, FailedCheck>,
}

/// Tries a fault on the log that a run left on `disk`; `None` if there is no fault with this
/// number. `damages` is the result of [`list_damage`].
pub fn try_after_run(
    fault: DeviceFault,
    disk: &Disk,
    damages: &[FileDamage],
    record: &Record,
) -> Option<TriedFault> {
    if fault.kind == FaultKind::ReadEio {
        let effect = try_failing_read(disk, ReadNo(fault.number), &record.log)?;
        let (name, fault, image) = (fault.kind.title(), fault.description(), disk.clone());
        return Some(TriedFault { name, fault, image, effect });
    }
    let damage = damages.get(usize::try_from(fault.number).ok()?)?;
    let image = disk.damaged(&damage.path, &damage.kind).ok()?;
    let effect = effect_of(damage, image.clone(), record);
    Some(TriedFault { name: damage.name, fault: damage.to_string(), image, effect })
}

/// Injects a read error into the recovery of the log on `disk`; `None` if recovery ends before that
/// read. The engine must not mistake the unreadable part for the end of the log.
fn try_failing_read(
    disk: &Disk,
    read: ReadNo,
    log: &LogOptions,
) -> Option<Result<Effect, FailedCheck>> {
    let fs = SimFs::on(disk.clone());
    fs.set_faults(FaultPlan::new().at_read(read));
    let opened = engine::open(&fs, &SimClock::new(), log);
    if fs.faults_hit() == 0 {
        return None;
    }
    let is_refused = matches!(opened, Err(Error::Io(_) | Error::Poisoned { .. }));
    drop(opened);
    let digest_on = |disk| recover(disk, log).map(|log| log.digest);
    Some(match (digest_on(disk.clone()), digest_on(fs.disk())) {
        (Err(failed_check), _) => Err(failed_check),
        (Ok(before), Ok(after)) if before == after && is_refused => Ok(Effect::Refused),
        (Ok(before), Ok(after)) if before == after => Ok(Effect::Masked),
        _ => {
            let message = "an unreadable part is mistaken for the end of the log";
            Err(FailedCheck::new(Check::S12, message))
        }
    })
}

/// The effect of `damage` on a closed log. The error is a failed check: the log loses something
/// silently, or it is refused without a fault that shows why. `damaged` is the disk with the
/// damaged log.
pub fn effect_of(
    damage: &FileDamage,
    damaged: Disk,
    record: &Record,
) -> Result<Effect, FailedCheck> {
    let view = LogView::open(Arc::new(SimFs::on(damaged.clone())), engine::dir());
    let faults_shown = view.map(|view| view.faults().len()).unwrap_or_default();
    let message = match recover(damaged, &record.log) {
        Ok(recovered) if recovered.digest == record.history.model().digest() => {
            return Ok(Effect::Masked);
        }
        Ok(recovered) => {
            let torn = recovered.log.recovery().torn.as_ref();
            if torn.is_some_and(|torn| torn.ambiguous) {
                return Ok(Effect::Ambiguous);
            }
            "damage to synced data is mistaken for the end of the log".to_owned()
        }
        // An operator must be able to find out why the log is refused.
        Err(failed_check) if failed_check.check == Check::S17 && faults_shown > 0 => {
            return Ok(Effect::Refused);
        }
        Err(failed_check) => failed_check.message,
    };
    Err(FailedCheck::new(Check::S12, format!("{damage}: {message}")))
}
