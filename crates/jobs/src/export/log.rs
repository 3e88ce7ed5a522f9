//! Opens a log for the entries that can be had, however damaged it is.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::event::Observer;
use crate::export::Error;
use crate::model::{GroupId, IndexRange, Rule, Severity};
use crate::node::watching;
use crate::store::salvage::Salvage;
use crate::store::servers::UNKNOWN_PROGRAM;
use crate::store::{DamagedStore, Entries, Level, OpenOptions, OpenStore, Recognised, StoreError};
use crate::vfs::{Clock, Fs};

pub(super) enum Log {
    Sound(Box<OpenStore>),
    Salvaged { salvage: Box<dyn Salvage>, is_torn: bool },
    Missing,
}

#[derive(PartialEq, Eq)]
enum Health {
    Sound,
    Damaged,
    /// Its last write is incomplete or gone.
    Torn,
}

impl Health {
    fn of(opened: &OpenStore) -> Health {
        let Ok(examined) = opened.store.examine(Level::Full, &mut |_| ControlFlow::Continue(()))
        else {
            return Health::Damaged;
        };
        let mut serious = examined.findings.iter().filter(|it| it.severity > Severity::Info);
        if serious.clone().any(|it| [Rule::TORN_WRITE, Rule::OLDER_COMMIT].contains(&it.code)) {
            return Health::Torn;
        }
        if serious.next().is_some() { Health::Damaged } else { Health::Sound }
    }
}

impl Log {
    pub fn open(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        observer: &mut dyn Observer,
    ) -> Result<(Log, Recognised), Error> {
        let opened = watching(observer, |watch| OpenStore::open(fs, clock, path, options, watch));
        let (health, around_lost_log) = match opened {
            Ok(opened) => {
                let named = opened.description.server().filter(|it| *it != UNKNOWN_PROGRAM);
                if named.is_some_and(|server| server.operation.state_machine.is_none()) {
                    return Err(Error::OtherServer(named));
                }
                let (health, description) = (Health::of(&opened), opened.description.clone());
                if health == Health::Sound {
                    return Ok((Log::Sound(Box::new(opened)), description));
                }
                (health, None)
            }
            Err(error) => match error.finding().and_then(|finding| finding.file()) {
                Some(file) => (Health::Damaged, Some(Recognised::around(fs.as_ref(), file))),
                None => return Err(error.into()),
            },
        };
        let damaged =
            watching(observer, |watch| DamagedStore::open(fs, clock, path, options, watch));
        // With neither a log nor a known server, the damage is all that can be said.
        let is_known = |node: &Recognised| node.server().is_some_and(|it| it != UNKNOWN_PROGRAM);
        match (damaged, around_lost_log.filter(is_known)) {
            (Ok(damaged), _) => {
                let is_torn = health == Health::Torn;
                Ok((Log::Salvaged { salvage: damaged.salvage, is_torn }, damaged.description))
            }
            (Err(error), Some(description)) if error.finding().is_some() => {
                Ok((Log::Missing, description))
            }
            (Err(error), _) => Err(error.into()),
        }
    }

    pub fn is_sound(&self) -> bool {
        matches!(self, Log::Sound(_))
    }

    pub fn entries(&self) -> Result<Entries<'_>, StoreError> {
        match self {
            Log::Sound(opened) => opened.store.entries(&GroupId::Unnamed, IndexRange::ALL),
            Log::Salvaged { salvage, .. } => salvage.entries(&GroupId::Unnamed),
            Log::Missing => Ok(Box::new(std::iter::empty())),
        }
    }

    pub fn may_lack_its_end(&self) -> bool {
        match self {
            Log::Sound(_) => false,
            Log::Salvaged { salvage, is_torn } => {
                let salvaged = salvage.salvaged(&GroupId::Unnamed);
                let last_saved = salvage.state(&GroupId::Unnamed).bounds.map(IndexRange::last);
                let ends_in_gap = salvaged.missing.last().map(|gap| gap.last()) > last_saved;
                *is_torn || salvaged.open_end.is_some() || ends_in_gap
            }
            Log::Missing => true,
        }
    }
}
