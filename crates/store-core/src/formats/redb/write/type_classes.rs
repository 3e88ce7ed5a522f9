//! Changes the recorded types in a finished file so that older redb releases can open it.
//!
//! redb records a class before the name of each key and value type. The class is a number that says
//! what kind of type it is. Since 4.2, redb uses new classes for `Vec<u8>`, arrays and tuples, and
//! older releases reject those classes. Newer releases still accept the old classes. The program
//! that opens the file may use any release, so this module writes the old classes into the closed
//! file. That modifies leaves of the table tree (the table list), so the checksums of those leaves,
//! their ancestors and the commit slots are updated too.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use crate::api::RedbFormat;
use crate::containers::btree::DEPTH_MAX;
use crate::formats::redb::format::{
    BRANCH_SUMS_AT, Child, HEADER_BYTES, Header, ORDER_MAX, Root, SLOT_BYTES, SLOTS_AT, SUM_BYTES,
    Slot, TableDefinition, checksum,
};
use crate::formats::redb::page::{Node, check_page};
use crate::formats::redb::tables::TABLE_TREE;
use raftlog_model::SharedBytes;
use raftlog_vfs::{VfsFile, read_exact_at};

/// Changes the types of the tables in a closed file to the classes that `release` records. Tables
/// whose names are in `foreign` were not written by raftlog, and keep their types. Those in `exact` get the
/// classes that they had in their source.
///
/// # Errors
/// Fails on an I/O error, or if a page differs from what was written.
pub fn use_older_types(
    file: &dyn VfsFile,
    release: RedbFormat,
    (foreign, exact): (&BTreeSet<String>, &BTreeMap<String, [u8; 2]>),
) -> io::Result<()> {
    let mut bytes = [0; HEADER_BYTES];
    read_exact_at(file, 0, &mut bytes)?;
    let header = Header::read(&bytes).ok_or(io::ErrorKind::InvalidData)?;
    let (primary, _) = header.primary_and_other();
    let Some(Root { child, .. }) = primary.user else { return Ok(()) };
    let format = if release.is_of_redb_2() { RedbFormat::V2 } else { RedbFormat::V3 }.number();
    let rewriter = TypeRewriter { file, header, format, foreign, exact };
    let root_depth = 0;
    let checksum = rewriter.rewrite_page(child, root_depth)?;
    if checksum == child.checksum {
        return Ok(());
    }
    // Both commits of a closed file have the same tables, so both get the new checksum.
    let has_same_tables = |slot: &Slot| slot.has_valid_checksum() && slot.user == primary.user;
    for (at, _) in SLOTS_AT.into_iter().zip(&header.slots).filter(|(_, slot)| has_same_tables(slot))
    {
        let slot = bytes.get_mut(at..at + SLOT_BYTES).ok_or(io::ErrorKind::InvalidData)?;
        Slot::set_user_checksum(slot, checksum).ok_or(io::ErrorKind::InvalidData)?;
        file.write_at(at as u64, slot)?;
    }
    Ok(())
}

struct TypeRewriter<'f> {
    file: &'f dyn VfsFile,
    header: Header,
    format: u8,
    foreign: &'f BTreeSet<String>,
    exact: &'f BTreeMap<String, [u8; 2]>,
}

