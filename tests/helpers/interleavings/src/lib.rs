//! This package only has tests: see `tests/group_commit.rs`.
