//! Scripts that were written for an earlier release: their command lines still parse, and the exit
//! codes and fields that they read still appear.

use std::collections::BTreeSet;
use std::fs;

use serde::Deserialize;
use serde_json::Value;

use super::recorded::{RELEASES, Release};
use crate::support::{fixtures, names_in, quick_or_ci, raftlog_in};

#[test]
fn every_released_command_flag_and_value_is_accepted() {
    let lines = fs::read_to_string(fixtures().join("released/command-lines.txt")).expect("read");
    let mut parser = raftlog::cli::command();
    let mut refused = Vec::new();
    for line in lines.lines().filter(|line| !line.starts_with('#')) {
        if let Err(error) = parser.try_get_matches_from_mut(line.split(' ')) {
            refused.push(format!("{line}\n{error}"));
        }
    }
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}

/// Adds what a script can rely on in a JSON Schema: each field, its types and its named values.
fn add_promises<'s>(
    schema: &'s Value,
    path: &str,
    definitions: &'s Value,
    entered: &mut Vec<&'s str>,
    promises: &mut BTreeSet<String>,
) {
    if let Some(name) = schema["$ref"].as_str().and_then(|it| it.strip_prefix("#/$defs/"))
        && !entered.contains(&name)
    {
        entered.push(name);
        add_promises(&definitions[name], path, definitions, entered, promises);
        entered.pop();
    }
    let list = |key: &str| match &schema[key] {
        Value::Null => &[],
        Value::Array(values) => values.as_slice(),
        value => std::slice::from_ref(value),
    };
    let types = list("type").iter().filter(|name| *name != "null");
    promises.extend(types.map(|name| format!("{path}: {name}")));
    let values = list("enum").iter().chain(list("const"));
    promises.extend(values.map(|value| format!("{path} = {value}")));
    for part in ["anyOf", "oneOf", "allOf"].into_iter().flat_map(list) {
        add_promises(part, path, definitions, entered, promises);
    }
    for item in ["items", "prefixItems", "additionalProperties"].into_iter().flat_map(list) {
        add_promises(item, &format!("{path}[]"), definitions, entered, promises);
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        add_promises(field, &path, definitions, entered, promises);
        promises.insert(path);
    }
}

fn promises_of(schema: &Value) -> BTreeSet<String> {
    let mut promises = BTreeSet::new();
    add_promises(schema, "", &schema["$defs"], &mut Vec::new(), &mut promises);
    promises
}

#[test]
fn every_released_json_field_keeps_its_type_and_its_named_values() {
    let mut broken = Vec::new();
    for release in RELEASES.map(Release::unpack) {
        for file in names_in(&release.path("schemas")) {
            let command = file.trim_end_matches(".json");
            let then = promises_of(&release.json(&format!("schemas/{file}")));
            assert!(!then.is_empty(), "{command}");
            let now = raftlog::report::schema::of(command).expect("a schema");
            let now = promises_of(now.as_value());
            broken.extend(then.difference(&now).map(|it| format!("{release}, {command}: {it}")));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// A command that an earlier release has run, and how it answered.
#[derive(Deserialize)]
struct Run {
    arguments: String,
    exit_code: i32,
    /// The paths of all fields in its JSON or JSON Lines.
    #[serde(default)]
    fields: BTreeSet<String>,
    csv_header: Option<String>,
}

fn add_fields(value: &Value, path: &str, fields: &mut BTreeSet<String>) {
    for item in value.as_array().into_iter().flatten() {
        add_fields(item, &format!("{path}[]"), fields);
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        add_fields(field, &path, fields);
        fields.insert(path);
    }
}

fn repeat_runs(release: &Release) {
    repeat_first_runs(release, "runs.json", usize::MAX);
}

fn repeat_first_runs(release: &Release, file: &str, count: usize) {
    let mut runs: Vec<Run> = serde_json::from_value(release.json(file)).expect("runs");
    runs.truncate(count);
    for Run { arguments, exit_code, fields, csv_header } in runs {
        let (code, out, err) = raftlog_in(release.dir(), &Vec::from_iter(arguments.split(' ')));
        assert_eq!(code, exit_code, "{arguments}: {out}{err}");
        if let Some(header) = csv_header {
            // Scripts address columns by position, so new ones may only follow.
            let now = out.lines().next().expect("a header");
            assert!(format!("{now},").starts_with(&format!("{header},")), "{arguments}: {now}");
        }
        if !fields.is_empty() {
            let mut now = BTreeSet::new();
            for value in serde_json::Deserializer::from_str(&out).into_iter() {
                add_fields(&value.expect("JSON"), "", &mut now);
            }
            let missing = Vec::from_iter(fields.difference(&now));
            assert!(missing.is_empty(), "{arguments}: {missing:#?}");
        }
    }
}

#[test]
fn commands_of_0_3_0_have_the_same_exit_codes_and_fields() {
    repeat_runs(&Release::unpack("0.3.0"));
}

#[test]
fn commands_of_0_4_0_have_the_same_exit_codes_and_fields() {
    repeat_runs(&Release::unpack("0.4.0"));
}

#[test]
fn commands_of_0_5_0_have_the_same_exit_codes_and_fields() {
    // The runs begin with flags that 0.5.0 added.
    repeat_first_runs(&Release::unpack("0.5.0"), "runs.json", quick_or_ci(5, usize::MAX));
}

#[test]
fn commands_of_0_6_0_have_the_same_exit_codes_and_fields() {
    // The runs begin with uses that 0.6.0 added.
    repeat_first_runs(&Release::unpack("0.6.0"), "runs.json", quick_or_ci(4, usize::MAX));
}

#[test]
fn commands_of_0_7_0_have_the_same_exit_codes_and_fields() {
    // The runs begin with uses that 0.7.0 added.
    repeat_first_runs(&Release::unpack("0.7.0"), "runs.json", quick_or_ci(5, usize::MAX));
}

#[test]
fn commands_of_0_8_0_have_the_same_exit_codes_and_fields() {
    // The runs begin with fields that 0.8.0 added.
    repeat_first_runs(&Release::unpack("0.8.0"), "runs.json", quick_or_ci(2, usize::MAX));
}

/// The program rewrites `--data-dir` before parsing, so `command-lines.txt` cannot list it.
#[test]
fn commands_of_0_5_0_accept_a_node_as_data_dir() {
    repeat_first_runs(&Release::unpack("0.5.0"), "spellings.json", usize::MAX);
}
