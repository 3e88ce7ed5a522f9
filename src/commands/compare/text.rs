//! Shows the result of `compare` as text: how far the logs of a cluster's nodes agree, who can be
//! elected, and what happens to each log when the cluster starts.

use std::collections::BTreeSet;

use raftlog_jobs::advice::Locations;
use raftlog_jobs::advice::sentences::rejoining;
use raftlog_jobs::compare::nodes::{
    Cluster, Conflict, ConflictKind, GroupVerdict, Joint, JointGroups, NodeView, Obstacles, WhyNot,
    WhyNotKind,
};
use raftlog_jobs::words;
use raftlog_model::remedy::Rejoin;
use raftlog_model::{Code, Finding, Findings, IndexRange, LogIndex};
use raftlog_store::servers::libraries::new_id_by_format;

use crate::commands::diff::text::fields_in_words;
use crate::terminal::findings;
use crate::terminal::style::Paint;
use crate::terminal::table::Grid;

pub(super) const MIXED_ENCODINGS: &str =
    "between logs with different encodings, only indexes and terms were compared";

/// The comparison of a cluster's nodes as text. It explains the two majorities of each group that is in
/// joint consensus, and refers to the findings that are `obstacles` instead of repeating them.
pub(crate) fn full_text(
    cluster: &Cluster,
    joint_groups: &JointGroups,
    obstacles: &Obstacles,
    returning: &[String],
    damage: &Findings,
    locations: &Locations,
    paint: Paint,
) -> String {
    let with_group = cluster.groups.iter().any(|verdict| verdict.group.name().is_some());
    let mut text = table(cluster, with_group, paint);
    let has_left_out = cluster.has_left_out();
    let mut verdicts = Vec::from_iter(&cluster.groups);
    verdicts.sort_by_key(|verdict| !verdict.may_lead.is_empty() && is_one_history(verdict));
    for verdict in verdicts {
        let mut nodes = Vec::from_iter(
            cluster.compared_in(&verdict.group).iter().filter(|node| node.takes_part()),
        );
        nodes.sort_by(|a, b| a.path.cmp(&b.path));
        if with_group {
            let heading = format!("group {}", words::group(&verdict.group));
            text.push_str(&format!("{}\n", paint.strong(heading)));
        }
        let joint = joint_groups.get(&verdict.group);
        let obstacle = |node: &NodeView| obstacles.get(&(node.path.clone(), node.group.clone()));
        let starts: String = nodes
            .iter()
            .map(|node| after_start(node, verdict, obstacle(node), returning, damage, paint))
            .collect();
        text.push_str(&verdict_text((verdict, joint), &nodes, has_left_out, &starts, paint));
    }
    let fields = cluster.not_comparable.iter().map(String::as_str);
    let (payload, fields): (Vec<_>, Vec<_>) =
        fields.partition(|field| ["payload", "kind"].contains(field));
    if payload.contains(&"kind") {
        text.push_str(&format!("{MIXED_ENCODINGS}\n"));
    } else if !payload.is_empty() {
        text.push_str("compared: index, term and kind, but not the contents, which each node encrypts with its own key\n");
    }
    if !fields.is_empty() {
        let fields = fields_in_words(&fields);
        text.push_str(&format!(
            "not compared, because a node's format does not store it: {fields}\n"
        ));
    }
    text + &findings::text(damage, locations, paint)
}

