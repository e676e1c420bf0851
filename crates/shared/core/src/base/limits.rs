//! All limits of a run. Every queue, loop, buffer and wait has one.

use crate::base::time::Span;

/// The longest line that a node may write, in bytes, without its line break.
pub const LINE_BYTES: usize = 16 * 1024 * 1024;
/// How many bytes longer a message may be on its way to the recipient than from the sender, because the master adds the
/// time of its arrival and the number of the step.
pub const HEADER_BYTES: usize = 64;
/// The most lines that a node may write in one step.
pub const OUTPUTS_IN_A_STEP: usize = 100_000;
/// The most bytes that a node may write in one step.
pub const BYTES_IN_A_STEP: usize = 256 * 1024 * 1024;
/// The size of a chunk, in encoded bytes. Servers send their state to each other and to the master in chunks of about
/// this size.
pub const CHUNK_BYTES: usize = 256 * 1024;
/// The most bytes of blocks that a server reports in the `done` of one step, which must fit into one line. If it
/// decides more in one step, it reports only the length and the digest of its chain.
pub const CHANGES_BYTES: usize = 4 * 1024 * 1024;
/// The most chunks of state that a built-in server sends in one step; the next step sends more. This is far below
/// [`BYTES_IN_A_STEP`], since a chunk with a single large value is larger than [`CHUNK_BYTES`].
pub const PIECES_IN_A_STEP: usize = 16;
/// The most entries or blocks that a node may report when the master inspects its state.
pub const INSPECTED_ENTRIES: usize = 10_000_000;
/// The most steps that nodes may take at one instant of virtual time. More steps mean that nodes answer each other in
/// an endless loop.
pub const STEPS_IN_AN_INSTANT: u64 = 1_000_000;
/// The most events of one run.
pub const EVENTS_IN_A_RUN: u64 = 100_000_000;
/// The most virtual time of one run.
pub const TIME_OF_A_RUN: Span = Span::seconds(1_000_000);
/// The most messages and timers that may be in the event queue.
pub const EVENTS_DUE: usize = 10_000_000;
/// The timeout of one step of a node, in seconds of wall time. It is long enough that no node reaches it only because
/// the machine is busy.
pub const STEP_WALL_SECONDS: u64 = 60;
/// How long a program of the user's may take to exit after the end of its input, and again after SIGTERM, in seconds of
/// wall time.
pub const LEAVE_WALL_SECONDS: u64 = 5;
/// How far a term or ballot in a message may be above those that a server knows. It takes days to hold so many
/// elections. Without this limit, a faulty peer that sends the greatest term would leave no term for the next leader.
pub const TERMS_AHEAD: u64 = 1 << 20;
/// The most client requests that may wait at a server that is not the leader. Further requests are dropped, and clients
/// send them again.
pub const WAITING_REQUESTS: usize = 10_000;
/// The most bytes that those waiting requests may take together; see [`WAITING_REQUESTS`].
pub const WAITING_BYTES: usize = 64 * 1024 * 1024;
/// The timeout of a command that `exec` runs, unless the script sets another.
pub const COMMAND: Span = Span::seconds(10);
/// How long a program with a network of its own may take to end after `stop`, unless the script sets another limit.
pub const STOPPING: Span = Span::seconds(10);
/// How long a program with a network of its own may take to listen at its port and to be ready.
pub const LISTENING: Span = Span::seconds(20);
/// How long a server may listen on loopback only. Some start twice, and first only to set up a database.
pub const LISTENING_FOR_ITSELF: Span = Span::seconds(3);
/// How long a program for Maelstrom may take to answer `init`.
pub const INIT_TIMEOUT: Span = Span::seconds(60);
/// For how long after its start the end of a run waits for a program in real time that has not answered `init`.
pub const START_GRACE: Span = Span::seconds(3);
/// How often a program that has not answered `init` is polled for a listening socket, in real time.
pub const LISTENER_POLL: Span = Span::milliseconds(500);
/// The most servers that one command starts.
pub const CLUSTER_SERVERS: u32 = 100;
/// The most clients that one command starts.
pub const CLUSTER_CLIENTS: u32 = 100;
/// The longest script, in bytes.
pub const SCRIPT_BYTES: usize = 64 * 1024 * 1024;
/// The longest line of a script, in bytes.
pub const SCRIPT_LINE_BYTES: usize = 1024 * 1024;
/// The longest script in YAML, in bytes. This is less than [`SCRIPT_BYTES`] because the whole document is kept in
/// memory as a tree.
pub const YAML_BYTES: usize = 4 * 1024 * 1024;
/// The deepest nesting of lists and mappings in a script in YAML.
pub const YAML_DEPTH: usize = 32;
/// The deepest nesting of a Python literal.
pub const LITERAL_DEPTH: usize = 64;
/// The most digits of an integer in a Python literal, which is Python's own limit.
pub const LITERAL_DIGITS: usize = 4300;
/// The longest name of a snapshot, in bytes. The name is also the name of a file.
pub const SNAPSHOT_NAME_BYTES: usize = 64;
/// The most errors of one script that are shown. Further errors are only counted.
pub const MISTAKES_SHOWN: usize = 100;
/// How many of the last lines of standard error are shown when a node has died.
pub const STDERR_LINES_SHOWN: usize = 20;
/// The pause before an expected `get` is sent again after a wrong answer.
pub const EXPECTED_GET_AGAIN: Span = Span::milliseconds(100);
/// The most different patterns, which are lines with wildcards, in one block of unordered lines of a golden file.
/// Each line of a run is compared with all patterns of the block.
pub const UNORDERED_PATTERNS: usize = 3_000;
/// The most comparisons of a line with a pattern while one block of unordered lines is matched.
pub const UNORDERED_COMPARISONS: usize = 10_000_000;
/// The most attempts to bind the named wildcards of a pattern to a line while one block of unordered lines is matched.
pub const UNORDERED_TRIES: usize = 100_000;
/// The most steps of the search for a maximum matching between the lines and the patterns of one block of unordered
/// lines.
pub const UNORDERED_LOOKS: usize = 100_000_000;
/// The most golden files without a script that a report for people lists.
pub const UNREFERENCED_SHOWN: usize = 20;
/// How long `master test` waits for the lock of a golden directory, in seconds of wall time. The lock is only held
/// while a golden file is written, which takes milliseconds.
pub const GOLDEN_LOCK_WALL_SECONDS: u64 = 10;
/// The most lines of state that are shown with an expectation that the state decided.
pub const STATE_LINES_SHOWN: usize = 10;
/// The most lines that may wait to be printed above the prompt of a console. A further line is written over the prompt
/// instead.
pub const LATE_LINES: usize = 1_000;
/// The most lines in the history of a console.
pub const HISTORY_LINES: usize = 1_000;
/// The longest line, in bytes, that the history of a console keeps.
pub const HISTORY_LINE_BYTES: usize = 4_096;
/// The most keys that a console remembers and offers as completions.
pub const KEYS_COMPLETED: usize = 1_000;
/// The most bytes of a line that an error quotes.
pub const QUOTED_BYTES: usize = 200;

