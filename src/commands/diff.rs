//! `diff`: compares two stores, and suggests the commands that show their first difference.

use std::path::PathBuf;

use clap::Args;
use clap::builder::StringValueParser;

use crate::compare::covered_hole::start_after_covered_hole;
use crate::compare::{self, Difference, Options};
use crate::inspect::EntryQuery;
use crate::model::{Code, Finding, GroupId, Selection};
use crate::node::advise;
use crate::ui::failure::Result;
use crate::ui::flags::*;
use crate::ui::location;
use crate::ui::opening::source_at;
use crate::ui::quote::group_flag;
use crate::ui::reach::share_layout;
use crate::ui::report::output::tell;
use crate::ui::report::{Exit, Sources, difference, words};
use crate::ui::session::{Answer, Session};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::suggested::Suggested;
use crate::ui::{errors, extent, range};

#[derive(Debug, Args)]
pub struct Diff {
    /// First store or backup
    pub a: PathBuf,
    /// Second store or backup
    pub b: PathBuf,
    #[command(flatten)]
    pub group: GroupArgs,
    #[arg(long, shared = shared_flags::INDEX, value_parser = range::range)]
    pub index: Option<Selection>,
    /// Ignore these fields: term, kind, payload, extensions, appended-at, snapshot, state,
    /// state:KEY
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    #[arg(value_parser = any_field(), hide_possible_values = true)]
    #[arg(value_hint = clap::ValueHint::Other)]
    pub ignore: Vec<String>,
    /// Show the values of a state key that differs, which may be secret
    #[arg(long)]
    pub state: bool,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// The job checks the names.
fn any_field() -> Suggested<StringValueParser> {
    let words =
        || vec!["term", "kind", "payload", "extensions", "appended-at", "snapshot", "state"];
    Suggested { parser: StringValueParser::new(), words }
}

pub fn run(session: &Session, arguments: &Diff) -> Result<Exit> {
    session.run("diff", |answer| diff(session, arguments, answer))
}

fn diff(session: &Session, arguments: &Diff, answer: &mut Answer<Difference>) -> Result<()> {
    let options = session.reading_options(arguments.reading);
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
    let failure =
        |error| errors::for_compare(error, &session.context(&arguments.a).of(&a.description));
    let start = match arguments.index {
        Some(_) => None,
        None => start_after_covered_hole((&a).into(), (&b).into(), &mut session.watch())
            .map_err(failure)?,
    };
    let options = Options {
        group: arguments.group.chosen(),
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
    if arguments.index.is_some() && has_no_match && !session.flags.messages.quiet {
        let has = [(&arguments.a, &a), (&arguments.b, &b)].map(|(path, opened)| {
            let extent = extent::of_log(opened.store.as_ref(), &EntryQuery::default());
            format!("{} has {extent}", words::path(path))
        });
        tell(&format!("note: no entry matches; {}\n", has.join("; ")));
    }
    answer.findings = outcome.findings_a;
    answer.findings.merge(outcome.findings_b);
    let [name_a, name_b] = [&arguments.a, &arguments.b].map(|path| path.to_string_lossy());
    answer.text = difference::text(
        &name_a,
        &name_b,
        &difference,
        &outcome.unused_fields,
        &answer.findings,
        session.out,
    );
    if outcome.has_withdrawn_grant {
        let note = "the vote is granted only in the backup, as after a restore";
        answer.text += &format!("note: {note}\n");
        answer.findings.push(Finding::note(Code::UNCHECKED, note));
    }
    if let Some(start) = start {
        answer.text +=
            &format!("not compared: the entries before {start}, which a snapshot covers\n");
    }
    answer.exit = if difference.identical { Exit::Ok } else { Exit::Findings };
    if let Some(first) = &difference.first_difference {
        let view_flags = match first.index {
            Some(index) => format!("--entries --index {index} --payload auto"),
            None => "--state".to_owned(),
        };
        let must_name_group = difference.groups.len() > 1 || options.group.is_some();
        let group = Some(&first.group).filter(|group| must_name_group || group.name().is_some());
        for (path, opened) in [(&arguments.a, &a), (&arguments.b, &b)] {
            // `diff` matches a store's single unnamed log with a group of any name in the other
            // store. That name does not exist in the store with the unnamed log, so the command for
            // that store gets no group flag.
            let has_single_log = opened.store.groups().is_ok_and(|all| all == [GroupId::Unnamed]);
            let group = group_flag(group.filter(|_| !has_single_log));
            let live = if arguments.live.live { " --live" } else { "" };
            answer
                .next
                .push(location::command("inspect", path, &format!(" {view_flags}{group}")) + live);
        }
    }
    answer.result = Some(difference);
    Ok(())
}
