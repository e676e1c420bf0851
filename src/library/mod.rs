//! splitbrain as a library: runs a script in the memory of the program, and returns the results as values.
//!
//! [`run`] uses the built-in protocols, and [`Cluster`] a [`Machine`](splitbrain_core::machine::Machine) of your own. Both take
//! scripts in lines and in YAML, and return an [`Outcome`], whose parts a test can compare with golden files:
//!
//! ```
//! let outcome = splitbrain::run("cluster servers=3 clients=1\nput c1 x 1\nget c1 x\n", &Default::default());
//! outcome.assert_passed();
//! assert_eq!(outcome.printed, "x:1\n");
//! ```
//!
//! What is guaranteed: the same script has the same outcome, and its transcript is the one that `master` prints.
//! Nothing is read from or written to the disk or the network, except the page that a failed assertion leaves.
//!
//! Deliberately missing: nodes as processes, and with them programs in other languages (`run "COMMAND"`). `master` runs
//! these, and `master test` runs many scripts.

mod cluster;
mod drawing;
mod outcome;
mod scope;
mod script;

pub use cluster::Cluster;
pub use outcome::Outcome;
pub use script::{Options, run};
