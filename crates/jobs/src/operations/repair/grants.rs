//! `repair --in-place --withdraw-grants`: keeps a restored leader of openraft from resuming.

use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_store::Format;

use crate::advice::Step;
use crate::exit::Exit;
use crate::failure::Result;
use crate::in_place::Withdrawal;
use crate::node::is_drained;
use crate::operations::repair::{Outcome, Repair};
use crate::session::opening::source_at;
use crate::session::{Answer, Session, Sources};

const COMPARE: &str = "when you have done this on every node, pass all nodes to `raftlog compare`, and follow its \
    start order if it prints one";

/// What has become of the grants of a node's votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grants {
    /// No vote has one.
    None,
    /// None could be withdrawn. The findings say why.
    AllKept,
    /// The adapter withdraws those of a FastLog at each start.
    LeftToAdapter,
    /// They were withdrawn.
    Withdrawn {
        /// In how many groups.
        groups: usize,
    },
}

pub(super) fn withdraw(
    session: &Session,
    arguments: &Repair,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let path = &arguments.source;
    let dry_run = arguments.dry_run;
    if is_drained(session.fs.as_ref(), path) {
        answer.result = Some(Outcome::Grants(Grants::None));
        return Ok(());
    }
    let Some(mut node) = session.in_place(Verb::Repair, path, dry_run, answer)? else {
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

    let grants = if groups > 0 {
        Grants::Withdrawn { groups }
    } else if !warnings.is_empty() {
        Grants::AllKept
    } else if log.description.format == Format::FastLog {
        Grants::LeftToAdapter
    } else {
        Grants::None
    };
    answer.result = Some(Outcome::Grants(grants));
    answer.is_plan = dry_run;
    if let Some(changed) = changed {
        node.report(changed, None, answer);
    }
    if !warnings.is_empty() {
        answer.findings.extend(warnings);
        answer.exit = answer.exit.more_serious(Exit::Warnings);
    }
    if !dry_run {
        answer.next.insert(0, Step::say(COMPARE));
    }
    Ok(())
}
