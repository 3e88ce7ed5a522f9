//! Notices that an application has gone on with the other log of a conversion side by side.
//!
//! Of `LOG` and `LOG.fastlog`, raftlog chooses `LOG` by its name. But only the application knows which
//! one it opens.

use std::collections::BTreeSet;

use crate::api::{Format, OpenOptions, OpeningWatch, Store, StoreError, leftover};
use crate::io::shell::with_suffix;
use crate::open::{Found, OpenStore, Opener, recognise};
use crate::servers::original_of;
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{IndexRange, LogState, Rule, Severity};

/// Whether any group has got further in `log` than in `other`, by its last index or its current term.
///
/// # Errors
/// If the state of a group cannot be read.
pub fn is_ahead(log: &dyn Store, other: &dyn Store) -> Result<bool, StoreError> {
    let end_of = |state: &LogState| {
        state.bounds.map(IndexRange::last).max(state.compacted.map(|id| id.index))
    };
    let other_groups = BTreeSet::from_iter(other.groups()?);
    for group in log.groups()? {
        let state = log.state(&group)?;
        let other_state =
            if other_groups.contains(&group) { other.state(&group)? } else { LogState::default() };
        if end_of(&state) > end_of(&other_state) {
            return Ok(true);
        }
        // Without its layout, a redb log may not show its term.
        if other_state.hard.term.is_some() && state.hard.term > other_state.hard.term {
            return Ok(true);
        }
    }
    Ok(false)
}

/// As [`is_ahead`], but also true if damage may hide the end of `log`.
pub fn may_be_ahead(log: &dyn Store, other: &dyn Store) -> bool {
    log.opening_findings().iter().any(|it| it.is_error()) || is_ahead(log, other).unwrap_or(true)
}

/// Sets [`Recognised::later_log`](crate::servers::Recognised::later_log) if `opened` is a redb log, and a
/// FastLog that was taken for its unused copy may be ahead of it.
///
/// # Errors
/// `Stopped`.
pub(super) fn note_later_conversion(
    opener: Opener<'_>,
    OpenStore { store, description, .. }: &mut OpenStore,
    watch: &mut OpeningWatch<'_>,
) -> Result<(), StoreError> {
    if description.format != Format::Redb || description.path == description.store {
        return Ok(());
    }
    let options = &OpenOptions { alone: true, ..OpenOptions::default() };
    for finding in &mut description.findings {
        let is_stray = (finding.code, finding.severity) == (Rule::STRAY_FILES, Severity::Warning);
        let Some(place) = finding.place.clone() else { continue };
        if !is_stray || original_of(&place.file).is_some() {
            continue;
        }
        // Release 0.4.0 rolled such a FastLog back to a redb file of the same name.
        let is_named_so = *place.file == with_suffix(&description.store, ".fastlog");
        let found = match recognise(opener.fs, &place.file, options) {
            Ok(Found::Store(found)) if found.format == Format::FastLog || is_named_so => {
                Found::Store(found)
            }
            _ => continue,
        };
        let other = Opener { options, ..opener }.open_found(&place.file, found, watch);
        match other.map_err(StoreError::from) {
            Ok(other) if !may_be_ahead(other.store.as_ref(), store.as_ref()) => continue,
            Err(StoreError::Stopped) => return Err(StoreError::Stopped),
            // A log that is locked or cannot be opened may be ahead too.
            Ok(_) | Err(_) => {}
        }
        let explanation =
            format!("a log that may have later writes than {}", description.store.display());
        let step = "Find out which log the application opens, and specify that log by its path";
        *finding = leftover(&place.file, place.len_bytes, &explanation)
            .with_remedy(Remedy::from(Procedure::sentence("find-log", Loss::Nothing, step)));
        description.later_log = Some(place.file.to_path_buf());
    }
    Ok(())
}
