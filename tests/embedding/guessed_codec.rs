//! `migrate` takes a short log for postcard, although the application has another codec.

use std::path::{Path, PathBuf};

use openraft::{Entry, EntryPayload, Vote};
use raftlog_openraft::{Bincode2, Codec, CodecError, Error, LogStore, Postcard};
use redb::TableDefinition;

use super::{Contents, Types, block_on, lead, log_id, with_tables};
use crate::support::{migrate, succeed, text};

/// A codec of the application's own.
struct Wrapped;

impl Codec for Wrapped {
    const NAME: &'static str = "wrapped";

    fn encode<T: serde::Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
        Bincode2::encode(value)
    }

    fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        Bincode2::decode(bytes)
    }
}

/// Writes six entries, of which the fourth has a command of this length.
fn write_redb<K: Codec>(path: &Path, command_bytes: usize) {
    let database = redb::Database::create(path).unwrap();
    let write = database.begin_write().unwrap();
    let mut logs = write.open_table(TableDefinition::<u64, &[u8]>::new("logs")).unwrap();
    for index in 0..6 {
        let payload = EntryPayload::Normal("x".repeat(if index == 3 { command_bytes } else { 4 }));
        let entry = Entry::<Types> { log_id: log_id(1, 1, index), payload };
        logs.insert(index, &*K::encode(&entry).unwrap()).unwrap();
    }
    let mut meta = write.open_table(TableDefinition::<&str, &[u8]>::new("meta")).unwrap();
    meta.insert("vote", &*K::encode(&Vote::new_committed(1, 1_u64)).unwrap()).unwrap();
    meta.insert("committed", &*K::encode(&log_id(1, 1, 5)).unwrap()).unwrap();
    drop((logs, meta));
    write.commit().unwrap();
}

fn runs_and_rolls_back<K: Codec>(is_in_place: bool) {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (dir.path().join("raft.redb"), dir.path().join("raft.redb.fastlog"));
    write_redb::<K>(&old, 4);
    let expected = Contents::of_redb::<K>(&old, "logs", "meta");
    let target = if is_in_place { "--in-place" } else { text(&new) };
    succeed(&["migrate", text(&old), target, "--to", "fastlog"]);
    let builder = || with_tables(LogStore::<Types, K>::builder(&new), "logs", "meta");
    let open = || block_on(builder().import_redb(&old).open()).unwrap();
    assert_eq!(Contents::of_store(&mut open()), expected);
    let other = block_on(LogStore::<Types, Postcard>::open(&new));
    assert!(matches!(other, Err(Error::OtherCodec { .. })), "{other:?}");

    // The codecs differ in these numbers.
    lead(&mut open(), 300, 400);
    let expected = Contents::of_store(&mut open());
    let back = migrate(&new, dir.path().join("back.redb"), "redb", &[]);
    assert_eq!(Contents::of_redb::<K>(&back, "logs", "meta"), expected);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_codec_of_the_first_application_replaces_the_guess() {
    runs_and_rolls_back::<Bincode2>(true);
    runs_and_rolls_back::<Bincode2>(false);
}

#[test]
fn a_codec_that_raftlog_does_not_know_replaces_the_guess() {
    runs_and_rolls_back::<Wrapped>(true);
}

#[test]
fn a_codec_that_cannot_read_one_entry_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    write_redb::<Postcard>(&dir.path().join("raft.redb"), 200);
    let log = migrate(&dir.path().join("raft.redb"), dir.path().join("log"), "fastlog", &[]);
    super::set_aside(dir.path(), "raft.redb");
    let other = block_on(LogStore::<Types, Bincode2>::open(&log));
    assert!(matches!(other, Err(Error::OtherCodec { .. })), "{other:?}");
    block_on(LogStore::<Types, Postcard>::open(&log)).unwrap();
}

/// Converts a short log in the codec `K`, whose vote is in an `Option`.
fn converted_with_optional_vote<K: Codec>(dir: &Path, vote: Vote<u64>) -> PathBuf {
    let old = dir.join("raft.redb");
    write_redb::<K>(&old, 4);
    let database = redb::Database::open(&old).unwrap();
    let write = database.begin_write().unwrap();
    let meta = TableDefinition::<&str, &[u8]>::new("meta");
    write.open_table(meta).unwrap().insert("vote", &*K::encode(&Some(vote)).unwrap()).unwrap();
    write.commit().unwrap();
    drop(database);
    let log = migrate(&old, dir.join("log"), "fastlog", &[]);
    super::set_aside(dir, "raft.redb");
    log
}

#[test]
fn a_vote_that_the_guess_has_misread_keeps_its_term() {
    let dir = tempfile::tempdir().unwrap();
    // In postcard, its bytes are a vote for node 300 in term 1.
    let vote = Vote::new(172, 2);
    let log = converted_with_optional_vote::<Bincode2>(dir.path(), vote);
    let mut store = block_on(LogStore::<Types, Bincode2>::open(&log)).unwrap();
    assert_eq!(Contents::of_store(&mut store).vote, Some(vote));
}

/// Reads postcard, but writes one more byte.
struct Padded;

impl Codec for Padded {
    const NAME: &'static str = "padded";

    fn encode<T: serde::Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
        Ok([Postcard::encode(value)?, vec![0]].concat())
    }

    fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        Ok(postcard::from_bytes(bytes)?)
    }
}

#[test]
fn a_codec_that_reads_the_vote_but_writes_it_differently_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let log = converted_with_optional_vote::<Postcard>(dir.path(), Vote::new(3, 2));
    let other = block_on(LogStore::<Types, Padded>::open(&log));
    assert!(matches!(other, Err(Error::OtherCodec { .. })), "{other:?}");
}
