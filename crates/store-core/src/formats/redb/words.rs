//! The word list: what the name of a table, a key or a field says, in any case and with any separators.
//! No other module interprets such names.
//!
//! There are three degrees of certainty. [`record_named`] and [`end_named`] accept only the usual
//! spellings, whose values raftlog decodes without further evidence. [`Words::topic`] says what a name
//! is about, and the entries must then confirm the value. The `may_` functions accept any part of a
//! word, and only decide whether raftlog warns or refuses.

use crate::formats::redb::stable::StateRecord;

/// What a name speaks of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    Term,
    /// The term of the last vote, as in hashicorp/raft.
    VoteTerm,
    /// A candidate, alone or with a term.
    Vote,
    /// Term and vote together.
    HardState,
    Commit,
    Purge,
    Snapshot,
    Applied,
    First,
    Last,
    Next,
    Count,
    /// Some state, which may be any of the above.
    State,
    /// Something that is none of the above.
    Other,
}

impl Topic {
    pub fn is_term_or_vote(self) -> bool {
        matches!(self, Topic::Term | Topic::VoteTerm | Topic::Vote | Topic::HardState)
    }
}

/// A name as its words in lower case: `lastVote_cand` has three.
pub struct Words {
    words: Vec<String>,
    /// All words without separators.
    joined: String,
}

impl Words {
    pub fn of(name: &[u8]) -> Words {
        /// Names are short. A longer key holds data.
        const BYTES_MAX: usize = 96;
        let mut words: Vec<String> = Vec::new();
        let mut previous = b' ';
        for &byte in name.get(..BYTES_MAX).unwrap_or(name) {
            let goes_on = previous.is_ascii_alphabetic()
                && !(previous.is_ascii_lowercase() && byte.is_ascii_uppercase());
            let letter = char::from(byte.to_ascii_lowercase());
            match words.last_mut() {
                _ if !byte.is_ascii_alphabetic() => {}
                Some(word) if goes_on => word.push(letter),
                _ => words.push(letter.into()),
            }
            previous = byte;
        }
        Words { joined: words.concat(), words }
    }

    pub fn has(&self, wanted: &[&str]) -> bool {
        self.words.iter().any(|word| wanted.contains(&word.as_str()))
    }

    fn has_part(&self, parts: &[&str]) -> bool {
        parts.iter().any(|part| self.joined.contains(part))
    }

    pub fn says_raft(&self) -> bool {
        self.has_part(&["raft", "consensus"]) && !self.has_part(&["draft", "craft"])
    }

    pub fn says_log(&self) -> bool {
        self.has(&["log", "logs", "entry", "entries", "wal", "journal", "raftlog", "raftlogs"])
    }

    /// Whether only a table of a Raft node would have this name.
    pub fn is_of_raft_node(&self) -> bool {
        self.says_raft() || self.has(&["ballot"])
    }

    /// Whether a table with this name is for entries. `raft_log_meta` is not.
    pub fn names_entries(&self) -> bool {
        self.says_log() && self.topic().is_none()
    }

    /// Whether the name has the one word for a purge that no state machine uses for its own data.
    pub fn says_purged(&self) -> bool {
        self.has_part(&["purg"])
    }

    /// Whether the name is that of the node's own id, or of its cluster's.
    pub fn names_own_id(&self) -> bool {
        ["nodeid", "serverid", "memberid", "clusterid"].contains(&self.joined.as_str())
    }

    /// Whether the name is that of a version or an id, which a store writes when it creates its file.
    pub fn names_identity(&self) -> bool {
        let says_identity = self.has(&["version", "format", "schema", "magic", "identity", "uuid"]);
        let is_plain = matches!(self.topic(), None | Some(Topic::State | Topic::Other));
        self.names_own_id() || (says_identity && is_plain)
    }

    /// Whether the name is that of a state machine, or of the membership that it has applied.
    pub fn names_state_machine(&self) -> bool {
        let says_state_machine =
            self.has_part(&["statemachine", "lastmembership"]) || self.has(&["sm", "fsm"]);
        says_state_machine && !self.names_identity()
    }

