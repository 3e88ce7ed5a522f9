//! Prints the output of `dump`, `inspect --entries` and `inspect --records`: one line for each item,
//! as soon as it is read. An item is either a log entry or a record (a unit of storage in a file).

use std::io;
use std::ops::ControlFlow;
use std::path::Path;

use raftlog_jobs::advice::Locations;
use raftlog_jobs::advice::findings::affects_decision;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::inspect::{
    Checksum, EntryItem, EntryLine, Filter, Headlines, PayloadMode, RecordItem, RecordLine,
    SnapshotLine, Status, UtcTime, json_escaped,
};
use raftlog_jobs::session::{Source, SourceFile};
use raftlog_jobs::words::{self, shown_time};
use raftlog_model::{Code, EntryKind, Finding, Findings, Place, Severity};
use raftlog_store::Store;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::commands::inspect::entry_json::EntryJson;
use crate::commands::inspect::hard_states::HardStates;
use crate::commands::inspect::history::History;
use crate::commands::inspect::payload_table::PayloadTable;
use crate::commands::inspect::payload_text::payload_text;
use crate::terminal::envelope::{
    Advised, ErrorNote, Shown, ShownLine, SourceLine, Summary, SummaryLine, line,
};
use crate::terminal::escapes::push_escaped;
use crate::terminal::findings;
use crate::terminal::output::{Output, Pipe, Stopped, tell};
use crate::terminal::style::Paint;
use crate::terminal::table::StreamingTable;

pub(crate) const SHOWS_CONTENTS: &str =
    "note: this output shows stored data, which may contain secrets\n";

/// The output format of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// Aligned columns.
    Text,
    /// One JSON object per line.
    Jsonl,
    /// Comma-separated values under a header.
    Csv,
}

/// The kind of items in a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Items {
    /// Entries, with payloads shown in the given mode.
    Entries(PayloadMode),
    /// Records.
    Records,
}

/// Prints a stream of entries or records to stdout.
pub struct Stream {
    output: Output,
    writer: Writer,
    shown_count: u64,
    shows_contents: bool,
    found: Findings,
    /// Whether the terms of the entries are known.
    has_terms: bool,
    /// For the steps of the findings.
    locations: Locations,
}

enum Writer {
    Text(Text),
    History(Box<History>, Paint),
    Jsonl { requests: Option<Headlines>, has_hex: bool, entries: EntryJson },
    Csv { names: Vec<&'static str>, writer: Box<csv::Writer<Pipe>>, requests: Option<Headlines> },
}

/// An entry as a line of the stream.
#[derive(Serialize, JsonSchema)]
pub(crate) struct EntryWithRequest {
    #[serde(flatten)]
    entry: EntryLine,
    /// The request in the entry, such as `KVS set`. Null if it has none, and absent if raftlog cannot
    /// decode the requests of this log.
    #[schemars(default)]
    request: Option<String>,
    /// The keys that the request writes or deletes, separated by a comma and a space; null if it has none.
    #[schemars(default)]
    key: Option<String>,
    /// The same keys as a list.
    #[schemars(default)]
    keys: Vec<String>,
}

/// An entry as a line of the stream.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "{T}")]
pub(crate) struct MarkedEntry<T> {
    #[serde(flatten)]
    entry: T,
    /// Present if raftlog has not read the entry's term. `term` is then 0, and means nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    term_unknown: bool,
}

impl EntryWithRequest {
    /// The bytes of the `line` are kept only if they are shown, as `has_hex` says.
    fn of(
        line: &EntryLine,
        requests: &mut Headlines,
        has_hex: bool,
        store: Option<&dyn Store>,
    ) -> Self {
        let headline = requests.of_line(line, store).unwrap_or_default();
        let mut entry = line.clone();
        if !has_hex {
            (entry.payload.data_hex, entry.payload.extensions_hex) = (None, None);
        }
        let key = (!headline.keys.is_empty()).then(|| headline.keys.join(", "));
        let request = Some(headline.request).filter(|request| !request.is_empty());
        EntryWithRequest { entry, request, key, keys: headline.keys }
    }
}

/// How items are printed as text.
struct Text {
    columns: StreamingTable,
    /// Takes the place of `columns` for `dump` and `--payload auto`.
    payloads: Option<Box<PayloadTable>>,
    items: Items,
    with_group: bool,
    paint: Paint,
    /// Texts to highlight, escaped like the payloads in which they are found.
    highlighted: Vec<String>,
    /// For the column with each command's request.
    requests: Option<Headlines>,
    /// The columns before the request or the payload.
    of_entry: &'static [Column<EntryLine>],
}

impl Text {
    fn new(items: Items, with_group: bool, paint: Paint) -> Text {
        let mut text = Text {
            columns: StreamingTable::new(&headings(items, &ENTRY_COLUMNS, with_group)),
            payloads: None,
            items,
            with_group,
            paint,
            highlighted: Vec::new(),
            requests: None,
            of_entry: &ENTRY_COLUMNS,
        };
        // Only automatically decoded data is shortened to fit the line. Bytes that the user asked
        // for explicitly are printed in full.
        if items == Items::Entries(PayloadMode::Auto) {
            text.fit_to_terminal();
            text.payloads = Some(Box::new(PayloadTable::new(text.headings(), paint).fitted()));
        }
        text
    }

