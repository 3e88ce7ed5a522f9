//! The change that puts a job's result in place, and the fingerprint that ties the two together.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use raftlog_model::change::{Action, Losses};
use raftlog_model::event::Observer;
use raftlog_store::open::app_files::usual_fastlog;
use raftlog_store::open::recognise;
use raftlog_store::target::placeholder::{self, Placeholder};
use raftlog_store::{Format, Found, OpenOptions, Recognised, servers};
use raftlog_vfs::{Fs, parent_of};
use xxhash_rust::xxh3::Xxh3;

use crate::change::files::{children, exists, failed};
use crate::change::inventory::Inventory;
use crate::change::plan::targets_of;
use crate::change::rollback_place::rollback_place;
use crate::change::{Change, Error, Lease, Log, Node};

/// The action that takes the redb log at `log` out of use. Its path must not be left free, because the old
/// application would start there with an empty log.
pub fn replace_with_placeholder(fs: &dyn Fs, log: &Path, fastlog: &Path) -> Action {
    let import_number = Placeholder::at(fs, log).and_then(|found| found.import_number);
    Action::Write {
        file: log.to_owned(),
        bytes: placeholder::bytes_for(fs, log, fastlog, import_number),
    }
}

/// A result, and how it gets into a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Installation {
    /// A log, which replaces the node's log. Or a data directory, whose log, snapshots and state file
    /// replace those of the node.
    pub result: PathBuf,
    /// Where a log belongs, if not at the usual place for its format.
    pub at: Option<PathBuf>,
    /// Further files, each with its path in the node.
    pub also: Vec<(PathBuf, PathBuf)>,
    /// Further files of the node that must go.
    pub set_aside: Vec<PathBuf>,
    /// What the node lacks afterwards.
    pub losses: Losses,
    /// Whether the path of the new log has a FastLog that no application has opened, which is replaced.
    pub replaces_trial: bool,
}

impl Installation {
    /// For a result that needs nothing else, and loses nothing.
    pub fn of(result: impl Into<PathBuf>) -> Installation {
        Installation { result: result.into(), ..Installation::default() }
    }

    /// The change that installs the result in `node`.
    ///
    /// # Errors
    /// If the result is neither a log nor a data directory, or has no place in the node.
    pub fn change(&self, node: &Node, options: &OpenOptions) -> Result<Change, Error> {
        let options = OpenOptions { format: None, ..options.clone() };
        let result = match recognise(&node.fs, &self.result, &options) {
            Ok(Found::Store(found)) => *found,
            Ok(_) => return Err(self.unfit("this is an archive, not a result that can be applied")),
            Err(error) => return Err(Error::Unrecognised(self.result.clone(), Box::new(error))),
        };
        let own = node.description().ok_or_else(|| {
            Error::Unfit(node.home.clone(), "raftlog cannot determine which of its logs to replace")
        })?;
        let is_result = |path: &Path| node.resolved(path) == node.resolved(&self.result);
        if is_result(&own.store) || is_result(&node.home) {
            return Err(self.unfit("this is the node itself, not a result that can be applied"));
        }
        let mut change = if result.store == self.result {
            self.of_log(node, own, result.format)?
        } else {
            of_directory(node, own, &result)?
        };
        change
            .actions
            .extend(self.also.iter().cloned().map(|(new, at)| Action::Install { new, at }));
        Ok(self.with_removals_and_losses(change))
    }

    fn unfit(&self, why: &'static str) -> Error {
        Error::Unfit(self.result.clone(), why)
    }

    fn with_removals_and_losses(&self, mut change: Change) -> Change {
        change.actions.extend(self.set_aside.iter().cloned().map(Action::SetAside));
        Change { losses: self.losses, ..change }
    }

    /// As [`Installation::change`], but in a dry run the result need not exist.
    ///
    /// # Errors
    /// As for [`Installation::change`].
    pub fn planned(
        &self,
        node: &Node,
        options: &OpenOptions,
        dry_run: bool,
    ) -> Result<Change, Error> {
        if !dry_run || node.fs.metadata(&self.result).is_ok() {
            return self.change(node, options);
        }
        let log = node.description().map(|found| found.store.clone());
        let at = self.at.clone().or(log).unwrap_or(node.home.clone());
        let install = Action::Install { new: self.result.clone(), at };
        Ok(self.with_removals_and_losses(Change::of([install])))
    }

