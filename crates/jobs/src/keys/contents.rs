//! Describes and searches a state that has no log: a saved snapshot, a store file or a snapshot folder.

use std::ops::ControlFlow;
use std::path::Path;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Code, Finding, LogIndex, Server, Severity, Term};
use raftlog_store::servers::decoders::{Wanted, readable};
use raftlog_store::servers::state_machine::Source;
use raftlog_store::servers::{listed, names};
use raftlog_store::snapshots::STATE;
use raftlog_store::{StoreError, place_of};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::{Content, Error, KeySources, Revisions, Selection};
use crate::inspect::tally::{Counted, Row, Tally};
use crate::inspect::{EntryQuery, SnapshotLine};
use crate::rewind::input::Kind;

/// Gets a line, and the value of its key if that can be read.
type VisitLine<'v> = dyn FnMut(&SnapshotLine, Option<&[u8]>) -> ControlFlow<()> + 'v;

/// A server's state in a file or folder without a log.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct LoneState {
    /// The server that wrote it. Several are named if their files look the same.
    pub server: String,
    /// `snapshot`, or `store` for the database of a node.
    pub kind: &'static str,
    /// The last entry whose effect it has; null if it does not record that.
    pub index: Option<LogIndex>,
    /// The term of that entry, if it is recorded.
    pub term: Option<Term>,
    /// The server's revision, if it counts one.
    pub revision: Option<u64>,
    /// The members of the cluster.
    pub members: Vec<Server>,
    /// Its size without compression.
    pub state_bytes: u64,
    /// The number of keys, paths or jobs; null if raftlog reads only the kinds of its records.
    pub keys: Option<u64>,
    /// The size of their values.
    pub value_bytes: Option<u64>,
    /// Its records by kind, with the most bytes first. With `--stats` they add up to `state_bytes`.
    pub by_kind: Vec<Share>,
    /// Only with `--stats`: up to 200 prefixes, with the most bytes first. These rows overlap.
    pub by_prefix: Vec<Share>,
    /// Only with `--stats`: the 100 largest values.
    pub by_key: Vec<Share>,
    /// What is left out or was not checked, a sentence each.
    pub notes: Vec<String>,
}

/// A part of a state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Share {
    /// The kind of record, or the prefix or key up to its 512th byte.
    pub name: String,
    /// The number of records or keys.
    pub count: u64,
    /// The size of the records, or of the values.
    pub bytes: u64,
    /// False if there were too many names to follow, so that the figures are lower bounds.
    pub exact: bool,
}

impl Share {
    fn exact(name: String, count: u64, bytes: u64) -> Share {
        Share { name, count, bytes, exact: true }
    }

    fn of_row(row: Row) -> Share {
        Share { name: row.name, count: row.sums.writes, bytes: row.sums.bytes, exact: row.is_exact }
    }
}

/// Counts a row under its kind: its key up to the first `/` or `:` after the first byte. A key without
/// such a separator, or of a new kind once there are too many, counts under "other keys".
fn add_to_kind(kinds: &mut Vec<Share>, key: &[u8], value_bytes: u64) {
    const KINDS_MAX: usize = 50;
    let separator = key.iter().skip(1).position(|byte| b"/:".contains(byte));
    let name = match separator.and_then(|at| key.get(..at + 2)).map(readable::text) {
        Some(name) if kinds.len() < KINDS_MAX || kinds.iter().any(|kind| kind.name == name) => name,
        _ => "other keys".to_owned(),
    };
    let bytes = value_bytes.saturating_add(key.len() as u64);
    if let Some(kind) = kinds.iter_mut().find(|kind| kind.name == name) {
        kind.count += 1;
        kind.bytes = kind.bytes.saturating_add(bytes);
    } else {
        kinds.push(Share::exact(name, 1, bytes));
    }
}

fn counted(bytes: u64) -> Counted {
    Counted { bytes, is_live: true, range: None }
}

