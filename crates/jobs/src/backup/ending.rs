//! What the ending of an archive's name says, in upper or lower case.

use std::path::Path;

use crate::archive::Method;

/// The method that the name of `path` asks for, if it asks for one.
pub(super) fn method_named(path: &Path, level: u8) -> Option<Method> {
    match path.extension()?.to_ascii_lowercase().to_str()? {
        "tar" => Some(Method::Plain),
        "gz" | "tgz" => Some(Method::Gzip(level)),
        "zst" | "tzst" | "zstd" => Some(Method::Zstd(level)),
        _ => None,
    }
}

/// Whether the name of `path` says that it is a tar archive, and how it is compressed.
pub fn is_named_as_tar(path: &Path) -> bool {
    let ends_in = |path: &Path, ending: &str| {
        path.extension().is_some_and(|own| own.eq_ignore_ascii_case(ending))
    };
    let says_tar = ["tar", "tgz", "tzst"].iter().any(|ending| ends_in(path, ending))
        || ends_in(&path.with_extension(""), "tar");
    let any_level = 0;
    says_tar && method_named(path, any_level).is_some()
}
