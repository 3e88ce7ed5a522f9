//! Compares the records of the old log with their copies in the FastLog.
//!
//! The conversion keeps a copy or a checksum of each record, so one that the engine cannot decode still
//! shows a write by its bytes. Decoding tells a later term from an earlier one, and a vote from a commit index.

use std::io;

use super::numbers::{has_no_value, is_two_numbers_and_flag, read_field};
use super::redb_file::RedbFile;
use super::{Converted, json};
use raftlog_model::bytes::crc32;
use raftlog_model::{Candidate, Term, Vote};

/// The fields of raft-rs's HardState, as a layout describes them.
const HARD_STATE: &str =
    r#"{"current_term":"protobuf 1","vote":"protobuf 2, none 0","commit":"protobuf 3"}"#;
/// The same for the vote of openraft in JSON.
const JSON_VOTE: &str =
    r#"{"current_term":"json leader_id.term","vote":"json leader_id.node_id, none 0"}"#;
/// The same in bincode 1, postcard and bincode 2, each after the step that reads one of its numbers.
const BINARY_VOTES: [(&str, &str); 3] = [
    ("u64le", r#"{"current_term":"u64le","vote":"u64le, u64le, none 0"}"#),
    ("varint", r#"{"current_term":"varint","vote":"varint, varint, none 0"}"#),
    ("bincode", r#"{"current_term":"bincode","vote":"bincode, bincode, none 0"}"#),
];
/// A record that has the vote in an unknown place.
const OPAQUE_VOTE: &str = r#"{"vote":"unknown"}"#;

/// The usual keys of a candidate. A node that has not voted may have no such row, and its layout then has none.
const CANDIDATE_KEYS: [&str; 6] =
    ["voted_for", "voted-for", "votedFor", "VotedFor", "vote", "LastVoteCand"];

/// Begins the value that a conversion stores instead of a record whose contents are in the HardState.
const SUPPLEMENT: &[u8] = br#"{"in":"#;

/// A record that the old log has, and the FastLog may have.
struct Record<'c> {
    /// A JSON object with the field of each role.
    fields: String,
    old_row: Vec<u8>,
    own_row: Option<&'c [u8]>,
    /// Whether `own_row` was equal to the old log's row at the conversion, or both were absent.
    was_copied: bool,
}

impl Record<'_> {
    fn field(&self, role: &str) -> Option<&str> {
        json::find(&self.fields, role)
    }

    fn old(&self, role: &str) -> Option<u64> {
        read_field(self.field(role)?, &self.old_row)
    }

    fn own(&self, role: &str) -> Option<u64> {
        read_field(self.field(role)?, self.own_row?)
    }

    /// Whether the layout gives it more than a table and a key.
    fn has_role(&self) -> bool {
        json::items(&self.fields).len() > 2
    }

    /// Whether the state machine writes this record too.
    fn is_of_state_machine(&self) -> bool {
        self.field("applied").or(self.field("snapshot")).is_some()
    }

    fn differs(&self) -> bool {
        self.own_row != Some(self.old_row.as_slice())
    }
}

impl Converted<'_> {
    /// Whether `file` has a term, a vote or a snapshot that the group lacks.
    pub(super) fn has_later_record(&self, file: &RedbFile<'_>) -> io::Result<bool> {
        let records = self.records_in(file)?;
        let mut changed = records.iter().filter(|record| record.differs());
        if changed.clone().any(|record| self.points_beyond_log(record)) {
            return Ok(true);
        }
        // The program may keep its term in the HardState, or in the converted record.
        let own_terms = records.iter().filter_map(|record| record.own("current_term"));
        let own_term = own_terms.chain(self.state.hard.term.map(|term| term.0)).max().unwrap_or(0);
        let old_term = records.iter().filter_map(|record| record.old("current_term")).max();
        if let Some(old_term) = old_term.filter(|old_term| *old_term != own_term) {
            // A program may move only its entries to FastLog, and go on voting in the redb file.
            let has_voted_here = own_term > self.noted_number("left_terms.1").unwrap_or(0);
            return Ok(old_term > own_term && (has_voted_here || !self.has_appended()));
        }
        if old_term > self.noted_number("left_terms.1") && self.has_voted_twice(&records) {
            return Ok(true);
        }
        if self.has_appended() {
            return Ok(false);
        }
        Ok(changed.any(|record| self.has_other_vote(record)) || self.has_first_vote(file)?)
    }

    /// Whether the HardState and the `records` have different candidates for the current term of both logs.
    fn has_voted_twice(&self, records: &[Record<'_>]) -> bool {
        let hard = &self.state.hard;
        let Some(Vote { term, candidate: Some(Candidate::Id(own)) }) = &hard.vote else {
            return false;
        };
        // A vote with a term of its own may be left from an earlier term.
        if *term != hard.term || records.iter().any(|record| record.field("vote_term").is_some()) {
            return false;
        }
        let has_term = |record: &Record<'_>| record.old("current_term").map(Term) == hard.term;
        let has_other_candidate = |record: &Record<'_>| {
            let has_voted =
                record.field("vote").is_some_and(|field| !has_no_value(field, &record.old_row));
            has_voted && record.old("vote").is_some_and(|id| id != *own)
        };
        records.iter().any(has_term) && records.iter().any(has_other_candidate)
    }

    /// Whether the layout has the vote, and each record with a role has the bytes that were converted.
    pub(super) fn has_records_as_converted(&self, file: &RedbFile<'_>) -> io::Result<bool> {
        let listed = self.noted_list("described.layout.record");
        if !listed.iter().any(|record| json::find(record, "vote").is_some()) {
            return Ok(false);
        }
        let records = self.records_in(file)?;
        let mut with_role = records.iter().filter(|record| record.has_role());
        Ok(with_role.all(|record| self.was_converted(&record.old_row) == Some(true)))
    }

    /// Whether a candidate has appeared beside the term, in a log that had none at the conversion.
    fn has_first_vote(&self, file: &RedbFile<'_>) -> io::Result<bool> {
        let records = self.noted_list("described.layout.record");
        let record_with = |role| records.iter().find(|record| json::find(record, role).is_some());
        if record_with("vote").is_some() {
            return Ok(false);
        }
        let Some(of_term) = record_with("current_term") else { return Ok(false) };
        let Some(table) = self.table_of(of_term).and_then(|name| file.table(&name)) else {
            return Ok(false);
        };
        for key in CANDIDATE_KEYS {
            let is_listed = records.iter().any(|record| json::find(record, "key") == Some(key));
            let own_row = self.own_row(json::find(of_term, "table").unwrap_or(""), key, true);
            if !is_listed && own_row.is_none() && file.value_of(table, key, self.name)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn records_in(&self, file: &RedbFile<'_>) -> io::Result<Vec<Record<'_>>> {
        let has_layout = self.noted("described").is_some();
        let mut places = self.places();
        if has_layout {
            places =
                self.noted_list("described.layout.record").into_iter().map(Into::into).collect();
        }
        let mut records = Vec::new();
        for place in places {
            let Some(key) = json::find(&place, "key") else { continue };
            let Some(table) = self.table_of(&place).and_then(|name| file.table(&name)) else {
                continue;
            };
            let Some(old_row) = file.value_of(table, key, self.name)? else { continue };
            let own_row = self.own_row(json::find(&place, "table").unwrap_or(""), key, has_layout);
            let own_row = own_row.filter(|own_row| !own_row.starts_with(SUPPLEMENT));
            // The note of a log in a named encoding has only the role of each record.
            let fields = match json::find(&place, "role") {
                None => place.clone(),
                Some("vote") => self.fields_of_vote(&old_row).to_owned(),
                Some(_) => continue,
            };
            records.push(Record {
                fields,
                old_row,
                own_row,
                was_copied: has_layout || own_row.is_some(),
            });
        }
        Ok(records)
    }

    /// The copy of the row `key` of `table`. A named encoding may have a name of its own for that copy.
    fn own_row(&self, table: &str, key: &str, has_layout: bool) -> Option<&[u8]> {
        let stable = &self.state.stable;
        let mut value = stable.get(format!("{table}/{key}").as_bytes());
        if !has_layout {
            value = value.or(stable.get(key.as_bytes()));
        }
        value.map(|value| &*value.bytes)
    }

    /// Whether any record had this value at the conversion. Release 0.8.0 has not noted that.
    fn was_converted(&self, row: &[u8]) -> Option<bool> {
        let checksums = self.noted_list("leftovers.values");
        if checksums.is_empty() {
            return None;
        }
        Some(checksums.contains(&crc32(row).to_string().as_str()))
    }

    fn fields_of_vote(&self, row: &[u8]) -> &'static str {
        let left_term = self.noted_number("left_terms.1").unwrap_or(0).max(1);
        let has_term = |fields: &&str| {
            json::find(fields, "current_term").and_then(|field| read_field(field, row))
                >= Some(left_term)
        };
        let mut candidates = vec![HARD_STATE, JSON_VOTE];
        for (step, fields) in BINARY_VOTES {
            if is_two_numbers_and_flag(step, row) {
                candidates.push(fields);
            }
        }
        candidates.into_iter().find(has_term).unwrap_or(OPAQUE_VOTE)
    }

    /// Whether `record` names an entry that the group has not reached, as it does after a snapshot.
    fn points_beyond_log(&self, record: &Record<'_>) -> bool {
        // The state machine of the FastLog build stores a snapshot before the log does.
        if record.is_of_state_machine() && self.is_known_to_have_run() {
            return false;
        }
        let mut index = record.old("purged").max(record.old("snapshot"));
        if !self.has_appended() {
            index = index.max(record.old("commit")).max(record.old("last_index"));
        }
        index > Some(self.last_index()).max(self.state.hard.commit.map(|commit| commit.0))
    }

    /// Whether the old log has got a vote in `record`. Neither log is known to be in a later term.
    fn has_other_vote(&self, record: &Record<'_>) -> bool {
        let own_vote = self.state.hard.vote.clone().unwrap_or_default();
        if record.old("vote_term").map(Term) > own_vote.term.max(record.own("vote_term").map(Term))
        {
            return true;
        }
        let knows_term =
            record.field("current_term").is_none() || record.old("current_term").is_some();
        let Some(field) = record.field("vote") else {
            return !knows_term && self.has_changed_in_old_log(record);
        };
        if knows_term && has_no_value(field, &record.old_row) {
            return false;
        }
        match record.old("vote").filter(|_| knows_term) {
            Some(id) => {
                own_vote.candidate != Some(Candidate::Id(id)) && record.own("vote") != Some(id)
            }
            None => self.has_changed_in_old_log(record),
        }
    }

    /// Whether a write to the old log is the reason why the two rows of `record` differ.
    fn has_changed_in_old_log(&self, record: &Record<'_>) -> bool {
        if record.is_of_state_machine() {
            return false;
        }
        if self.was_converted(&record.old_row) == Some(false) {
            return true;
        }
        if record.own_row.and_then(|own_row| self.was_converted(own_row)) == Some(false) {
            return false;
        }
        // Either row may be the later one, unless the FastLog has never run.
        record.was_copied && !self.is_known_to_have_run()
    }
}
