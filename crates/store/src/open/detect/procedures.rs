//! The steps for a log that has no format left.

use std::path::Path;

use crate::io::shell::quoted_path;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};

/// A repair finds the pages of a redb file without its header only if it is told the format.
pub(super) fn search_as_redb(dir: &Path, log: &Path) -> Remedy {
    let repair = format!("raftlog repair {} --from redb --out ", quoted_path(log));
    let command = [Word::Shell(repair), Word::Unused(dir.into(), ".repaired")];
    let procedure = Procedure::new("repair", Loss::UnprovenEntries);
    procedure.step("save what can be proven", command).after_backup().local().into()
}
