//! The steps of a recovery that follow the preparation of the kept node.

use std::path::{Path, PathBuf};

use raftlog_model::{Server, Suffrage};
use raftlog_store::Recognised;
use raftlog_store::servers::questions::Kept;

use crate::compare::nodes::empty_voters::{
    ONE_AT_A_TIME, REPLACE_LOST_NODES, Restart, WAIT_FOR_GROUPS,
};
use crate::recover::plan::Recovery;
use crate::recover::plan::survivor::Way;

fn names(paths: &[PathBuf]) -> String {
    Vec::from_iter(paths.iter().map(|path| path.to_string_lossy())).join(" and ")
}

/// What the operator must check before any data is given up.
pub(super) fn precautions(recovery: &Recovery) -> Vec<String> {
    let mut steps = Vec::new();
    if recovery.may_be_sharded {
        steps.push(
            "other nodes may have other groups. If another node still has its data, do not empty or start it, \
             but run this command again with that node too, and follow those steps instead"
                .to_owned(),
        );
    }
    steps.extend(recovery.assumption.clone());
    if !recovery.blank.is_empty() {
        steps.push(format!(
            "there are no files in {}. If a disk is not mounted, mount it and compare again",
            names(&recovery.blank)
        ));
    }
    if recovery.is_avoidable {
        steps.push(
            "compare again with the other voters, which may make a recovery unnecessary. Continue only \
             if they are permanently lost"
                .to_owned(),
        );
    }
    steps
}

/// For a recovered `node` that has run, beside nodes with another cluster id.
pub(super) fn after_first_run(node: &Path) -> Vec<String> {
    let node = node.display();
    vec![
        format!(
            "{node} has run since its recovery, so it may have new writes: keep it, and start it as usual"
        ),
        "if the other nodes are from its old cluster, do not recover from them. Move their data \
         directories aside, and add them as new members"
            .to_owned(),
    ]
}

pub(super) fn after_preparation(
    recovery: &Recovery,
    description: Option<&Recognised>,
    majority: usize,
) -> Vec<String> {
    let Way::Rebuild { server, id, .. } = &recovery.way else {
        return with_empty_voters(recovery, majority, None);
    };
    let place = &recovery.keep.to_string_lossy();
    let id = id.clone().unwrap_or_default();
    let mut steps = vec![format!(
        "start {} on {place} as usual, alone, and wait until it becomes the leader. It is now the sole voter, as the member {id}",
        server.name
    )];
    let members = &[Server { id, address: String::new(), suffrage: Suffrage::Voter }];
    let own_way = description.and_then(|description| {
        let last = Some(recovery.last_index);
        server.ask().recovery(&Kept {
            description,
            place,
            members,
            others: &[],
            is_state_ahead: false,
            last,
        })
    });
    steps.extend(own_way.map(|way| way.join));
    steps.extend(server.operation.after_start.map(str::to_owned));
    steps.extend(server.step_after_going_back().map(str::to_owned));
    steps
}

/// The steps for an application. `restart` is the plan if no node needs a salvage.
pub(super) fn with_empty_voters(
    recovery: &Recovery,
    majority: usize,
    restart: Option<&Restart>,
) -> Vec<String> {
    let mut steps = if recovery.may_be_sharded {
        empty_only_lost_nodes(recovery)
    } else {
        Vec::from_iter(empty_other_nodes(recovery, restart))
    };
    if let Some(Restart { keep, heir: Some(heir), .. }) = restart {
        steps.push(format!(
            "{keep} cannot lead, so copy all its files except `node-id` into the empty directory of {heir}, which \
             must then use the same log engine and codec. If the application stores a node's id in these files, empty \
             {keep} instead and compare again without it, which loses the writes that only it has"
        ));
    }
    let mut first = names(&recovery.first);
    if let more @ 1.. = majority.saturating_sub(recovery.first.len()) {
        let others = if recovery.may_be_sharded { "empty nodes" } else { "other voters" };
        first += &format!(" and {more} of the {others}");
    }
    // The first nodes need not be the voters of every group, so each start may complete another majority.
    if recovery.may_be_sharded {
        steps.push(format!("start only {first}, and {WAIT_FOR_GROUPS}"));
        steps.push(format!("then start the remaining nodes {ONE_AT_A_TIME}"));
        return steps;
    }
    let mut start =
        format!("start only {first}, and wait until they have a leader and a write succeeds");
    if restart.is_none_or(|restart| restart.quorum < restart.voters) {
        start += ". With more nodes, one that lacks the data could be elected";
    }
    steps.push(start);
    steps.push("start the remaining nodes, which receive all data from the leader".to_owned());
    steps
}

fn empty_other_nodes(recovery: &Recovery, restart: Option<&Restart>) -> Option<String> {
    let mut emptied = recovery.emptied.clone();
    if recovery.missing_voters > 0 {
        emptied.push("every voter that was not given".into());
    }
    if restart.is_some_and(|restart| restart.may_have_other_learners) {
        emptied.push("every learner that was not given".into());
    }
    (!emptied.is_empty()).then(|| move_aside(&emptied))
}

/// A node that was not given may have the only copy of a group, so no step takes its data away.
fn empty_only_lost_nodes(recovery: &Recovery) -> Vec<String> {
    let mut steps = Vec::new();
    let mut with_files = recovery.emptied.clone();
    with_files.retain(|path| !recovery.blank.contains(path));
    if !with_files.is_empty() {
        steps.push(
            move_aside(&with_files)
                + ". Keep the old directories until the application has all its groups",
        );
    }
    steps.push(REPLACE_LOST_NODES.to_owned());
    steps
}

fn move_aside(nodes: &[PathBuf]) -> String {
    format!(
        "while all nodes are stopped, move aside the data directories of {}, including the state machines. \
         These nodes start with empty directories, keep their ids and addresses, and must not initialise a new cluster, \
         not even from a list of voters in their configuration",
        names(nodes)
    )
}
