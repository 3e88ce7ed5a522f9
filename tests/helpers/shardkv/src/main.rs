//! One node of a sharded key-value service on openraft 0.9. Every argument is `name=value`:
//!   id=N dir=DIR socks=DIR  style=tuple|tables|prefix  codec=json|bincode|postcard  sm=file|same
//!   log=redb|fastlog|import|import_redb  layout=FILE  tidy=no  keys=no  members=no  cluster=NAME
//!   name=PREFIX  every=ENTRIES keep=ENTRIES  do=serve|show|export
//! A placement driver (tests/drills/shardkv.py) creates, moves and removes the shards through the node's socket.
mod fast;
mod machine;
mod old;
mod rows;

use machine::Machine;
use old::RedbLog;
use openraft::error::{InstallSnapshotError, RPCError, RaftError, Unreachable};
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::storage::{LogFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::{
    AnyError, BasicNode, ChangeMembers, Config, Entry, LogId, ServerState, SnapshotPolicy,
    StorageError, StorageIOError, Vote,
};
use raftlog_openraft::{Bincode, Groups, Json, LogStore, Postcard};
use redb::Database;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Cursor};
use std::sync::{Arc, LazyLock, Mutex};
use std::{fmt::Debug, ops::RangeBounds, path::PathBuf};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::signal::unix::{SignalKind, signal};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Request {
    Put { key: String, value: String },
    Delete { key: String },
}
openraft::declare_raft_types!(pub Types: D = Request, R = ());
type Raft = openraft::Raft<Types>;
pub type Res<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;
pub type Stored<T> = Result<T, StorageError<u64>>;

static SETTINGS: LazyLock<BTreeMap<String, String>> = LazyLock::new(|| {
    std::env::args().filter_map(|a| a.split_once('=').map(|(k, v)| (k.into(), v.into()))).collect()
});
pub fn set(name: &str) -> &'static str {
    SETTINGS.get(name).map_or("", |s| s)
}
fn number(name: &str, default: u64) -> u64 {
    set(name).parse().unwrap_or(default)
}
pub fn in_dir(name: &str) -> PathBuf {
    PathBuf::from(set("dir")).join(name)
}
pub fn database(path: PathBuf) -> Res<Arc<Database>> {
    Ok(Arc::new(Database::create(path)?))
}
pub fn stored<T>(result: Res<T>) -> Stored<T> {
    result.map_err(|e| StorageIOError::write(AnyError::error(e.to_string())).into())
}
pub fn enc(v: &impl Serialize) -> Vec<u8> {
    match set("codec") {
        "postcard" => postcard::to_stdvec(v).unwrap(),
        "bincode" => bincode::serialize(v).unwrap(),
        _ => serde_json::to_vec(v).unwrap(),
    }
}
pub fn dec<V: DeserializeOwned>(b: &[u8]) -> Res<V> {
    Ok(match set("codec") {
        "postcard" => postcard::from_bytes(b)?,
        "bincode" => bincode::deserialize(b)?,
        _ => serde_json::from_slice(b)?,
    })
}

// These two enums exist only so that one binary serves for every engine and codec.
#[derive(Clone)]
pub enum Log {
    Redb(RedbLog),
    Json(LogStore<Types, Json>),
    Postcard(LogStore<Types, Postcard>),
    Bincode(LogStore<Types, Bincode>),
}
enum Logs {
    Redb(Arc<Database>),
    Json(Groups<LogStore<Types, Json>>),
    Postcard(Groups<LogStore<Types, Postcard>>),
    Bincode(Groups<LogStore<Types, Bincode>>),
}
macro_rules! each {
    ($log:expr, $l:ident => $e:expr) => {
        match $log {
            Log::Redb($l) => $e,
            Log::Json($l) => $e,
            Log::Postcard($l) => $e,
            Log::Bincode($l) => $e,
        }
    };
}
macro_rules! fast {
    ($logs:expr, $db:pat => $old:expr, $g:ident => $e:expr) => {
        match $logs {
            Logs::Redb($db) => $old,
            Logs::Json($g) => $e,
            Logs::Postcard($g) => $e,
            Logs::Bincode($g) => $e,
        }
    };
}
impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        r: R,
    ) -> Stored<Vec<Entry<Types>>> {
        each!(self, l => l.try_get_log_entries(r).await)
    }
}
impl RaftLogStorage<Types> for Log {
    type LogReader = Log;
    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        each!(self, l => l.get_log_state().await)
    }
    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }
    async fn save_vote(&mut self, v: &Vote<u64>) -> Stored<()> {
        each!(self, l => l.save_vote(v).await)
    }
    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        each!(self, l => l.read_vote().await)
    }
    async fn save_committed(&mut self, id: Option<LogId<u64>>) -> Stored<()> {
        each!(self, l => l.save_committed(id).await)
    }
    async fn read_committed(&mut self) -> Stored<Option<LogId<u64>>> {
        each!(self, l => l.read_committed().await)
    }
    async fn append<I: IntoIterator<Item = Entry<Types>> + Send>(
        &mut self,
        e: I,
        done: LogFlushed<Types>,
    ) -> Stored<()>
    where
        I::IntoIter: Send,
    {
        each!(self, l => l.append(e, done).await)
    }
    async fn truncate(&mut self, id: LogId<u64>) -> Stored<()> {
        each!(self, l => l.truncate(id).await)
    }
    async fn purge(&mut self, id: LogId<u64>) -> Stored<()> {
        each!(self, l => l.purge(id).await)
    }
}

