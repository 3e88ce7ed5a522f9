//! Information about processes and the machine. Most functions read procfs (`/proc`), and return
//! `None` if it is unavailable.

use std::fs;
use std::os::fd::AsFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

/// The peak memory of a running process, in bytes.
pub fn peak_memory_bytes(pid: u32) -> Option<u64> {
    read_size_from_procfs(&format!("/proc/{pid}/status"), "VmHWM:")
}

/// The machine's total memory, in bytes.
pub fn memory_bytes() -> Option<u64> {
    read_size_from_procfs("/proc/meminfo", "MemTotal:")
}

/// The model of the first processor.
pub fn processor() -> Option<String> {
    let text = fs::read_to_string("/proc/cpuinfo").ok()?;
    let line = text.lines().find(|line| line.starts_with("model name"))?;
    Some(line.split_once(':')?.1.trim().to_owned())
}

/// Number of CPUs in the affinity mask of this thread. CPU quotas are ignored. On other systems
/// than Linux, the number that the standard library reports.
pub fn processors() -> Option<u32> {
    super::system::processors()
}

/// Whether this process ignores `signal`, for example because of `nohup`; `None` if unknown.
pub fn ignores_signal(signal: i32) -> Option<bool> {
    let text = fs::read_to_string("/proc/self/status").ok()?;
    let line = text.lines().find(|line| line.starts_with("SigIgn:"))?;
    let ignored = u64::from_str_radix(line.split_whitespace().nth(1)?, 16).ok()?;
    let bit = u32::try_from(signal).ok()?.checked_sub(1)?;
    Some(ignored.checked_shr(bit)? & 1 == 1)
}

/// Whether `output` is a pipe or a socket whose reader has closed it. Writes nothing to `output`.
pub fn reader_has_left(output: impl AsFd) -> bool {
    let mut outputs = [PollFd::new(&output, PollFlags::empty())];
    let closed = PollFlags::ERR | PollFlags::HUP;
    let polled = poll(&mut outputs, Some(&Timespec { tv_sec: 0, tv_nsec: 0 }));
    polled.is_ok() && outputs.iter().any(|output| output.revents().intersects(closed))
}

/// The number in the line of `path` that begins with `key`, converted from KiB to bytes.
fn read_size_from_procfs(path: &str, key: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let line = text.lines().find(|line| line.starts_with(key))?;
    let kib: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    Some(kib.saturating_mul(1024))
}

/// The hard limit on the open files of this process; `None` if there is none.
pub fn open_files_max() -> Option<u64> {
    rustix::process::getrlimit(rustix::process::Resource::Nofile).maximum
}

/// The name of this machine.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closed_pipe_is_detected_without_a_write() {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        assert!(!reader_has_left(&writer));
        drop(reader);
        assert!(reader_has_left(&writer));
        assert!(!reader_has_left(tempfile::tempfile().expect("a file")));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn procfs_reports_this_process_and_this_machine() {
        let peak = peak_memory_bytes(std::process::id()).expect("a running process");
        let memory = memory_bytes().expect("a machine");
        assert!(peak > 0 && peak < memory, "{peak} of {memory}");
        assert_eq!(read_size_from_procfs("/proc/meminfo", "NoSuchLine:"), None);
    }
}
