//! Decides between postcard and bincode 2. Both write a number below 128 as one byte, so the first
//! rows of most logs decode in either. Larger numbers occur in the last rows, in the records and in
//! memberships.

use crate::api::StoreError;
use crate::codec::{Encoding, ValueCodec};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::discover::proof::SAMPLE_ROWS;
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::stable::{self, StateRecord};
use crate::formats::redb::tables::Table;

/// Gives the logs of one file the same encoding. postcard is tried first, so a young group is taken
/// for postcard even if the first rows of an older group prove bincode 2.
pub(super) fn unify(logs: &mut [(Table, ValueCodec)]) {
    let mut codecs = logs.iter().map(|(_, codec)| *codec);
    let is_bincode2 = |codec: &_| matches!(codec, ValueCodec::Openraft(Encoding::Bincode2, _));
    let Some(proven) = codecs.find(is_bincode2) else { return };
    let young = logs.iter_mut().filter(|(_, codec)| codec.look_alike() == Some(proven));
    young.for_each(|(_, codec)| *codec = proven);
}

/// Changes to the look-alike of the encoding if more of the log decodes in it. If both fit equally
/// well, the encoding stays, and `assigned` records the doubt.
pub(super) fn settle(pages: &Pages, assigned: &mut AssignedTables) -> Result<(), StoreError> {
    let codec = assigned.schema.codec;
    let Some(other) = codec.look_alike() else { return Ok(()) };
    let (own_fit, other_fit) = (fit(pages, assigned, codec)?, fit(pages, assigned, other)?);
    if other_fit > own_fit {
        assigned.set_codec(other);
    }
    assigned.look_alike = (other_fit == own_fit).then_some(other);
    Ok(())
}

/// How many of the records, and of the first and last entries and their memberships, decode in
/// `codec`.
fn fit(pages: &Pages, assigned: &AssignedTables, codec: ValueCodec) -> Result<usize, StoreError> {
    let mut decoded = 0;
    let [first_pages, last_pages, record_pages] = <[PageBuffer; 3]>::default();
    for (group, tables) in &assigned.groups {
        let (records, _) =
            stable::read(pages, &tables.record_tables, (group, codec), record_pages.clone())?;
        for (key, value) in &records {
            let record = StateRecord::of(key, &assigned.layout.confs);
            decoded += usize::from(record.is_some_and(|one| one.is_valid(codec, &value.bytes)));
        }
        let Some(log) = &tables.log else { continue };
        let from_start = log.walk(pages).with_buffer(first_pages.clone());
        let from_end = log.walk(pages).with_buffer(last_pages.clone()).backwards();
        for mut walk in [from_start, from_end] {
            let mut rows = 0;
            while rows < SAMPLE_ROWS
                && let Some(visit) = walk.step()
            {
                let Visit::Leaf(leaf) = visit? else { continue };
                rows += leaf.row_count();
                for row in 0..leaf.row_count() {
                    let entry = log.key.index(leaf.key(row)).zip(log.value(&leaf, row));
                    let Some((index, value)) = entry else { continue };
                    decoded += usize::from(codec.term_if_index_matches(value, index).is_some());
                    decoded += usize::from(codec.is_whole_membership(value));
                }
            }
        }
    }
    Ok(decoded)
}
