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

mod group;
mod machine;
mod network;
mod old;
mod settings;
mod store;

use std::sync::mpsc::{channel, Sender};
use std::time::{Duration, Instant};

use protobuf::Message as _;
use raft::prelude::*;
use raft::GetEntriesContext;

use crate::group::{Group, Submitted};
use crate::machine::Machine;
use crate::network::{Event, Network};
use crate::settings::{number, setting};
use crate::store::Store;

type Error = Box<dyn std::error::Error + Send + Sync>;
type Result<Value> = std::result::Result<Value, Error>;

/// Prints what `store` returns, as one line of JSON.
fn show(store: &Store) -> Result<()> {
    let RaftState { hard_state, conf_state } = store.initial_state()?;
    let first = store.first_index()?;
    let last = store.last_index()?;
    let snapshot = store.snapshot(0, 0).ok().filter(|snapshot| !snapshot.data.is_empty());
    let snapshot = snapshot.map(|snapshot| (snapshot.get_metadata().index, snapshot.data.len()));
    let entries = store.entries(first, last + 1, None, GetEntriesContext::empty(false))?;
    let sum = entries
        .iter()
        .flat_map(|entry| entry.write_to_bytes().unwrap())
        .fold(0u64, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    println!(
        r#"{{"hard":{:?},"voters":{:?},"outgoing":{:?},"learners":{:?},"first":{first},"last":{last},"last_term":{},"snapshot":"{snapshot:?}","sum":{sum}}}"#,
        [hard_state.term, hard_state.vote, hard_state.commit],
        conf_state.voters,
        conf_state.voters_outgoing,
        conf_state.learners,
        store.term(last).unwrap_or(0)
    );
    Ok(())
}

/// Starts a thread that reports each asynchronous `Ready` once it is durable.
fn wait_for_submitted(events: Sender<Event>) -> Sender<Submitted> {
    let (submitted, queue) = channel();
    std::thread::spawn(move || {
        for Submitted { position, number, pending, messages } in queue {
            pending.wait().unwrap();
            let _ = events.send(Event::Persisted(position, number, messages));
        }
    });
    submitted
}

/// Runs the groups until a client sends `stop`.
fn run_groups(mut groups: Vec<Group>) -> Result<()> {
    let (events, inbox) = channel();
    let submitted = wait_for_submitted(events.clone());
    network::listen(number("id", "1"), events)?;
    let mut network = Network::default();
    let tick = Duration::from_millis(number("tick", "40"));
    let mut ticked = Instant::now();
    loop {
        let first = inbox.recv_timeout(tick.saturating_sub(ticked.elapsed())).ok();
        for event in first.into_iter().chain(inbox.try_iter().take(64)) {
            match event {
                Event::Raft(_, message) if network.blocked.contains(&message.from) => {}
                Event::Raft(position, message) => drop(groups[position].node.step(message)),
                Event::Persisted(position, number, messages) => {
                    groups[position].node.on_persist_ready(number);
                    network.send(position, &mut groups[position].node, messages);
                }
                Event::Client(line, reply) => {
                    match &line.split_whitespace().collect::<Vec<_>>()[..] {
                        [_, "stop"] => return Ok(()),
                        [_, "block", ids @ ..] => {
                            network.blocked = ids.iter().map(|id| id.parse().unwrap()).collect();
                            let _ = reply.send("ok".into());
                        }
                        [position, words @ ..] => {
                            groups[position.parse::<usize>()?].command(words, reply)?
                        }
                        _ => {}
                    }
                }
            }
        }
        if ticked.elapsed() >= tick {
            ticked = Instant::now();
            for group in &mut groups {
                group.node.tick();
            }
        }
        for (position, group) in groups.iter_mut().enumerate() {
            group.ready(position, &mut network, &submitted)?;
        }
    }
}

fn run() -> Result<()> {
    let names: Vec<String> = setting("groups", "").split(',').map(String::from).collect();
    let Some((stores, db)) = store::open(&names)? else { return Ok(()) };
    if setting("show", "0") == "1" {
        return stores.iter().try_for_each(show);
    }
    let mut groups = Vec::new();
    for (store, name) in stores.into_iter().zip(&names) {
        groups.push(Group::start(store, Machine::open(db.clone(), name)?)?);
    }
    run_groups(groups)
}

fn main() {
    if let Err(error) = run() {
        eprintln!("error: {error}");
        std::process::exit(1);
    }
}
