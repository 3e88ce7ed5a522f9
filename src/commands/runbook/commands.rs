//! The raftlog commands that a runbook runs in its own process. Each is built as the value that the command
//! takes, together with the line that its hints and its journal show.

use std::path::{Path, PathBuf};

use crate::commands::backup::Backup;
use crate::commands::migrate::{Migrate, RollbackArgs};
use crate::commands::restore::Restore;
use crate::commands::runbook::parts::Member;
use crate::commands::verify::Verify;
use crate::commands::{Command, dispatch};
use crate::migrate::Destined;
use crate::runbook::ServerLog;
use crate::store::embedded::NamedKey;
use crate::store::redb::schemas;
use crate::store::{Level, RedbFormat};
use crate::ui::consent::Consent;
use crate::ui::failure::{Kind, Result};
use crate::ui::flags::{
    LiveArgs, LossArgs, StoreArgs, TargetArgs, redb_format_word, time_form_word,
};
use crate::ui::grammar::Grammar;
use crate::ui::line::Line;
use crate::ui::report::{Color, Exit};
use crate::ui::session::Session;

/// The flags of a command, and the same as a line.
pub(super) struct Call<T> {
    pub flags: T,
    line: Line,
}

fn line_of(command: &str, arguments: &[&Path]) -> Line {
    let mut line = Line::new(Grammar::of(command).unwrap_or(Grammar::NONE));
    line.arguments.extend(arguments.iter().map(Into::into));
    line
}

impl Call<Migrate> {
    pub fn in_place(mut self) -> Self {
        self.flags.in_place = true;
        self.line.add_switch("in-place");
        // The script names the logs of running servers, and its own switch follows their links too.
        self.flags.consent.loss.add(Consent::OtherFiles);
        self.line.add_flag("allow-loss", "other-files");
        self
    }

    pub fn dry_run(mut self) -> Self {
        self.flags.target_args.dry_run = true;
        self.line.add_switch("dry-run");
        self
    }

    pub fn live(mut self) -> Self {
        self.flags.live.live = true;
        self.line.add_switch("live");
        self
    }

    pub fn other_tables_to(mut self, file: Option<&PathBuf>) -> Self {
        if let Some(file) = file {
            self.flags.other_tables_to = Some(file.clone());
            self.line.add_flag("other-tables-to", file);
        }
        self
    }

    pub fn rolling_back(mut self, target: RollbackArgs) -> Self {
        if let Some(schema) = &target.to_redb_schema {
            self.line.add_flag("to-redb-schema", schema);
        }
        if let Some(format) = target.redb_format {
            self.line.add_flag("redb-format", redb_format_word(format));
        }
        if let Some(file) = &target.other_tables_from {
            self.line.add_flag("other-tables-from", file);
        }
        for key in &target.redb_key {
            self.line.add_flag("redb-key", key.to_string());
        }
        self.flags.rollback = target;
        self
    }
}

impl Call<Backup> {
    pub fn alone(mut self) -> Self {
        self.flags.alone = true;
        self.line.add_switch("alone");
        self
    }
}

impl Member<'_> {
    /// The flags that all commands share: the script's layout file, and `--quiet`.
    fn store_flags(&self, line: &mut Line) -> StoreArgs {
        let mut flags = StoreArgs { redb: self.session.flags.redb.clone(), ..StoreArgs::default() };
        flags.messages.quiet = true;
        if let Some(layout) = &self.settings.layout {
            line.add_flag("redb-layout", layout);
        }
        line.add_switch("quiet");
        flags
    }

    /// The `migrate` that converts `source` into the log `to`.
    pub(super) fn conversion(&self, source: &Path, target: &Path, to: &ServerLog) -> Call<Migrate> {
        let mut line = line_of("migrate", &[source, target]);
        line.add_switch("yes");
        line.add_flag("to", to.format.as_str());
        let mut flags = Migrate {
            source: Some(source.to_owned()),
            target: Some(target.to_owned()),
            to: Some(to.format),
            time_form: to.time_form,
            target_args: TargetArgs { dry_run: false, yes: true },
            ..Migrate::default()
        };
        if let Some(loss) = to.allowed_loss {
            flags.consent.loss = LossArgs::named(loss);
            line.add_flag("allow-loss", loss);
        }
        if let Some(form) = to.time_form {
            line.add_flag("time-form", time_form_word(form));
        }
        Call { flags, line }
    }

    pub(super) fn backup(&self, archive: &Path) -> Call<Backup> {
        Call {
            flags: Backup::of(self.data, archive),
            line: line_of("backup", &[self.data, archive]),
        }
    }

    /// The flags of a backup that writes nothing.
    pub(super) fn planned_backup(&self, is_running: bool) -> Backup {
        // `BACKUPS` may not exist yet, and has its own checks.
        let Call { mut flags, mut line } = self.backup(Path::new("-"));
        flags.target_args.dry_run = true;
        flags.live = LiveArgs { live: is_running, pause: None };
        flags.store = self.store_flags(&mut line);
        flags
    }

    /// The description of the redb file that a rollback writes. Fails if a setting is wrong.
    pub(super) fn redb_target(&self) -> Result<RollbackArgs> {
        let wrong = |name: &str, value: &str, why: &str| {
            let text = format!("a setting is wrong: {name} is {value:?}: {why}");
            self.failure(Kind::Usage, &text)
        };
        let mut target =
            RollbackArgs { other_tables_from: self.state.clone(), ..RollbackArgs::default() };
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

    pub(super) fn run_migrate(&self, call: Call<Migrate>) -> Exit {
        let Call { mut flags, mut line } = call;
        flags.store = self.store_flags(&mut line);
        // A copy that is not installed at once waits for the switch.
        if !flags.in_place {
            flags.destined =
                Some(Destined { log: self.new_log.clone(), state: self.state.clone() });
        }
        self.exit_of(Command::Migrate(flags), line)
    }

    pub(super) fn run_backup(&self, call: Call<Backup>) -> Exit {
        let Call { mut flags, mut line } = call;
        flags.store = self.store_flags(&mut line);
        self.exit_of(Command::Backup(flags), line)
    }

    pub(super) fn run_verify(&self, path: &Path) -> Exit {
        let mut line = line_of("verify", &[path]);
        let flags = Verify {
            paths: vec![path.to_owned()],
            group: Default::default(),
            level: Level::Full,
            strict: false,
            before_start: false,
            known: Default::default(),
            live: Default::default(),
            reading: Default::default(),
            store: self.store_flags(&mut line),
        };
        self.exit_of(Command::Verify(flags), line)
    }

    /// Runs `restore --dry-run`, which needs no layout file.
    pub(super) fn plan_restore(&self, archive: &Path, dest: &Path) -> Exit {
        let mut line = line_of("restore", &[archive, dest]);
        line.add_switch("dry-run");
        line.add_switch("quiet");
        let mut flags = Restore {
            archive: archive.to_owned(),
            dest: dest.to_owned(),
            in_place: false,
            exact: false,
            loss: LossArgs::default(),
            target_args: TargetArgs { dry_run: true, yes: false },
            store: StoreArgs::default(),
        };
        flags.store.messages.quiet = true;
        self.exit_of(Command::Restore(flags), line)
    }

    fn exit_of(&self, command: Command, line: Line) -> Exit {
        let mut session = Session::new(line, Color::Auto);
        session.interruption = self.session.interruption.clone();
        dispatch(&session, command).unwrap_or_else(|failure| session.print_failure(&failure))
    }
}