/// Whether the state at `path` is a snapshot, and not the database of a node.
fn is_snapshot(kind: Option<&Kind>, path: &Path) -> bool {
    match kind {
        Some(Kind::Archive(_)) => true,
        Some(Kind::SavedStore(store)) => store.has_checksum(),
        _ => path.ends_with(STATE),
    }
}

impl KeySources {
    /// What the state of a source without a log holds, and its damage. `with_stats` adds its prefixes and keys.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn describe(
        &self,
        with_stats: bool,
        observer: &mut dyn Observer,
    ) -> Result<(LoneState, Vec<Finding>), Error> {
        let state = self.read(observer)?;
        let has_keys = !matches!(self.reader.content, Content::Kinds(_));
        let file = self.state_file().ok_or(Error::OtherServer)?;
        let source = Source::open(file.fs.as_ref(), &file.path)?;
        let state_bytes = source.size_bytes;

        let mut keys = 0;
        let mut value_bytes = 0_u64;
        let mut by_kind = Vec::new();
        let mut tally = Tally::default();
        state.each(observer, &mut |key, record| {
            keys += 1;
            value_bytes = value_bytes.saturating_add(record.size_bytes);
            if with_stats && has_keys {
                tally.add(key, counted(record.size_bytes));
                add_to_kind(&mut by_kind, key, record.size_bytes);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        // A snapshot of jobs has other rows besides the jobs, so the kinds are counted from its rows.
        if with_stats && let Some(machine) = self.server.operation.state_machine {
            by_kind.clear();
            Meter::over(Phase::Reading, state_bytes, observer, |progress| {
                (machine.rows)(&source, &mut |key, value, at| {
                    let bytes = value.len() as u64;
                    add_to_kind(&mut by_kind, key.as_bytes(), bytes);
                    if (machine.name_in_key)(key).is_none() {
                        // The last part names one run, and would give each row a prefix of its own.
                        let shared = key.trim_end_matches(|letter| letter != ':');
                        tally.add_to_prefixes(shared.as_bytes(), counted(bytes));
                    }
                    progress(at)
                })
            })??;
        }
        // If the server has its own kinds of records, they replace the kinds that the keys suggest.
        if (with_stats || !has_keys)
            && let Some(records) = self.reader.records
        {
            let (kinds, _) = Meter::over(Phase::Reading, state_bytes, observer, |progress| {
                records.sums(file, progress)
            })??;
            by_kind = kinds
                .into_iter()
                .map(|kind| Share::exact(kind.name, kind.count, kind.bytes))
                .collect();
        }
        by_kind.sort_by_key(|share| (std::cmp::Reverse(share.bytes), share.name.clone()));
        if with_stats {
            let rest =
                by_kind.iter().fold(state_bytes, |rest, kind| rest.saturating_sub(kind.bytes));
            let history = if state.revisions().is_some() { "old revisions, " } else { "" };
            by_kind.push(Share::exact(format!("({history}structure and free space)"), 0, rest));
        }

        let newest = self.own.states.iter().max_by_key(|state| state.index);
        let kind = newest.and_then(|state| Some(&state.files.as_ref()?.kind));
        let described = LoneState {
            server: self.possible_servers(),
            kind: if is_snapshot(kind, &file.path) { "snapshot" } else { "store" },
            index: (state.index.0 > 0).then_some(state.index),
            term: state.term,
            revision: state.revision,
            members: newest.map(|state| state.members.clone()).unwrap_or_default(),
            state_bytes,
            keys: has_keys.then_some(keys),
            value_bytes: has_keys.then_some(value_bytes),
            by_kind,
            by_prefix: tally.prefixes.heaviest().map(Share::of_row).collect(),
            by_key: tally.keys.heaviest().map(Share::of_row).collect(),
            notes: state.notes.clone(),
        };
        Ok((described, self.findings(&state.doubts)))
    }

    /// Names every server with the same reader, because their files look the same.
    fn possible_servers(&self) -> String {
        let alike = listed(|server| {
            server.operation.keys.is_some_and(|reader| std::ptr::eq(reader, self.reader))
        });
        names(&alike, "or")
    }

    /// Reports each doubt as an error, because without a log only damage makes keys uncertain.
    fn findings(&self, doubts: &[String]) -> Vec<Finding> {
        let finding = |why: &String| {
            Finding::note(Code::BROKEN_SNAPSHOT, why.clone())
                .at(place_of(&self.own.name))
                .as_severity(Severity::Error)
        };
        doubts.iter().map(finding).collect()
    }

    /// Passes the keys that `query` selects by name or by text to `visit`, with the bytes of their values if
    /// those are not encrypted. Returns the damage of the state, and its history.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn search(
        &mut self,
        query: &EntryQuery,
        visit: &mut VisitLine<'_>,
        observer: &mut dyn Observer,
    ) -> Result<(Vec<Finding>, Option<Revisions>), Error> {
        let reader = self.reader;
        let wanted = query.wanted().unwrap_or(Wanted::Prefix(""));
        self.request.selection = match wanted {
            // A key may be wanted under its alias, so all keys are read.
            _ if reader.alias.is_some() => Selection::Prefix(Vec::new()),
            Wanted::Key(key) => Selection::Key(key.into()),
            Wanted::Prefix(prefix) => Selection::Prefix(prefix.into()),
        };
        let state = self.read(observer)?;

        let finder = query.filter.text.as_deref().map(memchr::memmem::Finder::new);
        let has_text =
            |bytes: &[u8]| finder.as_ref().is_none_or(|finder| finder.find(bytes).is_some());
        let mut lines_left = query.limit.unwrap_or(u64::MAX);
        let mut show = |key: &[u8], size_bytes, data: Value, bytes: Option<&[u8]>| {
            if lines_left == 0 {
                return ControlFlow::Break(());
            }
            lines_left -= 1;
            let line = SnapshotLine {
                snapshot: self.own.name.to_string_lossy().into_owned(),
                index: state.index,
                term: state.term.unwrap_or_default(),
                kind: "snapshot",
                key: readable::text(key),
                size_bytes,
                data,
                sha256: None,
            };
            visit(&line.shown_as(query.payload, bytes), bytes)
        };

        if let Content::Kinds(_) = reader.content
            && let Some(records) = reader.records
            && let Some(file) = self.state_file()
        {
            // raftlog reads no keys of this server, so it searches the records in the file.
            let size_bytes = file.fs.metadata(&file.path).map_or(0, |found| found.size_bytes);
            let mut has_enough = false;
            let searched = Meter::over(Phase::Reading, size_bytes, observer, |progress| {
                records.search(file, wanted, progress, &mut |name, bytes, fields| {
                    has_enough = has_text(fields.to_string().as_bytes())
                        && show(name, bytes, fields, None).is_break();
                    // Only an error ends the search early. This error is not reported.
                    if has_enough { Err(StoreError::Stopped) } else { Ok(()) }
                })
            })?;
            if !has_enough {
                searched?;
            }
        } else {
            state.each(observer, &mut |key, record| {
                let alias = reader.alias.and_then(|alias_of| alias_of(key));
                if wanted.contains(key) || alias.is_some_and(|alias| wanted.contains(alias)) {
                    let is_readable = reader.content == Content::Values;
                    let value = if is_readable { Some(state.value(record)?) } else { None };
                    let value = value.as_deref();
                    if has_text(key) || has_text(value.unwrap_or_default()) {
                        return Ok(show(
                            key,
                            record.size_bytes,
                            value.map(readable::text).into(),
                            value,
                        ));
                    }
                }
                Ok(ControlFlow::Continue(()))
            })?;
        }
        Ok((self.findings(&state.doubts), state.revisions().cloned()))
    }
}
