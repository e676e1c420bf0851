//! The virtual time that a repeated call costs, and the length of the pause in which a thread pays it.

use crate::spin::polling::evidence::Evidence;
use crate::spin::polling::window::WindowSummary;
use crate::time::{MICROSECOND, MILLISECOND, Nanoseconds};

/// The calls that a thread makes between two pauses at the highest price. Most rounds of a loop have fewer.
const SYSCALLS_PER_PAUSE: u64 = 16;
pub(super) const READS_PER_PAUSE: u64 = 256;
const YIELDS_PER_PAUSE: u64 = 1;
const MIN_PAUSE: Nanoseconds = 250 * MICROSECOND;
pub(super) const MAX_PAUSE: Nanoseconds = 128 * MILLISECOND;
/// The node's CPU has 2 GHz.
const STEPS_PER_NANOSECOND: u64 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallKind {
    /// The vDSO answers it, so it costs the host far less than a syscall does.
    ClockRead,
    Syscall,
    /// A new line in the node's output. It may have a counter of attempts, or a result of work.
    NewText,
    /// A line that the loop has printed before.
    RepeatedText,
    /// A lock may yield a fixed number of times before it blocks, which looks like work.
    Yield,
}

/// A price that starts at `least`, and later grows in proportion to what the thread has paid.
struct Tariff {
    least: Nanoseconds,
    /// So many calls multiply the price by 2.7.
    calls: u64,
}

impl Tariff {
    /// Returns `None` if the call has the highest price.
    fn of(kind: CallKind, evidence: Evidence) -> Option<Self> {
        use CallKind::{ClockRead, NewText, RepeatedText, Syscall, Yield};
        let (least, calls) = match (kind, evidence) {
            (ClockRead | Syscall | RepeatedText | Yield, Evidence::Waits) => return None,
            (Yield, Evidence::Works) => (16 * MICROSECOND, 1 << 18),
            (Yield, _) => (250 * MICROSECOND, 1 << 14),
            (ClockRead, Evidence::Allocates) => (1, 1 << 19),
            (ClockRead, Evidence::Changes | Evidence::Approaches) => (1, 1 << 22),
            (ClockRead, Evidence::Works) => (1, 1 << 27),
            (Syscall | NewText | RepeatedText, Evidence::Works) => (2 * MICROSECOND, 1 << 20),
            (Syscall | NewText | RepeatedText, Evidence::Approaches) => (4 * MICROSECOND, 1 << 18),
            (Syscall, Evidence::Allocates) => (16 * MICROSECOND, 1 << 15),
            (Syscall, Evidence::Changes) => (16 * MICROSECOND, 1 << 16),
            (NewText | RepeatedText, _) => (64 * MICROSECOND, 1 << 16),
        };
        Some(Self { least, calls })
    }
}

/// What the prices of a thread depend on.
#[derive(Clone, Copy)]
pub(super) struct Standing {
    pub seen: WindowSummary,
    /// The length of its next pause.
    pub pause: Nanoseconds,
    /// The sum of its pauses since it last blocked.
    pub paid: Nanoseconds,
}

impl Standing {
    pub fn price_of(self, kind: CallKind) -> Nanoseconds {
        self.price_of_batch(kind, 1)
    }

    /// Returns the price of the calls that a thread may make after any pause, so that it notices what has woken it.
    pub fn price_of_round(self) -> Nanoseconds {
        SYSCALLS_PER_PAUSE * self.price_of(CallKind::Syscall)
    }

    /// Returns the price of one call that stands for `count`, as a write of many lines does. The instructions between
    /// two calls are paid only once.
    pub fn price_of_batch(self, kind: CallKind, count: u64) -> Nanoseconds {
        let calls_per_pause = match kind {
            CallKind::ClockRead => READS_PER_PAUSE,
            CallKind::Syscall | CallKind::NewText | CallKind::RepeatedText => SYSCALLS_PER_PAUSE,
            CallKind::Yield => YIELDS_PER_PAUSE,
        };
        let highest = self.pause.div_ceil(calls_per_pause);
        let Some(tariff) = Tariff::of(kind, self.seen.evidence) else { return count * highest };
        let of_instructions = self.seen.steps_per_poll / STEPS_PER_NANOSECOND;
        (count * (self.paid / tariff.calls).max(tariff.least).min(highest)).max(of_instructions)
    }
}

/// Returns the pause of a loop that has lasted for `duration`. This bounds how late a thread notices a deadline.
pub(super) fn pause_after(duration: Nanoseconds) -> Nanoseconds {
    // Each pause is a step of the node, so the first millisecond passes in a few.
    let early = (duration / 2).min(MILLISECOND);
    (duration / 16).max(early).clamp(MIN_PAUSE, MAX_PAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::SECOND;

    /// Returns how many calls a loop makes in its first ten seconds.
    fn calls_in_ten_seconds(kind: CallKind, evidence: Evidence) -> u64 {
        let seen = WindowSummary { evidence, steps_per_poll: 128 };
        let price_at = |paid| Standing { seen, pause: pause_after(paid), paid }.price_of(kind);
        (1..=10_000).map(|ms| MILLISECOND * 1_000 / price_at(ms * MILLISECOND)).sum::<u64>() / 1_000
    }

    #[test]
    fn a_pause_is_a_sixteenth_of_a_long_loop_within_bounds() {
        let pauses = [0, MILLISECOND, 10 * MILLISECOND, 160 * MILLISECOND, 60 * SECOND].map(pause_after);
        assert_eq!(pauses.map(|pause| pause / MICROSECOND), [250, 500, 1_000, 10_000, 128_000]);
    }

    #[test]
    fn more_evidence_allows_more_calls() {
        let all = [Evidence::Waits, Evidence::Allocates, Evidence::Changes, Evidence::Works];
        let thousands = |kind| all.map(|evidence| calls_in_ten_seconds(kind, evidence) / 1_000);
        let syscalls = thousands(CallKind::Syscall);
        assert!(syscalls.is_sorted() && syscalls[0] < 3 && syscalls[1] > 100 && syscalls[3] > 2_000, "{syscalls:?}");
        assert!(thousands(CallKind::NewText).iter().all(|calls| *calls > 100));
        let [of_wait, .., of_work] = thousands(CallKind::ClockRead);
        assert!(of_wait < 50 && of_work > 100_000);
    }
}
