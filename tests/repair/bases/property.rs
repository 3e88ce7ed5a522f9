//! Three damaged replicas repair one another. Another cluster's log, with the same indexes and terms, is
//! always the first base.

use std::fs;
use std::path::{Path, PathBuf};

use fastrand::Rng;
use raftlog::model::Candidate;
use raftlog::store::Format;
use raftlog::store::open::can_salvage;
use serde_json::Value;

use super::history::{LOOK_ALIKE, Member, three_members};
use super::{Entries, files, read, repair, writers, zero_block_of};
use crate::support::codes::TORN_TAIL;
use crate::support::{ci_or_deep, used_len};

struct Cluster {
    dir: tempfile::TempDir,
    format: Format,
    members: [Member; 3],
}

impl Cluster {
    fn new(format: Format, seed: u64) -> Cluster {
        let cluster =
            Cluster { dir: tempfile::tempdir().unwrap(), format, members: three_members(seed, 1) };
        for member in &cluster.members {
            writers::write(format, member, &cluster.path(&member.id.to_string()));
        }
        writers::write(format, &three_members(seed, LOOK_ALIKE)[0], &cluster.path("foreign"));
        cluster
    }

    fn path(&self, name: &str) -> PathBuf {
        fs::create_dir_all(self.dir.path().join(name)).unwrap();
        self.dir.path().join(name).join("log")
    }

    /// Repairs `member`, and checks that nothing wrong is hidden. Returns the new log and the report.
    fn repair(&self, member: &Member) -> Result<(Entries, Value), String> {
        let own = member.id.to_string();
        let others = ["foreign", "3", "2", "1"].into_iter().filter(|it| *it != own);
        let (bases, out) =
            (Vec::from_iter(others.map(|it| self.path(it))), self.path(&format!("new-{own}")));
        let (code, result) =
            repair(&self.path(&own), &out, &Vec::from_iter(bases.iter().map(PathBuf::as_path)));
        if !out.exists() {
            // Nothing can be saved, or the damage hides the format.
            return if [1, 10].contains(&code) {
                Ok((Entries::new(), result))
            } else {
                Err(result.to_string())
            };
        }
        let (log, hard) = read(&out);
        let own_votes = [Candidate::Id(member.id), Candidate::Bytes(own.into_bytes().into())];
        if hard.vote.and_then(|it| it.candidate).is_some_and(|it| !own_votes.contains(&it)) {
            return Err(format!("the vote is not the node's own: {result}"));
        }
        // Damage to the last write looks like a torn one, and is reported as that.
        let dropped = result["dropped"].as_array().unwrap();
        let is_torn =
            dropped.iter().any(|it| it["reason"].as_str().unwrap().starts_with(TORN_TAIL));
        let term = hard.term.map(|it| it.0);
        if result["state"] == "newest"
            && code != 3
            && !(code == 4 && is_torn)
            && term != Some(member.term)
        {
            return Err(format!("the term is {:?}: {result}", hard.term));
        }
        self.check_entries(member, (&log, term), &result)
            .map_err(|why| format!("{why}: {result}"))?;
        Ok((log, result))
    }

    fn check_entries(
        &self,
        member: &Member,
        (log, term): (&Entries, Option<u64>),
        result: &Value,
    ) -> Result<(), String> {
        let is_in = |ranges: &Value, index: u64| {
            let mut ranges = ranges.as_array().unwrap().iter();
            ranges.any(|it| (it["first"].as_u64()..=it["last"].as_u64()).contains(&Some(index)))
        };
        let (bases, is_open) = (result["bases"].as_array().unwrap(), result["open_end"] == true);
        if bases[0]["unused"].is_null() {
            return Err("the other cluster was used".to_owned());
        }
        let mut outdated = 0;
        for (index, entry) in log.iter().filter(|(index, it)| member.log.get(index) != Some(it)) {
            let is_taken = bases.iter().any(|base| is_in(&base["taken"], *index));
            let is_committed = self.members[0].log.get(index) == Some(entry);
            // A node that has lost its newest term may get what the leader of the term before has sent.
            let is_of_last_known_term = term == Some(entry.0) && entry.0 < member.term;
            if is_taken && !(is_open && (is_committed || is_of_last_known_term)) {
                return Err(format!("a wrong entry {index} was taken"));
            }
            // Without checksums, a few zeros at the end of the file pass for a part of the payload.
            let zeros = entry.1.iter().rev().take_while(|byte| **byte == 0).count();
            let is_last = log.keys().next_back() == Some(index);
            let is_zeroed =
                self.format == Format::RaftFastlog && is_last && (1..24).contains(&zeros);
            outdated += u64::from(!is_zeroed);
        }
        if !is_open && Some(outdated) > result["unchecked"].as_u64() {
            return Err(format!("{outdated} entries are outdated"));
        }
        let may_be_cut = is_open || result["ends_on_sector_boundary"] == true;
        let is_reported = |index: &u64| {
            is_in(&result["holes"], *index)
                || (may_be_cut && Some(index) > log.keys().next_back())
                || (result["open_begin"] == true && Some(index) < log.keys().next())
        };
        match member.log.keys().find(|it| !log.contains_key(it) && !is_reported(it)) {
            Some(index) => Err(format!("entry {index} is lost")),
            None => Ok(()),
        }
    }
}

