//! An open directory as a source of entries.

use std::ops::ControlFlow;
use std::sync::Arc;

use crate::api::{
    Checked, Entries, Format, GroupSnapshot, Heads, Level, Located, LogSource, Profile, Record,
    RecordChecksum, RecordScan, RecordStatus, Space, Store, StoreError, StoreFile, place_of,
    reject_named_group,
};
use crate::codec::raft_hard_state;
use crate::formats::dqlite::PROFILE;
use crate::formats::dqlite::check::Diagnosis;
use crate::formats::dqlite::directory::Directory;
use crate::formats::dqlite::entries::{Flipped, entries};
use crate::formats::dqlite::format::{Checksum, Metadata};
use crate::formats::dqlite::layout::{Layout, Spot};
use crate::formats::dqlite::procedures::write_yaml;
use crate::formats::dqlite::segment::End;
use crate::formats::dqlite::yaml;
use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogIndex, LogState, Term};
use raftlog_vfs::{Fs, Held};

pub struct DqliteStore {
    pub(super) fs: Arc<dyn Fs>,
    pub(super) dir: Directory,
    pub(super) layout: Layout,
    pub(super) diagnosis: Diagnosis,
    findings: Vec<Finding>,
    _lock: Option<Box<dyn Held>>,
}

impl DqliteStore {
    pub fn new(fs: Arc<dyn Fs>, dir: Directory, lock: Option<Box<dyn Held>>) -> DqliteStore {
        let layout = Layout::of(&dir);
        let diagnosis = Diagnosis::of(&dir, &layout);
        let of_yaml = yaml::faults(&dir.path, &dir.info, &dir.cluster).into_iter().map(|fault| {
            let remedy = fault.place.as_ref().map(|place| write_yaml(&place.file));
            fault.with_remedy(remedy)
        });
        let findings: Vec<Finding> = of_yaml.chain(diagnosis.findings()).collect();
        DqliteStore { fs, dir, layout, diagnosis, findings, _lock: lock }
    }

    pub(super) fn state_of(&self, spots: &[Spot], metadata: Option<Metadata>) -> LogState {
        let ends = spots.first().zip(spots.last());
        LogState {
            hard: metadata.map(|it| raft_hard_state(it.term, it.vote, None)).unwrap_or_default(),
            bounds: ends.and_then(|(first, last)| {
                IndexRange::new(LogIndex(first.first), LogIndex(last.last))
            }),
            snapshot: self.dir.snapshot().map(|snapshot| snapshot.note.clone()),
            schema: Some(PROFILE.schema.to_owned()),
            ..LogState::default()
        }
    }

    /// The note that the files of an empty or a killed node cannot prove that none is missing.
    fn open_note(&self) -> Option<Finding> {
        if !self.dir.has_log() && self.dir.metadata.is_some() && !self.dir.has_lost_only_log() {
            let message = "the node has neither entries nor a snapshot.\nThis is normal for a \
                spare node. Any other node receives them from a leader, and only another node can \
                show whether there is a leader";
            let fault = Finding::note(Code::UNCHECKED, message).at(place_of(&self.dir.path));
            return Some(fault.in_group(&GroupId::Unnamed));
        }
        let message = "the server was killed, and open segments store no index.\nIf an open \
            segment, or the closed segment before the open ones, was deleted, only a comparison \
            with another node can detect that";
        let fault =
            Finding::note(Code::UNCHECKED, message).at(place_of(&self.dir.open.first()?.path));
        let first = self.layout.spots.iter().find(|spot| spot.segment.range().is_none());
        Some(Finding {
            index: first.map(|spot| LogIndex(spot.first)),
            ..fault.in_group(&GroupId::Unnamed)
        })
    }
}

impl LogSource for DqliteStore {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        reject_named_group(&self.dir.path, group)?;
        Ok(self.state_of(&self.layout.spots, self.dir.metadata))
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        reject_named_group(&self.dir.path, group)?;
        Ok(entries(self.fs.as_ref(), &self.layout.spots, range, Flipped::Reported))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.entries(group, range)?.map(|found| found.map(Located::into_head))))
    }
}

impl RecordScan for DqliteStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        let live = self.layout.spots.iter().map(|spot| (spot, RecordStatus::Live));
        let aside = self.layout.aside.iter().map(|spot| (spot, RecordStatus::Dead));
        let batches = live.chain(aside).map(|(spot, status)| {
            let batch = spot.batch();
            let mut record = Record::new(spot.segment.place(&batch.bytes), "batch");
            (record.range, record.entries) = (spot.range(), batch.entries);
            (record.checksum, record.status) = match batch.checksum {
                Checksum::Right => (RecordChecksum::Ok, status),
                _ => (RecordChecksum::Bad, RecordStatus::Damaged),
            };
            record.says.term = (batch.terms.0 == batch.terms.1).then_some(Term(batch.terms.0));
            record
        });
        let segments = self.dir.closed.iter().chain(&self.dir.open);
        let rests = segments.filter_map(|segment| {
            let is_torn = self.layout.torn.as_ref().is_some_and(|it| Arc::ptr_eq(it, segment));
            let status = if is_torn { RecordStatus::Torn } else { RecordStatus::Damaged };
            (is_torn || matches!(segment.end, End::Cut | End::Garbage(_)))
                .then(|| Record { status, ..Record::new(segment.rest(), "rest of a segment") })
        });
        let _nothing_left_to_stop = batches.chain(rests).try_for_each(visit);
        Ok(())
    }
}

impl Store for DqliteStore {
    fn format(&self) -> Format {
        Format::Dqlite
    }

    fn files(&self) -> &[StoreFile] {
        &self.dir.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.findings.clone()
    }

    /// The level makes no difference, because every file was read when the store was opened.
    fn check(
        &self,
        _level: Level,
        _progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let Directory { closed, open, snapshots, .. } = &self.dir;
        let counts = [
            ("closed segments", closed.len()),
            ("open segments", open.len()),
            ("snapshots", snapshots.len()),
        ];
        let torn = self.findings.iter().filter(|fault| fault.code == Code::TORN_WRITE);
        Ok(Checked {
            state: None,
            findings: self.findings.iter().cloned().chain(self.open_note()).collect(),
            checked_bytes: self.space()?.live_bytes,
            torn_bytes: torn.filter_map(|fault| Some(fault.place.as_ref()?.len_bytes)).sum(),
            counts: counts.map(|(name, count)| (name, count as u64)).into(),
        })
    }

    fn space(&self) -> Result<Space, StoreError> {
        let batches = self.layout.spots.iter().map(|spot| spot.batch().bytes.len() as u64);
        let snapshots = self.dir.snapshots.iter().filter_map(|it| Some(it.sound()?.size_bytes));
        let file_bytes = self.dir.files.iter().map(|file| file.size_bytes).sum();
        Ok(Space { file_bytes, live_bytes: batches.chain(snapshots).sum(), free_bytes: None })
    }

    fn snapshot_of(&self, group: &GroupId) -> Option<&GroupSnapshot> {
        self.dir.snapshot().filter(|_| *group == GroupId::Unnamed)
    }

    fn remedy_of_errors(&self) -> Option<Remedy> {
        self.diagnosis.verdict.as_ref().map(|_| self.diagnosis.remedy.clone())
    }
}
