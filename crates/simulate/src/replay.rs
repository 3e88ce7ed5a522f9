//! Replays one case, and reports it in detail. A case identifies a simulated crash: the moment at
//! which the power was cut, and the image (the state of the disk) that was left.

use std::path::PathBuf;

use data_encoding::HEXLOWER;
use schemars::JsonSchema;
use serde::Serialize;

use crate::case::Case;
use crate::describe::{calls_before, decisions_text, file_name};
use crate::engine::{self, recover, with_consequences};
use crate::explore::sampling_at_point;
use crate::faults::{DeviceFault, Effect, FaultKind, TriedFault, list_damage, try_after_run};
use crate::group_loss::{GroupLoss, group_losses};
use crate::options::{Engine, Options};
use crate::oracle::{FailedCheck, OpNumber, Promises, State};
use crate::outcome::Finding;
use crate::raft_fastlog;
use crate::recording::{Record, RunConfig, record_run};
use crate::tally::{Tally, findings_of};
use crate::trial::{
    AFTER_APPENDING, AFTER_REPLACING, Continuation, moments_of_recovery, second_crash_sampling,
    with_recovery_crash_check,
};
#[cfg(all(test, feature = "planted"))]
use crate::workload::Step;
use raftlog_fastlog::{FastLog, Options as LogOptions};
use raftlog_vfs::sim::{Choice, Decision, Disk, ImageNo, ImageSampling, SimFs};
use raftlog_vfs::{OpenMode, Vfs};

/// How many calls before the crash to show at most.
const CALLS_SHOWN: usize = 40;
/// How many bytes of a torn tail to show at most. A torn tail is an incomplete write at the end of
/// the log, which recovery truncates.
const TAIL_BYTES: usize = 64;

/// Why a case cannot be replayed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The run has no such moment, or the moment has no such disk state.
    #[error("there is no such case: {what}")]
    NoSuchCase {
        /// What is missing.
        what: String,
    },
}

/// The report on a replayed case.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Replayed {
    /// The case.
    pub case: String,
    /// The job during which the power was cut; null for the normal log workload.
    pub job: Option<&'static str>,
    /// The flags that choose the mode.
    pub mode: String,
    /// The device fault; null if there was none.
    pub fault: Option<String>,
    /// What the file system may do with unsynced writes.
    pub profile: &'static str,
    /// What was about to happen when the power was cut.
    pub before: String,
    /// Operations that the log had accepted.
    pub accepted: u64,
    /// Operations that must survive.
    pub promised: u64,
    /// Operations that survived. Null if the recovered log has the wrong content, or if the fault
    /// is damage to a closed log or a read error.
    pub recovered: Option<u64>,
    /// The last calls that changed the disk, oldest first.
    pub calls: Vec<String>,
    /// Which unsynced changes survived the power cut.
    pub decisions: Vec<String>,
    /// The result of the recovery.
    pub verdict: String,
    /// Where the torn tail begins; null if nothing was cut.
    pub first_bad: Option<FirstBad>,
}

/// The first bytes of a torn tail that recovery truncated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct FirstBad {
    /// The file.
    pub file: String,
    /// Where the tail begins.
    pub offset_bytes: u64,
    /// The tail's first bytes, in hexadecimal.
    pub hex: String,
}

/// The result of a replay.
pub struct Found {
    /// The report.
    pub replayed: Replayed,
    /// The checks that fail.
    pub findings: Vec<Finding>,
    /// What the last crash left, before it was recovered.
    pub image: Disk,
    /// The directory in `image` that holds the log or the job's target.
    pub root: PathBuf,
}

/// The result of recovering and judging an image.
pub struct Verdict {
    /// What the last crash left.
    image: Disk,
    /// How many operations the recovered log holds. `None` if the log does not open or its content
    /// is wrong, and always if the fault is damage to a closed log or a read error.
    kept: Option<OpNumber>,
    text: String,
    pub failed_checks: Vec<FailedCheck>,
}

