//! Writes a state file from a log that begins at entry 1. A server with such a file cannot do that
//! itself, because it reads its log only after the file has unsealed it.

use std::io::{self, BufReader};
use std::ops::ControlFlow;
use std::path::Path;

use raftlog_model::IoError;
use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_store::StoreError;
use raftlog_store::servers::keys::{Scratch, Span};
use raftlog_store::snapshots::{Meta, state_file};
use raftlog_vfs::{Fs, OpenMode};

use crate::archive::FileReader;
use crate::rewind::indexes::next;
use crate::rewind::replay::{Origin, Replay, Replayed};
use crate::rewind::{Error, Plan, Refusal};

pub(super) struct ReplayedState {
    file_name: &'static str,
    meta: Meta,
    replayed: Replayed,
}

impl ReplayedState {
    /// `None` unless the plan starts from the empty state, and its server needs a state file.
    pub fn of(
        plan: &Plan<'_>,
        scratch: &Scratch,
        observer: &mut dyn Observer,
    ) -> Result<Option<ReplayedState>, Error> {
        let Plan { server, chain, last, state, .. } = *plan;
        if state.files.is_some() {
            return Ok(None);
        }
        let Some(file) = server.files.state_file else { return Ok(None) };
        let reader = server.operation.keys.ok_or(Error::OtherServer)?;
        let replay = Replay::of_all_keys(reader, scratch, chain, last);
        let replayed = replay.run(&Origin::default(), observer)?;
        if replayed.keys.has_doubts() {
            return Err(Refusal::NoState { index: next(last), earliest: None }.into());
        }
        let log = chain.log_with_members().ok_or(Refusal::NoMember)?;
        let mut memberships = log.membership.iter().chain(&log.earlier).chain(&log.founders);
        let members =
            memberships.find(|members| members.since.index <= last).ok_or(Refusal::NoMember)?;
        let meta = Meta {
            id: String::new(),
            index: last,
            term: plan.last_term()?,
            servers: members.servers.clone(),
            membership_index: members.since.index,
            size_bytes: 0,
            crc: None,
        };
        Ok(Some(ReplayedState { file_name: file.name, meta, replayed }))
    }

    /// Writes the file into the data directory `top`.
    pub fn write(
        &self,
        plan: &Plan<'_>,
        fs: &dyn Fs,
        top: &Path,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let path = top.join(self.file_name);
        let failed = |error: io::Error| IoError::new("write", &path, error);
        let rows = fs.scratch_file(top).map_err(failed)?;
        let mut size_bytes = 0;
        let mut meter = Meter::start(Phase::Copying, None, None, observer)?;
        self.replayed.keys.each(Span::Prefix(&[]), &mut |key, record| {
            meter.entry(record.size_bytes, observer).map_err(|_| StoreError::Stopped)?;
            let row = state_file::row(key, &self.replayed.values.read(plan.chain, &record)?);
            rows.write_at(size_bytes, &row).map_err(failed)?;
            size_bytes += row.len() as u64;
            Ok(ControlFlow::Continue(()))
        })?;
        meter.finish(observer)?;
        let file = fs.open(&path, OpenMode::CreateNew).map_err(failed)?;
        let mut rows = BufReader::new(FileReader::new(rows));
        Ok(state_file::write(file, &self.meta, &mut rows).map_err(failed)?)
    }
}
