//! Takes the nodes of one shape through the main job, and measures each step.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::redb_node::{self, Library};
use crate::shape::Shape;
use crate::usage::Usage;
use crate::{RAFTLOG_STEP, Result, SHAPE_VARIABLE, STEP_VARIABLE, USAGE_FILE, embedded};

pub struct Cluster {
    dir: tempfile::TempDir,
    shape: Shape,
    /// Each step with its cost, in the order in which they ran.
    pub usages: Vec<(String, Usage)>,
}

impl Cluster {
    pub fn measure(shape: Shape) -> Result<Cluster> {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let mut cluster = Cluster { dir, shape, usages: Vec::new() };
        for library in [Library::Openraft, Library::RaftRs] {
            cluster.measure_main_job(library)?;
            cluster.set_aside("./*")?;
        }
        cluster.measure_embedded("engine")?;
        Ok(cluster)
    }

    /// Takes the processor time of each step from `again` if it is lower there.
    pub fn keep_faster(&mut self, again: &Cluster) {
        for ((_, usage), (_, other)) in self.usages.iter_mut().zip(&again.usages) {
            usage.processor_seconds = usage.processor_seconds.min(other.processor_seconds);
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn shell(&self, script: &str) -> Result<()> {
        let status = Command::new("sh").args(["-ec", script]).current_dir(&self.dir).status()?;
        if !status.success() {
            return Err(format!("`{script}` ended with {status}").into());
        }
        Ok(())
    }

    fn measure_main_job(&mut self, library: Library) -> Result<()> {
        let name = library.name();
        redb_node::write(&self.path("node1"), library, &self.shape)?;
        self.shell("cp -R node1 adapter")?;
        self.measure_readers(&format!("{name} in redb"))?;

        let mut convert = vec!["migrate", "node1", "--to", "fastlog", "--in-place"];
        if self.shape.tables + self.shape.keys > 0 {
            convert.extend(["--other-tables-to", "node1/state.redb"]);
        }
        self.measure_command(&format!("{name} in redb"), &convert)?;
        let converted = format!("{name} in FastLog");
        self.measure_readers(&converted)?;
        self.measure_command(&converted, &["rollback", "node1"])?;

        self.measure_embedded(name)?;
        // The log has changed since its import, so this rollback has to derive the records.
        let mut rollback = vec!["rollback", "adapter"];
        if self.shape.keys > 0 {
            // So many keys count as a state machine, and this application has applied nothing to it.
            rollback.extend(["--allow-loss", "stale-state-machine"]);
        }
        self.measure_command(&format!("{name} after the adapter"), &rollback)
    }

    fn measure_readers(&mut self, subject: &str) -> Result<()> {
        let nodes = Vec::from_iter((1..=self.shape.nodes).map(|number| format!("node{number}")));
        for copy in &nodes[1..] {
            self.shell(&format!("cp -a node1 {copy}"))?;
        }
        let mut compare = vec!["compare"];
        compare.extend(nodes.iter().map(String::as_str));
        let commands: [&[&str]; 8] = [
            &["inspect", "node1"],
            &["dump", "node1"],
            &["verify", "node1"],
            &["backup", "node1", "backup.tar"],
            &["restore", "backup.tar", "restored"],
            &["diff", "node1", "node2"],
            &compare,
            &["simulate", "node1"],
        ];
        for arguments in commands {
            self.measure_command(subject, arguments)?;
        }
        self.set_aside(&format!("backup.tar restored {}", nodes[1..].join(" ")))
    }

    /// Without a journal, ext4 searches past all recently deleted inodes for each new file. That would
    /// make later steps quadratic, so nothing is deleted until the cluster is dropped.
    fn set_aside(&self, paths: &str) -> Result<()> {
        self.shell(&format!("mv {paths} \"$(mktemp -d .old.XXXXXX)\""))
    }

    fn measure_command(&mut self, subject: &str, arguments: &[&str]) -> Result<()> {
        let usage = self.run(RAFTLOG_STEP, arguments)?;
        self.record(format!("{subject}: `{}`", arguments[0]), usage);
        Ok(())
    }

    /// Measures the steps of the engine or of one adapter.
    fn measure_embedded(&mut self, subject: &str) -> Result<()> {
        for (step, _) in embedded::STEPS {
            if step.starts_with(subject) {
                let usage = self.run(step, &[])?;
                self.record(step.to_owned(), usage);
            }
        }
        Ok(())
    }

    #[allow(clippy::print_stderr, reason = "standard output has only the table")]
    fn record(&mut self, step: String, usage: Usage) {
        eprintln!("{step}: {:.2} s", usage.processor_seconds);
        self.usages.push((step, usage));
    }

    fn run(&self, step: &str, arguments: &[&str]) -> Result<Usage> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(arguments).current_dir(&self.dir).stdout(Stdio::null());
        command.env(STEP_VARIABLE, step).env(SHAPE_VARIABLE, serde_json::to_string(&self.shape)?);
        let output = command.output()?;
        if !output.status.success() {
            let message = String::from_utf8_lossy(&output.stderr);
            return Err(format!("{step} {arguments:?}: {}\n{message}", output.status).into());
        }
        read_usage(&self.path(USAGE_FILE))
    }
}

fn read_usage(path: &Path) -> Result<Usage> {
    let usage = serde_json::from_slice(&fs::read(path)?)?;
    fs::remove_file(path)?;
    Ok(usage)
}