impl Verdict {
    fn failed(image: Disk, text: impl Into<String>, failed_checks: Vec<FailedCheck>) -> Verdict {
        Verdict { image, kept: None, text: text.into(), failed_checks }
    }

    /// The log does not open.
    fn refused(image: Disk, failed_check: FailedCheck, promises: &Promises) -> Verdict {
        Verdict::failed(
            image,
            failed_check.message.clone(),
            with_consequences(failed_check, promises),
        )
    }
}

pub(crate) fn no_such_case(what: impl Into<String>) -> Error {
    Error::NoSuchCase { what: what.into() }
}

/// Replays a case, in the first mode and profile of `options`. Also returns what the crash left of
/// each group.
///
/// # Errors
/// When the run has no such moment, or the moment has no such image.
pub fn replay(options: &Options, case: &Case) -> Result<(Found, Vec<GroupLoss>), Error> {
    let options = Options { seed: case.seed, ..options.clone() };
    let config = config_of(&options, case)?;
    let record = record_run(&options, config, &options.steps_of(config));
    let found = replay_record(&options, &record, case)?;
    let groups = groups_after(&options, &record, case, &found);
    Ok((found, groups))
}

fn groups_after(options: &Options, record: &Record, case: &Case, found: &Found) -> Vec<GroupLoss> {
    let acknowledged = record.points[case.point].must_survive(case).acknowledged;
    let image = found.image.clone();
    let recovered = match options.engine {
        Engine::Fastlog => recover(image, &record.log).map(|log| log.state),
        Engine::RaftFastlog => raft_fastlog::read(image).map(|content| content.state),
    };
    let recovered: State = recovered.unwrap_or_default();
    let kept = found.replayed.recovered.map(|kept| OpNumber(kept as usize).min(acknowledged));
    let surviving = kept.map(|kept| record.history.state_after(kept));
    let surviving = surviving.as_ref().unwrap_or(&recovered);
    group_losses(&record.history.state_after(acknowledged), &recovered, surviving)
}

fn config_of(options: &Options, case: &Case) -> Result<RunConfig, Error> {
    let (Some(mode), Some(profile)) = (options.modes.first(), options.profiles.first()) else {
        return Err(no_such_case("no mode"));
    };
    Ok(RunConfig { mode: *mode, profile: *profile, fault: case.fault })
}

/// Like [`replay`], but with `steps` as the workload.
#[cfg(all(test, feature = "planted"))]
pub fn replay_of(options: &Options, steps: &[Step], case: &Case) -> Result<Found, Error> {
    let record = record_run(options, config_of(options, case)?, steps);
    replay_record(options, &record, case)
}

fn replay_record(options: &Options, record: &Record, case: &Case) -> Result<Found, Error> {
    let config = config_of(options, case)?;
    let (verdict, decisions) = judge_case(options, record, case)?;
    let point = &record.points[case.point];
    let promises = point.must_survive(case);
    let is_fastlog = options.engine == Engine::Fastlog;
    let replayed = Replayed {
        case: case.to_string(),
        job: None,
        mode: config.mode.flags(),
        fault: case.fault.map(DeviceFault::description),
        profile: config.profile.as_str(),
        before: point.before.clone(),
        accepted: promises.accepted.0 as u64,
        promised: promises.promised().0 as u64,
        recovered: verdict.kept.map(|kept| kept.0 as u64),
        calls: calls_before(&point.disk, &record.trace, CALLS_SHOWN),
        decisions: decisions_text(case, &decisions, &record.trace),
        verdict: verdict.text,
        first_bad: if is_fastlog { first_bad(&verdict.image, &record.log) } else { None },
    };
    // Failed checks are counted as in a simulation, so that the findings are the same.
    let mut tally = Tally::default();
    if *case == record.end_case(case.seed) {
        // Failures that need no crash are reported under the run's end case.
        record
            .failed_checks
            .iter()
            .for_each(|failed_check| tally.add_failure(failed_check.clone(), case, None));
    }
    let is_during_run = case.fault.is_none_or(|fault| fault.kind.is_during_run());
    let before = is_during_run.then_some(&point.before);
    verdict
        .failed_checks
        .into_iter()
        .for_each(|failed_check| tally.add_failure(failed_check, case, before));
    if let Some(kept) = verdict.kept {
        tally.count_loss(&record.history.loss(kept, promises), case, &point.before);
    }
    tally.finish_image(None);
    let findings = findings_of(options, config, &tally);
    Ok(Found { replayed, findings, image: verdict.image, root: engine::dir().to_owned() })
}

