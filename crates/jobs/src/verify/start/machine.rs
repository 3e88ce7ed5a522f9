//! The doubts that come from the machine rather than from the node's files: free space and the date.

use raftlog_model::remedy::{Advice, Loss, Procedure};
use raftlog_store::servers::libraries::needs_free_bytes;
use raftlog_store::servers::questions::Effect;
use raftlog_store::servers::space::unfinished_snapshots;
use raftlog_store::{Owner, Recognised};
use raftlog_vfs::Fs;

use super::doubts::Doubt;
use super::known_server;

/// Where the files of a node are while they are checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Location {
    /// On the disk from which the server would start, at this time.
    RealDisk { now_unix_s: u64 },
    /// In an archive, in the preview of a change, or wherever the caller has given no time. The owners of
    /// the files, the free space and the date may say nothing about the start, so they are not checked.
    Virtual,
}

impl Location {
    pub(crate) fn is_real_disk(self) -> bool {
        matches!(self, Location::RealDisk { .. })
    }
}

/// The doubts about a full disk, and about files that have expired.
pub(super) fn doubts(fs: &dyn Fs, server: Owner, node: &Recognised, now_unix_s: u64) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    if let Some(doubt) = full_disk(fs, node) {
        doubts.push(doubt);
    }
    if expiry_unix_s(fs, server, node).is_some_and(|expiry| expiry < now_unix_s) {
        doubts.push(Doubt::new(Effect::Unknown, server.startup.when_expired));
    }
    doubts
}

/// The time after which the server may no longer start from its files, if there is such a time.
pub(super) fn expiry_unix_s(fs: &dyn Fs, server: Owner, node: &Recognised) -> Option<u64> {
    let valid_until = server.startup.valid_until?;
    valid_until(fs, node)
}

/// The doubt about a disk on which the server has no room to write.
pub(super) fn full_disk(fs: &dyn Fs, node: &Recognised) -> Option<Doubt> {
    let free = fs.free_bytes(&node.store).ok()??;
    let needed = match known_server(node) {
        Some(server) => server.startup.needs_free_bytes,
        None => needs_free_bytes(node, free),
    };
    if free >= needed {
        return None;
    }
    let mut text = format!("free at least {} MiB on this disk", needed.div_ceil(1 << 20));
    if let Some(unfinished) = unfinished_snapshots(fs, node).first() {
        text +=
            &format!(". The server never finished {}, and will not read it", unfinished.display());
    }
    let remedy = Procedure::sentence("make-room", Loss::Nothing, &text).local().into();
    Some(Doubt {
        advice: Some(Advice::usual(remedy, node.path.as_path().into())),
        ..Doubt::new(Effect::Unknown, format!("the disk is full: {} KiB are free", free >> 10))
    })
}
