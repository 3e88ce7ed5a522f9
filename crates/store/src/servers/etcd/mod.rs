//! etcd. It keeps its log in `member/wal`. The log begins where etcd's packages choose to start, so the
//! format's reader checks `member/snap` too.

mod certificates;
mod cluster;
mod der;
mod history;
mod k3s;
mod keys;
mod kubernetes;
mod new_member;
pub(crate) mod procedures;
mod skip;
mod space;
mod undo;
mod v2_keys;

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use crate::api::{Format, place_of};
use crate::containers::bolt::is_overlooked;
use crate::containers::btree::KEY_OF_PAGE;
use crate::containers::etcd_snap;
use crate::formats::etcd_wal::format::{SEGMENT_BYTES, find_segment_name};
use crate::formats::etcd_wal::{
    AFTER_GOING_BACK, Alarm, BEFORE_UPGRADE, CLUSTER_ID_KEY, REFUSALS, RESTORE_FILE,
    START_FROM_COPY, alarms, is_cut_segment, lone_store, misplaced_leaves, request, snap_dir,
};
use crate::servers::facts::{
    EntryFacts, Expected, FileFacts, LogFacts, MemberFacts, OperationFacts, Spot, StartupFacts,
};
use crate::servers::owner::evidence::{Evidence, has_remains_at, text_of};
use crate::servers::questions::{
    Case, Checkup, Claim, Effect, Kept, Need, Objection, Observation, Outlook, Peers, Problem,
    RecoverySteps, Remains,
};
use crate::servers::releases::{LogStore, Release};
use crate::servers::{Commands, Facts, Owner, Questions, Recognised, Recovers, decoders};
use crate::servers::{Saved, SavedForm, Voters};
use procedures::{
    MOVE_AWAY, add_member_again, clear, from_store, moving_away, new_member, without_log,
};
use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, FaultKind, Finding};
use raftlog_vfs::Fs;

static FACTS: Facts = Facts {
    id: "etcd",
    name: "etcd",
    source: "server/storage/wal; etcd 3.5.6, 3.6.14 and 3.7.1 were run on such directories",
    position_in_lists: Some(7),
    process: Some("etcd"),
    log: LogFacts {
        stores: &[LogStore::only(Format::EtcdWal, "by etcd")],
        why_not_other_formats: "by no server: etcd would create an empty log, as a new member",
        opens: &[Spot::of(Format::EtcdWal, "wal")],
        homes: &[Spot::any(LOG)],
        expects: &[Expected { dir: Some("member"), has: &[&["snap"]], log: "wal", evidence }],
        sole_format: Some(Format::EtcdWal),
        ..Facts::NONE.log
    },
    files: FileFacts {
        raft_state: &[LOG],
        // The key-value store, and damaged snapshots, which etcd has renamed.
        checked_with_log: &["snap/db", "snap/*.broken"],
        checks: &[alarm, certificates::refused_pair],
        state_elsewhere: Some("its key-value store"),
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        needs_free_bytes: SEGMENT_BYTES,
        unread: &[],
        harmless: &[
            "the values in db, which have no checksums, except those that raftlog could trace to one of the last million writes in the log",
            "whether its users, passwords, roles, leases, alarms, members' addresses, TLS keys and certificates are unchanged",
            "the counters and flags in db that the log does not confirm",
        ],
        ..Facts::NONE.startup
    },
    members: MemberFacts {
        voters_in_state: voters_in_store,
        has_hex_votes: true,
        ..Facts::NONE.members
    },
    entries: EntryFacts {
        refuses: REFUSALS,
        decoder: Some(&decoders::ETCD),
        request_types: REQUESTS,
        ..Facts::NONE.entries
    },
    operation: OperationFacts {
        compared_state: Some(
            "key-value stores (users and roles only in directories at the same entry; never passwords or leases)",
        ),
        recovers: Recovers::BySteps,
        undo: Some(&undo::UNDO),
        keys: Some(&keys::READER),
        new_address: Some(
            "etcd has its own procedure. While the cluster has a quorum, run `etcdctl member \
             update ID --peer-urls=http://HOST:PORT`, and start that member on its new address. \
             Without a quorum, start one member with --force-new-cluster, update it in the same \
             way, and add the other members again. For k3s and RKE2, use their --cluster-reset instead",
        ),
        cluster_from_store: Some(procedures::new_cluster),
        new_address_of_node: Some(k3s::new_address),
        without_voter: Some(
            "it is a learner, and etcd panics with \"removed all voters\" if a learner starts \
             with --force-new-cluster. Create a new cluster from its store instead, which loses \
             the entries that the store has not applied, and any keys of the v2 API: etcdutl \
             snapshot restore member/snap/db --skip-hash-check --data-dir NEW (etcd 3.4: etcdctl)",
        ),
        after_going_back: Some(AFTER_GOING_BACK),
        snapshot_command: Some("etcdctl snapshot save"),
        saved: Some(Saved {
            form: SavedForm::Database,
            restore: "etcdutl snapshot restore",
            directory_flag: Some("--data-dir"),
        }),
        ..Facts::NONE.operation
    },
    space: space::SPACE,
    ..Facts::NONE
};

