//! The operations that a runbook runs itself. Each is built as the value that the operation takes, together with
//! the command that its hints and its journal show.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_store::embedded::NamedKey;
use raftlog_store::redb::schemas;
use raftlog_store::{Level, RedbFormat};

use crate::advice::remedy::{redb_format_word, time_form_word};
use crate::advice::{Invocation, Needed, Offer, Value};
use crate::exit::Exit;
use crate::failure::{Kind, Result};
use crate::migrate::Destined;
use crate::operations::backup::{self, Backup};
use crate::operations::migrate::{self, Job, JobSource};
use crate::operations::restore::{self, Restore};
use crate::operations::verify;
use crate::runbook::ServerLog;
use crate::runbook::steps::{Event, Member};
use crate::session::Session;

/// The arguments of an operation, and the same as a command.
pub(super) struct Call<T> {
    pub arguments: T,
    asked: Invocation,
}

/// The description of the redb file that a rollback writes.
#[derive(Default)]
pub(super) struct RedbTarget {
    to_redb_schema: Option<String>,
    redb_format: Option<RedbFormat>,
    other_tables_from: Option<PathBuf>,
    redb_key: Vec<NamedKey>,
}

/// A path as the scripts of earlier releases have it in a journal.
fn typed(path: &Path) -> Value {
    Value::Text(path.into())
}

impl Call<Job> {
    pub fn in_place(mut self) -> Self {
        self.arguments.is_in_place = true;
        // The script names the logs of running servers, and its own switch follows their links too.
        self.arguments.allowed_beside_copy = Losses::OTHER_FILES;
        self.asked = self.asked.switch("in-place").consenting(Losses::OTHER_FILES, Offer::Alone);
        self
    }

    pub fn dry_run(mut self) -> Self {
        self.arguments.request.dry_run = true;
        self.asked = self.asked.switch("dry-run");
        self
    }

    pub fn live(mut self) -> Self {
        self.asked = self.asked.switch("live");
        self
    }

    pub fn other_tables_to(mut self, file: Option<&PathBuf>) -> Self {
        self.arguments.other_tables_to = file.cloned();
        self.asked = self.asked.flag_for_each("other-tables-to", file.map(|file| typed(file)));
        self
    }

    pub fn rolling_back(mut self, target: RedbTarget) -> Self {
        self.asked = self
            .asked
            .flag_for_each("to-redb-schema", target.to_redb_schema.as_deref())
            .flag_for_each("redb-format", target.redb_format.map(redb_format_word))
            .flag_for_each("other-tables-from", target.other_tables_from.as_deref().map(typed))
            .flag_for_each("redb-key", target.redb_key.iter().map(NamedKey::to_string));
        self.arguments.other_tables_from = target.other_tables_from;
        let request = &mut self.arguments.request;
        request.to_redb_schema = target.to_redb_schema;
        request.redb_format = target.redb_format;
        request.redb_keys = target.redb_key;
        self
    }
}

impl Call<Backup> {
    pub fn alone(mut self) -> Self {
        self.arguments.alone = true;
        self.asked = self.asked.switch("alone");
        self
    }
}

