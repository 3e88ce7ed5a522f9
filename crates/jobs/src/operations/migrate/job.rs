//! The arguments of a conversion.

use std::path::PathBuf;

use raftlog_model::Durability;
use raftlog_model::change::Losses;
use raftlog_store::{Format, OpenOptions};

use crate::advice::remedy;
use crate::migrate::Request;
use crate::operations::migrate::GroupedStores;
use crate::session::Session;

/// What the operator has asked `migrate` or `compact` to do.
pub struct Job {
    /// What is copied.
    pub source: JobSource,
    /// How the source is opened.
    pub open_options: OpenOptions,
    /// What the library is asked to do.
    pub request: Request,
    /// The path of the new log, if the operator has named one for a single source.
    pub target: Option<PathBuf>,
    /// The new redb file for all data of the source besides its log.
    pub other_tables_to: Option<PathBuf>,
    /// The redb file whose data is also written into the target.
    pub other_tables_from: Option<PathBuf>,
    /// Whether the copy is installed in the node of the source.
    pub is_in_place: bool,
    /// Whether only a FastLog is converted, so that a repeated run changes nothing.
    pub is_rollback: bool,
    /// Whether a warning prevents that installation.
    pub is_strict: bool,
    /// What the installation may lose, apart from what the copy loses.
    pub allowed_beside_copy: Losses,
    /// Whether the partial target of an interrupted run may be replaced.
    pub replaces_partial: bool,
    /// Whether `--to` is absent, so that the default format has to suit the source.
    pub has_default_format: bool,
    /// Whether the operator has accepted the loss of other tables by its name, and not through `all`.
    pub names_loss_of_other_tables: bool,
    /// A durability level that the target's format cannot store. The report says where it belongs.
    pub unstored_durability: Option<Durability>,
}

/// What a job reads.
pub enum JobSource {
    /// A store, a data directory or a backup.
    One(PathBuf),
    /// The stores of `--group-of`.
    Grouped(GroupedStores),
}

impl Job {
    /// A copy of `source` in `format` that loses nothing, and has no target yet.
    pub fn new(session: &Session, source: JobSource, format: Format) -> Job {
        let mut request = Request::to(format);
        request.redb = session.redb.clone();
        request.wording = remedy::wording;
        Job {
            source,
            open_options: Job::options_to_copy(session.open_options(), format),
            request,
            target: None,
            other_tables_to: None,
            other_tables_from: None,
            is_in_place: false,
            is_rollback: false,
            is_strict: false,
            allowed_beside_copy: Losses::NONE,
            replaces_partial: false,
            has_default_format: false,
            names_loss_of_other_tables: false,
            unstored_durability: None,
        }
    }

    /// `options` for a source that is copied into `format`.
    pub fn options_to_copy(options: OpenOptions, format: Format) -> OpenOptions {
        let options = OpenOptions { whole_rows: format == Format::FastLog, ..options };
        // Only these formats can store the rows of a redb table without decoding them.
        let keeps_rows = matches!(format, Format::Redb | Format::FastLog);
        if keeps_rows { options } else { crate::layout_file::decoding(options) }
    }

    /// Whether this is a dry run without a target, which plans for a name that no command writes.
    pub fn has_assumed_target(&self) -> bool {
        matches!(self.source, JobSource::One(_)) && self.target.is_none() && !self.is_in_place
    }
}
