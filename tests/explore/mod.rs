//! Tests of random and exhaustive searches, and the planted bugs that they must find.

mod application_example;
mod applications;
mod defaults;
mod episodes;
mod evidence;
mod periods;
mod placement;
mod planted;
mod power;
mod readiness;
mod scope;
mod search;
mod sweeps;
mod verdicts;
