//! Notices that an application has gone on with the other log of a conversion side by side.
//!
//! Of a redb log and its FastLog, raftlog chooses the redb log. But only the application knows which
//! one it opens.

use std::path::Path;

use crate::api::{Format, OpenOptions, OpeningWatch, StoreError, leftover, place_of};
use crate::open::app_files::{has_own_writes, is_same_place, usual_fastlog};
use crate::open::{Found, Input, OpenStore, Opener, recognise};
use crate::servers::original_of;
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Finding, Rule, Severity};
use raftlog_vfs::Fs;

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
    let mut put_back = None;
    for finding in &mut description.findings {
        let is_stray = (finding.code, finding.severity) == (Rule::STRAY_FILES, Severity::Warning);
        let Some(place) = finding.place.clone() else { continue };
        if !is_stray || original_of(&place.file).is_some() {
            continue;
        }
        // Release 0.4.0 rolled such a FastLog back to a redb file of the same name.
        let is_named_so = *place.file == usual_fastlog(&description.store);
        let found = match recognise(opener.fs, &place.file, options) {
            Ok(Found::Store(found)) if found.format == Format::FastLog || is_named_so => {
                Found::Store(found)
            }
            _ => continue,
        };
        let other = Opener { options, ..opener }.open_found(&place.file, found, watch);
        match other.map_err(StoreError::from) {
            Ok(other) if !has_own_writes(other.store.as_ref(), store.as_ref()) => continue,
            Err(StoreError::Stopped) => return Err(StoreError::Stopped),
            Ok(other) => {
                put_back =
                    put_back.or(put_back_fault(opener.fs.as_ref(), &description.store, &other))
            }
            // A log that is locked or cannot be opened may be ahead too.
            Err(_) => {}
        }
        let explanation =
            format!("a log that may have later writes than {}", description.store.display());
        let step = "Find out which log the application opens, and specify that log by its path";
        *finding = leftover(&place.file, place.len_bytes, &explanation)
            .with_remedy(Remedy::from(Procedure::sentence("find-log", Loss::Nothing, step)));
        description.later_log = Some(place.file.to_path_buf());
    }
    description.findings.extend(put_back);
    Ok(())
}

/// The warning for an outdated redb `log` that has the place of the placeholder of this later `fastlog`.
fn put_back_fault(fs: &dyn Fs, log: &Path, fastlog: &OpenStore) -> Option<Finding> {
    let files = Input::from(fastlog).app_files(fs)?;
    if !files.record?.has_placeholder || !is_same_place(fs, &files.old_log?, log) {
        return None;
    }
    let found = format!(
        "this log has replaced the placeholder of {}, but lacks writes of that FastLog",
        files.fastlog.display()
    );
    let step = "Keep the log that the node used last, and move the other out of the directory";
    let remedy = Remedy::from(Procedure::sentence("find-log", Loss::Nothing, step));
    Some(
        Finding::note(Rule::HARMFUL_START, found)
            .at(place_of(log))
            .as_severity(Severity::Warning)
            .with_remedy(remedy),
    )
}
