//! The results, in Markdown.

use std::time::Duration;

use super::Row;
use super::measure::{Sample, VALUE_BYTES};
use super::stores::Store;

/// The columns beside FastLog, each with its two settings.
const PEERS: [(&str, [Store; 2]); 4] = [
    ("redb", Store::REDB),
    ("redb, commit index unsynced", Store::REDB_UNSYNCED),
    ("raft-log", Store::RAFT_LOG),
    ("memory", [Store::Memory; 2]),
];

pub fn print(rows: &[Row], rounds: usize, time: Duration) {
    println!("Client writes a second on three nodes, with values of {VALUE_BYTES} bytes.");
    println!(
        "Median of {rounds} interleaved rounds of {time:?}; each peer at its better setting.\n"
    );
    let names = PEERS.map(|(name, _)| name);
    println!(
        "| Groups | Clients | FastLog | {} | FastLog / {} |",
        names.join(" | "),
        names.join(" | FastLog / ")
    );
    println!("|--:|--:|--:|{}", "--:|".repeat(2 * PEERS.len()));
    for row in rows {
        let peers = PEERS.map(|(_, settings)| row.best(settings));
        let stores = [Store::Fastlog].into_iter().chain(peers);
        let rates: Vec<_> = stores.map(|store| cell(row.rate(store), 0)).collect();
        let ratios = peers.map(|peer| cell(row.ratio(peer), 2));
        println!(
            "| {} | {} | {} | {} |",
            row.groups,
            row.clients,
            rates.join(" | "),
            ratios.join(" | ")
        );
    }

    println!("\nBoth settings of each peer:\n");
    let settings = [Store::REDB, Store::REDB_UNSYNCED, Store::RAFT_LOG].concat();
    let labels: Vec<_> = settings.iter().map(|store| store.label()).collect();
    println!("| Groups | Clients | {} |", labels.join(" | "));
    println!("|--:|--:|{}", "--:|".repeat(labels.len()));
    for row in rows {
        let cells: Vec<_> = settings.iter().map(|store| cell(row.rate(*store), 0)).collect();
        println!("| {} | {} | {} |", row.groups, row.clients, cells.join(" | "));
    }

    print_syncs(rows);
}

fn print_syncs(rows: &[Row]) {
    println!("\nSyncs for one client write on FastLog, with one client:\n");
    println!("| Groups | Node 1 | Node 2 | Node 3 |");
    println!("|--:|--:|--:|--:|");
    for row in rows.iter().filter(|row| row.clients == 1) {
        let syncs =
            |node: usize| cell(median(row.of(Store::Fastlog).map(|one| one.syncs[node])), 2);
        println!("| {} | {} | {} | {} |", row.groups, syncs(0), syncs(1), syncs(2));
    }
}

pub fn cell(value: Option<f64>, decimals: usize) -> String {
    value.map_or("-".into(), |value| format!("{value:.decimals$}"))
}

pub fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    let lower = values.len().checked_sub(1)? / 2;
    Some(values[lower].midpoint(values[values.len() / 2]))
}

impl Row {
    /// The samples of a store, round by round.
    fn of(&self, store: Store) -> impl Iterator<Item = &Sample> {
        self.samples.iter().filter(move |(sampled, _)| *sampled == store).map(|(_, sample)| sample)
    }

    fn rate(&self, store: Store) -> Option<f64> {
        median(self.of(store).map(|sample| sample.rate))
    }

    /// FastLog's rate divided by that of `peer` in the same round.
    fn ratio(&self, peer: Store) -> Option<f64> {
        median(self.of(Store::Fastlog).zip(self.of(peer)).map(|(own, peer)| own.rate / peer.rate))
    }

    /// The setting of a peer that does better against FastLog.
    fn best(&self, [one, other]: [Store; 2]) -> Store {
        if self.ratio(other).is_some_and(|ratio| Some(ratio) < self.ratio(one)) {
            other
        } else {
            one
        }
    }
}
