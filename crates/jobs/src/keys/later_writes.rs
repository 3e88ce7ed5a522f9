//! Writes a script that repeats the writes after a hole, on a server that has kept the entries before it.
//!
//! The intact entries are replayed twice. The first replay assumes nothing about the lost entries, and yields
//! the certain changes and the keys whose last request is undecided. The second assumes that the lost entries
//! changed no key. If the operator asks for it, the script applies the outcomes of that second replay. It
//! lists the remaining keys.
//! The log also has the writes that the server has refused, so the permissions from before the hole still apply.

use std::mem;
use std::ops::ControlFlow;

use raftlog_model::event::Observer;
use raftlog_model::{IndexRange, LogIndex};
use raftlog_store::StoreError;
use raftlog_store::servers::keys::{Changes, Item, Record, Restore, Span, Undecided};

use super::restore::{listing, word};
use super::shell::LATER_WRITES;
use super::{Doubt, Error, Form, KeySources, LeftOut, Restoration, Restored, State, start};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::replay::{Replay, Replayed};

type Write<'w> = dyn FnMut(&str) -> ControlFlow<()> + 'w;

impl KeySources {
    /// Passes the script for the writes after the entry `kept` to `write`.
    pub(crate) fn write_later_writes(
        &self,
        kept: LogIndex,
        observer: &mut dyn Observer,
        write: &mut Write<'_>,
    ) -> Result<Restored, Error> {
        let restore = self.reader.restore.ok_or(Error::OtherServer)?;
        let restoration = Restoration { restore, form: Form::OverwritingScript, namespaces: &[] };
        let purpose = format!("Repeats the writes to {} after entry {kept}", self.server.name);
        let beginning = restoration.beginning(&purpose);
        let _seen_by_caller =
            write(&format!("{beginning}{}\n{LATER_WRITES}\n", restore.erase_function));

        // The first replay: what is certain, whatever the lost entries were.
        let chain = self.chain(observer)?;
        let mut replayed = self.replay_after(&chain, kept, LostEntries::Unknown, observer)?;
        let mut changes = replayed.keys.take_changes();
        changes.withhold_perhaps_deleted()?;
        let Changes { certain, undecided } = changes;
        let at_end = mem::replace(&mut replayed.keys, certain);
        let mut state = State {
            index: replayed.index,
            term: None,
            revision: None,
            doubts: Vec::new(),
            notes: Vec::new(),
            opened: self,
            chain,
            replayed,
        };

        let mut restored = Restored::default();
        // The deletions come first, because a key may have been written again after its deletion.
        for span in state.replayed.keys.deleted_since_gap() {
            let _seen_by_caller = write(&deletion(restore, span, &mut restored));
        }
        restoration.write_keys(&state, &mut restored, observer, write)?;
        let mut omissions = at_end.doubts().to_vec();
        if !state.replayed.keys.has_all_deletions() {
            omissions.push("they have too many deletions to repeat all of them".to_owned());
        }
        for why in omissions {
            let _seen_by_caller = write(&listing("report missing", b"the later entries", &why));
        }
        state.each(observer, &mut |key, _| {
            let is_doubted = at_end.stored(key)?.is_some_and(|last| last.doubt.is_some());
            if !is_doubted || undecided.stored(key)?.is_some() {
                return Ok(ControlFlow::Continue(()));
            }
            Ok(write(&listing("report check", key, "a lost entry may have locked or changed it")))
        })?;
        drop(at_end);

        // The second replay: the probable outcomes of the undecided requests.
        let assumed = self.replay_after(&state.chain, kept, LostEntries::ChangeNoKey, observer)?;
        state.replayed.keys = undecided;
        let outcomes = Outcomes { restore, state: &state, assumed, kept };
        state.each(observer, &mut |key, record| {
            restored.add(key, Some(LeftOut::Uncertain(record.doubt.unwrap_or(Doubt::GAP))));
            Ok(write(&outcomes.line(key, record)?))
        })?;
        let _seen_by_caller = write("\nfinish\n");
        Ok(restored)
    }

