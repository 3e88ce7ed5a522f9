//! The remedies that only etcd needs.

use std::path::{Path, PathBuf};

use crate::api::release::Release;
use crate::formats::etcd_wal::{Alarm, LoneStore, lone_store};
use crate::io::shell::{quoted, quoted_path};
use crate::servers::etcd::v2_keys::NOT_IN_STORE;
use raftlog_model::LogIndex;
use raftlog_model::remedy::{Loss, Lost, Obstacle, Procedure, Remedy, Word};
use raftlog_vfs::{Fs, parent_of};

/// So many files are named in a message. The command has them all.
const NAMES_MAX: usize = 8;
const BUMP: &str = " --bump-revision 1000000000 --mark-compacted";
pub(super) const MOVE_AWAY: &str = "move-away";
const ADD_MEMBER: &str = "remove this member and add it again with an empty directory";
const STORE_IS_AHEAD: &str = "etcd's key-value store has applied more entries, and etcd would drop new \
                              writes until the log catches up";
const FROM_STORE: &str = "The store records more entries than the log has, and this is the only member: \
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
        "If the other members have a leader, {ADD_MEMBER}. A new cluster instead loses every entry \
         that its store has not applied, and any keys of the v2 API. If they have no leader, `etcdutl snapshot restore` \
         with --skip-hash-check{BUMP} builds a new cluster from the store that applied the most entries"
    );
    let procedure = match is_only_member {
        true => Procedure::sentence("new-member", Loss::LaterWrites, FROM_STORE),
        false => Procedure::sentence("new-member", Loss::OwnCopyOrLaterWrites, &in_cluster),
    };
    procedure.because(STORE_IS_AHEAD).released_as(Remedy::NewMember { is_only_member })
}

/// For an only member whose log and key-value store are both of no use.
fn restore_backup() -> Remedy {
    let text = "This member's key-value store is damaged too, and it is the only member. A backup \
                lacks every later write. Keep this directory, and restore a backup";
    Procedure::sentence("restore-backup", Loss::LaterWrites, text).because(STORE_IS_AHEAD).into()
}

/// How the member in `path`, whose log is lost or ends too early, goes on with its key-value store.
/// `None` if it has no store that says what it has applied, and `Some(None)` if the other members
/// decide.
pub(super) fn from_store(fs: &dyn Fs, path: &Path) -> Option<Option<Remedy>> {
    let LoneStore { store, applied, release, only_voter } = lone_store(fs, path).ok()??;
    Some(match (only_voter, store.restore) {
        (Some(only), Some(restore)) => {
            let origin = Origin { release, wal_dir: wal_dir(fs, &store.database) };
            Some(only_member(restore, &store.database, &only.address, applied, origin))
        }
        (Some(_), None) => Some(restore_backup()),
        (_, None) => Some(add_member_again()),
        (_, Some(_)) => None,
    })
}

/// What else decides the commands that make a new member.
#[derive(Default)]
pub(crate) struct Origin {
    release: Option<Release>,
    wal_dir: Option<PathBuf>,
}

