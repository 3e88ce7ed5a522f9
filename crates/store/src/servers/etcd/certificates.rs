//! Checks the certificates that etcd makes for itself. `SelfCert` in its `transport` package loads a
//! pair if both files exist, and otherwise writes a new one.

use std::path::{Path, PathBuf};

use p521::elliptic_curve::sec1::ToSec1Point;
use p521::{FieldBytes, SecretKey};

use super::der;
use crate::api::place_of;
use crate::servers::beside::{do_without, own_file, read, refused, unreadable};
use crate::servers::pem::Pem;
use crate::servers::{Commands, Recognised};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::Fs;

/// The folder in the data directory.
pub(super) const FIXTURES: &str = "fixtures";
/// Each folder in it, with the flag that makes etcd load it.
const PAIRS: [(&str, &str); 2] = [("peer", "--peer-auto-tls"), ("client", "--auto-tls")];
const CERTIFICATE: (&str, &str) = ("cert.pem", "CERTIFICATE");
const KEY: (&str, &str) = ("key.pem", "PRIVATE KEY");
/// The label of the keys that etcd writes.
const OWN_KEY_LABEL: &str = "EC PRIVATE KEY";
/// The object id of the curve P-521.
const P521: &[u8] = &[0x2b, 0x81, 0x04, 0x00, 0x23];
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
    let remedy = (worst.code == Code::REFUSED_DATA).then(|| do_without(&folders, &then));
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
        let Some(block) = Pem::find(&bytes, label) else {
            let found = format!(
                "the file has no complete PEM block of the expected type, so etcd does not start \
                 with {flag}"
            );
            return Some(refused(file, &found));
        };
        contents.push(block);
    }
    let [Pem { bytes: certificate, .. }, key] = contents.as_slice() else { return None };
    let doubt = |what: &str| {
        let found = format!("{what}, so etcd may not start with {flag}");
        Finding::note(Code::REFUSED_DATA, found).at(place_of(folder)).as_severity(Severity::Warning)
    };
    let Some(is_sound) = der::is_sound_certificate(certificate) else {
        let found = format!("the certificate cannot be parsed, so etcd does not start with {flag}");
        return Some(refused(&folder.join(CERTIFICATE.0), &found));
    };
    let is_point = |it: &&[u8]| it.starts_with(&POINT_HEADER);
    let certified = certificate.windows(POINT_BYTES).find(is_point);
    let parsed = der::EcKey::read(&key.bytes);
    let is_malformed = parsed.is_none() && key.label == OWN_KEY_LABEL;
    if !is_sound || !der::is_well_formed(&key.bytes) || is_malformed {
        return Some(doubt("cert.pem or key.pem is malformed"));
    }
    // raftlog does not check the types of keys that etcd never generates.
    let parsed = parsed.filter(|key| key.curve == P521 || certified.is_some())?;
    let found = format!(
        "the private key does not match the certificate in cert.pem, so etcd does not start with \
         {flag}"
    );
    let is_match = certified.zip(public_point(&parsed)).is_some_and(|(a, b)| a.ends_with(&b));
    (!is_match).then(|| refused(&folder.join(KEY.0), &found))
}

/// The public key, computed from the private one. Go does the same, and ignores the copy in the file.
/// `None` unless it is a valid key on P-521.
fn public_point(key: &der::EcKey<'_>) -> Option<Vec<u8>> {
    let digits = key.private.iter().skip_while(|byte| **byte == 0);
    let mut padded = FieldBytes::default();
    let zeros = padded.len().checked_sub(digits.clone().count())?;
    padded.iter_mut().skip(zeros).zip(digits).for_each(|(to, from)| *to = *from);
    let secret = SecretKey::from_bytes(&padded).ok().filter(|_| key.curve == P521)?;
    let is_compressed = false;
    Some(secret.public_key().to_sec1_point(is_compressed).as_bytes().to_vec())
}
