//! `inspect --layout`: prints how a redb log is read, as a file that `--redb-layout` takes.

use crate::commands::inspect::{Inspect, open_options};
use crate::migrate::{RealTargets, Request, layout_file, questions_about_layout};
use crate::store::redb::PrintedLayout;
use crate::store::redb::described::{LogLayout, RecordedLayout};
use crate::store::{Format, Store, StoreError};
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::OutputFormat;
use crate::ui::opening::source_at;
use crate::ui::report::output::tell;
use crate::ui::report::{Exit, words};
use crate::ui::session::Session;

pub(super) fn run(session: &Session, arguments: &Inspect) -> Result<Exit> {
    let (path, options, output) =
        (&arguments.path, open_options(session, arguments), session.flags.output);
    let context = session.context(path);
    if output.json || output.format.is_some_and(|format| !matches!(format, OutputFormat::Text)) {
        let failure = Failure::new(Kind::Usage, "a layout can only be printed as TOML");
        return Err(failure.command(context.on_path("inspect") + " --layout"));
    }
    let (reached, opened) = session.open_source(path, &options, &mut source_at(path))?;
    let found = layout_of(opened.store.as_ref());
    let Some(PrintedLayout { text, doubts, .. }) =
        found.map_err(|error| errors::for_store(error, &context))?
    else {
        let message = format!(
            "{}: expected a log in redb, or a FastLog that records a layout; found {} without one",
            path.display(),
            opened.store.format()
        );
        return Err(Failure::new(Kind::Unsupported, message).command(context.on_path("inspect")));
    };
    let mut request = Request::to(Format::Redb);
    if opened.store.format() == Format::Redb {
        request.redb.layout = session.flags.redb.schema().layout;
    }
    let targets = RealTargets { fs: &reached.session.fs, clock: &session.clock };
    let questions = questions_about_layout(&targets, (&opened).into(), &text, &request);
    let exit = session.print_text(&(text + &LogLayout::comments_about(&questions)))?;
    for doubt in doubts.iter().filter(|_| !session.flags.messages.quiet) {
        let line = format!(
            "{} {}\n",
            session.err.warning("check:"),
            words::escaped_except_backslashes(doubt)
        );
        tell(&session.err.folded(&line));
    }
    Ok(if exit == Exit::Ok && !doubts.is_empty() { Exit::Warnings } else { exit })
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
