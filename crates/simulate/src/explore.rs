//! Cuts the power at every moment of a run, and judges what is left of the log.
//!
//! A point is a moment at which the power is cut. An image is one state of the disk that a power
//! cut at a point may leave, and each point has many images. The same image can occur at several
//! points. Such an image is not tried again at a later point, unless the log has accepted more
//! operations by then, or has promised that more of them will survive.

use std::collections::HashMap;
use std::ops::ControlFlow;

use crate::case::Case;
use crate::check::Check;
use crate::cluster::ClusterLossCounter;
use crate::options::{Engine, Options};
use crate::oracle::OpNumber;
use crate::raft_fastlog::LoaderTrial;
use crate::recording::{Point, Record};
use crate::tally::Tally;
use crate::trial::FastlogTrial;
use crate::worst_crash::WorstCrash;
use raftlog_vfs::sim::{Choice, Disk, Image, ImageNo, ImageSampling, Profile, Seed};

/// How much is tried, and when to stop.
#[derive(Clone, Debug, Default)]
pub struct Budget {
    /// How many images of each point are tried, and which.
    pub sampling: ImageSampling,
    /// How many points are tried, spread evenly; `None` means all.
    pub points: Option<usize>,
    /// Stop after the point at which this many distinct images have been tried; `None` means no
    /// limit.
    pub images: Option<u64>,
    /// Stop once all of these checks have failed. An empty list never stops the run.
    pub stop_when_failed: Vec<Check>,
    /// The number of nodes in a simulated cluster, all of which lose power together. If this is
    /// `None`, no cluster is simulated.
    pub cluster: Option<u32>,
}

/// A progress callback. Its arguments are the work done since the previous call: the number of
/// images, and the share of all points in thousandths. It returns `Break` to cancel.
pub type Watch<'w> = dyn FnMut(u64, u64) -> ControlFlow<()> + 'w;

/// Opens images as a server would, and judges the logs in them. Each engine has its own trial.
pub trait Trial {
    /// Tries one image. `here` holds the case, which identifies this image in the run, and the
    /// point at which the power was cut. `build` creates the image. Returns how many operations
    /// survived, or `None` if the log does not open.
    fn try_image(
        &mut self,
        tally: &mut Tally,
        here: (&Case, &Point),
        image_digest: u128,
        build: &dyn Fn() -> Disk,
    ) -> Option<OpNumber>;

    /// Tries the log that is left if the process is killed at `point` and the power stays on.
    fn try_killed(&mut self, tally: &mut Tally, case: &Case, point: &Point);
}

/// Tries the images of a run.
pub fn explore(options: &Options, record: &Record, budget: Budget, watch: &mut Watch<'_>) -> Tally {
    let trial: Box<dyn Trial> = match options.engine {
        Engine::Fastlog => Box::new(FastlogTrial::new(record, options.seed)),
        Engine::RaftFastlog => Box::new(LoaderTrial { history: &record.history }),
    };
    Explorer::new(record, options.seed, budget, trial).run(watch)
}

/// The image with everything that was written, durable or not.
pub fn complete_image(disk: &Disk) -> Image {
    let mut images = disk.clone().with_profile(Profile::Kill).images(ImageSampling::default());
    let (no, mut choice) = (ImageNo(0), Choice::default());
    images.choose(no, &mut choice);
    Image { no, digest: images.digest(&choice), disk: images.build(&choice) }
}

/// Reseeds `sampling` for point `number`, so that each point gets its own random sample.
pub fn sampling_at_point(sampling: ImageSampling, seed: Seed, number: usize) -> ImageSampling {
    ImageSampling { seed: seed.part(number as u64), ..sampling }
}

/// Tries the images of one run.
pub struct Explorer<'a> {
    record: &'a Record,
    seed: Seed,
    budget: Budget,
    /// A cache of the results of [`Trial::try_image`]. The key is (promised operations, accepted
    /// operations, image digest).
    cached_results: HashMap<(OpNumber, OpNumber, u128), Option<OpNumber>>,
    tally: Tally,
    trial: Box<dyn Trial + 'a>,
}

