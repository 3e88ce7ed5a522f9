//! `get`: prints the value of one key.

use std::ffi::{OsStr, OsString};
use std::ops::ControlFlow;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use clap::Args;
use data_encoding::BASE64;

use crate::keys::{Content, Selection, State};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{LiveArgs, StoreArgs};
use crate::ui::keys::{MomentArgs, SpellingArgs, before_deletion, for_keys};
use crate::ui::opening::source_at;
use crate::ui::quote::quoted;
use crate::ui::report::keys::{AsOf, Got, KeyLine, Uncertainties, escaped};
use crate::ui::report::output::{Stopped, tell};
use crate::ui::report::{Exit, Output, Sources, words};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;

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

pub fn run(session: &Session, arguments: &Get) -> Result<Exit> {
    let mut written = Ok(());
    let exit = session.run("get", |answer| {
        answer.sources = Sources::One(source_at(&arguments.source));
        written = get(session, arguments, answer)?;
        Ok(())
    })?;
    Ok(session.exit_after(written, exit))
}

/// Returns whether the value could be written.
fn get(
    session: &Session,
    arguments: &Get,
    answer: &mut Answer<Got>,
) -> Result<Result<(), Stopped>> {
    let (source, key) = (&arguments.source, arguments.spelling.bytes(&arguments.key)?);
    let failed = |error| for_keys(session, source, error);
    let request = session.keys_request(&arguments.moment, Selection::Key(key.clone()))?;
    let opened = session.without_pipe(source)?.open_keys(source, request).map_err(failed)?;
    if let Content::Sizes(why) | Content::Kinds(why) = opened.reader.content {
        let sizes =
            Step::both("to list its contents", session.context(source).on_path("ls") + " -l");
        return Err(Failure::new(Kind::Unsupported, format!("{}: {why}", words::path(source)))
            .hints([sizes]));
    }
    let (state, mut found) = (opened.read(&mut session.watch()).map_err(failed)?, None);
    let keep = &mut |_: &[u8], record: &_| {
        found = Some((state.value(record)?, record.clone()));
        Ok(ControlFlow::Break(()))
    };
    state.each(&mut session.watch(), keep).map_err(failed)?;
    if found.is_none() && state.doubts.is_empty() {
        return Err(no_such_key(session, arguments, &key, &state));
    }
    let mut uncertain = Uncertainties::new(session.flags.messages.verbose);
    found
        .iter()
        .filter_map(|(_, record)| record.doubt)
        .for_each(|doubt| uncertain.add(&key, doubt));
    answer.exit = uncertain.exit(&state);
    // Warnings come first, because a value need not end with a line break.
    if found.is_none() {
        tell(&format!("UNCERTAIN  {} was not found, but may have existed\n", escaped(&key)));
        answer.next.steps(before_deletion(&session.context(source), &state));
    }
    if !session.flags.messages.quiet || answer.exit != Exit::Ok {
        tell(&uncertain.text(&state));
    }
    let mut output = Output::stdout();
    if session.flags.output.is_json() {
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

fn no_such_key(session: &Session, arguments: &Get, key: &[u8], state: &State<'_>) -> Box<Failure> {
    let (context, source) = (session.context(&arguments.source), words::path(&arguments.source));
    let message = format!("{source} has no key {} {}", escaped(key), state.moment());
    let history = str::from_utf8(key).ok().filter(|_| state.has_log()).map(|key| {
        let key = quoted(OsStr::from_bytes(key.as_bytes()));
        let search = format!("{} --entries --key={key}", context.on_path("inspect"));
        Step::both(
            "if the key was deleted, find the entry that deleted it, and pass its index to \
             --before",
            search,
        )
    });
    let mut failure = Failure::new(Kind::NotFound, message)
        .hints(history.or(before_deletion(&context, state)))
        .hints([Step::both("to list the keys", context.on_path("ls"))]);
    failure.seen.extend(state.unread_keys().map(|keys| format!("raftlog does not read {keys}")));
    failure.seen.extend(state.notes.iter().cloned());
    failure
}
