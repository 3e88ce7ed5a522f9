//! Checks the files in which Consul and Nomad keep the keys of their gossip.

use std::path::PathBuf;

use data_encoding::BASE64_MIME_PERMISSIVE;

use crate::servers::beside::{do_without, own_file, read, refused, unreadable};
use crate::servers::{Commands, Recognised};
use raftlog_model::Finding;
use raftlog_vfs::Fs;

/// The sizes of an AES key.
const KEY_BYTES: [usize; 3] = [16, 24, 32];

/// The error for a keyring that the server cannot load. It writes a missing one anew.
pub(super) fn refused_keyring(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let server = node.server()?;
    let files = server.operation.undo?.keyrings.iter().filter_map(|name| own_file(node, name));
    let is_broken = |file: &PathBuf| read(fs, file).is_some_and(|bytes| !is_keyring(&bytes));
    let (broken, others): (Vec<PathBuf>, Vec<PathBuf>) = files.partition(is_broken);
    let Some(first) = broken.first() else {
        return others.iter().find_map(|file| unreadable(fs, file));
    };
    let found = format!(
        "the keyring is not a JSON list of keys with 16, 24 or 32 bytes in base64, so {} does not start",
        server.name
    );
    let then = [
        "The server then takes the key from `encrypt` in its configuration",
        "If the cluster has rotated that key, copy the keyring from another server before you \
         start this server",
    ];
    Some(refused(first, &found).with_remedy(do_without(&broken, &then)))
}

fn is_keyring(bytes: &[u8]) -> bool {
    // Go skips line breaks, and ignores the unused bits of the last letter.
    let is_key = |text: &String| {
        BASE64_MIME_PERMISSIVE
            .decode(text.as_bytes())
            .is_ok_and(|key| KEY_BYTES.contains(&key.len()))
    };
    serde_json::from_slice::<Vec<String>>(bytes)
        .is_ok_and(|keys| !keys.is_empty() && keys.iter().all(is_key))
}
