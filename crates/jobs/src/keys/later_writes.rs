//! Writes a script that repeats the writes after a hole, on a server that has kept the entries before it.
//!
//! Each run of intact entries is replayed on an unknown state. So the script touches only the keys that
//! these entries write or delete, and a conditional write stays uncertain. The log also has the writes that
//! the server has refused, so the permissions from before the hole still apply.

use std::mem;
use std::ops::ControlFlow;

use crate::event::Observer;
use crate::keys::restore::word;
use crate::keys::{Error, Form, KeySources, LeftOut, Restoration, Restored, State, start};
use crate::model::{IndexRange, LogIndex};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::replay::Replay;
use crate::store::servers::keys::{Keys, Restore, Span};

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
        let _seen_by_caller =
            write(&(restoration.beginning_with(&purpose) + restore.erase_function));
        let mut restored = Restored::default();
        let mut chain = self.chain(observer)?;
        let mut machine = start::best_of(self, self.replay_to(&chain, kept), observer)?.machine;
        for run in intact_runs(&chain, kept) {
            let replay = self.replay_to(&chain, run.last());
            let replayed = replay.run_after_gap(run.first(), machine, observer)?;
            let mut state = State {
                index: run.last(),
                term: None,
                revision: None,
                doubts: Vec::new(),
                notes: Vec::new(),
                opened: self,
                chain,
                replayed,
            };
            // A key may have been written again after its deletion.
            for span in state.replayed.keys.deleted_since_gap() {
                let _seen_by_caller = write(&deletion(restore, span, &mut restored));
            }
            for why in omissions(&state.replayed.keys) {
                let name = word(run.words().as_bytes());
                let _seen_by_caller =
                    write(&format!("report missing {name} {}\n", word(why.as_bytes())));
            }
            // A conditional write that may have failed must not hide the write before it.
            if let Some(earlier) = state.replayed.keys.take_last_certain() {
                let newest = mem::replace(&mut state.replayed.keys, earlier);
                restoration.write_keys(&state, &mut restored, observer, write)?;
                state.replayed.keys = newest;
            }
            restoration.write_keys(&state, &mut restored, observer, write)?;
            chain = state.chain;
            machine = state.replayed.machine;
        }
        let _seen_by_caller = write("\nfinish\n");
        Ok(restored)
    }

    fn replay_to<'r>(&'r self, chain: &'r Chain<'r>, last: LogIndex) -> Replay<'r> {
        let selection = &self.request.selection;
        Replay {
            reader: self.reader,
            scratch: &self.scratch,
            selection,
            chain,
            last,
            uncommitted: None,
        }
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

/// Why the script may lack writes of the entries that have led to `keys`.
fn omissions(keys: &Keys) -> Vec<&str> {
    // The first gap is the hole itself.
    let mut reasons = Vec::from_iter(keys.doubts().iter().skip(1).map(String::as_str));
    if !keys.has_all_deletions() {
        reasons.push("they have too many deletions to repeat all of them");
    }
    reasons
}

/// The line of the script that deletes `span`.
fn deletion(restore: &Restore, span: Span<'_>, restored: &mut Restored) -> String {
    let name = match span {
        Span::One(key) => word(key),
        _ => word(&[span.first(), b"..."].concat()),
    };
    match (restore.erase_argument)(span) {
        Ok(argument) => {
            restored.add(span.first(), None);
            format!(
                "if erase {argument}; then report deleted {name}; else report failed {name}; fi\n"
            )
        }
        Err(why) => {
            restored.add(span.first(), Some(LeftOut::Unfit(why)));
            format!("report missing {name} {}\n", word(why.as_bytes()))
        }
    }
}
