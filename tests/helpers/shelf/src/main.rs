//! A small replicated key-value store on raft-rs. Settings are NAME=VALUE arguments:
//!
//! id, dir, socks    the node's id, its data directory, and the directory of all nodes' sockets
//! log               redb | import (import_from) | direct (import_redb) | export (export_to, then exit)
//! style             the tables in redb: see old.rs
//! sm                mem | file (sm.redb) | shared (in the log's file; state.redb on FastLog)
//! snap              stored (with data, in the log) | made (from the durable state machine, on demand)
//! every, keep       a snapshot after `every` entries; `keep` entries before it stay in the log
//! boot, voters      conf (a ConfState) | snap (a snapshot at index 1) | none; the first voters
//! show              1: print what the log returns, and exit
//! async, groups     asynchronous Readys on FastLog; the names of several groups
mod old;
use old::{OldLog, R};
use protobuf::Message as _;
use raft::prelude::*;
use raft::{GetEntriesContext, StateRole};
use raftlog_raft_rs::{LogStore, Persisting, Record, Switch, WritableStorage};
use redb2::{Database, ReadableTable, TableDefinition as T};
use std::collections::{BTreeMap, HashMap};
use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::mpsc::{channel, sync_channel, Sender, SyncSender};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

fn arg(name: &str, default: &str) -> String {
    let prefix = format!("{name}=");
    std::env::args()
        .filter_map(|a| a.strip_prefix(&prefix).map(String::from))
        .next_back()
        .unwrap_or(default.into())
}
fn num(name: &str, default: &str) -> u64 {
    arg(name, default).parse().unwrap()
}

#[derive(Default)]
struct Machine {
    data: BTreeMap<String, String>,
    applied: u64,
    term: u64,
    conf: ConfState,
    db: Option<Arc<Database>>,
    group: String,
}

impl Machine {
    fn open(db: Option<Arc<Database>>, group: &str) -> R<Machine> {
        let mut m = Machine { db: db.clone(), group: group.into(), ..Default::default() };
        let Some(db) = db else { return Ok(m) };
        let w = db.begin_write()?;
        for row in w.open_table(T::<&str, &str>::new(&format!("items{group}")))?.iter()? {
            let (k, v) = row?;
            m.data.insert(k.value().into(), v.value().into());
        }
        {
            let t = w.open_table(T::<&str, &[u8]>::new(&format!("items_info{group}")))?;
            let n = |k: &str| {
                t.get(k).unwrap().map_or(0, |v| u64::from_be_bytes(v.value().try_into().unwrap()))
            };
            (m.applied, m.term) = (n("applied_index"), n("applied_term"));
            m.conf = ConfState::parse_from_bytes(
                &t.get("peers")?.map_or(vec![], |v| v.value().to_vec()),
            )?;
        }
        w.commit()?;
        Ok(m)
    }
    fn save(&self, changed: &[String], clear: bool) -> R<()> {
        let Some(db) = &self.db else { return Ok(()) };
        let w = db.begin_write()?;
        {
            let mut t = w.open_table(T::<&str, &str>::new(&format!("items{}", self.group)))?;
            if clear {
                t.retain(|_, _| false)?;
            }
            for k in changed {
                t.insert(&**k, &*self.data[k])?;
            }
            let mut t =
                w.open_table(T::<&str, &[u8]>::new(&format!("items_info{}", self.group)))?;
            t.insert("applied_index", &self.applied.to_be_bytes()[..])?;
            t.insert("applied_term", &self.term.to_be_bytes()[..])?;
            t.insert("peers", &self.conf.write_to_bytes()?[..])?;
        }
        Ok(w.commit()?)
    }
    fn text(&self) -> String {
        self.data.iter().fold("v1\n".into(), |s: String, (k, v)| s + k + "=" + v + "\n")
    }
    fn snapshot(&self) -> Snapshot {
        let mut s = Snapshot { data: self.text().into_bytes().into(), ..Default::default() };
        let m = s.mut_metadata();
        (m.index, m.term) = (self.applied, self.term);
        m.set_conf_state(self.conf.clone());
        s
    }
    fn install(&mut self, s: &Snapshot) -> R<()> {
        let text =
            std::str::from_utf8(&s.data)?.strip_prefix("v1\n").ok_or("a snapshot without data")?;
        self.data = text
            .lines()
            .filter_map(|l| l.split_once('='))
            .map(|(k, v)| (k.into(), v.into()))
            .collect();
        let m = s.get_metadata();
        (self.applied, self.term, self.conf) = (m.index, m.term, m.get_conf_state().clone());
        self.save(&self.data.keys().cloned().collect::<Vec<_>>(), true)
    }
}

