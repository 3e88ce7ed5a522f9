//! `get`: prints the value of one key.

use std::ffi::OsString;
use std::ops::ControlFlow;
use std::path::PathBuf;

use clap::Args;
use data_encoding::BASE64;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::keys::Selection;
use raftlog_jobs::operations::keys as job;
use raftlog_jobs::operations::keys::{before_deletion, for_keys};
use raftlog_jobs::session::opening::source_at;
use raftlog_jobs::session::{Answer, Session, Sources};

use crate::line::flags::{LiveArgs, StoreArgs};
use crate::line::key_flags::{MomentArgs, SpellingArgs};
use crate::terminal::Terminal;
use crate::terminal::keys::{AsOf, Got, KeyLine, Uncertainties, escaped};
use crate::terminal::output::{Output, Stopped, tell};
use crate::terminal::report::Report;

#[derive(Debug, Args)]
pub struct Get {
    /// A data directory, a backup, or a server's own snapshot, store file or snapshot directory
    pub source: PathBuf,
    /// The full name of the key
    pub key: OsString,
    #[command(flatten)]
    pub moment: MomentArgs,
    #[command(flatten)]
    pub spelling: SpellingArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Get) -> Result<Exit> {
    let mut written = Ok(());
    let exit = terminal.report(session, || {
        let answer = session.answer(|answer| {
            answer.sources = Sources::One(source_at(&arguments.source));
            written = get(session, terminal, arguments, answer)?;
            Ok(())
        });
        Report::new(answer, String::new())
    })?;
    Ok(terminal.exit_after(written, exit))
}

/// Returns whether the value could be written.
fn get(
    session: &Session,
    terminal: &Terminal,
    arguments: &Get,
    answer: &mut Answer<Got>,
) -> Result<Result<(), Stopped>> {
    let (source, key) = (&arguments.source, arguments.spelling.bytes(&arguments.key)?);
    let failed = |error| for_keys(session, source, error);
    let request = arguments.moment.request(Selection::Key(key.clone()), session, terminal)?;
    let opened = job::open_values(session, source, request)?;
    let (state, mut found) = (opened.read(&mut session.watch()).map_err(failed)?, None);
    let keep = &mut |_: &[u8], record: &_| {
        found = Some((state.value(record)?, record.clone()));
        Ok(ControlFlow::Break(()))
    };
    state.each(&mut session.watch(), keep).map_err(failed)?;
    if found.is_none() && state.doubts.is_empty() {
        return Err(job::no_such_key(&session.context(source), &key, &escaped(&key), &state));
    }
    let mut uncertain = Uncertainties::new(terminal.messages.verbose);
    found
        .iter()
        .filter_map(|(_, record)| record.doubt)
        .for_each(|doubt| uncertain.add(&key, doubt));
    answer.exit = uncertain.exit(&state);
    // Warnings come first, because a value need not end with a line break.
    if found.is_none() {
        tell(&format!("UNCERTAIN  {} was not found, but may have existed\n", escaped(&key)));
        answer.next.extend(before_deletion(&session.context(source), &state));
    }
    if !terminal.messages.quiet || answer.exit != Exit::Ok {
        tell(&uncertain.text(&state));
    }
    let mut output = Output::stdout();
    if terminal.output.is_json() {
        answer.result = Some(Got {
            key: found.as_ref().map(|(_, record)| KeyLine::of(&key, record, &opened, &state)),
            value_base64: found.as_ref().map(|(value, _)| BASE64.encode(value)),
            as_of: AsOf::of(&opened, &state),
        });
    } else if let Some((value, _)) = &found {
        let _reported_by_finish = output.fill(|buffer| buffer.extend_from_slice(value));
    }
    Ok(output.finish())
}
