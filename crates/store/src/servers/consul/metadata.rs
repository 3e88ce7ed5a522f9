//! Reads `server_metadata.json`, in which Consul notes every hour that it runs
//! (`agent/consul/server_metadata.go`).

use serde::Deserialize;

use crate::servers::beside::{do_without, own_file, read, refused, unreadable};
use crate::servers::{Commands, Recognised};
use raftlog_model::Finding;
use raftlog_vfs::Fs;

pub(super) const FILE: &str = "server_metadata.json";
/// The default of `server_rejoin_age_max`.
const PAUSE_MAX_S: u64 = 7 * 24 * 3600;
pub(super) const WHEN_EXPIRED: &str = "according to server_metadata.json, the server last ran \
    more than 7 days ago, so it starts only with a higher server_rejoin_age_max, or without that \
    file";

#[derive(Deserialize)]
struct Metadata {
    #[serde(default)]
    last_seen_unix: i64,
}

/// The error for a file that Consul cannot decode. A crash can leave it empty.
pub(super) fn refused_file(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let file = own_file(node, FILE)?;
    let Some(bytes) = read(fs, &file) else { return unreadable(fs, &file) };
    serde_json::from_slice::<Metadata>(&bytes).err()?;
    let finding = refused(
        &file,
        &format!("{FILE} is not JSON with the time of the last run, so Consul does not start"),
    );
    Some(finding.with_remedy(do_without(&[file], &["Consul recreates the file"])))
}

pub(super) fn valid_until(fs: &dyn Fs, node: &Recognised) -> Option<u64> {
    let metadata: Metadata = serde_json::from_slice(&read(fs, &own_file(node, FILE)?)?).ok()?;
    Some(u64::try_from(metadata.last_seen_unix).unwrap_or(0).saturating_add(PAUSE_MAX_S))
}