    fn headings(&self) -> Vec<(&'static str, usize)> {
        let mut headings = headings(self.items, self.of_entry, self.with_group);
        if self.requests.is_some() {
            let has_payload = self.items != Items::Entries(PayloadMode::None);
            headings.insert(headings.len() - usize::from(has_payload), ("request", 0));
        }
        headings
    }

    fn with_highlights(&self, data: String) -> String {
        // Shortening would cut through the escape sequences of a highlight.
        let may_be_shortened =
            self.items == Items::Entries(PayloadMode::Auto) && self.paint.width.is_some();
        if self.paint.is_colored() && !may_be_shortened {
            highlight(&data, &self.highlighted, self.paint)
        } else {
            data
        }
    }

    fn fit_to_terminal(&mut self) {
        if self.paint.width.is_some_and(|width| width < WIDE_COLUMNS) {
            self.of_entry = &NARROW_COLUMNS;
        }
    }
}

impl Stream {
    /// Creates a stream. The text form has a group column only if `with_group` is set.
    pub(crate) fn new(
        output: Output,
        form: Form,
        items: Items,
        with_group: bool,
        locations: &Locations,
        paint: Paint,
    ) -> Stream {
        let writer = match form {
            Form::Text => Writer::Text(Text::new(items, with_group, paint)),
            Form::Jsonl => Writer::Jsonl {
                requests: None,
                has_hex: items == Items::Entries(PayloadMode::Hex),
                entries: EntryJson::default(),
            },
            Form::Csv => {
                let writer = Box::new(csv::Writer::from_writer(output.pipe()));
                Writer::Csv { names: csv_names(items), writer, requests: None }
            }
        };
        Stream {
            output,
            writer,
            shows_contents: matches!(items, Items::Entries(mode) if mode.shows_contents()),
            shown_count: 0,
            found: Findings::default(),
            has_terms: true,
            locations: locations.clone(),
        }
    }

    /// For a log whose terms are unknown.
    pub(crate) fn mark_terms_as_unknown(&mut self) {
        self.has_terms = false;
    }

    /// Highlights the search terms of `filter`, if colour is enabled.
    pub(crate) fn highlight(&mut self, filter: &Filter) {
        if let Writer::Text(text) = &mut self.writer {
            let wanted = filter.text.iter().chain(&filter.key).filter(|text| !text.is_empty());
            // Decoded payloads are shown as JSON, which escapes some characters.
            let forms = wanted.flat_map(|text| [text.clone(), json_escaped(text)]);
            text.highlighted = forms.map(|text| words::escaped_except_backslashes(&text)).collect();
        }
    }

