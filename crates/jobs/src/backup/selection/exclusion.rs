//! The patterns that exclude paths from a backup.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use glob::{MatchOptions, Pattern};

/// A shell pattern. Without a slash it matches a name at any depth, and otherwise a path from the top
/// of the source.
#[derive(Clone, Debug)]
pub struct Exclusion {
    pattern: Pattern,
    /// Whether the pattern has matched a path. All clones share this flag.
    has_matched: Arc<AtomicBool>,
}

impl std::str::FromStr for Exclusion {
    type Err = String;

    fn from_str(text: &str) -> Result<Exclusion, String> {
        Pattern::new(text.trim_end_matches('/'))
            .map(|pattern| Exclusion { pattern, has_matched: Arc::default() })
            .map_err(|error| error.msg.to_owned())
    }
}

impl Exclusion {
    /// The pattern that matches only the path `below` the source.
    pub fn pattern_for(below: &Path) -> String {
        format!("./{}", Pattern::escape(&below.to_string_lossy()))
    }

    pub(super) fn as_str(&self) -> &str {
        self.pattern.as_str()
    }

    /// As [`Exclusion::covers`], for a path that exists.
    pub(super) fn matches(&self, below: &Path, spellings: &[PathBuf]) -> bool {
        let is_match = self.covers(below, spellings);
        self.has_matched.fetch_or(is_match, Ordering::Relaxed);
        is_match
    }

    /// Whether the pattern matches the path `below` the source. A pattern may also begin with the path
    /// of the source, in any of its `spellings`.
    pub(super) fn covers(&self, below: &Path, spellings: &[PathBuf]) -> bool {
        let options = MatchOptions { require_literal_separator: true, ..MatchOptions::new() };
        let matches = |path: &Path| self.pattern.matches_with(&path.to_string_lossy(), options);
        if self.pattern.as_str().contains('/') {
            spellings.iter().any(|source| matches(&source.join(below)))
        } else {
            below.file_name().is_some_and(|name| matches(name.as_ref()))
        }
    }

    /// Whether the pattern has excluded the path `below` from a backup of the absolute path `source`.
    /// The operator may have typed any suffix of `source`.
    pub(in crate::backup) fn has_excluded(&self, below: &Path, source: &Path) -> bool {
        let mut spellings: Vec<PathBuf> = vec!["/".into(), source.to_owned()];
        for typed in source.ancestors().filter_map(|dir| source.strip_prefix(dir).ok()) {
            spellings.extend([typed.to_owned(), Path::new(".").join(typed)]);
        }
        self.matches(below, &spellings)
    }

    /// The pattern, unless a backup has left out something because of it.
    #[doc(hidden)]
    pub fn unused(&self) -> Option<&str> {
        if self.has_matched.load(Ordering::Relaxed) {
            return None;
        }
        Some(self.as_str())
    }
}
