//! Tests FastLog's recovery on crash images. An image is one state of the disk that a crash may
//! leave. Each image is recovered, and the log is compared with what was promised to its callers.
//! For some images the power is cut again during the recovery, or after more entries were written.

use std::collections::HashMap;
use std::rc::Rc;

use crate::case::Case;
use crate::check::Check;
use crate::engine::{self, RecoveredLog, judge, recover, recover_on, with_consequences};
use crate::explore::{Trial, complete_image};
use crate::jobs::{JobMoment, record_moments};
use crate::oracle::{Change, Changes, FailedCheck, History, OpNumber, Promises};
use crate::recording::{Point, Record};
use crate::tally::Tally;
use crate::workload::next_entry;
use raftlog_fastlog::{FastLog, Options};
use raftlog_model::{Entry, GroupId, SharedBytes};
use raftlog_vfs::sim::{Disk, Image, ImageSampling, Operation, Seed, SimFs};

/// For one in this many distinct images, the power is cut again during the recovery.
const CRASH_AGAIN_EVERY: u64 = 8;
/// For one in this many distinct images, entries are written after the recovery, and then the power
/// is cut again.
const CONTINUE_EVERY: u64 = 4;
/// How many images are tried for each moment of a second crash.
const SECOND_IMAGES: u64 = 4;

/// Reserved moment number in a [`Case`]: the second crash comes after one more entry was appended
/// to each group of the recovered log.
pub const AFTER_APPENDING: usize = 9999;
/// Reserved moment number in a [`Case`]: the second crash comes after the entries of the first lost
/// operation were replaced by different ones.
pub const AFTER_REPLACING: usize = 9998;

/// Tests FastLog on crash images. Equal images recover to equal logs, so the result is cached. An
/// image that occurs at several moments is still checked against the promises of each moment.
pub struct FastlogTrial<'a> {
    history: &'a History,
    seed: Seed,
    options: &'a Options,
    /// Maps an image's digest to the recovered log's digest, and to whether the torn tail could
    /// also be damage (`None` if there was no torn tail).
    known_logs: HashMap<u128, (u128, Option<bool>)>,
    /// How many images were recovered.
    recovered: u64,
    /// Cache of the writes that follow a recovery. The key is the number of operations in the log,
    /// and [`AFTER_APPENDING`] or [`AFTER_REPLACING`].
    continuations: HashMap<(OpNumber, usize), Option<Rc<Continuation>>>,
}

