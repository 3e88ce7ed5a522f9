//! A log that was read by a layout has whole rows as its payloads. Only FastLog and the program's own
//! redb tables can hold those, so for any other target the rows are decoded, or the migration is refused.

use std::ops::ControlFlow;

use raftlog_model::{Finding, GroupId, IndexRange, LogIndex, LogState};
use raftlog_store::codec::ValueCodec;
use raftlog_store::embedded::with_hashicorp_keys;
use raftlog_store::redb::described::{RecordedLayout, SCHEMA_NAME};
use raftlog_store::redb::schemas;
use raftlog_store::{
    Checked, Entries, Format, Heads, Level, Located, LogSource, Profile, Record, RecordScan, Space,
    Store, StoreError, StoreFile, Unread,
};

use crate::migrate::{Error, Options, Source};

/// Whether the target is meant to have the rows as they are.
fn takes_rows(options: &Options) -> bool {
    let is_of_rows = |schema: &str| [SCHEMA_NAME, ValueCodec::Raw.as_str()].contains(&schema);
    match options.to {
        Format::Redb => options.sink.redb_schema.as_deref().is_none_or(is_of_rows),
        other => other == Format::FastLog,
    }
}

fn refusal(source: Source<'_>, what: String) -> StoreError {
    let next_step = match source.store.format() {
        Format::FastLog => "keep the log in FastLog, or roll it back to redb",
        _ => "convert the log to fastlog, which stores the entries unchanged",
    };
    StoreError::Refused { path: source.path.to_owned(), what, next_step: next_step.to_owned() }
}

/// Whether the target would get undecoded rows as the entries of another program.
pub(super) fn has_unusable_rows(source: Source<'_>, options: &Options) -> Result<bool, StoreError> {
    let has_rows = |group: &GroupId| {
        options.group.as_ref().is_none_or(|chosen| chosen == group)
            && source
                .store
                .state(group)
                .is_ok_and(|state| state.schema.as_deref() == Some(SCHEMA_NAME))
    };
    Ok(!takes_rows(options) && source.store.groups()?.iter().any(has_rows))
}

pub(super) fn refuse_rows(source: Source<'_>, options: &Options) -> Result<(), Error> {
    if !has_unusable_rows(source, options)? {
        return Ok(());
    }
    let what =
        "the entries are in the application's own encoding, so no server could use the target";
    Err(refusal(source, what.to_owned()).into())
}

/// Shows the groups whose layout has the codec of hashicorp/raft as if they were read without it.
pub(super) struct Decoded<'s>(Source<'s>);

impl<'s> Decoded<'s> {
    /// `None` if the target takes the rows, or no group has rows that can be decoded.
    pub(super) fn for_target(source: Source<'s>, options: &Options) -> Option<Decoded<'s>> {
        let view = Decoded(source);
        let is_wanted = ![Format::Redb, Format::FastLog].contains(&options.to)
            && [Format::Redb, Format::FastLog].contains(&source.store.format());
        (is_wanted && view.groups().ok()?.iter().any(|group| view.decoded_state(group).is_some()))
            .then_some(view)
    }

    fn decoded_state(&self, group: &GroupId) -> Option<LogState> {
        let state = self.0.store.state(group).ok()?;
        let stable = RecordedLayout::of(&state)?.keys_of_hashicorp(&state.stable)?;
        let schema = Some(schemas::default().name().to_owned());
        let note = Default::default();
        Some(with_hashicorp_keys(LogState { stable, schema, note, ..state }))
    }
}

impl LogSource for Decoded<'_> {
    fn profile(&self) -> &'static Profile {
        self.0.store.profile()
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        self.0.store.groups()
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        self.decoded_state(group).map_or_else(|| self.0.store.state(group), Ok)
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let rows = self.0.store.entries(group, range)?;
        if self.decoded_state(group).is_none() {
            return Ok(rows);
        }
        let path = self.0.path;
        Ok(Box::new(rows.map(move |located| {
            let located = located?;
            let id = located.entry.id();
            let row = located.entry.payload.clone().unwrap_or_default();
            match ValueCodec::RaftLog.decode_in(&row, 0..row.len(), id.index) {
                Ok(found) if found.trailing_bytes == 0 && found.entry.id() == id => {
                    Ok(Located { entry: found.entry, ..located })
                }
                _ => Err(StoreError::Refused {
                    path: path.to_owned(),
                    what: format!(
                        "entry {} is not encoded in raft-log, the codec that the layout specifies",
                        id.index
                    ),
                    next_step: "keep the log in redb or FastLog".to_owned(),
                }),
            }
        })))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.entries(group, range)?.map(|located| located.map(Located::into_head))))
    }
}

impl RecordScan for Decoded<'_> {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        self.0.store.scan(visit)
    }
}

impl Store for Decoded<'_> {
    fn format(&self) -> Format {
        self.0.store.format()
    }

    fn files(&self) -> &[StoreFile] {
        self.0.store.files()
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.0.store.opening_findings()
    }

    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.0.store.check(level, progress)
    }

    fn space(&self) -> Result<Space, StoreError> {
        self.0.store.space()
    }

    fn unfinished_from(&self, group: &GroupId) -> Option<LogIndex> {
        self.0.store.unfinished_from(group)
    }

    fn history(&self, group: &GroupId) -> Option<IndexRange> {
        self.0.store.history(group)
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.0.store.other_contents()
    }

    fn unread(&self) -> Unread {
        self.0.store.unread()
    }
}
