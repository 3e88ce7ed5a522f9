//! Building blocks for self-contained HTML reports without scripts: page, bar chart and table. The
//! pages have a light and a dark theme, and suit phones and printing.

/// The style sheet. The palette of the bars is colour-blind safe, and colour is never the only cue.
const STYLE: &str = "\
:root { color-scheme: light dark; --ground: #fff; --ink: #1b1b1b; --faint: #5c5c5c; --line: #ccc;
  --c0: #6b6b6b; --c1: #0072b2; --c2: #b85c00; --c3: #007a5a; --c4: #a2508a; --c5: #7a6a00;
  --bad: #b00020; }
@media (prefers-color-scheme: dark) { :root { --ground: #16181b; --ink: #ececec; --faint: #a8a8a8;
  --line: #444; --c0: #9a9a9a; --c1: #56b4e9; --c2: #e69f00; --c3: #2fc39a; --c4: #d98cc0;
  --c5: #d9cc3c; --bad: #ff8a80; } }
@media print { :root { --ground: #fff; --ink: #000; --faint: #444; --line: #bbb; } }
* { box-sizing: border-box; }
body { background: var(--ground); color: var(--ink); font: 16px/1.5 system-ui, sans-serif;
  margin: 0 auto; max-width: 73rem; padding: 1rem; overflow-wrap: break-word; }
h1, p, ul, pre { max-width: 58rem; }
h1 { font-size: 1.35rem; line-height: 1.3; }
h2 { font-size: 1.1rem; margin: 2.2rem 0 .4rem; }
p.faint, figcaption { color: var(--faint); font-size: .9rem; }
figure { margin: 0; }
svg { display: block; width: 100%; max-width: 34rem; height: auto; }
.timeline { display: flex; flex-wrap: wrap; column-gap: 1rem; margin-top: 1.2rem;
  break-inside: avoid; }
.timeline figcaption { width: 100%; color: var(--ink); }
svg text { fill: var(--ink); font: 11px system-ui, sans-serif; }
svg text.name { font-weight: 600; paint-order: stroke; stroke: var(--ground); stroke-width: 4px; }
svg text.faint { fill: var(--faint); font-size: 10px; }
.scroll { overflow-x: auto; }
table { border-collapse: collapse; font-size: .85rem; font-variant-numeric: tabular-nums; }
th, td { border-bottom: 1px solid var(--line); padding: .2rem .7rem .2rem 0; text-align: left; }
th { vertical-align: bottom; white-space: pre-line; }
td.number, th.number { text-align: right; }
td.number { white-space: nowrap; }
.missed { color: var(--bad); font-weight: 600; }
pre { border: 1px solid var(--line); padding: .5rem; white-space: pre-wrap; }
";

/// How many colours there are for bars.
pub(crate) const COLORS: usize = 6;

/// Escapes `text` for HTML.
pub(crate) fn escaped(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&quot;").replace('\'', "&#39;")
}

/// Wraps `body`, which is already HTML, in a complete page.
pub(crate) fn page(title: &str, body: &str) -> String {
    let title = escaped(title);
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{title}</title>\n<style>\n{STYLE}</style>\n</head>\n\
         <body>\n{body}</body>\n</html>\n"
    )
}

/// One bar of a chart, with whiskers for its range.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Bar {
    /// The label, shown on the left.
    pub label: String,
    /// The formatted value, shown on the right.
    pub figure: String,
    /// The value that determines the bar's length.
    pub value: f64,
    /// The smallest and the largest measured value.
    pub range: (f64, f64),
    /// Index into the palette; wraps around after the last colour.
    pub color: usize,
}

/// Chart width in SVG units. One unit is about a pixel on a phone, which keeps the text legible.
const WIDTH: f64 = 360.0;
/// Height of a bar with its label.
const ROW_HEIGHT: f64 = 30.0;

/// A horizontal bar chart in SVG. `mark` is the value and label of a line across all bars.
pub(crate) fn bars(title: &str, mark: Option<(f64, &str)>, bars: &[Bar]) -> String {
    let ends = bars.iter().map(|bar| bar.range.1.max(bar.value));
    let longest = ends.chain(mark.map(|(at, _)| at)).fold(0.0_f64, f64::max);
    let scale = if longest > 0.0 { (WIDTH - 2.0) / longest } else { 0.0 };
    let top = if mark.is_some() { 14.0 } else { 2.0 };
    let height = top + ROW_HEIGHT * bars.len() as f64 + 4.0;
    let title = escaped(title);
    let mut svg = format!(
        "<svg viewBox=\"0 0 {WIDTH} {height:.0}\" role=\"img\" aria-label=\"{title}\">\n\
         <title>{title}</title>\n"
    );
    for (at, bar) in bars.iter().enumerate() {
        let y = top + ROW_HEIGHT * at as f64;
        let (from, to) = (bar.range.0 * scale, bar.range.1 * scale);
        svg.push_str(&format!(
            "<text x=\"0\" y=\"{:.1}\">{}</text>\n\
             <text x=\"{WIDTH}\" y=\"{:.1}\" text-anchor=\"end\">{}</text>\n\
             <rect x=\"0\" y=\"{:.1}\" width=\"{:.1}\" height=\"10\" fill=\"var(--c{})\"/>\n\
             <path d=\"M{from:.1} {range_y:.1}H{to:.1}\
             M{from:.1} {end_y:.1}v6M{to:.1} {end_y:.1}v6\" \
             stroke=\"var(--ink)\" fill=\"none\"/>\n",
            y + 11.0,
            escaped(&bar.label),
            y + 11.0,
            escaped(&bar.figure),
            y + 15.0,
            (bar.value * scale).max(0.5),
            bar.color % COLORS,
            range_y = y + 20.0,
            end_y = y + 17.0,
        ));
    }
    if let Some((at, label)) = mark {
        let x = at * scale;
        let anchor = if x > WIDTH / 2.0 { "end" } else { "start" };
        svg.push_str(&format!(
            "<path d=\"M{x:.1} 12V{height:.0}\" stroke=\"var(--ink)\" stroke-dasharray=\"3 3\"/>\n\
             <text class=\"faint\" x=\"{x:.1}\" y=\"9\" text-anchor=\"{anchor}\">{}</text>\n",
            escaped(label)
        ));
    }
    svg.push_str("</svg>\n");
    svg
}

/// A column of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Column {
    /// Its heading.
    pub title: &'static str,
    /// Whether it contains numbers.
    pub is_number: bool,
}

/// A table that highlights the cells whose row and column are in `marks`.
pub(super) fn marked_table(
    columns: &[Column],
    rows: &[Vec<String>],
    marks: &[(usize, usize)],
) -> String {
    let class = |column: &Column| {
        if column.is_number { " class=\"number\"" } else { "" }
    };
    let heading = |column: &Column| format!("<th{}>{}</th>", class(column), escaped(column.title));
    let cell = |row: usize, (at, (column, cell)): (usize, (&Column, &String))| {
        let text = escaped(cell);
        match marks.contains(&(row, at)) {
            true => format!("<td{}><span class=\"missed\">{text}</span></td>", class(column)),
            false => format!("<td{}>{text}</td>", class(column)),
        }
    };
    let row = |(at, row): (usize, &Vec<String>)| {
        let cells = columns.iter().zip(row).enumerate().map(|one| cell(at, one));
        format!("<tr>{}</tr>\n", cells.collect::<String>())
    };
    format!(
        "<div class=\"scroll\"><table>\n<tr>{}</tr>\n{}</table></div>\n",
        columns.iter().map(heading).collect::<String>(),
        rows.iter().enumerate().map(row).collect::<String>()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_and_figures_are_escaped() {
        assert_eq!(
            escaped("<a href='x'>&\"</a>"),
            "&lt;a href=&#39;x&#39;&gt;&amp;&quot;&lt;/a&gt;"
        );
        let bar = Bar {
            label: "<b>".to_owned(),
            figure: "1 < 2".to_owned(),
            value: 1.0,
            range: (0.5, 2.0),
            color: 7,
        };
        let html = bars("<t>", Some((1.0, "<limit>")), &[bar]);
        for wrong in ["<b>", "<t>", "<limit>", "1 < 2"] {
            assert!(!html.contains(wrong), "{html}");
        }
        assert!(html.contains("var(--c1)"), "colours wrap around: {html}");
    }

    #[test]
    fn the_longest_range_fills_the_chart_and_zeros_give_valid_numbers() {
        let bar = |value: f64, largest: f64| Bar {
            label: String::new(),
            figure: String::new(),
            value,
            range: (0.0, largest),
            color: 0,
        };
        let html = bars("t", None, &[bar(1.0, 4.0), bar(2.0, 2.0)]);
        assert!(html.contains("H358.0M"), "the range to 4.0 ends at the edge: {html}");
        assert!(html.contains("width=\"179.0\""), "the bar of 2.0 is half as long: {html}");
        let empty = bars("t", None, &[bar(0.0, 0.0)]);
        assert!(!empty.contains("NaN") && !empty.contains("inf"), "{empty}");
    }

    #[test]
    fn a_missed_target_is_also_marked_in_words() {
        let columns = [Column { title: "target", is_number: false }];
        let rows = [vec!["0.95 MISSED".to_owned()], vec!["0.95 met".to_owned()]];
        let html = marked_table(&columns, &rows, &[(0, 0)]);
        assert!(html.contains("<span class=\"missed\">0.95 MISSED</span>"), "{html}");
        assert!(html.contains("<td>0.95 met</td>"), "{html}");
    }
}