    /// Prints the `history` of a key instead of whole entries, which must come with their bytes.
    pub(crate) fn show_history(&mut self, history: History, paint: Paint) {
        self.writer = Writer::History(Box::new(history), paint);
    }

    /// Prints the rows that were held back. Returns `Break` when nothing more can be written.
    pub(crate) fn release(&mut self) -> ControlFlow<()> {
        match &mut self.writer {
            Writer::History(history, _) => self.output.write(&history.release()),
            Writer::Text(Text { payloads: Some(table), .. }) => self.output.write(&table.release()),
            _ => ControlFlow::Continue(()),
        }
    }

    /// What the printed rows leave out, and whether they may contain secrets.
    pub(crate) fn notes(&self) -> String {
        let mut notes = match &self.writer {
            Writer::History(history, _) => history.notes(),
            _ => String::new(),
        };
        if self.shown_count > 0 && self.shows_contents {
            notes += SHOWS_CONTENTS;
        }
        notes
    }

    /// Shows each entry's request. The entries must come with their bytes, or decoded.
    pub(crate) fn show_requests(&mut self, requests: Headlines) {
        if let Writer::Csv { requests: own, .. } | Writer::Jsonl { requests: own, .. } =
            &mut self.writer
        {
            *own = Some(requests);
        } else if let Writer::Text(text) = &mut self.writer {
            text.fit_to_terminal();
            text.requests = Some(requests);
            text.columns = StreamingTable::new(&text.headings());
        }
    }

    /// Prints what comes before the first item, and flushes it at once.
    ///
    /// # Errors
    /// When the background flusher cannot be started.
    pub(crate) fn begin(&mut self, source: &Source) -> io::Result<ControlFlow<()>> {
        self.output.flush_periodically()?;
        let flow = match &mut self.writer {
            // This table prints its headings with its first rows.
            Writer::Text(Text { payloads: Some(_), .. }) => ControlFlow::Continue(()),
            Writer::Text(text) => {
                if text.items == Items::Records {
                    let place_column = 0;
                    text.columns.widen(place_column, place_column_width(source));
                }
                self.output.write(&text.paint.folded(&text.columns.header(text.paint)))
            }
            Writer::History(..) => ControlFlow::Continue(()),
            Writer::Jsonl { .. } => {
                let first = SourceLine { source: source.clone() };
                self.output.fill(|buffer| line(&first, buffer))
            }
            Writer::Csv { names, writer, .. } => csv_row(writer, names),
        };
        Ok(if flow.is_break() { flow } else { self.output.flush() })
    }

    /// As [`Stream::begin`], with the `states` before the items, and without empty columns in text. CSV
    /// has no columns for the states, so they go to standard error, unless `is_quiet`.
    pub(crate) fn begin_with_states(
        &mut self,
        source: &Source,
        states: &HardStates,
        is_quiet: bool,
    ) -> io::Result<ControlFlow<()>> {
        if let Writer::Text(text @ Text { payloads: None, .. }) = &mut self.writer {
            text.payloads = Some(Box::new(PayloadTable::new(text.headings(), text.paint)));
        }
        match &self.writer {
            Writer::Text(Text { paint, .. }) | Writer::History(_, paint) => {
                let flow = self.output.write(&states.text(*paint));
                if states.is_without_entries { Ok(flow) } else { self.begin(source) }
            }
            Writer::Jsonl { .. } => {
                let _repeated_by_fill = self.begin(source)?;
                Ok(self.output.fill(|buffer| states.lines().for_each(|it| line(&it, buffer))))
            }
            Writer::Csv { .. } => {
                if !is_quiet {
                    tell(&states.text(Paint::PLAIN));
                }
                self.begin(source)
            }
        }
    }

