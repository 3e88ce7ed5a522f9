//! The trait [`Server`] as a view of a server's facts and questions.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use crate::api::{Format, LogSource};
use crate::io::shell::{quoted, quoted_path};
use crate::servers::questions::Means;
use crate::servers::questions::{Case, Checkup, Effect, Kept, Need, Observation, Problem};
use crate::servers::releases::{Release, Server as Facts};
use crate::servers::{self, Commands, Owner, Recognised, Recovers, Site};
use raftlog_model::remedy::{Rejoin, Remedies, Remedy};
use raftlog_model::{Fault, Finding, Findings, GroupId, LogState, Rule};
use raftlog_vfs::Fs;
use start::Symptom;

#[doc(hidden)]
pub use crate::compat::Product;
#[doc(hidden)]
pub use crate::compat::description::{Description, Layout};

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recognition {
    pub evidence: &'static str,
    pub node: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Recovery {
    PeersFile,
    ForceNewCluster,
    Reconfigure,
}

pub type RequestTypes = (RangeInclusive<u64>, Release);

pub mod start {
    use crate::servers::questions::Case;
    use raftlog_model::{Fault, Finding, Remedy};

    #[doc(hidden)]
    pub use crate::servers::questions::Effect;

    #[derive(Clone, Copy, Debug)]
    #[non_exhaustive]
    pub struct Symptom<'s> {
        pub fault: &'s Fault,
        pub remedy: Option<&'s Remedy>,
        pub has_snapshot: bool,
        pub is_log_damaged: bool,
        pub lacks_entries: bool,
        pub is_only_voter: bool,
    }

    impl<'s> Symptom<'s> {
        pub fn new(fault: &'s Fault, remedy: Option<&'s Remedy>) -> Symptom<'s> {
            Symptom {
                fault,
                remedy,
                has_snapshot: false,
                is_log_damaged: false,
                lacks_entries: false,
                is_only_voter: false,
            }
        }

        pub(super) fn finding(self) -> Finding {
            Finding::from(self.fault.clone()).with_remedy(self.remedy.cloned())
        }

        pub(super) fn case(self, finding: &Finding) -> Case<'_> {
            let Symptom { has_snapshot, is_log_damaged, lacks_entries, is_only_voter, .. } = self;
            Case {
                has_snapshot,
                is_log_damaged,
                lacks_entries,
                is_only_voter,
                ..Case::new(finding)
            }
        }
    }
}

pub fn product_of(state: &LogState) -> Option<Product> {
    servers::owner_of_keys(state).and_then(Product::of)
}

pub fn product_of_commands(source: &dyn LogSource, group: &GroupId) -> Option<Product> {
    servers::owner_of_commands(source, group).and_then(Product::of)
}

pub fn product_of_requests(source: &dyn LogSource, group: &GroupId) -> Option<Product> {
    servers::owner_of_requests(source, group).and_then(Product::of)
}

pub fn with_known_state(fs: &dyn Fs, root: &Path) -> Option<&'static dyn Server> {
    servers::owner_of_directory(fs, root).and_then(Product::of).map(Product::rules)
}

pub fn member_from_store(fs: &dyn Fs, path: &Path) -> Option<Remedy> {
    let claim = Owner::from(Product::Etcd).ask().recognise(Observation::Remains(fs, path))?;
    Some(claim.remains?.remedy.released())
}

pub trait Server: Sync {
    fn facts(&self) -> &'static Facts;

    fn is_known(&self) -> bool {
        true
    }