fn table(cluster: &Cluster, with_group: bool, paint: Paint) -> String {
    const HEADINGS: [&str; 8] = [
        "group",
        "node",
        "format",
        "entries",
        ">last term",
        ">term",
        "vote",
        "log agrees with the majority",
    ];
    // If no group has a name, there is no column for groups.
    let first_column = usize::from(!with_group);
    let mut grid = Grid::new(HEADINGS.get(first_column..).unwrap_or_default());
    let compared = cluster.nodes.iter().filter(|node| node.left_out.is_none());
    let lowest_index = compared.filter_map(|node| node.first_index).min();
    for node in
        cluster.nodes.iter().filter(|node| node.takes_part() || node.hard_state.term.is_some())
    {
        let vote = node.hard_state.vote.as_ref();
        let mut cells = vec![
            words::group(&node.group),
            words::escaped_except_backslashes(&node.path),
            node.format.clone(),
            words::index_span(node.first_index, node.last_index),
            words::or_dash(node.last_term),
            words::or_dash(node.hard_state.term),
            words::or_dash(vote.map(|vote| words::vote(vote, node.is_etcds))),
            match &node.left_out {
                Some(left_out) => {
                    format!("LEFT OUT: {}", words::escaped_except_backslashes(&left_out.reason))
                }
                None if !node.takes_part() => {
                    "not a member; its replica awaits deletion".to_owned()
                }
                None => agreement(node, lowest_index),
            },
        ];
        grid.row(cells.split_off(first_column));
    }
    if grid.is_empty() {
        return "none of the stores contains a log\n".to_owned();
    }
    grid.render(paint, "")
}

/// Describes how far a node agrees with the others. `lowest_index` is the lowest index on any node.
fn agreement(node: &NodeView, lowest_index: Option<LogIndex>) -> String {
    let through = match node.agrees_through {
        Some(index) => format!("up to {}", words::grouped(index.0)),
        None => "not at all".to_owned(),
    };
    let agrees = match (node.differs_from, node.last_index) {
        (Some(from), _) => format!("{through}, then differs: {}", tail(node, from)),
        (None, Some(_)) if node.agrees_through.is_none() && node.compared_from.is_none() => {
            return "not comparable: the others have these entries only in a snapshot".to_owned();
        }
        (None, Some(last)) if node.agrees_through < Some(last) => {
            format!("{through}, later entries are missing")
        }
        (None, Some(_)) => "all".to_owned(),
        (None, None) if node.agrees_through.is_none() => "no entries".to_owned(),
        (None, None) => through,
    };
    // Entries that a node has only in a snapshot cannot be compared.
    match node.compared_from.or(node.first_index).filter(|from| lowest_index < Some(*from)) {
        Some(from) => format!("{agrees}; not comparable below {}", words::grouped(from.0)),
        None => agrees,
    }
}

/// Describes a node's entries starting at `from`: `16 … 19 of term 2`.
fn tail(node: &NodeView, from: LogIndex) -> String {
    let run = words::index_span(Some(from), node.last_index.max(Some(from)));
    match (node.differs_term, node.last_term) {
        (Some(first), Some(last)) if first < last => format!("{run} of terms {first} … {last}"),
        (Some(term), _) => format!("{run} of term {term}"),
        (None, _) => run,
    }
}

fn verdict_text(
    (verdict, joint): (&GroupVerdict, Option<&Joint>),
    nodes: &[&NodeView],
    has_left_out: bool,
    starts: &str,
    paint: Paint,
) -> String {
    let mut text = format!(
        "{}{}{}{}can be leader: {}\n{}   on all of these nodes: {}   known to be committed: {}\n",
        most_complete((verdict, joint), nodes, paint),
        joint.map(voter_sets).unwrap_or_default(),
        missing_voters((verdict, joint), nodes, has_left_out),
        possibly_missing_voters(verdict, nodes),
        possible_leaders((verdict, joint), nodes),
        entries_on_majority(verdict, joint),
        up_to(verdict.common_through, "none"),
        up_to(verdict.committed_through, "not stored"),
    );
    text.push_str(starts);
    text.push_str(&uncertain_members(nodes));
    text.extend(verdict.conflict.iter().map(|conflict| conflict_text(conflict, paint)));
    text
}

/// The line that names the old and the new voters.
fn voter_sets(joint: &Joint) -> String {
    const SHOWN: usize = 9;
    let [old, new] = joint.voters.each_ref().map(|ids| {
        let mut shown: Vec<String> =
            ids.iter().take(SHOWN).map(|id| words::escaped_except_backslashes(id)).collect();
        shown.extend((ids.len() > SHOWN).then(|| "and more".to_owned()));
        shown.join(", ")
    });
    format!(
        "joint consensus: a majority of the old voters ({old}) and of the new ones ({new}) must \
         agree\n"
    )
}

