//! Long pieces of a log that are in transit, so that none is sent again while it waits on a slow link.
//!
//! A long piece holds up everything after it, heartbeats included. Its recipient then looks like one that has lost the
//! piece, and every copy makes the wait longer. So a server drops its own messages that repeat a piece in transit, in
//! whatever role, term or ballot it sends them. That is safe, because a network may lose any message.
//!
//! A link keeps the order of messages. A piece is therefore no longer in transit when its recipient holds it, refuses
//! it, or reacts to a message that was sent after it. Without any of these it counts as lost when the slowest link would
//! have carried it. The protocol goes on repeating the piece, so the first repeat after that is sent.
//!
//! Deliberately missing: pieces that shrink to fit a link. Heartbeats still wait behind a piece, so a leader may change.

use std::any::Any;

use splitbrain_core::base::{NodeMap, NodeName, Span, Time};
use splitbrain_core::machine::{Message, Outputs, Payload, Setup};
use splitbrain_core::wire::control::Revision;

/// Pieces longer than this are tracked. Shorter ones are repeated with backoff: see `progress.rs`. A smaller value
/// would change the transcripts of ordinary scripts, in which a server misses some dozen puts.
pub const TRACKED_PIECE_BYTES: usize = 32 * 1024;
/// The election timeout, as a multiple of the longest round trip of a short message.
const ROUND_TRIPS_PER_TIMEOUT: u64 = 3;
/// The bytes that the slowest link carries in one such round trip: 82 kbit/s with the default timeout. A piece that takes
/// longer counts as lost, even if its recipient answers nothing.
const MIN_BYTES_PER_ROUND_TRIP: u64 = 1024;
/// Messages at most `round_trip / BACKLOG_GAP_DIVISOR` apart count as a backlog. Heartbeats are further apart.
const BACKLOG_GAP_DIVISOR: u64 = 4;

/// The part of a log in a message.
#[derive(Clone, Copy, Debug)]
pub struct LogPiece {
    /// The number of entries before the piece.
    pub skip: u64,
    /// The number of entries in the piece.
    pub count: usize,
    /// The encoded length of these entries.
    pub bytes: usize,
    /// Whether the piece is for a candidate that adopts the log. A candidate ignores all other pieces.
    pub is_for_adoption: bool,
}

/// What a message of a server shows about the pieces that it was sent.
#[derive(Clone, Copy, Debug)]
pub enum Receipt {
    /// The message shows nothing.
    Nothing,
    /// The server holds this many entries.
    Holds(u64),
    /// The server asks a question, and pulls what it lacks when it has the answer.
    Question,
    /// The server holds this many entries, and asks for the next ones.
    Pull(u64),
    /// The server answers a question that was sent at this time.
    AnswerTo(Time),
    /// The server answers a question, and the message does not say which.
    Answer,
}

/// The long pieces that a server has in transit to the others.
#[derive(Debug)]
pub struct TransitTable {
    revision: Revision,
    round_trip: Span,
    /// The time of the server's last input.
    pub now: Time,
    recipients: NodeMap<Recipient>,
}

#[derive(Debug, Default)]
struct Recipient {
    pieces: Option<PiecesInTransit>,
    /// Until this time, a message may be a reaction to one that had queued up behind the last piece.
    backlog_until: Time,
    /// The latest end of that backlog: messages that queued up behind a piece leave faster than they came.
    backlog_limit: Time,
}

/// The long pieces on one link: the entries after the first `skip`, up to `end`.
#[derive(Clone, Copy, Debug)]
struct PiecesInTransit {
    skip: u64,
    end: u64,
    /// When the first of them was sent, or the one before it was acknowledged.
    since: Time,
    /// When they would have arrived on the slowest link.
    until: Time,
    is_for_adoption: bool,
    /// Whether the recipient has asked a question after `since`. The answer is behind the pieces.
    has_asked: bool,
}

