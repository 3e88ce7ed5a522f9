//! Everything that the move to FastLog adds to the application.
use crate::machine::{self, Machine};
use crate::{Log, Net, Raft, Res, Types, database, in_dir, old::RedbLog, set};
use openraft::Config;
use raftlog_openraft::{Builder, Codec, Groups, LogStore, Switch};
use redb::Database;
use std::{path::PathBuf, sync::Arc};

fn name(shard: u64) -> String {
    format!("{}{shard}", set("name"))
}

fn builder<K: Codec>() -> Builder<LogStore<Types, K>> {
    // The old store has the same codec.
    let builder = LogStore::builder(in_dir("raft.redb.fastlog")).allow_lossy_codec();
    if set("sm") == "same" {
        builder.other_tables_to(in_dir("state.redb"))
    } else {
        builder.beside(in_dir("state.redb"))
    }
}

async fn old_logs(path: PathBuf) -> Res<Vec<(String, RedbLog)>> {
    let db = database(path)?;
    let list: Arc<Database> =
        if set("sm") == "same" { db.clone() } else { database(in_dir("state.redb"))? };
    Ok(machine::shards(&list)?
        .into_iter()
        .map(|(shard, _)| (name(shard), RedbLog { db: db.clone(), shard }))
        .collect())
}

pub async fn open<K: Codec>() -> Res<Groups<LogStore<Types, K>>> {
    let (mut builder, old) = (builder::<K>(), in_dir("raft.redb"));
    if !set("layout").is_empty() {
        builder = builder.redb_layout(&std::fs::read_to_string(set("layout"))?);
    } else if set("log") == "import_redb" && set("keys") != "no" {
        if set("style") == "tables" {
            builder = builder.redb_tables("log_{}", "raft_meta_{}");
        }
        builder = builder.redb_key("vote").redb_optional_key("committed").redb_key("last_purged");
    }
    Ok(match set("log") {
        "import" => builder.import_groups_from(old, old_logs).await?,
        "import_redb" => builder.import_redb(old).open_groups().await?,
        _ => builder.open_groups().await?,
    })
}

/// A replica that no leader has reached yet has no row in redb, so a converted log lacks its group.
pub async fn log<K: Codec>(
    groups: &Groups<LogStore<Types, K>>,
    shard: u64,
) -> Res<LogStore<Types, K>> {
    Ok(groups.open_or_create(&name(shard)).await?)
}

/// With `members=no`, the application is one that was written before the adapter had these two calls.
pub async fn start<K: Codec>(
    log: LogStore<Types, K>,
    wrap: fn(LogStore<Types, K>) -> Log,
    id: u64,
    config: Arc<Config>,
    network: Net,
    mut machine: Machine,
) -> Res<Raft> {
    if set("members") == "no" {
        return Ok(Raft::new(id, config, network, wrap(log), machine).await?);
    }
    log.record_members(&mut machine).await?;
    let new_raft =
        |id, config, network, log, machine| Raft::new(id, config, network, wrap(log), machine);
    Ok(log.start_raft(new_raft, id, config, network, machine).await?)
}

pub async fn remove<K: Codec>(
    groups: &Groups<LogStore<Types, K>>,
    state: &Database,
    shard: u64,
) -> Res<()> {
    if groups.names().contains(&name(shard)) {
        groups.remove(&name(shard)).await?;
    }
    if set("sm") == "same" && set("log") == "import" && set("tidy") != "no" {
        crate::old::write(state, |tx| crate::rows::delete_log(tx, shard))?;
    }
    Ok(())
}

pub async fn export<K: Codec>() -> Res<()> {
    let open = |path, names: Vec<String>| async move {
        let db = database(path)?;
        names
            .iter()
            .map(|name| {
                Ok(RedbLog { db: db.clone(), shard: name.trim_start_matches(set("name")).parse()? })
            })
            .collect::<Res<Vec<_>>>()
    };
    Ok(builder::<K>().export_groups_to(in_dir("raft.redb"), open).await?)
}
