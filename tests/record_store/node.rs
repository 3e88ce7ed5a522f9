//! A node of the applications k3 and k4 in `ordinary.tar.gz`, for tests of single commands.
//!
//! Both have the entries 1 to 200, and the key `stable/hard_state`. raftlog reads that key in k3, but
//! can only guess at it in k4.

use std::fs;
use std::ops::{Deref, RangeInclusive};

use raftlog_fastlog::{Error, FastLog, Options, OtherTables, RecordError, RecordStore, Row};
use redb::Database;

use super::tables::{Contents, TEXT_TO_BYTES};
use crate::support::case::Case;
use crate::support::copy_tree;
use crate::support::lock::wait_for_starting_children;

pub const CONVERT: &str = "migrate node --in-place --own-records";
pub const REDB_FILE: &str = "node/raft.redb";
pub const STATE_FILE: &str = "node/state.redb";
pub const FASTLOG: &str = "node/raft.redb.fastlog";

/// A vote of k3 in the term 5, with the commit index 200.
pub const LATER_VOTE: &str = r#"{"term":5,"vote":3,"commit":200}"#;

/// The data directory `node`, beside the eight originals.
pub struct Node {
    case: Case,
    /// Where the FastLog build says that it keeps its other tables, unless they are keys.
    pub state_file: Option<&'static str>,
}

impl Deref for Node {
    type Target = Case;

    fn deref(&self) -> &Case {
        &self.case
    }
}

impl Node {
    pub fn on_redb(application: &str) -> Node {
        let case = Case::beside("ordinary");
        copy_tree(&case.path(application), &case.path("node"));
        Node { case, state_file: None }
    }

    pub fn converted(application: &str) -> Node {
        let node = Node::on_redb(application);
        node.out(CONVERT);
        node
    }

    /// A node that has never had a redb file.
    pub fn joining() -> Node {
        let case = Case::beside("ordinary");
        fs::create_dir(case.path("node")).unwrap();
        Node { case, state_file: None }
    }

    /// The same node, whose FastLog build declares `file` for its other tables.
    pub fn with_state_in(self, file: &'static str) -> Node {
        Node { state_file: Some(file), ..self }
    }

    /// Starts the FastLog build, lets it do `work`, and stops it.
    pub fn with_store<T>(&self, work: impl FnOnce(&RecordStore) -> T) -> T {
        self.with_layout("", work)
    }

    pub fn with_layout<T>(&self, layout: &str, work: impl FnOnce(&RecordStore) -> T) -> T {
        let store = self.start(layout).unwrap();
        let result = work(&store);
        store.close().unwrap();
        result
    }

    pub fn start(&self, layout: &str) -> Result<RecordStore, RecordError> {
        wait_for_starting_children();
        let options = Options { segment_bytes: Some(16 << 10), ..Options::default() };
        let options = options.beside(self.path(STATE_FILE));
        let state_file = self.state_file.map(|file| self.path(file));
        let other_tables = state_file.as_deref().map_or(OtherTables::Kept, OtherTables::MovedTo);
        let old = self.path(REDB_FILE);
        RecordStore::on_disk_replacing(self.path(FASTLOG), old, layout, other_tables, &options)
    }

    pub fn set(&self, table: &str, key: &str, value: impl AsRef<[u8]>) {
        self.with_store(|store| store.set(table, key, value).unwrap());
    }

    /// Writes rows into a table of the redb `file`, and creates both if they are missing.
    pub fn write_redb(&self, file: &str, table: &str, rows: &[(&str, &[u8])]) {
        wait_for_starting_children();
        let database = Database::create(self.path(file)).unwrap();
        let transaction = database.begin_write().unwrap();
        let rows = rows.iter().map(|(key, value)| (key.as_bytes().to_vec(), Some(*value)));
        (TEXT_TO_BYTES.write)(&transaction, table, &Vec::from_iter(rows));
        transaction.commit().unwrap();
    }

    /// Requires that the node's redb file has the same tables and rows as `file`.
    #[track_caller]
    pub fn assert_same_as(&self, file: &str) {
        let expected = Contents::of(&self.path(file));
        assert_eq!(Contents::of(&self.path(REDB_FILE)).difference_from(&expected), None);
    }

    /// Requires that the FastLog `dir` has the format that release 0.10.0 refuses, and that the engine's
    /// own calls do not open it.
    #[track_caller]
    pub fn assert_has_own_records(&self, dir: &str) {
        self.says(&format!("inspect {dir} -v"), 0, &["format version 4"]);
        wait_for_starting_children();
        let opened = FastLog::on_disk(self.path(dir), &Options::default());
        assert!(matches!(opened, Err(Error::Unsupported { .. })), "{opened:?}");
    }

    /// Overwrites some bytes of the first frame that contains `text`.
    pub fn damage(&self, text: &str) {
        let files = fs::read_dir(self.path(FASTLOG)).unwrap().map(|file| file.unwrap().path());
        let mut files = Vec::from_iter(files);
        files.sort();
        for file in files {
            let mut bytes = fs::read(&file).unwrap();
            if let Some(at) = bytes.windows(text.len()).position(|it| it == text.as_bytes()) {
                bytes[at..at + text.len()].fill(b'@');
                return fs::write(file, bytes).unwrap();
            }
        }
        panic!("no segment contains {text}");
    }
}

/// Appends entries of k3, each in a write of its own.
pub fn append(store: &RecordStore, indexes: RangeInclusive<u64>, term: u64) {
    for index in indexes {
        let row = format!(r#"{{"index":{index},"term":{term},"data":[1,2,3]}}"#);
        store.store_rows([Row::new(index, term, row.into_bytes())]).unwrap();
    }
}
