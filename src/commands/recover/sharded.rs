//! The text of `recover` for an application whose groups live on different nodes: every survivor keeps its data.

use raftlog_jobs::advice::Step;
use raftlog_jobs::compare::nodes::ShardedRecovery;
use raftlog_jobs::words;

use crate::terminal::steps;
use crate::terminal::style::Paint;

pub fn text(recovery: &ShardedRecovery, paint: Paint) -> String {
    let list = |names: &[String]| words::escaped_except_backslashes(&names.join(", "));
    let groups = |names: &[String]| words::count(names.len() as u64, "group", "groups");
    let mut text = format!(
        "{}  recover the cluster from all surviving nodes as follows; nothing was changed\n",
        paint.strong("plan")
    );
    text += &format!("keep   {}: every survivor keeps its data\n", list(&recovery.survivors));
    if !recovery.without_quorum.is_empty() {
        text += &format!(
            "lost   any writes that only the lost voters had, in {} without a quorum: {}\n",
            groups(&recovery.without_quorum),
            list(&recovery.without_quorum)
        );
    }
    if !recovery.without_members.is_empty() {
        text += &format!(
            "lost   possibly some writes, in {} with unknown members: any that only the lost voters had\n",
            groups(&recovery.without_members)
        );
    }
    if !recovery.without_copy.is_empty() {
        text += &format!(
            "lost   all data of {} with no copy left: {}\n",
            groups(&recovery.without_copy),
            list(&recovery.without_copy)
        );
    }
    text += "lost   any group that lived only on lost nodes, which these files cannot show\n";
    let mut text = paint.folded(&text);
    for (number, step) in (1..).zip(&recovery.steps) {
        let label = format!("{number}. ");
        text += &format!(
            "{label}{}\n",
            steps::indented(&Step::say(step).escaped(), label.len(), paint)
        );
    }
    text
}
