//! Describes and searches a state that has no log: a saved snapshot, a store file or a snapshot folder.

use std::ops::ControlFlow;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::event::{Meter, Observer, Phase};
use crate::inspect::tally::{Counted, Row, Tally};
use crate::inspect::{EntryQuery, SnapshotLine};
use crate::keys::{Content, Error, KeySources, Revisions, Selection};
use crate::model::{Code, Finding, LogIndex, Server, Severity, Term};
use crate::rewind::input::Kind;
use crate::store::servers::decoders::{Wanted, readable};
use crate::store::servers::state_machine::Source;
use crate::store::servers::{listed, names};
use crate::store::snapshots::STATE;
use crate::store::{StoreError, place_of};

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
}

/// Counts a row under the first part of its key.
fn add_to_kind(kinds: &mut Vec<Share>, key: &[u8], value_bytes: u64) {
    const KINDS_MAX: usize = 50;
    let end = key.iter().skip(1).position(|it| b"/:".contains(it));
    let name = end.and_then(|end| key.get(..end + 2)).map(readable::text);
    let name =
        name.filter(|name| kinds.len() < KINDS_MAX || kinds.iter().any(|it| it.name == *name));
    let (name, bytes) = (
        name.unwrap_or_else(|| "other keys".to_owned()),
        value_bytes.saturating_add(key.len() as u64),
    );
    match kinds.iter_mut().find(|it| it.name == name) {
        Some(kind) => (kind.count, kind.bytes) = (kind.count + 1, kind.bytes.saturating_add(bytes)),
        None => kinds.push(Share::exact(name, 1, bytes)),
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
        let (state, mut tally) = (self.read(observer)?, Tally::default());
        let (mut keys, mut value_bytes, mut by_kind) = (0, 0_u64, Vec::new());
        let has_keys = !matches!(self.reader.content, Content::Kinds(_));
        let file = self.state_file().ok_or(Error::OtherServer)?;
        let source = Source::open(file.fs.as_ref(), &file.path)?;
        let (state_bytes, machine) = (source.size_bytes, self.server.operation.state_machine);
        let counted = |bytes| Counted { bytes, is_live: true, range: None };
        state.each(observer, &mut |key, record| {
            (keys, value_bytes) = (keys + 1, value_bytes.saturating_add(record.size_bytes));
            if with_stats && has_keys {
                tally.add(key, counted(record.size_bytes));
                add_to_kind(&mut by_kind, key, record.size_bytes);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        // Such a snapshot has other rows besides the items that are its keys.
        if with_stats && let Some(machine) = machine {
            by_kind.clear();
            Meter::over(Phase::Reading, state_bytes, observer, |progress| {
                (machine.rows)(&source, &mut |key, value, at| {
                    add_to_kind(&mut by_kind, key.as_bytes(), value.len() as u64);
                    if (machine.name_in_key)(key).is_none() {
                        // The last part names one run, and would give each row a prefix of its own.
                        let shared = key.trim_end_matches(|it| it != ':');
                        tally.add_to_prefixes(shared.as_bytes(), counted(value.len() as u64));
                    }
                    progress(at)
                })
            })??;
        }
        if (with_stats || !has_keys)
            && let Some(records) = self.reader.records
        {
            let (kinds, _) =
                Meter::over(Phase::Reading, state_bytes, observer, |it| records.sums(file, it))??;
            by_kind =
                kinds.into_iter().map(|it| Share::exact(it.name, it.count, it.bytes)).collect();
        }
        by_kind.sort_by_key(|share| (std::cmp::Reverse(share.bytes), share.name.clone()));
        if with_stats {
            let rest = by_kind.iter().fold(state_bytes, |rest, it| rest.saturating_sub(it.bytes));
            let history = if state.revisions().is_some() { "old revisions, " } else { "" };
            by_kind.push(Share::exact(format!("({history}structure and free space)"), 0, rest));
        }
        let newest = self.own.states.iter().max_by_key(|it| it.index);
        let is_snapshot = match newest.and_then(|it| it.files.as_ref()).map(|it| &it.kind) {
            Some(Kind::Archive(_)) => true,
            Some(Kind::SavedStore(store)) => store.has_checksum(),
            _ => file.path.ends_with(STATE),
        };
        let is_alike = |it: &crate::store::servers::Facts| {
            it.operation.keys.is_some_and(|it| std::ptr::eq(it, self.reader))
        };
        let share = |Row { name, sums, is_exact }| Share {
            name,
            count: sums.writes,
            bytes: sums.bytes,
            exact: is_exact,
        };
        let described = LoneState {
            server: names(&listed(is_alike), "or"),
            kind: if is_snapshot { "snapshot" } else { "store" },
            index: Some(state.index).filter(|index| index.0 > 0),
            term: state.term,
            revision: state.revision,
            members: newest.map(|it| it.members.clone()).unwrap_or_default(),
            state_bytes,
            keys: has_keys.then_some(keys),
            value_bytes: has_keys.then_some(value_bytes),
            by_kind,
            by_prefix: tally.prefixes.heaviest().map(share).collect(),
            by_key: tally.keys.heaviest().map(share).collect(),
            notes: state.notes.clone(),
        };
        Ok((described, self.findings(&state.doubts)))
    }

    /// Without a log, only damage makes keys uncertain.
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
        let (wanted, reader) = (query.wanted().unwrap_or(Wanted::Prefix("")), self.reader);
        self.request.selection = match wanted {
            _ if reader.alias.is_some() => Selection::Prefix(Vec::new()),
            Wanted::Key(key) => Selection::Key(key.into()),
            Wanted::Prefix(prefix) => Selection::Prefix(prefix.into()),
        };
        let (state, mut left) = (self.read(observer)?, query.limit.unwrap_or(u64::MAX));
        let text = query.filter.text.as_deref().map(memchr::memmem::Finder::new);
        let has_text = |parts: &[&[u8]]| {
            text.as_ref().is_none_or(|it| parts.iter().any(|part| it.find(part).is_some()))
        };
        let mut show = |key: &[u8], size_bytes, data: Value, bytes: Option<&[u8]>| {
            let Some(rest) = left.checked_sub(1) else { return ControlFlow::Break(()) };
            left = rest;
            let (snapshot, key) =
                (self.own.name.to_string_lossy().into_owned(), readable::text(key));
            let (index, term) = (state.index, state.term.unwrap_or_default());
            let line = SnapshotLine {
                snapshot,
                index,
                term,
                kind: "snapshot",
                key,
                size_bytes,
                data,
                sha256: None,
            };
            visit(&line.shown_as(query.payload, bytes), bytes)
        };
        match (reader.content, reader.records.zip(self.state_file())) {
            (Content::Kinds(_), Some((records, file))) => {
                let size_bytes = file.fs.metadata(&file.path).map_or(0, |found| found.size_bytes);
                let mut has_left = false;
                let searched = Meter::over(Phase::Reading, size_bytes, observer, |progress| {
                    records.search(file, wanted, progress, &mut |name, bytes, fields| {
                        has_left = has_text(&[fields.to_string().as_bytes()])
                            && show(name, bytes, fields, None).is_break();
                        if has_left { Err(StoreError::Stopped) } else { Ok(()) }
                    })
                })?;
                if !has_left {
                    searched?;
                }
            }
            (content, _) => state.each(observer, &mut |key, record| {
                let alias = reader.alias.and_then(|alias| alias(key));
                if !wanted.contains(key) && !alias.is_some_and(|it| wanted.contains(it)) {
                    return Ok(ControlFlow::Continue(()));
                }
                let value =
                    (content == Content::Values).then(|| state.value(record)).transpose()?;
                if !has_text(&[key, value.as_deref().unwrap_or_default()]) {
                    return Ok(ControlFlow::Continue(()));
                }
                let data = value.as_deref().map(readable::text).into();
                Ok(show(key, record.size_bytes, data, value.as_deref()))
            })?,
        }
        Ok((self.findings(&state.doubts), state.revisions().cloned()))
    }
}
