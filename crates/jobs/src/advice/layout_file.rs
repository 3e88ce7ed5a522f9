//! Suggests the commands that lead to a layout file.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_store::redb::described::LogLayout;
use raftlog_store::{RedbSchema, Store, quoted_path};

use crate::advice::names::new_path;
use crate::advice::{Context, Invocation, Step};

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
        Step::run(context.on_path(Verb::Inspect).switch("layout").into_file(&file)),
        Step::both(
            format!("in that file, {to_do}; then"),
            context.without_tables().flag("redb-layout", file),
        ),
    ]
}

/// The command that shows how a store is read, if a part of it is not.
pub fn suggestion(store: &dyn Store, context: &Context) -> Option<Invocation> {
    store.unread().needs_layout().then(|| context.on_path(Verb::Inspect).switch("layout"))
}
