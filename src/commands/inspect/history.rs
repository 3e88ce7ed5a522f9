//! The history of a key or a prefix: a short row for each write, with its operation, key and value.

use raftlog_jobs::inspect::{EntryLine, Headlines, SnapshotLine};
use raftlog_jobs::words;
use raftlog_store::Store;
use raftlog_store::servers::decoders::{Wanted, Write, Written, readable};
use serde_json::Value;
use unicode_width::UnicodeWidthChar;

use crate::commands::inspect::payload_text::remove_empty;
use crate::commands::inspect::stream::{highlight, short_time};
use crate::terminal::style::Paint;
use crate::terminal::table::StreamingTable;

/// The width of a value in a pipe, and its smallest width on a terminal.
const VALUE_COLUMNS: [usize; 2] = [100, 20];
/// So many rows are held back, so that the columns can be made as wide as these rows need.
const HELD_MAX: usize = 200;
/// No terminal is wider.
const VALUE_CHARS_MAX: usize = 2_000;

struct Row {
    /// The cells before the value. The last is the key.
    cells: Vec<String>,
    value: String,
    /// The size of the whole value.
    size: Option<u64>,
}

pub struct History {
    /// `None` for a state without a log.
    requests: Option<Headlines>,
    /// The key or prefix.
    name: String,
    is_prefix: bool,
    with_group: bool,
    with_times: bool,
    table: StreamingTable,
    /// `None` once the heading is printed.
    held: Option<Vec<Row>>,
    paint: Paint,
    has_cut_value: bool,
    has_condition: bool,
}

impl History {
    /// `last_index` is that of the log.
    pub fn new(
        requests: Option<Headlines>,
        wanted: Wanted<'_>,
        (with_group, with_times, last_index): (bool, bool, u64),
        paint: Paint,
    ) -> History {
        let (name, is_prefix) = (wanted.text().to_owned(), matches!(wanted, Wanted::Prefix(_)));
        let headings = [
            with_group.then_some(("group", 8)),
            requests.as_ref().map(|_| (">index", last_index.to_string().len())),
            with_times.then_some(("appended at", 20)),
            Some(if requests.is_some() { ("op", 0) } else { (">size", 0) }),
            Some(("key", 0)),
            Some(("value", 0)),
        ];
        History {
            requests,
            name,
            is_prefix,
            with_group,
            with_times,
            table: StreamingTable::new(&headings.into_iter().flatten().collect::<Vec<_>>()),
            held: Some(Vec::new()),
            paint,
            has_cut_value: false,
            has_condition: false,
        }
    }

    /// For the keys of a state, which have a size in the place of an entry and an operation.
    pub fn of_state(wanted: Wanted<'_>, paint: Paint) -> History {
        History::new(None, wanted, (false, false, 0), paint)
    }

    /// The heading and the rows that were held back. Later rows are returned at once.
    pub fn release(&mut self) -> String {
        let Some(rows) = self.held.take() else { return String::new() };
        rows.iter().for_each(|row| drop(self.start_of(row)));
        let header = self.table.header(self.paint);
        rows.iter().fold(header, |text, row| text + &self.line(row))
    }

    /// One row for a key. For a prefix, one row for each key that the entry writes.
    pub fn rows(&mut self, line: &EntryLine, store: Option<&dyn Store>) -> String {
        let wanted =
            if self.is_prefix { Wanted::Prefix(&self.name) } else { Wanted::Key(&self.name) };
        let Some(requests) = &mut self.requests else { return String::new() };
        let (chunk, mut writes) = requests.writes_of_line(line, wanted, store);
        self.has_condition |= writes.iter().any(|write| write.is_conditional);
        let group = words::group(&line.group);
        let time = words::or_dash(line.appended_at.map(short_time));
        let start = [group, line.index.to_string(), time];
        if writes.is_empty() {
            let request = requests.of_line(line, store).unwrap_or_default().request;
            let (key, value) = (
                self.name.clone(),
                if self.is_prefix {
                    "(ends the session or lease of a key with this prefix)"
                } else {
                    "(ends the session or lease that held it)"
                },
            );
            return self.row(start, &request, &key, (value.to_owned(), None));
        }
        // The sort is stable, so the branches of a transaction keep their order.
        let is_prefix = self.is_prefix;
        if is_prefix {
            writes.sort_by_cached_key(|write| write.names.text());
        }
        let row = |writes: &[Write]| {
            let joined = |of: fn(&Write) -> String| {
                let mut parts: Vec<String> = writes.iter().map(of).collect();
                parts.retain(|part| !part.is_empty());
                parts.dedup();
                parts.join(" | ")
            };
            let mut operation = joined(|write| write.operation.clone());
            operation.extend(chunk.iter().map(|chunk| format!(" ({chunk})")));
            let size = match writes {
                [Write { value: Written::Bytes(bytes), .. }] => Some(bytes.len() as u64),
                _ => None,
            };
            let (key, value) = (joined(|it| it.names.text()), joined(|it| value_text(&it.value)));
            self.row(start.clone(), &operation, &key, (value, size))
        };
        writes.chunk_by(|a, b| !is_prefix || a.names == b.names).map(row).collect()
    }

