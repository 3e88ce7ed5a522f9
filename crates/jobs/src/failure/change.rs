//! The failures of a change to a node, and the refusals of the gate.

use std::path::PathBuf;

use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_store::{Format, StoreError};

use crate::advice::{Context, Offer, Step, Value};
use crate::change::{Error, Lineage};
use crate::failure::{Failure, Kind, for_io, for_store, hints_for_live};
use crate::gate::{self, Forgone, Judged, Replaced};
use crate::words::{self, PATHS_SHOWN};

/// The failure for a change that needs consent to these `losses`, without hints.
pub fn loss_failure(losses: Losses, context: &Context) -> Box<Failure> {
    let (node, error) = (words::path(&context.path), Error::Loss(losses));
    Failure::new(Kind::Loss, format!("{node}: {error}; nothing was changed"))
}

/// The failure for a change that has not passed the gate of the node at the path of `context`.
pub fn for_gate(error: gate::Error, context: &Context) -> Box<Failure> {
    let message = format!("{}: {error}; nothing was changed", words::path(&context.path));
    let refused = Failure::new(Kind::Refused, message);
    match error {
        gate::Error::Change(error) => for_change(error, context),
        gate::Error::Consent(judged) => for_consent(&judged, context),
        gate::Error::Outside(_) => refused.hints([
            Step::say("make a trial copy with cp -aL, which copies the files behind the links"),
            Step::both(
                "if this is the node itself",
                context.again().consenting(Losses::OTHER_FILES, Offer::Alone),
            ),
        ]),
        gate::Error::Unreadable { server, format } => {
            let instead = server.format_instead_of(format).map(|other| {
                let command = if context.has("to") {
                    context.without(&["to"]).flag("to", other.as_str())
                } else {
                    context.on_path(Verb::Migrate).flag("to", other.as_str()).switch("in-place")
                };
                Step::both(format!("{}'s own alternative format is {other}", server.name), command)
            });
            let copy = context
                .on_path(Verb::Migrate)
                .argument(Value::Blank("NEW"))
                .flag("to", format.as_str());
            refused.hints(instead).hints([Step::both("to write a copy outside the node", copy)])
        }
        _ => {
            refused.hints([Step::both("to see what the node needs", context.on_path(Verb::Verify))])
        }
    }
}

fn for_consent(
    Judged { change, forgone, converts_back, has_own_records, .. }: &Judged,
    context: &Context,
) -> Box<Failure> {
    let node = words::path(&context.path);
    let mut accept = context.step_to_accept(change.losses);
    let mut later_files = None;
    if !change.later_files().is_empty() {
        accept = context.step_to_accept(change.losses.and(Losses::OTHER_FILES));
        later_files = Some(Step::say(format!(
            "other-files moves {} to the old files, because they may not fit the restored ones",
            later_files_words(change.later_files())
        )));
    }
    let is_restore = matches!(*change.lineage(), Lineage::Backup { .. });
    let (files, deed) = if is_restore { ("backup", "restore") } else { ("result", "change") };
    if let Some(why) = &forgone.stranger {
        let message =
            format!("{node}: the {files} does not belong to this node: {why}; nothing was changed");
        let say = "only if this node is to become that member, and no other server runs as that \
                   member, give up the node's own identity and data";
        let other_files = other_files_words(&forgone.other_files);
        return Failure::new(Kind::Refused, message)
            .hint(format!("use a {files} of this node"))
            .hints(other_files.map(|lost| Step::say(format!("the {deed} also loses {lost}"))))
            .hints(later_files)
            .hints([Step { say: Some(say.to_owned()), ..accept }]);
    }
    let lost = lost_words(forgone).join(", and ");
    let mut failure = loss_failure(change.losses, context);
    if !lost.is_empty() && *change.lineage() != Lineage::Derived {
        failure.message = format!("{node}: the {deed} loses {lost}; nothing was changed");
    }
    if *change.lineage() == Lineage::Derived
        && let Some(lost) = other_files_words(&forgone.other_files)
    {
        let mut all = change.losses.beyond(Losses::OTHER_FILES).names();
        all.push(&lost);
        let lost = all.join(", and ");
        failure.message = format!("{node}: the {deed} loses {lost}; nothing was changed");
        // The line may have the consent to other losses, such as those of a conversion.
        accept.command = Some(context.again().consenting(change.losses, Offer::Alone).into());
    }
    if forgone.is_node_damaged && is_restore {
        let verify = context.on_path(Verb::Verify);
        failure.hints.push(Step::both("a repair may keep more data; to see how", verify));
    }
    if !forgone.other_files.is_empty() {
        let say = if is_restore {
            "if those files are another program's, restore into a new directory instead, without \
             --in-place"
        } else {
            "if those files are another program's, stop that program, and move them to another \
             directory first"
        };
        failure.hints.push(Step::say(say));
    }
    if forgone.other_files.is_empty() && !forgone.behind_links.is_empty() {
        failure.hints.push(Step::say(links_warning(&forgone.behind_links)));
    }
    let mut beside_log = Losses::OTHER_FILES;
    beside_log.contents = true;
    let loses_writes = change.losses.beyond(beside_log) != Losses::NONE;
    if loses_writes && let Some(format) = converts_back {
        let convert = match format {
            Format::Redb => context.on_path(Verb::Rollback),
            _ if *has_own_records => {
                context.on_path(Verb::Migrate).switch("in-place").switch("own-records")
            }
            _ => context.on_path(Verb::Migrate).flag("to", format.as_str()).switch("in-place"),
        };
        failure
            .hints
            .push(Step::both("to keep those writes, convert the log back instead", convert));
    }
    if *change.lineage() == Lineage::Earlier {
        failure.hints.extend(change.conditions.iter().map(Step::say));
    }
    failure.hints(later_files).hints([accept])
}

