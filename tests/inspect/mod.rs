//! Tests of `inspect`: decoding, searching and following a log, and what fills a node or a snapshot.

mod escapes;
mod follow;
mod follow_replaced;
mod history;
mod old_copies;
mod payloads;
mod search;
mod selections;
mod shells;
mod space;
mod states;
mod whole_directory;

use serde_json::Value;

use crate::support::case::Case;

impl Case {
    /// The JSON lines of this type.
    #[track_caller]
    fn lines(&self, kind: &str, command: &str) -> Vec<Value> {
        let (out, _) = self.raftlog(0, &format!("{command} --json"));
        let lines = out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        lines.filter(|line| line["type"] == kind).collect()
    }
}
