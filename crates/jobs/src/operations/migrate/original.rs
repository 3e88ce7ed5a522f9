//! Opens the log that `migrate` or `compact` copies.

use std::path::Path;

use raftlog_store::{Format, OpenOptions, OpenStore};

use crate::failure::{Result, for_store};
use crate::operations::migrate::{Converted, Job, default_format};
use crate::session::opening::source_at;
use crate::session::reach::Reached;
use crate::session::{Answer, Session, Sources};

/// The log that is copied.
pub struct Original<'p> {
    /// As the operator gave it.
    pub path: &'p Path,
    /// The session that sees its files.
    pub session: Session,
    pub opened: OpenStore,
    /// The copy of a log in a backup has no node to be installed in, and no owner to keep.
    pub is_backup: bool,
}

impl<'p> Original<'p> {
    pub fn open(
        session: &Session,
        path: &'p Path,
        options: &OpenOptions,
        answer: &mut Answer<Converted>,
    ) -> Result<Original<'p>> {
        let mut source = source_at(path);
        let opened = session.open_source(path, options, &mut source);
        answer.sources = Sources::One(source);
        let (Reached { session, backup, .. }, opened) = opened?;
        session.note_other_formats(&opened.description);
        Ok(Original { path, session, opened, is_backup: backup.is_some() })
    }

    /// Opens the source of `migrate`, and refuses one that the `job` must not convert.
    pub(super) fn open_for(
        session: &Session,
        job: &Job,
        path: &'p Path,
        answer: &mut Answer<Converted>,
    ) -> Result<Original<'p>> {
        let mut original = Original::open(session, path, &job.open_options, answer)?;
        let is_about_node = job.is_in_place || job.has_assumed_target();
        let is_repeated =
            is_about_node && default_format::is_converted(&original.opened.description);
        if job.has_default_format && !is_repeated {
            default_format::check_source(job.request.to, &original.opened.description)?;
        }
        // A log that its server no longer uses, such as a renamed copy, is not the node's log.
        original.session.refuse_set_aside(&original.opened)?;
        if job.is_in_place && job.request.to == Format::BoltDb {
            original.leave_out_stable_file()?;
        }
        // One damaged byte can hide the newest transaction of a BoltDB file, which is then read anyway.
        original.opened = original.session.with_newest_commit(original.opened)?;
        Ok(original)
    }

    /// For a copy that takes the place of the log. If the term and the vote have their own file, they stay
    /// there, and a second vote in the log would soon be outdated.
    pub fn leave_out_stable_file(&mut self) -> Result<()> {
        let found = &self.opened.description;
        if found.stable_file().is_some() {
            let alone = OpenOptions { alone: true, ..self.session.open_options() };
            let context = self.session.context(self.path);
            let log = self.session.open(&found.store, &alone);
            self.opened.store = log.map_err(|error| for_store(error, &context))?.store;
        }
        Ok(())
    }
}