impl<'a> FastlogTrial<'a> {
    /// A trial for the run in `record`. `seed` determines the images of second crashes.
    pub fn new(record: &'a Record, seed: Seed) -> FastlogTrial<'a> {
        FastlogTrial {
            history: &record.history,
            seed,
            options: &record.log,
            known_logs: HashMap::new(),
            recovered: 0,
            continuations: HashMap::new(),
        }
    }

    /// Looks up an image in the cache. Returns the number of operations that survived, and whether
    /// the torn tail, if there was one, could be damage. Returns `None` if the image is not cached,
    /// or if the log that was recovered from it breaks one of the `promises`.
    fn known_result(
        &self,
        image_digest: u128,
        promises: &Promises,
    ) -> Option<(OpNumber, Option<bool>)> {
        let (digest, torn) = *self.known_logs.get(&image_digest)?;
        let kept =
            self.history.last_count_with_digest(digest, promises.promised(), promises.accepted)?;
        Some((kept, torn))
    }

    /// Cuts the power before every sync that recovering `disk` performs.
    fn crash_the_recovery(&self, tally: &mut Tally, case: &Case, point: &Point, disk: Disk) {
        for (number, moment) in moments_of_recovery(disk, self.options).iter().enumerate() {
            for Image { no, digest, disk } in second_images(&moment.disk, self.seed, number) {
                tally.counts.nested += 1;
                if self.known_result(digest, &point.power_cut_promises).is_none()
                    && let Err(failed_checks) =
                        judge(disk, self.options, self.history, &point.power_cut_promises)
                {
                    let case = Case { then: vec![(number, no)], ..case.clone() };
                    tally.add_failures(
                        with_recovery_crash_check(failed_checks, moment),
                        &case,
                        point,
                    );
                }
            }
        }
    }

    /// Writes to the recovered log, cuts the power, and checks that the new writes survive.
    fn write_and_crash(
        &mut self,
        tally: &mut Tally,
        (case, point): (&Case, &Point),
        recovered: RecoveredLog,
        kept: OpNumber,
    ) {
        // Every other time, the new entries replace lost ones, if any were lost.
        let replaces = self.recovered.is_multiple_of(2 * CONTINUE_EVERY);
        let replacing = if replaces { self.continuation(kept, AFTER_REPLACING) } else { None };
        let moment = if replacing.is_some() { AFTER_REPLACING } else { AFTER_APPENDING };
        let Some(next) = replacing.or_else(|| self.continuation(kept, moment)) else { return };
        let disk = match next.run(recovered) {
            Ok(disk) => disk,
            Err(failed_check) => return tally.add_failures([failed_check], case, point),
        };
        for Image { no, disk, .. } in second_images(&disk, self.seed, moment) {
            tally.counts.nested += 1;
            if let Err(failed_check) = next.judge(disk, self.options) {
                let case = Case { then: vec![(moment, no)], ..case.clone() };
                tally.add_failures([failed_check], &case, point);
            }
        }
    }

    fn continuation(&mut self, kept: OpNumber, moment: usize) -> Option<Rc<Continuation>> {
        let history = self.history;
        let known = self.continuations.entry((kept, moment));
        known.or_insert_with(|| Continuation::of(history, kept, moment).map(Rc::new)).clone()
    }
}

impl Trial for FastlogTrial<'_> {
    fn try_image(
        &mut self,
        tally: &mut Tally,
        (case, point): (&Case, &Point),
        image_digest: u128,
        build: &dyn Fn() -> Disk,
    ) -> Option<OpNumber> {
        let (history, promises) = (self.history, &point.power_cut_promises);
        if let Some((kept, torn)) = self.known_result(image_digest, promises) {
            tally.count_torn_tail(torn);
            tally.counts.recovered_ok += 1;
            return Some(kept);
        }
        self.recovered += 1;
        let crashes_again = self.recovered % CRASH_AGAIN_EVERY == 1;
        let disk = build();
        let recovered = match recover(disk.clone(), self.options) {
            Ok(recovered) => recovered,
            Err(failed_check) => {
                tally.counts.refused += 1;
                tally.add_failures(with_consequences(failed_check, promises), case, point);
                return None;
            }
        };
        let torn = recovered.log.recovery().torn.as_ref().map(|torn| torn.ambiguous);
        tally.count_torn_tail(torn);
        if crashes_again {
            tally.add_failures(recovered.check_cut_is_reported(&disk), case, point);
        }
        self.known_logs.insert(image_digest, (recovered.digest, torn));
        let kept = match recovered.judge(history, promises) {
            Ok(kept) => {
                tally.counts.recovered_ok += 1;
                // An operation that returned an error may still have reached the disk. If the log
                // holds such an operation, the history cannot predict what the log must hold after
                // more writes, so nothing more is written.
                let is_known = history.has_digest_after(kept, recovered.digest);
                if self.recovered.is_multiple_of(CONTINUE_EVERY) && is_known {
                    self.write_and_crash(tally, (case, point), recovered, kept);
                } else if self.recovered % CRASH_AGAIN_EVERY == 2 {
                    // Recover one image in eight a second time. The remainder is 2 so that these
                    // are not the images that get a crash during recovery (remainder 1).
                    tally.add_failures(recovered.check_second_recovery(self.options), case, point);
                }
                kept
            }
            Err(failed_checks) => {
                tally.add_failures(failed_checks, case, point);
                // The log has failed a check, but a real node would continue with it. The
                // operations before the first missing one therefore count as kept.
                history.intact_prefix(promises, &recovered.state)
            }
        };
        if crashes_again {
            self.crash_the_recovery(tally, case, point, disk);
        }
        Some(kept)
    }

    fn try_killed(&mut self, tally: &mut Tally, case: &Case, point: &Point) {
        // One of the power-cut images usually has the same content, so try the cache first.
        if self.known_result(complete_image(&point.disk).digest, &point.kill_promises).is_none() {
            let judged =
                judge(point.disk.clone(), self.options, self.history, &point.kill_promises);
            tally.add_failures(judged.err().unwrap_or_default(), case, point);
        }
    }
}

/// The moments before each sync of a recovery.
pub fn moments_of_recovery(disk: Disk, options: &Options) -> Vec<JobMoment> {
    // The result is not checked here, because the same image is also recovered and judged without
    // recording moments.
    record_moments(&SimFs::on(disk), Operation::is_sync, |fs| recover_on(fs.clone(), options)).0
}

/// Adds check S13 to the checks that failed after a crash at this moment of a recovery. S13
/// requires that such a crash loses nothing, so S13 fails whenever another check does.
pub fn with_recovery_crash_check(
    mut failed_checks: Vec<FailedCheck>,
    moment: &JobMoment,
) -> Vec<FailedCheck> {
    if let Some(first) = failed_checks.first() {
        let before = &moment.before;
        let message = format!("after a crash during recovery, before {before}: {}", first.message);
        failed_checks.insert(0, FailedCheck::new(Check::S13, message));
    }
    failed_checks
}

