//! Runs a script on a cluster whose network, clocks and disks are simulated. It leaves out how nodes become processes
//! (splitbrain-process implements [`Spawner`](cluster::Spawner) for that), terminals, and golden files.
//!
//! [`network`] decides what happens to a message, [`cluster`] drives the nodes from one event queue, and [`experiment`]
//! has the script commands. Each imports only the ones before it.

pub mod cluster;
pub mod experiment;
pub mod network;
