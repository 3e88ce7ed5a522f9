//! What a replayed crash left of each group, as text.

use raftlog_jobs::words;
use raftlog_model::GroupId;
use raftlog_simulate::{GroupLoss, GroupView};

/// The totals, and then the entries and the HardState of each group before and after the crash.
pub(super) fn text(groups: &[GroupLoss]) -> String {
    let acknowledged: u64 = groups.iter().map(|group| group.acknowledged.entries).sum();
    let lost: u64 = groups.iter().map(|group| group.lost_entries).sum();
    let mut text = format!(
        "  entries:   {} acknowledged, {} recovered, {} lost\n",
        words::grouped(acknowledged),
        words::grouped(acknowledged - lost),
        words::grouped(lost),
    );
    for group in groups {
        let id = group.group.as_deref().map_or(GroupId::Unnamed, GroupId::named);
        let recovered = group.recovered.as_ref().map_or_else(|| "nothing".to_owned(), contents);
        let last_recovered = group.recovered.as_ref().and_then(|group| group.last_index);
        let is_replaced = group.first_lost.is_some() && last_recovered >= group.first_lost;
        let note = if is_replaced { " (overwritten entries came back)" } else { "" };
        text.push_str(&format!(
            "  group {}: lost {}{note}\n    acknowledged  {}\n    recovered     {recovered}\n",
            words::group(&id),
            entries(group.first_lost, group.last_lost),
            contents(&group.acknowledged),
        ));
    }
    text
}

fn entries(first: Option<u64>, last: Option<u64>) -> String {
    match first.zip(last) {
        None => "no entries".to_owned(),
        Some((first, last)) if first == last => format!("entry {first}"),
        Some((first, last)) => format!("entries {first}..{last}"),
    }
}

fn contents(group: &GroupView) -> String {
    let hard = &group.hard_state;
    let in_hex = false;
    format!(
        "{}, term {}, vote {}, commit {}",
        entries(group.first_index, group.last_index),
        words::or_dash(hard.term),
        words::or_dash(hard.vote.as_ref().map(|vote| words::vote(vote, in_hex))),
        words::or_dash(hard.commit),
    )
}
