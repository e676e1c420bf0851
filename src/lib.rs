//! Tests distributed programs under faults, inside `cargo test`. Servers are state machines in memory, a short script
//! controls their network, clocks and disks, and every run gives the same bytes.
//!
//! ```
//! let script = "cluster servers=3 clients=1 protocol=raft\nput c1 x 1\ncrash leader\nget c1 x\n";
//! let outcome = splitbrain::run(script, &splitbrain::Options::default());
//! outcome.assert_passed();
//! assert_eq!(outcome.printed, "x:1\n");
//! ```
//!
//! What this library offers:
//! - [`run`] runs a script on a protocol that comes with splitbrain, and [`Cluster`] runs it on a server of your own.
//!   Both return an [`Outcome`]. [`Cluster::explore`] searches random schedules of faults for a [`FailingSchedule`], and
//!   [`Cluster::explore_scope`] checks every schedule of a small [`Scope`]. A [`Drawing`] shows what happened.
//! - [`machine`]: the trait [`Machine`](machine::Machine), which your server implements, with its inputs and outputs.
//! - [`wire`]: the requests of clients, and the answers of servers. [`store`]: keys, values and operations.
//! - [`protocol::replicated`]: a store, a log of blocks, and answers to clients, for replicated servers. [`ledger`]:
//!   the blocks.
//! - [`base`]: names of nodes, virtual time, and random draws that are the same for the same seed.
//!
//! `docs/programs/library.md` explains them with programs. What that page and the packages in `examples/` use keeps
//! working in later versions. The crates `splitbrain-*` are the implementation, and may change:
//! `docs/developers/architecture.md` describes them.

mod library;

pub use library::{Cluster, Options, Outcome, run};
#[doc(inline)]
pub use splitbrain_core::finding::{Code, Finding, GapKind, Severity};
#[doc(inline)]
pub use splitbrain_core::machine;
#[doc(inline)]
pub use splitbrain_diagram::Drawing;
#[doc(inline)]
pub use splitbrain_explore::{
    FailingSchedule, Flaw, ScheduleCheck, ScheduleFault, Scope, ScopeEnd, ScopeOutcome, ScopeProgress,
};

/// Node names, virtual time, seeded randomness, limits, and the ways in which a run can end.
pub mod base {
    #[doc(inline)]
    pub use splitbrain_core::base::{
        Draw, Incarnation, NodeKind, NodeName, NotANodeName, NotASpan, Span, Time, Verdict, limits,
    };
}

/// Blocks of operations, linked by hashes.
///
/// Every operation that takes effect becomes a [`Block`](ledger::Block): the operation's canonical text, a nonce, the
/// previous block's hash, and the block's own hash over these three. The hash shows whether a chain was altered. It does
/// not identify a block, because it covers neither separators nor the request.
pub mod ledger {
    #[doc(inline)]
    pub use splitbrain_core::ledger::{
        Block, BlockRecord, ChainError, Checked, EntryRecord, Hash, Nonce, NotAHash, Proof, RequestId, RequestRecord,
        Under,
    };
}

/// The built-in protocols, and [parts](protocol::replicated) for a replicated server of your own.
pub mod protocol {
    #[doc(inline)]
    pub use splitbrain_protocols::{Consistency, Protocol, replicated};
}

/// Keys, values, and the operations of a key-value store.
pub mod store {
    #[doc(inline)]
    pub use splitbrain_core::store::{Canonical, LiteralError, LocatedLiteralError, Operation, Value};
}

/// The messages of the node protocol, which `docs/reference/node-protocol.md` describes. Requests and `init` are
/// Maelstrom's.
pub mod wire {
    #[doc(inline)]
    pub use splitbrain_core::wire::{
        Completion, Digest, DiskSpace, ErrorBody, ErrorCode, Request, Response, ServerRole, Stamp, StateChange,
        control, request,
    };
}

/// Runs the examples of `docs/programs/library.md` as documentation tests.
#[cfg(doctest)]
#[doc = include_str!("../docs/programs/library.md")]
struct LibraryPage;