/// Runs `case` for each format and seed, and reports all failures together.
fn for_each_cluster(case: impl Fn(&Cluster, &mut Rng) -> Result<(), String>) {
    let mut failures = Vec::new();
    for (format, first) in
        Format::ALL.into_iter().filter(|it| can_salvage(*it)).zip((0..).step_by(1000))
    {
        for seed in first..first + ci_or_deep(4, 40) {
            let failure = case(&Cluster::new(format, seed), &mut Rng::with_seed(!seed)).err();
            failures.extend(failure.map(|why| format!("{format}, seed {seed}: {why}")));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn replicas_that_are_damaged_in_different_places_lose_no_entry() {
    for_each_cluster(|cluster, random| {
        // A block has at most 25 entries. So these spare both ends of a log, and no entry is lost thrice.
        let mut places = [random.u64(28..50), random.u64(50..105), random.u64(105..122)];
        random.shuffle(&mut places);
        // In raft-wal, one checksum covers about 55 entries.
        if cluster.format == Format::RaftWal {
            places = [135, 82, 28];
        }
        for (member, index) in cluster.members.iter().zip(places) {
            zero_block_of(&cluster.path(&member.id.to_string()), &member.log[&index].1, 4096);
        }
        for member in &cluster.members {
            let (log, result) = cluster.repair(member)?;
            if log != member.log || result["unchecked"] != 0 || result["holes_total"] != 0 {
                return Err(format!("node {} of {places:?} is incomplete: {result}", member.id));
            }
        }
        Ok(())
    });
}

/// Zeroes a block that has data, and prefers the last ones.
fn zero_any_block(log: &Path, random: &mut Rng) {
    let mut blocks = Vec::new();
    for file in files(log).into_iter().filter(|it| fs::metadata(it).unwrap().len() > 4096) {
        let used = used_len(&fs::read(&file).unwrap());
        blocks.extend((0..used).step_by(4096).map(|at| (file.clone(), at..used.min(at + 4096))));
    }
    let first = if random.bool() { blocks.len() - 5 } else { 0 };
    let (file, range) = blocks.swap_remove(random.usize(first..blocks.len()));
    let mut bytes = fs::read(&file).unwrap();
    bytes[range].fill(0);
    fs::write(file, bytes).unwrap();
}

fn damage_anywhere_and_repair(cluster: &Cluster, random: &mut Rng) -> Result<(), String> {
    for member in &cluster.members {
        for _ in 0..random.u8(1..3) {
            zero_any_block(&cluster.path(&member.id.to_string()), random);
        }
    }
    for member in &cluster.members {
        cluster.repair(member).map_err(|why| format!("node {}: {why}", member.id))?;
    }
    Ok(())
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn nothing_wrong_is_taken_wherever_the_damage_is() {
    for_each_cluster(damage_anywhere_and_repair);
}

/// With this seed, the last block of node 3 begins at the eighth byte of a header.
#[test]
fn a_zeroed_block_that_begins_inside_a_header_of_raft_engine_hides_nothing() {
    let seed = 6015;
    let cluster = Cluster::new(Format::RaftEngine, seed);
    damage_anywhere_and_repair(&cluster, &mut Rng::with_seed(!seed)).unwrap();
}
