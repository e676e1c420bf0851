//! The resource limits of a process. A program sees the same ones on every host, and the kernel
//! enforces them. Where the host's own limit is lower, that one stays in force without showing.

use std::io;

use nix::libc::RLIM_INFINITY as UNLIMITED;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The soft and the hard limit, as in `struct rlimit`.
pub type Limit = [u64; 2];

/// Each resource in the order of its number, with its name and unit in `/proc/PID/limits`.
const RESOURCES: [(Resource, &str, &str, Limit); 16] = [
    (Resource::Cpu, "cpu time", "seconds", [UNLIMITED; 2]),
    (Resource::Fsize, "file size", "bytes", [UNLIMITED; 2]),
    (Resource::Data, "data size", "bytes", [UNLIMITED; 2]),
    (Resource::Stack, "stack size", "bytes", [8 << 20, UNLIMITED]),
    (Resource::Core, "core file size", "bytes", [0, UNLIMITED]),
    (Resource::Rss, "resident set", "bytes", [UNLIMITED; 2]),
    (Resource::Nproc, "processes", "processes", [1 << 20; 2]),
    // Some programs close every fd below the soft limit, and each `close` is a ptrace stop.
    (Resource::Nofile, "open files", "files", [1 << 14, 1 << 20]),
    (Resource::Memlock, "locked memory", "bytes", [8 << 20; 2]),
    (Resource::As, "address space", "bytes", [UNLIMITED; 2]),
    (Resource::Locks, "file locks", "locks", [UNLIMITED; 2]),
    (Resource::Sigpending, "pending signals", "signals", [1 << 16; 2]),
    (Resource::Msgqueue, "msgqueue size", "bytes", [819_200; 2]),
    (Resource::Nice, "nice priority", "", [0; 2]),
    (Resource::Rtprio, "realtime priority", "", [0; 2]),
    (Resource::Rttime, "realtime timeout", "us", [UNLIMITED; 2]),
];

/// The limits that a process sees, indexed by the number of the resource.
#[derive(Clone, Copy, Debug)]
pub struct Limits(pub [Limit; RESOURCES.len()]);

impl Default for Limits {
    fn default() -> Self {
        Self(RESOURCES.map(|(.., limit)| limit))
    }
}

impl Limits {
    pub fn apply_to_this_process(&self) -> io::Result<()> {
        for (number, (resource, ..)) in RESOURCES.iter().enumerate() {
            let [current, maximum] = within_host(number, self.0[number]).map(|it| (it != UNLIMITED).then_some(it));
            setrlimit(*resource, Rlimit { current, maximum })?;
        }
        Ok(())
    }

    /// Returns the content of `/proc/PID/limits`.
    pub fn table(&self) -> String {
        let line =
            |name: &str, soft: &str, hard: &str, unit: &str| format!("{name:25} {soft:20} {hard:20} {unit:10}\n");
        let rows = RESOURCES.iter().zip(self.0).map(|((_, name, unit, _), limit)| {
            let [soft, hard] = limit.map(|it| if it == UNLIMITED { "unlimited".to_owned() } else { it.to_string() });
            line(&format!("Max {name}"), &soft, &hard, unit)
        });
        line("Limit", "Soft Limit", "Hard Limit", "Units") + &rows.collect::<String>()
    }
}

/// Returns the limit that the kernel gets for one that a process sees.
pub fn within_host(number: usize, limit: Limit) -> Limit {
    let (resource, ..) = RESOURCES[number];
    let host = getrlimit(resource);
    let ceiling = match resource {
        // These soft limits are mere defaults. The user has set any other to protect the host.
        Resource::Nofile | Resource::Stack => host.maximum,
        // The kernel would write the file to the real working directory, which may be the user's.
        Resource::Core => Some(0),
        _ => host.current,
    };
    let [soft, hard] = limit;
    // The supervisor enforces hard limits itself, and `fd_passing.rs` needs a spare fd.
    let hard = if matches!(resource, Resource::Nofile) { UNLIMITED } else { hard };
    [soft, hard].map(|value| value.min(ceiling.unwrap_or(UNLIMITED)))
}
