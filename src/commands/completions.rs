//! `completions`: prints the script for a shell. A test keeps the scripts current.

use clap::ValueEnum;

use crate::commands::embedded::{Embedded, embedded};
use crate::ui::failure::Result;
use crate::ui::report::Exit;
use crate::ui::session::Session;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Shell {
    Bash,
    Elvish,
    Fish,
    Powershell,
    Zsh,
}

pub fn run(session: &Session, shell: Shell) -> Result<Exit> {
    let script = match shell {
        Shell::Bash => embedded!("completions/raftlog.bash"),
        Shell::Elvish => embedded!("completions/raftlog.elv"),
        Shell::Fish => embedded!("completions/raftlog.fish"),
        Shell::Powershell => embedded!("completions/_raftlog.ps1"),
        Shell::Zsh => embedded!("completions/_raftlog"),
    };
    session.print_text(&script.text()?)
}
