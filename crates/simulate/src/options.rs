//! The options of a simulation, and the command-line flags that reproduce it.
//!
//! The simulator cuts the power at many moments. An image is one state of the disk that a power cut
//! at such a moment may leave.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::engine;
use crate::faults::{DeviceFault, FaultKind, steps_with_sync_slot_payloads};
use crate::jobs::TargetJob;
use crate::latency::DiskModel;
use crate::mode::Mode;
use crate::raft_fastlog;
use crate::recording::RunConfig;
use crate::shape::{Shape, ShapeText};
use crate::workload::{Step, plan, reduced};
use raftlog_model::{GroupId, Severity};
use raftlog_vfs::sim::{ImageSampling, Profile, Seed, Torn};

/// How many random images are tried for each moment by default.
pub const IMAGES: u64 = 48;

/// Which log is tested.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Engine {
    /// FastLog, as it is shipped.
    #[default]
    Fastlog,
    /// The single-file log of tidwall/raft-fastlog. The simulator writes what that library writes,
    /// and reads it back as the library's loader would.
    RaftFastlog,
}

impl Engine {
    /// Both logs.
    pub const ALL: [Engine; 2] = [Engine::Fastlog, Engine::RaftFastlog];

    /// The name on the command line and in every output.
    pub fn as_str(self) -> &'static str {
        match self {
            Engine::Fastlog => "fastlog",
            Engine::RaftFastlog => "raft-fastlog",
        }
    }
}

/// A cancellation flag for all threads of a simulation. Clones share the flag.
#[derive(Clone, Debug, Default)]
pub struct Stop(Arc<AtomicBool>);