/// The failure for a change to the node at the path of `context`.
pub fn for_change(error: Error, context: &Context) -> Box<Failure> {
    let message = format!("{}: {error}", words::path(&context.path));
    let refused = || Failure::new(Kind::Refused, &message);
    let verify =
        || Step::both("to check the current state of the node", context.on_path(Verb::Verify));
    let next_steps = || {
        [
            Step::both(
                "to finish the interrupted change",
                context.on_path(Verb::Repair).switch("in-place"),
            ),
            Step::both("to keep the old files instead", context.on_path(Verb::Revert)),
        ]
    };
    match error {
        Error::Store(error @ StoreError::Locked { .. }) => {
            Failure::new(Kind::Locked, format!("{error}; nothing was changed"))
                .hints(hints_for_live(None, context))
                .hint("stop the server, and prevent its service manager from restarting it")
                .hints([Step::both(
                    "to wait for the lock",
                    context.without(&["lock-timeout"]).flag("lock-timeout", "30s"),
                )])
        }
        Error::Store(StoreError::Io(error)) => {
            let mut failure = for_io(&error, context);
            failure.message.push_str("; nothing was changed");
            if failure.kind == Kind::NoSpace {
                let space = if context.has("keep-in") {
                    "free about 64 KiB on the node's disk for the journal, and check the space in DIR"
                } else {
                    "the node's disk needs enough space for both the new files and the old files"
                };
                failure.hints.insert(0, Step::say(space));
                let elsewhere = "if the log is a single file, the old log can be moved to another \
                                 disk first. DIR must survive a reboot";
                failure.hints.extend(
                    (context.is_command(Verb::Apply) && !context.has("keep-in")).then(|| {
                        Step::both(elsewhere, context.again().flag("keep-in", Value::Blank("DIR")))
                    }),
                );
            }
            failure
        }
        Error::Store(error) => for_store(error, context),
        Error::Unrecognised(path, error) => {
            let failure = for_store(*error, &Context { path: path.clone(), ..context.clone() });
            if path == context.path {
                return failure;
            }
            let message = format!("the result cannot be installed: {}", failure.message);
            Failure::new(Kind::Refused, message)
                .hint("create the result again; the node is unchanged")
        }
        Error::Busy => Failure::new(Kind::Locked, message)
            .hint("wait until the other raftlog process has finished"),
        Error::Opened(..) => Failure::new(Kind::Locked, message)
            .hint("stop the server, and prevent its service manager from restarting it"),
        Error::OtherUnfinished { .. } => refused().hints(next_steps()),
        Error::NodeDiffers => refused()
            .hint(
                "installing this result could lose later writes and votes. If the node still needs \
                 the change, create the result again",
            )
            .hints([verify()]),
        Error::ResultDiffers(_) => {
            refused().hint("use the command exactly as it was printed, or create the result again")
        }
        Error::HasRun { .. } => refused()
            .hint(
                "nothing was changed. Later changes must be reverted first, and a file that the \
                 server has consumed, such as peers.json, cannot be taken back",
            )
            .hints([Step::both(
                "to leave the node as it is, and move the old files out of it",
                context.on_path(Verb::Discard).flag("move-to", Value::Blank("DIR")),
            )]),
        Error::NoChange => Failure::new(Kind::NotFound, message).hint(
            "specify the data directory that was changed. After `raftlog discard`, the old files \
             can only be restored from a backup",
        ),
        Error::KeptChanged { .. } => refused().hint(
            "nothing was changed. To undo a conversion, convert the log back; otherwise restore a \
             backup",
        ),
        Error::KeptMissing(_) => {
            refused().hint("if the missing path is on a separate disk, mount that disk")
        }
        Error::Untrusted { .. } => refused().hint("run this command as that user"),
        Error::Mismatch(_) => Failure::new(Kind::Mismatch, message + "; nothing was changed")
            .hint("check the disk and the memory, and try again"),
        Error::Unfinished(cause) => {
            let cause = for_change(*cause, context);
            let kind = if cause.kind == Kind::NoSpace { Kind::NoSpace } else { Kind::Io };
            let failure = Failure::new(kind, message)
                .hint("fix the cause first, and do not move any files manually")
                .hints(next_steps());
            Box::new(Failure { causes: cause.causes, ..*failure })
        }
        Error::Unfit(..) => {
            Failure::new(Kind::Refused, format!("{error}; nothing was changed")).hints([verify()])
        }
        _ => refused().hints([verify()]),
    }
}

