//! Decides at which hits of a place a thread is held, and for how long.
//!
//! Each draw is keyed by the place, the thread and the number of that thread's hits there. So a stall that is added or
//! removed does not change the draws of other threads, nor any random number that the program gets.

use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::{Draw, NodeName, Span, Time};
use splitbrain_core::fault::{SYSCALL_PREFIX, StallCommand, ThreadPlan};

/// The name of a place, as in a [`StallCommand`].
pub type PlaceName = Rc<str>;

/// A place with more hits than this in one step is in an inner loop, and loses its breakpoint.
const MAX_HITS_PER_STEP: u64 = 256;
/// What a stall takes from the budgets at least, so that short ones are limited in number too.
const LEAST_CHARGE: Span = Span::milliseconds(2);
/// In a large file, a seed has breakpoints at the synchronization in so many bytes of code...
const SYNCHRONIZATION_BYTES: u64 = 256 << 10;
/// ...and in a file up to this size at all of it.
const SMALL_FILE_BYTES: u64 = 2 << 20;
/// Some seeds also have breakpoints at all calls and stores, in so many bytes of a file's code. With more of them a
/// seed is more likely to cover a race, but the budgets are shared by more places.
const PLAIN_BYTES: [u64; 2] = [24 << 10, 192 << 10];

/// Microseconds of stalls for a node...
const HELD_PER_NODE: Budget = Budget { burst: 500_000, per_second: 500_000 };
/// ...and for one of its places, which must leave some to the others.
const HELD_PER_PLACE: Budget = Budget { burst: 250_000, per_second: 125_000 };
/// Hits of breakpoints. A place that finds this budget empty loses its breakpoint.
const HITS_PER_NODE: Budget = Budget { burst: 30_000, per_second: 5_000 };

/// The stalls of one incarnation of a node.
pub(super) struct StallPolicy {
    node: NodeName,
    /// When the current step began.
    now: Time,
    /// The commands that have not caused a stall yet. The earliest is first.
    commands: BTreeMap<PlaceName, Vec<PendingCommand>>,
    random: Option<RandomStalls>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PendingCommand {
    command: StallCommand,
    /// The hits of its place since it became due.
    hits: u64,
}

/// Identifies a hit of a place, for random draws.
#[derive(Clone, Copy)]
pub(super) struct HitKey {
    /// The virtual tid.
    pub thread: u64,
    /// How often that thread has hit the place.
    pub count: u64,
}

/// What follows from a hit.
#[derive(Debug, PartialEq, Eq)]
pub enum HitDecision {
    Pass,
    /// The place is of no interest until a command for it becomes due.
    Retire,
    Scripted(StallCommand),
    Random(StallCommand),
}

/// The instructions of a function that get breakpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SiteDensity {
    None,
    /// Atomic operations, locks and channels.
    Synchronization,
    /// Also all calls, and stores outside the stack.
    Plain,
}

impl StallPolicy {
    /// `start` is the time of the incarnation's first step.
    pub fn new(node: NodeName, plan: &ThreadPlan, key: Draw, incarnation: u64, start: Time) -> Self {
        // Commands with an earlier time were for an earlier incarnation, unless they name this one.
        let not_before = if incarnation == 0 { Time(0) } else { start };
        let applies = |it: &&StallCommand| it.incarnation.map_or(it.after >= not_before, |only| only == incarnation);
        let mut commands = BTreeMap::<PlaceName, Vec<_>>::new();
        for command in plan.commands.iter().filter(applies) {
            commands
                .entry(command.place.as_str().into())
                .or_default()
                .push(PendingCommand { command: command.clone(), hits: 0 });
        }
        for commands in commands.values_mut() {
            commands.sort_unstable();
        }
        let random = plan.is_random.then(|| RandomStalls::new(key, incarnation, not_before, start));
        Self { node, now: start, commands, random }
    }

    /// Begins a step. Returns the places of the commands that have become due.
    pub fn begin_step(&mut self, now: Time) -> Vec<PlaceName> {
        let before = std::mem::replace(&mut self.now, now);
        let mut places = Vec::new();
        for (place, commands) in &self.commands {
            let Some(first) = commands.first() else { continue };
            if before < first.command.after && first.command.after <= now {
                places.push(Rc::clone(place));
            }
        }
        places
    }

    /// Returns the places of all remaining commands.
    pub fn scripted_places(&self) -> impl Iterator<Item = &PlaceName> {
        self.commands.keys()
    }

    pub fn has_due_command(&self, place: &str) -> bool {
        let Some(commands) = self.commands.get(place) else { return false };
        commands.first().is_some_and(|first| first.command.after <= self.now)
    }

    /// Returns which instructions of a function get breakpoints with this seed. `code_bytes` is the size of its file's code.
    pub fn density(&self, function: &str, code_bytes: u64) -> SiteDensity {
        let Some(random) = &self.random else { return SiteDensity::None };
        // Each function gets a random position in the file, so a limit in bytes selects that share of the functions.
        let position = random.key.named("functions").named(function).below(code_bytes.max(1));
        if position < random.plain_bytes {
            SiteDensity::Plain
        } else if code_bytes <= SMALL_FILE_BYTES || position < SYNCHRONIZATION_BYTES {
            SiteDensity::Synchronization
        } else {
            SiteDensity::None
        }
    }

