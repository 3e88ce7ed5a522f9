//! Derives the layout of one candidate, on the assumption that it is the log.
//!
//! The term of an entry and the current term help to identify each other, so [`Trial::infer`] goes
//! back and forth:
//!
//! 1. The entries alone suggest a field for the term, and so the [`Family`] of the serialiser.
//! 2. That family and those terms select the current term and the vote among the records.
//! 3. A named codec is adopted if it decodes all sampled entries, and that cannot be chance.
//! 4. The current term and the codec settle which field of an entry is the term.
//!
//! [`examine`] then adds the other records, the doubts and the evidence for the score.

use super::entries::{Located, Numbers, Rows};
use super::gather::RecordRow;
use super::logs::Candidate;
use super::parts::Family;
use super::records::{add_future_mark, add_records, empty_record};
use super::sample::{SampledGroup, sample_groups};
use super::score::{Scored, Signs};
use super::vote::{Context, Votes};
use crate::api::StoreError;
use crate::codec::LeaderIdForm::TermAndNode;
use crate::codec::{Flavor, ValueCodec};
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::guesses::Guesses;
use crate::formats::redb::described::layout::{Log, LogLayout, RECORDS_MAX, Role};
use crate::formats::redb::described::log::Found;
use crate::formats::redb::described::reading::{Doubt, Reading, Subject};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::Type;
use crate::formats::redb::words::{Topic, Words};
use raftlog_model::{LogIndex, Term};

/// Fewer rows may fit a codec without field names by chance.
const CODEC_ROWS_MIN: usize = 8;

/// Reads the file as if `candidate` were its log. `None` if its keys do not fit, or its entries are
/// not in the codec that the user has `given`. The `skipped` entries are left out of the sample.
pub fn examine(
    pages: &Pages,
    tables: &[Table],
    candidate: &Candidate,
    all_rows: &[RecordRow<'_>],
    given: Option<ValueCodec>,
    skipped: &[LogIndex],
) -> Result<Option<Scored>, StoreError> {
    let mut layout = layout_of_keys(candidate, all_rows);
    let (description, found) = match Found::read(pages, tables, &layout, None) {
        Err(StoreError::Refused { .. }) => return Ok(None),
        read => read?,
    };
    let Some(key) = description.key_pattern(&candidate.table, &candidate.key) else {
        return Ok(None);
    };
    let of = description.value_type(&candidate.table).unwrap_or(Type::Bytes(None));
    let mut groups = sample_groups(pages, candidate, &key, &found, all_rows)?;
    for group in &mut groups {
        group.sample.retain(|(index, _)| !skipped.contains(index));
    }
    let Some(first) = groups.first() else { return Ok(None) };
    let samples = groups.iter().map(|group| &group.sample[..]).filter(|sample| !sample.is_empty());
    let entries = Rows { of: &of, groups: samples.collect() };
    let trial = Trial { candidate, given, groups: &groups, first, entries };

    let Some(inferred) = trial.infer(all_rows) else { return Ok(None) };
    let mark_readings = add_records(&mut layout, &groups, &inferred, &of);
    add_future_mark(&mut layout, tables, candidate);
    let signs = trial.signs(&inferred, tables, &found);
    let doubts = trial.doubts(&inferred, &layout, signs);

    let Located { term, index, leader, look_alikes, guessed_order, .. } = inferred.located;
    let codec = inferred.codec.map(|codec| codec.as_str().to_owned());
    layout.log = Log { term, index, leader, codec, ..layout.log };
    let guessed_fields = Vec::from_iter(guessed_order);
    let reading = Reading {
        layout,
        doubts,
        look_alikes,
        guessed_fields,
        is_given: false,
        is_of_own_records: false,
        types: None,
    };
    let outliers = inferred.outliers;
    Ok(Some(Scored { reading, signs, bounds: first.ends.bounds, outliers, mark_readings }))
}

/// A layout that only says which rows are the entries. It lists the rows that `candidate` excludes as
/// records, so that they are not read as entries.
fn layout_of_keys(candidate: &Candidate, all_rows: &[RecordRow<'_>]) -> LogLayout {
    let Candidate { table, key, .. } = candidate.clone();
    let excluded = all_rows.iter().filter(|row| candidate.excludes(row) && row.table.name == table);
    LogLayout {
        version: LogLayout::VERSION,
        file: None,
        guessed: Guesses::default(),
        records: excluded.take(RECORDS_MAX / 2).map(|row| empty_record(&row.place())).collect(),
        log: Log { table, key, term: None, index: None, leader: None, codec: None },
    }
}

/// A candidate with its sampled rows.
struct Trial<'t> {
    candidate: &'t Candidate,
    /// The codec that the user has named.
    given: Option<ValueCodec>,
    groups: &'t [SampledGroup<'t>],
    /// The first of `groups`. Only its current term helps to locate the term of an entry.
    first: &'t SampledGroup<'t>,
    entries: Rows<'t>,
}

