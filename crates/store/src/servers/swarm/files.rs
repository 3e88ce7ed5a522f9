//! The files beside the log of a Swarm manager, which Docker reads when it starts.

use std::ops::ControlFlow;
use std::path::Path;

use crypto_secretbox::aead::Aead;
use crypto_secretbox::{KeyInit, Nonce, XSalsa20Poly1305};
use data_encoding::BASE64;
use serde_json::Value;

use crate::api::place_of;
use crate::containers::etcd_snap;
use crate::formats::etcd_wal::snap_dir;
use crate::servers::beside::{do_without, is_damaged_boltdb, read, refused};
use crate::servers::pem::Pem;
use crate::servers::swarm::rejoin;
use crate::servers::{Commands, Recognised};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Precaution, Procedure, Remedy};
use raftlog_model::{Code, Finding};
use raftlog_vfs::Fs;

pub(super) const CERTIFICATES: &str = "certificates";
const KEY: &str = "certificates/swarm-node.key";
const CERTIFICATE: &str = "certificates/swarm-node.crt";
const ROOT: &str = "certificates/swarm-root-ca.crt";
pub(super) const DAEMON_STATE: &str = "docker-state.json";
const PEERS: &str = "state.json";
const TASKS: &str = "worker/tasks.db";

/// The directory `swarm`, if it was named. It says nothing about a log that is named alone.
fn top(node: &Recognised) -> Option<&Path> {
    let top = node.data_dir.as_deref().filter(|top| node.store.parent() != Some(top))?;
    (!node.path.starts_with(top.join("raft"))).then_some(top)
}

/// The error for a file of JSON that is missing or does not parse.
pub(super) fn states(fs: &dyn Fs, node: &Recognised, _: Option<Commands<'_>>) -> Option<Finding> {
    let top = top(node)?;
    let is_json = |name| Some(serde_json::from_slice::<Value>(&read(fs, &top.join(name))?).is_ok());
    let (name, found) = match (is_json(DAEMON_STATE), is_json(PEERS)) {
        (None, _) => (DAEMON_STATE, "is missing, so Docker starts outside the swarm"),
        (Some(false), _) => (DAEMON_STATE, "is empty or not JSON, so Docker exits"),
        (_, Some(false)) => (PEERS, "is empty or not JSON, so Docker exits"),
        _ => return None,
    };
    let remedy = match name {
        DAEMON_STATE => write_state(fs, top),
        _ => do_without(&[top.join(name)], &["Docker then recreates the file"]),
    };
    Some(refused(&top.join(name), &format!("{name} {found}")).with_remedy(remedy))
}

/// The address of the only manager that the node knows.
fn lone_peer(fs: &dyn Fs, top: &Path) -> Option<Value> {
    let [peer]: [Value; 1] = serde_json::from_slice(&read(fs, &top.join(PEERS))?).ok()?;
    peer.get("addr").cloned()
}

pub(super) fn is_only_manager(fs: &dyn Fs, node: &Recognised) -> bool {
    top(node).and_then(|top| lone_peer(fs, top)).is_some()
}

fn write_state(fs: &dyn Fs, top: &Path) -> Remedy {
    let own = lone_peer(fs, top);
    let address = own.clone().unwrap_or("HOST:PORT".into());
    let state = serde_json::json!({ "ListenAddr": address, "AdvertiseAddr": address }).to_string();
    let text = format!(
        "Restore the file from a backup, or recreate it with this manager's address: {state}"
    );
    let procedure =
        Procedure::new("write-state", Loss::Nothing).ending(format!(". {text}")).local();
    let write = Action::Write { file: top.join(DAEMON_STATE), bytes: state.into() };
    if own.is_some() { procedure.change(&text, [write]) } else { procedure.say(&text) }.into()
}

/// The error for the database of the tasks that run on this machine.
pub(super) fn tasks(fs: &dyn Fs, node: &Recognised, _: Option<Commands<'_>>) -> Option<Finding> {
    let file = Some(top(node)?.join(TASKS)).filter(|file| is_damaged_boltdb(fs, file))?;
    let finding = refused(&file, "the database of this machine's tasks is damaged");
    Some(finding.with_remedy(do_without(&[file], &["Without it, Docker fetches its tasks again"])))
}

/// The error for a snapshot beyond the log. Unlike etcd, Swarm takes its newest snapshot even if the
/// log does not name it.
pub(super) fn snapshot_ahead(
    fs: &dyn Fs,
    node: &Recognised,
    log: Option<Commands<'_>>,
) -> Option<Finding> {
    let commit = log?.commit()?.0;
    let is_intact = |file: &&etcd_snap::SnapFile| {
        let read = etcd_snap::verify_snap_file(fs, file, &mut |_| ControlFlow::Continue(()));
        matches!(read, Ok(Ok(contents)) if contents.fault(file).is_none())
    };
    let files = etcd_snap::list(fs, &snap_dir(fs, &node.store)?).ok()?;
    let newest = files.iter().take_while(|file| file.index > commit).find(is_intact)?;
    let found = format!(
        "this snapshot extends to entry {}, but the log is committed only up to {commit}, so \
         Docker panics",
        newest.index
    );
    Some(refused(&newest.path, &found).with_remedy(rejoin()))
}

