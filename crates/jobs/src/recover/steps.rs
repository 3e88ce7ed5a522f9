//! The steps of the plan for a cluster.

use std::path::{Path, PathBuf};

use crate::recover::plan::{Member, NewerFile, Plan};
use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_model::remedy::Advice;
use raftlog_store::unused_name;
use raftlog_vfs::os::OsFs;

use crate::advice::archives::{foreign_hints, restore_command};
use crate::advice::findings::after_precautions;
use crate::advice::{Invocation, Locations, Offer, Options, Step, Value, later_writes, remedy};
use crate::backup::Foreign;
use crate::compare::nodes::Comparison;
use crate::failure::Kind;
use crate::recover::Cluster;
use crate::recover::cluster::{node_called, open_and_compare};
use crate::session::nodes::Given;
use crate::session::{Session, Sources};
use crate::words;

/// Puts the doubt about the history of the nodes before `steps`, which assume that they share one.
pub fn after_doubt(comparison: Option<&Comparison>, steps: Vec<Step>) -> Vec<Step> {
    let Some(doubt) = comparison.and_then(|found| found.doubt_about_history.as_ref()) else {
        return steps;
    };
    let check = Step::say(format!("{doubt}. Otherwise go on below")).escaped();
    [check].into_iter().chain(steps).collect()
}

/// The steps of `plan` for the nodes of `cluster`.
pub fn steps_of_plan(
    plan: &Plan,
    comparison: Option<&Comparison>,
    cluster: &Cluster,
    locations: &Locations,
) -> Vec<Step> {
    let mut sorted = cluster.nodes.clone();
    sorted.sort();
    let given = &sorted;
    let compare = |nodes: &[PathBuf]| cluster.command(Verb::Compare, nodes, locations);
    let again = Step::both("then compare again", compare(given));
    match plan {
        Plan::Repair { members, later } => {
            let repairs = members.iter().flat_map(|member| steps_to_repair(member, locations));
            repairs
                .chain([again])
                .chain(later.iter().flat_map(|member| steps_after_election(member, locations)))
                .collect()
        }
        Plan::Start { first, later } => steps_to_start(first, later, comparison, locations),
        Plan::Restore { backup, node, last } => {
            let say = format!(
                "{} extends to entry {last}, which is more than the nodes can save. If it is from this cluster, and you have not restored the cluster since, restore it into its node. \
                 That loses every later write",
                words::path(backup)
            );
            let node = node.as_deref().unwrap_or(Path::new("NODE"));
            let restore = locations.restore_in_place(backup, node);
            vec![
                Step::both(
                    say,
                    restore.consenting(Losses::ENTRIES.and(Losses::VOTE), Offer::Alone),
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
        Plan::NewerFile(file) => steps_to_use(file, given, &compare),
        Plan::NeedsBackup => vec![
            Step::say(
                "no node can start, and these files are not enough to rebuild one. Do not empty any node, \
                 because no leader can send it the data",
            ),
            Step::both(
                "compare again with a backup of any node. Even an old one can supply the missing beginning",
                locations
                    .command_on_all(Verb::Compare, given)
                    .argument(Value::Blank("BACKUP"))
                    .flags(cluster.flags()),
            ),
        ],
        Plan::LeaveOut(file) => {
            let say = format!(
                "the nodes have later writes than {}, which is from before a restore, or from another cluster. \
                 Compare again without it",
                words::path(file)
            );
            let others = Vec::from_iter(given.iter().filter(|path| *path != file).cloned());
            vec![Step::both(say, compare(&others))]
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
                        compare(&intact),
                    )
                    .for_a_person(),
                );
            }
            steps
        }
        Plan::KeepOnly(nodes) => vec![Step::both(
            "if no other voter can start, give up the damaged nodes, and any entries that only they have",
            cluster.command(Verb::Recover, nodes, locations),
        )],
        Plan::Recover(recovery) => {
            let member = recovery.doubt_about_id().map(|_| Value::Blank("ID"));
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
                cluster.command(Verb::Recover, given, locations).flag_for_each("member", member),
            )]
        }
        Plan::Revert { node, ahead } => {
            let say = format!(
                "{} is prepared for a recovery that loses entries of {}. Unless it has run since, undo that",
                words::path(node),
                words::path(ahead)
            );
            vec![Step::both(say, locations.command(Verb::Revert, node)), again]
        }
        Plan::Prepared { steps, script, .. } => {
            let steps = steps.iter().map(|say| Step::say(say).escaped());
            steps.chain(script.as_deref().map(later_writes::reminder)).collect()
        }
    }
}

fn steps_to_use(
    file: &NewerFile,
    given: &[PathBuf],
    compare: &dyn Fn(&[PathBuf]) -> Invocation,
) -> Vec<Step> {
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
        let restore = restore_command(&file.path, &dir);
        others.push(dir);
        steps.push(Step::both("unpack it, although its node is damaged", restore));
        steps.push(Step::both("then compare again with that directory", compare(&others)));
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
        steps.push(Step::both(say, compare(&others)));
    }
    steps.extend(foreign_hints(&file.path, saved).into_iter().map(Step::for_a_person));
    if matches!(saved, Foreign::Tree { .. }) {
        steps.push(Step::say("then compare again, with the unpacked node instead of the archive"));
    }
    steps
}