const LOG: &str = "member/wal";
const MISPLACED: &str = "whether this etcd release exits at a page of db whose keys are out of \
    order, and whether that page has replaced other rows: older releases read such a page without \
    an error";

/// From the fields of `InternalRaftRequest` in `api/etcdserverpb/raft_internal.proto`, where each
/// field is annotated with its release.
const REQUESTS: &[(RangeInclusive<u64>, Release)] = &[
    (11..=11, Release(3, 4, 0)),
    (1013..=1013, Release(3, 5, 0)),
    (1300..=1302, Release(3, 5, 0)),
    (9900..=9900, Release(3, 6, 0)),
];

struct Etcd;

pub(super) const SERVERS: &[Owner] = &[Owner(&Etcd)];

fn voters_in_store(fs: &dyn Fs, root: &Path) -> Voters {
    match lone_store(fs, root) {
        Ok(Some(store)) if store.only_voter.is_some() => Voters::Sole,
        _ => Voters::Unknown,
    }
}

impl Questions for Etcd {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        match observed {
            Observation::Directory(site) if site.format == Format::EtcdWal => Some(Claim {
                // A server that knows the log by its name comes before one that knows only its format.
                is_weak: !FACTS.opens(site.format, site.store),
                ..Claim::by("the log is in etcd's format")
            }),
            Observation::Directory(site) => {
                // A log in another format may only happen to have this path.
                let has = |name| site.exists(&site.store.with_file_name(name));
                let has_state = has("snap/db") || has("snap") && has("wal");
                (site.store.ends_with(LOG) && has_state)
                    .then(|| Claim::by("the log is in member/wal"))
            }
            Observation::Keys(state) => {
                state.stable.contains_key(CLUSTER_ID_KEY).then(|| Claim::by("its cluster id"))
            }
            Observation::Remains(fs, path) => Some(Claim {
                remains: Some(remains(fs, path)?),
                ..Claim::by("etcd's key-value store")
            }),
            _ => None,
        }
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        let Recognised { format, store, path, .. } = node.description;
        let is_in_doubt = *format == Format::EtcdWal && !store.ends_with(LOG) && store != path;
        let unread =
            is_in_doubt.then_some("whether it is etcd at all: other applications use its format");
        let misplaced = misplaced(node).unwrap_or_default();
        let unread = unread.or((!misplaced.is_empty()).then_some(MISPLACED));
        let is_misplaced = |case: Case<'_>| {
            let offset = case.finding.place.as_ref().map(|place| place.offset_bytes);
            is_about_key_of_page(case)
                && offset.is_some_and(|it| misplaced.binary_search(&it).is_ok())
        };
        let effect =
            |case: Case<'_>| if is_misplaced(case) { Effect::Unknown } else { effect(case) };
        Outlook { unread, ..node.outlook(effect) }
    }

    fn remedy(&self, problem: &Problem<'_>) -> Option<Remedy> {
        let Recognised { format, path, store, .. } = problem.description;
        match (problem.need, &problem.general) {
            (_, Remedy::MoveAway(obstacle, paths)) => moving_away(*obstacle, paths),
            (Need::Found | Need::NewLog(_), Remedy::Rejoin(_)) => Some(add_member_again()),
            (Need::OnlyState(fs), _) => {
                from_store(fs, path).map(|it| it.unwrap_or_else(add_member_again))
            }
            _ if *format != Format::EtcdWal => None,
            (Need::StateIsAhead(fs), Remedy::Rejoin(rejoin)) => {
                let has_store =
                    snap_dir(fs, store).is_some_and(|snap| fs.metadata(&snap.join("db")).is_ok());
                // The store is newer than the log, so its members count.
                let of_store = from_store(fs, path);
                let is_alone = rejoin.is_only_voter == Some(true) && of_store.is_none();
                let by_words = || match has_store {
                    true => new_member(is_alone),
                    false => add_member_again(),
                };
                Some(of_store.flatten().unwrap_or_else(by_words))
            }
            (Need::Entries, general) => {
                (*general != Remedy::RestoreOrContinue).then(add_member_again)
            }
            _ => None,
        }
    }

    fn check_cluster(&self, nodes: &Peers<'_>) -> Vec<Objection> {
        cluster::objections(nodes)
    }

    fn recovery(&self, kept: &Kept<'_>) -> Option<RecoverySteps> {
        if let Some(program) = k3s::program(kept.description) {
            return Some(k3s::recovery(program, kept));
        }
        let place = kept.place;
        // That flag would drop entries from the log whose effect stays in the store. New members, which
        // replay the log, would then have other data.
        let start = match kept.is_state_ahead {
            true => format!(
                "the store of {place} is ahead of its commit index, so --force-new-cluster could \
                 leave the members with different data. Create a new member from the store \
                 instead. In that directory, run `etcdutl snapshot restore member/snap/db \
                 --skip-hash-check --data-dir NEW` (etcd 3.4: etcdctl), with the member's --name \
                 and --initial-advertise-peer-urls, and with only itself in --initial-cluster. \
                 Then start etcd on NEW. {}",
                v2_keys::NOT_IN_STORE
            ),
            false => format!(
                "start etcd on {place} with its usual flags and --force-new-cluster; when it \
                 responds, restart it without that flag"
            ),
        };
        // A leader may have acknowledged what it discards.
        Some(RecoverySteps {
            drops_uncommitted: true,
            ..RecoverySteps::new(start, procedures::JOIN)
        })
    }
}