    /// Whether the name is that of the commit index, and not of anything else that is committed.
    pub fn is_commit_index(&self) -> bool {
        const WORDS: [&str; 8] =
            ["commit", "committed", "last", "raft", "log", "id", "index", "idx"];
        self.has_part(&["commit"]) && self.words.iter().all(|word| WORDS.contains(&word.as_str()))
    }

    /// Whether a key with this name is a record of Raft even in a table of other data.
    pub fn is_only_of_raft(&self) -> bool {
        self.has_part(&[
            "currentterm",
            "votedfor",
            "hardstate",
            "lastpurged",
            "commitindex",
            "committedindex",
        ])
    }

    /// Whether the name is no more than a word such as `tail`.
    pub fn is_position(&self) -> bool {
        POSITIONS.contains(&self.joined.as_str())
    }

    /// Whether this part of a table's name says what the table is for, as `log` in `raft-log` and `meta`
    /// in `raft-meta` do. Such a part is no evidence of a group.
    pub fn names_purpose(&self) -> bool {
        self.says_log() || self.topic().is_some()
    }

    /// Whether the name says no more than `topic` and "the position of". `snapshot_index` does, but
    /// `snapshot_sequence` and `purged_at` are a counter and a time.
    pub fn names_only(&self, topic: Topic) -> bool {
        const FILLERS: [&str; 22] = [
            "raft", "last", "latest", "log", "logs", "logid", "entry", "index", "idx", "term",
            "pos", "position", "mark", "marker", "point", "boundary", "included", "up", "to",
            "upto", "through", "v",
        ];
        let is_filler = |word: &str| {
            let is_of_id = word == "id" && (self.says_log() || topic == Topic::Purge);
            let is_of_field = word == "meta" && (self.says_index() || self.says_term());
            FILLERS.contains(&word) || is_of_id || is_of_field
        };
        let has_topic = |word: &str| Words::of(word.as_bytes()).topic() == Some(topic);
        self.topic() == Some(topic)
            && self.words.iter().all(|word| is_filler(word) || has_topic(word))
    }

    pub fn names_purge_mark(&self) -> bool {
        self.names_only(Topic::Purge)
    }

    /// Whether each word of the name is one of `own`, or only says that this is a record of Raft.
    fn has_only(&self, own: impl Fn(&str) -> bool) -> bool {
        const FILLERS: [&str; 10] =
            ["raft", "meta", "metadata", "state", "current", "latest", "last", "key", "group", "v"];
        self.words.iter().any(|word| own(word))
            && self.words.iter().all(|word| own(word) || FILLERS.contains(&word.as_str()))
    }

    /// Whether this is a name for the ConfState of raft-rs, whatever its value is.
    pub fn names_conf_state(&self) -> bool {
        self.has_part(&["confstate"]) && self.has_only(|word| word.starts_with("conf"))
    }

    /// Whether a value that decodes as a ConfState is the node's, if it has this name.
    pub fn may_name_members(&self) -> bool {
        const STEMS: [&str; 8] =
            ["conf", "cfg", "cs", "member", "voter", "peer", "cluster", "nodes"];
        self.has_only(|word| STEMS.iter().any(|stem| word.starts_with(stem)))
    }

    /// Unlike [`Words::may_name_members`], this excludes names that may stand for addresses or settings.
    pub fn names_members(&self) -> bool {
        self.has_only(|word| {
            word == "cs" || word.starts_with("member") || word.starts_with("voter")
        })
    }

    /// Whether this is the name of the message `SnapshotMetadata`.
    pub fn names_snapshot_metadata(&self) -> bool {
        self.has_part(&["snapshotmeta", "snapmeta"])
    }

    /// Whether the value counts compactions or commits. `compacted_count` counts entries, and may be an index.
    fn counts_events(&self) -> bool {
        const EVENTS: [&str; 6] =
            ["commit", "compaction", "compactions", "truncation", "truncations", "purges"];
        let says_number = self.has(&["count", "counter", "num", "runs", "total"]);
        self.has(&["commits"]) || (self.has(&EVENTS) && says_number)
    }

