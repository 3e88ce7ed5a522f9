//! What earlier releases offered: old names, and closed types as views of the open ones. Each module
//! here is re-exported where its names were.

pub(crate) mod report;

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::bench::cell::Cell;
use crate::bench::choice::Choice;
use crate::bench::{Error, LogShape};
use crate::inspect::Filter;
use crate::model::Findings;
use crate::ui::report::stream::Stream;
use crate::ui::report::{Exit, Output, Progress};
use crate::vfs::Fs;

pub(crate) mod bench {
    pub use crate::bench::CommandCost as Launched;
}

pub(crate) mod words {
    pub use crate::ui::report::words::{escaped_except_backslashes as harmless, index_span as run};
}

pub(crate) mod etcd_wal {
    pub use crate::bench::SegmentWriter;
}

impl Choice {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `flag_without_effect`")]
    pub fn unheeded(&self) -> Option<&'static str> {
        self.flag_without_effect()
    }
}

impl Exit {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `more_serious`")]
    pub fn or_graver(self, other: Exit) -> Exit {
        self.more_serious(other)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_failure`")]
    pub fn is_operational(self) -> bool {
        self.is_failure()
    }
}

impl Stream {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `highlight`")]
    pub fn mark(&mut self, filter: &Filter) {
        self.highlight(filter);
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `shown_count`")]
    pub fn shown(&self) -> u64 {
        self.shown_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `findings`")]
    pub fn found(&self) -> &Findings {
        self.findings()
    }
}

impl Cell {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `log_to_open`")]
    pub fn opened(&self) -> Option<LogShape> {
        self.log_to_open()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `disk_space_needed_bytes`")]
    pub fn room_bytes(&self) -> u64 {
        self.disk_space_needed_bytes()
    }
}

impl LogShape {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `write_redb_with_schema`")]
    pub fn write_in(&self, fs: &Arc<dyn Fs>, schema: &str, path: &Path) -> Result<(), Error> {
        self.write_redb_with_schema(fs, schema, path)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `description`")]
    pub fn words(&self) -> String {
        self.description()
    }
}

impl<'c> Progress<'c> {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `with_bar_hidden`")]
    pub fn aside<T>(&self, print: impl FnOnce() -> T) -> T {
        self.with_bar_hidden(print)
    }
}

impl Output {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `flush_periodically`")]
    pub fn flush_when_idle(&mut self) -> io::Result<()> {
        self.flush_periodically()
    }
}

pub(crate) mod findings {
    use crate::model::{Code, Fault, Findings};
    use crate::ui::report::Paint;
    use crate::ui::report::findings::{is_listed, lines_of};

    /// One finding as text.
    pub fn lines(fault: &Fault, paint: Paint) -> String {
        lines_of(&fault.clone().into(), paint)
    }

    /// The code of the listed finding whose text is `message`.
    pub fn listed_code(findings: &Findings, message: &str) -> Option<Code> {
        let mut listed = findings.kept().filter(|fault| is_listed(findings, fault));
        listed.find(|fault| fault.to_string() == message).map(|fault| fault.code)
    }
}

pub(crate) mod archive {
    use crate::backup::{Backup, BackupPlan};
    use crate::model::Findings;
    use crate::ui::report::Paint;
    use crate::ui::report::archive::{packed_text, planned_text};

    /// A finished backup as text.
    pub fn backup_text(source: &str, backup: &Backup, found: &Findings, paint: Paint) -> String {
        packed_text(source, &backup.into(), found, paint)
    }

    /// The plan of a backup as text.
    pub fn plan_text(source: &str, plan: &BackupPlan, paint: Paint) -> String {
        planned_text(source, &plan.into(), paint)
    }
}

pub(crate) mod repaired {
    use std::path::Path;

    use crate::model::Findings;
    use crate::model::remedy::Advice;
    use crate::repair::Repair;
    use crate::store::procedure_of;
    use crate::ui::report::Paint;
    use crate::ui::report::repaired::{Heading, report};

    /// Renders the result of repairing `source` into `out`.
    pub fn text(
        source: &str,
        out: &str,
        repair: &Repair,
        found: &Findings,
        paint: Paint,
    ) -> String {
        let remedy = repair.remedy().map(|remedy| procedure_of(&remedy).unwrap_or(remedy));
        let advice = remedy.map(|remedy| Advice::usual(remedy, Path::new("").into()));
        let heading = Heading::Verdict { source, out, pointer: None };
        report(heading, repair, &Default::default(), advice.as_ref(), found, paint)
    }
}
