//! `compare`: opens the nodes of a cluster, compares their logs, and suggests what to run
//! next.

mod brief;
mod groups;
pub mod located;
mod members;
pub mod text;

use std::path::PathBuf;

use clap::Args;
use raftlog_jobs::compare::nodes::Comparison;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::operations::compare as job;
use raftlog_jobs::recover::plan::Plan;
use raftlog_jobs::recover::{Cluster, ClusterPlan, GivenMembers};
use raftlog_jobs::session::Session;
use raftlog_jobs::words;

use crate::commands::compare::located::Located;
use crate::line::flags::{GroupArgs, LiveArgs, StoreArgs};
use crate::terminal::Terminal;
use crate::terminal::report::Report;

#[derive(Debug, Args)]
pub struct Arguments {
    /// Print a template for --members-file, with each group whose members are unknown
    #[arg(long, hide_short_help = true, conflicts_with = "members_file")]
    pub members_template: bool,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub compare: Compare,
}

// What `compare` shares with `recover`.
#[derive(Debug, Args)]
pub struct Compare {
    /// The nodes: data directories, stores, backups or summaries, each node once
    #[arg(required = true, value_name = "NODE")]
    pub nodes: Vec<PathBuf>,
    /// For an application whose logs do not record its members: a file with the voters and learners
    ///
    /// `raftlog compare NODE... --members-template` prints a file to fill in.
    #[arg(long, value_name = "FILE", hide_short_help = true, value_parser = members::read)]
    pub members_file: Option<GivenMembers>,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

impl Compare {
    pub fn cluster(&self) -> Cluster {
        Cluster {
            nodes: self.nodes.clone(),
            members_file: self.members_file.clone(),
            group: self.group.chosen(),
        }
    }
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Arguments) -> Result<Exit> {
    let cluster = arguments.compare.cluster();
    if arguments.members_template {
        if terminal.output.is_json() {
            let failure = Failure::new(Kind::Usage, "the template can only be printed as TOML");
            return Err(failure.command(cluster.template_command(&session.locations)));
        }
        return terminal.print_text(&job::members_template(session, &cluster)?);
    }
    terminal.report(session, || {
        let mut text = String::new();
        let answer = job::run(session, &cluster, terminal.is_brief_text()).and_then(|outcome| {
            text = comparison_text(&outcome, terminal);
            let status = outcome.comparison.status();
            let Comparison { outcome: compared, compared_state, untold, .. } = outcome.comparison;
            let located = Located {
                also_compared: compared_state,
                plan: outcome.plan.as_ref().map(ClusterPlan::of),
                ..Located::new(compared.cluster, status, outcome.whereabouts, untold)
            };
            text += &if terminal.out.is_brief { located.limits() } else { located.text() };
            Some(located)
        });
        Report::new(answer, text)
    })
}

fn comparison_text(outcome: &job::Outcome, terminal: &Terminal) -> String {
    let (comparison, paint) = (&outcome.comparison, terminal.out);
    if !paint.is_brief {
        let Comparison { outcome, joint_groups, obstacles, returning, .. } = comparison;
        let full = text::full_text(
            &outcome.cluster,
            joint_groups,
            obstacles,
            returning,
            &outcome.findings,
            &terminal.locations,
            paint,
        );
        return brief::headline(comparison, paint) + &full;
    }
    // The other nodes are about to be emptied, so the advice about their faults would mislead.
    if let Some(Plan::Prepared { node, .. }) = &outcome.plan {
        return format!(
            "{}  the cluster is being recovered from {}\n",
            paint.strong("plan"),
            words::path(node)
        );
    }
    brief::headline(comparison, paint) + &brief::text(comparison, paint)
}
