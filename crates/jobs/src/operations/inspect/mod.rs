//! `inspect` and `dump`: open a log or a lone state, describe it, and word the refusals and the steps. The caller
//! reads the entries one by one.

mod layout;
pub mod lone_state;

use std::path::{Path, PathBuf};

use raftlog_model::{GroupId, Verb};
use raftlog_store::open::kept_log;
use raftlog_store::{OpenOptions, OpenStore};

use crate::advice::{Context, Flag, Locations, Step, findings, layout_file, remedy, space};
use crate::change::{ImportedStore, Kept};
use crate::compact::saving_of;
use crate::exit::Exit;
use crate::failure::{Result, for_inspect, for_store};
use crate::inspect::{self, Contents, EntryQuery, Known, Overview, require_append_times};
use crate::node::Evidence;
use crate::operations::migrate::Rollback;
use crate::session::opening::{source_at, source_of};
use crate::session::reach::Reached;
use crate::session::{Answer, Notice, Session, Source, Sources};

pub use layout::layout;

/// What `inspect` is asked to describe.
#[derive(Clone, Debug)]
pub struct Inspect {
    /// A store, a data directory, a backup, or a state without a log.
    pub path: PathBuf,
    /// How it is opened.
    pub open: OpenOptions,
    /// Which description is wanted.
    pub view: View,
    /// The only group to describe.
    pub group: Option<GroupId>,
    /// Whether a redb log gets a forecast of its rollback too, and not only a FastLog.
    pub with_rollback_of_redb: bool,
}

/// The result of `inspect`.
pub enum Described {
    /// The path has a log.
    Log(Box<DescribedLog>),
    /// It has a saved snapshot, a store file or a snapshot folder.
    LoneState(Box<lone_state::DescribedState>),
}

/// What is known of a log.
pub struct DescribedLog {
    /// The log, which is still open.
    pub opened: OpenStore,
    /// Its groups.
    pub overview: Overview,
    /// What fills it, and its directory.
    pub contents: Contents,
    /// Which rollback will work.
    pub rollback: Option<Rollback>,
    /// The node's newest snapshot, or why it was not counted. `None` unless statistics need it.
    pub state: Option<Result<lone_state::DescribedState, String>>,
    /// The changes whose old files are kept.
    pub changes: Vec<Kept>,
    /// The stores that the application has imported.
    pub imported_stores: Vec<ImportedStore>,
}

/// Describes what is at the path.
pub fn describe(session: &Session, arguments: &Inspect) -> Answer<Described> {
    session.answer(|answer| describe_into(session, arguments, answer))
}

/// The step that checks the log at the path of `context`, or only its `group`.
pub fn step_to_verify(context: &Context, group: Option<&GroupId>) -> Step {
    Step::run(context.on_path(Verb::Verify).flags(group.map(Flag::for_group)))
}

/// The step that prints the current value of a `key` that the log of `node` may not show.
pub fn step_to_get(node: &Path, key: &str, locations: &Locations) -> Step {
    Step::both(
        "to print the current value of the key",
        locations.command(Verb::Get, node).last_argument(key),
    )
}

/// Opens the log at `path` for a listing, and describes it in `source`. Also returns whether it has named groups.
/// `is_held_up` says that a slow reader of the listing can keep the log locked.
///
/// # Errors
/// If the log cannot be opened, lacks the `wanted` group, or has no times for a search by time.
pub fn open_for_entries(
    session: &Session,
    path: &Path,
    options: &OpenOptions,
    wanted: &EntryQuery,
    is_held_up: bool,
    source: &mut Source,
) -> Result<(OpenStore, bool)> {
    let (Reached { session, .. }, opened) = session.open_source(path, options, source)?;
    session.refuse_set_aside(&opened)?;
    let context = session.context(path).of(&opened.description);
    let groups = opened.store.groups().map_err(|error| for_store(error, &context))?;
    if is_held_up && !options.live {
        session.warn_of_lock(&opened.description, is_held_up);
    }
    let group = wanted.group.as_ref();
    let has_group_names = groups.iter().any(|group| group.name().is_some());
    let refused = match group {
        Some(missing) if !groups.contains(missing) => {
            Err(inspect::Error::NoSuchGroup { group: missing.clone(), present: groups })
        }
        _ if wanted.filter.selects_by_time() => require_append_times(opened.store.as_ref(), group),
        _ => Ok(()),
    };
    refused.map_err(|error| for_inspect(error, &context))?;
    Ok((opened, has_group_names))
}

/// Which view of a store to print.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    /// Everything at a glance.
    Overview,
    /// HardState and state keys.
    State,
    /// Counts and sizes.
    Stats,
}

