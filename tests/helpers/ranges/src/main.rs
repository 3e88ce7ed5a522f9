//! A sharded database on raft-rs: five nodes in one process, and three replicas for each group.
//!
//! A split creates a group at index 5 and term 5. A replica moves by a change of members and a
//! snapshot. A removed replica leaves a tombstone, and its group may return. On redb, the logs and the
//! state machine share `db.redb`. On FastLog, the state machine is in `state.redb`.
//!
//!     ranges run DIR [NAME=VALUE...]       runs the cluster, and judges it
//!     ranges open DIR node=N               opens the FastLog of a node, and so imports its logs
//!     ranges export DIR node=N             exports the logs of a node to redb
//!     ranges state DIR node=N              prints what the node reads from each log
//!
//! `settings.rs` lists the settings.

mod cluster;
mod ids;
mod judge;
mod machine;
mod node;
mod redb_log;
mod round;
mod settings;
mod store;
mod workload;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{env, fs, process};

use crate::cluster::Cluster;
use crate::machine::{from_bytes, to_bytes};
use crate::node::Node;
use crate::settings::{settings, End};

type Error = Box<dyn std::error::Error + Send + Sync>;
type Result<T> = std::result::Result<T, Error>;

/// Holds the last id that was given out, and then the ids of the acknowledged writes.
const ACKNOWLEDGED_FILE: &str = "acked";
/// Larger than the id of any initial group.
const FIRST_ID: u64 = 1000;

fn run(root: &Path) -> Result<()> {
    let settings = settings();
    let saved = match fs::read(root.join(ACKNOWLEDGED_FILE)) {
        Ok(bytes) => from_bytes(&bytes),
        Err(_) => vec![FIRST_ID],
    };
    let mut cluster = Cluster::open(root, saved[0], saved[1..].to_vec())?;
    cluster.create_groups(settings.groups)?;
    if settings.judges_first {
        cluster.judge()?;
    }
    cluster.disconnected = BTreeSet::from_iter(settings.disconnected.iter().copied());
    for _ in 0..settings.steps {
        cluster.step()?;
    }
    if settings.end == End::Settled {
        cluster.judge()?;
    }

    let saved = [cluster.last_id].into_iter().chain(cluster.acknowledged.iter().copied());
    fs::write(root.join(ACKNOWLEDGED_FILE), to_bytes(saved))?;
    for node in cluster.nodes.values() {
        fs::write(root.join(format!("truth{}", node.id)), node.describe()?)?;
    }
    if settings.end == End::Killed {
        process::exit(0);
    }
    for node in cluster.nodes.into_values() {
        node.close()?;
    }
    Ok(())
}

fn run_command(command: &str, root: &Path) -> Result<()> {
    let id = settings().node;
    let dir = root.join(format!("n{id}"));
    match command {
        "run" => run(root),
        "open" => Ok(store::open_fastlog(&dir)?.close()?),
        "export" => store::export(&dir),
        "state" => {
            print!("{}", Node::open(root, id)?.describe()?);
            Ok(())
        }
        _ => Err(format!("there is no command {command}").into()),
    }
}

fn main() -> ExitCode {
    let command = env::args().nth(1).expect("a command");
    let root = PathBuf::from(env::args().nth(2).expect("a directory"));
    match run_command(&command, &root) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
