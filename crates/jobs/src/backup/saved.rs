//! Verifies a snapshot archive, which `consul snapshot save` and similar commands write: whether its
//! data is intact, and whether its server accepts the way in which it is packed.
//!
//! The servers read it with `snapshot/archive.go` of Consul or a copy of it. They need gzip and the exact
//! names, and refuse any other member. Only the readers of unsealed snapshots also refuse bytes after the
//! end of the tar archive.

use std::collections::BTreeMap;
use std::path::Path;

use raftlog_model::{Code, FaultKind, Finding, Findings, LogIndex, Place, Severity, Term};
use raftlog_store::detect::Packing;
use raftlog_store::servers::{SavedForm, names};
use raftlog_store::snapshots::read_meta;

use crate::archive::{Framing, MemberKind, check_name, member_place};
use crate::backup::foreign::{Foreign, is_in_place_of_log};
use crate::backup::procedures::Repacking;
use crate::backup::read::{HOLES_DIGESTED_MAX, MemberSummary};

/// Members of a snapshot archive: the metadata, the state machine's data, and the SHA-256 of both.
pub(super) const META_NAME: &str = "meta.json";
pub(super) const STATE_NAME: &str = "state.bin";
pub(super) const SUMS_NAME: &str = "SHA256SUMS";
/// Vault and OpenBao add a second copy of `SHA256SUMS`, encrypted with a cluster key.
pub(super) const SEALED_NAME: &str = "SHA256SUMS.sealed";

/// They also give every snapshot this id.
const SEALED_ID: &str = "bolt-snapshot";

/// Whether a member with this name holds metadata or checksums for other members.
pub(super) fn describes_members(name: &str) -> bool {
    matches!(name, META_NAME | SUMS_NAME)
}

/// Whether a member holds a snapshot's state machine data.
pub(super) fn is_snapshot_state_file(member: &str) -> bool {
    member.rsplit('/').next() == Some(STATE_NAME)
}

/// The checksum and the file in a line of `SHA256SUMS`, in any form that `sha256sum` writes.
fn sum_in(line: &str) -> Option<(&str, &str)> {
    let tagged = line.strip_prefix("SHA256 (").and_then(|it| it.split_once(") = "));
    let plain = || line.trim().split_once(char::is_whitespace);
    let (sum, path) = tagged.map(|(path, sum)| (sum, path)).or_else(plain)?;
    Some((sum, path.trim_start_matches([' ', '\t', '*']).rsplit('/').next()?))
}

/// Whether the servers accept this line of `SHA256SUMS`.
fn is_accepted_line(line: &str) -> bool {
    matches!(line.split_whitespace().nth(1), Some(META_NAME | STATE_NAME))
}

/// The result of verifying a snapshot archive.
pub(super) struct Verified {
    pub foreign: Foreign,
    /// What is wrong with its data.
    pub findings: Findings,
    /// The error if its server refuses the way in which it is packed. raftlog can still read it.
    pub refusal: Option<Finding>,
}

/// A snapshot archive.
pub(super) struct Snapshot<'s> {
    path: &'s Path,
    members: &'s BTreeMap<String, MemberSummary>,
    /// The directory that holds the members, with a trailing slash; empty at the archive root.
    prefix: &'s str,
}

