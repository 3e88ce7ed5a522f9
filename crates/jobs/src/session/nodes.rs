//! Opens the nodes of a cluster, each a directory, a backup or a summary, and knows on which machine
//! a command for it must run.

use std::io::Read;
use std::path::{Path, PathBuf};

use raftlog_model::{GroupId, Verb};
use raftlog_store::embedded::records_only_tables;
use raftlog_store::{OpenStore, Owner};
use raftlog_vfs::{FileKind, OpenMode};
use schemars::JsonSchema;
use serde::Serialize;

use crate::advice::{Flag, Invocation, Locations, ShellCommand, Step, Value, shell};
use crate::archive::FileReader;
use crate::compare::few_groups::Grouping;
use crate::compare::nodes::Compared;
use crate::compare::summary::{BYTES_MAX, NoSummary, Summary};
use crate::failure::{Failure, Kind, Result};
use crate::session::opening::{source_at, source_of};
use crate::session::pipe::is_piped;
use crate::session::reach::{Reached, begins_as_archive, share_layout};
use crate::session::sources::member_words;
use crate::session::{Notice, Session, Source};
use crate::words;

/// A node that the operator named.
pub struct Given {
    /// Its path on the command line.
    pub name: PathBuf,
    /// What was read of it.
    pub read: Result<Stored>,
    /// `None` for a directory of this machine.
    pub home: Option<Home>,
    /// Whether this is a live copy of a directory of this machine.
    pub is_live_copy: bool,
    /// Whether its name or its first bytes show that it is meant to be a summary.
    is_summary: bool,
    /// Where its log was opened.
    reached: Option<Reached>,
}

/// What is known of a node.
pub enum Stored {
    /// Its log.
    Opened(Box<OpenStore>),
    /// Its summary.
    Summary(Summary),
}

/// Where the files of a node are.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Home {
    /// The path of the summary or the backup, as given on the command line.
    pub node: String,
    /// The member that a backup records; absent if it records none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// Whether `member` was only guessed from the name of a directory.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub member_by_name_only: bool,
    /// The machine; null if a backup does not record it.
    pub host: Option<String>,
    /// The path on that machine. Without a host, only its last component is known.
    pub path: PathBuf,
    /// `summary` or `backup`.
    pub kind: &'static str,
    /// When it was made; null if that is not recorded.
    pub made_at: Option<String>,
    /// Whether it was made while its server may have been running.
    pub live: bool,
}

impl Home {
    /// Says what the file on the command line is.
    pub fn sentence(&self) -> String {
        let member = self.member.as_deref().map_or(String::new(), |member| {
            format!(", {}", member_words(Some(member), self.member_by_name_only))
        });
        format!("{} is a {} of {}{member}", self.node, self.kind, self.words())
    }

    /// The name of the machine, or a description of it.
    pub fn machine(&self) -> String {
        self.host.clone().unwrap_or_else(|| format!("the machine where {} was made", self.node))
    }

    /// The path and the machine.
    pub fn words(&self) -> String {
        format!("{} on {}", self.path.display(), self.machine())
    }
}

impl Given {
    pub(crate) fn subject(&self) -> Option<Compared<'_>> {
        Some(match self.read.as_ref().ok()? {
            Stored::Opened(opened) if let Some(home) = &self.home => {
                Compared::Backup { source: opened.as_ref().into(), is_live: home.live }
            }
            Stored::Opened(opened) if self.is_live_copy => Compared::Live(opened.as_ref().into()),
            Stored::Opened(opened) => Compared::Store(opened.as_ref().into()),
            Stored::Summary(summary) => Compared::Summary(summary),
        })
    }

    /// `None` if the node cannot be read.
    pub fn server(&self) -> Option<Option<Owner>> {
        match self.read.as_ref().ok()? {
            Stored::Opened(opened) => Some(opened.description.server()),
            Stored::Summary(summary) => Some(summary.node_state().ok()?.0.server),
        }
    }

    /// Whether raftlog was interrupted while it changed the node.
    pub fn is_partly_changed(&self) -> bool {
        match &self.read {
            Ok(Stored::Opened(_)) => false,
            Ok(Stored::Summary(summary)) => summary.is_partly_changed,
            Err(failure) => failure.is_unfinished_change(),
        }
    }

    /// The path of the node's own files, on their machine.
    pub(crate) fn own_path(&self) -> &Path {
        self.home.as_ref().map_or(&self.name, |home| &home.path)
    }

    /// The step that runs `command`, which names [`Given::own_path`], on the node's machine.
    pub(crate) fn at_home(&self, command: impl Into<ShellCommand>) -> Step {
        Step {
            say: self.home.as_ref().map(|home| format!("on {}", home.machine())),
            ..Step::run(command)
        }
    }

    /// The step that verifies the node's own files.
    pub(crate) fn step_to_verify(&self, locations: &Locations) -> Step {
        self.at_home(locations.command(Verb::Verify, self.own_path()))
    }

    /// The step that repairs the node's own files.
    pub(crate) fn step_to_repair(&self, locations: &Locations) -> Step {
        self.at_home(locations.command(Verb::Repair, self.own_path()).switch("in-place"))
    }

    /// The step that shows the entries from `first` to `last`. A backup is read where it is.
    pub(crate) fn step_to_inspect(
        &self,
        (first, last): (u64, u64),
        group: Option<&GroupId>,
        locations: &Locations,
    ) -> Step {
        let inspect = |path| {
            let entries = locations
                .command(Verb::Inspect, path)
                .switch("entries")
                .flag("index", format!("{first}..{last}"));
            entries.flag("payload", "auto").flags(group.map(Flag::for_group))
        };
        if matches!(self.read, Ok(Stored::Summary(_))) {
            return self.at_home(inspect(self.own_path()));
        }
        Step::run(inspect(&self.name).continued().switch_if(self.is_live_copy, "live"))
    }
}