#[derive(Clone)]
enum Store {
    Old(OldLog, Option<Arc<Mutex<Machine>>>),
    Fast(LogStore),
}
macro_rules! both {
    ($s:expr, $l:ident => $e:expr) => {
        match $s {
            Store::Old($l, _) => $e,
            Store::Fast($l) => $e,
        }
    };
}
impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        both!(self, l => l.initial_state())
    }
    fn entries(
        &self,
        a: u64,
        b: u64,
        max: impl Into<Option<u64>>,
        c: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        both!(self, l => l.entries(a, b, max, c))
    }
    fn term(&self, i: u64) -> raft::Result<u64> {
        both!(self, l => l.term(i))
    }
    fn first_index(&self) -> raft::Result<u64> {
        both!(self, l => l.first_index())
    }
    fn last_index(&self) -> raft::Result<u64> {
        both!(self, l => l.last_index())
    }
    fn snapshot(&self, i: u64, to: u64) -> raft::Result<Snapshot> {
        if let Store::Old(_, Some(m)) = self {
            return Ok(m.lock().unwrap().snapshot());
        }
        both!(self, l => l.snapshot(i, to))
    }
}
impl Store {
    fn set_commit(&self, i: u64) -> R<()> {
        both!(self, l => Ok(l.set_commit(i)?))
    }
    fn set_conf(&self, c: &ConfState) -> R<()> {
        match self {
            Store::Old(l, _) => l.clone().set_conf_state(c),
            Store::Fast(l) => Ok(l.set_conf_state(c)?),
        }
    }
}

enum Event {
    Raft(usize, Message),
    Client(String, Sender<String>),
    Persisted(usize, u64, Vec<Message>),
}

struct Net {
    peers: HashMap<u64, SyncSender<Vec<u8>>>,
    blocked: Vec<u64>,
}
fn frame(kind: u8, body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32).to_be_bytes()[..], &[kind], body].concat()
}
impl Net {
    fn send(&mut self, group: usize, node: &mut RawNode<Store>, messages: Vec<Message>) {
        for m in messages {
            if !self.blocked.contains(&m.to) {
                let to = m.to;
                let peer = self.peers.entry(to).or_insert_with(|| {
                    let (tx, rx) = sync_channel::<Vec<u8>>(512);
                    let (path, mut link) = (format!("{}/{to}", arg("socks", ".")), None);
                    std::thread::spawn(move || {
                        for bytes in rx {
                            link = link.take().or_else(|| UnixStream::connect(&path).ok());
                            if link
                                .as_mut()
                                .is_some_and(|l: &mut UnixStream| l.write_all(&bytes).is_err())
                            {
                                link = None;
                            }
                        }
                    });
                    tx
                });
                let _ = peer.try_send(frame(group as u8, &m.write_to_bytes().unwrap()));
            }
            if m.get_msg_type() == MessageType::MsgSnapshot {
                node.report_snapshot(m.to, SnapshotStatus::Finish);
            }
        }
    }
}

struct Group {
    node: RawNode<Store>,
    machine: Arc<Mutex<Machine>>,
    waiting: HashMap<String, Sender<String>>,
    snapped: u64,
    installs: u64,
}

