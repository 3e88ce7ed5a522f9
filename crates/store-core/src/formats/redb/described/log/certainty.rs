//! What is certain about a log, for a conversion that copies every row and writes nothing from a record.

use std::collections::BTreeSet;

use super::{DescribedLog, other_places_of_vote};
use crate::api::StoreError;
use crate::formats::redb::described::reading::{Reading, Subject};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::{is_for_records, may_name_vote};

/// The search for a vote reads each table again, and no application hides its vote among more tables.
const SEARCHED_TABLES_MAX: usize = 256;

impl DescribedLog {
    /// Why the keys of the entries are not certain, or their terms if the caller `needs_terms`.
    pub fn doubt_about_entries(&self, needs_terms: bool) -> Option<&str> {
        let doubt = self.reading.doubts.iter().find(|doubt| match doubt.subject {
            Subject::Keys | Subject::Emptiness => true,
            Subject::Terms => needs_terms,
            Subject::Vote | Subject::Record(_) => false,
        });
        let has_guessed_term = needs_terms && self.description.guessed.has_field_of_log("term");
        if has_guessed_term || self.description.guessed.has_field_of_log("key") {
            return Some("the layout file still has a guess about `log`");
        }
        doubt.map(|doubt| doubt.words.as_str())
    }

    /// The description without any guess.
    pub fn certain_description(&self) -> RecordedLayout {
        let mut description = self.description.clone();
        let doubts = self.reading.guessed_fields.clone();
        description.layout = Reading { doubts, ..Reading::recorded(&description) }.proven();
        description.is_confirmed = self.reading.is_given && description.guessed.is_empty();
        description.without_guesses()
    }

    /// Whether `table` has entries, and no other row.
    pub fn has_only_entries(&self, table: &Table) -> bool {
        let has_records = self.description.layout.records.iter().any(|it| it.table == table.name);
        let has_other_rows = self.found.others.iter().any(|(name, _)| *name == table.name);
        self.description.is_log_table(table) && !has_records && !has_other_rows
    }

    /// The names of the `tables` that have the entries, or that have or may have a record of the log.
    pub fn tables_of_log(
        &self,
        pages: &Pages,
        tables: &[Table],
    ) -> Result<BTreeSet<String>, StoreError> {
        let guessed =
            RecordedLayout::new(self.reading.layout.clone(), self.description.types.clone());
        let has_vote = guessed.layout.records.iter().any(|record| record.has_term_or_vote());
        let mut names = BTreeSet::new();
        for (position, table) in tables.iter().enumerate() {
            let name = &table.name;
            let is_listed = guessed.layout.log.table == *name || guessed.has_record_of_log_in(name);
            // A node that has not voted yet has no row that shows the table.
            let may_get_vote = !has_vote
                && table.definition.rows == 0
                && (is_for_records(name) || may_name_vote(name.as_bytes()));
            let is_searched = !is_listed && position < SEARCHED_TABLES_MAX;
            let alone = std::slice::from_ref(table);
            if is_listed
                || may_get_vote
                || is_searched
                    && !other_places_of_vote(pages, alone, &guessed, &self.found)?.is_empty()
            {
                names.insert(name.clone());
            }
        }
        Ok(names)
    }
}
