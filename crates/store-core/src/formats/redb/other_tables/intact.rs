//! Copies the rows of the state machine one by one, where a copy of the whole file will not do: into
//! another file format, out of a damaged file, or out of a table that also has rows of the log.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use xxhash_rust::xxh3::Xxh3;

use crate::api::{RedbFormat, StoreError};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::other_tables::Progress;
use crate::formats::redb::other_tables::file::{RedbFile, RowVisitor, add_row, report, tree_rows};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::TableTypes;
use crate::formats::redb::write::{RedbSink, TargetTable};
use raftlog_vfs::Fs;

/// Tells from its key whether a row belongs to the log.
type IsOfLog = Box<dyn Fn(&[u8]) -> bool + Send + Sync>;

/// A table whose rows are copied, apart from those of the log.
pub struct CopiedTable {
    pub table: Table,
    /// Its types in the target.
    types: TableTypes,
    is_of_log: IsOfLog,
    /// For some keys, the values that the target gets instead of the stored ones.
    new_values: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl CopiedTable {
    /// `is_split` says that the state machine gets a file of its own, and takes its records along.
    pub fn new(table: &Table, description: Option<&RecordedLayout>, is_split: bool) -> CopiedTable {
        match description {
            Some(description) => CopiedTable::without(table, description.has_row(table, is_split)),
            None => CopiedTable::without(table, |_| false),
        }
    }

    /// `table` without the rows whose keys `is_of_log` accepts.
    pub fn without(
        table: &Table,
        is_of_log: impl Fn(&[u8]) -> bool + Send + Sync + 'static,
    ) -> CopiedTable {
        CopiedTable {
            table: table.clone(),
            types: TableTypes::of(table),
            is_of_log: Box::new(is_of_log),
            new_values: BTreeMap::new(),
        }
    }

    /// All rows of `table`, some of them with `new_values`.
    pub(super) fn with_values(
        table: &Table,
        new_values: BTreeMap<Vec<u8>, Vec<u8>>,
    ) -> CopiedTable {
        CopiedTable { new_values, ..CopiedTable::without(table, |_| false) }
    }

    pub(super) fn leaves_out(&self, key: &[u8]) -> bool {
        (self.is_of_log)(key)
    }

    /// Visits the rows to copy, as the target stores them. `stored` is the table in the source or in
    /// the target.
    fn rows(
        &self,
        pages: &Pages,
        stored: &Table,
        visit: &mut RowVisitor<'_>,
    ) -> Result<(), StoreError> {
        let parsed = |types: &TableTypes| [types.key.parsed(), types.value.parsed()];
        let [key, value] = parsed(&TableTypes::of(stored));
        let ([own_key, _], [new_key, new_value]) =
            (parsed(&TableTypes::of(&self.table)), parsed(&self.types));
        let unconverted = || StoreError::Unsupported {
            path: pages.path().to_path_buf(),
            what: format!("a row of {} is not a valid value of its type", stored.describe()),
            next_step: "let the application convert its file".to_owned(),
        };
        let shape = stored.shape("a page of another table");
        tree_rows(
            (pages, PageBuffer::default()),
            shape,
            stored.root(),
            &mut |its_key, its_value| {
                if (self.is_of_log)(&key.converted(&own_key, its_key).ok_or_else(unconverted)?) {
                    return Ok(());
                }
                let row =
                    key.converted(&new_key, its_key).zip(value.converted(&new_value, its_value));
                row.ok_or_else(unconverted).and_then(|(key, value)| visit(&key, &value))
            },
        )
    }

    /// Visits the rows that the target must get from the source in `pages`.
    fn rows_for_target(&self, pages: &Pages, visit: &mut RowVisitor<'_>) -> Result<(), StoreError> {
        self.rows(pages, &self.table, &mut |key, value| {
            visit(key, self.new_values.get(key).map_or(value, Vec::as_slice))
        })
    }

    /// The number of rows to copy.
    pub fn count(&self, pages: &Pages) -> Result<u64, StoreError> {
        let mut count = 0;
        self.rows(pages, &self.table, &mut |_, _| {
            count += 1;
            Ok(())
        })?;
        Ok(count)
    }

    /// Creates the table in `sink`, before any row of the log.
    pub fn copy(
        &self,
        pages: &Pages,
        sink: &mut RedbSink,
        progress: &mut Progress<'_>,
    ) -> Result<(), StoreError> {
        let mut target = TargetTable::exact(self.table.name.clone(), &self.types);
        target.is_appended = true;
        sink.begin_table(&target);
        self.rows_for_target(pages, &mut |key, value| {
            report([key, value], progress)?;
            sink.add_row(&target, key, value)
        })
    }

    /// The digest that [`RedbFile::digest`] will give for the copy.
    pub(super) fn digest(
        &self,
        pages: &Pages,
        progress: &mut Progress<'_>,
    ) -> Result<u128, StoreError> {
        let mut digest = Xxh3::new();
        self.rows_for_target(pages, &mut |key, value| {
            add_row(&mut digest, [key, value], progress)
        })?;
        Ok(digest.digest128())
    }

    /// How the table differs in the `written` file, in one line.
    pub fn difference(
        &self,
        pages: &Pages,
        written: &RedbFile,
        progress: &mut Progress<'_>,
    ) -> Result<Option<String>, StoreError> {
        let found = written.table(&self.table.name).filter(|it| TableTypes::of(it) == self.types);
        let Some(found) = found else {
            return Ok(Some(format!("{} is missing", self.table.describe())));
        };
        let expected = self.digest(pages, progress)?;
        let mut actual = Xxh3::new();
        self.rows(&written.pages, found, &mut |key, value| {
            add_row(&mut actual, [key, value], progress)
        })?;
        let is_equal = expected == actual.digest128();
        Ok((!is_equal).then(|| format!("the rows of {}", self.table.describe())))
    }
}

/// What a file has besides its log, as far as it is sound and can be written row by row.
pub struct IntactTables {
    /// Each with the number of rows to copy.
    copied: Vec<(CopiedTable, u64)>,
    /// Names and row counts of the rest.
    pub left_out: Vec<(String, u64)>,
}

impl IntactTables {
    /// Checks the rows of `tables` that `description` does not name, for a target in the file's own
    /// format.
    pub fn beside(
        pages: &Pages,
        tables: &[Table],
        description: Option<&RecordedLayout>,
    ) -> Result<IntactTables, StoreError> {
        IntactTables::in_format(
            pages,
            tables,
            description,
            None,
            &mut |_| ControlFlow::Continue(()),
        )
    }

