//! The names and values in the small buckets of the key-value store. etcd takes a changed name for a
//! missing one, and panics at a value that it cannot parse. The readers are in `server/storage/schema`.

use serde_json::Value;

use crate::api::release::Release;
use crate::api::{StoreError, place_of};
use crate::formats::etcd_wal::db::{self, Database, MembersRead};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::request::{bytes_in, number_in};
use crate::formats::etcd_wal::values::revision_of;
use raftlog_model::{Code, Finding, IndexRange, Severity};

/// What follows from damage, mildest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Harm {
    /// etcd starts with all its data.
    Nothing,
    /// That depends on what the files do not show.
    Unknown,
    /// It starts, but serves other data, or other clients.
    Loss,
    /// It does not start.
    Panic,
}

/// A harm, and the sentence that says what is wrong.
pub(super) type Damage = (Harm, String);

impl Harm {
    pub fn finding(self, found: String) -> Finding {
        let (rule, severity) = match self {
            Harm::Nothing => (Code::CHANGED_VALUE, Severity::Warning),
            Harm::Unknown => (Code::DAMAGED_DATABASE, Severity::Warning),
            Harm::Loss => (Code::CHANGED_VALUE, Severity::Error),
            Harm::Panic => (Code::DAMAGED_DATABASE, Severity::Error),
        };
        Finding::note(rule, found).as_severity(severity)
    }
}

/// Each with the harm if etcd does not find it.
const BUCKETS: [(&str, Harm); 10] = [
    ("key", Harm::Loss),
    ("auth", Harm::Loss),
    ("authUsers", Harm::Loss),
    ("authRoles", Harm::Loss),
    ("lease", Harm::Loss),
    ("meta", Harm::Unknown),
    ("members", Harm::Unknown),
    ("members_removed", Harm::Unknown),
    ("alarm", Harm::Unknown),
    ("cluster", Harm::Nothing),
];
const KEYS: [(&str, &str, Harm); 9] = [
    // etcd applies its log a second time.
    ("meta", "consistent_index", Harm::Unknown),
    ("meta", "term", Harm::Nothing),
    ("meta", "confState", Harm::Nothing),
    ("meta", "storageVersion", Harm::Nothing),
    ("meta", SCHEDULED, Harm::Nothing),
    ("meta", FINISHED, Harm::Nothing),
    // Other members refuse the writes that this one passes on with a lower revision.
    ("auth", "authRevision", Harm::Unknown),
    ("cluster", "clusterVersion", Harm::Nothing),
    ("cluster", "downgrade", Harm::Unknown),
];
const SCHEDULED: &str = "scheduledCompactRev";
const FINISHED: &str = "finishedCompactRev";
/// The field of an `InternalRaftRequest` that holds a compaction.
const COMPACTION: u64 = 7;
/// A message shows so much of a name.
const NAME_BYTES_SHOWN: usize = 200;

/// The worst damage to a store whose pages are sound. It has applied the entries `applied` of `log`.
pub(super) fn damage(
    database: &Database,
    log: &Log,
    applied: Option<IndexRange>,
) -> Result<Option<Finding>, StoreError> {
    let mut found = changed_names(database)?;
    found.extend(malformed_values(database)?);
    found.extend(changed_members(database, log)?);
    found.extend(changed_lease(database)?);
    found.extend(changed_layout(database)?);
    found.extend(changed_compaction(database, log)?);
    found.extend(applied.map(|it| changed_version(database, log, it)).transpose()?.flatten());
    let worst = found.into_iter().max_by_key(|(harm, _)| *harm);
    Ok(worst.map(|(harm, found)| harm.finding(found).at(place_of(&database.path()))))
}

pub(super) fn shown(name: &[u8]) -> String {
    name.get(..NAME_BYTES_SHOWN).unwrap_or(name).escape_ascii().to_string()
}

pub(super) fn is_misspelt(found: &[u8], right: &str) -> bool {
    found.len() == right.len() && right.bytes().zip(found).filter(|(a, b)| a != *b).count() == 1
}

