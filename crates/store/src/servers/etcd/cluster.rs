//! Compares the key-value stores of etcd's members. Equal logs do not prove equal data.

use crate::api::StateMark;
use crate::formats::etcd_wal::Grants;
use crate::servers::etcd::procedures::replace_odd_member;
use crate::servers::questions::{Objection, Peer, Peers};
use raftlog_model::{Code, Finding};

/// How far two stores could be compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Depth {
    Revisions,
    Contents,
}

pub(super) fn objections(peers: &Peers<'_>) -> Vec<Objection> {
    let stores: Vec<(&Peer<'_>, StateMark)> =
        peers.nodes.iter().filter_map(|peer| Some((peer, peer.state?))).collect();
    let grants: Vec<Option<Grants>> = stores.iter().map(|(peer, _)| grants_of(peer)).collect();
    let grants_at = |at: usize| grants.get(at).copied().flatten();
    let (mut depth, mut first, mut differing) = (Depth::Contents, None, Vec::new());
    for (at, (peer, one)) in stores.iter().enumerate() {
        let mut differences = 0;
        for (other_at, (other_peer, other)) in stores.iter().enumerate().filter(|(it, _)| *it != at)
        {
            match compare_grants(grants_at(at), grants_at(other_at)).and(compare(*one, *other)) {
                Ok(reached) => depth = depth.min(reached),
                Err(how) => {
                    differences += 1;
                    first.get_or_insert_with(|| {
                        format!("{} and {} differ: {how}", peer.path, other_peer.path)
                    });
                }
            }
        }
        differing.extend((differences > 0).then_some((*peer, differences)));
    }
    if let Some(first) = first {
        let unfit = suspects(&differing, stores.len());
        let odd = unfit.first().filter(|_| unfit.len() == 1).map(String::as_str);
        let finding =
            Finding::note(Code::STATES_DIFFER, format!("the key-value stores of {first}"));
        let finding = finding.with_remedy(replace_odd_member(odd));
        return vec![Objection { unfit, ..Objection::of(finding) }];
    }
    let mut findings = Vec::new();
    if peers.nodes.len() > 1 {
        let unread = peers.nodes.iter().filter(|peer| peer.state.is_none()).map(|peer| peer.path);
        let found = match (unread.collect::<Vec<_>>().as_slice(), depth) {
            ([], Depth::Contents) => None,
            ([], Depth::Revisions) => Some(
                "the key-value stores are at different points of the log.\nTheir revisions are \
                 consistent, but not all their contents could be compared"
                    .to_owned(),
            ),
            (paths, _) => {
                Some(format!("the key-value store of {} was not compared", paths.join(", ")))
            }
        };
        findings.extend(found.map(|found| Finding::note(Code::UNCHECKED, found)));
    }
    findings.into_iter().map(Objection::of).collect()
}

/// The paths of the members whose data may be wrong. Each of `differing` has the number of stores
/// from which it differs.
fn suspects(differing: &[(&Peer<'_>, usize)], store_count: usize) -> Vec<String> {
    let is_odd =
        |(peer, count): &(&Peer<'_>, usize)| peer.has_changed_value || count * 2 > store_count;
    let is_decided = differing.iter().any(is_odd);
    let suspects = differing.iter().filter(|it| !is_decided || is_odd(it));
    suspects.map(|(peer, _)| peer.path.to_owned()).collect()
}

fn grants_of(peer: &Peer<'_>) -> Option<Grants> {
    let snapshots = peer.files?.1?;
    Grants::read(snapshots.fs(), snapshots.dir())
}

fn compare_grants(one: Option<Grants>, other: Option<Grants>) -> Result<(), String> {
    match one.zip(other).is_some_and(|(one, other)| one.contradict(other)) {
        true => {
            Err("both have applied the same entries, but have different users or roles".to_owned())
        }
        false => Ok(()),
    }
}

/// The error says how they differ.
fn compare(one: StateMark, other: StateMark) -> Result<Depth, String> {
    let (early, late) = if one.applied <= other.applied { (one, other) } else { (other, one) };
    let steps = late.revision.checked_sub(early.revision);
    if steps.is_none_or(|steps| steps > late.applied - early.applied) {
        return Err(format!(
            "one is at revision {} after entry {}, and the other at {} after entry {}",
            one.revision, one.applied, other.revision, other.applied
        ));
    }
    match (steps, one.contents.zip(other.contents)) {
        (Some(0), Some((one, other))) if one == other => Ok(Depth::Contents),
        (Some(0), Some(((one, _), (other, _)))) if one == other => Err(format!(
            "both are at revision {}, but have different keys or values",
            late.revision
        )),
        _ => Ok(Depth::Revisions),
    }
}
