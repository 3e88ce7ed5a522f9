//! `inspect --layout`: says how a redb log is read, as a file that `--redb-layout` takes.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_store::redb::PrintedLayout;
use raftlog_store::redb::described::{LogLayout, RecordedLayout};
use raftlog_store::{Format, OpenOptions, Store, StoreError};

use crate::failure::{Failure, Kind, Result, for_store};
use crate::migrate::{RealTargets, Request, layout_file, questions_about_layout};
use crate::session::Session;
use crate::session::opening::source_at;

/// The layout of the log at `path`, with the open questions about it as comments.
///
/// # Errors
/// If the log is in another format than redb, and records no layout.
pub fn layout(session: &Session, path: &Path, options: &OpenOptions) -> Result<PrintedLayout> {
    let context = session.context(path);
    let (reached, opened) = session.open_source(path, options, &mut source_at(path))?;
    let found = layout_of(opened.store.as_ref());
    let Some(mut layout) = found.map_err(|error| for_store(error, &context))? else {
        let message = format!(
            "{}: expected a log in redb, or a FastLog that records a layout; found {} without one",
            path.display(),
            opened.store.format()
        );
        return Err(
            Failure::new(Kind::Unsupported, message).command(context.on_path(Verb::Inspect))
        );
    };
    let mut request = Request::to(Format::Redb);
    if opened.store.format() == Format::Redb {
        request.redb.layout = session.redb.layout.clone();
    }
    let targets = RealTargets { fs: &reached.session.fs, clock: &session.clock };
    let questions = questions_about_layout(&targets, (&opened).into(), &layout.text, &request);
    layout.text += &LogLayout::comments_about(&questions);
    Ok(layout)
}

/// The layout that a redb file shows, or the one that a converted log records.
fn layout_of(store: &dyn Store) -> std::result::Result<Option<PrintedLayout>, StoreError> {
    if let Some(printed) = store.printed_layout()? {
        return Ok(Some(printed));
    }
    let state = store.groups()?.first().map(|group| store.state(group)).transpose()?;
    let of_program =
        state.as_ref().and_then(layout_file::text_in).map(|text| layout_file::parse(&text));
    Ok(match of_program {
        Some(Ok(layout)) => Some(layout.printed()),
        Some(Err(why)) => {
            let path = store.files().first().map(|file| file.path.clone()).unwrap_or_default();
            let what = format!("the layout that the application supplied is invalid: {why}");
            let next_step = "correct the layout in the application".to_owned();
            return Err(StoreError::Refused { path, what, next_step });
        }
        None => state.as_ref().and_then(RecordedLayout::printed),
    })
}