/// Judges a case of the run in `record`. Also returns what became of each pending change, that is,
/// each change to the disk that was not yet synced when the power was cut.
pub fn judge_case(
    options: &Options,
    record: &Record,
    case: &Case,
) -> Result<(Verdict, Vec<Decision>), Error> {
    let is_during_run = case.fault.is_some_and(|fault| fault.kind.is_during_run());
    if is_during_run && record.failure.is_none() {
        return Err(no_such_case("the run has no such call"));
    }
    let moments = record.points.len();
    let point = record.points.get(case.point);
    let point = point.ok_or_else(|| no_such_case(format!("the run has {moments} crash points")))?;
    let (disk, decisions) = image_of(&point.disk, case, options.sampling_for_fault(case.fault))?;
    let promises = point.must_survive(case);
    let verdict = match options.engine {
        Engine::Fastlog => judge_fastlog(record, case, promises, disk)?,
        Engine::RaftFastlog => judge_raft_fastlog(record, promises, disk),
    };
    Ok((verdict, decisions))
}

/// Builds the disk image for `case`, and reports what became of each pending change. `tries`
/// determines which images each moment has.
pub fn image_of(
    disk: &Disk,
    case: &Case,
    tries: ImageSampling,
) -> Result<(Disk, Vec<Decision>), Error> {
    match case.image {
        Some(no) => build_image(disk, sampling_at_point(tries, case.seed, case.point), no),
        None => Ok((disk.clone(), Vec::new())),
    }
}

/// Image `no` of `disk`, and what became of each pending change.
fn build_image(
    disk: &Disk,
    tries: ImageSampling,
    no: ImageNo,
) -> Result<(Disk, Vec<Decision>), Error> {
    let mut images = disk.images(tries);
    if no.0 >= images.len() {
        return Err(no_such_case("this crash point has no such disk image"));
    }
    let mut choice = Choice::default();
    images.choose(no, &mut choice);
    Ok((images.build(&choice), images.decisions(&choice)))
}

/// The first bytes of the tail that recovery cuts from `image`.
fn first_bad(image: &Disk, log: &LogOptions) -> Option<FirstBad> {
    let recovered = recover(image.clone(), log).ok()?;
    let place = recovered.log.recovery().torn.as_ref()?.place.clone();
    let file = SimFs::on(image.clone()).open(&place.file, OpenMode::Read).ok()?;
    let mut bytes = [0; TAIL_BYTES];
    let read = file.read_at(place.offset_bytes, &mut bytes).ok()?;
    let hex = HEXLOWER.encode(&bytes[..read]);
    Some(FirstBad { file: file_name(&place.file), offset_bytes: place.offset_bytes, hex })
}

/// Judges what raft-fastlog loads from an image.
fn judge_raft_fastlog(record: &Record, promises: &Promises, image: Disk) -> Verdict {
    let read = match raft_fastlog::read(image.clone()) {
        Ok(read) => read,
        Err(failed_check) => return Verdict::refused(image, failed_check, promises),
    };
    let (kept, failed_checks) = read.judge(&record.history, promises);
    Verdict { image, kept, text: read.verdict(), failed_checks }
}

