//! `ls`: lists the keys in a server's state.

use std::ffi::OsString;
use std::io::{IsTerminal, Write, stdout};
use std::ops::ControlFlow;
use std::path::PathBuf;

use clap::Args;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::keys::{Content, KeySources, Record, Selection, State};
use raftlog_jobs::operations::keys as job;
use raftlog_jobs::operations::keys::for_keys;
use raftlog_jobs::session::opening::source_at;
use raftlog_jobs::session::{Answer, Session, Sources};
use raftlog_jobs::words;
use raftlog_model::Verb;
use serde_json::Value;

use crate::commands::inspect::stream::as_plain_text;
use crate::line::flags::{LiveArgs, OutputFormat, StoreArgs};
use crate::line::key_flags::{MomentArgs, SpellingArgs};
use crate::terminal::Terminal;
use crate::terminal::envelope::{document, line};
use crate::terminal::escapes::escaped_json;
use crate::terminal::keys::{AsOf, KeyLine, Uncertainties, escaped, last_change, push_escaped};
use crate::terminal::output::{Output, tell};

#[derive(Debug, Args)]
pub struct Ls {
    /// A data directory, a backup, or a server's own snapshot, store file or snapshot directory
    pub source: PathBuf,
    /// Only the keys that begin with this prefix
    pub prefix: Option<OsString>,
    /// Also print the size of each value in bytes, and the revision or index of its last change
    #[arg(short, long)]
    pub long: bool,
    #[command(flatten)]
    pub moment: MomentArgs,
    #[command(flatten)]
    pub spelling: SpellingArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Names,
    Long,
    Json,
    Jsonl,
    Csv,
}

const CSV_HEADER: &str = "key,size_bytes,changed,entry,flags,held_by,records,uncertain\n";

pub fn run(session: &Session, terminal: &Terminal, arguments: &Ls) -> Result<Exit> {
    terminal.output.refuse_foreign(Verb::Ls)?;
    let prefix = &arguments.spelling.bytes(&arguments.prefix.clone().unwrap_or_default())?;
    let failed = |error| for_keys(session, &arguments.source, error);
    let selection = Selection::Prefix(prefix.clone());
    let request = arguments.moment.request(selection, session, terminal)?;
    let opened = job::open(session, &arguments.source, request)?;
    let mut state = opened.read(&mut session.watch()).map_err(failed)?;
    let form = match terminal.output.format {
        _ if terminal.output.is_json() => Form::Json,
        Some(OutputFormat::Jsonl) => Form::Jsonl,
        Some(OutputFormat::Csv) => Form::Csv,
        _ if arguments.long || matches!(opened.reader.content, Content::Kinds(_)) => Form::Long,
        _ => Form::Names,
    };
    let (mut output, mut count) = (Output::stdout(), 0);
    let mut uncertain = Uncertainties::new(terminal.messages.verbose);
    let _reported_by_finish = output.write(&heading(form, &opened));
    // A bar would be drawn between the keys.
    let mut watch = terminal.watch_with(crate::terminal::progress::Mode::Never);
    let listed = state.each(&mut watch, &mut |key, record| {
        record.doubt.into_iter().for_each(|doubt| uncertain.add(key, doubt));
        count += 1;
        let row = Row { key, record, opened: &opened, state: &state, is_first: count == 1 };
        Ok(match output.fill(|buffer| row.push(form, buffer)) {
            // The exit code depends on the later keys too.
            ControlFlow::Break(()) if !state.may_have_doubts() => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        })
    });
    listed.map_err(failed)?;
    let unread = (count == 0).then(|| state.unread_keys()).flatten();
    state.notes.extend(unread.map(|keys| format!("raftlog does not read {keys}")));
    let exit = uncertain.exit(&state);
    if form == Form::Json {
        let mut answer = Answer::new(Sources::One(source_at(&arguments.source)));
        (answer.result, answer.exit) = (Some(AsOf::of(&opened, &state)), exit);
        let _reported_by_finish =
            output.write(&rest_of_document(&document(&terminal.envelope(session, &answer)))?);
    }
    let written = output.finish();
    let messages = terminal.messages;
    if messages.verbose || (count == 0 && !messages.quiet && form != Form::Json) {
        let below = if prefix.is_empty() {
            String::new()
        } else {
            format!(" that begin with {}", escaped(prefix))
        };
        tell(&format!("{}{below} {}\n", words::count(count, "key", "keys"), state.moment()));
    }
    if !messages.quiet || exit != Exit::Ok {
        tell(&uncertain.text(&state));
    }
    terminal.print_duration();
    Ok(terminal.exit_after(written, exit))
}

fn heading(form: Form, opened: &KeySources) -> String {
    let (number, name) = match opened.reader.content {
        Content::Kinds(_) => ("records", "kind"),
        _ => (opened.reader.change_unit.unwrap_or("entry"), "key"),
    };
    match form {
        Form::Long if stdout().is_terminal() => format!("{:>9}  {number:>9}  {name}\n", "bytes"),
        Form::Json => "{\"result\": {\"keys\": [\n".to_owned(),
        Form::Csv => CSV_HEADER.to_owned(),
        _ => String::new(),
    }
}

/// What follows the keys in `envelope`. They come first, because the rest is known only after the last of them.
fn rest_of_document(envelope: &str) -> Result<String> {
    let parsed = serde_json::from_str::<serde_json::Map<String, Value>>(envelope);
    let mut outer = parsed.map_err(|error| Failure::new(Kind::Internal, "no JSON").cause(error))?;
    let result = outer.remove("result").unwrap_or_default();
    let [result, outer] =
        [result, outer.into()].map(|it| escaped_json(it.to_string()).replacen('{', "", 1));
    Ok(format!("],\n{result},\n{outer}\n"))
}

struct Row<'r> {
    key: &'r [u8],
    record: &'r Record,
    opened: &'r KeySources,
    state: &'r State<'r>,
    is_first: bool,
}

impl Row<'_> {
    fn push(&self, form: Form, buffer: &mut Vec<u8>) {
        let Row { key, record, opened, state, is_first } = *self;
        match form {
            Form::Names => push_escaped(buffer, key),
            Form::Long => {
                let number = match opened.reader.content {
                    Content::Kinds(_) => Some(record.count),
                    _ if opened.reader.change_unit.is_none() => record.entry.map(|it| it.0),
                    _ => last_change(record),
                };
                let number = number.map_or("-".to_owned(), |it| it.to_string());
                let _never_fails = write!(buffer, "{:>9}  {number:>9}  ", record.size_bytes);
                push_escaped(buffer, key);
            }
            Form::Json | Form::Jsonl => {
                buffer.extend((form == Form::Json).then_some(if is_first { b' ' } else { b',' }));
                return line(&KeyLine::of(key, record, opened, state), buffer);
            }
            Form::Csv => {
                let row = KeyLine::of(key, record, opened, state);
                let number = |it: Option<u64>| it.map(|it| it.to_string()).unwrap_or_default();
                let cells = [
                    as_plain_text(&escaped(key)),
                    row.size_bytes.to_string(),
                    number(row.changed),
                    number(row.entry.map(|it| it.0)),
                    number(row.flags),
                    row.held_by.unwrap_or_default().to_owned(),
                    number(row.records),
                    row.uncertain.map(|it| it.cause).unwrap_or_default().to_owned(),
                ];
                let mut writer = csv::WriterBuilder::new().buffer_capacity(256).from_writer(buffer);
                let _never_fails = writer.write_record(cells);
                return;
            }
        }
        buffer.push(b'\n');
    }
}
