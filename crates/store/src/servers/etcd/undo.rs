//! How a member of etcd is taken back.
//!
//! Values are binary, and a shell keeps neither their zero bytes nor their last line break. So they travel
//! as `etcdctl get -w fields` quotes them, which is how `etcdctl txn` reads them. The endpoint is
//! given in the environment, because etcdctl refuses a flag beside a variable that an operator has exported.

use crate::servers::etcd::{kubernetes, new_member, skip};
use crate::servers::undo::{Deletion, Occasion, Undo, steps};
use raftlog_model::remedy::ProcedureStep;

pub(super) static UNDO: Undo = Undo {
    carried: &[],
    peer_lists: &[],
    keyrings: &[],
    isolate: "The copy has a new cluster id, so it cannot join the cluster. But what a client writes to it by mistake is \
              lost to the cluster, so give it other ports, on this machine only: --listen-client-urls \
              http://127.0.0.1:23790 --advertise-client-urls http://127.0.0.1:23790 --listen-peer-urls http://127.0.0.1:23800",
    warning_about_copy: Some("Leases run out on the copy, and take their keys with them"),
    take_back,
    independent_of: skip::independent_of,
    warning_about_skip: Some(
        "If the skipped request wrote a key, every later revision falls by one. A client that remembers a revision can \
         then overwrite a newer value in a transaction, or miss a change in a watch. So stop every client, also each \
         kube-apiserver, before a member starts, and start them anew afterwards",
    ),
    deletions: Some(kubernetes::deletions),
    has_loose_snapshots: false,
    own_layout: Some(&new_member::LAYOUT),
};

/// Starts a loop over the keys in `$d`, or fails if there are none.
const FOR_EACH_KEY: &str = concat!(
    r#"d=$(printf '%s\n' "$d" | sed -n -e 's/^"Key" : //p' -e 's/^"Value" : //p' -e 's/^"Lease" : //p'); "#,
    r#"[ -n "$d" ] || { echo 'COPY has no such key' >&2; exit 1; }; "#,
    r#"printf '%s\n' "$d" | while read -r k && read -r v && read -r l; do printf '%s ' "$k";"#,
);
const IF_MISSING: &str = r#"printf 'create(%s) = "0"\n\nput -- %s %s\n\n\n' "$k" "$k" "$v""#;
const ALWAYS: &str = r#"printf '\nput -- %s %s\n\n\n' "$k" "$v""#;

/// More namespaces come back in one step.
const SEPARATE_STEPS_MAX: usize = 5;

const WHOLE_CLUSTER: [(&str, &str); 2] = [
    (
        "to take the whole cluster back instead, save the copy's state",
        r#"ETCDCTL_ENDPOINTS="${COPY:?}" etcdctl snapshot save back.snap"#,
    ),
    (
        "then restore it. This destroys every later write and lease. With all members stopped, run on each `etcdutl \
         snapshot restore back.snap --bump-revision 1000000000 --mark-compacted` with its own flags. These two flags, \
         which etcdutl has from 3.5.10 on, keep revisions from going back for clients",
        "",
    ),
];

/// Says which namespaces need a later cut.
fn about_changes<'d>(namespaces: impl Iterator<Item = &'d Deletion>) -> Option<String> {
    let cut = |it: &Deletion| format!("--before {} for {}", it.begins, it.what);
    let cuts: Vec<String> = namespaces.filter(|it| it.has_changed).map(cut).collect();
    (!cuts.is_empty()).then(|| {
        format!(
            "Some namespaces were written between the cut and their deletion, and would come back without those \
             writes. To keep them, rewind again for each: {}",
            cuts.join(", ")
        )
    })
}

fn take_back(occasion: &Occasion<'_>) -> Vec<ProcedureStep> {
    let revision = occasion.revision.map_or(String::new(), |it| format!(" --rev={it}"));
    let get = format!(r#"ETCDCTL_ENDPOINTS="${{COPY:?}}" etcdctl get{revision}"#);
    // All is read before anything is written, because a pipe would hide that the reading has failed.
    // A key with a lease would come back without it, and stay for ever.
    let put = |source: String, transaction: &str, at_lease: &str| {
        format!(
            r#"(d=$({source}) || exit 1; {FOR_EACH_KEY} [ "$l" = 0 ] || {{ echo 'LEFT OUT: it has a lease'; {at_lease}; }}; {transaction} | ETCDCTL_ENDPOINTS="${{CLUSTER:?}}" etcdctl txn || exit 1; done)"#
        )
    };
    let namespaces = || occasion.deletions.iter().filter(|it| it.scope.is_some());
    let mut all = steps(&Vec::from_iter(about_changes(namespaces()).as_deref().map(|it| (it, ""))));
    // The cut was chosen for the first. An older state of another, once it is back, would keep the right one out.
    let is_offered = |(at, it): &(usize, &Deletion)| *at == 0 || !it.has_changed;
    let offered = namespaces().enumerate().filter(is_offered);
    let names: Vec<&str> = offered.filter_map(|(_, it)| it.scope.as_deref()).collect();
    let choices = match names.len() <= SEPARATE_STEPS_MAX {
        true => {
            names.iter().map(|name| (format!("the namespace {name}"), name.to_string())).collect()
        }
        false => {
            vec![(format!("the namespaces {}", names.join(", ")), format!("({})", names.join("|")))]
        }
    };
    for (what, name) in choices {
        // The objects of a namespace lie below their kind, which may lie below a group.
        let keys = format!(
            "^/registry/(namespaces/{name}|([^/.]+|services/[^/]+|[^/]+[.][^/]+/[^/]+)/{name}/[^/]+)$"
        );
        let source = format!(
            r#"a=$({get} --prefix /registry/ --keys-only) && printf '%s\n' "$a" | grep -E '{keys}' | while IFS= read -r n; do {get} -w fields "$n" || exit 1; done"#
        );
        let say = format!(
            "to take {what} back, wait until the deletion has ended, and stop kube-controller-manager for this step: it \
             deletes objects whose owner is not back yet. The contents of deleted volumes do not come back. Nor do \
             events, which have a lease, or objects of the whole cluster, such as persistent volumes and \
             /registry/ipaddresses: the step for a prefix takes the latter back. This \
             overwrites nothing: a key that exists stays as it is, and prints FAILURE"
        );
        all.extend(steps(&[(&say, &put(source, IF_MISSING, "continue"))]));
    }
    all.extend(steps(&[
        (
            "to take single keys back, or all below a prefix, set PREFIX. Keys with a lease are named and left out. This overwrites \
             nothing: a key that exists stays as it is, and prints FAILURE. An error ends the step with exit code 1, \
             and the later keys are then still missing",
            &put(format!(r#"{get} -w fields --prefix -- "${{PREFIX:?}}""#), IF_MISSING, "continue"),
        ),
        (
            "to take back a key that was overwritten, set KEY. This destroys its present value. If COPY \
             lacks the key, or has it with a lease, the step ends with exit code 1",
            &put(format!(r#"{get} -w fields -- "${{KEY:?}}""#), ALWAYS, "exit 1"),
        ),
    ]));
    if occasion.revision.is_none() {
        all.extend(steps(&WHOLE_CLUSTER));
    }
    all
}
