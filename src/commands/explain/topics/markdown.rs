//! Shows the Markdown of the manual as text for a terminal. It knows only what the manual uses:
//! headings, paragraphs, lists, tables, code, links and emphasis.

use crate::terminal::causes::STEP_INDENT;
use crate::terminal::style::Paint;
use crate::terminal::wrapping::wrap;

const INDENT: &str = "  ";
const FENCE: &str = "```";

/// The indentation that makes a line of Markdown code.
const CODE_MARGIN: &str = "    ";

/// The `markdown` as indented text of at most `width` columns. Only code may be wider.
pub(super) fn text(markdown: &str, width: usize, paint: Paint) -> String {
    let mut blocks: Vec<String> = Vec::new();
    // Code between fences may have empty lines, so it is separated first.
    for (position, part) in markdown.split(FENCE).enumerate() {
        let is_fenced = position % 2 == 1;
        if is_fenced {
            // The first line names the language.
            blocks.push(part.lines().skip(1).map(code_line).collect());
            continue;
        }
        for block in part.split("\n\n") {
            let block = block.trim_matches('\n');
            if !block.is_empty() && !block.starts_with("<!--") {
                blocks.push(block_text(block, width, paint));
            }
        }
    }
    blocks.join("\n")
}

/// The text of the lines between two empty lines.
fn block_text(block: &str, width: usize, paint: Paint) -> String {
    if let Some(title) = heading(block) {
        return format!("{}\n", paint.strong(plain(title)));
    }
    if block.starts_with('|') {
        return table(block, width);
    }
    let mut text = String::new();
    for line in block.lines() {
        if line.starts_with(CODE_MARGIN) {
            text += &code_line(line.trim_start());
            continue;
        }
        let (marker, words) = line.split_at(list_marker_len(line));
        text += &paragraph(&format!("{INDENT}{marker}"), words, width);
    }
    text
}

/// The title in `line`, if it is a heading.
pub(super) fn heading(line: &str) -> Option<&str> {
    line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' ')
}

/// The length of the `- ` or `1. ` with which `line` begins, or 0.
fn list_marker_len(line: &str) -> usize {
    let Some((word, _)) = line.split_once(' ') else { return 0 };
    let is_number = word.strip_suffix('.').is_some_and(|digits| digits.parse::<u8>().is_ok());
    if word == "-" || is_number { word.len() + " ".len() } else { 0 }
}

/// [`Paint::folded`] leaves a line with this indentation whole, so that a command can be copied.
pub(super) fn code_line(line: &str) -> String {
    if line.is_empty() { "\n".to_owned() } else { format!("{:STEP_INDENT$}{line}\n", "") }
}

/// Wraps `words` after `label`, and aligns the further lines with the first word.
fn paragraph(label: &str, words: &str, width: usize) -> String {
    let lines = wrap(&plain(words), Some(width.saturating_sub(label.len())));
    let line_break = format!("\n{}", " ".repeat(label.len()));
    format!("{label}{}\n", lines.join(&line_break))
}

/// Most cells are sentences, which do not fit side by side. Each row therefore becomes an item of a list.
fn table(block: &str, width: usize) -> String {
    let mut rows = block.lines().map(cells);
    let titles = rows.next().unwrap_or_default();
    // With two columns, the second obviously describes the first.
    let needs_titles = titles.len() > 2;
    let mut text = String::new();
    // The line below the titles only separates them.
    for row in rows.skip(1) {
        for (column, (title, cell)) in titles.iter().zip(row).enumerate() {
            let label = if column == 0 { "  - " } else { "      " };
            let words = if needs_titles { format!("{title}: {cell}") } else { cell.to_owned() };
            text += &paragraph(label, &words, width);
        }
    }
    text
}

/// The cells in a row of a table.
pub(super) fn cells(row: &str) -> Vec<&str> {
    row.trim_matches('|').split('|').map(str::trim).collect()
}

/// The words without the marks of links and emphasis.
fn plain(words: &str) -> String {
    let mut text = String::new();
    let mut is_code = false;
    for character in replace_links(words, |_| None).chars() {
        is_code ^= character == '`';
        if is_code || character != '*' {
            text.push(character);
        }
    }
    text
}

/// Replaces each link with its text, followed by what `reference` returns for its target.
pub(super) fn replace_links(mut markdown: &str, reference: fn(&str) -> Option<String>) -> String {
    let mut text = String::new();
    while let Some((head, tail)) = markdown.split_once("](")
        && let Some(start) = opening_bracket(head)
        && let Some((target, after)) = tail.split_once(')')
    {
        text.push_str(&head[..start]);
        text.push_str(&head[start + "[".len()..]);
        if let Some(reference) = reference(target) {
            text.push_str(&format!(" (see {reference})"));
        }
        markdown = after;
    }
    text + markdown
}

/// The position of the last `[` that is not closed. The text of a link may have brackets of its own.
fn opening_bracket(text: &str) -> Option<usize> {
    let mut depth = 0;
    for (position, character) in text.char_indices().rev() {
        match character {
            '[' if depth == 0 => return Some(position),
            '[' => depth -= 1,
            ']' => depth += 1,
            _ => {}
        }
    }
    None
}
