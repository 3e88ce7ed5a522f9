//! Finds keys of the v2 API, which etcd has up to 3.5. They are only in the log and in the `.snap` files, so a
//! member that is made from a key-value store lacks them.

use std::path::Path;

use crate::servers::etcd::request::bytes_in;
use raftlog_model::{Entry, EntryKind};
use raftlog_vfs::{Fs, OpenMode, parent_of, read_exact_at};

/// For a step that makes a member from a store, where nobody has looked for such keys.
pub(super) const NOT_IN_STORE: &str =
    "If clients use etcd's v2 API, its keys are lost too, because they are not in the store";

/// How a key of a client begins in the JSON of a `.snap` file. In a value, the quotes would be escaped.
const IN_SNAPSHOT: &[u8] = br#""Path":"/1/"#;
const BLOCK_BYTES: usize = 1 << 20;

pub(super) fn find(
    fs: &dyn Fs,
    store: &Path,
    entries: &mut dyn Iterator<Item = Entry>,
) -> Option<&'static str> {
    let files = fs.list(parent_of(store)).unwrap_or_default();
    let mut newest_first = files.iter().rev().filter(|it| it.extension() == Some("snap".as_ref()));
    let has_keys = newest_first.find_map(|it| has_key(fs, it).ok()).unwrap_or(false)
        || entries
            .filter(|it| it.kind == EntryKind::Command)
            .any(|it| sets_key(it.payload_bytes()));
    has_keys.then_some("the keys of etcd's v2 API")
}

fn has_key(fs: &dyn Fs, snapshot: &Path) -> std::io::Result<bool> {
    let size_bytes = fs.metadata(snapshot)?.size_bytes;
    let file = fs.open(snapshot, OpenMode::Read)?;
    let mut block = Vec::new();
    // The blocks overlap, so that no match is split.
    for at in (0..size_bytes).step_by(BLOCK_BYTES - IN_SNAPSHOT.len()) {
        block.resize(usize::try_from(size_bytes - at).unwrap_or(BLOCK_BYTES).min(BLOCK_BYTES), 0);
        read_exact_at(file.as_ref(), at, &mut block)?;
        if block.windows(IN_SNAPSHOT.len()).any(|it| it == IN_SNAPSHOT) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Such a request is stored as it is, and not inside an `InternalRaftRequest`, whose field 2 is no method.
fn sets_key(request: &[u8]) -> bool {
    const METHOD: u64 = 2;
    const PATH: u64 = 3;
    matches!(bytes_in(request, METHOD), Some(b"PUT" | b"POST"))
        && bytes_in(request, PATH).is_some_and(|path| path.starts_with(b"/1/"))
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