/// A few distinct images of a second crash, at moment `number`.
fn second_images(disk: &Disk, seed: Seed, number: usize) -> Vec<Image> {
    disk.images(second_crash_sampling(seed, number))
        .distinct()
        .take(SECOND_IMAGES as usize)
        .collect()
}

/// Which images to try for a second crash at moment `number`.
pub fn second_crash_sampling(seed: Seed, number: usize) -> ImageSampling {
    let (samples, exhaustive_max) = (SECOND_IMAGES * 2, SECOND_IMAGES * 2);
    let seed = seed.part(u64::MAX - number as u64);
    ImageSampling { samples, exhaustive_max, seed, ..ImageSampling::default() }
}

/// The operations to write to a recovered log, and the digest that the log must have afterwards.
pub struct Continuation {
    pub operations: Vec<Changes>,
    pub digest: u128,
}

impl Continuation {
    /// The continuation for `moment`, which is [`AFTER_APPENDING`] or [`AFTER_REPLACING`]. `None`
    /// if there is nothing to replace.
    pub fn of(history: &History, kept: OpNumber, moment: usize) -> Option<Continuation> {
        match moment {
            AFTER_REPLACING => Continuation::replacing(history, kept),
            _ => Some(Continuation::appending(history, kept)),
        }
    }

    /// One more entry in each group, after the first `kept` operations.
    pub fn appending(history: &History, kept: OpNumber) -> Continuation {
        let mut model = history.model_after(kept);
        let mut operations = Vec::new();
        if model.groups().len() == 0 {
            operations.push(vec![(GroupId::named("new"), Change::Create)]);
            model.apply(&operations[0]);
        }
        let append = |(id, held)| vec![(id, Change::Append(vec![next_entry(&held)]))];
        let appends: Vec<Changes> = model.state().into_iter().map(append).collect();
        appends.iter().for_each(|changes| model.apply(changes));
        operations.extend(appends);
        Continuation { operations, digest: model.digest() }
    }

    /// Replaces the entries of the first lost operation with different entries of the same length.
    /// Returns `None` if no operation was lost, if the first lost operation was not a single
    /// append, or if the model does not allow the new append. Later lost entries may still be in
    /// the file, right after the new ones, and must not come back.
    fn replacing(history: &History, kept: OpNumber) -> Option<Continuation> {
        let mut model = history.model_after(kept);
        let (changes, _) = history.operation(kept.0)?;
        let [(id, Change::Append(entries))] = changes.as_slice() else { return None };
        let inverted =
            |payload: &SharedBytes| -> Vec<u8> { payload.iter().map(|byte| !byte).collect() };
        let other = |entry: &Entry| Entry {
            payload: entry.payload.as_ref().map(|payload| inverted(payload).into()),
            ..entry.clone()
        };
        let changes = vec![(id.clone(), Change::Append(entries.iter().map(other).collect()))];
        if !model.admits(&changes) {
            return None;
        }
        model.apply(&changes);
        Some(Continuation { operations: vec![changes], digest: model.digest() })
    }

    /// Writes the operations, makes them durable, and returns the disk. Fails check S14 (a
    /// recovered log must be writable) if the log refuses the writes.
    pub fn run(&self, recovered: RecoveredLog) -> Result<Disk, FailedCheck> {
        let RecoveredLog { log, fs, .. } = recovered;
        let write = |changes: &Changes| match changes.as_slice() {
            [(id, Change::Create)] => log.create_group(id).map(drop),
            _ => log.write(engine::encode(&log, changes)?),
        };
        let written = self.operations.iter().try_for_each(write).and_then(|()| log.sync());
        written.map(|_| fs.disk()).map_err(|error| {
            FailedCheck::new(Check::S14, format!("cannot be written after recovery: {error}"))
        })
    }

    /// Recovers the disk after a second crash. Fails check S14 if anything that was written is
    /// missing.
    pub fn judge(&self, disk: Disk, options: &Options) -> Result<FastLog, FailedCheck> {
        match recover(disk, options) {
            Ok(again) if again.digest == self.digest => Ok(again.log),
            Ok(_) => Err(FailedCheck::lost_after_recovery()),
            Err(failed_check) => {
                let message = format!(
                    "after recovery, new writes and another crash: {}",
                    failed_check.message
                );
                Err(FailedCheck::new(Check::S14, message))
            }
        }
    }
}
