//! Reads etcd's keys from its store, and applies requests as `server/etcdserver/apply` does.
//!
//! The log also holds the requests that etcd has refused, and does not mark them. So the machine follows all that
//! can refuse one: leases, alarms, users and roles. No file records the patch release of a member, so where patch
//! releases decide differently, the outcome is uncertain.

mod alarms;
mod auth;
mod conditions;
mod machine;
mod permissions;
mod restore;

use std::collections::BTreeMap;

use crate::api::StoreError;
use crate::formats::etcd_wal::{Database, open_database, version_in};
use crate::servers::etcd::history;
use crate::servers::etcd::request::{Request, number_in};
use crate::servers::keys::{
    Cause, Content, Doubt, KeyReader, Keys, Machine, Progress, Record, Revisions, Selection, Start,
    StateFile, Truth, Value,
};
use alarms::Alarms;
use auth::Auth;
use machine::Etcd;
use raftlog_model::{EntryKind, Severity};

/// So many revisions of a key are listed.
const LISTED_MAX: usize = 100;

pub(super) static READER: KeyReader = KeyReader {
    content: Content::Values,
    change_unit: Some("revision"),
    is_own_state: |file| open(file).is_ok_and(|it| it.is_etcds().unwrap_or(false)),
    state_paths: &["member/snap/db", "snap/db"],
    load,
    replays: true,
    earlier_point: Some(history::past),
    restore: Some(&restore::RESTORE),
    records: None,
    alias: None,
};

fn open(file: &StateFile) -> Result<Database, StoreError> {
    open_database(file.fs.as_ref(), &file.path)?.map_err(StoreError::Fault)
}

/// A lease as `etcdctl` prints it.
fn holder_of(lease: u64) -> String {
    if lease == 0 { String::new() } else { format!("{lease:016x}") }
}

fn lease_of(record: &Record) -> u64 {
    u64::from_str_radix(&record.holder, 16).unwrap_or_default()
}

fn load(
    start: &Start<'_>,
    keys: &mut Keys,
    progress: &mut Progress<'_>,
) -> Result<Box<dyn Machine>, StoreError> {
    let mut etcd = Etcd::new(keys.side_set());
    let Some(file) = start.file else { return Ok(Box::new(etcd)) };
    let database = open(file)?;
    let last = start.revision.unwrap_or(u64::MAX);
    etcd.compacted = database.compacted_revision()?;
    let oldest = etcd.compacted.max(1);
    let (mut of_key, mut before_deletion) = (BTreeMap::new(), None);
    let scanned = database.each_change(last, progress, |row| {
        if !keys.needs(row.change.key) {
            return Ok(());
        }
        if keys.selection.span().contains(row.change.key) {
            let revision = row.change.revision;
            let is_undoable = row.is_deletion && revision > oldest;
            before_deletion = is_undoable.then(|| before_deletion.unwrap_or(revision - 1));
            if let Selection::Key(_) = keys.selection {
                of_key.insert(revision, row.is_deletion);
            }
            if of_key.len() > LISTED_MAX {
                of_key.pop_first();
            }
        }
        let record = Record {
            changed: row.change.revision,
            created: row.change.created,
            count: row.change.version,
            holder: holder_of(row.change.lease),
            ..Record::new(Value::InState(row.offset_bytes), row.len_bytes)
        };
        keys.load(row.change.key, (!row.is_deletion).then_some(&record))
    })?;
    let of_root = database.faults.iter().find(|it| it.severity == Severity::Error);
    if let Some(damage) = of_root.map(ToString::to_string).or(scanned.damage) {
        keys.doubt_all(format!("{} is damaged: {damage}", file.path.display()));
    }
    let newest = scanned.newest_revision.max(database.newest_revision()?).max(oldest);
    etcd.revision = start.revision.unwrap_or(newest);
    etcd.revisions = Some(Revisions { readable: oldest..=newest, of_key, before_deletion });
    if keys.is_replayed() {
        if !load_rules(&database, &mut etcd)? {
            let path = file.path.display();
            keys.doubt_all(format!("{path} is damaged: a lease, a user or a role cannot be read"));
        }
        match start.revision {
            Some(_) => forget_later_rules(start, &database, &mut etcd)?,
            None if database.counts_every_request() => {}
            None => doubt_uncounted_rules(start, &mut etcd)?,
        }
    }
    Ok(Box::new(etcd))
}

