//! Writes the directory of a server that lays out its new node itself.

use std::path::Path;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{IndexRange, IoError, LogIndex};
use raftlog_store::StoreError;
use raftlog_store::servers::undo::{Content, Database, Draft, NewNode, OwnLayout, Undo, Unfit};
use raftlog_vfs::{Fs, parent_of};

use crate::rewind::chain::Chain;
use crate::rewind::files::{copy_file, create_dirs, write_file};
use crate::rewind::indexes::{after, next};
use crate::rewind::input::{Files, Kind, State};
use crate::rewind::{Error, Plan, Refusal};

/// Passes the state and the membership changes after it to the server's own code, which lays out
/// the new node.
pub(super) fn draft(plan: &Plan<'_>, layout: &OwnLayout) -> Result<Box<dyn NewNode>, Error> {
    let Plan { chain, state, last, .. } = *plan;
    let own = plan.log_state()?;
    let database = state.files.as_ref().and_then(|files| match &files.kind {
        Kind::Store(snapshot) => Some(Database::InPlace(&files.path, snapshot.as_ref())),
        Kind::SavedStore(store) => Some(Database::Saved(&files.path, store)),
        Kind::InPlace | Kind::Archive(_) => None,
    });
    let unapplied = chain.changes().filter(|index| state.end() < *index && *index <= last);
    let changes = unapplied.filter_map(|index| chain.entry(index).transpose());
    let near_state = IndexRange::new(state.index, next(state.index));
    let draft = Draft {
        own: &own,
        database,
        state_index: state.index,
        state_term: chain
            .entries(near_state)
            .next()
            .transpose()?
            .map(|entry| entry.term)
            .unwrap_or(plan.last_term()?),
        state_members: &state.members,
        changes: &changes.collect::<Result<Vec<_>, _>>()?,
        last,
        is_alone: !plan.keeps_members(),
    };
    (layout.new_node)(&draft).map_err(|unfit| match unfit {
        Unfit::NoIds => Error::OtherServer,
        Unfit::NoMember => Refusal::NoMember.into(),
        Unfit::Store(error) => error.into(),
    })
}

/// Describes the node's keys that are lost if it starts from `state`, because a saved database
/// never contains them.
pub(super) fn unsaved_keys(
    chain: &Chain<'_>,
    undo: &Undo,
    state: &State,
    observer: &mut dyn Observer,
) -> Result<Option<&'static str>, Error> {
    let Some(Files { kind: Kind::SavedStore(_), .. }) = state.files else { return Ok(None) };
    let Some((layout, node)) = undo.own_layout.zip(chain.node.opened()) else { return Ok(None) };
    let database = parent_of(&node.description.store).join(layout.database);
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    let mut stop = Ok(());
    // A saved database may be used because the node is damaged, so an unreadable entry does not end
    // the search.
    let mut earlier =
        chain.entries(after(LogIndex(0), state.index)).flatten().take_while(|entry| {
            stop = meter.entry(entry.payload_bytes().len() as u64, observer);
            stop.is_ok()
        });
    let found = (layout.unsaved_keys)(chain.node.fs.as_ref(), &database, &mut earlier);
    drop(earlier);
    stop.and_then(|()| meter.finish(observer))?;
    Ok(found)
}

/// Writes the directory `log`, and the files of the state beside it.
pub(super) fn write(
    node: &dyn NewNode,
    plan: &Plan<'_>,
    fs: &dyn Fs,
    log: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let layout = plan.undo.own_layout.ok_or(Error::OtherServer)?;
    let database = parent_of(log).join(layout.database);
    create_dirs(fs, log)?;
    create_dirs(fs, parent_of(&database))?;
    let source = plan.state.files.as_ref().map_or(&plan.node().fs, |files| &files.fs).as_ref();
    for (name, content) in node.state_files() {
        let new = database.with_file_name(name);
        match content {
            Content::Bytes(bytes) => write_file(fs, &new, bytes)?,
            Content::Start(old, bytes) => copy_file(source, old, fs, &new, *bytes, observer)?,
            Content::Whole(old) => {
                let found =
                    source.metadata(old).map_err(|error| IoError::new("access", old, error))?;
                copy_file(source, old, fs, &new, found.size_bytes, observer)?;
            }
        }
    }
    let mut meter = Meter::start(Phase::Copying, None, Some(plan.count()), observer)?;
    let mut entries = plan.entries().map(|entry| {
        let entry = entry?;
        meter
            .entry(entry.payload_bytes().len() as u64, observer)
            .map_err(|_| StoreError::Stopped)?;
        Ok(entry)
    });
    node.write_log(fs, log, &mut entries)?;
    drop(entries);
    Ok(meter.finish(observer)?)
}
