//! Reads `vault.db` to find the last entry that Vault or OpenBao has applied. This BoltDB file
//! holds the server's current state. These servers keep no other snapshots, so raftlog treats the
//! file as the log's newest snapshot.
//!
//! | key in the bucket `config` | protobuf fields in its value |
//! |---|---|
//! | `latest_indexes` | 1 term, 2 index |
//! | `latest_config` | 1 index, 2 servers: 1 suffrage, 2 id, 3 address |

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Level, StoreError, io_error, place_of};
use crate::containers::bolt::{
    Leaf, Metas, Pages, Root, Visit, Walk, buckets, read_metas, stops_opening, survey,
    truncation_fault,
};
use crate::servers::Log;
use crate::servers::beside::read;
use crate::servers::node_id::is_damaged_copy;
use crate::servers::snapshots::procedures::write_peers;
use crate::servers::snapshots::state::CheckResult;
use crate::servers::snapshots::{Snapshot, Snapshots, VerifyMethod, is_absent, members};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::{Code, FaultKind, Finding, LogIndex, Place, Server, Severity, Suffrage, Term};
use raftlog_vfs::{FileKind, Fs, OpenMode};

/// The name of the state file in the data directory.
pub(crate) const STATE: &str = "vault.db";
/// The bucket that holds the Raft metadata.
pub(super) const CONFIG: &[u8] = b"config";
/// The bucket with the values.
pub(crate) const DATA: &[u8] = b"data";
/// The key for the index and term of the last applied entry.
pub(super) const INDEXES: &[u8] = b"latest_indexes";
/// The key for the last applied membership.
pub(super) const MEMBERSHIP: &[u8] = b"latest_config";
/// Values larger than this are not read.
const VALUE_BYTES_MAX: usize = 1 << 20;
/// What is unreadable if some release of the server may still start.
const PART_OF_STATE: &str = "a part of the server's state";

/// The state in `data_dir`, described as a snapshot; `None` if there is no state, or if no entry
/// was applied. The inner error explains why the state is unreadable.
///
/// # Errors
/// When the file cannot be read.
pub(crate) fn snapshot(
    fs: &dyn Fs,
    data_dir: &Path,
) -> Result<Option<Result<Snapshot, Box<Finding>>>, StoreError> {
    snapshot_in(fs, data_dir.join(STATE))
}

/// Like [`snapshot`], for the file at `path`.
pub(super) fn snapshot_in(
    fs: &dyn Fs,
    path: PathBuf,
) -> Result<Option<Result<Snapshot, Box<Finding>>>, StoreError> {
    let size_bytes = match fs.metadata(&path) {
        // Only a file can hold the state. The server treats an empty file like a missing one, and
        // creates its state in it.
        Ok(found) if found.kind != FileKind::File || found.size_bytes == 0 => return Ok(None),
        Ok(found) => found.size_bytes,
        Err(error) if is_absent(&error) => return Ok(None),
        Err(error) => return Err(io_error("access", &path)(error)),
    };
    let read = open(fs, &path).and_then(|(pages, metas)| {
        let is_refused = |it: &Finding| {
            it.code == Code::BROKEN_SNAPSHOT || stops_opening(&pages, &metas.used, it)
        };
        applied_snapshot(&pages, Root::Page(metas.used.root))
            .map_err(|error| as_unreadable(&path, error, is_refused))
    });
    match read {
        Ok(None) => Ok(None),
        Ok(Some(mut snapshot)) => {
            snapshot.size_bytes = size_bytes;
            snapshot.verify_method = Some(VerifyMethod::Vault(path));
            Ok(Some(Ok(snapshot)))
        }
        Err(StoreError::Fault(fault)) => Ok(Some(Err(fault))),
        Err(error) => Err(error),
    }
}

/// Opens the state file. Returns the fault R109 if it has no readable commit or is truncated.
pub(crate) fn open(fs: &dyn Fs, path: &Path) -> Result<(Pages, Metas), StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    let name: Arc<Path> = Arc::from(path);
    let metas = read_metas(file.as_ref(), &name, size_bytes)
        .map_err(|error| as_unreadable(path, error, |_| true))?;
    let end_bytes = metas.used.end.0.saturating_mul(metas.used.page_bytes);
    let pages = Pages::new(file, name, size_bytes, &metas.used);
    // The cut may have taken only bytes that nothing uses.
    if end_bytes > size_bytes
        && let Some(found) =
            survey(&pages, &metas.used, &mut |_, _| {}, &mut |_| ControlFlow::Continue(()))?
        && found.faults.iter().any(|it| it.severity == Severity::Error)
    {
        let cut = truncation_fault(&pages, end_bytes);
        let is_refused = found.faults.iter().any(|it| stops_opening(&pages, &metas.used, it));
        return Err(unreadable(path, &cut, is_refused).into());
    }
    Ok((pages, metas))
}

