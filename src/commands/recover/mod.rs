//! `recover`: plans the recovery of a cluster that lost a majority of its voters, and writes the
//! `peers.json` that gives the surviving server its new membership.

mod sharded;

use std::sync::LazyLock;

use clap::Args;
use raftlog_jobs::advice::Step;
use raftlog_jobs::compare::addresses::Address;
use raftlog_jobs::compare::recover::{Peers, Plan};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::recover::ClusterPlan;
use raftlog_jobs::session::nodes::Home;
use raftlog_jobs::session::{ChangeReport, Session};
use raftlog_jobs::{recover as job, words};
use raftlog_model::Server;
use raftlog_store::Owner;
use raftlog_store::servers::snapshots::undialable;
use raftlog_store::servers::{Facts, listed};

use crate::commands::compare::Compare;
use crate::commands::compare::located::Located;
use crate::line::consent::LossArgs;
use crate::line::flags::one_of;
use crate::line::shared_flags::{self, Shared};
use crate::terminal::report::Report;
use crate::terminal::style::Paint;
use crate::terminal::{Terminal, changed, steps};

/// The servers whose directories may look like any program's.
static SERVERS: LazyLock<Vec<Owner>> = LazyLock::new(|| listed(Facts::uses_raft_folder));

#[derive(Debug, Args)]
#[command(mut_arg("allow_loss", |flag| flag.requires("change").hide_short_help(true)))]
#[command(group = clap::ArgGroup::new("change").args(["write", "copy_log"]))]
pub struct Recover {
    /// Prepare the node to keep: repair it if necessary, and write its new membership
    #[arg(long)]
    pub write: bool,
    /// For dqlite, after .reconfigure: copy the log of the first node to the others
    #[arg(long, conflicts_with_all = ["write", "member", "address"], hide_short_help = true)]
    pub copy_log: bool,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::MEMBER)]
    pub member: Option<String>,
    /// A member's new address, or a new id with its address; repeat for each member that moves
    ///
    /// Several values may be separated by commas. All members are kept, and the flag also works if
    /// the cluster still has a quorum. There is one exception: if you give a single address, and
    /// the given nodes are not a majority, every other member is removed. To move a cluster one
    /// machine at a time, list all members.
    #[arg(long, value_name = "ID=HOST:PORT", value_parser = address, value_delimiter = ',')]
    pub address: Vec<Address>,
    /// For an application whose logs do not record its members: how many voters the cluster, or each group, had
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..), hide_short_help = true)]
    pub voters: Option<u8>,
    /// The server that the nodes belong to, if it cannot be detected from their files
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    #[arg(value_parser = one_of(&SERVERS, Owner::id))]
    pub server: Option<Owner>,
    #[command(flatten)]
    pub compare: Compare,
}

fn address(text: &str) -> Result<Address, String> {
    const EXPECTED: &str = "expected ID=HOST:PORT, such as n1=10.0.0.5:8300";
    let parts = text.split_once('=').map(|(id, address)| (id.trim(), address.trim()));
    let (id, address) = parts.filter(|(id, _)| !id.is_empty()).ok_or(EXPECTED)?;
    if let Some(why) = undialable(address) {
        return Err(format!("no member could connect to {address:?}: {why}; {EXPECTED}"));
    }
    Ok((id.to_owned(), address.to_owned()))
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Recover) -> Result<Exit> {
    let request = job::Recover {
        cluster: arguments.compare.cluster(),
        write: arguments.write,
        copy_log: arguments.copy_log,
        allowed: arguments.loss.allowed(),
        member: arguments.member.clone(),
        address: arguments.address.clone(),
        voters: arguments.voters.map(usize::from),
        server: arguments.server,
    };
    terminal.report(session, || {
        let mut text = String::new();
        let answer = job::run(session, &request).and_then(|recovered| {
            let json;
            (text, json) = text_and_json(recovered, arguments.write, terminal.out);
            json
        });
        Report::new(answer, text)
    })
}

