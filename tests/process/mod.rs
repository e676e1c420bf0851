//! Tests of user programs as child processes: their start, files, errors, time limits and cleanup.

mod bad_nodes;
mod beginnings;
mod foreign_disks;
mod foreign_nodes;
mod maelstrom;
mod orphans;
mod portable;
mod python_raft;
mod real_time;
mod wall_limit;
