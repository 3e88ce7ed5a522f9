//! Names the request in each command of a log, and its keys.

use crate::decode::{Values, payload_as_json};
use crate::inspect::entries::decoding_of;
use crate::inspect::{EntryQuery, PayloadMode};
use crate::model::{Dialect, EntryKind};
use crate::store::Store;
use crate::store::servers::decoders::{Decoder, Headline};

/// How the commands of one log are decoded.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct Headlines {
    program: Option<&'static Decoder>,
    dialect: Dialect,
}

impl Headlines {
    /// For the commands that `query` selects, if their program is known.
    pub fn find(store: &dyn Store, query: &EntryQuery) -> Option<Headlines> {
        let group = query.group.clone().or_else(|| store.groups().ok()?.into_iter().next())?;
        let query = EntryQuery { payload: PayloadMode::Readable, ..query.clone() };
        let (program, dialect) = decoding_of(store, &group, &query);
        (program.is_some() || dialect == Dialect::DEngine).then_some(Headlines { program, dialect })
    }

    /// What a command does, in a few words and without a secret.
    pub fn of(self, payload: &[u8]) -> Option<Headline> {
        if let Some(program) = self.program {
            return program.headline(payload);
        }
        let kind = EntryKind::Command;
        let command = payload_as_json(None, self.dialect, kind, payload, Values::Sizes)?.value;
        let text = |name| Some(command.get(name)?.as_str()?.to_owned());
        Some(Headline { request: text("command")?, keys: vec![text("key")?] })
    }
}
