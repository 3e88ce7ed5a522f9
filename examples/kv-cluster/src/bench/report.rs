//! The results, in Markdown.

use std::time::Duration;

use super::Row;
use super::measure::{Sample, VALUE_BYTES};
use super::node::Store;

pub fn print(rows: &[Row], rounds: usize, time: Duration) {
    if cfg!(debug_assertions) {
        println!("This is a debug build. Measure with --release.\n");
    }
    println!("Client writes a second on three nodes, with values of {VALUE_BYTES} bytes.");
    println!(
        "Median of {rounds} interleaved rounds of {time:?}; each peer at its better setting.\n"
    );
    println!(
        "| Groups | Clients | FastLog | redb | raft-log | FastLog / redb | FastLog / raft-log |"
    );
    println!("|--:|--:|--:|--:|--:|--:|--:|");
    for row in rows {
        let fastlog = row.best(&[Store::Fastlog]);
        let (redb, raft_log) = (row.best(&Store::REDB), row.best(&Store::RAFT_LOG));
        println!(
            "| {} | {} | {fastlog:.0} | {redb:.0} | {raft_log:.0} | {:.2} | {:.2} |",
            row.groups,
            row.clients,
            fastlog / redb,
            fastlog / raft_log,
        );
    }

    println!("\nBoth settings of each peer:\n");
    let settings = [Store::REDB, Store::RAFT_LOG].concat();
    let labels: Vec<_> = settings.iter().map(|store| store.label()).collect();
    println!("| Groups | Clients | {} |", labels.join(" | "));
    println!("|--:|--:|{}", "--:|".repeat(labels.len()));
    for row in rows {
        let cells: Vec<_> = settings.iter().map(|store| cell(row.rate(*store), 0)).collect();
        println!("| {} | {} | {} |", row.groups, row.clients, cells.join(" | "));
    }

    println!("\nSyncs for one client write on FastLog, with one client:\n");
    println!("| Groups | Node 1 | Node 2 | Node 3 |");
    println!("|--:|--:|--:|--:|");
    for row in rows.iter().filter(|row| row.clients == 1) {
        let syncs = |node: usize| cell(row.median(Store::Fastlog, |sample| sample.syncs[node]), 2);
        println!("| {} | {} | {} | {} |", row.groups, syncs(0), syncs(1), syncs(2));
    }
}

fn cell(value: Option<f64>, decimals: usize) -> String {
    value.map_or("-".into(), |value| format!("{value:.decimals$}"))
}

impl Row {
    fn median(&self, store: Store, figure: impl Fn(&Sample) -> f64) -> Option<f64> {
        let samples = self.samples.iter().filter(|(sampled, _)| *sampled == store);
        let mut values: Vec<f64> = samples.map(|(_, sample)| figure(sample)).collect();
        values.sort_by(f64::total_cmp);
        let lower = values.len().checked_sub(1)? / 2;
        Some(values[lower].midpoint(values[values.len() / 2]))
    }

    fn rate(&self, store: Store) -> Option<f64> {
        self.median(store, |sample| sample.rate)
    }

    fn best(&self, stores: &[Store]) -> f64 {
        stores.iter().filter_map(|store| self.rate(*store)).fold(0.0, f64::max)
    }
}
