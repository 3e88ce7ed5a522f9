//! Finds the damage that the keys and values of `vault.db` show by themselves.
//!
//! Releases and editions differ in their keys and wrap values in their own ways. So a missing key or a
//! strange value alone is no damage: it must be a known thing with a small change.

use std::collections::BTreeMap;

use crate::servers::vault::barrier::{Header, has_zeros};
use crate::servers::vault::seal::{Config, is_broken_blob};
use raftlog_model::Place;

/// What a flaw does, from the mildest to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Harm {
    /// The server may do without the value.
    Unknown,
    /// A secret, a policy, a token or a lease cannot be read.
    Item,
    /// The server does not become active, or admits nobody.
    Service,
    /// The server cannot be unsealed.
    Seal,
}

/// The keys that decrypt all other values.
pub(super) const KEYRING: &[u8] = b"core/keyring";
const SEAL_CONFIG: &[u8] = b"core/seal-config";
/// The key of the keyring, encrypted by the seal.
const STORED_KEYS: &[u8] = b"core/hsm/barrier-unseal-keys";
/// While this exists, an early Vault Enterprise has the stored keys in another form.
const OLD_HSM: &[u8] = b"core/hsm/iv";
/// Only a Shamir seal with stored keys writes this.
const SHAMIR_KEY: &[u8] = b"core/shamir-kek";
const RECOVERY_KEY: &[u8] = b"core/recovery-key";
const RECOVERY_CONFIG: &[u8] = b"core/recovery-config";
/// OpenBao has a key for each mount below this one instead.
const MOUNTS: &[u8] = b"core/mounts";
/// These are encrypted anew with each new term.
const ROOT_KEYS: [&[u8]; 2] = [b"core/master", b"core/root-key"];

/// The server's own keys: the harm if one is missing, and if its value cannot be read.
const OWN_KEYS: [(&[u8], Harm, Harm); 17] = [
    (KEYRING, Harm::Seal, Harm::Seal),
    (SEAL_CONFIG, Harm::Seal, Harm::Seal),
    (STORED_KEYS, Harm::Seal, Harm::Seal),
    (MOUNTS, Harm::Service, Harm::Service),
    (b"sys/token/salt", Harm::Service, Harm::Service),
    (b"core/auth", Harm::Unknown, Harm::Service),
    (b"core/audit", Harm::Unknown, Harm::Service),
    (b"core/local-mounts", Harm::Unknown, Harm::Service),
    (b"core/local-auth", Harm::Unknown, Harm::Service),
    (b"core/local-audit", Harm::Unknown, Harm::Service),
    (b"core/raft/tls", Harm::Unknown, Harm::Service),
    (b"core/cluster/local/info", Harm::Unknown, Harm::Unknown),
    (b"core/wrapping/jwtkey", Harm::Unknown, Harm::Service),
    (ROOT_KEYS[0], Harm::Unknown, Harm::Service),
    (ROOT_KEYS[1], Harm::Unknown, Harm::Service),
    (RECOVERY_KEY, Harm::Unknown, Harm::Unknown),
    (RECOVERY_CONFIG, Harm::Unknown, Harm::Unknown),
];

/// A namespace of OpenBao may have a keyring of its own.
const NAMESPACES: &[u8] = b"namespaces/";
/// The folders in which the barrier writes every value. The first that fits counts.
const FOLDERS: [(&[u8], Harm); 9] = [
    (b"logical/", Harm::Item),
    (b"auth/", Harm::Item),
    (b"sys/counters/", Harm::Unknown),
    (b"sys/", Harm::Item),
    (NAMESPACES, Harm::Item),
    (b"core/mounts/", Harm::Item),
    (b"core/local-mounts/", Harm::Item),
    (b"core/auth/", Harm::Item),
    (b"core/local-auth/", Harm::Item),
];

/// The keyring is JSON with every key that there ever was, and each takes more than this.
const BYTES_PER_TERM: usize = 100;
/// Further headers are not counted. A server that rotates its key every day has fewer after ten years.
const HEADERS_MAX: usize = 4096;
/// How much of a key is kept.
const KEY_BYTES_MAX: usize = 1024;

pub(super) struct Flaw {
    pub key: Vec<u8>,
    pub harm: Harm,
    /// What is wrong with the value, as the end of a sentence. `None` if the key is missing.
    pub what: Option<String>,
    pub place: Option<Place>,
}

/// The values that have one header.
struct Users {
    first_key: Vec<u8>,
    first_place: Place,
    is_alone: bool,
}

/// Takes every key and value once.
#[derive(Default)]
pub(super) struct Scan {
    worst: Option<Flaw>,
    count: u64,
    headers: BTreeMap<Header, Users>,
    is_present: [bool; OWN_KEYS.len()],
    /// For each of the own keys: the place of a value whose key differs from it in one byte.
    near_misses: [Option<Place>; OWN_KEYS.len()],
    /// The server writes its mounts after its keyring and its seal. A node that is joining may lack all.
    has_mounts: bool,
    needs_stored_keys: bool,
    denies_stored_keys: Option<Place>,
    has_shamir_key: bool,
    has_old_hsm: bool,
    broken_stored_keys: Option<Place>,
    terms_in_keyring_max: Option<u32>,
    root_term: Option<u32>,
}

/// The harm of an unreadable value; `None` for a key that raftlog does not know.
fn harm_of(key: &[u8]) -> Option<Harm> {
    let in_folder = || FOLDERS.iter().find(|(folder, _)| key.starts_with(folder)).map(|it| it.1);
    OWN_KEYS.iter().find(|it| it.0 == key).map(|it| it.2).or_else(in_folder)
}