impl Stop {
    /// Asks the simulation to stop.
    pub(crate) fn ask(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Whether the simulation was asked to stop.
    pub(crate) fn is_requested(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// `Break` if the simulation was asked to stop. Callbacks return this value to end a loop.
    pub(crate) fn flow(&self) -> ControlFlow<()> {
        if self.is_requested() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

/// What to simulate.
#[derive(Clone, Debug)]
pub struct Options {
    /// The log to test.
    pub engine: Engine,
    /// The modes to try: combinations of durability level, strategy and flush policy.
    pub modes: Vec<Mode>,
    /// The kinds of file systems to try.
    pub profiles: Vec<Profile>,
    /// How finely a power cut may mix two versions of a page.
    pub torn: Torn,
    /// Determines the workload and every random choice.
    pub seed: Seed,
    /// The groups, payload sizes and length of the workload.
    pub shape: Shape,
    /// How long the disk takes for a write and for a sync.
    pub disk: DiskModel,
    /// Number of power cuts per mode; `None` cuts at every moment that matters.
    pub points: Option<usize>,
    /// How many random images to try per moment. If a power cut at some moment can leave at most
    /// eight times this many different images, all of them are tried instead.
    pub images: u64,
    /// Whether to inject device faults too.
    pub faults: bool,
    /// Other raftlog jobs, such as `migrate`, during which the power is cut.
    pub jobs: Vec<TargetJob>,
    /// Whether to assume power-safe overwrite: a write that a power cut interrupts changes no byte
    /// outside its range. Without this assumption, failed checks are only warnings.
    pub psow: bool,
    /// How many nodes lose power together; `None` tries no clusters.
    pub cluster: Option<u32>,
    /// Names the store that the workload is modelled on, if any. This is usually its path. If only
    /// the shape of the store was given, it is a description instead.
    pub source: Option<String>,
    /// The peak append rate of `source` in entries per second, if that store records timestamps.
    pub busiest_second: Option<u64>,
    /// The cancellation flag. Another thread can set it to end [`simulate`](crate::simulate) early.
    /// The simulation never sets this flag itself, even when its observer cancels it.
    pub stop: Stop,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            engine: Engine::Fastlog,
            modes: Mode::all(),
            profiles: vec![Profile::StrictPosix],
            torn: Torn::Sectors,
            seed: Seed(0x7f3a),
            shape: Shape::usual(200),
            disk: DiskModel::Nvme,
            points: None,
            images: IMAGES,
            faults: true,
            jobs: Vec::new(),
            psow: true,
            cluster: None,
            source: None,
            busiest_second: None,
            stop: Stop::default(),
        }
    }
}

impl Options {
    /// The flags that `raftlog simulate --replay CASE` needs in addition to the mode's flags. Each
    /// begins with a space. Options with their default value need no flag.
    pub(crate) fn flags(&self, profile: Profile) -> String {
        let defaults = Options::default();
        let Shape { steps, left_out, payload_max_bytes, .. } = &self.shape;
        let flags = [
            (self.engine != defaults.engine).then(|| format!("--engine {}", self.engine.as_str())),
            (profile != Profile::StrictPosix).then(|| format!("--profile {profile}")),
            (self.torn != defaults.torn).then(|| format!("--torn {}", self.torn.as_str())),
            (self.disk != defaults.disk).then(|| format!("--disk {}", self.disk)),
            (*steps != defaults.shape.steps).then(|| format!("--steps {steps}")),
            (self.images != defaults.images).then(|| format!("--states {}", self.images)),
            (!self.psow).then(|| "--no-psow".to_owned()),
            (!left_out.is_empty()).then(|| format!("--without {left_out}")),
            payload_max_bytes.map(|max| format!("--payload-max {max}")),
            // Pass the shape rather than the store's path: the store may change, and other machines
            // do not have it.
            self.source.as_ref().map(|_| format!("--shape {}", ShapeText::of(&self.shape))),
        ];
        flags.into_iter().flatten().map(|flag| format!(" {flag}")).collect()
    }

    /// The severity of a broken promise.
    pub(crate) fn severity(&self) -> Severity {
        if self.psow { Severity::Error } else { Severity::Warning }
    }

    /// Lines for the report: what the simulation assumes about the device, and how it sets up the
    /// log.
    pub fn assumptions(&self) -> Vec<String> {
        let mut assumptions = vec!["a sync that succeeds is on the disk".to_owned()];
        if self.psow {
            assumptions.push("a write changes no byte outside its range".to_owned());
        }
        match self.engine {
            Engine::Fastlog => {
                let default = raftlog_fastlog::Options::default().queue_entries;
                let simulated = engine::QUEUE_ENTRIES;
                assumptions.push(format!(
                    "a queue of {simulated} entries, which mem-first may lose \
                     (the default is {default})"
                ));
            }
            Engine::RaftFastlog => {
                // tidwall/raft-fastlog never syncs the directory, so without this assumption a
                // power cut could always remove the whole file.
                assumptions.push("the log's directory entry is on the disk".to_owned());
                let rewrite_kib = self.shape.segment_bytes >> 10;
                assumptions.push(format!(
                    "its file is rewritten at {rewrite_kib} KiB (the default is 64 MiB)"
                ));
            }
        }
        assumptions
    }

    /// Adapts these options to raft-fastlog, which has one group, one strategy and one flush
    /// policy.
    pub fn of_raft_fastlog(mut self) -> Options {
        self.engine = Engine::RaftFastlog;
        self.modes.retain(|mode| (mode.order, mode.flushing) == Default::default());
        self.shape.groups = vec![GroupId::Unnamed];
        self.faults = false;
        self.jobs.clear();
        self
    }

    /// The steps of the workload.
    pub(crate) fn plan(&self) -> Vec<Step> {
        match self.engine {
            Engine::Fastlog => plan(self.seed, &self.shape),
            Engine::RaftFastlog => {
                let steps = raft_fastlog::plan(self.seed, &self.shape);
                reduced(raft_fastlog::empty_log(), steps, &self.shape)
            }
        }
    }

    /// The steps of a run. Some device faults need steps that differ from the workload's.
    pub(crate) fn steps_of(&self, config: RunConfig) -> Vec<Step> {
        let kind = config.fault.map(|fault| fault.kind);
        let mut steps = match kind {
            Some(FaultKind::Block) => steps_with_sync_slot_payloads(),
            _ => self.plan(),
        };
        // These faults damage a closed log, so the run closes it at the end.
        if let Some(FaultKind::Damage | FaultKind::Block) = kind {
            steps.push(Step::Reopen { closing: true });
        }
        steps
    }

    /// How many images of a moment are tried, and which.
    pub(crate) fn sampling(&self) -> ImageSampling {
        ImageSampling {
            torn: self.torn,
            // In a torn image, a page is a mixture of two versions. Only such images can show a
            // write changing bytes outside its range, so try more of them when `psow` is off.
            torn_more: if self.psow { self.images.div_ceil(6) } else { self.images },
            seed: self.seed,
            exhaustive_max: self.images.saturating_mul(8),
            samples: self.images,
            psow: self.psow,
        }
    }

    /// Like [`Options::sampling`], but with a sixth of the samples. It is used for faults and
    /// jobs, which need many runs.
    pub(crate) fn reduced_sampling(&self) -> ImageSampling {
        let samples = self.images.div_ceil(6).max(2);
        ImageSampling { samples, exhaustive_max: samples * 8, ..self.sampling() }
    }

    /// The image sampling for a run, which is reduced if the run has a `fault`.
    pub(crate) fn sampling_for_fault(&self, fault: Option<DeviceFault>) -> ImageSampling {
        if fault.is_some() { self.reduced_sampling() } else { self.sampling() }
    }
}
