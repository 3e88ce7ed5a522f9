//! A table of entries without empty columns. For `--payload auto`, it leaves as much of each line as
//! possible to the payload.
//!
//! The first rows are held back, because they show which columns are empty, how wide the others must
//! be, and whether there is only one entry.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use crate::terminal::style::Paint;
use crate::terminal::table::StreamingTable;

const HELD_ROWS_MAX: usize = 100;
const HELD_BYTES_MAX: usize = 1 << 20;
/// A payload that would have fewer columns beside the other cells gets a line of its own.
const PAYLOAD_WIDTH_MIN: usize = 16;
const INDENT: &str = "  ";

pub(super) struct PayloadTable {
    /// The columns before the payload.
    columns: Vec<Column>,
    /// The heading of the payload, or of another last column with text of any length.
    last: Option<&'static str>,
    is_fitted: bool,
    /// `None` until the headings are printed.
    table: Option<StreamingTable>,
    held: Vec<Row>,
    paint: Paint,
}

struct Column {
    heading: &'static str,
    width_min: usize,
    /// The width of its widest cell that is not empty. `None` while the column is left out.
    width: Option<usize>,
}

struct Row {
    cells: Vec<String>,
    payload: String,
}

impl Column {
    fn is_empty(&self, cell: &str) -> bool {
        matches!((self.heading, cell), ("appended at", "-") | (">ext", "-" | "0"))
    }
}

impl PayloadTable {
    /// `headings` have their least widths, which is 0 for a last column with text of any length.
    pub(super) fn new(mut headings: Vec<(&'static str, usize)>, paint: Paint) -> PayloadTable {
        let last = headings.pop_if(|(_, width)| *width == 0).map(|(heading, _)| heading);
        let column = |(heading, width_min)| Column { heading, width_min, width: None };
        let columns = headings.into_iter().map(column).collect();
        PayloadTable { columns, last, is_fitted: false, table: None, held: Vec::new(), paint }
    }

    /// With the narrowest columns, and payloads that are shortened to the width of a terminal.
    pub(super) fn fitted(mut self) -> PayloadTable {
        self.columns.iter_mut().for_each(|column| column.width_min = 0);
        PayloadTable { is_fitted: true, ..self }
    }

    /// Adds a row. Returns the lines that can be printed now.
    pub(super) fn row(&mut self, mut cells: Vec<String>) -> String {
        let payload = cells.pop_if(|_| self.last.is_some()).unwrap_or_default();
        let mut has_new_column = false;
        for (column, cell) in self.columns.iter_mut().zip(&cells) {
            if !column.is_empty(cell) {
                has_new_column |= column.width.is_none();
                column.width = column.width.max(Some(cell.width().max(column.width_min)));
            }
        }
        let row = Row { cells, payload };
        if self.table.is_some() {
            let headings = if has_new_column { self.headings() } else { String::new() };
            return headings + &self.lines(row, Length::OneLine);
        }
        self.held.push(row);
        let held_bytes: usize = self.held.iter().map(|row| row.payload.len()).sum();
        let is_full = self.held.len() >= HELD_ROWS_MAX || held_bytes >= HELD_BYTES_MAX;
        // Only a second row shows that the first is not the only one.
        if is_full && self.held.len() > 1 { self.release() } else { String::new() }
    }

    /// The lines of the rows that were held back.
    pub(super) fn release(&mut self) -> String {
        if self.held.is_empty() {
            return String::new();
        }
        let length = if self.held.len() == 1 { Length::Whole } else { Length::OneLine };
        let mut text = self.headings();
        for row in std::mem::take(&mut self.held) {
            text += &self.lines(row, length);
        }
        text
    }

    /// Begins a table with the columns that are not empty so far.
    fn headings(&mut self) -> String {
        let shown = self.columns.iter().filter_map(|column| Some((column.heading, column.width?)));
        let headings = Vec::from_iter(shown.chain(self.last.map(|heading| (heading, 0))));
        self.paint.folded(&self.table.insert(StreamingTable::new(&headings)).header(self.paint))
    }

    fn lines(&mut self, row: Row, length: Length) -> String {
        let Some(table) = &mut self.table else { return String::new() };
        let mut cells = Vec::new();
        for (column, cell) in self.columns.iter().zip(row.cells) {
            if let Some(width) = column.width {
                table.widen(cells.len(), width);
                cells.push(cell);
            }
        }
        let mut payload = row.payload;
        if !self.is_fitted {
            cells.extend(self.last.map(|_| payload));
            let line = table.row(&cells);
            return if self.paint.width.is_some() { self.paint.folded(&line) } else { line };
        }
        if let Some(line_width) = self.paint.width
            && payload.width() > table.last_column_width(line_width)
        {
            let width = table.last_column_width(line_width);
            if length == Length::Whole {
                // The terminal breaks this line, so that a copy of the payload has no added spaces.
                return format!("{}{INDENT}{payload}\n", table.row(&cells));
            }
            if width < PAYLOAD_WIDTH_MIN {
                let payload = shortened(&payload, line_width.saturating_sub(INDENT.len()));
                return format!("{}{INDENT}{payload}\n", table.row(&cells));
            }
            payload = shortened(&payload, width);
        }
        cells.push(payload);
        table.row(&cells)
    }
}

/// How much of a payload a terminal shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Length {
    Whole,
    OneLine,
}

/// `text` in at most `width` columns of a terminal.
fn shortened(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }
    let mut used = "…".width();
    let fits = |letter: &char| {
        used += letter.width().unwrap_or(0);
        used <= width
    };
    text.chars().take_while(fits).chain(['…']).collect()
}