fn kept(key: &[u8]) -> Vec<u8> {
    key.get(..KEY_BYTES_MAX).unwrap_or(key).to_vec()
}

impl Scan {
    pub fn add(&mut self, key: &[u8], value: &[u8], place: &dyn Fn() -> Place) {
        self.add_key(key, place);
        let header = Header::of(value).filter(|_| harm_of(key).is_some());
        match key {
            _ if has_zeros(value) => {
                self.changed(key, "has a run of zeros, which no encrypted value has", place());
            }
            SEAL_CONFIG | RECOVERY_CONFIG => self.add_config(key, value, place()),
            STORED_KEYS => self.broken_stored_keys = is_broken_blob(value).then(place),
            RECOVERY_KEY if is_broken_blob(value) => {
                self.note(key, Harm::Unknown, Some("cannot be decoded"), Some(place()));
            }
            _ if let Some(header) = header => self.add_header(key, header, place),
            _ => {}
        }
        if key == KEYRING {
            self.terms_in_keyring_max = u32::try_from(value.len() / BYTES_PER_TERM).ok();
        } else if ROOT_KEYS.contains(&key) {
            self.root_term = self.root_term.max(header.map(|it| it.term).filter(|it| *it > 0));
        }
    }

    fn add_key(&mut self, key: &[u8], place: &dyn Fn() -> Place) {
        self.has_mounts |= key.starts_with(MOUNTS);
        self.has_shamir_key |= key == SHAMIR_KEY;
        self.has_old_hsm |= key == OLD_HSM;
        let own = OWN_KEYS.iter().zip(&mut self.is_present).zip(&mut self.near_misses);
        for (((name, ..), is_present), near_miss) in own {
            if name.len() == key.len() {
                match name.iter().zip(key).filter(|(a, b)| a != b).count() {
                    0 => *is_present = true,
                    1 => *near_miss = Some(place()),
                    _ => {}
                }
            }
        }
    }

    fn add_config(&mut self, key: &[u8], value: &[u8], place: Place) {
        match Config::read(value) {
            Some(Err(_)) => self.changed(key, "is not valid JSON", place),
            Some(Ok(config)) if key == SEAL_CONFIG => {
                self.needs_stored_keys = config.has_stored_keys();
                self.denies_stored_keys = config.denies_stored_keys().then(|| place.clone());
                if let Some(what) = config.refusal() {
                    self.changed(key, what, place);
                } else if let Some(what) = config.doubt() {
                    self.note(key, Harm::Unknown, Some(what), Some(place));
                }
            }
            _ => {}
        }
    }

    fn add_header(&mut self, key: &[u8], mut header: Header, place: &dyn Fn() -> Place) {
        // The keyring is encrypted by the root key, and always has the first term.
        if header.term == 0 || header.version == 0 || (key == KEYRING && header.term != 1) {
            return self.changed_header(key, header, place());
        }
        if key.starts_with(NAMESPACES) && header.is_usual() {
            header.term = 1;
        }
        if let Some(users) = self.headers.get_mut(&header) {
            users.is_alone = false;
        } else if self.headers.len() < HEADERS_MAX {
            let users = Users { first_key: kept(key), first_place: place(), is_alone: true };
            self.headers.insert(header, users);
        }
    }

    fn changed_header(&mut self, key: &[u8], Header { term, version }: Header, place: Place) {
        let what = format!("has a changed header (key term {term}, version {version})");
        self.changed(key, &what, place);
    }

    fn changed(&mut self, key: &[u8], what: &str, place: Place) {
        self.note(key, harm_of(key).unwrap_or(Harm::Unknown), Some(what), Some(place));
    }

    fn note(&mut self, key: &[u8], harm: Harm, what: Option<&str>, place: Option<Place>) {
        self.count += 1;
        if self.worst.as_ref().is_none_or(|worst| worst.harm < harm) {
            self.worst = Some(Flaw { key: kept(key), harm, what: what.map(str::to_owned), place });
        }
    }

    /// The worst flaw, and the number of all.
    pub fn finish(mut self) -> Option<(Flaw, u64)> {
        if let Some(place) = self.broken_stored_keys.take().filter(|_| !self.has_old_hsm) {
            self.changed(STORED_KEYS, "cannot be decoded", place);
        }
        if let Some(place) = self.denies_stored_keys.take().filter(|_| self.has_shamir_key) {
            let what = "has no stored share, although the seal has one";
            self.note(SEAL_CONFIG, Harm::Unknown, Some(what), Some(place));
        }
        let own = OWN_KEYS.iter().zip(self.is_present).zip(std::mem::take(&mut self.near_misses));
        for ((&(key, harm, _), is_present), near_miss) in own {
            let is_needed = matches!(key, KEYRING | SEAL_CONFIG)
                || (key == STORED_KEYS && self.needs_stored_keys);
            if !is_present && (near_miss.is_some() || (is_needed && self.has_mounts)) {
                self.note(key, harm, None, near_miss);
            }
        }
        // A header that several values share is that of a later release, or of a term whose rotation
        // was interrupted before it reached the root key.
        let last_term = self.root_term.into_iter().chain(self.terms_in_keyring_max).min();
        let headers = std::mem::take(&mut self.headers);
        for (header, users) in headers.iter().filter(|(_, users)| users.is_alone) {
            let is_shared =
                || headers.keys().any(|it| it != header && it.version == header.version);
            let is_possible = (header.is_usual() || (header.version > 2 && is_shared()))
                && last_term.is_none_or(|it| header.term <= it);
            if !is_possible {
                self.changed_header(&users.first_key, *header, users.first_place.clone());
            }
        }
        Some((self.worst?, self.count))
    }
}
