//! Through 3.4, a restore leaves the members of the old cluster in the key-value store. The server takes
//! its members from the `.snap` file, and adds the row of each when that member announces its name.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;

use crate::api::StoreError;
use crate::containers::etcd_snap as etcd;
use crate::formats::etcd_wal::db::{Database, MembersRead};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::replay::is_damage;
use crate::formats::etcd_wal::request::bytes_in;
use raftlog_model::Server;
use raftlog_vfs::Fs;

/// The field of a request to the v2 store that holds its path.
const V2_PATH: u64 = 3;

/// Whether the store of a restored member may still list only the old cluster.
pub(super) fn may_be_only_rows(database: &Database, log: &Log) -> Result<bool, StoreError> {
    let Some(own) = log.replay.metadata else { return Ok(false) };
    let applied = database.applied.unwrap_or_default();
    if database.members_read == MembersRead::Yes || database.knows_member(own.node) {
        return Ok(false);
    }
    // The damage may hide the restore.
    if database.members_read == MembersRead::No && log.replay.faults.iter().any(is_damage) {
        return Ok(true);
    }
    if log.replay.past.restored_at.is_none() || applied > log.last_index() {
        return Ok(false);
    }
    let announcement = format!("/0/members/{:x}/attributes", own.node);
    for entry in log.all_entries().read() {
        let entry = entry?;
        if entry.index.0 > applied {
            break;
        }
        if bytes_in(entry.payload_bytes(), V2_PATH) == Some(announcement.as_bytes()) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Drops each member whose address belongs to another one, according to the newest `.snap` file in `snap`.
/// No two members of one cluster have the same address.
pub(super) fn drop_replaced(
    fs: &dyn Fs,
    snap: &Path,
    database: &mut Database,
) -> Result<(), StoreError> {
    let addresses: BTreeSet<&str> = database.members.iter().map(|it| it.address.as_str()).collect();
    if database.members_read == MembersRead::Yes || addresses.len() == database.members.len() {
        return Ok(());
    }
    let Some(file) = etcd::list(fs, snap)?.into_iter().max_by_key(|file| file.index) else {
        return Ok(());
    };
    let contents = etcd::verify_snap_file(fs, &file, &mut |_| ControlFlow::Continue(()))?;
    let sound = contents.ok().filter(|contents| contents.fault(&file).is_none());
    let listed = sound.map(|it| etcd::members(&it.members)).unwrap_or_default();
    let is_listed = |member: &Server| listed.iter().any(|it| it.id == member.id);
    let taken: BTreeSet<String> =
        database.members.iter().filter(|it| is_listed(it)).map(|it| it.address.clone()).collect();
    database.members.retain(|it| is_listed(it) || !taken.contains(&it.address));
    Ok(())
}
