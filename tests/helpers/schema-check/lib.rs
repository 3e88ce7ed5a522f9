//! Checks JSON against the schemas that raftlog prints, if the tests were built with `--workspace`.

#[cfg(feature = "jsonschema")]
mod validate;

/// Takes a schema and a value, and panics with all violations.
pub type Check = fn(&serde_json::Value, &serde_json::Value);

/// The check, if it was built.
pub const CHECK: Option<Check> = cfg_select! {
    feature = "jsonschema" => Some(validate::assert_fits),
    _ => None,
};
