//! Limits a yes if the operator has named the folder of the log instead of the data directory.
//!
//! A server looks for its log in a certain folder of its data directory, such as `raft`. If it is
//! given that folder as its data directory, it finds no log and starts empty. A check before a start
//! is usually run on the directory that the server is given, so it is stricter:
//!
//! | the folder | ordinary check | check before a start |
//! |---|---|---|
//! | has the expected name | yes | yes, with a condition if the folder itself was named |
//! | has another name | yes, with a condition | unknown |

use std::path::Path;

use raftlog_store::Recognised;
use raftlog_store::node_files::log_folder;
use raftlog_vfs::{Fs, parent_of};

use super::{Answer, Start};

const UNCHECKED_PLACE: &str = "whether the server looks for its log in this folder";

/// A folder that contains the log, but is not a data directory.
struct Folder<'f> {
    path: &'f Path,
    /// The path that the folder must have inside a data directory.
    expected: &'static Path,
}

impl Start {
    /// Applies the table above. Any other answer than yes stays as it is.
    pub(crate) fn with_folder_condition(
        mut self,
        fs: &dyn Fs,
        node: &Recognised,
        before_start: bool,
    ) -> Start {
        if self.answer != Answer::Yes {
            return self;
        }
        let Some(Folder { path, expected }) = folder_of_log(node) else { return self };
        let has_expected_name = path.ends_with(expected)
            || fs.canonicalize(path).is_ok_and(|real_path| real_path.ends_with(expected));
        let may_be_given_to_server = before_start && path == node.path;
        if has_expected_name && !may_be_given_to_server {
            return self;
        }
        let dir = path.display();
        let part = expected.display();
        let condition = format!(
            "only if {dir} is the folder `{part}` in its data directory: a server that is pointed \
             at {dir} itself starts empty"
        );
        self.not_checked.insert(0, UNCHECKED_PLACE);
        if has_expected_name || !before_start {
            return Start { condition: Some(condition), ..self };
        }
        Start {
            answer: Answer::Unknown,
            starts: Answer::Unknown,
            values_proven: false,
            reason: Some(format!("it starts {condition}")),
            is_reason_unchecked_item: true,
            ..self
        }
    }
}

/// Returns `None` if a data directory was named, or if raftlog does not know where the server looks.
fn folder_of_log(node: &Recognised) -> Option<Folder<'_>> {
    let usual = log_folder(node.server()?)?;
    let actual = parent_of(&node.store);
    let folder = match actual.strip_prefix(&node.path) {
        // The named path takes the place of the first components of the usual path.
        Ok(below) if usual.ends_with(below) => {
            let expected = usual.ancestors().nth(below.iter().count())?;
            Folder { path: &node.path, expected }
        }
        _ => Folder { path: actual, expected: usual },
    };
    // If no component is left, the named path is the data directory.
    folder.expected.file_name()?;
    Some(folder)
}
