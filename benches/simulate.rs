//! Measures how many disk images `simulate` checks per second: `cargo bench --bench simulate`.
//!
//! `simulate` writes a log to a simulated disk and cuts the power. An image is what the disk may
//! hold afterwards. `simulate` recovers the log from each image and checks the result.
//!
//! This program runs three simulations, each ten times and on one thread. The first is short. The
//! second is the same, but with torn pages: a power cut may leave a page with both old and new
//! sectors. The third is longer and has larger segments. For each simulation, the program prints
//! the rates of the slowest, the median and the fastest run.

use raftlog::event::Unobserved;
use raftlog::simulate::{Cases, Mode, Options, Shape, simulate};
use raftlog::vfs::Clock;
use raftlog::vfs::os::OsClock;
use raftlog::vfs::sim::Torn;

const RUNS: usize = 10;

fn options(steps: usize, segment_bytes: u64, torn: Torn) -> Options {
    Options {
        modes: vec![Mode::default()],
        torn,
        shape: Shape { segment_bytes, ..Shape::usual(steps) },
        faults: false,
        ..Options::default()
    }
}

fn images_per_second(options: &Options) -> u64 {
    let start = OsClock.monotonic();
    let simulation = simulate(options, &OsClock, &mut Unobserved, &mut |_| {}, Cases::Described);
    let took = OsClock.monotonic().saturating_sub(start);
    let modes = simulation.outcome.result.modes.iter();
    // `nested` counts the images from a second power cut, during or after recovery from the first.
    let images: u64 = modes.map(|mode| mode.images_distinct + mode.nested).sum();
    images * 1_000_000 / (took.as_micros() as u64).max(1)
}

#[allow(clippy::print_stdout)]
fn main() {
    for (name, options) in [
        ("60 steps", options(60, 16 << 10, Torn::No)),
        ("60 steps, torn pages", options(60, 16 << 10, Torn::Sectors)),
        ("400 steps, segments of 256 KiB", options(400, 256 << 10, Torn::No)),
    ] {
        let mut rates: Vec<u64> = (0..RUNS).map(|_| images_per_second(&options)).collect();
        rates.sort_unstable();
        println!(
            "{name}: {} / {} / {} images per second",
            rates[0],
            rates[RUNS / 2],
            rates[RUNS - 1]
        );
    }
}
