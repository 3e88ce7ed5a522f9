//! What differs between the releases of a server: which log formats it opens, how it handles
//! `peers.json`, and which states of a data directory keep it from starting.

use crate::api::Format;
use crate::servers::{Facts, listed};
use raftlog_model::TimeForm;

pub use crate::api::release::{EVERY_PATCH, Refusal, Release, Releases, Trouble};

/// A log store that a server can open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogStore {
    /// The store's format.
    pub format: Format,
    /// The releases that can open it.
    pub releases: Releases,
    /// Which server opens the store, and with which settings. The text begins with "by". It must
    /// not change, because scripts read it from the JSON output.
    pub opened: &'static str,
    /// Completes the sentence "its configuration needs ...", and may add notes for the operator. Empty
    /// if the server opens the store with any configuration.
    pub configure: &'static str,
}

impl LogStore {
    #[doc(hidden)]
    pub fn needed_configuration(&self) -> Option<&'static str> {
        Some(self.configure).filter(|needs| !needs.is_empty())
    }
}

/// How a server handles a `peers.json` next to its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeersFile {
    /// Whether the server deletes the file without using it if `peers.info` is missing.
    pub needs_info: bool,
    /// Why the server refuses a list of addresses and requires objects with `id` and `address`;
    /// `None` if it accepts both.
    pub refuses_addresses: Option<&'static str>,
    /// Why the server refuses non-voters; `None` if it accepts them.
    pub refuses_nonvoters: Option<&'static str>,
}

impl LogStore {
    /// A store of every release, which needs no setting.
    pub(super) const fn only(format: Format, opened: &'static str) -> LogStore {
        LogStore { format, releases: Releases::All, opened, configure: "" }
    }
}

/// Lists the servers that can read append times (entry timestamps) in `form`, and those that
/// cannot.
pub fn readers_of_times(form: TimeForm) -> String {
    let (mut reading, mut others) = (Vec::new(), Vec::new());
    for server in listed(Facts::uses_raft_folder) {
        match server.refusal(Trouble::Times(form)).map(|refusal| refusal.releases) {
            None => reading.push(server.name.to_owned()),
            Some(Releases::Before(first)) => {
                reading.push(server.in_words(Releases::From(first)));
            }
            Some(releases) => others.push(server.in_words(releases)),
        }
    }
    let exceptions =
        if others.is_empty() { String::new() } else { format!("; not by {}", others.join(", ")) };
    format!("read by {}{exceptions}", reading.join(", "))
}

/// Records that `releases` fail to start on a log with append times in `form`.
pub(super) const fn refuses_times(form: TimeForm, releases: Releases) -> Refusal {
    Refusal { trouble: Trouble::Times(form), releases, effect: "does not start with this log" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::servers::Owner;

    fn server(id: &str) -> Owner {
        Owner::with_id(id).expect("a server")
    }

    #[test]
    fn release_ranges_are_compared_and_displayed() {
        let vault = server("vault");
        let old = vault.refusal(Trouble::Times(TimeForm::Old)).expect("a refusal");
        assert!(old.releases.has(Release(1, 15, 6)) && !old.releases.has(Release(1, 16, 0)));
        assert_eq!(vault.in_words(old.releases), "Vault before 1.16");
        assert_eq!(
            readers_of_times(TimeForm::Old),
            "read by Dkron, Consul, Nomad, Vault from 1.16 on, OpenBao from 2.5 on"
        );
        assert_eq!(
            readers_of_times(TimeForm::New),
            "read by Nomad, Vault, OpenBao; not by Dkron, Consul through 1.22"
        );
        let etcd = server("etcd").refusal(Trouble::RecordPastEnd).expect("a refusal");
        assert_eq!(etcd.releases.to_string(), "3.5.5 to 3.5.6");
        assert!(etcd.releases.has(Release(3, 5, 6)) && !etcd.releases.has(Release(3, 5, 7)));
    }

    #[test]
    fn servers_support_the_documented_formats_and_time_forms() {
        let opens = |product: Owner, format| product.store(format).is_some();
        assert!(opens(server("vault"), Format::RaftWal));
        assert!(!opens(server("openbao"), Format::RaftWal), "it never had a raft-wal");
        assert!(!opens(server("consul"), Format::RaftFastlog));
        assert!(server("openbao").missing_backend(Format::RaftWal).is_some());
        assert!(server("vault").missing_backend(Format::RaftWal).is_none());
        assert_eq!(server("nomad").reads_times(TimeForm::Old), Some(true));
        assert_eq!(server("consul").reads_times(TimeForm::New), Some(false));
        assert_eq!(server("hashicorp").reads_times(TimeForm::New), None);
    }

    #[test]
    fn a_request_type_maps_to_the_release_that_introduced_it() {
        let nomad =
            |number| server("nomad").first_release_knowing(number).map(|first| first.to_string());
        assert_eq!(nomad(4), None, "type 4 registers a job, which every release knows");
        assert_eq!(nomad(50).as_deref(), Some("1.4"));
        assert_eq!(nomad(62).as_deref(), Some("1.9"));
        assert_eq!(server("etcd").first_release_knowing(1300), Some(Release(3, 5, 0)));
        assert_eq!(server("dkron").first_release_knowing(0), None);
    }
}
