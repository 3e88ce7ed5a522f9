//! `ls`: lists the keys in a server's state.

use std::ffi::OsString;
use std::io::{IsTerminal, Write, stdout};
use std::ops::ControlFlow;
use std::path::PathBuf;

use clap::Args;
use serde_json::Value;

use crate::keys::{Content, KeySources, Record, Selection, State};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{LiveArgs, OutputFormat, StoreArgs};
use crate::ui::keys::{MomentArgs, SpellingArgs, for_keys};
use crate::ui::opening::source_at;
use crate::ui::report::escapes::escaped_json;
use crate::ui::report::keys::{AsOf, KeyLine, Uncertainties, escaped, last_change, push_escaped};
use crate::ui::report::output::tell;
use crate::ui::report::stream::as_plain_text;
use crate::ui::report::{Exit, Output, Sources, document, line, words};
use crate::ui::session::{Answer, Session};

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

pub fn run(session: &Session, arguments: &Ls) -> Result<Exit> {
    session.flags.output.refuse_foreign("ls")?;
    let prefix = &arguments.spelling.bytes(&arguments.prefix.clone().unwrap_or_default())?;
    let failed = |error| for_keys(session, &arguments.source, error);
    let selection = Selection::Prefix(prefix.clone());
    let request = session.keys_request(&arguments.moment, selection)?;
    let opened = session
        .without_pipe(&arguments.source)?
        .open_keys(&arguments.source, request)
        .map_err(failed)?;
    let mut state = opened.read(&mut session.watch()).map_err(failed)?;
    let form = match session.flags.output.format {
        _ if session.flags.output.is_json() => Form::Json,
        Some(OutputFormat::Jsonl) => Form::Jsonl,
        Some(OutputFormat::Csv) => Form::Csv,
        _ if arguments.long || matches!(opened.reader.content, Content::Kinds(_)) => Form::Long,
        _ => Form::Names,
    };
    let (mut output, mut count) = (Output::stdout(), 0);
    let mut uncertain = Uncertainties::new(session.flags.messages.verbose);
    let _reported_by_finish = output.write(&heading(form, &opened));
    // A bar would be drawn between the keys.
    let mut watch = session.watch_with(crate::ui::report::progress::Mode::Never);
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
            output.write(&rest_of_document(&document(&session.envelope("ls", &answer)))?);
    }
    let written = output.finish();
    let messages = session.flags.messages;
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
    session.print_duration();
    Ok(session.exit_after(written, exit))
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
