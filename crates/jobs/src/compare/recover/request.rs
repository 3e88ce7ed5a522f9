//! A recovery as an operator asks for it: which of the given nodes is kept, and what the others get.

use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::remedy::ProcedureStep;
use raftlog_store::servers::{UNKNOWN_PROGRAM, copy_reconfigured_log};
use raftlog_store::{Level, OpenStore, Owner, Recognised, StoreError};

use crate::change::Change;
use crate::compare::addresses::{self, Address, new_members};
use crate::compare::nodes::Comparison;
use crate::compare::recover::{Plan, Refusal, Survivor};
use crate::compare::summary::{Summary, relocated};
use crate::node::NodeState;

/// What the operator says about the cluster.
#[derive(Clone, Copy, Default)]
pub struct Request<'r> {
    /// The id of the kept node, if its files do not record it.
    pub member: Option<&'r str>,
    /// The members that move.
    pub addresses: &'r [Address],
    /// The server, if the files do not show it.
    pub server: Option<Owner>,
}

/// One of the compared nodes.
pub struct GivenNode<'n> {
    /// Its name in the comparison.
    pub name: &'n Path,
    /// `None` if it cannot be read.
    pub files: Option<NodeFiles<'n>>,
    /// Its path on its own machine, if it was given as a summary or a backup.
    pub home: Option<&'n Path>,
    /// Where it is, for a step.
    pub place: String,
}

/// What raftlog has of a node.
#[derive(Clone, Copy)]
pub enum NodeFiles<'n> {
    /// Its log, which may be in a backup.
    Opened(&'n OpenStore),
    /// Only a summary.
    Summary(&'n Summary),
}

/// Why there is no plan.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// See [`Refusal`].
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Two members would have one address.
    #[error(transparent)]
    SharedAddress(addresses::Error),
    /// The node to keep would crash on a `peers.json`, unless the operator takes these steps first.
    #[error("{why}")]
    KeptNodeCrashes { path: String, why: Refusal, steps: Vec<ProcedureStep> },
    /// Another node would crash on it, so only the one at `kept` can stay.
    #[error("{why}")]
    OtherNodeCrashes { kept: String, why: Refusal },
    /// A node cannot give or take a log.
    #[error("{}: {why}", path.display())]
    Unfit { path: PathBuf, why: &'static str },
    /// The operator has not accepted what a copy of the log destroys.
    #[error("the other nodes would lose their own entries and votes")]
    Consent,
    /// The node at this path cannot be read.
    #[error("{1}")]
    Read(PathBuf, StoreError),
}

impl<'n> GivenNode<'n> {
    /// Its store, with the path that it has on its own machine.
    fn at_home(&self) -> Option<Recognised> {
        let mut description = match self.files? {
            NodeFiles::Opened(opened) => opened.description.clone(),
            NodeFiles::Summary(summary) => return Some(summary.node_state().ok()?.1.clone()),
        };
        if let Some(home) = self.home {
            description.store = relocated(&description.store, &description.path, home);
        }
        Some(description)
    }

    fn state(&self, observer: &mut dyn Observer) -> Result<NodeState, Error> {
        match self.files.ok_or(Refusal::NoLog)? {
            NodeFiles::Opened(opened) => {
                NodeState::read(opened.into(), Level::Quick, None, None, observer)
                    .map_err(|error| Error::Read(self.name.to_owned(), error))
            }
            NodeFiles::Summary(summary) => {
                Ok(summary.node_state().map_err(|_| Refusal::NoLog)?.0.clone())
            }
        }
    }

    /// Its open log, if the node is neither a backup nor a summary.
    fn on_disk(&self) -> Result<&'n OpenStore, Error> {
        match self.files {
            Some(NodeFiles::Opened(opened)) if self.home.is_none() => Ok(opened),
            _ => Err(self.unfit("this is not the directory of a readable node")),
        }
    }

    fn unfit(&self, why: &'static str) -> Error {
        Error::Unfit { path: self.name.to_owned(), why }
    }
}

