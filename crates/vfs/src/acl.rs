//! POSIX access control lists. The group bits of a file with such a list are only its mask, so a copy that gets
//! the same mode without the list admits the whole group.

/// The list in the format of the attribute `system.posix_acl_access` of Linux.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acl(pub(crate) Vec<u8>);

/// The entries follow a version. Each has a tag, permissions and an id, in little-endian order.
const VERSION_BYTES: usize = 4;
const ENTRY_BYTES: usize = 8;
const PERMISSIONS_AT: usize = 2;

const NAMED_USER: u8 = 0x02;
const OWNING_GROUP: u8 = 0x04;
const NAMED_GROUP: u8 = 0x08;

const READ: u8 = 0o4;
const ENTER: u8 = 0o1;

impl Acl {
    /// The mode that admits nobody without this list whom `mode` with it keeps out.
    pub fn plain_mode(&self, mode: u32) -> u32 {
        let mask = mode >> 3 & 0o7;
        let mut group = mask;
        let mut others = mode & 0o7;
        for entry in self.0.get(VERSION_BYTES..).unwrap_or_default().as_chunks::<ENTRY_BYTES>().0 {
            let &[tag, _, permissions, ..] = entry;
            let granted = u32::from(permissions) & mask;
            // Without the list, a named user or group would get the permissions of a wider class.
            if matches!(tag, NAMED_USER | OWNING_GROUP) {
                group &= granted;
            }
            if matches!(tag, NAMED_USER | NAMED_GROUP) {
                others &= granted;
            }
        }
        mode & !0o77 | group << 3 | others
    }

    /// The list for a directory that replaces a file with this one. Whoever could read the file may enter it.
    #[must_use]
    pub fn for_directory(&self) -> Acl {
        let mut bytes = self.0.clone();
        for entry in
            bytes.get_mut(VERSION_BYTES..).unwrap_or_default().as_chunks_mut::<ENTRY_BYTES>().0
        {
            if let Some(permissions) = entry.get_mut(PERMISSIONS_AT)
                && *permissions & READ != 0
            {
                *permissions |= ENTER;
            }
        }
        Acl(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acl(entries: &[(u8, u8)]) -> Acl {
        let entries =
            entries.iter().flat_map(|&(tag, permissions)| [tag, 0, permissions, 0, 0, 0, 0, 0]);
        Acl([2, 0, 0, 0].into_iter().chain(entries).collect())
    }

    #[test]
    fn the_plain_mode_admits_nobody_new() {
        assert_eq!(acl(&[(NAMED_USER, READ), (OWNING_GROUP, 0)]).plain_mode(0o640), 0o600);
        assert_eq!(acl(&[(NAMED_USER, 6), (OWNING_GROUP, READ)]).plain_mode(0o660), 0o640);
        assert_eq!(acl(&[(NAMED_USER, 0), (OWNING_GROUP, READ)]).plain_mode(0o644), 0o600);
        assert_eq!(acl(&[(OWNING_GROUP, READ), (NAMED_GROUP, 0)]).plain_mode(0o644), 0o640);
    }
}
