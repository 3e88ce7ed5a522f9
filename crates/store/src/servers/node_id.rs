//! Reads the file `node-id` as its server does. Nomad and Consul trim it, lower-case it, and stop
//! unless it is then a UUID (`setupNodeID` in Nomad's `command/agent/agent.go`, and Consul's
//! `agent/nodeid.go`). Vault takes any text.

use std::path::{Path, PathBuf};

use crate::io::files::bytes_at;
use crate::servers::{Commands, Facts, Recognised};
use raftlog_model::remedy::Precaution;
use raftlog_model::{Code, Finding, Place, Server as Member, Severity};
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

/// Whether one changed byte turns one text into the other. An invalid byte was read as one character.
#[doc(hidden)]
pub fn differ_in_one_byte(one: &str, other: &str) -> bool {
    one.chars().count() == other.chars().count()
        && one.chars().zip(other.chars()).filter(|(a, b)| a != b).count() == 1
}

/// Whether `copy` is the id `own` with a changed byte, and its form shows that it is the changed one.
pub(super) fn is_damaged_copy(copy: &str, own: &str) -> bool {
    let is_made_up = |id: &str| is_uuid(id) && !id.bytes().any(|byte| byte.is_ascii_uppercase());
    is_made_up(own) && !is_made_up(copy) && differ_in_one_byte(copy, own)
}

/// The file's path and bytes, for the `server` whose log is `store`.
fn read(fs: &dyn Fs, store: &Path, server: &Facts) -> Option<(PathBuf, Vec<u8>)> {
    let path = server.id_path(store)?;
    let bytes = bytes_at(fs, &path, 0, FILE_BYTES_MAX).ok()??;
    Some((path, bytes))
}

/// The id in the file of the `server` whose log is `store`, if it holds one word.
pub(super) fn node_id(fs: &dyn Fs, store: &Path, server: &Facts) -> Option<String> {
    let (_, bytes) = read(fs, store, server)?;
    let id = std::str::from_utf8(&bytes).ok()?.trim();
    if server.members.id_file?.needs_uuid && is_uuid(id) {
        return Some(id.to_ascii_lowercase());
    }
    let is_printable = id.bytes().all(|byte| byte.is_ascii_graphic());
    (is_printable && (1..=ID_BYTES_MAX).contains(&id.len())).then(|| id.to_owned())
}

impl Recognised {
    /// The error for a `node-id` that holds a word which is no UUID. Only the ids of
    /// the `members` show that the program has this rule.
    #[doc(hidden)]
    pub fn unusual_id(&self, members: &[&Member]) -> Option<Finding> {
        let ownership = self.ownership.as_ref()?;
        let (server, id) = (ownership.server, ownership.node.as_ref()?);
        let path = server.id_path(&self.store)?;
        let has_rule = !members.is_empty() && members.iter().all(|member| is_uuid(&member.id));
        (server.members.id_file?.needs_uuid && has_rule && !is_uuid(id) && self.store != self.path)
            .then(|| refusal(&server, path, id.as_bytes(), "is not a UUID"))
    }
}

/// The error for a file that does not hold one word.
pub(super) fn refused_id(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let Recognised { path, store, .. } = node;
    // The file decides whether the server starts, but says nothing about a log that is named alone.
    let server = node.server().filter(|_| store != path)?;
    let (path, bytes) = read(fs, store, &server)?;
    let text = String::from_utf8_lossy(&bytes);
    let found = match (bytes.as_slice(), text.trim()) {
        _ if node_id(fs, store, &server).is_some() => return None,
        (_, "") => "is empty",
        ([0xef, 0xbb, 0xbf, ..], _) => "begins with a byte order mark",
        ([0xff, 0xfe, ..] | [0xfe, 0xff, ..], _) => "is in UTF-16",
        (_, id) if id.contains('\n') => "has more than one line",
        _ => "is not a UUID",
    };
    Some(refusal(&server, path, &bytes, found))
}

fn refusal(server: &Facts, path: PathBuf, bytes: &[u8], found: &str) -> Finding {
    let unless = match server.members.id_file.is_some_and(|file| file.can_be_configured) {
        true => ", unless its configuration sets node_id",
        false => "",
    };
    let message = format!("node-id {found}, so {} does not start{unless}", server.name);
    let shown = format!("\"{}\"", bytes.get(..48).unwrap_or(bytes).escape_ascii());
    let place = Place { file: path.into(), offset_bytes: 0, len_bytes: bytes.len() as u64 };
    let finding = Finding::expecting(Code::REFUSED_DATA, message, "a UUID", Some(shown));
    finding.with_precaution(Precaution::WriteId).at(place).as_severity(Severity::Error)
}