/// Judges how the engine recovers the image of a case, after the second crash if the case has one.
fn judge_fastlog(
    record: &Record,
    case: &Case,
    promises: &Promises,
    disk: Disk,
) -> Result<Verdict, Error> {
    let log = &record.log;
    if let Some(fault) = case.fault.filter(|fault| !fault.kind.is_during_run()) {
        let is_closed = case.point + 1 == record.points.len();
        let damages = list_damage(fault.kind, &disk, record);
        let result = try_after_run(fault, &disk, &damages, record);
        let result = result.filter(|_| is_closed || fault.kind == FaultKind::ReadEio);
        let TriedFault { fault, image, effect, .. } =
            result.ok_or_else(|| no_such_case("the fault does not happen at this crash point"))?;
        let text = format!("{fault}: {}", effect.as_ref().unwrap_or(&Effect::Silent).as_str());
        return Ok(Verdict::failed(image, text, effect.err().into_iter().collect()));
    }
    let Some((moment, no)) = case.then.first().copied() else {
        return Ok(judge_recovery(record, promises, disk));
    };
    let tries = second_crash_sampling(case.seed, moment);
    // `moment` says when the second crash happens. The reserved values `AFTER_APPENDING` and
    // `AFTER_REPLACING` mean that recovery finished and the log was written to again. Any other
    // value identifies a moment during recovery.
    if !matches!(moment, AFTER_APPENDING | AFTER_REPLACING) {
        let moments = moments_of_recovery(disk, log);
        let crash = moments.get(moment);
        let crash = crash.ok_or_else(|| no_such_case("the recovery has no such crash point"))?;
        let (image, _) = build_image(&crash.disk, tries, no)?;
        let verdict = judge_recovery(record, promises, image);
        return Ok(Verdict {
            failed_checks: with_recovery_crash_check(verdict.failed_checks, crash),
            ..verdict
        });
    }
    let recovered = match recover(disk.clone(), log) {
        Ok(recovered) => recovered,
        Err(failed_check) => return Ok(Verdict::refused(disk, failed_check, promises)),
    };
    let kept = match recovered.judge(&record.history, promises) {
        Ok(kept) => kept,
        Err(failed_checks) => {
            return Ok(Verdict::failed(disk, "a guarantee is violated", failed_checks));
        }
    };
    let next = Continuation::of(&record.history, kept, moment)
        .ok_or_else(|| no_such_case("nothing was lost that could be replaced"))?;
    let (image, _) = match next.run(recovered) {
        Ok(written) => build_image(&written, tries, no)?,
        Err(failed_check) => {
            return Ok(Verdict::failed(disk, failed_check.message.clone(), vec![failed_check]));
        }
    };
    Ok(match next.judge(image.clone(), log) {
        Ok(log) => {
            Verdict { image, kept: Some(kept), text: report_of(&log), failed_checks: Vec::new() }
        }
        Err(failed_check) => {
            Verdict::failed(image, failed_check.message.clone(), vec![failed_check])
        }
    })
}

/// Judges how the engine recovers an image, and whether a second recovery gives the same result.
fn judge_recovery(record: &Record, promises: &Promises, image: Disk) -> Verdict {
    let recovered = match recover(image.clone(), &record.log) {
        Ok(recovered) => recovered,
        Err(failed_check) => return Verdict::refused(image, failed_check, promises),
    };
    let text = report_of(&recovered.log);
    let mut failed_checks: Vec<FailedCheck> =
        recovered.check_cut_is_reported(&image).into_iter().collect();
    let kept = recovered.judge(&record.history, promises);
    let kept = kept.map_err(|more| failed_checks.extend(more)).ok();
    if kept.is_some() {
        failed_checks.extend(recovered.check_second_recovery(&record.log));
    }
    Verdict { image, kept, text, failed_checks }
}

fn report_of(log: &FastLog) -> String {
    let report = log.recovery();
    match &report.torn {
        Some(torn) => format!(
            "torn tail truncated: {}, last good sequence {}, {} frames and {} segments after it",
            torn.place, torn.last.0, torn.frames_behind, torn.segments_behind
        ),
        None if report.clean => "closed properly, nothing to do".to_owned(),
        None => format!("opened, {} frames replayed, nothing truncated", report.frames),
    }
}
