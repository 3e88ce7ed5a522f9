//! Writes the new data directory, and checks it.
//!
//! The directory gets the chosen state, the planned entries, and the small files that the server
//! needs. Unless the node keeps its members, it becomes the only member, and is cut off from its
//! old cluster. A server with its own layout decides these things itself: see `own_layout`.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{
    Code, Entry, EntryKind, Findings, GroupId, IoError, LogState, Server, Severity, Suffrage,
};
use raftlog_store::open::create_sink;
use raftlog_store::servers::questions::PeersJson;
use raftlog_store::servers::undo::NewNode;
use raftlog_store::target::Target;
use raftlog_store::{Level, OpenOptions, OpenStore, SinkOptions, unwatched};
use raftlog_vfs::{Clock, FileKind, Fs, parent_of};

use crate::compare::recover::Peers;
use crate::copy::BatchWriter;
use crate::decode::{CONFIGURATION_CODE, lone_configuration};
use crate::node::{EntryVisitor, Evidence, NodeState, Reader, changed_values};
use crate::rewind::files::{copy_tree, create_dirs, walk, write_file};
use crate::rewind::indexes::next;
use crate::rewind::input::{Files, Kind};
use crate::rewind::{Error, Plan, Refusal, own_layout, saved};

/// What a new directory gets besides its state and its entries.
pub(super) enum Directory {
    /// For a server on hashicorp/raft. The id is set if the node becomes the only member.
    Plain(Option<String>, Members),
    /// For a server with its own layout.
    Own(Box<dyn NewNode>),
}

/// How a node on hashicorp/raft learns its members.
pub(super) enum Members {
    Unchanged,
    /// From a `peers.json` that lists only this member.
    File(Server),
    /// From this entry at the end of its log. This is for a log with chunks: a server that starts
    /// with a `peers.json` does not join them, and panics.
    Entry(Box<Entry>),
}

/// The id under which the node becomes the only member: the operator's `member`, or else the id in
/// the node's files, or else the id of a sole voter. `known` has the servers of all memberships.
fn lone_id(
    plan: &Plan<'_>,
    node: &NodeState,
    known: &[&Server],
    member: Option<&str>,
) -> Result<String, Refusal> {
    // The placeholder "ID", if copied from the help, must not become the node's id.
    let member = member.filter(|id| *id != "ID" || known.iter().any(|server| server.id == *id));
    if let Some(own) = &node.identity {
        let is_fixed = own.evidence == Evidence::Files
            && plan.server.members.id_file.is_some_and(|file| !file.can_be_configured);
        let id = member.unwrap_or(&own.id);
        if is_fixed && id != own.id {
            return Err(Refusal::OtherMember(own.id.clone()));
        }
        return Ok(id.to_owned());
    }
    if let Some(id) = member {
        return Ok(id.to_owned());
    }
    // A sole voter can only be the one member that its log and its bases have ever listed.
    let known_ids = BTreeSet::from_iter(known.iter().map(|server| &server.id));
    if plan.is_sole_voter
        && known_ids.len() == 1
        && let Some(id) = known_ids.first()
    {
        return Ok(id.to_string());
    }
    // Offer the current members, or else all that are known.
    let current =
        plan.chain.last_known_membership().map_or(&plan.state.members, |list| &list.servers);
    let ids = if current.is_empty() {
        known_ids
    } else {
        current.iter().map(|server| &server.id).collect()
    };
    Err(Refusal::UnknownMember(ids.into_iter().cloned().collect()))
}

/// The entry after the last one that makes `own` the only member.
fn lone_entry(plan: &Plan<'_>, own: &Server) -> Result<Entry, Error> {
    let last = plan.chain.entry(plan.last)?.ok_or(Refusal::NoMember)?;
    let mut entry = Entry::command(next(last.index), last.term, &lone_configuration(own));
    entry.kind = EntryKind::Configuration;
    entry.kind_code = Some(CONFIGURATION_CODE);
    entry.extra.appended_at = last.extra.appended_at;
    Ok(entry)
}

