//! A program that calls the library gets the refusals and the steps of the command line.

use std::cell::RefCell;
use std::sync::Arc;

use raftlog::advice::{Invocation, Step};
use raftlog::cli::printed;
use raftlog::exit::Exit;
use raftlog::model::Verb;
use raftlog::operations::migrate::{self, Job, JobSource};
use raftlog::recover::{self, Cluster, Recover};
use raftlog::runbook::Name;
use raftlog::runbook::steps::{self, Event, Part, Settings};
use raftlog::session::{Session, Unattended};
use raftlog::store::Format;

use crate::support::archives::unpack;
use crate::support::{raftlog, raftlog_commands, result_of, run_json, text};

fn session_for(asked: Invocation) -> Session {
    Session::new(asked, Arc::new(Unattended))
}

fn commands_of(steps: &[Step]) -> Vec<String> {
    steps.iter().filter_map(|step| step.command.as_ref()).map(printed).collect()
}

#[test]
fn recover_refuses_a_program_as_it_refuses_an_operator() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = temp.path().join("it's a cluster");
    std::fs::create_dir(&dir).expect("directory");
    unpack("dkron-3node", &dir);
    let [n1, n2] = ["n1", "n2"].map(|node| dir.join("dkron-3node").join(node));
    // The first needs no recovery, and the second does not show its id.
    for nodes in [vec![n1, n2.clone()], vec![n2]] {
        let session = session_for(Invocation::new(Verb::Recover).paths(&nodes));
        let cluster = Cluster { nodes: nodes.clone(), ..Cluster::default() };
        let answer = recover::run(&session, &Recover { cluster, ..Recover::default() });
        let failure = answer.failure.expect("a refusal");

        let words = Vec::from_iter(["recover"].into_iter().chain(nodes.iter().map(|it| text(it))));
        let (code, report) = run_json(&words);
        assert_eq!((answer.exit, code), (Exit::Refused, 12));
        assert_eq!(report["error"]["message"], failure.message);
        let (_, _, shown) = result_of(&raftlog(&words));
        assert!(!failure.steps().is_empty());
        assert_eq!(raftlog_commands(&shown), commands_of(&failure.steps()));
    }
}

#[test]
fn the_check_of_a_runbook_refuses_a_missing_log_and_passes_a_healthy_node() {
    let temp = tempfile::tempdir().expect("directory");
    let check = |log: &str| {
        let settings = Settings {
            name: "n1".to_owned(),
            data: temp.path().join("data"),
            log: log.into(),
            new_log: "raft.fastlog".into(),
            backups: temp.path().join("backups"),
            ..Settings::default()
        };
        let refusals = RefCell::new(Vec::new());
        let tell = |event: Event<'_>| {
            if let Event::Refused(failure) = event {
                refusals.borrow_mut().push(failure.message.clone());
            }
        };
        let session = session_for(Invocation::new(Verb::Runbook));
        let ended = steps::run(&session, Name::RedbToFastlog, Part::Check, &settings, &tell);
        let mut refusals = refusals.into_inner();
        refusals.extend(ended.err().map(|failure| failure.message));
        refusals
    };
    for dir in ["data", "backups"] {
        std::fs::create_dir(temp.path().join(dir)).expect("directory");
    }
    let fixture = crate::support::fixtures().join("rust-app/raft.redb");
    std::fs::copy(fixture, temp.path().join("data/raft.redb")).expect("a copy");
    assert_eq!(check("raft.redb"), [""; 0]);
    let refusals = check("other.redb");
    assert!(matches!(&refusals[..], [only] if only.contains("other.redb")), "{refusals:?}");
}

#[test]
fn one_session_converts_a_node_and_back() {
    let temp = tempfile::tempdir().expect("directory");
    let node = temp.path().to_owned();
    let fixture = crate::support::fixtures().join("rust-app/raft.redb");
    std::fs::copy(fixture, node.join("raft.redb")).expect("a copy");
    let session = session_for(Invocation::new(Verb::Migrate).argument(&node));
    let in_place =
        |to| Job { is_in_place: true, ..Job::new(&session, JobSource::One(node.clone()), to) };
    for to in [Format::FastLog, Format::Redb] {
        let answer = migrate::run(&session, &in_place(to));
        assert!(answer.failure.is_none(), "{:?}", answer.failure);
        let (_, report) = run_json(&["inspect", text(&node)]);
        assert_eq!(report["source"]["format"], to.as_str(), "{report}");
    }

    let mut misused = in_place(Format::Redb);
    misused.request.own_records = true;
    assert_eq!(migrate::run(&session, &misused).exit, Exit::Usage);
}
