//! `repair`: fixes a damaged node, or copies the readable parts of its log to a new store.

mod in_place;
mod new_log;
mod opening;

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};

use crate::model::GroupId;
use crate::model::change::Losses;
use crate::repair::Repair;
use crate::store::Format;
use crate::store::journal::resolved;
use crate::ui::failure::Result;
use crate::ui::flags::*;
use crate::ui::quote::{group_flag, quoted_path, redb_flags};
use crate::ui::remedy::backup_step;
use crate::ui::report::Exit;
use crate::ui::report::repaired::Outcome;
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use new_log::{NewLog, Replacement, Verdict};

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("where").args(["out", "in_place"]).required(true))]
pub struct Arguments {
    /// Damaged store or data directory; without --in-place it is only read
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    /// Store to write, in the same format; it must not exist yet
    #[arg(long, value_name = "NEW")]
    pub out: Option<PathBuf>,
    /// Apply the fix that verify recommends; `raftlog revert` undoes it
    #[arg(long)]
    pub in_place: bool,
    /// A backup or a saved snapshot with intact copies of the damaged entries; may be repeated
    #[arg(long, value_name = "BACKUP", conflicts_with = "out")]
    pub base: Vec<PathBuf>,
    /// Apply only the fix with this name, as verify prints it
    #[arg(long, value_name = "NAME", conflicts_with_all = ["out", "base", "from"], hide_short_help = true)]
    pub remedy: Option<String>,
    /// The node's id, for --remedy write-node-id in a cluster of several members
    #[arg(long, value_name = "ID", requires = "remedy", hide_short_help = true)]
    pub member: Option<String>,
    #[command(flatten)]
    pub loss: LossArgs,
    /// Format of SRC, if it is too damaged to be recognised
    #[arg(long, value_name = "FORMAT", hide_short_help = true)]
    #[arg(value_parser = one_of(&Format::ALL, Format::as_str))]
    pub from: Option<Format>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Arguments) -> Result<Exit> {
    session.run("repair", |answer| match &arguments.out {
        Some(out) => write_copy(session, arguments, out, answer),
        None => in_place::repair(session, arguments, answer),
    })
}

fn write_copy(
    session: &Session,
    arguments: &Arguments,
    out: &Path,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let new = new_log::write(session, arguments, out, answer)?;
    let Some(Outcome { repair, .. }) = &answer.result else { return Ok(()) };
    let mut steps = Vec::new();
    if arguments.target_args.dry_run {
        steps.extend(
            repair
                .is_needed()
                .then(|| Step::run(session.context(&arguments.source).without_dry_run())),
        );
    } else {
        steps.extend(command_for_lost_entries(session, arguments, repair).map(Step::run));
        steps.extend(next_steps(session, arguments, out, &new, repair)?);
        answer.chown = session.chown_hint(&new.damaged.description.store, out);
    }
    answer.next.steps(match &new.rebuild {
        Some(rebuild) => rebuild.before(steps),
        None => steps,
    });
    answer.rebuilds.extend(new.rebuild);
    Ok(())
}

/// What to do with the new log at `out`.
fn next_steps(
    session: &Session,
    arguments: &Arguments,
    out: &Path,
    new: &NewLog,
    repair: &Repair,
) -> Result<Vec<Step>> {
    let (fs, source, description) =
        (session.fs.as_ref(), &arguments.source, &new.damaged.description);
    let verify_node = Step::run(session.context(source).on_path("verify"));
    // Other commands need these flags to find the log in the new store.
    let flags = redb_flags(&repair.told);
    let verify_copy = Step::run(format!("raftlog verify {}{flags}", quoted_path(out)));
    let is_at_servers_path =
        description.server_place.as_ref().is_some_and(|it| resolved(fs, it) == resolved(fs, out));
    let install = |Replacement { installation, warnings, choice, conditions }: &Replacement| {
        // After a better way, a command that is pasted by mistake must not give anything up.
        let consent = if new.rebuild.is_some() { Losses::NONE } else { installation.losses };
        let apply = session.apply_command(source, installation)? + &session.flags_of_apply(consent);
        let after = [verify_node.clone()].into_iter().chain(conditions.iter().map(Step::say));
        Ok(warnings
            .iter()
            .cloned()
            .chain([Step { say: choice.clone(), ..Step::run(apply) }])
            .chain(super::migrate::installing::step_to_move_back(description))
            .chain(after)
            .collect::<Vec<_>>())
    };
    match &new.verdict {
        Verdict::Other(steps) => Ok(steps.clone()),
        Verdict::Rejoin => {
            let say = Some("these flags are needed to find the log in the new store".to_owned());
            let read = (!flags.is_empty()).then_some(Step { say, ..verify_copy });
            Ok([Step { say: None, ..backup_step(source) }].into_iter().chain(read).collect())
        }
        _ if is_at_servers_path => Ok(vec![verify_node]),
        Verdict::Unneeded => Ok(Vec::from_iter((!repair.beside.is_empty()).then_some(verify_node))),
        Verdict::Install(replacement) => install(replacement),
        Verdict::LastResort(replacement) => {
            install(replacement).map(|steps| [vec![verify_copy], steps].concat())
        }
        Verdict::Unsafe => Ok(vec![verify_copy]),
    }
}

/// The command that shows the entries after the damage, which are missing from the result.
fn command_for_lost_entries(
    session: &Session,
    arguments: &Arguments,
    repair: &Repair,
) -> Option<String> {
    // `left_in_source` is only known for a single log. Of several, show the first that has a hole.
    let has_groups = repair.groups.len() > 1 && repair.format == Format::FastLog.as_str();
    let (group, ranges) = match repair.groups.iter().find(|it| has_groups && !it.holes.is_empty()) {
        Some(it) => (Some(it.group.as_deref().map_or(GroupId::Unnamed, GroupId::named)), &it.holes),
        None => (None, &repair.left_in_source),
    };
    let (first, last) = (ranges.first()?, ranges.last()?);
    Some(format!(
        "raftlog inspect {}{}{} --entries --index {}..{} --payload auto",
        quoted_path(&arguments.source),
        session.context(&arguments.source).redb_flags(),
        group_flag(group.as_ref()),
        first.first(),
        last.last()
    ))
}
