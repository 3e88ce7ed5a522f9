//! Writes keys in a form that brings them back into a running server: a POSIX script, or JSON.

use std::ops::ControlFlow;

use crate::event::Observer;
use crate::keys::{Doubt, Error, Record, State};
use crate::store::quoted;
use crate::store::servers::keys::{Item, Restore};

/// So many of the keys that are left out are named in the result. A script names all.
const NAMED_MAX: usize = 1_000;

const FUNCTIONS: &str = r#"written=0 existing=0 skipped=0 failed=0 failed_in_a_row=0

# report written|exists|failed NAME
report() {
    printf '%-8s %s\n' "$1" "$2"
    case $1 in
    written) written=$((written + 1)) failed_in_a_row=0 ;;
    exists) existing=$((existing + 1)) failed_in_a_row=0 ;;
    *) failed=$((failed + 1)) failed_in_a_row=$((failed_in_a_row + 1)) ;;
    esac
    if [ $failed_in_a_row -ge 10 ]; then
        echo 'stopped after 10 failures in a row: fix their cause, and run this script again' >&2
        finish
    fi
}

# skip NAME REASON
skip() {
    printf 'skipped  %s: %s\n' "$1" "$2"
    skipped=$((skipped + 1))
}

# uncertain NAME REASON: whether to write a key that may have been different.
uncertain() {
    [ "${RESTORE_UNCERTAIN-}" = yes ] || { skip "$1" "uncertain, because $2"; false; }
}

finish() {
    trap - EXIT
    echo "$written written, $existing already there, $skipped skipped, $failed failed"
    exit $((failed > 0))
}
"#;

/// Without this, a script that a full disk has cut short would look like a success.
const GUARD: &str = "trap 'echo \"this script stopped before it was complete\" >&2; exit 1' EXIT\n";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// An array, as the server's own tools print it.
    Json,
    /// A script that creates the keys which are missing.
    Script,
    /// A script that also replaces the keys which exist.
    OverwritingScript,
}

/// What to write.
pub struct Restoration<'r> {
    pub restore: &'static Restore,
    pub form: Form,
    /// If not empty, only the keys of these Kubernetes namespaces.
    pub namespaces: &'r [String],
}

/// Why a key is not in the output, or is not written when the script runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeftOut {
    /// It ends with its lease or session, and would come back without one. The text says which of them.
    Held(&'static str),
    Uncertain(Option<Doubt>),
    /// The form cannot hold it, for this reason.
    Unfit(&'static str),
}

impl std::fmt::Display for LeftOut {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            LeftOut::Held(holder) => write!(out, "it belongs to a {holder}"),
            LeftOut::Uncertain(Some(doubt)) => doubt.fmt(out),
            LeftOut::Uncertain(None) => {
                out.write_str("the files are damaged or contain data that raftlog cannot interpret")
            }
            LeftOut::Unfit(why) => out.write_str(why),
        }
    }
}

#[derive(Default)]
pub struct Restored {
    pub written: u64,
    pub held: u64,
    pub uncertain: u64,
    pub unfit: u64,
    /// The first key in the JSON at which the server's own import fails.
    pub unimportable: Option<Vec<u8>>,
    /// The first keys that are left out.
    pub left_out: Vec<(Vec<u8>, LeftOut)>,
}

impl Restored {
    fn add(&mut self, key: &[u8], left_out: Option<LeftOut>) {
        *match &left_out {
            None => &mut self.written,
            Some(LeftOut::Held(_)) => &mut self.held,
            Some(LeftOut::Uncertain(_)) => &mut self.uncertain,
            Some(LeftOut::Unfit(_)) => &mut self.unfit,
        } += 1;
        if let Some(why) = left_out.filter(|_| self.left_out.len() < NAMED_MAX) {
            self.left_out.push((key.to_vec(), why));
        }
    }
}

/// Text from a file as one word of printable ASCII.
fn word(text: &[u8]) -> String {
    let shown = text.iter().map(|byte| match byte {
        b'"' | b'\'' => char::from(*byte).to_string(),
        _ => byte.escape_ascii().to_string(),
    });
    quoted(shown.collect::<String>().as_ref())
}