    /// Where a log in `format` is installed in the node that `own` describes.
    ///
    /// # Errors
    /// If the node does not show where the application looks for its redb log.
    pub(crate) fn place(
        &self,
        node: &Node,
        own: &Recognised,
        format: Format,
    ) -> Result<PathBuf, Error> {
        if let Some(at) = &self.at {
            return Ok(at.clone());
        }
        Ok(match (own.format, format) {
            (old, new) if old == new => own.store.clone(),
            (Format::Redb, Format::FastLog) => usual_fastlog(&own.store),
            (Format::FastLog, Format::Redb) => rollback_place(&node.fs, own)?,
            _ => place_by_server(own, format).unwrap_or_else(|| own.store.clone()),
        })
    }

    /// The change for a result that is a single log in `format`.
    fn of_log(&self, node: &Node, own: &Recognised, format: Format) -> Result<Change, Error> {
        let fs = node.fs();
        let at = self.place(node, own, format)?;
        let mut change = Change::default();
        let is_in_place = node.resolved(&at) == node.resolved(&self.result);
        if !is_in_place {
            change.actions.push(Action::Install { new: self.result.clone(), at: at.clone() });
        }
        let log_moves = node.resolved(&at) != node.resolved(&own.store);
        if log_moves {
            let is_free = children(fs, &at).is_ok_and(|names| names.is_empty())
                || fs.metadata(&at).is_err()
                || placeholder::read(fs, &at).is_ok_and(|target| target.is_some());
            if !is_free && !is_in_place && !self.replaces_trial {
                let why = "the new log must be installed at this path, but the path already exists";
                return Err(Error::Unfit(at, why));
            }
            change.actions.extend(retire_old_log(fs, own, &at, format));
        }
        change.new_log = Some(Log::new(at, format));
        Ok(change)
    }
}

/// The path beside the log `own` at which servers look for a log in `format`. `None` unless the node's
/// server supports that format.
fn place_by_server(own: &Recognised, format: Format) -> Option<PathBuf> {
    own.server()?.store(format)?;
    let spots = servers::all().flat_map(|server| server.log.opens);
    let mut spots = spots.filter(|spot| spot.format == Some(format));
    let name = spots.find_map(|spot| Path::new(spot.path).file_name())?;
    Some(own.store.with_file_name(name))
}

/// The actions that take the log `own` out of use, when a log in `format` is installed at another path, `at`.
fn retire_old_log(fs: &dyn Fs, own: &Recognised, at: &Path, format: Format) -> Vec<Action> {
    let log = &own.store;
    match (own.format, format) {
        (Format::Redb, Format::FastLog) if fs.list(log).is_err() => vec![
            replace_with_placeholder(fs, log, at),
            Action::SetAside(placeholder::unfinished_import(at)),
        ],
        // The placeholder of an earlier conversion must lead to the new path.
        (Format::FastLog, Format::FastLog)
            if let Some(found) = Placeholder::near(fs, log, &own.path) =>
        {
            vec![replace_with_placeholder(fs, &found.path, at), Action::SetAside(log.clone())]
        }
        _ => vec![Action::SetAside(log.clone())],
    }
}

/// The change for a result that is a data directory. It replaces the folder of the log, and the state
/// file. The other files of a node, such as its gossip keys, stay.
fn of_directory(node: &Node, own: &Recognised, result: &Recognised) -> Result<Change, Error> {
    let unfit = |why| Error::Unfit(result.path.clone(), why);
    let top = own.data_dir.as_ref().ok_or_else(|| {
        unfit("this is a data directory, but the path given for the node is only a log")
    })?;
    let log = result
        .store
        .strip_prefix(&result.path)
        .map_err(|_| unfit("its log is outside the directory"))?;
    // A log that lies directly in the data directory is replaced alone.
    let folder = log.parent().filter(|dir| dir.file_name().is_some()).unwrap_or(log);
    let own_folder = parent_of(own.server_place.as_ref().unwrap_or(&own.store));
    if folder != log && node.resolved(own_folder) != node.resolved(&top.join(folder)) {
        return Err(unfit(
            "its log is in a different subdirectory than the node's log, so it belongs to another \
             kind of server",
        ));
    }
    let state_file = result
        .server()
        .or(own.server())
        .and_then(|server| server.files.state_file)
        .map(|file| Path::new(file.name));
    let mut change = Change::default();
    for part in [folder].into_iter().chain(state_file) {
        let new = result.path.join(part);
        let at = top.join(part);
        change.actions.push(if exists(node.fs(), &new)? {
            Action::Install { new, at }
        } else {
            Action::SetAside(at)
        });
    }
    change.new_log = Some(Log::new(top.join(log), result.format));
    Ok(change)
}

