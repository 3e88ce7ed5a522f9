//! The help of the single flags that several commands have. A command declares the field, because it
//! has its own rules for combining the flag with others, and writes `#[arg(long, shared = NAME)]`.

use clap::Arg;

pub struct SharedFlag {
    value_name: Option<&'static str>,
    help: &'static str,
    /// The paragraph that `--help` adds.
    details: Option<&'static str>,
}

/// Lets clap's derive accept the attribute `shared`.
pub trait Shared {
    fn shared(self, flag: SharedFlag) -> Self;
}

impl Shared for Arg {
    fn shared(self, SharedFlag { value_name, help, details }: SharedFlag) -> Arg {
        let mut flag = self.help(help);
        if let Some(name) = value_name {
            flag = flag.value_name(name);
        }
        if let Some(details) = details {
            flag = flag.long_help(format!("{help}\n\n{details}"));
        }
        flag
    }
}

pub const ALONE: SharedFlag = SharedFlag {
    value_name: None,
    help: "Read the log alone, without the snapshots and other files next to it",
    details: Some(
        "These include leftover files, the log of a second backend, and a fastlog archive. A backup \
         leaves out only the fastlog archive, and packs the other files without checking them.",
    ),
};

pub const BASE: SharedFlag = SharedFlag {
    value_name: Some("BACKUP"),
    help: "A backup or a saved snapshot with missing entries or an earlier state; may be repeated",
    details: Some("For damaged entries, another node or a converted log will do too."),
};

pub const BEFORE: SharedFlag = SharedFlag {
    value_name: Some("INDEX"),
    help: "Use the state just before this entry",
    details: None,
};

pub const DRY_RUN: SharedFlag = SharedFlag {
    value_name: None,
    help: "Check everything, and only print the plan",
    details: None,
};

pub const FROM: SharedFlag = SharedFlag {
    value_name: Some("FORMAT"),
    help: "Format of SRC, if it is detected wrongly or is too damaged to be recognised",
    details: None,
};

pub const INDEX: SharedFlag = SharedFlag {
    value_name: Some("RANGE"),
    help: "Only these indexes: 100..200, 100-200, 42",
    details: Some(
        "Ranges are inclusive, and either end may be omitted, as in ..200. '~50' is the 50 highest.",
    ),
};

pub const IN_PLACE: SharedFlag = SharedFlag {
    value_name: None,
    help: "Change the stopped node; `revert` undoes this",
    details: Some("The files that are replaced are kept until `raftlog discard`."),
};

pub const MEMBER: SharedFlag = SharedFlag {
    value_name: Some("ID"),
    help: "Id of the node, if its files do not record it",
    details: None,
};

pub const OUT: SharedFlag = SharedFlag {
    value_name: Some("NEW"),
    help: "Where to write the result; it must not exist yet",
    details: None,
};

pub const REPORT: SharedFlag = SharedFlag {
    value_name: Some("FILE"),
    help: "Also write the result to a new file, as an HTML page",
    details: None,
};

pub const UNTIL: SharedFlag = SharedFlag {
    value_name: Some("TIME"),
    help: "Like --before, for the first entry after this time: 14:04, \"2026-12-20 14:04\", 2h",
    details: None,
};
