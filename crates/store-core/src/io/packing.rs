//! Recognises compressed and encrypted files by their first bytes.

/// How a file is compressed or encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Packing {
    /// Compressed with gzip.
    Gzip,
    /// Compressed with zstd.
    Zstd,
    /// Compressed with xz.
    Xz,
    /// Compressed with bzip2.
    Bzip2,
    /// Encrypted with age.
    Age,
    /// Encrypted with OpenPGP.
    Gpg,
    /// Encrypted with `openssl enc`.
    Openssl,
}

impl Packing {
    /// Every packing.
    pub const ALL: &[Packing] = {
        use Packing::{Age, Bzip2, Gpg, Gzip, Openssl, Xz, Zstd};
        &[Gzip, Zstd, Xz, Bzip2, Age, Gpg, Openssl]
    };
    /// How many bytes [`Packing::of`] looks at.
    pub const HEAD_BYTES: usize = 32;

    /// The packing of a file that begins with `head`.
    pub fn of(head: &[u8]) -> Option<Packing> {
        Some(match head {
            [0x1f, 0x8b, 8, ..] => Packing::Gzip,
            // A frame, or one of the frames to skip with which pzstd begins.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Packing::Zstd,
            [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Packing::Xz,
            [b'B', b'Z', b'h', b'1'..=b'9', 0x31, 0x41, 0x59, ..] => Packing::Bzip2,
            // The tag, length and version of a packet with a session key: for a recipient, and for a
            // passphrase.
            [0x84, 0x40..=0xff, 3, ..]
            | [0x85, 0..=4, _, 3, ..]
            | [0xc1, 0x40..=0xbf, 3 | 6, ..] => Packing::Gpg,
            [0xc1, 0xc0..=0xc3, _, 3 | 6, ..] | [0x8c | 0xc3, 4..=0x60, 4..=6, 2..=13, ..] => {
                Packing::Gpg
            }
            _ if head.starts_with(b"-----BEGIN PGP MESSAGE") => Packing::Gpg,
            _ if head.starts_with(b"age-encryption.org/") => Packing::Age,
            _ if head.starts_with(b"-----BEGIN AGE ENCRYPTED") => Packing::Age,
            _ if head.starts_with(b"Salted__") => Packing::Openssl,
            _ => return None,
        })
    }

    /// Describes such a file.
    pub fn words(self) -> &'static str {
        match self {
            Packing::Gzip => "gzip data",
            Packing::Zstd => "zstd data",
            Packing::Xz => "xz data",
            Packing::Bzip2 => "bzip2 data",
            Packing::Age => "data encrypted with age",
            Packing::Gpg => "data encrypted with gpg",
            Packing::Openssl => "data encrypted with openssl",
        }
    }

    /// The command that takes such a file and prints its contents.
    pub fn unpacker(self) -> &'static str {
        match self {
            Packing::Gzip => "gunzip -c",
            Packing::Zstd => "zstd -dc",
            Packing::Xz => "xz -dc",
            Packing::Bzip2 => "bzip2 -dc",
            Packing::Age => "age --decrypt -i KEY",
            Packing::Gpg => "gpg --decrypt",
            Packing::Openssl => "openssl enc -d -CIPHER -pbkdf2 -in",
        }
    }

    /// Whether reading needs a key.
    pub fn is_encrypted(self) -> bool {
        matches!(self, Packing::Age | Packing::Gpg | Packing::Openssl)
    }
}
