//! `--members-file` and `--members-template`.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use crate::commands::compare::{Compare, none_opened, open_and_compare};
use crate::compare::members_file::{BYTES_MAX, MembersFile};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::location;
use crate::ui::quote::{group_flag, new_path, quoted_path};
use crate::ui::report::{Exit, Sources};
use crate::ui::session::Session;
use crate::ui::step::Step;

/// The value of `--members-file`.
#[derive(Clone, Debug)]
pub struct GivenFile {
    pub path: PathBuf,
    pub members: MembersFile,
}

#[allow(clippy::disallowed_methods, reason = "it is an argument and no store, and may be a pipe")]
pub fn read(path: &str) -> Result<GivenFile, String> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| format!("cannot read it: {error}"))?;
    let hint =
        "\nhint: `raftlog compare NODE... --members-template` prints a file that you can fill in";
    let members = MembersFile::parse(&bytes).map_err(|why| why + hint)?;
    Ok(GivenFile { path: path.into(), members })
}

pub fn print_template(session: &Session, arguments: &Compare) -> Result<Exit> {
    if session.flags.output.is_json() {
        let failure = Failure::new(Kind::Usage, "the template can only be printed as TOML");
        return Err(failure.command(command_for_template(arguments)));
    }
    let session = &session.watching_reads();
    let mut sources = Sources::Many(Vec::new());
    let compared = open_and_compare(session, arguments, &mut sources, Kind::NotFound)?;
    let Some(comparison) = compared.comparison else { return Err(none_opened(compared.nodes)) };
    if !comparison.is_of_application() {
        let message = "these are not the nodes of an application on openraft or raft-rs, so they take no \
            members file";
        return Err(Failure::new(Kind::Unsupported, message).hint("compare them without that flag"));
    }
    // The template would lack the groups that only this node has. An empty directory has none.
    let mut failures = compared.nodes.into_iter().filter_map(|node| node.read.err());
    if let Some(failure) = failures.find(|failure| failure.kind != Kind::NotFound) {
        return Err(failure);
    }
    session.print_text(&comparison.members_template())
}

fn command_for_template(arguments: &Compare) -> String {
    let flags = group_flag(arguments.group.chosen().as_ref()) + " --members-template";
    location::command_on_all("compare", &arguments.nodes, &flags)
}

/// The steps that lead to a members file, and run this command again with it.
pub fn steps(session: &Session, arguments: &Compare) -> Vec<Step> {
    if let Some(file) = &arguments.members_file {
        let file = quoted_path(&file.path);
        let say =
            format!("add the voters, the learners and the ids of the replicas to {file}; then");
        return vec![Step::both(say, session.context(Path::new("")).command_line())];
    }
    let file = new_path(Path::new("members.toml"), "");
    let again = session.context(Path::new("")).rerun_with(&format!("--members-file {file}"));
    vec![
        Step::run(format!("{} > {file}", command_for_template(arguments))),
        Step::both(
            "in that file, give the id of each node, and the voters and learners; then",
            again,
        ),
    ]
}
