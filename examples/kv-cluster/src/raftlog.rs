//! Finds and runs the `raftlog` program.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use tokio::process::Command;
use tokio::time::timeout;

use crate::client::PATIENCE;

pub struct Raftlog(PathBuf);

impl Raftlog {
    /// Takes the program that `RAFTLOG` names, or builds it beside this one.
    pub async fn find() -> Result<Raftlog> {
        if let Some(program) = env::var_os("RAFTLOG").map(PathBuf::from) {
            // It will run in other directories. A bare name is looked up in PATH.
            let bare = program.components().count() == 1;
            return Ok(Raftlog(if bare { program } else { std::path::absolute(program)? }));
        }
        let this = env::current_exe()?;
        let profile_dir = this.parent().context("no profile directory")?;
        let target_dir = profile_dir.parent().context("no target directory")?;
        let profile = profile_dir.file_name().filter(|name| *name != "debug");
        println!("Building raftlog. To use one that you have, set RAFTLOG.");
        let status = Command::new(env::var_os("CARGO").unwrap_or(OsString::from("cargo")))
            .args(["build", "--locked", "--package", "raftlog", "--bin", "raftlog"])
            .args(["--profile".as_ref(), profile.unwrap_or("dev".as_ref())])
            .args(["--target-dir".as_ref(), target_dir])
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .kill_on_drop(true)
            .status()
            .await
            .context("cannot run cargo; set RAFTLOG to the raftlog program")?;
        ensure!(status.success(), "cannot build raftlog; set RAFTLOG to the raftlog program");
        Ok(Raftlog(profile_dir.join("raftlog")))
    }

    /// Prints a command and runs it in `dir`. Anything but exit code 0 is an error.
    pub async fn run(&self, dir: &Path, arguments: &str) -> Result<()> {
        println!("     $ raftlog {arguments}");
        let mut command = Command::new(&self.0);
        command.args(arguments.split(' ')).current_dir(dir).kill_on_drop(true);
        let output = timeout(PATIENCE, command.output()).await.context("raftlog does not end")?;
        let output = output.with_context(|| format!("cannot run {}", self.0.display()))?;
        let said = [output.stdout, output.stderr].concat();
        let said = String::from_utf8_lossy(&said);
        ensure!(output.status.success(), "raftlog failed ({}):\n{said}", output.status);
        Ok(())
    }
}