impl Group {
    fn start(mut store: Store, mut machine: Machine) -> R<Group> {
        let voters: Vec<u64> =
            arg("voters", "1,2,3").split(',').map(|v| v.parse().unwrap()).collect();
        let first = ConfState::from((voters, vec![]));
        if arg("boot", "conf") == "snap" && store.last_index()? == 0 {
            let s = Machine { applied: 1, term: 1, conf: first.clone(), ..Default::default() }
                .snapshot();
            let hs = HardState { term: 1, commit: 1, ..Default::default() };
            match &mut store {
                Store::Old(l, _) => (l.apply_snapshot(&s)?, l.set_hardstate(&hs)?),
                Store::Fast(l) => (LogStore::apply_snapshot(l, &s)?, ()),
            };
        }
        if let Ok(s) = store.snapshot(0, 0) {
            if s.get_metadata().index > machine.applied {
                machine.install(&s)?;
            }
        }
        if machine.applied == 0 && arg("boot", "conf") == "conf" {
            machine.conf = first;
        }
        if machine.applied + 1 < store.first_index()? || machine.applied > store.last_index()? {
            let (a, f, l) = (machine.applied, store.first_index()?, store.last_index()?);
            return Err(
                format!("the state machine has applied {a}, but the log has {f}..={l}").into()
            );
        }
        // The entries after `applied` are applied again, so the members must be those at `applied`.
        if store.initial_state()?.conf_state != machine.conf {
            store.set_conf(&machine.conf)?;
        }
        store.set_commit(machine.applied)?;
        let config = Config {
            id: num("id", "1"),
            applied: machine.applied,
            election_tick: 12,
            heartbeat_tick: 2,
            pre_vote: arg("prevote", "1") == "1",
            max_size_per_msg: 1 << 20,
            ..Default::default()
        };
        let snapped = store.first_index()? - 1;
        let machine = Arc::new(Mutex::new(machine));
        if arg("snap", "stored") == "made" {
            let m = machine.clone();
            store = match store {
                Store::Old(l, _) => Store::Old(l, Some(m)),
                Store::Fast(l) => {
                    Store::Fast(l.with_snapshots(move |_, _| Ok(m.lock().unwrap().snapshot())))
                }
            };
        }
        let node = RawNode::new(&config, store, &slog::Logger::root(slog::Discard, slog::o!()))?;
        Ok(Group { node, machine, waiting: HashMap::new(), snapped, installs: 0 })
    }

    fn apply(&mut self, entries: Vec<Entry>) -> R<()> {
        let Some(last) = entries.last().map(|e| e.index) else { return Ok(()) };
        let (mut changed, mut new_members) = (vec![], false);
        for e in entries {
            let mut conf = None;
            if e.get_entry_type() == EntryType::EntryConfChangeV2 {
                conf = self.node.apply_conf_change(&ConfChangeV2::parse_from_bytes(&e.data)?).ok();
            } else if e.get_entry_type() == EntryType::EntryConfChange {
                conf = self.node.apply_conf_change(&ConfChange::parse_from_bytes(&e.data)?).ok();
            }
            let mut m = self.machine.lock().unwrap();
            if let Some(conf) = conf {
                self.node.store().set_conf(&conf)?;
                (m.conf, new_members) = (conf, true);
            } else if e.get_entry_type() == EntryType::EntryNormal {
                if let Some((k, v)) = std::str::from_utf8(&e.data)?.split_once('=') {
                    m.data.insert(k.into(), v.into());
                    changed.push(k.to_owned());
                }
            }
            (m.applied, m.term) = (e.index, e.term);
        }
        self.machine.lock().unwrap().save(&changed, false)?;
        for k in changed {
            self.waiting.remove(&k).map(|w| w.send(format!("ok {last}")));
        }
        let stored = arg("snap", "stored") == "stored";
        if last >= self.snapped + num("every", "40")
            || (new_members && stored && self.node.store().first_index()? > 1)
        {
            self.compact()?;
        }
        Ok(())
    }

    fn compact(&mut self) -> R<()> {
        let mut s = self.machine.lock().unwrap().snapshot();
        let (index, keep) = (s.get_metadata().index, num("keep", "0"));
        let (first, stored) = ((index + 1).saturating_sub(keep), arg("snap", "stored") == "stored");
        self.snapped = index;
        if !stored {
            s.data.clear();
        }
        match self.node.store() {
            Store::Old(l, _) => {
                l.set_commit(index)?;
                l.compact(Some(&s).filter(|_| stored || keep == 0), first)?
            }
            Store::Fast(l) if keep == 0 => l.compact(&s)?,
            Store::Fast(l) => {
                if stored {
                    l.save_snapshot(&s)?;
                }
                l.compact_before(first)?
            }
        }
        Ok(())
    }

