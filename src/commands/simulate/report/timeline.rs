//! The timelines of the HTML report: how many entries each mode had acknowledged, written and made
//! durable until the crash.

use raftlog_simulate::experiment::{Crash, DETAILED_SPAN, ModeRun, Progress};

use crate::commands::simulate::report::experiment::{Report, loss, seconds};
use crate::terminal::html::escaped;

/// The size of a chart and the edges of its plot, in SVG units.
const WIDTH: f64 = 360.0;
const HEIGHT: f64 = 140.0;
const LEFT: f64 = 52.0;
const RIGHT: f64 = 312.0;
const TOP: f64 = 20.0;
const BOTTOM: f64 = 122.0;
/// A loss of one entry must still differ visibly from no loss.
const LOSS_HEIGHT_MIN: f64 = 2.0;

/// A line of the chart.
struct Stage {
    name: &'static str,
    /// The lines often coincide, so each is narrower than the line below it.
    stroke: &'static str,
    count: fn(&Progress) -> usize,
}

const STAGES: [Stage; 3] = [
    Stage {
        name: "acknowledged",
        stroke: "stroke=\"var(--c1)\" stroke-width=\"6\" stroke-opacity=\".4\"",
        count: |point| point.acknowledged,
    },
    Stage {
        name: "written",
        stroke: "stroke=\"var(--c2)\" stroke-width=\"3\" stroke-dasharray=\"4 3\"",
        count: |point| point.written,
    },
    Stage {
        name: "durable",
        stroke: "stroke=\"var(--ink)\" stroke-width=\"1.2\"",
        count: |point| point.durable,
    },
];

/// A legend, and two charts for each mode: the whole run, and its end.
pub(super) fn timelines(report: &Report<'_>) -> String {
    let crash_s = report.result.crash_at_s;
    let detail_s = DETAILED_SPAN.as_secs_f64();
    let first_index = report.result.load.first_index;
    let mut html = legend();
    for run in &report.result.modes {
        let name = escaped(&report.name(run));
        let mut charts = chart(run, first_index, 0.0, &format!("{name}: the whole run"));
        if crash_s > detail_s {
            let title = format!("{name}: the last {detail_s} s");
            charts.push_str(&chart(run, first_index, crash_s - detail_s, &title));
        }
        html.push_str(&format!(
            "<figure class=\"timeline\">\n<figcaption><b>{name}</b>: {}; {}.</figcaption>\n\
             {charts}</figure>\n",
            loss(run, Crash::Power),
            loss(run, Crash::Kill),
        ));
    }
    html
}

fn legend() -> String {
    let mut svg = format!("<svg viewBox=\"0 0 {WIDTH} 34\" role=\"img\" aria-label=\"Legend\">\n");
    for (stage, x) in STAGES.iter().zip([0, 130, 220]) {
        svg.push_str(&format!(
            "<path d=\"M{x} 8h24\" {}/><text x=\"{}\" y=\"12\">{}</text>\n",
            stage.stroke,
            x + 30,
            stage.name
        ));
    }
    svg + "<rect x=\"9\" y=\"20\" width=\"6\" height=\"12\" fill=\"var(--bad)\"/>\
           <text x=\"30\" y=\"30\">acknowledged, but lost in the power cut</text>\n</svg>\n"
}

/// Maps times and numbers of entries to the plot.
struct Scale {
    from_s: f64,
    to_s: f64,
    lowest: usize,
    highest: usize,
}

impl Scale {
    fn x(&self, point: &Progress) -> f64 {
        let span_s = (self.to_s - self.from_s).max(f64::MIN_POSITIVE);
        let share = (point.time.as_secs_f64() - self.from_s) / span_s;
        LEFT + share.clamp(0.0, 1.0) * (RIGHT - LEFT)
    }

    fn y(&self, count: usize) -> f64 {
        let span = self.highest.saturating_sub(self.lowest).max(1);
        BOTTOM - count.saturating_sub(self.lowest) as f64 / span as f64 * (BOTTOM - TOP)
    }
}

/// The chart from `from_s` until the crash. `title` is HTML.
fn chart(run: &ModeRun, first_index: u64, from_s: f64, title: &str) -> String {
    let start = run.timeline.partition_point(|point| point.time.as_secs_f64() <= from_s);
    let points = &run.timeline[start.saturating_sub(1)..];
    let (Some(first), Some(last)) = (points.first(), points.last()) else { return String::new() };
    let to_s = last.time.as_secs_f64();
    let highest = last.acknowledged.max(last.written);
    let scale = Scale { from_s, to_s, lowest: first.durable, highest };
    let index = |count: usize| first_index + count.saturating_sub(1) as u64;
    let mut svg = format!(
        "<svg viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\" aria-label=\"{title}\">\n\
         <title>{title}</title>\n\
         <path d=\"M{LEFT} {TOP}V{BOTTOM}H{RIGHT}\" fill=\"none\" stroke=\"var(--line)\"/>\n\
         <path d=\"M{RIGHT} 13V{BOTTOM}\" stroke=\"var(--faint)\" stroke-dasharray=\"2 2\"/>\n"
    );
    let span =
        if from_s > 0.0 { "index, just before the crash" } else { "index, in the whole run" };
    svg.push_str(&label(LEFT, 10.0, "start", span));
    svg.push_str(&label(RIGHT, 10.0, "middle", "crash"));
    svg.push_str(&label(LEFT - 5.0, TOP + 4.0, "end", &index(scale.highest).to_string()));
    svg.push_str(&label(LEFT - 5.0, BOTTOM, "end", &index(scale.lowest).to_string()));
    svg.push_str(&label(LEFT, HEIGHT - 5.0, "start", &format!("{from_s:.2} s")));
    svg.push_str(&label(RIGHT, HEIGHT - 5.0, "middle", &escaped(&format!("{} s", seconds(to_s)))));
    for stage in &STAGES {
        svg.push_str(&line(points, &scale, stage));
    }
    let lost = run.power.lost_entries as usize;
    let top = scale.y(last.acknowledged);
    if lost > 0 {
        let height = (scale.y(last.acknowledged.saturating_sub(lost)) - top).max(LOSS_HEIGHT_MIN);
        svg.push_str(&format!(
            "<rect x=\"{}\" y=\"{top:.1}\" width=\"6\" height=\"{height:.1}\" fill=\"var(--bad)\"/>\n",
            RIGHT + 2.0
        ));
    }
    svg.push_str(&label(RIGHT + 11.0, top + 6.0, "start", &lost.to_string()));
    svg.push_str(&label(RIGHT + 11.0, top + 17.0, "start", "lost"));
    svg + "</svg>\n"
}

/// A number of entries changes at once, so the line has steps.
fn line(points: &[Progress], scale: &Scale, stage: &Stage) -> String {
    let mut path = String::new();
    for point in points {
        let x = scale.x(point);
        let y = scale.y((stage.count)(point));
        if path.is_empty() {
            path = format!("M{x:.1} {y:.1}");
        } else {
            path.push_str(&format!("H{x:.1}V{y:.1}"));
        }
    }
    format!("<path d=\"{path}\" fill=\"none\" stroke-linejoin=\"round\" {}/>\n", stage.stroke)
}

fn label(x: f64, y: f64, anchor: &str, html: &str) -> String {
    format!("<text class=\"faint\" x=\"{x}\" y=\"{y:.1}\" text-anchor=\"{anchor}\">{html}</text>\n")
}