fn entries_on_majority(verdict: &GroupVerdict, joint: Option<&Joint>) -> String {
    let through = up_to(verdict.majority_through, "none");
    if joint.is_none() {
        let servers = words::count(verdict.servers, "server", "servers");
        return format!("entries on a majority ({} of {servers}): {through}", verdict.majority);
    }
    // Later entries may be on a majority too, depending on which members hold them.
    let perhaps = match verdict.may_be_committed_through > verdict.majority_through {
        true => format!(", perhaps {}", up_to(verdict.may_be_committed_through, "none")),
        false => String::new(),
    };
    format!("entries on a majority of both sets: {through}{perhaps}")
}

fn possible_leaders(
    (verdict, joint): (&GroupVerdict, Option<&Joint>),
    nodes: &[&NodeView],
) -> String {
    use WhyNotKind::{Empty, Fault, NoVote, Outdated};
    if nodes.iter().any(|node| node.may_lead.is_none()) {
        return "not known, because a store does not record terms".to_owned();
    }
    if !verdict.may_lead.is_empty() {
        let paths = verdict.may_lead.iter().map(|path| words::escaped_except_backslashes(path));
        let condition =
            if verdict.voters.is_none() { " (if the given nodes are the voters)" } else { "" };
        return paths.collect::<Vec<_>>().join(", ") + condition;
    }
    if joint.is_some() && is_one_history(verdict) {
        return "none of these, because no eligible node is sure to win a majority of both sets"
            .to_owned();
    }
    let can_vote = |node: &&&NodeView| {
        let why = node.why_not.as_ref().map(|why| why.kind);
        !matches!(why, Some(Fault | NoVote | Empty | Outdated))
    };
    let voting = nodes.iter().filter(can_vote).count() as u64;
    match verdict.is_majority_given(joint) && voting < verdict.majority {
        true => "none of these, because too few of them can start and vote".to_owned(),
        false => "none of these".to_owned(),
    }
}

pub(crate) fn most_complete(
    (verdict, joint): (&GroupVerdict, Option<&Joint>),
    nodes: &[&NodeView],
    paint: Paint,
) -> String {
    let best: Vec<&&NodeView> =
        nodes.iter().filter(|node| verdict.most_complete.contains(&node.path)).collect();
    let Some(first) = best.first() else { return String::new() };
    let paths: Vec<String> =
        best.iter().map(|node| words::escaped_except_backslashes(&node.path)).collect();
    let log = first.last_term.zip(first.last_index);
    let snapshot = first.snapshot.as_ref().map(|snapshot| (snapshot.term, snapshot.index));
    let (term, index) = log.max(snapshot).unwrap_or_default();
    // An empty log may be compacted beyond its snapshot. If it lacks nothing, it then ends at the
    // last committed entry, whose term the report does not have.
    let is_drained = |end: &LogIndex| log.is_none() && first.lacks.is_empty() && index < *end;
    let drained = verdict.committed_through.filter(is_drained);
    let end = match drained {
        Some(end) => format!("is compacted up to entry {}", words::grouped(end.0)),
        None => format!("ends with entry {} of term {term}", words::grouped(index.0)),
    };
    let its_log = if best.len() == 1 { "its log" } else { "each log" };
    let is_damaged_but_later = |node: &&&NodeView| {
        node.why_not.as_ref().is_some_and(|why| why.kind == WhyNotKind::Fault)
            && node.last_term.zip(node.last_index) > Some((term, index))
            && node.last_index > drained
    };
    let later = nodes.iter().find(is_damaged_but_later);
    // Damage may have taken the end of a log, so only sound nodes can prove what is committed.
    let is_faulty =
        |node: &&&NodeView| node.why_not.as_ref().is_some_and(|why| why.kind == WhyNotKind::Fault);
    let faulty =
        nodes.iter().filter(is_faulty).filter(|node| node.votes && node.path != first.path);
    let is_unproven =
        verdict.given.saturating_sub(faulty.clone().count() as u64) < verdict.majority;
    let sound_voters = nodes.iter().filter(|node| node.votes && !is_faulty(node)).count() as u64;
    let lacks = match first.lacks.as_slice() {
        [] if let Some(later) = later => format!(
            "is missing the later entries of {}, which is damaged: repair that node first",
            words::escaped_except_backslashes(&later.path)
        ),
        [] if is_unproven && let Some(faulty) = faulty.clone().next() => format!(
            "may be missing entries that {} had before it was damaged",
            words::escaped_except_backslashes(&faulty.path)
        ),
        [] if is_faulty(first) && sound_voters < verdict.majority => {
            "may be missing later entries, because the node has an error".to_owned()
        }
        [] if verdict.is_majority_given(joint) && verdict.voters.is_some() => {
            "has every entry that may be committed".to_owned()
        }
        [] => "has every entry that the other given nodes have".to_owned(),
        ranges if best.iter().any(|node| node.lacks != ranges) => {
            "is missing entries, but not the same ones".to_owned()
        }
        ranges => format!("is missing {}", ranges_text(ranges)),
    };
    let no_vote =
        match first.votes || first.member.is_none() || unknown_member_reason(first).is_some() {
            true => "",
            false => ", but it is not a voter and cannot lead",
        };
    format!(
        "{}: {}: {its_log} {end} and {lacks}{no_vote}\n",
        paint.strong("most complete"),
        paths.join(", "),
    )
}

