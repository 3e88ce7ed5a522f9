//! A layout leaves rows undecoded. Commands that need their contents therefore read a file in its named
//! encoding, if it has one and that agrees with the layout.

use crate::api::{RedbSchema, Store, StoreError};
use crate::codec::{ValueCodec, stable_value};
use crate::formats::redb::described::layout::LogLayout;
use crate::formats::redb::described::reading::Given;
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::schemas;
use raftlog_model::{ByteOrder, GroupId, IndexRange, LogState, StableMap};

impl LogLayout {
    /// `schema` for a caller that wants decoded entries. A layout in it is checked against the file,
    /// and reads the file unless a named encoding finds the same log.
    pub fn preferring_named(schema: RedbSchema) -> RedbSchema {
        let Some(given) = Given::in_schema(&schema) else { return schema };
        RedbSchema {
            layout: RedbSchema::from(Given { is_optional: true, ..given }).layout,
            ..schema
        }
    }
}

impl RecordedLayout {
    /// The records in `stable` as the keys of hashicorp/raft. `None` unless the layout has that codec
    /// and one table for all records.
    pub fn keys_of_hashicorp(&self, stable: &StableMap) -> Option<StableMap> {
        if self.layout.codec()? != ValueCodec::RaftLog {
            return None;
        }
        let mut keys = StableMap::new();
        for (stable_key, value) in stable {
            let table = &self.layout.records.first()?.table;
            let key = stable_key.strip_prefix(table.as_bytes())?.strip_prefix(b"/")?;
            // A key with a placeholder is a pattern, and not the key that the application uses.
            if key.contains(&b'{') {
                return None;
            }
            keys.insert(key.to_vec(), stable_value(key, value.bytes.clone(), ByteOrder::Big));
        }
        Some(keys)
    }
}

/// The options without the layout in `given`, if it is optional and a named encoding agrees with it.
pub fn without_optional_layout(
    given: &RedbSchema,
    open: impl Fn(&RedbSchema) -> Result<Box<dyn Store>, StoreError>,
) -> Option<RedbSchema> {
    let layout = Given::in_schema(given).filter(|given| given.is_optional)?.layout;
    let plain = given.without_schema();
    let described = open(given).ok()?;
    let named = open(&plain).ok()?;
    let groups = described.groups().ok()?;
    let codec = schemas::named(named.profile().schema)?.codec;
    let agrees = layout.codec().is_none_or(|own| own == codec)
        && described.unread().doubts().next().is_none()
        && named.groups().ok()? == groups
        && groups.iter().all(|group| confirms(&*described, &*named, group) == Some(true));
    agrees.then_some(plain)
}

/// Whether `named` has each value that the layout reads in `described`.
pub(super) fn confirms(described: &dyn Store, named: &dyn Store, group: &GroupId) -> Option<bool> {
    fn is_in<T: PartialEq>(own: Option<T>, other: Option<T>) -> bool {
        own.is_none() || own == other
    }
    let own = described.state(group).ok()?;
    let other = named.state(group).ok()?;
    let last_term = |store: &dyn Store| {
        let mut heads = store.heads(group, IndexRange::single(own.bounds?.last())).ok()?;
        let term = heads.next()?.ok()?.head.term;
        store.profile().holds.terms.then_some(term)
    };
    let vote = |state: &LogState| state.hard.vote.clone()?.candidate;
    Some(
        own.bounds == other.bounds
            && is_in(last_term(described), last_term(named))
            && is_in(own.hard.term, other.hard.term)
            && is_in(vote(&own), vote(&other))
            && is_in(own.hard.commit.filter(|commit| commit.0 > 0), other.hard.commit)
            && is_in(own.compacted, other.compacted.or(other.snapshot_id())),
    )
}
