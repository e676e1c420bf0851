//! Parses what Linux says of a thread in `/proc/PID/task/TID/stat`.

/// The unit of times in that file, which Linux keeps at a hundredth of a second.
const TICK_MS: u64 = 10;

/// What a thread does, and how much it has computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThreadStatus {
    /// `R` if the thread runs or is ready to, `S` if it sleeps in a syscall; proc(5) lists the others.
    pub state: char,
    /// The CPU time of the thread so far, in the program and in the kernel.
    pub processor_ms: u64,
}

impl ThreadStatus {
    /// Returns `None` if `stat` is not the text of such a file.
    pub fn parse(stat: &str) -> Option<Self> {
        // The name of the thread comes before, and may contain anything.
        let (_pid_and_name, rest) = stat.rsplit_once(") ")?;
        let mut fields = rest.split(' ');
        let state = fields.next()?.chars().next()?;
        // The state is field 3 in proc(5). `utime` and `stime` are fields 14 and 15.
        let mut ticks = 0;
        for field in fields.skip(10).take(2) {
            ticks += field.parse::<u64>().ok()?;
        }
        Some(Self { state, processor_ms: ticks * TICK_MS })
    }
}
