//! The digests of a summary that ignore an order.

use data_encoding::BASE64;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::outline::Outline;
use crate::compare::summary::Summarized;
use crate::compare::summary::file::log::from_base64;
use crate::compare::summary::file::{NoSummary, invalid};
use crate::node::application::Application;

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct OrderNote {
    /// Two more digests of 32 bits for each digest of each log, in base64. Null if all nodes get an entry in
    /// the same bytes.
    digests: Option<String>,
    /// CRC-32 of those digests.
    checksum: u32,
}

impl OrderNote {
    pub(super) fn of(read: &Summarized) -> OrderNote {
        if !read.node.encodes_own_entries {
            return OrderNote { digests: None, checksum: 0 };
        }
        let mut bytes = Vec::new();
        for outline in read.outlines.values() {
            for mark in Outline::summary_marks(&outline.runs) {
                let sums = outline.digests.get(&mark).copied().unwrap_or_default();
                bytes.extend(sums.value.to_le_bytes());
                bytes.extend(sums.parts.to_le_bytes());
            }
        }
        OrderNote { digests: Some(BASE64.encode(&bytes)), checksum: crc32fast::hash(&bytes) }
    }

    /// Completes what was `read` of a summary that has this `note`, or is too old to have one.
    pub(super) fn add(note: Option<OrderNote>, read: &mut Summarized) -> Result<(), NoSummary> {
        let node = &mut read.node;
        let Some(OrderNote { digests, checksum }) = note else {
            node.encodes_own_entries = read.traits.is_redb_or_fastlog()
                && node.server.is_none_or(|server| !server.is_known)
                && !node.application.as_ref().is_some_and(Application::has_encoding_of_raft_rs);
            return Ok(());
        };
        let Some(digests) = digests else { return Ok(()) };
        node.encodes_own_entries = true;
        let bytes = from_base64(&digests)?;
        if crc32fast::hash(&bytes) != checksum {
            return Err(invalid("digests"));
        }
        let mut numbers = bytes.as_chunks().0.iter().copied().map(u32::from_le_bytes);
        for outline in read.outlines.values_mut() {
            outline.ignores_order = true;
            for sums in outline.digests.values_mut() {
                sums.value = numbers.next().ok_or_else(|| invalid("digests"))?;
                sums.parts = numbers.next().ok_or_else(|| invalid("digests"))?;
            }
        }
        Ok(())
    }
}
