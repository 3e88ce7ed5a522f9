//! The users and roles in the key-value store. etcd starts although they are damaged, and then turns
//! clients away, or lets everyone in. The field numbers are those of `authpb/auth.proto`.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use data_encoding::BASE64;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::api::release::Release;
use crate::api::{StoreError, place_of};
use crate::formats::etcd_wal::db::{self, Database, ROWS_MAX};
use crate::formats::etcd_wal::frames::EntryFrames;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::request::bytes_in;
use crate::io::sparse_index::Walk;
use raftlog_model::bytes::{Field, fields};
use raftlog_model::remedy::{Loss, Procedure};
use raftlog_model::{Finding, IndexRange, Remedy, Rule};
use raftlog_vfs::Fs;

const SETTINGS: &str = "auth";
const USERS: &str = "authUsers";
const ROLES: &str = "authRoles";
const ENABLED: &str = "authEnabled";
/// The user, and its role. etcd removes neither while authentication is on.
const ROOT: &[u8] = b"root";

// Fields of a `User` and of a `Role`.
const NAME: u64 = 1;
const PASSWORD: u64 = 2;
const GRANTED_ROLE: u64 = 3;
const PERMISSION: u64 = 2;

/// The requests that add a user and change a password, each with its field for the hash.
const PASSWORD_REQUESTS: [(u64, u64); 2] = [(1100, 4), (1103, 3)];
/// Before this release, each member hashes a password with a salt of its own.
const LOGS_HASHES: Release = Release(3, 5, 0);
/// A bcrypt hash is `$2a$`, the cost, `$`, the salt and the digest.
const HASH_BYTES: usize = 60;
const DIGEST_AT: usize = 29;
/// A message shows so much of a name.
const NAME_BYTES_SHOWN: usize = 200;
const PROGRESS_ENTRIES: u64 = 1024;

/// The first damage to the users and roles of a store whose pages are sound (R135).
pub(super) fn damage(
    database: &Database,
    log: &Log,
    for_damaged_store: &Remedy,
    progress: &mut dyn FnMut() -> ControlFlow<()>,
) -> Result<Option<Finding>, StoreError> {
    let finding = |found: String, remedy: Remedy| {
        Finding::note(Rule::CHANGED_VALUE, found).at(place_of(&database.path())).with_remedy(remedy)
    };
    if let Some(found) = changed_name(database)?.or(lost_root(database)?) {
        return Ok(Some(finding(found, for_damaged_store.clone())));
    }
    Ok(changed_password(database, log, progress)?.map(|user| {
        let text = "Start etcd. As a user with the role root, set this password again with `etcdctl user passwd`";
        let remedy = match user == ROOT {
            true => for_damaged_store.clone(),
            false => Procedure::sentence("set-password", Loss::Nothing, text).into(),
        };
        let user = shown(&user);
        finding(format!("the password hash of the user \"{user}\" is damaged, and etcd does not notice that"), remedy)
    }))
}

fn shown(name: &[u8]) -> String {
    name.get(..NAME_BYTES_SHOWN).unwrap_or(name).escape_ascii().to_string()
}

fn is_misspelt(found: &[u8], right: &str) -> bool {
    found.len() == right.len() && right.bytes().zip(found).filter(|(a, b)| a != *b).count() == 1
}

fn repeated(message: &[u8], number: u64) -> impl Iterator<Item = &[u8]> {
    fields(message).map_while(Result::ok).filter_map(move |field| match field {
        (found, Field::Bytes(bytes)) if found == number => Some(bytes),
        _ => None,
    })
}

/// A bucket or a row that etcd no longer finds.
fn changed_name(database: &Database) -> Result<Option<String>, StoreError> {
    // etcd makes an empty bucket in the place of a missing one.
    for bucket in [SETTINGS, USERS, ROLES, "lease"] {
        if let Some(found) = database.bucket_names().find(|it| is_misspelt(it, bucket))
            && database.rows_of(bucket)?.is_empty()
            && !database.rows_of(found)?.is_empty()
        {
            let found = shown(found);
            return Ok(Some(format!(
                "the name of the bucket {bucket} has changed to {found}, so etcd ignores its rows"
            )));
        }
    }
    let settings = database.rows_of(SETTINGS)?;
    if settings.iter().any(|(key, value)| is_misspelt(key, ENABLED) && *value == [1])
        && settings.iter().all(|(key, _)| key != ENABLED.as_bytes())
    {
        return Ok(Some(format!(
            "the name of the key {ENABLED} has changed, so etcd runs without authentication"
        )));
    }
    for bucket in [USERS, ROLES] {
        let rows = database.rows_of(bucket)?;
        if let Some((key, _)) =
            rows.iter().find(|(key, row)| bytes_in(row, NAME) != Some(key.as_slice()))
        {
            return Ok(Some(format!(
                "the row \"{}\" of the bucket {bucket} holds another name than its key",
                shown(key)
            )));
        }
    }
    Ok(None)
}

