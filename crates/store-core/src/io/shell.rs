//! Quotes words and builds file names for the shell commands that messages suggest.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use raftlog_vfs::Fs;
use raftlog_vfs::os::OsFs;

/// Quotes `word` for any POSIX shell and for zsh, if necessary.
pub fn quoted(word: &OsStr) -> String {
    let bytes = word.as_bytes();
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-./:,=+@%".contains(byte);
    // zsh expands a word that begins with `=` to the path of a program.
    let needs_quotes = bytes.is_empty() || bytes.starts_with(b"=") || !bytes.iter().all(is_plain);
    // Whether a terminal displays the character literally.
    let is_visible = |c: char| match c.is_ascii() {
        true => c == ' ' || c.is_ascii_graphic(),
        false => c.escape_debug().count() == 1,
    };
    match std::str::from_utf8(bytes) {
        Ok(text) if !needs_quotes => text.to_owned(),
        Ok(text) if text.chars().all(is_visible) => format!("'{}'", text.replace('\'', r"'\''")),
        _ => quoted_with_escapes(bytes),
    }
}

/// Lets `printf` make the bytes from octal escapes, because dash has no `$'...'`.
fn quoted_with_escapes(bytes: &[u8]) -> String {
    /// A shell drops the line breaks at the end of a command's output. So this sets a variable to one
    /// and a dot, inside an expansion that gives nothing, and then cuts off the dot.
    const FINAL_BREAK: &str = r#""${PWD#"${PWD#"${raftlog_nl=$(printf '\n.')}"}"}${raftlog_nl%.}""#;
    let breaks = bytes.iter().rev().take_while(|byte| **byte == b'\n').count();
    let mut text = String::from("\"$(printf '");
    for (at, byte) in bytes.iter().take(bytes.len() - breaks).enumerate() {
        let is_plain = byte.is_ascii_alphanumeric() || b" _-./:,=+@".contains(byte);
        let looks_like_flag = at == 0 && *byte == b'-';
        match is_plain && !looks_like_flag {
            true => text.push(char::from(*byte)),
            false => text.push_str(&format!("\\{byte:03o}")),
        }
    }
    text + "')\"" + &FINAL_BREAK.repeat(breaks)
}

/// Quotes a path for a shell. A path that begins with `-` is prefixed with `./`, so that no command
/// mistakes it for a flag. A lone `-` is left unchanged.
pub fn quoted_path(path: &Path) -> String {
    let text = path.as_os_str();
    if text.as_bytes().first() == Some(&b'-') && text.len() > 1 {
        return quoted(Path::new(".").join(path).as_os_str());
    }
    quoted(text)
}

/// `path` with `suffix` appended to its last component.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut text = match path.file_name() {
        // Strip a trailing slash, or the suffix would name a file inside `path`.
        Some(_) => path.components().as_path().to_owned(),
        // `.` and `..` do not show the name of their directory.
        None => OsFs.canonicalize(path).unwrap_or_else(|_| path.to_owned()),
    }
    .into_os_string();
    text.push(suffix);
    text.into()
}

/// Like [`with_suffix`], but appends a number if the name is taken. Without the number, a suggested
/// `mv` would overwrite the existing file, which may be the only good log.
pub fn unused_name(fs: &dyn Fs, path: &Path, suffix: &str) -> PathBuf {
    // An ending says what a file holds, so it must stay the ending. A suffix such as `.old` does not.
    if let Some((stem, ending)) = split_ending(path).filter(|_| suffix.is_empty()) {
        let numbered = (2u64..).map(|number| with_suffix(&stem, &format!("-{number}.{ending}")));
        let mut names = [with_suffix(path, "")].into_iter().chain(numbered);
        return names.find(|name| fs.symlink_metadata(name).is_err()).unwrap_or(stem);
    }
    let is_of_archive = [".tar", ".tgz", ".tzst"].iter().any(|it| suffix.starts_with(it));
    let numbered = (2u64..).map(|number| match is_of_archive {
        true => with_suffix(path, &format!("-{number}{suffix}")),
        false => with_suffix(path, &format!("{suffix}{number}")),
    });
    let mut names = [with_suffix(path, suffix)].into_iter().chain(numbered);
    names.find(|name| fs.symlink_metadata(name).is_err()).unwrap_or_else(|| path.to_owned())
}

/// `b` and `json` for `b.json`, and `b` and `tar.gz` for `b.tar.gz`.
fn split_ending(path: &Path) -> Option<(PathBuf, String)> {
    let (stem, ending) = (path.with_extension(""), path.extension()?.to_str()?);
    Some(match stem.extension().filter(|inner| inner.eq_ignore_ascii_case("tar")) {
        Some(tar) => (stem.with_extension(""), format!("{}.{ending}", tar.display())),
        None => (stem, ending.to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_words_round_trip_through_a_shell() {
        let words: [&[u8]; 11] = [
            b"raft.redb",
            b"",
            b"with space",
            b"it's",
            b"~root",
            b"a=~root:~root",
            b"$HOME `id` \"x\" \\ ;&|<>*?[]{}()!#",
            "ß-grün".as_bytes(),
            b"esc\x1b[31m",
            b"line\nbreak",
            b"not \xff utf-8 'quoted'",
        ];
        for word in words {
            let quoted = quoted(OsStr::from_bytes(word));
            assert!(!quoted.bytes().any(|byte| byte < 0x20), "{quoted:?}");
            let output = std::process::Command::new("bash")
                .arg("-c")
                .arg(format!("printf %s {quoted}"))
                .output()
                .expect("bash");
            assert_eq!(output.stdout, word, "{quoted}");
        }
    }

    #[test]
    fn a_path_is_never_mistaken_for_a_flag() {
        assert_eq!(quoted_path(Path::new("-rf")), "./-rf");
        assert_eq!(quoted_path(Path::new("-")), "-");
        assert_eq!(quoted_path(Path::new("a b")), "'a b'");
        assert_eq!(quoted_path(Path::new("=a")), "'=a'");
    }
}
