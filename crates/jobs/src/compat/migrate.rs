//! Migrations of released sources.

use crate::event::Observer;
use crate::migrate::{
    Error, Joined, Options, OtherTables, Outcome, RealTargets, Request, Source, server_of,
};
use crate::model::{Findings, GroupId};
use crate::store::target::Target;
use crate::store::{Description, Opened, Product, StoreError};

#[doc(hidden)]
pub use crate::migrate::{
    RealTargets as Doors, TargetMaker as Ends, unmigrated_snapshots_note as snapshots_kept,
};

impl<'s> From<&'s Opened> for Source<'s> {
    fn from(Opened { store, description, snapshots }: &'s Opened) -> Source<'s> {
        Source { store: store.as_ref(), path: &description.store, snapshots: snapshots.as_ref() }
    }
}

#[doc(hidden)]
impl Request {
    pub fn run(
        &self,
        opened: &Opened,
        target: Target,
        other_tables: Option<OtherTables<'_>>,
        targets: &RealTargets<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Outcome, Error> {
        super::lend(opened, |source| self.run_on(source, target, other_tables, targets, observer))
    }

    pub fn missing_backend(&self, source: &Description) -> Option<String> {
        self.lacking_backend(&source.into())
    }

    pub fn replaces(&self, source: &Description, findings: &Findings) -> bool {
        self.is_replacement(&source.into(), findings)
    }

    pub fn options(&self, opened: &Opened) -> Result<Options, StoreError> {
        super::lend(opened, |source| {
            Ok(Options {
                product: server_of(source).and_then(Product::of),
                ..self.options_for(source)?
            })
        })
    }
}

impl Joined {
    #[doc(hidden)]
    pub fn new(named: Vec<(GroupId, Opened)>) -> Result<Joined, StoreError> {
        Joined::of(named.into_iter().map(|(name, opened)| (name, opened.into())).collect())
    }
}
