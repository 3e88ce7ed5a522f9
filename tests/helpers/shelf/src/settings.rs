//! The NAME=VALUE arguments. `main.rs` lists them.

/// The last value that is given for `name`.
pub fn setting(name: &str, default: &str) -> String {
    let prefix = format!("{name}=");
    std::env::args()
        .filter_map(|argument| argument.strip_prefix(&prefix).map(String::from))
        .next_back()
        .unwrap_or(default.into())
}

pub fn number(name: &str, default: &str) -> u64 {
    setting(name, default).parse().unwrap()
}
