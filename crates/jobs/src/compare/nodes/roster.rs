//! Reads the given nodes, settles their ids, and records which of them are left out.

use raftlog_model::GroupId;
use raftlog_model::event::Observer;
use raftlog_model::remedy::Wording;
use raftlog_store::{Format, StoreError};

use super::given_members::{self, NodeToCompare};
use super::groups::compare_logs;
use super::histories::Separation;
use super::subject::{Entrant, Origin};
use super::{ComparedNode, Comparison, LeftOut, LeftOutKind, NodeView, without_groups};
use crate::compare::Error;
use crate::compare::members_file::MembersFile;
use crate::compare::side_by_side::Failure;
use crate::node::NodeState;
use crate::node::application::{self, NamedNode};

/// All given nodes.
#[derive(Default)]
pub(super) struct Roster<'n> {
    nodes: Vec<Node<'n>>,
    /// The last error from reading a node. The comparison fails with it if no node remains.
    read_error: Option<StoreError>,
    /// See [`ComparedNode::has_replica_ids`].
    has_replica_ids: bool,
}

struct Node<'n> {
    given: &'n Entrant<'n>,
    /// `None` if the node cannot be read.
    content: Option<NodeState>,
    left_out: Option<LeftOut>,
}

/// A given node whose membership and state have been read.
#[derive(Clone, Copy)]
pub(super) struct Readable<'n> {
    /// Its position among the given nodes.
    pub position: usize,
    pub given: &'n Entrant<'n>,
    pub source: Origin<'n>,
    pub content: &'n NodeState,
}

impl Readable<'_> {
    pub fn is_among(&self, paths: &[String]) -> bool {
        paths.iter().any(|path| path == self.given.path)
    }
}

