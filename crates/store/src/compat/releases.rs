//! [`Server`] as a view of a server's [`Facts`](crate::servers::Facts).

use std::sync::LazyLock;

use crate::api::Format;
use crate::compat::Product;
use crate::servers::Owner;
use crate::servers::releases::{LogStore, PeersFile, Refusal, Release, Releases, Trouble};
use raftlog_model::TimeForm;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Server {
    pub name: &'static str,
    pub stores: &'static [LogStore],
    pub otherwise: &'static str,
    pub both: &'static str,
    pub peers: Option<PeersFile>,
    pub refuses: &'static [Refusal],
    pub lock_wait_s: Option<u32>,
    pub source: &'static str,
}

static SERVERS: LazyLock<[Server; Product::ALL.len()]> = LazyLock::new(|| {
    Product::ALL.map(|product| {
        let facts = Owner::from(product);
        Server {
            name: if product == Product::Raftlog { "raftlog" } else { facts.name },
            stores: facts.log.stores,
            otherwise: facts.log.why_not_other_formats,
            both: facts.log.with_two_logs,
            peers: facts.files.peers,
            refuses: facts.entries.refuses,
            lock_wait_s: facts.log.lock_wait_s,
            source: facts.source,
        }
    })
});

impl Server {
    pub fn store(&self, format: Format) -> Option<&'static LogStore> {
        self.stores.iter().find(|store| store.format == format)
    }

    pub fn missing_backend(&self, format: Format) -> Option<String> {
        let own = Product::ALL.into_iter().find(|product| product.server() == self)?;
        Owner::from(own).missing_backend(format)
    }

    pub fn refusal(&self, trouble: Trouble) -> Option<&'static Refusal> {
        self.refuses.iter().find(|refusal| refusal.trouble == trouble)
    }

    pub fn in_words(&self, releases: Releases) -> String {
        match releases {
            Releases::All => self.name.to_owned(),
            some => format!("{} {some}", self.name),
        }
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `missing_backend`")]
    pub fn lacks(&self, format: Format) -> Option<String> {
        self.missing_backend(format)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `refusal`")]
    pub fn refuses(&self, trouble: Trouble) -> Option<&'static Refusal> {
        self.refusal(trouble)
    }
}

impl Product {
    #[expect(clippy::indexing_slicing, reason = "there is one for each product, in their order")]
    pub fn server(self) -> &'static Server {
        &SERVERS[self as usize]
    }

    pub fn snapshot_command(self) -> Option<&'static str> {
        Owner::from(self).operation.snapshot_command
    }

    pub fn reads_times(self, form: TimeForm) -> Option<bool> {
        Owner::from(self).reads_times(form)
    }

    pub fn first_release_knowing(self, number: u64) -> Option<Release> {
        Owner::from(self).first_release_knowing(number)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `first_release_knowing`")]
    pub fn knows_request_from(self, number: u64) -> Option<Release> {
        self.first_release_knowing(number)
    }
}
