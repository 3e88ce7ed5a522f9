//! The text and the JSON of `inspect`, unless it lists entries.

use std::collections::BTreeMap;

use raftlog_jobs::inspect::{Overview, SpaceView};
use raftlog_jobs::operations::inspect as job;
use raftlog_jobs::operations::inspect::lone_state::DescribedState;
use raftlog_jobs::operations::inspect::{Described, DescribedLog, View};
use raftlog_jobs::session::opening::{shown_ownership, source_at};
use raftlog_jobs::session::sources::origin_words;
use raftlog_jobs::session::{Answer, Session, Source, Sources};
use raftlog_jobs::words;
use raftlog_model::{Durability, LogState};
use raftlog_store::OpenStore;
use raftlog_store::redb::other_tables::other_keys;

use crate::commands::inspect::contents::Inspected;
use crate::commands::inspect::stream::SHOWS_CONTENTS;
use crate::commands::inspect::{Inspect, open_options, overview, state_text};
use crate::commands::migrate::rollback_text;
use crate::terminal::output::tell;
use crate::terminal::report::Report;
use crate::terminal::table::{LABEL_COLUMNS, labelled};
use crate::terminal::{Terminal, changed, durability};

pub(super) fn report(
    session: &Session,
    terminal: &Terminal,
    arguments: &Inspect,
) -> Report<Inspected> {
    let view = match (arguments.state, arguments.stats) {
        (true, _) => View::State,
        (_, true) => View::Stats,
        _ => View::Overview,
    };
    let request = job::Inspect {
        path: arguments.path.clone(),
        open: open_options(session, arguments),
        view,
        group: arguments.group.chosen(),
        with_rollback_of_redb: terminal.messages.verbose,
    };
    let answer = job::describe(session, &request);
    let text = match &answer.result {
        Some(Described::Log(log)) => log_text(log, &answer, view, terminal),
        Some(Described::LoneState(state)) => state_text(state, terminal),
        None => String::new(),
    };
    Report::new(answer.and_then(|described| Some(json_of(described))), text)
}

fn log_text(
    log: &DescribedLog,
    answer: &Answer<Described>,
    view: View,
    terminal: &Terminal,
) -> String {
    let DescribedLog { opened, overview, contents, .. } = log;
    let (paint, locations, is_verbose) =
        (terminal.out, &terminal.locations, terminal.messages.verbose);
    let Sources::One(source) = &answer.sources else { return String::new() };
    let mut text = if view == View::Stats {
        overview::statistics_text(source, overview, contents, &answer.findings, locations, paint)
    } else {
        let shown =
            (overview, overview::NotRead::of(opened.store.as_ref()), contents.directory.as_ref());
        let mut store =
            Source { path: source_at(&opened.description.store).path, ..source.clone() };
        if shown_ownership(&opened.description).is_none() {
            store.layout = None;
        }
        overview::text_with_gaps(
            view,
            &store,
            shown,
            &answer.findings,
            locations,
            paint,
            is_verbose,
        )
    };
    if view == View::State && !terminal.messages.quiet && has_data_in_keys(opened) {
        tell(SHOWS_CONTENTS);
    }
    if let Some(warning) = durability::warning(opened.store.durability()) {
        text += &labelled(paint, "caution", LABEL_COLUMNS, warning);
    }
    if let Some(rollback) = log.rollback.as_ref().filter(|_| view == View::Overview) {
        text += &rollback_text::text(rollback, is_verbose, paint);
    }
    if let Some(provenance) = &answer.backup {
        text += &format!("backup of {}\n", origin_words(provenance));
    }
    match &log.state {
        Some(Ok(state)) => text += &format!("\n{}", state_text(state, terminal)),
        Some(Err(why)) => {
            text += &format!("\nnote: the state is not counted: {}\n", words::escaped(why))
        }
        None => {}
    }
    text + &changed::imported_text(&log.imported_stores, paint)
        + &changed::kept_text(&log.changes, paint)
}

fn state_text(described: &DescribedState, terminal: &Terminal) -> String {
    let DescribedState { path, is_packed, state, contents, findings } = described;
    state_text::text(
        (path, *is_packed),
        state,
        contents,
        findings,
        &terminal.locations,
        terminal.out,
    )
}

fn json_of(described: Described) -> Inspected {
    match described {
        Described::Log(log) => Inspected {
            unknown: overview::NotRead::of(log.opened.store.as_ref()).unknown,
            durability: log.opened.store.durability().map(Durability::as_i8),
            overview: log.overview,
            contents: log.contents,
            state: log.state.and_then(Result::ok).map(|described| described.state),
            changes: log.changes,
            rollback: log.rollback,
            imported_stores: log.imported_stores,
        },
        Described::LoneState(described) => {
            let DescribedState { state, contents, .. } = *described;
            let live_bytes =
                contents.store.as_ref().map(|store| store.total.live_bytes).or(state.value_bytes);
            let space = SpaceView {
                file_bytes: state.state_bytes,
                live_bytes: live_bytes.unwrap_or(state.state_bytes),
                free_bytes: None,
            };
            Inspected {
                rollback: None,
                durability: None,
                unknown: Default::default(),
                overview: Overview {
                    groups: Vec::new(),
                    space,
                    other_contents: BTreeMap::new(),
                    stats: None,
                },
                contents,
                state: Some(state),
                changes: Vec::new(),
                imported_stores: Vec::new(),
            }
        }
    }
}

/// Whether the stable keys of an application hold more than the small records of Raft.
fn has_data_in_keys(opened: &OpenStore) -> bool {
    const RECORD_BYTES_MAX: usize = 128;
    let has_data = |state: LogState| {
        let is_long = state.stable.values().any(|value| value.bytes.len() > RECORD_BYTES_MAX);
        is_long
            || state.snapshot.is_some() && !state.stable.is_empty()
            || !other_keys(&state).is_empty()
    };
    let mut groups = opened.store.groups().into_iter().flatten();
    opened.description.is_of_application()
        && groups.any(|group| opened.store.state(&group).is_ok_and(has_data))
}