fn describe_into(
    session: &Session,
    arguments: &Inspect,
    answer: &mut Answer<Described>,
) -> Result<()> {
    let Inspect { path, open: options, view, .. } = arguments;
    let view = *view;
    answer.sources = Sources::One(source_at(path));
    // A pipe can be read only once, and may hold a state instead of a log.
    let session = &session.without_pipe(path)?;
    let found = session.reach(path, options).and_then(|reached| {
        let mut source = source_at(path);
        let opened = reached.open(path, &mut source, options);
        answer.sources = Sources::One(source);
        let opened = opened?;
        Ok((reached, opened))
    });
    let (reached, mut opened) = match found {
        Err(failure) => {
            let opened = lone_state::open(session, path, failure)?;
            return lone_state::describe(session, arguments, &opened, answer);
        }
        Ok(found) => found,
    };
    let mut source = Source { path: source_at(path).path, ..source_of(&opened.description) };

    if view != View::Overview {
        session.notify(Notice::Recognised(&source));
    }
    let group = arguments.group.clone();
    let inspected = if view == View::Stats {
        let beside = (!options.alone).then_some(reached.session.fs.as_ref());
        inspect::statistics_of(&mut opened, beside, group.as_ref(), &mut session.watch())
    } else {
        let with_stats = false;
        inspect::overview_of((&opened).into(), group.as_ref(), with_stats, &mut session.watch())
            .map(|outcome| (outcome, Contents::default()))
    };
    let failure = |error| for_inspect(error, &session.context(path).of(&opened.description));
    let (outcome, mut contents) = inspected.map_err(failure)?;
    let (is_backup, is_sound) = (reached.backup.is_some(), outcome.findings.errors() == 0);
    let saving = saving_of(reached.session.fs.as_ref(), (&opened).into()).filter(|_| is_sound);
    if view != View::State && !options.alone {
        let stable = reached.session.fs.as_ref();
        // The copy of a running server's node lacks the files that are not Raft state.
        let disk = if is_backup { stable } else { session.fs.as_ref() };
        let known = Known {
            free_in_log_bytes: saving.map(|it| it.bytes),
            defrag: contents.store.as_ref().and_then(|it| it.defrag),
            kept_logs: opened
                .description
                .findings
                .iter()
                .filter_map(kept_log)
                .map(Path::to_owned)
                .collect(),
        };
        let (node, watch) = ((&opened).into(), &mut session.watch());
        let directory =
            inspect::directory_of(node, &outcome.overview, (disk, stable), known, watch);
        contents.directory = directory.map_err(failure)?;
    }
    let layout = source.layout.as_mut().filter(|layout| layout.node.is_none());
    if let (Some(layout), Some(identity)) = (layout, outcome.identity) {
        layout.node = Some(identity.id);
        // A follower votes for another member, so a vote confirms a name only in a cluster of one.
        let mut members = outcome.overview.groups.iter().filter_map(|it| it.membership.as_ref());
        let has_peers = members.any(|it| it.servers.len() > 1);
        layout.node_by_name_only = identity.evidence == Evidence::Directory
            || identity.evidence == Evidence::Vote && has_peers;
        source.evidence.push(identity.why);
    }
    let (mut overview, findings) = (outcome.overview, outcome.findings);
    // A known server keeps only Raft's own values in these keys.
    let is_of_server = opened.description.server().is_some_and(|server| server.is_known);
    if view != View::State && !is_of_server {
        for group in &mut overview.groups {
            group.hide_stable_values();
        }
    }
    let rollback =
        Rollback::for_inspect(&reached.session, (&opened).into(), arguments.with_rollback_of_redb);
    answer.backup.clone_from(&reached.provenance);
    let counts_state = view == View::Stats && !options.alone && contents.store.is_none();
    let state = if counts_state { lone_state::of_node(&reached.session, &opened)? } else { None };
    let node = if reached.backup.is_none() { session.node(path).ok() } else { None };
    let changes = node.as_ref().map(|node| node.kept_changes()).unwrap_or_default();
    let imported_stores = node.map(|node| node.imported_stores()).unwrap_or_default();
    answer.exit = Exit::of_findings(&findings);
    let context = session.context(path);
    let group = group.filter(|_| reached.backup.is_none());
    answer.next.push(step_to_verify(&context, group.as_ref()).routine());
    if reached.backup.is_none() && !session.is_live {
        answer.next.extend(remedy::repair_command(&findings, &session.locations).map(Step::run));
    }
    if !is_backup && is_sound {
        let tidying = contents
            .directory
            .iter()
            .flat_map(|directory| space::steps(directory, path, &session.locations));
        let compact = saving.map(|saving| {
            space::compact_command(&opened.description.store, saving, &session.locations)
        });
        let compact = compact.map(|command| {
            let say = "to free the space in the log, stop the server and run";
            if session.is_live { Step::both(say, command) } else { Step::run(command) }
        });
        answer.next.extend(tidying.chain(compact));
    }
    answer.next.extend(layout_file::suggestion(opened.store.as_ref(), &context).map(Step::run));
    answer.next.extend(findings::steps_to_explain(&findings));
    answer.sources = Sources::One(source);
    let log =
        DescribedLog { opened, overview, contents, rollback, state, changes, imported_stores };
    answer.result = Some(Described::Log(Box::new(log)));
    answer.findings = findings;
    Ok(())
}
