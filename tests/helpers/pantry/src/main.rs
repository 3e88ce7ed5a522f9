//! A replicated key-value store on openraft 0.10. Every argument is `name=value`:
//! id, dir, socks, log=redb|fastlog|import_from|import_redb|export, codec=json|postcard|bincode, style=one|many,
//! sm=same|file|memory, ids=number|string|uuid, commit=no, groups=a,b, every=ENTRIES, keep=ENTRIES, layout=FILE, new_codec=CODEC
mod machine;
mod old;
use machine::Machine;
use old::Old;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendError, VoteRequest,
    VoteResponse,
};
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage, Snapshot};
use openraft::type_config::alias::{EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, VoteOf};
use openraft::{BasicNode, Config, RaftNetworkFactory, RaftNetworkV2, ServerState, SnapshotPolicy};
use raftlog_openraft::v0_10::{LogStore, Switch};
use raftlog_openraft::{Bincode, Codec, Json, Postcard};
use redb::Database;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::{
    fmt, io,
    ops::RangeBounds,
    path::PathBuf,
    sync::{Arc, LazyLock},
    time::Duration,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};

static SETTINGS: LazyLock<BTreeMap<String, String>> = LazyLock::new(|| {
    std::env::args().filter_map(|a| a.split_once('=').map(|(k, v)| (k.into(), v.into()))).collect()
});
pub fn set(name: &str) -> &'static str {
    SETTINGS.get(name).map_or("", |s| s)
}
pub fn bad(e: impl fmt::Display) -> io::Error {
    io::Error::other(e.to_string())
}
pub fn enc(v: &impl Serialize) -> Vec<u8> {
    match set("codec") {
        "postcard" => postcard::to_stdvec(v).unwrap(),
        "bincode" => bincode::serialize(v).unwrap(),
        _ => serde_json::to_vec(v).unwrap(),
    }
}
pub fn dec<V: DeserializeOwned>(b: &[u8]) -> io::Result<V> {
    match set("codec") {
        "postcard" => postcard::from_bytes(b).map_err(bad),
        "bincode" => bincode::deserialize(b).map_err(bad),
        _ => serde_json::from_slice(b).map_err(bad),
    }
}

/// Stored exactly as a `u64`, a `String` such as "node-1", or a `Uuid`. One binary then serves for all three.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(untagged)]
pub enum Id {
    Number(u64),
    Text(String),
    Uuid(uuid::Uuid),
}
impl Id {
    fn of(n: u64) -> Id {
        match set("ids") {
            "string" => Id::Text(format!("node-{n}")),
            "uuid" => Id::Uuid(uuid::Uuid::from_u64_pair(
                0x9c41_e7d2_5b0a_4f63,
                0xa8d5_17c3_f29e_6b00 + n,
            )),
            _ => Id::Number(n),
        }
    }
    fn number(&self) -> u64 {
        (0..256).find(|n| Id::of(*n) == *self).unwrap()
    }
}
impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{self:?}")
    }
}
impl<'d> Deserialize<'d> for Id {
    fn deserialize<D: serde::Deserializer<'d>>(d: D) -> Result<Id, D::Error> {
        match set("ids") {
            "string" => String::deserialize(d).map(Id::Text),
            "uuid" => uuid::Uuid::deserialize(d).map(Id::Uuid),
            _ => u64::deserialize(d).map(Id::Number),
        }
    }
}
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Put {
    key: String,
    value: String,
}
impl fmt::Display for Put {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.key)
    }
}
openraft::declare_raft_types!(pub T: D = Put, R = String, NodeId = Id);
type Raft = openraft::Raft<T, Machine>;