pub(crate) fn missing_voters(
    (verdict, joint): (&GroupVerdict, Option<&Joint>),
    nodes: &[&NodeView],
    has_left_out: bool,
) -> String {
    let GroupVerdict { servers, given, majority, .. } = *verdict;
    // A node may be given on the command line, but then left out of the comparison. In that case it
    // would be wrong to say that its voter "was not given".
    // The same holds for a node that has lost the file with its id.
    let has_unidentified =
        nodes.len() as u64 > given && nodes.iter().any(|node| node.member.is_none());
    let verb = if has_unidentified {
        "identified"
    } else if has_left_out {
        "compared"
    } else {
        "given"
    };
    if verdict.is_majority_given(joint) {
        // A node whose id is unknown may be a learner.
        let at_least =
            if nodes.iter().any(|node| node.member.is_none()) { "at least " } else { "" };
        return match servers.saturating_sub(given) {
            0 if verdict.voters.is_none() => {
                "no voter list was found, so only these nodes are counted: if the cluster has \
                 other nodes, add them to the command\n"
                    .to_owned()
            }
            0 => String::new(),
            missing if has_unidentified => format!(
                "{} not identified among the given nodes, because the files of a node do not show \
                 which member it is\n",
                words::count(missing, "voter was", "voters were")
            ),
            1 => format!("{at_least}1 voter was not {verb}, so its entries are not known\n"),
            missing => {
                format!(
                    "{at_least}{missing} voters were not {verb}, so their entries are not known\n"
                )
            }
        };
    }
    // During joint consensus, having enough voters does not guarantee a majority of each set.
    if given >= majority {
        return format!(
            "{given} of {servers} voters were {verb}, but they are not known to be a majority \
             of both sets. The missing voters may have committed more entries\n"
        );
    }
    let part = if given == 0 { "none".to_owned() } else { format!("only {given}") };
    let was = if given > 1 { "were" } else { "was" };
    let voters = match (given, servers) {
        (0, 1) => format!("the sole voter was not {verb}"),
        _ => format!("{part} of {servers} voters {was} {verb}, but {majority} must agree"),
    };
    let doubt = match nodes.iter().any(|node| unknown_member_reason(node).is_some()) {
        true => " (other given nodes may be voters, but their files do not confirm it)",
        false => "",
    };
    format!(
        "{voters}{doubt}. These nodes cannot elect a leader, and the missing voters may have \
         committed more entries\n"
    )
}

