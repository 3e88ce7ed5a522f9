//! Sums the records of a snapshot by their kind. raftlog does not imitate Nomad's state machine, so it applies no
//! entries.

use crate::api::StoreError;
use crate::servers::keys::typed_records::{self, RecordKinds};
use crate::servers::keys::{
    Command, Content, KeyReader, Keys, Machine, Progress, Record, Start, StateFile, Value,
};

pub(super) static READER: KeyReader = KeyReader {
    content: Content::Kinds("raftlog reads only the sizes of its records, by kind"),
    change_unit: None,
    is_own_state,
    state_paths: &["server/raft/snapshots"],
    load,
    replays: false,
    earlier_point: None,
    restore: None,
    records: Some(&RECORDS),
    alias: None,
};

static RECORDS: RecordKinds = RecordKinds { name, name_fields };

/// The values of `SnapshotType` in `nomad/fsm.go`, as `nomad operator snapshot inspect` of 1.11 names them.
#[rustfmt::skip]
const KINDS: [&str; 32] = [
    "Node", "Job", "Index", "Eval", "Alloc", "TimeTable", "PeriodicLaunch", "JobSummary",
    "VaultAccessor", "JobVersion", "Deployment", "ACLPolicy", "ACLToken", "SchedulerConfig",
    "ClusterMetadata", "ServiceIdentityTokenAccessor", "ScalingPolicy", "CSIPlugin", "CSIVolume",
    "ScalingEvents", "EventSink", "ServiceRegistration", "Variables", "VariablesQuota",
    "RootKeyMeta", "ACLRole", "ACLAuthMethod", "ACLBindingRule", "NodePool", "JobSubmission",
    "WrappedRootKeys", "HostVolumeSnapshot",
];
const NAMESPACE: u8 = 64;

fn name(kind: u8) -> Option<&'static str> {
    if kind == NAMESPACE { Some("Namespace") } else { KINDS.get(usize::from(kind)).copied() }
}

/// The same names that a search finds in the log.
fn name_fields(kind: u8) -> &'static [&'static str] {
    match name(kind).unwrap_or_default() {
        "Job" | "CSIVolume" => &["ID"],
        "Node" | "HostVolumeSnapshot" => &["Name", "ID"],
        "Variables" => &["Path"],
        "Namespace" | "NodePool" | "ACLPolicy" => &["Name"],
        _ => &[],
    }
}

/// Its header is a struct without fields.
fn is_own_state(file: &StateFile) -> bool {
    typed_records::header(file).is_some_and(|header| header == [rmp::Marker::FixMap(0).to_u8()])
}

fn load(
    start: &Start<'_>,
    keys: &mut Keys,
    progress: &mut Progress<'_>,
) -> Result<Box<dyn Machine>, StoreError> {
    if let Some(file) = start.file {
        let (kinds, unread) = RECORDS.sums(file, progress)?;
        for kind in kinds {
            let record = Record { count: kind.count, ..Record::new(Value::InState(0), kind.bytes) };
            keys.load(kind.name.as_bytes(), Some(&record))?;
        }
        if let Some(offset) = unread {
            let path = file.path.display();
            keys.doubt_all(format!(
                "{path} is damaged: the record at offset {offset} cannot be decoded"
            ));
        }
    }
    Ok(Box::new(Unchanging))
}

struct Unchanging;

impl Machine for Unchanging {
    fn apply(&mut self, _: &Command<'_>, _: &mut Keys) -> Result<(), StoreError> {
        Ok(())
    }
}