/// The directory of `--wal-dir`, for the member with this `store`.
fn wal_dir(fs: &dyn Fs, store: &Path) -> Option<PathBuf> {
    let usual = parent_of(parent_of(store)).join("wal");
    let files = fs.list(&usual).ok()?;
    Some(files.first()?.parent()?.to_owned()).filter(|dir| *dir != usual)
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
    Origin { release, wal_dir }: Origin,
) -> Remedy {
    let member = parent_of(parent_of(store));
    let unused = |suffix| Word::Unused(parent_of(member).to_owned(), suffix);
    let (new, old, member) = (unused(".restored"), unused(".damaged"), quoted_path(member));
    let bump = bump_flags(release);
    let begin = format!("{restore} {} --skip-hash-check{bump} --data-dir ", quoted_path(store));
    let if_older = match release {
        Some(Release(3, 5, _)) => "before 3.5.10, leave out --bump-revision and --mark-compacted",
        _ => "",
    };
    let urls = match quoted(peer.as_ref()) {
        _ if peer.is_empty() => String::new(),
        url => format!(" --initial-cluster default={url} --initial-advertise-peer-urls {url}"),
    };
    // A failed restore leaves half a member. The exit code would also refuse one with an alarm.
    let if_it_starts = Word::shell(r#" --json | grep -q '"starts": *"yes"'"#);
    let away = [
        Word::shell("raftlog verify "),
        new.clone(),
        if_it_starts,
        Word::Shell(format!(" && mv {member} ")),
        old.clone(),
    ];
    let back = [Word::shell(" && mv "), new.clone(), Word::Shell(format!("/member {member}"))];
    let logs = wal_dir.map(|dir| quoted_path(&dir)).map_or(Vec::new(), |dir| {
        let new_log = Word::Shell(format!("/ && mv {member}/wal/* {dir}/ && rmdir {member}/wal"));
        vec![Word::Shell(format!(" && mv {dir}/*.wal ")), old, new_log]
    });
    let mut text = format!("{FROM_STORE}. That loses the entries after {applied}");
    text += ". No checksum covers that number, so keep what is left of the log: it may have earlier writes that the store lacks";
    if release < Some(Release(3, 6, 0)) {
        text = format!("{text}. {NOT_IN_STORE}");
    }
    if !bump.is_empty() {
        text += ". Revisions jump ahead so that none is given out twice, and earlier ones can no longer be read";
    }
    // The tool may run as root, and the server as another user.
    let owner =
        format!("chown -R \"$(stat -c %u:%g {})\" ", quoted_path(parent_of(parent_of(store))));
    let (store, peer) = (store.to_owned(), peer.to_owned());
    Procedure::sentence("new-member", Loss::LaterWrites, &text)
        .step(if_older, [Word::Shell(begin), new.clone(), Word::Shell(urls)])
        .step("", [Word::Shell(owner), new.clone()])
        .step("", [Word::shell("raftlog verify "), new])
        .step("if etcd starts on the new member, this puts it in the place of the old one, which is kept", [&away[..], &back, &logs].concat())
        .losing(Lost::After(applied))
        .because(STORE_IS_AHEAD)
        .local()
        .released_as(Remedy::MemberFromStore { command: restore, store, peer, applied })
}

/// For a member of a cluster that has only its `store` left.
pub(super) fn without_log(LoneStore { store, release, .. }: &LoneStore) -> Procedure {
    let first = format!(
        "the log of this etcd member is missing. If the other members have a leader, {ADD_MEMBER}"
    );
    let procedure = Procedure::sentence("add-member-again", Loss::OwnCopyOrLaterWrites, &first);
    let Some(restore) = store.restore else { return procedure };
    let otherwise = format!(
        "if the other members have no leader, `{restore} {} --skip-hash-check{}` makes a new cluster; use \
         the store of the member that applied the most entries. {NOT_IN_STORE}",
        quoted_path(&store.database),
        bump_flags(*release)
    );
    procedure.step(&otherwise, [])
}

/// Moves the key-value store or newer snapshots away, so that etcd builds its state from the log.
/// `None` for any other obstacle.
pub(crate) fn moving_away(obstacle: Obstacle, paths: &[PathBuf]) -> Option<Remedy> {
    let why = match obstacle {
        Obstacle::EtcdStore => "The log holds all entries from 1 on: move this file out of the \
                                directory, and etcd applies these entries again"
            .to_owned(),
        Obstacle::EtcdSnapshots { from, are_newer } => {
            let store = if paths.first()?.ends_with("db") { "db and " } else { "" };
            let snapshots = paths.iter().filter(|path| !path.ends_with("db"));
            let mut names: Vec<_> =
                snapshots.filter_map(|path| Some(path.file_name()?.to_string_lossy())).collect();
            if let Some(more @ 1..) = names.len().checked_sub(NAMES_MAX) {
                names.splice(NAMES_MAX.., [format!("and {more} more").into()]);
            }
            format!(
                "the log holds all entries from {from} on: move {store}the {}.snap files out of the \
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
    let joint = if matches!(obstacle, Obstacle::EtcdStore) { ". " } else { "; " };
    let procedure =
        Procedure::new(MOVE_AWAY, Loss::Nothing).ending(format!("{joint}{why}")).local();
    let procedure =
        procedure.step(&format!("{why}. Move these out of the data directory"), command);
    Some(procedure.released_as(Remedy::MoveAway(obstacle, paths.to_vec())))
}

pub(super) fn clear(alarm: Alarm) -> Remedy {
    let (loses, first) = match alarm {
        Alarm::NoSpace(_) => (
            Loss::Nothing,
            "Start etcd with a higher --quota-backend-bytes, or make room. A compaction destroys the \
             history of all keys before REVISION. To make room, run `etcdctl compact REVISION`. Then run \
             `etcdctl defrag`",
        ),
        Alarm::Corrupt(_) => (
            Loss::OwnCopyOrLaterWrites,
            "Find the member that differs with `raftlog compare` or `etcdctl endpoint hashkv \
             --cluster`. The next step discards the data of that member. Remove it, and add it again with an empty directory",
        ),
    };
    let procedure = Procedure::sentence("clear-alarm", loses, first);
    procedure.step("then, while etcd runs: `etcdctl alarm disarm`", []).local().into()
}

/// For members whose stores differ. `odd` is the one that differs from most others, or from its own log.
pub(super) fn replace_odd_member(odd: Option<&str>) -> Remedy {
    let text = match odd {
        Some(path) => {
            format!("{path} differs, and most likely has the wrong data. Back it up, {ADD_MEMBER}")
        }
        None => format!(
            "Back up all members, and find out which has the right data. On each other one, {ADD_MEMBER}"
        ),
    };
    Procedure::sentence("add-member-again", Loss::OwnCopyOrLaterWrites, &text).into()
}
