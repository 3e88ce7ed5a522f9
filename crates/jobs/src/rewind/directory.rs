//! Writes the new data directory, and checks it.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::archive::BLOCK_BYTES;
use crate::compare::recover::Peers;
use crate::copy::BatchWriter;
use crate::decode::{CONFIGURATION_CODE, lone_configuration};
use crate::event::{Meter, Observer, Phase};
use crate::model::bytes::{first_nonzero, set_len};
use crate::model::{
    Code, Entry, EntryKind, Findings, GroupId, IoError, LogState, Server, Suffrage,
};
use crate::node::{EntryVisitor, Evidence, NodeState, Reader, changed_values};
use crate::rewind::indexes::next;
use crate::rewind::input::{Files, Kind};
use crate::rewind::{Error, Plan, Refusal, own_layout, saved};
use crate::store::open::create_sink;
use crate::store::servers::questions::PeersJson;
use crate::store::servers::undo::NewNode;
use crate::store::target::{Target, sync_attributes};
use crate::store::{Level, OpenOptions, OpenStore, SinkOptions, unwatched};
use crate::vfs::{Clock, FileKind, Fs, OpenMode, Owner, parent_of};

const NAMES_MAX: usize = 10_000;

/// What a new directory gets besides its state and its entries.
pub(super) enum Directory {
    /// That of a server on hashicorp/raft, with the id under which it is alone.
    Plain(Option<String>, Members),
    /// That of a server with a layout of its own.
    Own(Box<dyn NewNode>),
}

/// How a node on hashicorp/raft learns its members.
pub(super) enum Members {
    Unchanged,
    /// From a `peers.json` with this only one.
    File(Server),
    /// From this entry at the end of its log. A start with a `peers.json` does not join chunks, and panics.
    Entry(Box<Entry>),
}

/// The entry after the last one that makes `own` the only member.
fn lone_entry(plan: &Plan<'_>, own: &Server) -> Result<Entry, Error> {
    let last = plan.chain.entry(plan.last)?.ok_or(Refusal::NoMember)?;
    let mut entry = Entry::command(next(last.index), last.term, &lone_configuration(own));
    (entry.kind, entry.kind_code) = (EntryKind::Configuration, Some(CONFIGURATION_CODE));
    entry.extra.appended_at = last.extra.appended_at;
    Ok(entry)
}

/// A list with one new gossip key. The standard library seeds its hashers from the system's random numbers.
fn new_keyring() -> String {
    let seeded = RandomState::new();
    let key: Vec<u8> = (0..4_u8).flat_map(|part| seeded.hash_one(part).to_le_bytes()).collect();
    format!("[\"{}\"]", data_encoding::BASE64.encode(&key))
}

impl Directory {
    pub fn of(plan: &Plan<'_>, member: Option<&str>) -> Result<Directory, Error> {
        match plan.undo.own_layout {
            Some(layout) => own_layout::draft(plan, layout).map(Directory::Own),
            None => Directory::plain(plan, member),
        }
    }

    fn plain(plan: &Plan<'_>, member: Option<&str>) -> Result<Directory, Error> {
        let Some((_, node)) = plan.node().log.as_ref().filter(|_| !plan.keeps_members()) else {
            return Ok(Directory::Plain(None, Members::Unchanged));
        };
        let named_by = plan.chain.log_with_members();
        let lists = node
            .logs
            .iter()
            .chain(named_by)
            .flat_map(|log| log.membership.iter().chain(&log.earlier));
        let known: Vec<&Server> =
            lists.flat_map(|it| &it.servers).chain(&plan.state.members).collect();
        let current = named_by.and_then(|log| log.last_known_membership());
        let any = known.first().ok_or(Refusal::NoMember)?;
        let ids = || {
            let servers = current.map_or(&plan.state.members[..], |it| &it.servers[..]);
            let servers = if servers.is_empty() { known.clone() } else { servers.iter().collect() };
            let ids: BTreeSet<String> = servers.into_iter().map(|it| it.id.clone()).collect();
            ids.into_iter().collect()
        };
        // Copied from the help, this word would become the node's id.
        let member = member.filter(|id| *id != "ID" || known.iter().any(|it| it.id == *id));
        let is_fixed = plan.server.members.id_file.is_some_and(|file| !file.can_be_configured);
        let fixed = node.identity.as_ref().filter(|it| is_fixed && it.evidence == Evidence::Files);
        if let Some(own) = fixed.filter(|own| member.is_some_and(|it| it != own.id)) {
            return Err(Refusal::OtherMember(own.id.clone()).into());
        }
        let id = member.or(node.identity.as_ref().map(|identity| identity.id.as_str()));
        // A sole voter can only be the one member that its log and its bases have ever listed.
        let is_only_member = plan.is_sole_voter && known.iter().all(|server| server.id == any.id);
        let id = id.or(is_only_member.then_some(any.id.as_str()));
        let id = id.ok_or_else(|| Refusal::UnknownMember(ids()))?;
        // A lone voter never dials its own address, so under a new id any address will do.
        let own = known.iter().find(|it| it.id == id).unwrap_or(any);
        // The log of a base may have members that the node has forgotten.
        let is_alone =
            known.iter().all(|it| it.id == id) && plan.node().first() <= next(plan.after);
        let own =
            Server { id: id.to_owned(), address: own.address.clone(), suffrage: Suffrage::Voter };
        let members = match (is_alone, plan.has_chunks) {
            (true, _) => Members::Unchanged,
            (false, false) => Members::File(own),
            (false, true) => Members::Entry(Box::new(lone_entry(plan, &own)?)),
        };
        Ok(Directory::Plain(Some(id.to_owned()), members))
    }