/// Names the nodes that may be missing voters under another id. Checksums protect the id of etcd, and a
/// node with many groups need not be a member of each.
pub(crate) fn possibly_missing_voters(verdict: &GroupVerdict, nodes: &[&NodeView]) -> String {
    if verdict.given >= verdict.servers || verdict.group.name().is_some() {
        return String::new();
    }
    let is_stranger = |node: &&&NodeView| {
        node.no_member_since.is_some() && !node.is_left_out_by_file && !node.is_etcds
    };
    let line = |node: &&NodeView| {
        format!(
            "{} has an id that no member has: unless it was removed, it may be a missing voter \
             with a damaged or wrong id\n",
            words::escaped_except_backslashes(&node.path)
        )
    };
    nodes.iter().filter(is_stranger).map(line).collect()
}

/// Formats index ranges: `4, 9 … 40`.
fn ranges_text(ranges: &[IndexRange]) -> String {
    const SHOWN: usize = 4;
    let mut shown: Vec<String> = ranges.iter().take(SHOWN).map(words::range).collect();
    shown.extend((ranges.len() > SHOWN).then(|| "and more".to_owned()));
    shown.join(", ")
}

fn up_to(index: Option<LogIndex>, none: &str) -> String {
    index.map_or(none.to_owned(), |index| format!("up to {}", words::grouped(index.0)))
}

/// Describes what happens to a node and its log when the cluster starts. The findings in `damage`
/// are printed further below, so this only refers to them.
pub(crate) fn after_start(
    node: &NodeView,
    verdict: &GroupVerdict,
    obstacle: Option<&Finding>,
    returning: &[String],
    damage: &Findings,
    paint: Paint,
) -> String {
    let path = words::escaped_except_backslashes(&node.path);
    let mut text = log_after_start(node, verdict, returning, damage);
    let is_printed_elsewhere =
        |why: &WhyNot| matches!(why.kind, WhyNotKind::Incomplete | WhyNotKind::UnknownMember);
    let why_not = node.why_not.as_ref().filter(|why| !is_printed_elsewhere(why));
    let why_not = why_not.filter(|_| node.no_member_since.is_none());
    let is_hindered = why_not.is_some_and(|why| why.kind == WhyNotKind::Fault);
    if let Some(why) = why_not {
        let cannot_lead = match why.kind {
            WhyNotKind::OtherMembers | WhyNotKind::LostVote => "",
            _ => " cannot lead",
        };
        let listed = obstacle.filter(|fault| is_hindered && findings::is_listed(damage, fault));
        let reason = match listed.and_then(|fault| damage.iter().find(|it| it.repeats(fault))) {
            Some(_) if paint.is_brief => None,
            Some(finding) => Some(format!("see {} below", finding.code)),
            None => Some(words::escaped_except_backslashes(&why.reason)),
        };
        text.extend(reason.map(|reason| format!("{path}{cannot_lead}: {reason}\n")));
    }
    // Without an error of its own, a node is hindered by its `peers.json`.
    let is_peers_file =
        |fault: &Finding| fault.place.as_ref().is_some_and(|it| it.file.ends_with("peers.json"));
    let is_printed = is_hindered && obstacle.is_none_or(is_peers_file);
    if let Some(recovery) = node.recovery.as_ref().filter(|_| !is_printed) {
        text.push_str(&format!("{path}: {}\n", words::escaped_except_backslashes(recovery)));
    }
    // `alone` is the range of entries at the end of a non-voter's log that no given voter has.
    if let Some(alone) = node.alone.filter(|_| is_one_history(verdict)) {
        let may_be_committed = verdict.may_be_committed_through >= Some(alone.first());
        let advice = match may_be_committed {
            _ if node.no_member_since.is_some() && node.group.name().is_some() => {
                "the earlier members may have committed them: back the node up"
            }
            _ if node.no_member_since.is_some() => {
                "the earlier members may have committed them: back the node up before you move it aside"
            }
            true => {
                "the missing voters may have committed them: back the node up before another \
                 node starts"
            }
            false => {
                "no majority has them, so they were never committed, and the next leader will \
                 remove them"
            }
        };
        text.push_str(&format!(
            "only {path} has {}, and it is not a voter: {advice}\n",
            words::range(&alone)
        ));
    }
    text
}