impl TransitTable {
    /// Creates the state of a server that has sent nothing.
    pub fn new(setup: &Setup) -> Self {
        let round_trip = Span(setup.timeouts.election.0 / ROUND_TRIPS_PER_TIMEOUT);
        Self { revision: setup.protocol_options.revision, round_trip, now: Time(0), recipients: NodeMap::default() }
    }

    /// Notes a message of another server. Stops tracking the pieces to it if the message shows that they have arrived
    /// or are lost.
    pub fn hear(&mut self, from: NodeName, receipt: Receipt) {
        let Some(recipient) = self.recipients.get_mut(from) else { return };
        let Some(pieces) = &mut recipient.pieces else { return };
        let now = self.now;
        let elapsed = now - pieces.since;
        let is_in_backlog = now <= recipient.backlog_until;
        // Within one round trip, or in a backlog, the message may react to one that was sent before the pieces.
        let reacts_to_later_message = elapsed > self.round_trip && !is_in_backlog;
        let gap = Span(self.round_trip.0 / BACKLOG_GAP_DIVISOR);
        if is_in_backlog {
            recipient.backlog_until = recipient.backlog_limit.min(now + gap);
        }
        let has_left_link = match receipt {
            Receipt::Holds(length) | Receipt::Pull(length) if length > pieces.skip => {
                // A piece has arrived. Answers to the messages that queued up behind it come next, in a burst.
                recipient.backlog_until = now + gap;
                recipient.backlog_limit = now + elapsed;
                pieces.skip = length;
                pieces.since = now;
                pieces.has_asked = false;
                length >= pieces.end
            }
            Receipt::Question => {
                pieces.has_asked = true;
                false
            }
            // Without a question the pull may come from a timer.
            Receipt::Pull(_) => pieces.has_asked && reacts_to_later_message,
            Receipt::AnswerTo(asked_at) => asked_at >= pieces.since,
            Receipt::Answer => reacts_to_later_message,
            Receipt::Nothing | Receipt::Holds(_) => false,
        };
        if has_left_link {
            recipient.pieces = None;
        }
    }

    /// Notes that a server has refused the entries after the first `skip`. If those belong to the pieces in transit, come
    /// before them or directly after them, the pieces are lost or of no use.
    pub fn note_refusal(&mut self, from: NodeName, skip: u64) {
        if let Some(recipient) = self.recipients.get_mut(from)
            && let Some(pieces) = recipient.pieces
            && skip <= pieces.end
        {
            recipient.pieces = None;
        }
    }

    /// Removes the messages that repeat a piece in transit, and tracks the pieces in the others. No output may pass
    /// through here twice, or it would count as a repeat of itself.
    pub fn drop_repeats<M: Message>(&mut self, outputs: &mut Outputs, piece_in: fn(&M) -> Option<LogPiece>) {
        if self.revision <= Revision::First {
            return;
        }
        outputs.retain_messages(|to, payload| {
            let Payload::Peer(message) = payload else { return true };
            let message: &dyn Any = &**message;
            let Some(piece) = message.downcast_ref().and_then(piece_in) else { return true };
            // An empty piece does not congest the link.
            piece.count == 0 || self.admit(to, piece)
        });
    }