    pub fn member(&self) -> Option<String> {
        match self {
            Directory::Plain(id, _) => id.clone(),
            Directory::Own(node) => node.lone_id(),
        }
    }

    fn added(&self) -> &[Entry] {
        match self {
            Directory::Plain(_, Members::Entry(entry)) => std::slice::from_ref(entry.as_ref()),
            Directory::Plain(..) => &[],
            Directory::Own(node) => node.added(),
        }
    }

    /// Fills the empty directory `top`, and syncs it.
    pub fn write(
        &self,
        plan: &Plan<'_>,
        (fs, top): (&Arc<dyn Fs>, &Path),
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let opened = plan.node().opened().ok_or(Error::OtherServer)?;
        let store = &opened.description.store;
        let below = plan
            .node()
            .data_dir()
            .and_then(|dir| store.strip_prefix(dir).ok())
            .ok_or(Error::OtherServer)?;
        let log = top.join(below);
        create_dirs(fs.as_ref(), parent_of(&log))?;
        match self {
            Directory::Own(node) => {
                own_layout::write(node.as_ref(), plan, (fs.as_ref(), &log), observer)?
            }
            Directory::Plain(_, members) => {
                write_state(plan, fs.as_ref(), &log, observer)?;
                write_log(
                    plan,
                    self.added(),
                    opened,
                    Target::check(Arc::clone(fs), &log, false)?,
                    observer,
                )?;
                carry_over(plan, store, fs.as_ref(), &log, observer)?;
                if let (Members::File(own), Some(file)) = (members, plan.server.files.peers) {
                    let dir = plan.server.peers_dir(&log);
                    let peers = Peers::of(
                        &dir.clone(),
                        &PeersJson { dir, needs_info: file.needs_info, members: vec![own.clone()] },
                    );
                    let files = peers.files(fs.as_ref());
                    files.into_iter().try_for_each(|(path, text)| {
                        write_file(fs.as_ref(), path, text.as_bytes())
                    })?;
                }
            }
        }
        for (dir, _) in
            walk(fs.as_ref(), top)?.iter().filter(|(_, found)| found.kind == FileKind::Dir)
        {
            fs.sync_dir(dir).map_err(|error| IoError::new("sync", dir, error))?;
        }
        Ok(())
    }

    /// Verifies the new directory, and compares every entry with the plan.
    pub fn check(
        &self,
        plan: &Plan<'_>,
        (fs, top): (&Arc<dyn Fs>, &Path),
        clock: &dyn Clock,
        observer: &mut dyn Observer,
    ) -> Result<Findings, Error> {
        let opened = OpenStore::open(fs, clock, top, &OpenOptions::default(), &mut unwatched);
        let opened = opened.map_err(|error| Error::Mismatch(error.to_string()))?;
        let start = opened.store.state(&GroupId::Unnamed)?.compacted.map(|id| id.index);
        let planned = plan.entries().chain(self.added().iter().cloned().map(Ok));
        let mut planned =
            planned.skip_while(|entry| entry.as_ref().is_ok_and(|it| Some(it.index) <= start));
        let mut wrong = None;
        let mut compare = |found: &Entry| {
            let is_same = |it: &Entry| {
                (it.id(), it.kind, it.payload_bytes())
                    == (found.id(), found.kind, found.payload_bytes())
            };
            if !planned.next().is_some_and(|it| it.as_ref().is_ok_and(is_same)) {
                wrong.get_or_insert(found.index);
            }
        };
        let mut reader = Reader::new((&opened).into(), Level::Full, None, observer)?;
        let mut meter = Meter::start(Phase::Comparing, None, Some(plan.count()), observer)?;
        let state = reader.state(&GroupId::Unnamed)?;
        let log = reader.log(
            GroupId::Unnamed,
            state,
            &|_| {},
            EntryVisitor::Entry(&mut compare),
            &mut meter,
            observer,
        )?;
        meter.finish(observer)?;
        // This is the check of the requests that `verify` makes. With a state file it compares values instead.
        if plan.server.files.state_file.is_none() {
            let mut found = changed_values((&opened).into(), &log, observer)?;
            // A key file that the node lacks is no fault of the new log, and can be added later.
            if let Some(lack) = found.as_mut().filter(|it| it.code == Code::REFUSED_DATA) {
                lack.severity = crate::model::Severity::Warning;
            }
            reader.rule_findings.extend(found);
        }
        let node: NodeState = reader.into_node(vec![log]);
        if let Some(index) = wrong.or(planned.next().transpose()?.map(|entry| entry.index)) {
            return Err(Error::Mismatch(format!("entry {index} differs")));
        }
        let mut findings = node.findings();
        if let Some(error) = findings.iter().find(|finding| finding.is_error()) {
            return Err(Error::Mismatch(error.to_string()));
        }
        // They would name the temporary directory.
        findings.update(|finding| (finding.place, finding.advice) = (None, None));
        Ok(findings
            .iter()
            .filter(|it| it.severity > crate::model::Severity::Info)
            .cloned()
            .collect())
    }
}

