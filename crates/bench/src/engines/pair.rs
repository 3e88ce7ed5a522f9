//! The engines of workload H: a log paired with a state machine, because a node writes to both. The
//! log syncs every entry. The state machine applies entries without a sync, because a node can
//! restore them from a snapshot or from the log.

use std::sync::Arc;

use raftlog_model::{Durability, Entry};

use crate::Error;
use crate::cell::Engine;
use crate::engines::{Log, Setup, fastlog, limit, redb};

/// Number of keys in the state machine. Each key is written again and again.
const KEYS: u64 = 10_000;

/// The group numbers of the log and the state machine in a redb database. Every database has both
/// groups, even if it uses only one.
const LOG_GROUP: u32 = 0;
const STATE_MACHINE_GROUP: u32 = 1;

/// Writes an entry to a log or to a state machine.
type Write = Box<dyn Fn(&Entry) -> Result<(), Error>>;

/// A log with a state machine.
pub(crate) struct Pair {
    /// Appends an entry, and syncs it.
    pub(crate) append: Write,
    /// Applies an entry, without a sync.
    pub(crate) apply: Write,
}

fn append_to(log: impl Log + 'static) -> Write {
    let first_group = 0;
    Box::new(move |entry| log.append(first_group, std::slice::from_ref(entry)))
}

/// Applies entries to the state machine in a redb database.
fn apply_to(state: Arc<redb::Log>) -> Write {
    Box::new(move |entry| {
        // This factor, 2^64 divided by the golden ratio, spreads consecutive indexes over the keys.
        let key = entry.index.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) % KEYS;
        let is_synced = false;
        state.put(is_synced, STATE_MACHINE_GROUP, key, entry.payload_bytes())
    })
}

/// Opens the log and the state machine in an empty directory. The inner error says why the engine
/// cannot be measured here.
pub(crate) fn open_pair(setup: &Setup<'_>) -> Result<Result<Pair, String>, Error> {
    let database = |name, durability| redb::Log::create(setup, &setup.dir.join(name), durability);
    let apply_to_redb = || database("state.redb", Durability::Low).map(Arc::new).map(apply_to);
    Ok(Ok(match setup.cell.engine {
        Engine::Limit => Pair {
            append: append_to(limit::BareWrites::create(setup, "log", Durability::High)?),
            apply: append_to(limit::BareWrites::create(setup, "state", Durability::Low)?),
        },
        Engine::FastLog => Pair {
            append: append_to(fastlog::Log::create_with(setup, Durability::High, None)?),
            apply: apply_to_redb()?,
        },
        Engine::RedbDedicated => Pair {
            append: append_to(database("log.redb", Durability::High)?),
            apply: apply_to_redb()?,
        },
        Engine::RedbShared => {
            let both = Arc::new(database("log.redb", Durability::High)?);
            let log = Arc::clone(&both);
            Pair {
                append: Box::new(move |entry| {
                    let is_synced = true;
                    log.put(is_synced, LOG_GROUP, entry.index.0, entry.payload_bytes())
                }),
                apply: apply_to(both),
            }
        }
        engine => return Ok(Err(format!("{} does not take part in workload H", engine.as_str()))),
    }))
}