    /// Returns whether a piece may be sent. If so, and if it is long, tracks it as in transit.
    fn admit(&mut self, to: NodeName, piece: LogPiece) -> bool {
        let LogPiece { skip, count, bytes, is_for_adoption } = piece;
        let now = self.now;
        if let Some(recipient) = self.recipients.get_mut(to)
            && let Some(in_transit) = recipient.pieces
        {
            // A clock that was set back must not prolong the wait.
            let has_expired = now < in_transit.since || now >= in_transit.until;
            // A candidate ignores the pieces that it was sent as a follower.
            let will_be_ignored = is_for_adoption && !in_transit.is_for_adoption;
            if has_expired || will_be_ignored {
                recipient.pieces = None;
            } else if skip < in_transit.end {
                return false;
            }
        }
        if bytes > TRACKED_PIECE_BYTES {
            let first = PiecesInTransit { skip, end: skip, since: now, until: now, is_for_adoption, has_asked: false };
            let pieces = self.recipients.get_or_default(to).pieces.get_or_insert(first);
            pieces.end = skip + count as u64;
            let slowest_transfer = self.round_trip.times(bytes as u64 / MIN_BYTES_PER_ROUND_TRIP);
            pieces.until = pieces.until + slowest_transfer;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OTHER: NodeName = NodeName::server(2);

    #[derive(Clone, Copy, Debug)]
    enum Step {
        Hear(Receipt),
        /// The entries after so many are refused.
        Refused(u64),
        /// A piece of ten entries and 100 KiB after so many entries is sent.
        Sent(u64),
        /// Such a piece is not sent.
        Dropped(u64),
    }
    use Receipt::{Answer, AnswerTo, Holds, Pull, Question};
    use Step::{Dropped, Hear, Refused, Sent};

    /// Executes steps, each at its time in milliseconds, after the first ten entries were sent at the time 1000.
    fn check(steps: &[(u64, Step)]) {
        let (revision, round_trip) = (Revision::Latest, Span::milliseconds(100));
        let mut transit = TransitTable { revision, round_trip, now: Time(0), recipients: NodeMap::default() };
        for &(at, step) in [(1000, Sent(0))].iter().chain(steps) {
            transit.now = Time(at * 1000);
            match step {
                Hear(receipt) => transit.hear(OTHER, receipt),
                Refused(skip) => transit.note_refusal(OTHER, skip),
                Sent(skip) | Dropped(skip) => {
                    let is_sent =
                        transit.admit(OTHER, LogPiece { skip, count: 10, bytes: 100 * 1024, is_for_adoption: false });
                    assert_eq!(is_sent, matches!(step, Sent(_)), "at {at} of {steps:?}");
                }
            }
        }
    }

    #[test]
    fn a_piece_is_not_repeated_until_the_slowest_link_would_have_carried_it() {
        check(&[(1000, Dropped(0)), (1200, Dropped(9)), (10_999, Dropped(0)), (11_000, Sent(0))]);
        check(&[(1200, Sent(10)), (20_999, Dropped(10)), (21_000, Sent(0))]);
        check(&[(500, Sent(0))]);
    }

    #[test]
    fn only_the_answer_to_a_later_question_shows_that_a_piece_is_lost() {
        check(&[(1002, Hear(Answer)), (1200, Dropped(0)), (1202, Hear(Answer)), (1202, Sent(0))]);
        check(&[(1200, Hear(AnswerTo(Time(999_000)))), (1200, Dropped(0))]);
        check(&[(1002, Hear(AnswerTo(Time(1_000_000)))), (1300, Sent(0))]);
    }

    #[test]
    fn a_piece_is_repeated_at_once_if_the_next_entries_are_refused() {
        check(&[(1002, Refused(11)), (1002, Dropped(0)), (1004, Refused(10)), (1004, Sent(0))]);
    }

    #[test]
    fn answers_that_queued_up_behind_a_piece_say_nothing_about_the_next() {
        let slow = [(3000, Hear(Holds(10))), (3000, Sent(10)), (3000, Dropped(10))];
        let queued: Vec<_> = (1..=50).map(|number| (3000 + 10 * number, Hear(Answer))).collect();
        check(&[slow.as_slice(), &queued, &[(3500, Dropped(10)), (3600, Hear(Answer)), (3600, Sent(10))]].concat());
    }

    #[test]
    fn a_pull_shows_a_loss_only_after_a_question() {
        check(&[
            (1300, Hear(Pull(0))),
            (1300, Dropped(0)),
            (1600, Hear(Question)),
            (1602, Hear(Pull(0))),
            (1602, Sent(0)),
        ]);
    }
}
