//! A fuzzer for every parser. The environment variable `FUZZ` selects the target parser.
//! `README.md` lists the targets.
#![no_main]
#![allow(clippy::disallowed_methods, reason = "corpus and findings are files on the real disk")]

mod archive;
mod checksums;
mod drive;
mod input;
mod keys;
mod mutate;
mod opening;
mod summary;
mod tool;

use std::sync::OnceLock;

use input::Input;

/// The name of the parser to fuzz.
pub fn target() -> &'static str {
    static TARGET: OnceLock<String> = OnceLock::new();
    TARGET.get_or_init(|| std::env::var("FUZZ").unwrap_or_else(|_| "boltdb".to_owned()))
}

/// Whether the target parses the fuzzer's raw bytes rather than the files of an [`Input`].
fn takes_raw_bytes() -> bool {
    matches!(target(), "payload" | "values" | "summary")
}

/// Reports that the current input violates a property. Panics, so that libFuzzer saves the input.
pub fn fail(rule: &str, details: String) {
    panic!("{rule}: {details}");
}

fn run(data: &[u8]) {
    match target() {
        "payload" => return drive::payload(data),
        "values" => return drive::values(data),
        "summary" => return summary::run(data),
        _ => {}
    }
    let Some(mut input) = Input::decode(data) else { return };
    if target() == "archive" {
        return drive::archive(&input);
    }
    if input.fix_checksums {
        checksums::fix(target(), &mut input);
    }
    match target() {
        "keys" => keys::source(&input, crc32c::crc32c(data)),
        "state" | "requests" => keys::replay(&input),
        _ => drive::store(target(), &input, crc32c::crc32c(data)),
    }
}

libfuzzer_sys::fuzz_target!(init: tool::run_if_asked(), |data: &[u8]| run(data));

libfuzzer_sys::fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    match takes_raw_bytes() {
        true => libfuzzer_sys::fuzzer_mutate(data, size, max_size),
        false => mutate::mutate(data, size, max_size, seed),
    }
});
