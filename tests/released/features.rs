//! Cargo refuses a dependency that asks for a feature which the crate no longer has.

use std::path::Path;

/// The features of 0.3.0 to 0.8.0, by the directory of their crate.
const FEATURES: [(&str, &str); 10] = [
    (".", "bench-peers"),
    ("crates/embed", "redb tracing"),
    ("crates/fastlog", "lz4 shuttle tracing"),
    ("crates/model", "checksums json"),
    (
        "crates/openraft",
        "bincode bincode2 every-type json lean-v0_9 lean-v0_10 msgpack postcard sample-of-types \
         tracing v0_9 v0_10",
    ),
    ("crates/raft-rs", "protobuf-codec tracing"),
    ("crates/simulate", "planted"),
    ("crates/store", "memory"),
    ("crates/store-core", "memory redb"),
    ("crates/vfs", "fallbacks sim"),
];

const DEFAULT_FEATURES: [(&str, &str); 5] = [
    ("crates/embed", "redb"),
    ("crates/model", "checksums"),
    ("crates/openraft", "bincode bincode2 json msgpack postcard v0_9"),
    ("crates/raft-rs", "protobuf-codec"),
    ("crates/store-core", "redb"),
];

fn features_in(dir: &str) -> toml::Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(dir).join("Cargo.toml");
    let text = std::fs::read_to_string(path).expect("a manifest");
    text.parse::<toml::Table>().expect("TOML").remove("features").expect("features")
}

#[test]
fn every_released_feature_exists() {
    for (dir, released) in FEATURES {
        let features = features_in(dir);
        for name in released.split(' ') {
            assert!(features.get(name).is_some(), "{dir}: {name}");
        }
    }
}

#[test]
fn every_released_default_feature_is_still_a_default() {
    for (dir, released) in DEFAULT_FEATURES {
        let features = features_in(dir);
        let defaults = features["default"].as_array().expect("a list");
        for name in released.split(' ') {
            assert!(defaults.contains(&name.into()), "{dir}: {name}");
        }
    }
}
