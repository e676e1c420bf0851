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
//! `docs/library.md` explains them with programs. Names that are documented here keep working in later versions. Other
//! public items are for the programs `master`, `server` and `client`, and may change. `docs/architecture.md` describes
//! them.

// Without the programs nobody calls the parts of shared modules that are there for them.
#![cfg_attr(not(feature = "programs"), allow(dead_code))]

#[doc(inline)]
pub use splitbrain_core::{base, ledger, machine, protocol, store, wire};
#[doc(hidden)]
pub use splitbrain_core::{client, fault, node, trace, wording};
#[cfg(feature = "programs")]
#[doc(hidden)]
pub use splitbrain_realtime as realtime;

#[cfg(feature = "programs")]
#[doc(hidden)]
pub mod by_hand;
#[doc(hidden)]
pub mod checker;
#[doc(hidden)]
pub mod cluster;
#[cfg(feature = "programs")]
#[doc(hidden)]
pub mod console;
#[doc(hidden)]
pub mod container;
#[doc(hidden)]
pub mod diagram;
#[doc(hidden)]
pub mod experiment;
#[doc(hidden)]
pub mod explore;
#[doc(hidden)]
pub mod gateway;
#[cfg(feature = "programs")]
#[doc(hidden)]
pub mod golden;
#[cfg(feature = "programs")]
#[doc(hidden)]
pub mod grade;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod library;
#[doc(hidden)]
pub mod network;
#[doc(hidden)]
pub mod script;
#[cfg(all(feature = "programs", target_arch = "x86_64"))]
#[doc(hidden)]
pub mod supervisor;
#[doc(hidden)]
pub mod workload;

pub use diagram::Drawing;
pub use explore::{FailingSchedule, Flaw, ScheduleCheck, ScheduleFault, Scope, ScopeEnd, ScopeOutcome, ScopeProgress};
pub use library::{Cluster, Options, Outcome, run};

/// Reduces long series of test cases. Unit tests and the tests in `tests/` share this file.
#[cfg(test)]
#[path = "../tests/series.rs"]
mod series;

/// Runs the examples of `docs/library.md` as documentation tests.
#[cfg(doctest)]
#[doc = include_str!("../docs/library.md")]
struct LibraryPage;

/// Runs the examples of `docs/library.md` as of commit 08d5ad4, because programs that users wrote after that page must
/// keep working. See `tests/library_08d5ad4.rs`.
#[cfg(doctest)]
#[doc = include_str!("../tests/library_08d5ad4.md")]
struct LibraryPageOf08d5ad4;