fn text_and_json(
    recovered: job::Recovered,
    is_written: bool,
    paint: Paint,
) -> (String, Option<Located<Plan>>) {
    let job::Recovered { course, status, whereabouts, doubt, note_on_order } = recovered;
    let mut text = String::new();
    if let Some(doubt) = doubt {
        text += &paint.folded(&format!(
            "{} {}\n",
            paint.warning("warning:"),
            words::escaped_except_backslashes(&doubt)
        ));
    }
    let json = match course {
        job::Course::FromSurvivor(survivor) => {
            let job::Survivor { mut plan, steps, restore, home, cannot_tell } = *survivor;
            plan.recovery.steps = steps.iter().map(steps::in_one_line).collect();
            text += &headline(&plan.recovery.keep, is_written, paint);
            text += &plan_text(&plan, steps, restore, home.as_ref(), paint);
            let located = Located::new(plan, status, whereabouts, cannot_tell);
            text += &paint.folded(&located.text());
            Some(located)
        }
        job::Course::Rebuild(rebuild) => {
            let job::Rebuild { mut plan, steps, outline, open_end, may_be_sharded } = *rebuild;
            plan.recovery.steps = steps.iter().map(steps::in_one_line).collect();
            text += &headline(&plan.recovery.keep, is_written, paint);
            if let Some(last) = open_end {
                text += &paint.folded(&format!(
                    "  the damage may hide acknowledged writes after entry {last}, which are lost\n"
                ));
            }
            if may_be_sharded {
                text += &paint.folded(
                    "  groups without a replica on these nodes are unknown: one that lived only on lost nodes is lost\n",
                );
            }
            text += &plan_text(&plan, steps, None, None, paint);
            Some(Located {
                plan: Some(outline),
                ..Located::new(plan, status, whereabouts, Vec::new())
            })
        }
        job::Course::Sharded(recovery) => {
            text += &sharded::text(&recovery, paint);
            let located = Located::new(Plan::of_shards(&recovery), status, whereabouts, Vec::new());
            Some(Located { plan: Some(ClusterPlan::of_shards(&recovery)), ..located })
        }
        job::Course::CopiedLog(changes) => {
            for ChangeReport { changed, node, home, .. } in &changes {
                text += &paint.folded(&changed::text(
                    changed,
                    (node, home),
                    changed::Place::First,
                    paint,
                ));
            }
            None
        }
    };
    text.extend(note_on_order.map(|note| paint.folded(&format!("note: {note}\n"))));
    (text, json)
}

fn headline(kept: &str, is_written: bool, paint: Paint) -> String {
    let kept = words::escaped_except_backslashes(kept);
    paint.folded(&if is_written {
        format!(
            "{}  {kept} is prepared for the recovery; continue with the steps below\n",
            paint.good("done")
        )
    } else {
        format!(
            "{}  recover the cluster from {kept} as follows; nothing was changed\n",
            paint.strong("plan")
        )
    })
}

fn plan_text(
    plan: &Plan,
    steps: Vec<Step>,
    restore: Option<Step>,
    home: Option<&Home>,
    paint: Paint,
) -> String {
    let Plan { recovery, other_peers, removed, .. } = plan;
    let last_entry = match (recovery.last_index, recovery.last_term) {
        (Some(index), Some(term)) => {
            format!("its log ends with entry {} of term {term}", words::grouped(index.0))
        }
        _ => "it has the newest snapshot".to_owned(),
    };
    let mut text =
        format!("keep   {}: {last_entry}\n", words::escaped_except_backslashes(&recovery.keep));
    let lost: Vec<String> = recovery.lost.iter().map(words::range).collect();
    if !lost.is_empty() {
        let noun = if matches!(recovery.lost[..], [one] if one.count() == 1) {
            "entry"
        } else {
            "entries"
        };
        text.push_str(&format!("lost   {noun} {}\n", lost.join(", ")));
        text.push_str("       clients may have been told that these writes succeeded\n");
    }
    match recovery.missing_voters {
        0 => {}
        1 => text.push_str("lost   entries that only the missing voter has\n"),
        count => {
            text.push_str(&format!("lost   entries that only the {count} missing voters have\n"));
        }
    }
    for Server { id, address, .. } in removed {
        let member = words::escaped(format!("{id} {address}").trim_end());
        text.push_str(&format!("drop   {member} is removed from the cluster\n"));
    }
    let mut text = paint.folded(&text);
    // The text of a file is copied, so its lines must not be folded.
    let mut steps: Vec<(Step, &str)> = steps.iter().map(|step| (step.escaped(), "")).collect();
    // The first step is a backup. The operator writes `peers.json` after it, before any server
    // starts.
    steps.splice(
        1..1,
        recovery
            .peers
            .as_ref()
            .map(|peers| (Step::say(peers_step(peers, home)), peers.text.as_str())),
    );
    steps.splice(
        2..2,
        other_peers.iter().map(|peers| {
            let verb = if peers.written { "was also written" } else { "needs the same contents" };
            (Step::say(format!("{} {verb}", words::path(&peers.path))), "")
        }),
    );
    steps.splice(0..0, restore.map(|step| (step.escaped(), "")));
    for (number, (step, file)) in steps.iter().enumerate() {
        let label = format!("{}. ", number + 1);
        text.push_str(&format!("{label}{}\n", steps::indented(step, label.len(), paint)));
        text.extend(
            file.lines().map(|line| format!("     {}\n", words::escaped_except_backslashes(line))),
        );
    }
    text
}

fn peers_step(peers: &Peers, home: Option<&Home>) -> String {
    let machine =
        home.map_or(String::new(), |home| format!(" on {}", words::escaped(&home.machine())));
    let path = words::path(&peers.path) + &machine;
    match (peers.written, &peers.beside) {
        (true, _) => format!("{path} was written:"),
        (false, None) => format!("write this to {path}, or run the command with --write:"),
        (false, Some(info)) => {
            let info = info.file_name().unwrap_or_default().to_string_lossy();
            format!(
                "write this to {path}, with a file {info} next to it, or run the command with \
                 --write:"
            )
        }
    }
}
