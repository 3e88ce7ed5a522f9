//! The remedies that only etcd needs.

use std::path::{Path, PathBuf};

use raftlog_model::LogIndex;
use raftlog_model::change::{Action, Losses};
use raftlog_model::remedy::{Loss, Lost, Obstacle, Procedure, Remedy, Word};
use raftlog_vfs::{Fs, parent_of};

use crate::api::release::Release;
use crate::formats::etcd_wal::{AFTER_GOING_BACK, Alarm, LoneStore, lone_store, store_in_file};
use crate::io::shell::quoted_path;
use crate::servers::etcd::v2_keys::NOT_IN_STORE;

/// So many files are named in a message.
const NAMES_MAX: usize = 8;
const BUMP: &str = " --bump-revision 1000000000 --mark-compacted";
pub(super) const MOVE_AWAY: &str = "move-away";
const ADD_MEMBER: &str = "remove this member and add it again with an empty directory";
const STORE_IS_AHEAD: &str = "etcd's key-value store has applied more entries, and etcd would drop new \
                              writes until the log catches up";
const WITHOUT_BUMP: &str = "before 3.5.10, leave out --bump-revision and --mark-compacted";
pub(super) const JOIN: &str = "for each other node: run etcdctl member add, move its data directory aside, \
    and start it with --initial-cluster-state existing";
const FROM_STORE: &str = "The store records more entries than the log has, and this is a \
    single-node cluster: create a new member from the store";

pub(crate) fn add_member_again() -> Remedy {
    let text = format!(
        "if the other members have a leader, {ADD_MEMBER}; a single-node cluster needs a \
            backup"
    );
    let procedure = Procedure::sentence("add-member-again", Loss::OwnCopyOrLaterWrites, &text);
    procedure.into()
}

/// Makes a new cluster from the key-value store that has applied the most.
pub(crate) fn new_member(is_only_member: bool) -> Remedy {
    let in_cluster = [
        format!("If the other members have a leader, {ADD_MEMBER}"),
        "A new cluster instead loses every entry that its store has not applied, and any keys of the v2 API".to_owned(),
        "If they have no leader, `etcdutl snapshot restore` with --skip-hash-check builds a new \
         cluster from the store that applied the most entries"
            .to_owned(),
    ];
    let procedure = if is_only_member {
        Procedure::sentence("new-member", Loss::LaterWrites, FROM_STORE)
    } else {
        Procedure::sentences("new-member", Loss::OwnCopyOrLaterWrites, in_cluster)
    };
    procedure.say(AFTER_GOING_BACK).because(STORE_IS_AHEAD).into()
}

/// For an only member whose log and key-value store are both of no use.
fn restore_backup() -> Remedy {
    let sentences = [
        "This member's key-value store is damaged too, and the cluster has no other member",
        "Restoring a backup loses every later write",
        "Keep this directory, and restore a backup",
    ];
    Procedure::sentences("restore-backup", Loss::LaterWrites, sentences)
        .say(AFTER_GOING_BACK)
        .because(STORE_IS_AHEAD)
        .into()
}

/// How the member in `path`, whose log is lost or ends too early, goes on with its key-value store.
/// `None` if it has no store that says what it has applied, and `Some(None)` if the other members
/// decide.
pub(super) fn from_store(fs: &dyn Fs, path: &Path) -> Option<Option<Remedy>> {
    let LoneStore { store, applied, release, only_voter } = lone_store(fs, path).ok()??;
    Some(match (only_voter, store.restore) {
        (Some(only), Some(restore)) => {
            Some(only_member(restore, &store.database, &only.address, applied, release))
        }
        (Some(_), None) => Some(restore_backup()),
        (_, None) => Some(add_member_again()),
        (_, Some(_)) => None,
    })
}

/// The flags that keep a restored cluster from handing out a revision twice. etcd has them from
/// 3.5.10 on, but a store records no patch number.
fn bump_flags(release: Option<Release>) -> &'static str {
    if release >= Some(Release(3, 5, 0)) { BUMP } else { "" }
}

pub(crate) fn only_member(
    restore: &'static str,
    store: &Path,
    peer: &str,
    applied: LogIndex,
    release: Option<Release>,
) -> Remedy {
    const SUFFIX: &str = ".restored";
    let node = parent_of(parent_of(parent_of(store)));
    let mut command =
        vec![Word::Shell(restore), Word::path(store), Word::Shell("--skip-hash-check")];
    command.extend(bump_flags(release).split_whitespace().map(Word::Shell));
    command.extend([Word::Shell("--data-dir"), Word::Unused(node.to_owned(), SUFFIX)]);
    if !peer.is_empty() {
        command.extend([Word::Shell("--initial-cluster default="), Word::Glue, Word::text(peer)]);
        command.extend([Word::Shell("--initial-advertise-peer-urls"), Word::text(peer)]);
    }
    let if_older = match release {
        Some(Release(3, 5, _)) => WITHOUT_BUMP,
        _ => "",
    };

    let loss = format!("That loses the entries after {applied}");
    let mut sentences = vec![
        FROM_STORE,
        &loss,
        "No checksum covers that number, so keep the remaining log: it may contain earlier writes \
         that are missing from the store",
    ];
    sentences.extend((release < Some(Release(3, 6, 0))).then_some(NOT_IN_STORE));
    let apply =
        Word::Apply { result: node.to_owned(), suffix: Some(SUFFIX), node: node.to_owned() };
    Procedure::sentences("new-member", Loss::LaterWrites, sentences)
        .step(if_older, command)
        .step(
            "check the new member, and replace the old member with it; the old member is kept",
            [apply],
        )
        .say(AFTER_GOING_BACK)
        // The new member belongs to a new cluster.
        .giving_up(Losses::ALL)
        .losing(Lost::After(applied))
        .because(STORE_IS_AHEAD)
        .local()
        .into()
}

