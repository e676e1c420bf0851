//! How much of a leader's log a follower has.

/// How much of the leader's log a follower was sent, and has acknowledged. A follower that is up to date gets new
/// entries at once. One that is behind gets the log in pieces, each after it has acknowledged the one before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The length of the log that the follower was sent.
    pub sent: u64,
    /// The length of the log that the follower has acknowledged.
    pub acknowledged: u64,
    /// The acknowledged length at the end of the last round, if the follower was behind then.
    acknowledged_before: Option<u64>,
    /// Whether the follower was sent a long piece that it has not acknowledged.
    awaits_long_piece: bool,
    /// How often a long piece became due to be sent again.
    repeats: u32,
    /// The number of rounds that are left until the long piece is due once more.
    rounds_left: u32,
}

/// Pieces of more bytes are long: on a slow link, repeated copies of one would delay all other messages.
const LONG_PIECE_BYTES: usize = 4 * 1024;
/// How often a long piece is due again in consecutive rounds. After that the interval doubles each time, up to
/// [`MAX_ROUNDS`].
const QUICK_REPEATS: u32 = 6;
/// The most rounds between two repetitions of a long piece.
const MAX_ROUNDS: u32 = 64;

impl Progress {
    /// Creates the progress of a follower that has acknowledged a log of length `acknowledged`, and is sent the entries
    /// after the first `sent` next.
    pub fn new(sent: u64, acknowledged: u64) -> Self {
        Self { sent, acknowledged, ..Self::default() }
    }

    /// Continues the transfer after the first `length` entries, whatever was sent and acknowledged before.
    pub fn restart_at(&mut self, length: u64) {
        self.sent = length;
        self.acknowledged = length;
    }

    /// Returns whether the follower has acknowledged everything that it was sent.
    pub fn is_up_to_date(&self) -> bool {
        self.acknowledged >= self.sent
    }

    /// Notes that the follower was sent the next `count` entries, which take `bytes` bytes.
    pub fn send(&mut self, count: usize, bytes: usize) {
        self.sent += count as u64;
        self.awaits_long_piece |= bytes > LONG_PIECE_BYTES;
    }

    /// Returns whether the follower was behind when the last round ended, and has acknowledged nothing new since.
    pub fn is_stalled(&self) -> bool {
        Some(self.acknowledged) == self.acknowledged_before
    }

    /// Returns whether a long piece may still be in transit on a slow link. It may not if the follower was heard in the
    /// last round.
    pub fn may_be_in_transit(&self) -> bool {
        self.rounds_left > 0
    }

    /// Ends a round. A follower that was up to date has two more rounds to acknowledge what it is sent in the next one.
    ///
    /// If the follower is stalled and is not heard either, a long piece may still be in transit: it is then repeated
    /// after more and more rounds.
    pub fn end_round(&mut self, is_behind: bool, is_heard: bool) {
        if !is_behind {
            self.awaits_long_piece = false;
        }
        if !is_behind || !self.is_stalled() || is_heard {
            // Nothing is stuck on the link, so the backoff starts over.
            self.repeats = 0;
            self.rounds_left = 0;
        } else if self.rounds_left > 0 {
            self.rounds_left -= 1;
        } else if self.awaits_long_piece {
            self.repeats += 1;
            let doublings = self.repeats.saturating_sub(QUICK_REPEATS).min(MAX_ROUNDS.ilog2());
            self.rounds_left = (1 << doublings) - 1;
        }
        self.acknowledged_before = if is_behind { Some(self.acknowledged) } else { None };
    }
}

/// Returns the length that a majority of `servers` has reached. Servers that are missing in `reached` count as 0.
pub fn reached_by_majority(reached: impl Iterator<Item = u64>, servers: usize) -> u64 {
    let mut reached: Vec<_> = reached.collect();
    reached.sort_unstable_by(|one, other| other.cmp(one));
    // In descending order, the element at `servers / 2` is the one that completes a majority.
    reached.get(servers / 2).copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns in which of 40 rounds a piece of `bytes` bytes is sent again, if it is never acknowledged.
    fn sent_again(bytes: usize, is_heard: bool) -> Vec<u32> {
        let mut progress = Progress::new(0, 0);
        progress.send(1, bytes);
        let mut rounds = Vec::new();
        for round in 0..40 {
            if progress.is_stalled() && !progress.may_be_in_transit() {
                rounds.push(round);
            }
            progress.end_round(true, is_heard);
        }
        rounds
    }

    #[test]
    fn only_long_pieces_in_transit_back_off() {
        assert_eq!(sent_again(LONG_PIECE_BYTES + 1, false), [1, 2, 3, 4, 5, 6, 7, 9, 13, 21, 37]);
        assert_eq!(sent_again(LONG_PIECE_BYTES, false).len(), 39);
        assert_eq!(sent_again(LONG_PIECE_BYTES + 1, true).len(), 39);
    }

    #[test]
    fn majority_length_is_reached_by_more_than_half() {
        let of = |reached: &[u64], servers| reached_by_majority(reached.iter().copied(), servers);
        assert_eq!(of(&[7], 1), 7);
        assert_eq!(of(&[7], 3), 0);
        assert_eq!(of(&[7, 5], 3), 5);
        assert_eq!(of(&[7, 5, 3], 3), 5);
        assert_eq!(of(&[7, 5, 3], 5), 3);
        assert_eq!(of(&[4, 5, 3, 3, 1], 5), 3);
    }
}