/// Whether a new leader can resolve all differences. It cannot if the cluster has split into two
/// histories, because either may have been committed.
pub(crate) fn is_one_history(verdict: &GroupVerdict) -> bool {
    verdict.conflict.as_ref().is_none_or(|conflict| conflict.kind == ConflictKind::Diverged)
}

/// The reason why a node's voter status is unknown; `None` if the status is known.
fn unknown_member_reason(node: &NodeView) -> Option<&str> {
    let why = node.why_not.as_ref().filter(|why| why.kind == WhyNotKind::UnknownMember);
    why.map(|why| why.reason.as_str())
}

/// Warnings about nodes that may not be voters, and about nodes that may be copies of each other.
pub(crate) fn uncertain_members(nodes: &[&NodeView]) -> String {
    let mut reasons: Vec<&str> =
        nodes.iter().filter_map(|node| unknown_member_reason(node)).collect();
    let mut seen = BTreeSet::new();
    reasons.retain(|reason| seen.insert(*reason));
    let line = |reason: &str| {
        let paths = nodes.iter().filter(|node| unknown_member_reason(node) == Some(reason));
        let paths: Vec<String> =
            paths.map(|node| words::escaped_except_backslashes(&node.path)).collect();
        format!("{}: {}\n", paths.join(", "), words::escaped_except_backslashes(reason))
    };
    let mut text: String = reasons.into_iter().map(line).collect();
    let is_anonymous = |node: &&&NodeView| {
        node.member.is_none() && node.why_not.is_none() && node.last_index.is_some()
    };
    let anonymous =
        nodes.iter().filter(is_anonymous).map(|node| words::escaped_except_backslashes(&node.path));
    let anonymous: Vec<String> = anonymous.collect();
    if anonymous.len() > 1 {
        text.push_str(&format!(
            "{}: their member ids are unknown, so they count as different servers. Make sure \
             that none is a copy of another\n",
            anonymous.join(", ")
        ));
    }
    for (node, other) in nodes.iter().filter_map(|node| Some((node, node.same_as.as_ref()?))) {
        text.push_str(&format!(
            "{} and {} have identical log files: if one is a copy, compare again without it\n",
            words::escaped_except_backslashes(other),
            words::escaped_except_backslashes(&node.path)
        ));
    }
    text
}

/// What happens to the log of a node when the cluster starts.
fn log_after_start(
    node: &NodeView,
    verdict: &GroupVerdict,
    returning: &[String],
    findings: &Findings,
) -> String {
    let path = words::escaped_except_backslashes(&node.path);
    // `Some(false)`: this node is not the only voter.
    let rejoin = || {
        words::escaped_except_backslashes(
            &rejoining(&Rejoin::new(Some(false), &node.other_logs), new_id_by_format(&node.format))
                .join(". "),
        )
    };
    let has_leader = !verdict.may_lead.is_empty();
    let is_one_history = is_one_history(verdict);
    let conflict = verdict.conflict.as_ref().map(|conflict| conflict.kind);
    let is_forked = conflict == Some(ConflictKind::Forked);
    if let Some(since) = node.no_member_since.filter(|_| !is_forked) {
        if node.is_left_out_by_file {
            return format!(
                "{path} is not in the peers.json of the other nodes: after their next start it \
                 will not vote or receive entries. If the old cluster still works, remove that \
                 file. {}\n",
                rejoin()
            );
        }
        let advice = match node.group.name() {
            // Do not advise moving the data directory away, because it also holds the logs of other
            // groups.
            Some(_) => String::new(),
            None if returning.contains(&node.path) => {
                ". To bring it back, start it unchanged and let it join the other servers: their \
                 leader adds it again"
                    .to_owned()
            }
            None => format!(". {}", rejoin()),
        };
        let uncommitted =
            node.differs_from.filter(|_| is_one_history).map_or(String::new(), |from| {
                format!(
                    ". Its entries {} were never committed",
                    words::index_span(Some(from), node.last_index)
                )
            });
        return format!(
            "{path} is not a member (membership since index {}): it does not vote and gets no \
             entries{uncommitted}{advice}\n",
            words::grouped(since.0)
        );
    }
    match node.differs_from {
        Some(from) if is_one_history && has_leader && node.may_lead == Some(false) => format!(
            "{path} will drop {} when it rejoins: these entries were never on a majority\n",
            words::index_span(Some(from), node.last_index)
        ),
        Some(from) if is_one_history && node.may_lead == Some(true) => format!(
            "{path} may keep or drop {}, depending on which node is elected first\n",
            tail(node, from)
        ),
        None if !node.lacks.is_empty() && !verdict.most_complete.contains(&node.path) => {
            // A leader only sends what follows the end of a log, and only to a node that can start.
            let is_after_end = |range: &IndexRange| Some(range.first()) > node.last_index;
            let starts = node.why_not.as_ref().is_none_or(|why| {
                !matches!(why.kind, WhyNotKind::Fault | WhyNotKind::OtherMembers)
            });
            // If a majority lacks committed entries, that depends on who is elected.
            let is_safe = verdict.majority_through >= verdict.committed_through
                && !findings.iter().any(|it| it.code == Code::RESUMING_LEADER && it.is_error());
            let is_sent = has_leader && is_safe && starts && node.lacks.iter().all(is_after_end);
            let sent = if is_sent { "; the leader will send the missing entries" } else { "" };
            let is_one = matches!(node.lacks[..], [only] if only.count() == 1);
            let noun = if is_one { "entry" } else { "entries" };
            format!("{path} is missing {noun} {}{sent}\n", ranges_text(&node.lacks))
        }
        _ => String::new(),
    }
}

