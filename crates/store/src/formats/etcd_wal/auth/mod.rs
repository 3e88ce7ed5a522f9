//! The users and roles in the key-value store. etcd starts although they are damaged, and then turns
//! clients away, or lets everyone in. The field numbers are those of `authpb/auth.proto`.

mod requests;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use data_encoding::BASE64;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::api::release::Release;
use crate::api::{StoreError, place_of};
use crate::formats::etcd_wal::db::{self, Database, ROWS_MAX};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::request::bytes_in;
use crate::formats::etcd_wal::settings::{is_misspelt, shown};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::remedy::{Loss, Procedure};
use raftlog_model::{Code, Finding, IndexRange, Remedy};
use raftlog_vfs::Fs;
use requests::Requests;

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
const PROGRESS_ENTRIES: u64 = 1024;

/// The first damage to the users and roles of a store whose pages are sound. It has applied the entries
/// `applied` of `log`.
pub(super) fn damage(
    database: &Database,
    log: &Log,
    applied: Option<IndexRange>,
    for_damaged_store: &Remedy,
    progress: &mut dyn FnMut() -> ControlFlow<()>,
) -> Result<Option<Finding>, StoreError> {
    let finding = |found: String, remedy: Remedy| {
        Finding::note(Code::CHANGED_VALUE, found).at(place_of(&database.path())).with_remedy(remedy)
    };
    if let Some(found) = changed_name(database)?.or(lost_root(database)?) {
        return Ok(Some(finding(found, for_damaged_store.clone())));
    }
    let users = database.rows_of(USERS)?;
    let mut passwords = Passwords::of(&users, database);
    // A store has this key only if authentication was ever on.
    let enabled = database.value(SETTINGS, ENABLED)?;
    let mut requests =
        applied.filter(|_| enabled.is_some()).map(|it| Requests::new(database, it)).transpose()?;
    if requests.is_some() || passwords.needs_log() {
        for entry in log.all_entries().read() {
            let entry = entry?;
            if entry.index.0.is_multiple_of(PROGRESS_ENTRIES) && progress().is_break() {
                return Ok(None);
            }
            passwords.see(entry.payload_bytes());
            match &mut requests {
                Some(requests) => requests.see(&entry),
                None if passwords.needs_log() => {}
                None => break,
            }
        }
    }
    let mut of_settings = None;
    if let Some((requests, enabled)) = requests.zip(enabled) {
        let switch = requests.changed_switch(&enabled, has_root(&users));
        let revision = requests.raised_revision(database, log)?.filter(|_| enabled == [1]);
        of_settings = switch.into_iter().chain(revision).max_by_key(|(harm, _)| *harm).map(
            |(harm, found)| {
                harm.finding(found)
                    .at(place_of(&database.path()))
                    .with_remedy(for_damaged_store.clone())
            },
        );
    }
    if of_settings.as_ref().is_some_and(Finding::is_error) {
        return Ok(of_settings);
    }
    let of_password = passwords.changed().map(|user| {
        let text = [
            "Start etcd",
            "As a user with the role root, set this password again with `etcdctl user passwd`",
        ];
        let remedy = match user == ROOT {
            true => for_damaged_store.clone(),
            false => Procedure::sentences("set-password", Loss::Nothing, text).into(),
        };
        let user = shown(user);
        finding(
            format!(
                "the password hash of the user \"{user}\" is damaged, and etcd does not detect \
                 this"
            ),
            remedy,
        )
    });
    Ok(of_password.or(of_settings))
}

fn repeated(message: &[u8], number: u64) -> impl Iterator<Item = &[u8]> {
    fields(message).map_while(Result::ok).filter_map(move |field| match field {
        (found, Field::Bytes(bytes)) if found == number => Some(bytes),
        _ => None,
    })
}

/// A row that etcd no longer finds.
fn changed_name(database: &Database) -> Result<Option<String>, StoreError> {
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
                "the row \"{}\" of the bucket {bucket} contains a name that differs from its key",
                shown(key)
            )));
        }
    }
    Ok(None)
}

fn has_root(users: &[(Vec<u8>, Vec<u8>)]) -> bool {
    users
        .iter()
        .any(|(name, user)| name == ROOT && repeated(user, GRANTED_ROLE).any(|it| it == ROOT))
}

fn lost_root(database: &Database) -> Result<Option<String>, StoreError> {
    let users = database.rows_of(USERS)?;
    let is_on = database.value(SETTINGS, ENABLED)?.is_some_and(|it| it == [1]);
    let found = "authentication is on, but the store has no user root with the role root";
    Ok((is_on && !has_root(&users) && users.len() < ROWS_MAX).then(|| found.to_owned()))
}

/// Finds a user whose hash no entry has written, and is malformed or shares a half with a written one. No
/// two hashes do that by chance, so the order of the entries does not matter.
struct Passwords<'u> {
    /// Each user with its hash, and whether that has changed.
    unproven: BTreeMap<&'u [u8], (&'u [u8], bool)>,
    are_logged: bool,
}

impl<'u> Passwords<'u> {
    fn of(users: &'u [(Vec<u8>, Vec<u8>)], database: &Database) -> Passwords<'u> {
        // A client may set anything as a hash. Damage keeps the length.
        let hashes = users.iter().filter_map(|(name, user)| {
            let hash = bytes_in(user, PASSWORD).filter(|it| it.len() == HASH_BYTES)?;
            Some((name.as_slice(), (hash, !is_bcrypt(hash))))
        });
        Passwords { unproven: hashes.collect(), are_logged: database.release >= Some(LOGS_HASHES) }
    }

    fn needs_log(&self) -> bool {
        self.are_logged && !self.unproven.is_empty()
    }

    fn see(&mut self, request: &[u8]) {
        if self.needs_log()
            && let Some((name, written)) = written_hash(request)
            && let Some((stored, is_changed)) = self.unproven.get_mut(name)
        {
            *is_changed |= stored.get(..DIGEST_AT) == written.get(..DIGEST_AT)
                || stored.get(DIGEST_AT..) == written.get(DIGEST_AT..);
            if *stored == written.as_slice() {
                self.unproven.remove(name);
            }
        }
    }

    fn changed(self) -> Option<&'u [u8]> {
        self.unproven.into_iter().find(|(_, (_, is_changed))| *is_changed).map(|(name, _)| name)
    }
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
