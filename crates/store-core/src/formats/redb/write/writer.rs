//! Writes rows through the two versions of the redb crate that raftlog uses.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::io;
use std::ops::Bound;
use std::sync::Arc;

use crate::api::RedbFormat;
use crate::formats::redb::write::backend::{Backend, SharedFile};
use crate::formats::redb::write::table::KeyOrder;
use crate::formats::redb::write::{RowEnds, TableRows, TargetTable, Transaction};

/// Memory for cached pages. redb's default is 1 GiB.
const CACHE_BYTES: usize = 16 << 20;

/// A database that is open for writing. Dropping it closes it.
pub trait Writer: Send {
    fn write(&mut self, batch: &Transaction) -> io::Result<()>;
    /// Deletes these tables, whatever their types.
    fn delete(&mut self, tables: &[String]) -> io::Result<()>;
    /// Gives unused pages back to the file system, unless a savepoint of the program needs them.
    fn shrink(&mut self) -> io::Result<()>;
}

/// Opens the database in `file` with the redb crate for `format`. An empty file becomes an empty
/// database of that format.
#[cfg(feature = "redb")]
pub fn create_database(format: RedbFormat, file: Arc<SharedFile>) -> io::Result<Box<dyn Writer>> {
    let backend = Backend(file);
    Ok(match format {
        RedbFormat::V3 => {
            let mut builder = redb::Database::builder();
            let database = builder.set_cache_size(CACHE_BYTES).create_with_backend(backend);
            Box::new(database.map_err(version_3::failed)?)
        }
        RedbFormat::V2 | RedbFormat::V3OfRedb2 => {
            let mut builder = redb2::Database::builder();
            builder.create_with_file_format_v3(format == RedbFormat::V3OfRedb2);
            let database = builder.set_cache_size(CACHE_BYTES).create_with_backend(backend);
            Box::new(database.map_err(version_2::failed)?)
        }
    })
}

#[cfg(not(feature = "redb"))]
pub fn create_database(_: RedbFormat, _: Arc<SharedFile>) -> io::Result<Box<dyn Writer>> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "this application was built without redb"))
}