    /// Prints those of `findings` that have not appeared between the items.
    pub(crate) fn remaining_findings(&mut self, findings: &Findings) -> ControlFlow<()> {
        let shown = self.found.clone();
        let is_new = |finding: &&Finding| {
            !shown.iter().any(|it| (it.code, &it.place) == (finding.code, &finding.place))
        };
        findings.iter().filter(is_new).try_for_each(|finding| self.finding(finding))
    }

    /// Prints an item for `--entries`. Returns `Break` when nothing more can be written.
    pub(crate) fn entry(&mut self, item: &EntryItem<'_>) -> ControlFlow<()> {
        self.entry_in(item, None)
    }

    /// As [`Stream::entry`]. The `store` has the other chunks of a request.
    pub(crate) fn entry_in(
        &mut self,
        item: &EntryItem<'_>,
        store: Option<&dyn Store>,
    ) -> ControlFlow<()> {
        let entry = match item {
            EntryItem::Finding(fault) => return self.finding(fault),
            EntryItem::Entry(entry) => *entry,
        };
        if !self.has_terms && !matches!(self.writer, Writer::History(..)) {
            return self.item(&MarkedEntry { entry, term_unknown: true }, |_, text| {
                let mut cells = entry_cells(entry, text, store);
                let term_column = usize::from(text.with_group) + 1;
                cells[term_column] = "?".to_owned();
                cells
            });
        }
        let (requests, has_hex) = match &mut self.writer {
            Writer::History(history, _) => {
                self.shown_count += 1;
                return self.output.write(&history.rows(entry, store));
            }
            Writer::Jsonl { requests: None, entries, .. } => {
                self.shown_count += 1;
                return self.output.fill(|buffer| entries.write(entry, buffer));
            }
            Writer::Jsonl { requests: Some(requests), has_hex, .. } => (requests, *has_hex),
            Writer::Csv { names, requests: Some(requests), .. } => {
                (requests, names.contains(&"data_hex"))
            }
            _ => return self.item(entry, |entry, text| entry_cells(entry, text, store)),
        };
        let line = EntryWithRequest::of(entry, requests, has_hex, store);
        self.item(&line, |line, text| entry_cells(&line.entry, text, store))
    }

    pub(crate) fn snapshot_row(&mut self, row: &SnapshotLine) -> ControlFlow<()> {
        if let Writer::History(history, _) = &mut self.writer {
            self.shown_count += 1;
            return self.output.write(&history.snapshot_row(row));
        }
        self.item(row, |row, text| {
            let (index, term, size) =
                (row.index.to_string(), row.term.to_string(), words::size(row.size_bytes));
            let value =
                row.sha256.clone().or_else(|| (!row.data.is_null()).then(|| row.data.to_string()));
            let data = format!("{} {}", row.key, value.unwrap_or_default());
            let data = words::escaped_except_backslashes(data.trim_end());
            let data = text.with_highlights(data);
            vec![index, term, row.kind.to_owned(), size, "-".to_owned(), "-".to_owned(), data]
        })
    }

    /// Prints an item for `--records`. Returns `Break` when nothing more can be written.
    pub(crate) fn record(&mut self, item: &RecordItem<'_>) -> ControlFlow<()> {
        match item {
            RecordItem::Finding(fault) => self.finding(fault),
            RecordItem::Record(record) => {
                self.item(*record, |record, text| cells(record, &RECORD_COLUMNS, text))
            }
        }
    }

    fn item<T: Serialize>(
        &mut self,
        item: &T,
        cells: impl FnOnce(&T, &mut Text) -> Vec<String>,
    ) -> ControlFlow<()> {
        self.shown_count += 1;
        match &mut self.writer {
            Writer::Text(text) => {
                let cells = cells(item, text);
                if let Some(table) = &mut text.payloads {
                    return self.output.write(&table.row(cells));
                }
                let row = text.columns.row(&cells);
                self.output.write(&if text.paint.width.is_some() {
                    text.paint.folded(&row)
                } else {
                    row
                })
            }
            // A history has only entries and the rows of snapshots.
            Writer::History(..) => ControlFlow::Continue(()),
            Writer::Jsonl { .. } => self.output.fill(|buffer| line(item, buffer)),
            Writer::Csv { names, writer, .. } => csv_row(writer, csv_fields(item, names)),
        }
    }

