//! Chooses what the operator must do before a start, and in which order.
//!
//! One cause often has several findings, each with its own remedy. So a plan does not list all
//! remedies. It has the mildest remedy of the doubts that decide the answer, and then the remedies that
//! this one cannot replace: those that fix other files of the node and lose nothing.

use raftlog_model::Findings;
use raftlog_model::remedy::{Advice, Loss, Remedy};
use raftlog_store::Owner;
use raftlog_store::servers::questions::Effect;
use raftlog_store::snapshots::{corrects_state, ends_mix_up};

use super::doubts::Doubt;
use super::{Answer, Start};
use crate::node::NodeState;
use crate::verify::access;

/// How drastic a remedy is, from the mildest to the most drastic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Lossless,
    Repair,
    StartAsItIs,
    /// Replaces the whole data directory, as a rejoin or a restore does.
    ReplacesNode,
}

fn rank(remedy: &Remedy) -> Rank {
    match remedy {
        Remedy::Start(_) => Rank::StartAsItIs,
        Remedy::Repair(_) => Rank::Repair,
        Remedy::MoveAway(..) | Remedy::Rearrange(..) => Rank::Lossless,
        _ if remedy.loses() == Loss::Nothing => Rank::Lossless,
        _ => Rank::ReplacesNode,
    }
}

/// The first thing to do for `start`. That is the first step of its [`plan`] if there is one. A finding
/// that is harmless for the start raises no doubt and is not in the plan, but may still need action.
pub(super) fn choose_advice(
    start: &Start,
    server: Owner,
    node: &NodeState,
    findings: &Findings,
) -> Option<Advice> {
    if start.advice.is_some() || start.answer == Answer::No {
        return start.advice.clone();
    }
    let first_with = |is_wanted: fn(&Remedy) -> bool| {
        let mut all = findings.iter().filter_map(|finding| finding.advice.as_ref());
        all.find(|advice| is_wanted(&advice.remedy)).cloned()
    };
    // A state file makes a lost log harmless, but the operator must still be told what to do.
    if start.answer == Answer::Yes
        && server.files.state_file.is_some()
        && let Some(advice) = first_with(|remedy| matches!(remedy, Remedy::Start(_)))
    {
        return Some(advice);
    }
    // The server may later send a follower damaged entries that it does not read at its start.
    if start.answer == Answer::Yes
        && node.logs.iter().any(|log| log.is_damaged)
        && let Some(advice) = first_with(|remedy| matches!(remedy, Remedy::Repair(_)))
    {
        return Some(advice);
    }
    // It may also send a damaged snapshot that its start does not need.
    first_with(corrects_state)
}

/// The remedies for `doubts`, in the order in which they are carried out.
pub(super) fn plan(doubts: &[Doubt], answer: Answer) -> Vec<Advice> {
    if let Some(mix_up) = advice_of(doubts).find(|advice| ends_mix_up(&advice.remedy)) {
        return plan_for_mix_up(mix_up.clone(), doubts);
    }
    let Some(main) = main_advice(doubts, answer) else { return Vec::new() };
    let mut plan = vec![main.clone()];
    if rank(&main.remedy) == Rank::ReplacesNode {
        return plan;
    }
    for advice in advice_of(doubts).filter(|advice| is_local_and_lossless(&advice.remedy)) {
        add_once(&mut plan, advice);
    }
    move_chown_to_front(&mut plan);
    plan
}

/// The mildest advice. If the answer is no, the doubts that cause this answer take precedence.
fn main_advice(doubts: &[Doubt], answer: Answer) -> Option<&Advice> {
    let mut candidates = Vec::new();
    for doubt in doubts {
        let Some(advice) = &doubt.advice else { continue };
        // Starting the node as it is fixes nothing, so that is no option beside a worse doubt that
        // makes the answer no.
        let is_worse = |other: &Doubt| other.effect > doubt.effect && other.effect >= Effect::Loses;
        if matches!(advice.remedy, Remedy::Start(_)) && doubts.iter().any(is_worse) {
            continue;
        }
        let is_side_issue = answer == Answer::No && doubt.effect < Effect::Loses;
        candidates.push((is_side_issue, advice));
    }
    let (_, best) = candidates
        .into_iter()
        .min_by_key(|(is_side_issue, advice)| (*is_side_issue, preference(advice)))?;
    Some(best)
}

/// The plan for a log and a snapshot from two clusters. `mix_up` comes first, because a repair would
/// build on the foreign file. The lossless remedies follow, and then the mildest of the others.
fn plan_for_mix_up(mut mix_up: Advice, doubts: &[Doubt]) -> Vec<Advice> {
    let (lossless, others): (Vec<&Advice>, Vec<&Advice>) = advice_of(doubts)
        .filter(|advice| !ends_mix_up(&advice.remedy) && !may_rely_on_foreign_file(&advice.remedy))
        .partition(|advice| is_local_and_lossless(&advice.remedy));
    let last = others.into_iter().min_by_key(|advice| preference(advice));
    // The loss of the first remedy is reported as the loss of the whole plan.
    if let Some(last) = last
        && let Remedy::Procedure(first) = &mut mix_up.remedy
        && first.loses == Loss::Nothing
    {
        first.loses = last.remedy.loses();
    }
    let mut plan = vec![mix_up];
    for advice in lossless.into_iter().chain(last) {
        add_once(&mut plan, advice);
    }
    move_chown_to_front(&mut plan);
    plan
}

/// Whether `remedy` takes the last entry or the members from a file, which may be the foreign one.
fn may_rely_on_foreign_file(remedy: &Remedy) -> bool {
    matches!(remedy, Remedy::Start(_) | Remedy::StartOnSnapshot(..) | Remedy::WriteNodeId(..))
}

/// The advice with the lowest value is preferred. A remedy that gives up single entries fixes nothing,
/// so it comes after the remedies that really replace the node, although it has their rank.
fn preference(advice: &Advice) -> (Rank, bool) {
    let only_gives_up_entries = advice.remedy.loses() == Loss::UnprovenEntries;
    (rank(&advice.remedy), only_gives_up_entries)
}

fn advice_of(doubts: &[Doubt]) -> impl Iterator<Item = &Advice> {
    doubts.iter().filter_map(|doubt| doubt.advice.as_ref())
}

fn add_once(plan: &mut Vec<Advice>, advice: &Advice) {
    if plan.iter().all(|planned| planned.remedy != advice.remedy) {
        plan.push(advice.clone());
    }
}

/// The files must get their owner before another step moves one of them away. A first step that loses
/// data or involves other nodes stays the first.
fn move_chown_to_front(plan: &mut [Advice]) {
    if plan.first().is_some_and(|first| is_local_and_lossless(&first.remedy)) {
        plan.sort_by_key(|advice| !is_chown(advice));
    }
}

pub(super) fn is_chown(advice: &Advice) -> bool {
    matches!(&advice.remedy, Remedy::Procedure(procedure) if procedure.name == access::CHOWN)
}

fn is_local_and_lossless(remedy: &Remedy) -> bool {
    match remedy {
        Remedy::Procedure(procedure) => procedure.is_local && procedure.loses == Loss::Nothing,
        other => matches!(other, Remedy::MoveAway(..) | Remedy::WriteNodeId(..)),
    }
}