thread_local! {
    /// The table that is being written. redb asks for types through functions without arguments, so
    /// the types cannot be passed in.
    static OPEN_TABLE: RefCell<Option<TargetTable>> = const { RefCell::new(None) };
    /// The key that is being inserted into a table with [`KeyOrder::Arrival`].
    static NEWEST_KEY: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Reads a fact about the type of the open table's keys (`KEY`) or values.
fn of_type<T: Default>(part: usize, read: impl Fn(&(String, Option<usize>)) -> T) -> T {
    OPEN_TABLE.with_borrow(|table| {
        table.as_ref().and_then(|it| it.types.get(part)).map(read).unwrap_or_default()
    })
}

fn compare(one: &[u8], other: &[u8], is_redb_2: bool) -> Ordering {
    OPEN_TABLE.with_borrow(|table| {
        let order = table.as_ref().map_or(&KeyOrder::Arrival, |table| &table.order);
        NEWEST_KEY.with_borrow(|newest| order.compare([one, other, newest], is_redb_2))
    })
}

/// Indexes into [`TargetTable::types`].
const KEY: usize = 0;
const VALUE: usize = 1;

/// A key (`PART` is `KEY`) or a value (`VALUE`) as the bytes that redb stores for it.
///
/// redb's tree code is compiled once for each pair of key and value types. With a separate pair for
/// each kind of table, those copies would make up a third of this crate's code. All rows are
/// therefore written as bytes, and `OPEN_TABLE` supplies the key order and the type names.
#[derive(Debug)]
struct Stored<const PART: usize>;

/// Implements [`Writer`] for one version of the redb crate. `$mode` holds the arguments of its
/// `compact`. The last argument is code that appends
/// `rows` to `table`. It runs only if all keys in the table are lower than those of `rows`. Rows
/// that this code does not consume are inserted by key.
macro_rules! version {
    ($module:ident, $redb:ident, $is_redb_2:literal, ($($mode:expr)?), |$table:ident, $rows:ident| $append:expr) => {
        mod $module {
            use super::*;

            pub(super) fn failed(error: impl Into<$redb::Error>) -> io::Error {
                match error.into() {
                    $redb::Error::Io(error) => error,
                    other => io::Error::other(other),
                }
            }

            impl<const PART: usize> $redb::Value for Stored<PART> {
                type SelfType<'a> = &'a [u8];
                type AsBytes<'a> = &'a [u8];

                fn fixed_width() -> Option<usize> {
                    of_type(PART, |(_, width)| *width)
                }

                fn from_bytes<'a>(data: &'a [u8]) -> &'a [u8]
                where
                    Self: 'a,
                {
                    data
                }

                fn as_bytes<'a, 'b: 'a>(value: &'a Self::SelfType<'b>) -> &'a [u8]
                where
                    Self: 'b,
                {
                    value
                }

                fn type_name() -> $redb::TypeName {
                    $redb::TypeName::new(&of_type(PART, |(name, _)| name.clone()))
                }
            }

            impl $redb::Key for Stored<KEY> {
                fn compare(one: &[u8], other: &[u8]) -> Ordering {
                    compare(one, other, $is_redb_2)
                }
            }

            impl Writer for $redb::Database {
                fn write(&mut self, batch: &Transaction) -> io::Result<()> {
                    let transaction = self.begin_write().map_err(failed)?;
                    let mut start = RowEnds::default();
                    for TableRows { table, rows } in &batch.tables {
                        let TargetTable { name, order, value, is_appended, .. } = table;
                        OPEN_TABLE.set(Some(table.clone()));
                        let definition =
                            $redb::TableDefinition::<Stored<KEY>, Stored<VALUE>>::new(name);
                        let mut $table = transaction.open_table(definition).map_err(failed)?;
                        let mut $rows = rows.iter().map(|end| {
                            let key = batch.keys.get(start.key..end.key).unwrap_or_default();
                            let bytes = batch.values.get(start.value..end.value).unwrap_or_default();
                            start = *end;
                            if matches!(order, KeyOrder::Arrival) {
                                NEWEST_KEY.with_borrow_mut(|newest| key.clone_into(newest));
                            }
                            Ok::<_, io::Error>((key, value.encode(bytes)?))
                        });
                        if *is_appended {
                            $append
                        }
                        for row in $rows.by_ref() {
                            let (key, value) = row?;
                            $table.insert(key, &*value).map_err(failed)?;
                        }
                    }
                    transaction.commit().map_err(failed)
                }

                fn delete(&mut self, tables: &[String]) -> io::Result<()> {
                    let transaction = self.begin_write().map_err(failed)?;
                    for name in tables {
                        let table = $redb::TableDefinition::<Stored<KEY>, Stored<VALUE>>::new(name);
                        transaction.delete_table(table).map_err(failed)?;
                    }
                    transaction.commit().map_err(failed)
                }

                fn shrink(&mut self) -> io::Result<()> {
                    let transaction = self.begin_write().map_err(failed)?;
                    let has_savepoint =
                        transaction.list_persistent_savepoints().map_err(failed)?.next().is_some();
                    transaction.abort().map_err(failed)?;
                    if !has_savepoint {
                        self.compact($($mode)?).map_err(failed)?;
                    }
                    Ok(())
                }
            }
        }
    };
}

// redb 2 cannot append, so all rows are inserted by key.
#[cfg(feature = "redb")]
version!(version_2, redb2, true, (), |table, rows| {});
#[cfg(feature = "redb")]
version!(version_3, redb, false, (redb::CompactionMode::Balanced), |table, rows| {
    // Appending at the end fills the pages. Inserting by key would leave them half empty.
    let mut cursor = table.upper_bound_mut(Bound::<&[u8]>::Unbounded).map_err(failed)?;
    for row in rows.by_ref() {
        let (key, value) = row?;
        cursor.insert_before(key, &*value).map_err(failed)?;
    }
    cursor.close().map_err(failed)?;
});
