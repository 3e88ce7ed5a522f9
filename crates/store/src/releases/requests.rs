//! Records which server release introduced each request type. A command in a Raft log is a request,
//! tagged with its type number. A server cannot apply a type that it does not know, which matters
//! to operators who downgrade.

use super::Release;
use crate::Product;

/// An inclusive range of type numbers, and the release that introduced them.
type TypeRange = (u64, u64, Release);

/// From the constants in `nomad/structs/structs.go`, in the first release of each series since 1.0.
const NOMAD: &[TypeRange] = &[
    (41, 43, Release(1, 0, 0)),
    (64, 65, Release(1, 0, 0)),
    (44, 46, Release(1, 1, 0)),
    (47, 49, Release(1, 3, 0)),
    (50, 54, Release(1, 4, 0)),
    (55, 58, Release(1, 5, 0)),
    (59, 60, Release(1, 6, 0)),
    (61, 62, Release(1, 9, 0)),
    (75, 77, Release(1, 10, 0)),
];

/// From the constants in `agent/structs/structs.go`, in the first release of each series since
/// 1.10.
const CONSUL: &[TypeRange] = &[
    (32, 34, Release(1, 11, 0)),
    (35, 40, Release(1, 13, 0)),
    (41, 41, Release(1, 15, 0)),
    (42, 43, Release(1, 16, 0)),
    (44, 44, Release(1, 22, 0)),
];

/// From the fields of `InternalRaftRequest` in `api/etcdserverpb/raft_internal.proto`, where each
/// field is annotated with its release.
const ETCD: &[TypeRange] = &[
    (11, 11, Release(3, 4, 0)),
    (1013, 1013, Release(3, 5, 0)),
    (1300, 1302, Release(3, 5, 0)),
    (9900, 9900, Release(3, 6, 0)),
];

/// Transaction operations, according to the 2.1.0 release notes.
const OPENBAO: &[TypeRange] = &[(16, 128, Release(2, 1, 0))];

impl Product {
    /// The release that introduced this request type. Returns `None` if the tables in this file do
    /// not list the type: every known release has it, or raftlog does not know when it was
    /// introduced.
    pub fn first_release_knowing(self, number: u64) -> Option<Release> {
        let types = match self {
            Product::Nomad => NOMAD,
            Product::Consul => CONSUL,
            Product::Etcd => ETCD,
            Product::OpenBao => OPENBAO,
            _ => &[],
        };
        let found = types.iter().find(|(first, last, _)| (*first..=*last).contains(&number));
        found.map(|(.., release)| *release)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_type_maps_to_the_release_that_introduced_it() {
        let nomad =
            |number| Product::Nomad.first_release_knowing(number).map(|first| first.to_string());
        assert_eq!(nomad(4), None, "type 4 registers a job, which every release knows");
        assert_eq!(nomad(50).as_deref(), Some("1.4"));
        assert_eq!(nomad(62).as_deref(), Some("1.9"));
        assert_eq!(Product::Etcd.first_release_knowing(1300), Some(Release(3, 5, 0)));
        assert_eq!(Product::Dkron.first_release_knowing(0), None);
    }
}
