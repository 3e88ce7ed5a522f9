//! What earlier releases offered: old names, and closed types as views of the open ones. Each module
//! here is re-exported where its names were.

pub(crate) mod backup;
pub(crate) mod compact;
pub(crate) mod compare_nodes;
pub(crate) mod decode;
pub(crate) mod inspect;
pub(crate) mod losses;
pub(crate) mod migrate;
pub(crate) mod node;
pub(crate) mod recover;
pub(crate) mod repair;
pub(crate) mod verify;

use crate::archive::ContentDigester;
use crate::inspect::{Filter, GroupView, Overview};
use crate::migrate::LossName;
use crate::model::LogIndex;
use crate::node::Cluster;
use crate::store::{Input, Opened};

/// Lends the jobs what `opened` is a view of.
fn lend<T>(opened: &Opened, job: impl FnOnce(Input<'_>) -> T) -> T {
    node::Source::from(opened).lend(job)
}

pub(crate) mod archive {
    #[doc(hidden)]
    pub use crate::archive::fits_sparse_header as takes_holes;
}

pub(crate) mod runbook {
    use crate::runbook::{Name, Node, Render, try_render};

    /// Like [`try_render`]. After an error the text is a comment that names it.
    pub fn render(name: Name, nodes: &[Node], form: Render, command: &str) -> String {
        try_render(name, nodes, form, command).unwrap_or_else(|error| format!("# {error}\n"))
    }

    #[doc(hidden)]
    pub use crate::runbook::first_duplicate_name as twice;
}

pub(crate) mod strays {
    use std::path::Path;

    use crate::runbook::Name;
    use crate::runbook::strays::{Places, Verdict, find};
    use crate::store::{Description, Opened, StoreError};
    use crate::vfs::Fs;

    #[doc(hidden)]
    pub use crate::runbook::strays::process_using_log as user;

    pub fn strays(
        fs: &dyn Fs,
        procedure: Name,
        places: Places<'_>,
        keep: Option<&str>,
        open: &mut dyn FnMut(&Path) -> Result<Opened, StoreError>,
    ) -> Result<Verdict, StoreError> {
        find(fs, procedure, places, keep, &mut |path| Ok(open(path)?.into())).map_err(|error| {
            let description = error.advice().and(error.description()).map(Description::from);
            match (description.and_then(|it| it.conversion_for_server()), error.into()) {
                (Some(command), StoreError::Unsupported { path, what, way_out }) => {
                    StoreError::Unsupported { path, what, way_out: format!("{way_out}: {command}") }
                }
                (_, error) => error,
            }
        })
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

impl LossName {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_only_reported`")]
    pub fn needs_no_acceptance(self) -> bool {
        self.is_only_reported()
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
            return Some((&only.id, format!("node {}: the sole member of its cluster", only.id)));
        }
        let named = |dir: &String| servers.iter().find(|server| server.id == *dir);
        let id = dirs.iter().find_map(named)?.id.as_str();
        let count = servers.len();
        let why = format!("node {id}: a directory name matches one of {count} member ids");
        Some((id, why))
    }
}
