//! Parses what Linux says of a thread in `/proc/PID/task/TID/stat`.

/// The unit of times in that file, which Linux keeps at a hundredth of a second.
const TICK_MS: u64 = 10;

/// What a thread does, and how much it has computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThreadStatus {
    /// `R` if the thread runs or is ready to, `S` if it sleeps in a call; proc(5) lists the others.
    pub state: char,
    /// The processor time of the thread so far, in the program and in the kernel.
    pub processor_ms: u64,
}

impl ThreadStatus {
    /// Returns `None` if `stat` is not the text of such a file.
    pub fn parse(stat: &str) -> Option<Self> {
        // The name of the thread comes before, and may contain anything.
        let mut fields = stat.rsplit_once(") ")?.1.split(' ');
        let state = fields.next()?.chars().next()?;
        let ticks: Option<u64> = fields.skip(10).take(2).map(|ticks| ticks.parse::<u64>().ok()).sum();
        Some(Self { state, processor_ms: ticks? * TICK_MS })
    }
}
