//! Rows of one shard in a redb file that all shards share.
//! `style=tuple`: keys `(shard, key)`. `style=tables`: tables for each shard. `style=prefix`: the shard is a key prefix.
use crate::{Res, set};
use redb::{ReadTransaction, ReadableTable, TableDefinition as Def, TableError, WriteTransaction};

type Bytes = &'static [u8];

macro_rules! table {
    ($tx:expr, $def:expr, $missing:expr) => {
        match $tx.open_table($def) {
            Err(TableError::TableDoesNotExist(_)) => return Ok($missing),
            other => other?,
        }
    };
}

fn prefixed(shard: u64, index: u64) -> [u8; 16] {
    ((shard as u128) << 64 | index as u128).to_be_bytes()
}

pub fn put_entry(tx: &WriteTransaction, shard: u64, index: u64, row: &[u8]) -> Res<()> {
    match set("style") {
        "tables" => drop(
            tx.open_table(Def::<u64, Bytes>::new(&format!("log_{shard}")))?.insert(index, row)?,
        ),
        "prefix" => drop(
            tx.open_table(Def::<Bytes, Bytes>::new("logs"))?
                .insert(&prefixed(shard, index)[..], row)?,
        ),
        _ => drop(
            tx.open_table(Def::<(u64, u64), Bytes>::new("raft_log"))?
                .insert((shard, index), row)?,
        ),
    }
    Ok(())
}

pub fn entries(tx: &ReadTransaction, shard: u64, first: u64, last: u64) -> Res<Vec<Vec<u8>>> {
    macro_rules! all {
        ($def:expr, $range:expr) => {
            table!(tx, $def, vec![]).range($range)?.map(|row| Ok(row?.1.value().to_vec())).collect()
        };
    }
    match set("style") {
        "tables" => all!(Def::<u64, Bytes>::new(&format!("log_{shard}")), first..=last),
        "prefix" => all!(
            Def::<Bytes, Bytes>::new("logs"),
            &prefixed(shard, first)[..]..=&prefixed(shard, last)[..]
        ),
        _ => all!(Def::<(u64, u64), Bytes>::new("raft_log"), (shard, first)..=(shard, last)),
    }
}

pub fn delete_entries(tx: &WriteTransaction, shard: u64, first: u64, last: u64) -> Res<()> {
    match set("style") {
        "tables" => tx
            .open_table(Def::<u64, Bytes>::new(&format!("log_{shard}")))?
            .retain_in(first..=last, |_, _| false)?,
        "prefix" => tx
            .open_table(Def::<Bytes, Bytes>::new("logs"))?
            .retain_in(&prefixed(shard, first)[..]..=&prefixed(shard, last)[..], |_, _| false)?,
        _ => tx
            .open_table(Def::<(u64, u64), Bytes>::new("raft_log"))?
            .retain_in((shard, first)..=(shard, last), |_, _| false)?,
    }
    Ok(())
}

/// `family` is `raft` for the vote and the like, and `sm` for the records of the state machine.
pub fn put_record(
    tx: &WriteTransaction,
    family: &str,
    shard: u64,
    name: &str,
    row: &[u8],
) -> Res<()> {
    match set("style") {
        "tables" => drop(
            tx.open_table(Def::<&str, Bytes>::new(&format!("{family}_meta_{shard}")))?
                .insert(name, row)?,
        ),
        "prefix" => drop(tx.open_table(Def::<u64, Bytes>::new(name))?.insert(shard, row)?),
        _ => drop(
            tx.open_table(Def::<(u64, &str), Bytes>::new(&format!("{family}_meta")))?
                .insert((shard, name), row)?,
        ),
    }
    Ok(())
}

pub fn record(tx: &ReadTransaction, family: &str, shard: u64, name: &str) -> Res<Option<Vec<u8>>> {
    Ok(match set("style") {
        "tables" => table!(tx, Def::<&str, Bytes>::new(&format!("{family}_meta_{shard}")), None)
            .get(name)?
            .map(|v| v.value().to_vec()),
        "prefix" => {
            table!(tx, Def::<u64, Bytes>::new(name), None).get(shard)?.map(|v| v.value().to_vec())
        }
        _ => table!(tx, Def::<(u64, &str), Bytes>::new(&format!("{family}_meta")), None)
            .get((shard, name))?
            .map(|v| v.value().to_vec()),
    })
}

pub fn delete_records(tx: &WriteTransaction, family: &str, shard: u64, names: &[&str]) -> Res<()> {
    for name in names {
        match set("style") {
            "tables" => {
                tx.delete_table(Def::<&str, Bytes>::new(&format!("{family}_meta_{shard}")))?;
            }
            "prefix" => drop(tx.open_table(Def::<u64, Bytes>::new(name))?.remove(shard)?),
            _ => drop(
                tx.open_table(Def::<(u64, &str), Bytes>::new(&format!("{family}_meta")))?
                    .remove((shard, *name))?,
            ),
        }
    }
    Ok(())
}

pub fn delete_log(tx: &WriteTransaction, shard: u64) -> Res<()> {
    if set("style") == "tables" {
        tx.delete_table(Def::<u64, Bytes>::new(&format!("log_{shard}")))?;
    } else {
        delete_entries(tx, shard, 0, u64::MAX)?;
    }
    delete_records(tx, "raft", shard, &["vote", "committed", "last_purged"])
}