fn lost_root(database: &Database) -> Result<Option<String>, StoreError> {
    let (settings, users) = (database.rows_of(SETTINGS)?, database.rows_of(USERS)?);
    let is_on = settings.iter().any(|(key, value)| key == ENABLED.as_bytes() && *value == [1]);
    let has_root = users
        .iter()
        .any(|(name, user)| name == ROOT && repeated(user, GRANTED_ROLE).any(|it| it == ROOT));
    let found = "authentication is on, but the store has no user root with the role root";
    Ok((is_on && !has_root && users.len() < ROWS_MAX).then(|| found.to_owned()))
}

/// A user whose hash no entry has written, and is malformed or shares a half with a written one. No two
/// hashes do that by chance, so the order of the entries does not matter.
fn changed_password(
    database: &Database,
    log: &Log,
    progress: &mut dyn FnMut() -> ControlFlow<()>,
) -> Result<Option<Vec<u8>>, StoreError> {
    let users = database.rows_of(USERS)?;
    // A client may set anything as a hash. Damage keeps the length.
    let hashes = users.iter().filter_map(|(name, user)| {
        let hash = bytes_in(user, PASSWORD).filter(|it| it.len() == HASH_BYTES)?;
        Some((name.clone(), (hash, !is_bcrypt(hash))))
    });
    let mut unproven: BTreeMap<Vec<u8>, (&[u8], bool)> = hashes.collect();
    if !unproven.is_empty() && database.release >= Some(LOGS_HASHES) {
        let (start, first_segment) = (0, 0);
        let entries = log.replay.entries_after(start, first_segment);
        for located in
            Walk::new(EntryFrames::new(&log.segments), &entries, &[], IndexRange::ALL).entries()
        {
            let entry = match located {
                Ok(located) => located.entry,
                Err(StoreError::Fault(_)) => continue,
                Err(error) => return Err(error),
            };
            let is_stopped =
                entry.index.0.is_multiple_of(PROGRESS_ENTRIES) && progress().is_break();
            if is_stopped || unproven.is_empty() {
                return Ok(None);
            }
            let Some((name, written)) = written_hash(entry.payload_bytes()) else { continue };
            let Some((stored, is_changed)) = unproven.get_mut(name) else { continue };
            *is_changed |= stored.get(..DIGEST_AT) == written.get(..DIGEST_AT)
                || stored.get(DIGEST_AT..) == written.get(DIGEST_AT..);
            if *stored == written.as_slice() {
                unproven.remove(name);
            }
        }
    }
    Ok(unproven.into_iter().find(|(_, (_, is_changed))| *is_changed).map(|(name, _)| name))
}

/// The user whose password a request sets, and the hash.
fn written_hash(request: &[u8]) -> Option<(&[u8], Vec<u8>)> {
    PASSWORD_REQUESTS.iter().find_map(|(kind, hash)| {
        let message = bytes_in(request, *kind)?;
        Some((bytes_in(message, NAME)?, BASE64.decode(bytes_in(message, *hash)?).ok()?))
    })
}

/// Go does not look at the letter of the version, or at the later dollar signs.
fn is_bcrypt(hash: &[u8]) -> bool {
    let [b'$', ..=b'2', _, _, b'0'..=b'3', b'0'..=b'9', _, rest @ ..] = hash else { return false };
    rest.iter().all(|byte| byte.is_ascii_alphanumeric() || b"./".contains(byte))
}

/// What the users and roles of a member are compared by.
#[derive(Clone, Copy)]
pub(crate) struct Grants {
    /// The applied entry and the count of changes. Older releases do not raise the first for a new user.
    position: (u64, u64),
    digest: u64,
}

impl Grants {
    /// Of the store in the directory `snap`. `None` unless all of them can be read.
    pub fn read(fs: &dyn Fs, snap: &Path) -> Option<Grants> {
        let database = db::open(fs, snap).ok()??.ok()?;
        let position = (database.applied?, database.number(SETTINGS, "authRevision").ok()??);
        let mut digest = 0u64;
        for (bucket, list) in [(USERS, GRANTED_ROLE), (ROLES, PERMISSION)] {
            for (name, row) in database.rows_of(bucket).ok().filter(|it| it.len() < ROWS_MAX)? {
                // A sum, because etcd's sort leaves the order of permissions for one key open.
                let seed = xxh3_64(&name) ^ list;
                let parts = repeated(&row, list).map(|it| xxh3_64_with_seed(it, seed));
                digest = parts.fold(digest.wrapping_add(seed), u64::wrapping_add);
            }
        }
        Some(Grants { position, digest })
    }

    pub fn contradict(self, other: Grants) -> bool {
        self.position == other.position && self.digest != other.digest
    }
}
