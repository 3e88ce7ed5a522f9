//! Reads the file of `--redb-layout`, and suggests the commands that lead to one.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::migrate::layout_file::{BYTES_MAX, parse};
use crate::store::redb::described::LogLayout;
use crate::store::{OpenOptions, RedbSchema, Store};
use crate::ui::failure::Context;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::step::Step;

const FLAG: &str = "--redb-layout";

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

/// `options` for a command that needs decoded entries. See [`LogLayout::preferring_named`].
pub fn decoding(options: OpenOptions) -> OpenOptions {
    OpenOptions { redb: LogLayout::preferring_named(options.redb), ..options }
}

/// The steps that get a layout which raftlog cannot prove, and run the command again with it. `to_do` says
/// what the user does with the file.
pub fn steps(context: &Context, given: &RedbSchema, to_do: &str) -> Vec<Step> {
    if let Some(file) = LogLayout::file_in(given) {
        let file = quoted_path(Path::new(&file));
        return vec![Step::say(format!("in {file}, {to_do}; then run this command again"))];
    }
    let name = context.path.file_stem().map_or(Path::new("raft"), Path::new);
    let file = new_path(Path::new(&format!("{}.layout", name.display())), "");
    vec![
        Step::run(format!("{} --layout > {file}", context.on_path("inspect"))),
        Step::both(
            format!("in that file, {to_do}; then"),
            context.without_tables(&format!("{FLAG} {file}")),
        ),
    ]
}

/// The command that shows how a store is read, if a part of it is not.
pub fn suggestion(store: &dyn Store, context: &Context) -> Option<String> {
    store.unread().needs_layout().then(|| format!("{} --layout", context.on_path("inspect")))
}
