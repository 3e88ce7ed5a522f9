//! Asks for the plan of a cluster, and turns it into steps and JSON.

use std::path::{Path, PathBuf};

use raftlog_jobs::plan::{Backup, Member, NewerFile, Plan, Planner};
use schemars::JsonSchema;
use serde::Serialize;

use crate::backup::Foreign;
use crate::compare::members_file::MembersFile;
use crate::compare::nodes::{Comparison, ShardedRecovery};
use crate::model::IndexRange;
use crate::store::unused_name;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::finding_parts::after_precautions;
use crate::ui::flags::KnownArgs;
use crate::ui::nodes::{Given, Stored};
use crate::ui::options::Options;
use crate::ui::quote::quoted_path;
use crate::ui::report::words;
use crate::ui::session::Session;
use crate::ui::step::Step;
use crate::ui::{errors, later_writes, location, remedy};
use crate::vfs::FileKind;
use crate::vfs::os::OsFs;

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
    pub fn of_shards(recovery: &ShardedRecovery) -> ClusterPlan {
        ClusterPlan {
            course: "recover",
            start: recovery.first.clone(),
            rejoin: recovery.empty.clone(),
            has_open_end: !recovery.without_quorum.is_empty() || !recovery.without_copy.is_empty(),
            ..ClusterPlan::default()
        }
    }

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
    pub fn plan(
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
        let mut request = self.assessing(&KnownArgs::default());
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
        match (planner.plan(comparison, &mut self.watch()), self.interruption.exit()) {
            // A node that is running, or whose path is mistyped, is not lost.
            (Ok(plan), None) => {
                Ok(plan.filter(|plan| are_all_known || matches!(plan, Plan::Repair { .. })))
            }
            (Err(_), None) if let Err(error) = self.failed_reads.check() => {
                Err(errors::for_io(&error, &self.context(&error.path)).hint(UNREADABLE_FILE))
            }
            (Err(error), None) => Err(errors::for_store(error, &self.context(Path::new("")))),
            (_, exit) => Err(Failure::cancelled(exit)),
        }
    }
}

/// Puts the doubt about the history of the nodes before `steps`, which assume that they share one.
pub fn after_doubt(comparison: Option<&Comparison>, steps: Vec<Step>) -> Vec<Step> {
    let Some(doubt) = comparison.and_then(|found| found.doubt_about_history.as_ref()) else {
        return steps;
    };
    let check = Step::say(format!("{doubt}. Otherwise go on below")).escaped();
    [check].into_iter().chain(steps).collect()
}

/// The steps of `plan` for the `given` paths. `flags` are those that `compare` and `recover` must repeat.
pub fn steps(
    plan: &Plan,
    comparison: Option<&Comparison>,
    given: &[PathBuf],
    flags: &str,
) -> Vec<Step> {
    let mut sorted = given.to_vec();
    sorted.sort();
    let given = &sorted;
    let again = Step::both("then compare again", location::command_on_all("compare", given, flags));
    match plan {
        Plan::Repair { members, later } => {
            let repairs = members.iter().flat_map(steps_to_repair);
            repairs.chain([again]).chain(later.iter().flat_map(steps_after_election)).collect()
        }
        Plan::Start { first, later } => steps_to_start(first, later, comparison),
        Plan::Restore { backup, node, last } => {
            let say = format!(
                "{} extends to entry {last}, which is more than the nodes can save. If it is from this cluster, and you have not restored the cluster since, restore it into its node. \
                 That loses every later write",
                words::path(backup)
            );
            let node = node.as_deref().unwrap_or(Path::new("NODE"));
            let restore = format!("restore {}", quoted_path(backup));
            vec![
                Step::both(
                    say,
                    location::command(&restore, node, " --in-place --allow-loss entries,vote"),
                ),
                again,
            ]
        }
        Plan::FromStore { store, lost } => {
            let known =
                lost.map(|lost| format!(", including {}", lost.words())).unwrap_or_default();
            let say = format!(
                "keep all nodes stopped. The store of {} is intact and has the most writes, up to entry {}. \
                 A new cluster from that store loses any later entry{known}",
                words::path(&store.node),
                store.last()
            );
            let steps = store.steps.iter().map(|step| Step::say(step).escaped());
            [Step::say(say)].into_iter().chain(steps).collect()
        }
        Plan::NewerFile(file) => steps_to_use(file, given, flags),
        Plan::NeedsBackup => vec![
            Step::say(
                "no node can start, and these files are not enough to rebuild one. Do not empty any node, \
                 because no leader can send it the data",
            ),
            Step::both(
                "compare again with a backup of any node. Even an old one can supply the missing beginning",
                location::command_on_all("compare", given, &format!(" BACKUP{flags}")),
            ),
        ],
        Plan::LeaveOut(file) => {
            let say = format!(
                "the nodes have later writes than {}, which is from before a restore, or from another cluster. \
                 Compare again without it",
                words::path(file)
            );
            let others = Vec::from_iter(given.iter().filter(|path| *path != file).cloned());
            vec![Step::both(say, location::command_on_all("compare", &others, flags))]
        }
        Plan::Choose(why) => vec![
            Step::say(why).escaped(),
            Step::say(
                "keep all nodes stopped, back up each of them, and compare again with only the nodes \
                 and files whose history you want to keep",
            ),
        ],
        Plan::Gather(summaries) => {
            let names =
                Vec::from_iter(summaries.iter().map(|path| words::path(path))).join(" and ");
            let mut steps = vec![Step::say(format!(
                "too few voters can start, and a summary has no entries to salvage. Keep all nodes stopped, \
                 copy their data directories to one machine, and compare these copies. The damaged nodes are {names}"
            ))];
            let intact =
                Vec::from_iter(given.iter().filter(|path| !summaries.contains(path)).cloned());
            if !intact.is_empty() {
                steps.push(
                    Step::both(
                        "only if the damaged nodes are permanently lost, continue without them",
                        location::command_on_all("compare", &intact, flags),
                    )
                    .for_a_person(),
                );
            }
            steps
        }
        Plan::KeepOnly(nodes) => vec![Step::both(
            "if no other voter can start, give up the damaged nodes, and any entries that only they have",
            location::command_on_all("recover", nodes, flags),
        )],
        Plan::Recover(recovery) => {
            let member = if recovery.doubt_about_id().is_some() { " --member ID" } else { "" };
            let reason = if recovery.is_avoidable {
                "compare again with the other voters. Only if they are permanently lost,"
            } else {
                "too few voters can start to elect a leader, so keep all nodes stopped, and"
            };
            let say = format!(
                "{reason} recover the cluster from {}, which keeps every entry up to {}",
                words::path(&recovery.keep),
                recovery.last_index
            );
            vec![Step::both(
                say,
                location::command_on_all("recover", given, &format!("{flags}{member}")),
            )]
        }
        Plan::Revert { node, ahead } => {
            let say = format!(
                "{} is prepared for a recovery that loses entries of {}. Unless it has run since, undo that",
                words::path(node),
                words::path(ahead)
            );
            vec![Step::both(say, location::command("revert", node, "")), again]
        }
        Plan::Prepared { steps, script, .. } => {
            let steps = steps.iter().map(|say| Step::say(say).escaped());
            steps.chain(script.as_deref().map(later_writes::reminder)).collect()
        }
    }
}