/// The warning for `paths` that a change replaces behind a link.
pub fn links_warning(paths: &[String]) -> String {
    let shown = paths.iter().take(PATHS_SHOWN).map(|path| words::path(path.as_ref()));
    let more = if paths.len() > PATHS_SHOWN { " and more" } else { "" };
    format!(
        "the change reaches outside the directory, through a symbolic link: {}{more}. If this \
         directory is a copy, those files are the original's; make a trial copy with cp -aL",
        Vec::from_iter(shown).join(", ")
    )
}

/// Names every path, because the operator must know what the consent covers.
pub fn later_files_words(paths: &[PathBuf]) -> String {
    let here = std::path::absolute(".").unwrap_or_default();
    let paths = paths.iter().map(|path| words::path(path.strip_prefix(&here).unwrap_or(path)));
    format!("the application's files that the backup lacks ({})", Vec::from_iter(paths).join(", "))
}

/// What the node loses, as the objects of a sentence.
pub fn lost_words(forgone: &Forgone) -> Vec<String> {
    const GROUPS_SHOWN: usize = 5;
    let entries = forgone.entries.iter().take(GROUPS_SHOWN).map(|(group, range)| match group {
        Some(name) => format!("{} of group {}", range.words(), words::escaped(name)),
        None => range.words(),
    });
    let more = forgone.entries.len().saturating_sub(GROUPS_SHOWN) as u64;
    let more = (more > 0)
        .then(|| format!("entries of {}", words::count(more, "more group", "more groups")));
    let earlier = forgone
        .may_begin_earlier
        .then(|| "possibly earlier entries (the two logs have no entry in common)".to_owned());
    let term = forgone.term.map(|term| format!("the vote of term {term}"));
    let state = forgone.state.then(|| "writes that only the node's state file has".to_owned());
    let keys = forgone.keys.then(|| "the current values of the application's keys".to_owned());
    let unread = if forgone.is_node_damaged {
        "any later entries and votes (the node is damaged, so raftlog cannot list them)"
    } else if forgone.are_kept_damaged {
        "possibly any of its writes (the node is intact, but with the old files it has errors)"
    } else {
        "possibly any of its writes (raftlog cannot confirm that they are in the other files)"
    };
    let unread = forgone.is_uncertain.then(|| unread.to_owned());
    let of_node =
        entries.chain(more).chain(earlier).chain(term).chain(state).chain(keys).chain(unread);
    let replaced = replaced_words(&forgone.replaced);
    of_node.chain(replaced).chain(other_files_words(&forgone.other_files)).collect()
}

/// Names every path, because the operator must know what the consent covers.
pub fn other_files_words(paths: &[PathBuf]) -> Option<String> {
    if paths.is_empty() {
        return None;
    }
    let paths = Vec::from_iter(paths.iter().map(|path| words::path(path))).join(", ");
    Some(format!("data that may belong to another program (outside the node: {paths})"))
}

fn replaced_words(replaced: &Replaced) -> Option<String> {
    const NAMES_MAX: usize = 20;
    let files = replaced.files.iter().map(|path| words::path(path));
    let tables = replaced.tables.iter().map(|name| format!("table {}", words::escaped(name)));
    let keys = replaced.keys.iter().map(|name| format!("key {name}"));
    let mut names = Vec::from_iter(files.chain(tables).chain(keys));
    if names.len() > NAMES_MAX {
        let more = names.split_off(NAMES_MAX).len();
        names.push(format!("and {more} more"));
    }
    (!names.is_empty()).then(|| format!("the present contents of {}", names.join(", ")))
}
