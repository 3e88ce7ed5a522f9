//! Words that people try, and what raftlog calls them. A word that is unambiguous and harmless is an
//! alias of its command or flag instead, and is not listed here.

/// What people type, separated by spaces, and what it stands for.
pub type Synonyms = &'static [(&'static str, &'static str)];

pub const COMMANDS: Synonyms = &[
    ("dump-logs cat list read print", "dump"),
    ("tail", "dump --last=10"),
    ("head", "dump --limit=10"),
    ("hardstate state", "dump --state"),
    ("grep search", "inspect --grep"),
    ("stat stats", "inspect --stats"),
    ("members peers list-peers", "inspect"),
    ("jobs", "export"),
    ("script maintenance playbook", "runbook"),
    ("snapshots", "verify"),
    ("save archive snapshot create pack", "backup"),
    ("unpack extract", "restore"),
    ("fix salvage", "repair"),
    ("defrag shrink", "compact"),
    ("crash crash-test", "simulate"),
    ("benchmark", "bench"),
];
/// Commands that raftlog does not have, an explanation, and the closest command.
pub const ABSENT: &[(&str, &str, &str)] = &[
    ("prune forget expire", NO_RETENTION, "backup"),
    ("undo", WAYS_TO_UNDO, "revert"),
    ("import", "only the server can import jobs or keys; restore unpacks a backup", "restore"),
    ("hashkv", "raftlog prints no hash, but compare finds members whose data differs", "compare"),
    ("remove-peer add-peer leave force-leave", NO_MEMBERSHIP, "recover"),
];
/// The words that other tools put before a command.
pub const COMMAND_GROUPS: &str = "help operator raft snapshot endpoint";
const WAYS_TO_UNDO: &str = "`raftlog revert NODE` undoes raftlog's last change, if the server has not \
                            run since; `raftlog rewind` undoes a client's write; \
                            `raftlog rollback NODE` goes back from FastLog";
const NO_RETENTION: &str =
    "raftlog never deletes backups; its help shows a script that deletes old ones";
const NO_MEMBERSHIP: &str = "while a cluster has a leader, change its members with the server's \
                             own tool; recover is for a cluster that has lost its quorum";
pub const FLAGS: Synonyms = &[
    ("range indexes", "index"),
    ("dump log logs entry all", "entries"),
    ("vote votes meta metadata", "state"),
    ("stat statistics", "stats"),
    ("entries ops operations writes iterations count", "steps"),
    ("wait timeout", "lock-timeout"),
    ("y", "yes"),
    ("n dryrun plan list", "dry-run"),
    ("online hot running", "live"),
    ("from-format source-format input-format", "from"),
    ("to-format target-format", "to"),
    ("output-format write-out w", "output"),
    ("job variable", "key"),
    ("nodes", "cluster"),
    ("html", "report"),
    ("level", "compression"),
    ("raft-duration", "durability"),
];
/// In lower case and without punctuation.
pub const VALUES: Synonyms = &[
    ("bolt bbolt raftboltdb", "boltdb"),
    ("wal", "raftwal"),
    ("fast dkron dkronpro", "raftfastlog"),
    ("markdown", "md"),
    ("bash shell", "sh"),
    ("mem memory memoryfirst", "memfirst"),
    ("disk", "diskfirst"),
    ("medium", "mid"),
    ("text decoded decode pretty", "auto"),
    ("ndjson", "jsonl"),
    ("table txt plain", "text"),
];
/// Commands, the flags that they reject, and an explanation. A flag also stands for longer names
/// that continue after a hyphen, and `PATH` stands for a surplus path.
pub const NOTES: &[(&str, &str, &str)] = &[
    ("verify", "checksums checksum crc all deep", "verify always checks everything by default"),
    ("verify", "fix repair", "verify changes nothing, but prints the repair command if needed"),
    ("verify inspect", "compare against", "diff compares two logs, and compare checks a cluster"),
    ("inspect dump", "PATH", "give one store at a time; for several, use diff or compare"),
    ("inspect dump", "kind", "--kind selects Raft's entry types; to find a request, use --grep"),
    ("inspect dump verify", "force", "to read the log of a running server, use --live"),
    (
        "simulate",
        "duration seconds time",
        "the experiment runs for about a simulated minute; --rate sets its load",
    ),
    (
        "simulate",
        "threshold interval batch flush-policy flush-interval",
        "for a batch of 100 entries or 50 ms, use --flush batch:100,50",
    ),
    (
        "inspect dump",
        "segments segment frames pages",
        "`raftlog inspect PATH --records` lists the records of each file, with their offsets",
    ),
    (
        "migrate",
        "segment segments",
        "the application sets the size of segments when it opens the log; to convert it, use \
         `raftlog migrate SRC DST`",
    ),
    ("simulate", "group", "the experiment uses the longest group of the log"),
    ("backup migrate rollback restore", "verify check checksum", "the result is always verified"),
    ("backup", "gzip zstd compress c z", "to compress, end the name in .tar.gz or .tar.zst"),
    ("backup", "encrypt password passphrase", "raftlog does not encrypt archives; use age or gpg"),
    ("backup", "keep retain retention max-age prune", NO_RETENTION),
    ("backup", "endpoints http-addr address", "run raftlog on the node, with its data directory"),
    ("backup", "PATH", "backup accepts one source at a time; run it once for each node"),
    ("restore", "name initial", "restore keeps the node's name and members; recover changes them"),
    (
        "restore",
        "force f overwrite",
        "to replace the files of a stopped node and keep the old ones, use --in-place",
    ),
    ("backup migrate repair compact rewind", "force f overwrite", NO_OVERWRITING),
];
const NO_OVERWRITING: &str = "raftlog never overwrites a target: if it exists, choose another name";
/// Flags that people put before the only path of a command.
pub const PATH_FLAGS: &str = "data-dir datadir raft-dir path db file";
pub const SOURCE_FLAGS: &str = "source src input from";
pub const TARGET_FLAGS: &str = "out o output target dest dst destination to into";
/// Of those flags, the ones that may also precede a format, an index or a time.
pub const PREPOSITIONS: &str = "from to into";
/// Flags that people use for the two ends of a range of entries.
pub const RANGE_ENDS: [&str; 2] = [
    "from start begin min from-index start-index first-index min-index",
    "to end stop max to-index end-index last-index max-index",
];
/// The flags that select what `inspect` and `dump` show, which people also type without dashes.
pub const VIEWS: &str = "entries state records stats layout";
/// Flags whose value shows which of [`CHOICES`] was meant.
pub const VAGUE_FLAGS: &str = "format durability strategy level mode backend type output o";
/// Flags that have a list of values.
pub const CHOICES: [&str; 6] = ["output", "to", "render", "durability", "strategy", "engine"];

pub fn lists(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

pub fn synonym(table: Synonyms, word: &str) -> Option<&'static str> {
    table.iter().find(|(typed, _)| lists(typed, word)).map(|(_, meant)| *meant)
}