    fn ready(
        &mut self,
        g: usize,
        net: &mut Net,
        slow: &Sender<(usize, u64, Persisting, Vec<Message>)>,
    ) -> R<()> {
        if !self.node.has_ready() {
            return Ok(());
        }
        let mut ready = self.node.ready();
        net.send(g, &mut self.node, ready.take_messages());
        let mut pending = None;
        match self.node.store() {
            Store::Old(l, _) => l.persist(&ready)?,
            Store::Fast(l) if arg("async", "0") == "1" && ready.snapshot().is_empty() => {
                pending = Some(l.submit(&ready)?)
            }
            Store::Fast(l) => l.persist(&ready)?,
        }
        if !ready.snapshot().is_empty() {
            self.machine.lock().unwrap().install(ready.snapshot())?;
            self.snapped = ready.snapshot().get_metadata().index;
            self.installs += 1;
        }
        let (entries, messages) = (ready.take_committed_entries(), ready.take_persisted_messages());
        if let Some(pending) = pending {
            slow.send((g, ready.number(), pending, messages)).unwrap();
            self.node.advance_append_async(ready);
            self.apply(entries)?;
        } else {
            net.send(g, &mut self.node, messages);
            let mut light = self.node.advance_append(ready);
            if let Some(commit) = light.commit_index() {
                self.node.store().set_commit(commit)?;
            }
            net.send(g, &mut self.node, light.take_messages());
            self.apply([entries, light.take_committed_entries()].concat())?;
        }
        let applied = self.machine.lock().unwrap().applied;
        self.node.advance_apply_to(applied);
        Ok(())
    }

    fn command(&mut self, words: &[&str], reply: Sender<String>) -> R<()> {
        let is_leader = self.node.raft.state == StateRole::Leader;
        let answer = match words {
            ["status"] => {
                let (r, m) = (&self.node.raft, self.machine.lock().unwrap());
                format!(
                    r#"{{"leader":{is_leader},"term":{},"commit":{},"applied":{},"first":{},"last":{},"installs":{},"voters":{:?},"outgoing":{:?},"learners":{:?}}}"#,
                    r.term,
                    r.raft_log.committed,
                    m.applied,
                    r.raft_log.first_index(),
                    r.raft_log.last_index(),
                    self.installs,
                    m.conf.voters,
                    m.conf.voters_outgoing,
                    m.conf.learners
                )
            }
            ["dump"] => self.machine.lock().unwrap().text(),
            ["compact"] => self.compact().map(|()| "ok".into())?,
            ["campaign"] => format!("{:?}", self.node.campaign()),
            _ if !is_leader => "not the leader".into(),
            ["put", k, v] => match self.node.propose(vec![], format!("{k}={v}").into_bytes()) {
                Ok(()) => {
                    self.waiting.insert(k.to_string(), reply);
                    return Ok(());
                }
                Err(e) => e.to_string(),
            },
            ["transfer", to] => (self.node.transfer_leader(to.parse()?), "ok".into()).1,
            // conf v1|auto|explicit [+ID] [lID] [-ID]...; no change leaves a joint configuration
            ["conf", how, changes @ ..] => {
                let mut cc = ConfChangeV2::default();
                if *how == "explicit" {
                    cc.set_transition(ConfChangeTransition::Explicit);
                }
                for c in changes {
                    let mut one =
                        ConfChangeSingle { node_id: c[1..].parse()?, ..Default::default() };
                    one.set_change_type(match &c[..1] {
                        "+" => ConfChangeType::AddNode,
                        "l" => ConfChangeType::AddLearnerNode,
                        _ => ConfChangeType::RemoveNode,
                    });
                    cc.mut_changes().push(one);
                }
                if *how == "v1" {
                    let one = &cc.changes[0];
                    let cc = ConfChange {
                        node_id: one.node_id,
                        change_type: one.change_type,
                        ..Default::default()
                    };
                    format!("{:?}", self.node.propose_conf_change(vec![], cc))
                } else {
                    format!("{:?}", self.node.propose_conf_change(vec![], cc))
                }
            }
            _ => "unknown".into(),
        };
        let _ = reply.send(answer);
        Ok(())
    }
}

