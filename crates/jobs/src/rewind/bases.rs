//! Opens the bases of a rewind, and decides what an unusable base means. A base is unusable if it
//! cannot be opened, or if [`join`] refuses it because it has another history.
//!
//! - In an operator's rewind ([`Purpose::Undo`]), any unusable base is an error.
//! - For every other purpose, the bases are tried newest first, each together with those already
//!   accepted, and an unusable base is left out.
//! - If that leaves a [`Purpose::SoleVoter`] with none of its bases, the first error is returned.

use std::cmp::Reverse;

use raftlog_model::LogIndex;
use raftlog_model::event::Observer;
use raftlog_store::StoreError;
use raftlog_store::servers::keys::Scratch;
use raftlog_vfs::Clock;

use crate::rewind::chain::Chain;
use crate::rewind::input::Input;
use crate::rewind::{Error, Purpose, Request, history, proof};

/// Joins the logs, tries to prove the states of the bases, and refuses a base of another history.
pub(super) fn join<'s>(
    own: &'s Input,
    bases: &'s [Input],
    skipped: Option<LogIndex>,
    scratch: &Scratch,
    observer: &mut dyn Observer,
) -> Result<Chain<'s>, Error> {
    let mut chain = Chain::of(own, bases, skipped, observer)
        .map_err(|error| history::explain_restore(error, own, bases))?;
    proof::check_bases(&mut chain, own.server().ok_or(Error::OtherServer)?, scratch, observer)?;
    Ok(chain)
}

impl Request {
    /// Returns the bases to join. For [`Purpose::Undo`] they are only opened here, and the
    /// caller's [`join`] checks their history.
    pub(super) fn open_bases(
        &self,
        own: &Input,
        clock: &dyn Clock,
        scratch: &Scratch,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Input>, Error> {
        let opened = self.bases.iter().map(|path| {
            let mut base = Input::open(&scratch.fs, clock, path, self.opening(), observer)?;
            if self.purpose == Purpose::Recovery {
                base.drop_replaced_entries()?;
            }
            Ok(base)
        });
        if self.purpose == Purpose::Undo {
            return opened.collect();
        }

        let mut opened = Vec::from_iter(opened);
        // An older base may reach the node only through a newer one. The errors sort last.
        opened.sort_by_key(|base| Reverse(base.as_ref().ok().map(Input::last)));
        let mut usable = Vec::new();
        let mut first_error = None;
        for base in opened {
            let count = usable.len();
            let joined = base.and_then(|base| {
                usable.push(base);
                join(own, &usable, None, scratch, observer).map(drop)
            });
            match joined {
                Ok(()) => {}
                Err(stop @ Error::Store(StoreError::Stopped)) => return Err(stop),
                Err(error) => {
                    usable.truncate(count);
                    first_error.get_or_insert(error);
                }
            }
        }
        match first_error {
            // The operator has probably meant another file.
            Some(error) if usable.is_empty() && self.purpose == Purpose::SoleVoter => Err(error),
            _ => Ok(usable),
        }
    }
}
