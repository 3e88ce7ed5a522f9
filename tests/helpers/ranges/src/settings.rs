//! The arguments of the form `name=value`. If a name is repeated, its last value counts.

use std::env;
use std::sync::OnceLock;

/// How the logs of all groups are arranged in the redb file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// `raft_log` has the key (group, index), and `raft_state` the key (group, name).
    Tuple,
    /// `raft_log` has keys of 16 bytes. Each record has its own table, with the group as the key.
    Bytes,
    /// Each group G has the tables `raft_log_G` and `raft_meta_G`.
    Tables,
    /// Like `Tables`, and the state machine keeps `last_applied` in `raft_meta_G`.
    Meta,
}

/// What identifies a replica within its group.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ids {
    /// The id of its node.
    Node,
    /// An id that is unique in the cluster, as in TiKV.
    Peer,
    /// An id that counts within the group, as in CockroachDB.
    Replica,
}

/// How a node opens its FastLog.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Import {
    FromStore,
    FromRedb,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// The judge runs, which lets all replicas catch up.
    Settled,
    /// The logs are closed, while replicas may lag.
    Open,
    /// The process exits without closing anything.
    Killed,
}

pub struct Settings {
    pub style: Style,
    pub ids: Ids,
    pub import: Import,
    pub end: End,
    pub seed: u64,
    /// The node for the commands other than `run`.
    pub node: u64,
    /// The number of groups to create at the start.
    pub groups: u64,
    pub steps: u64,
    /// The number of applied entries after which a log is compacted.
    pub kept_entries: u64,
    pub on_fastlog: Vec<u64>,
    /// The nodes that are not started.
    pub absent: Vec<u64>,
    /// The nodes that are cut off from the others when the steps begin.
    pub disconnected: Vec<u64>,
    pub judges_first: bool,
    pub writes_id_file: bool,
    /// Whether a node creates an empty replica in order to answer a vote request.
    pub empty_nodes_vote: bool,
    /// Whether opening a node leaves its state machine unchanged.
    pub is_read_only: bool,
    pub splits: bool,
    pub moves: bool,
    pub disconnects: bool,
    /// Whether a replica that has missed its own removal is destroyed.
    pub collects_garbage: bool,
}

pub fn settings() -> &'static Settings {
    static SETTINGS: OnceLock<Settings> = OnceLock::new();
    SETTINGS.get_or_init(parse)
}

fn parse() -> Settings {
    let styles = [
        ("tuple", Style::Tuple),
        ("bytes", Style::Bytes),
        ("tables", Style::Tables),
        ("meta", Style::Meta),
    ];
    let ids = [("node", Ids::Node), ("peer", Ids::Peer), ("replica", Ids::Replica)];
    let imports = [("from", Import::FromStore), ("redb", Import::FromRedb)];
    let ends = [("settled", End::Settled), ("open", End::Open), ("kill", End::Killed)];
    Settings {
        style: choice("style", &styles),
        ids: choice("ids", &ids),
        import: choice("how", &imports),
        end: choice("end", &ends),
        seed: number("seed", 1),
        node: number("node", 1),
        groups: number("groups", 0),
        steps: number("steps", 0),
        kept_entries: number("keep", 8),
        on_fastlog: numbers("fast"),
        absent: numbers("absent"),
        disconnected: numbers("cut"),
        judges_first: switch("judge", true),
        writes_id_file: switch("idfile", true),
        empty_nodes_vote: switch("votes", false),
        is_read_only: switch("still", false),
        splits: switch("splits", true),
        moves: switch("moves", true),
        disconnects: switch("cuts", true),
        collects_garbage: switch("gc", true),
    }
}

fn value(name: &str) -> Option<String> {
    let prefix = format!("{name}=");
    env::args().rev().find_map(|argument| argument.strip_prefix(&prefix).map(str::to_owned))
}

/// The first choice is the default.
fn choice<T: Copy>(name: &str, choices: &[(&str, T)]) -> T {
    let Some(given) = value(name) else { return choices[0].1 };
    let found = choices.iter().find(|(word, _)| *word == given);
    found.unwrap_or_else(|| panic!("{name} cannot be {given}")).1
}

fn number(name: &str, default: u64) -> u64 {
    value(name).map_or(default, |given| given.parse().expect("a number"))
}

fn switch(name: &str, default: bool) -> bool {
    number(name, default.into()) != 0
}

fn numbers(name: &str) -> Vec<u64> {
    let given = value(name).unwrap_or_default();
    given.split_terminator(',').map(|item| item.parse().expect("a number")).collect()
}
