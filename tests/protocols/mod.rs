//! Tests of the built-in stores under crashes, and well-known bugs that they must not have.

mod consensus_crashes;
mod crash_points;
mod long_catch_up;
mod well_known_failures;
