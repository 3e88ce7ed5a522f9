//! Reads the file `node-id` as its server does. Nomad and Consul trim it, lower-case it, and stop
//! unless it is then a UUID (`setupNodeID` in Nomad's `command/agent/agent.go`, and Consul's
//! `agent/nodeid.go`). Vault takes any text.

use std::path::{Path, PathBuf};

use crate::api::fault_with_expected;
use crate::io::files::bytes_at;
use crate::servers::{Description, Layout, Product, Server};
use raftlog_model::{Code, Fault, Place, Server as Member, Severity};
use raftlog_vfs::Fs;

/// How much of the file is read.
const FILE_BYTES_MAX: usize = 4096;
/// The longest id that is shown.
const ID_BYTES_MAX: usize = 128;

/// Whether `id` has the form of the ids that servers make up themselves.
pub fn is_uuid(id: &str) -> bool {
    id.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && id.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
}

/// The file of the server whose log is `store`.
pub(super) fn path(store: &Path) -> Option<PathBuf> {
    Some(store.parent()?.with_file_name("node-id"))
}

/// The file's path and bytes, for the server whose log is `store`.
fn read(fs: &dyn Fs, store: &Path) -> Option<(PathBuf, Vec<u8>)> {
    let path = path(store)?;
    let bytes = bytes_at(fs, &path, 0, FILE_BYTES_MAX).ok()??;
    Some((path, bytes))
}

/// The id in the file of the server whose log is `store`, if it holds one word.
pub(super) fn node_id(fs: &dyn Fs, store: &Path, server: &dyn Server) -> Option<String> {
    let (_, bytes) = read(fs, store)?;
    let id = std::str::from_utf8(&bytes).ok()?.trim();
    if server.needs_uuid() && is_uuid(id) {
        return Some(id.to_ascii_lowercase());
    }
    let is_printable = id.bytes().all(|byte| byte.is_ascii_graphic());
    (is_printable && (1..=ID_BYTES_MAX).contains(&id.len())).then(|| id.to_owned())
}

impl Description {
    /// The error for a `node-id` that holds a word which is no UUID. Only the ids of
    /// the `members` show that the program has this rule.
    #[doc(hidden)]
    pub fn unusual_id_fault(&self, members: &[&Member]) -> Option<Fault> {
        let Layout { product, node: Some(id) } = self.layout.as_ref()? else { return None };
        let path = self.store.parent()?.parent()?.join("node-id");
        let has_rule = !members.is_empty() && members.iter().all(|member| is_uuid(&member.id));
        (product.rules().needs_uuid() && has_rule && !is_uuid(id) && self.store != self.path)
            .then(|| refusal(*product, path, id.as_bytes(), "is not a UUID"))
    }
}

/// The error for a file that does not hold one word.
pub(super) fn refused_id_fault(fs: &dyn Fs, description: &Description) -> Option<Fault> {
    let Description { path, store, .. } = description;
    // The file decides whether the server starts, but says nothing about a log that is named alone.
    let product = description.product().filter(|_| store != path)?;
    let (path, bytes) = read(fs, store)?;
    let text = String::from_utf8_lossy(&bytes);
    let found = match (bytes.as_slice(), text.trim()) {
        _ if node_id(fs, store, product.rules()).is_some() => return None,
        (_, "") => "is empty",
        ([0xef, 0xbb, 0xbf, ..], _) => "begins with a byte order mark",
        ([0xff, 0xfe, ..] | [0xfe, 0xff, ..], _) => "is in UTF-16",
        (_, id) if id.contains('\n') => "has more than one line",
        _ => "is not a UUID",
    };
    Some(refusal(product, path, &bytes, found))
}

fn refusal(product: Product, path: PathBuf, bytes: &[u8], found: &str) -> Fault {
    let unless =
        if product == Product::Consul { ", unless its configuration sets node_id" } else { "" };
    let message = format!(
        "node-id {found}, so {} does not start{unless}. Write this node's id into it, as plain text",
        product.server().name
    );
    let shown = bytes.get(..48).unwrap_or(bytes).escape_ascii();
    let place = Place { file: path.into(), offset_bytes: 0, len_bytes: bytes.len() as u64 };
    let fault = fault_with_expected(Code::R121, message, "a UUID", Some(format!("\"{shown}\"")));
    fault.at(place).as_severity(Severity::Error)
}
