//! The charts of the HTML report: what each mode can lose, and how fast it is.

use raftlog_jobs::words;

use crate::commands::simulate::report::levels::{Level, Limit, WHOLE_LOG};
use crate::terminal::html::{Bar, bars, escaped};

/// The columns of the loss chart, in SVG units: where the bars begin, where the longest limited bar
/// ends, where an unlimited bar ends, and where the figures end.
const BARS_BEGIN: f64 = 68.0;
const LIMITED_END: f64 = 150.0;
const UNLIMITED_END: f64 = 208.0;
const WIDTH: f64 = 360.0;
/// The height of a line. A mode has three: its name and two bars.
const LINE: f64 = 13.0;
const MODE_HEIGHT: f64 = 3.0 * LINE + 7.0;
/// A loss that is very short in time must still differ visibly from no loss.
const BAR_WIDTH_MIN: f64 = 3.0;

/// Two bars for each mode: the age of the oldest acknowledged entry that a power cut and a process
/// kill can lose. All bars share one linear scale. `sync_us` is the duration of a flush or a sync.
pub(super) fn losses(levels: &[(String, &Level)], sync_us: u64) -> String {
    let age_us = |limit: &Limit| limit.age_us(sync_us).map(|us| us as f64);
    let ages = levels.iter().flat_map(|(_, level)| [&level.power, &level.kill]).filter_map(age_us);
    // With at least one second on the scale, charts of different runs can be compared too.
    let scale = (LIMITED_END - BARS_BEGIN) / ages.fold(1e6, f64::max);
    let (top, second) = (14.0, BARS_BEGIN + 1e6 * scale);
    let height = top + MODE_HEIGHT * levels.len() as f64;
    let title = "What each mode can lose";
    let mut svg = format!(
        "<svg viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" aria-label=\"{title}\">\n\
         <title>{title}</title>\n"
    );
    for (x, tick) in [(BARS_BEGIN, "0"), (second, "1 s"), (UNLIMITED_END, "any age")] {
        svg.push_str(&format!(
            "<path d=\"M{x:.1} 12V{height}\" stroke=\"var(--line)\" stroke-dasharray=\"2 2\"/>\n\
             <text class=\"faint\" x=\"{x:.1}\" y=\"9\" text-anchor=\"middle\">{tick}</text>\n"
        ));
    }
    for (at, (name, level)) in levels.iter().enumerate() {
        let y = top + MODE_HEIGHT * at as f64 + LINE;
        svg.push_str(&format!("<text class=\"name\" x=\"0\" y=\"{y}\">{}</text>\n", escaped(name)));
        let power = if level.may_not_load { WHOLE_LOG.to_owned() } else { figure(&level.power) };
        let width = |limit| age_us(limit).map(|us| us * scale);
        svg.push_str(&loss_bar(y + LINE, ("power cut", 2), width(&level.power), &power));
        let kill = figure(&level.kill);
        svg.push_str(&loss_bar(y + 2.0 * LINE, ("process kill", 1), width(&level.kill), &kill));
    }
    format!(
        "<p>The modes are ordered by their guarantees, the safest first. A bar shows how far back \
         acknowledged entries can be lost, so shorter is safer.</p>\n<figure>\n{svg}</svg>\n\
         <figcaption>All bars share one linear scale, on which a sync takes {} µs. An arrow means \
         that the lost entries can be of any age.</figcaption>\n</figure>\n",
        words::grouped(sync_us)
    )
}

fn figure(limit: &Limit) -> String {
    match limit.entries {
        Some(1..) if limit.ms.is_none() => format!("{}, any age", limit.words()),
        Some(1..) => format!("up to {}", limit.words()),
        _ => limit.words(),
    }
}

/// A bar on the baseline `y`. Without a `width`, it is an arrow that leaves the scale.
fn loss_bar(y: f64, (crash, color): (&str, usize), width: Option<f64>, figure: &str) -> String {
    let (top, fill) = (y - 8.5, format!("fill=\"var(--c{color})\""));
    let shape = match width {
        Some(width) if width <= 0.0 => String::new(),
        Some(width) => format!(
            "<rect x=\"{BARS_BEGIN}\" y=\"{top}\" width=\"{:.1}\" height=\"10\" {fill}/>\n",
            width.max(BAR_WIDTH_MIN)
        ),
        None => format!(
            "<path d=\"M{BARS_BEGIN} {top}H{UNLIMITED_END}l7 5l-7 5H{BARS_BEGIN}z\" {fill}/>\n"
        ),
    };
    format!(
        "<text class=\"faint\" x=\"0\" y=\"{y}\">{crash}</text>\n{shape}\
         <text x=\"{WIDTH}\" y=\"{y}\" text-anchor=\"end\">{figure}</text>\n"
    )
}

/// A bar for each mode, on a linear scale.
pub(super) fn speeds(levels: &[(String, &Level)]) -> String {
    let bar = |(name, level): &(String, &Level)| {
        let value = level.entries_per_s as f64;
        let figure = format!("{} entries/s", words::grouped(level.entries_per_s));
        Bar { label: name.clone(), figure, value, range: (value, value), color: 0 }
    };
    bars("Speed of each mode", None, &Vec::from_iter(levels.iter().map(bar)))
}