    fn process_name(&self) -> Option<&'static str> {
        None
    }

    fn fork_of(&self) -> Option<Product> {
        None
    }

    fn opens(&self, _format: Format, _store: &Path) -> bool {
        false
    }

    fn data_dir(&self, _format: Format, _store: &Path) -> Option<PathBuf> {
        None
    }

    fn recognise(&self, _site: Site<'_>) -> Option<Recognition> {
        None
    }

    fn refines(&self, _by_name: Product, _fs: &dyn Fs, _store: &Path, _log: Commands<'_>) -> bool {
        false
    }

    fn wrote(&self, _log: Commands<'_>) -> bool {
        false
    }

    fn request_field(&self) -> Option<&'static [u8]> {
        None
    }

    fn wrote_state(&self, _state: &LogState) -> bool {
        false
    }

    fn expected_log(&self, _own_name: &str, _has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        None
    }

    fn state_database(&self) -> Option<&'static str> {
        None
    }

    fn check_also_covers(&self, _format: Format, _store: &Path, _path: &Path) -> bool {
        false
    }

    fn raft_state(&self) -> &'static [&'static str] {
        &[]
    }

    fn task_folders(&self) -> &'static [&'static str] {
        &[]
    }

    fn needs_uuid(&self) -> bool {
        false
    }

    fn start_faults(&self, _fs: &dyn Fs, _description: &Description) -> Vec<Fault> {
        Vec::new()
    }

    fn mismatch(
        &self,
        _fs: &dyn Fs,
        _description: &Description,
        _log: Commands<'_>,
        _remedies: &Remedies,
    ) -> Option<Fault> {
        None
    }

    fn effect(&self, _symptom: Symptom<'_>) -> Option<Effect> {
        None
    }

    fn may_be_only_voter(&self) -> bool {
        true
    }

    fn remedy_alone(&self, _symptom: Symptom<'_>) -> Option<Remedy> {
        None
    }

    fn unread(&self) -> &'static [&'static str] {
        &["whether the server starts: this was never tested against the real server"]
    }

    fn unread_files(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }

    fn id_ending(&self, _store: &Path) -> Option<String> {
        None
    }

    fn harmless(&self) -> &'static [&'static str] {
        &[]
    }

    fn id_file(&self, _store: &Path) -> Option<PathBuf> {
        None
    }

    fn id_source(&self) -> &'static str {
        "the node-id file"
    }

    fn encrypts_entries(&self) -> bool {
        false
    }

    fn unprovable(&self, _fault: &Fault) -> Option<&'static str> {
        None
    }

    fn own_remedy(&self, remedy: Remedy, _store: &Path) -> Remedy {
        remedy
    }

    fn reconfiguration(
        &self,
        _dir: &Path,
        _own: Option<&raftlog_model::Server>,
    ) -> Option<[String; 2]> {
        None
    }

    fn writes_own_first_entry(&self) -> bool {
        false
    }

    fn has_current_state(&self) -> bool {
        false
    }

    fn reserved_bytes(&self) -> u64 {
        0
    }

    fn snapshot_dir(&self, _fs: &dyn Fs, _store: &Path) -> Option<PathBuf> {
        None
    }

    fn peers_dir(&self, store: &Path) -> PathBuf {
        store.parent().unwrap_or(store).to_owned()
    }

    fn stable_file(&self, _format: Format, _store: &Path) -> Option<PathBuf> {
        None
    }

    fn half_copy(&self, _fs: &dyn Fs, _other: &Path) -> Option<&'static str> {
        None
    }

    fn keeps_copy(&self, _format: Format, _copy: &Path) -> bool {
        false
    }

    fn unread_log(&self, _fs: &dyn Fs, _file: &Path) -> Option<&'static str> {
        None
    }

    fn after_start(&self) -> Option<&'static str> {
        None
    }

    fn own_recovery(&self) -> Option<&'static str> {
        None
    }

    fn missing_log(&self, _log: &Path) -> Option<(Fault, Remedy)> {
        None
    }

    fn opens_beside_other(&self, format: Format) -> &'static str {
        match format {
            Format::RaftWal => "only opened when raft.db is missing",
            _ => self.facts().both,
        }
    }

    fn rejoin(&self, rejoin: Rejoin) -> Remedy {
        Remedy::Rejoin(rejoin)
    }

    fn recovery(&self) -> Option<Recovery> {
        self.facts().peers.map(|_| Recovery::PeersFile)
    }

    fn snapshot_command(&self) -> Option<&'static str> {
        None
    }

    fn request_types(&self) -> &'static [RequestTypes] {
        &[]
    }
}

impl Product {
    #[expect(clippy::indexing_slicing, reason = "the list has each product, in their order")]
    pub fn rules(self) -> &'static dyn Server {
        static ALL: LazyLock<[View; Product::ALL.len()]> = LazyLock::new(|| Product::ALL.map(View));
        &ALL[self as usize]
    }
}

struct View(Product);

impl Owner {
    /// A node of which only the server is known.
    fn somewhere(self) -> Recognised {
        Recognised::of(
            Path::new(""),
            self.log.stores.first().map_or(Format::FastLog, |it| it.format),
        )
    }

    fn instead(self, description: &Recognised, need: Need<'_>, general: Remedy) -> Remedy {
        let problem = Problem { description, need, general };
        self.ask().remedy(&problem).map_or(problem.general, Remedy::released)
    }
}