fn changed_names(database: &Database) -> Result<Vec<Damage>, StoreError> {
    let mut changed = Vec::new();
    // etcd makes an empty bucket in the place of a missing one.
    for (bucket, harm) in BUCKETS {
        if let Some(found) = database.bucket_names().find(|it| is_misspelt(it, bucket))
            && !database.has_rows(bucket.as_bytes())?
            && database.has_rows(found)?
        {
            let found = shown(found);
            let text = format!(
                "the name of the bucket {bucket} has changed to {found}, so etcd ignores its rows"
            );
            changed.push((harm, text));
        }
    }
    for (bucket, key, harm) in KEYS {
        let rows = database.rows_of(bucket)?;
        if let Some((found, _)) = rows.iter().find(|(name, _)| is_misspelt(name, key))
            && rows.iter().all(|(name, _)| name != key.as_bytes())
        {
            let found = shown(found);
            let text =
                format!("the name of the key {key} has changed to {found}, so etcd ignores it");
            let is_read = key == "confState" && database.release >= Some(Release(3, 7, 0));
            changed.push((if is_read { Harm::Unknown } else { harm }, text));
        }
    }
    Ok(changed)
}

/// etcd refuses a layout that it cannot migrate (`schema.Validate`).
fn changed_layout(database: &Database) -> Result<Option<Damage>, StoreError> {
    const OLDEST: Release = Release(3, 5, 0);
    let release = |bucket, key| {
        Ok::<_, StoreError>(database.value(bucket, key)?.and_then(|it| db::parse_release(&it)))
    };
    let Some(layout) = release("meta", "storageVersion")? else { return Ok(None) };
    // A new or restored cluster begins at 3.0, and a downgrade lowers the cluster's version first.
    let cluster = release("cluster", "clusterVersion")?.filter(|it| *it >= OLDEST);
    let may_downgrade = database.value("cluster", "downgrade")?.is_some();
    let harm = if layout < OLDEST {
        Harm::Panic
    } else if !may_downgrade && cluster.is_some_and(|it| it < layout) {
        Harm::Unknown
    } else {
        return Ok(None);
    };
    Ok(Some((harm, format!("the value of storageVersion has changed to {layout}"))))
}

/// The harm of a value that etcd parses where it reads its members.
fn harm_beside_members(database: &Database) -> Harm {
    match database.members_read {
        MembersRead::No => Harm::Nothing,
        MembersRead::Perhaps => Harm::Unknown,
        MembersRead::Yes => Harm::Panic,
    }
}

fn malformed_values(database: &Database) -> Result<Vec<Damage>, StoreError> {
    let is_number: fn(&[u8]) -> bool = |it| it.len() >= size_of::<u64>();
    let is_json: fn(&[u8]) -> bool = |it| serde_json::from_slice::<Value>(it).is_ok();
    let is_revision: fn(&[u8]) -> bool = |it| {
        // Both of its numbers have a sign.
        revision_of(it).is_some() && matches!(it, [0..=0x7f, _, _, _, _, _, _, _, _, 0..=0x7f, ..])
    };
    let is_version: fn(&[u8]) -> bool = |it| {
        // Anything may follow the three numbers after one of these signs.
        let numbers = it.split(|byte| b"-+".contains(byte)).next().unwrap_or_default();
        let is_digits = |part: &[u8]| !part.is_empty() && part.iter().all(u8::is_ascii_digit);
        numbers.split(|byte| *byte == b'.').map(is_digits).eq([true; 3])
    };
    let from =
        |release, harm, before| if database.release >= Some(release) { harm } else { before };
    let of_revision = from(Release(3, 6, 0), Harm::Panic, Harm::Unknown);
    let forms = [
        ("meta", "consistent_index", is_number, Harm::Panic),
        ("auth", "authRevision", is_number, Harm::Panic),
        ("meta", SCHEDULED, is_revision, of_revision),
        ("meta", FINISHED, is_revision, of_revision),
        ("meta", "confState", is_json, from(Release(3, 7, 0), Harm::Unknown, Harm::Nothing)),
        ("cluster", "clusterVersion", is_version, harm_beside_members(database)),
        ("cluster", "downgrade", is_json, from(Release(3, 5, 0), Harm::Panic, Harm::Unknown)),
    ];
    let mut malformed = Vec::new();
    for (bucket, key, has_form, harm) in forms {
        if database.value(bucket, key)?.is_some_and(|value| !has_form(&value)) {
            malformed
                .push((harm, format!("the value of {key} in the bucket {bucket} is malformed")));
        }
    }
    Ok(malformed)
}