type Stores = (Vec<Store>, Option<Arc<Database>>);

/// Opens the logs of all groups, and the database of the state machine. None after an export.
fn open(names: &[String]) -> R<Option<Stores>> {
    let (dir, style, sm) =
        (PathBuf::from(arg("dir", "data")), arg("style", "meta"), arg("sm", "mem"));
    let (path, is_single) = (dir.join("raft.redb"), names == [""]);
    let olds = |path: PathBuf, names: Vec<String>| -> R<Vec<OldLog>> {
        let db = Arc::new(Database::create(path)?);
        names.iter().map(|name| OldLog::new(db.clone(), &style, name)).collect()
    };
    let old = |path: PathBuf| olds(path, vec![String::new()]).map(|mut all| all.remove(0));
    let mut builder = LogStore::builder(dir.join("raft.redb.fastlog"));
    match &*sm {
        "file" => builder = builder.beside(dir.join("sm.redb")),
        "shared" => builder = builder.other_tables_to(dir.join("state.redb")),
        _ => {}
    }
    if arg("log", "redb") == "direct" {
        builder = builder.import_redb(&path).redb_2();
        if !arg("layout", "").is_empty() {
            builder = builder.redb_layout(&std::fs::read_to_string(arg("layout", ""))?);
        } else {
            let (logs, meta) =
                if is_single { ("raft_log", "raft_meta") } else { ("raft_log_{}", "raft_meta_{}") };
            builder = builder
                .redb_tables(logs, meta)
                .redb_key("hard_state")
                .redb_key("conf_state")
                .redb_key("snapshot");
            if style == "mark" {
                builder = builder.redb_key_of(Record::Purged, "compacted");
            }
        }
    }
    let of_groups = |groups: raftlog_raft_rs::Groups<LogStore>| -> R<Vec<Store>> {
        let known = groups.names();
        let one = |n: &String| if known.contains(n) { groups.open(n) } else { groups.create(n) };
        names.iter().map(|n| Ok(Store::Fast(one(n)?))).collect()
    };
    let stores = match &*arg("log", "redb") {
        "redb" => {
            std::fs::create_dir_all(&dir)?;
            olds(path, names.to_vec())?.into_iter().map(|l| Store::Old(l, None)).collect()
        }
        "export" if is_single => return Ok(builder.export_to(path, old).map(|()| None)?),
        "export" => return Ok(builder.export_groups_to(path, olds).map(|()| None)?),
        "import" if is_single => vec![Store::Fast(builder.import_from(path, old)?)],
        "import" => {
            let named =
                |p| olds(p, names.to_vec()).map(|all| names.iter().cloned().zip(all).collect());
            of_groups(builder.import_groups_from(path, named)?)?
        }
        _ if is_single => vec![Store::Fast(builder.open()?)],
        _ => of_groups(builder.open_groups()?)?,
    };
    let db = match (&*sm, &stores[0]) {
        ("file", _) => Some(Arc::new(Database::create(dir.join("sm.redb"))?)),
        ("shared", Store::Old(l, _)) => Some(l.db.clone()),
        ("shared", _) => Some(Arc::new(Database::create(dir.join("state.redb"))?)),
        _ => None,
    };
    Ok(Some((stores, db)))
}

fn serve(mut link: UnixStream, events: Sender<Event>) -> R<()> {
    loop {
        let mut head = [0; 5];
        link.read_exact(&mut head)?;
        let mut body = vec![0; u32::from_be_bytes(head[..4].try_into()?) as usize];
        link.read_exact(&mut body)?;
        if head[4] == b'c' {
            let (tx, rx) = channel();
            events.send(Event::Client(String::from_utf8(body)?, tx)).map_err(|_| "stopped")?;
            link.write_all(&frame(b'c', rx.recv_timeout(Duration::from_secs(5))?.as_bytes()))?;
        } else {
            events
                .send(Event::Raft(head[4] as usize, Message::parse_from_bytes(&body)?))
                .map_err(|_| "stopped")?;
        }
    }
}