fn in_utc(unix_s: u64) -> Option<String> {
    Some(jiff::Timestamp::from_second(unix_s.try_into().ok()?).ok()?.to_string())
}

fn is_named_as_summary(path: &Path) -> bool {
    path.extension().is_some_and(|end| end == "summary")
}

fn step_to_summarise(path: &Path) -> Step {
    let summary = Invocation::new(Verb::Summary).argument(Value::Blank("DIR"));
    let remote = shell("ssh HOST").running(summary);
    Step::both(
        "create the summary again",
        if is_piped(path) { remote } else { remote.into_file(path) },
    )
}

impl Session {
    /// The failure for the first of `nodes` that stands for a summary, but cannot be read as one. That
    /// says nothing about the node itself, so it must not count as lost. `kind` is that of the failure,
    /// unless raftlog or this machine is the cause.
    pub fn unusable_summary(&self, nodes: &mut Vec<Given>, kind: Kind) -> Option<Box<Failure>> {
        let has_summaries = nodes.iter().any(|node| node.is_summary);
        let size_of = |path: &Path| {
            self.fs
                .metadata(path)
                .ok()
                .filter(|it| it.kind == FileKind::File)
                .map(|it| it.size_bytes)
        };
        let is_unusable = |node: &Given| {
            let Err(failure) = &node.read else { return false };
            let is_named_as_log =
                node.name.extension().is_some_and(|it| it == "db" || it == "redb");
            let size_bytes = size_of(&node.name).filter(|_| has_summaries && !is_named_as_log);
            let is_no_log = size_bytes.is_some_and(|it| it == 0 || failure.kind == Kind::NotFound);
            let is_directory = self.fs.list(&node.name).is_ok();
            (node.is_summary && !is_directory) || is_no_log
        };
        let Given { name, read, .. } = nodes.swap_remove(nodes.iter().position(is_unusable)?);
        let failure = read.err()?;
        let path = words::path(&name);
        let what = match size_of(&name) {
            _ if matches!(failure.kind, Kind::Io | Kind::Unsupported) => {
                let kind = if kind == Kind::Refused { kind } else { failure.kind };
                return Some(Box::new(Failure { kind, ..*failure }));
            }
            Some(0) => format!("{path} is empty"),
            Some(_) if failure.kind == Kind::NotFound => {
                format!("{path} does not contain a summary")
            }
            _ => failure.message,
        };
        let message = format!("{what}; nothing is known about that node");
        Some(Failure::new(kind, message).hints([step_to_summarise(&name)]))
    }

    /// Reads the redb logs among `nodes` with the layout that another node records.
    pub fn share_layout(&self, nodes: &mut [Given]) -> Result<()> {
        let logs = nodes.iter_mut().filter_map(|node| match (&node.reached, &mut node.read) {
            // It has no entries for which the others would have to give up their decoding.
            (_, Ok(Stored::Opened(opened))) if records_only_tables(opened.store.as_ref()) => None,
            (Some(reached), Ok(Stored::Opened(opened))) => Some((reached, &mut **opened)),
            _ => None,
        });
        share_layout(logs.collect(), &self.open_options())
    }

