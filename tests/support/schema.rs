//! Checks JSON against the schemas that raftlog prints.

use std::cell::Cell;

use serde_json::Value;

thread_local! {
    /// Each test has its own thread, and may check thousands of values.
    static HAS_SKIPPED: Cell<bool> = const { Cell::new(false) };
}

/// Panics with a list of all violations if `value` does not match `schema`.
pub fn assert_fits(schema: &Value, value: &Value) {
    match schema_check::CHECK {
        Some(check) => check(schema, value),
        None if HAS_SKIPPED.replace(true) => {}
        None => skipped_tests::skip("holding JSON against its schema needs --workspace"),
    }
}