    /// Whether the value is computed from the bytes of a snapshot.
    pub fn names_check_of_snapshot(&self) -> bool {
        self.topic() == Some(Topic::Snapshot)
            && self.has_part(&["checksum", "crc", "hash", "sha", "digest"])
    }

    /// What a record with this name says about the extent of the log: `Snapshot`, `Purge`, `First` or
    /// `Last`. Settings and counters, such as `snapshot_interval`, say nothing.
    pub fn boundary(&self) -> Option<Topic> {
        const PARTS: [&str; 11] = [
            "meta", "metadata", "state", "data", "info", "current", "key", "group", "raft", "log",
            "id",
        ];
        let telling = self.words.iter().filter(|word| !PARTS.contains(&word.as_str()));
        let name = Words::of(Vec::from_iter(telling.cloned()).join(" ").as_bytes());
        match name.topic() {
            _ if name.is("first") => Some(Topic::First),
            _ if name.is("last") => Some(Topic::Last),
            Some(topic @ (Topic::First | Topic::Last)) if !name.says_term() => Some(topic),
            Some(topic @ (Topic::Snapshot | Topic::Purge)) if name.names_only(topic) => Some(topic),
            _ => None,
        }
    }

    /// Whether the name speaks of the end of something, as `tail` does.
    pub fn says_end(&self) -> bool {
        self.has(&[
            "last", "tail", "end", "head", "tip", "top", "max", "highest", "newest", "latest",
        ])
    }

    pub fn says_term(&self) -> bool {
        self.has(&["term"]) || self.joined.ends_with("term")
    }

    /// Whether a member of a log id with this name may be its term.
    pub fn abbreviates_term(&self) -> bool {
        matches!(&*self.joined, "t" | "tm" | "trm")
    }

    pub fn says_index(&self) -> bool {
        self.has(&["idx"]) || self.joined.ends_with("index")
    }

    pub fn says_node(&self) -> bool {
        self.has(&["node", "leader", "peer", "server"]) || matches!(&*self.joined, "id" | "nodeid")
    }

    /// Whether this is a name for term or vote that only Raft uses, with at most a prefix such as `meta/`.
    pub fn is_of_raft(&self) -> bool {
        let is_plain = |word: &String| {
            ["raft", "meta", "state", "stable", "vote", "term", "ballot"].contains(&word.as_str())
        };
        self.has_part(&["currentterm", "votedfor", "hardstate", "lastvote"])
            || self.says_raft()
            || self.words.iter().all(|word| is_plain(word) || word.len() == 1)
    }

    /// Whether the name is this one word and no more.
    pub fn is(&self, word: &str) -> bool {
        self.joined == word
    }

    /// Whether a name that speaks of a term or a vote means the node's own, as `voted_for` does.
    /// `voted_at`, `pre_vote` and `prev_term` only resemble such a name.
    fn is_exact(&self) -> bool {
        const ENDS: [&str; 14] = [
            "term",
            "vote",
            "voted",
            "for",
            "ballot",
            "cand",
            "candidate",
            "id",
            "node",
            "member",
            "peer",
            "server",
            "state",
            "hs",
        ];
        const OTHERS: [&str; 10] =
            ["pre", "prev", "previous", "old", "pending", "initial", "lease", "has", "is", "num"];
        self.topic().is_some_and(Topic::is_term_or_vote)
            && ENDS.iter().any(|end| self.joined.ends_with(end))
            && !self.has(&OTHERS)
    }

