//! dqlite's entries hold whole pages of SQLite, and no SQL.

use serde_json::json;

use crate::decode::{Decoded, Membership};
use crate::store::dqlite::{Transaction, members};

const DECODER: &str = "dqlite";

pub(super) fn command(payload: &[u8]) -> Option<Decoded> {
    let change = Transaction::read(payload)?;
    let pages: Vec<u64> = change.numbers().collect();
    Some(Decoded {
        decoder: DECODER,
        value: json!({ "database": change.database, "pages": pages }),
    })
}

pub(super) fn membership(payload: &[u8]) -> Option<Membership> {
    Some(Membership { servers: members(payload)?, joint: Vec::new(), decoder: DECODER })
}
