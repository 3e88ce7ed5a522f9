//! Prints keys as JSON or as a script.

use std::ops::ControlFlow;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::keys::{Doubt, Form, KeySources, LeftOut, Restoration, Restored};
use raftlog_jobs::operations::keys as job;
use raftlog_jobs::operations::keys::{before_deletion, for_keys};
use raftlog_jobs::session::Session;
use raftlog_jobs::words;
use raftlog_store::servers::keys::Restore;

use crate::commands::export::{Export, no_match};
use crate::terminal::escapes::escaped_json;
use crate::terminal::keys::{NAMED_MAX, Uncertainties, escaped, hints};
use crate::terminal::output::{Output, tell};
use crate::terminal::{Terminal, steps};

pub(super) fn run(
    session: &Session,
    terminal: &Terminal,
    arguments: &Export,
    opened: &KeySources,
    restore: &'static Restore,
) -> Result<Exit> {
    let (namespaces, failed) =
        (&arguments.namespace, |error| for_keys(session, &arguments.node, error));
    if !namespaces.is_empty() && restore.namespace_of.is_none() {
        let message = format!(
            "--namespace applies only to Kubernetes data, but this source is from {}",
            opened.server.name
        );
        return Err(Failure::new(Kind::Usage, message).hint("choose the keys with --prefix"));
    }
    let state = opened.read(&mut session.watch()).map_err(failed)?;
    let mut half_done = state.half_done(&mut session.watch()).map_err(failed)?;
    half_done.retain(|it| {
        namespaces.is_empty() || it.scope.as_ref().is_some_and(|it| namespaces.contains(it))
    });
    let form = match (arguments.is_script(), arguments.overwrite) {
        (false, _) => Form::Json,
        (true, false) => Form::Script,
        (true, true) => Form::OverwritingScript,
    };
    let mut output = Output::stdout();
    let write = &mut |text: &str| match form {
        Form::Json => output.write(&escaped_json(text.to_owned())),
        Form::Script | Form::OverwritingScript => output.write(text),
    };
    let restoration = Restoration { restore, form, namespaces };
    let restored = restoration.write(&state, &mut session.watch(), write);
    let (restored, written) = (restored.map_err(failed)?, output.finish());
    let has_selection = arguments.has_selection();
    let misses_selection = has_selection && restored.written == 0;
    let is_complete =
        restored.uncertain + restored.unfit == 0 && half_done.is_empty() && !misses_selection;
    let exit = if is_complete && state.doubts.is_empty() { Exit::Ok } else { Exit::Warnings };
    let all = restored.written + restored.held + restored.uncertain + restored.unfit;
    let part = match restored.written {
        written if written < all => format!("{} of ", words::grouped(written)),
        _ => String::new(),
    };
    let mut text = format!("{part}{} {}\n", words::count(all, "key", "keys"), state.moment());
    if let Some(key) = &restored.unimportable {
        text.push_str(&format!(
            "note: the server's own import cannot write the key {}; --output script can\n",
            escaped(key)
        ));
    }
    let context = session.context(&arguments.node);
    if misses_selection && restored.left_out.is_empty() {
        text.push_str(no_match(&state));
    }
    text.push_str(&left_out(&restored, form, terminal.messages.verbose));
    let mut unmarked = Uncertainties::new(terminal.messages.verbose);
    if form == Form::Json && !state.doubts.is_empty() {
        let named = state.each(&mut session.watch(), &mut |key, record| {
            if record.doubt == Some(Doubt::GAP) && restoration.includes(key) {
                unmarked.add(key, Doubt::GAP);
            }
            Ok(ControlFlow::Continue(()))
        });
        named.map_err(failed)?;
    }
    text.push_str(&unmarked.text(&state));
    if form != Form::Json && restored.unknown_holders > 0 {
        let (count, holder) =
            (words::count(restored.unknown_holders, "key", "keys"), restore.holder);
        text += &format!(
            "warning: {count} may have had a {holder}, and will be restored without one\n"
        );
    }
    for deletion in &half_done {
        let what = words::escaped(&deletion.what);
        text.push_str(&format!(
            "warning: the deletion of {what} begins at entry {}, so it is only partly applied in \
             this state\n",
            deletion.begins
        ));
    }
    if has_selection {
        text.extend(
            before_deletion(&context, &state).map(|it| steps::lines(&it, "next:", terminal.err)),
        );
    }
    if let Some(begins) = half_done.iter().map(|it| it.begins).min() {
        text.push_str(&steps::lines(
            &job::step_before_deletion(&context, begins),
            "next:",
            terminal.err,
        ));
    }
    if !terminal.messages.quiet || exit != Exit::Ok {
        tell(&text);
    }
    Ok(terminal.exit_after(written, exit))
}

fn left_out(restored: &Restored, form: Form, names_all: bool) -> String {
    let count = restored.held + restored.uncertain + restored.unfit;
    if count == 0 {
        return String::new();
    }
    let mut text = format!("skipped {}:\n", words::count(count, "key", "keys"));
    let named = restored.left_out.iter().take(if names_all { usize::MAX } else { NAMED_MAX });
    for (key, why) in named.clone() {
        let label = if matches!(why, LeftOut::Uncertain(_)) { "UNCERTAIN, because " } else { "" };
        text.push_str(&format!("  {}: {label}{why}\n", escaped(key)));
    }
    if let more @ 1.. = count - named.count() as u64 {
        let all = if form == Form::Json { "ls -v" } else { "the script" };
        text.push_str(&format!("  and {} more; {all} lists them\n", words::grouped(more)));
    }
    text.push_str(&hints(|cause| {
        let mut all = restored.left_out.iter();
        all.any(|(_, why)| matches!(why, LeftOut::Uncertain(it) if it.cause == cause))
    }));
    if restored.uncertain > 0 && form != Form::Json {
        text.push_str("hint: with RESTORE_UNCERTAIN=yes, the script also writes uncertain keys that have no lease or session, unless their last request is a delete or has an undecided condition\n");
    }
    text
}