/// Checks every page of the state file at `path`. `Level::Quick` skips a large file.
pub(super) fn check(
    path: &Path,
    level: Level,
    fs: &dyn Fs,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<CheckResult, StoreError> {
    let (pages, metas) = open(fs, path)?;
    if !level.reads_whole(pages.size_bytes()) {
        return Ok(CheckResult::default());
    }
    // bbolt leaves no gap, so a key or a value has lost its end.
    let mut gap = None;
    let mut note_gap = |_: &[u8], leaf: &Leaf| {
        if let Some(n) = leaf.first_gap.filter(|_| gap.is_none()) {
            let found = format!("a page has an unexpected gap before element {n}");
            let place = pages.place(leaf.offset_bytes, leaf.used_bytes());
            gap = Some(Finding::note(Code::DAMAGED_DATABASE, found).at(place));
        }
    };
    let Some(found) = survey(&pages, &metas.used, &mut note_gap, progress)? else {
        return Ok(CheckResult { stopped: true, ..CheckResult::default() });
    };
    let refused = found.faults.iter().find(|it| stops_opening(&pages, &metas.used, it));
    let error = found.faults.iter().find(|it| it.severity == Severity::Error);
    let fault = refused.or(error).or(gap.as_ref());
    let fault = fault.map(|fault| unreadable(path, fault, refused.is_some()));
    Ok(CheckResult { read_bytes: found.used_bytes, fault, ..CheckResult::default() })
}

/// The finding for an only member whose id is damaged in the state file, after the log has lost the
/// entry with the true one.
pub(crate) fn changed_own_id(all: &Snapshots, log: &Log) -> Option<Finding> {
    let state = all.list.first().filter(|state| members::are_in_force(all, state, log))?;
    let ([stored], []) = (state.servers.as_slice(), members::in_log(state, log)) else {
        return None;
    };
    let own = String::from_utf8(read(all.fs(), &all.dir.join("node-id"))?).ok()?;
    is_damaged_copy(&stored.id, &own).then(|| {
        let remedy = write_peers(&all.dir, &own, &stored.address);
        members::changed(STATE, &state.servers)
            .at(place_of(&all.path_of(state)))
            .with_remedy(remedy)
    })
}

/// Whether the server may start in spite of this R109.
pub(crate) fn may_be_overlooked(finding: &Finding) -> bool {
    matches!(finding.facts, FaultKind::Field { what: PART_OF_STATE, .. })
}

/// Wraps a BoltDB `fault` in the fault for a damaged snapshot (R109). It `is_refused` if no release of
/// the server can start with it.
fn unreadable(path: &Path, fault: &Finding, is_refused: bool) -> Finding {
    let wrapped = if is_refused {
        let found = format!("the server's state cannot be read: {fault}");
        Finding::note(Code::BROKEN_SNAPSHOT, found)
    } else {
        let expected = fault.facts.expected().unwrap_or_else(|| "an intact page".to_owned());
        let kind = FaultKind::field(PART_OF_STATE, expected, format!("unreadable: {fault}"));
        Finding::new(Code::BROKEN_SNAPSHOT, kind)
    };
    let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: 0 };
    wrapped.at(fault.place.clone().unwrap_or(place))
}

fn as_unreadable(
    path: &Path,
    error: StoreError,
    is_refused: impl Fn(&Finding) -> bool,
) -> StoreError {
    match error {
        StoreError::Fault(fault) => unreadable(path, &fault, is_refused(&fault)).into(),
        other => other,
    }
}

/// Whether the state file at `path` has a value for `key`.
pub(crate) fn has_value(fs: &dyn Fs, path: &Path, key: &[u8]) -> bool {
    let found = || {
        let (pages, metas) = open(fs, path).ok()?;
        let (all, _) = buckets(&pages, Root::Page(metas.used.root)).ok()?;
        value(&pages, &all.iter().find(|it| it.name == DATA)?.root, key).ok()?
    };
    found().is_some()
}

/// Whether the state file at `path` has a value for `key`, and for no other key.
pub(crate) fn has_only_key(fs: &dyn Fs, path: &Path, key: &[u8]) -> bool {
    let found = || {
        let (pages, metas) = open(fs, path).ok()?;
        let (all, _) = buckets(&pages, Root::Page(metas.used.root)).ok()?;
        let root = all.into_iter().find(|it| it.name == DATA)?.root;
        // A bucket with one key has no branch page.
        let Visit::Leaf(leaf) = Walk::new(&pages, root).step()?.ok()? else { return None };
        Some(leaf.element_count() == 1 && leaf.key(0) == key)
    };
    found() == Some(true)
}