impl TypeRewriter<'_> {
    /// Changes the classes in a page of the table tree and in the pages below it. Returns the new
    /// checksum of the page.
    fn rewrite_page(&self, child: Child, depth: usize) -> io::Result<u128> {
        let Child { page, checksum: before } = child;
        if depth >= DEPTH_MAX || page.order() > ORDER_MAX {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let offset = self.header.geometry.offset_bytes(page);
        let size = usize::try_from(page.size_bytes()).map_err(io::Error::other)?;
        let mut bytes = vec![0; size];
        read_exact_at(self.file, offset, &mut bytes)?;
        let node = check_page(SharedBytes::from(bytes.clone()), offset, child, &TABLE_TREE);
        let used = match node.map_err(|kind| io::Error::other(kind.to_string()))? {
            Node::Leaf(leaf) => {
                for row in 0..leaf.row_count() {
                    let name = str::from_utf8(leaf.key(row)).unwrap_or_default();
                    if self.foreign.contains(name) {
                        continue;
                    }
                    let range = leaf.value_range(row).unwrap_or_default();
                    let definition = bytes.get_mut(range).unwrap_or_default();
                    TableDefinition::set_classes(
                        definition,
                        self.exact.get(name).copied(),
                        self.format,
                    )
                    .map_err(io::Error::other)?;
                }
                leaf.used_bytes()
            }
            Node::Branch(branch) => {
                for (n, child) in (0..).map_while(|n| Some((n, branch.child(n)?))) {
                    let sum = self.rewrite_page(child, depth + 1)?;
                    let at = BRANCH_SUMS_AT + SUM_BYTES * n;
                    let place = bytes.get_mut(at..at + SUM_BYTES);
                    place.ok_or(io::ErrorKind::InvalidData)?.copy_from_slice(&sum.to_le_bytes());
                }
                branch.used_bytes()
            }
        };
        let used = usize::try_from(used).map_err(io::Error::other)?;
        let after = checksum(bytes.get(..used).unwrap_or_default());
        if after != before {
            self.file.write_at(offset, &bytes)?;
        }
        Ok(after)
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use crate::api::Level;
    use crate::formats::redb::commit::choose_commit;
    use crate::formats::redb::page_reader::Pages;
    use crate::formats::redb::schema::TableRoles;
    use crate::formats::redb::survey::{ReadPage, survey};
    use crate::formats::redb::tables::{Table, read_tables};
    use crate::formats::redb::write::backend::{Backend, SharedFile};
    use raftlog_vfs::sim::{Profile, SimFs};
    use raftlog_vfs::{OpenMode, Vfs};

    const PATH: &str = "/types.redb";

    /// Writes enough tables of each type for a table tree of several pages.
    fn write(file: Arc<SharedFile>) {
        let database = redb::Database::builder().create_with_backend(Backend(file)).unwrap();
        let transaction = database.begin_write().unwrap();
        macro_rules! row {
            ($name:expr, $key_type:ty => $value_type:ty, $key:expr, $value:expr) => {{
                let name: String = $name;
                let definition = redb::TableDefinition::<$key_type, $value_type>::new(&name);
                transaction.open_table(definition).unwrap().insert($key, $value).unwrap();
            }};
        }
        for n in 0..200 {
            row!(format!("vec-{n}"), u64 => Vec<u8>, 1, vec![7; 9]);
            row!(format!("array-{n}"), &[u8; 8] => &[u8], &[1; 8], &[7; 9][..]);
            row!(format!("pair-{n}"), (u64, u64) => &str, (1, 2), "value");
            row!(format!("text-{n}"), (u64, &str) => (u64, u64), (1, "key"), (3, 4));
        }
        transaction.commit().unwrap();
    }

    fn tables(fs: &SimFs) -> (Header, Vec<Table>) {
        let file = fs.open(Path::new(PATH), OpenMode::Read).unwrap();
        let mut bytes = [0; HEADER_BYTES];
        read_exact_at(file.as_ref(), 0, &mut bytes).unwrap();
        let (header, size) = (Header::read(&bytes).unwrap(), file.size().unwrap());
        let pages = Pages::of_file(file, Arc::from(Path::new(PATH)), size, header.geometry);
        let chosen = choose_commit(&header, &pages).unwrap();
        assert_eq!(chosen.faults, []);
        let keep_going = &mut |_: ReadPage<'_>| ControlFlow::Continue(());
        let roles = TableRoles::default();
        let found = survey(&pages, &chosen.commit, &roles, Level::Full, keep_going);
        let found = found.unwrap().unwrap();
        assert_eq!((found.faults, found.damaged), (Vec::new(), false));
        (header, read_tables(&pages, chosen.commit.user).unwrap().0)
    }

    fn shared(fs: &SimFs, mode: OpenMode) -> Arc<SharedFile> {
        Arc::new(SharedFile::new(fs.open(Path::new(PATH), mode).unwrap()))
    }

    #[test]
    fn types_get_the_classes_that_older_redbs_know_and_both_commits_verify() {
        let fs = SimFs::new(Profile::StrictPosix);
        write(shared(&fs, OpenMode::CreateNew));
        let (_, before) = tables(&fs);
        // Class 4 is new in redb 4.2.
        assert!(before.iter().any(|table| table.definition.key_type.class == 4));
        let file = shared(&fs, OpenMode::ReadWrite);
        use_older_types(file.file(), RedbFormat::V3, (&BTreeSet::new(), &BTreeMap::new())).unwrap();
        let (header, after) = tables(&fs);
        assert_eq!(after.len(), 800);
        for (before, after) in before.iter().zip(&after) {
            let classes = |table: &Table| {
                let definition = &table.definition;
                (definition.key_type.class, definition.value_type.class)
            };
            // Class 3 is a tuple without a fixed width, and class 1 is any other built-in type.
            let key = if after.name.starts_with("text") { 3 } else { 1 };
            assert_eq!(classes(after), (key, 1), "{}", after.describe());
            assert_eq!((&after.name, after.describe()), (&before.name, before.describe()));
            assert_eq!(after.root(), before.root());
        }
        assert!(header.slots.iter().all(Slot::has_valid_checksum));
        assert_eq!(header.slots[0].user, header.slots[1].user);
        let mut database =
            redb::Database::builder().create_with_backend(Backend(Arc::clone(&file))).unwrap();
        assert!(database.check_integrity().unwrap());
        drop(database);
        // A file without new classes does not change.
        let bytes = || {
            let mut bytes = vec![0; usize::try_from(file.file().size().unwrap()).unwrap()];
            read_exact_at(file.file(), 0, &mut bytes).unwrap();
            bytes
        };
        let before = bytes();
        use_older_types(file.file(), RedbFormat::V3, (&BTreeSet::new(), &BTreeMap::new())).unwrap();
        assert!(bytes() == before);
    }
}