#[derive(Clone)]
enum Log {
    Old(Old),
    Json(LogStore<T, Json>),
    Postcard(LogStore<T, Postcard>),
    Bincode(LogStore<T, Bincode>),
}
macro_rules! each {
    ($log:expr, $l:ident => $e:expr) => {
        match $log {
            Log::Old($l) => $e,
            Log::Json($l) => $e,
            Log::Postcard($l) => $e,
            Log::Bincode($l) => $e,
        }
    };
}
impl RaftLogReader<T> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + fmt::Debug + Send>(
        &mut self,
        r: R,
    ) -> io::Result<Vec<EntryOf<T>>> {
        each!(self, l => l.try_get_log_entries(r).await)
    }
    async fn limited_get_log_entries(&mut self, a: u64, b: u64) -> io::Result<Vec<EntryOf<T>>> {
        each!(self, l => l.limited_get_log_entries(a, b).await)
    }
    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<T>>> {
        each!(self, l => l.read_vote().await)
    }
}
impl RaftLogStorage<T> for Log {
    type LogReader = Log;
    async fn get_log_state(&mut self) -> io::Result<LogState<T>> {
        each!(self, l => l.get_log_state().await)
    }
    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }
    async fn save_vote(&mut self, v: &VoteOf<T>) -> io::Result<()> {
        each!(self, l => l.save_vote(v).await)
    }
    async fn save_committed(&mut self, id: Option<LogIdOf<T>>) -> io::Result<()> {
        each!(self, l => l.save_committed(id).await)
    }
    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<T>>> {
        each!(self, l => l.read_committed().await)
    }
    async fn append<I: IntoIterator<Item = EntryOf<T>> + Send>(
        &mut self,
        e: I,
        done: IOFlushed<T>,
    ) -> io::Result<()>
    where
        I::IntoIter: Send,
    {
        each!(self, l => l.append(e, done).await)
    }
    async fn truncate_after(&mut self, id: Option<LogIdOf<T>>) -> io::Result<()> {
        each!(self, l => l.truncate_after(id).await)
    }
    async fn purge(&mut self, id: LogIdOf<T>) -> io::Result<()> {
        each!(self, l => l.purge(id).await)
    }
}

fn groups() -> Vec<String> {
    set("groups").split(',').map(Into::into).collect()
}
fn in_dir(name: &str) -> PathBuf {
    PathBuf::from(set("dir")).join(name)
}
fn database(path: PathBuf) -> io::Result<Arc<Database>> {
    Database::create(path).map(Arc::new).map_err(bad)
}
fn open_old(path: PathBuf, names: Vec<String>) -> io::Result<Vec<Old>> {
    let db = database(path)?;
    names.iter().map(|g| Old::new(db.clone(), g)).collect()
}

/// Everything that the move to FastLog has added to the application.
async fn open_fastlog<K: Codec>() -> io::Result<Vec<LogStore<T, K>>> {
    let (old, mut builder) =
        (in_dir("raft.redb"), LogStore::<T, K>::builder(in_dir("raft.redb.fastlog")));
    match set("sm") {
        "same" => builder = builder.other_tables_to(in_dir("state.redb")),
        "file" => builder = builder.beside(in_dir("state.redb")),
        _ => {}
    }
    if set("log") == "import_redb" {
        builder = builder.import_redb(&old);
        builder = match set("layout") {
            "" => builder
                .redb_tables("logs", "meta")
                .redb_key("vote")
                .redb_optional_key("committed")
                .redb_key("last_purged"),
            file => builder.redb_layout(&std::fs::read_to_string(file)?),
        };
    }
    let builder = builder.allow_lossy_codec();
    let one = |path| async move { open_old(path, groups()).map(|mut logs| logs.remove(0)) };
    let all = match (set("log"), set("groups")) {
        ("export", "") => return builder.export_to(old, one).await.map(|()| vec![]).map_err(bad),
        ("export", _) => {
            return builder
                .export_groups_to(old, |path, names| async move { open_old(path, names) })
                .await
                .map(|()| vec![])
                .map_err(bad);
        }
        ("import_from", "") => return Ok(vec![builder.import_from(old, one).await.map_err(bad)?]),
        (_, "") => return Ok(vec![builder.open().await.map_err(bad)?]),
        ("import_from", _) => {
            builder
                .import_groups_from(old, |path| async move {
                    open_old(path, groups()).map(|logs| groups().into_iter().zip(logs).collect())
                })
                .await
        }
        _ => builder.open_groups().await,
    }
    .map_err(bad)?;
    let (is_new, mut logs) = (all.names().is_empty(), vec![]);
    for name in groups() {
        logs.push(
            if is_new { all.create(&name).await } else { all.open(&name).await }.map_err(bad)?,
        );
    }
    Ok(logs)
}

