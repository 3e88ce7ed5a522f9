//! `repair --in-place --withdraw-grants`: keeps a restored leader of openraft from resuming.

use raftlog_jobs::node::is_drained;

use crate::commands::repair::Arguments;
use crate::in_place::Withdrawal;
use crate::model::change::Losses;
use crate::store::Format;
use crate::ui::failure::Result;
use crate::ui::opening::source_at;
use crate::ui::report::repaired::Outcome;
use crate::ui::report::{Exit, Sources, findings, words};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;

const NO_GRANT: &str = "no vote lets an old leader resume, so there is no grant to withdraw, and nothing \
    was changed";
const COMPARE: &str = "when you have done this on every node, pass all nodes to `raftlog compare`, and follow its \
    start order if it prints one";

pub(super) fn withdraw(
    session: &Session,
    arguments: &Arguments,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let path = &arguments.source;
    let dry_run = arguments.target_args.dry_run;
    if is_drained(session.fs.as_ref(), path) {
        let verdict = session.out.good("done");
        answer.text = format!("{verdict}  {}: {NO_GRANT}\n", words::path(path));
        return Ok(());
    }
    let Some(mut node) = session.in_place("repair", path, dry_run, answer)? else {
        return Ok(());
    };
    let mut source = source_at(path);
    let (_, log) = session.open_source(path, &session.open_options(), &mut source)?;
    answer.sources = Sources::One(source);
    let origin = node.origin.clone();
    let Withdrawal { groups, warnings, changed } = node
        .at_gate(Losses::NONE, |gate, lease, observer| {
            Withdrawal::run(&gate, lease, &origin, &log, observer)
        })?;

    let count = words::count(groups as u64, "group", "groups");
    let what = if groups == 0 && !warnings.is_empty() {
        "no grant could be withdrawn, so nothing was changed".to_owned()
    } else if groups == 0 && log.description.format == Format::FastLog {
        "the adapter withdraws the grants of a FastLog at each start, so nothing was changed"
            .to_owned()
    } else if groups == 0 {
        NO_GRANT.to_owned()
    } else if dry_run {
        format!(
            "the grant will be withdrawn in {count}: the term and the vote stay, but the old leader \
            must win a new election"
        )
    } else {
        format!(
            "the grant is withdrawn in {count}: the term and the vote stay, but the old leader must \
            win a new election"
        )
    };
    let verdict = if dry_run { session.out.strong("plan") } else { session.out.good("done") };
    answer.text = session.out.folded(&format!("{verdict}  {}: {what}\n", words::path(path)));
    answer.is_plan = dry_run;
    if let Some(changed) = changed {
        node.report(changed, None, answer);
    }
    if !warnings.is_empty() {
        let warnings = warnings.into_iter().collect();
        answer.text += &findings::text(&warnings, session.out);
        answer.findings.merge(warnings);
        answer.exit = answer.exit.more_serious(Exit::Warnings);
    }
    if !dry_run {
        answer.next.0.insert(0, Step::say(COMPARE));
    }
    Ok(())
}