impl<'s> Snapshot<'s> {
    /// Returns `None` if the members are not those of a snapshot archive, which has `meta.json` and
    /// `state.bin` in one directory.
    pub fn of(
        path: &'s Path,
        members: &'s BTreeMap<String, MemberSummary>,
    ) -> Option<Snapshot<'s>> {
        let mut states = members.keys().filter(|name| is_snapshot_state_file(name));
        let prefix = states.next()?.strip_suffix(STATE_NAME)?;
        let snapshot = Snapshot { path, members, prefix };
        // macOS adds files whose names begin with `._`.
        let is_other_file = |name: &&str| {
            members.get(*name).is_some_and(|it| it.kind == MemberKind::File)
                && !name.rsplit('/').next().is_some_and(|name| name.starts_with("._"))
        };
        // A data directory has those two files too, but neither at its top nor with `SHA256SUMS`.
        let is_unmistakable = (prefix.is_empty() || snapshot.member(SUMS_NAME).is_some())
            && states.next().is_none()
            && !members.keys().any(|name| is_in_place_of_log(name));
        let is_snapshot = is_unmistakable || !snapshot.other_names().any(|it| is_other_file(&it));
        (is_snapshot && snapshot.member(META_NAME).is_some()).then_some(snapshot)
    }

    /// The members that are no part of a snapshot.
    fn other_names(&self) -> impl Iterator<Item = &str> {
        let is_own = |name: &str| {
            let inside = name.strip_prefix(self.prefix);
            matches!(inside, Some(META_NAME | STATE_NAME | SUMS_NAME | SEALED_NAME))
        };
        self.members.keys().map(String::as_str).filter(move |name| !is_own(name))
    }

    fn text(&self, name: &str) -> &'s [u8] {
        self.member(name).and_then(|member| member.text.as_deref()).unwrap_or_default()
    }

    fn member(&self, name: &str) -> Option<&'s MemberSummary> {
        self.members.get(&format!("{}{name}", self.prefix))
    }

    pub fn verify(&self, framing: &Framing) -> Verified {
        let mut findings = Findings::default();
        let mut add_fault = |name: &str, kind| {
            let size_bytes = self.member(name).map_or(0, |member| member.size_bytes);
            let place = member_place(self.path, &format!("{}{name}", self.prefix), size_bytes);
            findings.push(Finding::new(Code::BROKEN_SNAPSHOT, kind).at(place));
        };
        let sums = String::from_utf8_lossy(self.text(SUMS_NAME));
        let meta = read_meta(self.text(META_NAME));
        // A server's snapshot directory has a CRC-64 instead of `SHA256SUMS`.
        let has_crc = meta.as_ref().is_ok_and(|meta| meta.crc.is_some());
        let seal_bytes = self.member(SEALED_NAME).map(|seal| seal.size_bytes);
        let sealed = seal_bytes.is_some() || meta.as_ref().is_ok_and(|meta| meta.id == SEALED_ID);
        if sealed && seal_bytes.unwrap_or_default() == 0 {
            let found = format!(
                "{SEALED_NAME} is {}.\nAn ordinary restore of such a file crashes {} with a panic{}",
                if seal_bytes.is_some() { "empty" } else { "missing" },
                SavedForm::Sealed.servers().first().map_or("the server", |it| it.name),
                if seal_bytes.is_some() { "" } else { "; only a restore with -force succeeds" },
            );
            let expected = format!("{SUMS_NAME}, encrypted with a key of the cluster");
            add_fault(SEALED_NAME, FaultKind::Rule { expected, found });
        }
        let mut unlisted = vec![META_NAME, STATE_NAME];
        for (expected, name) in sums.lines().filter_map(sum_in) {
            unlisted.retain(|other| *other != name);
            let is_covered = matches!(name, META_NAME | STATE_NAME);
            let Some(member) = self.member(name).filter(|_| is_covered) else { continue };
            let found =
                member.content_digest.and_then(|digest| digest.sha256).map(|sha| sha.to_string());
            if let Some(found) = found.filter(|found| !found.eq_ignore_ascii_case(expected)) {
                let expected = expected.to_owned();
                add_fault(name, FaultKind::Checksum { what: "a file's SHA-256", expected, found });
            }
        }
        if self.member(STATE_NAME).is_some_and(|state| state.content_digest.is_none()) {
            let expected =
                format!("a regular file with at most {} GiB of holes", HOLES_DIGESTED_MAX >> 30);
            let found = format!(
                "{STATE_NAME} cannot be verified, because it is not a regular file or its holes \
                 are too large: pack it again, with `tar --dereference` and without `--sparse`"
            );
            add_fault(STATE_NAME, FaultKind::Rule { expected, found });
        }
        let (mut index, mut term) = (LogIndex(0), Term(0));
        match meta {
            Err(found) => {
                let expected = "valid snapshot metadata".to_owned();
                add_fault(META_NAME, FaultKind::Field { what: META_NAME, expected, found });
            }
            Ok(meta) => {
                (index, term) = (meta.index, meta.term);
                let state = self.member(STATE_NAME);
                let found = state.map_or(0, |state| state.size_bytes);
                // Consul writes the metadata before it knows the size, and records 0.
                if found != meta.size_bytes && meta.size_bytes != 0 {
                    let (what, expected) =
                        ("size of the snapshot's state in bytes", meta.size_bytes);
                    add_fault(STATE_NAME, FaultKind::Count { what, expected, found });
                }
                if let (Some(expected), Some(found)) =
                    (meta.crc, state.and_then(|state| state.crc64))
                    && expected != found
                {
                    let what = "the state of a snapshot";
                    let (expected, found) =
                        (format!("crc64 {expected:016x}"), format!("crc64 {found:016x}"));
                    add_fault(STATE_NAME, FaultKind::Checksum { what, expected, found });
                }
            }
        }
        let foreign = Foreign::Snapshot { index, term, sealed };
        let needs_sums = !unlisted.is_empty() || !sums.lines().all(is_accepted_line);
        // New checksums would hide damage that the old ones show, and a quick check has not tested them.
        let state = self.member(STATE_NAME).and_then(|it| it.content_digest);
        let is_tested = sums.is_empty() || state.is_some_and(|it| it.sha256.is_some());
        let may_repack = is_tested || !needs_sums;
        let is_unverified = !unlisted.is_empty() && (self.member(SUMS_NAME).is_some() || !has_crc);
        let repacking = self.repacking(sealed, needs_sums, is_unverified).filter(|_| may_repack);
        let reasons = self.reasons_to_refuse(framing, sealed, needs_sums);
        // No packing helps damaged data.
        let refusal =
            reasons.split_first().filter(|_| findings.errors() == 0).map(|(first, others)| {
                let whose = names(&foreign.servers(), "or");
                let found =
                    format!("{whose} will refuse to restore this snapshot, because {first}");
                let place = Place { file: self.path.into(), offset_bytes: 0, len_bytes: 0 };
                let mut finding = Finding::note(Code::REFUSED_DATA, found).at(place);
                if !others.is_empty() {
                    finding = finding.with_detail(format!("Also, {}", others.join(", and ")));
                }
                finding.advice = repacking.map(Repacking::advice);
                finding.as_severity(Severity::Error)
            });
        if is_unverified {
            let expected = format!("the SHA-256 of {META_NAME} and {STATE_NAME} in {SUMS_NAME}");
            let found = format!(
                "the archive has no checksum of {}, so it cannot be verified",
                unlisted.join(" and ")
            );
            let place = member_place(self.path, &format!("{}{SUMS_NAME}", self.prefix), 0);
            findings.push(
                Finding::new(Code::BROKEN_SNAPSHOT, FaultKind::Rule { expected, found }).at(place),
            );
        }
        Verified { foreign, findings, refusal }
    }

    /// Each reason is a clause.
    fn reasons_to_refuse(&self, framing: &Framing, sealed: bool, needs_sums: bool) -> Vec<String> {
        let mut reasons = Vec::new();
        match framing.packing {
            Some(Packing::Gzip) => {}
            Some(_) => reasons.push("it is compressed with another method than gzip".to_owned()),
            None => reasons.push("it is not compressed with gzip".to_owned()),
        }
        if !self.prefix.is_empty() {
            reasons.push(format!("its files are inside the folder {:?}", self.prefix));
        } else if let Some(name) = framing.odd_name.as_deref().or(self.other_names().next()) {
            reasons.push(format!("it contains the unexpected name {name:?}"));
        }
        let is_twice = |name: &&str| self.member(name).is_some_and(|it| it.is_duplicate);
        let twice = [META_NAME, STATE_NAME].into_iter().find(is_twice);
        reasons.extend(twice.map(|name| format!("it contains {name} twice")));
        if needs_sums {
            reasons.push(match self.member(SUMS_NAME) {
                Some(_) => {
                    format!("{SUMS_NAME} does not list exactly {META_NAME} and {STATE_NAME}")
                }
                None => format!("it has no {SUMS_NAME}"),
            });
        }
        if framing.has_partial_end() {
            reasons.push("the end marker of the tar archive is incomplete".to_owned());
        } else if !sealed && (framing.is_padded() || framing.has_trailing_zeros) {
            reasons.push("padding follows the end of the tar archive".to_owned());
        }
        reasons
    }

    /// `None` if `tar` would not unpack the snapshot as regular files below one directory.
    fn repacking(
        &self,
        sealed: bool,
        needs_sums: bool,
        is_unverified: bool,
    ) -> Option<Repacking<'s>> {
        let folder = self.prefix.trim_matches('/');
        let are_files = self.member(SUMS_NAME).is_none_or(|it| it.kind == MemberKind::File);
        let is_below = folder.is_empty() || check_name(folder).is_ok();
        let archive = self.path;
        (are_files && is_below).then_some(Repacking {
            archive,
            folder,
            sealed,
            needs_sums,
            is_unverified,
        })
    }
}
