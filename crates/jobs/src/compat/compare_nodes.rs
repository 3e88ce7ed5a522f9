//! Comparisons and summaries of released sources.

use std::path::PathBuf;

use crate::compare::Error;
use crate::compare::nodes::subject::{Entrant, Origin};
use crate::compare::nodes::{Compared, Comparison, Outcome, compare_nodes};
use crate::compare::summary::Summary;
use crate::event::Observer;
use crate::model::GroupId;
use crate::model::remedy::{Wording, facts_only};
use crate::node::{self, Source};
use crate::store::{Description, Opened, Recognised, Snapshots, Store};
use crate::vfs::Fs;

#[doc(hidden)]
pub use crate::compare::nodes::{IncompatiblePair as Unfit, find_incompatible_pair as unfit};

#[derive(Clone, Copy)]
pub struct Node<'s> {
    pub path: &'s str,
    pub store: &'s dyn Store,
    pub snapshots: Option<&'s Snapshots>,
}

impl<'s> Node<'s> {
    pub fn new(path: &'s str, opened: &'s Opened) -> Node<'s> {
        Node { path, store: opened.store.as_ref(), snapshots: opened.snapshots.as_ref() }
    }
}

#[derive(Clone, Copy)]
pub struct Given<'s> {
    pub path: &'s str,
    pub opened: Result<Source<'s>, &'s str>,
    pub same_as: Option<usize>,
    pub is_clone: bool,
}

#[derive(Clone, Copy)]
pub enum Subject<'s> {
    Opened(&'s Opened),
    Summary(&'s Summary),
}

pub fn compare(
    nodes: &[Node<'_>],
    group: Option<&GroupId>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let given = nodes.iter().map(|Node { path, store, snapshots }| {
        let source = Source { store: *store, description: None, snapshots: *snapshots };
        Given { path, opened: Ok(source), same_as: None, is_clone: false }
    });
    compare_given(&given.collect::<Vec<_>>(), group, observer)
}

pub fn compare_given(
    nodes: &[Given<'_>],
    group: Option<&GroupId>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let sources: Vec<_> =
        nodes.iter().map(|node| node.opened.map(|it| (it, it.recognised()))).collect();
    let entrants =
        nodes.iter().zip(&sources).map(|(&Given { path, same_as, is_clone, .. }, source)| {
            let opened = source.as_ref().map(|(source, found)| Origin::Store(source.with(found)));
            Entrant {
                path,
                opened: opened.map_err(|why| *why),
                same_as,
                is_clone,
                is_live: false,
                is_backup: false,
                shortened_to: &[],
            }
        });
    Ok(compare_nodes(&entrants.collect::<Vec<_>>(), group, Some(facts_only), observer)?.outcome)
}

/// A [`Subject`], with what its description is a view of.
enum Held<'s> {
    Store(Source<'s>, Box<Recognised>),
    Summary(&'s Summary),
}

#[doc(hidden)]
impl Comparison {
    pub fn of(
        fs: &dyn Fs,
        nodes: &[(&str, Result<&Opened, &str>)],
        group: Option<&GroupId>,
        wording: Wording,
        observer: &mut dyn Observer,
    ) -> Result<Comparison, Error> {
        let nodes: Vec<_> =
            nodes.iter().map(|(path, opened)| (*path, opened.map(Subject::Opened))).collect();
        Comparison::of_subjects(fs, &nodes, group, wording, observer)
    }

    pub fn of_subjects(
        fs: &dyn Fs,
        nodes: &[(&str, Result<Subject<'_>, &str>)],
        group: Option<&GroupId>,
        wording: Wording,
        observer: &mut dyn Observer,
    ) -> Result<Comparison, Error> {
        let hold = |subject| match subject {
            Subject::Opened(opened) => {
                Held::Store(opened.into(), Box::new(Source::from(opened).recognised()))
            }
            Subject::Summary(summary) => Held::Summary(summary),
        };
        let held: Vec<_> = nodes.iter().map(|(path, subject)| (*path, subject.map(hold))).collect();
        let nodes = held.iter().map(|(path, held)| match held {
            Ok(Held::Store(source, found)) => (*path, Ok(Compared::Store(source.with(found)))),
            Ok(Held::Summary(summary)) => (*path, Ok(Compared::Summary(summary))),
            Err(why) => (*path, Err(*why)),
        });
        Comparison::of_nodes(fs, &nodes.collect::<Vec<_>>(), group, wording, observer)
    }
}

#[doc(hidden)]
impl Summary {
    pub fn of(
        (fs, opened): (&dyn Fs, &Opened),
        (host, path, made_unix_s): (String, PathBuf, u64),
        wording: Wording,
        observer: &mut dyn Observer,
    ) -> Result<Summary, Error> {
        super::lend(opened, |source| {
            Summary::of_store(fs, source, host, path, made_unix_s, wording, observer)
        })
    }

    pub fn node(&self) -> Result<(&node::Node, &Description), &str> {
        let read = self.read.as_ref().map_err(String::as_str)?;
        let (node, description) =
            read.view.get_or_init(|| (read.node.clone().into(), (&read.description).into()));
        Ok((node, description))
    }
}
