//! `completions`: prints the script for a shell. A test keeps the scripts current.

use clap::ValueEnum;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;

use crate::terminal::Terminal;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Shell {
    Bash,
    Elvish,
    Fish,
    Powershell,
    Zsh,
}

pub fn run(terminal: &Terminal, shell: Shell) -> Result<Exit> {
    let script = match shell {
        Shell::Bash => include_str!("../../../completions/raftlog.bash"),
        Shell::Elvish => include_str!("../../../completions/raftlog.elv"),
        Shell::Fish => include_str!("../../../completions/raftlog.fish"),
        Shell::Powershell => include_str!("../../../completions/_raftlog.ps1"),
        Shell::Zsh => include_str!("../../../completions/_raftlog"),
    };
    terminal.print_text(script)
}
