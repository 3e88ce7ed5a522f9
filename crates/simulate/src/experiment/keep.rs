//! Copies the logs of the experiment from the simulated disk to a real directory.

use super::run::APPEND_ENTRIES_MAX;
use super::{Crash, Error, Experiment, logs};
use crate::engine;
use crate::jobs::save_image;
use crate::mode::{Flushing, Mode};
use crate::options::Engine;
use crate::raft_fastlog;
use raftlog_model::Durability;
use raftlog_vfs::sim::{Disk, Profile, SimClock, SimFs};

/// The directory of the log that has every entry and the vote, because it did not crash.
const APPENDED: &str = "appended";

/// Keeps a recovered log, if logs are to be kept. Returns its path below the directory.
pub(super) fn recovered(
    experiment: &Experiment<'_>,
    mode: &Mode,
    crash: Crash,
    disk: &Disk,
) -> Result<Option<String>, Error> {
    let mut name = format!("level{}", mode.durability);
    if experiment.engine == Engine::Fastlog {
        name = format!("{name}_{}", mode.order.as_str());
    }
    if mode.flushing != Flushing::Immediate {
        name = format!("{name}_{}", mode.flushing.short_name().replace([':', ','], "-"));
    }
    let crash = match crash {
        Crash::Power => "power",
        Crash::Kill => "kill",
    };
    save(experiment, &format!("{name}_{crash}"), disk)
}

/// Keeps the log with which the recovered logs can be compared. Returns its path below the directory.
pub(super) fn appended(experiment: &Experiment<'_>) -> Result<Option<String>, Error> {
    if experiment.keep.is_none() {
        return Ok(None);
    }
    let fs = SimFs::new(Profile::Kill);
    let mode = Mode { durability: Durability::Low, ..Mode::default() };
    let mut log = logs::create(experiment, &mode, &fs, &SimClock::new())?;
    for entries in experiment.load.entries.chunks(APPEND_ENTRIES_MAX) {
        log.append(entries)?;
    }
    log.store(&experiment.load.state_after_vote())?;
    log.close()?;
    save(experiment, APPENDED, &fs.disk())
}

fn save(experiment: &Experiment<'_>, name: &str, disk: &Disk) -> Result<Option<String>, Error> {
    let Some((fs, dir)) = experiment.keep else { return Ok(None) };
    save_image(disk, engine::dir(), fs, &dir.join(name))?;
    Ok(Some(match experiment.engine {
        Engine::Fastlog => name.to_owned(),
        Engine::RaftFastlog => format!("{name}/{}", raft_fastlog::FILE),
    }))
}
