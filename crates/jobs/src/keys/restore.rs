//! Writes keys in a form that brings them back into a running server: a POSIX script, or JSON.
//!
//! A script treats each key by the first of these rules that applies:
//!
//! 1. A key that certainly belongs to a lease or a session, its *holder*, is skipped.
//! 2. A key that the server's client cannot write is reported as missing.
//! 3. An uncertain key is written only if the operator sets a variable. The kind of doubt decides which
//!    variable that is, and what it does (`shell`).
//! 4. Any other key is written.
//!
//! JSON leaves out the keys that it cannot represent, and the uncertain keys, unless a gap in the log is
//! their only doubt.

use std::ops::ControlFlow;

use raftlog_model::event::Observer;
use raftlog_store::quoted;
use raftlog_store::servers::keys::{Arguments, Item, Restore, TRANSACTION_BYTES_MAX, Undecided};

use super::shell::{FUNCTIONS, GUARD, PROGRESS};
use super::{Doubt, Error, Selection, State};

/// The result names at most this many of the keys that are left out. A script names them all.
const NAMED_MAX: usize = 1_000;

/// Consul 1.7 accepts this many operations in a transaction, and etcd twice as many.
const TRANSACTION_KEYS_MAX: usize = 64;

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
    Uncertain(Doubt),
    /// The form cannot represent it, for this reason.
    Unfit(&'static str),
}

impl std::fmt::Display for LeftOut {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            LeftOut::Held(holder) => write!(out, "it belongs to a {holder}"),
            LeftOut::Uncertain(doubt) => doubt.fmt(out),
            LeftOut::Unfit(why) => out.write_str(why),
        }
    }
}

/// How many keys were written, and how many were left out for each reason.
#[derive(Default)]
pub struct Restored {
    pub written: u64,
    pub held: u64,
    pub uncertain: u64,
    pub unfit: u64,
    /// The written keys that may have had a holder which the files do not show.
    pub unknown_holders: u64,
    /// The first key in the JSON at which the server's own import fails.
    pub unimportable: Option<Vec<u8>>,
    /// The first keys that are left out.
    pub left_out: Vec<(Vec<u8>, LeftOut)>,
}

impl Restored {
    pub(super) fn add(&mut self, key: &[u8], left_out: Option<LeftOut>) {
        let count = match &left_out {
            None => &mut self.written,
            Some(LeftOut::Held(_)) => &mut self.held,
            Some(LeftOut::Uncertain(_)) => &mut self.uncertain,
            Some(LeftOut::Unfit(_)) => &mut self.unfit,
        };
        *count += 1;
        if let Some(why) = left_out
            && self.left_out.len() < NAMED_MAX
        {
            self.left_out.push((key.to_vec(), why));
        }
    }
}

/// Text from a file as one word of printable ASCII.
pub(super) fn word(text: &[u8]) -> String {
    let shown = text.iter().map(|byte| match byte {
        b'"' | b'\'' => char::from(*byte).to_string(),
        _ => byte.escape_ascii().to_string(),
    });
    quoted(shown.collect::<String>().as_ref())
}

/// A line of a script that only prints a key.
pub(super) fn listing(command: &str, key: &[u8], why: &str) -> String {
    format!("{command} {} {}\n", word(key), word(why.as_bytes()))
}

/// The keys of the next transaction.
#[derive(Default)]
struct Batch {
    /// The script's function that selects how they are written.
    kind: &'static str,
    lines: Vec<String>,
    size_bytes: usize,
}

impl Batch {
    /// Adds a key. If the batch is full, returns the command for its earlier keys; otherwise nothing.
    fn add(&mut self, words: &str, size_bytes: usize) -> String {
        let fits = self.lines.len() < TRANSACTION_KEYS_MAX
            && self.size_bytes + size_bytes < TRANSACTION_BYTES_MAX;
        let command = if fits { String::new() } else { self.take() };
        self.lines.push(format!(" \\\n    {words}"));
        self.size_bytes += size_bytes;
        command
    }

    /// Empties the batch, and returns its command. The braces make a truncated command a syntax error.
    fn take(&mut self) -> String {
        let lines = std::mem::take(&mut self.lines).concat();
        self.size_bytes = 0;
        if lines.is_empty() { lines } else { format!("{{ {}; write{lines}\n}}\n", self.kind) }
    }
}

