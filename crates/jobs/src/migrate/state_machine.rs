//! Keeps a log from returning to a redb file without the state machine that it shared the file with.
//! A program would start on such a file, and skip entries whose effects are gone. Also keeps a state
//! machine in keys from moving into a FastLog, where nothing would update it.

use raftlog_model::{GroupId, LogIndex, LogState};
use raftlog_store::embedded::TABLES_FILE;
use raftlog_store::redb::other_tables::{
    Applied, Join, StateKeys, Whereabouts, applied, had_value_on_redb, purged_on_redb,
    set_whereabouts, whereabouts,
};
use raftlog_store::{Format, Store};
use raftlog_vfs::Fs;

use crate::migrate::loss::ExplainedLoss;
use crate::migrate::other_tables::Sharing;
use crate::migrate::{LossName, Options, Source};

/// Records in the state of a group that moves to FastLog whether it leaves other tables behind.
pub(super) fn record_whereabouts(
    state: &mut LogState,
    from: Format,
    has_other_tables: bool,
    options: &Options,
) {
    if options.to != Format::FastLog || from == Format::FastLog || whereabouts(state).is_some() {
        return;
    }
    if has_other_tables {
        set_whereabouts(state, Whereabouts::LeftBehind);
    } else if applied(state).is_some() {
        set_whereabouts(state, Whereabouts::NoneExisted);
    }
}

/// The loss if the group moves between redb and FastLog with this `state`, and its reason in one line.
pub(super) fn loss(
    source: &dyn Store,
    sharing: Option<&Sharing>,
    group: &GroupId,
    state: &LogState,
    options: &Options,
) -> Option<ExplainedLoss> {
    let (name, reason) = match sharing {
        Some(Sharing::Join { join, path }) => {
            let (name, reason) = loss_in_join(join, group, state)?;
            (name, format!("{} {reason}", path.display()))
        }
        _ if options.to == Format::Redb && source.format() == Format::FastLog => {
            (LossName::StateMachine, why_missing(state)?)
        }
        None if options.to == Format::FastLog && source.format() == Format::Redb => {
            (LossName::OtherTables, why_split_is_needed(source, state)?)
        }
        _ => return None,
    };
    let reason = match group.name() {
        Some(group) => format!("group {group:?}: {reason}"),
        None => reason,
    };
    Some(ExplainedLoss::once(name, reason))
}

/// The loss if a FastLog whose groups were all removed returns to redb. Only a group records a split.
pub(super) fn loss_without_groups(
    fs: &dyn Fs,
    source: Source<'_>,
    sharing: Option<&Sharing>,
    options: &Options,
) -> Option<ExplainedLoss> {
    let is_rollback = options.to == Format::Redb && source.store.format() == Format::FastLog;
    let is_joined = matches!(sharing, Some(Sharing::Join { .. }));
    if !is_rollback || is_joined {
        return None;
    }
    let has_been_on_redb = fs.metadata(&source.path.join(TABLES_FILE)).is_ok();
    let reason = "the log has no group, so it does not record whether the state machine was moved to a \
        separate file";
    has_been_on_redb.then(|| ExplainedLoss::once(LossName::StateMachine, reason.to_owned()))
}

/// Other tables need a split anyway, which also moves the keys.
fn why_split_is_needed(source: &dyn Store, state: &LogState) -> Option<String> {
    let keys = StateKeys::of(state)?;
    if whereabouts(state) == Some(Whereabouts::LeftBehind) && !source.other_contents().is_empty() {
        return None;
    }
    Some(format!(
        "the file has the application's state machine in {}, which an adapter does not update in the new \
         log",
        keys.words()
    ))
}

/// Why the keys that the file of the state machine gives to this `state` do not reach the `purged` entry.
fn why_keys_are_outdated(state: &LogState, purged: LogIndex) -> Option<String> {
    let keys = StateKeys::of(state)?;
    let was_on_redb = |value: &[u8]| had_value_on_redb(state, value);
    if !keys.is_outdated(purged, purged_on_redb(state), was_on_redb) {
        return None;
    }
    Some(format!(
        "is older than the log: the state machine in {} does not reach entry {purged}, up to which the \
         log is purged",
        keys.words()
    ))
}

pub(super) fn why_missing(state: &LogState) -> Option<String> {
    let whereabouts = whereabouts(state);
    if whereabouts == Some(Whereabouts::SplitOff) {
        let reason = "the state machine was moved to a separate file, and the application would \
            start without it";
        return Some(reason.to_owned());
    }
    let claim = describe(&applied(state)?);
    match whereabouts {
        Some(Whereabouts::NoneExisted) => None,
        Some(_) => Some(format!("{claim}, but their state was left behind in the old redb file")),
        None => Some(format!(
            "{claim}, and the log does not record whether their state was left behind in the old \
             redb file"
        )),
    }
}

fn loss_in_join(join: &Join, group: &GroupId, state: &LogState) -> Option<(LossName, String)> {
    let before_first = state.bounds.and_then(|bounds| bounds.first().previous());
    let purged = state.compacted.map(|id| id.index).or(before_first);
    let Some(in_file) = join.applied(group) else {
        if let Some(purged) = purged.filter(|purged| purged.0 > 0)
            && whereabouts(state) == Some(Whereabouts::SplitOff)
            && !join.may_be_state_of(state)
        {
            let reason = format!(
                "does not hold the state machine that was moved out of the log's file, and the log \
                 is purged up to {purged}"
            );
            return Some((LossName::StateMachine, reason));
        }
        if join.lacks_split_tables(state) {
            let reason = "has none of the tables that were moved out of the log's file, so it is not \
                the state machine that the redb build expects";
            return Some((LossName::StateMachine, reason.to_owned()));
        }
        // The rollback's plan examines the keys of a log that was not split.
        if whereabouts(state) == Some(Whereabouts::SplitOff)
            && let Some(reason) = purged.and_then(|purged| why_keys_are_outdated(state, purged))
        {
            return Some((LossName::StaleStateMachine, reason));
        }
        // If the joined keys still make a claim, it comes from the log.
        let needs_confirming = match whereabouts(state) {
            Some(Whereabouts::NoneExisted) => false,
            Some(Whereabouts::SplitOff) => !join.cannot_know_applied(state),
            _ => true,
        };
        if !needs_confirming {
            return None;
        }
        let claim = applied(state)?;
        let reason = format!(
            "may not be this node's state machine: it records no applied entry, but in the log {}",
            describe(&claim)
        );
        return Some((LossName::StateMachine, reason));
    };
    let purged = purged?;
    let mut reached = in_file.index?;
    // Beside a state machine that was split off, a snapshot may only refer to that file.
    if whereabouts(state) != Some(Whereabouts::SplitOff)
        && let Some(snapshot) = state.snapshot_id()
    {
        reached = reached.max(snapshot.index);
    }
    if reached >= purged {
        return None;
    }
    Some((LossName::StaleStateMachine, in_file.behind(purged)))
}

fn describe(Applied { key, index, .. }: &Applied) -> String {
    match index {
        Some(index) => format!("the key {key} records that the entries up to {index} are applied"),
        None => format!("the key {key} records that entries are applied"),
    }
}
