//! Tests of user programs as child processes: their start, files, errors, time limits and cleanup.

mod bad_nodes;
mod external_disks;
mod external_nodes;
mod maelstrom;
mod orphans;
mod portable;
mod python_raft;
mod real_time;
mod startup;
mod wall_limit;