impl Restoration<'_> {
    /// Whether `key` is in the wanted namespaces.
    pub fn includes(&self, key: &[u8]) -> bool {
        let namespace = self.restore.namespace_of.and_then(|of| of(key));
        self.namespaces.is_empty()
            || self.namespaces.iter().any(|wanted| namespace == Some(wanted.as_bytes()))
    }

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
        let server = state.opened.server.name;
        let purpose = format!("Restores keys of {server} as they were {}", state.moment());
        let _seen_at_next_write = write(&self.beginning(&purpose));
        self.write_keys(state, &mut restored, observer, write)?;
        let selection = &state.opened.request.selection;
        let wants_all = self.namespaces.is_empty() && *selection == Selection::Prefix(Vec::new());
        let ending = if self.form == Form::Json {
            "\n]\n"
        } else if restored.written == 0 && restored.left_out.is_empty() && !wants_all {
            "\n{ finish 'no key was selected'; }\n"
        } else if !state.replayed.keys.is_complete(selection.span())? {
            "\n{ uncertain; [ $mode = $wanted ] || finish \"the list of keys is $unless\"; finish; }\n"
        } else {
            "\nfinish\n"
        };
        let _seen_by_caller = write(ending);
        Ok(restored)
    }

    /// The part between the beginning and the ending.
    pub(super) fn write_keys(
        &self,
        state: &State<'_>,
        restored: &mut Restored,
        observer: &mut dyn Observer,
        write: &mut dyn FnMut(&str) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        // Each kind of doubt has its own transactions. `line` relies on this order.
        let mut batches =
            ["certain", "uncertain", "perhaps_held", "perhaps_rejected", "perhaps_deleted"]
                .map(|kind| Batch { kind, ..Batch::default() });
        state.each(observer, &mut |key, record| {
            if !self.includes(key) {
                return Ok(ControlFlow::Continue(()));
            }
            let item = Item { key, record, value: &state.value(record)? };
            let (text, left_out) = match self.form {
                Form::Json => self.element(&item, restored.written == 0),
                Form::Script | Form::OverwritingScript => self.line(&item, state, &mut batches),
            };
            if left_out.is_none() {
                if self.form == Form::Json && !(self.restore.is_importable)(key) {
                    restored.unimportable.get_or_insert_with(|| key.to_vec());
                }
                restored.unknown_holders +=
                    u64::from((self.restore.holder_doubt)(record).is_some());
            }
            restored.add(key, left_out);
            Ok(write(&text))
        })?;
        let _seen_at_next_write = write(&batches.each_mut().map(Batch::take).concat());
        Ok(())
    }

    /// The text before the first key. `purpose` is the first sentence of a script.
    pub(super) fn beginning(&self, purpose: &str) -> String {
        let (modes, effect) = match self.form {
            Form::Json => return "[".to_owned(),
            Form::Script => (
                "wanted=create withheld=check",
                "It creates only the keys that are missing, so it keeps later writes and can be \
                 run again",
            ),
            Form::OverwritingScript => (
                "wanted=overwrite withheld=list",
                "IT OVERWRITES THE CURRENT VALUES of these keys, but only in its first run",
            ),
        };
        let Restore { about_client, functions, address_variable, .. } = self.restore;
        let mut progress = String::new();
        if self.form == Form::OverwritingScript {
            progress = format!("server=${{{address_variable}-}}\n{PROGRESS}\n");
        }
        format!(
            "#!/bin/sh\n# {purpose}.\n# {effect}.\n{about_client}\
             # It skips uncertain keys unless RESTORE_UNCERTAIN is yes, and exits with 1 if a key is still missing.\n\n\
             {GUARD}{modes}\n{FUNCTIONS}\n{functions}\n{progress}"
        )
    }

    /// The element of the JSON array for `item`. JSON cannot mark a key as uncertain, so it leaves such a
    /// key out, unless only a gap makes the key uncertain.
    fn element(&self, item: &Item<'_>, is_first: bool) -> (String, Option<LeftOut>) {
        if let Some(doubt) = item.record.doubt
            && doubt != Doubt::GAP
        {
            return (String::new(), Some(LeftOut::Uncertain(doubt)));
        }
        match (self.restore.json)(item) {
            Ok(json) => (format!("{}\n  {json}", if is_first { "" } else { "," }), None),
            Err(why) => (String::new(), Some(LeftOut::Unfit(why))),
        }
    }

    /// Adds `item` to the batch for its kind of doubt, or reports why it is left out. Returns the text
    /// that the script gets now.
    fn line(
        &self,
        item: &Item<'_>,
        state: &State<'_>,
        [certain, uncertain, perhaps_held, perhaps_rejected, perhaps_deleted]: &mut [Batch; 5],
    ) -> (String, Option<LeftOut>) {
        let Item { key, record, value } = *item;
        let report = |command, why: LeftOut| (listing(command, key, &why.to_string()), Some(why));
        let is_held = state.ends_with_holder(record);
        let (doubt, doubtful) = match record.undecided {
            Some(Undecided::Delete) => (record.doubt, perhaps_deleted),
            _ if is_held => ((self.restore.holder_doubt)(record), perhaps_held),
            Some(Undecided::Write) => (record.doubt, perhaps_rejected),
            None => (record.doubt, uncertain),
        };
        if is_held && doubt.is_none() {
            // Whoever knows the id of a session can use it, so it is not printed.
            return report("report skipped", LeftOut::Held(self.restore.holder));
        }
        let Arguments { words, is_alone } = match (self.restore.arguments)(item) {
            Ok(arguments) => arguments,
            Err(why) => return report("report missing", LeftOut::Unfit(why)),
        };
        // A key that needs a transaction of its own counts as filling one.
        let size_bytes = if is_alone { TRANSACTION_BYTES_MAX } else { key.len() + value.len() };
        let Some(doubt) = doubt else {
            return (certain.add(&words, size_bytes), None);
        };
        let earlier = doubtful.add(&words, size_bytes);
        (
            format!("{earlier}# {} is uncertain, because {doubt}.\n", word(key)),
            Some(LeftOut::Uncertain(doubt)),
        )
    }
}
