//! A program with a Raft of its own, which uses the engine as its guide shows.

use std::fs;
use std::path::Path;

use fastrand::Rng;
use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use raftlog::model::{LogId, LogIndex, Term};

use super::{LAYOUT, Program, STATE, Switched, convert, layout_of_peer};
use crate::redb_layouts::generator::{Design, Files, History, Start, Step, pick};
use crate::redb_layouts::own_store;
use crate::redb_layouts::rules::{FASTLOG, read_fastlog};

/// What raftlog is told about the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Told {
    Nothing,
    /// A layout that was written from the program's source.
    Layout,
    /// The same, but its `some` steps have no counts.
    PlainLayout,
    /// The same, but it lacks the record with the last id.
    LayoutWithoutTail,
    /// The whole layout as raftlog prints it for another node, with the types of the tables.
    PrintedLayout,
}

#[derive(Debug)]
pub struct OwnRaft {
    design: Design,
    told: Told,
    /// Whether a node that is born on FastLog stores the layout there.
    stores_layout: bool,
}

impl OwnRaft {
    fn layout(&self, histories: &[History]) -> String {
        let (design, history) = (&self.design, &histories[0]);
        let whole = design.layout_file(history, true);
        match self.told {
            Told::Nothing | Told::Layout => whole,
            Told::PlainLayout => whole.replace("some 2", "some").replace("some 3", "some"),
            Told::LayoutWithoutTail => design.layout_file(history, false),
            Told::PrintedLayout => {
                layout_of_peer(|peers| self.files(peers), histories, Some(&whole))
            }
        }
    }

    /// Converts without a layout file. `None` if raftlog asks for one, or takes the rows apart.
    fn convert_unaided(dir: &Path) -> Option<bool> {
        let has_warned = convert(dir, &[])?;
        if read_fastlog(dir).values().all(|it| it.state.schema.as_deref() == Some("layout")) {
            return Some(has_warned);
        }
        fs::remove_dir_all(dir.join(FASTLOG)).unwrap();
        _ = fs::remove_file(dir.join(STATE));
        None
    }
}

impl Program for OwnRaft {
    const MAY_ABSTAIN: bool = true;

    fn draw(rng: &mut Rng, start: Start) -> (OwnRaft, Vec<History>) {
        use Told::*;
        let design = Design::with_marks(rng, start);
        let marks = design.marks.unwrap();
        let all = [Nothing, Nothing, Layout, PlainLayout, LayoutWithoutTail, PrintedLayout];
        let told = match pick(rng, &all) {
            _ if start == Start::Born => PrintedLayout,
            // Nothing can know of a row that the program has not created yet.
            Nothing | LayoutWithoutTail if start == Start::Empty && marks.tail.is_some() => Layout,
            // An unlisted member at the end hides where a plain `some` ends.
            PlainLayout if marks.has_counter => Layout,
            told => told,
        };
        let first = pick(rng, &[1, 1, 1, 0]);
        let history = |group| History::at_start(rng, group, (start, first));
        let histories = design.groups().into_iter().map(history).collect();
        (OwnRaft { design, told, stores_layout: rng.bool() }, histories)
    }

    fn files(&self, histories: &[History]) -> Files {
        self.design.files(histories)
    }

    fn switch(&mut self, dir: &Path, start: Start, histories: &[History]) -> Switched {
        let unaided = (self.told == Told::Nothing).then(|| OwnRaft::convert_unaided(dir));
        if let Some(has_warned) = unaided.flatten() {
            return Switched { has_warned: Some(has_warned), ..Switched::default() };
        }
        let layout = self.layout(histories);
        fs::write(dir.join(LAYOUT), &layout).unwrap();
        if start != Start::Born {
            let has_warned = convert(dir, &["--redb-layout", LAYOUT]);
            assert!(has_warned.is_some(), "a correct layout is refused");
            return Switched { has_warned, ..Switched::default() };
        }
        let stored = self.stores_layout.then_some(&*layout);
        own_store::open(&dir.join(FASTLOG), stored).unwrap().0.close().unwrap();
        if let Some(machine) = self.design.machine_file() {
            machine.write(&dir.join(STATE));
        }
        Switched { needs_layout: !self.stores_layout, ..Switched::default() }
    }

    fn run(&self, dir: &Path, history: &History, steps: &[Step]) {
        run_on_engine(&self.design, &dir.join(FASTLOG), history, steps);
    }
}

pub fn run_on_engine(design: &Design, fastlog: &Path, history: &History, steps: &[Step]) {
    let log = FastLog::on_disk(fastlog, &Options::default().trial()).unwrap();
    let group = log.group(&history.id()).expect("the group");
    for step in steps {
        let mut batch = Batch::new();
        match step {
            Step::Vote { term, node } => {
                let node = node.map(|node| design.node(node).1);
                own_store::vote(&log, group, Term(*term), node).unwrap();
            }
            Step::Append(new) => {
                let row = |at| design.row(at).0.payload(design.format);
                let rows: Vec<_> = new.iter().map(|at| (Term(at.term), row(*at))).collect();
                own_store::replace(&log, group, new[0].index, &rows).unwrap();
            }
            Step::Commit(at) if design.has_commit => {
                batch.commit_index(group, LogIndex(at.index));
                log.write(batch).unwrap();
            }
            Step::Commit(_) => {}
            Step::Purge(at) => {
                let id = LogId { index: LogIndex(at.index), term: Term(at.term) };
                batch.compact(group, id, AppliedAndSynced::through(id.index));
                log.write(batch).unwrap();
            }
        }
    }
    log.close().unwrap();
}
