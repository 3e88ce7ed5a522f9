//! The parts of a [`Request`](crate::verify::Request), for released sources.

use std::path::Path;
use std::sync::Arc;

use crate::event::Observer;
use crate::model::remedy::Advice;
use crate::model::{Fault, Finding, GroupId};
use crate::node::{self, Node};
use crate::store::open::recognise;
use crate::store::{Description, Level, OpenError, OpenOptions, Opened, Product, Snapshots, Store};
use crate::verify::{Error, Location, Outcome, Start, read};
use crate::vfs::Fs;

#[derive(Clone, Debug)]
pub struct Options {
    pub level: Level,
    pub group: Option<GroupId>,
}

impl Default for Options {
    fn default() -> Self {
        Options { level: Level::Full, group: None }
    }
}

#[derive(Clone, Copy)]
pub struct Source<'s> {
    pub store: &'s dyn Store,
    pub description: &'s Description,
    pub snapshots: Option<&'s Snapshots>,
}

impl<'s> From<Source<'s>> for node::Source<'s> {
    fn from(Source { store, description, snapshots }: Source<'s>) -> node::Source<'s> {
        node::Source { store, description: Some(description), snapshots }
    }
}

impl<'s> From<&'s Opened> for Source<'s> {
    fn from(Opened { store, description, snapshots }: &'s Opened) -> Source<'s> {
        Source { store: store.as_ref(), description, snapshots: snapshots.as_ref() }
    }
}

pub fn verify(
    source: Source<'_>,
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let outcome = node::Source::from(source)
        .lend(|it| read(it, options.level, options.group.as_ref(), observer));
    Ok(outcome?.0)
}

pub fn verify_with_start(
    fs: &dyn Fs,
    source: Source<'_>,
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<(Outcome, Option<Start>), Error> {
    verify_node(fs, source, options, observer).map(|(outcome, start, _)| (outcome, start))
}

pub fn verify_node(
    fs: &dyn Fs,
    source: Source<'_>,
    Options { level, group }: &Options,
    observer: &mut dyn Observer,
) -> Result<(Outcome, Option<Start>, Node), Error> {
    let view = source.description;
    node::Source::from(source).lend(|source| {
        let (outcome, node) = read(source, *level, group.as_ref(), observer)?;
        let is_partial = *level == Level::Quick || group.is_some();
        let start = Start::of_node(fs, source.description, &node, is_partial, Location::Virtual);
        // A `Description` does not keep the evidence.
        let is_by_files =
            Description::around(fs, &view.store).product() != Some(Product::Hashicorp);
        let by_files = view.recognition(fs).filter(|_| is_by_files).map(|found| found.evidence);
        let evidence = by_files.unwrap_or("the commands in its log");
        let start = start.map(|start| Start {
            evidence: start.evidence.and(Some(evidence)),
            ..start.released()
        });
        Ok((outcome, start, node.into()))
    })
}

#[doc(hidden)]
impl Start {
    fn released(self) -> Start {
        Start { advice: self.advice.map(Advice::released), ..self }
    }

    pub fn of_unopened(
        fs: &Arc<dyn Fs>,
        path: &Path,
        (fault, advice): (Option<&Fault>, Option<&Advice>),
    ) -> Option<Start> {
        let found = recognise(fs, path, &OpenOptions::default());
        let error = match fault {
            Some(fault) => {
                let mut finding = Finding::from(fault.clone());
                finding.advice = advice.cloned().map(Advice::current);
                let mut error = OpenError::from(finding);
                error.found = found.ok();
                error
            }
            None => found.err()?,
        };
        Start::after_error(fs, path, &error).map(Start::released)
    }
}