/// Swarm's wrapper of what may be encrypted.
#[derive(Default)]
struct Record<'r> {
    algorithm: u64,
    data: &'r [u8],
    nonce: &'r [u8],
}

impl Record<'_> {
    const PLAIN: u64 = 0;
    const SECRETBOX: u64 = 1;

    fn read(bytes: &[u8]) -> Option<Record<'_>> {
        fields(bytes).try_fold(Record::default(), |record, field| match field.ok()? {
            (1, Field::Number(algorithm)) => Some(Record { algorithm, ..record }),
            (2, Field::Bytes(data)) => Some(Record { data, ..record }),
            (3, Field::Bytes(nonce)) => Some(Record { nonce, ..record }),
            _ => None,
        })
    }

    fn opens_with(&self, key: &[u8]) -> bool {
        let nonce = Nonce::from_exact_iter(self.nonce.iter().copied());
        let cipher = XSalsa20Poly1305::new_from_slice(key).ok();
        cipher.zip(nonce).is_some_and(|(cipher, nonce)| cipher.decrypt(&nonce, self.data).is_ok())
    }
}

/// What is wrong with the key and the certificates, or why raftlog cannot try the key.
pub(super) fn keys(fs: &dyn Fs, node: &Recognised, log: Option<Commands<'_>>) -> Option<Finding> {
    let top = top(node)?;
    let mut blocks = Vec::new();
    for name in [KEY, CERTIFICATE, ROOT] {
        let what = if name == KEY { "the encryption key of the log" } else { "a certificate" };
        let finding = match read(fs, &top.join(name)).map(|file| Pem::read(&file)) {
            Some(Some(block)) => {
                blocks.push(block);
                continue;
            }
            Some(None) => refused(&top.join(name), &format!("{what} is empty or damaged")),
            None => refused(&top.join(name), &format!("{what} is missing")),
        };
        let harm = "it may leave the swarm and empty this directory, including the log";
        let finding = finding.with_precaution(Precaution::StayStopped { server: "Docker", harm });
        return Some(finding.with_remedy(rejoin()));
    }
    let key = blocks.first()?;
    let stored = ["raft-dek", "raft-dek-pending"].iter().filter_map(|name| key.header(name));
    let stored: Vec<Vec<u8>> = stored.filter_map(|it| BASE64.decode(it.as_bytes()).ok()).collect();
    let keys: Vec<Record<'_>> = stored.iter().filter_map(|it| Record::read(it)).collect();
    let newest = log?.newest()?;
    let entry = Record::read(newest.payload_bytes()).filter(|it| it.algorithm == Record::SECRETBOX);
    let Some(entry) = entry.filter(|_| keys.iter().all(|it| it.algorithm == Record::PLAIN)) else {
        let found = "the swarm is locked, or uses FIPS, so raftlog cannot test whether the key \
            decrypts the log";
        return Some(Finding::note(Code::UNCHECKED, found).at(place_of(&top.join(KEY))));
    };
    let found = "this key does not decrypt the log: the key or the log is from another manager, \
        or from a different time";
    (!keys.iter().any(|key| entry.opens_with(key.data)))
        .then(|| refused(&top.join(KEY), found).with_remedy(rejoin()))
}

/// Whether a finding says that the key was not tried.
pub(super) fn is_untried_key(finding: &Finding) -> bool {
    finding.code == Code::UNCHECKED && finding.file().is_some_and(|file| file.ends_with(KEY))
}

/// Whether the files beside the log were looked at.
pub(super) fn are_in_view(node: &Recognised) -> bool {
    top(node).is_some()
}

/// The end of the validity of the node's certificate: the second of two adjacent times in it.
pub(super) fn valid_until(fs: &dyn Fs, node: &Recognised) -> Option<u64> {
    const UTC_TIME: [u8; 2] = [0x17, 13];
    let certificate = Pem::read(&read(fs, &top(node)?.join(CERTIFICATE))?)?.bytes;
    let is_validity = |it: &&[u8]| it.starts_with(&UTC_TIME) && it.get(15..17) == Some(&UTC_TIME);
    let end = std::str::from_utf8(certificate.windows(30).find(is_validity)?.get(17..)?).ok()?;
    let end = jiff::civil::DateTime::strptime("%y%m%d%H%M%SZ", end).ok()?;
    u64::try_from(jiff::tz::Offset::UTC.to_timestamp(end).ok()?.as_second()).ok()
}
