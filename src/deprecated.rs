//! Deprecated methods, kept so that programs written for earlier releases still compile.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::archive::ContentDigester;
use crate::bench::cell::Cell;
use crate::bench::choice::Choice;
use crate::bench::{Error, LogShape};
use crate::inspect::{Filter, GroupView, Overview};
use crate::migrate::LossName;
use crate::model::{Findings, LogIndex};
use crate::node::{Cluster, Log, Membership};
use crate::report::stream::Stream;
use crate::report::{Exit, Output, Progress};
use crate::vfs::Fs;

impl Choice {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `flag_without_effect`")]
    pub fn unheeded(&self) -> Option<&'static str> {
        self.flag_without_effect()
    }
}

impl Cluster {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `voter_count`")]
    pub fn voters(&self) -> Option<usize> {
        self.voter_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `likely_id`")]
    pub fn name(&self, node: usize) -> Option<&str> {
        self.likely_id(node)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_voter`")]
    pub fn votes(&self, node: usize) -> bool {
        self.is_voter(node)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `not_member_since`")]
    pub fn without(&self, node: usize) -> Option<LogIndex> {
        self.not_member_since(node)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `server_count`")]
    pub fn servers(&self) -> usize {
        self.server_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `given_voter_count`")]
    pub fn given(&self) -> usize {
        self.given_voter_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `majority_size`")]
    pub fn majority(&self) -> usize {
        self.majority_size()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `can_go_on_without_peers_json`")]
    pub fn is_whole_without_files(&self) -> bool {
        self.can_go_on_without_peers_json()
    }
}

impl ContentDigester {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `add_hole`")]
    pub fn hole(&mut self, len_bytes: u64) {
        self.add_hole(len_bytes);
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `drop_whole`")]
    pub fn leave_whole(&mut self) {
        self.drop_whole();
    }
}

impl Exit {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `more_serious`")]
    pub fn or_graver(self, other: Exit) -> Exit {
        self.more_serious(other)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_failure`")]
    pub fn is_operational(self) -> bool {
        self.is_failure()
    }
}

impl Filter {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `selects_by_contents`")]
    pub fn is_for_contents(&self) -> bool {
        self.selects_by_contents()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `selects_by_time`")]
    pub fn is_for_times(&self) -> bool {
        self.selects_by_time()
    }
}

impl GroupView {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_from_etcd`")]
    pub fn is_etcds(&self) -> bool {
        self.is_from_etcd()
    }
}

impl Log {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `committed_index`")]
    pub fn committed(&self) -> Option<LogIndex> {
        self.committed_index()
    }
}

impl LossName {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_only_reported`")]
    pub fn needs_no_acceptance(self) -> bool {
        self.is_only_reported()
    }
}

impl Membership {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `voter_sets`")]
    pub fn voters(&self) -> Vec<BTreeSet<&str>> {
        self.voter_sets()
    }
}

impl Overview {
    /// The id of the server that owns this log, and how it was determined: either the server is the
    /// only member, or its id is the first directory name in `dirs` that matches a member. `None`
    /// if neither is the case, or if the store does not have exactly one group with known members.
    #[doc(hidden)]
    #[deprecated(note = "use the field `identity` of `node::Node`")]
    pub fn own_server(&self, dirs: &[String]) -> Option<(&str, String)> {
        let [group] = self.groups.as_slice() else { return None };
        let servers = &group.membership.as_ref()?.servers;
        if let [only] = servers.as_slice() {
            return Some((&only.id, format!("node {}: the only member of its cluster", only.id)));
        }
        let named = |dir: &String| servers.iter().find(|server| server.id == *dir);
        let id = dirs.iter().find_map(named)?.id.as_str();
        let count = servers.len();
        let why = format!("node {id}: a directory name matches one of {count} member ids");
        Some((id, why))
    }
}

impl Stream {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `highlight`")]
    pub fn mark(&mut self, filter: &Filter) {
        self.highlight(filter);
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `shown_count`")]
    pub fn shown(&self) -> u64 {
        self.shown_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `findings`")]
    pub fn found(&self) -> &Findings {
        self.findings()
    }
}

impl Cell {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `log_to_open`")]
    pub fn opened(&self) -> Option<LogShape> {
        self.log_to_open()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `disk_space_needed_bytes`")]
    pub fn room_bytes(&self) -> u64 {
        self.disk_space_needed_bytes()
    }
}

impl LogShape {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `write_redb_with_schema`")]
    pub fn write_in(&self, fs: &Arc<dyn Fs>, schema: &str, path: &Path) -> Result<(), Error> {
        self.write_redb_with_schema(fs, schema, path)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `description`")]
    pub fn words(&self) -> String {
        self.description()
    }
}

impl<'c> Progress<'c> {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `with_bar_hidden`")]
    pub fn aside<T>(&self, print: impl FnOnce() -> T) -> T {
        self.with_bar_hidden(print)
    }
}

impl Output {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `flush_periodically`")]
    pub fn flush_when_idle(&mut self) -> io::Result<()> {
        self.flush_periodically()
    }
}
