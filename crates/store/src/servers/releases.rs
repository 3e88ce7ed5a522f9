//! Facts about each server product, by release: which log formats it opens, how it handles
//! `peers.json`, and which states of a data directory keep it from starting.
//!
//! Each server's file has its facts with their sources. [`Product::server`] returns them.

use crate::api::Format;
use crate::servers::Product;
use raftlog_model::TimeForm;

pub use crate::api::release::{EVERY_PATCH, Refusal, Release, Releases, Trouble};
pub use crate::formats::etcd_wal::etcd_restore;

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
    /// Completes the sentence "its configuration needs ...", and may add notes for the operator.
    pub configure: &'static str,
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

/// What one server does with its data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Server {
    /// The name that the server uses for itself.
    pub name: &'static str,
    /// The log stores that the server opens, the usual one first.
    pub stores: &'static [LogStore],
    /// The counterpart of [`LogStore::opened`] for all other formats: why they are not opened. The
    /// text begins with "by nobody". Empty if that is not known.
    pub otherwise: &'static str,
    /// What the server does if there are two logs in different formats. Empty if that is not known.
    pub both: &'static str,
    /// How the server handles `peers.json`; `None` if it does not look for one.
    pub peers: Option<PeersFile>,
    /// The states of a data directory that keep some releases from starting.
    pub refuses: &'static [Refusal],
    /// How many seconds the server waits for its file lock before giving up; `None` if it waits
    /// indefinitely.
    pub lock_wait_s: Option<u32>,
    /// The sources of these facts.
    pub source: &'static str,
}

impl Server {
    /// How the server opens a log of `format`; `None` if no release does.
    pub fn store(&self, format: Format) -> Option<&'static LogStore> {
        self.stores.iter().find(|store| store.format == format)
    }

    /// The reason for refusing to convert an OpenBao log to a `format` that only Vault can open;
    /// `None` in all other cases. OpenBao is a fork of Vault, so operators may expect the same
    /// formats.
    pub fn missing_backend(&self, format: Format) -> Option<String> {
        let name = self.name;
        let own = Product::ALL.into_iter().find(|product| product.server() == self)?;
        let original = own.rules().fork_of()?.server();
        let is_missing = original.store(format).is_some() && self.store(format).is_none();
        is_missing.then(|| {
            format!(
                "this log belongs to {name}, which has no backend for {format}: no server would \
                 open the target"
            )
        })
    }

    /// The releases that `trouble` keeps from starting; `None` if no such release is known.
    pub fn refusal(&self, trouble: Trouble) -> Option<&'static Refusal> {
        self.refuses.iter().find(|refusal| refusal.trouble == trouble)
    }

    /// Describes a range of releases of this server, as in "Vault before 1.16". If the range covers
    /// all releases, the result is only the name, as in "Dkron".
    pub fn in_words(&self, releases: Releases) -> String {
        match releases {
            Releases::All => self.name.to_owned(),
            some => format!("{} {some}", self.name),
        }
    }
}

/// Lists the servers that can read append times (entry timestamps) in `form`, and those that
/// cannot.
pub fn readers_of_times(form: TimeForm) -> String {
    use Product::{Consul, Dkron, Nomad, OpenBao, Vault};
    let (mut reading, mut others) = (Vec::new(), Vec::new());
    for server in [Dkron, Consul, Nomad, Vault, OpenBao].map(Product::server) {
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

impl Product {
    /// What the server of this product does with its data directory.
    pub fn server(self) -> &'static Server {
        self.rules().facts()
    }

    /// The command that saves the state of a running server into a file that raftlog can verify;
    /// `None` if there is no such command.
    pub fn snapshot_command(self) -> Option<&'static str> {
        self.rules().snapshot_command()
    }

    /// Whether every release reads append times of this form; `None` if that is not known, or if
    /// the product stores no append times.
    pub fn reads_times(self, form: TimeForm) -> Option<bool> {
        let is_known = self.rules().is_known() && self.server().peers.is_some();
        is_known.then(|| self.server().refusal(Trouble::Times(form)).is_none())
    }

    /// The release that introduced this type of request. `None` if every known release has it, or if
    /// raftlog does not know when it was introduced.
    pub fn first_release_knowing(self, number: u64) -> Option<Release> {
        let mut types = self.rules().request_types().iter();
        types.find(|(numbers, _)| numbers.contains(&number)).map(|(_, release)| *release)
    }
}

/// Records that `releases` fail to start on a log with append times in `form`.
pub(super) const fn refuses_times(form: TimeForm, releases: Releases) -> Refusal {
    Refusal { trouble: Trouble::Times(form), releases, effect: "does not start on this log" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_ranges_are_compared_and_displayed() {
        let vault = Product::Vault.server();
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
        let etcd = Product::Etcd.server().refusal(Trouble::RecordPastEnd).expect("a refusal");
        assert_eq!(etcd.releases.to_string(), "3.5.5 to 3.5.6");
        assert!(etcd.releases.has(Release(3, 5, 6)) && !etcd.releases.has(Release(3, 5, 7)));
    }

    #[test]
    fn servers_support_the_documented_formats_and_time_forms() {
        let opens = |product: Product, format| product.server().store(format).is_some();
        assert!(opens(Product::Vault, Format::RaftWal));
        assert!(!opens(Product::OpenBao, Format::RaftWal), "it never had a raft-wal");
        assert!(!opens(Product::Consul, Format::RaftFastlog));
        assert!(Product::OpenBao.server().missing_backend(Format::RaftWal).is_some());
        assert!(Product::Vault.server().missing_backend(Format::RaftWal).is_none());
        assert_eq!(Product::Nomad.reads_times(TimeForm::Old), Some(true));
        assert_eq!(Product::Consul.reads_times(TimeForm::New), Some(false));
        assert_eq!(Product::Hashicorp.reads_times(TimeForm::New), None);
    }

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
