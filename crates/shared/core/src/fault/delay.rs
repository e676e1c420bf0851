//! Computes how long messages take: the delay that a script sets, and the rate of a link.
//!
//! Every distribution has a longest delay, since timeouts are computed from the longest delay of a script.
//!
//! All numbers are integers, since the last digit of floating point depends on the machine. Each draw is a pure
//! function of its key, and derives further draws from that key where it needs several.

use crate::base::{Draw, Span};

/// The delay that a script set for a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delay {
    /// The mean of the distribution; for an exponential one its least delay.
    pub base: Span,
    /// The spread of the distribution; see [`Distribution`].
    pub jitter: Span,
    /// The shape of the distribution.
    pub distribution: Distribution,
    /// The order in which messages arrive.
    pub order: DeliveryOrder,
}

/// The order in which the messages of a link arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DeliveryOrder {
    /// A message waits for those that were sent before it.
    #[default]
    AsSent,
    /// Each message arrives after its own delay, so that one with a short delay overtakes others.
    ByDelay,
}

impl Delay {
    /// Returns the longest delay that a message can have.
    #[must_use]
    pub fn longest(self) -> Span {
        self.distribution.longest(self.base, self.jitter)
    }

    /// Draws the delay of one message. It is never negative, though the distribution may be.
    pub fn draw(self, draw: Draw) -> Span {
        match self.jitter {
            Span(0) => self.base,
            jitter => self.distribution.draw(self.base, jitter, draw),
        }
    }
}

/// Returns how long it takes to send a message of `bytes` at this rate, rounded up to whole microseconds.
pub fn time_to_send(bytes: u64, bits_per_second: u64) -> Span {
    let microseconds = (u128::from(bytes) * 8 * 1_000_000).div_ceil(u128::from(bits_per_second));
    Span(u64::try_from(microseconds).unwrap_or(u64::MAX))
}

/// The distribution of a link's delays.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Distribution {
    /// All delays from `base` - `jitter` to `base` + `jitter` are equally likely.
    #[default]
    Uniform,
    /// Normally distributed around `base`, with `jitter` as the standard deviation.
    Normal,
    /// `base` plus an exponentially distributed time, whose mean is `jitter`.
    Exponential,
}

impl Distribution {
    fn longest(self, base: Span, jitter: Span) -> Span {
        match self {
            Self::Uniform => base + jitter,
            Self::Normal => base + jitter.times(UNIFORMS / 2),
            Self::Exponential => base + jitter.times(LONGEST_TAIL),
        }
    }

    fn draw(self, base: Span, jitter: Span, draw: Draw) -> Span {
        match self {
            Self::Uniform => uniform(base, jitter, draw),
            Self::Normal => normal(base, jitter, draw),
            Self::Exponential => base + exponential(jitter, draw),
        }
    }
}

/// The number 1 in fixed point. Draws below it stand for fractions from 0 to 1.
const ONE: u64 = 1 << 32;
/// The number of uniform draws in a normal one. The variance of each is a twelfth, so that of their sum is 1.
const UNIFORMS: u64 = 12;
/// The longest exponential draw, in means. Only one of nine million draws would be longer.
const LONGEST_TAIL: u64 = 16;

fn uniform(base: Span, jitter: Span, draw: Draw) -> Span {
    // Draws from 0 to 2 * jitter first and subtracts the jitter last, since a span cannot be negative.
    let drawn = draw.between(Span(0), jitter + jitter);
    Span((base + drawn).0.saturating_sub(jitter.0))
}

/// Draws a normally distributed delay: the sum of twelve uniform draws from 0 to 1, less six, has the mean 0 and the
/// standard deviation 1, and is within six of it (Irwin and Hall 1927).
fn normal(base: Span, jitter: Span, draw: Draw) -> Span {
    let sum: u64 = (0..UNIFORMS).map(|number| draw.numbered(number).below(ONE)).sum();
    let deviations = i128::from(sum) - i128::from(UNIFORMS / 2 * ONE);
    let delay = i128::from(base.0) + deviations * i128::from(jitter.0) / i128::from(ONE);
    Span(u64::try_from(delay.max(0)).unwrap_or(u64::MAX))
}