fn run() -> R<()> {
    let names: Vec<String> = arg("groups", "").split(',').map(String::from).collect();
    let Some((stores, db)) = open(&names)? else { return Ok(()) };
    if arg("show", "0") == "1" {
        for store in &stores {
            let (state, first, last) =
                (store.initial_state()?, store.first_index()?, store.last_index()?);
            let (hs, cs) = (state.hard_state, state.conf_state);
            let s = store
                .snapshot(0, 0)
                .ok()
                .filter(|s| !s.data.is_empty())
                .map(|s| (s.get_metadata().index, s.data.len()));
            let rows = store.entries(first, last + 1, None, GetEntriesContext::empty(false))?;
            let sum = rows
                .iter()
                .flat_map(|e| e.write_to_bytes().unwrap())
                .fold(0u64, |h, b| h.wrapping_mul(31).wrapping_add(b.into()));
            println!(
                r#"{{"hard":{:?},"voters":{:?},"outgoing":{:?},"learners":{:?},"first":{first},"last":{last},"last_term":{},"snapshot":"{s:?}","sum":{sum}}}"#,
                [hs.term, hs.vote, hs.commit],
                cs.voters,
                cs.voters_outgoing,
                cs.learners,
                store.term(last).unwrap_or(0)
            );
        }
        return Ok(());
    }
    let mut groups = Vec::new();
    for (store, name) in stores.into_iter().zip(&names) {
        groups.push(Group::start(store, Machine::open(db.clone(), name)?)?);
    }
    let socket = format!("{}/{}", arg("socks", "."), arg("id", "1"));
    let _ = std::fs::remove_file(&socket);
    let (listener, (events, inbox)) = (UnixListener::bind(socket)?, channel());
    let (slow, queue) = channel::<(usize, u64, Persisting, Vec<Message>)>();
    let done = events.clone();
    std::thread::spawn(move || {
        for (g, number, pending, messages) in queue {
            pending.wait().unwrap();
            let _ = done.send(Event::Persisted(g, number, messages));
        }
    });
    std::thread::spawn(move || {
        for link in listener.incoming().flatten() {
            let events = events.clone();
            std::thread::spawn(move || serve(link, events));
        }
    });
    let mut net = Net { peers: HashMap::new(), blocked: vec![] };
    let (tick, mut ticked) = (Duration::from_millis(num("tick", "40")), Instant::now());
    loop {
        let first = inbox.recv_timeout(tick.saturating_sub(ticked.elapsed())).ok();
        for event in first.into_iter().chain(inbox.try_iter().take(64)) {
            match event {
                Event::Raft(_, m) if net.blocked.contains(&m.from) => {}
                Event::Raft(g, m) => drop(groups[g].node.step(m)),
                Event::Persisted(g, number, messages) => {
                    groups[g].node.on_persist_ready(number);
                    net.send(g, &mut groups[g].node, messages);
                }
                Event::Client(line, reply) => {
                    match &line.split_whitespace().collect::<Vec<_>>()[..] {
                        [_, "stop"] => return Ok(()),
                        [_, "block", ids @ ..] => {
                            net.blocked = ids.iter().map(|i| i.parse().unwrap()).collect();
                            let _ = reply.send("ok".into());
                        }
                        [g, words @ ..] => groups[g.parse::<usize>()?].command(words, reply)?,
                        _ => {}
                    }
                }
            }
        }
        if ticked.elapsed() >= tick {
            ticked = Instant::now();
            groups.iter_mut().for_each(|g| _ = g.node.tick());
        }
        for (g, group) in groups.iter_mut().enumerate() {
            group.ready(g, &mut net, &slow)?;
        }
    }
}

fn main() {
    if let Err(error) = run() {
        eprintln!("error: {error}");
        std::process::exit(1);
    }
}
