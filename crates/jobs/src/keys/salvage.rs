//! Reads the jobs in a damaged log. A salvaged log can be read only from its beginning, which is too slow for
//! the servers whose values stay in the log.

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Code, GroupId, HeadRun, IndexRange};
use raftlog_store::servers::{UNKNOWN_PROGRAM, all};
use raftlog_store::{DamagedStore, Level, OpenOptions, OpenStore, Owner, Snapshots, StoreError};
use raftlog_vfs::Clock;

use super::Error;
use crate::node::{check_snapshots, watching};
use crate::rewind::input::Input;

/// Lets `input` read what can be salvaged, if it is a log of jobs that is damaged or names no server.
/// Returns whether its end may be lost.
pub(super) fn read(
    input: &mut Input,
    clock: &dyn Clock,
    options: &OpenOptions,
    observer: &mut dyn Observer,
) -> Result<bool, Error> {
    let named = input.server().filter(|server| *server != UNKNOWN_PROGRAM);
    let is_sound = input.damage.is_empty() && input.summary().is_some_and(|log| !log.is_damaged);
    let is_needed = match named {
        Some(server) => !is_sound && server.operation.state_machine.is_some(),
        // A log that was converted to redb or FastLog names no server, so its entries decide.
        None => !is_sound || input.opened().is_some_and(has_jobs),
    };
    if !is_needed {
        return Ok(false);
    }

    let opened = watching(observer, |watch| {
        DamagedStore::open(&input.fs, clock, &input.path, options, watch)
    });
    let Ok(DamagedStore { salvage, description, .. }) = opened else { return Ok(false) };
    // Damage may have hidden whose log it is.
    let is_writer = |server: &Owner| {
        let machine = server.operation.state_machine;
        machine
            .is_some_and(|machine| salvage.entries(&GroupId::Unnamed).is_ok_and(machine.is_own_log))
    };
    let found = description.server().filter(|server| *server != UNKNOWN_PROGRAM);
    let server = named.or(found).or_else(|| all().find(is_writer));
    let Some(server) = server.filter(|server| server.operation.state_machine.is_some()) else {
        return Ok(false);
    };
    if named.is_none() {
        description.refuse_set_aside()?;
    }
    if input.log.is_none()
        && let Some(snapshots) = Snapshots::of(&input.fs, &description)?
    {
        input.add_snapshots(
            &snapshots,
            &check_snapshots(Some(&snapshots), Level::Full, observer)?.findings,
        );
    }

    // The salvaged entries replace those that the usual reader has found.
    input.parts.clear();
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    let entries = salvage.entries(&GroupId::Unnamed)?;
    for located in entries.filter(|read| !matches!(read, Err(StoreError::Fault(_)))) {
        let entry = located?.entry;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        input.add_run(&HeadRun::single(&entry.head(None)));
    }
    meter.finish(observer)?;

    let salvaged = salvage.salvaged(&GroupId::Unnamed);
    let end_of = |ranges: &[IndexRange]| ranges.last().map(|range| range.last());
    let may_lack_end = salvaged.open_end.is_some()
        || end_of(&salvaged.missing) > end_of(&input.parts)
        || input
            .damage
            .iter()
            .any(|finding| matches!(finding.code, Code::TORN_WRITE | Code::OLDER_COMMIT));
    input.damage.clear();
    input.salvaged = Some((salvage, server));
    Ok(may_lack_end)
}

fn has_jobs(opened: &OpenStore) -> bool {
    all().filter_map(|server| server.operation.state_machine).any(|machine| {
        opened.store.entries(&GroupId::Unnamed, IndexRange::ALL).is_ok_and(machine.is_own_log)
    })
}