impl Member<'_> {
    /// The session for the command `asked` on `node`, with the script's layout file.
    fn session_for(&self, asked: Invocation, node: &Path) -> Session {
        let asked =
            asked.flag_for_each("redb-layout", self.settings.layout.as_deref()).switch("quiet");
        let mut session = Session::new(asked, Arc::clone(&self.session.console));
        session.redb = self.session.redb.clone();
        session.is_live = session.asked.has("live");

        session.locate(&[node], &[]);
        session
    }

    /// The `migrate` that converts `source` into the log `to`.
    pub(super) fn conversion(&self, source: &Path, target: &Path, to: &ServerLog) -> Call<Job> {
        let mut job = Job::new(self.session, JobSource::One(source.to_owned()), to.format);
        job.target = Some(target.to_owned());
        job.replaces_partial = true;
        job.request.time_form = to.time_form;
        job.request.allow_loss = Vec::from_iter(to.allowed_loss);
        let asked = Invocation::new(Verb::Migrate)
            .argument(typed(source))
            .argument(typed(target))
            .switch("yes")
            .flag("to", to.format.as_str())
            .consenting(Needed::OfConversion(job.request.allow_loss.clone()), Offer::Alone)
            .flag_for_each("time-form", to.time_form.map(time_form_word));
        Call { arguments: job, asked }
    }

    pub(super) fn backup(&self, archive: &Path) -> Call<Backup> {
        Call {
            arguments: Backup {
                path: self.data.to_owned(),
                dest: archive.to_owned(),
                ..Backup::default()
            },
            asked: Invocation::new(Verb::Backup)
                .argument(typed(self.data))
                .argument(typed(archive)),
        }
    }

    /// Tries the backup without writing it.
    pub(super) fn plan_backup(&self, is_running: bool) -> Result<()> {
        // `BACKUPS` may not exist yet, and has its own checks.
        let arguments = Backup { dry_run: true, ..self.backup(Path::new("-")).arguments };
        let mut session = self.session.clone();
        session.is_live = is_running;
        backup::rehearse(&session, &arguments)
    }

    /// The description of the redb file that a rollback writes. Fails if a setting is wrong.
    pub(super) fn redb_target(&self) -> Result<RedbTarget> {
        let wrong = |name: &str, value: &str, why: &str| {
            let text = format!("a setting is wrong: {name} is {value:?}: {why}");
            self.failure(Kind::Usage, &text)
        };
        let mut target =
            RedbTarget { other_tables_from: self.state.clone(), ..RedbTarget::default() };
        if let Some(schema) = &self.settings.schema {
            let names = Vec::from_iter(schemas::all().map(schemas::Schema::name));
            if !names.contains(&schema.as_str()) {
                let why = format!("--to-redb-schema accepts {}", names.join(", "));
                return Err(wrong("SCHEMA", schema, &why));
            }
            target.to_redb_schema = Some(schema.clone());
        }
        // A joined file has the format of the state machine's file.
        if let Some(word) = &self.settings.file_format
            && self.state.is_none()
        {
            let mut formats = [RedbFormat::V2, RedbFormat::V3].into_iter();
            let format = formats.find(|format| redb_format_word(*format) == word);
            let why = "--redb-format accepts 2 and 3";
            target.redb_format = Some(format.ok_or_else(|| wrong("REDB_FORMAT", word, why))?);
        }
        for key in self.settings.keys.as_deref().unwrap_or_default().split_whitespace() {
            let parsed = key.parse::<NamedKey>();
            target.redb_key.push(parsed.map_err(|why| wrong("KEYS", key, &why.to_string()))?);
        }
        Ok(target)
    }

    pub(super) fn run_migrate(&self, call: Call<Job>) -> Exit {
        let Call { arguments: mut job, asked } = call;
        // A copy that is not installed at once waits for the switch.
        if !job.is_in_place {
            job.request.destined =
                Some(Destined { log: self.new_log.clone(), state: self.state.clone() });
        }
        let session = self.session_for(asked, self.data);
        let answer = migrate::run(&session, &job);
        let exit = answer.exit;
        (self.tell)(Event::Migrated(&session, &job, Box::new(answer)));
        exit
    }

    pub(super) fn run_backup(&self, call: Call<Backup>) -> Exit {
        let session = self.session_for(call.asked, self.data);
        let answer = backup::run(&session, &call.arguments, None);
        let exit = answer.exit;
        (self.tell)(Event::BackedUp(&session, &call.arguments, Box::new(answer)));
        exit
    }

    pub(super) fn run_verify(&self, path: &Path) -> Exit {
        let session = self.session_for(Invocation::new(Verb::Verify).argument(typed(path)), path);
        let mut request = session.assessing();
        request.check.level = Level::Full;
        let arguments = verify::Verify {
            paths: vec![path.to_owned()],
            request,
            is_strict: false,
            steps_at_end: verify::StepsAtEnd::Never,
            with_steps_of_causes: true,
            with_listed_findings: false,
            explains_notes: false,
        };
        let answer = verify::run(&session, &arguments);
        let exit = answer.exit;
        (self.tell)(Event::Verified(&session, &arguments, Box::new(answer)));
        exit
    }

    /// Runs `restore --dry-run`, which needs no layout file.
    pub(super) fn plan_restore(&self, archive: &Path, dest: &Path) -> Exit {
        let asked = Invocation::new(Verb::Restore).argument(typed(archive)).argument(typed(dest));
        let session = Session::new(
            asked.switch("dry-run").switch("quiet"),
            Arc::clone(&self.session.console),
        );
        let arguments = Restore {
            archive: archive.to_owned(),
            dest: dest.to_owned(),
            dry_run: true,
            ..Restore::default()
        };
        let answer = restore::run(&session, &arguments);
        let exit = answer.exit;
        (self.tell)(Event::PlannedRestore(&session, &arguments, Box::new(answer)));
        exit
    }
}