#[derive(Clone)]
pub struct Net {
    shard: u64,
    target: u64,
}
impl Net {
    async fn call<A: DeserializeOwned, E: std::error::Error>(
        &self,
        kind: &str,
        body: impl Serialize,
    ) -> Result<A, RPCError<u64, BasicNode, E>> {
        let text = json!([self.shard, kind, body]).to_string();
        let work = async {
            let mut stream =
                UnixStream::connect(format!("{}/{}", set("socks"), self.target)).await?;
            stream.write_all(text.as_bytes()).await?;
            stream.shutdown().await?;
            let mut answer = vec![];
            stream.read_to_end(&mut answer).await?;
            serde_json::from_slice::<Result<A, String>>(&answer)?.map_err(io::Error::other)
        };
        work.await.map_err(|e| RPCError::Unreachable(Unreachable::new(&e)))
    }
}
impl RaftNetworkFactory<Types> for Net {
    type Network = Net;
    async fn new_client(&mut self, target: u64, _: &BasicNode) -> Net {
        Net { shard: self.shard, target }
    }
}
impl RaftNetwork<Types> for Net {
    async fn append_entries(
        &mut self,
        r: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RPCError<u64, BasicNode, RaftError<u64>>> {
        self.call("append", r).await
    }
    async fn vote(
        &mut self,
        r: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RPCError<u64, BasicNode, RaftError<u64>>> {
        self.call("vote", r).await
    }
    async fn install_snapshot(
        &mut self,
        r: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Result<
        InstallSnapshotResponse<u64>,
        RPCError<u64, BasicNode, RaftError<u64, InstallSnapshotError>>,
    > {
        self.call("snapshot", r).await
    }
}

struct Node {
    logs: Logs,
    state: Arc<Database>,
    running: Mutex<BTreeMap<u64, Raft>>,
    placing: tokio::sync::Mutex<()>,
}

impl Node {
    async fn log(&self, shard: u64) -> Res<Log> {
        Ok(match &self.logs {
            Logs::Redb(db) => Log::Redb(RedbLog { db: db.clone(), shard }),
            Logs::Json(groups) => Log::Json(fast::log(groups, shard).await?),
            Logs::Postcard(groups) => Log::Postcard(fast::log(groups, shard).await?),
            Logs::Bincode(groups) => Log::Bincode(fast::log(groups, shard).await?),
        })
    }
    fn machine(&self, shard: u64) -> Machine {
        Machine { db: self.state.clone(), shard }
    }

    async fn start(&self, shard: u64) -> Res<()> {
        let config = Config {
            heartbeat_interval: 250,
            election_timeout_min: 900,
            election_timeout_max: 1700,
            install_snapshot_timeout: 4000,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(number("every", 5000)),
            max_in_snapshot_log_to_keep: number("keep", 1000),
            ..Config::default()
        };
        let id = number("id", 1);
        let config = Arc::new(config.validate()?);
        let network = Net { shard, target: 0 };
        let machine = self.machine(shard);
        let raft = match self.log(shard).await? {
            Log::Redb(log) => Raft::new(id, config, network, Log::Redb(log), machine).await?,
            Log::Json(log) => fast::start(log, Log::Json, id, config, network, machine).await?,
            Log::Postcard(log) => {
                fast::start(log, Log::Postcard, id, config, network, machine).await?
            }
            Log::Bincode(log) => {
                fast::start(log, Log::Bincode, id, config, network, machine).await?
            }
        };
        self.running.lock().unwrap().insert(shard, raft);
        Ok(())
    }

    async fn remove(&self, shard: u64) -> Res<()> {
        let raft = self.running.lock().unwrap().remove(&shard);
        if let Some(raft) = raft {
            let _ = raft.shutdown().await;
        }
        machine::register(&self.state, shard, "removing")?;
        fast!(&self.logs, db => old::write(db, |tx| rows::delete_log(tx, shard))?, groups => fast::remove(groups, &self.state, shard).await?);
        machine::forget(&self.state, shard)
    }

    /// What the application itself reads from its files.
    async fn show(&self) -> Res<Value> {
        let mut all = BTreeMap::new();
        for (shard, _) in machine::shards(&self.state)?.into_iter().filter(|(_, active)| *active) {
            let mut log = self.log(shard).await?;
            let (applied, members, data) = self.machine(shard).view()?;
            all.insert(shard, json!({"vote": log.read_vote().await?, "committed": log.read_committed().await?, "purged": log.get_log_state().await?.last_purged_log_id,
                "entries": log.try_get_log_entries(..).await?, "applied": applied, "members": members, "data": data}));
        }
        Ok(json!(all))
    }

    async fn answer(&self, shard: u64, kind: &str, body: Value) -> Res<Value> {
        fn of<V: DeserializeOwned>(v: Value) -> Res<V> {
            Ok(serde_json::from_value(v)?)
        }
        let address = |id: u64| BasicNode::new(format!("10.0.0.{id}:7000"));
        match kind {
            "create" => {
                let _one_at_a_time = self.placing.lock().await;
                if self.running.lock().unwrap().contains_key(&shard) {
                    return Ok(Value::Null);
                }
                machine::register(&self.state, shard, "active")?;
                return self.start(shard).await.map(|()| Value::Null);
            }
            "remove" => {
                let _one_at_a_time = self.placing.lock().await;
                return self.remove(shard).await.map(|()| Value::Null);
            }
            "counters" => {
                return Ok(json!(
                    fast!(&self.logs, _ => String::new(), groups => format!("{:?}", groups.counters()))
                ));
            }
            "status" => {
                let running = self.running.lock().unwrap();
                return Ok(json!(running.iter().map(|(shard, raft)| {
                    let m = raft.metrics().borrow().clone();
                    let members = m.membership_config.membership();
                    (*shard, json!({"leader": m.state == ServerState::Leader, "term": m.current_term, "last": m.last_log_index, "applied": m.last_applied.map(|id| id.index),
                        "purged": m.purged.map(|id| id.index), "fatal": m.running_state.as_ref().err().map(|e| e.to_string()),
                        "voters": members.get_joint_config(), "learners": members.learner_ids().collect::<Vec<_>>()}))
                }).collect::<BTreeMap<_, _>>()));
            }
            _ => {}
        }
        let raft = self.running.lock().unwrap().get(&shard).cloned().ok_or("no such shard here")?;
        Ok(match kind {
            "append" => json!(raft.append_entries(of(body)?).await?),
            "vote" => json!(raft.vote(of(body)?).await?),
            "snapshot" => json!(raft.install_snapshot(of(body)?).await?),
            "init" => json!(
                raft.initialize(
                    of::<Vec<u64>>(body)?
                        .into_iter()
                        .map(|id| (id, address(id)))
                        .collect::<BTreeMap<_, _>>()
                )
                .await?
            ),
            "write" => json!(raft.client_write(of(body)?).await?.log_id.index),
            "learner" => {
                let id = of(body)?;
                json!(raft.add_learner(id, address(id), false).await?.log_id.index)
            }
            "voters" => {
                json!(raft.change_membership(of::<BTreeSet<u64>>(body)?, false).await?.log_id.index)
            }
            "unlearn" => json!(
                raft.change_membership(ChangeMembers::RemoveNodes([of(body)?].into()), false)
                    .await?
                    .log_id
                    .index
            ),
            "data" => json!(self.machine(shard).view()?.2),
            _ => return Err("unknown request".into()),
        })
    }
}

async fn run() -> Res<()> {
    std::fs::create_dir_all(set("dir"))?;
    if set("do") == "export" {
        return match set("codec") {
            "postcard" => fast::export::<Postcard>().await,
            "bincode" => fast::export::<Bincode>().await,
            _ => fast::export::<Json>().await,
        };
    }
    let logs = match (set("log"), set("codec")) {
        ("redb", _) => Logs::Redb(old::open(in_dir("raft.redb"))?),
        (_, "postcard") => Logs::Postcard(fast::open().await?),
        (_, "bincode") => Logs::Bincode(fast::open().await?),
        _ => Logs::Json(fast::open().await?),
    };
    let state = match &logs {
        Logs::Redb(db) if set("sm") == "same" => db.clone(),
        _ => database(in_dir("state.redb"))?,
    };
    let node =
        Arc::new(Node { logs, state, running: Mutex::default(), placing: Default::default() });
    if set("do") == "show" {
        println!("{}", node.show().await?);
        return Ok(());
    }
    for (shard, active) in machine::shards(&node.state)? {
        if active { node.start(shard).await? } else { node.remove(shard).await? }
    }
    let socket = format!("{}/{}", set("socks"), set("id"));
    let _ = std::fs::remove_file(&socket);
    let mut stop = signal(SignalKind::terminate())?;
    let listener = UnixListener::bind(socket)?;
    loop {
        let mut stream = tokio::select! { s = listener.accept() => s?.0, _ = stop.recv() => break };
        let node = node.clone();
        tokio::spawn(async move {
            let mut text = vec![];
            stream.read_to_end(&mut text).await?;
            let (shard, kind, body): (u64, String, Value) = serde_json::from_slice(&text)?;
            let result = node.answer(shard, &kind, body).await.map_err(|e| e.to_string());
            stream.write_all(json!(result).to_string().as_bytes()).await
        });
    }
    let running = std::mem::take(&mut *node.running.lock().unwrap());
    for raft in running.values() {
        let _ = raft.shutdown().await;
    }
    fast!(&node.logs, _ => (), groups => groups.clone().close().await?);
    Ok(())
}

#[tokio::main(worker_threads = 3)]
async fn main() -> std::process::ExitCode {
    run().await.map_or_else(
        |error| {
            eprintln!("error: {error}");
            1.into()
        },
        |()| 0.into(),
    )
}
