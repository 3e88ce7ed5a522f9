//! `diff`: compares two stores, and suggests the commands that show their first difference.

use std::path::PathBuf;

use raftlog_model::{Code, Finding, Findings, GroupId, LogIndex, Selection, Verb};
use raftlog_store::OpenOptions;

use crate::advice::{Flag, Step};
use crate::compare::covered_hole::start_after_covered_hole;
use crate::compare::{self, Difference, Options};
use crate::exit::Exit;
use crate::failure::{Result, for_compare};
use crate::inspect::EntryQuery;
use crate::node::advise;
use crate::operations::extent;
use crate::session::opening::source_at;
use crate::session::reach::share_layout;
use crate::session::{Answer, Notice, Session, Sources};
use crate::words;

/// What `diff` is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Diff {
    /// The first store.
    pub a: PathBuf,
    /// The second store.
    pub b: PathBuf,
    /// How both are opened.
    pub open: OpenOptions,
    /// The only group to compare.
    pub group: Option<GroupId>,
    /// The only entries to compare.
    pub index: Option<Selection>,
    /// The fields that may differ.
    pub ignore: Vec<String>,
    /// Whether the values of state keys are shown.
    pub state: bool,
}

/// The result of `diff`.
pub struct Diffed {
    /// What differs.
    pub difference: Difference,
    /// The fields to ignore that neither store has.
    pub unused_fields: Vec<String>,
    /// The findings of the two stores. The answer also has the note on a withdrawn grant.
    pub findings: Findings,
    /// Whether the vote is granted only in the backup.
    pub has_withdrawn_grant: bool,
    /// The first entry that was compared, if a snapshot covers a hole before it.
    pub start: Option<LogIndex>,
}

/// The note for [`Diffed::has_withdrawn_grant`].
pub const WITHDRAWN_GRANT: &str = "the vote is granted only in the backup, as after a restore";

/// Compares the stores.
pub fn run(session: &Session, arguments: &Diff) -> Answer<Diffed> {
    session.answer(|answer| diff(session, arguments, answer))
}

fn diff(session: &Session, arguments: &Diff, answer: &mut Answer<Diffed>) -> Result<()> {
    let options = arguments.open.clone();
    let [mut source_a, mut source_b] = [&arguments.a, &arguments.b].map(|path| source_at(path));
    let open = |path, source| session.open_source(path, &options, source);
    let stores =
        open(&arguments.a, &mut source_a).and_then(|a| Ok((a, open(&arguments.b, &mut source_b)?)));
    answer.sources = Sources::Many(vec![source_a, source_b]);
    let ((reached_a, mut a), (reached_b, mut b)) = stores?;
    share_layout(vec![(&reached_a, &mut a), (&reached_b, &mut b)], &options)?;
    session.refuse_set_aside(&a)?;
    session.refuse_set_aside(&b)?;
    // A copy in another format has no entries before the snapshot, and is no different for that.
    if arguments.index.is_some() && a.store.format() == b.store.format() {
        a.store.reach_back();
        b.store.reach_back();
    }
    let failure = |error| for_compare(error, &session.context(&arguments.a).of(&a.description));
    let start = match arguments.index {
        Some(_) => None,
        None => start_after_covered_hole((&a).into(), (&b).into(), &mut session.watch())
            .map_err(failure)?,
    };
    let options = Options {
        group: arguments.group.clone(),
        index: arguments.index.unwrap_or(Selection::Between(start.map(|index| index.0), None)),
        ignore: arguments.ignore.clone(),
        shows_values: arguments.state,
        is_backup: [&reached_a, &reached_b].map(|reached| reached.backup.is_some()),
    };
    let mut outcome =
        compare::diff(a.store.as_ref(), b.store.as_ref(), &options, &mut session.watch())
            .map_err(failure)?;
    advise((&a).into(), &mut outcome.findings_a);
    advise((&b).into(), &mut outcome.findings_b);
    let difference = outcome.difference;
    let has_no_match =
        difference.groups.iter().all(|it| [it.common, it.only_a, it.only_b] == [0; 3]);
    if arguments.index.is_some() && has_no_match {
        let has = [(&arguments.a, &a), (&arguments.b, &b)].map(|(path, opened)| {
            let extent = extent::of_log(opened.store.as_ref(), &EntryQuery::default());
            format!("{} has {extent}", words::path(path))
        });
        session.notify(Notice::Note(&format!("no entry matches; {}", has.join("; "))));
    }
    answer.findings = outcome.findings_a;
    answer.findings.merge(outcome.findings_b);
    let findings = answer.findings.clone();
    if outcome.has_withdrawn_grant {
        answer.findings.push(Finding::note(Code::UNCHECKED, WITHDRAWN_GRANT));
    }
    answer.exit = if difference.identical { Exit::Ok } else { Exit::Findings };
    if let Some(first) = &difference.first_difference {
        let must_name_group = difference.groups.len() > 1 || options.group.is_some();
        let group = Some(&first.group).filter(|group| must_name_group || group.name().is_some());
        for (path, opened) in [(&arguments.a, &a), (&arguments.b, &b)] {
            // `diff` matches a store's single unnamed log with a group of any name in the other
            // store. That name does not exist in the store with the unnamed log, so the command for
            // that store gets no group flag.
            let has_single_log = opened.store.groups().is_ok_and(|all| all == [GroupId::Unnamed]);
            let group = group.filter(|_| !has_single_log).map(Flag::for_group);
            let inspect = session.locations.command(Verb::Inspect, path);
            let view = match first.index {
                Some(index) => inspect
                    .switch("entries")
                    .flag("index", index.to_string())
                    .flag("payload", "auto"),
                None => inspect.switch("state"),
            };
            answer
                .next
                .push(Step::run(view.flags(group).continued().switch_if(session.is_live, "live")));
        }
    }
    answer.result = Some(Diffed {
        difference,
        unused_fields: outcome.unused_fields.into_iter().map(str::to_owned).collect(),
        findings,
        has_withdrawn_grant: outcome.has_withdrawn_grant,
        start,
    });
    Ok(())
}
