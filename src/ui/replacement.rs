//! The guard of the printed command that replaces a log with its copy.

/// A shell command that succeeds if `copy` exists and `log` was not written since. Both are quoted.
pub fn test_of_copy(log: &str, copy: &str) -> String {
    // Without a copy, `find` prints nothing either. `-H` looks at the log behind a symbolic link.
    format!("test -e {copy} && test -z \"$(find -H {log} -newer {copy})\"")
}