fn steps_to_use(file: &NewerFile, given: &[PathBuf], flags: &str) -> Vec<Step> {
    let mut steps = vec![Step::say(format!(
        "{} has an intact state up to entry {}, which is more than the nodes can save. If it is from another \
         cluster, or if you have restored this cluster since, leave it out: the nodes may then have writes that it lacks",
        words::path(&file.path),
        file.last()
    ))];
    if let Some(own_steps) = &file.steps {
        steps.extend(own_steps.iter().map(|step| Step::say(step).escaped()));
        return steps;
    }
    let mut others = given.to_vec();
    others.retain(|path| *path != file.path && !file.older.contains(path));
    let Some(saved) = &file.saved else {
        let dir = unused_name(&OsFs, Path::new("restored"), "");
        let restore = format!("raftlog restore {} {}", quoted_path(&file.path), quoted_path(&dir));
        others.push(dir);
        steps.push(Step::both("unpack it, although its node is damaged", restore));
        steps.push(Step::both(
            "then compare again with that directory",
            location::command_on_all("compare", &others, flags),
        ));
        return steps;
    };
    let needs_leader = matches!(saved, Foreign::Snapshot { .. });
    if needs_leader && file.needs_new_cluster {
        steps.push(Step::say(
            "only a leader can restore it, and no node can be rebuilt. Move each data directory aside, \
             start the servers as a new cluster, and keep the clients away",
        ));
        if matches!(saved, Foreign::Snapshot { sealed: true, .. }) {
            steps
                .push(Step::say("a new cluster has other keys, so add -force to the next command"));
        }
    } else if needs_leader {
        let say = "only a leader can restore it, so first recover the cluster without it, and keep the clients away";
        steps.push(Step::both(say, location::command_on_all("compare", &others, flags)));
    }
    steps.extend(errors::foreign_hints(&file.path, saved).into_iter().map(Step::for_a_person));
    if matches!(saved, Foreign::Tree { .. }) {
        steps.push(Step::say("then compare again, with the unpacked node instead of the archive"));
    }
    steps
}

fn options_of(member: &Member) -> Options<'_> {
    Options::new(&member.assessment, &member.request, &member.path)
}

fn steps_to_start(
    first: &[PathBuf],
    later: &[Member],
    comparison: Option<&Comparison>,
) -> Vec<Step> {
    let mut steps = match comparison.and_then(|found| found.safe_start().or(found.cautious_start()))
    {
        Some(order) => remedy::in_words(order).steps,
        None => {
            let names = Vec::from_iter(first.iter().map(|path| words::path(path))).join(" and ");
            vec![Step::say(format!("start only {names}, and wait until they have a leader"))]
        }
    };
    steps.extend(later.iter().flat_map(steps_after_election));
    steps
}

/// The steps that `verify` prints first.
fn own_steps(member: &Member) -> Vec<Step> {
    after_precautions(&member.assessment.report.findings, options_of(member).steps_of_recommended())
}

fn steps_to_repair(member: &Member) -> Vec<Step> {
    if member.uses_bases() {
        Vec::from_iter(options_of(member).as_one_step())
    } else {
        own_steps(member)
    }
}

fn steps_after_election(member: &Member) -> Vec<Step> {
    let name = words::path(&member.path);
    if member.is_waiting() {
        return vec![Step::say(format!("then start {name}"))];
    }
    let mut steps = own_steps(member);
    if member.has_no_files() {
        steps = vec![Step::say(
            "this directory has no log. If its disk is not mounted, mount it and compare again. Otherwise \
             remove the member from the cluster, and let the node rejoin under a new id",
        )];
    } else if steps.is_empty() {
        steps.push(Step::run(location::command("verify", &member.path, "")));
    }
    steps.insert(0, Step::say(format!("then, for {name}:")));
    steps
}
