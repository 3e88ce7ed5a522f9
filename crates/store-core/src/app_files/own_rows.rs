//! The rows that an application has besides its log: in the redb file of that log, or in the file that a
//! conversion has split off. Both forms of one node give the same answers.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::old_state::if_readable;
use super::state::{compare_applied, states_of};
use crate::api::{Format, Store, StoreError};
use crate::formats::redb::described::own_records::{state_with_own_records, table_digests};
use crate::formats::redb::other_tables::{
    Progress, RedbFile, Split, add_ids_of_file, add_ids_of_state, application_keys,
    lacks_split_tables,
};
use raftlog_vfs::Fs;

/// A log, and the redb file with the other rows of its application.
pub struct OwnRows<'r> {
    /// The file system of both.
    pub fs: &'r Arc<dyn Fs>,
    /// The log.
    pub log: &'r dyn Store,
    /// `None` for a FastLog from which nothing was split off.
    pub file: Option<PathBuf>,
}

impl OwnRows<'_> {
    /// The name of a key such as `node_id` that both have, but with no value in common.
    ///
    /// # Errors
    /// `Io`.
    pub fn differing_id(&self, other: &OwnRows<'_>) -> Result<Option<String>, StoreError> {
        let other_ids = other.ids()?;
        for (name, values) in self.ids()? {
            if other_ids.get(&name).is_some_and(|others| others.is_disjoint(&values)) {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// Whether a table with rows is missing in `other`, or differs there. That is no loss if this state is
    /// damaged, has applied fewer entries, or is another store altogether.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn are_lost_in(
        &self,
        other: &OwnRows<'_>,
        progress: &mut Progress<'_>,
    ) -> Result<bool, StoreError> {
        if self.log.format() == Format::Redb && self.log.other_contents().is_empty() {
            return Ok(false);
        }
        let Some(file) = self.open()? else { return Ok(false) };
        let Some(other_file) = other.open()? else { return Ok(false) };
        let groups = states_of(self.log);
        let is_other_store =
            groups.iter().take(1).any(|(_, group)| lacks_split_tables(&file, group));
        let applied = if_readable(compare_applied(&file, &other_file, &groups))?.flatten();
        if is_other_store || applied == Some(Ordering::Less) {
            return Ok(false);
        }
        let Some(own) = self.digests(progress)? else { return Ok(false) };
        let Some(others) = other.digests(progress)? else { return Ok(false) };
        Ok(own.iter().any(|(table, digest)| others.get(table) != Some(digest)))
    }

    /// The tables with a row that `other` lacks, or has with another value. `None` if either file is missing or
    /// damaged.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn tables_replaced_by(
        &self,
        other: &OwnRows<'_>,
        progress: &mut Progress<'_>,
    ) -> Result<Option<Vec<String>>, StoreError> {
        if self.log.format() == Format::Redb && self.log.other_contents().is_empty() {
            return Ok(None);
        }
        let Some((file, other_file)) = self.open()?.zip(other.open()?) else { return Ok(None) };
        let Some(own) = self.digests(progress)? else { return Ok(None) };
        let Some(others) = other.digests(progress)? else { return Ok(None) };
        let mut tables = Vec::new();
        for (table, digest) in own {
            if others.get(&table) != Some(&digest) && !has_all_rows(&other_file, &file, &table)? {
                tables.push(table);
            }
        }
        Ok(Some(tables))
    }

    /// The application's keys in this log that `other` lacks, or has with another value.
    pub fn keys_replaced_by(&self, other: &OwnRows<'_>) -> Vec<String> {
        // A conversion may have moved a key to that file, where it is a row of its table.
        let may_have_moved = other.log.format() == Format::FastLog && other.file.is_some();
        let mut names = BTreeSet::new();
        for (group, state) in states_of(self.log) {
            let new = other.log.state(&group).unwrap_or_default();
            for key in application_keys(&state) {
                let value = state.stable.get(key).map(|value| &value.bytes);
                let is_replaced = match new.stable.get(key) {
                    Some(new) => Some(&new.bytes) != value,
                    None => !may_have_moved,
                };
                if is_replaced {
                    names.insert(key.escape_ascii().to_string());
                }
            }
        }
        Vec::from_iter(names)
    }

    /// Whether either log has the application's own records, whose keys are rows like any other.
    pub fn involve_own_records(&self, other: &OwnRows<'_>) -> bool {
        [self, other].iter().any(|rows| state_with_own_records(rows.log).is_some())
    }

    /// Whether `other` may lack a row that is not an entry, the records of the log included. The rows of a
    /// state file that is damaged or missing are lost already, so only the keys of its log count.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn differ_from(
        &self,
        other: &OwnRows<'_>,
        progress: &mut Progress<'_>,
    ) -> Result<bool, StoreError> {
        let Some(own) = self.readable_digests(progress)? else { return Ok(true) };
        let Some(others) = other.readable_digests(progress)? else { return Ok(true) };
        Ok(own.iter().any(|(table, digest)| others.get(table).unwrap_or(&0) != digest))
    }

    /// See [`table_digests`]. `None` if the records of the log cannot be read.
    fn readable_digests(
        &self,
        progress: &mut Progress<'_>,
    ) -> Result<Option<BTreeMap<String, u128>>, StoreError> {
        if let Some(file) = self.open()?
            && let Some(digests) = if_readable(table_digests(self.log, Some(&file), progress))?
        {
            return Ok(digests);
        }
        if self.log.format() == Format::Redb {
            return Ok(None);
        }
        table_digests(self.log, None, progress)
    }

    fn open(&self) -> Result<Option<RedbFile>, StoreError> {
        let Some(path) = &self.file else { return Ok(None) };
        if_readable(RedbFile::open(self.fs.as_ref(), path))
    }

    /// The values of each key that has the name of an id. Each group may have its own.
    fn ids(&self) -> Result<BTreeMap<String, BTreeSet<Vec<u8>>>, StoreError> {
        let mut ids = BTreeMap::new();
        for (_, state) in states_of(self.log) {
            add_ids_of_state(&state, &mut ids);
        }
        if let Some(file) = self.open()? {
            if_readable(add_ids_of_file(&file, &mut ids))?;
        }
        Ok(ids)
    }

    /// See [`Split::digests`]. `None` if the file is damaged.
    fn digests(
        &self,
        progress: &mut Progress<'_>,
    ) -> Result<Option<BTreeMap<String, u128>>, StoreError> {
        let Some(path) = &self.file else { return Ok(None) };
        let split = if self.log.format() == Format::Redb {
            Split::read(self.fs, self.log, progress)
        } else {
            Split::of_whole_file(self.fs, path, progress)
        };
        if_readable(split.and_then(|split| split.digests(progress)))
    }
}

/// Whether `whole` has every row that `part` has in the table `name`. Both visit them in the order of their keys.
fn has_all_rows(whole: &RedbFile, part: &RedbFile, name: &str) -> Result<bool, StoreError> {
    let Some((all, own)) = whole.table(name).zip(part.table(name)) else { return Ok(false) };
    if own.definition.is_multimap || own.definition.rows >= all.definition.rows {
        return Ok(false);
    }
    let digest = |key: &[u8], value: &[u8]| xxh3_64_with_seed(value, xxh3_64(key));
    let mut wanted = VecDeque::new();
    part.rows(own, &mut |key, value| {
        wanted.push_back(digest(key, value));
        Ok(())
    })?;
    whole.rows(all, &mut |key, value| {
        wanted.pop_front_if(|next| *next == digest(key, value));
        Ok(())
    })?;
    Ok(wanted.is_empty())
}