    pub fn topic(&self) -> Option<Topic> {
        let of_log = self.says_index() || self.says_term() || self.says_log() || self.has(&["seq"]);
        let says_vote = self.has(&["vote", "votes", "voted", "ballot", "candidate", "cand"])
            || self.has_part(&["votedfor", "votefor", "lastvote", "raftvote"]);
        let is_for_both =
            self.words.first().is_some_and(|first| first == "term") || self.has(&["and"]);
        let says_other =
            self.has_part(&OTHER_PARTS) || self.has(&OTHER_WORDS) || self.counts_events();
        Some(match () {
            () if self.has_part(&["appl"]) && !self.has_part(&["application", "member"]) => {
                Topic::Applied
            }
            () if says_other && !self.has(&["vote", "voted", "term"]) => Topic::Other,
            () if self.has_part(&["purg", "compact", "truncat", "trim", "prune"]) => Topic::Purge,
            () if self.has_part(&["snap", "lastincluded"]) => Topic::Snapshot,
            () if self.has_part(&["commit"]) => Topic::Commit,
            () if self.has_part(&["hardstate", "persistentstate"]) || self.has(&["hs"]) => {
                Topic::HardState
            }
            () if says_vote && self.says_term() && is_for_both => Topic::HardState,
            () if says_vote && self.says_term() => Topic::VoteTerm,
            () if says_vote => Topic::Vote,
            () if self.has(&["last", "max", "tail", "newest"]) && of_log => Topic::Last,
            () if self.has(&["first", "min", "start", "oldest", "base"]) && of_log => Topic::First,
            () if self.has(&["next"]) && of_log => Topic::Next,
            () if self.has(&["length", "len", "count", "size"]) => Topic::Count,
            () if self.says_term() => Topic::Term,
            () if self.has_part(&["meta", "state", "stable", "persist"])
                || self.has(&["conf", "election"]) =>
            {
                Topic::State
            }
            () if self.says_raft() && !self.says_log() => Topic::State,
            () => return None,
        })
    }
}

/// Parts of the names of members, settings and the state machine.
const OTHER_PARTS: [&str; 9] = [
    "member",
    "confstate",
    "voter",
    "peers",
    "cluster",
    "bootstrap",
    "statemachine",
    "schema",
    "format",
];
const OTHER_WORDS: [&str; 5] = ["sm", "fsm", "version", "nodes", "learners"];

pub fn topic(name: &str) -> Option<Topic> {
    Words::of(name.as_bytes()).topic()
}

/// Whether `name`, or one part of such a path as `raft/vote/eu`, is exactly that of a term or a vote.
pub fn is_exact(name: &str) -> bool {
    name.split(['/', ':', '.']).any(|part| Words::of(part.as_bytes()).is_exact())
}

/// The parts of a stable key such as `TABLE/KEY`, beginning with the last.
pub fn parts_of_key(key: &[u8]) -> impl Iterator<Item = Words> {
    key.rsplit(|byte| *byte == b'/').map(Words::of)
}

/// [`Words::boundary`] for a stable key. In a table for snapshots, every row is about a snapshot.
pub fn boundary_of(key: &[u8]) -> Option<Topic> {
    parts_of_key(key).filter_map(|part| part.boundary()).last()
}

/// Whether no state machine would keep its data in a table with this name.
pub fn is_only_for_records(table: &str) -> bool {
    let name = Words::of(table.as_bytes());
    name.is_commit_index()
        || name.names_conf_state()
        || name.boundary().is_some()
        || name.says_raft() && name.topic() == Some(Topic::State)
        || name.is_of_raft() && name.topic().is_some_and(Topic::is_term_or_vote)
}

/// Whether a table with this name is for the records of a log.
pub fn is_for_records(table: &str) -> bool {
    let is_of_log = |topic: Topic| matches!(topic, Topic::State | Topic::Commit | Topic::Purge);
    topic(table).is_some_and(|topic| topic.is_term_or_vote() || is_of_log(topic))
}

/// The letters and digits of a name, in lower case.
pub fn plain(name: &[u8]) -> String {
    let letters = name.iter().filter(|byte| byte.is_ascii_alphanumeric());
    letters.map(|byte| char::from(byte.to_ascii_lowercase())).collect()
}

fn has_part(name: &[u8], parts: &[&str]) -> bool {
    let name = plain(name);
    parts.iter().any(|part| name.contains(part))
}

/// The record that has this name in the programs with a named encoding.
pub fn record_named(name: &[u8]) -> Option<StateRecord> {
    Some(match &*plain(name) {
        "vote" | "ballot" | "hardstate" | "raftmeta" => StateRecord::HardState,
        "committed" => StateRecord::Committed,
        "purged" | "lastpurged" | "lastpurgedlogid" | "purgeboundary" => StateRecord::Purged,
        "snapshotindex" => StateRecord::SnapshotIndex,
        "snapshotterm" => StateRecord::SnapshotTerm,
        "snapshot" | "snapshotmetadata" => StateRecord::Snapshot,
        _ => return None,
    })
}