fn changed_members(database: &Database, log: &Log) -> Result<Vec<Damage>, StoreError> {
    let id_in = |key: &[u8]| u64::from_str_radix(std::str::from_utf8(key).ok()?, 16).ok();
    let own = log.replay.metadata.map(|metadata| metadata.node);
    let harm = harm_beside_members(database);
    let mut changed = Vec::new();
    for bucket in ["members", "members_removed"] {
        if let Some((key, _)) = database.rows_of(bucket)?.iter().find(|it| id_in(&it.0).is_none()) {
            let text =
                format!("the key \"{}\" in the bucket {bucket} is not a member id", shown(key));
            changed.push((harm, text));
        }
    }
    let is_url = |address: &str| {
        let scheme = address.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
        matches!(scheme.as_deref(), Some("http" | "https" | "unix" | "unixs"))
    };
    for (key, row) in database.rows_of("members")? {
        let (harm, what) = match db::member(&row) {
            // Where that matters, the check of all values has said so.
            None => (harm, "cannot be decoded, and etcd 3.6 and later reads it"),
            Some(it) if id_in(it.id.as_bytes()) != id_in(&key) => {
                (harm.min(Harm::Unknown), "contains an id that differs from its key")
            }
            Some(it) if id_in(&key) != own && !is_url(&it.address) => {
                (harm.min(Harm::Unknown), "has no URL at which it can be reached")
            }
            Some(_) => continue,
        };
        changed.push((harm, format!("the row of the member {} {what}", shown(&key))));
    }
    Ok(changed)
}

/// etcd goes by the id in the value, so the keys of such a lease never expire.
fn changed_lease(database: &Database) -> Result<Option<Damage>, StoreError> {
    let rows = database.rows_of("lease")?;
    let has_changed = rows.iter().any(|(key, lease)| *key != number_in(lease, 1).to_be_bytes());
    let text = "a row of the bucket lease contains an id that differs from its key";
    Ok(has_changed.then(|| (Harm::Unknown, text.to_owned())))
}

/// The two revisions differ only while a compaction runs, or after a restore has raised the first.
fn changed_compaction(database: &Database, log: &Log) -> Result<Option<Damage>, StoreError> {
    let revision =
        |key| Ok::<_, StoreError>(database.value("meta", key)?.and_then(|it| revision_of(&it)));
    let (Some(begun), Some(finished)) = (revision(SCHEDULED)?, revision(FINISHED)?) else {
        return Ok(None);
    };
    let mut has_changed = finished > begun;
    if finished < begun && log.replay.past.restored_at.is_none() && log.replaced_up_to()? == 0 {
        for entry in log.all_entries().read() {
            let entry = entry?;
            match bytes_in(entry.payload_bytes(), COMPACTION).map(|it| number_in(it, 1)) {
                Some(asked) if asked == begun => return Ok(None),
                asked => has_changed |= asked == Some(finished),
            }
        }
    }
    let text = format!(
        "the store records a compaction scheduled up to revision {begun} and one finished up to \
         {finished}, and one of these numbers has changed"
    );
    Ok(has_changed.then_some((Harm::Unknown, text)))
}

/// etcd does not start in a cluster of a newer release than its own.
fn changed_version(
    database: &Database,
    log: &Log,
    applied: IndexRange,
) -> Result<Option<Damage>, StoreError> {
    let stored = database.value("cluster", "clusterVersion")?.and_then(|it| db::parse_release(&it));
    Ok(stored.filter(|it| log.replay.past.contradicts_version(*it, applied)).map(|stored| {
        let text =
            format!("the store records the cluster version {stored}, which no entry has set");
        (Harm::Unknown, text)
    }))
}
