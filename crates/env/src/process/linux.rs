//! Priorities, memory and systemd on Linux.

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;
use std::time::Duration;

use rustix::mm::{MlockAllFlags, mlockall};
use rustix::process::{Resource, getrlimit};

pub(super) fn lower_priority(niceness: i32) -> io::Result<()> {
    rustix::process::nice(niceness)?;
    Ok(())
}

pub(super) fn thread_number() -> i32 {
    rustix::thread::gettid().as_raw_nonzero().get()
}

pub(super) fn thread_time(number: i32) -> Option<Duration> {
    let stat = std::fs::read_to_string(format!("/proc/self/task/{number}/stat")).ok()?;
    // The name in the second field may have spaces. Fields 14 and 15 count hundredths of a second.
    let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    let ticks: Option<u64> = times.map(|ticks| ticks.parse::<u64>().ok()).sum();
    Some(Duration::from_millis(10 * ticks?))
}

pub(super) fn disable_huge_pages() {
    // If this is not permitted or not supported, the setting of the system stays.
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

pub(super) fn lock_memory() -> io::Result<()> {
    let flags = MlockAllFlags::CURRENT | MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT;
    Ok(mlockall(flags)?)
}

pub(super) fn memory_limit() -> Option<u64> {
    let data = getrlimit(Resource::Data).current;
    let limits = memory_limits(|path| std::fs::read_to_string(path).ok());
    limits.into_iter().chain(data).min()
}

/// The memory of the machine, and the limits of the control groups of this process and above it.
fn memory_limits(read: impl Fn(&Path) -> Option<String>) -> Vec<u64> {
    let machine = read("/proc/meminfo".as_ref()).and_then(|text| {
        let total = text
            .lines()
            .find_map(|line| line.strip_prefix("MemTotal:"))?;
        total
            .trim_end_matches("kB")
            .trim()
            .parse::<u64>()
            .ok()?
            .checked_mul(1 << 10)
    });
    let mut limits = Vec::from_iter(machine);
    let groups = read("/proc/self/cgroup".as_ref()).unwrap_or_default();
    for line in groups.lines() {
        let (root, file, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("/sys/fs/cgroup", "memory.max", group),
            [_, "memory", group] => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes", group),
            _ => continue,
        };
        // In a container, the group may be mounted as the root.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let limit = read(&Path::new(root).join(group).join(file));
            limits.extend(limit.and_then(|limit| limit.trim().parse::<u64>().ok()));
        }
    }
    limits
}

pub(super) fn notify_ready() -> io::Result<()> {
    match std::env::var_os("NOTIFY_SOCKET") {
        Some(socket) if !socket.is_empty() => notify_ready_at(&socket),
        _ => Ok(()),
    }
}

/// Source: sd_notify(3): `@` begins a name in the abstract namespace.
fn notify_ready_at(socket: &OsStr) -> io::Result<()> {
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(b"READY=1\n", &address)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_a_thread_grows_while_it_computes() {
        let time = || thread_time(thread_number()).unwrap();
        let before = time();
        assert!((0..1_000_000).any(|_| time() > before));
        assert_eq!(thread_time(0), None);
    }

    #[test]
    fn systemd_is_reached_by_a_path_and_by_an_abstract_name() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("notify");
        let name = path.to_str().unwrap();
        for (variable, address) in [
            (name.to_owned(), SocketAddr::from_pathname(name)),
            (format!("@{name}"), SocketAddr::from_abstract_name(name)),
        ] {
            let systemd = UnixDatagram::bind_addr(&address.unwrap()).unwrap();
            notify_ready_at(variable.as_ref()).unwrap();
            let mut message = [0; 16];
            let len = systemd.recv(&mut message).unwrap();
            assert_eq!(&message[..len], b"READY=1\n");
        }
    }

    #[test]
    fn limits_of_memory_are_found_in_both_versions_of_control_groups() {
        let limits = memory_limits(|path| {
            let text = match path.to_str()? {
                "/proc/meminfo" => "MemTotal:     8 kB\nMemFree: 1 kB\n",
                "/proc/self/cgroup" => "3:cpu:/a\n2:memory:/a\n0::/b/c\n",
                "/sys/fs/cgroup/memory/memory.limit_in_bytes" => "300\n",
                "/sys/fs/cgroup/b/c/memory.max" => "max\n",
                "/sys/fs/cgroup/b/memory.max" => "500\n",
                _ => return None,
            };
            Some(text.to_owned())
        });
        assert_eq!(limits, [8192, 300, 500]);
        assert!(memory_limit().is_some());
    }

    #[test]
    fn pages_stay_small() {
        disable_huge_pages();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let huge = status
            .lines()
            .find_map(|line| line.strip_prefix("THP_enabled:"));
        assert_eq!(huge.map(str::trim), Some("0"));
    }

    #[test]
    fn other_threads_keep_their_priority() {
        let niceness = || rustix::process::getpriority_process(None).unwrap();
        let before = niceness();
        let lowered = std::thread::spawn(move || {
            lower_priority(3).unwrap();
            niceness()
        });
        assert_eq!(lowered.join().unwrap(), (before + 3).min(19));
        assert_eq!(niceness(), before);
    }
}