/// For a member of a cluster that has only its `store` left.
pub(super) fn without_log(LoneStore { store, release, .. }: &LoneStore) -> Procedure {
    let rejoin = format!("If the other members have a leader, {ADD_MEMBER}");
    let sentences = ["the log of this etcd member is missing", &rejoin];
    let procedure = Procedure::sentences("add-member-again", Loss::OwnCopyOrLaterWrites, sentences);
    let Some(restore) = store.restore else { return procedure };
    let otherwise = format!(
        "if the other members have no leader, `{restore} {} --skip-hash-check{}` creates a new \
         cluster; use the store of the member that applied the most entries",
        quoted_path(&store.database),
        bump_flags(*release)
    );
    procedure.say(&otherwise).say(NOT_IN_STORE).say(AFTER_GOING_BACK)
}

/// The steps that make a new cluster of the key-value store at `path`. `None` unless it is intact.
pub(super) fn new_cluster(fs: &dyn Fs, path: &Path) -> Option<Vec<String>> {
    let (store, release) = store_in_file(fs, path).ok()??;
    let mut create = format!(
        "create a new cluster with `{} {} --skip-hash-check{} --data-dir NEW`. Add the member's --name and \
         --initial-advertise-peer-urls, and an --initial-cluster with only that member",
        store.restore?,
        quoted_path(&store.database),
        bump_flags(release)
    );
    if matches!(release, Some(Release(3, 5, _))) {
        create += &format!("; {WITHOUT_BUMP}");
    }
    let start = "start etcd on NEW, alone, and keep the old data directories until you have checked its keys";
    Some([&create, NOT_IN_STORE, start, JOIN, AFTER_GOING_BACK].map(str::to_owned).into())
}

/// Moves the key-value store or newer snapshots away, so that etcd builds its state from the log.
/// `None` for any other obstacle.
pub(crate) fn moving_away(obstacle: Obstacle, paths: &[PathBuf]) -> Option<Remedy> {
    let why = match obstacle {
        Obstacle::EtcdStore => vec![
            "The log contains all entries from 1 on: move db out of the directory, and etcd \
             applies these entries again"
                .to_owned(),
        ],
        Obstacle::EtcdSnapshots { from, are_newer } => {
            let store = if paths.first()?.ends_with("db") { "db and " } else { "" };
            let snapshots = paths.iter().filter(|path| !path.ends_with("db"));
            let mut names: Vec<_> =
                snapshots.filter_map(|path| Some(path.file_name()?.to_string_lossy())).collect();
            if let Some(more @ 1..) = names.len().checked_sub(NAMES_MAX) {
                names.splice(NAMES_MAX.., [format!("and {more} more").into()]);
            }
            let why = format!(
                "the log contains all entries from {from} on: move {store}the {}.snap files out \
                 of the directory, and etcd applies these entries again",
                if are_newer { "newer " } else { "" },
            );
            vec![why, format!("The .snap files to move are {}", names.join(", "))]
        }
        _ => return None,
    };
    let joint = if matches!(obstacle, Obstacle::EtcdStore) { ". " } else { "; " };
    let procedure = Procedure::new(MOVE_AWAY, Loss::Nothing)
        .ending(format!("{joint}{}", why.join(". ")))
        .change(why.first()?, paths.iter().cloned().map(Action::SetAside))
        .local();
    Some(procedure.into())
}

pub(super) fn clear(alarm: Alarm) -> Remedy {
    let (loses, first): (_, &[&str]) = match alarm {
        Alarm::NoSpace(_) => (
            Loss::Nothing,
            &[
                "Start etcd with a higher --quota-backend-bytes, or free space",
                "A compaction destroys the history of all keys before REVISION",
                "To free space, run `etcdctl compact REVISION`",
                "Then run `etcdctl defrag`",
            ],
        ),
        Alarm::Corrupt(_) => (
            Loss::OwnCopyOrLaterWrites,
            &[
                "Find the member that differs with `raftlog compare` or `etcdctl endpoint hashkv --cluster`",
                "The next step discards the data of that member",
                "Remove it, and add it again with an empty directory",
            ],
        ),
    };
    let procedure = Procedure::sentences("clear-alarm", loses, first);
    procedure.say("then, while etcd runs: `etcdctl alarm disarm`").local().into()
}

/// For members whose stores differ. `odd` is the one that differs from most others, or from its own log.
pub(super) fn replace_odd_member(odd: Option<&str>) -> Remedy {
    let sentences = match odd {
        Some(path) => [
            format!("{path} differs, and most likely has the wrong data"),
            format!("Back it up, {ADD_MEMBER}"),
        ],
        None => [
            "Back up all members, and find out which member has the correct data".to_owned(),
            format!("On each of the other members, {ADD_MEMBER}"),
        ],
    };
    Procedure::sentences("add-member-again", Loss::OwnCopyOrLaterWrites, sentences).into()
}
