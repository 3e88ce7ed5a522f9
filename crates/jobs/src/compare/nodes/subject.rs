//! A node of a comparison is a store or a summary.

use std::path::{Path, PathBuf};

use crate::compare::nodes::Given;
use crate::compare::summary::{Summarized, Summary, Traits};
use crate::event::Observer;
use crate::node::{Node, Source};
use crate::store::{Description, Level, Opened, StoreError};

/// A node to compare.
#[derive(Clone, Copy)]
pub enum Subject<'s> {
    /// Its store.
    Opened(&'s Opened),
    /// Its summary.
    Summary(&'s Summary),
}

/// A node that can be read.
#[derive(Clone, Copy)]
pub(super) enum Origin<'s> {
    Store(Source<'s>),
    /// With the name of its host.
    Summary(&'s str, &'s Summarized),
}

/// As [`Given`], for summaries too.
#[derive(Clone, Copy)]
pub(super) struct Input<'s> {
    pub path: &'s str,
    pub opened: Result<Origin<'s>, &'s str>,
    pub same_as: Option<usize>,
    pub is_clone: bool,
}

impl<'s> From<Given<'s>> for Input<'s> {
    fn from(Given { path, opened, same_as, is_clone }: Given<'s>) -> Input<'s> {
        Input { path, opened: opened.map(Origin::Store), same_as, is_clone }
    }
}

impl<'s> Subject<'s> {
    pub(super) fn origin(self) -> Result<Origin<'s>, &'s str> {
        match self {
            Subject::Opened(opened) => Ok(Origin::Store(opened.into())),
            Subject::Summary(summary) => match &summary.read {
                Ok(read) => Ok(Origin::Summary(&summary.host, read)),
                Err(why) => Err(why),
            },
        }
    }
}

impl<'s> Origin<'s> {
    pub fn store(self) -> Option<Source<'s>> {
        match self {
            Origin::Store(source) => Some(source),
            Origin::Summary(..) => None,
        }
    }

    pub fn traits(self) -> Traits {
        match self {
            Origin::Store(source) => Traits::of(source.store),
            Origin::Summary(_, read) => read.traits,
        }
    }

    pub fn read(self, observer: &mut dyn Observer) -> Result<Node, StoreError> {
        match self {
            Origin::Store(source) => Node::read(source, (Level::Full, None), None, observer),
            Origin::Summary(_, read) => Ok(read.node.clone()),
        }
    }

    /// What the paths say for the two being one node.
    pub fn why_same_node_as(self, other: Origin<'_>) -> Option<&'static str> {
        let either_way =
            |a: &Description, b: &Description| a.why_same_node_as(b).or(b.why_same_node_as(a));
        let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| PathBuf::new());
        let (a, b) = match (self, other) {
            (Origin::Store(a), Origin::Store(b)) => {
                return either_way(a.description?, b.description?);
            }
            (Origin::Summary(host_a, a), Origin::Summary(host_b, b)) if host_a == host_b => {
                (a.description.clone(), &b.description)
            }
            (Origin::Summary(..), Origin::Summary(..)) => return None,
            (Origin::Store(here), Origin::Summary(_, read))
            | (Origin::Summary(_, read), Origin::Store(here)) => {
                let here = here.description?;
                (Description { store: absolute(&here.store), ..here.clone() }, &read.description)
            }
        };
        // Machines often have the same paths, and containers even the same name.
        either_way(&a, b).filter(|_| a.store != b.store)
    }
}