fn write_state(
    plan: &Plan<'_>,
    fs: &dyn Fs,
    log: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let snapshots = log.with_file_name("snapshots");
    create_dirs(fs, &snapshots)?;
    let Some(files) = &plan.state.files else { return Ok(()) };
    let state_file =
        plan.server.files.state_file.map(|file| parent_of(log).with_file_name(file.name));
    match (&files.kind, state_file) {
        (Kind::Archive(_), Some(file)) => saved::write_state_file(files, fs, &file, observer),
        (Kind::Archive(_), None) => saved::write_snapshot(files, fs, &snapshots, observer),
        (_, file) => {
            let Files { fs: from, path, .. } = files;
            let to = file.unwrap_or_else(|| snapshots.join(path.file_name().unwrap_or_default()));
            copy_tree((from.as_ref(), path), (fs, &to), observer)
        }
    }
}

fn write_log(
    plan: &Plan<'_>,
    added: &[Entry],
    node: &OpenStore,
    target: Target,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let (page_bytes, segment_bytes) = (node.store.page_bytes(), node.store.segment_bytes());
    let options = SinkOptions { page_bytes, segment_bytes, ..SinkOptions::default() };
    let mut sink = create_sink(node.description.format, target, &options)?;
    let state = LogState { snapshot: None, compacted: None, ..plan.log_state()? };
    sink.begin_group(&GroupId::Unnamed, &state)?;
    let mut writer = BatchWriter::new(sink);
    let mut meter = Meter::start(Phase::Copying, None, Some(plan.count()), observer)?;
    for entry in plan.entries().chain(added.iter().cloned().map(Ok)) {
        let entry = entry?;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        writer.add(entry)?;
    }
    meter.finish(observer)?;
    writer.write_batch()?;
    writer.seal()?.publish()?;
    Ok(())
}

/// Copies the small files that the node needs. A copy that is to be alone forgets where the others are,
/// and gets a gossip key that they lack, also if they have none.
fn carry_over(
    plan: &Plan<'_>,
    store: &Path,
    fs: &dyn Fs,
    log: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let (from, undo) = (plan.node().fs.as_ref(), plan.undo);
    let [old, new] = [store, log].map(|log| plan.server.peers_dir(log).join("peers.json"));
    if plan.keeps_members() && from.metadata(&old).is_ok() {
        copy_tree((from, &old), (fs, &new), observer)?;
    }
    let keyring = new_keyring();
    for name in undo.carried.iter().chain(undo.peer_lists).chain(undo.keyrings) {
        let [old, new] = [store, log].map(|log| parent_of(log).with_file_name(name));
        let is_forgotten = !plan.keeps_members() && undo.peer_lists.contains(name);
        if !plan.keeps_members() && undo.keyrings.contains(name) {
            create_dirs(fs, parent_of(&new))?;
            write_file(fs, &new, keyring.as_bytes())?;
        } else if from.metadata(&old).is_ok() {
            create_dirs(fs, parent_of(&new))?;
            if is_forgotten {
                write_file(fs, &new, &[])?
            } else {
                copy_tree((from, &old), (fs, &new), observer)?
            }
        }
    }
    Ok(())
}

