//! `rewind`: writes a copy of a node as it was before an entry, or without one entry.

pub mod text;

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::operations::rewind as job;
use raftlog_jobs::rewind::{Cut, Rewound};
use raftlog_jobs::session::Session;
use raftlog_model::LogIndex;

use crate::line::consent::LossArgs;
use crate::line::flags::{LiveArgs, StoreArgs, TargetArgs};
use crate::line::shared_flags::{self, Shared};
use crate::line::when::When;
use crate::terminal::report::Report;
use crate::terminal::style::Paint;
use crate::terminal::{Terminal, steps};

#[derive(Clone, Debug, Args)]
#[command(group = ArgGroup::new("cut").args(["before", "until", "skip"]).required(true))]
#[command(override_usage = "raftlog rewind [OPTIONS] <--before N|--until TIME|--skip N> <NODE>")]
pub struct Rewind {
    /// A data directory or a backup of Dkron, Consul, Nomad, Vault, OpenBao or etcd
    pub node: PathBuf,
    #[arg(long, shared = shared_flags::BEFORE)]
    pub before: Option<u64>,
    #[arg(long, shared = shared_flags::UNTIL, value_parser = When::of, allow_hyphen_values = true)]
    pub until: Option<When>,
    /// Replace this entry with a no-op; keep the members and all later entries
    #[arg(long, value_name = "INDEX")]
    pub skip: Option<u64>,
    #[arg(long, shared = shared_flags::OUT, required_unless_present_any = ["dry_run", "in_place"])]
    pub out: Option<PathBuf>,
    #[arg(long, shared = shared_flags::IN_PLACE, conflicts_with_all = ["out", "live"])]
    pub in_place: bool,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::BASE)]
    pub base: Vec<PathBuf>,
    #[arg(long, shared = shared_flags::MEMBER, conflicts_with = "skip")]
    pub member: Option<String>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Rewind) -> Result<Exit> {
    let cut = match (&arguments.until, arguments.skip) {
        (Some(when), _) => Cut::Until(terminal.end_of(when)?),
        (None, Some(index)) => Cut::Skip(LogIndex(index)),
        (None, None) => Cut::Before(LogIndex(arguments.before.unwrap_or_default())),
    };
    let request = job::Rewind {
        node: arguments.node.clone(),
        cut,
        lacks_zone: arguments.until.as_ref().is_some_and(When::lacks_zone),
        out: arguments.out.clone(),
        in_place: arguments.in_place,
        allowed: arguments.loss.allowed(),
        base: arguments.base.clone(),
        member: arguments.member.clone(),
        dry_run: arguments.target_args.dry_run,
        replaces_partial: arguments.target_args.yes,
        is_brief: terminal.is_brief_text(),
    };
    terminal.report(session, || {
        let answer = job::run(session, &request);
        let text = match &answer.result {
            None => String::new(),
            Some(rewound) if answer.failure.is_some() => {
                text::refused_text(rewound, &terminal.locations, terminal.out)
            }
            Some(rewound) => result_text(rewound, &request, terminal),
        };
        let text = terminal.after_change(text, &answer);
        Report::new(answer, text)
    })
}

fn result_text(rewound: &Rewound, request: &job::Rewind, terminal: &Terminal) -> String {
    let paint = terminal.out;
    let mut text = text::text(rewound, &request.node, &terminal.locations, paint);
    if request.in_place {
        return text;
    }
    if paint.is_brief && !request.dry_run && rewound.first_alternative.is_some() {
        let warning = "the next step does not start the copy. If you start it, give it other \
            ports and keep it from joining the cluster, or the cluster can lose data";
        text += &format!("{} {warning}\n", paint.warning("warning:"));
    }
    if request.dry_run && !paint.is_brief {
        let copy_back = job::steps_to_copy_back(rewound, &request.node, &terminal.locations);
        text += &steps::block("copy back:", &copy_back, Paint::PLAIN);
    }
    text
}
