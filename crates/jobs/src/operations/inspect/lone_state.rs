//! A state without a log: a saved snapshot, a store file or a snapshot folder.

use std::path::{Path, PathBuf};

use raftlog_model::{Findings, Verb};
use raftlog_store::{OpenStore, Snapshots};

use crate::advice::{Context, Step};
use crate::exit::Exit;
use crate::failure::store::on_node_of_state_file;
use crate::failure::{Failure, Kind, Result, for_inspect, on_member_of};
use crate::inspect::{self, Contents};
use crate::keys::{KeySources, LoneState, Request, Selection};
use crate::operations::inspect::{Described, Inspect, View};
use crate::operations::keys::for_keys;
use crate::session::{Answer, Session};
use crate::words;

/// What is known of such a state.
pub struct DescribedState {
    /// Its path.
    pub path: PathBuf,
    /// Whether the file is compressed, or is an archive around the state.
    pub is_packed: bool,
    /// Its position, its size and its keys.
    pub state: LoneState,
    /// What fills its store.
    pub contents: Contents,
    /// Its damage.
    pub findings: Findings,
}

/// The failure for a request that only a log can answer.
pub fn has_no_entries(context: &Context) -> Box<Failure> {
    let message = format!(
        "{}: this is a snapshot or store file, which contains no log entries",
        words::path(&context.path)
    );
    Failure::new(Kind::Unsupported, message).hints([
        Step::both("to list its keys", context.on_path(Verb::Ls)),
        Step::both(
            "to see what takes up its space",
            context.on_path(Verb::Inspect).switch("stats"),
        ),
    ])
}

/// The step after a value that was shown with escape sequences.
pub fn step_to_exact_value(context: &Context, key: &str) -> Step {
    let say = "this value is shown with escape sequences; to get its exact bytes";
    Step::both(say, context.on_path(Verb::Get).last_argument(key))
}

/// The step after a search that has found nothing.
pub fn step_to_list_keys(context: &Context) -> Step {
    Step::both("no key matches; to list the keys", context.on_path(Verb::Ls))
}

/// Opens `path` as a state, after it has failed to open as a log with `failure`.
pub fn open(session: &Session, path: &Path, failure: Box<Failure>) -> Result<KeySources> {
    if !matches!(failure.kind, Kind::Unsupported | Kind::NotFound) {
        return Err(failure);
    }
    let (live, scratch) = (session.live_options(), session.scratch_dir());
    let request = Request { live, scratch, ..Request::new(Selection::Prefix(Vec::new())) };
    match session.open_keys(path, request).map_err(|error| for_keys(session, path, error)) {
        Ok(opened) if opened.state_file().is_some() => Ok(opened),
        Err(own)
            if matches!(own.kind, Kind::Damaged | Kind::Locked)
                || session.signal_exit().is_some() =>
        {
            Err(own)
        }
        // Its own failure says what is wrong with the folder of a snapshot.
        Err(own) if matches!(Snapshots::of_folder(&session.fs, path), Ok(Some(_))) => Err(own),
        _ => Err(failure),
    }
}

pub(super) fn describe(
    session: &Session,
    arguments: &Inspect,
    opened: &KeySources,
    answer: &mut Answer<Described>,
) -> Result<()> {
    let (path, context) = (&arguments.path, session.context(&arguments.path));
    let with_stats = arguments.view == View::Stats;
    let described = opened.describe(with_stats, &mut session.watch());
    let (state, damage) = described.map_err(|error| for_keys(session, path, error))?;
    let (mut findings, mut contents) = (Findings::default(), Contents::default());
    if let Some(file) = opened.state_file().filter(|_| with_stats) {
        let usage =
            inspect::usage_of(file.fs.as_ref(), &file.path, &mut findings, &mut session.watch());
        contents.store = usage.map_err(|error| for_inspect(error, &context))?;
    }
    // The walk through a store reports the same damage, with its place.
    if findings.errors() == 0 {
        findings.extend(damage);
    }
    let is_packed =
        session.fs.metadata(path).is_ok_and(|it| ![0, state.state_bytes].contains(&it.size_bytes));
    answer.exit = Exit::of_findings(&findings);
    let mut steps = Vec::from_iter(step_to_node(path, &context));
    steps.push(Step::run(context.on_path(Verb::Verify)));
    if state.keys.is_some() {
        steps.push(Step::run(context.on_path(Verb::Ls)));
        if arguments.view == View::Overview {
            steps.push(Step::run(context.again().switch("stats")));
        }
    }
    answer.next.extend(steps.into_iter().map(Step::routine));
    answer.findings = findings.clone();
    let described = DescribedState { path: path.clone(), is_packed, state, contents, findings };
    answer.result = Some(Described::LoneState(Box::new(described)));
    Ok(())
}

/// Counts a node's newest snapshot or state file. The inner error says why that was not possible.
pub(super) fn of_node(
    session: &Session,
    node: &OpenStore,
) -> Result<Option<Result<DescribedState, String>>> {
    let reader = node.description.server().and_then(|it| it.operation.keys);
    let newest = node.snapshots.as_ref().and_then(|it| Some(it.path_of(it.list().first()?)));
    let Some(path) = reader.and(newest) else { return Ok(None) };
    let request =
        Request { scratch: session.scratch_dir(), ..Request::new(Selection::Prefix(Vec::new())) };
    match session.open_keys(&path, request).and_then(|it| it.describe(true, &mut session.watch())) {
        Ok((state, damage)) => {
            let findings = damage.into_iter().collect();
            Ok(Some(Ok(DescribedState {
                path,
                is_packed: false,
                state,
                contents: Contents::default(),
                findings,
            })))
        }
        Err(error) if session.signal_exit().is_some() => Err(for_keys(session, &path, error)),
        Err(error) => Ok(Some(Err(error.to_string()))),
    }
}

/// The same command for the whole node, if `path` is the store file of one.
pub fn step_to_node(path: &Path, context: &Context) -> Option<Step> {
    let command = on_member_of(path, context).or_else(|| on_node_of_state_file(path, context));
    Some(Step::both("the node's log may contain later writes; to read that log", command?))
}
