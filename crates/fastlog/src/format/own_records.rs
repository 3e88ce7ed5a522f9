//! How a log with the application's own records is marked, how its keys are named, and where it
//! records the application's other tables.

use std::path::PathBuf;

/// The schema of the only group of such a log.
pub const OWN_RECORDS_SCHEMA: &str = "own-records";

/// The stable key that holds a [`TablesRecord`].
pub const OTHER_TABLES_KEY: &[u8] = b"raftlog.other-tables";

/// Where the tables are that shared the redb file with the log. A conversion records what it has done
/// with them, and each start replaces that with what the application declares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TablesRecord {
    /// The conversion has turned all of them into keys.
    ConvertedWhole,
    /// The conversion has moved them to a file of their own.
    ConvertedSplit,
    /// The application keeps them as keys.
    Kept,
    /// The application keeps them in a file. The paths are absolute, so that a reader can tell a node
    /// that was moved from a copy.
    Moved {
        /// The log itself.
        fastlog: PathBuf,
        /// Its placeholder.
        old_log: PathBuf,
        /// The file with the tables.
        state: PathBuf,
    },
}

impl TablesRecord {
    /// The value of the key.
    pub fn to_text(&self) -> String {
        match self {
            TablesRecord::ConvertedWhole => "converted-whole".to_owned(),
            TablesRecord::ConvertedSplit => "converted-split".to_owned(),
            TablesRecord::Kept => "kept".to_owned(),
            TablesRecord::Moved { fastlog, old_log, state } => {
                format!("moved\0{}\0{}\0{}", fastlog.display(), old_log.display(), state.display())
            }
        }
    }

    /// `None` for a value that this release does not know.
    pub fn parse(value: &[u8]) -> Option<TablesRecord> {
        let fields = Vec::from_iter(str::from_utf8(value).ok()?.splitn(4, '\0'));
        match fields[..] {
            ["converted-whole"] => Some(TablesRecord::ConvertedWhole),
            ["converted-split"] => Some(TablesRecord::ConvertedSplit),
            ["kept"] => Some(TablesRecord::Kept),
            ["moved", fastlog, old_log, state] => Some(TablesRecord::Moved {
                fastlog: fastlog.into(),
                old_log: old_log.into(),
                state: state.into(),
            }),
            _ => None,
        }
    }
}

/// Ends the name of the table.
const SEPARATOR: u8 = b'/';
/// Stands for the separator inside the name of a table. No text in UTF-8 has this byte.
const SEPARATOR_IN_NAME: u8 = 0xff;

/// The stable key under which the row `key` of `table` is stored.
pub fn own_key(table: &str, key: &[u8]) -> Vec<u8> {
    let mut name = Vec::with_capacity(table.len() + 1 + key.len());
    name.extend(table.bytes().map(|byte| if byte == SEPARATOR { SEPARATOR_IN_NAME } else { byte }));
    name.push(SEPARATOR);
    name.extend_from_slice(key);
    name
}

/// The inverse of [`own_key`]. `None` for a stable key that is not the application's.
pub fn split_own_key(name: &[u8]) -> Option<(String, &[u8])> {
    let end = name.iter().position(|byte| *byte == SEPARATOR)?;
    let (table, rest) = name.split_at(end);
    let table = table.iter().map(|byte| if *byte == SEPARATOR_IN_NAME { SEPARATOR } else { *byte });
    let table = String::from_utf8(table.collect()).ok()?;
    Some((table, rest.get(1..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slash_in_the_table_or_in_the_key_is_not_ambiguous() {
        assert_eq!(own_key("meta", b"vote"), b"meta/vote");
        assert_ne!(own_key("a/b", b"c"), own_key("a", b"b/c"));
        for (table, key) in [("a/b", &b"c"[..]), ("a", b"b/c\xff"), ("", b"")] {
            assert_eq!(split_own_key(&own_key(table, key)), Some((table.to_owned(), key)));
        }
    }
}
