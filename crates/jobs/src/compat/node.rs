//! [`Node`] and [`Source`] as views of [`NodeState`] and [`Input`].

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::event::Observer;
use crate::model::{Fault, Findings, GroupId, Order};
use crate::node::{
    Cluster, HeadVisitor, Identity, Keys, Log, NodeState, Recovery, StoreCheckStats,
};
use crate::store::{
    Description, Input, Level, Opened, Owner, Product, Recognised, Snapshots, Store, StoreError,
};

#[doc(hidden)]
pub use crate::node::{HeadVisitor as EachHead, StoreCheckStats as Container};

#[derive(Clone, Copy)]
pub struct Source<'s> {
    pub store: &'s dyn Store,
    pub description: Option<&'s Description>,
    pub snapshots: Option<&'s Snapshots>,
}

impl<'s> From<&'s Opened> for Source<'s> {
    fn from(opened: &'s Opened) -> Source<'s> {
        let Opened { store, description, snapshots } = opened;
        Source {
            store: store.as_ref(),
            description: Some(description),
            snapshots: snapshots.as_ref(),
        }
    }
}

impl<'s> Source<'s> {
    pub(super) fn recognised(self) -> Recognised {
        let without_path = || Recognised::of(Path::new(""), self.store.format());
        self.description.map_or_else(without_path, |view| view.recognised(self.store))
    }

    pub(super) fn with(self, description: &'s Recognised) -> Input<'s> {
        Input { store: self.store, description, snapshots: self.snapshots }
    }

    pub(super) fn lend<T>(self, job: impl FnOnce(Input<'_>) -> T) -> T {
        job(self.with(&self.recognised()))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Node {
    pub product: Option<Product>,
    pub identity: Option<Identity>,
    pub cluster: Option<u64>,
    pub logs: Vec<Log>,
    pub other_logs: Vec<PathBuf>,
    pub recovery: Option<Recovery>,
    pub container: StoreCheckStats,
    pub damage: Findings,
    pub broken: Findings,
}

/// A summary lends its node out, so the view is kept with it.
pub(crate) type LentNode = OnceLock<(Node, Description)>;

impl From<NodeState> for Node {
    fn from(node: NodeState) -> Node {
        let NodeState {
            server,
            identity,
            cluster,
            logs,
            other_logs,
            recovery,
            container,
            damage,
            broken,
            ..
        } = node;
        let product = server.and_then(Product::of);
        Node { product, identity, cluster, logs, other_logs, recovery, container, damage, broken }
    }
}

impl From<&Node> for NodeState {
    fn from(node: &Node) -> NodeState {
        let Node {
            product,
            identity,
            cluster,
            mut logs,
            other_logs,
            recovery,
            container,
            damage,
            broken,
        } = node.clone();
        logs.order_by(|one, other| one.group.cmp(&other.group));
        let (server, keys) = (product.map(Owner::from), Keys::of(&logs));
        NodeState {
            application: None,
            state: None,
            against_start: Default::default(),
            starts_despite: Default::default(),
            server,
            identity,
            cluster,
            logs,
            keys,
            other_logs,
            recovery,
            container,
            damage,
            broken,
        }
    }
}

impl Node {
    pub fn read(
        source: Source<'_>,
        (level, group): (Level, Option<&GroupId>),
        visit: Option<&mut HeadVisitor<'_>>,
        observer: &mut dyn Observer,
    ) -> Result<Node, StoreError> {
        source.lend(|source| NodeState::read(source, level, group, visit, observer)).map(Node::from)
    }

    pub fn findings(&self) -> Findings {
        let mut all = self.damage.clone();
        all.merge(self.broken.clone());
        all
    }

    pub fn log(&self, group: &GroupId) -> Option<&Log> {
        self.logs.iter().find(|log| log.group == *group)
    }

    pub fn obstacle(&self, group: &GroupId) -> Option<&Fault> {
        let obstacle = Fault::from(NodeState::from(self).obstacle(group)?);
        self.damage.kept().chain(self.broken.kept()).find(|fault| **fault == obstacle)
    }
}

impl Cluster {
    #[doc(hidden)]
    pub fn of<'n>(nodes: impl IntoIterator<Item = &'n Node>, group: &GroupId) -> Cluster {
        Cluster::of_nodes(&nodes.into_iter().map(NodeState::from).collect::<Vec<_>>(), group)
    }
}

pub mod advice {
    use std::path::Path;
    use std::sync::Arc;

    use super::Source;
    use crate::model::Findings;
    use crate::model::remedy::Advice;
    use crate::store::detect::remedy_for;
    use crate::store::open::recognise;
    use crate::store::{OpenError, OpenOptions, StoreError};
    use crate::vfs::Fs;

    pub fn advise(source: Source<'_>, findings: &mut Findings) {
        // A fault that the caller has collected has lost the remedy that was found with it.
        findings.update(|finding| {
            let fault = (&*finding).into();
            let found = || source.store.remedy(&fault).or_else(|| source.snapshots?.remedy(&fault));
            if finding.advice.is_none() && source.description.is_some() {
                *finding = finding.clone().with_remedy(found());
            }
        });
        source.lend(|source| crate::node::advise(source, findings));
    }

    /// A [`StoreError`] has no remedy, so the path is examined again.
    pub fn for_error(
        fs: &Arc<dyn Fs>,
        path: &Path,
        options: &OpenOptions,
        error: &StoreError,
    ) -> Option<Advice> {
        if let Some(remedy) = remedy_for(fs, path, error) {
            return Some(Advice::specific(remedy, path.into()));
        }
        let (StoreError::Fault(fault) | StoreError::Hidden { fault, .. }) = error else {
            return None;
        };
        let error = OpenError::from(StoreError::Fault(fault.clone()));
        error
            .about(fs.as_ref(), path, recognise(fs, path, options).ok())
            .advice()
            .cloned()
            .map(Advice::released)
    }
}