impl Restoration<'_> {
    /// Passes the text to `write`, which may end the work.
    ///
    /// # Errors
    /// When a value cannot be read, or the observer stops the job.
    pub fn write(
        &self,
        state: &State<'_>,
        observer: &mut dyn Observer,
        write: &mut dyn FnMut(&str) -> ControlFlow<()>,
    ) -> Result<Restored, Error> {
        let mut restored = Restored::default();
        let _seen_at_next_write = write(&self.beginning(state));
        state.each(observer, &mut |key, record| {
            let namespace = self.restore.namespace_of.and_then(|of| of(key));
            let is_in = |name: &String| namespace == Some(name.as_bytes());
            if !self.namespaces.is_empty() && !self.namespaces.iter().any(is_in) {
                return Ok(ControlFlow::Continue(()));
            }
            let item = Item { key, record, value: &state.value(record)? };
            let (text, left_out) = match self.form {
                Form::Json => self.element(&item, restored.written == 0),
                Form::Script | Form::OverwritingScript => self.line(&item, state),
            };
            if self.form == Form::Json && left_out.is_none() && !(self.restore.is_importable)(key) {
                restored.unimportable.get_or_insert_with(|| key.to_vec());
            }
            restored.add(key, left_out);
            Ok(write(&text))
        })?;
        let _seen_by_caller = write(if self.form == Form::Json { "\n]\n" } else { "\nfinish\n" });
        Ok(restored)
    }

    fn beginning(&self, state: &State<'_>) -> String {
        let (overwrite, effect) = match self.form {
            Form::Json => return "[".to_owned(),
            Form::Script => (
                "no",
                "It creates only the keys that are missing, so it keeps later writes and can be \
                 run again",
            ),
            Form::OverwritingScript => ("yes", "IT OVERWRITES THE CURRENT VALUES of these keys"),
        };
        let Restore { about_client, functions, .. } = self.restore;
        format!(
            "#!/bin/sh\n# Restores keys of {} as they were after entry {}.\n# {effect}.\n{about_client}\
             # It skips uncertain keys unless RESTORE_UNCERTAIN is yes, and exits with 1 if a write has failed.\n\n\
             {GUARD}overwrite={overwrite}\n{FUNCTIONS}\n{functions}\n",
            state.opened.server.name, state.index
        )
    }

    fn uncertainty(record: &Record, state: &State<'_>) -> Option<LeftOut> {
        // A key inherits its holder, so it may be free although its value is certain.
        let doubt = if record.holder.is_empty() { record.doubt } else { record.any_doubt() };
        (doubt.is_some() || !state.doubts.is_empty()).then_some(LeftOut::Uncertain(doubt))
    }

    /// JSON cannot mark a key, so it lacks those that are uncertain by themselves. If all are, it has all.
    fn element(&self, item: &Item<'_>, is_first: bool) -> (String, Option<LeftOut>) {
        match ((self.restore.json)(item), item.record.doubt) {
            (_, doubt @ Some(_)) => (String::new(), Some(LeftOut::Uncertain(doubt))),
            (Err(why), None) => (String::new(), Some(LeftOut::Unfit(why))),
            (Ok(json), None) => (format!("{}\n  {json}", if is_first { "" } else { "," }), None),
        }
    }

    fn line(&self, item: &Item<'_>, state: &State<'_>) -> (String, Option<LeftOut>) {
        let Item { key, record, .. } = *item;
        let call = |name, why: &LeftOut| {
            format!("{name} {} {}", word(key), word(why.to_string().as_bytes()))
        };
        let command = match record.holder.as_str() {
            "" => (self.restore.command)(item).map_err(LeftOut::Unfit),
            // Whoever knows the id of a session can use it, so it is not printed.
            _ => Err(LeftOut::Held(self.restore.holder)),
        };
        match (command, Restoration::uncertainty(record, state)) {
            (Err(LeftOut::Held(holder)), Some(why)) => {
                let reason =
                    format!("it may belong to a {holder}, and is uncertain, because {why}");
                (format!("skip {} {}\n", word(key), word(reason.as_bytes())), Some(why))
            }
            (Err(why), _) => (call("skip", &why) + "\n", Some(why)),
            (Ok(command), Some(why)) => {
                (format!("{} &&\n    {command}\n", call("uncertain", &why)), Some(why))
            }
            (Ok(command), None) => (command + "\n", None),
        }
    }
}