    /// Like [`IntactTables::beside`], for a target in `other_format`.
    pub fn in_format(
        pages: &Pages,
        tables: &[Table],
        description: Option<&RecordedLayout>,
        other_format: Option<RedbFormat>,
        progress: &mut Progress<'_>,
    ) -> Result<IntactTables, StoreError> {
        let (mut copied, mut left_out) = (Vec::new(), Vec::new());
        for table in tables {
            let mut one = CopiedTable::new(table, description, false);
            let is_of_log = description.is_some_and(|it| it.has_table(table));
            let types = match other_format {
                Some(format) => one.types.in_release(format.is_of_redb_2()),
                None => Some(one.types.clone()),
            };
            let types = types.filter(|_| table.is_proven && !table.definition.is_multimap);
            let mut sound_rows = 0;
            let count = &mut |key: &[u8], value: &[u8]| {
                sound_rows += 1;
                report([key, value], progress)
            };
            let is_sound = match types.as_ref().map(|_| one.rows(pages, table, count)) {
                None | Some(Err(StoreError::Fault(_))) => false,
                Some(read) => read.map(|()| true)?,
            };
            // The rows of the log could not be put between rows whose order is unknown.
            let is_sorted = !is_of_log || one.types.key.parsed().has_known_order();
            match types.filter(|_| is_sound && is_sorted) {
                _ if is_of_log && sound_rows == 0 => {}
                Some(types) => {
                    one.types = types;
                    copied.push((one, sound_rows));
                }
                None => left_out.push((table.name.clone(), table.definition.rows)),
            }
        }
        Ok(IntactTables { copied, left_out })
    }

    /// Lists the table `name` as left out, unless its `rows` outside the log are copied.
    pub fn account_for(&mut self, name: &str, rows: u64) {
        let is_copied = self.copied.iter().any(|(copied, _)| copied.table.name == name);
        let is_listed = self.left_out.iter().any(|(listed, _)| listed == name);
        if !is_copied && !is_listed {
            self.left_out.push((name.to_owned(), rows));
        }
    }

    /// Names and row counts of what is copied.
    pub fn contents(&self) -> Vec<(String, u64)> {
        self.copied.iter().map(|(one, rows)| (one.table.name.clone(), *rows)).collect()
    }

    pub fn copy(
        &self,
        pages: &Pages,
        sink: &mut RedbSink,
        progress: &mut Progress<'_>,
    ) -> Result<(), StoreError> {
        self.copied.iter().try_for_each(|(table, _)| table.copy(pages, sink, progress))
    }

    /// The first table that differs in the file at `path`, as one line.
    pub fn difference(
        &self,
        pages: &Pages,
        (fs, path): (&dyn Fs, &Path),
        progress: &mut Progress<'_>,
    ) -> Result<Option<String>, StoreError> {
        let written = RedbFile::open(fs, path)?;
        let mut all =
            self.copied.iter().map(|(table, _)| table.difference(pages, &written, progress));
        all.find_map(Result::transpose).transpose()
    }
}
