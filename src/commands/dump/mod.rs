//! `dump`: prints the HardState of each group, and then the entries as `inspect --entries` does.

use std::path::PathBuf;

use clap::Args;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result, for_inspect};
use raftlog_jobs::inspect::overview_of;
use raftlog_jobs::operations::inspect::step_to_verify;
use raftlog_jobs::session::Session;
use raftlog_model::{Findings, Verb};
use raftlog_store::OpenStore;
use raftlog_store::embedded::Marks;

use crate::commands::inspect::hard_states::HardStates;
use crate::commands::inspect::overview::NotRead;
use crate::commands::inspect::{self, ENTRY_FLAGS, EntryArgs, Inspect};
use crate::line::flags::{GroupArgs, LiveArgs, OutputFormat, ReadingArgs, StoreArgs};
use crate::terminal::Terminal;

#[derive(Debug, Args)]
#[command(mut_arg("payload", |flag| flag.hide_short_help(false)))]
pub struct Dump {
    /// A store, a data directory or a backup
    pub path: PathBuf,
    /// Print only the HardState: term, vote and commit index
    #[arg(long, aliases = ["hardstate", "hard-state"])]
    #[arg(conflicts_with_all = ENTRY_FLAGS, conflicts_with = "limit")]
    pub state: bool,
    /// Has no effect: the entries are printed by default
    #[arg(long, hide = true, conflicts_with = "state")]
    pub entries: bool,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub selection: EntryArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Dump) -> Result<Exit> {
    let output = terminal.output;
    output.refuse_foreign(Verb::Dump)?;
    if arguments.state && output.format == Some(OutputFormat::Csv) {
        let failure =
            Failure::new(Kind::Usage, "CSV has columns only for entries, not for --state");
        let context = session.context(&arguments.path);
        return Err(failure.command(context.on_path(Verb::Dump).switch("state").switch("json")));
    }
    let listing = Inspect {
        path: arguments.path.clone(),
        entries: true,
        state: false,
        records: false,
        stats: false,
        layout: false,
        group: arguments.group.clone(),
        selection: arguments.selection.clone(),
        live: arguments.live,
        reading: arguments.reading,
        store: arguments.store.clone(),
    };
    inspect::stream(
        session,
        terminal,
        &listing,
        Some(&|opened| hard_states(session, arguments, opened)),
    )
}

/// Reads the state with the quick check of `inspect`. Without that check, a damaged term or vote
/// would be shown as one that is not stored.
fn hard_states(session: &Session, arguments: &Dump, opened: &OpenStore) -> Result<HardStates> {
    let (group, with_stats) = (arguments.group.chosen(), false);
    let context = session.context(&arguments.path).of(&opened.description);
    let outcome = overview_of(opened.into(), group.as_ref(), with_stats, &mut session.watch())
        .map_err(|error| for_inspect(error, &context))?;
    let grants = outcome.overview.groups.iter().filter_map(|view| {
        // The overview has reported a state that cannot be read.
        let state = opened.store.state(&view.group).ok()?;
        Some((view.group.clone(), Marks::of(&state)?.is_vote_granted()?))
    });
    Ok(HardStates {
        grants: grants.collect(),
        groups: outcome.overview.groups,
        not_read: NotRead::of(opened.store.as_ref()),
        durability: opened.store.durability(),
        // A write that is in progress would be reported as a torn write.
        findings: if arguments.selection.follow { Findings::default() } else { outcome.findings },
        is_without_entries: arguments.state,
        step_to_verify: step_to_verify(&context, group.as_ref()),
    })
}
