//! Checks the certificates that etcd makes for itself. `SelfCert` in its `transport` package loads a
//! pair if both files exist, and otherwise writes a new one.

use std::path::{Path, PathBuf};

use data_encoding::BASE64_MIME_PERMISSIVE;

use super::der;
use crate::api::place_of;
use crate::servers::beside::{do_without, own_file, read, refused, unreadable};
use crate::servers::{Commands, Recognised};
use raftlog_model::{Finding, Rule, Severity};
use raftlog_vfs::Fs;

/// The folder in the data directory.
pub(super) const FIXTURES: &str = "fixtures";
/// Each folder in it, with the flag that makes etcd load it.
const PAIRS: [(&str, &str); 2] = [("peer", "--peer-auto-tls"), ("client", "--auto-tls")];
const CERTIFICATE: (&str, &str) = ("cert.pem", "CERTIFICATE-----");
const KEY: (&str, &str) = ("key.pem", "PRIVATE KEY-----");
/// How DER begins a point on the curve P-521, which etcd uses.
const POINT_HEADER: [u8; 5] = [0x03, 0x81, 0x86, 0x00, 0x04];
const POINT_BYTES: usize = POINT_HEADER.len() + 2 * 66;

/// The worst finding about these pairs. Its remedy covers both.
pub(super) fn refused_pair(
    fs: &dyn Fs,
    node: &Recognised,
    _: Option<Commands<'_>>,
) -> Option<Finding> {
    let fixtures = own_file(node, FIXTURES)?;
    let broken = PAIRS.iter().filter_map(|(name, flag)| {
        let folder = fixtures.join(name);
        Some((check_pair(fs, &folder, flag)?, folder))
    });
    let (findings, folders): (Vec<Finding>, Vec<PathBuf>) = broken.unzip();
    let worst = findings.into_iter().max_by_key(|finding| finding.severity)?;
    let then = [
        "etcd then generates a new key and certificate",
        "A client that trusts the old certificate needs the new one",
    ];
    let remedy = (worst.code == Rule::REFUSED_DATA).then(|| do_without(&folders, &then));
    Some(worst.with_remedy(remedy))
}

fn check_pair(fs: &dyn Fs, folder: &Path, flag: &str) -> Option<Finding> {
    let files = [CERTIFICATE, KEY].map(|(name, label)| (folder.join(name), label));
    if files.iter().any(|(file, _)| fs.metadata(file).is_err()) {
        return None;
    }
    let mut contents = Vec::new();
    for (file, label) in &files {
        let Some(bytes) = read(fs, file) else { return unreadable(fs, file) };
        let Some(block) = pem_block(&String::from_utf8_lossy(&bytes), label) else {
            let found = format!(
                "the file has no complete PEM block of the expected type, so etcd does not start \
                 with {flag}"
            );
            return Some(refused(file, &found));
        };
        contents.push(block);
    }
    let [certificate, key] = contents.as_slice() else { return None };
    let doubt = |what: &str| {
        let found = format!("{what}, so etcd may not start with {flag}");
        Finding::note(Rule::REFUSED_DATA, found).at(place_of(folder)).as_severity(Severity::Warning)
    };
    let Some(is_sound) = der::is_sound_certificate(certificate) else {
        let found = format!("the certificate cannot be parsed, so etcd does not start with {flag}");
        return Some(refused(&folder.join(CERTIFICATE.0), &found));
    };
    if !is_sound || !der::is_well_formed(key) {
        return Some(doubt("cert.pem or key.pem is malformed"));
    }
    // Go works the public key out again, so it does not notice damage to this copy.
    let point = key.last_chunk::<POINT_BYTES>().filter(|it| it.starts_with(&POINT_HEADER))?;
    let differs = certificate.windows(POINT_BYTES).all(|it| it != point);
    differs.then(|| doubt("cert.pem and key.pem have different public keys"))
}

/// The first block whose label ends with `label`. Like Go, it skips other text and broken blocks.
fn pem_block(text: &str, label: &str) -> Option<Vec<u8>> {
    text.split("-----BEGIN ").skip(1).find_map(|block| {
        let (begin, rest) = block.split_once('\n')?;
        let (body, end) = rest.split_once("\n-----END ")?;
        let begin = begin.trim_end();
        let is_whole = begin.ends_with(label) && end.lines().next()?.trim_end() == begin;
        let body: String = body.split_ascii_whitespace().collect();
        BASE64_MIME_PERMISSIVE.decode(body.as_bytes()).ok().filter(|_| is_whole)
    })
}
