//! Lets the crate jsonschema judge.

use std::cell::RefCell;

use jsonschema::Validator;
use serde_json::Value;

thread_local! {
    /// Compiling a schema takes longer than checking a line of a stream.
    static LATEST: RefCell<Option<(Value, Validator)>> = const { RefCell::new(None) };
}

/// Panics with a list of all violations if `value` does not match `schema`.
pub fn assert_fits(schema: &Value, value: &Value) {
    LATEST.with_borrow_mut(|latest| {
        latest.take_if(|(known, _)| known != schema);
        let compile =
            || (schema.clone(), jsonschema::validator_for(schema).expect("a valid schema"));
        let (_, validator) = latest.get_or_insert_with(compile);
        if !validator.is_valid(value) {
            let faults = validator
                .iter_errors(value)
                .map(|fault| format!("{}: {fault}", fault.instance_path()));
            panic!("{:#?}\n{value:#}", faults.collect::<Vec<_>>());
        }
    });
}
