//! The failures of `rewind`, and of the jobs that share its sources.

use std::path::{Path, PathBuf};

use raftlog_model::{LogIndex, Verb};
use raftlog_store::open::recognise;
use raftlog_store::{Found, OpenOptions, StoreError, quoted_path};

use crate::advice::{Context, Flag, Invocation, Locations, Step, Value, procedure};
use crate::failure::{Failure, Kind, for_backup, for_live, for_scratch, for_store};
use crate::rewind::{self, Cut, Error, Refusal};
use crate::words;

/// The failure for a source of `rewind` or of the keys that cannot be read.
pub fn for_source(error: rewind::Error, context: &Context, scratch: &Path) -> Box<Failure> {
    let about = |path: &Path| Context { path: path.to_owned(), ..context.clone() };
    match error {
        rewind::Error::Source(path, error) => {
            let mut failure = for_store(*error, &about(&path));
            // The usual hints name files inside it, which no other program can open.
            let found = recognise(&context.fs, &path, &OpenOptions::default());
            if failure.kind != Kind::Locked && matches!(found, Ok(Found::Archive(_))) {
                let unpack = "unpack the archive and specify the data directory in it instead, or \
                              etcd's file member/snap/db if the archive contains no log";
                (failure.hints, failure.advice) = (vec![Step::say(unpack)], None);
            }
            failure
        }
        rewind::Error::Archive(path, error) => for_backup(*error, &about(&path)),
        rewind::Error::Live(error) => for_live(error, context),
        rewind::Error::Store(StoreError::Io(error)) if error.path == scratch => {
            for_scratch(error.to_string(), context).cause(error.source)
        }
        rewind::Error::Store(error) => for_store(error, context),
        error => Failure::new(Kind::Refused, format!("{}: {error}", words::path(&context.path)))
            .command(context.on_path(Verb::Verify)),
    }
}

/// Why a node could not be taken back or rebuilt.
pub fn for_rewind(error: Error, attempt: &Attempt<'_>) -> Box<Failure> {
    let Attempt { context, bases, cut, .. } = attempt;
    let node = words::path(&context.path);
    let message = format!("{node}: {error}");
    let list = || Step::run(context.on_path(Verb::Inspect).flag("last", "20"));
    let with_base = |what: &str| {
        Step::both(format!("provide {what}"), context.again().flag("base", Value::Blank("BACKUP")))
    };
    let hint = match error {
        error @ (Error::Source(..) | Error::Archive(..) | Error::Live(_) | Error::Store(_)) => {
            return for_source(error, context, &attempt.scratch);
        }
        Error::OtherServer => {
            return Failure::new(Kind::Unsupported, message)
                .command(context.on_path(Verb::Inspect));
        }
        Error::Refused(Refusal::Missing { from, index, missing }) => {
            let fill =
                with_base(&format!("an additional backup whose log contains {}", missing.words()));
            if bases.contains(&from) && index.next() == Some(missing.first()) {
                let alone = Step::both(
                    "without such a backup, read the base alone; it may be from another history",
                    attempt.about(&from).on_path(Verb::Ls),
                );
                return Failure::new(Kind::Refused, message).hints([fill, alone]);
            }
            let shorter = Step::both(
                "without such a backup, rewind to the start of the gap, unless one of your backups \
                 extends further on its own. All later writes are then missing from the copy",
                attempt.plan_before(missing.first().0),
            );
            let can_cut =
                !matches!(cut, Cut::Skip(_)) && !bases.is_empty() && missing.first() > LogIndex(1);
            return Failure::new(Kind::Refused, message)
                .hints([fill])
                .hints(can_cut.then_some(shorter));
        }
        Error::Refused(Refusal::Undecodable { first, last }) => {
            let steps = [
                with_base(&format!("a backup or a saved snapshot that extends to entry {last}")),
                Step::both(
                    format!(
                        "without such a backup, end the log before entry {first}, which loses \
                         every write from that entry onwards"
                    ),
                    attempt.plan_before(first.0),
                ),
            ];
            return Failure::new(Kind::Refused, message).hints(steps);
        }
        Error::Refused(Refusal::BaseAhead { base, is_backup, .. }) => {
            return Failure::new(Kind::Refused, message).hints(use_base(
                &context.path,
                &base,
                is_backup,
                &context.locations,
            ));
        }
        Error::Refused(Refusal::MayPrecedeRestore { step, .. }) => {
            let other = Step::say("otherwise provide a backup taken after the restore");
            return Failure::new(Kind::Refused, message).hints([Step::say(step), other]);
        }
        Error::Refused(
            Refusal::NoState { .. } | Refusal::Applied { .. } | Refusal::TimeInGap(_),
        ) => with_base("a backup or a saved snapshot from before that point"),
        Error::Refused(Refusal::UnsoundBase { base, .. }) => Step::say(format!(
            "provide another backup or saved snapshot instead of --base {}",
            quoted_path(&base)
        )),
        Error::Refused(Refusal::Foreign { base, .. }) => Step::say(format!(
            "leave out --base {}. However, if that backup is a newer state of this cluster, this \
             node's log may end in entries that were never committed: in that case, rewind a node \
             that was up to date. If the backup is newer and this is a single-node cluster, \
             restore the backup instead, or its writes are lost",
            quoted_path(&base)
        )),
        Error::Refused(Refusal::Replaced { .. }) if matches!(cut, Cut::Skip(_)) => Step::say(
            "skip the entry on the other nodes, and let this node rejoin with an empty data \
             directory",
        ),
        Error::Refused(Refusal::Replaced { base, .. }) => {
            let cut = match cut {
                Cut::Until(time) => Flag::new("until", time.to_string()),
                Cut::Before(index) | Cut::Skip(index) => Flag::new("before", index.to_string()),
            };
            Step::both(
                "rewind that backup instead; its entries differ, so check the rewind point",
                attempt.with_cut(&base, cut).switch("dry-run"),
            )
        }
        Error::Refused(Refusal::Dependents { index, .. }) => Step::both(
            "restore the keys from a rewound copy instead, which keeps the later writes",
            attempt.plan_before(index.0),
        ),
        Error::Refused(Refusal::InHistory { steps, .. }) => {
            let steps = procedure::steps_of(&steps, &context.path, &context.locations);
            return Failure::new(Kind::Refused, message).hints(steps).hints([with_base(
                "a backup from before that point, if the server no longer has that history",
            )]);
        }
        Error::Refused(Refusal::TimeAfterLog { .. } | Refusal::TimeBeforeLog { .. }) => {
            let cause = match attempt.lacks_zone {
                true => "a time without a zone is in UTC: add your UTC offset, as in 14:04+01:00",
                false => {
                    "a time without a date means its most recent occurrence: add the date, as in \
                     '2026-12-20 14:04+01:00'"
                }
            };
            let say = format!("{cause}. To see the timestamps of the last entries");
            Step::both(say, context.on_path(Verb::Inspect).flag("last", "20"))
        }
        Error::Refused(Refusal::UnknownMember(ids)) => {
            let steps = ids.iter().take(SHOWN_MAX).map(|id| {
                let again = context.without(&["member"]).flag("member", id.as_str());
                Step::both(format!("if this node is {id}"), again)
            });
            return Failure::new(Kind::Refused, message).hints(steps);
        }
        Error::Refused(Refusal::Apart(base)) => {
            let before = match cut {
                Cut::Before(index) if index.0 > 0 => index.to_string().into(),
                _ => Value::Blank("INDEX"),
            };
            let rewind = Invocation::new(Verb::Rewind).argument(base).flag("before", before);
            let say = "rewind that backup instead of the node, with any earlier backups as --base";
            Step::both(say, rewind.flag("out", Value::Blank("NEW")))
        }
        Error::Refused(Refusal::IsState(_)) => Step::say("restore it with the server's own tool"),
        Error::Refused(Refusal::Damaged(_) | Refusal::NodeAhead(_)) => {
            Step::run(context.on_path(Verb::Verify))
        }
        Error::Refused(Refusal::UnsavedKeys(_)) => {
            Step::say("give an earlier backup of the whole directory as --base instead")
        }
        Error::Refused(Refusal::OtherMember(_)) => Step::say("leave out --member"),
        Error::Refused(Refusal::NoMember) => Step::say("rewind another node"),
        Error::Refused(Refusal::NoNode(_)) => {
            Step::say("specify the whole data directory; pass a saved snapshot with --base")
        }
        Error::Refused(Refusal::NoTimes) => Step::both(
            "to find the index for --before",
            context.on_path(Verb::Inspect).switch("entries").flag("key", Value::Blank("KEY")),
        ),
        Error::Refused(_) => list(),
        _ => return Failure::new(Kind::Mismatch, message).command(context.on_path(Verb::Verify)),
    };
    Failure::new(Kind::Refused, message).hints([hint])
}

