//! raft-engine as an ageing log: with FastLog's file size, without compression, and with a purge as
//! soon as it has four files. It does not look at the size of its disk.

use protobuf::well_known_types::BytesValue;
use raft_engine::{Command, Config, Engine, LogBatch, ReadableSize};

use crate::bench::ageing::workload::Setup;
use crate::bench::ageing::{Log, Position};
use crate::bench::engines::{IndexAndValue, region};
use crate::bench::{Error, cell};
use crate::model::SharedBytes;

struct Peer {
    engine: Engine,
    syncs: bool,
}

fn failed(error: impl std::fmt::Display) -> Error {
    crate::bench::engines::failed(cell::Engine::RaftEngine)(&error)
}

pub(super) fn open(setup: &Setup<'_>, _new_groups: u32) -> Result<Box<dyn Log>, Error> {
    let config = Config {
        dir: setup.dir.to_string_lossy().into_owned(),
        batch_compression_threshold: ReadableSize(0),
        target_file_size: ReadableSize(setup.segment_bytes),
        purge_threshold: ReadableSize(4 * setup.segment_bytes),
        ..Config::default()
    };
    Ok(Box::new(Peer { engine: Engine::open(config).map_err(failed)?, syncs: setup.syncs }))
}

impl Log for Peer {
    fn append(&self, positions: &[Position], payload: &SharedBytes) -> Result<(), Error> {
        let mut batch = LogBatch::default();
        for (group, index) in positions {
            let mut value = BytesValue::new();
            value.set_value([&index.to_le_bytes(), &payload[..]].concat());
            batch.add_entries::<IndexAndValue>(region(*group), &[value]).map_err(failed)?;
        }
        self.engine.write(&mut batch, self.syncs).map(drop).map_err(failed)
    }

    fn compact(&self, positions: &[Position]) -> Result<(), Error> {
        let mut batch = LogBatch::default();
        for (group, index) in positions {
            batch.add_command(region(*group), Command::Compact { index: index + 1 });
        }
        self.engine.write(&mut batch, self.syncs).map(drop).map_err(failed)
    }

    fn purge(&self) -> Result<(), Error> {
        self.engine.purge_expired_files().map(drop).map_err(failed)
    }
}
