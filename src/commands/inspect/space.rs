//! What fills the directory of a node.

use raftlog_jobs::inspect::{Directory, Freeable, Part, Purpose, Waste};
use raftlog_jobs::words;

use crate::terminal::style::Paint;

/// The value of the line `space`. `of_log` says how the space in the log's files is used.
pub fn parts(directory: &Directory, of_log: &str) -> String {
    let at_least = if directory.complete { "" } else { "at least " };
    let unlisted = if directory.complete { "" } else { "; not all files could be counted" };
    let total = format!("{at_least}{} in the directory{unlisted}", words::size(directory.bytes));
    let waiting = directory.parts.iter().find(|part| part.kind == Purpose::WaitingSegments);
    let row = |part: &Part| {
        let count = |one, many| words::count(part.count.unwrap_or_default(), one, many);
        let what = match part.kind {
            // The live and the free bytes are those of all segments.
            Purpose::Log => {
                let bytes = part.bytes.saturating_add(waiting.map_or(0, |it| it.bytes));
                return sized(bytes, &format!("log   {of_log}"));
            }
            Purpose::WaitingSegments => {
                let segments = count("segment waiting", "segments waiting");
                return format!(
                    "{:12}{} of it in {segments} for a snapshot",
                    "",
                    words::size(part.bytes)
                );
            }
            Purpose::State => "state".to_owned(),
            Purpose::Snapshots => "snapshots".to_owned(),
            Purpose::UnfinishedSnapshots => count("unfinished snapshot", "unfinished snapshots"),
            Purpose::OldFiles => "old files".to_owned(),
            _ => {
                match directory.largest_other.as_ref().filter(|it| it.bytes > directory.bytes / 10)
                {
                    Some(it) => {
                        format!(
                            "other files, {} in {}",
                            words::size(it.bytes),
                            words::escaped(&it.name)
                        )
                    }
                    None => "other files".to_owned(),
                }
            }
        };
        sized(part.bytes, &what)
    };
    [total].into_iter().chain(directory.parts.iter().map(row)).collect::<Vec<_>>().join("\n")
}

/// The value of the line `can free`.
pub fn freeable(directory: &Directory, paint: Paint) -> String {
    let row = |it: &Freeable| {
        let count = |one, many| words::count(it.paths.len() as u64, one, many);
        let what = match it.kind {
            Waste::UnfinishedSnapshots => count("unfinished snapshot", "unfinished snapshots"),
            Waste::Segments => count("old segment", "old segments"),
            Waste::FreeInLog => "free space in the log".to_owned(),
            Waste::History => "old revisions in the state, if you no longer need them".to_owned(),
            Waste::FreeInState => "free pages in the state".to_owned(),
            _ => "old files".to_owned(),
        };
        sized(it.bytes, &what)
    };
    if directory.can_free.is_empty() {
        return "nothing".to_owned();
    }
    let mut rows = Vec::from_iter(directory.can_free.iter().map(row));
    // A healthy node has neither of these, so their steps are shown without -v.
    let is_unusual =
        |part: &Freeable| matches!(part.kind, Waste::FreeInLog | Waste::UnfinishedSnapshots);
    let has_hidden_step = !directory.can_free.iter().all(is_unusual);
    if paint.is_brief && has_hidden_step {
        rows.push("(-v shows how)".to_owned());
    }
    rows.join("\n")
}

fn sized(bytes: u64, what: &str) -> String {
    format!("{:>10}  {what}", words::size(bytes))
}