    /// Returns whether this seed may hold threads at a place.
    pub fn is_random_at(&self, place: &str) -> bool {
        self.random.as_ref().is_some_and(|random| random.is_active(place))
    }

    /// Counts a hit. A command of the script takes precedence over a random stall.
    pub fn on_hit(&mut self, place: &PlaceName, key: HitKey) -> HitDecision {
        let random = match &mut self.random {
            Some(random) => random.on_hit(self.node, place, key, self.now),
            None => HitDecision::Retire,
        };
        let Some(commands) = self.commands.get_mut(place) else { return random };
        let due = commands.partition_point(|pending| pending.command.after <= self.now);
        for pending in &mut commands[..due] {
            pending.hits += 1;
        }
        match commands[..due].iter().position(|pending| pending.hits >= pending.command.hit) {
            Some(index) => HitDecision::Scripted(commands.remove(index).command),
            // A command that still counts hits needs its breakpoint.
            None if due > 0 && random == HitDecision::Retire => HitDecision::Pass,
            None => random,
        }
    }
}

/// What the seed has chosen for a node. Races differ widely in what they need, so seeds do too.
struct RandomStalls {
    key: Draw,
    /// One in so many places can have stalls.
    sparseness: u64,
    /// No stall lasts longer than two to this power, in microseconds.
    longest_exponent: u64,
    plain_bytes: u64,
    incarnation: u64,
    /// The earliest time that a command for this incarnation can name.
    not_before: Time,
    /// The time for which threads are held. Without a limit a server would make no progress.
    held: TokenBucket,
    /// Hits, each of which costs real time.
    hits: TokenBucket,
    places: BTreeMap<PlaceName, PlaceState>,
}

struct PlaceState {
    held: TokenBucket,
    /// The time of the last step that has hit the place, and the number of hits at that time.
    last: Option<(Time, u64)>,
    /// The earliest time from which only those hits would be counted.
    quiet_since: Time,
    is_retired: bool,
}

impl RandomStalls {
    fn new(key: Draw, incarnation: u64, not_before: Time, start: Time) -> Self {
        Self {
            key,
            sparseness: one_of(key.named("sparseness"), &[1, 1, 2, 4]),
            longest_exponent: one_of(key.named("longest"), &[7, 12, 15, 17, 17]),
            plain_bytes: one_of(key.named("plain"), &[0, 0, one_of(key.named("plain bytes"), &PLAIN_BYTES)]),
            incarnation,
            not_before,
            held: TokenBucket::new(HELD_PER_NODE, start),
            hits: TokenBucket::new(HITS_PER_NODE, start),
            places: BTreeMap::new(),
        }
    }

    fn is_active(&self, place: &str) -> bool {
        self.key.named("active").named(place).below(self.sparseness) == 0
    }

    /// Draws whether a hit becomes a stall, as far as the budgets allow one.
    fn on_hit(&mut self, node: NodeName, place: &PlaceName, key: HitKey, now: Time) -> HitDecision {
        let is_active = self.is_active(place);
        let state = self.places.entry(Rc::clone(place)).or_insert_with(|| PlaceState {
            held: TokenBucket::new(HELD_PER_PLACE, now),
            last: None,
            quiet_since: self.not_before,
            is_retired: !is_active,
        });
        let hit = state.count_hit(now);
        // A syscall stops the thread anyway, so it is never too expensive.
        if !place.starts_with(SYSCALL_PREFIX) {
            state.is_retired = state.is_retired || hit > MAX_HITS_PER_STEP || !self.hits.take(1, now);
        }
        if state.is_retired {
            return HitDecision::Retire;
        }
        let of_place = self.key.named("stalls").named(place);
        let of_hit = of_place.numbered(key.thread).numbered(key.count);
        let hits_per_stall = one_of(of_place.named("rate"), &[2, 2, 4, 8, 32]);
        if hit > MAX_HITS_PER_STEP || of_hit.below(hits_per_stall) > 0 {
            return HitDecision::Pass;
        }
        let duration = draw_duration(of_hit, self.longest_exponent);
        let charge = duration.max(LEAST_CHARGE).0;
        if !(state.held.take(charge, now) && self.held.take(charge, now)) {
            return HitDecision::Pass;
        }
        // The command that repeats this stall may name any time since the previous step that hit the place.
        let after = roundest(state.quiet_since, now);
        let incarnation = Some(self.incarnation);
        HitDecision::Random(StallCommand {
            node,
            after,
            place: place.to_string(),
            hit,
            duration,
            incarnation,
            code: None,
        })
    }
}