/// [`Topic::First`] or [`Topic::Last`], for an unmistakable name of the first or the last index.
pub fn end_named(name: &[u8]) -> Option<Topic> {
    match &*plain(name).replace("raft", "").replace("log", "") {
        "firstindex" | "firstidx" => Some(Topic::First),
        "lastindex" | "lastidx" => Some(Topic::Last),
        _ => None,
    }
}

pub fn may_name_vote(name: &[u8]) -> bool {
    has_part(name, &["vote", "ballot", "hardstate"]) && !has_part(name, &["voter"])
}

/// Whether a record with this name may belong to the state machine or list the members.
pub fn may_name_other_state(name: &[u8]) -> bool {
    has_part(name, &["applied", "member", "confstate", "snapshot"])
}

/// Whether a name may be that of a position in any sequence, as `tail` and `offset` are.
pub fn may_name_position(name: &[u8]) -> bool {
    has_part(name, &POSITIONS) || has_part(name, &["offset", "log"])
}

/// Whether a name may be that of an end of the log, its purge mark or its commit index.
pub fn may_name_mark(name: &[u8]) -> bool {
    has_part(name, &POSITIONS) && has_part(name, &["index", "idx", "log", "term", "entry"])
        || has_part(name, &["truncat", "compacted", "purge", "commit"])
}

const POSITIONS: [&str; 14] = [
    "first", "last", "next", "min", "max", "low", "high", "start", "end", "head", "tail", "base",
    "oldest", "newest",
];

/// A quick test for the many keys of a large table: does one have a part of a word for a record?
pub fn may_name_record(key: &[u8]) -> bool {
    const KEY_BYTES_MAX: usize = 96;
    const PARTS: [[u8; 4]; 14] = [
        *b"vote", *b"term", *b"ball", *b"stat", *b"meta", *b"comm", *b"purg", *b"comp", *b"trun",
        *b"snap", *b"last", *b"firs", *b"next", *b"leng",
    ];
    let is_part = |four: &[u8; 4]| PARTS.contains(&four.map(|byte| byte.to_ascii_lowercase()));
    key.len() <= KEY_BYTES_MAX && key.windows(4).filter_map(<[u8]>::first_chunk).any(is_part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_or_a_time_is_no_mark() {
        let names_only = |name: &str, topic| Words::of(name.as_bytes()).names_only(topic);
        for name in ["last_purged_log_id", "raft_last_purged", "compactedIndex", "truncated-up-to"]
        {
            assert!(names_only(name, Topic::Purge), "{name}");
        }
        for name in ["purged_at", "compaction_interval", "last_log_id", "purge_queue"] {
            assert!(!names_only(name, Topic::Purge), "{name}");
        }
        for name in ["snapshot_sequence", "last_snapshot_bytes", "snapshot_id"] {
            assert!(!names_only(name, Topic::Snapshot), "{name}");
        }
    }

    #[test]
    fn a_name_has_the_same_topic_in_every_spelling() {
        let cases = [
            (
                Some(Topic::Term),
                &["CurrentTerm", "current_term", "CURRENT-TERM", "currentterm", "raft_term"][..],
            ),
            (
                Some(Topic::Vote),
                &["votedFor", "LastVoteCand", "meta/vote", "raft_voted_for", "voted_member"],
            ),
            (Some(Topic::VoteTerm), &["LastVoteTerm", "voted_term"]),
            (Some(Topic::HardState), &["hard_state", "HardState", "term_and_vote"]),
            (Some(Topic::Purge), &["last_purged_log_id", "compacted_index"]),
            (Some(Topic::Last), &["last_log_index", "lastLogTerm"]),
            (Some(Topic::Applied), &["last_applied_log"]),
            (
                Some(Topic::Other),
                &["voters", "state_machine", "last_membership", "applied_membership"],
            ),
            (None, &["devoted", "terminal", "k", "raft_log", "last_login"]),
        ];
        for (wanted, names) in cases {
            names.iter().for_each(|name| assert_eq!(topic(name), wanted, "{name}"));
        }
    }
}
