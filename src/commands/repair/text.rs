//! The text of `repair`.

use std::path::Path;

use raftlog_jobs::operations::repair::{
    Grants, LeftOut, Made, Outcome, Repair, Unchanged, Written,
};
use raftlog_jobs::repair::Repaired;
use raftlog_jobs::session::Answer;
use raftlog_jobs::words;
use raftlog_model::remedy::Advice;

use crate::commands::repair::bases;
use crate::commands::repair::repaired::{self, Heading};
use crate::commands::rewind::text as rewind_text;
use crate::terminal::{Terminal, durability, findings};

const NO_GRANT: &str = "no vote lets an old leader resume, so there is no grant to withdraw, and nothing \
    was changed";

pub(super) fn of_answer(answer: &Answer<Outcome>, request: &Repair, terminal: &Terminal) -> String {
    let (paint, locations) = (terminal.out, &terminal.locations);
    match &answer.result {
        // An interrupted change may have been finished.
        None => terminal.after_change(String::new(), answer),
        Some(Outcome::Written(written)) => written_text(written, request, terminal),
        Some(Outcome::Refused(Made::Directory(rewound))) => {
            rewind_text::refused_text(rewound, locations, paint)
        }
        Some(Outcome::Refused(Made::Log(repaired))) => {
            log_text(Heading::Refused, repaired, None, terminal)
        }
        Some(Outcome::InPlace { made, unchanged, unused_bases }) => {
            let node = request.source.to_string_lossy();
            let text = match (unchanged, made) {
                (Some(unchanged), _) => unchanged_text(unchanged, &request.source, terminal),
                (None, Some(Made::Log(repaired))) => {
                    let heading = Heading::Verdict { source: &node, out: &node, pointer: None };
                    log_text(heading, repaired, None, terminal)
                }
                (None, Some(Made::Directory(rewound))) => {
                    rewind_text::text(rewound, &request.source, locations, paint)
                }
                (None, None) => String::new(),
            };
            let mut text = terminal.after_change(text, answer);
            for (base, reason) in unused_bases {
                text += &bases::unused_line(&base.to_string_lossy(), reason);
            }
            text
        }
        Some(Outcome::Grants(grants)) => {
            let verdict = if answer.is_plan { paint.strong("plan") } else { paint.good("done") };
            let what = grants_words(*grants, answer.is_plan);
            let text =
                paint.folded(&format!("{verdict}  {}: {what}\n", words::path(&request.source)));
            terminal.after_change(text, answer)
                + &findings::text(&answer.findings, locations, paint)
        }
    }
}

fn log_text(
    heading: Heading<'_>,
    repaired: &Repaired,
    advice: Option<&Advice>,
    terminal: &Terminal,
) -> String {
    let Repaired { repair, account, findings, .. } = repaired;
    repaired::report(heading, repair, account, advice, findings, &terminal.locations, terminal.out)
}

fn written_text(written: &Written, request: &Repair, terminal: &Terminal) -> String {
    let (source, out) = (request.source.to_string_lossy(), written.out.to_string_lossy());
    let heading =
        Heading::Verdict { source: &source, out: &out, pointer: written.pointer.as_deref() };
    let mut text = log_text(heading, &written.repaired, written.advice.as_ref(), terminal);
    match &written.left_out {
        Some(LeftOut::Archive) => {
            text += "  left       the archived entries belong to the old log: keep that log to read them\n";
        }
        Some(LeftOut::Snapshots { dir, has_store }) => {
            let files = if *has_store {
                "the .snap files and the key-value store db"
            } else {
                "the .snap files"
            };
            let dir = words::path(dir);
            text += &format!(
                "  left out   {files} stay in {dir}: only the log is copied, and the server needs them too\n"
            );
        }
        None => {}
    }
    text + &durability::note_line(written.durability)
}

fn unchanged_text(unchanged: &Unchanged, node: &Path, terminal: &Terminal) -> String {
    let why = if unchanged.has_faults {
        "no repair keeps more than a start"
    } else {
        "there is nothing to repair"
    };
    let verdict = format!(
        "{}  {}: {why}, so nothing was changed\n",
        terminal.out.good("done"),
        words::path(node)
    );
    verdict + &findings::text(&unchanged.findings, &terminal.locations, terminal.out)
}

fn grants_words(grants: Grants, is_plan: bool) -> String {
    match grants {
        Grants::None => NO_GRANT.to_owned(),
        Grants::AllKept => "no grant could be withdrawn, so nothing was changed".to_owned(),
        Grants::LeftToAdapter => {
            "the adapter withdraws the grants of a FastLog at each start, so nothing was changed"
                .to_owned()
        }
        Grants::Withdrawn { groups } => {
            let verb = if is_plan { "will be" } else { "is" };
            format!(
                "the grant {verb} withdrawn in {}: the term and the vote stay, but the old leader must \
                 win a new election",
                words::count(groups as u64, "group", "groups")
            )
        }
    }
}
