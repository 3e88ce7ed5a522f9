//! Builds an archive, as `raftlog backup` writes it, from a mutated manifest and mutated files.
//! `crates/jobs/src/backup/MANIFEST.md` describes the archive format.
//!
//! The manifest's own digest is recomputed. With [`Input::fix_checksums`], the file digests are
//! recomputed too, so that the fuzzer reaches the code that runs after they are verified.

use std::path::Path;

use flate2::Crc;
use raftlog::archive::{Member, MemberKind, Packer};
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use crate::input::Input;

/// The first member of an archive. It lists the other members.
pub const MANIFEST_NAME: &str = "MANIFEST.json";
/// The last member of an archive.
const END_NAME: &str = "END.json";

/// The start of a manifest. It is followed by the manifest's own digest: 64 hex digits, computed
/// with those digits set to zero.
const OPENING: &[u8] = b"{\n  \"manifest_sha256\": \"";
const DIGEST_DIGITS: usize = 64;

/// A file or directory that the manifest lists.
struct ManifestItem {
    path: String,
    is_dir: bool,
    /// Its JSON object in the manifest.
    fields: Map<String, Value>,
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Builds the archive, or returns `None` if there is no manifest or an archive cannot be written.
pub fn build(input: &Input) -> Option<Vec<u8>> {
    let text = input.file(MANIFEST_NAME)?;
    let mut manifest = text.to_vec();
    let mut listed = Vec::new();
    let mut digests = Vec::new();
    if let Ok(Value::Object(mut object)) = serde_json::from_slice::<Value>(text) {
        for (list, is_dir) in [("directories", true), ("files", false)] {
            let Some(Value::Array(items)) = object.get_mut(list) else { continue };
            for item in items {
                let Value::Object(fields) = item else { continue };
                let path = fields.get("path").and_then(Value::as_str).unwrap_or("x").to_owned();
                if !is_dir {
                    let content = input.file(&path);
                    if let (Some(bytes), true) = (content, input.fix_checksums) {
                        let mut crc = Crc::new();
                        crc.update(bytes);
                        fields.insert("size_bytes".to_owned(), json!(bytes.len()));
                        fields.insert("crc32".to_owned(), json!(format!("{:08x}", crc.sum())));
                        fields.insert("sha256".to_owned(), json!(hex(&Sha256::digest(bytes))));
                    }
                    digests.push(Sha256::digest(content.unwrap_or_default()).to_vec());
                }
                listed.push(ManifestItem { path, is_dir, fields: fields.clone() });
            }
        }
        manifest = encode_manifest(object);
    } else if manifest.starts_with(OPENING) && manifest.len() > OPENING.len() + DIGEST_DIGITS {
        fix_manifest_digest(&mut manifest);
    }
    // The members of a backup are sorted by path, component by component.
    listed.sort_by(|a, b| a.path.split('/').cmp(b.path.split('/')));
    let mut packer = Packer::new(Vec::new(), Path::new("a"), 1).ok()?;
    let mut add = |name: &str, kind, fields: &Map<String, Value>, bytes: &[u8]| {
        let mode = fields.get("mode").and_then(Value::as_str).unwrap_or("600");
        let mtime_s = fields.get("mtime_s").and_then(Value::as_i64).unwrap_or(0).max(0) as u64;
        let member = Member {
            name: name.to_owned(),
            kind,
            size_bytes: bytes.len() as u64,
            mode: u32::from_str_radix(mode, 8).unwrap_or(0) & 0o7777,
            mtime_s,
        };
        packer.begin(&member).ok()?;
        packer.content(bytes).ok()
    };
    let no_fields = Map::new();
    add(MANIFEST_NAME, MemberKind::File, &no_fields, &manifest)?;
    for ManifestItem { path, is_dir, fields } in &listed {
        // A name that an archive cannot hold is left out.
        let _is_added = match is_dir {
            true => add(path, MemberKind::Directory, fields, &[]),
            false => add(path, MemberKind::File, fields, input.file(path).unwrap_or_default()),
        };
    }
    let end = match input.file(END_NAME) {
        Some(bytes) if !input.fix_checksums => bytes.to_vec(),
        _ => {
            let mut hash = Sha256::new();
            hash.update(&manifest);
            digests.iter().for_each(|digest| hash.update(digest));
            let digest = hex(&hash.finalize());
            let members = listed.len() + 1;
            format!("{{\n  \"members\": {members},\n  \"sha256\": \"{digest}\"\n}}\n").into_bytes()
        }
    };
    add(END_NAME, MemberKind::File, &no_fields, &end)?;
    packer.finish().ok()
}

/// The text of a manifest, with its own digest at the beginning.
fn encode_manifest(mut object: Map<String, Value>) -> Vec<u8> {
    object.remove("manifest_sha256");
    let text = serde_json::to_string_pretty(&Value::Object(object)).unwrap();
    let other_fields = text.strip_prefix('{').unwrap_or_default();
    let zeros = [b'0'; DIGEST_DIGITS];
    let mut manifest = [OPENING, &zeros, b"\",", other_fields.as_bytes(), b"\n"].concat();
    fix_manifest_digest(&mut manifest);
    manifest
}

fn fix_manifest_digest(manifest: &mut [u8]) {
    let digits = OPENING.len()..OPENING.len() + DIGEST_DIGITS;
    manifest[digits.clone()].fill(b'0');
    let digest = hex(&Sha256::digest(&*manifest));
    manifest[digits].copy_from_slice(digest.as_bytes());
}
