//! A key-value node with one voter and no network, for `tests/drills/lifecycle.py`.
//!
//! Once it has applied its log, the node prints `ready CLUSTER_ID KEY...`. It then answers each line
//! `put KEY...` or `purge` with `ok`, and stops cleanly when its input ends. With `--member`, the node
//! instead runs in a cluster, as `member.rs` describes.
//!
//! It uses only calls that the adapters of 0.3.0 have, because it also writes the fixtures of earlier
//! releases.

#![allow(clippy::print_stdout, clippy::disallowed_methods, reason = "an ordinary application")]

mod machine;
mod member;
mod on_openraft;
mod on_openraft10;
mod on_raft_rs;
mod settings;
mod sqlite;
mod tables;

use anyhow::{Result, bail};
use clap::Parser;

use settings::{Library, Settings};

/// A running Raft group.
trait Group {
    /// Returns when the write is committed and applied.
    fn put(&mut self, key: &str) -> Result<()>;

    /// Takes a snapshot, and removes old entries from the log.
    fn purge(&mut self) -> Result<()>;

    fn keys(&self) -> Vec<String>;
}

fn serve(groups: &mut [impl Group], cluster_id: Option<&str>) -> Result<()> {
    let keys: Vec<String> = groups.iter().flat_map(Group::keys).collect();
    println!("ready {} {}", cluster_id.unwrap_or("-"), keys.join(" "));
    for line in std::io::stdin().lines() {
        let line = line?;
        let mut words = line.split_whitespace();
        match words.next() {
            Some("put") => {
                for (number, key) in words.enumerate() {
                    groups[number % groups.len()].put(key)?;
                }
            }
            Some("purge") => groups.iter_mut().try_for_each(Group::purge)?,
            _ => bail!("unknown command: {line}"),
        }
        println!("ok");
    }
    Ok(())
}

fn main() -> Result<()> {
    let settings = Settings::parse();
    match settings.library {
        Library::Openraft => on_openraft::main(&settings),
        Library::Openraft10 => on_openraft10::main(&settings),
        Library::RaftRs => on_raft_rs::main(&settings),
    }
}
