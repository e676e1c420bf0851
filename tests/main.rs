//! All tests from outside: of the programs `master`, `server` and `client`, and of the library. Unit tests are beside
//! the code, below `src/`.
//!
//! They are one program, because each test program links the whole of splitbrain again. `cargo test --test suite` runs
//! all of them, and `cargo test --test suite golden::` one module. In reading order:
//!
//! | module | which behaviour |
//! |---|---|
//! | `any_program` | programs that talk TCP or UDP run unchanged, under every fault of the network |
//! | `node_commands` | commands that a script runs at the nodes of such programs |
//! | `program_ends` | such a program ends while its machine lives on |
//! | `beginnings` | what is said of such programs that do not begin as the script expects |
//! | `names` | how such programs find and reach each other |
//! | `architecture` | which module may import which, and where time and randomness enter |
//! | `golden` | every script below `scripts/` matches its golden files |
//! | `determinism`, `traces` | a script always gives the same output, with processes and in memory |
//! | `model` | random scripts are compared with a small model of the specification |
//! | `readme` | the commands and figures of the README |
//! | `reference` | the generated pages of the manual |
//! | `inputs` | the ways to write keys, values, lists and links |
//! | `help`, `fmt`, `piped_scripts`, `prompt` | help, formatting, scripts through a pipe, the prompt |
//! | `bad_scripts`, `bad_yaml` | messages about mistakes, which start nothing |
//! | `failed_expectations`, `unanswered` | expectations that do not hold, and operations without an answer |
//! | `golden_files`, `golden_runner` | golden files of snapshots; `master test` |
//! | `terminal` | messages and progress fit a terminal; long waits are told; Ctrl-C ends a command of the prompt |
//! | `record`, `replay`, `compare` | the record of a run, its replay, and protocols side by side |
//! | `recordings` | replays of single nodes, in the present format and in format 1 |
//! | `check`, `verify` | each check passes correct histories and clusters, and finds a planted bug |
//! | `explore` | the search for schedules that fail, and short scripts for them |
//! | `planted` | each script in `tests/planted` fails with the bug of its name, and passes without |
//! | `explore_scope` | the search of all schedules of a small scope, against brute force |
//! | `grade` | `master grade`: marks, reasons, boxes and limits |
//! | `gateways` | workloads and searches for servers that talk TCP |
//! | `show_page` | the page that shows a run, in a browser |
//! | `faults`, `crash_points` | every fault has a script; a server crashes at every output of one |
//! | `consensus_crashes`, `long_catch_up` | crashes during elections; a server that is thousands of blocks behind |
//! | `well_known_failures` | well-known bugs are found, and correct servers pass |
//! | `foreign_nodes`, `foreign_disks`, `bad_nodes` | users' programs: correct ones, their files, broken ones |
//! | `compiled_programs` | unmodified programs of any language in virtual time |
//! | `wrong_programs` | what is said of common mistakes in programs for Maelstrom |
//! | `python_raft` | a Raft for Maelstrom is right, and each of its mistakes has a script that fails |
//! | `orphans`, `wall_limit` | no process outlives a run, however it ends; limits of wall time |
//! | `trust` | no lost write, no harm to the host, no check that passes without checking |
//! | `own_machine`, `library_08d5ad4` | protocols of library users; earlier programs still compile |
//! | `library_search` | searches and drawings through the library |
//! | `own_log`, `console_by_hand`, `by_hand` | servers and clients by hand: disks, consoles, clusters over TCP |

mod any_program;
mod architecture;
mod beginnings;
mod names;
mod node_commands;
mod program_ends;

mod golden;

mod determinism;
mod traces;

mod model;

mod fmt;
mod help;
mod inputs;
mod piped_scripts;
mod prompt;
mod readme;
mod reference;
mod terminal;

mod bad_scripts;
mod bad_yaml;
mod failed_expectations;
mod unanswered;
mod wording;

mod golden_files;
mod golden_runner;
mod grade;

mod check;
mod compare;
mod explore;
mod explore_scope;
mod gateways;
mod planted;
mod record;
mod recordings;
mod replay;
mod show_page;
mod verify;

mod consensus_crashes;
mod crash_points;
mod faults;
mod long_catch_up;
mod well_known_failures;

mod bad_nodes;
mod by_the_wall;
#[cfg(target_arch = "x86_64")]
mod compiled_programs;
mod foreign_disks;
mod foreign_nodes;
mod maelstrom;
mod orphans;
mod python_raft;
mod wall_limit;
mod workloads;
#[cfg(target_arch = "x86_64")]
mod wrong_programs;

mod trust;

mod library_08d5ad4;
mod library_search;
mod own_machine;

mod by_hand;
mod console_by_hand;
mod own_log;

// Modules that the tests share.
mod binary;
mod consensus;
mod files;
mod generated;
mod library;
mod pseudo_terminal;
mod show;