/// Gives everything the owner of the node's log, as far as this process may, and hides it from all but
/// the group with which that log is shared. Returns that owner if the process may not.
pub(super) fn hand_over(
    plan: &Plan<'_>,
    fs: &dyn Fs,
    top: &Path,
) -> Result<Option<Owner>, IoError> {
    let (owner, mut missing) = (plan.node().owner(), None);
    let own = fs.metadata(top).map_err(|error| IoError::new("access", top, error))?;
    let group_bits = plan.node().shared_group_bits();
    for (path, found) in walk(fs, top)?.into_iter().chain([(top.to_owned(), own)]) {
        let is_dir = found.kind == FileKind::Dir;
        let mode = if is_dir { 0o700 } else { 0o600 };
        // Whoever may read the files may also enter their directories.
        let may_enter = if is_dir { (group_bits & 0o040) >> 2 } else { 0 };
        let shared_mode = mode | group_bits | may_enter;
        if found.mode == shared_mode && owner.is_none_or(|owner| owner == found.owner) {
            continue;
        }
        if owner.is_none_or(|owner| fs.hand_over(&path, owner, shared_mode).is_err()) {
            missing = missing.or(owner.filter(|owner| *owner != found.owner));
            fs.set_attributes(&path, mode, found.modified_unix_ns)
                .map_err(|error| IoError::new("set the mode of", &path, error))?;
        }
        sync_attributes(fs, &path, found.kind)
            .map_err(|error| IoError::new("sync", &path, error))?;
    }
    Ok(missing)
}

pub(super) fn walk(
    fs: &dyn Fs,
    dir: &Path,
) -> Result<Vec<(PathBuf, crate::vfs::Metadata)>, IoError> {
    fs.walk(dir, NAMES_MAX).map_err(|error| IoError::new("list", dir, error))
}

pub(super) fn create_dirs(fs: &dyn Fs, dir: &Path) -> Result<(), IoError> {
    let missing: Vec<&Path> = dir
        .ancestors()
        .take_while(|it| !it.as_os_str().is_empty() && fs.metadata(it).is_err())
        .collect();
    missing
        .into_iter()
        .rev()
        .try_for_each(|dir| fs.create_dir(dir).map_err(|error| IoError::new("create", dir, error)))
}

pub(super) fn write_file(fs: &dyn Fs, path: &Path, bytes: &[u8]) -> Result<(), IoError> {
    let written = fs
        .open(path, OpenMode::CreateNew)
        .and_then(|file| file.write_at(0, bytes).and_then(|()| file.sync()));
    written.map_err(|error| IoError::new("write", path, error))
}

/// Copies a file, or a directory with its files.
fn copy_tree(
    (from, old): (&dyn Fs, &Path),
    (fs, new): (&dyn Fs, &Path),
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let found = from.metadata(old).map_err(|error| IoError::new("access", old, error))?;
    if found.kind == FileKind::File {
        return copy_file((from, old), (fs, new), found.size_bytes, observer);
    }
    create_dirs(fs, new)?;
    for (path, found) in walk(from, old)? {
        let new = new.join(path.strip_prefix(old).unwrap_or(&path));
        match found.kind {
            FileKind::Dir => create_dirs(fs, &new)?,
            FileKind::File => copy_file((from, &path), (fs, &new), found.size_bytes, observer)?,
            FileKind::Link | FileKind::Other => {}
        }
    }
    Ok(())
}

/// Copies the first `size_bytes` of a file, syncs the copy, and compares it.
pub(super) fn copy_file(
    (from, old): (&dyn Fs, &Path),
    (fs, new): (&dyn Fs, &Path),
    size_bytes: u64,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let (unread, unwritten) =
        (|error| IoError::new("read", old, error), |error| IoError::new("write", new, error));
    let source = from.open(old, OpenMode::Read).map_err(unread)?;
    let copy = fs.open(new, OpenMode::CreateNew).map_err(unwritten)?;
    copy.set_size(size_bytes).map_err(unwritten)?;
    let mut meter = Meter::start(Phase::Unpacking, None, None, observer)?;
    let (mut block, mut again) = (Vec::new(), Vec::new());
    for at in (0..size_bytes).step_by(BLOCK_BYTES) {
        let len = usize::try_from(size_bytes - at).unwrap_or(BLOCK_BYTES).min(BLOCK_BYTES);
        set_len(&mut block, len);
        set_len(&mut again, len);
        crate::vfs::read_exact_at(source.as_ref(), at, &mut block).map_err(unread)?;
        if first_nonzero(&block).is_some() {
            copy.write_at(at, &block).map_err(unwritten)?;
            crate::vfs::read_exact_at(copy.as_ref(), at, &mut again).map_err(unwritten)?;
            if block != again {
                return Err(Error::Mismatch(format!(
                    "{} differs from {}",
                    new.display(),
                    old.display()
                )));
            }
        }
        meter.reached(at, observer)?;
    }
    copy.sync().map_err(unwritten)?;
    Ok(meter.finish(observer)?)
}