/// A list with one new gossip key. The standard library seeds its hashers from the system's random
/// numbers.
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
        let node = match plan.node().checked() {
            Some(node) if !plan.keeps_members() => node,
            _ => return Ok(Directory::Plain(None, Members::Unchanged)),
        };
        let logs = node.logs.iter().chain(plan.chain.log_with_members());
        let lists = logs.flat_map(|log| log.membership.iter().chain(&log.earlier));
        let known = Vec::from_iter(lists.flat_map(|list| &list.servers).chain(&plan.state.members));
        let any = known.first().ok_or(Refusal::NoMember)?;
        let id = lone_id(plan, node, &known, member)?;

        // A sole voter never dials its own address, so under a new id any address will do.
        let address = known.iter().find(|server| server.id == id).unwrap_or(any).address.clone();
        let own = Server { id: id.clone(), address, suffrage: Suffrage::Voter };
        // Entries from the log of a base may list members that the node has forgotten.
        let has_only_own_entries = plan.node().first() <= next(plan.begins_after());
        let members = if has_only_own_entries && known.iter().all(|server| server.id == id) {
            Members::Unchanged
        } else if plan.has_chunks {
            Members::Entry(Box::new(lone_entry(plan, &own)?))
        } else {
            Members::File(own)
        };
        Ok(Directory::Plain(Some(id), members))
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
        fs: &Arc<dyn Fs>,
        top: &Path,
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
                own_layout::write(node.as_ref(), plan, fs.as_ref(), &log, observer)?
            }
            Directory::Plain(_, members) => {
                write_state(plan, fs.as_ref(), &log, observer)?;
                let target = Target::check(Arc::clone(fs), &log, false)?;
                write_log(plan, self.added(), opened, target, observer)?;
                carry_over(plan, store, fs.as_ref(), &log, observer)?;
                if let Members::File(own) = members
                    && let Some(file) = plan.server.files.peers
                {
                    let dir = plan.server.peers_dir(&log);
                    let json =
                        PeersJson { dir, needs_info: file.needs_info, members: vec![own.clone()] };
                    for (path, text) in Peers::of(&json.dir, &json).files(fs.as_ref()) {
                        write_file(fs.as_ref(), path, text.as_bytes())?;
                    }
                }
            }
        }
        for (path, found) in walk(fs.as_ref(), top)? {
            if found.kind == FileKind::Dir {
                fs.sync_dir(&path).map_err(|error| IoError::new("sync", &path, error))?;
            }
        }
        Ok(())
    }

    /// Verifies the new directory, and compares every entry with the plan.
    pub fn check(
        &self,
        plan: &Plan<'_>,
        fs: &Arc<dyn Fs>,
        top: &Path,
        clock: &dyn Clock,
        observer: &mut dyn Observer,
    ) -> Result<Findings, Error> {
        let opened = OpenStore::open(fs, clock, top, &OpenOptions::default(), &mut unwatched);
        let opened = opened.map_err(|error| Error::Mismatch(error.to_string()))?;
        let start = opened.store.state(&GroupId::Unnamed)?.compacted.map(|id| id.index);
        let planned = plan.entries().chain(self.added().iter().cloned().map(Ok));
        let mut planned =
            planned.skip_while(|read| read.as_ref().is_ok_and(|entry| Some(entry.index) <= start));
        let mut wrong = None;
        let mut compare = |found: &Entry| {
            let is_as_planned = matches!(planned.next(), Some(Ok(entry)) if is_same(&entry, found));
            if !is_as_planned {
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
        // Check the requests as `verify` does. For a server with a state file, `verify` compares
        // values instead.
        if plan.server.files.state_file.is_none() {
            let mut found = changed_values((&opened).into(), &log, observer)?;
            // A key file that the node lacks is no fault of the new log, and can be added later.
            if let Some(finding) = &mut found
                && finding.code == Code::REFUSED_DATA
            {
                finding.severity = Severity::Warning;
            }
            reader.rule_findings.extend(found);
        }
        let node = reader.into_node(vec![log]);
        if let Some(index) = wrong.or(planned.next().transpose()?.map(|entry| entry.index)) {
            return Err(Error::Mismatch(format!("entry {index} differs")));
        }
        let mut findings = node.findings();
        if let Some(error) = findings.iter().find(|finding| finding.is_error()) {
            return Err(Error::Mismatch(error.to_string()));
        }
        // The place and the advice would refer to the temporary directory.
        findings.update(|finding| {
            finding.place = None;
            finding.advice = None;
        });
        Ok(findings.iter().filter(|finding| finding.severity > Severity::Info).cloned().collect())
    }
}

fn is_same(one: &Entry, other: &Entry) -> bool {
    one.id() == other.id() && one.kind == other.kind && one.payload_bytes() == other.payload_bytes()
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
            copy_tree(from.as_ref(), path, fs, &to, observer)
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
    let options = SinkOptions {
        page_bytes: node.store.page_bytes(),
        segment_bytes: node.store.segment_bytes(),
        ..SinkOptions::default()
    };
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

/// Copies the small files that the node needs. A node that becomes the only member gets empty lists
/// of peers, and a new gossip key even if the cluster has none, so that it cannot join the others.
fn carry_over(
    plan: &Plan<'_>,
    store: &Path,
    fs: &dyn Fs,
    log: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let from = plan.node().fs.as_ref();
    let undo = plan.undo;
    let [old, new] = [store, log].map(|log| plan.server.peers_dir(log).join("peers.json"));
    if plan.keeps_members() && from.metadata(&old).is_ok() {
        copy_tree(from, &old, fs, &new, observer)?;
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
                copy_tree(from, &old, fs, &new, observer)?
            }
        }
    }
    Ok(())
}
