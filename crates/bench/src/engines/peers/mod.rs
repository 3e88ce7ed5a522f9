//! Benchmarks other projects' log engines ("peers"), which are compiled in only with the
//! `bench-peers` feature. Appends are measured for every peer. Reads are measured only for the
//! peers that can look up entries by index.

mod fjall;
mod okaywal;
pub(super) mod raft_engine;
mod raft_log;

use crate::Error;
use crate::cell::Engine;
use crate::engines::{Log, Opened, Setup};

/// Opens a peer in an empty directory.
pub(super) fn open(setup: &Setup<'_>) -> Opened<dyn Log> {
    Ok(Ok(match setup.cell.engine {
        Engine::Fjall => Box::new(fjall::Log::open(setup)?),
        Engine::OkayWal => Box::new(okaywal::Log::open(setup)?),
        Engine::RaftEngine => Box::new(raft_engine::Log::open(setup)?),
        Engine::RaftLog => Box::new(raft_log::Log::open(setup)?),
        engine => return Ok(Err(format!("{} is not a peer", engine.as_str()))),
    }))
}

/// Finds the element of `all` that belongs to a group. Groups are numbered from 0.
fn find_by_group<T>(all: &[T], group: u32, engine: Engine) -> Result<&T, Error> {
    let found = usize::try_from(group).ok().and_then(|at| all.get(at));
    found.ok_or_else(|| super::failed(engine)(&"no such group"))
}
