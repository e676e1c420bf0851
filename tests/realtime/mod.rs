//! Tests of standalone servers and clients over TCP: their disks, consoles and clusters.

mod console;
mod own_log;
pub mod standalone;
