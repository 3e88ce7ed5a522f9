//! The intact logs in `fixtures/redb/cases/`, and what was written into them.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::LazyLock;
use std::{fmt, fs};

use data_encoding::HEXLOWER;
use raftlog::model::{Candidate, GroupId};
use serde_json::Value;
use tempfile::TempDir;

use super::rules::{Log, Logs, SOURCE, named, runs};
use super::tables::{Contents, Type};
use crate::support::archives::inflated;
use crate::support::fixtures;

/// The files of the archives, by name.
static FILES: LazyLock<BTreeMap<String, Vec<u8>>> = LazyLock::new(|| {
    let mut files = BTreeMap::new();
    for archive in ["redb-layouts", "redb-home-made", "redb-format-2", "redb-shared-damaged"] {
        let tar = inflated(&fixtures().join(format!("redb/cases/{archive}.tar.gz")));
        for member in tar::Archive::new(&tar[..]).entries().unwrap() {
            let (mut member, mut bytes) = (member.unwrap(), Vec::new());
            member.read_to_end(&mut bytes).unwrap();
            files.insert(member.path().unwrap().display().to_string(), bytes);
        }
    }
    files
});

/// A new directory that has the log `name` as `SOURCE`.
pub fn directory_with(name: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join(SOURCE), &FILES[&format!("{name}.redb")]).unwrap();
    dir
}

pub struct Sample {
    pub name: String,
    pub truth: Logs,
    own_types: Vec<Type>,
}

impl Sample {
    pub fn all() -> Vec<Sample> {
        let expected = fs::read(fixtures().join("redb/cases/redb-layouts.json")).unwrap();
        let expected: BTreeMap<String, Value> = serde_json::from_slice(&expected).unwrap();
        let programs = expected.iter().map(|(name, expected)| Sample::of_program(name, expected));
        let go_keys = [
            "bincode",
            "json-go-names",
            "json-logs-conf",
            "msgpack-go",
            "msgpack-snake",
            "msgpack-vec",
        ];
        let other_keys =
            ["json-hard-state", "json-log-stable", "msgpack-array", "term-as-u64", "term-snake"];
        programs
            .chain(go_keys.map(|name| Sample::home_made(name, named("node2"))))
            .chain(other_keys.map(|name| Sample::home_made(name, Candidate::Id(2))))
            .collect()
    }

    pub fn named(name: &str) -> Sample {
        Sample::all().into_iter().find(|sample| sample.name == name).expect(name)
    }

    /// A new directory with the log, and what real redb reads in it.
    pub fn unpack(&self) -> (TempDir, Contents) {
        let dir = directory_with(&self.name);
        let contents = Contents::read(&dir.path().join(SOURCE), &self.own_types);
        (dir, contents)
    }

    fn of_program(name: &str, expected: &Value) -> Sample {
        let number = |field: &str| expected[field].as_u64().unwrap();
        let term = |index| match index {
            ..=60 => 1,
            61..=140 => 2,
            141..=260 => 4,
            _ => number("last_term"),
        };
        let terms = runs((number("first_index")..=number("last_index")).map(|it| (it, term(it))));
        let vote = expected["vote"].as_str().unwrap();
        let vote = match (vote.parse(), HEXLOWER.decode(vote.as_bytes())) {
            (Ok(id), _) => Candidate::Id(id),
            (_, Ok(bytes)) => named(bytes),
            _ => named(vote),
        };
        let own_types = (expected["tables"].as_array().unwrap().iter())
            .filter_map(|table| table["value"].as_str()?.strip_prefix("custom:"))
            .map(|name| Type::Own { name: name.to_owned(), width: None })
            .collect();
        let log = Log { terms, current_term: Some(number("current_term")), vote: Some(vote) };
        Sample { name: name.to_owned(), truth: [(GroupId::Unnamed, log)].into(), own_types }
    }

    fn home_made(name: &str, vote: Candidate) -> Sample {
        let terms = vec![(1, 19, 1), (20, 39, 2), (40, 50, 3)];
        let log = Log { terms, current_term: Some(3), vote: Some(vote) };
        Sample { name: name.to_owned(), truth: [(GroupId::Unnamed, log)].into(), own_types: vec![] }
    }
}

impl fmt::Display for Sample {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.name)
    }
}
