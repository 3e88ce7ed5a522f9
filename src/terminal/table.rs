//! Lays out tables, as aligned columns for a terminal or as HTML.
//!
//! A heading that begins with `>` marks a right-aligned column of numbers. Cells must not contain
//! control characters. A heading of a [`Grid`] may have several lines.

use comfy_table::{CellAlignment, Table, presets};
use unicode_width::UnicodeWidthStr;

use crate::terminal::html;
use crate::terminal::style::Paint;
use crate::terminal::wrapping::wrap;

/// Number of spaces between the columns of [`StreamingTable`] and of a compact [`Grid`].
const GAP: usize = 2;
/// Number of spaces between the columns of other tables.
const WIDE_GAP: u16 = 3;

/// A table whose rows are printed one by one. A column grows when a row needs more room, and never
/// shrinks.
pub struct StreamingTable {
    columns: Vec<Column>,
}

struct Column {
    title: &'static str,
    is_number: bool,
    width: usize,
}

impl StreamingTable {
    /// Creates a table from pairs of heading and initial column width.
    pub fn new(headings: &[(&'static str, usize)]) -> StreamingTable {
        let column = |(heading, width): &(&'static str, usize)| {
            let html::Column { title, is_number } = parse_heading(heading);
            Column { title, is_number, width: (*width).max(title.width()) }
        };
        StreamingTable { columns: headings.iter().map(column).collect() }
    }

    pub fn widen(&mut self, at: usize, width: usize) {
        if let Some(column) = self.columns.get_mut(at) {
            column.width = column.width.max(width);
        }
    }

    pub fn header(&mut self, paint: Paint) -> String {
        let titles = self.columns.iter().map(|column| column.title.to_owned());
        let titles: Vec<String> = titles.collect();
        format!("{}\n", paint.faint(self.row(&titles).trim_end()))
    }

    pub fn row(&mut self, cells: &[String]) -> String {
        let last = self.columns.len().saturating_sub(1);
        let filled = |(at, (column, cell)): (usize, (&mut Column, &String))| {
            // Long text in the last column must not widen later lines.
            if at < last || column.is_number {
                column.width = column.width.max(cell.width());
            }
            // Pad by hand: `format!` limits widths to 65,535, and cells from files can be longer.
            let blanks = " ".repeat(column.width.saturating_sub(cell.width()));
            if column.is_number { blanks + cell } else { cell.clone() + &blanks }
        };
        let cells = self.columns.iter_mut().zip(cells).enumerate().map(filled);
        let line = cells.collect::<Vec<_>>().join(&" ".repeat(GAP));
        format!("{}\n", line.trim_end())
    }

    /// How wide the last column can be in a terminal that is `width` characters wide.
    pub fn last_column_width(&self, width: usize) -> usize {
        let before = self.columns.iter().take(self.columns.len().saturating_sub(1));
        width.saturating_sub(before.map(|column| column.width + GAP).sum())
    }
}

fn parse_heading(heading: &'static str) -> html::Column {
    match heading.strip_prefix('>') {
        Some(title) => html::Column { title, is_number: true },
        None => html::Column { title: heading, is_number: false },
    }
}

/// A table that is printed as a whole, so that each column is as wide as its widest cell.
pub struct Grid {
    headings: Vec<&'static str>,
    rows: Vec<Vec<String>>,
    /// Row and column of the cells that a page highlights.
    marks: Vec<(usize, usize)>,
    gap: u16,
}

impl Grid {
    /// Creates an empty table. Columns whose headings begin with `>` contain numbers.
    pub fn new(headings: &[&'static str]) -> Grid {
        Grid { headings: headings.to_vec(), rows: Vec::new(), marks: Vec::new(), gap: WIDE_GAP }
    }

    /// The same table with narrower gaps, for tables with many columns.
    pub fn compact(self) -> Grid {
        Grid { gap: WIDE_GAP - 1, ..self }
    }

    pub fn row(&mut self, cells: impl Into<Vec<String>>) {
        self.rows.push(cells.into());
    }

    /// Marks a cell of the last row as bad news.
    pub fn mark(&mut self, column: usize) {
        self.marks.push((self.rows.len().saturating_sub(1), column));
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The table as HTML, or an empty string if there are no rows.
    pub fn html(&self) -> String {
        let columns: Vec<_> = self.headings.iter().map(|heading| parse_heading(heading)).collect();
        if self.is_empty() {
            String::new()
        } else {
            html::marked_table(&columns, &self.rows, &self.marks)
        }
    }

    /// The table as lines that begin with `indent`. If the table is wider than the terminal, it
    /// becomes a list with one line for each cell.
    pub fn render(&self, paint: Paint, indent: &str) -> String {
        // comfy-table counts columns in 16 bits, and a cell from a file can be longer.
        if self.rows.iter().flatten().any(|cell| cell.len() > usize::from(u16::MAX / 64)) {
            return self.list(paint, indent);
        }
        let mut table = Table::new();
        table.load_style(presets::NOTHING);
        table.set_header(self.headings.iter().map(|heading| parse_heading(heading).title));
        table.add_rows(&self.rows);
        for (column, heading) in table.column_iter_mut().zip(&self.headings) {
            column.set_padding((0, self.gap));
            if parse_heading(heading).is_number {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        let lines: Vec<String> = table.lines().map(|line| line.trim_end().to_owned()).collect();
        let widest = lines.iter().map(|line| line.width()).max().unwrap_or(0);
        if paint.width.is_some_and(|width| indent.len() + widest > width) {
            return self.list(paint, indent);
        }
        let heading_lines = self.headings.iter().map(|it| it.lines().count()).fold(1, usize::max);
        let line = |(at, line): (usize, String)| match at < heading_lines {
            true => format!("{indent}{}\n", paint.faint(line)),
            false => format!("{indent}{line}\n"),
        };
        lines.into_iter().enumerate().map(line).collect()
    }

    /// The table as a list: each cell on its own line, after its heading.
    fn list(&self, paint: Paint, indent: &str) -> String {
        let title = |heading: &&'static str| parse_heading(heading).title.replace('\n', " ");
        let titles: Vec<String> = self.headings.iter().map(title).collect();
        let widest = titles.iter().map(|title| title.len()).max().unwrap_or(0);
        let row = |row: &Vec<String>| -> String {
            let cell = |(title, cell): (&String, &String)| {
                format!("{indent}{}  {cell}\n", paint.faint(format!("{title:<widest$}")))
            };
            titles.iter().zip(row).map(cell).collect()
        };
        self.rows.iter().map(row).collect::<Vec<_>>().join("\n")
    }
}

/// An indented line with a label and its value, for the details below the headline of a result.
pub fn detail(label: &str, value: &str) -> String {
    format!("  {label:<9}  {value}\n")
}

/// A label and its value, which can have several lines. On a terminal, the value is wrapped with a
/// hanging indent.
pub fn labelled(paint: Paint, label: &str, label_width: usize, value: &str) -> String {
    let value_width = paint.width.map(|width| width.saturating_sub(label_width + GAP).max(20));
    let mut text = String::new();
    let mut label = paint.strong(format!("{label:<label_width$}"));
    for line in value.split('\n').flat_map(|line| wrap_parts(line, value_width)) {
        text.push_str(&format!("{label}  {line}\n"));
        label = " ".repeat(label_width);
    }
    text
}

/// Wraps a text whose parts are separated by three spaces. A part that fits on a line is not split.
fn wrap_parts(text: &str, width: Option<usize>) -> Vec<String> {
    const BETWEEN: &str = "   ";
    let Some(columns) = width else { return vec![text.to_owned()] };
    let mut lines: Vec<String> = Vec::new();
    for part in text.split(BETWEEN) {
        match lines.last_mut() {
            Some(line)
                if line.chars().count() + BETWEEN.len() + part.chars().count() <= columns =>
            {
                line.push_str(BETWEEN);
                line.push_str(part);
            }
            _ => lines.extend(wrap(part, width)),
        }
    }
    lines
}

/// Draws `part / whole` as a bar, in steps of an eighth of a column. A full bar is `columns` wide.
/// A nonzero part always gets a visible bar.
pub fn bar(part: u64, whole: u64, columns: usize) -> String {
    const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];
    if part == 0 || whole == 0 {
        return String::new();
    }
    let eighths = u128::from(part) * columns as u128 * 8 / u128::from(whole);
    let eighths = usize::try_from(eighths).unwrap_or(usize::MAX).max(1);
    let end = EIGHTHS.get(eighths % 8).copied().unwrap_or_default();
    format!("{}{end}", "█".repeat(eighths / 8))
}

/// Width of the longest label in the description of a log.
pub(crate) const LABEL_COLUMNS: usize = "HardState".len();

#[cfg(test)]
mod tests {
    use super::*;

    fn grid() -> Grid {
        let mut grid = Grid::new(&["group", ">entries"]);
        grid.row(["orders".to_owned(), "1,000".to_owned()]);
        grid.row(["eu-west/1".to_owned(), "7".to_owned()]);
        grid
    }

    #[test]
    fn words_align_left_and_numbers_right() {
        assert_eq!(
            grid().render(Paint::PLAIN, "  "),
            "  group       entries\n  orders        1,000\n  eu-west/1         7\n"
        );
    }

    #[test]
    fn a_table_that_does_not_fit_becomes_a_list_that_loses_nothing() {
        let mut narrow = Paint::PLAIN;
        narrow.width = Some(12);
        assert_eq!(
            grid().render(narrow, ""),
            "group    orders\nentries  1,000\n\ngroup    eu-west/1\nentries  7\n"
        );
    }

    #[test]
    fn columns_of_a_stream_grow_with_their_cells() {
        let mut columns = StreamingTable::new(&[(">index", 3), ("kind", 0)]);
        assert_eq!(columns.header(Paint::PLAIN), "index  kind\n");
        assert_eq!(columns.row(&["7".to_owned(), "noop".to_owned()]), "    7  noop\n");
        assert_eq!(columns.row(&["1000000".to_owned(), "x".to_owned()]), "1000000  x\n");
        assert_eq!(columns.row(&["8".to_owned(), "x".to_owned()]), "      8  x\n");
    }

    #[test]
    fn long_cells_are_printed_whole_and_the_last_column_does_not_grow() {
        let long = "x".repeat(70_000);
        for data in ["data", ">data"] {
            let mut columns = StreamingTable::new(&[(data, 0), (">ext", 3)]);
            assert_eq!(columns.row(&[long.clone(), "0".to_owned()]), format!("{long}    0\n"));
            // The column stays 70,000 wide. Two spaces, the column "ext" and a newline follow.
            assert_eq!(columns.row(&["y".to_owned(), "0".to_owned()]).len(), 70_006);
        }
        let mut columns = StreamingTable::new(&[(">index", 3), ("data", 0)]);
        assert_eq!(columns.row(&["7".to_owned(), long.clone()]), format!("    7  {long}\n"));
        let before = columns.columns[1].width;
        assert_eq!(columns.row(&["8".to_owned(), "y".to_owned()]), "    8  y\n");
        assert_eq!((before, columns.columns[1].width), (4, 4));
    }

    #[test]
    fn wrapping_keeps_every_word_and_breaks_none() {
        assert_eq!(wrap("a bb ccc dddddddd e", Some(6)), ["a bb", "ccc", "dddddddd", "e"]);
        assert_eq!(wrap("a bb", None), ["a bb"]);
    }

    #[test]
    fn parts_stay_together_where_they_fit() {
        let text = "613 entries   57.8 KiB of payload   terms 1 … 2";
        assert_eq!(
            wrap_parts(text, Some(24)),
            ["613 entries", "57.8 KiB of payload", "terms 1 … 2"]
        );
        assert_eq!(
            wrap_parts(text, Some(36)),
            ["613 entries   57.8 KiB of payload", "terms 1 … 2"]
        );
        assert_eq!(
            wrap_parts(text, Some(8)),
            ["613", "entries", "57.8 KiB", "of", "payload", "terms 1", "… 2"]
        );
    }

    #[test]
    fn bars_have_steps_of_an_eighth_and_show_the_smallest_part() {
        assert_eq!(bar(0, 10, 10), "");
        assert_eq!(bar(1, 1_000_000, 10), "▏");
        assert_eq!(bar(5, 10, 10), "█████");
        assert_eq!(bar(10, 10, 2), "██");
        assert_eq!(bar(9, 16, 1), "▌");
    }
}
