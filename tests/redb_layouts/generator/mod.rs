//! Invents a program's log store from a seed: its tables, its layout file, and what they mean.

mod design;
mod encoding;
mod files;
mod history;
mod marks;
mod raft_rs;
mod records;
mod rows;
mod steps;
mod styles;
mod tree;

use std::collections::BTreeMap;
use std::fmt;

use fastrand::Rng;
use raftlog::model::{GroupId, LogId, LogIndex, Term};

use self::encoding::Places;
use self::files::balance;
use super::rules::{Log, Logs, runs};
use super::tables::{Cell, Contents, Type};

pub use self::design::{Design, Machine};
pub use self::encoding::Serialiser;
pub use self::files::{Files, add_machine_table};
pub use self::history::{History, Position};
pub use self::marks::Tail;
pub use self::raft_rs::{Grouping, MarkEncoding, RaftRsStore};
pub use self::steps::{Start, Step};
pub use self::styles::Style;

pub fn pick<T: Clone>(rng: &mut Rng, choices: &[T]) -> T {
    // The numbers that `usize` draws would depend on the platform.
    choices[rng.u32(..choices.len() as u32) as usize].clone()
}

/// What a FastLog has of a group besides its [`Log`], if a layout file was given.
pub struct Details {
    pub payloads: Vec<Vec<u8>>,
    pub commit: Option<LogIndex>,
    pub purged: Option<LogId>,
}

pub struct Case {
    design: Design,
    pub contents: Contents,
    pub layout_file: String,
    pub truth: Logs,
    pub details: BTreeMap<GroupId, Details>,
    /// The table of the state machine, if it has one of its own.
    pub machine_table: Option<&'static str>,
}

impl Case {
    pub fn draw(seed: u64) -> Case {
        let rng = &mut Rng::with_seed(seed);
        let design = Design::draw(rng);
        let history = |group| History::draw(rng, group, design.is_purged);
        let histories: Vec<_> = design.groups().into_iter().map(history).collect();
        let log = |history: &History| Log {
            terms: runs(history.entries.iter().map(|at| (at.index, at.term))),
            current_term: Some(history.current_term),
            vote: history.vote.map(|node| design.node(node).1),
        };
        let payload = |at: &Position| design.row(*at).0.payload(design.format);
        let details = |history: &History| Details {
            payloads: history.entries.iter().map(payload).collect(),
            commit: design.has_commit.then_some(LogIndex(history.commit)),
            purged: history
                .purged
                .map(|at| LogId { index: LogIndex(at.index), term: Term(at.term) }),
        };
        Case {
            contents: design.files(&histories).contents,
            layout_file: design.layout_file(&histories[0], true),
            truth: histories.iter().map(|it| (it.id(), log(it))).collect(),
            details: histories.iter().map(|it| (it.id(), details(it))).collect(),
            machine_table: design.machine_table(),
            design,
        }
    }
}

impl fmt::Display for Case {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?}\n\n{:?}\n\n{}", self.design, self.truth, self.layout_file)
    }
}

impl Design {
    /// What the program has in redb if its groups have these `histories`.
    pub fn files(&self, histories: &[History]) -> Files {
        let mut files = Files::new(Contents::new(self.format), self.serialiser);
        files.contents.create(self.table, self.key_form().0, self.row_type());
        for history in histories {
            for at in &history.entries {
                files.contents.set(
                    self.table,
                    &self.key(history.group, at.index),
                    Some(&self.row(*at).0),
                );
            }
            for record in self.records(history) {
                let address = self.address(&record, history.group);
                files.contents.create(&address.table, address.key_type, record.value_type);
                files.set(&address.table, &address.key, record.value.as_ref(), record.is_blank);
            }
        }
        self.add_machine(&mut files.contents);
        self.style.add_tables(&mut files.contents, histories);
        files
    }

    fn machine_table(&self) -> Option<&'static str> {
        match self.machine {
            Machine::Elsewhere | Machine::InLogTable => None,
            Machine::Beside => Some("kv"),
            Machine::BesideNumbered => Some("accounts"),
        }
    }

    /// The file of the state machine of a node that was born on FastLog.
    pub fn machine_file(&self) -> Option<Contents> {
        let mut contents = Contents::new(self.format);
        self.add_machine(&mut contents);
        Some(contents).filter(|contents| !contents.tables.is_empty())
    }

    fn add_machine(&self, contents: &mut Contents) {
        match self.machine {
            Machine::Elsewhere => {}
            Machine::Beside => add_machine_table(contents),
            Machine::BesideNumbered => {
                contents.create("accounts", Type::U64, Type::Bytes);
                for number in 1..=17 {
                    contents.set(
                        "accounts",
                        &Cell::number(number),
                        Some(&Cell::Plain(balance(number))),
                    );
                }
            }
            Machine::InLogTable => {
                contents.create(self.table, self.key_form().0, self.row_type());
                for number in 1..=17 {
                    let key = Cell::text(&format!("kv/job-{number}"));
                    contents.set(self.table, &key, Some(&self.hold(balance(number))));
                }
            }
        }
    }

    /// The layout file. It lists the record with the last id only `with_tail`.
    pub fn layout_file(&self, history: &History, with_tail: bool) -> String {
        let section = |head: &str, table: &str, key: &str, places: &Places| {
            let fields = places.iter().map(|(role, steps)| format!("{role} = \"{steps}\"\n"));
            format!(
                "\n{head}\ntable = \"{table}\"\nkey = \"{key}\"\n{}",
                fields.collect::<String>()
            )
        };
        let (_, places) = self.row(Position { index: 1, term: 1, leader: 1 });
        let mut file = "version = 1\n".to_owned();
        file += &section("[log]", self.table, self.key_form().1, &places);
        for record in self.records(history) {
            let address = self.address(&record, history.group);
            if with_tail || record.places.iter().all(|(role, _)| *role != "last_index") {
                file += &section("[[record]]", &address.table, &address.key_form, &record.places);
            }
        }
        file
    }
}
