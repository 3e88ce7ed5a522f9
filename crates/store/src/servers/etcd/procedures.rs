//! The remedies that only etcd needs.

use std::path::{Path, PathBuf};

use crate::formats::etcd_wal::sound_or_damaged_store;
use crate::io::shell::{quoted, quoted_path};
use crate::salvage::DatabaseAheadOfLog;
use raftlog_model::LogIndex;
use raftlog_model::remedy::{Loss, Lost, Obstacle, Procedure, Remedy, Word};
use raftlog_vfs::{Fs, parent_of};

pub(super) const MOVE_AWAY: &str = "move-away";
const ADD_MEMBER: &str = "remove this member and add it again with an empty directory";
const STORE_IS_AHEAD: &str = "etcd's key-value store has applied more entries, and etcd would drop new \
                              writes until the log catches up";
const FROM_STORE: &str = "The store has everything that was applied, and this is the only member: \
                          create a new member from it";

pub(crate) fn add_member_again() -> Remedy {
    let text =
        format!("if the other members have a leader, {ADD_MEMBER}; a single member needs a backup");
    let procedure = Procedure::sentence("add-member-again", Loss::OwnCopyOrLaterWrites, &text);
    procedure.released_as(Remedy::AddMemberAgain)
}

/// Makes a new cluster from the key-value store that has applied the most.
pub(crate) fn new_member(is_only_member: bool) -> Remedy {
    let in_cluster = format!(
        "If the other members have a leader, {ADD_MEMBER}. If not, `etcdutl snapshot restore` \
         with --skip-hash-check builds a new cluster from the store that applied the most entries"
    );
    let procedure = match is_only_member {
        true => Procedure::sentence("new-member", Loss::LaterWrites, FROM_STORE),
        false => Procedure::sentence("new-member", Loss::OwnCopyOrLaterWrites, &in_cluster),
    };
    procedure.because(STORE_IS_AHEAD).released_as(Remedy::NewMember { is_only_member })
}

/// How the member in `path`, whose log is lost or ends too early, is made anew from its key-value store.
/// `None` if it has no store that says what it has applied, and `Some(None)` unless that store is sound
/// and lists no other member.
pub(super) fn from_store(fs: &dyn Fs, path: &Path) -> Option<Option<Remedy>> {
    let (found, applied) = sound_or_damaged_store(fs, path).ok()??;
    Some(match (found.members.as_slice(), found.restore) {
        ([only], Some(restore)) => {
            Some(only_member(restore, &found.database, &only.address, applied))
        }
        _ => None,
    })
}

pub(crate) fn only_member(
    restore: &'static str,
    store: &Path,
    peer: &str,
    applied: LogIndex,
) -> Remedy {
    let member = parent_of(parent_of(store));
    let unused = |suffix| Word::Unused(parent_of(member).to_owned(), suffix);
    let (new, old, member) = (unused(".restored"), unused(".damaged"), quoted_path(member));
    let begin = format!("{restore} {} --skip-hash-check --data-dir ", quoted_path(store));
    let urls = match quoted(peer.as_ref()) {
        _ if peer.is_empty() => String::new(),
        url => format!(" --initial-cluster default={url} --initial-advertise-peer-urls {url}"),
    };
    let away = [Word::Shell(format!("mv {member} ")), old];
    let back = [Word::shell(" && mv "), new.clone(), Word::Shell(format!("/member {member}"))];
    let text = format!("{FROM_STORE}. That loses the entries after {applied}");
    let (store, peer) = (store.to_owned(), peer.to_owned());
    Procedure::sentence("new-member", Loss::LaterWrites, &text)
        .step("", [Word::Shell(begin), new.clone(), Word::Shell(urls)])
        .step("", [Word::shell("raftlog verify "), new])
        .step("", [&away[..], &back].concat())
        .losing(Lost::After(applied))
        .because(STORE_IS_AHEAD)
        .local()
        .released_as(Remedy::MemberFromStore { command: restore, store, peer, applied })
}

/// For a member of a cluster that has only its `store` left.
pub(super) fn without_log(store: &DatabaseAheadOfLog) -> Procedure {
    let first = format!(
        "the log of this etcd member is missing. If the other members have a leader, {ADD_MEMBER}"
    );
    let procedure = Procedure::sentence("add-member-again", Loss::OwnCopyOrLaterWrites, &first);
    let Some(restore) = store.restore else { return procedure };
    let otherwise = format!(
        "if the other members have no leader, `{restore} {} --skip-hash-check` makes a new cluster; use \
         the store of the member that applied the most entries",
        quoted_path(&store.database)
    );
    procedure.step(&otherwise, [])
}

/// Moves the key-value store or newer snapshots away, so that etcd builds its state from the log.
/// `None` for any other obstacle.
pub(crate) fn moving_away(obstacle: Obstacle, paths: &[PathBuf]) -> Option<Remedy> {
    let ending = match obstacle {
        Obstacle::EtcdStore => ". The log holds all entries from 1 on: move this file out of the \
                                directory, and etcd applies these entries again"
            .to_owned(),
        Obstacle::EtcdSnapshots { from, are_newer } => {
            let store = if paths.first()?.ends_with("db") { "db and " } else { "" };
            let snapshots = paths.iter().filter(|path| !path.ends_with("db"));
            let names: Vec<_> =
                snapshots.filter_map(|path| Some(path.file_name()?.to_string_lossy())).collect();
            format!(
                "; the log holds all entries from {from} on: move {store}the {}.snap files out of the \
                 directory, and etcd applies these entries again. The .snap files to move are {}",
                if are_newer { "newer " } else { "" },
                names.join(", ")
            )
        }
        _ => return None,
    };
    let files: Vec<String> = paths.iter().map(|path| quoted_path(path)).collect();
    let files = Word::Shell(format!(" && mv {} ", files.join(" ")));
    let command = [Word::shell("mkdir -p "), Word::Aside, files, Word::Aside, Word::shell("/")];
    let procedure = Procedure::new(MOVE_AWAY, Loss::Nothing).ending(ending).local();
    let procedure = procedure.step("move these out of the data directory", command);
    Some(procedure.released_as(Remedy::MoveAway(obstacle, paths.to_vec())))
}
