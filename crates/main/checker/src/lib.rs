//! Turns a history of client requests into a verdict, and generates the requests of Maelstrom's workloads. It leaves
//! out time and the network: a history may come from a run or from another tool.
//!
//! [`history`] reads and writes histories, [`consistency`] checks them, and [`workload`] uses both.

pub mod consistency;
pub mod history;
pub mod workload;