    /// Prints a finding between the items. CSV has no column for it, so it goes to standard error.
    pub(crate) fn finding(&mut self, finding: &Finding) -> ControlFlow<()> {
        self.found.push(finding.clone());
        self.release()?;
        // A note on an entry explains the rows between which it stands.
        let is_aside = finding.severity == Severity::Info
            && (matches!(finding.code, Code::STATE_MISMATCH | Code::STRAY_FILES)
                || finding.index.is_none() && !affects_decision(finding));
        match &self.writer {
            Writer::Text(Text { paint, .. }) | Writer::History(_, paint)
                if paint.is_brief && is_aside =>
            {
                ControlFlow::Continue(())
            }
            Writer::Text(Text { paint, .. }) | Writer::History(_, paint) => {
                self.output.write(&findings::lines_of(finding, &self.locations, *paint))
            }
            Writer::Jsonl { .. } => {
                let finding = Advised::new(
                    ShownLine { finding: Shown::of(finding, &self.locations) },
                    finding.advice.as_ref(),
                    &self.locations,
                );
                self.output.fill(|buffer| line(&finding, buffer))
            }
            Writer::Csv { .. } => {
                tell(&findings::lines_of(finding, &self.locations, Paint::PLAIN));
                ControlFlow::Continue(())
            }
        }
    }

    /// Flushes buffered output. Returns `Break` when nothing more can be written.
    pub(crate) fn flush(&mut self) -> ControlFlow<()> {
        self.output.flush()
    }

    /// Number of entries or records printed so far.
    pub(crate) fn shown_count(&self) -> u64 {
        self.shown_count
    }

    /// Findings so far.
    pub(crate) fn findings(&self) -> &Findings {
        &self.found
    }