/// No program can make a [`Site`] or [`Commands`], so the methods that take one keep their defaults.
impl Server for View {
    fn facts(&self) -> &'static Facts {
        self.0.server()
    }

    fn is_known(&self) -> bool {
        Owner::from(self.0).is_known
    }

    fn process_name(&self) -> Option<&'static str> {
        Owner::from(self.0).process
    }

    fn fork_of(&self) -> Option<Product> {
        Owner::from(self.0).fork_of.and_then(Product::of)
    }

    fn opens(&self, format: Format, store: &Path) -> bool {
        Owner::from(self.0).opens(format, store)
    }

    fn data_dir(&self, format: Format, store: &Path) -> Option<PathBuf> {
        Owner::from(self.0).data_dir(format, store)
    }

    fn request_field(&self) -> Option<&'static [u8]> {
        Owner::from(self.0).entries.request_field
    }

    fn wrote_state(&self, state: &LogState) -> bool {
        Owner::from(self.0).ask().recognise(Observation::Keys(state)).is_some()
    }

    fn expected_log(&self, own_name: &str, has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        Owner::from(self.0).expected_log(own_name, has)
    }

    fn state_database(&self) -> Option<&'static str> {
        Owner::from(self.0).files.state_database
    }

    fn check_also_covers(&self, format: Format, store: &Path, path: &Path) -> bool {
        Owner::from(self.0).check_also_covers(format, store, path)
    }

    fn raft_state(&self) -> &'static [&'static str] {
        Owner::from(self.0).files.raft_state
    }

    fn task_folders(&self) -> &'static [&'static str] {
        Owner::from(self.0).files.task_folders
    }

    fn needs_uuid(&self) -> bool {
        Owner::from(self.0).members.id_file.is_some_and(|file| file.needs_uuid)
    }

    fn start_faults(&self, fs: &dyn Fs, description: &Description) -> Vec<Fault> {
        let (node, checks) = (description.into(), Owner::from(self.0).files.checks.iter());
        checks.filter_map(|check| check(fs, &node, None)).map(|it| Fault::from(&it)).collect()
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        let server = Owner::from(self.0);
        let (node, finding) = (server.somewhere(), symptom.finding());
        let effect = server.effect(&node, symptom.case(&finding));
        (effect != Effect::Unknown || server.startup.unread.is_empty()).then_some(effect)
    }

    fn may_be_only_voter(&self) -> bool {
        !Owner::from(self.0).members.has_regions
    }

    fn remedy_alone(&self, symptom: Symptom<'_>) -> Option<Remedy> {
        let server = Owner::from(self.0);
        let finding = symptom.finding();
        let need = Need::NewLog(Case { is_only_voter: true, ..Case::new(&finding) });
        let own = server.instead(&server.somewhere(), need, Remedy::Rejoin(Rejoin::default()));
        matches!(own, Remedy::MoveAway(..)).then_some(own)
    }

    fn unread(&self) -> &'static [&'static str] {
        Owner::from(self.0).startup.unread
    }

    fn unread_files(&self) -> &'static [(&'static str, &'static str)] {
        Owner::from(self.0).startup.unread_files
    }

    fn id_ending(&self, store: &Path) -> Option<String> {
        Some(format!(":{}", Owner::from(self.0).port_of(store)?))
    }

    fn harmless(&self) -> &'static [&'static str] {
        Owner::from(self.0).startup.harmless
    }

    fn id_file(&self, store: &Path) -> Option<PathBuf> {
        Owner::from(self.0).id_path(store)
    }

    fn id_source(&self) -> &'static str {
        Owner::from(self.0).members.id_source
    }

    fn encrypts_entries(&self) -> bool {
        Owner::from(self.0).entries.encrypts_entries
    }

    fn unprovable(&self, fault: &Fault) -> Option<&'static str> {
        let server = Owner::from(self.0);
        let findings = &Findings::from_iter([fault.clone().into()]);
        server
            .ask()
            .start(&Checkup {
                description: &server.somewhere(),
                cases: Vec::new(),
                findings,
                fs: None,
            })
            .unprovable
    }

    fn own_remedy(&self, remedy: Remedy, store: &Path) -> Remedy {
        let server = Owner::from(self.0);
        use Remedy::{AddMemberAgain, NewMember};
        let node = Recognised::of(store, server.somewhere().format);
        // These two stand for a `Rejoin` of the usual server of a format.
        let general = if matches!(remedy, AddMemberAgain | NewMember { .. }) {
            Remedy::Rejoin(Rejoin::default())
        } else {
            remedy.clone()
        };
        Some(server.instead(&node, Need::Other, general.clone()))
            .filter(|own| *own != general)
            .unwrap_or(remedy)
    }

    fn reconfiguration(
        &self,
        dir: &Path,
        own: Option<&raftlog_model::Server>,
    ) -> Option<[String; 2]> {
        let server = Owner::from(self.0);
        let description = &Recognised::of(dir, server.somewhere().format);
        let way = server.ask().recovery(&Kept {
            last: None,
            description,
            place: "",
            members: own.map_or(&[], std::slice::from_ref),
            others: &[],
            is_state_ahead: false,
        });
        let way = way.filter(|_| self.recovery() == Some(Recovery::Reconfigure))?;
        let write = |(file, text): &(PathBuf, String)| {
            let (text, file) = (text.replace('\n', "\\n"), quoted_path(file));
            format!("printf %b {} > {file}", quoted(text.as_ref()))
        };
        let commands = way.then.iter().flat_map(|step| match &step.means {
            Means::Write(files) => files.iter().map(write).collect(),
            Means::Command(command) => vec![command.clone()],
            _ => Vec::new(),
        });
        let commands: Vec<String> = commands.collect();
        if !commands.is_empty() {
            return Some([format!("make it the only member: {}", commands.join(" && ")), way.join]);
        }
        Some([way.start.split_once(", ")?.1.to_owned(), way.join])
    }

    fn writes_own_first_entry(&self) -> bool {
        Owner::from(self.0).members.writes_own_first_entry
    }

    fn has_current_state(&self) -> bool {
        Owner::from(self.0).files.state_file.is_some()
    }

    fn reserved_bytes(&self) -> u64 {
        Owner::from(self.0).log.reserved_bytes
    }

    fn snapshot_dir(&self, fs: &dyn Fs, store: &Path) -> Option<PathBuf> {
        Owner::from(self.0).snapshot_dir(fs, store)
    }

    fn peers_dir(&self, store: &Path) -> PathBuf {
        Owner::from(self.0).peers_dir(store)
    }

    fn stable_file(&self, format: Format, store: &Path) -> Option<PathBuf> {
        Owner::from(self.0).stable_file(format, store)
    }

    fn half_copy(&self, fs: &dyn Fs, other: &Path) -> Option<&'static str> {
        Some(Owner::from(self.0).ask().recognise(Observation::HalfCopy(fs, other))?.evidence)
    }

    fn keeps_copy(&self, format: Format, copy: &Path) -> bool {
        Owner::from(self.0).keeps_copy(format, copy)
    }

    fn unread_log(&self, fs: &dyn Fs, file: &Path) -> Option<&'static str> {
        Some(Owner::from(self.0).ask().recognise(Observation::UnreadLog(fs, file))?.evidence)
    }

    fn after_start(&self) -> Option<&'static str> {
        Owner::from(self.0).operation.after_start
    }

    fn own_recovery(&self) -> Option<&'static str> {
        if let Recovers::OwnWay(way) = Owner::from(self.0).operation.recovers {
            Some(way)
        } else {
            None
        }
    }

    fn missing_log(&self, log: &Path) -> Option<(Fault, Remedy)> {
        let finding = Owner::from(self.0).ask().recognise(Observation::MissingLog(log))?.finding?;
        Some(((&finding).into(), finding.remedy()?.clone().released()))
    }

    fn opens_beside_other(&self, format: Format) -> &'static str {
        Owner::from(self.0).opens_beside_other(format)
    }

    fn rejoin(&self, rejoin: Rejoin) -> Remedy {
        let server = Owner::from(self.0);
        let finding = Finding::note(Rule::DAMAGE, "");
        let is_kept = rejoin.is_only_voter == Some(true) && !server.members.has_regions;
        let general = Remedy::Rejoin(rejoin);
        let own =
            server.instead(&server.somewhere(), Need::NewLog(Case::new(&finding)), general.clone());
        if matches!(own, Remedy::AddMemberAgain | Remedy::NewReplica) && !is_kept {
            own
        } else {
            general
        }
    }

    fn recovery(&self) -> Option<Recovery> {
        let server = Owner::from(self.0);
        (server.operation.recovers == Recovers::BySteps).then(|| {
            match (server.files.peers, self.0) {
                (Some(_), _) => Recovery::PeersFile,
                (None, Product::Etcd) => Recovery::ForceNewCluster,
                (None, _) => Recovery::Reconfigure,
            }
        })
    }

    fn snapshot_command(&self) -> Option<&'static str> {
        Owner::from(self.0).operation.snapshot_command
    }

    fn request_types(&self) -> &'static [RequestTypes] {
        Owner::from(self.0).entries.request_types
    }
}

pub(crate) mod old_names {
    pub use crate::servers::questions::{
        Observation as Clue, Problem as Plight, RecoverySteps as Way,
    };
}