/// The delay of a link, in each direction, unless the script sets another.
pub const DEFAULT_DELAY: Span = Span::milliseconds(1);
/// The greatest Lamport clock that a node may send. No run has so many writes.
pub const GREATEST_CLOCK: u64 = (1 << 53) - 1;
/// How long a script waits for a program to read a typed line.
pub const CONSOLE_READ: Span = Span::seconds(10);
/// The silence after which a program's response to a typed line, or its start, counts as complete. CPython passes its
/// interpreter lock between busy threads every 5 ms.
pub const CONSOLE_SILENCE: Span = Span::milliseconds(50);
/// How long a script waits for that silence.
pub const CONSOLE_RESPONSE: Span = Span::seconds(1);
/// How much of a program's latest output `expect output` and `snapshot` can see.
pub const CONSOLE_BYTES: usize = 1 << 20;

/// The greatest term, or number of a ballot, that a server may send. No run has so many elections, and the integer type
/// has room for terms after this one.
pub const GREATEST_TERM: u64 = (1 << 53) - 1;
/// The most keys, steps or writes that a script may set for a workload.
pub const GREATEST_COUNT: u64 = 100_000;
/// The most `stall` commands in a script. They reach a supervisor on its command line.
pub const STALL_COMMANDS: usize = 2_000;
/// The greatest seed: the greatest whole number that JSON parsers of every language represent exactly.
pub const GREATEST_SEED: u64 = (1 << 53) - 1;

/// Returns the time after which a client session sends a request again: max(300 ms, 6 times the largest delay).
pub fn retry_after(largest_delay: Span) -> Span {
    // A response may take more than a round trip, because servers first exchange messages with each other.
    Span::milliseconds(300).max(largest_delay.times(6))
}

/// Returns the duration of one round of an election: max(300 ms, 6 times the largest delay).
pub fn election_after(largest_delay: Span) -> Span {
    retry_after(largest_delay)
}

/// Returns the time limit of a client's operation: max(10 s, 30 times the largest delay).
pub fn operation_limit(largest_delay: Span) -> Span {
    Span::seconds(10).max(largest_delay.times(30))
}

/// Returns the time limit of `stabilize`: max(5 s, 20 times the largest delay).
pub fn stabilize_limit(largest_delay: Span) -> Span {
    Span::seconds(5).max(largest_delay.times(20))
}

/// Returns how long servers with sockets may take to agree, in a run that has lasted for `elapsed`.
///
/// After a partition, TCP waits for up to as long as the partition has lasted before it retransmits (RFC 6298, 5.5).
pub fn convergence_limit(operation_limit: Span, elapsed: Span) -> Span {
    const LONGEST_RETRANSMISSION_TIMEOUT: Span = Span::seconds(120);
    let whole_seconds = Span(elapsed.0.next_multiple_of(Span::seconds(1).0));
    operation_limit.times(3) + whole_seconds.min(LONGEST_RETRANSMISSION_TIMEOUT)
}

/// Returns the first of `items`, as many as take at most [`CHUNK_BYTES`] encoded but at least one, and whether there
/// are more.
pub fn piece<T>(items: impl Iterator<Item = T>, bytes_of: impl Fn(&T) -> usize) -> (Vec<T>, bool) {
    let mut piece = Vec::new();
    let mut bytes = 0;
    for item in items {
        bytes += bytes_of(&item);
        if bytes > CHUNK_BYTES && !piece.is_empty() {
            return (piece, true);
        }
        piece.push(item);
    }
    (piece, false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_item_may_exceed_a_chunk() {
        let half = CHUNK_BYTES / 2;
        let piece_of = |sizes: &[usize]| piece(sizes.iter().copied(), |&size| size);
        assert_eq!(piece_of(&[]), (vec![], false));
        assert_eq!(piece_of(&[half, half]), (vec![half, half], false));
        assert_eq!(piece_of(&[half, half, 1]), (vec![half, half], true));
        assert_eq!(piece_of(&[CHUNK_BYTES + 1, 1]), (vec![CHUNK_BYTES + 1], true));
    }
}
