//! Asks for the plan of a cluster, and sums it up.

use std::path::Path;

use raftlog_model::IndexRange;
use raftlog_vfs::FileKind;
use schemars::JsonSchema;
use serde::Serialize;

use crate::compare::members_file::MembersFile;
use crate::compare::nodes::{Comparison, ShardedRecovery};
use crate::failure::{Failure, Kind, Result, for_io, for_store};
use crate::recover::plan::{Backup, Plan, Planner};
use crate::session::Session;
use crate::session::nodes::{Given, Stored};

const UNREADABLE_FILE: &str = "this file may have the newest data, so raftlog plans no recovery without \
    it. If the error recurs, copy the file with a tool that skips bad sectors, such as ddrescue, and put \
    the copy in its place. Or leave that node out, which gives up its data";

/// How a cluster with damaged nodes gets a leader again.
#[derive(Default, Serialize, JsonSchema)]
pub struct ClusterPlan {
    /// `repair`, `restore`, `start`, `recover`, `prepared`, `choose` or `gather`.
    course: &'static str,
    /// The node from which the cluster is recovered.
    keep: Option<String>,
    /// The nodes that start first, and elect the leader.
    start: Vec<String>,
    /// The nodes that get their data from the leader.
    rejoin: Vec<String>,
    /// The entries that are known to be lost.
    lost: Vec<IndexRange>,
    /// Whether damage may hide further entries that are lost.
    has_open_end: bool,
}

fn text(path: impl AsRef<Path>) -> String {
    path.as_ref().to_string_lossy().into_owned()
}

impl ClusterPlan {
    /// The plan for an application whose groups live on different nodes.
    pub fn of_shards(recovery: &ShardedRecovery) -> ClusterPlan {
        ClusterPlan {
            course: "recover",
            start: recovery.first.clone(),
            rejoin: recovery.empty.clone(),
            has_open_end: !recovery.without_quorum.is_empty() || !recovery.without_copy.is_empty(),
            ..ClusterPlan::default()
        }
    }

    /// The outline of `plan`.
    pub fn of(plan: &Plan) -> ClusterPlan {
        let named = |course| ClusterPlan { course, ..ClusterPlan::default() };
        match plan {
            Plan::Repair { .. } | Plan::Revert { .. } => named("repair"),
            Plan::Restore { .. } | Plan::NewerFile(_) => {
                ClusterPlan { has_open_end: true, ..named("restore") }
            }
            Plan::KeepOnly(_) => ClusterPlan { has_open_end: true, ..named("recover") },
            Plan::NeedsBackup => ClusterPlan { has_open_end: true, ..named("restore") },
            Plan::Choose(_) | Plan::LeaveOut(_) => named("choose"),
            Plan::Gather(_) => named("gather"),
            Plan::FromStore { store, lost } => ClusterPlan {
                keep: Some(text(&store.node)),
                lost: Vec::from_iter(*lost),
                has_open_end: true,
                ..named("recover")
            },
            Plan::Prepared { node, .. } => {
                ClusterPlan { keep: Some(text(node)), ..named("prepared") }
            }
            Plan::Start { first, later } => ClusterPlan {
                start: first.iter().map(text).collect(),
                rejoin: later.iter().map(|member| text(&member.path)).collect(),
                ..named("start")
            },
            Plan::Recover(recovery) => ClusterPlan {
                course: "recover",
                keep: Some(text(&recovery.keep)),
                start: recovery.first.iter().map(text).collect(),
                rejoin: recovery.emptied.iter().map(text).collect(),
                lost: Vec::from_iter(recovery.lost),
                has_open_end: recovery.has_open_end,
            },
        }
    }
}

impl Session {
    /// Whether `failure` is about the contents of `path`. A file may also be a saved snapshot.
    fn is_known_despite(&self, failure: &Failure, path: &Path) -> bool {
        self.fs.metadata(path).is_ok_and(|found| match failure.kind {
            Kind::Damaged | Kind::NotFound => true,
            Kind::Unsupported => found.kind == FileKind::File,
            _ => false,
        })
    }

    /// The plan for `nodes`. `member` is the id of the node to keep, if the operator has stated it.
    pub(crate) fn plan(
        &self,
        nodes: &[Given],
        comparison: Option<&mut Comparison>,
        member: Option<&String>,
        voters: Option<usize>,
        members: Option<&MembersFile>,
    ) -> Result<Option<Plan>> {
        // A repair needs stopped servers, and `verify --live` prints the steps for a damaged node.
        if nodes.iter().any(|node| node.is_partly_changed() || node.is_live_copy) {
            return Ok(None);
        }
        let mut request = self.assessing();
        request.member = member.cloned();
        let names = Vec::from_iter(nodes.iter().map(|node| node.name.to_string_lossy()));
        let subjects = nodes.iter().map(|node| node.subject().ok_or("it cannot be read"));
        let subjects = &Vec::from_iter(names.iter().map(|name| &**name).zip(subjects));
        let mut planner = Planner {
            fs: &self.fs,
            failed_reads: &self.failed_reads,
            clock: &self.clock,
            request,
            nodes: Vec::new(),
            backups: Vec::new(),
            summaries: Vec::new(),
            voters,
            members,
            subjects,
        };
        let mut are_all_known = true;
        for node in nodes {
            let path = node.name.clone();
            match (&node.read, &node.home) {
                (Ok(Stored::Summary(_)), _) => planner.summaries.push(path),
                (Err(failure), _) if !self.is_known_despite(failure, &path) => {
                    are_all_known = false
                }
                (_, Some(home)) => planner.backups.push(Backup {
                    path,
                    origin: home.path.clone(),
                    member: home.member.clone(),
                }),
                (_, None) => planner.nodes.push(path),
            }
        }
        // The order of the arguments decides nothing.
        planner.nodes.sort();
        planner.summaries.sort();
        planner.backups.sort_by(|a, b| a.path.cmp(&b.path));
        match (planner.plan(comparison, &mut self.watch()), self.signal_exit()) {
            // A node that is running, or whose path is mistyped, is not lost.
            (Ok(plan), None) => {
                Ok(plan.filter(|plan| are_all_known || matches!(plan, Plan::Repair { .. })))
            }
            (Err(_), None) if let Err(error) = self.failed_reads.check() => {
                Err(for_io(&error, &self.context(&error.path)).hint(UNREADABLE_FILE))
            }
            (Err(error), None) => Err(for_store(error, &self.context(Path::new("")))),
            (_, exit) => Err(Failure::cancelled(exit)),
        }
    }
}