fn effect(case: Case<'_>) -> Effect {
    let lacks_file = match case.finding.remedy() {
        Some(Remedy::Procedure(procedure)) => [MOVE_AWAY, RESTORE_FILE].contains(&procedure.name),
        remedy => matches!(remedy, Some(Remedy::RestoreFile(..) | Remedy::MoveAway(..))),
    };
    let is_copy =
        matches!(case.finding.remedy(), Some(Remedy::Procedure(it)) if it.name == START_FROM_COPY);
    let is_for_upgrade =
        matches!(case.finding.remedy(), Some(Remedy::Procedure(it)) if it.name == BEFORE_UPGRADE);
    // The reader gives a damaged meta page an index only if the log has every entry from there on.
    let is_replayed = case.file_name() == "db" && case.finding.index.is_some();
    // An only voter begins its term with an empty entry, so the store then skips no write.
    let skips_only_noop = case.is_only_voter
        && !case.is_log_damaged
        && case.file_name() == "db"
        && case.last.is_some_and(|last| last.next() == case.finding.index);
    match case.code() {
        (Code::OLDER_COMMIT | Code::DAMAGED_DATABASE, false) if is_replayed => Effect::Harmless,
        (Code::DAMAGED_DATABASE, false) if is_overlooked(&case.finding.facts) => Effect::Harmless,
        // A restored member whose log still begins at entry 1 has started without its data.
        (Code::BROKEN_SNAPSHOT, true) if lacks_file && case.is_log_damaged => Effect::Fails,
        (Code::BROKEN_SNAPSHOT | Code::STATE_MISMATCH, true) if lacks_file => Effect::Refuses,
        (Code::STATE_MISMATCH, true) if skips_only_noop => Effect::Torn,
        // It sets a damaged file aside, and takes an older one or the whole log.
        (Code::BROKEN_SNAPSHOT, _) => Effect::Harmless,
        (Code::CHANGED_VALUE, true) => Effect::Loses,
        // It is in an old revision, or in a row that etcd can do without.
        (Code::CHANGED_VALUE, false) => Effect::Harmless,
        (Code::REFUSED_DATA, true) if case.is_below(certificates::FIXTURES) => Effect::Refuses,
        // The reader gives a store of another cluster an index only if etcd would skip writes.
        (Code::DOUBTFUL_MEMBERS, true)
            if case.file_name() == "db" && case.finding.index.is_some() =>
        {
            Effect::Fails
        }
        (Code::DOUBTFUL_MEMBERS, true) if is_copy => Effect::Fails,
        (Code::MEMBER_LISTS_DIFFER, _) if is_for_upgrade => Effect::Harmless,
        (Code::REMOVED_NODE, true) => Effect::Fails,
        // It ignores a snapshot that its log does not name.
        (Code::STATE_MISMATCH, true) if case.file_name().ends_with(".snap") => Effect::Loses,
        (Code::DAMAGED_DATABASE, true) if case.file_name() == "db" => Effect::Fails,
        (Code::HOLE | Code::COMMIT_BEYOND_LOG | Code::GAP_AFTER_SNAPSHOT, true) => Effect::Fails,
        (Code::DAMAGE | Code::MISSING_FILES | Code::STATE_MISMATCH, true) => Effect::Fails,
        (Code::HARMFUL_START, true) => Effect::Fails,
        (Code::ALARM, _) => Effect::Limited,
        // Not even a leader may make up for what was cut off.
        (Code::TORN_WRITE, false) if is_cut_segment(case.finding) => Effect::Unknown,
        (Code::TORN_WRITE, false) => Effect::Torn,
        (Code::STRAY_FILES, false) if case.is_below("snap") => Effect::Harmless,
        _ => case.effect_of_leftover(),
    }
}

