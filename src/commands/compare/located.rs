//! The JSON and the last lines of `compare` and `recover`, which say where the nodes are.

use raftlog_jobs::compare::nodes::{ClusterStatus, Untold, UntoldKind};
use raftlog_jobs::recover::{ClusterPlan, Whereabouts};
use raftlog_jobs::session::nodes::Home;
use raftlog_jobs::words;
use schemars::JsonSchema;
use serde::Serialize;

/// A result about nodes, some of which may be on other machines.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "{T}Located")]
pub struct Located<T> {
    #[serde(flatten)]
    pub value: T,
    /// The verdict on the nodes as they were read.
    pub status: ClusterStatus,
    /// What to do about damaged nodes; absent if no node needs a repair or a leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<ClusterPlan>,
    /// The locations of the nodes that were given as summaries or backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub homes: Vec<Home>,
    /// What the comparison cannot determine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cannot_tell: Vec<Untold>,
    /// What was compared besides the logs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub also_compared: Option<&'static str>,
    /// Whether nodes were read with `--live`, so that their servers may have written more since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub live: bool,
}

impl<T> Located<T> {
    pub fn new(
        value: T,
        status: ClusterStatus,
        whereabouts: Whereabouts,
        cannot_tell: Vec<Untold>,
    ) -> Located<T> {
        Located {
            value,
            status,
            plan: None,
            homes: whereabouts.homes,
            cannot_tell,
            also_compared: None,
            live: whereabouts.is_live,
        }
    }

    /// The short form of [`Located::text`]: only what could change the operator's decision.
    pub fn limits(&self) -> String {
        let is_live = self.live || self.homes.iter().any(|home| home.live);
        let has_backup = self.homes.iter().any(|home| home.kind == "backup" && !home.live);
        let is_about_summaries =
            |untold: &Untold| !matches!(untold.kind, UntoldKind::Order | UntoldKind::OldSummary);
        let lines = [
            (is_live, "read with --live: if a server is running, it may have written more since"),
            (has_backup, "a backup shows its node only if the server has not run since"),
            (
                self.cannot_tell.iter().any(is_about_summaries),
                "summaries do not show everything; -v lists the entries in question",
            ),
        ];
        let backups = self.homes.iter().filter(|home| home.kind == "backup");
        let backups =
            backups.map(|home| words::escaped_except_backslashes(&home.sentence()) + "\n");
        let notes = lines.iter().filter(|(is_due, _)| *is_due);
        backups.chain(notes.map(|(_, line)| format!("note: {line}\n"))).collect()
    }

    /// The lines about the summaries and backups.
    pub fn text(&self) -> String {
        const SHOWN: usize = 6;
        let homes = self.homes.iter().map(|home| {
            let at = home.made_at.as_ref().map_or(String::new(), |at| format!(", made at {at}"));
            let caveat = match (home.kind, home.live) {
                (_, true) => {
                    " with --live. The result applies to that moment, and its server may have \
                     written more since"
                }
                ("backup", _) => ". The result is valid only if its server has not run since",
                _ => "",
            };
            format!("{}{at}{caveat}", home.sentence())
        });
        let mut untold: Vec<&Untold> = self.cannot_tell.iter().collect();
        untold.sort_by_key(|one| one.kind == UntoldKind::Contents);
        let lines = untold.iter().take(SHOWN).map(|Untold { kind, entries, nodes: [a, b], .. }| match kind {
            UntoldKind::Contents => format!(
                "the summaries do not show whether {a} and {b} have the same contents in {}; the \
                 terms are the same",
                words::range(entries)
            ),
            UntoldKind::Order => format!(
                "in {}, {a} and {b} have entries that differ only in the order of their parts, as \
                 those with a hash set or a hash map do; only the application can check them",
                words::range(entries)
            ),
            UntoldKind::OldSummary => {
                format!("{a} and {b} have other bytes in {}", words::range(entries))
            }
            _ => format!(
                "the summaries do not show at which of {} {a} and {b} first differ; compare their \
                 directories or backups to find out",
                words::range(entries)
            ),
        });
        let more = untold.len().checked_sub(SHOWN).filter(|more| *more > 0);
        let more = more.map(|more| format!("and {more} more such ranges, which --json lists"));
        let also = self.also_compared.map(|what| format!("compared: the logs and the {what}"));
        let live = "the nodes were copied with --live, one after the other. Their servers may have \
                    written more since";
        also.into_iter()
            .chain(self.live.then(|| live.to_owned()))
            .chain(homes)
            .chain(lines)
            .chain(more)
            .map(|line| words::escaped_except_backslashes(&line) + "\n")
            .collect()
    }
}