/// The way to the later writes of `base`.
fn use_base(node: &Path, base: &Path, is_backup: bool, locations: &Locations) -> [Step; 2] {
    let restore = locations.restore_in_place(base, node);
    let base = quoted_path(base);
    let instead = match is_backup {
        true => Step::both("restore that backup instead", restore),
        false => Step::say(format!(
            "continue from {base} instead: if it is a directory, use it as the node; if it is a \
             snapshot, restore it with the server's own tool"
        )),
    };
    [Step::say(format!("Do not rewind without {base}: that loses these writes too")), instead]
}

/// A rewind of the node at the path of `context`, from which hints derive other rewinds.
pub struct Attempt<'a> {
    /// The node and the command.
    pub context: Context,
    /// The backups and nodes that were given as bases.
    pub bases: &'a [PathBuf],
    /// The directory for temporary copies.
    pub scratch: PathBuf,
    /// Where the log was to end.
    pub cut: Cut,
    /// Whether the operator has given the time of `cut` without a zone.
    pub lacks_zone: bool,
    /// The value of `--member`.
    pub member: Option<&'a str>,
}

impl<'a> Attempt<'a> {
    /// The rewind inside a repair or a recovery, whose cut the operator has not chosen.
    pub fn to_rebuild(context: Context, bases: &'a [PathBuf], scratch: PathBuf) -> Attempt<'a> {
        Attempt {
            context,
            bases,
            scratch,
            cut: Cut::Before(LogIndex(0)),
            lacks_zone: false,
            member: None,
        }
    }

    fn about(&self, path: &Path) -> Context {
        Context { path: path.to_owned(), ..self.context.clone() }
    }

    /// The dry run that ends the log before `index` instead.
    pub fn plan_before(&self, index: u64) -> Invocation {
        self.with_cut(&self.context.path, Flag::new("before", index.to_string())).switch("dry-run")
    }

    /// The command for another `cut` of `node`, with the same bases and without a target.
    pub fn with_cut(&self, node: &Path, cut: Flag) -> Invocation {
        let bases = self.bases.iter().filter(|base| *base != node);
        let member = self.member.filter(|_| node == self.context.path);
        self.about(node)
            .on_path(Verb::Rewind)
            .flags([cut])
            .flag_for_each("base", bases)
            .flag_for_each("member", member)
    }
}

/// A report or a refusal of `rewind` lists at most this many entries or members.
pub const SHOWN_MAX: usize = 20;