/// Where a candidate keeps index, term and vote.
pub struct Inferred {
    pub located: Located,
    /// The current term and the vote of each sampled group.
    pub votes: Vec<Votes>,
    pub family: Option<Family>,
    pub codec: Option<ValueCodec>,
    /// Whether the entries alone left their term in doubt, or suggested another field.
    needs_current_term: bool,
    outliers: Vec<LogIndex>,
}

impl Trial<'_> {
    /// Takes the steps at the top of this module. `None` if the entries are not in the given codec.
    fn infer(&self, all_rows: &[RecordRow<'_>]) -> Option<Inferred> {
        let entries = &self.entries;
        let numbers = Numbers::find(entries);
        let by_entries = numbers.locate(entries, None, None);
        let codecs = self.fitting_codecs();

        let mut context = self.context(&numbers, &by_entries, &codecs, all_rows);
        let mut votes = self.find_votes(context);
        // The first byte of a varint below 251 is the same number in bincode, so a false term may have
        // suggested that family.
        if context.family == Some(Family::Bincode)
            && numbers.locate(entries, votes.first()?.term(), None).family(entries)
                == Some(Family::Varint)
        {
            context.family = Some(Family::Varint);
            votes = self.find_votes(context);
        }

        let first_votes = votes.first()?;
        let codec = codecs.into_iter().find(|codec| self.is_confirmed(*codec, first_votes));
        if self.given.is_some() && codec.is_none() {
            return None;
        }

        let located = numbers.locate(entries, first_votes.term(), codec);
        // The current term may have shown that another field is the term, in another byte order.
        let family = match (context.family, located.family(entries)) {
            (Some(Family::Little | Family::Big), own @ Some(Family::Little | Family::Big)) => own,
            _ => context.family,
        };
        Some(Inferred {
            needs_current_term: by_entries.doubt.is_some() || by_entries.term != located.term,
            outliers: numbers.outliers(
                entries,
                &located,
                votes.iter().filter_map(Votes::term).max(),
            ),
            located,
            votes,
            family,
            codec,
        })
    }

    fn has_entries(&self) -> bool {
        !self.entries.groups.is_empty()
    }

    /// The codecs of openraft, hashicorp/raft and protobuf that decode every sampled entry. If the user has
    /// named a codec, only that codec is tried.
    fn fitting_codecs(&self) -> Vec<ValueCodec> {
        let mut codecs = ValueCodec::IN_REDB.to_vec();
        codecs.retain(|&codec| {
            let is_of_library = codec.is_of_openraft()
                || matches!(codec, ValueCodec::RaftLog | ValueCodec::Protobuf(_));
            let is_tried = match self.given {
                Some(given) => codec == given,
                None => self.has_entries() && is_of_library,
            };
            is_tried && self.entries.fit(codec)
        });
        // Entries may fit both etcd and raft-rs, but only raft-rs is written in Rust, as redb is.
        if codecs.contains(&ValueCodec::Protobuf(Flavor::Eraftpb)) {
            codecs.retain(|codec| *codec != ValueCodec::Protobuf(Flavor::Raftpb));
        }
        codecs
    }

    /// What the entries say about the records of the first group.
    fn context(
        &self,
        numbers: &Numbers,
        by_entries: &Located,
        codecs: &[ValueCodec],
        all_rows: &[RecordRow<'_>],
    ) -> Context {
        let family = by_entries.family(&self.entries);
        let fits_raft_rs = codecs.iter().any(|codec| matches!(codec, ValueCodec::Protobuf(_)));
        let trusts_codec = self.given.is_some() || self.entries.len() >= CODEC_ROWS_MIN;
        let has_leader = by_entries.leader.is_some();
        // In a few entries of openraft, the leader 1 looks like the tag of an `Option`.
        let may_hide_leader = !has_leader
            && !trusts_codec
            && codecs.iter().any(|codec| matches!(codec, ValueCodec::Openraft(_, TermAndNode)));
        Context {
            codec: codecs.iter().copied().find(|codec| codec.is_of_openraft() && trusts_codec),
            family,
            bounds: self.first.ends.bounds,
            term_min: numbers.lowest_last_term(),
            term_near: numbers.highest_last_term(),
            has_leader: (self.has_entries() && !may_hide_leader).then_some(has_leader),
            has_own_messages: family == Some(Family::Protobuf) && !fits_raft_rs,
            is_of_raft_rs: fits_raft_rs
                || self.record_rows().any(|row| Words::of(row.name.as_bytes()).names_conf_state()),
            has_named_candidate: self.candidate.has_groups()
                && all_rows
                    .iter()
                    .any(|row| row.topic == Some(Topic::Vote) && row.is_named_for_vote()),
        }
    }

    /// The rows of all sampled groups that may be records.
    fn record_rows(&self) -> impl Iterator<Item = &RecordRow<'_>> {
        self.groups.iter().flat_map(|group| &group.rows).map(|(row, _)| *row)
    }

    /// Finds the current term and the vote of each group.
    fn find_votes(&self, mut context: Context) -> Vec<Votes> {
        let mut votes = Vec::new();
        for group in self.groups {
            let rows = Vec::from_iter(group.rows.iter().map(|(row, _)| *row));
            context.bounds = group.ends.bounds;
            votes.push(Votes::find(&rows, context));
            // These limits come from the entries of the first group, and apply to no other group.
            context.term_min = 0;
            context.term_near = None;
        }
        votes
    }

    /// Whether a `codec` that fits the entries is the application's. If other data may fit that codec
    /// too, it must also decode the current term that was found in the first group, unless the user has
    /// named it. Without entries, every codec must decode that term.
    fn is_confirmed(&self, codec: ValueCodec, votes: &Votes) -> bool {
        if self.has_entries() && (self.given.is_some() || !codec.may_match_by_chance()) {
            return true;
        }
        let hard =
            self.first.term_record(votes).and_then(|(row, _)| codec.hard_state(&row.value)?);
        hard.is_some_and(|hard| hard.term == votes.term().map(Term))
    }

    fn signs(&self, inferred: &Inferred, tables: &[Table], found: &Found) -> Signs {
        let candidate = self.candidate;
        let located = &inferred.located;
        let (says_log, says_raft) = candidate.names();
        let has_entries = self.has_entries();
        let has_current_term = inferred.votes.iter().any(|votes| votes.term().is_some());
        let own_table = tables.iter().find(|table| table.name == candidate.table);
        let is_alone = found.others.iter().all(|(_, rows)| *rows == 0);
        let is_term_named = located.term.as_ref().is_some_and(Field::is_named);
        Signs {
            says_log,
            says_raft,
            has_entries,
            has_sequence: self.first.sample.len() > 1,
            has_terms: located.term.is_some(),
            has_index: located.index.is_some(),
            has_proven_terms: located.doubt.is_none(),
            has_named_vote: self.record_rows().any(RecordRow::is_named_for_vote),
            has_current_term,
            has_groups: candidate.has_groups() && (has_current_term || found.groups.len() > 1),
            is_alone,
            has_evident_terms: located.is_evident && (is_term_named || is_alone),
            is_only_for_entries: has_entries
                || own_table.is_none_or(|table| table.definition.rows == 0),
            has_known_keys: !candidate.is_guess,
            has_plain_name: has_entries || Words::of(candidate.table.as_bytes()).names_entries(),
        }
    }

    /// The doubts about the terms of the entries, about the vote, and about the keys.
    fn doubts(&self, inferred: &Inferred, layout: &LogLayout, signs: Signs) -> Vec<Doubt> {
        let mut doubts = Vec::from_iter(inferred.located.doubt.clone());
        doubts.extend(vote_doubt(&inferred.votes, layout, signs.has_terms));
        if let [only] = &doubts[..] {
            doubts.extend(self.dependent_doubt(only, inferred));
        }
        // A store of raft-rs that has a table only for entries has no reason to use other keys.
        let key = &self.candidate.key;
        let has_usual_keys = signs.is_only_for_entries
            && key == "{index:u64be}"
            && self.first.rows.iter().any(|(row, _)| row.is_hard_state_of_raft_rs());
        if self.candidate.is_guess && !has_usual_keys {
            let words = format!(
                "raftlog finds no entries, and so only assumes that their keys are `{key}`"
            );
            doubts.push(Doubt::guess(Subject::Keys, words));
        }
        doubts
    }

    /// The terms of the entries and the current term help to identify each other. If there is a `doubt`
    /// about one of the two, the other is in doubt too, unless it was identified independently.
    fn dependent_doubt(&self, doubt: &Doubt, inferred: &Inferred) -> Option<Doubt> {
        let is_vote_by_position = self
            .groups
            .iter()
            .zip(&inferred.votes)
            .filter_map(|(group, votes)| group.term_record(votes))
            .any(|(row, claim)| !claim.has_names() && row.is_encoded_by_program());
        let (subject, words) = match doubt.subject {
            Subject::Terms if is_vote_by_position => (
                Subject::Vote,
                "the term and the vote are inferred from the terms of the entries, which are not confirmed",
            ),
            Subject::Vote if inferred.needs_current_term => (
                Subject::Terms,
                "the terms of the entries are inferred from the current term, which is not confirmed",
            ),
            _ => return None,
        };
        Some(Doubt { is_dependent: true, ..Doubt::guess(subject, words.to_owned()) })
    }
}

/// The doubt about the current term and the vote. What one group proves holds for all groups.
fn vote_doubt(votes: &[Votes], layout: &LogLayout, has_terms: bool) -> Option<Doubt> {
    // The exception is a vote in a row without a name: a group that lacks the row proves nothing about it.
    if let Some(guessed) = votes.iter().find(|votes| votes.has_unnamed_vote) {
        return guessed.doubt.clone();
    }
    let is_proven = |votes: &Votes| votes.doubt.is_none() && votes.term().is_some();
    if !votes.iter().any(is_proven)
        && let Some(doubt) = votes.iter().find_map(|votes| votes.doubt.clone())
    {
        return Some(doubt);
    }
    let words =
        "the entries have terms, but raftlog finds no record with the current term or the vote";
    (has_terms && !layout.has(Role::CurrentTerm))
        .then(|| Doubt::guess(Subject::Vote, words.to_owned()))
}