/// Identifies the contents of a node, the result that was made from it, and what installing it loses.
/// It guards against mistakes, not against attackers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint {
    node: u64,
    /// `None` if another program is yet to write the result.
    result: Option<u64>,
    losses: Losses,
}

impl Fingerprint {
    /// For a `change` that installs a result, or else for any result with these `losses`.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn of(
        node: &Node,
        change: Option<&Change>,
        losses: Losses,
        observer: &mut dyn Observer,
    ) -> Result<Fingerprint, Error> {
        Fingerprint::reading(node, &mut Inventory::default(), change, losses, observer)
    }

    /// Like [`Fingerprint::of`], but reuses and extends the digests in `known`.
    fn reading(
        node: &Node,
        known: &mut Inventory,
        change: Option<&Change>,
        losses: Losses,
        observer: &mut dyn Observer,
    ) -> Result<Fingerprint, Error> {
        let fs = node.fs();
        let watched = node.watched();
        known.read(fs, &watched, observer)?;
        let mut hasher = Xxh3::new();
        hasher.update(losses.names().concat().as_bytes());
        for action in change.iter().flat_map(|change| &change.actions) {
            for path in targets_of(action).into_iter().map(|path| node.resolved(path)) {
                hasher.update(
                    path.strip_prefix(&node.home).unwrap_or(&path).as_os_str().as_encoded_bytes(),
                );
            }
            if let Action::Install { new, .. } = action {
                let new = fs.canonicalize(new).map_err(failed("access", new))?;
                known.read(fs, &[new.as_path()], observer)?;
                hasher.update(&known.part(&[new.as_path()]).digest(&new).to_le_bytes());
            }
        }
        let of_node = known.part(&watched).digest(&node.home) as u64;
        Ok(Fingerprint { node: of_node, result: change.map(|_| hasher.digest()), losses })
    }

    /// What installing the result loses.
    pub fn losses(self) -> Losses {
        self.losses
    }

    /// Whether a match proves that the result is exactly what raftlog wrote and compared.
    pub(crate) fn covers_result(self) -> bool {
        self.result.is_some()
    }
}

impl Lease<'_> {
    /// Checks that the node, and the `result` that `change` installs, are those of `expected`.
    ///
    /// # Errors
    /// `NodeDiffers` or `ResultDiffers`, or if a file cannot be read.
    pub fn expect(
        &mut self,
        expected: Fingerprint,
        result: &Path,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let change = expected.covers_result().then_some(change);
        let found =
            Fingerprint::reading(&self.node, &mut self.known, change, expected.losses, observer)?;
        if found.node != expected.node {
            return Err(Error::NodeDiffers);
        }
        if found == expected { Ok(()) } else { Err(Error::ResultDiffers(result.to_owned())) }
    }
}

/// The losses by the digit that ends a fingerprint.
const LOSSES: [Losses; 4] = [Losses::NONE, Losses::ENTRIES, Losses::VOTE, Losses::ALL];

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.node)?;
        if let Some(result) = self.result {
            write!(f, "{result:016x}")?;
        }
        write!(
            f,
            "-{}",
            LOSSES.iter().position(|losses| *losses == self.losses).unwrap_or_default()
        )
    }
}

impl FromStr for Fingerprint {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Fingerprint, &'static str> {
        parse_fingerprint(text)
            .ok_or("expected the complete fingerprint that raftlog printed with the result")
    }
}

fn parse_fingerprint(text: &str) -> Option<Fingerprint> {
    let (digests, losses) = text.split_once('-')?;
    let (node, result) = digests.split_at_checked(16)?;
    Some(Fingerprint {
        node: u64::from_str_radix(node, 16).ok()?,
        result: match result.len() {
            0 => None,
            16 => Some(u64::from_str_radix(result, 16).ok()?),
            _ => return None,
        },
        losses: *LOSSES.get(losses.parse::<usize>().ok()?)?,
    })
}
