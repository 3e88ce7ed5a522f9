//! [`EntryOptions`] as a view of [`EntryQuery`], and overviews of released sources.

use std::ops::ControlFlow;

use super::decode::{Program, decoder};
use crate::event::Observer;
use crate::inspect::{
    EntryItem, EntryQuery, Error, Filter, FollowCallbacks, Outcome, PayloadMode, PayloadView,
    Reopen, Streamed, follow_entries, overview_of, show_entries,
};
use crate::model::{Dialect, Entry, EntryKind, GroupId, Selection};
use crate::node;
use crate::store::{Opened, Owner, Product, Snapshots, Store};
use crate::vfs::Clock;

#[doc(hidden)]
pub use crate::inspect::{
    FollowCallbacks as Audience, json_escaped as in_json,
    require_append_times as refuse_without_times,
};
#[doc(hidden)]
pub use overview_of_node as look;

#[derive(Clone, Copy)]
pub struct Source<'s> {
    pub store: &'s dyn Store,
    pub snapshots: Option<&'s Snapshots>,
}

impl<'s> From<&'s Opened> for Source<'s> {
    fn from(opened: &'s Opened) -> Source<'s> {
        Source { store: opened.store.as_ref(), snapshots: opened.snapshots.as_ref() }
    }
}

impl<'s> From<Source<'s>> for node::Source<'s> {
    fn from(Source { store, snapshots }: Source<'s>) -> node::Source<'s> {
        node::Source { store, description: None, snapshots }
    }
}

#[derive(Clone, Debug)]
pub struct EntryOptions {
    pub group: Option<GroupId>,
    pub index: Selection,
    pub term: Selection,
    pub kinds: Vec<EntryKind>,
    pub filter: Filter,
    pub limit: Option<u64>,
    pub payload: PayloadMode,
    pub product: Option<Product>,
}

impl Default for EntryOptions {
    fn default() -> EntryOptions {
        let EntryQuery { group, index, term, kinds, filter, limit, payload, .. } =
            EntryQuery::default();
        EntryOptions { group, index, term, kinds, filter, limit, payload, product: None }
    }
}

impl From<&EntryOptions> for EntryQuery {
    fn from(options: &EntryOptions) -> EntryQuery {
        let EntryOptions { group, index, term, kinds, filter, limit, payload, product } =
            options.clone();
        EntryQuery {
            group,
            index,
            term,
            kinds,
            filter,
            limit,
            payload,
            server: product.map(Owner::from),
            ..EntryQuery::default()
        }
    }
}

pub fn entries(
    store: &dyn Store,
    options: &EntryOptions,
    visit: &mut dyn FnMut(EntryItem<'_>) -> ControlFlow<()>,
    observer: &mut dyn Observer,
) -> Result<Streamed, Error> {
    show_entries(store, &options.into(), visit, observer)
}

pub fn follow(
    reopen: &mut Reopen<'_>,
    clock: &dyn Clock,
    options: &EntryOptions,
    callbacks: FollowCallbacks<'_>,
    observer: &mut dyn Observer,
) -> Result<Streamed, Error> {
    follow_entries(reopen, clock, &options.into(), callbacks, observer)
}

pub fn overview(
    source: Source<'_>,
    group: Option<&GroupId>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    overview_of_node(source.into(), group, false, observer)
}

pub fn stats(
    source: Source<'_>,
    group: Option<&GroupId>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    overview_of_node(source.into(), group, true, observer)
}

pub fn overview_of_node(
    source: node::Source<'_>,
    group: Option<&GroupId>,
    with_stats: bool,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    source.lend(|source| overview_of(source, group, with_stats, observer))
}

impl PayloadView {
    #[doc(hidden)]
    pub fn of(
        entry: &Entry,
        mode: PayloadMode,
        (program, dialect): (Option<Program>, Dialect),
    ) -> PayloadView {
        PayloadView::decoded(entry, mode, (decoder(program), dialect))
    }
}