/// Describes the last applied entry as a snapshot, leaving `size_bytes` and `verify_method` unset.
/// `None` if no entry was applied.
fn applied_snapshot(pages: &Pages, root: Root) -> Result<Option<Snapshot>, StoreError> {
    let (list, faults) = buckets(pages, root)?;
    let lacks_data = faults.is_empty() && list.iter().all(|bucket| bucket.name != DATA);
    let Some(config) = list.into_iter().find(|bucket| bucket.name == CONFIG) else {
        // The bucket may be missing because of damage.
        return faults.into_iter().next().map_or(Ok(None), |fault| Err(fault.into()));
    };
    let Some(indexes) = value(pages, &config.root, INDEXES)? else { return Ok(None) };
    // The server would make an empty one, and so have no keys.
    if lacks_data {
        let kind = FaultKind::Missing { what: "bucket", name: DATA.escape_ascii().to_string() };
        return Err(Finding::new(Code::BROKEN_SNAPSHOT, kind).into());
    }
    let invalid = |what: &'static str| {
        let kind = FaultKind::Field {
            what,
            expected: "a protobuf message".to_owned(),
            found: "unreadable".to_owned(),
        };
        StoreError::from(
            Finding::new(Code::BROKEN_SNAPSHOT, kind).at(pages.place(0, pages.size_bytes())),
        )
    };
    let (index, term) = index_and_term(&indexes).ok_or_else(|| invalid("latest_indexes"))?;
    let membership = value(pages, &config.root, MEMBERSHIP)?.unwrap_or_default();
    let (membership_index, servers) =
        servers(&membership).ok_or_else(|| invalid("latest_config"))?;
    Ok((index > LogIndex(0)).then(|| Snapshot {
        id: STATE.to_owned(),
        index,
        term,
        servers,
        membership_index,
        size_bytes: 0,
        verify_method: None,
    }))
}

/// The value of `key` in the bucket at `root`. `None` if the key is missing, if it names a nested
/// bucket, or if its value is larger than [`VALUE_BYTES_MAX`].
fn value(pages: &Pages, root: &Root, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
    let mut walk = Walk::new(pages, root.clone()).starting_at(key);
    while let Some(visit) = walk.step() {
        let leaf = match visit? {
            Visit::Branch(_) => continue,
            Visit::Leaf(leaf) => leaf,
            Visit::Damaged(damaged) => return Err(StoreError::Fault(damaged.fault)),
        };
        for element in (0..leaf.element_count()).filter_map(|n| leaf.element(n)) {
            let found = leaf.slice(&element.key);
            if found == key && !element.is_bucket && element.value.len() <= VALUE_BYTES_MAX {
                return Ok(Some(leaf.slice(&element.value).to_vec()));
            }
            if found > key {
                return Ok(None);
            }
        }
    }
    Ok(None)
}

fn index_and_term(message: &[u8]) -> Option<(LogIndex, Term)> {
    let (mut index, mut term) = (0, 0);
    for field in fields(message) {
        match field.ok()? {
            (1, Field::Number(value)) => term = value,
            (2, Field::Number(value)) => index = value,
            _ => {}
        }
    }
    Some((LogIndex(index), Term(term)))
}

fn servers(message: &[u8]) -> Option<(LogIndex, Vec<Server>)> {
    let (mut index, mut servers) = (0, Vec::new());
    for field in fields(message) {
        match field.ok()? {
            (1, Field::Number(value)) => index = value,
            (2, Field::Bytes(bytes)) => servers.push(server(bytes)?),
            _ => {}
        }
    }
    Some((LogIndex(index), servers))
}

fn server(message: &[u8]) -> Option<Server> {
    let mut server =
        Server { id: String::new(), address: String::new(), suffrage: Suffrage::Voter };
    for field in fields(message) {
        match field.ok()? {
            // hashicorp/raft takes an unknown code for a non-voter.
            (1, Field::Number(code)) => {
                server.suffrage = Suffrage::of_code(code).unwrap_or(Suffrage::Nonvoter);
            }
            (2, Field::Bytes(text)) => server.id = String::from_utf8(text.to_vec()).ok()?,
            (3, Field::Bytes(text)) => server.address = String::from_utf8(text.to_vec()).ok()?,
            _ => {}
        }
    }
    Some(server)
}
