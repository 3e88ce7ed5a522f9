//! How a member of etcd is taken back.

use crate::formats::etcd_wal::AFTER_GOING_BACK;
use crate::servers::etcd::{kubernetes, new_member, skip};
use crate::servers::undo::{Undo, steps};

pub(super) static UNDO: Undo = Undo {
    carried: &[],
    peer_lists: &[],
    keyrings: &[],
    isolate: "The copy has a new cluster id, so it cannot join the cluster. But anything that a \
        client writes to the copy by mistake never reaches the cluster, so give the copy \
        different ports, on this machine only: --listen-client-urls http://127.0.0.1:23790 \
        --advertise-client-urls http://127.0.0.1:23790 --listen-peer-urls http://127.0.0.1:23800",
    warning_about_copy: Some("Leases expire on the copy, and their keys are then deleted"),
    take_back: || steps(&WHOLE_CLUSTER),
    independent_of: skip::independent_of,
    warning_about_skip: Some(
        "If the skipped request wrote a key, every later revision decreases by one. A client that \
         remembers a revision can then overwrite a newer value in a transaction, or miss a change \
         in a watch. So stop every client, including each kube-apiserver, before a member starts, \
         and restart the clients afterwards",
    ),
    deletions: Some(kubernetes::deletions),
    has_loose_snapshots: false,
    own_layout: Some(&new_member::LAYOUT),
};

const WHOLE_CLUSTER: [(&str, &str); 3] = [
    (
        "to roll back the whole cluster instead, save the copy's state",
        r#"ETCDCTL_ENDPOINTS="${COPY:?}" etcdctl snapshot save back.snap"#,
    ),
    (
        "then restore it. This destroys every later write and lease. With all members stopped, \
         run `etcdutl snapshot restore back.snap` on each member, with that member's own flags",
        "",
    ),
    (AFTER_GOING_BACK, ""),
];