    pub fn snapshot_row(&mut self, row: &SnapshotLine) -> String {
        let start = ["-".to_owned(), row.index.to_string(), "-".to_owned()];
        let value = match &row.data {
            Value::Null if let Some(digest) = &row.sha256 => (digest.clone(), None),
            Value::Null => (value_text(&Written::Size(row.size_bytes)), None),
            Value::String(text) if text.contains('\0') => {
                (format!("<{} bytes>", row.size_bytes), None)
            }
            Value::String(text) => (text.clone(), None),
            fields => (fields_text(fields), None),
        };
        let size = words::size(row.size_bytes);
        self.row(start, if self.requests.is_some() { row.kind } else { &size }, &row.key, value)
    }

    /// `size` is that of the whole value.
    fn row(
        &mut self,
        [group, index, time]: [String; 3],
        operation: &str,
        key: &str,
        (value, size): (String, Option<u64>),
    ) -> String {
        let safe = words::escaped_except_backslashes;
        let (group, time) = (self.with_group.then_some(group), self.with_times.then_some(time));
        let index = self.requests.as_ref().map(|_| index);
        let cells = [group, index, time, Some(safe(operation)), Some(safe(key))];
        let value = value.chars().take(VALUE_CHARS_MAX).collect();
        let row = Row { cells: cells.into_iter().flatten().collect(), value, size };
        let Some(held) = &mut self.held else { return self.line(&row) };
        held.push(row);
        if held.len() < HELD_MAX { String::new() } else { self.release() }
    }

    /// The line of `row` up to its value. This widens the columns as the row needs.
    fn start_of(&mut self, row: &Row) -> String {
        let line = self.table.row(&[&row.cells[..], &["|".to_owned()]].concat());
        line.strip_suffix("|\n").unwrap_or_default().to_owned()
    }

    fn line(&mut self, row: &Row) -> String {
        let (safe, start) = (words::escaped_except_backslashes, self.start_of(row));
        let [in_pipe, least] = VALUE_COLUMNS;
        let columns =
            self.paint.width.map_or(in_pipe, |it| self.table.last_column_width(it).max(least));
        let short = cut(&row.value, columns, row.size);
        self.has_cut_value |= short.is_some();
        let is_marked = self.paint.is_colored() && !self.name.is_empty();
        let key_at = row.cells.last().and_then(|key| start.rfind(key)).filter(|_| is_marked);
        let start = match key_at.map(|at| start.split_at(at)) {
            Some((left, key)) => left.to_owned() + &highlight(key, &[safe(&self.name)], self.paint),
            None => start,
        };
        format!("{}\n", (start + &short.unwrap_or_else(|| safe(&row.value))).trim_end())
    }

    /// What the rows do not show.
    pub fn notes(&self) -> String {
        let cut = match self.requests {
            Some(_) => {
                "note: long values are truncated; --payload readable shows entries in full\n"
            }
            None => "note: long values are truncated; --key or --json shows them in full\n",
        };
        let condition = "note: the log contains requests, not their results: a conditional write \
                         may have changed nothing\n";
        let notes = [(self.has_cut_value, cut), (self.has_condition, condition)];
        notes.into_iter().filter_map(|(is_due, note)| is_due.then_some(note)).collect()
    }
}

fn value_text(value: &Written) -> String {
    match value {
        Written::Nothing => String::new(),
        Written::Bytes(bytes) if bytes.is_empty() => "\"\"".to_owned(),
        // The beginning of a binary value, such as an object of Kubernetes, says nothing.
        Written::Bytes(bytes) if bytes.contains(&0) => readable::size_text(bytes),
        Written::Bytes(bytes) => readable::text_or_size(bytes),
        Written::Size(bytes) => format!("<{bytes} bytes, encrypted>"),
        Written::Fields(fields) => fields_text(fields),
    }
}

fn fields_text(fields: &Value) -> String {
    let mut fields = fields.clone();
    remove_empty(&mut fields);
    // These would fill the row before any field that says something.
    if let Value::Object(fields) = &mut fields {
        fields.retain(|_, value| *value != false && *value != 0);
    }
    fields.to_string()
}

/// The escaped beginning of `value` and its `size`, if the whole needs more than `columns`.
fn cut(value: &str, columns: usize, size: Option<u64>) -> Option<String> {
    let end = size.map_or("…".to_owned(), |bytes| format!("… ({})", words::size(bytes)));
    let (mut short, mut used) = (String::new(), 0);
    for letter in value.chars() {
        let shown = words::escaped_except_backslashes(letter.encode_utf8(&mut [0; 4]));
        used += shown.chars().map(|it| it.width().unwrap_or(0).max(1)).sum::<usize>();
        if used > columns {
            return Some(short + &end);
        }
        if used + end.chars().count() <= columns {
            short += &shown;
        }
    }
    None
}
