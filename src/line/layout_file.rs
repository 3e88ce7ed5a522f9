//! Reads the file of `--redb-layout`.

use std::fs::File;
use std::io::Read;

use raftlog_jobs::migrate::layout_file::{BYTES_MAX, parse};
use raftlog_store::RedbSchema;

/// The options that the layout file at `path` stands for.
#[allow(clippy::disallowed_methods, reason = "it is an argument and no store, and may be a pipe")]
pub fn read(path: &str) -> Result<RedbSchema, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes));
    let layout =
        read.map_err(|error| format!("cannot read it: {error}")).and_then(|_| parse(&bytes));
    let hint = "\nhint: `raftlog inspect LOG --layout` prints a layout file that you can edit";
    layout.map(|layout| layout.as_schema(path)).map_err(|why| why + hint)
}
