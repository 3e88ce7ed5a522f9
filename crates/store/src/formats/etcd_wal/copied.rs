//! Recognises a copy that `etcdctl backup` or `etcdutl backup` has made, and on which etcd has not yet
//! run with `--force-new-cluster`. Both commands remove every membership change from the log.

use crate::api::{StoreError, place_of};
use crate::containers::etcd_snap as etcd;
use crate::formats::etcd_wal::db::{self, Database};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::procedures::{force_new_cluster, new_cluster_from_store};
use crate::formats::etcd_wal::start::Start;
use raftlog_model::{Code, Finding, Remedy, Severity};
use raftlog_vfs::parent_of;

/// The address of the only member in the store of a copy that 3.5 has made.
const PLACEHOLDER_URL: &str = "http://use-flag--force-new-cluster:2080";
/// Through 3.4, the ids of the node and of the cluster are consecutive values of a counter with so many
/// bits. The ids of a real member are hashes.
const COUNTER_BITS: u32 = 48;
/// A forced start appends at least so many entries before the first write of a client.
const ENTRIES_OF_FORCED_START: u64 = 2;

/// The error (R110) for such a copy. A member that is joining is not in its own membership either, so only
/// the marks of those commands count.
pub(super) fn unforced_copy(
    database: &Database,
    log: &Log,
    start: &Start,
) -> Result<Option<Finding>, StoreError> {
    let Some(own) = log.replay.metadata else { return Ok(None) };
    let id = format!("{:x}", own.node);
    let listed = start.snapshot.iter().flat_map(|it| etcd::members(&it.note)).any(|it| it.id == id);
    if listed || log.replay.past.members_changed_at > 0 || database.knows_member(own.node) {
        return Ok(None);
    }
    let has_counted_ids = own.node >> COUNTER_BITS == 0 && own.cluster == own.node + 1;
    let rows = database.rows_of("members")?;
    let mut members = rows.iter().filter_map(|(_, row)| db::member(row));
    if !has_counted_ids && !members.any(|it| it.address == PLACEHOLDER_URL) {
        return Ok(None);
    }
    let (applied, commit) = (database.applied.unwrap_or_default(), log.commit_index());
    let found = format!(
        "this is a copy made by `etcdctl backup`: its node id {id} is not a member of the \
         cluster, so etcd never elects a leader after a normal start"
    );
    let mut finding = Finding::note(Code::DOUBTFUL_MEMBERS, found).as_severity(Severity::Error);
    let is_empty = applied >= commit && database.faults.is_empty() && !database.has_rows(b"key")?;
    if is_empty {
        finding = finding.with_detail(
            "Its key-value store has no keys: that command copies the v3 keys only with --with-v3",
        );
    }
    let store = database.path();
    // Through 3.4 the copy renumbers the entries, but keeps the applied index of the store.
    let procedure = match applied > commit.saturating_add(ENTRIES_OF_FORCED_START) {
        true => new_cluster_from_store(),
        false => force_new_cluster(is_empty),
    };
    let member = parent_of(parent_of(&store));
    Ok(Some(finding.at(place_of(member)).with_remedy(Remedy::from(procedure))))
}
