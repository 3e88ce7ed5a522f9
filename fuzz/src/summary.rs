//! Reads a mutated summary, and compares the node with itself.

use std::sync::Arc;

use raftlog::compare::nodes::{Compared, Comparison};
use raftlog::compare::summary::{Summary, SummaryFile};
use raftlog::event::Unobserved;
use raftlog::model::remedy::facts_only;
use raftlog::store::{OpenOptions, OpenStore, unwatched};
use raftlog::vfs::Fs;
use raftlog::vfs::sim::{Profile, SimClock, SimFs};
use serde_json::Value;

/// The summary of the node at `path`, as a seed.
pub fn of(fs: &Arc<dyn Fs>, path: &std::path::Path) -> Option<String> {
    let opened =
        OpenStore::open(fs, &SimClock::new(), path, &OpenOptions::default(), &mut unwatched)
            .ok()?;
    let (host, source) = ("host".to_owned(), (&opened).into());
    let summary =
        Summary::of_store(fs.as_ref(), source, host, path.into(), 0, facts_only, &mut Unobserved);
    Some(summary.ok()?.to_json())
}

pub fn run(data: &[u8]) {
    let _ = Summary::from_json(data);
    let Some(Ok(summary)) = with_checksum(data).map(|text| Summary::from_json(text.as_bytes()))
    else {
        return;
    };
    let mut other = summary.clone();
    other.host.push('2');
    let nodes = [("a", Ok(Compared::Summary(&summary))), ("b", Ok(Compared::Summary(&other)))];
    let fs = SimFs::new(Profile::Kill);
    if let Ok(comparison) = Comparison::of_nodes(&fs, &nodes, None, facts_only, &mut Unobserved) {
        let _ = (comparison.standing(), comparison.node_to_keep());
    }
}

fn with_checksum(data: &[u8]) -> Option<String> {
    let mut value: Value = serde_json::from_slice(data).ok()?;
    value.as_object_mut()?.remove("state");
    value["checksum"] = 0.into();
    let text = serde_json::to_string(&serde_json::from_value::<SummaryFile>(value).ok()?).ok()?;
    let checksum = raftlog::bytes::crc32(text.as_bytes());
    Some(text.replacen("\"checksum\":0", &format!("\"checksum\":{checksum}"), 1))
}
