//! Gives hashicorp/raft's entries back as a program in Rust has written them. Go sorts the fields by
//! name and has one type for text and bytes. serde keeps the order of the struct, and has two types.

use serde::{Deserialize, Serialize};

use crate::api::StoreError;
use crate::codec::ValueCodec;
use crate::formats::redb::described::{Name, Node, Syntax};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::words::Words;
use raftlog_model::SharedSort;

/// An entry has six fields. A map with many more is no struct.
const FIELDS_MAX: usize = 32;

/// The names of the fields in their order, each with whether it has msgpack's type for bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MapStyle(Vec<(String, bool)>);

/// The name of a field as text, that name as it is stored, and the stored value.
type StoredField<'r> = (String, &'r [u8], &'r [u8]);

fn fields(row: &[u8]) -> Option<Vec<StoredField<'_>>> {
    let (Node::Map(_), mut start) = Syntax::Msgpack.node(row)? else { return None };
    let field = |(name, at): (Name<'_>, usize)| {
        let Name::Text(name) = name else { return None };
        let end = at + Syntax::Msgpack.len(row.get(at..)?)?;
        let stored_name = row.get(std::mem::replace(&mut start, end)..at)?;
        Some((String::from_utf8(name.to_vec()).ok()?, stored_name, row.get(at..end)?))
    };
    let all: Vec<_> =
        Syntax::Msgpack.members(row).take(FIELDS_MAX).map(field).collect::<Option<_>>()?;
    (start == row.len()).then_some(all)
}

impl MapStyle {
    /// The style that the first entries of a file show. `None` if it is Go's.
    pub fn of(pages: &Pages, assigned: &AssignedTables) -> Result<Option<MapStyle>, StoreError> {
        let mut logs = assigned.logs().filter(|_| assigned.schema.codec == ValueCodec::RaftLog);
        let Some((_, log)) = logs.find(|(_, log)| log.table.definition.rows > 0) else {
            return Ok(None);
        };
        let of_leaf = |leaf: &Leaf| {
            let rows: Vec<_> =
                (0..leaf.row_count()).filter_map(|row| fields(log.value(leaf, row)?)).collect();
            let has_bytes = |name: &String| {
                let mut values = rows.iter().flatten().filter(|(own, ..)| own == name);
                values.any(|(.., value)| {
                    matches!(Syntax::Msgpack.node(value), Some((Node::Binary(_), _)))
                })
            };
            let longest = rows.iter().max_by_key(|fields| fields.len()).into_iter().flatten();
            Some(MapStyle(longest.map(|(name, ..)| (name.clone(), has_bytes(name))).collect()))
        };
        let is_of_go = |MapStyle(fields): &MapStyle| {
            fields.is_sorted() && fields.iter().all(|(_, is_bytes)| !is_bytes)
        };
        Ok(log.walk(pages).find_leaf(of_leaf)?.filter(|style| !is_of_go(style)))
    }

    /// An entry that Go would write as `row`, in this style.
    pub fn apply(&self, row: &[u8]) -> Option<Vec<u8>> {
        let mut all = fields(row)?;
        let position = |name: &String| self.0.iter().position(|(own, _)| own == name);
        all.order_by_key(|(name, ..)| position(name).unwrap_or(usize::MAX));
        let mut styled = row.get(..Syntax::Msgpack.node(row)?.1)?.to_vec();
        for (name, stored_name, value) in all {
            styled.extend_from_slice(stored_name);
            match (Syntax::Msgpack.node(value)?.0, position(&name).and_then(|at| self.0.get(at))) {
                (Node::Text(bytes), Some((_, is_bytes))) => {
                    styled.extend(head(bytes.len(), *is_bytes)?);
                    styled.extend_from_slice(&bytes);
                }
                _ => styled.extend_from_slice(value),
            }
        }
        Some(styled)
    }
}

/// The shortest beginning that today's msgpack has for bytes or a text of this length.
fn head(len: usize, is_bytes: bool) -> Option<Vec<u8>> {
    let (length, first) =
        (u32::try_from(len).ok()?.to_be_bytes(), if is_bytes { 0xc4 } else { 0xd9 });
    Some(match length {
        [0, 0, 0, short @ 0..32] if !is_bytes => vec![0xa0 | short],
        [0, 0, 0, short] => vec![first, short],
        [0, 0, high, low] => vec![first + 1, high, low],
        _ => [&[first + 2], &length[..]].concat(),
    })
}

/// Whether two notes are the same but for what a file need not show again. Only entries show the style,
/// and a log may have lost those that did. An earlier release left an empty table for the purge mark
/// with the state machine, so the note of its FastLog lacks that table.
pub fn differ_in_style_only(one: &[u8], other: &[u8]) -> bool {
    let notes = [one, other].map(RedbNote::read);
    let [one, other] = notes.clone().map(|mut note| {
        note.map_style = None;
        if let Some(layout) = &mut note.layout {
            layout.confs.to_mut().retain(|it| !Words::of(it.label.as_bytes()).names_purge_mark());
        }
        note
    });
    one == other && notes.first() != notes.last()
}
