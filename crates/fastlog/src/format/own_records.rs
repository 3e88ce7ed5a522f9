//! How a log with the application's own records is marked, and how its keys are named.

/// The schema of the only group of such a log.
pub const OWN_RECORDS_SCHEMA: &str = "own-records";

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