impl PlaceState {
    /// Returns the number of the hit among those at this time.
    fn count_hit(&mut self, now: Time) -> u64 {
        let hit = match self.last {
            Some((time, hits)) if time == now => hits + 1,
            Some((time, _)) => {
                self.quiet_since = time + Span(1);
                1
            }
            None => 1,
        };
        self.last = Some((now, hit));
        hit
    }
}

/// Limits something to a burst, and to a rate in virtual time.
#[derive(Clone, Copy)]
struct Budget {
    burst: u64,
    per_second: u64,
}

/// What is left of a [`Budget`].
struct TokenBucket {
    /// In millionths.
    level: u64,
    budget: Budget,
    filled_at: Time,
}

impl TokenBucket {
    const PARTS: u64 = 1_000_000;

    fn new(budget: Budget, now: Time) -> Self {
        Self { level: budget.burst * Self::PARTS, budget, filled_at: now }
    }

    /// Refills the bucket for the time that has passed, and takes `amount`. Returns whether there was enough.
    fn take(&mut self, amount: u64, now: Time) -> bool {
        let elapsed = now - self.filled_at;
        self.filled_at = now;
        let added = elapsed.0.saturating_mul(self.budget.per_second);
        self.level = self.level.saturating_add(added).min(self.budget.burst * Self::PARTS);
        let Some(left) = self.level.checked_sub(amount * Self::PARTS) else { return false };
        self.level = left;
        true
    }
}

/// Draws the duration of a stall, of at most two to the power of `longest_exponent` microseconds.
fn draw_duration(of_hit: Draw, longest_exponent: u64) -> Span {
    // Half of the stalls are about as long as possible, and among the others each magnitude is as likely.
    let exponent = match of_hit.named("long").below(2) {
        0 => of_hit.named("exponent").below(longest_exponent + 1),
        _ => longest_exponent - of_hit.named("exponent").below(3),
    };
    let longest = Span(1 << exponent);
    let shortest = Span(longest.0 / 2 + 1);
    rounded(of_hit.named("duration").between(shortest, longest))
}

fn one_of<T: Copy>(draw: Draw, choices: &[T]) -> T {
    choices[draw.below(choices.len() as u64) as usize]
}

/// Rounds down to whole milliseconds, if there is one.
fn rounded(duration: Span) -> Span {
    if duration.0 < 1_000 { duration } else { Span::milliseconds(duration.0 / 1_000) }
}

/// Returns the time in a range that has the most zeros at its end.
fn roundest(first: Time, last: Time) -> Time {
    let candidates = (0..=18).rev().map(|zeros| 10_u64.pow(zeros)).map(|unit| Time(last.0 / unit * unit));
    candidates.into_iter().find(|time| *time >= first).unwrap_or(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets three threads hit five places for ten seconds, and returns each stall with the number of its hit.
    fn stalls_of(plan: &ThreadPlan, seed: u64) -> Vec<(usize, StallCommand)> {
        let mut policy = StallPolicy::new(NodeName::server(1), plan, Draw::of(seed), 0, Time(0));
        let (mut now, mut stalls) = (Time(0), Vec::new());
        for index in 0..4_000 {
            let draw = Draw::of(0).numbered(index as u64);
            now = now + Span(one_of(draw, &[0, 0, 1, 10_000]));
            policy.begin_step(now);
            let place = one_of(draw.named("place"), &["a", "a+0x1", "b", "c", "syscall write"]).into();
            match policy.on_hit(&place, HitKey { thread: draw.named("thread").below(3), count: index as u64 }) {
                HitDecision::Random(command) | HitDecision::Scripted(command) => stalls.push((index, command)),
                HitDecision::Pass | HitDecision::Retire => {}
            }
        }
        stalls
    }

    #[test]
    fn any_subset_of_the_commands_of_a_random_run_repeats_exactly_its_stalls() {
        let mut total = 0;
        for seed in 1..=20 {
            let mut stalls = stalls_of(&ThreadPlan { is_random: true, commands: Vec::new() }, seed);
            stalls.retain(|(index, _)| Draw::of(seed).numbered(*index as u64).below(seed % 3 + 1) == 0);
            let commands = stalls.iter().map(|(_, command)| command.clone()).collect();
            assert_eq!(stalls_of(&ThreadPlan { is_random: false, commands }, 0), stalls, "seed {seed}");
            total += stalls.len();
        }
        assert!(total > 1_000, "{total}");
    }

    #[test]
    fn threads_are_held_for_little_more_than_half_of_the_time() {
        for seed in 1..=20 {
            let stalls = stalls_of(&ThreadPlan { is_random: true, commands: Vec::new() }, seed);
            let held: u64 = stalls.iter().map(|(_, command)| command.duration.0).sum();
            assert!(held < 6_000_000, "seed {seed}: {held}");
        }
    }

    #[test]
    fn times_are_as_round_as_their_range_allows() {
        for (first, last, expected) in [(0, 1_234, 0), (1, 1_234, 1_000), (1_201, 1_234, 1_230), (7, 7, 7)] {
            assert_eq!(roundest(Time(first), Time(last)), Time(expected));
        }
    }
}
