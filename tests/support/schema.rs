//! Checks JSON against the schemas that raftlog prints.
//!
//! The existing JSON Schema validator crates take longer to compile than raftlog's own command-line
//! code. This validator supports only the keywords that raftlog's schemas use. Any other keyword
//! fails the test.

use data_encoding::HEXLOWER;
use serde_json::Value;

/// Panics with a list of all violations if `value` does not match `schema`.
pub fn assert_fits(schema: &Value, value: &Value) {
    let mut faults = Vec::new();
    check(schema, schema, value, "", &mut faults);
    assert!(faults.is_empty(), "{faults:#?}\n{value:#}");
}

fn fits(root: &Value, schema: &Value, value: &Value) -> bool {
    let mut faults = Vec::new();
    check(root, schema, value, "", &mut faults);
    faults.is_empty()
}

/// Appends the violations in `value` to `faults`. `at` is the value's path in the document, and
/// `root` is the top-level schema, used to resolve `$ref`.
fn check(root: &Value, schema: &Value, value: &Value, at: &str, faults: &mut Vec<String>) {
    let Some(keywords) = schema.as_object() else {
        if schema == &Value::Bool(false) {
            faults.push(format!("{at}: nothing is allowed here"));
        }
        return;
    };
    let list = |rule: &Value| rule.as_array().expect("a list").clone();
    for (keyword, rule) in keywords {
        let holds = match keyword.as_str() {
            "$schema" | "$defs" | "title" | "description" | "default" | "format"
            | "contentEncoding" => true,
            "pattern" => {
                assert_eq!(rule, "^([0-9a-f]{2})*$", "the only pattern that this check knows");
                value.as_str().is_none_or(|text| HEXLOWER.decode(text.as_bytes()).is_ok())
            }
            "$ref" => {
                let path = rule.as_str().and_then(|path| path.strip_prefix('#')).expect("local");
                check(root, root.pointer(path).expect("a definition"), value, at, faults);
                true
            }
            "type" => match rule {
                Value::Array(types) => types.iter().any(|kind| has_type(value, kind)),
                kind => has_type(value, kind),
            },
            "enum" => list(rule).contains(value),
            "const" => rule == value,
            "anyOf" => list(rule).iter().any(|one| fits(root, one, value)),
            "oneOf" => list(rule).iter().filter(|one| fits(root, one, value)).count() == 1,
            "allOf" => list(rule).iter().all(|one| fits(root, one, value)),
            "minimum" => value.as_f64().is_none_or(|number| number >= rule.as_f64().unwrap()),
            "maximum" => value.as_f64().is_none_or(|number| number <= rule.as_f64().unwrap()),
            "minItems" => {
                value.as_array().is_none_or(|items| items.len() as u64 >= rule.as_u64().unwrap())
            }
            "maxItems" => {
                value.as_array().is_none_or(|items| items.len() as u64 <= rule.as_u64().unwrap())
            }
            "required" => value.as_object().is_none_or(|object| {
                list(rule).iter().all(|name| object.contains_key(name.as_str().unwrap()))
            }),
            "properties" => {
                for (name, schema) in rule.as_object().expect("an object") {
                    if let Some(value) = value.get(name) {
                        check(root, schema, value, &format!("{at}/{name}"), faults);
                    }
                }
                true
            }
            "additionalProperties" => {
                let named = keywords.get("properties").and_then(Value::as_object);
                for (name, value) in value.as_object().into_iter().flatten() {
                    if !named.is_some_and(|named| named.contains_key(name)) {
                        check(root, rule, value, &format!("{at}/{name}"), faults);
                    }
                }
                true
            }
            "prefixItems" => {
                for (number, (schema, value)) in
                    list(rule).iter().zip(value.as_array().into_iter().flatten()).enumerate()
                {
                    check(root, schema, value, &format!("{at}/{number}"), faults);
                }
                true
            }
            "items" => {
                for (number, value) in value.as_array().into_iter().flatten().enumerate() {
                    check(root, rule, value, &format!("{at}/{number}"), faults);
                }
                true
            }
            other => panic!("the schema says `{other}`, which this check does not know"),
        };
        if !holds {
            faults.push(format!("{at}: {value} breaks the rule {keyword}: {rule}"));
        }
    }
}

fn has_type(value: &Value, kind: &Value) -> bool {
    match kind.as_str().expect("the name of a type") {
        "null" => value.is_null(),
        "boolean" => value.is_boolean(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "array" => value.is_array(),
        "object" => value.is_object(),
        other => panic!("no type of JSON is called `{other}`"),
    }
}

#[test]
fn values_that_do_not_fit_a_schema_are_found() {
    let schema = serde_json::json!({
        "type": "object", "required": ["a"], "additionalProperties": false,
        "properties": { "a": { "anyOf": [{ "$ref": "#/$defs/word" }, { "type": "null" }] } },
        "$defs": { "word": { "type": "string", "enum": ["yes"] } }
    });
    for sound in [serde_json::json!({ "a": "yes" }), serde_json::json!({ "a": null })] {
        assert_fits(&schema, &sound);
    }
    for wrong in ["{}", r#"{"a":"no"}"#, r#"{"a":1}"#, r#"{"a":null,"b":1}"#, "[]"] {
        let value: Value = serde_json::from_str(wrong).expect("JSON");
        assert!(!fits(&schema, &schema, &value), "{wrong}");
    }
}