#[derive(Clone)]
struct Net(usize, u64);
impl Net {
    async fn call<A: DeserializeOwned>(
        &self,
        kind: &str,
        body: impl Serialize,
    ) -> Result<A, Unreachable<T>> {
        let text = json!([self.0, kind, body]).to_string();
        let work = async {
            let mut s = UnixStream::connect(format!("{}/{}", set("socks"), self.1)).await?;
            s.write_all(text.as_bytes()).await?;
            s.shutdown().await?;
            let mut answer = vec![];
            s.read_to_end(&mut answer).await?;
            serde_json::from_slice::<Result<A, String>>(&answer).map_err(bad)?.map_err(bad)
        };
        tokio::time::timeout(Duration::from_secs(3), work)
            .await
            .map_err(bad)
            .flatten()
            .map_err(|e| Unreachable::new(&e))
    }
}
impl RaftNetworkFactory<T> for Net {
    type Network = Net;
    async fn new_client(&mut self, target: Id, _: &BasicNode) -> Net {
        Net(self.0, target.number())
    }
}
impl RaftNetworkV2<T> for Net {
    type SnapshotData = Vec<u8>;
    async fn append_entries(
        &mut self,
        r: AppendEntriesRequest<T>,
        _: RPCOption,
    ) -> Result<AppendResult<T>, RPCError<T>> {
        Ok(self.call::<Result<_, StreamAppendError<T>>>("append", r).await?.map_err(Into::into))
    }
    async fn vote(
        &mut self,
        r: VoteRequest<T>,
        _: RPCOption,
    ) -> Result<VoteResponse<T>, RPCError<T>> {
        Ok(self.call("vote", r).await?)
    }
    async fn full_snapshot(
        &mut self,
        vote: VoteOf<T>,
        s: SnapshotOf<T, Vec<u8>>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<T>, StreamingError<T>> {
        Ok(self.call("snapshot", (vote, s.meta, s.snapshot)).await?)
    }
}

async fn answer(raft: &Raft, machine: &Machine, kind: &str, body: Value) -> io::Result<Value> {
    fn of<V: DeserializeOwned>(v: Value) -> io::Result<V> {
        serde_json::from_value(v).map_err(bad)
    }
    let node = |id: u64| BasicNode::new(format!("s/{id}"));
    Ok(match kind {
        "append" => json!(
            raft.append_entries(of(body)?).await.map_err(bad)?.map_err(StreamAppendError::from)
        ),
        "vote" => json!(raft.vote(of(body)?).await.map_err(bad)?),
        "snapshot" => {
            let (vote, meta, snapshot): (VoteOf<T>, SnapshotMetaOf<T>, Vec<u8>) = of(body)?;
            json!(raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await.map_err(bad)?)
        }
        "init" => json!(
            raft.initialize(
                of::<Vec<u64>>(body)?
                    .into_iter()
                    .map(|i| (Id::of(i), node(i)))
                    .collect::<BTreeMap<_, _>>()
            )
            .await
            .map_err(bad)?
        ),
        "put" => json!(raft.client_write(of(body)?).await.map_err(bad)?.log_id.index),
        "learner" => {
            let id = of(body)?;
            json!(raft.add_learner(Id::of(id), node(id), false).await.map_err(bad)?.log_id.index)
        }
        "voters" => json!(
            raft.change_membership(
                of::<Vec<u64>>(body)?.into_iter().map(Id::of).collect::<BTreeSet<_>>(),
                false
            )
            .await
            .map_err(bad)?
            .log_id
            .index
        ),
        "forget" => json!(
            raft.change_membership(
                openraft::ChangeMembers::RemoveNodes([Id::of(of(body)?)].into()),
                false
            )
            .await
            .map_err(bad)?
            .log_id
            .index
        ),
        "dump" => json!(machine.state.lock().unwrap().data),
        _ => {
            let m = raft.metrics().borrow_watched().clone();
            let members = m.membership_config.membership();
            json!({"leader": m.state == ServerState::Leader, "term": m.current_term, "last": m.last_log_index, "applied": m.last_applied.map(|i| i.index),
                "purged": m.purged.map(|i| i.index), "fatal": m.running_state.err().map(|e| e.to_string()),
                "voters": members.get_joint_config().iter().map(|c| c.iter().map(|i| i.number()).collect()).collect::<Vec<Vec<_>>>(),
                "learners": members.non_write_voter_ids().map(|i| i.number()).collect::<Vec<_>>()})
        }
    })
}

#[tokio::main(worker_threads = 2)]
async fn main() -> io::Result<()> {
    std::fs::create_dir_all(set("dir"))?;
    let mut shared = None;
    let logs: Vec<Log> = match (
        set("log"),
        if set("new_codec").is_empty() { set("codec") } else { set("new_codec") },
    ) {
        ("redb", _) => {
            let db = shared.insert(database(in_dir("raft.redb"))?);
            groups()
                .iter()
                .map(|g| Old::new(db.clone(), g).map(Log::Old))
                .collect::<io::Result<_>>()?
        }
        (_, "postcard") => open_fastlog().await?.into_iter().map(Log::Postcard).collect(),
        (_, "bincode") => open_fastlog().await?.into_iter().map(Log::Bincode).collect(),
        _ => open_fastlog().await?.into_iter().map(Log::Json).collect(),
    };
    if set("log") == "export" {
        return Ok(());
    }
    let db = match (set("sm"), shared) {
        ("memory", _) => None,
        ("same", Some(db)) => Some(db),
        _ => Some(database(in_dir("state.redb"))?),
    };
    let number = |name, default| set(name).parse().unwrap_or(default);
    let config = Arc::new(
        Config {
            heartbeat_interval: 150,
            election_timeout_min: 700,
            election_timeout_max: 1300,
            install_snapshot_timeout: 3000,
            backoff: Some("100ms".into()),
            snapshot_policy: SnapshotPolicy::LogsSinceLast(number("every", 5000)),
            max_in_snapshot_log_to_keep: number("keep", 1000),
            ..Config::default()
        }
        .validate()
        .map_err(bad)?,
    );
    let mut nodes = vec![];
    for (i, (name, log)) in groups().iter().zip(logs).enumerate() {
        let machine = Machine::open(db.clone(), name, set("dir"))?;
        nodes.push((
            Raft::new(Id::of(number("id", 1)), config.clone(), Net(i, 0), log, machine.clone())
                .await
                .map_err(bad)?,
            machine,
        ));
    }
    let socket = format!("{}/{}", set("socks"), set("id"));
    let _ = std::fs::remove_file(&socket);
    let (listener, stop) = (UnixListener::bind(socket)?, Arc::new(tokio::sync::Notify::new()));
    loop {
        let mut s = tokio::select! { s = listener.accept() => s?.0, () = stop.notified() => break };
        let (nodes, stop) = (nodes.clone(), stop.clone());
        tokio::spawn(async move {
            let mut text = vec![];
            s.read_to_end(&mut text).await?;
            let (g, kind, body): (usize, String, Value) =
                serde_json::from_slice(&text).map_err(bad)?;
            if kind == "stop" {
                stop.notify_one();
            }
            let result =
                answer(&nodes[g].0, &nodes[g].1, &kind, body).await.map_err(|e| e.to_string());
            s.write_all(json!(result).to_string().as_bytes()).await
        });
    }
    for (raft, _) in &nodes {
        let _ = raft.shutdown().await;
    }
    Ok(())
}