impl Request<'_> {
    /// Chooses the node to keep, and reads its identity from its files. With new addresses, also returns all
    /// members from now on.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn plan(
        &self,
        comparison: &Comparison,
        nodes: &[GivenNode<'_>],
        observer: &mut dyn Observer,
    ) -> Result<(Plan, Vec<Address>), Error> {
        let called = |name: &str| nodes.iter().find(|node| node.name.to_string_lossy() == name);
        let (verdict, best) = comparison.survivor(self.member, self.addresses)?;
        let kept = called(&best.path).ok_or(Refusal::NoLog)?;
        let description = kept.at_home().ok_or(Refusal::NoLog)?;
        let mut node = kept.state(observer)?;
        if node.server.is_none_or(|server| server == UNKNOWN_PROGRAM) {
            node.server = self.server.or(node.server);
        }

        let mut views = Vec::from_iter(&comparison.outcome.cluster.nodes);
        views.sort_by_key(|view| view.path != best.path);
        let mut members = None;
        if !self.addresses.is_empty() {
            members = match new_members(verdict, &views, &node, self.member, self.addresses) {
                Ok(members) => Some(members),
                Err(addresses::Error::Refused(why)) => return Err(why.into()),
                Err(shared) => return Err(Error::SharedAddress(shared)),
            };
        }
        let mut staying = Vec::new();
        if members.as_ref().is_some_and(|members| members.len() > 1) {
            staying.extend(views.iter().skip(1).filter_map(|view| called(&view.path)?.at_home()));
        }
        refuse_crashes(comparison, &best.path, !staying.is_empty())?;

        // On one machine, the steps need not say where the other nodes are.
        let mut others = Vec::new();
        if nodes.iter().any(|node| node.home.is_some()) {
            let not_kept = nodes.iter().filter(|node| node.name != kept.name);
            others.extend(not_kept.map(|node| node.place.clone()));
        }
        let survivor = Survivor {
            members: members.as_deref(),
            staying: &Vec::from_iter(&staying),
            verdict,
            view: best,
            node: &node,
            description: &description,
            member: self.member,
            place: &kept.place,
            others: &others,
        };
        let plan = survivor.plan()?;
        let members = members.into_iter().flatten();
        Ok((plan, members.map(|member| (member.id, member.address)).collect()))
    }
}

/// Refuses a plan that gives a `peers.json` to a node whose server would crash on it.
fn refuse_crashes(comparison: &Comparison, kept: &str, keeps_others: bool) -> Result<(), Error> {
    if let Some((path, why, steps)) = comparison.chunks.iter().find(|(path, ..)| path == kept) {
        return Err(Error::KeptNodeCrashes {
            path: path.clone(),
            why: why.clone(),
            steps: steps.clone(),
        });
    }
    match comparison.chunks.first() {
        Some((_, why, _)) if keeps_others => {
            Err(Error::OtherNodeCrashes { kept: kept.to_owned(), why: why.clone() })
        }
        _ => Ok(()),
    }
}

/// The change that gives each of the `others` the log of the `recovered` node.
///
/// # Errors
/// `Unfit`, `Consent` or `Read`.
pub fn copies_of_log(
    recovered: &GivenNode<'_>,
    others: &[GivenNode<'_>],
    allowed: Losses,
    observer: &mut dyn Observer,
) -> Result<Vec<Change>, Error> {
    let source = recovered.on_disk()?;
    let state = recovered.state(observer)?;
    let log = state.logs.first().ok_or_else(|| recovered.unfit("it has no log"))?;
    let mut changes = Vec::new();
    for node in others {
        let actions = copy_reconfigured_log(log, &source.description, &node.on_disk()?.description);
        changes.push(Change::adoption_of_log(actions.map_err(|why| node.unfit(why))?));
    }
    if Losses::ALL.beyond(allowed) != Losses::NONE {
        return Err(Error::Consent);
    }
    Ok(changes)
}