    /// Ends the stream.
    ///
    /// # Errors
    /// When this or any earlier write failed.
    pub(crate) fn end(
        mut self,
        items: u64,
        summary: Summary,
        error: Option<ErrorNote>,
        exit: Exit,
    ) -> Result<(), Stopped> {
        if let Writer::Text(_) = self.writer {
            let _reported_by_finish = self.release();
        }
        if let Writer::Jsonl { .. } = self.writer {
            let last = SummaryLine { items, summary, error, exit: exit.into() };
            // If this write fails, `finish` reports it.
            let _flow = self.output.fill(|buffer| line(&last, buffer));
        }
        self.output.finish()
    }
}

/// A column of text: its heading, its initial width, and a function that formats an item's cell.
/// A `>` before the heading aligns the column to the right.
type Column<T> = (&'static str, usize, fn(&T, Paint) -> String);

const ENTRY_COLUMNS: [Column<EntryLine>; 7] = [
    ("group", 8, |entry, _| words::group(&entry.group)),
    (">index", 7, |entry, _| entry.index.to_string()),
    (">term", 4, |entry, _| entry.term.to_string()),
    ("kind", 13, |entry, _| match entry.kind_code {
        Some(code) if entry.kind == EntryKind::Unknown => format!("unknown({code})"),
        _ => entry.kind.as_str().to_owned(),
    }),
    (">size", 9, |entry, _| words::size(entry.size_bytes)),
    ("appended at", 24, |entry, _| {
        words::or_dash(entry.appended_at.map(|time| shown_time(&time.to_string())))
    }),
    (">ext", 3, |entry, _| entry.extensions_bytes.to_string()),
];

/// In a terminal with fewer columns, the request would often not fit beside [`ENTRY_COLUMNS`].
const WIDE_COLUMNS: usize = 110;

const NARROW_COLUMNS: [Column<EntryLine>; 6] = [
    ENTRY_COLUMNS[0],
    (">index", 5, ENTRY_COLUMNS[1].2),
    ENTRY_COLUMNS[2],
    ("kind", 7, ENTRY_COLUMNS[3].2),
    (">size", 7, ENTRY_COLUMNS[4].2),
    ("appended at", 20, |entry, _| words::or_dash(entry.appended_at.map(short_time))),
];

const RECORD_COLUMNS: [Column<RecordLine>; 7] = [
    // Wide enough for a short name, an offset and a length.
    ("place", 32, |record, _| words::place(&record.place)),
    ("record", 17, |record, _| words::escaped(&record.record_kind)),
    ("group", 8, |record, _| words::or_dash(record.group.as_ref().map(words::group))),
    ("indexes", 13, |record, _| match (record.first_index, record.last_index) {
        (None, None) => "-".to_owned(),
        (first, last) => words::index_span(first, last),
    }),
    (">entries", 7, |record, _| words::grouped(record.entries)),
    ("checksum", 8, |record, _| match record.checksum {
        Checksum::Bad => "BAD".to_owned(),
        checksum => checksum.as_str().to_owned(),
    }),
    ("status", 0, |record, paint| {
        let word = record.status.as_str();
        let status = match record.status {
            Status::Live => word.to_owned(),
            Status::Damaged => paint.bad(word),
            _ => paint.warning(word),
        };
        status + &state_words(record)
    }),
];

/// The headings of the text form with their widths. Payloads come last.
fn headings(
    items: Items,
    of_entry: &[Column<EntryLine>],
    with_group: bool,
) -> Vec<(&'static str, usize)> {
    fn of<T>(columns: &[Column<T>]) -> Vec<(&'static str, usize)> {
        columns.iter().map(|(heading, width, _)| (*heading, *width)).collect()
    }
    let mut headings = match items {
        Items::Entries(_) => of(of_entry),
        Items::Records => of(&RECORD_COLUMNS),
    };
    headings.retain(|(heading, _)| with_group || *heading != "group");
    match items {
        Items::Entries(PayloadMode::None) | Items::Records => {}
        Items::Entries(PayloadMode::Digest) => headings.push(("sha256", 0)),
        Items::Entries(_) => headings.push(("data", 0)),
    }
    headings
}

fn cells<T>(item: &T, columns: &[Column<T>], text: &Text) -> Vec<String> {
    let shown = columns.iter().filter(|(heading, ..)| text.with_group || *heading != "group");
    shown.map(|(_, _, cell)| cell(item, text.paint)).collect()
}

/// A width for the column `place` that fits nearly every record: the width needed by a record of
/// 64 KiB at the end of a file.
fn place_column_width(source: &Source) -> usize {
    let of_file = |file: &SourceFile| {
        let (file, offset_bytes) = (Path::new(&file.path).into(), file.size_bytes);
        words::place(&Place { file, offset_bytes, len_bytes: 65_536 }).chars().count()
    };
    source.files.iter().map(of_file).max().unwrap_or(0)
}

fn entry_cells(entry: &EntryLine, text: &mut Text, store: Option<&dyn Store>) -> Vec<String> {
    let mut cells = cells(entry, text.of_entry, text);
    let headline = text.requests.as_mut().map(|requests| requests.of_line(entry, store));
    cells.extend(headline.map(|it| words::escaped(&it.unwrap_or_default().to_string())));
    if let Items::Entries(payload) = text.items
        && payload != PayloadMode::None
    {
        cells.push(text.with_highlights(payload_text(&entry.payload, payload)));
    }
    cells
}

/// Highlights every occurrence of `texts` in `data`.
pub(super) fn highlight(data: &str, texts: &[String], paint: Paint) -> String {
    let mut shown = String::with_capacity(data.len());
    let mut rest = data;
    let first_in = |rest: &str| {
        let found = texts.iter().filter_map(|text| Some((rest.find(text.as_str())?, text.len())));
        // If several texts begin at the same offset, highlight the longest.
        found.min_by_key(|(at, len)| (*at, std::cmp::Reverse(*len)))
    };
    while let Some((at, len)) = first_in(rest) {
        let (before, from) = rest.split_at(at);
        let (text, after) = from.split_at(len);
        shown.push_str(before);
        shown.push_str(&paint.found(text));
        rest = after;
    }
    shown + rest
}

/// A time without the fraction of its second.
pub(crate) fn short_time(time: UtcTime) -> String {
    let time = shown_time(&time.to_string());
    time.split_once('.').map(|(seconds, _)| format!("{seconds}Z")).unwrap_or(time)
}

/// Term, vote and commit index of a record, which are printed after its status.
fn state_words(record: &RecordLine) -> String {
    let Some(term) = record.term else { return String::new() };
    let Some(commit) = record.commit else { return format!("   term {term}") };
    // Only etcd records have votes, and etcd shows ids in hexadecimal.
    match record.vote.as_ref().and_then(|vote| vote.parse::<u64>().ok()) {
        Some(vote) => format!("   term {term}, vote {vote:x}, commit {commit}"),
        None => format!("   term {term}, no vote, commit {commit}"),
    }
}

/// The CSV column names, which match the JSON field names.
fn csv_names(items: Items) -> Vec<&'static str> {
    let header = match items {
        Items::Records => {
            "file,offset_bytes,len_bytes,record_kind,group,first_index,last_index,entries,checksum,\
             status,term,vote,commit"
        }
        Items::Entries(_) => "group,index,term,kind,size_bytes,appended_at,extensions_bytes",
    };
    let payload = match items {
        Items::Records | Items::Entries(PayloadMode::None) => "",
        Items::Entries(PayloadMode::Digest) => "sha256",
        Items::Entries(PayloadMode::Hex) => "data_hex,extensions_hex",
        Items::Entries(PayloadMode::Base64) => "data_b64,extensions_b64",
        Items::Entries(PayloadMode::Utf8 | PayloadMode::Auto) => "data,data_b64",
        Items::Entries(PayloadMode::Readable) => "data",
    };
    let request = if items == Items::Records { "" } else { "request,key" };
    [header, payload, request].into_iter().flat_map(|names| names.split_terminator(',')).collect()
}

/// Returns the named fields of `item` as text. Names are also looked up in its `place` field.
fn csv_fields(item: &impl Serialize, names: &[&str]) -> Vec<String> {
    let json = serde_json::to_value(item).unwrap_or_default();
    let field = |name: &&str| match json.get(name).or_else(|| json["place"].get(name)) {
        None | Some(Value::Null) => String::new(),
        Some(_) if *name == "term" && json["term_unknown"] == true => String::new(),
        // Base64 must stay decodable, and without brackets a formula can call nothing.
        Some(Value::String(text)) if name.ends_with("_b64") => text.clone(),
        Some(Value::String(text)) => as_plain_text(text),
        Some(Value::Number(number)) => number.to_string(),
        Some(value) => as_plain_text(&value.to_string()),
    };
    names.iter().map(field).collect()
}

/// A cell that no spreadsheet takes for a formula, and no terminal for a command.
pub(crate) fn as_plain_text(text: &str) -> String {
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@']) || text.starts_with('\t');
    let mut cell = String::from(if is_formula { "'" } else { "" });
    // These escapes keep a cell with JSON valid.
    text.chars().for_each(|letter| push_escaped(&mut cell, letter));
    cell
}

fn csv_row<T: AsRef<[u8]>>(
    writer: &mut csv::Writer<Pipe>,
    fields: impl IntoIterator<Item = T>,
) -> ControlFlow<()> {
    // `Output::finish` reports why the pipe failed.
    match writer.write_record(fields).and_then(|()| writer.flush().map_err(csv::Error::from)) {
        Ok(()) => ControlFlow::Continue(()),
        Err(_) => ControlFlow::Break(()),
    }
}