    /// Names the group of each node that has a single table such as `log_3`, if the other `nodes` show that
    /// this is a group. The operator's choice of tables wins.
    pub fn share_group_pattern(&self, nodes: &mut [Given]) -> Result<()> {
        let mut options = self.open_options();
        if options.redb.logs_table.is_some() || options.redb.layout.is_some() {
            return Ok(());
        }
        let groupings = Vec::from_iter(nodes.iter().map(|node| match &node.read {
            Ok(Stored::Opened(opened)) => Grouping::of_store(opened.store.as_ref()),
            Ok(Stored::Summary(summary)) => Grouping::of_summary(summary),
            Err(_) => Grouping::default(),
        }));
        let Some(pattern) = Grouping::pattern_of(&groupings) else { return Ok(()) };
        options.redb.group_pattern = Some(pattern.clone());
        for (node, grouping) in nodes.iter_mut().zip(groupings) {
            let Some(group) = grouping.lone_group(&pattern) else { continue };
            match (&mut node.read, &node.reached) {
                (Ok(Stored::Summary(summary)), _) => summary.name_lone_group(&group),
                (Ok(Stored::Opened(opened)), Some(reached)) => {
                    **opened =
                        reached.open(&reached.path, &mut source_at(&reached.path), &options)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Opens a node and describes it. From then on, this session sees the files in its backup.
    pub fn open_node(&mut self, name: &Path) -> (Given, Source) {
        let (mut source, mut home, node) =
            (source_at(name), None, name.to_string_lossy().into_owned());
        let mut is_live_copy = false;
        let mut opened_at = None;
        let summary = self.read_summary(name);
        let is_summary = is_named_as_summary(name)
            || summary.as_ref().map_or_else(|failure| failure.kind != Kind::Io, Option::is_some);
        let read = summary.and_then(|summary| {
            if let Some(summary) = summary {
                if let Ok((_, description)) = summary.node_state() {
                    source = Source { path: source.path.clone(), ..source_of(description) };
                }
                let (host, path) = (Some(summary.host.clone()), summary.path.clone());
                let (made_at, live) = (in_utc(summary.made_unix_s), summary.is_live);
                home = Some(Home {
                    node,
                    member: None,
                    member_by_name_only: false,
                    host,
                    path,
                    kind: "summary",
                    made_at,
                    live,
                });
                return Ok(Stored::Summary(summary));
            }
            let options = self.open_options();
            let reached = self.reach(name, &options)?;
            home = reached.backup.as_ref().map(|origin| Home {
                node,
                member: reached.provenance.as_ref().and_then(|it| it.member.clone()),
                member_by_name_only: reached
                    .provenance
                    .as_ref()
                    .is_some_and(|it| it.member_by_name_only),
                host: origin.as_ref().map(|origin| origin.host.clone()),
                path: origin
                    .as_ref()
                    .map_or(reached.path.file_name().unwrap_or_default().into(), |it| {
                        it.path.clone().into()
                    }),
                kind: "backup",
                made_at: reached.made_unix_s.and_then(in_utc),
                live: reached.is_live,
            });
            is_live_copy = self.is_live && reached.backup.is_none();
            self.include_backup(&reached);
            let opened = reached.open(name, &mut source, &options)?;
            self.refuse_outdated(&opened.description)?;
            self.notify(Notice::Recognised(&source));
            opened_at = Some(reached);
            Ok(Stored::Opened(Box::new(opened)))
        });
        (
            Given {
                name: name.to_owned(),
                read,
                home,
                is_live_copy,
                is_summary,
                reached: opened_at,
            },
            source,
        )
    }

    /// The summary at `path`. `None` if this is something else. An archive in a pipe is kept, so that
    /// this session can open it.
    fn read_summary(&mut self, path: &Path) -> Result<Option<Summary>> {
        let mut file = match (is_piped(path), self.fs.open(path, OpenMode::Read)) {
            (true, _) => self.open_pipe(path)?,
            (_, Ok(file)) => Box::new(FileReader::new(file)),
            _ => return Ok(None),
        };
        let (mut bytes, name) = (Vec::new(), words::path(path));
        file.by_ref()
            .take(Summary::HEAD_BYTES as u64)
            .read_to_end(&mut bytes)
            .map_err(self.io_failure("read", path))?;
        if !Summary::begins(&bytes) {
            if is_piped(path) && begins_as_archive(&bytes) {
                *self = self.with_copy_of(path, &mut bytes.as_slice().chain(file))?;
            } else if is_piped(path) || is_named_as_summary(path) {
                let what = if bytes.is_empty() { "is empty" } else { "does not contain a summary" };
                return Err(Failure::new(Kind::NotFound, format!("{name} {what}")));
            }
            return Ok(None);
        }
        file.take(BYTES_MAX as u64)
            .read_to_end(&mut bytes)
            .map_err(self.io_failure("read", path))?;
        Summary::from_json(&bytes).map(Some).map_err(|error| match error {
            NoSummary::Newer(_) => Failure::new(Kind::Unsupported, format!("{name}: {error}"))
                .hint("use the version of raftlog that created the summary"),
            _ => Failure::new(Kind::Damaged, format!("{name}: {error}")),
        })
    }
}