/// Returns whether all could be read.
fn load_rules(database: &Database, etcd: &mut Etcd) -> Result<bool, StoreError> {
    let has_leases = database.each_row("lease", &mut |_, lease| {
        etcd.leases.load(&number_in(lease, 1).to_be_bytes(), Some(&Record::default()))
    })?;
    etcd.leases.end_loading()?;
    etcd.release = database.release;
    etcd.alarms = Alarms::of(database.alarms()?);
    let auth = Auth::of(database)?;
    let is_complete = has_leases && auth.is_some();
    etcd.auth = auth.unwrap_or_default();
    Ok(is_complete)
}

/// After a gap, a later store shows the rules that no later entry changes. Without one, etcd may have refused
/// any request.
fn resume_rules(start: &Start<'_>, etcd: &mut Etcd) -> Result<(), StoreError> {
    etcd.leases = etcd.leases.side_set();
    if let Some(database) = start.file.map(open).transpose()?
        && load_rules(&database, etcd)?
    {
        return forget_later_rules(start, &database, etcd);
    }
    etcd.leases.doubt_all(Doubt::GAP);
    etcd.alarms.forget(Doubt::GAP);
    etcd.auth.forget(Doubt::GAP);
    etcd.release = None;
    Ok(())
}

/// The store has the history of its keys, but only the newest leases, alarms, users and roles.
fn forget_later_rules(
    start: &Start<'_>,
    database: &Database,
    etcd: &mut Etcd,
) -> Result<(), StoreError> {
    let was_ever_enabled = database.value("auth", "authEnabled")?.is_some();
    for entry in (start.later)().filter(|it| it.kind == EntryKind::Command) {
        let doubt = Doubt { entry: entry.index, cause: Cause::Unrecorded };
        match Request::read(entry.payload_bytes()) {
            Request::GrantLease { id, .. } | Request::RevokeLease(id) => {
                etcd.leases.write(&id.to_be_bytes(), Record::default(), Truth::Maybe(doubt))?;
            }
            Request::Alarm { .. } => etcd.alarms.forget(doubt),
            Request::Auth(_) if was_ever_enabled => etcd.auth.forget(doubt),
            Request::Compact(_) => _ = etcd.compaction_doubt.get_or_insert(doubt),
            Request::Cluster if version_in(entry.payload_bytes()).is_some() => etcd.release = None,
            _ => {}
        }
    }
    Ok(())
}

/// A store of 3.4 may already have the effect of requests after its applied index, up to the first that writes a
/// key. It may then allow a put that the server has refused: one before the grant of its lease, or before the end
/// of an alarm.
fn doubt_uncounted_rules(start: &Start<'_>, etcd: &mut Etcd) -> Result<(), StoreError> {
    let mut is_first_alarm = true;
    for entry in (start.later)().filter(|it| it.kind == EntryKind::Command) {
        let doubt = Doubt { entry: entry.index, cause: Cause::Unrecorded };
        match Request::read(entry.payload_bytes()) {
            Request::GrantLease { id, .. } if etcd.leases.get(&id.to_be_bytes())?.is_some() => {
                etcd.leases.write(&id.to_be_bytes(), Record::default(), Truth::Maybe(doubt))?;
            }
            Request::Alarm { alarm, is_raised } => {
                if is_first_alarm && !is_raised {
                    etcd.alarms.change(alarm, true, Truth::Maybe(doubt));
                }
                is_first_alarm &= !is_raised;
            }
            _ => {}
        }
    }
    Ok(())
}