    /// Applies the intact entries after `kept` to the state at that entry.
    fn replay_after(
        &self,
        chain: &Chain<'_>,
        kept: LogIndex,
        lost: LostEntries,
        observer: &mut dyn Observer,
    ) -> Result<Replayed, Error> {
        let replay = Replay {
            reader: self.reader,
            scratch: &self.scratch,
            selection: &self.request.selection,
            chain,
            last: kept,
            uncommitted: None,
            is_continued: true,
        };
        let mut replayed = start::best_of(self, replay, observer)?;
        if lost == LostEntries::Unknown {
            replayed.keys.record_changes();
        }
        for run in intact_runs(chain, kept) {
            if lost == LostEntries::Unknown {
                replayed.keys.add_gap();
            }
            replay.continue_after_gap(run, &mut replayed, observer)?;
        }
        Ok(replayed)
    }
}

/// What a replay assumes about the entries in a hole.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LostEntries {
    Unknown,
    ChangeNoKey,
}

/// The probable outcomes of the undecided requests.
struct Outcomes<'o> {
    restore: &'o Restore,
    state: &'o State<'o>,
    /// The keys if the lost entries changed none of them.
    assumed: Replayed,
    kept: LogIndex,
}

impl Outcomes<'_> {
    /// The line of the script for a key whose last request has left the record `undecided`.
    fn line(&self, key: &[u8], undecided: &Record) -> Result<String, StoreError> {
        let argument = match (self.restore.erase_argument)(Span::One(key)) {
            Ok(argument) => argument,
            Err(why) => return Ok(listing("report missing", key, why)),
        };
        let ends_with_delete = undecided.undecided == Some(Undecided::Delete);
        let assumed = self.assumed.keys.get(key)?;
        if assumed.is_none() && ends_with_delete {
            return Ok(format!("{{ probable {argument}; remove {} {argument}; }}\n", word(key)));
        }
        // An unchanged key proves nothing: a condition that fails here may refer to a write in the hole.
        let written =
            assumed.filter(|record| record.doubt.is_none() && record.entry > Some(self.kept));
        if self.state.ends_with_holder(written.as_ref().unwrap_or(undecided)) {
            let why = format!("it may belong to a {}", self.restore.holder);
            return Ok(listing("undecided_holder", key, &why));
        }
        let Some(record) = &written else {
            let request = if ends_with_delete { "deleted" } else { "changed" };
            let why = format!("the log does not show whether its last request has {request} it");
            return Ok(listing("report missing", key, &why));
        };
        let value = &self.assumed.values.read(&self.state.chain, record)?;
        Ok(match (self.restore.arguments)(&Item { key, record, value }) {
            Ok(write) => format!("{{ probable {argument}; write {}; }}\n", write.words),
            Err(why) => listing("report missing", key, why),
        })
    }
}

/// The runs of entries after `kept`, up to the first entry that a later leader has replaced.
fn intact_runs(chain: &Chain<'_>, kept: LogIndex) -> Vec<IndexRange> {
    let replaced = chain.replaced.iter().map(|link| previous(link.range.first()));
    let wanted = after(kept, replaced.fold(chain.node.last(), LogIndex::min));
    let mut runs: Vec<IndexRange> = Vec::new();
    for part in chain.links.iter().filter_map(|link| link.range.intersection(wanted?)) {
        let earlier = runs.pop_if(|run| next(run.last()) == part.first());
        runs.extend(IndexRange::new(earlier.unwrap_or(part).first(), part.last()));
    }
    runs
}

/// The line of the script that deletes `span`.
fn deletion(restore: &Restore, span: Span<'_>, restored: &mut Restored) -> String {
    let name = match span {
        Span::One(key) => key.to_vec(),
        _ => [span.first(), b"..."].concat(),
    };
    match (restore.erase_argument)(span) {
        Ok(argument) => {
            restored.add(span.first(), None);
            format!("{{ certain; remove {} {argument}; }}\n", word(&name))
        }
        Err(why) => {
            restored.add(span.first(), Some(LeftOut::Unfit(why)));
            listing("report missing", &name, why)
        }
    }
}