fn is_about_key_of_page(case: Case<'_>) -> bool {
    case.file_name() == "db"
        && matches!(case.finding.facts, FaultKind::Field { what: KEY_OF_PAGE, .. })
}

/// The offsets of the damaged pages in the key-value store with which etcd may still serve every key.
fn misplaced(node: &Checkup<'_>) -> Option<Vec<u64>> {
    let case = node.cases.iter().find(|it| is_about_key_of_page(**it))?;
    misplaced_leaves(node.fs?, case.finding.file()?).ok()
}

/// The warning for the worst alarm in the key-value store.
fn alarm(fs: &dyn Fs, node: &Recognised, _: Option<Commands<'_>>) -> Option<Finding> {
    let snap = snap_dir(fs, &node.store)?;
    let worst = alarms(fs, &snap).ok()?.into_iter().max()?;
    let found = match worst {
        Alarm::NoSpace(member) => format!(
            "the alarm NOSPACE is set, because the store of member {member:x} has reached its \
             quota: etcd refuses every write"
        ),
        Alarm::Corrupt(member) => format!(
            "the alarm CORRUPT is set, because the store of member {member:x} differs from the \
             other stores: etcd refuses reads and writes"
        ),
    };
    Some(Finding::note(Code::ALARM, found).at(place_of(&snap.join("db"))).with_remedy(clear(worst)))
}

fn evidence(fs: &dyn Fs, member: &Path) -> Evidence {
    let (store, wal) = (member.join("snap/db"), member.join("wal"));
    let is_segment = |path: &PathBuf| {
        find_segment_name(&path.file_name().unwrap_or_default().to_string_lossy()).is_some()
    };
    // The first page of a BoltDB file has zeros, even if the file is damaged, unless it was truncated.
    let head = text_of(fs, &store);
    let may_be_boltdb = head.is_empty() || head.contains('\0');
    let has_store = has_remains_at(fs, &store) && (may_be_boltdb || fs.list(&wal).is_ok());
    let has_files = has_store
        || etcd_snap::list(fs, &member.join("snap")).is_ok_and(|files| !files.is_empty())
        || fs.list(&wal).unwrap_or_default().iter().any(is_segment);
    Evidence::of(has_files, false)
}

/// `None` unless `path` is the directory of a member.
fn remains(fs: &dyn Fs, path: &Path) -> Option<Remains> {
    let Some(of_only_member) = from_store(fs, path) else {
        return (evidence(fs, &path.join("member")) == Evidence::Files).then(|| Remains {
            reason: "neither its log nor a usable key-value store is here",
            remedy: add_member_again(),
            search: None,
        });
    };
    let elsewhere = "the log may be on a disk that is not mounted, or in the directory set by \
        etcd's --wal-dir: look there before you take any other step. raftlog accepts the same \
        flag";
    let steps = lone_store(fs, path).ok().flatten().map(|store| match &of_only_member {
        Some(Remedy::Procedure(procedure)) => procedure.steps.clone(),
        _ => without_log(&store).steps,
    });
    Some(Remains {
        reason: "its log is not here, unless --wal-dir specifies another directory",
        remedy: of_only_member.unwrap_or_else(add_member_again),
        search: steps.map(|steps| (elsewhere, steps)),
    })
}
