//! Finds the entries at the end of a log that the cluster may never have committed.
//!
//! 1. A sole voter commits every entry.
//! 2. Otherwise an entry is committed if the node or an agreeing base records that, if a state contains it,
//!    or if a majority of the voters is known to have it.
//! 3. If the log records a commit index, all later entries are doubtful. If it does not, only those
//!    are doubtful that a leader may have written before it noticed the loss of its majority.

use std::collections::BTreeMap;

use raftlog_model::{Candidate, Entry, EntryKind, IndexRange, LogIndex, Server, Suffrage, Term};
use raftlog_store::StoreError;

use crate::node::Log;
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next};
use crate::rewind::input::Input;

/// A leader of hashicorp/raft that has lost its majority steps down after its lease. With the slowest settings
/// that a server allows, it has noticed that by this time.
const LEASE_SECONDS: i64 = 10;
/// If entries have no times, this many count as written within the lease. A client waits for its write, so
/// each of these entries needs another client.
const UNTIMED_ENTRIES: u64 = 64;
/// If entries have times, at most this many count as written within the lease.
const TIMED_ENTRIES_MAX: u64 = 16_384;

/// The first entry up to `last` that the sources do not show to be committed.
pub(super) fn first_doubtful(
    chain: &Chain<'_>,
    last: LogIndex,
) -> Result<Option<LogIndex>, StoreError> {
    let Some(log) = chain.node.summary().filter(|log| log.is_only_voter() != Some(true)) else {
        return Ok(None);
    };
    // A node that is about to become the only member, as the copy of a rewind is, applies its whole log.
    let snapshots = chain.node.opened().and_then(|opened| opened.snapshots.as_ref());
    if snapshots
        .and_then(|snapshots| snapshots.recovery_servers())
        .is_some_and(|servers| servers.len() == 1)
    {
        return Ok(None);
    }
    let of_logs = chain.agreeing.iter().filter_map(|base| base.summary()).chain([log]);
    let of_states = chain.states.iter().map(|state| state.index);
    let committed = of_logs.filter_map(Log::committed_index).chain(of_states).max();
    let committed = committed.unwrap_or_default().max(held_by_majority(chain, log)?);
    let first = match log.state.hard.commit {
        Some(_) => Some(next(committed)),
        None => first_within_lease(chain)?.map(|first| first.max(next(committed))),
    };
    Ok(first.filter(|first| *first <= last))
}

/// The member among `voters` whose files `input` is proven to be.
fn voter_of<'s>(input: &Input, voters: &[&'s Server]) -> Option<&'s Server> {
    let (_, node) = input.log.as_ref()?;
    let identity = node.identity.as_ref().filter(|identity| identity.is_proven())?;
    voters.iter().copied().find(|voter| voter.id == identity.id)
}

fn term_at(input: &Input, index: LogIndex) -> Result<Option<Term>, StoreError> {
    let entry = input.entries(Some(IndexRange::single(index))).next().transpose()?;
    Ok(entry.map(|entry| entry.term))
}

/// The last entry that a majority of the voters is known to have.
fn held_by_majority(chain: &Chain<'_>, log: &Log) -> Result<LogIndex, StoreError> {
    let membership = log.membership.iter().filter(|members| members.joint.is_empty());
    let servers = membership.flat_map(|members| &members.servers);
    let voters: Vec<&Server> =
        servers.filter(|server| server.suffrage == Suffrage::Voter).collect();
    let own = voter_of(chain.node, &voters);
    let end = chain.node.last();
    // The leader has every entry that its follower has, and two voters are a majority of three.
    if voters.len() == 1 || (voters.len() <= 3 && own.is_some_and(|own| was_follower(log, own))) {
        return Ok(end);
    }
    // For each voter, the last entry that it is known to share with the node.
    let mut ends = BTreeMap::from_iter(own.map(|own| (&own.id, end)));
    for base in &chain.agreeing {
        let common = base.last().min(end);
        // In Raft, a majority commits only an entry of the current term.
        if let Some(voter) = voter_of(base, &voters)
            && let Some(term) = term_at(base, common)?
            && log.last.is_some_and(|last| last.term == term)
            && term_at(base, common)? == term_at(chain.node, common)?
        {
            let known = ends.entry(&voter.id).or_default();
            *known = common.max(*known);
        }
    }
    let mut ends: Vec<LogIndex> = ends.into_values().collect();
    ends.sort_unstable();
    Ok(ends.into_iter().rev().nth(voters.len() / 2).unwrap_or_default())
}

/// Whether the node's vote shows that another node has led the term of its last entry. Only a log
/// without a commit index is judged in this way.
fn was_follower(log: &Log, own: &Server) -> bool {
    let hard = &log.state.hard;
    let (Some(last), None) = (log.last, hard.commit) else { return false };
    // A leader has voted for itself in its term.
    let Some(vote) = &hard.vote else { return hard.term.is_some() };
    let is_for_other = matches!(&vote.candidate, Some(Candidate::Bytes(name))
        if own.id.as_bytes() != name.as_ref() && own.address.as_bytes() != name.as_ref());
    vote.term.is_some_and(|voted| voted < last.term || (voted == last.term && is_for_other))
}

/// The first of the last commands, which their leader may have written without a majority.
fn first_within_lease(chain: &Chain<'_>) -> Result<Option<LogIndex>, StoreError> {
    let end = chain.node.last();
    let time = |entry: &Entry| entry.extra.appended_at.instant().map(|at| at.unix_seconds);
    let end_time = chain.entry(end)?.as_ref().and_then(time);
    let count = if end_time.is_some() { TIMED_ENTRIES_MAX } else { UNTIMED_ENTRIES };
    let mut first = None;
    for entry in chain.entries(after(LogIndex(end.0.saturating_sub(count)), end)) {
        let entry = entry?;
        let age = end_time.zip(time(&entry)).map(|(end, own)| end.saturating_sub(own));
        // A server takes writes only after its leader has committed all earlier terms.
        let is_of_new_term = first.is_none_or(|(_, term)| term != entry.term);
        if entry.kind == EntryKind::Command && is_of_new_term && age <= Some(LEASE_SECONDS) {
            first = Some((entry.index, entry.term));
        }
    }
    Ok(first.map(|(index, _)| index))
}
