//! Derives the answer from the doubts. The worst effect decides:
//!
//! | worst effect | starts with all its data | starts at all |
//! |---|---|---|
//! | `Harmless`, or no doubt | yes | yes |
//! | `Torn`, `Limited` | unknown | yes |
//! | `Unknown` | unknown | unknown |
//! | `Loses` | no | yes, but unknown if another doubt is `Unknown` |
//! | `Fails` | no | unknown |
//! | `Refuses` | no | no |
//!
//! `Torn` stands for every doubt that only the last entries may be missing: an incomplete last write, or a
//! log that may be an older copy. With `Fails`, the server either does not start or lacks data, whereas with
//! `Refuses` it certainly does not start.

use std::path::PathBuf;

use raftlog_store::servers::questions::Effect;
use raftlog_store::{Format, Owner, Recognised};
use raftlog_vfs::{Fs, parent_of};

use super::doubts::Doubt;
use super::{Answer, Start, advice};

/// No data directory shows these things. They are listed with every answer for a known server,
/// and do not prevent a yes.
const NEVER_CHECKED: [&str; 3] = [
    "whether it can apply every entry: a request may trigger a bug in the server",
    "its configuration and release: the result assumes the configuration and release that it last \
     ran with",
    "whether the log is an older copy: only another node or a later backup can show that",
];

const UNPROVEN_ENTRIES: &str = "the contents of the log's entries, which have no checksums";

impl Start {
    /// The answer for a known server. `unread_here` is what the server's module has reported as
    /// unread in this directory. It replaces the server's usual list.
    pub(super) fn from_doubts(
        fs: &dyn Fs,
        description: &Recognised,
        server: Owner,
        unread_here: Option<&'static str>,
        mut doubts: Vec<Doubt>,
    ) -> Start {
        let unread = unread_parts(fs, description, server, unread_here);
        doubts.retain(|doubt| doubt.effect > Effect::Harmless);

        // The worst doubt decides the answer, but another may be reported as its reason. A fault that was
        // found is a better reason than a part that was not read, even if its effect is milder. `Torn` is the
        // exception, because a healthy node can have such a doubt, as after any crash.
        let found_count = doubts.len();
        if let Some(part) = unread.first() {
            doubts.push(Doubt::new(Effect::Unknown, format!("raftlog has not checked {part}")));
        }
        let worst_fault =
            worst_of(&doubts[..found_count]).filter(|doubt| doubt.effect > Effect::Torn);
        let worst = worst_of(&doubts);
        let reported = worst_fault.or(worst);

        let worst_effect = worst.map(|doubt| doubt.effect);
        let (answer, starts) = answers(worst_effect, &doubts);
        let mut plan = advice::plan(&doubts, answer).into_iter();
        let lacks_checksums = matches!(description.format, Format::BoltDb | Format::RaftFastlog);
        let values_proven =
            answer == Answer::Yes && server.files.has_checked_state && !lacks_checksums;
        let evidence = match &description.ownership {
            Some(ownership) => ownership.evidence,
            None => "the commands in its log",
        };
        let caveat = match worst_effect {
            Some(Effect::Limited) => "may refuse requests, or fail later",
            _ => "may be missing its last entries",
        };
        Start {
            answer,
            starts,
            values_proven,
            server: Some(server.name),
            evidence: Some(evidence),
            reason: reported.map(|doubt| doubt.reason.clone()),
            not_checked: not_checked(&unread, server, lacks_checksums),
            directory: data_dir_below_path(description),
            caveat,
            condition: None,
            cause: reported.and_then(|doubt| doubt.cause.clone()),
            end_of_sole_voter: None,
            advice: plan.next(),
            then: plan.collect(),
            is_reason_unchecked_item: worst_fault.is_none() && !unread.is_empty(),
        }
    }
}

/// The first of the doubts with the worst effect.
fn worst_of(doubts: &[Doubt]) -> Option<&Doubt> {
    // `max_by_key` returns the last of several equal items.
    doubts.iter().rev().max_by_key(|doubt| doubt.effect)
}

/// Whether the server starts with all its data, and whether it starts at all.
fn answers(worst_effect: Option<Effect>, doubts: &[Doubt]) -> (Answer, Answer) {
    let is_certain = doubts.iter().all(|doubt| doubt.effect != Effect::Unknown);
    match worst_effect {
        None => (Answer::Yes, Answer::Yes),
        Some(Effect::Refuses) => (Answer::No, Answer::No),
        Some(Effect::Loses) if is_certain => (Answer::No, Answer::Yes),
        Some(Effect::Loses | Effect::Fails) => (Answer::No, Answer::Unknown),
        Some(Effect::Torn | Effect::Limited) => (Answer::Unknown, Answer::Yes),
        Some(_) => (Answer::Unknown, Answer::Unknown),
    }
}

/// The parts of the node that may decide the start, but that raftlog does not read.
fn unread_parts(
    fs: &dyn Fs,
    description: &Recognised,
    server: Owner,
    unread_here: Option<&'static str>,
) -> Vec<&'static str> {
    let mut parts = match unread_here {
        Some(part) => vec![part],
        None => server.startup.unread.to_vec(),
    };
    for &(name, part) in server.startup.unread_files {
        let path = parent_of(&description.store).with_file_name(name);
        let is_empty_folder = || fs.list(&path).is_ok_and(|names| names.is_empty());
        if fs.metadata(&path).is_ok() && !is_empty_folder() {
            parts.push(part);
        }
    }
    parts
}

/// Everything that was not checked. The `unread` parts come first, because only they prevent a yes.
fn not_checked(unread: &[&'static str], server: Owner, lacks_checksums: bool) -> Vec<&'static str> {
    let mut items = unread.to_vec();
    if lacks_checksums {
        items.push(UNPROVEN_ENTRIES);
    }
    items.extend_from_slice(server.startup.harmless);
    items.extend(NEVER_CHECKED);
    items
}

/// The data directory, if the operator has named a directory above it.
fn data_dir_below_path(description: &Recognised) -> Option<PathBuf> {
    let is_below = |dir: &PathBuf| dir.starts_with(&description.path) && *dir != description.path;
    description.data_dir.clone().filter(is_below)
}
