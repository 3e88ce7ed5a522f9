//! Finds the groups that share tables. Their keys begin with the number of the group, so the keys have
//! to be read. For groups that have their own tables, see `group_tables`.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::visit_rows;
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::page_reader::{Pages, Walk};
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::tables::CONF_PAGE_NAME;
use raftlog_model::GroupId;

/// Maximum number of groups that are read from table keys. A file with more is refused.
pub const GROUPS_MAX: usize = 1 << 20;

/// Finds the groups that share tables, by reading the keys of these tables once. `buffer` and its
/// clones share a limit on how much is read.
pub fn split_groups(
    pages: &Pages,
    assigned: &mut AssignedTables,
    buffer: &PageBuffer,
) -> Result<(), StoreError> {
    let mut numbers = BTreeSet::new();
    if let Some((_, log)) = assigned.logs().next()
        && log.key == KeyForm::Pair
    {
        let walk = log.walk(pages).with_buffer(buffer.clone());
        add_group_numbers(pages, &mut numbers, walk, |key| log.key.group(key))?;
    }
    // Until the split, the shared record tables belong to the unnamed group.
    let unnamed = assigned.groups.get(&GroupId::Unnamed);
    for (records, table) in unnamed.iter().flat_map(|tables| &tables.record_tables) {
        let by_redb_2 = table.is_of_redb_2();
        let number = |key: &[u8]| records.key.split_group(key, by_redb_2).map(|(number, _)| number);
        let walk = table.walk(pages, CONF_PAGE_NAME).with_buffer(buffer.clone());
        add_group_numbers(pages, &mut numbers, walk, number)?;
    }
    // A group with its own log table may have no row in the shared record tables yet.
    if assigned.layout.logs.key != KeyForm::Pair {
        numbers
            .extend(assigned.groups.keys().filter_map(|group| group.name()?.parse::<u64>().ok()));
    }
    assigned.split_groups(&numbers);
    Ok(())
}

/// Adds the group numbers in the keys of a table. `number` reads the group number in a key.
fn add_group_numbers(
    pages: &Pages,
    numbers: &mut BTreeSet<u64>,
    walk: Walk<'_>,
    number: impl Fn(&[u8]) -> Option<u64>,
) -> Result<(), StoreError> {
    visit_rows(walk, |leaf, row| {
        numbers.extend(number(leaf.key(row)));
        if numbers.len() > GROUPS_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    // Fail rather than stop early, or a copy of the store would silently lose groups.
    if numbers.len() > GROUPS_MAX { Err(too_many_groups(pages)) } else { Ok(()) }
}

pub fn too_many_groups(pages: &Pages) -> StoreError {
    StoreError::Unsupported {
        path: pages.path().to_path_buf(),
        what: format!(
            "the keys of its tables refer to more than {GROUPS_MAX} groups, which is the maximum \
             that raftlog reads"
        ),
        next_step: "read it with the application that wrote it; it can still be backed up"
            .to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::formats::redb::commit::choose_commit;
    use crate::formats::redb::format::{HEADER_BYTES, Header};
    use crate::formats::redb::tables::read_tables;
    use raftlog_vfs::os::OsFs;
    use raftlog_vfs::{OpenMode, Vfs};

    /// Writing a file with `GROUPS_MAX` groups takes half a minute, so the test fills the set of
    /// group numbers in advance instead.
    #[test]
    fn one_group_more_than_the_limit_is_refused() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/dkron/raft.redb");
        let file = OsFs.open(&path, OpenMode::Read).expect("opened");
        let (mut bytes, size_bytes) = ([0; HEADER_BYTES], file.size().expect("a size"));
        file.read_at(0, &mut bytes).expect("read");
        let header = Header::read(&bytes).expect("a header");
        let pages = Pages::of_file(file, path.into(), size_bytes, header.geometry);
        let commit = choose_commit(&header, &pages).expect("a commit").commit;
        let (tables, _) = read_tables(&pages, commit.user).expect("tables");
        let mut numbers: BTreeSet<u64> = (1..GROUPS_MAX as u64).collect();
        let mut add = |number| {
            let walk = tables[0].walk(&pages, CONF_PAGE_NAME);
            add_group_numbers(&pages, &mut numbers, walk, |_| Some(number))
        };
        add(0).expect("as many as the limit");
        assert!(matches!(add(u64::MAX), Err(StoreError::Unsupported { .. })));
    }
}