/// Draws an exponentially distributed time by von Neumann's comparisons ("Various techniques used in connection with
/// random digits", 1951).
///
/// Each round makes uniform draws for as long as each is less than the one before. With the probability that an
/// exponential draw is below one mean, the number of draws in that falling run is odd; then the first of them is the
/// fraction of a mean. After a run of even length, one whole mean is added and the next round begins.
fn exponential(mean: Span, draw: Draw) -> Span {
    let mut draws = 0;
    let mut next = || {
        let value = draw.numbered(draws).below(ONE);
        draws += 1;
        value
    };
    for whole in 0..LONGEST_TAIL {
        let first = next();
        let mut last = first;
        let mut run_length = 1_u64;
        loop {
            let drawn = next();
            if drawn >= last {
                break;
            }
            last = drawn;
            run_length += 1;
        }
        if !run_length.is_multiple_of(2) {
            let fraction = u128::from(first) * u128::from(mean.0) / u128::from(ONE);
            return mean.times(whole) + Span(u64::try_from(fraction).expect("less than the mean"));
        }
    }
    mean.times(LONGEST_TAIL)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE: Span = Span::milliseconds(100);
    const JITTER: Span = Span::milliseconds(10);
    const COUNT: u64 = 20_000;

    fn drawn(distribution: Distribution, base: Span, jitter: Span) -> Vec<u64> {
        let one = |number| distribution.draw(base, jitter, Draw::of(1).named("test").numbered(number)).0;
        (0..COUNT).map(one).collect()
    }

    /// Returns mean and standard deviation.
    fn moments(drawn: &[u64]) -> (u64, u64) {
        let mean = drawn.iter().sum::<u64>() / COUNT;
        let variance = drawn.iter().map(|&one| one.abs_diff(mean).pow(2)).sum::<u64>() / COUNT;
        (mean, variance.isqrt())
    }

    /// Returns how many of a thousand draws are at most `longest`.
    fn share(drawn: &[u64], longest: u64) -> u64 {
        drawn.iter().filter(|&&one| one <= longest).count() as u64 * 1_000 / COUNT
    }

    #[test]
    fn a_uniform_draw_reaches_both_ends_and_has_its_moments() {
        let drawn = drawn(Distribution::Uniform, BASE, JITTER);
        let (mean, deviation) = moments(&drawn);
        assert!((99_850..=100_150).contains(&mean), "{mean}");
        assert!((5_700..=5_850).contains(&deviation), "ten over the root of three: {deviation}");
        let (least, most) = (drawn.iter().min().unwrap(), drawn.iter().max().unwrap());
        assert!((90_000..90_020).contains(least) && (109_980..=110_000).contains(most), "{least} {most}");
    }

    #[test]
    fn normal_delays_have_the_expected_moments_and_quantiles() {
        let drawn = drawn(Distribution::Normal, BASE, JITTER);
        let (mean, deviation) = moments(&drawn);
        assert!((99_800..=100_200).contains(&mean), "{mean}");
        assert!((9_850..=10_150).contains(&deviation), "{deviation}");
        // One and two deviations below the mean, and above.
        for (longest, expected) in [(80_000, 23), (90_000, 159), (110_000, 841), (120_000, 977)] {
            let share = share(&drawn, longest);
            assert!(share.abs_diff(expected) <= 10, "{share} of 1000 up to {longest}, and {expected} were expected");
        }
        assert!(drawn.iter().all(|&one| (40_000..=160_000).contains(&one)));
    }

    #[test]
    fn exponential_delays_have_the_expected_moments_and_quantiles() {
        let drawn = drawn(Distribution::Exponential, BASE, JITTER);
        let (mean, deviation) = moments(&drawn);
        assert!((109_800..=110_200).contains(&mean), "{mean}");
        assert!((9_800..=10_200).contains(&deviation), "{deviation}");
        // Half a mean, the median, one, two and four means.
        for (tail, expected) in [(5_000, 393), (6_931, 500), (10_000, 632), (20_000, 865), (40_000, 982)] {
            let share = share(&drawn, 100_000 + tail);
            assert!(share.abs_diff(expected) <= 10, "{share} of 1000 up to {tail}, and {expected} were expected");
        }
        assert!(drawn.iter().all(|&one| one >= 100_000));
    }

    #[test]
    fn delays_stay_within_their_bounds() {
        for distribution in [Distribution::Uniform, Distribution::Normal, Distribution::Exponential] {
            let base = Span::milliseconds(1);
            let drawn = drawn(distribution, base, JITTER);
            assert!(drawn.iter().all(|&one| one <= distribution.longest(base, JITTER).0), "{distribution:?}");
            assert_eq!(distribution.draw(base, Span(0), Draw::of(1)), base, "{distribution:?}");
        }
        assert!(drawn(Distribution::Normal, Span(0), JITTER).contains(&0));
        assert_eq!(Distribution::Normal.longest(BASE, JITTER), Span::milliseconds(160));
        assert_eq!(Distribution::Exponential.longest(BASE, JITTER), Span::milliseconds(260));
    }

    #[test]
    fn transmission_time_is_rounded_up() {
        assert_eq!(time_to_send(125, 1_000_000), Span(1_000));
        assert_eq!(time_to_send(1, 3), Span(2_666_667));
        assert_eq!(time_to_send(1, u64::MAX), Span(1));
        assert_eq!(time_to_send(u64::MAX, 1), Span(u64::MAX));
    }
}
