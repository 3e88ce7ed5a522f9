//! Writes the JSON line of an entry. It has the same bytes as the derived serialisation, which spends
//! most of a dump on searching the same field names and the same path for characters to escape.

use std::path::Path;
use std::sync::Arc;

use raftlog_jobs::inspect::{EntryLine, PayloadView};
use raftlog_model::Place;
use serde::Serialize;

use crate::terminal::escapes::escape_json_from;

#[derive(Default)]
pub(super) struct EntryJson {
    /// The file of the previous entry, and its path in JSON.
    file: Option<(Arc<Path>, Vec<u8>)>,
}

impl EntryJson {
    /// Appends one line, newline included.
    pub(super) fn write(&mut self, line: &EntryLine, out: &mut Vec<u8>) {
        // Without `..`, a new field cannot be forgotten here.
        let EntryLine {
            group,
            index,
            term,
            kind,
            kind_code,
            size_bytes,
            appended_at,
            extensions_bytes,
            place,
            payload,
        } = line;
        out.extend_from_slice(br#"{"type":"entry","group":"#);
        escaped(group, out);
        field(r#","index":"#, index, out);
        field(r#","term":"#, term, out);
        field(r#","kind":"#, kind, out);
        field(r#","kind_code":"#, kind_code, out);
        field(r#","size_bytes":"#, size_bytes, out);
        field(r#","appended_at":"#, appended_at, out);
        field(r#","extensions_bytes":"#, extensions_bytes, out);
        match place {
            Some(place) => self.write_place(place, out),
            None => out.extend_from_slice(br#","place":null"#),
        }
        if *payload == PayloadView::default() {
            out.push(b'}');
        } else {
            // The fields of the payload continue the entry's object, and their brace closes it.
            let opening_brace = out.len();
            escaped(payload, out);
            out[opening_brace] = b',';
        }
        out.push(b'\n');
    }

    fn write_place(&mut self, place: &Place, out: &mut Vec<u8>) {
        self.file.take_if(|(file, _)| file.as_os_str() != place.file.as_os_str());
        let (_, path) = self.file.get_or_insert_with(|| {
            let mut path = Vec::new();
            escaped(&place.file.to_string_lossy(), &mut path);
            (Arc::clone(&place.file), path)
        });
        out.extend_from_slice(br#","place":{"file":"#);
        out.extend_from_slice(path);
        field(r#","offset_bytes":"#, &place.offset_bytes, out);
        field(r#","len_bytes":"#, &place.len_bytes, out);
        out.push(b'}');
    }
}

/// Appends `prefix`, and a value that contains no text from the log.
#[inline(always)]
fn field(prefix: &str, value: &impl Serialize, out: &mut Vec<u8>) {
    out.extend_from_slice(prefix.as_bytes());
    let _vectors_take_every_write = serde_json::to_writer(out, value);
}

fn escaped(value: &impl Serialize, out: &mut Vec<u8>) {
    let start = out.len();
    field("", value, out);
    escape_json_from(out, start);
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_jobs::inspect::Data;
    use raftlog_model::{EntryKind, GroupId, LogIndex, Term};

    #[test]
    fn every_line_equals_the_derived_serialisation() {
        let bare = EntryLine {
            group: GroupId::Unnamed,
            index: LogIndex(u64::MAX),
            term: Term(2),
            kind: EntryKind::Noop,
            kind_code: None,
            size_bytes: 3,
            appended_at: None,
            extensions_bytes: 4,
            place: None,
            payload: PayloadView::default(),
        };
        let with_text = |text: &str| EntryLine {
            group: GroupId::named(text),
            kind_code: Some(5),
            appended_at: Some(jiff::Timestamp::UNIX_EPOCH.into()),
            place: Some(Place { file: Arc::from(Path::new(text)), offset_bytes: 6, len_bytes: 7 }),
            payload: PayloadView {
                data_hex: Some(None),
                data: Some(Data::Text(text.to_owned())),
                ..PayloadView::default()
            },
            ..bare.clone()
        };
        let mut writer = EntryJson::default();
        for line in
            [with_text("a"), with_text("a"), with_text("\"\n\u{7f}\u{202e}\u{e4}"), bare.clone()]
        {
            let mut written = Vec::new();
            writer.write(&line, &mut written);
            let mut derived = Vec::new();
            crate::terminal::envelope::line(&line, &mut derived);
            assert_eq!(String::from_utf8(written), String::from_utf8(derived));
        }
    }
}
