//! Uses paths and file names to determine which server owns a data directory. Covers etcd, TiKV and
//! servers built on hashicorp/raft.

use std::path::{Path, PathBuf};

use crate::detect::node_id::node_id;
use crate::detect::{Layout, Product};
use crate::raft_engine;
use raftlog_vfs::Fs;

/// Derives the data directory (`ROOT`) from the path of a hashicorp/raft or etcd store:
/// `ROOT/raft/raft.db`, `ROOT/raft/wal`, `ROOT/server/raft/...`, `ROOT/member/wal`.
pub(crate) fn usual_data_dir(store: &Path) -> Option<PathBuf> {
    if !store.ends_with("raft.db") && !store.ends_with("wal") {
        return None;
    }
    let inside = store.parent()?;
    let root = inside.parent()?;
    match inside.file_name()?.to_str()? {
        "member" => Some(root.to_owned()),
        "raft" if root.ends_with("server") => root.parent().map(Path::to_owned),
        "raft" => Some(root.to_owned()),
        _ => None,
    }
}

/// Identifies the owner of the data directory `root`: etcd, TiKV, or a server that uses
/// hashicorp/raft. `store` is the log in this directory. `has_usual_name` says whether the log has
/// a name that servers use.
pub(crate) fn usual_layout(
    fs: &dyn Fs,
    root: &Path,
    store: &Path,
    has_usual_name: bool,
) -> Option<Layout> {
    let exists = |path: PathBuf| fs.symlink_metadata(&path).is_ok();
    let with_node = |product| Some(Layout { product, node: node_id(fs, store, product) });
    let raft = store.parent()?;
    // The path decides, regardless of the format: a log that was converted by mistake may be at the
    // path that etcd or TiKV uses.
    if store.ends_with("member/wal") {
        return Some(Layout { product: Product::Etcd, node: None });
    }
    if store.ends_with(raft_engine::DIRECTORY) && exists(raft.join("last_tikv.toml")) {
        return Some(Layout { product: Product::Tikv, node: None });
    }
    let unknown_server = Layout { product: Product::Hashicorp, node: None };
    if usual_data_dir(store).as_deref() != Some(root) {
        // Not the data directory of a known server, but perhaps where another program built on
        // hashicorp/raft keeps its log and its snapshots.
        return (has_usual_name && exists(raft.join("snapshots"))).then_some(unknown_server);
    }
    let server = raft.parent()?;
    if server.ends_with("server") || exists(raft.join("version")) {
        return with_node(Product::Nomad);
    }
    // The name `vault.db` is enough: if the file is damaged, its content may not show what it is.
    if exists(server.join("vault.db")) {
        return with_node(Product::Vault);
    }
    // Consul writes `peers.info` and `node-id`, but `peers.info` is often removed or not copied.
    let has_node_file = exists(raft.join("peers.info")) || exists(server.join("node-id"));
    if has_node_file && exists(server.join("serf").join("local.snapshot")) {
        return with_node(Product::Consul);
    }
    Some(unknown_server)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_data_dir_is_derived_from_the_path_of_its_store() {
        for (store, root) in [
            ("/var/dkron/raft/raft.db", Some("/var/dkron")),
            ("/var/consul/raft/wal", Some("/var/consul")),
            ("/var/nomad/server/raft/raft.db", Some("/var/nomad")),
            ("/var/etcd/member/wal", Some("/var/etcd")),
            ("/var/dkron/raft/raft.db.fastlog", None),
            ("/backups/raft.db", None),
        ] {
            let found = usual_data_dir(Path::new(store));
            assert_eq!(found.as_deref(), root.map(Path::new), "{store}");
        }
    }
}