pub(crate) fn conflict_text(conflict: &Conflict, paint: Paint) -> String {
    let index = words::grouped(conflict.index.0);
    let (a, b) = (&conflict.a, &conflict.b);
    let (path_a, path_b) =
        (words::escaped_except_backslashes(&a.path), words::escaped_except_backslashes(&b.path));
    // No leader has term 0, so after entry 0 it stands for a term that was not read.
    let [term_a, term_b] = [a.term, b.term].map(|term| {
        if term.0 == 0 && conflict.index.0 > 0 { "unknown".to_owned() } else { term.to_string() }
    });
    match conflict.kind {
        ConflictKind::Diverged => format!(
            "{} from index {index} on: term {} in {path_a}, term {} in {path_b}. Raft resolves \
             this when a leader is elected\n",
            paint.strong("the logs differ"),
            term_a,
            term_b
        ),
        ConflictKind::Forked => format!(
            "{} at index {index}: term {} in {path_a}, term {} in {path_b}, and each side may have \
             committed entries that the other does not have. This happens after a restore or a forced recovery \
             (peers.json or --force-new-cluster), or when nodes were started without their logs. \
             Back up every node, do not run any two of them at the same time, and choose a side \
             before you move a data directory aside\n",
            paint.bad("two histories"),
            term_a,
            term_b
        ),
        ConflictKind::Impossible if a.term != b.term => format!(
            "{} at index {index}: term {} in {path_a}, term {} in {path_b}. Raft did not cause this: \
             see the error\n",
            paint.bad("conflict"),
            term_a,
            term_b
        ),
        ConflictKind::Impossible => format!(
            "{} at index {index}: {path_a} and {path_b} both have an entry of term {}, but their \
             logs differ at or before that entry. Raft cannot cause this: one log was modified, \
             belongs to another cluster, or is from before a recovery (peers.json, etcd's \
             --force-new-cluster). Do not start both\n",
            paint.bad("conflict"),
            a.term
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_unknown_member_reason_is_printed_once() {
        let node = |(path, reason): (&str, &str)| NodeView {
            path: path.to_owned(),
            why_not: Some(WhyNot { kind: WhyNotKind::UnknownMember, reason: reason.to_owned() }),
            ..NodeView::default()
        };
        let nodes = [("n1", "B"), ("n2", "A"), ("n3", "B")].map(node);
        assert_eq!(uncertain_members(&nodes.each_ref()), "n1, n3: B\nn2: A\n");
    }
}
