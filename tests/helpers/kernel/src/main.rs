//! The program that `tests/helpers/kernel/run` starts on a real file system.
//!
//!     work LOG SEED HISTORY                writes until it is killed, and reports what it did
//!     check LOG SEED HISTORY REPORT LINES  compares the recovered log with the model
//!     fill DIR own|other                   fills the disk, by the log or by another file
//!     live LOG SEED BYTES                  writes on and on to a disk of that size that is mostly live
//!
//! A log lives through several power cuts. `HISTORY` has a line for each, with the number of steps
//! that survived it. The first `LINES` lines of `REPORT` were written before the cut began.

// The real disk and the real clock are what is tested here.
#![allow(clippy::disallowed_methods)]

mod cuts;
mod full;
#[path = "../../../../crates/fastlog/tests/small_disk/life.rs"]
mod life;
mod model;

use std::path::Path;
use std::process::ExitCode;

use raftlog_fastlog::FastLog;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn run(arguments: &[&str]) -> Outcome {
    match *arguments {
        ["work", log, seed, history] => cuts::Life::new(log, seed.parse()?, history)?.work(),
        ["check", log, seed, history, report, lines] => {
            cuts::Life::new(log, seed.parse()?, history)?.check(Path::new(report), lines.parse()?)
        }
        ["fill", dir, by @ ("own" | "other")] => full::fill_and_free(Path::new(dir), by == "other"),
        ["live", log, seed, bytes] => {
            let life = life::Life::drawn(seed.parse()?, bytes.parse()?);
            let cost = life.run(2, |options| FastLog::on_disk(log, options));
            println!("{:.1}", cost.map_err(|error| format!("{life:?}: {error:?}"))?);
            Ok(())
        }
        _ => Err("wrong arguments: see the top of main.rs".into()),
    }
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match run(&arguments.iter().map(String::as_str).collect::<Vec<_>>()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
