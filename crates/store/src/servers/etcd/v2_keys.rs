//! Finds keys of the v2 API, which etcd has up to 3.5. They are only in the log and in the `.snap` files, so a
//! member that is made from a key-value store lacks them.

use std::path::Path;

use crate::formats::etcd_wal::v2::{KEYS, has_path, method_and_path};
use raftlog_model::{Entry, EntryKind};
use raftlog_vfs::{Fs, parent_of};

/// For a step that makes a member from a store, where nobody has looked for such keys.
pub(super) const NOT_IN_STORE: &str =
    "If clients use etcd's v2 API, its keys are lost too, because they are not in the store";

pub(super) fn find(
    fs: &dyn Fs,
    store: &Path,
    entries: &mut dyn Iterator<Item = Entry>,
) -> Option<&'static str> {
    let files = fs.list(parent_of(store)).unwrap_or_default();
    let mut newest_first = files.iter().rev().filter(|it| it.extension() == Some("snap".as_ref()));
    let has_keys = newest_first
        .find_map(|it| has_path(fs, it, |path| path.starts_with(KEYS)).ok())
        .unwrap_or(false)
        || entries
            .filter(|it| it.kind == EntryKind::Command)
            .any(|it| sets_key(it.payload_bytes()));
    has_keys.then_some("the keys of etcd's v2 API")
}

fn sets_key(request: &[u8]) -> bool {
    matches!(method_and_path(request), Some((b"PUT" | b"POST", path)) if path.starts_with(KEYS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_write_of_a_client_sets_a_key() {
        let request = |method: &str, path: &str| {
            let [method_bytes, path_bytes] = [method, path].map(|it| char::from(it.len() as u8));
            format!("\x08\x07\x12{method_bytes}{method}\x1a{path_bytes}{path}")
        };
        let requests =
            [("PUT", "/1/svc"), ("POST", "/1/queue"), ("QGET", "/1/svc"), ("PUT", "/0/version")];
        let found = requests.map(|(method, path)| sets_key(request(method, path).as_bytes()));
        assert_eq!(found, [true, true, false, false]);
    }
}