impl<'a> Explorer<'a> {
    pub fn new(
        record: &'a Record,
        seed: Seed,
        budget: Budget,
        trial: Box<dyn Trial + 'a>,
    ) -> Explorer<'a> {
        let mut tally = Tally::default();
        tally.clusters = budget.cluster.map(ClusterLossCounter::new);
        tally.counts.points_covered = record.points_covered;
        for failed_check in &record.failed_checks {
            tally.add_failure(failed_check.clone(), &record.end_case(seed), None);
        }
        tally.finish_image(None);
        Explorer { record, seed, budget, cached_results: HashMap::new(), tally, trial }
    }

    pub fn run(mut self, watch: &mut Watch<'_>) -> Tally {
        // Skip the points before a device fault: they are the same as in a run without the fault.
        let first = self.record.first_point();
        let points =
            chosen_points(self.record.points.len().saturating_sub(first), self.budget.points);
        let count = points.len() as u64;
        let (mut images_reported, mut share_reported) = (0, 0);
        for (done, number) in (1..).zip(points) {
            self.try_point(first + number);
            let counts = &self.tally.counts;
            let (images, share) = (counts.images_distinct + counts.nested, 1000 * done / count);
            let flow = watch(images - images_reported, share - share_reported);
            (images_reported, share_reported) = (images, share);
            let until = &self.budget.stop_when_failed;
            let all_failed = !until.is_empty()
                && until.iter().all(|check| self.tally.violations.contains_key(check));
            let is_spent = self.budget.images.is_some_and(|max| counts.images_distinct >= max);
            if flow.is_break() || all_failed || is_spent {
                break;
            }
        }
        self.tally
    }

    /// Tries the images of one point, and a process kill at the same point.
    fn try_point(&mut self, number: usize) {
        let (record, tally) = (self.record, &mut self.tally);
        let point = &record.points[number];
        let (promises, losses) =
            (&point.power_cut_promises, record.history.losses(&point.power_cut_promises));
        let mut images =
            point.disk.images(sampling_at_point(self.budget.sampling, self.seed, number));
        tally.counts.points_enumerated += 1;
        tally.counts.points_exhaustive += u64::from(images.is_exhaustive());
        let mut choice = Choice::default();
        let mut kept_in_images = Vec::new();
        for no in (0..images.len()).map(ImageNo) {
            images.choose(no, &mut choice);
            tally.counts.images += 1;
            let image_digest = images.digest(&choice);
            let key = (promises.promised(), promises.accepted, image_digest);
            let kept = *self.cached_results.entry(key).or_insert_with(|| {
                let case = record.case(self.seed, number, Some(no));
                tally.counts.images_distinct += 1;
                let build = || images.build(&choice);
                let kept = self.trial.try_image(tally, (&case, point), image_digest, &build);
                if let Some(kept) = kept {
                    tally.count_loss(&losses[kept.0], &case, &point.before);
                }
                tally.keep_if_worst(WorstCrash::of(&losses, kept, &case));
                tally.finish_image(Some(image_digest));
                kept
            });
            kept_in_images.push(kept);
        }
        self.trial.try_killed(tally, &record.case(self.seed, number, None), point);
        if !tally.current_failures.is_empty() {
            tally.finish_image(Some(complete_image(&point.disk).digest));
        }
        if let Some(clusters) = &mut tally.clusters {
            // No other random choice uses this part of the seed.
            let seed = self.seed.part(u64::MAX / 2 - number as u64);
            clusters.cut_power(&losses, &kept_in_images, seed);
        }
    }
}

/// Which of `len` points are tried: all of them, or `max` evenly spread ones that include the last.
fn chosen_points(len: usize, max: Option<usize>) -> Vec<usize> {
    match max {
        Some(max) if max < len => (1..=max).map(|part| part * len / max - 1).collect(),
        _ => (0..len).collect(),
    }
}