impl<'n> Roster<'n> {
    /// Reads the membership and the state of each node, and leaves out the nodes that cannot be read.
    pub fn read(
        nodes: &'n [Entrant<'n>],
        wording: Option<Wording>,
        observer: &mut dyn Observer,
    ) -> Result<Roster<'n>, Error> {
        let mut roster = Roster::default();
        for given in nodes {
            let mut node = Node { given, content: None, left_out: None };
            match given.opened.map(|origin| origin.read(observer)) {
                Ok(Ok(mut content)) => {
                    if let Some(wording) = wording {
                        content.damage = content.damage.worded(wording);
                        content.broken = content.broken.worded(wording);
                    }
                    node.content = Some(content);
                }
                Ok(Err(StoreError::Stopped)) => return Err(Error::Cancelled),
                Ok(Err(error)) => {
                    node.left_out = Some(unreadable(&error));
                    roster.read_error = Some(error);
                }
                Err(reason) => node.left_out = Some(unreadable(reason)),
            }
            roster.nodes.push(node);
        }
        without_groups::drop_unnamed_logs(&mut roster.remaining_mut());
        roster.identify_applications();
        Ok(roster)
    }

    fn identify_applications(&mut self) {
        let mut named = Vec::new();
        for Node { given, content, .. } in &mut self.nodes {
            if let (Ok(origin), Some(state)) = (given.opened, content)
                && state.application.is_some()
            {
                let log = origin.description();
                let place = log.data_dir.as_ref().unwrap_or(&log.store);
                let place = std::path::absolute(place).unwrap_or_default();
                named.push(NamedNode { state, place, is_backup: given.is_backup });
            }
        }
        application::identify(&mut named);
    }

    /// The nodes that have not been left out so far.
    pub fn remaining(&self) -> Vec<Readable<'_>> {
        let mut remaining = Vec::new();
        for (position, node) in self.nodes.iter().enumerate() {
            if let Node { given, content: Some(content), left_out: None } = node
                && let Ok(source) = given.opened
            {
                remaining.push(Readable { position, given, source, content });
            }
        }
        remaining
    }

    fn remaining_mut(&mut self) -> Vec<NodeToCompare<'_>> {
        let mut remaining = Vec::new();
        for node in &mut self.nodes {
            if let Node { given, content: Some(state), left_out: None } = node {
                remaining.push(NodeToCompare { path: given.path, state });
            }
        }
        remaining
    }

    pub fn leave_out(&mut self, position: usize, reason: LeftOut) {
        if let Some(node) = self.nodes.get_mut(position) {
            node.left_out = Some(reason);
        }
    }

    /// Adds the ids and the members from the operator's file, and drops the ids of all nodes if the
    /// logs contradict them. Returns the groups of the file that no node has.
    pub fn settle_ids(&mut self, members: Option<&MembersFile>) -> Result<Vec<GroupId>, Error> {
        if let Some(members) = members {
            given_members::identify(members, &mut self.remaining_mut())?;
        }
        let states = Vec::from_iter(self.remaining().iter().map(|node| node.content));
        let are_contradicted = if application::is_sharded(&states) {
            application::contradicts_ids(&states)
        } else {
            application::contradicts_names(&states)
        };
        if are_contradicted {
            self.has_replica_ids = true;
            for state in self.nodes.iter_mut().flat_map(|node| &mut node.content) {
                state.identity = None;
            }
        }
        let Some(members) = members else { return Ok(Vec::new()) };
        given_members::apply(members, &mut self.remaining_mut(), are_contradicted)
    }

    /// Compares the logs of the remaining nodes. If the entries of a node cannot be read, leaves that
    /// node out and compares the other nodes again.
    pub fn compare(
        &mut self,
        group: Option<&GroupId>,
        separation: Option<&Separation>,
        observer: &mut dyn Observer,
    ) -> Result<Comparison, Error> {
        let mut read_error = self.read_error.take();
        loop {
            let remaining = self.remaining();
            if remaining.is_empty()
                && let Some(error) = read_error
            {
                return Err(error.into());
            }
            let compared = Vec::from_iter(remaining.iter().map(|node| ComparedNode {
                path: node.given.path,
                source: node.source,
                traits: node.source.traits(),
                content: node.content,
                writes_own_first_entry: node.content.writes_own_first_entry(),
                is_live: node.given.is_live,
                is_backup: node.given.is_backup,
                has_replica_ids: self.has_replica_ids,
                shortened_to: node.given.shortened_to,
            }));
            match compare_logs(&compared, group, separation, observer) {
                Ok(comparison) => return Ok(comparison),
                Err(Failure { node: Some(failed), error: Error::Store(error) }) => {
                    if let Some(node) = remaining.get(failed) {
                        self.leave_out(node.position, unreadable(&error));
                    }
                    read_error = Some(error);
                }
                Err(Failure { error, .. }) => return Err(error),
            }
        }
    }

    /// Marks the compared nodes that have the same bytes, and adds a row for each node that is left out.
    pub fn complete_rows(self, rows: &mut Vec<NodeView>) {
        let twins = Vec::from_iter(self.nodes.iter().map(|node| self.twin_in_use(node.given)));
        for row in rows.iter_mut() {
            let position = self.nodes.iter().position(|node| node.given.path == row.path);
            row.same_as = position.and_then(|position| twins.get(position)?.map(str::to_owned));
        }
        for node in self.nodes {
            if let Some(reason) = node.left_out {
                rows.push(NodeView::left_out(
                    node.given,
                    &node.content.unwrap_or_default(),
                    reason,
                ));
            }
        }
    }

    /// The path of a compared node with the same bytes as `node`, if a server may have written to
    /// that store.
    fn twin_in_use(&self, node: &Entrant<'_>) -> Option<&'n str> {
        let twin = self.nodes.get(node.same_as?)?;
        let traits = node.opened.ok()?.traits();
        // A raft-fastlog store does not show whether a server has written to it.
        let may_be_in_use = traits.is_in_use || traits.format == Format::RaftFastlog;
        (may_be_in_use && twin.left_out.is_none()).then_some(twin.given.path)
    }
}

fn unreadable(reason: impl ToString) -> LeftOut {
    LeftOut { kind: LeftOutKind::Unreadable, reason: reason.to_string() }
}