fn options_of<'o>(member: &'o Member, locations: &'o Locations) -> Options<'o> {
    Options::new(&member.assessment, &member.request, &member.path, locations)
}

fn steps_to_start(
    first: &[PathBuf],
    later: &[Member],
    comparison: Option<&Comparison>,
    locations: &Locations,
) -> Vec<Step> {
    let mut steps = match comparison.and_then(|found| found.safe_start().or(found.cautious_start()))
    {
        Some(order) => remedy::in_words(order, locations).steps,
        None => {
            let names = Vec::from_iter(first.iter().map(|path| words::path(path))).join(" and ");
            vec![Step::say(format!("start only {names}, and wait until they have a leader"))]
        }
    };
    steps.extend(later.iter().flat_map(|member| steps_after_election(member, locations)));
    steps
}

/// The steps that `verify` prints first.
fn own_steps(member: &Member, locations: &Locations) -> Vec<Step> {
    after_precautions(
        &member.assessment.report.findings,
        options_of(member, locations).steps_of_recommended(),
    )
}

fn steps_to_repair(member: &Member, locations: &Locations) -> Vec<Step> {
    if member.uses_bases() {
        Vec::from_iter(options_of(member, locations).as_one_step())
    } else {
        own_steps(member, locations)
    }
}

fn steps_after_election(member: &Member, locations: &Locations) -> Vec<Step> {
    let name = words::path(&member.path);
    if member.is_waiting() {
        return vec![Step::say(format!("then start {name}"))];
    }
    let mut steps = own_steps(member, locations);
    if member.has_no_files() {
        steps = vec![Step::say(
            "this directory has no log. If its disk is not mounted, mount it and compare again. Otherwise \
             remove the member from the cluster, and let the node rejoin under a new id",
        )];
    } else if steps.is_empty() {
        steps.push(Step::run(locations.command(Verb::Verify, &member.path)));
    }
    steps.insert(0, Step::say(format!("then, for {name}:")));
    steps
}

/// The steps for the whole cluster, if the node needs a leader that its bases cannot elect as they are.
pub fn steps_without_leader(session: &Session, options: Options<'_>) -> Option<Vec<Step>> {
    let Options { assessment, request, path, .. } = options;
    if request.bases.is_empty() || !assessment.needs_leader() {
        return None;
    }
    let session = &session.watching_reads();
    let nodes = [&[path.to_owned()], request.bases.as_slice()].concat();
    let arguments = Cluster { nodes, ..Cluster::default() };
    let mut compared =
        open_and_compare(session, &arguments, &mut Sources::Many(Vec::new()), Kind::NotFound)
            .ok()?;
    let plan =
        session.plan(&compared.nodes, compared.comparison.as_mut(), None, None, None).ok()??;
    let replaces_own_steps = match &plan {
        Plan::Recover(recovery) => !recovery.is_avoidable,
        Plan::Repair { members, .. } => members.iter().all(|member| member.path != path),
        Plan::Prepared { .. }
        | Plan::Revert { .. }
        | Plan::Choose(_)
        | Plan::LeaveOut(_)
        | Plan::Gather(_)
        | Plan::FromStore { .. }
        | Plan::NewerFile(_)
        | Plan::NeedsBackup => true,
        Plan::Start { .. } | Plan::Restore { .. } | Plan::KeepOnly(_) => false,
    };
    let comparison = compared.comparison.as_ref();
    replaces_own_steps.then(|| {
        after_doubt(comparison, steps_of_plan(&plan, comparison, &arguments, &session.locations))
    })
}

/// The steps that replace the summaries of an earlier release.
pub fn steps_to_renew(
    comparison: &Comparison,
    nodes: &[Given],
    locations: &Locations,
) -> Vec<Step> {
    let old = comparison.old_summaries.iter().filter_map(|path| node_called(nodes, path));
    let renew = |node: &Given| {
        let is_live = node.home.as_ref().is_some_and(|home| home.live);
        let summary = locations.command(Verb::Summary, node.own_path()).switch_if(is_live, "live");
        node.at_home(summary.into_file(&node.name))
    };
    old.map(renew).collect()
}

/// The steps that make the nodes with an unfinished change readable again.
pub fn steps_to_finish(nodes: &[Given], locations: &Locations) -> Vec<Step> {
    let mut steps = Vec::new();
    for node in nodes.iter().filter(|node| node.is_partly_changed()) {
        let (name, finish) = (words::path(&node.name), node.step_to_repair(locations));
        let place = finish.say.as_ref().map_or(String::new(), |place| format!(", {place}"));
        let say = format!(
            "keep {name}, which may have the newest entries. Finish its interrupted change{place}"
        );
        steps.push(Step { say: Some(say), ..finish });
        steps.extend(node.home.as_ref().map(|_| Step::say(format!("recreate {name}"))));
    }
    steps
}

pub fn steps_of(advice: Option<&Advice>, locations: &Locations) -> Vec<Step> {
    advice.map(|advice| remedy::in_words(advice, locations).steps).unwrap_or_default()
}
